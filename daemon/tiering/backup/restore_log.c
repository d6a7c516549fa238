/* Writes the logs of a restored directory. */
#include "daemon/tiering/backup/restore.h"
#include "store/log/plog.h"

#include <errno.h>

int restore_fail_disk(const struct restore *r, int err)
{
	return err ? backup_fail(-EIO, "cannot write to %s: %s", r->options->data, strerror(-err))
		   : 0;
}

int restore_open_log(struct restore *r, const char *topic, const uint8_t id[16], uint32_t partition,
		     struct plog **ret)
{
	static const struct plog_config config = { .segment_bytes = SEGMENT_BYTES_MAX,
						   .segment_ms = -1,
						   .retention_ms = -1,
						   .retention_bytes = -1,
						   .index_interval_bytes = INDEX_INTERVAL_BYTES };

	return store_plog(r->store, topic, id, partition, &config, true, ret);
}

int restore_append(struct restore *r, const struct metadata_topic *t, uint32_t partition,
		   struct record *rec)
{
	struct plog_appended appended;
	struct plog *log;
	int err = restore_open_log(r, metadata_topic_home(t), t->id, partition, &log);

	rec->timestamp_ms = r->now_ms;
	rec->offset = -1;
	return err ?: store_append_internal(r->store, log, r->now_ms, rec, 1, NULL, &appended);
}

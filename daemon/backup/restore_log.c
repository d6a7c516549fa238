/* Writes the logs of a restored directory, and the groups' state in them. */
#include "daemon/backup/restore.h"

#include "base/name.h"
#include "groups/group_record.h"
#include "groups/queue_record.h"
#include "store/copy.h"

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
	return err ?: store_append_internal(r->store, log, r->now_ms, rec, 1, &appended);
}

/* ---- Groups ---- */

/* Drops a queue's state of the records that were not restored. */
static int fit_chunk(const struct group_key *k, int64_t end, struct record *rec, struct buf *value)
{
	int err;

	buf_reset(value);
	err = queue_fit_chunk(k->base, rec->value, rec->value_len, end, value);
	rec->value = value->len ? value->data : NULL;
	rec->value_len = value->len ? (uint32_t)value->len : RECORD_NULL;
	return err;
}

/* Lowers a committed offset or a queue's chunk to the restored end. Other records stay as they are.
 */
static int fit_record(struct restore *r, struct record *rec, struct buf *value)
{
	const struct metadata_topic *t;
	struct group_offset o;
	struct group_key k;
	int64_t end = 0;

	if (group_key_decode(rec->key, rec->key_len, &k))
		return 0;
	t = metadata_find_topic_id(r->backup.md, k.topic_id);
	if (t && t->remote && k.partition < t->partition_cnt)
		end = t->remote[k.partition].extent.end;
	if (k.type == GROUP_KEY_CHUNK)
		return fit_chunk(&k, end, rec, value);
	if (k.type != GROUP_KEY_OFFSET || group_offset_decode(rec->value, rec->value_len, &o))
		return 0;
	r->has_offsets |= end > 0;
	group_deliveries_keep(&o, 0, end);
	o.offset = MIN(o.offset, end);
	o.leader_epoch = -1;
	o.has_client_epoch = o.is_past_end = false;
	/* The group has no members now, and an old commit would expire at once. */
	o.commit_ms = r->now_ms;
	buf_reset(value);
	group_offset_encode(&o, value);
	rec->value = value->data;
	rec->value_len = (uint32_t)value->len;
	return buf_err(value);
}

int restore_groups(struct restore *r)
{
	const struct metadata_topic *t = metadata_find_topic(r->backup.md, OFFSETS_TOPIC);
	struct cursor records = r->backup.snapshot.records;
	struct tier_group_record g;
	struct buf value = { 0 };
	int err = 0;

	while (!err && t && tier_snapshot_next(&records, &g)) {
		struct record rec = { .key = g.key,
				      .key_len = g.key_len,
				      .value = g.value,
				      .value_len = g.value_len };

		if (g.partition == TIER_PRODUCER_RECORD)
			continue;
		err = g.partition < t->partition_cnt ? fit_record(r, &rec, &value) : -EBADMSG;
		if (!err)
			err = restore_append(r, t, g.partition, &rec);
	}
	buf_fini(&value);
	return restore_fail_disk(r, err);
}

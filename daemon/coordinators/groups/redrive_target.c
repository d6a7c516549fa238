/* Finds and checks the partition that a dead letter is sent to. */
#include "daemon/coordinators/groups/redrive_impl.h"

#include "lib/base/hash.h"
#include "replication/record_check.h"

#include <errno.h>

/* The original partition keeps a key together with its other records, whichever partitioner the
 * producer uses. An index finds a key only in the partition of its hash. */
static struct be_partition *choose_partition(const struct be_topic *to, const struct record *rec,
					     uint32_t original)
{
	if (rec->key_len != RECORD_NULL && (to->has_key_index || original >= to->part_cnt))
		return to->parts[hash_partition(rec->key, rec->key_len, to->part_cnt)];
	return to->parts[original % to->part_cnt];
}

int redrive_find_target(struct coordinator *c, const struct identity *who, const struct record *rec,
			struct buf *headers, struct be_partition **ret, uint64_t *ret_len,
			struct be_why *why)
{
	struct letter_origin origin;
	struct record original;
	struct be_topic *to;
	int err = letter_unwrap(rec, headers, &origin, &original);

	*why->text = '\0';
	if (err)
		return err;
	to = host_topic_find(c->host, origin.topic);
	if (!to)
		return why_fail(why, -ENOENT, "topic \"%s\" does not exist", origin.topic);
	/* Anyone who can write to the dead-letter topic can name any target. */
	if (to->internal)
		return why_fail(why, -EACCES, "%s is an internal topic", to->name);
	if (host_check(c->host, who, ACL_OBJECT(ACL_TOPIC, to), ACL_WRITE, MAY_WRITE, why))
		return -EACCES;
	*ret = choose_partition(to, &original, origin.partition);
	*ret_len = record_stored_len(&original);
	if (to->is_mirror || (*ret)->is_mirror)
		return why_fail(why, -EROFS, "topic \"%s\" is a read-only mirror", to->name);
	return batch_check_record(to, &original, false, c->host->now_ms, why);
}

void redrive_note_error(struct redrive_run *run, uint32_t partition, int64_t offset,
			const char *reason)
{
	if (!*run->error)
		snprintf(run->error, sizeof(run->error), "%.340s (dead letter %u:%lld)", reason,
			 partition, (long long)offset);
}

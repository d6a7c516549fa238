/* Finds and checks the partition that a dead letter is sent to. */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include "lib/base/hash.h"
#include "replication/append/record_check.h"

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

void redrive_sole_group(const struct coordinator *c, const struct be_topic *t,
			char ret[GROUP_NAME_MAX + 1])
{
	unsigned cnt = 0;

	*ret = '\0';
	for (uint32_t i = 0; i < c->group_cnt && cnt < 2; i++) {
		const struct be_group *g = &c->groups[i]->be;
		const struct metadata_group *mg =
			metadata_find_group_id(host_metadata(c->host), g->id);

		if (mg && !g->key && group_config_has_dlq(&mg->own, g->name, t->name))
			snprintf(ret, GROUP_NAME_MAX + 1, "%s", cnt++ ? "" : g->name);
	}
}

static int unwrap(const char *sole_group, const struct record *letter, struct buf *headers,
		  struct letter_origin *ret_origin, struct record *ret)
{
	const int err = letter_unwrap(letter, headers, ret_origin, ret);

	if (!err && !*ret_origin->group)
		snprintf(ret_origin->group, sizeof(ret_origin->group), "%s", sole_group);
	return err;
}

int redrive_copy(const char *sole_group, const struct record *letter, struct buf *headers,
		 struct record *ret)
{
	struct letter_origin origin;

	return unwrap(sole_group, letter, headers, &origin, ret)
		       ?: letter_mark_copy(letter, &origin, headers, ret);
}

int redrive_find_target(struct coordinator *c, const struct redrive_run *run,
			const char *sole_group, const struct record *rec, struct buf *headers,
			struct redrive_target *ret, struct be_why *why)
{
	const struct redrive_options *o = &run->options;
	const struct identity *who = &run->who;
	struct record original;
	struct be_topic *to;
	const char *name;
	int err = unwrap(sole_group, rec, headers, &ret->origin, &original);

	*why->text = '\0';
	if (err)
		return err;
	if (*o->group && strcmp(o->group, ret->origin.group) != 0)
		return -ESRCH;
	name = *o->to ? o->to : ret->origin.topic;
	ret->is_origin = !strcmp(name, ret->origin.topic);
	to = host_topic_find(c->host, name);
	if (!to)
		return why_fail(why, -ENOENT, "topic \"%s\" does not exist", name);
	/* Anyone who can write to the dead-letter topic can name any target. */
	if (to->internal)
		return why_fail(why, -EACCES, "%s is an internal topic", to->name);
	if (host_check(c->host, who, ACL_OBJECT(ACL_TOPIC, to), ACL_WRITE, MAY_WRITE, why))
		return -EACCES;
	ret->part = choose_partition(to, &original, ret->origin.partition);
	if (to->is_mirror || ret->part->is_mirror)
		return why_fail(why, -EROFS, "topic \"%s\" is a read-only mirror", to->name);
	/* The broker's own headers do not count, or a record near the limit could never return. */
	err = batch_check_record(to, &original, false, c->host->now_ms, why)
		      ?: letter_mark_copy(rec, &ret->origin, headers, &original);
	ret->len = record_stored_len(&original);
	return err;
}

void redrive_note_error(struct redrive_run *run, uint32_t partition, int64_t offset,
			const char *reason)
{
	if (!*run->error)
		snprintf(run->error, sizeof(run->error), "%.340s (dead letter %u:%lld)", reason,
			 partition, (long long)offset);
}

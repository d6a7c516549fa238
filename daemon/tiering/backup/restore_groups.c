/*
 * Restores the groups' state.
 *
 * Partitions are uploaded independently, so the store may lack the output that a group wrote before
 * it committed. A snapshot therefore lists the log ends that the uploads had yet to reach. No
 * offset is restored past its value in the *baseline*: the newest snapshot whose ends were all
 * reached. A queue also gets the baseline's chunks, which say which later jobs are finished.
 */
#include "daemon/tiering/backup/restore.h"

#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/core/queue_record.h"
#include "lib/base/name.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct baseline {
	enum { BASELINE_SELF, BASELINE_OLDER, BASELINE_NONE } kind;
	struct backup older; /* borrows the bucket */
	struct buf records;  /* of `older`: struct tier_group_record, sorted by key */
};

/* ---- The baseline ---- */

static bool has_output(const struct metadata *md, const struct tier_snapshot *snapshot)
{
	struct cursor records = snapshot->records, ends;
	struct tier_group_record g;

	while (tier_snapshot_next(&records, &g)) {
		const struct metadata_topic *t = g.partition == TIER_ENDS_RECORD && g.key_len == 16
							 ? metadata_find_topic_id(md, g.key)
							 : NULL;

		cur_init(&ends, g.value, g.value_len);
		while (t && t->remote && !ends.err && cur_left(&ends)) {
			uint32_t partition = cur_get_le32(&ends);
			int64_t end = (int64_t)cur_get_le64(&ends);

			if (partition < t->partition_cnt && end > t->remote[partition].extent.end)
				return false;
		}
	}
	return true;
}

static int index_records(struct baseline *base)
{
	struct cursor records = base->older.snapshot.records;
	struct tier_group_record g;

	while (tier_snapshot_next(&records, &g))
		if (g.partition < TIER_ENDS_RECORD)
			buf_put(&base->records, &g, sizeof(g));
	if (buf_err(&base->records))
		return backup_fail(-ENOMEM, "out of memory");
	buf_sort(&base->records, sizeof(g), tier_group_record_compare);
	return 0;
}

/* Skips a snapshot that is corrupt, or has expired since the listing. */
static int find_baseline(struct restore *r, struct baseline *base)
{
	const struct backup *b = &r->backup;

	if (has_output(b->md, &b->snapshot)) {
		r->is_unchecked = metadata_version(b->md) < SINCE_SNAPSHOT_ENDS;
		return 0;
	}
	base->kind = BASELINE_NONE;
	for (size_t i = b->names.len / sizeof(b->name); i-- > 0;) {
		const struct tier_snapshot_name *name = backup_name_at(b, i);
		int err;

		if (memcmp(name->incarnation, b->name.incarnation, 16) != 0 ||
		    name->number >= b->name.number)
			continue;
		err = backup_read(&base->older, name);
		if (err && err != -EBADMSG && err != -ENOENT)
			return err;
		if (!err && has_output(b->md, &base->older.snapshot)) {
			r->is_unchecked = metadata_version(base->older.md) < SINCE_SNAPSHOT_ENDS;
			base->kind = BASELINE_OLDER;
			return index_records(base);
		}
	}
	return 0;
}

/* Returns -1 if the group had no offset in that partition. */
static int64_t baseline_offset(const struct baseline *base, const struct record *rec)
{
	const struct tier_group_record want = { .key = rec->key, .key_len = (uint8_t)rec->key_len };
	size_t cnt = base->records.len / sizeof(want);
	const struct tier_group_record *g = cnt ? bsearch(&want, base->records.data, cnt,
							  sizeof(want), tier_group_record_compare)
						: NULL;
	struct group_offset o;

	return g && !group_offset_decode(g->value, g->value_len, &o) ? o.offset : -1;
}

/* ---- Records ---- */

/* Lowers the offset to the restored end and to the baseline. */
static void move_back(struct restore *r, const struct baseline *base, const struct record *rec,
		      const struct group_key *k, struct group_offset *o)
{
	const struct metadata_topic *t = metadata_find_topic_id(r->backup.md, k->topic_id);
	const struct metadata_group *g = metadata_find_group_id(r->backup.md, k->group_id);
	const struct tier_extent *e = &t->remote[k->partition].extent;
	int64_t to = MIN(o->offset, e->end);

	if (!g)
		return;
	if (base->kind == BASELINE_OLDER) {
		int64_t older = MAX(baseline_offset(base, rec), e->start);

		if (older < to)
			group_deliveries_keep(o, 0, 0);
		to = MIN(to, older);
	}
	if (to < o->offset)
		printf("%s-%u: group %s moves back from offset %lld to %lld\n", t->name,
		       k->partition, g->name, (long long)o->offset, (long long)to);
	if (base->kind == BASELINE_NONE && to > e->start)
		printf("%s-%u: group %s may be ahead of its output, because no snapshot is old "
		       "enough\n",
		       t->name, k->partition, g->name);
	o->offset = to;
}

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
static int fit_record(struct restore *r, const struct baseline *base, struct record *rec,
		      struct buf *value)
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
	if (end)
		move_back(r, base, rec, &k, &o);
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

static bool is_chunk(const struct tier_group_record *g)
{
	struct group_key k;

	return !group_key_decode(g->key, g->key_len, &k) && k.type == GROUP_KEY_CHUNK;
}

/* Writes either the queues' chunks, or all other records. */
static int write_records(struct restore *r, const struct baseline *base, bool chunks)
{
	const struct metadata_topic *t = metadata_find_topic(r->backup.md, OFFSETS_TOPIC);
	const struct backup *from =
		chunks && base->kind == BASELINE_OLDER ? &base->older : &r->backup;
	struct cursor records = from->snapshot.records;
	struct tier_group_record g;
	struct buf value = { 0 };
	int err = 0;

	while (!err && t && tier_snapshot_next(&records, &g)) {
		struct record rec = { .key = g.key,
				      .key_len = g.key_len,
				      .value = g.value,
				      .value_len = g.value_len };

		if (g.partition >= TIER_ENDS_RECORD || is_chunk(&g) != chunks)
			continue;
		err = g.partition < t->partition_cnt ? fit_record(r, base, &rec, &value) : -EBADMSG;
		if (!err)
			err = restore_append(r, t, g.partition, &rec);
	}
	buf_fini(&value);
	return restore_fail_disk(r, err);
}

int restore_groups(struct restore *r)
{
	struct baseline base = { .older.bucket = r->backup.bucket };
	int err = find_baseline(r, &base) ?: write_records(r, &base, false);

	if (!err)
		err = write_records(r, &base, true);
	base.older.bucket = NULL;
	backup_close(&base.older);
	buf_fini(&base.records);
	return err;
}

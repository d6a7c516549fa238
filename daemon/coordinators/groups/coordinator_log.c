/* Writes the records of groups to __consumer_offsets. */
#include "daemon/coordinators/groups/coordinator_impl.h"
#include "daemon/coordinators/groups/offsets/offsets_view.h"
#include "replication/replica/part_inspect.h"

#include <errno.h>
#include <stdlib.h>

/* The most tombstones in one batch. */
#define NULL_RUN_MAX 256U
/* The size at which offsets are split into several batches. A write to `commit` or `seek` stays
 * below it. */
#define OFFSETS_BATCH_LEN (64 * MIB)
/* The most that an offset's record takes without its metadata, its runs and the group's ID. */
#define OFFSET_RECORD_LEN 128U

struct be_partition *coord_home_of(struct be_topic *t, const struct coord_group *g)
{
	return t->parts[g->be.hash % t->part_cnt];
}

int coord_home(struct coordinator *c, struct coord_group *g, struct be_partition **ret)
{
	struct be_why why;

	if (!g->home) {
		struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);

		if (!t)
			return -ENOENT;
		g->home = coord_home_of(t, g);
	}
	*ret = g->home;
	return part_open_now(READ_NOW, g->home, &why);
}

bool coord_knows_ends(struct be_partition *p, int64_t *ret_start, int64_t *ret_end)
{
	bool is_known = part_end_is(p, END_KNOWN);

	*ret_start = part_view(p)->start;
	*ret_end = part_view(p)->end;
	return is_known;
}

int coord_ends(struct read_ctx *rc, struct be_partition *p, int64_t *ret_start, int64_t *ret_end,
	       struct be_why *why)
{
	int r = part_require_end(rc, p, END_FRESH, why);

	if (!r && !coord_knows_ends(p, ret_start, ret_end))
		ASSERT(!"an open log has ends");
	return r;
}

static int append_labeled(struct coordinator *c, struct coord_group *g, const struct record *recs,
			  uint32_t cnt, const struct part_origin *label)
{
	struct be_partition *home;
	int r = coord_home(c, g, &home);

	if (!r && g->is_quarantined)
		return -EHOSTUNREACH;
	return r ? r : tenure_append(home, recs, cnt, label, NULL);
}

int coord_append(struct coordinator *c, struct coord_group *g, struct record *recs, uint32_t cnt)
{
	return append_labeled(c, g, recs, cnt, NULL);
}

static size_t put_key(struct coord_group *g, enum group_key_type type, const uint8_t *topic_id,
		      uint32_t partition, uint8_t *ret)
{
	struct group_key k = { .type = type, .partition = partition };

	memcpy(k.group_id, g->be.id, 16);
	if (topic_id)
		memcpy(k.topic_id, topic_id, 16);
	return group_key_encode(&k, ret);
}

/* value NULL: the key's end. */
static struct record record_of(const struct coordinator *c, const uint8_t *key, size_t key_len,
			       const uint8_t *value, size_t value_len)
{
	return (struct record){ .key = key,
				.key_len = (uint32_t)key_len,
				.value = value,
				.value_len = value ? (uint32_t)value_len : RECORD_NULL,
				.timestamp_ms = c->host->now_ms,
				.offset = -1 };
}

int coord_write_state(struct coordinator *c, struct coord_group *g)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len = put_key(g, GROUP_KEY_STATE, NULL, 0, key);
	struct record rec;
	int r;

	buf_reset(&c->scratch);
	group_state_encode(g->core, c->host->options->node, c->host->incarnation, &c->scratch);
	r = buf_err(&c->scratch);
	if (r)
		return r;
	rec = record_of(c, key, key_len, c->scratch.data, c->scratch.len);
	/* Written again, it is empty as long as it was: no start begins its retention anew. */
	if (!group_member_cnt(g->core))
		rec.timestamp_ms = g->emptied_ms;
	c->rebalances++;
	return coord_append(c, g, &rec, 1);
}

/* Room for a batch of cnt records with their keys. */
static int make_room(struct coordinator *c, uint32_t cnt)
{
	struct record *recs;
	uint8_t *keys;
	size_t *pos;

	if (cnt <= c->room_cnt)
		return 0;
	recs = realloc(c->recs, cnt * sizeof(*recs));
	if (!recs)
		return -ENOMEM;
	c->recs = recs;
	keys = realloc(c->keys, cnt * (size_t)GROUP_KEY_LEN_MAX);
	if (!keys)
		return -ENOMEM;
	c->keys = keys;
	pos = realloc(c->value_pos, (cnt + 1) * sizeof(*pos));
	if (!pos)
		return -ENOMEM;
	c->value_pos = pos;
	c->room_cnt = cnt;
	return 0;
}

void coord_sync(struct coord_group *g)
{
	int r;

	g->sync_end = part_written(g->home);
	r = part_await(g->home, PART_STABLE, g->sync_end, NULL);
	/* coord_keep() tries again, and reports the error to the client. */
	if (r && r != -EINPROGRESS)
		LOG_AT(LOG_WARN, g->be.name, r, "cannot start to sync the offsets");
}

/* Whether the group could skip records if a power loss undid one of these commits. */
static bool needs_sync(const struct coord_group *g, const struct group_offset *offsets,
		       uint32_t cnt)
{
	for (uint32_t i = 0; i < cnt; i++) {
		const struct group_offset *o = &offsets[i];
		const struct group_offset *now =
			group_offset_find(g->core, o->topic_id, o->partition);

		if (now && now->offset >= 0 ? o->offset < now->offset : o->offset >= 0)
			return true;
	}
	return false;
}

static int write_batch(struct coordinator *c, struct coord_group *g,
		       const struct group_offset *offsets, uint32_t cnt,
		       const struct record *others, uint32_t other_cnt,
		       const struct part_origin *label)
{
	uint32_t n = 0;
	int r = group_offset_reserve(g->core, offsets, cnt);

	if (!r)
		r = make_room(c, cnt + other_cnt);
	if (r)
		return r;
	buf_reset(&c->scratch);
	for (uint32_t i = 0; i < cnt; i++) {
		c->value_pos[i] = c->scratch.len;
		group_offset_encode(&offsets[i], &c->scratch);
	}
	c->value_pos[cnt] = c->scratch.len;
	offsets_view_name_commits(g, cnt, &c->scratch);
	r = buf_err(&c->scratch);
	if (r)
		return r;
	for (; n < cnt; n++) {
		uint8_t *key = c->keys + n * (size_t)GROUP_KEY_LEN_MAX;
		size_t key_len = put_key(g, GROUP_KEY_OFFSET, offsets[n].topic_id,
					 offsets[n].partition, key);

		c->recs[n] = record_of(c, key, key_len, c->scratch.data + c->value_pos[n],
				       c->value_pos[n + 1] - c->value_pos[n]);
		c->recs[n].headers = c->scratch.data + c->value_pos[cnt];
		c->recs[n].headers_len = (uint32_t)(c->scratch.len - c->value_pos[cnt]);
	}
	for (uint32_t i = 0; i < other_cnt; i++)
		c->recs[n++] = others[i];
	r = append_labeled(c, g, c->recs, n, label);
	if (r)
		return r;
	if (needs_sync(g, offsets, cnt))
		coord_sync(g);
	for (uint32_t i = 0; i < cnt; i++) {
		if (group_offset_put(g->core, &offsets[i]))
			ASSERT(!"room was made for it");
	}
	coord_charge(c, g);
	return 0;
}

/* The number of these offsets that fit in one batch, with their headers and some other records. */
static uint32_t fitting_cnt(const struct group_offset *offsets, uint32_t cnt)
{
	uint64_t len = 0;
	uint32_t n = 0;

	for (; n < cnt && len < SCALED(OFFSETS_BATCH_LEN); n++)
		len += OFFSET_RECORD_LEN + offsets[n].metadata_len +
		       offsets[n].run_cnt * sizeof(struct group_run);
	return n;
}

int coord_write_batch(struct coordinator *c, struct coord_group *g,
		      const struct group_offset *offsets, uint32_t cnt, const struct record *others,
		      uint32_t other_cnt, const struct part_origin *label)
{
	int r = 0;

	/* Recovery takes a labeled batch as proof of all its offsets, so only the last one is. */
	for (uint32_t n; !r && (n = fitting_cnt(offsets, cnt)) < cnt; offsets += n, cnt -= n)
		r = write_batch(c, g, offsets, n, NULL, 0, NULL);
	return r ? r : write_batch(c, g, offsets, cnt, others, other_cnt, label);
}

int coord_write_offsets(struct coordinator *c, struct coord_group *g,
			const struct group_offset *offsets, uint32_t cnt)
{
	PRE(cnt);
	return coord_write_batch(c, g, offsets, cnt, NULL, 0, NULL);
}

int coord_end_intent(struct coordinator *c, struct coord_group *g, const struct group_offset *o)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len = put_key(g, GROUP_KEY_INTENT, o->topic_id, o->partition, key);
	struct record end = record_of(c, key, key_len, NULL, 0);

	return coord_write_batch(c, g, o, 1, &end, 1, NULL);
}

int coord_write_intent(struct coordinator *c, struct coord_group *g, const struct be_topic *t,
		       uint32_t partition, const struct group_intent *i)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len = put_key(g, GROUP_KEY_INTENT, t->id, partition, key);
	struct record rec;
	int r;

	buf_reset(&c->scratch);
	group_intent_encode(i, &c->scratch);
	r = buf_err(&c->scratch);
	if (r)
		return r;
	rec = record_of(c, key, key_len, c->scratch.data, c->scratch.len);
	return coord_append(c, g, &rec, 1);
}

int coord_write_tombstone(struct coordinator *c, struct coord_group *g, enum group_key_type type,
			  const uint8_t *topic_id, uint32_t partition)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len = put_key(g, type, topic_id, partition, key);
	struct record rec = record_of(c, key, key_len, NULL, 0);

	return coord_append(c, g, &rec, 1);
}

/* A purge writes no names, because they may belong to another group or topic by then. */
static void name_tombstone(struct coordinator *c, const struct coord_group *g,
			   const struct be_topic *t, bool is_notice)
{
	buf_reset(&c->scratch);
	if (is_notice || !(g->be.key || (t && t->entry)))
		offsets_view_name_tombstone(g, t ? t->name : NULL, &c->scratch);
}

/* Writes a tombstone that Kafka clients see: that of an offset, or for a NULL topic_id that of the
 * group's state. t is NULL if the topic's name is no longer known. */
static int write_named_null(struct coordinator *c, struct coord_group *g, const struct be_topic *t,
			    const uint8_t *topic_id, uint32_t partition)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len =
		put_key(g, topic_id ? GROUP_KEY_OFFSET : GROUP_KEY_STATE, topic_id, partition, key);
	struct record rec = record_of(c, key, key_len, NULL, 0);

	name_tombstone(c, g, t, false);
	rec.headers = c->scratch.data;
	rec.headers_len = (uint32_t)c->scratch.len;
	return buf_err(&c->scratch) ?: coord_append(c, g, &rec, 1);
}

int coord_drop_intent(struct coordinator *c, struct coord_group *g, const uint8_t topic_id[16],
		      uint32_t partition)
{
	return coord_write_tombstone(c, g, GROUP_KEY_INTENT, topic_id, partition);
}

int coord_write_null(struct coordinator *c, struct coord_group *g, const uint8_t topic_id[16],
		     uint32_t partition)
{
	return write_named_null(c, g, host_stored_topic(c->host, topic_id), topic_id, partition);
}

int coord_write_label(struct coordinator *c, struct coord_group *g, const struct buf *value)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	size_t key_len = put_key(g, GROUP_KEY_LABEL, NULL, 0, key);
	struct record rec = record_of(c, key, key_len, value->data, value->len);

	return coord_append(c, g, &rec, 1);
}

int coord_write_null_run(struct coordinator *c, struct coord_group *g, const struct be_topic *t,
			 bool is_notice, uint32_t *idx)
{
	const struct group_offset *first = group_offset_at(g->core, *idx), *o = first;
	uint8_t keys[NULL_RUN_MAX][GROUP_KEY_LEN_MAX];
	struct record recs[NULL_RUN_MAX];
	uint32_t n = 0;

	name_tombstone(c, g, t, is_notice);
	for (; n < NULL_RUN_MAX && o && !memcmp(o->topic_id, first->topic_id, 16); n++) {
		size_t key_len = put_key(g, GROUP_KEY_OFFSET, o->topic_id, o->partition, keys[n]);

		if (is_notice)
			keys[n][1] = OFFSETS_NOTICE_TYPE;
		recs[n] = record_of(c, keys[n], key_len, NULL, 0);
		recs[n].headers = c->scratch.data;
		recs[n].headers_len = (uint32_t)c->scratch.len;
		o = group_offset_at(g->core, ++*idx);
	}
	return coord_is_away(c, g) ? 0 : buf_err(&c->scratch) ?: coord_append(c, g, recs, n);
}

int coord_write_nulls(struct coordinator *c, struct coord_group *g, bool all)
{
	const struct group_offset *o;
	int r = 0;

	/* Its coordinator does so. */
	if (coord_is_away(c, g))
		return 0;
	for (uint32_t i = 0; !r && (o = group_offset_at(g->core, i));)
		r = coord_write_null_run(c, g, host_stored_topic(c->host, o->topic_id), false, &i);
	if (!r && all && (group_generation(g->core) || group_offset_cnt(g->core) || g->label.len))
		r = write_named_null(c, g, NULL, NULL, 0);
	if (!r && all && g->label.len)
		r = coord_write_tombstone(c, g, GROUP_KEY_LABEL, NULL, 0);
	return !r && all ? coord_roster_bury(c, g) ?: redrive_bury(c, g) : r;
}

int coord_write_notices(struct coordinator *c, struct coord_group *g)
{
	uint8_t key[GROUP_KEY_LEN_MAX];
	struct record rec = record_of(c, key, put_key(g, GROUP_KEY_STATE, NULL, 0, key), NULL, 0);
	const struct group_offset *o;
	int r = 0;

	if (coord_is_away(c, g))
		return 0;
	for (uint32_t i = 0; !r && (o = group_offset_at(g->core, i));)
		r = coord_write_null_run(c, g, host_topic_by_id(c->host, o->topic_id), true, &i);
	key[1] = OFFSETS_NOTICE_TYPE;
	name_tombstone(c, g, NULL, true);
	rec.headers = c->scratch.data;
	rec.headers_len = (uint32_t)c->scratch.len;
	return r ?: buf_err(&c->scratch) ?: coord_append(c, g, &rec, 1);
}

int32_t be_epoch_before(struct read_ctx *rc, struct be_partition *p, int64_t offset)
{
	const struct batch *b;

	int32_t epoch;

	if (part_is_remote(p))
		return part_remote_epoch(p);
	if (!p->is_open)
		return -1;
	if (!part_epoch_before(rc, p, offset, &epoch))
		return epoch;
	/* What was appended in this life has its epoch. */
	if (offset > part_log(p).first_offset)
		return part_epoch(p);
	if (!offset || offset <= part_view(p)->start || part_batch(rc, p, offset - 1, &b))
		return -1;
	return b->head.leader_epoch;
}

struct group_offset coord_commit(struct read_ctx *rc, const struct coordinator *c,
				 const struct coord_group *g, struct be_partition *p,
				 int64_t offset)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_offset o = { .partition = p->number,
				  .offset = offset,
				  .leader_epoch = be_epoch_before(rc, p, offset),
				  .commit_ms = c->host->now_ms,
				  .delivered_off = -1,
				  .metadata = "" };

	memcpy(o.topic_id, p->topic->id, 16);
	o.order = offset >= 0 ? g->order : now ? now->order : 0;
	/* Who moves back wants the records again, and not as letters. */
	if (!now || now->offset > offset)
		return o;
	o.delivered_off = now->delivered_off;
	o.delivered_cnt = now->delivered_cnt;
	o.run_cnt = now->run_cnt;
	o.failed_ms = now->failed_ms;
	memcpy(o.runs, now->runs, sizeof(o.runs));
	group_deliveries_keep(&o, offset, INT64_MAX);
	return o;
}

/* ---- Rosters. coordinator_roster.c describes the record. ---- */

#define ROSTER_KEY_VERSION 1
#define ROSTER_KEY_TYPE (GROUP_KEY_OTHER | 7U)
#define ROSTER_KEY_LEN 18U

int coord_write_roster(struct coordinator *c, struct coord_group *g, const struct buf *value)
{
	uint8_t key[ROSTER_KEY_LEN] = { ROSTER_KEY_VERSION, ROSTER_KEY_TYPE };
	struct record rec =
		record_of(c, key, sizeof(key), value ? value->data : NULL, value ? value->len : 0);

	memcpy(key + 2, g->be.id, 16);
	return coord_append(c, g, &rec, 1);
}

int coord_roster_bury(struct coordinator *c, struct coord_group *g)
{
	return g->kafka.version ? coord_write_roster(c, g, NULL) : 0;
}

const uint8_t *coord_roster_key(const struct record *rec)
{
	const uint8_t *key = rec->key;

	return rec->key_len == ROSTER_KEY_LEN && key[0] == ROSTER_KEY_VERSION &&
			       key[1] == ROSTER_KEY_TYPE
		       ? key + 2
		       : NULL;
}

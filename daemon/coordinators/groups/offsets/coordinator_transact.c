/* Validates the offsets of a transaction, and stores them when it commits. */
#include "daemon/coordinators/groups/offsets/coordinator_offset.h"

#include <errno.h>
#include <stdio.h>

static int check_line(struct coordinator *c, struct coord_group *g, const struct commit_line *l,
		      struct pending *p, struct be_why *why)
{
	if (l->offset < 0)
		return why_fail(why, -EINVAL, "a transaction must commit an offset, not -");
	if (l->has_words || !group_member_cnt(g->core))
		return pending_put_line(c, g, NULL, l, p, why);
	return why_fail(
		why, -ESTALE,
		"the group has members (%u), so a transaction must give member= and generation=",
		group_member_cnt(g->core));
}

static int encode(const struct pending *p, struct buf *out)
{
	for (uint32_t i = 0; i < p->cnt; i++) {
		const struct group_offset *o = &p->offsets[i];
		const struct kafka_commit k = { .offset = o->offset,
						.leader_epoch = o->leader_epoch,
						.metadata = { o->metadata, o->metadata_len } };

		/* Without the epoch, a resumed commit could not tell lost records from new ones. */
		ASSERT(!o->is_past_end && o->partition == p->parts[i]->number);
		coordinator_encode_offset(p->parts[i]->topic, o->partition, &k, out);
	}
	return buf_err(out);
}

/* What streams give is committed as it is read, but for commit=manual. Members by `join` commit for
 * themselves. */
static bool commits_by_reading(const struct coord_group *g)
{
	struct group_member_view v = { .slot = GROUP_NONE };
	bool commits = !group_member_cnt(g->core) && g->be.commit != BE_COMMIT_MANUAL;

	while (!commits && group_member_next(g->core, v.slot, &v))
		commits = v.is_stream &&
			  (v.owner ? coord_commit_mode(v.owner) : g->be.commit) != BE_COMMIT_MANUAL;
	return commits;
}

int coordinator_check_offsets(struct read_ctx *rc, struct coordinator *c, struct be_group *bg,
			      const char *text, size_t len, struct buf *out, uint32_t *ret_cnt,
			      struct be_why *why)
{
	struct coord_group *g = coord_group_of(bg);
	struct request_lines lines;
	struct pending p = { .read = rc };
	struct commit_line l;
	int r = coord_begin_write(c, g, why);

	if (!r && g->queue)
		r = why_fail(why, -EMEDIUMTYPE,
			     "the group is a queue, which has no offsets that a transaction could "
			     "commit: write to ack after the commit");
	if (!r && commits_by_reading(g))
		r = why_fail(why, -EINVAL,
			     "the group commits automatically; set commit=manual in its config to "
			     "commit in transactions");
	request_lines_init(&lines, text, len);
	while (!r && (r = commit_line_next(&lines, &l, why->text)) > 0)
		r = check_line(c, g, &l, &p, why);
	if (!r)
		r = pending_check(c, g, &p, why) ?: encode(&p, out);
	if (!r)
		*ret_cnt = p.cnt;
	pending_fini(&p);
	return r;
}

int coordinator_offsets_end(struct coordinator *c, struct be_group *bg, int64_t *ret)
{
	struct be_partition *home;
	int r = coord_home(c, coord_group_of(bg), &home);

	if (!r)
		*ret = part_view(home)->end;
	return r;
}

int coordinator_offsets_log(struct coordinator *c, const uint8_t group_id[16],
			    struct be_partition **ret)
{
	struct coord_group *g = coord_find_id(c, group_id);

	*ret = NULL;
	return g ? coord_home(c, g, ret) : 0;
}

/* Whether the group already has this commit, or a later one. */
static bool is_passed(const struct coord_group *g, const struct be_partition *p, uint64_t order,
		      int64_t from)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);

	if (order)
		return now && now->order >= order;
	return group_offset_is_committed(now) && now->log_offset >= from;
}

static int put_offset(struct coordinator *c, struct coord_group *g, struct pending *p,
		      struct be_partition *part, const struct kafka_commit *k)
{
	int r = coord_put_kafka_commit(c, g, p, part, k);
	struct group_offset *o;

	if (r)
		return r;
	o = pending_find(p, part);
	/* Only Kafka transactions have an order. The epoch of any other is the broker's own. */
	if (!k->order) {
		o->has_client_epoch = false;
		coord_set_epoch(c, g, part, k->leader_epoch, o);
		/* A later epoch would hide a loss from every later check. */
		ERGO(k->leader_epoch >= 0 && o->offset > 0 && o->offset == k->offset,
		     o->leader_epoch <= k->leader_epoch);
	}
	/* A transaction never commits more than it has read. */
	POST(o->offset <= MAX(k->offset, -1));
	ERGO(o->is_past_end, k->is_past_end);
	return 0;
}

/* Those of topics that are there. */
static int decode(struct coordinator *c, struct coord_group *g, struct cursor *cur, uint32_t cnt,
		  int64_t from, struct pending *p)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < cnt; i++) {
		struct kafka_commit k;
		uint32_t partition;
		const uint8_t *id = coord_decode_offset(cur, &partition, &k);
		int64_t start, end;
		struct be_topic *t;

		if (!id)
			return cur->err;
		t = host_stored_topic(c->host, id);
		if (!t || partition >= t->part_cnt ||
		    is_passed(g, t->parts[partition], k.order, from))
			continue;
		/* An offset past the log's end is lowered to that end. Another replica may have
		 * more records than this one, so a replicated partition keeps the offset. */
		if (part_is_replicated(t->parts[partition]))
			c->may_be_ahead = true;
		else if (!k.is_past_end && coord_knows_ends(t->parts[partition], &start, &end) &&
			 k.offset > end)
			k = (struct kafka_commit){ end, k.order ? -1 : k.leader_epoch, false,
						   k.metadata, k.order };
		r = put_offset(c, g, p, t->parts[partition], &k);
		if (!r)
			r = coord_begin_by_hand(c, g, t);
	}
	return r;
}

int coordinator_put_offsets(struct coordinator *c, const uint8_t group_id[16],
			    struct cursor *offsets, uint32_t cnt, int64_t from,
			    const struct part_origin *label, struct be_partition **ret)
{
	struct coord_group *g = coord_find_id(c, group_id);
	struct be_partition *home = NULL;
	struct pending p = { .read = READ_NOW };
	WORK_ON_GROUP(g);
	int r = !g ? 0 : g->is_quarantined ? -ENOTRECOVERABLE : coord_home(c, g, &home);

	if (!r && g)
		r = decode(c, g, offsets, cnt, from, &p);
	if (!r && p.cnt)
		r = coord_write_batch(c, g, p.offsets, p.cnt, NULL, 0, label);
	if (!r && g) {
		c->commits += p.cnt;
		g->commits += p.cnt;
	}
	pending_fini(&p);
	if (!r)
		*ret = home;
	return r;
}

/*
 * Determines where a member starts to read a partition: at the committed offset if there is one,
 * and otherwise as auto.offset.reset specifies.
 *
 * `latest` is resolved when a member is first assigned a partition of a topic for which the group
 * has no offsets. Every partition of the topic then gets an entry, which commits its current end
 * offset. If the end is not known, the entry is -1. It is replaced by the end when the log is
 * opened, before anything is appended. If an offset is committed manually before any member has
 * joined, the other partitions have -1 until a member joins. A partition that has no entry while
 * others do was therefore added after the group's first commit for the topic, and is read from its
 * start.
 *
 * With the other policies, every partition then gets an entry of -1, in slices. It commits nothing,
 * but keeps the topic in the group's lag if all members leave before their first commit.
 *
 * Three conditions are reported to only one reader: retention has deleted records that the group
 * had not read, the policy is `none` and nothing is committed, or a Kafka client has committed an
 * offset that the log has not reached. The new position is then committed, so the error does not
 * recur after a reopen or a broker restart.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* An offset that the broker chooses does not supersede that of an open transaction. */
static struct group_offset reset_to(const struct coordinator *c, const struct coord_group *g,
				    struct be_partition *p, int64_t offset)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_offset o = coord_commit(READ_NOW, c, g, p, offset);

	o.order = now ? now->order : 0;
	return o;
}

/* ---- latest ---- */

/* Returns a commit of the partition's end offset, or of -1 if the end is not known. */
static struct group_offset at_end(struct coordinator *c, struct coord_group *g,
				  struct be_partition *p)
{
	int64_t start, end;

	if (coord_knows_ends(p, &start, &end) && part_end_is(p, END_FRESH))
		return reset_to(c, g, p, end);
	c->may_begin = true;
	return coord_commit(READ_NOW, c, g, p, -1);
}

/* Writes an entry for each partition of the topic: its end offset, or -1 if `later` is set. */
static int begin_topic(struct coordinator *c, struct coord_group *g, struct be_topic *t, bool later)
{
	struct group_offset *offsets = malloc(t->part_cnt * sizeof(*offsets));
	int r;

	if (!offsets)
		return -ENOMEM;
	for (uint32_t i = 0; i < t->part_cnt; i++)
		offsets[i] = later ? coord_commit(READ_NOW, c, g, t->parts[i], -1)
				   : at_end(c, g, t->parts[i]);
	r = coord_write_offsets(c, g, offsets, t->part_cnt);
	free(offsets);
	return r;
}

/* Resolves `latest` for a partition that has been assigned to a member. */
static int begin_at_end(struct coordinator *c, struct coord_group *g, struct be_partition *p)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_offset o;

	if (group_settings(g->core)->reset != GROUP_LATEST || (now && now->offset >= 0))
		return 0;
	if (!now)
		return coord_is_begun(g, p->topic) ? 0 : begin_topic(c, g, p->topic, false);
	o = at_end(c, g, p);
	return o.offset < 0 ? 0 : coord_write_offsets(c, g, &o, 1);
}

int coord_begin_by_hand(struct coordinator *c, struct coord_group *g, struct be_topic *t)
{
	if (group_settings(g->core)->reset != GROUP_LATEST || coord_is_begun(g, t))
		return 0;
	return begin_topic(c, g, t, true);
}

int coord_begin_topic(struct coordinator *c, struct coord_group *g, struct be_topic *t)
{
	int r = 0;

	if (!coord_is_begun(g, t))
		return group_settings(g->core)->reset == GROUP_LATEST
			       ? begin_topic(c, g, t, false)
			       : coord_update_entries(c, g, t);
	for (uint32_t i = 0; !r && i < t->part_cnt; i++)
		r = begin_at_end(c, g, t->parts[i]);
	return r;
}

/* If the offsets cannot be written now, the first read retries and reports the error. */
void coord_begin(struct coordinator *c, struct be_member *m)
{
	bool is_latest = group_settings(m->g->core)->reset == GROUP_LATEST;
	int r = 0;

	for (unsigned i = 0; !r && i < m->share_cnt; i++) {
		struct be_topic *t = m->shares[i].part->topic;

		if (is_latest)
			r = begin_at_end(c, m->g, m->shares[i].part);
		else if ((!i || t != m->shares[i - 1].part->topic) && !coord_is_begun(m->g, t))
			r = coord_update_entries(c, m->g, t);
	}
	if (r)
		LOG_AT(LOG_WARN, m->g->be.name, r,
		       "cannot commit the initial offsets of a member's partitions");
}

/* The log of p was opened: where the group was to begin at its end that is committed. */
static void coord_begin_late(struct coordinator *c, struct coord_group *g, struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);
	int r = o && !group_offset_is_committed(o) ? begin_at_end(c, g, p) : 0;

	if (r)
		LOG_AT(LOG_WARN, g->be.name, r, "cannot commit the initial offset of %s %u",
		       p->topic->name, p->number);
}

/* ---- Reading ---- */

int coord_check_shares(struct read_ctx *rc, struct coordinator *c, struct be_member *m)
{
	uint64_t now = parts_source_changes(c->host->parts);
	bool is_known = true;

	for (unsigned i = 0; m->source_changes != now && i < m->share_cnt; i++) {
		int r = coord_check_commit(rc, c, m->g, m->shares[i].part);

		if (r == -EAGAIN)
			return r;
		is_known &= !r;
	}
	if (is_known)
		m->source_changes = now;
	for (unsigned i = 0; i < m->share_cnt; i++)
		if (coord_check_read(rc, c, m->g, m->shares[i].part) == -EAGAIN)
			return -EAGAIN;
	return 0;
}

/* Only a committed offset shows that unread records were deleted. A stream like that of `topicfs
 * pipe` depends on this, so it gets one even for a partition that is empty or never processed. */
static int pin_start(struct coordinator *c, struct be_member *m, struct be_partition *p,
		     int64_t start)
{
	struct group_offset o;

	if (m->caller.commit != BE_COMMIT_MANUAL || !group_settings(m->g->core)->keeps_offsets)
		return 0;
	o = reset_to(c, m->g, p, start);
	return coord_write_offsets(c, m->g, &o, 1);
}

int be_member_position(struct read_ctx *rc, struct host *host, struct be_member *m,
		       struct be_partition *p, int64_t *ret_offset, struct be_why *why)
{
	struct coordinator *c = host->groups;
	const struct group_offset *o;
	int64_t start, end;
	int r = access_topic(c, m, p->topic, why);

	/* Wait for a dead-letter write in flight, which may belong to the previous owner. Reading
	 * starts after that record. */
	if (!r && letter_is_under_way(c, m->g, p))
		r = -EINPROGRESS;
	if (!r)
		r = coord_wait_held(rc, c, m->g);
	if (!r)
		r = coord_wait_pending(rc, c, m->g, p);
	if (!r)
		r = coord_ends(rc, p, &start, &end, why);
	if (!r)
		r = begin_at_end(c, m->g, p);
	o = group_offset_find(m->g->core, p->topic->id, p->number);
	if (!r && o && o->offset < 0 && group_settings(m->g->core)->reset == GROUP_LATEST)
		r = part_require_end(rc, p, END_COMPLETE, why);
	if (r)
		return r;
	*ret_offset = coord_next_offset(m->g, p, true, start, end);
	if (coord_is_out_of_reach(o, end))
		return why_fail(
			why, -ESTALE,
			"committed offset %lld is past the end of partition %u; the next read "
			"resumes at offset %lld",
			(long long)o->offset, p->number, (long long)*ret_offset);
	if (o && o->offset >= 0) {
		if (o->offset >= start)
			return 0;
		/* The reader may commit before the next sample. */
		coord_note_deleted(m->g, p, start);
		return why_fail(
			why, -ESTALE,
			"retention removed the records at committed offset %lld of partition %u; "
			"the next read resumes at the oldest record",
			(long long)o->offset, p->number);
	}
	if (group_settings(m->g->core)->reset != GROUP_RESET_NONE)
		return pin_start(c, m, p, *ret_offset);
	return why_fail(
		why, -ESTALE,
		"nothing is committed for partition %u, and auto.offset.reset is none; the next "
		"read starts at the oldest record",
		p->number);
}

/* Whether another member is reading the partition. That member then gets the error itself. */
static bool is_read_by_another(const struct be_member *m, const struct be_partition *p)
{
	uint32_t holder = group_holder(m->g->core, p->topic->id, p->number);
	struct group_share s;

	return holder != m->slot && group_holds(m->g->core, holder, p->topic->id, p->number, &s) &&
	       s.given >= 0;
}

/* Whether the group must be reset to *ret_offset: its committed offset is outside the log, or it
 * has none and auto.offset.reset is `none`. */
static bool needs_reset(struct coordinator *c, const struct coord_group *g, struct be_partition *p,
			int64_t *ret_offset)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);
	bool is_known;
	int64_t end;

	/* If the start is unknown, assume 0, which is true of most logs. Any other log reports its
	 * deleted records later. */
	*ret_offset = 0;
	is_known = coord_knows_ends(p, ret_offset, &end);
	if (is_known && coord_is_out_of_reach(o, end)) {
		*ret_offset = coord_next_offset(g, p, true, *ret_offset, end);
		return true;
	}
	if (o && o->offset >= 0)
		return is_known && o->offset < *ret_offset;
	return group_settings(g->core)->reset == GROUP_RESET_NONE;
}

void be_member_resumes(struct host *host, struct be_member *m, struct be_partition *p,
		       struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct be_topic *t = p->topic;
	struct group_offset *offsets = malloc(t->part_cnt * sizeof(*offsets));
	uint32_t cnt = 0, others = 0;
	size_t len = strlen(why->text);
	int64_t start;
	int r = offsets ? 0 : -ENOMEM;

	for (uint32_t i = 0; !r && i < t->part_cnt; i++) {
		if (!needs_reset(c, m->g, t->parts[i], &start) ||
		    (t->parts[i] != p && is_read_by_another(m, t->parts[i])))
			continue;
		offsets[cnt++] = reset_to(c, m->g, t->parts[i], start);
		others += t->parts[i] != p;
	}
	if (!r && cnt)
		r = coord_write_offsets(c, m->g, offsets, cnt);
	free(offsets);
	if (r)
		LOG_AT(LOG_WARN, m->g->be.name, r,
		       "cannot commit the reset offsets of %s; the next reader will get the same "
		       "error",
		       t->name);
	else if (others)
		snprintf(why->text + len, sizeof(why->text) - len,
			 "; the same applies to %u other partitions of the topic", others);
}

void be_member_drained(struct host *host, struct be_member *m, struct be_partition *p, int64_t off)
{
	struct coordinator *c = host->groups;
	const struct group_offset *now = group_offset_find(m->g->core, p->topic->id, p->number);
	struct group_offset o;
	int r;

	if (coord_commit_mode(m) == BE_COMMIT_MANUAL || group_offset_reaches(now, off) ||
	    !group_holds(m->g->core, m->slot, p->topic->id, p->number, NULL))
		return;
	o = coord_commit(READ_CACHED, c, m->g, p, off);
	r = coord_write_offsets(c, m->g, &o, 1);
	if (r)
		LOG_AT(LOG_WARN, m->g->be.name, r, "cannot commit the end offset of %s %u",
		       p->topic->name, p->number);
}

int coordinator_on_opened(struct coordinator *c, struct be_partition *p)
{
	if (c)
		c->hooks->on_opened(p);
	if (!c || !(c->may_be_ahead || c->may_begin || p->may_have_lost) ||
	    !part_end_is(p, END_SETTLED))
		return 0;
	for (uint32_t i = 0; i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];
		int r;

		if (coord_is_away(c, g))
			continue;
		r = coord_lower_offset(c, g, p);
		if (!r && !part_is_remote(p))
			r = coord_check_read(READ_NOW, c, g, p);
		if (r)
			return r;
		coord_begin_late(c, g, p);
	}
	return 0;
}

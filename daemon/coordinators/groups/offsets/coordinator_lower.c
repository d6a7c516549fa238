/*
 * Lowers committed offsets after a log has lost its tail, so that the group does not skip the
 * records that are written there next. An offset that was already past the end when a Kafka client
 * committed it proves no loss, and stays.
 *
 * The positions of streams, and commits that arrive after the loss, are checked against the leader
 * epoch in which the records were read. See
 * docs/internals/coordinators.md#offsets-after-a-power-loss.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>

/* The offset at which the log lost records. A later leader may have appended after it. */
static int64_t end_of(struct coordinator *c, const struct group_offset *o, struct be_partition *p,
		      int64_t end)
{
	int64_t lost = end;

	if (p->is_open && o->leader_epoch >= 0 &&
	    part_find_lost(READ_NOW, p, o->offset, o->leader_epoch, &lost))
		lost = end;
	return MIN(lost, end);
}

static struct group_read *find_read(struct coord_group *g, const struct be_partition *p)
{
	return group_read_find(g->core, p->topic->id, p->number);
}

static void note_loss(struct coord_group *g, const struct be_partition *p, int64_t off)
{
	struct group_read *read = find_read(g, p);

	if (!read || read->end <= off)
		return;
	read->lost_off = read->has_loss ? MIN(read->lost_off, off) : off;
	read->has_loss = true;
	read->is_loss_reported = false;
}

/* Moves the stream that reads the partition to this offset. */
static void seek(struct coordinator *c, struct coord_group *g, struct be_partition *p, int64_t off)
{
	uint32_t slot = group_holder(g->core, p->topic->id, p->number);

	LIST_FOREACH_ENTRY(struct be_member, m, &g->members, link) {
		if (m->slot != slot || !m->is_stream)
			continue;
		note_loss(g, p, off);
		group_on_seek(g->core, slot, p->topic->id, p->number);
		coord_touch(c, g);
		c->host->mount->on_member_seek(c->host, m->owner, p, off);
		return;
	}
}

/* Drops the commit and the delivery counts of the lost records, which start at `end`. */
static int lower_to(struct coordinator *c, struct coord_group *g, const struct group_offset *found,
		    struct be_partition *p, int64_t end)
{
	struct group_offset o = *found; /* the write invalidates `found` */
	bool is_beyond = o.offset > end && !o.is_past_end;
	int r;

	if (!is_beyond && (!o.run_cnt || o.runs[o.run_cnt - 1].end <= end))
		return 0;
	group_deliveries_keep(&o, 0, end);
	if (is_beyond) {
		LOG_AT(LOG_WARN, g->be.name, 0,
		       "committed offset %lld of %s %u is past the end of the log, which lost "
		       "records; lowered to %lld",
		       (long long)o.offset, p->topic->name, o.partition, (long long)end);
		o.offset = end;
		o.has_client_epoch = false;
		o.leader_epoch = be_epoch_before(READ_NOW, p, end);
	}
	r = coord_write_offsets(c, g, &o, 1);
	if (!r && is_beyond) {
		c->rewound++;
		if (g->queue)
			c->hooks->on_moved(g->queue, p, false);
		else
			seek(c, g, p, end);
	}
	return r;
}

/* Returns how far the local log still has the records that were read up to `offset` in `epoch`.
 * Without proof of a loss, that is `offset`. */
static int64_t surviving_end(struct coordinator *c, struct be_partition *p, int64_t offset,
			     int32_t epoch)
{
	int64_t lost = offset;
	int32_t found;

	PRE(offset > 0 && epoch >= 0);
	if (part_is_remote(p) || !p->is_open || epoch >= MAX(part_epoch(p), part_leader_epoch(p)))
		return offset;
	if (part_is_replicated(p) ? part_find_lost(READ_NOW, p, offset, epoch, &lost)
				  : part_epoch_end(READ_NOW, p, epoch, &found, &lost))
		lost = offset;
	if (part_end_is(p, END_SETTLED) && epoch < part_epoch(p))
		lost = MIN(lost, part_written(p));
	return MIN(MAX(lost, part_view(p)->start), offset);
}

int coord_check_commit(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		       struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);
	int64_t kept;
	int r = 0;

	/* An unreachable partition cannot be checked. */
	if (part_is_away(p) || !o || o->offset <= 0 || o->leader_epoch < 0)
		return 0;
	if (part_is_remote(p))
		r = part_remote_kept(rc, p, o->offset, o->leader_epoch, &kept);
	else
		kept = surviving_end(c, p, o->offset, o->leader_epoch);
	return r || kept >= o->offset ? r : lower_to(c, g, o, p, kept);
}

/* Records that a crash has lost may have been committed or delivered. The group must not resume
 * past the end, and the next records at those offsets must not count as delivered. */
static int lower(struct coordinator *c, struct coord_group *g, const struct group_offset *found,
		 struct be_partition *p, int64_t end)
{
	if (found->is_past_end && !found->run_cnt)
		return 0;
	/* The end will still rise. */
	if (!part_end_is(p, END_SETTLED)) {
		c->may_be_ahead = true;
		return 0;
	}
	/* A remote end can be an old high watermark, so it proves no loss. coord_check_commit()
	 * compares leader epochs instead, and this check runs again once reads are local. */
	if (part_is_remote(p) && found->offset > end) {
		c->may_be_ahead = true;
		return 0;
	}
	/* Either the records are stored here but not known to be committed, or the leader has not
	 * changed since the commit and this replica is only behind. */
	if (part_is_replicated(p) && found->offset > end &&
	    (found->offset <= part_written(p) || found->leader_epoch >= part_epoch(p))) {
		c->may_be_ahead = true;
		return 0;
	}
	return lower_to(c, g, found, p, end_of(c, found, p, end));
}

/* Refreshes the end of a remote partition. Returns -EAGAIN while the request is in flight, and
 * another error if no replica responds. */
static int hear_end(struct coordinator *c, const struct coord_group *g, struct be_partition *p)
{
	struct read_ctx rc = { .since = coord_shard(c, g)->since };
	struct be_why why;
	int r = part_is_remote(p) ? part_open(&rc, p, &why) : 0;

	return r == -EAGAIN && c->host->mono_us / 1000 - c->placing_ms >= PLACING_MS ? -ETIMEDOUT
										     : r;
}

/* If a log's end is not known yet, its offsets are lowered when it is opened, before any read. */
int coord_lower_offsets(struct coordinator *c, struct coord_group *g)
{
	const struct group_offset *found;

	for (uint32_t i = 0; (found = group_offset_at(g->core, i)); i++) {
		struct be_topic *t = host_topic_by_id(c->host, found->topic_id);
		struct be_partition *p;
		int64_t start, end;
		int r;

		c->may_begin |= found->offset < 0 && group_settings(g->core)->reset == GROUP_LATEST;
		if (!t || found->partition >= t->part_cnt ||
		    (found->offset <= 0 && !found->run_cnt))
			continue;
		p = t->parts[found->partition];
		r = hear_end(c, g, p);
		if (r == -EAGAIN)
			return r;
		if (r || !coord_knows_ends(p, &start, &end)) {
			c->may_be_ahead = true;
			continue;
		}
		r = lower(c, g, found, p, end);
		if (r)
			return r;
	}
	return 0;
}

int coord_lower_offset(struct coordinator *c, struct coord_group *g, struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);

	return o ? lower(c, g, o, p, part_view(p)->end) : 0;
}

/* ---- Records that were read before the loss ---- */

void coord_set_epoch(struct coordinator *c, const struct coord_group *g, struct be_partition *p,
		     int32_t epoch, struct group_offset *o)
{
	int64_t end;

	if (epoch < 0 || o->offset <= 0)
		return;
	if (o->is_past_end && epoch >= MAX(part_epoch(p), part_leader_epoch(p)))
		return;
	o->is_past_end = false;
	if (o->leader_epoch < 0 || epoch < o->leader_epoch)
		o->leader_epoch = epoch;
	c->may_be_ahead |= !p->is_open || !part_end_is(p, END_SETTLED);
	end = surviving_end(c, p, o->offset, epoch);
	if (end == o->offset)
		return;
	LOG_AT(LOG_WARN, g->be.name, 0,
	       "the commit of offset %lld of %s %u covers records that the log lost; "
	       "lowered to %lld",
	       (long long)o->offset, p->topic->name, p->number, (long long)end);
	c->rewound++;
	o->offset = end;
	o->has_client_epoch = false;
	o->leader_epoch = be_epoch_before(READ_NOW, p, end);
	group_deliveries_keep(o, 0, end);
}

void coord_set_read_epoch(struct coordinator *c, struct coord_group *g, struct be_partition *p,
			  struct group_offset *o)
{
	const struct group_read *read = part_is_replicated(p) ? find_read(g, p) : NULL;

	if (read && o->offset <= read->end)
		coord_set_epoch(c, g, p, read->epoch, o);
}

void coord_note_read(struct coord_group *g, struct be_partition *p, int64_t end)
{
	/* The streams of a single broker do not outlive its power loss. */
	struct group_read *read = part_is_replicated(p) ? find_read(g, p) : NULL;

	/* A resumed stream reports its last read again, which must keep its epoch. */
	if (!read || read->end == end)
		return;
	if (!read->end || read->epoch != part_leader_epoch(p))
		read->epoch = be_epoch_before(READ_CACHED, p, end);
	if (read->epoch < 0)
		read->epoch = part_leader_epoch(p);
	read->end = end;
}

int coord_check_read(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		     struct be_partition *p)
{
	struct group_read *read = part_leader_epoch(p) > 0 ? find_read(g, p) : NULL;
	const struct group_offset *o;
	int64_t end;
	int r = 0;

	if (!read || read->epoch >= part_leader_epoch(p) || part_is_away(p))
		return 0;
	end = read->end;
	/* Before the first read, check the commit that the previous owner has left. */
	if (!end || read->epoch < 0)
		r = coord_check_commit(rc, c, g, p);
	else if (part_is_remote(p))
		r = part_remote_kept(rc, p, read->end, read->epoch, &end);
	else
		end = surviving_end(c, p, read->end, read->epoch);
	/* The records have survived into this epoch, so they need no check until the next one. */
	if (!r && end >= read->end && part_end_is(p, END_SETTLED) && end <= part_view(p)->end)
		read->epoch =
			MAX(read->epoch, part_is_remote(p) ? part_remote_epoch(p) : part_epoch(p));
	if (r || end >= read->end)
		return r == -EAGAIN ? r : 0;
	LOG_AT(LOG_WARN, g->be.name, 0,
	       "%s %u has lost records that a member received; it continues at offset %lld",
	       p->topic->name, p->number, (long long)end);
	seek(c, g, p, end);
	o = group_offset_find(g->core, p->topic->id, p->number);
	return o ? lower_to(c, g, o, p, end) : 0;
}

int coord_check_loss(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		     struct be_partition *p, int64_t offset, struct be_why *why)
{
	int r = coord_check_read(rc, c, g, p);
	struct group_read *read = find_read(g, p);

	if (r || !read || !read->has_loss || offset <= read->lost_off)
		return r;
	/* A member that reads ahead has two records for one offset, so it must get the error. */
	if (read->is_loss_reported && offset <= read->end) {
		read->has_loss = false;
		return 0;
	}
	read->is_loss_reported = true;
	return why_fail(
		why, -ESTALE,
		"partition %u lost the records from offset %lld on after the member received "
		"them; process the new records at those offsets, and commit again",
		p->number, (long long)read->lost_off);
}

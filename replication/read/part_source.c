/*
 * Decides where a partition with a local replica is read, and reports how current its offsets are.
 *
 * A replica that is behind is read like a partition without a local replica: through the leader
 * (part_remote_read.c), until it is in sync again. Only records below its own high watermark still
 * come from the local log. If no current replica can be reached, readers get what is known here,
 * and the partition is reported as stale. A write that this mount acknowledged is never hidden:
 * readers wait for it instead.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"
#include "store/replica/copy.h"

#include <errno.h>

static const struct replica_member *find_self(const struct part_replica *pr)
{
	return replica_member(&pr->r.set, pr->r.self);
}

static bool is_in_isr(const struct part_replica *pr)
{
	return find_self(pr) && find_self(pr)->in_sync;
}

/* An in-sync replica that has the records learns their high watermark in a moment, and readers wait
 * for that (part_read_barrier.c). */
static bool lacks_own_write(const struct part_replica *pr)
{
	return pr->acked_end > pr->visible &&
	       (pr->acked_end > pr->part->log->next_offset || !is_in_isr(pr) || pr->is_given_up);
}

/* The leader's responses can show this before the metadata does. */
bool part_source_is_behind(const struct part_replica *pr)
{
	if (replica_leads(&pr->r))
		return false;
	return !is_in_isr(pr) || find_self(pr)->is_marked || pr->is_far_behind ||
	       lacks_own_write(pr);
}

static bool is_reachable(const struct parts *all, uint32_t node)
{
	return node && node != all->self && all->events.is_reachable(all->events.ctx, node);
}

/* Attempts alternate between the leader and the other in-sync replicas, which also have every
 * acknowledged record. */
uint32_t part_source_node(const struct be_partition *p, unsigned tries)
{
	const struct parts *all = p->topic->all;
	struct replica_set scratch;
	const struct replica_set *s = part_set(p, &scratch);
	uint32_t fallback = s->leader != all->self ? s->leader : 0;

	if (tries % 2 == 0 && is_reachable(all, s->leader))
		return s->leader;
	for (unsigned i = 0; i < s->cnt; i++) {
		const struct replica_member *m = &s->v[(tries / 2 + i) % s->cnt];

		if (!m->in_sync || !m->is_live || m->node == all->self)
			continue;
		if (is_reachable(all, m->node))
			return m->node;
		fallback = fallback ? fallback : m->node;
	}
	return fallback;
}

bool part_source_can_ask(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	/* A broker that hangs stays connected, and without a quorum it is not replaced. */
	if (p->topic->all->has_no_quorum && p->log)
		return false;
	return part_leader(p) && !replica_leads(&pr->r) &&
	       is_reachable(p->topic->all, part_source_node(p, 0));
}

void part_source_size(struct part_replica *pr, struct part_size *ret)
{
	struct be_partition *p = pr->part;

	/* Readers get these errors again. The first remote response replaces the size. */
	if (part_size(p, ret))
		ret->mtime_ms = 0;
	if (plog_epoch_before(p->log, pr->visible, &ret->leader_epoch))
		ret->leader_epoch = pr->r.set.epoch;
	/* The leader that appended the last record also had the earlier ones. */
	pr->matched_epoch = MAX(pr->matched_epoch, ret->leader_epoch);
}

/* Whether the local log can take over from remote reads without showing less than they did. */
static bool can_read_locally(const struct part_replica *pr)
{
	const struct be_partition *p = pr->part;

	/* A leader has all records that still exist, even after an unclean election. */
	if (part_is_led(p))
		return true;
	if (pr->visible < part_remote_end(p) || lacks_own_write(pr))
		return false;
	if (!part_source_can_ask(p))
		return part_remote_has_ends(p) || is_in_isr(pr);
	return !part_source_is_behind(pr) && pr->is_current;
}

static void read_remotely(struct part_replica *pr, bool has_view)
{
	if (part_remote_begin(pr->part, has_view))
		LOG_AT(LOG_WARN, pr->part->log->dir, -ENOMEM,
		       "cannot start remote reads: serving the local replica although it lags");
}

void part_source_on_opened(struct part_replica *pr)
{
	const struct plog *log = pr->part->log;

	/* A new replica has nothing to show, not even an old end. */
	if (!is_in_isr(pr) && log->next_offset == log->start_offset && pr->r.set.leader)
		read_remotely(pr, false);
}

void part_source_step(struct part_replica *pr)
{
	struct be_partition *p = pr->part;
	struct parts *all = p->topic->all;

	PRE(p->log);
	if (p->is_elsewhere)
		return;
	if (part_is_led(p))
		pr->acked_end = pr->committed_end = 0;
	if (!p->remote) {
		if (part_source_is_behind(pr) && (lacks_own_write(pr) || part_source_can_ask(p)))
			read_remotely(pr, true);
	} else if (can_read_locally(pr)) {
		part_remote_free(p);
		all->source_changes++;
		/* Only the local log can show that committed offsets are past its end. */
		pr->was_settled = false;
		all->events.on_risen(all->events.ctx, p, true);
	}
}

void part_source_on_acked(struct part_replica *pr, int64_t end, bool is_committed)
{
	if (is_committed)
		pr->committed_end = MAX(pr->committed_end, end);
	if (end <= pr->acked_end)
		return;
	pr->acked_end = end;
	pr->acked_epoch = pr->r.set.epoch;
	/* The high watermark has risen, so the read barrier must wait for it again. */
	pr->is_given_up = false;
	if (pr->part->log)
		part_replica_show(pr);
}

int64_t part_known_end(struct be_partition *p)
{
	return MAX(part_view(p)->end, p->replica ? p->replica->acked_end : 0);
}

/* ---- Status ---- */

bool parts_are_rejoining(const struct parts *all)
{
	return all->is_rejoining;
}

bool parts_have_quorum(const struct parts *all)
{
	return !all->has_no_quorum;
}

static bool may_be_incomplete(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;
	struct replica_set scratch;

	if (!pr)
		return false;
	if (p->remote)
		return !replica_set_can_commit(part_set(p, &scratch)) ||
		       part_remote_is_unconfirmed(p);
	if (replica_leads(&pr->r))
		return !part_is_led(p);
	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (pr->r.set.v[i].node == pr->r.self && pr->r.set.v[i].in_sync)
			return !pr->is_current || !part_is_sure(pr);
	return true;
}

static bool is_settled(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	if (p->remote)
		return part_remote_has_ends(p) && !part_remote_is_unconfirmed(p);
	return !pr || ((replica_leads(&pr->r) || pr->is_settled) && !may_be_incomplete(p));
}

bool part_end_is(struct be_partition *p, enum end_certainty certainty)
{
	switch (certainty) {
	case END_KNOWN:
		return part_has_ends(p);
	case END_FRESH:
		return part_state(p) < PART_STALE;
	case END_CAUGHT_UP:
		return part_is_current(p);
	case END_COMPLETE:
		return !may_be_incomplete(p);
	case END_SETTLED:
		break;
	}
	return is_settled(p);
}

int part_require_end(struct read_ctx *rc, struct be_partition *p, enum end_certainty certainty,
		     struct be_why *why)
{
	struct be_why unused;
	int r;

	PRE(certainty == END_KNOWN || certainty == END_FRESH || certainty == END_COMPLETE);
	if (certainty != END_COMPLETE)
		return part_has_ends(p) && (certainty == END_KNOWN || !p->remote)
			       ? 0
			       : part_open(rc, p, why ?: &unused);
	r = part_check_end(rc, p);
	if (!r || !why)
		return r;
	return why_fail(why, r,
			"no leader confirms the end of partition %u of %.100s: start the missing "
			"brokers, or lower min.insync.replicas",
			p->number, p->topic->name);
}

bool part_is_offline(const struct be_partition *p)
{
	const struct parts *all = p->topic->all;

	if (!p->replica || (all->is_rejoining && p->log))
		return false;
	/* Without a quorum the metadata cannot record that brokers are down. */
	return !part_leader(p) ||
	       (all->has_no_quorum && p->is_elsewhere && !part_source_can_ask(p));
}

/* A new leader learns the high watermark by replicating. With too few replicas it cannot, so its
 * view may end before records that an earlier leader committed. */
static bool is_unconfirmed_leader(const struct part_replica *pr)
{
	return replica_leads(&pr->r) && !part_is_led(pr->part) &&
	       replica_sound_cnt(&pr->r) < pr->r.set.min_insync;
}

enum part_state part_state(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;
	const struct parts *all = p->topic->all;

	if (!pr)
		return PART_ONLINE;
	if (part_is_offline(p))
		return PART_OFFLINE;
	if (all->is_rejoining)
		return PART_STALE;
	if (p->remote ? !part_source_can_ask(p) || part_remote_is_slow(p)
		      : !p->log || part_source_is_behind(pr) || is_unconfirmed_leader(pr) ||
				(!part_is_led(p) && part_sure_is_stalled(pr)))
		return PART_STALE;
	return all->has_no_quorum ? PART_NO_QUORUM : PART_ONLINE;
}

const char *part_state_name(enum part_state state)
{
	static const char *const names[] = { [PART_ONLINE] = "online",
					     [PART_NO_QUORUM] = "no-quorum",
					     [PART_STALE] = "stale",
					     [PART_OFFLINE] = "offline" };

	return names[state];
}

int part_refresh(struct read_ctx *rc, struct be_partition *p)
{
	struct be_why why;

	if (!p->remote || part_state(p) >= PART_STALE)
		return 0;
	return part_remote_open(rc, p, &why) == -EAGAIN ? -EAGAIN : 0;
}

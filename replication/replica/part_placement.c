/*
 * Decides how much state this broker keeps for a replicated partition.
 *
 *   hosted    It has a local replica.
 *   remote    Only other brokers have replicas. It has a struct part_replica for appends and a
 *             struct part_remote for reads.
 *   dormant   Like remote, but unused, as most partitions of a large cluster are. It has only its
 *             struct be_partition, and the rest is looked up in the metadata.
 *
 *        hosted ◀── part_on_set() ──▶ remote ── part_try_sleep() ──▶ dormant
 *                                        ▲────────  part_wake()  ───────┘
 *
 * A dormant partition points to two shared, read-only placeholders. It therefore looks like any
 * remote partition to code that only asks whether it is replicated or read remotely.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"
#include "replication/replica/part_fitness.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdlib.h>

/* A replica that does not lead, and has appended nothing. */
static const struct part_replica placeholder = { .r.self = UINT32_MAX, .r.set.epoch = -1 };

static void put_placeholders(struct be_partition *p, uint32_t leader, int32_t epoch)
{
	PRE(!p->replica && !p->remote && !p->log && !p->opening);
	p->replica = (struct part_replica *)&placeholder;
	p->remote = (struct part_remote *)&part_remote_placeholder;
	p->is_dormant = p->is_open = true;
	p->dormant.leader = leader;
	p->dormant.epoch = epoch;
}

void part_drop_placeholders(struct be_partition *p)
{
	if (!p->is_dormant)
		return;
	p->replica = NULL;
	p->remote = NULL;
	p->is_dormant = false;
}

const struct replica_set *part_set(const struct be_partition *p, struct replica_set *scratch)
{
	const struct part_events *events = &p->topic->all->events;

	if (p->is_dormant && events->placement(events->ctx, p, scratch))
		return scratch;
	return &p->replica->r.set;
}

bool part_has_waiters(const struct be_partition *p)
{
	return !list_is_empty(&p->waiting) || !list_is_empty(&p->feeds) ||
	       !list_is_empty(&p->fetchers) || !list_is_empty(&p->topic->waiting) ||
	       p->topic->queues || p->key_watches;
}

/* Without the previous ISR, any election may have been an unclean one. */
static void note_epoch(struct be_partition *p, int32_t epoch)
{
	p->may_have_lost |= p->dormant.epoch >= 0 && p->dormant.epoch != epoch;
	p->dormant.epoch = epoch;
}

static void set_hosted(struct part_replica *pr, bool is_hosted)
{
	struct parts *all = pr->part->topic->all;

	if (!list_is_empty(&pr->hosted) && pr->is_hosted == is_hosted)
		return;
	pr->is_hosted = is_hosted;
	list_move(is_hosted ? &all->hosted : &all->unhosted, &pr->hosted);
}

static int make_remote(struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct replica_set scratch;
	const struct replica_set *s = part_set(p, &scratch);
	/* The metadata may already name this broker. Without a registration it does not lead before
	 * part_on_set() is called. */
	struct part_replica *pr = part_replica_new(p, 0);

	if (!pr)
		return -ENOMEM;
	part_drop_placeholders(p);
	if (part_remote_begin(p, false)) {
		part_replica_free(pr, 0);
		put_placeholders(p, p->dormant.leader, p->dormant.epoch);
		return -ENOMEM;
	}
	p->replica = pr;
	note_epoch(p, s->epoch);
	replica_on_set(&pr->r, s, NULL, all->mono_ms);
	if (p->is_elsewhere)
		set_hosted(pr, false);
	part_remote_restore(p);
	return 0;
}

int part_wake(struct be_partition *p)
{
	int r = !p->is_dormant ? 0 : p->topic->deleted ? -ESTALE : make_remote(p);

	if (!r && p->replica)
		p->replica->used_ms = p->topic->all->mono_ms;
	return r;
}

void part_try_sleep(struct part_replica *pr)
{
	struct be_partition *p = pr->part;
	uint32_t leader = part_leader(p);
	int32_t epoch = part_leader_epoch(p);

	/* After an append, the sequence number and the request ID must never start again. */
	if (pr->id || !p->remote || p->log || p->opening || !list_is_empty(&pr->trims) ||
	    part_has_waiters(p))
		return;
	part_remote_save(p);
	part_remote_free(p);
	part_replica_free(pr, 0);
	p->replica = NULL;
	put_placeholders(p, leader, epoch);
}

static bool is_new(const struct be_partition *p)
{
	return !p->replica && !p->remote && !p->log && !p->opening;
}

static void start_dormant(struct be_partition *p)
{
	p->has_ends = false;
	p->dormant.view_epoch = 0;
	put_placeholders(p, 0, -1);
}

bool part_on_dormant(struct be_partition *p, uint32_t leader, int32_t epoch)
{
	struct parts *all = p->topic->all;

	if (is_new(p))
		start_dormant(p);
	if (!p->is_dormant)
		return false;
	p->dormant.leader = leader;
	note_epoch(p, epoch);
	/* A reader may have skipped the partition because all its replicas were down. */
	if (part_has_waiters(p))
		all->events.on_risen(all->events.ctx, p, true);
	return true;
}

/* Without p->replica, nothing would repeat the call, so it blocks. */
static int forget_log(struct be_partition *p)
{
	struct store *store = p->topic->all->store;
	struct plog *log = store_plog_opened(store, p->topic->id, p->number);

	if (log)
		return p->replica ? store_forget_log_soon(store, log)
				  : store_forget_log(store, log);
	return p->replica ? store_forget_unopened_soon(store, p->topic->id, p->number)
			  : store_forget_unopened(store, p->topic->id, p->number);
}

static void delete_log(struct be_partition *p)
{
	struct be_topic *t = p->topic;
	int r = forget_log(p);

	PRE(!p->log && !p->opening);
	if (p->replica)
		p->replica->is_dropping = r == -EINPROGRESS;
	if (r == -EINPROGRESS) {
		part_replica_tend(p->replica);
		return;
	}
	if (r)
		LOG_AT(LOG_WARN, t->name, r,
		       "the journal or checkpoint still refers to the deleted replica of "
		       "partition %u",
		       p->number);
	r = store_delete(t->all->store, t->home, t->id, p->number);
	if (r)
		LOG_AT(LOG_WARN, t->name, r,
		       "cannot delete partition %u now; it will be deleted at the next startup",
		       p->number);
}

void part_drop_step(struct part_replica *pr)
{
	if (!pr->is_dropping)
		return;
	delete_log(pr->part);
	/* The replica has moved back meanwhile. */
	if (!pr->part->is_elsewhere)
		part_open_soon(pr->part);
}

/* Switches to remote reads, and deletes the local replica if there is one. */
static int drop_local_replica(struct be_partition *p)
{
	struct be_topic *t = p->topic;
	bool had_copy = p->log || p->opening;
	int r = part_remote_begin(p, p->log);

	if (r || !had_copy)
		return r;
	part_leave_log(p);
	if (p->replica)
		p->replica->raised_start = p->replica->cold_start = 0;
	LOG_AT(LOG_INFO, t->name, 0,
	       "partition %u has moved to other brokers: deleting the local replica", p->number);
	delete_log(p);
	return 0;
}

int part_on_set(struct be_partition *p, uint64_t incarnation, const struct replica_set *s)
{
	struct parts *all = p->topic->all;
	bool had_waiters = p->is_dormant && part_has_waiters(p);
	struct part_replica *pr;

	if ((p->is_dormant && part_wake(p)) || (p->is_elsewhere && drop_local_replica(p)))
		return -ENOMEM;
	if (!p->replica) {
		p->replica = part_replica_new(p, incarnation);
		if (!p->replica)
			return -ENOMEM;
		part_flush_on_config(p);
		if (p->log)
			part_replica_opened(p);
	}
	pr = p->replica;
	set_hosted(pr, !p->is_elsewhere);
	if ((all->is_new || pr->r.incarnation != incarnation ||
	     !replica_set_equals(&pr->r.set, s)) &&
	    part_replica_apply(pr, incarnation, s))
		return -ENOMEM;
	/* A follower must open its log without waiting for a client. */
	if (!p->log && !p->is_elsewhere)
		part_open_soon(p);
	if (had_waiters)
		all->events.on_risen(all->events.ctx, p, true);
	return 0;
}

int part_restore(struct be_partition *p, bool is_member)
{
	struct be_topic *t = p->topic;
	bool has_log = false;

	if (!is_member && is_new(p))
		start_dormant(p);
	if (p->replica)
		return 0;
	p->replica = part_replica_new(p, 0);
	if (!p->replica)
		return -ENOMEM;
	if (!is_member || p->replica->is_blank ||
	    store_has(t->all->store, t->home, t->id, p->number, &has_log) || !has_log)
		return part_remote_begin(p, false);
	set_hosted(p->replica, true);
	part_open_soon(p);
	return 0;
}

struct claims *part_claims(struct be_partition *p, size_t len)
{
	if (!p->replica || part_wake(p))
		return NULL;
	p->replica->claims = p->replica->claims ?: calloc(1, len);
	return p->replica->claims;
}

void part_drop_claims(struct be_partition *p)
{
	free(p->replica->claims);
	p->replica->claims = NULL;
}

void part_on_move(struct be_partition *p, uint64_t bytes, uint64_t of_bytes)
{
	if (!p->replica || part_wake(p))
		return;
	p->replica->moved_bytes = bytes;
	p->replica->move_bytes = of_bytes;
}

void part_move_progress(const struct be_partition *p, uint64_t *ret_bytes, uint64_t *ret_of_bytes)
{
	*ret_bytes = p->replica ? p->replica->moved_bytes : 0;
	*ret_of_bytes = p->replica ? p->replica->move_bytes : 0;
}

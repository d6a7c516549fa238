/*
 * Deletes records from the start of partitions. In a replicated partition, the leader deletes them,
 * and the followers do the same when they learn its log start. The request is idempotent. The
 * requesting broker repeats it until its own view shows the new start, and each live in-sync
 * replica has confirmed that start. Otherwise a failover could bring the records back.
 *
 * If any other replica exists, the leader also records the deletion in the metadata. Each later
 * leader applies it from there.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/assert.h"
#include "lib/base/log.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A request may be lost, so it is repeated at this interval until it takes effect. */
#define RETRY_MS 200

/* The deletions that one write has requested. */
struct trim_request {
	struct list link; /* all->trimmings */
	struct completion *token;
	int64_t since_ms, asked_ms;
	unsigned cnt;
	struct trim_entry {
		struct list link; /* pr->trims; unlinked when the partition is deleted */
		struct part_replica *pr;
		int64_t offset;
		int32_t epoch;			 /* the leader epoch when the request began */
		uint32_t confirmed[REPLICA_MAX]; /* node IDs, indexed like the replica set */
	} v[];
};

/* ---- Replicas ---- */

/* Whether the partition has a replica that will not confirm a deletion. */
static bool needs_metadata(const struct part_replica *pr)
{
	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (!pr->r.set.v[i].in_sync || !pr->r.set.v[i].is_live)
			return !pr->part->topic->tiering;
	return false;
}

static bool is_recorded(const struct replica_set *s, int32_t epoch, int64_t offset)
{
	return offset <= 0 || (s->trim_epoch >= epoch && s->trim_offset >= offset);
}

static void record_trim(struct part_replica *pr, int64_t offset)
{
	const struct part_events *events = &pr->part->topic->all->events;
	struct replica_proposal trim = { .what = REPLICA_TRIM, .epoch = pr->r.set.epoch };

	PRE(replica_leads(&pr->r));
	/* This entry replaces the previous one, so it must cover that deletion too. */
	trim.offset = MIN(offset, pr->r.watermark);
	trim.offset = MAX(trim.offset, part_view(pr->part)->start);
	if (needs_metadata(pr) && !is_recorded(&pr->r.set, trim.epoch, trim.offset))
		events->propose(events->ctx, pr->part, &trim);
}

/* After an unclean election, new records can have the offsets of deleted ones. They must stay. */
static void find_missed_trim(struct part_replica *pr)
{
	struct missed_trim found = { .is_known = true };
	struct plog *log = pr->part->log;
	int32_t epoch;
	int r = plog_epoch_end(log, pr->r.set.trim_epoch, &epoch, &found.offset);

	found.offset = MIN(found.offset, pr->r.set.trim_offset);
	if (!r)
		r = plog_offset_to_pos(log, found.offset, &found.pos);
	/* The store reports corruption, and the next step tries again. */
	if (r)
		return;
	POST(found.offset <= log->next_offset && found.pos <= log->end_pos);
	pr->missed_trim = found;
}

void part_trim_catch_up(struct part_replica *pr)
{
	struct missed_trim *missed = &pr->missed_trim;
	const struct plog *log = pr->part->log;

	if (!pr->r.set.trim_offset || !replica_leads(&pr->r))
		return;
	if (pr->part->topic->tiering || pr->r.set.trim_offset <= log->start_offset ||
	    (missed->is_known &&
	     (missed->offset <= log->start_offset || missed->offset > log->next_offset))) {
		*missed = (struct missed_trim){ .is_known = true };
		return;
	}
	if (!missed->is_known)
		find_missed_trim(pr);
	/* Only committed records can have been deleted. */
	replica_on_watermark(&pr->r, missed->offset);
	if (part_replica_raise_start(pr, missed->offset))
		pr->raised_start = 0;
}

static void apply_trim(struct part_replica *pr, int64_t offset)
{
	struct be_partition *p = pr->part;

	/* A request that comes too early is ignored. The sender repeats it. */
	if (!part_is_led(p) || !part_once_allows_trim(p, offset))
		return;
	record_trim(pr, offset);
	if (p->topic->tiering) {
		p->topic->all->events.trim_tiered(p->topic->all->events.ctx, p, offset);
	} else if (p->log->start_offset >= offset) {
		/* The request is repeated, so a follower may have missed the log start. */
		for (unsigned i = 0; i < pr->r.set.cnt; i++)
			pr->followers[i].told_start = 0;
		part_replica_touch(pr);
	} else if (part_replica_raise_start(pr, offset)) {
		pr->raised_start = 0;
	}
}

/* The log start of a tiered partition is in the metadata, which survives a failover. */
static bool needs_confirmations(const struct be_partition *p)
{
	return !p->topic->tiering;
}

static bool has_deleted(const struct be_partition *p, int64_t offset)
{
	return p->log && p->log->start_offset >= offset;
}

void part_trim_confirm(struct part_replica *pr)
{
	struct be_partition *p = pr->part;
	const struct part_events *events = &p->topic->all->events;

	if (!pr->trim_asker || !has_deleted(p, pr->trim_offset))
		return;
	events->trimmed(events->ctx, p, pr->trim_asker, p->log->start_offset);
	pr->trim_asker = 0;
}

void part_on_trim(struct be_partition *p, uint32_t node, int64_t offset)
{
	struct part_replica *pr = p->replica;

	if (!pr || !p->log)
		return;
	apply_trim(pr, offset);
	if (!needs_confirmations(p))
		return;
	/* A sender that this one displaces is answered when it repeats its request. */
	pr->trim_asker = node;
	pr->trim_offset = offset;
	part_trim_confirm(pr);
}

/* ---- The requesting broker ---- */

void part_on_trimmed(struct be_partition *p, uint32_t node, int64_t start)
{
	struct part_replica *pr = p->replica;

	if (!pr || p->is_dormant)
		return;
	LIST_FOREACH_ENTRY(struct trim_entry, e, &pr->trims, link) {
		for (unsigned i = 0; start >= e->offset && i < pr->r.set.cnt; i++)
			if (pr->r.set.v[i].node == node)
				e->confirmed[i] = node;
	}
}

/* Whether member i of the replica set could become the leader with the records. */
static bool is_awaited(const struct trim_entry *e, unsigned i)
{
	const struct replica *r = &e->pr->r;
	const struct replica_member *m = &r->set.v[i];

	if (!m->in_sync || !m->is_live || !needs_confirmations(e->pr->part))
		return false;
	return m->node == r->self ? !has_deleted(e->pr->part, e->offset)
				  : e->confirmed[i] != m->node;
}

static bool is_trimmed(const struct trim_entry *e)
{
	/* A partition that was deleted with its topic has no records left. */
	if (list_is_empty(&e->link))
		return true;
	if (needs_metadata(e->pr) && !is_recorded(&e->pr->r.set, e->epoch, e->offset))
		return false;
	for (unsigned i = 0; i < e->pr->r.set.cnt; i++)
		if (is_awaited(e, i))
			return false;
	return e->pr->part->is_open && part_view(e->pr->part)->start >= e->offset;
}

static void send_requests(struct parts *all, const struct trim_entry *e)
{
	struct part_replica *pr = e->pr;
	const struct replica_set *s = &pr->r.set;
	struct be_why why;

	if (pr->part->remote)
		(void)!part_remote_open(READ_NOW, pr->part, &why);
	apply_trim(pr, e->offset);
	for (unsigned i = 0; i < s->cnt; i++)
		if (s->v[i].node != pr->r.self && (s->v[i].node == s->leader || is_awaited(e, i)))
			all->events.trim(all->events.ctx, pr->part, s->v[i].node, e->offset);
}

static void request_free(struct trim_request *t)
{
	for (unsigned i = 0; i < t->cnt; i++)
		list_remove(&t->v[i].link);
	list_remove(&t->link);
	free(t);
}

static void finish(struct parts *all, struct trim_request *t, int err, const struct be_why *why)
{
	struct completion *token = t->token;

	request_free(t);
	part_complete(all, token, err, why);
}

static void step_request(struct parts *all, struct trim_request *t)
{
	bool sends = all->mono_ms - t->asked_ms >= RETRY_MS;
	struct be_why why;
	unsigned left = 0;

	for (unsigned i = 0; i < t->cnt; i++) {
		if (is_trimmed(&t->v[i]))
			continue;
		left++;
		if (sends)
			send_requests(all, &t->v[i]);
	}
	if (sends)
		t->asked_ms = all->mono_ms;
	if (!left) {
		finish(all, t, 0, NULL);
	} else if (all->mono_ms - t->since_ms >= all->timeout_ms) {
		snprintf(why.text, sizeof(why.text),
			 "a replica did not respond within request.timeout.ms, or an unfinished "
			 "commit needs the records: the records of %u partitions may or may not "
			 "have been deleted",
			 left);
		finish(all, t, -EHOSTUNREACH, &why);
	}
}

void part_trim_step(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->trimmings)
		step_request(all, LIST_ENTRY(pos, struct trim_request, link));
}

static int begin(struct parts *all, const struct part_trim *v, unsigned cnt,
		 struct completion *token)
{
	struct trim_request *t = calloc(1, sizeof(*t) + cnt * sizeof(t->v[0]));

	if (!t)
		return -ENOMEM;
	t->token = token;
	t->since_ms = all->mono_ms;
	t->asked_ms = INT64_MIN / 2;
	list_put(&all->trimmings, &t->link);
	for (; t->cnt < cnt; t->cnt++) {
		struct trim_entry *e = &t->v[t->cnt];
		int r = part_wake(v[t->cnt].part);

		if (r) {
			request_free(t);
			return r;
		}
		e->pr = v[t->cnt].part->replica;
		e->offset = v[t->cnt].offset;
		e->epoch = e->pr->r.set.epoch;
		list_put(&e->pr->trims, &e->link);
	}
	return -EINPROGRESS;
}

/* For a standalone broker. */
static int trim_locally(struct parts *all, const struct part_trim *v, unsigned cnt,
			struct completion *token, struct be_why *why)
{
	struct store_start *starts = calloc(cnt, sizeof(*starts));
	int r = starts ? 0 : -ENOMEM;

	for (unsigned i = 0; !r && i < cnt; i++) {
		struct plog *log = v[i].part->log;

		PRE(!v[i].part->replica);
		starts[i].log = log;
		starts[i].offset = v[i].offset;
		r = plog_offset_to_pos(log, v[i].offset, &starts[i].pos);
		if (r)
			snprintf(why->text, sizeof(why->text),
				 "%s %u cannot be read at offset %lld: %s", v[i].part->topic->name,
				 v[i].part->number, (long long)v[i].offset, log_errno_name(r));
	}
	if (!r)
		r = store_raise_starts(all->store, starts, cnt, completion_id(token));
	free(starts);
	return r;
}

int parts_trim(struct parts *all, const struct part_trim *v, unsigned cnt, struct completion *token,
	       struct be_why *why)
{
	return v->part->replica ? begin(all, v, cnt, token) : trim_locally(all, v, cnt, token, why);
}

void parts_trim_free(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->trimmings)
		request_free(LIST_ENTRY(pos, struct trim_request, link));
}

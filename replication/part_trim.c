/*
 * Deletes records from the start of partitions. In a replicated partition, the leader deletes them
 * and the followers do the same. The request is idempotent and has no response: the requesting
 * broker repeats it until its own view shows the new start.
 */
#include "replication/part_replica.h"

#include "base/assert.h"
#include "base/log.h"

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
	} v[];
};

void part_on_trim(struct be_partition *p, int64_t offset)
{
	struct part_replica *pr = p->replica;

	/* A request that comes too early is ignored. The sender repeats it. */
	if (!pr || !part_is_led(p))
		return;
	if (p->topic->tiering)
		p->topic->all->events.trim_tiered(p->topic->all->events.ctx, p, offset);
	else if (part_replica_raise_start(pr, offset))
		pr->raised_start = 0;
}

/* Whether the records before offset are deleted. If not, and `sends` is set, sends the request. */
static bool is_trimmed(struct parts *all, const struct trim_entry *e, bool sends)
{
	struct part_replica *pr = list_is_empty(&e->link) ? NULL : e->pr;
	int64_t offset = e->offset;
	struct be_why why;

	/* A partition that was deleted with its topic has no records left. */
	if (!pr || (pr->part->is_open && part_view(pr->part)->start >= offset))
		return true;
	if (sends && pr->part->far && part_far_open(pr->part, &why) == -EAGAIN)
		all->far_missing = NULL;
	if (sends && replica_leads(&pr->r))
		part_on_trim(pr->part, offset);
	else if (sends && pr->r.set.leader)
		all->events.trim(all->events.ctx, pr->part, pr->r.set.leader, offset);
	return false;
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

	for (unsigned i = 0; i < t->cnt; i++)
		left += !is_trimmed(all, &t->v[i], sends);
	if (sends)
		t->asked_ms = all->mono_ms;
	if (!left) {
		finish(all, t, 0, NULL);
	} else if (all->mono_ms - t->since_ms >= all->timeout_ms) {
		snprintf(why.text, sizeof(why.text),
			 "no leader responded within request.timeout.ms: the records of %u "
			 "partitions may or may not have been deleted",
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
		list_put(&e->pr->trims, &e->link);
	}
	return -EINPROGRESS;
}

/* For a standalone broker. */
static int trim_locally(struct parts *all, const struct part_trim *v, unsigned cnt,
			struct completion *token, struct be_why *why)
{
	struct store_start *starts = calloc(cnt, sizeof(*starts));
	bool was = part_may_block(all, true);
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
	part_may_block(all, was);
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

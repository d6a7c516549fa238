/*
 * Records that are deleted from the beginning of partitions. Where several brokers keep them the
 * leader removes them, and the others follow it. The broker that wants it asks until they are gone
 * here, too: to ask twice does no harm, so there is no answer.
 */
#include "replication/part_replica.h"

#include "base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A question that has had no effect for so long is asked again: it may be lost. */
#define ASK_AGAIN_MS 200

/* What one write wants. */
struct trimming {
	struct list link; /* all->trimmings */
	struct completion *token;
	int64_t since_ms, asked_ms;
	unsigned cnt;
	struct {
		uint64_t serial; /* in all->replica_serials */
		int64_t offset;
	} v[];
};

void part_on_trim(struct be_partition *p, int64_t offset)
{
	struct part_replica *pr = p->replica;

	/* Who asks too early asks again. */
	if (pr && part_is_led(p) && part_replica_raise_start(pr, offset))
		pr->raised_start = 0;
}

/* Whether nothing of it is left here; else it is asked for, where that is due. */
static bool is_gone(struct parts *all, uint64_t serial, int64_t offset, bool asks)
{
	struct part_replica *pr = serials_find(&all->replica_serials, serial);
	struct be_why why;

	/* Deleted with its topic, it has no records either. */
	if (!pr || (pr->part->is_open && part_view(pr->part)->start >= offset))
		return true;
	if (asks && pr->part->far && part_far_open(pr->part, &why) == -EAGAIN)
		all->far_missing = NULL;
	if (asks && replica_leads(&pr->r))
		part_on_trim(pr->part, offset);
	else if (asks && pr->r.set.leader)
		all->events.trim(all->events.ctx, pr->part, pr->r.set.leader, offset);
	return false;
}

static void finish(struct parts *all, struct trimming *t, int err, const struct be_why *why)
{
	struct completion *token = t->token;

	list_remove(&t->link);
	free(t);
	part_complete(all, token, err, why);
}

static void look_at(struct parts *all, struct trimming *t)
{
	bool asks = all->mono_ms - t->asked_ms >= ASK_AGAIN_MS;
	struct be_why why;
	unsigned left = 0;

	for (unsigned i = 0; i < t->cnt; i++)
		left += !is_gone(all, t->v[i].serial, t->v[i].offset, asks);
	if (asks)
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
		look_at(all, LIST_ENTRY(pos, struct trimming, link));
}

static int begin(struct parts *all, const struct part_trim *v, unsigned cnt,
		 struct completion *token)
{
	struct trimming *t = calloc(1, sizeof(*t) + cnt * sizeof(t->v[0]));

	if (!t)
		return -ENOMEM;
	t->token = token;
	t->since_ms = all->mono_ms;
	t->asked_ms = INT64_MIN / 2;
	t->cnt = cnt;
	for (unsigned i = 0; i < cnt; i++) {
		t->v[i].serial = v[i].part->replica->serial;
		t->v[i].offset = v[i].offset;
	}
	list_init(&t->link);
	list_put(&all->trimmings, &t->link);
	return -EINPROGRESS;
}

/* Of a broker that is alone. */
static int trim_here(struct parts *all, const struct part_trim *v, unsigned cnt,
		     struct completion *token, struct be_why *why)
{
	struct store_start *starts = calloc(cnt, sizeof(*starts));
	bool was = part_may_block(all, true);
	int r = starts ? 0 : -ENOMEM;

	for (unsigned i = 0; !r && i < cnt; i++) {
		struct plog *log = v[i].part->log;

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
	return v->part->replica ? begin(all, v, cnt, token) : trim_here(all, v, cnt, token, why);
}

void parts_trim_free(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->trimmings) {
		list_remove(pos);
		free(LIST_ENTRY(pos, struct trimming, link));
	}
}

/*
 * delete-records on a standalone broker. For a tiered partition the request is complete when the
 * metadata has the new log start. In a cluster, replication/part_trim.c waits for that.
 */
#include "daemon/tiering/tiering_impl.h"

#include <stdio.h>
#include <stdlib.h>

struct trim_request {
	struct list link; /* all->trims */
	struct completion *token;
	struct completion local; /* of the partitions without tiering */
	bool is_local_pending;
	int err;
	int64_t until_ms;
	unsigned cnt;	      /* of the partitions that are not trimmed yet */
	struct part_trim v[]; /* each holds a reference to its topic */
};

static void on_local(struct completion *token, int err, const struct be_why *why)
{
	struct trim_request *t = CONTAINER_OF(token, struct trim_request, local);

	t->is_local_pending = false;
	t->err = err;
}

static bool is_trimmed(const struct tiering *all, const struct part_trim *e)
{
	return e->part->topic->deleted || tier_remote(all, e->part)->extent.start >= e->offset;
}

static void step_request(struct tiering *all, struct trim_request *t)
{
	bool is_late = t->cnt && tier_is_due(all, t->until_ms);
	struct be_why why = { 0 };

	while (t->cnt && (is_late || is_trimmed(all, &t->v[t->cnt - 1]))) {
		if (!is_trimmed(all, &t->v[--t->cnt]))
			t->err = -EHOSTUNREACH;
		host_topic_unref(all->host, t->v[t->cnt].part->topic);
	}
	if (t->cnt || t->is_local_pending)
		return;
	if (t->err == -EHOSTUNREACH)
		snprintf(why.text, sizeof(why.text),
			 "the object store did not respond within request.timeout.ms: the records "
			 "may or may not be deleted");
	list_remove(&t->link);
	complete(t->token, t->err, &why);
	free(t);
}

void trims_step(struct tiering *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->trims)
		step_request(all, LIST_ENTRY(pos, struct trim_request, link));
}

void trims_free(struct tiering *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->trims)
		free(LIST_ENTRY(pos, struct trim_request, link));
}

/* Copies the entries with tiering, or those without. Returns their number. */
static unsigned select_entries(const struct part_trim *v, unsigned cnt, bool is_tiered,
			       struct part_trim *ret)
{
	unsigned found = 0;

	for (unsigned i = 0; i < cnt; i++)
		if (!!v[i].part->topic->tiering == is_tiered)
			ret[found++] = v[i];
	return found;
}

int tiering_trim(struct tiering *all, const struct part_trim *v, unsigned cnt,
		 struct completion *token, struct be_why *why)
{
	struct trim_request *t;
	unsigned local_cnt = 0;
	int r;

	for (unsigned i = 0; i < cnt; i++)
		local_cnt += !v[i].part->topic->tiering;
	if (all->host->cluster || local_cnt == cnt)
		return parts_trim(all->host->parts, v, cnt, token, why);
	t = calloc(1, sizeof(*t) + cnt * sizeof(*v));
	if (!t)
		return -ENOMEM;
	t->token = token;
	t->local.done = on_local;
	t->until_ms = host_round_ms(all->host) + all->host->options->config.request_timeout_ms;
	r = select_entries(v, cnt, false, t->v)
		    ? parts_trim(all->host->parts, t->v, local_cnt, &t->local, why)
		    : 0;
	if (r && r != -EINPROGRESS) {
		free(t);
		return r;
	}
	t->is_local_pending = r;
	t->cnt = select_entries(v, cnt, true, t->v);
	for (unsigned i = 0; i < t->cnt; i++) {
		t->v[i].part->topic->refs++;
		tiering_on_trim(all, t->v[i].part, t->v[i].offset);
	}
	list_put(&all->trims, &t->link);
	host_wake(all->host);
	return -EINPROGRESS;
}

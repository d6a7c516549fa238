#include "daemon/core/tenure.h"

#include "lib/base/time/backoff.h"

#include <errno.h>

/* The delay before the next load, while remote reads are in flight. */
#define POLL_MS 20

void tenure_init(struct tenure *t, struct host *host, const struct tenure_ops *ops, uint32_t first,
		 uint32_t stride)
{
	*t = (struct tenure){
		.host = host, .ops = ops, .first = first, .stride = stride, .term = -1
	};
}

int tenure_open(struct tenure *t, char *message)
{
	if (t->host->cluster)
		return 0;
	t->term = 0;
	return t->ops->load(t, message);
}

void tenure_resign(struct tenure *t)
{
	if (!tenure_is_held(t))
		return;
	t->term = -1;
	t->retry_ms = t->host->mono_us / 1000 + t->ops->pause_ms;
	t->ops->unload(t);
	for (uint32_t i = t->first; t->topic && i < t->topic->part_cnt; i += t->stride)
		part_fail_awaits(t->topic->parts[i], -EHOSTUNREACH);
}

uint32_t tenure_node(const struct tenure *t)
{
	const struct host *host = t->host;
	const struct be_topic *topic =
		t->topic ? t->topic : host_topic_find(t->host, t->ops->topic);
	uint32_t node = topic ? part_leader(topic->parts[t->first]) : 0;

	if (!host->cluster)
		return host->options->node;
	if (node == host->options->node)
		return tenure_is_held(t) ? node : 0;
	return host->ops->is_lost(host, node) ? 0 : node;
}

/* A number that rises with every election, or -1 unless this broker leads all partitions. */
static int64_t current_term(const struct tenure *t, const struct be_topic *topic)
{
	int64_t sum = 0;

	for (uint32_t i = t->first; topic && i < topic->part_cnt; i += t->stride) {
		if (!part_is_led(topic->parts[i]))
			return -1;
		sum += part_leader_epoch(topic->parts[i]);
	}
	return topic ? sum : -1;
}

static void take_over(struct tenure *t, int64_t term)
{
	struct parts *parts = t->host->parts;
	int64_t now_ms = t->host->mono_us / 1000;
	char message[SENTENCE_MAX] = "";
	uint64_t since;
	int r;

	if (!t->since) {
		t->began_ms = now_ms;
		t->since = parts_since(parts);
	}
	t->term = term;
	t->load_cnt++;
	since = parts_begin(parts, t->since);
	r = t->ops->load(t, message);
	parts_begin(parts, since);
	if (!r) {
		t->since = 0;
		return;
	}
	if (r != -EAGAIN)
		LOG_AT(LOG_ERROR, t->ops->object, r, "cannot become the %s: %s", t->ops->role,
		       message);
	tenure_resign(t);
	t->retry_ms = now_ms + (r == -EAGAIN ? POLL_MS : BACKOFF_SHORT_MS);
}

static bool is_cached(const struct tenure *t)
{
	bool is = true;

	for (uint32_t i = t->first; i < t->topic->part_cnt; i += t->stride)
		is &= part_prefetch_log(t->topic->parts[i]);
	return is;
}

void tenure_step(struct tenure *t)
{
	struct be_partition *first;
	int64_t term;

	if (!t->topic)
		t->topic = host_topic_find(t->host, t->ops->topic);
	term = current_term(t, t->topic);
	if (term < 0)
		t->since = 0;
	if (term == t->term)
		return;
	if (term < 0)
		LOG_AT(LOG_INFO, t->ops->object, 0, "the %s has moved to another broker",
		       t->ops->role);
	tenure_resign(t);
	if (term < 0 || t->host->mono_us / 1000 < t->retry_ms || !is_cached(t))
		return;
	first = t->topic->parts[t->first];
	if (!t->syncs_first || part_sync_copies(first, part_written(first)))
		take_over(t, term);
}

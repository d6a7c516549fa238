#include "daemon/core/tenure.h"

#include "lib/base/time/backoff.h"

#include <errno.h>
#include <stdio.h>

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
	int64_t now_ms = t->host->mono_us / 1000;
	char message[SENTENCE_MAX] = "";
	int r;

	if (!t->since) {
		t->began_ms = now_ms;
		t->since = parts_round(t->host->parts);
	}
	t->term = term;
	t->load_cnt++;
	r = t->ops->load(t, message) ?: t->ops->take_over(t, message);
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

/* ---- The log ---- */

bool tenure_may_write(const struct be_partition *log)
{
	return part_is_leader(log);
}

bool tenure_needs_proof(const struct be_partition *log)
{
	return part_is_replicated(log);
}

int tenure_open_log(struct host *host, const char *topic, uint32_t partition,
		    struct be_partition **ret)
{
	struct be_topic *t = host_topic_find(host, topic);
	struct be_why why;

	if (!t)
		return -ENOENT;
	PRE(t->internal && partition < t->part_cnt);
	*ret = t->parts[partition];
	return part_open_now(READ_NOW, *ret, &why);
}

int tenure_append(struct be_partition *log, const struct record *recs, uint32_t cnt,
		  const struct part_origin *label, int64_t *ret_offset)
{
	struct part_origin from = label ? *label : (struct part_origin){ 0 };
	struct part_appended done;
	struct be_why why;
	int r;

	if (!tenure_may_write(log))
		return -EHOSTUNREACH;
	from.is_own = true;
	why.text[0] = 0;
	r = part_append(log, PART_RECORDS(recs, cnt), &from, NULL, &done, &why);
	if (r)
		return r;
	/* The leader stores the records at once, so tenure_await() covers them. */
	POST(!done.is_provisional && done.offset + cnt == part_written(log));
	if (ret_offset)
		*ret_offset = done.offset;
	return 0;
}

int tenure_await(struct be_partition *log, enum part_until until, struct completion *token)
{
	return part_await(log, until, part_written(log), token);
}

int tenure_replay(struct be_partition *log, tenure_visit_fn *visit, void *ctx, char *message)
{
	struct part_cursor cursor;
	struct part_reading got;
	enum part_result result;
	int r = 0;

	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	part_cursor_seek(&cursor, log, 0, INT64_MAX);
	while (!r && (result = part_cursor_next(&cursor, &got)) != READ_END)
		r = got.err ?: visit(ctx, &got, result == READ_DAMAGED);
	if (r && message)
		snprintf(message, SENTENCE_MAX, "%.60s partition %u at offset %lld: %.200s",
			 log->topic->name, log->number, (long long)got.from,
			 got.err ? got.why.text : log_errno_name(r));
	return r;
}

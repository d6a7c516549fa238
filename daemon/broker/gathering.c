#include "daemon/broker/gathering.h"

#include <errno.h>

#define GATHER_MS 1500
/* A request can be lost, and a broker that is starting ignores it. */
#define RESEND_MS 100
/* After work that took at least COSTLY_US, readers get its result for REST_FACTOR times as long. */
#define COSTLY_US 500
#define REST_FACTOR 20
#define REST_MAX_US 250000
/* The readers that are served in one round. */
#define READERS_MAX 8U
/* The low bits of an ID are the question. */
#define ID_STEP 4U

int64_t gathering_rest_us(int64_t spent_us)
{
	return spent_us < COSTLY_US ? 0 : MIN(REST_FACTOR * spent_us, (int64_t)REST_MAX_US);
}

static void serve(struct timer *t)
{
	struct gathering *g = CONTAINER_OF(t, struct gathering, serve);

	/* The tokens belong to the mount. */
	if (!g->host->fs)
		return;
	for (unsigned i = 0; i < READERS_MAX && g->served.len; i++) {
		struct completion *token = completion_of(le64_load(g->served.data));

		buf_consume(&g->served, sizeof(uint64_t));
		complete(token, 0, NULL);
	}
	if (g->served.len)
		timer_arm(&g->host->timers, t, 0);
}

static void finish(struct gathering *g)
{
	int64_t began_us = host_mono_us();

	g->on_finish(g);
	g->is_running = false;
	g->next_ms = (began_us + gathering_rest_us(g->spent_us + host_mono_us() - began_us)) / 1000;
	timer_cancel(&g->step);
	/* gathering_wait() has reserved the space. */
	buf_put(&g->served, g->waiting.data, g->waiting.len);
	buf_reset(&g->waiting);
	g->serve.fire = serve;
	timer_arm(&g->host->timers, &g->serve, 0);
}

/* Returns false if no further response is expected. */
static bool expects_more(struct gathering *g, bool asks)
{
	struct cluster *c = g->host->cluster;
	bool expects = false;

	for (unsigned i = 0; i < g->awaited.cnt; i++) {
		if (!cluster_health_is_expected(c, g->awaited.v[i]))
			continue;
		expects = true;
		if (asks)
			cluster_health_ask(c, g->awaited.v[i], g->question, g->id);
	}
	return expects;
}

static void step(struct timer *t)
{
	struct gathering *g = CONTAINER_OF(t, struct gathering, step);
	struct host *host = g->host;
	int64_t now_ms = host->mono_us / 1000;

	if (!host->fs)
		return;
	if (!g->is_running) {
		g->is_running = true;
		/* Responses for the previous process may still arrive. */
		g->id = MAX(g->id + ID_STEP, (uint64_t)host->now_ms << 20) | g->question;
		g->deadline_ms = now_ms + GATHER_MS;
		g->spent_us = 0;
		cluster_health_list_others(host->cluster, &g->awaited);
	}
	if (now_ms < g->deadline_ms && expects_more(g, true))
		timer_arm(&host->timers, t, MIN(now_ms + RESEND_MS, g->deadline_ms));
	else
		finish(g);
}

void gathering_start(struct gathering *g)
{
	g->step.fire = step;
	if (!g->is_running)
		timer_arm(&g->host->timers, &g->step, g->next_ms);
}

int gathering_wait(struct gathering *g, struct completion *token)
{
	if (buf_reserve(&g->waiting, sizeof(uint64_t)) ||
	    buf_reserve(&g->served, g->waiting.len + sizeof(uint64_t))) {
		g->waiting.err = g->served.err = 0;
		return -ENOMEM;
	}
	buf_put_le64(&g->waiting, completion_id(token));
	gathering_start(g);
	return -EINPROGRESS;
}

void gathering_on_response(struct gathering *g, uint32_t node, const struct forwarded *head,
			   const void *data, size_t len)
{
	struct health_nodes *awaited = &g->awaited;
	int64_t began_us = host_mono_us();
	unsigned idx = 0;

	if (!g->is_running || head->id != g->id)
		return;
	while (idx < awaited->cnt && awaited->v[idx] != node)
		idx++;
	if (idx < awaited->cnt && g->on_response(g, head, data, len))
		memmove(&awaited->v[idx], &awaited->v[idx + 1],
			(--awaited->cnt - idx) * sizeof(node));
	g->spent_us += host_mono_us() - began_us;
	if (!expects_more(g, false))
		finish(g);
}

void gathering_fini(struct gathering *g)
{
	timer_cancel(&g->serve);
	timer_cancel(&g->step);
	buf_fini(&g->served);
	buf_fini(&g->waiting);
}

/*
 * Scans the broker's modules for problems, gathers those of the other brokers, and serves `health`.
 * docs/internals/decisions/health.md has the reasons.
 *
 * In a cluster, an open of `health` waits for a *gathering*: this node asks every broker that is up
 * for its scan, and merges the responses. One gathering runs at a time, and all waiting readers
 * share it. A broker that has not responded by the deadline is reported instead.
 */
#include "daemon/broker/broker_health.h"
#include "daemon/broker/broker_problems.h"
#include "daemon/broker/follower.h"
#include "daemon/cluster/cluster_health.h"
#include "daemon/coordinator/coordinator.h"
#include "daemon/host/health_list.h"
#include "daemon/mirror/mirrors.h"
#include "daemon/report/certificates.h"
#include "daemon/report/gateway_reports.h"
#include "daemon/tier/tiering.h"
#include "daemon/transactions/transactions.h"
#include "fusefs/session.h"
#include "metadata/access/scope.h"

#include <errno.h>
#include <stdlib.h>

#define SCAN_INTERVAL_MS 5000
#define GATHER_MS 1500
/* A request can be lost, and a broker that is starting ignores it. */
#define RESEND_MS 100
/* After work that took at least COSTLY_US, readers get its result for REST_FACTOR times as long. */
#define COSTLY_US 500
#define REST_FACTOR 20
#define REST_MAX_US 250000
/* The readers that are served in one round. */
#define READERS_MAX 8U

struct broker_health {
	struct broker *broker;
	struct health own; /* the last scan */
	int64_t scanned_us, rests_until_us;
	struct recent_problems recent;

	struct health all;	     /* the result of the last gathering */
	struct health_nodes unheard; /* the brokers that did not respond to it */
	struct buf served;	     /* the tokens of the readers that get that result */
	struct timer serve;

	/* The gathering in progress. */
	bool is_gathering;
	uint64_t id;
	int64_t deadline_ms, spent_us, next_ms;
	struct health_nodes awaited;
	struct health others;
	struct buf waiting; /* tokens */
	struct timer step;
};

static int64_t rest_us(int64_t spent_us)
{
	return spent_us < COSTLY_US ? 0 : MIN(REST_FACTOR * spent_us, (int64_t)REST_MAX_US);
}

/* ---- This broker ---- */

static void scan(struct broker *b, struct health *h)
{
	broker_problems(b, &b->health->recent, h);
	if (b->host.cluster)
		cluster_health(b->host.cluster, &b->health->unheard, h);
	transactions_health(b->host.transactions, h);
	tiering_health(b->host.tiering, h);
	follower_health(b->follower, h);
	mirrors_health(b->host.mirrors, h);

	/* Gateways and certificates. */
	certificates_health(&b->host, h);
	gateway_reports_health(b->reports, h);

	if (b->host.groups)
		coordinator_problems(b->host.groups, h);
}

static void rescan(struct broker *b)
{
	struct broker_health *bh = b->health;
	struct health h = { .previous = &bh->own,
			    .node = broker_is_mount(b) ? 0 : b->host.options->node,
			    .now_ms = b->host.now_ms };

	scan(b, &h);
	health_fini(&bh->own);
	bh->own = h;
	bh->scanned_us = b->host.mono_us;
}

static const struct health *refresh(struct broker *b)
{
	struct broker_health *bh = b->health;
	int64_t began_us = host_mono_us();

	if (began_us >= bh->rests_until_us) {
		rescan(b);
		bh->rests_until_us = began_us + rest_us(host_mono_us() - began_us);
	}
	return &bh->own;
}

/* ---- Gathering ---- */

static void serve(struct timer *t)
{
	struct broker_health *bh = CONTAINER_OF(t, struct broker_health, serve);

	/* The tokens belong to the mount. */
	if (!bh->broker->host.fs)
		return;
	for (unsigned i = 0; i < READERS_MAX && bh->served.len; i++) {
		struct completion *token = completion_of(le64_load(bh->served.data));

		buf_consume(&bh->served, sizeof(uint64_t));
		complete(token, 0, NULL);
	}
	if (bh->served.len)
		timer_arm(&bh->broker->host.timers, t, 0);
}

static void finish(struct broker_health *bh)
{
	struct host *host = &bh->broker->host;
	int64_t began_us = host_mono_us();

	/* The scan must agree with the gathering about the brokers that are missing. */
	if (bh->unheard.cnt != bh->awaited.cnt ||
	    memcmp(bh->unheard.v, bh->awaited.v, bh->awaited.cnt * sizeof(bh->awaited.v[0])) != 0)
		bh->rests_until_us = 0;
	bh->unheard = bh->awaited;
	health_fini(&bh->all);
	health_merge(&bh->all, refresh(bh->broker), false);
	health_merge(&bh->all, &bh->others, true);
	health_fini(&bh->others);
	bh->is_gathering = false;
	bh->next_ms = (began_us + rest_us(bh->spent_us + host_mono_us() - began_us)) / 1000;
	timer_cancel(&bh->step);
	/* gather() has reserved the space. */
	buf_put(&bh->served, bh->waiting.data, bh->waiting.len);
	buf_reset(&bh->waiting);
	timer_arm(&host->timers, &bh->serve, 0);
}

/* Returns false if no further response is expected. */
static bool expects_more(struct broker_health *bh, bool asks)
{
	struct cluster *c = bh->broker->host.cluster;
	bool expects = false;

	for (unsigned i = 0; i < bh->awaited.cnt; i++) {
		if (!cluster_health_is_expected(c, bh->awaited.v[i]))
			continue;
		expects = true;
		if (asks)
			cluster_health_ask(c, bh->awaited.v[i], bh->id);
	}
	return expects;
}

static void step(struct timer *t)
{
	struct broker_health *bh = CONTAINER_OF(t, struct broker_health, step);
	struct host *host = &bh->broker->host;
	int64_t now_ms = host->mono_us / 1000;

	if (!host->fs)
		return;
	if (!bh->is_gathering) {
		bh->is_gathering = true;
		/* Responses for the previous process may still arrive. */
		bh->id = MAX(bh->id + 1, (uint64_t)host->now_ms << 20);
		bh->deadline_ms = now_ms + GATHER_MS;
		bh->spent_us = 0;
		cluster_health_list_others(host->cluster, &bh->awaited);
	}
	if (now_ms < bh->deadline_ms && expects_more(bh, true))
		timer_arm(&host->timers, t, MIN(now_ms + RESEND_MS, bh->deadline_ms));
	else
		finish(bh);
}

static void start_gathering(struct broker_health *bh)
{
	if (!bh->is_gathering)
		timer_arm(&bh->broker->host.timers, &bh->step, bh->next_ms);
}

static int gather(void *ctx, struct completion *token)
{
	struct broker_health *bh = ((struct broker *)ctx)->health;

	if (buf_reserve(&bh->waiting, sizeof(uint64_t)) ||
	    buf_reserve(&bh->served, bh->waiting.len + sizeof(uint64_t))) {
		bh->waiting.err = bh->served.err = 0;
		return -ENOMEM;
	}
	buf_put_le64(&bh->waiting, completion_id(token));
	start_gathering(bh);
	return -EINPROGRESS;
}

static void on_response(struct broker_health *bh, uint32_t node, const void *data, size_t len)
{
	struct health_nodes *awaited = &bh->awaited;
	int64_t began_us = host_mono_us();
	struct health h = { 0 };
	unsigned idx = 0;

	while (idx < awaited->cnt && awaited->v[idx] != node)
		idx++;
	if (idx < awaited->cnt && !health_decode(data, len, &h)) {
		health_merge(&bh->others, &h, false);
		memmove(&awaited->v[idx], &awaited->v[idx + 1],
			(--awaited->cnt - idx) * sizeof(node));
	}
	health_fini(&h);
	bh->spent_us += host_mono_us() - began_us;
	if (!expects_more(bh, false))
		finish(bh);
}

struct asker {
	const struct host *host;
	const struct id_scope *scope; /* NULL unless it is a restricted mount */
};

static bool may_send(void *ctx, const struct acl_object *on)
{
	const struct asker *a = ctx;
	struct acl_object effective = acl_effective(*on, host_ignores_others(a->host));

	return !a->scope || scope_allows(host_access(a->host), a->scope, NULL, &effective,
					 ACL_DESCRIBE, MAY_SEARCH);
}

void broker_health_on_message(struct broker *b, uint32_t node, const struct forwarded *head,
			      const void *data, size_t len)
{
	const struct forwarded response = { .kind = FORWARDED_HEALTH, .id = head->id };
	struct buf out = { 0 };

	if (head->kind == FORWARDED_HEALTH) {
		if (b->health->is_gathering && head->id == b->health->id)
			on_response(b->health, node, data, len);
		return;
	}
	health_encode(refresh(b), may_send, &(struct asker){ &b->host, head->scope }, &out);
	if (!buf_err(&out))
		cluster_forward(&b->host, node, &response, out.data, out.len);
	buf_fini(&out);
}

void broker_health_tick(struct broker *b)
{
	if (!b->host.fs || b->host.mono_us - b->health->scanned_us < SCAN_INTERVAL_MS * 1000LL)
		return;
	rescan(b);
	/* Otherwise the metric would report such a broker until the next reader comes. */
	if (b->health->unheard.cnt)
		start_gathering(b->health);
}

/* ---- Readers ---- */

struct reader {
	const struct host *host;
	struct identity who;
	int32_t pid;
	bool has_groups;
};

/* Reading the groups from /proc is slow, so it is done once, and only if there is an object. */
static bool may_describe(void *ctx, const struct acl_object *on)
{
	struct reader *r = ctx;

	if (!r->has_groups && session_groups(r->pid, &r->who.groups, &r->who.group_cnt))
		r->who.uid = ID_NO_USER;
	r->has_groups = true;
	return host_allows(r->host, &r->who, on, ACL_DESCRIBE, MAY_SEARCH);
}

static int print(void *ctx, const struct be_caller *c, struct buf *out)
{
	struct broker *b = ctx;
	struct reader r = { &b->host, { .uid = c->uid, .gid = c->gid }, c->pid, false };

	health_print(b->host.cluster ? &b->health->all : refresh(b), may_describe, &r, out);
	identity_fini(&r.who);
	return buf_err(out);
}

void broker_health_backend(const struct broker *b, struct backend *ret)
{
	ret->health_gather = b->host.cluster ? gather : NULL;
	ret->health_print = print;
}

void broker_health_metrics(struct broker *b, struct buf *out)
{
	health_put_metric(refresh(b), out);
}

int broker_health_init(struct broker *b)
{
	b->health = calloc(1, sizeof(*b->health));
	if (!b->health)
		return -ENOMEM;
	b->health->broker = b;
	b->health->serve.fire = serve;
	b->health->step.fire = step;
	return 0;
}

void broker_health_fini(struct broker *b)
{
	struct broker_health *bh = b->health;

	if (!bh)
		return;
	timer_cancel(&bh->serve);
	timer_cancel(&bh->step);
	health_fini(&bh->own);
	health_fini(&bh->all);
	health_fini(&bh->others);
	buf_fini(&bh->served);
	buf_fini(&bh->waiting);
	free(bh);
	b->health = NULL;
}

/*
 * Scans the broker's modules for problems, gathers those of the other brokers, and serves `health`.
 *
 * In a cluster, an open of `health` waits for a gathering, and merges the scans of all brokers.
 * A broker that has not responded by the deadline is reported instead. Only the reader's node
 * knows the reader, so each problem carries its object's owner and mode for the permission check.
 *
 * A plain SIGTERM is not a planned restart, and is reported at once. Nothing has checked that the
 * cluster can spare the broker, and a script may wait for an empty `health`.
 */
#include "daemon/broker/broker_health.h"
#include "daemon/broker/broker_problems.h"
#include "daemon/broker/broker_stats.h"
#include "daemon/broker/follower.h"
#include "daemon/broker/gathering.h"
#include "daemon/cluster/cluster_delays.h"
#include "daemon/cluster/cluster_health.h"
#include "daemon/cluster/cluster_probes.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/core/health_list.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/report/certificates.h"
#include "daemon/report/gateway_reports.h"
#include "daemon/tiering/tiering.h"
#include "raft/metadata/access/scope.h"
#include "raft/metadata/access/users.h"

#include <errno.h>
#include <stdlib.h>

#define SCAN_INTERVAL_MS 5000

struct broker_health {
	struct broker *broker;
	struct health own; /* the last scan */
	int64_t scanned_us, rests_until_us;
	struct recent_problems recent;

	struct health all;		/* the result of the last gathering */
	struct health_nodes unheard;	/* the brokers that did not respond to it */
	struct health_nodes restarting; /* those that are in a planned restart, by its responses */

	struct gathering gathering;
	struct health others; /* the responses so far */
	struct health_nodes others_restarting;

	struct broker_stats stats; /* cluster/stats uses the same messages */
};

/* ---- This broker ---- */

static void check_logins(const struct broker *b, struct health *h)
{
	if (!broker_is_mount(b) &&
	    metadata_login_access(host_metadata(&b->host)) == LOGINS_UPGRADED &&
	    (b->streams.has_logins || access_user_at(host_access(&b->host), 0)))
		health_report(h, HEALTH_LOGINS_OPEN, HEALTH_AT("cluster"), 0,
			      "as before the upgrade, every login can read each topic whose mode "
			      "admits others, and sees all names");
}

static void scan(struct broker *b, struct health *h)
{
	broker_problems(b, &b->health->recent, h);
	if (b->host.cluster) {
		cluster_health(b->host.cluster, &b->health->unheard, &b->health->restarting, h);
		delays_health(b->host.cluster, h);
		probes_health(b->host.cluster, h);
	}
	transactions_health(b->host.transactions, h);
	misplaced_health(&b->front.misplaced, &b->host, h);
	trash_health(&b->trash, h);
	check_logins(b, h);
	shared_settings_health(&b->shared, h);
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
		bh->rests_until_us = began_us + gathering_rest_us(host_mono_us() - began_us);
	}
	return &bh->own;
}

/* ---- Gathering ---- */

static bool are_equal(const struct health_nodes *a, const struct health_nodes *b)
{
	return a->cnt == b->cnt && !memcmp(a->v, b->v, a->cnt * sizeof(a->v[0]));
}

static void on_finish(struct gathering *g)
{
	struct broker_health *bh = CONTAINER_OF(g, struct broker_health, gathering);

	/* The scan must agree with the gathering about the brokers that are missing. */
	if (!are_equal(&bh->unheard, &g->awaited) ||
	    !are_equal(&bh->restarting, &bh->others_restarting))
		bh->rests_until_us = 0;
	bh->unheard = g->awaited;
	bh->restarting = bh->others_restarting;
	bh->others_restarting.cnt = 0;
	health_fini(&bh->all);
	health_merge(&bh->all, refresh(bh->broker), false);
	health_merge(&bh->all, &bh->others, true);
	health_fini(&bh->others);
}

int be_health_gather(void *host, struct completion *token)
{
	return gathering_wait(&broker_of(host)->health->gathering, token);
}

static bool on_response(struct gathering *g, const struct forwarded *head, const void *data,
			size_t len)
{
	struct broker_health *bh = CONTAINER_OF(g, struct broker_health, gathering);
	struct health h = { 0 };
	bool is_valid = !health_decode(data, len, &h);

	if (is_valid)
		health_merge(&bh->others, &h, false);
	/* Each broker responds once, so there is room. */
	if (is_valid && head->offset)
		bh->others_restarting.v[bh->others_restarting.cnt++] = (uint32_t)head->offset;
	health_fini(&h);
	return is_valid;
}

struct asker {
	const struct host *host;
	const struct id_scope *scope; /* NULL unless it is a restricted mount */
};

static bool may_send(void *ctx, const struct acl_object *on)
{
	const struct asker *a = ctx;
	struct acl_object effective;

	if (!a->scope || !on)
		return !a->scope;
	effective = acl_effective(*on, host_ignores_others(a->host));
	return scope_allows(host_access(a->host), a->scope, NULL, &effective, ACL_DESCRIBE,
			    MAY_SEARCH);
}

void broker_health_on_message(struct broker *b, uint32_t node, const struct forwarded *head,
			      const void *data, size_t len)
{
	const struct forwarded response = { .kind = FORWARDED_HEALTH,
					    .id = head->id,
					    .epoch = head->epoch,
					    .offset = cluster_health_restarting(b->host.cluster) };
	struct buf out = { 0 };

	if (head->kind == FORWARDED_HEALTH) {
		gathering_on_response(&b->health->gathering, node, head, data, len);
		gathering_on_response(&b->health->stats.gathering, node, head, data, len);
		return;
	}
	if (head->epoch == ASK_STATS)
		broker_stats_put_own(b, &out);
	else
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
	/* Otherwise the metric would be wrong about such a broker until the next reader comes. */
	if (b->health->unheard.cnt || b->health->restarting.cnt)
		gathering_start(&b->health->gathering);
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
	/* Only a restricted mount can deny root an object. */
	if (!on)
		return !r->who.uid && host_allows(r->host, &r->who, ACL_NEW(ACL_TOPIC, ""),
						  ACL_DESCRIBE, MAY_SEARCH);
	return host_allows(r->host, &r->who, on, ACL_DESCRIBE, MAY_SEARCH);
}

int be_health_print(struct host *host, const struct be_caller *c, struct buf *out)
{
	struct broker *b = broker_of(host);
	struct reader r = { &b->host, { .uid = c->uid, .gid = c->gid }, c->pid, false };
	const struct health *h = b->host.cluster ? &b->health->all : refresh(b);

	health_print(h, may_describe, &r, out);
	if (host_confines_caller(&b->host, c))
		health_print_hidden(h, may_describe, &r, out);
	identity_fini(&r.who);
	return buf_err(out);
}

int be_stats_gather(void *host, struct completion *token)
{
	return gathering_wait(&broker_of(host)->health->stats.gathering, token);
}

int be_stats_print(struct host *host, struct buf *out)
{
	struct broker *b = broker_of(host);
	const struct buf *others = &b->health->stats.others;

	broker_stats_put_own(b, out);
	buf_put(out, others->data, others->len);
	return buf_err(others) ?: buf_err(out);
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
	broker_stats_init(&b->health->stats, &b->host);
	b->health->gathering = (struct gathering){ .host = &b->host,
						   .question = ASK_PROBLEMS,
						   .on_response = on_response,
						   .on_finish = on_finish };
	return 0;
}

void broker_health_fini(struct broker *b)
{
	struct broker_health *bh = b->health;

	if (!bh)
		return;
	gathering_fini(&bh->gathering);
	broker_stats_fini(&bh->stats);
	health_fini(&bh->own);
	health_fini(&bh->all);
	health_fini(&bh->others);
	free(bh);
	b->health = NULL;
}

/*
 * Scans the broker's modules for problems, and serves `health` from the result.
 */
#include "daemon/broker/broker_health.h"
#include "daemon/broker/broker_problems.h"
#include "daemon/host/health_list.h"

#include <errno.h>
#include <stdlib.h>

#define SCAN_INTERVAL_MS 5000

struct broker_health {
	struct health own; /* the last scan */
	int64_t scanned_us;
};

static void scan(struct broker *b, struct health *h)
{
	broker_problems(b, h);

	/* Gateways and certificates. */

	/* Groups and queues. */
}

static const struct health *refresh(struct broker *b)
{
	struct broker_health *bh = b->health;
	struct health h = { .previous = &bh->own,
			    .node = b->host.options->node,
			    .now_ms = b->host.now_ms };

	scan(b, &h);
	health_fini(&bh->own);
	bh->own = h;
	bh->scanned_us = b->host.mono_us;
	return &bh->own;
}

void broker_health_tick(struct broker *b)
{
	if (b->host.fs && b->host.mono_us - b->health->scanned_us >= SCAN_INTERVAL_MS * 1000LL)
		refresh(b);
}

struct reader {
	const struct host *host;
	const struct be_caller *caller;
};

static bool may_describe(void *ctx, const struct acl_object *on)
{
	const struct reader *r = ctx;

	return acl_is_allowed(host_decide_caller(r->host, r->caller, on, ACL_DESCRIBE, MAY_SEARCH));
}

static int print(void *ctx, const struct be_caller *c, struct buf *out)
{
	struct broker *b = ctx;

	health_print(refresh(b), may_describe, &(struct reader){ &b->host, c }, out);
	return buf_err(out);
}

void broker_health_backend(struct backend *ret)
{
	ret->health_print = print;
}

void broker_health_metrics(struct broker *b, struct buf *out)
{
	health_put_metric(refresh(b), out);
}

int broker_health_init(struct broker *b)
{
	b->health = calloc(1, sizeof(*b->health));
	return b->health ? 0 : -ENOMEM;
}

void broker_health_fini(struct broker *b)
{
	if (!b->health)
		return;
	health_fini(&b->health->own);
	free(b->health);
	b->health = NULL;
}

/*
 * Computes a rebalance plan (raft/metadata/balance.h), for the controller or for a dry run.
 *
 * The metadata has no sizes, so the planning broker first asks every broker for the sizes of the
 * partitions that it leads. A request has no number, because a late response is just as useful.
 */
#include "daemon/cluster/cluster_impl.h"
#include "replication/replica/part_inspect.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>

/* A request or its response may be lost. */
#define RETRY_MS 1000

uint32_t cluster_missing_broker(const struct metadata *md)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if (b->duty == DUTY_AWAITED || (b->duty == DUTY_KEEPS && !b->is_live))
			return b->node;
	return 0;
}

uint64_t plan_hash_brokers(const struct metadata *md)
{
	const struct metadata_broker *b;
	uint64_t hash = 0;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		const uint64_t facts[] = { b->node, b->incarnation, b->duty, b->is_live };

		hash = hash_xxh3_seed(facts, sizeof(facts), hash);
	}
	return hash;
}

/* ---- Sizes ---- */

/* Returns false if the sizes are not known yet. */
static bool put_sizes(struct cluster *c, struct buf *out)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *mt;

	if (!c->host->ready || !list_is_empty(&c->host->parts->unasked))
		return false;
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		struct be_topic *t = mt->partitions ? host_stored_topic(c->host, mt->id) : NULL;

		for (uint32_t k = 0; t && k < MIN(t->part_cnt, mt->partition_cnt); k++) {
			struct wire_partition part = { .partition = k };
			struct part_usage usage;

			if (mt->partitions[k].leader != c->self.node ||
			    !part_usage(t->parts[k], &usage) || !usage.bytes)
				continue;
			memcpy(part.topic_id, mt->id, 16);
			wire_put_size(out, &part, usage.bytes);
		}
	}
	return !buf_err(out);
}

static void take_sizes(struct planning *p, uint32_t node, const void *data, size_t len)
{
	struct wire_partition part;
	struct cursor sizes;
	uint64_t bytes;
	unsigned i = 0;

	while (i < p->awaited_cnt && p->awaited[i] != node)
		i++;
	if (i == p->awaited_cnt)
		return;
	p->awaited[i] = p->awaited[--p->awaited_cnt];
	cur_init(&sizes, data, len);
	while (wire_next_size(&sizes, &part, &bytes))
		balance_set_bytes(p->plan, part.topic_id, part.partition, bytes);
}

static void on_sizes(struct cluster *c, uint32_t node, const void *data, size_t len)
{
	take_sizes(&c->rebalance.planning, node, data, len);
	take_sizes(&c->dry_run.planning, node, data, len);
}

static void report_sizes(struct cluster *c, uint32_t node)
{
	struct buf sizes = { 0 };
	bool is_known = put_sizes(c, &sizes);

	if (is_known && node == c->self.node) {
		on_sizes(c, node, sizes.data, sizes.len);
	} else if (is_known) {
		wire_put_kind(&c->out, WIRE_SIZES);
		cluster_send_with(c, node, sizes.data, sizes.len);
	}
	buf_fini(&sizes);
}

void plan_on_message(struct cluster *c, uint32_t node, const struct wire_message *m)
{
	if (m->kind == WIRE_SIZES)
		on_sizes(c, node, m->data, m->len);
	else
		report_sizes(c, node);
}

/* ---- Planning ---- */

int plan_begin(struct cluster *c, struct planning *p)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *b;
	int err;

	PRE(!p->plan);
	err = balance_new(md, &p->plan);
	if (err)
		return err;
	p->brokers = plan_hash_brokers(md);
	p->asked_ms = c->mono_ms - RETRY_MS;
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)) && p->awaited_cnt < BROKERS_MAX; i++)
		if (b->is_live)
			p->awaited[p->awaited_cnt++] = b->node;
	return 0;
}

void plan_end(struct planning *p)
{
	balance_free(p->plan);
	p->plan = NULL;
	p->awaited_cnt = 0;
	p->is_complete = false;
}

bool plan_is_computing(const struct planning *p)
{
	return p->plan && !p->awaited_cnt && !p->is_complete;
}

bool plan_step(struct cluster *c, struct planning *p)
{
	if (plan_is_computing(p))
		p->is_complete = balance_step(p->plan);
	if (!p->awaited_cnt || c->mono_ms - p->asked_ms < RETRY_MS)
		return p->is_complete;
	p->asked_ms = c->mono_ms;
	/* Backward, because this broker's own report removes its entry. */
	for (unsigned i = p->awaited_cnt; i-- > 0;) {
		if (p->awaited[i] == c->self.node) {
			report_sizes(c, c->self.node);
		} else {
			wire_put_kind(&c->out, WIRE_ASK_SIZES);
			cluster_send(c, p->awaited[i]);
		}
	}
	return false;
}

/* ---- Dry runs ---- */

static void put_brokers(const struct balance *plan, struct buf *out)
{
	const struct balance_broker *b;

	for (uint32_t i = 0; (b = balance_broker_at(plan, i)); i++)
		buf_printf(out, "broker %u replicas=%llu,%llu leaders=%llu,%llu bytes=%llu,%llu\n",
			   b->node, (unsigned long long)b->before.replicas,
			   (unsigned long long)b->after.replicas,
			   (unsigned long long)b->before.leaders,
			   (unsigned long long)b->after.leaders,
			   (unsigned long long)b->before.bytes, (unsigned long long)b->after.bytes);
}

static void put_plan(const struct metadata *md, const struct balance *plan, struct buf *out)
{
	unsigned long long copy_cnt = 0, bytes = 0;
	struct balance_move m;

	for (uint32_t i = 0; i < balance_move_cnt(plan); i++) {
		balance_get_move(plan, i, &m);
		copy_cnt += m.copy_cnt;
		bytes += m.copy_cnt * m.bytes;
	}
	buf_printf(out, "total partitions=%u replicas=%llu bytes=%llu\n", balance_move_cnt(plan),
		   copy_cnt, bytes);
	put_brokers(plan, out);
	for (uint32_t i = 0; i < balance_move_cnt(plan); i++) {
		const struct metadata_topic *mt;

		balance_get_move(plan, i, &m);
		mt = metadata_find_topic_id(md, m.to.topic_id);
		if (!mt)
			continue;
		buf_printf(out, "reassign %s %u", mt->name, m.to.partition);
		for (unsigned k = 0; k < FACTOR_MAX && m.to.nodes[k]; k++)
			buf_printf(out, "%c%u", k ? ',' : ' ', m.to.nodes[k]);
		buf_put_u8(out, '\n');
	}
}

int cluster_dry_run(struct cluster *c, struct completion *token, struct be_why *why)
{
	struct dry_run *d = &c->dry_run;
	int err;

	if (is_mount(c) || d->token)
		return why_fail(
			why, d->token ? -EBUSY : -EOPNOTSUPP, "%s",
			d->token ? "another dry run is in progress on this broker"
				 : "a dry run requires a broker's mount, not a client-only mount");
	err = plan_begin(c, &d->planning);
	if (err)
		return err;
	buf_fini(&d->text);
	d->token = token;
	d->began_ms = c->mono_ms;
	return -EINPROGRESS;
}

void cluster_put_plan(const struct cluster *c, struct buf *out)
{
	buf_put(out, c->dry_run.text.data, c->dry_run.text.len);
}

void dry_run_step(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct dry_run *d = &c->dry_run;
	struct completion *token = d->token;
	struct be_why why;
	int err;

	if (!token)
		return;
	why = (struct be_why){ 0 };
	if (plan_step(c, &d->planning)) {
		put_plan(md, d->planning.plan, &d->text);
		err = buf_err(&d->text);
	} else if (d->planning.awaited_cnt &&
		   c->mono_ms - d->began_ms >= c->o->config.request_timeout_ms) {
		err = why_fail(&why, -EHOSTUNREACH, "broker %u did not report its partition sizes",
			       d->planning.awaited[0]);
	} else {
		return;
	}
	if (err)
		buf_fini(&d->text);
	plan_end(&d->planning);
	d->token = NULL;
	part_complete(c->host->parts, token, err, &why);
}

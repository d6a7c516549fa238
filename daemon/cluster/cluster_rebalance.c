/*
 * The controller's side of a rebalance. While the metadata says that one is running, the controller
 * computes a plan (cluster_plan.c) and starts its reassignments, a limited number at a time.
 *
 * The plan exists only in memory, and dropping it is always safe: the next plan starts from the
 * placement that has been reached. It is dropped if a broker comes or goes, if a proposal fails, or
 * if this broker is no longer the controller.
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"

#include <errno.h>

/* The interval at which the moves in flight are counted, which visits every partition. */
#define COUNT_MS 250
/* The pause after a failure. */
#define RETRY_MS 1000
/* Reassignments in one command. */
#define BATCH_MAX 1024U

uint32_t cluster_moving_cnt(const struct metadata *md)
{
	const struct metadata_topic *mt;
	uint32_t cnt = 0;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt; k++)
			cnt += mt->partitions[k].leaving != 0;
	return cnt;
}

static void back_off(struct cluster *c)
{
	plan_end(&c->rebalance.planning);
	c->rebalance.paused_until_ms = c->mono_ms + RETRY_MS;
}

static void on_proposed(struct completion *token, int err, const struct be_why *why)
{
	struct cluster *c = CONTAINER_OF(token, struct cluster, rebalance.proposed);

	c->rebalance.is_proposing = false;
	if (err)
		back_off(c);
}

static void propose(struct cluster *c, struct metadata_cmd *cmd)
{
	struct rebalance *r = &c->rebalance;

	cmd->kind = METADATA_BALANCE;
	r->proposed.done = on_proposed;
	r->is_proposing = true;
	r->is_drained = false;
	if (host_propose(c->host, cmd, &r->proposed, NULL) == -EINPROGRESS)
		return;
	r->is_proposing = false;
	back_off(c);
}

/* Whether there are several hosts, and one of them has several brokers. Other clusters never get
 * BALANCE_SPREAD_HOSTS, because it would not help them and would prevent a downgrade. */
static bool hosts_matter(const struct metadata *md)
{
	bool has_same = false, has_other = false;
	const struct metadata_broker *a, *b;

	for (uint32_t i = 0; (a = metadata_broker_at(md, i)); i++) {
		for (uint32_t k = 0; a->duty == DUTY_KEEPS && k < i; k++) {
			b = metadata_broker_at(md, k);
			if (b->duty != DUTY_KEEPS)
				continue;
			has_same |= metadata_same_host(a, b);
			has_other |= !metadata_same_host(a, b);
		}
	}
	return has_same && has_other;
}

/* Starts the next reassignments of the plan. A change of the preferred leader copies nothing, so it
 * needs no room. A partition that someone else has changed is skipped. */
static void start_moves(struct cluster *c, const struct metadata *md, uint32_t room)
{
	struct rebalance *r = &c->rebalance;
	struct metadata_cmd cmd = { .action = BALANCE_MOVE, .run = r->run };
	uint32_t cnt = balance_move_cnt(r->planning.plan);
	struct buf assigns = { 0 };

	for (; r->next < cnt && cmd.assign_cnt < BATCH_MAX; r->next++) {
		struct balance_move m;

		balance_get_move(r->planning.plan, r->next, &m);
		if (!balance_is_current(md, &m))
			continue;
		if (m.copy_cnt && !room)
			break;
		room -= m.copy_cnt > 0;
		metadata_put_assign(&assigns, &m.to);
		cmd.assign_cnt++;
	}
	cmd.assign = assigns.data;
	cmd.left_cnt = cnt - r->next;
	if (buf_err(&assigns))
		back_off(c);
	else if (cmd.assign_cnt || cmd.left_cnt != metadata_balance(md)->left_cnt)
		propose(c, &cmd);
	buf_fini(&assigns);
}

static void execute(struct cluster *c, const struct metadata *md)
{
	struct rebalance *r = &c->rebalance;
	uint32_t max = (uint32_t)c->o->config.rebalance_moves, moving_cnt;

	/* The last step is the election of the new preferred leaders. */
	if (r->is_drained && c->preferred_index == metadata_applied_index(md)) {
		LOG_AT(LOG_INFO, "cluster", 0, "the rebalance has reassigned %u partitions",
		       metadata_balance(md)->started_cnt);
		propose(c, &(struct metadata_cmd){ .action = BALANCE_FINISH, .run = r->run });
		return;
	}
	if (c->mono_ms - r->counted_ms < COUNT_MS)
		return;
	r->counted_ms = c->mono_ms;
	moving_cnt = cluster_moving_cnt(md);
	r->is_drained = !moving_cnt && r->next == balance_move_cnt(r->planning.plan);
	start_moves(c, md, max - MIN(moving_cnt, max));
}

/* Whether it is time to check the balance of a cluster that is not being rebalanced. */
static bool is_check_due(struct cluster *c, const struct metadata *md)
{
	int64_t interval_ms = c->o->config.rebalance_interval_ms;
	struct rebalance *r = &c->rebalance;

	if (!interval_ms || c->mono_ms - MAX(r->checked_ms, c->leads_since_ms) < interval_ms)
		return false;
	r->checked_ms = c->mono_ms;
	return !cluster_moving_cnt(md);
}

/* Returns false if it has proposed a command. */
static bool follow_metadata(struct cluster *c, const struct metadata *md)
{
	struct rebalance *r = &c->rebalance;
	uint64_t brokers;

	if (r->seen_index == metadata_applied_index(md))
		return true;
	brokers = plan_hash_brokers(md);
	if (r->run != metadata_balance(md)->run || r->planning.brokers != brokers)
		plan_end(&r->planning);
	r->run = metadata_balance(md)->run;
	if (r->seen_brokers != brokers)
		r->hosts_matter = hosts_matter(md);
	r->seen_brokers = brokers;
	/* This fails and is repeated until all brokers support it. */
	if (r->hosts_matter && !metadata_balance(md)->spreads_hosts) {
		propose(c, &(struct metadata_cmd){ .action = BALANCE_SPREAD_HOSTS });
		return false;
	}
	if (metadata_balance(md)->spreads_hosts && !r->has_logged_hosts)
		LOG_AT(LOG_INFO, "cluster", 0, "replica placement avoids shared hosts");
	r->has_logged_hosts = metadata_balance(md)->spreads_hosts;
	r->seen_index = metadata_applied_index(md);
	return true;
}

void rebalance_step(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct rebalance *r = &c->rebalance;

	if (!c->leads)
		plan_end(&r->planning);
	if (!c->leads || r->is_proposing || c->mono_ms < r->paused_until_ms ||
	    !follow_metadata(c, md))
		return;
	if (!r->planning.plan) {
		if ((!r->run && !is_check_due(c, md)) || cluster_missing_broker(md))
			return;
		r->next = 0;
		r->is_drained = false;
		if (plan_begin(c, &r->planning)) {
			back_off(c);
			return;
		}
	}
	if (!plan_step(c, &r->planning))
		return;
	if (r->run) {
		execute(c, md);
		return;
	}
	if (balance_move_cnt(r->planning.plan)) {
		LOG_AT(LOG_INFO, "cluster", 0, "the load is uneven: starting a rebalance");
		propose(c, &(struct metadata_cmd){ .action = BALANCE_START });
	}
	plan_end(&r->planning);
	r->checked_ms = c->mono_ms;
}

/*
 * `reassign`, `rebalance`, `add`, `drain`, `remove` and `spread` in a cluster, and their progress
 * lines in cluster/control. The metadata state machine has the rules
 * (raft/metadata/metadata_jobs.c). This file adds the information that it lacks: addresses, the
 * state of the voters, and the progress of replication.
 */
#include "daemon/broker/control.h"
#include "daemon/cluster/cluster.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "lib/base/log.h"
#include "lib/net/address.h"
#include "replication/driver.h"

#include <errno.h>
#include <stdio.h>

/* Warns if only one broker will remain. Topics without an explicit replication.factor then lose
 * their second replica. This is allowed, but the operator should know. */
static void warn_of_single_replica(struct broker *b, uint32_t leaving)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_broker *m;
	uint32_t cnt = 0, last = 0;
	char text[200];

	for (uint32_t i = 0; (m = metadata_broker_at(md, i)); i++) {
		if (m->duty != DUTY_KEEPS || m->node == leaving)
			continue;
		last = m->node;
		cnt++;
	}
	m = metadata_find_broker(md, leaving);
	if (cnt != 1 || !m || m->duty != DUTY_KEEPS)
		return;
	snprintf(text, sizeof(text),
		 "only broker %u hosts partitions now; each record has a single replica", last);
	LOG_AT(LOG_WARN, "cluster", 0, "%s", text);
	fs_tell(b->host.fs, -ENODEV, b->host.fs->uid, "cluster/control", text);
}

static int rebalance(struct broker *b, const struct control_job *job, struct completion *token,
		     struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_BALANCE,
				    .actor = metadata_actor_of(job->uid),
				    .action = BALANCE_START };
	const struct metadata *md = host_metadata(&b->host);
	uint32_t missing = cluster_missing_broker(md);
	int r;

	if (job->rebalance == REBALANCE_CANCEL) {
		cmd.action = BALANCE_CANCEL;
		return metadata_balance(md)->run ? broker_propose(b, &cmd, token, why) : 0;
	}
	if (missing)
		return why_fail(why, -EBUSY, "broker %u is not running: start or remove it first",
				missing);
	if (job->rebalance == REBALANCE_START)
		return broker_propose(b, &cmd, token, why);
	r = broker_check(&b->host, &cmd, why->text);
	return r ?: cluster_dry_run(b->host.cluster, token, why);
}

/* Only records the request. The transaction coordinator chooses the moment of the switch. */
static int spread(struct broker *b, uint32_t uid, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_BALANCE,
				    .actor = metadata_actor_of(uid),
				    .action = BALANCE_SHARD };

	if (metadata_is_spread(host_metadata(&b->host)))
		return 0;
	if (!coordinator_can_spread(&b->host))
		return why_fail(why, -EINVAL, "spread requires that %s has 2 to %u partitions",
				OFFSETS_TOPIC, GROUP_SHARDS_MAX);
	return broker_propose(b, &cmd, token, why);
}

int control_job(struct broker *b, const struct control_job *job, struct completion *token,
		struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = job->kind,
				    .actor = metadata_actor_of(job->uid),
				    .revision = job->revision,
				    .node = job->node,
				    .assign = job->assigns.data,
				    .assign_cnt = job->assign_cnt };
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_broker *known = metadata_find_broker(md, job->node);
	int r;

	if (job->kind == METADATA_BALANCE)
		return rebalance(b, job, token, why);
	if (job->kind == METADATA_SPREAD)
		return spread(b, job->uid, token, why);
	snprintf(cmd.address, sizeof(cmd.address), "%s", job->address);
	r = metadata_check_proposal(md, &cmd, why->text);
	if (r)
		return r;
	if (job->kind == METADATA_REMOVE && !cluster_can_spare(md, job->node))
		return why_fail(
			why, -EBUSY,
			"removing broker %u would leave no majority of voters running; start "
			"or remove the stopped brokers first",
			job->node);
	/* Adding a drained broker needs no new connection. It simply hosts replicas again. */
	if (job->kind == METADATA_ADD && (!known || known->duty != DUTY_DRAINS)) {
		r = cluster_meet_at(b->host.cluster, job->node, job->address);
		if (r == -EINVAL)
			return why_fail(
				why, r,
				"%.150s is not a HOST:PORT that this broker may "
				"connect to%s",
				job->address,
				b->host.options->certs
					? ""
					: "; without --certs the address must be on this machine");
		if (r)
			return why_fail(why, r,
					"the cluster already has the maximum number of brokers");
	}
	if (job->kind == METADATA_DRAIN || job->kind == METADATA_REMOVE)
		warn_of_single_replica(b, job->node);
	return broker_propose(b, &cmd, token, why);
}

/* ---- Jobs in progress ---- */

static void put_nodes(struct buf *out, const struct metadata_partition *p)
{
	char separator = ' ';

	for (unsigned i = 0; i < p->replica_cnt; i++) {
		if (p->leaving >> i & 1)
			continue;
		buf_printf(out, "%c%u", separator, p->replicas[i]);
		separator = ',';
	}
}

/* Whether the partition is moving because of a reassignment, and not just a drain. */
static bool is_assigned(const struct metadata *md, const struct metadata_partition *p)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (p->leaving >> i & 1 &&
		    metadata_find_broker(md, p->replicas[i])->duty == DUTY_KEEPS)
			return true;
	return false;
}

static void put_assigned(struct broker *b, const struct metadata_topic *mt, struct buf *out)
{
	const struct metadata *md = host_metadata(&b->host);

	for (uint32_t i = 0; i < mt->partition_cnt; i++) {
		const struct metadata_partition *p = &mt->partitions[i];
		const struct be_topic *t = host_stored_topic(&b->host, mt->id);
		uint64_t moved, total;

		if (!p->leaving || !is_assigned(md, p))
			continue;
		part_move_progress(t->parts[i], &moved, &total);
		buf_printf(out, "reassign %s %u", mt->name, i);
		put_nodes(out, p);
		buf_printf(out, " %llu of %llu\n", (unsigned long long)moved,
			   (unsigned long long)total);
	}
}

/* Reports a broker that has not joined yet, with the reason if its handshake was rejected. For
 * example, a different broker may be listening at the address. */
static void put_awaited(struct broker *b, const struct metadata_broker *m, struct buf *out)
{
	const char *why = cluster_refusal(b->host.cluster, m->node);

	buf_printf(out, "add %u@%s%s%s\n", m->node, m->address, *why ? " refused: " : "", why);
}

/* Moves that others have started count as unfinished too, because the rebalance waits for them. */
static void put_rebalance(const struct metadata *md, struct buf *out)
{
	const struct metadata_balance *state = metadata_balance(md);
	uint32_t moving_cnt = cluster_moving_cnt(md), missing = cluster_missing_broker(md);

	buf_printf(out, "rebalance %u of %u partitions",
		   state->started_cnt - MIN(moving_cnt, state->started_cnt),
		   state->started_cnt + state->left_cnt);
	if (missing)
		buf_printf(out, " waiting for broker %u", missing);
	buf_put_u8(out, '\n');
}

void control_jobs(struct broker *b, struct buf *out)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_broker *m;
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (m = metadata_broker_at(md, i)); i++) {
		uint32_t left = m->duty == DUTY_DRAINS ? metadata_kept_cnt(md, m->node) : 0;

		if (m->duty == DUTY_AWAITED)
			put_awaited(b, m, out);
		else if (left)
			buf_printf(out, "drain %u %u of %u partitions\n", m->node,
				   MAX(m->drain_cnt, left) - left, MAX(m->drain_cnt, left));
	}
	if (metadata_balance(md)->run)
		put_rebalance(md, out);
	if (metadata_balance(md)->wants_shards)
		buf_put_str(out, "spread\n");
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		if (mt->partitions)
			put_assigned(b, mt, out);
}

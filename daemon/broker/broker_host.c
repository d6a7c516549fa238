/*
 * The callbacks through which the hosted modules reach the broker and each other.
 */
#include "daemon/broker/broker.h"
#include "daemon/broker/broker_health.h"
#include "daemon/cluster/cluster.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/groups/offsets/hold_message.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/registry/schemas.h"
#include "fusefs/forward/guest.h"
#include "lib/net/net.h"
#include "shared/callers/caller.h"

static int propose(struct host *host, struct metadata_cmd *cmd, struct completion *token,
		   struct be_why *why)
{
	return broker_propose(broker_of(host), cmd, token, why);
}

static int topic_create(struct host *host, const char *name, const struct be_caller *c,
			uint32_t mode, struct completion *token, struct be_why *why)
{
	return mirrors_check_name(host->mirrors, name, why)
		       ?: be_topic_create(host, name, c, mode, token, why);
}

static int dlq_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		      struct be_why *why)
{
	const struct setting_change unlimited = { .setting = TOPIC_RETENTION_MS, .num = -1 };

	return mirrors_check_name(host->mirrors, name, why)
		       ?: broker_topic_create_with(broker_of(host), name, c, mode, &unlimited, NULL,
						   why);
}

static int control(struct read_ctx *rc, struct host *host, const struct identity *who,
		   const char *line, struct completion *token, struct be_why *why)
{
	struct be_caller caller = { .uid = who->uid, .gid = who->gid };
	struct caller known = { 0 };
	int r;

	if (identity_copy(who, &known.who))
		return -ENOMEM;
	/* The permission checks find the user's groups through the registration. */
	caller_register(&known);
	caller.pid = known.tid;
	r = be_cluster_control(rc, host, &caller, line, strlen(line), token, why);
	caller_fini(&known);
	if (r && r != -EINPROGRESS)
		broker_note(broker_of(host), r, who->uid, "cluster/control", why->text);
	return r;
}

static void note(struct host *host, int err, uint32_t uid, const char *path, const char *text)
{
	broker_note(broker_of(host), err, uid, path, text);
}

static const struct kafka_place *gateway(const struct host *host, uint32_t node, bool *ret_is_down)
{
	*ret_is_down = false;
	return host->cluster ? cluster_gateway(host->cluster, node, ret_is_down)
			     : kafka_place_get(&host->kafka, host->mono_us / 1000);
}

static const struct kafka_place *last_gateway(const struct host *host, uint32_t node)
{
	return host->cluster ? cluster_last_gateway(host->cluster, node) : NULL;
}

static uint32_t controller(const struct host *host)
{
	return cluster_controller(host->cluster);
}

static const struct id_scope *scope(const struct host *host)
{
	return cluster_scope(host->cluster);
}

static void on_forwarded(struct host *host, uint32_t node, const struct forwarded *head,
			 const void *data, size_t len)
{
	struct hold_message m;

	if (head->kind == FORWARDED_SURVEY || head->kind == FORWARDED_SURVEYED) {
		mirrors_on_survey(host->mirrors, node, head, data, len);
		return;
	}
	if (head->kind == FORWARDED_OFFSETS || head->kind == FORWARDED_OFFSETS_STORED) {
		mirrors_on_offsets(host->mirrors, node, head, data, len);
		return;
	}
	if (head->kind == FORWARDED_ASK_HEALTH || head->kind == FORWARDED_HEALTH) {
		broker_health_on_message(broker_of(host), node, head, data, len);
		return;
	}
	if (head->kind == FORWARDED_UNFINISHED) {
		coordinator_on_unfinished(host->groups, node, data, len);
		return;
	}
	if (head->kind == FORWARDED_ASK_CONSUMERS || head->kind == FORWARDED_CONSUMERS) {
		coordinator_on_consumers(host->groups, node, head, data, len);
		return;
	}
	if (head->kind == FORWARDED_HORIZON) {
		horizons_on_report(&broker_of(host)->horizons, host, node, data, len);
		return;
	}
	if (head->kind != FORWARDED_HOLD) {
		forwarder_receive(host->front, node, head, data, len);
		return;
	}
	if (!host->transactions || net_is_mount(node) || hold_message_decode(data, len, &m))
		return;
	if (m.op < HOLD_RESULT)
		coordinator_on_hold(host->groups, node, &m);
	else
		transactions_on_hold(host->transactions, node, &m);
}

static bool are_short(const struct host *host)
{
	return schemas_are_short(host->schemas);
}

/* The coordinator of a shard of groups also coordinates the transactions of that shard. */
static int on_groups_loaded(struct host *host, uint32_t shard, char *sentence)
{
	return transactions_take_over(host->transactions, shard, sentence);
}

static void on_groups_unloaded(struct host *host, uint32_t shard)
{
	transactions_give_up(host->transactions, shard);
}

static void on_metadata_replaced(struct host *host)
{
	struct broker *b = broker_of(host);

	b->is_old_copy |= !host->ready && quorum_is_old_copy(host->meta, host->options->node);
	broker_topics_replaced(b);
	mirrors_on_applied(host->mirrors);
	if (host->groups)
		coordinator_on_replaced(host->groups);
	broker_access_changed(b);
	broker_settings_settle(b);
}

static bool is_reachable(const struct host *host, uint32_t node)
{
	return cluster_is_reachable(host->cluster, node);
}

/* ---- The mount ---- */

static void on_member(struct host *host, void *owner)
{
	if (host->fs)
		fs_on_member(host->fs, owner);
}

static void on_member_seek(struct host *host, void *owner, struct be_partition *p, int64_t off)
{
	if (host->fs)
		fs_on_member_seek(host->fs, owner, p, off);
}

static void on_coordinator_lost(struct host *host, void *owner)
{
	if (host->fs)
		fs_on_coordinator_lost(host->fs, owner);
}

static void on_group_deleted(struct host *host, struct be_group *g)
{
	if (host->fs)
		fs_on_group_deleted(host->fs, g);
}

static void host_name(const struct host *host, uint32_t node, char ret[GUEST_HOST_LEN])
{
	if (host->fs)
		guest_host(host->fs, node, ret);
}

const struct mount_ops broker_mount_ops = {
	.on_member = on_member,
	.on_member_seek = on_member_seek,
	.on_coordinator_lost = on_coordinator_lost,
	.on_group_deleted = on_group_deleted,
	.host_name = host_name,
	.is_live = cluster_is_live,
	.send = cluster_remote,
};

const struct host_ops broker_host_ops = {
	.propose = propose,
	.check = broker_check,
	.rehearse = broker_rehearse,
	.topic_create = topic_create,
	.dlq_create = dlq_create,
	.control = control,
	.note = note,
	.gateway = gateway,
	.last_gateway = last_gateway,
	.controller = controller,
	.scope = scope,
	.forward = cluster_forward,
	.on_forwarded = on_forwarded,
	.is_reachable = is_reachable,
	.is_lost = cluster_is_lost,
	.is_isolated = cluster_is_isolated,
	.is_cut_off = cluster_is_cut_off,
	.schemas_are_short = are_short,
	.on_groups_loaded = on_groups_loaded,
	.on_groups_unloaded = on_groups_unloaded,
	.on_metadata_replaced = on_metadata_replaced,
	.refresh_topics = broker_topics_refresh,
	.sweep = broker_sweep,
};

/*
 * Administrative commands: reassign a partition, and add, drain or remove a broker. This file
 * checks and records each command. metadata_settle() works out its effect on the partitions.
 */
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>

/* Rejects a command with an errno other than EINVAL. */
#define REFUSE(err, ...) (sentence_refuse(ret_sentence, __VA_ARGS__), (err))

/* Iterates over all partitions of all topics. */
#define EACH_PARTITION(md, t, p)                                                                   \
	for (uint32_t t##_idx = 0; ((t) = metadata_catalog_topic_at(md, t##_idx)); t##_idx++)      \
		for ((p) = (t)->partitions; (p) < (t)->partitions + (t)->partition_cnt; (p)++)

uint32_t metadata_kept_cnt(const struct metadata *md, uint32_t node)
{
	const struct metadata_topic *t;
	const struct metadata_partition *p;
	uint32_t cnt = 0;

	if (md->is_cluster)
		EACH_PARTITION(md, t, p)
			cnt += metadata_replica(p, node) != 0;
	return cnt;
}

/* ---- Reassignment ---- */

static unsigned node_cnt(const struct metadata_assign *a)
{
	unsigned cnt = 0;

	while (cnt < FACTOR_MAX && a->nodes[cnt])
		cnt++;
	return cnt;
}

static int check_target(const struct metadata *md, const struct metadata_assign *a, unsigned idx,
			char ret_sentence[SENTENCE_MAX])
{
	uint32_t node = a->nodes[idx];
	const struct metadata_broker *b = metadata_broker(md, node);

	if (!b || b->duty == DUTY_REMOVED)
		return REFUSE(-ENOENT, "there is no broker %u", node);
	if (b->duty != DUTY_KEEPS)
		return sentence_refuse(ret_sentence, "broker %u %s", node,
				       b->duty == DUTY_DRAINS ? "is draining or drained"
							      : "has not joined yet");
	for (unsigned i = 0; i < idx; i++)
		if (a->nodes[i] == node)
			return sentence_refuse(ret_sentence, "broker %u is listed twice", node);
	return 0;
}

static int check_targets(const struct metadata *md, const char *topic, unsigned factor,
			 const struct metadata_assign *a, char ret_sentence[SENTENCE_MAX])
{
	unsigned cnt = node_cnt(a);
	int err = 0;

	if (cnt != factor)
		return sentence_refuse(
			ret_sentence,
			"replication.factor of topic %s is %u, but %u broker%s listed", topic,
			factor, cnt, cnt == 1 ? " is" : "s are");
	for (unsigned i = 0; !err && i < cnt; i++)
		err = check_target(md, a, i, ret_sentence);
	return err;
}

/* The replication factor after the command. t is NULL if the command creates the topic. */
static unsigned factor_after(const struct metadata *md, const struct metadata_topic *t,
			     const struct metadata_cmd *cmd)
{
	static const struct metadata_topic unset;
	unsigned factor = metadata_factor(md, t ? t : &unset);

	for (const struct setting_change *c = cmd->changes; c < cmd->changes + cmd->change_cnt; c++)
		if (c->setting == TOPIC_REPLICATION_FACTOR)
			factor = c->reset ? metadata_factor(md, &unset) : (unsigned)c->num;
	return factor;
}

/* As in Kafka, a CONFIG may move a replica to a broker that is down. An ASSIGN may not. */
static int check_assign(const struct metadata *md, const struct metadata_cmd *cmd,
			const struct metadata_assign *a, char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, a->topic_id);
	const struct metadata_partition *p;
	unsigned all;
	int err;

	if (!t || a->partition >= t->partition_cnt)
		return REFUSE(-ENOENT, "the partition no longer exists");
	if (metadata_has_one_leader(md, t))
		return REFUSE(-EPERM,
			      "all partitions of %s have the same leader: to move them, drain that "
			      "broker",
			      t->name);
	err = check_targets(md, t->name, factor_after(md, t, cmd), a, ret_sentence);
	if (err)
		return err;
	p = &t->partitions[a->partition];
	all = p->replica_cnt;
	for (unsigned i = 0; i < node_cnt(a); i++) {
		if (metadata_replica(p, a->nodes[i]))
			continue;
		if (cmd->kind == METADATA_ASSIGN && !metadata_broker(md, a->nodes[i])->is_live)
			return sentence_refuse(ret_sentence, "broker %u is down", a->nodes[i]);
		all++;
	}
	if (all > REPLICA_MAX)
		return REFUSE(-EBUSY,
			      "partition %u of topic %s would have %u replicas during the move, "
			      "but the limit is %u: move fewer replicas at a time",
			      a->partition, t->name, all, REPLICA_MAX);
	return 0;
}

static int check_new_partition(const struct metadata *md, const char *topic, unsigned factor,
			       const struct metadata_assign *a, char ret_sentence[SENTENCE_MAX])
{
	int err = check_targets(md, topic, factor, a, ret_sentence);

	if (err)
		return err;
	for (unsigned i = 0; i < factor; i++)
		if (metadata_broker(md, a->nodes[i])->is_live)
			return 0;
	return sentence_refuse(ret_sentence, "all brokers of partition %u are down", a->partition);
}

int metadata_check_assignments(const struct metadata *md, const struct metadata_cmd *cmd,
			       char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	uint32_t old_cnt = t ? t->partition_cnt : 0, cnt = t ? old_cnt : cmd->partition_cnt;
	unsigned factor = factor_after(md, t, cmd);
	int err = 0;

	if (!md->is_cluster)
		return sentence_refuse(ret_sentence, "this broker is not part of a cluster");
	for (unsigned i = 0; i < cmd->change_cnt; i++)
		if (cmd->changes[i].setting == TOPIC_NUM_PARTITIONS)
			cnt = (uint32_t)cmd->changes[i].num;
	if (cnt > old_cnt && cnt - old_cnt != cmd->assign_cnt)
		return sentence_refuse(ret_sentence, "%u new partitions, but %u assignments",
				       cnt - old_cnt, cmd->assign_cnt);
	for (unsigned i = 0; !err && i < cmd->assign_cnt; i++) {
		struct metadata_assign a;

		metadata_get_assign(cmd, i, &a);
		if (memcmp(a.topic_id, cmd->topic_id, 16) != 0 ||
		    (cnt > old_cnt && a.partition != old_cnt + i))
			return sentence_refuse(ret_sentence,
					       "an assignment is for another partition");
		err = cnt > old_cnt ? check_new_partition(md, t ? t->name : cmd->name, factor, &a,
							  ret_sentence)
				    : check_assign(md, cmd, &a, ret_sentence);
	}
	return err;
}

bool metadata_revert(const struct metadata *md, const struct metadata_topic *t, uint32_t partition,
		     uint32_t ret_nodes[FACTOR_MAX])
{
	const struct metadata_partition *p = &t->partitions[partition];
	uint8_t staying = (uint8_t)((1U << p->replica_cnt) - 1) & (uint8_t)~p->leaving;
	unsigned left = metadata_factor(md, t), cnt = 0;
	uint8_t returning = 0, chosen = 0;

	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (p->leaving >> i & 1 && metadata_broker(md, p->replicas[i])->duty == DUTY_KEEPS)
			returning |= (uint8_t)(1U << i);
	if (!returning)
		return false;

	/* In the order of preference. */
	const uint8_t sets[] = { returning & p->joined, staying & p->in_sync, staying & p->joined,
				 returning, staying };

	for (unsigned k = 0; k < ARRAY_CNT(sets); k++) {
		for (unsigned i = 0; i < p->replica_cnt && left; i++) {
			if (!((sets[k] & ~chosen) >> i & 1))
				continue;
			chosen |= (uint8_t)(1U << i);
			left--;
		}
	}
	memset(ret_nodes, 0, FACTOR_MAX * sizeof(*ret_nodes));
	for (unsigned i = 0; i < FACTOR_MAX && p->former[i]; i++) {
		const uint8_t bit = chosen & metadata_replica(p, p->former[i]);

		if (bit)
			ret_nodes[cnt++] = p->former[i];
		chosen &= (uint8_t)~bit;
	}
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (chosen >> i & 1)
			ret_nodes[cnt++] = p->replicas[i];
	return true;
}

/* Appends a replica to p, with the state that it had in `old`. */
static void put_replica(struct metadata_partition *p, const struct metadata_partition *old,
			uint32_t node, bool leaves)
{
	uint8_t was = metadata_replica(old, node), bit = (uint8_t)(1U << p->replica_cnt);

	p->replicas[p->replica_cnt++] = node;
	p->in_sync |= old->in_sync & was ? bit : 0;
	p->marked |= old->marked & was ? bit : 0;
	p->has_synced |= old->has_synced & was ? bit : 0;
	p->joined |= old->joined & was ? bit : 0;
	p->leaving |= leaves ? bit : 0;
}

/* The listed brokers come first, in order. The other replicas follow, and are leaving. */
static void assign(struct metadata *md, const struct metadata_assign *a)
{
	const struct metadata_topic *t = metadata_topic(md, a->topic_id);
	struct metadata_partition *p = &t->partitions[a->partition];
	const struct metadata_partition old = *p;

	*p = (struct metadata_partition){ .leader = old.leader,
					  .flush = old.flush,
					  .slack = old.slack,
					  .trim_epoch = old.trim_epoch,
					  .trim_offset = old.trim_offset,
					  /* A follower must know the new replica list. */
					  .epoch = old.epoch + 1,
					  .version = old.version + 1 };
	for (unsigned i = 0; i < node_cnt(a); i++)
		put_replica(p, &old, a->nodes[i], false);
	for (unsigned i = 0; i < old.replica_cnt; i++)
		if (!metadata_replica(p, old.replicas[i]))
			put_replica(p, &old, old.replicas[i], true);
	if (old.leaving && old.former[0])
		memcpy(p->former, old.former, sizeof(p->former));
	else if (md->upgrade.version >= SINCE_FORMER_REPLICAS)
		memcpy(p->former, old.replicas,
		       sizeof(*p->former) * MIN(old.replica_cnt, (uint8_t)FACTOR_MAX));
	metadata_settle(md, t, p);
}

void metadata_reassign(struct metadata *md, const struct metadata_cmd *cmd)
{
	char message[SENTENCE_MAX];

	for (unsigned i = 0; i < cmd->assign_cnt; i++) {
		struct metadata_assign a;

		metadata_get_assign(cmd, i, &a);
		/* Check again, because several assignments together may exceed the replica
		 * limit. */
		if (!check_assign(md, cmd, &a, message))
			assign(md, &a);
	}
}

/* ---- Spreading the groups ---- */

int metadata_check_spread(const struct metadata *md, const struct metadata_cmd *cmd,
			  char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	uint32_t term = 0;

	if (!t || strcmp(t->name, OFFSETS_TOPIC) != 0)
		return REFUSE(-ENOENT, "the topic is not " OFFSETS_TOPIC);
	if (md->is_spread)
		return REFUSE(-EEXIST, "the groups are already spread");
	for (uint32_t i = 0; i < t->partition_cnt; i++)
		term += (uint32_t)t->partitions[i].epoch;
	if (t->partitions[0].leader != cmd->node || term != cmd->version)
		return REFUSE(-ESTALE, "the transaction coordinator has changed");
	return 0;
}

/* Places the partitions like those of a new topic. A move that exceeds the replica limit is
 * skipped. */
void metadata_spread(struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);

	md->is_spread = true;
	md->balance.wants_shards = false;
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		struct metadata_assign a = { .partition = i };
		struct metadata_partition chosen = { 0 };
		unsigned cnt = t->partitions[i].replica_cnt;

		metadata_choose_replicas(md, t, &chosen, 0);
		memcpy(a.topic_id, t->id, 16);
		for (unsigned k = 0; k < chosen.replica_cnt; k++) {
			a.nodes[k] = chosen.replicas[k];
			cnt += !metadata_replica(&t->partitions[i], a.nodes[k]);
		}
		if (cnt <= REPLICA_MAX)
			assign(md, &a);
	}
}

/* ---- Brokers ---- */

static uint32_t own_factor(const struct metadata_topic *t)
{
	return t->own.set[TOPIC_REPLICATION_FACTOR] ? (uint32_t)t->own.replication_factor : 0;
}

static uint32_t own_min_insync(const struct metadata_topic *t)
{
	return t->own.set[TOPIC_MIN_INSYNC_REPLICAS] ? (uint32_t)t->own.min_insync_replicas : 0;
}

/* A topic in the trash never blocks a drain. It loses the settings that would. */
static void shrink_trash(struct metadata *md)
{
	uint32_t left = metadata_keeper_cnt(md);
	struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_catalog_topic_at(md, i)); i++) {
		if (t->trash.key && own_factor(t) > left)
			topic_config_put(&t->own, &(struct setting_change){
							  .setting = TOPIC_REPLICATION_FACTOR,
							  .reset = true });
		if (t->trash.key && own_min_insync(t) == left + 1)
			topic_config_put(&t->own, &(struct setting_change){
							  .setting = TOPIC_MIN_INSYNC_REPLICAS,
							  .reset = true });
	}
}

/* Checks that the topics' replication settings can still be met with one broker fewer. */
static int check_remaining_brokers(const struct metadata *md, uint32_t node,
				   char ret_sentence[SENTENCE_MAX])
{
	uint32_t left = metadata_keeper_cnt(md) - 1;
	const struct metadata_topic *t;

	if (!left)
		return REFUSE(-EBUSY, "broker %u is the last broker that can host replicas", node);
	for (uint32_t i = 0; (t = metadata_catalog_topic_at(md, i)) && !t->trash.key; i++) {
		uint32_t wants = own_factor(t), needs = own_min_insync(t);

		if (wants > left || needs == left + 1)
			return REFUSE(-EBUSY,
				      "%s of topic %s is %u, but only %u broker%s would be left: "
				      "lower it, or add a broker first",
				      wants > left ? "replication.factor" : "min.insync.replicas",
				      t->name, MAX(wants, needs), left, left == 1 ? "" : "s");
	}
	return 0;
}

int metadata_check_broker_cnt(const struct metadata *md, const struct metadata_cmd *cmd,
			      char ret_sentence[SENTENCE_MAX])
{
	unsigned other_cnt = 0;

	for (uint32_t i = 0; i < md->broker_cnt; i++)
		other_cnt +=
			md->brokers[i].node != cmd->node && md->brokers[i].duty != DUTY_REMOVED;
	if (other_cnt >= BROKERS_MAX)
		return REFUSE(-ENOSPC, "the cluster has reached the limit of %u brokers",
			      BROKERS_MAX);
	return 0;
}

static int check_add(const struct metadata *md, const struct metadata_cmd *cmd,
		     char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (!cmd->node || !*cmd->address)
		return sentence_refuse(ret_sentence, "a broker requires a node ID and an address");
	if (b && b->duty == DUTY_KEEPS)
		return REFUSE(-EEXIST, "broker %u is already in the cluster, at %s", b->node,
			      b->address);
	for (uint32_t i = 0; i < md->broker_cnt; i++) {
		const struct metadata_broker *other = &md->brokers[i];

		if (other->node != cmd->node && other->duty != DUTY_REMOVED &&
		    !strcmp(other->address, cmd->address))
			return REFUSE(-EEXIST, "%s is already the address of broker %u",
				      cmd->address, other->node);
	}
	/* Release 29e0ce5 had no such limit, and its commands have no actor. */
	if (cmd->actor.is_known && metadata_check_broker_cnt(md, cmd, ret_sentence))
		return -ENOSPC;
	if (!b && md->broker_cnt == METADATA_BROKER_MAX)
		return REFUSE(-ENOSPC, "the cluster has used %d node IDs; reuse a removed one",
			      METADATA_BROKER_MAX);
	return 0;
}

/* Checks that other replicas have every acknowledged record, in case this broker never returns. */
static int check_other_replicas(const struct metadata *md, uint32_t node,
				char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_partition *p;
	const struct metadata_topic *t;

	EACH_PARTITION(md, t, p) {
		uint8_t bit = metadata_replica(p, node);

		if (bit && !(p->in_sync & ~p->marked & ~bit) && metadata_risk(md, t, p) &&
		    bit & p->in_sync)
			return REFUSE(-EBUSY, "partition %u of topic %s waits for broker %u; %s",
				      (unsigned)(p - t->partitions), t->name, node,
				      metadata_risk(md, t, p));
		if (bit && !(p->in_sync & ~p->marked))
			return REFUSE(-EBUSY,
				      "partition %u of topic %s has no replica that is known to be "
				      "complete: start its brokers, or accept a loss with %s",
				      (unsigned)(p - t->partitions), t->name,
				      t->trash.key ? "purge" : "elect");
		if (bit && !(p->in_sync & (uint8_t)~p->marked & (uint8_t)~bit))
			return REFUSE(-EBUSY,
				      "only broker %u has all records of partition %u of topic %s: "
				      "start it, or discard them with %s",
				      node, (unsigned)(p - t->partitions), t->name,
				      t->trash.key	   ? "purge"
				      : p->replica_cnt > 1 ? "elect"
							   : "rmdir and purge");
	}
	return 0;
}

static int check_remove(const struct metadata *md, const struct metadata_broker *b,
			char ret_sentence[SENTENCE_MAX])
{
	uint32_t kept = metadata_kept_cnt(md, b->node);
	int err;

	if (b->is_live && kept)
		return REFUSE(
			-EBUSY,
			"broker %u is up and hosts replicas of %u partition%s: drain it first",
			b->node, kept, kept == 1 ? "" : "s");
	err = b->duty == DUTY_KEEPS ? check_remaining_brokers(md, b->node, ret_sentence) : 0;
	return err ? err : check_other_replicas(md, b->node, ret_sentence);
}

int metadata_check_job(const struct metadata *md, const struct metadata_cmd *cmd,
		       char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (cmd->kind == METADATA_ASSIGN) {
		int err = 0;

		for (unsigned i = 0; !err && i < cmd->assign_cnt; i++) {
			struct metadata_assign a;

			metadata_get_assign(cmd, i, &a);
			err = check_assign(md, cmd, &a, ret_sentence);
		}
		return err;
	}
	if (cmd->kind == METADATA_ADD)
		return check_add(md, cmd, ret_sentence);
	if (!b || b->duty == DUTY_REMOVED)
		return REFUSE(-ENOENT, "there is no broker %u", cmd->node);
	if (cmd->kind == METADATA_REMOVE)
		return check_remove(md, b, ret_sentence);
	if (b->duty == DUTY_AWAITED)
		return sentence_refuse(ret_sentence, "broker %u has not joined yet", b->node);
	return b->duty == DUTY_KEEPS ? check_remaining_brokers(md, b->node, ret_sentence) : 0;
}

static void add(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_broker *b = metadata_broker(md, cmd->node);
	struct metadata_partition *p;
	struct metadata_topic *t;

	if (!b)
		b = metadata_insert_broker(md, cmd->node);
	b->drain_cnt = 0;
	if (b->duty != DUTY_DRAINS) {
		b->duty = DUTY_AWAITED;
		snprintf(b->address, sizeof(b->address), "%s", cmd->address);
		return;
	}
	b->duty = DUTY_KEEPS;
	EACH_PARTITION(md, t, p) {
		uint8_t bit = metadata_replica(p, b->node);

		p->version += (p->leaving & bit) != 0;
		p->leaving &= (uint8_t)~bit;
		if (!p->leaving)
			memset(p->former, 0, sizeof(p->former));
		if (!bit)
			metadata_take_share(md, t, p, b);
		metadata_settle(md, t, p);
	}
}

static void drain(struct metadata *md, struct metadata_broker *b)
{
	struct metadata_partition *p;
	struct metadata_topic *t;

	if (b->duty == DUTY_DRAINS)
		return;
	b->duty = DUTY_DRAINS;
	shrink_trash(md);
	b->drain_cnt = metadata_kept_cnt(md, b->node);
	EACH_PARTITION(md, t, p) {
		uint8_t bit = metadata_replica(p, b->node);

		p->version += (bit & (uint8_t)~p->leaving) != 0;
		p->leaving |= bit;
		metadata_settle(md, t, p);
	}
}

static void remove_broker(struct metadata *md, struct metadata_broker *b)
{
	struct metadata_partition *p;
	struct metadata_topic *t;

	b->duty = DUTY_REMOVED;
	shrink_trash(md);
	b->overrides = b->static_settings = (struct broker_overrides){ 0 };
	b->is_live = false;
	EACH_PARTITION(md, t, p) {
		uint8_t bit = metadata_replica(p, b->node);

		if (bit)
			metadata_drop_replica(p, (unsigned)__builtin_ctz(bit));
		metadata_settle(md, t, p);
	}
}

void metadata_move_job(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (cmd->kind == METADATA_ADD)
		add(md, cmd);
	else if (cmd->kind == METADATA_DRAIN)
		drain(md, b);
	else if (cmd->kind == METADATA_REMOVE)
		remove_broker(md, b);
	else
		metadata_reassign(md, cmd);
}

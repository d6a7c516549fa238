/*
 * Prepares commands for the metadata log. It adds this broker's defaults, and makes sure that every
 * broker and client-only mount can read the command.
 */
#include "daemon/broker/broker.h"
#include "daemon/cluster/wire.h"
#include "lib/base/revision.h"
#include "raft/metadata/access/copies.h"
#include "raft/metadata/versions/versions.h"

#include <errno.h>
#include <stdio.h>

/* The memory of an unused partition in every process, and what an empty replica adds to that. */
#define PARTITION_BYTES (sizeof(struct be_partition) + sizeof(struct metadata_partition) + 32)
#define REPLICA_BYTES 1600ULL

/* The state machine cannot know a broker's settings, so the default becomes the topic's own. */
static void add_default_factor(const struct broker *b, struct metadata_cmd *cmd)
{
	struct setting_change change = { .setting = TOPIC_REPLICATION_FACTOR,
					 .num = config_factor(&b->host.options->config) };
	unsigned i = 0;

	if ((cmd->kind != METADATA_CREATE && cmd->kind != METADATA_CREATE_SET) || !change.num ||
	    (change.num == 1 && !b->host.cluster))
		return;
	while (i < cmd->change_cnt && cmd->changes[i].setting != change.setting)
		i++;
	if (i < cmd->change_cnt && !cmd->changes[i].reset)
		return;
	cmd->kind = METADATA_CREATE_SET;
	cmd->changes[i] = change;
	cmd->change_cnt = MAX(cmd->change_cnt, i + 1);
}

/* Older brokers do not know all settings. Resetting one that is not set changes nothing, so it must
 * work during an upgrade too, for example when the output of `cat config` is written back. */
static void drop_idle_resets(struct broker *b, struct metadata_cmd *cmd)
{
	const struct metadata_topic *t =
		metadata_find_topic_id(host_metadata(&b->host), cmd->topic_id);
	unsigned cnt = 0;

	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];
		bool is_new = c->setting == TOPIC_SCHEMA || topic_setting_is_optional(c->setting);

		if (!is_new || !c->reset || (t && t->own.set[c->setting]))
			cmd->changes[cnt++] = *c;
	}
	cmd->change_cnt = cnt;
}

static struct setting_change *find_change(struct metadata_cmd *cmd, enum topic_setting s)
{
	for (unsigned i = 0; i < cmd->change_cnt; i++)
		if (cmd->changes[i].setting == s)
			return &cmd->changes[i];
	return NULL;
}

/* An indexed topic inherits no age limit. Without this, turning the index off would delete the old
 * values of its keys. */
static void keep_unlimited_age(const struct metadata *md, struct metadata_cmd *cmd)
{
	const struct metadata_topic *t = metadata_find_topic_id(md, cmd->topic_id);
	const struct setting_change *index = find_change(cmd, TOPIC_KEY_INDEX);
	struct setting_change *limit = find_change(cmd, TOPIC_RETENTION_MS);

	if (!t || !t->own.key_index || !index || (!index->reset && index->num) ||
	    t->own.set[TOPIC_RETENTION_MS] || (limit && !limit->reset))
		return;
	if (!limit)
		limit = &cmd->changes[cmd->change_cnt++];
	*limit = (struct setting_change){ .setting = TOPIC_RETENTION_MS, .num = -1 };
}

static bool enables_tiering(struct metadata_cmd *cmd, const struct metadata_topic *t)
{
	const struct setting_change *c = find_change(cmd, TOPIC_REMOTE_STORAGE);

	return c && topic_change_needs_tiering(c) && !(t && t->own.remote_storage);
}

static bool starts_to_inherit_tiering(const struct metadata *md, struct metadata_cmd *cmd)
{
	const struct setting_change *c = find_change(cmd, TOPIC_REMOTE_STORAGE);

	return metadata_tiers_by_default(md) &&
	       (c ? c->reset : cmd->kind == METADATA_CREATE || cmd->kind == METADATA_CREATE_SET);
}

/* The state machine must know whether a tiered topic is compacted, so the default becomes the
 * topic's own policy. */
static void add_default_policy(const struct broker *b, struct metadata_cmd *cmd,
			       const struct metadata_topic *t)
{
	struct setting_change *c = find_change(cmd, TOPIC_CLEANUP_POLICY);
	int64_t policy = b->host.topic_defaults.cleanup_policy;

	if (policy == CLEANUP_DELETE ||
	    (c ? !c->reset : t && (t->remote || t->own.set[TOPIC_CLEANUP_POLICY])))
		return;
	if (!c)
		c = &cmd->changes[cmd->change_cnt++];
	*c = (struct setting_change){ .setting = TOPIC_CLEANUP_POLICY, .num = policy };
	if (cmd->kind == METADATA_CREATE)
		cmd->kind = METADATA_CREATE_SET;
}

/* A tiered topic without its own policy deletes, which would lose the keys of a compacted one. */
static int check_inherited_policies(struct broker *b, char ret_message[SENTENCE_MAX])
{
	const int64_t policy = b->host.topic_defaults.cleanup_policy;
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(host_metadata(&b->host), i)); i++)
		if (policy != CLEANUP_DELETE && !t->remote && !t->own.set[TOPIC_CLEANUP_POLICY] &&
		    !t->own.set[TOPIC_REMOTE_STORAGE] &&
		    !host_stored_topic(&b->host, t->id)->internal)
			return sentence_refuse(
				ret_message,
				"a tiered topic cannot inherit log.cleanup.policy=%s; "
				"first set cleanup.policy on %.150s, or purge it if it is "
				"in the trash",
				topic_cleanup_choices[policy], t->name);
	return 0;
}

static int prepare_tiering(struct broker *b, struct metadata_cmd *cmd,
			   char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t =
		metadata_find_topic_id(host_metadata(&b->host), cmd->topic_id);
	bool enables = enables_tiering(cmd, t);
	bool enables_all =
		cmd->kind == METADATA_OVERRIDES && cmd->overrides.values[OVERRIDE_REMOTE_STORAGE];

	if ((enables || enables_all) && !b->host.bucket)
		return sentence_refuse(ret_message,
				       "remote.storage.enable=true requires the broker setting "
				       "remote.storage.url");
	if (enables || (t && t->remote) || starts_to_inherit_tiering(host_metadata(&b->host), cmd))
		add_default_policy(b, cmd, t);
	return enables_all ? check_inherited_policies(b, ret_message) : 0;
}

/* Restricts the placement of new partitions if so many brokers are down that they could get half of
 * the replicas of one. */
static void avoid_down_brokers(const struct metadata *md, struct metadata_cmd *cmd)
{
	const struct metadata_topic *old = metadata_find_topic_id(md, cmd->topic_id);
	struct metadata_topic t = old ? *old : (struct metadata_topic){ 0 };
	bool adds = cmd->kind == METADATA_CREATE || cmd->kind == METADATA_CREATE_SET ||
		    cmd->kind == METADATA_CREATE_INTERNAL;
	const struct metadata_broker *b;
	unsigned down_cnt = 0, factor;

	cmd->needs_live = cmd->needs_majority = false;
	if (!adds && cmd->kind != METADATA_CONFIG)
		return;
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];

		adds |= c->setting == TOPIC_NUM_PARTITIONS && c->num > t.partition_cnt;
		if (c->setting != TOPIC_REPLICATION_FACTOR)
			continue;
		t.own = (struct topic_config){ .set[TOPIC_REPLICATION_FACTOR] = !c->reset };
		t.own.replication_factor = c->num;
	}
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		down_cnt += b->duty == DUTY_KEEPS && !b->is_live;
	if (!adds || !down_cnt)
		return;
	factor = metadata_factor(md, &t);
	if (factor > 1)
		cmd->needs_majority = 2 * down_cnt >= factor;
	else if (cmd->kind != METADATA_CREATE_INTERNAL)
		cmd->needs_live = down_cnt >= factor && !cmd->assign_cnt;
	if ((cmd->needs_live || cmd->needs_majority) && cmd->kind == METADATA_CREATE)
		cmd->kind = METADATA_CREATE_SET;
}

/* The memory that each partition of t takes in this process, on average. */
static uint64_t partition_bytes(const struct broker *b, const struct metadata *md,
				const struct metadata_topic *t)
{
	if (!b->host.cluster || !metadata_find_broker(md, b->host.options->node))
		return PARTITION_BYTES;
	return PARTITION_BYTES +
	       REPLICA_BYTES * metadata_factor(md, t) / MAX(metadata_keeper_cnt(md), 1U);
}

/* The memory for the partitions that the command adds. */
static uint64_t added_bytes(const struct broker *b, const struct metadata *md,
			    struct metadata_cmd *cmd)
{
	const struct metadata_topic *old = metadata_find_topic_id(md, cmd->topic_id);
	const struct setting_change *cnt = find_change(cmd, TOPIC_NUM_PARTITIONS);
	const struct setting_change *factor = find_change(cmd, TOPIC_REPLICATION_FACTOR);
	struct metadata_topic t = old ? *old : (struct metadata_topic){ 0 };
	int64_t wanted = cnt ? cnt->num : cmd->partition_cnt;

	if ((cmd->kind != METADATA_CREATE && cmd->kind != METADATA_CREATE_SET &&
	     cmd->kind != METADATA_CONFIG) ||
	    t.is_internal || wanted <= t.partition_cnt || wanted > PARTITION_CNT_MAX)
		return 0;
	if (factor && !factor->reset) {
		t.own.set[TOPIC_REPLICATION_FACTOR] = true;
		t.own.replication_factor = factor->num;
	}
	return (uint64_t)(wanted - t.partition_cnt) * partition_bytes(b, md, &t);
}

/* Every broker allocates a partition when it applies the command, and again at each startup. If the
 * memory did not suffice for that, no broker could start to delete the topic. */
static int check_memory(struct broker *b, uint64_t added, char ret_message[SENTENCE_MAX])
{
	const struct metadata *md = host_metadata(&b->host);
	uint64_t max = b->host.memory_bytes / 4 * 3, bytes;
	const struct metadata_topic *t;

	if (!added || !max)
		return 0;
	if (metalog_is_idle(b->host.meta))
		b->proposed_bytes = 0;
	bytes = added + b->proposed_bytes;
	if (bytes + metadata_partition_total(md) * (PARTITION_BYTES + REPLICA_BYTES) <= max)
		return 0;
	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)); i++)
		bytes += t->partition_cnt * partition_bytes(b, md, t);
	if (bytes <= max)
		return 0;
	return sentence_fail(
		ret_message, -ENOSPC,
		"all partitions together would take %llu MiB of memory, and the limit is "
		"%llu MiB; delete topics, or give the brokers more memory",
		(unsigned long long)(bytes / MIB), (unsigned long long)(max / MIB));
}

static int64_t time_of(const struct broker *b, const struct metadata_cmd *cmd)
{
	const struct metadata_topic *t =
		cmd->kind == METADATA_PERMS
			? metadata_find_topic_id(host_metadata(&b->host), cmd->topic_id)
			: NULL;

	return t ? perms_time_ms(t->created_ms, b->host.now_ms, cmd->link.is_own) : b->host.now_ms;
}

static int prepare(struct broker *b, struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	const struct metadata *md = host_metadata(&b->host);

	if (b->follower)
		return sentence_fail(ret_message, -EROFS, READ_ONLY_TEXT);
	if ((cmd->kind == METADATA_DELETE || cmd->kind == METADATA_TRASH) &&
	    !b->host.config.deletes_topics)
		return sentence_fail(ret_message, -EPERM,
				     "topic deletion is disabled by the broker setting "
				     "delete.topic.enable=false");
	cmd->time_ms = time_of(b, cmd);
	if (!metadata_is_audited(md, cmd))
		cmd->actor = (struct metadata_actor){ 0 };
	add_default_factor(b, cmd);
	drop_idle_resets(b, cmd);
	keep_unlimited_age(md, cmd);
	if (prepare_tiering(b, cmd, ret_message))
		return -EINVAL;
	cmd->uses_shares = true;
	if (b->host.cluster)
		avoid_down_brokers(md, cmd);
	if (cmd->kind == METADATA_VERSION ||
	    MAX(wire_since(cmd->kind), metadata_settings_since(cmd)) <= metadata_version(md))
		return 0;
	return sentence_fail(
		ret_message, -EOPNOTSUPP,
		"this requires a finalized upgrade: upgrade every broker and client-only "
		"mount, and write finalize to cluster/control");
}

/* Until every broker can check the revision, only this one does. */
static int check_revision(const struct metadata *md, struct metadata_cmd *cmd,
			  char ret_message[SENTENCE_MAX])
{
	if (cmd->revision && cmd->revision != metadata_applied_index(md))
		return sentence_fail(ret_message, -ESTALE, REVISION_STALE_TEXT);
	if (metadata_version(md) < SINCE_REVISIONS)
		cmd->revision = 0;
	return 0;
}

int broker_propose(struct broker *b, struct metadata_cmd *cmd, struct completion *token,
		   struct be_why *why)
{
	char message[SENTENCE_MAX] = "";
	uint64_t added;
	int r;

	trash_prepare(&b->host, cmd);
	r = check_revision(host_metadata(&b->host), cmd, message) ?: prepare(b, cmd, message);
	added = added_bytes(b, host_metadata(&b->host), cmd);
	if (!r)
		r = check_memory(b, added, message);
	if (!r)
		r = metalog_propose(b->host.meta, cmd, cmd->time_ms, token, message);
	if (r == -EINPROGRESS)
		b->proposed_bytes += added;
	if (why)
		snprintf(why->text, sizeof(why->text), "%s", message);
	return r;
}

int broker_rehearse(struct host *host, struct metadata *copy, struct metadata_cmd *cmd,
		    struct be_why *why)
{
	struct broker *b = broker_of(host);
	int r = prepare(b, cmd, why->text);

	if (!r)
		r = metadata_rehearse(copy, cmd, why->text);
	return r;
}

int broker_check(struct host *host, struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	struct broker *b = broker_of(host);
	int r = prepare(b, cmd, ret_message);
	const struct metadata *md = host_metadata(&b->host);

	if (!r)
		r = metadata_check_proposal(md, cmd, ret_message);
	return r ? r : check_memory(b, added_bytes(b, md, cmd), ret_message);
}

/*
 * What may be done to the metadata: metadata_check(), which metadata_apply() asks before it moves
 * anything and the broker before it logs a command.
 */
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

int metadata_check_name(const char *name, char ret_sentence[SENTENCE_MAX])
{
	int err = topic_name_check(name);

	if (err == -ENAMETOOLONG)
		sentence_refuse(ret_sentence, "a topic name is limited to %d characters",
				TOPIC_NAME_MAX);
	else if (err && (!*name || !strcmp(name, ".") || !strcmp(name, "..")))
		sentence_refuse(ret_sentence, "\"%s\" is not a valid topic name", name);
	else if (err)
		sentence_refuse(
			ret_sentence,
			"a topic name may contain only letters, digits, \".\", \"_\" and \"-\"");
	return err;
}

int metadata_check_group_name(const char *name, char ret_sentence[SENTENCE_MAX])
{
	int err = group_name_check(name);

	if (err == -ENAMETOOLONG)
		sentence_refuse(ret_sentence, "a group name is limited to %d bytes",
				GROUP_NAME_MAX);
	else if (err && (!*name || !strcmp(name, ".") || !strcmp(name, "..")))
		sentence_refuse(ret_sentence, "\"%s\" is not a valid group name", name);
	else if (err)
		sentence_refuse(ret_sentence,
				"a group name must be UTF-8 without control characters or \"/\"");
	return err;
}

/* No erasure waits for a removed broker, and the metadata forgets a key once it is erased. */
static bool may_have_erased_records(const struct metadata *md, const struct metadata_broker *b)
{
	const struct metadata_topic *t;

	if (b->duty != DUTY_AWAITED || metadata_version(md) < SINCE_EMPTY_REJOIN)
		return false;
	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++)
		if (t->erasures)
			return true;
	return false;
}

static int check_broker(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_broker *same_node = metadata_broker(md, cmd->node);

	if (cmd->kind == METADATA_BROKER && md->is_cluster)
		return sentence_refuse(ret_sentence,
				       "this data directory belongs to a cluster of %u brokers: "
				       "start the broker with --listen",
				       md->broker_cnt);
	if (cmd->kind == METADATA_JOIN && !cmd->node)
		return sentence_refuse(ret_sentence, "a broker in a cluster requires a node ID");
	if (metadata_is_zero(cmd->directory_id))
		return sentence_refuse(ret_sentence, "a broker requires a directory id");
	if (same_node && same_node->duty == DUTY_REMOVED)
		return sentence_fail(ret_sentence, -EPERM,
				     "broker %u was removed from the cluster: add it first",
				     cmd->node);
	for (uint32_t i = 0; i < md->broker_cnt; i++) {
		const struct metadata_broker *b = &md->brokers[i];

		if (memcmp(b->directory_id, cmd->directory_id, 16))
			continue;
		if (b->node != cmd->node)
			return sentence_refuse(ret_sentence,
					       "this data directory belongs to node %u, not %u",
					       b->node, cmd->node);
		if (may_have_erased_records(md, b))
			return sentence_refuse(
				ret_sentence,
				"broker %u was removed, so its data directory may have "
				"erased records: start it with an empty one",
				b->node);
		if (cmd->incarnation >= b->incarnation)
			continue;
		return sentence_fail(ret_sentence, -ESTALE, "node %u has restarted in the meantime",
				     cmd->node);
	}
	/* What is said of a registration must never be taken for another one. */
	if (md->is_cluster && same_node && cmd->incarnation <= same_node->incarnation &&
	    memcmp(same_node->directory_id, cmd->directory_id, 16) != 0)
		return sentence_fail(
			ret_sentence, -ESTALE,
			"node %u used a different data directory up to its registration %llu",
			cmd->node, (unsigned long long)same_node->incarnation);
	if (!same_node && md->broker_cnt == METADATA_BROKER_MAX)
		return sentence_fail(ret_sentence, -ENOSPC,
				     "the cluster has reached the limit of %d brokers",
				     METADATA_BROKER_MAX);
	return 0;
}

static int check_create(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *clash;
	enum topic_role role = metadata_role_of_command(cmd);
	bool is_internal = topic_name_is_internal(cmd->name) || role != ROLE_NONE ||
			   metadata_creates_audit_topic(md, cmd);
	int err = metadata_check_name(cmd->name, ret_sentence);

	if (err)
		return err;
	if (is_internal && cmd->kind != METADATA_CREATE_INTERNAL)
		return sentence_fail(ret_sentence, -EPERM, "\"%s\" is reserved for the broker",
				     cmd->name);
	if (!is_internal && cmd->kind == METADATA_CREATE_INTERNAL)
		return sentence_refuse(ret_sentence, "\"%s\" is not an internal topic", cmd->name);
	if (role != ROLE_NONE && *metadata_role_topic(md, role))
		return sentence_fail(ret_sentence, -EEXIST, "topic %s exists",
				     metadata_role_topic(md, role));
	clash = metadata_displaced(md, cmd) ? NULL : metadata_clash(md, cmd->name);
	if (clash && !strcmp(clash->name, cmd->name))
		return sentence_fail(ret_sentence, -EEXIST, "topic %s exists", cmd->name);
	if (clash)
		return sentence_fail(
			ret_sentence, -EEXIST,
			"topic %s exists, and names must not differ only in \".\" and \"_\"",
			clash->name);
	if (metadata_is_zero(cmd->topic_id) || metadata_topic(md, cmd->topic_id))
		return sentence_fail(ret_sentence, -EEXIST, "the topic id is in use");
	if (!cmd->partition_cnt || cmd->partition_cnt > PARTITION_CNT_MAX || cmd->mode > 07777)
		return sentence_refuse(ret_sentence, "a topic must have 1 to %u partitions",
				       PARTITION_CNT_MAX);
	return metadata_check_room(md, cmd, OWNED_TOPICS, cmd->uid, 1, ret_sentence);
}

static int check_factor(const struct metadata *md, int64_t factor, char ret_sentence[SENTENCE_MAX])
{
	uint32_t cnt = md->is_cluster ? metadata_keeper_cnt(md) : 1;

	if (factor <= cnt)
		return 0;
	return sentence_refuse(
		ret_sentence, "replication.factor cannot be %lld: there %s %u broker%s",
		(long long)factor, cnt == 1 ? "is" : "are", cnt, cnt == 1 ? "" : "s");
}

/* Each key of an indexed topic must stay in one partition. t is NULL for a new topic. */
static int check_key_index(const struct metadata_topic *t, const struct metadata_cmd *cmd,
			   uint32_t new_partition_cnt, char ret_message[SENTENCE_MAX])
{
	bool was_indexed = t && t->own.key_index, is_indexed = was_indexed;
	bool has_hot_keys = t && t->own.hot_keys;
	bool has_ttl = t && t->own.set[TOPIC_KEY_TTL_MS] && t->own.key_ttl_ms > 0;

	for (const struct setting_change *c = cmd->changes; c < cmd->changes + cmd->change_cnt;
	     c++) {
		if (c->setting == TOPIC_KEY_INDEX)
			is_indexed = !c->reset && c->num;
		if (c->setting == TOPIC_HOT_KEYS)
			has_hot_keys = !c->reset && c->text_len;
		if (c->setting == TOPIC_KEY_TTL_MS)
			has_ttl = !c->reset && c->num > 0;
	}
	if (!is_indexed && t && t->erasures && t->erasures->cnt)
		return sentence_refuse(
			ret_message, "key.index is needed until the pending erasures are complete");
	if (has_ttl && !is_indexed)
		return sentence_refuse(ret_message, "key.ttl.ms needs key.index=true");
	if (is_indexed && has_hot_keys)
		return sentence_refuse(ret_message, "key.index cannot be combined with hot.keys, "
						    "which spreads a key over all partitions");
	if (!was_indexed || !is_indexed || new_partition_cnt == t->partition_cnt)
		return 0;
	return sentence_refuse(ret_message, "a topic with key.index cannot get more partitions, "
					    "because its keys would move");
}

/* A write or a transaction in progress could still put a key into any of several partitions. */
static int check_late_key_index(const struct metadata *md, const struct metadata_cmd *cmd,
				char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t =
		cmd->kind == METADATA_CONFIG ? metadata_topic(md, cmd->topic_id) : NULL;
	bool enables = false, has_several = t && t->partition_cnt > 1;

	if (!t || t->own.key_index)
		return 0;
	for (const struct setting_change *c = cmd->changes; c < cmd->changes + cmd->change_cnt;
	     c++) {
		if (c->setting == TOPIC_KEY_INDEX)
			enables = !c->reset && c->num;
		has_several |= c->setting == TOPIC_NUM_PARTITIONS && c->num > 1;
	}
	if (!enables || !has_several)
		return 0;
	return sentence_refuse(ret_message,
			       "a topic with several partitions can get key.index only when it is "
			       "created: create a topic with key.index=true, and copy any records");
}

/* Changes of a topic that has so many partitions. */
static int check_changes(const struct metadata *md, uint32_t partition_cnt,
			 const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];
		int err = topic_change_check(c, ret_sentence);

		if (!err && c->setting == TOPIC_REPLICATION_FACTOR && !c->reset)
			err = check_factor(md, c->num, ret_sentence);
		if (!err && c->setting == TOPIC_SCHEMA && !c->reset && c->text_len)
			err = metadata_check_schema(md, c->text, c->text_len, ret_sentence);
		if (err)
			return err;
		if (c->setting != TOPIC_NUM_PARTITIONS)
			continue;
		if (c->num >= partition_cnt) {
			partition_cnt = (uint32_t)c->num;
			continue;
		}
		return sentence_fail(
			ret_sentence, -EPERM,
			"num.partitions cannot be reduced: it is %u, and %s%lld", partition_cnt,
			c->reset ? "the default is " : "the new value is ", (long long)c->num);
	}
	if (check_key_index(metadata_topic(md, cmd->topic_id), cmd, partition_cnt, ret_sentence) ||
	    metadata_check_tier_settings(metadata_topic(md, cmd->topic_id), cmd, ret_sentence))
		return -EINVAL;
	if (metadata_version(md) >= SINCE_EARLY_KEY_INDEX &&
	    check_late_key_index(md, cmd, ret_sentence))
		return -EINVAL;
	return cmd->assign_cnt ? metadata_check_assignments(md, cmd, ret_sentence) : 0;
}

int metadata_check_perms(const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	if (cmd->perms_mask & ~(METADATA_MODE | METADATA_UID | METADATA_GID))
		return sentence_refuse(ret_sentence,
				       "permission change not supported by this version");
	if (cmd->perms_mask & METADATA_MODE && cmd->mode > 07777)
		return sentence_refuse(ret_sentence, "mode %o is out of range",
				       (unsigned)cmd->mode);
	return 0;
}

/* The only change to an internal topic: each shard of the transactions gets a data partition. */
static bool adds_shards(const struct metadata *md, const struct metadata_topic *t,
			const struct metadata_cmd *cmd)
{
	const struct metadata_topic *offsets = metadata_find_topic(md, OFFSETS_TOPIC);

	return (md->balance.wants_shards || md->is_spread) && offsets &&
	       metadata_has_role(md, t, ROLE_TRANSACTION_DATA) && cmd->kind == METADATA_CONFIG &&
	       cmd->change_cnt == 1 && !cmd->assign_cnt &&
	       cmd->changes[0].setting == TOPIC_NUM_PARTITIONS && !cmd->changes[0].reset &&
	       cmd->changes[0].num == offsets->partition_cnt;
}

/* Commands on a topic that exists. */
static int check_topic(const struct metadata *md, const struct metadata_cmd *cmd,
		       char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);

	if (!t || t->trash.key)
		return sentence_fail(ret_sentence, -ENOENT, "the topic no longer exists");
	if (t->is_internal && !adds_shards(md, t, cmd))
		return sentence_fail(ret_sentence, -EPERM,
				     "topic %s is internal and cannot be changed", t->name);
	if (cmd->kind == METADATA_CONFIG && cmd->basis && cmd->basis != metadata_basis(t))
		return sentence_fail(ret_sentence, -EAGAIN, "topic %s has changed in the meantime",
				     t->name);
	if (cmd->kind == METADATA_CONFIG)
		return check_changes(md, t->partition_cnt, cmd, ret_sentence);
	return cmd->kind == METADATA_PERMS ? metadata_check_perms(cmd, ret_sentence) : 0;
}

static int check_topic_command(const struct metadata *md, const struct metadata_cmd *cmd,
			       char ret_sentence[SENTENCE_MAX])
{
	bool has_settings =
		cmd->kind == METADATA_CREATE_INTERNAL || cmd->kind == METADATA_CREATE_SET;
	int err = has_settings || cmd->kind == METADATA_CREATE ? check_create(md, cmd, ret_sentence)
							       : check_topic(md, cmd, ret_sentence);

	if (!err && metadata_cmd_creates_mirror(cmd))
		err = metadata_check_new_mirror(md, cmd, ret_sentence);
	if (!err && has_settings)
		err = check_changes(md, cmd->partition_cnt, cmd, ret_sentence);
	return err ? err
		   : metadata_check_quota(md, metadata_topic(md, cmd->topic_id), cmd, ret_sentence);
}

static int check_group_create(const struct metadata *md, const struct metadata_cmd *cmd,
			      char ret_sentence[SENTENCE_MAX])
{
	int err = metadata_check_group_name(cmd->name, ret_sentence);

	if (err)
		return err;
	if (metadata_find_group(md, cmd->name))
		return sentence_fail(ret_sentence, -EEXIST, "group %s exists", cmd->name);
	if (metadata_is_zero(cmd->group_id) || metadata_group(md, cmd->group_id))
		return sentence_fail(ret_sentence, -EEXIST, "the group id is in use");
	if (cmd->mode > 07777)
		return sentence_refuse(ret_sentence, "mode %o is out of range",
				       (unsigned)cmd->mode);
	return metadata_check_room(md, cmd, OWNED_GROUPS, cmd->uid, 1, ret_sentence);
}

/* Commands on a group that exists. */
static int check_group(const struct metadata *md, const struct metadata_cmd *cmd,
		       char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_group *g = metadata_group(md, cmd->group_id);

	if (!g || g->trash.key)
		return sentence_fail(ret_sentence, -ENOENT, "the group no longer exists");
	if (cmd->kind == METADATA_GROUP_PERMS)
		return metadata_check_perms(cmd, ret_sentence)
			       ?: metadata_check_group_owner(md, g, cmd, ret_sentence);
	if (cmd->kind == METADATA_GROUP_DELETE)
		return 0;
	for (unsigned i = 0; i < cmd->group_change_cnt; i++) {
		int err = setting_change_check(&group_rules, &cmd->group_changes[i], ret_sentence);

		if (err)
			return err;
	}
	return group_changes_fit(g->name, &g->own, cmd->group_changes, cmd->group_change_cnt,
				 ret_sentence);
}

static int check_down(const struct metadata *md, const struct metadata_cmd *cmd,
		      char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (b && b->incarnation == cmd->incarnation)
		return 0;
	return sentence_fail(ret_sentence, -ESTALE,
			     b ? "node %u has restarted in the meantime" : "there is no node %u",
			     cmd->node);
}

static int check_lead(const struct metadata *md, const struct metadata_cmd *cmd,
		      char ret_sentence[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_topic(md, cmd->topic_id);
	const struct metadata_partition *p;

	if (!t || cmd->partition >= t->partition_cnt)
		return sentence_fail(ret_sentence, -ENOENT, "the partition no longer exists");
	p = &t->partitions[cmd->partition];
	if (p->version != cmd->version)
		return sentence_fail(ret_sentence, -ESTALE,
				     "partition %u of topic %s has changed in the meantime",
				     cmd->partition, t->name);
	if (metadata_electable(md, p) & metadata_replica(p, cmd->node))
		return 0;
	if (cmd->kind == METADATA_ELECT && !p->leader && metadata_replica(p, cmd->node) &&
	    metadata_broker(md, cmd->node)->is_live)
		return 0;
	return sentence_refuse(
		ret_sentence,
		"node %u cannot lead partition %u of topic %s: it is down or not in sync",
		cmd->node, cmd->partition, t->name);
}

/* The first raise has no registrations to rely on, and a single broker needs none. */
static int check_version(const struct metadata *md, const struct node_version *v,
			 char ret_message[SENTENCE_MAX])
{
	const struct upgrade_state *u = &md->upgrade;

	if (v->node ? !u->version || (v->version && u->node_cnt == NODE_VERSIONS_MAX)
		    : v->version < SINCE_METADATA_VERSION)
		return sentence_refuse(ret_message, "this version cannot be registered");
	if (v->node || !u->version || v->version <= u->version || !md->is_cluster)
		return 0;
	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++) {
		const struct node_version *known = upgrade_find(u, b->node);

		if (b->duty > DUTY_DRAINS ||
		    (known && known->incarnation == b->incarnation && known->version >= v->version))
			continue;
		return sentence_fail(ret_message, -EBUSY, UPGRADE_BROKER_TEXT, b->node);
	}
	for (uint32_t i = 0; i < u->node_cnt; i++) {
		if (u->nodes[i].incarnation || u->nodes[i].version >= v->version)
			continue;
		return sentence_fail(ret_message, -EBUSY, UPGRADE_MOUNT_TEXT);
	}
	return 0;
}

int metadata_check(const struct metadata *md, const struct metadata_cmd *cmd,
		   char ret_sentence[SENTENCE_MAX])
{
	int err = metadata_check_audit(md, cmd, ret_sentence);

	if (err || cmd->kind == METADATA_AUDIT)
		return err;
	if (metadata_kind_is_subject(cmd->kind))
		return metadata_check_subject(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_OVERRIDES)
		return metadata_check_overrides(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_STATIC_SETTINGS)
		return metadata_check_static_settings(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_ACCESS)
		return access_check(&md->access, cmd->access, cmd->access_len, ret_sentence);
	if (cmd->kind == METADATA_NEW_GATEWAYS)
		return 0;
	if (metadata_kind_is_trash(cmd->kind))
		return metadata_check_trash(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_VERSION)
		return check_version(md, &cmd->upgrade, ret_sentence);
	if (cmd->kind == METADATA_LINK)
		return metadata_check_link(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_ERASE)
		return metadata_check_erasure(md, cmd, ret_sentence);
	if (cmd->kind == METADATA_TIER)
		return metadata_check_tier(md, cmd, ret_sentence);
	if (!md->is_cluster && cmd->kind >= METADATA_DOWN && cmd->kind != METADATA_MEMBERS)
		return sentence_refuse(ret_sentence, "this broker is not part of a cluster");
	switch (cmd->kind) {
	case METADATA_NOOP:
	case METADATA_MEMBERS:
	case METADATA_INSYNC: /* each of its changes is, or is not, passed over */
		return 0;
	case METADATA_BALANCE:
		return metadata_check_balance(md, cmd, ret_sentence);
	case METADATA_DOWN:
		return check_down(md, cmd, ret_sentence);
	case METADATA_LEAD:
	case METADATA_ELECT:
		return check_lead(md, cmd, ret_sentence);
	case METADATA_ASSIGN:
	case METADATA_ADD:
	case METADATA_DRAIN:
	case METADATA_REMOVE:
		return metadata_check_job(md, cmd, ret_sentence);
	case METADATA_SPREAD:
		return metadata_check_spread(md, cmd, ret_sentence);
	case METADATA_JOIN:
	case METADATA_BROKER:
		return check_broker(md, cmd, ret_sentence);
	case METADATA_CREATE:
	case METADATA_CREATE_INTERNAL:
	case METADATA_CREATE_SET:
	case METADATA_DELETE:
	case METADATA_CONFIG:
	case METADATA_PERMS:
		return check_topic_command(md, cmd, ret_sentence);
	case METADATA_GROUP_CREATE:
		return check_group_create(md, cmd, ret_sentence);
	case METADATA_GROUP_DELETE:
	case METADATA_GROUP_CONFIG:
	case METADATA_GROUP_PERMS:
		return check_group(md, cmd, ret_sentence);
	default:
		return sentence_refuse(ret_sentence, "no such command");
	}
}

int metadata_check_proposal(const struct metadata *md, const struct metadata_cmd *cmd,
			    char ret_message[SENTENCE_MAX])
{
	int err = metadata_check_reserved(md, cmd, ret_message);

	if (!err)
		err = metadata_check_mirror_change(md, cmd, ret_message);
	if (!err)
		err = metadata_check(md, cmd, ret_message)
			      ?: check_late_key_index(md, cmd, ret_message);
	if (!err && cmd->kind == METADATA_ADD)
		err = metadata_check_broker_cnt(md, cmd, ret_message);
	return err;
}

/*
 * Turns the mount's requests to create, delete and change a topic into metadata commands.
 */
#include "daemon/broker/broker.h"
#include "lib/base/revision.h"
#include "raft/metadata/setting_start.h"
#include "shared/backend/backend_lines.h"

#include <errno.h>
#include <stdio.h>

int broker_topic_create_with(struct broker *b, const char *name, const struct be_caller *c,
			     uint32_t mode, const struct setting_change *setting,
			     struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = setting ? METADATA_CREATE_SET : METADATA_CREATE,
				    .actor = metadata_actor_of(c->uid),
				    .partition_cnt = (uint32_t)b->topic_defaults.num_partitions,
				    .uid = c->uid,
				    .gid = c->gid,
				    .mode = (uint16_t)mode };
	int r;

	if (strlen(name) > TOPIC_NAME_MAX)
		return why_fail(why, -ENAMETOOLONG,
				"a topic name must be at most %d characters long", TOPIC_NAME_MAX);
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	if (setting)
		cmd.changes[cmd.change_cnt++] = *setting;
	r = disk_random(b->host.disk, cmd.topic_id, 16);
	return r ? r : broker_propose(b, &cmd, token, why);
}

int be_topic_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		    struct completion *token, struct be_why *why)
{
	return broker_topic_create_with(broker_of(host), name, c, mode, NULL, token, why);
}

static int refuse_internal(struct be_why *why)
{
	return why_fail(why, -EPERM, "this topic is internal; only the broker can change it");
}

int be_topic_delete(struct host *host, struct be_topic *t, const struct be_caller *c,
		    struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_DELETE, .actor = metadata_actor_of(c->uid) };

	if (t->internal)
		return refuse_internal(why);
	if (host_check_caller(host, c, ACL_OBJECT(ACL_TOPIC, t), ACL_DELETE, MAY_OWN, why))
		return -EACCES;
	memcpy(cmd.topic_id, t->id, 16);
	return broker_propose(broker_of(host), &cmd, token, why);
}

/* As in Kafka, adding partitions is not a change of settings. */
static enum acl_op topic_change_op(const struct setting_change *change, uint32_t partition_cnt)
{
	return change->setting == TOPIC_NUM_PARTITIONS && change->num != partition_cnt
		       ? ACL_ALTER
		       : ACL_ALTER_CONFIGS;
}

int be_topic_config(struct host *host, struct be_topic *t, const struct be_caller *c,
		    const char *text, size_t len, struct completion *token, struct be_why *why)
{
	struct broker *b = broker_of(host);
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG, .actor = metadata_actor_of(c->uid) };
	int r;

	if (t->internal && !t->is_audit)
		return refuse_internal(why);
	cmd.revision = revision_take(&(struct word){ text, len });
	r = topic_config_parse(text, len, &b->topic_defaults, cmd.changes, &cmd.change_cnt,
			       why->text);
	if (r)
		return r;
	for (unsigned i = 0; !r && i < cmd.change_cnt; i++)
		r = host_check_caller(host, c, ACL_OBJECT(ACL_TOPIC, t),
				      topic_change_op(&cmd.changes[i], t->part_cnt), MAY_OWN, why);
	if (r || !cmd.change_cnt)
		return r;
	memcpy(cmd.topic_id, t->id, 16);
	return host_check_schema(host, c, &cmd, why) ?: broker_propose(b, &cmd, token, why);
}

int be_config_check_start(bool is_of_group, struct word start, struct be_why *why)
{
	return setting_start_check(is_of_group ? &group_rules : &topic_rules, start, why->text);
}

int be_topic_perm(struct host *host, struct be_topic *t, const struct be_caller *c,
		  const struct be_perm *perm, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd;

	if (t->internal)
		return refuse_internal(why);
	host_perms_cmd(METADATA_PERMS, c->uid, perm, &cmd);
	memcpy(cmd.topic_id, t->id, 16);
	return broker_propose(broker_of(host), &cmd, token, why);
}

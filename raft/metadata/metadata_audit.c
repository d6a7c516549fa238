/* Which commands are audited, and what protects the audit topic. See audit/audit.h. */
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

static bool has_topic(const struct metadata *md)
{
	static const uint8_t none[16];

	return memcmp(md->audit.topic_id, none, 16) != 0;
}

const struct audit_state *metadata_audit(const struct metadata *md)
{
	return &md->audit;
}

bool metadata_is_audit_topic(const struct metadata *md, const uint8_t id[16])
{
	return has_topic(md) && !memcmp(md->audit.topic_id, id, 16);
}

bool metadata_creates_audit_topic(const struct metadata *md, const struct metadata_cmd *cmd)
{
	return cmd->kind == METADATA_CREATE_INTERNAL && md->audit.is_on && !has_topic(md) &&
	       !strncmp(cmd->name, AUDIT_TOPIC, strlen(AUDIT_TOPIC)) && cmd->partition_cnt == 1;
}

/* Whether the command is a change that a user can request. */
static bool is_user_change(const struct metadata *md, const struct metadata_cmd *cmd)
{
	const struct metadata_topic *t;

	switch (cmd->kind) {
	case METADATA_NOOP:
	case METADATA_NEW_GATEWAYS:
	case METADATA_VERSION:
	case METADATA_BROKER:
	case METADATA_CREATE_INTERNAL:
	case METADATA_JOIN:
	case METADATA_DOWN:
	case METADATA_MEMBERS:
	case METADATA_INSYNC:
	case METADATA_SPREAD:
	case METADATA_TIER:
	case METADATA_STATIC_SETTINGS:
		return false;
	case METADATA_CONFIG:
		t = metadata_catalog_topic(md, cmd->topic_id);
		return t && !t->is_internal;
	case METADATA_LEAD:
		return cmd->actor.is_known;
	case METADATA_LINK:
		return cmd->link.action <= LINK_SET_STATE || cmd->link.action == LINK_BEGIN ||
		       cmd->link.action == LINK_DEMOTE;
	case METADATA_ERASE:
		return cmd->erasure.action == ERASURE_BEGIN;
	case METADATA_ASSIGN:
		return cmd->assign_cnt;
	case METADATA_BALANCE:
		return cmd->action == BALANCE_START || cmd->action == BALANCE_CANCEL ||
		       cmd->action == BALANCE_SHARD;
	case METADATA_AUDIT:
		return cmd->audit.action == AUDIT_START ? !md->audit.is_on
							: cmd->audit.action == AUDIT_DELETE_RECORDS;
	default:
		return true;
	}
}

bool metadata_is_audited(const struct metadata *md, const struct metadata_cmd *cmd)
{
	bool starts = cmd->kind == METADATA_ACCESS ||
		      (cmd->kind == METADATA_AUDIT && cmd->audit.action == AUDIT_START);

	return (md->audit.is_on || starts) && is_user_change(md, cmd);
}

/* Whether an administrator may need the command to make the audit topic writable again. */
static bool is_repair(const struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_assign a;

	if (cmd->kind == METADATA_ASSIGN && cmd->assign_cnt == 1) {
		metadata_get_assign(cmd, 0, &a);
		return metadata_is_audit_topic(md, a.topic_id);
	}
	if (cmd->kind == METADATA_LEAD || cmd->kind == METADATA_ELECT ||
	    cmd->kind == METADATA_CONFIG)
		return metadata_is_audit_topic(md, cmd->topic_id);
	/* The limit on the number of topics may be what prevents its creation. */
	if (cmd->kind == METADATA_DELETE || cmd->kind == METADATA_TRASH)
		return !has_topic(md);
	/* The trash may fill the disk of the audit topic. */
	if (cmd->kind == METADATA_PURGE)
		return true;
	return cmd->kind == METADATA_ADD || cmd->kind == METADATA_DRAIN ||
	       cmd->kind == METADATA_REMOVE;
}

static int check_space(const struct metadata *md, const struct metadata_cmd *cmd,
		       char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t = metadata_catalog_topic(md, md->audit.topic_id);
	bool is_admin = cmd->actor.is_known && (!cmd->actor.uid || (t && cmd->actor.uid == t->uid));

	if (md->audit.outbox.weight < AUDIT_OUTBOX_WEIGHT_MAX << is_admin ||
	    !metadata_is_audited(md, cmd) || is_repair(md, cmd))
		return 0;
	return sentence_fail(
		ret_message, -ENOSPC,
		"the change cannot be audited: %u records are waiting for the topic %s, "
		"which must be online and have enough in-sync replicas",
		md->audit.outbox.cnt, t ? t->name : AUDIT_TOPIC);
}

/* Whether the writer of the audit topic can work with the setting. */
static bool is_harmless(const struct setting_change *c)
{
	switch (c->setting) {
	case TOPIC_NUM_PARTITIONS:
		return c->num == 1;
	case TOPIC_CLEANUP_POLICY:
		return !c->reset && c->num == CLEANUP_DELETE;
	case TOPIC_TIMESTAMP_TYPE:
		return !c->reset && c->num == TIMESTAMP_CREATE;
	case TOPIC_SCHEMA:
		return c->reset || !c->text_len;
	case TOPIC_REMOTE_STORAGE:
		return c->reset || !c->num;
	default:
		return true;
	}
}

static int check_topic_change(const struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	if (cmd->kind != METADATA_CONFIG)
		return sentence_fail(ret_message, -EPERM,
				     "the audit topic cannot be deleted, and its owner and "
				     "mode are fixed; grant access with an ACL");
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		if (is_harmless(&cmd->changes[i]))
			continue;
		return sentence_fail(ret_message, -EPERM,
				     "%s cannot be changed for the audit topic",
				     topic_settings[cmd->changes[i].setting].name);
	}
	return 0;
}

static int check_action(const struct metadata *md, const struct audit_change *change,
			char ret_message[SENTENCE_MAX])
{
	const struct audit_outbox *o = &md->audit.outbox;
	struct audit_deletion d;

	if (change->action == AUDIT_DENY)
		return sentence_fail(ret_message, -EACCES,
				     "the certificate of this client-only mount does not "
				     "permit the change, or the controller has "
				     "delete.topic.enable=false");
	if (change->action == AUDIT_TRIM && change->end_seq > audit_outbox_seq(o, o->cnt))
		return sentence_refuse(ret_message, "there is no such audit record");
	for (unsigned i = 0; i < change->deletion_cnt; i++) {
		audit_get_deletion(change, i, &d);
		if (metadata_catalog_topic(md, d.topic_id))
			continue;
		return sentence_fail(ret_message, -ENOENT, "the topic no longer exists");
	}
	return 0;
}

int metadata_check_audit(const struct metadata *md, const struct metadata_cmd *cmd,
			 char ret_message[SENTENCE_MAX])
{
	int err = 0;

	if (cmd->kind == METADATA_AUDIT)
		err = check_action(md, &cmd->audit, ret_message);
	else if ((cmd->kind == METADATA_DELETE || cmd->kind == METADATA_TRASH ||
		  cmd->kind == METADATA_CONFIG || cmd->kind == METADATA_PERMS) &&
		 metadata_is_audit_topic(md, cmd->topic_id))
		err = check_topic_change(cmd, ret_message);
	return err ? err : check_space(md, cmd, ret_message);
}

void metadata_move_audit(struct metadata *md, const struct metadata_cmd *cmd, size_t cmd_len)
{
	if (metadata_is_audited(md, cmd)) {
		md->audit.is_on = true;
		metadata_put_audit_records(md, cmd, cmd_len);
	} else if (metadata_creates_audit_topic(md, cmd)) {
		memcpy(md->audit.topic_id, cmd->topic_id, 16);
	} else if (cmd->kind == METADATA_AUDIT && cmd->audit.action == AUDIT_TRIM) {
		audit_outbox_trim(&md->audit.outbox, cmd->audit.end_seq);
	}
}

void metadata_put_audit(struct buf *out, const struct metadata *md)
{
	buf_put(out, md->audit.topic_id, 16);
	audit_outbox_encode(&md->audit.outbox, out);
}

int metadata_get_audit(struct cursor *c, struct metadata *md)
{
	const struct metadata_topic *t;

	md->audit.is_on = true;
	cur_copy(c, 16, md->audit.topic_id);
	audit_outbox_decode(c, &md->audit.outbox);
	t = metadata_catalog_topic(md, md->audit.topic_id);
	return c->err || (has_topic(md) && (!t || t->partition_cnt != 1)) ? -EBADMSG : 0;
}

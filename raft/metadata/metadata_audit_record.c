/*
 * Writes the audit records of a command as JSON; docs/operations/audit.md describes the fields.
 * It runs before the command is applied, so it still finds the name of a topic or a user that the
 * command removes.
 *
 * The wording may change between releases, but the number of records of a command must not.
 */
#include "lib/base/rfc3339.h"
#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"
#include "raft/metadata/access/users.h"
#include "raft/metadata/metadata_state.h"

#include <inttypes.h>

struct writer {
	struct metadata *md;
	const struct metadata_cmd *cmd;
	size_t cmd_len; /* 0 once a record has been charged for it */
	struct buf text, scratch;
};

/* ---- JSON ---- */

static void put_key(struct writer *w, const char *key)
{
	bool is_first = w->text.err || w->text.data[w->text.len - 1] == '{';

	buf_printf(&w->text, "%s\"%s\":", is_first ? "" : ",", key);
}

static void put_number(struct writer *w, const char *key, int64_t value)
{
	put_key(w, key);
	buf_printf(&w->text, "%" PRId64, value);
}

static void put_bytes(struct writer *w, const char *key, const void *data, size_t len)
{
	put_key(w, key);
	if (data)
		json_put_string(&w->text, data, len);
	else
		buf_put_str(&w->text, "null");
}

/* NULL becomes null. */
static void put_text(struct writer *w, const char *key, const char *text)
{
	put_bytes(w, key, text, text ? strlen(text) : 0);
}

static void put_actor(struct writer *w)
{
	const struct metadata_actor *actor = &w->cmd->actor;
	const struct access_user *user = access_user_find_uid(&w->md->access, actor->uid);

	if (!actor->is_known) {
		buf_put_str(&w->text, ",\"uid\":null,\"user\":null");
		return;
	}
	put_number(w, "uid", actor->uid);
	put_text(w, "user", user ? user->name : actor->uid ? NULL : "root");
}

/* A negative timestamp would tell the log to use its own clock. */
static int64_t time_of(const struct writer *w)
{
	return MAX(w->cmd->time_ms, (int64_t)0);
}

/* Starts a record. The details follow. */
static void begin(struct writer *w, const char *action, const char *resource)
{
	const struct audit_outbox *o = &w->md->audit.outbox;
	char time[RFC3339_LEN + 1];

	rfc3339_encode(time_of(w), time);
	buf_reset(&w->text);
	buf_printf(&w->text, "{\"seq\":%" PRIu64, audit_outbox_seq(o, o->cnt));
	put_text(w, "time", time);
	put_actor(w);
	put_text(w, "action", action);
	put_text(w, "resource", resource);
	buf_put_str(&w->text, ",\"details\":{");
}

static void end(struct writer *w)
{
	buf_put_str(&w->text, "}}");
	/* As everywhere in metadata_apply(), a lack of memory stops the process. */
	ASSERT(!w->text.err && !w->scratch.err);
	audit_outbox_put(&w->md->audit.outbox, time_of(w),
			 AUDIT_RECORD_WEIGHT + (uint32_t)w->cmd_len, w->text.data,
			 (uint32_t)w->text.len);
	w->cmd_len = 0;
}

/* ---- Details ---- */

static void put_perms(struct writer *w, unsigned mask)
{
	if (mask & METADATA_UID)
		put_number(w, "owner", w->cmd->uid);
	if (mask & METADATA_GID)
		put_number(w, "group", w->cmd->gid);
	if (!(mask & METADATA_MODE))
		return;
	put_key(w, "mode");
	buf_printf(&w->text, "\"%04o\"", w->cmd->mode);
}

/* A text, or the spelling of another value, takes precedence over the number. */
static void put_setting(struct writer *w, const struct setting *s, bool is_reset, int64_t num,
			struct word text)
{
	size_t name_len = strlen(s->name) + 1;

	if (is_reset) {
		put_text(w, s->name, NULL);
	} else if (text.len || s->type == SETTING_TEXT) {
		put_bytes(w, s->name, text.len ? text.text : "", text.len);
	} else {
		buf_reset(&w->scratch);
		setting_print(s, num, NULL, &w->scratch);
		ASSERT(!w->scratch.err);
		put_bytes(w, s->name, w->scratch.data + name_len, w->scratch.len - name_len - 1);
	}
}

static void put_settings(struct writer *w)
{
	const struct metadata_cmd *cmd = w->cmd;

	put_key(w, "settings");
	buf_put_u8(&w->text, '{');
	for (const struct setting_change *c = cmd->changes; c < cmd->changes + cmd->change_cnt; c++)
		put_setting(w, &topic_settings[c->setting], c->reset, c->num,
			    (struct word){ c->text, c->text_len });
	for (unsigned i = 0; i < cmd->group_change_cnt; i++) {
		const struct setting_change *c = &cmd->group_changes[i];

		put_setting(w, &group_setting_table[c->setting], c->reset, c->num,
			    (struct word){ c->text, c->text_len });
	}
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		struct setting s = override_setting(i);

		if (cmd->override_mask >> i & 1)
			put_setting(w, &s, !(cmd->overrides.set >> i & 1), cmd->overrides.values[i],
				    (struct word){ 0 });
	}
	buf_put_u8(&w->text, '}');
}

static void put_registry_settings(struct writer *w, unsigned mask)
{
	static const char *const levels[METADATA_COMPATIBILITY_MAX + 1] = { "none",
									    "backward",
									    "forward",
									    "full",
									    "backward_transitive",
									    "forward_transitive",
									    "full_transitive",
									    NULL };
	static const char *const modes[] = { NULL, "readwrite", "readonly", "readonly_override",
					     "import" };
	static const char *const booleans[] = { NULL, "false", "true" };

	put_key(w, "settings");
	buf_put_u8(&w->text, '{');
	if (mask & SUBJECT_SET_COMPATIBILITY)
		put_text(w, "compatibility", levels[w->cmd->compatibility]);
	if (mask & SUBJECT_SET_MODE)
		put_text(w, "mode", modes[w->cmd->subject_mode]);
	if (mask & SUBJECT_SET_NORMALIZE)
		put_text(w, "normalize", booleans[w->cmd->normalize]);
	buf_put_u8(&w->text, '}');
}

static void put_replicas(struct writer *w, const struct metadata_assign *a)
{
	put_number(w, "partition", a->partition);
	put_key(w, "replicas");
	buf_put_u8(&w->text, '[');
	for (unsigned i = 0; i < FACTOR_MAX && a->nodes[i]; i++)
		buf_printf(&w->text, "%s%u", i ? "," : "", a->nodes[i]);
	buf_put_u8(&w->text, ']');
}

/* METADATA_ELECT also moves the leadership of a working partition to its preferred replica. */
static bool is_unclean(const struct writer *w)
{
	const struct metadata_topic *t = metadata_catalog_topic(w->md, w->cmd->topic_id);

	return w->cmd->kind == METADATA_ELECT && t && !t->partitions[w->cmd->partition].leader;
}

static void put_schema_version(struct writer *w)
{
	const struct metadata_cmd *cmd = w->cmd;

	for (uint32_t i = 0; cmd->kind == METADATA_SCHEMA_PURGE && i < w->md->deleted_cnt; i++)
		if (w->md->deleted[i].serial == cmd->deleted_serial)
			put_number(w, "version", w->md->deleted[i].schema->version);
	if (cmd->kind != METADATA_SCHEMA_PURGE && cmd->schema_version)
		put_number(w, "version", cmd->schema_version);
}

static void put_details(struct writer *w)
{
	const struct metadata_cmd *cmd = w->cmd;

	switch (cmd->kind) {
	case METADATA_CREATE:
	case METADATA_CREATE_SET:
		put_number(w, "partitions", cmd->partition_cnt);
		put_perms(w, METADATA_UID | METADATA_GID | METADATA_MODE);
		put_settings(w);
		break;
	case METADATA_GROUP_CREATE:
	case METADATA_SUBJECT_CREATE:
		put_perms(w, METADATA_UID | METADATA_GID | METADATA_MODE);
		break;
	case METADATA_PERMS:
	case METADATA_GROUP_PERMS:
	case METADATA_SUBJECT_PERMS:
		put_perms(w, cmd->perms_mask);
		break;
	case METADATA_CONFIG:
	case METADATA_GROUP_CONFIG:
	case METADATA_OVERRIDES:
		if (cmd->node)
			put_number(w, "broker", cmd->node);
		put_settings(w);
		break;
	case METADATA_SUBJECT_CONFIG:
		put_registry_settings(w, SUBJECT_SET_COMPATIBILITY);
		break;
	case METADATA_REGISTRY_CONFIG:
		put_registry_settings(w, cmd->config_mask);
		break;
	case METADATA_LEAD:
	case METADATA_ELECT:
		put_number(w, "partition", cmd->partition);
		put_number(w, "leader", cmd->node);
		put_key(w, "unclean");
		buf_put_str(&w->text, is_unclean(w) ? "true" : "false");
		break;
	case METADATA_ADD:
		put_text(w, "address", cmd->address);
		__attribute__((fallthrough));
	case METADATA_DRAIN:
	case METADATA_REMOVE:
		put_number(w, "broker", cmd->node);
		break;
	case METADATA_LINK:
		if (cmd->link.action == LINK_DEMOTE)
			put_bytes(w, "command", "demote", strlen("demote"));
		else if (cmd->link.action > LINK_DELETE)
			put_bytes(w, cmd->link.action == LINK_CONFIGURE ? "settings" : "command",
				  cmd->link.text.text, cmd->link.text.len);
		break;
	case METADATA_ERASE:
		put_number(w, "partition", cmd->partition);
		put_number(w, "tombstone", cmd->erasure.key.end);
		break;
	default:
		put_schema_version(w);
		break;
	}
}

/* ---- Records ---- */

static const char *action_of(const struct metadata_cmd *cmd)
{
	static const char *const actions[METADATA_KIND_LAST + 1] = {
		[METADATA_CREATE] = "topic.create",
		[METADATA_CREATE_SET] = "topic.create",
		[METADATA_DELETE] = "topic.delete",
		[METADATA_CONFIG] = "topic.config",
		[METADATA_PERMS] = "topic.permissions",
		[METADATA_LEAD] = "topic.elect",
		[METADATA_ELECT] = "topic.elect",
		[METADATA_GROUP_CREATE] = "group.create",
		[METADATA_GROUP_DELETE] = "group.delete",
		[METADATA_GROUP_CONFIG] = "group.config",
		[METADATA_GROUP_PERMS] = "group.permissions",
		[METADATA_SUBJECT_CREATE] = "subject.create",
		[METADATA_SUBJECT_DELETE] = "subject.delete",
		[METADATA_SUBJECT_CONFIG] = "subject.config",
		[METADATA_REGISTRY_CONFIG] = "subject.config",
		[METADATA_SUBJECT_PERMS] = "subject.permissions",
		[METADATA_SCHEMA_PUT] = "schema.register",
		[METADATA_SCHEMA_IMPORT] = "schema.register",
		[METADATA_SCHEMA_REGISTER] = "schema.register",
		[METADATA_SCHEMA_CONTRACT] = "schema.register",
		[METADATA_SCHEMA_AMEND] = "schema.amend",
		[METADATA_SCHEMA_SOFT_DELETE] = "schema.delete",
		[METADATA_SCHEMA_DELETE] = "schema.purge",
		[METADATA_SCHEMA_PURGE] = "schema.purge",
		[METADATA_OVERRIDES] = "broker.config",
		[METADATA_ADD] = "broker.add",
		[METADATA_DRAIN] = "broker.drain",
		[METADATA_REMOVE] = "broker.remove",
		[METADATA_AUDIT] = "audit.start",
		[METADATA_TRASH] = "topic.delete",
		[METADATA_RESTORE] = "topic.restore",
		[METADATA_PURGE] = "topic.purge",
		[METADATA_ERASE] = "topic.erase",
		[METADATA_GROUP_TRASH] = "group.delete",
		[METADATA_GROUP_RESTORE] = "group.restore",
		[METADATA_GROUP_PURGE] = "group.purge",
	};

	if (cmd->kind == METADATA_REGISTRY_CONFIG && !*cmd->name)
		return "registry.config";
	if (cmd->kind == METADATA_BALANCE)
		return cmd->action == BALANCE_START    ? "cluster.rebalance"
		       : cmd->action == BALANCE_CANCEL ? "cluster.cancel-rebalance"
						       : "cluster.spread";
	if (cmd->kind == METADATA_LINK)
		return cmd->link.action == LINK_CREATE	    ? "link.create"
		       : cmd->link.action == LINK_DELETE    ? "link.delete"
		       : cmd->link.action == LINK_CONFIGURE ? "link.config"
							    : "link.control";
	ASSERT(actions[cmd->kind]);
	return actions[cmd->kind];
}

static const char *topic_name(const struct writer *w, const uint8_t id[16])
{
	const struct metadata_topic *t = metadata_catalog_topic(w->md, id);

	return t ? t->name : NULL;
}

/* NULL for the cluster as a whole. */
static const char *resource_of(const struct writer *w)
{
	const struct catalog_entry *group = catalog_find_id(&w->md->groups, w->cmd->group_id);

	if (*w->cmd->name && strcmp(w->cmd->name, METADATA_EVICTION) != 0)
		return w->cmd->name;
	return group ? CONTAINER_OF(group, struct metadata_group, entry)->name
		     : topic_name(w, w->cmd->topic_id);
}

static void put_assignments(struct writer *w, const char *resource)
{
	struct metadata_assign a;

	for (unsigned i = 0; i < w->cmd->assign_cnt; i++) {
		metadata_get_assign(w->cmd, i, &a);
		begin(w, "topic.assign", resource ? resource : topic_name(w, a.topic_id));
		put_replicas(w, &a);
		end(w);
	}
}

static void put_deletions(struct writer *w)
{
	struct audit_deletion d;

	for (unsigned i = 0; i < w->cmd->audit.deletion_cnt; i++) {
		audit_get_deletion(&w->cmd->audit, i, &d);
		begin(w, "topic.delete-records", topic_name(w, d.topic_id));
		put_number(w, "partition", d.partition);
		put_number(w, "before", d.offset);
		end(w);
	}
}

static void put_access(struct writer *w)
{
	static const char *const actions[ACCESS_TABLE_CNT] = {
		[ACCESS_USERS] = "user.change",
		[ACCESS_ACLS] = "acl.change",
		[ACCESS_QUOTAS] = "quota.change",
	};
	struct cursor sections, changes;
	unsigned table;

	cur_init(&sections, w->cmd->access, w->cmd->access_len);
	while (access_next_section(&sections, &table, &changes)) {
		buf_reset(&w->scratch);
		access_ops(table)->describe(changes, &w->scratch);
		ASSERT(!w->scratch.err);
		for (struct word rest = word_of_buf(&w->scratch); rest.len;) {
			struct word line = word_take_item(&rest, '\n');

			begin(w, actions[table], access_ops(table)->name);
			put_bytes(w, "entry", line.text, line.len);
			end(w);
		}
	}
}

void metadata_put_audit_records(struct metadata *md, const struct metadata_cmd *cmd, size_t cmd_len)
{
	struct writer w = { .md = md, .cmd = cmd, .cmd_len = cmd_len };

	if (cmd->kind == METADATA_ACCESS) {
		put_access(&w);
	} else if (cmd->kind == METADATA_AUDIT && cmd->audit.action == AUDIT_DELETE_RECORDS) {
		put_deletions(&w);
	} else if (cmd->kind == METADATA_ASSIGN) {
		put_assignments(&w, NULL);
	} else {
		begin(&w, action_of(cmd), resource_of(&w));
		put_details(&w);
		end(&w);
		if (cmd->kind != METADATA_BALANCE)
			put_assignments(&w, resource_of(&w));
	}
	buf_fini(&w.text);
	buf_fini(&w.scratch);
}

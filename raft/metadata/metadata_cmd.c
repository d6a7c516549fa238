#include "raft/metadata/metadata_cmd.h"

#include <errno.h>

void metadata_put_change(struct buf *out, const struct setting_rules *rules,
			 const struct setting_change *change)
{
	PRE(change->setting < rules->cnt);
	buf_put_word8(out, word_of(rules->table[change->setting].name));
	buf_put_u8(out, change->reset);
	buf_put_le64(out, (uint64_t)change->num);
	buf_put_word16(out, (struct word){ change->text, change->reset ? 0 : change->text_len });
}

int metadata_get_change(struct cursor *c, const struct setting_rules *rules,
			struct setting_change *ret)
{
	char name[METADATA_STR_MAX + 1];
	uint8_t reset;
	int idx;

	metadata_get_str(c, METADATA_STR_MAX, name);
	idx = setting_find(rules->table, rules->cnt, name, strlen(name));
	reset = cur_get_u8(c);
	ret->setting = (unsigned)idx;
	ret->reset = reset != 0;
	ret->num = (int64_t)cur_get_le64(c);
	ret->text_len = cur_get_le16(c);
	ret->text = cur_get(c, ret->text_len);
	if (reset > 1)
		c->err = -EBADMSG;
	return c->err ?: idx < 0 ? -EPROTONOSUPPORT : 0;
}

static void put_broker(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_le32(out, cmd->node);
	buf_put(out, cmd->directory_id, 16);
	buf_put_le64(out, cmd->incarnation);
	buf_put_word8(out, word_of(cmd->address));
	buf_put_word8(out, word_of(cmd->rack));
	if (cmd->kind == METADATA_JOIN)
		buf_put_u8(out, cmd->may_have_lost);
}

static void put_owner(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_le32(out, cmd->uid);
	buf_put_le32(out, cmd->gid);
	buf_put_le16(out, cmd->mode);
}

static void put_changes(struct buf *out, const struct setting_rules *rules,
			const struct setting_change *changes, unsigned cnt)
{
	PRE(cnt <= rules->cnt);
	buf_put_u8(out, (uint8_t)cnt);
	for (unsigned i = 0; i < cnt; i++)
		metadata_put_change(out, rules, &changes[i]);
}

static bool has_id(enum metadata_kind kind)
{
	switch (kind) {
	case METADATA_NOOP:
	case METADATA_NEW_GATEWAYS:
	case METADATA_BROKER:
	case METADATA_JOIN:
	case METADATA_DOWN:
	case METADATA_MEMBERS:
	case METADATA_INSYNC:
	case METADATA_ASSIGN:
	case METADATA_ADD:
	case METADATA_DRAIN:
	case METADATA_REMOVE:
	case METADATA_OVERRIDES:
	case METADATA_BALANCE:
	case METADATA_ACCESS:
	case METADATA_AUDIT:
	case METADATA_LINK:
	case METADATA_VERSION:
	case METADATA_STATIC_SETTINGS:
		return false;
	default:
		return !metadata_kind_is_subject(kind);
	}
}

static void put_subject(struct buf *out, const struct metadata_cmd *cmd)
{
	if (cmd->kind == METADATA_SUBJECT_CREATE)
		put_owner(out, cmd);
	buf_put_word8(out, word_of(cmd->name));
	if (cmd->kind == METADATA_SUBJECT_CONFIG)
		buf_put_u8(out, cmd->compatibility);
	if (cmd->kind == METADATA_SUBJECT_PERMS) {
		buf_put_u8(out, cmd->perms_mask);
		put_owner(out, cmd);
	}
	if (cmd->kind == METADATA_REGISTRY_CONFIG) {
		buf_put_u8(out, cmd->config_mask);
		buf_put_u8(out, cmd->compatibility);
		buf_put_u8(out, cmd->subject_mode);
		buf_put_u8(out, cmd->normalize);
		return;
	}
	if (cmd->kind == METADATA_SCHEMA_PURGE)
		buf_put_le64(out, cmd->deleted_serial);
	else if (cmd->kind >= METADATA_SCHEMA_PUT)
		buf_put_le32(out, cmd->schema_version);
	if (!metadata_kind_has_schema(cmd->kind))
		return;
	buf_put_le32(out, cmd->before_id);
	buf_put_u8(out, cmd->format);
	buf_put_le32(out, cmd->schema_len);
	buf_put(out, cmd->schema, cmd->schema_len);
	if (cmd->kind != METADATA_SCHEMA_PUT)
		buf_put_le32(out, cmd->schema_id);
	if (!metadata_kind_has_references(cmd->kind))
		return;
	buf_put_le32(out, cmd->equal_id);
	buf_put_le64(out, cmd->equal_hash);
	buf_put_le32(out, cmd->references_len);
	buf_put(out, cmd->references, cmd->references_len);
}

static void put_contract(struct buf *out, const struct metadata_cmd *cmd)
{
	put_subject(out, cmd);
	if (cmd->kind == METADATA_SCHEMA_AMEND) {
		buf_put_le32(out, cmd->schema_id);
		buf_put_le64(out, cmd->equal_hash);
	}
	buf_put_le32(out, cmd->contract_len);
	buf_put(out, cmd->contract, cmd->contract_len);
}

static void put_assignments(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_le16(out, cmd->assign_cnt);
	buf_put(out, cmd->assign, (size_t)cmd->assign_cnt * METADATA_ASSIGN_LEN);
}

static void get_assignments(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->assign_cnt = cur_get_le16(c);
	cmd->assign = cur_get(c, (size_t)cmd->assign_cnt * METADATA_ASSIGN_LEN);
}

static void put_balance(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_u8(out, (uint8_t)cmd->action);
	buf_put_le64(out, cmd->run);
	buf_put_le32(out, cmd->left_cnt);
	put_assignments(out, cmd);
}

static int get_balance(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->action = (enum balance_action)cur_get_u8(c);
	cmd->run = cur_get_le64(c);
	cmd->left_cnt = cur_get_le32(c);
	get_assignments(c, cmd);
	return cmd->action > BALANCE_SHARD ? -EPROTONOSUPPORT : 0;
}

static void put_link(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_word8(out, word_of(cmd->name));
	buf_put_le32(out, cmd->uid);
	buf_put_le32(out, cmd->gid);
	link_change_encode(&cmd->link, out);
}

static int get_link(struct cursor *c, struct metadata_cmd *cmd)
{
	metadata_get_str(c, TOPIC_NAME_MAX, cmd->name);
	cmd->uid = cur_get_le32(c);
	cmd->gid = cur_get_le32(c);
	return link_change_decode(c, &cmd->link);
}

static bool can_assign(enum metadata_kind kind)
{
	return kind == METADATA_CONFIG || kind == METADATA_CREATE_SET;
}

static bool has_settings(enum metadata_kind kind)
{
	return can_assign(kind) || kind == METADATA_CREATE_INTERNAL;
}

/* Whether the command requires wire version 8. */
static bool metadata_cmd_is_extended(const struct metadata_cmd *cmd)
{
	if (!has_settings(cmd->kind))
		return cmd->kind == METADATA_OVERRIDES;
	if (cmd->needs_majority)
		return true;
	for (unsigned i = 0; i < cmd->change_cnt; i++)
		if (topic_change_is_extended(&cmd->changes[i]))
			return true;
	return can_assign(cmd->kind) && (cmd->basis || cmd->assign_cnt || cmd->needs_live);
}

/* Whether the command has the flag METADATA_CMD_NEW_COMPRESSION. */
static bool metadata_cmd_has_new_compression(const struct metadata_cmd *cmd)
{
	if (cmd->kind == METADATA_BROKER || cmd->kind == METADATA_JOIN)
		return cmd->defaults_to_producer;
	for (unsigned i = 0; has_settings(cmd->kind) && i < cmd->change_cnt; i++)
		if (topic_change_has_new_compression(&cmd->changes[i]))
			return true;
	return cmd->kind == METADATA_OVERRIDES && overrides_have_new_compression(&cmd->overrides);
}

static uint8_t version_of(const struct metadata_cmd *cmd)
{
	if (cmd->needs_majority && has_settings(cmd->kind))
		return METADATA_CMD_VERSION_MAJORITY;
	if (cmd->needs_live && can_assign(cmd->kind))
		return METADATA_CMD_VERSION_LIVE;
	return metadata_cmd_is_extended(cmd) ? METADATA_CMD_VERSION_EXTENDED : METADATA_CMD_VERSION;
}

/* Commands of clusters. */
static void put_cluster(struct buf *out, const struct metadata_cmd *cmd)
{
	switch (cmd->kind) {
	case METADATA_MEMBERS:
		metadata_put_members(out, &cmd->members);
		break;
	case METADATA_ASSIGN:
		put_assignments(out, cmd);
		break;
	case METADATA_LEAD:
	case METADATA_ELECT:
	case METADATA_SPREAD:
		buf_put_le32(out, cmd->partition);
		buf_put_le32(out, cmd->version);
		buf_put_le32(out, cmd->node);
		break;
	default:
		buf_put_le32(out, cmd->node);
		break;
	}
	if (cmd->kind == METADATA_DOWN)
		buf_put_le64(out, cmd->incarnation);
	if (cmd->kind == METADATA_ADD)
		buf_put_word8(out, word_of(cmd->address));
	if (cmd->kind != METADATA_INSYNC)
		return;
	buf_put_le16(out, cmd->insync_cnt);
	buf_put(out, cmd->insync, cmd->insync_cnt * METADATA_INSYNC_LEN);
}

static void put_overrides(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_le32(out, cmd->node);
	if (cmd->kind == METADATA_OVERRIDES) {
		buf_put_le64(out, cmd->basis);
		overrides_put_mask(cmd->override_mask, out);
	}
	overrides_encode(&cmd->overrides, out);
}

static void put_create(struct buf *out, const struct metadata_cmd *cmd)
{
	if (cmd->kind != METADATA_GROUP_CREATE)
		buf_put_le32(out, cmd->partition_cnt);
	put_owner(out, cmd);
	buf_put_word8(out, word_of(cmd->name));
	if (has_settings(cmd->kind))
		put_changes(out, &topic_rules, cmd->changes, cmd->change_cnt);
}

static void put_trash(struct buf *out, const struct metadata_cmd *cmd)
{
	buf_put_le64(out, cmd->life);
	buf_put_word8(out, word_of(cmd->name));
}

static void put_payload(struct buf *out, const struct metadata_cmd *cmd)
{
	switch (cmd->kind) {
	case METADATA_NOOP:
	case METADATA_NEW_GATEWAYS:
	case METADATA_DELETE:
	case METADATA_GROUP_DELETE:
		break;
	case METADATA_BROKER:
	case METADATA_JOIN:
		put_broker(out, cmd);
		break;
	case METADATA_CREATE:
	case METADATA_CREATE_INTERNAL ... METADATA_CREATE_SET:
	case METADATA_GROUP_CREATE:
		put_create(out, cmd);
		break;
	case METADATA_CONFIG:
		put_changes(out, &topic_rules, cmd->changes, cmd->change_cnt);
		break;
	case METADATA_GROUP_CONFIG:
		put_changes(out, &group_rules, cmd->group_changes, cmd->group_change_cnt);
		break;
	case METADATA_PERMS:
	case METADATA_GROUP_PERMS:
		buf_put_u8(out, cmd->perms_mask);
		put_owner(out, cmd);
		break;
	case METADATA_DOWN ... METADATA_REMOVE:
	case METADATA_SPREAD:
		put_cluster(out, cmd);
		break;
	case METADATA_SUBJECT_CREATE ... METADATA_SCHEMA_IMPORT:
	case METADATA_SCHEMA_REGISTER:
	case METADATA_REGISTRY_CONFIG:
		put_subject(out, cmd);
		break;
	case METADATA_OVERRIDES:
	case METADATA_STATIC_SETTINGS:
		put_overrides(out, cmd);
		break;
	case METADATA_BALANCE:
		put_balance(out, cmd);
		break;
	case METADATA_TIER:
		tier_change_encode(cmd, out);
		break;
	case METADATA_ERASE:
		erasure_change_encode(cmd, out);
		break;
	case METADATA_ACCESS:
		buf_put_word32(out, (struct word){ (const char *)cmd->access, cmd->access_len });
		break;
	case METADATA_AUDIT:
		audit_change_encode(&cmd->audit, out);
		break;
	case METADATA_LINK:
		put_link(out, cmd);
		break;
	case METADATA_SCHEMA_CONTRACT ... METADATA_SCHEMA_AMEND:
		put_contract(out, cmd);
		break;
	case METADATA_VERSION:
		node_version_encode(&cmd->upgrade, out);
		break;
	case METADATA_TRASH ... METADATA_GROUP_PURGE:
		put_trash(out, cmd);
		break;
	}
}

void metadata_cmd_encode(const struct metadata_cmd *cmd, struct buf *out)
{
	bool is_extended = metadata_cmd_is_extended(cmd);
	uint8_t flags = cmd->actor.is_known ? METADATA_CMD_HAS_ACTOR : 0;

	if (metadata_cmd_has_new_compression(cmd))
		flags |= METADATA_CMD_NEW_COMPRESSION;
	if (cmd->revision)
		flags |= METADATA_CMD_REVISION;
	if (metadata_cmd_creates_mirror(cmd))
		flags |= METADATA_CMD_MIRROR;
	if (cmd->kind == METADATA_JOIN ? cmd->has_synced : cmd->uses_shares)
		flags |= METADATA_CMD_SHARES;
	buf_put_u8(out, version_of(cmd) | flags);
	buf_put_u8(out, (uint8_t)cmd->kind);
	buf_put(out, cmd->origin.directory_id, 16);
	buf_put_le64(out, cmd->origin.incarnation);
	buf_put_le64(out, cmd->origin.number);
	buf_put_le64(out, (uint64_t)cmd->time_ms);
	if (cmd->actor.is_known)
		buf_put_le32(out, cmd->actor.uid);
	if (cmd->revision)
		buf_put_le64(out, cmd->revision);
	if (has_id(cmd->kind))
		buf_put(out, metadata_cmd_id(cmd), 16);
	put_payload(out, cmd);
	if (is_extended && can_assign(cmd->kind)) {
		buf_put_le64(out, cmd->basis);
		put_assignments(out, cmd);
	}
	if (flags & METADATA_CMD_MIRROR)
		link_change_encode(&cmd->link, out);
}

static int get_changes(struct cursor *c, const struct setting_rules *rules,
		       struct setting_change *ret_changes, unsigned *ret_cnt)
{
	unsigned cnt = cur_get_u8(c);
	int err = cnt > rules->cnt ? -EBADMSG : 0;

	for (unsigned i = 0; i < cnt && !err; i++)
		err = metadata_get_change(c, rules, &ret_changes[i]);
	*ret_cnt = cnt;
	return err;
}

static void get_owner(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->uid = cur_get_le32(c);
	cmd->gid = cur_get_le32(c);
	cmd->mode = cur_get_le16(c);
}

static int get_broker(struct cursor *c, struct metadata_cmd *cmd)
{
	uint8_t flags;

	cmd->node = cur_get_le32(c);
	cur_copy(c, 16, cmd->directory_id);
	cmd->incarnation = cur_get_le64(c);
	metadata_get_str(c, METADATA_STR_MAX, cmd->address);
	metadata_get_str(c, METADATA_STR_MAX, cmd->rack);
	if (cmd->kind == METADATA_BROKER)
		return 0;
	flags = cur_get_u8(c);
	cmd->may_have_lost = flags & 1;
	return flags > 1 ? -EPROTONOSUPPORT : 0;
}

static int get_insync(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->node = cur_get_le32(c);
	cmd->insync_cnt = cur_get_le16(c);
	cmd->insync = cur_get(c, cmd->insync_cnt * METADATA_INSYNC_LEN);
	if (c->err)
		return -EBADMSG;
	for (unsigned i = 0; i < cmd->insync_cnt; i++)
		if (cmd->insync[(i + 1) * METADATA_INSYNC_LEN - 1] > METADATA_INSYNC_QUORUM)
			return -EPROTONOSUPPORT;
	return 0;
}

static int get_subject(struct cursor *c, struct metadata_cmd *cmd)
{
	unsigned format_max = METADATA_FORMAT_PUT_MAX;

	if (cmd->kind == METADATA_SUBJECT_CREATE)
		get_owner(c, cmd);
	metadata_get_str(c, TOPIC_NAME_MAX, cmd->name);
	if (cmd->kind == METADATA_SUBJECT_CONFIG)
		cmd->compatibility = cur_get_u8(c);
	if (cmd->kind == METADATA_SUBJECT_PERMS) {
		cmd->perms_mask = cur_get_u8(c);
		get_owner(c, cmd);
	}
	if (cmd->compatibility > METADATA_COMPATIBILITY_MAX)
		return -EPROTONOSUPPORT;
	if (cmd->kind == METADATA_SCHEMA_PURGE)
		cmd->deleted_serial = cur_get_le64(c);
	else if (cmd->kind >= METADATA_SCHEMA_PUT)
		cmd->schema_version = cur_get_le32(c);
	if (!metadata_kind_has_schema(cmd->kind))
		return 0;
	cmd->before_id = cur_get_le32(c);
	cmd->format = cur_get_u8(c);
	cmd->schema_len = cur_get_le32(c);
	cmd->schema = cur_get(c, cmd->schema_len);
	if (cmd->kind != METADATA_SCHEMA_PUT)
		cmd->schema_id = cur_get_le32(c);
	if (metadata_kind_has_references(cmd->kind)) {
		cmd->equal_id = cur_get_le32(c);
		cmd->equal_hash = cur_get_le64(c);
		cmd->references_len = cur_get_le32(c);
		cmd->references = cur_get(c, cmd->references_len);
		format_max = METADATA_FORMAT_MAX;
	}
	if (c->err || !metadata_references_are_valid(cmd->references, cmd->references_len))
		return -EBADMSG;
	return cmd->format && cmd->format <= format_max ? 0 : -EPROTONOSUPPORT;
}

static int get_contract(struct cursor *c, struct metadata_cmd *cmd)
{
	int err = get_subject(c, cmd);

	if (cmd->kind == METADATA_SCHEMA_AMEND) {
		cmd->schema_id = cur_get_le32(c);
		cmd->equal_hash = cur_get_le64(c);
	}
	cmd->contract_len = cur_get_le32(c);
	cmd->contract = cur_get(c, cmd->contract_len);
	return err ?: cmd->contract_len > SCHEMA_CONTRACT_MAX ? -EBADMSG : 0;
}

static int get_registry_config(struct cursor *c, struct metadata_cmd *cmd)
{
	metadata_get_str(c, TOPIC_NAME_MAX, cmd->name);
	cmd->config_mask = cur_get_u8(c);
	cmd->compatibility = cur_get_u8(c);
	cmd->subject_mode = cur_get_u8(c);
	cmd->normalize = cur_get_u8(c);
	if (cmd->config_mask > SUBJECT_SET_ALL || cmd->compatibility > METADATA_COMPATIBILITY_MAX ||
	    cmd->subject_mode > SUBJECT_IMPORT || cmd->normalize > SUBJECT_NORMALIZE_TRUE)
		return -EPROTONOSUPPORT;
	return 0;
}

static int get_overrides(struct cursor *c, struct metadata_cmd *cmd)
{
	bool is_change = cmd->kind == METADATA_OVERRIDES;

	cmd->node = cur_get_le32(c);
	cmd->basis = is_change ? cur_get_le64(c) : 0;
	cmd->override_mask = is_change ? overrides_get_mask(c) : 0;
	if (!c->err)
		overrides_decode(c, &cmd->overrides);
	if (c->err == -EPROTONOSUPPORT)
		return -EPROTONOSUPPORT;
	return is_change && cmd->overrides.set & ~cmd->override_mask ? -EBADMSG : 0;
}

static int get_access(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->access_len = cur_get_le32(c);
	cmd->access = cur_get(c, cmd->access_len);
	return c->err ?: access_check_framing(cmd->access, cmd->access_len);
}

static int get_job(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->node = cur_get_le32(c);
	if (cmd->kind == METADATA_ADD)
		metadata_get_str(c, METADATA_STR_MAX, cmd->address);
	return 0;
}

static int get_leader(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->partition = cur_get_le32(c);
	cmd->version = cur_get_le32(c);
	cmd->node = cur_get_le32(c);
	return 0;
}

static int get_create(struct cursor *c, struct metadata_cmd *cmd)
{
	const bool is_group = cmd->kind == METADATA_GROUP_CREATE;

	cmd->partition_cnt = is_group ? 0 : cur_get_le32(c);
	get_owner(c, cmd);
	metadata_get_str(c, is_group ? GROUP_NAME_MAX : TOPIC_NAME_MAX, cmd->name);
	return has_settings(cmd->kind)
		       ? get_changes(c, &topic_rules, cmd->changes, &cmd->change_cnt)
		       : 0;
}

static int get_trash(struct cursor *c, struct metadata_cmd *cmd)
{
	cmd->life = cur_get_le64(c);
	metadata_get_str(c, TOPIC_NAME_MAX, cmd->name);
	return 0;
}

static int get_payload(struct cursor *c, struct metadata_cmd *cmd)
{
	switch (cmd->kind) {
	case METADATA_NOOP:
	case METADATA_NEW_GATEWAYS:
	case METADATA_DELETE:
	case METADATA_GROUP_DELETE:
		return 0;
	case METADATA_BROKER:
	case METADATA_JOIN:
		return get_broker(c, cmd);
	case METADATA_CREATE:
	case METADATA_CREATE_INTERNAL ... METADATA_CREATE_SET:
	case METADATA_GROUP_CREATE:
		return get_create(c, cmd);
	case METADATA_CONFIG:
		return get_changes(c, &topic_rules, cmd->changes, &cmd->change_cnt);
	case METADATA_GROUP_CONFIG:
		return get_changes(c, &group_rules, cmd->group_changes, &cmd->group_change_cnt);
	case METADATA_PERMS:
	case METADATA_GROUP_PERMS:
		cmd->perms_mask = cur_get_u8(c);
		get_owner(c, cmd);
		return 0;
	case METADATA_DOWN:
		cmd->node = cur_get_le32(c);
		cmd->incarnation = cur_get_le64(c);
		return 0;
	case METADATA_MEMBERS:
		metadata_get_members(c, &cmd->members);
		return 0;
	case METADATA_INSYNC:
		return get_insync(c, cmd);
	case METADATA_LEAD ... METADATA_ELECT:
	case METADATA_SPREAD:
		return get_leader(c, cmd);
	case METADATA_ASSIGN:
		get_assignments(c, cmd);
		return 0;
	case METADATA_ADD ... METADATA_REMOVE:
		return get_job(c, cmd);
	case METADATA_SUBJECT_CREATE ... METADATA_SCHEMA_IMPORT:
	case METADATA_SCHEMA_REGISTER:
		return get_subject(c, cmd);
	case METADATA_REGISTRY_CONFIG:
		return get_registry_config(c, cmd);
	case METADATA_OVERRIDES:
	case METADATA_STATIC_SETTINGS:
		return get_overrides(c, cmd);
	case METADATA_BALANCE:
		return get_balance(c, cmd);
	case METADATA_TIER:
		return tier_change_decode(c, cmd);
	case METADATA_ERASE:
		return erasure_change_decode(c, cmd);
	case METADATA_ACCESS:
		return get_access(c, cmd);
	case METADATA_AUDIT:
		return audit_change_decode(c, &cmd->audit);
	case METADATA_LINK:
		return get_link(c, cmd);
	case METADATA_SCHEMA_CONTRACT ... METADATA_SCHEMA_AMEND:
		return get_contract(c, cmd);
	case METADATA_VERSION:
		return node_version_decode(c, &cmd->upgrade);
	case METADATA_TRASH ... METADATA_GROUP_PURGE:
		return get_trash(c, cmd);
	}
	return -EPROTONOSUPPORT;
}

int metadata_cmd_decode(const void *data, size_t len, struct metadata_cmd *ret)
{
	struct metadata_cmd cmd = { 0 };
	struct cursor c;
	bool has_new_compression, is_mirror;
	uint8_t version;
	int err;

	cur_init(&c, data, len);
	version = cur_get_u8(&c);
	cmd.kind = (enum metadata_kind)cur_get_u8(&c);
	cur_copy(&c, 16, cmd.origin.directory_id);
	cmd.origin.incarnation = cur_get_le64(&c);
	cmd.origin.number = cur_get_le64(&c);
	cmd.time_ms = (int64_t)cur_get_le64(&c);
	if (version & METADATA_CMD_HAS_ACTOR)
		cmd.actor = metadata_actor_of(cur_get_le32(&c));
	if (version & METADATA_CMD_REVISION && !(cmd.revision = cur_get_le64(&c)))
		return -EBADMSG;
	has_new_compression = version & METADATA_CMD_NEW_COMPRESSION;
	if (cmd.kind == METADATA_BROKER || cmd.kind == METADATA_JOIN)
		cmd.defaults_to_producer = has_new_compression;
	is_mirror = version & METADATA_CMD_MIRROR;
	cmd.has_synced = cmd.kind == METADATA_JOIN && version & METADATA_CMD_SHARES;
	cmd.uses_shares = cmd.kind != METADATA_JOIN && version & METADATA_CMD_SHARES;
	version &= METADATA_CMD_REVISION - 1;
	if (c.err)
		return -EBADMSG;
	if (!version || version > METADATA_CMD_VERSION_MAJORITY || cmd.kind < METADATA_NOOP ||
	    cmd.kind > METADATA_KIND_LAST)
		return -EPROTONOSUPPORT;
	if (has_id(cmd.kind))
		cur_copy(&c, 16, metadata_kind_is_group(cmd.kind) ? cmd.group_id : cmd.topic_id);
	err = get_payload(&c, &cmd);
	if (err)
		return err;
	cmd.needs_majority = version == METADATA_CMD_VERSION_MAJORITY;
	if (version >= METADATA_CMD_VERSION_EXTENDED && can_assign(cmd.kind)) {
		cmd.needs_live = version == METADATA_CMD_VERSION_LIVE;
		cmd.basis = cur_get_le64(&c);
		get_assignments(&c, &cmd);
	}
	if (is_mirror && link_change_decode(&c, &cmd.link))
		return -EBADMSG;
	if (c.err || cur_left(&c) || version != version_of(&cmd) ||
	    is_mirror != metadata_cmd_creates_mirror(&cmd) ||
	    has_new_compression != metadata_cmd_has_new_compression(&cmd))
		return -EBADMSG;
	*ret = cmd;
	return 0;
}

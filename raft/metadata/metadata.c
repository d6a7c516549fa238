#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "lib/base/hash.h"
#include "lib/base/revision.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

bool metadata_is_zero(const uint8_t id[16])
{
	static const uint8_t no_id[16];

	return !memcmp(id, no_id, 16);
}

static struct metadata_topic *topic_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct metadata_topic, entry) : NULL;
}

static struct metadata_group *group_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct metadata_group, entry) : NULL;
}

/* ---- Life ---- */

void metadata_free_topic(struct metadata_topic *t)
{
	if (!t)
		return;
	topic_config_fini(&t->own);
	free(t->trash.key);
	free(t->trash.home);
	free(t->trash.frozen);
	free(t->partitions);
	free(t->remote);
	if (t->erasures) {
		free(t->erasures->v);
		free(t->erasures->reports);
	}
	free(t->erasures);
	metadata_free_mirror(t->mirror);
	free(t);
}

void metadata_free_group(struct metadata_group *g)
{
	if (!g)
		return;
	group_config_fini(&g->own);
	free(g->trash.key);
	free(g->trash.home);
	free(g->trash.frozen);
	free(g);
}

struct metadata *metadata_new(const uint8_t cluster_id[16])
{
	struct metadata *md = calloc(1, sizeof(*md));

	if (!md)
		return NULL;
	memcpy(md->cluster_id, cluster_id, 16);
	md->topics.folds = true;
	md->registry.compatibility = METADATA_COMPATIBILITY_UNSET;
	return md;
}

void metadata_free(struct metadata *md)
{
	if (!md)
		return;
	for (uint32_t i = 0; i < md->topics.cnt; i++)
		metadata_free_topic(topic_of(md->topics.entries[i]));
	for (uint32_t i = 0; i < md->groups.cnt; i++)
		metadata_free_group(group_of(md->groups.entries[i]));
	for (uint32_t i = 0; i < md->forwarder_cnt; i++)
		metadata_free_forwarder(md->forwarders[i]);
	catalog_fini(&md->topics);
	catalog_fini(&md->groups);
	catalog_fini(&md->homes);
	metadata_free_subjects(md);
	metadata_free_links(md);
	access_fini(&md->access);
	for (unsigned i = 0; i < OWNED_CNT; i++)
		tally_fini(&md->owned[i]);
	audit_outbox_fini(&md->audit.outbox);
	free(md->tiering.deleted);
	free(md->upgrade.nodes);
	free(md->brokers);
	free(md->forwarders);
	free(md);
}

const struct access *metadata_access(const struct metadata *md)
{
	return &md->access;
}

const uint8_t *metadata_cluster_id(const struct metadata *md)
{
	return md->cluster_id;
}

uint64_t metadata_applied_index(const struct metadata *md)
{
	return md->applied_index;
}

uint64_t metadata_applied_term(const struct metadata *md)
{
	return md->applied_term;
}

uint64_t metadata_generation(const struct metadata *md)
{
	return md->generation;
}

bool metadata_is_cluster(const struct metadata *md)
{
	return md->is_cluster;
}

const struct raft_members *metadata_members(const struct metadata *md)
{
	return &md->members;
}

/* ---- Topics and groups ---- */

struct metadata_topic *metadata_clash(const struct metadata *md, const char *name)
{
	return topic_of(catalog_find(&md->topics, name));
}

struct metadata_topic *metadata_topic(const struct metadata *md, const uint8_t id[16])
{
	return metadata_catalog_topic(md, id);
}

struct metadata_group *metadata_group(const struct metadata *md, const uint8_t id[16])
{
	return group_of(catalog_find_id(&md->groups, id));
}

void metadata_link_group(struct metadata *md, struct metadata_group *g)
{
	catalog_put(&md->groups, &g->entry, g->trash.key ?: g->name, g->id);
	metadata_count_group(md, g, true);
}

const struct metadata_topic *metadata_find_topic(const struct metadata *md, const char *name)
{
	const struct metadata_topic *t = metadata_clash(md, name);

	return t && !strcmp(t->name, name) ? t : NULL;
}

const struct metadata_topic *metadata_find_topic_id(const struct metadata *md, const uint8_t id[16])
{
	return metadata_topic(md, id);
}

uint32_t metadata_topic_cnt(const struct metadata *md)
{
	return md->topics.cnt;
}

const struct metadata_topic *metadata_topic_at(const struct metadata *md, uint32_t idx)
{
	return topic_of(catalog_at(&md->topics, idx));
}

uint32_t metadata_topic_after(const struct metadata *md, const char *name)
{
	return catalog_after(&md->topics, name);
}

/* The hash is stored in the log, so it must not depend on the order of the settings table. */
uint64_t metadata_basis(const struct metadata_topic *t)
{
	uint64_t sum = 2ULL * t->partition_cnt;

	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		const char *name = topic_settings[i].name;
		struct setting_change c;
		uint64_t hash;

		if (!t->own.set[i])
			continue;
		topic_config_get(&t->own, i, &c);
		hash = hash_xxh3_seed(name, strlen(name), (uint64_t)c.num);
		sum += hash_xxh3_seed(c.text ? c.text : "", c.text_len, hash);
	}
	return sum | 1;
}

const struct metadata_group *metadata_find_group(const struct metadata *md, const char *name)
{
	const struct metadata_group *g = group_of(catalog_find(&md->groups, name));

	return g && !g->trash.key ? g : NULL;
}

const struct metadata_group *metadata_find_group_id(const struct metadata *md, const uint8_t id[16])
{
	return metadata_group(md, id);
}

uint32_t metadata_group_cnt(const struct metadata *md)
{
	return md->groups.cnt;
}

const struct metadata_group *metadata_group_at(const struct metadata *md, uint32_t idx)
{
	return group_of(catalog_at(&md->groups, idx));
}

/* ---- Brokers ---- */

/* The idx of the first broker whose node id is not below that one. */
static uint32_t broker_idx(const struct metadata *md, uint32_t node)
{
	return ARRAY_SEARCH(i, 0, md->broker_cnt, md->brokers[i].node < node);
}

struct metadata_broker *metadata_broker(const struct metadata *md, uint32_t node)
{
	uint32_t idx = broker_idx(md, node);

	return idx < md->broker_cnt && md->brokers[idx].node == node ? &md->brokers[idx] : NULL;
}

const struct metadata_broker *metadata_find_broker(const struct metadata *md, uint32_t node)
{
	return metadata_broker(md, node);
}

const struct metadata_broker *metadata_broker_at(const struct metadata *md, uint32_t idx)
{
	return idx < md->broker_cnt ? &md->brokers[idx] : NULL;
}

/* ---- Moves: what was checked cannot fail ---- */

struct metadata_broker *metadata_insert_broker(struct metadata *md, uint32_t node)
{
	uint32_t idx = broker_idx(md, node);

	ASSERT(md->broker_cnt < METADATA_BROKER_MAX);
	md->brokers = fund_realloc(md->brokers, md->broker_cnt + 1, sizeof(*md->brokers));
	ARRAY_OPEN_GAP(md->brokers, md->broker_cnt, idx);
	md->brokers[idx] = (struct metadata_broker){ .node = node };
	return &md->brokers[idx];
}

struct metadata_broker *metadata_register(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (!b)
		b = metadata_insert_broker(md, cmd->node);
	memcpy(b->directory_id, cmd->directory_id, 16);
	b->incarnation = cmd->incarnation;
	b->registered_ms = cmd->time_ms;
	md->defaults_to_producer |= cmd->defaults_to_producer;
	if (b->duty == DUTY_AWAITED)
		b->duty = DUTY_KEEPS;
	snprintf(b->address, sizeof(b->address), "%s", cmd->address);
	snprintf(b->rack, sizeof(b->rack), "%s", cmd->rack);
	return b;
}

/* Settings, where the command has some. */
static void put_changes(struct metadata_topic *t, const struct metadata_cmd *cmd)
{
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];

		topic_config_put(&t->own, c);
		if (c->setting == TOPIC_NUM_PARTITIONS) {
			ASSERT(c->num >= t->partition_cnt && c->num <= PARTITION_CNT_MAX);
			t->partition_cnt = (uint32_t)c->num;
		}
	}
}

static void remove_topic(struct metadata *md, struct metadata_topic *t)
{
	md->erasure_cnt -= t->erasures ? t->erasures->cnt : 0;
	metadata_tier_on_delete(md, t);
	metadata_unlink_topic(md, t);
	metadata_free_topic(t);
}

static struct metadata_topic *move_create(struct metadata *md, const struct metadata_cmd *cmd,
					  struct metadata_result *ret)
{
	struct metadata_topic *t = metadata_alloc(1, sizeof(*t));
	struct metadata_topic *displaced = metadata_displaced(md, cmd);

	if (displaced) {
		memcpy(ret->displaced_id, displaced->id, 16);
		metadata_count_partitions(md, displaced, false);
		remove_topic(md, displaced);
	}
	snprintf(t->name, sizeof(t->name), "%s", cmd->name);
	memcpy(t->id, cmd->topic_id, 16);
	t->partition_cnt = cmd->partition_cnt;
	t->uid = cmd->uid;
	t->gid = cmd->gid;
	t->mode = cmd->mode;
	t->created_ms = t->config_ms = t->perms_ms = cmd->time_ms;
	metadata_choose_home(md, t);
	metadata_link_topic(md, t);
	put_changes(t, cmd);
	metadata_classify(md, t, cmd);
	return t;
}

static struct metadata_group *move_group_create(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_group *g = metadata_alloc(1, sizeof(*g));

	snprintf(g->name, sizeof(g->name), "%s", cmd->name);
	memcpy(g->id, cmd->group_id, 16);
	g->uid = cmd->uid;
	g->gid = cmd->gid;
	g->mode = cmd->mode;
	g->created_ms = g->config_ms = g->perms_ms = cmd->time_ms;
	metadata_link_group(md, g);
	return g;
}

void metadata_move_perms(const struct metadata_cmd *cmd, uint32_t *uid, uint32_t *gid,
			 uint16_t *mode)
{
	if (cmd->perms_mask & METADATA_MODE)
		*mode = cmd->mode;
	if (cmd->perms_mask & METADATA_UID)
		*uid = cmd->uid;
	if (cmd->perms_mask & METADATA_GID)
		*gid = cmd->gid;
}

static void move_topic(struct metadata *md, const struct metadata_cmd *cmd,
		       struct metadata_result *ret)
{
	struct metadata_topic *t = metadata_topic(md, cmd->topic_id);

	ret->old_partition_cnt = t ? t->partition_cnt : 0;
	if (t)
		metadata_count_partitions(md, t, false);
	else
		t = move_create(md, cmd, ret);
	if (cmd->kind == METADATA_CONFIG) {
		put_changes(t, cmd);
		t->config_ms = cmd->time_ms;
	} else if (cmd->kind == METADATA_PERMS) {
		metadata_move_perms(cmd, &t->uid, &t->gid, &t->mode);
		t->perms_ms = cmd->time_ms;
	}
	if (md->is_cluster && cmd->kind != METADATA_PERMS && !metadata_kind_removes(cmd->kind))
		metadata_place(md, t, ret->old_partition_cnt, cmd);
	if (cmd->kind != METADATA_CREATE_INTERNAL)
		metadata_tier_on_config(md, t, ret->old_partition_cnt);
	metadata_mirror_on_config(md, t, ret->old_partition_cnt, cmd);
	ret->partition_cnt = t->partition_cnt;
	snprintf(ret->topic, sizeof(ret->topic), "%s", t->name);
	if (metadata_kind_removes(cmd->kind))
		remove_topic(md, t);
	else
		metadata_count_partitions(md, t, true);
}

static void move_group(struct metadata *md, const struct metadata_cmd *cmd,
		       struct metadata_result *ret)
{
	struct metadata_group *g = metadata_group(md, cmd->group_id);

	if (!g)
		g = move_group_create(md, cmd);
	if (cmd->kind == METADATA_GROUP_CONFIG) {
		for (unsigned i = 0; i < cmd->group_change_cnt; i++)
			group_config_put(&g->own, &cmd->group_changes[i]);
		g->config_ms = cmd->time_ms;
	} else if (cmd->kind == METADATA_GROUP_PERMS) {
		metadata_count_group(md, g, false);
		metadata_move_perms(cmd, &g->uid, &g->gid, &g->mode);
		metadata_count_group(md, g, true);
		g->perms_ms = cmd->time_ms;
	}
	snprintf(ret->group, sizeof(ret->group), "%s", g->name);
	if (!metadata_kind_removes(cmd->kind))
		return;
	metadata_count_group(md, g, false);
	catalog_remove(&md->groups, &g->entry);
	metadata_free_group(g);
}

enum topic_storage metadata_default_storage(const struct metadata *md)
{
	return md->defaults_to_batches ? STORAGE_BATCHES : STORAGE_LINES;
}

enum topic_compression metadata_default_compression(const struct metadata *md)
{
	return md->defaults_to_producer ? COMPRESSION_PRODUCER : COMPRESSION_NONE;
}

unsigned metadata_version(const struct metadata *md)
{
	return MAX((unsigned)md->upgrade.version, WIRE_UNVERSIONED);
}

const struct upgrade_state *metadata_upgrade(const struct metadata *md)
{
	return &md->upgrade;
}

/* Running consumers depend on the default that the groups had before commit=shell. */
static void pin_commit_modes(struct metadata *md)
{
	const struct setting_change change = { .setting = GROUP_COMMIT, .num = COMMIT_NEXT_READ };

	for (uint32_t i = 0; i < metadata_group_cnt(md); i++) {
		struct metadata_group *g = metadata_group(md, metadata_group_at(md, i)->id);

		if (!g->own.set[GROUP_COMMIT])
			group_config_put(&g->own, &change);
	}
}

static void pin_default(struct metadata *md, uint64_t configured, unsigned idx, int64_t value)
{
	if ((md->overrides.set | configured) >> idx & 1)
		return;
	md->overrides.set |= 1ULL << idx;
	md->overrides.values[idx] = value;
}

/* Users of an older cluster may read its `.data` files as plain lines. */
static void adopt_common_defaults(struct metadata *md, bool is_new, uint64_t configured)
{
	if (!is_new && !md->defaults_to_producer)
		pin_default(md, configured, OVERRIDE_COMPRESSION, COMPRESSION_NONE);
	if (!is_new && !md->defaults_to_batches)
		pin_default(md, configured, OVERRIDE_STORAGE_FORMAT, STORAGE_LINES);
	md->defaults_to_producer = md->defaults_to_batches = md->has_new_gateways = true;
}

/* A new cluster gets its first version before its first topic. */
static void move_version(struct metadata *md, const struct node_version *v)
{
	bool is_new = !md->upgrade.version && !metadata_topic_cnt(md);
	bool had_shell_commits = md->upgrade.version >= SINCE_SHELL_COMMITS;
	bool had_private_logins = md->upgrade.version >= SINCE_PRIVATE_LOGINS;

	upgrade_apply(&md->upgrade, v);
	if (!is_new && !had_private_logins && md->upgrade.version >= SINCE_PRIVATE_LOGINS) {
		md->overrides.set |= 1U << OVERRIDE_LOGINS;
		md->overrides.values[OVERRIDE_LOGINS] = LOGINS_UPGRADED;
	}
	if (!had_shell_commits && md->upgrade.version >= SINCE_SHELL_COMMITS)
		pin_commit_modes(md);
	md->defaults_to_batches |= is_new && md->upgrade.version >= SINCE_BARE_BATCHES;
	if (!v->node && v->version >= SINCE_COMMON_DEFAULTS)
		adopt_common_defaults(md, is_new, v->configured);
}

/* Moves the state by a checked command and tells about the topic or group. */
static void move(struct metadata *md, const struct metadata_cmd *cmd, struct metadata_result *ret)
{
	bool did_sync = metadata_syncs_by_default(md);

	if (cmd->kind == METADATA_NOOP || cmd->kind == METADATA_AUDIT)
		return;
	if (cmd->kind == METADATA_BROKER)
		metadata_register(md, cmd);
	else if (cmd->kind == METADATA_NEW_GATEWAYS)
		md->has_new_gateways = true;
	else if (cmd->kind == METADATA_VERSION)
		move_version(md, &cmd->upgrade);
	else if (cmd->kind == METADATA_OVERRIDES)
		metadata_move_overrides(md, cmd);
	else if (cmd->kind == METADATA_STATIC_SETTINGS)
		metadata_broker(md, cmd->node)->static_settings = cmd->overrides;
	else if (cmd->kind == METADATA_BALANCE)
		metadata_move_balance(md, cmd, ret);
	else if (cmd->kind == METADATA_TIER)
		metadata_move_tier(md, cmd, ret);
	else if (cmd->kind == METADATA_ERASE)
		metadata_move_erasure(md, cmd);
	else if (cmd->kind == METADATA_LINK)
		metadata_move_link(md, cmd, ret);
	else if (cmd->kind == METADATA_ACCESS)
		access_apply(&md->access, cmd->access, cmd->access_len);
	else if (cmd->kind == METADATA_SCHEMA_AMEND)
		metadata_move_amend(md, cmd);
	else if (metadata_kind_is_subject(cmd->kind))
		metadata_move_subject(md, cmd);
	else if (metadata_kind_is_trash(cmd->kind) && !metadata_kind_removes(cmd->kind))
		metadata_move_trash(md, cmd, ret);
	else if (cmd->kind >= METADATA_JOIN && !metadata_kind_removes(cmd->kind))
		metadata_move_cluster(md, cmd, ret);
	else if (metadata_kind_is_group(cmd->kind))
		move_group(md, cmd, ret);
	else
		move_topic(md, cmd, ret);
	if (cmd->kind == METADATA_REMOVE)
		metadata_settle_erasures(md, 0);
	ret->is_requested_purge =
		(cmd->kind == METADATA_PURGE || cmd->kind == METADATA_GROUP_PURGE) && !*cmd->name;
	if (cmd->kind == METADATA_OVERRIDES || did_sync != metadata_syncs_by_default(md) ||
	    (cmd->kind == METADATA_VERSION && !cmd->upgrade.node))
		for (uint32_t i = 0; i < md->topics.cnt; i++)
			ret->placements |= metadata_update_flush(md, metadata_topic_at(md, i));
	md->generation++;
}

int metadata_rehearse(struct metadata *copy, const struct metadata_cmd *cmd,
		      char ret_message[SENTENCE_MAX])
{
	struct metadata_result result = { 0 };
	int err = metadata_check_proposal(copy, cmd, ret_message);

	if (err)
		return err;
	copy->applied_index++;
	move(copy, cmd, &result);
	return 0;
}

void metadata_apply(struct metadata *md, uint64_t index, uint64_t term, const void *data,
		    size_t len, struct metadata_result *ret)
{
	const uint64_t revision = md->applied_index;
	struct metadata_forwarder *f = NULL;
	struct metadata_cmd cmd;
	uint8_t *id;

	PRE(index > md->applied_index && term >= md->applied_term);
	*ret = (struct metadata_result){ 0 };
	md->applied_index = index;
	md->applied_term = term;
	ret->err = metadata_cmd_decode(data, len, &cmd);
	if (ret->err) {
		snprintf(ret->sentence, SENTENCE_MAX, "%s",
			 ret->err == -EBADMSG ? "malformed metadata command"
					      : "metadata command not supported by this version");
		return;
	}
	ret->kind = cmd.kind;
	id = metadata_kind_is_group(cmd.kind) ? ret->group_id : ret->topic_id;
	memcpy(id, metadata_cmd_id(&cmd), 16);
	if (!metadata_is_zero(cmd.origin.directory_id)) {
		f = metadata_admit(md, &cmd.origin, index, ret, id);
		if (!f)
			return;
	}
	ret->err = cmd.revision && cmd.revision != revision
			   ? sentence_fail(ret->sentence, -ESTALE, REVISION_STALE_TEXT)
			   : metadata_check(md, &cmd, ret->sentence);
	if (!ret->err) {
		metadata_move_audit(md, &cmd, len);
		move(md, &cmd, ret);
	}
	if (f)
		metadata_put_answer(f, cmd.origin.number, ret->err, id, ret->sentence);
}

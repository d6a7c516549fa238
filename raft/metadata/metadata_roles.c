/*
 * The internal topics that were introduced after users could already create topics of any name.
 *
 * Such a topic is found by its *role*. It has the role's usual name, unless a user has taken that
 * name. It then has a suffix from its random ID, which nobody can take in advance. New proposals
 * cannot take a usual name, but commands in the log can.
 *
 * In the log, the kind of the creating command says whether a topic is internal. The released
 * snapshot formats do not store that, so a snapshot's topic is internal if it looks exactly as the
 * broker creates it (looks_internal()). The encoder makes sure that no user's topic looks like
 * that.
 */
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>

static const char *const usual_names[] = { [ROLE_TRANSACTION_DATA] = TRANSACTION_DATA_TOPIC,
					   [ROLE_PRODUCER_SHARDS] = PRODUCER_SHARDS_TOPIC };

static_assert(ARRAY_CNT(usual_names) == ROLE_NONE, "each role has a name");
static_assert(sizeof(((struct access *)0)->role_topics) == sizeof(usual_names), "and a topic");

/* ---- Names ---- */

static void put_suffixed(enum topic_role role, const uint8_t id[16], char ret[TOPIC_NAME_MAX + 1])
{
	snprintf(ret, TOPIC_NAME_MAX + 1, "%s-%08x", usual_names[role], le32_load(id));
}

/* The role that a topic with this name and ID can have. */
static enum topic_role possible_role(const char *name, const uint8_t id[16])
{
	char suffixed[TOPIC_NAME_MAX + 1];

	for (enum topic_role role = 0; *name == '_' && role < ROLE_NONE; role++) {
		put_suffixed(role, id, suffixed);
		if (!strcmp(name, usual_names[role]) || !strcmp(name, suffixed))
			return role;
	}
	return ROLE_NONE;
}

enum topic_role metadata_role_of_name(const char *name)
{
	enum topic_role role = 0;

	while (role < ROLE_NONE && !topic_name_collides(name, usual_names[role]))
		role++;
	return role;
}

enum topic_role metadata_role_of_command(const struct metadata_cmd *cmd)
{
	return cmd->kind == METADATA_CREATE_INTERNAL ? possible_role(cmd->name, cmd->topic_id)
						     : ROLE_NONE;
}

const char *metadata_role_topic(const struct metadata *md, enum topic_role role)
{
	PRE(role < ROLE_NONE);
	return md->access.role_topics[role] ?: "";
}

bool metadata_has_role(const struct metadata *md, const struct metadata_topic *t,
		       enum topic_role role)
{
	return md->access.role_topics[role] == t->name;
}

static struct metadata_topic *find_clash(const struct metadata *md, const char *name)
{
	struct catalog_entry *e = catalog_find(&md->topics, name);

	return e ? CONTAINER_OF(e, struct metadata_topic, entry) : NULL;
}

/* A group's dead-letter topic takes its name even before the first dead letter creates it. */
static bool is_taken(const struct metadata *md, const char *name)
{
	const struct metadata_topic *t = find_clash(md, name);

	if (t)
		return !t->is_internal;
	for (uint32_t i = 0; i < md->groups.cnt; i++) {
		const struct metadata_group *g =
			CONTAINER_OF(md->groups.entries[i], struct metadata_group, entry);

		if (g->own.dlq && topic_name_collides(g->own.dlq, name))
			return true;
	}
	return false;
}

void metadata_choose_name(const struct metadata *md, enum topic_role role, struct metadata_cmd *cmd)
{
	PRE(role < ROLE_NONE && cmd->kind == METADATA_CREATE_INTERNAL);
	if (is_taken(md, usual_names[role]))
		put_suffixed(role, cmd->topic_id, cmd->name);
	else
		snprintf(cmd->name, sizeof(cmd->name), "%s", usual_names[role]);
}

static bool is_reserved(const struct metadata *md, const char *name)
{
	const struct metadata_topic *t = find_clash(md, name);

	if (t)
		return t->is_internal;
	return metadata_role_of_name(name) != ROLE_NONE && !is_taken(md, name);
}

int metadata_check_reserved(const struct metadata *md, const struct metadata_cmd *cmd,
			    char ret_message[SENTENCE_MAX])
{
	char name[TOPIC_NAME_MAX + 1];

	if ((cmd->kind == METADATA_CREATE || cmd->kind == METADATA_CREATE_SET) &&
	    is_reserved(md, cmd->name))
		return sentence_fail(ret_message, -EPERM, "\"%s\" is reserved for the broker",
				     cmd->name);
	if (metadata_displaced(md, cmd))
		return sentence_fail(ret_message, -EEXIST, "topic %s exists", cmd->name);
	for (unsigned i = 0; cmd->kind == METADATA_GROUP_CONFIG && i < cmd->group_change_cnt; i++) {
		const struct setting_change *c = &cmd->group_changes[i];

		if (c->setting != GROUP_DLQ || c->reset || !c->text_len)
			continue;
		snprintf(name, sizeof(name), "%.*s", (int)c->text_len, c->text);
		if (is_reserved(md, name))
			return sentence_refuse(ret_message,
					       "dlq: \"%s\" is reserved for the broker", name);
	}
	return 0;
}

/* Only release a5058bed has committed such a command. It had skipped the creation of the user's
 * topic in its replay and deleted the files, and the internal topic has been in use since. */
struct metadata_topic *metadata_displaced(const struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_topic *t = find_clash(md, cmd->name);

	return metadata_role_of_command(cmd) != ROLE_NONE && t && !t->is_internal ? t : NULL;
}

/* ---- Which topics are internal ---- */

static bool is_set(const struct metadata_topic *t, enum topic_setting setting)
{
	return t->own.set[setting];
}

/* Compare create_data_topic() and host_state_topic(). Only the data topic ever changes: it grows.
 */
static bool looks_internal(const struct metadata_topic *t)
{
	enum topic_role role = possible_role(t->name, t->id);
	bool is_data = role == ROLE_TRANSACTION_DATA;

	return role != ROLE_NONE && t->mode == 0600 && t->perms_ms == t->created_ms &&
	       (t->config_ms == t->created_ms || (is_data && is_set(t, TOPIC_NUM_PARTITIONS))) &&
	       t->own.retention_ms == -1 && t->own.retention_bytes == -1 &&
	       is_set(t, TOPIC_SEGMENT_BYTES) && is_set(t, TOPIC_CLEANUP_POLICY) &&
	       t->own.cleanup_policy == (is_data ? CLEANUP_DELETE : CLEANUP_COMPACT) &&
	       (is_data || t->partition_cnt > 1);
}

int64_t metadata_stored_perms_ms(const struct metadata_topic *t)
{
	return !t->is_internal && looks_internal(t) ? t->perms_ms ^ 1 : t->perms_ms;
}

void metadata_classify(struct metadata *md, struct metadata_topic *t,
		       const struct metadata_cmd *cmd)
{
	enum topic_role role = possible_role(t->name, t->id);
	bool has_role =
		role != ROLE_NONE && !md->access.role_topics[role] &&
		(cmd ? cmd->kind == METADATA_CREATE_INTERNAL : !t->trash.life && looks_internal(t));

	if (has_role)
		md->access.role_topics[role] = t->name;
	t->is_internal = has_role || topic_name_is_internal(t->name);
}

/*
 * How much each user owns, and the limits on that. The state machine decides them, so concurrent
 * requests cannot exceed them.
 *
 * A limit such as GROUP_CNT_MAX is a user's share, by the rule of tally_has_room(). For a command
 * without uses_shares it is the limit of the whole cluster, so that old logs replay alike.
 */
#include "lib/base/name.h"
#include "lib/base/serials.h"
#include "raft/metadata/access/quotas.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>

static_assert(ALL_SHARES(TOPIC_CNT_MAX) <= SERIALS_KEPT_CNT, "all topics survive a restart");
static_assert(ALL_SHARES(GROUP_CNT_MAX) <= SERIALS_KEPT_CNT, "all groups survive a restart");

static const struct {
	const char *noun;
	uint64_t share;	    /* 0: none */
	enum quota_key key; /* QUOTA_KEY_CNT: none */
} amounts[OWNED_CNT] = {
	[OWNED_TOPICS] = { "topics", TOPIC_CNT_MAX, QUOTA_KEY_CNT },
	[OWNED_PARTITIONS] = { "partitions", 0, QUOTA_PARTITIONS },
	[OWNED_GROUPS] = { "groups", GROUP_CNT_MAX, QUOTA_GROUPS },
	[OWNED_SUBJECTS] = { "subjects", SUBJECT_CNT_MAX, QUOTA_SUBJECTS },
	[OWNED_SCHEMA_BYTES] = { "bytes of schemas", (uint64_t)SCHEMA_BYTES_MAX,
				 QUOTA_SCHEMA_BYTES },
};

/* ---- Counting ---- */

static void count(struct metadata *md, enum metadata_owned what, uint32_t uid, uint64_t amount,
		  bool is_added)
{
	(is_added ? tally_add : tally_subtract)(&md->owned[what], uid, amount);
}

void metadata_count_partitions(struct metadata *md, const struct metadata_topic *t, bool is_added)
{
	if (t->is_internal || t->trash.key)
		return;
	count(md, OWNED_TOPICS, t->uid, 1, is_added);
	count(md, OWNED_PARTITIONS, t->uid, t->partition_cnt, is_added);
}

void metadata_count_group(struct metadata *md, const struct metadata_group *g, bool is_added)
{
	if (!g->trash.key)
		count(md, OWNED_GROUPS, g->uid, 1, is_added);
}

static uint64_t bytes_of(const struct metadata_subject *s)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < s->schema_cnt; i++)
		bytes += metadata_schema_bytes(s->schemas[i]);
	return bytes;
}

void metadata_count_subject(struct metadata *md, const struct metadata_subject *s, bool is_added)
{
	count(md, OWNED_SUBJECTS, s->uid, 1, is_added);
	count(md, OWNED_SCHEMA_BYTES, s->uid, bytes_of(s), is_added);
}

void metadata_count_deleted(struct metadata *md, const struct metadata_deleted *d, bool is_added)
{
	count(md, OWNED_SCHEMA_BYTES, d->uid, metadata_schema_bytes(d->schema), is_added);
}

void metadata_count_registry(struct metadata *md)
{
	for (uint32_t i = 0; i < md->subjects.cnt; i++)
		metadata_count_subject(
			md, CONTAINER_OF(md->subjects.entries[i], struct metadata_subject, entry),
			true);
	for (uint32_t i = 0; i < md->deleted_cnt; i++)
		metadata_count_deleted(md, &md->deleted[i], true);
}

uint64_t metadata_owned(const struct metadata *md, uint32_t uid, enum metadata_owned what)
{
	return tally_get(&md->owned[what], uid);
}

uint64_t metadata_owned_partition_cnt(const struct metadata *md, uint32_t uid)
{
	return metadata_owned(md, uid, OWNED_PARTITIONS);
}

uint64_t metadata_partition_total(const struct metadata *md)
{
	return md->owned[OWNED_PARTITIONS].total;
}

/* ---- Quotas ---- */

static int check_quota(const struct metadata *md, enum metadata_owned what, uint32_t uid,
		       uint64_t more, char ret_message[SENTENCE_MAX])
{
	enum quota_key key = amounts[what].key;
	uint64_t owned = metadata_owned(md, uid, what), limit;

	if (!more || key == QUOTA_KEY_CNT)
		return 0;
	limit = quotas_limit(&md->access, uid, (struct word){ 0 }, key).value;
	if (owned + more <= limit)
		return 0;
	return sentence_fail(ret_message, -EDQUOT,
			     "uid %u owns %llu %s, and %llu more would exceed its quota %s=%llu",
			     uid, (unsigned long long)owned, amounts[what].noun,
			     (unsigned long long)more, quota_key_name(key),
			     (unsigned long long)limit);
}

int metadata_check_quota(const struct metadata *md, const struct metadata_topic *t,
			 const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	bool is_perms = cmd->kind == METADATA_PERMS;
	uint32_t uid = !t || (is_perms && cmd->perms_mask & METADATA_UID) ? cmd->uid : t->uid;
	uint64_t cnt = t ? t->partition_cnt : cmd->partition_cnt;

	if (cmd->kind == METADATA_DELETE || (t && t->is_internal) ||
	    topic_name_is_internal(cmd->name) || metadata_role_of_command(cmd) != ROLE_NONE)
		return 0;
	for (unsigned i = 0; !is_perms && i < cmd->change_cnt; i++)
		if (cmd->changes[i].setting == TOPIC_NUM_PARTITIONS)
			cnt = (uint64_t)cmd->changes[i].num;
	if (t && t->uid == uid)
		cnt -= t->partition_cnt;
	return check_quota(md, OWNED_PARTITIONS, uid, cnt, ret_sentence);
}

int metadata_check_partitions(const struct metadata *md, const struct metadata_topic *t,
			      char ret_message[SENTENCE_MAX])
{
	return check_quota(md, OWNED_PARTITIONS, t->uid, t->partition_cnt, ret_message);
}

static bool changes_owner(const struct metadata_cmd *cmd, uint32_t uid)
{
	return cmd->perms_mask & METADATA_UID && cmd->uid != uid;
}

int metadata_check_group_owner(const struct metadata *md, const struct metadata_group *g,
			       const struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	return check_quota(md, OWNED_GROUPS, cmd->uid, changes_owner(cmd, g->uid), ret_message);
}

int metadata_check_subject_owner(const struct metadata *md, const struct metadata_subject *s,
				 const struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX])
{
	if (!changes_owner(cmd, s->uid))
		return 0;
	return check_quota(md, OWNED_SUBJECTS, cmd->uid, 1, ret_message)
		       ?: check_quota(md, OWNED_SCHEMA_BYTES, cmd->uid, bytes_of(s), ret_message);
}

/* ---- Shares ---- */

static uint64_t total_of(const struct metadata *md, enum metadata_owned what)
{
	/* The internal topics have no owner, but count toward the total. */
	return what == OWNED_TOPICS ? metadata_live_topic_cnt(md) : md->owned[what].total;
}

/* Snapshots store these messages, so they are the same as those of older brokers. */
static int reject_total(const struct metadata *md, enum metadata_owned what, uint64_t max,
			char ret_message[SENTENCE_MAX])
{
	if (what == OWNED_SCHEMA_BYTES)
		sentence_refuse(ret_message,
				"the total size of all schemas is limited to %llu bytes%s",
				(unsigned long long)max,
				md->deleted_cnt ? ", including those in schemas/@deleted" : "");
	else
		sentence_refuse(ret_message, "the limit of %llu %s has been reached",
				(unsigned long long)max, amounts[what].noun);
	return -ENOSPC;
}

int metadata_check_room(const struct metadata *md, const struct metadata_cmd *cmd,
			enum metadata_owned what, uint32_t uid, uint64_t more,
			char ret_message[SENTENCE_MAX])
{
	uint64_t share = amounts[what].share, max = cmd->uses_shares ? ALL_SHARES(share) : share;
	bool is_own = metadata_owned(md, uid, what) + more > share;

	PRE(share);
	if (total_of(md, what) + more > max)
		return reject_total(md, what, max, ret_message);
	if (cmd->kind == METADATA_CREATE_INTERNAL ||
	    tally_has_room(&md->owned[what], uid, more, share))
		return check_quota(md, what, uid, more, ret_message);
	return sentence_fail(ret_message, -ENOSPC, "uid %u%s reached the limit of %llu %s%s", uid,
			     is_own ? " has" : " and the other users have together",
			     (unsigned long long)share, amounts[what].noun,
			     what == OWNED_SCHEMA_BYTES && md->deleted_cnt
				     ? ", including those in schemas/@deleted"
				     : "");
}

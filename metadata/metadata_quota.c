/* The partition quota. The state machine decides it, so concurrent requests cannot exceed it. */
#include "base/name.h"
#include "metadata/access/quotas.h"
#include "metadata/metadata_state.h"

#include <errno.h>

void metadata_count_partitions(struct metadata *md, const struct metadata_topic *t, bool is_added)
{
	if (!t->is_internal)
		(is_added ? tally_add : tally_subtract)(&md->partitions, t->uid, t->partition_cnt);
}

uint64_t metadata_owned_partition_cnt(const struct metadata *md, uint32_t uid)
{
	return tally_get(&md->partitions, uid);
}

int metadata_check_quota(const struct metadata *md, const struct metadata_topic *t,
			 const struct metadata_cmd *cmd, char ret_sentence[SENTENCE_MAX])
{
	bool is_perms = cmd->kind == METADATA_PERMS;
	uint32_t uid = !t || (is_perms && cmd->perms_mask & METADATA_UID) ? cmd->uid : t->uid;
	uint64_t cnt = t ? t->partition_cnt : cmd->partition_cnt, owned, limit;

	if (cmd->kind == METADATA_DELETE || (t && t->is_internal) ||
	    topic_name_is_internal(cmd->name) || metadata_role_of_command(cmd) != ROLE_NONE)
		return 0;
	for (unsigned i = 0; !is_perms && i < cmd->change_cnt; i++)
		if (cmd->changes[i].setting == TOPIC_NUM_PARTITIONS)
			cnt = (uint64_t)cmd->changes[i].num;
	if (t && t->uid == uid)
		cnt -= t->partition_cnt;
	owned = metadata_owned_partition_cnt(md, uid);
	limit = quotas_limit(&md->access, uid, (struct word){ 0 }, QUOTA_PARTITIONS).value;
	if (!cnt || owned + cnt <= limit)
		return 0;
	sentence_refuse(ret_sentence,
			"uid %u owns %llu partitions, and %llu more would exceed its quota "
			"partitions=%llu",
			uid, (unsigned long long)owned, (unsigned long long)cnt,
			(unsigned long long)limit);
	return -EDQUOT;
}

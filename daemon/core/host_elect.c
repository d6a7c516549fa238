/* Chooses the leader in an election that an operator has requested. */
#include "daemon/core/host.h"

static bool can_lead(const struct host *host, struct metadata_cmd *cmd, uint32_t node)
{
	char message[SENTENCE_MAX];

	cmd->node = node;
	return !metadata_check(host_metadata(host), cmd, message);
}

/* For an offline partition this broker is preferred, so the operator picks the leader by choosing
 * the broker. If this broker's disk is new, it is the last choice instead. An ISR member that
 * has kept its synced records precedes every replica that may lack them. */
bool host_choose_leader(struct host *host, const struct metadata_topic *mt, uint32_t partition,
			struct metadata_cmd *ret)
{
	const struct metadata_partition *mp = &mt->partitions[partition];
	const struct be_topic *t = host_stored_topic(host, mt->id);
	bool is_blank = t && partition < t->part_cnt && part_is_blank(t->parts[partition]);
	uint32_t self = host->options->node, survivor = 0;

	*ret = (struct metadata_cmd){ .kind = METADATA_ELECT,
				      .partition = partition,
				      .version = mp->version };
	memcpy(ret->topic_id, mt->id, sizeof(mt->id));
	if (mp->leader)
		return mp->leader != mp->replicas[0] && can_lead(host, ret, mp->replicas[0]);
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if ((mp->in_sync & mp->has_synced) >> i & 1 &&
		    (!survivor || mp->replicas[i] == self) && can_lead(host, ret, mp->replicas[i]))
			survivor = mp->replicas[i];
	if (survivor && can_lead(host, ret, survivor))
		return true;
	if (!is_blank && can_lead(host, ret, self))
		return true;
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if (mp->replicas[i] != self && can_lead(host, ret, mp->replicas[i]))
			return true;
	return can_lead(host, ret, self);
}

void host_log_election(const struct metadata_topic *mt, const struct metadata_cmd *cmd)
{
	if (!mt->partitions[cmd->partition].leader)
		LOG_AT(LOG_WARN, mt->name, 0,
		       "unclean election of broker %u as leader of partition %u; records that only "
		       "other replicas had are lost",
		       cmd->node, cmd->partition);
}

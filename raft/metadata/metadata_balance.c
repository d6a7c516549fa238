/*
 * The replicated state of a rebalance. The controller computes the plan (balance.h) and keeps it in
 * memory. The metadata records only that a rebalance is running and how far it is, so every mount
 * can show the progress, and a new controller knows that it must plan again.
 */
#include "raft/metadata/metadata_state.h"

#include <errno.h>

#define FLAG_HOSTS 1U
#define FLAG_SHARDS 2U

const struct metadata_balance *metadata_balance(const struct metadata *md)
{
	return &md->balance;
}

int metadata_check_balance(const struct metadata *md, const struct metadata_cmd *cmd,
			   char ret_sentence[SENTENCE_MAX])
{
	bool is_of_run = cmd->action == BALANCE_MOVE || cmd->action == BALANCE_FINISH;

	if (!is_of_run || (md->balance.run && md->balance.run == cmd->run))
		return 0;
	return sentence_fail(ret_sentence, -ESTALE, "the rebalance was canceled or restarted");
}

void metadata_move_balance(struct metadata *md, const struct metadata_cmd *cmd,
			   struct metadata_result *ret)
{
	struct metadata_balance *b = &md->balance;

	switch (cmd->action) {
	case BALANCE_START:
		b->run = md->applied_index;
		break;
	case BALANCE_MOVE:
		metadata_reassign(md, cmd);
		b->started_cnt += cmd->assign_cnt;
		b->left_cnt = cmd->left_cnt;
		ret->placements = cmd->assign_cnt > 0;
		break;
	case BALANCE_FINISH:
	case BALANCE_CANCEL:
		*b = (struct metadata_balance){ .spreads_hosts = b->spreads_hosts,
						.wants_shards = b->wants_shards };
		break;
	case BALANCE_SPREAD_HOSTS:
		b->spreads_hosts = true;
		break;
	case BALANCE_SHARD:
		b->wants_shards = !md->is_spread;
		break;
	}
}

void metadata_put_balance(struct buf *out, const struct metadata *md)
{
	buf_put_u8(out, (md->balance.spreads_hosts ? FLAG_HOSTS : 0) |
				(md->balance.wants_shards ? FLAG_SHARDS : 0));
	buf_put_le64(out, md->balance.run);
	buf_put_le32(out, md->balance.started_cnt);
	buf_put_le32(out, md->balance.left_cnt);
}

int metadata_get_balance(struct cursor *c, struct metadata *md)
{
	struct metadata_balance *b = &md->balance;
	uint8_t flags = cur_get_u8(c);

	b->spreads_hosts = flags & FLAG_HOSTS;
	b->wants_shards = flags & FLAG_SHARDS;
	b->run = cur_get_le64(c);
	b->started_cnt = cur_get_le32(c);
	b->left_cnt = cur_get_le32(c);
	if (flags > (FLAG_HOSTS | FLAG_SHARDS) || (b->wants_shards && md->is_spread) ||
	    b->run > md->applied_index || (!b->run && (b->started_cnt || b->left_cnt)) ||
	    ((flags || b->run) && !md->is_cluster))
		return -EBADMSG;
	return 0;
}

/*
 * The replication rates of brokers. Kafka's reassignment tool sets and removes them, and
 * DescribeConfigs reports them. They do not limit replication.
 */
#include "metadata/metadata_state.h"

#include <errno.h>

#define RATE(setting_name)                                                                         \
	{                                                                                          \
		.name = (setting_name), .type = SETTING_NUM, .max = INT64_MAX                      \
	}

const struct setting metadata_rates[METADATA_RATE_CNT] = {
	RATE("leader.replication.throttled.rate"),
	RATE("follower.replication.throttled.rate"),
	RATE("replica.alter.log.dirs.io.max.bytes.per.second"),
};

void metadata_put_throttle(struct buf *out, const struct metadata_throttle *t)
{
	buf_put_u8(out, t->set);
	for (unsigned i = 0; i < METADATA_RATE_CNT; i++)
		buf_put_le64(out, (uint64_t)t->rates[i]);
}

void metadata_get_throttle(struct cursor *c, struct metadata_throttle *ret)
{
	ret->set = cur_get_u8(c);
	if (ret->set >> METADATA_RATE_CNT)
		c->err = -EBADMSG;
	for (unsigned i = 0; i < METADATA_RATE_CNT; i++) {
		ret->rates[i] = (int64_t)cur_get_le64(c);
		if (ret->rates[i] < 0 || (ret->rates[i] && !(ret->set >> i & 1)))
			c->err = -EBADMSG;
	}
}

const struct metadata_throttle *metadata_find_throttle(const struct metadata *md, uint32_t node)
{
	const struct metadata_broker *b = metadata_broker(md, node);

	if (!node)
		return &md->throttle;
	return b ? &b->throttle : NULL;
}

int metadata_check_throttle(const struct metadata *md, const struct metadata_cmd *cmd,
			    char ret_sentence[SENTENCE_MAX])
{
	if (metadata_find_throttle(md, cmd->node))
		return 0;
	sentence_refuse(ret_sentence, "there is no broker %u", cmd->node);
	return -ENOENT;
}

void metadata_move_throttle(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_throttle *t =
		cmd->node ? &metadata_broker(md, cmd->node)->throttle : &md->throttle;

	t->set = (uint8_t)((t->set & ~cmd->rate_mask) | (cmd->throttle.set & cmd->rate_mask));
	for (unsigned i = 0; i < METADATA_RATE_CNT; i++)
		if (cmd->rate_mask >> i & 1)
			t->rates[i] = cmd->throttle.rates[i];
}

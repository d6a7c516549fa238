/*
 * `elect` in a cluster. Leadership returns to the preferred (first) replica if it is in sync. An
 * offline partition, whose in-sync replicas are all lost, gets an unclean election among the
 * remaining replicas.
 */
#include "daemon/broker/control.h"

#include "base/log.h"

#include <errno.h>

static bool can_lead(struct broker *b, struct metadata_cmd *cmd, uint32_t node)
{
	char message[SENTENCE_MAX];

	cmd->node = node;
	return !metadata_check(metalog_state(b->host.meta), cmd, message);
}

/* Returns the node to elect, or 0 if no election is possible or needed. For an offline partition
 * this broker is preferred, so the operator picks the leader by choosing the mount. If this
 * broker's disk is new, it is the last choice instead. */
static uint32_t choose(struct broker *b, const struct metadata_partition *mp,
		       struct metadata_cmd *cmd)
{
	const struct be_topic *t = host_topic_by_id(&b->host, cmd->topic_id);
	bool is_blank =
		t && cmd->partition < t->part_cnt && part_is_blank(t->parts[cmd->partition]);
	uint32_t self = b->host.options->node;

	if (mp->leader)
		return mp->leader != mp->replicas[0] && can_lead(b, cmd, mp->replicas[0])
			       ? mp->replicas[0]
			       : 0;
	if (!is_blank && can_lead(b, cmd, self))
		return self;
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if (mp->replicas[i] != self && can_lead(b, cmd, mp->replicas[i]))
			return mp->replicas[i];
	return can_lead(b, cmd, self) ? self : 0;
}

/* An election takes two passes. The first counts the changes, so that the second can attach the
 * token to the last one. */
struct election {
	struct broker *b;
	struct completion *token; /* completed when all changes are applied */
	struct be_why *why;
	bool is_counted;
	size_t cnt, done;
};

static int elect_partition(struct election *e, const struct metadata_topic *mt, uint32_t number)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	struct metadata_cmd cmd = { .kind = METADATA_ELECT,
				    .partition = number,
				    .version = mp->version };
	int r;

	memcpy(cmd.topic_id, mt->id, 16);
	cmd.node = choose(e->b, mp, &cmd);
	if (!cmd.node || !e->is_counted) {
		e->cnt += cmd.node && !e->is_counted;
		return 0;
	}
	if (!mp->leader)
		LOG_AT(LOG_WARN, mt->name, 0,
		       "unclean election of broker %u as leader of partition %u; records that only "
		       "other replicas had are lost",
		       cmd.node, number);
	r = broker_propose(e->b, &cmd, ++e->done == e->cnt ? e->token : NULL, e->why);
	return r == -EINPROGRESS ? 0 : r;
}

static int visit_partitions(struct election *e, const struct be_topic *t)
{
	const struct metadata *md = metalog_state(e->b->host.meta);
	const struct metadata_topic *mt;
	int r = 0;

	for (uint32_t i = 0; !r && (mt = metadata_topic_at(md, i)); i++) {
		if (!mt->partitions || (t && memcmp(mt->id, t->id, 16) != 0))
			continue;
		for (uint32_t k = 0; !r && k < mt->partition_cnt; k++)
			r = elect_partition(e, mt, k);
	}
	return r;
}

int control_elect(struct broker *b, const struct be_topic *t, struct completion *token,
		  struct be_why *why)
{
	struct election e = { .b = b, .token = token, .why = why };
	int r = visit_partitions(&e, t);

	e.is_counted = true;
	if (!r && e.cnt)
		r = visit_partitions(&e, t);
	return r || !e.cnt ? r : -EINPROGRESS;
}

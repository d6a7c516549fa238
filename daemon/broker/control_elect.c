/*
 * `elect` in a cluster. Leadership returns to the preferred (first) replica if it is in sync. An
 * offline partition, whose in-sync replicas are all lost, gets an unclean election among the
 * remaining replicas.
 */
#include "daemon/broker/control.h"

#include <errno.h>

/* An election takes two passes. The first counts the changes, so that the second can attach the
 * token to the last one. */
struct election {
	struct broker *b;
	uint32_t uid;
	struct completion *token; /* completed when all changes are applied */
	struct be_why *why;
	bool is_counted;
	size_t cnt, done;
};

static int elect_partition(struct election *e, const struct metadata_topic *mt, uint32_t number)
{
	struct metadata_cmd cmd;
	int r;

	if (!host_choose_leader(&e->b->host, mt, number, &cmd))
		return 0;
	if (!e->is_counted) {
		e->cnt++;
		return 0;
	}
	cmd.actor = metadata_actor_of(e->uid);
	host_log_election(mt, &cmd);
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

int control_elect(struct broker *b, uint32_t uid, const struct be_topic *t,
		  struct completion *token, struct be_why *why)
{
	struct election e = { .b = b, .uid = uid, .token = token, .why = why };
	int r = visit_partitions(&e, t);

	e.is_counted = true;
	if (!r && e.cnt)
		r = visit_partitions(&e, t);
	return r || !e.cnt ? r : -EINPROGRESS;
}

/*
 * `prefer` and `elect` in a cluster. Leadership returns to the preferred (first) replica if it is
 * in sync. With `elect`, an offline partition, whose in-sync replicas are all lost, gets an unclean
 * election among the remaining replicas.
 */
#include "daemon/broker/control.h"

#include <errno.h>
#include <stdlib.h>

/* Each further attempt needs another concurrent change of the partition. */
#define ATTEMPTS_MAX 16U

/* The election of one partition's leader. */
struct ballot {
	struct completion applied;
	struct election *election;
	uint8_t topic_id[16];
	uint32_t partition;
	unsigned attempt_cnt;
	bool may_be_unclean; /* the partition was offline when `elect` was written */
};

/* A command. It ends when all its ballots have ended, and reports the first failure. */
struct election {
	struct list link; /* broker.trims */
	struct broker *b;
	uint32_t uid;
	bool may_be_unclean;
	struct completion *token;
	int err;
	struct be_why why;
	size_t pending_cnt;
	struct ballot v[];
};

static void note_failure(struct election *e, int err, const struct be_why *why)
{
	if (e->err || !err)
		return;
	e->err = err;
	if (why)
		e->why = *why;
}

/* Proposes a leader according to the current metadata, if the partition still needs one. */
static void propose(struct ballot *v)
{
	struct election *e = v->election;
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(&e->b->host), v->topic_id);
	struct be_why why = { 0 };
	struct metadata_cmd cmd;
	int r;

	if (!mt || !(mt->partitions[v->partition].leader || v->may_be_unclean) ||
	    !host_choose_leader(&e->b->host, mt, v->partition, &cmd))
		return;
	cmd.actor = metadata_actor_of(e->uid);
	host_log_election(mt, &cmd);
	v->attempt_cnt++;
	r = broker_propose(e->b, &cmd, &v->applied, &why);
	if (r == -EINPROGRESS)
		e->pending_cnt++;
	else
		note_failure(e, r, &why);
}

static void on_applied(struct completion *applied, int err, const struct be_why *why)
{
	struct ballot *v = CONTAINER_OF(applied, struct ballot, applied);
	struct election *e = v->election;

	/* The command was valid when it was proposed, so another change has overtaken it. */
	if ((err == -ESTALE || err == -EINVAL || err == -ENOENT) && v->attempt_cnt < ATTEMPTS_MAX)
		propose(v);
	else
		note_failure(e, err, why);
	if (--e->pending_cnt)
		return;
	list_remove(&e->link);
	complete(e->token, e->err, &e->why);
	free(e);
}

/* Counts the partitions of t, or of all topics, that need an election. Adds them to e, if given. */
static size_t find_ballots(struct broker *b, const struct be_topic *t, struct election *e)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_topic *mt;
	struct metadata_cmd cmd;
	size_t cnt = 0;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		if (!mt->partitions || (t && memcmp(mt->id, t->id, 16) != 0))
			continue;
		for (uint32_t k = 0; k < mt->partition_cnt; k++) {
			if (!host_choose_leader(&b->host, mt, k, &cmd))
				continue;
			if (e) {
				e->v[cnt] = (struct ballot){
					.applied.done = on_applied,
					.election = e,
					.partition = k,
					.may_be_unclean =
						e->may_be_unclean && !mt->partitions[k].leader,
				};
				memcpy(e->v[cnt].topic_id, mt->id, 16);
			}
			cnt++;
		}
	}
	return cnt;
}

int control_elect(struct broker *b, uint32_t uid, const struct be_topic *t, bool may_be_unclean,
		  struct completion *token, struct be_why *why)
{
	size_t cnt = find_ballots(b, t, NULL);
	struct election *e = malloc(sizeof(*e) + cnt * sizeof(*e->v));
	int r;

	if (!e)
		return -ENOMEM;
	*e = (struct election){
		.b = b, .uid = uid, .may_be_unclean = may_be_unclean, .token = token
	};
	cnt = find_ballots(b, t, e);
	for (size_t i = 0; i < cnt && !e->err; i++)
		propose(&e->v[i]);
	if (e->pending_cnt) {
		list_put(&b->trims, &e->link);
		return -EINPROGRESS;
	}
	r = e->err;
	*why = e->why;
	free(e);
	return r;
}

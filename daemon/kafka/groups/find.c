/*
 * FindCoordinator. Any gateway can serve any group or transaction, so the choice only spreads the
 * load.
 *
 * A broker of release 0.2.0 may ask the group's coordinator whether an older gateway has the
 * members. The result is always i8 -1 and a null string.
 */
#include "daemon/kafka/groups/group_job.h"

#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"

#include <errno.h>

enum key_type { KEY_GROUP, KEY_TRANSACTION };

/* Rendezvous hashing: if a gateway joins or leaves, only its own keys move. */
static struct gateway choose(const struct gateways *all, struct word key, bool avoids_self)
{
	struct gateway best = { 0 };
	uint64_t most = 0;

	for (const struct gateway *g = all->v; g < all->v + all->cnt; g++) {
		uint64_t weight = place_weight(key, g->id);

		/* A broker that is cut off does not know which others are down. */
		if (!g->place.len || (avoids_self ? g->id == all->self : g->is_down) ||
		    weight < most)
			continue;
		most = weight;
		best = *g;
	}
	return best;
}

static void out_node(struct call *q, const struct gateway *g)
{
	out_i32(q, g->place.len ? g->id : -1);
	if (g->place.len) {
		place_put(q, g->place);
	} else {
		out_str(q, "");
		out_i32(q, -1);
	}
}

static void out_found(struct call *q, struct word key, int error, struct gateway g)
{
	if (q->version >= 4) {
		out_text(q, key);
		out_node(q, &g);
	}
	out_error(q, error ?: g.place.len ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE);
	if (q->version >= 1)
		out_str(q, NULL);
	if (q->version >= 4)
		out_tags(q);
	else
		out_node(q, &g);
}

static void serve(struct group_job *j)
{
	in_text(&j->q);
	out_i8(&j->q, -1);
	out_str(&j->q, NULL);
}

static void find(struct group_job *j, const struct gateways *all)
{
	struct request *r = j->r;
	bool avoids_self = r->connection->was_sent_away;
	struct word key = in_text(&r->q);

	if (j->key_type == KEY_TRANSACTION)
		out_found(&r->q, key, ERROR_NONE,
			  choose(all, key.len ? key : word_of(""), avoids_self));
	else if (j->key_type != KEY_GROUP)
		out_found(&r->q, key, ERROR_INVALID_REQUEST, (struct gateway){ 0 });
	else if (!group_name_of(key, j->name))
		out_found(&r->q, key, ERROR_INVALID_GROUP_ID, (struct gateway){ 0 });
	else
		out_found(&r->q, key, ERROR_NONE, choose(all, word_of(j->name), avoids_self));
}

static void find_all(struct request *r)
{
	struct group_job *j = r->state;
	struct gateways all;

	if (!describe_get_gateways(r, &all))
		return;
	while (j->left_cnt-- > 0 && !r->q.in.err)
		find(j, &all);
	out_tags(&r->q);
	gateways_fini(&all);
}

static bool is_cut_off(struct host *host)
{
	const struct be_topic *t = host_topic_find(host, OFFSETS_TOPIC);

	if (!host->ops->is_isolated(host))
		return false;
	for (uint32_t i = 0; t && i < t->part_cnt; i++)
		if (host->ops->is_cut_off(host, t->parts[i]))
			return true;
	return !t;
}

void groups_find_coordinator(struct request *r)
{
	struct group_job *j = group_job_new(r, serve);
	struct call *q = &r->q, ahead = *q;

	if (!j)
		return;
	if (q->version >= 4) {
		j->key_type = in_i8(q);
		j->left_cnt = in_cnt(q);
	} else {
		in_text(&ahead);
		j->key_type = (int8_t)(q->version >= 1 ? in_i8(&ahead) : KEY_GROUP);
		j->left_cnt = 1;
		q->in.err = ahead.in.err;
	}
	if (j->left_cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	/* A broker that is cut off can only guess. If the client asks again, the guess was wrong.
	 */
	if (r->connection->was_sent_away && is_cut_off(r->host))
		q->in.err = -ENOTCONN;
	r->connection->was_sent_away = is_cut_off(r->host);
	if (q->version >= 1)
		out_i32(q, 0); /* throttle time */
	if (q->version >= 4)
		out_cnt(q, MAX(j->left_cnt, 0));
	find_all(r);
}

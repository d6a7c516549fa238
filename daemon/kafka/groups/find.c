/*
 * FindCoordinator. Any gateway can serve any group or transaction, so the choice only spreads the
 * load.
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

static void find(struct request *r, int8_t key_type, const struct gateways *all)
{
	char name[TOPIC_TEXT_LEN];
	bool avoids_self = r->connection->was_sent_away;
	struct word key = in_text(&r->q);

	if (key_type == KEY_TRANSACTION)
		out_found(&r->q, key, ERROR_NONE,
			  choose(all, key.len ? key : word_of(""), avoids_self));
	else if (key_type != KEY_GROUP)
		out_found(&r->q, key, ERROR_INVALID_REQUEST, (struct gateway){ 0 });
	else if (!group_name_of(key, name))
		out_found(&r->q, key, ERROR_INVALID_GROUP_ID, (struct gateway){ 0 });
	else
		out_found(&r->q, key, ERROR_NONE, choose(all, word_of(name), avoids_self));
}

bool groups_are_cut_off(struct host *host)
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
	struct call *q = &r->q, ahead = *q;
	struct gateways all;
	int32_t cnt = 1;
	int8_t key_type;

	if (!r->connection) {
		q->in.err = -ENOTCONN;
		return;
	}
	if (q->version >= 4) {
		key_type = in_i8(q);
		cnt = in_cnt(q);
	} else {
		in_text(&ahead);
		key_type = (int8_t)(q->version >= 1 ? in_i8(&ahead) : KEY_GROUP);
		q->in.err = ahead.in.err;
	}
	if (cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	/* A broker that is cut off can only guess. If the client asks again, the guess was wrong.
	 */
	if (r->connection->was_sent_away && groups_are_cut_off(r->host))
		q->in.err = -ENOTCONN;
	r->connection->was_sent_away = groups_are_cut_off(r->host);
	if (q->version >= 1)
		out_i32(q, 0); /* throttle time */
	if (q->version >= 4)
		out_cnt(q, MAX(cnt, 0));
	if (!describe_get_gateways(r, &all))
		return;
	while (cnt-- > 0 && !q->in.err)
		find(r, key_type, &all);
	out_tags(q);
	gateways_fini(&all);
}

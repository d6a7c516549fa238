/*
 * FindCoordinator. Any gateway can serve any group or transaction, so the choice only spreads the
 * load. The exception is an older gateway, which keeps its own members. While there may be one, the
 * group's coordinator is asked where the members are:
 *
 *   item    the group ID
 *   result  i8 kind of the roster's members or -1, the older gateway that has members or null
 */
#include "daemon/kafka/groups/group_job.h"

#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"

#include <errno.h>

enum key_type { KEY_GROUP, KEY_TRANSACTION };
enum choice { CHOOSE_ANY, CHOOSE_NEW, CHOOSE_OLD, CHOOSE_OTHER };

static bool is_eligible(const struct gateways *all, const struct gateway *g, enum choice choice)
{
	bool is_self = g->id == all->self;

	if (!g->place.len)
		return false;
	/* A broker that is cut off does not know which others are down. */
	if (choice == CHOOSE_OTHER)
		return !is_self;
	return !g->is_down &&
	       (choice == CHOOSE_ANY || (g->is_new || is_self) == (choice == CHOOSE_NEW));
}

/* Rendezvous hashing: if a gateway joins or leaves, only its own keys move. */
static struct gateway choose(const struct gateways *all, struct word key, enum choice choice)
{
	struct gateway best = { 0 };
	uint64_t most = 0;

	for (const struct gateway *g = all->v; g < all->v + all->cnt; g++) {
		uint64_t weight = place_weight(key, g->id);

		if (!is_eligible(all, g, choice) || weight < most)
			continue;
		most = weight;
		best = *g;
	}
	return best;
}

static struct gateway find_holder(const struct host *host, const struct gateways *all,
				  struct word place)
{
	bool is_down;

	for (const struct gateway *g = all->v; !all->is_alone && g < all->v + all->cnt; g++)
		if (word_is(place, host->ops->gateway(host, (uint32_t)g->id, &is_down)->address))
			return *g;
	return (struct gateway){ .id = place_node_id(place), .place = place };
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
	bool is_found = !group_job_open(j, in_text(&j->q), GROUP_TO_FIND);
	struct word holder = { 0 };

	if (is_found)
		roster_is_elsewhere(j->roster, &holder);
	out_i8(&j->q, (int8_t)(is_found && j->roster->cnt ? (int)j->roster->kind : -1));
	out_text(&j->q, holder);
}

static void find_next(struct request *r);

static void on_asked(struct group_job *j)
{
	struct request *r = j->r;
	struct call result = { .is_flexible = r->q.is_flexible };
	struct word key = in_text(&r->q), holder;
	struct gateway g = { 0 };
	enum choice choice;
	struct gateways all;
	int8_t kind;

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	kind = in_i8(&result);
	holder = in_text(&result);
	if (!describe_get_gateways(r, &all))
		return;
	choice = kind < 0 ? CHOOSE_ANY : CHOOSE_NEW;
	if (j->error == ERROR_NOT_COORDINATOR ||
	    (kind != ROSTER_CLASSIC && group_job_defers_to_old(j)))
		choice = CHOOSE_OLD;
	if (holder.len && place_is_address(holder))
		g = find_holder(r->host, &all, holder);
	else if (group_name_of(key, j->name))
		g = choose(&all, word_of(j->name), choice);
	out_found(&r->q, key, ERROR_NONE, g);
	gateways_fini(&all);
	request_then(r, find_next);
}

static bool may_have_old_gateway(const struct gateways *all)
{
	return all->is_alone || choose(all, word_of(""), CHOOSE_OLD).place.len;
}

/* Returns false if the coordinator is being asked. */
static bool find(struct group_job *j, const struct gateways *all)
{
	struct request *r = j->r;
	enum choice choice = r->connection->was_sent_away ? CHOOSE_OTHER : CHOOSE_ANY;
	size_t pos = r->q.in.pos;
	struct word key = in_text(&r->q), item = { r->bytes.text + pos, r->q.in.pos - pos };

	if (j->key_type == KEY_TRANSACTION) {
		out_found(&r->q, key, ERROR_NONE, choose(all, key.len ? key : word_of(""), choice));
	} else if (j->key_type != KEY_GROUP) {
		out_found(&r->q, key, ERROR_INVALID_REQUEST, (struct gateway){ 0 });
	} else if (!group_name_of(key, j->name)) {
		out_found(&r->q, key, ERROR_INVALID_GROUP_ID, (struct gateway){ 0 });
	} else if (choice == CHOOSE_OTHER || (r->host->cluster && !may_have_old_gateway(all))) {
		out_found(&r->q, key, ERROR_NONE, choose(all, word_of(j->name), choice));
	} else {
		r->q.in.pos = pos;
		group_job_send(j, key, item, on_asked);
		return false;
	}
	return true;
}

static void find_next(struct request *r)
{
	struct group_job *j = r->state;
	struct gateways all;

	if (!describe_get_gateways(r, &all))
		return;
	while (j->left_cnt-- > 0 && !r->q.in.err && find(j, &all))
		;
	if (j->left_cnt < 0)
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
	find_next(r);
}

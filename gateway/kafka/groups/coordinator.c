/* FindCoordinator. The coordinators are the gateways of nodes.h. */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/nodes.h"
#include "protocol/place.h"

#include <errno.h>

enum key_type { KEY_GROUP, KEY_TRANSACTION };

static void out_node(struct call *q, const struct node *n)
{
	if (n) {
		out_i32(q, n->id);
		place_put(q, n->place);
		return;
	}
	out_i32(q, -1);
	out_str(q, "");
	out_i32(q, -1);
}

static void find(struct call *q, const struct nodes *nodes, int8_t type, struct word key,
		 bool is_cut_off)
{
	char group[TOPIC_TEXT_LEN], own[SOCKET_ADDRESS_LEN];
	struct buf holder = { 0 };
	struct refusal r = { 0 };
	struct node n = { 0 };
	int error = ERROR_NONE;

	/* Any gateway can serve a transaction. The choice only spreads the load. */
	if (type == KEY_TRANSACTION)
		n = (is_cut_off ? nodes_choose_other : nodes_choose)(nodes,
								     key.len ? key : word_of(""));
	else if (type != KEY_GROUP)
		error = ERROR_INVALID_REQUEST;
	else if (!group_name_of(key, group))
		error = ERROR_INVALID_GROUP_ID;
	else if (is_cut_off)
		n = nodes_choose_other(nodes, word_of(group));
	else
		error = claim_server(client_of(q)->kafka, nodes, group, &holder, &n, &r);
	/* A group's coordinator must not depend on the listener, or the group would have two. */
	n.place = nodes_address(nodes, &n, client_of(q), own);
	if (type == KEY_TRANSACTION && n.id && !n.place.len && !is_cut_off) {
		n = nodes_self(nodes);
		n.place = nodes_address(nodes, &n, client_of(q), own);
	}
	if (!error && !n.place.len)
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	if (q->version >= 4) {
		out_text(q, key);
		out_node(q, error ? NULL : &n);
	}
	out_error(q, error);
	if (q->version >= 1)
		out_str(q, error && *r.detail ? r.detail : NULL);
	if (q->version >= 4)
		out_tags(q);
	else
		out_node(q, error ? NULL : &n);
	buf_fini(&holder);
}

void call_find_coordinator(struct call *q)
{
	struct word key = q->version < 4 ? in_text(q) : word_of("");
	int8_t type = (int8_t)(q->version >= 1 ? in_i8(q) : KEY_GROUP);
	int32_t cnt = q->version >= 4 ? in_cnt(q) : 1;
	struct client *c = client_of(q);
	bool is_cut_off = c->kafka->is_cut_off;
	struct nodes nodes;

	/* A gateway that is cut off can only guess. If the client asks again, the guess was wrong.
	 */
	if (is_cut_off && c->was_sent_away)
		q->in.err = -ENOTCONN;
	c->was_sent_away = is_cut_off;
	if (q->in.err)
		return;
	nodes_read(q, &nodes);
	if (q->version >= 1)
		out_i32(q, 0);
	if (q->version >= 4)
		out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err)
		find(q, &nodes, type, q->version >= 4 ? in_text(q) : key, is_cut_off);
	out_tags(q);
	nodes_fini(&nodes);
}

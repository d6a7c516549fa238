/* FindCoordinator. The coordinators are the gateways of nodes.h. */
#include "gateway/kafka/claim.h"
#include "gateway/kafka/nodes.h"
#include "protocol/place.h"

void call_find_coordinator(struct call *q)
{
	struct word key = in_text(q);
	bool is_group = q->version < 1 || !in_i8(q);
	int error = ERROR_INVALID_GROUP_ID;
	char group[TOPIC_TEXT_LEN];
	struct node n = { .id = -1, .place = { ":-1", 3 } };
	struct refusal r = { 0 };
	struct nodes nodes;
	struct buf holder;

	if (q->in.err)
		return;
	buf_init(&holder);
	nodes_read(q, &nodes);
	if (is_group && group_name_of(key, group)) {
		error = claim_server(client_of(q)->kafka, &nodes, group, &holder, &n, &r);
	} else if (!is_group) {
		/* Any gateway can serve a transaction. The choice only spreads the load. */
		error = ERROR_NONE;
		n = nodes_choose(&nodes, key.len ? key : (struct word){ "", 0 });
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	if (q->version >= 1)
		out_str(q, error ? r.detail : NULL);
	out_i32(q, n.id);
	place_put(q, n.place);
	out_tags(q);
	nodes_fini(&nodes);
	buf_fini(&holder);
}

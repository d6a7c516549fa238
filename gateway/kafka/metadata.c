/*
 * Metadata, DescribeCluster and FindCoordinator. Clients see the gateways of nodes.h as brokers. If
 * a partition's leader has no gateway, the responding gateway reports itself as the leader, because
 * any mount can serve any partition.
 */
#include "gateway/kafka/claim.h"
#include "gateway/kafka/nodes.h"
#include "gateway/kafka/topic.h"

#include "base/name.h"

#include <errno.h>

#define CLUSTER_NAME "topicfs"
/* Authorized operations are not reported. */
#define NO_OPERATIONS INT32_MIN

static void out_replicas(struct call *q, const struct nodes *nodes, const struct topic_nodes *r)
{
	out_cnt(q, nodes->is_alone ? 1 : r->cnt);
	for (int32_t i = 0; i < (nodes->is_alone ? 1 : r->cnt); i++)
		out_i32(q, nodes->is_alone ? nodes->self : r->v[i]);
}

/* The replicas whose brokers are down. */
static void out_offline(struct call *q, const struct nodes *nodes, const struct topic_part *p)
{
	struct topic_nodes down = { 0 };

	for (int32_t i = 0; i < p->replicas.cnt && !nodes->is_alone; i++)
		if (nodes_is_broker_down(nodes, p->replicas.v[i]))
			down.v[down.cnt++] = p->replicas.v[i];
	out_cnt(q, down.cnt);
	for (int32_t i = 0; i < down.cnt; i++)
		out_i32(q, down.v[i]);
}

static void out_part(struct call *q, const struct nodes *nodes, const struct topic_part *p)
{
	bool is_offline = !p->leader || p->state == TOPIC_OFFLINE;

	out_error(q, is_offline ? ERROR_LEADER_NOT_AVAILABLE : ERROR_NONE);
	out_i32(q, p->number);
	out_i32(q, is_offline ? -1 : nodes_has(nodes, p->leader) ? p->leader : nodes->self);
	if (q->version >= 7)
		out_i32(q, p->epoch);
	out_replicas(q, nodes, &p->replicas);
	out_replicas(q, nodes, &p->in_sync);
	if (q->version >= 5)
		out_offline(q, nodes, p);
	out_tags(q);
}

static void out_id(struct call *q, struct word name)
{
	uint8_t id[16] = { 0 };

	if (name.text)
		topic_id(name, id);
	buf_put(q->out, id, sizeof(id));
}

static void out_topic(struct call *q, const struct nodes *nodes, struct word name, int error,
		      const struct topic *t)
{
	out_error(q, error);
	out_text(q, name);
	if (q->version >= 10)
		out_id(q, name);
	if (q->version >= 1)
		out_i8(q, t->cnt && topic_name_is_internal(t->name) ? 1 : 0);
	out_cnt(q, t->cnt);
	for (int32_t i = 0; i < t->cnt; i++)
		out_part(q, nodes, &t->parts[i]);
	if (q->version >= 8)
		out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

static void out_all(struct call *q, const struct nodes *nodes)
{
	struct refusal r = { 0 };
	struct topics all;

	if (!topics_read(&client_of(q)->kafka->mount, &all, &r)) {
		/* Close the connection. Clients would believe an empty list. */
		q->in.err = -ENOTCONN;
		return;
	}
	out_cnt(q, all.cnt);
	for (int32_t i = 0; i < all.cnt; i++)
		out_topic(q, nodes, (struct word){ all.v[i].name, strlen(all.v[i].name) }, 0,
			  &all.v[i]);
	topics_fini(&all);
}

static void out_named(struct call *q, const struct nodes *nodes, struct word name, bool creates)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	char text[TOPIC_TEXT_LEN];
	struct refusal r = { 0 };
	struct topic t = { 0 };
	int error = ERROR_NONE;

	if (!topic_name_of(name, text)) {
		error = ERROR_INVALID_TOPIC;
	} else if (!topic_read(m, text, &t, &r)) {
		error = error_of(r.err);
		/* Another client may have created the topic concurrently. */
		if (creates && r.err == ENOENT && (topic_make(m, text, &r) || r.err == EEXIST))
			error = topic_read(m, text, &t, &r) ? ERROR_NONE : error_of(r.err);
		/* The broker is stopping. A client that receives no partitions drops its positions
		 * and starts over. Close the connection, so that it asks another gateway. */
		else if (error == ERROR_NOT_LEADER || error == ERROR_REQUEST_TIMED_OUT)
			q->in.err = -ENOTCONN;
	}
	out_topic(q, nodes, name, error, &t);
	topic_fini(&t);
}

/* Parses a requested topic. Returns false if the topic is identified only by its ID. */
static bool in_topic(struct call *q, struct word *ret_name, uint8_t ret_id[16])
{
	if (q->version >= 10)
		in_id(q, ret_id);
	*ret_name = in_text(q);
	return q->version < 10 || ret_name->text;
}

static void out_unknown(struct call *q, const uint8_t id[16])
{
	out_error(q, ERROR_UNKNOWN_TOPIC_ID);
	out_str(q, q->version >= 12 ? NULL : "");
	buf_put(q->out, id, 16);
	out_i8(q, 0);
	out_cnt(q, 0);
	out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

/* names caches the list of all topics. The first call fills it. */
static void out_by_id(struct call *q, const struct nodes *nodes, const uint8_t id[16],
		      struct buf *names)
{
	struct refusal r = { 0 };
	bool is_found = false;
	struct word name;
	uint8_t its[16];

	if (!names->len && !mount_list(&client_of(q)->kafka->mount, names, &r, "topics"))
		q->in.err = -ENOTCONN;
	for (size_t pos = 0; !is_found && text_line(names, &pos, &name);) {
		topic_id(name, its);
		is_found = !memcmp(its, id, 16);
	}
	if (is_found)
		out_named(q, nodes, name, false);
	else
		out_unknown(q, id);
}

static void out_node(struct call *q, const struct node *n, bool has_rack)
{
	out_i32(q, n->id);
	out_place(q, n->place);
	if (has_rack)
		out_str(q, NULL);
}

static void out_brokers(struct call *q, const struct nodes *nodes)
{
	struct node n;

	out_cnt(q, (int32_t)text_line_cnt(&nodes->text));
	for (size_t pos = 0; nodes_next(nodes, &pos, &n);) {
		out_node(q, &n, q->version >= 1);
		out_tags(q);
	}
	if (q->version >= 2)
		out_str(q, CLUSTER_NAME);
	if (q->version >= 1)
		out_i32(q, nodes->self); /* controller ID: any mount accepts admin requests */
}

void call_describe_cluster(struct call *q)
{
	struct nodes nodes;
	int32_t cnt = 0;
	int8_t type = 1; /* endpoint type: brokers; there are no separate controllers */
	struct node n;

	in_i8(q); /* whether to include authorized operations */
	if (q->version >= 1)
		type = in_i8(q);
	out_i32(q, 0);
	out_error(q, type == 1 ? ERROR_NONE : ERROR_MISMATCHED_ENDPOINT_TYPE);
	out_str(q, NULL);
	if (q->version >= 1)
		out_i8(q, type);
	out_str(q, CLUSTER_NAME);
	nodes_read(q, &nodes);
	out_i32(q, nodes.self);
	for (size_t pos = 0; nodes_next(&nodes, &pos, &n);)
		cnt += !n.is_down;
	out_cnt(q, cnt);
	for (size_t pos = 0; nodes_next(&nodes, &pos, &n);) {
		if (n.is_down)
			continue;
		out_node(q, &n, true);
		if (q->version >= 2)
			out_i8(q, 0); /* not fenced */
		out_tags(q);
	}
	nodes_fini(&nodes);
	out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

/* Writes the requested topics. This is the second pass, after the later fields have been parsed. */
static void out_requested(struct call *q, struct call *requested, const struct nodes *nodes,
			  int32_t cnt, bool creates)
{
	struct buf names;
	struct word name;
	uint8_t id[16];

	buf_init(&names);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt; i++) {
		if (in_topic(requested, &name, id))
			out_named(q, nodes, name, creates);
		else
			out_by_id(q, nodes, id, &names);
		in_tags(requested);
	}
	buf_fini(&names);
}

void call_metadata(struct call *q)
{
	struct nodes nodes;
	struct word name;
	uint8_t id[16];
	int32_t cnt = in_cnt(q);
	struct call requested = *q;
	bool creates = true;

	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		in_topic(q, &name, id);
		in_tags(q);
	}
	if (q->version >= 4)
		creates = in_i8(q);
	if (q->in.err)
		return;
	if (q->version >= 3)
		out_i32(q, 0);
	nodes_read(q, &nodes);
	out_brokers(q, &nodes);
	if (cnt < 0 || (!cnt && !q->version))
		out_all(q, &nodes);
	else
		out_requested(q, &requested, &nodes, cnt, creates);
	nodes_fini(&nodes);
	if (q->version >= 8 && q->version <= 10)
		out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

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
	} else if (!is_group && topic_name_of(key, group)) {
		error = ERROR_NONE;
		n = nodes_choose(&nodes, group);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	if (q->version >= 1)
		out_str(q, error ? r.detail : NULL);
	out_i32(q, n.id);
	out_place(q, n.place);
	out_tags(q);
	nodes_fini(&nodes);
	buf_fini(&holder);
}

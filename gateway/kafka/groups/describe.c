/*
 * DescribeGroups, ConsumerGroupDescribe, ListGroups and DeleteGroups. The members of a classic
 * group are known only to its gateway. All other members are in the broker's report, and the
 * gateway adds what it knows of those that are Kafka clients.
 */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/consumer_protocol.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"
#include "gateway/kafka/share/share.h"
#include "gateway/kafka/share/share_group.h"
#include "protocol/place.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

/* ConsumerGroupDescribe's MemberType for a member that uses the consumer protocol. */
#define MEMBER_TYPE_CONSUMER 1

/* A group's kind and state. It borrows from the report and from the classic group. */
struct summary {
	bool is_consumer;
	struct word state, protocol_type;
	bool is_share;
};

/* Returns GROUP_ID_NOT_FOUND for a share group, and empties its report. */
static int exclude_share_group(const struct call *q, const char *group, struct report *report)
{
	struct refusal r = { 0 };
	int error = share_group_read(q, group, NULL, &r);

	if (error == ERROR_GROUP_ID_NOT_FOUND)
		return ERROR_NONE;
	report_fini(report);
	return error ? error : ERROR_GROUP_ID_NOT_FOUND;
}

static const char *state_name(enum group_state state)
{
	switch (state) {
	case GROUP_EMPTY:
		return "Empty";
	case GROUP_JOINING:
		return "PreparingRebalance";
	case GROUP_SYNCING:
		return "CompletingRebalance";
	case GROUP_STABLE:
		return "Stable";
	}
	return "Dead";
}

static struct word consumer_state(struct word state)
{
	if (word_is(state, state_name(GROUP_JOINING)))
		return word_of("Assigning");
	return word_is(state, state_name(GROUP_SYNCING)) ? word_of("Reconciling") : state;
}

static struct summary summarize(struct call *q, const struct held_group *h, const struct report *r)
{
	struct summary s = { .state = r->head.state, .protocol_type = word_of(CONSUMER_PROTOCOL) };

	if (h->group.cnt)
		return (struct summary){ false, word_of(state_name(h->group.state)),
					 word_of(h->group.type), false };
	/* The broker learns a moment later that the last classic member has left. */
	if (claim_is_own(client_of(q)->kafka, r))
		s.state = word_of(state_name(GROUP_EMPTY));
	if (r->has_label && (!r->member_cnt || claim_holder(r).len))
		s.protocol_type = r->label.protocol_type;
	s.is_consumer = stored_is_consumer(q, h->name, r);
	return s;
}

/* The message for GROUP_ID_NOT_FOUND, or else null. */
static void out_message(struct call *q, int error, const struct group_ref *g, const char *problem)
{
	char text[TOPIC_TEXT_LEN + 64];

	snprintf(text, sizeof(text), "Group %s %s.", g->name, problem);
	out_str(q, error == ERROR_GROUP_ID_NOT_FOUND ? text : NULL);
}

/* ---- DescribeGroups ---- */

static void out_classic_members(struct call *q, const struct group *g)
{
	bool is_stable = g->state == GROUP_STABLE;

	out_str(q, is_stable && g->protocol ? g->protocol : "");
	out_cnt(q, (int32_t)g->cnt);
	for (unsigned i = 0; i < g->cnt; i++) {
		const struct member *m = g->v[i];
		struct word metadata = member_metadata(g, m);

		out_str(q, m->id);
		if (q->version >= 4)
			out_str(q, m->instance);
		out_str(q, m->client_id);
		out_str(q, m->host);
		out_bytes(q, metadata.text, is_stable ? metadata.len : 0);
		out_bytes(q, m->assignment.data, is_stable ? m->assignment.len : 0);
		out_tags(q);
	}
}

static struct word or_null(struct word w)
{
	return w.len ? w : (struct word){ 0 };
}

static void out_broker_members(struct call *q, const struct report *r)
{
	size_t cnt = r->head.exclusive.len ? 0 : r->member_cnt;
	struct buf assignment = { 0 };

	out_str(q, "");
	out_cnt(q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++) {
		const struct report_member *m = &r->members[i];

		buf_reset(&assignment);
		consumer_put_assignment(r, m->slot, &assignment);
		if (buf_err(&assignment))
			q->in.err = -ENOMEM;
		out_text(q, m->name);
		if (q->version >= 4)
			out_text(q, or_null(m->instance));
		out_text(q, m->client_id);
		out_text(q, m->host);
		out_bytes(q, NULL, 0);
		out_bytes(q, assignment.data, assignment.len);
		out_tags(q);
	}
	buf_fini(&assignment);
}

static void describe(struct call *q, bool has_operations)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct summary sum = { false, word_of("Dead"), word_of(""), false };
	int error = ERROR_INVALID_GROUP_ID;
	struct held_group *h = NULL;
	struct stored s = { 0 };
	struct group_ref g;
	int64_t now_ms;

	/* Read the report before taking the lock that all groups share. */
	in_group(q, &g);
	if (*g.name)
		error = stored_read(q, g.name, GROUP_FILE_MEMBERS, &s);
	if (!error)
		error = exclude_share_group(q, g.name, &s.report);
	if (claim_holder(&s.report).len && !claim_is_own(client_of(q)->kafka, &s.report))
		error = ERROR_NOT_COORDINATOR;
	if (!error)
		h = groups_hold(all, g.name, &now_ms);
	if (h)
		sum = summarize(q, h, &s.report);
	else if (!error)
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	if (error == ERROR_GROUP_ID_NOT_FOUND && q->version < 6)
		error = ERROR_NONE;
	out_error(q, error);
	if (q->version >= 6)
		out_message(q, error, &g, "not found");
	out_text(q, g.id);
	out_text(q, sum.state);
	out_text(q, sum.protocol_type);
	if (h && h->group.cnt)
		out_classic_members(q, &h->group);
	else
		out_broker_members(q, &s.report);
	if (h)
		groups_unhold(all, h);
	if (q->version >= 3)
		out_i32(q, stored_operations(q, g.name, has_operations && !error));
	out_tags(q);
	stored_fini(&s);
}

void call_describe_groups(struct call *q)
{
	int32_t cnt = in_cnt(q);
	bool has_operations = q->version >= 3 && stored_wants_operations(q, cnt);

	if (q->version >= 1)
		out_i32(q, 0);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err)
		describe(q, has_operations);
	out_tags(q);
}

/* ---- ConsumerGroupDescribe ---- */

/* A file system consumer, or a static member that has left. */
static void out_other_member(struct call *q, const struct report *r, const struct report_member *m)
{
	const struct report_share *topics;
	size_t cnt = report_find_shares(r, m->slot, REPORT_SUBSCRIBED, &topics);

	out_text(q, m->name);
	out_text(q, or_null(m->instance));
	out_str(q, NULL); /* rack */
	out_i32(q, (int32_t)(r->head.generation & INT32_MAX));
	out_text(q, m->client_id);
	out_text(q, m->host);
	out_cnt(q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++)
		out_text(q, r->topics[topics[i].topic].name);
	out_str(q, NULL); /* regular expression */
}

static void out_consumer_members(struct call *q, const char *group, const struct report *r)
{
	out_cnt(q, (int32_t)r->member_cnt);
	for (size_t i = 0; i < r->member_cnt; i++) {
		const struct report_member *m = &r->members[i];

		if (!subscriber_describe(q, group, m->name))
			out_other_member(q, r, m);
		out_report_shares(q, r, m->slot, REPORT_ASSIGNED);
		out_tags(q);
		out_report_shares(q, r, m->slot, REPORT_TARGET);
		out_tags(q);
		if (q->version >= 1)
			out_i8(q, MEMBER_TYPE_CONSUMER);
		out_tags(q);
	}
}

static void describe_consumer_group(struct call *q, bool has_operations)
{
	const char *problem = "not found", *assignor = "";
	int error = ERROR_INVALID_GROUP_ID;
	struct stored s = { 0 };
	struct report *r = &s.report;
	struct group_ref g;

	in_group(q, &g);
	if (g.id.len && *g.name)
		error = stored_read(q, g.name, GROUP_FILE_MEMBERS, &s);
	if (!error && (!stored_is_consumer(q, g.name, r) ||
		       !share_group_read(q, g.name, NULL, &(struct refusal){ 0 }))) {
		error = ERROR_GROUP_ID_NOT_FOUND;
		problem = "is not a consumer group";
		report_fini(r);
	}
	if (!error)
		assignor = word_is(r->head.strategy, "range") ? "range" : "uniform";
	out_error(q, error);
	out_message(q, error, &g, problem);
	out_text(q, g.id);
	out_text(q, error ? word_of("") : consumer_state(r->head.state));
	/* The epochs of the group and of its assignment. */
	out_i32(q, (int32_t)(r->head.generation & INT32_MAX));
	out_i32(q, (int32_t)(r->head.generation & INT32_MAX));
	out_str(q, assignor);
	out_consumer_members(q, g.name, r);
	out_i32(q, stored_operations(q, g.name, has_operations && !error));
	out_tags(q);
	stored_fini(&s);
}

void call_consumer_describe(struct call *q)
{
	int32_t cnt = in_cnt(q);
	bool has_operations = stored_wants_operations(q, cnt);

	out_i32(q, 0);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err)
		describe_consumer_group(q, has_operations);
	out_tags(q);
}

/* ---- ListGroups ---- */

/* Every state and type that a group can be listed with. */
static const char *const filter_values[] = {
	"Empty",
	"PreparingRebalance",
	"CompletingRebalance",
	"Stable",
	"Assigning",
	"Reconciling",
	"Unknown",
	"classic",
	"consumer",
	"share",
};

struct listing {
	unsigned states, types; /* the filters, with one bit for each of filter_values */
	struct nodes nodes;
	struct buf groups; /* encoded */
	int32_t cnt;
};

static unsigned filter_bit(struct word value)
{
	for (unsigned i = 0; i < ARRAY_CNT(filter_values); i++)
		if (value.len == strlen(filter_values[i]) &&
		    !strncasecmp(value.text, filter_values[i], value.len))
			return 1U << i;
	return 0;
}

static unsigned in_filter(struct call *q, int since)
{
	int32_t cnt = q->version >= since ? in_cnt(q) : 0;
	unsigned bits = cnt > 0 ? 0 : ~0U;

	for (; cnt > 0 && !q->in.err; cnt--)
		bits |= filter_bit(in_text(q));
	return bits;
}

static void put_listed(const struct call *q, struct listing *l, struct word id,
		       const struct summary *s)
{
	struct call out = { .is_flexible = q->is_flexible, .out = &l->groups };
	struct word state = s->is_consumer ? consumer_state(s->state) : s->state;
	struct word type = word_of(s->is_share ? "share" : s->is_consumer ? "consumer" : "classic");

	if (!(l->states & filter_bit(state)) || !(l->types & filter_bit(type)))
		return;
	out_text(&out, id);
	out_text(&out, s->protocol_type);
	if (q->version >= 4)
		out_text(&out, state);
	if (q->version >= 5)
		out_text(&out, type);
	out_tags(&out);
	l->cnt++;
}

/* Clients ask every gateway and join the lists, so exactly one gateway must list a group. */
static bool is_listed_here(const struct listing *l, struct word name, const struct report *r)
{
	struct word holder = claim_holder(r);
	int32_t id = holder.len ? nodes_id(&l->nodes, holder) : 0;

	/* A gateway that is not registered has an ID that is derived from its address. */
	if (!id || (id == place_node_id(holder) && id != l->nodes.self))
		id = nodes_choose(&l->nodes, name).id;
	return !id || id == l->nodes.self;
}

/* The ID of a group whose name in the mount is escaped. Anyone who may commit can set the label, so
 * an ID that belongs to another name is ignored. */
static struct word id_of(const char *group, const struct report *r)
{
	char name[TOPIC_TEXT_LEN];

	return r->has_label && group_name_of(r->label.id, name) && !strcmp(name, group)
		       ? r->label.id
		       : word_of(group);
}

static struct summary summarize_share(const struct call *q, const char *group,
				      const struct report *r)
{
	bool has_members =
		r->member_cnt || share_members_has_group(client_of(q)->kafka->share_members, group);

	return (struct summary){ .state = word_of(has_members ? "Stable" : "Empty"),
				 .protocol_type = word_of("share"),
				 .is_share = true };
}

/* Returns false if the coordinator is not available. */
static bool list_group(struct call *q, struct listing *l, const char *group)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct summary sum = { false, word_of("Unknown"), word_of(CONSUMER_PROTOCOL), false };
	struct stored s;
	int error = stored_read(q, group, GROUP_FILE_MEMBERS, &s);
	bool is_share = !error && !share_group_read(q, group, NULL, &(struct refusal){ 0 });
	int64_t now_ms;
	struct held_group *h = error ? NULL : groups_hold(all, group, &now_ms);

	if (h)
		sum = is_share ? summarize_share(q, group, &s.report) : summarize(q, h, &s.report);
	/* The names of all groups are public. */
	if ((h || error == ERROR_GROUP_AUTHORIZATION_FAILED) &&
	    is_listed_here(l, word_of(group), &s.report))
		put_listed(q, l, id_of(group, &s.report), &sum);
	if (h)
		groups_unhold(all, h);
	stored_fini(&s);
	return h || (error && error != ERROR_COORDINATOR_NOT_AVAILABLE);
}

static int list_groups(struct call *q, struct listing *l)
{
	char group[TOPIC_TEXT_LEN];
	struct refusal r = { 0 };
	struct buf names = { 0 };
	int error = ERROR_NONE;
	struct word name;

	if (!mount_list(&client_of(q)->kafka->mount, &names, &r, "groups"))
		error = error_of_group(r.err);
	for (size_t pos = 0; !error && text_line(&names, &pos, &name);)
		if (group_name_of(name, group) && !list_group(q, l, group))
			error = ERROR_COORDINATOR_NOT_AVAILABLE;
	buf_fini(&names);
	return buf_err(&l->groups) ? ERROR_COORDINATOR_NOT_AVAILABLE : error;
}

void call_list_groups(struct call *q)
{
	struct listing l = { .states = in_filter(q, 4) };
	int error;

	l.types = in_filter(q, 5);
	if (q->in.err)
		return;
	nodes_read(q, &l.nodes);
	error = q->in.err ? ERROR_COORDINATOR_NOT_AVAILABLE : list_groups(q, &l);
	q->in.err = 0; /* the error code is enough, so the connection stays open */
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	out_cnt(q, error ? 0 : l.cnt);
	if (!error)
		buf_put(q->out, l.groups.data, l.groups.len);
	out_tags(q);
	nodes_fini(&l.nodes);
	buf_fini(&l.groups);
}

/* ---- DeleteGroups ---- */

static int delete_group(struct call *q, struct word name)
{
	char group[TOPIC_TEXT_LEN];
	struct refusal r = { 0 };
	struct held_group *h;
	int64_t now_ms;
	bool has_members;
	int error;

	if (!group_name_of(name, group))
		return ERROR_INVALID_GROUP_ID;
	error = login_authorize_group(q, group, R_OK);
	if (error)
		return error;
	h = groups_hold(client_of(q)->kafka->groups, group, &now_ms);
	if (!h)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	has_members = h->group.cnt;
	groups_unhold(client_of(q)->kafka->groups, h);
	if (has_members || share_members_has_group(client_of(q)->kafka->share_members, group))
		return ERROR_NON_EMPTY_GROUP;
	if (mount_rmdir(&client_of(q)->kafka->mount, &r, "groups/%s", group))
		return ERROR_NONE;
	return r.err == ENOENT			      ? ERROR_GROUP_ID_NOT_FOUND
	       : r.err == EBUSY || r.err == ENOTEMPTY ? ERROR_NON_EMPTY_GROUP
						      : error_of_group(r.err);
}

void call_delete_groups(struct call *q)
{
	int32_t cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err) {
		struct word name = in_text(q);

		out_text(q, name);
		out_error(q, delete_group(q, name));
		out_tags(q);
	}
	out_tags(q);
}

/*
 * DescribeGroups, ListGroups and DeleteGroups. A group is described from its members on this
 * gateway or, if it has none, from the mount.
 */
#include "gateway/kafka/call.h"
#include "gateway/kafka/groups.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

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

/* Reads the group's `state` file into text and its state name into ret ("Dead" if the group does
 * not exist). Returns a Kafka error code. */
static int mount_state(struct call *q, const char *group, char *ret, size_t len, struct buf *text)
{
	static const char name[] = "\"state\":\"";
	struct refusal r = { 0 };
	const char *at = NULL;
	bool is_read = mount_read(&client_of(q)->kafka->mount, text, &r, "groups/%s/state", group);

	if (is_read)
		at = memmem(text->data, text->len, name, sizeof(name) - 1);
	else
		buf_reset(text);
	snprintf(ret, len, "%.*s", at ? (int)strcspn(at + sizeof(name) - 1, "\"") : 4,
		 at ? at + sizeof(name) - 1 : "Dead");
	return is_read || r.err == ENOENT ? ERROR_NONE : error_of_group(r.err);
}

static void out_described_member(struct call *q, const struct group *g, const struct member *m)
{
	struct word metadata = member_metadata(g, m);

	out_str(q, m->id);
	if (q->version >= 4)
		out_str(q, m->instance);
	out_str(q, m->client_id);
	out_str(q, m->host);
	out_bytes(q, metadata.text, metadata.len);
	out_bytes(q, m->assignment.data, m->assignment.len);
	out_tags(q);
}

/* ---- Members that the mount manages: file system consumers and subscriber.h ---- */

/* Converts {"orders":[0,1]} to Kafka's assignment encoding: version, topics, user data. */
static void take_assignment(struct scan *text, struct buf *ret)
{
	struct scan_value topic, number;
	size_t topic_at = ret->len + 2, at;
	uint32_t topic_cnt = 0, cnt;
	uint64_t partition;

	buf_put_zero(ret, 6);
	if (!scan_open(text, '{'))
		return;
	for (; scan_member(text, &topic); topic_cnt++) {
		buf_put_u8(ret, (uint8_t)(topic.len >> 8));
		buf_put_u8(ret, (uint8_t)topic.len);
		buf_put(ret, topic.text, topic.len);
		at = ret->len;
		buf_put_zero(ret, 4);
		if (!scan_open(text, '['))
			return;
		for (cnt = 0; scan_element(text) && scan_value(text, &number); cnt++) {
			if (!scan_uint(&number, INT32_MAX, &partition))
				return;
			buf_put_le32(ret, htobe32((uint32_t)partition));
		}
		if (!ret->err)
			buf_set_le32(ret, at, htobe32(cnt));
	}
	if (!ret->err)
		buf_set_le32(ret, topic_at, htobe32(topic_cnt));
	buf_put_le32(ret, UINT32_MAX);
}

static void out_value(struct call *q, const struct scan_value *v)
{
	struct buf text;

	buf_init(&text);
	if (v->text)
		scan_decode(v, &text);
	out_text(q, (struct word){ v->text ? (const char *)text.data : NULL, text.len });
	buf_fini(&text);
}

/* Writes one element of `members` in the group's state. */
static void out_mount_member(struct call *q, struct scan *text)
{
	struct scan_value name, value, id = { 0 }, instance = { 0 }, client = { 0 }, host = { 0 };
	struct buf assignment;

	buf_init(&assignment);
	if (scan_open(text, '{'))
		while (scan_member(text, &name)) {
			if (scan_is(&name, "assignment"))
				take_assignment(text, &assignment);
			else if (!scan_value(text, &value))
				break;
			else if (scan_is(&name, "member_id"))
				id = value;
			else if (scan_is(&name, "group_instance_id"))
				instance = value;
			else if (scan_is(&name, "client_id"))
				client = value;
			else if (scan_is(&name, "client_host"))
				host = value;
		}
	out_value(q, &id);
	if (q->version >= 4)
		out_value(q, &instance);
	out_value(q, &client);
	out_value(q, &host);
	out_bytes(q, NULL, 0);
	out_bytes(q, assignment.data, assignment.len);
	out_tags(q);
	buf_fini(&assignment);
}

static void out_mount_members(struct call *q, const struct buf *state)
{
	struct scan text, members = { 0 };
	struct scan_value name, value;
	int32_t cnt = 0;

	scan_init(&text, state->data, state->len);
	if (state->len && scan_open(&text, '{'))
		while (scan_member(&text, &name)) {
			/* A gateway holds the group, and only that gateway knows the members. */
			if (scan_is(&name, "exclusive"))
				break;
			if (!scan_is(&name, "members")) {
				scan_value(&text, &value);
				continue;
			}
			members = text;
			if (scan_open(&text, '['))
				for (; scan_element(&text); cnt++)
					scan_value(&text, &value);
			break;
		}
	out_cnt(q, cnt);
	if (cnt && scan_open(&members, '['))
		while (scan_element(&members))
			out_mount_member(q, &members);
}

static void describe(struct call *q, struct word name)
{
	char group[TOPIC_TEXT_LEN], state[64];
	struct held_group *h = NULL;
	const struct group *g = NULL;
	int error = ERROR_INVALID_GROUP_ID;
	struct buf text;
	int64_t now_ms;

	buf_init(&text);
	/* Read the mount before taking the lock that all groups share. */
	if (group_name_of(name, group))
		error = mount_state(q, group, state, sizeof(state), &text);
	if (!error)
		h = groups_hold(client_of(q)->kafka->groups, group, &now_ms);
	if (!error && !h)
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	g = h && h->group.cnt ? &h->group : NULL;
	out_error(q, error);
	out_text(q, name);
	out_str(q, g ? state_name(g->state) : h ? state : "Dead");
	out_str(q, g && g->type ? g->type : "consumer");
	out_str(q, g && g->protocol ? g->protocol : "");
	if (g)
		out_cnt(q, (int32_t)g->cnt);
	else
		out_mount_members(q, &text);
	for (unsigned i = 0; g && i < g->cnt; i++)
		out_described_member(q, g, g->v[i]);
	if (q->version >= 3)
		out_i32(q, INT32_MIN); /* authorized operations: not reported */
	out_tags(q);
	if (h)
		groups_unhold(client_of(q)->kafka->groups, h);
	buf_fini(&text);
}

void call_describe_groups(struct call *q)
{
	int32_t cnt = in_cnt(q);

	if (q->version >= 1)
		out_i32(q, 0);
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err)
		describe(q, in_text(q));
	out_tags(q);
}

/* Lists the mount's groups, and local groups that have not committed yet, one per line. */
static int list_groups(struct call *q, struct buf *out)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct refusal r = { 0 };

	if (!mount_list(&client_of(q)->kafka->mount, out, &r, "groups")) {
		buf_reset(out);
		return error_of_group(r.err);
	}
	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt; i++) {
		struct word line;
		bool is_listed = !all->v[i]->group.cnt;

		for (size_t pos = 0; !is_listed && text_line(out, &pos, &line);)
			is_listed = word_is(line, all->v[i]->name);
		if (!is_listed)
			buf_printf(out, "%s\n", all->v[i]->name);
	}
	pthread_mutex_unlock(&all->lock);
	return ERROR_NONE;
}

/* Gets a group's state from its local members or, if it has none, from the mount. */
static void find_state(struct call *q, struct word name, char *ret, size_t len)
{
	struct groups *all = client_of(q)->kafka->groups;
	char group[TOPIC_TEXT_LEN];
	struct buf text;

	snprintf(ret, len, "Unknown");
	if (!group_name_of(name, group) || login_authorize_group(q, group, R_OK))
		return;
	*ret = 0;
	pthread_mutex_lock(&all->lock);
	for (unsigned i = 0; i < all->cnt; i++)
		if (word_is(name, all->v[i]->name) && all->v[i]->group.cnt)
			snprintf(ret, len, "%s", state_name(all->v[i]->group.state));
	pthread_mutex_unlock(&all->lock);
	buf_init(&text);
	if (!*ret && mount_state(q, group, ret, len, &text))
		snprintf(ret, len, "Unknown");
	buf_fini(&text);
}

static bool is_wanted(const struct call *states, int32_t cnt, const char *state)
{
	struct call s = *states;

	for (int32_t i = 0; i < cnt; i++)
		if (word_is(in_text(&s), state))
			return true;
	return cnt <= 0;
}

void call_list_groups(struct call *q)
{
	int32_t filter_cnt = q->version >= 4 ? in_cnt(q) : 0;
	struct call filter = *q;
	struct word name, state;
	struct buf groups, chosen; /* chosen: "STATE NAME" lines */
	char text[64] = "-";
	int error;

	buf_init(&groups);
	buf_init(&chosen);
	error = list_groups(q, &groups);
	for (size_t pos = 0; text_line(&groups, &pos, &name);) {
		if (q->version >= 4)
			find_state(q, name, text, sizeof(text));
		if (is_wanted(&filter, filter_cnt, text))
			buf_printf(&chosen, "%s %.*s\n", text, (int)name.len, name.text);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	out_cnt(q, (int32_t)text_line_cnt(&chosen));
	for (size_t pos = 0; text_line(&chosen, &pos, &name);) {
		text_word(&name, &state);
		out_text(q, (struct word){ name.text + 1, name.len - 1 });
		out_str(q, "consumer");
		if (q->version >= 4)
			out_text(q, state);
		out_tags(q);
	}
	out_tags(q);
	buf_fini(&groups);
	buf_fini(&chosen);
}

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
	if (has_members)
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
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err) {
		struct word name = in_text(q);

		out_text(q, name);
		out_error(q, delete_group(q, name));
		out_tags(q);
	}
	out_tags(q);
}

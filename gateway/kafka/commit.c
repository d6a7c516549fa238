/*
 * OffsetCommit, TxnOffsetCommit and OffsetFetch. Offsets are stored in the mount's group of the
 * same name. `lag` and `state` therefore cover Kafka consumers too, and a group keeps its position
 * whichever interface its members use.
 */
#include "gateway/kafka/claim.h"
#include "gateway/kafka/committed.h"
#include "gateway/kafka/subscriber.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* ---- OffsetCommit ---- */

/* Checks that the sender may commit. Anyone may commit to a group without members. */
static int check(struct call *q, const char *name, const struct group_who *who)
{
	struct held_group *h;
	int error = ERROR_NONE;
	int64_t now_ms;

	if (who->generation >= 0) {
		error = subscriber_check(client_of(q)->kafka->subscribers, name, who->member,
					 who->generation);
		if (error != ERROR_UNKNOWN_MEMBER_ID)
			return error;
		error = ERROR_NONE;
	}
	h = groups_hold(client_of(q)->kafka->groups, name, &now_ms);
	if (!h)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	if (h->group.cnt || who->generation >= 0)
		error = group_check(&h->group, now_ms, who);
	groups_unhold(client_of(q)->kafka->groups, h);
	/* A producer keeps using its cached coordinator until it gets NOT_COORDINATOR. */
	if (error == ERROR_UNKNOWN_MEMBER_ID && claim_is_elsewhere(q, name))
		error = ERROR_NOT_COORDINATOR;
	return error;
}

struct commit_entry {
	int32_t partition;
	int64_t offset;
	struct word metadata;
};

/* epoch_since: the request version that added the leader epoch. */
static struct commit_entry in_entry(struct call *q, int epoch_since)
{
	struct commit_entry e = { .partition = in_i32(q) };

	e.offset = in_i64(q);
	if (q->version >= epoch_since)
		in_i32(q);
	e.metadata = in_text(q);
	in_tags(q);
	return e;
}

/* Returns false if the entry cannot be written as one line. */
static bool put_line(const char *topic, const struct commit_entry *e, struct buf *out)
{
	if (e->metadata.len && memchr(e->metadata.text, '\n', e->metadata.len))
		return false;
	buf_printf(out, "%s %d %lld%s", topic, e->partition, (long long)e->offset,
		   e->metadata.len ? " " : "");
	buf_put(out, e->metadata.text, e->metadata.len);
	buf_put_u8(out, '\n');
	return true;
}

/* Commits all lines or none. Creates the group if it is missing. */
static int commit(struct call *q, const char *group, const struct buf *lines)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct refusal r = { 0 };
	bool good = !buf_err(lines) && mount_write(m, lines, &r, "groups/%s/commit", group);

	if (!good && r.err == ENOENT && (mount_mkdir(m, &r, "groups/%s", group) || r.err == EEXIST))
		good = mount_write(m, lines, &r, "groups/%s/commit", group);
	if (good)
		return ERROR_NONE;
	if (!r.err || r.err == ENOTCONN || r.err == ECONNABORTED)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	return r.err == EMSGSIZE		   ? ERROR_OFFSET_METADATA_TOO_LARGE
	       : r.err == EACCES || r.err == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED
	       : r.err == EINVAL		   ? ERROR_OFFSET_OUT_OF_RANGE
	       : r.err == ESTALE		   ? ERROR_UNKNOWN_MEMBER_ID
						   : error_of_change(r.err);
}

/*
 * Commits the whole request with one write, which takes one round trip to the replicas. Returns
 * false if the partitions must be committed one by one, so that each gets its own result.
 */
static bool commit_together(struct call *q, const char *group, int32_t topic_cnt, int epoch_since,
			    int *ret_error)
{
	struct call ahead = *q;
	struct buf lines = { 0 };
	unsigned line_cnt = 0;
	bool is_valid = true;

	while (is_valid && topic_cnt-- > 0 && !ahead.in.err) {
		char topic[TOPIC_TEXT_LEN];

		is_valid = topic_name_of(in_text(&ahead), topic);
		for (int32_t i = in_cnt(&ahead); is_valid && i > 0 && !ahead.in.err; i--) {
			struct commit_entry e = in_entry(&ahead, epoch_since);

			is_valid = put_line(topic, &e, &lines) && lines.len <= ATOMIC_WRITE_MAX;
			line_cnt++;
		}
		in_tags(&ahead);
	}
	is_valid = is_valid && line_cnt > 1 && !ahead.in.err;
	*ret_error = is_valid ? commit(q, group, &lines) : ERROR_NONE;
	buf_fini(&lines);
	return is_valid && (!*ret_error || *ret_error == ERROR_COORDINATOR_NOT_AVAILABLE ||
			    *ret_error == ERROR_REQUEST_TIMED_OUT);
}

static int commit_alone(struct call *q, const char *group, struct word name,
			const struct commit_entry *e)
{
	char topic[TOPIC_TEXT_LEN];
	struct buf line = { 0 };
	int error;

	if (!topic_name_of(name, topic))
		return ERROR_INVALID_TOPIC;
	error = put_line(topic, e, &line) ? commit(q, group, &line) : ERROR_INVALID_REQUEST;
	buf_fini(&line);
	return error;
}

static bool is_listed(const struct buf *names, struct word name)
{
	struct word line;

	for (size_t pos = 0; text_line(names, &pos, &line);)
		if (line.len == name.len && !memcmp(line.text, name.text, name.len))
			return true;
	return false;
}

/* error: the result of all partitions, if the request has already failed. stale: the topics to
 * reject, from subscriber_find_stale(). */
static void commit_topics(struct call *q, const char *group, int32_t topic_cnt, int error,
			  int epoch_since, const struct buf *stale)
{
	bool is_done =
		error || (!stale->len && commit_together(q, group, topic_cnt, epoch_since, &error));

	out_cnt(q, topic_cnt);
	while (topic_cnt-- > 0 && !q->in.err) {
		struct word name = in_text(q);
		int32_t cnt = in_cnt(q);
		bool is_stale = is_listed(stale, name);

		out_text(q, name);
		out_cnt(q, cnt);
		while (cnt-- > 0 && !q->in.err) {
			struct commit_entry e = in_entry(q, epoch_since);

			if (q->in.err)
				return;
			out_i32(q, e.partition);
			out_error(q, is_done	? error
				     : is_stale ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
						: commit_alone(q, group, name, &e));
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
}

void call_offset_commit(struct call *q)
{
	struct word name = in_text(q);
	struct group_who who = { .generation = in_i32(q) };
	char group[TOPIC_TEXT_LEN] = "";
	struct buf stale = { 0 };
	int error_code;
	int32_t cnt;

	who.member = in_text(q);
	if (q->version >= 7)
		who.instance = in_text(q);
	if (q->version <= 4)
		in_i64(q); /* retention time: the group's `config` decides instead */
	cnt = in_cnt(q);
	if (q->in.err)
		return;
	error_code = group_name_of(name, group) ? login_authorize_group(q, group, W_OK)
						: ERROR_INVALID_GROUP_ID;
	if (!error_code)
		error_code = check(q, group, &who);
	if (!error_code && who.generation >= 0)
		subscriber_find_stale(q, group, who.member, &stale);
	if (q->version >= 3)
		out_i32(q, 0);
	commit_topics(q, group, cnt, error_code, 6, &stale);
	buf_fini(&stale);
	out_tags(q);
}

/* ---- TxnOffsetCommit ---- */

/* Builds the request for the broker. Its client ID is replaced with the member and the generation
 * in the mount's group, which the broker checks. Returns a Kafka error code. */
static int put_fenced(struct call *q, const char *group, struct word member)
{
	/* The client ID follows the API key, the version and the correlation ID. */
	const size_t id_pos = 8, rest_pos = id_pos + 2 + q->client_id.len;
	char fence[SOCKET_ADDRESS_LEN + 64];
	int error = claim_words(client_of(q)->kafka, group, member, fence, sizeof(fence));

	if (error)
		return error;
	buf_reset(q->out);
	socket_frame_begin(q->out);
	buf_put(q->out, q->in.data, id_pos);
	out_str(&(struct call){ .out = q->out }, fence);
	buf_put(q->out, q->in.data + rest_pos, q->in.len - rest_pos);
	return ERROR_NONE;
}

/*
 * The broker stages the offsets in the transaction, but only the gateway knows the members. This
 * check runs before and after the broker's step. A member that passes both still had its partitions
 * when the offsets became pending, so its successor waits for them in OffsetFetch.
 */
void call_commit_in_transaction(struct call *q)
{
	char group[TOPIC_TEXT_LEN] = "";
	struct group_who who = { .generation = -1 };
	struct word name;
	int error;
	int32_t cnt;

	in_text(q); /* the transactional ID */
	name = in_text(q);
	in_i64(q); /* the producer's ID and epoch */
	in_i16(q);
	if (q->version >= 3) {
		who.generation = in_i32(q);
		who.member = in_text(q);
		who.instance = in_text(q);
	}
	cnt = in_cnt(q);
	if (q->in.err)
		return;
	error = group_name_of(name, group) ? login_authorize_group(q, group, W_OK)
					   : ERROR_INVALID_GROUP_ID;
	if (!error && who.generation >= 0)
		error = check(q, group, &who);
	if (!error && !client_of(q)->is_approved)
		error = put_fenced(q, group, who.member);
	client_of(q)->is_approved = !error;
	if (!error)
		return;
	out_i32(q, 0);
	commit_topics(q, group, cnt, error, 2, &(struct buf){ 0 });
	out_tags(q);
}

/* ---- OffsetFetch ---- */

/* librdkafka does not retry OffsetFetch after COORDINATOR_NOT_AVAILABLE: the consumer keeps its
 * partitions and never fetches them. Every client retries COORDINATOR_LOAD_IN_PROGRESS. */
static int fetch_error(int err)
{
	int error = error_of_group(err);

	return error == ERROR_COORDINATOR_NOT_AVAILABLE ? ERROR_COORDINATOR_LOAD_IN_PROGRESS
							: error;
}

/* An error applies to the whole group. Clients retry only if the whole request reports it, and the
 * remaining partitions would fail as well. */
static void out_offset(struct call *q, struct committed *c, const char *topic, int32_t partition,
		       int *error)
{
	bool is_pending = !*error && committed_is_pending(c, topic, partition);
	struct word metadata = { .text = "" };
	int64_t offset = -1;
	int err = 0;

	if (*c->group && *topic && !*error && !is_pending)
		err = committed_find(c, topic, partition, &offset, &metadata);
	if (err)
		*error = fetch_error(err);
	out_i32(q, partition);
	out_i64(q, offset);
	if (q->version >= 5)
		out_i32(q, -1);
	out_text(q, metadata);
	out_error(q, is_pending ? ERROR_UNSTABLE_OFFSET_COMMIT : *error);
	out_tags(q);
}

/* A directory that does not exist is empty. One that cannot be read sets *error. */
static void list_offsets(const struct mount *m, const char *path, struct buf *out, int *error)
{
	struct refusal r = { 0 };

	buf_reset(out);
	if (mount_list(m, out, &r, path))
		return;
	buf_reset(out);
	if (r.err != ENOENT)
		*error = fetch_error(r.err);
}

/* Writes all committed offsets of the group. Returns a Kafka error code. */
static int out_all(struct call *q, struct committed *c)
{
	const char *group = c->group;
	const struct mount *m = &client_of(q)->kafka->mount;
	int error = ERROR_NONE;
	char path[2 * TOPIC_TEXT_LEN + 32], name[TOPIC_TEXT_LEN];
	struct buf topics, parts;
	struct word topic, part;

	buf_init(&topics);
	buf_init(&parts);
	snprintf(path, sizeof(path), "groups/%s/offsets", group);
	if (*group)
		list_offsets(m, path, &topics, &error);
	out_cnt(q, (int32_t)text_line_cnt(&topics));
	for (size_t pos = 0; text_line(&topics, &pos, &topic);) {
		out_text(q, topic);
		if (!topic_name_of(topic, name))
			*name = 0;
		snprintf(path, sizeof(path), "groups/%s/offsets/%s", group, name);
		list_offsets(m, path, &parts, &error);
		out_cnt(q, (int32_t)text_line_cnt(&parts));
		for (size_t at = 0; text_line(&parts, &at, &part);)
			out_offset(q, c, name, (int32_t)word_uint(part), &error);
		out_tags(q);
	}
	buf_fini(&topics);
	buf_fini(&parts);
	return error;
}

/* Looks ahead, past cnt topics, at the field require_stable. */
static bool requires_stable(const struct call *q, int32_t cnt)
{
	struct call ahead = *q;

	if (q->version < 7)
		return false;
	for (; cnt > 0 && !ahead.in.err; cnt--) {
		in_text(&ahead);
		for (int32_t left = in_cnt(&ahead); left > 0; left--)
			in_i32(&ahead);
		in_tags(&ahead);
	}
	return in_i8(&ahead);
}

void call_offset_fetch(struct call *q)
{
	struct word name = in_text(q);
	int32_t cnt = in_cnt(q);
	char group[TOPIC_TEXT_LEN], topic[TOPIC_TEXT_LEN];
	struct committed c = { .mount = &client_of(q)->kafka->mount, .group = group };
	struct refusal r = { 0 };
	int err, error;

	if (q->in.err)
		return;
	if (!group_name_of(name, group))
		*group = 0;
	if (!mount_answers(&client_of(q)->kafka->mount, &r)) {
		/* Close the connection. A response without offsets would make the client reset its
		 * position. */
		q->in.err = -ENOTCONN;
		return;
	}
	err = *group && requires_stable(q, cnt) ? committed_read_pending(&c) : 0;
	error = err ? fetch_error(err) : ERROR_NONE;
	if (q->version >= 3)
		out_i32(q, 0);
	if (cnt < 0 && !error)
		error = out_all(q, &c);
	else
		out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err) {
		struct word topic_name = in_text(q);
		int32_t part_cnt = in_cnt(q);

		if (!topic_name_of(topic_name, topic))
			*topic = 0;
		out_text(q, topic_name);
		out_cnt(q, part_cnt);
		while (part_cnt-- > 0 && !q->in.err)
			out_offset(q, &c, topic, in_i32(q), &error);
		in_tags(q);
		out_tags(q);
	}
	committed_fini(&c);
	if (!error)
		error = *group ? login_authorize_group(q, group, R_OK) : ERROR_INVALID_GROUP_ID;
	if (q->version >= 2)
		out_error(q, error);
	out_tags(q);
}

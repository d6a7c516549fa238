/*
 * DescribeQuorum. Only the controller knows how far the other members are, so the request is
 * forwarded to it. A standalone broker is a quorum of one. Like cluster/brokers, this is public.
 *
 * Raft's index of an entry is its offset plus one, so a last index equals a log end offset.
 */
#include "daemon/kafka/forward.h"
#include "daemon/kafka/handlers.h"
#include "lib/protocol/place.h"
#include "raft/metalog/quorum.h"

#include <errno.h>
#include <stdlib.h>

/* A valid request has about 30 bytes after its header. */
#define REQUEST_BYTES_MAX (1024U * 1024U)

/* Returns whether the request names partition 0 of the metadata log, and nothing else. */
static bool in_is_metadata_log(struct call *q)
{
	int32_t topic_cnt = in_cnt(q), cnt = 0, partition = 0;
	struct word topic = { "", 0 };

	for (int32_t i = 0; i < topic_cnt && !q->in.err; i++) {
		topic = in_text(q);
		cnt = in_cnt(q);
		for (int32_t n = 0; n < cnt && !q->in.err; n++) {
			partition = in_i32(q);
			in_tags(q);
		}
		in_tags(q);
	}
	return topic_cnt == 1 && cnt == 1 && word_is(topic, METALOG_TOPIC) && !partition;
}

static void out_outcome(struct call *q, int error, const char *message)
{
	out_error(q, error);
	if (q->version >= 2)
		out_str(q, message);
}

static void out_failure(struct call *q, int error, const char *message)
{
	out_outcome(q, error, message);
	out_cnt(q, 0);
	if (q->version >= 2)
		out_cnt(q, 0);
	out_tags(q);
}

/* Decodes the request again, and rejects each of its partitions. */
static void out_unknown(struct request *r)
{
	struct call *q = &r->q;
	int32_t topic_cnt;

	request_rewind(r);
	topic_cnt = in_cnt(q);
	out_outcome(q, ERROR_NONE, "");
	out_cnt(q, MAX(topic_cnt, 0));
	for (; topic_cnt > 0; topic_cnt--) {
		struct topic_key key;
		int32_t cnt;

		in_topic_key(q, false, &key);
		cnt = in_cnt(q);
		out_topic_key(q, false, &key);
		out_cnt(q, MAX(cnt, 0));
		for (; cnt > 0; cnt--) {
			out_i32(q, in_i32(q));
			in_tags(q);
			out_outcome(q, ERROR_UNKNOWN_TOPIC_OR_PARTITION,
				    "the only quorum is that of " METALOG_TOPIC "-0");
			out_i32(q, 0); /* the leader */
			out_i32(q, 0); /* its epoch */
			out_i64(q, 0); /* the high watermark */
			out_cnt(q, 0);
			out_cnt(q, 0);
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
	if (q->version >= 2)
		out_cnt(q, 0);
	out_tags(q);
}

static const struct metadata_broker *broker_of(const struct host *host, uint64_t id)
{
	const struct metadata_broker *b =
		metadata_find_broker(host_metadata(host), quorum_node(id));

	return b && quorum_id(b->node, b->directory_id) == id ? b : NULL;
}

static void out_member(struct request *r, uint64_t id)
{
	static const uint8_t unknown[16];
	const struct host *host = r->host;
	const struct metadata_broker *b = broker_of(host, id);
	const struct raft *raft = quorum_raft(host->meta);
	uint64_t last = raft ? raft_last_index(raft) : metadata_applied_index(host_metadata(host));
	bool is_leader = !raft || id == raft_leader(raft);
	uint64_t end = is_leader ? last : raft_match(raft, id);
	int64_t heard_ms = host->now_ms;
	struct call *q = &r->q;

	if (!is_leader)
		heard_ms = end ? heard_ms - raft_silence_ms(raft, id) : -1;
	out_i32(q, (int32_t)quorum_node(id));
	if (q->version >= 2)
		buf_put(q->out, b ? b->directory_id : unknown, sizeof(unknown));
	out_i64(q, end ? (int64_t)end : -1);
	if (q->version >= 1) {
		out_i64(q, heard_ms);
		out_i64(q, end == last ? heard_ms : -1); /* when it was last caught up */
	}
	out_tags(q);
}

/* Whether the broker follows the metadata log without being a Raft member. */
static bool is_outside(const struct raft_members *members, const struct metadata_broker *b)
{
	return b->is_live && !quorum_has_node(members, b->node);
}

static void out_members(struct request *r, const struct raft_members *members, bool votes)
{
	const struct metadata *md = host_metadata(r->host);
	bool has_others = !votes && quorum_raft(r->host->meta);
	const struct metadata_broker *b;
	int32_t cnt = 0;

	for (unsigned i = 0; i < members->cnt; i++)
		cnt += members->v[i].votes == votes;
	for (uint32_t i = 0; has_others && (b = metadata_broker_at(md, i)); i++)
		cnt += is_outside(members, b);
	out_cnt(&r->q, cnt);
	for (unsigned i = 0; i < members->cnt; i++)
		if (members->v[i].votes == votes)
			out_member(r, members->v[i].id);
	for (uint32_t i = 0; has_others && (b = metadata_broker_at(md, i)); i++)
		if (is_outside(members, b))
			out_member(r, quorum_id(b->node, b->directory_id));
}

/* A voter's listener is the address at which the other brokers reach it. */
static void out_nodes(struct request *r, const struct raft_members *members)
{
	const struct metadata_broker *listed[RAFT_MEMBER_MAX];
	struct call *q = &r->q;
	int32_t cnt = 0;

	for (unsigned i = 0; i < members->cnt; i++) {
		const struct metadata_broker *b = broker_of(r->host, members->v[i].id);

		if (members->v[i].votes && b && strchr(b->address, ':'))
			listed[cnt++] = b;
	}
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt; i++) {
		struct word host;
		int32_t port = place_split(
			(struct word){ listed[i]->address, strlen(listed[i]->address) }, &host);

		out_i32(q, (int32_t)listed[i]->node);
		out_cnt(q, 1);
		out_str(q, "CONTROLLER");
		out_text(q, host);
		out_i16(q, (int16_t)(uint16_t)port);
		out_tags(q);
		out_tags(q);
	}
}

static void out_quorum(struct request *r)
{
	const struct host *host = r->host;
	const struct raft *raft = quorum_raft(host->meta);
	const struct raft_members self = {
		1, { { quorum_id(host->options->node, store_directory_id(host->store)), true } }
	};
	const struct raft_members *members = raft ? raft_members(raft) : &self;
	struct call *q = &r->q;

	out_outcome(q, ERROR_NONE, "");
	out_cnt(q, 1);
	out_str(q, METALOG_TOPIC);
	out_cnt(q, 1);
	out_i32(q, 0); /* the partition */
	out_outcome(q, ERROR_NONE, "");
	out_i32(q, (int32_t)host->options->node);
	out_i32(q, (int32_t)(raft ? raft_term(raft) : metalog_term(host->meta)));
	out_i64(q, (int64_t)metadata_applied_index(host_metadata(host)));
	out_members(r, members, true);
	out_members(r, members, false);
	out_tags(q);
	out_tags(q);
	if (q->version >= 2)
		out_nodes(r, members);
	out_tags(q);
}

static void free_forward(struct request *r)
{
	forward_fini(r->state);
	free(r->state);
	r->state = NULL;
	r->on_free = NULL;
}

static void on_forwarded(struct request *r)
{
	enum forward_result result = ((const struct forward *)r->state)->result;

	free_forward(r);
	if (result == FORWARD_ANSWERED)
		return;
	request_rewind(r);
	if (result == FORWARD_LOCAL)
		describe_quorum(r);
	else
		out_failure(&r->q, ERROR_REQUEST_TIMED_OUT, "the controller cannot be reached");
}

static void ask_controller(struct request *r)
{
	request_keep(r);
	r->state = r->q.in.err ? NULL : calloc(1, sizeof(struct forward));
	if (!r->state) {
		r->q.in.err = -ENOMEM;
		return;
	}
	r->on_free = free_forward;
	forward_start(r->state, r, 0);
	request_then(r, on_forwarded);
}

void describe_quorum(struct request *r)
{
	struct forward_origin *origin = forward_origin(r);
	bool is_valid = in_is_metadata_log(&r->q);

	if (r->bytes.len > REQUEST_BYTES_MAX)
		r->q.in.err = -EMSGSIZE;
	if (r->q.in.err)
		return;
	if (!is_valid)
		out_unknown(r);
	else if (!r->host->cluster || quorum_leads(r->host->meta))
		out_quorum(r);
	else if (origin)
		origin->verdict = FORWARDED_ELSEWHERE;
	else
		ask_controller(r);
}

/*
 * ConsumerGroupHeartbeat (KIP-848). A member uses this one request to join, report its partitions,
 * receive its assignment and leave. See subscriber.h.
 */
#include "gateway/kafka/claim.h"
#include "gateway/kafka/limits.h"
#include "gateway/kafka/subscriber.h"

#include <endian.h>
#include <errno.h>
#include <unistd.h>

/* Member epochs with a special meaning. */
enum { EPOCH_JOINS = 0, EPOCH_LEAVES = -1, EPOCH_STATIC_LEAVES = -2 };

struct heartbeat {
	char group[TOPIC_TEXT_LEN];
	struct word id, instance;
	int32_t epoch;
	struct buf request; /* line for `join`; empty if the subscription is unchanged */
	bool has_shares;
	struct buf shares;
	int error;
};

/* ---- The request ---- */

/* Whether w has no whitespace, which would split it in a line for `join`. */
static bool is_one_word(struct word w)
{
	for (size_t i = 0; i < w.len; i++)
		if ((unsigned char)w.text[i] <= ' ')
			return false;
	return true;
}

static void in_subscription(struct call *q, struct heartbeat *b)
{
	int32_t timeout_ms = in_i32(q), cnt = in_cnt(q);
	struct word regex = { 0 }, assignor;
	bool has_topics = cnt > 0;

	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct word name = in_text(q);
		char topic[TOPIC_TEXT_LEN];

		if (!topic_name_of(name, topic))
			b->error = ERROR_INVALID_TOPIC;
		else
			buf_printf(&b->request, "%s%s", i ? "," : "topics=", topic);
	}
	if (q->version >= 1)
		regex = in_text(q);
	if (regex.len && !has_topics)
		buf_printf(&b->request, "pattern=%.*s", (int)regex.len, regex.text);
	if (regex.len && (has_topics || !is_one_word(regex)))
		b->error = ERROR_INVALID_REGULAR_EXPRESSION;
	if (!is_one_word(b->instance))
		b->error = ERROR_INVALID_REQUEST;
	assignor = in_text(q);
	if (assignor.len && !word_is(assignor, "uniform") && !word_is(assignor, "range"))
		b->error = ERROR_UNSUPPORTED_ASSIGNOR;
	if (!b->request.len)
		return;
	if (assignor.len)
		buf_printf(&b->request, " strategy=%s",
			   word_is(assignor, "range") ? "range" : "cooperative-sticky");
	if (b->instance.len)
		buf_printf(&b->request, " instance=%.*s", (int)b->instance.len, b->instance.text);
	if (timeout_ms >= GROUP_TIMEOUT_MIN_MS)
		buf_printf(&b->request, " rebalance.timeout.ms=%d", timeout_ms);
	buf_put_u8(&b->request, '\n');
}

static void in_shares(struct call *q, struct heartbeat *b)
{
	int32_t topic_cnt = in_cnt(q);

	b->has_shares = topic_cnt >= 0;
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		uint8_t share[SHARE_LEN];

		in_id(q, share);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
			uint32_t be = htobe32((uint32_t)in_i32(q));

			memcpy(share + 16, &be, sizeof(be));
			buf_put(&b->shares, share, sizeof(share));
		}
		in_tags(q);
	}
}

static void in_heartbeat(struct call *q, struct heartbeat *b)
{
	*b = (struct heartbeat){ 0 };
	buf_init(&b->request);
	buf_init(&b->shares);
	if (!group_name_of(in_text(q), b->group))
		b->error = ERROR_INVALID_GROUP_ID;
	b->id = in_text(q);
	b->epoch = in_i32(q);
	b->instance = in_text(q);
	in_text(q); /* rack */
	in_subscription(q, b);
	in_shares(q, b);
	if (buf_err(&b->request) || buf_err(&b->shares))
		q->in.err = -ENOMEM;
}

/* ---- The response ---- */

static void out_shares(struct call *q, const struct buf *shares)
{
	const uint8_t *all = shares->data;
	int32_t topic_cnt = 0;
	size_t end;

	for (size_t pos = 0; pos < shares->len; pos += SHARE_LEN)
		topic_cnt += !pos || memcmp(all + pos, all + pos - SHARE_LEN, 16) != 0;
	out_cnt(q, topic_cnt);
	for (size_t pos = 0; pos < shares->len; pos = end) {
		for (end = pos; end < shares->len && !memcmp(all + end, all + pos, 16);)
			end += SHARE_LEN;
		buf_put(q->out, all + pos, 16);
		out_cnt(q, (int32_t)((end - pos) / SHARE_LEN));
		for (; pos < end; pos += SHARE_LEN)
			buf_put(q->out, all + pos + 16, 4);
		out_tags(q);
	}
	out_tags(q);
}

static void out_heartbeat(struct call *q, const struct heartbeat *b, const struct refusal *r,
			  const struct subscriber *s, bool has_shares)
{
	out_i32(q, 0);
	out_error(q, b->error);
	out_str(q, b->error && *r->detail ? r->detail : NULL);
	out_text(q, b->id);
	out_i32(q, s ? s->epoch : b->epoch);
	out_i32(q, KAFKA_BEAT_MS);
	out_i8(q, s && has_shares ? 1 : -1);
	if (s && has_shares)
		out_shares(q, &s->shares);
	out_tags(q);
}

/* ---- Handling ---- */

static struct subscriber *join(struct call *q, struct heartbeat *b, struct refusal *r)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	struct subscriber *s = subscriber_get(q, b->group, b->id, &b->error);

	/* A known member that rejoins has lost its partitions and starts from scratch. */
	if (s)
		subscriber_put(all, s, true);
	else if (b->error != ERROR_UNKNOWN_MEMBER_ID)
		return NULL;
	b->error = ERROR_INVALID_REQUEST;
	if (!b->request.len || !b->id.len) {
		refuse(r, EINVAL, "a joining member must send a member ID and a subscription");
		return NULL;
	}
	b->error = ERROR_NOT_COORDINATOR;
	if (claim_is_elsewhere(q, b->group))
		return NULL;
	return subscriber_new(q, b->group, b->id, b->instance, &b->request, &b->error, r);
}

static struct subscriber *continue_member(struct call *q, struct heartbeat *b, struct refusal *r,
					  bool *ret_is_retry)
{
	struct subscriber *s = subscriber_get(q, b->group, b->id, &b->error);

	if (b->error == ERROR_UNKNOWN_MEMBER_ID && claim_is_elsewhere(q, b->group))
		b->error = ERROR_NOT_COORDINATOR;
	if (!s || b->epoch < 0)
		return s;
	/* The previous epoch is accepted, because the last response may have been lost. */
	*ret_is_retry = b->epoch == s->epoch - 1;
	if (b->epoch != s->epoch && !*ret_is_retry)
		b->error = ERROR_FENCED_MEMBER_EPOCH;
	else if (b->request.len)
		b->error = subscriber_ask(client_of(q), s, &b->request, r);
	if (b->has_shares)
		subscriber_own(s, b->epoch, &b->shares);
	return s;
}

void call_consumer_heartbeat(struct call *q)
{
	bool is_new = false, is_retry = false;
	struct subscriber *s = NULL;
	struct refusal r = { 0 };
	struct heartbeat b;

	in_heartbeat(q, &b);
	if (!q->in.err && !b.error)
		b.error = login_authorize_group(q, b.group, W_OK);
	if (!q->in.err && !b.error)
		s = b.epoch == EPOCH_JOINS ? join(q, &b, &r)
					   : continue_member(q, &b, &r, &is_retry);
	if (s && b.epoch >= 0 && !b.error)
		b.error = subscriber_step(client_of(q), s, b.epoch ? 0 : KAFKA_BEAT_MS, &is_new);
	if (!q->in.err)
		out_heartbeat(q, &b, &r, b.epoch < 0 || b.error ? NULL : s, is_new || is_retry);
	if (s)
		subscriber_put(client_of(q)->kafka->subscribers, s,
			       b.epoch < 0 || b.error == ERROR_FENCED_MEMBER_EPOCH);
	buf_fini(&b.request);
	buf_fini(&b.shares);
}

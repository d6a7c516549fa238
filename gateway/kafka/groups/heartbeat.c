/*
 * ConsumerGroupHeartbeat (KIP-848). A member uses this one request to join, report its partitions,
 * receive its assignment and leave. See subscriber.h.
 */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/consumer_protocol.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"
#include "gateway/kafka/limits.h"

#include <endian.h>
#include <errno.h>
#include <unistd.h>

/* Member epochs with a special meaning. */
enum { EPOCH_JOINS = 0, EPOCH_LEAVES = -1, EPOCH_STATIC_LEAVES = -2 };

struct heartbeat {
	struct group_ref group;
	struct subscriber_join who;
	char new_id[MEMBER_ID_LEN];
	int32_t epoch;
	struct subscription subscription;
	bool has_shares;
	struct buf shares;
	int error;
};

/* ---- The request ---- */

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

static bool is_empty(struct word w)
{
	return w.text && !w.len;
}

/* Returns what is wrong with the request, or NULL. */
static const char *find_fault(const struct call *q, const struct heartbeat *b)
{
	if (!b->group.id.len || !*b->group.name)
		return "the group ID is empty or too long";
	/* In version 0, the coordinator generates the ID. */
	if (!b->who.id.len && (q->version >= 1 || b->epoch != EPOCH_JOINS))
		return "the member ID is empty";
	if (is_empty(b->who.instance) || is_empty(b->who.rack))
		return "the instance ID or the rack is empty";
	if (b->epoch < EPOCH_STATIC_LEAVES)
		return "the member epoch is invalid";
	if (b->epoch == EPOCH_STATIC_LEAVES && !b->who.instance.text)
		return "a static member must send its instance ID";
	if (b->epoch == EPOCH_JOINS && !b->subscription.has_names && !b->subscription.has_regex)
		return "a joining member must send a subscription";
	if (b->epoch == EPOCH_JOINS && b->shares.len)
		return "a joining member cannot own partitions";
	return NULL;
}

static void in_heartbeat(struct call *q, struct heartbeat *b, struct refusal *r)
{
	const char *fault;

	*b = (struct heartbeat){ 0 };
	in_group(q, &b->group);
	b->who.id = in_text(q);
	b->epoch = in_i32(q);
	b->who.instance = in_text(q);
	b->who.rack = in_text(q);
	b->error = in_subscription(q, &b->subscription, r);
	in_shares(q, b);
	if (buf_err(&b->shares))
		q->in.err = -ENOMEM;
	fault = find_fault(q, b);
	if (fault) {
		refuse(r, EINVAL, "%s", fault);
		b->error = ERROR_INVALID_REQUEST;
	} else if (!b->who.id.len) {
		member_id_make(q, b->new_id);
		b->who.id = word_of(b->new_id);
	}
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
	out_text(q, b->error ? word_of(NULL) : b->who.id);
	out_i32(q, s ? s->epoch : b->error ? 0 : b->epoch);
	out_i32(q, s ? KAFKA_BEAT_MS : 0);
	out_i8(q, s && has_shares ? 1 : -1);
	if (s && has_shares)
		out_shares(q, &s->shares);
	out_tags(q);
}

/* ---- Handling ---- */

static struct subscriber *join(struct call *q, struct heartbeat *b, struct refusal *r)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	struct subscriber *s = subscriber_get(q, b->group.name, b->who.id, &b->error);

	/* A known member that rejoins has lost its partitions and starts from scratch. */
	if (s)
		subscriber_put(all, s, true);
	else if (b->error != ERROR_UNKNOWN_MEMBER_ID)
		return NULL;
	b->error = ERROR_NOT_COORDINATOR;
	if (claim_is_elsewhere(q, b->group.name))
		return NULL;
	s = subscriber_new(q, b->group.name, &b->who, &b->subscription, &b->error, r);
	if (s)
		stored_label(q, &b->group, true, word_of(CONSUMER_PROTOCOL));
	return s;
}

static struct subscriber *continue_member(struct call *q, struct heartbeat *b, struct refusal *r,
					  bool *ret_is_retry)
{
	struct subscriber *s = subscriber_get(q, b->group.name, b->who.id, &b->error);

	if (b->error == ERROR_UNKNOWN_MEMBER_ID && claim_is_elsewhere(q, b->group.name))
		b->error = ERROR_NOT_COORDINATOR;
	if (!s || b->epoch < 0)
		return s;
	/* The previous epoch is accepted, because the last response may have been lost. */
	*ret_is_retry = b->epoch == s->epoch - 1;
	if (b->epoch != s->epoch && !*ret_is_retry)
		b->error = ERROR_FENCED_MEMBER_EPOCH;
	else if (subscription_is_change(&b->subscription))
		b->error = subscriber_ask(client_of(q), s, &b->subscription, r);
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

	in_heartbeat(q, &b, &r);
	if (!q->in.err && !b.error)
		b.error = login_authorize_group(q, b.group.name, W_OK);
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
	subscription_fini(&b.subscription);
	buf_fini(&b.shares);
}

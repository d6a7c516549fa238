/*
 * ShareFetch and ShareAcknowledge: the request, its effect on the session, and the response. Both
 * acknowledge records, and ShareFetch then leases more.
 */
#include "programs/kafka/share/exchange.h"

#include "programs/client/usage.h"
#include "programs/kafka/limits.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* A session whose user has no byte rate looks for one this often. */
#define QUOTA_CHECK_MS 1000

struct share_head {
	struct group_ref group;
	struct word member;
	int32_t epoch, min_bytes;
	int8_t acquire_mode;
	bool has_acks, is_too_large;
	struct refusal why;
};

static bool is_fetch(const struct exchange *x)
{
	return x->q->key == API_SHARE_FETCH;
}

static size_t part_cnt(const struct exchange *x)
{
	return x->parts.len / sizeof(struct share_part);
}

/* ---- The request ---- */

static void in_topics(struct exchange *x, struct share_head *h, bool are_forgotten)
{
	struct call *q = x->q;

	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct share_part p = { .is_forgotten = are_forgotten,
					.is_fetched = !are_forgotten && is_fetch(x) };

		in_id(q, p.key.id);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
			p.key.number = in_i32(q);
			if (!are_forgotten) {
				p.acks_pos = acknowledge_skip(q);
				p.is_listed =
					p.acks_pos || !is_fetch(x) || h->epoch == SESSION_OPENS;
				in_tags(q);
			}
			h->has_acks |= p.acks_pos != 0;
			h->is_too_large |= part_cnt(x) == KAFKA_OFFSETS_MAX;
			if (!h->is_too_large)
				buf_put(&x->parts, &p, sizeof(p));
		}
		in_tags(q);
	}
}

static void in_request(struct exchange *x, struct share_head *h)
{
	struct call *q = x->q;

	in_group(q, &h->group);
	h->member = in_text(q);
	h->epoch = in_i32(q);
	if (is_fetch(x)) {
		x->wait_ms = in_i32(q);
		h->min_bytes = in_i32(q);
		x->max_bytes = in_i32(q);
		x->max_records = in_i32(q);
		in_i32(q); /* batch size */
		if (q->version >= 2)
			h->acquire_mode = in_i8(q); /* max_records is strict in both modes */
	}
	x->renews = q->version >= 2 && in_i8(q);
	in_topics(x, h, false);
	if (is_fetch(x))
		in_topics(x, h, true);
}

static int check_request(const struct exchange *x, struct share_head *h)
{
	const char *fault = NULL;

	if (!h->group.id.len || !*h->group.name)
		fault = "the group ID is empty or too long";
	else if (!h->member.len || h->member.len >= MEMBER_ID_LEN)
		fault = "the member ID is empty or too long";
	else if (h->is_too_large)
		fault = "the request has too many partitions";
	else if (h->acquire_mode != 0 && h->acquire_mode != 1)
		fault = "the acquire mode is unknown";
	else if (x->renews && (x->wait_ms || h->min_bytes || x->max_bytes || x->max_records))
		fault = "a request that renews records cannot fetch any";
	else if (is_fetch(x) && h->epoch == SESSION_OPENS && h->has_acks)
		fault = "the first request of a session cannot acknowledge records";
	if (fault) {
		refuse(&h->why, EINVAL, "%s", fault);
		return ERROR_INVALID_REQUEST;
	}
	return !is_fetch(x) && h->epoch == SESSION_OPENS ? ERROR_INVALID_SHARE_SESSION_EPOCH
							 : ERROR_NONE;
}

/* ---- The session ---- */

static int by_key(const void *a, const void *b)
{
	const struct share_key *x = a, *y = b;
	int order = memcmp(x->id, y->id, TOPIC_ID_LEN);

	return order ? order : (x->number > y->number) - (x->number < y->number);
}

/* Sorts the partitions, and merges the entries of each one. */
static void merge_parts(struct exchange *x)
{
	struct share_part *last = exchange_begin(x);

	if (!x->parts.len)
		return;
	qsort(last, part_cnt(x), sizeof(*last), by_key);
	for (const struct share_part *p = last + 1; p != exchange_end(x); p++) {
		if (by_key(p, last)) {
			*++last = *p;
			continue;
		}
		if (p->acks_pos && last->acks_pos)
			last->ack_error = ERROR_INVALID_REQUEST;
		last->acks_pos = MAX(last->acks_pos, p->acks_pos);
		last->is_fetched |= p->is_fetched;
		last->is_forgotten |= p->is_forgotten;
		last->is_listed |= p->is_listed;
	}
	x->parts.len = (size_t)(last + 1 - exchange_begin(x)) * sizeof(*last);
}

/* Combines the request's partitions with the session's. Returns false if there are too many. */
static bool update_session(struct exchange *x)
{
	struct share_session *s = x->session;
	const struct share_key *keys = (const struct share_key *)s->partitions.data;
	int idx = 0;

	for (size_t i = 0; is_fetch(x) && i < s->partitions.len / sizeof(*keys); i++)
		buf_put(&x->parts, &(struct share_part){ .key = keys[i], .is_fetched = true },
			sizeof(struct share_part));
	merge_parts(x);
	if (is_fetch(x))
		buf_reset(&s->partitions);
	for (struct share_part *p = exchange_begin(x); idx >= 0 && p != exchange_end(x); p++) {
		if (p == exchange_begin(x) || memcmp(p->key.id, p[-1].key.id, TOPIC_ID_LEN) != 0)
			idx = session_add_topic(s, p->key.id);
		p->topic_idx = (unsigned)idx;
		p->is_fetched &= !p->is_forgotten;
		if (p->is_fetched)
			buf_put(&s->partitions, &p->key, sizeof(p->key));
	}
	return idx >= 0 && !buf_err(&x->parts) && !buf_err(&s->partitions) &&
	       s->partitions.len <= KAFKA_OFFSETS_MAX * sizeof(*keys);
}

static struct topic_ref *ref_of(const struct exchange *x, const struct share_part *p)
{
	return &session_topic_at(x->session, p->topic_idx)->ref;
}

static bool exists(const struct exchange *x, const struct share_part *p)
{
	return p->key.number >= 0 && p->key.number < ref_of(x, p)->partition_cnt;
}

/* Fails the partitions that do not exist. Every request asks the broker, because the queue's files
 * name topics, and a name may now belong to another ID. */
static void resolve_topics(struct exchange *x)
{
	const bool is_cut_off = client_of(x->q)->kafka->is_cut_off;
	struct buf refs = { 0 };
	bool good;

	for (struct share_part *p = exchange_begin(x), *end; p != exchange_end(x); p = end) {
		end = exchange_next_topic(x, p);
		if (!topic_id_is_zero(p->key.id))
			topic_refs_add(&refs, word_of(""), p->key.id);
	}
	good = !is_cut_off && topic_refs_resolve(client_of(x->q), &refs, TOPIC_BY_ID);
	for (struct share_part *p = exchange_begin(x); p != exchange_end(x); p++) {
		const struct topic_ref *found = good ? topic_refs_find_id(&refs, p->key.id) : NULL;

		if (found)
			*ref_of(x, p) = *found;
		if (is_cut_off || !exists(x, p))
			p->error = !good		     ? ERROR_NOT_LEADER
				   : ref_of(x, p)->is_denied ? ERROR_TOPIC_AUTHORIZATION_FAILED
				   : *ref_of(x, p)->name     ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
							     : ERROR_UNKNOWN_TOPIC_ID;
		if (p->error && (p->acks_pos || !is_fetch(x)))
			p->ack_error = p->error;
	}
	buf_fini(&refs);
}

/* ---- The response ---- */

static void out_ack_error(const struct exchange *x, int error)
{
	out_error(x->q, error);
	if (error == ERROR_INVALID_RECORD_STATE && x->renews && !x->may_renew)
		out_str(x->q, "the group has " SHARE_RENEWS "=false");
	else if (error == ERROR_INVALID_RECORD_STATE)
		out_str(x->q, "a record is not leased to this member; its lock may have expired");
	else
		out_str(x->q, error == ERROR_REQUEST_TIMED_OUT ? x->ack_why.detail : NULL);
}

static void out_records(const struct exchange *x, const struct share_part *p)
{
	const struct share_frame *frames = (const struct share_frame *)x->frames.data;
	size_t end = p->frame_idx + p->frame_cnt, len = 0;
	struct call *q = x->q;

	for (size_t i = p->frame_idx; i < end; i++)
		len += frames[i].len;
	out_varint(q, len + 1);
	for (size_t i = p->frame_idx; i < end; i++)
		buf_put(q->out, x->batches.data + frames[i].pos, frames[i].len);
	out_cnt(q, (int32_t)p->frame_cnt);
	for (size_t i = p->frame_idx; i < end; i++) {
		out_i64(q, (int64_t)frames[i].off);
		out_i64(q, (int64_t)(frames[i].off + frames[i].cnt - 1));
		out_i16(q, (int16_t)MIN(frames[i].deliveries, (uint64_t)INT16_MAX));
		out_tags(q);
	}
}

static void out_part(const struct exchange *x, const struct share_part *p)
{
	/* Clients follow the current leader only after NOT_LEADER. Kafka otherwise sends zeros. */
	int32_t leader = p->error == ERROR_NOT_LEADER ? -1 : 0;
	struct call *q = x->q;

	out_i32(q, p->key.number);
	if (is_fetch(x)) {
		out_error(q, p->is_fetched ? p->error : ERROR_NONE);
		out_str(q, NULL);
	}
	out_ack_error(x, p->ack_error);
	out_i32(q, leader);
	out_i32(q, leader);
	out_tags(q);
	if (is_fetch(x))
		out_records(x, p);
	out_tags(q);
}

static bool is_listed(const struct share_part *p)
{
	return p->is_listed || p->frame_cnt || (p->is_fetched && p->error);
}

static int32_t count_listed(const struct share_part *p, const struct share_part *end)
{
	int32_t cnt = 0;

	for (; p != end; p++)
		cnt += is_listed(p);
	return cnt;
}

static void out_topics(const struct exchange *x)
{
	int32_t cnt = 0;

	for (struct share_part *p = exchange_begin(x), *end; p != exchange_end(x); p = end) {
		end = exchange_next_topic(x, p);
		cnt += count_listed(p, end) > 0;
	}
	out_cnt(x->q, cnt);
	for (struct share_part *p = exchange_begin(x), *end; p != exchange_end(x); p = end) {
		end = exchange_next_topic(x, p);
		if (!count_listed(p, end))
			continue;
		buf_put(x->q->out, p->key.id, TOPIC_ID_LEN);
		out_cnt(x->q, count_listed(p, end));
		for (; p != end; p++)
			if (is_listed(p))
				out_part(x, p);
		out_tags(x->q);
	}
}

/* ---- Handling ---- */

/* If the settings cannot be read, neither can `receive`, and each partition reports that. */
static int authorize(struct exchange *x, const struct share_head *h)
{
	int error = login_authorize_group(x->q, h->group.name, W_OK);
	struct buf config = { 0 };
	struct refusal r = { 0 };

	if (error == ERROR_GROUP_AUTHORIZATION_FAILED)
		return error;
	error = share_group_read(x->q, h->group.name, &config, &r);
	x->lease_ms = share_lease_ms(&config);
	x->may_renew = !word_is(text_setting(&config, SHARE_RENEWS), "false");
	buf_fini(&config);
	return error == ERROR_GROUP_AUTHORIZATION_FAILED ? error : ERROR_NONE;
}

static int serve(struct exchange *x, struct share_head *h)
{
	struct share_session *s = x->session;

	if (!update_session(x)) {
		refuse(&h->why, EINVAL, "the session has too many topics or partitions");
		return ERROR_INVALID_REQUEST;
	}
	if (!budget_set_state(s->budget, s->uid, &s->charged, s->partitions.cap + s->topics.cap)) {
		refuse(&h->why, ENOMEM, "share sessions have used up the gateway's memory budget");
		return ERROR_SHARE_SESSION_LIMIT_REACHED;
	}
	resolve_topics(x);
	acknowledge_all(x);
	x->max_records = MIN(x->max_records, (int32_t)KAFKA_SHARE_RECORDS_MAX);
	x->max_bytes = MIN(MAX(x->max_bytes, 0), (int32_t)KAFKA_SHARE_FETCH_BYTES);
	if (x->max_records > 0 && h->epoch != SESSION_CLOSES)
		acquire_records(x);
	return ERROR_NONE;
}

/* The broker delays the next read in any case, so a late result only makes that fetch wait. */
static int32_t throttle_time_ms(const struct exchange *x)
{
	int64_t now_ms = mount_now_ms(), delay_ms;

	if (!x->frames.len || llabs(now_ms - x->session->unlimited_ms) < QUOTA_CHECK_MS)
		return 0;
	delay_ms = usage_delay_ms(&client_of(x->q)->kafka->mount, QUOTA_CONSUME);
	if (delay_ms < 0)
		x->session->unlimited_ms = now_ms;
	return (int32_t)MIN(MAX(delay_ms, 0), INT32_MAX);
}

void call_share_fetch(struct call *q)
{
	struct exchange x = { .q = q };
	struct share_head h = { 0 };
	int32_t throttle_ms = 0;
	int error;

	in_request(&x, &h);
	error = q->in.err ? ERROR_INVALID_REQUEST : check_request(&x, &h);
	if (!error)
		error = authorize(&x, &h);
	if (!error)
		error = session_get(q, h.group.name, h.member, h.epoch, &x.session);
	if (!error) {
		error = serve(&x, &h);
		throttle_ms = throttle_time_ms(&x);
		session_put(client_of(q)->kafka, x.session, error || h.epoch == SESSION_CLOSES);
	}
	if (error)
		buf_reset(&x.parts);
	out_i32(q, throttle_ms);
	out_share_error(q, error, &h.why);
	if (is_fetch(&x) || q->version >= 2)
		out_i32(q, error ? 0 : x.lease_ms);
	out_topics(&x);
	out_cnt(q, 0); /* node endpoints */
	out_tags(q);
	buf_fini(&x.parts);
	buf_fini(&x.frames);
	buf_fini(&x.batches);
}

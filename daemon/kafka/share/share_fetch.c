/*
 * ShareFetch and ShareAcknowledge, on the client's broker. A request takes these steps:
 *
 *   admit        checks the request, and applies it to the session in its ticket (share_ticket.h)
 *   acknowledge  sends its acknowledgments to the coordinator, as lines for the queue's `ack`
 *   lease        gets further records from the coordinator, which waits if there are none
 *   respond      appends the session's new state for the gateway
 *
 * The state of a session is: u8 version, le32 epoch of the next request, le64 highest token that
 * was sent (share_items.h), and a struct share_key for each partition that the client fetches.
 */
#include "daemon/kafka/share/share_items.h"

#include "daemon/coordinators/core/queue_request.h"
#include "daemon/kafka/connection.h"
#include "lib/protocol/share_ticket.h"
#include "lib/protocol/text_file.h"

#include <errno.h>
#include <stdlib.h>

#define STATE_VERSION 1
#define STATE_HEAD_LEN (1U + 4U + 8U)
#define FETCH_BYTES_MAX (16U * MIB)
/* The lines for `ack` of one request. A byte of the request can become a line of 350 bytes. */
#define ACK_BYTES_MAX (32U * MIB)
/* A fetch with a failed partition waits this long, because clients fetch again without a pause. */
#define ERROR_WAIT_MS 100

enum ack_type { TYPE_GAP, TYPE_ACCEPT, TYPE_RELEASE, TYPE_REJECT, TYPE_RENEW };

struct share_key {
	uint8_t id[16];
	int32_t number;
};

/* A partition of the request or of the session. */
struct share_part {
	struct share_key key;
	bool is_fetched, is_forgotten;
	bool is_listed; /* the response has it even without records or an error */
	int error, ack_error;
	size_t acks_pos;	     /* of its acknowledgments in the request; 0: none */
	size_t lines_len;	     /* of the same as lines */
	size_t batch_idx, batch_cnt; /* its records */
};

struct leased {
	struct share_frame frame;
	const uint8_t *data; /* in the result of the lease */
};

struct exchange {
	struct group_job *job;
	struct share_ticket ticket;
	struct share_item item;
	struct word member;
	int32_t epoch, wait_ms, min_bytes, max_bytes, max_records, lease_ms;
	int8_t acquire_mode;
	bool is_fetch, renews, may_renew, has_acks, is_too_large;
	bool is_admitted; /* the request changes the session */
	int error;
	struct be_why why, ack_why;
	struct buf parts;   /* struct share_part, sorted by key */
	struct buf batches; /* struct leased */
	int64_t start_ms;
	struct allowance allowance;
	struct limiter_waiter turn;
	bool has_turn, is_leasing;
};

static struct share_part *parts_begin_of(const struct exchange *x)
{
	return (struct share_part *)x->parts.data;
}

static struct share_part *parts_end_of(const struct exchange *x)
{
	return x->parts.len ? (struct share_part *)(x->parts.data + x->parts.len)
			    : parts_begin_of(x);
}

/* The first partition after p that belongs to another topic. */
static struct share_part *next_topic(const struct exchange *x, struct share_part *p)
{
	const struct share_part *first = p;

	while (p != parts_end_of(x) && !memcmp(p->key.id, first->key.id, sizeof(p->key.id)))
		p++;
	return p;
}

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are declared here.
#define PARTS_FOREACH(p, x)                                                                        \
	for (struct share_part *p = parts_begin_of(x); p != parts_end_of(x); p++)
/* Visits the partitions of each topic, from p to end. */
#define TOPICS_FOREACH(p, end, x)                                                                  \
	for (struct share_part *p = parts_begin_of(x), *end; p != (end = next_topic(x, p)); p = end)
// NOLINTEND(bugprone-macro-parentheses)

/* ---- The request ---- */

struct ack_batch {
	int64_t first, last;
	struct word types; /* one for all offsets, or one for each */
};

static struct ack_batch in_ack_batch(struct call *q)
{
	struct ack_batch b = { .first = in_i64(q) };

	b.last = in_i64(q);
	b.types = in_bytes(q);
	in_tags(q);
	return b;
}

static void in_partition(struct exchange *x, struct call *q, struct share_part p)
{
	p.key.number = in_i32(q);
	if (!p.is_forgotten) {
		size_t pos = q->in.pos;

		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
			in_ack_batch(q);
			p.acks_pos = pos;
		}
		in_tags(q);
		p.is_listed = p.acks_pos || !x->is_fetch || x->epoch == SHARE_EPOCH_OPENS;
	}
	x->has_acks |= p.acks_pos != 0;
	x->is_too_large |= x->parts.len == REQUEST_PARTITIONS_MAX * sizeof(p);
	if (!x->is_too_large)
		buf_put(&x->parts, &p, sizeof(p));
}

static void in_topics(struct exchange *x, struct call *q, bool are_forgotten)
{
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct share_part p = { .is_forgotten = are_forgotten,
					.is_fetched = !are_forgotten && x->is_fetch };

		in_id(q, p.key.id);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			in_partition(x, q, p);
		in_tags(q);
	}
}

static void in_request(struct exchange *x, struct call *q)
{
	struct word body = call_rest(q);

	if (!share_ticket_take(&body, &x->ticket))
		q->in.err = -EBADMSG;
	q->in.len = q->in.pos + body.len;
	x->item = (struct share_item){ .group = in_text(q), .holder = x->ticket.holder };
	x->member = in_text(q);
	x->epoch = in_i32(q);
	if (x->is_fetch) {
		x->wait_ms = in_i32(q);
		x->min_bytes = in_i32(q);
		x->max_bytes = in_i32(q);
		x->max_records = in_i32(q);
		in_i32(q); /* batch size */
		if (q->version >= 2)
			x->acquire_mode = in_i8(q); /* max_records is strict in both modes */
	}
	x->renews = q->version >= 2 && in_i8(q);
	in_topics(x, q, false);
	if (x->is_fetch)
		in_topics(x, q, true);
}

static int reject(struct exchange *x, int error, const char *message)
{
	sentence_refuse(x->why.text, "%s", message);
	return error;
}

static int check_request(struct exchange *x, char ret_group[TOPIC_TEXT_LEN])
{
	const char *fault = NULL;

	if (!x->item.group.len || !group_name_of(x->item.group, ret_group))
		fault = "the group ID is empty or too long";
	else if (!x->member.len || x->member.len >= MEMBER_ID_LEN)
		fault = "the member ID is empty or too long";
	else if (x->is_too_large)
		fault = "the request has too many partitions";
	else if (x->acquire_mode != 0 && x->acquire_mode != 1)
		fault = "the acquire mode is unknown";
	else if (x->renews && (x->wait_ms || x->min_bytes || x->max_bytes || x->max_records))
		fault = "a request that renews records cannot fetch any";
	else if (x->is_fetch && x->epoch == SHARE_EPOCH_OPENS && x->has_acks)
		fault = "the first request of a session cannot acknowledge records";
	if (fault)
		return reject(x, ERROR_INVALID_REQUEST, fault);
	return !x->is_fetch && x->epoch == SHARE_EPOCH_OPENS ? ERROR_INVALID_SHARE_SESSION_EPOCH
							     : ERROR_NONE;
}

/* If the group is missing or is no queue, each partition reports that later. */
static int authorize(struct exchange *x, const char *name)
{
	const struct request *r = x->job->r;
	const struct be_group *g = r->host->groups ? coordinator_find(r->host->groups, name) : NULL;
	struct buf config = { 0 };
	struct be_why why;

	if (g && (!request_permits(r, ACL_OBJECT(ACL_GROUP, g), ACL_READ, MAY_WRITE) ||
		  !share_may_see(r, g, &why)))
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	share_put_config(r->host, g, &config);
	x->lease_ms = share_lease_ms(&config);
	x->may_renew = !word_is(text_setting(&config, SHARE_RENEWS), "false");
	buf_fini(&config);
	return ERROR_NONE;
}

/* ---- The session ---- */

static int by_key(const void *a, const void *b)
{
	const struct share_key *x = a, *y = b;

	return memcmp(x->id, y->id, sizeof(x->id))
		       ?: (x->number > y->number) - (x->number < y->number);
}

/* Sorts the partitions, and merges the entries of each one. */
static void merge_parts(struct exchange *x)
{
	struct share_part *last = parts_begin_of(x);

	if (!x->parts.len)
		return;
	qsort(last, x->parts.len / sizeof(*last), sizeof(*last), by_key);
	for (const struct share_part *p = last + 1; p != parts_end_of(x); p++) {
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
	x->parts.len = (size_t)(last + 1 - parts_begin_of(x)) * sizeof(*last);
}

/* Checks the epoch, and adds the partitions of the session to those of the request. */
static int open_session(struct exchange *x)
{
	struct share_part p = { .is_fetched = true };
	struct cursor state;
	int32_t next_epoch;

	if (!x->ticket.holder)
		return x->epoch == SHARE_EPOCH_OPENS ? ERROR_SHARE_SESSION_LIMIT_REACHED
						     : ERROR_SHARE_SESSION_NOT_FOUND;
	cur_init(&state, x->ticket.state.text, x->ticket.state.len);
	if (cur_get_u8(&state) != STATE_VERSION)
		state.err = -EBADMSG;
	next_epoch = (int32_t)cur_get_le32(&state);
	x->item.seen_token = cur_get_le64(&state);
	/* A session that is opened again keeps its leases, as in Kafka. One that is closed may have
	 * leases although it has no state yet. */
	if (x->epoch == SHARE_EPOCH_OPENS || x->epoch == SHARE_EPOCH_CLOSES)
		return ERROR_NONE;
	if (state.err || x->epoch != next_epoch)
		return state.err ? ERROR_SHARE_SESSION_NOT_FOUND
				 : ERROR_INVALID_SHARE_SESSION_EPOCH;
	while (cur_left(&state) >= sizeof(p.key)) {
		memcpy(&p.key, cur_get(&state, sizeof(p.key)), sizeof(p.key));
		buf_put(&x->parts, &p, sizeof(p));
	}
	return ERROR_NONE;
}

/* After an error, the session ends. */
static int update_session(struct exchange *x)
{
	size_t topic_cnt = 0, cnt = 0;

	merge_parts(x);
	TOPICS_FOREACH(p, end, x)
		topic_cnt++;
	PARTS_FOREACH(p, x) {
		p->is_fetched &= !p->is_forgotten;
		cnt += p->is_fetched;
	}
	if (buf_err(&x->parts) || topic_cnt > SHARE_TOPICS_MAX || cnt > REQUEST_PARTITIONS_MAX)
		return reject(x, ERROR_INVALID_REQUEST,
			      "the session has too many topics or partitions");
	if (STATE_HEAD_LEN + cnt * sizeof(struct share_key) > x->ticket.room)
		return reject(x, ERROR_SHARE_SESSION_LIMIT_REACHED,
			      "share sessions have used up the gateway's memory budget");
	return ERROR_NONE;
}

static bool ends_session(const struct exchange *x)
{
	return x->is_admitted && (x->error || x->epoch == SHARE_EPOCH_CLOSES);
}

static void out_ticket(const struct exchange *x, struct buf *out)
{
	struct buf state = { 0 };

	if (!x->is_admitted) {
		buf_put(&state, x->ticket.state.text, x->ticket.state.len);
	} else if (!ends_session(x)) {
		buf_put_u8(&state, STATE_VERSION);
		buf_put_le32(&state, (uint32_t)(x->epoch % INT32_MAX + 1));
		buf_put_le64(&state, x->item.seen_token);
		PARTS_FOREACH(p, x)
			if (p->is_fetched)
				buf_put(&state, &p->key, sizeof(p->key));
	}
	share_ticket_put(&(struct share_ticket){ .state = word_of_buf(&state) }, out);
	out->err = out->err ?: state.err;
	buf_fini(&state);
}

/* ---- The response ---- */

static void out_ack_error(const struct exchange *x, struct call *q, int error)
{
	out_error(q, error);
	if (error == ERROR_INVALID_RECORD_STATE && x->renews && !x->may_renew)
		out_str(q, "the group has " SHARE_RENEWS "=false");
	else if (error == ERROR_INVALID_RECORD_STATE)
		out_str(q, "a record is not leased to this member; its lock may have expired");
	else
		out_str(q, error == ERROR_REQUEST_TIMED_OUT ? x->ack_why.text : NULL);
}

static void out_records(const struct exchange *x, struct call *q, const struct share_part *p)
{
	const struct leased *v = (const struct leased *)x->batches.data;
	size_t end = p->batch_idx + p->batch_cnt, len = 0;

	for (size_t i = p->batch_idx; i < end; i++)
		len += v[i].frame.len;
	out_varint(q, len + 1);
	for (size_t i = p->batch_idx; i < end; i++)
		buf_put(q->out, v[i].data, v[i].frame.len);
	out_cnt(q, (int32_t)p->batch_cnt);
	for (size_t i = p->batch_idx; i < end; i++) {
		out_i64(q, v[i].frame.off);
		out_i64(q, (int64_t)((uint64_t)v[i].frame.off + v[i].frame.cnt - 1));
		out_i16(q, (int16_t)MIN(v[i].frame.deliveries, (uint32_t)INT16_MAX));
		out_tags(q);
	}
}

static void out_part(const struct exchange *x, struct call *q, const struct share_part *p)
{
	/* Clients follow the current leader only after NOT_LEADER. Kafka otherwise sends zeros. */
	int32_t leader = p->error == ERROR_NOT_LEADER ? -1 : 0;

	out_i32(q, p->key.number);
	if (x->is_fetch) {
		out_error(q, p->is_fetched ? p->error : ERROR_NONE);
		out_str(q, NULL);
	}
	out_ack_error(x, q, p->ack_error);
	out_i32(q, leader);
	out_i32(q, leader);
	out_tags(q);
	if (x->is_fetch)
		out_records(x, q, p);
	out_tags(q);
}

static int32_t count_listed(const struct exchange *x, const struct share_part *p,
			    const struct share_part *end)
{
	int32_t cnt = 0;

	for (; !x->error && p != end; p++)
		cnt += p->is_listed || p->batch_cnt || (x->is_fetch && p->is_fetched && p->error);
	return cnt;
}

static void respond(struct request *r)
{
	struct exchange *x = ((struct group_job *)r->state)->exchange;
	int64_t delay_ms = x->batches.len ? limiter_delay_ms(&r->host->limiter, &x->allowance) : 0;
	struct call *q = &r->q;
	int32_t cnt = 0;

	out_i32(q, (int32_t)MIN(delay_ms, INT32_MAX));
	out_share_error(q, x->error, &x->why);
	if (x->is_fetch || q->version >= 2)
		out_i32(q, x->error ? 0 : x->lease_ms);
	TOPICS_FOREACH(p, end, x)
		cnt += count_listed(x, p, end) > 0;
	out_cnt(q, cnt);
	TOPICS_FOREACH(first, end, x) {
		if (!count_listed(x, first, end))
			continue;
		buf_put(q->out, first->key.id, sizeof(first->key.id));
		out_cnt(q, count_listed(x, first, end));
		for (const struct share_part *p = first; p != end; p++)
			if (count_listed(x, p, p + 1))
				out_part(x, q, p);
		out_tags(q);
	}
	out_cnt(q, 0); /* node endpoints */
	out_tags(q);
	out_ticket(x, q->out);
}

/* ---- Leasing ---- */

static bool is_wanted(const struct share_part *p, const struct share_part *end)
{
	while (p != end && (!p->is_fetched || p->error))
		p++;
	return p != end;
}

static int64_t deadline_ms(const struct exchange *x)
{
	PARTS_FOREACH(p, x)
		if (p->is_fetched && p->error)
			return x->start_ms + MIN(x->wait_ms, ERROR_WAIT_MS);
	return x->start_ms + x->wait_ms;
}

static void respond_at(struct exchange *x, int64_t due_ms)
{
	group_job_sleep(x->job, due_ms);
	request_then(x->job->r, respond);
}

static int by_position(const void *a, const void *b)
{
	const struct share_frame *x = a, *y = b;

	if (x->partition != y->partition)
		return x->partition < y->partition ? -1 : 1;
	return (x->off > y->off) - (x->off < y->off);
}

/* Gives the frames of one topic to its partitions. */
static void take_frames(struct exchange *x, struct word frames, struct share_part *p,
			const struct share_part *end)
{
	size_t idx = x->batches.len / sizeof(struct leased), cnt;
	struct leased b, *v;
	struct cursor in = cur_of(frames.text, frames.len);

	while (cur_left(&in) && (b.data = share_frame_get(&in, &b.frame)))
		buf_put(&x->batches, &b, sizeof(b));
	v = (struct leased *)x->batches.data;
	cnt = x->batches.len / sizeof(*v);
	if (idx < cnt)
		qsort(v + idx, cnt - idx, sizeof(*v), by_position);
	for (; p != end; p++)
		for (p->batch_idx = idx;
		     idx < cnt && v[idx].frame.partition == (uint32_t)p->key.number; idx++)
			p->batch_cnt++;
}

static void on_leased(struct group_job *j)
{
	struct exchange *x = j->exchange;
	struct call result = j->q;
	bool has_error = false;

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	TOPICS_FOREACH(first, end, x) {
		uint64_t token;
		int error;

		if (!is_wanted(first, end))
			continue;
		error = in_i16(&result);
		token = (uint64_t)in_i64(&result);
		x->item.seen_token = MAX(x->item.seen_token, token);
		take_frames(x, in_bytes(&result), first, end);
		/* A hurried request has given up on the coordinator, which is no error. */
		for (struct share_part *p = first; p != end && !j->is_hurried; p++)
			p->error = p->error ?: p->is_fetched ? error : ERROR_NONE;
		has_error |= error;
	}
	j->r->q.in.err = result.in.err ?: buf_err(&x->batches);
	if (x->batches.len)
		limiter_charge(&j->r->host->limiter, &x->allowance, j->q.out->len);
	if (has_error && !x->batches.len)
		respond_at(x, deadline_ms(x));
	else
		respond(j->r);
}

static void put_lease(const struct exchange *x, struct call *q, int32_t topic_cnt)
{
	struct request *r = x->job->r;
	struct buf list = { 0 };

	out_share_item(q, &x->item);
	out_i32(q, r->connection->stream->pid);
	out_i32(q, (int32_t)r->host->options->node);
	out_i32(q, (int32_t)MAX(deadline_ms(x) - r->host->mono_us / 1000, 0));
	out_i32(q, x->lease_ms);
	out_i32(q, x->epoch);
	out_i32(q, MIN(x->max_records, RECEIVE_RECORDS_MAX));
	out_i32(q,
		(int32_t)memory_fetch_bytes(&r->host->memory, r->who.uid,
					    MIN(MAX(x->max_bytes, 0), (int32_t)FETCH_BYTES_MAX)));
	out_cnt(q, topic_cnt);
	TOPICS_FOREACH(first, end, x) {
		buf_reset(&list);
		for (const struct share_part *p = first; p != end; p++)
			if (is_wanted(p, p + 1))
				buf_printf(&list, "%s%d", list.len ? "," : "", p->key.number);
		q->out->err = q->out->err ?: list.err;
		if (!list.len)
			continue;
		buf_put(q->out, first->key.id, sizeof(first->key.id));
		out_text(q, word_of_buf(&list));
	}
	buf_fini(&list);
}

static void send_item(struct exchange *x, struct buf *item, bool acknowledges, group_step *done)
{
	x->job->flag = acknowledges;
	x->job->r->q.in.err = buf_err(item);
	group_job_send(x->job, x->item.group, word_of_buf(item), done);
	buf_fini(item);
}

static void on_turn(struct limiter_waiter *w, bool has_turn)
{
	struct exchange *x = CONTAINER_OF(w, struct exchange, turn);

	x->has_turn = has_turn;
	group_job_wake(x->job);
}

static void lease(struct request *r)
{
	struct exchange *x = ((struct group_job *)r->state)->exchange;
	struct limiter *limiter = &r->host->limiter;
	struct buf item = { 0 };
	int32_t topic_cnt = 0;

	list_remove(&x->turn.link);
	/* The budget of share consumers has no client ID, like that of the mount. */
	x->allowance = limiter_allowance(limiter, r->who.uid, word_of(""), QUOTA_CONSUME);
	TOPICS_FOREACH(first, end, x)
		topic_cnt += is_wanted(first, end);
	if (x->max_records <= 0 || ends_session(x) || x->job->is_hurried) {
		respond(r);
	} else if (!topic_cnt) {
		respond_at(x, deadline_ms(x));
	} else if (x->has_turn || !limiter_must_wait(limiter, &x->allowance)) {
		put_lease(x, &(struct call){ .is_flexible = true, .out = &item }, topic_cnt);
		x->is_leasing = true;
		r->front->waiting_cnt++;
		send_item(x, &item, false, on_leased);
	} else {
		limiter_wait(limiter, &x->allowance, &x->turn);
		group_job_sleep(x->job, deadline_ms(x));
		request_then(r, r->host->mono_us / 1000 < deadline_ms(x) ? lease : respond);
	}
}

/* ---- Acknowledging ---- */

static int check_acks(const struct exchange *x, const struct ack_batch *b, int64_t min_off)
{
	if (b->first < min_off || b->last < b->first || b->last == INT64_MAX ||
	    (b->types.len != 1 && b->types.len != (uint64_t)(b->last - b->first) + 1))
		return ERROR_INVALID_REQUEST;
	for (size_t i = 0; i < b->types.len; i++)
		if ((uint8_t)b->types.text[i] > (x->renews ? TYPE_RENEW : TYPE_REJECT))
			return ERROR_INVALID_REQUEST;
	return !x->may_renew && memchr(b->types.text, TYPE_RENEW, b->types.len)
		       ? ERROR_INVALID_RECORD_STATE
		       : ERROR_NONE;
}

static void put_acks(const struct exchange *x, const char *topic, int32_t number,
		     const struct ack_batch *b, struct buf *out)
{
	/* A gap is an offset without a record. Kafka takes it out of the queue too. */
	static const char *const verbs[] = { "accept", "accept", "release", "reject", "renew" };
	char holder[HOLDER_NAME_LEN];

	share_holder_name(x->item.holder, holder);
	for (size_t i = 0, end; i < b->types.len && out->len <= ACK_BYTES_MAX; i = end) {
		uint8_t type = (uint8_t)b->types.text[i];

		for (end = i + 1; end < b->types.len && b->types.text[end] == b->types.text[i];)
			end++;
		buf_printf(out, "%s %s %d %lld..%lld holder=%s%s\n", verbs[type], topic, number,
			   (long long)b->first + (long long)i,
			   end == b->types.len ? (long long)b->last + 1
					       : (long long)b->first + (long long)end,
			   holder,
			   type == TYPE_REJECT ? " reason=rejected by a share consumer" : "");
	}
}

/* Appends nothing after an error. */
static int put_lines(const struct exchange *x, const char *topic, struct share_part *p,
		     struct buf *out)
{
	struct call in = x->job->r->q;
	size_t start = out->len;
	int64_t min_off = 0;
	int error = ERROR_NONE;

	in.in.pos = p->acks_pos;
	for (int32_t cnt = in_cnt(&in); !error && cnt > 0; cnt--) {
		struct ack_batch b = in_ack_batch(&in);

		error = check_acks(x, &b, min_off);
		if (!error) {
			put_acks(x, topic, p->key.number, &b, out);
			min_off = b.last + 1;
		}
	}
	if (!error && out->len > ACK_BYTES_MAX)
		error = ERROR_INVALID_REQUEST;
	if (error)
		out->len = start;
	p->lines_len = out->len - start;
	return error;
}

/* Fails the partitions that do not exist, and converts the acknowledgments of the others. */
static void resolve(struct exchange *x, struct buf *lines)
{
	struct request *r = x->job->r;
	bool is_cut_off = groups_are_cut_off(r->host) || parts_are_rejoining(r->host->parts);

	TOPICS_FOREACH(first, end, x) {
		struct topic_key key = { 0 };
		struct be_topic *t;
		int error;

		memcpy(key.id, first->key.id, sizeof(key.id));
		error = request_topic(r, &key, ACL_DESCRIBE, 0, &t);
		for (struct share_part *p = first; p != end; p++) {
			if (is_cut_off || error)
				p->error = is_cut_off ? ERROR_NOT_LEADER : error;
			else if (!topic_partition(t, p->key.number))
				p->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
			if (p->error && (p->acks_pos || !x->is_fetch))
				p->ack_error = p->error;
			else if (p->acks_pos && !p->ack_error)
				p->ack_error = put_lines(x, t->name, p, lines);
		}
	}
}

static void on_acknowledged(struct group_job *j)
{
	struct exchange *x = j->exchange;
	/* An earlier attempt may have had the effect that this one is denied. */
	bool is_repeated = j->attempt_cnt > 1 || x->ticket.flags & TICKET_IS_REPEATED;
	struct call result = j->q;

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	PARTS_FOREACH(p, x) {
		struct word message;

		if (!p->lines_len)
			continue;
		p->ack_error = in_i16(&result);
		message = in_text(&result);
		if (result.in.err || (p->ack_error && is_repeated))
			p->ack_error = ERROR_REQUEST_TIMED_OUT;
		if (p->ack_error == ERROR_REQUEST_TIMED_OUT && !*x->ack_why.text)
			sentence_refuse(x->ack_why.text, "%.*s", (int)message.len,
					message.text ?: "");
	}
	request_then(j->r, lease);
}

static void acknowledge(struct exchange *x)
{
	struct buf lines = { 0 }, item = { 0 };
	struct call q = { .is_flexible = true, .out = &item };
	enum share_end how = !ends_session(x)			    ? SHARE_CONTINUES
			     : x->ticket.flags & TICKET_IS_STOPPING ? SHARE_RETURNS
								    : SHARE_RELEASES;
	int32_t cnt = 0;

	if (!x->error)
		resolve(x, &lines);
	PARTS_FOREACH(p, x)
		cnt += p->lines_len > 0;
	if (cnt || lines.err || how != SHARE_CONTINUES) {
		out_share_item(&q, &x->item);
		out_i8(&q, (int8_t)how);
		out_bytes(&q, lines.data, lines.len);
		out_cnt(&q, cnt);
		PARTS_FOREACH(p, x)
			if (p->lines_len)
				out_i32(&q, (int32_t)p->lines_len);
		item.err = item.err ?: lines.err;
		send_item(x, &item, true, on_acknowledged);
	} else {
		lease(x->job->r);
	}
	buf_fini(&lines);
}

/* ---- Handling ---- */

/* Acknowledgments get their result, but nothing waits for records. */
static void hurry(struct request *r)
{
	struct group_job *j = r->state;

	j->is_hurried = true;
	group_job_wake(j);
	if (!j->flag)
		forward_give_up(&j->forward);
}

static void exchange_free(struct request *r)
{
	struct exchange *x = ((struct group_job *)r->state)->exchange;

	r->front->waiting_cnt -= x->is_leasing;
	list_remove(&x->turn.link);
	buf_fini(&x->parts);
	buf_fini(&x->batches);
	free(x);
	group_job_free(r);
}

void share_fetch(struct request *r)
{
	struct group_job *j = group_job_new(r, share_serve_item);
	struct exchange *x = j ? malloc(sizeof(*x)) : NULL;
	char group[TOPIC_TEXT_LEN];

	if (j && !x)
		r->q.in.err = -ENOMEM;
	if (!x)
		return;
	*x = (struct exchange){ .job = j,
				.is_fetch = r->q.key == API_SHARE_FETCH,
				.start_ms = r->host->mono_us / 1000,
				.turn.wake = on_turn };
	list_init(&x->turn.link);
	j->exchange = x;
	r->on_free = exchange_free;
	r->on_hurry = hurry;
	r->is_changing = true;
	in_request(x, &r->q);
	if (r->q.in.err)
		return;
	x->error = check_request(x, group) ?: authorize(x, group) ?: open_session(x);
	x->is_admitted = !x->error;
	if (x->error) {
		respond(r);
		return;
	}
	x->error = update_session(x);
	acknowledge(x);
}

/* The steps of a Fetch request; see fetch.h. */
#include "daemon/kafka/fetch.h"

#include "daemon/kafka/gateways.h"

#include <errno.h>
#include <stdlib.h>

/* The records in one response: Kafka's fetch.max.bytes. */
#define RESPONSE_MAX (55U * MIB)
/* A client with a byte rate gets it in at least this many responses per second. */
#define RESPONSES_PER_S 4U
/* A response of this size suggests a backlog, and starts read-ahead. */
#define BACKLOG_BYTES (128U * KIB)
/* The records in a session's first response through the gateway. That is enough to start a loan,
 * after which a byte costs much less. */
#define FIRST_RENDERED_MAX (1U * MIB)
/* The longest wait: Kafka's connections.max.idle.ms. */
#define WAIT_MAX_MS 600000
/* A session examines all its entries this often. That finds the changes that cause no event, such
 * as a replica that has lost contact with its leader. */
#define CHECK_MS 1000
/* The space for the length of a partition's records. It fits lengths from 16 KiB to 2 MiB. */
#define LENGTH_GUESS 3U
/* A response takes no more ranges of files beyond this size, which bounds the time to send it. */
#define FILE_BYTES_MAX (16U * MIB)

/* Session epochs with a special meaning. */
enum { EPOCH_INITIAL = 0, EPOCH_FINAL = -1 };

/* One run of serve(). */
struct pass {
	struct request *request;
	struct fetch *fetch;
	struct gateways gateways; /* loaded when it is first needed */
	bool is_missing;	  /* the request waits for a log, a load or a read barrier */
	bool has_records;
	bool has_asked_controller;
	bool is_urgent;	    /* there is an error or a redirection, or a size limit was reached */
	size_t bytes;	    /* of the records in the response */
	size_t ahead_bytes; /* those that were read ahead */
	size_t file_bytes;  /* those that stay in their files */
	size_t codec_bytes; /* those that should be compressed */
	size_t saved_bytes; /* what compression has saved */
	bool needs_gateway; /* the connection is lent, and gets no more records until it is returned
			     */
};

static struct fetch_entry *dirty_entry(struct list *link)
{
	return LIST_ENTRY(link, struct fetch_entry, dirty_link);
}

/* ---- Examining the entries ---- */

/* KIP-392: the leader sends a client to an in-sync replica in the client's rack. */
static int32_t preferred_replica(struct pass *x, const struct be_partition *p)
{
	const struct host *host = x->request->host;
	const struct metadata_partition *mp;
	const struct metadata_topic *mt;

	if (!x->fetch->rack || !part_is_replicated(p) || !part_is_led(p) ||
	    !strcmp(x->fetch->rack, host->options->rack))
		return -1;
	mt = metadata_find_topic_id(host_metadata(host), p->topic->id);
	if (!mt || !mt->partitions ||
	    (!x->gateways.v && gateways_get(x->request->connection, &x->gateways)))
		return -1;
	mp = &mt->partitions[p->number];
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if ((mp->in_sync & ~mp->marked) >> i & 1 &&
		    gateways_has(&x->gateways, mp->replicas[i]) &&
		    !strcmp(gateways_find(&x->gateways, mp->replicas[i])->rack, x->fetch->rack))
			return (int32_t)mp->replicas[i];
	return -1;
}

/* Finds and opens the entry's partition. Returns a Kafka error, or -EAGAIN. */
static int find_partition(struct pass *x, struct fetch_entry *e, struct be_partition **ret)
{
	struct fetch_topic *t = e->topic;
	struct be_partition *p;
	struct be_why why;
	int err;

	if (t->pass != e->session->pass)
		t->error = request_topic(x->request, &t->key, ACL_READ, MAY_READ, &t->found);
	t->pass = e->session->pass;
	if (t->error)
		return t->error;
	p = topic_partition(t->found, e->number);
	if (!p)
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	/* Waiting for such a partition would delay the others. */
	if (part_is_remote(p) && !part_end_is(p, END_FRESH))
		return ERROR_NOT_LEADER;
	err = request_open(x->request, p, &why);
	if (err)
		return err == -EAGAIN ? -EAGAIN : request_error(err);
	*ret = p;
	return ERROR_NONE;
}

/* Waits for one step of check_past_end(). Returns a Kafka error, or -EAGAIN. */
static int await_step(struct pass *x, struct fetch_entry *e, enum fetch_doubt step, int result)
{
	e->doubt = step;
	if (request_count(x->request, result) == -EINPROGRESS || !result)
		return -EAGAIN;
	e->doubt = DOUBT_NONE;
	return ERROR_NOT_LEADER;
}

/*
 * OFFSET_OUT_OF_RANGE makes a consumer reset its position, so it must be certain. This broker may
 * be a deposed leader, or may read from a replica that has lost records. It therefore commits an
 * empty metadata change, which reveals the current leader, and then has that leader confirm its
 * end. Returns a Kafka error, or -EAGAIN.
 */
static int check_past_end(struct pass *x, struct fetch_entry *e)
{
	struct request *r = x->request;
	struct be_partition *p = e->part;
	struct be_why why;
	int err = 0;

	if (!part_is_replicated(p))
		return ERROR_OFFSET_OUT_OF_RANGE;
	/* The high watermark is about to get there. */
	if (e->offset <= part_known_end(p) || (!part_is_remote(p) && e->offset <= part_written(p)))
		return ERROR_NONE;
	if (e->doubt && r->err)
		return await_step(x, e, DOUBT_NONE, r->err);
	if (e->doubt == DOUBT_ASKED_LEADER)
		return ERROR_OFFSET_OUT_OF_RANGE;
	if (e->doubt == DOUBT_ASKED_CONTROLLER)
		return await_step(x, e, DOUBT_ASKED_LEADER,
				  part_wait_internal(p, PART_STABLE, request_token(r)));
	if (!x->has_asked_controller)
		err = host_propose_unique(r->host, request_token(r), &why);
	x->has_asked_controller = !err || err == -EINPROGRESS;
	return await_step(x, e, DOUBT_ASKED_CONTROLLER, err);
}

/*
 * Clients compute their lag from the end, so it must not be a stale one. NOT_LEADER makes them
 * refresh their metadata and try another broker. Without a quorum the committed records are still
 * served, but not the end of the log.
 */
static int check_offset(struct pass *x, struct fetch_entry *e)
{
	const struct part_view *v = part_view(e->part);
	enum part_state state = part_state(e->part);

	e->start = v->start;
	e->end = v->end;
	e->end_pos = v->end_pos;
	if (state >= PART_STALE ||
	    (state != PART_ONLINE && (e->offset < e->start || e->offset >= e->end)))
		return ERROR_NOT_LEADER;
	if (e->offset < e->start)
		return ERROR_OFFSET_OUT_OF_RANGE;
	return e->offset > e->end ? check_past_end(x, e) : ERROR_NONE;
}

static bool has_records(const struct fetch_entry *e)
{
	return !e->error && e->preferred < 0 && e->offset < e->end;
}

/* Returns whether the entry stays dirty. */
static bool examine(struct pass *x, struct fetch_entry *e)
{
	struct be_partition *p = NULL;
	int error = find_partition(x, e, &p);

	if (error == -EAGAIN || (p && e->is_new && request_barrier(x->request, p))) {
		x->is_missing = true;
		return true;
	}
	fetch_entry_watch(e, p);
	e->is_new = false;
	e->error = p ? check_offset(x, e) : error;
	if (e->error == -EAGAIN) {
		e->error = ERROR_NONE;
		x->is_missing = true;
		return true;
	}
	if (e->error != ERROR_OFFSET_OUT_OF_RANGE)
		e->doubt = DOUBT_NONE;
	e->preferred = p && !e->error ? preferred_replica(x, p) : -1;
	x->has_records = x->has_records || has_records(e);
	x->is_urgent = x->is_urgent || e->error || e->preferred >= 0;
	e->is_news = e->error || e->preferred >= 0 || has_records(e) ||
		     (!x->fetch->is_full && (e->end != e->sent_end || e->start != e->sent_start));
	return e->is_news;
}

static void examine_dirty(struct pass *x)
{
	struct fetch_session *s = x->fetch->session;
	struct list kept;

	s->pass++;
	list_init(&kept);
	while (!list_is_empty(&s->dirty)) {
		struct fetch_entry *e = dirty_entry(s->dirty.next);
		bool stays = examine(x, e);

		list_remove(&e->dirty_link);
		if (stays)
			list_put(&kept, &e->dirty_link);
	}
	list_put_all(&s->dirty, &kept);
}

/* ---- The response ---- */

/*
 * As in Kafka, a client with an outdated leader epoch gets no records. librdkafka would accept them
 * while it validates its older position, and could then report a truncated log and drop its queue.
 * Without a leader, only the epoch of the last record shows that the client is outdated.
 */
static bool is_fenced(const struct pass *x, const struct fetch_entry *e, int32_t epoch)
{
	/* The client must be able to learn a later epoch from Metadata. Another broker can supply
	 * records before this one knows their epoch. */
	if (part_state(e->part) == PART_ONLINE) {
		int32_t current = request_leader_epoch(x->request, e->part);

		epoch = part_is_remote(e->part) ? MAX(epoch, current) : current;
	}
	return e->epoch >= 0 && epoch > e->epoch;
}

/* Appends the entry's records. Returns a Kafka error. */
static int put_records(struct pass *x, struct fetch_entry *e)
{
	struct call *q = &x->request->q;
	struct fetch *f = x->fetch;
	size_t start = q->out->len, len;
	size_t max = MIN(f->max_bytes - MIN(x->bytes, f->max_bytes), (size_t)e->max_bytes);
	struct fetched got = { .next = e->offset, .is_limited = true };
	int err = 0;

	if (x->needs_gateway)
		return ERROR_NONE;
	if (f->plain_max && x->bytes + x->saved_bytes >= f->plain_max) {
		x->is_urgent = true;
		return ERROR_NONE;
	}
	e->is_from_file =
		x->bytes < FILE_BYTES_MAX &&
		fetch_file_take(&x->request->read, f, e, MIN(max, FILE_BYTES_MAX - x->bytes), &got);
	len = e->is_from_file ? 0 : fetch_ahead_take(f, e, max, q, &got);
	x->ahead_bytes += len;
	x->file_bytes += e->range.len;
	len += e->range.len;
	/* The first record is always returned, even if it exceeds the size limits. */
	if (!len && fetch_has_room(f->rendered_max, x->bytes, e->max_bytes)) {
		max = MIN(max, f->rendered_max - x->bytes);
		err = fetch_records(&x->request->read, f, e->part, e->offset, max, !x->bytes,
				    q->out, &got);
		len = q->out->len - start;
	}
	/* The other partitions must not wait for the bucket. */
	if (err == -EAGAIN && part_defer(&x->request->read, e->part))
		return ERROR_NONE;
	if (err == -EAGAIN) {
		request_miss(x->request);
		x->is_missing = true;
		return ERROR_NONE;
	}
	if (err)
		return err == -ESTALE ? ERROR_OFFSET_OUT_OF_RANGE : request_error(err);
	if (len && is_fenced(x, e, got.epoch))
		return ERROR_FENCED_LEADER_EPOCH;
	/* The client asks for these records again, and the gateway has the connection by then. */
	if (fetch_is_direct(f) &&
	    !socket_may_skip_codec(x->codec_bytes + got.codec_len, x->bytes + len)) {
		x->needs_gateway = x->is_urgent = true;
		q->out->len = start;
		e->held = NULL;
		stream_range_release(&e->range);
		stream_end_loan(f->connection->stream);
		return ERROR_NONE;
	}
	x->is_urgent = x->is_urgent || got.is_limited;
	x->bytes += len;
	x->saved_bytes += got.saved_len;
	x->codec_bytes += got.codec_len;
	e->read_cnt = got.cnt;
	e->read_bytes = len;
	e->original_bytes = got.original_len;
	e->saved_bytes = got.saved_len;
	e->read_end = got.next;
	return ERROR_NONE;
}

/* Fills in the length of the records that start at `start`, for which room was left before. */
static void set_length(struct call *q, size_t start, size_t room)
{
	struct buf *out = q->out;
	size_t len = out->len - start, need = 1;

	for (size_t v = len + 1; v >= 0x80; v >>= 7)
		need++;
	need = q->is_flexible ? need : room;
	if (buf_reserve(out, need))
		return;
	if (need != room)
		memmove(out->data + start - room + need, out->data + start, len);
	out->len = start - room;
	out_cnt(q, (int32_t)len);
	out->len += len;
}

static void put_entry(struct pass *x, struct fetch_entry *e)
{
	struct call *q = &x->request->q;
	size_t begin = q->out->len, room = q->is_flexible ? LENGTH_GUESS : 4, start;
	int64_t end = e->error ? -1 : MAX(e->end, e->offset);

	e->read_cnt = e->read_bytes = 0;
	e->held = NULL;
	stream_range_release(&e->range);
	out_i32(q, e->number);
	out_error(q,
		  e->error == ERROR_KAFKA_STORAGE && q->version < 6 ? ERROR_NOT_LEADER : e->error);
	out_i64(q, end);
	out_i64(q, end); /* the last stable offset */
	if (q->version >= 5)
		out_i64(q, e->error ? -1 : e->start);
	out_cnt(q, -1); /* aborted transactions */
	if (q->version >= 11)
		out_i32(q, e->preferred);
	if (!has_records(e)) {
		out_bytes(q, NULL, 0);
		out_tags(q);
		return;
	}
	buf_put_zero(q->out, room);
	start = q->out->len;
	e->error = put_records(x, e);
	if (e->error) {
		x->is_urgent = true;
		q->out->len = begin;
		put_entry(x, e);
		return;
	}
	if (e->held || e->range.len) {
		q->out->len = start - room;
		out_cnt(q, (int32_t)e->read_bytes);
		e->held_pos = q->out->len;
	} else {
		set_length(q, start, room);
	}
	out_tags(q);
}

/* Iterates over the entries of the response. e is NULL at the start, and so is the result at the
 * end. */
static struct fetch_entry *next_entry(const struct fetch *f, const struct fetch_entry *e)
{
	struct fetch_session *s = f->session;
	struct list *pos;

	if (f->is_full) {
		pos = e ? e->link.next : s->entries.next;
		return pos == &s->entries ? NULL : LIST_ENTRY(pos, struct fetch_entry, link);
	}
	pos = e ? e->dirty_link.next : s->dirty.next;
	return pos == &s->dirty ? NULL : dirty_entry(pos);
}

/* Counts the consecutive entries that have e's topic, and returns the entry after them. */
static struct fetch_entry *skip_topic(const struct fetch *f, struct fetch_entry *e,
				      int32_t *ret_cnt)
{
	const struct fetch_topic *t = e->topic;

	for (*ret_cnt = 0; e && fetch_topic_equals(e->topic, t); e = next_entry(f, e))
		++*ret_cnt;
	return e;
}

static void put_head(struct call *q, int error, int32_t session_id)
{
	out_i32(q, 0); /* throttle time */
	if (q->version >= 7) {
		out_error(q, error);
		out_i32(q, session_id);
	}
}

static void put_response(struct pass *x)
{
	const struct fetch *f = x->fetch;
	struct call *q = &x->request->q;
	int32_t topic_cnt = 0, cnt;
	struct fetch_entry *e;

	/* Growing the buffer in steps would copy the records again, and into fresh pages. */
	if (x->has_records)
		stream_reserve(f->connection->stream, q->out, MIN(f->last_len, f->rendered_max));
	put_head(q, ERROR_NONE, f->session->id);
	for (e = next_entry(f, NULL); e; e = skip_topic(f, e, &cnt))
		topic_cnt++;
	out_cnt(q, topic_cnt);
	for (e = next_entry(f, NULL); topic_cnt; topic_cnt--) {
		skip_topic(f, e, &cnt);
		out_topic_key(q, f->session->has_topic_ids, &e->topic->key);
		out_cnt(q, cnt);
		for (; cnt; cnt--, e = next_entry(f, e))
			put_entry(x, e);
		out_tags(q);
	}
	out_tags(q);
}

static void end_request(struct fetch *f)
{
	if (f->is_oversized && f->session == f->kept)
		f->kept = NULL;
	f->is_oversized = false;
	if (f->session != f->kept)
		fetch_session_free(f->session);
	f->session = NULL;
	free(f->rack);
	f->rack = NULL;
}

/* Assumes that the next request continues where this response ends, and in the same order. */
static void plan_ahead(struct fetch *f)
{
	f->is_full = !f->session->id;
	for (const struct fetch_entry *e = next_entry(f, NULL); e; e = next_entry(f, e))
		if (has_records(e) && !e->is_from_file)
			fetch_ahead_plan(f, e, e->read_bytes ? e->read_end : e->offset);
}

/* Moves the entry's piece or range into the response. */
static void insert_held(struct request *r, struct fetch_entry *e)
{
	const struct stream_insert insert = { e->held_pos, e->held ? *e->held : (struct buf){ 0 },
					      e->range };

	buf_put(&r->inserts, &insert, sizeof(insert));
	if (buf_err(&r->inserts)) {
		r->q.in.err = -ENOMEM;
		stream_range_release(&e->range);
	} else if (e->held) {
		buf_init(e->held);
	}
	e->held = NULL;
	e->range = (struct stream_range){ 0 };
}

/* Records what the client now knows. Partitions that were served go last in the next response. */
static void on_sent(struct pass *x)
{
	struct fetch *f = x->fetch;
	struct list served;
	uint64_t bytes = 0;

	list_init(&served);
	for (struct fetch_entry *e = next_entry(f, NULL), *next; e; e = next) {
		next = next_entry(f, e);
		e->sent_start = e->error ? -1 : e->start;
		e->sent_end = e->error ? -1 : e->end;
		if (!e->read_bytes)
			continue;
		f->front->file_bytes += e->range.len;
		if (e->held || e->range.len)
			insert_held(x->request, e);
		e->part->records_out += e->read_cnt;
		e->part->bytes_out += e->read_bytes + e->saved_bytes;
		bytes += e->read_bytes + e->saved_bytes;
		f->front->cached_bytes += e->original_bytes;
		list_move(&served, &e->dirty_link);
	}
	list_put_all(&f->session->dirty, &served);
	if (bytes)
		parts_time(f->front->host->parts, LATENCY_FETCH, x->request->started_ticks);
	if (x->request->allowance.rate)
		limiter_charge(&f->front->host->limiter, &x->request->allowance, bytes);
	f->last_len = MAX(x->request->response.len, f->last_len - f->last_len / 4);
	fetch_ahead_drop(f, x->ahead_bytes);
	if (x->bytes >= x->file_bytes + BACKLOG_BYTES && f->connection->reads_ahead)
		plan_ahead(f);
	end_request(f);
}

/* ---- Steps ---- */

/* Sizes the response for the memory budget. Returns false if even one batch must wait. */
static bool fit_response(struct pass *x)
{
	struct fetch *f = x->fetch;
	struct request *r = x->request;

	if (!stream_has_memory(f->connection->stream)) {
		x->needs_gateway = f->connection->stream->loan == LOAN_ENDING;
		return x->needs_gateway;
	}
	f->max_bytes = memory_fetch_bytes(&r->host->memory, r->who.uid, f->max_bytes);
	f->min_bytes = MIN(f->min_bytes, f->max_bytes);
	f->rendered_max = MIN(f->rendered_max, f->max_bytes);
	return true;
}

/* A waiting request must not keep the memory of the records that it has rendered in vain. */
static void discard_response(struct request *r)
{
	struct buf header = { 0 };

	r->response.len = r->header_len;
	if (r->response.cap <= MEMORY_SMALL_BYTES || buf_err(&r->response))
		return;
	buf_put(&header, r->response.data, r->header_len);
	buf_fini(&r->response);
	r->response = header;
}

static void serve(struct request *r)
{
	struct fetch *f = r->connection->fetch;
	struct pass x = { .request = r, .fetch = f };
	/* A closing client fetches no partitions and waits for the response. */
	bool is_due = r->host->mono_us / 1000 >= f->deadline_ms || !f->min_bytes ||
		      !f->session->cnt || f->is_oversized ||
		      r->connection->stream->loan == LOAN_ENDING;

	examine_dirty(&x);
	gateways_fini(&x.gateways);
	if (x.is_missing) {
		stream_forgo_memory(r->connection->stream);
		request_then(r, serve);
		return;
	}
	/* An empty response would cost the client its turn, so this wait outlasts its deadline. */
	if (x.has_records && !fit_response(&x)) {
		f->deadline_ms = MAX(f->deadline_ms, r->host->mono_us / 1000 + MEMORY_CHECK_MS);
		request_then(r, serve);
		fetch_wait(f, r, INT64_MAX);
		return;
	}
	if (is_due || x.is_urgent || x.has_records)
		put_response(&x);
	if ((is_due || x.is_urgent || x.bytes >= f->min_bytes) && (x.bytes || !x.is_missing)) {
		on_sent(&x);
		return;
	}
	for (struct fetch_entry *e = next_entry(f, NULL); x.file_bytes && e; e = next_entry(f, e))
		stream_range_release(&e->range);
	discard_response(r);
	stream_forgo_memory(r->connection->stream);
	request_then(r, serve);
	if (!x.is_missing)
		fetch_wait(f, r, (int64_t)(f->min_bytes - x.bytes));
}

static void drop_kept(struct fetch *f)
{
	fetch_session_free(f->kept);
	f->kept = NULL;
}

/* Selects the session of an incremental request. Returns a Kafka error. */
static int continue_session(struct fetch *f, int32_t id, int32_t epoch, bool has_topic_ids)
{
	struct fetch_session *s = f->kept;
	int64_t mono_ms = f->front->host->mono_us / 1000;

	if (!s || s->id != id)
		return ERROR_FETCH_SESSION_ID_NOT_FOUND;
	if (s->epoch != epoch)
		return ERROR_INVALID_FETCH_SESSION_EPOCH;
	if (s->has_topic_ids != has_topic_ids)
		return has_topic_ids ? ERROR_FETCH_SESSION_TOPIC_ID
				     : ERROR_FETCH_SESSION_ID_NOT_FOUND;
	s->epoch = epoch % INT32_MAX + 1;
	f->session = s;
	if (mono_ms - s->checked_ms < CHECK_MS)
		return ERROR_NONE;
	s->checked_ms = mono_ms;
	LIST_FOREACH(pos, &s->entries)
		fetch_entry_touch(LIST_ENTRY(pos, struct fetch_entry, link));
	return ERROR_NONE;
}

/* Sets f->session, unless there is no memory. Returns a Kafka error. */
static int select_session(struct fetch *f, struct call *q)
{
	int32_t id = q->version >= 7 ? in_i32(q) : 0;
	int32_t epoch = q->version >= 7 ? in_i32(q) : EPOCH_FINAL;
	bool has_topic_ids = q->version >= 13;

	f->is_full = epoch == EPOCH_INITIAL || epoch == EPOCH_FINAL;
	if (!f->is_full)
		return continue_session(f, id, epoch, has_topic_ids);
	if (epoch == EPOCH_INITIAL || (f->kept && f->kept->id == id))
		drop_kept(f);
	if (epoch == EPOCH_FINAL) {
		f->session = fetch_session_new(f, 0, has_topic_ids);
		return ERROR_NONE;
	}
	f->front->last_session_id = f->front->last_session_id % INT32_MAX + 1;
	f->session = f->kept =
		fetch_session_new(f, (int32_t)f->front->last_session_id, has_topic_ids);
	if (f->kept)
		f->kept->epoch = 1;
	return ERROR_NONE;
}

/* `rate` is the client's byte rate, or 0. */
static void in_limits(struct fetch *f, struct call *q, uint64_t rate)
{
	int32_t wait_ms, min_bytes, max_bytes;

	if (q->version < 15)
		in_i32(q); /* replica ID */
	wait_ms = in_i32(q);
	min_bytes = in_i32(q);
	max_bytes = in_i32(q);
	in_i8(q); /* isolation level: only committed records are ever visible */
	f->deadline_ms = f->front->host->mono_us / 1000 + MIN(MAX(wait_ms, 0), WAIT_MAX_MS);
	f->max_bytes = MIN((size_t)MAX(max_bytes, 1), (size_t)RESPONSE_MAX);
	f->plain_max = rate ? rate / RESPONSES_PER_S + 1 : 0;
	if (rate)
		f->max_bytes = MIN(f->max_bytes, f->plain_max);
	f->min_bytes = MIN((size_t)MAX(min_bytes, 0), f->max_bytes);
}

static void in_rest(struct fetch *f, struct call *q)
{
	size_t max = f->is_full && !fetch_is_direct(f) ? FIRST_RENDERED_MAX : FETCH_RENDERED_MAX;
	struct word rack;

	fetch_session_update(f->session, q);
	f->is_oversized = !fetch_session_charge(f->session);
	rack = q->version >= 11 ? in_text(q) : (struct word){ 0 };
	f->rack = rack.len ? strndup(rack.text, MIN(rack.len, (size_t)METADATA_STR_MAX + 1)) : NULL;
	f->rendered_max = f->max_bytes;
	if (f->session->id)
		f->rendered_max = MIN(f->max_bytes, MAX(f->min_bytes, max));
}

static struct fetch *fetch_new(struct connection *c)
{
	struct fetch *f = malloc(sizeof(*f));

	if (!f)
		return NULL;
	*f = (struct fetch){ .front = c->front, .connection = c };
	/* A large first response usually starts a loan, which would discard the pieces. */
	f->ahead.pause_cnt = fetch_is_direct(f) ? 0 : 2;
	list_init(&f->ahead.link);
	return f;
}

void fetch_handle(struct request *r)
{
	struct connection *c = r->connection;
	struct call *q = &r->q;
	int error;

	if (c && !c->fetch)
		c->fetch = fetch_new(c);
	if (!c || !c->fetch) {
		q->in.err = -ENOMEM;
		return;
	}
	c->fetch->version = q->version;
	end_request(c->fetch);
	in_limits(c->fetch, q, r->allowance.rate);
	error = select_session(c->fetch, q);
	if (error) {
		fetch_ahead_drop(c->fetch, 0);
		put_head(q, error, 0);
		out_cnt(q, 0);
		out_tags(q);
		return;
	}
	if (c->fetch->session)
		in_rest(c->fetch, q);
	else
		q->in.err = -ENOMEM;
	if (!q->in.err)
		serve(r);
}

void fetch_close(struct connection *c)
{
	if (!c->fetch)
		return;
	fetch_wake(c->fetch);
	fetch_ahead_drop(c->fetch, 0);
	end_request(c->fetch);
	drop_kept(c->fetch);
	free(c->fetch);
	c->fetch = NULL;
}

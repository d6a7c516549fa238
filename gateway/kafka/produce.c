/*
 * Produce. The batch of each partition is decompressed and written to the partition's file in the
 * mount, where it becomes one atomic append. The partition leader checks the sequence numbers of
 * idempotent producers. No state in this file decides whether a record is stored.
 */
#include "gateway/kafka/limits.h"
#include "gateway/kafka/tap.h"
#include "gateway/kafka/transaction.h"
#include "gateway/kafka/unpack.h"

#include "base/sequence.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* An idempotent producer has at most this many requests in flight. */
#define IN_FLIGHT_MAX 5

struct outcome {
	int error;
	int64_t offset;
	struct refusal refusal; /* newer clients receive its message */
};

static void fail(struct outcome *o, int error, const char *message)
{
	o->error = error;
	refuse(&o->refusal, EINVAL, "%s", message);
}

/* ---- The mount ---- */

/* Reads the base offset from the acknowledgement of a write. */
static bool read_ack(int fd, int64_t *ret_offset)
{
	static const char name[] = "\"offset\":";
	char text[4096];
	ssize_t len = read(fd, text, sizeof(text) - 1);
	const char *at;

	if (len <= 0)
		return false;
	text[len] = 0;
	at = strstr(text, name);
	if (at)
		*ret_offset = strtoll(at + sizeof(name) - 1, NULL, 10);
	return at;
}

static int write_error(const struct call *q, const struct tap *t, int err)
{
	return *t->transaction ? transaction_why_refused(client_of(q)->kafka, t->transaction, err)
			       : error_of(err);
}

/* The kernel would split a longer write automatically, but it would return a short count instead of
 * the errno of a later piece. */
static bool write_pieces(int fd, const uint8_t *data, size_t len)
{
	for (size_t pos = 0; pos < len;) {
		ssize_t done = write(fd, data + pos, MIN(len - pos, (size_t)ATOMIC_WRITE_MAX));

		if (done <= 0)
			return false;
		pos += (size_t)done;
	}
	return true;
}

/* Writes whole batches that are marked as produced. If the open file belongs to a deleted topic or
 * a dead mount, nothing was stored through it, and it is reopened once. */
static void write_batch(struct call *q, struct tap *t, const void *data, size_t len,
			struct outcome *o)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	/* A transactional batch has no offset until the commit. */
	bool is_new = t->write_fd < 0, waits = *t->transaction, is_written;
	char path[SESSION_TEXT_LEN + TOPIC_TEXT_LEN + 48];
	int64_t begin_ms = mount_now_ms();

	snprintf(path, sizeof(path), "%s%s%stopics/%s/%d.batch", waits ? "transactions/" : "",
		 t->transaction, waits ? "/" : "", t->topic, t->partition);
	if (is_new)
		t->write_fd = mount_open(m, waits ? O_WRONLY : O_RDWR, &o->refusal, "%s", path);
	if (t->write_fd < 0) {
		o->error = write_error(q, t, o->refusal.err);
		return;
	}
	is_written = write_pieces(t->write_fd, data, len);
	if (is_written && (waits || read_ack(t->write_fd, &o->offset)))
		return;
	if (!is_written && !is_new &&
	    (errno == ESTALE || errno == ENOTCONN || (waits && errno == ECONNABORTED))) {
		tap_reset(t);
		write_batch(q, t, data, len, o);
		return;
	}
	mount_refuse(m, &o->refusal, is_written ? EHOSTUNREACH : errno, begin_ms, path);
	o->error = waits ? write_error(q, t, o->refusal.err) : error_of_change(o->refusal.err);
	/* Closing the file drops an incomplete batch. */
	tap_reset(t);
}

/* ---- Batches ---- */

/* Appends the batch to out with plain records and no attributes, as the mount accepts it. */
static int put_plain(const struct wire_batch *b, struct buf *out)
{
	enum wire_compression kind = b->attributes & WIRE_COMPRESSION;
	struct wire_batch head = *b;
	struct buf plain = { 0 };
	int r = kind == WIRE_PLAIN ? 0 : unpack(kind, b->records, b->records_len, &plain);

	head.attributes = 0;
	wire_put_head(out, &head);
	if (kind == WIRE_PLAIN)
		buf_put(out, b->records, b->records_len);
	else if (!r && plain.len)
		buf_put(out, plain.data, plain.len);
	buf_fini(&plain);
	wire_seal(out, 0);
	return r ? r : buf_err(out);
}

static void store_batch(struct call *q, struct tap *t, const struct wire_batch *b, const void *data,
			struct outcome *o)
{
	struct buf plain = { 0 };
	int r;

	if (!(b->attributes & (WIRE_COMPRESSION | WIRE_TRANSACTIONAL))) {
		/* The request's own bytes are written, except for the mark. */
		wire_mark_produced((void *)(uintptr_t)data);
		write_batch(q, t, data, b->len, o);
		return;
	}
	r = put_plain(b, &plain);
	if (!r) {
		wire_mark_produced(plain.data);
		write_batch(q, t, plain.data, plain.len, o);
	} else if (r == -EMSGSIZE) {
		fail(o, ERROR_MESSAGE_TOO_LARGE, "the batch is too large after decompression");
	} else if (r == -EOPNOTSUPP) {
		fail(o, ERROR_UNSUPPORTED_COMPRESSION, "unknown compression codec");
	} else {
		fail(o, r == -ENOMEM ? ERROR_NOT_LEADER : ERROR_CORRUPT_MESSAGE,
		     "cannot decompress the records");
	}
	buf_fini(&plain);
}

/* ---- Pipelined batches of idempotent producers ---- */

/* Parses the fields before the topics. Returns whether the client wants a response. */
static bool in_head(struct call *q)
{
	bool is_wanted;

	client_of(q)->transaction = (struct word){ 0 };
	if (q->version >= 3)
		client_of(q)->transaction = in_text(q);
	is_wanted = in_i16(q);
	in_i32(q); /* timeout: the topic's `acks` decides instead */
	return is_wanted;
}

/* Whether the batch can share a write with others. */
static bool is_small(const struct wire_batch *b)
{
	return b->len <= ATOMIC_WRITE_MAX / 2 && !(b->attributes & WIRE_COMPRESSION);
}

/* Removes the next request from *later. Returns true if that request contains only one small batch
 * for the same partition. */
static bool next_batch(const struct call *q, const struct tap *t, struct word *later,
		       struct wire_batch *ret, struct word *ret_bytes)
{
	struct client its = *client_of(q);
	struct call next = { .ctx = &its };
	struct word topic;
	const char *why;
	size_t len;

	next.version = q->version;
	cur_init(&next.in, later->text, later->len);
	len = (uint32_t)in_i32(&next);
	if (next.in.err || len > cur_left(&next.in))
		return false;
	*later = (struct word){ later->text + 4 + len, later->len - 4 - len };
	if (!call_is_alike(&next, q) || !in_head(&next) || its.transaction.len ||
	    in_cnt(&next) != 1)
		return false;
	topic = in_text(&next);
	if (!word_is(topic, t->topic) || in_cnt(&next) != 1 || in_i32(&next) != t->partition)
		return false;
	*ret_bytes = in_bytes(&next);
	return !next.in.err && !wire_get_batch(ret_bytes->text, ret_bytes->len, ret, &why) &&
	       ret->len == ret_bytes->len && is_small(ret) &&
	       !(ret->attributes & (WIRE_CONTROL | WIRE_TRANSACTIONAL));
}

static bool is_next(const struct pipeline *p, const struct wire_batch *b)
{
	return p->producer_id == b->producer_id && p->producer_epoch == b->producer_epoch &&
	       p->sequence == b->base_sequence;
}

static void set_next(struct pipeline *p, const struct wire_batch *previous)
{
	p->producer_id = previous->producer_id;
	p->producer_epoch = previous->producer_epoch;
	p->sequence = (int32_t)sequence_add((uint32_t)previous->base_sequence, previous->cnt);
}

/*
 * A client that sends one record per request does not wait for each response. The requests that
 * have already arrived are stored with the same write. Returns false if the first batch must be
 * written alone: it has no successors, or the result does not say which batch it is about.
 */
static bool store_pipelined(struct call *q, struct tap *t, const struct wire_batch *first,
			    const void *data, struct outcome *o)
{
	struct word later = client_of(q)->later, bytes;
	struct buf all = { 0 };
	struct pipeline end;
	struct wire_batch b;
	unsigned cnt = 0;

	set_next(&end, first);
	while (cnt + 1 < IN_FLIGHT_MAX && next_batch(q, t, &later, &b, &bytes) &&
	       is_next(&end, &b) && MAX(all.len, first->len) + bytes.len <= ATOMIC_WRITE_MAX) {
		if (!cnt++)
			buf_put(&all, data, first->len);
		buf_put(&all, bytes.text, bytes.len);
		set_next(&end, &b);
	}
	if (!cnt || buf_err(&all)) {
		buf_fini(&all);
		return false;
	}
	wire_mark_produced(all.data);
	write_batch(q, t, all.data, all.len, o);
	buf_fini(&all);
	if (o->error == ERROR_REQUEST_TIMED_OUT)
		return true;
	if (o->error || o->offset < 0) {
		*o = (struct outcome){ .offset = -1 };
		return false;
	}
	t->pipeline.stored_cnt = client_of(q)->ahead_cnt = cnt;
	return true;
}

static bool is_sequence_error(int error)
{
	return error == ERROR_OUT_OF_ORDER_SEQUENCE || error == ERROR_UNKNOWN_PRODUCER_ID ||
	       error == ERROR_INVALID_PRODUCER_EPOCH;
}

/*
 * The batches in flight after a failed one get a retriable error. The leader would reject them as
 * out of order. librdkafka then starts a new epoch and renumbers the failed batch too, which
 * duplicates that batch if an earlier attempt stored it.
 */
static void store_idempotent(struct call *q, struct tap *t, const struct wire_batch *b,
			     const void *data, struct outcome *o)
{
	struct pipeline *p = &t->pipeline;

	if (!is_next(p, b))
		*p = (struct pipeline){ 0 };
	if (p->stored_cnt) {
		p->stored_cnt--;
		o->offset = p->offset;
	} else if (p->error) {
		fail(o, p->error, "the previous batch of this producer failed");
	} else if (!is_small(b) || !store_pipelined(q, t, b, data, o)) {
		store_batch(q, t, b, data, o);
	}
	set_next(p, b);
	p->offset = o->offset + b->cnt;
	if (o->error && !is_sequence_error(o->error))
		p->error = o->error == ERROR_REQUEST_TIMED_OUT ? o->error : ERROR_NOT_LEADER;
}

static void store_checked(struct call *q, const char *topic, int32_t partition,
			  const struct wire_batch *b, const void *data, struct outcome *o)
{
	char session[SESSION_TEXT_LEN] = "";
	struct tap *t;

	if (client_of(q)->transaction.len &&
	    !transaction_session(client_of(q)->transaction, b->producer_id, session)) {
		fail(o, ERROR_INVALID_REQUEST, "invalid transactional ID");
		return;
	}
	t = tap_get(client_of(q)->taps, (struct word){ session, strlen(session) }, topic,
		    partition);
	if (!t)
		fail(o, ERROR_NOT_LEADER, "out of memory");
	else if (b->producer_id >= 0 && b->base_sequence >= 0 && !*session)
		store_idempotent(q, t, b, data, o);
	else
		store_batch(q, t, b, data, o);
}

static void store(struct call *q, const char *topic, int32_t partition, struct word records,
		  struct outcome *o)
{
	struct wire_batch b;
	const char *why;

	if (records.len > RECORD_WIRE_HEAD_LEN && records.text[16] < 2)
		fail(o, ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
		     "unsupported message format; use record batches (Kafka 0.11 or later)");
	else if (wire_get_batch(records.text, records.len, &b, &why))
		fail(o, ERROR_CORRUPT_MESSAGE, why);
	else if (b.len != records.len || b.attributes & WIRE_CONTROL)
		fail(o, ERROR_INVALID_RECORD,
		     "expected exactly one batch per partition, and no control batch");
	else if (!b.cnt)
		fail(o, ERROR_INVALID_RECORD, "the batch has no records");
	else if (!(b.attributes & WIRE_TRANSACTIONAL) != !client_of(q)->transaction.len)
		fail(o, ERROR_INVALID_REQUEST,
		     "the batch's transactional flag does not match the request's transactional "
		     "ID");
	else if (client_of(q)->transaction.len && b.producer_epoch)
		fail(o, ERROR_INVALID_PRODUCER_EPOCH,
		     "the epoch of a transactional producer must be 0");
	else if (client_of(q)->transaction.len && b.base_sequence < 0)
		fail(o, ERROR_INVALID_RECORD, "a transactional batch needs a sequence number");
	else
		store_checked(q, topic, partition, &b, records.text, o);
}

/* ---- The request ---- */

static void produce_part(struct call *q, struct word name)
{
	struct outcome o = { .offset = -1 };
	int32_t partition = in_i32(q);
	struct word records = in_bytes(q);
	char topic[TOPIC_TEXT_LEN];

	in_tags(q);
	if (q->in.err)
		return;
	if (!topic_name_of(name, topic))
		fail(&o, ERROR_INVALID_TOPIC, "invalid topic name");
	else
		store(q, topic, partition, records, &o);
	out_i32(q, partition);
	out_error(q, o.error);
	out_i64(q, o.error ? -1 : o.offset);
	if (q->version >= 2)
		out_i64(q, -1); /* log append time: not reported */
	/* A lower bound on the log start offset. With -1, the Java client would retry a batch of an
	 * unknown producer forever. */
	if (q->version >= 5)
		out_i64(q, o.error && o.error != ERROR_UNKNOWN_PRODUCER_ID ? -1 : 0);
	if (q->version >= 8) {
		out_cnt(q, 0); /* per-record errors */
		out_str(q, o.error ? o.refusal.detail : NULL);
	}
	out_tags(q);
}

void call_produce(struct call *q)
{
	int32_t topic_cnt;

	client_of(q)->is_silent = !in_head(q);
	topic_cnt = in_cnt(q);
	out_cnt(q, topic_cnt);
	for (int32_t i = 0; i < topic_cnt && !q->in.err; i++) {
		struct word name = in_text(q);
		int32_t cnt = in_cnt(q);

		out_text(q, name);
		out_cnt(q, cnt);
		while (cnt-- > 0 && !q->in.err)
			produce_part(q, name);
		in_tags(q);
		out_tags(q);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_tags(q);
}

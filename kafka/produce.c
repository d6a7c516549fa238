/*
 * Produce: the batch of each partition is one write to its file in the mount, whose answer says
 * where it stands. Compressed records are unpacked before that, and what is larger than a write
 * can be goes in pieces, each whole.
 */
#include "kafka/limits.h"
#include "kafka/sequence.h"
#include "kafka/tap.h"
#include "kafka/transaction.h"
#include "kafka/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct outcome {
	int error;
	int64_t offset;
	struct refusal refusal; /* its sentence is told to newer clients */
};

static void fail(struct outcome *o, int error, const char *sentence)
{
	o->error = error;
	refuse(&o->refusal, EINVAL, "%s", sentence);
}

/* ---- The mount ---- */

/* The offset that the answer of a write has. */
static bool read_answer(int fd, int64_t *ret_offset)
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

static int why_refused(const struct call *q, const struct tap *t, int err)
{
	return *t->transaction ? transaction_why_refused(q->kafka, t->transaction, err)
			       : error_of(err);
}

/* One batch. A file that the end of a topic or of the broker has made useless is opened anew once:
 * nothing was stored through it. */
static void write_batch(struct call *q, struct tap *t, const void *data, size_t len,
			struct outcome *o)
{
	const struct mount *m = &q->kafka->mount;
	/* It has no offset before its transaction is committed. */
	bool is_new = t->write_fd < 0, waits = *t->transaction;
	char path[SESSION_TEXT_LEN + TOPIC_TEXT_LEN + 48];
	int64_t begin_ms = mount_now_ms();
	ssize_t done;

	snprintf(path, sizeof(path), "%s%s%stopics/%s/%d.batch", waits ? "transactions/" : "",
		 t->transaction, waits ? "/" : "", t->topic, t->partition);
	if (is_new)
		t->write_fd = mount_open(m, waits ? O_WRONLY : O_RDWR, &o->refusal, "%s", path);
	if (t->write_fd < 0) {
		o->error = why_refused(q, t, o->refusal.err);
		return;
	}
	done = write(t->write_fd, data, len);
	if (done == (ssize_t)len && (waits || read_answer(t->write_fd, &o->offset)))
		return;
	if (done < 0 && !is_new &&
	    (errno == ESTALE || errno == ENOTCONN || (waits && errno == ECONNABORTED))) {
		tap_reset(t);
		write_batch(q, t, data, len, o);
		return;
	}
	mount_refuse(m, &o->refusal, done < 0 ? errno : EHOSTUNREACH, begin_ms, path);
	o->error = waits ? why_refused(q, t, o->refusal.err) : error_of_change(o->refusal.err);
	/* What a broken write left of a batch goes with its file. */
	tap_reset(t);
}

/* ---- Batches ---- */

/* Plain records in as many batches as the writes that they take. */
static void write_records(struct call *q, struct tap *t, const struct wire_batch *b,
			  const void *records, size_t len, struct outcome *o)
{
	struct wire_batch head = { .leader_epoch = b->leader_epoch,
				   .base_ts_ms = b->base_ts_ms,
				   .max_ts_ms = b->max_ts_ms,
				   .producer_id = b->producer_id,
				   .producer_epoch = b->producer_epoch,
				   .base_sequence = b->base_sequence };
	uint32_t left = b->cnt;
	struct cursor c;
	struct buf out;

	buf_init(&out);
	cur_init(&c, records, len);
	while (left && !o->error) {
		size_t begin = c.pos, end = begin;
		int64_t first = o->offset, size;

		for (head.cnt = 0; head.cnt < left; head.cnt++) {
			size = wire_pass_record(&c);
			if (size < 0 ||
			    (head.cnt && c.pos - begin > ATOMIC_WRITE_MAX - RECORD_WIRE_HEAD_LEN))
				break;
			end = c.pos;
		}
		if (size < 0) {
			fail(o, ERROR_INVALID_RECORD, "a record of the batch is malformed");
			break;
		}
		c.pos = end;
		left -= head.cnt;
		head.last_delta = (int32_t)head.cnt - 1;
		buf_reset(&out);
		wire_put_head(&out, &head);
		buf_put(&out, (const uint8_t *)records + begin, end - begin);
		wire_seal(&out, 0);
		if (buf_err(&out))
			fail(o, ERROR_NOT_LEADER, "there is no memory");
		else
			write_batch(q, t, out.data, out.len, o);
		o->offset = first < 0 ? o->offset : first;
		if (head.base_sequence >= 0)
			head.base_sequence = sequence_add(head.base_sequence, head.cnt);
	}
	buf_fini(&out);
}

static void store_batch(struct call *q, struct tap *t, const struct wire_batch *b, const void *data,
			struct outcome *o)
{
	enum wire_compression kind = b->attributes & WIRE_COMPRESSION;
	struct buf plain;
	int r;

	/* Of a transaction they are batches as all others. */
	if (kind == WIRE_PLAIN && b->len <= ATOMIC_WRITE_MAX && !*t->transaction) {
		write_batch(q, t, data, b->len, o);
		return;
	}
	if (kind == WIRE_PLAIN) {
		write_records(q, t, b, b->records, b->records_len, o);
		return;
	}
	buf_init(&plain);
	r = unpack(kind, b->records, b->records_len, &plain);
	if (!r)
		write_records(q, t, b, plain.data, plain.len, o);
	else if (r == -EMSGSIZE)
		fail(o, ERROR_MESSAGE_TOO_LARGE, "the batch is too large when it is unpacked");
	else if (r == -EOPNOTSUPP)
		fail(o, ERROR_UNSUPPORTED_COMPRESSION, "no compression of Kafka's has that number");
	else
		fail(o, r == -ENOMEM ? ERROR_NOT_LEADER : ERROR_CORRUPT_MESSAGE,
		     "the records cannot be unpacked");
	buf_fini(&plain);
}

/* ---- Batches that have been sent ahead ---- */

/* What stands before the topics. Whether an answer is wanted. */
static bool in_head(struct call *q)
{
	bool is_wanted;

	q->transaction = (struct word){ 0 };
	if (q->version >= 3)
		q->transaction = in_text(q);
	is_wanted = in_i16(q);
	in_i32(q); /* how long replicas may take: the topic's `acks` decides */
	return is_wanted;
}

/* Others are unpacked, or go in pieces. */
static bool is_small(const struct wire_batch *b)
{
	return b->len <= ATOMIC_WRITE_MAX / 2 && !(b->attributes & WIRE_COMPRESSION);
}

/* The next request's batch, where that is all that it asks for, and of the same partition. Cuts the
 * request off *later. */
static bool next_batch(const struct call *q, const struct tap *t, struct word *later,
		       struct wire_batch *ret, struct word *ret_bytes)
{
	struct call next = *q;
	struct word topic;
	const char *why;
	size_t len;

	cur_init(&next.in, later->text, later->len);
	len = (uint32_t)in_i32(&next);
	if (next.in.err || len > cur_left(&next.in))
		return false;
	*later = (struct word){ later->text + 4 + len, later->len - 4 - len };
	if (!call_is_alike(&next, q) || !in_head(&next) || in_cnt(&next) != 1)
		return false;
	topic = in_text(&next);
	if (!word_is(topic, t->topic) || in_cnt(&next) != 1 || in_i32(&next) != t->partition)
		return false;
	*ret_bytes = in_bytes(&next);
	return !next.in.err && !wire_get_batch(ret_bytes->text, ret_bytes->len, ret, &why) &&
	       ret->len == ret_bytes->len && is_small(ret) &&
	       !(ret->attributes & (WIRE_CONTROL | WIRE_TRANSACTIONAL));
}

/* Clients that send each record for itself do not wait for an answer before the next one. What has
 * come of the same producer is stored in the same write; when its request's turn comes, it is known
 * as a batch that comes twice. */
static void store_ahead(struct call *q, struct tap *t, struct sequence *s,
			const struct wire_batch *first, const void *data, struct outcome *o)
{
	struct wire_batch batches[SEQUENCE_BATCHES] = { *first };
	struct word later = q->later, bytes;
	int64_t offset;
	unsigned cnt = 1;
	struct buf all;

	buf_init(&all);
	buf_put(&all, data, first->len);
	while (cnt < SEQUENCE_BATCHES && next_batch(q, t, &later, &batches[cnt], &bytes) &&
	       sequence_follows(&batches[cnt - 1], &batches[cnt]) &&
	       all.len + bytes.len <= ATOMIC_WRITE_MAX) {
		buf_put(&all, bytes.text, bytes.len);
		cnt++;
	}
	if (buf_err(&all))
		fail(o, ERROR_NOT_LEADER, "there is no memory");
	else
		write_batch(q, t, all.data, all.len, o);
	offset = o->offset;
	for (unsigned i = 0; !o->error && i < cnt; i++) {
		sequence_put(s, &batches[i], offset);
		offset += batches[i].cnt;
	}
	q->ahead_cnt = o->error ? 0 : cnt - 1;
	buf_fini(&all);
}

/* Of an idempotent producer: once. In a transaction the mount sees to that. */
static void store_once(struct call *q, struct tap *t, struct wire_batch *b, const void *data,
		       struct outcome *o)
{
	struct sequences *all = q->kafka->sequences;
	struct sequence *s = sequences_hold(all, t->topic, t->partition, b->producer_id);

	/* The request's own bytes are written, but for this word. */
	wire_ask_once((void *)(uintptr_t)data);
	b->leader_epoch = WIRE_ONCE;
	if (!s) {
		fail(o, ERROR_NOT_LEADER, "there is no memory");
		return;
	}
	switch (sequence_look(s, b, mount_now_ms(), &o->offset)) {
	case SEQUENCE_STORE:
		if (q->later.len && is_small(b) && s->known_cnt >= SEQUENCE_BATCHES) {
			store_ahead(q, t, s, b, data, o);
		} else {
			store_batch(q, t, b, data, o);
			if (!o->error)
				sequence_put(s, b, o->offset);
		}
		if (o->error)
			sequence_miss(s, b, mount_now_ms());
		break;
	case SEQUENCE_REPEAT:
		break;
	case SEQUENCE_GAP:
		fail(o, ERROR_OUT_OF_ORDER_SEQUENCE, "a batch before this one is missing");
		break;
	case SEQUENCE_EARLY:
		/* The one before may be stored all the same. librdkafka takes a gap for a reason to
		 * number both anew, and nobody would know it again. */
		fail(o, ERROR_NOT_LEADER, "the batch before this one could not be stored");
		break;
	case SEQUENCE_FENCED:
		fail(o, ERROR_INVALID_PRODUCER_EPOCH, "the producer has begun a later epoch");
		break;
	}
	sequences_unhold(all, s);
}

static void store_checked(struct call *q, const char *topic, int32_t partition,
			  struct wire_batch *b, const void *data, struct outcome *o)
{
	char session[SESSION_TEXT_LEN] = "";
	struct tap *t;

	if (q->transaction.len && !transaction_session(q->transaction, b->producer_id, session)) {
		fail(o, ERROR_INVALID_REQUEST, "no transactional id can be called so");
		return;
	}
	t = tap_get(q->taps, (struct word){ session, strlen(session) }, topic, partition);
	if (!t)
		fail(o, ERROR_NOT_LEADER, "there is no memory");
	else if (b->producer_id >= 0 && b->base_sequence >= 0 && !*session)
		store_once(q, t, b, data, o);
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
		     "messages come in record batches, as clients since Kafka 0.11 send them");
	else if (wire_get_batch(records.text, records.len, &b, &why))
		fail(o, ERROR_CORRUPT_MESSAGE, why);
	else if (b.len != records.len || b.attributes & WIRE_CONTROL)
		fail(o, ERROR_INVALID_RECORD, "a producer sends one batch for each partition");
	else if (!(b.attributes & WIRE_TRANSACTIONAL) != !q->transaction.len)
		fail(o, ERROR_INVALID_REQUEST, "a transaction's batches name it, and no others");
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
		fail(&o, ERROR_INVALID_TOPIC, "no topic can be called so");
	else
		store(q, topic, partition, records, &o);
	out_i32(q, partition);
	out_error(q, o.error);
	out_i64(q, o.error ? -1 : o.offset);
	if (q->version >= 2)
		out_i64(q, -1); /* the time of the append, where that counts */
	if (q->version >= 5)
		out_i64(q, o.error ? -1 : 0); /* where the log begins, at least */
	if (q->version >= 8) {
		out_cnt(q, 0); /* bad records one by one */
		out_str(q, o.error ? o.refusal.detail : NULL);
	}
	out_tags(q);
}

void call_produce(struct call *q)
{
	int32_t topic_cnt;

	q->is_silent = !in_head(q);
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

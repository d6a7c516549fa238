/*
 * Fetch. Returns the available records of the requested partitions, or waits for some until the
 * client's timeout. A connection keeps each partition's stream open and continues where the last
 * response ended. A request for a different offset reopens the stream.
 *
 * Fetch sessions are declined (session ID 0), so a client lists all partitions in every request.
 * That is cheap because the files are already open.
 */
#include "gateway/kafka/limits.h"
#include "gateway/kafka/tap.h"
#include "gateway/kafka/topic.h"

#include "record/record_wire.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The request for one partition. */
struct fetch_part {
	struct word topic; /* borrowed from the request */
	int32_t partition;
	int32_t epoch; /* the leader epoch that the client knows; -1: none */
	int64_t offset;
	size_t max;
	struct tap *tap; /* may be NULL after an error */
	int error;
};

struct fetch {
	struct fetch_part *v; /* owned */
	int32_t cnt, cap;
	int64_t until_ms;
	size_t min, max, len; /* bytes: minimum, maximum, read so far */
	struct topic status;  /* the status that was read last; owned */
};

/* ---- The files ---- */

/* Returns NULL if the status cannot be read. Requests group partitions by topic, so the status is
 * read once per topic. */
static const struct topic_part *find_status(struct call *q, struct fetch *f, const struct tap *t)
{
	struct refusal r = { 0 };

	if (!f->status.cnt || strcmp(f->status.name, t->topic) != 0) {
		topic_fini(&f->status);
		if (!topic_read(&client_of(q)->kafka->mount, t->topic, &f->status, &r))
			return NULL;
	}
	return topic_part(&f->status, t->partition);
}

static int open_stream(struct call *q, struct tap *t, int64_t offset)
{
	struct refusal r = { 0 };

	if (t->read_fd >= 0)
		close(t->read_fd);
	t->read_fd =
		mount_open(&client_of(q)->kafka->mount, O_RDONLY | O_NONBLOCK, &r,
			   "topics/%s/%d@%lld.batch", t->topic, t->partition, (long long)offset);
	t->next = offset;
	/* The partition's state does not allow this broker to serve the offset. */
	if (t->read_fd < 0 && r.err == EHOSTUNREACH)
		return ERROR_NOT_LEADER;
	return t->read_fd < 0 ? error_of(r.err) : ERROR_NONE;
}

/* Advances *end past the complete batches. Returns the number of bytes missing from the last
 * batch. */
static size_t skip_complete(struct tap *t, size_t *end)
{
	while (*end < t->data.len) {
		const uint8_t *batch = t->data.data + *end;
		size_t have = t->data.len - *end;
		int64_t len = wire_batch_len(batch, have), offset, ts_ms;

		if (!len)
			return RECORD_WIRE_LEN_LEN - have;
		if (len < 0 || (size_t)len > have)
			return len < 0 ? 0 : (size_t)len - have;
		wire_first(batch, &offset, &ts_ms, &t->epoch);
		t->next = wire_next_offset(batch);
		*end += (size_t)len;
	}
	return 0;
}

/* Reads up to max bytes. If a large record makes the read end inside a batch, reads the rest of
 * that batch too. Returns 0 or an errno. */
static int read_stream(struct tap *t, size_t max)
{
	size_t end = t->data.len;

	for (size_t want = max; want; want = skip_complete(t, &end)) {
		ssize_t got;

		if (buf_reserve(&t->data, want))
			return ENOMEM;
		got = read(t->read_fd, t->data.data + t->data.len, want);
		if (got <= 0)
			return got ? errno : EIO;
		t->data.len += (size_t)got;
	}
	return 0;
}

/* Resets the tap after a failed read and returns the Kafka error. */
static int read_error(struct call *q, struct tap *t, int err)
{
	struct refusal r = { 0 };
	const struct topic_part *p;
	struct topic now;
	int error;

	tap_reset(t);
	buf_reset(&t->data);
	if (err == EHOSTUNREACH)
		return ERROR_NOT_LEADER;
	if (err != ESTALE)
		return error_of(err);
	/* Retention or truncation has removed the offset, or the topic was deleted. */
	if (!topic_read(&client_of(q)->kafka->mount, t->topic, &now, &r))
		return error_of(r.err);
	p = topic_part(&now, t->partition);
	error = p && p->state != TOPIC_ONLINE ? ERROR_NOT_LEADER : ERROR_OFFSET_OUT_OF_RANGE;
	topic_fini(&now);
	return error;
}

static bool wants_more(const struct fetch_part *w)
{
	return w->tap && !w->error && w->tap->data.len < w->max;
}

/* Reads the available records of one partition. */
static void take(struct call *q, struct fetch *f, struct fetch_part *w)
{
	size_t have, room = MIN(w->max, f->max - MIN(f->len, f->max));
	int err;

	/* The first record is always returned, even if it exceeds the size limits. */
	if (!wants_more(w) || (!room && f->len))
		return;
	have = w->tap->data.len;
	if (have && f->len >= f->min)
		return;
	err = read_stream(w->tap,
			  MIN(MAX(room, (size_t)RECORD_WIRE_HEAD_LEN), (size_t)STREAM_ANSWER_MAX));
	if (err && err != EAGAIN)
		w->error = read_error(q, w->tap, err);
	f->len += w->tap->data.len - MIN(have, w->tap->data.len);
}

/* Waits until a partition is readable. Returns false on timeout or shutdown. */
static bool wait_for_more(struct call *q, const struct fetch *f, int64_t now_ms)
{
	struct pollfd *wait = calloc((size_t)f->cnt + 1, sizeof(*wait));
	int r;

	if (!wait)
		return false;
	wait[0] = (struct pollfd){ client_of(q)->kafka->quit_fd, POLLIN, 0 };
	for (int32_t i = 0; i < f->cnt; i++)
		wait[i + 1] = (struct pollfd){ wants_more(&f->v[i]) ? f->v[i].tap->read_fd : -1,
					       POLLIN, 0 };
	r = poll(wait, (nfds_t)f->cnt + 1, (int)(f->until_ms - now_ms));
	r = r > 0 && !wait[0].revents;
	free(wait);
	return r;
}

static void fetch_all(struct call *q, struct fetch *f)
{
	bool has_error = false;
	int64_t now_ms;

	do {
		for (int32_t i = 0; i < f->cnt; i++) {
			take(q, f, &f->v[i]);
			has_error = has_error || f->v[i].error;
		}
		now_ms = mount_now_ms();
		/* A closing client fetches no partitions and waits for the response, so do not
		 * block. */
	} while (f->cnt && f->len < f->min && !has_error && now_ms < f->until_ms &&
		 wait_for_more(q, f, now_ms));
}

/* ---- The request ---- */

/* Whether the prefetched data is recent and starts at this offset. Otherwise discards it. */
static bool use_prefetched(struct tap *t, int64_t offset)
{
	bool fits = t->ahead == offset && mount_now_ms() - t->ahead_ms < KAFKA_LOOK_MS;

	t->ahead = -1;
	if (!fits)
		buf_reset(&t->data);
	return fits;
}

static int find_tap(struct call *q, struct fetch *f, struct fetch_part *w)
{
	const struct topic_part *p;
	char topic[TOPIC_TEXT_LEN];

	if (!topic_name_of(w->topic, topic))
		return ERROR_INVALID_TOPIC;
	if (w->partition < 0 || w->offset < 0)
		return ERROR_OFFSET_OUT_OF_RANGE;
	w->tap = tap_get(client_of(q)->taps, (struct word){ 0 }, topic, w->partition);
	if (!w->tap)
		return ERROR_NOT_LEADER;
	if (use_prefetched(w->tap, w->offset) ||
	    (w->tap->read_fd >= 0 && w->tap->next == w->offset))
		return ERROR_NONE;
	/* Opening it could wait for a leader, and delay the request's other partitions. */
	p = find_status(q, f, w->tap);
	return p && p->state >= TOPIC_STALE ? ERROR_NOT_LEADER : open_stream(q, w->tap, w->offset);
}

static bool add_part(struct fetch *f, const struct fetch_part *w)
{
	struct fetch_part *v = f->v;

	if (f->cnt == f->cap) {
		f->cap = f->cap ? f->cap * 2 : 16;
		v = reallocarray(v, (size_t)f->cap, sizeof(*v));
	}
	if (!v)
		return false;
	f->v = v;
	f->v[f->cnt++] = *w;
	return true;
}

/* Reads a byte count and raises it to at least 1. */
static size_t in_size(struct call *q)
{
	int32_t len = in_i32(q);

	return len > 0 ? (size_t)len : 1;
}

static void in_partition(struct call *q, struct fetch_part *w)
{
	w->partition = in_i32(q);
	w->epoch = q->version >= 9 ? in_i32(q) : -1;
	w->offset = in_i64(q);
	if (q->version >= 12)
		in_i32(q); /* the last record's epoch */
	if (q->version >= 5)
		in_i64(q); /* a follower's log start offset */
	w->max = in_size(q);
	in_tags(q);
}

static void in_topics(struct call *q, struct fetch *f)
{
	int32_t cnt = in_cnt(q);

	for (; cnt > 0 && !q->in.err; cnt--) {
		struct word topic = in_text(q);

		for (int32_t i = in_cnt(q); i > 0 && !q->in.err; i--) {
			struct fetch_part w = { .topic = topic };

			in_partition(q, &w);
			if (q->in.err)
				return;
			w.max = MIN(w.max, f->max);
			w.error = f->cnt < (int32_t)KAFKA_TAPS_MAX ? find_tap(q, f, &w)
								   : ERROR_NOT_LEADER;
			f->len += w.tap ? w.tap->data.len : 0;
			if (!add_part(f, &w))
				q->in.err = -ENOMEM;
		}
		in_tags(q);
	}
}

/* ---- The response ---- */

/*
 * Finds the offsets that the response reports. Clients compute their lag from the end, so it must
 * not be a stale one: NOT_LEADER then makes them refresh their metadata and try another broker.
 * Without a quorum the committed records are still served, but not the end of the log.
 */
static int refresh_offsets(struct call *q, struct fetch *f, struct tap *t)
{
	const struct topic_part *p;
	int64_t now_ms = mount_now_ms();
	bool is_all = !t->data.len;

	if (is_all)
		t->end = t->next;
	if (t->looked_ms && now_ms - t->looked_ms < KAFKA_LOOK_MS)
		return ERROR_NONE;
	p = find_status(q, f, t);
	if (!p)
		return ERROR_NONE;
	if (p->state >= TOPIC_STALE || (p->state == TOPIC_NO_QUORUM && is_all)) {
		tap_reset(t);
		buf_reset(&t->data);
		return ERROR_NOT_LEADER;
	}
	t->start = p->start;
	t->end = MAX(p->end, t->next);
	t->looked_ms = now_ms;
	return ERROR_NONE;
}

/*
 * As in Kafka, a client gets no records of a later leader epoch than it knows. librdkafka would
 * accept them while it validates its older position, and would then report a truncated log.
 */
static int check_epoch(struct call *q, struct fetch *f, const struct fetch_part *w)
{
	const struct topic_part *p;

	if (w->epoch < 0 || !w->tap->data.len || w->tap->epoch <= w->epoch)
		return ERROR_NONE;
	/* The client must be able to learn a later epoch from Metadata. */
	p = find_status(q, f, w->tap);
	if (p && p->state == TOPIC_ONLINE && p->epoch <= w->epoch)
		return ERROR_NONE;
	tap_reset(w->tap);
	buf_reset(&w->tap->data);
	return ERROR_FENCED_LEADER_EPOCH;
}

static void out_partition(struct call *q, struct fetch *f, struct fetch_part *w)
{
	struct tap *t;

	if (!w->error)
		w->error = check_epoch(q, f, w);
	if (!w->error)
		w->error = refresh_offsets(q, f, w->tap);
	t = w->error ? NULL : w->tap;
	client_of(q)->taps->was_sent_away |= w->error == ERROR_NOT_LEADER;
	out_i32(q, w->partition);
	out_error(q, w->error);
	out_i64(q, t ? MAX(t->end, t->next) : -1);
	out_i64(q, t ? MAX(t->end, t->next) : -1); /* the last stable offset */
	if (q->version >= 5)
		out_i64(q, t ? t->start : -1);
	out_cnt(q, -1); /* aborted transactions */
	if (q->version >= 11)
		out_i32(q, -1); /* preferred read replica */
	out_bytes(q, t ? t->data.data : NULL, t ? t->data.len : 0);
	out_tags(q);
	if (t && t->data.len > w->max / 2) {
		client_of(q)->taps->behind = t;
		client_of(q)->taps->behind_max = w->max;
	} else if (t && t->data.cap > KAFKA_KEPT_BYTES / 16)
		buf_fini(&t->data);
}

/* Partitions are grouped by topic, in request order. */
static void out_topics(struct call *q, struct fetch *f)
{
	int32_t topic_cnt = 0;

	for (int32_t i = 0; i < f->cnt; i++)
		topic_cnt += !i || f->v[i].topic.text != f->v[i - 1].topic.text;
	out_cnt(q, topic_cnt);
	for (int32_t i = 0, end; i < f->cnt; i = end) {
		for (end = i + 1; end < f->cnt && f->v[end].topic.text == f->v[i].topic.text;)
			end++;
		out_text(q, f->v[i].topic);
		out_cnt(q, end - i);
		for (int32_t j = i; j < end; j++)
			out_partition(q, f, &f->v[j]);
		out_tags(q);
	}
}

void fetch_ahead(struct taps *taps)
{
	struct tap *t = taps->behind;
	int64_t begin;
	int err;

	taps->behind = NULL;
	if (!t || t->read_fd < 0)
		return;
	begin = t->next;
	buf_reset(&t->data);
	err = read_stream(t, MIN(taps->behind_max, (size_t)STREAM_ANSWER_MAX));
	if (!err) {
		t->ahead = begin;
		t->ahead_ms = mount_now_ms();
	} else if (err != EAGAIN) {
		/* The next request will hit the same error and report it. */
		buf_reset(&t->data);
		tap_reset(t);
	}
}

void call_fetch(struct call *q)
{
	struct fetch f = { 0 };
	int32_t wait_ms;

	in_i32(q); /* replica ID */
	wait_ms = in_i32(q);
	f.until_ms = mount_now_ms() + MIN(MAX(wait_ms, 0), KAFKA_IDLE_S * 1000);
	f.min = in_size(q);
	f.max = in_size(q);
	f.min = MIN(f.min, f.max);
	in_i8(q); /* isolation level: only committed records are ever visible */
	if (q->version >= 7) {
		in_i32(q); /* session ID and epoch */
		in_i32(q);
	}
	in_topics(q, &f);
	if (!q->in.err) {
		/* The fetch may wait, and the status is then out of date. */
		topic_fini(&f.status);
		fetch_all(q, &f);
		out_i32(q, 0);
		if (q->version >= 7) {
			out_error(q, ERROR_NONE);
			out_i32(q, 0);
		}
		out_topics(q, &f);
		out_tags(q);
	}
	topic_fini(&f.status);
	free(f.v);
}

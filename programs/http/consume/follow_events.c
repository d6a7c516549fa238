/* Turns the records of an event stream into events, and sends them. See follow_impl.h. */
#include "programs/http/consume/follow_impl.h"

#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "programs/http/filter/filter.h"
#include "programs/http/limits.h"
#include "programs/http/server/wire.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

/* Interval of the keep-alive comments that show clients and proxies that the connection is
 * alive. */
#define KEEPALIVE_MS 15000
#define KEEPALIVE_COMMENT ":\n\n"
/* Interval of the progress events during a scan. */
#define PROGRESS_MS 200

/* ---- Events ---- */

uint64_t stream_hash_start(const struct stream *s, uint32_t partition)
{
	int64_t start = offsets_get(&s->starts, partition);
	uint64_t bytes = htole64((uint64_t)start);

	if (start <= 0 || offsets_get(&s->id.next, partition) >= 0)
		return 0;
	return hash_xxh3_seed(&bytes, sizeof(bytes), partition) >> (64 - EVENT_CHECKSUM_BITS);
}

void stream_put_id(struct stream *s)
{
	struct event_id id = s->id;

	if (id.check == CHECK_REPEAT)
		id.checksum ^= s->position_hash;
	s->is_id_due = false;
	buf_put_str(&s->out, "id: ");
	if (event_id_is_known(&id))
		event_id_encode(&id, &s->out);
	else
		buf_put_str(&s->out, UNKNOWN_ID);
	buf_put_u8(&s->out, '\n');
}

/* Server-sent events need one "data:" line for each line of the text. */
void stream_put_data(struct stream *s, struct word text)
{
	const char *p = text.text, *end = p + text.len;

	while (p < end) {
		const char *line = p;

		while (p < end && *p != '\n' && *p != '\r')
			p++;
		buf_put_str(&s->out, "data: ");
		buf_put(&s->out, line, (size_t)(p - line));
		buf_put_u8(&s->out, '\n');
		p++;
	}
	buf_put_u8(&s->out, '\n');
}

void stream_put_progress(struct stream *s, const char *type)
{
	if (s->scanned)
		stream_put_id(s);
	buf_printf(&s->out, "event: %s\ndata: {\"scanned\":%llu}\n\n", type,
		   (unsigned long long)s->scanned);
	s->reported = s->scanned;
	s->reported_ms = clock_read_ms(CLOCK_MONOTONIC);
}

static bool has_progress(const struct stream *s)
{
	return (s->filter || *s->to) && s->scanned > s->reported;
}

static void put_message(struct stream *s, const struct place *place, struct word message)
{
	int matches = place->timestamp_ms < s->min_ms
			      ? 0
			      : filter_match(s->filter, message.text, message.len);

	if (s->id.check == CHECK_REPEAT)
		s->id.check = CHECK_DELETIONS;
	s->id.checksum ^= stream_hash_start(s, place->partition);
	if (s->id.is_all && !*s->id.base)
		snprintf(s->id.base, sizeof(s->id.base), "t%lld", (long long)place->timestamp_ms);
	offsets_set(&s->id.next, place->partition, place->offset + 1);
	s->scanned++;
	if (matches > 0) {
		stream_put_id(s);
		if (s->filter || s->min_ms != INT64_MIN)
			buf_printf(&s->out, "scanned: %llu\n", (unsigned long long)s->scanned);
		stream_put_data(s, message);
	}
	if (matches < 0)
		s->out.err = -ENOMEM;
	if (has_progress(s) && clock_read_ms(CLOCK_MONOTONIC) - s->reported_ms >= PROGRESS_MS)
		stream_put_progress(s, "progress");
}

void stream_put_record(struct stream *s, const char *line, size_t len)
{
	struct place place = { 0 };
	struct buf text = { 0 };

	if (message_put_given(line, len, s->is_decoded, &text, &place))
		put_message(s, &place, word_of_buf(&text));
	if (buf_err(&text))
		s->out.err = -ENOMEM;
	buf_fini(&text);
}

void stream_put_error(struct stream *s, const struct refusal *r)
{
	struct buf text = { 0 };

	problem_put(r, &text);
	buf_put_str(&s->out, "event: error\n");
	stream_put_data(s, word_of_buf(&text));
	buf_fini(&text);
}

/* ---- Reading alone ---- */

void stream_close_files(struct stream *s)
{
	while (s->cnt)
		feed_close(&s->feeds[--s->cnt]);
	tail_close(&s->tail);
}

static void end_range(struct stream *s, struct feed *f)
{
	feed_close(f);
	*f = s->feeds[--s->cnt];
	s->has_ended = !s->cnt;
	if (s->has_ended)
		stream_put_progress(s, "end");
}

static void on_failure(struct stream *s, const struct feed *f, const struct refusal *r)
{
	stream_put_error(s, r);
	/* The stream continues only if retention caused the error. It then has a position that
	 * only the broker knows. */
	s->has_ended = r->err != ESTALE || feed_is_deleted(f);
	s->may_share = false;
}

/* Continues after a broadcast has dropped the stream. A tail needs all partitions to be online. */
static void reopen(struct stream *s)
{
	struct refusal r = { 0 };

	if (tail_open(&s->tail, &s->source, &r) || (r.err == EHOSTUNREACH && stream_reopen(s)))
		return;
	stream_put_error(s, r.err == EHOSTUNREACH ? &s->q->refusal : &r);
	s->has_ended = true;
}

/* Takes one record or error from the next feed that has one. Returns false if all are idle. */
static bool take_event(struct stream *s)
{
	const bool has_tail = s->tail.stream.file;

	for (unsigned i = 0; i < (has_tail ? 1 : s->cnt); i++) {
		struct feed *f = has_tail ? &s->tail.stream : &s->feeds[s->turn++ % s->cnt];
		struct refusal r = { 0 };
		const char *line;
		size_t len;

		switch (has_tail ? tail_next(&s->tail, &r, &line, &len)
				 : feed_next(f, &r, &line, &len)) {
		case FEED_LINE:
			stream_put_record(s, line, len);
			return true;
		case FEED_FAILED:
			on_failure(s, f, &r);
			return true;
		case FEED_NOTHING:
			if (!*s->to)
				break;
			end_range(s, f);
			return true;
		}
	}
	return false;
}

enum wait_end stream_wait(struct stream *s, struct feed *feeds, unsigned cnt)
{
	const enum wait_end end = feeds_wait(feeds, cnt, s->client_fd, s->q->http->quit_fd,
					     clock_read_ms(CLOCK_MONOTONIC) + KEEPALIVE_MS);

	if (end == WAIT_TIMEOUT)
		buf_put_str(&s->out, KEEPALIVE_COMMENT);
	return end;
}

static bool wait_alone(struct stream *s)
{
	const bool has_tail = s->tail.stream.file;

	return stream_wait(s, has_tail ? &s->tail.stream : s->feeds, has_tail ? 1 : s->cnt) !=
	       WAIT_GONE;
}

/* ---- Sharing a read ---- */

/* Derives the source and the position of a stream from its ID. Returns false if the ID leaves the
 * position of a partition to a time. */
static bool find_position(struct stream *s)
{
	const struct event_id *id = &s->id;
	unsigned cnt = 0;

	if (id->is_all && id->check != CHECK_EXACT && strcmp(id->base, "0") != 0 &&
	    strcmp(id->base, "earliest") != 0)
		return false;
	s->source = (struct tail_source){ .mount = &s->q->http->mount,
					  .instance = id->instance,
					  .partition = OFFSETS_ALL,
					  .is_decoded = s->is_decoded };
	snprintf(s->source.topic, sizeof(s->source.topic), "%s", s->q->name);
	for (uint32_t i = 0; i < MAX(id->next.cnt, s->starts.cnt); i++) {
		int64_t next = offsets_get(&id->next, i);

		if (next < 0 && id->is_all)
			next = offsets_get(&s->starts, i);
		offsets_set(&s->tail.next, i, next);
		if (offsets_get(&s->tail.next, i) != next)
			return false;
		if (next >= 0 && !id->is_all && !cnt++)
			s->source.partition = i;
	}
	return id->is_all || cnt == 1;
}

static bool join(struct stream *s)
{
	if (!s->may_share || !(s->tail.stream.file || find_position(s)) ||
	    !subscriber_join(&s->subscriber, s->q->http->broadcasts, &s->source, &s->tail.next))
		return false;
	stream_close_files(s);
	return true;
}

/* Sends the output as one chunk of the response, which saves waking the connection's thread.
 * Returns whether the socket has taken all of it. */
static bool send_directly(struct stream *s)
{
	char head[24];
	struct iovec parts[] = {
		{ head, (size_t)snprintf(head, sizeof(head), "%zx\r\n", s->out.len) },
		{ s->out.data, s->out.len },
		{ (char *)"\r\n", 2 },
	};
	struct msghdr message = { .msg_iov = parts, .msg_iovlen = ARRAY_CNT(parts) };
	ssize_t sent = sendmsg(s->client_fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (sent <= 0)
		return false;
	for (size_t i = 0; i < ARRAY_CNT(parts); i++) {
		size_t done = MIN((size_t)sent, parts[i].iov_len);

		if (done < parts[i].iov_len)
			buf_put(&s->torn_chunk, (char *)parts[i].iov_base + done,
				parts[i].iov_len - done);
		sent -= (ssize_t)done;
	}
	buf_fini(&s->out);
	s->out.err = s->torn_chunk.err;
	return !s->torn_chunk.len && !s->out.err;
}

/* Returns false if the stream has no room for all of the records. */
static bool take_records(struct stream *s, const struct delivery *d)
{
	const struct broadcast_record *records = (const void *)d->records.data;

	for (size_t i = 0; i < d->records.len / sizeof(*records); i++) {
		const struct broadcast_record *r = &records[i];

		if (r->place.offset < offsets_get(&s->tail.next, r->place.partition))
			continue;
		if (s->out.len >= HTTP_EVENT_BACKLOG_BYTES || buf_err(&s->out) ||
		    !tail_advance(&s->tail.next, &r->place))
			return false;
		put_message(s, &r->place,
			    (struct word){ (const char *)d->text.data + r->begin, r->len });
	}
	if (has_progress(s))
		stream_put_progress(s, "progress");
	return true;
}

enum delivery_result stream_deliver(struct subscriber *subscriber, const struct delivery *d)
{
	struct stream *s = LIST_ENTRY(subscriber, struct stream, subscriber);
	const bool has_room = take_records(s, d);

	if (has_room && d->error.status) {
		stream_put_error(s, &d->error);
		s->has_ended = true;
	}
	if (!has_room || s->has_ended || buf_err(&s->out))
		return DELIVERY_REFUSED;
	if (!s->out.len || (s->is_parked && s->can_send_directly && send_directly(s)))
		return DELIVERY_SENT;
	s->is_parked = false;
	return DELIVERY_QUEUED;
}

/* Waits until the broadcast has left output or dropped the stream. The caller holds the lock.
 * Returns false if the client has disconnected, or the gateway shuts down. */
static bool wait_joined(struct stream *s)
{
	struct pollfd p[] = { { .fd = s->client_fd, .events = POLLRDHUP },
			      { .fd = s->q->http->quit_fd, .events = POLLIN },
			      { .fd = s->subscriber.wake_fd, .events = POLLIN } };
	eventfd_t ignored;
	int ready;

	s->is_parked = true;
	pthread_mutex_unlock(&s->subscriber.lock);
	ready = poll(p, ARRAY_CNT(p), KEEPALIVE_MS);
	if (p[2].revents)
		eventfd_read(p[2].fd, &ignored);
	pthread_mutex_lock(&s->subscriber.lock);
	s->is_parked = false;
	if (!ready)
		buf_put_str(&s->out, KEEPALIVE_COMMENT);
	return !p[0].revents && !p[1].revents;
}

/* ---- Sending ---- */

/* Takes one step towards new output. The caller holds the lock, which is uncontended unless the
 * stream has joined a broadcast. Returns false if the stream is over. */
static bool advance(struct stream *s)
{
	bool has_joined;

	if (s->subscriber.is_joined)
		return wait_joined(s);
	if (s->has_ended)
		return false;
	if (s->advance)
		return s->advance(s);
	if (!s->cnt && !s->tail.stream.file) {
		reopen(s);
	} else if (take_event(s)) {
		return true;
	} else if (has_progress(s)) {
		stream_put_progress(s, "progress");
	} else if (s->is_id_due) {
		stream_put_id(s);
		buf_put_u8(&s->out, '\n');
	} else {
		/* The broadcast's lock must be taken first. */
		pthread_mutex_unlock(&s->subscriber.lock);
		has_joined = join(s);
		pthread_mutex_lock(&s->subscriber.lock);
		return has_joined || wait_alone(s);
	}
	return true;
}

/* Waits for new output, and moves it to `sending`. Returns false if the stream is over. */
static bool refill(struct stream *s)
{
	struct buf torn_chunk;
	bool good = true;

	/* Thousands of streams may be idle, so free the buffer once it is sent. */
	buf_fini(&s->sending);
	s->sent = 0;
	pthread_mutex_lock(&s->subscriber.lock);
	while (good && !s->out.len && !s->torn_chunk.len && !buf_err(&s->out))
		good = advance(s);
	s->sending = s->out;
	torn_chunk = s->torn_chunk;
	s->out = s->torn_chunk = (struct buf){ 0 };
	pthread_mutex_unlock(&s->subscriber.lock);
	good = good && !buf_err(&s->sending) && wire_send(s->q, &torn_chunk);
	buf_fini(&torn_chunk);
	return good;
}

ssize_t follow_read(struct stream *s, char *buf, size_t max)
{
	size_t len;

	while (s->sent == s->sending.len)
		if (!refill(s))
			return 0;
	len = MIN(max, s->sending.len - s->sent);
	memcpy(buf, s->sending.data + s->sent, len);
	s->sent += len;
	return (ssize_t)len;
}

/*
 * Leases records for a ShareFetch. The session has one open `receive` file for each topic. A fetch
 * without records sleeps in poll() on these files, in its own thread.
 */
#include "programs/kafka/share/exchange.h"

#include "programs/kafka/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <time.h>

/* Longer than any first line of a frame. */
#define FRAME_LINE_MAX 128U
/* The descriptors that end a wait: shutdown, the client's connection, and the session's. */
#define STOP_CNT 3U

/* The partitions of one topic in a fetch. */
struct source {
	struct session_topic *topic;
	struct share_part *begin, *end;
};

static int64_t clock_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- Frames ---- */

int acquire_parse_frame(const struct buf *text, size_t *pos, struct share_frame *ret)
{
	size_t left = text->len - *pos;
	const char *start = (const char *)text->data + *pos;
	const char *end = memchr(start, '\n', MIN(left, (size_t)FRAME_LINE_MAX));
	struct word line, words[6];
	struct share_frame f;

	if (!end)
		return left < FRAME_LINE_MAX ? -EAGAIN : -EBADMSG;
	line = (struct word){ start, (size_t)(end - start) };
	f.pos = *pos + line.len + 1;
	for (size_t i = 0; i < ARRAY_CNT(words); i++)
		if (!text_word(&line, &words[i]))
			return -EBADMSG;
	f.partition = word_uint(words[0]);
	f.off = word_uint(words[1]);
	f.cnt = word_uint(words[2]);
	f.deliveries = word_uint(words[3]);
	f.len = word_uint(words[5]);
	if (!f.cnt || f.cnt > KAFKA_SHARE_RECORDS_MAX || f.off > INT64_MAX - f.cnt || !f.len)
		return -EBADMSG;
	if (f.len > text->len - f.pos)
		return -EAGAIN;
	*pos = f.pos + f.len;
	*ret = f;
	return 0;
}

static int by_position(const void *a, const void *b)
{
	const struct share_frame *x = a, *y = b;

	if (x->partition != y->partition)
		return x->partition < y->partition ? -1 : 1;
	return (x->off > y->off) - (x->off < y->off);
}

/* Gives the frames from idx on to their partitions, and deducts them from the fetch's limits. */
static void take_frames(struct exchange *x, const struct source *s, size_t idx)
{
	struct share_frame *frames = (struct share_frame *)x->frames.data;
	size_t cnt = x->frames.len / sizeof(*frames);

	if (idx == cnt)
		return;
	qsort(frames + idx, cnt - idx, sizeof(*frames), by_position);
	for (struct share_part *p = s->begin; p != s->end; p++) {
		for (p->frame_idx = idx;
		     idx < cnt && frames[idx].partition == (uint64_t)p->key.number; idx++) {
			x->max_records -= (int32_t)MIN(frames[idx].cnt, (uint64_t)x->max_records);
			x->max_bytes -= (int32_t)MIN(frames[idx].len, (size_t)x->max_bytes);
			/* The queue has sized the batch for a retry, so add no other topic. */
			if (frames[idx].deliveries > 1)
				x->max_records = 0;
		}
		p->frame_cnt = idx - p->frame_idx;
	}
}

/* ---- Reading ---- */

/* Waits for the rest of a large record. Returns false at shutdown, or once its lease is over. */
static bool wait_for_rest(const struct exchange *x, struct mount_file *f)
{
	struct pollfd wait[] = { { client_of(x->q)->kafka->quit_fd, POLLIN, 0 },
				 { mount_file_poll_fd(f), POLLIN, 0 } };

	return poll(wait, ARRAY_CNT(wait), x->lease_ms) && !wait[0].revents;
}

/* Appends whole frames, if any are available. Returns 0 or a negative errno. */
static int read_frames(struct exchange *x, struct mount_file *f)
{
	size_t start = x->batches.len, pos = start;
	struct share_frame frame;
	int r;

	do {
		ssize_t len = mount_file_read(f, &x->batches, STREAM_ANSWER_MAX, NULL);

		if (len == -EAGAIN && x->batches.len == start)
			return 0;
		if (len == -EAGAIN)
			r = wait_for_rest(x, f) ? -EAGAIN : -ENOTCONN;
		else
			r = len > 0 ? 0 : len ? (int)len : -EIO;
		while (!r && pos < x->batches.len) {
			r = acquire_parse_frame(&x->batches, &pos, &frame);
			if (!r)
				buf_put(&x->frames, &frame, sizeof(frame));
		}
	} while (r == -EAGAIN || r == -EINTR);
	return r ? r : buf_err(&x->frames);
}

/* Clients refresh their metadata and fetch again after NOT_LEADER, but pass most other errors on to
 * the application. */
static void fail(const struct source *s, int err)
{
	int error = err == EACCES || err == EPERM ? ERROR_TOPIC_AUTHORIZATION_FAILED
		    : err == ENOENT		  ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
						  : ERROR_NOT_LEADER;

	session_close_topic(s->topic);
	for (struct share_part *p = s->begin; p != s->end; p++)
		if (p->is_fetched && !p->error)
			p->error = error;
}

/* Returns 0, or a negative errno if it has no records. */
static int read_topic(struct exchange *x, const struct source *s)
{
	size_t idx = x->frames.len / sizeof(struct share_frame);
	int r = read_frames(x, s->topic->receive);

	take_frames(x, s, idx);
	if (r && x->frames.len == idx * sizeof(struct share_frame))
		return r;
	if (r)
		session_close_topic(s->topic);
	return 0;
}

/* Tells `receive` what to lease, which also checks the permissions again. Closes the file if no
 * partition of the topic is fetched. Returns 0 or a negative errno. */
static int request_topic(const struct exchange *x, const struct source *s)
{
	struct session_topic *t = s->topic;
	struct refusal r = { 0 };
	struct buf line = { 0 };
	unsigned cnt = 0;
	int err = 0;

	buf_printf(&line, "topic=%s format=batch holder=%s records=%d bytes=%d lease.ms=%d",
		   t->ref.name, t->holder, x->max_records, MAX(x->max_bytes, 1), x->lease_ms);
	for (const struct share_part *p = s->begin; p != s->end; p++)
		if (p->is_fetched && !p->error)
			buf_printf(&line, "%s%d", cnt++ ? "," : " partitions=", p->key.number);
	buf_put_u8(&line, '\n');
	if (cnt && !t->receive)
		t->receive = mount_file_open(&client_of(x->q)->kafka->mount, O_RDWR | O_NONBLOCK,
					     &r, "groups/%s/receive", x->session->group);
	if (!cnt)
		session_close_topic(t);
	else if (!t->receive || buf_err(&line) ||
		 mount_file_write(t->receive, line.data, line.len, MOUNT_POS_CURRENT, &r) < 0)
		err = r.err ? -r.err : -ENOTCONN;
	buf_fini(&line);
	return err;
}

static int try_lease(struct exchange *x, const struct source *s, bool is_requested)
{
	int r = is_requested ? 0 : request_topic(x, s);

	return r || !s->topic->receive ? r : read_topic(x, s);
}

/* Reads the topic's records within the memory budget. is_waiting: `receive` has the limits. */
static void lease_topic(struct exchange *x, const struct source *s, bool is_waiting)
{
	const struct client *c = client_of(x->q);
	int32_t bytes = budget_take(c->kafka->budget, client_uid(c), x->max_bytes);
	bool is_requested = is_waiting && bytes == x->max_bytes;
	int r;

	x->max_bytes = bytes;
	r = try_lease(x, s, is_requested);
	/* The leases belong to the holder, so they outlive a file that has ended with the broker.
	 */
	if (r && s->topic->receive && mount_file_has_ended(s->topic->receive)) {
		session_close_topic(s->topic);
		/* A fetch that has waited must not reopen it, because the name may have a new ID.
		 */
		r = is_waiting ? 0 : try_lease(x, s, false);
		x->wait_ms = is_waiting ? 0 : x->wait_ms;
	}
	if (r)
		fail(s, -r);
	budget_charge(c->kafka->budget, client_uid(c), (size_t)bytes, 0);
}

static bool is_full(const struct exchange *x)
{
	return x->frames.len && (!x->max_records || !x->max_bytes);
}

/* ---- Waiting ---- */

/* An error ends the wait early, but not at once, because clients fetch again without a pause. */
static int64_t wait_limit_ms(const struct exchange *x)
{
	for (const struct share_part *p = exchange_begin(x); p != exchange_end(x); p++)
		if (p->is_fetched && p->error)
			return MIN(x->wait_ms, KAFKA_SHARE_ERROR_WAIT_MS);
	return x->wait_ms;
}

static void wait_for_records(struct exchange *x, const struct source *sources, size_t cnt,
			     struct pollfd *fds)
{
	const struct client *c = client_of(x->q);
	int64_t start_ms = clock_ms(), left_ms;

	fds[0] = (struct pollfd){ c->kafka->quit_fd, POLLIN, 0 };
	fds[1] = (struct pollfd){ c->fd, POLLRDHUP, 0 };
	fds[2] = (struct pollfd){ x->session->wake_fd, POLLIN, 0 };
	while (!x->frames.len && (left_ms = start_ms + wait_limit_ms(x) - clock_ms()) > 0) {
		for (size_t i = 0; i < cnt; i++)
			fds[STOP_CNT + i] =
				(struct pollfd){ mount_file_poll_fd(sources[i].topic->receive),
						 POLLIN, 0 };
		if (poll(fds, STOP_CNT + cnt, (int)left_ms) < 0 || fds[0].revents ||
		    fds[1].revents || fds[2].revents)
			return;
		for (size_t i = 0; i < cnt && !x->frames.len; i++)
			if (fds[STOP_CNT + i].revents)
				lease_topic(x, &sources[i], true);
	}
}

void acquire_records(struct exchange *x)
{
	size_t max = session_topic_cnt(x->session), cnt = 0;
	struct source *sources = calloc(max + 1, sizeof(*sources));
	struct pollfd *fds = calloc(STOP_CNT + max, sizeof(*fds));
	unsigned turn = x->session->turn++;

	if (!sources || !fds)
		x->q->in.err = -ENOMEM;
	for (struct share_part *p = exchange_begin(x); sources && p != exchange_end(x); cnt++) {
		sources[cnt] = (struct source){ session_topic_at(x->session, p->topic_idx), p,
						exchange_next_topic(x, p) };
		p = sources[cnt].end;
	}
	for (size_t i = 0; i < cnt && !is_full(x); i++)
		lease_topic(x, &sources[(turn + i) % cnt], false);
	if (sources && fds)
		wait_for_records(x, sources, cnt, fds);
	free(sources);
	free(fds);
}

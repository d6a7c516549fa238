#include "programs/kafka/relay/frame.h"

#include "lib/base/limits.h"
#include "lib/protocol/socket.h"

#include <errno.h>
#include <stdlib.h>

/* Beyond this size, a frame's buffer grows with the data received, not with the declared length. */
#define TRUSTED_BYTES (2U * MIB)

struct frame *frame_new(void)
{
	struct frame *f = malloc(sizeof(*f));

	if (f)
		*f = (struct frame){ 0 };
	return f;
}

void frame_free(struct frame *f)
{
	if (f)
		buf_fini(&f->bytes);
	free(f);
}

int32_t frame_declared(const struct frame *f)
{
	return socket_frame_len(f->bytes.data);
}

struct word frame_body(const struct frame *f)
{
	return (struct word){ (const char *)f->bytes.data + FRAME_PREFIX_LEN,
			      f->bytes.len - FRAME_PREFIX_LEN };
}

/* ---- Queues ---- */

void frames_init(struct frames *q)
{
	*q = (struct frames){ 0 };
	list_init(&q->list);
}

void frames_clear(struct frames *q)
{
	while (q->cnt)
		frame_free(frames_take(q));
}

void frames_put(struct frames *q, struct frame *f)
{
	list_put(&q->list, &f->link);
	q->len += f->bytes.len;
	q->cap += f->bytes.cap;
	q->cnt++;
}

struct frame *frames_first(const struct frames *q)
{
	return q->cnt ? LIST_ENTRY(q->list.next, struct frame, link) : NULL;
}

struct frame *frames_take(struct frames *q)
{
	struct frame *f = frames_first(q);

	if (!f)
		return NULL;
	/* Unlike list_remove(), this shows static analysis that the head has changed. */
	q->list.next = f->link.next;
	q->list.next->prev = &q->list;
	q->len -= f->bytes.len;
	q->cap -= f->bytes.cap;
	q->cnt--;
	q->pos = 0;
	return f;
}

int frames_gather(const struct frames *q, struct iovec *ret, int max)
{
	size_t pos = q->pos;
	int cnt = 0;

	for (struct list *l = q->list.next; l != &q->list && cnt < max; l = l->next, pos = 0) {
		const struct frame *f = LIST_ENTRY(l, struct frame, link);

		if (!f->is_answered)
			ret[cnt++] = (struct iovec){ f->bytes.data + pos, f->bytes.len - pos };
	}
	return cnt;
}

void frames_sent(struct frames *q, size_t len, struct frames *done)
{
	while (q->cnt) {
		const struct frame *f = frames_first(q);
		size_t left = f->is_answered ? 0 : f->bytes.len - q->pos;

		if (len < left)
			break;
		len -= left;
		if (done)
			frames_put(done, frames_take(q));
		else
			frame_free(frames_take(q));
	}
	POST(q->cnt || !len);
	q->pos += len;
}

/* ---- Splitting ---- */

void splitter_fini(struct splitter *s)
{
	frame_free(s->partial);
	s->partial = NULL;
	s->ended_cnt++;
}

size_t splitter_declared(const struct splitter *s)
{
	if (!s->partial || s->partial->bytes.len < FRAME_PREFIX_LEN)
		return 0;
	return (size_t)MAX(frame_declared(s->partial), 0);
}

static size_t missing_len(const struct splitter *s)
{
	return FRAME_PREFIX_LEN + splitter_declared(s) - s->partial->bytes.len;
}

/* Unlike buf_reserve(), does not round up: a waiting request stays in memory for a long time. */
static int reserve(struct buf *b, size_t len)
{
	uint8_t *data;

	if (b->len + len <= b->cap)
		return 0;
	data = realloc(b->data, b->len + len);
	if (!data)
		return -ENOMEM;
	b->data = data;
	b->cap = b->len + len;
	return 0;
}

int splitter_room(struct splitter *s, struct iovec scratch, struct iovec ret[2])
{
	struct buf *b;
	size_t missing;

	ret[0] = ret[1] = scratch;
	if (!splitter_declared(s))
		return 1;
	b = &s->partial->bytes;
	missing = missing_len(s);
	if (b->len == b->cap && reserve(b, MIN(missing, MAX(3 * b->len, (size_t)TRUSTED_BYTES))))
		return -ENOMEM;
	ret[0] = (struct iovec){ b->data + b->len, MIN(missing, b->cap - b->len) };
	return ret[0].iov_len == missing ? 2 : 1;
}

static void finish_if_whole(struct splitter *s, struct frames *out)
{
	if (missing_len(s))
		return;
	frames_put(out, s->partial);
	s->partial = NULL;
	s->ended_cnt++;
}

int splitter_received(struct splitter *s, const struct iovec room[2], size_t len,
		      struct frames *out)
{
	const uint8_t *data = room[1].iov_base;

	if (splitter_declared(s)) {
		size_t direct = MIN(len, room[0].iov_len);

		s->partial->bytes.len += direct;
		len -= direct;
		finish_if_whole(s, out);
	}
	while (len) {
		size_t piece = FRAME_PREFIX_LEN;

		if (s->partial)
			piece = missing_len(s);
		else if (len >= FRAME_PREFIX_LEN)
			piece += (size_t)MAX(socket_frame_len(data), 0);
		piece = MIN(piece, len);
		s->partial = s->partial ? s->partial : frame_new();
		if (!s->partial || reserve(&s->partial->bytes, piece))
			return -ENOMEM;
		buf_put(&s->partial->bytes, data, piece);
		data += piece;
		len -= piece;
		finish_if_whole(s, out);
	}
	return 0;
}

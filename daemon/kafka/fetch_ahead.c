/*
 * Read-ahead for a consumer with a backlog. A client has one Fetch in flight, so the broker, the
 * gateway and the client would otherwise work in turn. After a large response, the broker renders
 * the records that the next Fetch will probably ask for, and sends them to the gateway as *pieces*
 * (SOCKET_AHEAD). The next Fetch is checked like any other. If a piece matches one of its
 * partitions, the response only refers to that piece. The pieces of a lent connection stay in the
 * broker, and are inserted into the response without a copy.
 *
 * A connection gets one piece per round. The piece then stays in the CPU's cache until it is sent,
 * the gateway compresses it while the broker renders the next one, and other requests do not wait.
 */
#include "daemon/kafka/fetch.h"

#include <errno.h>
#include <stdlib.h>

/* The bytes for one connection, and for all connections. The pieces are not charged to the memory
 * budget. Instead they take at most this share of its pool of responses. */
#define POOL_SHARE 8U
#define AHEAD_MAX (8U * MIB)
#define ALL_AHEAD_MAX (128U * MIB)
/* The responses without read-ahead after one that was mostly wasted. */
#define PAUSE_CNT 16U

struct fetch_piece {
	uint64_t topic; /* its serial */
	uint32_t number, max_bytes;
	int64_t offset;
	/* Once it has been sent. A new leader may have replaced the records. */
	int32_t leader_epoch;
	uint32_t erasure_cnt; /* topic_erasure.change_cnt */
	size_t len;
	struct fetched got;
	struct buf held; /* the batches, if the connection is lent */
	uint64_t pass;	 /* of the session, when a response last referred to it */
};

void fetch_ahead_plan(struct fetch *f, const struct fetch_entry *e, int64_t offset)
{
	struct fetch_ahead *a = &f->ahead;

	if (a->pause_cnt || a->cnt == SOCKET_PIECES_MAX || offset >= e->end ||
	    part_is_remote(e->part))
		return;
	if (!a->pieces)
		a->pieces = calloc(SOCKET_PIECES_MAX, sizeof(*a->pieces));
	if (!a->pieces)
		return;
	a->pieces[a->cnt++] = (struct fetch_piece){ .topic = e->part->topic->serial,
						    .number = e->part->number,
						    .max_bytes = e->max_bytes,
						    .offset = offset };
	list_set(&f->front->reading_ahead, &a->link, true);
}

void fetch_ahead_reset(struct fetch *f)
{
	struct fetch_ahead *a = &f->ahead;

	f->front->ahead_bytes -= a->bytes;
	list_remove(&a->link);
	for (uint32_t i = 0; i < a->sent_cnt; i++)
		buf_fini(&a->pieces[i].held);
	free(a->pieces);
	a->pieces = NULL;
	a->cnt = a->sent_cnt = 0;
	a->bytes = 0;
}

void fetch_ahead_drop(struct fetch *f, size_t used_bytes)
{
	struct fetch_ahead *a = &f->ahead;

	if (used_bytes < a->bytes / 2)
		a->pause_cnt = PAUSE_CNT;
	else if (a->pause_cnt)
		a->pause_cnt--;
	f->front->ahead_used_bytes += used_bytes;
	fetch_ahead_reset(f);
}

size_t fetch_ahead_take(struct fetch *f, struct fetch_entry *e, size_t max, struct call *q,
			struct fetched *ret)
{
	for (uint32_t i = 0; i < f->ahead.sent_cnt; i++) {
		struct fetch_piece *piece = &f->ahead.pieces[i];

		if (piece->number != e->part->number || piece->pass == e->session->pass ||
		    piece->topic != e->part->topic->serial || piece->offset != e->offset ||
		    piece->len > max || piece->got.next > e->end ||
		    piece->leader_epoch != part_leader_epoch(e->part) ||
		    piece->erasure_cnt != e->part->topic->erasure.change_cnt)
			continue;
		piece->pass = e->session->pass;
		if (fetch_is_direct(f))
			e->held = &piece->held;
		else
			out_i32(q, (int32_t)i);
		*ret = piece->got;
		return piece->len;
	}
	return 0;
}

/* Appends the batches of one piece. Returns false if there is none. */
static bool put_piece(const struct fetch *f, struct fetch_piece *piece, size_t max, struct buf *out)
{
	struct host *host = f->front->host;
	const struct be_topic *t = host_topic_by_serial(host, piece->topic);
	struct be_partition *p = t && !topic_is_gone(t) ? t->parts[piece->number] : NULL;
	struct read_ctx rc = {};
	size_t start = out->len;
	int err;

	if (!p || !p->is_open || part_is_remote(p))
		return false;
	err = fetch_records(&rc, f, p, piece->offset, max, false, out, &piece->got);
	/* The data is then probably in the page cache when the client asks for it. */
	if (err == -EAGAIN && part_fetch(&rc, host->parts, NULL) != -EINPROGRESS)
		err = -EIO;
	piece->len = out->len - start;
	piece->leader_epoch = part_matched_epoch(p);
	piece->erasure_cnt = t->erasure.change_cnt;
	return !err && piece->got.cnt && !buf_err(out);
}

/* Renders the next piece. Returns false if there is none. */
static bool read_ahead(struct fetch *f)
{
	struct kafka_front *front = f->front;
	struct fetch_ahead *a = &f->ahead;
	size_t all =
		MIN(memory_pool_bytes(&front->host->memory) / POOL_SHARE, (uint64_t)ALL_AHEAD_MAX);
	size_t max = MIN(MIN(f->max_bytes, (size_t)AHEAD_MAX),
			 all - MIN(front->ahead_bytes - a->bytes, all));
	struct fetch_piece *piece = &a->pieces[a->sent_cnt];
	struct buf frame = { 0 };
	struct call q = { .out = &frame };

	if (a->sent_cnt == a->cnt || !fetch_has_room(max, a->bytes, piece->max_bytes))
		return false;
	max = MIN(max - a->bytes, MIN((size_t)piece->max_bytes, (size_t)FETCH_RENDERED_MAX));
	if (!fetch_is_direct(f)) {
		out_i32(&q, SOCKET_AHEAD);
		socket_frame_begin(&frame);
		out_i16(&q, f->version);
	}
	if (!put_piece(f, piece, max, &frame)) {
		buf_fini(&frame);
		return false;
	}
	a->sent_cnt++;
	a->bytes += piece->len;
	front->ahead_bytes += piece->len;
	if (fetch_is_direct(f)) {
		piece->held = frame;
		return true;
	}
	socket_frame_end(&frame, sizeof(int32_t));
	stream_send_ahead(f->connection->stream, &frame);
	return true;
}

/* A gateway gets one piece at a time. On a lent connection, the unsent part of the last response
 * delays read-ahead, so that new pieces reuse the memory of those that have been sent. */
static bool awaits_output(const struct fetch *f)
{
	size_t unsent = stream_unsent_len(f->connection->stream);

	return unsent && (!fetch_is_direct(f) || unsent + f->ahead.bytes >= AHEAD_MAX / 2);
}

bool kafka_read_ahead(struct kafka_front *front)
{
	bool has_more = false;

	LIST_FOREACH_SAFE(pos, tmp, &front->reading_ahead) {
		struct fetch *f = LIST_ENTRY(pos, struct fetch, ahead.link);

		if (awaits_output(f))
			continue;
		if (f->connection->request_cnt || !read_ahead(f))
			list_remove(pos);
		else
			has_more = true;
	}
	return has_more;
}

/*
 * Reading by bytes (docs/reference/posix.md): the plain file, and streams and ranges of one
 * partition in lines. Both are stretches of .data, answered by splice where they are long.
 *
 * Positions of a stream are not those of the plain file. A handle keeps *runs*: from stream
 * position s on, the plain file's position is p + (pos - s). A new run begins where a gap was
 * passed. What was given keeps its positions; the segments behind the last MiB are held, so that
 * retention takes nothing from under a reader.
 *
 *      runs[0]            runs[1]              frontier
 *   s: |------------------|--------------------|          seek back: any position from runs[0] on
 *   p: 100 ....       (gap) 900 ...
 *
 * A segment that cleaning replaces under a handle that holds it is read to its end by that handle:
 * a record half read is whole, and what was given can be given again.
 */
#include "fusefs/read/answer.h"
#include "fusefs/read/bytes.h"
#include "fusefs/read/partition_file.h"
#include "fusefs/read/range.h"
#include "fusefs/read/window.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"
#include "fusefs/write/produce.h"

#include "replication/read/part_bytes.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

/* Of a compacted partition each record may be one: so many lie in a window of short ones. */
#define RUN_CNT_MAX 65536U
/* Stretches that one answer is made of: some milliseconds. */
#define STRETCH_CNT_MAX 1024U

/* So much may opening a range that ends at a time cost, as part_work() counts: some milliseconds.
 */
#define FIND_RUN_WORK 50000U

bool consume_is_beyond(struct handle *h, struct be_partition *part)
{
	h->is_beyond = h->from.kind == POSITION_OFFSET && h->from.value > part_view(part)->end;
	h->met_end = part_view(part)->end;
	return h->is_beyond;
}

/* Room for one more run: those that lie more than a window back are forgotten, and where there is
 * no memory, or there are too many, the older half. */
static int run_reserve(struct handle *h)
{
	struct bytes *by = h->priv;
	unsigned cap = by->run_cap ? by->run_cap * 2 : 4, old = 0;
	struct run *runs;

	if (by->run_cnt < by->run_cap)
		return 0;
	while (old + 1 < by->run_cnt &&
	       by->runs[old + 1].stream_pos + STREAM_WINDOW_BYTES <= h->frontier)
		old++;
	if (old <= by->run_cnt / 2) {
		runs = cap <= RUN_CNT_MAX ? realloc(by->runs, cap * sizeof(*runs)) : NULL;
		if (runs) {
			by->runs = runs;
			by->run_cap = cap;
			return 0;
		}
		old = by->run_cnt / 2;
	}
	if (!old)
		return -ENOMEM;
	by->run_cnt -= old;
	memmove(by->runs, by->runs + old, sizeof(by->runs[0]) * by->run_cnt);
	return 0;
}

/* From this position of the stream on it goes on there. */
static int run_begin(struct handle *h, uint64_t stream_pos, uint64_t plain_pos)
{
	struct bytes *by = h->priv;
	int r;

	if (by->run_cnt && by->runs[by->run_cnt - 1].stream_pos == stream_pos)
		by->run_cnt--;
	r = run_reserve(h);
	if (!r)
		by->runs[by->run_cnt++] = (struct run){ stream_pos, plain_pos };
	return r;
}

/*
 * The first position of a lines stream. 0, -EAGAIN (cold), -ENODATA (not written yet), -ESTALE once
 * (retention removed it), or another errno.
 */
static int resolve(struct read_ctx *rc, struct handle *h)
{
	struct be_partition *part = h->part;
	uint64_t plain;
	int64_t off;
	int r = consume_position(rc, part, &h->from, &off);

	if (r)
		return r;
	if (off < part_view(part)->start) {
		h->from = (struct position){ .kind = POSITION_EARLIEST };
		return -ESTALE;
	}
	if (off == part_view(part)->end && h->from.kind == POSITION_TIME_MS && !h->is_range)
		return -ENODATA;
	r = part_pos_of(rc, part, off, &plain);
	if (!r)
		r = run_begin(h, h->frontier, plain);
	bytes_of(h)->resolved = !r;
	return r;
}

bool consume_is_timed(const struct handle *h, struct time_span *ret)
{
	const struct view *v = &h->view;

	ret->from_ms = v->from.kind == POSITION_TIME_MS ? v->from.value : INT64_MIN;
	ret->to_ms = v->to.value;
	return v->is_range && v->to.kind == POSITION_TIME_MS;
}

/* Where the records from *from on that lie in the range are one run, finds its ends. 1; 0: they are
 * not, or it takes longer to tell. */
static int find_run(struct read_ctx *rc, struct be_partition *part, const struct time_span *t,
		    int64_t *from, int64_t *to)
{
	int64_t end = part_view(part)->end, first, stop, more;
	uint64_t work_max = part_work(part) + FIND_RUN_WORK;
	int r;

	if (*from < part_view(part)->start)
		return 0;
	r = part_find_time(rc, part, t, true, *from, end, work_max, &first);
	if (!r)
		r = part_find_time(rc, part, t, false, first, end, work_max, &stop);
	/* All that was written since may be looked at here: nobody waits for the device for that.
	 */
	if (!r)
		r = part_find_time(&(struct read_ctx){ .since = rc->since }, part, t, true, stop,
				   end, work_max, &more);
	/* A read by records returns those before the corruption, and then fails. */
	if (r || more < end)
		return r == -EINPROGRESS || r == -EAGAIN || r == -EIO ? 0 : r;
	*from = first;
	*to = stop;
	return 1;
}

/* 1: it is to be read by records. */
static int open_lines(struct read_ctx *rc, struct handle *h)
{
	struct bytes *by = h->priv;
	struct be_partition *part = h->part;
	int64_t from = 0, to = part_view(part)->end;
	struct time_span t;
	bool is_timed = consume_is_timed(h, &t);
	int r;

	h->mode = READ_LINES;
	h->from = h->view.from;
	h->is_range = h->view.is_range;
	if (consume_is_beyond(h, part)) {
		h->from.value = part_view(part)->end;
		by->stale_due = true;
	}
	/* Both ends of a range, and every position that is relative to now, are fixed here. */
	if (h->is_range && h->view.to.kind != POSITION_NONE && !is_timed) {
		r = consume_position(rc, part, &h->view.to, &to);
		if (r)
			return r;
		to = MIN(to, part_view(part)->end);
	}
	if (h->is_range || h->from.kind != POSITION_OFFSET) {
		r = consume_position(rc, part, &h->from, &from);
		if (!r && is_timed) {
			r = find_run(rc, part, &t, &from, &to);
			r = r < 0 ? r : !r;
		}
		if (r)
			return r;
		if (h->is_range || h->from.kind != POSITION_TIME_MS || from < part_view(part)->end)
			h->from = (struct position){ POSITION_OFFSET, from };
	}
	if (h->is_range) {
		to = MAX(to, part_view(part)->start);
		by->end_offset = to;
		r = part_pos_of(rc, part, to, &by->end_plain);
		if (r)
			return r;
		if (from >= to)
			h->from = (struct position){ POSITION_OFFSET, to };
	}
	r = resolve(rc, h);
	if (r == -ESTALE) {
		by->stale_due = true;
		return 0;
	}
	return r == -ENODATA ? 0 : r;
}

static int open_reader(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	int r = handle_open_part(rc, h, why);

	if (r)
		return r;
	/* The reader would otherwise be moved back to an end that is out of date. */
	if (h->part && h->view.from.kind == POSITION_OFFSET &&
	    h->view.from.value > part_view(h->part)->end && part_state(h->part) != PART_ONLINE) {
		snprintf(why->text, sizeof(why->text),
			 "the offset is past the last known end, and the partition's state is %s",
			 part_state_name(part_state(h->part)));
		return part_require_end(rc, h->part, END_COMPLETE, NULL) ?: -EHOSTUNREACH;
	}
	return h->view.is_plain || h->view.is_range || position_needs_end(&h->view.from)
		       ? consume_check_end(rc, h, why)
		       : 0;
}

static int bytes_new(struct handle *h)
{
	h->priv = calloc(1, sizeof(struct bytes));
	return h->priv ? 0 : -ENOMEM;
}

static int open_plain_file(struct read_ctx *rc, struct fs *fs, struct handle *h,
			   const struct where *w, struct be_caller *c, struct be_why *why)
{
	int r = open_reader(rc, h, why);

	h->mode = READ_PLAIN;
	return r ? r : bytes_new(h);
}

static int open_window(struct read_ctx *rc, struct fs *fs, struct handle *h,
		       const struct be_caller *c, struct be_why *why)
{
	int r = window_open(rc, fs, h, why);

	if (!r)
		r = range_open(h, window_of(h)->feed_cnt, c->pid);
	range_follow_open(fs, h, c->pid);
	return r;
}

static int open_lines_file(struct read_ctx *rc, struct fs *fs, struct handle *h,
			   const struct where *w, struct be_caller *c, struct be_why *why)
{
	int r = open_reader(rc, h, why);

	if (!r)
		r = bytes_new(h);
	if (r)
		return r;
	r = open_lines(rc, h);
	if (r == 1) {
		handle_set_ops(fs, h, &window_file_ops, NULL);
		return open_window(rc, fs, h, c, why);
	}
	if (r)
		snprintf(why->text, sizeof(why->text), "%s", fs_log_fault(h->part, r));
	return r ? r : range_open(h, 1, c->pid);
}

static int open_window_file(struct read_ctx *rc, struct fs *fs, struct handle *h,
			    const struct where *w, struct be_caller *c, struct be_why *why)
{
	int r = open_reader(rc, h, why);

	return r ? r : open_window(rc, fs, h, c, why);
}

static void consume_close(struct fs *fs, struct handle *h)
{
	struct bytes *by = h->priv;

	for (unsigned i = 0; by && i < ARRAY_CNT(by->held); i++) {
		if (by->held[i])
			part_unhold(by->held[i]);
	}
	if (by)
		free(by->runs);
	free(by);
}

static int consume_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const struct relay_place *at = &saved->record->places[saved->record->place];
	int r = handle_resume_part(h);
	struct bytes *by;

	if (r)
		return r;
	by = calloc(1, sizeof(*by));
	if (!by)
		return -ENOMEM;
	h->priv = by;
	h->frontier = saved->record->frontier;
	h->from = (struct position){ (enum position_kind)at->from_kind, at->from };
	h->met_end = at->met_end;
	h->is_beyond = at->is_beyond;
	h->is_range = at->is_range;
	by->begun = at->begun;
	by->streaming = at->streaming;
	by->resolved = at->resolved;
	by->stale_due = at->stale_due;
	by->end_plain = at->end_plain;
	r = at->has_run ? run_begin(h, at->stream_pos, at->plain_pos) : 0;
	if (r || !h->is_range)
		return r;
	by->end_offset = -1;
	return saved->bytes.len
		       ? range_resume(h, saved->bytes.data, saved->bytes.len, saved->opener.pid)
		       : 0;
}

static void consume_put_place(struct fs *fs, const struct handle *h)
{
	const struct bytes *by = h->priv;
	const struct run *run = by->run_cnt ? &by->runs[by->run_cnt - 1] : NULL;
	struct relay_place at = { 0 };

	if (!fs->relay)
		return;
	at.stream_pos = run ? run->stream_pos : 0;
	at.plain_pos = run ? run->plain_pos : 0;
	at.end_plain = by->end_plain;
	at.from = h->from.value;
	at.from_kind = (uint8_t)h->from.kind;
	at.met_end = h->met_end;
	at.has_run = run != NULL;
	at.begun = by->begun;
	at.streaming = by->streaming;
	at.resolved = by->resolved;
	at.stale_due = by->stale_due;
	at.is_beyond = h->is_beyond;
	at.is_range = h->is_range;
	bytes_save_range(fs, h);
	relay_put_place(fs, h, &at);
	relay_put_frontier(fs, h, h->frontier);
}

/* The segment being read and the one before it stay, whatever retention does. */
static void hold(struct handle *h, struct segment *seg)
{
	struct bytes *by = h->priv;

	if (by->held[0] == seg)
		return;
	if (by->held[1])
		part_unhold(by->held[1]);
	by->held[1] = by->held[0];
	by->held[0] = seg;
	part_hold(seg);
}

/*
 * After the answer: holding one segment may let go the last ref of another that retention removed,
 * whose descriptor is then closed.
 */
static void hold_all(struct handle *h, const struct answer *a)
{
	for (unsigned i = 0; i < a->cnt; i++)
		part_hold(a->extents[i].seg);
	for (unsigned i = 0; i < a->cnt; i++) {
		hold(h, a->extents[i].seg);
		part_unhold(a->extents[i].seg);
	}
}

/* What stands at pos in a segment that was replaced since this handle read in it. */
static int add_held(struct read_ctx *rc, struct handle *h, struct answer *a, uint64_t pos,
		    size_t max)
{
	struct bytes *by = h->priv;

	for (unsigned i = 0; i < ARRAY_CNT(by->held); i++) {
		struct part_bytes *e = &a->extents[a->cnt];
		int r = by->held[i] ? part_held_bytes(rc, by->held[i], pos, max, e) : -ENXIO;

		if (r == -ENXIO)
			continue;
		if (r)
			return r;
		a->cnt++;
		a->len += e->len;
		return 0;
	}
	return -ENXIO;
}

static void finish(struct file_read *rd, struct answer *a, uint64_t plain_end)
{
	struct handle *h = rd->h;
	bool copy = answer_is_short(rd->fs, a);
	int r = 0;

	if (!(rd->p && rd->p->tries >= DISK_MISSES_MAX) &&
	    !answer_is_warm(rd->read, rd->fs, a, h->part, plain_end))
		r = -EAGAIN;
	if (!r && copy)
		r = answer_copy(rd->read, rd->fs, a);
	if (r) {
		consume_retry_or_fail(rd, r, fs_log_fault(h->part, r));
		return;
	}
	h->part->bytes_out += a->len;
	if (rd->off <= h->frontier && bytes_of(h)->run_cnt && !(rd->flags & READ_MAPPED))
		h->frontier = MAX(h->frontier, rd->off + a->len);
	consume_put_place(rd->fs, h);
	unpark(rd->fs, rd->p);
	throttle_on_read(rd->fs, rd->req, h, a->len);
	answer_send(rd->fs, rd->req, a, copy);
	hold_all(h, a);
}

/* Where stream position off lies in the plain file, and how far that run goes. False: not held. */
static bool translate(const struct handle *h, uint64_t off, uint64_t *ret_plain, uint64_t *ret_left)
{
	const struct bytes *by = h->priv;

	for (unsigned i = by->run_cnt; i-- > 0;) {
		if (off < by->runs[i].stream_pos)
			continue;
		*ret_plain = by->runs[i].plain_pos + (off - by->runs[i].stream_pos);
		*ret_left = i + 1 < by->run_cnt ? by->runs[i + 1].stream_pos - off : UINT64_MAX;
		return true;
	}
	return false;
}

/* Makes room in an answer that has no more; what it ended with stays readable. */
static int fold(struct read_ctx *rc, struct fs *fs, struct handle *h, struct answer *a)
{
	struct segment *last = a->extents[a->cnt - 1].seg;
	int r = a->cnt == ANSWER_EXTENT_CNT_MAX ? answer_fold(rc, fs, a) : 0;

	if (!r && !a->cnt)
		hold(h, last);
	return r;
}

/*
 * A read at a stream's position. Gathers extents up to size, the range's end, or the end of the
 * log, past what compaction has removed. 0: the answer may be empty (end). -ESTALE, -ESPIPE,
 * -EAGAIN, -EIO.
 */
static int gather_stream(struct read_ctx *rc, struct fs *fs, struct handle *h, struct answer *a,
			 size_t size, uint64_t off, uint64_t *ret_plain)
{
	struct bytes *by = h->priv;
	uint64_t plain, left, next;
	unsigned cnt = 0;
	int r;

	/* Of an answer that was not given. */
	while (by->run_cnt > 1 && by->runs[by->run_cnt - 1].stream_pos > h->frontier)
		by->run_cnt--;
	while (cnt++ < STRETCH_CNT_MAX && translate(h, off + a->len, &plain, &left)) {
		size_t max = (size_t)MIN(left, size - a->len);

		*ret_plain = plain;
		if (h->is_range)
			max = (size_t)MIN(max, by->end_plain - MIN(plain, by->end_plain));
		if (!max)
			return 0;
		r = a->cnt ? fold(rc, fs, h, a) : 0;
		if (r)
			return r;
		r = answer_add(rc, a, h->part, plain, max, &next);
		if (r == -ENXIO)
			r = add_held(rc, h, a, plain, max);
		/* The number of compressed batches or of uploaded ranges must not shorten it. */
		if (!r && h->mode == READ_PLAIN)
			cnt--;
		if (!r)
			continue;
		if (partition_file_must_be_complete(h, r))
			return r;
		if (r == -ENODATA || (a->len && (r != -ENXIO || off + a->len < h->frontier)))
			return 0;
		if (r != -ENXIO && r != -ESTALE)
			return r;
		if (off + a->len < h->frontier)
			return -ESPIPE;
		if (run_begin(h, off + a->len, next))
			return a->len ? 0 : -ENOMEM;
		if (r == -ESTALE || (!a->len && bytes_is_torn(h, off)))
			return -ESTALE;
	}
	return a->len ? 0 : -ESPIPE;
}

static const char overtaken_text[] =
	"retention deleted the next records; the next read resumes at the oldest record";

/* Programs take a short read for the end, so it must include every write that has returned. */
static bool awaits_end(struct fs_req *req, struct handle *h, size_t size, uint64_t off)
{
	const struct bytes *by = h->priv;
	uint64_t plain = off, left;

	if (by->streaming)
		translate(h, off, &plain, &left);
	return plain + size > part_view(h->part)->end_pos &&
	       fs_makes_sure(req, &(struct where){ .kind = h->kind, .topic = h->topic });
}

static void read_plain(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct bytes *by = h->priv;
	struct answer a = { .earlier = rd->p ? gathered_rewind(&rd->p->gathered, rd->size) : NULL };
	uint64_t plain = rd->off;
	struct be_why why = { 0 };
	int r = -ESPIPE;

	if (!by->begun && !(rd->flags & READ_MAPPED)) {
		by->begun = true;
		by->streaming = rd->off == 0;
		by->streaming = by->streaming && !run_begin(h, 0, part_view(h->part)->start_pos);
	}
	/* A reader that seeks ahead relies on the positions of the partition file from then on. */
	if (rd->off > h->frontier && rd->off < part_view(h->part)->end_pos &&
	    !(rd->flags & READ_MAPPED))
		by->streaming = false;
	if (!rd->p && !(rd->flags & READ_MAPPED) && awaits_end(rd->req, h, rd->size, rd->off))
		return;
	if (by->streaming && rd->off <= h->frontier && !(rd->flags & READ_MAPPED))
		r = gather_stream(rd->read, rd->fs, h, &a, rd->size, rd->off, &plain);
	if (r == -ESPIPE)
		r = partition_file_gather(rd->read, rd->fs, h, &a, rd->size, rd->off, rd->flags);
	if (r == -EAGAIN) {
		consume_warm(rd);
	} else if (r == -ERANGE) {
		partition_file_refuse_read(rd);
	} else if (r) {
		consume_fail(rd, r,
			     r == -ESTALE ? bytes_stale_text(h, rd->off, overtaken_text)
					  : fs_log_fault(h->part, r));
	} else if (!a.len) {
		/* A reader that polls the end, such as tail -f, outlasts an outage. */
		r = by->has_met_end || rd->flags & READ_MAPPED
			    ? 0
			    : consume_check_end(rd->read, h, &why);
		by->has_met_end |= !r;
		if (r)
			consume_retry_or_fail(rd, r, why.text);
		else
			consume_reply_end(rd);
	} else {
		finish(rd, &a, plain + a.len);
	}
}

static const char stale_text[] =
	"retention deleted the requested record; the next read resumes at the oldest record";

void consume_fail_stale(struct file_read *rd)
{
	char text[200];

	if (!rd->h->is_beyond) {
		consume_fail(rd, -ESTALE, stale_text);
		return;
	}
	snprintf(text, sizeof(text),
		 "the log ended at %lld, before the requested offset: the offset is wrong, the "
		 "topic was recreated, or records were lost; the next read resumes from that end",
		 (long long)rd->h->met_end);
	rd->h->is_beyond = false;
	consume_fail(rd, -ESTALE, text);
}

/* What the handle has read last is no more: it goes on at the end. */
static bool has_lost_end(struct handle *h, uint64_t off)
{
	uint64_t plain, left, end = part_view(h->part)->end_pos;

	if (!bytes_of(h)->resolved || !translate(h, off, &plain, &left) || plain <= end ||
	    !part_end_is(h->part, END_SETTLED) || run_begin(h, off, end))
		return false;
	h->is_beyond = true;
	h->met_end = part_view(h->part)->end;
	return true;
}

static void read_lines(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct bytes *by = h->priv;
	struct answer a = { 0 };
	uint64_t plain = 0;
	int r = 0;

	rd->size = MIN(rd->size, (size_t)STREAM_ANSWER_MAX);
	if (rd->off > h->frontier) {
		consume_fail(rd, -ESPIPE,
			     "cannot seek to a stream position that this file has not reached");
		return;
	}
	if (by->stale_due) {
		by->stale_due = false;
		consume_fail_stale(rd);
		return;
	}
	if (!by->resolved)
		r = resolve(rd->read, h);
	if (!r)
		r = gather_stream(rd->read, rd->fs, h, &a, rd->size, rd->off, &plain);
	if (r == -EAGAIN) {
		consume_warm(rd);
	} else if ((r == -ENODATA || (!r && !a.len)) && !h->is_range && has_lost_end(h, rd->off)) {
		consume_fail_stale(rd);
	} else if (r == -ENODATA || (!r && !a.len && !h->is_range)) {
		consume_wait(rd);
	} else if (r) {
		consume_fail(rd, r,
			     r == -ESTALE   ? bytes_stale_text(h, rd->off, stale_text)
			     : r == -ESPIPE ? "cannot seek back that far in a stream"
					    : fs_log_fault(h->part, r));
	} else if (!a.len) {
		consume_reply_end(rd);
	} else {
		finish(rd, &a, plain);
	}
}

/* Before a read: -EAGAIN if another broker must first be asked whether there are more records. */
static int consume_ask(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t size,
		       uint64_t off)
{
	struct be_why why;

	if (!fs->remote || (h->part && !part_is_remote(h->part)))
		return 0;
	if (h->mode == READ_PLAIN && off + size <= part_view(h->part)->end_pos)
		return 0;
	if (h->mode != READ_PLAIN && (h->is_range || handle_is_readable(rc, fs, h)))
		return 0;
	return h->part ? part_open(rc, h->part, &why) : part_open_all(rc, h->topic);
}

static void begin_read(struct file_read *rd)
{
	if (consume_fail_offline(rd))
		return;
	/* Only a broker with a replica knows whether there is more. A mapping ends at a size that
	 * this mount has already reported. */
	if (!(rd->h->mode == READ_PLAIN && rd->flags & READ_MAPPED) &&
	    consume_ask(rd->read, rd->fs, rd->h, rd->size, rd->off) == -EAGAIN)
		fs_redo(rd->req);
	else
		consume_read(rd);
}

static int reopen_logs(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	return h->part ? part_open(rc, h->part, why) : part_open_all(rc, h->topic);
}

static void try_plain(struct file_read *rd)
{
	rd->size = MIN(rd->size, (size_t)FUSE_WRITE_MAX);
	read_plain(rd);
	consume_put_place(rd->fs, rd->h);
}

static void try_lines(struct file_read *rd)
{
	read_lines(rd);
	consume_put_place(rd->fs, rd->h);
}

static bool lines_ready(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct bytes *by = h->priv;
	struct be_partition *part = h->part;
	uint64_t plain, left;

	if (h->is_range || by->stale_due)
		return true;
	if (!by->resolved) {
		int64_t off;

		return consume_position(rc, part, &h->from, &off) || off < part_view(part)->end;
	}
	return !translate(h, h->frontier, &plain, &left) || plain < part_view(part)->end_pos;
}

static void close_lines_file(struct fs *fs, struct handle *h)
{
	range_close(fs, h);
	consume_close(fs, h);
}

static void close_window_file(struct fs *fs, struct handle *h)
{
	range_close(fs, h);
	window_close(fs, h);
}

static size_t lines_file_bytes(const struct handle *h)
{
	return ((const struct bytes *)h->priv)->run_cap * sizeof(struct run) + range_bytes(h);
}

const struct file_ops plain_file_ops = {
	.open = open_plain_file,
	.release = consume_close,
	.read = begin_read,
	.fsync = produce_fsync,
	.reopen = reopen_logs,
	.save = consume_put_place,
	.restore = consume_resume,
	.try_read = try_plain,
};

const struct file_ops lines_file_ops = {
	.open = open_lines_file,
	.release = close_lines_file,
	.bytes = lines_file_bytes,
	.read = begin_read,
	.fsync = produce_fsync,
	.reopen = reopen_logs,
	.save = consume_put_place,
	.restore = consume_resume,
	.try_read = try_lines,
	.try_read_range = range_read,
	.range = &bytes_range_reader,
	.is_readable = lines_ready,
};

const struct file_ops window_file_ops = {
	.open = open_window_file,
	.release = close_window_file,
	.bytes = window_file_bytes,
	.read = begin_read,
	.fsync = produce_fsync,
	.reopen = reopen_logs,
	.save = window_put,
	.restore = window_resume,
	.try_read = window_read,
	.try_read_range = range_read,
	.range = &window_range_reader,
	.is_readable = window_ready,
};

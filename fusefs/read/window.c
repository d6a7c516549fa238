/*
 * Reading by records: json and msg, and everything of `all`. What is given is rendered from records
 * and kept in a window, so that a handle can seek back into at least its last MiB whatever has
 * happened to the log.
 *
 *   stream positions    text_start            frontier      text_start + text.len
 *                       |------ given ---------|--- ahead ---|
 *
 * `all` merges its partitions by timestamp where records of several are at hand; each stays in
 * order, and of equal times the lower partition comes first. In msg a read is one record; marks[]
 * are the starts of the records in the window, and what is ahead is at most one record that no
 * buffer was large enough for. In batch a read gives whole Kafka batches, made to fit into its
 * buffer; a single record that does not is given in parts.
 */
#include "fusefs/read/window.h"

#include "fusefs/keys/key_feed.h"
#include "fusefs/read/range.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"
#include "lib/base/array.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* What looking for a time in one partition costs, in the unit of part_work(). */
#define FIND_WORK 512U
/* Text is rendered ahead by so much: a batch that many small reads want is decoded once. */
#define AHEAD_BYTES (32 * KIB)
/* A window is cut down to STREAM_WINDOW_BYTES when it has grown to this. */
#define WINDOW_CUT (2 * STREAM_WINDOW_BYTES)

size_t window_file_bytes(const struct handle *h)
{
	const struct window *w = window_of(h);

	return w->text.cap + w->feed_cnt * (sizeof(*w->feeds) + sizeof(*w->heap.v)) +
	       w->mark_cap * sizeof(*w->marks) + range_bytes(h);
}

void window_close(struct fs *fs, struct handle *h)
{
	struct window *w = window_of(h);

	if (!w)
		return;
	part_key_unwatch(&w->key.watch);
	free(w->feeds);
	merge_fini(&w->heap);
	free(w->marks);
	buf_fini(&w->text);
	free(w);
}

/* Timestamp of the record at off; -ENODATA at the end. */
static int record_time(struct read_ctx *rc, struct be_partition *part, int64_t off, int64_t *ret_ts,
		       int64_t *ret_off)
{
	const struct batch *b;
	int64_t i;
	int r;

	r = part_batch(rc, part, off, &b);
	if (r)
		return r;
	i = MAX(off - b->head.base_offset, 0);
	*ret_ts = b->recs[i].timestamp_ms;
	*ret_off = b->recs[i].offset;
	return 0;
}

/* The last record before off that is there; -ENODATA: there is none. */
static int record_before(struct read_ctx *rc, struct be_partition *part, int64_t off,
			 int64_t *ret_off)
{
	const struct batch *b;
	int64_t cnt;
	int r = off > part_view(part)->start ? part_batch(rc, part, off - 1, &b) : -ENODATA;

	/* The caller needs that batch anyway, whereas part_back() would ask another broker about
	 * each record of a remote partition. */
	*ret_off = off - 1;
	if (r == -EAGAIN || (!r && b->head.base_offset < off))
		return r;
	r = part_back(rc, part, off, 1, ret_off, &cnt);
	return r || cnt ? r : -ENODATA;
}

static uint64_t work_done(const struct handle *h)
{
	const struct window *w = window_of(h);

	return w->work + part_work(w->feeds[0].part) + render_work(h);
}

static void work_begin(struct handle *h)
{
	window_of(h)->work_max = work_done(h) + READ_WORK_MAX;
}

static bool is_tired(const struct handle *h)
{
	return work_done(h) >= window_of(h)->work_max;
}

/* Steps back over the records of one batch that are not before min_ts_ms, at most n of them. */
static int feed_back(struct read_ctx *rc, struct feed *f, int64_t n, int64_t min_ts_ms,
		     int64_t *ret_cnt)
{
	const struct batch *b;
	int64_t i, first, start;
	int r = record_before(rc, f->part, f->back, &start);

	if (!r)
		r = part_batch(rc, f->part, start++, &b);
	if (r)
		return r;
	first = MAX(b->head.base_offset, part_view(f->part)->start);
	for (i = start - 1; i >= first && start - i <= n; i--) {
		if (b->recs[i - b->head.base_offset].timestamp_ms < min_ts_ms)
			break;
	}
	f->back = MIN(i + 1, start - 1); /* what it was chosen for is passed in any case */
	f->has_ts = false;
	*ret_cnt = start - f->back;
	return 0;
}

/* Adds a feed to the heap if it has a record before `back`. Complements reverse the order. */
static int queue_backward(struct read_ctx *rc, struct handle *h, uint32_t idx)
{
	struct window *w = window_of(h);
	struct feed *f = &w->feeds[idx];
	int64_t off;
	int r;

	if (f->back <= part_view(f->part)->start)
		return 0;
	if (!f->has_ts) {
		r = is_tired(h) ? -EINPROGRESS : record_before(rc, f->part, f->back, &off);
		if (r == -ENODATA) {
			f->back = part_view(f->part)->start;
			return 0;
		}
		if (!r)
			r = record_time(rc, f->part, off, &f->ts_ms, &off);
		if (r)
			return r;
		f->has_ts = true;
	}
	merge_push(&w->heap, (struct merge_head){ ~f->ts_ms, ~idx });
	return 0;
}

/*
 * The last *n records of all partitions together, by timestamp: walks back from every feed's
 * `back`. Of equal times the higher partition goes back first. -EINPROGRESS where it takes longer;
 * it is called again then.
 */
static int feeds_last_n(struct read_ctx *rc, struct handle *h, int64_t *n)
{
	struct window *w = window_of(h);
	const struct merge *m = &w->heap;
	int r;

	if (h->key)
		return key_feed_back(rc, h, n);
	r = merge_start(&w->heap, w->feed_cnt);
	w->work += w->feed_cnt / 16;
	for (uint32_t i = 0; !r && *n > 0 && i < w->feed_cnt; i++)
		r = queue_backward(rc, h, i);
	while (!r && *n > 0 && m->cnt) {
		const uint32_t idx = ~merge_pop(&w->heap);
		const int64_t min_ts_ms =
			m->cnt ? ~m->v[0].ts_ms + (~m->v[0].idx > idx) : INT64_MIN;
		int64_t cnt;

		w->work++;
		r = feed_back(rc, &w->feeds[idx], *n, min_ts_ms, &cnt);
		if (r)
			return r;
		*n -= cnt;
		r = *n > 0 ? queue_backward(rc, h, idx) : 0;
	}
	if (r)
		return r;
	*n = 0;
	for (unsigned i = 0; i < w->feed_cnt; i++)
		w->feeds[i].has_ts = false;
	return 0;
}

/* Whether a position takes no look-up in the partition. `-N` of all of them is found otherwise. */
static bool is_at_hand(const struct handle *h, const struct position *pos)
{
	switch (pos->kind) {
	case POSITION_NONE:
	case POSITION_EARLIEST:
	case POSITION_LATEST:
		return true;
	case POSITION_LAST_N:
		return !h->part || h->key;
	case POSITION_OFFSET:
	case POSITION_TIME_MS:
	case POSITION_AGE_MS:
		break;
	}
	return false;
}

/* What is fixed at open, of all partitions at the same moment. */
static void feed_open(const struct handle *h, struct feed *f)
{
	struct be_partition *part = f->part;

	f->wait_ts_ms = -1;
	f->end = f->back = part_view(part)->end;
	f->next = h->from.kind == POSITION_EARLIEST ? part_view(part)->start : f->end;
	f->stop = -1;
	if (h->is_range)
		f->stop = h->view.to.kind == POSITION_EARLIEST ? part_view(part)->start : f->end;
}

/* Where one partition's feed begins and ends, where that has to be looked up. */
static int feed_find(struct read_ctx *rc, struct handle *h, struct feed *f)
{
	const struct position *to = &h->view.to;
	struct be_partition *part = f->part;
	struct time_span t;
	int64_t stop;
	int r = 0;

	if (h->is_range && !is_at_hand(h, to) && !consume_is_timed(h, &t)) {
		r = consume_position(rc, part, to, &stop);
		if (r)
			return r;
		f->stop = MIN(f->end, stop);
	}
	if (!is_at_hand(h, &h->from))
		r = consume_position(rc, part, &h->from, &f->next);
	if (r)
		return r;
	if (h->from.kind == POSITION_TIME_MS && f->next == part_view(part)->end && !h->is_range)
		f->wait_ts_ms = h->from.value;
	f->stale = f->next < part_view(part)->start && (f->stop < 0 || f->stop > f->next);
	if (consume_is_beyond(h, part)) {
		f->next = f->end;
		f->stale = true;
	}
	return 0;
}

/* -EINPROGRESS where it takes longer; it is called again then. */
static int feeds_find(struct read_ctx *rc, struct handle *h)
{
	struct window *w = window_of(h);

	for (; w->find_left < w->feed_cnt; w->find_left++) {
		struct feed *f = &w->feeds[w->find_left];
		int r;

		if (is_tired(h))
			return -EINPROGRESS;
		w->work += FIND_WORK;
		r = feed_find(rc, h, f);
		if (r)
			return r;
	}
	return 0;
}

static void find_last_n(struct handle *h)
{
	struct window *w = window_of(h);

	w->finding = FIND_DONE;
	if (h->part && !h->key)
		return;
	if (h->is_range && h->view.to.kind == POSITION_LAST_N) {
		w->finding = FIND_STOP;
		w->find_left = h->view.to.value;
	} else if (h->from.kind == POSITION_LAST_N) {
		w->finding = FIND_FROM;
		w->find_left = h->from.value;
	}
}

/* What has to be looked up: in each partition, and what `-N` means for all of them together, first
 * of the range's end, then of its beginning. */
static int find_ends(struct read_ctx *rc, struct handle *h)
{
	struct window *w = window_of(h);
	int r;

	if (w->finding == FIND_EACH) {
		r = feeds_find(rc, h);
		if (r)
			return r;
		find_last_n(h);
	}
	if (w->finding == FIND_STOP) {
		r = feeds_last_n(rc, h, &w->find_left);
		if (r)
			return r;
		for (unsigned i = 0; i < w->feed_cnt; i++) {
			w->feeds[i].stop = w->feeds[i].back;
			w->feeds[i].back = w->feeds[i].end;
		}
		w->finding = h->from.kind == POSITION_LAST_N ? FIND_FROM : FIND_DONE;
		w->find_left = h->from.value;
	}
	if (w->finding == FIND_FROM) {
		r = feeds_last_n(rc, h, &w->find_left);
		if (r)
			return r;
		for (unsigned i = 0; i < w->feed_cnt; i++)
			w->feeds[i].next = w->feeds[i].back;
		w->finding = FIND_DONE;
	}
	return 0;
}

int window_find_ends(struct read_ctx *rc, struct handle *h)
{
	work_begin(h);
	return find_ends(rc, h);
}

static const char *sentence(const struct handle *h, int err)
{
	const struct window *w = window_of(h);

	switch (err) {
	case -ESPIPE:
		return "cannot seek in a stream: the position is not reached yet or no longer "
		       "available";
	case -EMSGSIZE:
		return "the buffer is smaller than the next record: retry with a larger buffer";
	case -ENODATA:
		return "an empty record or a tombstone; the next read gives the next record";
	default:
		break;
	}
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		if (*part_error(w->feeds[i].part, err))
			return part_error(w->feeds[i].part, err);
	}
	return "the read failed";
}

/* Of one partition all is looked up at once, and what fails there is open's error. */
static int begin_finding(struct read_ctx *rc, struct fs *fs, struct handle *h, struct be_why *why)
{
	int r;

	if (is_at_hand(h, &h->from) && (!h->is_range || is_at_hand(h, &h->view.to)))
		find_last_n(h);
	else
		window_of(h)->finding = FIND_EACH;
	rc->may_block = h->part && !h->key;
	r = window_find_ends(rc, h);
	if (r == -EINPROGRESS || (r == -EAGAIN && (!h->part || h->key)))
		return 0; /* reads go on with it */
	if (r)
		snprintf(why->text, sizeof(why->text), "%s", sentence(h, r));
	return r;
}

int window_open(struct read_ctx *rc, struct fs *fs, struct handle *h, struct be_why *why)
{
	uint32_t cnt = h->part ? 1 : h->topic->part_cnt;
	struct window *w = calloc(1, sizeof(*w));
	int r = 0;

	if (!w)
		return -ENOMEM;
	h->priv = w;
	h->mode = READ_WINDOW;
	h->from = h->view.from;
	h->is_range = h->view.is_range;
	w->feeds = calloc(cnt, sizeof(*w->feeds));
	if (!w->feeds)
		return -ENOMEM;
	w->feed_cnt = cnt;
	if (!h->part)
		r = part_open_all(rc, h->topic);
	for (uint32_t i = 0; !r && i < cnt; i++) {
		struct feed *f = &w->feeds[i];

		f->part = h->part ? h->part : h->topic->parts[i];
		r = part_open(rc, f->part, why);
		if (!r)
			feed_open(h, f);
	}
	return r ?: key_feed_watch(fs, h) ?: begin_finding(rc, fs, h, why);
}

int window_add_feeds(struct read_ctx *rc, struct handle *h)
{
	struct window *w = window_of(h);
	struct feed *feeds;
	struct be_why why;
	int r;

	if (h->part || w->feed_cnt == h->topic->part_cnt)
		return 0;
	r = part_open_all(rc, h->topic);
	if (r)
		return r;
	feeds = realloc(w->feeds, h->topic->part_cnt * sizeof(*feeds));
	if (!feeds)
		return -ENOMEM;
	w->feeds = feeds;
	while (w->feed_cnt < h->topic->part_cnt) {
		struct be_partition *p = h->topic->parts[w->feed_cnt];

		r = part_open(rc, p, &why);
		if (r)
			return r;
		w->feeds[w->feed_cnt++] = (struct feed){ .part = p,
							 .next = part_view(p)->start,
							 .stop = h->is_range ? 0 : -1,
							 .wait_ts_ms = -1 };
	}
	return 0;
}

static bool feed_is_done(const struct feed *f)
{
	return f->stop >= 0 && f->next >= f->stop;
}

/* The next records that lie in a range that ends at a time: [next, run_end), or next is stop. */
static int feed_run(struct read_ctx *rc, const struct handle *h, struct feed *f,
		    const struct time_span *t)
{
	const struct window *w = window_of(h);
	struct be_partition *part = f->part;
	uint64_t work_max = w->work_max - w->work;
	int r;

	f->has_ts = false;
	r = part_find_time(rc, part, t, true, f->next, f->stop, work_max, &f->next);
	if (r || f->next == f->stop)
		return r;
	r = part_find_time(rc, part, t, false, f->next, f->stop, work_max, &f->run_end);
	return r == -EINPROGRESS ? 0 : r;
}

/* Learns the time of the feed's next record. 0, -ENODATA (nothing at hand), -ESTALE once, others.
 */
static int feed_peek(struct read_ctx *rc, struct handle *h, struct feed *f)
{
	struct be_partition *part = f->part;
	struct time_span t;
	int64_t off;
	int r;

	key_feed_skip(h);
	/* The records that it has given last are no more. */
	if (!feed_is_done(f) && f->next > part_view(part)->end && part_end_is(part, END_SETTLED)) {
		h->is_beyond = true;
		h->met_end = f->next = part_view(part)->end;
		f->stale = true;
	}
	if (f->next < part_view(part)->start && part_has_whole_history(part))
		f->next = part_view(part)->start;
	if (f->stale || (f->next < part_view(part)->start && !feed_is_done(f))) {
		f->stale = false;
		f->has_ts = false;
		f->next = MAX(f->next, part_view(part)->start);
		return -ESTALE;
	}
	if (!h->key && !feed_is_done(f) && consume_is_timed(h, &t) && f->next >= f->run_end) {
		r = feed_run(rc, h, f, &t);
		if (r)
			return r;
	}
	if (feed_is_done(f) || f->next >= part_view(part)->end)
		return -ENODATA;
	if (f->wait_ts_ms >= 0) {
		r = part_offset_of_time(rc, part, f->wait_ts_ms, &off);
		if (r)
			return r;
		f->next = MAX(f->next, off);
		if (f->next >= part_view(part)->end)
			return -ENODATA;
		f->wait_ts_ms = -1;
	}
	if (f->has_ts)
		return 0;
	if (h->key)
		return key_feed_peek(rc, h);
	r = record_time(rc, part, f->next, &f->ts_ms, &off);
	/* What remains are gaps. */
	if (r == -ENODATA && h->view.format == VIEW_BATCH && h->part && !h->is_range)
		return window_put_gap(h, f) ? -ENOMEM : r;
	if (r == -ENODATA)
		f->next = f->stop >= 0 ? f->stop : part_view(part)->end;
	if (r)
		return r;
	if (f->stop >= 0 && off >= f->stop) {
		f->next = f->stop;
		return -ENODATA;
	}
	f->next = off;
	f->has_ts = true;
	return 0;
}

/* Adds a feed to the heap if it has a record at hand. */
static int queue_forward(struct read_ctx *rc, struct handle *h, uint32_t idx)
{
	struct window *w = window_of(h);
	const int r = is_tired(h) ? -EINPROGRESS : feed_peek(rc, h, &w->feeds[idx]);

	if (!r)
		merge_push(&w->heap, (struct merge_head){ w->feeds[idx].ts_ms, idx });
	return r == -ENODATA ? 0 : r;
}

static int mark_put(struct handle *h, uint64_t pos)
{
	struct window *w = window_of(h);

	if (ARRAY_RESERVE(w->marks, w->mark_cnt, w->mark_cap, 64))
		return -ENOMEM;
	w->marks[w->mark_cnt++] = pos;
	return 0;
}

static bool full(const struct handle *h, size_t want)
{
	const struct window *w = window_of(h);

	return w->text_start + w->text.len - h->frontier >= want;
}

/*
 * Renders the run of records of one feed that come before everybody else's, until `want` bytes are
 * ahead. 0; in msg one record at a time, and -ENODATA's cousin -ENOMSG where it is empty (and is
 * passed).
 */
static int render_run(struct read_ctx *rc, struct handle *h, struct feed *f, int64_t second,
		      size_t want)
{
	struct window *w = window_of(h);
	int64_t i, stop = f->stop >= 0 ? f->stop : INT64_MAX;
	const struct batch *b;
	struct time_span t;
	int r;

	if (consume_is_timed(h, &t))
		stop = f->run_end;
	r = feed_batch(rc, h, f->part, f->next, &b);
	/* Compaction has removed it since its time was learnt. */
	if (r == -ENODATA || (!r && f->next < b->head.base_offset)) {
		f->has_ts = false;
		return -EINPROGRESS;
	}
	if (r)
		return r;
	for (i = f->next - b->head.base_offset; i < b->head.cnt; i++) {
		const struct record *rec = &b->recs[i];
		uint64_t start = w->text_start + w->text.len;

		if (rec->offset >= stop || rec->timestamp_ms > second || full(h, want))
			break;
		if (h->view.format == VIEW_MSG && (r = mark_put(h, start)))
			return r;
		if (h->view.format != VIEW_BATCH)
			render_record(h, &w->text, f->part, rec);
		else if (!window_put_wire(h, f, b->head.leader_epoch, rec, want))
			return -ENOMEM; /* where nothing is ahead yet */
		f->next = rec->offset + 1;
		f->has_ts = false;
		f->part->records_out++;
		/* A file of one partition counts its bytes at the reply. */
		if (!h->part)
			f->part->bytes_out += w->text_start + w->text.len - start;
		if (h->renderer && is_tired(h))
			break;
		if (h->view.format != VIEW_MSG)
			continue;
		if (w->text_start + w->text.len == start) {
			w->mark_cnt--;
			return -ENOMSG;
		}
		break;
	}
	return buf_err(&w->text);
}

/* Makes at least one and up to about `want` bytes stand ahead. 0, or why nothing does: -EINPROGRESS
 * where it takes longer. */
static int fill(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t want)
{
	struct window *w = window_of(h);
	const struct merge *m = &w->heap;
	int r = (h->is_range ? 0 : window_add_feeds(rc, h)) ?: merge_start(&w->heap, w->feed_cnt);

	w->work += w->feed_cnt / 16;
	for (uint32_t i = 0; !r && !full(h, want) && i < w->feed_cnt; i++)
		r = queue_forward(rc, h, i);
	while (!r && !full(h, want)) {
		uint32_t idx;

		if (!m->cnt) {
			r = -ENODATA;
			break;
		}
		idx = merge_pop(&w->heap);
		w->work++;
		r = render_run(rc, h, &w->feeds[idx],
			       m->cnt ? m->v[0].ts_ms - (m->v[0].idx < idx) : INT64_MAX, want);
		if (r || full(h, want) || h->view.format == VIEW_MSG)
			break;
		r = queue_forward(rc, h, idx);
	}
	wire_end(&w->wire);
	if (w->text.err) {
		w->text.err = 0;
		return -ENOMEM;
	}
	return full(h, 1) ? 0 : r;
}

int window_fill(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t want)
{
	work_begin(h);
	return fill(rc, fs, h, want);
}

/* Forgets what lies more than a window behind. */
static void cut_window(struct handle *h)
{
	struct window *w = window_of(h);
	size_t given = (size_t)(h->frontier - w->text_start), cut, i = 0;

	if (given < WINDOW_CUT)
		return;
	cut = given - STREAM_WINDOW_BYTES;
	if (h->view.format == VIEW_MSG) {
		while (i + 1 < w->mark_cnt && w->marks[i + 1] <= w->text_start + cut)
			i++;
		cut = (size_t)(w->marks[i] - w->text_start);
		memmove(w->marks, w->marks + i, (w->mark_cnt - i) * sizeof(*w->marks));
		w->mark_cnt -= i;
	}
	buf_consume(&w->text, cut);
	w->text_start += cut;
}

/* The record that begins at off; -ESPIPE where none does. */
static int msg_len(const struct handle *h, uint64_t off, size_t *ret_len)
{
	const struct window *w = window_of(h);
	const size_t lo = ARRAY_SEARCH(i, 0, w->mark_cnt, w->marks[i] < off);
	uint64_t end;

	if (lo == w->mark_cnt || w->marks[lo] != off)
		return -ESPIPE;
	end = lo + 1 < w->mark_cnt ? w->marks[lo + 1] : w->text_start + w->text.len;
	*ret_len = (size_t)(end - off);
	return 0;
}

/* The answer's bytes, or the errno. */
static int select_bytes(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t size,
			uint64_t off, size_t *ret_len)
{
	struct window *w = window_of(h);
	bool whole = h->view.format == VIEW_MSG || h->view.format == VIEW_BATCH;
	uint64_t end = w->text_start + w->text.len;
	int r;

	if (off < w->text_start || off > h->frontier)
		return -ESPIPE;
	if (off == h->frontier && off == end) {
		r = find_ends(rc, h);
		if (!r)
			r = fill(rc, fs, h, whole ? size : MAX(size, AHEAD_BYTES));
		if (r == -ENOMSG)
			return -ENODATA;
		if (r)
			return r == -ENODATA ? -ENOMSG : r; /* nothing at hand */
		end = w->text_start + w->text.len;
	}
	*ret_len = (size_t)MIN(end - off, size);
	if (h->view.format != VIEW_MSG)
		return 0;
	r = msg_len(h, off, ret_len);
	if (r)
		return r;
	return *ret_len > size ? -EMSGSIZE : 0;
}

void window_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct window *w = window_of(h);
	uint64_t end = w->text_start + w->text.len;
	size_t len = 0;
	int r;

	rd->size = MIN(rd->size, (size_t)STREAM_ANSWER_MAX);
	work_begin(h);
	r = select_bytes(rd->read, rd->fs, h, rd->size, rd->off, &len);
	if (w->text_start + w->text.len != end)
		window_put(rd->fs, h);
	if (r == -ENOMSG && !window_is_drained(h)) {
		consume_wait(rd);
		return;
	}
	if (r == -ESTALE) {
		consume_fail_stale(rd);
		return;
	}
	if (r && r != -ENOMSG) {
		consume_retry_or_fail(rd, r, sentence(h, r));
		return;
	}
	unpark(rd->fs, rd->p);
	range_on_read(rd->fs, h, rd->size, len);
	relay_put_frontier(rd->fs, h, MAX(h->frontier, rd->off + len));
	throttle_on_read(rd->fs, rd->req, h, len);
	fs_reply_buf(rd->req, w->text.data + (rd->off - w->text_start), len);
	h->frontier = MAX(h->frontier, rd->off + len);
	if (h->part)
		h->part->bytes_out += len;
	cut_window(h);
}

static bool has_records(struct be_partition *part, int64_t from_ts_ms)
{
	return part->is_open && part_view(part)->start < part_view(part)->end &&
	       part_view(part)->max_ts_ms >= from_ts_ms;
}

/* At the frontier of a stream. While it is looked up where the feeds begin, it is where they could.
 */
static bool has_feed(const struct handle *h, struct feed *f)
{
	const struct window *w = window_of(h);
	struct be_partition *part = f->part;

	if (w->finding == FIND_EACH && h->from.kind == POSITION_TIME_MS)
		return has_records(part, h->from.value);
	if (w->finding)
		return has_records(part, INT64_MIN);
	/* A blocking read would wait at a trailing skip. Only the batch format shows one. */
	if (f->next < part_view(part)->end && h->view.format != VIEW_BATCH &&
	    part_has_only_skips(part, f->next))
		f->next = part_view(part)->end;
	return f->stale || f->next < part_view(part)->start ||
	       (f->next < part_view(part)->end &&
		(f->wait_ts_ms < 0 || part_view(part)->max_ts_ms >= f->wait_ts_ms));
}

bool window_ready(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct window *w = window_of(h);

	if (h->key)
		return key_feed_poll(rc, fs, h);
	if (h->frontier < w->text_start + w->text.len || h->is_range)
		return true;
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		if (has_feed(h, &w->feeds[i]))
			return true;
	}
	/* Of partitions that are new to it those have records that somebody has written to. */
	for (uint32_t i = w->feed_cnt; !h->part && i < h->topic->part_cnt; i++) {
		if (has_records(h->topic->parts[i], INT64_MIN))
			return true;
	}
	return false;
}

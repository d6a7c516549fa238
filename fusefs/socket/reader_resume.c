/*
 * The state of a reader; see reader_resume.h. It starts with the file's enum read_mode. A value
 * continues with its time and text, and the values of a prefix with a state of their own. Any other
 * reader continues with the times in its name, the position of its sequential reader, and its range
 * if it has one. Each put_ function defines the layout of its part. A change of the layout needs a
 * new version in thin_state.c.
 */
#include "fusefs/socket/reader_resume.h"

#include "fusefs/keys/key_prefix.h"
#include "fusefs/read/bytes.h"
#include "fusefs/read/range_impl.h"
#include "fusefs/read/window.h"

#include <stdlib.h>

/* A resumed reader can seek back at least this far, as the `read` of a shell does. */
#define BACK_LEN 4096U
/* Sums of a few such numbers do not overflow. */
#define NUMBER_MAX (1LL << 60)

/* Like the cursor's own functions, these keep the first error in the cursor. */
static void require(struct cursor *c, bool is_valid, int err)
{
	if (!is_valid && !c->err)
		c->err = err;
}

static void put_number(struct buf *out, int64_t n)
{
	buf_put_le64(out, (uint64_t)n);
}

static int64_t get_number(struct cursor *c, int64_t min, int64_t max)
{
	const int64_t n = (int64_t)cur_get_le64(c);

	require(c, n >= min && n <= max, -EBADMSG);
	return c->err ? min : n;
}

static uint64_t get_pos(struct cursor *c)
{
	return (uint64_t)get_number(c, 0, NUMBER_MAX);
}

/* An offset that the log must have reached. */
static int64_t get_offset(struct cursor *c, struct be_partition *part)
{
	const int64_t off = get_number(c, 0, NUMBER_MAX);

	require(c, off <= part_view(part)->end, -ESTALE);
	return off;
}

static bool get_flag(struct cursor *c)
{
	const uint8_t flag = cur_get_u8(c);

	require(c, flag <= 1, -EBADMSG);
	return flag;
}

static bool put_text(struct buf *out, const struct buf *text, size_t len, size_t max_len)
{
	if (len > max_len)
		return false;
	buf_put_le32(out, (uint32_t)len);
	if (len)
		buf_put(out, text->data + text->len - len, len);
	return true;
}

static void take_text(struct cursor *c, struct buf *text)
{
	const size_t len = cur_get_le32(c);
	const void *data = cur_get(c, len);

	buf_reset(text);
	if (data)
		buf_put(text, data, len);
	require(c, !buf_err(text), -ENOMEM);
}

/* ---- The partition file, and lines of one partition ---- */

void reader_note_read(struct handle *h, uint64_t pos, struct word data)
{
	if ((h->mode == READ_PLAIN || h->mode == READ_LINES) && pos + data.len == h->frontier)
		bytes_of(h)->torn_pos = data.text[data.len - 1] == '\n' ? 0 : h->frontier;
}

static void put_bytes(const struct handle *h, struct buf *out)
{
	const struct bytes *by = bytes_of(h);
	unsigned end = by->run_cnt, first;

	/* Later runs belong to a read that has failed. */
	while (end && by->runs[end - 1].stream_pos > h->frontier)
		end--;
	first = end ? end - 1 : 0;
	while (first && by->runs[first].stream_pos + BACK_LEN > h->frontier)
		first--;
	put_number(out, h->from.kind);
	put_number(out, h->from.value);
	buf_put_u8(out, by->begun);
	buf_put_u8(out, by->streaming);
	buf_put_u8(out, by->has_met_end);
	buf_put_u8(out, by->resolved);
	buf_put_u8(out, by->stale_due);
	buf_put_u8(out, bytes_is_torn(h, h->frontier));
	buf_put_le64(out, by->end_plain);
	put_number(out, by->end_offset);
	put_number(out, end - first);
	for (unsigned i = first; i < end; i++) {
		buf_put_le64(out, by->runs[i].stream_pos);
		buf_put_le64(out, by->runs[i].plain_pos);
	}
}

static void take_bytes(struct handle *h, struct cursor *c)
{
	struct bytes *by = bytes_of(h);
	int64_t pos = -1;
	unsigned cnt;

	h->from.kind = (enum position_kind)get_number(c, POSITION_NONE, POSITION_TIME_MS);
	h->from.value = get_number(c, h->from.kind == POSITION_TIME_MS ? INT64_MIN : 0, INT64_MAX);
	by->begun = get_flag(c);
	by->streaming = get_flag(c);
	by->has_met_end = get_flag(c);
	by->resolved = get_flag(c);
	by->stale_due = get_flag(c);
	by->torn_pos = get_flag(c) ? h->frontier : 0;
	by->end_plain = get_pos(c);
	by->end_offset = get_offset(c, h->part);
	cnt = (unsigned)get_number(c, 0, BACK_LEN + 1);
	require(c, !cnt || (h->mode == READ_PLAIN ? by->begun : by->resolved), -EBADMSG);
	free(by->runs);
	by->runs = cnt ? calloc(cnt, sizeof(*by->runs)) : NULL;
	by->run_cnt = by->run_cap = by->runs ? cnt : 0;
	require(c, by->run_cnt == cnt, -ENOMEM);
	for (unsigned i = 0; i < by->run_cnt; i++) {
		pos = get_number(c, pos + 1, (int64_t)h->frontier);
		by->runs[i] = (struct run){ (uint64_t)pos, get_pos(c) };
	}
}

/* ---- Windows ---- */

static void put_feed(const struct handle *h, const struct feed *f, struct buf *out)
{
	buf_put_le32(out, f->part->number);
	put_number(out, f->next);
	put_number(out, f->wait_ts_ms);
	buf_put_u8(out, f->stale);
	if (h->key)
		put_number(out, f->quiet_end);
	if (h->is_range)
		put_number(out, f->stop);
	if (window_of(h)->finding) {
		put_number(out, f->end);
		put_number(out, f->back);
	}
}

/* The next record, and its run in a time span, are looked up again. */
static void take_feed(const struct handle *h, struct feed *f, struct cursor *c)
{
	*f = (struct feed){ .part = f->part, .stop = -1 };
	require(c, cur_get_le32(c) == f->part->number, -ESTALE);
	f->next = get_number(c, 0, INT64_MAX);
	f->wait_ts_ms = (int64_t)cur_get_le64(c);
	f->stale = get_flag(c);
	if (h->key)
		f->quiet_end = get_number(c, 0, INT64_MAX);
	if (h->is_range)
		f->stop = get_offset(c, f->part);
	if (window_of(h)->finding) {
		f->end = get_offset(c, f->part);
		f->back = get_offset(c, f->part);
	}
}

/* The length is rounded up, so that short reads of a long text rarely change the state. */
static size_t len_to_keep(const struct handle *h, size_t max_len)
{
	const struct window *w = window_of(h);
	const size_t unread = (size_t)(w->text_start + w->text.len - h->frontier);
	size_t len = BACK_LEN;

	if (h->view.format == VIEW_MSG)
		return unread;
	while (len < unread + BACK_LEN)
		len += MIN(len, max_len / 16);
	return MIN(len, w->text.len);
}

static bool put_window(const struct handle *h, size_t max_len, struct buf *out)
{
	const struct window *w = window_of(h);
	const size_t len = len_to_keep(h, max_len);

	put_number(out, w->finding);
	put_number(out, w->finding ? w->find_left : 0);
	put_number(out, w->feed_cnt);
	for (unsigned i = 0; i < w->feed_cnt; i++)
		put_feed(h, &w->feeds[i], out);
	buf_put_le64(out, w->text_start + w->text.len - len);
	return put_text(out, &w->text, len, max_len);
}

static void take_window(struct handle *h, struct cursor *c)
{
	struct window *w = window_of(h);
	unsigned cnt;

	h->from = h->view.from;
	w->finding = get_number(c, FIND_DONE, FIND_FROM);
	w->find_left = get_number(c, 0, INT64_MAX);
	require(c, w->finding != FIND_STOP || h->is_range, -EBADMSG);
	cnt = (unsigned)get_number(c, 1, PARTITION_CNT_MAX);
	require(c, cnt <= w->feed_cnt, -ESTALE);
	/* window_add_feeds() adds the partitions that the topic has gained. */
	w->feed_cnt = MIN(cnt, w->feed_cnt);
	for (unsigned i = 0; i < w->feed_cnt; i++)
		take_feed(h, &w->feeds[i], c);
	w->text_start = (uint64_t)get_number(c, 0, (int64_t)h->frontier);
	take_text(c, &w->text);
	require(c, h->frontier <= w->text_start + w->text.len, -EBADMSG);
	if (h->view.format != VIEW_MSG || !w->text.len)
		return;
	require(c, w->text_start == h->frontier, -EBADMSG);
	w->marks = malloc(sizeof(*w->marks));
	require(c, w->marks, -ENOMEM);
	if (w->marks) {
		w->marks[0] = w->text_start;
		w->mark_cnt = w->mark_cap = 1;
	}
}

/* ---- Ranges ---- */

static void put_range(const struct range *r, struct buf *out)
{
	const struct range_state *s = &r->s;

	put_number(out, s->part_cnt);
	buf_put_u8(out, s->phase == RANGE_SEQUENTIAL);
	buf_put_u8(out, s->has_ends);
	buf_put_u8(out, s->has_size);
	buf_put_u8(out, s->is_active);
	buf_put_u8(out, s->is_stale);
	buf_put_u8(out, s->is_dense);
	buf_put_u8(out, s->is_lost);
	buf_put_u8(out, s->has_met_end);
	buf_put_u8(out, s->is_tail);
	buf_put_u8(out, s->is_following);
	buf_put_le64(out, s->size);
	buf_put_le64(out, s->hash);
	buf_put_le64(out, s->records);
	buf_put_le64(out, s->schemas);
	buf_put_le64(out, s->base_pos);
	buf_put_le64(out, s->is_following ? 0 : r->read_end);
	buf_put_le64(out, r->batch_pos);
	for (uint32_t i = 0; s->has_ends && i < s->part_cnt; i++) {
		put_number(out, r->stop[i]);
		put_number(out, r->first[i]);
	}
}

static void take_range_state(const struct handle *h, struct cursor *c)
{
	struct range *r = h->range;
	struct range_state *s = &r->s;

	/* The index is rebuilt when it is needed, and must then give the same size and hash. */
	s->phase = get_flag(c) ? RANGE_SEQUENTIAL : RANGE_NEW;
	s->has_ends = get_flag(c);
	s->has_size = get_flag(c);
	s->is_active = get_flag(c);
	s->is_stale = get_flag(c);
	s->is_dense = get_flag(c);
	s->is_lost = get_flag(c);
	s->has_met_end = get_flag(c);
	s->is_tail = get_flag(c);
	s->is_following = get_flag(c);
	s->size = get_pos(c);
	s->hash = cur_get_le64(c);
	s->records = cur_get_le64(c);
	/* Each replica compacts by itself, so an equal count would not mean equal records. */
	if (topic_may_have_gaps(h->topic))
		s->records = 0;
	s->schemas = cur_get_le64(c);
	s->base_pos = get_pos(c);
	r->read_end = get_pos(c);
	r->batch_pos = get_pos(c);
	for (uint32_t i = 0; s->has_ends && i < s->part_cnt; i++) {
		r->stop[i] = get_offset(c, range_part(h, i));
		r->first[i] = get_number(c, 0, r->stop[i]);
	}
	require(c, !s->is_dense || (h->view.format == VIEW_LINES && !h->key), -EBADMSG);
	require(c, s->has_size || !(s->is_active || s->is_following), -EBADMSG);
}

static void take_range(struct fs *fs, struct handle *h, struct cursor *c, int32_t tid)
{
	const bool is_window = h->mode == READ_WINDOW;
	const uint32_t feed_cnt = is_window ? window_of(h)->feed_cnt : 1;
	const uint32_t cnt = (uint32_t)get_number(c, 1, feed_cnt);

	range_close(fs, h);
	require(c, !range_open(h, cnt, tid), -ENOMEM);
	if (c->err)
		return;
	h->range->is_untrusted = true;
	take_range_state(h, c);
	/* Only a followed file has partitions that its range lacks. */
	require(c,
		h->range->s.is_following ? is_window && h->view.format != VIEW_BATCH
					 : cnt == feed_cnt,
		-EBADMSG);
	if (is_window && !c->err)
		range_follow_open(fs, h, tid);
}

/* ---- All readers ---- */

bool reader_put_state(const struct handle *h, size_t max_len, struct buf *out)
{
	buf_put_u8(out, (uint8_t)h->mode);
	if (h->mode == READ_PREFIX) {
		key_prefix_put_state(h, out);
		return out->len <= max_len;
	}
	if (h->mode == READ_VALUE) {
		const struct buf *text = h->priv;

		put_number(out, h->node->value.time_ms);
		return put_text(out, text, text->len, max_len) && out->len <= max_len;
	}
	put_number(out, h->view.from.value);
	put_number(out, h->view.to.value);
	put_number(out, h->met_end);
	buf_put_u8(out, h->is_beyond);
	if (h->mode == READ_PLAIN || h->mode == READ_LINES)
		put_bytes(h, out);
	else if (h->mode != READ_WINDOW || !put_window(h, max_len, out))
		return false;
	if (h->range)
		put_range(h->range, out);
	return out->len <= max_len;
}

/* Each open of a time span in lines chooses between two readers. */
static int change_mode(struct fs *fs, struct handle *h, uint8_t mode)
{
	struct time_span span;
	struct window *w;

	if ((mode != READ_LINES && mode != READ_WINDOW) || !consume_is_timed(h, &span) ||
	    file_ops_choose(h, false) != &lines_file_ops)
		return -EBADMSG;
	h->mode = mode;
	if (mode == READ_LINES) {
		handle_set_ops(fs, h, &lines_file_ops, calloc(1, sizeof(struct bytes)));
		return h->priv ? 0 : -ENOMEM;
	}
	w = calloc(1, sizeof(*w));
	handle_set_ops(fs, h, &window_file_ops, w);
	if (w)
		w->feeds = calloc(1, sizeof(*w->feeds));
	if (!w || !w->feeds)
		return -ENOMEM;
	w->feeds[w->feed_cnt++].part = h->part;
	return 0;
}

/* An age, as in `@-5m`, keeps the time that the first open gave it. */
static void take_time(struct cursor *c, struct position *p)
{
	const int64_t value = (int64_t)cur_get_le64(c);

	if (p->kind == POSITION_TIME_MS)
		p->value = value;
	require(c, p->value == value, -EBADMSG);
}

int reader_take_state(struct fs *fs, struct handle *h, struct cursor *state, uint64_t frontier)
{
	const int32_t tid = h->range ? h->range->tid : 0;
	const uint8_t mode = cur_get_u8(state);
	const int r = mode == h->mode ? 0 : change_mode(fs, h, mode);

	if (r || frontier > NUMBER_MAX)
		return r ?: -EBADMSG;
	if (mode == READ_PREFIX)
		return key_prefix_take_state(h, state, frontier);
	if (mode == READ_VALUE) {
		struct buf *text = h->priv;

		h->node->value.time_ms = (int64_t)cur_get_le64(state);
		take_text(state, text);
		h->node->value.size = h->reader.least_size = text->len;
		return state->err;
	}
	h->frontier = frontier;
	h->reader.has_read = frontier;
	take_time(state, &h->view.from);
	take_time(state, &h->view.to);
	h->met_end = get_number(state, 0, NUMBER_MAX);
	h->is_beyond = get_flag(state);
	if (mode == READ_WINDOW)
		take_window(h, state);
	else
		take_bytes(h, state);
	if (range_can_have_size(&h->view))
		take_range(fs, h, state, tid);
	return state->err;
}

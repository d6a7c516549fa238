/*
 * What an open file remembers of a write that was refused for its bytes.
 *
 * Buffered writers (of Python, Java, Rust) keep what was refused and send it again with new lines
 * behind it, for ever. So a refusal is told once. What begins with the same bytes later is a
 * repetition: its bad lines are left out, and all others are stored. Which lines are bad is looked
 * up again, so nothing needs to be kept but where the last one ends and the hash of what lies
 * before; how the write is cut behind that does not matter.
 *
 * Who sends only bad lines again, and nothing behind them, may be no buffer but a loop that takes
 * an answer without an error for a stored record: that is refused anew. A buffer that is full of
 * them looks the same, and would be stuck, so this has an end (AGAIN_MAX).
 *
 * Others give up what was refused (C's stdio), and what follows may begin within a line:
 *
 *   the refused write       the next one             its first line
 *   ended with a newline    is something else        is a line
 *   ended within a line     is something else        is the rest of that one: refused, and told
 *   any                     repeats it               was told already: left out where it was bad
 *   any                     repeats its begin only   is tried anew (line by line, say)
 *
 * A kept tail whose line is bad is dropped at once, and its rest counts as bad with it
 * (MIND_FIRST).
 *
 * The kernel splits a long write. Where a later piece is refused, the program is told how much was
 * written and not the errno; then the next write begins with that piece, and is refused once more.
 *
 * What passes by itself (a full disk, too few replicas) leaves nothing here: the same bytes are
 * simply tried again.
 */
#include "fusefs/write/produce.h"

#include "base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The begin of a refused write is known by its first line, of a long one by so many bytes. */
#define BEGIN_LEN 64U

/* More than loops try, and few enough for a program that logs into a full buffer. */
#define AGAIN_MAX 8U

/* One line of a write. */
struct line {
	const char *data;
	size_t pos, len;
	bool is_whole; /* its newline is there */
};

static bool line_next(const char *data, size_t len, struct line *l)
{
	const char *nl;

	l->pos += l->data ? l->len + l->is_whole : 0;
	if (l->pos >= len)
		return false;
	l->data = data + l->pos;
	nl = memchr(l->data, '\n', len - l->pos);
	l->is_whole = nl != NULL;
	l->len = nl ? (size_t)(nl - l->data) : len - l->pos;
	return true;
}

static size_t line_end(const struct line *l)
{
	return l->pos + l->len + l->is_whole;
}

/* 0, or why this line can never be stored; of a begin only its length tells. */
static int judge(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_whole,
		 struct be_why *why)
{
	if (len > produce_line_max(h)) {
		snprintf(why->text, sizeof(why->text),
			 "%zu bytes%s are more than max.message.bytes (%u)%s", len,
			 is_whole ? "" : " without a newline", h->topic->max_message_bytes,
			 h->kind == NODE_KEY ? ", which includes the key" : "");
		return -EMSGSIZE;
	}
	if (!is_whole)
		return 0;
	if (h->kind == NODE_KEY || h->view.format != VIEW_JSON)
		return part_check_value(h->topic, data, len, why);
	return batch_check_json(fs, h, data, len, why);
}

/* The same of the first line of a write, whose begin may be kept. */
static int judge_first(struct fs *fs, struct handle *h, const struct line *l, struct be_why *why)
{
	struct buf whole;
	int r;

	if (!producer_of(h)->tail.len)
		return judge(fs, h, l->data, l->len, l->is_whole, why);
	buf_init(&whole);
	buf_put(&whole, producer_of(h)->tail.data, producer_of(h)->tail.len);
	buf_put(&whole, l->data, l->len);
	r = buf_err(&whole);
	if (!r)
		r = judge(fs, h, (const char *)whole.data, whole.len, l->is_whole, why);
	buf_fini(&whole);
	return r;
}

static bool begins_with(const char *data, size_t len, size_t begin_len, uint64_t hash)
{
	return len >= begin_len && hash_xxh3(data, begin_len) == hash;
}

void refused_keep_why(struct handle *h, const struct be_why *why)
{
	struct refused *m = &producer_of(h)->refused;

	free(m->why);
	m->why = strdup(why->text);
}

void refused_forget(struct handle *h)
{
	struct refused *m = &producer_of(h)->refused;

	free(m->why);
	*m = (struct refused){ 0 };
}

/* What was bad in a write. */
struct fault {
	int err;
	struct be_why why; /* of the first one that is new */
	uint64_t line_idx, more_cnt;
	size_t end; /* behind the last one; 0: there is none */
	bool is_first;
};

/* Looks for what is bad in all of a write. Before `told` it is known. is_rest: the first line is
 * the rest of one that was refused. */
static int find_faults(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		       size_t told, struct fault *ret)
{
	struct line l = { 0 };

	*ret = (struct fault){ 0 };
	for (uint64_t i = 0; line_next(data, len, &l); i++) {
		struct be_why why = { .text = "the start of this line was already rejected" };
		int r = !i && is_rest ? producer_of(h)->refused.err
			: !i	      ? judge_first(fs, h, &l, &why)
				      : judge(fs, h, l.data, l.len, l.is_whole, &why);

		if (r == -ENOMEM)
			return r;
		if (!r)
			continue;
		ret->is_first = ret->is_first || !i;
		/* By then it is too long, wherever the next write is cut. */
		ret->end = l.is_whole ? line_end(&l) : l.pos + MIN(l.len, produce_line_max(h) + 1);
		if (l.pos < told)
			continue;
		if (ret->err) {
			ret->more_cnt++;
			continue;
		}
		ret->err = r;
		ret->why = why;
		ret->line_idx = i;
	}
	return 0;
}

void refused_tell(const struct handle *h, uint64_t line_idx, uint64_t more_cnt, struct be_why *why)
{
	const struct producer *pr = producer_of(h);
	unsigned long long stored = pr->line_cnt - pr->left_cnt, more = more_cnt;
	const struct be_why cause = *why;
	char before[100] = "", others[60] = "";

	if (stored)
		snprintf(before, sizeof(before), " (records stored before: %llu, up to line %llu)",
			 stored, (unsigned long long)pr->line_cnt);
	if (more)
		snprintf(others, sizeof(others), " and %llu more of this write", more);
	snprintf(why->text, sizeof(why->text), "line %llu written here%s%s: %.*s",
		 (unsigned long long)(pr->line_cnt + line_idx + 1), others, before,
		 (int)sizeof(why->text) - 190, cause.text);
}

/* Remembers a write that was refused, and says why. Returns the errno. */
static int refuse(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		  size_t told, int err, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct refused *m = &pr->refused;
	bool was_piece = m->minds & MIND_PIECE;
	unsigned minds = MIND_REPEAT;
	const char *first;
	struct fault f;
	int r = find_faults(fs, h, data, len, is_rest, told, &f);

	if (r)
		return r;
	if (!f.end)
		return err;
	if (f.err) {
		*why = f.why;
		refused_tell(h, f.line_idx, f.more_cnt, why);
	}
	if (f.is_first && (is_rest || pr->tail.len)) {
		minds |= MIND_FIRST;
		buf_reset(&pr->tail);
	}
	m->minds =
		minds | (was_piece ? MIND_UNTOLD : 0) | (data[len - 1] != '\n' ? MIND_WITHIN : 0);
	m->err = f.err ? f.err : err;
	m->line_cnt = hash_newline_cnt(data, len);
	m->all_len = len;
	m->again_cnt = 0;
	m->len = f.end;
	m->hash = hash_xxh3(data, m->len);
	first = memchr(data, '\n', MIN(len, BEGIN_LEN));
	m->begin_len = first ? (size_t)(first - data) + 1 : MIN(len, BEGIN_LEN);
	m->begin_hash = hash_xxh3(data, m->begin_len);
	refused_keep_why(h, why);
	return m->err;
}

/* Copies a write without what is bad before `told`. */
static int leave_out(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		     size_t told, struct buf *out, uint64_t *ret_cnt, bool *ret_within)
{
	struct line l = { 0 };

	while (line_next(data, len, &l)) {
		struct be_why why;
		int r = 0;

		if (!l.pos && is_rest)
			r = -EINVAL;
		else if (l.pos >= told)
			break;
		else if (l.pos ||
			 !producer_of(h)->tail.len) /* With a tail it was found to be good. */
			r = judge(fs, h, l.data, l.len, l.is_whole, &why);
		if (r == -ENOMEM)
			return r;
		if (!r) {
			buf_put(out, l.data, line_end(&l) - l.pos);
			continue;
		}
		*ret_cnt += l.is_whole;
		*ret_within = !l.is_whole;
	}
	if (l.pos < len)
		buf_put(out, data + l.pos, len - l.pos);
	return buf_err(out);
}

/* What was refused is refused once more. */
static int refuse_again(struct handle *h, struct be_why *why)
{
	const struct refused *m = &producer_of(h)->refused;

	snprintf(why->text, sizeof(why->text), "%s",
		 m->why ? m->why : "this data was already rejected");
	return m->err;
}

/* A repetition, or what goes on with a line that is left out. */
static int write_rest(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		      size_t told, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct refused *m = &pr->refused;
	uint64_t left_cnt = 0;
	bool is_within = false;
	struct buf out;
	int r, err;

	buf_init(&out);
	r = leave_out(fs, h, data, len, is_rest, told, &out, &left_cnt, &is_within);
	if (!r && !out.len && len <= m->all_len && m->again_cnt++ < AGAIN_MAX) {
		buf_fini(&out);
		return refuse_again(h, why);
	}
	if (!r && out.len)
		r = produce_text(fs, h, (const char *)out.data, out.len, why);
	buf_fini(&out);
	if (produce_is_for_bytes(r))
		return refuse(fs, h, data, len, is_rest, told, r, why);
	if (r)
		return r;
	pr->line_cnt += left_cnt;
	pr->left_cnt += left_cnt;
	err = m->err;
	refused_forget(h);
	m->err = err;
	m->minds = (is_within ? MIND_PASS : 0) | (len >= ATOMIC_WRITE_MAX ? MIND_PIECE : 0);
	return 0;
}

/* A write while something is remembered. */
static int write_minding(struct fs *fs, struct handle *h, const char *data, size_t len,
			 struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct refused *m = &pr->refused;
	bool begins, repeats, is_rest;

	if (m->minds & MIND_PASS)
		return write_rest(fs, h, data, len, true, 1, why);
	begins = begins_with(data, len, m->begin_len, m->begin_hash);
	repeats = begins && begins_with(data, len, m->len, m->hash);
	if (repeats && m->minds & MIND_UNTOLD) {
		m->minds &= ~(unsigned)MIND_UNTOLD;
		return refuse_again(h, why);
	}
	is_rest = m->minds & (begins ? MIND_FIRST : MIND_WITHIN);
	if (repeats)
		return write_rest(fs, h, data, len, is_rest, m->len, why);
	if (!begins) { /* It was given up, and with it the rest of a kept tail. */
		buf_reset(&pr->tail);
		pr->line_cnt += m->line_cnt;
		pr->left_cnt += m->line_cnt;
	}
	if (is_rest)
		return refuse(fs, h, data, len, true, 0, m->err, why);
	m->minds = 0;
	return refused_write(fs, h, data, len, why);
}

int refused_write(struct fs *fs, struct handle *h, const char *data, size_t len, struct be_why *why)
{
	struct refused *m = &producer_of(h)->refused;
	int r;

	if (m->minds & ~(unsigned)MIND_PIECE)
		return write_minding(fs, h, data, len, why);
	r = produce_text(fs, h, data, len, why);
	if (produce_is_for_bytes(r))
		return refuse(fs, h, data, len, false, 0, r, why);
	if (!r)
		m->minds = len >= ATOMIC_WRITE_MAX ? MIND_PIECE : 0;
	return r;
}

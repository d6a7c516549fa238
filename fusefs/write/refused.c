/*
 * Handles the writes that follow a write that was rejected for its content.
 *
 * A file without O_APPEND accepts no more writes. Copiers take EINVAL from sendfile() or splice()
 * for "unsupported" and send the same bytes with write(), which looks exactly like a retry. The
 * kernel allows neither call with O_APPEND, so such a file may continue as described below. Its
 * next fsync() and its close() then fail.
 *
 * Buffered writers (in Python, Java and Rust) keep the rejected data and resend it forever,
 * followed by new lines. A bad line is therefore reported only once. A later write that starts with
 * the same bytes is a retry: its bad lines are skipped and the others are stored. The bad lines are
 * found again by validation, so the only state needed is the end of the last bad line and a hash of
 * the data before it. It does not matter how the data after that point is split.
 *
 * A client that resends only bad lines may instead be a retry loop, which would take success to
 * mean that the record is stored. Such a write is rejected again. A buffer full of bad lines looks
 * the same and would be stuck, so this happens at most AGAIN_MAX times.
 *
 * Other writers, such as C's stdio, discard the rejected data, and their next write may start in
 * the middle of a line:
 *
 *   the rejected write     the next write          its first line
 *   ended with a newline   is different            is a new line
 *   ended inside a line    is different            continues that line: rejected and reported
 *   any                    repeats it              was reported: skipped if it was bad
 *   any                    repeats only its start  is validated again (a line-by-line retry)
 *
 * A tail whose line is bad is dropped at once, and the rest of that line is bad too (MIND_FIRST).
 *
 * The kernel splits a long write. If a later piece is rejected, the program sees a short write and
 * no errno. Its next write starts with that piece, and is rejected once more.
 *
 * Transient errors, such as a full disk or too few replicas, leave no state here. The client simply
 * retries the same bytes.
 */
#include "fusefs/write/produce.h"
#include "lib/base/line_error.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The start of a rejected write is identified by its first line, up to this many bytes. */
#define BEGIN_LEN 64U

/* More than a typical retry loop attempts, yet few enough for a logger with a full buffer. */
#define AGAIN_MAX 8U

/* One line of a write. */
struct line {
	const char *data;
	size_t pos, len;
	bool is_whole; /* it ends in a newline */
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

/* Returns 0, or the reason why the line can never be stored. An incomplete line is checked only for
 * its length. */
static int check_line(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_whole,
		      struct be_why *why)
{
	if (len > produce_line_max(h))
		return why_fail(why, -EMSGSIZE,
				"%zu bytes%s are more than max.message.bytes (%u)%s", len,
				is_whole ? "" : " without a newline", h->topic->max_message_bytes,
				produce_takes_keyed_lines(h) ? ", which includes the key"
				: h->kind == NODE_DELAY	     ? ", which includes the header"
							     : "");
	if (!is_whole)
		return 0;
	if (h->kind == NODE_KEY || !view_is_json(h->view.format))
		return part_check_value(h->topic, data, len, why);
	return batch_check_json(fs, h, data, len, why);
}

/* check_line() for the first line of a write, which may continue the tail. */
static int check_first_line(struct fs *fs, struct handle *h, const struct line *l,
			    struct be_why *why)
{
	struct buf whole = { 0 };
	int r;

	if (!producer_of(h)->tail.len)
		return check_line(fs, h, l->data, l->len, l->is_whole, why);
	buf_put(&whole, producer_of(h)->tail.data, producer_of(h)->tail.len);
	buf_put(&whole, l->data, l->len);
	r = buf_err(&whole);
	if (!r)
		r = check_line(fs, h, (const char *)whole.data, whole.len, l->is_whole, why);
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

void refused_expect(struct handle *h, unsigned minds, const char *cause)
{
	refused_forget(h);
	producer_of(h)->refused = (struct refused){
		.minds = minds, .err = -EINVAL, .begin_len = SIZE_MAX, .why = strdup(cause)
	};
}

/* A summary of the bad lines in a write. */
struct fault {
	int err;
	struct be_why why; /* for the first bad line that was not reported yet */
	uint64_t line_idx, more_cnt;
	size_t end; /* the end of the last bad line; 0: there is none */
	bool is_first;
};

/* Finds all bad lines in a write. Those before byte `reported` were already reported. is_rest means
 * that the first line continues a rejected line. */
static int find_faults(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		       size_t reported, struct fault *ret)
{
	struct line l = { 0 };

	*ret = (struct fault){ 0 };
	for (uint64_t i = 0; line_next(data, len, &l); i++) {
		struct be_why why = { .text = "the start of this line was already rejected" };
		int r = !i && is_rest ? producer_of(h)->refused.err
			: !i	      ? check_first_line(fs, h, &l, &why)
				      : check_line(fs, h, l.data, l.len, l.is_whole, &why);

		if (r == -ENOMEM)
			return r;
		if (!r)
			continue;
		ret->is_first = ret->is_first || !i;
		/* At this length the line is too long, however the next write is split. */
		ret->end = l.is_whole ? line_end(&l) : l.pos + MIN(l.len, produce_line_max(h) + 1);
		if (l.pos < reported)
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
		snprintf(before, sizeof(before), LINE_ERROR_STORED, stored,
			 (unsigned long long)pr->line_cnt);
	if (more)
		snprintf(others, sizeof(others), LINE_ERROR_MORE, more);
	snprintf(why->text, sizeof(why->text), LINE_ERROR_AT "%s%s: %.*s",
		 (unsigned long long)(pr->line_cnt + line_idx + 1), others, before,
		 (int)sizeof(why->text) - 190, cause.text);
}

/* Remembers a rejected write and fills in why. Returns the errno. */
static int refuse(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		  size_t reported, int err, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct refused *m = &pr->refused;
	bool was_piece = m->minds & MIND_PIECE;
	unsigned minds = MIND_REPEAT;
	const char *first;
	struct fault f;
	int r = find_faults(fs, h, data, len, is_rest, reported, &f);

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
		produce_clear_tail(pr);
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

/* Copies a write to out, without the bad lines before byte `reported`. */
static int copy_good_lines(struct fs *fs, struct handle *h, const char *data, size_t len,
			   bool is_rest, size_t reported, struct buf *out, uint64_t *ret_cnt,
			   bool *ret_within)
{
	struct line l = { 0 };

	while (line_next(data, len, &l)) {
		struct be_why why;
		int r = 0;

		if (!l.pos && is_rest)
			r = -EINVAL;
		else if (l.pos >= reported)
			break;
		else if (l.pos ||
			 !producer_of(h)->tail.len) /* a line with a tail is known to be good */
			r = check_line(fs, h, l.data, l.len, l.is_whole, &why);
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

/* Repeats the last rejection. */
static int refuse_again(struct handle *h, struct be_why *why)
{
	const struct refused *m = &producer_of(h)->refused;

	return why_fail(why, m->err, "%s", m->why ? m->why : "this data was already rejected");
}

/* Handles a retry, or a write that continues a skipped line. */
static int write_rest(struct fs *fs, struct handle *h, const char *data, size_t len, bool is_rest,
		      size_t reported, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	struct refused *m = &pr->refused;
	uint64_t left_cnt = 0;
	bool is_within = false;
	struct buf out = { 0 };
	int r, err;

	r = copy_good_lines(fs, h, data, len, is_rest, reported, &out, &left_cnt, &is_within);
	if (!r && !out.len && len <= m->all_len && m->again_cnt++ < AGAIN_MAX) {
		buf_fini(&out);
		return refuse_again(h, why);
	}
	if (!r && out.len)
		r = produce_text(fs, h, (const char *)out.data, out.len, why);
	buf_fini(&out);
	if (produce_is_for_bytes(r))
		return refuse(fs, h, data, len, is_rest, reported, r, why);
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

/* Handles a write that follows a rejected write or a partly skipped line. */
static int write_after_rejection(struct fs *fs, struct handle *h, const char *data, size_t len,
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
	if (!begins) { /* the client discarded the data, including the rest of the tail */
		produce_clear_tail(pr);
		pr->line_cnt += m->line_cnt;
		pr->left_cnt += m->line_cnt;
	}
	if (is_rest)
		return refuse(fs, h, data, len, true, 0, m->err, why);
	m->minds = 0;
	return refused_write(fs, h, data, len, why);
}

static int continue_after_rejection(struct fs *fs, struct handle *h, const char *data, size_t len,
				    struct be_why *why)
{
	const struct refused *m = &producer_of(h)->refused;
	int r;

	if (!producer_of(h)->appends)
		return why_fail(why, m->err, LINE_ERROR_REOPEN "%s%s", m->why ? ": " : "",
				m->why ?: "");
	r = write_after_rejection(fs, h, data, len, why);
	/* In a transaction, it is the commit that fails. */
	if (!r && !h->transaction)
		h->marks.fails_sync = h->marks.fails_close = true;
	return r;
}

int refused_write(struct fs *fs, struct handle *h, const char *data, size_t len, struct be_why *why)
{
	struct refused *m = &producer_of(h)->refused;
	int r;

	if (m->minds & ~(unsigned)MIND_PIECE)
		return continue_after_rejection(fs, h, data, len, why);
	r = produce_text(fs, h, data, len, why);
	if (produce_is_for_bytes(r))
		return refuse(fs, h, data, len, false, 0, r, why);
	if (!r)
		m->minds = len >= ATOMIC_WRITE_MAX ? MIND_PIECE : 0;
	return r;
}

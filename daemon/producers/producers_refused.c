/*
 * Lines of producers that can never be stored: too long, no JSON, or without a place in the schema.
 *
 * A write with such lines is refused, whole, and told why. When the same bytes come again, with or
 * without more behind them, what was bad is passed over: it counts in the position, and is no
 * record. So who asks for the size and goes on from there is not held up for ever. In the record
 * stands up to where that has come, before it is answered.
 */
#include "daemon/producers/producers_impl.h"

#include "base/hash.h"

#include <errno.h>
#include <stdio.h>

static size_t line_max(const struct producer *p)
{
	size_t max = p->topic->max_message_bytes;

	/* The record counts, not how it is spelled: that is only bounded. */
	return p->is_json ? MIN(8 * max + 64 * KIB, (size_t)MESSAGE_MAX_LIMIT) : max;
}

/* Whether a line is too long, or the begin of one. */
static bool has_long(const struct producer *p, const char *data, size_t len)
{
	size_t kept = p->tail.len, max = line_max(p), pos = 0;

	while (kept + len - pos > max) {
		const char *nl = memchr(data + pos, '\n', len - pos);
		size_t line = nl ? (size_t)(nl - data) - pos : len - pos;

		if (kept + line > max)
			return true;
		if (!nl)
			break;
		kept = 0;
		pos += line + 1;
	}
	return false;
}

/* 0, or why this line can never be stored; of a begin only its length tells. */
static int judge(struct producers *all, const struct producer *p, const char *line, size_t len,
		 struct be_why *why)
{
	bool is_whole = line[len - 1] == '\n';

	if (len - is_whole > line_max(p))
		return -EMSGSIZE;
	if (!is_whole)
		return 0;
	return p->is_json ? producers_check_json(all, p, line, len, why)
			  : part_check_value(p->topic, line, len - 1, why);
}

/* The same of the first one of a write, whose begin may have come. */
static int judge_first(struct producers *all, const struct producer *p, const char *line,
		       size_t len, struct be_why *why)
{
	struct buf whole;
	int r;

	buf_init(&whole);
	buf_put(&whole, p->tail.data, p->tail.len);
	buf_put(&whole, line, len);
	r = buf_err(&whole);
	if (!r)
		r = judge(all, p, (const char *)whole.data, whole.len, why);
	buf_fini(&whole);
	return r;
}

/* From `from` on, the begin of the first line that is bad, or (!is_bad) of the first that is not;
 * len: there is none. -EBADMSG: of the line there nobody knows, since to check those before it took
 * too long. */
static int find_line(struct producers *all, const struct producer *p, const char *data, size_t len,
		     size_t from, bool is_bad, size_t *ret)
{
	while (from < len) {
		const char *nl = memchr(data + from, '\n', len - from);
		size_t line = nl ? (size_t)(nl - data) + 1 - from : len - from;
		struct be_why why;
		int r = from || !p->tail.len ? judge(all, p, data + from, line, &why)
					     : judge_first(all, p, data, line, &why);

		if (r == -ENOMEM)
			return r;
		if (r == -EBADMSG && all->host->ops->schemas_are_short(all->host)) {
			*ret = from;
			return r;
		}
		if (!r == !is_bad)
			break;
		from += line;
	}
	*ret = from;
	return 0;
}

int producers_next_lines(struct producers *all, struct producer *p, const char *data, size_t len,
			 size_t *ret_len, bool *ret_passes, struct be_why *why)
{
	size_t told;
	int r;

	*ret_passes = producers_is_passing(p);
	*ret_len = len;
	if (*ret_passes) {
		const char *nl = memchr(data, '\n', len);

		*ret_len = nl ? (size_t)(nl - data) + 1 : len;
		return 0;
	}
	r = p->is_json ? 0 : produce_check_keyless(p->topic, why);
	if (r)
		return r;
	told = producer_told(&p->refused, p->s.at.pos + p->tail.len, data, len);
	if (told) {
		r = find_line(all, p, data, told, 0, true, ret_len);
		*ret_passes = !r && !*ret_len;
		if (*ret_passes)
			r = find_line(all, p, data, told, 0, false, ret_len);
		return r == -EBADMSG && *ret_len ? 0 : r;
	}
	if (!has_long(p, data, len))
		return 0;
	snprintf(why->text, sizeof(why->text), "a line is longer than max.message.bytes, %u",
		 p->topic->max_message_bytes);
	return -EMSGSIZE;
}

/* ---- Passing over ---- */

static const char *passing_mark(const struct producer *p)
{
	return p->is_json ? PRODUCER_PASSING_JSON : PRODUCER_PASSING;
}

bool producers_is_passing(const struct producer *p)
{
	const char *mark = passing_mark(p);

	return p->tail.len == strlen(mark) && !memcmp(p->tail.data, mark, p->tail.len);
}

int producers_pass(struct producers *all, struct producer *p, const char *data, size_t len)
{
	const char *mark = data[len - 1] == '\n' ? "" : passing_mark(p);
	uint64_t pos = p->s.at.pos;
	struct buf kept = p->tail;
	int r;

	buf_init(&p->tail);
	p->s.at.pos += kept.len + len - strlen(mark);
	r = producers_put_bytes(all, p, mark, strlen(mark));
	if (r && r != -EINPROGRESS) {
		buf_fini(&p->tail);
		p->tail = kept;
		p->s.at.pos = pos;
		producer_limit(&p->s.safe, &p->s.at);
		producer_limit(&p->mark, &p->s.at);
		return r;
	}
	buf_fini(&kept);
	return r;
}

void producers_on_refused(struct producers *all, struct producer *p, const char *data, size_t len,
			  struct be_why *why)
{
	const struct be_why cause = *why;
	uint64_t size = p->s.at.pos + p->tail.len, first = 0;
	size_t begin, end = 0, cnt = 0;
	char where[120];
	int r;

	do {
		r = find_line(all, p, data, len, end, true, &begin);
		if (r || begin == len)
			break;
		if (!cnt)
			first = begin ? size + begin : p->s.at.pos;
		r = find_line(all, p, data, len, begin, false, &end);
		if (end > begin)
			cnt += hash_newline_cnt(data + begin, end - begin) +
			       (data[end - 1] != '\n');
	} while (!r && end < len);
	r = r == -EBADMSG ? 0 : r;
	/* Who has written nothing yet is to be known, too, when he opens the file again. */
	if (!r && end && !p->is_stored) {
		p->be.written_ms = all->host->now_ms;
		r = producers_begin(all, p);
	}
	if (r || !end)
		return;
	producer_refuse(&p->refused, size, data, len, end);
	snprintf(
		where, sizeof(where),
		"; bad lines: %zu, the first at byte %llu; they are skipped if you send them again",
		cnt, (unsigned long long)first);
	snprintf(why->text, sizeof(why->text), "%.*s%s",
		 (int)(sizeof(why->text) - 1 - strlen(where)), cause.text, where);
}

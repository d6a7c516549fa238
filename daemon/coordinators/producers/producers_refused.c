/*
 * Handles lines that can never be stored, because they are too long, are invalid JSON, or do not
 * match the topic's schema.
 *
 * A write that contains such lines is rejected as a whole, however often it is repeated. They are
 * skipped only if the client asks for that (be_producer.skip_end). They then advance the position
 * but produce no records. The new position is written to the producer's record before the write is
 * acknowledged.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdio.h>

static size_t line_max(const struct producer *p)
{
	size_t max = p->topic->max_message_bytes;

	/* max.message.bytes limits the decoded record. Its JSON text only needs some bound. */
	return p->is_json ? MIN(8 * max + 64 * KIB, (size_t)MESSAGE_MAX_LIMIT) : max;
}

/* Whether any line, complete or not, is too long. */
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

/* Returns 0, or the reason why the line can never be stored. An incomplete line is checked only for
 * its length. */
static int check_line(struct producers *all, const struct producer *p, const char *line, size_t len,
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

/* check_line() for the first line of a write, which may continue the tail. */
static int check_first_line(struct producers *all, const struct producer *p, const char *line,
			    size_t len, struct be_why *why)
{
	struct buf whole = { 0 };
	int r;

	buf_put(&whole, p->tail.data, p->tail.len);
	buf_put(&whole, line, len);
	r = buf_err(&whole);
	if (!r)
		r = check_line(all, p, (const char *)whole.data, whole.len, why);
	buf_fini(&whole);
	return r;
}

/* Finds the start of the first bad line (is_bad) or good line (!is_bad) at or after `from`. *ret is
 * len if there is none. Returns -EBADMSG if schema validation ran out of time, in which case *ret
 * is the first unchecked line. */
static int find_line(struct producers *all, const struct producer *p, const char *data, size_t len,
		     size_t from, bool is_bad, size_t *ret)
{
	while (from < len) {
		const char *nl = memchr(data + from, '\n', len - from);
		size_t line = nl ? (size_t)(nl - data) + 1 - from : len - from;
		struct be_why why;
		int r = from || !p->tail.len ? check_line(all, p, data + from, line, &why)
					     : check_first_line(all, p, data, line, &why);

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

/* The length of the lines at the start of the new data that start before be_producer.skip_end. */
static size_t skippable_len(const struct producer *p, const char *data, size_t len)
{
	uint64_t size = p->s.at.pos + p->tail.len, end = p->be.skip_end;
	size_t last = end > size ? (size_t)MIN(end - size, (uint64_t)len) - 1 : 0;
	const char *nl;

	if (end <= p->s.at.pos || !len)
		return 0;
	nl = memchr(data + last, '\n', len - last);
	return nl ? (size_t)(nl - data) + 1 : len;
}

int producers_next_lines(struct producers *all, struct producer *p, const char *data, size_t len,
			 size_t *ret_len, bool *ret_skips, struct be_why *why)
{
	size_t skippable;
	int r;

	*ret_skips = producers_is_skipping(p);
	*ret_len = len;
	if (*ret_skips) {
		const char *nl = memchr(data, '\n', len);

		*ret_len = nl ? (size_t)(nl - data) + 1 : len;
		return 0;
	}
	r = p->is_json ? 0 : produce_check_keyless(p->topic, why);
	if (r)
		return r;
	skippable = skippable_len(p, data, len);
	if (skippable) {
		r = find_line(all, p, data, skippable, 0, true, ret_len);
		*ret_skips = !r && !*ret_len;
		if (*ret_skips)
			r = find_line(all, p, data, skippable, 0, false, ret_len);
		r = r == -EBADMSG && *ret_len ? 0 : r;
		return r || *ret_skips ? r : producers_check_memory(p, data, *ret_len, why);
	}
	if (!has_long(p, data, len))
		return producers_check_memory(p, data, len, why);
	return why_fail(why, -EMSGSIZE, "a line is longer than max.message.bytes, %u",
			p->topic->max_message_bytes);
}

/* ---- Skipping ---- */

static const char *skip_marker(const struct producer *p)
{
	return p->is_json ? PRODUCER_PASSING_JSON : PRODUCER_PASSING;
}

bool producers_is_skipping(const struct producer *p)
{
	const char *mark = skip_marker(p);

	return p->tail.len == strlen(mark) && !memcmp(p->tail.data, mark, p->tail.len);
}

int producers_skip(struct producers *all, struct producer *p, const char *data, size_t len)
{
	const char *mark = data[len - 1] == '\n' ? "" : skip_marker(p);
	const struct producer_start start = p->start;
	uint64_t pos = p->s.at.pos;
	struct buf kept = p->tail;
	int r;

	producers_note_start(p, data, len, &p->start);
	buf_init(&p->tail);
	p->s.at.pos += kept.len + len - strlen(mark);
	r = producers_put_bytes(all, p, mark, strlen(mark));
	if (r && r != -EINPROGRESS) {
		buf_fini(&p->tail);
		p->tail = kept;
		p->start = start;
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
	char where[200], remedy[64] = "correct them, or";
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
	if ((r && r != -EBADMSG) || !end)
		return;
	if (first < size)
		snprintf(remedy, sizeof(remedy), "bytes before %llu cannot change, so",
			 (unsigned long long)size);
	snprintf(where, sizeof(where),
		 "; bad lines: %zu, the first at byte %llu; %s "
		 "add " PRODUCER_SKIP_OPTION "%llu to the producer's name to skip them",
		 cnt, (unsigned long long)first, remedy, (unsigned long long)size + end);
	snprintf(why->text, sizeof(why->text), "%.*s%s",
		 (int)(sizeof(why->text) - 1 - strlen(where)), cause.text, where);
}

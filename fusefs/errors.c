#include "fusefs/errors.h"

#include "lib/base/log.h"
#include "lib/base/rfc3339.h"
#include "lib/base/utf8.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

static_assert(ERRORS_LINE_MAX <= ERRORS_BYTES, "a line fits into an empty ring");

struct error_line {
	uint64_t pos; /* of all bytes ever put: it stands at its rest by ERRORS_BYTES */
	uint32_t len, uid;
};

/* Lines have numbers, and stand at the rest by ERRORS_LINE_CNT. A process that is killed at any
 * instruction leaves a whole ring: a line is there when `next` says so. */
struct errors {
	uint64_t oldest, next;
	struct error_line lines[ERRORS_LINE_CNT];
	uint64_t cnts[ERRORS_ERRNO_CNT];
	uint8_t bytes[ERRORS_BYTES];
};
static_assert(sizeof(struct errors) <= ERRORS_LEN, "there is room for it");

struct errors *errors_new(void)
{
	return calloc(1, sizeof(struct errors));
}

void errors_free(struct errors *e)
{
	free(e);
}

static uint32_t errno_of(int err)
{
	uint32_t u = err < 0 ? -(uint32_t)err : (uint32_t)err;

	return u < ERRORS_ERRNO_CNT ? u : 0;
}

uint64_t errors_cnt(const struct errors *e, int err)
{
	uint32_t idx = errno_of(err);

	return idx ? e->cnts[idx] : 0;
}

/* One line as it is made: bytes that do not fit any more are only noted. */
struct line {
	char text[ERRORS_LINE_MAX];
	uint32_t len;
	bool is_cut;
};

#define CUT_MARK "...\n"
#define LINE_ROOM (ERRORS_LINE_MAX - (sizeof(CUT_MARK) - 1))

/* Either all of it or nothing, so that no character and no escape is torn. */
static void line_put(struct line *l, const char *text, size_t len)
{
	l->is_cut = l->is_cut || len > LINE_ROOM - l->len;
	if (l->is_cut)
		return;
	memcpy(l->text + l->len, text, len);
	l->len += (uint32_t)len;
}

static void line_put_escaped(struct line *l, const char *text)
{
	static const char hex[] = "0123456789abcdef";
	const uint8_t *p = (const uint8_t *)text, *end = p + strlen(text);

	while (p < end && !l->is_cut) {
		size_t len = utf8_char_len(p, (size_t)(end - p)), cnt = len ? len : 1;
		bool is_control = *p < 0x20 || *p == 0x7f || (*p == 0xc2 && len && p[1] < 0xa0);

		if (len && !is_control) {
			line_put(l, (const char *)p, len);
		} else {
			char escape[8];

			for (size_t i = 0; i < cnt; i++) {
				memcpy(escape + i * 4, "\\x", 2);
				escape[i * 4 + 2] = hex[p[i] >> 4];
				escape[i * 4 + 3] = hex[p[i] & 15];
			}
			line_put(l, escape, cnt * 4);
		}
		p += cnt;
	}
}

static void line_make(struct line *l, int64_t now_ms, int err, const struct errors_who *who,
		      const char *path, const char *sentence)
{
	char when[RFC3339_LEN + 1], head[128];
	int len;

	l->len = 0;
	l->is_cut = false;
	rfc3339_encode(now_ms, when);
	len = snprintf(head, sizeof(head), "%s %s uid=%u pid=%u tid=%u ", when, log_errno_name(err),
		       who->uid, who->pid, who->tid);
	ASSERT(len > 0 && (size_t)len < sizeof(head));
	line_put(l, head, (size_t)len);
	line_put_escaped(l, path);
	line_put(l, ": ", 2);
	line_put_escaped(l, sentence);
	if (l->is_cut) {
		memcpy(l->text + l->len, CUT_MARK, sizeof(CUT_MARK) - 1);
		l->len += sizeof(CUT_MARK) - 1;
	} else {
		l->text[l->len++] = '\n';
	}
	POST(l->len <= ERRORS_LINE_MAX);
}

static struct error_line *line_at(struct errors *e, uint64_t number)
{
	return &e->lines[number % ERRORS_LINE_CNT];
}

/* Where the next line begins; the oldest go until there is room for it. */
static uint64_t make_room(struct errors *e, uint32_t len)
{
	const struct error_line *last = line_at(e, e->next - 1);
	uint64_t end = e->next ? last->pos + last->len : 0;

	while (e->oldest < e->next && (e->next - e->oldest == ERRORS_LINE_CNT ||
				       end + len - line_at(e, e->oldest)->pos > ERRORS_BYTES))
		e->oldest++;
	atomic_signal_fence(memory_order_seq_cst);
	return end;
}

void errors_put(struct errors *e, int64_t now_ms, int err, const struct errors_who *who,
		const char *path, const char *sentence)
{
	struct line l;
	uint32_t head_len;
	uint64_t pos;

	e->cnts[errno_of(err)]++;
	line_make(&l, now_ms, err, who, path, sentence);
	pos = make_room(e, l.len);
	head_len = MIN(l.len, ERRORS_BYTES - (uint32_t)(pos % ERRORS_BYTES));
	memcpy(e->bytes + pos % ERRORS_BYTES, l.text, head_len);
	memcpy(e->bytes, l.text + head_len, l.len - head_len);
	*line_at(e, e->next) = (struct error_line){ .pos = pos, .len = l.len, .uid = who->uid };
	atomic_signal_fence(memory_order_seq_cst);
	e->next++;
}

uint64_t errors_text_since(const struct errors *e, uint64_t seq, uint32_t uid, bool is_root,
			   struct buf *out)
{
	for (uint64_t n = MAX(seq, e->oldest); n < e->next; n++) {
		const struct error_line *l = &e->lines[n % ERRORS_LINE_CNT];
		uint32_t at = (uint32_t)(l->pos % ERRORS_BYTES);
		uint32_t head_len = MIN(l->len, ERRORS_BYTES - at);

		if (!is_root && l->uid != uid)
			continue;
		buf_put(out, e->bytes + at, head_len);
		buf_put(out, e->bytes, l->len - head_len);
	}
	return e->next;
}

uint64_t errors_oldest(const struct errors *e)
{
	return e->oldest;
}

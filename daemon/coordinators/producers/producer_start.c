#include "daemon/coordinators/producers/producer_start.h"

#include "lib/record/record.h"

#define FNV_BASIS 2166136261U
#define FNV_PRIME 16777619U
#define MARK_LEN 8U

static const struct producer_mark empty = { 0, FNV_BASIS };

static void advance(struct producer_mark *m, uint8_t byte)
{
	m->hash = (m->hash ^ byte) * FNV_PRIME;
	m->len++;
}

static bool gets_mark(uint32_t line)
{
	return line <= PRODUCER_START_LINES || !(line & (line - 1));
}

/* The number of marks at the ends of that many lines. */
static uint32_t line_mark_cnt(uint32_t line_cnt)
{
	uint32_t cnt = MIN(line_cnt, PRODUCER_START_LINES);

	for (; line_cnt >= 2 * PRODUCER_START_LINES; line_cnt /= 2)
		cnt++;
	return cnt;
}

void producer_start_note(struct producer_start *s, uint64_t pos, const void *data, size_t len)
{
	struct producer_mark m = s->cnt ? s->marks[s->cnt - 1] : empty;
	uint64_t end = MIN(pos + len, (uint64_t)PRODUCER_START_LEN);
	const uint8_t *bytes = data;
	uint32_t idx;

	if (pos > m.len || end <= m.len)
		return;
	idx = line_mark_cnt(s->line_cnt);
	while (m.len < end) {
		uint8_t byte = bytes[m.len - pos];

		advance(&m, byte);
		s->marks[idx] = m;
		s->cnt = idx + 1;
		if (byte == '\n' && gets_mark(++s->line_cnt))
			idx++;
	}
}

void producer_start_truncate(struct producer_start *s, uint64_t size)
{
	while (s->cnt && s->marks[s->cnt - 1].len > size) {
		s->cnt--;
		s->line_cnt = s->cnt <= PRODUCER_START_LINES
				      ? s->cnt
				      : PRODUCER_START_LINES << (s->cnt - PRODUCER_START_LINES);
	}
}

bool producer_start_differs(const struct producer_start *s, struct producer_mark *resent,
			    uint64_t pos, const void *data, size_t len)
{
	struct producer_mark m = pos ? *resent : empty;
	const uint8_t *bytes = data;
	bool has_hash = m.len == pos;

	*resent = empty;
	for (uint32_t i = 0; i < s->cnt; i++) {
		const struct producer_mark *mark = &s->marks[i];

		if (mark->len < pos)
			continue;
		if (!has_hash)
			m = *mark;
		has_hash = true;
		while (m.len < mark->len && m.len < pos + len) {
			uint8_t byte = bytes[m.len - pos];

			advance(&m, byte);
			/* Each of the first lines ends at its mark. */
			if (byte == '\n' && i < PRODUCER_START_LINES && m.len < mark->len)
				return true;
		}
		if (m.len < mark->len)
			break;
		if (m.hash != mark->hash)
			return true;
	}
	*resent = m;
	return false;
}

void producer_start_put(const struct producer_start *s, struct buf *out)
{
	uint8_t value[sizeof(uint32_t) + (size_t)PRODUCER_START_MARKS * MARK_LEN];
	uint32_t len = sizeof(uint32_t);

	le32_store(value, s->line_cnt);
	for (uint32_t i = 0; i < s->cnt; i++, len += MARK_LEN) {
		le32_store(value + len, s->marks[i].len);
		le32_store(value + len + sizeof(uint32_t), s->marks[i].hash);
	}
	if (s->cnt)
		record_header_put(out, PRODUCER_START_HEADER, strlen(PRODUCER_START_HEADER), value,
				  len);
}

void producer_start_get(struct cursor value, struct producer_start *ret)
{
	uint32_t len = 0, line_marks;
	bool is_sound = true;

	*ret = (struct producer_start){ .line_cnt = cur_get_le32(&value) };
	while (is_sound && cur_left(&value) && ret->cnt < PRODUCER_START_MARKS) {
		struct producer_mark *m = &ret->marks[ret->cnt++];

		m->len = cur_get_le32(&value);
		m->hash = cur_get_le32(&value);
		is_sound = !value.err && m->len > len && m->len <= PRODUCER_START_LEN;
		len = m->len;
	}
	line_marks = line_mark_cnt(ret->line_cnt);
	if (!is_sound || cur_left(&value) || ret->line_cnt > len || ret->cnt < line_marks ||
	    ret->cnt > line_marks + 1)
		*ret = (struct producer_start){ 0 };
}

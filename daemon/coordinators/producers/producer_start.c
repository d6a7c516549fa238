#include "daemon/coordinators/producers/producer_start.h"

#include "lib/base/hash.h"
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

/* Extends the sum up to `end`, with data that starts at or before its own end. */
static void extend(struct producer_sum *sum, uint64_t pos, const uint8_t *data, uint64_t end)
{
	if (end <= sum->end)
		return;
	sum->crc = hash_crc64(sum->crc, data + (sum->end - pos), end - sum->end);
	sum->end = end;
}

void producer_start_note(struct producer_start *s, uint64_t pos, const void *data, size_t len)
{
	struct producer_mark m = s->cnt ? s->marks[s->cnt - 1] : empty;
	uint64_t end = MIN(pos + len, (uint64_t)PRODUCER_START_LEN);
	const uint8_t *bytes = data;
	uint32_t idx;

	if (len && pos > s->sum.end)
		s->sum = (struct producer_sum){ .start = pos, .end = pos };
	if (len)
		extend(&s->sum, pos, bytes, pos + len);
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
	if (s->sum.end > size)
		s->sum = (struct producer_sum){ 0 };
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

bool producer_sum_differs(const struct producer_sum *sum, struct producer_resent *resent,
			  uint64_t pos, const void *data, size_t len)
{
	if (pos + len <= sum->start || pos >= sum->end)
		return false;
	if (pos <= sum->start)
		resent->before = (struct producer_sum){ .start = sum->start, .end = sum->start };
	else if (pos == resent->after.end)
		resent->before = resent->after;
	else if (pos != resent->before.end)
		return false;
	resent->after = resent->before;
	extend(&resent->after, pos, data, MIN(pos + len, sum->end));
	return resent->after.start == sum->start && resent->after.end == sum->end &&
	       resent->after.crc != sum->crc;
}

static void put_sum(const struct producer_sum *sum, struct buf *out)
{
	uint8_t value[3 * sizeof(uint64_t)];

	le64_store(value, sum->start);
	le64_store(value + 8, sum->end);
	le64_store(value + 16, sum->crc);
	if (sum->end)
		record_header_put(out, PRODUCER_SUM_HEADER, strlen(PRODUCER_SUM_HEADER), value,
				  sizeof(value));
}

static struct producer_sum get_sum(struct cursor value)
{
	struct producer_sum sum;

	sum.start = cur_get_le64(&value);
	sum.end = cur_get_le64(&value);
	sum.crc = cur_get_le64(&value);
	return value.err || sum.start >= sum.end ? (struct producer_sum){ 0 } : sum;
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
	put_sum(&s->sum, out);
}

void producer_start_get(struct cursor value, struct cursor sum, struct producer_start *ret)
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
	ret->sum = get_sum(sum);
}

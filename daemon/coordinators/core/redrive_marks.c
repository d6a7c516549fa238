#include "daemon/coordinators/core/redrive_marks.h"

#include "lib/base/array.h"
#include "lib/base/word_parse.h"

void marks_fini(struct marks *m)
{
	free(m->v);
	*m = (struct marks){};
}

int marks_add(struct marks *m, int64_t from, int64_t to)
{
	/* The ranges from `first` to `end` overlap or touch the new one. */
	const uint32_t first = ARRAY_SEARCH(i, 0, m->cnt, m->v[i].to < from);
	const uint32_t end = ARRAY_SEARCH(i, first, m->cnt, m->v[i].from <= to);

	PRE(from >= 0);
	if (from >= to)
		return 0;
	if (first == end) {
		const int err = ARRAY_RESERVE(m->v, m->cnt, m->cap, 8);

		if (err)
			return err;
		ARRAY_OPEN_GAP(m->v, m->cnt, first);
	} else {
		from = MIN(from, m->v[first].from);
		to = MAX(to, m->v[end - 1].to);
		memmove(m->v + first + 1, m->v + end, (m->cnt - end) * sizeof(*m->v));
		m->cnt -= end - first - 1;
	}
	m->v[first] = (struct marked_range){ from, to };
	return 0;
}

int marks_parse(struct marks *m, int64_t offset, struct word metadata)
{
	int err;

	m->cnt = 0;
	err = marks_add(m, 0, offset);
	if (!word_take_prefix(&metadata, "sent "))
		return err;
	while (!err && metadata.len) {
		struct word rest = word_take_item(&metadata, ' ');
		const struct word start = word_take_item(&rest, '-');
		uint64_t first, last;

		if (!word_parse_uint(start, INT64_MAX - 1, &first) &&
		    !word_parse_uint(rest.len ? rest : start, INT64_MAX - 1, &last))
			err = marks_add(m, (int64_t)first, (int64_t)last + 1);
	}
	return err;
}

int64_t marks_skip(const struct marks *m, int64_t offset)
{
	const uint32_t idx = ARRAY_SEARCH(i, 0, m->cnt, m->v[i].to <= offset);

	return idx < m->cnt && m->v[idx].from <= offset ? m->v[idx].to : offset;
}

void marks_print(const struct marks *m, struct buf *out)
{
	const char *before = "sent ";

	for (uint32_t i = 0; i < m->cnt; i++) {
		if (!m->v[i].from)
			continue;
		buf_printf(out, "%s%lld", before, (long long)m->v[i].from);
		if (m->v[i].to > m->v[i].from + 1)
			buf_printf(out, "-%lld", (long long)m->v[i].to - 1);
		before = " ";
	}
}

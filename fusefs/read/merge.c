#include "fusefs/read/merge.h"

#include <errno.h>
#include <stdlib.h>

int merge_start(struct merge *m, uint32_t part_cnt)
{
	m->cnt = 0;
	if (part_cnt <= m->cap)
		return 0;
	free(m->v);
	m->v = calloc(part_cnt, sizeof(*m->v));
	m->cap = m->v ? part_cnt : 0;
	return m->v ? 0 : -ENOMEM;
}

void merge_fini(struct merge *m)
{
	free(m->v);
	*m = (struct merge){ 0 };
}

void merge_push(struct merge *m, struct merge_head head)
{
	uint32_t at = m->cnt++;

	PRE(at < m->cap);
	for (; at && merge_precedes(head, m->v[(at - 1) / 2]); at = (at - 1) / 2)
		m->v[at] = m->v[(at - 1) / 2];
	m->v[at] = head;
}

uint32_t merge_pop(struct merge *m)
{
	struct merge_head last;
	uint32_t first, at = 0;

	PRE(m->cnt);
	first = m->v[0].idx;
	last = m->v[--m->cnt];
	for (uint32_t child = 1; child < m->cnt; at = child, child = 2 * at + 1) {
		child += child + 1 < m->cnt && merge_precedes(m->v[child + 1], m->v[child]);
		if (merge_precedes(last, m->v[child]))
			break;
		m->v[at] = m->v[child];
	}
	m->v[at] = last;
	return first;
}

/*
 * Sorts the rows of a table by name, and keeps equal names in offset order.
 *
 * The sort skips the bytes that all names share, sorts by the next seven with a radix sort, and
 * repeats that within each group that is still equal. Its time is linear in the total length of the
 * names, whichever names a client chooses.
 */
#include "store/log/keys/key_impl.h"

#define WORD_BYTES 7U
/* Fewer items than this are sorted by insertion. */
#define RADIX_CNT_MIN 48U

struct item {
	/* Seven bytes of the name, padded with zeros, and then how many remain, up to eight. */
	uint64_t word;
	uint32_t row;
};

static size_t skip_shared(const struct key_table *t, const struct item *v, uint32_t cnt,
			  size_t depth)
{
	const struct record_key first = key_table_entry(t, v->row).name;
	size_t end = first.len;

	for (uint32_t i = 1; i < cnt && end > depth; i++) {
		const struct record_key name = key_table_entry(t, v[i].row).name;
		const uint8_t *a = first.data, *b = name.data;
		size_t pos = depth;

		for (end = MIN(end, name.len); pos < end && a[pos] == b[pos];)
			pos++;
		end = pos;
	}
	return end;
}

/* The table's names are followed by eight bytes that may be read. */
static uint64_t sort_word(struct record_key name, size_t depth)
{
	const size_t left = MIN(name.len - depth, (size_t)WORD_BYTES + 1);
	const uint64_t bytes = __builtin_bswap64(le64_load((const uint8_t *)name.data + depth));

	return (bytes & ~(UINT64_MAX >> 8 * MIN(left, (size_t)WORD_BYTES))) | left;
}

static void insertion_sort(struct item *v, uint32_t cnt)
{
	for (uint32_t i = 1; i < cnt; i++) {
		const struct item item = v[i];
		uint32_t to = i;

		for (; to && v[to - 1].word > item.word; to--)
			v[to] = v[to - 1];
		v[to] = item;
	}
}

/* `varying` has the bits in which the words differ. */
static void radix_sort(struct item *v, struct item *tmp, uint32_t cnt, uint64_t varying)
{
	struct item *from = v, *to = tmp;

	for (unsigned shift = 0; shift < 64; shift += 8) {
		uint32_t next[256] = {};
		struct item *was = from;

		if (!(varying >> shift & 0xff))
			continue;
		for (uint32_t i = 0; i < cnt; i++)
			next[from[i].word >> shift & 0xff]++;
		for (uint32_t i = 0, sum = 0; i < ARRAY_CNT(next); i++) {
			sum += next[i];
			next[i] = sum - next[i];
		}
		for (uint32_t i = 0; i < cnt; i++)
			to[next[from[i].word >> shift & 0xff]++] = from[i];
		from = to;
		to = was;
	}
	if (from != v)
		memcpy(v, from, cnt * sizeof(*v));
}

/* All names have the same first `depth` bytes. */
// NOLINTNEXTLINE(misc-no-recursion): each level passes seven bytes of a name.
static void sort(const struct key_table *t, struct item *v, struct item *tmp, uint32_t cnt,
		 size_t depth)
{
	uint64_t varying = 0;

	depth = skip_shared(t, v, cnt, depth);
	for (uint32_t i = 0; i < cnt; i++) {
		v[i].word = sort_word(key_table_entry(t, v[i].row).name, depth);
		varying |= v[i].word ^ v->word;
	}
	if (cnt < RADIX_CNT_MIN)
		insertion_sort(v, cnt);
	else
		radix_sort(v, tmp, cnt, varying);
	for (uint32_t first = 0, end; first < cnt; first = end) {
		for (end = first + 1; end < cnt && v[end].word == v[first].word;)
			end++;
		if (end - first > 1 && (v[first].word & 0xff) > WORD_BYTES)
			sort(t, v + first, tmp, end - first, depth + WORD_BYTES);
	}
}

/* Merges the new rows into the order, from the last one backward. */
static void insert(struct key_table *t, const struct item *v, uint32_t cnt)
{
	uint32_t *order = key_table_order(t);

	for (uint32_t old_cnt = t->cnt - cnt; cnt; cnt--) {
		const struct key_entry e = key_table_entry(t, v[cnt - 1].row);
		const uint32_t idx = ARRAY_SEARCH(
			i, 0, old_cnt,
			key_entry_is_before(key_table_entry(t, order[i]), e.name, e.offset));

		if (idx < old_cnt)
			memmove(order + idx + cnt, order + idx, (old_cnt - idx) * sizeof(*order));
		order[idx + cnt - 1] = v[cnt - 1].row;
		old_cnt = idx;
	}
}

int key_table_sort(struct key_table *t)
{
	const uint32_t first = (uint32_t)(t->order.len / sizeof(uint32_t)), cnt = t->cnt - first;
	struct buf *room = &key_pool_of(t->index)->scratch->sorted;
	struct item *v;

	if (!cnt)
		return 0;
	buf_reset(room);
	t->order.err = 0;
	if (buf_reserve(room, 2 * (size_t)cnt * sizeof(*v)) ||
	    buf_reserve(&t->order, cnt * sizeof(uint32_t)))
		return -ENOMEM;
	v = (void *)room->data;
	for (uint32_t i = 0; i < cnt; i++)
		v[i].row = first + i;
	sort(t, v, v + cnt, cnt, 0);
	insert(t, v, cnt);
	t->order.len += cnt * sizeof(uint32_t);
	return 0;
}

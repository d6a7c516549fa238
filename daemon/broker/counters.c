#include "daemon/broker/counters.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdlib.h>

struct saved {
	uint32_t cnt;
	struct counter v[];
};
#define SAVED_CNT_MAX ((RELAY_COUNTERS_LEN - sizeof(struct saved)) / sizeof(struct counter))

static struct saved *saved_at(const struct relay *r, uint32_t which)
{
	return (struct saved *)r->m->counters[which];
}

int counters_open(struct counters *c, const struct relay *r)
{
	const struct saved *k = r ? saved_at(r, r->m->counters_at) : NULL;

	*c = (struct counters){ 0 };
	if (!k || !k->cnt)
		return 0;
	c->before = malloc(k->cnt * sizeof(*c->before));
	if (!c->before)
		return -ENOMEM;
	c->cnt = k->cnt;
	memcpy(c->before, k->v, k->cnt * sizeof(*c->before));
	qsort(c->before, c->cnt, sizeof(*c->before), order_u64);
	return 0;
}

void counters_fini(struct counters *c)
{
	free(c->before);
	*c = (struct counters){ 0 };
}

/* Whether the sample name, with optional labels, belongs to a counter or a histogram.
 * topicfs_refusals_total is excluded because errors.h preserves it separately. */
static bool is_counter(const char *line, size_t len)
{
	static const char *const ends[] = { "_total", "_bucket", "_count", "_sum" };
	static const char refusals[] = "topicfs_refusals_total";
	const char *labels = memchr(line, '{', len);
	size_t name = labels ? (size_t)(labels - line) : len;

	if (*line == '#' ||
	    (name == sizeof(refusals) - 1 && !memcmp(line, refusals, sizeof(refusals) - 1)))
		return false;
	for (unsigned i = 0; i < ARRAY_CNT(ends); i++) {
		size_t end = strlen(ends[i]);

		if (name > end && !memcmp(line + name - end, ends[i], end))
			return true;
	}
	return false;
}

/* Parses an integer, or a number with exactly six decimals as millionths. */
static uint64_t value_of(const char *text, const char *end, bool *ret_has_point)
{
	uint64_t value = 0;

	*ret_has_point = false;
	for (; text < end; text++) {
		if (*text == '.')
			*ret_has_point = true;
		else
			value = value * 10 + (uint64_t)(*text - '0');
	}
	return value;
}

static void put_value(struct buf *out, uint64_t value, bool has_point)
{
	if (has_point)
		buf_printf(out, " %llu.%06llu\n", (unsigned long long)(value / 1000000),
			   (unsigned long long)(value % 1000000));
	else
		buf_printf(out, " %llu\n", (unsigned long long)value);
}

/* Appends one line. A counter is increased by its value from earlier processes, and saved in k. */
static void put_line(const struct counters *c, struct saved *k, const char *line, const char *end,
		     struct buf *out)
{
	const char *space = memrchr(line, ' ', (size_t)(end - line));
	const struct counter *before;
	struct counter now;
	bool has_point;

	if (!space || !is_counter(line, (size_t)(space - line))) {
		buf_put(out, line, (size_t)(end - line) + 1);
		return;
	}
	now.name = hash_xxh3(line, (size_t)(space - line));
	now.value = value_of(space + 1, end, &has_point);
	before = c->cnt ? bsearch(&now, c->before, c->cnt, sizeof(now), order_u64) : NULL;
	now.value += before ? before->value : 0;
	buf_put(out, line, (size_t)(space - line));
	put_value(out, now.value, has_point);
	if (k->cnt < SAVED_CNT_MAX)
		k->v[k->cnt++] = now;
}

void counters_begin(struct relay *r)
{
	if (r)
		saved_at(r, !r->m->counters_at)->cnt = 0;
}

void counters_put(const struct counters *c, struct relay *r, const struct buf *lines,
		  struct buf *out)
{
	const char *line = (const char *)lines->data, *all_end = line + lines->len, *end;

	if (!r) {
		buf_put(out, lines->data, lines->len);
		return;
	}
	for (; line < all_end && (end = memchr(line, '\n', (size_t)(all_end - line)));
	     line = end + 1)
		put_line(c, saved_at(r, !r->m->counters_at), line, end, out);
}

void counters_save(struct relay *r)
{
	relay_order();
	if (r)
		r->m->counters_at = !r->m->counters_at;
}

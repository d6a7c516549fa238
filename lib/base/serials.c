#include "lib/base/serials.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

/* Index of the first one with this number or a higher one. */
static size_t index_from(const struct serials *s, uint64_t number)
{
	return ARRAY_SEARCH(i, 0, s->cnt, s->v[i].number < number);
}

static int compare_ids(const void *a, const void *b)
{
	return memcmp(((const struct serial_id *)a)->id, ((const struct serial_id *)b)->id, 16);
}

static int compare_numbers(const void *a, const void *b)
{
	const struct serial *x = a, *y = b;

	return x->number < y->number ? -1 : x->number > y->number;
}

void serials_keep(struct serials *s, struct serials_kept *kept)
{
	size_t cnt = 0;

	PRE(!s->cnt && !s->last);
	s->kept = kept;
	s->last = kept->last;
	/* Where few were given, those are all that can stand there. */
	for (size_t i = 0; i < SERIALS_KEPT_CNT && i <= kept->last; i++)
		cnt += kept->v[i].number != 0;
	if (!cnt)
		return;
	s->old = fund_calloc(cnt, sizeof(*s->old));
	s->v = fund_calloc(cnt, sizeof(*s->v));
	s->cap = cnt;
	for (size_t i = 0; s->cnt < cnt; i++) {
		if (!kept->v[i].number)
			continue;
		s->old[s->old_cnt++] = kept->v[i];
		s->v[s->cnt++].number = kept->v[i].number;
	}
	qsort(s->old, s->old_cnt, sizeof(*s->old), compare_ids);
	qsort(s->v, s->cnt, sizeof(*s->v), compare_numbers);
}

/* The place of a number, or the first one behind it that is free for it. NULL: there is none. */
static struct serial_id *kept_place(struct serials_kept *k, uint64_t number, uint64_t wanted)
{
	for (size_t i = 0; i < SERIALS_KEPT_CNT; i++) {
		struct serial_id *at = &k->v[(number + i) % SERIALS_KEPT_CNT];

		if (at->number == wanted)
			return at;
	}
	return NULL;
}

static void forget(struct serials *s, uint64_t number)
{
	struct serial_id *at = s->kept ? kept_place(s->kept, number, number) : NULL;

	if (at)
		at->number = 0;
}

void serials_settle(struct serials *s)
{
	size_t cnt = 0;

	for (size_t i = 0; i < s->cnt; i++) {
		if (s->v[i].what)
			s->v[cnt++] = s->v[i];
		else
			forget(s, s->v[i].number);
	}
	s->cnt = cnt;
	free(s->old);
	s->old = NULL;
	s->old_cnt = 0;
}

uint64_t serials_add_id(struct serials *s, const uint8_t id[16], void *what)
{
	struct serial_id key, *old, *at;
	uint64_t number;

	memcpy(key.id, id, 16);
	old = s->old ? bsearch(&key, s->old, s->old_cnt, sizeof(key), compare_ids) : NULL;
	if (old) {
		s->v[index_from(s, old->number)].what = what;
		return old->number;
	}
	number = serials_add(s, what);
	if (!s->kept)
		return number;
	s->kept->last = number;
	at = kept_place(s->kept, number, 0);
	if (at) {
		memcpy(at->id, id, 16);
		atomic_signal_fence(memory_order_seq_cst);
		at->number = number;
	}
	return number;
}

uint64_t serials_add(struct serials *s, void *what)
{
	PRE(what);
	if (s->cnt == s->cap) {
		s->cap = s->cap ? s->cap * 2 : 64;
		s->v = fund_realloc(s->v, s->cap, sizeof(*s->v));
	}
	s->v[s->cnt++] = (struct serial){ .number = ++s->last, .what = what };
	return s->last;
}

void *serials_from(const struct serials *s, uint64_t number)
{
	size_t i = index_from(s, number);

	while (i < s->cnt && !s->v[i].what)
		i++;
	return i < s->cnt ? s->v[i].what : NULL;
}

void *serials_find(const struct serials *s, uint64_t number)
{
	size_t i = index_from(s, number);

	return i < s->cnt && s->v[i].number == number ? s->v[i].what : NULL;
}

void serials_remove(struct serials *s, uint64_t number)
{
	size_t i = index_from(s, number);

	PRE(i < s->cnt && s->v[i].number == number);
	s->cnt--;
	memmove(s->v + i, s->v + i + 1, (s->cnt - i) * sizeof(*s->v));
	forget(s, number);
}

void serials_fini(struct serials *s)
{
	free(s->v);
	free(s->old);
	*s = (struct serials){ 0 };
}

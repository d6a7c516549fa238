#include "lib/quota/tally.h"

#include "lib/base/array.h"

#include <stdlib.h>
#include <string.h>

struct tally_entry {
	uint32_t uid;
	uint64_t amount;
};

/* Returns whether the user has an entry. *ret_idx is its position, or the one for a new entry. */
static bool find(const struct tally *t, uint32_t uid, uint32_t *ret_idx)
{
	uint32_t lo = ARRAY_SEARCH(i, 0, t->cnt, t->v[i].uid < uid);

	*ret_idx = lo;
	return lo < t->cnt && t->v[lo].uid == uid;
}

void tally_fini(struct tally *t)
{
	free(t->v);
	*t = (struct tally){ 0 };
}

uint64_t tally_get(const struct tally *t, uint32_t uid)
{
	uint32_t idx;

	return find(t, uid, &idx) ? t->v[idx].amount : 0;
}

void tally_add(struct tally *t, uint32_t uid, uint64_t amount)
{
	uint32_t idx;

	if (!amount)
		return;
	if (!find(t, uid, &idx)) {
		ARRAY_RESERVE_FUNDED(t->v, t->cnt, t->cap, 8);
		ARRAY_OPEN_GAP(t->v, t->cnt, idx);
		t->v[idx] = (struct tally_entry){ .uid = uid };
	}
	t->v[idx].amount += amount;
	t->total += amount;
}

void tally_subtract(struct tally *t, uint32_t uid, uint64_t amount)
{
	uint32_t idx;
	bool is_found = find(t, uid, &idx);

	if (!amount)
		return;
	PRE(is_found && t->v[idx].amount >= amount);
	t->total -= amount;
	t->v[idx].amount -= amount;
	if (!t->v[idx].amount)
		memmove(t->v + idx, t->v + idx + 1, (--t->cnt - idx) * sizeof(*t->v));
}

bool tally_has_room(const struct tally *t, uint32_t uid, uint64_t more, uint64_t max)
{
	uint64_t largest;

	if (t->total + more <= max)
		return true;
	largest = tally_get(t, uid) + more;
	if (largest > max)
		return false;
	for (uint32_t i = 0; i < t->cnt; i++)
		largest = MAX(largest, t->v[i].amount);
	return t->total + more - largest <= max;
}

bool tally_spares_reserve(const struct tally *t, uint32_t uid, uint64_t left, uint64_t max)
{
	return left >= tally_reserve(max) || !uid || left >= tally_get(t, uid);
}

#include "programs/security/backoff.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"

#include <string.h>

/* Returns the address's slot in its set, or else the one with the smallest debt. */
static unsigned find_way(const struct backoff_slot *set, const uint64_t key[2])
{
	unsigned best = 0;

	for (unsigned i = 0; i < BACKOFF_WAYS; i++) {
		if (!memcmp(set[i].key, key, sizeof(set->key)))
			return i;
		if (set[i].repaid_ms < set[best].repaid_ms)
			best = i;
	}
	return best;
}

static int64_t debt_ms(const struct backoff_slot *s, const uint64_t key[2], int64_t now_ms)
{
	return memcmp(s->key, key, sizeof(s->key)) ? 0 : MAX(s->repaid_ms - now_ms, (int64_t)0);
}

static int64_t find_debt_ms(const struct backoff *b, const char *address, int64_t now_ms)
{
	const struct backoff_slot *set;
	uint64_t key[2];

	hash_xxh3_128(address, strlen(address), b->seed, key);
	set = b->slots[key[0] % BACKOFF_SETS];
	return debt_ms(set + find_way(set, key), key, now_ms);
}

int backoff_delay_ms(const struct backoff *b, const char *address, int64_t now_ms)
{
	int64_t excess_ms = find_debt_ms(b, address, now_ms) - BACKOFF_ALLOWANCE_MS;

	return excess_ms > BACKOFF_DELAY_MAX_MS ? -1 : (int)MAX(excess_ms, (int64_t)0);
}

bool backoff_knows(const struct backoff *b, const char *address)
{
	const struct backoff_slot *set;
	uint64_t key[2];

	hash_xxh3_128(address, strlen(address), b->seed, key);
	set = b->slots[key[0] % BACKOFF_SETS];
	return !memcmp(set[find_way(set, key)].key, key, sizeof(key));
}

/* Returns the previous debt. */
static int64_t add_debt(struct backoff *b, const char *address, int cost_ms, int64_t now_ms)
{
	struct backoff_slot *s;
	int64_t before_ms;
	uint64_t key[2];

	hash_xxh3_128(address, strlen(address), b->seed, key);
	s = b->slots[key[0] % BACKOFF_SETS];
	s += find_way(s, key);
	before_ms = debt_ms(s, key, now_ms);
	*s = (struct backoff_slot){ { key[0], key[1] }, now_ms + before_ms + cost_ms };
	return before_ms;
}

bool backoff_add(struct backoff *b, const char *address, int64_t now_ms)
{
	int64_t before_ms = add_debt(b, address, BACKOFF_FAILURE_MS, now_ms);

	return before_ms <= BACKOFF_ALLOWANCE_MS &&
	       before_ms + BACKOFF_FAILURE_MS > BACKOFF_ALLOWANCE_MS;
}

void backoff_open_overflow(struct backoff *b, const char *address, int64_t now_ms)
{
	add_debt(b, address, 0, now_ms);
}

int backoff_overflow_delay_ms(const struct backoff *b, const char *address, int64_t now_ms)
{
	return backoff_knows(b, address) && find_debt_ms(b, address, now_ms) < BACKOFF_DELAY_MAX_MS
		       ? BACKOFF_DELAY_MAX_MS
		       : -1;
}

void backoff_add_overflow(struct backoff *b, const char *address, int64_t now_ms)
{
	add_debt(b, address, BACKOFF_OVERFLOW_MS, now_ms);
}

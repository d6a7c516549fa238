/*
 * Which partition takes a record: murmur2 of the key as Kafka does it; hot keys are
 * spread by a hash of their value.
 *
 * Records without a key take turns, write by write: whoever reads one partition gets a share of
 * the work, however small it is. (Kafka's producers stay with a partition to fill a batch; here
 * each write is one.) A partition's next turn is the later, the more it was given; but a large
 * write counts as a few small ones only, or small jobs would avoid a partition for long. Of more
 * than SPREAD_MAX partitions every n-th takes turns for a while, then those beside them: to write
 * into other files each time costs more than the write.
 */
#include "replication/append/partition.h"

#include "lib/base/hash.h"

/* What a write counts, by its length. */
#define TURN_MIN KIB
#define TURN_MAX (4 * KIB)
#define SPREAD_MAX 64U
/* So much each of them is given before the next ones have their turns. */
#define SPREAD_LEN (16 * KIB)
/* Of so many the one with the earliest turn is chosen. */
#define CHOICE_MAX 16U

static bool is_hot(const struct be_topic *t, const void *key, size_t len)
{
	for (uint32_t i = 0; i < t->hot_key_cnt; i++) {
		if (strlen(t->hot_keys[i]) == len && !memcmp(t->hot_keys[i], key, len))
			return true;
	}
	return false;
}

void partition_chain(const uint32_t *parts, uint32_t cnt, uint32_t *ret_first, uint32_t *ret_next)
{
	for (uint32_t i = cnt; i--;) {
		ret_next[i] = ret_first[parts[i]];
		ret_first[parts[i]] = i + 1;
	}
}

uint32_t partition_of_key(const struct be_topic *t, const void *key, size_t key_len,
			  const void *value, size_t value_len)
{
	uint32_t p = hash_partition(key, key_len, t->part_cnt);

	if (!t->hot_key_cnt || !is_hot(t, key, key_len))
		return p;
	return (uint32_t)((p + hash_xxh3(value, value_len) % t->part_cnt) % t->part_cnt);
}

uint32_t partition_next(struct be_topic *t, size_t len)
{
	uint32_t step = (t->part_cnt + SPREAD_MAX - 1) / SPREAD_MAX;
	uint32_t first = (uint32_t)(t->last_turn / SPREAD_LEN % step);
	uint32_t at = t->last_part - t->last_part % step + first, best = UINT32_MAX;

	for (uint32_t i = 0; i < CHOICE_MAX; i++) {
		at = at + step < t->part_cnt ? at + step : first;
		if (best == UINT32_MAX || t->parts[at]->turn < t->parts[best]->turn)
			best = at;
	}
	/* A partition that is new has missed nothing that it could claim now. */
	t->last_turn = MAX(t->last_turn, t->parts[best]->turn);
	t->parts[best]->turn = t->last_turn + MIN(MAX(len, TURN_MIN), TURN_MAX);
	t->last_part = best;
	return best;
}

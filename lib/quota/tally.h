/* How much of one resource each user holds. A user who holds nothing takes no memory. */
#ifndef TOPICFS_QUOTA_TALLY_H
#define TOPICFS_QUOTA_TALLY_H

#include <stdint.h>

/* A zeroed struct is empty. */
struct tally {
	struct tally_entry *v; /* owned; sorted by uid */
	uint32_t cnt, cap;
	uint64_t total;
};

void tally_fini(struct tally *t);
uint64_t tally_get(const struct tally *t, uint32_t uid);
/* Stops the process if there is no memory, even in the reserve (lib/base/fund.h). */
void tally_add(struct tally *t, uint32_t uid, uint64_t amount);
/* The user must hold at least that amount. */
void tally_subtract(struct tally *t, uint32_t uid, uint64_t amount);
/*
 * Whether the user can take `more` of a resource that all users share. Each user may hold up to
 * `max`, and so may all users together, not counting the one who holds the most. A single user
 * therefore never causes the rejection of another, and the total stays within twice `max`.
 */
bool tally_has_room(const struct tally *t, uint32_t uid, uint64_t more, uint64_t max);
/*
 * The rule for a table of `max` places that cannot grow, of which `left` would remain free. The
 * last sixteenth is a reserve. A user may take from it only while that leaves as many places as the
 * user already holds, so a single user never fills the table. Root is exempt.
 */
bool tally_spares_reserve(const struct tally *t, uint32_t uid, uint64_t left, uint64_t max);

static inline uint64_t tally_reserve(uint64_t max)
{
	return max / 16;
}

#endif

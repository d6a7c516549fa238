/*
 * The keys of the small objects through which clusters and tools that share a store coordinate.
 * Like all objects they never change, so a late PUT or a retention lock does no harm.
 *
 *   marker  This is the incarnation's store.
 *   claim   Another incarnation, whose id is the content, has taken over its objects.
 *   floor   The objects of its snapshots below some number may be deleted.
 *
 * A sweep writes its floor and then reads the claim. A take-over writes the claim and then reads
 * the floor. With read-after-write consistency, at least one of them sees the other and stops.
 */
#ifndef TOPICFS_TIER_SIGNS_H
#define TOPICFS_TIER_SIGNS_H

#include "store/tier/key.h"

/* The claim has the key of a snapshot with this number. That also stops release a5058bed, which
 * takes its own metadata to be outdated. */
#define TIER_CLAIM_NUMBER (1ULL << 62)
#define TIER_MARKER_TEXT "topicfs\n"

void tier_marker_key(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1]);
void tier_claim_key(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1]);

/*
 * A floor is stored under its number, and under each number that tier_floor_parent() leads to.
 * Snapshot N is then below it exactly if a key exists on the path of tier_floor_probe() from N. A
 * reader therefore needs no listing. Both paths end with 0, which is not a key.
 */
static inline uint64_t tier_floor_parent(uint64_t floor)
{
	return floor & (floor - 1);
}

/* Start with previous = 0. */
uint64_t tier_floor_probe(uint64_t number, uint64_t previous);
void tier_floor_prefix(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1]);
void tier_floor_key(const uint8_t incarnation[16], uint64_t floor, char ret[BUCKET_KEY_MAX + 1]);
/* Returns 0 for any other key. */
uint64_t tier_floor_parse(const uint8_t incarnation[16], const char *key);

#endif

/*
 * The ranges of producer ids. All producers and senders share one 63-bit space, and each kind has
 * its own range, so that ids of different kinds cannot collide in a log.
 *
 *   below 2^62       internal senders: broker runs, resumable producers, transaction commits
 *   2^62 and above   idempotent Kafka producers; a log has the epoch in bits 47 to 61
 *   [2^52, 2^53)     transactional Kafka producers, whose ids never reach a log
 *
 * Idempotent ids must differ in their low 47 bits. A broker reserves them in blocks of 2^16. The
 * upper 31 bits are a number from `unique` in cluster/control: the index of a committed entry of
 * the metadata log, plus an offset derived from the cluster id. A block therefore recurs only after
 * 2^31 entries, and other clusters are unlikely to use it. A broker starts at a random position in
 * its block and wraps around, because a cluster restored from a backup repeats log indexes.
 *
 * The id of a transactional producer is the number of its session. The coordinator gives each
 * transactional id its own block of the range. The range ends at 2^53 so that every JSON parser
 * reads these numbers exactly.
 */
#ifndef TOPICFS_BASE_PRODUCER_ID_H
#define TOPICFS_BASE_PRODUCER_ID_H

#define PRODUCER_ID_IDEMPOTENT_MIN (1LL << 62)
#define PRODUCER_ID_IDEMPOTENT_MASK ((1ULL << 47) - 1)
#define PRODUCER_ID_IDEMPOTENT_BLOCK_BITS 16
#define PRODUCER_ID_INTERNAL_MASK (PRODUCER_ID_IDEMPOTENT_MIN - 1)
#define PRODUCER_ID_TRANSACTIONAL_MIN (1LL << 52)
/* The block of a transactional id is the id shifted right by this many bits. */
#define PRODUCER_ID_BLOCK_BITS 24

#endif

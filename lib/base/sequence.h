/*
 * Producer sequence numbers. As in Kafka, they have 31 bits and wrap around to 0, so only numbers
 * that are close to each other can be compared.
 */
#ifndef TOPICFS_BASE_SEQUENCE_H
#define TOPICFS_BASE_SEQUENCE_H

#include <stdint.h>

#define SEQUENCE_MASK 0x7fffffffU

static inline uint32_t sequence_add(uint32_t sequence, uint32_t cnt)
{
	return (sequence + cnt) & SEQUENCE_MASK;
}

/* How far a is ahead of b. */
static inline int32_t sequence_diff(uint32_t a, uint32_t b)
{
	return (int32_t)((a - b) << 1) / 2;
}

/* A log stores each epoch of an idempotent producer under a separate id. That id differs from the
 * producer id only in this bit and above. */
#define SEQUENCE_EPOCH_SHIFT 47

static inline int64_t sequence_client_id(int64_t producer_id, uint16_t epoch)
{
	return producer_id ^ (int64_t)epoch << SEQUENCE_EPOCH_SHIFT;
}

#endif

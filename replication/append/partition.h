/* Chooses the partitions of new records. */
#ifndef TOPICFS_REPLICATION_PARTITION_H
#define TOPICFS_REPLICATION_PARTITION_H

#include "replication/part.h"

/* Chains those of each partition: ret_first[p] - 1 is the first record of p, ret_next[i] - 1 the
 * one that follows i; 0: none does. ret_first is zeroed, with a place for each partition. */
void partition_chain(const uint32_t *parts, uint32_t cnt, uint32_t *ret_first, uint32_t *ret_next);
uint32_t partition_of_key(const struct be_topic *t, const void *key, size_t key_len,
			  const void *value, size_t value_len);
/* The partition for a write of len bytes without keys. */
uint32_t partition_next(struct be_topic *t, size_t len);

#endif

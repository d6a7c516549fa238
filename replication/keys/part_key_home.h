/*
 * On a topic with key.index, all records of a key must be in its *home* partition, because a read
 * of the key looks nowhere else. Every path that accepts records checks this before it stores or
 * stages any of them.
 */
#ifndef TOPICFS_REPLICATION_PART_KEY_HOME_H
#define TOPICFS_REPLICATION_PART_KEY_HOME_H

#include "lib/base/hash.h"
#include "replication/part.h"

#include <errno.h>
#include <stdio.h>

static inline bool topic_checks_homes(const struct be_topic *t)
{
	return t->has_key_index && t->part_cnt > 1;
}

/* Fails with -EINVAL if the record must not be stored in this partition. */
static inline MUST_CHECK int topic_check_home(const struct be_topic *t, uint32_t partition,
					      const struct record *rec, struct be_why *why)
{
	uint32_t home;

	if (!topic_checks_homes(t) || rec->key_len == RECORD_NULL)
		return 0;
	home = hash_partition(rec->key, rec->key_len, t->part_cnt);
	if (home == partition)
		return 0;
	return why_fail(
		why, -EINVAL,
		"the topic has key.index, so this key belongs in partition %u, not %u; do not "
		"choose a partition, and with librdkafka set partitioner=murmur2_random",
		home, partition);
}

#endif

/* The role of this broker for a partition. The tests are inline, because each request uses them. */
#ifndef TOPICFS_REPLICATION_PART_ROLE_H
#define TOPICFS_REPLICATION_PART_ROLE_H

#include "replication/part.h"

/* Whether a leader decides about appends. It is false on a standalone broker. */
static inline bool part_is_replicated(const struct be_partition *p)
{
	return p->replica;
}

/* Like part_is_led(), but a standalone broker leads all its partitions. */
static inline bool part_is_leader(const struct be_partition *p)
{
	return !p->replica || part_is_led(p);
}

/* Whether this broker has a replica whose log is open. Reads may still go to another broker. */
static inline bool part_has_log(const struct be_partition *p)
{
	return p->log;
}

#endif

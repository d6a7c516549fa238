/*
 * Names: the rules for topics (Kafka's), consumer groups and directories of partitions, and the
 * known name that somebody who mistyped one may have meant.
 */
#ifndef TOPICFS_BASE_NAME_H
#define TOPICFS_BASE_NAME_H

#include "lib/base/assert.h"
#include "lib/base/limits.h"

#include <stddef.h>
#include <stdint.h>

/* The usual name of the internal topic that holds the batches of large Kafka transactions until
 * they end. A user's topic may have this name or the next one: see raft/metadata/metadata_roles.c.
 */
#define TRANSACTION_DATA_TOPIC "__topicfs_transaction_data"
/* The internal topic that stores the resumable producers once they are spread over the brokers. */
#define PRODUCER_SHARDS_TOPIC "__topicfs_producers"
/* The internal topic that stores the state of consumer groups. */
#define OFFSETS_TOPIC "__consumer_offsets"
/* The audit topic has this name, or this prefix if a user has taken the name. */
#define AUDIT_TOPIC "__topicfs_audit"

/*
 * A topic's name is 1 to TOPIC_NAME_MAX of [A-Za-z0-9._-], and neither "." nor "..". 0;
 * -ENAMETOOLONG where it is too long, whatever it holds; else -EINVAL.
 */
MUST_CHECK int topic_name_check(const char *name);
/* The same of exactly len bytes. */
MUST_CHECK int topic_name_check_len(const char *name, size_t len);
/*
 * Whether only the broker may make a topic of that name: those in which it keeps its own records
 * (__consumer_offsets, say), and what clashes with them. Other names that begin with "__" are
 * anybody's. Replaying the metadata log depends on this list, so never extend it.
 */
bool topic_name_is_internal(const char *name);

/*
 * A group's name is 1 to GROUP_NAME_MAX bytes of UTF-8 without control characters and "/", and
 * neither "." nor "..": Kafka takes any text, but it has to be a directory's name that people can
 * read. 0; -ENAMETOOLONG where it is too long, whatever it holds; else -EINVAL.
 */
MUST_CHECK int group_name_check(const char *name);

/* Derives a valid topic or group name from any bytes: each other byte becomes "_", a long text is
 * truncated, and a hash of the whole text is appended. The result is stored, so it must not change.
 */
void name_escape(const char *text, size_t len, char ret[TOPIC_NAME_MAX + 1]);

/* Whether two topics cannot exist beside each other: Kafka's metric names turn "." into "_", so
 * names that differ only in these clash. Equal names clash too. */
bool topic_name_collides(const char *a, const char *b);

/* Longer words than this have no nearest name. */
#define NAME_NEAREST_MAX 128

/*
 * The one of cnt names that word is most likely a slip of: the least number of letters added, left
 * out, changed or swapped with their neighbour, case aside; at most a third of the longer one's
 * length. Of equally near ones the first. NULL where none is near. The result borrows from names.
 */
const char *name_nearest(const char *word, const char *const names[], size_t cnt);

#endif

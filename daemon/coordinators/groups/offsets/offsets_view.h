/*
 * __consumer_offsets as Kafka clients see it. Lag monitors parse that topic, so Fetch translates
 * commits and deletions into Kafka's record format, and omits all other records.
 *
 * Stored keys have IDs, and Kafka's keys have names. The metadata lacks the names of deleted groups
 * and topics, and the Kafka IDs of groups with escaped names. The coordinator stores these in
 * record headers, so that any broker can translate any record. Older brokers ignore the headers.
 */
#ifndef TOPICFS_DAEMON_OFFSETS_VIEW_H
#define TOPICFS_DAEMON_OFFSETS_VIEW_H

#include "lib/record/record.h"

/* The key type of a *notice*: a tombstone that only clients see, because the offset or group that
 * it names is still stored in the trash. Otherwise its key is that of the offset or state. */
#define OFFSETS_NOTICE_TYPE (GROUP_KEY_OTHER | 6U)

struct coord_group;
struct host;

/* Appends the headers for each of a batch's cnt commits. */
void offsets_view_name_commits(const struct coord_group *g, uint32_t cnt, struct buf *out);
/* Appends the headers for a tombstone. `topic` may be NULL. */
void offsets_view_name_tombstone(const struct coord_group *g, const char *topic, struct buf *out);

/* Returns false if clients do not see the record, or if `scratch` has an error. Otherwise *ret
 * borrows from `scratch`. */
bool offsets_view_translate(struct host *host, const struct record *stored, struct buf *scratch,
			    struct record *ret);
/* Returns a record without effect: the tombstone of an offset whose topic name is empty. */
struct record offsets_view_placeholder(int64_t offset, int64_t timestamp_ms);

#endif

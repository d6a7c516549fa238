/*
 * Two unlisted files let the HTTP gateway list groups with one read per broker. Both start with the
 * number of the coordinator's shards, and name only groups whose files the reader may read.
 *
 * cluster/group-shards names one group for each shard that has any:
 *
 *   COUNT
 *   SHARD NAME
 *
 * groups/G/list and groups/G/list@TOPIC come from G's coordinator. They cover all shards that this
 * broker has, and then its groups, or only those that consume TOPIC:
 *
 *   COUNT SHARD SHARD ...
 *   NAME/SUMMARY
 *
 * A name cannot contain a slash. SUMMARY is the JSON object that GET /consumer-groups returns for
 * the group. It is empty for a quarantined group, whose topics are unknown.
 */
#ifndef TOPICFS_PROTOCOL_GROUP_LIST_H
#define TOPICFS_PROTOCOL_GROUP_LIST_H

#include "lib/protocol/lag.h"

#define GROUP_LIST_FILE "list"
#define GROUP_SHARDS_FILE "group-shards"

struct group_summary {
	struct word name, state;
	uint64_t member_cnt;
	struct lag_sum lag;
	struct buf problems; /* their names as JSON strings, separated by commas */
};

void group_summary_put(const struct group_summary *s, struct buf *out);
/* Returns whether a file name is that of a list. *ret_topic is NULL if it covers all topics. */
bool group_list_parse_name(const char *name, const char **ret_topic);

#endif

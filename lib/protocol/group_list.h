/*
 * The unlisted files groups/G/list and groups/G/list@TOPIC summarize all groups that have the same
 * coordinator as G. The HTTP gateway thus reads one file per broker instead of two per group.
 *
 * There is one line per group, sorted by name:
 *
 *   NAME/SUMMARY
 *
 * A name cannot contain a slash. SUMMARY is the JSON object that GET /consumer-groups returns for
 * the group. It is empty if the reader may not read the group's files, or if the group does not
 * consume TOPIC. Quarantined groups have no line, nor have the groups that are hidden from a login.
 * To find out about a group without a line, read the file in its own directory.
 */
#ifndef TOPICFS_PROTOCOL_GROUP_LIST_H
#define TOPICFS_PROTOCOL_GROUP_LIST_H

#include "lib/protocol/lag.h"

#define GROUP_LIST_FILE "list"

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

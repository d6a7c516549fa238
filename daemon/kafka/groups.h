/* The handlers of the requests about groups, which are in groups/. */
#ifndef TOPICFS_DAEMON_KAFKA_GROUPS_H
#define TOPICFS_DAEMON_KAFKA_GROUPS_H

#include "daemon/kafka/request.h"

request_step groups_find_coordinator, groups_join, groups_sync, groups_heartbeat, groups_leave,
	groups_beat, groups_commit, groups_fetch_offsets, groups_delete_offsets, groups_describe,
	groups_list, groups_delete;
/* These are in share/. The first handles IncrementalAlterConfigs. */
request_step groups_alter_configs, share_fetch, share_describe_offsets, share_alter_offsets,
	share_delete_offsets;

/* Whether this broker is isolated, and cannot reach the replicas of the coordinators. */
bool groups_are_cut_off(struct host *host);
/* Closes the queue workers of all share consumers. */
void share_lessees_free(struct kafka_front *front);

#endif

/* A group's type and state, as Kafka's tools name them. */
#ifndef TOPICFS_DAEMON_KAFKA_SUMMARY_H
#define TOPICFS_DAEMON_KAFKA_SUMMARY_H

#include "daemon/coordinators/groups/members/coordinator_roster.h"

/* It borrows from the group. */
struct summary {
	enum roster_kind kind;
	enum group_state state;
	struct word id, protocol_type;
};

struct summary summary_of(struct be_group *g);
/* The name of the state in a group of that kind. */
const char *summary_state(const struct summary *s);

#endif

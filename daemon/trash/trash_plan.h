/* Chooses the entries of the trash that this broker purges next. */
#ifndef TOPICFS_DAEMON_BROKER_TRASH_PLAN_H
#define TOPICFS_DAEMON_BROKER_TRASH_PLAN_H

#include "daemon/core/host.h"

/* Planning visits every entry, so one plan has many victims. */
#define TRASH_PLAN_MAX 256U

enum eviction {
	EVICT_EXPIRED,
	EVICT_EMPTY,  /* its owner exceeds a limit, and it has no records */
	EVICT_EXCESS, /* its owner exceeds a limit even without the empty topics */
	EVICT_DRAIN,
	EVICT_DISK,
};

struct trash_plan {
	struct trash_victim {
		uint8_t id[16];
		uint64_t life;
		bool is_topic;
		enum eviction reason;
	} victims[TRASH_PLAN_MAX];
	unsigned cnt, next;
	uint64_t wanted_bytes; /* EVICT_DISK applies only until this much has been purged */
};

/* Adds the controller's victims: expired entries, those over a limit, and obstacles to a drain. */
void trash_plan_limits(struct host *host, uint64_t partitions_max, struct trash_plan *plan);
/* Adds topics whose purge frees useful space on this broker's disk, if it is too full. */
void trash_plan_disk(struct host *host, struct trash_plan *plan);
/* The disk space of the topic's open logs. */
uint64_t trash_local_bytes(const struct be_topic *t);

#endif

/* Erases the records of purged topics from this broker's journal and internal topics. */
#ifndef TOPICFS_DAEMON_BROKER_ERASURE_H
#define TOPICFS_DAEMON_BROKER_ERASURE_H

#include "daemon/core/host.h"

struct erasure {
	struct host *host;
	struct timer restarted, start, step;
	unsigned pass;
	/* The position of the search for orphaned records. */
	uint32_t log_idx;
	int64_t offset, end;
};

void erasure_init(struct erasure *e, struct host *host);
void erasure_fini(struct erasure *e);
/* Unless it is urgent, an erasure waits so that it covers many deletions. */
void erasure_request(struct erasure *e, bool is_urgent);

/* The partitions of the internal topics that can have copies of records. NULL past the end. */
struct be_partition *erasure_log_at(struct host *host, uint32_t idx);
/* Calls store_erase_log() for their local logs. */
void erasure_begin_logs(struct host *host);

#endif

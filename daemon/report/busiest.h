/* The metric of the partitions with the most traffic. It has a bounded number of series, so the
 * broker computes the rates itself, between two reads of `metrics`. */
#ifndef TOPICFS_DAEMON_REPORT_BUSIEST_H
#define TOPICFS_DAEMON_REPORT_BUSIEST_H

#include "daemon/core/host.h"

#define BUSIEST_CNT 10U

/* Byte counts, or their growth. */
struct traffic {
	uint64_t topic; /* its serial */
	uint32_t partition;
	uint64_t in, out;
};

/* Zero it, and set sampled_us to the start of the broker. */
struct busiest {
	struct buf sample; /* struct traffic of each partition that has any, in order */
	int64_t sampled_us, interval_us;
	struct traffic top[BUSIEST_CNT]; /* the growth in that interval, the largest first */
	unsigned cnt;
};

void busiest_metrics(struct busiest *all, struct host *host, struct buf *out);
/* The same as lines of cluster/stats. */
void busiest_put_lines(struct busiest *all, struct host *host, uint32_t node, struct buf *out);
void busiest_fini(struct busiest *all);

#endif

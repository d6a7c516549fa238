/* cluster/stats: the disk use, latency and traffic of every broker that responds. */
#ifndef TOPICFS_DAEMON_BROKER_STATS_H
#define TOPICFS_DAEMON_BROKER_STATS_H

#include "daemon/broker/broker.h"
#include "daemon/broker/gathering.h"

struct broker_stats {
	struct gathering gathering;
	struct buf received; /* the other brokers' lines in the gathering in progress */
	struct buf others;   /* those of the last gathering */
};

void broker_stats_init(struct broker_stats *s, struct host *host);
void broker_stats_fini(struct broker_stats *s);
/* Appends this node's lines. */
void broker_stats_put_own(struct broker *b, struct buf *out);

#endif

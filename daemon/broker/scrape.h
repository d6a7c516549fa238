/* Renders `metrics`, in slices if the broker has many topics. */
#ifndef TOPICFS_DAEMON_BROKER_SCRAPE_H
#define TOPICFS_DAEMON_BROKER_SCRAPE_H

#include "daemon/broker/broker.h"

/* Fails with -ENOMEM. */
MUST_CHECK int scrape_init(struct broker *b);
void scrape_fini(struct broker *b);

/* metrics.c: appends one section of the metrics that are not per topic. A section visits all
 * partitions at most a few times. Returns false after the last one. */
bool broker_metrics_section(struct broker *b, unsigned idx, struct buf *out);

#endif

/*
 * Warns in `errors` and the log if a change of settings will delete most of a topic, or its records
 * without a key. The change itself succeeds.
 *
 * The numbers are estimates. Retention deletes whole segments, and keyless records are counted in a
 * sample. A forecast reads the partitions like a consumer, so it also works for remote and tiered
 * ones. It leaves out the partitions that it cannot read.
 */
#ifndef TOPICFS_DAEMON_BROKER_FORECAST_H
#define TOPICFS_DAEMON_BROKER_FORECAST_H

#include "daemon/broker/broker.h"

/* Does nothing unless the topic's settings delete more than `old`. If `yields` is false, the first
 * step runs before this returns. */
void forecast_start(struct broker *b, const struct metadata_topic *mt,
		    const struct topic_config *old, bool yields);

#endif

/* The handlers that have no header of their own. */
#ifndef TOPICFS_DAEMON_KAFKA_HANDLERS_H
#define TOPICFS_DAEMON_KAFKA_HANDLERS_H

#include "daemon/kafka/request.h"

/* offsets.c: ListOffsets and OffsetForLeaderEpoch. */
request_step offsets_list, offsets_epoch_end;
/* describe.c: Metadata and DescribeCluster. */
request_step describe_metadata, describe_cluster;
/* producer_id.c: InitProducerId. */
request_step producer_id_init;

#endif

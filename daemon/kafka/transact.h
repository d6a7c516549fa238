/* The handlers for transactional producers. */
#ifndef TOPICFS_DAEMON_KAFKA_TRANSACT_H
#define TOPICFS_DAEMON_KAFKA_TRANSACT_H

#include "daemon/kafka/request.h"

/* The first two get only requests that have a transactional ID. */
request_step transact_produce, transact_init_producer_id, transact_add_partitions,
	transact_add_offsets, transact_end, transact_commit_offsets;
/* The read-only requests about them. */
request_step transact_describe, transact_list, transact_describe_producers;

#endif

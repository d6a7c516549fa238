/* The Kafka requests that topicfs supports, and the request and response headers. */
#ifndef TOPICFS_PROTOCOL_API_H
#define TOPICFS_PROTOCOL_API_H

#include "lib/protocol/call.h"
#include "lib/protocol/error.h"

enum api_key {
	API_PRODUCE = 0,
	API_FETCH = 1,
	API_LIST_OFFSETS = 2,
	API_METADATA = 3,
	API_OFFSET_COMMIT = 8,
	API_OFFSET_FETCH = 9,
	API_FIND_COORDINATOR = 10,
	API_JOIN_GROUP = 11,
	API_HEARTBEAT = 12,
	API_LEAVE_GROUP = 13,
	API_SYNC_GROUP = 14,
	API_DESCRIBE_GROUPS = 15,
	API_LIST_GROUPS = 16,
	API_SASL_HANDSHAKE = 17,
	API_VERSIONS = 18,
	API_CREATE_TOPICS = 19,
	API_DELETE_TOPICS = 20,
	API_DELETE_RECORDS = 21,
	API_INIT_PRODUCER_ID = 22,
	API_OFFSET_FOR_LEADER_EPOCH = 23,
	API_ADD_PARTITIONS_TO_TXN = 24,
	API_ADD_OFFSETS_TO_TXN = 25,
	API_END_TXN = 26,
	API_TXN_OFFSET_COMMIT = 28,
	API_DESCRIBE_ACLS = 29,
	API_CREATE_ACLS = 30,
	API_DELETE_ACLS = 31,
	API_DESCRIBE_CONFIGS = 32,
	API_ALTER_CONFIGS = 33,
	API_ALTER_REPLICA_LOG_DIRS = 34,
	API_DESCRIBE_LOG_DIRS = 35,
	API_SASL_AUTHENTICATE = 36,
	API_CREATE_PARTITIONS = 37,
	API_DELETE_GROUPS = 42,
	API_ELECT_LEADERS = 43,
	API_INCREMENTAL_ALTER_CONFIGS = 44,
	API_ALTER_PARTITION_REASSIGNMENTS = 45,
	API_LIST_PARTITION_REASSIGNMENTS = 46,
	API_OFFSET_DELETE = 47,
	API_DESCRIBE_CLIENT_QUOTAS = 48,
	API_ALTER_CLIENT_QUOTAS = 49,
	API_DESCRIBE_USER_SCRAM_CREDENTIALS = 50,
	API_ALTER_USER_SCRAM_CREDENTIALS = 51,
	API_DESCRIBE_QUORUM = 55,
	API_UPDATE_FEATURES = 57,
	API_DESCRIBE_CLUSTER = 60,
	API_DESCRIBE_PRODUCERS = 61,
	API_UNREGISTER_BROKER = 64,
	API_DESCRIBE_TRANSACTIONS = 65,
	API_LIST_TRANSACTIONS = 66,
	API_CONSUMER_GROUP_HEARTBEAT = 68,
	API_CONSUMER_GROUP_DESCRIBE = 69,
	API_LIST_CONFIG_RESOURCES = 74,
	API_DESCRIBE_TOPIC_PARTITIONS = 75,
	API_SHARE_GROUP_HEARTBEAT = 76,
	API_SHARE_GROUP_DESCRIBE = 77,
	API_SHARE_FETCH = 78,
	API_SHARE_ACKNOWLEDGE = 79,
	API_DESCRIBE_SHARE_GROUP_OFFSETS = 90,
	API_ALTER_SHARE_GROUP_OFFSETS = 91,
	API_DELETE_SHARE_GROUP_OFFSETS = 92,
	API_KEY_CNT,
};

/* A private request between two topicfs clusters; see QUERY_PEER in
 * shared/mirror/mirror_message.h.
 */
#define API_MIRROR_PEER 20054
#define API_MIRROR_SOFTWARE "topicfs-mirror"

struct api {
	int16_t key, min, max;
	int16_t flexible; /* the first flexible version */
	bool is_brokers;  /* the broker serves it on its socket; otherwise the gateway does */
};

/* Parses the header of a request, which excludes the length prefix, and writes the response header
 * to q->out unless that is NULL. Returns NULL if the request is malformed or unsupported. Any
 * version of ApiVersions is accepted. */
const struct api *api_begin(struct call *q, const void *data, size_t len);
/* Whether a group's members send the request. api_is_about_groups() adds those of its tools. */
bool api_is_from_member(int16_t key);
/* Whether the request and its response have a ticket of share_ticket.h on the socket. */
bool api_has_share_session(int16_t key);
/* Whether its items for a coordinator concern the queue of a share group. */
bool api_is_about_shares(int16_t key);
bool api_is_about_groups(int16_t key);
/* Stands for a cluster ID in api_put_versions(). It is 0 only for an empty ID. */
uint64_t api_cluster_hash(struct word id);
/* Writes the body of the ApiVersions response, with an error if the client expects another cluster.
 * `cluster` is 0 if the ID is unknown. */
void api_put_versions(struct call *q, uint64_t cluster);
/* The level of one of Kafka's features, or -1 if topicfs does not have it. */
int api_feature_level(struct word name);

#endif

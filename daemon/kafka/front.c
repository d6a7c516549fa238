#include "daemon/kafka/front.h"

#include "daemon/kafka/admin.h"
#include "daemon/kafka/connection.h"
#include "daemon/kafka/fetch.h"
#include "daemon/kafka/groups.h"
#include "daemon/kafka/handlers.h"
#include "daemon/kafka/produce.h"
#include "daemon/kafka/transact.h"

/* The last entry is that of API_MIRROR_PEER. */
static request_step *const handlers[API_KEY_CNT + 1] = {
	[API_PRODUCE] = produce_handle,
	[API_FETCH] = fetch_handle,
	[API_LIST_OFFSETS] = offsets_list,
	[API_METADATA] = describe_metadata,
	[API_INIT_PRODUCER_ID] = producer_id_init,
	[API_OFFSET_FOR_LEADER_EPOCH] = offsets_epoch_end,
	[API_ADD_PARTITIONS_TO_TXN] = transact_add_partitions,
	[API_ADD_OFFSETS_TO_TXN] = transact_add_offsets,
	[API_END_TXN] = transact_end,
	[API_TXN_OFFSET_COMMIT] = transact_commit_offsets,
	[API_FIND_COORDINATOR] = groups_find_coordinator,
	[API_JOIN_GROUP] = groups_join,
	[API_SYNC_GROUP] = groups_sync,
	[API_HEARTBEAT] = groups_heartbeat,
	[API_LEAVE_GROUP] = groups_leave,
	[API_CONSUMER_GROUP_HEARTBEAT] = groups_beat,
	[API_SHARE_GROUP_HEARTBEAT] = groups_beat,
	[API_OFFSET_COMMIT] = groups_commit,
	[API_OFFSET_FETCH] = groups_fetch_offsets,
	[API_OFFSET_DELETE] = groups_delete_offsets,
	[API_DESCRIBE_GROUPS] = groups_describe,
	[API_CONSUMER_GROUP_DESCRIBE] = groups_describe,
	[API_SHARE_GROUP_DESCRIBE] = groups_describe,
	[API_LIST_GROUPS] = groups_list,
	[API_DELETE_GROUPS] = groups_delete,
	[API_SHARE_FETCH] = share_fetch,
	[API_SHARE_ACKNOWLEDGE] = share_fetch,
	[API_DESCRIBE_SHARE_GROUP_OFFSETS] = share_describe_offsets,
	[API_ALTER_SHARE_GROUP_OFFSETS] = share_alter_offsets,
	[API_DELETE_SHARE_GROUP_OFFSETS] = share_delete_offsets,
	[API_CREATE_TOPICS] = admin_create_topics,
	[API_DELETE_TOPICS] = admin_delete_topics,
	[API_CREATE_PARTITIONS] = admin_create_partitions,
	[API_DELETE_RECORDS] = admin_delete_records,
	[API_UNREGISTER_BROKER] = admin_unregister_broker,
	[API_DESCRIBE_CONFIGS] = admin_describe_configs,
	[API_ALTER_CONFIGS] = admin_alter_configs,
	[API_INCREMENTAL_ALTER_CONFIGS] = groups_alter_configs,
	[API_LIST_CONFIG_RESOURCES] = admin_list_config_resources,
	[API_ELECT_LEADERS] = admin_elect_leaders,
	[API_ALTER_PARTITION_REASSIGNMENTS] = admin_reassign,
	[API_LIST_PARTITION_REASSIGNMENTS] = admin_list_reassignments,
	[API_DESCRIBE_CLIENT_QUOTAS] = admin_describe_quotas,
	[API_ALTER_CLIENT_QUOTAS] = admin_alter_quotas,
	[API_DESCRIBE_USER_SCRAM_CREDENTIALS] = admin_describe_users,
	[API_ALTER_USER_SCRAM_CREDENTIALS] = admin_alter_users,
	[API_DESCRIBE_ACLS] = admin_describe_acls,
	[API_CREATE_ACLS] = admin_change_acls,
	[API_DELETE_ACLS] = admin_change_acls,
	[API_UPDATE_FEATURES] = admin_update_features,
	[API_DESCRIBE_CLUSTER] = describe_cluster,
	[API_ALTER_REPLICA_LOG_DIRS] = alter_log_dirs,
	[API_DESCRIBE_LOG_DIRS] = describe_log_dirs,
	[API_DESCRIBE_QUORUM] = describe_quorum,
	[API_DESCRIBE_PRODUCERS] = transact_describe_producers,
	[API_DESCRIBE_TRANSACTIONS] = transact_describe,
	[API_LIST_TRANSACTIONS] = transact_list,
	[API_DESCRIBE_TOPIC_PARTITIONS] = describe_topic_partitions,
	[API_KEY_CNT] = mirror_peer_handle,
};

void kafka_init(struct kafka_front *front, struct host *host, struct streams *streams)
{
	*front = (struct kafka_front){ .host = host, .streams = streams, .handlers = handlers };
	list_init(&front->requests);
	list_init(&front->runnable);
	list_init(&front->reading_ahead);
	list_init(&front->lessee_list);
	list_init(&front->ids.waiting);
	streams->memory = &host->memory;
	forwarder_init(&front->forwarder);
	connection_service(front, &streams->services[SOCKET_KAFKA]);
}

void kafka_tick(struct kafka_front *front, int64_t mono_ms)
{
	timers_wake_at(&front->host->timers, originals_tick(&front->originals, mono_ms));
	timers_wake_at(&front->host->timers, originals_tick(&front->tail, mono_ms));
	pressure_tick(&front->pressure, front->host, mono_ms);
	connections_tick(front, mono_ms);
	forwarder_tick(front, mono_ms);
}

void kafka_stop(struct kafka_front *front)
{
	if (front->host)
		share_lessees_free(front);
}

void kafka_fini(struct kafka_front *front)
{
	if (!front->host)
		return;
	front->streams = NULL;
	requests_free(front);
	ASSERT(!front->waiting_cnt);
	forwarder_fini(&front->forwarder);
	originals_clear(&front->originals);
	originals_clear(&front->tail);
}

#include "gateway/kafka/call.h"

#include <errno.h>

static call_handler *const handlers[API_KEY_CNT] = {
	[API_PRODUCE] = call_produce,
	[API_FETCH] = call_fetch,
	[API_LIST_OFFSETS] = call_list_offsets,
	[API_METADATA] = call_metadata,
	[API_OFFSET_COMMIT] = call_offset_commit,
	[API_OFFSET_FETCH] = call_offset_fetch,
	[API_FIND_COORDINATOR] = call_find_coordinator,
	[API_JOIN_GROUP] = call_join_group,
	[API_HEARTBEAT] = call_heartbeat,
	[API_LEAVE_GROUP] = call_leave_group,
	[API_SYNC_GROUP] = call_sync_group,
	[API_DESCRIBE_GROUPS] = call_describe_groups,
	[API_LIST_GROUPS] = call_list_groups,
	[API_SASL_HANDSHAKE] = call_sasl_handshake,
	[API_VERSIONS] = api_put_versions,
	[API_CREATE_TOPICS] = call_create_topics,
	[API_DELETE_TOPICS] = call_delete_topics,
	[API_DELETE_RECORDS] = call_delete_records,
	[API_INIT_PRODUCER_ID] = call_init_producer_id,
	[API_OFFSET_FOR_LEADER_EPOCH] = call_epoch_ends,
	[API_ADD_PARTITIONS_TO_TXN] = call_add_partitions,
	[API_ADD_OFFSETS_TO_TXN] = call_add_offsets,
	[API_END_TXN] = call_end_transaction,
	[API_TXN_OFFSET_COMMIT] = call_commit_in_transaction,
	[API_DESCRIBE_ACLS] = call_describe_acls,
	[API_DESCRIBE_CONFIGS] = call_describe_configs,
	[API_SASL_AUTHENTICATE] = call_sasl_authenticate,
	[API_CREATE_PARTITIONS] = call_create_partitions,
	[API_DELETE_GROUPS] = call_delete_groups,
	[API_INCREMENTAL_ALTER_CONFIGS] = call_alter_configs,
	[API_DESCRIBE_CLUSTER] = call_describe_cluster,
	[API_CONSUMER_GROUP_HEARTBEAT] = call_consumer_heartbeat,
};

/* With tokens, a client may send only ApiVersions and SASL requests until it has authenticated. */
static bool is_allowed(const struct call *q)
{
	return !client_of(q)->kafka->users || client_of(q)->is_known || q->key == API_VERSIONS ||
	       q->key == API_SASL_HANDSHAKE || q->key == API_SASL_AUTHENTICATE;
}

bool call_is_alike(struct call *next, const struct call *q)
{
	int16_t key = in_i16(next), version = in_i16(next);

	in_i32(next);
	next->is_flexible = false;
	in_text(next);
	next->is_flexible = q->is_flexible;
	in_tags(next);
	return !next->in.err && key == q->key && version == q->version;
}

bool call_do(struct call *q, const void *data, size_t len)
{
	if (!api_begin(q, data, len))
		return false;
	if (!is_allowed(q)) {
		q->in.err = -EACCES;
		return false;
	}
	client_of(q)->is_silent = false;
	*client_of(q)->taps->permitted = 0;
	handlers[q->key](q);
	return !q->in.err && !buf_err(q->out);
}

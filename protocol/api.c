#include "protocol/api.h"

/* No version of the API is flexible. */
#define NEVER INT16_MAX

/* librdkafka disables compression for a broker without Produce v2, so versions 0 to 2 are listed
 * too. Only their responses differ. */
static const struct api apis[] = {
	{ API_PRODUCE, 0, 13, 9, true },
	{ API_FETCH, 4, 18, 12, true },
	{ API_LIST_OFFSETS, 1, 10, 6, true },
	{ API_METADATA, 0, 13, 9, true },
	{ API_OFFSET_COMMIT, 2, 8, 8, false },
	{ API_OFFSET_FETCH, 1, 7, 6, false },
	{ API_FIND_COORDINATOR, 0, 3, 3, false },
	{ API_JOIN_GROUP, 0, 7, 6, false },
	{ API_HEARTBEAT, 0, 4, 4, false },
	{ API_LEAVE_GROUP, 0, 4, 4, false },
	{ API_SYNC_GROUP, 0, 5, 4, false },
	{ API_DESCRIBE_GROUPS, 0, 5, 5, false },
	{ API_LIST_GROUPS, 0, 4, 3, false },
	{ API_SASL_HANDSHAKE, 0, 1, NEVER, false },
	{ API_VERSIONS, 0, 3, 3, false },
	{ API_CREATE_TOPICS, 2, 6, 5, false },
	{ API_DELETE_TOPICS, 1, 5, 4, false },
	{ API_DELETE_RECORDS, 0, 2, 2, false },
	{ API_INIT_PRODUCER_ID, 0, 5, 2, true },
	{ API_OFFSET_FOR_LEADER_EPOCH, 2, 4, 4, true },
	{ API_ADD_PARTITIONS_TO_TXN, 0, 3, 3, true },
	{ API_ADD_OFFSETS_TO_TXN, 0, 4, 3, true },
	{ API_END_TXN, 0, 4, 3, true },
	{ API_TXN_OFFSET_COMMIT, 0, 4, 3, true },
	{ API_DESCRIBE_ACLS, 1, 3, 2, false },
	{ API_DESCRIBE_CONFIGS, 1, 4, 4, false },
	{ API_SASL_AUTHENTICATE, 0, 2, 2, false },
	{ API_CREATE_PARTITIONS, 0, 3, 2, false },
	{ API_DELETE_GROUPS, 0, 2, 2, false },
	{ API_INCREMENTAL_ALTER_CONFIGS, 0, 1, 1, false },
	{ API_DESCRIBE_CLUSTER, 0, 2, 0, true },
	{ API_CONSUMER_GROUP_HEARTBEAT, 0, 1, 0, false },
};

void api_put_versions(struct call *q)
{
	int16_t version = q->version;
	bool is_known = version <= 3;

	if (!is_known) /* Respond to an unknown version with version 0. */
		q->version = 0;
	q->is_flexible = q->version >= 3;
	out_error(q, is_known ? ERROR_NONE : ERROR_UNSUPPORTED_VERSION);
	out_cnt(q, ARRAY_CNT(apis));
	for (size_t i = 0; i < ARRAY_CNT(apis); i++) {
		out_i16(q, apis[i].key);
		out_i16(q, apis[i].min);
		out_i16(q, apis[i].max);
		out_tags(q);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_tags(q);
}

static const struct api *find_api(int16_t key, int16_t version)
{
	for (size_t i = 0; i < ARRAY_CNT(apis); i++)
		if (apis[i].key == key &&
		    (key == API_VERSIONS || (version >= apis[i].min && version <= apis[i].max)))
			return &apis[i];
	return NULL;
}

const struct api *api_begin(struct call *q, const void *data, size_t len)
{
	const struct api *api;
	int32_t correlation_id;

	cur_init(&q->in, data, len);
	q->is_flexible = false;
	q->key = in_i16(q);
	q->version = in_i16(q);
	correlation_id = in_i32(q);
	q->client_id = in_text(q);
	api = find_api(q->key, q->version);
	if (q->in.err || !api)
		return NULL;
	q->is_flexible = q->version >= api->flexible;
	if (q->out)
		out_i32(q, correlation_id);
	/* The response header has tags too, except in ApiVersions. */
	if (q->key == API_VERSIONS)
		return api;
	in_tags(q);
	if (q->out)
		out_tags(q);
	return q->in.err ? NULL : api;
}

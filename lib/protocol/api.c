#include "lib/protocol/api.h"

#include "lib/base/hash.h"

/* No version of the API is flexible. */
#define NEVER INT16_MAX
/* The newest version of ApiVersions. */
#define VERSIONS_MAX 5

/* librdkafka disables compression for a broker without Produce v2, so versions 0 to 2 are listed
 * too. Only their responses differ. */
static const struct api apis[] = {
	{ API_PRODUCE, 0, 13, 9, true },
	{ API_FETCH, 4, 18, 12, true },
	{ API_LIST_OFFSETS, 0, 11, 6, true },
	{ API_METADATA, 0, 13, 9, true },
	{ API_OFFSET_COMMIT, 2, 10, 8, true },
	{ API_OFFSET_FETCH, 1, 10, 6, true },
	{ API_FIND_COORDINATOR, 0, 6, 3, true },
	{ API_JOIN_GROUP, 0, 9, 6, true },
	{ API_HEARTBEAT, 0, 4, 4, true },
	{ API_LEAVE_GROUP, 0, 5, 4, true },
	{ API_SYNC_GROUP, 0, 5, 4, true },
	{ API_DESCRIBE_GROUPS, 0, 6, 5, true },
	{ API_LIST_GROUPS, 0, 5, 3, true },
	{ API_SASL_HANDSHAKE, 0, 1, NEVER, false },
	{ API_VERSIONS, 0, VERSIONS_MAX, 3, false },
	{ API_CREATE_TOPICS, 0, 7, 5, true },
	{ API_DELETE_TOPICS, 1, 6, 4, true },
	{ API_DELETE_RECORDS, 0, 2, 2, true },
	{ API_INIT_PRODUCER_ID, 0, 5, 2, true },
	{ API_OFFSET_FOR_LEADER_EPOCH, 2, 4, 4, true },
	{ API_ADD_PARTITIONS_TO_TXN, 0, 3, 3, true },
	{ API_ADD_OFFSETS_TO_TXN, 0, 4, 3, true },
	{ API_END_TXN, 0, 5, 3, true },
	{ API_TXN_OFFSET_COMMIT, 0, 5, 3, true },
	{ API_DESCRIBE_ACLS, 1, 3, 2, true },
	{ API_CREATE_ACLS, 1, 3, 2, true },
	{ API_DELETE_ACLS, 1, 3, 2, true },
	{ API_DESCRIBE_CONFIGS, 1, 4, 4, true },
	{ API_ALTER_CONFIGS, 0, 2, 2, true },
	{ API_ALTER_REPLICA_LOG_DIRS, 1, 2, 2, true },
	{ API_DESCRIBE_LOG_DIRS, 1, 5, 2, true },
	{ API_SASL_AUTHENTICATE, 0, 2, 2, false },
	{ API_CREATE_PARTITIONS, 0, 3, 2, true },
	{ API_DELETE_GROUPS, 0, 2, 2, true },
	{ API_ELECT_LEADERS, 0, 2, 2, true },
	{ API_INCREMENTAL_ALTER_CONFIGS, 0, 1, 1, true },
	{ API_ALTER_PARTITION_REASSIGNMENTS, 0, 1, 0, true },
	{ API_LIST_PARTITION_REASSIGNMENTS, 0, 0, 0, true },
	{ API_OFFSET_DELETE, 0, 0, NEVER, true },
	{ API_DESCRIBE_CLIENT_QUOTAS, 0, 1, 1, true },
	{ API_ALTER_CLIENT_QUOTAS, 0, 1, 1, true },
	{ API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, 0, true },
	{ API_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, 0, true },
	{ API_DESCRIBE_QUORUM, 0, 2, 0, true },
	{ API_UPDATE_FEATURES, 0, 2, 0, true },
	{ API_DESCRIBE_CLUSTER, 0, 2, 0, true },
	{ API_DESCRIBE_PRODUCERS, 0, 0, 0, true },
	{ API_UNREGISTER_BROKER, 0, 0, 0, true },
	{ API_DESCRIBE_TRANSACTIONS, 0, 0, 0, true },
	{ API_LIST_TRANSACTIONS, 0, 2, 0, true },
	{ API_CONSUMER_GROUP_HEARTBEAT, 0, 1, 0, true },
	{ API_CONSUMER_GROUP_DESCRIBE, 0, 1, 0, true },
	{ API_LIST_CONFIG_RESOURCES, 0, 1, 0, true },
	{ API_DESCRIBE_TOPIC_PARTITIONS, 0, 0, 0, true },
	{ API_SHARE_GROUP_HEARTBEAT, 1, 1, 0, true },
	{ API_SHARE_GROUP_DESCRIBE, 1, 1, 0, true },
	{ API_SHARE_FETCH, 1, 2, 0, true },
	{ API_SHARE_ACKNOWLEDGE, 1, 2, 0, true },
	{ API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 0, true },
	{ API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, 0, true },
	{ API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, 0, true },
};

/* It is advertised only to topicfs-mirror. Kafka's tools would list it as unknown. */
static const struct api peer_api = { API_MIRROR_PEER, 0, 0, NEVER, true };

/* Kafka's features that concern clients. */
static const struct feature {
	const char *name;
	int16_t level;
} features[] = {
	{ "group.version", 1 },	      /* group.protocol=consumer */
	{ "share.version", 1 },	      /* share groups */
	{ "transaction.version", 2 }, /* an epoch for each transaction */
};

int api_feature_level(struct word name)
{
	for (const struct feature *f = features; f < features + ARRAY_CNT(features); f++)
		if (word_is(name, f->name))
			return f->level;
	return -1;
}

enum { TAG_SUPPORTED, TAG_EPOCH, TAG_FINALIZED };

static void put_features(struct call *q, int tag)
{
	size_t len = 1;

	/* Each length is a varint of one byte. */
	for (const struct feature *f = features; f < features + ARRAY_CNT(features); f++)
		len += 1 + strlen(f->name) + 2 * sizeof(int16_t) + 1;
	out_varint(q, (uint64_t)tag);
	out_varint(q, len);
	out_cnt(q, ARRAY_CNT(features));
	for (const struct feature *f = features; f < features + ARRAY_CNT(features); f++) {
		out_str(q, f->name);
		out_i16(q, f->level); /* the lowest and the highest level */
		out_i16(q, f->level);
		out_tags(q);
	}
}

/* The request's fields are optional here, so it is not rejected if they are malformed. */
static bool is_from_mirror(const struct call *q)
{
	struct call copy = *q;

	if (q->version < 3 || q->version > VERSIONS_MAX)
		return false;
	in_tags(&copy);
	return word_is(in_text(&copy), API_MIRROR_SOFTWARE);
}

uint64_t api_cluster_hash(struct word id)
{
	return id.len ? hash_xxh3(id.text, id.len) | 1 : 0;
}

/* KIP-1242. The expected node ID is ignored, because any gateway serves any partition and group. */
static bool is_misrouted(const struct call *q, uint64_t cluster)
{
	struct call copy = *q;
	struct word expected;

	if (q->version < 5 || !cluster)
		return false;
	in_tags(&copy);
	in_text(&copy); /* the client's name and version */
	in_text(&copy);
	expected = in_text(&copy);
	return !copy.in.err && expected.text && api_cluster_hash(expected) != cluster;
}

void api_put_versions(struct call *q, uint64_t cluster)
{
	size_t cnt = ARRAY_CNT(apis) + is_from_mirror(q);
	int error = ERROR_NONE;

	if (q->version > VERSIONS_MAX) {
		error = ERROR_UNSUPPORTED_VERSION;
		q->version = 0; /* every client can read it */
	} else if (is_misrouted(q, cluster)) {
		error = ERROR_REBOOTSTRAP_REQUIRED;
	}
	q->is_flexible = q->version >= 3;
	out_error(q, error);
	out_cnt(q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++) {
		const struct api *api = i < ARRAY_CNT(apis) ? &apis[i] : &peer_api;

		out_i16(q, api->key);
		out_i16(q, api->min);
		out_i16(q, api->max);
		out_tags(q);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	if (!q->is_flexible)
		return;
	out_varint(q, 3); /* tagged fields */
	put_features(q, TAG_SUPPORTED);
	out_varint(q, TAG_EPOCH);
	out_varint(q, sizeof(int64_t));
	out_i64(q, 1);
	put_features(q, TAG_FINALIZED);
}

bool api_is_from_member(int16_t key)
{
	return key == API_JOIN_GROUP || key == API_SYNC_GROUP || key == API_HEARTBEAT ||
	       key == API_LEAVE_GROUP || key == API_OFFSET_COMMIT || key == API_OFFSET_FETCH ||
	       key == API_CONSUMER_GROUP_HEARTBEAT || key == API_SHARE_GROUP_HEARTBEAT;
}

bool api_has_share_session(int16_t key)
{
	return key == API_SHARE_FETCH || key == API_SHARE_ACKNOWLEDGE;
}

bool api_is_about_shares(int16_t key)
{
	return api_has_share_session(key) || key == API_DESCRIBE_SHARE_GROUP_OFFSETS ||
	       key == API_ALTER_SHARE_GROUP_OFFSETS || key == API_DELETE_SHARE_GROUP_OFFSETS ||
	       key == API_INCREMENTAL_ALTER_CONFIGS;
}

bool api_is_about_groups(int16_t key)
{
	return api_is_from_member(key) || api_is_about_shares(key) || key == API_FIND_COORDINATOR ||
	       key == API_DESCRIBE_GROUPS || key == API_CONSUMER_GROUP_DESCRIBE ||
	       key == API_SHARE_GROUP_DESCRIBE || key == API_LIST_GROUPS ||
	       key == API_DELETE_GROUPS || key == API_OFFSET_DELETE;
}

static const struct api *find_api(int16_t key, int16_t version)
{
	for (size_t i = 0; i < ARRAY_CNT(apis); i++)
		if (apis[i].key == key &&
		    (key == API_VERSIONS || (version >= apis[i].min && version <= apis[i].max)))
			return &apis[i];
	return key == API_MIRROR_PEER && !version ? &peer_api : NULL;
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

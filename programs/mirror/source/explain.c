#include "programs/mirror/source/explain.h"

#include "lib/protocol/error.h"

static const struct meaning {
	int error;
	bool is_transient;
	const char *text;
} meanings[] = {
	{ ERROR_UNKNOWN, false, "an internal error, which its log may explain" },
	{ ERROR_OFFSET_OUT_OF_RANGE, true, "that the offset is out of range" },
	{ ERROR_CORRUPT_MESSAGE, false, "that its log is corrupt" },
	{ ERROR_UNKNOWN_TOPIC_OR_PARTITION, false, "that it has no such topic or partition" },
	{ ERROR_LEADER_NOT_AVAILABLE, true, "that the partition has no leader" },
	{ ERROR_NOT_LEADER, true, "that the broker is not the partition's leader" },
	{ ERROR_REQUEST_TIMED_OUT, true, "a timeout" },
	{ ERROR_BROKER_NOT_AVAILABLE, true, "that a broker is unavailable" },
	{ ERROR_REPLICA_NOT_AVAILABLE, true, "that a replica is unavailable" },
	{ ERROR_NETWORK, true, "a network error" },
	{ ERROR_COORDINATOR_LOAD_IN_PROGRESS, true, "that the group coordinator is loading" },
	{ ERROR_COORDINATOR_NOT_AVAILABLE, true, "that the group coordinator is unavailable" },
	{ ERROR_NOT_COORDINATOR, true, "that the group coordinator has moved" },
	{ ERROR_INVALID_TOPIC, false, "that the topic's name is invalid" },
	{ ERROR_UNSUPPORTED_VERSION, false, "that it does not support the request" },
	{ ERROR_NOT_CONTROLLER, true, "that the controller has moved" },
	{ ERROR_INVALID_REQUEST, false, "that the request is invalid" },
	{ ERROR_KAFKA_STORAGE, true, "a disk error" },
	{ ERROR_GROUP_ID_NOT_FOUND, false, "that it has no such group" },
	{ ERROR_FENCED_LEADER_EPOCH, true, "that the partition's leader has changed" },
	{ ERROR_UNKNOWN_LEADER_EPOCH, true, "that the partition's new leader is not ready" },
	{ ERROR_OFFSET_NOT_AVAILABLE, true, "that the partition's new leader is not ready" },
	{ ERROR_UNSTABLE_OFFSET_COMMIT, true, "that an open transaction has offsets of the group" },
	{ ERROR_UNKNOWN_TOPIC_ID, false, "that it has no topic with this ID" },
	{ ERROR_INCONSISTENT_TOPIC_ID, true, "that the topic's ID has changed" },
};

static const struct meaning *find(int error)
{
	for (const struct meaning *m = meanings; m < meanings + ARRAY_CNT(meanings); m++)
		if (m->error == error)
			return m;
	return NULL;
}

bool explain_is_transient(int error)
{
	const struct meaning *m = find(error);

	return m && m->is_transient;
}

void explain_error(int error, struct word name, const char *operation, char ret[SENTENCE_MAX])
{
	const struct meaning *m = find(error);

	if (error == ERROR_TOPIC_AUTHORIZATION_FAILED || error == ERROR_GROUP_AUTHORIZATION_FAILED)
		sentence_refuse(ret, "the link's user needs the ACL %s on the source's %s %.*s",
				operation,
				error == ERROR_GROUP_AUTHORIZATION_FAILED ? "group" : "topic",
				(int)name.len, name.len ? name.text : "");
	else if (error == ERROR_CLUSTER_AUTHORIZATION_FAILED)
		sentence_refuse(ret, "the link's user needs the ACL %s on the source's cluster",
				operation);
	else if (m)
		sentence_refuse(ret, "the source reports %s", m->text);
	else
		sentence_refuse(ret, "the source reports Kafka's error %d", error);
}

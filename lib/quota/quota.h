/* The limits that a quota can set. raft/metadata/access/quotas.h stores them. */
#ifndef TOPICFS_QUOTA_QUOTA_H
#define TOPICFS_QUOTA_QUOTA_H

#include <stdint.h>

/* The metadata stores these numbers. */
enum quota_key {
	QUOTA_PRODUCE,
	QUOTA_CONSUME,
	QUOTA_CONNECTIONS,
	QUOTA_PARTITIONS,
	QUOTA_TRANSACTION_BYTES,
	QUOTA_GROUPS, /* this and the following keys require wire version 9 */
	QUOTA_SUBJECTS,
	QUOTA_SCHEMA_BYTES,
	QUOTA_KEY_CNT,
	/* Not a quota: the limiter's key for coordinator.state.byte.rate. */
	QUOTA_STATE = QUOTA_KEY_CNT,
};

/* For error messages. */
#define QUOTA_KEY_NAMES                                                                            \
	"producer_byte_rate, consumer_byte_rate, connections, partitions, transaction_bytes, "     \
	"groups, subjects or schema_bytes"

#define QUOTA_UNLIMITED UINT64_MAX

/* The limit that applies to one client for one key. */
struct quota_limit {
	uint64_t value; /* or QUOTA_UNLIMITED */
	/* Identifies the client ID that the quota names, or is 0 if it names none. */
	uint32_t client;
	bool is_shared; /* all users with that client ID have one budget */
};

static inline const char *quota_key_name(enum quota_key key)
{
	static const char *const names[QUOTA_KEY_CNT] = {
		"producer_byte_rate", "consumer_byte_rate", "connections",
		"partitions",	      "transaction_bytes",  "groups",
		"subjects",	      "schema_bytes"
	};

	return names[key];
}

static inline bool quota_is_rate(enum quota_key key)
{
	return key == QUOTA_PRODUCE || key == QUOTA_CONSUME;
}

#endif

/*
 * Permissions of the topics into which the broker copies records: mirrors, saved tails and
 * dead-letter topics. docs/internals/security.md#permissions has the reasons.
 */
#ifndef TOPICFS_METADATA_ACCESS_COPIES_H
#define TOPICFS_METADATA_ACCESS_COPIES_H

#include "raft/metadata/access/acls.h"

/* A saved tail is named TOPIC.unmirrored or TOPIC.unmirrored.N, and has the deny rules of TOPIC.
 * A longer TOPIC is truncated to TAIL_BASE_MAX, so only a literal rule opens such a tail. */
#define TAIL_SUFFIX ".unmirrored"
#define TAIL_BASE_MAX (TOPIC_NAME_MAX - sizeof(TAIL_SUFFIX ".4294967295"))

/* Summarizes the principals that rules forbid to read a topic. It is 0 if there are none. */
uint32_t acls_denied_hash(const struct access *a, const char *topic);

enum acl_escape {
	ESCAPE_NONE,	/* the copy has all deny rules of the original */
	ESCAPE_BY_MODE, /* it lacks one, so its mode must not let other users read */
	ESCAPE_BY_RULE, /* it lacks one, and an allow rule may match the same user */
};

/* *ret_principal is the principal of the missing deny rule. It borrows from the table. */
enum acl_escape acls_find_escape(const struct access *a, const char *original, const char *copy,
				 const char **ret_principal);

/*
 * Permissions are *derived* while only the broker has set them. The metadata has no field for that.
 * Instead, they have changed a whole number of seconds after the topic's creation, and a user's
 * change never gets such a time.
 */
static inline bool perms_are_derived(int64_t created_ms, int64_t perms_ms)
{
	return ((uint64_t)perms_ms - (uint64_t)created_ms) % 1000 == 0;
}

/* The time to store for a change of permissions. */
static inline int64_t perms_time_ms(int64_t created_ms, int64_t now_ms, bool is_derived)
{
	now_ms = MAX(now_ms, created_ms);
	return is_derived ? now_ms - (now_ms - created_ms) % 1000
			  : now_ms + perms_are_derived(created_ms, now_ms);
}

#endif

/*
 * The table of quotas. As in Kafka, a quota belongs to an *entity*: a user, a client ID or both,
 * each of which is a name or the default.
 *
 * A change is: the user and the client ID, each as a u8 enum quota_scope and, for a name, a length
 * byte and that many bytes; u8 keys to set, u8 keys to remove, with bit n for enum quota_key n; and
 * a u64 for each key to set. An entity without keys is deleted. Removing a key that is not set
 * changes nothing.
 */
#ifndef TOPICFS_METADATA_ACCESS_QUOTAS_H
#define TOPICFS_METADATA_ACCESS_QUOTAS_H

#include "lib/quota/quota.h"
#include "raft/metadata/access/access.h"

/* Bounds the memory of the table, which is about 100 bytes per entity plus its names. */
#define QUOTA_CNT_MAX 50000U
#define QUOTA_NAME_MAX 255U
#define QUOTA_ALL_KEYS ((1U << QUOTA_KEY_CNT) - 1)

/* The metadata stores these numbers. */
enum quota_scope { QUOTA_ABSENT, QUOTA_DEFAULT, QUOTA_NAMED };
enum quota_dimension { QUOTA_USER, QUOTA_CLIENT, QUOTA_DIMENSION_CNT };

struct quota_name {
	enum quota_scope scope;
	struct word name; /* borrowed; empty unless the scope is QUOTA_NAMED */
};

/* An entry of the table, or a change of one. */
struct quota {
	struct quota_name entity[QUOTA_DIMENSION_CNT];
	unsigned set, removed; /* one bit per key */
	uint64_t values[QUOTA_KEY_CNT];
};

extern const struct access_table_ops quotas_ops;

/* Fails with -EINVAL and a message if the change cannot be stored. */
MUST_CHECK int quota_check(const struct quota *q, char ret_message[SENTENCE_MAX]);
void quota_put_change(struct buf *out, const struct quota *q);

/* These two borrow until the table changes, and return NULL if there is no such entry. */
const struct quota *quotas_at(const struct access *a, uint32_t idx);
const struct quota *quotas_find(const struct access *a,
				const struct quota_name entity[QUOTA_DIMENSION_CNT]);
/* The limit of the most specific entity that matches and has the key, in Kafka's order. No default
 * matches root. The result's `client` is valid until the table changes. */
struct quota_limit quotas_limit(const struct access *a, uint32_t uid, struct word client_id,
				enum quota_key key);

/* quota_text.c: the lines of cluster/quotas, such as `user=anna producer_byte_rate=1000000`. */

/* Kafka's name of the entity type. */
const char *quota_dimension_name(enum quota_dimension d);

/* Returns QUOTA_DIMENSION_CNT if there is no such entity type. */
enum quota_dimension quota_dimension_find(struct word name);
/* Fails with -EINVAL and a message that lists the keys. */
MUST_CHECK int quota_key_find(struct word name, enum quota_key *ret,
			      char ret_message[SENTENCE_MAX]);
/* Parses and checks a line. The result borrows from `names`. Fails with -EINVAL. */
MUST_CHECK int quota_parse(struct word line, bool is_removal,
			   char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX], struct quota *ret,
			   char ret_message[SENTENCE_MAX]);
/* Appends a line for the keys that are set, and one for those that are removed. */
void quota_print(const struct quota *q, struct buf *out);

#endif

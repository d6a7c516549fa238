/*
 * Asks a partition's leader about a record that does not exist yet, because open() is the last
 * call whose error a shell reports. See docs/internals/files.md#writing-a-value.
 *
 * A *claim* reserves a key without a value for one creator. It is only in the leader's memory, and
 * expires unless it is renewed. The creator's append must therefore be conditional too.
 *
 * A question travels as a conditional append without records, so it is retried like an append.
 * Its expected offset is the claim's ID times four plus the enum claim_op, and its data is the key.
 */
#ifndef TOPICFS_REPLICATION_PART_CLAIM_H
#define TOPICFS_REPLICATION_PART_CLAIM_H

#include "replication/keys/part_keys.h"

#define CLAIM_RENEW_MS 1000
#define CLAIM_ID_MAX (INT64_MAX / 4)

enum claim_op {
	CLAIM_CHECK, /* fails if the leader would reject an append; needs no key and no ID */
	CLAIM_TAKE,  /* also fails, with APPEND_CONFLICT, if the key has a value or another claim */
	CLAIM_RENEW, /* also restores a claim that a new leader or process lacks */
	CLAIM_DROP,
};

struct claim_request {
	enum claim_op op;
	uint64_t id; /* unique among all creators of the key */
	struct record_key key;
	int64_t now_ms; /* monotonic, on this broker */
};

/* Returns the result, or -EINPROGRESS and completes the token, which may be NULL. The first two
 * operations require part_open_to_append(). */
int part_claim(struct be_partition *p, const struct claim_request *q, struct completion *token,
	       struct be_why *why);

/* ---- For replication/ ---- */

/* Runs on the leader. The caller has made the checks of the first two operations. */
MUST_CHECK int claims_apply(struct be_partition *p, const struct claim_request *q,
			    struct be_why *why);
void claims_free(struct parts *all);
/* part_append_send.c */
MUST_CHECK int part_send_claim(struct be_partition *p, const struct claim_request *q,
			       struct completion *token);

#endif

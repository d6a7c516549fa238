/* The functions that the files of the roster share. */
#ifndef TOPICFS_GROUPS_ROSTER_IMPL_H
#define TOPICFS_GROUPS_ROSTER_IMPL_H

#include "daemon/coordinators/core/kafka/roster.h"

/* roster.c */
/* Replaces an owned text. Returns false, and changes nothing, if there is no memory. */
MUST_CHECK bool roster_copy(struct word *to, struct word from);
/* Replaces those of the member's texts that are not null in `text`, either all or none. */
int roster_set_texts(struct roster *r, struct roster_member *m, const struct word *text);
/* Adds a member that is not in the core yet. */
int roster_add(struct roster *r, enum roster_kind protocol, const struct roster_request *q,
	       struct roster_member **ret);
/* Also removes it from the core. It starts no rebalance of a classic roster. */
void roster_remove(struct roster *r, struct roster_member *m);
struct roster_member *roster_find_id(const struct roster *r, struct word id);
struct roster_member *roster_find_instance(const struct roster *r, struct word instance);
/* When the member times out. */
int64_t roster_expiry_ms(const struct roster *r, const struct roster_member *m);
/* The slot of a classic roster in the core, or GROUP_NONE. */
uint32_t roster_claim_slot(const struct roster *r);

/* roster_lists.c */
uint64_t share_name_hash(const char *topic);
/* Sorts the shares. Of two for one partition, it keeps one that is not revoked. */
void shares_sort(struct buf *shares);
/* The most bytes that a classic member's sorted shares take in the roster's record. */
size_t shares_stored_len(const struct buf *shares);
/* These two search sorted shares, and return NULL if there is no match. */
const struct roster_share *shares_find(const struct buf *shares, const struct roster_share *key);
const struct roster_share *shares_find_topic(const struct buf *shares, uint64_t name_hash);
/* Appends the topics and the owned partitions in a classic consumer's metadata. Either buffer may
 * be NULL. Returns false if the metadata is malformed. In these two functions, a list of more than
 * GROUP_SHARE_MAX partitions sets the buffer's error to -E2BIG. */
bool read_classic_subscription(const struct roster *r, struct word metadata, struct buf *topics,
			       struct buf *owned);
/* Appends the partitions. Returns false if the assignment is malformed or needs its user data. */
bool read_classic_assignment(const struct roster *r, struct word assignment, struct buf *shares);

/* The Kafka error for the state of such a buffer. */
int list_error(const struct buf *list);

/* roster_core.c */
/* Holds the core exclusively, in the name of that gateway. */
int roster_claim(struct roster *r, struct word place, uint32_t uid, int64_t now_ms);
/* Joins the core, or changes the subscription there. Null texts keep the member's values. */
int roster_subscribe(struct roster *r, struct roster_member *m, struct roster_request *q);
/* The same for a classic member with this metadata, which also releases revoked partitions. */
int roster_subscribe_classic(struct roster *r, struct roster_member *m, struct word metadata,
			     int64_t now_ms);
/* From now on, the member may be reading the partitions of that epoch. */
void roster_tell(struct roster *r, struct roster_member *m, int32_t epoch);
/* Releases the partitions that were revoked up to that epoch, and that are not in `owned`. */
void roster_release(struct roster *r, struct roster_member *m, int32_t epoch, struct buf *owned);
/* Brings the member's shares up to date, as of the epoch `next`. Fails with -ENOMEM. */
MUST_CHECK int roster_reconcile(struct roster *r, struct roster_member *m, int32_t next,
				int64_t now_ms);

/* roster_classic.c */
/* Starts a rebalance of a classic roster, and ends its first phase if all members have joined. */
void roster_rebalance(struct roster *r, int64_t now_ms);
/* Returns whether this ID was issued for a join, and forgets the ID. */
bool roster_take_expected(struct roster *r, struct word id);

/* roster_consumer.c */
/* Makes a consumer roster classic. Its members must all use the classic protocol. */
void roster_downgrade(struct roster *r, int64_t now_ms);

#endif

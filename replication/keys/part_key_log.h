/*
 * Lookups by key in the local log, within a view that the caller passes, and the encoding of their
 * results for other brokers. They fail like those of store/log/keys/plog_keys.h, or with
 * -EOPNOTSUPP.
 */
#ifndef TOPICFS_REPLICATION_PART_KEY_LOG_H
#define TOPICFS_REPLICATION_PART_KEY_LOG_H

#include "replication/keys/part_keys.h"
#include "replication/remote/part_remote_serve.h"

/* A record that another broker has sent. `batch` points to the other fields. */
struct key_record {
	struct batch batch;
	struct record rec;
	uint32_t value_pos[2];
};

/* Fails with -EOPNOTSUPP if the partition has no index. */
MUST_CHECK int key_log_check(const struct be_partition *p);
/* The message for -EOPNOTSUPP. */
const char *key_log_explain(const struct be_partition *p);

/* The local versions of part_key_batch(), part_key_last() and part_key_back(). */
MUST_CHECK int key_log_next(struct be_partition *p, const struct part_view *v,
			    struct record_key key, int64_t offset, const struct batch **ret);
MUST_CHECK int key_log_last(struct be_partition *p, const struct part_view *v,
			    struct record_key key, int64_t before, const struct batch **ret);
MUST_CHECK int key_log_back(struct be_partition *p, const struct part_view *v,
			    struct record_key key, int64_t offset, int64_t n, int64_t ret[2]);

/* The local versions of part_key_list() and part_prefix_batch(). */
MUST_CHECK int key_log_list(struct be_partition *p, const struct part_view *v,
			    const struct key_listing *l, struct key_item *ret);
MUST_CHECK int key_log_scan(struct be_partition *p, const struct part_view *v,
			    struct record_key prefix, int64_t offset, const struct batch **ret,
			    int64_t *ret_end);

/* Serves a request for which query_is_by_key() is true. */
MUST_CHECK int key_log_query(struct be_partition *p, const struct part_view *v,
			     const struct query *l, int64_t ret[3], struct buf *out);
/* Decodes the first record at or after `offset` in a response, and borrows its bytes. Fails with
 * PART_AT_END or -EBADMSG. */
MUST_CHECK int key_record_find(const struct buf *response, int64_t offset, struct key_record *ret);
/* Append a batch of one record, and an item, to a response. */
void key_record_put(struct buf *out, const struct batch *b);
void key_item_put(struct buf *out, const struct key_item *item);
/* Decodes an item of a response to QUERY_KEY_LIST, and borrows its bytes. Fails with -EBADMSG. */
MUST_CHECK int key_item_decode(struct cursor *c, struct key_record *room, struct key_item *ret);

/*
 * Checks the condition of an append by key against the whole log from the view's start on.
 *
 * APPEND_CONFLICT means that the key has a record at or after the expected offset, which is not 0.
 * Once that record is committed, the condition can never hold again. Any other mismatch is
 * APPEND_TOO_EARLY, because a later record can still make the condition hold.
 *
 * Both set *ret_end to the offset after the key's newest record, or to 0 if it has none.
 */
MUST_CHECK enum append_verdict key_log_compare(struct be_partition *p, const struct part_view *v,
					       struct record_key key, int64_t expected_off,
					       int64_t *ret_end, struct be_why *why);
void key_log_explain_conflict(int64_t expected_off, int64_t end, struct be_why *why);

#endif

/*
 * Transactional producers: each has one session of transactions/ID on the mount, an open `control`
 * of the server that it found as its coordinator. What it produces waits there until it is
 * committed, so every consumer is a read_committed one.
 *
 * The producer's number is that of its session. So every server of a cluster, to which it sends
 * records and offsets, puts them into the same one: through transactions/ID@N, which the mount
 * refuses when the session is over.
 *
 * No errno of a commit is taken as its outcome. After any failure the gateway aborts whatever is
 * still open, so that no commit can start later, and then reads the id's `state`. Until that
 * succeeds, the producer gets COORDINATOR_NOT_AVAILABLE and retries.
 */
#ifndef TOPICFS_KAFKA_TRANSACTION_H
#define TOPICFS_KAFKA_TRANSACTION_H

#include "gateway/kafka/call.h"

struct transactions;
struct transactions *transactions_new(void);
void transactions_free(struct transactions *all);

/* "ID@N" */
#define SESSION_TEXT_LEN (TOPIC_TEXT_LEN + 24)
/* The name of that producer's session in transactions/. False where no id can be called so. */
MUST_CHECK bool transaction_session(struct word id, int64_t producer, char ret[SESSION_TEXT_LEN]);

/* The error for records that the session "ID@N" rejected with that errno. */
int transaction_why_refused(const struct kafka *k, const char *session, int err);

/* All of the following return one of Kafka's errors. */

/* Whether the caller may write to the transactional id. */
int transaction_authorize(const struct call *q, struct word id);
/* Begins a session, and ends the one before. before: the producer's number until then; -1: it is
 * new. */
int transaction_open(const struct call *q, struct word id, int32_t timeout_ms, int64_t before,
		     int64_t *ret_producer);
/* Begins a transaction where there is none yet. */
int transaction_begin(const struct call *q, struct word id, int64_t producer, bool is_for_offsets);
/* A commit or abort may be retried, also at another gateway. */
int transaction_end(const struct call *q, struct word id, int64_t producer, bool commits);

#endif

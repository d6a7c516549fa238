/*
 * Transactional producers. Each has one session in transactions/ID on the mount: a `control` file
 * that its coordinating gateway keeps open. The session buffers the records until the commit, so
 * every consumer is effectively read_committed.
 *
 * The producer ID is the session number. Any gateway that receives the producer's records or
 * offsets can therefore add them to the same session, through transactions/ID@N. The mount rejects
 * that path once the session has ended.
 *
 * The errno of a commit is never taken as its outcome. After any failure the gateway aborts
 * whatever is still open, so that no commit can start later, and then reads the ID's `state`. Until
 * that succeeds, the producer gets COORDINATOR_NOT_AVAILABLE and retries.
 */
#ifndef TOPICFS_KAFKA_TRANSACTION_H
#define TOPICFS_KAFKA_TRANSACTION_H

#include "gateway/kafka/call.h"

struct transactions;
struct transactions *transactions_new(void);
void transactions_free(struct transactions *all);

/* "ID@N" */
#define SESSION_TEXT_LEN (TOPIC_TEXT_LEN + 24)
/* Builds the name of the producer's session in transactions/. Returns false if the ID is
 * invalid. */
MUST_CHECK bool transaction_session(struct word id, int64_t producer, char ret[SESSION_TEXT_LEN]);

/* The error for records that the session "ID@N" rejected with that errno. */
int transaction_why_refused(const struct kafka *k, const char *session, int err);

/* All of the following return a Kafka error code. */

/* Whether the caller may write to the transactional id. */
int transaction_authorize(const struct call *q, struct word id);
/* Starts a session and fences the previous one. before is the producer's previous ID, or -1 for a
 * new producer. */
int transaction_open(const struct call *q, struct word id, int32_t timeout_ms, int64_t before,
		     int64_t *ret_producer);
/* Begins a transaction unless one is open. */
int transaction_begin(const struct call *q, struct word id, int64_t producer, bool is_for_offsets);
/* A commit or abort may be retried, also at another gateway. */
int transaction_end(const struct call *q, struct word id, int64_t producer, bool commits);

#endif

/*
 * Transactions (docs/decisions/transactions.md): what is written through transactions/ID/ is kept
 * here, and stands in no log, until it is committed.
 *
 *   none -- begin --> open -- commit --> committing --> none
 *                       |                 (no way back)
 *                       +-- abort, timeout, the session's end: what was kept is dropped
 *
 * One batch for one partition is appended, and that is all. Everything else is first written whole
 * into __transaction_state, as an *intent*, and made stable. Then each part is appended; its batch
 * has the intent's number as producer id, by which a start finds out what the logs have, and does
 * the rest. When all of it is on stable storage the intent is removed.
 *
 * In a cluster the broker that coordinates the groups owns them (transactions_owner.c).
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_H
#define TOPICFS_DAEMON_TRANSACTIONS_H

#include "daemon/host/host.h"
#include "fusefs/backend_transactions.h"

struct transactions;

/* Reads which ids there are, and finishes what a stop has interrupted. Blocking. On an error
 * sentence (SENTENCE_MAX) says why. */
MUST_CHECK int transactions_open(struct host *host, struct transactions **ret, char *sentence);
/* Takes NULL, as all below. */
void transactions_free(struct transactions *all);
/* Before finished requests of the store are handled: of these one may remove records. */
void transactions_step(struct transactions *all);

/* ---- In a cluster ---- */

/* This broker coordinates the groups from now on: reads what the one before has left, and commits
 * the offsets of what it had begun to commit. Blocking. -EAGAIN and others, with a sentence: it
 * owns none. */
MUST_CHECK int transactions_take_over(struct transactions *all, char *sentence);
/* Another one does: all that is open here is dropped, and whoever waits asks that one. */
void transactions_give_up(struct transactions *all);
/* Goes on with what other brokers have now. */
void transactions_look(struct transactions *all);
/* What is due; returns when it wants to be called next. mono_ms: a clock that does not jump;
 * now_ms: that by which things expire. */
int64_t transactions_tick(struct transactions *all, int64_t now_ms, int64_t mono_ms);
/* Appends its part of /metrics, where there are any ids. */
void transactions_metrics(const struct transactions *all, struct buf *out);
/* Fills in its part of the mount's table. */
void transactions_backend(struct transaction_backend *ret);

#endif

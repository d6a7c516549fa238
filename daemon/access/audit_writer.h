/*
 * Moves audit records from the metadata's outbox (raft/metadata/audit/audit.h) to the audit topic.
 *
 * The controller creates the topic. The leader of its partition then repeats this cycle:
 *
 *   IDLE ── append the missing records ──▶ SYNCING ── durable: propose AUDIT_TRIM ──▶ PROPOSING
 *    ▲                                        │ no longer the leader                      │
 *    └────────────────────────────────────────┴───────────────────────────────────────────┘
 *
 * Each cycle starts by reading the topic's last record, once the whole log is committed. It relies
 * on nothing that an earlier cycle or process knew, so a crash or a failover causes no duplicate. A
 * record leaves the outbox only when min.insync.replicas have synced it, so none is lost.
 */
#ifndef TOPICFS_DAEMON_ACCESS_AUDIT_WRITER_H
#define TOPICFS_DAEMON_ACCESS_AUDIT_WRITER_H

#include "daemon/core/host.h"

/* Zero it and set `host`. */
struct audit_writer {
	struct host *host;
	enum { AUDIT_IDLE, AUDIT_SYNCING, AUDIT_PROPOSING } state;
	struct completion done;
	bool is_waiting; /* for `done` */
	int err;	 /* the result of the last operation */
	/* SYNCING: the leader epoch, the log end, and the number of the next record. */
	int32_t epoch;
	int64_t end;
	uint64_t end_seq;
	int64_t resume_ms; /* after a failure */
};

/* Call it in each round. */
void audit_writer_step(struct audit_writer *w);
/* Appends nothing unless auditing is on. */
void audit_writer_metrics(const struct audit_writer *w, struct buf *out);

#endif

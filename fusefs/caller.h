/*
 * Callers that /proc cannot describe: the clients of the broker's socket, and the processes on
 * other brokers' machines. A FUSE request names its caller by a thread ID. Such a caller gets a
 * negative one, which session_tgid(), session_groups() and session_comm() resolve here.
 *
 * One process can be several callers, because a gateway acts for several users at once.
 */
#ifndef TOPICFS_FUSEFS_CALLER_H
#define TOPICFS_FUSEFS_CALLER_H

#include "base/identity.h"
#include "base/table.h"

struct caller {
	int32_t tid;  /* negative while it is registered, otherwise 0 */
	int32_t tgid; /* its process */
	char comm[17];
	int64_t read_ms;	/* wall clock; the last read of the file that it reopens, or 0 */
	struct identity who;	/* owned */
	struct table_link link; /* private */
};

/* Assigns c->tid. The caller must not move in memory until caller_fini(). */
void caller_register(struct caller *c);
/* Also accepts a caller that was never registered. */
void caller_fini(struct caller *c);
/* Returns NULL if no registered caller has this ID. */
struct caller *caller_find(int32_t tid);

#endif

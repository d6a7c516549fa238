/*
 * Callers that /proc cannot describe: the clients of the broker's socket, and the processes on
 * other brokers' machines. A FUSE request names its caller by a thread ID. Such a caller gets a
 * negative one, which session_tgid(), session_groups() and session_comm() resolve here.
 *
 * One process can be several callers, because a gateway acts for several users at once.
 */
#ifndef TOPICFS_FUSEFS_CALLER_H
#define TOPICFS_FUSEFS_CALLER_H

#include "lib/base/identity.h"
#include "lib/base/table.h"
#include "lib/protocol/thin.h"

struct caller {
	int32_t tid;  /* negative while it is registered, otherwise 0 */
	int32_t tgid; /* its process */
	char comm[17];
	int64_t read_ms;	/* wall clock; the last read of the file that it reopens, or 0 */
	struct identity who;	/* owned */
	struct table_link link; /* private */

	const struct thin_request *thin; /* borrowed; a thin client's current request, or NULL */
	uint64_t session;		 /* of the producer that a thin mount reopens, or 0 */
};

/* Assigns c->tid. The caller must not move in memory until caller_fini(). */
void caller_register(struct caller *c);
/* Also accepts a caller that was never registered. */
void caller_fini(struct caller *c);
/* Returns NULL if no registered caller has this ID. */
struct caller *caller_find(int32_t tid);

/* A thin client's connection has one ID, but serves many threads and processes. This returns its
 * current request, or NULL for any other caller. */
static inline const struct thin_request *caller_thin(int32_t tid)
{
	const struct caller *c = tid < 0 ? caller_find(tid) : NULL;

	return c ? c->thin : NULL;
}

/* The same, but only for a thin mount, whose requests describe their callers. */
static inline const struct thin_request *caller_thin_mount(int32_t tid)
{
	const struct thin_request *q = caller_thin(tid);

	return q && q->is_extended ? q : NULL;
}

/* The ID that a thin client's thread has on its own machine. Any other ID is unchanged. */
static inline int32_t caller_thread(int32_t tid)
{
	const struct thin_request *q = caller_thin(tid);

	return q ? (int32_t)(q->is_extended ? q->caller.thread : q->base.process) : tid;
}

static inline uint64_t caller_session(int32_t tid)
{
	return caller_thin(tid) ? caller_find(tid)->session : 0;
}

#endif

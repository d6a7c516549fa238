/*
 * Threads that send and receive for the event loop (docs/internals/architecture.md#io-threads).
 *
 * A *job* is one attempt on a non-blocking socket, so a slow peer never holds a thread. It starts
 * only after all appends that were pending at its submission, so nothing overtakes its write.
 */
#ifndef TOPICFS_IO_SENDER_H
#define TOPICFS_IO_SENDER_H

#include "lib/base/list.h"
#include "lib/io/writer.h"

#define SENDER_THREADS_MAX 16U

struct sender_pool;

struct send_job {
	void (*run)(struct send_job *job);  /* on a thread */
	void (*done)(struct send_job *job); /* in sender_reap() */
	bool is_busy; /* for the loop: it was submitted, and was neither reaped nor taken back */

	/* Private. */
	struct list link;
	uint64_t mark;
	bool has_run;
};

/* Borrows the writer, and an eventfd that it raises when jobs are done. */
MUST_CHECK int sender_new(unsigned thread_cnt, struct writer *w, int event_fd,
			  struct sender_pool **ret);
/* No job may be busy. Accepts NULL. */
void sender_free(struct sender_pool *s);
/* Whether this much output should be a job. If not, the caller may send it now. Accepts NULL. */
bool sender_wants(struct sender_pool *s, size_t len);
/* Waits until the caller may send in any case. */
void sender_settle(struct sender_pool *s);
/* Calls writer_lend(). A later job may change the bytes, because it starts after their appends.
 * Accepts NULL. */
void sender_lend(struct sender_pool *s, const void *data, size_t len);
void sender_submit(struct sender_pool *s, struct send_job *job);
/* Wakes the threads. Call it once per round, because a wake-up costs as much as a small job. */
void sender_kick(struct sender_pool *s);
/* Waits until the job has run, if it is busy. Its `done` is not called. */
void sender_take_back(struct sender_pool *s, struct send_job *job);
/* Returns whether any job was done. */
bool sender_reap(struct sender_pool *s);
/* Finishes all jobs. From now on, sender_wants() none. */
void sender_stop(struct sender_pool *s);

#endif

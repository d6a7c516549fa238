/*
 * An event loop with its own thread. Each connection belongs to one loop, and only loop_post() may
 * be called from another thread. Events are level-triggered.
 */
#ifndef TOPICFS_KAFKA_LOOP_H
#define TOPICFS_KAFKA_LOOP_H

#include "lib/record/codec.h"
#include "programs/kafka/workers.h"

#include <sys/epoll.h>
#include <sys/uio.h>

/* The current round of events may still refer to a removed watch, so free it in a posted job. */
struct watch {
	int fd;
	uint32_t events; /* 0: not registered */
	void (*on_event)(struct watch *w, uint32_t events);
};

/* All timers of a kind have the same delay, which keeps their list sorted. */
enum timer_kind { TIMER_RETRY, TIMER_MEMORY, TIMER_IDLE, TIMER_KIND_CNT };

/* Initialize link with list_init(). list_remove() cancels the timer. */
struct loop_timer {
	struct list link;
	int64_t due_ms;
	void (*on_due)(struct loop_timer *t);
};

struct loop;
/* Starts the thread. Returns NULL on failure. */
struct loop *loop_new(void);
/* Makes all idle timers expire, with loop_is_ending() set. Any thread may call it. */
void loop_end(struct loop *l);
/* Like loop_end(), but only for the current connections. Do not call it after loop_end(). */
void loop_dismiss(struct loop *l);
/* Returns false if the loop has not run since the previous call. Any thread may call it. */
bool loop_ping(struct loop *l);
/* Stops the thread. Accepts NULL. */
void loop_free(struct loop *l);
bool loop_is_ending(const struct loop *l);
/* The monotonic time at the start of the current round. */
int64_t loop_now_ms(const struct loop *l);

/* Runs the job on the loop's thread, after the current round of events. */
void loop_post(struct loop *l, struct job *job);
/* Sets the events of interest. Makes a system call only if they change. Returns false on failure,
 * which cannot happen for 0. */
bool loop_watch(struct loop *l, struct watch *w, uint32_t events);
/* Starts or restarts a timer. */
void loop_set_timer(struct loop *l, struct loop_timer *t, enum timer_kind kind);

/* Resources that the loop's connections share. */
struct codecs *loop_codecs(struct loop *l);
struct iovec loop_scratch(struct loop *l);

#endif

/*
 * Timers on a monotonic clock in milliseconds. The owner of a struct timers passes the time in.
 *
 * An object that waits embeds a struct timer and arms it. Arming allocates nothing. Timers fire in
 * the order of their due times, and then in the order of arming, so a simulation is repeatable.
 *
 * A step that runs in every round of the event loop needs no timer. It tests its times with
 * timers_is_due(), which also keeps the loop from sleeping past them.
 */
#ifndef TOPICFS_BASE_TIME_TIMER_H
#define TOPICFS_BASE_TIME_TIMER_H

#include <stdint.h>

/* A zeroed timer is not armed. Cancel a timer before its memory is freed or moved. */
struct timer {
	void (*fire)(struct timer *t); /* may arm, cancel or free any timer */

	/* Private. The links form a pairing heap. */
	int64_t due_ms;
	uint64_t serial;
	struct timer *child, *next;
	struct timer **link; /* the pointer to this timer; NULL: not armed */
};

/* Zero-initialize it. */
struct timers {
	int64_t now_ms;	 /* set by the owner */
	int64_t wake_ms; /* see timers_wake_at(); the owner resets it when a round begins */
	uint64_t serial;
	struct timer *first;
};

/* Replaces the due time. INT64_MAX cancels the timer, and a past time means now. */
void timer_arm(struct timers *all, struct timer *t, int64_t due_ms);
/* The same, unless the timer is already due at that time or earlier. */
void timer_arm_by(struct timers *all, struct timer *t, int64_t due_ms);
/* Accepts a timer that is not armed. */
void timer_cancel(struct timer *t);
/* Cancels and returns the first timer if it is due at now_ms. Otherwise returns NULL. */
struct timer *timers_take(struct timers *all, int64_t now_ms);
/* Fires the timers that are due, except for those that are armed during the call. If one has fired,
 * it requests another round. */
void timers_run(struct timers *all);

/* Returns INT64_MAX if the timer is not armed. Accepts NULL. */
static inline int64_t timer_due_ms(const struct timer *t)
{
	return t && t->link ? t->due_ms : INT64_MAX;
}

/* Requests that the next round begins no later than due_ms. Any round fulfills the request. */
static inline void timers_wake_at(struct timers *all, int64_t due_ms)
{
	if (due_ms < all->wake_ms)
		all->wake_ms = due_ms;
}

/* If it returns true, another round follows, in which the caller can test its next time. */
static inline bool timers_is_due(struct timers *all, int64_t due_ms)
{
	timers_wake_at(all, due_ms);
	return due_ms <= all->now_ms;
}

/* The time until which the loop may sleep. It can be in the past. */
static inline int64_t timers_deadline(const struct timers *all)
{
	return timer_due_ms(all->first) < all->wake_ms ? all->first->due_ms : all->wake_ms;
}

#endif

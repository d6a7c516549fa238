/*
 * One round of the thread that owns everything: requests, finished disk work, what is due. Where
 * requests come from is the caller's, so that a round runs without a kernel, too.
 */
#ifndef TOPICFS_DAEMON_ROUND_H
#define TOPICFS_DAEMON_ROUND_H

#include "daemon/broker/broker.h"

/* Requests that are handled before the disk and the clock are looked at again. */
#define ROUND_BURST 64
#define ROUND_BURST_US 1000

struct round {
	struct broker *broker; /* borrowed, as are all others */
	struct fs *fs;
	/* Handles one request: 1; 0: none is there; else as session_step(). */
	int (*next_request)(void *ctx);
	/* Whether disk_reap() may have something. */
	bool (*has_finished)(void *ctx);
	/* Optional. Waits briefly for any disk request to finish. */
	void (*await_disk)(struct disk *d);
	/* Reads from the socket's connections, and returns the number of events. May be NULL. */
	unsigned (*read_sockets)(void *ctx);
	void *ctx;
	uint64_t burst_us; /* slow requests end a burst after this long; 0: never */
	/* On the monotonic clock: when the next tick is due, when the last was. */
	int64_t deadline_ms, ticked_ms;
	bool has_kafka_work;  /* a Kafka request may have started work after cluster_step() */
	int64_t hand_over_ms; /* when round_hand_over() stops waiting; 0: it was not called */

	/* In stopwatch ticks: when this round and its current step began, and its longest step. */
	uint64_t began, step_began, longest;
	const char *longest_name;
	/* The thread's CPU time, and the length of the rounds since it was read. Only a loop with
	 * burst_us measures it. */
	int64_t cpu_us;
	uint64_t cpu_ticks;
};

/* Does what is due, and learns when something is due next. */
void round_tick(struct round *r);
/* Whether the next round has work to do without any new input. */
bool round_has_more(const struct round *r);
/* Describes work that a shutdown should wait for, or returns NULL if there is none. */
const char *round_unfinished(const struct round *r);
/* Runs one round. *ret_cnt counts its events, except for the socket's requests. Returns 0, -ENODEV
 * or -ECONNABORTED if the mount has ended (session_step()), or -EIO if the process must stop. */
MUST_CHECK int round_turn(struct round *r, unsigned *ret_cnt);
/* Call between rounds before a planned restart, until it returns true. The other brokers then know
 * the current members and leases, and every commit that has started survives. */
bool round_hand_over(struct round *r);

#endif

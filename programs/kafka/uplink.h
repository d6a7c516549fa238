/*
 * One client's connection to the broker. It is opened for the first request, and opened again after
 * it has ended, as soon as a request is pending.
 *
 *	State     Waits for                      Next
 *	DOWN      a request                      GREETING, LOCATING, PAUSED
 *	LOCATING  a worker that asks the mount   GREETING, PAUSED
 *	PAUSED    the retry timer                DOWN
 *	GREETING  the welcome                    OPEN, LOCATING, PAUSED
 *	OPEN      the end of the connection      DOWN, LENT
 *	LENT      SOCKET_RETURN and its frames   OPEN, DOWN
 *
 * Any state can lead to FAILED, which is final and closes the client's connection. Requests are
 * sent only after the welcome, so a failed attempt to connect never leaves an outcome unknown.
 */
#ifndef TOPICFS_KAFKA_UPLINK_H
#define TOPICFS_KAFKA_UPLINK_H

#include "programs/kafka/conns.h"
#include "programs/kafka/loop.h"
#include "programs/kafka/relay/relay.h"
#include "programs/kafka/route.h"

enum uplink_state {
	UPLINK_DOWN,
	UPLINK_LOCATING,
	UPLINK_PAUSED,
	UPLINK_GREETING,
	UPLINK_OPEN,
	UPLINK_LENT,
	UPLINK_FAILED
};

struct uplink {
	/* Set before uplink_init(). All are borrowed. */
	const struct client *client;
	struct loop *loop;
	struct conns *all;
	struct frames *out; /* receives the responses */
	/* Called from the loop after any event. */
	void (*on_change)(struct uplink *u);

	struct relay relay; /* the owner adds requests to relay.unsent */
	enum uplink_state state;
	bool summarizes; /* see SOCKET_SUMMARIZE */
	/* Set when the connection is closed at SOCKET_STATELESS. The owner clears it. */
	bool is_released;
	/* The client's bytes that the broker has returned after a loan. The owner takes them. */
	struct frame *unread;
	struct splitter splitter; /* the owner may only read it */

	/* Private. */
	struct watch watch;
	struct loop_timer retry;
	struct job job;
	struct dial dial;
	int located;	     /* the worker's result */
	unsigned dial_cnt;   /* attempts since the last response */
	unsigned return_cnt; /* frames of SOCKET_RETURN that have yet to arrive */
	bool is_blocked, is_broken, is_cancelled;
	bool was_lent; /* on this connection to the broker */
};

void uplink_init(struct uplink *u);
/* Closes the connection and drops the requests. The memory must stay valid for as long as the state
 * is UPLINK_LOCATING; on_change() reports the end of that. */
void uplink_close(struct uplink *u);
/* Drops the requests, and the connection if it has any in flight. The next request starts over. */
void uplink_reset(struct uplink *u);
/* Connects if necessary, and sends the unsent requests. */
void uplink_flush(struct uplink *u);
/* Whether the client's recent requests did not need the gateway. */
bool uplink_wants_loan(const struct uplink *u);
/* Lends the client's connection to the broker (SOCKET_LEND). On success the state is UPLINK_LENT.
 */
void uplink_lend(struct uplink *u, int fd);
/* Registers the events to wait for. Returns false on failure. */
MUST_CHECK bool uplink_watch(struct uplink *u, bool wants_responses);

#endif

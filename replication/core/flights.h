/*
 * The responses with records that a leader has sent to one follower, and that the follower has not
 * acknowledged with a fetch yet. docs/internals/replication.md#responses-in-flight has the reasons.
 *
 * Each response answers the fetch that the follower will send after the previous response. The
 * follower ignores a response that does not continue its log, so this state affects only progress.
 */
#ifndef TOPICFS_REPLICATION_FLIGHTS_H
#define TOPICFS_REPLICATION_FLIGHTS_H

#include "lib/base/buf.h"
#include "replication/core/replica.h"

/* The limits per partition and follower. The bytes are in the network, not in the leader's memory.
 * They allow 400 MB/s at a round trip of 40 ms. */
#define FLIGHTS_MAX 256U
#define FLIGHTS_BYTES_MAX (16U * MIB)

struct flight {
	int64_t end; /* of the follower's log after this response */
	int32_t last_epoch;
	uint32_t len;
	int64_t sent_us;
	bool is_patient; /* the follower acknowledges it only after its sync; see replica_answer */
	/* The follower may drop it, sync its log and repeat its fetch (store_import_soon()).
	 * Nothing follows a response that it will certainly drop, because it would drop that too.
	 */
	enum { DROP_NEVER, DROP_POSSIBLE, DROP_CERTAIN } drop;
};

/* Starts zeroed. */
struct flights {
	struct buf v; /* struct flight, oldest first */
	size_t len;   /* the sum of their lengths */
	int64_t from; /* the offset at which the oldest one starts */
	/* The time and the leader's log end at the last acknowledgment, or at the first response.
	 */
	int64_t progress_us, progress_end;
	int64_t round_trip_us, measured_us; /* the shortest recent round trip, and when it ended */
	int64_t delay_us;  /* from sending the oldest response of the last acknowledgment */
	bool is_confirmed; /* a response was acknowledged since the last flights_clear() */
};

/* Forgets the responses and frees their memory. The leader continues from the last fetch. */
void flights_clear(struct flights *s);
/* The newest response, or NULL if none is in flight. */
const struct flight *flights_last(const struct flights *s);
/* Whether another response may be sent now. If not, the next acknowledgment may allow it. */
bool flights_have_room(const struct flights *s);
/* Whether a response may be patient. Only the oldest one can be, and it delays no later one. */
bool flights_may_be_patient(const struct flights *s);
/* Adds a response that starts at the offset `from`. Can fail with -ENOMEM. */
MUST_CHECK int flights_put(struct flights *s, int64_t from, const struct flight *f,
			   int64_t log_end);
/* Removes the responses that the fetch acknowledges or shows to be lost. Returns whether it
 * acknowledges one, which proves that the follower's log matches the leader's. */
bool flights_on_fetch(struct flights *s, const struct replica_fetch *f, int64_t log_end,
		      int64_t now_us);

#endif

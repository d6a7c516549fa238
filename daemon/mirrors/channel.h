/*
 * The connection to a link's topicfs-mirror process: its start and restart, flow control, and
 * queries. shared/mirror/mirror_message.h has the messages.
 */
#ifndef TOPICFS_DAEMON_MIRROR_CHANNEL_H
#define TOPICFS_DAEMON_MIRROR_CHANNEL_H

#include "lib/base/cert_list.h"
#include "lib/base/list.h"
#include "lib/base/sentence.h"
#include "shared/mirror/mirror_message.h"

struct link;

struct channel {
	void *process; /* NULL while none runs */
	struct buf in, out;
	size_t in_pos, out_pos;
	uint64_t hash, wanted_hash; /* of the settings that the process has, and should have */
	struct list queries;
	uint32_t query_serial;
	int64_t heard_ms, start_ms, refill_ms; /* monotonic; start_ms is the earliest next start */
	/* In bytes: the process's credit, what byte.rate allows, and what is not committed yet. */
	int64_t credit, allowance, held_len;
	char failure[SENTENCE_MAX]; /* why the source cannot be used, or "" */
	struct cert_list certs;	    /* as the process has reported them */
};

/* A question to the source. It starts zeroed, and must not be moved while it is pending. */
struct link_query {
	bool is_pending;
	/* The reply. */
	bool is_topicfs;
	int err;
	char text[SENTENCE_MAX]; /* the source's cluster ID, or the reason of the error */
	struct buf rows;

	/* Private. */
	struct list entry;
	uint32_t serial, start_cnt;
	struct buf request;
};

/* Sends a query, now or when the process has started. `rows` may be NULL. */
void query_start(struct link *l, struct link_query *q, enum mirror_query kind,
		 const struct buf *rows);
/* Cancels the query if it is pending, and frees its memory. It can be started again. */
void query_fini(struct link_query *q);

/* Starts, restarts or ends the process. Returns true if it has ended one, so that the slots are
 * lost. */
MUST_CHECK bool channel_supervise(struct link *l, bool is_needed);
void channel_close(struct link *l);
/* Queues a message. The process must be running. */
void channel_put(struct link *l, const struct mirror_message *m);
/* Gets the next message about a slot or a Fetch, and handles all others. Returns its length, or 0
 * if there is none. The message is returned again until channel_consume() is called. */
size_t channel_peek(struct link *l, struct mirror_message *ret);
void channel_consume(struct link *l, const struct mirror_message *m, size_t len);
/* Grants credit, and sends the queued messages. */
void channel_flush(struct link *l);

#endif

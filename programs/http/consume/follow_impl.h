/*
 * The state of an event stream. follow.c starts it, and follow_events.c sends its events.
 *
 * Its records come from one of three places. It starts with its own feeds. When those are idle, it
 * closes them and joins a broadcast if it can. If the broadcast drops it, it reads from a tail
 * until it can join again.
 */
#ifndef TOPICFS_HTTP_FOLLOW_IMPL_H
#define TOPICFS_HTTP_FOLLOW_IMPL_H

#include "programs/http/consume/broadcast.h"
#include "programs/http/consume/event_id.h"
#include "programs/http/consume/follow.h"

/* The first ID of a stream that cannot be resumed before its first record. */
#define UNKNOWN_ID "unknown"

struct stream {
	/* Only for the connection's thread, or constant. */
	struct request *q; /* valid during follow_read() */
	int client_fd;
	bool can_send_directly; /* the broadcast's thread may write to client_fd */
	bool is_decoded;
	char to[80];		    /* "..END" for a range, otherwise empty */
	int64_t min_ms;		    /* older records are outside the range */
	struct follow_range *range; /* owned; only for a pinned range, which has no other feeds */
	struct feed *feeds;	    /* owned */
	unsigned cnt, turn;
	/* If set, it takes each step towards new output, and returns false at the end (values.c).
	 */
	bool (*advance)(struct stream *s);
	struct tail_source source;
	struct buf sending; /* output that libmicrohttpd is taking */
	size_t sent;

	/* While it has joined a broadcast, the subscriber's lock guards the rest. */
	struct subscriber subscriber;
	bool may_share;	  /* false if its ID may not be its exact position */
	bool is_parked;	  /* its thread waits, and all earlier output is in the socket */
	struct tail tail; /* tail.next is also its position in a broadcast */
	bool has_ended;
	bool is_id_due;		    /* send the ID before waiting for records */
	struct filter *filter;	    /* owned; NULL: none */
	uint64_t scanned, reported; /* records read, in total and at the last progress event */
	int64_t reported_ms;
	struct event_id id; /* its checksum covers the starts of the partitions that it omits */
	/* With CHECK_EXACT, the offsets that the time in `base` stands for. Otherwise the oldest
	 * retained offsets, which show on resume whether records were deleted. */
	struct offsets starts;
	uint64_t position_hash; /* with CHECK_REPEAT, a hash of the request's position */
	struct buf torn_chunk;	/* the rest of a chunk that was sent directly; precedes `out` */
	struct buf out;		/* new output */
};

/* ---- follow.c ---- */

/* A stream without a position or open feeds. Fails with q->refusal. */
struct stream *follow_new(struct request *q, const struct follow_query *query);
/* Opens feeds at the stream's ID, as for a client that resumes. Fails with q->refusal. */
bool stream_reopen(struct stream *s);

/* Reads the place of the first record from `position` on, such as "5@-10". Leaves *ret unchanged if
 * there is no record. */
bool follow_peek(struct request *q, const char *position, struct place *ret, struct refusal *r);
/* Returns false unless the position is an RFC 3339 time or tMILLISECONDS. */
bool follow_parse_time(const char *position, int64_t *ret_ms);

/* ---- follow_range.c ---- */

/* Starts or resumes a pinned range. Fails with q->refusal. */
bool follow_range_start(struct request *q, const struct follow_query *query, struct stream *s);
void follow_range_free(struct follow_range *r);

/* ---- follow_events.c ---- */

/* A partition's term of the checksum. It is 0 for offset 0, so partitions can be added. */
uint64_t stream_hash_start(const struct stream *s, uint32_t partition);
void stream_put_id(struct stream *s);
void stream_put_record(struct stream *s, const char *line, size_t len);
/* Sends a `progress` or `end` event. */
void stream_put_progress(struct stream *s, const char *type);
void stream_put_data(struct stream *s, struct word text);
/* Waits for one of these feeds. After WAIT_TIMEOUT, the output has a keep-alive comment. */
enum wait_end stream_wait(struct stream *s, struct feed *feeds, unsigned cnt);
void stream_put_error(struct stream *s, const struct refusal *r);
void stream_close_files(struct stream *s);
enum delivery_result stream_deliver(struct subscriber *subscriber, const struct delivery *d);

#endif

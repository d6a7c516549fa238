/*
 * The broker's side of the connections to its socket (socket.h), without I/O: framing, the hello,
 * flow control and dispatch to a service.
 *
 * A *transport* moves the bytes: the Unix socket, a file in the mount, or a test. A *service*
 * handles the requests. A service's callbacks run only inside stream_receive(), stream_free() and
 * streams_step(), except for on_loan and on_memory. A transport's callback runs only inside
 * streams_flush().
 */
#ifndef TOPICFS_PROTOCOL_STREAM_H
#define TOPICFS_PROTOCOL_STREAM_H

#include "lib/base/list.h"
#include "lib/protocol/socket.h"
#include "lib/quota/memory.h"

#define STREAM_SPARES_MAX 16U

struct socket_stream;

struct stream_service {
	void *ctx;
	/* A client has selected this service. May set s->session. Returns 0 or a negative errno. */
	int (*open)(void *ctx, struct socket_stream *s, const struct socket_hello *hello);
	/* Handles a request, whose bytes are valid only during the call. The service must call
	 * stream_respond() once for each request, in order, now or later. */
	void (*request)(struct socket_stream *s, const uint8_t *data, size_t len);
	/* The connection is about to end. The service responds to the pending requests that it can
	 * finish, and calls stream_withdraw() for those that have changed nothing. */
	void (*drain)(struct socket_stream *s);
	/* The connection has ended. The stream is freed after the call. */
	void (*close)(struct socket_stream *s);
	/* Whether the service can handle this request of a lent connection (SOCKET_LEND). If not,
	 * the gateway gets the connection back. NULL if the service declines all loans. */
	bool (*accepts)(const uint8_t *data, size_t len);
	/* Optional. If it returns true, it has paused the stream, and the request is offered again
	 * later. Until then the request is not pending, so a drain does not wait for it. */
	bool (*delays)(struct socket_stream *s, const uint8_t *data, size_t len);
	/* s->loan has changed. */
	void (*on_loan)(struct socket_stream *s);
	/* Optional. stream_has_memory() has become true. It must not call a stream function. */
	void (*on_memory)(struct socket_stream *s);
};

enum stream_loan {
	LOAN_NONE,
	LOAN_OFFERED, /* the gateway's remaining output must be sent first */
	LOAN_ACTIVE,
	LOAN_ENDING, /* it ends when no request is pending; no request may wait for an event */
};

/* Bytes of a file that do not change. A zeroed range is empty. */
struct stream_range {
	struct stream_files *files;
	int fd; /* owned */
	uint64_t pos;
	size_t len;
};

/* The operations of a transport that can send ranges to lent connections. */
struct stream_files {
	/* Returns a descriptor for a range of the same file, or -1 if there is no room. */
	int (*hold)(struct stream_files *files, int fd);
	void (*release)(struct stream_files *files, int fd);
	/* Appends the bytes, or sets out->err. */
	void (*copy)(const struct stream_range *range, struct buf *out);
};

/* Bytes that are sent as part of a response without being copied into it. */
struct stream_insert {
	size_t pos;		   /* in the frame */
	struct buf bytes;	   /* owned */
	struct stream_range range; /* exactly one of these two is empty */
};

/* All connections of one broker. */
struct streams {
	struct stream_service services[SOCKET_SERVICE_CNT]; /* open is NULL if it is not offered */
	bool has_logins; /* a connection has acted as a login since this process started */
	uint64_t socket_id;
	uint32_t own_uid;	    /* the broker's user */
	struct memory *memory;	    /* borrowed; NULL: no budget */
	struct stream_files *files; /* borrowed, or NULL */
	bool is_draining;
	struct list all;
	struct list runnable; /* streams that may be able to dispatch buffered requests */
	struct list changed;  /* streams whose transport must be notified */
	/* The buffers of recent large requests and responses, oldest first. Reusing them saves a
	 * page fault for every 4 KiB. */
	struct buf spares[STREAM_SPARES_MAX];
	unsigned spare_cnt;
	uint64_t recycled_bytes; /* since the heap was last trimmed */
	int64_t spare_due_ms;	 /* 0: one has been added since the last tick */
};

struct socket_stream {
	/* For the service. */
	struct identity who; /* the peer, or the user that its hello has named */
	int32_t pid;	     /* the peer's process */
	bool is_trusted;     /* the peer is root or the broker's user */
	void *session;
	enum stream_loan loan;

	/* For the transport: called if there is new output, or if stream_wants_input() or
	 * stream_is_over() may have changed. It may free the stream. */
	void (*on_change)(struct socket_stream *s);
	/* Optional; called at the hello. Whether there is room for a connection of `who`. */
	bool (*admits)(struct socket_stream *s);
	/* Optional; called before the output is replaced. Ends any send in the background, and
	 * returns the bytes that were sent but not reported. */
	size_t (*end_send)(struct socket_stream *s);
	void *transport;
	bool has_client; /* it holds the descriptor for the next or current loan */

	/* Private. */
	struct streams *streams;
	const struct stream_service *service; /* NULL before the hello */
	struct buf in, out;
	size_t in_pos, out_pos; /* bytes that were dispatched, and sent */
	struct buf inserts;	/* struct stream_insert, with positions in `out` */
	size_t insert_pos;	/* bytes of the first insert that were sent */
	unsigned pending_cnt;	/* requests without a response */
	size_t parked_bytes;	/* see stream_park() */
	struct memory_claim requests, responses;
	bool is_paused, is_draining, is_ending;
	struct list link, run_link, change_link;
};

void streams_init(struct streams *all, uint64_t socket_id, uint32_t own_uid);
/* Frees the streams that their transports have left behind. */
void streams_fini(struct streams *all);
/* Dispatches the requests that were held back. Returns whether there were any. */
bool streams_step(struct streams *all);
/* Notifies the transports. Call it at the end of a round, so that one write carries all the
 * responses of the round. */
void streams_flush(struct streams *all);
/* Frees unused memory. Returns the next deadline. Times are monotonic. */
int64_t streams_tick(struct streams *all, int64_t mono_ms);
/* Whether streams_step() or streams_flush() has work to do. */
bool streams_have_more(const struct streams *all);
/* Stops dispatching. Each stream sends SOCKET_GOODBYE as soon as it has no pending request. */
void streams_drain(struct streams *all);
/* Ends a peer's connections to a service without sending their output. Returns their number. */
unsigned streams_abort(struct streams *all, enum socket_service service, int32_t pid);

/* ---- For transports ---- */

/* Copies the peer's identity. Returns NULL if there is no memory. */
struct socket_stream *stream_new(struct streams *all, const struct identity *peer, int32_t pid);
void stream_free(struct socket_stream *s);
bool stream_wants_input(const struct socket_stream *s);
/* Consumes received bytes, and dispatches the requests that they complete. */
void stream_receive(struct socket_stream *s, const void *data, size_t len);
/* Like streams_drain(), for one stream. The service's drain callback runs inside this call. */
void stream_drain(struct socket_stream *s);
/* Saves a copy while a large request arrives: returns the place for its next *ret_len bytes, or
 * NULL. Pass that pointer to stream_receive(). */
void *stream_room(struct socket_stream *s, size_t *ret_len);
/* The next bytes to send. Report progress with stream_sent(). If they are in a file, the text is
 * NULL. */
struct word stream_output(const struct socket_stream *s);
/* The same after the first `skipped` bytes. *ret_range borrows the range of bytes in a file. */
struct word stream_output_at(const struct socket_stream *s, size_t skipped,
			     struct stream_range *ret_range);
/* The length of all output, of which stream_output() may be only the first part. */
size_t stream_unsent_len(const struct socket_stream *s);
void stream_sent(struct socket_stream *s, size_t len);
/* Whether the transport must close the connection now. */
bool stream_is_over(const struct socket_stream *s);
/* Whether the input and output are those of the gateway's client. */
bool stream_is_lent(const struct socket_stream *s);
/* Returns a lent connection as soon as no request is pending. Services may call it too. */
void stream_end_loan(struct socket_stream *s);

/* ---- For services ---- */

/* Responds to the oldest pending request. `frame` starts with socket_frame_begin(). The stream
 * fills in the length and takes the contents, which leaves the buffer empty. */
void stream_respond(struct socket_stream *s, struct buf *frame);
/* Like stream_respond(), and also takes an array of struct stream_insert in ascending order. */
void stream_respond_with(struct socket_stream *s, struct buf *frame, struct buf *inserts);
/* Like buf_reserve(), but prefers the memory of an earlier request or response. */
int stream_reserve(struct socket_stream *s, struct buf *b, size_t len);
/* Frees an array of struct stream_insert. */
void stream_inserts_fini(struct buf *inserts);
/* Sends complete frames that start with SOCKET_AHEAD, and leaves the buffer empty. No request may
 * be pending. */
void stream_send_ahead(struct socket_stream *s, struct buf *frame);
/* Sends a signal that does not end the connection. The connection must not be lent. */
void stream_signal(struct socket_stream *s, int32_t signal);
/* Takes back the newest pending request during a drain. The client will send it again. */
void stream_withdraw(struct socket_stream *s);
/* During a drain, delays SOCKET_GOODBYE until one more stream_withdraw(). */
void stream_delay_goodbye(struct socket_stream *s);
/* Sends SOCKET_HANG_UP and ends the connection. Later responses are dropped. */
void stream_hang_up(struct socket_stream *s);
/* Changes the bytes that the service keeps for pending requests, from `before` to `after`. */
void stream_park(struct socket_stream *s, size_t before, size_t after);
/* Whether the service may render a large response. If not, the stream waits for on_memory, until
 * the next response or stream_forgo_memory(). */
bool stream_has_memory(struct socket_stream *s);
void stream_forgo_memory(struct socket_stream *s);
/* Stops or resumes the dispatch of requests. */
void stream_pause(struct socket_stream *s, bool is_paused);

/* Returns NULL unless the next response may have ranges. */
static inline struct stream_files *stream_files_of(const struct socket_stream *s)
{
	return s->loan == LOAN_ACTIVE ? s->streams->files : NULL;
}

/* Leaves the range empty. */
static inline void stream_range_release(struct stream_range *range)
{
	if (range->files)
		range->files->release(range->files, range->fd);
	*range = (struct stream_range){ 0 };
}

#endif

/*
 * Length-prefixed frames and queues of them, without I/O. Kafka's protocol and the broker's socket
 * use the same framing. Each frame has its own allocation, so an idle connection holds no buffer,
 * and a large frame is received, patched and sent without a copy.
 */
#ifndef TOPICFS_KAFKA_FRAME_H
#define TOPICFS_KAFKA_FRAME_H

#include "lib/base/buf.h"
#include "lib/base/list.h"
#include "lib/base/word.h"

#include <sys/uio.h>

#define FRAME_PREFIX_LEN 4U
/* The most frames in one write. */
#define FRAMES_GATHER_MAX 64

/* How to handle a request that was in flight when the broker crashed. */
enum frame_recovery {
	RECOVERY_RESEND,   /* a second execution is harmless */
	RECOVERY_TIME_OUT, /* a Produce that could be stored twice */
	RECOVERY_DROP,	   /* the client expects no response */
	RECOVERY_CLOSE,	   /* an admin request; only the client can decide to repeat it */
};

struct frame {
	struct list link;
	struct buf bytes; /* including the length prefix */
	/* The remaining fields are for requests to the broker. */
	int16_t key, version;
	bool is_flexible;
	bool may_summarize; /* see SOCKET_SUMMARIZE */
	enum frame_recovery recovery;
	unsigned crash_cnt;
	bool has_records; /* a Produce, or a Fetch whose response has records */
	bool is_plain;	  /* the broker could have served it on a lent connection */
	bool is_answered; /* `bytes` is the gateway's response and is not sent to the broker */
};

/* Returns an empty frame, or NULL if there is no memory. */
struct frame *frame_new(void);
/* Accepts NULL. The frame must not be in a queue. */
void frame_free(struct frame *f);
/* The value of the length prefix. A negative length has no body. */
int32_t frame_declared(const struct frame *f);
struct word frame_body(const struct frame *f);

/* A queue that owns its frames. A frame's length must not change while it is queued. */
struct frames {
	struct list list;
	size_t len, cap; /* bytes, and the memory for them */
	unsigned cnt;
	size_t pos; /* bytes of the first frame that have been sent */
};

void frames_init(struct frames *q);
/* Frees all frames. The queue remains usable. */
void frames_clear(struct frames *q);
void frames_put(struct frames *q, struct frame *f);
/* These two return NULL if the queue is empty. */
struct frame *frames_first(const struct frames *q);
struct frame *frames_take(struct frames *q);
/* Describes the unsent bytes, skipping answered frames. Returns the number of entries. */
int frames_gather(const struct frames *q, struct iovec *ret, int max);
/* Advances by len sent bytes. Moves finished frames to `done`, or frees them if that is NULL. */
void frames_sent(struct frames *q, size_t len, struct frames *done);

/* Splits a byte stream into frames. Zero-initialize it. */
struct splitter {
	struct frame *partial; /* owned; the incomplete frame, or NULL */
	unsigned ended_cnt;    /* frames that were completed or dropped */
};

void splitter_fini(struct splitter *s);
/* The declared length of the incomplete frame, or 0 if its prefix has not arrived. */
size_t splitter_declared(const struct splitter *s);
/* Describes where the next read must store its bytes: the rest of the incomplete frame, then
 * `scratch`. Returns the number of entries, or -ENOMEM. */
MUST_CHECK int splitter_room(struct splitter *s, struct iovec scratch, struct iovec ret[2]);
/* Consumes len bytes that were stored in `room`, and queues complete frames. Fails with -ENOMEM. */
MUST_CHECK int splitter_received(struct splitter *s, const struct iovec room[2], size_t len,
				 struct frames *out);

#endif

/* The state of one ShareFetch or ShareAcknowledge request, and its two steps. */
#ifndef TOPICFS_KAFKA_EXCHANGE_H
#define TOPICFS_KAFKA_EXCHANGE_H

#include "programs/kafka/share/session.h"
#include "programs/kafka/share/share_group.h"

/* A partition of the request or of the session. */
struct share_part {
	struct share_key key;
	unsigned topic_idx; /* in the session */
	bool is_fetched, is_forgotten;
	bool is_listed; /* the response has it even without records or an error */
	int error, ack_error;
	size_t acks_pos;	     /* of its acknowledgments in the request; 0: none */
	size_t lines_pos, lines_len; /* the same as lines for `ack` */
	size_t frame_idx, frame_cnt; /* its records, in `frames` */
};

/* One batch of leased records with consecutive offsets. */
struct share_frame {
	uint64_t partition, off, cnt, deliveries;
	size_t pos, len; /* in `batches` */
};

struct exchange {
	struct call *q;
	struct share_session *session;
	int32_t wait_ms, max_bytes, max_records, lease_ms;
	bool renews, may_renew;
	struct buf parts; /* struct share_part, sorted by key */
	struct buf frames, batches;
	struct refusal ack_why; /* the first write to `ack` whose outcome is unknown */
};

static inline struct share_part *exchange_begin(const struct exchange *x)
{
	return (struct share_part *)x->parts.data;
}

static inline struct share_part *exchange_end(const struct exchange *x)
{
	return x->parts.len ? (struct share_part *)(x->parts.data + x->parts.len)
			    : exchange_begin(x);
}

/* The first partition after p that belongs to another topic. */
static inline struct share_part *exchange_next_topic(const struct exchange *x, struct share_part *p)
{
	const struct share_part *first = p;

	while (p != exchange_end(x) && !memcmp(p->key.id, first->key.id, TOPIC_ID_LEN))
		p++;
	return p;
}

/* Skips a partition's acknowledgments. Returns their position, or 0 if there are none. */
size_t acknowledge_skip(struct call *q);
/* Applies the acknowledgments, and sets ack_error. Each partition's take effect as a whole. */
void acknowledge_all(struct exchange *x);

/* Leases records of the fetched partitions, and waits for some if there are none. Sets `error` and
 * the frames. */
void acquire_records(struct exchange *x);
/* Parses the frame at *pos and advances *pos. Fails with -EAGAIN if it is incomplete, or with
 * -EBADMSG. */
MUST_CHECK int acquire_parse_frame(const struct buf *text, size_t *pos, struct share_frame *ret);

#endif

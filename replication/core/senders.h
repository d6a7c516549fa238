/*
 * Deduplication of retried appends. The broker whose mount accepted a write is its *sender*, even
 * if it is also the leader. The sender buffers the append until it is acknowledged, and retries if
 * the response is lost or the leader changes. Each sender numbers its records per partition. The
 * log stores these sequence numbers, so any leader can recognize a duplicate.
 *
 * A resumable producer (daemon/coordinators/producers/producer.h) is a separate sender, whose
 * sequence numbers are byte positions. One broker owns a topic's resumable producers, and its
 * appends carry the *term* of that ownership. A leader that knows a later term rejects them, which
 * fences delayed appends from a previous owner.
 *
 * The leader checks sequence numbers against the table in store/replica/sequences.h.
 */
#ifndef TOPICFS_REPLICATION_SENDERS_H
#define TOPICFS_REPLICATION_SENDERS_H

#include "lib/base/assert.h"
#include "lib/base/sequence.h"

#include <stdint.h>

/* The source of an append's sequence numbers, unless it belongs to a resumable producer. */
enum append_origin {
	/* A broker. It may skip numbers that it has given up on: see `oldest`. */
	APPEND_BROKER,
	/* The same rules, but the sender may be a client. */
	APPEND_UNCHECKED,
	/* An idempotent Kafka producer. It must not skip any number. */
	APPEND_IDEMPOTENT,
	/* The commit of a Kafka transaction. Its earlier numbers are synced or still pending, and a
	 * failed append fails the later ones. The log therefore has no gaps, and a duplicate is
	 * acknowledged even if its records have since been deleted. */
	APPEND_COMMIT,
	/* An append at an expected offset. Its sender has no other append pending, so a rejection
	 * delays nothing. See docs/internals/files.md#conditional-appends. */
	APPEND_CONDITIONAL,
};

/* The header of an append that is sent to a leader. */
struct append_head {
	int32_t epoch;	   /* the leader epoch that the sender knows */
	int64_t sender;	   /* identifies one run of a broker, or a producer */
	uint32_t id;	   /* echoed in the response */
	uint32_t sequence; /* of the first record */
	uint32_t oldest;   /* the sender no longer waits for sequence numbers below this */
	uint32_t cnt;	   /* number of records; 0: only wait for the earlier records */
	int32_t term;	   /* the owner's term, for resumable producers; otherwise -1 */
	enum append_origin origin;
	int64_t expected_off;	 /* of APPEND_CONDITIONAL: the offset of the first record */
	uint16_t producer_epoch; /* of APPEND_IDEMPOTENT */
	uint8_t until;		 /* enum part_until: when to acknowledge */
	bool is_lines;		 /* the data is plain lines, not encoded records */
	uint8_t codec;		 /* the codec hint of encoded records (struct batch_head) */
	bool is_denied;	    /* not sent; the receiver has found that the sender may not write */
	bool is_restricted; /* not sent; the sender is a restricted mount */
	bool is_compressed; /* the data is the output of compressed_put() */
	/* Of APPEND_CONDITIONAL; see struct part_condition. */
	bool is_by_key;
	/* With is_by_key: the lowest offset at which an earlier attempt may be stored, or -1. */
	int64_t retry_off;
};

struct append_answer {
	int64_t sender;
	uint32_t id;
	/* An enum append_verdict, or -EAGAIN if this is not the leader. */
	int32_t err;
	/* Of the first record. If cnt was 0: the log end, and the result of receipts_check(). */
	int64_t offset, timestamp_ms;
	bool is_stamped;    /* all records got that timestamp */
	char sentence[256]; /* the error message, or "" */
};

#endif

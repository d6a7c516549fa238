/*
 * Appends that may come twice. The broker whose mount took a write is its *sender*, also where it
 * leads the partition itself: it keeps the append until it is answered, and sends it again where
 * the answer is lost, or another broker leads. Each sender numbers its records in a partition; the
 * log has these numbers, and by them the leader knows what it has.
 *
 * A producer that resumes by `stat` (daemon/producers/producer.h) is a sender of its own, whose
 * numbers are those of its bytes. One broker speaks for all producers, and its appends name the
 * *term* for which it does; a leader that knows of a later term refuses them, so that nothing comes
 * late.
 *
 * The leader checks sequence numbers against the table in store/sequences.h.
 */
#ifndef TOPICFS_REPLICATION_SENDERS_H
#define TOPICFS_REPLICATION_SENDERS_H

#include "base/assert.h"
#include "base/sequence.h"

#include <stdbool.h>
#include <stdint.h>

/* The source of an append's sequence numbers, unless it belongs to a resumable producer. */
enum append_origin {
	/* A broker. It may skip numbers that it has given up on: see `oldest`. */
	APPEND_BROKER,
	/* The same rules, but the sender may be a client. Brokers of wire version 2 send only this.
	 */
	APPEND_UNCHECKED,
	/* An idempotent Kafka producer. It must not skip any number. */
	APPEND_IDEMPOTENT,
};

/* An append on its way to a leader. */
struct append_head {
	int32_t epoch;	   /* of the leader that is meant */
	int64_t sender;	   /* a broker's life */
	uint32_t id;	   /* of the message: the answer has it, too */
	uint32_t sequence; /* of the first record */
	uint32_t oldest;   /* what is below this the sender does not wait for any more */
	uint32_t cnt;	   /* records; 0: only a question, whether all before it is safe */
	int32_t term;	   /* it is about producers, by their owner of that term; -1: it is not */
	enum append_origin origin;
	uint16_t producer_epoch; /* of APPEND_IDEMPOTENT */
	uint8_t until;		 /* enum part_until: when it is to be answered */
	bool is_lines;		 /* the data is plain lines, else records */
};

struct append_answer {
	int64_t sender;
	uint32_t id;
	/* 0; -EAGAIN: no leader, or another one; -ERANGE: records before it are missing; others:
	 * refused, nothing is stored */
	int32_t err;
	int64_t offset, timestamp_ms; /* of the first record; of a question: the log's end */
	bool is_stamped;	      /* all have that timestamp */
	char sentence[256];	      /* why it was refused, or "" */
};

#endif

/*
 * Parses what is written to a queue's files `ack` and `receive` (docs/reference/filesystem.md).
 * Lines and errors follow the rules of request.h.
 */
#ifndef TOPICFS_GROUPS_QUEUE_REQUEST_H
#define TOPICFS_GROUPS_QUEUE_REQUEST_H

#include "daemon/coordinators/core/request.h"
#include "lib/base/word.h"

/* The records that one write to `ack` can name, and that one read of `receive` can return. */
#define ACK_RECORDS_MAX (1 << 20)
#define RECEIVE_RECORDS_MAX 65536

enum ack_verb { ACK_ACCEPT, ACK_RELEASE, ACK_RENEW, ACK_REJECT, ACK_RETURN };

struct ack_line {
	enum ack_verb verb;
	char topic[TOPIC_NAME_MAX + 1]; /* "": the line ends all leases of the holder */
	uint32_t partition;
	int64_t from, to;
	uint64_t token;			 /* 0: none */
	char holder[GROUP_NAME_MAX + 1]; /* "": none */
	int64_t delay_ms;		 /* -1: none */
	struct word reason;		 /* borrows the text */
};
/* Returns 1 for a line, 0 at the end, -EINVAL, or -ENOENT for an impossible partition. */
MUST_CHECK int ack_line_next(struct request_lines *l, struct ack_line *ret, char *ret_sentence);

enum receive_format { RECEIVE_JSON, RECEIVE_JSONL, RECEIVE_BATCH };

struct receive_request {
	char topic[TOPIC_NAME_MAX + 1];
	char holder[GROUP_NAME_MAX + 1];  /* "": none */
	int64_t records, bytes, lease_ms; /* the last two are 0 if they are not given */
	enum receive_format format;
	/* A bit for each partition below partition_end, or NULL for all partitions. Owned. */
	uint8_t *partitions;
	uint32_t partition_end;
};
/* Fails with -EINVAL, -ENOENT or -ENOMEM. */
MUST_CHECK int receive_request_parse(const char *text, size_t len, struct receive_request *ret,
				     char *ret_sentence);
/* Accepts a zeroed request. */
void receive_request_fini(struct receive_request *r);

static inline bool receive_request_wants(const struct receive_request *r, uint32_t partition)
{
	return !r->partitions ||
	       (partition < r->partition_end && r->partitions[partition / 8] >> partition % 8 & 1);
}

#endif

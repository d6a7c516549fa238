/*
 * Streams records as server-sent events until the client disconnects. The data of each event is one
 * message. Its ID is the position to resume at (event_id.h), which a browser sends back as
 * Last-Event-ID.
 *
 * A stream from "latest", -N or an age starts with an ID without data, for a client that reconnects
 * before the first record. A stream from "earliest" or a time sends one if it has to wait first.
 *
 * With a filter or an end position, `progress` events report the number of records scanned. Their
 * IDs let a client resume after records that did not match, and sending them detects a disconnect.
 * A match has that number in an extra field, `scanned`, for a client that stops at the match.
 * A range finishes with an `end` event, so that a client can tell it from a broken connection.
 */
#ifndef TOPICFS_HTTP_FOLLOW_H
#define TOPICFS_HTTP_FOLLOW_H

#include "programs/http/request.h"

#include <sys/types.h>

struct follow_query {
	const char *name;      /* a stream or a range, such as "all@latest" or "5@100..200" */
	const char *from, *to; /* its positions; to is empty for a stream */
	const char *filter;    /* NULL: all records */
	const char *end_id;    /* NULL unless the ends of the range are given as offsets */
	uint32_t partition;    /* unless is_all */
	bool is_all, is_pinned;
};

/* Starts following the topic q->name, or resumes at the request's Last-Event-ID. Returns false with
 * the error in q->refusal. */
bool follow_start(struct request *q, struct answer *a, const struct follow_query *query);
/* Blocks until there is data to send. Returns 0 if the client has disconnected or the stream has
 * ended. */
ssize_t follow_read(struct stream *s, char *buf, size_t max);
void follow_free(struct stream *s);

#endif

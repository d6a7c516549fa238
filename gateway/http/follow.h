/*
 * Streams records as server-sent events until the client disconnects. The data of each event is one
 * message. Its ID is the position to resume at, which a browser sends back as Last-Event-ID:
 *
 *	5:101            partition 5 at offset 101
 *	t1770028200123;0:17,5:3
 *	                 partitions 0 and 5 at these offsets, all others from that time
 */
#ifndef TOPICFS_HTTP_FOLLOW_H
#define TOPICFS_HTTP_FOLLOW_H

#include "gateway/http/request.h"

#include <sys/types.h>

/* Starts following `stream` of the topic q->name, or resumes at the request's Last-Event-ID. from
 * is the position part of the stream name. Returns false with the error in q->refusal. */
bool follow_start(struct request *q, struct answer *a, const char *stream, const char *from,
		  bool is_all);
/* Blocks until there is data to send. Returns 0 if the client has disconnected or the stream has
 * ended. */
ssize_t follow_read(struct stream *s, char *buf, size_t max);
void follow_free(struct stream *s);

#endif

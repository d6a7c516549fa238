/*
 * Records as server-sent events, for as long as the client listens. The data of an event is one
 * message. Its id says where to go on, and a browser sends it back as Last-Event-ID:
 *
 *	5:101            partition 5 at offset 101
 *	t1770028200123;0:17,5:3
 *	                 partitions 0 and 5 there, all others from that time on
 */
#ifndef TOPICFS_HTTP_FOLLOW_H
#define TOPICFS_HTTP_FOLLOW_H

#include "gateway/http/request.h"

#include <sys/types.h>

/* Follows `stream` of the topic q->name, or goes on where the request's Last-Event-ID says. from is
 * the position in it. False with a refusal. */
bool follow_start(struct request *q, struct answer *a, const char *stream, const char *from,
		  bool is_all);
/* Waits for something to send. 0: the client is gone, or the stream has ended. */
ssize_t follow_read(struct stream *s, char *buf, size_t max);
void follow_free(struct stream *s);

#endif

/* Recognizes the connections that can enter a lane (lane.h). */
#ifndef TOPICFS_HTTP_REPEAT_H
#define TOPICFS_HTTP_REPEAT_H

#include "programs/http/publish/lane.h"

/* The history of a connection's requests. A zeroed struct is valid. */
struct repeat {
	struct buf target;	/* of the current request, as it was sent */
	struct lane_head head;	/* of the last request, if that could have used a lane */
	unsigned cnt;		/* how often in a row that head was repeated */
	uint64_t request_bytes; /* of all completed requests, unless one was chunked */
	bool had_chunks;
};

/* Call with the target of each request, before libmicrohttpd decodes it. */
void repeat_begin(struct repeat *r, const char *target);
/* Call after each response. is_published tells whether it was a successful POST to a topic's
 * messages. Returns whether the connection can enter a lane with r->head. */
bool repeat_end(struct repeat *r, const struct request *q, bool is_published);
/* Call after the connection has left a lane. */
void repeat_resume(struct repeat *r, uint64_t taken_bytes);
void repeat_fini(struct repeat *r);

#endif

/* The steps of a publish request, for a caller that appends several requests at once (lane.h). */
#ifndef TOPICFS_HTTP_PUBLISH_H
#define TOPICFS_HTTP_PUBLISH_H

#include "programs/http/publish/append.h"
#include "programs/http/request.h"

struct publication;

/* Parses the query, and gets the appender for it. Returns NULL with the error in q->refusal. */
struct appender *publish_appender(struct request *q);
/* Parses the body of a request without a key or an expected offset. Returns NULL unless it is valid
 * and has at most max_cnt records. */
struct publication *publication_new(struct request *q, struct appender *to, uint32_t max_cnt);
struct batch *publication_batch(struct publication *p);
/* Call after the batch has been appended. Returns false with the error in q->refusal. */
bool publication_finish(struct publication *p, struct answer *a);
/* Accepts NULL. */
void publication_free(struct publication *p);

#endif

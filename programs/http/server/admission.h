/*
 * Asks the broker, through cluster/usage, whether a user's quotas admit a request. A request that
 * is not admitted gets status 429 before it has any effect. The broker itself delays the reads and
 * writes of admitted requests, so a byte rate holds without this check.
 *
 * The gateway briefly remembers which quotas a user has. A user without quotas therefore costs no
 * call per request.
 */
#ifndef TOPICFS_HTTP_ADMISSION_H
#define TOPICFS_HTTP_ADMISSION_H

#include "programs/http/route.h"

struct admission;

/* Returns NULL if there is no memory. */
struct admission *admission_new(void);
/* Call after the connections' threads have ended. Accepts NULL. */
void admission_free(struct admission *a);
/*
 * Call it on the connection's thread, as the request's user. The connection counts against that
 * user's quota until the thread ends. Returns false with the error in q->refusal, and sets
 * *ret_closes if the connection is over the quota.
 */
bool admission_check(struct admission *a, struct request *q, const struct route *route,
		     bool *ret_closes);
/* Whether no quota limits the requests of q's user. Any thread that acts as the user may call it.
 */
bool admission_is_unlimited(struct admission *a, const struct request *q);

#endif

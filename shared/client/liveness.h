/* Detects a broker that accepts requests but does not respond. */
#ifndef TOPICFS_CLIENT_LIVENESS_H
#define TOPICFS_CLIENT_LIVENESS_H

#include "shared/client/mount.h"

/* How long a probe waits. It is less than the timeout of the Helm chart's probe. */
#define LIVENESS_WAIT_S 3

struct liveness;

/* Borrows the mount until the process exits. It is never freed, because its thread may be blocked
 * on the broker. Returns NULL if memory is short. */
struct liveness *liveness_new(const struct mount *m);
/* Whether a request to the broker has gone without a response for LIVENESS_WAIT_S. A broker that is
 * not running does not hang. Any thread may call this. */
bool liveness_is_hung(struct liveness *l);
/* Never waits. Returns the age of the request in flight, or 0. If there is none, it starts one,
 * but at most once per second. */
int64_t liveness_unanswered_ms(struct liveness *l);

#endif

/* Follows the users in the cluster's metadata. A thread reads cluster/verifiers after each change,
 * so that no login blocks on a broker that does not respond. */
#ifndef TOPICFS_GATEWAY_SECURITY_VERIFIERS_H
#define TOPICFS_GATEWAY_SECURITY_VERIFIERS_H

#include "raft/metadata/access/users.h"
#include "shared/client/mount.h"

struct verifiers;

/* Runs on the thread. It takes the table. */
typedef void verifiers_callback(void *ctx, struct access table);

/* `name` is that of the gateway, for its messages. The arguments are borrowed. Returns NULL if
 * there is no memory or thread. */
struct verifiers *verifiers_start(const char *name, const struct mount *m,
				  verifiers_callback *on_change, void *ctx);
/* Accepts NULL. Call reporter_stop() first. */
void verifiers_stop(struct verifiers *v);
/* Polls now and waits for the result, but only briefly. A login then sees a user that has just been
 * created. */
void verifiers_refresh(struct verifiers *v);
/* The uid of the broker's user. It is known before the first callback. */
uint32_t verifiers_broker_uid(const struct verifiers *v);

#endif

/*
 * Work queues (docs/internals/coordinators.md#queues). They build on the group coordinator, which
 * calls them only through queue_hooks.
 */
#ifndef TOPICFS_DAEMON_QUEUES_H
#define TOPICFS_DAEMON_QUEUES_H

#include "lib/base/assert.h"
#include "lib/base/word.h"

#include <stdint.h>

struct be_caller;
struct be_group;
struct be_partition;
struct be_why;
struct be_worker;
struct coordinator;
struct host;
struct queue_hooks;

/* For coordinator_open(). */
extern const struct queue_hooks queue_hooks;
/* Like be_queue_request(), for a worker without a file. on_wake(owner) takes the place of the
 * mount's callbacks. */
MUST_CHECK int queues_request(struct read_ctx *rc, struct host *host, struct be_group *g,
			      struct word line, const struct be_caller *c,
			      void (*on_wake)(void *owner), void *owner, struct be_worker **w,
			      struct be_why *why);
/* Ends the holder's leases that have a higher token, without counting their deliveries. */
void queues_return_after(struct be_group *g, const char *holder, uint64_t token);
/* The partition may have new records. */
void queues_on_risen(struct be_partition *p);
/* Call in each round. */
void queues_step(struct coordinator *c);
/* Whether queues_step() has work to do. Accepts NULL. */
bool queues_have_more(struct coordinator *c);
/* Writes the acknowledgments that were deferred. Accepts NULL. */
void queues_store(struct coordinator *c);
/* Stops leasing records before a restart. Returns whether no delivery waits for the replicas. */
bool queues_drain(struct coordinator *c);

#endif

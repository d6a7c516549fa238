/*
 * Work queues (docs/internals/decisions/queues.md). They build on the group coordinator, which
 * calls them only through queue_hooks.
 */
#ifndef TOPICFS_DAEMON_QUEUES_H
#define TOPICFS_DAEMON_QUEUES_H

#include <stdbool.h>
#include <stdint.h>

struct be_partition;
struct coordinator;
struct queue_backend;
struct queue_hooks;

/* For coordinator_open(). */
extern const struct queue_hooks queue_hooks;
void queues_backend(struct queue_backend *ret);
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

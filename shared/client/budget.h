/* A gateway's memory budget (lib/quota/memory.h). Any thread may call these functions. */
#ifndef TOPICFS_CLIENT_BUDGET_H
#define TOPICFS_CLIENT_BUDGET_H

#include "lib/quota/memory.h"
#include "shared/client/mount.h"

#include <pthread.h>

struct budget {
	pthread_mutex_t lock; /* guards `memory` and its claims */
	struct memory memory;
	int socket_bytes;    /* memory_socket_bytes(); constant */
	int64_t reported_ms; /* for budget_report() */
};

/* A limit of 0 selects the default. */
void budget_init(struct budget *b, uint64_t limit);
void budget_fini(struct budget *b);
/* Keeps the rest of a long response out of the kernel, so that a budget can count it. */
void budget_limit_socket(const struct budget *b, int fd);
/* See memory_fetch_bytes(). */
int32_t budget_fetch_bytes(struct budget *b, uint32_t uid, int32_t wanted);
/* Changes the bytes of a response from `before` to `after`. */
void budget_charge(struct budget *b, uint32_t uid, size_t before, size_t after);
/* Changes the charge *charged for state that outlives a request. Returns false, and changes
 * nothing, if the budget has no room for it to grow. */
bool budget_set_state(struct budget *b, uint32_t uid, size_t *charged, size_t bytes);
/* Reports new events in the log, and to the broker unless m is NULL. It limits its own rate. Only
 * one thread may call it. `name` is "kafka" or "http". */
void budget_report(struct budget *b, const char *name, const struct mount *m);

#endif

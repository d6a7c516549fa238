/*
 * The connections that are open: how many, and since when each is silent.
 */
#ifndef TOPICFS_HTTP_CONNS_H
#define TOPICFS_HTTP_CONNS_H

#include "base/list.h"

#include <pthread.h>
#include <stdint.h>

struct conn {
	struct list link;
	int fd;		 /* borrowed while it is in the list */
	int64_t last_ms; /* when something came, or an answer was complete */
	bool is_busy;	 /* a request is being answered */
	bool is_over;	 /* there were too many when it came */
};

struct conns {
	pthread_mutex_t lock;
	struct list all;
	unsigned cnt;
	uint32_t idle_ms;
};

void conns_init(struct conns *cs, uint32_t idle_ms);
/* NULL without memory. */
struct conn *conns_add(struct conns *cs, int fd);
/* Takes NULL. */
void conns_remove(struct conns *cs, struct conn *c);
/* Something came, or its answer is complete. Takes NULL. */
void conns_touch(struct conns *cs, struct conn *c, bool is_busy);
/* Ends those that were silent for too long. */
void conns_tick(struct conns *cs);

#endif

/*
 * Counters of /metrics that go on behind a restart on the same mount (relay.h): whoever reads them
 * would take one that falls for a new one.
 *
 * What is counted is counted from the process's start. What the text said last is kept, and added
 * to what the next process says. A kill loses what nobody was told.
 */
#ifndef TOPICFS_DAEMON_COUNTERS_H
#define TOPICFS_DAEMON_COUNTERS_H

#include "base/buf.h"
#include "fusefs/restart/relay.h"

struct counter {
	uint64_t name;	/* a hash of it, with its labels */
	uint64_t value; /* where it has a fraction, in millionths */
};

struct counters {
	struct counter *before; /* owned; by name: of the processes before */
	size_t cnt;
};

/* What the process before has left. -ENOMEM. */
MUST_CHECK int counters_open(struct counters *c, const struct relay *r);
void counters_fini(struct counters *c);
/* Adds that to the text, which may grow, and keeps what it says then. */
void counters_go_on(struct counters *c, struct relay *r, struct buf *text);

#endif

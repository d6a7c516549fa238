/*
 * Preserves the counters in /metrics across broker restarts on the same mount (relay.h). Otherwise
 * a scraper would see a counter reset.
 *
 * Each process counts from zero. The values from the last read of /metrics are saved, and the next
 * process adds them to its own. If the broker is killed, only increments that were never scraped
 * are lost.
 */
#ifndef TOPICFS_DAEMON_COUNTERS_H
#define TOPICFS_DAEMON_COUNTERS_H

#include "fusefs/restart/relay.h"
#include "lib/base/buf.h"

struct counter {
	uint64_t name;	/* hash of the name and labels */
	uint64_t value; /* in millionths if the metric has a fraction */
};

struct counters {
	struct counter *before; /* owned; totals of earlier processes, sorted by name */
	size_t cnt;
};

/* Loads the values that the previous process saved. Fails with -ENOMEM. */
MUST_CHECK int counters_open(struct counters *c, const struct relay *r);
void counters_fini(struct counters *c);
/* A scrape calls these three in order, and may start again at any time. r may be NULL. */
void counters_begin(struct relay *r);
/* Appends whole lines to `out`, with the earlier totals added to their counters. */
void counters_put(const struct counters *c, struct relay *r, const struct buf *lines,
		  struct buf *out);
/* Leaves the new values for the next process. */
void counters_save(struct relay *r);

#endif

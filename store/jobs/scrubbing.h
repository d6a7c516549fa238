/*
 * Schedules the scrubbing of segments (scrub.h), so that corruption is found before a reader needs
 * the data. repair_schedule.c acts on the results.
 *
 * The closed segments of all open logs, and the active segments of replicated logs, are numbered
 * consecutively and scrubbed one at a time, each once per log.scrub.interval.ms. The wall clock
 * selects the first segment after a startup, so a broker that restarts often still covers all of
 * them.
 */
#ifndef TOPICFS_STORE_JOBS_SCRUBBING_H
#define TOPICFS_STORE_JOBS_SCRUBBING_H

#include "store/log/plog.h"

/* The delay after startup, and between two searches if there is no segment. */
#define SCRUB_IDLE_MS 60000

struct scrubbing {
	struct store *store;
	struct scrub *scrub;   /* owned; NULL between two segments */
	struct segment *seg;   /* held meanwhile */
	struct segment *again; /* a suspect segment that comes next; held, or NULL */
	struct disk_req req;
	bool was_packed, is_busy, has_begun;
	uint64_t next;		 /* the number of the next segment */
	int64_t due_ms, turn_ms; /* mono; of the next slice and the next segment */
};

void scrub_tick(struct scrubbing *sc);
int64_t scrub_deadline(const struct scrubbing *sc);
void scrub_on_disk(struct scrubbing *sc);
/* Scrubs this closed segment next, unless another one is waiting for that. */
void scrub_soon(struct scrubbing *sc, struct segment *seg);
/* Releases the segments. No request may be in flight. */
void scrub_stop(struct scrubbing *sc);

#endif

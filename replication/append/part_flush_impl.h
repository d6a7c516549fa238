/* The state that part_flush.c, part_tie.c and the read barrier share. */
#ifndef TOPICFS_REPLICATION_PART_FLUSH_IMPL_H
#define TOPICFS_REPLICATION_PART_FLUSH_IMPL_H

#include "replication/replica/part_replica.h"

struct part_flush {
	struct completion done;
	struct list link;	   /* all->flushes */
	struct be_partition *part; /* NULL: it is gone, and the last completion frees this */
	struct timer timer;
	unsigned pending_cnt; /* syncs in flight */
	int64_t asked_end;    /* the log end at the last of them */
	int64_t risen_end;    /* the end of the view when readers were last woken */
	/* The consecutive syncs that a writer has outrun, with nobody waiting for them. */
	unsigned unawaited_cnt;
	int64_t rest_end_ms; /* after enough of them, the next sync starts no earlier */

	/* The rest applies only while the view ends at the last sync. */
	struct list ties;     /* the commits that hold the view back, oldest first */
	int64_t promised_end; /* a write up to here may have returned, so reads wait for it */
	struct list unsynced; /* all->unsynced, while the view ends before promised_end */
	struct list barriers; /* the reads that wait */
	int64_t since_ms;     /* when the view last rose, or fell behind promised_end */
	struct timer stall_timer;
};

/* part_flush.c: raises the view, and wakes the readers if it has risen. */
void part_flush_show(struct part_flush *f, bool is_late);

/* part_tie.c */
/* Lowers *end to the first record that a tie holds back. */
void part_ties_limit(const struct part_flush *f, struct log_end *end);
/* Releases the ties that no longer wait for anything. */
void part_ties_step(struct part_flush *f);
/* The partition stops holding its ties back. */
void part_ties_leave(struct part_flush *f);

/* part_promise.c */
/* Makes reads wait for the records appended so far. Call part_barrier_update() next. */
void part_flush_promise(struct part_flush *f);
bool part_promise_is_stalled(const struct part_flush *f);
/* Call after the view or promised_end has risen. */
void part_barrier_update(struct part_flush *f, bool has_risen);

#endif

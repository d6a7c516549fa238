/*
 * The meaning of --once for `topicfs work` and `topicfs pipe`. A run covers the records that exist
 * at its start, except for jobs that are not due yet. Its result does not depend on what it has
 * done itself: at its end, it asks the broker which of those records are unfinished.
 */
#ifndef TOPICFS_CLI_ONCE_H
#define TOPICFS_CLI_ONCE_H

#include "shared/client/mount.h"

#include <stdatomic.h>

/* Any thread may use it after once_begin(). It lasts as long as the process. */
struct once {
	const struct mount *mount;
	const char *group, *topic;
	bool is_queue;	   /* set by the caller */
	uint64_t instance; /* of the topic */
	int64_t start_ms;  /* wall clock */
	int64_t *ends;	   /* by partition; INT64_MAX if it was unavailable */
	uint32_t cnt;
};

/* The covered records that are unfinished. */
struct once_rest {
	int64_t cnt;
	int64_t held_cnt;    /* assigned to a member, or leased */
	int64_t blocked_cnt; /* by an earlier record with the same key */
	bool has_idle;	     /* some are not waiting for any worker's result */
};

bool once_begin(struct once *o, const struct mount *m, const char *group, const char *topic,
		struct refusal *r);
bool once_count(const struct once *o, struct once_rest *ret, struct refusal *r);
/* Call after leaving a consumer group. Returns whether to join again, because another member has
 * left covered records behind. *rejoin_cnt starts at 0, and bounds that. */
bool once_has_orphans(const struct once *o, unsigned *rejoin_cnt);
/* Returns the exit status, and prints the reason unless that is 0. It waits for an unavailable
 * broker until *is_stopped. */
int once_finish(const struct once *o, const char *subcommand, const atomic_bool *is_stopped);

#endif

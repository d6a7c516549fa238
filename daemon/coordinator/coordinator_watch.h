/*
 * Finds out why a group is stuck (docs/internals/decisions/stuck-groups.md).
 *
 *   coordinator_who.c       identifies the members, whatever their protocol
 *   coordinator_watch.c     samples the progress of each partition, and counts failed members
 *   coordinator_problems.c  turns these samples into the problems of `health` and `state`
 *   coordinator_age.c       reads the timestamp of the oldest unprocessed record
 *
 * None of this is stored, and no decision of the coordinator depends on it. Without memory, a
 * sample is skipped. Times are monotonic unless a comment says otherwise.
 */
#ifndef TOPICFS_DAEMON_COORDINATOR_WATCH_H
#define TOPICFS_DAEMON_COORDINATOR_WATCH_H

#include "daemon/coordinator/coordinator_impl.h"
#include "daemon/host/health.h"

/* So many members in a row must leave without progress for a crash loop. */
#define CRASH_LOOP_CNT 3U
/* The size of a text from coord_describe() or coord_describe_process(). */
#define WHO_LEN 200

/* ---- coordinator_who.c ---- */

/* A member. Everything is borrowed, and a text or number that is not known is "" or 0. */
struct coord_who {
	const char *id, *name, *address;
	uint32_t slot;			   /* GROUP_NONE for a member of a classic Kafka group */
	const struct be_member *file;	   /* NULL unless its file is open */
	const struct roster_member *kafka; /* NULL unless it is a Kafka client */
	int32_t pid;
	uint32_t node;
	int64_t read_ms;     /* wall clock */
	int64_t interval_ms; /* it is stuck after this long without progress */
};

/* Describes a member of the core. *hint speeds up a pass over all members; start with NULL. */
void coord_who_of_view(const struct coord_group *g, const struct group_member_view *v,
		       const struct roster_member **hint, struct coord_who *ret);
/* Appends a struct coord_who for each member. */
void coord_list_members(const struct coord_group *g, struct buf *out);
/* Appends a pointer to each partition that the member is assigned. */
void coord_list_parts(const struct coord_group *g, const struct coord_who *who, struct buf *out);
/* The process ID on the caller's own machine, or 0 if it is hidden. */
int32_t coord_pid_of(int32_t tgid);
/* As in "member m-2 (bash, pid 4711 on host7)" and "pid 4711 on host7". */
void coord_describe(const struct coordinator *c, const struct coord_who *who, char ret[WHO_LEN]);
void coord_describe_process(const struct coordinator *c, int32_t pid, uint32_t node,
			    char ret[WHO_LEN]);
/* These append JSON fields, each with a leading comma. */
void coord_put_process(const struct coordinator *c, int32_t pid, uint32_t node, struct buf *out);
void coord_put_who(const struct coord_group *g, const struct coord_who *who, struct buf *out);
void coord_put_classic_members(const struct coord_group *g, struct buf *out);

/* ---- coordinator_watch.c ---- */

/* The progress of a group in one partition. */
struct coord_mark {
	int64_t next, lag; /* the first unprocessed offset, or -1, and the records from there on */
	int64_t waits_ms;  /* since when its owner has left these records waiting */
	uint64_t owner;	   /* coord_seen.hash of the last one, or 0 */
	uint32_t fail_cnt; /* owners that have left without progress at this offset */
	bool was_given;	   /* one of them had received the record */
	bool is_abandoned; /* the last owner hung at this offset, and has left */
	/* For coordinator_age.c: the last record that was read, and when. */
	bool is_probing;
	int64_t sample_off, sample_ts_ms, sampled_ms; /* wall clock */
};

struct coord_marks {
	uint8_t topic_id[16];
	struct coord_mark *v; /* owned */
	uint32_t cnt;
	bool is_used;
};

/* A member as of the last sample. */
struct coord_seen {
	uint64_t hash;	  /* of its ID; never 0 */
	int64_t moved_ms; /* when one of its partitions last advanced; 0: none has */
	bool has_left;
	char text[WHO_LEN];
};

struct coord_problem {
	enum health_condition condition;
	int64_t since_ms;
	char cause[512];
};

struct coord_watch {
	struct buf topics;   /* struct coord_marks, sorted by ID */
	struct buf members;  /* struct coord_seen, sorted by hash */
	struct buf problems; /* struct coord_problem */
	uint64_t stamp;	     /* identifies the assignment of the last sample */
	int64_t checked_ms, refreshed_ms;
	uint32_t part_cnt;
	int64_t lag, behind_ms; /* the total, and since when it is too high, or 0 */
	/* The current series of failed members, and the last of them. */
	bool has_joined; /* a member has joined since the last failure */
	int64_t first_failure_ms, last_failure_ms;
	char failed[WHO_LEN];
	char hung[WHO_LEN]; /* the last member that has abandoned a partition */
};

static inline int64_t watch_now_ms(const struct coordinator *c)
{
	return c->host->mono_us / 1000;
}

static inline int64_t watch_interval_ms(const struct coord_group *g)
{
	return group_settings(g->core)->max_poll_interval_ms;
}

/* Finding the end of a closed log needs the disk. Any append or read opens the log. */
static inline bool watch_skips(const struct be_partition *p)
{
	return !p->is_open && !p->far;
}

void coord_watch_start(struct coordinator *c);
/* These two return NULL if out of memory. A mark is valid until the next call of either. */
struct coord_watch *coord_watch_of(struct coord_group *g);
struct coord_mark *coord_mark_of(struct coord_group *g, const struct be_partition *p);
/* Returns NULL if the last sample did not have the member. */
struct coord_seen *coord_seen_of(const struct coord_watch *w, const struct coord_who *who);
/* Takes a sample, and updates the group's problems. */
void coord_watch_check(struct coord_group *g);
/* Takes a sample if the assignment has changed, so that no short-lived member is missed. */
void coord_watch_on_settled(struct coord_group *g);
/* Call before a stream leaves its group. */
void coord_watch_on_close(const struct be_member *m);
void coord_watch_free(struct coord_group *g);

/* ---- coordinator_problems.c ---- */

/* Finds the problems of a group that is not a queue, after a sample. */
void coord_find_problems(struct coord_group *g);
/* Adds a problem, unless the group already has one of this condition. */
void coord_add_problem(struct coord_group *g, enum health_condition condition, int64_t since_ms,
		       const char *fmt, ...) PRINTF_LIKE(4, 5);
/* Adds group-lag if that applies. age_ms is that of the oldest unprocessed record, or -1. */
void coord_check_lag(struct coord_group *g, int64_t lag, int64_t age_ms);
/* Appends the field "problems" of `state`, if there are any. */
void coord_put_problems(const struct coord_group *g, struct buf *out);

/* ---- coordinator_age.c ---- */

void coord_probes_init(struct coordinator *c);
void coord_cancel_probes(const struct coord_group *g);
/* The age of the record at `next`, or -1 if it is not known yet. This never waits. */
int64_t coord_age_ms(struct coord_group *g, struct be_partition *p, int64_t next);
/* Asks for the end of a partition that is on other brokers, in the background. */
void coord_refresh_end(struct coord_group *g, struct be_partition *p);

#endif

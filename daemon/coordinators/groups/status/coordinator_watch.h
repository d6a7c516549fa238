/*
 * Finds out why a group is stuck (docs/internals/coordinators.md#stuck-groups).
 *
 *   coordinator_who.c       identifies the members, whatever their protocol
 *   coordinator_watch.c     samples the progress of each partition, and counts failed members
 *   coordinator_problems.c  turns these samples into the problems of `health` and `state`
 *   coordinator_backlog.c   finds missing consumers, lost records and surges of dead letters
 *   coordinator_age.c       reads the timestamp of the oldest unprocessed record
 *
 * The coordinator does not know a Kafka client's auto.offset.reset. It therefore misses a new
 * consumer that starts at the beginning and hangs before its first commit, until another record
 * arrives. It also misses a loss if retention overtakes a Kafka consumer that commits again before
 * the next sample.
 *
 * None of this is stored, and no decision of the coordinator depends on it. Without memory, a
 * sample is skipped. Times are monotonic unless a comment says otherwise.
 */
#ifndef TOPICFS_DAEMON_COORDINATOR_WATCH_H
#define TOPICFS_DAEMON_COORDINATOR_WATCH_H

#include "daemon/coordinators/groups/coordinator_impl.h"
#include "daemon/core/health.h"

/* So many members in a row must leave without progress for a crash loop. */
#define CRASH_LOOP_CNT 3U
/* Lost records are reported for this many times max.poll.interval.ms: an hour by default. */
#define LOSS_INTERVALS 12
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
/* Unlike group_member_cnt(), this counts each classic Kafka consumer. */
uint32_t coord_member_cnt(const struct coord_group *g);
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
	/* Without a usable offset, a Kafka client chooses its own start. It must process only the
	 * records from joined_end on, the end at its assignment, which is -1 until it is known. */
	bool is_kafkas;
	int64_t joined_end;
	int64_t end;	   /* at the last sample */
	int64_t accounted; /* earlier offsets were processed, had no record, or were counted as lost
			    */
	int64_t lost_cnt, lost_ms;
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
	bool has_topic; /* the cause names this topic */
	uint8_t topic_id[16];
	char cause[512];
};

/* When the group has had consumers; see coordinator_backlog.c. A time of 0 means never. */
struct coord_runs {
	bool is_attended;
	bool is_service;  /* the last run was not that of a periodic job */
	bool has_grown;	  /* records have arrived since seen_ms */
	int64_t seen_ms;  /* when it last had a consumer */
	int64_t pause_ms; /* the length of the pause before the last run */
	int64_t goal,
		caught_up_ms; /* coord_backlog.end when that run began, and when it got there */
	int64_t waits_ms;     /* since when it has had a lag */
};

/* The processed records and the dead letters at the start of a window. */
struct coord_window {
	int64_t start_ms, done;
	uint64_t letters;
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
	struct coord_runs runs;
	struct coord_window windows[2];
	double risk;	 /* the lowest coord_backlog.risk since it became too high */
	int64_t risk_ms; /* when it had that value, or 0 */
};

static inline int64_t watch_interval_ms(const struct coord_group *g)
{
	return group_settings(g->core)->max_poll_interval_ms;
}

/* Finding the end of a closed log needs the disk. Any append or read opens the log. */
static inline bool watch_skips(const struct be_partition *p)
{
	return !p->is_open && !part_is_remote(p);
}

void coord_watch_start(struct coordinator *c);
/* These two return NULL if out of memory. A mark is valid until the next call of either. */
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
/* Adds a problem, unless the group already has one of this condition. If the cause names a topic, t
 * must be that topic. */
void coord_add_problem(struct coord_group *g, enum health_condition condition,
		       const struct be_topic *t, int64_t since_ms, const char *fmt, ...)
	PRINTF_LIKE(5, 6);
bool coord_has_problem(const struct coord_group *g, enum health_condition condition);
struct coord_backlog;
/* Adds group-lag if that applies. */
void coord_check_lag(struct coord_group *g, int64_t lag, const struct coord_backlog *b);
/* Appends the field "problems" of `state`, if there are any. */
void coord_put_problems(const struct coord_group *g, const struct identity *login, struct buf *out);
/* Appends only their names, as JSON strings that are separated by commas. */
void coord_put_problem_names(const struct coord_group *g, const struct identity *login,
			     struct buf *out);

/* ---- coordinator_backlog.c ---- */

/* The totals of the partitions whose ends are known. Start with an age_ms of -1. */
struct coord_backlog {
	int64_t end, lag, age_ms;
	/* A problem gives the figures of one topic, because its reader may not see the others. */
	struct coord_topic_lag {
		const struct be_topic *topic;
		int64_t lag, age_ms;
	} current, largest;
	int64_t commit_ms; /* wall clock */
	/* The largest part of a retention limit that unprocessed records have reached. */
	double risk;
	const struct be_partition *risk_part;
	const char *risk_limit;
};

/* age_ms is that of the oldest unprocessed record, or -1. */
void coord_backlog_add(const struct coord_group *g, struct be_partition *p, int64_t lag,
		       int64_t age_ms, struct coord_backlog *b);
/* Adds the problems that groups and queues share. Check for lost records first. */
void coord_check_backlog(struct coord_group *g, const struct coord_backlog *b);
/* Records whether the group has a consumer now. g->watch must exist. */
void coord_note_attendance(struct coord_group *g, bool is_attended);
/* How long the group may be without a consumer. */
int64_t coord_pause_limit_ms(const struct coord_group *g);
/* Counts the records between the committed offset and the log start as lost, once. */
void coord_note_deleted(struct coord_group *g, struct be_partition *p, int64_t start);
void coord_report_lost(struct coord_group *g, const struct be_topic *t);

/* ---- coordinator_age.c ---- */

void coord_probes_init(struct coordinator *c);
void coord_cancel_probes(const struct coord_group *g);
/* The age of the record at `next`, or -1 if it is not known yet. This never waits. */
int64_t coord_age_ms(struct coord_group *g, struct be_partition *p, int64_t next);
/* Asks for the end of a partition that is on other brokers, in the background. */
void coord_refresh_end(struct coord_group *g, struct be_partition *p);

#endif

/*
 * A redrive sends the dead letters of a topic back to the topics that they name, each exactly once.
 * It is a dead letter in the other direction (coordinator_letter.c), for many records at a time.
 *
 * The coordinator of the group TOPIC.redrive does the work, and that group's offsets are the
 * *marks* of what has been sent (redrive_marks.h). A topic has one run at a time, for all users.
 *
 *   redrive_command.c   A *request* reads all unmarked dead letters, checks the caller's permission
 *                       for each target, and then stores a run. Until then it has no effect.
 *   redrive_audience.c  Finds out whether other groups would receive the records of a request.
 *   redrive_job.c       A *job* works through the run, one step at a time. It plans each step with
 *                       the permissions and settings of that moment.
 *   redrive_step.c      A step goes through the commit engine. Its record is the decision.
 *                       One batch then marks the dead letters and removes the decision.
 *   redrive_state.c     Stores and loads these records, and renders the status.
 *   redrive_target.c    Finds and checks the partition that a dead letter is sent to.
 *
 * A new coordinator first finishes the stored step, and then repeats the run from its start. The
 * marks make that harmless, so no position is stored.
 */
#ifndef TOPICFS_DAEMON_REDRIVE_IMPL_H
#define TOPICFS_DAEMON_REDRIVE_IMPL_H

#include "daemon/coordinators/core/redrive_marks.h"
#include "daemon/coordinators/core/redrive_record.h"
#include "daemon/coordinators/groups/coordinator_impl.h"
#include "lib/record/letter.h"

#define REDRIVE_SUFFIX ".redrive"
/* The budget (commit.h) of one request or job in one round. */
#define REDRIVE_ROUND_BYTES ((int64_t)MIB / 2)

/* The last run of a group, which its coordinator keeps. */
struct coord_redrive {
	struct redrive_run run;
	uint64_t sent_cnt;
	struct redrive_job *job;	    /* owned; NULL unless the run is active */
	struct buf loaded_run, loaded_step; /* the newest values, during a load */
};

/* The progress of a lane of the decided step. */
struct redrive_send {
	struct commit_target target; /* its partition is NULL if the topic was purged */
	struct redrive_job *job;
	int err;	  /* why the batch is to be given up */
	bool is_given_up; /* the batch is not stored, and never will be */
	uint32_t cnt;	  /* of its records */
};

struct redrive_job {
	struct list link;
	struct coord_group *g;
	struct be_topic *topic;	  /* a reference */
	uint32_t uid;		  /* whose share it takes */
	struct completion *token; /* of a write that waits for the end of the run, or NULL */
	struct part_cursor source, probe;    /* they read the dead letters, and the targets */
	int64_t due_ms;			     /* monotonic; the end of a pause */
	char sole_group[GROUP_NAME_MAX + 1]; /* see redrive_sole_group() */
	struct buf key;			     /* the one that is being looked up */
	struct be_why wait;		     /* why it cannot continue at the moment, or "" */

	/* The next step starts at or after this offset of this range of the run. */
	uint32_t range_idx;
	int64_t next;

	enum { PHASE_NONE, PHASE_PLANNING, PHASE_PLANNED, PHASE_DECIDED } phase;
	struct redrive_step step;
	struct marks
		marks; /* of the step's partition; while planning, as the step would leave them */
	uint64_t step_len;     /* the size of the planned records */
	uint32_t outdated_cnt; /* of the planned entries */
	uint32_t probed_cnt;   /* the lanes that have their `from` */

	/* Of a decided step. */
	int64_t began_ms; /* monotonic; INT64_MIN if the step was loaded */
	struct commit commit;
	struct redrive_send sends[REDRIVE_LANES_MAX];
	uint32_t copied_cnt; /* the entries whose records are in `copies`, or no longer exist */
	struct buf copies, headers, recs;
};

/* redrive_target.c */
struct redrive_target {
	struct letter_origin origin;
	struct be_partition *part;
	uint64_t len;	/* of the copy */
	bool is_origin; /* the topic is the one that the dead letter names */
};
/*
 * Finds the partition to which the run would send a record. Fails with -ENOMSG if the record is not
 * a dead letter, with -ESRCH if the run does not select it, and with -EACCES or -ENOMEM. Any other
 * error means that this dead letter cannot be sent as things are. `headers` is scratch space.
 */
MUST_CHECK int redrive_find_target(struct coordinator *c, const struct redrive_run *run,
				   const char *sole_group, const struct record *rec,
				   struct buf *headers, struct redrive_target *ret,
				   struct be_why *why);
/* Makes the record that a dead letter is sent as. It borrows and fails like letter_unwrap(). */
MUST_CHECK int redrive_copy(const char *sole_group, const struct record *letter,
			    struct buf *headers, struct record *ret);
/* The only group that has t as its dead-letter topic, or "". Dead letters without the header
 * dlq.group, which releases up to 0.5.0 did not write, belong to that group. */
void redrive_sole_group(const struct coordinator *c, const struct be_topic *t,
			char ret[GROUP_NAME_MAX + 1]);
/* Sets the run's error, unless it has one. */
void redrive_note_error(struct redrive_run *run, uint32_t partition, int64_t offset,
			const char *reason);

/* redrive_audience.c */
/* The targets of a request, and the search for their other groups. Zero-initialize it. */
struct redrive_audience {
	struct buf targets;
	uint32_t shard;		   /* the earlier ones have no such group */
	uint64_t id;		   /* of the question about that shard; 0: none */
	int64_t asked_ms, sent_ms; /* monotonic; when it was first and last sent */
	int err;
	struct be_why why;
};
/* A dead letter of this group, which is "" if unknown, goes to t. Fails with -ENOMEM. */
MUST_CHECK int redrive_audience_add(struct redrive_audience *a, const struct be_topic *t,
				    const char *group);
/* Fails with -EUSERS if another group consumes a target, with -EHOSTUNREACH if that is not known,
 * and with -EAGAIN if it has arranged for another round. */
MUST_CHECK int redrive_audience_check(struct coordinator *c, struct redrive_audience *a,
				      struct be_why *why);

/* redrive_command.c */
/* The audience of the request that has asked this question, or NULL. */
struct redrive_audience *redrive_find_audience(struct coordinator *c, uint64_t id);

/* redrive_state.c */
/* The name is truncated if it is too long for a group; see be_redrive_check(). */
void redrive_group_name(const struct be_topic *t, char ret[GROUP_NAME_MAX + 1]);
/* Returns NULL if the topic has no such group yet. */
struct coord_group *redrive_group(struct coordinator *c, const struct be_topic *t);
/* Fails like coord_refuse_away(), even if there is no group yet. */
MUST_CHECK int redrive_refuse_away(struct coordinator *c, const struct be_topic *t,
				   struct be_why *why);
/* Replaces *m with the stored marks. g may be NULL. Fails with -ENOMEM. */
MUST_CHECK int redrive_get_marks(const struct coord_group *g, const struct be_partition *p,
				 struct marks *m);
/* Writes one batch with the step, and with the run and the commit unless they are NULL. */
MUST_CHECK int redrive_write(struct coord_group *g, const struct redrive_run *run,
			     const struct redrive_step *step, bool is_decided,
			     const struct group_offset *commit);

/* redrive_job.c */
/* Returns NULL without memory. The job starts when it is the group's `job`. */
struct redrive_job *redrive_job_new(struct coord_group *g, struct be_topic *t, uint32_t uid);
/* Accepts NULL. It does not complete the token. */
void redrive_job_free(struct redrive_job *j);
void redrive_jobs_step(struct coordinator *c);

/* redrive_step.c */
/* Stores the planned step as a decision. */
MUST_CHECK int redrive_step_decide(struct redrive_job *j);
/* Continues with the step that was loaded. */
void redrive_step_resume(struct redrive_job *j);
/* Appends the batches. Returns -EAGAIN, or another error with why, until none is in doubt. */
MUST_CHECK int redrive_step_append(struct redrive_job *j, struct be_why *why);
/* Marks what the step has sent or passed, and ends it. *ret_err is the reason of a lane that was
 * given up, or 0. After a failure, repeat the call. */
MUST_CHECK int redrive_step_close(struct redrive_job *j, int *ret_err);
/* Forgets the step in any phase. A stored decision stays. */
void redrive_step_drop(struct redrive_job *j);

#endif

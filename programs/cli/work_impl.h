/*
 * `topicfs work` runs a command for each record of a queue or a consumer group.
 *
 * Each of the --jobs threads is a worker with its own stream, so a record is leased only when a
 * thread is free for it. A worker acknowledges every record explicitly before it reads again. If it
 * cannot, it closes the stream instead, which ends the lease.
 *
 * In a consumer group, each worker is a member. It reads one record at a time, so that it can give
 * up a partition after each job, and commits the record if the job succeeds. Otherwise it closes
 * the stream. With max.deliveries the broker then retries the record, and without it `work` stops.
 *
 * A stream roams (shared/client/mount.h), so a lost connection ends neither its member nor its
 * lease. The worker resumes it at once, even during a job, and repeats an unanswered
 * acknowledgment.
 *
 * With --renew, the main thread renews the lease of every running job. With --batch, a consumer
 * group is left to pipe_impl.h.
 *
 *   work.c        the workers, consumer groups and signals
 *   work_queue.c  the jobs and batches of a queue, and their acknowledgments
 *   work_run.c    what both need: running the command, and lost connections
 */
#ifndef TOPICFS_CLI_WORK_IMPL_H
#define TOPICFS_CLI_WORK_IMPL_H

#include "daemon/config/options.h"
#include "lib/protocol/roaming.h"
#include "programs/cli/batch.h"
#include "programs/cli/once.h"
#include "programs/cli/outage.h"
#include "programs/cli/work_job.h"

#include <signal.h>

/* The most leases of a stream. */
#define WORK_LEASES_MAX 4096U
#define RENEW_MS 5000
#define FAILURE_LEN 300
#define REASON_LEN (FAILURE_LEN + 2 + CHILD_ERRORS_LEN)

struct work {
	const struct work_options *options;
	const struct pipe_options *batch; /* its batch_cnt is 0 without --batch */
	struct mount mount;
	int stop_fd;  /* readable once no more jobs may start */
	int ended_fd; /* counts the workers that have ended */
	sigset_t signals;
	atomic_bool is_stopped, has_failed, has_lost_jobs;
	atomic_uint running_cnt, unacknowledged_cnt; /* of jobs; the second includes the first */
	int renew_ms;
	bool is_queue;
	struct once once;
	/* For --once on a queue; see work_queue.c. */
	int64_t retry_wait_ms; /* the longest wait for a limited retry; 0 if retries are unlimited
				*/
	uint32_t parked_max;   /* of one worker */
	pthread_mutex_t lock;  /* guards `failed` */
	void *failed;	       /* a tree of the jobs that have failed in this run */
};

struct worker {
	struct work *work;
	pthread_t thread;
	struct mount_file *stream, *ack;
	struct roaming_id
		stream_id;	 /* of the previous stream, whose member the next one replaces */
	uint64_t topic_instance; /* in a group, from before the stream was opened */
	bool must_rejoin;	 /* the stream is closed, but not because of `refusal` */
	struct buf lines, arena, text;
	struct refusal refusal;
	struct retry retry;
	struct outage outage;
	char failure[FAILURE_LEN]; /* how the last job has failed */
	char reason[REASON_LEN];   /* the same, with the end of its standard error */
	struct batch_size size;
	struct buf records, leases, input; /* of a queue: what is leased and unacknowledged */
	struct buf parked;		   /* the lines that return jobs when the stream closes */
	uint32_t parked_cnt;
	unsigned loss_cnt;    /* of the stream, when the records were read */
	int64_t idle_ms;      /* monotonic; since when it has had no job, or 0 */
	pthread_mutex_t lock; /* guards `renewal` */
	struct buf renewal;   /* the lines for `ack`; empty unless a job is running */
};

enum work_outcome {
	WORK_DONE,
	WORK_FAILED,	  /* w->reason says why */
	WORK_INTERRUPTED, /* the record is not to blame, and the process is stopping */
};

/* work_run.c */
void work_stop(struct work *all);
/* Reports a permanent error, and stops all workers. */
void work_fail(struct work *all, const char *text);
/* Waits for a descriptor, which may be -1, or until the workers must stop. */
void work_await(const struct work *all, int fd, int timeout_ms);
void work_report(const struct work_job *job, const char *what, const char *detail);
bool worker_must_resume(const struct worker *w);
bool worker_resume(struct worker *w, struct refusal *r);
/* As work_keeper.keep. */
int worker_keep_stream(void *worker);
/* Returns true after a pause if a request has failed in an outage that the stream can survive. A
 * process that is stopping waits only for a short one. */
bool worker_awaits_broker(struct worker *w);
/* Decodes a line of the stream. The job borrows from w->arena. */
bool worker_parse(struct worker *w, struct word line, struct work_job *ret);
/* Runs the command for a job or, unless `batch` is NULL, for a batch that starts with it. A failure
 * is not reported. */
enum work_outcome worker_run(struct worker *w, const struct work_job *job,
			     const struct word *batch);

/* work_queue.c */
/* Processes the leased records in w->lines. Returns false if the stream must be closed. */
bool worker_process_jobs(struct worker *w);
/* Call with --once when no job is available. Returns true after a pause if one will be. */
bool worker_awaits_retry(struct worker *w);
/* Call before the stream is closed. */
void worker_unpark(struct worker *w);
void worker_renew(struct worker *w);
void work_update_renew_interval(struct work *all);
/* Takes over the queue's settings. */
void work_configure_queue(struct work *all, const struct buf *config);

#endif

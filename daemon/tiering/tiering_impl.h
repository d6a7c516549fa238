/*
 * State shared by the files of daemon/tiering.
 *
 * A local replica of a tiered topic has a struct tier_part. An event schedules a *look* at it
 * (tiering_plan.c), which starts at most one *job*, or schedules the next look. A replica with
 * nothing due is not visited.
 *
 *   event --> heap of due times --> look --> job --> look
 *                                     '--> queue, while all slots are taken
 *
 * A job is a chain of steps. Each step starts one asynchronous operation, and names the step that
 * follows it (tiering_job.c). After a failure the job ends, and a later look starts from scratch.
 */
#ifndef TOPICFS_DAEMON_TIERING_IMPL_H
#define TOPICFS_DAEMON_TIERING_IMPL_H

#include "daemon/core/health.h"
#include "daemon/tiering/tiering.h"
#include "lib/base/time/backoff.h"
#include "replication/replica/part_inspect.h"
#include "replication/tier/part_tier_log.h"
#include "store/tier/manifest.h"

struct tier_backup;
struct tier_collector;
struct tier_fault;
struct tier_job;
struct tier_snapshot_name;
struct tier_snapshots;

/* The settings of a topic that has used tiered storage. Limits are -1 if there is none. */
struct tier_topic {
	bool uploads, is_compacted;
	int64_t retention_ms, retention_bytes, local_ms, local_bytes, interval_ms;
	struct tier_part **parts; /* owned; an entry is NULL until the log is opened */
	uint32_t cnt;
	/* What retention has deleted since the last log line, by age and by size. */
	struct {
		uint64_t records, bytes;
	} expired[2];
};

/* Offsets that cannot be read from the store, and the start of their range. */
struct tier_loss {
	int64_t start, end, range;
};

/* Jobs that use the store have their own slots, so that an outage does not block the others. */
enum tier_lane { LANE_STORE, LANE_METADATA, LANE_CNT };

/* Times are monotonic. */
struct tier_part {
	struct be_partition *part;
	struct timer look;    /* in all->looks */
	struct list queued;   /* in a queue of struct tiering */
	struct tier_job *job; /* NULL: none */
	int64_t retry_ms;     /* the end of the backoff after a failed job */
	enum tier_lane failed_lane;
	unsigned failure_cnt;
	int64_t pending_ms; /* since when there are records to upload; 0: there are none */
	bool is_overdue;    /* those records are of unknown age */
	int64_t checked_ms; /* the last check of the retention limits; 0: check at once */
	bool has_grown;	    /* since that check */
	int64_t expiry_ms;  /* when a time limit is reached next, as of that check */
	int64_t trim_to;    /* the log start that a user or retention asks for */
	int64_t evict_to;   /* the local start that local retention asks for */
	int64_t raised_to;  /* the local start, including a raise in flight */
	bool is_reported;   /* the current failure is in `errors` */
	bool must_prune;    /* retention removes the oldest range */
	bool must_reserve;  /* a sweep has overtaken the last upload */
	bool has_reserved;  /* the reservation in the metadata is this broker's own */
	int64_t expire_to;  /* the part of trim_to that retention asks for */
	bool expires_by_size;
	int64_t flush_to; /* the records before this offset are uploaded without delay */
	/* The indexes of the last erasures for which a replacement is wanted, and is committed. */
	uint64_t replace_index, replaced_index;
	int64_t awaited_to; /* this broker's shutdown waits for the upload up to here */
	struct {
		int64_t round, end; /* the upload up to `end` completes this round */
	} backup;
	struct {
		struct list link; /* all->checks */
		int64_t offset;	  /* where the pass continues */
		int64_t pass_ms;  /* when the next pass may start; 0: none has started */
		bool is_due;	  /* one range is checked next */
		bool is_hurried;  /* an operator waits for the rest of the pass */
	} check;
	struct {
		bool is_wanted, is_running;
		bool is_asked;	   /* by another replica, so the others know of the damage */
		bool must_report;  /* even the losses that are known */
		bool must_replace; /* a compacted log is uploaded again, without the old objects */
		struct buf suspects; /* int64_t; the starts of ranges that may be corrupt */
		int64_t yield_ms;    /* the end of the wait for a follower's repair, or 0 */
		unsigned yield_cnt;  /* such waits that were too short */
		int64_t due_ms, done_ms;
		struct buf losses;   /* struct tier_loss, as of the last repair */
		int64_t corrupt_end; /* of the last local batch that it could not read */
	} repair;
};

/* Describes one kind of job. */
struct tier_job_kind {
	const char *what; /* for messages, as in "cannot upload" */
	enum tier_lane lane;
	size_t size; /* of the struct that starts with struct tier_job */
	void (*begin)(struct tier_job *j);
	void (*fini)(struct tier_job *j); /* may be NULL */
};

struct tier_job {
	struct list link; /* all->jobs */
	struct tiering *all;
	const struct tier_job_kind *kind;
	struct be_partition *part; /* holds a reference to its topic */
	struct tier_owner owner;
	struct tier_part *tp;	       /* NULL once the topic is deleted */
	int32_t epoch;		       /* the job ends if the leader epoch changes */
	struct metadata_remote remote; /* as of the start */
	uint64_t memory;	       /* its share of all->memory */
	bool has_objects; /* it may have created objects that no command has committed */
	/* The operation in flight, and what follows it. */
	void (*next)(struct tier_job *j);
	/* If set, this runs instead when an object is missing or corrupt. */
	void (*on_damage)(struct tier_job *j);
	struct timer timer; /* if armed, the job only waits for it */
	struct bucket_req req;
	bool is_requesting;
	struct disk_req disk;
	bool is_unsubmitted;
	struct read_ctx read; /* it blocks if missing bytes cannot be loaded in the background */
	struct completion done;
	struct be_why why;
};

/* tiering_marker.c */
struct tier_marker {
	bool is_found, is_running, is_reported;
	bool was_seen; /* this process has read or written the marker itself */
	bool was_new;  /* the cluster had no snapshot when the attempt began */
	unsigned step;
	int64_t due_ms, missed_ms; /* missed_ms: the first attempt that found nothing, or 0 */
	struct completion *token;  /* of tiering_repair(), or NULL */
	struct bucket_req req;
};

enum read_failure { FAILURE_UNAVAILABLE, FAILURE_MISSING, FAILURE_CORRUPT, FAILURE_CNT };

struct tiering {
	struct host *host;
	struct timers looks; /* apart from those of the host, to limit the looks per round */
	uint32_t part_cnt;
	struct list jobs, queues[LANE_CNT];
	unsigned job_cnt[LANE_CNT];
	uint64_t memory; /* that the running jobs may use for ranges */
	/* While the store fails, no job that uses it starts before retry_ms. */
	int64_t retry_ms;
	unsigned failure_cnt;
	enum bucket_op failed_op;
	char outage[512];  /* why the last request failed */
	unsigned call_cnt; /* helper threads that work for jobs */
	bool has_orphans;  /* a failed job has left objects, and the controller does not know */
	bool is_reporting;
	int64_t report_ms;
	struct completion reported;
	struct buf notices; /* the ones that are not committed yet */
	struct tier_marker marker;
	struct list checks; /* all partitions, in the order of their next turn */
	int64_t check_ms;
	uint64_t checked_bytes, repair_cnt;
	struct {
		enum { FLUSH_NONE, FLUSH_UPLOADS, FLUSH_SNAPSHOT, FLUSH_DONE } state;
		int64_t until_ms, due_ms;
		struct bucket_req probe;
		bool expects_marker;
		bool is_probing;
	} flush;
	/* tiering_backup_leader.c */
	struct {
		bool is_active;
		int64_t round, due_ms, progress_ms;
		uint64_t progress; /* changes when an awaited partition advances */
	} leading;
	struct {
		uint64_t cnt;
		int64_t quiet_ms; /* no report before this time */
	} read_failures[FAILURE_CNT];
	int64_t read_failed_ms; /* the last of them; 0: there was none */
	int64_t expired_ms;	/* when to log what retention has deleted; 0: nothing */
	bool is_versioned;	/* the store keeps deleted objects */
	int64_t skew_ms;	/* between the retention clock and the monotonic one */
	bool is_suspended, is_stopped;
	bool is_disk_low;		  /* less than twice the reserve is free */
	struct list trims;		  /* tiering_trim.c */
	struct tier_collector *collector; /* owned */
	struct tier_snapshots *snapshots; /* owned */
	struct tier_backup *backup;	  /* owned */
};

/* See timers_is_due(). */
static inline bool tier_is_due(const struct tiering *all, int64_t due_ms)
{
	return timers_is_due(&all->host->timers, due_ms);
}

/* The partition's entry in the current metadata. */
const struct metadata_remote *tier_remote(const struct tiering *all, const struct be_partition *p);
/* Schedules a look at that time, unless an earlier one is scheduled. */
void tier_schedule(struct tiering *all, struct tier_part *tp, int64_t due_ms);
/* Adds the local replicas whose logs have not been opened since the start to all->checks. */
void tier_add_unopened(struct tiering *all);
/* Stops or resumes this broker's uploads and deletions. */
void tiering_suspend(struct tiering *all, bool is_suspended);
bool tier_is_controller(const struct tiering *all);

/* The pause between two complete checks: a week at the default interval. */
static inline int64_t tier_pass_ms(const struct tiering *all)
{
	return all->host->options->config.remote_check_ms * 7 * 24 * 60;
}

static inline bool tier_is_repairing(const struct tier_part *tp)
{
	return tp->repair.is_wanted || tp->repair.is_running || tp->repair.must_replace;
}

/* tiering_notice.c */
/* Tells all brokers. If p is NULL, the notice has this broker's node ID in its place. */
void notice_send(struct tiering *all, enum tier_notice kind, const struct be_partition *p,
		 int64_t offset);
void notices_step(struct tiering *all);

/* tiering_marker.c */
void marker_step(struct tiering *all);
void marker_fini(struct tiering *all);

/* tiering_flush.c */
void flush_on_notice(struct tiering *all);
void flush_fini(struct tiering *all);
void flush_step(struct tiering *all);

/* tiering_check.c */
extern const struct tier_job_kind job_check;
void checks_step(struct tiering *all);
/* Schedules a repair, because this object is missing or corrupt. */
void tier_suspect(struct tiering *all, struct tier_part *tp, const struct tier_name *name);
bool tier_is_suspect(const struct buf *suspects, int64_t range);
/* `suspect` is the start of a range that may be corrupt, or -1. */
void tier_want_repair(struct tiering *all, struct tier_part *tp, int64_t suspect, bool is_asked);
/* Whether the last repair has found losses in the range that starts at this offset. */
bool tier_is_lost(const struct tier_part *tp, int64_t range);
/* Whether it has found any that retention has not removed since. */
bool tier_has_losses(const struct tier_part *tp);

/* tiering_repair.c */
extern const struct tier_job_kind job_repair;

/* tiering_report.c */
/* Adds a line to the log and to `errors`. p may be NULL. */
void tier_warn_at(struct log_site *site, struct tiering *all, const struct be_partition *p, int err,
		  const char *fmt, ...) PRINTF_LIKE(5, 6);
/* Each caller has its own rate limit in the log, so a frequent warning cannot hide a rare one. */
#define tier_warn(...)                                                                             \
	do {                                                                                       \
		static struct log_site log_site_;                                                  \
		tier_warn_at(&log_site_, __VA_ARGS__);                                             \
	} while (0)
void report_read_failure(struct tiering *all, const struct be_partition *p,
			 const struct tier_fault *fault);
/* Retention has raised the start of j->remote.extent to that of `now`. */
void report_expired(struct tier_job *j, const struct tier_extent *now, bool by_size);
void reports_step(struct tiering *all);
/* The committed values that are not uploaded yet. Mounts without a replica know them too. */
uint64_t tier_lag_bytes(struct be_partition *p, const struct tier_extent *e);

/* tiering_plan.c */
void tier_look(struct tiering *all, struct tier_part *tp);
/* Whether the leader leaves the manifest alone, so that a follower can commit a repair. */
bool tier_yields(struct tiering *all, struct tier_part *tp);
/* Whether a range or a segment with this highest timestamp is older than the limit. */
bool tier_is_expired(const struct tiering *all, int64_t max_ts_ms, int64_t limit_ms);
/* Whether retention removes the oldest range, if the partition's ranges have remote_bytes. */
bool tier_is_range_due(const struct tiering *all, const struct be_partition *p,
		       const struct tier_oldest *oldest, uint64_t remote_bytes);

/* tiering_job.c */
/* Starts a job that may use this much memory, or queues the partition for another look. */
void job_start(struct tiering *all, struct tier_part *tp, const struct tier_job_kind *kind,
	       uint64_t memory);
bool job_has_slot(const struct tiering *all, enum tier_lane lane);
/* Ends the job. j->why may explain an error. -ECANCELED is not reported. */
void job_end(struct tier_job *j, int err);
/* The object of j->req is missing or corrupt. */
void job_on_damage(struct tier_job *j, int err);
void job_succeed(struct tier_job *j);
/* Frees a job at shutdown. */
void job_drop(struct tier_job *j);
/* Each of these starts an operation. `next` runs if it succeeds, and otherwise the job ends. */
void job_request(struct tier_job *j, enum bucket_op op, void (*next)(struct tier_job *j));
/* Takes the data. */
void job_put(struct tier_job *j, const struct tier_name *name, struct buf *data,
	     void (*next)(struct tier_job *j));
void job_call(struct tier_job *j, void (*call)(struct disk *d, void *job),
	      void (*next)(struct tier_job *j));
void job_propose(struct tier_job *j, struct tier_change *change, void (*next)(struct tier_job *j));
void job_sleep(struct tier_job *j, int64_t ms, void (*next)(struct tier_job *j));
/* The same for an operation that was given job_token(), and has returned `result`. */
struct completion *job_token(struct tier_job *j);
void job_await(struct tier_job *j, int result, void (*next)(struct tier_job *j));
/* After a read has returned -EAGAIN: loads the missing data, and then runs `again`. */
void job_fetch(struct tier_job *j, void (*again)(struct tier_job *j));
/* Tracks outages. Returns whether the error concerns the whole store. */
bool tier_on_response(struct tiering *all, const struct bucket_req *req);

/* tiering_reader.c. A job that reads the partition's manifest starts with this struct. */
struct job_reader {
	struct tier_job job;
	struct tier_manifest root; /* empty if there is no manifest */
	struct tier_pages pages;
	struct buf senders; /* the last range's sequence table; may be empty */
	void (*next)(struct tier_job *j);
};

/* These are steps like job_request(). reader_get_page() gets pages.missing. */
void reader_get_root(struct job_reader *in, void (*next)(struct tier_job *j));
void reader_get_page(struct job_reader *in, void (*next)(struct tier_job *j));
void reader_get_senders(struct job_reader *in, void (*next)(struct tier_job *j));
/* Finds the first range that ends after the offset. Returns 1, 0 if there is none, or -EAGAIN. */
MUST_CHECK int reader_find_range(struct job_reader *in, int64_t offset, struct tier_ref *ret);
/* Gets a frame of a range into job.req.data. */
void reader_get(struct job_reader *in, const struct tier_name *name, uint64_t pos, uint64_t len,
		void (*decode)(struct tier_job *j));
/* Ends the job with an error that names the object, or for 0 runs in->next. */
void reader_on_decoded(struct tier_job *j, int err);
void reader_fini(struct job_reader *in);

/* tiering_upload.c */
extern const struct tier_job_kind job_upload, job_replace, job_prune;

/* tiering_local.c */
extern const struct tier_job_kind job_evict, job_resume, job_trim, job_release;

/* tiering_trim.c */
void trims_step(struct tiering *all);
void trims_free(struct tiering *all);

/* tiering_collect.c */
struct tier_collector *collector_new(struct tiering *all);
void collector_free(struct tier_collector *c);
/* An object may have become unreferenced. */
void collector_wake(struct tier_collector *c);
/* Every snapshot before this one has expired. */
void collector_on_floor(struct tier_collector *c, const struct tier_snapshot_name *floor);
void collector_step(struct tier_collector *c);

/* tiering_snapshot.c */
struct tier_snapshots *snapshots_new(struct tiering *all);
void snapshots_free(struct tier_snapshots *s);
/* Another cluster has taken over, so this process never writes to the store again. The broker that
 * finds the claim notifies the others. */
void snapshots_on_claimed(struct tier_snapshots *s, bool notifies);
/* Makes one more snapshot, even on a broker that is not the controller. Call it until it returns
 * true. */
bool snapshots_flush(struct tier_snapshots *s);
/* Asks for a snapshot that begins after this call, even on a broker that is not the controller. The
 * result is for snapshots_have(). Failed attempts are repeated until snapshots_withdraw(). */
uint64_t snapshots_request(struct tier_snapshots *s);
bool snapshots_have(const struct tier_snapshots *s, uint64_t request);
void snapshots_withdraw(struct tier_snapshots *s);
bool snapshots_are_failing(const struct tier_snapshots *s);
/* The time of the newest snapshot that this broker has seen in the store, or 0. If the metadata
 * shows a later one, the store is listed again for the next call. */
int64_t snapshots_newest_ms(struct tier_snapshots *s);
/* Whether the store has a newer snapshot than the metadata, or a claim. */
bool snapshots_are_foreign(const struct tier_snapshots *s);
void snapshots_step(struct tier_snapshots *s);
void snapshots_health(const struct tier_snapshots *s, struct health *h);
void snapshots_metrics(const struct tier_snapshots *s, struct buf *out);

#endif

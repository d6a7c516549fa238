/*
 * The work of a link's steward. A *run* is one pass of a periodic task, or one job. It consists of
 * *stages*, which never block: a stage starts a query, a survey, proposals or a pause, and is
 * called again with its next phase when that has ended. A failed query fails the run.
 *
 * A run keeps nothing that must survive. A new steward starts it again from its first stage, and
 * the metadata rejects what an old one still proposes.
 */
#ifndef TOPICFS_DAEMON_MIRROR_RUN_H
#define TOPICFS_DAEMON_MIRROR_RUN_H

#include "daemon/mirrors/survey.h"
#include "shared/mirror/peer.h"

struct run;

/* Returns 0 to continue with the next stage, RUN_DONE to end the run early, RUN_AGAIN to start it
 * again, -EINPROGRESS to wait, or another errno with run.message. */
typedef int stage_fn(struct run *r);
enum { RUN_DONE = 1, RUN_AGAIN };

struct source_topic {
	char name[TOPIC_NAME_MAX + 1];
	uint8_t id[16];
	uint32_t partition_cnt;
	/* For a new mirror. */
	uint32_t uid, gid;
	uint16_t mode;
	/* How long ago they changed on a topicfs source, by its own clock; -1: unknown. */
	int64_t perms_age_ms;
	bool is_wanted;	   /* the link's patterns select it */
	bool is_described; /* by a topicfs source, which has set these and the owner */
	enum peer_relation relation;
	uint8_t related_id[16]; /* of the local topic */
};

struct source_group {
	char name[TOPIC_NAME_MAX + 1];
	uint32_t uid, gid;
	uint16_t mode;
};

/* The high watermark of a source partition. */
struct source_end {
	uint8_t topic_id[16]; /* of the local topic */
	int64_t end;
	uint32_t partition;
};

/* The outcome of the proposals of one phase. It outlives a run that ends while they are pending. */
struct proposals {
	struct list entry;
	struct completion token;
	struct mirrors *all;
	unsigned pending_cnt;
	bool is_orphan;
	int err; /* the first error */
	struct be_why why;
};

struct run {
	struct link *link;
	stage_fn *const *stages; /* ends with NULL; NULL itself while the run is idle */
	unsigned stage, phase;
	bool is_job;
	bool is_polled; /* the stage is called in every round, and at the latest at wake_ms */
	/* Monotonic. A job's stages give up at until_ms. */
	int64_t began_ms, wake_ms, until_ms, pause_ms;
	struct link_query query;
	struct survey survey;
	struct proposals *proposals; /* owned, or NULL */
	char message[SENTENCE_MAX];  /* what it waits for, or its result */
	const char *failure_prefix;  /* set once a failure would leave a job half done */

	/* For the current stage. They start empty. */
	struct buf work, scratch;
	size_t work_pos;
	void *state; /* freed with free_state */
	void (*free_state)(void *state);

	/* The results of stages. */
	bool is_topicfs;
	int64_t described_ms; /* this broker's wall clock before it asked for `perms_age_ms` */
	struct buf topics;    /* struct source_topic, by name */
	struct buf ends;      /* struct source_end */
	struct buf commits;   /* rows of QUERY_COMMITS */
	struct buf groups;    /* struct source_group, by name */
	uint64_t commits_hash;
	int64_t commits_ms;	   /* monotonic; when they were asked for; 0: they were not */
	char unread[SENTENCE_MAX]; /* why the first group was left out, or "" */
	uint64_t problem_cnt;	   /* for check and verify */
	/* For check: the partitions of the latest new mirrors that have one owner. */
	uint32_t new_uid, new_partition_cnt;
	/* For promote: the hash of its topics' ends, and since when it has not changed. */
	uint64_t ends_hash;
	int64_t quiet_ms, ends_asked_ms;
	int64_t release_ms; /* when stage_await_release() gives up */
};

enum task { TASK_TOPICS, TASK_OFFSETS, TASK_SCHEMAS, TASK_DEMOTION, TASK_CNT };

struct steward {
	struct link *link;
	uint64_t version; /* of the link's settings */
	struct run tasks[TASK_CNT], job;
	char failures[TASK_CNT][SENTENCE_MAX]; /* of each task's last run, or "" */
	char warning[SENTENCE_MAX];	       /* of the last run that has followed the topics */
	uint64_t job_id;		       /* of the job that the report belongs to */
	int job_err;			       /* -EINPROGRESS until its stages have ended */
	char job_message[SENTENCE_MAX];
	struct buf report;
	struct buf conflicts, splits; /* encoded survey rows */
	uint64_t generation;	      /* of the metadata when the demotions last made progress */
	int64_t progress_ms;
	uint32_t settings_turn; /* the next mirror whose settings are compared */
	int64_t offsets_ms; /* monotonic; the groups have the source's offsets of then; 0: never */
	int64_t since_ms;
	/* The offsets that were stored last, and when. */
	uint64_t offsets_hash;
	int64_t stored_ms;
	/* The sorted hashes of the subjects that need no import, and when all were last compared.
	 */
	struct buf subjects;
	int64_t subjects_ms;
	/* Monotonic. No request goes to a busy registry before registry_ms, and the task does not
	 * start its next pass before import_ms. */
	int64_t registry_ms, import_ms;
};

static inline struct host *run_host(const struct run *r)
{
	return r->link->all->host;
}

static inline const struct metadata *run_metadata(const struct run *r)
{
	return host_metadata(r->link->all->host);
}

static inline int64_t run_now(const struct run *r)
{
	return host_round_ms(r->link->all->host);
}

static inline const struct source_topic *run_topic_at(const struct run *r, size_t idx)
{
	const struct source_topic *topics = (const void *)r->topics.data;

	return idx < r->topics.len / sizeof(*topics) ? &topics[idx] : NULL;
}

/* Whether the topic belongs to the run: any for a task, and for a job those that it names. */
static inline bool run_selects(const struct run *r, const struct metadata_topic *t)
{
	return !r->is_job || link_job_has(&link_metadata(r->link)->job, t->id);
}

/* Why the source cannot be used from this broker, or "". */
static inline const char *link_failure(const struct link *l)
{
	if (*l->invalid || *l->channel.failure || !l->steward)
		return *l->invalid ? l->invalid : l->channel.failure;
	return l->steward->failures[TASK_TOPICS];
}

static inline const char *steward_warning(const struct steward *s)
{
	if (*s->warning)
		return s->warning;
	for (unsigned i = TASK_TOPICS + 1; i < TASK_CNT; i++)
		if (*s->failures[i])
			return s->failures[i];
	return "";
}

static inline int64_t steward_offsets_age_ms(const struct steward *s)
{
	return s->offsets_ms ? host_round_ms(s->link->all->host) - s->offsets_ms : -1;
}

/* ---- run.c ---- */

void run_start(struct run *r, struct link *l, stage_fn *const *stages, bool is_job);
/* Cancels the run, and frees its memory. */
void run_fini(struct run *r);
/* Continues the run. Returns -EINPROGRESS, or else its result. */
MUST_CHECK int run_step(struct run *r);
/* Whether it waits for anything except wake_ms. */
bool run_is_blocked(const struct run *r);
/* Frees the proposals that have outlived their runs. */
void runs_free_orphans(struct mirrors *all);

/* These three advance the phase, and return -EINPROGRESS. `rows` may be NULL. */
int run_ask(struct run *r, enum mirror_query kind, const struct buf *rows);
int run_survey(struct run *r, unsigned flags);
int run_pause(struct run *r, int64_t duration_ms);
/* Pauses for longer each time, and then continues with that phase. Returns -EINPROGRESS. */
int run_poll(struct run *r, unsigned phase);
/* Sets the message, and returns err. */
int run_fail(struct run *r, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Replaces `scratch` with the first row of a QUERY_PEER. */
void run_begin_peer(struct run *r, enum peer_op op);
/* Returns the next topic of the run that is or was a mirror of the link, or NULL. */
const struct metadata_topic *run_next_mirror(const struct run *r, uint32_t *idx);
/* A cursor over the rows of the last query. */
struct cursor run_rows(const struct run *r);
/* Returns the token for an operation that the run must wait for, or NULL if out of memory. Pass its
 * result to run_await(). */
struct completion *run_token(struct run *r);
/* Returns 0 if the operation is pending or has succeeded, and otherwise its error. */
MUST_CHECK int run_await(struct run *r, int result, const struct be_why *why);
/* These return like run_await(). */
MUST_CHECK int run_propose(struct run *r, struct metadata_cmd *cmd);
MUST_CHECK int run_propose_link(struct run *r, const struct link_change *change);
MUST_CHECK int run_propose_marks(struct run *r, const struct buf *marks);
/* Returns the first error of the operations that have ended, with its message, and forgets it. */
MUST_CHECK int run_result(struct run *r);
/* Appends a line to the report of a job. */
void run_report(struct run *r, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- steward.c ---- */

/* Creates, runs or frees the link's steward, depending on this broker's role. */
void steward_step(struct link *l);
void steward_free(struct link *l);

/* ---- Stages ---- */

/* stage_topics.c */
stage_fn stage_read_topics;   /* sets `topics` and is_topicfs */
stage_fn stage_pin_source;    /* must directly follow stage_read_topics */
stage_fn stage_follow_topics; /* creates mirrors, and follows partitions and settings */
const struct source_topic *run_find_topic(const struct run *r, const char *name);
/* Returns the link's local topic that is or was copied from this one, or NULL. */
const struct metadata_topic *run_find_mirror(const struct run *r, const struct source_topic *s);

/* mirror_settings.c */
/* Adds the changes that give a mirror the source's settings in `rows`, and those of the link. t is
 * NULL for a new mirror. The changes borrow from both. Fails with a message. */
MUST_CHECK int mirror_settings_follow(const struct run *r, const struct metadata_topic *t,
				      const char *name, struct cursor rows,
				      struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX]);
/* Whether a mirror does not get this row of QUERY_SETTINGS exactly. If it gets another value, that
 * is appended as a line. */
bool mirror_setting_differs(const struct run *r, const struct mirror_row *row, struct buf *out);

/* stage_ends.c */
#define DEMOTING_FORMAT "topic %s is being demoted: wait, or write failover"
#define NO_GROUP_TEXT                                                                              \
	"no group of the source with offsets matches `groups`, or the link's user lacks the "      \
	"permission Describe on them"
#define STILL_WRITTEN_TEXT "the source still receives records: stop its producers, and try again"
/* Sets `ends`, for the mirrors that the run selects or, if it has commits, for all of them. */
stage_fn stage_read_ends;
stage_fn stage_await_ends;    /* until all in-sync replicas have synced up to `ends` */
stage_fn stage_watch_source;  /* finds the released partitions whose source has more records */
stage_fn stage_report_splits; /* reports those as differences */
stage_fn stage_record_synced;

/* stage_offsets.c */
stage_fn stage_read_commits;  /* sets `commits`; it ends a task that has nothing to store */
stage_fn stage_store_commits; /* must follow stage_await_ends */

/* stage_peer_groups.c */
stage_fn stage_await_commits; /* must directly follow stage_read_commits */
stage_fn stage_read_owners;   /* sets `groups` */
const struct source_group *run_find_group(const struct run *r, const char *name);

/* stage_schemas.c */
stage_fn stage_import_schemas; /* for check, it only compares */

/* job_promote.c */
stage_fn stage_check_sources; /* every topic of the job has a mirror, and every mirror a source */
stage_fn stage_release;	      /* releases the job's topics among `ends` */
stage_fn stage_await_release;

/* job_verify.c */
void verify_report(struct run *r, const char *topic, uint32_t partition, int64_t offset,
		   const char *how);

/* stage_demotion.c and job_*.c */
extern stage_fn *const demotion_stages[], *const demote_stages[], *const reverse_stages[];
extern stage_fn *const check_stages[], *const verify_stages[];
extern stage_fn *const list_acls_stages[], *const import_acls_stages[];
extern stage_fn *const promote_stages[], *const failover_stages[], *const accept_stages[];

/* The topics of one request to the source. */
#define RUN_CHUNK_CNT 32U

static inline const struct source_topic *run_chunk_at(const struct run *r, size_t idx)
{
	size_t pos = r->work_pos + 4 * idx;

	return idx < RUN_CHUNK_CNT && pos < r->work.len
		       ? run_topic_at(r, le32_load(r->work.data + pos))
		       : NULL;
}

/* The bytes of a name that a message shows. */
static inline int run_shown(struct word w)
{
	return (int)MIN(w.len, (size_t)255);
}

#endif

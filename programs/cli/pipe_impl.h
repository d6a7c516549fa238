/*
 * `topicfs pipe` runs a filter on batches of records, and commits each batch's output and offsets
 * in one transaction. docs/internals/coordinators.md#the-pipe-command explains why that happens
 * exactly once. `topicfs work --batch` on a consumer group is a pipe without an output topic, a
 * *sink*, which needs no transaction.
 *
 *   pipe.c          the main loop: batches, failures and signals
 *   pipe_setup.c    the checks at startup, and the creation of the group
 *   pipe_input.c    the group's stream, and the records that were read but not committed
 *   pipe_command.c  one run of the command
 *   pipe_commit.c   the membership, the transaction and dead letters
 *
 * A *session* lasts while the stream is open. An error ends it and discards all uncommitted
 * records, and the next session starts at the committed offsets. A function that returns false has
 * left the reason in `refusal`.
 *
 * A thin client's stream roams (shared/client/mount.h), so a lost connection does not end the
 * session. It only aborts the transaction, which is repeated with the same output. If a session
 * ends during an outage, its member is still held, and the next session replaces it.
 */
#ifndef TOPICFS_DAEMON_PIPE_IMPL_H
#define TOPICFS_DAEMON_PIPE_IMPL_H

#include "daemon/config/options.h"
#include "lib/base/limits.h"
#include "lib/protocol/roaming.h"
#include "programs/cli/batch.h"
#include "programs/cli/child_errors.h"
#include "programs/cli/once.h"
#include "programs/cli/outage.h"

#include <stdatomic.h>

/* The most output of one run. No transaction could hold more with the default settings. */
#define PIPE_OUTPUT_MAX (64 * MIB)
#define PIPE_NAME_LEN (NODE_NAME_MAX + 1)

struct pipe_partition {
	int64_t read_to;      /* the offset after the last record read; 0: none */
	int64_t synced_to;    /* read_to at the last sync of the partition */
	bool is_stalled;      /* at too many bad records; the session ignores the rest */
	uint32_t failure_cnt; /* bad records in a row, as stored with the committed offset */
	/* Scratch values of pipe_verify() and pipe_commit(). */
	int64_t next;
	bool is_assigned, has_next;
	uint32_t bad_cnt; /* a scratch value for the choice of the partition to stall */
};

struct pipe_input {
	struct mount_file *stream;
	struct buf lines;      /* an incomplete line of the stream */
	struct buf records;    /* struct batch_record */
	struct buf text;       /* the records as the command gets them */
	struct buf partitions; /* struct pipe_partition, by number */
	struct buf arena;
	int64_t read_ms; /* monotonic; the last read */
	bool is_at_end;	 /* with --once: the last read returned 0 */
	bool is_stale;	 /* the last read failed with ESTALE */
	bool has_failed; /* there are no more reads, and `error` has the reason */
	struct refusal error;
};

struct pipe_session {
	struct pipe_input in;
	char member[PIPE_NAME_LEN];
	uint64_t generation;	    /* as of pipe_verify() */
	struct mount_file *control; /* NULL: the transactional ID is not open yet */
	char id[PIPE_NAME_LEN];
	uint64_t number;   /* of the ID's session */
	uint64_t instance; /* the identity of the input, before the first read */
	uint64_t epochs;   /* of the input, before the first read */
	bool is_outdated;  /* they have changed */
	/* The first bad_cnt records have used up their attempts. `reasons` has a line for each. */
	uint32_t bad_cnt;
	struct buf reasons;
	uint32_t attempt_cnt; /* failed runs of the next record alone */
	bool has_stalled;     /* any partition has */
	bool is_suspect;      /* no run has succeeded since then */
	bool has_others;      /* as of pipe_verify(), an assigned partition is not stalled */
};

struct pipe {
	const struct pipe_options *options;
	const char *name; /* of the subcommand */
	struct once once;
	const struct mount *mount;
	int64_t heartbeat_ms, backoff_ms;
	int stop_fd;  /* readable once no more commands may start */
	int child_fd; /* a signalfd for SIGCHLD */
	atomic_bool is_stopped, is_running;
	bool is_at_end;	 /* with --once: all records are processed */
	bool has_failed; /* the error must not be retried */
	bool was_stale;	 /* a read has failed with ESTALE, so records may have been skipped */
	struct refusal refusal;
	struct retry retry;
	struct outage outage;
	struct pipe_session s;
	struct roaming_id stream_id; /* of the previous session */
	struct buf output, text;
	char errors[CHILD_ERRORS_LEN]; /* the end of the last run's standard error, if it failed */
	struct batch_size size;
	uint32_t failure_cnt; /* bad records since the last successful run */
};

enum pipe_result {
	PIPE_DONE,
	PIPE_BAD,   /* the records are to blame; `refusal` has the reason */
	PIPE_AGAIN, /* nothing was committed, and the batch must be chosen again */
	PIPE_ERROR, /* the session must end */
};

static inline struct batch_record *pipe_records(const struct pipe *p)
{
	return (struct batch_record *)(void *)p->s.in.records.data;
}

static inline uint32_t pipe_record_cnt(const struct pipe *p)
{
	return (uint32_t)(p->s.in.records.len / sizeof(struct batch_record));
}

static inline struct pipe_partition *pipe_partitions(const struct pipe *p)
{
	return (struct pipe_partition *)(void *)p->s.in.partitions.data;
}

static inline uint32_t pipe_partition_cnt(const struct pipe *p)
{
	return (uint32_t)(p->s.in.partitions.len / sizeof(struct pipe_partition));
}

/* Runs a pipe or a sink, and exits. */
[[noreturn]] void pipe_main(const struct pipe_options *options, const struct mount *m);

/* pipe_setup.c */
bool pipe_set_up(struct pipe *p);
/* Checks that both topics exist, and that the input is readable. */
bool pipe_check_topics(struct pipe *p);
/* The transactional ID with this suffix. */
void pipe_name_id(const struct pipe *p, const char *suffix, char ret[PIPE_NAME_LEN]);

/* pipe_input.c */
bool pipe_input_open(struct pipe *p);
void pipe_input_close(struct pipe *p);
/* Resumes a roaming stream whose connection has ended. Returns false if that has failed. Any error
 * but an outage is then left in the input. */
bool pipe_input_resume(struct pipe *p);
/* Reads the available records until the buffer is full, and keeps the member alive. This can
 * release revoked partitions. Errors are left in the input. */
void pipe_input_read(struct pipe *p);
/* Waits for a descriptor, which may be -1, for more records, or until a heartbeat is due. Waits at
 * most timeout_ms. */
void pipe_input_wait(struct pipe *p, int fd, int64_t timeout_ms);
/* Removes the first cnt records. */
void pipe_input_consume(struct pipe *p, uint32_t cnt);

/* pipe_command.c */
/* Leaves complete lines in p->output. */
enum pipe_result pipe_run(struct pipe *p, struct word input);

/* pipe_commit.c */
/* Opens the stream, and finds its member ID. */
bool pipe_join(struct pipe *p);
void pipe_leave(struct pipe *p);
/* Call after an error. If it came from a lost connection that the session can survive, this waits
 * for the next one and returns true. */
bool pipe_reconnect(struct pipe *p);
/* Removes the records that this member may not commit. Returns PIPE_AGAIN if the first cnt records
 * have changed. The result holds until the next read or generation. */
enum pipe_result pipe_verify(struct pipe *p, uint32_t cnt);
/* Turns the bad records into dead letters if no record follows them, and removes them. */
enum pipe_result pipe_reject(struct pipe *p);
/* Commits p->output with the offsets of the cnt records after the bad ones, which it rejects first.
 * Removes all these records. */
enum pipe_result pipe_commit(struct pipe *p, uint32_t cnt);

#endif

/*
 * The operations of an open file. Each kind of file has one table, which file_ops_choose() selects
 * at open. ops_file.c makes the checks that apply to every file, and then calls the table.
 *
 * A kind keeps its state in handle.priv. A local kind must have open and release. The
 * other operations are optional.
 * An operation that receives a request must reply to it, park it or forward it.
 */
#ifndef TOPICFS_FUSEFS_FILE_OPS_H
#define TOPICFS_FUSEFS_FILE_OPS_H

#include "fusefs/read/waiting.h"

struct range_reader;
struct relay_file;

/* A write as the file sees it. It differs from its request if it completes a held line. */
struct file_write {
	const char *data;
	size_t len;
	uint64_t off;
	int flags;
};

/* The state of an open file, as the previous process saved it. */
struct saved_file {
	const struct relay_file *record;
	struct be_caller opener;
	struct buf bytes; /* the last ones of relay_put_bytes(); empty: there are none */
};

/* What another broker needs to continue an open file. A kind sets only the fields that it has. */
struct handover {
	uint64_t next;	  /* the position at which the last read ended, or a producer's size */
	uint64_t base;	  /* the position that is 0 for the new coordinator */
	uint64_t session; /* of a producer */
	bool is_torn;	  /* the last read ended inside a record */
	struct be_caller opener; /* of a worker's file */
	/* The caller supplies the buffers that it wants to have filled. Either may be NULL. */
	struct buf *join;   /* what must be written to the reopened file */
	struct buf *member; /* the state of a member that can be resumed (groups/member_state.h) */
};

struct file_ops {
	/* handle.priv is a struct producer (write/produce.h). */
	bool produces;

	/* ---- Opening and closing ---- */
	/* Returns 0 or an errno with why. After -EAGAIN or -EINPROGRESS the request is retried. */
	int (*open)(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		    struct be_caller *c, struct be_why *why);
	/* Schedules the retry after open() has returned -EINPROGRESS. */
	void (*retry_open)(struct fs_req *req);
	/* Handles close() of one descriptor. Default: success. */
	void (*flush)(struct fs *fs, struct fs_req *req, struct handle *h);
	/* Runs at the last close, and at shutdown unless the file produces records. Returns 0 or
	 * an errno with why. */
	int (*drain)(struct fs *fs, struct handle *h, struct be_why *why);
	/* Frees handle.priv. Also called after open() or restore() has failed. */
	void (*release)(struct fs *fs, struct handle *h);
	/* The memory of handle.priv, if a client can make it large (file_memory.h). */
	size_t (*bytes)(const struct handle *h);

	/* ---- Requests ---- */
	/* Default for both: EBADF. */
	void (*read)(struct file_read *rd);
	void (*write)(struct fs *fs, struct fs_req *req, struct handle *h,
		      const struct file_write *wr);
	/* Default: success, because a change is durable when its write returns. */
	void (*fsync)(struct fs *fs, struct fs_req *req, struct handle *h);
	/* A parked write or fsync has its result, and is about to be answered. */
	void (*synced)(struct handle *h, int err);
	/* Whether a read would return without waiting. Default: true. */
	bool (*is_readable)(struct read_ctx *rc, struct fs *fs, struct handle *h);
	/* By default, ops_file.c answers these two from local state. */
	void (*poll)(struct fs *fs, struct fs_req *req, struct handle *h);
	void (*lseek)(struct fs *fs, struct fs_req *req, struct handle *h);

	/* ---- Reads that can wait. consume_read() calls the first three in this order ---- */
	/* Returns true if it has forwarded the read. */
	bool (*forward_read)(struct file_read *rd);
	/* Opens the logs before the first read after restore(). Returns 0, -EAGAIN or an errno. */
	int (*reopen)(struct read_ctx *rc, struct handle *h, struct be_why *why);
	/* One attempt, which replies or parks. Required if the kind uses consume_read(). */
	void (*try_read)(struct file_read *rd);
	/* Both are required if the kind calls range_open() (read/range.h). The first replaces
	 * try_read() while the handle has a range. release() must call range_close(). */
	void (*try_read_range)(struct file_read *rd);
	const struct range_reader *range;
	/* handle.poll_wait was woken, and is no longer on its list. */
	void (*woken)(struct fs *fs, struct handle *h);
	/* A signal has interrupted a waiting read. */
	void (*interrupted)(struct fs *fs, struct handle *h);

	/* ---- Continuing in the next process (restart/relay.h) ---- */
	/* Saves the initial state, before OPEN is answered. */
	void (*save)(struct fs *fs, const struct handle *h);
	/* Replaces open() in the next process. If it is missing or fails, the file is lost. */
	int (*restore)(struct fs *fs, struct handle *h, const struct saved_file *saved);

	/* ---- Continuing on another broker (forward/remote.h, socket/thin_state.c) ---- */
	/* Adjusts *state from the open file, or from the bytes that the previous process saved. */
	void (*hand_over)(struct fs *fs, const struct handle *h, struct handover *state);
	void (*hand_over_saved)(const struct buf *saved, struct handover *state);
};

extern const struct file_ops plain_file_ops, lines_file_ops, window_file_ops; /* read/consume.c */
extern const struct file_ops text_file_ops;				      /* read/text.c */
extern const struct file_ops produce_file_ops;				      /* write/produce.c */
extern const struct file_ops producer_file_ops;			  /* write/producer_file.c */
extern const struct file_ops control_file_ops;			  /* write/control_file.c */
extern const struct file_ops access_file_ops;			  /* write/access_file.c */
extern const struct file_ops verifiers_file_ops;		  /* read/verifiers.c */
extern const struct file_ops schema_file_ops, subject_config_ops; /* write/schema_file.c */
extern const struct file_ops group_control_ops, group_config_ops; /* groups/group_files.c */
extern const struct file_ops redrive_file_ops;			  /* groups/redrive_file.c */
extern const struct file_ops join_file_ops;			  /* groups/join.c */
extern const struct file_ops stream_file_ops;			  /* groups/member.c */
extern const struct file_ops worker_file_ops;			  /* groups/worker.c */
extern const struct file_ops peek_file_ops;			  /* groups/peek.c */
/* transactions/transaction_file.c */
extern const struct file_ops transaction_control_ops, transaction_state_ops,
	transaction_offsets_ops, transaction_data_ops;
extern const struct file_ops link_file_ops;   /* links/link_file.c */
extern const struct file_ops usage_file_ops;  /* usage_file.c */
extern const struct file_ops tunnel_file_ops; /* tunnel.c */
extern const struct file_ops remote_file_ops; /* forward/remote_ops.c */
/* handle.c: a file with no operations, because it is not open yet or could not be resumed. */
extern const struct file_ops lost_file_ops;

/* ops_file.c: the parts of WRITE and RELEASE that follow write/held_line.h. */
void ops_write(struct fs_req *req, struct handle *h, const struct file_write *wr);
void ops_release(struct fs *fs, struct handle *h);

/* open_check.c. Rejects an access mode that this kind of file does not have. */
MUST_CHECK int open_check(const struct fs *fs, const struct where *w, int flags,
			  const char **ret_why);
/* Whether it is a file that accepts commands or settings. */
bool node_is_control(enum node_kind kind);

/* The table for a file that this broker serves. */
const struct file_ops *file_ops_choose(const struct handle *h, bool in_transaction);

#endif

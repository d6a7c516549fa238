/*
 * Declarations shared by the write path: produce.c (requests, lines and tails), batch.c (records
 * with keys, JSON, msg and Kafka batches) and refused.c (writes that are rejected for their
 * content). The *tail* is an open file's buffered incomplete line or batch.
 */
#ifndef TOPICFS_FUSEFS_PRODUCE_H
#define TOPICFS_FUSEFS_PRODUCE_H

#include "fusefs/file_ops.h"

/* Flags that affect the next write to an open file. See refused.c. */
enum mind {
	MIND_PIECE = 1 << 0,  /* the last write may be a piece of one that the kernel split */
	MIND_REPEAT = 1 << 1, /* a write was rejected; the next three flags describe it */
	MIND_FIRST = 1 << 2,  /* its first line was bad, and that line's start was dropped */
	MIND_WITHIN = 1 << 3, /* it ended in the middle of a line */
	MIND_UNTOLD = 1 << 4, /* the program may not have received the errno */
	MIND_PASS = 1 << 5,   /* the last write ended inside a line that is being skipped */
};

struct refused {
	unsigned minds; /* enum mind; 0: no state */
	int err;
	/* The lengths of the hashed prefixes that identify a full retry and a partial one. */
	size_t len, begin_len;
	uint64_t hash, begin_hash;
	uint64_t line_cnt;  /* lines in the rejected write */
	size_t all_len;	    /* bytes in the rejected write */
	unsigned again_cnt; /* retries that contained no good line */
	char *why;	    /* owned; the error message, or NULL */
};

/* The state of a topic's file that is open for writing. */
struct producer {
	struct buf tail; /* an incomplete line, or the start of a Kafka batch */
	/* The error of the write that followed the tail. The last close then drops the tail. */
	int tail_err;
	uint64_t line_cnt; /* lines consumed through this open file */
	uint64_t left_cnt; /* those of them that were blank or skipped */
	struct refused refused;
	/* The state before the write in flight, restored if another broker rejects that write. */
	struct buf old_tail;
	uint64_t old_line_cnt, old_left_cnt;
	struct refused old_refused;
	/* uint32_t: the partitions that the write in flight has appended to. */
	struct buf written;
	/* A sync follows the append, so write the batch metadata immediately. Deferred work could
	 * fail, and a rejected write must leave no record. */
	bool at_once;
	bool appends;	   /* the write in progress has O_APPEND */
	bool is_writing;   /* the request in flight is a write */
	bool is_inherited; /* the previous process may have written to logs that are not open */
	bool waits;	   /* the write in progress is acknowledged only after part_wait() */
	/* A long tail arrives in many writes. Each of the relay's two slots, and old_tail, already
	 * holds this many bytes of it. */
	size_t relayed_len[2], kept_len;
	/* For conditional.c: how far this open file's writes have moved the expected offset, how
	 * much of that belongs to the write in flight, and that write's append. */
	uint64_t appended_cnt;
	uint64_t pending_cnt;
	struct part_appended pending;
};

/* Whether each line becomes a record with produce_key(). */
static inline bool produce_takes_keyed_lines(const struct handle *h)
{
	return h->kind == NODE_KEY || (h->key && h->view.format == VIEW_LINES);
}

static inline struct record_key produce_key(const struct handle *h)
{
	return h->key ? h->key->key : (struct record_key){ h->name, strlen(h->name) };
}

/* Requires h->ops->produces. */
static inline struct producer *producer_of(const struct handle *h)
{
	return h->priv;
}

/* Call when the tail has changed other than by growing. */
static inline void produce_tail_changed(struct producer *pr)
{
	pr->relayed_len[0] = pr->relayed_len[1] = pr->kept_len = 0;
}

static inline void produce_clear_tail(struct producer *pr)
{
	produce_tail_changed(pr);
	buf_reset(&pr->tail);
}

/* produce.c */
/* As in struct file_ops. */
MUST_CHECK int produce_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
			    const struct where *w, struct be_caller *c, struct be_why *why);
void produce_close(struct fs *fs, struct handle *h);
size_t produce_bytes(const struct handle *h);
void produce_write(struct fs *fs, struct fs_req *req, struct handle *h,
		   const struct file_write *wr);
void produce_flush(struct fs *fs, struct fs_req *req, struct handle *h);
/* Also accepts a read-only file. */
void produce_fsync(struct fs *fs, struct fs_req *req, struct handle *h);
/* The fast path, for complete lines that can be acknowledged right after the append. If it returns
 * false, nothing has changed and the caller must use produce_write(). */
bool produce_at_once(struct fs *fs, struct handle *h, const char *data, size_t len, int flags);
/* Appends the tail as a record. Returns 0 or an errno with why. */
MUST_CHECK int produce_end_tail(struct fs *fs, struct handle *h, struct be_why *why);
/* produce_end_tail() for the last close. Drops the tail if the rest of its line was rejected, and
 * frees the state about rejected writes. */
MUST_CHECK int produce_close_tail(struct fs *fs, struct handle *h, struct be_why *why);
/* Notes that the current write has appended to this partition, and must wait for it. */
void produce_has_written(struct handle *h, const struct be_partition *p);
/* Call when the wait of a write has ended. */
void produce_on_done(struct handle *h, int err);
/* Returns the partition with its log open, or NULL with the errno in *ret_err. */
struct be_partition *produce_open_part(struct fs *fs, struct handle *h, uint32_t number,
				       struct be_why *why, int *ret_err);
/* The maximum length of a line. */
size_t produce_line_max(const struct handle *h);
/* Appends the tail and the complete lines that follow it, and makes the rest the new tail. This is
 * all or nothing. -EMSGSIZE and -EINVAL mean that a line can never be stored. */
MUST_CHECK int produce_text(struct fs *fs, struct handle *h, const char *data, size_t len,
			    struct be_why *why);

/* batch.c. These append cnt lines, of which the last may lack its newline, or one msg record. */
MUST_CHECK int batch_append_json(struct fs *fs, struct handle *h, const char *data, size_t len,
				 uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_keyed(struct fs *fs, struct handle *h, const char *data, size_t len,
				  uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_lines(struct fs *fs, struct handle *h, const char *data, size_t len,
				  uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_delayed(struct fs *fs, struct handle *h, const char *data, size_t len,
				    uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_msg(struct fs *fs, struct handle *h, const char *data, size_t len,
				struct be_why *why);
/* The stored length of the header that after/DURATION adds, until the year 2286. */
#define BATCH_DELAY_HEADER_LEN ((size_t)31)
/* Parses the name of after/DURATION. Fails with -EINVAL, or -ERANGE if the delay is too long. */
MUST_CHECK int batch_check_delay(const struct handle *h, int64_t *ret_ms, struct be_why *why);
/* Appends Kafka record batches. The last batch may continue in the next write. */
MUST_CHECK int batch_append_wire(struct fs *fs, struct handle *h, const char *data, size_t len,
				 struct be_why *why);
/* How long a write of record batches waits, given that the topic asks for `until`. A piece that
 * completes no batch does not wait. An idempotent producer always waits for the in-sync replicas,
 * because it cannot continue after a failover has lost an acknowledged batch. */
enum part_until batch_wire_until(const struct handle *h, const char *data, size_t len,
				 enum part_until until);
/* Validates one line as a JSON record for this file, without appending it. */
MUST_CHECK int batch_check_json(struct fs *fs, struct handle *h, const char *line, size_t len,
				struct be_why *why);

/* refused.c */
/* Handles a write of lines, JSON or keyed lines. Calls produce_text(). With O_APPEND, it skips the
 * bad lines that were already reported. */
MUST_CHECK int refused_write(struct fs *fs, struct handle *h, const char *data, size_t len,
			     struct be_why *why);
/* Prefixes why with the line's number in this open file and the count of stored records, as in
 * "line 1237 written here (…): cause". line_idx counts from the last line that was consumed. */
void refused_tell(const struct handle *h, uint64_t line_idx, uint64_t more_cnt, struct be_why *why);
/* Saves the error message, so that the last close can report why it drops the tail. */
void refused_keep_why(struct handle *h, const struct be_why *why);
/* Treats the next write as one that follows a rejected write, whose bytes are unknown. */
void refused_expect(struct handle *h, unsigned minds, const char *cause);
/* Clears the state about rejected writes. */
void refused_forget(struct handle *h);

#endif

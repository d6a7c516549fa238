/*
 * What the files of writing share: produce.c (requests, lines, tails), batch.c (records with keys,
 * JSON, msg), refused.c (writes that are refused for their bytes).
 */
#ifndef TOPICFS_FUSEFS_PRODUCE_H
#define TOPICFS_FUSEFS_PRODUCE_H

#include "fusefs/file_ops.h"

/* What the next write of an open file has to mind: refused.c. */
enum mind {
	MIND_PIECE = 1 << 0,  /* the last write may be a piece of one that the kernel has split */
	MIND_REPEAT = 1 << 1, /* a write was refused; the others are about that one: */
	MIND_FIRST = 1 << 2,  /* its first line was bad, and the begin of it is dropped */
	MIND_WITHIN = 1 << 3, /* it ended within a line */
	MIND_UNTOLD = 1 << 4, /* perhaps the program was not given the errno */
	MIND_PASS = 1 << 5,   /* the last write ended within a line that is left out */
};

struct refused {
	unsigned minds; /* 0: nothing is remembered */
	int err;
	size_t len,
		begin_len; /* of the bytes by which a repetition, and the begin of one, is known */
	uint64_t hash, begin_hash;
	uint64_t line_cnt;  /* of the refused write */
	size_t all_len;	    /* the same */
	unsigned again_cnt; /* how often it came again with nothing good in it */
	char *why;	    /* owned; NULL: none, or no memory */
};

/* What an open file of a topic needs that is written to. */
struct producer {
	struct buf tail;   /* a line without its newline yet, or the begin of a Kafka batch */
	int tail_err;	   /* the write behind it was refused with this; the last close drops it */
	uint64_t line_cnt; /* written through this open file, and taken */
	uint64_t left_cnt; /* of them no records: blank, or refused once and left out */
	struct refused refused;
	/* All that before the write that is under way: other brokers may refuse it yet. */
	struct buf old_tail;
	uint64_t old_line_cnt, old_left_cnt;
	struct refused old_refused;
	/* uint32_t: the partitions that the write under way has gone to. */
	struct buf written;
	/* A sync follows the append: it is described at once, since what is left to be done after
	 * it could fail, and a write that is refused leaves no record. */
	bool at_once;
	bool waits; /* the write in progress is acknowledged only after part_wait() */
	/* A large Kafka batch arrives in many writes. Each of the relay's two slots already holds
	 * this many bytes of it. */
	size_t relayed_len[2];
};

/* Requires h->ops->produces. */
static inline struct producer *producer_of(const struct handle *h)
{
	return h->priv;
}

/* The tail has changed in another way than by growing. */
static inline void produce_tail_changed(struct producer *pr)
{
	pr->relayed_len[0] = pr->relayed_len[1] = 0;
}

/* produce.c */
/* As in struct file_ops. */
MUST_CHECK int produce_open(struct fs *fs, struct handle *h, const struct where *w,
			    struct be_caller *c, struct be_why *why);
void produce_close(struct fs *fs, struct handle *h);
void produce_write(struct fs *fs, fuse_req_t req, struct handle *h, const struct file_write *wr);
void produce_flush(struct fs *fs, fuse_req_t req, struct handle *h);
/* Also for a file that is only read. */
void produce_fsync(struct fs *fs, fuse_req_t req, struct handle *h);
/* A write of whole lines whose answer needs nothing but the append: done, or nothing has changed
 * and produce_write() is to be asked. */
bool produce_at_once(struct fs *fs, struct handle *h, const char *data, size_t len, int flags);
/* Ends the kept tail: it becomes a record. 0 or an errno with why. */
MUST_CHECK int produce_end_tail(struct fs *fs, struct handle *h, struct be_why *why);
/* The same at the last close, where a tail is dropped whose line was refused since. Frees what is
 * remembered of refused writes. */
MUST_CHECK int produce_close_tail(struct fs *fs, struct handle *h, struct be_why *why);
/* A write has appended to this partition, and waits for it. */
void produce_has_written(struct handle *h, const struct be_partition *p);
/* What a write has waited for is over. */
void produce_on_done(struct handle *h, int err);
/* The partition with its log open; NULL with an errno. */
struct be_partition *produce_open_part(struct fs *fs, struct handle *h, uint32_t number,
				       struct be_why *why, int *ret_err);
/* How long a line's text may be. */
size_t produce_line_max(const struct handle *h);
/* Appends the complete lines behind the kept tail, and keeps the rest; all of it or nothing.
 * -EMSGSIZE and -EINVAL: a line can never be stored as it is. */
MUST_CHECK int produce_text(struct fs *fs, struct handle *h, const char *data, size_t len,
			    struct be_why *why);

/* batch.c: cnt lines (the last newline may be missing), or one record. */
MUST_CHECK int batch_append_json(struct fs *fs, struct handle *h, const char *data, size_t len,
				 uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_keyed(struct fs *fs, struct handle *h, const char *data, size_t len,
				  uint32_t cnt, struct be_why *why);
MUST_CHECK int batch_append_msg(struct fs *fs, struct handle *h, const char *data, size_t len,
				struct be_why *why);
/* Kafka's record batches, of which the last may go on in the next write. */
MUST_CHECK int batch_append_wire(struct fs *fs, struct handle *h, const char *data, size_t len,
				 struct be_why *why);
/* How long a write of record batches waits, given that the topic asks for `until`. A piece that
 * completes no batch does not wait. An idempotent producer always waits for the in-sync replicas,
 * because it cannot continue after a failover has lost an acknowledged batch. */
enum part_until batch_wire_until(const struct handle *h, const char *data, size_t len,
				 enum part_until until);
/* Whether one line could be appended as JSON, as far as that lies in its bytes. */
MUST_CHECK int batch_check_json(struct fs *fs, struct handle *h, const char *line, size_t len,
				struct be_why *why);

/* refused.c */
/* One write of lines, json or keys: produce_text() for all that was not refused before. */
MUST_CHECK int refused_write(struct fs *fs, struct handle *h, const char *data, size_t len,
			     struct be_why *why);
/* Puts in front of a cause which line written through this open file it is about (line_idx: behind
 * those that were taken), and what is stored: "line 1237 written here (…): cause". */
void refused_tell(const struct handle *h, uint64_t line_idx, uint64_t more_cnt, struct be_why *why);
/* Keeps the sentence for the last close, which tells why it drops a tail. */
void refused_keep_why(struct handle *h, const struct be_why *why);
/* Frees what is kept. */
void refused_forget(struct handle *h);

#endif

/*
 * Streams of a group: groups/G/topics/T. Who holds one open is a member of the group
 * (docs/guides/consumer-groups.md).
 *
 * A stream gives records of the partitions that its member holds, one partition an answer, in turn.
 * What was given it keeps as *spans*: which stretch of the stream is which records.
 *
 *      span 0        span 1    span 2          frontier
 *   |-------------|---------|---------------|
 *    orders-0      orders-3  orders-0
 *    17 .. 200     4 .. 9    200 .. 310
 *
 * A read at position off says that every record that ends at or before off has been dealt with:
 * the broker is told so before anything else. A read at the frontier then gives new records; one
 * before it (a shell seeks back to the end of its line) gives the old bytes again.
 *
 * So all that was given is dealt with before more is given, and what is not is the last answer at
 * most. An answer ends at the end of a record, and which one is known when it is sent. Only of a
 * record that is longer than the answer the next reads give the rest, whatever has become of its
 * partition.
 *
 * A commit costs a tenth of a read. So the last one waits in fs->late while one read follows the
 * other, a millisecond at most (docs/guides/consumer-groups.md). Whoever looks at a group calls
 * member_flush() before.
 *
 * A *give* is a partition that the stream holds; after it is lost it lives on while spans name it.
 */
#ifndef TOPICFS_FUSEFS_MEMBER_H
#define TOPICFS_FUSEFS_MEMBER_H

#include "fusefs/groups/member_state.h"
#include "fusefs/read/answer.h"

struct give {
	struct list feed; /* part->feeds, while it is held */
	struct handle *h;
	struct be_partition *part; /* holds a ref of its topic */
	uint64_t since;		   /* see struct be_share */
	bool held, leaving, seen;
	bool positioned, has_pos;
	int64_t next;	  /* the record that is given next; where positioned */
	uint64_t pos;	  /* its position in the plain file; where has_pos */
	int64_t seek_to;  /* the owner has sought: where it goes on at the next read; -1: not */
	int64_t promised; /* a read has committed up to there, and waits to give it */
	int64_t told;	  /* where it began, or what member_dealt() was or will be told last */
	uint32_t spans;	  /* how many name it */
	int32_t epoch; /* of the record before `next`; -1 until one is delivered, and after a seek
			*/
	bool is_unchecked; /* `next` is from another coordinator; see give_check() */
};

struct span {
	uint64_t start, end; /* in the stream */
	struct give *g;
	int64_t from, to; /* records; of one that is not given to its end `to` is `from` */
	bool is_void;	  /* sought away: being read on says nothing of it */
	bool is_lines;
	/* lines: */
	uint64_t plain; /* position of its begin in the plain file */
	struct segment *seg;
};

struct stream {
	struct give **held; /* held_cnt, in the order of the member's shares */
	struct be_share *shares;
	unsigned held_cnt, share_cap;
	unsigned turn;	 /* whose answer is next */
	bool has_missed; /* the partition before `turn` is loading its records */
	struct span *spans;
	uint32_t span_cnt, span_cap;
	uint32_t dealt_cnt; /* the first of them that are dealt with */
	bool sought;
	bool gives_one;	       /* the current read has READ_ONE_RECORD */
	bool is_unplaced;      /* it was reopened without spans, so it continues at its next read */
	struct be_claim claim; /* as of the last member_reconcile() */
	int due;	       /* the errno of the next read; due_why has the message */
	struct be_why due_why;
	/* json and msg: what was rendered, and the position of its first byte */
	struct buf text;
	uint64_t text_start;
	/* lines: a record that is given in parts; NULL: none */
	struct give *half;
	int64_t half_off;
	uint64_t half_pos, half_end;
};

/* One READ on its way. */
struct take {
	struct read_ctx *read;
	struct fs *fs;
	struct fs_req *req;
	struct handle *h;
	struct parked *p;
	size_t size;
	uint64_t off;
	struct be_why why;
};

static inline struct stream *stream_of(const struct handle *h)
{
	return h->priv;
}

/* Leaves the group, for a stream or `join`. Does nothing if the file has not joined. */
void member_leave(struct fs *fs, struct handle *h);
/* As file_ops.drain: at shutdown, the member leaves while the other brokers can still be notified.
 */
int member_drain(struct fs *fs, struct handle *h, struct be_why *why);
/* The name of the topic that a stream reads. Returns ret. */
const char *member_topic(const struct handle *h, char ret[NODE_NAME_MAX + 1]);
/* Tells the broker what it was not told yet of what has been dealt with. */
void member_flush(struct fs *fs);
/* Whether a read of a stream would return records or an error. */
bool member_has_more(struct read_ctx *rc, struct fs *fs, struct handle *h);
/* A read of a member's file was answered; was interrupted while it waited. */
void member_read_ends(struct fs *fs, struct handle *h);
void member_interrupted(struct fs *fs, struct handle *h);

/* member_span.c */
/* Room for cnt more spans: -ENOMEM. */
MUST_CHECK int span_reserve(struct stream *s, uint32_t cnt);
/* Adds one at the frontier's side; takes a ref of its segment (may be NULL). There must be room. */
void span_put(struct stream *s, const struct span *sp);
/* Takes the last one away. */
void span_drop_last(struct fs *fs, struct stream *s);
/* The span that holds off: the last that begins at or before it. span_cnt where none does. */
uint32_t span_find(const struct stream *s, uint64_t off);
/* Forgets what lies more than a window behind the frontier. */
void span_cut(struct fs *fs, struct handle *h);
/* Tells the broker what a read at off says. */
void span_deal(struct read_ctx *rc, struct fs *fs, struct handle *h, uint64_t off);
/* What lies behind off is void: its partitions go back. */
void span_seek(struct read_ctx *rc, struct fs *fs, struct handle *h, uint64_t off);
void give_lost(struct give *g);
/* Frees it where nobody names it any more. */
void give_unref(struct fs *fs, struct stream *s, struct give *g);

/* How many records one answer may hold; 0: any number. */
int64_t member_limit(const struct give *g);
/* Counts the delivery of record off where that is asked for, and tells the broker that everything
 * before `to` is given. 0: to be answered now. 1: passed, a dead letter. Others: not given. */
MUST_CHECK int member_give(struct take *t, struct give *g, int64_t off, int64_t to);
/* Retention was faster: goes on at the oldest record. Returns -ESTALE with the sentence. */
int member_overtaken(struct take *t, struct give *g);

/* member_restart.c */
/* Tells the next process what was given and is not dealt with: before each answer. */
void member_put(struct fs *fs, const struct handle *h);
/* The process before has opened it, and h is as it was there; or why not. */
MUST_CHECK int member_resume(struct fs *fs, struct handle *h, const struct saved_file *saved);
/* Whether the last read ended inside a record. */
bool member_is_half(const struct handle *h);
/* As file_ops.hand_over. */
void member_hand_over(struct fs *fs, const struct handle *h, struct handover *state);
/* Continues the stream from a state. Leaves h->member NULL if the state has no valid claim. */
MUST_CHECK int member_reclaim(struct fs *fs, struct handle *h, const struct member_opening *o,
			      const char *topic, const struct be_caller *c, struct be_why *why);
/* Checks that the log still has the records before a position from another coordinator. Otherwise
 * the partition restarts at the committed offset. Returns -EAGAIN, or -EINPROGRESS until the log
 * catches up. */
int give_check(struct read_ctx *rc, struct fs *fs, struct give *g);
/* As file_ops.hand_over_saved. */
void member_hand_over_saved(const struct buf *kept, struct handover *state);
/* Has the logs open of what it may ask for again. -EAGAIN. */
MUST_CHECK int member_open_again(struct read_ctx *rc, struct handle *h, struct be_why *why);

/* member.c */
/* Compares what it holds with what the broker says. 0 or -ENOMEM. */
MUST_CHECK int member_reconcile(struct fs *fs, struct handle *h);
struct give *member_find_give(const struct handle *h, const struct be_partition *part);
/* NULL: no memory. */
struct give *give_new(struct handle *h, const struct be_share *share);

/* member_lines.c: as member_window.c */
MUST_CHECK int lines_give(struct take *t, struct give *g);
MUST_CHECK int lines_half(struct take *t);
MUST_CHECK int lines_old(struct take *t);

/* member_window.c: json and msg */
/* Answers with new records of g. 0: answered; 1: nothing of g, try again; or why not. */
MUST_CHECK int records_give(struct take *t, struct give *g);
/* Answers with what was given before, or rendered already. */
MUST_CHECK int records_old(struct take *t);

#endif

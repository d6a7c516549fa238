/* What producers*.c share. */
#ifndef TOPICFS_DAEMON_PRODUCERS_IMPL_H
#define TOPICFS_DAEMON_PRODUCERS_IMPL_H

#include "daemon/producers/producer.h"
#include "daemon/producers/producers.h"

/* So old may the records get: as much of a log is read after a kill. */
#define PRODUCERS_WRITE_MS 5000
/* In a cluster records may be removed at any time, without a word before. */
#define PRODUCERS_SHARED_WRITE_MS 500
/* And so much may stand in a log behind what a record tells, whoever wrote it. */
#define PRODUCERS_BEHIND_BYTES (16 * MIB)
/* A start gives everybody so long to come back before it forgets them. */
#define PRODUCERS_RETURN_MS 86400000

struct producer {
	struct be_producer be;
	struct be_topic *topic; /* borrowed: it goes before its topic does */
	struct list dirty;	/* all->dirty: the record is older than what is known */
	struct producer_state s;
	struct producer_at mark; /* becomes s.safe when it is on stable storage */
	struct buf tail;	 /* PRODUCER_PASSING: of a line that is passed over */
	struct producer_refused refused;
	uint64_t seen_pos; /* of the log at s.at.end: a position in the plain file */
	unsigned opens;
	int64_t expiry_ms; /* mono: not before, though nobody writes */
	bool is_stored;	   /* there is a record of it */
	bool is_gone;	   /* with its topic; only open files refer to it */
	/* Of a cluster: what other brokers are about to take; that the log may have more than is
	 * known here; and which bytes the write brings that is being done. */
	struct producer_step *step;
	bool is_behind;
	/* Of JSON: who gets its lines that stand in the record. */
	bool is_json;
	struct producer_share *shares; /* owned */
	uint32_t share_cnt;
	bool is_fenced; /* no writer of before this term can take itself for the newest */
	uint64_t new_from, new_to;
	char name[];
};

/* What other brokers have to take, or to say, first. Requests that wait for it are done again. */
struct producer_step {
	struct list link; /* all->steps */
	struct completion done;
	struct producers *all;
	struct producer *p;	   /* whose write it is; NULL: a partition is looked into */
	struct be_partition *part; /* where that is appended */
	size_t len;		   /* of the lines; 0: it is a record */
	int64_t end;	 /* so far the log is to be known here; -1: its leader has not answered */
	int32_t term;	 /* all->term of then */
	bool has_shares; /* it hands them out; that may take several tokens: */
	unsigned pending;
	int err;
	struct be_why why;
	struct buf waiting; /* tokens (u64) */
};

struct producers {
	struct host *host;
	struct producer **v; /* owned; by topic id and name */
	uint32_t cnt, cap;
	struct be_partition *home; /* of __transaction_state; NULL: not found yet */
	struct list dirty;
	struct buf scratch;
	struct buf waiting; /* tokens (u64) of those who wait for __transaction_state */
	bool is_making;	    /* it */
	uint64_t session;
	/* producers_owner.c's. term: the leader epoch in which this broker owns them; -1: another
	 * one does. */
	int32_t term;
	int64_t place_ms; /* mono: when it may change */
	struct list steps;
	struct producer_step *blocked; /* by which the last request was */
	/* What came of the step whose requests are being done again. */
	struct {
		const struct producer *p;
		const struct be_partition *part;
		int err;
		struct be_why why;
	} came;
	/* mono: when records are written, producers expire, and logs are looked at */
	int64_t write_ms, expiry_ms, look_ms;
};

/* The first one that is not before that name. */
uint32_t producers_position(const struct producers *all, const uint8_t topic_id[16],
			    const char *name);
/* NULL: nobody has used it. */
struct producer *producers_find(const struct producers *all, const struct be_topic *t,
				const char *name);
/* One that is not there yet. NULL: no memory. */
struct producer *producers_add(struct producers *all, struct be_topic *t, const char *name,
			       uint32_t part_cnt);
void producers_drop(struct producers *all, struct producer *p);
/* All of them; who has one open keeps that. */
void producers_forget(struct producers *all);
/* An open file less, or a step. */
void producers_release(struct producers *all, struct producer *p);
void producers_set_dirty(struct producers *all, struct producer *p);
/* Its first write: it gets a number, and a record. */
MUST_CHECK int producers_begin(struct producers *all, struct producer *p);

/* producers_refused.c */
/* What is next of new bytes: so many, which are to be taken or (*ret_passes) to be passed over.
 * -EMSGSIZE: a line among them is too long, which was not told yet. -EINVAL: the topic takes no
 * lines. */
MUST_CHECK int producers_next_lines(struct producers *all, struct producer *p, const char *data,
				    size_t len, size_t *ret_len, bool *ret_passes,
				    struct be_why *why);
/* They count, and are not stored. -EINPROGRESS. */
MUST_CHECK int producers_pass(struct producers *all, struct producer *p, const char *data,
			      size_t len);
/* A write whose first byte is new was refused: if for its lines, it is known when it comes again.
 */
void producers_on_refused(struct producers *all, struct producer *p, const char *data, size_t len,
			  struct be_why *why);
/* Whether the rest of a line is to come that is passed over. */
bool producers_is_passing(const struct producer *p);

/* producers_json.c */
void producers_put_shares(const struct producer *p, struct buf *out);
/* -EBADMSG, -ENOMEM. */
MUST_CHECK int producers_get_shares(struct producer *p, struct cursor *c);
/* Whether that line, with its newline, can be a record. */
MUST_CHECK int producers_check_json(struct producers *all, const struct producer *p,
				    const char *line, size_t len, struct be_why *why);
/* As producers_take_step(). -EAGAIN: a log is being recovered. */
MUST_CHECK int producers_take_json(struct producers *all, struct producer *p, const char *data,
				   size_t len, struct be_why *why);
/* Which shares that log has, of those of which it is not known. */
MUST_CHECK int producers_find_shares(struct producers *all, struct be_partition *part);
/* Hands out what has come. 0: nothing is left; -EINPROGRESS, -EAGAIN. */
MUST_CHECK int producers_hand_on(struct producers *all, struct producer *p, struct be_why *why);
/* err: what came of that. */
void producers_end_shares(struct producers *all, struct producer *p, int err);

/* producers_owner.c: of a cluster; where there is none the first one gives 0 */
/* -EHOSTUNREACH: another broker owns them. */
MUST_CHECK int producers_own(const struct producers *all, struct be_why *why);
/* Whether all is known of it. -EINPROGRESS: the request is done again after producer_begin(). */
MUST_CHECK int producers_ready(struct producers *all, struct producer *p, struct be_why *why);
/* For who has just opened it to write: *ret is above all that were given. -EINPROGRESS. */
MUST_CHECK int producers_new_session(struct producers *all, struct producer *p, uint64_t *ret);
/* New bytes, one step further: 0: it is done; -EINPROGRESS. */
MUST_CHECK int producers_take_step(struct producers *all, struct producer *p, const char *data,
				   size_t len, struct be_why *why);
/* The tail grows by that, in the record, too. */
MUST_CHECK int producers_put_bytes(struct producers *all, struct producer *p, const char *data,
				   size_t len);
struct producer_step *producers_step_new(struct producers *all, struct producer *p,
					 struct be_partition *part);
/* Everything of it was handed over; r: what waiting gave. */
int producers_step_begun(struct producer_step *s, int r);
MUST_CHECK int producers_begin_look(struct producers *all, struct be_partition *part);
/* The topic is gone. */
void producers_end_steps(struct producers *all, const struct be_topic *t);
/* Whether a log is known now up to where it was asked for; returns when to look again. */
int64_t producers_look_again(struct producers *all, int64_t mono_ms);
void producers_free_steps(struct producers *all);

/* producers_log.c */
/* Everything in the log of its partition is known. */
void producers_on_seen(struct producer *p);
/* Writes its record, or (is_end) the end of it. */
MUST_CHECK int producers_write_record(struct producers *all, struct producer *p, bool is_end);
void producers_write_dirty(struct producers *all);
/* Reads all records. */
MUST_CHECK int producers_load(struct producers *all, char *sentence);
/* Looks up what the log has behind what is known. -EAGAIN: it is being read. */
MUST_CHECK int producers_look(struct producers *all, struct be_partition *part);
/* Whether bytes that come again, [pos, pos + len), are not those that are stored. Only the last
 * ones are looked at. */
bool producers_differ(struct producer *p, uint64_t pos, const char *data, size_t len);

#endif

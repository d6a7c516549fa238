/*
 * A partition that is kept on several brokers: replication/core/replica.h decides, and here its
 * decisions meet the log, those who wait, and the messages to the others.
 *
 * A follower has one fetch under way for each partition. The leader keeps it where it has nothing
 * new, and answers at the end of the round in which there is something: so all that was appended
 * in one round goes with one message.
 */
#ifndef TOPICFS_DAEMON_PART_REPLICA_H
#define TOPICFS_DAEMON_PART_REPLICA_H

#include "replication/core/replica.h"
#include "replication/core/senders.h"
#include "replication/part_impl.h"
#include "replication/part_remote_serve.h"

/* A completion for one kind of disk operation. Several may be outstanding at the same time. */
struct replica_wait {
	struct completion done;
	struct part_replica *pr;
	void (*handler)(struct part_replica *pr); /* not called once the replica is deleted */
};

struct part_replica {
	struct be_partition *part; /* NULL: deleted, and in all->retired */
	uint64_t serial;	   /* in all->replica_serials */
	struct replica r;
	struct list link;    /* all->replicas */
	struct list due;     /* all->replicas_due: it is looked at at the end of the round */
	struct list changed; /* all->replicas_changed */
	int64_t full_ms;     /* when the disk, or an append, had no room last */
	/* A leader's: the fetches that it has not answered yet, as replica.set.v. */
	struct replica_fetch fetches[REPLICA_MAX];
	bool is_waiting[REPLICA_MAX];
	int64_t told_start[REPLICA_MAX]; /* where the log began when it was answered last */
	bool has_invited;		 /* the followers of the present set */
	struct list late;		 /* all->late: they are to be told of a watermark, */
	int64_t late_us;		 /* since then */
	/* A follower's: when it asked last; INT64_MIN: it has to ask. */
	int64_t asked_ms, claimed_ms;
	bool told_full;	      /* it has said that the disk here is */
	int told_err;	      /* why records were not taken, as the log has it; 0: they were */
	int64_t raised_start; /* where its log begins, or is about to */
	bool is_syncing;
	bool is_far_behind; /* the leader has committed more: the next answer is due at once */
	bool is_current;    /* a leader has told a watermark in this life, or this one leads */
	bool is_settled;    /* ... and knew all that is committed */
	bool was_settled;
	bool is_cold; /* bytes that are to be sent are being read in */
	/* Ends that the log had lately, and where they are: the watermark is one of them. */
	struct {
		int64_t offset;
		uint64_t pos;
	} ends[32];
	unsigned end_cnt;
	/* part_append_send.c: appends of this mount that are not answered, in the order of
	 * sequences. */
	struct list sendings;
	uint32_t sequence; /* of the next record */
	uint32_t id;	   /* of the last append, or question, that was sent */
	struct {
		uint32_t ticket;
		struct part_appended done;
	} answers[64];		 /* what came of the last ones */
	int64_t done_end;	 /* part_done_end() */
	struct list answers_due; /* part_append_serve.c: a leader's: appends of others that wait */
	/* part_read_barrier.c */
	struct list unsure, askings;
	unsigned unsure_since; /* parts.tended_cnt when it was last sure, or made progress */
	bool is_given_up;      /* it took too long to become sure */
	struct list lookings;  /* part_remote_serve.c: questions of brokers without a copy */
	unsigned mend_turn, mend_tries; /* part_repair.c: whom it asked last; for the same offset */
	int64_t mend_ms;
	/* In sync was this broker with another data directory, and this one has not caught up. */
	bool is_blank;
	/* part_source.c: the end of the newest committed write that this mount acknowledged, and
	 * the leader epoch at that time. */
	int64_t acked_end;
	int32_t acked_epoch;
	int64_t seen; /* the watermark that the view shows, and its position */
	uint64_t seen_pos;
	/* A sync; a read for a follower, or a raise of the log start; a read for a remote reader.
	 */
	struct replica_wait sync_wait, read_wait, look_wait;
	unsigned wait_cnt; /* outstanding operations */
};

/* How often what is due by the clock is looked for. */
#define PARTS_TEND_MS 200
/* A status file waits this long for other brokers. Then it reports the partition as stale. */
#define PARTS_STATUS_MS 1000

/* The epoch in an answer to nothing: the leader invites to ask it. */
#define REPLICA_NOTHING (-1)

/* part_replica_wait.c */
void replica_wait_init(struct replica_wait *w, struct part_replica *pr,
		       void (*handler)(struct part_replica *pr));
/* Call this with the result of every operation that was given one of the replica's tokens. Returns
 * whether the operation is outstanding. */
bool replica_wait_begin(struct part_replica *pr, int result);
/* Frees the replica's memory, now or when its last outstanding operation completes. */
void replica_wait_release(struct part_replica *pr);

/* part_replica.c */
/* The watermark may have risen: readers see it, and those who wait are told. */
void part_replica_show(struct part_replica *pr);
/* The log was opened. */
void part_replica_opened(struct be_partition *p);
/* Something was appended here. */
void part_replica_appended(struct be_partition *p);
/* Takes NULL. Who waits is told err. */
void part_replica_free(struct part_replica *pr, int err);
/* It is looked at at the end of the round. */
void part_replica_touch(struct part_replica *pr);
/* Whether what stands before offset `end` of a leader's log is that safe. */
bool part_replica_is_safe(const struct part_replica *pr, enum part_until until, int64_t end);
/* Has the log synced, here and elsewhere, up to there. */
void part_replica_want_stable(struct part_replica *pr, int64_t end);

/* Removes the records before that offset, of those that are committed, from the log here. */
MUST_CHECK int part_replica_raise_start(struct part_replica *pr, int64_t to);

/* part_fetch_serve.c */
/* The log was opened: looks at the fetches that came before. */
void part_feed_begin(struct part_replica *pr);
/* Answers those for which there is something. */
void part_feed_step(struct part_replica *pr);

/* part_read_barrier.c */
/* What is known of the partition may have changed. */
void part_sure_look(struct part_replica *pr, bool has_risen);
void part_sure_end(struct part_replica *pr);
/* Whether the end that is known here is that of all that was answered. */
bool part_is_sure(const struct part_replica *pr);
/* Whether the high watermark has been awaited for longer than a status file waits. */
bool part_sure_is_stalled(const struct part_replica *pr);

/* part_source.c */
void part_source_on_opened(struct part_replica *pr);
/* Switches between local and remote reads. The log must be open. */
void part_source_step(struct part_replica *pr);
/* The broker for this attempt of a remote read; 0: none is live. */
uint32_t part_source_node(const struct part_replica *pr, unsigned tries);
/* Whether the partition has a leader, and a current replica on another broker is reachable. */
bool part_source_can_ask(const struct be_partition *p);
/* The size of the local log, with the epoch of its last committed record. */
void part_source_size(struct part_replica *pr, struct part_size *ret);
/* Another broker has committed a write of this mount that ends at this offset. */
void part_source_on_acked(struct part_replica *pr, int64_t end);

/* part_trim.c */
void part_trim_step(struct parts *all);
void parts_trim_free(struct parts *all);

/* part_repair.c: asks another copy for what is damaged here. */
void part_mend_step(struct part_replica *pr);

/* part_watermarks.c */
void part_kept_load(struct parts *all);
/* The watermark that was kept over the restart; 0: none; KEPT_BLANK: the copy was blank. */
#define KEPT_BLANK (-1)
int64_t part_kept_find(const struct be_partition *p);
/* The metadata log is committed and stable up to this entry. It is saved with the watermarks. */
void part_kept_set_metadata(struct parts *all, uint64_t index, uint64_t term);
/* The entry that the previous run saved. False: there is none. */
bool part_kept_metadata(const struct parts *all, uint64_t *ret_index, uint64_t *ret_term);
/* Saves them, now and then. */
void part_kept_step(struct parts *all);
/* False: the request is of another kind. */
bool part_kept_on_disk(struct parts *all, struct disk_req *req);

/* part_append_send.c */
MUST_CHECK int part_send_lines(struct be_partition *p, const struct iovec *iov, int iov_cnt,
			       size_t len, uint32_t cnt, struct part_appended *ret,
			       struct be_why *why);
MUST_CHECK int part_send_records(struct be_partition *p, const struct record *recs, uint32_t cnt,
				 struct part_appended *ret, struct be_why *why);
/* The sender, sequence, count, origin and producer epoch are those of h. */
MUST_CHECK int part_send_numbered(struct be_partition *p, const struct append_head *h,
				  const struct record *recs, struct part_appended *ret,
				  struct be_why *why);
MUST_CHECK int part_send_wait(struct be_partition *p, enum part_until until,
			      struct completion *token);
/* Another broker leads now, or this one does. */
void part_send_anew(struct part_replica *pr);
/* The other broker knows now that it leads: what it did not take is sent again at once. */
void part_send_refused(struct part_replica *pr);
/* Sends what is due, and tells those whose appends are safe here. */
void part_send_step(struct part_replica *pr);
void part_send_free(struct part_replica *pr, int err);

/* part_append_serve.c */
/* As part_check(), where this broker leads. -EAGAIN: its disk is full, and another one is about to.
 */
MUST_CHECK int part_replica_check(const struct be_partition *p, struct be_why *why);
/* Whether the disk is full. */
void part_replica_look_at_disk(struct part_replica *pr);
/* There was no room for something. */
void part_replica_on_full(struct part_replica *pr);
/* A record as it is sent to a leader. */
void part_put_record(struct buf *b, const struct record *r);
/* Takes an append into the log of this leader, or finds that it has it: *ret_end is the offset
 * behind it. Errors as struct append_answer has them. */
MUST_CHECK int part_lead_take(struct part_replica *pr, const struct append_head *h,
			      const void *data, size_t len, struct part_appended *ret,
			      int64_t *ret_end, struct be_why *why);
/*
 * A deposed leader that does not know it yet lacks the newest batches. If it rejected a sequence
 * number, the producer would fail, or would renumber and duplicate its batch. Such a rejection
 * therefore waits for a round trip through the metadata log, which would reveal a newer leader.
 */
bool part_lead_must_confirm(int err);
/* Asks for a round trip that starts after this call. Returns its number. */
uint64_t part_lead_confirm(struct parts *all);
bool part_lead_is_confirmed(const struct parts *all, uint64_t confirmation);
void parts_confirm_step(struct parts *all);
/* Answers those whose appends are safe. */
void part_lead_step(struct part_replica *pr);
/* It leads no more, or anew: who waits asks the leader of now. */
void part_lead_end(struct part_replica *pr);

/* part_remote_serve.c */
/* Bytes were read in. */
void part_look_done(struct part_replica *pr);
/* Answers those whose time has come. */
void part_look_step(struct part_replica *pr);
void part_look_free(struct part_replica *pr);

/* part_remote_read.c: what follows is for partitions with p->far */
/* From now on it is read elsewhere; harmless where it is already. has_view: what could be read here
 * was all that is committed. -ENOMEM. */
MUST_CHECK int part_far_begin(struct be_partition *p, bool has_view);
/* It is read here, or deleted. Harmless where it was read here. */
void part_far_free(struct be_partition *p);
/* Asks what is due, and begins another round. */
void part_far_step(struct parts *all);
/* Now and then: somebody may wait for more. */
void part_far_tend(struct be_partition *p);
/* Others lead, or live: all is asked anew. */
void part_far_anew(struct be_partition *p);
/* The metadata, or the set of reachable brokers, may have changed. */
void part_far_on_set(struct be_partition *p);
/* As part_fetch() where the last -EAGAIN was given here; else -ENOENT. */
MUST_CHECK int part_far_fetch(struct parts *all, struct completion *token);
/* Whether a request has had no response for PARTS_STATUS_MS. */
bool part_far_is_slow(const struct be_partition *p);
/* Whether the view of a lagging replica has not been confirmed by a current one. */
bool part_far_is_unconfirmed(const struct be_partition *p);
/* The end of the view. Unlike part_view(), this does not start a watch for new records. */
int64_t part_far_end(const struct be_partition *p);
/* The calls of part.h. */
MUST_CHECK int part_far_open(struct be_partition *p, struct be_why *why);
bool part_far_has_ends(const struct be_partition *p);
const struct part_view *part_far_view(struct be_partition *p);
void part_far_size(const struct be_partition *p, struct part_size *ret);
const char *part_far_fault(const struct be_partition *p);
uint64_t part_far_work(const struct be_partition *p);
MUST_CHECK int part_far_bytes(struct be_partition *p, uint64_t pos, size_t max_len,
			      struct part_bytes *ret, uint64_t *ret_next);
MUST_CHECK int part_far_batch(struct be_partition *p, int64_t off, const struct batch **ret);
/* The others, which only look. */
MUST_CHECK int part_far_look(struct be_partition *p, enum look_what what, const int64_t v[5],
			     int64_t ret[3]);

#endif

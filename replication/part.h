/*
 * The one door to a partition: everything above the log (the mount, consumer groups, dead letters)
 * reaches its records through this, and does not know whether the log is open.
 *
 * Two ways in which a request waits.
 *
 *   Before it has changed anything. What it needs is not at hand: a log that has to be recovered,
 *   bytes that are not in the page cache. The answer is -EAGAIN, part_fetch() says by a token when
 *   it is there, and the request is done again from its start. One pass asks for everything that
 *   it finds missing, so it seldom comes back more than once.
 *
 *   After its append was handed over it is never done again. It waits for the tokens of all its
 *   partitions, until what it wrote is as safe as it asked for (enum part_until).
 *
 * What may be read is the *view*: offsets and positions from the log's start to an end that only
 * rises, but for the loss of the records themselves. Whoever waits for more is woken when the end
 * rises (struct part_events).
 *
 * Two coordinates: an *offset* numbers records; a *position* is a byte of the plain file.
 */
#ifndef TOPICFS_DAEMON_PART_H
#define TOPICFS_DAEMON_PART_H

#include "base/assert.h"
#include "base/completion.h"
#include "base/limits.h"
#include "base/list.h"
#include "record/batch.h"

#include <stdbool.h>
#include <sys/uio.h>

struct disk;
struct plog;
struct plog_config;
struct segment;
struct store;

/* A sentence for /errors; filled by whoever refuses. */
struct be_why {
	char text[400];
	/* Of a successful change of the metadata: a number that no other change has. */
	uint64_t unique;
};

struct part_view {
	int64_t start, end; /* offsets */
	uint64_t start_pos, end_pos;
	int64_t max_ts_ms; /* the largest timestamp of all records ever; -1: none */
};

enum be_acks { BE_ACKS_0, BE_ACKS_1, BE_ACKS_ALL };

/*
 * Topics and partitions are objects of the broker. A pointer to one stays good while the holder has
 * a ref of the topic; `deleted` says that the topic is gone (every later use is ESTALE).
 */
struct be_topic {
	char name[TOPIC_NAME_MAX + 1];
	uint8_t id[16];
	uint64_t serial; /* unique in this process; part of directory node ids */
	struct parts *all;
	struct be_partition **parts;
	uint32_t part_cnt;
	uint32_t uid, gid, mode; /* mode: permission bits only */
	int64_t created_ms, changed_ms;
	enum be_acks acks;
	uint32_t max_message_bytes;
	uint32_t min_insync_replicas;
	int64_t ts_before_max_ms, ts_after_max_ms; /* message.timestamp.*.max.ms */
	bool log_append_time;			   /* message.timestamp.type */
	char **hot_keys;			   /* hot_key_cnt of them */
	uint32_t hot_key_cnt;
	bool wants_keys; /* cleanup.policy is compact: a record without a key is refused */
	char *schema;	 /* owned; the subject that values have to fit; NULL: they need not */
	struct plog_config *log_config; /* part.c's; owned */
	bool internal; /* the broker's own: nobody else writes, changes or deletes it */
	bool deleted;
	unsigned refs;
	/* The mount's: the partition that took the last write without keys, and its turn then. */
	uint32_t last_part;
	uint64_t last_turn;
	struct list waiting; /* The mount's: readers of `all`. */
};

struct opening;	     /* part.c */
struct part_replica; /* part_replica.h */
struct sequences;
struct replica_answer;
struct replica_fetch;
struct replica_proposal;
struct replica_set;
struct append_answer;
struct claims;
struct append_head;
struct look;
struct look_answer;
struct part_far;

struct be_partition {
	struct be_topic *topic;
	uint32_t number;
	bool is_open; /* part_open() gave 0, and the topic is still there */

	/* part.c's */
	struct plog *log;
	struct part_view view;	      /* as of the last part_view() */
	bool has_asked, has_ends;     /* of a log that is not open: for its ends, and got them */
	struct opening *opening;      /* it is being recovered, or NULL */
	int open_err;		      /* why the last opening failed: whoever asks next is told */
	char *open_why;		      /* owned; its sentence, or NULL */
	struct part_replica *replica; /* owned; NULL: other brokers have none of it */
	bool is_elsewhere;	      /* only they have it */
	struct part_far *far;	      /* owned; NULL: it is read here, else where it is complete */
	uint64_t moved_bytes, move_bytes; /* of new replicas: as its leader has told */
	struct claims *claims; /* the controller's, owned; NULL: nobody has claimed to lead it */
	int64_t first_offset;  /* of what is appended in this life */
	struct sequences *sequences; /* owned; NULL until the first numbered append as leader */
	bool has_sequences;	     /* the table is loaded up to the end of the log */

	/* The mount's: parked reads and poll handles that wait for more of it; group streams that
	 * hold it. */
	struct list waiting, feeds;
	uint64_t
		turn; /* The mount's: when it takes the next write without keys; see partition.c. */
	/* Counters for metrics and top. */
	uint64_t records_in, bytes_in, records_out, bytes_out;
};

/* What all partitions of a broker share. */
struct parts;

struct part_events {
	void *ctx;
	int64_t (*now_ms)(void *ctx); /* that of an append: not the round's, which may be older */
	/* The newest owner of all producers that is known here; -1: none. */
	int32_t (*term)(void *ctx);
	/* The end of the view has risen. is_late: by an append in the middle of something that
	 * readers must not disturb; they are woken afterwards. */
	void (*on_risen)(void *ctx, struct be_partition *p, bool is_late);
	/* The log was opened. An error: it counts as not open, and whoever asked for it is told. Of
	 * a replica again, when it has caught up with what is committed. */
	int (*on_open)(void *ctx, struct be_partition *p);
	/* Whether a value fits the schema of a topic that has one: part_check_value(). */
	int (*check)(void *ctx, const struct be_topic *t, const void *value, size_t len,
		     struct be_why *why);
	/* Of partitions that several brokers keep: a question to the leader, an answer to a
	 * follower, and a change of the in-sync set that this leader wants. */
	void (*ask)(void *ctx, struct be_partition *p, uint32_t node,
		    const struct replica_fetch *f);
	void (*give)(void *ctx, struct be_partition *p, uint32_t node,
		     const struct replica_answer *a, const void *batches, size_t len);
	void (*propose)(void *ctx, struct be_partition *p, const struct replica_proposal *change);
	/* Commits an empty change to the metadata log; parts_on_confirmed() follows. Returns false
	 * if it could not be proposed. */
	bool (*confirm)(void *ctx);
	/* An append of this mount to the leader; what came of one to the broker that sent it. */
	void (*send)(void *ctx, struct be_partition *p, uint32_t node, const struct append_head *h,
		     const void *data, size_t len);
	void (*answer)(void *ctx, struct be_partition *p, uint32_t node,
		       const struct append_answer *a);
	/* It has no leader, and all who were in sync may have lost something: so far goes the log
	 * here. Told again and again. */
	void (*claim)(void *ctx, struct be_partition *p, int32_t last_epoch, int64_t end);
	/* Of partitions that are read elsewhere: a question to a broker that has a copy, and its
	 * answer. */
	void (*look)(void *ctx, struct be_partition *p, uint32_t node, const struct look *l);
	void (*seen)(void *ctx, struct be_partition *p, uint32_t node, const struct look_answer *a,
		     const void *data, size_t len);
	bool (*is_reachable)(void *ctx, uint32_t node);
	/* To the leader: what lies before that offset is to be removed. */
	void (*trim)(void *ctx, struct be_partition *p, uint32_t node, int64_t offset);
	/* To another copy: the batch at that offset is damaged here; and what one has of it. */
	void (*lack)(void *ctx, struct be_partition *p, uint32_t node, int64_t offset);
	void (*mend)(void *ctx, struct be_partition *p, uint32_t node, const void *batches,
		     size_t len);
};

/* By what an append to a partition that others keep, too, is known again (part_append_send.c). */
struct part_sent {
	int64_t sender; /* 0: nothing */
	uint32_t sequence;
};
/* What the next append will have. */
struct part_sent part_next_sent(const struct be_partition *p);
/* The next append is one of the process before, which may have been stored. */
void part_send_again(struct be_partition *p, const struct part_sent *sent);
/* The next append is a producer's: its number, and the begin of the bytes as a sequence
 * (replication/core/senders.h). */
void part_send_for(struct be_partition *p, const struct part_sent *producer, int32_t term);
/* Until all that its leader has is committed, and it takes nothing of owners before that term. 0;
 * -EINPROGRESS: the token comes back. */
MUST_CHECK int part_fence(struct be_partition *p, int32_t term, struct completion *token);
/* While the token of such an append, or of part_fence(), comes back: the offset behind what was
 * asked for. */
int64_t part_done_end(const struct be_partition *p);

MUST_CHECK int parts_new(struct store *s, struct disk *d, const struct part_events *events,
			 struct parts **ret);
/* Takes NULL. Every partition is closed already. */
void parts_free(struct parts *all);
/* Call this at shutdown before any waiter is freed. No token is completed afterwards. */
void parts_drop_waiters(struct parts *all);
/* Who leads it; 0: nobody, or it is not known. Of a broker that is alone: 0. */
uint32_t part_leader(const struct be_partition *p);
/* The epoch of that, also where this broker has no copy; -1: it is not known. */
int32_t part_leader_epoch(const struct be_partition *p);
/* Whether this broker leads it, and all that it began with is committed. */
bool part_is_led(const struct be_partition *p);
/* Whether the copy here is on a new disk, and has not caught up with what the old one had. */
bool part_is_blank(const struct be_partition *p);
/* Whether its end is that of all that is committed; of a replica it takes a moment after a start.
 */
bool part_is_current(const struct be_partition *p);
/*
 * What other brokers have sent is read here when it is known to be committed, which is a moment
 * after its writer was answered. Whoever tells the end of a partition of t (NULL: of any topic of
 * users) is to be sure of it: else the token comes back when everything that was here by now is
 * known. -EINPROGRESS, -ENOMEM. is_status: the caller reports part_state(), so it does not wait for
 * partitions that are not online.
 */
bool parts_are_sure(const struct parts *all, const struct be_topic *t, bool is_status);
MUST_CHECK int parts_make_sure(struct parts *all, const struct be_topic *t, bool is_status,
			       struct completion *token);

/* How far the offsets that this broker knows can be trusted, from best to worst. */
enum part_state {
	PART_ONLINE,
	PART_NO_QUORUM, /* current when the controller was last heard */
	PART_STALE,	/* the end may be behind, and no current replica responds */
	PART_OFFLINE,	/* there is no leader */
};
enum part_state part_state(const struct be_partition *p);
const char *part_state_name(enum part_state state);
bool part_is_offline(const struct be_partition *p);
/* For status files: updates the view of a partition that is read remotely. 0 or -EAGAIN. Unlike
 * part_open(), it does not wait for brokers that are down or slow; part_state() reports that. */
MUST_CHECK int part_refresh(struct be_partition *p);

/* Whether more may be committed than its end tells here. */
bool part_may_lack(const struct be_partition *p);
/* Whether the end is also final: what was committed beyond it is lost. */
bool part_is_settled(const struct be_partition *p);
/* After a start: whether all that is led by somebody shows what is committed now. */
bool parts_are_current(const struct parts *all);
/* At a clean end, after !parts_is_keeping(): what was committed is shown at once after the next
 * start. Blocking. */
bool parts_is_keeping(const struct parts *all);
void parts_keep(struct parts *all);
/* At the end: nobody waits any longer for what other brokers have. */
void parts_give_up(struct parts *all);
/* Gives their turn to those who let others have theirs. False: there is nobody. */
bool parts_step(struct parts *all);
bool parts_have_more(const struct parts *all);
/* What was held is so no more (parts_miss_held()): whoever waits for that goes on. */
void parts_let_go(struct parts *all);
/* Whether a writer of this mount waits for other brokers. */
bool parts_wait(const struct parts *all);

/* What the metadata say of a partition that this broker keeps together with others. -ENOMEM. */
MUST_CHECK int part_on_set(struct be_partition *p, uint32_t self, uint64_t incarnation,
			   const struct replica_set *s);
/* For a broker that is rejoining: makes the local replica readable, if it has one, without a leader
 * or an ISR. Harmless if repeated. -ENOMEM. */
MUST_CHECK int part_restore(struct be_partition *p, uint32_t self, bool is_member);
/* Whether the broker has mounted with saved metadata, and is not registered yet. */
bool parts_are_rejoining(const struct parts *all);
/* False if no controller was heard for broker.session.timeout.ms. */
bool parts_have_quorum(const struct parts *all);
/* Every live broker knows what this one knows of partitions: a leader that was asked before it did
 * is asked again. */
void parts_on_everywhere(struct parts *all);
/* The change of part_events.confirm is applied here, or has failed with err. */
void parts_on_confirmed(struct parts *all, int err);
/* A follower asks; a leader answers. */
void part_on_fetch(struct be_partition *p, const struct replica_fetch *f);
void part_on_records(struct be_partition *p, uint32_t node, const struct replica_answer *a,
		     const void *data, size_t len);
/* An append of another broker's mount; the leader's answer to one of this mount. */
void part_on_append(struct be_partition *p, uint32_t node, const struct append_head *h,
		    const void *data, size_t len);
void part_on_answer(struct be_partition *p, const struct append_answer *a);
/* A broker without a copy asks; one with a copy answers. */
void part_on_look(struct be_partition *p, uint32_t node, const struct look *l);
void part_on_seen(struct be_partition *p, const struct look_answer *a, const void *data,
		  size_t len);
/* Another broker's mount wants the records before that offset removed. */
void part_on_trim(struct be_partition *p, int64_t offset);
/* Another copy lacks the batch at that offset; or has what this one lacks. */
void part_on_lack(struct be_partition *p, uint32_t node, int64_t offset);
void part_on_mend(struct be_partition *p, uint32_t node, const void *batches, size_t len);
/* At the end of a round: answers those whom it has brought something, and asks. */
void parts_replica_step(struct parts *all, int64_t mono_us);
/* Whether something is to be told in a moment that waits for more to go with. */
bool parts_are_late(const struct parts *all);

/* Removes the records at the beginning of partitions that are open. 0: they are gone; -EINPROGRESS:
 * the token comes back when they are; -EIO, -ENOSPC, -ENOMEM, with why. */
struct part_trim {
	struct be_partition *part;
	int64_t offset; /* of the first that stays; not beyond the view's end */
};
MUST_CHECK int parts_trim(struct parts *all, const struct part_trim *v, unsigned cnt,
			  struct completion *token, struct be_why *why);

/* The partition has lost its topic. Requests that wait for it are told -ESTALE. */
void part_delete(struct be_partition *p);

/*
 * Makes everything below usable. 0; -EAGAIN: its log is being recovered; -ESTALE, -EIO and others,
 * with why. Appends and reads of a log that is not open are broken calls.
 */
MUST_CHECK int part_open(struct be_partition *p, struct be_why *why);
/* The same at once: everybody waits for the device. For who is in the middle of something, and for
 * a start. -EAGAIN only of a partition that is read elsewhere, and was never asked for before. */
MUST_CHECK int part_open_now(struct be_partition *p, struct be_why *why);
/* The same; of a log that is elsewhere what was known here before that does not count: it may have
 * grown. since: as parts_since() said. -EHOSTUNREACH: nobody has answered. */
MUST_CHECK int part_open_since(struct be_partition *p, uint64_t since, struct be_why *why);
/* The same for who only appends. Never -EAGAIN. */
MUST_CHECK int part_open_to_append(struct be_partition *p, struct be_why *why);
/*
 * When the request began that is being done: what is asked elsewhere for it is no older. 0: now.
 * Returns what was so far; a request that is done again begins when it did first (parts_since()).
 */
uint64_t parts_begin(struct parts *all, uint64_t since);
uint64_t parts_since(const struct parts *all);
/* As part_open(), of all partitions of a topic; what else fails is told by part_open(). Thousands
 * of logs take a while, in which others have their turn. */
MUST_CHECK int part_open_all(struct be_topic *t);
/* The same for the local logs only. */
MUST_CHECK int part_open_logs(struct be_topic *t);
/* What may be read now. Of a log that is not open only start and end count, and only where
 * part_has_ends(). Borrowed until the next call. */
const struct part_view *part_view(struct be_partition *p);
/* Whether they are known without opening the log for that. */
bool part_has_ends(struct be_partition *p);
/* Rises when a log that is elsewhere is known to have another leader than it had here so far: it
 * may have lost its end since. It also rises when reads move from a local replica to the leader. */
uint64_t parts_far_leaders(const struct parts *all);
/* The leader epoch of a log that is elsewhere, which no record before its end is above; -1: it is
 * not known, or the log is here. */
int32_t part_far_epoch(const struct be_partition *p);
/* Up to where such a log still has what it had before offset when that was its epoch. -EAGAIN;
 * -ENODATA: so much of it is not known here yet. */
MUST_CHECK int part_far_kept(struct be_partition *p, int64_t offset, int32_t epoch, int64_t *ret);
/* None of the brokers that keep it lives: whoever looks into it waits. Readers are woken when one
 * does again, as when its end rises. */
bool part_is_away(const struct be_partition *p);
/* After -EAGAIN: brings what was missing. -EINPROGRESS: then the token comes back. 0: it cannot be
 * brought beside others; do it again with part_may_block(). */
MUST_CHECK int part_fetch(struct parts *all, struct completion *token);
/* Whether the calls below may wait for the device instead of -EAGAIN. Returns what was so far. */
bool part_may_block(struct parts *all, bool may);

/* How safe an append is when its writer is answered. With one replica the first three are one. */
enum part_until {
	PART_TAKEN,	/* acks=0 */
	PART_WRITTEN,	/* acks=1: in the leader's log */
	PART_COMMITTED, /* acks=all: in the logs of all replicas in sync */
	PART_STABLE,	/* fsync: on their stable storage */
};

struct part_appended {
	/* Of the first record. -1: it is not known yet, or the append was a retry whose records are
	 * not at consecutive offsets. */
	int64_t offset;
	/* The partition is replicated. A failover may store the records at another offset, so the
	 * final one comes from part_answer() with this ticket when part_wait() is over. */
	bool is_provisional;
	uint32_t ticket;
	int64_t timestamp_ms; /* of the first record */
	bool is_stamped;      /* all have that timestamp, whatever they brought */
};

/* Whether an append would be refused now: -EROFS, -ENOSPC, with why. Nothing is stored. */
MUST_CHECK int part_check(struct be_partition *p, struct be_why *why);
/* Whether a value may go into the topic, as far as its schema goes. -EBADMSG with why. */
MUST_CHECK int part_check_value(const struct be_topic *t, const void *value, size_t len,
				struct be_why *why);
/* The same of lines, which are in pieces as below. */
MUST_CHECK int part_check_lines(const struct be_topic *t, const struct iovec *iov, int iov_cnt,
				struct be_why *why);
/*
 * Appends cnt lines: the pieces of iov together are len bytes, end in '\n' and hold exactly cnt
 * newlines. Each has to fit the topic's schema. tells: the caller is going to name offsets or times
 * of the records, or a sync follows. 0: it is written. Every error: nothing is stored.
 */
MUST_CHECK int part_append_lines(struct be_partition *p, const struct iovec *iov, int iov_cnt,
				 size_t len, uint32_t cnt, bool tells, struct part_appended *ret,
				 struct be_why *why);
/* The same of records, as one batch. */
MUST_CHECK int part_append(struct be_partition *p, const struct record *recs, uint32_t cnt,
			   struct part_appended *ret, struct be_why *why);
/* The sequence numbers that a client has given to the records of an append. */
struct part_numbers {
	int64_t sender; /* sequence_client_id() */
	uint32_t sequence;
	uint16_t epoch;
	bool is_checked; /* Kafka's rules apply; otherwise the client may skip numbers */
};
/*
 * The same of numbered records, which are stored once however often they are retried. If the
 * numbers are checked: -EILSEQ for a gap, -ESRCH for an unknown producer and -EIDRM for an old
 * epoch. If not: -EHOSTUNREACH if only the first records are stored already.
 */
MUST_CHECK int part_append_once(struct be_partition *p, const struct record *recs, uint32_t cnt,
				const struct part_numbers *n, struct part_appended *ret,
				struct be_why *why);
/* The broker's own records: past the disk reserve, which is kept for them. May block. */
MUST_CHECK int part_append_own(struct be_partition *p, const struct record *recs, uint32_t cnt,
			       struct part_appended *ret);
/* Of an append that another broker has made: how it was answered. False: that is long ago. */
bool part_answer(const struct be_partition *p, uint32_t ticket, struct part_appended *ret);
/* Of the broker's own records: up to where they are written, and whether this broker leads and all
 * replicas in sync have them up to there. */
int64_t part_written(const struct be_partition *p);
bool part_is_copied(const struct be_partition *p, int64_t end);
/* Until everything that p holds now is that safe. 0: it is; -EINPROGRESS: the token comes back. */
MUST_CHECK int part_wait(struct be_partition *p, enum part_until until, struct completion *token);
/* The same for the broker's own records, which the sync latency metric does not include. */
MUST_CHECK int part_wait_internal(struct be_partition *p, enum part_until until,
				  struct completion *token);

/*
 * The position of record `offset` (view.end gives end_pos; one that is gone: of the next), and the
 * offset of the record that holds a position. -ENODATA beyond the end, -ESTALE below the start,
 * -EIO, -EAGAIN, -ENOMEM: so all below.
 */
MUST_CHECK int part_pos_of(struct be_partition *p, int64_t offset, uint64_t *ret_pos);
MUST_CHECK int part_offset_at(struct be_partition *p, uint64_t pos, int64_t *ret_offset);
/* The first record that is not older than ts_ms; view.end where there is none. */
MUST_CHECK int part_offset_of_time(struct be_partition *p, int64_t ts_ms, int64_t *ret_offset);
/*
 * The first record from `off` on, before `stop`, whose own time is inside of t, or where `inside`
 * is false the first whose time is not; *ret_off is `stop` where there is none. -EINPROGRESS: it
 * has taken until part_work() is work_max, and there is none before *ret_off; ask again from there.
 */
MUST_CHECK int part_find_time(struct be_partition *p, const struct time_span *t, bool inside,
			      int64_t off, int64_t stop, uint64_t work_max, int64_t *ret_off);
/* Where the last n records before `offset` begin; *ret_cnt: how many there are. */
MUST_CHECK int part_back(struct be_partition *p, int64_t offset, int64_t n, int64_t *ret_offset,
			 int64_t *ret_cnt);
/* Whether no record is left from this offset on. The log must be open and local. */
bool part_is_drained(struct be_partition *p, int64_t offset);

/* Bytes that lie together in one file, or were fetched. */
struct part_bytes {
	const uint8_t *mem;  /* NULL: in a file; else borrowed until the end of the round */
	struct segment *seg; /* borrowed: part_hold() keeps it readable; NULL: they were fetched */
	uint64_t file;	     /* names the file: what stands at a place in it never changes */
	int os_fd;	     /* for splice; -1: they can only be copied */
	int fd;
	uint64_t file_pos;
	size_t len;
};

/* The bytes of the plain file at pos, at most max_len. -ENXIO in a hole and -ESTALE below the start
 * set *ret_next to where the next bytes begin; -ENODATA at the end. */
MUST_CHECK int part_bytes(struct be_partition *p, uint64_t pos, size_t max_len,
			  struct part_bytes *ret, uint64_t *ret_next);
/* The same of a held segment that cleaning has replaced since. -ENXIO: it does not hold pos. */
MUST_CHECK int part_held_bytes(struct segment *seg, uint64_t pos, size_t max_len,
			       struct part_bytes *ret);
/* Copies them. -EAGAIN, -EIO. */
MUST_CHECK int part_copy(const struct part_bytes *b, void *buf);
/* Whether a splice of them would not wait; else part_fetch() brings them. */
bool part_is_warm(struct parts *all, const struct part_bytes *b);
/* What was given to an open file stays readable for it. */
void part_hold(struct segment *seg);   /* Takes NULL. */
void part_unhold(struct segment *seg); /* The same. */
/* SEEK_DATA: the first position >= pos that has bytes; -ENXIO at or beyond the end. */
MUST_CHECK int part_seek_data(struct be_partition *p, uint64_t pos, uint64_t *ret_pos);

/*
 * Where the bytes [from, to) of the plain file, of which record from_off is the first, are cut so
 * that whole records are left: at a position in (from, to], not always the last one; at `from`
 * where none ends there. Where they end inside of a batch of plain lines it is not looked into:
 * then pos is where the batch begins, or from, and the caller finds the last newline before `to`.
 */
MUST_CHECK int part_cut(struct be_partition *p, uint64_t from, int64_t from_off, uint64_t to,
			struct batch_cut *ret);

/* The decoded batch that holds `offset`, or the next one. Borrowed until the next call that looks
 * into any partition. */
MUST_CHECK int part_batch(struct be_partition *p, int64_t offset, const struct batch **ret);
/* What decoding has cost so far, in records: who does much sees by it when others have their turn.
 */
uint64_t part_work(const struct be_partition *p);
/* Where the damage begins after part_batch() gave -EIO, where the log goes on behind it, and what
 * of the batch in between is good: see plog_pass_damage(). */
MUST_CHECK int part_pass_damage(struct be_partition *p, int64_t offset, int64_t *ret_from,
				int64_t *ret_next, const struct batch **ret);
/* A step along a log, past its damage: as part_batch(), of a damaged batch what is good of it, or
 * NULL. *offset moves behind it. */
MUST_CHECK int part_next_batch(struct be_partition *p, int64_t *offset, const struct batch **ret);
/* The record before that offset was once of that leader epoch, or an older one. *ret_from: where
 * the log has lost its end since, and a newer leader has gone on; INT64_MAX: it has not. -ENODATA:
 * no other broker keeps it. */
MUST_CHECK int part_find_lost(struct be_partition *p, int64_t offset, int32_t epoch,
			      int64_t *ret_from);
/* Of the record before that offset; -1: it is not known. -ENODATA as above. */
MUST_CHECK int part_epoch_before(struct be_partition *p, int64_t offset, int32_t *ret);
/* Of what is appended now. */
int32_t part_epoch(const struct be_partition *p);

/* For stat and status; -EIO where the last records cannot be described. */
struct part_size {
	uint64_t data_bytes, bytes; /* retained: values alone, and all */
	uint32_t segments;
	int64_t mtime_ms;
	int32_t leader_epoch;
};
MUST_CHECK int part_size(struct be_partition *p, struct part_size *ret);
/* Describes what of the last appends is described late: a sync, or an answer with times, follows.
 */
MUST_CHECK int part_describe(struct be_partition *p);
/* The sentence that belongs to the last -EIO; "": none. */
const char *part_fault(const struct be_partition *p);

#endif

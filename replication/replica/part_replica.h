/*
 * A replicated partition. replication/core/replica.h makes the decisions, and this layer applies
 * them to the log, to waiting requests and to the network.
 *
 * The leader holds a follower's last fetch, and responds at the end of the round in which something
 * arrives. All appends of one round therefore go out in one message. Several responses can be in
 * flight (replication/core/flights.h).
 *
 * Any message can be lost. A follower repeats its fetch only until it has caught up. After that the
 * leader is responsible: if it needs a newer fetch, it prompts the follower until one arrives. An
 * idle partition therefore causes no messages.
 */
#ifndef TOPICFS_REPLICATION_PART_REPLICA_H
#define TOPICFS_REPLICATION_PART_REPLICA_H

#include "replication/core/flights.h"
#include "replication/core/replica.h"
#include "replication/core/senders.h"
#include "replication/part_impl.h"
#include "replication/remote/part_remote_serve.h"

/* A completion for one kind of disk operation. Several may be outstanding at the same time. */
struct replica_wait {
	struct completion done;
	struct part_replica *pr;
	void (*handler)(struct part_replica *pr); /* not called once the replica is deleted */
};

/* The leader's exchange with one follower. */
struct follower {
	/* The last fetch. Its watermark and want_stable include what was sent since. */
	struct replica_fetch fetch;
	bool is_waiting;     /* the fetch is pending */
	bool owes_fetch;     /* a response was sent that it answers with another fetch */
	bool is_matched;     /* the log that it describes is known to be a prefix of the leader's */
	int64_t told_start;  /* the log start in the last response */
	int64_t told_ms;     /* since when a fetch is expected, or the time of the last prompt */
	int64_t copied_past; /* the end of the removed tombstones when its log was last empty */
	struct flights flights;
	/* While it waits for room in the connection; otherwise queue is NULL. */
	struct feed_queue *queue;
	struct list turn;
	struct part_replica *pr;
};

struct part_bytes;
struct claims; /* defined by the controller */

struct log_end {
	int64_t offset;
	uint64_t pos;
};

/* The state of part_repair.c. It starts over when the replica is fit again. */
struct replica_repair {
	unsigned turn, tries;	    /* the next replica to ask; the requests for `asked` */
	unsigned refused;	    /* bits by index in the set: the replicas that lack `asked` */
	uint32_t source;	    /* the broker that has responded to the last request, or 0 */
	int64_t asked, asked_ms;    /* the offset and time of the last request */
	int64_t retry_ms, pause_ms; /* the end (0: none) and length of the pause after a failure */
	uint64_t lost_incarnation;  /* the registration that has asked to be marked */
	bool open_has_failed;
};

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by job.
struct part_replica {
	struct be_partition *part; /* NULL: deleted, and in all->retired */
	uint64_t serial;	   /* unique in this process */
	struct replica r;	   /* r.peers is owned */
	struct list link;	   /* all->replicas */
	struct list hosted;	   /* all->hosted or all->unhosted */
	struct list due;	   /* all->replicas_due, or all->replicas_queued if is_queued */
	struct list tended;	   /* all->replicas_tended */
	bool is_hosted, is_queued;
	bool has_invited;	    /* the current followers were prompted to fetch */
	uint8_t announced;	    /* the last enum part_unfit that the broker has reported */
	struct list changed;	    /* all->replicas_changed */
	int64_t full_ms;	    /* when the disk was last found to be full */
	struct follower *followers; /* owned; indexed like replica.set.v; NULL unless it leads */
	struct list late;	    /* all->late: a high watermark update is being delayed */
	int64_t late_us;	    /* when that delay began */
	unsigned linger_misses;	    /* the delays in a row during which no records arrived */
	struct list deferred; /* all->updates: an update for followers without readers waits */
	int64_t plain_end; /* leader: the end of the last append that waits for PART_REPLICATED */
	/* Follower: when it last had a reader, and part.bytes_out at that time. */
	int64_t read_ms;
	uint64_t read_bytes;
	bool told_unread; /* the last fetch reported no readers */
	int told_err;	  /* the last logged error of appending fetched records, or 0 */
	/* Follower: the time of the last fetch (INT64_MIN: fetch now), and of the last log end
	 * report. */
	int64_t asked_ms, claimed_ms;
	int64_t raised_start;	 /* the log start, including a raise in flight */
	int64_t cold_start;	 /* a log start that waits for a prefetch, or 0 */
	int64_t corrupt_start;	 /* a log start whose position needs a repair first, or 0 */
	int64_t cut_offset;	 /* the store is preparing a truncation here; INT64_MAX: none */
	uint64_t prefetched_len; /* the progress of part_prefetch_log() */
	int64_t settled_end;	 /* the log's end when is_settled became true */
	int32_t clean_since;	 /* no election after this epoch has lost a committed record */
	int32_t matched_epoch;	 /* see part_matched_epoch() */
	uint8_t miss_cnt;	 /* recent prefetches for lookups */
	bool is_dropping;	 /* the store still has the log of a replica that has moved away */
	bool told_full;		 /* the last fetch reported a full disk */
	bool is_syncing;
	/* Follower: a sync has outlasted the timer, and none has been faster since. */
	bool is_sync_slow;
	struct timer patience;
	bool is_far_behind; /* the leader has committed more: the next answer is due at once */
	bool is_current;    /* caught up with a high watermark in this run, or is the leader */
	bool is_settled;    /* is_current, and that leader knew of all committed records */
	bool was_settled;
	bool is_cold; /* part_prefetch() is in flight */
	/* This broker was in sync with a previous data directory, and the new one has not caught
	 * up. */
	bool is_blank;
	int64_t uncopyable_end; /* the offset after a record that fits in no message, or 0 */
	/* Recent log ends and their positions. The high watermark is usually one of them. */
	struct log_end *ends; /* owned; NULL before the first append */
	unsigned end_cnt;
	/* For part_append_send.c: this mount's unacknowledged appends, in sequence order. */
	struct list sendings;
	int64_t resend_ms; /* before this time, a gap does not make all of them be sent again */
	uint32_t sequence; /* of the next record */
	uint32_t conditional_sequence; /* the same, shared by the conditional senders */
	uint32_t id;		       /* of the last append or wait request sent */
	struct append_result *answers; /* owned; of the most recent appends, or NULL */
	int64_t done_end;	       /* part_done_end() */
	struct list answers_due;       /* for part_append_serve.c: the leader's pending responses */
	/* For its appends by key: disk reads in flight, and those since the last decision. */
	struct replica_wait key_wait;
	unsigned key_load_cnt, key_miss_cnt;
	int64_t conflict_end; /* the offset after the record that caused the last conflict */
	/* part_read_barrier.c */
	struct list unsure, askings;
	unsigned unsure_since; /* parts.tended_cnt when it was last current or made progress */
	bool is_end_awaited;   /* by part_check_end(), since awaited_since */
	unsigned awaited_since;
	unsigned election_due; /* parts.tended_cnt at which reads stop waiting for one; 0: none */
	bool is_given_up;      /* the read barrier has timed out */
	struct list queries;   /* for part_remote_serve.c: pending remote reads */
	struct list leased;    /* all->lease.served */
	struct replica_repair repair;
	/* part_source.c: the end of the newest committed write that this mount acknowledged, and
	 * the leader epoch at that time. */
	int64_t acked_end;
	int64_t committed_end; /* the same without the writes that were only replicated */
	int32_t acked_epoch;
	int64_t visible; /* the high watermark that the view shows, and its position */
	uint64_t visible_pos;
	/* A sync; a read for a follower, or a raise of the log start; a read for a remote reader.
	 */
	struct replica_wait sync_wait, read_wait, query_wait;
	unsigned wait_cnt;   /* outstanding operations */
	uint32_t trim_asker; /* the node that waits for the log start trim_offset, or 0 */
	int64_t trim_offset;
	/* Leader only: the start of the view while the log still has deleted records. */
	struct missed_trim {
		bool is_known;
		int64_t offset;
		uint64_t pos;
	} missed_trim;
	struct list trims;     /* for part_trim.c: the requests that wait for this partition */
	struct claims *claims; /* owned; log end reports received as controller, or NULL */
	uint64_t moved_bytes, move_bytes; /* part_on_move() */
	int64_t used_ms;		  /* of the last part_wake() or processing */
};

static inline struct parts *parts_of(const struct part_replica *pr)
{
	return pr->part->topic->all;
}

/* A fetch or its response may be lost, so one side retries after this long. */
#define FETCH_RETRY_MS 1000
/* The interval at which timeouts are checked. */
#define PARTS_TEND_MS 200
/* A status file waits this long for other brokers. Then it reports the partition as stale. */
#define PARTS_STATUS_MS 1000

/* The epoch of an unsolicited, empty response, by which a leader prompts followers to fetch. */
#define REPLICA_NOTHING (-1)

/* The cut_epoch of a response that tells a follower to discard its log. To release 0.2.0, it means
 * that the logs share no epoch, which has the same effect. */
#define REPLICA_REBUILD (-2)

/* part_rebuild.c */
/* Changes the response if the follower has missed tombstones. Fails with a disk error. */
MUST_CHECK int part_rebuild_check(struct part_replica *pr, struct follower *to,
				  struct replica_answer *a);
/* Call before applying a response that truncates the log to `to`, or not at all. Copies the records
 * that an unclean election drops. If it returns false, the repeated fetch continues the copy. */
bool part_keep_dropped(struct part_replica *pr, const struct replica_answer *a, int64_t own_end,
		       int64_t to);
/* Call at the same point. Sets *ret if the log may have been compacted because of records that the
 * leader lacks. They may have superseded earlier ones that it has. Fails with a disk error. */
MUST_CHECK int part_must_rebuild(struct part_replica *pr, const struct replica_answer *a,
				 int64_t own_end, int64_t to, bool *ret);
/* Call before `s` and `followers`, which may be NULL, replace the current ones. */
void part_rebuild_inherit(const struct part_replica *pr, const struct replica_set *s,
			  struct follower *followers);
/* Call after that replacement. */
void part_rebuild_on_set(struct part_replica *pr, const struct replica_set *old);
/* Whether the open log is a partial copy that the leader's next response will discard. */
bool part_is_orphaned_copy(const struct part_replica *pr);
/* Call before an export is imported, or used for a repair. Fails with a disk error. */
MUST_CHECK int part_rebuild_on_export(struct part_replica *pr, const void *data, size_t len);
/* Notes that a copy has caught up, and tells compaction which tombstones the followers still need.
 * The log must be open. */
void part_rebuild_step(struct part_replica *pr);

/* part_replica_wait.c */
void replica_wait_init(struct replica_wait *w, struct part_replica *pr,
		       void (*handler)(struct part_replica *pr));
/* Call this with the result of every operation that was given one of the replica's tokens. Returns
 * whether the operation is outstanding. */
bool replica_wait_begin(struct part_replica *pr, int result);
/* Frees the replica's memory, now or when its last outstanding operation completes. */
void replica_wait_release(struct part_replica *pr);

/* part_changes.c */
unsigned part_insync_cnt(const struct replica_set *s);
void part_report_change(struct part_replica *pr, const struct replica_set *old);

/* part_prefetch.c */
/* Call after -EAGAIN from the local log. The replica is due again when the bytes are cached. */
void part_prefetch(struct part_replica *pr);
/* These return true if the lookup can be made now. Otherwise they call part_prefetch(). */
bool part_prefetch_last_epoch(struct part_replica *pr);
bool part_prefetch_offset(struct part_replica *pr, int64_t offset);

/* part_placement.c */
/* Continues to delete a replica that has moved away. */
void part_drop_step(struct part_replica *pr);
/* Call this before using p->replica or p->remote, unless the partition has a local log. Does
 * nothing on a standalone broker. Fails with -ENOMEM, or with -ESTALE if the topic was deleted. */
MUST_CHECK int part_wake(struct be_partition *p);
/* Makes an unused partition without a local replica dormant, if it can be. */
void part_try_sleep(struct part_replica *pr);
/* Clears p->replica and p->remote if they are placeholders. */
void part_drop_placeholders(struct be_partition *p);
/* The metadata of a replicated partition, even a dormant one. The result may point to scratch. */
const struct replica_set *part_set(const struct be_partition *p, struct replica_set *scratch);
/* Whether a local reader waits for new records. */
bool part_has_waiters(const struct be_partition *p);

/* part_queue.c */
/* Schedules the replica for processing at the end of the round. */
void part_replica_touch(struct part_replica *pr);
/* The same, but it may take several rounds if many replicas are queued. */
void part_replica_queue(struct part_replica *pr);
/* Schedules the replica for the next periodic check. */
void part_replica_tend(struct part_replica *pr);
/* Whether a message may be repeated now. If not, ask again at the next periodic check. */
bool part_replica_may_retry(struct part_replica *pr);

/* part_replica.c */
/* Publishes the high watermark to readers and wakes waiters, if it has risen. */
void part_replica_show(struct part_replica *pr);
/* Call after the log was opened. */
void part_replica_opened(struct be_partition *p);
/* Call after the log was truncated. */
void part_replica_on_cut(struct part_replica *pr);
/* Call after the leader has appended to the local log. */
void part_replica_appended(struct be_partition *p);
/* Returns NULL if out of memory. */
struct part_replica *part_replica_new(struct be_partition *p, uint64_t incarnation);
/* Applies metadata that has changed. Can fail with -ENOMEM. */
MUST_CHECK int part_replica_apply(struct part_replica *pr, uint64_t incarnation,
				  const struct replica_set *s);
/* Accepts NULL. Waiting appends fail with err. */
void part_replica_free(struct part_replica *pr, int err);
/* Does the replica's work. Only part_schedule.c calls it. */
void part_replica_step(struct part_replica *pr);
/* Whether a follower has nothing to send or to retry. */
bool part_follow_is_idle(const struct part_replica *pr);
/* Whether the leader's records before `end` are as durable as `until`. If so, the caller
 * acknowledges them. */
bool part_replica_acknowledge(struct part_replica *pr, enum part_until until, int64_t end);
/* Requests a sync up to `end` on this replica and on the followers. */
void part_replica_want_stable(struct part_replica *pr, int64_t end);

/* Deletes the local records before this offset, but only committed ones. */
MUST_CHECK int part_replica_raise_start(struct part_replica *pr, int64_t to);

/* part_fetch_serve.c */
/* Processes the fetches that arrived before the log was open. */
void part_feed_begin(struct part_replica *pr);
/* Responds to the pending fetches for which there is something new. */
void part_feed_step(struct part_replica *pr);
/* Whether the leader has nothing to send, to propose or to wait for. */
bool part_feed_is_idle(const struct part_replica *pr);
/* Frees pr->followers, if any. */
void part_feed_end(struct part_replica *pr);
/* Serves the followers that have waited for room in a connection. */
void parts_feed_step(struct parts *all);
/* Whether that has work to do now. */
bool parts_can_feed(const struct parts *all);

/* part_read_barrier.c */
/* Reevaluates the read barrier after the partition's state may have changed. */
void part_sure_update(struct part_replica *pr, bool has_risen);
void part_sure_end(struct part_replica *pr);
/* Whether a follower's high watermark covers the records that earlier leaders may have committed.
 */
bool part_follower_knows_end(const struct part_replica *pr);
/* Retries the requests that part_check_end() holds. */
void parts_recheck_ends(struct parts *all);
/* Whether the view can be reported without waiting at the read barrier. */
bool part_is_sure(const struct part_replica *pr);
/* Whether a leader's remote reads wait until the view reaches `end`, which it has promised. */
bool part_sure_awaits(const struct part_replica *pr, int64_t end);
/* Whether the high watermark has been awaited for longer than a status file waits. */
bool part_sure_is_stalled(const struct part_replica *pr);

/* part_source.c */
void part_source_on_opened(struct part_replica *pr);
/* Switches between local and remote reads. The log must be open. */
void part_source_step(struct part_replica *pr);
/* The broker for this attempt of a remote read; 0: none is live. */
uint32_t part_source_node(const struct be_partition *p, unsigned tries);
/* Whether the partition has a leader, and a current replica on another broker is reachable. */
bool part_source_can_ask(const struct be_partition *p);
/* Whether this follower may lack committed records. */
bool part_source_is_behind(const struct part_replica *pr);
/* The size of the local log, with the epoch of its last committed record. */
void part_source_size(struct part_replica *pr, struct part_size *ret);
/* Another broker has replicated a write of this mount that ends at this offset. */
void part_source_on_acked(struct part_replica *pr, int64_t end, bool is_committed);

/* part_trim.c */
/* Makes a leader apply the deletion that the metadata records. */
void part_trim_catch_up(struct part_replica *pr);
/* Responds to the pending request of another broker, if the records are deleted now. */
void part_trim_confirm(struct part_replica *pr);
void part_trim_step(struct parts *all);
void parts_trim_free(struct parts *all);

/* part_repair.c */
/* Advances the repair of an open log, if it is corrupt. */
void part_repair_step(struct part_replica *pr);
/* Opens the log again, if opening it has failed. */
void part_reopen_step(struct part_replica *pr);
void part_repair_on_opened(struct part_replica *pr);
void part_repair_on_set(struct part_replica *pr);
/* Returns whether the metadata no longer relies on this log. If it does, asks to be marked. */
bool part_may_drop_records(struct part_replica *pr);
/* Truncates a follower's log as store_cut_damaged() does. Returns -EAGAIN until that is safe. */
MUST_CHECK int part_cut_damaged(struct part_replica *pr, int32_t epoch, int64_t offset);

/* part_watermarks.c */
/* The high watermark saved by the previous run, 0 if none, or KEPT_BLANK for a blank replica. */
#define KEPT_BLANK (-1)
int64_t part_kept_find(const struct be_partition *p);
/* Saves the high watermarks periodically. */
void part_kept_step(struct parts *all);
/* Frees the state of the current save, if any. The disk must no longer use it. */
void part_kept_drop(struct parts *all);
/* Handles a finished save. Returns false if the request is not a save. */
bool part_kept_on_disk(struct parts *all, struct disk_req *req);

/* part_payload.c: compares the end of the local log with a conditional append's offset. Fails with
 * APPEND_CONFLICT or APPEND_TOO_EARLY. */
MUST_CHECK enum append_verdict part_check_offset(const struct be_partition *p, int64_t expected_off,
						 struct be_why *why);
/* Gets the key of cnt > 0 records. Fails with -EINVAL unless all have the same one. */
MUST_CHECK int part_common_key(const struct record *recs, uint32_t cnt, struct record_key *ret,
			       struct be_why *why);
/* The three lengths and the timestamp of an encoded record. */
#define RECORD_HEAD_LEN 20U
/* Encodes records for sending to another broker. */
void part_put_records(struct buf *b, const struct record *recs, uint32_t cnt);
/* Decodes one of them, and borrows its bytes. Returns false if it is malformed. */
bool part_get_record(struct cursor *c, struct record *ret);

/* part_append_send.c */
/* part_append() for a replicated partition. `from` is not NULL. */
MUST_CHECK int part_send(struct be_partition *p, const struct part_payload *what,
			 const struct part_origin *from, const struct part_condition *condition,
			 struct part_appended *ret, struct be_why *why);
/* Fills in the numbers of an origin that origin_is_numbered(). */
void part_put_numbers(const struct be_partition *p, const struct part_origin *from,
		      struct append_head *h);

static inline bool origin_is_numbered(const struct part_origin *from)
{
	return from->kind >= ORIGIN_IDEMPOTENT;
}
MUST_CHECK int part_send_wait(struct be_partition *p, enum part_until until,
			      struct completion *token);
/* The leader has changed: schedules all pending appends to be sent again. */
void part_send_anew(struct part_replica *pr);
/* The leader now knows of its role: retries the appends that it turned away without delay. */
void part_send_refused(struct part_replica *pr);
/* Sends the appends that are due, and acknowledges those that are durable enough. */
void part_send_step(struct part_replica *pr);
void part_send_free(struct part_replica *pr, int err);

/* part_append_serve.c */
/* Like part_check(), for the leader. Returns -EAGAIN as replica_check() does. */
MUST_CHECK int part_replica_check(const struct be_partition *p, struct be_why *why);
/* Updates whether the local disk is considered full. */
void part_replica_check_disk(struct part_replica *pr);
/* Call after a write failed for lack of disk space. */
void part_replica_on_full(struct part_replica *pr);
/* Appends to the leader's log, or finds that the append is already stored. *ret_end is the offset
 * after it. Errors are as in struct append_answer. */
MUST_CHECK int part_lead_take(struct part_replica *pr, const struct append_head *h,
			      const void *data, size_t len, struct part_appended *ret,
			      int64_t *ret_end, struct be_why *why);
/*
 * A deposed leader that does not know it yet lacks the newest batches. If it rejected a sequence
 * number, the producer would fail, or would renumber and duplicate its batch. Such a rejection
 * therefore waits for a round trip through the metadata log, which would reveal a newer leader. So
 * does the rejection of an expected offset past the end of the log.
 */
bool part_lead_must_confirm(int err);
/* Whether the error says that another record has the expected offset. A failover could drop that
 * record, so the rejection waits until it is committed. */
static inline bool append_is_taken(const struct append_head *h, int err)
{
	return err == APPEND_CONFLICT && h->origin == APPEND_CONDITIONAL;
}
/* Whether the error is a mismatch of key_log_compare(). The rejection waits until the records
 * before pr->conflict_end are committed, and APPEND_TOO_EARLY also waits for a confirmation. */
static inline bool append_is_key_conflict(const struct append_head *h, int err)
{
	return h->is_by_key && (err == APPEND_CONFLICT || err == APPEND_TOO_EARLY);
}
/* Asks for a round trip that starts after this call. Returns its number. */
uint64_t part_lead_confirm(struct parts *all);
bool part_lead_is_confirmed(const struct parts *all, uint64_t confirmation);
void parts_confirm_step(struct parts *all);
/* Sends the pending responses whose appends are durable enough. */
void part_lead_step(struct part_replica *pr);
/* The leader epoch has ended: drops the pending responses. Senders retry with the new leader. */
void part_lead_end(struct part_replica *pr);

/* part_read.c: like store_export(), from either tier. The export may start before the offset. */
MUST_CHECK int part_export(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			   size_t max_bytes, struct buf *out, int64_t *ret_next);
/* The same from the local log only, whatever the view hides. */
MUST_CHECK int part_export_log(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			       size_t max_bytes, struct buf *out, int64_t *ret_next);

/* part_remote_serve.c */
/* Call after a disk read for a remote reader has finished. */
void part_query_done(struct part_replica *pr);
/* Responds to the pending remote reads that are ready. */
void part_query_step(struct part_replica *pr);
void part_query_free(struct part_replica *pr);

/* part_remote_read.c: for partitions that are read remotely (p->remote) */
/* The state of a dormant partition: no requests, no size and no error. */
extern const struct part_remote part_remote_placeholder;
/* Move the remote view into the partition, and back into new remote read state. */
void part_remote_save(struct be_partition *p);
void part_remote_restore(struct be_partition *p);
/* Switches to remote reads. Harmless if repeated. has_view: the local view is valid as the initial
 * remote view. Can fail with -ENOMEM. */
MUST_CHECK int part_remote_begin(struct be_partition *p, bool has_view);
/* Ends remote reads, for a switch to local reads or a deletion. Harmless if reads are local. */
void part_remote_free(struct be_partition *p);
/* Sends the requests that are due, and starts a new round. A pause of this process since the last
 * call does not count toward their timeouts. */
void part_remote_step(struct parts *all, int64_t paused_ms);
/* Fails all pending requests. */
void part_remote_give_up(struct parts *all);
/* Call periodically. Keeps the view up to date while readers wait for new records. */
void part_remote_tend(struct be_partition *p);
/* Whether the partition is read remotely, and has readers or requests. */
bool part_remote_is_active(const struct be_partition *p);
/* The leader or the live brokers have changed: schedules all requests to be sent again. */
void part_remote_anew(struct be_partition *p);
/* Drops the responses that have records, including those that are on their way. */
void part_remote_discard(struct be_partition *p);
/* The metadata, or the set of reachable brokers, may have changed. */
void part_remote_on_set(struct be_partition *p);
/* After MISS_REMOTE: those who wait for the response, or NULL if it is no longer awaited. */
struct list *part_remote_waiters(const struct read_ctx *rc);
/* Whether the read has missed a response, and the replica is waiting for the bucket. */
bool part_remote_miss_is_cold(const struct read_ctx *rc);
/* Whether a request has had no response for PARTS_STATUS_MS. */
bool part_remote_is_slow(const struct be_partition *p);
/* Whether the view of a lagging replica has not been confirmed by a current one. */
bool part_remote_is_unconfirmed(const struct be_partition *p);
/* Whether the view ends before a write that the leader has acknowledged, but cannot commit. */
bool part_remote_lacks_write(const struct be_partition *p);
/* The end of the view. Unlike part_view(), this does not start a watch for new records. */
int64_t part_remote_end(const struct be_partition *p);
/* The remote versions of the calls in part.h. */
MUST_CHECK int part_remote_open(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
bool part_remote_has_ends(const struct be_partition *p);
const struct part_view *part_remote_view(struct be_partition *p);
void part_remote_size(const struct be_partition *p, struct part_size *ret);
const char *part_remote_fault(const struct be_partition *p);
uint64_t part_remote_work(const struct be_partition *p);
MUST_CHECK int part_remote_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
				 size_t max_len, struct part_bytes *ret, uint64_t *ret_next);
MUST_CHECK int part_remote_batch(struct read_ctx *rc, struct be_partition *p, int64_t off,
				 const struct batch **ret);
MUST_CHECK int part_remote_epochs(struct read_ctx *rc, struct be_partition *p, int64_t off,
				  struct batch_epochs *ret);
/* The remaining calls, which return only numbers. */
MUST_CHECK int part_remote_query(struct read_ctx *rc, struct be_partition *p, enum query_kind what,
				 const int64_t v[5], int64_t ret[3]);

/* Tells the replica the offsets of its log. */
void part_report_log(struct part_replica *pr);

/* A reader needs the high watermark, so a follower asks for any update that is being deferred. */
void part_replica_on_reader(struct part_replica *pr);

#endif

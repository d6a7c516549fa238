/*
 * The inside of the store, shared by store.c, unopened.c, delete.c, files.c, recovery.c, kept.c,
 * sync.c, journaling.c, retention.c, upkeep.c, cleaning.c and copy.c. Nobody else includes this.
 *
 * Raising a log start (enum raise_state): R_SYNC (in place) -> R_SEQUENCES (sequences_job.c) ->
 * R_CKPT_WAIT -> R_CKPT (on its way) -> R_FORGET (waits for the ring) -> R_FORGET_WRITE ->
 * plog_raise_start(). Of a partition that is to be cleaned (part->cleaning) the start stays, and
 * the last step is clean_raised().
 */
#ifndef TOPICFS_STORE_STORE_IMPL_H
#define TOPICFS_STORE_STORE_IMPL_H

#include "lib/base/table.h"
#include "lib/record/erased.h"
#include "store/journal/backlog.h"
#include "store/journal/checkpointing.h"
#include "store/journal/journaling.h"
#include "store/journal/spooling.h"
#include "store/journal/stall.h"
#include "store/journal/sync.h"
#include "store/log/cleaner.h"
#include "store/log/damage.h"
#include "store/log/segment.h"
#include "store/recovery/recovery.h"
#include "store/store.h"

#include <errno.h>

/* Single plain lines are described at this age. */
#define STORE_DEBT_AGE_MS 5
/* Where that is not possible now, it is tried again after this time. */
#define STORE_DEBT_RETRY_MS 50
/* statfs is asked again after this time, or so many appended bytes. */
#define STORE_SPACE_AGE_MS 100
#define STORE_SPACE_BYTES (16U * MIB)
/* An append may take this much beyond its length: blocks for a directory and new files. */
#define STORE_SPACE_SLACK (16U * KIB)
/* The same of what is copied out of cleaned segments. */
#define STORE_CLEANED_BYTES (4U * MIB)
/* Partitions from which on a stop has the file system write out all of them at once. */
#define STORE_SYNC_ALL_PARTS 16U
/* The requests of one batch, for which the calling thread waits. Fewer items than the minimum are
 * not worth the helper threads. */
#define STORE_BATCH_MAX 64U
#define STORE_BATCH_MIN 8U
/* A step of the wall clock against the other one that is told. */
#define STORE_CLOCK_JUMP_MS 2000
/* After a jump forward the clock counts for what expires when it has been steady for so long. */
#define STORE_STEADY_MS (3600 * 1000LL)
/* Closed segments are read again from so long after a start on, when its logs are open; where there
 * is none, it is looked again after that time. */
#define STORE_SCRUB_LOOK_MS 60000
/* Idle descriptors are closed that often. */
#define STORE_IDLE_MS 10000

struct store_note {
	struct list link;
	enum store_event_kind kind;
	uint64_t token;
	struct plog *plog;
	const char *file; /* of STORE_DAMAGED: static */
	int err;
	char *sentence; /* owned, or NULL */
	unsigned asks;	/* that it waits for; see retention.c */
};

enum raise_state { R_NONE, R_SYNC, R_SEQUENCES, R_CKPT_WAIT, R_CKPT, R_FORGET, R_FORGET_WRITE };

/* What a log is made ready for by the states of a raised start. */
enum clean_job { CLEAN_RECORDS, CLEAN_PACK, CLEAN_MEND, CLEAN_TRIM, CLEAN_ERASE };

#define NO_BLOCK UINT64_MAX

struct kept_part;
struct sequences;
struct sequences_job;

/* A plog and the way back from it. */
struct plog_box {
	struct plog plog;
	struct part *part;
	char dir[]; /* plog.dir */
};

/* What the store knows of a partition; of most, only the entry. */
struct part {
	struct table_link by_id;
	struct list all;
	struct checkpoint_entry e; /* what the next checkpoint says; e.point: stable in place */
	struct plog *plog;	   /* owned; NULL: not opened in this life */
	bool exact;		   /* not opened: the log ends at e.point */
	bool unmade;		   /* open and empty; its directory comes with the first append */
	bool deleted;		   /* in store->gone: freed when nothing is on its way */
	bool is_replayed;	   /* the journal had bytes for it at startup */
	char *recover_dir;	   /* owned; during replay only: names, ended by an empty one */
	int debt_slot;		   /* of the life before, not opened since: the first; -1: none */
	struct opening *opening;   /* owned; a helper thread recovers it; or NULL */
	struct list opening_link;  /* in store->recovery.opening meanwhile */

	enum fsync_state fsync;
	struct list fsync_link;	   /* in the list of store->journal that fsync names */
	struct list next, carried; /* notes: those who wait; those of them who are on their way */
	struct plog_point target;  /* what is on its way */

	uint64_t lowered_ckpt; /* the first checkpoint sequence that has a lowered e.point */
	uint64_t start_ckpt;   /* the first one that has the start from store_restart_log_soon() */
	bool has_unsynced_cut; /* the running sync makes a truncation durable */

	bool syncing, sync_again;
	bool is_sync_large;	/* which entry of sync.req_cnt has its request */
	bool closes_after_sync; /* because descriptors are scarce */
	struct list sync_link;	/* in store->sync.queue while it waits for a free request, in
				 * ->sync.late while there is no room for a description */
	struct plog_point sync_target;
	int64_t sync_base;	  /* segments below are done */
	struct segment *sync_seg; /* referred to while its request is under way */
	uint64_t sync_seq, sync_block;
	struct disk_req req;

	uint64_t ring_first, ring_last; /* blocks with entries not stable in place; NO_BLOCK */
	uint64_t ring_named;		/* the last block that speaks of it at all; NO_BLOCK */
	struct kept_part *kept;		/* what the next process is told of it; or NULL */
	struct list ring_link;		/* in store->journal.parts */

	/* The backlog: not submitted yet, in a write-out, and in a sync. */
	uint64_t dirty_bytes, out_bytes, sync_bytes;
	int64_t dirty_base; /* the first segment with dirty_bytes */
	struct list dirty_link;

	struct list unsynced_link; /* in store->sync.unsynced while something was appended since a
				      sync */
	int64_t unsynced_ms;	   /* mono: since when; INT64_MIN: it is much */
	int64_t unsynced_base;	   /* the segment that was appended to last */
	uint64_t unsynced_bytes;
	struct list written_link; /* in store->descriptors.written */

	int64_t debt_since_ms;

	enum raise_state raise;
	struct list raise_link; /* in store->raising */
	bool raise_expires;	/* by retention */
	int64_t raise_offset;	/* while putting back: base of the first segment that stays */
	uint64_t raise_pos;

	bool has_unsynced_sequences; /* until sequences_settle() */
	int64_t sequences_offset;    /* the sequence snapshot is known to be complete up to here */
	struct list sequences_link;  /* in store->sequences.queue */
	uint64_t merged_tag;	     /* identifies the senders that were imported last */
	bool has_deferred_import;    /* until store_prepare_import() succeeds */

	bool cleaning;		/* it is store->clean.part; while raise, the start stays */
	int64_t clean_base;	/* segments below are to be cleaned */
	int64_t clean_after_ms; /* mono: not before that again */
	int64_t wanted_end; /* tombstones_await(): the records before it are due once they are ready
			     */
	int64_t erase_end;  /* store_erase_log(): the records before it are due */
	int64_t hold_offset;  /* tombstones_hold(); 0: none */
	struct plog *dropped; /* owned; the last copy of dropped_keep(), or NULL */

	/* See repair.c. It is all zeros unless the log is corrupt. */
	struct refetch {
		int64_t purged_end; /* its sources must have compacted their logs up to here */
		int64_t next;	    /* the segments before this offset are done */
	} refetch;
};

static inline struct part *part_at(const struct list *head, struct list *node, size_t offset)
{
	return node == head ? NULL : (struct part *)(void *)((char *)node - offset);
}

/* Visits the partitions of a list. The body may remove the current one. */
#define PART_FOREACH(p, head, link)                                                                \
	for (struct part *p = part_at(head, (head)->next, offsetof(struct part, link)), *next_;    \
	     p && (next_ = part_at(head, p->link.next, offsetof(struct part, link)), true);        \
	     p = next_)

/* The background work of delete.c. */
struct deletion {
	struct buf topics; /* the deleted topics that have directories left to rename */
	bool has_renamed;  /* there may be "….gone" directories that `names` lacks */
	bool can_free;	   /* the last slice of store.gone was not enough */
	int64_t retry_ms;  /* when to retry the renames that a full disk has rejected, or 0 */
	bool is_running;   /* a helper thread owns the fields below */
	struct disk_req req;
	bool must_list;
	struct buf names; /* the directories to remove, each with its NUL */
	size_t pos;	  /* the next of them */
	int sync_err;
};

/* A helper thread owns `err` while is_running is set. */
struct saving {
	struct disk_req req;
	char path[SEGMENT_PATH_MAX];
	struct buf data;
	uint64_t token;
	bool is_vote, is_running;
	int err;
};

struct store {
	struct disk *disk; /* borrowed */
	struct store_config config;
	uint8_t cluster_id[16], directory_id[16], boot_id[16];
	uint64_t mount_id; /* boot_id includes it; see store_boot_id() */
	unsigned version;  /* of the directory; 0 if it is new */
	bool failed;

	uint64_t incarnation;
	uint32_t marker_epoch; /* see log/marker.h */

	struct batch_cache *cache; /* shared by all logs; owned */
	struct debt_table debts;
	void *debt_mem; /* the mapping */
	int debt_fd;

	struct hash_table table;
	uint32_t part_cnt, plog_cnt;
	uint32_t unmade_cnt; /* of part_cnt; no checkpoint knows them */
	struct list parts;
	struct list raising, owing, gone;

	struct {
		struct part *part;	 /* being cleaned; NULL: none */
		struct cleaner *cleaner; /* owned; NULL while what it needs is made stable */
		struct packing *packing; /* the same, instead of it, of CLEAN_PACK */
		struct mending *mending; /* ... and of CLEAN_MEND */
		enum clean_job job;
		struct disk_req req;
		bool is_busy, is_ready; /* the request is under way; or waits for room */
		bool has_worked;	/* the last tick ran the cleaner */
		unsigned tries;		/* to have bytes read in */
		int64_t due_ms;		/* mono */
	} clean;

	struct {
		struct scrub *scrub;   /* owned; NULL: between two segments */
		struct segment *seg;   /* held meanwhile */
		struct segment *again; /* has its turn next: it is suspect; held; or NULL */
		bool was_packed;
		struct disk_req req;
		bool is_busy, has_begun;
		uint64_t next;		 /* number of a closed segment */
		int64_t due_ms, turn_ms; /* mono; turn_ms: of the next segment */
	} scrub;

	struct {
		struct list queue;
		struct sequences_job *job; /* owned; NULL: idle */
		struct disk_req req;
		bool is_unsubmitted; /* the disk's queue was full */
		bool has_unsynced;   /* some part has has_unsynced_sequences */
	} sequences;

	struct {
		struct disk_req req;
		bool is_running;
		const struct plog *log; /* its appends wait; only compared, and may be NULL */
	} allocation;

	/* Truncations in the background (copy.c). */
	struct {
		unsigned unsynced_cnt; /* the parts with has_unsynced_cut */
		bool has_waiters;      /* the next completed request sends STORE_DRAINED */
		/* Counts of the erasures in `debts` and the removals of `spool`. req is in flight
		 * if submitted > synced. */
		uint64_t erased, submitted, synced;
		struct disk_req req;
	} cuts;

	struct {
		struct list *next;   /* in store.parts; NULL: no check is running */
		struct disk_req req; /* loads uncached bytes for that part */
		bool is_reading;
		unsigned miss_cnt;
	} retention;

	struct {
		struct key_pool pool;
		struct disk_req req; /* loads uncached bytes */
		bool is_reading;
		unsigned miss_cnt;
		bool has_worked;	   /* in the last tick */
		int64_t retry_ms, rest_ms; /* mono */
	} indexing;

	struct {
		struct list *idle_next, *search_next; /* in store.parts, or NULL */
		struct list written; /* the parts whose files need a sync to close, oldest first */
		unsigned early_cnt;  /* how many of them sync_early() still takes */
	} descriptors;

	struct {
		bool is_wanted, has_spooled;
		/* The blocks of this ring that remain. Those before 0 are what the file had before.
		 */
		uint64_t seed;
		int64_t next_block, end_block; /* -1: the end has yet to be taken */
		bool has_zeroed;	       /* in the last turn */
		/* For CLEAN_ERASE. Its index is 0 if the log has got other records since. */
		struct erased_keys keys;
		bool wants_turn; /* an erasure has found the cleaner busy */
	} erasure;

	/* The parts. Each has a pointer back to the store. */
	struct journaling journal;
	struct checkpointing checkpoint;
	struct syncing sync;
	struct backlog backlog;
	struct spooling spooling;
	struct stall stall;
	struct store_recovery recovery;
	/* End of the parts. */

	struct saving savings[STORE_SAVE_CNT];
	struct list notes, free_notes;
	unsigned reqs_under_way;

	int64_t now_ms, mono_ms, skew_ms; /* as of the last tick; skew_ms = now - mono */
	bool ticked;
	struct {
		bool is_held;	       /* the wall clock is ahead, and does not count yet */
		int64_t skew_ms;       /* of the clock that counts; to mono_ms */
		int64_t since_ms;      /* mono: the last jump */
		int64_t told_ms;       /* what meta.properties was told last; 0: nothing to go by */
		int64_t saved_ms;      /* the time of meta.properties at startup */
		int64_t floor_skew_ms; /* the true time is at least mono_ms plus this */
		bool is_wrong;	       /* that the wall clock is wrong has been reported */
		struct store_clocks others;
	} steady;
	int64_t horizon_ms; /* store_set_horizon() */
	struct list asks;   /* starts that are to be raised */
	struct buf removed; /* what retention has deleted and not told yet */
	int64_t retention_due_ms, space_due_ms, idle_due_ms;
	int64_t describe_due_ms; /* not before; 0 unless the last try met a full disk or table */
	uint64_t space_bytes;	 /* appended since statfs was asked */
	uint64_t space_left;	 /* what appends may still take before statfs is asked again */
	struct disk_space space;
	bool space_full;
	struct buf unswept; /* the directories that belong to no partition (delete.c) */
	bool is_swept;
	struct deletion deletion;
	bool keeps_dropped, has_dropped; /* dropped.h */
	struct store_stats stats;
};

/* jobs/ */
void allocation_on_append(struct store *s, struct plog *p, size_t len);
void allocation_on_disk(struct store *s);
/* Returns false if the request is of another kind. */
bool saving_on_disk(struct store *s, struct disk_req *req);

/* erase.c */
void erasure_tick(struct store *s);
/* CLEAN_ERASE has gone through all its segments. */
void erasure_on_rewritten(struct store *s);

/* indexing.c */
void indexing_tick(struct store *s);
int64_t indexing_deadline(const struct store *s);

/* delete.c */
void deletion_tick(struct store *s);
int64_t deletion_deadline(const struct store *s);
void deletion_on_disk(struct store *s);

/* part_table.c */
struct part *store_part_find(const struct store *s, const uint8_t topic_id[16], uint32_t partition);
MUST_CHECK int store_part_get(struct store *s, const uint8_t topic_id[16], uint32_t partition,
			      struct part **ret);
/* Takes it out of the table; it stays in memory. */
void store_part_unlink(struct store *s, struct part *part);

/* store.c */
void store_part_free(struct store *s, struct part *part);
struct part *store_part_of(struct plog *p);
/* Books an append: debts, dirty bytes, the reserve. */
void store_appended(struct store *s, struct plog *p, size_t len);
MUST_CHECK int store_note_new(struct store *s, enum store_event_kind kind, uint64_t token,
			      struct store_note **ret);
void store_note_free(struct store *s, struct store_note *n);
/* Queues an event, and takes the text. */
void store_post(struct store *s, enum store_event_kind kind, struct plog *p, const char *file,
		int err, char *text);
void store_tell(struct store *s, enum store_event_kind kind, struct plog *p, int err,
		const char *fmt, ...) PRINTF_LIKE(5, 6);
/* What recovery found of one of the small files: into the log, and an event. */
void store_damage(struct store *s, struct store_open_report *rep, const char *file, const char *fmt,
		  ...) PRINTF_LIKE(4, 5);
void store_fail(struct store *s, int err, const char *what, const char *name);
MUST_CHECK int store_submit(struct store *s, struct disk_req *req, void *ctx);
/* Submits a read of at least min_len bytes, from where the last read has missed the page cache. */
MUST_CHECK int store_read_cold(struct store *s, struct disk_req *req, size_t min_len);
/* For a stop: waits for the next of the store's requests, of which one is in flight. Those of other
 * owners are dropped. */
struct disk_req *store_reap_wait(struct store *s);
/* Lets the store go on until is_done. Requests of others stay to be reaped. -EAGAIN: nothing is
 * under way that it could wait for. Blocking. */
typedef bool store_done_fn(struct store *s, void *ctx);
MUST_CHECK int store_wait(struct store *s, store_done_fn *is_done, void *ctx);
/* Waits for the cnt requests that were submitted with this ctx. Nothing else advances meanwhile. */
void store_await_batch(struct store *s, const void *ctx, unsigned cnt);
/* Calls the function for each item of an array, in parallel if there are many. Blocking. */
void store_call_each(struct store *s, void (*call)(struct disk *d, void *item), void *items,
		     size_t item_len, size_t cnt);

struct blocking_scope {
	struct disk *disk;
	bool nowait;
};

static inline void blocking_scope_end(const struct blocking_scope *b)
{
	b->disk->nowait = b->nowait;
}

/* Reads wait for the disk until the end of the enclosing block. */
#define STORE_MAY_BLOCK(s)                                                                         \
	[[gnu::cleanup(blocking_scope_end)]] const struct blocking_scope scope_ = {                \
		(s)->disk, (s)->disk->nowait                                                       \
	};                                                                                         \
	(s)->disk->nowait = false

/* What an open says where there is no file: what stands there instead is not the store's. */
static inline bool store_is_missing(int err)
{
	return err == -ENOENT || disk_is_no_file(err);
}

/* files.c */
/* store_read_file(), store_write_file() and store_stand_by() for helper threads. */
MUST_CHECK int files_read(struct disk *d, const char *path, struct buf *b);
MUST_CHECK int files_write(struct disk *d, const char *path, const void *data, size_t len);
/* Neither atomic nor durable. */
MUST_CHECK int files_write_unsynced(struct disk *d, const char *path, const void *data, size_t len);
MUST_CHECK int files_stand_by(struct disk *d, const char *path, const void *data, size_t len);
void store_hex(const uint8_t id[16], char ret[33]);
MUST_CHECK int store_read_meta(struct store *s, bool *ret_found, struct store_open_report *rep);
MUST_CHECK int store_write_meta(struct store *s);
/* Raises the directory's version before the first batch of a newer form, which an older
 * release would truncate as a torn write. Only that first call blocks. */
MUST_CHECK int store_require_version(struct store *s, unsigned version);
/* At a start: it is not there any more, once the directory is synced; its room on the disk is. */
MUST_CHECK int store_put_marker_by(struct store *s);
MUST_CHECK int store_write_marker(struct store *s);
/* Whether the clean-shutdown marker is there, and its text. */
MUST_CHECK int store_read_marker(struct store *s, bool *ret_found, struct buf *ret);
/* Whether it is, to the byte, what that life would have left. */
bool store_marker_fits(const struct buf *marker, uint64_t incarnation, const uint8_t boot_id[16]);
bool store_is_partition_dir(const char *name, uint32_t *ret_partition);
/* 1: the data directory has directories of partitions; 0: none. */
MUST_CHECK int store_has_partitions(struct store *s);
/* Renames the directory if it belongs to something other than this partition, and sets *ret_moved.
 * Fails with -ESTALE if it must stay, and with -ENOENT if it has no ID and can be adopted. */
MUST_CHECK int store_claim_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
			       uint32_t partition, bool may_move, bool *ret_moved);
MUST_CHECK int store_put_partition_id(struct disk *d, const char *dir, const uint8_t id[16]);
/* The same where the file says something else: it is not synced, so a crash may leave a part. */
MUST_CHECK int store_mend_partition_id(struct store *s, const char *dir, const uint8_t id[16]);
/* The topic id of a directory: from the head of a segment, else from its own file. -ENOENT: it
 * has none. */
MUST_CHECK int store_get_partition_id(struct store *s, const char *dir, uint8_t ret[16]);
/* Like store_get_partition_id(). If a segment names its partition, that replaces *partition. */
MUST_CHECK int files_get_owner(struct disk *d, const char *dir, uint8_t ret[16],
			       uint32_t *partition);

/* What may be otherwise after a while, and harms nothing meanwhile: the slot vouches for what is
 * owed, and half a description is written over by the whole one. */
bool describes_later(int err);

/* opening.c */
/* Makes the partition's directory where the first append finds none. */
MUST_CHECK int store_part_make(struct store *s, struct plog *p);
/* Syncs what of the log is not stable, in place. Blocking. */
MUST_CHECK int store_plog_settle(struct disk *d, struct plog *p);

/* delete.c */
/* Takes the partition out of use and renames its directory. part may be NULL. */
int store_delete_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
		     uint32_t partition, struct part *part);

/* cleaning.c */
void clean_tick(struct store *s);
/* When clean_tick() wants to be called. */
int64_t clean_deadline(const struct store *s);
void clean_on_disk(struct store *s);
/* Begins with the log, whose segments below `end` are to be changed. Nothing else is under way. */
void clean_begin(struct store *s, struct part *part, int64_t end, enum clean_job job);
/* All that cleaning needs is stable. */
void clean_raised(struct store *s, struct part *part);
/* The partition is being deleted. */
void clean_deleted(struct store *s, struct part *part);
/* Ends, or takes back, what is begun. Blocking; no request is under way. */
MUST_CHECK int clean_stop(struct store *s);

/* packing.c */
/* A log with closed segments that are to be packed; *ret_end: the base offset behind them. */
struct part *packing_find(struct store *s, int64_t *ret_end);
MUST_CHECK int packing_new(struct plog *p, int64_t end, struct packing **ret);
/* Frees memory and closes descriptors; files stay as they are. Takes NULL. */
void packing_free(struct packing *k);
/* Goes on; *ret_req is to be done before the next step where *ret_has_req, and there is no next one
 * where *ret_end. -EAGAIN: see disk.h. */
MUST_CHECK int packing_step(struct store *s, struct packing *k, struct disk_req *ret_req,
			    bool *ret_has_req, bool *ret_end);
/* Removes what was begun. Blocking; no request is under way. */
MUST_CHECK int packing_forget(struct packing *k);
/* Counts what was done, and logs it. */
void packing_tell(const struct packing *k, struct store_stats *st);

/* repair.c */
/* Whether a segment is to be written anew; *ret_end: the base offset behind it. */
bool mending_find(struct plog *p, int64_t *ret_end);
/* -ENOENT: there is none any more. */
MUST_CHECK int mending_new(struct plog *p, struct mending **ret);
/* As those of packing.c. After an error where it is committed, -EIO says that what the disk has is
 * not known; after another one the same step is to be tried again later. */
void mending_free(struct mending *m);
MUST_CHECK int mending_step(struct store *s, struct mending *m, struct disk_req *ret_req,
			    bool *ret_has_req, bool *ret_end);
bool mending_is_committed(const struct mending *m);
/* The offset from which on another copy is to give records; -1: none now. */
int64_t mending_lacks(const struct mending *m);
/* No replica has those records. The next step fails. */
void mending_refuse(struct store *s, struct mending *m);
/* These two are called while mending_lacks() has an offset; see store_on_repair_source() and
 * store_on_purged(). The second returns whether it has canceled the rewrite. */
void mending_set_source(struct mending *m, uint32_t node);
bool mending_on_purged(struct store *s, struct mending *m, int64_t purged_end);
/* The records before this offset are not needed. */
void mending_skip(struct store *s, struct mending *m, int64_t offset);
/* Takes an export from there on. -EBADMSG, -ERANGE: it is none; errors of the disk. */
MUST_CHECK int mending_put(struct store *s, struct mending *m, const void *data, size_t len);
/* For a stop: ends what was begun, or removes it. Blocking; no request is under way. */
MUST_CHECK int mending_stop(struct mending *m);

/* scrubbing.c */
void scrub_tick(struct store *s);
/* When scrub_tick() wants to be called. */
int64_t scrub_deadline(const struct store *s);
void scrub_on_disk(struct store *s);
/* What is being read is left; no request is under way. */
void scrub_end(struct store *s);

/* sequences_log.c */
void sequences_path(const struct plog *p, char ret[SEGMENT_PATH_MAX]);
/* Decodes the result of reading the snapshot. *ret stays empty if the file is missing, corrupt or
 * ahead of the log. */
MUST_CHECK int sequences_take_file(const struct plog *p, int read_err, const struct buf *b,
				   struct sequences *ret);
/* Applies the batches from t->offset up to end. Returns -EINPROGRESS after bytes_max bytes of
 * batch metadata, and -EAGAIN as disk.h describes. */
MUST_CHECK int sequences_replay(struct store *s, struct plog *p, int64_t end, int64_t bytes_max,
				struct sequences *t);
/* Syncs the snapshots of new replicas, before a checkpoint makes their starts durable. Blocking. */
MUST_CHECK int sequences_settle(struct store *s);
/* Deletes the snapshot if it covers offsets past end, because other records will get those offsets.
 * Blocking. */
MUST_CHECK int sequences_cut(struct disk *d, const struct plog *p, int64_t end);

/* sequences_job.c */
/* A sync in place has finished. Starts the job if it is due, and ends R_SEQUENCES if it is not. */
void sequences_job_on_synced(struct store *s, struct part *part);
void sequences_job_on_disk(struct store *s);
void sequences_job_tick(struct store *s);
/* Whether the job is queued or running for this partition. */
bool sequences_job_has(const struct store *s, const struct part *part);
/* Ends the partition's job early, unless retention or compaction waits for it. */
void sequences_job_cancel(struct store *s, struct part *part);
/* No request may be in flight. */
void sequences_job_free(struct store *s);

/* retention.c */
/* Before anything is written: what the life before knew of the time. */
void steady_open(struct store *s);
/* At each tick; jump_ms: of the wall clock against the other one since the last. */
void steady_tick(struct store *s, int64_t jump_ms);
void steady_close(struct store *s);
void retention_tick(struct store *s);
int64_t retention_deadline(const struct store *s);
/* On a full disk, advances the trimming of a segment that exceeds retention.bytes. Returns false if
 * there is none. No cleaning may be in progress. */
bool retention_trim(struct store *s);
/* Starts the steps that raise the log's start, or that prepare a rewrite if the start stays. */
void raise_begin(struct store *s, struct part *part, int64_t offset, uint64_t pos);
/* A log's start was raised, over so many records and bytes. */
void retention_done(struct store *s, struct part *part, uint64_t records, uint64_t bytes);

/* Begins what was asked for, and tells of what is done. */
void asks_step(struct store *s);
void asks_free(struct store *s);

/* descriptors.c */
void idle_tick(struct store *s);
/* disk->relieve */
bool store_relieve(void *ctx);

/* upkeep.c */
void raise_step(struct store *s, struct part *part);
MUST_CHECK int space_check(struct store *s);
/* The same for a copy, which may take half of the reserve. */
MUST_CHECK int space_check_copy(struct store *s);

/* ---- copy.c ---- */

/* Starts the sync in place that an import waits for. Returns -EINPROGRESS. */
MUST_CHECK int store_defer_import(struct store *s, struct part *part);
/* Like store_forget_log(), for logs that are not open. Blocking. */
MUST_CHECK int store_forget_parts(struct store *s, store_part_fn *is_chosen, void *ctx);

#endif

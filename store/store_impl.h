/*
 * The inside of the store. struct store holds what is shared: the disk, the partitions (struct
 * part), the clock and the events. The journal, recovery and each background job own their state,
 * and their headers explain them. upkeep.c gives each its ticks and its completed requests.
 */
#ifndef TOPICFS_STORE_STORE_IMPL_H
#define TOPICFS_STORE_STORE_IMPL_H

#include "lib/base/table.h"
#include "store/jobs/allocation.h"
#include "store/jobs/cleaning.h"
#include "store/jobs/delete.h"
#include "store/jobs/descriptors.h"
#include "store/jobs/erasing.h"
#include "store/jobs/indexing.h"
#include "store/jobs/retention.h"
#include "store/jobs/scrubbing.h"
#include "store/jobs/sequences_job.h"
#include "store/jobs/steady.h"
#include "store/jobs/upkeep.h"
#include "store/journal/backlog.h"
#include "store/journal/checkpointing.h"
#include "store/journal/journaling.h"
#include "store/journal/spooling.h"
#include "store/journal/stall.h"
#include "store/journal/sync.h"
#include "store/log/damage.h"
#include "store/log/segment.h"
#include "store/recovery/recovery.h"
#include "store/store.h"

#include <errno.h>

/* Single plain lines are described at this age. */
#define STORE_DEBT_AGE_MS 5
/* Where that is not possible now, it is tried again after this time. */
#define STORE_DEBT_RETRY_MS 50
/* A partition is synced after this many bytes were copied out of compacted segments. */
#define STORE_CLEANED_BYTES (4U * MIB)
/* Partitions from which on a stop has the file system write out all of them at once. */
#define STORE_SYNC_ALL_PARTS 16U
/* The requests of one batch, for which the calling thread waits. Fewer items than the minimum are
 * not worth the helper threads. */
#define STORE_BATCH_MAX 64U
#define STORE_BATCH_MIN 8U
/* A step of the wall clock against the other one that is told. */
#define STORE_CLOCK_JUMP_MS 2000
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

#define NO_BLOCK UINT64_MAX

struct kept_part;
struct sequences;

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
	bool deleted;		   /* in store->deletion.gone: freed when nothing is on its way */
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
	struct list raise_link; /* in store->retention.raising */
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

	struct hash_table table;
	uint32_t part_cnt, plog_cnt;
	uint32_t unmade_cnt; /* of part_cnt; no checkpoint knows them */
	struct list parts;

	/* Truncations in the background (copy.c). */
	struct {
		unsigned unsynced_cnt; /* the parts with has_unsynced_cut */
		bool has_waiters;      /* the next completed request sends STORE_DRAINED */
		/* Counts of the erasures in the debts file and the removals of the spool. req is in
		 * flight if submitted > synced. */
		uint64_t erased, submitted, synced;
		struct disk_req req;
	} cuts;

	/* The parts. Each has a pointer back to the store. */
	struct journaling journal;
	struct checkpointing checkpoint;
	struct syncing sync;
	struct backlog backlog;
	struct spooling spooling;
	struct stall stall;
	struct store_recovery recovery;
	struct allocation allocation;
	struct cleaning clean;
	struct scrubbing scrub;
	struct snapshotting sequences;
	struct indexing indexing;
	struct descriptors descriptors;
	struct erasing erasure;
	struct deletion deletion;
	struct steady steady;
	struct retention retention;
	struct reserve reserve;
	struct describing describing;

	struct saving savings[STORE_SAVE_CNT];
	struct list notes, free_notes;
	unsigned reqs_under_way;

	int64_t now_ms, mono_ms, skew_ms; /* as of the last tick; skew_ms = now - mono */
	bool ticked;
	int64_t horizon_ms;		 /* store_set_horizon() */
	bool keeps_dropped, has_dropped; /* dropped.h */
	struct store_stats stats;
};

/* saving.c. Returns false if the request is of another kind. */
bool saving_on_disk(struct store *s, struct disk_req *req);

/* part_table.c */
struct part *store_part_find(const struct store *s, const uint8_t topic_id[16], uint32_t partition);
MUST_CHECK int store_part_get(struct store *s, const uint8_t topic_id[16], uint32_t partition,
			      struct part **ret);
/* Takes it out of the table; it stays in memory. */
void store_part_unlink(struct store *s, struct part *part);

/* store.c and events.c */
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

/* files.c, and store_claim_dir() of jobs/delete.c */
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
int64_t mending_needed_offset(const struct mending *m);
/* No replica has those records. The next step fails. */
void mending_refuse(struct store *s, struct mending *m);
/* These two are called while mending_needed_offset() has an offset; see store_on_repair_source()
 * and store_on_purged(). The second returns whether it has canceled the rewrite. */
void mending_set_source(struct mending *m, uint32_t node);
bool mending_on_purged(struct store *s, struct mending *m, int64_t purged_end);
/* The records before this offset are not needed. */
void mending_skip(struct store *s, struct mending *m, int64_t offset);
/* Takes an export from there on. -EBADMSG, -ERANGE: it is none; errors of the disk. */
MUST_CHECK int mending_put(struct store *s, struct mending *m, const void *data, size_t len);
/* For a stop: ends what was begun, or removes it. Blocking; no request is under way. */
MUST_CHECK int mending_stop(struct mending *m);

/* copy.c */
/* Starts the sync in place that an import waits for. Returns -EINPROGRESS. */
MUST_CHECK int store_defer_import(struct store *s, struct part *part);
/* Like store_forget_log(), for logs that are not open. Blocking. */
MUST_CHECK int store_forget_parts(struct store *s, store_part_fn *is_chosen, void *ctx);

#endif

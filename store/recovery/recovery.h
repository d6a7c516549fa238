/*
 * Recovers the data directory at startup, and each log when it is first needed (opening.c).
 *
 * After a clean shutdown, every log ends at its checkpoint entry. After a killed process, the page
 * cache is intact, and the store resumes from memory that outlived the process (kept.c). Any other
 * startup replays the journal before a log is opened, and takes these steps in order:
 *
 * 1. Replay the entries, and sync the segments.
 * 2. Write a checkpoint, which takes over the points that the journal had.
 * 3. Give the journal a new seed, which makes the old entries unreadable.
 * 4. Write a checkpoint with that seed, and remove the marker of a clean shutdown.
 *
 * Every step is idempotent, so a crash between two of them only repeats work.
 */
#ifndef TOPICFS_STORE_RECOVERY_RECOVERY_H
#define TOPICFS_STORE_RECOVERY_RECOVERY_H

#include "lib/base/sentence.h"
#include "store/journal/journal.h"
#include "store/store.h"

struct checkpoint_entry;
struct opening;
struct part;

struct store_recovery {
	struct store *store;
	bool was_clean, is_resumed;	  /* the previous process shut down, or was killed */
	bool had_checkpoint;		  /* a partition without an entry was therefore empty */
	int16_t debt_next[DEBT_SLOT_CNT]; /* links the old slots of a part from its debt_slot */
	struct list opening;		  /* the parts that helper threads recover */
	unsigned opening_cnt;
	char fault[SENTENCE_MAX]; /* for store_open_fault() */
	bool is_kept_full;	  /* the next process cannot resume */
	uint32_t kept_hint;	  /* no earlier entry of config.kept is free */
};

/* The steps of a startup. All are blocking. */
MUST_CHECK int store_lock(struct store *s, struct store_open_report *rep);
MUST_CHECK int store_recover(struct store *s, struct store_open_report *rep);
MUST_CHECK int store_open_debts(struct store *s, struct store_open_report *rep);
MUST_CHECK int store_replay(struct store *s, const uint8_t *ring, const struct journal_head *h,
			    struct store_open_report *rep);
/* Sets recover_dir of the parts with is_replayed. */
MUST_CHECK int store_find_recover_dirs(struct store *s);

/* Syncs the files past the entry's point and drops them from the cache, before they are trusted. */
MUST_CHECK int store_settle(struct disk *d, const char *dir, const struct checkpoint_entry *e);
/* Whether the last segment can be overwritten on a full disk. */
bool store_owns_tail(struct plog *p);
/* Gets the partition's slots from the previous process, newest first. The caller frees *ret. */
MUST_CHECK int store_debts_get(struct store_recovery *r, const struct part *part, struct debt **ret,
			       unsigned *ret_cnt);
void store_debts_give_back(struct store_recovery *r, struct part *part);
/* Returns false if the request is of another kind. */
bool store_opening_on_disk(struct store_recovery *r, struct disk_req *req);
/* Returns true if the partition is being opened. It is then deleted after that. */
bool store_opening_delete(struct part *part);
/* Whether a log is being recovered in this directory, including a log of a deleted topic. */
bool store_is_recovering(const struct store_recovery *r, const char *dir);
/* No helper thread may still use it. Accepts NULL. */
void store_opening_free(struct opening *o);

/* Makes the next process recover fully, until kept_ring() records the journal's current state. */
void kept_forget(struct store *s);
void kept_ring(struct store *s);
/* The next process must recover fully while a truncation is not durable. */
void kept_set_cut(struct store *s, struct part *part, bool is_unsynced);
/* Call these before and after each write of the journal. */
void kept_ring_write(struct store *s, uint64_t blocks);
void kept_ring_written(struct store *s);
/* Call these when a partition's durable point or first block changes, and when it is deleted. */
void kept_part(struct store *s, struct part *part);
void kept_leave(struct store *s, struct part *part);
/* Resumes from the previous process if possible. The checkpoint must be loaded. */
MUST_CHECK int kept_resume(struct store *s, bool *ret_goes_on);
/* Raises *floor and returns true if the partition is known to be durable at least up to there. */
bool kept_floor(const struct part *part, struct plog_point *floor);
/* Marks the segments of a resumed log past this entry as unsynced, and sets *ret if there are any.
 */
MUST_CHECK int kept_unsettle(struct plog *p, const struct checkpoint_entry *in_place, bool *ret);
/* Syncs the unopened logs that have bytes only in the journal. Blocking. */
MUST_CHECK int kept_settle(struct store *s);

#endif

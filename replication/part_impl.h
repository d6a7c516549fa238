/* Declarations that only the part*.c files share. */
#ifndef TOPICFS_REPLICATION_PART_IMPL_H
#define TOPICFS_REPLICATION_PART_IMPL_H

#include "replication/parts.h"
#include "store/log/plog.h"

/* part_payload.c: appends the records from index `skipped` on to the local log, and counts
 * their bytes. A compressed batch is expanded if it must be. */
MUST_CHECK int part_store_payload(struct be_partition *p, const struct part_payload *what,
				  uint32_t skipped, const struct plog_producer *producer,
				  struct plog_appended *ret);

uint8_t part_payload_codec(const struct part_payload *what);

/* A request that waits for its token to be completed. */
struct part_waiter {
	struct list link;
	struct completion *token;
};

/* A load that a cursor waits for. It can outlive the cursor. */
struct cursor_load {
	struct completion done;
	struct list link;	    /* all->cursor_loads */
	struct part_cursor *cursor; /* NULL if it was canceled */
};

static inline uint64_t read_since(const struct read_ctx *rc, const struct parts *all)
{
	return rc->since ?: all->round;
}

/* Makes a call of the store that reads, and has its result. The store takes the mode from its disk,
 * and blocks outside these calls. */
#define READ_STORE(rc, p, ...)                                                                     \
	({                                                                                         \
		struct read_ctx *rc_ = (rc);                                                       \
		struct disk *disk_ = (p)->topic->all->disk;                                        \
		disk_->nowait = !rc_->may_block;                                                   \
		const int result_ = (__VA_ARGS__);                                                 \
		disk_->nowait = false;                                                             \
		result_ == -EAGAIN ? read_misses(rc_, MISS_DISK) : result_;                        \
	})

static inline bool part_is_backlogged(const struct be_partition *p)
{
	return p->log && store_is_backlogged(p->topic->all->store, p->log);
}

/* The half of part_check() that tells whether the replicas can take records. */
MUST_CHECK int part_check_storage(struct be_partition *p, struct be_why *why);
/* Whether the records up to `end` must be synced before they count as PART_COMMITTED. It is
 * false for a replicated partition, whose leader decides. */
bool part_must_flush(const struct be_partition *p, int64_t end);
/* Like part_batch(), but may return batch.compressed instead of the records. */
MUST_CHECK enum read_verdict part_batch_stored(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, const struct batch **ret);
/* After part_batch() failed with PART_CORRUPT: finds where the corruption starts, where the log
 * resumes, and the intact parts of the batch in between. See plog_pass_damage(). */
MUST_CHECK enum read_verdict part_pass_damage(struct read_ctx *rc, struct be_partition *p,
					      int64_t offset, int64_t *ret_from, int64_t *ret_next,
					      const struct batch **ret);

/* The parts of part_end_is() and part_require_end(). */
bool part_has_ends(struct be_partition *p);
bool part_is_current(const struct be_partition *p);
bool part_is_offline(const struct be_partition *p);
MUST_CHECK int part_check_end(struct read_ctx *rc, struct be_partition *p);
/* Whether a write has returned before its records were visible. */
bool part_has_promises(const struct be_partition *p);

/* part_flush.c */
/* Call after an append to an unreplicated partition. See part_events.on_risen for is_late. */
void part_flush_on_appended(struct be_partition *p, bool is_late);
/* Starts or schedules the sync that the unsynced records require, if any. */
void part_flush_step(struct be_partition *p);
/* Somebody waits for the next sync, so it must not be delayed. */
void part_flush_hurry(struct be_partition *p);
/* Updates the end of the view, unless the partition is replicated or hidden. Its log is open. */
void part_update_end(struct be_partition *p);
/* Fails with a disk error. */
MUST_CHECK int part_flush_on_opened(struct be_partition *p);
void part_flush_on_config(struct be_partition *p);
void part_flush_free(struct be_partition *p);
void parts_flush_free(struct parts *all);

/* part_await.c */
void parts_init_awaits(struct parts *all);
void parts_free_awaits(struct parts *all);

/* part_dedup.c */
/* The part of an append that is already in the log. */
struct part_stored {
	uint32_t cnt; /* number of leading records; 0: none */
	struct part_appended at;
	int64_t end;	  /* the offset after them */
	bool is_restored; /* they precede the topic's restore, so part_once_verify() must follow */
	bool is_unknown;  /* a retry by key was not found, but may have been stored */
};
/*
 * Checks the sequence numbers of an append. On success the caller appends the records that are not
 * stored yet, and then calls part_once_put(). Fails with -EAGAIN while the sequence table is
 * loading, with APPEND_OVERTAKING if an earlier append of the sender must come first, and as
 * ORIGIN_IDEMPOTENT does. May block.
 */
MUST_CHECK enum append_verdict part_once_check(struct be_partition *p, const struct append_head *h,
					       struct part_stored *ret, struct be_why *why);
/* Clears *stored if its records only have the same sequence numbers as these. May block. */
MUST_CHECK int part_once_verify(struct be_partition *p, const struct append_head *h,
				const struct part_payload *what, struct part_stored *stored);
/* The producer fields for the batch that holds the rest of the append. */
struct plog_producer part_once_producer(const struct append_head *h,
					const struct part_stored *stored);
/* Records the batch that was just appended. len is its size in bytes, if it consists of lines. */
void part_once_put(struct be_partition *p, const struct append_head *h,
		   const struct part_stored *stored, size_t len);
/* Whether the leader may delete the records before this offset now. A commit whose records and
 * sender are both gone would append them again. May block. */
bool part_once_allows_trim(struct be_partition *p, int64_t offset);
/* Drops the sequence table, because the log was replaced or another leader may append to it. */
void part_once_forget(struct be_partition *p);

/* Call before a truncation; see plog.visible_end. */
static inline void part_note_visible(struct be_partition *p)
{
	p->was_truncated = true;
	p->log->visible_end = MAX(p->log->visible_end, part_view(p)->end);
}

/* The sender that stands for an idempotent producer in the topic's current life. */
int64_t part_once_sender(const struct be_topic *t, int64_t sender);

/* Adds a token to a list of waiters. Returns -EINPROGRESS, or 0 if out of memory. */
int waiter_put(struct list *waiters, struct completion *token);
/* Frees the waiters without completing them. The list must not be used afterwards. */
void waiters_free(struct list *waiters);

#endif

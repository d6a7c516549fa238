/*
 * Reads a partition by key, and wakes the readers of a key. The calls see the partition's view, as
 * those of part.h do, whether the log is local or on another broker. The partition must be open.
 *
 * After PART_MISSED, call part_fetch(), and not part_defer(). It waits for the disk, for another
 * broker or for an index that is being built. -EOPNOTSUPP means that key.index is off, or that the
 * records are only in an object store. part_error() has the message.
 */
#ifndef TOPICFS_REPLICATION_PART_KEYS_H
#define TOPICFS_REPLICATION_PART_KEYS_H

#include "replication/part.h"
#include "store/log/keys/plog_keys.h"

/* The longest key or prefix that can be asked for. A longer one fails with -ENAMETOOLONG. */
#define PART_KEY_LEN_MAX KEY_NAME_PLAIN_MAX
/* The most records that one part_key_back() passes, which bounds its work. */
#define PART_KEY_BACK_MAX 1024

/*
 * Like part_batch(): gets the key's first record at or after `offset`, as a batch of one record.
 *
 * PART_AT_END sets *ret_end, and proves that [offset, *ret_end) has no such record. That is the end
 * of the view at some time since the request began (read_ctx.since). A remote view may have risen
 * since then, and a reader that tried to catch up with it might never finish.
 */
MUST_CHECK enum read_verdict part_key_batch(struct read_ctx *rc, struct be_partition *p,
					    struct record_key key, int64_t offset,
					    const struct batch **ret, int64_t *ret_end);
/* Gets the key's newest record, which may be a tombstone. PART_AT_END if there is none. */
MUST_CHECK enum read_verdict part_key_last(struct read_ctx *rc, struct be_partition *p,
					   struct record_key key, const struct batch **ret);
/* Finds the first of the key's last n records before `offset`. *ret_cnt is how many of them exist.
 * If none does, *ret_offset is where the search began. For the newest records pass INT64_MAX, which
 * unlike the end of the view is the same when the request is retried. */
MUST_CHECK enum read_verdict part_key_back(struct read_ctx *rc, struct be_partition *p,
					   struct record_key key, int64_t offset, int64_t n,
					   int64_t *ret_offset, int64_t *ret_cnt);

/*
 * Gets the first key after l->after that has l->prefix and whose newest record before l->end is a
 * value. PART_AT_END if there is none. The caller continues with the item's name as l->after, on
 * any broker, and merges partitions with record_key_compare(). The item is borrowed until the next
 * read of any partition.
 *
 * To bound its work among deleted keys, the call may return an item without has_value. The caller
 * merges it like any other and continues after it, but does not show it.
 *
 * A key that has a value throughout a listing appears exactly once. Its record is at or after
 * l->end only if compaction may have removed the earlier ones; see plog_key_list().
 */
MUST_CHECK enum read_verdict part_key_list(struct read_ctx *rc, struct be_partition *p,
					   const struct key_listing *l, struct key_item *ret);
/* Like part_key_batch(), for all keys with a prefix. It reads the log from `offset` on, and fails
 * with PART_UNFINISHED after a slice of work without a match. Call it again from *ret_end. It fails
 * with PART_DELETED also if compaction may have removed a tombstone at or after `offset`. */
MUST_CHECK enum read_verdict part_prefix_batch(struct read_ctx *rc, struct be_partition *p,
					       struct record_key prefix, int64_t offset,
					       const struct batch **ret, int64_t *ret_end);

/* Call this before a part_append() by key, while the request can still be retried. Returns 0 or
 * -EAGAIN. part_append() itself never returns -EAGAIN. On a standalone broker it would block on
 * the disk, fail with -EBUSY while the index is built, and report a conflict before its sync. */
MUST_CHECK int part_key_prepare(struct read_ctx *rc, struct be_partition *p, struct record_key key,
				int64_t expected_off);

/* The pending erasures, whose records all reads hide (part_erase.h), or NULL. Borrowed. */
const struct erased_keys *part_erasures(const struct be_partition *p);

/* A reader's interest in one key or prefix. Zero-initialize it, and set `fire`. */
struct part_key_watch {
	/* The reader must look again: the view has a new record of the key, or the partition was
	 * truncated, deleted or the like. The callback must not read, watch or unwatch. */
	void (*fire)(struct part_key_watch *w);

	/* Private; see part_key_watch.c. */
	struct key_watches *set;
	struct table_link by_hash;
	struct list link, due;
	uint64_t hash;
	int prefix_len; /* -1 for a key */
	int64_t clear_start, clear_end, hit_end;
};

/* The caller must hold a reference to the topic until part_key_unwatch(). Fails with -ENOMEM. */
MUST_CHECK int part_key_watch(struct be_partition *p, struct record_key key,
			      struct part_key_watch *w);
/* The same for the readers of part_prefix_batch(). */
MUST_CHECK int part_prefix_watch(struct be_partition *p, struct record_key prefix,
				 struct part_key_watch *w);
/* This and the next three calls accept a watch that has not been started. */
void part_key_unwatch(struct part_key_watch *w);
/* Reports that part_key_batch() at `offset` has just returned PART_AT_END and `end`. The watch
 * fires after this call if the key has or gets a record at or after `end`. */
void part_key_drained(struct part_key_watch *w, int64_t offset, int64_t end);
/* Returns the offset at which a reader at `offset` continues, because the key is known to have no
 * record in between. A truncation can lower the result, so ask again before each lookup. */
int64_t part_key_skip(struct part_key_watch *w, int64_t offset);
/* Whether the key is known to have no record from `offset` to the end of the view. */
bool part_key_is_quiet(struct part_key_watch *w, int64_t offset);

/* The broker calls these for part_events.on_risen, and after it has changed or deleted a topic. */
void part_keys_on_change(struct be_partition *p);
void part_keys_on_topic(struct be_topic *t);

#endif

/*
 * The store: one data directory with all its partitions, their recovery, fsync, the journal,
 * checkpoints, retention and the disk reserve. No system calls: everything goes through disk.h, and
 * time is an argument. It is driven by one thread:
 *
 *   store_open()            at start-up; blocks; recovers
 *   store_append_*()        at once, into the page cache
 *   store_fsync()           asks; the answer comes later as an event
 *   store_on_disk(req)      whenever disk_reap() gave a request whose owner is STORE_OWNER
 *   store_tick(now)         when store_deadline() has come
 *   store_next_event()      what happened, until it says no more
 *   store_close()           clean shutdown; blocks
 *
 * The data directory:
 *
 *   journal                 redo ring, and the lock (flock on its descriptor) that keeps others out
 *   checkpoint              two slots: log starts and recovery points of all partitions
 *   debts                   mapped slots of what is owed (debt.h)
 *   spool                   recent small appends, while the store is busy (disk/spool.h)
 *   meta.properties         Kafka's file: version, cluster.id, directory.id (base64url)
 *   clean-shutdown          marker: incarnation, boot id; its removal is synced before appends
 *   TOPIC-PARTITION/        segments, partition.metadata (topic id)
 *   TOPIC-PARTITION.ID.gone/ being deleted
 *   __cluster_metadata-0/   the metadata log, a partition like others, with snapshots beside
 *
 * Anything else there is left alone and noted in the log.
 */
#ifndef TOPICFS_STORE_STORE_H
#define TOPICFS_STORE_STORE_H

#include "lib/disk/disk.h"
#include "lib/record/batch.h"
#include "lib/record/compressed.h"
#include "store/log/plog_config.h"

/* See store/log/plog.h, which most users of the store do not need. */
struct plog;
struct plog_appended;
struct plog_mirrored;
struct plog_producer;

#define STORE_OWNER 1U /* disk_req.owner of the store's own requests */
/* The newest version. A directory has version 1 until a batch needs more (lib/record/format.h). */
#define STORE_FORMAT_VERSION 3
/* The age at which the store syncs records in the background. */
#define STORE_UNSYNCED_MS 30000

struct store_config {
	uint64_t journal_bytes;	    /* journal.bytes, 0: none */
	bool refuse_direct;	    /* as if O_DIRECT were refused */
	double reserve_fraction;    /* disk.reserve.percent / 100 */
	uint64_t reserve_bytes;	    /* disk.reserve.bytes: at least that much */
	int64_t retention_check_ms; /* log.retention.check.interval.ms */
	uint64_t dirty_bytes_max;   /* from here on unsynced bytes are written out */
	uint64_t backlog_bytes_max; /* see store_is_backlogged(); 0: no limit */
	int64_t clean_check_ms;	    /* how often compacted logs are looked at; 0: 15 s */
	uint64_t clean_map_bytes;   /* memory for the keys of one; 0: 24 MiB */
	int64_t stall_ms;	    /* a longer sync is a stall (stall.c); 0: none is */
	int64_t scrub_ms;	    /* log.scrub.interval.ms; 0: never */
	/* Of a log that is kept on several brokers a segment is cleaned no sooner after it was
	 * closed: until then whoever wrote may repeat it, and must find it. */
	int64_t clean_copies_ms;
	int64_t producer_expiration_ms; /* producer.id.expiration.ms; 0: never */
	/* Memory of kept_len bytes that outlives this process, but not the machine's stop; zeros at
	 * first. With it the next process goes on where this one is killed, and has nothing to sync
	 * before. NULL: there is none. */
	struct store_kept *kept;
	size_t kept_len;
};

/* What so much memory must hold at least, with so many partitions. */
size_t store_kept_len(uint32_t part_cnt);

/* Known to nobody but the store. */
struct store;

struct store_open_report {
	bool clean;		   /* the marker was there */
	bool fresh;		   /* the directory was empty: ids were made now */
	bool goes_on;		   /* where the process before was killed: nothing is lost */
	bool is_remounted;	   /* the previous run had another store_boot_id() */
	uint64_t put_back_entries; /* of the journal */
	uint64_t put_back_bytes;
	uint64_t cut_bytes, described_records; /* sums over partitions, as they are opened */
	uint32_t damaged;		       /* faults found */
	uint8_t cluster_id[16], directory_id[16];
	char sentence[512]; /* why it failed, or "" */
};

/*
 * Opens the directory behind d: takes the lock, checks the format version, reads the journal, puts
 * back, syncs, begins the ring anew. Partitions are not opened yet. -EBUSY: in use.
 * -EPROTONOSUPPORT: of a newer version (left untouched). ret->sentence says more for every error.
 * Blocking. now_ms: CLOCK_REALTIME. The caller owns *ret_store and ends it with store_close() or
 * store_free().
 */
MUST_CHECK int store_open(struct disk *d, const struct store_config *config, int64_t now_ms,
			  struct store **ret_store, struct store_open_report *ret);
/*
 * Clean shutdown: describes what is owed, flushes indexes, syncs everything in place, writes
 * checkpoint and marker. Blocking. The store is freed in any case; an error says that the next
 * start will recover.
 */
MUST_CHECK int store_close(struct store *s);
/* Frees without a word to the disk (for tests of crashes, and after a failed open). Takes NULL. */
void store_free(struct store *s);

/*
 * The log of a partition, opened (and recovered) at the first call for it, blocking then. topic is
 * used for the directory's name. Made where it is missing, if create. -ENOENT; -ESTALE: the
 * directory holds another topic's id; -EIO with a sentence in *ret_plog's fault where something
 * below the floor is damaged (the plog is given all the same, for what is readable; on every other
 * error *ret_plog is untouched); others of plog_open(). The store owns the plog; it stays until
 * store_delete() or the end.
 */
MUST_CHECK int store_plog(struct store *s, const char *topic, const uint8_t topic_id[16],
			  uint32_t partition, const struct plog_config *config, bool create,
			  struct plog **ret_plog);
/*
 * The same (with create), but where the log has to be recovered a helper thread does it:
 * -EINPROGRESS, and an event STORE_OPENED with this token follows, once. -ESTALE there: it was
 * deleted meanwhile. -EAGAIN: enough of them are under way, or one of a deleted topic of that name;
 * ask again after the next event of that kind.
 */
MUST_CHECK int store_plog_begin(struct store *s, const char *topic, const uint8_t topic_id[16],
				uint32_t partition, const struct plog_config *config,
				uint64_t token, struct plog **ret_plog);
/* What the last of those that failed had met: a sentence with file and position; "": not known. */
const char *store_open_fault(const struct store *s);
/* The plog where it is open already, else NULL. */
struct plog *store_plog_opened(struct store *s, const uint8_t topic_id[16], uint32_t partition);
/* Whether the last stop was clean and had the partition open: its files end where the checkpoint
 * says. One that was not opened between a crash and a clean stop is recovered later. */
bool store_was_closed(struct store *s, const uint8_t topic_id[16], uint32_t partition);
/* Whether the store has data (a directory) for this partition. An error: it cannot be told. */
MUST_CHECK int store_has(struct store *s, const char *topic, const uint8_t topic_id[16],
			 uint32_t partition, bool *ret);
/* Whether it must have: the checkpoint tells of records. */
bool store_expects(const struct store *s, const uint8_t topic_id[16], uint32_t partition);
/*
 * Where the log of a partition that is not open begins and ends, as opening it would find it
 * (damage aside). False: that cannot be told without opening it. After a clean stop it can be told
 * of all; after another one of those to which nothing was appended since they were synced.
 */
MUST_CHECK bool store_ends(struct store *s, const char *topic, const uint8_t topic_id[16],
			   uint32_t partition, int64_t *ret_start, int64_t *ret_end);

/*
 * Appends: plog_append_*() behind the disk reserve (-ENOSPC before anything is touched) and with
 * the bookkeeping of debts and dirty bytes.
 */
MUST_CHECK int store_append_lines(struct store *s, struct plog *p, int64_t now_ms,
				  const struct iovec *iov, int iov_cnt, size_t len, uint32_t cnt,
				  const struct plog_producer *producer, bool late,
				  struct plog_appended *ret);
MUST_CHECK int store_append_compressed(struct store *s, struct plog *p, int64_t now_ms,
				       const struct compressed *batch,
				       const struct plog_producer *producer,
				       struct plog_appended *ret);
MUST_CHECK int store_append_mirrored(struct store *s, struct plog *p, int64_t now_ms,
				     const struct plog_mirrored *m);
MUST_CHECK int store_append_records(struct store *s, struct plog *p, int64_t now_ms,
				    const struct record *recs, uint32_t cnt,
				    const struct plog_producer *producer,
				    struct plog_appended *ret);
/* The broker's own records: the same past the disk reserve, which is kept for them. */
MUST_CHECK int store_append_internal(struct store *s, struct plog *p, int64_t now_ms,
				     const struct record *recs, uint32_t cnt,
				     const struct plog_producer *producer,
				     struct plog_appended *ret);
/* See batch_cache_allow(). */
void store_allow_cache(struct store *s, uint64_t bytes);
/* Measures the free space again if recent appends may have reached the reserve. Call this between
 * requests, so that a write to several partitions is not rejected halfway. */
void store_update_space(struct store *s);
/* -ENOSPC where the reserve is reached, else 0. For checking before a write that touches several
 * partitions. */
MUST_CHECK int store_check_space(struct store *s);
/* The same when so many bytes more are written. */
MUST_CHECK int store_check_room(struct store *s, uint64_t bytes);

/*
 * Makes everything that p holds now stable. 0: it is already. -EINPROGRESS: an event STORE_SYNCED
 * with this token follows, once. All that wait while one write of the journal is under way go with
 * the next.
 */
MUST_CHECK int store_fsync(struct store *s, struct plog *p, int64_t now_ms, uint64_t token);
/* The same for several partitions at once is the caller's: one token each. */

/* Has all of the log stable in place, and its name. Blocking. */
MUST_CHECK int store_settle_log(struct store *s, struct plog *p);

/* Where a log is to begin: pos is that of the record at offset. */
struct store_start {
	struct plog *log;
	int64_t offset;
	uint64_t pos;
};
/* Raises the starts of some logs, durably; what lies wholly below is removed. -EINPROGRESS: an
 * event STORE_SYNCED with this token follows, once, when all have been raised. */
MUST_CHECK int store_raise_starts(struct store *s, const struct store_start *starts, unsigned cnt,
				  uint64_t token);

enum store_event_kind {
	STORE_NONE,
	STORE_SYNCED,	    /* token; err -ESTALE: the partition was deleted meanwhile */
	STORE_FAILED,	    /* a sync or journal write failed: stop the process; sentence */
	STORE_START_RAISED, /* plog's start has risen; plog is NULL if it is deleted by now */
	STORE_SPACE,	    /* the reserve was reached, or is free again: sentence */
	STORE_CLOCK,	    /* the clock jumped: sentence */
	STORE_DAMAGED,	    /* a file of the data directory: file, sentence */
	STORE_STALL,	    /* a stall has begun (err) or ended: sentence */
	STORE_DRAINED,	    /* a log may no longer be backlogged */
	STORE_OPENED,	    /* token; plog and err as store_plog() gives them; sentence */
	STORE_KEYS_READY,   /* lookups in plog that failed with -EBUSY can be repeated */
};

struct store_event {
	enum store_event_kind kind;
	uint64_t token;
	struct plog *plog;
	const char *file;
	char sentence[256];
	int err;
};

/*
 * Whether the log's writers should wait for STORE_DRAINED. A log's *backlog* is what has been
 * appended and not yet written to the device. The kernel limits the sum by pausing any thread that
 * writes, which would stop all clients. A log is backlogged if it has more than remains of
 * backlog_bytes_max, so the heaviest writers wait first and always leave room for lighter ones.
 */
bool store_is_backlogged(struct store *s, struct plog *p);
/* Whether an append would block on the log's preallocation. STORE_DRAINED follows. Accepts NULL. */
bool store_is_allocating(struct store *s, const struct plog *p);
/* If this is false, both are false for every log. */
bool store_has_backlog(const struct store *s);
/* Whether a sync or a durable write has been in flight for store_config.stall_ms. */
bool store_is_stalled(const struct store *s);

/* One save of each kind can be in flight. A vote is followed by store_stand_by(). */
enum store_save { STORE_SAVE_VOTE, STORE_SAVE_SNAPSHOT, STORE_SAVE_CNT };
/* Starts store_write_file() on a helper thread. It takes the buffer, even on failure. STORE_SYNCED
 * follows unless the token is 0 or memory is short. */
MUST_CHECK int store_save_begin(struct store *s, enum store_save which, const char *path,
				struct buf *data, uint64_t token);
/* -EINPROGRESS, or the result of the last save. */
MUST_CHECK int store_save_result(const struct store *s, enum store_save which);

/* Whether nothing of it is under way on the disk, where a process cannot end before. */
bool store_is_idle(const struct store *s);
/* Whether there is an event. */
bool store_has_event(const struct store *s);
/* The next event, in order; kind STORE_NONE: no more for now. */
void store_next_event(struct store *s, struct store_event *ret);
/* A finished request whose owner is STORE_OWNER. */
void store_on_disk(struct store *s, struct disk_req *req);
/* What is due by now: describing, background sync, checkpoint, retention, cleaning, reserve.
 * mono_ms is a clock that does not jump (for intervals); now_ms the wall clock. */
void store_tick(struct store *s, int64_t now_ms, int64_t mono_ms);
/* Changes clean_check_ms and clean_map_bytes. A compaction in progress keeps its memory. */
void store_set_cleaning(struct store *s, int64_t interval_ms, uint64_t map_bytes);
/* When store_tick() wants to be called next, on the clock of mono_ms. */
int64_t store_deadline(const struct store *s);
/* The time by which things expire, from the first tick on: the wall clock, except that a jump
 * forward counts only after an hour without another. */
int64_t store_steady_ms(const struct store *s);

/* The wall clocks of the other brokers, each as its difference from mono_ms. */
struct store_clocks {
	enum { CLOCKS_NONE, CLOCKS_AWAITED, CLOCKS_KNOWN } state;
	int64_t low_skew_ms, high_skew_ms; /* their lower and upper median */
};

/* Nothing expires by a later time than the upper median, or while the clocks are awaited. */
void store_set_clocks(struct store *s, const struct store_clocks *others);
/* The senders of brokers age only up to this time of store_steady_ms(). At first it is INT64_MAX.
 */
void store_set_horizon(struct store *s, int64_t horizon_ms);
/* The time to record in anything that expires: now_ms, unless the wall clock is known to be behind.
 */
int64_t store_stamp_ms(const struct store *s, int64_t now_ms, int64_t mono_ms);
/* How far the wall clock was known to be ahead at the last tick. Negative: it was behind. */
int64_t store_clock_error_ms(const struct store *s);
/* After a batch of requests has been handled, before the loop sleeps or goes on: starts the journal
 * write for all that wait. Cheap where nothing waits. */
void store_kick(struct store *s);

/*
 * Deletes a topic's partition: its directory is renamed to "….gone" at once (and that synced in the
 * background), then removed. Referred segments stay readable by those who hold them until released;
 * the plog itself is freed when its last ref is gone. No-op where there is none.
 */
MUST_CHECK int store_delete(struct store *s, const char *topic, const uint8_t topic_id[16],
			    uint32_t partition);
/* Deletes all partitions of a topic, and logs failures. Only a few directories are renamed at once.
 * The rest follow in later ticks, when a new topic needs their names, or in the next sweep. */
void store_delete_topic(struct store *s, const char *topic, const uint8_t topic_id[16],
			uint32_t partition_cnt);
/* Makes a later store_delete() rename the directory to "….stray" and keep it. Returns whether the
 * directory exists. */
bool store_spare(struct store *s, const char *topic, const uint8_t topic_id[16],
		 uint32_t partition);

struct store_sweeper {
	void *ctx;
	/* Whether this broker hosts the partition. */
	bool (*is_known)(void *ctx, const uint8_t topic_id[16], uint32_t partition);
	/* The ID of the topic that has this name now; false: there is none. */
	bool (*is_named)(void *ctx, const char *topic, uint8_t ret_id[16]);
	/* Whether there is a durable record that a partition which is not known was deleted, and
	 * that its topic had this name. */
	bool (*is_deleted)(void *ctx, const char *topic, const uint8_t topic_id[16],
			   uint32_t partition);
	void (*on_unknown)(void *ctx, const char *dir);
};

/*
 * Call at startup, after the metadata was replayed. Removes the directories of deleted partitions,
 * and reports those that are neither known nor deleted. Such a directory stays as it is, until a
 * partition needs its name. It is then renamed to "….stray". The directory of a log that is open or
 * being opened is left to store_delete().
 */
MUST_CHECK int store_sweep(struct store *s, const struct store_sweeper *sweeper);

/* Puts every append so far into its segment file, where another program can read it. */
MUST_CHECK int store_flush_appends(struct store *s);
/* Limits the size of `spool` from the next busy period. */
void store_limit_spool(struct store *s, uint64_t bytes);
/* The memory that is mapped for spooled appends now. */
size_t store_spool_bytes(const struct store *s);

/* The limits and counters of the key indexes (store/log/keys/key_index.h). */
struct key_pool *store_key_pool(struct store *s);
/* If the last tick has spent much time on them, their work pauses until mono_ms. */
void store_rest_indexing(struct store *s, int64_t mono_ms);

/* If the last tick worked on a compaction, pauses it until at least mono_ms. */
void store_rest_cleaning(struct store *s, int64_t mono_ms);

struct store_stats {
	uint64_t journal_bytes, journal_used, journal_writes;
	uint64_t syncs_in_place, checkpoints;
	uint64_t backlog_waits;
	uint64_t total_bytes, free_bytes, reserve_bytes; /* of the file system */
	uint64_t total_inodes, free_inodes;
	uint64_t put_back_bytes, cut_bytes, described_records, damaged;
	uint64_t segments_deleted, bytes_deleted;
	uint64_t segments_cleaned, bytes_cleaned; /* written anew; what that saved */
	uint64_t segments_packed, bytes_packed;	  /* compressed; what that saved */
	uint64_t bytes_scrubbed;		  /* of closed segments, read again */
	uint64_t dirty_bytes; /* of compacted logs: what waits to be cleaned, at the last look */
	uint32_t plogs;
	bool full;
};
void store_stats(const struct store *s, struct store_stats *ret);
const uint8_t *store_cluster_id(const struct store *s);
const uint8_t *store_directory_id(const struct store *s);
unsigned store_format_version(const struct store *s);
/* Rises with every opening. */
uint64_t store_incarnation(const struct store *s);
/* Of this start of the machine. */
/* The machine's boot ID, with disk_mount_id() XORed into its second half. */
const uint8_t *store_boot_id(const struct store *s);
/* Whether the unsynced writes of a run with this store_boot_id() are proven to have survived. */
bool store_has_cache_of(const struct store *s, const uint8_t id[16]);
/* Whether the start of a log is being raised: records are removed when a request has finished. */
bool store_is_raising(const struct store *s);
/* The metadata log's snapshots and other small files are written whole: NAME.new, synced, renamed,
 * directory synced. Blocking. */
MUST_CHECK int store_write_file(struct store *s, const char *path, const void *data, size_t len);
/* The next time it needs no room on the disk for as many bytes. Without room now nothing happens.
 */
MUST_CHECK int store_stand_by(struct store *s, const char *path, const void *data, size_t len);
/* No file that is read whole is longer: a checkpoint of five million partitions is not. */
#define STORE_FILE_MAX (1024U * MIB)
/* Reads a whole small file into b. -ENOENT, -EIO (also where it is longer than STORE_FILE_MAX,
 * which is logged), -ENOMEM. Blocking. */
MUST_CHECK int store_read_file(struct store *s, const char *path, struct buf *b);
/* The same for a snapshot of the metadata, which may have any size. */
MUST_CHECK int store_read_snapshot(struct store *s, const char *path, struct buf *b);

/*
 * The metadata log's snapshots, INDEX-TERM.checkpoint (20 and 10 digits) in p's directory: the
 * numbers of the newest one whose index is below `below` (-ENOENT: none), the removal of those that
 * a stop left unfinished, and of those below index. Blocking.
 */
MUST_CHECK int store_last_snapshot(struct store *s, struct plog *p, uint64_t below,
				   uint64_t *ret_index, uint64_t *ret_term);
MUST_CHECK int store_drop_unfinished(struct store *s, struct plog *p);
MUST_CHECK int store_drop_snapshots(struct store *s, struct plog *p, uint64_t index);
/* Raises p's log start, in the background: made durable, then what lies wholly below is removed.
 * For the metadata log, whose snapshot stands in for what goes. No-op while an earlier one is under
 * way. */
MUST_CHECK int store_raise_start(struct store *s, struct plog *p, int64_t offset, uint64_t pos);

#endif

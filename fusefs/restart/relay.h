/*
 * The *relay* is the state that a broker process passes to the next one on the same mount
 * (docs/internals/decisions/relay.md). It is shared memory that the supervisor holds and the
 * serving process maps. That process may be killed at any instruction, so the memory is consistent
 * after each one:
 *
 *   - Records contain no pointers. A field that is written last marks a record as valid.
 *   - State that must change atomically has two slots. One store selects the current slot.
 *   - Stores are made in source order (relay_order()). A compiler barrier is enough, because the
 *     next process starts only after this one has exited.
 *
 * The next process replays each unanswered request, using these fields:
 *
 *   request   the buffer that requests are read into. Its `unique` is 0 if none is in progress.
 *             The kernel knows whether that request was answered.
 *   appends   the request's appends, each with the previous end of its partition, which shows
 *             whether the log has it.
 *   files     the open files, by the index in the kernel's file handle.
 *   parked    the requests that are waiting.
 *
 * Data that is too long for its record is stored in the same file, after the mapped region.
 */
#ifndef TOPICFS_FUSEFS_RELAY_H
#define TOPICFS_FUSEFS_RELAY_H

#include "fusefs/fs.h"
#include "lib/base/limits.h"
#include "lib/base/serials.h"

#include <stdatomic.h>

/* Increment this whenever the layout of the memory changes. */
#define RELAY_VERSION 3U
/* The same layout, on a mount with the option default_permissions. */
#define RELAY_VERSION_KERNEL_CHECKS 2U
#define RELAY_MAGIC 0x796c7274U
/* Space for one request, which session.c places so that its data is aligned. */
#define RELAY_REQUEST_LEN (2U * FUSE_WRITE_MAX + 4096U)
/* The inline capacity for an incomplete line and for a parked request's message. */
#define RELAY_LINE_LEN 320U
#define RELAY_MESSAGE_LEN 360U
#define RELAY_INIT_LEN 256U
/* The position of the held lines in the relay's file (relay_held.h). */
#define RELAY_HELD_POS (1ULL << 46)
/* The position of the key directories (keys/key_dir.h). */
#define RELAY_KEYS_POS (3ULL << 44)
/* The position of the transactional IDs that were looked up (relay_ids.h). */
#define RELAY_IDS_POS (RELAY_KEYS_POS + (1ULL << 43))
/* Space for the store's state of PARTITION_CNT_MAX partitions. */
#define RELAY_STORE_LEN (9U * MIB)
/* Space for the counters of TOPIC_CNT_MAX topics. */
#define RELAY_COUNTERS_LEN (8U * MIB)

/* An open file's incomplete line, and its state about rejected writes. */
struct relay_line {
	int32_t answer; /* the result of the write that saved this: 0 or a negative errno */
	int32_t tail_err;
	uint64_t tail_len;
	uint64_t left_cnt; /* for a conditional writer, which skips no lines: appended_cnt */
	uint32_t minds, again_cnt; /* this and the following fields mirror struct refused */
	int32_t err;
	struct write_marks marks;
	uint64_t len, begin_len, hash, begin_hash, refused_cnt, all_len;
	char tail[RELAY_LINE_LEN];
};

static_assert(offsetof(struct relay_line, len) == 40, "the layout of RELAY_VERSION");

/* The position of a reader that reads by bytes: struct bytes, with only its last run. */
struct relay_place {
	uint64_t stream_pos, plain_pos, end_plain;
	int64_t from, met_end;
	uint8_t from_kind, has_run, begun, streaming, resolved, stale_due, is_beyond, is_range;
};

struct relay_file {
	uint64_t fh;		       /* the kernel's file handle; 0: the record is free */
	uint64_t unique;	       /* the request id of the OPEN */
	uint64_t nodeid, topic, group; /* topic and group are serials; 0: none */
	uint64_t frontier, line_cnt;   /* as in struct handle, struct producer */
	uint64_t long_len;	       /* the most overflow memory that a slot has used */
	uint64_t poll_kh;
	struct view view;
	int32_t flags;
	uint32_t kind, mode, uid, gid;
	int32_t tid, tgid; /* the thread and process that opened it, if they were looked up */
	uint8_t is_polled, has_answers, place, is_allowed_by_rule;
	/* Bit 0 selects the current entry of `lines`. The other bits are the request id of the
	 * write that saved it, or are just nonzero after relay_put_bytes(). */
	uint64_t written;
	struct relay_line lines[2];
	struct relay_place places[2];
	char name[NODE_NAME_MAX + 1];
};

/* A name that was looked up. Opening an unknown node fails with ESTALE, and the kernel then repeats
 * the lookup only once. */
struct relay_node {
	uint64_t nodeid; /* 0: none */
	/* Serials; 0: none. A transaction's file uses at most one of them, so the other one holds
	 * the serial of the transactional ID, with RELAY_OF_TRANSACTION. */
	uint64_t topic, group;
	struct view view;
	uint32_t kind;
	char name[NODE_NAME_MAX + 1];
};
#define RELAY_OF_TRANSACTION (1ULL << 63)
/* More than the number of processes that can be between a lookup and its open. */
#define RELAY_NODE_CNT 1024U

struct relay_append {
	uint64_t topic; /* serial */
	uint32_t partition, cnt;
	int64_t end; /* the partition's end before it; INT64_MAX: it was not stored */
	struct {
		int64_t sender; /* 0: none */
		uint32_t sequence;
	} sent; /* set if the partition is replicated */
};

struct relay_parked {
	uint64_t unique; /* 0: free */
	int64_t since_ms;
	uint64_t len;
	/* Its first append to a replicated partition. Later ones are in the overflow area. */
	struct relay_append append;
	uint32_t append_cnt, chosen;
	_Alignas(8) uint8_t message[RELAY_MESSAGE_LEN];
};

enum relay_reload { RELAY_NO_RELOAD, RELAY_ASKED, RELAY_DONE, RELAY_REFUSED };

struct relay_memory {
	uint32_t magic, version;
	uint64_t len; /* the size of this struct in the process that created it */
	/* The supervisor's fields: a number that identifies what is served at which mount point,
	 * the count of processes that have started to serve, and whether the current one is
	 * serving. */
	uint64_t served;
	uint32_t lives, is_ready;
	enum relay_reload reload;
	/* The FUSE_INIT request, and the first broker process's reply. */
	uint32_t init_len, agreed_len;
	/* Rounds of the event loop, which show the supervisor that the broker is not hung. */
	_Atomic uint32_t round_cnt;
	_Alignas(8) uint8_t init[RELAY_INIT_LEN];
	_Alignas(8) uint8_t agreed[RELAY_INIT_LEN];
	int64_t born_ms;
	uint32_t node_gen, dir_gen;    /* the last generations that were assigned */
	uint32_t parked_top, file_top; /* slots from these indexes on were never used */
	struct serials_kept topics, groups;
	struct lock_kept locks;
	uint32_t node_next;   /* the next entry of `nodes` to overwrite */
	uint32_t counters_at; /* selects the current entry of `counters` */
	struct relay_node nodes[RELAY_NODE_CNT];
	uint32_t append_cnt;
	uint32_t chosen; /* the partition for records without keys, + 1 */
	struct relay_append appends[PARTITION_CNT_MAX];
	struct relay_parked parked[PARKED_CNT_MAX];
	struct relay_file files[HANDLE_CNT_MAX];
	_Alignas(4096) uint8_t request[RELAY_REQUEST_LEN];
	/* For the store of a single broker (see store_config). In a cluster, for the receipts. */
	_Alignas(4096) uint8_t store[RELAY_STORE_LEN];
	_Alignas(4096) uint8_t errors[ERRORS_LEN];		/* errors.h */
	_Alignas(4096) uint8_t counters[2][RELAY_COUNTERS_LEN]; /* two slots for `metrics` */
};

/* One process's private state for the relay. */
struct relay {
	struct relay_memory *m;
	int fd;
	int device;	  /* the /dev/fuse descriptor of an existing mount; -1: not mounted yet */
	uint64_t *unique; /* the current request's id, inside m->request; NULL: not known yet */
	uint32_t *free;	  /* owned; the free slots of m->parked */
	uint32_t free_cnt;
	uint32_t *answered; /* owned; answered slots, freed by relay_end_request() */
	uint32_t answered_cnt;
	/* Set while a request is replayed. again_idx and again_cnt then track its saved appends,
	 * and since_ms is when it was parked, or INT64_MAX if it never was. */
	bool is_again;
	struct buf scratch; /* owned; for building saved state */
	uint32_t again_idx, again_cnt;
	int64_t since_ms;
	/* Slots in m->parked, or UINT32_MAX. `place` belongs to the current request if it is
	 * parked. `handed` is reserved by relay_hand_over(). */
	uint32_t place, handed;
};

static inline void relay_order(void)
{
	atomic_signal_fence(memory_order_seq_cst);
}

/* relay_new() creates the memory for a new mount. relay_map() maps another process's memory and
 * takes ownership of fd. Both return 0 or an errno, which is -EPROTO for a different version. */
MUST_CHECK int relay_new(struct relay **ret);
MUST_CHECK int relay_map(int fd, struct relay **ret);
/* Frees only the private state. Accepts NULL. */
void relay_free(struct relay *r);
/* Call when a process starts to serve. Faults in the request buffer. If the kernel had to fault in
 * a page while copying a request to a process that is being killed, the client would get EIO. Fails
 * with -ENOMEM. */
MUST_CHECK int relay_begin(struct relay *r);

/* Maps the table of inotify watches, which follows the overflow areas and is initially zero.
 * Returns NULL on failure. */
void *relay_map_watches(struct relay *r, size_t len);

/* Returns whether the kernel checks permissions. That is `wanted` unless the mount exists. */
bool relay_settle_checks(struct relay *r, bool wanted);

/* Makes the mount save its state in r. Call before the first request. r may be NULL. */
void relay_take(struct fs *fs, struct relay *r);

/* Call once the topics are known and the open files are restored, before any request. */
void relay_keep_receipts(struct fs *fs);

/* The saved appends belong to the request in progress, so a parked request must become that request
 * before it runs again. The first function keeps the appends, and requires that no request is in
 * progress. The second one replaces a request that has been answered or parked. */
void relay_set_request(struct relay *r, const void *message, size_t len);
void relay_begin_retry(struct fs *fs, const void *message, size_t len);
/* Call when a request is finished. Clears it, along with the parked requests that it answered. */
void relay_end_request(struct relay *r);

/* ---- Appends ---- */

/* Call when a log has been opened; r may be NULL. Notes whether the log lacks an interrupted
 * append, before recovery adds other records, which the replay would take for its own. */
void relay_on_opened(struct relay *r, struct be_partition *p);
/* Like part_append(), but stores the records only once if the next process replays the request. */
MUST_CHECK int relay_append(struct fs *fs, struct be_partition *p, const struct part_payload *what,
			    const struct part_condition *condition, struct part_appended *ret,
			    struct be_why *why);
/* Like partition_next(), but a replayed request gets the same partition again. */
uint32_t relay_partition_next(struct fs *fs, struct be_topic *t, size_t len);

/* ---- Nodes and open files. relay_get_*() and relay_put_bytes() require a relay ---- */

void relay_put_node(struct fs *fs, uint64_t nodeid, const struct node *n);
/* Saves a file that the current request has opened. */
void relay_open(struct fs *fs, const struct handle *h, int flags);
void relay_close(struct fs *fs, const struct handle *h);
/* Saves the file's incomplete line and the result of the current write. Unless is_due is set, does
 * nothing if there is no state to save or clear. */
void relay_put_line(struct fs *fs, const struct handle *h, int answer, bool is_due);
/* Saves only handle.marks, and leaves the result of the last write as it is. */
void relay_put_marks(struct fs *fs, const struct handle *h);
/* Whether the write that is being replayed had already finished. If so, sets its result. */
bool relay_has_written(const struct fs *fs, const struct handle *h, int *ret_answer);
/* Restores the saved line, or the one before it if `before` is set, for replaying the write that
 * saved it. Fails with -ENOMEM or -EIO. */
MUST_CHECK int relay_get_line(struct relay *r, struct handle *h, bool before);
void relay_put_place(struct fs *fs, const struct handle *h, const struct relay_place *place);
/* Saves opaque state for an open file atomically, in the slots that lines use. relay_get_bytes()
 * fills an empty buffer with the last state saved, if there is one. */
void relay_put_bytes(struct fs *fs, const struct handle *h, const struct iovec *iov, int cnt);
MUST_CHECK int relay_get_bytes(struct relay *r, const struct handle *h, struct buf *out);
/* The contents of a new value, of up to MESSAGE_MAX_LIMIT bytes, which change in place. Such a
 * file's relay_put_bytes() are limited to RELAY_LINE_LEN. The first function needs no relay. */
MUST_CHECK int relay_put_contents(struct fs *fs, const struct handle *h, uint64_t pos,
				  const void *data, size_t len);
MUST_CHECK int relay_get_contents(struct relay *r, const struct handle *h, size_t len,
				  struct buf *out);
void relay_put_poll(struct fs *fs, const struct handle *h);
void relay_put_mode(struct fs *fs, const struct handle *h);
void relay_put_answers(struct fs *fs, const struct handle *h);
static inline void relay_put_count(struct fs *fs, const struct handle *h, uint64_t line_cnt)
{
	if (fs->relay)
		fs->relay->m->files[(uint32_t)h->fh].line_cnt = line_cnt;
}
/* Corrects the count that relay_put_line() has saved for a conditional write. */
static inline void relay_put_appended(struct fs *fs, const struct handle *h, uint64_t cnt)
{
	struct relay_file *f = fs->relay ? &fs->relay->m->files[(uint32_t)h->fh] : NULL;

	if (f && f->fh == h->fh)
		f->lines[f->written & 1].left_cnt = cnt;
}
static inline void relay_put_frontier(struct fs *fs, const struct handle *h, uint64_t pos)
{
	if (fs->relay)
		fs->relay->m->files[(uint32_t)h->fh].frontier = pos;
}

/* ---- Parked requests ---- */

/* The request id of p, or of the current request if p is NULL. Returns 0 if there is no relay. */
uint64_t relay_unique(const struct fs *fs, const struct parked *p);
/* Saves the current request. Returns its slot, or UINT32_MAX if it was not saved. */
uint32_t relay_park(struct fs *fs);
/* Frees the slot. The request must be answered before the next one is read. */
void relay_unpark(struct fs *fs, uint32_t place);
/* Makes the next relay_park() reuse the slot of p, a woken request that may wait again. */
void relay_hand_over(struct fs *fs, struct parked *p);
/* Frees that slot if relay_park() has not reused it. */
void relay_take_back(struct fs *fs);
/* Loads the appends of a parked request into m->appends, for its replay. */
void relay_get_appends(struct relay *r, uint32_t place);
/* relay_open() for the OPEN that is parked in this slot. */
void relay_open_parked(struct fs *fs, const struct handle *h, uint32_t place, int flags);
/* Returns a copy of a parked request's message, which the caller frees, or NULL on failure. */
MUST_CHECK void *relay_message(struct relay *r, uint32_t place, size_t *ret_len);

/* ---- The next process: resume.c ---- */

struct kernel;

/* Whether the kernel still waits for a reply to the request. If the request was interrupted, the
 * kernel sends the interrupt again. */
typedef bool resume_waits_fn(struct kernel *k, uint64_t unique);

/* Restores the open files and replays the unanswered requests. Fails with -ENOMEM. */
MUST_CHECK int resume(struct fs *fs, struct kernel *k, resume_waits_fn *waits);

#endif

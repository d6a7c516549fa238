/*
 * What one broker leaves to the next one on the same mount (docs/decisions/relay.md): memory that a
 * supervisor keeps, and that the process which serves maps. It may be killed at any instruction, so
 * at each of them what stands here is whole:
 *
 *   - records have no pointers, and a number that is written last says that they count;
 *   - what changes as one stands there twice, by turns, and one store says which of the two counts;
 *   - stores are made in the order in which they stand in the source (relay_order()): the process
 *     that reads them begins after this one has ended.
 *
 * What a request finds when it is done again:
 *
 *   request   where it was read to. Its `unique` is 0 while none is under way, so the next broker
 *             sees whether there was one, and the kernel says whether it was answered.
 *   appends   what it has appended, each with the partition's end before it: has the log got it?
 *   files     open files, by the index of the key that the kernel has.
 *   parked    requests that wait for something.
 *
 * Bytes that are too many for their record stand in the same file behind the memory that is mapped.
 */
#ifndef TOPICFS_FUSEFS_RELAY_H
#define TOPICFS_FUSEFS_RELAY_H

#include "base/limits.h"
#include "base/serials.h"
#include "fusefs/fs.h"

#include <stdatomic.h>

/* Raised with each change of what stands in the memory. */
#define RELAY_VERSION 2U
#define RELAY_MAGIC 0x796c7274U
/* Room for a request, whose bytes begin at a place that suits them (session.c). */
#define RELAY_REQUEST_LEN (2U * FUSE_WRITE_MAX + 4096U)
/* What stands in the records themselves of an unfinished line, and of a parked request. */
#define RELAY_LINE_LEN 320U
#define RELAY_MESSAGE_LEN 360U
#define RELAY_INIT_LEN 256U
/* Room for what the store keeps of PARTITION_CNT_MAX partitions. */
#define RELAY_STORE_LEN (9U * MIB)
/* ... and for the counters of TOPIC_CNT_MAX topics. */
#define RELAY_COUNTERS_LEN (8U * MIB)

/* An unfinished line, and what is remembered of writes that were refused. */
struct relay_line {
	int32_t answer; /* to the write that left this: 0 or a negative errno */
	int32_t tail_err;
	uint64_t tail_len, left_cnt;
	uint32_t minds, again_cnt; /* from here on as struct refused */
	int32_t err;
	uint64_t len, begin_len, hash, begin_hash, refused_cnt, all_len;
	char tail[RELAY_LINE_LEN];
};

/* Where reading by bytes stands: as struct bytes, of its runs the last one. */
struct relay_place {
	uint64_t stream_pos, plain_pos, end_plain;
	int64_t from, met_end;
	uint8_t from_kind, has_run, begun, streaming, resolved, stale_due, is_beyond, is_range;
};

struct relay_file {
	uint64_t fh;		       /* the kernel's key of the open file; 0: none */
	uint64_t unique;	       /* of the OPEN */
	uint64_t nodeid, topic, group; /* serials; 0: none */
	uint64_t frontier, line_cnt;   /* as in struct handle, struct producer */
	uint64_t long_len;	       /* the longest that stood behind the mapped memory */
	uint64_t poll_kh;
	struct view view;
	int32_t flags;
	uint32_t kind, mode, uid, gid;
	int32_t tid, tgid; /* who has opened it, where that was asked for */
	uint8_t is_polled, has_answers, place;
	/* unique of the last write that left something | which of the lines counts; of reading by
	 * records: not 0 where something is kept | which */
	uint64_t written;
	struct relay_line lines[2];
	struct relay_place places[2];
	char name[NODE_NAME_MAX + 1];
};

/* A name that was looked up. Whoever opens it is told ESTALE where it is not known, and the kernel
 * looks it up once more, but not twice. */
struct relay_node {
	uint64_t nodeid; /* 0: none */
	uint64_t topic, group;
	struct view view;
	uint32_t kind;
	char name[NODE_NAME_MAX + 1];
};
/* More than there are processes that have looked a name up and not opened it yet. */
#define RELAY_NODE_CNT 1024U

struct relay_append {
	uint64_t topic; /* serial */
	uint32_t partition, cnt;
	int64_t end;	       /* before it */
	struct part_sent sent; /* where other brokers keep it, too */
};

struct relay_parked {
	uint64_t unique; /* 0: free */
	int64_t since_ms;
	uint64_t len;
	/* What it has appended where other brokers have a say: the first of them. */
	struct relay_append append;
	uint32_t append_cnt, chosen;
	_Alignas(8) uint8_t message[RELAY_MESSAGE_LEN];
};

enum relay_reload { RELAY_NO_RELOAD, RELAY_ASKED, RELAY_DONE, RELAY_REFUSED };

struct relay_memory {
	uint32_t magic, version;
	uint64_t len; /* of this struct, as the process that made it has it */
	/* The supervisor's: what is served where, as a number; processes that have begun to serve,
	 * and whether this one does. */
	uint64_t served;
	uint32_t lives, is_ready;
	enum relay_reload reload;
	/* What the kernel and the first broker agreed on. */
	uint32_t init_len, agreed_len;
	_Alignas(8) uint8_t init[RELAY_INIT_LEN];
	_Alignas(8) uint8_t agreed[RELAY_INIT_LEN];
	int64_t born_ms;
	uint32_t node_gen, dir_gen;    /* the last that were given */
	uint32_t parked_top, file_top; /* places from here on were never used */
	struct serials_kept topics, groups;
	struct lock_kept locks;
	uint32_t node_next;   /* whose place the next name takes */
	uint32_t counters_at; /* which of the counters count */
	struct relay_node nodes[RELAY_NODE_CNT];
	uint32_t append_cnt;
	uint32_t chosen; /* the partition for records without keys, + 1 */
	struct relay_append appends[PARTITION_CNT_MAX];
	struct relay_parked parked[PARKED_CNT_MAX];
	struct relay_file files[HANDLE_CNT_MAX];
	_Alignas(4096) uint8_t request[RELAY_REQUEST_LEN];
	_Alignas(4096) uint8_t store[RELAY_STORE_LEN];		/* the store's: store_config */
	_Alignas(4096) uint8_t errors[ERRORS_LEN];		/* errors.h */
	_Alignas(4096) uint8_t counters[2][RELAY_COUNTERS_LEN]; /* of /metrics, by turns */
};

/* A process's own view of it. */
struct relay {
	struct relay_memory *m;
	int fd;
	int device;	  /* /dev/fuse of a mount that is there; -1: there is none yet */
	uint64_t *unique; /* of the request under way: within m->request; NULL: not yet known */
	uint32_t *free;	  /* owned: places in m->parked that are free */
	uint32_t free_cnt;
	uint32_t *answered; /* owned: parked requests that are answered when the next one is read */
	uint32_t answered_cnt;
	/* While a request is done again: appends of it that are not looked at yet; and when it was
	 * parked, INT64_MAX where it never was. */
	bool is_again;
	struct buf scratch; /* owned: of whoever puts something together */
	uint32_t again_idx, again_cnt;
	int64_t since_ms;
	/* Places in m->parked, or UINT32_MAX: of the request that is being done, where it waits;
	 * and of one that is about to wait for something else. */
	uint32_t place, handed;
};

static inline void relay_order(void)
{
	atomic_signal_fence(memory_order_seq_cst);
}

/* The memory of a new mount, or one that another process has made (its descriptor is taken). 0,
 * -ENOMEM and the like; -EPROTO: it is of another version. */
MUST_CHECK int relay_new(struct relay **ret);
MUST_CHECK int relay_map(int fd, struct relay **ret);
/* Its view of it alone; takes NULL. */
void relay_free(struct relay *r);
/* The process that serves begins. Has the pages there to which requests are read: where the kernel
 * had to get one in the middle of a request whose reader is killed, the client would be told EIO.
 * -ENOMEM. */
MUST_CHECK int relay_begin(struct relay *r);

/* Has the mount keep there what the next process is to know, from its begin on. Takes NULL. */
void relay_take(struct fs *fs, struct relay *r);

/* The request before is answered, and whatever was parked and answered by it. */
void relay_end_request(struct relay *r);

/* ---- An append ---- */

/* It is about to be made. True: the log has it already. */
bool relay_append_begin(struct fs *fs, struct be_partition *p, uint32_t cnt,
			struct part_appended *ret);
/* partition_next(), which chooses the same again. */
uint32_t relay_partition_next(struct fs *fs, struct be_topic *t, size_t len);

/* ---- Names and open files; each takes a mount without a relay, too ---- */

void relay_put_node(struct fs *fs, uint64_t nodeid, const struct node *n);
/* The request that is being done has opened it. */
void relay_open(struct fs *fs, const struct handle *h, int flags);
void relay_close(struct fs *fs, const struct handle *h);
/* The request that is being done has left this line, and is answered so. is_due: also where there
 * is nothing to be kept of it. */
void relay_put_line(struct fs *fs, const struct handle *h, int answer, bool is_due);
/* Whether it has done so before it was done again. */
bool relay_has_written(const struct fs *fs, const struct handle *h, int *ret_answer);
/* The line that was left; or the one before it, while the request is done again that has left it.
 * -ENOMEM, -EIO. */
MUST_CHECK int relay_get_line(struct relay *r, struct handle *h, bool before);
void relay_put_place(struct fs *fs, const struct handle *h, const struct relay_place *place);
/* What of an open file's window is to be kept: the same by turns as a line; and what was put last.
 */
void relay_put_bytes(struct fs *fs, const struct handle *h, const struct iovec *iov, int cnt);
MUST_CHECK int relay_get_bytes(struct relay *r, const struct handle *h, struct buf *out);
void relay_put_poll(struct fs *fs, const struct handle *h);
void relay_put_mode(struct fs *fs, const struct handle *h);
void relay_put_answers(struct fs *fs, const struct handle *h);
static inline void relay_put_count(struct fs *fs, const struct handle *h, uint64_t line_cnt)
{
	if (fs->relay)
		fs->relay->m->files[(uint32_t)h->fh].line_cnt = line_cnt;
}
static inline void relay_put_frontier(struct fs *fs, const struct handle *h, uint64_t pos)
{
	if (fs->relay)
		fs->relay->m->files[(uint32_t)h->fh].frontier = pos;
}

/* ---- Requests that wait ---- */

/* The number of the request that is being done, or of p where that is answered; 0: there is no
 * relay. */
uint64_t relay_unique(const struct fs *fs, const struct parked *p);
/* Keeps the request that is being done. UINT32_MAX: there is no relay. */
uint32_t relay_park(struct fs *fs);
/* It is answered before the next request is read. */
void relay_unpark(struct fs *fs, uint32_t place);
/* The next request that waits is that one again, which was woken. */
void relay_hand_over(struct fs *fs, struct parked *p);
/* If it still waits. */
void relay_take_back(struct fs *fs);
/* It is done again: what it had appended, into m->appends. */
void relay_get_appends(struct relay *r, uint32_t place);
/* The OPEN that waits there has made h. */
void relay_open_parked(struct fs *fs, const struct handle *h, uint32_t place, int flags);
/* The message of one; its length in *ret_len. NULL without memory. The caller's. */
MUST_CHECK void *relay_message(struct relay *r, uint32_t place, size_t *ret_len);

/* ---- The next broker: resume.c ---- */

/* What a process needs of the kernel's descriptor to go on with it. */
struct resume_calls {
	void *ctx;
	/* Whether the request still waits for its answer. An interrupt that it was sent comes
	 * again. */
	bool (*waits)(void *ctx, uint64_t unique);
	void (*wake_poll)(void *ctx, uint64_t kh);
};

/* Takes up open files and requests. -ENOMEM. */
MUST_CHECK int resume(struct fs *fs, const struct resume_calls *calls);

#endif

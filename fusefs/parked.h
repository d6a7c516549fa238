/*
 * A request that waits is *parked*, and holds no thread. It is answered exactly once, by the first
 * of these events: more data, a finished sync or change, an interrupt, the deletion of its topic,
 * or the shutdown of the broker.
 */
#ifndef TOPICFS_FUSEFS_PARKED_H
#define TOPICFS_FUSEFS_PARKED_H

#include "fusefs/node.h"
#include "fusefs/read/gathered.h"
#include "fusefs/request.h"
#include "lib/base/time/timer.h"

#define PARKED_MAGIC 0x7061726bU

struct waiter {
	struct list link;
	bool is_poll;
};

enum park_kind {
	PARK_DATA,
	PARK_WARM,
	PARK_SYNC,
	PARK_CHANGE,
	PARK_LOCK,
	PARK_REDO,
	PARK_OPEN, /* an OPEN or a RELEASE, which parked.finish ends */
};

struct parked {
	struct waiter wait;	/* first: wakers see this */
	struct completion done; /* calls fs_on_done() */
	struct fs *fs;
	uint32_t magic;
	enum park_kind kind;
	struct fs_req *req; /* NULL once answered */
	struct handle *h;
	struct list link; /* h->parked, or fs->changes */
	size_t size;	  /* of the read, or what the write answers with */
	uint64_t off;
	unsigned flags;
	unsigned pending;      /* PARK_SYNC: partitions still under way */
	unsigned part_cnt;     /* ... of a write: to so many it has gone; 0: not known */
	unsigned failed_cnt;   /* ... of so many it is told */
	char *why;	       /* ... what the first one said. Owned */
	enum part_until until; /* ... how safe all is to be that was appended */
	unsigned tries;
	struct gathered gathered;
	struct buf text; /* owned; the content of a link's file, or a command for the link */
	int err;
	size_t charged; /* file_memory.h */
	uint32_t relay_place;
	uint32_t uid;		    /* of the request */
	struct limiter_waiter turn; /* PARK_REDO: throttle.h */
	struct timer timer;	    /* retries a read of a stream that can end */
	int64_t wait_end_ms;	    /* of its wait=; 0: not started */
	bool is_write, is_close;    /* PARK_SYNC */
	bool is_repeated;	    /* PARK_CHANGE: it may fail because of its own first attempt */
	bool checks_losses;	    /* PARK_SYNC: lost_writes_check() follows */
	bool can_redo;		    /* redo_keep() */
	/* Replaces the default reply, and unparks the request. PARK_CHANGE: optional, and called
	 * only on success. PARK_OPEN: required. */
	void (*finish)(struct fs *fs, struct parked *p, int err, const struct be_why *why);
	/* PARK_CHANGE: */
	char name[NODE_NAME_MAX + 1];
	uint64_t reply_fh; /* the handle that reads the reply to `unique`; 0: none */
	const struct be_group
		*group; /* it waits until that one is deleted; not to be looked into */
};

/* One attempt of a read. Its operations may change the size and the flags, with which a read that
 * is then parked continues. */
struct file_read {
	struct fs *fs;
	struct fs_req *req;
	struct handle *h;
	size_t size;
	uint64_t off;
	unsigned flags;
	struct parked *p; /* NULL unless the request has waited before */
	struct read_ctx *read;
};

/* Parks a request; NULL where there are too many (answered with ENOMEM already). */
struct parked *park(struct fs *fs, struct fs_req *req, enum park_kind kind, struct handle *h);
/* Takes it out of every list and frees it. Its request is left to the caller. Accepts NULL. */
void unpark(struct fs *fs, struct parked *p);
/* PARK_SYNC: one of those that it waits for has refused; why may be NULL. */
void fs_sync_failed(struct parked *p, int err, const struct be_why *why);
/* A token came back. why may be NULL. */
void fs_on_done(struct fs *fs, struct completion *token, int err, const struct be_why *why);

/* ---- Another attempt (redo.c) ---- */

/* After -EAGAIN: the request is done again when what it needs is there. Nothing has changed yet,
 * and every answer is given by then. */
void fs_redo(struct fs_req *req);
/* The same once other requests have had a turn. */
void fs_redo_next_round(struct fs_req *req);
/* Whether this attempt should wait for the disk, because a retry would fail or may not help. */
bool fs_must_block(struct fs_req *req);
/* The context of the request's reads, whose miss fs_redo() waits for. From now on they block if
 * may_block or fs_must_block() is true. */
struct read_ctx *fs_reading(struct fs_req *req, bool may_block);
/* The same of what bring() brings: -EINPROGRESS, and the token comes back. */
void fs_redo_after(struct fs_req *req, int (*bring)(void *ctx, struct completion *token),
		   void *ctx);
/* The same, once the owner of the buffer completes the u64 token that this appends to it. */
void fs_redo_later(struct fs_req *req, struct buf *tokens);
/* The same of what has begun: no signal ends it. */
void fs_redo_begun(struct fs_req *req, int (*bring)(void *ctx, struct completion *token),
		   void *ctx);
/* For who tells the end of a partition: whether the request is done again when it is sure (part.h).
 * Nothing has changed yet. */
bool fs_makes_sure(struct fs_req *req, const struct where *w);
/* Like fs_makes_sure(), before a group's reader gets EAGAIN. It waits only for online partitions,
 * so that the reader can continue with those. */
bool fs_awaits_topic(struct fs_req *req, const char *name);
/* Whether the request is retried when the text of `health`, `stats` or `metrics` is ready. */
bool fs_awaits_text(struct fs_req *req, enum node_kind kind);
void redo_on_done(struct fs *fs, struct parked *p);
/* The same for a request that has waited for the limiter. */
void redo_on_turn(struct fs *fs, struct parked *p, bool has_turn);
/* Keeps the request that is being done with p. Where something is missing after all, or the groups
 * move to another broker before it is answered, it is done again: true. */
void redo_keep(struct fs *fs, struct parked *p);
bool redo_kept(struct fs *fs, struct parked *p, int err);
/* Nobody waits any longer. */
void redo_end(struct fs *fs);

#endif

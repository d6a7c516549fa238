/*
 * What remote.c and remote_ops.c share.
 */
#ifndef TOPICFS_FUSEFS_REMOTE_IMPL_H
#define TOPICFS_FUSEFS_REMOTE_IMPL_H

#include "fusefs/forward/remote.h"

#include <linux/fuse.h>

/* An open file. */
struct remote_file {
	struct list link;	   /* remote->files */
	struct handle *h;	   /* which knows its path */
	struct fuse_in_header who; /* opened it */
	uint32_t flags;
	uint64_t fh;	   /* there; 0: it is not open there */
	bool is_opening;   /* ... or what was written to `join` is being written again */
	bool is_refused;   /* it cannot be opened there */
	uint64_t next;	   /* where the last read of a stream ended */
	uint64_t base;	   /* what the coordinator calls 0 */
	bool is_begun;	   /* it is a stream, and was read there: base is known */
	bool is_torn;	   /* the last read ended inside of a record, or of a text */
	bool is_stale_due; /* ... and the rest of it will not come */
	bool is_whole;	   /* a text was read to its end */
	struct buf join;   /* the last request that was written to `join` */
	/* Of a producer: the session in which it writes; `next` is the size. */
	uint64_t session;
	uint64_t unique, pos; /* the last write that appended, and where */
	/* Of a transaction's `control`: `session` is its number, `pos` counts what has begun. */
	bool is_unsure; /* it was given up, and may be stored */
};

struct asked {
	struct remote *r;
	uint32_t relay_place; /* what the next process is to know of it */
	struct list link;     /* remote->asked */
	struct list due;      /* remote->due */
	uint64_t serial;
	fuse_req_t req; /* NULL: nobody waits */
	struct remote_file *f;
	char *path; /* owned; NULL: it is about f, or a file that was closed */
	char *name; /* owned: of a look-up, or a group to be deleted */
	struct fuse_in_header head;
	struct buf body;
	int64_t since_ms;	      /* 0: it was not looked at yet */
	int64_t sent_ms;	      /* 0: it was not sent to this coordinator */
	bool is_again;		      /* another one, or the same, may have done it before */
	bool is_interrupted, is_told; /* ... and the coordinator was told so */
	uint64_t cut;		      /* the size that the file is to have; 0: whatever it has */
	uint64_t group;		      /* the serial of the one that is to be deleted; 0: none */
};

struct remote {
	struct fs *fs;
	enum remote_for what;
	uint32_t node;	  /* the coordinator; 0: none */
	uint64_t session; /* another one for each coordinator, and each time it forgot us */
	uint64_t serial;
	bool is_known;	 /* it has answered in this session */
	bool has_absent; /* a member may not be there yet */
	int64_t mono_ms, pause_ms, looked_ms;
	struct list files;
	struct list asked; /* in the order of serials */
	unsigned asked_cnt;
	struct list due; /* of them: to be sent, or looked at */
};

void asked_free(struct asked *a);
/* Tells the next process of the file as it is. */
void remote_put(struct fs *fs, const struct remote_file *f);
void remote_file_free(struct remote_file *f);
/* Who makes the request. */
void remote_set_who(fuse_req_t req, struct fuse_in_header *ret);
/* Puts a request on its way; req: who waits for the answer, or NULL; f: the open file that it is
 * about, or NULL. NULL: there is no memory, and the request is answered with that. */
struct asked *remote_ask(struct remote *r, fuse_req_t req, struct remote_file *f, uint32_t opcode,
			 const void *body, size_t len);
/* Of a producer's file. */
void remote_producer_opened(struct remote_file *f, const uint8_t *told, size_t len);
void remote_producer_wrote(struct remote_file *f, const struct asked *a, const void *body);
/* remote_ids.c, remote_transaction.c */
/* An id was looked up or made, by that answer: its node; 0: there is no memory. */
uint64_t remote_transaction_named(struct fs *fs, const char *name, const void *body);
bool remote_is_of_transaction(const struct handle *h);
/* Who descends from the process that has begun the session counts as that one. */
void remote_transaction_who(struct remote *r, struct remote_file *f);
/* What else an open says, what is told to it, and what a write that was taken changes. */
void remote_transaction_open(const struct remote_file *f, struct asked *a);
void remote_transaction_opened(struct remote_file *f, const uint8_t *told, size_t len);
void remote_transaction_wrote(struct remote_file *f, const struct asked *a);
/* Another broker owns them: it is to know the sessions here. */
void remote_transactions_resume(struct remote *r);
/* Whether who reads at `off` wants the rest of what was read last, which will not come: told once,
 * with this sentence. */
bool remote_is_cut(struct fs *fs, struct remote_file *f, uint64_t off);
const char *remote_cut_text(const struct handle *h);
/* The coordinator has that name: here it gets a node of its own, and the size that it has there. */
void remote_on_name(struct remote *r, const struct asked *a, fuse_req_t req, const void *body);
void remote_on_attr(struct remote *r, const struct asked *a, fuse_req_t req, const void *body);
/* Has the coordinator open the file. False: there is no memory. */
bool remote_open_there(struct remote *r, struct remote_file *f, fuse_req_t req);
/* For a request that no broker has taken: the message that it fails with now; NULL: it waits. */
const char *remote_why_give_up(const struct remote *r, const struct asked *a);

#endif

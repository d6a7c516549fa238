/*
 * Internal declarations shared by remote*.c.
 */
#ifndef TOPICFS_FUSEFS_REMOTE_IMPL_H
#define TOPICFS_FUSEFS_REMOTE_IMPL_H

#include "fusefs/forward/remote.h"
#include "fusefs/groups/member_state.h"

/* Selects a coordinator. The shard is the hash modulo the number of shards. */
struct remote_key {
	enum remote_for what;
	uint32_t hash;
};

/* An open file whose requests are forwarded. */
struct remote_file {
	struct remote *r;
	struct list link;  /* remote->files */
	struct handle *h;  /* h->path is set */
	struct fs_who who; /* the process that opened it */
	struct buf caller; /* its name and groups, as last sent; empty: not known */
	uint32_t flags;
	uint32_t hash;	   /* selects its shard */
	uint64_t fh;	   /* the handle on the coordinator; 0: not open there */
	bool is_opening;   /* the open, or the replay of `join`, is in flight */
	bool is_refused;   /* reopening it on the coordinator failed */
	uint64_t next;	   /* the position at which the last read ended */
	int64_t read_ms;   /* wall clock; when that was, or 0 */
	uint64_t base;	   /* the position that is 0 for the coordinator */
	bool is_begun;	   /* the stream was read on this coordinator, so `base` is set */
	bool is_torn;	   /* the last read ended inside a record or a text */
	bool is_stale_due; /* the rest of that record or text is lost: ESTALE is due */
	bool is_whole;	   /* a text was read to its end */
	struct buf join;   /* the last request to `join`, or the state of a worker's file */
	bool has_trailers; /* it is a worker's file on the coordinator */
	bool gets_state;   /* it is a member's file there, and the replies carry its state */
	struct buf state;  /* of a member's file; empty: the member cannot be resumed */
	int32_t reader;	   /* of a roaming file, until its first open has succeeded */
	/* The record of a bytewise stream that ends at `next`, until its last byte is read. */
	struct buf record;
	/* For a producer, `session` is the writer's session and `next` is the size. For a
	 * transaction's `control`, `session` is its number and `pos` counts its transactions. For
	 * a group's control file, `pos` is the remote session of its first unsynced write, or 0. */
	uint64_t session;
	uint64_t unique, pos; /* the request id and position of the last O_APPEND write */
	bool is_in_doubt;     /* a write was abandoned, and may have been stored */
};

struct remote_req {
	struct remote *r;
	uint32_t relay_place; /* its slot in the relay, for the next process */
	struct list link;     /* remote->requests */
	struct list due;      /* remote->due */
	uint64_t serial;
	struct fs_req *req; /* NULL: an internal request, without a client */
	struct remote_file *f;
	char *path;	   /* owned; NULL: the request is about f, or about a closed file */
	char *name;	   /* owned; for lookup, mkdir and rmdir */
	struct fs_args in; /* without its name and data */
	struct buf data;
	int64_t since_ms; /* the start of its timeout; 0: not checked yet */
	int64_t asked_ms; /* when it was first checked */
	int64_t sent_ms;  /* 0: not sent to the current coordinator */
	bool is_again;	  /* some coordinator may have executed it already */
	bool was_first;	  /* it was last sent as REMOTE_FIRST */
	bool is_bytewise; /* READ: the client gets only the first byte of the reply */
	bool is_interrupted;
	uint32_t release_flags; /* OPEN of a file that has been closed since */
	bool interrupt_sent;	/* the interrupt was forwarded to the coordinator */
	uint64_t group;		/* rmdir: the group's serial; 0: none */
	uint32_t hash;		/* without a file: the hash that selects its shard */
	bool lists_shards;	/* a listing of transactions/, at the shard `hash` */
};

struct remote {
	struct fs *fs;
	enum remote_for what;
	/* Only in shard 0: shards 1 and above. Owned. */
	struct remote *shards;
	uint32_t shard_cnt;
	uint32_t node;	  /* the coordinator; 0: none */
	uint64_t session; /* changes when the coordinator moves or forgets this mount */
	uint64_t serial;
	bool is_known;	  /* the coordinator has replied in this session */
	bool has_absent;  /* some stream may not be open on the coordinator yet */
	bool is_resuming; /* some transactional session may not be reopened yet */
	bool is_called;	  /* the coordinator waits for the answer to a roll call */
	/* While there is no coordinator: the previous one, which may keep the old session. */
	uint32_t lost_node;
	int64_t mono_ms, pause_ms, checked_ms;
	struct list files;
	struct list requests; /* sorted by serial */
	unsigned request_cnt;
	struct list due; /* the requests to send or check in the next step */
};

/* remote_shards.c */
/* Iterates over the connections to all coordinators. Returns NULL past the last one. */
struct remote *remote_at(const struct fs *fs, uint32_t idx);
/* The connection of that session, or NULL. */
struct remote *remote_of_session(const struct fs *fs, uint64_t session);
struct remote_key remote_key(const struct where *w);
struct remote_key remote_file_key(const struct fs *fs, const struct handle *h);
struct remote *remote_of(const struct fs *fs, struct remote_key key);
/* Call after a change of the hash. The file must have no requests. */
void remote_file_route(struct remote_file *f);
/* When the number of shards has risen, moves the open files and requests to their shards. */
void remote_spread(struct fs *fs);

/* Starts a session with `node`. All state on the previous coordinator is treated as lost. */
void remote_begin_session(struct remote *r, uint32_t node);
/* Makes the request the newest one of r. */
void remote_req_move(struct remote_req *a, struct remote *r);
void remote_req_free(struct remote_req *a);
/* Saves the file's state for the next process. */
void remote_put(struct fs *fs, const struct remote_file *f);
void remote_file_free(struct remote_file *f);
/* The caller of the request, with its process in place of its thread. */
struct fs_who remote_who(const struct fs_req *req);
/* Appends the caller's name and groups, which the coordinator cannot get from its own kernel. */
void remote_put_caller(struct buf *b, const struct remote_req *a);
/* Appends the path of a request. For an open, the same field continues with this machine's host
 * name and the decimal time of the file's last read, each with a NUL. */
void remote_put_path(struct buf *b, const struct remote_req *a);
/* Queues a request. req is the client's request and f is the open file; either may be NULL. If out
 * of memory, fails req with ENOMEM and returns NULL. */
struct remote_req *remote_ask(struct remote *r, struct fs_req *req, struct remote_file *f,
			      struct fs_args in);
/* Update a producer's file from the reply to an open or a write. */
void remote_producer_opened(struct remote_file *f, const uint8_t *extra, size_t len);
void remote_producer_wrote(struct remote_file *f, const struct remote_req *a, size_t len);
/* Turns a producer's successful fsync into the check of its size. Returns whether it has. */
bool remote_producer_synced(struct remote_req *a);
/* Hands over the local files of members and workers whose groups this broker no longer coordinates.
 */
struct remote_file *remote_file_of(struct fs *fs, struct fs_req *req, struct handle *h,
				   uint64_t off);
void remote_take_lost(struct fs *fs);
/* remote_members.c */
/* Add a member's state to an open request, and take it from the reply. */
void remote_member_open(const struct remote_file *f, struct remote_req *a);
void remote_member_opened(struct remote_file *f, const uint8_t *extra, size_t len);
/* Keeps a read that is sent again from starting its wait= again once that has passed. */
void remote_member_check_wait(struct remote_req *a);
/* As file_ops.drain. */
int remote_drain(struct fs *fs, struct handle *h, struct be_why *why);
/* Returns the length of the reply without a member's state. */
size_t remote_take_state(const struct remote_req *a, int err, const uint8_t *body, size_t len);
/* Call this once for each successful reply, to track the unsynced writes of a group's control file.
 * Returns true if the request is an fsync and those writes may already be lost. */
bool remote_is_sync_in_doubt(const struct remote_req *a);
/* remote_workers.c */
/* Returns the length of a reply without its trailer. */
size_t remote_take_trailer(struct remote_file *f, const uint8_t *body, size_t len);
/* Sets f->read_ms, which the next coordinator shows as the last read. */
void remote_stamp_read(struct remote_file *f);
/* Reopens the files of members and workers. When all are open, reports that and clears is_called.
 */
void remote_answer_roll_call(struct remote *r);
/* Call with the current coordinator, or 0, before r->node changes. */
void remote_track_outage(struct remote *r, uint32_t node);
/* remote_ids.c, remote_transaction.c */
/* The hash for a path below transactions/, or for a name in it. Either may be NULL. */
uint32_t remote_transaction_hash(const char *path, const char *name, uint32_t otherwise);
/* A listing of transactions/ visits each shard in turn. The first function starts a request at the
 * shard of its position. After an empty reply, the second one moves it to the next shard, if there
 * is one. The third one passes a reply on. */
void remote_transactions_list(struct remote_req *a);
bool remote_transactions_list_next(struct remote_req *a);
void remote_transactions_listed(const struct remote_req *a, struct fs_req *req, const void *body,
				size_t len);
/* Fills the cache with the ids that the previous process knew. Returns 0 or an errno. */
MUST_CHECK int remote_transactions_load(struct fs *fs);
/* Caches the id from a lookup or mkdir reply. Returns its node id, or 0 if out of memory. */
uint64_t remote_transaction_named(struct fs *fs, const char *name, const struct fs_reply *entry);
bool remote_is_of_transaction(const struct handle *h);
/* If the caller descends from the process that started the session, it acts as that process. */
void remote_transaction_who(struct remote *r, struct remote_file *f);
/* Add the session to an open request, read it from the reply, and count accepted begin commands. */
void remote_transaction_open(const struct remote_file *f, struct remote_req *a);
void remote_transaction_opened(struct remote_file *f, const uint8_t *extra, size_t len);
void remote_transaction_wrote(struct remote_file *f, const struct remote_req *a);
/* Reopens this mount's sessions on a new coordinator. */
void remote_transactions_resume(struct remote *r);
/* Whether the request names a path below an id whose session is being reopened. Until then, the
 * coordinator would answer that there is no session. */
bool remote_waits_for_session(struct remote *r, const struct remote_req *a);
/* Updates the file from the reply to a read. */
void remote_on_read(const struct remote_req *a, const uint8_t *body, size_t len);
/* Whether a read at `off` needs the lost rest of the previous read. Returns true only once.
 * remote_cut_text() is the error message. */
bool remote_is_cut(struct fs *fs, struct remote_file *f, uint64_t off);
const char *remote_cut_text(const struct handle *h);
/* Reply to a lookup or getattr with a local node and the size that the coordinator reported. */
void remote_on_name(struct remote *r, const struct remote_req *a, struct fs_req *req,
		    const struct fs_reply *entry);
void remote_on_attr(struct remote *r, const struct remote_req *a, struct fs_req *req,
		    const struct stat *there);
/* Opens the file on the coordinator. Returns false if out of memory. */
/* Starts forwarding the caller's local streams of the group if their coordinator has left. Returns
 * whether the caller has a forwarded stream of the group. */
bool remote_adopt_streams(struct fs *fs, struct fs_req *req, const struct be_group *g);
bool remote_waits_for_member(struct remote *r, const struct remote_req *a);
bool remote_open_there(struct remote *r, struct remote_file *f, struct fs_req *req);
/* For a request that no broker has accepted: the message to fail it with, or NULL to keep
 * waiting. */
const char *remote_why_give_up(const struct remote *r, const struct remote_req *a);

/* Whether the previous process looked up this node, so that its transactional id is unknown. */
static inline bool is_nameless(const struct where *w)
{
	return (w->kind == NODE_TRANSACTION_CONTROL || w->kind == NODE_TRANSACTION_STATE) &&
	       !w->transaction;
}

#endif

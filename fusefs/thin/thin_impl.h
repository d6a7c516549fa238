/*
 * The parts of a thin mount, which all run on one thread.
 *
 * A FUSE request becomes a *call*, which waits in the queue of a *channel*. An open file has its
 * own channel, and a call by path borrows one. A channel outlives its connections.
 */
#ifndef TOPICFS_FUSEFS_THIN_IMPL_H
#define TOPICFS_FUSEFS_THIN_IMPL_H

#include "fusefs/read/reader_state.h"
#include "fusefs/slots.h"
#include "fusefs/thin/thin_mount.h"
#include "lib/base/table.h"
#include "lib/protocol/roaming.h"
#include "lib/protocol/thin.h"

#include <fuse3/fuse_lowlevel.h>
#include <stdlib.h>
#include <sys/statvfs.h>

/* How long a call other than a read waits for a broker. */
#define TM_OUTAGE_MS 30000
#define TM_REMOVER_CNT 64U

struct fuse_in_header;
struct tm_call;
struct tm_channel;

/* Replies to the call's request. The call is freed afterwards. */
typedef void tm_done(struct tm_call *c, const struct thin_response *a);

struct tm_call {
	struct list link;	  /* tm_channel.calls */
	struct list barrier_link; /* thin_mount.barriers */
	struct thin_mount *m;
	struct tm_channel *channel;
	fuse_req_t req; /* NULL for the mount's own calls */
	tm_done *done;
	uint64_t serial;
	uint64_t id;  /* of a node or a listing, for `done` */
	uint64_t pos; /* the kernel's position of a read */
	size_t size;  /* and its size */
	int64_t since_ms, interrupted_ms;
	unsigned try_cnt; /* of session_describe() */
	bool is_described, is_interrupted;
	bool is_follower, is_optional; /* see outage.c */
	bool is_orphan;		       /* its caller has been let go, so req has become NULL */
	bool is_recovery;	       /* a step of reopening the file */
	bool is_in_doubt;	       /* a change that was sent on a connection that has ended */
	struct thin_request q;
	char path[]; /* followed by the request's data or extra */
};

/* A channel calls these functions to track and recover its open file (recover.c). */
struct tm_file_hooks {
	/* Returns true with a response if the call needs no broker. */
	bool (*answer)(struct tm_call *c, struct thin_response *ret);
	/* Returns the next call that reopens the file, or NULL without memory. */
	struct tm_call *(*reopen)(struct tm_channel *ch);
	void (*on_send)(struct tm_call *c);
	/* Returns the call's error, which may replace the response's. */
	int (*on_response)(struct tm_call *c, const struct thin_response *a);
	/* Whether a change without a response may be sent again. */
	bool (*may_repeat)(const struct tm_call *c);
	/* The call fails without a response. */
	void (*on_failure)(struct tm_call *c, int err);
	void (*on_loss)(struct tm_channel *ch);
};

struct tm_channel {
	struct list link;	 /* thin_mount.channels or .idle */
	struct list due_link;	 /* thin_mount.due or .later */
	struct list resume_link; /* thin_mount.resuming */
	struct thin_mount *m;
	struct tm_file *file; /* NULL until the first open has succeeded */
	struct list calls;
	int fd; /* -1: no connection */
	struct buf in, out;
	size_t out_pos;
	int64_t dial_ms;  /* of the first attempt since it was last usable; 0: none */
	int64_t retry_ms; /* the earliest next attempt */
	bool is_welcomed, polls_output, is_idle;
	bool must_reopen;
	/* The responses that are due, in their order. */
	bool is_waiting;
	struct tm_call *sent;
	bool is_interrupting;

	struct fuse_pollhandle *poll; /* owned */
	bool owes_wakeup;	      /* a poller has been told "not ready" without the broker */
};

struct tm_node {
	struct table_link by_path; /* directories only */
	struct list files;
	uint64_t id, lookup_cnt;
	char *path;	  /* owned; "" for the root */
	struct stat attr; /* the last known */
	bool is_directory;
	bool is_replaced;  /* its path now names another directory */
	bool is_confirmed; /* a directory that assume.c may take for granted once */
	int assumed_flags; /* of the open for which assume.c has created this file's node, or 0 */
	struct inode_size size;
	struct tm_watch *watch;
};

/* The steps of reopening a file, in their order. */
enum tm_step { TM_STEP_OPEN, TM_STEP_OPTIONS, TM_STEP_HELD };

struct tm_ahead {
	struct buf bytes;
	uint64_t pos;  /* of the bytes */
	uint64_t next; /* where the program's last read has ended */
	bool was_full;
};

struct tm_file {
	struct list link;     /* tm_node.files */
	struct tm_node *node; /* NULL after RELEASE */
	struct tm_channel *channel;
	struct tm_call *close; /* owned until RELEASE, which must not fail */
	uint64_t fh, ino;
	bool can_write, needs_size;
	struct thin_request opener, writer; /* their callers and flags, without borrowed bytes */
	struct thin_request last_read;	    /* the last plain read() that /proc has described */
	struct buf lock_owners;		    /* u64 each */
	struct buf unsynced;		    /* see unsynced.c */
	struct tm_ahead ahead;

	/* From the last response. */
	uint32_t traits;
	enum thin_recovery recovery;
	uint64_t frontier;
	struct buf state;
	struct roaming roaming;
	uint32_t reader; /* the process that has read last */

	struct buf held;     /* written, but only buffered by the broker */
	struct buf options;  /* the last line that a member has written */
	struct buf doubtful; /* the start of a write whose error the kernel may have hidden */
	uint32_t doubtful_thread;
	enum tm_step step;
	size_t replayed_len;
	uint64_t read_end, write_end;
	uint64_t base;	       /* the kernel's position of the broker's position 0 */
	bool needs_base;       /* the member has rejoined, and has not read since */
	bool is_cut;	       /* the rest of a record or the result of a command was lost */
	bool is_stale;	       /* the text that was being read is gone */
	bool may_have_written; /* the kernel has sent a write */
	bool is_at_end, was_written, was_lost;
	bool may_be_split;	 /* the kernel may continue the last write */
	bool is_append_in_doubt; /* the size of a producer is unknown */
	bool is_unsynced, owes_sync_error;
	bool skips_refresh; /* one is pending, or has found the file stale */
	bool is_broken;	    /* a write has failed inside a line, without the broker knowing */
	char path[];
};

/* The inode number that /proc shows for the file's descriptors. f may be NULL. */
static inline uint64_t tm_file_ino(const struct tm_file *f)
{
	return f && f->node ? f->node->attr.st_ino : 0;
}

/* A process whose unlink or rmdir has been refused. */
struct tm_remover {
	int32_t process;
	bool is_unseen; /* an attempt may not have reached a broker */
	uint64_t loss_cnt;
	int64_t until_ms;
};

struct thin_mount {
	struct thin_mount_host host;
	const struct tm_file_hooks *hooks;
	struct session *session;
	struct fuse_session *se;
	int epoll_fd;
	int64_t now_ms, tick_ms, refresh_ms;
	int end; /* the error of session_step() */
	bool is_stopping, is_down;
	bool was_silent;	 /* at the last probe of the gateway */
	uint64_t outage_cause;	 /* the hash of the last message about an outage */
	struct session_why *why; /* until the first response */
	int start_err;

	struct list channels, idle;
	struct list due, later; /* channels to advance now, and at the next tick */
	struct list barriers;	/* calls that all later ones wait for */
	struct list resuming;	/* channels whose roaming files are reopened even without a call */
	struct tm_channel *notes;
	unsigned idle_cnt, note_cnt, ahead_cnt;
	uint64_t serial, loss_cnt;

	struct tm_node root;
	struct statvfs space; /* the last known */
	bool is_refreshing_space;
	struct slots nodes, files, listings, lock_waits;
	struct hash_table directories;
	struct lock_table *locks;
	bool has_interrupted_lock;
	struct tm_remover removers[TM_REMOVER_CNT];
	unsigned remover_next;
	/* The last directory that was looked up for a stat(), until that thread's next request. */
	struct {
		uint32_t thread;
		uint64_t id;
		bool has_attr; /* the current request is the GETATTR of that call */
	} stat;

	struct tm_watches *watches;
	void (*on_forget)(struct thin_mount *m, struct tm_node *n); /* before n is freed */
};

static inline struct thin_mount *tm_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

static inline struct word tm_bytes(const struct buf *b)
{
	return (struct word){ (const char *)b->data, b->len };
}

/* Whether the file will never use a broker again. */
static inline bool tm_file_is_over(const struct tm_file *f)
{
	return f->is_broken || (f->channel->must_reopen &&
				(f->recovery == THIN_LOST || f->traits & THIN_HAS_ENDED));
}

static inline bool tm_channel_is_resuming(const struct tm_channel *ch)
{
	return !list_is_empty(&ch->resume_link);
}

/* ---- channel.c ---- */

/* Copies the request. Without memory, it fails req and returns NULL. */
struct tm_call *tm_call_new(struct thin_mount *m, fuse_req_t req, const char *path,
			    const struct thin_request *q, tm_done *done);
/* Queues the call, on any free channel if ch is NULL. Takes c, which may be NULL. Returns the
 * channel, or NULL if the call has failed. */
struct tm_channel *tm_call_start(struct tm_call *c, struct tm_channel *ch);
/* Replies with only the response's error. */
tm_done tm_reply_status;
/* Adds a line to `errors`, as soon as a broker can be reached. req may be NULL. */
void tm_note(struct thin_mount *m, fuse_req_t req, const char *path, int err, const char *text);
/* Fails the request with such a line. */
void tm_refuse(fuse_req_t req, const char *path, int err, const char *text);
/* Ends a connection on which nothing is in flight. Unless the error may pass, the calls fail. */
void tm_channel_reject(struct tm_channel *ch, int err, struct word message);
void tm_channel_disconnect(struct tm_channel *ch);
/* Adds the channel to thin_mount.resuming, or removes it. */
void tm_channel_set_resuming(struct tm_channel *ch, bool is_resuming);
void tm_channel_on_event(struct tm_channel *ch);
void tm_channels_advance(struct thin_mount *m);
void tm_channels_free(struct thin_mount *m);

/* ---- outage.c ---- */

/* Call after each failed attempt to connect. */
void tm_outage_begin(struct thin_mount *m, int err, const char *cause);
/* Whether no gateway is available, or the current one is silent. Call it again at each tick. */
bool tm_is_offline(const struct tm_call *c);
bool tm_is_follower(struct tm_call *c);
/* Whether the caller only waits to end. c->req must be set, and a flush must be described. */
bool tm_caller_is_gone(const struct tm_call *c);

/* ---- nodes.c ---- */

struct tm_node *tm_node_find(struct thin_mount *m, uint64_t id);
/* These two fail the request if they return NULL or false. */
struct tm_node *tm_node_of(fuse_req_t req, uint64_t id);
bool tm_node_path(fuse_req_t req, uint64_t parent, const char *name, char ret[FILES_PATH_LEN]);
struct tm_node *tm_node_directory(struct thin_mount *m, const char *path);
/* Returns a node without lookups and attributes, or NULL without memory. */
struct tm_node *tm_node_new(struct thin_mount *m, const char *path, bool is_directory);
/* Counts a lookup of the file that a response describes. Returns NULL without memory. */
struct tm_node *tm_node_get(struct thin_mount *m, const char *path, const struct thin_response *a);
void tm_node_forget(struct thin_mount *m, struct tm_node *n, uint64_t cnt);
/* Whether all brokers give it the same inode number, which therefore shows a replacement. */
bool tm_node_has_lasting_ino(const struct tm_node *n);
/* Compares the node with the inode number that its path has now, and notes a replacement. */
bool tm_node_check(struct tm_node *n, uint64_t ino);
void tm_node_set_attr(struct tm_node *n, const struct thin_response *a);
/* For a reply to LOOKUP, CREATE or SETATTR. */
struct fuse_entry_param tm_node_entry(struct tm_node *n);
void tm_nodes_rename(struct thin_mount *m, const char *from, struct word to);
void tm_nodes_free(struct thin_mount *m);
/* Fails the request if it returns NULL. */
struct tm_file *tm_file_of(fuse_req_t req, const struct fuse_file_info *fi);

/* ---- assume.c ---- */

/* Counts a lookup and returns its node, or returns NULL if a broker must look the path up. */
struct tm_node *tm_assume(fuse_req_t req, const char *path);
/* Call before the reply to a lookup that a broker has answered. */
void tm_assume_on_lookup(fuse_req_t req, struct tm_node *n);
void tm_assume_on_request(struct thin_mount *m, const struct fuse_in_header *in);
/* Call when a broker has resolved the path. */
void tm_confirm_path(struct thin_mount *m, const char *path);

/* ---- read_ahead.c ---- */

/* Whether a read of this size fetches one record of a stream with commit=shell. */
bool tm_ahead_is_bytewise(const struct tm_file *f, size_t size);
/* Replies to a read if all of its bytes are buffered. */
bool tm_ahead_reply(fuse_req_t req, struct tm_file *f, uint64_t pos, size_t size);
/* Otherwise, this is the size to request, and tm_ahead_keep() takes the response. */
size_t tm_ahead_size(const struct tm_file *f, uint64_t pos, size_t size);
void tm_ahead_keep(struct tm_file *f, uint64_t pos, size_t size, struct word data);
bool tm_ahead_has_unread(const struct tm_file *f);
void tm_ahead_drop(struct tm_file *f);

/* ---- removers.c ---- */

/* Call with the result of an unlink or rmdir. */
void tm_removers_add(const struct tm_call *c, int err);
/* Returns the error of a call that must not be sent. */
MUST_CHECK int tm_removers_check(const struct tm_call *c);

/* ---- unsynced.c. `owner` is the lock owner of a write or a flush. ---- */

void tm_unsynced_add(struct tm_file *f, uint64_t owner);
void tm_unsynced_remove(struct tm_file *f, uint64_t owner);
/* Call when a broker has synced the writes of its own connection. */
void tm_unsynced_on_sync(struct tm_file *f);
void tm_unsynced_on_loss(struct tm_file *f);
/* Whether the process has written records on an earlier connection, which did not sync them. */
bool tm_unsynced_is_unconfirmed(const struct tm_file *f, uint64_t owner);

/* ---- recover.c ---- */

extern const struct tm_file_hooks tm_recovery_hooks;
/* Keeps the states of idle readers current. Returns the time in ms until its next step. */
int tm_recovery_step(struct thin_mount *m);

/* ---- names.c, listings.c, files.c and locks.c ---- */

void tm_names_set_ops(struct fuse_lowlevel_ops *ops);
/* Updates m->space in the background. It also finds out whether an outage has ended. */
void tm_refresh_space(struct thin_mount *m);
void tm_listings_set_ops(struct fuse_lowlevel_ops *ops);
void tm_listings_free(struct thin_mount *m);
void tm_files_set_ops(struct fuse_lowlevel_ops *ops);
/* Closes all files, which stores their incomplete lines. */
void tm_files_release(struct thin_mount *m);
/* The mount stops although files are open. Their members then need not be held. */
void tm_files_end_session(struct thin_mount *m);
void tm_files_free(struct thin_mount *m);
void tm_locks_set_ops(struct fuse_lowlevel_ops *ops);
void tm_locks_on_flush(struct thin_mount *m, struct tm_file *f, uint64_t owner);
void tm_locks_on_release(struct thin_mount *m, struct tm_file *f);
/* Ends the waits that a signal has interrupted, or all of them. */
void tm_locks_end_waits(struct thin_mount *m, bool ends_all);

/* ---- watch.c ---- */

/* Call after all other operations have been set. */
MUST_CHECK int tm_watch_start(struct thin_mount *m, struct fuse_lowlevel_ops *ops);
void tm_watch_stop(struct thin_mount *m);
void tm_watch_on_request(struct thin_mount *m, const struct fuse_in_header *in);
void tm_watch_on_lookup(const struct tm_call *c, struct tm_node *n, const struct thin_response *a);
/* Returns the time in ms until its next step, or -1. */
int tm_watch_step(struct thin_mount *m);

#endif

/*
 * A *handle* is an open file. It holds the state that several kinds of file share, and its kind
 * (file_ops.h) keeps the rest.
 */
#ifndef TOPICFS_FUSEFS_HANDLE_H
#define TOPICFS_FUSEFS_HANDLE_H

#include "fusefs/groups/stream_name.h"
#include "fusefs/parked.h"
#include "fusefs/write/marks.h"
#include "lib/protocol/roaming.h"

/* How an open file is read. The relay stores these values, so they must not change. */
enum read_mode {
	READ_NONE,
	READ_TEXT,	/* a snapshot made at open */
	READ_PLAIN,	/* the growing file */
	READ_LINES,	/* a stream or range of one partition in lines */
	READ_WINDOW,	/* json, msg, and everything of `all` */
	READ_ANSWERS,	/* a produce file opened read-write */
	READ_MEMBER,	/* a group's stream */
	READ_JOIN,	/* `join`, opened read-write */
	READ_REMOTE,	/* of a group that another broker coordinates */
	READ_LOST,	/* nothing works: of the broker before, and what it was is not known */
	READ_QUEUE,	/* a queue's stream, or `receive` */
	READ_VALUE,	/* keys/KEY/value */
	READ_NEW_VALUE, /* the same, opened for writing */
	READ_KEY_LIST,	/* an open directory of keys */
	READ_PREFIX,	/* keys/%PREFIX%/values.json */
};

#define HANDLE_MAGIC 0x68646c65U

struct file_ops;

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by job.
struct handle {
	uint32_t magic;
	enum node_kind kind;
	uint64_t life;		/* life_of() at the open */
	uint64_t fh;		/* what the kernel calls it: its key in fs->files */
	struct be_topic *topic; /* hold refs, or NULL */
	struct be_group *group;
	struct be_partition *part; /* NODE_DATA of one partition */
	struct key_dir *key;	   /* that of its node, or NULL */
	struct view view;
	char *name; /* owned copy, for by-key and sentences */
	char *path; /* owned; NULL: what is above says it */
	bool can_read, can_write;
	bool is_truncated;	    /* by O_TRUNC */
	bool has_listing;	    /* write/config_listing.h */
	bool is_for_stat;	    /* no client has it open (read/path_size.h) */
	bool is_guests;		    /* another mount has opened it */
	bool is_thin;		    /* a thin client has opened it */
	bool is_allowed_by_rule;    /* permission.h */
	uint32_t access_generation; /* that of the mount when the permission was last checked */
	uint32_t uid;
	uint32_t loss_cnt; /* parts_loss_cnt() at the open or the last fsync */
	struct list link;  /* fs->handles */
	struct node *node; /* held; NULL for what has an id of its own */

	const struct file_ops *ops; /* file_ops.h; never NULL */
	void *priv;		    /* the state of this kind of file; ops->release() frees it */

	enum { REWRITE_NONE, REWRITE_EMPTY, REWRITE_REFUSED } rewrite; /* write/append_only.h */

	/* State that several kinds share. */
	struct renderer *renderer; /* of a jsonl reader (read/render.h); owned, or NULL */
	struct rdwr *rdwr; /* the position of a file opened read-write (rdwr.h); owned, or NULL */
	/* Below transactions/: what is written goes there; holds a ref. transaction_file.c */
	struct be_transaction *transaction;
	struct list of_transaction; /* its `files` */
	/* Of a transaction's `control` (transactions/transaction_guard.h). */
	int rejected;	    /* the errno of a write that fails the commit */
	bool is_superseded; /* a newer session of its ID has begun on this forwarding mount */
	struct interceptor *interceptor; /* of write/held_line.h; owned, or NULL */
	int32_t opener; /* the process that opened a file that can hold lines; 0: unknown */
	struct write_marks marks;
	struct written written;
	/* The last write to a producer that was opened with O_TRUNC (write/producer_file.h). */
	struct producer_copy {
		uint64_t owner;
		uint64_t end; /* its end position; 0 unless it has succeeded */
		uint64_t is_in_line;
	} copy;

	/* reading */
	enum read_mode mode;
	struct reader_state reader;
	struct position from; /* of a stream or a range */
	bool is_range;
	struct range *range; /* of a range that can have a size (read/range.h); owned, or NULL */
	/* ESTALE is due for an offset behind the end, which was at met_end. */
	bool is_beyond;
	int64_t met_end;
	uint64_t frontier; /* stream position behind the last byte given */
	/* groups */
	struct be_member *member; /* a stream, or a `join` that was written to */
	struct list waiting;	  /* reads and poll handles that wait for this member */
	int32_t tid, tgid;	  /* the thread that was asked about last, and its process */

	/* For a group's stream (groups/stream_end.h). */
	struct stream_options options;
	struct stream_ends *ends; /* owned, or NULL */
	bool is_resting;	  /* its last read returned 0, and no record has arrived */

	/* For the files of members and workers (groups/member_state.h). */
	bool is_guests_member;		/* another mount has opened it */
	bool sends_state, is_state_new; /* that mount keeps its state; the state has changed */
	bool is_socket_member;		/* a client of a socket keeps its state */
	bool has_continued;	   /* it was opened with a state, and keeps its exact position */
	struct roaming_id roaming; /* of a roaming file */
	bool has_lost_member;	   /* this broker has stopped coordinating its group */

	int32_t last_reader; /* thread; 0: none yet */
	int32_t last_tgid;   /* its process, once it was asked for */
	bool is_polled;
	bool is_resumed; /* of the process before: its logs may not be open yet */

	uint64_t *lock_owners; /* of fcntl locks set through this; lock_owner_cnt of them */
	unsigned lock_owner_cnt;

	struct waiter poll_wait;
	/* The transport that waits for a notification with that key, or NULL. */
	struct fs_transport *poller;
	uint64_t poll_key;
	size_t charged;	       /* file_memory.h */
	uint64_t starved_hash; /* see file_memory_note_refusal(); 0: none */
	struct list parked;    /* this handle's parked requests */
};

/* As where_is_gone(), for an open file. It stays gone after a restore. */
static inline bool handle_is_gone(const struct handle *h)
{
	return (h->topic && h->topic->deleted) || (h->group && h->group->deleted) ||
	       h->life != life_of(h->topic, h->group);
}

/* Turns -ESTALE into -ENODEV if the file will never work again, because programs retry ESTALE. */
int handle_errno(const struct handle *h, int err);

/* fh: the key that the kernel knows it by already, or 0. */
MUST_CHECK int handle_new(struct fs *fs, const struct where *w, int flags, uint32_t uid,
			  uint64_t fh, struct handle **ret);
void handle_free(struct fs *fs, struct handle *h);
/* Releases the state of the file's current kind, and makes it a file of another kind. */
void handle_set_ops(struct fs *fs, struct handle *h, const struct file_ops *ops, void *priv);
/* Sets h->part if the file names one partition, and opens its log. 0 or an errno with why. */
MUST_CHECK int handle_open_part(struct read_ctx *rc, struct handle *h, struct be_why *why);
/* The same after a restart, without waiting for the log. -EIO: there is no such partition. */
MUST_CHECK int handle_resume_part(struct handle *h);
/* Whether a read at the frontier would not wait. */
bool handle_is_readable(struct read_ctx *rc, struct fs *fs, struct handle *h);
/* If the POLL asks for a notification, makes its transport the file's poller. */
void handle_set_poller(struct fs_req *req, struct handle *h);
/* Notifies the file's poller, if it has one. */
void handle_wake_poller(const struct handle *h);
void handle_path(const struct handle *h, char *buf, size_t len);
/* An owner of fcntl locks that were set through this open file: a process, whose FLUSH ends them,
 * or the open file itself (F_OFD_SETLK), of which only RELEASE tells. 0 or -ENOMEM. */
MUST_CHECK int handle_own_lock(struct handle *h, uint64_t owner);
/* The process of a thread; the last answer is kept. */
int32_t handle_tgid(struct handle *h, int32_t tid);

/* Whether the file's reads wait in its own list, for fs_on_member(). */
static inline bool handle_is_consumer(const struct handle *h)
{
	return h->mode == READ_MEMBER || h->mode == READ_JOIN || h->mode == READ_QUEUE;
}

/* The object that a request on the file works on. */
struct work_scope handle_object(const struct handle *h);
#define WORK_ON_FILE(h)                                                                            \
	const struct work_scope object = handle_object(h);                                         \
	WORK_ON(object.kind, object.name)

#endif

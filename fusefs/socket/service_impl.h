/*
 * A client's request runs as a chain of *steps*. A step either ends the request with
 * client_finish(), or starts one operation with client_ask() and names the step that handles the
 * reply. A reply can arrive in the middle of other work, so it is only stored. files_step() then
 * runs the next step.
 *
 * If a client has gone, its chain continues, but every operation that does not release something
 * fails with EINTR. The ordinary error paths therefore clean up.
 */
#ifndef TOPICFS_FUSEFS_SOCKET_SERVICE_IMPL_H
#define TOPICFS_FUSEFS_SOCKET_SERVICE_IMPL_H

#include "fusefs/fs.h"
#include "shared/callers/caller.h"
#include "shared/callers/labels.h"

struct client;

typedef void client_step(struct client *c);

/* A node that the client has looked up, and must forget. */
struct client_node {
	uint64_t id; /* 0: none */
	struct stat attr;
};

/* The processes whose labels a connection keeps. */
enum thin_pin { PIN_CALLER, PIN_OPENER, PIN_READER, PIN_WRITER, PIN_CNT };

struct thin_file {
	bool is_extended; /* a thin mount has opened it */
	bool has_read, has_ended, is_torn;
	bool wants_sync, is_unsynced; /* see THIN_WANTS_SYNC */
	uint64_t state_hash;	      /* of the last state that was sent, or 0 */
};

/* The additional state of a connection to SOCKET_THIN. */
struct thin_channel {
	uint64_t client_id;
	bool is_exiting;       /* see FILES_LAST_REQUEST */
	struct thin_request q; /* the current or last request */
	struct label *pins[PIN_CNT];
	struct thin_file file;
	/* The source of a rename, while its target is resolved. */
	struct client_node old_dir;
	char old_name[NODE_NAME_MAX + 1];
};

struct client {
	struct caller caller;
	struct fs *fs;
	struct socket_stream *stream; /* NULL: the connection has ended */
	bool is_gone;		      /* the connection has ended, or is about to */
	bool is_draining;	      /* the current request is its last */
	bool delays_goodbye;	      /* see stream_delay_goodbye() */
	bool is_hidden;		      /* its process is outside the broker's PID namespace */
	uint32_t process;	      /* if so, the number that identifies that process */
	struct thin_channel *thin;    /* owned; NULL for SOCKET_FILES */
	struct list link, run_link;

	/* The current request, and the frame that it points into. */
	bool is_busy;
	struct files_request q;
	struct buf frame;
	struct buf queued;	 /* the frame of the next request, if its length is not 0 */
	struct files_response a; /* so far; without the next two */
	char *message;		 /* owned, or NULL */
	struct buf data;
	struct buf opening; /* the data of its FS_OPEN */

	/* The last operation. Its reply updates `node` or appends to `data` as soon as it arrives.
	 */
	struct fs_req req;
	client_step *next; /* NULL: nothing is pending */
	bool was_interrupted;
	int err;
	char *remark;	/* owned; the message for err, or NULL */
	uint64_t value; /* that of the reply, or the length of its data */
	uint32_t open_flags;

	/* The path walk. `node` is also the node of the open file. */
	struct client_node dir, node;
	size_t path_pos;
	char name[NODE_NAME_MAX + 1];
	bool is_retry; /* the walk was repeated after ESTALE */

	/* The open file. */
	bool is_open, is_seekable;
	bool is_notified; /* it may have become readable since the last poll */
	uint32_t flags;
	uint64_t fh; /* 0: a directory or O_PATH, which have no handle */
	uint64_t pos;
};

static inline bool client_is_extended(const struct client *c)
{
	return c->thin && c->thin->q.is_extended;
}

static inline enum thin_op client_op(const struct client *c)
{
	return c->thin ? c->thin->q.op : THIN_BASIC;
}

/* Returns NULL if no file is open, or if it has no handle. */
static inline struct handle *client_handle(const struct client *c)
{
	return c->is_open && c->fh ? slots_find(&c->fs->files, c->fh) : NULL;
}

/* service.c */
/* Starts an operation. Unless it has a node, it is about its name in c->dir, or else about c->node.
 */
void client_ask(struct client *c, struct fs_args in, client_step *next);
/* Returns false if the operation has failed, and makes its error the client's unless there already
 * is one. */
bool client_take(struct client *c);
/* A last step: responds with the error of the operation, if any. */
client_step client_on_done;
/* Responds. err is used unless the request has already failed. */
void client_finish(struct client *c, int err);

/* path.c */
/* Starts a request that has a path. */
void path_begin(struct client *c);
/* A last step: responds with the attributes of c->node. */
client_step path_finish_stat;
/* Repeats the request once if the last operation failed with ESTALE, as the kernel does. */
bool path_retry(struct client *c);
void path_forget(struct client *c, struct client_node *n);

/* open_file.c */
/* These two continue a request whose path was resolved, and whose permissions were checked. */
void open_file_open(struct client *c);
void open_file_list(struct client *c);
/* Appends the entries of a reply to READDIR to the response. */
void open_file_take_entries(struct client *c, struct word entries);
/* Starts a request about the open file. */
void open_file_begin(struct client *c);
/* Continues FILES_WAIT after a notification, or when it must end. */
void open_file_wait(struct client *c);
/* Closes the file after the connection has ended, and discards its incomplete input. */
void open_file_abandon(struct client *c);

/* roaming_file.c */
/* These three do nothing unless the file roams, or the request asks for that. */
/* Prepares the data of the FS_OPEN. */
void roaming_file_prepare(struct client *c);
void roaming_file_on_open(struct client *c);
/* Completes c->a, which then borrows `state`. */
void roaming_file_respond(struct client *c, struct buf *state);
/* Whether the coordinator must hold the member of a file whose connection has ended. */
bool roaming_file_is_held(const struct client *c);

/* thin_ops.c */
/* Checks a new request, and sets its process. */
MUST_CHECK int thin_admit(struct client *c, label_pid_check *is_taken);
void thin_unpin(struct thin_channel *t);
/* Makes err the request's error, adds it to `errors`, and returns it. */
int thin_refuse(struct client *c, int err, const char *message);
/* Starts any operation but THIN_BASIC and THIN_INTERRUPT. */
void thin_begin(struct client *c);
/* These two continue a request whose paths were resolved. */
void thin_truncate(struct client *c);
void thin_rename(struct client *c);

/* thin_state.c */
/* The flags that a THIN_REOPEN needs besides its own. */
uint32_t thin_state_reopen_flags(const struct client *c);
/* Call these before and after an open. If the second one fails, close the file. */
MUST_CHECK int thin_state_check_open(struct client *c);
MUST_CHECK int thin_state_on_open(struct client *c);
/* Whether the client is a thin mount that can reopen this file with its incomplete input. */
bool thin_state_can_continue(const struct client *c, const struct handle *h);
/* Appends c->a as an extended response. */
void thin_state_respond(struct client *c, struct buf *frame);

#endif

/*
 * Request forwarding between the mounts of a cluster. Each shard of the groups and
 * transactional ids has a coordinator, and so has each shard of the resumable producers. These
 * files work on every mount, because the other brokers forward the requests to the
 * coordinator, as FUSE messages (fusefs/fs_wire.h).
 *
 * remote.c is the sending side. guest.c is the receiving side. It is a transport (fusefs/request.h)
 * for each sending mount, so the same code serves local and forwarded requests.
 *
 * A request is resent until it is answered, and is executed only once. When the coordinator
 * changes, open files are reopened on the new one, with their state (groups/member_state.h).
 *
 * Producer requests take this path even if this broker is their coordinator. Another coordinator
 * may have to repeat a write, so every write carries an explicit position.
 */
#ifndef TOPICFS_FUSEFS_REMOTE_H
#define TOPICFS_FUSEFS_REMOTE_H

#include "fusefs/file_ops.h"

struct id_scope;
struct remote;

/* Follows the reply to the OPEN of a worker's file. */
#define REMOTE_HAS_TRAILERS 'q'
/* The node ID of the coordinator for that session, or 0 if there is none at the moment. is_asked
 * means that a request is waiting for one. */
uint32_t remote_node(const struct fs *fs, uint64_t session, bool is_asked);

/* ---- The sending side ---- */

MUST_CHECK int remote_new(struct fs *fs);
void remote_free(struct fs *fs);
/* Whether this broker is in a cluster and is not the group's coordinator. */
bool remote_is_away(const struct fs *fs, const struct be_group *g);
/* The same for the coordinator that serves an open file. */
bool remote_file_is_away(const struct fs *fs, const struct handle *h);
/* Whether this kind is a status file whose text and size come from the coordinator. */
bool remote_is_text(enum node_kind kind);
/*
 * Whether requests for this open file must be forwarded. A file that was opened locally is handed
 * over by its first forwarded request. If a process joined a group through forwarding, its control
 * requests are forwarded too, even after this broker becomes the coordinator. req may be NULL for a
 * producer's file.
 */
bool remote_takes(struct fs *fs, struct fs_req *req, struct handle *h);
/* These functions take ownership of the request. */
void remote_open(struct fs *fs, struct fs_req *req, struct handle *h, int flags);
void remote_read(struct file_read *rd);
/* As file_ops.forward_read: forwards a new or parked read if remote_takes() says so. */
bool remote_takes_read(struct file_read *rd);
/* Whether a lookup must be forwarded, because only the coordinator knows whether the file exists or
 * how large it is. */
bool remote_knows_name(struct fs *fs, struct fs_req *req, const struct where *dir,
		       const char *name);
void remote_look_up(struct fs_req *req, const struct where *dir);
/* Whether a directory listing must be forwarded. */
bool remote_lists(const struct fs *fs, const struct where *dir);
void remote_list(struct fs_req *req, const struct where *dir);
/* Whether only the coordinator knows the size of this file. */
bool remote_has_size(const struct fs *fs, const struct where *w);
/* Replies to a GETATTR, or to a SETATTR with a size, which fails unless that is the current one. */
void remote_attr(struct fs_req *req, const struct where *w);
void remote_rmdir(struct fs_req *req, enum node_kind dir);
/* Creates a transactional id. */
void remote_mkdir(struct fs_req *req);
/* Whether the current request must be forwarded if it is under transactions/. True in a cluster,
 * except for a guest's request. */
bool remote_has_transactions(const struct fs *fs);
/* A transactional id that was looked up on the coordinator, or NULL if it is no longer cached. */
struct be_transaction *remote_transaction(const struct fs *fs, uint64_t serial);
/* The same by name. The newest one wins, and it may have been deleted. */
struct be_transaction *remote_transaction_find(const struct fs *fs, const char *name);
/* Frees the cached ids. Call after all nodes are freed. */
void remote_transactions_free(struct fs *fs);
void remote_on_answer(struct fs *fs, uint32_t node, const struct remote_head *head,
		      const void *data, size_t len);
/* Sends the requests that are due. */
void remote_step(struct fs *fs, int64_t mono_ms);
/* Whether a coordinator has yet to confirm that a file is closed. */
bool remote_is_closing(const struct fs *fs);
/* Fails the clients' pending requests with ENOTCONN. */
void remote_end(struct fs *fs);

/* ---- The receiving side ---- */

/* Handles a request from the mount of broker `node`. */
void guest_on_request(struct fs *fs, uint32_t node, const struct id_scope *scope,
		      const struct remote_head *head, const void *data, size_t len);
/* Closes the files of guests whose broker has died or whose coordinator has moved. */
void guest_step(struct fs *fs);
void guest_free_all(struct fs *fs);

#endif

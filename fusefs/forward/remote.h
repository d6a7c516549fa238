/*
 * Consumer groups, and producers, on the mounts of a cluster. One broker coordinates the groups,
 * and what stands below groups/ is its; another one, or the same, owns all producers. Both can be
 * used on every mount, since the other brokers hand requests about them on, as FUSE has them.
 * remote.c is the mount that hands on; guest.c does the requests, by a session of libfuse for each
 * such mount, so that the code of a mount of its own serves both.
 *
 * A request is sent again until it is answered, and done once. An open file is opened again where
 * another broker coordinates the groups now: a stream goes on at what is committed.
 *
 * Requests about producers go this way also where their owner is this broker. A write may have to
 * be done again by another owner, so it names its position in any case.
 */
#ifndef TOPICFS_FUSEFS_REMOTE_H
#define TOPICFS_FUSEFS_REMOTE_H

#include "fusefs/file_ops.h"

struct remote;

/* What brokers do for all mounts. Sessions tell by their lowest bit what they are for. */
enum remote_for { REMOTE_FOR_GROUPS, REMOTE_FOR_PRODUCERS, REMOTE_FOR_CNT };
/* The broker that does it; 0: none for the moment. is_asked: a request waits for it. */
uint32_t remote_node(const struct fs *fs, enum remote_for what, bool is_asked);

/* ---- The mount that hands on ---- */

MUST_CHECK int remote_new(struct fs *fs);
void remote_free(struct fs *fs);
/* Whether another broker coordinates the groups, or none does for the moment. */
bool remote_is_away(const struct fs *fs);
/* Whether the coordinator says the text of such files, and how long it is. */
bool remote_is_text(enum node_kind kind);
/* Whether requests for this open file go there. One that was opened while this broker coordinated
 * the groups is handed over by that. What a member does that joined there goes that way also where
 * this broker coordinates since. req may be NULL for a producer's. */
bool remote_takes(struct fs *fs, fuse_req_t req, struct handle *h);
/* They take over the request. */
void remote_open(struct fs *fs, fuse_req_t req, struct handle *h, int flags);
void remote_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
		 unsigned flags);
/* As file_ops.forward_read: forwards a new or parked read if remote_takes() says so. */
bool remote_takes_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
		       unsigned flags, struct parked *p);
/* Whether the coordinator is to be asked for what stands in that directory under that name, since
 * it knows whether it is there, or its size. */
bool remote_knows_name(const struct fs *fs, fuse_req_t req, const struct where *dir,
		       const char *name);
void remote_look_up(struct fs *fs, fuse_req_t req, fuse_ino_t dirid, const struct where *dir,
		    const char *name);
/* The same for all names. */
bool remote_lists(const struct fs *fs, enum node_kind kind);
void remote_list(struct fs *fs, fuse_req_t req, const struct where *dir, size_t size, uint64_t off);
/* The same for the size of a file. */
bool remote_has_size(const struct fs *fs, enum node_kind kind);
void remote_attr(struct fs *fs, fuse_req_t req, fuse_ino_t ino, const struct where *w);
/* Of a producer's file: refused where it has another size. */
void remote_cut(struct fs *fs, fuse_req_t req, fuse_ino_t ino, const struct where *w,
		uint64_t size);
void remote_rmdir(struct fs *fs, fuse_req_t req, enum node_kind dir, const char *name);
/* Of a transactional id. */
void remote_mkdir(struct fs *fs, fuse_req_t req, const char *name, mode_t mode);
/* Whether what stands below transactions/ is asked for elsewhere: on the mounts of a cluster. */
bool remote_has_transactions(const struct fs *fs);
/* One that was looked up there. NULL: it is not known any more. */
struct be_transaction *remote_transaction(const struct fs *fs, uint64_t serial);
/* No node is left. */
void remote_transactions_free(struct fs *fs);
void remote_on_answer(struct fs *fs, uint32_t node, const struct remote_head *head,
		      const void *data, size_t len);
/* Sends what is due. */
void remote_step(struct fs *fs, int64_t mono_ms);
/* Everything that waits is answered. */
void remote_end(struct fs *fs);

/* ---- The coordinator ---- */

/* A request of that broker's mount. */
void guest_on_request(struct fs *fs, uint32_t node, const struct remote_head *head,
		      const void *data, size_t len);
/* Ends what dead brokers had open. */
void guest_step(struct fs *fs);
void guest_free_all(struct fs *fs);

#endif

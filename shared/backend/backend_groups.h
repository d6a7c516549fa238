/*
 * The group coordinator, as the mount uses it: consumer groups and their members. backend.h has the
 * calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_GROUPS_H
#define TOPICFS_FUSEFS_BACKEND_GROUPS_H

#include "shared/backend/backend.h"

/* A connected member: an open stream, or an open `join` that was written to. Owned by the
 * broker. */
struct be_member;

/* A partition that is assigned to a member. */
struct be_share {
	struct be_partition *part; /* borrowed while the partition is assigned */
	uint64_t since; /* the generation of the assignment; differs after a reassignment */
	bool leaving;	/* being revoked: finish a partly read record, but deliver no more */
};

/* The writable control files of a group. */
enum be_group_file {
	BE_GROUP_COMMIT,
	BE_GROUP_SEEK,
	BE_GROUP_REJECT,
	BE_GROUP_OFFSET,
	BE_GROUP_ACK
};

/* Why the file of a member or a worker is closed. */
enum be_close {
	BE_CLOSE_FINAL,
	BE_CLOSE_SESSION, /* its mount's forwarding session has ended, so the mount may reopen it */
	/* Its client may reopen it, because the broker restarts or because the file roams. */
	BE_CLOSE_RESTART,
};

/* With this and the member ID, a file continues as the same member on another coordinator. */
struct be_claim {
	uint64_t token;	     /* 0: the member cannot be resumed */
	uint64_t stamp;	     /* the file knows the assignments and seeks up to this one */
	uint64_t generation; /* of the last line of `join` */
};

/* The saved state of `join`: the first request, the last request ("" if there was only one), and
 * the last assignment line that was returned. */
struct be_joined {
	const char *first, *last, *line;
	size_t first_len, last_len, line_len;
};

/* The session numbers of forwarded requests have 14 bits for the shard. */
#define GROUP_SHARDS_MAX 4096U

/* The number of shards. It starts at 1 and rises at most once, to GROUP_SHARDS_MAX or less. */
uint32_t be_group_shard_cnt(struct host *host);
/* The node ID of a shard's coordinator, or 0 if there is none at the moment. Each shard also has a
 * share of the transactional ids. */
uint32_t be_group_node(struct host *host, uint32_t shard, bool is_asked);

/* ---- Groups. The first eight calls work like those for topics ---- */
struct be_group *be_group_find(struct host *host, const char *name);
struct be_group *be_group_by_serial(struct host *host, uint64_t serial);
struct be_group *be_group_next(struct host *host, const char *after);
void be_group_unref(struct host *host, struct be_group *g);
int be_group_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		    struct completion *token, struct be_why *why);
int be_group_delete(struct host *host, struct be_group *g, const struct be_caller *c,
		    struct completion *token, struct be_why *why);
int be_group_config(struct host *host, struct be_group *g, const struct be_caller *c,
		    const char *text, size_t len, struct completion *token, struct be_why *why);
int be_group_perm(struct host *host, struct be_group *g, const struct be_caller *c,
		  const struct be_perm *perm, struct completion *token, struct be_why *why);
/* Whether this write to `config` needs the coordinator's consent, which be_group_check_empty()
 * gives or refuses with -EBUSY. */
bool be_group_changes_mode(struct be_group *g, const char *text, size_t len);
int be_group_check_empty(struct host *host, struct be_group *g, struct be_why *why);
/*
 * Handles a write to a control file, atomically. For BE_GROUP_OFFSET, t and partition
 * select the offset. c->tgid must be set. Returns 0, -EINPROGRESS or an errno with why.
 */
int be_group_write(struct read_ctx *rc, struct host *host, struct be_group *g,
		   enum be_group_file file, const struct be_caller *c, struct be_topic *t,
		   uint32_t partition, const char *text, size_t len, struct completion *token,
		   struct be_why *why);
/* Waits until the group's writes would survive the loss of this broker. Returns 0, -ENOMEM or
 * -EINPROGRESS. The token completes with -EHOSTUNREACH if the coordinator moves. */
int be_group_keep(struct host *host, struct be_group *g, struct completion *token);
/* Syncs all of the group's commits to disk. */
int be_group_fsync(struct host *host, struct be_group *g, struct completion *token);
/* be_group_text() renders config, state or lag, and returns -EAGAIN while logs are being recovered.
 * be_member_text() renders one member, or returns -ENOENT. The id "self" means the caller's own
 * member, and requires c->tgid. Both omit the topics that are hidden from a login. */
int be_group_text(struct read_ctx *rc, struct host *host, enum be_text what, struct be_group *g,
		  const struct be_caller *c, struct buf *out, struct be_why *why);
/* These two render the files of lib/protocol/group_list.h, and fail like be_group_text(). */
int be_group_list(struct read_ctx *rc, struct host *host, struct be_group *g, const char *topic,
		  const struct be_caller *c, struct buf *out, struct be_why *why);
int be_group_shards(struct host *host, const struct be_caller *c, struct buf *out);
/* Fails with -EACCES if the caller is a login that may not describe the topic. */
int be_group_check_shown(struct host *host, const struct be_caller *c, struct be_topic *t,
			 struct be_why *why);
int be_member_text(struct host *host, struct be_group *g, const char *id, const struct be_caller *c,
		   struct buf *out);
/* Iterates over the members in join order. Returns the id of the member after *slot and updates
 * *slot, or returns NULL at the end. Start with UINT32_MAX. */
const char *be_member_id_next(struct be_group *g, uint32_t *slot);
/* The text of offsets/T/P, which is empty if no offset is committed. */
int be_group_offset_text(struct read_ctx *rc, struct host *host, struct be_group *g,
			 struct be_topic *t, uint32_t partition, struct buf *out,
			 struct be_why *why);
/* Fills an empty buffer with a pointer to the topic of each committed offset, sorted by name. */
void be_group_offset_topics(struct host *host, struct be_group *g, struct buf *ret);
/* Whether the partition has a committed offset. */
bool be_group_has_offset(struct host *host, struct be_group *g, struct be_topic *t,
			 uint32_t partition);

/* ---- The file `redrive` of a dead-letter topic ---- */
/* Whether the file can be opened. *ret_why is static. */
int be_redrive_check(const struct be_topic *t, const char **ret_why);
/* Selects the coordinator that serves the file, like be_group.hash. */
uint32_t be_redrive_hash(struct host *host, const struct be_topic *t);
/* Runs a command. Returns 0, -EINPROGRESS or an errno with why. */
int be_redrive_write(struct host *host, struct be_topic *t, const struct be_caller *c,
		     struct word text, struct completion *token, struct be_why *why);
int be_redrive_text(struct host *host, const struct be_topic *t, struct buf *out,
		    struct be_why *why);

/* ---- Members ---- */
/*
 * Joins the group for a stream, topics/T. A missing topic is not an error, but leaves a
 * note for `errors` in why. `owner` is opaque, and is passed back to fs_on_member(). Fails
 * with -EACCES, -ENOENT (the group was deleted), -ENOSPC or -ENOMEM.
 */
int be_member_open(struct host *host, struct be_group *g, const char *topic,
		   const struct be_caller *c, void *owner, struct be_member **ret,
		   struct be_why *why);
/*
 * Handles a write to `join`. If *m is NULL, joins the group and sets *m. Otherwise the text
 * changes the subscription, or is a heartbeat if it is an empty line. Missing topics are
 * noted as in be_member_open(). Fails with -EINVAL, -EEXIST, -EACCES or -ESTALE.
 */
int be_member_join(struct host *host, struct be_group *g, const char *text, size_t len,
		   const struct be_caller *c, void *owner, struct be_member **m,
		   struct be_why *why);
/* The member's id, valid until the next call; "" if it is no longer a member. */
const char *be_member_id(const struct be_member *m);
/* Reattaches a stream that the previous process opened as member `id`. Returns -ENOENT if that
 * member does not exist. Call be_members_resumed() after the last file, to remove the members that
 * were not reattached. */
int be_member_resume(struct host *host, struct be_group *g, const char *id, const char *topic,
		     const struct be_caller *c, void *owner, struct be_member **ret);
/* be_member_resume() for `join`. */
int be_member_rejoin(struct host *host, struct be_group *g, const char *id,
		     const struct be_joined *was, const struct be_caller *c, void *owner,
		     struct be_member **ret);
void be_members_resumed(struct host *host);
/* The file was closed (RELEASE). Frees m. */
void be_member_close(struct host *host, struct be_member *m, enum be_close how);
/* The member's mount shuts down. The member leaves, although its file is still open. */
void be_member_quit(struct host *host, struct be_member *m);
/* Returns the ID under which the member has last joined, even if it was removed since. */
const char *be_member_claim(const struct be_member *m, struct be_claim *ret);
/* Reattaches a file from another coordinator or session: a stream of `topic`, or `join` with `was`.
 * If the group no longer has the member, be_member_refuses() is true, and the next read joins
 * again. */
int be_member_reclaim(struct host *host, struct be_group *g, const char *id,
		      const struct be_claim *claim, const char *topic, const struct be_joined *was,
		      const struct be_caller *c, void *owner, struct be_member **ret,
		      struct be_why *why);
/* Gets the caller that has joined. Appends its name and groups as remote_put_caller() does. */
void be_member_caller(const struct be_member *m, struct buf *out, struct be_caller *ret);
/* Whether the member has had p without a seek or an interruption since that stamp. */
bool be_member_has_kept(const struct be_member *m, const struct be_partition *p, uint64_t stamp);
/* Under the previous coordinator, it has read p up to `end`, in that leader epoch. */
void be_member_has_read(const struct be_member *m, const struct be_partition *p, int64_t end,
			int32_t epoch);
/* Whether its next manual commit of p may cover records that the log has lost.
 * be_member_keep_loss() passes that on to the next coordinator. */
bool be_member_has_loss(const struct be_member *m, const struct be_partition *p);
void be_member_keep_loss(const struct be_member *m, const struct be_partition *p);
/* The node has answered a roll call: it has reopened all its files of the shard. */
void be_members_reclaimed(struct host *host, uint32_t node, uint32_t shard);
/* The leader epoch of the record before off, or -1. */
int32_t be_epoch_before(struct read_ctx *rc, struct be_partition *p, int64_t off);
/*
 * Call when process tgid starts a read. Counts as a heartbeat, and brings the group's
 * assignment up to date. Returns -ESTALE with why if the group was deleted, if the member
 * is fenced (on every read), or if it was expelled (once, after it has rejoined).
 */
int be_member_begin(struct read_ctx *rc, struct host *host, struct be_member *m, int32_t tgid,
		    struct be_why *why);
/* Whether be_member_begin() would fail. poll then reports the file as readable. */
bool be_member_refuses(struct be_member *m);
/* Report that the read was parked, was interrupted while parked, or was answered. */
void be_member_waits(struct host *host, struct be_member *m);
void be_member_interrupted(struct host *host, struct be_member *m);
void be_member_answered(struct host *host, struct be_member *m);
/* For `join`: appends the current generation's assignment line and marks it as delivered. Returns
 * -ENOMSG if there is no new line. */
int be_member_line(struct host *host, struct be_member *m, struct buf *out);
bool be_member_has_line(struct be_member *m);
/* For a stream: stores up to max assigned partitions in ret, and returns the total number. */
unsigned be_member_shares(struct be_member *m, struct be_share *ret, unsigned max);
/* Whether the member has every partition that the current assignment gives it. */
bool be_member_is_settled(struct be_member *m);
/* Call when the member has nothing to read. Returns -ENOMSG if the read should wait, or -EACCES
 * with why if the member may not read its topic. */
int be_member_idle(struct host *host, struct be_member *m, struct be_why *why);
/*
 * Finds the starting offset of a newly assigned partition: the committed offset, or the one
 * that auto.offset.reset selects. Returns -ESTALE with why, once, if retention has deleted
 * the offset, the offset is past the end, or the reset policy is none. *ret_offset is then
 * the offset to resume at. Returns -EINPROGRESS while a commit for the partition is
 * pending, and fs_on_member() follows. Also fails with -EACCES, -EIO or -EAGAIN (not in the
 * page cache).
 */
int be_member_position(struct read_ctx *rc, struct host *host, struct be_member *m,
		       struct be_partition *p, int64_t *ret_offset, struct be_why *why);
/* Call when reporting to the consumer that it skips unread records of p. The group gets this error
 * only once. If other partitions are affected too, why is extended to say so. */
void be_member_resumes(struct host *host, struct be_member *m, struct be_partition *p,
		       struct be_why *why);
/* If counts_deliveries is set: whether the failed record at off is still in its retry backoff.
 * fs_on_member() signals when to ask again. */
bool be_member_rests(struct host *host, struct be_member *m, struct be_partition *p, int64_t off);
/*
 * If counts_deliveries is set, call this before delivering the record at off.
 *
 *   0             the delivery is counted; deliver the record
 *   -ENOMSG       the record has become a dead-letter record; skip it
 *   -EINPROGRESS  the count is being recorded; retry after fs_on_member()
 *   -EBUSY        the record is being dead-lettered; retry after fs_on_member()
 *   other errors  do not deliver the record
 */
int be_member_deliver(struct read_ctx *rc, struct host *host, struct be_member *m,
		      struct be_partition *p, int64_t off, struct be_why *why);
/* Call before the reply that delivers the records before off. In `on-read` mode this commits them,
 * and they must not be delivered if it fails. */
int be_member_given(struct host *host, struct be_member *m, struct be_partition *p, int64_t off,
		    struct be_why *why);
/* The records before off are processed. Commits them in `next-read` mode, and completes a
 * revocation that waits for them. A failed commit is retried with the next one. */
void be_member_dealt(struct host *host, struct be_member *m, struct be_partition *p, int64_t off);
/* The member has processed all of p, and compaction removed the records just before off, the log
 * end. Commits off unless the group commits manually. */
void be_member_drained(struct host *host, struct be_member *m, struct be_partition *p, int64_t off);

#endif

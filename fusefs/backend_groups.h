/*
 * The group coordinator, as the mount uses it: consumer groups and their members. backend.h has the
 * calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_GROUPS_H
#define TOPICFS_FUSEFS_BACKEND_GROUPS_H

#include "fusefs/backend.h"

/* A member that is connected: an open stream, or an open `join` that was written to. The broker's.
 */
struct be_member;

/* A partition that a member may read. */
struct be_share {
	struct be_partition *part; /* borrowed while the share is held */
	uint64_t since; /* the generation that gave it: another number is another holding of it */
	bool leaving;	/* nothing new is to be given; a record half given is finished */
};

/* Control files of a group that are written. */
enum be_group_file { BE_GROUP_COMMIT, BE_GROUP_SEEK, BE_GROUP_REJECT, BE_GROUP_OFFSET };

/* What was written to `join` first, and last ("": nothing else), and the line that was told last.
 */
struct be_joined {
	const char *first, *last, *line;
	size_t first_len, last_len, line_len;
};

struct group_backend {
	void *ctx;

	/* The broker that coordinates the groups; 0: none does for the moment. */
	uint32_t (*node)(void *ctx, bool is_asked);

	/* ---- Groups: as topics ---- */
	struct be_group *(*find)(void *ctx, const char *name);
	struct be_group *(*by_serial)(void *ctx, uint64_t serial);
	struct be_group *(*next)(void *ctx, const char *after);
	void (*unref)(void *ctx, struct be_group *g);
	int (*create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
		      struct completion *token, struct be_why *why);
	int (*delete)(void *ctx, struct be_group *g, const struct be_caller *c,
		      struct completion *token, struct be_why *why);
	int (*config)(void *ctx, struct be_group *g, const struct be_caller *c, const char *text,
		      size_t len, struct completion *token, struct be_why *why);
	int (*perm)(void *ctx, struct be_group *g, const struct be_caller *c,
		    const struct be_perm *perm, struct completion *token, struct be_why *why);
	/*
	 * A write to a control file; of BE_GROUP_OFFSET t and partition say which. Applied whole or
	 * not at all. c->tgid must be known. 0, -EINPROGRESS (token) or an errno with why.
	 */
	int (*write)(void *ctx, struct be_group *g, enum be_group_file file,
		     const struct be_caller *c, struct be_topic *t, uint32_t partition,
		     const char *text, size_t len, struct completion *token, struct be_why *why);
	/* 0: what was written of the group survives this broker. -EINPROGRESS: the token comes back
	 * when it does, or with -EHOSTUNREACH, where another broker coordinates it. -ENOMEM. */
	int (*keep)(void *ctx, struct be_group *g, struct completion *token);
	/* Everything committed in this group on stable storage: as fsync. */
	int (*fsync)(void *ctx, struct be_group *g, struct completion *token);
	/* config, state and lag (-EAGAIN: logs are being recovered); and one member by id ("self":
	 * the caller's own; c->tgid must be known). -ENOENT: no such member. */
	int (*text)(void *ctx, enum be_text what, struct be_group *g, struct buf *out,
		    struct be_why *why);
	int (*member_text)(void *ctx, struct be_group *g, const char *id, const struct be_caller *c,
			   struct buf *out);
	/* The id of the member behind *slot (UINT32_MAX: of the first) in the order of joining, and
	 * its slot; NULL: there is none. */
	const char *(*member_id_next)(void *ctx, struct be_group *g, uint32_t *slot);
	/* The text of offsets/T/P: empty where nothing is committed. */
	int (*offset_text)(void *ctx, struct be_group *g, struct be_topic *t, uint32_t partition,
			   struct buf *out, struct be_why *why);
	/* Whether anything of the topic, or of that partition, is committed: for listings. */
	bool (*has_offsets)(void *ctx, struct be_group *g, struct be_topic *t);
	bool (*has_offset)(void *ctx, struct be_group *g, struct be_topic *t, uint32_t partition);

	/* ---- Members ---- */
	/*
	 * Opens topics/T as a stream: joins. The topic need not exist: why says so then, for
	 * /errors. owner: the mount's, given back by fs_on_member(). -EACCES, -ENOENT (the group is
	 * gone), -ENOSPC, -ENOMEM.
	 */
	int (*member_open)(void *ctx, struct be_group *g, const char *topic,
			   const struct be_caller *c, void *owner, struct be_member **ret,
			   struct be_why *why);
	/*
	 * A write to `join`. *m NULL: joins, and *m is the member then; else the subscription
	 * changes, or (an empty line) it is a sign of life. Topics that do not exist as above.
	 * -EINVAL, -EEXIST, -EACCES, -ESTALE.
	 */
	int (*member_join)(void *ctx, struct be_group *g, const char *text, size_t len,
			   const struct be_caller *c, void *owner, struct be_member **m,
			   struct be_why *why);
	/* Its name, until the next call of this kind; "": it is none now. */
	const char *(*member_id)(void *ctx, const struct be_member *m);
	/* A stream that the process before has opened as the member of that id. -ENOENT: there is
	 * none of it. When all are back, the others are gone: members_resumed(). */
	int (*member_resume)(void *ctx, struct be_group *g, const char *id, const char *topic,
			     const struct be_caller *c, void *owner, struct be_member **ret);
	/* The same of `join`. */
	int (*member_rejoin)(void *ctx, struct be_group *g, const char *id,
			     const struct be_joined *was, const struct be_caller *c, void *owner,
			     struct be_member **ret);
	void (*members_resumed)(void *ctx);
	/* The file was closed (RELEASE). Frees m. */
	void (*member_close)(void *ctx, struct be_member *m);
	/*
	 * A read of its file begins, by that process: a sign of life, and the group is settled.
	 * -ESTALE with why: it was expelled (once: it has joined anew by then) or fenced (each
	 * time), or the group was deleted.
	 */
	int (*member_begin)(void *ctx, struct be_member *m, int32_t tgid, struct be_why *why);
	/* Whether member_begin() would refuse: poll says readable then. */
	bool (*member_refuses)(void *ctx, struct be_member *m);
	/* The read is parked; was interrupted while it was parked; is answered. */
	void (*member_waits)(void *ctx, struct be_member *m);
	void (*member_interrupted)(void *ctx, struct be_member *m);
	void (*member_answered)(void *ctx, struct be_member *m);
	/* Of `join`: appends the line of the present generation where it was not given yet (and
	 * counts it as given). -ENOMSG: there is none. */
	int (*member_line)(void *ctx, struct be_member *m, struct buf *out);
	bool (*member_has_line)(void *ctx, struct be_member *m);
	/* Of a stream: what it holds, up to max; returns how many there are. */
	unsigned (*member_shares)(void *ctx, struct be_member *m, struct be_share *ret,
				  unsigned max);
	/* Nothing of what it holds is at hand: -ENOMSG, it waits; -EACCES with why: its topic may
	 * not be read, and nothing will come. */
	int (*member_idle)(void *ctx, struct be_member *m, struct be_why *why);
	/*
	 * Where a share that is new to this stream begins: the committed offset, or by
	 * auto.offset.reset. 0; -ESTALE with why: retention removed it, or reset is none: said
	 * once, *ret is where it goes on. -EINPROGRESS: the group is about to commit there, and
	 * fs_on_member() says when it has. -EACCES, -EIO, -EAGAIN (cold).
	 */
	int (*member_position)(void *ctx, struct be_member *m, struct be_partition *p,
			       int64_t *ret_offset, struct be_why *why);
	/* The reader is told now that he goes on behind records of p that the group has not read.
	 * That counts for the group: nobody is told again. Adds to why where it is so with other
	 * partitions, too. */
	void (*member_resumes)(void *ctx, struct be_member *m, struct be_partition *p,
			       struct be_why *why);
	/* Whether the record at off, which has failed, is not to be given yet, where
	 * counts_deliveries. fs_on_member() says when to ask again. */
	bool (*member_rests)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
	/*
	 * The record at off is about to be given, where counts_deliveries. 0: it is counted;
	 * -ENOMSG: it is a dead letter now, and is passed; -EINPROGRESS: it is counted, and
	 * -EBUSY: it becomes a letter; fs_on_member() says when to try again; others: not given.
	 */
	int (*member_deliver)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off,
			      struct be_why *why);
	/* Records before off are given now (before the answer). An error of `on-read`: not given.
	 */
	int (*member_given)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off,
			    struct be_why *why);
	/* Records before off were dealt with: committed in `next-read`, and what waits for it is
	 * handed over. What could not be committed is tried again with the next. */
	void (*member_dealt)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
	/* The member has processed all of p, and compaction removed the records just before off,
	 * the log end. Commits off unless the group commits manually. */
	void (*member_drained)(void *ctx, struct be_member *m, struct be_partition *p, int64_t off);
};

#endif

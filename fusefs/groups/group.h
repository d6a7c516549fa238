/*
 * Consumer groups as names and control files (docs/groups.md): what stands below groups/. Streams
 * are in member.h.
 */
#ifndef TOPICFS_FUSEFS_GROUP_H
#define TOPICFS_FUSEFS_GROUP_H

#include "fusefs/fs.h"

/* What reads of `join` need. */
struct join {
	struct buf line; /* of the last generation that was told */
	size_t given;	 /* of it */
	/* What the next process is to know: the last read, as far as the line was given before it,
	 * and requests. */
	uint64_t unique;
	size_t before;
	struct buf first, last;
};

/* group_names.c */
/* The permission bits of a group's directory or file. */
mode_t group_mode(const struct where *w);
/* A name in groups/, or below a group: 0 with its node id, -ENOENT, others. */
MUST_CHECK int group_look_up(struct fs *fs, fuse_req_t req, const struct where *dir,
			     const char *name, uint64_t *ret_id);
/* The entries of groups/, or of a group's directory. */
void group_list(fuse_req_t req, struct listing *l, const struct where *w);
void group_refuse_create(fuse_req_t req, const struct where *w, const char *name);

/* group_files.c */
/* Whether this kind of file takes group_write(). */
bool group_is_control(enum node_kind kind);
/* Appends what a group's file reads as; nothing where it has nothing to say. */
MUST_CHECK int group_fill(struct fs *fs, const struct where *w, const struct be_caller *c,
			  struct buf *out, struct be_why *why);
void group_write(struct fs *fs, fuse_req_t req, fuse_ino_t ino, struct handle *h, const char *data,
		 size_t len, int flags);
void group_fsync(struct fs *fs, fuse_req_t req, struct handle *h);
/* A write of the group is stored now, and is to be made stable before it is answered. */
void group_sync_parked(struct fs *fs, struct parked *p);
/* `join`, opened read-write or write only: a request; and the line of the next generation. Reads
 * need group_join_open() before the first, whose memory group_join_close() frees; that takes every
 * handle. */
MUST_CHECK int group_join_open(struct handle *h);
void group_join_close(struct handle *h);
/* The process before has opened it. -ENOENT: it is no member any more; -ENOMEM. */
MUST_CHECK int group_join_resume(struct fs *fs, struct handle *h, const struct be_caller *c);
/* Of what such a process has left, what was asked for last. */
void group_join_text(const struct buf *kept, struct buf *out);
void group_join_write(struct fs *fs, fuse_req_t req, struct handle *h, const char *data,
		      size_t len);
void group_join_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, unsigned flags,
		     struct parked *p);
bool group_join_ready(struct fs *fs, const struct handle *h);

#endif

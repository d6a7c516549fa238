/*
 * Consumer groups as names and control files (docs/guides/consumer-groups.md): what stands below
 * groups/. Streams are in member.h.
 */
#ifndef TOPICFS_FUSEFS_GROUP_H
#define TOPICFS_FUSEFS_GROUP_H

#include "fusefs/file_ops.h"

#include <errno.h>

/* group_names.c */
/* The permission bits of a group's directory or file. */
mode_t group_mode(const struct where *w);
/* A name in groups/, or below a group: 0 with its node id, -ENOENT, others. */
MUST_CHECK int group_look_up(struct fs *fs, struct fs_req *req, const struct where *dir,
			     const char *name, uint64_t *ret_id);
/* The entries of groups/, or of a group's directory. */
void group_list(struct fs_req *req, struct listing *l, const struct where *w);
void group_refuse_create(struct fs_req *req, const struct where *w, const char *name);

/* group_files.c */
/* Whether this kind of file is a control file of a group, other than `join`. */
bool group_is_control(enum node_kind kind);
/* Whether a stream's name is a whole topic name, but would wait for a missing topic because its end
 * selects a format. */
bool group_is_misnamed(struct fs *fs, const char *name);
/* Appends what a group's file reads as; nothing where it has nothing to say. */
MUST_CHECK int group_fill(struct read_ctx *rc, struct fs *fs, const struct where *w,
			  const struct be_caller *c, struct buf *out, struct be_why *why);
/* A write is repeated after a change of coordinator, a reload or a crash. If both functions return
 * true, the repetition may have been refused because the first attempt took effect. */
bool group_is_unsafe_to_repeat(enum node_kind kind, const void *text, size_t len);

static inline bool group_refusal_is_inconclusive(int err)
{
	return err == -ESTALE || err == -ENODEV || err == -EBUSY || err == -ENOENT;
}

#define GROUP_REPEAT_TEXT                                                                          \
	"the outcome is unknown: the coordinator changed or restarted, and refused the "           \
	"repeated write, but the first attempt may have taken effect"
/* Applies a write to a control file. If it changes the mode, the coordinator has consented. */
void group_write(struct fs *fs, struct fs_req *req, struct handle *h, const struct file_write *wr);

#endif

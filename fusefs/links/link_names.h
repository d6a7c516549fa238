/* The names below links/. docs/reference/mirrors.md describes the files. */
#ifndef TOPICFS_FUSEFS_LINK_NAMES_H
#define TOPICFS_FUSEFS_LINK_NAMES_H

#include "fusefs/fs.h"

/* The node of a link's file has the link's name. Its view, which the relay saves, has the serial.
 */
static inline uint64_t link_serial(const struct view *v)
{
	return (uint64_t)v->from.value;
}

/* `dir` is links/ or a link. Fails with -ENOENT or -ENOMEM. */
MUST_CHECK int link_look_up(struct fs *fs, const struct where *dir, const char *name,
			    uint64_t *ret_id);
void link_list(struct fs_req *req, struct listing *l, const struct where *dir);
/* The mode of a node for which node_is_link() is true, and the time of its last change. */
mode_t link_mode(enum node_kind kind);
int64_t link_changed_ms(struct fs *fs, const struct where *w);
/* The name of a link's file. */
const char *link_file_name(enum node_kind kind);

#endif

/*
 * Tells what a FLUSH means for an unterminated line, in a topic's file (last_line.h) or in a
 * control file (held_line.h). The kernel sends FLUSH for every descriptor, and does not say why.
 */
#ifndef TOPICFS_FUSEFS_CLOSER_H
#define TOPICFS_FUSEFS_CLOSER_H

#include "fusefs/fs.h"
#include "fusefs/session.h"
#include "shared/callers/caller.h"

struct closer {
	bool is_writer, is_opener;
	enum session_close how; /* SESSION_CLOSE_UNKNOWN for any other process */
};

/* `writer` is the process that wrote the last piece of the line, or 0 if it is hidden. has_owner
 * says that the FLUSH has the lock owner of that piece. `ino` is as for session_close_kind(). */
static inline struct closer closer_of(struct fs_req *req, const struct handle *h, int32_t writer,
				      bool has_owner, uint64_t ino)
{
	const int32_t tid = req->caller.pid, tgid = session_tgid(tid);
	struct closer c = { .is_writer = has_owner || (tgid && tgid == writer),
			    .is_opener = tgid && tgid == h->opener,
			    .how = SESSION_CLOSE_UNKNOWN };

	if (c.is_writer || c.is_opener)
		c.how = caller_thin(tid) ? caller_thin(tid)->caller.close
					 : session_close_kind(tid, ino);
	return c;
}

#endif

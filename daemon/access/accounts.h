/* The Unix accounts of the broker's host. Only /etc/passwd is read, because NSS could block the
 * broker's thread. */
#ifndef TOPICFS_DAEMON_ACCESS_ACCOUNTS_H
#define TOPICFS_DAEMON_ACCESS_ACCOUNTS_H

#include "lib/base/buf.h"

/* Serves the lookups of one command, which read the file at most once. Zero it first. */
struct accounts {
	bool is_loaded;
	int err;
	struct buf text, index;
};

void accounts_fini(struct accounts *all);
/* Fails with -ENOENT if there is no such account, or with the error that occurred while reading the
 * file. A missing file has no accounts. */
MUST_CHECK int accounts_find(struct accounts *all, const char *name, uint32_t *ret_uid,
			     uint32_t *ret_gid);

#endif

/* The user of a request that did not pass through the kernel, and the check of its permissions. */
#ifndef TOPICFS_BASE_IDENTITY_H
#define TOPICFS_BASE_IDENTITY_H

#include "lib/base/assert.h"

#include <stdint.h>

/* The most supplementary groups; the same as the kernel's limit. */
#define IDENTITY_GROUPS_MAX 65536U

/* As a supplementary group: the user's real ones could not be read. No process has this ID. */
#define IDENTITY_GROUPS_UNKNOWN UINT32_MAX

/*
 * As a supplementary group: the user has logged in to a gateway. The broker adds it to a connection
 * that acts as another user. It travels wherever groups do, and older brokers take it for a group
 * that owns nothing.
 */
#define IDENTITY_LOGIN 4294967290U

enum { MAY_SEARCH = 1, MAY_WRITE = 2, MAY_READ = 4 };

struct identity {
	uint32_t uid, gid;
	uint32_t *groups; /* owned; the supplementary groups */
	uint32_t group_cnt;
};

/* Copies an identity. Fails with -ENOMEM. */
MUST_CHECK int identity_copy(const struct identity *who, struct identity *ret);
void identity_fini(struct identity *who);
bool identity_is_in_group(const struct identity *who, uint32_t gid);
/* Whether the user has all the MAY_* permissions in `want` on an object with that owner, group and
 * mode. As in POSIX, only the first class that matches applies. Root has every permission. A user
 * with unknown groups may or may not be in the object's group, and needs the permissions of both
 * the group and others. */
bool identity_may(const struct identity *who, uint32_t uid, uint32_t gid, uint32_t mode,
		  unsigned want);

#endif

/*
 * The user and group IDs that a restricted client-only mount may act for. Its certificate stores
 * them as text, such as "uids=1000,2000-2999 gids=1000".
 */
#ifndef TOPICFS_BASE_ID_SCOPE_H
#define TOPICFS_BASE_ID_SCOPE_H

#include "lib/base/buf.h"
#include "lib/base/word.h"

/* Ranges in one list. Every request searches the list. */
#define ID_RANGES_MAX 64U
/* A uid that no process has, and that is denied everything. */
#define ID_NO_USER UINT32_MAX
/* Stands for no group. UINT32_MAX would be IDENTITY_GROUPS_UNKNOWN. */
#define ID_NO_GROUP (UINT32_MAX - 1)
#define ID_MAX (UINT32_MAX - 2)

struct id_list {
	uint32_t cnt;
	struct id_range {
		uint32_t first, last; /* inclusive */
	} v[ID_RANGES_MAX];
};

struct id_scope {
	struct id_list uids, gids;
};

/* Parses decimal IDs and ranges with commas between them. Fails with -EINVAL, or with -E2BIG for
 * more than ID_RANGES_MAX. Unused entries are zeroed, so results can be compared as bytes. */
MUST_CHECK int id_list_parse(struct word text, struct id_list *ret);
bool id_list_has(const struct id_list *list, uint32_t id);

void id_scope_print(const struct id_scope *scope, struct buf *out);
/* Fails with -EINVAL or -E2BIG. */
MUST_CHECK int id_scope_parse(struct word text, struct id_scope *ret);
/* Whether a process with this user and primary group may use the mount. NULL allows all. */
bool id_scope_admits(const struct id_scope *scope, uint32_t uid, uint32_t gid);
/* Whether a supplementary group counts. IDENTITY_GROUPS_UNKNOWN does, as it only takes away. */
bool id_scope_has_group(const struct id_scope *scope, uint32_t gid);

#endif

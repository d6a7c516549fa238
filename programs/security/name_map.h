/*
 * Maps the value of a token's claim to a user name, with patterns such as `*@a.com -> a.*`.
 *
 * Two values never get the same name. A name is accepted only if mapping it backward gives the
 * value again, so each name belongs to at most one value of one claim. The regular expressions of
 * principal.h cannot be reversed.
 */
#ifndef TOPICFS_GATEWAY_SECURITY_NAME_MAP_H
#define TOPICFS_GATEWAY_SECURITY_NAME_MAP_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "raft/metadata/access/user_change.h"

#define NAME_MAP_SIZE (ACCESS_USER_NAME_MAX + 1)

/* Each `*` in `from` matches nonempty text, which replaces the corresponding `*` in `to`. */
struct name_mapping {
	const char *from, *to; /* borrowed */
	bool is_fallback;      /* it applies to the fallback claim instead of the user claim */
};

/* Appends to an array of struct name_mapping. Fails with -EINVAL and a message, or with -ENOMEM. */
MUST_CHECK int name_map_add(struct buf *map, const struct name_mapping *m,
			    char ret_message[SENTENCE_MAX]);
/* Applies the matching mapping with the most fixed text. Returns NULL, or why the value has no
 * name. The name may still be invalid for a user. */
const char *name_map_apply(const struct buf *map, bool is_fallback, const char *value,
			   char ret_name[NAME_MAP_SIZE]);

#endif

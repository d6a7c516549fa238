/*
 * Spells a record's key as a path below topics/TOPIC/keys/.
 *
 * A name is the key itself, unless it starts with `%`. The rest of such a name is percent-encoded,
 * and a final `+` means that the key continues in the next name, which is encoded likewise:
 *
 *   run-42   run-42
 *   %a%2Fb   a/b
 *   %        the empty key
 *   %ab+/cd  abcd
 */
#ifndef TOPICFS_RECORD_KEY_PATH_H
#define TOPICFS_RECORD_KEY_PATH_H

#include "lib/base/buf.h"

/* The longest key that has a path, and the longest path. */
#define KEY_PATH_KEY_MAX 1024U
#define KEY_PATH_MAX 3200U

/* Appends the path of a key, without a slash at either end. */
void key_path_put(struct buf *out, const void *key, size_t len);
/* Decodes a path. Returns -EINPROGRESS if it needs another name, -EINVAL for a malformed escape,
 * and -ENAMETOOLONG beyond either limit. */
MUST_CHECK int key_path_get(const char *path, uint8_t ret_key[KEY_PATH_KEY_MAX], size_t *ret_len);
/* Whether a path from the root of the mount names a key's value, in any format. */
bool key_path_is_value(const char *path);

#endif

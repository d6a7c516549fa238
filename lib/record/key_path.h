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
 *
 * A `%` at the end of such a spelling, where no key can have one, makes it a *prefix*. The path can
 * continue with the whole spelling of a key that has this prefix, as in %run-%/run-42.
 */
#ifndef TOPICFS_RECORD_KEY_PATH_H
#define TOPICFS_RECORD_KEY_PATH_H

#include "lib/base/buf.h"

/* The longest key that has a path, and the longest path. */
#define KEY_PATH_KEY_MAX 1024U
#define KEY_PATH_MAX 3200U

/* Appends the path of a key, without a slash at either end. */
void key_path_put(struct buf *out, const void *key, size_t len);
/* Appends one name of that path. It starts at the key's byte `start`, which is 0 unless it
 * `continues` another name. Returns the end of the bytes that it covers. */
size_t key_path_put_name(struct buf *out, const void *key, size_t len, size_t start,
			 bool continues);
/* Appends the path of a prefix. */
void key_path_put_prefix(struct buf *out, const void *prefix, size_t len);
/* Decodes a key's path. Returns -EINPROGRESS if it needs another name, -EINVAL for a malformed
 * escape, and -ENAMETOOLONG beyond either limit. */
MUST_CHECK int key_path_get(const char *path, uint8_t ret_key[KEY_PATH_KEY_MAX], size_t *ret_len);

struct key_path {
	bool is_partial;   /* it lists keys, and is not the directory of one */
	bool is_prefix;	   /* it is partial, and ends with a prefix */
	size_t len;	   /* of the key, or of the part that is spelled so far */
	size_t prefix_len; /* if it is partial, of the bytes that all its keys start with */
	uint8_t key[KEY_PATH_KEY_MAX], prefix[KEY_PATH_KEY_MAX];
};

/* Decodes the path of any directory below keys/. Fails like key_path_get(), and with -ENOENT for a
 * key that lacks the prefix before it. */
MUST_CHECK int key_path_parse(const char *path, struct key_path *ret);
/* Whether this name in a prefix's directory is reserved for its values, instead of being a key. */
bool key_path_is_values(const char *name, size_t len);
/* Whether a path from the root of the mount names a key's value, in any format. */
bool key_path_is_value(const char *path);

#endif

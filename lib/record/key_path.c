#include "lib/record/key_path.h"

#include "lib/base/hex.h"
#include "lib/base/limits.h"
#include "lib/base/utf8.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

/* The longest key that fits into one name whatever its bytes are. */
#define SHORT_KEY_MAX ((NODE_NAME_MAX - strlen("%+")) / strlen("%XX"))

bool key_path_is_values(const char *name, size_t len)
{
	const struct word w = { name, len };

	return word_is(w, "values.json") || word_is(w, "values.jsonl") ||
	       word_is((struct word){ name, MIN(len, strlen("values@")) }, "values@");
}

/* ls and globs would omit a name that starts with a dot. */
static bool is_literal(const uint8_t *key, size_t len)
{
	if (!len || key[0] == '%' || key[0] == '.' || key_path_is_values((const char *)key, len))
		return false;
	for (size_t i = 0, step; i < len; i += step) {
		step = utf8_char_len(key + i, len - i);
		if (!step || key[i] < ' ' || key[i] == 0x7f || key[i] == '/' ||
		    (key[i] == 0xc2 && key[i + 1] < 0xa0))
			return false;
	}
	return true;
}

/* Encodes the bytes from `start` on that fit into one name, with room for a final mark. Returns
 * where it has stopped. That depends only on the bytes before, so all keys that start with those
 * share the name. */
static size_t put_encoded(struct buf *out, const uint8_t *key, size_t len, size_t start,
			  bool continues)
{
	size_t name_len = !continues, i = start;

	buf_put(out, "%", name_len);
	for (; i < len && name_len + strlen("%XX+") <= NODE_NAME_MAX; i++) {
		const bool is_plain = key[i] > ' ' && key[i] <= '~' && !strchr("/%+", key[i]) &&
				      (name_len || key[i] != '.');

		if (is_plain)
			buf_put_u8(out, key[i]);
		else
			buf_printf(out, "%%%02X", key[i]);
		name_len += is_plain ? 1 : strlen("%XX");
	}
	return i;
}

size_t key_path_put_name(struct buf *out, const void *key, size_t len, size_t start, bool continues)
{
	const bool may_be_literal = !continues && is_literal(key, len);
	const size_t name_start = out->len;
	const size_t end = may_be_literal && len <= SHORT_KEY_MAX
				   ? len
				   : put_encoded(out, key, len, start, continues);

	if (end < len) {
		buf_put_u8(out, '+');
	} else if (may_be_literal) {
		out->len = name_start;
		buf_put(out, key, len);
	}
	return end;
}

void key_path_put(struct buf *out, const void *key, size_t len)
{
	for (size_t end = key_path_put_name(out, key, len, 0, false); end < len;) {
		buf_put_u8(out, '/');
		end = key_path_put_name(out, key, len, end, true);
	}
}

void key_path_put_prefix(struct buf *out, const void *prefix, size_t len)
{
	for (size_t end = put_encoded(out, prefix, len, 0, false); end < len;) {
		buf_put_str(out, "+/");
		end = put_encoded(out, prefix, len, end, true);
	}
	buf_put_u8(out, '%');
}

int key_path_get(const char *path, uint8_t ret_key[KEY_PATH_KEY_MAX], size_t *ret_len)
{
	const bool is_encoded = *path == '%';

	*ret_len = 0;
	if (strlen(path) > KEY_PATH_MAX)
		return -ENAMETOOLONG;
	for (const char *at = path + is_encoded; *at; at++) {
		uint8_t byte = (uint8_t)*at;

		if (is_encoded && byte == '+' && !at[1])
			return -EINPROGRESS;
		if (is_encoded && byte == '+' && at[1] == '/') {
			at++;
			continue;
		}
		if (is_encoded && byte == '%') {
			int value = hex_get(at + 1, 2);

			if (value < 0)
				return -EINVAL;
			byte = (uint8_t)value;
			at += 2;
		}
		if (*ret_len == KEY_PATH_KEY_MAX)
			return -ENAMETOOLONG;
		ret_key[(*ret_len)++] = byte;
	}
	return 0;
}

/* The `%` that ends the names of a prefix, or NULL if the path does not start with one. */
static const char *find_prefix_end(const char *path)
{
	for (const char *at = *path == '%' ? path + 1 : ""; *at; at++) {
		if (*at == '%' && (!at[1] || at[1] == '/'))
			return at;
		if (*at == '/' && at[-1] != '+')
			break;
	}
	return NULL;
}

static int get_prefix(const char *path, size_t len, struct key_path *ret)
{
	char text[KEY_PATH_MAX + 1];
	int r;

	memcpy(text, path, len);
	text[len] = '\0';
	r = key_path_get(text, ret->prefix, &ret->prefix_len);
	return r == -EINPROGRESS ? -EINVAL : r;
}

int key_path_parse(const char *path, struct key_path *ret)
{
	const char *end = find_prefix_end(path);
	int r;

	if (strlen(path) > KEY_PATH_MAX)
		return -ENAMETOOLONG;
	ret->len = ret->prefix_len = 0;
	ret->is_partial = ret->is_prefix = end && !end[1];
	r = end ? get_prefix(path, (size_t)(end - path), ret) : 0;
	if (r || ret->is_prefix)
		return r;
	r = key_path_get(end ? end + 2 : path, ret->key, &ret->len);
	ret->is_partial = r == -EINPROGRESS;
	if (r && !ret->is_partial)
		return r;
	if (memcmp(ret->key, ret->prefix, MIN(ret->len, ret->prefix_len)) != 0 ||
	    (!ret->is_partial && ret->len < ret->prefix_len))
		return -ENOENT;
	if (ret->is_partial && ret->len > ret->prefix_len)
		memcpy(ret->prefix, ret->key, ret->prefix_len = ret->len);
	return 0;
}

bool key_path_is_value(const char *path)
{
	const char *name = strrchr(path, '/');

	return !fnmatch("topics/*/keys/*/*", path + strspn(path, "/"),
			FNM_PATHNAME | FNM_LEADING_DIR) &&
	       (!strcmp(name, "/value") || !strncmp(name, "/value.", strlen("/value.")));
}

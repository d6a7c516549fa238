#include "lib/record/key_path.h"

#include "lib/base/hex.h"
#include "lib/base/limits.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>

static bool is_literal(const uint8_t *key, size_t len)
{
	if (!len || len > NODE_NAME_MAX || key[0] == '%' || (len <= 2 && !memcmp(key, "..", len)))
		return false;
	for (size_t i = 0; i < len; i++) {
		if (key[i] <= ' ' || key[i] > '~' || key[i] == '/')
			return false;
	}
	return true;
}

void key_path_put(struct buf *out, const void *key, size_t len)
{
	const uint8_t *bytes = key;
	size_t name_start = out->len;

	if (is_literal(bytes, len)) {
		buf_put(out, key, len);
		return;
	}
	buf_put_u8(out, '%');
	for (size_t i = 0; i < len; i++) {
		if (out->len - name_start + strlen("%XX+") > NODE_NAME_MAX) {
			buf_put(out, "+/", 2);
			name_start = out->len;
		}
		if (bytes[i] < 0x80 && (isalnum(bytes[i]) || bytes[i] == '-' || bytes[i] == '_'))
			buf_put_u8(out, bytes[i]);
		else
			buf_printf(out, "%%%02X", bytes[i]);
	}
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

bool key_path_is_value(const char *path)
{
	const char *name = strrchr(path, '/');

	return !fnmatch("topics/*/keys/*/*", path + strspn(path, "/"),
			FNM_PATHNAME | FNM_LEADING_DIR) &&
	       (!strcmp(name, "/value") || !strncmp(name, "/value.", strlen("/value.")));
}

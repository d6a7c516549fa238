#include "lib/record/base64.h"

#include <errno.h>
#include <limits.h>
#include <openssl/evp.h>

void base64_put(struct buf *out, const void *data, size_t len)
{
	if (len > INT_MAX / 2)
		out->err = -ENOMEM;
	else if (!buf_reserve(out, (len + 2) / 3 * 4 + 1))
		out->len += (size_t)EVP_EncodeBlock(out->data + out->len, data, (int)len);
}

bool base64_get(struct buf *out, const void *text, size_t len)
{
	const size_t padded_len = len / 4 * 3;
	const uint8_t *p = text;
	size_t pad;
	uint8_t *to;

	if (len % 4 || len > INT_MAX)
		return false;
	if (!len || buf_reserve(out, padded_len))
		return true;
	to = out->data + out->len;
	pad = p[len - 1] != '=' ? 0 : p[len - 2] != '=' ? 1 : 2;
	/* libcrypto skips whitespace at both ends, decodes any "=" as 0, and ignores unused bits.
	 */
	if (EVP_DecodeBlock(to, p, (int)len) != (int)padded_len || memchr(p, '=', len - pad) ||
	    (pad && to[padded_len - pad]))
		return false;
	out->len += padded_len - pad;
	return true;
}

void base64_put_id(const uint8_t id[16], char ret[BASE64_ID_LEN + 1])
{
	uint8_t text[BASE64_ID_LEN + 3];

	EVP_EncodeBlock(text, id, 16);
	for (unsigned i = 0; i < BASE64_ID_LEN; i++)
		ret[i] = (char)(text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i]);
	ret[BASE64_ID_LEN] = 0;
}

bool base64_get_id(const char *text, size_t len, uint8_t ret[16])
{
	uint8_t padded[BASE64_ID_LEN + 2], id[18] = { 0 };
	char canonical[BASE64_ID_LEN + 1];

	if (len != BASE64_ID_LEN)
		return false;
	memset(padded, '=', sizeof(padded));
	for (unsigned i = 0; i < BASE64_ID_LEN; i++)
		padded[i] = (uint8_t)(text[i] == '-' ? '+' : text[i] == '_' ? '/' : text[i]);
	EVP_DecodeBlock(id, padded, sizeof(padded));
	base64_put_id(id, canonical);
	if (memcmp(canonical, text, len) != 0)
		return false;
	memcpy(ret, id, 16);
	return true;
}

#include "shared/bucket/message.h"

#include "lib/base/utf8.h"

#include <errno.h>
#include <limits.h>

#define ERRNO_MAX 4095

static void store_text(uint8_t *field, const char *text, size_t field_len)
{
	memset(field, 0, field_len);
	memcpy(field, text, strnlen(text, field_len - 1));
}

void bucket_request_encode(const struct bucket_request *r, uint8_t ret[BUCKET_REQUEST_LEN])
{
	ret[0] = (uint8_t)r->op;
	ret[1] = r->is_probe;
	le64_store(ret + 2, r->pos);
	le64_store(ret + 10, r->len);
	le64_store(ret + 18, r->body_len);
	store_text(ret + 26, r->key, sizeof(r->key));
	store_text(ret + 26 + sizeof(r->key), r->after, sizeof(r->after));
}

void bucket_response_encode(const struct bucket_response *r, uint8_t ret[BUCKET_RESPONSE_LEN])
{
	le32_store(ret, (uint32_t)-r->err);
	ret[4] = r->has_more;
	le32_store(ret + 5, r->attempts);
	le32_store(ret + 9, r->failures);
	le64_store(ret + 13, r->object_len);
	le64_store(ret + 21, r->body_len);
	store_text(ret + 29, r->why, sizeof(r->why));
}

int bucket_request_decode(const uint8_t data[BUCKET_REQUEST_LEN], struct bucket_request *ret)
{
	struct bucket_request r = { .op = data[0],
				    .is_probe = data[1],
				    .pos = le64_load(data + 2),
				    .len = le64_load(data + 10),
				    .body_len = le64_load(data + 18) };

	memcpy(r.key, data + 26, sizeof(r.key));
	memcpy(r.after, data + 26 + sizeof(r.key), sizeof(r.after));
	if (r.op >= BUCKET_OP_CNT || r.body_len > (r.op == BUCKET_PUT ? BUCKET_BODY_MAX : 0) ||
	    r.key[BUCKET_KEY_MAX] || r.after[BUCKET_KEY_MAX])
		return -EBADMSG;
	*ret = r;
	return 0;
}

int bucket_response_decode(const uint8_t data[BUCKET_RESPONSE_LEN], struct bucket_response *ret)
{
	struct bucket_response r = { .has_more = data[4],
				     .attempts = le32_load(data + 5),
				     .failures = le32_load(data + 9),
				     .object_len = le64_load(data + 13),
				     .body_len = le64_load(data + 21) };

	memcpy(r.why, data + 29, sizeof(r.why));
	if (le32_load(data) > ERRNO_MAX || r.body_len > BUCKET_BODY_MAX || r.why[sizeof(r.why) - 1])
		return -EBADMSG;
	r.err = -(int)le32_load(data);
	*ret = r;
	return 0;
}

bool bucket_text_is_printable(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)text[i] < ' ' || text[i] == 0x7f)
			return false;
	return utf8_is_valid(text, len);
}

bool bucket_path_is_valid(const char *path, size_t len)
{
	for (size_t pos = 0; pos <= len;) {
		const char *slash = memchr(path + pos, '/', len - pos);
		size_t name_len = slash ? (size_t)(slash - path) - pos : len - pos;

		if (name_len > NAME_MAX || (name_len <= 2 && !memcmp(path + pos, "..", name_len)))
			return false;
		pos += name_len + 1;
	}
	return bucket_text_is_printable(path, len);
}

bool bucket_key_is_valid(const char *key, bool is_prefix)
{
	const char *slash = strrchr(key, '/');
	size_t len = strlen(key), first_len = strcspn(key, "/");

	if (len > BUCKET_KEY_MAX || !bucket_text_is_printable(key, len) ||
	    (first_len == strlen(BUCKET_TEMPORARY) && !memcmp(key, BUCKET_TEMPORARY, first_len)))
		return false;
	if (is_prefix)
		return !slash || bucket_path_is_valid(key, (size_t)(slash - key));
	return bucket_path_is_valid(key, len);
}

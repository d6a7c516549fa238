#include "lib/record/record.h"

#include <errno.h>

int record_header_next(struct cursor *c, const uint8_t **ret_name, uint32_t *ret_name_len,
		       const uint8_t **ret_value, uint32_t *ret_value_len)
{
	uint32_t name_len, value_len;
	const uint8_t *p;
	uint64_t len;

	if (c->err || c->len - c->pos < 8)
		return c->err = -EBADMSG;
	p = c->data + c->pos;
	name_len = le32_load(p);
	value_len = le32_load(p + 4);
	len = 8 + (uint64_t)name_len + (value_len == RECORD_NULL ? 0 : value_len);
	if (len > c->len - c->pos)
		return c->err = -EBADMSG;
	c->pos += len;
	*ret_name = p + 8;
	*ret_name_len = name_len;
	*ret_value = p + 8 + name_len;
	*ret_value_len = value_len;
	return 0;
}

void record_header_put(struct buf *b, const void *name, uint32_t name_len, const void *value,
		       uint32_t value_len)
{
	size_t stored_len = value_len == RECORD_NULL ? 0 : value_len;
	size_t len = 8 + stored_len + name_len;
	uint8_t *p;

	if (b->err || (b->cap - b->len < len && buf_reserve(b, len)))
		return;
	p = b->data + b->len;
	b->len += len;
	le32_store(p, name_len);
	le32_store(p + 4, value_len);
	if (name_len)
		memcpy(p + 8, name, name_len);
	if (stored_len)
		memcpy(p + 8 + name_len, value, stored_len);
}

int record_copy(struct record *r, struct buf *b)
{
	size_t key_len = r->key_len == RECORD_NULL ? 0 : r->key_len, start = b->len;
	size_t value_len = r->value_len == RECORD_NULL ? 0 : r->value_len;
	int err = buf_reserve(b, key_len + value_len + r->headers_len);

	if (err)
		return err;
	buf_put(b, r->value, value_len);
	buf_put(b, r->key, key_len);
	buf_put(b, r->headers, r->headers_len);
	r->value = b->data + start;
	r->key = r->value + value_len;
	r->headers = r->key + key_len;
	return 0;
}

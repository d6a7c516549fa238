#include "lib/protocol/call.h"

#include "lib/base/name.h"

#include <errno.h>
#include <string.h>

/* ---- The request ---- */

static uint64_t in_be(struct call *q, size_t len)
{
	const uint8_t *p = cur_get(&q->in, len);
	uint64_t v = 0;

	for (size_t i = 0; p && i < len; i++)
		v = v << 8 | p[i];
	return v;
}

int8_t in_i8(struct call *q)
{
	return (int8_t)in_be(q, 1);
}

int16_t in_i16(struct call *q)
{
	return (int16_t)in_be(q, 2);
}

int32_t in_i32(struct call *q)
{
	return (int32_t)in_be(q, 4);
}

int64_t in_i64(struct call *q)
{
	return (int64_t)in_be(q, 8);
}

uint32_t in_varint(struct call *q)
{
	uint32_t v = 0;

	for (unsigned shift = 0; shift < 35; shift += 7) {
		uint8_t byte = cur_get_u8(&q->in);

		v |= (uint32_t)(byte & 0x7f) << shift;
		if (!(byte & 0x80))
			return v;
	}
	q->in.err = -EBADMSG;
	return 0;
}

/* len is negative for null. The flexible encoding stores the length plus one, with 0 for null. */
static struct word in_word(struct call *q, int64_t len)
{
	const char *p;

	if (len < 0)
		return (struct word){ 0 };
	p = cur_get(&q->in, (size_t)len);
	return p ? (struct word){ p, (size_t)len } : (struct word){ 0 };
}

struct word in_text(struct call *q)
{
	return in_word(q, q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i16(q));
}

struct word in_bytes(struct call *q)
{
	return in_word(q, q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i32(q));
}

void in_id(struct call *q, uint8_t ret[16])
{
	const void *id = cur_get(&q->in, 16);

	memset(ret, 0, 16);
	if (id)
		memcpy(ret, id, 16);
}

int32_t in_cnt(struct call *q)
{
	int64_t cnt = q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i32(q);

	/* Each element takes at least one byte. */
	if (cnt < -1 || cnt > (int64_t)cur_left(&q->in))
		q->in.err = -EBADMSG;
	return q->in.err ? 0 : (int32_t)cnt;
}

void in_tags(struct call *q)
{
	if (!q->is_flexible)
		return;
	for (uint32_t cnt = in_varint(q); cnt && !q->in.err; cnt--) {
		in_varint(q);
		cur_get(&q->in, in_varint(q));
	}
}

/* ---- The response ---- */

static void out_be(struct call *q, uint64_t v, unsigned len)
{
	uint8_t bytes[8];

	for (unsigned i = 0; i < len; i++)
		bytes[i] = (uint8_t)(v >> (8 * (len - 1 - i)));
	buf_put(q->out, bytes, len);
}

void out_i8(struct call *q, int8_t v)
{
	out_be(q, (uint8_t)v, 1);
}

void out_i16(struct call *q, int16_t v)
{
	out_be(q, (uint16_t)v, 2);
}

void out_error(struct call *q, int error)
{
	out_be(q, (uint16_t)error, 2);
}

void out_i32(struct call *q, int32_t v)
{
	out_be(q, (uint32_t)v, 4);
}

void out_i64(struct call *q, int64_t v)
{
	out_be(q, (uint64_t)v, 8);
}

void out_varint(struct call *q, uint64_t v)
{
	for (; v >= 0x80; v >>= 7)
		buf_put_u8(q->out, (uint8_t)(v | 0x80));
	buf_put_u8(q->out, (uint8_t)v);
}

void out_text(struct call *q, struct word w)
{
	if (q->is_flexible)
		out_varint(q, w.text ? w.len + 1 : 0);
	else
		out_be(q, (uint16_t)(w.text ? w.len : UINT16_MAX), 2);
	buf_put(q->out, w.text, w.len);
}

void out_str(struct call *q, const char *s)
{
	out_text(q, (struct word){ s, s ? strlen(s) : 0 });
}

void out_bytes(struct call *q, const void *data, size_t len)
{
	if (q->is_flexible)
		out_varint(q, len + 1);
	else
		out_i32(q, (int32_t)len);
	buf_put(q->out, data, len);
}

void out_cnt(struct call *q, int32_t cnt)
{
	if (q->is_flexible)
		out_varint(q, (uint64_t)((int64_t)cnt + 1));
	else
		out_i32(q, cnt);
}

void out_tags(struct call *q)
{
	if (q->is_flexible)
		out_varint(q, 0);
}

/* ---- Names ---- */

static bool name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	if (!w.text || w.len > TOPIC_NAME_MAX || memchr(w.text, 0, w.len))
		return false;
	memcpy(ret, w.text, w.len);
	ret[w.len] = 0;
	return true;
}

bool topic_name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	return name_of(w, ret) && !topic_name_check(ret);
}

bool group_name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	if (!w.text || w.len > INT16_MAX)
		return false;
	if (!name_of(w, ret) || group_name_check(ret))
		name_escape(w.text, w.len, ret);
	return true;
}

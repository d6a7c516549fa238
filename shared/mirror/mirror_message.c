#include "shared/mirror/mirror_message.h"

#include <errno.h>

size_t mirror_message_begin(struct buf *out, const struct mirror_message *m)
{
	size_t start = out->len;

	PRE(m->type < MIRROR_TYPE_CNT && m->text.len <= UINT16_MAX);
	buf_put_le32(out, 0);
	buf_put_le16(out, (uint16_t)m->text.len);
	buf_put_u8(out, (uint8_t)m->type);
	buf_put_u8(out, m->kind);
	buf_put_le32(out, m->slot);
	buf_put_le32(out, m->serial);
	buf_put_le32(out, (uint32_t)m->number);
	buf_put_le32(out, (uint32_t)m->epoch);
	buf_put_le64(out, (uint64_t)m->offset);
	buf_put_le64(out, (uint64_t)m->end);
	buf_put_le64(out, (uint64_t)m->stable_end);
	buf_put(out, m->text.text, m->text.len);
	return start;
}

void mirror_message_end(struct buf *out, size_t start)
{
	if (!buf_err(out))
		buf_set_le32(out, start, (uint32_t)(out->len - start - MIRROR_HEAD_LEN));
}

void mirror_message_put(struct buf *out, const struct mirror_message *m)
{
	size_t start = mirror_message_begin(out, m);

	buf_put(out, m->data.text, m->data.len);
	mirror_message_end(out, start);
}

int64_t mirror_message_get(const void *data, size_t len, struct mirror_message *ret)
{
	struct mirror_message m;
	struct cursor c;
	size_t body_len;

	if (len < MIRROR_HEAD_LEN)
		return 0;
	cur_init(&c, data, len);
	body_len = cur_get_le32(&c);
	m.text.len = cur_get_le16(&c);
	m.type = cur_get_u8(&c);
	m.kind = cur_get_u8(&c);
	m.slot = cur_get_le32(&c);
	m.serial = cur_get_le32(&c);
	m.number = (int32_t)cur_get_le32(&c);
	m.epoch = (int32_t)cur_get_le32(&c);
	m.offset = (int64_t)cur_get_le64(&c);
	m.end = (int64_t)cur_get_le64(&c);
	m.stable_end = (int64_t)cur_get_le64(&c);
	if (m.type >= MIRROR_TYPE_CNT || m.slot >= MIRROR_SLOT_MAX || m.text.len > body_len ||
	    body_len - m.text.len > MIRROR_DATA_MAX)
		return -EBADMSG;
	if (cur_left(&c) < body_len)
		return 0;
	m.text.text = cur_get(&c, m.text.len);
	m.data.len = body_len - m.text.len;
	m.data.text = cur_get(&c, m.data.len);
	*ret = m;
	return (int64_t)c.pos;
}

void mirror_row_put(struct buf *out, const struct mirror_row *row)
{
	buf_put_word32(out, row->name);
	buf_put_word32(out, row->key);
	buf_put_word32(out, row->text);
	buf_put(out, row->id, sizeof(row->id));
	buf_put_le32(out, (uint32_t)row->partition);
	buf_put_le32(out, (uint32_t)row->error);
	for (unsigned i = 0; i < ARRAY_CNT(row->num); i++)
		buf_put_le64(out, (uint64_t)row->num[i]);
}

bool mirror_row_next(struct cursor *c, struct mirror_row *ret)
{
	struct mirror_row row;
	const void *id;

	if (!cur_left(c))
		return false;
	row.name = cur_get_word(c, cur_get_le32(c));
	row.key = cur_get_word(c, cur_get_le32(c));
	row.text = cur_get_word(c, cur_get_le32(c));
	id = cur_get(c, sizeof(row.id));
	row.partition = (int32_t)cur_get_le32(c);
	row.error = (int32_t)cur_get_le32(c);
	for (unsigned i = 0; i < ARRAY_CNT(row.num); i++)
		row.num[i] = (int64_t)cur_get_le64(c);
	if (c->err)
		return false;
	memcpy(row.id, id, sizeof(row.id));
	*ret = row;
	return true;
}

/* The records and items in the responses to queries by key. See docs/internals/wire-format.md. */
#include "replication/keys/part_key_log.h"
#include "replication/replica/part_replica.h"

void key_record_put(struct buf *out, const struct batch *b)
{
	buf_put_le64(out, (uint64_t)b->head.base_offset);
	buf_put_le32(out, (uint32_t)b->head.leader_epoch);
	buf_put_le32(out, (uint32_t)b->head.source_epoch);
	buf_put_le16(out, b->head.attr);
	part_put_records(out, b->recs, 1);
}

static bool has_valid_headers(const struct record *rec)
{
	const uint8_t *name, *value;
	struct cursor c = cur_of(rec->headers, rec->headers_len);
	uint32_t name_len, value_len;

	while (cur_left(&c))
		if (record_header_next(&c, &name, &name_len, &value, &value_len))
			return false;
	return true;
}

static bool get_record(struct cursor *c, struct key_record *ret)
{
	struct batch_head h = { .producer_id = -1, .base_sequence = -1, .producer_epoch = -1 };
	const int64_t offset = (int64_t)cur_get_le64(c);

	h.leader_epoch = (int32_t)cur_get_le32(c);
	h.source_epoch = (int32_t)cur_get_le32(c);
	h.attr = cur_get_le16(c) & (BATCH_LOG_APPEND_TIME | BATCH_MIRRORED);
	if (!part_get_record(c, &ret->rec) || offset == INT64_MAX)
		return false;
	h.cnt = 1;
	h.base_offset = ret->rec.offset = offset;
	h.base_ts_ms = h.max_ts_ms = ret->rec.timestamp_ms;
	h.plain_len = (ret->rec.value_len == RECORD_NULL ? 0 : ret->rec.value_len) + 1;
	ret->value_pos[0] = 0;
	ret->value_pos[1] = h.plain_len;
	ret->batch = (struct batch){ .head = h, .recs = &ret->rec, .value_pos = ret->value_pos };
	return true;
}

int key_record_find(const struct buf *response, int64_t offset, struct key_record *ret)
{
	struct cursor c = cur_of(response->data, response->len);

	do {
		if (!cur_left(&c))
			return PART_AT_END;
		if (!get_record(&c, ret))
			return -EBADMSG;
	} while (ret->rec.offset < offset);
	return has_valid_headers(&ret->rec) ? 0 : -EBADMSG;
}

enum item_kind { ITEM_NO_VALUE, ITEM_OFFSET, ITEM_RECORD };

void key_item_put(struct buf *out, const struct key_item *item)
{
	buf_put_word16(out, (struct word){ item->name.data, item->name.len });
	buf_put_u8(out, !item->has_value ? ITEM_NO_VALUE : item->batch ? ITEM_RECORD : ITEM_OFFSET);
	if (item->has_value && item->batch)
		key_record_put(out, item->batch);
	else if (item->has_value)
		buf_put_le64(out, (uint64_t)item->offset);
}

int key_item_decode(struct cursor *c, struct key_record *room, struct key_item *ret)
{
	uint8_t kind;

	*ret = (struct key_item){ .name.len = cur_get_le16(c) };
	ret->name.data = cur_get(c, ret->name.len);
	kind = cur_get_u8(c);
	ret->has_value = kind != ITEM_NO_VALUE;
	if (kind == ITEM_OFFSET)
		ret->offset = (int64_t)cur_get_le64(c);
	if (kind == ITEM_RECORD) {
		if (!get_record(c, room) || !has_valid_headers(&room->rec) ||
		    room->rec.key_len == RECORD_NULL)
			return -EBADMSG;
		ret->offset = room->rec.offset;
		ret->batch = &room->batch;
	}
	return c->err || kind > ITEM_RECORD || ret->name.len > KEY_NAME_MAX ? -EBADMSG : 0;
}

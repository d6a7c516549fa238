#include "lib/protocol/share_ticket.h"

#define FIELDS_LEN (4U + 4U + 8U + 1U)

void share_ticket_put(const struct share_ticket *t, struct buf *out)
{
	buf_put(out, t->state.text, t->state.len);
	buf_put_le32(out, (uint32_t)t->state.len);
	buf_put_le32(out, t->room);
	buf_put_le64(out, t->holder);
	buf_put_u8(out, t->flags);
}

bool share_ticket_take(struct word *bytes, struct share_ticket *ret)
{
	struct cursor fields;

	if (bytes->len < FIELDS_LEN)
		return false;
	cur_init(&fields, bytes->text + bytes->len - FIELDS_LEN, FIELDS_LEN);
	ret->state.len = cur_get_le32(&fields);
	ret->room = cur_get_le32(&fields);
	ret->holder = cur_get_le64(&fields);
	ret->flags = cur_get_u8(&fields);
	if (ret->state.len > bytes->len - FIELDS_LEN)
		return false;
	bytes->len -= FIELDS_LEN + ret->state.len;
	ret->state.text = bytes->text + bytes->len;
	return true;
}

#include "daemon/coordinators/groups/offsets/hold_message.h"

#include "daemon/core/forwarded.h"

#include <errno.h>

void hold_message_encode(const struct hold_message *m, struct buf *out)
{
	buf_put_u8(out, (uint8_t)m->op);
	buf_put_u8(out, m->flags);
	buf_put_le64(out, m->token);
	buf_put(out, m->group_id, 16);
	buf_put_le64(out, (uint64_t)m->instance);
	buf_put_le32(out, (uint32_t)m->err);
	buf_put_le32(out, m->cnt);
	buf_put_word16(out, m->words);
	buf_put_word16(out, m->label);
	buf_put(out, m->data.text, m->data.len);
}

int hold_message_decode(const void *data, size_t len, struct hold_message *ret)
{
	struct hold_message m;
	struct cursor c = cur_of(data, len);

	m.op = (enum hold_op)cur_get_u8(&c);
	m.flags = cur_get_u8(&c);
	m.token = cur_get_le64(&c);
	cur_copy(&c, 16, m.group_id);
	m.instance = (int64_t)cur_get_le64(&c);
	m.err = (int32_t)cur_get_le32(&c);
	m.cnt = cur_get_le32(&c);
	m.words = cur_get_word(&c, cur_get_le16(&c));
	m.label = cur_get_word(&c, cur_get_le16(&c));
	m.data = cur_get_word(&c, cur_left(&c));
	if (c.err || m.op > HOLD_ASK || m.err > 0)
		return -EBADMSG;
	*ret = m;
	return 0;
}

void hold_message_send(struct host *host, uint32_t node, const struct hold_message *m)
{
	const struct forwarded head = { .kind = FORWARDED_HOLD };
	struct buf out = { 0 };

	hold_message_encode(m, &out);
	if (!buf_err(&out) && node == host->options->node)
		host->ops->on_forwarded(host, node, &head, out.data, out.len);
	else if (!buf_err(&out) && node)
		host->ops->forward(host, node, &head, out.data, out.len);
	buf_fini(&out);
}

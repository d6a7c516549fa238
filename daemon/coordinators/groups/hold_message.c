#include "daemon/coordinators/groups/hold_message.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/core/forwarded.h"

#include <errno.h>

static void put_word(struct buf *out, struct word w)
{
	PRE(w.len <= UINT16_MAX);
	buf_put_le16(out, (uint16_t)w.len);
	buf_put(out, w.text, w.len);
}

void hold_message_encode(const struct hold_message *m, struct buf *out)
{
	buf_put_u8(out, (uint8_t)m->op);
	buf_put_u8(out, m->flags);
	buf_put_le64(out, m->token);
	buf_put(out, m->group_id, 16);
	buf_put_le64(out, (uint64_t)m->instance);
	buf_put_le32(out, (uint32_t)m->err);
	buf_put_le32(out, m->cnt);
	put_word(out, m->words);
	put_word(out, m->label);
	buf_put(out, m->data.text, m->data.len);
}

static struct word get_word(struct cursor *c, size_t len)
{
	return (struct word){ cur_get(c, len), len };
}

int hold_message_decode(const void *data, size_t len, struct hold_message *ret)
{
	struct hold_message m;
	const void *id;
	struct cursor c;

	cur_init(&c, data, len);
	m.op = (enum hold_op)cur_get_u8(&c);
	m.flags = cur_get_u8(&c);
	m.token = cur_get_le64(&c);
	id = cur_get(&c, 16);
	m.instance = (int64_t)cur_get_le64(&c);
	m.err = (int32_t)cur_get_le32(&c);
	m.cnt = cur_get_le32(&c);
	m.words = get_word(&c, cur_get_le16(&c));
	m.label = get_word(&c, cur_get_le16(&c));
	m.data = get_word(&c, cur_left(&c));
	if (c.err || m.op > HOLD_ASK || m.err > 0)
		return -EBADMSG;
	memcpy(m.group_id, id, 16);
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

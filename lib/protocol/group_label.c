#include "lib/protocol/group_label.h"

#include <errno.h>

void group_label_put(const struct group_label *l, struct buf *out)
{
	buf_put_u8(out, l->is_consumer);
	buf_put_word16(out, l->protocol_type);
	buf_put_word16(out, l->id);
}

int group_label_get(struct cursor *c, struct group_label *ret)
{
	const uint8_t is_consumer = cur_get_u8(c);

	ret->is_consumer = is_consumer;
	ret->protocol_type = cur_get_word(c, cur_get_le16(c));
	ret->id = cur_get_word(c, cur_get_le16(c));
	/* Kafka's strings are no longer. */
	if (is_consumer > 1 || ret->protocol_type.len > INT16_MAX || ret->id.len > INT16_MAX)
		c->err = -EBADMSG;
	return c->err;
}

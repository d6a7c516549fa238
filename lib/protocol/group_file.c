#include "lib/protocol/group_file.h"

#include <errno.h>

enum tag { TAG_HEAD = 1, TAG_TOPIC = 3 };

static uint8_t get_up_to(struct cursor *c, uint8_t max)
{
	uint8_t value = cur_get_u8(c);

	if (value > max)
		c->err = -EBADMSG;
	return c->err ? 0 : value;
}

/* ---- Changes ---- */

void group_entry_put(const struct group_entry *e, struct buf *out)
{
	buf_put_word8(out, e->topic);
	buf_put_zero(out, 16);
	buf_put_le32(out, e->partition);
	buf_put_zero(out, 12);
	buf_put_word16(out, word_of(""));
}

int group_entry_get(struct cursor *c, struct group_entry *ret)
{
	ret->topic = cur_get_word(c, cur_get_u8(c));
	cur_get(c, 16);
	ret->partition = cur_get_le32(c);
	cur_get(c, 12);
	cur_get_word(c, cur_get_le16(c));
	return c->err;
}

void group_label_put(const struct group_label *l, struct buf *out)
{
	buf_put_u8(out, l->is_consumer);
	buf_put_word16(out, l->protocol_type);
	buf_put_word16(out, l->id);
}

int group_label_get(struct cursor *c, struct group_label *ret)
{
	ret->is_consumer = get_up_to(c, 1);
	ret->protocol_type = cur_get_word(c, cur_get_le16(c));
	ret->id = cur_get_word(c, cur_get_le16(c));
	/* Kafka's strings are no longer. */
	if (ret->protocol_type.len > INT16_MAX || ret->id.len > INT16_MAX)
		c->err = -EBADMSG;
	return c->err;
}

/* ---- Reports ---- */

void report_put(bool is_unused, struct buf *out)
{
	buf_put_u8(out, TAG_HEAD);
	buf_put_word8(out, word_of(is_unused ? "Empty" : ""));
	buf_put_word8(out, word_of(""));
	buf_put_word8(out, word_of(""));
	buf_put_le64(out, 0);
}

bool report_is_unused(const void *data, size_t len)
{
	struct cursor c;
	bool is_unused;

	cur_init(&c, data, len);
	is_unused =
		cur_get_u8(&c) == TAG_HEAD && word_is(cur_get_word(&c, cur_get_u8(&c)), "Empty");
	cur_get_word(&c, cur_get_u8(&c));
	cur_get_word(&c, cur_get_u8(&c));
	cur_get_le64(&c);
	while (is_unused && cur_left(&c)) {
		is_unused = cur_get_u8(&c) == TAG_TOPIC;
		cur_get_word(&c, cur_get_u8(&c));
		cur_get(&c, 16 + 1);
	}
	return is_unused && !c.err;
}

#include "lib/protocol/group_file.h"

#include "lib/base/limits.h"

#include <errno.h>

enum tag { TAG_HEAD = 1, TAG_TOPIC = 3 };

static void put_str8(struct buf *out, struct word w)
{
	PRE(w.len <= UINT8_MAX);
	buf_put_u8(out, (uint8_t)w.len);
	buf_put(out, w.text, w.len);
}

static void put_str16(struct buf *out, struct word w)
{
	PRE(w.len <= UINT16_MAX);
	buf_put_le16(out, (uint16_t)w.len);
	buf_put(out, w.text, w.len);
}

/* The text is never NULL, which Kafka's encoding would take for a null string. */
static struct word get_word(struct cursor *c, size_t len)
{
	const char *text = cur_get(c, len);

	return c->err || !len ? (struct word){ "", 0 } : (struct word){ text, len };
}

static struct word get_str8(struct cursor *c)
{
	return get_word(c, cur_get_u8(c));
}

static struct word get_str16(struct cursor *c)
{
	return get_word(c, cur_get_le16(c));
}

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
	put_str8(out, e->topic);
	buf_put_zero(out, 16);
	buf_put_le32(out, e->partition);
	buf_put_zero(out, 12);
	put_str16(out, word_of(""));
}

int group_entry_get(struct cursor *c, struct group_entry *ret)
{
	ret->topic = get_str8(c);
	cur_get(c, 16);
	ret->partition = cur_get_le32(c);
	cur_get(c, 12);
	get_str16(c);
	return c->err;
}

void group_label_put(const struct group_label *l, struct buf *out)
{
	buf_put_u8(out, l->is_consumer);
	put_str16(out, l->protocol_type);
	put_str16(out, l->id);
}

int group_label_get(struct cursor *c, struct group_label *ret)
{
	ret->is_consumer = get_up_to(c, 1);
	ret->protocol_type = get_str16(c);
	ret->id = get_str16(c);
	/* Kafka's strings are no longer. */
	if (ret->protocol_type.len > INT16_MAX || ret->id.len > INT16_MAX)
		c->err = -EBADMSG;
	return c->err;
}

/* ---- Reports ---- */

void report_put(bool is_unused, struct buf *out)
{
	buf_put_u8(out, TAG_HEAD);
	put_str8(out, word_of(is_unused ? "Empty" : ""));
	put_str8(out, word_of(""));
	put_str8(out, word_of(""));
	buf_put_le64(out, 0);
}

bool report_is_unused(const void *data, size_t len)
{
	struct cursor c;
	bool is_unused;

	cur_init(&c, data, len);
	is_unused = cur_get_u8(&c) == TAG_HEAD && word_is(get_str8(&c), "Empty");
	get_str8(&c);
	get_str8(&c);
	cur_get_le64(&c);
	while (is_unused && cur_left(&c)) {
		is_unused = cur_get_u8(&c) == TAG_TOPIC;
		get_str8(&c);
		cur_get(&c, 16 + 1);
	}
	return is_unused && !c.err;
}

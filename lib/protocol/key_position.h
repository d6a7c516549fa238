/*
 * The position of a reader of keys/%PREFIX%/values.json. A client of the socket can start such a
 * file at a position, and ask for its current one (files.h). Numbers are little-endian.
 *
 *	u8 flags, u32 page size, u16 length of `after`, after, u64 for each partition
 */
#ifndef TOPICFS_PROTOCOL_KEY_POSITION_H
#define TOPICFS_PROTOCOL_KEY_POSITION_H

#include "lib/base/buf.h"

#include <errno.h>

enum key_position_flag {
	KEYS_ARE_LISTED = 1 << 0, /* no value is left, so only changes follow */
	KEYS_HAVE_AFTER = 1 << 1,
	KEYS_ONLY = 1 << 2, /* for a page: each line is an object with only the key */
};

/* A page ends after the line that reaches this length. */
#define KEY_PAGE_BYTES (8U << 20)

struct key_position {
	uint8_t flags;
	/* If not 0, the file is a *page*. It has up to this many of the latest values, and neither
	 * offsets nor changes. */
	uint32_t page_cnt;
	struct word
		after; /* borrowed; the name (store/log/keys/plog_keys.h) of the last listed key */
	/* Borrowed; for each partition, the offset at which the changes continue. If it is empty,
	 * they start at the current ends. */
	struct word offsets;
};

static inline void key_position_put(struct buf *out, const struct key_position *p)
{
	buf_put_u8(out, p->flags);
	buf_put_le32(out, p->page_cnt);
	buf_put_word16(out, p->after);
	buf_put(out, p->offsets.text, p->offsets.len);
}

/* Fails with -EBADMSG. */
static inline MUST_CHECK int key_position_get(struct word bytes, struct key_position *ret)
{
	struct cursor c;

	cur_init(&c, bytes.text, bytes.len);
	ret->flags = cur_get_u8(&c);
	ret->page_cnt = cur_get_le32(&c);
	ret->after = cur_get_word(&c, cur_get_le16(&c));
	ret->offsets = cur_get_word(&c, cur_left(&c));
	return c.err || ret->flags >= 2 * KEYS_ONLY || ret->offsets.len % sizeof(uint64_t)
		       ? -EBADMSG
		       : 0;
}

#endif

#include "daemon/cluster/wire_compressed.h"

#include <errno.h>

/* The original header follows the type and the two lengths. */
#define HEAD_POS 6U

void wire_put_compressed(struct buf *b, struct word head, uint32_t data_len)
{
	PRE(head.len <= UINT8_MAX && data_len <= WIRE_EXPANDED_MAX);
	buf_put_u8(b, WIRE_COMPRESSED);
	buf_put_le32(b, data_len);
	buf_put_u8(b, (uint8_t)head.len);
	buf_put(b, head.text, head.len);
}

enum wire_kind wire_plain_kind(const uint8_t *message)
{
	return (enum wire_kind)message[*message == WIRE_COMPRESSED ? HEAD_POS : 0];
}

int wire_get_compressed(const void *data, size_t len, struct wire_compressed *ret)
{
	struct wire_compressed m;
	struct cursor c = cur_of(data, len);

	m.data_len = cur_get_le32(&c);
	m.head.len = cur_get_u8(&c);
	m.head.text = cur_get(&c, m.head.len);
	m.frame.len = cur_left(&c);
	m.frame.text = cur_get(&c, m.frame.len);
	if (c.err || m.data_len > WIRE_EXPANDED_MAX || m.frame.len >= m.data_len || !m.head.len ||
	    (*m.head.text != WIRE_RECORDS && *m.head.text != WIRE_APPEND))
		return -EBADMSG;
	*ret = m;
	return 0;
}

int wire_expand(struct codecs *codecs, const void *data, size_t len, struct buf *out)
{
	struct wire_compressed m;
	size_t end;
	int r = wire_get_compressed(data, len, &m);

	if (r)
		return r;
	if (buf_reserve(out, m.head.len + m.data_len))
		return -ENOMEM;
	buf_put(out, m.head.text, m.head.len);
	end = out->len + m.data_len;
	r = codec_unpack(codecs, WIRE_ZSTD, m.frame, m.data_len, out);
	if (r == -ENOMEM)
		return r;
	return r || out->len != end ? -EBADMSG : 0;
}

#include "lib/net/frame.h"

#include <errno.h>

/* Version, number of older versions, recipient, node, directory ID, cluster ID, incarnation. */
#define GREETING_LEN 52U
/* A peer that supports this version uses this handshake layout. */
#define GREETING_VERSION 1U

static bool is_kind(uint32_t kind)
{
	return kind == FRAME_HELLO || kind == FRAME_WELCOME || kind == FRAME_REFUSAL ||
	       kind == FRAME_MESSAGE;
}

int frame_put_unsealed(struct buf *b, enum frame_kind kind, const struct iovec *iov, int cnt)
{
	size_t len = 0;

	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	PRE(len <= (kind == FRAME_MESSAGE ? NET_MESSAGE_MAX : FRAME_SMALL_MAX));
	if (buf_reserve(b, FRAME_HEAD_LEN + len)) {
		b->err = 0;
		return -ENOMEM;
	}
	buf_put_le32(b, kind);
	buf_put_le32(b, (uint32_t)len);
	buf_put_zero(b, 8);
	for (int i = 0; i < cnt; i++)
		buf_put(b, iov[i].iov_base, iov[i].iov_len);
	return 0;
}

void frame_seal(struct buf *b, size_t pos)
{
	while (pos < b->len) {
		uint8_t *head = b->data + pos;
		size_t len = le32_load(head + 4);

		le64_store(head + 8, hash_xxh3_seed(head + FRAME_HEAD_LEN, len, le64_load(head)));
		pos += FRAME_HEAD_LEN + len;
	}
}

int frame_put(struct buf *b, enum frame_kind kind, const struct iovec *iov, int cnt)
{
	size_t pos = b->len;
	int r = frame_put_unsealed(b, kind, iov, cnt);

	frame_seal(b, pos);
	return r;
}

void frame_encode_head(enum frame_kind kind, const struct iovec *iov, int cnt, struct hash_run *h,
		       uint8_t ret[FRAME_HEAD_LEN])
{
	size_t len = 0;

	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	PRE(len <= NET_MESSAGE_MAX);
	le32_store(ret, kind);
	le32_store(ret + 4, (uint32_t)len);
	hash_run_reset_seed(h, le64_load(ret));
	for (int i = 0; i < cnt; i++)
		hash_run_put(h, iov[i].iov_base, iov[i].iov_len);
	le64_store(ret + 8, hash_run_get(h));
}

int frame_put_greeting(struct buf *b, enum frame_kind kind, const struct greeting *g)
{
	uint8_t raw[GREETING_LEN] = { 0 };
	struct iovec iov = { raw, sizeof(raw) };

	PRE(kind == FRAME_HELLO || kind == FRAME_WELCOME);
	le16_store(raw, g->self.version);
	le16_store(raw + 2, g->self.older);
	le32_store(raw + 4, g->to);
	le32_store(raw + 8, g->self.node);
	memcpy(raw + 12, g->self.directory_id, 16);
	memcpy(raw + 28, g->self.cluster_id, 16);
	le64_store(raw + 44, g->self.incarnation);
	return frame_put(b, kind, &iov, 1);
}

void frame_get_checked(const void *data, struct frame *ret)
{
	const uint8_t *p = data;

	*ret = (struct frame){ (enum frame_kind)le32_load(p), p + FRAME_HEAD_LEN,
			       le32_load(p + 4) };
}

int frame_decode(const void *data, size_t len, struct frame *ret)
{
	uint32_t kind, body;
	const uint8_t *p;
	struct cursor c = cur_of(data, len);
	uint64_t hash;

	kind = cur_get_le32(&c);
	if (!c.err && !is_kind(kind))
		return -EPROTO;
	body = cur_get_le32(&c);
	if (!c.err && body > (kind == FRAME_MESSAGE ? NET_MESSAGE_MAX : FRAME_SMALL_MAX))
		return -EMSGSIZE;
	hash = cur_get_le64(&c);
	p = cur_get(&c, body);
	if (c.err)
		return 0;
	if (hash != hash_xxh3_seed(p, body, le64_load(data)))
		return -EBADMSG;
	*ret = (struct frame){ .kind = (enum frame_kind)kind, .data = p, .len = body };
	return (int)(FRAME_HEAD_LEN + body);
}

int frame_decode_greeting(const struct frame *f, struct greeting *ret)
{
	struct greeting g = { 0 };
	const void *directory_id, *cluster_id;
	struct cursor c = cur_of(f->data, f->len);

	g.self.version = cur_get_le16(&c);
	g.self.older = cur_get_le16(&c);
	if (c.err || (f->kind != FRAME_HELLO && f->kind != FRAME_WELCOME) ||
	    g.self.older >= g.self.version)
		return -EPROTO;
	if (g.self.version > GREETING_VERSION + g.self.older) {
		*ret = g;
		return -EPROTONOSUPPORT;
	}
	g.to = cur_get_le32(&c);
	g.self.node = cur_get_le32(&c);
	directory_id = cur_get(&c, sizeof(g.self.directory_id));
	cluster_id = cur_get(&c, sizeof(g.self.cluster_id));
	g.self.incarnation = cur_get_le64(&c);
	if (c.err || cur_left(&c))
		return -EPROTO;
	memcpy(g.self.directory_id, directory_id, sizeof(g.self.directory_id));
	memcpy(g.self.cluster_id, cluster_id, sizeof(g.self.cluster_id));
	*ret = g;
	return 0;
}

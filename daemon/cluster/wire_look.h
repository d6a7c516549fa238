/* The fields of a remote read request, for wire.c. */
#ifndef TOPICFS_DAEMON_CLUSTER_WIRE_LOOK_H
#define TOPICFS_DAEMON_CLUSTER_WIRE_LOOK_H

#include "replication/part_remote_serve.h"

#include <errno.h>

static inline void look_encode(struct buf *b, const struct look *l)
{
	buf_put_u8(b, (uint8_t)l->what);
	buf_put_le64(b, l->id);
	buf_put_le64(b, (uint64_t)l->end);
	for (unsigned i = 0; i < ARRAY_CNT(l->v); i++)
		buf_put_le64(b, (uint64_t)l->v[i]);
	if (!look_is_by_key(l->what))
		return;
	buf_put_le16(b, (uint16_t)l->key.len);
	buf_put(b, l->key.data, l->key.len);
}

/* The key borrows the cursor's bytes. */
static inline void look_decode(struct cursor *c, struct look *ret)
{
	ret->what = (enum look_what)cur_get_u8(c);
	ret->id = cur_get_le64(c);
	ret->end = (int64_t)cur_get_le64(c);
	for (unsigned i = 0; i < ARRAY_CNT(ret->v); i++)
		ret->v[i] = (int64_t)cur_get_le64(c);
	ret->is_denied = false;
	ret->key.len = look_is_by_key(ret->what) ? cur_get_le16(c) : 0;
	ret->key.data = cur_get(c, ret->key.len);
	if (ret->what >= LOOK_WHAT_CNT || ret->key.len > PART_KEY_LEN_MAX)
		c->err = -EBADMSG;
}

#endif

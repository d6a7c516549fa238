#include "lib/protocol/socket.h"

#include "lib/protocol/call.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#define MAGIC 0x5446534b /* "TFSK" */
/* A flag in the umask. */
#define UMASK_ANONYMOUS 0x4000U
#define VERSION 1

size_t socket_frame_begin(struct buf *out)
{
	size_t start = out->len;

	buf_put_zero(out, 4);
	return start;
}

void socket_frame_end(struct buf *out, size_t start)
{
	if (!buf_err(out))
		buf_set_le32(out, start, htobe32((uint32_t)(out->len - start - 4)));
}

int32_t socket_frame_len(const void *prefix)
{
	return (int32_t)be32toh(le32_load(prefix));
}

void socket_put_hello(struct buf *out, const struct socket_hello *hello)
{
	size_t start = socket_frame_begin(out);
	struct call q = { .out = out };

	out_i32(&q, MAGIC);
	out_i16(&q, VERSION);
	out_i8(&q, (int8_t)hello->service);
	out_i64(&q, (int64_t)hello->socket_id);
	if (hello->service == SOCKET_THIN)
		out_i64(&q, (int64_t)hello->client_id);
	out_i8(&q, hello->has_user ? 1 : 0);
	if (hello->has_user) {
		out_i32(&q, (int32_t)hello->user.uid);
		out_i32(&q, (int32_t)hello->user.gid);
		out_cnt(&q, (int32_t)hello->user.group_cnt);
		for (uint32_t i = 0; i < hello->user.group_cnt; i++)
			out_i32(&q, (int32_t)hello->user.groups[i]);
	}
	out_i8(&q, (int8_t)(hello->reads_ahead ? 2 + hello->may_release : 0));
	out_i16(&q, (int16_t)(hello->umask | (hello->is_anonymous ? UMASK_ANONYMOUS : 0)));
	out_str(&q, hello->place);
	out_str(&q, hello->address);
	if (*hello->listener || *hello->peer)
		out_str(&q, hello->listener);
	if (*hello->peer)
		out_str(&q, hello->peer);
	socket_frame_end(out, start);
}

static int in_user(struct call *q, struct identity *ret)
{
	int32_t cnt;

	ret->uid = (uint32_t)in_i32(q);
	ret->gid = (uint32_t)in_i32(q);
	cnt = in_cnt(q);
	if (cnt < 0 || cnt > (int32_t)IDENTITY_GROUPS_MAX)
		return -EBADMSG;
	ret->groups = cnt ? calloc((size_t)cnt, sizeof(*ret->groups)) : NULL;
	if (cnt && !ret->groups)
		return -ENOMEM;
	for (int32_t i = 0; i < cnt; i++)
		ret->groups[i] = (uint32_t)in_i32(q);
	ret->group_cnt = (uint32_t)cnt;
	return 0;
}

static void in_address(struct call *q, char ret[SOCKET_ADDRESS_LEN])
{
	struct word w = in_text(q);

	if (!w.text || w.len >= SOCKET_ADDRESS_LEN || memchr(w.text, 0, w.len))
		q->in.err = -EBADMSG;
	else
		memcpy(ret, w.text, w.len);
}

int socket_get_hello(const void *data, size_t len, struct socket_hello *ret)
{
	struct call q = { 0 };
	int8_t service, has_user, level;
	int r = 0;

	*ret = (struct socket_hello){ 0 };
	cur_init(&q.in, data, len);
	if (in_i32(&q) != MAGIC)
		return -EBADMSG;
	if (in_i16(&q) != VERSION)
		return -EPROTONOSUPPORT;
	service = in_i8(&q);
	if (service < 0 || service >= SOCKET_SERVICE_CNT)
		return -EPROTONOSUPPORT;
	ret->service = (enum socket_service)service;
	ret->socket_id = (uint64_t)in_i64(&q);
	if (service == SOCKET_THIN)
		ret->client_id = (uint64_t)in_i64(&q);
	has_user = in_i8(&q);
	ret->has_user = has_user;
	if (has_user)
		r = has_user == 1 ? in_user(&q, &ret->user) : -EBADMSG;
	level = in_i8(&q);
	if (level == 1)
		q.in.err = -EBADMSG;
	ret->reads_ahead = level >= 2;
	ret->may_release = level >= 3;
	ret->umask = (uint16_t)in_i16(&q);
	ret->is_anonymous = ret->umask & UMASK_ANONYMOUS;
	ret->umask &= (uint16_t)~UMASK_ANONYMOUS;
	in_address(&q, ret->place);
	in_address(&q, ret->address);
	if (!q.in.err && cur_left(&q.in))
		in_address(&q, ret->listener);
	if (!q.in.err && cur_left(&q.in))
		in_address(&q, ret->peer);
	if (!r && (q.in.err || cur_left(&q.in)))
		r = -EBADMSG;
	if (r)
		identity_fini(&ret->user);
	return r;
}

void socket_put_welcome(struct buf *out, int err, const char *message)
{
	size_t start = socket_frame_begin(out);
	struct call q = { .out = out };

	out_i16(&q, (int16_t)err);
	out_str(&q, message);
	socket_frame_end(out, start);
}

int socket_get_welcome(const void *data, size_t len, struct word *ret_message)
{
	struct call q = { 0 };
	int err;

	cur_init(&q.in, data, len);
	err = in_i16(&q);
	*ret_message = in_text(&q);
	return q.in.err || err > 0 ? -EBADMSG : err;
}

#include "lib/protocol/files.h"

#include <errno.h>
#include <fcntl.h>

/* The highest errno that the kernel allows. */
#define ERRNO_MAX 4095

bool files_is_change(const struct files_request *q)
{
	switch (q->op) {
	case FILES_OPEN:
		return q->flags & O_CREAT;
	case FILES_PUT:
		return !files_is_query(q);
	case FILES_MKDIR:
	case FILES_RMDIR:
	case FILES_UNLINK:
	case FILES_CHMOD:
	case FILES_CHOWN:
	case FILES_WRITE:
	case FILES_FSYNC:
	case FILES_CLOSE:
		return true;
	case FILES_GET:
	case FILES_LIST:
	case FILES_STAT:
	case FILES_ACCESS:
	case FILES_READ:
	case FILES_FSTAT:
	case FILES_WAIT:
	case FILES_OP_CNT:
		break;
	}
	return false;
}

void files_put_request_body(struct buf *out, const struct files_request *q)
{
	buf_put_u8(out, (uint8_t)q->op);
	buf_put_le32(out, q->process);
	buf_put(out, q->name, sizeof(q->name));
	buf_put_le32(out, q->flags);
	buf_put_le32(out, q->mode);
	buf_put_le32(out, q->uid);
	buf_put_le32(out, q->gid);
	buf_put_le64(out, q->pos);
	buf_put_le32(out, q->size);
	buf_put_word16(out, q->path);
	buf_put(out, q->data.text, q->data.len);
}

void files_put_request(struct buf *out, const struct files_request *q)
{
	size_t start = socket_frame_begin(out);

	files_put_request_body(out, q);
	socket_frame_end(out, start);
}

static uint32_t data_max(const struct files_request *q)
{
	if (q->op == FILES_OPEN && q->size == FILES_ROAMING)
		return FILES_ROAMING_MAX;
	if (q->op == FILES_OPEN)
		return q->size == FILES_RESUMABLE || q->size == FILES_AT_KEY ? FILES_DATA_MAX : 0;
	if (q->op == FILES_LIST)
		return q->mode == FILES_PAGED ? NODE_NAME_MAX : 0;
	return q->op == FILES_PUT || q->op == FILES_WRITE ? FILES_DATA_MAX : 0;
}

static bool is_valid(const struct files_request *q)
{
	return !q->name[FILES_NAME_LEN - 1] && q->size <= FILES_DATA_MAX &&
	       q->data.len <= data_max(q) &&
	       (q->pos == FILES_POS_CURRENT || q->pos <= INT64_MAX - FILES_DATA_MAX) &&
	       q->path.len < (files_op_has_path(q->op) ? FILES_PATH_LEN : 1) &&
	       (!q->path.len || !memchr(q->path.text, 0, q->path.len));
}

int files_get_request(const void *data, size_t len, struct files_request *ret)
{
	struct files_request q = { 0 };
	struct word name;
	struct cursor c = cur_of(data, len);
	uint8_t op = cur_get_u8(&c);

	q.process = cur_get_le32(&c);
	name = cur_get_word(&c, sizeof(q.name));
	q.flags = cur_get_le32(&c);
	q.mode = cur_get_le32(&c);
	q.uid = cur_get_le32(&c);
	q.gid = cur_get_le32(&c);
	q.pos = cur_get_le64(&c);
	q.size = cur_get_le32(&c);
	q.path = cur_get_word(&c, cur_get_le16(&c));
	q.data = cur_get_word(&c, cur_left(&c));
	if (c.err || op >= FILES_OP_CNT)
		return -EBADMSG;
	q.op = (enum files_op)op;
	memcpy(q.name, name.text, sizeof(q.name));
	if (!is_valid(&q))
		return -EBADMSG;
	*ret = q;
	return 0;
}

void files_put_response_body(struct buf *out, const struct files_response *a)
{
	buf_put_le32(out, (uint32_t)a->err);
	buf_put_le64(out, a->value);
	buf_put_le32(out, a->mode);
	buf_put_le32(out, a->mode & FILES_HAS_STATE ? (uint32_t)a->roaming_state.len : a->uid);
	buf_put_le32(out, a->gid);
	buf_put_word16(out, a->message);
	buf_put(out, a->data.text, a->data.len);
	buf_put(out, a->roaming_state.text, a->roaming_state.len);
}

void files_put_response(struct buf *out, const struct files_response *a)
{
	size_t start = socket_frame_begin(out);

	files_put_response_body(out, a);
	socket_frame_end(out, start);
}

int files_get_response(const void *data, size_t len, struct files_response *ret)
{
	struct files_response a;
	struct cursor c = cur_of(data, len);
	size_t state_len;

	a.err = (int32_t)cur_get_le32(&c);
	a.value = cur_get_le64(&c);
	a.mode = cur_get_le32(&c);
	a.uid = cur_get_le32(&c);
	a.gid = cur_get_le32(&c);
	a.message = cur_get_word(&c, cur_get_le16(&c));
	state_len = a.mode & FILES_HAS_STATE ? a.uid : 0;
	a.data = cur_get_word(&c, cur_left(&c) - MIN(state_len, cur_left(&c)));
	a.roaming_state = cur_get_word(&c, state_len);
	if (c.err || a.err > 0 || a.err < -ERRNO_MAX)
		return -EBADMSG;
	*ret = a;
	return 0;
}

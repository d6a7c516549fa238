#include "lib/protocol/thin.h"

void thin_put_request(struct buf *out, const struct thin_request *q)
{
	const struct thin_caller *who = &q->caller;
	size_t start = socket_frame_begin(out);

	PRE(who->ancestor_cnt <= THIN_ANCESTORS_MAX);
	buf_put_u8(out, (uint8_t)(THIN_EXTENDED + q->op));
	buf_put_le32(out, who->thread);
	buf_put_le64(out, who->lock_owner);
	buf_put_u8(out, who->call);
	buf_put_u8(out, who->close);
	buf_put(out, who->command, sizeof(who->command));
	buf_put_u8(out, who->ancestor_cnt);
	for (unsigned i = 0; i < who->ancestor_cnt; i++)
		buf_put_le32(out, who->ancestors[i]);
	buf_put_le32(out, q->file_flags);
	buf_put_le32(out, q->hints);
	buf_put_word32(out, q->extra);
	files_put_request_body(out, &q->base);
	socket_frame_end(out, start);
}

static bool get_caller(struct cursor *c, struct thin_caller *ret)
{
	const char *command;

	ret->thread = cur_get_le32(c);
	ret->lock_owner = cur_get_le64(c);
	ret->call = cur_get_u8(c);
	ret->close = cur_get_u8(c);
	command = cur_get(c, sizeof(ret->command));
	ret->ancestor_cnt = cur_get_u8(c);
	if (!command || command[FILES_NAME_LEN - 1] || ret->ancestor_cnt > THIN_ANCESTORS_MAX)
		return false;
	memcpy(ret->command, command, sizeof(ret->command));
	for (unsigned i = 0; i < ret->ancestor_cnt; i++)
		ret->ancestors[i] = cur_get_le32(c);
	return true;
}

static bool is_text(struct word w)
{
	return w.len < FILES_PATH_LEN && (!w.len || !memchr(w.text, 0, w.len));
}

static bool is_valid(const struct thin_request *q)
{
	const enum files_op op = q->base.op;
	const bool has_pos = q->base.pos != FILES_POS_CURRENT;

	if (q->extra.len && q->op != THIN_RENAME && q->op != THIN_REOPEN && q->op != THIN_NOTE)
		return false;
	switch (q->op) {
	case THIN_BASIC:
		return op != FILES_GET && op != FILES_PUT &&
		       (has_pos || (op != FILES_READ && op != FILES_WRITE));
	case THIN_LOOKUP:
	case THIN_STATFS:
		return op == FILES_STAT;
	case THIN_RENAME:
		return op == FILES_UNLINK && is_text(q->extra);
	case THIN_TRUNCATE:
		return (op == FILES_CHMOD || op == FILES_FSYNC) && has_pos;
	case THIN_REOPEN:
		return op == FILES_OPEN && has_pos && q->extra.len <= (size_t)THIN_STATE_MAX;
	case THIN_FLUSH:
		return op == FILES_FSYNC;
	case THIN_SEEK_END:
	case THIN_LSEEK:
	case THIN_POLL:
		return op == FILES_FSTAT;
	case THIN_INTERRUPT:
		return op == FILES_WAIT;
	case THIN_NOTE:
		return op == FILES_ACCESS && is_text(q->extra);
	case THIN_OP_CNT:
		break;
	}
	return false;
}

int thin_get_request(const void *data, size_t len, struct thin_request *ret)
{
	struct cursor c = cur_of(data, len);
	uint8_t op = cur_get_u8(&c);

	*ret = (struct thin_request){ .is_extended = op >= THIN_EXTENDED };
	if (!ret->is_extended)
		return files_get_request(data, len, &ret->base);
	if (op >= THIN_EXTENDED + THIN_OP_CNT || !get_caller(&c, &ret->caller))
		return -EBADMSG;
	ret->op = (enum thin_op)(op - THIN_EXTENDED);
	ret->file_flags = cur_get_le32(&c);
	ret->hints = cur_get_le32(&c);
	ret->extra = cur_get_word(&c, cur_get_le32(&c));
	len = cur_left(&c);
	if (c.err || files_get_request(cur_get(&c, len), len, &ret->base))
		return -EBADMSG;
	return is_valid(ret) ? 0 : -EBADMSG;
}

void thin_put_response(struct buf *out, const struct thin_response *a)
{
	size_t start = socket_frame_begin(out);

	buf_put_le64(out, a->ino);
	buf_put_le32(out, a->link_cnt);
	buf_put_le32(out, a->block_len);
	buf_put_le64(out, a->block_cnt);
	buf_put_le32(out, a->traits);
	buf_put_u8(out, (uint8_t)a->recovery);
	buf_put_le32(out, a->held_len);
	buf_put_le64(out, a->frontier);
	buf_put_word32(out, a->state);
	files_put_response_body(out, &a->base);
	socket_frame_end(out, start);
}

int thin_get_response(const void *data, size_t len, struct thin_response *ret)
{
	struct cursor c = cur_of(data, len);
	uint8_t recovery;

	ret->ino = cur_get_le64(&c);
	ret->link_cnt = cur_get_le32(&c);
	ret->block_len = cur_get_le32(&c);
	ret->block_cnt = cur_get_le64(&c);
	ret->traits = cur_get_le32(&c);
	recovery = cur_get_u8(&c);
	ret->held_len = cur_get_le32(&c);
	ret->frontier = cur_get_le64(&c);
	ret->state = cur_get_word(&c, cur_get_le32(&c));
	if (c.err || recovery >= THIN_RECOVERY_CNT || ret->state.len > (size_t)THIN_STATE_MAX)
		return -EBADMSG;
	ret->recovery = (enum thin_recovery)recovery;
	len = cur_left(&c);
	return files_get_response(cur_get(&c, len), len, &ret->base);
}

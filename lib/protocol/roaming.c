#include "lib/protocol/roaming.h"

#define PROGRESS_LEN 13U
/* With a longer state, the file joins again as a new member. */
#define STATE_MAX (FILES_ROAMING_MAX - PROGRESS_LEN)

void roaming_put_open(struct roaming *r, const struct roaming_progress *progress,
		      struct files_request *q, struct buf *data)
{
	q->size = FILES_ROAMING;
	q->uid = (uint32_t)r->id.key;
	q->gid = (uint32_t)(r->id.key >> 32);
	q->pos = ++r->id.turn;
	if (!r->is_held)
		return;
	buf_put_le64(data, progress->pos);
	buf_put_le32(data, progress->reader);
	buf_put_u8(data, progress->is_torn);
	buf_put(data, r->state.data, r->state.len);
	q->data = word_of_buf(data);
}

void roaming_on_response(struct roaming *r, enum files_op op, const struct files_response *a)
{
	if (op == FILES_OPEN && !a->err)
		r->is_held = a->mode & FILES_ROAMS;
	if (!(a->mode & FILES_HAS_STATE))
		return;
	buf_reset(&r->state);
	buf_put(&r->state, a->roaming_state.text, a->roaming_state.len);
	if (a->mode & FILES_STATE_LACKS_DATA)
		buf_put(&r->state, a->data.text, a->data.len);
	if (buf_err(&r->state) || r->state.len > STATE_MAX)
		buf_fini(&r->state);
}

bool roaming_get_open(const struct files_request *q, struct roaming_open *ret)
{
	struct roaming_open o = { .id = { (uint64_t)q->gid << 32 | q->uid, q->pos } };
	struct cursor c;

	*ret = (struct roaming_open){ 0 };
	if (q->op != FILES_OPEN || q->size != FILES_ROAMING || !o.id.key)
		return false;
	cur_init(&c, q->data.text, q->data.len);
	if (q->data.len) {
		o.progress.pos = cur_get_le64(&c);
		o.progress.reader = cur_get_le32(&c);
		o.progress.is_torn = cur_get_u8(&c);
		o.state = cur_get_word(&c, cur_left(&c));
	}
	if (c.err || o.progress.pos > INT64_MAX / 2)
		return false;
	*ret = o;
	return true;
}

void roaming_put_state(struct files_response *a, struct word state)
{
	const size_t len = a->data.len;

	a->mode |= FILES_HAS_STATE;
	if (len && state.len >= len && !memcmp(state.text + state.len - len, a->data.text, len)) {
		a->mode |= FILES_STATE_LACKS_DATA;
		state.len -= len;
	}
	a->roaming_state = state;
}

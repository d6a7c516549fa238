#include "fusefs/groups/member_state.h"

#include "fusefs/forward/guest.h"
#include "shared/callers/session_process.h"

#define TRAILER_TAIL_LEN 5U

void member_put_opening(struct buf *out, const struct member_opening *o)
{
	buf_put_u8(out, MEMBER_HAS_STATE);
	buf_put_u8(out, o->roaming.key ? KEEPER_ROAMS : o->is_socket ? KEEPER_SOCKET : KEEPER_NONE);
	buf_put_le64(out, o->pos);
	if (o->roaming.key) {
		buf_put_le64(out, o->roaming.key);
		buf_put_le64(out, o->roaming.turn);
		buf_put_le32(out, (uint32_t)o->reader);
	}
	buf_put(out, o->state, o->state_len);
}

bool member_get_opening(const struct fs *fs, struct member_opening *ret)
{
	struct member_opening o = { 0 };
	struct cursor c;
	uint8_t keeper;

	*ret = (struct member_opening){ 0 };
	cur_init(&c, fs->request->in.data.text, fs->request->in.data.len);
	if (cur_get_u8(&c) != MEMBER_HAS_STATE)
		return false;
	keeper = cur_get_u8(&c);
	o.is_socket = keeper != KEEPER_NONE;
	o.pos = cur_get_le64(&c);
	if (keeper == KEEPER_ROAMS) {
		o.roaming.key = cur_get_le64(&c);
		o.roaming.turn = cur_get_le64(&c);
		o.reader = (int32_t)(cur_get_le32(&c) % SESSION_FOREIGN);
	}
	o.state_len = cur_left(&c);
	o.state = cur_get(&c, o.state_len);
	if (!c.err)
		*ret = o;
	return !c.err;
}

bool member_set_keeper(struct handle *h, const struct member_opening *o)
{
	const bool is_stream = h->kind == NODE_STREAM && !h->options.peeks && !h->options.take;

	if (!o->is_socket || !(is_stream || (h->kind == NODE_JOIN && h->can_write)))
		return false;
	h->is_socket_member = true;
	h->roaming = o->roaming;
	return true;
}

void member_begin_open(struct fs *fs, struct handle *h, struct member_opening *ret)
{
	h->is_guests_member = fs_is_from(fs, FROM_GUEST);
	h->sends_state = member_get_opening(fs, ret) && h->is_guests_member;
	member_set_keeper(h, ret);
	h->is_state_new = true;
}

void member_set_caller(struct fs *fs, struct handle *h, struct be_caller *c)
{
	struct member_opening o;

	c->tgid = handle_tgid(h, c->pid);
	c->node = guest_node(fs);
	c->commit = h->options.commit;
	c->is_socket = h->is_socket_member;
	c->can_resume = h->is_guests_member ? h->sends_state : fs->remote || c->is_socket;
	c->key = h->roaming.key;
	c->turn = h->roaming.turn;
	if (c->key && fs->request->in.op == FS_OPEN && member_get_opening(fs, &o))
		c->reader = o.reader;
}

enum be_close member_close_reason(const struct fs *fs, const struct handle *h)
{
	const struct fs_req *req = fs->request;
	const struct guest *g = guest_of(fs);

	/* A forwarded file is also closed when its session or this broker ends. */
	if (h->is_guests_member && (!g || g->is_ending))
		return BE_CLOSE_SESSION;
	if (req && req->in.op == FS_RELEASE && req->in.flags & FS_RELEASE_RESTART)
		return BE_CLOSE_RESTART;
	return BE_CLOSE_FINAL;
}

void member_put_claim(struct buf *out, const char *id, const struct be_claim *claim)
{
	buf_put(out, id, strlen(id) + 1);
	buf_put_le64(out, claim->token);
	buf_put_le64(out, claim->stamp);
	buf_put_le64(out, claim->generation);
}

bool member_get_claim(struct cursor *c, const char **ret_id, struct be_claim *ret)
{
	const char *id = cur_get(c, 1);

	while (cur_get_u8(c))
		;
	ret->token = cur_get_le64(c);
	ret->stamp = cur_get_le64(c);
	ret->generation = cur_get_le64(c);
	*ret_id = id;
	return !c->err && ret->token && ret->stamp <= INT64_MAX;
}

void member_put_trailer(struct fs *fs, struct handle *h, size_t data_len, struct buf *out)
{
	enum member_trailer kind = h->is_state_new ? TRAILER_STATE : TRAILER_UNCHANGED;
	size_t start = out->len;

	if (h->is_state_new)
		h->ops->hand_over(fs, h, &(struct handover){ .member = out });
	h->is_state_new = false;
	if (buf_err(out))
		return;
	/* The state must fit into a message and into the relay. */
	if (out->len - start > MESSAGE_MAX_LIMIT / 2)
		out->len = start;
	if (data_len && out->len - start >= data_len &&
	    !memcmp(out->data + start - data_len, out->data + out->len - data_len, data_len)) {
		out->len -= data_len;
		kind = TRAILER_STATE_AND_DATA;
	}
	buf_put_le32(out, (uint32_t)(out->len - start));
	buf_put_u8(out, kind);
}

size_t member_take_trailer(struct handle *h, struct buf *state, const uint8_t *body, size_t len)
{
	size_t state_len;
	uint8_t kind;

	if (len < TRAILER_TAIL_LEN)
		return 0;
	kind = body[len - 1];
	len -= TRAILER_TAIL_LEN;
	state_len = MIN(le32_load(body + len), len);
	len -= state_len;
	if (kind == TRAILER_UNCHANGED)
		return len;
	h->is_state_new = true;
	buf_reset(state);
	buf_put(state, body + len, state_len);
	if (kind == TRAILER_STATE_AND_DATA)
		buf_put(state, body, len);
	if (buf_err(state))
		buf_reset(state);
	return len;
}

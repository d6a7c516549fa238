/*
 * The broker's side of a client's roaming file (lib/protocol/roaming.h). The group's coordinator
 * does the work, and may be another broker. This file only translates between the client's requests
 * and the state of a member (fusefs/groups/member_state.h).
 */
#include "fusefs/socket/service_impl.h"

#include "fusefs/forward/remote_impl.h"
#include "shared/backend/backend_topics.h"

static struct handle *roaming_handle(const struct client *c)
{
	struct handle *h = client_handle(c);

	return h && h->roaming.key ? h : NULL;
}

void roaming_file_prepare(struct client *c)
{
	const struct label *reader = c->thin ? c->thin->pins[PIN_READER] : NULL;
	struct roaming_open o;
	struct where w;

	if (!roaming_get_open(&c->q, &o) || !node_find(c->fs, c->node.id, &w) ||
	    (w.kind != NODE_STREAM && w.kind != NODE_JOIN))
		return;
	member_put_opening(&c->opening,
			   &(struct member_opening){ .pos = o.progress.pos,
						     .state = (const uint8_t *)o.state.text,
						     .state_len = o.state.len,
						     .roaming = o.id,
						     .reader = reader ? reader->pid : 0 });
}

void roaming_file_on_open(struct client *c)
{
	struct handle *h = roaming_handle(c);
	struct roaming_open o;

	if (!h || !roaming_get_open(&c->q, &o))
		return;
	c->a.mode = FILES_ROAMS | (h->has_continued ? FILES_HAS_CONTINUED : 0);
	if (c->is_seekable)
		c->pos = o.progress.pos;
	/* A later failure must still be able to report that the rest of the record is lost. */
	if (!h->has_continued || !o.progress.is_torn)
		return;
	if (c->thin)
		c->thin->file.is_torn = true;
	if (h->ops == &remote_file_ops)
		((struct remote_file *)h->priv)->is_torn = true;
}

void roaming_file_respond(struct client *c, struct buf *state)
{
	struct handle *h = roaming_handle(c);

	/* In these responses, `mode` and `uid` have their ordinary meanings. */
	if (!h || !h->is_state_new || c->q.op == FILES_FSTAT)
		return;
	h->is_state_new = false;
	h->ops->hand_over(c->fs, h, &(struct handover){ .member = state });
	if (buf_err(state) || state->len > (size_t)FILES_ROAMING_MAX)
		buf_reset(state);
	roaming_put_state(&c->a, word_of_buf(state));
}

bool roaming_file_is_held(const struct client *c)
{
	const struct handle *h = roaming_handle(c);

	if (!h || c->q.op == FILES_CLOSE)
		return false;
	/* A local connection ends only with its client or with the broker. */
	if (!c->thin)
		return c->is_draining;
	if (c->thin->is_exiting || c->thin->file.has_ended)
		return false;
	return !c->thin->file.is_extended || thin_state_can_continue(c, h);
}

/*
 * Continues a queue's stream that roams (lib/protocol/roaming.h). Its state is passed like that of
 * a group's member (member_state.h), and is not trusted:
 *
 *   the member's claim | le64 position of the text | le32 length, claims of the leases | text
 *
 * The text is that of the last records, so that the client can finish a partly read record or seek
 * back. It is only ever returned to the client that has supplied it.
 */
#include "fusefs/groups/worker.h"

#include "fusefs/groups/member.h"

/* A longer text is left out, because the state would no longer fit into an open. */
#define TEXT_MAX (FILES_ROAMING_MAX / 2)

struct worker_state {
	const char *id;
	struct be_claim claim;
	uint64_t text_start;
	struct word claims, text;
};

void worker_roaming_put_state(const struct handle *h, struct buf *out)
{
	const struct worker_file *f = h->priv;
	const size_t len = f->is_unconfirmed ? 0 : (size_t)(worker_text_end(f) - f->take_start);
	const size_t skipped = MIN(f->state.len, sizeof(uint64_t));
	struct be_claim claim;
	const char *id = be_member_claim(h->member, &claim);

	member_put_claim(out, id, &claim);
	buf_put_le64(out, f->take_start);
	buf_put_word32(out, (struct word){ (const char *)f->state.data + skipped,
					   f->state.len - skipped });
	if (len && len <= TEXT_MAX)
		buf_put(out, f->text.data + f->text.len - len, len);
}

/* Zeroes *ret if there is no valid state. */
static void get_state(const struct member_opening *o, struct worker_state *ret)
{
	struct cursor c = cur_of(o->state, o->state_len);
	bool has_claim = member_get_claim(&c, &ret->id, &ret->claim);

	ret->text_start = cur_get_le64(&c);
	ret->claims = cur_get_word(&c, cur_get_le32(&c));
	ret->text = cur_get_word(&c, cur_left(&c));
	if (!has_claim || c.err)
		*ret = (struct worker_state){ 0 };
}

/* Sets h->has_continued if the group still had the member. */
static int join(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct worker_state *s,
		const struct be_caller *c, struct be_why *why)
{
	char topic[NODE_NAME_MAX + 1];
	int r;

	member_topic(h, topic);
	if (!s->id)
		return be_member_open(fs->host, h->group, topic, c, h, &h->member, why);
	r = be_member_reclaim(fs->host, h->group, s->id, &s->claim, topic, NULL, c, h, &h->member,
			      why);
	h->has_continued = !r && !be_member_refuses(h->member);
	/* This joins again, or fails if a later open has the member. */
	return r || h->has_continued ? r : be_member_begin(rc, fs->host, h->member, c->tgid, why);
}

static int set_position(struct handle *h, const struct worker_state *s, uint64_t pos)
{
	struct worker_file *f = h->priv;

	h->has_continued &= s->text_start <= pos && pos - s->text_start <= s->text.len;
	h->frontier = pos;
	f->text_start = f->take_start = h->has_continued ? s->text_start : pos;
	/* Without the text, the next read returns the leases after its position to the queue. */
	f->is_reclaimed = !h->has_continued || !s->text.len;
	if (!h->has_continued)
		return 0;
	f->is_torn = pos - s->text_start < s->text.len && pos > s->text_start &&
		     s->text.text[pos - s->text_start - 1] != '\n';
	buf_put(&f->text, s->text.text, s->text.len);
	return buf_err(&f->text);
}

int worker_roaming_open(struct read_ctx *rc, struct fs *fs, struct handle *h, struct be_caller *c,
			struct be_why *why)
{
	struct worker_file *f = h->priv;
	struct member_opening o;
	struct worker_state s;
	int r;

	member_begin_open(fs, h, &o);
	member_set_caller(fs, h, c);
	get_state(&o, &s);
	r = join(rc, fs, h, &s, c, why) ?: be_queue_open(h->member, c, h, &f->worker, why);
	if (r)
		return r;
	be_queue_take_back(f->worker, s.claims.text, s.claims.len);
	r = set_position(h, &s, o.pos);
	worker_update_state(fs, h);
	return r;
}

/*
 * Saves and restores a group's stream across a broker restart (relay.h). The state is the member
 * id, the next offset of each partition, and the unprocessed part of the last reply:
 *
 *   head | id, padded to 8 bytes | gives | spans | text (json and msg only)
 *
 * groups/member.h defines gives and spans.
 *
 * In a cluster, the same state moves to the next coordinator (groups/member_state.h). The id is
 * then followed by the claim, the topic ID, and the le32 leader epoch of each assigned give.
 */
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct saved_head {
	uint32_t id_len, give_cnt, span_cnt;
	uint32_t half; /* 1 + the index of the give with a partly read record; 0: none */
	int64_t half_off;
	uint64_t half_pos, half_end;
	uint64_t text_start, text_len;
};

/* A value of saved_give.positioned: the stream has yet to move to `next`. */
#define POSITIONED_BY_SEEK 2

/* Bits of saved_give.flags. */
#define GIVE_IS_LATE 1U	 /* member_dealt() may not have been called yet */
#define GIVE_HAS_LOSS 2U /* see member_has_loss() */

struct saved_give {
	uint64_t topic; /* serial */
	uint32_t partition;
	uint16_t positioned, flags;
	int64_t next, told;
};

struct saved_span {
	uint64_t start, end, plain;
	int64_t from, to;
	uint32_t give, is_void, is_lines, unused;
};

static void put_give(struct buf *out, const struct fs *fs, const struct give *g)
{
	struct saved_give k = { .topic = g->part->topic->serial,
				.partition = g->part->number,
				.positioned = g->seek_to >= 0 ? POSITIONED_BY_SEEK : g->positioned,
				.flags = fs->late == g ? GIVE_IS_LATE : 0,
				.next = g->seek_to >= 0 ? g->seek_to : g->next,
				.told = g->told };

	if (g->held && be_member_has_loss(g->h->member, g->part))
		k.flags |= GIVE_HAS_LOSS;
	buf_put(out, &k, sizeof(k));
}

/* Saves each give once: first the assigned ones, then those that only spans refer to. */
static uint32_t put_gives(struct buf *out, const struct fs *fs, const struct stream *s,
			  const struct give **all)
{
	const struct give *last = NULL;
	uint32_t cnt = 0;

	for (unsigned i = 0; i < s->held_cnt; i++)
		all[cnt++] = s->held[i];
	for (uint32_t i = s->dealt_cnt; i < s->span_cnt; i++) {
		uint32_t k = 0;

		if (s->spans[i].g == last)
			continue;
		last = s->spans[i].g;
		while (k < cnt && all[k] != s->spans[i].g)
			k++;
		if (k == cnt)
			all[cnt++] = s->spans[i].g;
	}
	for (uint32_t i = 0; i < cnt; i++)
		put_give(out, fs, all[i]);
	return cnt;
}

static void put_spans(struct buf *out, const struct stream *s, const struct give **all)
{
	uint32_t give = 0;

	for (uint32_t i = s->dealt_cnt; i < s->span_cnt; i++) {
		const struct span *sp = &s->spans[i];
		struct saved_span k = { .start = sp->start,
					.end = sp->end,
					.plain = sp->plain,
					.from = sp->from,
					.to = sp->to,
					.is_void = sp->is_void,
					.is_lines = sp->is_lines };

		/* Most spans have the same give as the previous span. */
		if (all[give] != sp->g)
			for (give = 0; all[give] != sp->g;)
				give++;
		k.give = give;
		buf_put(out, &k, sizeof(k));
	}
}

static void put_id(struct fs *fs, const struct handle *h, struct buf *out)
{
	const struct stream *s = stream_of(h);
	const struct be_topic *t = s->held_cnt ? s->held[0]->part->topic : NULL;
	struct be_claim claim;
	const char *id = be_member_claim(h->member, &claim);

	if (!claim.token) {
		buf_put_str(out, be_member_id(h->member));
		return;
	}
	claim.stamp = claim.token == s->claim.token ? s->claim.stamp : 0;
	member_put_claim(out, id, &claim);
	if (t)
		buf_put(out, t->id, sizeof(t->id));
	for (unsigned i = 0; i < s->held_cnt; i++)
		buf_put_le32(out, (uint32_t)s->held[i]->epoch);
}

/* Appends the state up to its text, and returns the text. */
static struct iovec encode(struct fs *fs, const struct handle *h, struct buf *b)
{
	const struct stream *s = stream_of(h);
	const struct give **all =
		calloc(s->held_cnt + (s->span_cnt - s->dealt_cnt) + 1, sizeof(struct give *));
	struct saved_head head = { 0 };
	uint8_t *text = NULL;
	size_t start = b->len;

	buf_put(b, &head, sizeof(head));
	put_id(fs, h, b);
	head.id_len = (uint32_t)(b->len - start - sizeof(head));
	buf_put_zero(b, -head.id_len & 7);
	if (all) {
		head.give_cnt = put_gives(b, fs, s, all);
		head.span_cnt = s->span_cnt - s->dealt_cnt;
		put_spans(b, s, all);
		for (uint32_t i = 0; s->half && i < head.give_cnt; i++)
			if (all[i] == s->half)
				head.half = i + 1;
	}
	head.half_off = s->half_off;
	head.half_pos = s->half_pos;
	head.half_end = s->half_end;
	head.text_start = head.span_cnt ? s->spans[s->dealt_cnt].start : h->frontier;
	if (h->view.format != VIEW_LINES) {
		size_t skip = (size_t)(head.text_start - s->text_start);

		head.text_len = s->text.len - skip;
		text = s->text.data + skip;
	}
	if (!all)
		b->err = -ENOMEM;
	if (!buf_err(b))
		memcpy(b->data + start, &head, sizeof(head));
	free(all);
	return (struct iovec){ text, head.text_len };
}

void member_put(struct fs *fs, const struct handle *h)
{
	struct iovec text;
	struct buf *b;

	if (!fs->relay || h->is_guests_member)
		return;
	b = &fs->relay->scratch;
	buf_reset(b);
	text = encode(fs, h, b);
	if (buf_err(b))
		return;
	relay_put_frontier(fs, h, h->frontier);
	relay_put_bytes(fs, h, (struct iovec[]){ { b->data, b->len }, text }, 2);
}

void member_hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	struct be_claim claim = { 0 };
	struct iovec text;

	state->next = h->frontier;
	state->base = 0;
	state->is_torn = member_is_half(h);
	if (state->member)
		be_member_claim(h->member, &claim);
	if (!claim.token)
		return;
	text = encode(fs, h, state->member);
	buf_put(state->member, text.iov_base, text.iov_len);
}

/* Restores the saved state of a partition, whether or not it is still assigned. */
static struct give *take_give(struct fs *fs, struct handle *h, const struct saved_give *k)
{
	struct be_topic *t = host_topic_by_serial(fs->host, k->topic);
	struct be_share share = { 0 };
	struct give *g;

	if (!t || k->partition >= t->part_cnt)
		return NULL;
	share.part = t->parts[k->partition];
	g = member_find_give(h, share.part);
	if (!g) {
		g = give_new(h, &share);
		if (g)
			give_lost(g);
	}
	if (!g)
		return NULL;
	g->positioned = k->positioned;
	g->next = k->next;
	g->told = k->told;
	if (k->positioned == POSITIONED_BY_SEEK) {
		g->seek_to = k->next;
		stream_of(h)->sought = true;
	}
	return g;
}

/* Repeats the deferred member_dealt() call, and member_given() for the unprocessed reply. */
static int repeat_progress(struct fs *fs, struct handle *h, struct give *g, bool is_late, bool owes)
{
	struct be_why why;

	if (!g->positioned || g->seek_to >= 0)
		return 0;
	if (is_late)
		be_member_dealt(fs->host, h->member, g->part, g->told);
	return owes ? be_member_given(fs->host, h->member, g->part, g->next, &why) : 0;
}

static int take(struct fs *fs, struct handle *h, const struct saved_head *head,
		const struct saved_give *gives, struct give **all, bool *owes)
{
	const struct saved_span *spans = (const void *)(gives + head->give_cnt);
	struct stream *s = stream_of(h);
	int r = span_reserve(s, head->span_cnt);

	for (uint32_t i = 0; !r && i < head->span_cnt; i++) {
		const struct saved_span *k = &spans[i];
		struct span sp = { .start = k->start,
				   .end = k->end,
				   .g = all[k->give],
				   .from = k->from,
				   .to = k->to,
				   .is_void = k->is_void,
				   .is_lines = k->is_lines,
				   .plain = k->plain };

		/* The span's topic was deleted. */
		if (!sp.g)
			return -ESTALE;
		span_put(s, &sp);
		owes[k->give] = true;
	}
	s->half = head->half ? all[head->half - 1] : NULL;
	for (uint32_t i = 0; i < head->give_cnt; i++)
		if (all[i])
			give_unref(fs, s, all[i]);
	s->text_start = head->text_start;
	buf_put(&s->text, spans + head->span_cnt, head->text_len);
	s->half_off = head->half_off;
	s->half_pos = head->half_pos;
	s->half_end = head->half_end;
	return r ? r : buf_err(&s->text);
}

static int take_all(struct fs *fs, struct handle *h, const struct saved_head *head,
		    const char *topic, const struct be_caller *c)
{
	const char *text = (const char *)(head + 1);
	const struct saved_give *gives = (const void *)(text + ((head->id_len + 7) & ~7U));
	struct give **all = calloc(head->give_cnt + 1, sizeof(struct give *));
	bool *owes = calloc(head->give_cnt + 1, 1);
	char id[GROUP_NAME_MAX + 1];
	int r = all && owes ? 0 : -ENOMEM;

	snprintf(id, sizeof(id), "%.*s", (int)head->id_len, text);
	if (!r)
		r = be_member_resume(fs->host, h->group, id, topic, c, h, &h->member);
	if (!r)
		r = member_reconcile(fs, h);
	for (uint32_t i = 0; !r && i < head->give_cnt; i++)
		all[i] = take_give(fs, h, &gives[i]);
	if (!r)
		r = take(fs, h, head, gives, all, owes);
	for (uint32_t i = 0; !r && i < stream_of(h)->held_cnt; i++) {
		struct give *g = stream_of(h)->held[i];
		uint32_t k = 0;

		ASSERT(g);
		while (k < head->give_cnt && all[k] != g)
			k++;
		if (k < head->give_cnt)
			r = repeat_progress(fs, h, g, gives[k].flags & GIVE_IS_LATE, owes[k]);
	}
	free(all);
	free(owes);
	return r;
}

int member_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	char topic[NODE_NAME_MAX + 1];

	if (!saved->bytes.len)
		return -ENODATA;
	member_topic(h, topic);
	h->is_resumed = true;
	h->frontier = saved->record->frontier;
	h->priv = calloc(1, sizeof(struct stream));
	if (!h->priv)
		return -ENOMEM;
	return take_all(fs, h, (const void *)saved->bytes.data, topic, &saved->opener);
}

void member_hand_over_saved(const struct buf *kept, struct handover *state)
{
	const struct saved_head *head = (const void *)kept->data;

	state->is_torn = head->half || state->next < head->text_start + head->text_len;
	if (memchr(head + 1, 0, head->id_len))
		buf_put(state->member, kept->data, kept->len);
}

int member_open_again(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	const struct stream *s = stream_of(h);
	struct be_why ignored;
	int r = 0;

	for (uint32_t i = 0; i < s->span_cnt; i++)
		if (part_open(rc, s->spans[i].g->part, &ignored) == -EAGAIN)
			r = -EAGAIN;
	if (s->half && part_open(rc, s->half->part, &ignored) == -EAGAIN)
		r = -EAGAIN;
	return r;
}

/* ---- A state from another coordinator ---- */

static const struct saved_give *gives_of(const struct saved_head *head)
{
	return (const void *)((const char *)(head + 1) + ((head->id_len + 7ULL) & ~7ULL));
}

static bool is_whole(const struct buf *state)
{
	const struct saved_head *head = (const void *)state->data;

	return state->len >= sizeof(*head) && head->text_len <= state->len &&
	       state->len == sizeof(*head) + ((head->id_len + 7ULL) & ~7ULL) +
				     head->give_cnt * sizeof(struct saved_give) +
				     head->span_cnt * sizeof(struct saved_span) + head->text_len;
}

/* Whether the gives and spans are consistent, and fit the stream and its topic. */
static bool fits(const struct handle *h, const struct saved_head *head, const struct be_topic *t)
{
	const struct saved_give *gives = gives_of(head);
	const struct saved_span *spans = (const void *)(gives + head->give_cnt);
	bool is_lines = h->view.format == VIEW_LINES;
	uint64_t end = head->text_start;

	for (uint32_t i = 0; i < head->give_cnt; i++)
		if (gives[i].topic != gives->topic || gives[i].partition >= t->part_cnt ||
		    gives[i].next < 0)
			return false;
	for (const struct saved_span *k = spans; k < spans + head->span_cnt; end = k++->end)
		if (k->give >= head->give_cnt || k->start != end || k->end < end || k->from < 0 ||
		    k->to < k->from || k->is_lines != is_lines)
			return false;
	if (head->half &&
	    (!is_lines || head->half > head->give_cnt || head->half_pos >= head->half_end))
		return false;
	return end <= INT64_MAX && head->text_len == (is_lines ? 0 : end - head->text_start);
}

/* A position is valid only if the member has had the partition ever since, without a seek.
 * Otherwise the result is a lost give, which commits nothing. Returns NULL if out of memory. */
static struct give *claim_give(struct fs *fs, struct handle *h, struct be_partition *p,
			       const struct saved_give *k, int32_t epoch, uint64_t stamp)
{
	struct give *g = member_find_give(h, p);

	if (g && (k->flags & GIVE_HAS_LOSS))
		be_member_keep_loss(h->member, p);
	if (g && epoch >= 0 && be_member_has_kept(h->member, p, stamp)) {
		g->positioned = g->is_unchecked = true;
		g->next = k->next;
		g->told = k->told;
		g->epoch = epoch;
		be_member_has_read(h->member, p, k->next, epoch);
		return g;
	}
	g = give_new(h, &(struct be_share){ .part = p });
	if (g)
		give_lost(g);
	return g;
}

/* Makes the coordinator wait for the unprocessed records before it moves their partition. */
static void claim_progress(struct fs *fs, struct handle *h)
{
	struct stream *s = stream_of(h);
	struct give *last = NULL;
	struct be_why why;

	for (unsigned i = 0; i < s->held_cnt; i++)
		give_check(READ_NOW, fs, s->held[i]);
	for (uint32_t i = 0; i < s->span_cnt; i++) {
		struct give *g = s->spans[i].g;

		s->sought |= !g->held;
		/* Only commit=on-read can fail here, and it has committed before the delivery. */
		if (g != last && g->held && g->positioned)
			be_member_given(fs->host, h->member, g->part, g->next, &why);
		last = g;
	}
}

static int claim_all(struct fs *fs, struct handle *h, const struct saved_head *head,
		     const struct be_topic *t, struct cursor *epochs, uint64_t stamp)
{
	const struct saved_give *gives = gives_of(head);
	struct give **all = calloc(head->give_cnt + 1, sizeof(struct give *));
	bool *owes = calloc(head->give_cnt + 1, 1);
	struct stream *s = stream_of(h);
	int r = all && owes ? member_reconcile(fs, h) : -ENOMEM;
	uint64_t end;

	for (uint32_t i = 0; !r && i < head->give_cnt; i++)
		all[i] = claim_give(fs, h, t->parts[gives[i].partition], &gives[i],
				    cur_left(epochs) ? (int32_t)cur_get_le32(epochs) : -1, stamp);
	if (!r)
		r = take(fs, h, head, gives, all, owes);
	free(all);
	free(owes);
	if (r)
		return r;
	/* Only the text of a partly read record reaches past the frontier. */
	end = s->span_cnt ? s->spans[s->span_cnt - 1].end : s->text_start;
	h->frontier = head->text_len && s->span_cnt == 1 ? MIN(MAX(h->frontier, s->text_start), end)
							 : end;
	h->is_resumed = h->has_continued = true;
	s->is_unplaced = !s->span_cnt && !s->half;
	claim_progress(fs, h);
	return 0;
}

int member_reclaim(struct fs *fs, struct handle *h, const struct member_opening *o,
		   const char *topic, const struct be_caller *c, struct be_why *why)
{
	const struct be_topic *t = host_topic_find(fs->host, topic);
	const struct saved_head *head;
	struct buf aligned = { 0 };
	const uint8_t *topic_id;
	struct be_claim claim;
	struct cursor cur;
	const char *id;
	int r;

	buf_put(&aligned, o->state, o->state_len);
	head = (const void *)aligned.data;
	r = buf_err(&aligned);
	if (r || !is_whole(&aligned))
		goto free_state;
	cur_init(&cur, head + 1, head->id_len);
	if (!member_get_claim(&cur, &id, &claim))
		goto free_state;
	/* A deferred commit of the file's previous session needs its member. */
	member_flush(fs);
	r = be_member_reclaim(fs->host, h->group, id, &claim, topic, NULL, c, h, &h->member, why);
	topic_id = cur_get(&cur, sizeof(t->id));
	if (!r && !be_member_refuses(h->member) && t && !cur.err &&
	    !memcmp(topic_id, t->id, sizeof(t->id)) && fits(h, head, t))
		r = claim_all(fs, h, head, t, &cur, claim.stamp);
free_state:
	buf_fini(&aligned);
	return r;
}

/* Finds the offset up to which the log has the delivered records. -ENODATA: it is behind. */
static int find_kept(struct read_ctx *rc, const struct give *g, int64_t *ret)
{
	struct be_partition *p = g->part;
	struct be_why why;
	int r = part_open(rc, p, &why);

	if (r || g->next <= part_view(p)->start)
		return r;
	r = part_is_remote(p) ? part_remote_kept(rc, p, g->next, g->epoch, ret)
			      : part_find_lost(rc, p, g->next, g->epoch, ret);
	if (r && r != -ENODATA)
		return r;
	return *ret >= g->next && part_view(p)->end < g->next ? -ENODATA : 0;
}

int give_check(struct read_ctx *rc, struct fs *fs, struct give *g)
{
	struct stream *s = stream_of(g->h);
	int64_t kept = g->next;
	int r;

	if (!g->is_unchecked || !g->held || topic_is_gone(g->part->topic))
		return 0;
	r = part_is_away(g->part) ? -ENODATA : find_kept(rc, g, &kept);
	if (r == -EAGAIN || r == -ENODATA || r == -EHOSTUNREACH)
		return r == -EAGAIN ? r : -EINPROGRESS;
	g->is_unchecked = false;
	if (!r && kept >= g->next) {
		/* The previous coordinator's last commits may not have been replicated. */
		if (g->told > 0)
			be_member_dealt(fs->host, g->h->member, g->part, g->told);
		return 0;
	}
	if (fs->late == g)
		fs->late = NULL;
	g->positioned = false;
	g->told = g->epoch = -1;
	for (uint32_t i = 0; i < s->span_cnt; i++)
		s->spans[i].is_void |= s->spans[i].g == g;
	s->sought = true;
	if (s->half == g) {
		s->half = NULL;
		s->due = -ESTALE;
		snprintf(s->due_why.text, sizeof(s->due_why.text),
			 "the log has lost the partly read record");
	}
	return 0;
}

/*
 * Saves and restores a group's stream across a broker restart (relay.h). The state is the member
 * id, the next offset of each partition, and the unprocessed part of the last reply:
 *
 *   head | id, padded to 8 bytes | gives | spans | text (json and msg only)
 *
 * groups/member.h defines gives and spans.
 */
#include "fusefs/backend_groups.h"
#include "fusefs/backend_topics.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"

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

struct saved_give {
	uint64_t topic; /* serial */
	uint32_t partition;
	uint16_t positioned, is_late; /* is_late: member_dealt() may not have been called yet */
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
				.positioned = g->positioned,
				.is_late = fs->late == g,
				.next = g->seek_to >= 0 ? g->seek_to : g->next,
				.told = g->told };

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

void member_put(struct fs *fs, const struct handle *h)
{
	const struct stream *s = stream_of(h);
	const struct give **all;
	struct saved_head head = { 0 };
	uint8_t *text = NULL;
	const char *id;
	struct buf *b;

	if (!fs->relay)
		return;
	all = calloc(s->held_cnt + (s->span_cnt - s->dealt_cnt) + 1, sizeof(struct give *));
	b = &fs->relay->scratch;
	buf_reset(b);
	buf_put(b, &head, sizeof(head));
	id = fs->groups->member_id(fs->groups->ctx, h->member);
	head.id_len = (uint32_t)strlen(id);
	buf_put(b, id, head.id_len);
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
	if (!buf_err(b) && all) {
		memcpy(b->data, &head, sizeof(head));
		relay_put_frontier(fs, h, h->frontier);
		relay_put_bytes(
			fs, h, (struct iovec[]){ { b->data, b->len }, { text, head.text_len } }, 2);
	}
	free(all);
}

/* Restores the saved state of a partition, whether or not it is still assigned. */
static struct give *take_give(struct fs *fs, struct handle *h, const struct saved_give *k)
{
	struct be_topic *t = fs->topics->by_serial(fs->topics->ctx, k->topic);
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
	return g;
}

/* Repeats the deferred member_dealt() call, and member_given() for the unprocessed reply. */
static int repeat_progress(struct fs *fs, struct handle *h, struct give *g, bool is_late, bool owes)
{
	struct be_why why;

	if (!g->positioned)
		return 0;
	if (is_late)
		fs->groups->member_dealt(fs->groups->ctx, h->member, g->part, g->told);
	return owes ? fs->groups->member_given(fs->groups->ctx, h->member, g->part, g->next, &why)
		    : 0;
}

static int take(struct fs *fs, struct handle *h, const struct saved_head *head,
		const struct saved_give *gives, struct give **all, bool *owes)
{
	const struct saved_span *spans = (const void *)(gives + head->give_cnt);
	struct stream *s = stream_of(h);
	int r = span_reserve(s, head->span_cnt);

	for (uint32_t i = 0; !r && i < head->give_cnt; i++)
		all[i] = take_give(fs, h, &gives[i]);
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
	for (uint32_t i = 0; !r && i < head->give_cnt; i++) {
		if (all[i])
			give_unref(fs, s, all[i]);
	}
	s->text_start = head->text_start;
	buf_put(&s->text, spans + head->span_cnt, head->text_len);
	s->half = head->half ? all[head->half - 1] : NULL;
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
		r = fs->groups->member_resume(fs->groups->ctx, h->group, id, topic, c, h,
					      &h->member);
	if (!r)
		r = member_reconcile(fs, h);
	if (!r)
		r = take(fs, h, head, gives, all, owes);
	for (uint32_t i = 0; !r && i < stream_of(h)->held_cnt; i++) {
		struct give *g = stream_of(h)->held[i];
		uint32_t k = 0;

		ASSERT(g);
		while (k < head->give_cnt && all[k] != g)
			k++;
		if (k < head->give_cnt)
			r = repeat_progress(fs, h, g, gives[k].is_late, owes[k]);
	}
	free(all);
	free(owes);
	return r;
}

int member_resume(struct fs *fs, struct handle *h, const struct relay_file *saved,
		  const struct be_caller *c)
{
	char topic[NODE_NAME_MAX + 1];
	size_t len = view_stem_len(h->name, h->view.format);
	struct buf b;
	int r;

	snprintf(topic, sizeof(topic), "%.*s", (int)len, h->name);
	h->is_resumed = true;
	h->frontier = saved->frontier;
	h->priv = calloc(1, sizeof(struct stream));
	if (!h->priv)
		return -ENOMEM;
	buf_init(&b);
	r = relay_get_bytes(fs->relay, h, &b);
	if (!r)
		r = take_all(fs, h, (const void *)b.data, topic, c);
	buf_fini(&b);
	return r;
}

void member_hand_over_saved(const struct buf *kept, struct handover *state)
{
	const struct saved_head *head = (const void *)kept->data;

	state->is_torn = head->half || state->next < head->text_start + head->text_len;
}

int member_open_again(struct handle *h, struct be_why *why)
{
	const struct stream *s = stream_of(h);
	struct be_why ignored;
	int r = 0;

	for (uint32_t i = 0; i < s->span_cnt; i++)
		if (part_open(s->spans[i].g->part, &ignored) == -EAGAIN)
			r = -EAGAIN;
	if (s->half && part_open(s->half->part, &ignored) == -EAGAIN)
		r = -EAGAIN;
	return r;
}

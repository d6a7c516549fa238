/*
 * A group's stream in lines: stretches of .data, as streams of one partition have them
 * (consume.c), cut at the ends of records.
 */
#include "fusefs/groups/stream_end.h"
#include "fusefs/throttle.h"

#include "lib/base/hash.h"
#include "replication/read/part_bytes.h"

#include <errno.h>
#include <stdio.h>

/* An answer to be: what is gathered, and which records it is. */
struct piece {
	struct answer a;
	struct give *g;
	struct be_partition *part;
	uint64_t pos;	    /* in the plain file */
	int64_t off, to;    /* records; `to` is behind the last one */
	uint64_t limit_pos; /* no more than up to here */
	int64_t limit_off;  /* the record at limit_pos */
	uint64_t half_end;  /* of a record that is longer than the answer; 0: there is none */
	bool is_copied;
};

static int fault(struct take *t, const struct give *g, int r)
{
	if (r < 0 && r != -EAGAIN && !*t->why.text)
		snprintf(t->why.text, sizeof(t->why.text), "%s", fs_log_fault(g->part, r));
	return r;
}

/* Bytes of the plain file from pos up to end, at most size: until a gap, or there are too many
 * stretches. As part_bytes() where there are none. */
static int gather(struct read_ctx *rc, struct answer *a, struct be_partition *part, uint64_t pos,
		  uint64_t end, size_t size, uint64_t *ret_next)
{
	int r = 0;

	while (!r && a->len < size && pos + a->len < end)
		r = answer_add(rc, a, part, pos + a->len,
			       (size_t)MIN(size - a->len, end - (pos + a->len)), ret_next);
	return a->len ? 0 : r;
}

/* Has its bytes at hand, so that nothing fails any more once the records count as given. */
static int prepare(struct take *t, struct answer *a, struct be_partition *part, uint64_t end,
		   bool *ret_copied)
{
	*ret_copied = answer_is_short(t->fs, a);
	if (!(t->p && t->p->tries >= DISK_MISSES_MAX) &&
	    !answer_is_warm(t->read, t->fs, a, part, end))
		return -EAGAIN;
	return *ret_copied ? answer_copy(t->read, t->fs, a) : 0;
}

static void reply(struct take *t, const struct answer *a, bool copied)
{
	unpark(t->fs, t->p);
	t->h->frontier = MAX(t->h->frontier, t->off + a->len);
	member_put(t->fs, t->h);
	throttle_on_read(t->fs, t->req, t->h, a->len);
	answer_send(t->fs, t->req, a, copied);
}

/* The spans of what is about to be sent, one for each segment. */
static void put_spans(struct take *t, const struct piece *pc, int64_t from, int64_t to)
{
	uint64_t plain = pc->pos, at = t->off;

	for (unsigned i = 0; i < pc->a.cnt; i++) {
		const struct part_bytes *e = &pc->a.extents[i];
		struct span sp = { .start = at,
				   .end = at + e->len,
				   .g = pc->g,
				   .from = from,
				   .to = to,
				   .plain = plain,
				   .is_lines = true,
				   .seg = e->seg };

		/* Between two of them a record ends, or it is all one record. */
		if (i + 1 < pc->a.cnt && part_offset_at(t->read, pc->part, plain + e->len, &sp.to))
			sp.to = from;
		span_put(stream_of(t->h), &sp);
		from = sp.to;
		plain += e->len;
		at += e->len;
	}
	pc->g->part->bytes_out += pc->a.len;
}

static int find_limit(struct take *t, struct piece *pc)
{
	int64_t n = member_limit(pc->g), end = MIN(part_view(pc->part)->end, give_end(pc->g));

	pc->limit_pos = UINT64_MAX;
	if (!n && !t->h->ends)
		return 0;
	pc->limit_off = n && n < end - pc->off ? pc->off + n : end;
	return part_pos_of(t->read, pc->part, pc->limit_off, &pc->limit_pos);
}

/* Where the partition's next record stands. 1: it has none. */
static int find_next(struct take *t, struct piece *pc)
{
	struct give *g = pc->g;
	int r = g->has_pos ? 0 : part_pos_of(t->read, pc->part, g->next, &g->pos);

	/* A delivery or a limit is counted from a record that is there. */
	if (!r && (member_limit(g) || t->h->ends))
		r = part_offset_at(t->read, pc->part, g->pos, &g->next);
	if (r)
		return r;
	g->has_pos = true;
	pc->pos = g->pos;
	pc->off = g->next;
	return g->pos < part_view(pc->part)->end_pos && g->next < give_end(g) ? find_limit(t, pc)
									      : 1;
}

/* The end of a record that is longer than the answer. */
static int find_half_end(struct read_ctx *rc, struct piece *pc)
{
	const struct batch *b;
	int64_t i;
	int r = part_batch(rc, pc->part, pc->off, &b);

	if (r)
		return r;
	i = MAX(pc->off - b->head.base_offset, 0);
	pc->half_end = b->head.plain_pos + b->value_pos[i + 1];
	pc->off = b->head.base_offset + i;
	pc->to = pc->off + 1;
	return 0;
}

/* The answer ends within a batch of lines: at its last newline. Its bytes are read for that, and to
 * count the records. */
static int cut_lines(struct take *t, struct piece *pc, const struct batch_cut *c)
{
	const uint8_t *bytes = t->fs->scratch, *nl;
	size_t skip = (size_t)(c->pos - pc->pos), len = skip;
	int r = answer_copy(t->read, t->fs, &pc->a);

	if (r)
		return r;
	pc->is_copied = true;
	nl = memrchr(bytes + skip, '\n', pc->a.len - skip);
	if (nl)
		len = (size_t)(nl - bytes) + 1;
	if (!len)
		return find_half_end(t->read, pc);
	pc->to = c->off + (int64_t)hash_newline_cnt(bytes + skip, len - skip);
	answer_cut(&pc->a, len);
	return 0;
}

/* Cuts what was gathered at the end of a record. */
static int cut(struct take *t, struct piece *pc)
{
	uint64_t end = pc->pos + pc->a.len;
	struct batch_cut c;
	int r;

	if (end == pc->limit_pos) {
		pc->to = pc->limit_off;
		return 0;
	}
	r = part_cut(t->read, pc->part, pc->pos, pc->off, end, &c);
	if (r)
		return r;
	if (c.is_lines)
		return cut_lines(t, pc, &c);
	if (c.pos == pc->pos)
		return find_half_end(t->read, pc);
	pc->to = c.off;
	answer_cut(&pc->a, (size_t)(c.pos - pc->pos));
	return 0;
}

/* Nothing stands at the partition's position. 1: it goes on behind the gap, or another does. */
static int pass_gap(struct take *t, struct piece *pc, int r, uint64_t next)
{
	struct give *g = pc->g;

	if (r == -ESTALE)
		return member_overtaken(t, g);
	if (r == -ENODATA) {
		g->next = part_view(pc->part)->end;
		return 1;
	}
	if (r != -ENXIO)
		return fault(t, g, r);
	r = part_offset_at(t->read, pc->part, next, &g->next);
	if (r)
		return fault(t, g, r);
	g->pos = next;
	return 1;
}

int lines_give(struct take *t, struct give *g)
{
	struct piece pc = { .g = g, .part = g->part };
	struct stream *s = stream_of(t->h);
	uint64_t next = 0, end;
	int r = find_next(t, &pc);

	if (r > 0 && g->next < give_end(g)) /* what remains has no bytes */
		g->next = part_view(pc.part)->end;
	if (r)
		return fault(t, g, r);
	r = gather(t->read, &pc.a, pc.part, pc.pos, pc.limit_pos, t->size, &next);
	if (r)
		return pass_gap(t, &pc, r, next);
	r = cut(t, &pc);
	end = pc.pos + pc.a.len;
	if (!r && !pc.is_copied)
		r = prepare(t, &pc.a, pc.part, end, &pc.is_copied);
	if (!r)
		r = span_reserve(s, pc.a.cnt);
	if (r)
		return fault(t, g, r);
	r = member_give(t, g, pc.off, pc.to);
	if (r > 0) { /* set aside: limit_off is the one behind it */
		g->next = pc.limit_off;
		g->pos = pc.limit_pos;
	}
	if (r)
		return r;
	put_spans(t, &pc, pc.off, pc.half_end ? pc.off : pc.to);
	g->next = pc.to;
	g->pos = end;
	if (pc.half_end) {
		s->half = g;
		s->half_off = pc.off;
		s->half_pos = end;
		g->pos = s->half_end = pc.half_end;
	}
	reply(t, &pc.a, pc.is_copied);
	return 0;
}

/* The rest of the record that was begun is not to be had any more. */
static int half_is_gone(struct take *t)
{
	struct give *g = stream_of(t->h)->half;

	stream_of(t->h)->half = NULL;
	give_unref(t->fs, stream_of(t->h), g);
	snprintf(t->why.text, sizeof(t->why.text),
		 "the rest of the partly read record is no longer available");
	return -ESTALE;
}

int lines_half(struct take *t)
{
	struct stream *s = stream_of(t->h);
	struct give *g = s->half;
	struct piece pc = { .g = g, .part = g->part, .pos = s->half_pos };
	uint64_t next, end;
	int r = gather(t->read, &pc.a, pc.part, pc.pos, s->half_end, t->size, &next);

	end = pc.pos + pc.a.len;
	if (!r)
		r = prepare(t, &pc.a, pc.part, end, &pc.is_copied);
	if (!r)
		r = span_reserve(s, pc.a.cnt);
	if (r == -ENXIO || r == -ENODATA || r == -ESTALE)
		return half_is_gone(t);
	if (r)
		return fault(t, g, r);
	/* Only with its last byte the record is given. */
	put_spans(t, &pc, s->half_off, end < s->half_end ? s->half_off : s->half_off + 1);
	s->half_pos = end;
	if (end == s->half_end)
		s->half = NULL;
	reply(t, &pc.a, pc.is_copied);
	return 0;
}

int lines_old(struct take *t)
{
	const struct stream *s = stream_of(t->h);
	struct answer a = { 0 };
	struct be_partition *part = NULL;
	uint64_t end = 0;
	bool copied;
	int r = 0;

	for (uint32_t i = span_find(s, t->off); i < s->span_cnt && a.len < t->size; i++) {
		const struct span *sp = &s->spans[i];
		uint64_t skip = t->off + a.len - sp->start, next;
		size_t before = a.len;

		part = sp->g->part;
		if (!part->is_open)
			break;
		end = sp->plain + (sp->end - sp->start);
		r = 0;
		while (!r && a.len < t->size && skip + (a.len - before) < sp->end - sp->start)
			r = answer_add(t->read, &a, part, sp->plain + skip + (a.len - before),
				       (size_t)MIN(t->size - a.len,
						   sp->end - sp->start - skip - (a.len - before)),
				       &next);
		if (r)
			break;
	}
	if (!a.len)
		return r == -EAGAIN || r == -EIO ? r : -ESPIPE;
	r = prepare(t, &a, part, end, &copied);
	if (r)
		return r;
	reply(t, &a, copied);
	return 0;
}

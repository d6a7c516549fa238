/* The queue of fetched batches. They are converted in slices, as far as the credit allows and the
 * broker reads the output. */
#include "programs/mirror/source/source_impl.h"

#include <errno.h>
#include <stdlib.h>

/* The bytes that one step examines, after decompression. */
#define SLICE_BYTES (4U * MIB)
/* The converter frees its memory after this time without use. */
#define KEEP_MS 2000

static struct delivery *first_delivery(const struct source *s)
{
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed delivery has left the list
	return list_is_empty(&s->deliveries)
		       ? NULL
		       : LIST_ENTRY(s->deliveries.next, struct delivery, link);
}

static struct piece *next_piece(const struct delivery *d)
{
	return d->piece_idx < d->pieces.len / sizeof(struct piece)
		       ? (struct piece *)d->pieces.data + d->piece_idx
		       : NULL;
}

bool source_deliveries_can_step(const struct source *s)
{
	const struct delivery *d = first_delivery(s);
	const struct piece *piece = d ? next_piece(d) : NULL;

	return d && !source_is_output_full(s) &&
	       (!piece || piece->pull->has_ended || s->credit > 0);
}

static void end_piece(struct source *s, struct delivery *d, struct piece *piece)
{
	struct pull *p = piece->pull;

	p->piece_cnt--;
	if (!p->has_ended)
		source_pull_tell(s, p, p->piece_cnt ? &piece->facts : &p->facts,
				 p->piece_cnt ? NULL : p->reason);
	source_pull_unref(p);
	s->queued_len -= (int64_t)piece->batches.len;
	d->piece_idx++;
	d->has_begun = false;
}

/* Returns whether the piece has more to convert. */
static bool convert(struct source *s, struct delivery *d, struct piece *piece)
{
	struct converter *v = &s->converter;
	struct pull *p = piece->pull;
	char why[SENTENCE_MAX];
	int r;

	if (!d->has_begun)
		converter_begin(v, &(struct fetched_batches){
					   p->slot, p->serial, piece->position, piece->batches,
					   piece->aborted_cnt ? (struct aborted *)d->aborted.data +
									piece->aborted_idx
							      : NULL,
					   piece->aborted_cnt });
	d->has_begun = true;
	r = converter_step(v, &s->out, why);
	s->credit -= v->cost;
	v->cost = 0;
	s->converted_ms = MAX(s->now_ms, 1);
	if (r == -ENOMEM) {
		s->err = r;
	} else if (r < 0) {
		piece->facts.condition = SOURCE_UNUSABLE;
		source_pull_tell(s, p, &piece->facts, why);
		source_pull_leave(p);
		p->has_ended = true;
	}
	return r > 0;
}

/* Sends MIRROR_FETCHED once each of the broker's lanes has had a response. */
static void on_current(struct source *s, struct lane *l)
{
	struct source_node *n = l->conn->node;

	l->is_current = true;
	for (unsigned i = 0; i < LANE_CNT; i++)
		if (!n->lanes[i].is_current && !list_is_empty(&n->lanes[i].fetching))
			return;
	for (unsigned i = 0; i < LANE_CNT; i++)
		n->lanes[i].is_current = false;
	mirror_message_put(&s->out,
			   &(struct mirror_message){ .type = MIRROR_FETCHED, .number = n->id });
}

static void free_delivery(struct delivery *d)
{
	d->lane->delivery_cnt--;
	list_remove(&d->link);
	buf_fini(&d->frame);
	buf_fini(&d->pieces);
	buf_fini(&d->aborted);
	free(d);
}

void source_deliveries_step(struct source *s)
{
	s->converter.work = 0;
	while (!s->err && s->converter.work < SLICE_BYTES && source_deliveries_can_step(s)) {
		struct delivery *d = first_delivery(s);
		struct piece *piece = next_piece(d);

		if (piece) {
			if (piece->pull->has_ended || !convert(s, d, piece))
				end_piece(s, d, piece);
			continue;
		}
		if (d->is_current)
			on_current(s, d->lane);
		free_delivery(d);
		if (s->has_held_fetch)
			s->due_ms = s->now_ms;
	}
	if (s->converted_ms && !first_delivery(s) && source_is_due(s, s->converted_ms + KEEP_MS)) {
		converter_fini(&s->converter);
		s->converted_ms = 0;
	}
}

void source_deliveries_fini(struct source *s)
{
	LIST_FOREACH_SAFE(pos, tmp, &s->deliveries) {
		struct delivery *d = LIST_ENTRY(pos, struct delivery, link);

		for (struct piece *piece; (piece = next_piece(d)); d->piece_idx++)
			source_pull_unref(piece->pull);
		free_delivery(d);
	}
	converter_fini(&s->converter);
}

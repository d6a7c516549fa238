/* Takes the intact records out of a downloaded range, for a repair. */
#include "daemon/tiering/tiering_repair.h"

#include "lib/base/hash.h"
#include "store/replica/copy.h"

static int decode_known(const struct tier_job *j, const struct tier_block *b, struct buf *export)
{
	const struct buf *object = &j->req.data;
	struct tier_decoded d = { 0 };
	int r;

	if ((uint64_t)b->frame.pos + b->frame.len > object->len)
		return -EBADMSG;
	r = tier_block_decode(tier_seed(&j->owner), b, object->data + b->frame.pos, b->frame.len,
			      &d);
	buf_fini(export);
	*export = d.export;
	buf_init(&d.export);
	tier_decoded_fini(&d);
	return r;
}

void salvage_verify(struct disk *d, void *job)
{
	const struct tier_job *j = job;
	struct upload *u = &repair_of(job)->u;
	struct old_range *o = repair_of(job)->range;

	u->err = 0;
	o->state = OLD_INTACT;
	if (j->req.object_len == o->e.ref.len &&
	    hash_xxh3_seed(j->req.data.data, j->req.data.len, tier_seed(&j->owner)) ==
		    o->e.ref.hash)
		return;
	o->state = OLD_CORRUPT;
	for (uint32_t i = 0; !u->err && i < o->e.block_cnt; i++) {
		int r = decode_known(j, &o->e.blocks[i], &u->export);

		o->is_bad[i] = r;
		u->err = r == -EBADMSG ? 0 : r;
	}
}

/* *next is a block's number if the manifest describes the object, and otherwise its position.
 * Returns -ENODATA after the last block. */
static int next_block(struct repair *x, size_t *next)
{
	const struct tier_job *j = &x->u.in.job;
	const struct tier_entry *e = x->range ? &x->range->e : NULL;

	if (e && tier_name_equals(&e->ref.name, &x->source->name))
		return *next < e->block_cnt ? decode_known(j, &e->blocks[(*next)++], &x->u.export)
					    : -ENODATA;
	return *next < j->req.data.len ? tier_block_salvage(&j->req.data, next, &x->u.export)
				       : -ENODATA;
}

/* Starts the builder at the decoded block, if a range can start there. */
static bool begin(struct repair *x)
{
	const struct tier_entry *last = tier_manifest_last(&x->u.in.root);
	const struct tier_job *j = &x->u.in.job;
	struct upload *u = &x->u;
	struct copy_reader block;
	uint64_t pos = x->pos;

	tier_export_skip(&u->export, x->at);
	if (copy_reader_init(&block, u->export.data, u->export.len) || block.next <= x->at ||
	    block.from >= u->target || (block.from < x->at && x->at != j->remote.extent.start))
		return false;
	if (block.from != x->at) {
		if (copy_reader_next(&block) != 1)
			return false;
		pos = block.head.plain_pos;
		u->senders.hole_end = block.from;
	}
	if (block.from > x->at && pos < x->pos)
		return false;
	tier_builder_init(&u->builder, &j->owner, block.from, pos,
			  last ? last->span.last_epoch : -1, x->level);
	return true;
}

/* Two logs that have a record of the same epoch at one offset agree on all records before it. */
static bool has_old_epoch(const struct repair *x, const struct tier_span *s)
{
	const struct tier_entry *e = x->range ? &x->range->e : NULL;

	if (s->end == x->u.extent.end && s->last_epoch < x->u.extent.last_epoch)
		return false;
	if (!e || tier_name_equals(&e->ref.name, &x->source->name))
		return true;
	for (uint32_t i = 0; i < e->block_cnt; i++)
		if (s->end <= e->blocks[i].span.end)
			return tier_is_placeholder(e) ||
			       e->blocks[i].span.last_epoch == s->last_epoch;
	return false;
}

/* A failed upload can have other records, if an unclean election has followed it. */
static bool fits(const struct repair *x)
{
	const struct tier_span *s = &x->u.builder.range.span;

	return s->end > x->at && has_old_epoch(x, s) &&
	       (s->end == x->u.target ? s->end_pos == x->u.target_pos
				      : s->end_pos <= x->u.target_pos);
}

void salvage_range(struct disk *d, void *job)
{
	struct repair *x = repair_of(job);
	struct upload *u = &x->u;
	bool has_begun = false;
	size_t next = 0;
	int r;

	tier_builder_fini(&u->builder);
	do {
		r = next_block(x, &next);
		if (r == -ENODATA || (r == -EBADMSG && has_begun)) {
			r = 0;
			break;
		}
		has_begun = has_begun || (!r && begin(x));
		if (!r && has_begun)
			r = upload_add(u);
	} while (has_begun ? !r && u->builder.range.span.end < u->target &&
				     !tier_builder_is_full(&u->builder)
			   : r != -ENOMEM);
	if (!r && has_begun && fits(x))
		u->err = upload_finish_range(u);
	else
		u->err = r == -ENOMEM ? r : -ENODATA;
}

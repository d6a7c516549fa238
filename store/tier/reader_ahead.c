/* Read-ahead for the sequential readers of a partition's blocks. */
#include "store/tier/reader_impl.h"

#include <errno.h>

/* Finds the range that contains the offset, if its manifests are cached. Otherwise it loads them.
 */
static const struct tier_entry *range_ahead(struct tier_reader *r, int64_t offset)
{
	struct tier_place at = root_of(r);
	const struct tier_manifest *m;

	while (offset < r->extent.end &&
	       !tier_cache_manifest(r->cache, &r->owner, &at, TIER_AHEAD, &m)) {
		const struct tier_entry *e = m->v;

		while (e < m->v + m->cnt && e->span.end <= offset)
			e++;
		if (e == m->v + m->cnt)
			break;
		if (!e->level)
			return e;
		at = (struct tier_place){ e->ref, { .span = e->span }, e->level, -1 };
	}
	return NULL;
}

struct ahead {
	int64_t offset; /* all before it is requested */
	size_t bytes_left;
	unsigned chunks_left, blocks_left;
};

/* Requests the chunk that continues with block idx of the range. Returns the block after it. */
static uint32_t request_chunk(struct tier_reader *r, const struct tier_entry *e, uint32_t idx,
			      struct ahead *a)
{
	struct tier_place at = { .ref = e->ref, .block = e->blocks[idx] };
	uint32_t end = idx, len = 0;

	while (end < e->block_cnt &&
	       e->blocks[end].frame.pos / TIER_CHUNK_BYTES == at.block.frame.pos / TIER_CHUNK_BYTES)
		len += e->blocks[end++].frame.len;
	if (len > a->bytes_left) {
		a->chunks_left = 0;
		return end;
	}
	tier_cache_chunk(r->cache, &r->owner, &at, len);
	for (; idx < end && a->blocks_left; idx++, a->blocks_left--) {
		at.block = e->blocks[idx];
		if (tier_cache_block(r->cache, &r->owner, &at, TIER_AHEAD, (struct tier_point){ 0 },
				     NULL, NULL) == -ENOMEM)
			break;
	}
	a->offset = e->blocks[end - 1].span.end;
	a->bytes_left -= len;
	a->chunks_left--;
	return end;
}

/* The window grows with the run, so that a short read costs few requests. */
void tier_read_ahead(struct tier_reader *r, struct tier_stream *s)
{
	size_t share = tier_cache_share(r->cache, &s->counted);
	struct ahead a = { .offset = s->place.block.span.end,
			   .bytes_left = share,
			   .chunks_left = MIN(2 * s->run - 1, CHUNKS_AHEAD),
			   .blocks_left = MIN((unsigned)(share / (4 * MIB)), DECODED_AHEAD) };
	const struct tier_entry *e;

	while (a.chunks_left && (e = range_ahead(r, a.offset))) {
		uint32_t idx = 0;

		while (e->blocks[idx].span.end <= a.offset)
			idx++;
		while (a.chunks_left && idx < e->block_cnt)
			idx = request_chunk(r, e, idx, &a);
	}
}

#include "fusefs/read/gathered.h"
#include "replication/read/part_bytes.h"

#include <errno.h>

/* Consecutive bytes of the partition file, or a hole. Pieces are sorted by position. */
struct piece {
	uint64_t pos, end;
	struct part_bytes bytes; /* `mem` points into gathered.bytes; it is NULL for a hole */
};

struct gathered *gathered_rewind(struct gathered *g, size_t max_len)
{
	g->max_len = max_len;
	g->replayed_cnt = 0;
	return g;
}

void gathered_fini(struct gathered *g)
{
	buf_fini(&g->pieces);
	buf_fini(&g->bytes);
}

static size_t piece_cnt(const struct gathered *g)
{
	return g->pieces.len / sizeof(struct piece);
}

static struct piece *piece_at(const struct gathered *g, size_t idx)
{
	return idx < piece_cnt(g) ? (struct piece *)(void *)g->pieces.data + idx : NULL;
}

/* Without memory, the next attempt asks the partition again. */
static void save(struct gathered *g, struct piece next)
{
	struct piece *last = piece_at(g, piece_cnt(g) - 1);
	struct part_bytes *b = &next.bytes;

	/* The buffer is allocated once, because pieces point into it. */
	if ((last && last->end > next.pos) || buf_err(&g->pieces) ||
	    (!g->bytes.cap && buf_reserve(&g->bytes, g->max_len)) ||
	    b->len > g->bytes.cap - g->bytes.len)
		return;
	if (b->mem) {
		buf_put(&g->bytes, b->mem, b->len);
		b->mem = g->bytes.data + g->bytes.len - b->len;
	}
	if (b->mem && last && last->bytes.mem && last->end == next.pos &&
	    last->bytes.file == b->file && last->bytes.file_pos + last->bytes.len == b->file_pos) {
		last->end = next.end;
		last->bytes.len += b->len;
	} else {
		buf_put(&g->pieces, &next, sizeof(next));
	}
}

int gathered_bytes(struct read_ctx *rc, struct gathered *g, struct be_partition *part, uint64_t pos,
		   size_t max_len, struct part_bytes *ret, uint64_t *ret_next)
{
	const struct piece *old;
	int r;

	while ((old = piece_at(g, g->replayed_cnt)) && old->end <= pos)
		g->replayed_cnt++;
	if (old && old->pos <= pos && !old->bytes.mem) {
		*ret_next = old->end;
		return -ENXIO;
	}
	if (old && old->pos <= pos) {
		*ret = old->bytes;
		ret->mem += pos - old->pos;
		ret->file_pos += pos - old->pos;
		ret->len = (size_t)MIN(old->end - pos, (uint64_t)max_len);
		return 0;
	}
	r = part_bytes(rc, part, pos, max_len, ret, ret_next);
	if (!r && ret->mem && !ret->seg)
		save(g, (struct piece){ pos, pos + ret->len, *ret });
	else if (r == -ENXIO && piece_cnt(g))
		save(g, (struct piece){ .pos = pos, .end = *ret_next });
	return r;
}

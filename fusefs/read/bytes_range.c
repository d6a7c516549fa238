/*
 * Reading by bytes as the sequential reader of a range (range.h).
 */
#include "fusefs/read/bytes.h"
#include "fusefs/read/range.h"
#include "fusefs/restart/relay.h"

static int get_ends(struct read_ctx *rc, struct handle *h, int64_t *ret_next, int64_t *ret_stop,
		    bool *ret_is_stale)
{
	struct bytes *by = bytes_of(h);
	int r = by->end_offset < 0 ? part_offset_at(rc, h->part, by->end_plain, &by->end_offset)
				   : 0;

	if (r)
		return r;
	*ret_next = h->from.kind == POSITION_OFFSET ? h->from.value : part_view(h->part)->start;
	*ret_stop = by->end_offset;
	*ret_is_stale = by->stale_due;
	return 0;
}

static bool holds(const struct handle *h, uint64_t pos)
{
	const struct bytes *by = bytes_of(h);

	return pos == h->frontier || (by->run_cnt && pos >= by->runs[0].stream_pos);
}

static void continue_at(struct handle *h, const int64_t *next)
{
	struct bytes *by = bytes_of(h);

	h->from = (struct position){ POSITION_OFFSET, *next };
	by->run_cnt = 0;
	by->resolved = by->stale_due = false;
}

const struct range_reader bytes_range_reader = { get_ends, holds, continue_at };

void bytes_save_range(struct fs *fs, const struct handle *h)
{
	struct buf b = { 0 };

	if (!fs->relay || !h->range)
		return;
	range_save(h, &b);
	relay_put_bytes(fs, h, &(struct iovec){ b.data, b.len }, 1);
	buf_fini(&b);
}

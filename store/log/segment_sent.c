/*
 * Remembers which bare batches of a segment (lib/record/compressed.h) may be sent without a check.
 *
 * A batch qualifies once it has been read and verified. One that this process has appended does so
 * at once, for as long as the disk can prove that its pages have not been loaded again.
 *
 * There is one bit for each BARE_LEN_MIN bytes of .data, so no two such batches start in the same.
 */
#include "store/log/segment.h"

#include "lib/record/compressed.h"

static bool has_bit(const struct batch_head *h)
{
	return format_is_bare(h) && h->data_len >= BARE_LEN_MIN;
}

bool segment_is_sendable(const struct segment *seg, const struct batch_head *h)
{
	uint64_t bit = h->data_pos / BARE_LEN_MIN;

	return has_bit(h) && bit / 8 < seg->sendable.len &&
	       seg->sendable.data[bit / 8] >> bit % 8 & 1;
}

void segment_set_sendable(struct segment *seg, const struct batch_head *h, const void *bytes)
{
	uint64_t bit = h->data_pos / BARE_LEN_MIN;
	int64_t offset, ts_ms;
	int32_t epoch;

	if (!has_bit(h))
		return;
	wire_first(bytes, &offset, &ts_ms, &epoch);
	if (offset != h->base_offset || epoch != h->leader_epoch)
		return;
	if (bit / 8 >= seg->sendable.len)
		buf_put_zero(&seg->sendable, bit / 8 + 1 - seg->sendable.len);
	if (!buf_err(&seg->sendable))
		seg->sendable.data[bit / 8] |= (uint8_t)(1U << bit % 8);
}

bool segment_watch(struct segment *seg, const struct batch_head *h)
{
	if (has_bit(h) && !seg->is_watched && seg->data_len < DISK_WATCH_LEN && !seg->was_cut)
		seg->is_watched = disk_watch(seg->plog->disk, seg->data_fd);
	return seg->is_watched;
}

void segment_check_watch(struct segment *seg)
{
	if (!seg->is_watched || disk_is_watched(seg->plog->disk, seg->data_fd))
		return;
	buf_fini(&seg->sendable);
	seg->is_watched = false;
}

/*
 * What is owed a description, and how it gets one.
 *
 *   .meta   |==== described ====|
 *   .data   |======== ... ======|ooooooo|    ooo: owed lines (struct debt); a slot vouches for them
 */
#include "store/log/plog_impl.h"

#include <errno.h>

bool plog_owes(const struct plog *p)
{
	return p->debt.cnt;
}

static void put_description(const struct plog *p, struct buf *b, struct batch_head *ret_head)
{
	const struct segment *seg = plog_active(p);

	*ret_head = (struct batch_head){
		.attr = p->debt.attr,
		.cnt = (uint32_t)p->debt.cnt,
		.meta_pos = seg->meta_len,
		.values_hash = p->debt.values_hash,
		.base_offset = p->debt.base_offset,
		.plain_pos = p->end_pos - p->debt.len,
		.data_pos = p->debt.data_pos,
		.plain_len = (uint32_t)p->debt.len,
		.data_len = (uint32_t)p->debt.len,
		.base_ts_ms = p->debt.timestamp_ms,
		.max_ts_ms = p->debt.timestamp_ms,
		.producer_id = (int64_t)p->debt.producer - 1,
		.base_sequence = p->debt.producer ? p->debt.base_sequence : -1,
		.producer_epoch = -1,
		.leader_epoch = p->debt.leader_epoch,
	};
	format_put_batch(b, ret_head, NULL, seg->seed);
}

int plog_describe(struct plog *p)
{
	struct segment *seg = plog_active(p);
	uint8_t mem[FORMAT_BATCH_LEN];
	struct buf b = { .data = mem, .cap = sizeof(mem) };
	struct batch_head h;
	int r;

	if (!plog_owes(p))
		return 0;
	put_description(p, &b, &h);
	ASSERT(b.data == mem && b.len == FORMAT_BATCH_LEN);
	r = segment_fd(seg, SEGMENT_META);
	/* Where this fails half-way the same bytes are written over it the next time. */
	if (r >= 0)
		r = segment_write(seg, &b, NULL, 0, false);
	seg->write_seq++;
	if (r)
		return r;
	seg->meta_len += sizeof(mem);
	segment_index_batch(seg, &h);
	debt_give_back(p->debts, p->debt_idx);
	p->debt_idx = -1;
	p->debt = (struct debt){ 0 };
	/* Of thousands that were written once each would keep one. */
	hash_run_free(p->debt_hash);
	p->debt_hash = NULL;
	segment_keys_append(seg, &h, mem, NULL);
	return 0;
}

#include "replication/keys/part_erase.h"

#include "lib/base/fund.h"
#include "replication/keys/part_keys.h"
#include "replication/replica/part_replica.h"
#include "store/jobs/erase.h"

#include <errno.h>
#include <stdlib.h>

void part_erasures_free(struct be_partition *p)
{
	if (!p->erasures)
		return;
	free(p->erasures->keys.v);
	buf_fini(&p->erasures->value_pos);
	free(p->erasures);
	p->erasures = NULL;
}

void part_set_erasures(struct be_partition *p, struct erased_keys keys)
{
	const struct erased_keys old = p->erasures ? p->erasures->keys : (struct erased_keys){};

	/* A new erasure has the highest index, so any change affects one of the two numbers. */
	if (keys.cnt == old.cnt && keys.index == old.index) {
		free(keys.v);
		return;
	}
	part_erasures_free(p);
	if (keys.cnt) {
		p->erasures = fund_calloc(1, sizeof(*p->erasures));
		p->erasures->keys = keys;
	}
	p->erased_end = MAX(p->erased_end, keys.end);
	p->topic->erasure.change_cnt++;
	/* The copies that readers still hold will not be filtered once the erasure has ended. */
	part_remote_discard(p);
	if (p->log)
		store_withdraw_segments(p->log);
}

/* Describes the records [first, end) of a batch as compaction would store them. */
static int cut_run(struct part_erasures *e, const struct batch *b, uint32_t first, uint32_t end)
{
	struct batch_head h = b->head;
	const uint32_t skipped = b->value_pos[first];

	h.base_sequence = format_sequence(&b->head, first, skipped);
	h.base_offset += first;
	h.cnt = end - first;
	h.plain_pos += skipped;
	h.plain_len = b->value_pos[end] - skipped;
	h.attr &= (uint16_t)~BATCH_COMPRESSED;
	h.max_ts_ms = b->recs[first].timestamp_ms;
	buf_reset(&e->value_pos);
	for (uint32_t i = first; i < end; i++) {
		h.max_ts_ms = MAX(h.max_ts_ms, b->recs[i].timestamp_ms);
		buf_put_le32(&e->value_pos, b->value_pos[i] - skipped);
	}
	buf_put_le32(&e->value_pos, h.plain_len);
	e->run = (struct batch){ .head = h,
				 .recs = b->recs + first,
				 .value_pos = (const uint32_t *)e->value_pos.data };
	return buf_err(&e->value_pos);
}

int part_visible_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
		       const struct batch **ret)
{
	struct part_erasures *e = p->erasures;
	const int32_t epoch = part_leader_epoch(p);
	uint32_t first, end;
	const struct batch *b;
	int64_t from = offset;

	/* A caller that had to wait in a long run of hidden records continues where it was. */
	if (offset >= e->gap_start && offset < e->gap_end && epoch == e->gap_epoch &&
	    offset >= part_view(p)->start) {
		from = e->gap_start;
		offset = e->gap_end;
	}
	for (;;) {
		const int r = part_batch_unfiltered(rc, p, offset, &b);

		if (r)
			return r;
		first = (uint32_t)MAX(offset - b->head.base_offset, 0);
		while (first < b->head.cnt && part_find_erasure(p, b, first))
			first++;
		if (first < b->head.cnt)
			break;
		e->gap_start = from;
		e->gap_end = offset = b->head.base_offset + b->head.cnt;
		e->gap_epoch = epoch;
	}
	for (end = first + 1; end < b->head.cnt && !part_find_erasure(p, b, end);)
		end++;
	while (first && !part_find_erasure(p, b, first - 1))
		first--;
	*ret = end - first == b->head.cnt ? b : &e->run;
	return *ret == b ? 0 : cut_run(e, b, first, end);
}

int part_visible_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos, size_t *len,
		       uint64_t *ret_next)
{
	uint64_t end = pos, next = part_view(p)->end_pos;
	struct part_erasures *e = p->erasures;
	/* A sequential reader comes back for the hole, and then for the bytes after it. */
	const bool continues = pos >= e->hole_start && pos <= e->hole_end && e->hole_end &&
			       e->hole_epoch == part_leader_epoch(p) &&
			       e->hole_next < part_hidden_end(p);
	int64_t offset = e->hole_next;
	const struct batch *b;
	int r = continues ? 0 : part_offset_at(rc, p, pos, &offset);

	while (!r && end - pos < *len) {
		if (offset >= part_hidden_end(p))
			return 0;
		r = part_visible_batch(rc, p, offset, &b);
		if (!r && b->head.plain_pos > end) {
			e->hole_start = end;
			e->hole_end = next = b->head.plain_pos;
			e->hole_next = b->head.base_offset;
			e->hole_epoch = part_leader_epoch(p);
			break;
		}
		if (!r) {
			end = b->head.plain_pos + b->head.plain_len;
			offset = b->head.base_offset + b->head.cnt;
		}
	}
	if (end > pos) {
		*len = (size_t)MIN(end - pos, *len);
		return 0;
	}
	*ret_next = next;
	return r && r != PART_AT_END ? r : PART_HOLE;
}

int part_count_hidden(struct read_ctx *rc, struct be_partition *p, int64_t offset, int64_t end,
		      int64_t *ret_cnt)
{
	end = MIN(end, part_hidden_end(p));
	for (*ret_cnt = 0; offset < end;) {
		const struct batch *b;
		const int r = part_batch_unfiltered(rc, p, offset, &b);

		if (r)
			return r == PART_AT_END ? 0 : r;
		for (offset = MAX(offset, b->head.base_offset);
		     offset < MIN(end, b->head.base_offset + b->head.cnt); offset++)
			*ret_cnt += part_find_erasure(
					    p, b, (uint32_t)(offset - b->head.base_offset)) != NULL;
	}
	return 0;
}

int part_before_import(struct be_partition *p, int64_t offset)
{
	struct topic_erasure *t = &p->topic->erasure;

	if (!p->erasures || offset >= p->erasures->keys.end)
		return 0;
	store_erase_again(p->topic->all->store, p->log);
	t->cleaned_index = t->scrubbed_index = 0;
	t->must_withdraw = t->is_reported;
	return t->is_reported ? -EAGAIN : 0;
}

int part_check_erasures(const struct be_partition *p)
{
	return p->topic->erasure.is_possible && p->topic->all->is_rejoining ? -EHOSTUNREACH : 0;
}

int64_t part_hidden_end(const struct be_partition *p)
{
	if (!p->erasures)
		return 0;
	/* While another broker is down, an erasure stays pending although this log is rewritten. */
	if (!p->remote && p->log && p->log->erased_index >= p->erasures->keys.index &&
	    (!p->tier || p->view.start >= p->log->start_offset))
		return 0;
	return p->erasures->keys.end;
}

const struct erased_keys *part_erasures(const struct be_partition *p)
{
	return p->erasures ? &p->erasures->keys : NULL;
}

enum erase_result part_erase_keys(struct be_partition *p, uint64_t index, bool is_uploading)
{
	if (!p->erasures || !p->log)
		return !p->erasures || p->is_elsewhere ? ERASE_DONE : ERASE_BLOCKED;
	/* An import would undo the rewrite, and a rewrite would make the upload start over. */
	if (p->must_resume ||
	    (part_written(p) < p->erasures->keys.end && !part_end_is(p, END_COMPLETE)) ||
	    (p->log->erased_index < index && is_uploading))
		return ERASE_BLOCKED;
	return store_erase_keys(p->topic->all->store, p->log, &p->erasures->keys, index);
}

void part_erase_log(struct be_partition *p)
{
	if (p->log)
		store_erase_log(p->topic->all->store, p->log);
}

bool part_log_is_erased(const struct be_partition *p)
{
	return !p->log || store_log_is_erased(p->topic->all->store, p->log);
}

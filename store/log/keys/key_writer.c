/*
 * Writes the file of a run in one pass, in fixed memory. A full block is numbered and written, and
 * its last entry goes to the level above. Leaves are therefore in order, and the root comes last.
 * The file gets its name when it is complete, so a kill never leaves a partial run.
 */
#include "store/log/keys/key_impl.h"

int key_writer_begin(struct key_writer *w, struct key_index *x, int64_t start, int64_t end)
{
	struct key_pool *pool = key_pool_of(x);

	w->level_cnt = w->out_cnt = 0;
	w->run = key_run_new(x, start, end);
	if (!w->run)
		return -ENOMEM;
	w->run->head.block_cnt = 1;
	w->run->born = pool->retry_cnt;
	return pool->is_disk_full
		       ? -ENOSPC
		       : disk_random(x->plog->disk, &w->run->id.salt, sizeof(w->run->id.salt));
}

static int write_out(struct key_writer *w)
{
	const uint64_t first = w->run->head.block_cnt - w->out_cnt;
	const size_t len = (size_t)w->out_cnt * KEY_BLOCK_LEN;

	w->out_cnt = 0;
	return len ? key_run_write(w->run, w->out, len, first * KEY_BLOCK_LEN) : 0;
}

/* Numbers the block and queues it for writing. It keeps its entries. */
static int emit(struct key_writer *w, uint32_t level)
{
	struct key_head *h = &w->run->head;
	struct key_block *b = &w->levels[level];

	b->level = (uint16_t)level;
	b->prev_leaf = level ? 0 : h->last_leaf;
	if (!level)
		h->last_leaf = h->block_cnt;
	key_block_seal(b, w->run->id.salt, h->block_cnt++);
	w->out[w->out_cnt++] = *b;
	return w->out_cnt == ARRAY_CNT(w->out) ? write_out(w) : 0;
}

static int put(struct key_writer *w, uint32_t level, const struct key_entry *e);

// NOLINTBEGIN(misc-no-recursion): at most KEY_LEVELS_MAX deep.
static int close_block(struct key_writer *w, uint32_t level)
{
	struct key_block *b = &w->levels[level];
	struct key_entry last = key_block_entry(b, b->cnt - 1U);
	int r;

	last.ref = w->run->head.block_cnt;
	r = emit(w, level) ?: put(w, level + 1, &last);
	b->cnt = 0;
	return r;
}

static int put(struct key_writer *w, uint32_t level, const struct key_entry *e)
{
	int r = 0;

	ASSERT(level < KEY_LEVELS_MAX);
	if (level == w->level_cnt)
		w->levels[w->level_cnt++].cnt = 0;
	while (!r && !key_block_put(&w->levels[level], e))
		r = close_block(w, level);
	return r;
}
// NOLINTEND(misc-no-recursion)

int key_writer_put(struct key_writer *w, const struct key_entry *e)
{
	w->run->head.entry_cnt++;
	return put(w, 0, e);
}

int key_writer_end_tree(struct key_writer *w)
{
	int r = 0;

	for (uint32_t level = 0; !r && level < w->level_cnt; level++)
		r = level + 1 < w->level_cnt ? close_block(w, level) : emit(w, level);
	return r ?: write_out(w);
}

int key_writer_put_spans(struct key_writer *w, const void *spans, uint32_t cnt)
{
	const uint64_t pos = key_marks_pos(&w->run->head);

	w->run->head.span_cnt += cnt;
	return cnt ? key_run_write(w->run, spans, (size_t)cnt * KEY_SPAN_LEN, pos) : 0;
}

static int write_marks(struct key_run *run)
{
	const struct plog *p = run->index->plog;
	struct buf marks = {};
	int r;

	for (uint32_t i = p->seg_cnt ? plog_seg_of_offset(p, run->id.start) : 0;
	     i < p->seg_cnt && p->segs[i]->base_offset < run->id.end; i++)
		buf_put_le64(&marks, key_segment_mark(p->segs[i]));
	run->head.segment_cnt = (uint32_t)(marks.len / 8);
	run->head.marks_hash = hash_xxh3(marks.data, marks.len);
	r = buf_err(&marks);
	if (!r && marks.len)
		r = key_run_write(run, marks.data, marks.len, key_marks_pos(&run->head));
	buf_fini(&marks);
	return r;
}

int key_writer_finish(struct key_writer *w, const struct key_coverage *covered)
{
	struct key_run *run = w->run;
	uint8_t head[KEY_HEAD_LEN];
	const int r = write_marks(run);

	if (r)
		return r;
	run->head.covered = *covered;
	key_head_encode(&run->head, &run->id, head);
	return key_run_write(run, head, sizeof(head), 0) ?: key_run_finish(run);
}

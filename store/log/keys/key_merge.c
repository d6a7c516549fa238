/*
 * Merges adjacent runs, so that their number grows only with the logarithm of the log's length.
 *
 * The *tier* of a run is the logarithm of its entries, to the base key_pool.merge_width. That many
 * runs of one tier are merged, and small runs between larger ones count as those. A merge also
 * drops the entries before the log start.
 *
 * A large merge takes minutes. A much smaller one may therefore interrupt it, so the merges of a
 * pool form a stack.
 */
#include "store/log/keys/key_impl.h"

#define DEPTH_MAX 6U
/* Keeps the numbers of blocks and spans within 32 bits. */
#define ENTRIES_MAX (1ULL << 31)
/* Above this number of runs, appends help with the merges. */
#define RUNS_MANY 48U
/* A run with deleted records is rewritten once it has lived a second for this many entries. That
 * takes about a thousandth of the time, however often retention deletes a segment. */
#define PURGED_ENTRIES_PER_S 16384U

/* ---- Choosing runs ---- */

static uint32_t tier_of(const struct key_run *run, uint32_t width)
{
	uint32_t tier = 0;

	// NOLINTNEXTLINE(clang-analyzer-core.DivideZero): the width is at least 2.
	for (uint64_t cnt = run->head.entry_cnt; cnt >= width; cnt /= width)
		tier++;
	return tier;
}

/* A corrupt batch in a large run would make its repair expensive. */
static bool can_merge(const struct key_run *run)
{
	return !run->is_stale && !run->merge &&
	       run->head.entry_cnt <= ENTRIES_MAX / KEY_MERGE_WIDTH_MAX &&
	       !key_is_unknown(&run->head.covered, run->index->plog->start_offset, INT64_MAX);
}

/* Finds the newest runs in [first, end) that are due. Returns the first of them, or UINT32_MAX. */
static uint32_t choose_among(const struct key_index *x, uint32_t first, uint32_t end)
{
	const uint32_t width = key_pool_of(x)->merge_width;
	uint32_t chosen = UINT32_MAX;

	while (end - first >= width) {
		uint32_t last = first;

		for (uint32_t i = first + 1; i < end; i++)
			if (tier_of(x->runs[i], width) >= tier_of(x->runs[last], width))
				last = i;
		if (last + 1 - first >= width)
			chosen = first;
		first = last + 1;
	}
	return chosen;
}

/* The newest run stays alone, so that a truncation after a failover discards little. */
static uint32_t choose(const struct key_index *x)
{
	uint32_t chosen = UINT32_MAX;

	for (uint32_t end = x->run_cnt ? x->run_cnt - 1 : 0; end && chosen == UINT32_MAX;) {
		uint32_t first = end;

		while (first && can_merge(x->runs[first - 1]))
			first--;
		chosen = choose_among(x, first, end);
		end = first ? first - 1 : 0;
	}
	return chosen;
}

static bool may_interrupt(const struct key_pool *pool, uint64_t entry_cnt)
{
	unsigned depth = 0;

	for (const struct key_merge *m = pool->merge; m; m = m->below)
		depth++;
	return !depth || (depth < DEPTH_MAX && entry_cnt < pool->merge->left / 4);
}

static int begin(struct key_index *x, uint32_t first, uint32_t cnt)
{
	struct key_pool *pool = key_pool_of(x);
	struct key_run **runs = x->runs + first;
	uint32_t next_span = runs[0]->head.span_first;
	uint64_t entry_cnt = 0;
	struct key_merge *m;
	int r;

	PRE(cnt <= KEY_MERGE_WIDTH_MAX);
	for (uint32_t i = 0; i < cnt; i++)
		entry_cnt += runs[i]->head.entry_cnt;
	if (!may_interrupt(pool, entry_cnt))
		return -EBUSY;
	m = calloc(1, sizeof(*m) + cnt * sizeof(m->inputs[0]));
	if (!m)
		return -ENOMEM;
	r = key_writer_begin(&m->writer, x, MAX(runs[0]->from, x->plog->start_offset),
			     runs[cnt - 1]->id.end);
	if (r) {
		key_run_delete(m->writer.run);
		free(m);
		return r;
	}
	for (uint32_t i = 0; i < cnt; i++) {
		m->inputs[i].run = runs[i];
		m->inputs[i].next_block = 1;
		m->inputs[i].span_delta = next_span - runs[i]->head.span_first;
		next_span += runs[i]->head.span_cnt;
		runs[i]->merge = m;
	}
	m->cnt = cnt;
	m->left = entry_cnt;
	m->dead_spans = runs[0]->head.span_cnt;
	m->below = pool->merge;
	pool->merge = m;
	return 0;
}

int key_merge_begin(struct key_index *x)
{
	const struct key_pool *pool = key_pool_of(x);
	const uint32_t first = choose(x);
	const struct key_run *oldest = x->run_cnt ? x->runs[0] : NULL;

	if (first != UINT32_MAX)
		return begin(x, first, pool->merge_width);
	if (!oldest || oldest->id.start >= x->plog->start_offset || oldest->is_stale ||
	    oldest->merge)
		return 0;
	if (pool->retry_cnt - oldest->born <= oldest->head.entry_cnt / PURGED_ENTRIES_PER_S)
		return -EBUSY;
	return begin(x, 0, 1);
}

/* ---- Merging ---- */

/* Sets in->entry to the entry at the input's position, which may need a read. */
static int load_entry(struct key_input *in)
{
	struct key_run *run = in->run;

	while (in->idx == in->cnt || in->slot == in->blocks[in->idx].cnt ||
	       in->blocks[in->idx].level) {
		const uint32_t cnt = MIN(run->head.last_leaf + 1 - in->next_block, KEY_IO_BLOCKS);
		int r;

		in->slot = 0;
		if (in->idx < in->cnt && ++in->idx < in->cnt)
			continue;
		in->entry.offset = -1;
		in->idx = in->cnt = 0;
		if (!cnt)
			return 0;
		run->merge->last_read = run;
		r = key_run_read(run, in->blocks, (size_t)cnt * KEY_BLOCK_LEN,
				 (uint64_t)in->next_block * KEY_BLOCK_LEN);
		for (uint32_t i = 0; !r && i < cnt; i++)
			r = key_block_check(&in->blocks[i], run->id.salt, in->next_block + i);
		if (r)
			return r;
		key_pool_of(run->index)->work += 8 * (uint64_t)cnt;
		in->next_block += cnt;
		in->cnt = cnt;
	}
	in->entry = key_block_entry(&in->blocks[in->idx], in->slot);
	return 0;
}

/* Of two inputs, the one whose entry comes first. The older run has the lower offsets. */
static inline struct key_input *winner_of(struct key_input *a, struct key_input *b)
{
	if (a->entry.offset < 0 || b->entry.offset < 0)
		return a->entry.offset < 0 ? b : a;
	return key_entry_is_before(a->entry, b->entry.name, b->entry.offset) ? a : b;
}

static inline int put_entry(struct key_merge *m, struct key_input *in)
{
	struct key_entry e = in->entry;

	m->left -= m->left > 0;
	if (e.offset < m->writer.run->id.start)
		return 0;
	if (in == m->inputs)
		m->dead_spans = MIN(m->dead_spans, e.ref - in->run->head.span_first);
	e.ref += in->span_delta;
	return key_writer_put(&m->writer, &e);
}

/* In the tournament tree, each node has the winner of its two children. */
static int merge_entries(struct key_pool *pool, struct key_merge *m, uint64_t work_max)
{
	struct key_input *tree[2 * KEY_MERGE_WIDTH_MAX] = {};
	int r = 0;

	for (uint32_t i = 0; !r && i < m->cnt; i++) {
		tree[m->cnt + i] = &m->inputs[i];
		r = load_entry(&m->inputs[i]);
	}
	for (size_t i = m->cnt; !r && i-- > 1;)
		tree[i] = winner_of(tree[2 * i], tree[2 * i + 1]);
	// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a merge has an input.
	while (!r && tree[1]->entry.offset >= 0) {
		struct key_input *in = tree[1];

		r = put_entry(m, in);
		in->slot++;
		if (!r)
			r = load_entry(in);
		if (r || ++pool->work >= work_max)
			return r;
		for (size_t i = (m->cnt + (size_t)(in - m->inputs)) / 2; i; i /= 2)
			tree[i] = winner_of(tree[2 * i], tree[2 * i + 1]);
	}
	if (r)
		return r;
	m->has_tree = true;
	m->copied_spans = m->dead_spans;
	m->writer.run->head.span_first = m->inputs[0].run->head.span_first + m->dead_spans;
	return key_writer_end_tree(&m->writer);
}

/* Copies a piece of the spans unchecked, because only their segments can validate them. */
static int copy_spans(struct key_pool *pool, struct key_merge *m)
{
	struct key_input *in = &m->inputs[m->copied_input];
	const struct key_head *h = &in->run->head;
	const uint32_t cnt =
		MIN(h->span_cnt - m->copied_spans, (uint32_t)(sizeof(in->blocks) / KEY_SPAN_LEN));
	int r = cnt ? key_run_read(in->run, in->blocks, (size_t)cnt * KEY_SPAN_LEN,
				   key_spans_pos(h) + (uint64_t)m->copied_spans * KEY_SPAN_LEN)
		    : 0;

	m->last_read = in->run;
	if (r)
		return r;
	pool->work += 1 + cnt / 2;
	m->copied_spans += cnt;
	if (m->copied_spans == h->span_cnt) {
		m->copied_input++;
		m->copied_spans = 0;
	}
	return key_writer_put_spans(&m->writer, in->blocks, cnt);
}

void key_merge_cancel(struct key_merge *m)
{
	struct key_merge **place;
	struct key_pool *pool;

	if (!m)
		return;
	pool = key_pool_of(m->inputs[0].run->index);
	for (place = &pool->merge; *place != m;)
		place = &(*place)->below;
	*place = m->below;
	for (uint32_t i = 0; i < m->cnt; i++)
		m->inputs[i].run->merge = NULL;
	key_run_delete(m->writer.run);
	free(m);
	/* They may be waiting for their turn. */
	list_put_all(&pool->queue, &pool->resting);
}

static int commit(struct key_merge *m)
{
	struct key_run *run = m->writer.run;
	struct key_index *x = run->index;
	const uint32_t first = key_index_find(x, m->inputs[0].run->from), cnt = m->cnt;
	struct key_coverage covered = {};
	int r;

	for (uint32_t i = 0; i < cnt; i++) {
		const struct key_coverage *c = &m->inputs[i].run->head.covered;

		covered.last = c->last.meta_pos ? c->last : covered.last;
		covered.misplaced_end = MAX(covered.misplaced_end, c->misplaced_end);
		key_add_unknown(&covered, MAX(c->unknown_start, run->from), c->unknown_end);
	}
	r = key_writer_finish(&m->writer, &covered);
	if (r)
		return r;
	m->writer.run = NULL;
	key_merge_cancel(m);
	for (uint32_t i = 0; i < cnt; i++)
		key_index_remove(x, first);
	key_index_insert(x, first, run);
	plog_keys_wake(x->plog);
	return 0;
}

int key_merge_step(struct key_pool *pool)
{
	const uint64_t work_max = pool->work + pool->slice_work;
	struct key_merge *m = pool->merge;
	int r = m->has_tree ? 0 : merge_entries(pool, m, work_max);

	while (!r && m->has_tree && m->copied_input < m->cnt && pool->work < work_max)
		r = copy_spans(pool, m);
	if (!r && m->copied_input == m->cnt)
		r = commit(m);
	if (r == -EBADMSG)
		key_run_discard(m->last_read);
	else if (r && r != -EAGAIN)
		key_merge_cancel(m);
	return r == -EBADMSG ? 0 : r;
}

void key_merge_assist(struct key_index *x)
{
	struct key_pool *pool = key_pool_of(x);
	struct disk *d = x->plog->disk;
	const bool nowait = d->nowait;
	int r = 0;

	d->nowait = true;
	for (uint32_t i = 0; !r && i < 4 && x->run_cnt > RUNS_MANY; i++) {
		/* The background work repeats whatever fails here, and reports it. */
		(void)!key_merge_begin(x);
		r = pool->merge ? key_merge_step(pool) : -ENODATA;
	}
	d->nowait = nowait;
}

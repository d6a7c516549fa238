/* Searches, merges and verifies the sorted runs of a key index. */
#include "store/log/key_impl.h"

/* Hashes are uniform, so a few interpolations usually find a block. A frequent key defeats them,
 * so every second probe after these bisects. */
#define INTERPOLATIONS 4U

static inline uint64_t rank_of(const struct key_entry *e)
{
	return key_rank(e->hash, e->off);
}

/* Reads up to `max` entries from the start of a block. Returns their number. */
static int read_entries(struct segment *seg, const struct key_run *run, uint32_t first,
			uint32_t max, struct key_entry *ret)
{
	uint8_t bytes[KEY_READ_ENTRIES / KEY_BLOCK_ENTRIES * KEY_BLOCK_LEN];
	const uint32_t cnt = MIN(max, run->cnt - first);
	int r = key_read(seg, run->file, bytes, key_run_len(cnt), run->pos + key_run_len(first));

	if (!r)
		r = key_blocks_decode(run, first / KEY_BLOCK_ENTRIES, bytes, cnt, ret);
	return r ?: (int)cnt;
}

/* ---- Searching ---- */

/* Sets last_block. */
static int load_block(struct key_index *x, const struct key_run *run, uint32_t idx)
{
	struct key_scratch *s = key_pool_of(x)->scratch;
	struct key_block *b = &s->blocks[(run->salt + idx) % KEY_CACHED_BLOCKS];
	int r;

	s->last_block = b;
	if (b->cnt && b->salt == run->salt && b->idx == idx)
		return 0;
	x->seg->plog->cache->work += 32;
	r = read_entries(x->seg, run, idx * KEY_BLOCK_ENTRIES, KEY_BLOCK_ENTRIES, b->entries);
	b->salt = run->salt;
	b->idx = idx;
	b->cnt = (uint32_t)MAX(r, 0);
	return MIN(r, 0);
}

int key_run_find(struct key_index *x, const struct key_run *run, uint64_t rank, bool is_backward,
		 struct key_entry *ret)
{
	const struct key_scratch *s = key_pool_of(x)->scratch;
	const struct key_block *b = s->last_block;
	uint32_t low = 0, high = key_block_cnt(run->cnt);
	uint64_t low_rank = 0, high_rank = UINT64_MAX;
	bool is_found = false;

	/* Find the boundary before the first entry that has at least this rank. */
	rank += is_backward;
	for (unsigned probe = 0; low < high; probe++) {
		double share = (double)(rank - low_rank) / ((double)(high_rank - low_rank) + 1);
		uint32_t idx, at;
		int r;

		if (probe >= INTERPOLATIONS && probe % 2)
			share = 0.5;
		idx = low + (uint32_t)(share * (high - low));
		/* A sequential reader continues in the same block. */
		if (!probe && b && b->cnt && b->salt == run->salt)
			idx = b->idx;
		idx = MIN(idx, high - 1);
		r = load_block(x, run, idx);
		if (r)
			return r;
		b = s->last_block;
		at = ARRAY_SEARCH(i, 0, b->cnt, rank_of(&b->entries[i]) < rank);
		if (is_backward ? at > 0 : at < b->cnt) {
			*ret = b->entries[at - is_backward];
			is_found = true;
		}
		if (at > 0) {
			low = idx + 1;
			low_rank = rank_of(&b->entries[at - 1]);
		}
		if (at < b->cnt) {
			high = idx;
			high_rank = rank_of(&b->entries[at]);
		}
	}
	return is_found;
}

/* ---- Merging ---- */

/* Returns the number of runs to merge, which may be 0. */
static uint32_t choose_runs(const struct key_index *x, bool is_final, uint32_t *ret_first)
{
	const struct key_manifest *m = &x->stored;
	const uint32_t width = key_pool_of(x)->merge_width;

	*ret_first = 0;
	if (is_final)
		return m->run_cnt == 1 && m->runs->file == KEY_FILE_MAIN ? 0 : m->run_cnt;
	for (uint32_t i = 0; i + width <= m->run_cnt; i++) {
		if (m->runs[i].level == m->runs[i + width - 1].level) {
			*ret_first = i;
			return width;
		}
	}
	return m->run_cnt == KEY_RUNS_MAX ? m->run_cnt : 0;
}

int key_merge_begin(struct key_index *x)
{
	const struct segment *seg = x->seg;
	const bool is_final =
		seg != plog_active(seg->plog) && x->stored.covered.meta_end == seg->meta_len;
	struct key_run run = { .file = is_final ? KEY_FILE_MAIN : KEY_FILE_RUNS };
	struct key_pool *pool = key_pool_of(x);
	uint32_t first, cnt = choose_runs(x, is_final, &first);
	struct key_merge *m;
	int r;

	if (!cnt)
		return 0;
	if (pool->merge)
		return pool->merge->index == x ? 0 : -EBUSY;
	r = pool->is_disk_full ? -ENOSPC
			       : disk_random(seg->plog->disk, &run.salt, sizeof(run.salt));
	if (r)
		return r;
	m = calloc(1, sizeof(*m) + cnt * sizeof(m->inputs[0]));
	if (!m)
		return -ENOMEM;
	for (uint32_t i = first; i < first + cnt; i++)
		run.cnt += x->stored.runs[i].cnt;
	run.end_off = x->stored.runs[first + cnt - 1].end_off;
	run.level = x->stored.runs[first].level + 1;
	/* Tables that are written in the meantime go after this space. */
	run.pos = x->stored.len[run.file];
	x->stored.len[run.file] += key_run_len(run.cnt);
	m->index = x;
	m->first = first;
	m->cnt = cnt;
	m->run = run;
	pool->merge = m;
	return 0;
}

/* The next rank of an input, or UINT64_MAX at its end. */
static inline int peek(struct key_merge *m, uint32_t idx, uint64_t *ret)
{
	struct key_input *in = &m->inputs[idx];

	if (in->idx == in->cnt) {
		const struct key_run *run = &m->index->stored.runs[m->first + idx];
		int r;

		*ret = UINT64_MAX;
		if (in->read_cnt == run->cnt)
			return 0;
		r = read_entries(m->index->seg, run, in->read_cnt, KEY_READ_ENTRIES, in->entries);
		if (r < 0)
			return r;
		key_pool_of(m->index)->work++;
		in->idx = 0;
		in->cnt = (uint32_t)r;
		in->read_cnt += in->cnt;
	}
	/* The runs are in the order of their offsets, so the input's number can replace those. */
	*ret = key_rank(in->entries[in->idx].hash, idx);
	return 0;
}

/* Fills m->out. In the tournament tree, each node has the lower rank of its two children. */
static int merge_entries(struct key_merge *m)
{
	const uint32_t cnt = MIN((uint32_t)ARRAY_CNT(m->out), m->run.cnt - m->written_cnt);
	uint64_t tree[2 * KEY_RUNS_MAX] = { 0 }, rank;
	int r = 0;

	for (uint32_t i = 0; !r && i < m->cnt; i++)
		r = peek(m, i, &tree[m->cnt + i]);
	for (size_t i = m->cnt; i-- > 1;)
		tree[i] = MIN(tree[2 * i], tree[2 * i + 1]);
	for (rank = tree[1]; !r && m->out_cnt < cnt;) {
		const uint32_t idx = (uint32_t)rank;
		struct key_input *in = &m->inputs[idx];

		m->out[m->out_cnt++] = in->entries[in->idx++];
		r = peek(m, idx, &rank);
		for (uint32_t i = m->cnt + idx; i > 1; i /= 2) {
			tree[i] = rank;
			rank = MIN(rank, tree[i ^ 1]);
		}
	}
	return r;
}

static int write_entries(struct key_pool *pool, struct key_merge *m)
{
	const uint64_t len = key_run_len(m->out_cnt),
		       pos = m->run.pos + key_run_len(m->written_cnt);
	struct buf *out = &pool->scratch->out;

	buf_reset(out);
	if (buf_reserve(out, len))
		return -ENOMEM;
	key_blocks_encode(&m->run, m->written_cnt / KEY_BLOCK_ENTRIES, m->out, m->out_cnt,
			  out->data);
	pool->work += 1 + m->out_cnt / 2;
	m->written_cnt += m->out_cnt;
	m->out_cnt = 0;
	return key_write(m->index->seg, m->run.file, out->data, len, pos);
}

static int commit(const struct key_merge *m)
{
	struct key_manifest *old = &m->index->stored, next = *old;
	struct key_run runs[KEY_RUNS_MAX];
	int r;

	next.runs = runs;
	next.run_cnt -= m->cnt - 1;
	for (uint32_t i = 0; i < next.run_cnt; i++)
		runs[i] = old->runs[i < m->first ? i : i + m->cnt - 1];
	runs[m->first] = m->run;
	r = key_manifest_write(m->index->seg, &next);
	if (r)
		return r;
	memcpy(old->runs, runs, next.run_cnt * sizeof(runs[0]));
	old->run_cnt = next.run_cnt;
	return 0;
}

int key_merge_step(struct key_pool *pool)
{
	const uint64_t work_max = pool->work + pool->slice_work;
	struct key_merge *m = pool->merge;
	uint64_t *len = &m->index->stored.len[m->run.file];
	int r = 0;

	while (!r && m->written_cnt < m->run.cnt && pool->work < work_max)
		r = merge_entries(m) ?: write_entries(pool, m);
	if (r == -EAGAIN || (!r && pool->work >= work_max))
		return r;
	if (!r)
		r = commit(m);
	if (r && *len == m->run.pos + key_run_len(m->run.cnt))
		*len = m->run.pos;
	plog_keys_wake(m->index->seg->plog);
	segment_keys_close(m->index->seg);
	free(m);
	pool->merge = NULL;
	return r;
}

/* ---- Verifying ---- */

int segment_keys_verify(struct segment *seg)
{
	struct key_entry entries[KEY_READ_ENTRIES];
	struct key_run runs[KEY_RUNS_MAX];
	struct key_manifest m = { .runs = runs };
	int r = key_manifest_read(seg, &m);

	for (uint32_t i = 0; r >= 0 && i < m.run_cnt; i++)
		for (uint32_t at = 0; r >= 0 && at < runs[i].cnt; at += (uint32_t)r)
			r = read_entries(seg, &runs[i], at, KEY_READ_ENTRIES, entries);
	segment_keys_close(seg);
	return MIN(r, 0);
}

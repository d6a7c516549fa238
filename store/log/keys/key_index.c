/* The lifetime of key indexes and of their runs and files; see key_index.h. */
#include "lib/base/log.h"
#include "store/log/keys/key_impl.h"

#include <inttypes.h>
#include <stdio.h>

#define SCRATCH_LEN_MAX ((size_t)2 * MIB)
#define PATH_LEN (TOPIC_DIR_MAX + KEY_FILE_NAME_MAX)

/* ---- The pool ---- */

void key_pool_init(struct key_pool *pool)
{
	/* A table is small enough to be sorted in the CPU's cache. */
	*pool = (struct key_pool){ .bytes_max = (uint64_t)32 * MIB,
				   .table_entries = 32768,
				   .merge_width = KEY_MERGE_WIDTH_MAX,
				   .slice_work = 32768 };
	list_init(&pool->queue);
	list_init(&pool->failed);
	list_init(&pool->resting);
	list_init(&pool->tables);
}

static void trim_buffers(struct key_scratch *s, size_t len_max)
{
	struct buf *bufs[] = { &s->meta, &s->data, &s->sorted };

	for (size_t i = 0; i < ARRAY_CNT(bufs); i++)
		if (bufs[i]->cap > len_max)
			buf_fini(bufs[i]);
}

void key_scratch_trim(struct key_scratch *s)
{
	trim_buffers(s, SCRATCH_LEN_MAX);
}

void key_pool_fini(struct key_pool *pool)
{
	struct key_scratch *s = pool->scratch;

	if (!s)
		return;
	PRE(!pool->bytes && !pool->merge);
	LIST_FOREACH_SAFE(pos, tmp, &s->lru)
		free(LIST_ENTRY(pos, struct key_cached, link));
	hash_table_fini(&s->blocks);
	trim_buffers(s, 0);
	for (uint32_t i = 0; i < KEY_CACHED_SPANS && s->spans[i]; i++) {
		buf_fini(&s->spans[i]->bytes);
		buf_fini(&s->spans[i]->headers);
		free(s->spans[i]);
	}
	expansion_fini(&s->expansion);
	free(s->writer);
	free(s);
	pool->scratch = NULL;
}

uint64_t key_pool_memory(const struct key_pool *pool)
{
	const struct key_scratch *s = pool->scratch;
	uint64_t bytes = pool->bytes;

	if (!s)
		return 0;
	for (const struct key_merge *m = pool->merge; m; m = m->below)
		bytes += sizeof(*m) + m->cnt * sizeof(m->inputs[0]);
	return bytes + s->span_bytes + sizeof(*s) + (s->writer ? sizeof(*s->writer) : 0) +
	       s->block_cnt * sizeof(struct key_cached) + s->meta.cap + s->data.cap +
	       s->sorted.cap + s->expansion.unpacked.cap + s->expansion.cap * sizeof(struct record);
}

/* ---- Files ---- */

static void run_path(const struct key_run *run, bool is_finished, char ret[PATH_LEN])
{
	char name[KEY_FILE_NAME_MAX];

	key_file_name(&run->id, is_finished, name);
	snprintf(ret, PATH_LEN, "%s/%s", run->index->plog->dir, name);
}

static bool run_close(struct key_run *run)
{
	/* The checksums reveal a write that has failed late. */
	const bool was_open = run->fd >= 0;
	const int r = was_open ? disk_close(run->index->plog->disk, run->fd) : 0;

	ERGO(r, r != -EBADF);
	run->fd = -1;
	return was_open;
}

/* The descriptor is valid until the next disk_open(), which may need to close it. */
static int run_fd(struct key_run *run, unsigned flags)
{
	char path[PATH_LEN];
	int fd = -1, r;

	if (run->fd >= 0)
		return run->fd;
	run_path(run, run->is_finished, path);
	r = disk_open(run->index->plog->disk, path, flags, &fd);
	if (!r)
		run->fd = fd;
	return r ?: fd;
}

int key_run_read(struct key_run *run, void *buf, size_t len, uint64_t pos)
{
	const int fd = run_fd(run, DISK_RDONLY);
	const int r = fd < 0 ? fd : disk_read_full(run->index->plog->disk, fd, buf, len, pos);

	return r == -EIO || r == -ENOENT || r == -EACCES || disk_is_no_file(r) ? -EBADMSG : r;
}

int key_run_write(struct key_run *run, const void *buf, size_t len, uint64_t pos)
{
	struct plog *p = run->index->plog;
	int fd;

	if (p->keys.pool->is_disk_full)
		return -ENOSPC;
	run->has_file = p->keys.has_files = true;
	fd = run_fd(run, DISK_CREATE);
	return fd < 0 ? fd : disk_write(p->disk, fd, buf, len, pos);
}

int key_run_finish(struct key_run *run)
{
	char from[PATH_LEN], to[PATH_LEN];
	int r;

	run_close(run);
	run_path(run, false, from);
	run_path(run, true, to);
	r = disk_rename(run->index->plog->disk, from, to);
	run->is_finished = run->is_checked = !r;
	return r;
}

int key_run_read_head(struct key_run *run)
{
	uint8_t bytes[KEY_HEAD_LEN];

	return key_run_read(run, bytes, sizeof(bytes), 0)
		       ?: key_head_decode(bytes, &run->id, &run->head);
}

static int unlink_name(struct plog *p, const char *name)
{
	char path[PATH_LEN];
	int r;

	snprintf(path, sizeof(path), "%s/%s", p->dir, name);
	r = disk_unlink(p->disk, path);
	if (r == -EISDIR)
		r = disk_set_aside(p->disk, path);
	return r == -ENOENT ? 0 : r;
}

static int put_litter(struct key_index *x, const char *name)
{
	char padded[KEY_FILE_NAME_MAX] = {};
	int r;

	snprintf(padded, sizeof(padded), "%s", name);
	buf_put(&x->litter, padded, sizeof(padded));
	r = buf_err(&x->litter);
	x->litter.err = 0;
	return r;
}

int key_index_tidy(struct key_index *x)
{
	const size_t pos = x->litter.len - KEY_FILE_NAME_MAX;
	const int r = unlink_name(x->plog, (const char *)x->litter.data + pos);

	if (!r)
		x->litter.len = pos;
	if (!x->litter.len)
		buf_fini(&x->litter);
	return r;
}

/* ---- Runs ---- */

struct key_run *key_run_new(struct key_index *x, int64_t start, int64_t end)
{
	struct key_run *run = malloc(sizeof(*run));

	if (run)
		*run = (struct key_run){
			.index = x, .id = { .start = start, .end = end }, .from = start, .fd = -1
		};
	return run;
}

/* Ends every use of the run's file. */
static void run_release(struct key_run *run)
{
	key_merge_cancel(run->merge);
	run_close(run);
	if (run->index->wanted_run == run)
		run->index->wanted_run = NULL;
}

static void run_unlink(struct key_run *run)
{
	struct key_index *x = run->index;
	char name[KEY_FILE_NAME_MAX];

	run_release(run);
	if (!run->has_file)
		return;
	run->has_file = false;
	key_file_name(&run->id, run->is_finished, name);
	/* A file that cannot even be remembered is checked against the log by the next process. */
	if (unlink_name(x->plog, name) && !put_litter(x, name))
		plog_keys_wake(x->plog);
}

void key_run_delete(struct key_run *run)
{
	if (run)
		run_unlink(run);
	free(run);
}

void key_run_set_stale(struct key_run *run)
{
	key_merge_cancel(run->merge);
	run->is_stale = true;
	plog_keys_wake(run->index->plog);
}

void key_run_clear(struct key_run *run)
{
	run_unlink(run);
	run->head = (struct key_head){ .covered = { .unknown_start = run->from,
						    .unknown_end = run->id.end } };
	run->is_checked = true;
	key_run_set_stale(run);
}

void key_run_discard(struct key_run *run)
{
	LOG_AT(LOG_WARN, run->index->plog->dir, 0,
	       "the key index from offset %" PRId64 " does not match its log; rebuilding it",
	       run->id.start);
	key_pool_of(run->index)->discard_cnt++;
	key_run_clear(run);
}

/* ---- Indexes ---- */

int key_index_reserve(struct key_index *x)
{
	return ARRAY_RESERVE(x->runs, x->run_cnt, x->run_cap, 4);
}

void key_index_insert(struct key_index *x, uint32_t idx, struct key_run *run)
{
	PRE(x->run_cnt < x->run_cap);
	ARRAY_OPEN_GAP(x->runs, x->run_cnt, idx);
	x->runs[idx] = run;
}

void key_index_remove(struct key_index *x, uint32_t idx)
{
	struct key_run *run = x->runs[idx];

	if (x->patch.start == run->from)
		key_table_drop(&x->patch);
	memmove((void *)(x->runs + idx), (void *)(x->runs + idx + 1),
		(--x->run_cnt - idx) * sizeof(struct key_run *));
	key_run_delete(run);
}

uint32_t key_index_find(const struct key_index *x, int64_t offset)
{
	return ARRAY_SEARCH(i, 0, x->run_cnt, x->runs[i]->id.end <= offset);
}

static int on_name(void *ctx, const char *name)
{
	struct key_index *x = ctx;
	struct key_file_id id;
	struct key_run *run;

	if (!key_file_is_name(name))
		return 0;
	if (!key_file_parse(name, &id))
		return put_litter(x, name);
	run = key_index_reserve(x) ? NULL : key_run_new(x, id.start, id.end);
	if (!run)
		return -ENOMEM;
	run->id = id;
	run->has_file = run->is_finished = true;
	x->runs[x->run_cnt++] = run;
	return 0;
}

static int compare_runs(const void *a, const void *b)
{
	const struct key_file_id *x = &(*(struct key_run *const *)a)->id;
	const struct key_file_id *y = &(*(struct key_run *const *)b)->id;

	if (x->end != y->end)
		return x->end < y->end ? -1 : 1;
	if (x->start != y->start)
		return x->start > y->start ? -1 : 1;
	return (x->salt > y->salt) - (x->salt < y->salt);
}

int key_index_open(struct plog *p)
{
	struct key_pool *pool = p->keys.pool;
	struct key_index *x;
	int r;

	if (pool && !pool->scratch) {
		pool->scratch = calloc(1, sizeof(*pool->scratch));
		if (!pool->scratch)
			return -ENOMEM;
		list_init(&pool->scratch->lru);
	}
	if (p->keys.index)
		return 0;
	x = p->keys.index = calloc(1, sizeof(*x));
	if (!x)
		return -ENOMEM;
	x->plog = p;
	x->tail.index = x->patch.index = x;
	x->loaded_start = INT64_MAX;
	list_init(&x->tail.link);
	list_init(&x->patch.link);
	r = p->keys.has_files ? disk_list(p->disk, p->dir, on_name, x) : 0;
	if (r) {
		key_index_free(p);
		return r;
	}
	if (x->run_cnt)
		qsort((void *)x->runs, x->run_cnt, sizeof(struct key_run *), compare_runs);
	x->is_loaded = !x->run_cnt;
	return 0;
}

void key_index_free(struct plog *p)
{
	struct key_index *x = p->keys.index;

	if (!x)
		return;
	for (uint32_t i = 0; i < x->run_cnt; i++)
		run_release(x->runs[i]);
	for (uint32_t i = 0; i < x->run_cnt; i++)
		free(x->runs[i]);
	key_table_drop(&x->tail);
	key_table_drop(&x->patch);
	buf_fini(&x->litter);
	free((void *)x->runs);
	free(x);
	p->keys.index = NULL;
}

void key_index_report_misplaced(struct key_index *x, const struct key_coverage *c)
{
	struct plog *p = x->plog;

	if (c->misplaced_end <= p->start_offset || p->has_misplaced_key)
		return;
	p->has_misplaced_key = p->keys.is_awaited = true;
	plog_keys_wake(p);
}

/* ---- The calls of the log ---- */

void plog_keys_wake(struct plog *p)
{
	struct plog_keys *k = &p->keys;

	p->has_misplaced_key &= p->config.key_index;
	if (!k->pool || !(p->config.key_index || k->has_files || k->index) ||
	    (!list_is_empty(&k->link) && !k->is_resting))
		return;
	k->is_resting = false;
	list_move(&k->pool->queue, &k->link);
}

void plog_keys_attach(struct plog *p, struct key_pool *pool)
{
	/* Recovery may have truncated the segments of the cached spans. */
	if (pool->scratch)
		key_record_forget(pool->scratch);
	p->keys.pool = pool;
	list_init(&p->keys.link);
	plog_keys_wake(p);
}

void plog_keys_detach(struct plog *p)
{
	key_index_free(p);
	if (!p->keys.pool)
		return;
	list_remove(&p->keys.link);
	p->keys.pool->building_cnt -= p->keys.is_building;
	p->keys = (struct plog_keys){};
}

unsigned plog_keys_close(struct plog *p)
{
	const struct key_index *x = p->keys.index;
	unsigned cnt = 0;

	for (uint32_t i = 0; x && i < x->run_cnt; i++)
		cnt += run_close(x->runs[i]);
	return cnt;
}

void plog_keys_on_rewrite(struct plog *p, uint32_t idx, bool only_removes)
{
	const int64_t from = p->segs[idx]->base_offset, stop = key_segment_end(p, idx);
	struct key_index *x = p->keys.index;

	if (!x)
		return;
	if (x->tail.start < stop && from < x->tail.end)
		key_table_drop(&x->tail);
	if (x->patch.start < stop && from < x->patch.end)
		key_table_drop(&x->patch);
	x->loaded_start = INT64_MAX;
	for (uint32_t i = 0; i < x->run_cnt; i++) {
		struct key_run *run = x->runs[i];

		/* The check of the other runs notices the new segment. */
		if (!run->is_checked || run->id.end <= from || run->id.start >= stop)
			continue;
		key_run_set_stale(run);
		if (!only_removes)
			key_add_unknown(&run->head.covered, MAX(from, run->from),
					MIN(stop, run->id.end));
	}
	plog_keys_wake(p);
}

/* Deletes the files in the litter that reach past the offset. Returns their number. */
static int cut_litter(struct key_index *x, int64_t offset)
{
	int cnt = 0;

	for (size_t pos = 0; pos < x->litter.len; pos += KEY_FILE_NAME_MAX) {
		const char *name = (const char *)x->litter.data + pos;
		struct key_file_id id;
		int r;

		if (!key_file_parse(name, &id) || id.end <= offset)
			continue;
		r = unlink_name(x->plog, name);
		if (r)
			return r;
		cnt++;
	}
	return cnt;
}

int plog_keys_cut(struct plog *p, int64_t offset, bool syncs)
{
	struct key_index *x;
	bool has_deleted = false;
	int r;

	if (!p->keys.has_files && !p->keys.index)
		return 0;
	r = key_index_open(p);
	if (r)
		return r;
	x = p->keys.index;
	if (p->keys.pool)
		key_record_forget(p->keys.pool->scratch);
	if (x->tail.end > offset)
		key_table_drop(&x->tail);
	key_table_drop(&x->patch);
	while (x->run_cnt && x->runs[x->run_cnt - 1]->id.end > offset) {
		has_deleted = true;
		key_index_remove(x, x->run_cnt - 1);
	}
	x->loaded_start = INT64_MAX;
	plog_keys_wake(p);
	r = cut_litter(x, offset);
	if (r < 0)
		return r;
	return syncs && (has_deleted || r) ? disk_sync_dir(p->disk, p->dir) : 0;
}

int plog_keys_verify(struct plog *p, int64_t *ret_start)
{
	int r = key_index_open(p);

	for (uint32_t i = 0; !r && i < p->keys.index->run_cnt; i++) {
		struct key_run *run = p->keys.index->runs[i];
		struct key_block b;

		*ret_start = run->id.start;
		r = key_run_read_head(run);
		for (uint32_t n = 1; !r && n < run->head.block_cnt; n++)
			r = key_run_read(run, &b, sizeof(b), (uint64_t)n * KEY_BLOCK_LEN)
				    ?: key_block_check(&b, run->id.salt, n);
		run_close(run);
	}
	return r;
}

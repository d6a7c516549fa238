/* The lifetime and the files of key indexes; see key_index.h. */
#include "lib/base/log.h"
#include "store/log/key_impl.h"

#include <inttypes.h>
#include <stdio.h>

#define SCRATCH_LEN_MAX ((size_t)2 * MIB)

void key_pool_init(struct key_pool *pool)
{
	/* A table is small enough to be searched linearly, and to be sorted in the CPU's cache. */
	*pool = (struct key_pool){ .bytes_max = (uint64_t)32 * MIB,
				   .table_entries = 32768,
				   .merge_width = 16,
				   .slice_work = 32768 };
	list_init(&pool->queue);
	list_init(&pool->failed);
	list_init(&pool->tables);
}

static void trim_buffers(struct key_scratch *s, size_t len_max)
{
	struct buf *bufs[] = { &s->meta, &s->data, &s->sorted, &s->out };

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
	trim_buffers(s, 0);
	buf_fini(&s->records.bytes);
	buf_fini(&s->records.headers);
	expansion_fini(&s->expansion);
	free(s);
	pool->scratch = NULL;
}

uint64_t key_pool_memory(const struct key_pool *pool)
{
	const struct key_scratch *s = pool->scratch;
	const struct key_merge *m = pool->merge;

	if (!s)
		return 0;
	return pool->bytes + sizeof(*s) + s->meta.cap + s->data.cap + s->sorted.cap + s->out.cap +
	       s->records.bytes.cap + s->expansion.unpacked.cap +
	       s->expansion.cap * sizeof(struct record) +
	       (m ? sizeof(*m) + m->cnt * sizeof(m->inputs[0]) : 0);
}

void plog_keys_wake(struct plog *p)
{
	struct plog_keys *k = &p->keys;

	p->has_misplaced_key &= p->config.key_index;
	k->is_used |= p->config.key_index || k->has_files;
	if (k->pool && k->is_used && list_is_empty(&k->link))
		list_put(&k->pool->queue, &k->link);
}

void plog_keys_attach(struct plog *p, struct key_pool *pool)
{
	p->keys.pool = pool;
	list_init(&p->keys.link);
	plog_keys_wake(p);
}

void plog_keys_detach(struct plog *p)
{
	if (!p->keys.pool)
		return;
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		segment_keys_forget(p->segs[i]);
	list_remove(&p->keys.link);
	p->keys.pool->building_cnt -= p->keys.is_building;
	p->keys = (struct plog_keys){ 0 };
}

void key_index_report_misplaced(const struct key_index *x)
{
	struct plog *p = x->seg->plog;

	if (!x->covered.misplaced_end || p->has_misplaced_key ||
	    x->seg->base_offset + x->covered.misplaced_end <= p->start_offset)
		return;
	p->has_misplaced_key = p->keys.is_awaited = true;
	plog_keys_wake(p);
}

int key_index_new(struct segment *seg, const struct key_manifest *m)
{
	struct key_pool *pool = seg->plog->keys.pool;
	struct key_index *x;

	if (!pool->scratch)
		pool->scratch = calloc(1, sizeof(*pool->scratch));
	x = pool->scratch ? calloc(1, sizeof(*x)) : NULL;
	if (!x)
		return -ENOMEM;
	x->seg = seg;
	x->stored = m ? *m : (struct key_manifest){ .covered.meta_end = FORMAT_HEAD_LEN };
	x->covered = x->stored.covered;
	x->run_cap = MAX(x->stored.run_cnt, 1U);
	x->stored.runs = calloc(x->run_cap, sizeof(struct key_run));
	if (!x->stored.runs) {
		free(x);
		return -ENOMEM;
	}
	if (m)
		memcpy(x->stored.runs, m->runs, m->run_cnt * sizeof(struct key_run));
	list_init(&x->link);
	seg->keys = x;
	key_index_report_misplaced(x);
	plog_keys_wake(seg->plog);
	return 0;
}

void key_table_drop(struct key_index *x)
{
	key_pool_of(x)->bytes -= x->table.charged;
	free(x->table.entries);
	free(x->table.spans);
	x->table = (struct key_table){ 0 };
	x->covered = x->stored.covered;
	list_remove(&x->link);
}

void segment_keys_close(struct segment *seg)
{
	for (unsigned i = 0; i < KEY_FILE_CNT; i++) {
		/* The checksums reveal a write that has failed late. */
		int r = seg->key_fd[i] < 0 ? 0 : disk_close(seg->plog->disk, seg->key_fd[i]);

		ERGO(r, r != -EBADF);
		seg->key_fd[i] = -1;
	}
}

void segment_keys_forget(struct segment *seg)
{
	struct key_index *x = seg->keys;
	struct key_pool *pool;

	segment_keys_close(seg);
	if (!x)
		return;
	pool = key_pool_of(x);
	if (pool->merge && pool->merge->index == x) {
		free(pool->merge);
		pool->merge = NULL;
	}
	if (pool->scratch->records.owner == x)
		pool->scratch->records.owner = NULL;
	key_table_drop(x);
	free(x->stored.runs);
	free(x);
	seg->keys = NULL;
}

static void get_path(const struct segment *seg, enum key_file file, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/%020" PRId64 "%s", seg->plog->dir, seg->base_offset,
		 key_file_suffix(file));
}

int key_unlink(struct segment *seg, enum key_file file)
{
	char path[SEGMENT_PATH_MAX];
	int r;

	if (!seg->plog->keys.has_files)
		return 0;
	segment_keys_close(seg);
	get_path(seg, file, path);
	r = disk_unlink(seg->plog->disk, path);
	if (r == -EISDIR)
		r = disk_set_aside(seg->plog->disk, path);
	return r == -ENOENT ? 0 : r;
}

int segment_keys_unlink(struct segment *seg)
{
	segment_keys_forget(seg);
	return key_unlink(seg, KEY_FILE_RUNS) ?: key_unlink(seg, KEY_FILE_MAIN);
}

void key_index_discard(struct segment *seg)
{
	/* The empty index keeps a file that cannot be removed from being loaded again. */
	int unlink_err = segment_keys_unlink(seg), r = key_index_new(seg, NULL);

	LOG_AT(LOG_WARN, seg->plog->dir, unlink_err ?: r,
	       "the key index of segment %" PRId64 " does not match its log; rebuilding it",
	       seg->base_offset);
	seg->plog->keys.pool->discard_cnt++;
}

/* The descriptor is valid until the next disk_open(), which may need to close it. */
static int get_fd(struct segment *seg, enum key_file file, unsigned flags)
{
	char path[SEGMENT_PATH_MAX];
	int fd = -1, r;

	seg->used = true;
	if (seg->key_fd[file] >= 0)
		return seg->key_fd[file];
	get_path(seg, file, path);
	r = disk_open(seg->plog->disk, path, flags, &fd);
	if (!r)
		seg->key_fd[file] = fd;
	return r ?: fd;
}

int key_read(struct segment *seg, enum key_file file, void *buf, size_t len, uint64_t pos)
{
	int fd = get_fd(seg, file, 0);
	int r = fd < 0 ? fd : disk_read_full(seg->plog->disk, fd, buf, len, pos);

	return r == -EIO || r == -ENOENT || r == -EACCES || disk_is_no_file(r) ? -EBADMSG : r;
}

int key_write(struct segment *seg, enum key_file file, const void *buf, size_t len, uint64_t pos)
{
	struct plog *p = seg->plog;
	int fd = p->keys.pool->is_disk_full ? -ENOSPC : get_fd(seg, file, DISK_CREATE);

	p->keys.has_files = true;
	return fd < 0 ? fd : disk_write(p->disk, fd, buf, len, pos);
}

int key_manifest_read(struct segment *seg, struct key_manifest *ret)
{
	uint8_t bytes[KEY_MANIFEST_LEN];

	if (!seg->plog->keys.has_files || get_fd(seg, KEY_FILE_MAIN, 0) == -ENOENT)
		return -ENOENT;
	return key_read(seg, KEY_FILE_MAIN, bytes, sizeof(bytes), 0)
		       ?: key_manifest_decode(bytes, seg->seed, ret);
}

int key_manifest_write(struct segment *seg, const struct key_manifest *m)
{
	uint8_t bytes[KEY_MANIFEST_LEN];

	key_manifest_encode(m, seg->seed, bytes);
	return key_write(seg, KEY_FILE_MAIN, bytes, sizeof(bytes), 0);
}

int segment_keys_cut(struct segment *seg, uint64_t meta_len, bool syncs)
{
	struct key_run runs[KEY_RUNS_MAX];
	struct key_manifest m = { .runs = runs };
	struct disk *d = seg->plog->disk;
	const bool nowait = d->nowait;
	int r;

	d->nowait = false;
	r = key_manifest_read(seg, &m);
	d->nowait = nowait;
	segment_keys_forget(seg);
	plog_keys_wake(seg->plog);
	if (r == -ENOENT || (!r && m.covered.meta_end <= meta_len))
		return 0;
	r = segment_keys_unlink(seg);
	return r || !syncs ? r : disk_sync_dir(d, seg->plog->dir);
}

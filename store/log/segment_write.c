/* Gets an append's bytes into the files of the active segment, now or later. */
#include "lib/disk/spool.h"
#include "store/log/segment.h"

/* A longer append is about as cheap to write as to spool. */
#define SPOOLED_LEN_MAX ((size_t)64 * KIB)
#define AHEAD_LEN_MAX ((uint64_t)MIB)

static uint64_t *allocated_end(struct segment *seg, bool is_data)
{
	return is_data ? &seg->data_alloc : &seg->meta_alloc;
}

/* The extra space saves calls, and grows with the file so that small partitions stay small. */
int segment_allocate(struct segment *seg, bool is_data, uint64_t pos, uint64_t end)
{
	uint64_t *allocated = allocated_end(seg, is_data);

	if (end <= *allocated)
		return 0;
	return disk_allocate_ahead(seg->plog->disk, is_data ? seg->data_fd : seg->meta_fd, pos, end,
				   MIN(end / 4, AHEAD_LEN_MAX), allocated);
}

static bool spool(struct segment *seg, const struct spool_append *appends, unsigned cnt)
{
	struct plog *p = seg->plog;
	struct disk *d = p->disk;

	/* A compacted segment's files can have other names. */
	if (!d->spool || !p->config.may_spool || seg->generation || seg->data_name)
		return false;
	for (const struct spool_append *a = appends; a < appends + cnt; a++) {
		const uint64_t end = a->pos + a->len;

		if (a->len >= SPOOLED_LEN_MAX ||
		    (d->is_congested && end > *allocated_end(seg, a->name.is_data)))
			return false;
		/* Once the append has been accepted, a full disk must not keep it from its file. */
		if (segment_allocate(seg, a->name.is_data, a->pos, end))
			return false;
	}
	p->spool_cnt = d->spool_cnt;
	return spool_put(d->spool, appends, cnt, d->mono_ms);
}

static struct spool_append append_of(const struct segment *seg, bool is_data,
				     const struct iovec *iov, int cnt)
{
	struct spool_append a = { .name = { seg->plog->dir, seg->base_offset, seg->seed, is_data },
				  .fd = is_data ? seg->data_fd : seg->meta_fd,
				  .pos = is_data ? seg->data_len : seg->meta_len,
				  .iov = iov,
				  .iov_cnt = cnt };

	for (int i = 0; i < cnt; i++)
		a.len += iov[i].iov_len;
	return a;
}

int segment_write(struct segment *seg, const struct buf *meta, const struct iovec *values, int cnt,
		  bool may_defer)
{
	const struct iovec meta_iov = { meta ? meta->data : NULL, meta ? meta->len : 0 };
	const struct spool_append both[] = { append_of(seg, false, &meta_iov, 1),
					     append_of(seg, true, values, cnt) };
	const struct spool_append *first = both + !both[0].len, *end = both + 2 - !both[1].len;
	const bool defers = may_defer && disk_defers(seg->plog->disk, both[1].len);
	int r = 0;

	if (!defers && spool(seg, first, (unsigned)(end - first)))
		return 0;
	for (const struct spool_append *a = first; !r && a < end; a++)
		r = disk_append(seg->plog->disk, a->fd, a->iov, a->iov_cnt, a->pos, defers);
	return r;
}

int segment_flush(const struct segment *seg)
{
	return disk_flush(seg->plog->disk, seg->meta_fd)
		       ?: disk_flush(seg->plog->disk, seg->data_fd);
}

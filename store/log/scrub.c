#include "store/log/scrub.h"

#include "store/log/plog_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Bytes read per step. This bounds how long a scrub can delay a sync. */
#define SCRUB_SLICE_BYTES (4U * MIB)

struct scrub {
	struct plog log;
	struct segment *seg; /* the only segment of `log` */
	bool has_begun, is_closed;
	bool had_batches;  /* as the real log knows, even if the header does not say so */
	struct disk *disk; /* the disk of the thread that owns the real log */
	struct meta_scan scan;
	uint64_t data_end;
	int64_t next_offset; /* after the last intact batch */
	int64_t end_offset;  /* where the batches must end unless they were compacted */
	uint64_t bad_end;    /* end of the last corrupt frame */
	struct scrub_found found;
	char dir[]; /* log.dir */
};

int scrub_new(const struct segment *seg, struct scrub **ret)
{
	const struct plog *p = seg->plog;
	size_t dir_len = strlen(p->dir) + 1;
	int r = segment_flush(seg);
	struct scrub *s = r ? NULL : calloc(1, sizeof(*s) + dir_len);
	uint32_t next = plog_seg_of_offset(p, seg->base_offset) + 1;
	struct segment *n;

	if (!s)
		return r ?: -ENOMEM;
	memcpy(s->dir, p->dir, dir_len);
	s->disk = p->disk;
	plog_init(&s->log, p->disk, NULL, s->dir, p->topic_id, p->partition, &p->config);
	list_init(&s->log.store_link);
	list_init(&s->log.debt_link);
	n = segment_new(&s->log, seg->base_offset);
	if (!n || plog_put_segment(&s->log, n) || !plog_cache(&s->log) ||
	    batch_cache_scratch(s->log.cache)) {
		if (!s->log.seg_cnt)
			segment_unref(n);
		scrub_free(s);
		return -ENOMEM;
	}
	n->is_packed = seg->is_packed;
	s->next_offset = MAX(seg->base_offset, p->start_offset);
	s->end_offset = next < p->seg_cnt ? p->segs[next]->base_offset : p->next_offset;
	s->is_closed = next < p->seg_cnt;
	s->had_batches = seg->sized && seg->meta_len > FORMAT_HEAD_LEN;
	/* Appends continue during the scrub. */
	if (!s->is_closed) {
		PRE(seg->sized && !plog_owes(p));
		n->sized = true;
		n->meta_len = seg->meta_len;
		n->data_len = seg->data_len;
		n->packed_len = seg->packed_len;
	}
	s->seg = n;
	*ret = s;
	return 0;
}

int scrub_new_packed(const struct segment *seg, int fd, uint64_t packed_len, struct scrub **ret)
{
	struct segment *n;
	int r = scrub_new(seg, ret);

	PRE(seg->loaded && !seg->bad_head && !seg->is_packed);
	if (r)
		return r;
	n = (*ret)->seg;
	n->loaded = n->sized = n->is_packed = true;
	n->generation = seg->generation;
	n->seed = seg->seed;
	n->base_pos = seg->base_pos;
	n->meta_len = seg->meta_len;
	n->data_len = seg->data_len;
	n->packed_len = packed_len;
	n->data_fd = fd;
	return 0;
}

void scrub_free(struct scrub *s)
{
	if (!s)
		return;
	s->log.disk = s->disk;
	plog_fini(&s->log);
	free(s);
}

struct scrub_found scrub_found(const struct scrub *s)
{
	return s->found;
}

int scrub_fd(const struct scrub *s)
{
	return s->seg->data_fd;
}

void scrub_tell(struct scrub *s, struct damage *ret)
{
	damage_take(ret, batch_cache_damage(s->log.cache));
}

/* Verifies the values of a batch. Corruption is counted in s->found and is not an error. */
static int check_values(struct scrub *s, const struct batch_head *h)
{
	uint64_t hash = 0;
	int r;

	s->data_end = h->data_pos + h->data_len;
	if (s->data_end <= s->bad_end)
		return 0;
	r = data_hash(s->seg, s->log.cache, h->data_pos, h->data_len, &hash);

	if (r == -EIO || r == -EBADMSG || (!r && hash != h->values_hash)) {
		plog_set_fault(&s->log, s->seg, SEGMENT_DATA, h->data_pos,
			       r == -EIO ? "read error from the device"
					 : "the values do not match their checksum");
		s->found.damage++;
		if (!s->seg->is_packed && s->found.lack_cnt < SCRUB_LACKS_MAX)
			s->found.lacks[s->found.lack_cnt++] = h->base_offset;
		if (s->seg->pack && h->data_pos < pack_data_len(s->seg->pack))
			s->bad_end = pack_frame_end(s->seg->pack, h->data_pos);
		r = 0;
	}
	return r;
}

static bool has_lost_all_batches(const struct scrub *s)
{
	return s->is_closed && !s->found.bytes && (s->had_batches || s->seg->has_batches);
}

/* Verifies the next batch. *ret_more is false at the end of the segment. */
static int check_next(struct scrub *s, bool *ret_more)
{
	struct batch_head h;
	int r = meta_scan_next(&s->scan, &h);

	s->found.damage += s->scan.gap;
	if (r == -EIO) {
		/* The device cannot read the metadata, so the rest of the segment is
		 * unreachable. */
		s->found.damage++;
		r = 0;
	}
	*ret_more = r > 0;
	if (r > 0) {
		s->found.bytes += h.total_len + h.data_len;
		s->next_offset = MAX(s->next_offset, h.base_offset + h.cnt);
		return check_values(s, &h);
	}
	if (!r && !s->found.damage &&
	    (s->data_end != s->seg->data_len || has_lost_all_batches(s) ||
	     (!s->seg->generation && s->next_offset < s->end_offset))) {
		plog_set_fault(&s->log, s->seg, SEGMENT_META, s->seg->meta_len,
			       "batch metadata is missing after this position");
		s->found.damage++;
	}
	return r;
}

/* Drops the files from the page cache, so that the scrub verifies the data on the device. */
static int begin(struct scrub *s)
{
	struct segment *seg = s->seg;
	int meta = segment_fd(seg, SEGMENT_META), r;
	int data = meta < 0 ? meta : segment_fd(seg, SEGMENT_DATA);

	r = data < 0 ? data : disk_drop(s->log.disk, meta);
	if (!r)
		r = disk_drop(s->log.disk, data);
	meta_scan_init(&s->scan, seg, &s->log.cache->meta, FORMAT_HEAD_LEN, seg->meta_len);
	return r;
}

void scrub_step(struct disk *d, void *scrub)
{
	struct scrub *s = scrub;
	uint64_t stop = s->found.bytes + SCRUB_SLICE_BYTES;
	bool more = true;
	int r = 0;

	PRE(!s->found.is_done && !s->found.err);
	s->log.disk = d;
	if (!s->has_begun)
		r = begin(s);
	s->has_begun = !r;
	/* A file is missing or the header is corrupt, so nothing else can be verified. */
	if (r == -EIO || s->seg->bad_head) {
		s->found.damage = 1;
		s->found.is_done = true;
		return;
	}
	while (!r && more && s->found.bytes < stop)
		r = check_next(s, &more);
	s->found.err = r;
	s->found.is_done = !r && !more;
}

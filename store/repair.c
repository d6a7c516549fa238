/*
 * A closed segment of which more than some plain values is damaged is written anew (rewrite.h):
 * what of it holds is copied, and what does not is asked for, from another copy of the log.
 *
 *   M_BEGIN   what its head says, or must have said
 *   M_COPY    batch by batch, up to where something does not hold
 *   M_WAIT    for records of another copy, up to where this one holds again
 *   M_SYNC    both files are synced, and the directory
 *   M_DIR     .meta has its name, and the directory is synced
 *
 * The other copy may be cleaned further, or less far. So the new segment has the next generation,
 * in which records may be missing, and of a compacted log it is to be cleaned anew.
 */
#include "base/log.h"
#include "store/copy.h"
#include "store/log/plog_impl.h"
#include "store/log/rewrite.h"
#include "store/store_impl.h"

#include <errno.h>
#include <stdlib.h>

/* By then every other broker was asked, more than once. */
#define WAIT_MS 20000
#define LOOK_MS 1000

enum mending_state { M_BEGIN, M_COPY, M_WAIT, M_SYNC, M_DIR };

struct mending {
	struct plog *p;
	struct segment *seg; /* referred to */
	enum mending_state state;
	struct rewrite w;
	struct clean_map no_keys;
	struct clean_rule rule; /* all stays that lies in this segment */
	struct meta_scan scan;
	struct buf meta, values; /* the scan's; of a batch */
	struct record *recs;
	uint32_t recs_cap;
	bool is_closed;	   /* nothing more of the old descriptions can be read */
	bool is_lacking;   /* values behind `next` do not hold */
	uint64_t bad_end;  /* of the frame that did not hold last */
	int64_t next;	   /* all before it is written, or was cleaned away */
	uint64_t pos;	   /* in the plain file: behind what is written */
	uint64_t data_end; /* of the old values that were come to */
	int64_t until;	   /* M_WAIT: what is asked for ends here */
	int64_t since_ms;  /* mono: the last time that something came */
	uint64_t fetched;  /* bytes of others */
};

/* The first segment that is to be written anew; NULL: none. */
static struct segment *find_broken(const struct plog *p)
{
	for (uint32_t i = 0; i + 1 < p->seg_cnt; i++)
		if (p->segs[i]->is_broken)
			return p->segs[i];
	return NULL;
}

bool mending_find(struct plog *p, int64_t *ret_end)
{
	const struct segment *seg = find_broken(p);

	p->has_broken = seg != NULL;
	if (!seg)
		return false;
	*ret_end = p->segs[plog_seg_of_offset(p, seg->base_offset) + 1]->base_offset;
	/* What lies behind the watermark may be cut yet. */
	return *ret_end <= p->watermark;
}

int mending_new(struct plog *p, struct mending **ret)
{
	struct segment *seg = find_broken(p);
	struct mending *m = seg ? calloc(1, sizeof(*m)) : NULL;

	if (!m)
		return seg ? -ENOMEM : -ENOENT;
	m->p = p;
	m->seg = seg;
	/* It is tried once; what stays damaged is found again. */
	seg->is_broken = false;
	segment_ref(seg);
	buf_init(&m->meta);
	buf_init(&m->values);
	rewrite_init(&m->w, p);
	m->rule = (struct clean_rule){ .map = &m->no_keys, .last_offset = -1 };
	*ret = m;
	return 0;
}

void mending_free(struct mending *m)
{
	if (!m)
		return;
	m->seg->leaving = false;
	segment_unref(m->seg);
	rewrite_fini(&m->w);
	buf_fini(&m->meta);
	buf_fini(&m->values);
	free(m->recs);
	free(m);
}

int64_t mending_lacks(const struct mending *m)
{
	return m->state == M_WAIT ? m->next : -1;
}

bool mending_is_committed(const struct mending *m)
{
	return m->state == M_DIR;
}

/* What a head that does not hold said: the segment before ends there. */
static int work_out_head(struct mending *m, uint32_t idx, struct segment_head *h)
{
	struct plog *p = m->p;
	struct segment *prev = idx ? p->segs[idx - 1] : NULL;
	int r = prev ? segment_load(prev) : 0;

	h->base_pos = p->start_pos;
	h->prev_max_ts_ms = -1;
	if (!r && prev)
		r = segment_index(prev, prev->meta_len);
	if (!r && prev) {
		h->base_pos = prev->base_pos + prev->index.next.plain_pos;
		h->prev_max_ts_ms = MAX(prev->prev_max_ts_ms, prev->index.next.max_ts_ms);
	}
	return r;
}

static int step_begin(struct mending *m)
{
	struct plog *p = m->p;
	struct segment *seg = m->seg;
	uint32_t idx = plog_seg_of_offset(p, seg->base_offset);
	struct segment_head h = { 0 };
	int r = segment_load(seg);

	ASSERT(p->segs[idx] == seg && idx + 1 < p->seg_cnt);
	m->is_closed = r == -EIO || seg->bad_head;
	if (r && r != -EIO)
		return r;
	h.base_pos = seg->base_pos;
	h.prev_max_ts_ms = seg->prev_max_ts_ms;
	r = segment_load(p->segs[idx + 1]);
	if (!r && m->is_closed)
		r = work_out_head(m, idx, &h);
	if (r)
		return r;
	h.created_ms = CLEAN_PARTLY;
	m->next = seg->base_offset;
	m->pos = h.base_pos;
	m->rule.drop_from = p->segs[idx + 1]->base_offset;
	meta_scan_init(&m->scan, seg, &m->meta, FORMAT_HEAD_LEN, seg->meta_len);
	m->state = M_COPY;
	return seg->generation == UINT32_MAX ? -EOVERFLOW : rewrite_begin(&m->w, seg, &h);
}

/* What follows on from what is written. -ERANGE: it does not. */
static int put(struct mending *m, const uint8_t *desc, const uint8_t *values,
	       const struct batch_head *h)
{
	int r;

	if (h->base_offset < m->next || h->plain_pos < m->pos)
		return -ERANGE;
	if (h->cnt > m->recs_cap) {
		struct record *recs = realloc(m->recs, h->cnt * sizeof(*recs));

		if (!recs)
			return -ENOMEM;
		m->recs = recs;
		m->recs_cap = h->cnt;
	}
	r = clean_put_batch(&m->rule, desc, values, h, m->recs, &m->w.out);
	if (r)
		return r;
	m->next = h->base_offset + h->cnt;
	m->pos = h->plain_pos + h->plain_len;
	return 0;
}

/* Another copy is asked for what is missing before that offset. False: nothing is. */
static bool ask(struct mending *m, int64_t until)
{
	int64_t from = MAX(m->next, m->p->start_offset);

	m->is_lacking = false;
	if (from >= until)
		return false;
	m->next = from;
	m->until = until;
	m->state = M_WAIT;
	return true;
}

/* 1: they are in m->values; 0: they do not hold. */
static int read_values(struct mending *m, const struct batch_head *h)
{
	const struct pack *pack;
	int r;

	if (h->data_pos + h->data_len <= m->bad_end)
		return 0;
	buf_reset(&m->values);
	r = buf_reserve(&m->values, (size_t)h->data_len + 1);
	if (!r)
		r = segment_read_full(m->seg, m->values.data, h->data_len, h->data_pos);
	if (!r)
		r = format_check_values(m->scan.desc, m->values.data, h);
	if (r != -EIO && r != -EBADMSG)
		return r ? r : 1;
	pack = m->seg->pack;
	if (pack && h->data_pos < pack_data_len(pack))
		m->bad_end = pack_frame_end(pack, h->data_pos);
	return 0;
}

/* All of the old segment was come to. */
static int copy_end(struct mending *m, bool is_torn)
{
	uint32_t idx = plog_seg_of_offset(m->p, m->seg->base_offset);
	const struct segment *next = m->p->segs[idx + 1];
	int r;

	if (is_torn && ask(m, next->base_offset))
		return 0;
	r = rewrite_flush(&m->w);
	if (r)
		return r;
	m->state = M_SYNC;
	return rewrite_end(&m->w, m->seg);
}

/* The next batch of the old segment. */
static int copy_batch(struct mending *m, uint64_t *left)
{
	struct batch_head h = { 0 };
	bool is_torn;
	int r = m->is_closed ? 0 : meta_scan_next(&m->scan, &h);

	/* The device does not give the descriptions. */
	if (r == -EIO) {
		m->is_closed = true;
		r = 0;
	}
	if (r < 0)
		return r;
	/* Where nothing was cleaned nothing is missing. */
	is_torn = m->is_closed || m->scan.gap || !m->seg->generation || m->is_lacking;
	if (!r)
		return copy_end(m, is_torn || m->data_end != m->seg->data_len);
	r = read_values(m, &h);
	*left -= MIN(*left, h.total_len + h.data_len);
	/* Once more, when its bytes are there, or those before it. */
	if (r < 0 || (r && is_torn && ask(m, h.base_offset))) {
		m->scan.pos = h.meta_pos;
		return MIN(r, 0);
	}
	m->data_end = h.data_pos + h.data_len;
	/* A batch of the other copy may reach into this one. */
	if (r && h.base_offset >= m->next)
		return put(m, m->scan.desc, m->values.data, &h);
	m->is_lacking = true;
	return 0;
}

static int step_copy(struct mending *m)
{
	uint64_t left = CLEAN_SLICE_BYTES;
	int r = 0, w;

	while (!r && left && m->state == M_COPY)
		r = copy_batch(m, &left);
	if ((r && r != -EAGAIN) || m->state == M_SYNC)
		return r;
	w = rewrite_flush(&m->w);
	return w ? w : r;
}

static int step_commit(struct mending *m)
{
	int meta = segment_fd(m->seg, SEGMENT_META), data, r;
	bool has_begun;

	/* Whoever reads the old segment goes on by its descriptors; one may be missing. */
	data = meta < 0 && meta != -EIO ? meta : segment_fd(m->seg, SEGMENT_DATA);
	if (data < 0 && data != -EIO)
		return data;
	r = rewrite_commit(&m->w, m->seg, &has_begun);
	if (has_begun)
		m->state = M_DIR;
	return r;
}

static int step_replace(struct mending *m)
{
	int r = rewrite_replace(&m->w, &m->seg);

	if (r)
		return r;
	LOG_AT(LOG_INFO, m->p->dir, 0, "repaired segment %lld with %llu bytes from another broker",
	       (long long)m->seg->base_offset, (unsigned long long)m->fetched);
	return 0;
}

int mending_step(struct store *s, struct mending *m, struct disk_req *ret_req, bool *ret_has_req,
		 bool *ret_end)
{
	int r = 0;

	*ret_has_req = *ret_end = false;
	switch (m->state) {
	case M_BEGIN:
		r = step_begin(m);
		break;
	case M_COPY:
		m->since_ms = s->mono_ms;
		r = step_copy(m);
		break;
	case M_WAIT:
		if (s->mono_ms - m->since_ms >= WAIT_MS)
			return -ENODATA;
		s->clean.due_ms = s->mono_ms + LOOK_MS;
		break;
	case M_SYNC:
		r = step_commit(m);
		break;
	case M_DIR:
		r = step_replace(m);
		*ret_end = !r;
		return r;
	}
	*ret_has_req = !r && (m->state == M_SYNC || m->state == M_DIR);
	if (*ret_has_req)
		*ret_req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT,
					      .fd = m->w.seg->data_fd,
					      .fd2 = m->w.seg->meta_fd,
					      .dir = m->p->dir };
	return r;
}

int mending_put(struct store *s, struct mending *m, const void *data, size_t len)
{
	struct copy_reader r;
	int err = copy_reader_init(&r, data, len);

	PRE(m->state == M_WAIT);
	if (err)
		return err;
	/* It is the answer to an earlier question. */
	if (r.from != m->next)
		return -ERANGE;
	while (!err && m->next < m->until && (err = copy_reader_next(&r)) > 0 &&
	       r.head.base_offset < m->until)
		err = put(m, r.descs + r.at - r.head.total_len,
			  r.values + r.values_at - r.head.data_len, &r.head);
	if (err >= 0)
		err = rewrite_flush(&m->w);
	if (err)
		return err;
	m->next = MAX(m->next, MIN(r.next, m->until));
	m->fetched += len;
	m->since_ms = s->mono_ms;
	if (m->next >= m->until)
		m->state = M_COPY;
	s->clean.due_ms = s->mono_ms;
	return 0;
}

int mending_stop(struct mending *m)
{
	struct disk *d = m->p->disk;
	int r;

	if (m->state != M_DIR)
		return rewrite_forget(&m->w);
	r = disk_sync_dir(d, m->p->dir);
	if (r)
		return r;
	r = rewrite_replace(&m->w, &m->seg);
	/* A name that is refused is given by the next start. */
	if (r)
		return r == -EIO ? r : 0;
	return disk_sync_dir(d, m->p->dir);
}

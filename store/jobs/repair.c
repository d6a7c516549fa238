/*
 * Repairs a closed segment by rewriting it (rewrite.h). This is needed if the corruption affects
 * more than some uncompressed values. Intact batches are copied, and the others are fetched from
 * another replica.
 *
 *   M_BEGIN   reads the segment header, or reconstructs it
 *   M_COPY    copies batches until it reaches corruption
 *   M_WAIT    receives records from another replica, up to the next intact batch
 *   M_SYNC    syncs both new files and the directory
 *   M_DIR     .meta is renamed; syncs the directory
 *
 * The other replica may be more or less compacted than this one. The new segment therefore gets the
 * next generation, which permits gaps. In a compacted log it is also marked for another compaction.
 *
 * A segment's range includes any missing segments that follow it. If their records do not fit, the
 * rest of the range becomes a placeholder (repair_schedule.h), which is repaired next.
 *
 * The other replica may have removed tombstones that this log has lost before it applied them.
 * Nothing then says which of the earlier values here are deleted. The repair therefore turns into a
 * *refetch*: it rewrites each segment from the log start to the corrupt one, and takes all records
 * from replicas that have applied those tombstones. The corrupt segment comes last, so a restart
 * finds the corruption again and starts over. If no other replica can supply one of them, the
 * corruption stays, because a repair would hide that the earlier values may be deleted ones.
 */
#include "lib/base/log.h"
#include "store/jobs/repair_schedule.h"
#include "store/log/marker.h"
#include "store/log/plog_impl.h"
#include "store/log/rewrite.h"
#include "store/replica/copy.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* How long to wait for records. Every other broker is asked more than once within this time. */
#define WAIT_MS 10000
#define POLL_MS 1000

enum repair_state { M_BEGIN, M_COPY, M_WAIT, M_SYNC, M_DIR };

struct mending {
	struct plog *p;
	struct segment *seg; /* holds a reference */
	int64_t broken_base; /* of the corrupt segment; in a refetch, `seg` can be an earlier one */
	enum repair_state state;
	struct rewrite w;
	struct clean_map no_keys;
	struct clean_rule rule; /* keeps every record in the segment's range */
	struct meta_scan scan;
	struct buf meta, values; /* buffers for the scan and for one batch's values */
	struct record *recs;
	uint32_t recs_cap;
	bool is_meta_lost; /* the rest of the old batch metadata is unreadable */
	bool is_pos_low;   /* the reconstructed base_pos is only a lower bound so far */
	bool is_refused;   /* no replica has the records at `next` */
	bool has_skipped;  /* corruption was skipped after `next` */
	uint64_t bad_end;  /* end of the last corrupt frame */
	int64_t next;	   /* all earlier offsets are written or compacted away */
	uint64_t pos;	   /* position in the partition file after the last batch written */
	uint64_t data_end; /* end of the old values processed so far */
	int64_t until;	   /* M_WAIT: end of the requested range */
	int64_t since_ms;  /* monotonic time of the last progress */
	uint64_t fetched;  /* bytes received from other replicas */

	int64_t applied_end; /* the log has no value that a tombstone before this offset deletes */
	uint32_t source;     /* the replica that has responded last, or 0 */
	bool is_refetch;     /* no old batch is copied */
	bool is_canceled;    /* another rewrite is to follow at once */
	bool got_dirty;	     /* an export was not completely compacted */
	bool got_purged;     /* the last export may lack tombstones */
};

static struct refetch *refetch_of(const struct mending *m)
{
	return &store_part_of(m->p)->refetch;
}

static int64_t segment_end(const struct plog *p, const struct segment *seg)
{
	return p->segs[plog_seg_of_offset(p, seg->base_offset) + 1]->base_offset;
}

/* Returns the first segment that needs a rewrite, or NULL. */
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

	if (!seg)
		return false;
	*ret_end = segment_end(p, seg);
	/* Records past the high watermark may still be truncated. */
	return *ret_end <= p->watermark;
}

int mending_new(struct plog *p, struct mending **ret)
{
	const struct refetch *refetch = &store_part_of(p)->refetch;
	struct segment *seg = find_broken(p);
	struct mending *m;

	/* The segment for which the log was prepared may have been deleted meanwhile. */
	if (!seg || seg->base_offset >= store_part_of(p)->clean_base)
		return -ENOENT;
	m = calloc(1, sizeof(*m));
	if (!m)
		return -ENOMEM;
	m->p = p;
	m->broken_base = seg->base_offset;
	/* Make one attempt. store_retry_repair() starts the next. */
	seg->is_broken = false;
	m->is_refetch =
		seg->base_offset < refetch->purged_end && refetch->next < segment_end(p, seg);
	m->seg = m->is_refetch ? p->segs[plog_seg_of_offset(p, refetch->next)] : seg;
	segment_ref(m->seg);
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

int64_t mending_needed_offset(const struct mending *m)
{
	return m->state == M_WAIT && !m->is_refused && !m->is_canceled ? m->next : -1;
}

/* The attempt to repair the corrupt segment continues with another rewrite. */
static void continue_attempt(const struct mending *m)
{
	struct segment *seg = m->p->segs[plog_seg_of_offset(m->p, m->broken_base)];

	seg->is_broken |= seg->damage > 0;
}

static void cancel(struct store *s, struct mending *m)
{
	m->is_canceled = true;
	continue_attempt(m);
	s->clean.due_ms = s->mono_ms;
}

void mending_refuse(struct store *s, struct mending *m)
{
	PRE(m->state == M_WAIT);
	m->is_refused = m->p->segs[plog_seg_of_offset(m->p, m->broken_base)]->is_lost = true;
	s->clean.due_ms = s->mono_ms;
}

void mending_set_source(struct mending *m, uint32_t node)
{
	/* The previous source may have supplied values that the log had already removed. */
	if (m->fetched && node != m->source)
		m->applied_end = refetch_of(m)->purged_end;
	m->source = node;
}

bool mending_on_purged(struct store *s, struct mending *m, int64_t purged_end)
{
	PRE(m->state == M_WAIT);
	if (MIN(purged_end, m->until) <= m->applied_end)
		return false;
	LOG_AT(LOG_INFO, m->p->dir, 0,
	       "broker %u has removed tombstones that this replica has lost: fetching the offsets "
	       "before %lld again",
	       m->source, (long long)m->rule.drop_from);
	*refetch_of(m) = (struct refetch){ .purged_end = purged_end };
	cancel(s, m);
	return true;
}

void mending_skip(struct store *s, struct mending *m, int64_t offset)
{
	PRE(m->state == M_WAIT && offset > m->next);
	m->next = MIN(offset, m->until);
	if (m->next == m->until)
		m->state = M_COPY;
	s->clean.due_ms = s->mono_ms;
}

bool mending_is_committed(const struct mending *m)
{
	return m->state == M_DIR;
}

/* Reconstructs a corrupt header from the end of the previous segment. */
static int reconstruct_head(struct mending *m, uint32_t idx, struct segment_head *h)
{
	struct plog *p = m->p;
	struct segment *prev = idx ? p->segs[idx - 1] : NULL;
	int r = prev ? segment_load(prev) : 0;
	bool ends_early;

	h->base_pos = p->start_pos;
	h->prev_max_ts_ms = -1;
	if (!r && prev)
		r = segment_index(prev, prev->meta_len);
	if (r || !prev)
		return r;
	ends_early = prev->base_offset + prev->index.next.offset != m->seg->base_offset;
	/* If the previous segment lacks its end, those records would become a hole in this one. */
	if (ends_early && prev->damage) {
		m->seg->is_lost = prev->is_lost;
		return -ENODATA;
	}
	/* The same, if that has happened since its last scrub. Compaction can also leave a gap, but
	 * no values without batch metadata. */
	if (ends_early && (!prev->generation || prev->index.next.data_pos < prev->data_len)) {
		plog_set_fault(p, prev, SEGMENT_META, prev->meta_len,
			       "batch metadata is missing after this position");
		return -ENODATA;
	}
	h->base_pos = prev->base_pos + prev->index.next.plain_pos;
	h->prev_max_ts_ms = MAX(prev->prev_max_ts_ms, prev->index.next.max_ts_ms);
	m->is_pos_low = ends_early && m->seg->base_offset > p->start_offset;
	return 0;
}

static bool is_applied(int64_t cleaned_ms)
{
	return cleaned_ms != CLEAN_PARTLY && cleaned_ms != CLEAN_NEVER_WHOLE;
}

/* Compaction goes through the segments in order, so a later one vouches for a lost header. */
static int find_applied_end(struct mending *m, int64_t needed_end)
{
	struct plog *p = m->p;

	m->applied_end = refetch_of(m)->purged_end;
	for (uint32_t i = 0; i + 1 < p->seg_cnt && m->applied_end < needed_end; i++) {
		struct segment *seg = p->segs[i];
		int r = segment_load(seg);

		if (r == -EIO || (!r && seg->bad_head))
			continue;
		if (r || !seg->generation || !is_applied(seg->created_ms))
			return r;
		m->applied_end = MAX(m->applied_end, p->segs[i + 1]->base_offset);
	}
	return 0;
}

static int step_begin(struct mending *m)
{
	struct plog *p = m->p;
	struct segment *seg = m->seg;
	uint32_t idx = plog_seg_of_offset(p, seg->base_offset);
	struct segment_head h = { 0 };
	int r = segment_load(seg);

	ASSERT(p->segs[idx] == seg && idx + 1 < p->seg_cnt);
	m->is_meta_lost = r == -EIO || seg->bad_head;
	if (r && r != -EIO)
		return r;
	h.base_pos = seg->base_pos;
	h.prev_max_ts_ms = seg->prev_max_ts_ms;
	r = repair_save_placeholders(p);
	if (!r)
		r = segment_load(p->segs[idx + 1]);
	if (!r && m->is_meta_lost)
		r = reconstruct_head(m, idx, &h);
	if (!r)
		r = find_applied_end(m, p->segs[idx + 1]->base_offset);
	if (r)
		return r;
	m->is_meta_lost |= m->is_refetch;
	h.created_ms = CLEAN_PARTLY;
	m->next = seg->base_offset;
	m->pos = h.base_pos;
	m->rule.drop_from = p->segs[idx + 1]->base_offset;
	meta_scan_init(&m->scan, seg, &m->meta, FORMAT_HEAD_LEN, seg->meta_len);
	m->state = M_COPY;
	return seg->generation == UINT32_MAX ? -EOVERFLOW : rewrite_begin(&m->w, seg, &h);
}

/* Starts the new segment at the position of the first batch after its base offset. No replica has
 * an earlier record past that position. */
static void settle_base_pos(struct mending *m, uint64_t pos)
{
	if (m->is_pos_low && pos > m->pos)
		rewrite_set_base_pos(&m->w, pos);
	m->is_pos_low = false;
}

/* Appends a batch to the new segment. Fails with -ERANGE if it overlaps earlier batches. */
static int put(struct mending *m, const uint8_t *desc, const uint8_t *values,
	       const struct batch_head *h)
{
	int r;

	if (h->base_offset < m->next || h->plain_pos < m->pos)
		return -ERANGE;
	settle_base_pos(m, h->plain_pos);
	if (h->plain_pos + h->plain_len - m->w.seg->base_pos > UINT32_MAX)
		return -EOVERFLOW;
	if (format_record_cnt(h) > m->recs_cap) {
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

/* Requests the missing records before `until` from another replica. Returns false if none are
 * missing. */
static bool request_missing(struct mending *m, int64_t until)
{
	int64_t from = MAX(m->next, m->p->start_offset);

	m->has_skipped = false;
	if (from >= until)
		return false;
	m->next = from;
	m->until = until;
	m->state = M_WAIT;
	return true;
}

/* Reads a batch's values into m->values. Returns 1, or 0 if they are corrupt. */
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

/* Finishes copying at the end of the old segment, unless its tail must still be fetched. */
static int copy_end(struct mending *m, bool is_torn)
{
	uint32_t idx = plog_seg_of_offset(m->p, m->seg->base_offset);
	const struct segment *next = m->p->segs[idx + 1];
	int r;

	if (is_torn && request_missing(m, next->base_offset))
		return 0;
	/* The segment may have received no batch. A corrupt header has only an estimate. */
	settle_base_pos(m, next->bad_head ? m->pos : next->base_pos);
	r = rewrite_flush(&m->w);
	/* Without the mark, a follower that has missed these tombstones would go unnoticed. */
	if (!r && m->is_refetch && m->got_purged && !m->got_dirty)
		r = rewrite_set_created(&m->w, CLEAN_PURGED);
	if (r)
		return r;
	m->state = M_SYNC;
	return rewrite_end(&m->w, m->seg);
}

/* Copies the next batch of the old segment. */
static int copy_batch(struct mending *m, uint64_t *left)
{
	struct batch_head h = { 0 };
	bool is_torn;
	int r = m->is_meta_lost ? 0 : meta_scan_next(&m->scan, &h);

	/* The device cannot read the batch metadata. */
	if (r == -EIO) {
		m->is_meta_lost = true;
		r = 0;
	}
	if (r < 0)
		return r;
	/* The scan does not report the gap again if this batch is retried. */
	m->has_skipped |= m->scan.gap;
	/* A gap means lost records after corruption, or in a segment that was never compacted. */
	is_torn = m->is_meta_lost || !m->seg->generation || m->has_skipped;
	/* Without any batch, the lengths also agree if the file of values is missing. */
	if (!r)
		return copy_end(m, is_torn || !m->data_end || m->data_end != m->seg->data_len);
	r = read_values(m, &h);
	*left -= MIN(*left, h.total_len + h.data_len);
	/* Retry this batch once its bytes, or the missing records before it, have arrived. */
	if (r < 0 || (r && is_torn && request_missing(m, h.base_offset))) {
		m->scan.pos = h.meta_pos;
		return MIN(r, 0);
	}
	m->data_end = h.data_pos + h.data_len;
	/* A batch from the other replica may overlap this one. */
	if (r && h.base_offset >= m->next)
		return put(m, m->scan.desc, m->values.data, &h);
	m->has_skipped = true;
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

	/* Open the old files, so that current readers can continue. Either file may be missing. */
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
	if (m->is_refetch) {
		refetch_of(m)->next = m->rule.drop_from;
		continue_attempt(m);
	}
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
		if (m->is_canceled)
			return -ECANCELED;
		if (m->is_refused || s->mono_ms - m->since_ms >= WAIT_MS)
			return -ENODATA;
		s->clean.due_ms = s->mono_ms + POLL_MS;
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

/* Whether a batch of the range's tail must go into another segment. */
static bool is_overflow(const struct mending *m, const struct batch_head *h)
{
	const struct clean_out *out = &m->w.out;
	uint64_t len = out->meta_pos + out->data_pos + h->total_len + h->data_len;

	return len > plog_segment_max(m->p) ||
	       h->plain_pos + h->plain_len - m->w.seg->base_pos > UINT32_MAX ||
	       h->base_offset + h->cnt - m->seg->base_offset > UINT32_MAX;
}

/* Ends the segment's range at m->next. The placeholder must be durable before the new segment is,
 * or the missing records would look like a gap left by compaction. */
static int split(struct mending *m)
{
	int r = plog_add_placeholder(m->p, m->next);
	struct segment *rest;

	if (r)
		return r;
	rest = m->p->segs[plog_seg_of_offset(m->p, m->next)];
	rest->base_pos = m->pos;
	rest->damage = 1;
	rest->is_broken = true;
	rest->is_suspect = false;
	m->until = m->rule.drop_from = m->next;
	r = repair_save_placeholders(m->p);
	return r ? r : marker_create(rest);
}

static int put_fetched(struct mending *m, const struct copy_reader *r)
{
	const struct batch_head *h = &r->head;

	/* An export from the bucket can start before the requested offset. */
	if (h->base_offset + h->cnt <= m->next)
		return 0;
	/* A placeholder must not hide the records of an intact segment. */
	if (m->seg->base_offset == m->broken_base && m->until == m->rule.drop_from &&
	    m->w.out.meta_pos > FORMAT_HEAD_LEN && is_overflow(m, h))
		return split(m);
	return put(m, r->descs + r->at - h->total_len, r->values + r->values_at - h->data_len, h);
}

int mending_put(struct store *s, struct mending *m, const void *data, size_t len)
{
	struct copy_reader r;
	int err = copy_reader_init(&r, data, len);

	PRE(m->state == M_WAIT);
	if (!err && s->version < STORE_FORMAT_VERSION)
		err = store_require_version(s, copy_directory_version(data, len));
	if (err)
		return err;
	/* This is the response to an earlier request. */
	if (r.from > m->next || r.next <= m->next)
		return -ERANGE;
	m->got_dirty |= !r.is_cleaned || !is_applied(r.cleaned_ms);
	m->got_purged = r.cleaned_ms == CLEAN_PURGED;
	/* The notice that precedes such an export may have been lost. */
	if (m->got_purged && r.next > m->applied_end && mending_on_purged(s, m, m->rule.drop_from))
		return -ECANCELED;
	while (!err && m->next < m->until && (err = copy_reader_next(&r)) > 0 &&
	       r.head.base_offset < m->until)
		err = put_fetched(m, &r);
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
	/* If the rename fails, the next startup completes it. */
	if (r)
		return r == -EIO ? r : 0;
	return disk_sync_dir(d, m->p->dir);
}

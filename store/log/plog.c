#include "store/log/plog.h"

#include "store/log/marker.h"
#include "store/log/plog_impl.h"
#include "store/log/staged.h"

#include <errno.h>
#include <stdlib.h>

/* A debt is described at the latest when it has grown to this: a quarter of what `cat` reads at
 * once, so that a group's stream finds an end of a batch near to the end of each answer, and needs
 * not look at the values for an end of a record. */
#define DEBT_BYTES_MAX (32 * KIB)
#define DEBT_CNT_MAX 65536U
/* .meta is allocated in steps of a quarter of its length, up to this. */
#define META_ALLOC_LEN (64 * KIB)
/* A segment may expand to this size even if segment.bytes is lower. The index has 32 bits for
 * positions, both in the partition file and in the files that compaction writes. */
#define EXPANDED_BYTES ((uint64_t)1024 * MIB)

void plog_init(struct plog *p, struct disk *d, struct debt_table *debts, const char *dir,
	       const uint8_t topic_id[16], uint32_t partition, const struct plog_config *config)
{
	PRE(strlen(dir) < TOPIC_DIR_MAX);
	*p = (struct plog){
		.disk = d,
		.debts = debts,
		.dir = dir,
		.fault = "",
		.partition = partition,
		.config = *config,
		.max_ts_ms = -1,
		.watermark = INT64_MAX,
		.pinned_offset = INT64_MAX,
		.cleaned_offset = -1,
		.last_epoch_end = -1,
		.exported = { { .offset = -1 }, { .offset = -1 } },
		.debt_idx = -1,
		.staged = { .fd = -1 },
		.leftover_base = -1,
		.synced = { .segment_base = -1, .max_ts_ms = -1 },
	};
	memcpy(p->topic_id, topic_id, 16);
	list_init(&p->gone);
	list_init(&p->store_link);
	list_init(&p->debt_link);
}

void plog_fini(struct plog *p)
{
	if (!p)
		return;
	plog_keys_detach(p);
	staged_close(p);
	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		PRE(p->segs[i]->refs == 1);
		segment_unref(p->segs[i]);
	}
	PRE(list_is_empty(&p->gone));
	if (p->debt_idx >= 0)
		debt_give_back(p->debts, p->debt_idx);
	p->debt_idx = -1;
	free(p->segs);
	p->segs = NULL;
	p->seg_cnt = p->seg_cap = 0;
	hash_run_free(p->debt_hash);
	p->debt_hash = NULL;
	free(p->fault_mem);
	buf_fini(&p->missing);
	free(p->lacks);
	p->lacks = NULL;
	p->lack_cnt = 0;
	p->fault_mem = NULL;
	p->fault = "";
	if (p->cache_owned)
		batch_cache_free(p->cache);
	p->cache = NULL;
	p->cache_owned = false;
	list_remove(&p->store_link);
	list_remove(&p->debt_link);
}

static int segs_reserve(struct plog *p)
{
	uint32_t cap = p->seg_cap ? p->seg_cap * 2 : 1;
	struct segment **segs;

	if (p->seg_cnt < p->seg_cap)
		return 0;
	segs = realloc(p->segs, cap * sizeof(struct segment *));
	if (!segs)
		return -ENOMEM;
	p->segs = segs;
	p->seg_cap = cap;
	return 0;
}

int plog_put_segment(struct plog *p, struct segment *seg)
{
	int r = segs_reserve(p);

	if (r)
		return r;
	ERGO(p->seg_cnt, plog_active(p)->base_offset < seg->base_offset);
	p->segs[p->seg_cnt++] = seg;
	return 0;
}

static int remove_leftover(struct plog *p)
{
	struct segment *seg;
	int r;

	if (p->leftover_base < 0)
		return 0;
	seg = segment_new(p, p->leftover_base);
	if (!seg)
		return -ENOMEM;
	seg->is_marked = p->seg_cnt && plog_active(p)->generation;
	r = marker_remove(seg);
	if (!r)
		r = segment_unlink(seg);
	segment_unref(seg);
	if (!r)
		p->leftover_base = -1;
	return r;
}

/* Cuts what a failed append left behind. While something is owed only .data can be longer than
 * it should be, and a cut of .meta would give up the room that is kept for the description. */
static int undo(struct plog *p)
{
	struct segment *seg = plog_active(p);
	int fd = segment_fd(seg, SEGMENT_DATA), r;

	p->undo_owed = true;
	if (fd < 0)
		return fd;
	seg->data_alloc = 0;
	r = disk_truncate(p->disk, fd, seg->data_len);
	if (!r && !plog_owes(p)) {
		fd = segment_fd(seg, SEGMENT_META);
		if (fd < 0)
			return fd;
		seg->meta_alloc = 0;
		r = disk_truncate(p->disk, fd, seg->meta_len);
	}
	seg->write_seq++;
	if (!r)
		p->undo_owed = false;
	return r;
}

static int settle_cleaned(struct plog *p, struct segment *seg);

int plog_finish_undo(struct plog *p)
{
	struct segment *seg = plog_active(p);
	int r = remove_leftover(p);

	/* A power loss would otherwise mix truncated batches with new ones. */
	if (!r && seg && seg->synced_seq < seg->cut_seq)
		r = settle_cleaned(p, seg);
	if (!r && p->undo_owed)
		r = undo(p);
	return r ? -EIO : 0;
}

int plog_undone(struct plog *p, int err)
{
	int r = undo(p);

	ERGO(r, p->undo_owed);
	return err;
}

uint64_t plog_segment_max(const struct plog *p)
{
	if (p->config.segment_bytes < 0)
		return SEGMENT_BYTES_MAX;
	return MIN(SEGMENT_BYTES_MAX, (uint64_t)p->config.segment_bytes);
}

/* Whether it is segment.ms since then. Of either sign: after a clock went back, its age is no more
 * than that. */
static bool is_old(const struct plog *p, int64_t since_ms, int64_t now_ms)
{
	uint64_t age_ms = now_ms > since_ms ? (uint64_t)now_ms - (uint64_t)since_ms
					    : (uint64_t)since_ms - (uint64_t)now_ms;

	return p->config.segment_ms >= 0 && age_ms >= (uint64_t)p->config.segment_ms;
}

bool plog_has_room(const struct plog *p, uint64_t stored_len, uint64_t expanded_len)
{
	const struct segment *seg = plog_active(p);
	uint64_t len = seg->data_len + seg->meta_len, max = plog_segment_max(p);

	return len + stored_len <= max &&
	       len + (uint64_t)seg->saved_len + seg->sections_len + expanded_len <=
		       MAX(max, EXPANDED_BYTES);
}

static bool ends_with_log(const struct plog *p, const struct segment *seg)
{
	return seg->base_pos + seg->data_len + (uint64_t)seg->saved_len == p->end_pos;
}

/* After an open or a truncation, only the index shows whether the length of .data differs from the
 * log's because of compressed batches or because records are missing. */
static void measure_compressed(const struct plog *p, struct segment *seg)
{
	const struct index_entry *end = &seg->index.next;

	segment_index_wake(seg);
	if (!seg->index.loaded || end->meta_pos != seg->meta_len || seg->generation)
		return;
	seg->saved_len = (int64_t)end->plain_pos - end->data_pos;
	seg->sections_len = MAX(seg->sections_len,
				(uint64_t)MIN(end->offset, end->plain_pos) * FORMAT_ENTRY_LEN);
	/* The keys and headers are not counted, so assume that every batch is full of them. */
	if (p->config.compact)
		seg->sections_len += seg->meta_len / FORMAT_BATCH_LEN * COMPRESSED_RECORDS_MAX;
}

static bool roll_is_due(const struct plog *p, int64_t now_ms, const struct batch_head *h)
{
	const struct segment *seg = plog_active(p);

	/* Behind damage, and what was cleaned (elsewhere: see copy.h), the log goes on in a segment
	 * of its own. */
	if (p->tail_missing || seg->bad_head || seg->is_packed || seg->generation ||
	    !ends_with_log(p, seg))
		return true;
	if (seg->meta_len == FORMAT_HEAD_LEN && !seg->data_len)
		return false;
	if (!plog_has_room(p, (uint64_t)h->total_len + h->data_len, format_expanded_len(h)) ||
	    p->next_offset - seg->base_offset > UINT32_MAX - h->cnt ||
	    seg->is_mirrored != !!(h->attr & BATCH_MIRRORED))
		return true;
	return is_old(p, seg->created_ms, now_ms);
}

/* The room that was made ahead is not needed any more; where giving it back fails, it is so with
 * the segment. */
static void give_room_back(struct segment *seg)
{
	if (seg->data_fd >= 0 && MAX(seg->data_alloc, seg->data_ahead) > seg->data_len &&
	    !disk_truncate(seg->plog->disk, seg->data_fd, seg->data_len))
		seg->data_alloc = seg->data_ahead = 0;
}

/*
 * What is missing behind a cleaned segment counts as cleaned away. So one that is written to, which
 * only a copy has (copy.h), is stable before another one begins, and the begin of that one before
 * a third.
 */
bool plog_must_settle(const struct plog *p)
{
	const struct segment *seg = plog_active(p);

	if (seg && seg->generation)
		return seg->write_seq != seg->synced_seq || !seg->head_synced;
	return p->seg_cnt > 1 && p->segs[p->seg_cnt - 2]->generation && !seg->head_synced;
}

/* Blocking. */
static int settle_cleaned(struct plog *p, struct segment *seg)
{
	int data = segment_fd(seg, SEGMENT_DATA);
	int meta = data < 0 ? data : segment_fd(seg, SEGMENT_META), r;

	if (meta < 0)
		return meta;
	r = p->sync_failed ? -EIO : disk_fsync(p->disk, data);
	if (!r)
		r = disk_fsync(p->disk, meta);
	if (!r)
		r = disk_sync_dir(p->disk, p->dir);
	p->sync_failed = r != 0;
	if (!r)
		segment_set_synced(seg, seg->write_seq);
	return r;
}

/* The files of the new last segment. Where that fails, they are gone, or are known to be left. */
static int create_segment(struct plog *p, struct segment *seg, int64_t created_ms)
{
	const struct segment *old = plog_active(p);
	int r = segment_create(seg, p->end_pos, p->max_ts_ms, created_ms);

	if (!r && old && old->generation) {
		r = marker_create(seg);
		if (r) {
			segment_close(seg, true);
			seg->leftover = marker_remove(seg) || segment_unlink(seg);
		}
	}
	if (r && seg->leftover)
		p->leftover_base = seg->base_offset;
	return r;
}

/* The source_mark for a segment that starts at the end of the log. Blocking. */
static uint32_t source_mark(struct plog *p)
{
	bool nowait = p->disk->nowait;
	int32_t epoch = -1;

	p->disk->nowait = false;
	if (p->seg_cnt && plog_active(p)->is_mirrored && plog_source_epoch(p, &epoch))
		epoch = -1;
	p->disk->nowait = nowait;
	return (uint32_t)epoch + 1;
}

int plog_new_segment(struct plog *p, uint32_t generation, int64_t created_ms, unsigned flags)
{
	const bool has_batches = flags & NEW_FOR_BATCHES && p->config.sets_has_batches;
	const bool syncs = !(flags & NEW_NO_SYNC);
	struct segment *old = plog_active(p), *seg;
	int r = segs_reserve(p);

	if (!r && plog_must_settle(p) && (old->generation || old->base_offset < p->next_offset))
		r = syncs ? settle_cleaned(p, old) : -EINPROGRESS;
	/* It has no record. */
	if (!r && old && old->base_offset == p->next_offset) {
		r = segment_renew(old, generation, created_ms, has_batches, syncs);
		p->tail_missing &= r != 0;
		return r;
	}
	if (r)
		return r;
	seg = segment_new(p, p->next_offset);
	if (!seg)
		return -ENOMEM;
	seg->generation = generation;
	seg->has_batches = has_batches;
	seg->source_mark = source_mark(p);
	r = create_segment(p, seg, created_ms);
	if (r) {
		segment_unref(seg);
		return r;
	}
	if (old)
		old->appended_ms = p->mtime_ms;
	/* Otherwise a helper thread does so after the append. */
	if (old && !old->data_ahead)
		give_room_back(old);
	/* An index that cannot be written now is built again from .meta one day. */
	if (old && segment_index_flush(old))
		segment_index_drop(old);
	p->dirty = true;
	p->tail_missing = false;
	r = plog_put_segment(p, seg);
	POST(!r);
	return 0;
}

int plog_roll(struct plog *p, int64_t now_ms)
{
	struct segment *seg = plog_active(p);
	int r;

	if (!seg || (seg->meta_len == FORMAT_HEAD_LEN && !seg->data_len))
		return 0;
	r = plog_finish_undo(p);
	if (!r)
		r = plog_describe(p);
	if (!r)
		r = plog_new_segment(p, 0, now_ms, 0);
	if (!r && seg->data_ahead)
		give_room_back(seg);
	return r;
}

int plog_roll_idle(struct plog *p, int64_t now_ms)
{
	struct segment *seg = plog_active(p);
	int r = seg ? segment_load(seg) : 0;

	/* A copy of a cleaned one tells when that was cleaned. */
	if (r || !seg || !is_old(p, seg->generation ? p->mtime_ms : seg->created_ms, now_ms))
		return r;
	return plog_roll(p, now_ms);
}

int plog_prepare(struct plog *p, int64_t now_ms, const struct batch_head *h)
{
	int r = plog_finish_undo(p);

	if (!r)
		r = plog_describe(p);
	if (r)
		return r;
	if (!p->seg_cnt) {
		r = plog_new_segment(p, 0, now_ms, 0);
	} else {
		r = segment_load(plog_active(p));
		if (!r && !ends_with_log(p, plog_active(p)))
			measure_compressed(p, plog_active(p));
		if (!r && roll_is_due(p, now_ms, h))
			r = plog_new_segment(p, 0, now_ms, 0);
	}
	if (r)
		return r;
	plog_active(p)->is_mirrored = h->attr & BATCH_MIRRORED;
	segment_index_wake(plog_active(p));
	r = segment_fd(plog_active(p), SEGMENT_META);
	if (r >= 0)
		r = segment_fd(plog_active(p), SEGMENT_DATA);
	return r < 0 ? r : 0;
}

/* The attributes of a batch of plain lines. */
static uint16_t plain_attr(const struct plog *p)
{
	return BATCH_PLAIN | (p->config.log_append_time ? BATCH_LOG_APPEND_TIME : 0);
}

static void describe_head(const struct plog *p, struct batch_head *h)
{
	const struct segment *seg = plog_active(p);

	h->base_offset = p->next_offset;
	h->plain_pos = p->end_pos;
	h->data_pos = seg->data_len;
	h->meta_pos = seg->meta_len;
	h->leader_epoch = p->leader_epoch;
	if (p->config.log_append_time && !(h->attr & BATCH_MIRRORED))
		h->attr |= BATCH_LOG_APPEND_TIME;
}

static void advance(struct plog *p, int64_t now_ms, uint32_t cnt, uint64_t len, int64_t max_ts_ms)
{
	plog_active(p)->write_seq++;
	p->next_offset += cnt;
	p->end_pos += len;
	p->max_ts_ms = MAX(p->max_ts_ms, max_ts_ms);
	p->last_epoch = p->leader_epoch;
	p->last_epoch_end = p->next_offset;
	p->mtime_ms = now_ms;
	p->dirty = true;
}

/* One line more on top of what is owed already: one write, and the slot. */
static int append_owed(struct plog *p, int64_t now_ms, const struct iovec *iov, int iov_cnt,
		       size_t len, struct plog_appended *ret)
{
	int r = segment_write(plog_active(p), NULL, iov, iov_cnt, false);

	if (r)
		return plog_undone(p, r);
	for (int i = 0; i < iov_cnt; i++)
		hash_run_put(p->debt_hash, iov[i].iov_base, iov[i].iov_len);
	p->debt.len += len;
	p->debt.cnt++;
	p->debt.values_hash = hash_run_get(p->debt_hash);
	debt_store(p->debts, p->debt_idx, &p->debt);
	*ret = (struct plog_appended){
		.base_offset = p->next_offset,
		.timestamp_ms = now_ms,
		.pos = p->end_pos,
	};
	plog_active(p)->data_len += len;
	advance(p, now_ms, 1, len, now_ms);
	return 0;
}

/* Begins a debt: its description has room in .meta, and a slot is taken. -EBUSY: no slot. */
static int open_debt(struct plog *p, int64_t now_ms, const struct batch_head *h)
{
	struct segment *seg = plog_active(p);
	int r;

	if (!p->debt_hash)
		p->debt_hash = hash_run_new();
	if (!p->debt_hash)
		return -ENOMEM;
	if (seg->meta_len + FORMAT_BATCH_LEN > seg->meta_alloc) {
		/* The caller then writes the batch metadata at once, which needs no allocation. */
		if (p->disk->is_congested)
			return -EBUSY;
		r = disk_allocate_ahead(p->disk, seg->meta_fd, seg->meta_len,
					seg->meta_len + FORMAT_BATCH_LEN,
					MIN(seg->meta_len / 4, META_ALLOC_LEN), &seg->meta_alloc);
		seg->write_seq++;
		if (r)
			return r;
	}
	r = debt_take(p->debts);
	if (r < 0)
		return -EBUSY;
	hash_run_reset(p->debt_hash);
	p->debt_idx = r;
	p->debt = (struct debt){
		.partition = p->partition,
		.generation = seg->generation,
		.segment_base = seg->base_offset,
		.base_offset = p->next_offset,
		.data_pos = seg->data_len,
		.timestamp_ms = now_ms,
		.leader_epoch = p->leader_epoch,
		.attr = plain_attr(p),
		.producer = (uint64_t)(h->producer_id + 1),
		.base_sequence = h->base_sequence,
	};
	memcpy(p->debt.topic_id, p->topic_id, 16);
	return 0;
}

static int keep_room(struct plog *p, int fd, uint64_t end, uint64_t least, uint64_t ahead,
		     uint64_t *alloc)
{
	int r;

	if (end + least <= *alloc)
		return 0;
	r = disk_allocate(p->disk, fd, end, ahead);
	if (r) {
		ahead = least;
		r = disk_allocate(p->disk, fd, end, ahead);
	}
	if (!r)
		*alloc = end + ahead;
	return r;
}

int plog_keep_room(struct plog *p, uint64_t least, uint64_t ahead)
{
	struct segment *seg = plog_active(p);
	int meta, data, r;

	PRE(least <= ahead);
	if (!seg)
		return 0;
	meta = segment_fd(seg, SEGMENT_META);
	data = meta < 0 ? meta : segment_fd(seg, SEGMENT_DATA);
	if (data < 0)
		return data;
	r = keep_room(p, meta, seg->meta_len, least, ahead, &seg->meta_alloc);
	return r ? r : keep_room(p, data, seg->data_len, least, ahead, &seg->data_alloc);
}

static int append_late(struct plog *p, int64_t now_ms, const struct batch_head *h,
		       const struct iovec *iov, int iov_cnt, size_t len, struct plog_appended *ret)
{
	int r = open_debt(p, now_ms, h);

	if (r)
		return r;
	r = append_owed(p, now_ms, iov, iov_cnt, len, ret);
	if (r) {
		debt_give_back(p->debts, p->debt_idx);
		p->debt_idx = -1;
		p->debt = (struct debt){ 0 };
	}
	return r;
}

/* Description first, then the values. */
static int append_batch(struct plog *p, int64_t now_ms, struct batch_head *h,
			const struct buf *desc, const struct iovec *iov, int iov_cnt,
			struct plog_appended *ret)
{
	struct segment *seg = plog_active(p);
	/* No reply of the mount acknowledges such a batch. */
	const bool is_watched = segment_watch(seg, h);
	int r = segment_write(seg, desc, iov, iov_cnt, h->attr & BATCH_COMPRESSED);

	if (r)
		return plog_undone(p, r);
	*ret = (struct plog_appended){
		.base_offset = p->next_offset,
		.timestamp_ms = h->base_ts_ms,
		.pos = p->end_pos,
	};
	if (is_watched)
		segment_set_sendable(seg, h, iov->iov_base);
	segment_add_batch(seg, h);
	advance(p, now_ms, h->cnt, h->plain_len, h->max_ts_ms);
	segment_keys_append(seg, h, desc->data, iov->iov_base);
	return 0;
}

int plog_append_batch(struct plog *p, int64_t now_ms, struct batch_head *h,
		      const struct record *recs, const void *data, struct plog_appended *ret)
{
	WORK_ON_LOG(p);
	const struct iovec iov = { (void *)(uintptr_t)data, h->data_len };
	struct buf *desc = &p->cache->out_desc;
	int r = plog_prepare(p, now_ms, h);

	if (r)
		return r;
	describe_head(p, h);
	buf_reset(desc);
	format_put_batch(desc, h, recs, plog_active(p)->seed);
	return buf_err(desc) ?: append_batch(p, now_ms, h, desc, &iov, 1, ret);
}

static int values_hash(struct plog *p, const struct iovec *iov, int iov_cnt, uint64_t *ret)
{
	if (iov_cnt == 1) {
		*ret = hash_xxh3(iov[0].iov_base, iov[0].iov_len);
		return 0;
	}
	if (!p->debt_hash)
		p->debt_hash = hash_run_new();
	if (!p->debt_hash)
		return -ENOMEM;
	/* Nothing is owed now, so that the running hash is free. */
	PRE(!p->debt.cnt);
	hash_run_reset(p->debt_hash);
	for (int i = 0; i < iov_cnt; i++)
		hash_run_put(p->debt_hash, iov[i].iov_base, iov[i].iov_len);
	*ret = hash_run_get(p->debt_hash);
	return 0;
}

/* Whether the line is of whom the owed ones are, and goes on where they end. */
static bool goes_on(const struct plog *p, const struct batch_head *h)
{
	uint64_t end = (uint32_t)p->debt.base_sequence + p->debt.len;

	return p->debt.producer == (uint64_t)(h->producer_id + 1) &&
	       (!p->debt.producer || (int32_t)(end & INT32_MAX) == h->base_sequence);
}

static bool fits_debt(const struct plog *p, int64_t now_ms, const struct batch_head *h)
{
	/* Whoever ran out of descriptors has perhaps synced what was written, and closed it. */
	if (!p->debt.cnt || plog_active(p)->data_fd < 0)
		return false;
	return p->debt.timestamp_ms == now_ms && !p->undo_owed &&
	       p->debt.leader_epoch == p->leader_epoch && p->debt.attr == plain_attr(p) &&
	       goes_on(p, h) && p->debt.len + h->data_len <= DEBT_BYTES_MAX &&
	       p->debt.cnt < DEBT_CNT_MAX && !roll_is_due(p, now_ms, h);
}

int plog_append_lines(struct plog *p, int64_t now_ms, const struct iovec *iov, int iov_cnt,
		      size_t len, uint32_t cnt, const struct plog_producer *producer, bool late,
		      struct plog_appended *ret)
{
	WORK_ON_LOG(p);
	uint8_t mem[FORMAT_BATCH_LEN];
	struct buf b = { .data = mem, .cap = sizeof(mem) };
	struct batch_head h = {
		.attr = BATCH_PLAIN,
		.total_len = FORMAT_BATCH_LEN,
		.cnt = cnt,
		.plain_len = (uint32_t)len,
		.data_len = (uint32_t)len,
		.base_ts_ms = now_ms,
		.max_ts_ms = now_ms,
		.producer_id = producer ? producer->id : -1,
		.base_sequence = producer ? producer->base_sequence : -1,
		.producer_epoch = (int16_t)(producer ? producer->epoch : -1),
	};
	int r;

	PRE(cnt > 0 && len >= cnt && len <= SEGMENT_BYTES_MAX / 2);
	late = late && cnt == 1 && p->debts && len <= DEBT_BYTES_MAX && h.producer_epoch == -1;
	if (late && fits_debt(p, now_ms, &h))
		return append_owed(p, now_ms, iov, iov_cnt, len, ret);
	r = plog_prepare(p, now_ms, &h);
	if (r)
		return r;
	if (late) {
		r = append_late(p, now_ms, &h, iov, iov_cnt, len, ret);
		if (r != -EBUSY)
			return r;
	}
	r = values_hash(p, iov, iov_cnt, &h.values_hash);
	if (r)
		return r;
	describe_head(p, &h);
	format_put_batch(&b, &h, NULL, plog_active(p)->seed);
	ASSERT(b.data == mem && b.len == FORMAT_BATCH_LEN);
	return append_batch(p, now_ms, &h, &b, iov, iov_cnt, ret);
}

int plog_point(struct plog *p, struct plog_point *ret)
{
	const struct segment *seg;
	int r = plog_describe(p);

	if (r)
		return r;
	seg = plog_active(p);
	*ret = (struct plog_point){
		.segment_base = seg ? seg->base_offset : -1,
		.meta_len = seg ? seg->meta_len : 0,
		.data_len = seg ? seg->data_len : 0,
		.next_offset = p->next_offset,
		.end_pos = p->end_pos,
		.max_ts_ms = p->max_ts_ms,
	};
	return 0;
}

static int put_stretch(struct segment *seg, enum segment_file file, uint64_t from, uint64_t to,
		       struct plog_stretch *ret, unsigned max, unsigned *cnt)
{
	int fd;

	if (from >= to)
		return 0;
	if (*cnt == max)
		return -E2BIG;
	fd = segment_fd(seg, file);
	if (fd < 0)
		return fd;
	ret[(*cnt)++] = (struct plog_stretch){
		.seg = seg,
		.is_meta = file == SEGMENT_META,
		.fd = fd,
		.pos = from,
		.len = to - from,
	};
	return 0;
}

int plog_stretches(struct plog *p, const struct plog_point *from, struct plog_stretch *ret,
		   unsigned max, uint64_t *ret_bytes, bool *ret_unsynced_head)
{
	unsigned cnt = 0;
	bool unsynced = false;
	uint32_t first = p->seg_cnt;
	uint64_t bytes = 0;
	int r = plog_describe(p);

	while (first && p->segs[first - 1]->base_offset >= from->segment_base)
		first--;
	for (uint32_t i = first; !r && i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		bool same = seg->base_offset == from->segment_base;

		r = segment_size(seg);
		unsynced = unsynced || !seg->head_synced;
		if (!r)
			r = put_stretch(seg, SEGMENT_META, same ? from->meta_len : FORMAT_HEAD_LEN,
					seg->meta_len, ret, max, &cnt);
		if (!r)
			r = put_stretch(seg, SEGMENT_DATA, same ? from->data_len : 0, seg->data_len,
					ret, max, &cnt);
	}
	if (r)
		return r;
	for (unsigned i = 0; i < cnt; i++)
		bytes += ret[i].len;
	*ret_bytes = bytes;
	*ret_unsynced_head = unsynced;
	return (int)cnt;
}

#include "store/log/staged.h"
#include "store/store_impl.h"

/*
 * What nobody asks an fsync for is synced in place at STORE_UNSYNCED_MS, or at so many bytes, so
 * that recovery has little to read and descriptors can be closed. A roll counts as many bytes as a
 * sixteenth.
 */
#define STORE_UNSYNCED_BYTES (256U * MIB)

/* Everything of the partition before point is stable in its own files. */
void part_synced(struct store *s, struct part *part, const struct plog_point *point)
{
	part->e.point = *point;
	part->e.flags |= CHECKPOINT_HAS_POINT;
	if (part->plog->synced.next_offset <= point->next_offset)
		part->plog->synced = *point;
	kept_part(s, part);
	if (!s->checkpoint.due_ms)
		s->checkpoint.due_ms = s->mono_ms + STORE_CHECKPOINT_AGE_MS;
}

/* The ring's entries before block are not needed for this partition any more. */
static void part_leave_ring(struct store *s, struct part *part, uint64_t block)
{
	if (part->ring_first == NO_BLOCK || part->ring_first >= block)
		return;
	list_remove(&part->ring_link);
	if (part->ring_last < block) {
		part->ring_first = part->ring_last = NO_BLOCK;
	} else {
		part->ring_first = block;
		list_put(&s->journal.parts, &part->ring_link);
	}
	kept_part(s, part);
}

/* Tells all that were carried, and lets those who came meanwhile go next. */
void fsync_answer(struct store *s, struct part *part)
{
	list_put_all(&s->notes, &part->carried);
	list_remove(&part->fsync_link);
	part->fsync = F_IDLE;
	if (list_is_empty(&part->next) || part->deleted)
		return;
	part->fsync = F_WANT;
	list_put(&s->journal.want, &part->fsync_link);
}

/* The next segment that is to be synced, NULL: none. */
static struct segment *sync_next_segment(const struct part *part)
{
	const struct plog *p = part->plog;
	int64_t floor = part->e.flags & CHECKPOINT_HAS_POINT ? part->e.point.segment_base : -1;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];

		/* Only a repair writes below the checkpoint. */
		if (seg->base_offset <= part->sync_base ||
		    (seg->base_offset < floor && seg->write_seq == seg->synced_seq))
			continue;
		if (seg->base_offset > part->sync_target.segment_base)
			return NULL;
		if (seg->write_seq != seg->synced_seq || !seg->head_synced)
			return seg;
	}
	return NULL;
}

static void sync_done(struct store *s, struct part *part)
{
	PRE(part->syncing && s->sync.cnt && !part->sync_seg);
	part->syncing = false;
	s->sync.cnt--;
	backlog_complete(&s->backlog, &part->sync_bytes);
	if (part->has_unsynced_cut)
		kept_set_cut(s, part, false);
	if (part->deleted)
		return;
	part_synced(s, part, &part->sync_target);
	part_leave_ring(s, part, part->sync_block);
	s->stats.syncs_in_place++;
	if (part->sync_again) {
		part->sync_again = false;
		sync_begin(&s->sync, part);
		return;
	}
	if (part->fsync == F_PLACE) {
		part->target = part->sync_target;
		if (s->journal.state == RING_ON &&
		    journal_room(&s->journal.ring, true) >= 2 * journal_entry_len(0)) {
			part->fsync = F_POINT;
			list_put(&s->journal.points, &part->fsync_link);
		} else {
			fsync_answer(s, part);
		}
	}
	if (part->closes_after_sync)
		plog_relieve(part->plog);
	part->closes_after_sync = false;
	if (part->raise == R_SYNC)
		part->raise = R_SEQUENCES;
	sequences_job_on_synced(&s->sequences, part);
}

/* The broker's own logs are few, and must not wait for thousands of partitions. */
static bool has_turn(const struct syncing *sync, const struct part *part)
{
	const unsigned large_max = MAX(sync->store->disk->bulk_threads + 1, STORE_SYNCS_LARGE);

	return !part->plog->config.is_users ||
	       sync->req_cnt[part->is_sync_large] <
		       (part->is_sync_large ? large_max : STORE_SYNCS_SMALL);
}

/* Submits part->req, which is for the staged file if seg is NULL. The result is sync_walk()'s. */
static bool sync_submit(struct store *s, struct part *part, struct segment *seg)
{
	int err;

	part->req.is_awaited = part->fsync == F_PLACE;
	part->req.is_paced =
		!part->req.is_awaited && s->journal.is_freeing && !ring_is_urgent(&s->journal);
	/* This writes the spooled bytes, which can need new blocks on a copy-on-write disk. */
	err = store_submit(s, &part->req, part);
	if (err == -EAGAIN || disk_is_full(err))
		return false;
	if (err) {
		store_fail(s, err, "sync", part->plog->dir);
		return true;
	}
	if (seg)
		segment_ref(seg);
	part->sync_seg = seg;
	s->sync.req_cnt[part->is_sync_large]++;
	return true;
}

/* Submits the next request of the walk. False: not now; the disk has no room for it, or there is no
 * descriptor, and nothing has failed. */
static bool sync_walk(struct store *s, struct part *part)
{
	struct segment *seg = sync_next_segment(part);
	int data, meta;

	if (part->deleted || (!seg && !staged_needs_sync(part->plog))) {
		sync_done(s, part);
		return true;
	}
	if (!has_turn(&s->sync, part))
		return false;
	if (!seg) {
		part->req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT,
					       .fd = part->plog->staged.fd,
					       .fd2 = part->plog->staged.fd,
					       .dir = part->plog->dir };
		return sync_submit(s, part, NULL);
	}
	data = segment_fd(seg, SEGMENT_DATA);
	meta = data < 0 ? data : segment_fd(seg, SEGMENT_META);
	if (describes_later(meta))
		return false;
	if (meta < 0) {
		store_fail(s, meta, "sync", part->plog->dir);
		return true;
	}
	part->sync_seq = seg->write_seq;
	part->req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT, .fd = data, .fd2 = meta };
	if (seg->base_offset == part->e.point.segment_base)
		part->req.pos = part->e.point.data_len;
	if (!seg->head_synced) {
		part->req.dir = part->plog->dir;
		part->req.dir2 = ".";
	}
	return sync_submit(s, part, seg);
}

void sync_pump(struct syncing *sync)
{
	PART_FOREACH(part, &sync->queue, sync_link) {
		list_remove(&part->sync_link);
		if (!sync_walk(sync->store, part)) {
			list_put(&sync->queue, &part->sync_link);
			return;
		}
	}
}

void sync_begin(struct syncing *sync, struct part *part)
{
	int err;

	if (part->syncing) {
		part->sync_again = true;
		return;
	}
	list_remove(&part->written_link);
	list_remove(&part->sync_link);
	err = plog_point(part->plog, &part->sync_target);
	if (describes_later(err)) {
		list_remove(&part->unsynced_link);
		list_put(&sync->late, &part->sync_link);
		sync->late_ms = sync->store->mono_ms + STORE_DEBT_RETRY_MS;
		return;
	}
	if (err) {
		store_fail(sync->store, err, "describing", part->plog->dir);
		return;
	}
	part->syncing = true;
	backlog_submit(&sync->store->backlog, part, &part->sync_bytes);
	part->is_sync_large = part->sync_bytes + part->out_bytes > STORE_SYNC_SMALL_BYTES;
	list_remove(&part->unsynced_link);
	part->sync_base = -1;
	part->sync_block =
		sync->store->journal.state == RING_ON ? sync->store->journal.ring.next_block : 0;
	sync->cnt++;
	if (!sync_walk(sync->store, part))
		list_put(&sync->queue, &part->sync_link);
}

void sync_late(struct syncing *sync)
{
	struct list late;

	if (sync->store->mono_ms < sync->late_ms)
		return;
	list_init(&late);
	list_put_all(&late, &sync->late);
	LIST_FOREACH_SAFE(node, tmp, &late)
		sync_begin(sync, LIST_ENTRY(node, struct part, sync_link));
}

void sync_on_disk(struct syncing *sync, struct part *part)
{
	struct segment *seg = part->sync_seg;

	PRE(part->syncing && sync->req_cnt[part->is_sync_large]);
	part->sync_seg = NULL;
	sync->req_cnt[part->is_sync_large]--;
	if (part->req.res < 0 && !part->deleted) {
		store_fail(sync->store, (int)part->req.res, "fsync", part->plog->dir);
		segment_unref(seg);
		return;
	}
	if (!seg)
		staged_close(part->plog);
	if (seg && part->req.res >= 0)
		segment_set_synced(seg, part->sync_seq);
	/* If segment_renew() has replaced the file meanwhile, the new name is not durable yet. */
	if (seg && part->req.res >= 0 && part->req.fd2 == seg->meta_fd)
		segment_set_head_synced(seg);
	if (seg)
		part->sync_base = seg->base_offset;
	segment_unref(seg);
	if (!sync_walk(sync->store, part))
		list_put(&sync->queue, &part->sync_link);
}

/* Segments that are synced in parallel while the calling thread waits. */
struct sync_batch {
	struct {
		struct disk_req req;
		struct segment *seg; /* referred to while the request is in flight */
		uint64_t seq;
	} v[STORE_BATCH_MAX];
	unsigned cnt;
};

static int batch_finish(struct store *s, struct sync_batch *b)
{
	int err = 0;

	store_await_batch(s, b, b->cnt);
	for (unsigned i = 0; i < b->cnt; i++) {
		if (b->v[i].req.res < 0) {
			err = (int)b->v[i].req.res;
		} else {
			segment_set_synced(b->v[i].seg, b->v[i].seq);
			segment_set_head_synced(b->v[i].seg);
		}
		segment_unref(b->v[i].seg);
	}
	b->cnt = 0;
	return err;
}

static int batch_add(struct store *s, struct sync_batch *b, struct plog *p)
{
	int err = 0;

	for (uint32_t i = p->seg_cnt; !err && i-- > 0;) {
		struct disk_req *req = &b->v[b->cnt].req;
		struct segment *seg = p->segs[i];
		int data, meta;

		if (seg->write_seq == seg->synced_seq && seg->head_synced)
			continue;
		data = segment_fd(seg, SEGMENT_DATA);
		meta = data < 0 ? data : segment_fd(seg, SEGMENT_META);
		*req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT,
					  .fd = data,
					  .fd2 = meta,
					  .dir = seg->head_synced ? NULL : p->dir };
		if (meta < 0 || store_submit(s, req, b))
			return 0;
		segment_ref(seg);
		b->v[b->cnt].seg = seg;
		b->v[b->cnt].seq = seg->write_seq;
		if (++b->cnt == STORE_BATCH_MAX)
			err = batch_finish(s, b);
	}
	return err;
}

int sync_segments(struct store *s, store_part_fn *is_chosen, void *ctx)
{
	struct sync_batch b = { 0 };
	int err = 0;

	PART_FOREACH(part, &s->parts, all) {
		s->disk->round++; /* the requests keep their descriptors open */
		if (!err && part->plog && (!is_chosen || is_chosen(ctx, part)))
			err = batch_add(s, &b, part->plog);
	}
	return err ?: batch_finish(s, &b);
}

/* Where much is unsynced, it goes first. */
void sync_later(struct syncing *sync, struct part *part, size_t len)
{
	const struct plog *p = part->plog;
	int64_t base = p->segs[p->seg_cnt - 1]->base_offset;

	if (list_is_empty(&part->unsynced_link)) {
		part->unsynced_ms = sync->store->mono_ms;
		part->unsynced_bytes = 0;
		part->unsynced_base = base;
		list_put(&sync->unsynced, &part->unsynced_link);
	}
	if (list_is_empty(&part->written_link))
		list_put(&sync->store->descriptors.written, &part->written_link);
	part->unsynced_bytes += len;
	if (base != part->unsynced_base)
		part->unsynced_bytes += STORE_UNSYNCED_BYTES / 16;
	part->unsynced_base = base;
	if (part->unsynced_bytes < STORE_UNSYNCED_BYTES || part->unsynced_ms == INT64_MIN)
		return;
	part->unsynced_ms = INT64_MIN;
	list_remove(&part->unsynced_link);
	list_put(sync->unsynced.next, &part->unsynced_link);
}

void sync_aged(struct syncing *sync)
{
	PART_FOREACH(part, &sync->unsynced, unsynced_link) {
		if (sync->store->failed || sync->cnt >= STORE_SYNCS_BACKGROUND ||
		    part->unsynced_ms > sync->store->mono_ms - STORE_UNSYNCED_MS)
			return;
		if (!part->syncing) {
			sync_begin(sync, part);
			continue;
		}
		/* Most of it is on its way. */
		list_remove(&part->unsynced_link);
		part->unsynced_ms = sync->store->mono_ms;
		part->unsynced_bytes = 0;
		list_put(&sync->unsynced, &part->unsynced_link);
	}
}

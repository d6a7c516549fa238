/*
 * Making partitions stable in place, and the checkpoint that says so.
 */
#include "lib/base/log.h"
#include "store/log/staged.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* A larger buffer is freed between checkpoints. */
#define CKPT_KEPT_BYTES MIB

/* Everything of the partition before point is stable in its own files. */
void part_synced(struct store *s, struct part *part, const struct plog_point *point)
{
	part->e.point = *point;
	part->e.flags |= CHECKPOINT_HAS_POINT;
	if (part->plog->synced.next_offset <= point->next_offset)
		part->plog->synced = *point;
	kept_part(s, part);
	if (!s->ckpt_due_ms)
		s->ckpt_due_ms = s->mono_ms + STORE_CHECKPOINT_AGE_MS;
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
		list_put(&s->journaled, &part->ring_link);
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
	list_put(&s->want, &part->fsync_link);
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
	part->syncing = false;
	s->syncs--;
	backlog_complete(s, &part->sync_bytes);
	if (part->has_unsynced_cut)
		kept_set_cut(s, part, false);
	if (part->deleted)
		return;
	part_synced(s, part, &part->sync_target);
	part_leave_ring(s, part, part->sync_block);
	s->stats.syncs_in_place++;
	if (part->sync_again) {
		part->sync_again = false;
		sync_begin(s, part);
		return;
	}
	if (part->fsync == F_PLACE) {
		part->target = part->sync_target;
		if (s->ring == RING_ON &&
		    journal_room(&s->journal, true) >= 2 * journal_entry_len(0)) {
			part->fsync = F_POINT;
			list_put(&s->points, &part->fsync_link);
		} else {
			fsync_answer(s, part);
		}
	}
	if (part->closes_after_sync)
		plog_relieve(part->plog);
	part->closes_after_sync = false;
	if (part->raise == R_SYNC)
		part->raise = R_SEQUENCES;
	sequences_job_on_synced(s, part);
}

/* The broker's own logs are few, and must not wait for thousands of partitions. */
static bool has_turn(const struct store *s, const struct part *part)
{
	const unsigned large_max = MAX(s->disk->bulk_threads + 1, STORE_SYNCS_LARGE);

	return !part->plog->config.is_users ||
	       s->sync_req_cnt[part->is_sync_large] <
		       (part->is_sync_large ? large_max : STORE_SYNCS_SMALL);
}

/* Submits part->req, which is for the staged file if seg is NULL. The result is sync_walk()'s. */
static bool sync_submit(struct store *s, struct part *part, struct segment *seg)
{
	int err;

	part->req.is_awaited = part->fsync == F_PLACE;
	part->req.is_paced = !part->req.is_awaited && s->background && !ring_is_urgent(s);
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
	s->sync_req_cnt[part->is_sync_large]++;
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
	if (!has_turn(s, part))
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

void sync_pump(struct store *s)
{
	PART_FOREACH(part, &s->sync_queue, sync_link) {
		list_remove(&part->sync_link);
		if (!sync_walk(s, part)) {
			list_put(&s->sync_queue, &part->sync_link);
			return;
		}
	}
}

/* Begins a sync in place of all that the partition holds now; if one is under way already, another
 * follows. */
void sync_begin(struct store *s, struct part *part)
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
		list_put(&s->sync_late, &part->sync_link);
		s->sync_late_ms = s->mono_ms + STORE_DEBT_RETRY_MS;
		return;
	}
	if (err) {
		store_fail(s, err, "describing", part->plog->dir);
		return;
	}
	part->syncing = true;
	backlog_submit(s, part, &part->sync_bytes);
	part->is_sync_large = part->sync_bytes + part->out_bytes > STORE_SYNC_SMALL_BYTES;
	list_remove(&part->unsynced_link);
	part->sync_base = -1;
	part->sync_block = s->ring == RING_ON ? s->journal.next_block : 0;
	s->syncs++;
	if (!sync_walk(s, part))
		list_put(&s->sync_queue, &part->sync_link);
}

void sync_late(struct store *s)
{
	struct list late;

	if (s->mono_ms < s->sync_late_ms)
		return;
	list_init(&late);
	list_put_all(&late, &s->sync_late);
	LIST_FOREACH_SAFE(node, tmp, &late)
		sync_begin(s, LIST_ENTRY(node, struct part, sync_link));
}

void sync_on_disk(struct store *s, struct part *part)
{
	struct segment *seg = part->sync_seg;

	part->sync_seg = NULL;
	s->sync_req_cnt[part->is_sync_large]--;
	if (part->req.res < 0 && !part->deleted) {
		store_fail(s, (int)part->req.res, "fsync", part->plog->dir);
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
	if (!sync_walk(s, part))
		list_put(&s->sync_queue, &part->sync_link);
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

/* The slot as it is to be now. */
static int ckpt_encode(struct store *s, struct buf *b)
{
	struct checkpoint_head h = { .sequence = s->ckpt_sequence + 1,
				     .incarnation = s->incarnation,
				     .marker_epoch = s->marker_epoch,
				     .ring_seed = s->ring_seed };
	int err = sequences_settle(s);

	if (err)
		return err;
	memcpy(h.boot_id, s->boot_id, 16);
	checkpoint_begin(b, &h);
	PART_FOREACH(part, &s->parts, all) {
		struct checkpoint_entry e = part->e;

		if (part->unmade)
			continue;
		if (part->plog) {
			e.start_offset = part->plog->start_offset;
			e.start_pos = part->plog->start_pos;
		}
		if (part->raise >= R_CKPT_WAIT) {
			e.start_offset = part->raise_offset;
			e.start_pos = part->raise_pos;
		}
		if (part->exact)
			e.flags |= CHECKPOINT_EXACT;
		/* Partitions that a stray slot named say nothing. */
		if (part->plog || e.flags || e.start_offset)
			checkpoint_put(b, &e);
	}
	checkpoint_end(b);
	return buf_err(b);
}

/* Writes a checkpoint file with two slots of len bytes, b in the one that is due. */
static int ckpt_make_file(const struct store *s, struct disk *d, const struct buf *b, size_t len,
			  int *ret_fd)
{
	uint8_t *file = calloc(2, len);
	int fd, err;

	if (!file)
		return -ENOMEM;
	ASSERT(b->len <= len);
	memcpy(file + ((s->ckpt_sequence + 1) & 1) * len, b->data, b->len);
	err = disk_open(d, "checkpoint.new", DISK_CREATE, &fd);
	if (!err) {
		/* The length of the file tells where its second slot is. */
		err = disk_truncate(d, fd, 0);
		if (!err)
			err = disk_write(d, fd, file, 2 * len, 0);
		if (!err)
			err = disk_fsync(d, fd);
		if (!err)
			err = disk_rename(d, "checkpoint.new", "checkpoint");
		if (!err)
			*ret_fd = fd;
		else if (disk_close(d, fd))
			LOG_AT(LOG_WARN, "checkpoint", 0, "a descriptor could not be closed");
	}
	free(file);
	return err;
}

static bool is_not_growing(struct store *s, void *ctx)
{
	return !s->ckpt_growth.slot_len;
}

/* Makes a file with slots for cnt partitions. What was in the old one is written anew. */
static int ckpt_grow(struct store *s, uint32_t cnt)
{
	size_t len = checkpoint_slot_len(cnt);
	struct buf b;
	int fd, err;

	if (s->ckpt_fd >= 0 && len <= s->ckpt_slot_len)
		return 0;
	PRE(!s->ckpt_growth.slot_len);
	/* Not into ckpt_buf, which may be on its way to the old file. */
	buf_init(&b);
	err = ckpt_encode(s, &b);
	if (!err)
		err = ckpt_make_file(s, s->disk, &b, len, &fd);
	buf_fini(&b);
	if (err)
		return err;
	if (s->ckpt_fd >= 0)
		err = disk_close(s->disk, s->ckpt_fd);
	s->ckpt_fd = fd;
	s->ckpt_slot_len = len;
	s->ckpt_sequence++;
	s->ckpt_file++;
	if (!err)
		err = disk_sync_dir(s->disk, ".");
	/* Which of the two files has the name is not known. */
	if (err)
		store_fail(s, err, "fsync", "data directory");
	return err;
}

/* The slot length to grow to once the slots are two thirds full, or 0. */
static size_t growth_len(const struct store *s)
{
	size_t len = checkpoint_slot_len((s->part_cnt - s->unmade_cnt) / 2 * 3);

	return len > s->ckpt_slot_len && len != s->ckpt_growth.failed_len ? len : 0;
}

int ckpt_reserve(struct store *s)
{
	uint32_t cnt = s->part_cnt - s->unmade_cnt + 1;

	s->ckpt_wanted |= growth_len(s) && !s->ckpt_growth.slot_len;
	if (checkpoint_slot_len(cnt) <= s->ckpt_slot_len)
		return 0;
	return store_wait(s, is_not_growing, NULL) ?: ckpt_grow(s, cnt);
}

static void grow_on_helper(struct disk *d, void *store)
{
	struct store *s = store;
	struct ckpt_growth *g = &s->ckpt_growth;

	if (!ckpt_make_file(s, d, &s->ckpt_buf, g->slot_len, &g->fd))
		g->sync_err = disk_sync_dir(d, ".");
	else
		(void)!disk_unlink(d, "checkpoint.new");
}

bool ckpt_end_growth(struct store *s)
{
	struct ckpt_growth g = s->ckpt_growth;
	int err;

	if (!g.slot_len)
		return false;
	s->ckpt_growth = (struct ckpt_growth){ .failed_len = g.slot_len, .fd = -1 };
	if (g.fd < 0) {
		/* As after a write to a replaced file, the checkpoint is repeated. */
		s->ckpt_file++;
		return false;
	}
	err = disk_close(s->disk, s->ckpt_fd);
	s->ckpt_req.res = g.sync_err ?: err;
	s->ckpt_fd = g.fd;
	s->ckpt_slot_len = g.slot_len;
	return true;
}

int ckpt_write_now(struct store *s)
{
	int err = ckpt_grow(s, s->part_cnt - s->unmade_cnt);

	if (!err)
		err = ckpt_encode(s, &s->ckpt_buf);
	if (err)
		return err;
	err = disk_write(s->disk, s->ckpt_fd, s->ckpt_buf.data, s->ckpt_buf.len,
			 ((s->ckpt_sequence + 1) & 1) * s->ckpt_slot_len);
	if (!err)
		err = disk_fsync(s->disk, s->ckpt_fd);
	s->ckpt_sequence += !err;
	s->stats.checkpoints += !err;
	return err;
}

/* The first block of the ring that is needed after this checkpoint. */
static uint64_t ckpt_ring_start(const struct store *s)
{
	uint64_t start = s->ring == RING_ON ? s->journal.next_block : 0;

	PART_FOREACH(part, &s->journaled, ring_link)
		start = MIN(start, part->ring_first);
	return start;
}

void ckpt_begin(struct store *s)
{
	int err;

	s->ckpt_wanted = true;
	if (s->ckpt_busy || s->failed)
		return;
	err = ckpt_grow(s, s->part_cnt - s->unmade_cnt);
	if (!err)
		err = ckpt_encode(s, &s->ckpt_buf);
	/* No room to grow: the next tick tries again; nothing waits for it but room in the ring. */
	if (err) {
		s->ckpt_due_ms = s->mono_ms + STORE_CHECKPOINT_AGE_MS;
		return;
	}
	s->ckpt_start = ckpt_ring_start(s);
	s->ckpt_ring = s->ring_seed;
	s->ckpt_req = (struct disk_req){
		.op = DISK_OP_WRITE_SYNC,
		.fd = s->ckpt_fd,
		.buf = s->ckpt_buf.data,
		.len = s->ckpt_buf.len,
		.pos = ((s->ckpt_sequence + 1) & 1) * s->ckpt_slot_len,
	};
	s->ckpt_growth.slot_len = growth_len(s);
	if (s->ckpt_growth.slot_len)
		s->ckpt_req = (struct disk_req){
			.op = DISK_OP_CALL, .fd = -1, .call = grow_on_helper, .buf = s
		};
	err = store_submit(s, &s->ckpt_req, s);
	if (err)
		s->ckpt_growth.slot_len = 0;
	if (err == -EAGAIN)
		return;
	if (err) {
		store_fail(s, err, "write", "checkpoint");
		return;
	}
	s->ckpt_wanted = false;
	s->ckpt_busy = true;
	s->ckpt_due_ms = 0;
	s->ckpt_req_file = s->ckpt_file;
	PART_FOREACH(part, &s->raising, raise_link)
		if (part->raise == R_CKPT_WAIT)
			part->raise = R_CKPT;
}

void ckpt_on_disk(struct store *s)
{
	s->ckpt_busy = false;
	ckpt_end_growth(s);
	if (s->ckpt_buf.cap > CKPT_KEPT_BYTES)
		buf_fini(&s->ckpt_buf);
	if (s->ckpt_req.res < 0) {
		store_fail(s, (int)s->ckpt_req.res, "write", "checkpoint");
		return;
	}
	s->stats.checkpoints++;
	if (s->ckpt_req_file == s->ckpt_file) {
		s->ckpt_sequence++;
		if (s->ring == RING_ON && s->ckpt_start > s->journal.start)
			s->journal.start = s->ckpt_start;
		/* From now on it would be missed. */
		if (s->ring == RING_MARK && s->ckpt_ring == s->ring_seed) {
			s->ring = RING_ON;
			kept_ring(s);
		}
		PART_FOREACH(part, &s->raising, raise_link)
			if (part->raise == R_CKPT)
				raise_step(s, part);
	} else {
		/* It went into a file that has been replaced meanwhile: once more. */
		PART_FOREACH(part, &s->raising, raise_link)
			if (part->raise == R_CKPT)
				part->raise = R_CKPT_WAIT;
		s->ckpt_wanted = true;
	}
	if (s->ckpt_wanted)
		ckpt_begin(s);
}

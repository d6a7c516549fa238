/*
 * The journal at work: making its file, one write at a time for all that wait, and keeping room in
 * the ring. The bytes are laid out by journal.c.
 */
#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdlib.h>

#define LARGE_BYTES (256U * KIB)
#define LARGE_BYTES_PER_MS (8U * KIB)
#define LARGE_BURST_MS 500

/* Writes both copies of a new head, with a random seed. Blocking. */
static int write_head(struct disk *d, int fd, struct journal_head *h)
{
	uint8_t *block = aligned_alloc(JOURNAL_BLOCK, JOURNAL_BLOCK);
	int err = block ? disk_random(d, &h->seed, sizeof(h->seed)) : -ENOMEM;

	h->seed += !h->seed;
	for (unsigned i = 0; i < 2 && !err; i++) {
		journal_put_head(h, block);
		err = disk_write(d, fd, block, JOURNAL_BLOCK, i * JOURNAL_BLOCK);
		if (!err)
			err = disk_fsync(d, fd);
	}
	free(block);
	return err;
}

/* Begins a ring in an open file that is filled with zeros or holds an older one. Blocking. */
int ring_begin(struct store *s, int fd, uint64_t block_cnt, const struct journal_head *old)
{
	struct journal_head h = { .sequence = old->sequence + 1,
				  .block_cnt = block_cnt,
				  .prev_seed = old->seed };
	int err = write_head(s->disk, fd, &h);

	if (!err)
		err = journal_init(&s->journal, h.seed, block_cnt);
	if (!err)
		s->ring_head = h;
	return err;
}

int ring_renew(struct store *s)
{
	const struct journal_head old = s->ring_head;
	int err;

	PRE(s->ring == RING_ON && !s->ring_pending && !s->journal.payload_len);
	kept_forget(s);
	journal_fini(&s->journal);
	err = ring_begin(s, s->lock_fd, old.block_cnt, &old);
	if (err)
		return err;
	PART_FOREACH(part, &s->parts, all) {
		list_remove(&part->ring_link);
		part->ring_first = part->ring_last = part->ring_named = NO_BLOCK;
		part->sync_block = 0;
		kept_part(s, part);
	}
	s->background = s->is_background_awaited = false;
	s->ring_seed = s->journal.seed;
	/* Or nobody would miss it. */
	err = ckpt_write_now(s);
	if (!err)
		kept_ring(s);
	return err;
}

static int put_stretch(struct store *s, struct part *part, const struct plog_stretch *st)
{
	struct journal_entry e = {
		.kind = JOURNAL_BYTES,
		.partition = part->e.partition,
		.generation = st->seg->generation,
		.is_data = !st->is_meta,
		.segment_base = st->seg->base_offset,
		.pos = st->pos,
		.len = (uint32_t)st->len,
	};
	int err = disk_read_full(s->disk, st->fd, s->scratch, st->len, st->pos);

	if (err)
		return err;
	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&s->journal, &e);
	journal_put_bytes(&s->journal, s->scratch, st->len);
	return 0;
}

static void put_point(struct store *s, struct part *part)
{
	struct journal_entry e = {
		.kind = JOURNAL_POINT,
		.partition = part->e.partition,
		.point = part->target,
	};

	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&s->journal, &e);
	part->ring_named = s->journal.next_block;
}

/* Of the segments that go, or are cleaned, only: entries that came after the sync are about those
 * that stay. */
static void put_forget(struct store *s, struct part *part)
{
	const struct plog *p = part->plog;
	int64_t stays = part->cleaning ? part->clean_base : part->raise_offset;
	struct journal_entry e = { .kind = JOURNAL_FORGET, .partition = part->e.partition };

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (p->segs[i]->base_offset <= stays)
			e.segment_base = p->segs[i]->base_offset;
	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&s->journal, &e);
	part->ring_named = s->journal.next_block;
}

enum put_result { PUT_DONE, PUT_LATER, PUT_IN_PLACE };

/* The journal writes data twice. For a large piece, that only lowers the latency, so such pieces
 * get a small allowance of the disk's bandwidth. */
static bool takes(struct store *s, uint64_t bytes)
{
	const int64_t paid_ms = MAX(s->large_paid_ms, s->mono_ms - LARGE_BURST_MS);

	if (bytes <= LARGE_BYTES)
		return true;
	if (bytes > JOURNAL_FSYNC_MAX || paid_ms > s->mono_ms)
		return false;
	s->large_paid_ms = paid_ms + (int64_t)(bytes / LARGE_BYTES_PER_MS);
	return true;
}

/* Tries to put all that the partition has not stable into the write being made. */
static enum put_result put_part(struct store *s, struct part *part)
{
	struct plog_stretch st[STORE_STRETCH_MAX];
	struct plog *p = part->plog;
	size_t before = s->journal.payload_len, need = journal_entry_len(0);
	uint64_t bytes;
	bool unsynced_head = false;
	int cnt, err = plog_point(p, &part->target);

	if (err)
		return PUT_IN_PLACE;
	cnt = plog_stretches(p, &p->synced, st, ARRAY_CNT(st), &bytes, &unsynced_head);
	if (cnt < 0 || unsynced_head || !takes(s, bytes))
		return PUT_IN_PLACE;
	need += bytes + (size_t)cnt * journal_entry_len(0);
	if (need > journal_room(&s->journal, false))
		return before ? PUT_LATER : PUT_IN_PLACE;
	/* A replay must not fail on a full disk. */
	for (int i = 0; i < cnt && !err; i++)
		err = segment_allocate(st[i].seg, !st[i].is_meta, st[i].pos, st[i].pos + st[i].len)
			      ?: put_stretch(s, part, &st[i]);
	if (err) {
		journal_rewind(&s->journal, before);
		return PUT_IN_PLACE;
	}
	put_point(s, part);
	return PUT_DONE;
}

/* Those who wait now are on their way. */
static void part_carry(struct part *part)
{
	list_put_all(&part->carried, &part->next);
	list_remove(&part->fsync_link);
}

static void part_go_in_place(struct store *s, struct part *part)
{
	part_carry(part);
	part->fsync = F_PLACE;
	sync_begin(s, part);
}

static void part_go_by_journal(struct store *s, struct part *part)
{
	part_carry(part);
	part->fsync = F_WRITE;
	list_put(&s->writing, &part->fsync_link);
	if (part->ring_first == NO_BLOCK) {
		part->ring_first = s->journal.next_block;
		list_put(&s->journaled, &part->ring_link);
	}
	part->ring_last = s->journal.next_block;
	kept_part(s, part);
}

static void put_all(struct store *s)
{
	PART_FOREACH(part, &s->raising, raise_link) {
		if (part->raise != R_FORGET ||
		    journal_room(&s->journal, true) < journal_entry_len(0))
			continue;
		put_forget(s, part);
		part->raise = R_FORGET_WRITE;
	}
	PART_FOREACH(part, &s->points, fsync_link) {
		list_remove(&part->fsync_link);
		if (journal_room(&s->journal, true) < journal_entry_len(0)) {
			/* It is stable in place; the checkpoint will say so. */
			fsync_answer(s, part);
			continue;
		}
		put_point(s, part);
		part->fsync = F_WRITE;
		list_put(&s->writing, &part->fsync_link);
	}
	PART_FOREACH(part, &s->want, fsync_link) {
		enum put_result r = put_part(s, part);

		if (r == PUT_LATER)
			break;
		if (r == PUT_DONE)
			part_go_by_journal(s, part);
		else
			part_go_in_place(s, part);
	}
}

static void ring_submit_rest(struct store *s)
{
	while (s->ring_unsubmitted) {
		unsigned idx = s->ring_pending - s->ring_unsubmitted;
		int err = store_submit(s, &s->ring_reqs[idx], s);

		if (err == -EAGAIN)
			return;
		if (err) {
			store_fail(s, err, "write", "journal");
			return;
		}
		s->ring_unsubmitted--;
	}
}

static void ring_write(struct store *s)
{
	struct journal_piece pieces[2];
	uint64_t before = s->journal.next_block;

	s->ring_pending = s->ring_unsubmitted = journal_finish(&s->journal, pieces);
	kept_ring_write(s, s->journal.next_block - before);
	for (unsigned i = 0; i < s->ring_pending; i++)
		s->ring_reqs[i] = (struct disk_req){
			.op = DISK_OP_WRITE,
			.fd = s->lock_fd,
			.buf = pieces[i].buf,
			.len = pieces[i].len,
			.pos = pieces[i].pos,
			.is_awaited = true,
		};
	s->stats.journal_writes++;
	ring_submit_rest(s);
}

unsigned ring_zero(struct store *s, uint64_t slot, unsigned cnt)
{
	const struct journal *j = &s->journal;
	const size_t room = MIN(j->mem_blocks, j->block_cnt - slot), blocks = MIN(cnt, room);

	PRE(!s->ring_pending && !j->payload_len);
	s->ring_reqs[0] = (struct disk_req){ .op = DISK_OP_WRITE,
					     .fd = s->lock_fd,
					     .buf = memset(j->mem, 0, blocks * JOURNAL_BLOCK),
					     .len = blocks * JOURNAL_BLOCK,
					     .pos = JOURNAL_HEAD_LEN + slot * JOURNAL_BLOCK };
	s->ring_pending = s->ring_unsubmitted = 1;
	ring_submit_rest(s);
	return (unsigned)blocks;
}

void journal_kick(struct store *s)
{
	const struct journal *j = &s->journal;

	if (s->failed)
		return;
	if (s->ring != RING_ON) {
		LIST_FOREACH_SAFE(node, tmp, &s->want)
			part_go_in_place(s, LIST_ENTRY(node, struct part, fsync_link));
		return;
	}
	if (s->ring_pending) {
		/* The pieces are submitted in order, and none is reaped before all are. */
		ring_submit_rest(s);
		return;
	}
	put_all(s);
	/* A moved start frees room only when it has been told. */
	if (j->payload_len ||
	    (j->start > j->usable && journal_used(j) > j->block_cnt / 2 * JOURNAL_BLOCK))
		ring_write(s);
}

void journal_on_disk(struct store *s)
{
	struct list done;

	for (unsigned i = 0; i < s->ring_pending; i++)
		if (s->ring_reqs[i].res < 0) {
			store_fail(s, (int)s->ring_reqs[i].res, "write", "journal");
			return;
		}
	s->ring_pending = 0;
	journal_done(&s->journal);
	kept_ring_written(s);
	list_init(&done);
	list_put_all(&done, &s->writing);
	PART_FOREACH(part, &done, fsync_link) {
		if (!part->deleted && part->plog->synced.next_offset <= part->target.next_offset)
			part->plog->synced = part->target;
		kept_part(s, part);
		fsync_answer(s, part);
	}
	PART_FOREACH(part, &s->raising, raise_link)
		if (part->raise == R_FORGET_WRITE)
			raise_step(s, part);
	ring_step(s);
}

bool ring_is_urgent(const struct store *s)
{
	const struct journal *j = &s->journal;

	return s->is_background_awaited || j->next_block - j->start > j->block_cnt / 4 * 3;
}

/* Whether the background may start to sync this partition. If the space is needed soon, thousands
 * of small partitions must not take turns. */
static bool may_sync(const struct store *s, const struct part *part)
{
	const bool is_small = part->dirty_bytes <= STORE_SYNC_SMALL_BYTES;

	if (ring_is_urgent(s))
		return s->syncs < (is_small ? STORE_SYNCS_SMALL : STORE_SYNCS_BACKGROUND);
	return s->syncs < (is_small ? STORE_SYNCS_BACKGROUND : 1);
}

/* Keeps room: from half of it on, what the oldest entries are about is synced in place, then the
 * checkpoint says so, then the start moves. */
void ring_step(struct store *s)
{
	const struct journal *j = &s->journal;
	bool held = false;

	if (s->ring != RING_ON || s->failed || s->ckpt_busy)
		return;
	if (!s->background && j->next_block - j->start > j->block_cnt / 2) {
		s->background = true;
		s->background_block = j->next_block;
	}
	if (!s->background)
		return;
	PART_FOREACH(part, &s->journaled, ring_link) {
		if (part->ring_first >= s->background_block)
			break;
		if (!may_sync(s, part))
			return;
		if (!part->syncing && part->plog)
			sync_begin(s, part);
		held |= part->ring_first < s->background_block;
	}
	if (held)
		return;
	s->background = s->is_background_awaited = false;
	ckpt_begin(s);
}

void ring_release(struct store *s, uint64_t block)
{
	const struct journal *j = &s->journal;

	PRE(s->ring == RING_ON && j->usable <= block && block < j->next_block);
	if (j->start > block) {
		/* An empty write records the new start. */
		if (!s->ring_pending)
			ring_write(s);
		return;
	}
	if (!s->background && !s->ckpt_busy) {
		s->background = true;
		s->background_block = j->next_block;
	}
	s->is_background_awaited = s->background;
	ring_step(s);
}

static void make_end(struct store *s, int err)
{
	if (s->make_fd >= 0) {
		int close_err = disk_close(s->disk, s->make_fd);

		err = err ? err : close_err;
	}
	s->make_fd = -1;
	free(s->zeros);
	s->zeros = NULL;
	if (!err)
		return;
	s->ring = RING_NONE;
	LOG_AT(LOG_WARN, "journal", err,
	       "cannot be created; every fsync will sync the segment files directly");
	err = disk_unlink(s->disk, "journal.new");
	if (err && err != -ENOENT)
		LOG_AT(LOG_WARN, "journal", err, "cannot remove journal.new");
}

static int make_submit(struct store *s)
{
	uint64_t len = JOURNAL_HEAD_LEN + s->ring_blocks * JOURNAL_BLOCK;

	s->make_req = (struct disk_req){
		.op = DISK_OP_WRITE_SYNC,
		.fd = s->make_fd,
		.buf = s->zeros,
		.len = (size_t)MIN(STORE_ZERO_BYTES, len - s->make_pos),
		.pos = s->make_pos,
	};
	return store_submit(s, &s->make_req, s);
}

static int make_begin(struct store *s)
{
	struct disk_space space;
	uint64_t len = JOURNAL_HEAD_LEN + s->ring_blocks * JOURNAL_BLOCK;
	int err = disk_space(s->disk, &space);

	if (!err && space.free_bytes < len + STORE_RESERVE_MIN)
		err = -ENOSPC;
	if (!err)
		err = disk_open(s->disk, "journal.new", DISK_CREATE, &s->make_fd);
	if (!err)
		err = disk_truncate(s->disk, s->make_fd, 0);
	if (err)
		return err;
	s->zeros = calloc(1, STORE_ZERO_BYTES);
	if (!s->zeros)
		return -ENOMEM;
	s->ring = RING_ZEROS;
	s->make_pos = 0;
	return make_submit(s);
}

/* Runs on a helper thread. */
static void write_first_head(struct disk *d, void *store)
{
	struct store *s = store;

	s->make_err = write_head(d, s->make_req.fd, &s->make_head);
}

/* All zeros are on disk. The new file is locked before it gets the journal's name. */
static int make_head(struct store *s)
{
	int err;

	make_end(s, 0);
	err = disk_open(s->disk, "journal.new", DISK_DIRECT, &s->make_fd);
	if (!err)
		err = disk_lock(s->disk, s->make_fd);
	if (err)
		return err;
	s->ring = RING_HEAD;
	s->make_head = (struct journal_head){ .sequence = 1, .block_cnt = s->ring_blocks };
	s->make_req = (struct disk_req){ .op = DISK_OP_CALL,
					 .fd = s->make_fd,
					 .fd2 = s->make_fd,
					 .call = write_first_head,
					 .buf = s };
	return store_submit(s, &s->make_req, s);
}

/* The file takes the journal's place. The old one's lock is kept to the end. */
static int make_swap(struct store *s)
{
	int fd = s->make_fd, err = s->make_req.res < 0 ? (int)s->make_req.res : s->make_err;

	if (!err)
		err = journal_init(&s->journal, s->make_head.seed, s->ring_blocks);
	if (!err)
		err = disk_rename(s->disk, "journal.new", "journal");
	if (err)
		return err;
	s->ring_head = s->make_head;
	s->make_fd = -1;
	s->old_lock_fd = s->lock_fd;
	s->lock_fd = fd;
	s->ring = RING_DIR;
	s->make_req = (struct disk_req){
		.op = DISK_OP_SYNC_SEGMENT,
		.fd = fd,
		.fd2 = fd,
		.dir = ".",
	};
	return store_submit(s, &s->make_req, s);
}

/* Called by the tick while the ring is wanted, and for each finished request of its making. */
void ring_make_step(struct store *s)
{
	int err = 0;

	switch (s->ring) {
	case RING_WANTED:
		err = make_begin(s);
		break;
	case RING_ZEROS:
		err = s->make_req.res < 0 ? (int)s->make_req.res : 0;
		s->make_pos += err ? 0 : s->make_req.len;
		if (err)
			break;
		if (s->make_pos < JOURNAL_HEAD_LEN + s->ring_blocks * JOURNAL_BLOCK)
			err = make_submit(s);
		else
			err = make_head(s);
		break;
	case RING_HEAD:
		err = make_swap(s);
		break;
	case RING_DIR:
		/* The name may be lost or not: that is nothing that may go on. */
		if (s->make_req.res < 0) {
			store_fail(s, (int)s->make_req.res, "fsync", "data directory");
			return;
		}
		s->ring_seed = s->journal.seed;
		s->ring = RING_MARK;
		ckpt_begin(s);
		break;
	case RING_NONE:
	case RING_MARK:
	case RING_ON:
		break;
	}
	if (err)
		make_end(s, err);
}

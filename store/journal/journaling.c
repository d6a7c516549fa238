#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* Least reserve, and by how much more must be free before writing goes on: 1/8 of the reserve. */
#define STORE_RESERVE_MIN (64U * MIB)
/* Stretches of one fsync: two files each of three segments; more go in place. */
#define STORE_STRETCH_MAX 6U
/* Bytes of the ring that are zeroed by one request. */
#define STORE_ZERO_BYTES (1024U * 1024U)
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

int ring_begin(struct journaling *j, int fd, uint64_t block_cnt, const struct journal_head *old)
{
	struct journal_head h = { .sequence = old->sequence + 1,
				  .block_cnt = block_cnt,
				  .prev_seed = old->seed };
	int err = write_head(j->store->disk, fd, &h);

	if (!err)
		err = journal_init(&j->ring, h.seed, block_cnt);
	if (!err)
		j->head = h;
	return err;
}

int ring_renew(struct journaling *j)
{
	const struct journal_head old = j->head;
	int err;

	PRE(j->state == RING_ON && !j->pending_cnt && !j->ring.payload_len);
	kept_forget(j->store);
	journal_fini(&j->ring);
	err = ring_begin(j, j->fd, old.block_cnt, &old);
	if (err)
		return err;
	PART_FOREACH(part, &j->store->parts, all) {
		list_remove(&part->ring_link);
		part->ring_first = part->ring_last = part->ring_named = NO_BLOCK;
		part->sync_block = 0;
		kept_part(j->store, part);
	}
	j->is_freeing = j->is_freeing_awaited = false;
	j->seed = j->ring.seed;
	/* Or nobody would miss it. */
	err = ckpt_write_now(&j->store->checkpoint);
	if (!err)
		kept_ring(j->store);
	return err;
}

static int put_stretch(struct journaling *j, struct part *part, const struct plog_stretch *st)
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
	int err = disk_read_full(j->store->disk, st->fd, j->scratch, st->len, st->pos);

	if (err)
		return err;
	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&j->ring, &e);
	journal_put_bytes(&j->ring, j->scratch, st->len);
	return 0;
}

static void put_point(struct journaling *j, struct part *part)
{
	struct journal_entry e = {
		.kind = JOURNAL_POINT,
		.partition = part->e.partition,
		.point = part->target,
	};

	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&j->ring, &e);
	part->ring_named = j->ring.next_block;
}

/* Of the segments that go, or are cleaned, only: entries that came after the sync are about those
 * that stay. */
static void put_forget(struct journaling *j, struct part *part)
{
	const struct plog *p = part->plog;
	int64_t stays = part->cleaning ? part->clean_base : part->raise_offset;
	struct journal_entry e = { .kind = JOURNAL_FORGET, .partition = part->e.partition };

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (p->segs[i]->base_offset <= stays)
			e.segment_base = p->segs[i]->base_offset;
	memcpy(e.topic_id, part->e.topic_id, 16);
	journal_put_entry(&j->ring, &e);
	part->ring_named = j->ring.next_block;
}

enum put_result { PUT_DONE, PUT_LATER, PUT_IN_PLACE };

/* The journal writes data twice. For a large piece, that only lowers the latency, so such pieces
 * get a small allowance of the disk's bandwidth. */
static bool takes(struct store *s, uint64_t bytes)
{
	const int64_t paid_ms = MAX(s->journal.large_paid_ms, s->mono_ms - LARGE_BURST_MS);

	if (bytes <= LARGE_BYTES)
		return true;
	if (bytes > JOURNAL_FSYNC_MAX || paid_ms > s->mono_ms)
		return false;
	s->journal.large_paid_ms = paid_ms + (int64_t)(bytes / LARGE_BYTES_PER_MS);
	return true;
}

/* Tries to put all that the partition has not stable into the write being made. */
static enum put_result put_part(struct journaling *j, struct part *part)
{
	struct plog_stretch st[STORE_STRETCH_MAX];
	struct plog *p = part->plog;
	size_t before = j->ring.payload_len, need = journal_entry_len(0);
	uint64_t bytes;
	bool unsynced_head = false;
	int cnt, err = plog_point(p, &part->target);

	if (err)
		return PUT_IN_PLACE;
	cnt = plog_stretches(p, &p->synced, st, ARRAY_CNT(st), &bytes, &unsynced_head);
	if (cnt < 0 || unsynced_head || !takes(j->store, bytes))
		return PUT_IN_PLACE;
	need += bytes + (size_t)cnt * journal_entry_len(0);
	if (need > journal_room(&j->ring, false))
		return before ? PUT_LATER : PUT_IN_PLACE;
	/* A replay must not fail on a full disk. */
	for (int i = 0; i < cnt && !err; i++)
		err = segment_allocate(st[i].seg, !st[i].is_meta, st[i].pos, st[i].pos + st[i].len)
			      ?: put_stretch(j, part, &st[i]);
	if (err) {
		journal_rewind(&j->ring, before);
		return PUT_IN_PLACE;
	}
	put_point(j, part);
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
	PRE(part->fsync == F_WANT);
	part_carry(part);
	part->fsync = F_PLACE;
	sync_begin(&s->sync, part);
}

static void part_go_by_journal(struct journaling *j, struct part *part)
{
	PRE(part->fsync == F_WANT && j->ring.payload_len);
	part_carry(part);
	part->fsync = F_WRITE;
	list_put(&j->writing, &part->fsync_link);
	if (part->ring_first == NO_BLOCK) {
		part->ring_first = j->ring.next_block;
		list_put(&j->parts, &part->ring_link);
	}
	part->ring_last = j->ring.next_block;
	kept_part(j->store, part);
}

static void put_all(struct journaling *j)
{
	PRE(!j->pending_cnt && list_is_empty(&j->writing));
	PART_FOREACH(part, &j->store->retention.raising, raise_link) {
		if (part->raise != R_FORGET || journal_room(&j->ring, true) < journal_entry_len(0))
			continue;
		put_forget(j, part);
		part->raise = R_FORGET_WRITE;
	}
	PART_FOREACH(part, &j->points, fsync_link) {
		list_remove(&part->fsync_link);
		if (journal_room(&j->ring, true) < journal_entry_len(0)) {
			/* It is stable in place; the checkpoint will say so. */
			fsync_answer(j->store, part);
			continue;
		}
		put_point(j, part);
		part->fsync = F_WRITE;
		list_put(&j->writing, &part->fsync_link);
	}
	PART_FOREACH(part, &j->want, fsync_link) {
		enum put_result r = put_part(j, part);

		if (r == PUT_LATER)
			break;
		if (r == PUT_DONE)
			part_go_by_journal(j, part);
		else
			part_go_in_place(j->store, part);
	}
}

static void ring_submit_rest(struct journaling *j)
{
	while (j->unsubmitted_cnt) {
		unsigned idx = j->pending_cnt - j->unsubmitted_cnt;
		int err = store_submit(j->store, &j->reqs[idx], j);

		if (err == -EAGAIN)
			return;
		if (err) {
			store_fail(j->store, err, "write", "journal");
			return;
		}
		j->unsubmitted_cnt--;
	}
}

static void ring_write(struct journaling *j)
{
	struct journal_piece pieces[2];
	uint64_t before = j->ring.next_block;

	PRE(j->state == RING_ON && !j->pending_cnt);
	j->pending_cnt = j->unsubmitted_cnt = journal_finish(&j->ring, pieces);
	kept_ring_write(j->store, j->ring.next_block - before);
	for (unsigned i = 0; i < j->pending_cnt; i++)
		j->reqs[i] = (struct disk_req){
			.op = DISK_OP_WRITE,
			.fd = j->fd,
			.buf = pieces[i].buf,
			.len = pieces[i].len,
			.pos = pieces[i].pos,
			.is_awaited = true,
		};
	j->store->stats.journal_writes++;
	ring_submit_rest(j);
}

unsigned ring_zero(struct journaling *j, uint64_t slot, unsigned cnt)
{
	const struct journal *ring = &j->ring;
	const size_t room = MIN(ring->mem_blocks, ring->block_cnt - slot), blocks = MIN(cnt, room);

	PRE(!j->pending_cnt && !ring->payload_len);
	j->reqs[0] = (struct disk_req){ .op = DISK_OP_WRITE,
					.fd = j->fd,
					.buf = memset(ring->mem, 0, blocks * JOURNAL_BLOCK),
					.len = blocks * JOURNAL_BLOCK,
					.pos = JOURNAL_HEAD_LEN + slot * JOURNAL_BLOCK };
	j->pending_cnt = j->unsubmitted_cnt = 1;
	ring_submit_rest(j);
	return (unsigned)blocks;
}

void journal_kick(struct journaling *j)
{
	const struct journal *ring = &j->ring;

	if (j->store->failed)
		return;
	if (j->state != RING_ON) {
		LIST_FOREACH_SAFE(node, tmp, &j->want)
			part_go_in_place(j->store, LIST_ENTRY(node, struct part, fsync_link));
		return;
	}
	if (j->pending_cnt) {
		/* The pieces are submitted in order, and none is reaped before all are. */
		ring_submit_rest(j);
		return;
	}
	put_all(j);
	/* A moved start frees room only when it has been told. */
	if (ring->payload_len || (ring->start > ring->usable &&
				  journal_used(ring) > ring->block_cnt / 2 * JOURNAL_BLOCK))
		ring_write(j);
}

bool journal_on_disk(struct journaling *j)
{
	struct list done;

	/* A piece that is not submitted yet holds the count up. */
	j->is_half_done = j->pending_cnt == 2 && !j->is_half_done;
	if (j->is_half_done)
		return false;
	PRE(j->pending_cnt && !j->unsubmitted_cnt);
	for (unsigned i = 0; i < j->pending_cnt; i++)
		if (j->reqs[i].res < 0) {
			store_fail(j->store, (int)j->reqs[i].res, "write", "journal");
			return true;
		}
	j->pending_cnt = 0;
	journal_done(&j->ring);
	kept_ring_written(j->store);
	list_init(&done);
	list_put_all(&done, &j->writing);
	PART_FOREACH(part, &done, fsync_link) {
		if (!part->deleted && part->plog->synced.next_offset <= part->target.next_offset)
			part->plog->synced = part->target;
		kept_part(j->store, part);
		fsync_answer(j->store, part);
	}
	PART_FOREACH(part, &j->store->retention.raising, raise_link)
		if (part->raise == R_FORGET_WRITE)
			raise_step(j->store, part);
	ring_step(j);
	return true;
}

bool ring_is_urgent(const struct journaling *j)
{
	const struct journal *ring = &j->ring;

	return j->is_freeing_awaited || ring->next_block - ring->start > ring->block_cnt / 4 * 3;
}

/* Whether the background may start to sync this partition. If the space is needed soon, thousands
 * of small partitions must not take turns. */
static bool may_sync(const struct journaling *j, const struct part *part)
{
	const bool is_small = part->dirty_bytes <= STORE_SYNC_SMALL_BYTES;

	if (ring_is_urgent(j))
		return j->store->sync.cnt < (is_small ? STORE_SYNCS_SMALL : STORE_SYNCS_BACKGROUND);
	return j->store->sync.cnt < (is_small ? STORE_SYNCS_BACKGROUND : 1);
}

/* Keeps room: from half of it on, what the oldest entries are about is synced in place, then the
 * checkpoint says so, then the start moves. */
void ring_step(struct journaling *j)
{
	const struct journal *ring = &j->ring;
	bool held = false;

	if (j->state != RING_ON || j->store->failed || j->store->checkpoint.is_busy)
		return;
	if (!j->is_freeing && ring->next_block - ring->start > ring->block_cnt / 2) {
		j->is_freeing = true;
		j->free_end = ring->next_block;
	}
	if (!j->is_freeing)
		return;
	PART_FOREACH(part, &j->parts, ring_link) {
		if (part->ring_first >= j->free_end)
			break;
		if (!may_sync(j, part))
			return;
		if (!part->syncing && part->plog)
			sync_begin(&j->store->sync, part);
		held |= part->ring_first < j->free_end;
	}
	if (held)
		return;
	j->is_freeing = j->is_freeing_awaited = false;
	ckpt_begin(&j->store->checkpoint);
}

uint64_t ring_needed_start(const struct journaling *j)
{
	uint64_t start = j->state == RING_ON ? j->ring.next_block : 0;

	PART_FOREACH(part, &j->parts, ring_link)
		start = MIN(start, part->ring_first);
	return start;
}

void ring_on_checkpoint(struct journaling *j, uint64_t start, uint64_t seed)
{
	if (j->state == RING_ON)
		j->ring.start = MAX(j->ring.start, start);
	/* From now on, recovery would notice the loss of the ring. */
	if (j->state == RING_MARK && seed == j->seed) {
		j->state = RING_ON;
		kept_ring(j->store);
	}
}

void ring_release(struct journaling *j, uint64_t block)
{
	const struct journal *ring = &j->ring;

	PRE(j->state == RING_ON && ring->usable <= block && block < ring->next_block);
	if (ring->start > block) {
		/* An empty write records the new start. */
		if (!j->pending_cnt)
			ring_write(j);
		return;
	}
	if (!j->is_freeing && !j->store->checkpoint.is_busy) {
		j->is_freeing = true;
		j->free_end = ring->next_block;
	}
	j->is_freeing_awaited = j->is_freeing;
	ring_step(j);
}

static void make_end(struct journaling *j, int err)
{
	if (j->creation.fd >= 0) {
		int close_err = disk_close(j->store->disk, j->creation.fd);

		err = err ? err : close_err;
	}
	j->creation.fd = -1;
	free(j->creation.zeros);
	j->creation.zeros = NULL;
	if (!err)
		return;
	j->state = RING_NONE;
	LOG_AT(LOG_WARN, "journal", err,
	       "cannot be created; every fsync will sync the segment files directly");
	err = disk_unlink(j->store->disk, "journal.new");
	if (err && err != -ENOENT)
		LOG_AT(LOG_WARN, "journal", err, "cannot remove journal.new");
}

static int make_submit(struct journaling *j)
{
	uint64_t len = JOURNAL_HEAD_LEN + j->creation.block_cnt * JOURNAL_BLOCK;

	j->creation.req = (struct disk_req){
		.op = DISK_OP_WRITE_SYNC,
		.fd = j->creation.fd,
		.buf = j->creation.zeros,
		.len = (size_t)MIN(STORE_ZERO_BYTES, len - j->creation.pos),
		.pos = j->creation.pos,
	};
	return store_submit(j->store, &j->creation.req, j);
}

static int make_begin(struct journaling *j)
{
	struct disk_space space;
	uint64_t len = JOURNAL_HEAD_LEN + j->creation.block_cnt * JOURNAL_BLOCK;
	int err = disk_space(j->store->disk, &space);

	if (!err && space.free_bytes < len + STORE_RESERVE_MIN)
		err = -ENOSPC;
	if (!err)
		err = disk_open(j->store->disk, "journal.new", DISK_CREATE, &j->creation.fd);
	if (!err)
		err = disk_truncate(j->store->disk, j->creation.fd, 0);
	if (err)
		return err;
	j->creation.zeros = calloc(1, STORE_ZERO_BYTES);
	if (!j->creation.zeros)
		return -ENOMEM;
	j->state = RING_ZEROS;
	j->creation.pos = 0;
	return make_submit(j);
}

/* Runs on a helper thread. */
static void write_first_head(struct disk *d, void *creation)
{
	struct ring_creation *c = creation;

	c->err = write_head(d, c->req.fd, &c->head);
}

/* All zeros are on disk. The new file is locked before it gets the journal's name. */
static int make_head(struct journaling *j)
{
	int err;

	make_end(j, 0);
	err = disk_open(j->store->disk, "journal.new", DISK_DIRECT, &j->creation.fd);
	if (!err)
		err = disk_lock(j->store->disk, j->creation.fd);
	if (err)
		return err;
	j->state = RING_HEAD;
	j->creation.head =
		(struct journal_head){ .sequence = 1, .block_cnt = j->creation.block_cnt };
	j->creation.req = (struct disk_req){ .op = DISK_OP_CALL,
					     .fd = j->creation.fd,
					     .fd2 = j->creation.fd,
					     .call = write_first_head,
					     .buf = &j->creation };
	return store_submit(j->store, &j->creation.req, j);
}

/* The file takes the journal's place. The old one's lock is kept to the end. */
static int make_swap(struct journaling *j)
{
	int fd = j->creation.fd,
	    err = j->creation.req.res < 0 ? (int)j->creation.req.res : j->creation.err;

	if (!err)
		err = journal_init(&j->ring, j->creation.head.seed, j->creation.block_cnt);
	if (!err)
		err = disk_rename(j->store->disk, "journal.new", "journal");
	if (err)
		return err;
	j->head = j->creation.head;
	j->creation.fd = -1;
	j->old_fd = j->fd;
	j->fd = fd;
	j->state = RING_DIR;
	j->creation.req = (struct disk_req){
		.op = DISK_OP_SYNC_SEGMENT,
		.fd = fd,
		.fd2 = fd,
		.dir = ".",
	};
	return store_submit(j->store, &j->creation.req, j);
}

void ring_make_step(struct journaling *j)
{
	int err = 0;

	switch (j->state) {
	case RING_WANTED:
		err = make_begin(j);
		break;
	case RING_ZEROS:
		err = j->creation.req.res < 0 ? (int)j->creation.req.res : 0;
		j->creation.pos += err ? 0 : j->creation.req.len;
		if (err)
			break;
		if (j->creation.pos < JOURNAL_HEAD_LEN + j->creation.block_cnt * JOURNAL_BLOCK)
			err = make_submit(j);
		else
			err = make_head(j);
		break;
	case RING_HEAD:
		err = make_swap(j);
		break;
	case RING_DIR:
		/* The name may be lost or not: that is nothing that may go on. */
		if (j->creation.req.res < 0) {
			store_fail(j->store, (int)j->creation.req.res, "fsync", "data directory");
			return;
		}
		j->seed = j->ring.seed;
		j->state = RING_MARK;
		ckpt_begin(&j->store->checkpoint);
		break;
	case RING_NONE:
	case RING_MARK:
	case RING_ON:
		break;
	}
	if (err)
		make_end(j, err);
}

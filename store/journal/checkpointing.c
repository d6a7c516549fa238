#include "lib/base/log.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* A larger buffer is freed between checkpoints. */
#define CKPT_KEPT_BYTES MIB

/* The slot as it is to be now. */
static int ckpt_encode(struct store *s, struct buf *b)
{
	struct checkpoint_head h = { .sequence = s->checkpoint.sequence + 1,
				     .incarnation = s->incarnation,
				     .marker_epoch = s->marker_epoch,
				     .ring_seed = s->journal.seed };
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
static int ckpt_make_file(const struct checkpointing *c, struct disk *d, const struct buf *b,
			  size_t len, int *ret_fd)
{
	uint8_t *file = calloc(2, len);
	int fd, err;

	if (!file)
		return -ENOMEM;
	ASSERT(b->len <= len);
	memcpy(file + ((c->sequence + 1) & 1) * len, b->data, b->len);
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
	return !s->checkpoint.growth.slot_len;
}

/* Makes a file with slots for cnt partitions. What was in the old one is written anew. */
static int ckpt_grow(struct checkpointing *c, uint32_t cnt)
{
	size_t len = checkpoint_slot_len(cnt);
	struct buf b;
	int fd, err;

	if (c->fd >= 0 && len <= c->slot_len)
		return 0;
	PRE(!c->growth.slot_len);
	/* Not into the usual buffer, which may be on its way to the old file. */
	buf_init(&b);
	err = ckpt_encode(c->store, &b);
	if (!err)
		err = ckpt_make_file(c, c->store->disk, &b, len, &fd);
	buf_fini(&b);
	if (err)
		return err;
	if (c->fd >= 0)
		err = disk_close(c->store->disk, c->fd);
	c->fd = fd;
	c->slot_len = len;
	c->sequence++;
	c->file++;
	if (!err)
		err = disk_sync_dir(c->store->disk, ".");
	/* Which of the two files has the name is not known. */
	if (err)
		store_fail(c->store, err, "fsync", "data directory");
	return err;
}

/* The slot length to grow to once the slots are two thirds full, or 0. */
static size_t growth_len(const struct checkpointing *c)
{
	size_t len = checkpoint_slot_len((c->store->part_cnt - c->store->unmade_cnt) / 2 * 3);

	return len > c->slot_len && len != c->growth.failed_len ? len : 0;
}

int ckpt_reserve(struct checkpointing *c)
{
	uint32_t cnt = c->store->part_cnt - c->store->unmade_cnt + 1;

	c->is_wanted |= growth_len(c) && !c->growth.slot_len;
	if (checkpoint_slot_len(cnt) <= c->slot_len)
		return 0;
	return store_wait(c->store, is_not_growing, NULL) ?: ckpt_grow(c, cnt);
}

static void grow_on_helper(struct disk *d, void *checkpointing)
{
	struct checkpointing *c = checkpointing;
	struct ckpt_growth *g = &c->growth;

	if (!ckpt_make_file(c, d, &c->buf, g->slot_len, &g->fd))
		g->sync_err = disk_sync_dir(d, ".");
	else
		(void)!disk_unlink(d, "checkpoint.new");
}

bool ckpt_end_growth(struct checkpointing *c)
{
	struct ckpt_growth g = c->growth;
	int err;

	if (!g.slot_len)
		return false;
	c->growth = (struct ckpt_growth){ .failed_len = g.slot_len, .fd = -1 };
	if (g.fd < 0) {
		/* As after a write to a replaced file, the checkpoint is repeated. */
		c->file++;
		return false;
	}
	err = disk_close(c->store->disk, c->fd);
	c->req.res = g.sync_err ?: err;
	c->fd = g.fd;
	c->slot_len = g.slot_len;
	return true;
}

int ckpt_write_now(struct checkpointing *c)
{
	int err = ckpt_grow(c, c->store->part_cnt - c->store->unmade_cnt);

	if (!err)
		err = ckpt_encode(c->store, &c->buf);
	if (err)
		return err;
	err = disk_write(c->store->disk, c->fd, c->buf.data, c->buf.len,
			 ((c->sequence + 1) & 1) * c->slot_len);
	if (!err)
		err = disk_fsync(c->store->disk, c->fd);
	c->sequence += !err;
	c->store->stats.checkpoints += !err;
	return err;
}

void ckpt_begin(struct checkpointing *c)
{
	int err;

	c->is_wanted = true;
	if (c->is_busy || c->store->failed)
		return;
	err = ckpt_grow(c, c->store->part_cnt - c->store->unmade_cnt);
	if (!err)
		err = ckpt_encode(c->store, &c->buf);
	/* No room to grow: the next tick tries again; nothing waits for it but room in the ring. */
	if (err) {
		c->due_ms = c->store->mono_ms + STORE_CHECKPOINT_AGE_MS;
		return;
	}
	c->ring_start = ring_needed_start(&c->store->journal);
	c->ring_seed = c->store->journal.seed;
	c->req = (struct disk_req){
		.op = DISK_OP_WRITE_SYNC,
		.fd = c->fd,
		.buf = c->buf.data,
		.len = c->buf.len,
		.pos = ((c->sequence + 1) & 1) * c->slot_len,
	};
	c->growth.slot_len = growth_len(c);
	if (c->growth.slot_len)
		c->req = (struct disk_req){
			.op = DISK_OP_CALL, .fd = -1, .call = grow_on_helper, .buf = c
		};
	err = store_submit(c->store, &c->req, c);
	if (err)
		c->growth.slot_len = 0;
	if (err == -EAGAIN)
		return;
	if (err) {
		store_fail(c->store, err, "write", "checkpoint");
		return;
	}
	c->is_wanted = false;
	c->is_busy = true;
	c->due_ms = 0;
	c->req_file = c->file;
	PART_FOREACH(part, &c->store->retention.raising, raise_link)
		if (part->raise == R_CKPT_WAIT)
			part->raise = R_CKPT;
}

void ckpt_on_disk(struct checkpointing *c)
{
	PRE(c->is_busy);
	c->is_busy = false;
	ckpt_end_growth(c);
	if (c->buf.cap > CKPT_KEPT_BYTES)
		buf_fini(&c->buf);
	if (c->req.res < 0) {
		store_fail(c->store, (int)c->req.res, "write", "checkpoint");
		return;
	}
	c->store->stats.checkpoints++;
	if (c->req_file == c->file) {
		c->sequence++;
		ring_on_checkpoint(&c->store->journal, c->ring_start, c->ring_seed);
		PART_FOREACH(part, &c->store->retention.raising, raise_link)
			if (part->raise == R_CKPT)
				raise_step(c->store, part);
	} else {
		/* It went into a file that has been replaced meanwhile: once more. */
		PART_FOREACH(part, &c->store->retention.raising, raise_link)
			if (part->raise == R_CKPT)
				part->raise = R_CKPT_WAIT;
		c->is_wanted = true;
	}
	if (c->is_wanted)
		ckpt_begin(c);
}

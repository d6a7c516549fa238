#include "store/store_impl.h"

/* A log may always have this fraction of the limit, because internal appends can exceed that. */
#define SMALL_SHARE 1024U
#define CONGESTED_BYTES (32 * MIB)
#define REPORT_MS 60000

static uint64_t total(const struct backlog *b)
{
	return b->dirty_bytes + b->submitted_bytes;
}

bool store_has_backlog(const struct store *s)
{
	return s->allocation.log || (s->config.backlog_bytes_max &&
				     total(&s->backlog) > s->config.backlog_bytes_max / 2);
}

bool store_is_backlogged(struct store *s, struct plog *p)
{
	const struct part *part = store_part_of(p);
	uint64_t own = part->dirty_bytes + part->out_bytes + part->sync_bytes;
	uint64_t max = s->config.backlog_bytes_max;

	if (!max || own + total(&s->backlog) <= max || own <= max / SMALL_SHARE)
		return false;
	/* Otherwise no write-out might start, and the wait would not end. */
	ASSERT(total(&s->backlog) > s->config.dirty_bytes_max);
	s->stats.backlog_waits += !s->backlog.has_waiters;
	s->backlog.has_waiters = true;
	if (s->mono_ms >= s->backlog.report_ms) {
		s->backlog.report_ms = s->mono_ms + REPORT_MS;
		store_tell(s, STORE_STALL, NULL, -EAGAIN,
			   "the disk is %llu MiB behind; writes to %s are delayed",
			   (unsigned long long)(total(&s->backlog) / MIB), p->dir);
	}
	return true;
}

void backlog_submit(struct backlog *b, struct part *part, uint64_t *bytes)
{
	PRE(part->dirty_bytes <= b->dirty_bytes);
	*bytes += part->dirty_bytes;
	b->submitted_bytes += part->dirty_bytes;
	b->store->disk->is_congested = b->submitted_bytes > CONGESTED_BYTES;
	b->dirty_bytes -= part->dirty_bytes;
	part->dirty_bytes = 0;
	list_remove(&part->dirty_link);
}

void backlog_complete(struct backlog *b, uint64_t *bytes)
{
	PRE(*bytes <= b->submitted_bytes);
	b->submitted_bytes -= *bytes;
	b->store->disk->is_congested = b->submitted_bytes > CONGESTED_BYTES;
	*bytes = 0;
	backlog_wake(b);
}

void backlog_wake(struct backlog *b)
{
	struct store_note *note;

	if (!b->has_waiters || store_note_new(b->store, STORE_DRAINED, 0, &note))
		return;
	b->has_waiters = false;
	list_put(&b->store->notes, &note->link);
}

void backlog_drop(struct backlog *b, struct part *part)
{
	uint64_t bytes = 0;

	backlog_submit(b, part, &bytes);
	backlog_complete(b, &bytes);
}

/* If this fails, the part's next sync writes the bytes. */
static void write_out_one(struct backlog *b, struct part *part, struct segment *seg, unsigned slot)
{
	struct disk_req *req = &b->outs[slot].req;

	*req = (struct disk_req){ .op = DISK_OP_WRITE_OUT,
				  .fd = seg ? segment_fd(seg, SEGMENT_DATA) : -EBADF };
	if (req->fd < 0 || store_submit(b->store, req, part)) {
		backlog_drop(b, part);
		return;
	}
	/* The reference also keeps the part. */
	segment_ref(seg);
	b->outs[slot].seg = seg;
	backlog_submit(b, part, &part->out_bytes);
}

void backlog_tick(struct backlog *b)
{
	for (unsigned i = 0;
	     i < STORE_WRITE_OUTS && b->dirty_bytes > b->store->config.dirty_bytes_max; i++) {
		struct part *part = LIST_ENTRY(b->dirty.next, struct part, dirty_link);
		const struct plog *p = part->plog;
		struct segment *seg = p->seg_cnt ? p->segs[p->seg_cnt - 1] : NULL;

		if (b->outs[i].seg)
			continue;
		list_move(&b->dirty, &part->dirty_link);
		/* One log must not occupy all helper threads. */
		if (part->syncing || part->out_bytes)
			continue;
		/* A write-out covers only one segment. */
		if (!b->store->config.backlog_bytes_max || !seg ||
		    seg->base_offset == part->dirty_base)
			write_out_one(b, part, seg, i);
		else if (b->store->sync.cnt < STORE_SYNCS_BACKGROUND)
			sync_begin(&b->store->sync, part);
	}
}

bool backlog_on_disk(struct backlog *b, struct disk_req *req)
{
	for (unsigned i = 0; i < STORE_WRITE_OUTS; i++) {
		if (req != &b->outs[i].req)
			continue;
		backlog_complete(b, &((struct part *)req->ctx)->out_bytes);
		segment_unref(b->outs[i].seg);
		b->outs[i].seg = NULL;
		if (req->res < 0)
			store_fail(b->store, (int)req->res, "write-out", "a segment");
		return true;
	}
	return false;
}

#include "store/log/plog_impl.h"
#include "store/store_impl.h"

/* The work of one tick, counted in visits of a closed segment. An open one may need two index
 * files. */
#define IDLE_SLICE 1024U
#define OPEN_SEGMENT_COST 32U

/* A search for descriptors ends after this many closed descriptors, or visited partitions. */
#define SEARCH_CLOSES 256U
#define SEARCH_VISITS 2048U
/* If it finds none, the loop syncs this many partitions, and every client waits. */
#define BLOCKING_SYNCS 16U
/* Helper threads then sync up to this many ahead of their time, so that the loop need not. */
#define EARLY_SYNCS 1024U

static unsigned closing_cost(const struct plog *p)
{
	unsigned cost = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		const struct segment *seg = p->segs[i];
		bool is_open = seg->index.loaded || seg->data_fd >= 0 || seg->meta_fd >= 0;

		cost += is_open && !seg->used ? OPEN_SEGMENT_COST : 1;
	}
	return cost;
}

void idle_tick(struct descriptors *ds)
{
	struct list **next = &ds->idle_next;

	if (ds->store->mono_ms < ds->idle_due_ms)
		return;
	if (!*next)
		*next = ds->store->parts.next;
	for (unsigned cost = 0; cost < IDLE_SLICE && *next != &ds->store->parts; cost++) {
		struct part *part = LIST_ENTRY(*next, struct part, all);

		*next = (*next)->next;
		if (!part->plog || part->syncing)
			continue;
		cost += closing_cost(part->plog);
		plog_close_idle(part->plog);
	}
	if (*next == &ds->store->parts)
		*next = NULL;
	ds->idle_due_ms = ds->store->mono_ms + (*next ? 1 : STORE_IDLE_MS);
}

/* Continues after the last search. Returns the number of closed descriptors. */
static unsigned search(struct store *s, uint32_t visits)
{
	struct list **next = &s->descriptors.search_next;
	unsigned cnt = 0;

	for (uint32_t i = 0; i < MIN(visits, s->part_cnt) && cnt < SEARCH_CLOSES; i++) {
		struct part *part;

		if (!*next || *next == &s->parts)
			*next = s->parts.next;
		part = LIST_ENTRY(*next, struct part, all);
		*next = (*next)->next;
		if (part->plog)
			cnt += plog_relieve(part->plog);
	}
	return cnt;
}

static int sync_blocking(struct store *s, struct plog *p)
{
	int err = 0;

	for (uint32_t i = 0; i < p->seg_cnt && !err; i++) {
		struct segment *seg = p->segs[i];

		if (seg->write_seq == seg->synced_seq)
			continue;
		/* A file that is not open was synced before it was closed. */
		if (seg->meta_fd >= 0)
			err = disk_fsync(s->disk, seg->meta_fd);
		if (!err && seg->data_fd >= 0)
			err = disk_fsync(s->disk, seg->data_fd);
		if (!err)
			segment_set_synced(seg, seg->write_seq);
	}
	return err;
}

static unsigned sync_and_close(struct store *s, struct part *part)
{
	int err;

	if (part->syncing || !part->plog || s->failed)
		return 0;
	/* Unlike a failed sync, a failed write can be repeated. */
	for (uint32_t i = 0; i < part->plog->seg_cnt; i++)
		if (segment_flush(part->plog->segs[i]))
			return 0;
	list_remove(&part->written_link);
	err = sync_blocking(s, part->plog);
	if (err)
		store_fail(s, err, "fsync", part->plog->dir);
	return err ? 0 : plog_relieve(part->plog);
}

bool store_relieve(void *ctx)
{
	struct store *s = ctx;
	unsigned cnt = search(s, SEARCH_VISITS), syncs = 0;

	if (cnt)
		return true;
	if (s->part_cnt > BLOCKING_SYNCS)
		s->descriptors.early_cnt = MIN(s->part_cnt / 4, EARLY_SYNCS);
	LIST_FOREACH_SAFE(node, tmp, &s->descriptors.written) {
		if (syncs++ >= BLOCKING_SYNCS && cnt)
			break;
		cnt += sync_and_close(s, LIST_ENTRY(node, struct part, written_link));
	}
	if (cnt || search(s, UINT32_MAX))
		return true;
	/* Pending batch metadata can be written after a log has left the list above. */
	LIST_FOREACH(node, &s->sync.unsynced) {
		cnt += sync_and_close(s, LIST_ENTRY(node, struct part, unsynced_link));
		if (cnt >= 2 * BLOCKING_SYNCS)
			break;
	}
	return cnt > 0;
}

void sync_early(struct descriptors *ds)
{
	struct list *written = &ds->written;

	while (ds->early_cnt && ds->store->sync.cnt < STORE_SYNCS_BACKGROUND &&
	       !ds->store->failed) {
		struct part *part;

		if (list_is_empty(written)) {
			ds->early_cnt = 0;
			return;
		}
		part = LIST_ENTRY(written->next, struct part, written_link);
		ds->early_cnt--;
		list_remove(&part->written_link);
		part->closes_after_sync = true;
		sync_begin(&ds->store->sync, part);
	}
}

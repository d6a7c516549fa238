#include "store/jobs/repair_schedule.h"

#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* ---- Missing files ---- */

static int add_missing(struct plog *p, int64_t base)
{
	struct segment *seg = p->seg_cnt ? p->segs[plog_seg_of_offset(p, base)] : NULL;

	if (seg && seg->base_offset == base) {
		seg->is_suspect |= !seg->damage;
		return 0;
	}
	return base >= p->start_offset && base < p->next_offset ? plog_add_placeholder(p, base) : 0;
}

void store_find_missing(struct store *s, struct plog *p)
{
	if (p->start_offset < (p->seg_cnt ? p->segs[0]->base_offset : p->next_offset))
		plog_note_missing(p, p->start_offset);
	STORE_MAY_BLOCK(s);
	/* After an error, the rest is left to the next call. */
	while (p->missing.len && !add_missing(p, (int64_t)le64_load(p->missing.data)))
		buf_consume(&p->missing, 8);
}

/* Recreates the directory if it was removed under the running broker. */
static int restore_dir(struct store *s, struct plog *p)
{
	struct disk_stat st;
	int r = disk_stat(s->disk, p->dir, &st);

	if (r != -ENOENT)
		return r;
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		p->segs[i]->is_suspect = true;
	r = disk_mkdir(s->disk, p->dir);
	if (!r)
		r = store_put_partition_id(s->disk, p->dir, p->topic_id);
	return r ? r : disk_sync_dir(s->disk, ".");
}

/* ---- Suspects ---- */

/* An active segment without records needs nothing but new files. */
static int recreate_empty(struct store *s, struct segment *seg)
{
	struct plog *p = seg->plog;
	int r;

	if (seg->refs > 1 + seg->readers)
		return -EAGAIN;
	segment_close(seg, true);
	segment_index_drop(seg);
	segment_set_synced(seg, seg->write_seq);
	segment_set_head_synced(seg);
	seg->bad_head = seg->is_packed = false;
	seg->generation = 0;
	seg->data_len = seg->data_alloc = seg->meta_alloc = seg->sections_len = 0;
	seg->saved_len = 0;
	r = segment_create(seg, p->end_pos, p->max_ts_ms, s->now_ms);
	if (r)
		return r;
	seg->is_suspect = false;
	seg->damage = 0;
	return 0;
}

static int close_active(struct store *s, struct plog *p)
{
	int r;

	if (plog_active(p)->base_offset == p->next_offset)
		return recreate_empty(s, plog_active(p));
	r = plog_finish_undo(p);
	if (!r)
		r = plog_describe(p);
	if (!r)
		r = plog_new_segment(p, 0, s->now_ms, 0);
	if (r && p->sync_failed)
		store_fail(s, r, "fsync", p->dir);
	return r;
}

static struct segment *first_suspect(const struct plog *p)
{
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (p->segs[i]->is_suspect)
			return p->segs[i];
	return NULL;
}

static void examine(struct store *s, struct plog *p)
{
	struct segment *seg;
	int r = restore_dir(s, p);

	if (!r && plog_active(p)->is_suspect)
		r = close_active(s, p);
	if (r && r != -EAGAIN)
		LOG_AT(LOG_WARN, p->dir, r, "cannot prepare the repair; retrying");
	seg = first_suspect(p);
	if (seg && seg != plog_active(p))
		scrub_soon(&s->scrub, seg);
}

/* The files are intact, so the fault may have come from the index, which is rebuilt on demand. */
static void clear_suspect(struct segment *seg)
{
	if (seg->is_suspect && !seg->was_patched) {
		segment_index_drop(seg);
		seg->index.loaded = true;
	}
	seg->is_suspect = seg->was_patched = false;
}

static bool take_lacks(struct plog *p, const struct scrub_found *found)
{
	size_t len = found->lack_cnt * sizeof(found->lacks[0]);

	free(p->lacks);
	p->lacks = malloc(len);
	if (!p->lacks)
		return false;
	memcpy(p->lacks, found->lacks, len);
	p->lack_cnt = found->lack_cnt;
	return true;
}

static bool is_rewriting(const struct store *s, const struct plog *p)
{
	return s->clean.part && s->clean.part->plog == p && s->clean.job == CLEAN_MEND;
}

void repair_on_scrubbed(const struct store *s, struct segment *seg, const struct scrub_found *found)
{
	struct plog *p = seg->plog;
	uint32_t idx = plog_seg_of_offset(p, seg->base_offset);

	/* The corruption is known, and its repair is pending or will be retried. */
	if (found->damage && seg->damage && !seg->is_suspect)
		return;
	/* The result is incomplete for the active segment, and outdated during another repair. */
	if (seg == plog_active(p) || p->lack_cnt || is_rewriting(s, p)) {
		seg->is_suspect |= found->damage > 0;
		p->is_damaged |= found->damage > 0;
		return;
	}
	/* A header that was corrupt when it was loaded is not read again. */
	seg->damage = MAX(found->damage, (uint32_t)seg->bad_head);
	if (!seg->damage) {
		seg->is_broken = seg->is_lost = false;
		clear_suspect(seg);
		return;
	}
	p->is_damaged = true;
	seg->is_suspect = false;
	/* A header is reconstructed from the end of the previous segment, which may be missing. */
	if (seg->bad_head && idx && !p->segs[idx - 1]->damage)
		p->segs[idx - 1]->is_suspect = true;
	seg->is_broken = seg->damage > found->lack_cnt || seg->was_patched ||
			 found->lacks[0] < p->start_offset || !take_lacks(p, found);
}

/* ---- Repairs in place ---- */

static int64_t last_lack(const struct plog *p)
{
	return p->lacks[p->lack_cnt - 1];
}

/* Whether the segment of p->lacks is still in the log, and has that offset. */
static bool has_lacking_segment(const struct plog *p)
{
	return last_lack(p) >= p->start_offset && last_lack(p) < p->next_offset &&
	       p->segs[plog_seg_of_offset(p, last_lack(p))]->damage;
}

void store_skip_lack(struct plog *p)
{
	int64_t offset = last_lack(p);
	struct segment *seg = p->seg_cnt ? p->segs[plog_seg_of_offset(p, offset)] : NULL;

	/* The next scrub shows whether a rewrite must do the rest. */
	if (!--p->lack_cnt && seg && seg->damage)
		seg->is_suspect = seg->was_patched = true;
}

int store_mend(struct store *s, struct plog *p, int64_t offset, const void *data, size_t len)
{
	struct copy_reader reader;
	int err;

	PRE(p->lack_cnt ? last_lack(p) == offset : s->clean.mending != NULL);
	if (!p->lack_cnt)
		return mending_put(s, s->clean.mending, data, len);
	err = s->failed ? -EIO : plog_mend(p, offset, data, len);
	/* A failed write may have changed the file too. */
	if (!s->failed && err != -ERANGE && err != -EBADMSG)
		sync_begin(&s->sync, store_part_of(p));
	/* If the batches differ, compaction has changed one of them. */
	if (!err || (err == -ERANGE && !copy_reader_init(&reader, data, len) &&
		     reader.from <= offset && reader.next > offset))
		store_skip_lack(p);
	return err;
}

/* ---- Progress ---- */

int64_t store_refetch_end(struct plog *p)
{
	return store_part_of(p)->refetch.purged_end;
}

void store_on_repair_source(struct store *s, struct plog *p, uint32_t node)
{
	if (!p->lack_cnt)
		mending_set_source(s->clean.mending, node);
}

void store_on_purged(struct store *s, struct plog *p, int64_t purged_end)
{
	if (!p->lack_cnt)
		mending_on_purged(s, s->clean.mending, purged_end);
}

void store_on_refused(struct store *s, struct plog *p)
{
	if (p->lack_cnt)
		store_skip_lack(p);
	else
		mending_refuse(s, s->clean.mending);
}

void store_skip_deleted(struct store *s, struct plog *p, int64_t start)
{
	if (p->lack_cnt)
		store_skip_lack(p);
	else
		mending_skip(s, s->clean.mending, start);
}

bool store_is_beyond_repair(const struct plog *p)
{
	bool has_lost = false;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		const struct segment *seg = p->segs[i];

		if ((seg->damage || seg->is_suspect) && !seg->is_lost)
			return false;
		has_lost |= seg->is_lost;
	}
	return has_lost && !p->missing.len;
}

static bool has_work(const struct store *s, const struct plog *p)
{
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (p->segs[i]->is_suspect || p->segs[i]->is_broken)
			return true;
	return p->missing.len || p->lack_cnt || is_rewriting(s, p);
}

bool store_repair_is_stuck(const struct store *s, const struct plog *p)
{
	return plog_damaged(p) && !has_work(s, p);
}

void store_retry_repair(struct plog *p)
{
	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		p->segs[i]->is_suspect |= p->segs[i]->damage > 0;
		p->segs[i]->was_patched = false;
	}
}

static void finish(struct plog *p)
{
	p->is_damaged = false;
	p->fault = "";
	store_part_of(p)->refetch = (struct refetch){ 0 };
	/* A compaction in progress depends on the segments that it has skipped. */
	for (uint32_t i = 0; i < p->seg_cnt && !store_part_of(p)->cleaning; i++)
		p->segs[i]->set_aside = false;
}

static int64_t advance(struct store *s, struct plog *p)
{
	struct segment *active;
	int64_t end;

	if (is_rewriting(s, p))
		return s->clean.mending ? mending_needed_offset(s->clean.mending) : -1;
	store_find_missing(s, p);
	while (p->lack_cnt && !has_lacking_segment(p))
		store_skip_lack(p);
	if (p->lack_cnt)
		return last_lack(p);
	active = plog_active(p);
	/* A truncation can make a corrupt segment the active one again. */
	if (active && active->damage)
		active->is_suspect = true;
	if (first_suspect(p))
		examine(s, p);
	else if (!s->clean.part && store_part_of(p)->raise == R_NONE && mending_find(p, &end))
		clean_begin(&s->clean, store_part_of(p), end, CLEAN_MEND);
	if (!plog_damaged(p) && !has_work(s, p))
		finish(p);
	return -1;
}

int64_t store_lacks(struct store *s, struct plog *p)
{
	if (!p->is_damaged || s->failed)
		return -1;
	STORE_MAY_BLOCK(s);
	return advance(s, p);
}

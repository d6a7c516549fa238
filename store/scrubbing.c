/*
 * Closed segments are read again (scrub.h), so that damage is known before somebody needs what it
 * has taken. They are numbered through over all open logs and read in turn, one after the other, so
 * that log.scrub.interval.ms sees each of them once. The clock says with which one a start begins:
 * so a broker that is started often comes to all of them, too.
 */
#include "base/clock.h"
#include "base/log.h"
#include "store/copy.h"
#include "store/log/plog_impl.h"
#include "store/log/scrub.h"
#include "store/store_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Between two slices: the disk is there for others. */
#define REST_MS 100

/* Of a log that may not be open. */
static uint32_t closed_cnt(const struct plog *p)
{
	return p && p->seg_cnt ? p->seg_cnt - 1 : 0;
}

static uint64_t count_closed(const struct store *s)
{
	uint64_t cnt = 0;

	LIST_FOREACH(node, &s->parts)
		cnt += closed_cnt(LIST_ENTRY(node, struct part, all)->plog);
	return cnt;
}

/* The closed segment of that number; NULL: there are not so many. */
static struct segment *find_closed(const struct store *s, uint64_t number)
{
	LIST_FOREACH(node, &s->parts) {
		const struct plog *p = LIST_ENTRY(node, struct part, all)->plog;

		if (number < closed_cnt(p))
			return p->segs[number];
		number -= closed_cnt(p);
	}
	return NULL;
}

/* The one whose turn it is; NULL: there is none. The next one has its turn at scrub.due_ms. */
static struct segment *take_next(struct store *s)
{
	int64_t interval_ms = s->config.scrub_ms;
	double part = (double)(MAX(store_steady_ms(s), 0) % interval_ms) / (double)interval_ms;
	uint64_t cnt = count_closed(s);

	if (!s->scrub.has_begun)
		s->scrub.next = (uint64_t)(part * (double)cnt);
	if (s->scrub.next >= cnt)
		s->scrub.next = 0;
	s->scrub.has_begun = cnt > 0;
	s->scrub.turn_ms = s->mono_ms + (cnt ? (int64_t)((uint64_t)interval_ms / cnt)
					     : MIN(interval_ms, STORE_SCRUB_LOOK_MS));
	s->scrub.due_ms = s->scrub.turn_ms;
	return find_closed(s, s->scrub.next++);
}

static void scrub_submit(struct store *s)
{
	int err = store_submit(s, &s->scrub.req, s);

	s->scrub.is_busy = !err;
	/* Too much is under way. */
	s->scrub.due_ms = s->mono_ms + REST_MS;
}

static void scrub_begin(struct store *s, struct segment *seg)
{
	if (scrub_new(seg, &s->scrub.scrub))
		return;
	/* Whoever only holds a segment does not keep its files from being changed. */
	segment_hold(seg);
	s->scrub.seg = seg;
	s->scrub.was_packed = seg->is_packed;
	s->scrub.req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = scrub_step, .buf = s->scrub.scrub
	};
	scrub_submit(s);
}

/* Whether the files that were read are still those of the log. */
static bool is_current(const struct store *s)
{
	const struct segment *seg = s->scrub.seg;
	const struct plog *p = seg->plog;

	return p->seg_cnt && p->segs[plog_seg_of_offset(p, seg->base_offset)] == seg &&
	       seg->is_packed == s->scrub.was_packed && !store_part_of(seg->plog)->deleted;
}

/* Of a copy the others have what this one lacks. */
static void take_lacks(struct plog *p, const struct scrub_found *found)
{
	size_t len = found->lack_cnt * sizeof(found->lacks[0]);

	free(p->lacks);
	p->lacks = len && p->watermark != INT64_MAX ? malloc(len) : NULL;
	p->lack_cnt = p->lacks ? found->lack_cnt : 0;
	if (p->lacks)
		memcpy(p->lacks, found->lacks, len);
}

/* Values alone are mended where they stand. */
static void take_damage(struct segment *seg, const struct scrub_found *found)
{
	struct plog *p = seg->plog;

	seg->damage = found->damage;
	seg->is_broken = found->damage > found->lack_cnt && p->watermark != INT64_MAX;
	p->has_broken |= seg->is_broken;
	if (found->lack_cnt && !seg->is_broken)
		take_lacks(p, found);
}

/* It has its turn next. */
static void read_again(struct store *s, struct segment *seg)
{
	segment_hold(seg);
	s->scrub.again = seg;
	s->scrub.turn_ms = 0;
	if (!s->scrub.scrub)
		s->scrub.due_ms = s->mono_ms;
}

/* Damage that somebody has met before scrubbing did is not left until then. */
static void look_at_met(struct store *s, struct plog *p)
{
	struct segment *seg = p->seg_cnt ? p->segs[plog_seg_of_offset(p, p->met_base)] : NULL;

	if (s->scrub.again)
		return;
	if (seg && seg != plog_active(p) && !seg->damage && s->config.scrub_ms)
		read_again(s, seg);
	p->met_base = -1;
}

int64_t store_lacks(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);
	int64_t end;

	if (p->met_base >= 0)
		look_at_met(s, p);
	if (p->lack_cnt)
		return p->lacks[p->lack_cnt - 1];
	if (!p->has_broken || s->failed)
		return -1;
	if (s->clean.part)
		return s->clean.part == part && s->clean.mending ? mending_lacks(s->clean.mending)
								 : -1;
	if (part->raise == R_NONE && mending_find(p, &end))
		clean_begin(s, part, end, CLEAN_MEND);
	return -1;
}

int store_mend(struct store *s, struct plog *p, int64_t offset, const void *data, size_t len)
{
	struct segment *seg = p->segs[plog_seg_of_offset(p, offset)];
	int err;

	PRE(p->lack_cnt ? p->lacks[p->lack_cnt - 1] == offset : s->clean.mending != NULL);
	if (!p->lack_cnt)
		return mending_put(s, s->clean.mending, data, len);
	err = s->failed ? -EIO : plog_mend(p, offset, data, len);
	if (err)
		return err;
	sync_begin(s, store_part_of(p));
	if (--p->lack_cnt || s->scrub.again)
		return 0;
	read_again(s, seg);
	return 0;
}

void scrub_end(struct store *s)
{
	scrub_free(s->scrub.scrub);
	segment_unhold(s->scrub.seg);
	s->scrub.scrub = NULL;
	s->scrub.seg = NULL;
	s->scrub.due_ms = MAX(s->scrub.turn_ms, s->mono_ms);
}

static void scrub_go_on(struct store *s)
{
	struct scrub_found found = scrub_found(s->scrub.scrub);

	if (!found.err && !found.is_done) {
		scrub_submit(s);
		return;
	}
	s->stats.bytes_scrubbed += found.bytes;
	if (!found.err && is_current(s)) {
		take_damage(s->scrub.seg, &found);
		scrub_tell(s->scrub.scrub, batch_cache_damage(s->cache));
	}
	scrub_end(s);
}

void scrub_tick(struct store *s)
{
	struct segment *seg;

	if (!s->config.scrub_ms || s->scrub.is_busy || s->mono_ms < s->scrub.due_ms)
		return;
	if (s->scrub.scrub) {
		scrub_go_on(s);
		return;
	}
	seg = s->scrub.again ? s->scrub.again : take_next(s);
	if (seg)
		scrub_begin(s, seg);
	segment_unhold(s->scrub.again);
	s->scrub.again = NULL;
}

int64_t scrub_deadline(const struct store *s)
{
	return s->config.scrub_ms && !s->scrub.is_busy ? s->scrub.due_ms : INT64_MAX;
}

void scrub_on_disk(struct store *s)
{
	s->scrub.is_busy = false;
}

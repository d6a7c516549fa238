/*
 * What goes: segments by retention, descriptors and memory of what nobody uses.
 */
#include "store/log/clean.h"
#include "store/log/marker.h"
#include "store/log/plog_impl.h"
#include "store/log/start_mark.h"

#include <errno.h>
#include <stdlib.h>

/* A file preallocates at most its own length. This much more is left alone: it covers large file
 * system blocks and the space that the metadata log keeps for a full disk. */
#define PREALLOCATION_SLACK (256 * KIB)

static uint64_t segment_bytes(struct segment *seg)
{
	/* Lengths that cannot be had count nothing now, and are asked for again. */
	if (segment_size(seg))
		return 0;
	return segment_data_size(seg) + seg->meta_len;
}

uint64_t plog_bytes(const struct plog *p)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		sum += segment_bytes(p->segs[i]);
	return sum;
}

uint32_t plog_damaged(const struct plog *p)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		cnt += p->segs[i]->damage > 0;
	return cnt;
}

uint64_t plog_data_bytes(const struct plog *p)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (segment_bytes(p->segs[i]))
			sum += segment_data_size(p->segs[i]);
	return sum;
}

/* A time after which nothing was appended to the segment. */
static int64_t closed_ms(const struct plog *p, uint32_t idx)
{
	const struct segment *next = idx + 1 < p->seg_cnt ? p->segs[idx + 1] : NULL;

	return next && next->loaded && !next->bad_head && !next->generation ? next->created_ms
									    : p->mtime_ms;
}

/* The time from which a segment ages. A mirrored one may have only skips, or records without
 * timestamps. As in Kafka, it then ages from its last append. */
static int newest_ms_of(struct plog *p, uint32_t idx, int64_t *ret)
{
	int r = plog_seg_max_ts(p, idx, ret);

	if (!r && *ret < 0 && p->segs[idx]->is_mirrored)
		*ret = closed_ms(p, idx);
	return r;
}

static bool is_time(int64_t created_ms)
{
	return created_ms != CLEAN_PARTLY && created_ms != CLEAN_PURGED &&
	       created_ms != CLEAN_NEVER_WHOLE;
}

/*
 * Gets the time of the segment's last append, or an upper bound from the later headers. The result
 * is -1 if repeated compaction has removed that time, because any bound would then keep rising.
 */
static int find_appended_ms(struct plog *p, uint32_t idx, int64_t *ret)
{
	*ret = p->mtime_ms;
	if (idx + 1 < p->seg_cnt && p->segs[idx]->appended_ms) {
		*ret = p->segs[idx]->appended_ms;
		return 0;
	}
	for (uint32_t i = idx; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		int r = segment_load(seg);

		if (r && r != -EIO)
			return r;
		if (r || seg->bad_head)
			continue;
		if (i == idx && seg->generation && seg->created_ms == CLEAN_PURGED) {
			*ret = -1;
			break;
		}
		/* A compacted segment has the time of its first compaction instead. */
		if (seg->generation ? is_time(seg->created_ms) : i > idx) {
			*ret = MIN(*ret, seg->created_ms);
			break;
		}
	}
	return 0;
}

/* Whether the segment was appended to within the limit. Only users can choose old timestamps. */
static int is_recent(struct plog *p, uint32_t idx, int64_t now_ms, int64_t limit_ms, bool *ret)
{
	int64_t appended_ms = -1;
	int r = p->config.is_users ? find_appended_ms(p, idx, &appended_ms) : 0;

	*ret = appended_ms >= 0 && now_ms - appended_ms <= limit_ms;
	return r;
}

bool plog_is_backdated(struct plog *p, int64_t end, int64_t max_ts_ms, int64_t now_ms,
		       int64_t limit_ms)
{
	uint32_t idx = p->seg_cnt;
	bool ret;

	while (idx && p->segs[idx - 1]->base_offset >= end)
		idx--;
	if (!idx--)
		return false;
	if (is_recent(p, idx, now_ms, limit_ms, &ret) || segment_load(p->segs[idx]) == -EAGAIN)
		return true;
	return ret && max_ts_ms < p->segs[idx]->created_ms;
}

int64_t plog_spare_backdated(struct plog *p, int64_t end, int64_t now_ms, int64_t limit_ms)
{
	for (uint32_t i = 0; limit_ms >= 0 && i < p->seg_cnt && p->segs[i]->base_offset < end;
	     i++) {
		int64_t base = p->segs[i]->base_offset, newest_ms;
		int r = newest_ms_of(p, i, &newest_ms);

		if (r == -EAGAIN ||
		    (!r && !p->segs[i]->is_mirrored && newest_ms < now_ms - limit_ms &&
		     plog_is_backdated(p, base + 1, newest_ms, now_ms, limit_ms)))
			return base;
	}
	return end;
}

bool plog_may_expire(const struct plog *p, int64_t end)
{
	const struct plog_config *c = &p->config;

	return !c->retained_from || end <= c->retained_from(c->ctx, p->topic_id, p->partition);
}

/* Whether segment idx, the oldest that stays so far, is due. left: bytes from it on. */
static int is_due(struct plog *p, uint32_t idx, int64_t now_ms, uint64_t left, bool *ret)
{
	struct segment *seg = p->segs[idx];
	uint64_t bytes = segment_bytes(seg);
	int64_t end = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;
	int64_t newest_ms;
	bool is_kept;
	int r;

	/* Where its length could not be had before, nothing is known of what would be left. */
	*ret = p->config.retention_bytes >= 0 && bytes <= left &&
	       left - bytes >= (uint64_t)p->config.retention_bytes;
	if (*ret || p->config.retention_ms < 0 || now_ms < p->config.kept_until_ms)
		return 0;
	r = newest_ms_of(p, idx, &newest_ms);
	if (!r && p->is_evicting)
		newest_ms = MIN(newest_ms, closed_ms(p, idx));
	if (!r && !p->is_evicting && newest_ms > now_ms &&
	    now_ms - closed_ms(p, idx) > p->config.retention_ms) {
		p->future_end = end;
		p->future_ts_ms = newest_ms;
	}
	/* Records of the future stay; so do all while the clock stands before the epoch. */
	if (!r)
		*ret = newest_ms < now_ms &&
		       (newest_ms < 0 || now_ms - newest_ms > p->config.retention_ms);
	if (!*ret)
		return r;
	r = is_recent(p, idx, now_ms, p->config.retention_ms, &is_kept);
	*ret = !r && !is_kept && (p->is_evicting || plog_may_expire(p, end));
	return r;
}

/* With a corrupt header, a segment's position is an estimate, which compressed batches can make too
 * high. A log start at that position would cover intact records of later segments. */
static int safe_base_pos(struct plog *p, uint32_t idx, uint64_t *ret)
{
	uint64_t pos = p->end_pos;

	do {
		int r = segment_load(p->segs[idx]);

		if (r)
			return r;
		pos = MIN(pos, p->segs[idx]->base_pos);
	} while (p->segs[idx]->bad_head && ++idx < p->seg_cnt);
	*ret = MAX(pos, p->start_pos);
	return 0;
}

int plog_retention(struct plog *p, int64_t now_ms, int64_t *ret_offset, uint64_t *ret_pos)
{
	uint64_t left;
	uint32_t idx = 0;
	bool due = false;
	bool stays = p->config.compact && !p->config.expires;
	int r = stays ? 0 : plog_describe(p);

	p->future_end = 0;
	if (r || stays)
		return r;
	/* With what was just described: no segment has more bytes than all of them. */
	left = plog_bytes(p);
	for (; idx < p->seg_cnt; idx++) {
		struct segment *seg = p->segs[idx];
		int64_t end = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;

		if (end > p->watermark ||
		    (idx + 1 == p->seg_cnt && seg->meta_len == FORMAT_HEAD_LEN && !seg->data_len))
			break;
		r = is_due(p, idx, now_ms, left, &due);
		if (r)
			return r;
		if (!due || end > p->pinned_offset)
			break;
		left -= MIN(left, segment_bytes(seg));
	}
	if (idx && idx == p->seg_cnt) {
		r = plog_roll(p, now_ms);
		if (r)
			return r;
	}
	if (!idx || p->segs[idx]->base_offset <= p->start_offset)
		return 0;
	r = safe_base_pos(p, idx, ret_pos);
	if (r)
		return r;
	*ret_offset = p->segs[idx]->base_offset;
	return 1;
}

int plog_retention_by(struct plog *p, int64_t now_ms, int64_t max_ms, int64_t max_bytes,
		      int64_t *ret_offset, uint64_t *ret_pos)
{
	struct plog_config own = p->config;
	int r;

	p->config.retention_ms = max_ms;
	p->config.retention_bytes = max_bytes;
	r = plog_retention(p, now_ms, ret_offset, ret_pos);
	p->config = own;
	return r;
}

int plog_eviction(struct plog *p, int64_t now_ms, int64_t max_ms, int64_t max_bytes,
		  int64_t *ret_offset, uint64_t *ret_pos)
{
	struct segment *active = plog_active(p);
	int r = active && max_ms >= 0 ? segment_load(active) : 0;

	/* A trickle of records would otherwise keep the oldest ones until the segment is full. */
	if (!r && active && max_ms >= 0 && active->created_ms < now_ms - max_ms)
		r = plog_roll(p, now_ms);
	/* On a full disk the roll fails, and eviction is what frees space. */
	if (r == -EAGAIN)
		return r;
	p->is_evicting = true;
	r = plog_retention_by(p, now_ms, max_ms, max_bytes, ret_offset, ret_pos);
	p->is_evicting = false;
	return r;
}

int64_t plog_oldest_ms(struct plog *p, bool evicts)
{
	int64_t ms;

	if (!p->seg_cnt || p->start_offset == p->next_offset)
		return INT64_MAX;
	if (newest_ms_of(p, 0, &ms))
		ms = p->max_ts_ms;
	return evicts ? MIN(ms, closed_ms(p, 0)) : ms;
}

/* Takes the oldest segment out. Whoever refers to it keeps its open descriptors. */
static int drop_first(struct plog *p, uint64_t end_pos)
{
	struct segment *seg = p->segs[0];
	int r = 0;

	memmove(p->segs, p->segs + 1, --p->seg_cnt * sizeof(struct segment *));
	seg->gone_end_pos = end_pos;
	if (seg->refs > 1) {
		/* What cannot be opened now cannot be read later: that is the reader's error. */
		if (segment_load(seg) || segment_fd(seg, SEGMENT_META) < 0 ||
		    segment_fd(seg, SEGMENT_DATA) < 0)
			seg->bad_head = true;
		list_put(&p->gone, &seg->gone_link);
	}
	r = segment_unlink(seg);
	if (!r)
		r = marker_remove(seg);
	segment_unref(seg);
	return r;
}

int plog_raise_start(struct plog *p, int64_t offset, uint64_t pos)
{
	int r = 0;

	PRE(offset >= p->start_offset && offset <= p->next_offset);
	PRE(pos >= p->start_pos && pos <= p->end_pos);
	p->start_offset = offset;
	p->start_pos = pos;
	plog_keys_wake(p);
	while (p->seg_cnt > 1 && p->segs[1]->base_offset <= offset) {
		uint64_t end_pos = pos;
		int r2;

		/* Only a reader that holds the segment needs its end. */
		if (p->segs[0]->refs > 1 && !segment_load(p->segs[1]))
			end_pos = p->segs[1]->base_pos;
		r2 = drop_first(p, end_pos);
		r = r ? r : r2;
	}
	p->has_strays |= r != 0;
	start_mark_update(p);
	return r;
}

int plog_flush_indexes(struct plog *p)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < p->seg_cnt; i++)
		r = segment_index_flush(p->segs[i]);
	return r;
}

/* One read rebuilds such an index, so it is not worth two new files. */
static bool has_tiny_index(const struct segment *seg)
{
	return seg->index.cnt == 1 && seg->meta_len <= 4096 && !seg->has_index_file;
}

unsigned plog_close_idle(struct plog *p)
{
	unsigned cnt = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		int open = (seg->meta_fd >= 0) + (seg->data_fd >= 0);

		if (seg->used || seg->refs > 1) {
			seg->used = false;
			continue;
		}
		if (p->undo_owed && seg == plog_active(p))
			continue;
		if (seg->index.loaded && (has_tiny_index(seg) || !segment_index_flush(seg)))
			segment_index_drop(seg);
		free(seg->pack);
		seg->pack = NULL;
		segment_close(seg, false);
		cnt += (unsigned)(open - (seg->meta_fd >= 0) - (seg->data_fd >= 0));
	}
	plog_keys_close(p);
	if (p->has_strays)
		p->has_strays = plog_remove_strays(p) != 0;
	if (!plog_owes(p)) {
		hash_run_free(p->debt_hash);
		p->debt_hash = NULL;
	}
	if (cnt && p->cache_owned)
		batch_cache_trim(p->cache);
	return cnt;
}

unsigned plog_relieve(struct plog *p)
{
	unsigned cnt = plog_keys_close(p);

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		int open = (seg->meta_fd >= 0) + (seg->data_fd >= 0);

		if (!open || seg->refs - seg->readers > 1 || segment_is_in_hand(seg) ||
		    (p->undo_owed && seg == plog_active(p)))
			continue;
		segment_close(seg, false);
		cnt += (unsigned)(open - (seg->meta_fd >= 0) - (seg->data_fd >= 0));
	}
	return cnt;
}

static int trim_file(struct segment *seg, enum segment_file file, bool is_forced)
{
	struct disk *d = seg->plog->disk;
	char path[SEGMENT_PATH_MAX];
	struct disk_stat st;
	int fd, r, close_err;

	segment_path(seg, file, path);
	r = disk_stat(d, path, &st);
	if (r || (!is_forced && st.blocks * 512 <= 2 * st.size + PREALLOCATION_SLACK))
		return r;
	r = disk_open(d, path, 0, &fd);
	if (r)
		return r;
	/* The length stays the same, so no record changes and nothing needs a sync. */
	r = disk_truncate(d, fd, st.size);
	close_err = disk_close(d, fd);
	return r ? r : close_err;
}

static void trim_active(struct plog *p, bool is_forced)
{
	struct segment *seg = plog_active(p);

	if (!seg)
		return;
	seg->meta_alloc = seg->data_alloc = 0;
	if (!trim_file(seg, SEGMENT_META, is_forced))
		(void)trim_file(seg, SEGMENT_DATA, is_forced);
}

void plog_trim_preallocation(struct plog *p)
{
	trim_active(p, false);
}

void plog_release_room(struct plog *p)
{
	trim_active(p, true);
}

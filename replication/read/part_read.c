/*
 * Reads a partition: maps offsets and positions, and gets bytes and batches. A call goes to another
 * broker, to the local log, or to the bucket if the records are *cold*: before the local log start.
 * If the bucket has only a gap from there on, the call continues in the local log.
 */
#include "replication/keys/part_erase.h"
#include "replication/keys/part_key_log.h"
#include "replication/read/part_bytes.h"
#include "replication/read/part_cursor.h"
#include "replication/replica/part_replica.h"
#include "replication/tier/part_tier.h"
#include "replication/tier/part_tier_log.h"
#include "store/jobs/erase.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#include <errno.h>

/* A partition exposes only committed records, up to this offset and position. */
static int64_t end_of(const struct be_partition *p)
{
	if (p->replica)
		return p->replica->visible;
	return p->is_hidden || p->shows_synced ? p->view.end : INT64_MAX;
}

static uint64_t end_pos_of(const struct be_partition *p)
{
	if (p->replica)
		return p->replica->visible_pos;
	return p->is_hidden || p->shows_synced ? p->view.end_pos : UINT64_MAX;
}

/* A search that has passed this many blocks reports its progress instead of a miss. */
#define SEARCH_STEPS_MAX 4U
/* part_back() reads the records to find the hidden ones. Beyond this number, it counts them too. */
#define BACK_EXACT_MAX 65536

/* The reader, if the partition is tiered and read on this broker. */
static struct tier_reader *reader_of(struct be_partition *p)
{
	if (!p->tier || p->remote)
		return NULL;
	p->tier->has_fault = false;
	return &p->tier->reader;
}

/* The local log may still have records that were deleted from a tiered partition. */
static bool is_deleted(struct be_partition *p, int64_t offset)
{
	return reader_of(p) && offset < part_view(p)->start;
}

static bool is_cold(struct be_partition *p, int64_t offset)
{
	return reader_of(p) && offset < p->log->start_offset && offset >= part_view(p)->start;
}

static bool is_cold_pos(struct be_partition *p, uint64_t pos)
{
	return reader_of(p) && pos < p->log->start_pos && pos >= part_view(p)->start_pos;
}

/* Whether the local log is known to be a part of the log that the remote view describes. */
static bool shares_records(const struct be_partition *p)
{
	return p->log && part_matched_epoch(p) >= part_remote_epoch(p);
}

/* A lagging replica is read remotely, except for the committed records that both logs have. */
static bool is_remote_offset(struct be_partition *p, int64_t offset)
{
	return p->remote &&
	       (!shares_records(p) || offset < MAX(p->log->start_offset, part_view(p)->start) ||
		offset >= MIN(end_of(p), part_view(p)->end));
}

static bool is_remote_pos(struct be_partition *p, uint64_t pos)
{
	return p->remote &&
	       (!shares_records(p) || pos < MAX(p->log->start_pos, part_view(p)->start_pos) ||
		pos >= MIN(end_pos_of(p), part_view(p)->end_pos));
}

/* A remote read with a single result. */
static int query_remote(struct read_ctx *rc, struct be_partition *p, enum query_kind what,
			int64_t a, int64_t b, int64_t *ret)
{
	int64_t v[5] = { a, b }, results[3] = { 0 };
	int r = part_remote_query(rc, p, what, v, results);

	if (!r)
		*ret = results[0];
	return r;
}

enum read_verdict part_pos_of(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			      uint64_t *ret_pos)
{
	/* The local log also knows where its last record ends. */
	if (is_remote_offset(p, offset) && is_remote_offset(p, offset - 1))
		return query_remote(rc, p, QUERY_POS_OF, offset, 0, (int64_t *)ret_pos);
	if (is_deleted(p, offset))
		return PART_DELETED;
	if (is_cold(p, offset)) {
		int r = READ_BUCKET(rc, p, tier_read_pos_of(reader_of(p), offset, ret_pos));

		if (r != PART_AT_END)
			return r;
		offset = p->log->start_offset;
	}
	if (reader_of(p) && offset == part_view(p)->end) {
		*ret_pos = part_view(p)->end_pos;
		return 0;
	}
	return offset > end_of(p) ? PART_AT_END
				  : READ_STORE(rc, p, plog_offset_to_pos(p->log, offset, ret_pos));
}

enum read_verdict part_offset_at(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
				 int64_t *ret_offset)
{
	int r;

	if (is_remote_pos(p, pos))
		return query_remote(rc, p, QUERY_OFFSET_AT, (int64_t)pos, 0, ret_offset);
	if (reader_of(p) && pos < part_view(p)->start_pos)
		return PART_DELETED;
	if (is_cold_pos(p, pos)) {
		r = READ_BUCKET(rc, p, tier_read_offset_at(reader_of(p), pos, ret_offset));
		if (r != PART_AT_END)
			return r;
		pos = p->log->start_pos;
	}
	r = READ_STORE(rc, p, plog_pos_to_offset(p->log, pos, ret_offset));
	/* The skips at the end of the view have its position, and may not be committed. */
	if (!r)
		*ret_offset = MIN(*ret_offset, end_of(p));
	return r;
}

/* Searches the cold records from *off on. PART_AT_END: the search continues in the local log. */
static int find_cold_time(struct read_ctx *rc, struct be_partition *p, const struct time_span *t,
			  bool inside, int64_t stop, int64_t *off)
{
	if (is_deleted(p, *off))
		*off = part_view(p)->start;
	if (!is_cold(p, *off))
		return PART_AT_END;
	return READ_BUCKET(
		rc, p,
		tier_read_find_time(reader_of(p), t, inside, MIN(stop, p->log->start_offset), off));
}

enum read_verdict part_offset_of_time(struct read_ctx *rc, struct be_partition *p, int64_t ts_ms,
				      int64_t *ret_offset)
{
	const struct time_span t = { ts_ms, INT64_MAX };
	int64_t off = 0;
	int r;

	if (p->remote)
		return query_remote(rc, p, QUERY_OFFSET_OF_TIME, ts_ms, 0, ret_offset);
	r = find_cold_time(rc, p, &t, true, INT64_MAX, &off);
	if (r == PART_AT_END)
		r = READ_STORE(rc, p, plog_time_to_offset(p->log, ts_ms, &off));
	if (!r && is_deleted(p, off))
		r = READ_STORE(rc, p,
			       plog_find_time(p->log, &t, true, part_view(p)->start,
					      part_view(p)->end, UINT64_MAX, &off));
	if (!r)
		*ret_offset = MIN(off, end_of(p));
	return r;
}

enum read_verdict part_find_time(struct read_ctx *rc, struct be_partition *p,
				 const struct time_span *t, bool inside, int64_t off, int64_t stop,
				 uint64_t work_max, int64_t *ret_off)
{
	int64_t v[5] = { t->from_ms, t->to_ms, inside, off, stop }, results[3] = { 0 };
	int r;

	if (p->remote) {
		r = part_remote_query(rc, p, QUERY_FIND_TIME, v, results);
		if (!r || r == PART_UNFINISHED)
			*ret_off = results[0];
		return r;
	}
	if (p->tier) {
		unsigned step_cnt = p->tier->reader.step_cnt;

		r = find_cold_time(rc, p, t, inside, stop, &off);
		if (r == PART_MISSED && p->tier->reader.step_cnt - step_cnt > SEARCH_STEPS_MAX)
			r = PART_UNFINISHED;
		if (!r || r == PART_UNFINISHED)
			*ret_off = off;
		if (r != PART_AT_END)
			return r;
		off = is_cold(p, v[3]) || is_deleted(p, v[3]) ? part_local_start(p) : off;
		work_max -= MIN(work_max, tier_cache_work(p->topic->all->cache));
	}
	return READ_STORE(rc, p, plog_find_time(p->log, t, inside, off, stop, work_max, ret_off));
}

static int cut_locally(struct read_ctx *rc, struct be_partition *p, uint64_t from, int64_t from_off,
		       uint64_t to, struct batch_cut *ret)
{
	int r = READ_STORE(rc, p, plog_cut(p->log, from, from_off, to, ret));

	/* A consumer must not commit past skips that a failover can still replace with records. */
	if (!r)
		ret->off = MIN(ret->off, end_of(p));
	return r;
}

enum read_verdict part_cut(struct read_ctx *rc, struct be_partition *p, uint64_t from,
			   int64_t from_off, uint64_t to, struct batch_cut *ret)
{
	int64_t v[5] = { (int64_t)from, from_off, (int64_t)to }, results[3] = { 0 };
	int r;

	if (p->remote) {
		r = part_remote_query(rc, p, QUERY_CUT, v, results);
		if (!r)
			*ret = (struct batch_cut){ (uint64_t)results[0], results[1], results[2] };
		return r;
	}
	if (!reader_of(p) || from >= p->log->start_pos)
		return cut_locally(rc, p, from, from_off, to, ret);
	if (to > p->log->start_pos)
		return cut_locally(rc, p, p->log->start_pos, p->log->start_offset, to, ret);
	r = to < p->log->start_pos
		    ? READ_BUCKET(rc, p, tier_read_cut(reader_of(p), from, from_off, to, ret))
		    : PART_AT_END;
	if (r != PART_AT_END)
		return r;
	*ret = (struct batch_cut){ .pos = to, .off = p->log->start_offset };
	return 0;
}

int64_t part_local_start(struct be_partition *p)
{
	return MAX(part_view(p)->start, p->log ? p->log->start_offset : 0);
}

/* The local start of another broker is not known, but it has all records that are not uploaded. */
int64_t part_cold_end(struct be_partition *p)
{
	if (!part_uploaded(p))
		return 0;
	return p->remote || !p->is_open ? part_uploaded(p)->end : part_local_start(p);
}

enum read_verdict part_record(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			      struct part_record *ret)
{
	const struct batch *b;
	struct tier_record t;
	int r;

	/* Unlike a batch, this result stays cached while a request looks up many of them. */
	if (is_cold(p, offset)) {
		r = READ_BUCKET(rc, p, tier_read_record(reader_of(p), offset, &t));
		if (!r)
			*ret = (struct part_record){ t.offset, t.timestamp_ms, t.leader_epoch };
		if (r != PART_AT_END)
			return r;
		offset = p->log->start_offset;
	}
	r = offset < part_view(p)->end ? part_batch(rc, p, offset, &b) : PART_AT_END;
	if (r)
		return r;
	offset = MAX(offset, b->head.base_offset);
	*ret = (struct part_record){ offset, b->recs[offset - b->head.base_offset].timestamp_ms,
				     b->head.leader_epoch };
	return 0;
}

static int take_epochs(void *ret, const struct batch_head *h)
{
	*(struct batch_epochs *)ret = batch_epochs_of(h);
	return 1;
}

enum read_verdict part_epochs(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			      struct batch_epochs *ret)
{
	int r;

	if (p->remote)
		return part_remote_epochs(rc, p, offset, ret);
	if (offset < part_view(p)->start)
		return PART_DELETED;
	if (is_cold(p, offset)) {
		r = READ_BUCKET(rc, p, tier_read_epochs(reader_of(p), offset, ret));
		if (r != PART_AT_END)
			return r;
		offset = p->log->start_offset;
	}
	r = offset < part_view(p)->end
		    ? READ_STORE(rc, p, plog_walk_heads(p->log, offset, take_epochs, ret))
		    : 0;
	if (r < 0)
		return r;
	return r && ret->start < part_view(p)->end ? 0 : PART_AT_END;
}

static int epoch_before(struct read_ctx *rc, struct be_partition *p, int64_t offset, int32_t *ret)
{
	struct batch_epochs rec = { .leader_epoch = -1 };
	int r = 0;

	if (!is_cold(p, offset - 1))
		return READ_STORE(rc, p, plog_epoch_before(p->log, offset, ret));
	if (offset == part_uploaded(p)->end)
		rec.leader_epoch = part_uploaded(p)->last_epoch;
	else
		r = part_epochs(rc, p, offset - 1, &rec);
	if (r && r != PART_AT_END)
		return r;
	*ret = rec.leader_epoch;
	return 0;
}

enum read_verdict part_epoch_end(struct read_ctx *rc, struct be_partition *p, int32_t epoch,
				 int32_t *ret_epoch, int64_t *ret_end)
{
	int r = p->remote ? PART_AT_END
			  : READ_STORE(rc, p, plog_epoch_end(p->log, epoch, ret_epoch, ret_end));

	if (r || *ret_end > p->log->start_offset || !is_cold(p, p->log->start_offset - 1))
		return r;
	r = READ_BUCKET(rc, p, tier_read_epoch_end(reader_of(p), epoch, ret_epoch, ret_end));
	if (r == PART_AT_END)
		*ret_epoch = part_uploaded(p)->last_epoch;
	return r == PART_AT_END ? 0 : r;
}

enum read_verdict part_epoch_before(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				    int32_t *ret)
{
	return p->replica && !p->remote ? epoch_before(rc, p, offset, ret) : PART_AT_END;
}

enum read_verdict part_find_lost(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				 int32_t epoch, int64_t *ret_from)
{
	int32_t found;
	int r = p->replica && !p->remote
			? epoch_before(rc, p, MIN(offset, p->log->next_offset), &found)
			: PART_AT_END;

	if (r || found > epoch)
		return r ? r : part_epoch_end(rc, p, epoch, &found, ret_from);
	*ret_from = INT64_MAX;
	return 0;
}

uint64_t parts_source_changes(const struct parts *all)
{
	return all->source_changes;
}

enum read_verdict part_remote_kept(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				   int32_t epoch, int64_t *ret)
{
	int64_t from = MIN(offset, part_remote_view(p)->end), off = from;
	struct batch_epochs b;

	*ret = offset;
	if (part_remote_epoch(p) <= epoch)
		return 0;
	while (off > part_remote_view(p)->start) {
		int r = part_remote_epochs(rc, p, off - 1, &b);

		if (r)
			return r;
		/* Stop at an old epoch, or if compaction has removed the record. */
		if (b.leader_epoch <= epoch || b.start >= off)
			break;
		off = b.start;
	}
	if (off < from)
		*ret = off;
	/* The view may end before the leader's log does. */
	return off < from || from == offset ? 0 : PART_AT_END;
}

uint64_t part_work(const struct be_partition *p)
{
	return (p->remote ? part_remote_work(p) : 0) + (p->log ? plog_work(p->log) : 0) +
	       (p->tier && !p->remote ? tier_cache_work(p->topic->all->cache) : 0);
}

int64_t part_rewrite_cnt(const struct be_partition *p)
{
	if (p->remote || !p->log)
		return -1;
	return (int64_t)p->log->rewrite_cnt + p->topic->erasure.change_cnt +
	       (p->tier ? part_uploaded(p)->rewrite_cnt : 0);
}

static int back_in_both_tiers(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			      int64_t n, typeof(plog_back) *back_locally, int64_t *ret_offset,
			      int64_t *ret_cnt)
{
	int64_t start = part_local_start(p), at = offset, cnt = 0, left;
	int64_t cold = MIN(offset, start), log_start = p->log->start_offset;
	int r = 0;

	/* The count must stop at deleted records that the log still has. */
	p->log->start_offset = start;
	if (offset > start)
		r = READ_STORE(rc, p, back_locally(p->log, offset, n, &at, &cnt));
	p->log->start_offset = log_start;
	left = n - cnt;
	if (!r && left > 0 && is_cold(p, cold - 1))
		r = READ_BUCKET(rc, p, tier_read_back(reader_of(p), &cold, &left));
	if (r)
		return r;
	*ret_offset = left < n - cnt ? cold : MAX(at, part_view(p)->start);
	*ret_cnt = n - left;
	return 0;
}

/* The bucket's manifests do not tell skips from gaps, so its skips never count. */
static int back(struct read_ctx *rc, struct be_partition *p, int64_t offset, int64_t n,
		bool counts_skips, int64_t *ret_offset, int64_t *ret_cnt)
{
	typeof(plog_back) *back_locally = counts_skips ? plog_back_offsets : plog_back;
	int64_t v[5] = { offset, n, counts_skips }, results[3] = { 0 };
	int r;

	if (p->remote) {
		r = part_remote_query(rc, p, QUERY_BACK, v, results);
		if (!r) {
			*ret_offset = results[0];
			*ret_cnt = results[1];
		}
		return r;
	}
	if (p->tier)
		return back_in_both_tiers(rc, p, offset, n, back_locally, ret_offset, ret_cnt);
	return READ_STORE(rc, p, back_locally(p->log, offset, n, ret_offset, ret_cnt));
}

enum read_verdict part_back(struct read_ctx *rc, struct be_partition *p, int64_t offset, int64_t n,
			    int64_t *ret_offset, int64_t *ret_cnt)
{
	const bool filters = !p->remote && part_hidden_end(p) && n <= BACK_EXACT_MAX;
	int64_t cnt, hidden_cnt = 0;
	int r;

	*ret_cnt = 0;
	do {
		r = back(rc, p, offset, n - *ret_cnt, false, ret_offset, &cnt);
		if (!r && filters)
			r = part_count_hidden(rc, p, *ret_offset, offset, &hidden_cnt);
		if (r)
			return r;
		*ret_cnt += cnt - hidden_cnt;
		offset = *ret_offset;
	} while (hidden_cnt);
	return 0;
}

enum read_verdict part_back_offsets(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				    int64_t n, int64_t *ret_offset, int64_t *ret_cnt)
{
	return back(rc, p, offset, n, true, ret_offset, ret_cnt);
}

/* Whether the last committed offset is in the active segment, and that has neither gaps nor skips.
 */
static bool ends_with_record(struct be_partition *p)
{
	const struct plog *log = p->log;
	const struct segment *active = log->seg_cnt ? log->segs[log->seg_cnt - 1] : NULL;

	return active && active->base_offset < part_view(p)->end && !active->is_mirrored;
}

static bool is_drained(struct be_partition *p, int64_t offset, bool may_block)
{
	struct read_ctx *rc = &(struct read_ctx){ .may_block = may_block };
	int64_t end = part_view(p)->end, last, cnt;
	int r;

	if (ends_with_record(p))
		return offset >= end;
	r = READ_STORE(rc, p, plog_back(p->log, end, 1, &last, &cnt));
	/* The lag must not cause a request, so cold records count as present. */
	return !r && (cnt ? last < offset : !is_cold(p, offset));
}

bool part_is_drained(struct be_partition *p, int64_t offset)
{
	PRE(p->is_open && !p->remote);
	return is_drained(p, offset, true);
}

bool part_has_only_skips(struct be_partition *p, int64_t offset)
{
	const struct plog *log = p->is_open && !p->remote ? p->log : NULL;
	const struct segment *active = log && log->seg_cnt ? log->segs[log->seg_cnt - 1] : NULL;

	return active && (active->is_mirrored || active->source_mark) &&
	       offset >= part_view(p)->start && is_drained(p, offset, false);
}

bool part_has_whole_history(struct be_partition *p)
{
	return p->is_open && !part_view(p)->start_pos;
}

static void take_extent(const struct plog_extent *e, struct part_bytes *ret)
{
	*ret = (struct part_bytes){ .seg = e->seg,
				    .file = e->seg->seed,
				    .os_fd = e->fd < 0 ? -1 : disk_os_fd(e->seg->plog->disk, e->fd),
				    .fd = e->fd,
				    .file_pos = e->file_pos,
				    .len = e->len };
}

/* For a position before the local log start or the view's start. */
static int tiered_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos, size_t max_len,
			struct part_bytes *ret, uint64_t *ret_next)
{
	struct tier_reader *reader = reader_of(p);
	struct plog_extent e;
	const uint8_t *mem;
	size_t len;
	int r;

	/* A reader may still hold the evicted segment. */
	if (pos < p->log->start_pos &&
	    !READ_STORE(rc, p, plog_extent(p->log, pos, max_len, &e, ret_next))) {
		take_extent(&e, ret);
		return 0;
	}
	*ret_next = part_view(p)->start_pos;
	if (pos < *ret_next)
		return PART_DELETED;
	*ret_next = p->log->start_pos;
	r = READ_BUCKET(rc, p, tier_read_bytes(reader, pos, max_len, &mem, &len, ret_next));
	if (!r)
		*ret = (struct part_bytes){ .mem = mem,
					    .file = ~reader->serial,
					    .os_fd = -1,
					    .fd = -1,
					    .file_pos = pos,
					    .len = (size_t)MIN(len, p->log->start_pos - pos) };
	return r == PART_AT_END ? PART_HOLE : r;
}

enum read_verdict part_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
			     size_t max_len, struct part_bytes *ret, uint64_t *ret_next)
{
	uint64_t end = end_pos_of(p);
	struct plog_extent e;
	int r = part_check_erasures(p);

	if (r || is_remote_pos(p, pos))
		return r ?: part_remote_bytes(rc, p, pos, max_len, ret, ret_next);
	if (p->erasures)
		store_withdraw_segments(p->log);
	if (part_hidden_end(p) && pos >= part_view(p)->start_pos && pos < part_view(p)->end_pos)
		r = part_visible_bytes(rc, p, pos, &max_len, ret_next);
	if (r)
		return r;
	if (p->remote)
		end = MIN(end, part_view(p)->end_pos);
	if (reader_of(p) && pos < MAX(p->log->start_pos, part_view(p)->start_pos))
		return tiered_bytes(rc, p, pos, max_len, ret, ret_next);
	if (pos >= end)
		return PART_AT_END;
	r = READ_STORE(rc, p,
		       plog_extent(p->log, pos, (size_t)MIN(max_len, end - pos), &e, ret_next));
	if (!r)
		take_extent(&e, ret);
	return r;
}

enum read_verdict part_held_bytes(struct read_ctx *rc, struct segment *seg, uint64_t pos,
				  size_t max_len, struct part_bytes *ret)
{
	const struct be_partition *p = seg->plog->owner;
	struct plog_extent e;
	int r = p->erasures ? PART_HOLE
			    : READ_STORE(rc, p, plog_extent_held(seg, pos, max_len, &e));

	if (!r)
		take_extent(&e, ret);
	return r;
}

enum read_verdict part_copy(struct read_ctx *rc, const struct part_bytes *b, void *buf)
{
	struct plog_extent e = {
		.seg = b->seg, .fd = b->fd, .file_pos = b->file_pos, .len = b->len
	};

	if (b->mem) {
		memcpy(buf, b->mem, b->len);
		return 0;
	}
	return READ_STORE(rc, (struct be_partition *)b->seg->plog->owner,
			  plog_extent_read(b->seg->plog, &e, buf));
}

bool part_is_warm(struct read_ctx *rc, struct parts *all, const struct part_bytes *b)
{
	/* Bytes without a file descriptor are copied, and part_copy() detects a miss itself. */
	if (b->mem || b->fd < 0 || disk_is_warm(all->disk, b->fd, b->file_pos, b->len))
		return true;
	rc->miss = MISS_DISK;
	all->disk->cold.fd = b->fd;
	all->disk->cold.pos = b->file_pos;
	all->disk->cold.len = b->len;
	return false;
}

void part_hold(struct segment *seg)
{
	if (seg)
		segment_hold(seg);
}

void part_unhold(struct segment *seg)
{
	segment_unhold(seg);
}

static int seek_stored_data(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
			    uint64_t *ret_pos)
{
	int r;

	if (p->tier)
		pos = MAX(pos, part_view(p)->start_pos);
	r = is_cold_pos(p, pos)
		    ? READ_BUCKET(rc, p, tier_read_seek_data(reader_of(p), pos, ret_pos))
		    : PART_AT_END;
	if (r != PART_AT_END)
		return r;
	r = pos < end_pos_of(p) ? READ_STORE(rc, p, plog_seek_data(p->log, pos, ret_pos))
				: PART_HOLE;
	return !r && *ret_pos >= end_pos_of(p) ? PART_HOLE : r;
}

enum read_verdict part_seek_data(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
				 uint64_t *ret_pos)
{
	size_t len = 1;
	int r;

	if (p->remote)
		return query_remote(rc, p, QUERY_SEEK_DATA, (int64_t)pos, 0, (int64_t *)ret_pos);
	r = seek_stored_data(rc, p, pos, ret_pos);
	if (r || !part_hidden_end(p))
		return r;
	r = part_visible_bytes(rc, p, *ret_pos, &len, ret_pos);
	return r == PART_HOLE && *ret_pos < part_view(p)->end_pos ? 0 : r;
}

static int get_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
		     typeof(plog_batch) *get_local, const struct batch **ret)
{
	const struct batch *b;
	int r;

	if (is_remote_offset(p, offset))
		return part_remote_batch(rc, p, offset, ret);
	if (is_deleted(p, offset))
		return PART_DELETED;
	if (is_cold(p, offset)) {
		r = READ_BUCKET(rc, p, tier_read_batch(reader_of(p), offset, ret));
		if (r != PART_AT_END)
			return r;
		offset = p->log->start_offset;
	}
	r = offset < end_of(p) ? READ_STORE(rc, p, get_local(p->log, offset, &b)) : PART_AT_END;
	/* After a gap left by compaction, the next batch may be uncommitted. */
	if (!r && b->head.base_offset >= end_of(p))
		r = PART_AT_END;
	if (p->remote && r && r != PART_MISSED)
		return part_remote_batch(rc, p, offset, ret);
	if (!r)
		*ret = b;
	return r;
}

enum read_verdict part_batch_unfiltered(struct read_ctx *rc, struct be_partition *p, int64_t offset,
					const struct batch **ret)
{
	return get_batch(rc, p, offset, plog_batch, ret);
}

static int get_visible(struct read_ctx *rc, struct be_partition *p, int64_t offset,
		       typeof(plog_batch) *get_local, const struct batch **ret)
{
	const int r = part_check_erasures(p);

	if (r)
		return r;
	/* A batch can start before the offset, but never spans a tombstone of an erasure. */
	return p->erasures && offset < part_hidden_end(p)
		       ? part_visible_batch(rc, p, offset, ret)
		       : get_batch(rc, p, offset, get_local, ret);
}

enum read_verdict part_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			     const struct batch **ret)
{
	return get_visible(rc, p, offset, plog_batch, ret);
}

bool part_batch_unsynced(struct be_partition *p, int64_t offset, const struct batch **ret)
{
	const bool may_have = p->replica ? p->is_open && !p->remote && p->log : p->shows_synced;

	return may_have && offset >= part_view(p)->end && !plog_batch(p->log, offset, ret);
}

enum read_verdict part_batch_stored(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				    const struct batch **ret)
{
	return get_visible(rc, p, offset, plog_batch_stored, ret);
}

/* Limits the run to the committed records. Returns false if the local log does not have it. */
static bool limit_run(struct be_partition *p, struct stored_run *run)
{
	if (p->remote || !p->is_open ||
	    run->offset < MAX(part_local_start(p), part_hidden_end(p)) || part_check_erasures(p))
		return false;
	run->end = MIN(run->end, end_of(p));
	return true;
}

void part_read_run(struct read_ctx *rc, struct be_partition *p, struct stored_run *run,
		   struct buf *out)
{
	if (limit_run(p, run))
		READ_STORE(rc, p, plog_read_run(p->log, run, out), 0);
}

bool part_find_range(struct read_ctx *rc, struct be_partition *p, struct stored_run *run,
		     struct stored_range *ret)
{
	struct disk *d = p->topic->all->disk;
	bool is_found;

	d->reads_pending = true;
	is_found = limit_run(p, run) && READ_STORE(rc, p, plog_find_range(p->log, run, ret));
	d->reads_pending = false;
	return is_found;
}

void part_batch_done(struct be_partition *p, const struct batch *b)
{
	if (p->log)
		plog_batch_done(p->log, b);
}

int part_export_log(struct read_ctx *rc, struct be_partition *p, int64_t offset, size_t max_bytes,
		    struct buf *out, int64_t *ret_next)
{
	return READ_STORE(
		rc, p,
		store_export(p->topic->all->store, p->log, offset, max_bytes, out, ret_next));
}

int part_export(struct read_ctx *rc, struct be_partition *p, int64_t offset, size_t max_bytes,
		struct buf *out, int64_t *ret_next)
{
	int r;

	if (is_deleted(p, offset))
		return PART_DELETED;
	if (is_cold(p, offset)) {
		r = READ_BUCKET(rc, p, tier_read_export(reader_of(p), offset, out, ret_next));
		if (r != PART_AT_END)
			return r;
		offset = p->log->start_offset;
	}
	return part_export_log(rc, p, offset, max_bytes, out, ret_next);
}

enum read_verdict part_pass_damage(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				   int64_t *ret_from, int64_t *ret_next, const struct batch **ret)
{
	int64_t v[5] = { offset }, results[3] = { 0 };
	int r;

	if (p->remote) {
		r = part_remote_query(rc, p, QUERY_PASS_DAMAGE, v, results);
		*ret_from = results[0];
		*ret_next = results[1];
		*ret = NULL;
		return r;
	}
	if (reader_of(p) && offset < p->log->start_offset) {
		*ret = NULL;
		*ret_from = offset;
		*ret_next = p->log->start_offset;
		r = READ_BUCKET(rc, p, tier_read_pass_damage(reader_of(p), offset, ret_next));
		*ret_next = MIN(*ret_next, p->log->start_offset);
		return r == PART_AT_END ? 0 : r;
	}
	return READ_STORE(rc, p, plog_pass_damage(p->log, offset, ret_from, ret_next, ret));
}

int32_t part_epoch(const struct be_partition *p)
{
	return p->log ? p->log->leader_epoch : -1;
}

int part_describe(struct be_partition *p)
{
	return p->remote ? 0 : plog_describe(p->log);
}

int part_size(struct be_partition *p, struct part_size *ret)
{
	const struct plog *log = p->log;
	int r;

	if (p->remote) {
		part_remote_size(p, ret);
		return 0;
	}
	/* The result includes a timestamp, so write the pending batch metadata first. */
	r = plog_describe(p->log);
	*ret = (struct part_size){ .data_bytes = plog_data_bytes(log),
				   .bytes = plog_bytes(log),
				   .segments = log->seg_cnt,
				   .mtime_ms = log->mtime_ms,
				   .leader_epoch = log->leader_epoch };
	/* Otherwise programs would take the cold records for a hole. */
	if (p->tier && part_view(p)->start_pos < log->start_pos)
		ret->data_bytes += log->start_pos - part_view(p)->start_pos;
	return r;
}

const char *part_fault(const struct be_partition *p)
{
	if (p->remote && (!p->log || *part_remote_fault(p)))
		return part_remote_fault(p);
	if (p->tier && p->tier->has_fault && p->tier->reader.fault)
		return p->tier->reader.fault;
	return p->log ? p->log->fault : "";
}

const char *part_error(const struct be_partition *p, int err)
{
	if (err == -EOPNOTSUPP)
		return key_log_explain(p);
	if (err == -EACCES && p->remote)
		return SCOPE_DENIED_TEXT;
	if (err && err == part_check_erasures(p))
		return UNVERIFIED_TEXT;
	if (err == PART_UNREACHABLE && p->remote)
		return part_remote_fault(p);
	return err == PART_CORRUPT || (err == PART_UNREACHABLE && p->tier && p->tier->has_fault)
		       ? part_fault(p)
		       : "";
}

bool part_defer(struct read_ctx *rc, struct be_partition *p)
{
	if (p->remote)
		return part_remote_miss_is_cold(rc);
	if (!p->tier || rc->miss != MISS_BUCKET)
		return false;
	part_tier_defer(p);
	return true;
}

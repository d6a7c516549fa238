/*
 * Reads a partition, locally or remotely: maps offsets and positions, and gets bytes and batches.
 */
#include "replication/part_replica.h"
#include "store/copy.h"
#include "store/log/segment.h"

#include <errno.h>

/* A replica exposes only committed records, up to this offset and position. */
static int64_t end_of(const struct be_partition *p)
{
	return p->replica ? p->replica->seen : INT64_MAX;
}

static uint64_t end_pos_of(const struct be_partition *p)
{
	return p->replica ? p->replica->seen_pos : UINT64_MAX;
}

/* A lagging replica is read remotely, except for the committed records that both logs have. */
static bool is_remote_offset(struct be_partition *p, int64_t offset)
{
	return p->far && (!p->log || offset < MAX(p->log->start_offset, part_view(p)->start) ||
			  offset >= MIN(end_of(p), part_view(p)->end));
}

static bool is_remote_pos(struct be_partition *p, uint64_t pos)
{
	return p->far && (!p->log || pos < MAX(p->log->start_pos, part_view(p)->start_pos) ||
			  pos >= MIN(end_pos_of(p), part_view(p)->end_pos));
}

/* A remote read with a single result. */
static int query_remote(struct be_partition *p, enum look_what what, int64_t a, int64_t b,
			int64_t *ret)
{
	int64_t v[5] = { a, b }, results[3] = { 0 };
	int r = part_far_look(p, what, v, results);

	if (!r)
		*ret = results[0];
	return r;
}

int part_pos_of(struct be_partition *p, int64_t offset, uint64_t *ret_pos)
{
	/* The local log also knows where its last record ends. */
	if (is_remote_offset(p, offset) && is_remote_offset(p, offset - 1))
		return query_remote(p, LOOK_POS_OF, offset, 0, (int64_t *)ret_pos);
	return offset > end_of(p) ? -ENODATA : plog_offset_to_pos(p->log, offset, ret_pos);
}

int part_offset_at(struct be_partition *p, uint64_t pos, int64_t *ret_offset)
{
	if (is_remote_pos(p, pos))
		return query_remote(p, LOOK_OFFSET_AT, (int64_t)pos, 0, ret_offset);
	return plog_pos_to_offset(p->log, pos, ret_offset);
}

int part_offset_of_time(struct be_partition *p, int64_t ts_ms, int64_t *ret_offset)
{
	int r;

	if (p->far)
		return query_remote(p, LOOK_OFFSET_OF_TIME, ts_ms, 0, ret_offset);
	r = plog_time_to_offset(p->log, ts_ms, ret_offset);
	if (!r)
		*ret_offset = MIN(*ret_offset, end_of(p));
	return r;
}

int part_find_time(struct be_partition *p, const struct time_span *t, bool inside, int64_t off,
		   int64_t stop, uint64_t work_max, int64_t *ret_off)
{
	int64_t v[5] = { t->from_ms, t->to_ms, inside, off, stop }, results[3] = { 0 };
	int r;

	if (p->far) {
		r = part_far_look(p, LOOK_FIND_TIME, v, results);
		if (!r || r == -EINPROGRESS)
			*ret_off = results[0];
		return r;
	}
	return plog_find_time(p->log, t, inside, off, stop, work_max, ret_off);
}

int part_cut(struct be_partition *p, uint64_t from, int64_t from_off, uint64_t to,
	     struct batch_cut *ret)
{
	int64_t v[5] = { (int64_t)from, from_off, (int64_t)to }, results[3] = { 0 };
	int r;

	if (p->far) {
		r = part_far_look(p, LOOK_CUT, v, results);
		if (!r)
			*ret = (struct batch_cut){ (uint64_t)results[0], results[1], results[2] };
		return r;
	}
	return plog_cut(p->log, from, from_off, to, ret);
}

int part_epoch_before(struct be_partition *p, int64_t offset, int32_t *ret)
{
	return p->replica && !p->far ? plog_epoch_before(p->log, offset, ret) : -ENODATA;
}

int part_find_lost(struct be_partition *p, int64_t offset, int32_t epoch, int64_t *ret_from)
{
	int32_t found;
	int r = p->replica && !p->far
			? plog_epoch_before(p->log, MIN(offset, p->log->next_offset), &found)
			: -ENODATA;

	if (r || found > epoch)
		return r ? r : plog_epoch_end(p->log, epoch, &found, ret_from);
	*ret_from = INT64_MAX;
	return 0;
}

uint64_t parts_far_leaders(const struct parts *all)
{
	return all->far_leaders;
}

int part_far_kept(struct be_partition *p, int64_t offset, int32_t epoch, int64_t *ret)
{
	int64_t from = MIN(offset, part_far_view(p)->end), off = from;
	const struct batch *b;

	*ret = offset;
	if (part_far_epoch(p) <= epoch)
		return 0;
	while (off > part_far_view(p)->start) {
		int r = part_far_batch(p, off - 1, &b);

		if (r)
			return r;
		/* Stop at an old epoch, or if compaction has removed the record. */
		if (b->head.leader_epoch <= epoch || b->head.base_offset >= off)
			break;
		off = b->head.base_offset;
	}
	if (off < from)
		*ret = off;
	/* The view may end before the leader's log does. */
	return off < from || from == offset ? 0 : -ENODATA;
}

uint64_t part_work(const struct be_partition *p)
{
	return (p->far ? part_far_work(p) : 0) + (p->log ? plog_work(p->log) : 0);
}

int64_t part_rewrite_cnt(const struct be_partition *p)
{
	return p->far || !p->log ? -1 : (int64_t)p->log->rewrite_cnt;
}

int part_back(struct be_partition *p, int64_t offset, int64_t n, int64_t *ret_offset,
	      int64_t *ret_cnt)
{
	int64_t v[5] = { offset, n }, results[3] = { 0 };
	int r;

	if (p->far) {
		r = part_far_look(p, LOOK_BACK, v, results);
		if (!r) {
			*ret_offset = results[0];
			*ret_cnt = results[1];
		}
		return r;
	}
	return plog_back(p->log, offset, n, ret_offset, ret_cnt);
}

bool part_is_drained(struct be_partition *p, int64_t offset)
{
	const struct plog *log = p->log;
	int64_t end = part_view(p)->end, last, cnt;
	bool was;
	int r;

	PRE(p->is_open && !p->far);
	/* The active segment is never compacted, so the usual case needs no disk access. */
	if (log->seg_cnt && log->segs[log->seg_cnt - 1]->base_offset < end)
		return offset >= end;
	was = part_may_block(p->topic->all, true);
	r = part_back(p, end, 1, &last, &cnt);
	part_may_block(p->topic->all, was);
	return !r && (!cnt || last < offset);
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

int part_bytes(struct be_partition *p, uint64_t pos, size_t max_len, struct part_bytes *ret,
	       uint64_t *ret_next)
{
	uint64_t end = end_pos_of(p);
	struct plog_extent e;
	int r;

	if (is_remote_pos(p, pos))
		return part_far_bytes(p, pos, max_len, ret, ret_next);
	if (p->far)
		end = MIN(end, part_view(p)->end_pos);
	if (pos >= end)
		return -ENODATA;
	r = plog_extent(p->log, pos, (size_t)MIN(max_len, end - pos), &e, ret_next);
	if (!r)
		take_extent(&e, ret);
	return r;
}

int part_held_bytes(struct segment *seg, uint64_t pos, size_t max_len, struct part_bytes *ret)
{
	struct plog_extent e;
	int r = plog_extent_held(seg, pos, max_len, &e);

	if (!r)
		take_extent(&e, ret);
	return r;
}

int part_copy(const struct part_bytes *b, void *buf)
{
	struct plog_extent e = {
		.seg = b->seg, .fd = b->fd, .file_pos = b->file_pos, .len = b->len
	};

	if (b->mem) {
		memcpy(buf, b->mem, b->len);
		return 0;
	}
	return plog_extent_read(b->seg->plog, &e, buf);
}

bool part_is_warm(struct parts *all, const struct part_bytes *b)
{
	/* Bytes without a file descriptor are copied, and part_copy() detects a miss itself. */
	if (b->mem || b->fd < 0 || disk_is_warm(all->disk, b->fd, b->file_pos, b->len))
		return true;
	parts_miss(all, NULL, NULL, false);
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

int part_seek_data(struct be_partition *p, uint64_t pos, uint64_t *ret_pos)
{
	int r;

	if (p->far)
		return query_remote(p, LOOK_SEEK_DATA, (int64_t)pos, 0, (int64_t *)ret_pos);
	r = pos < end_pos_of(p) ? plog_seek_data(p->log, pos, ret_pos) : -ENXIO;
	return !r && *ret_pos >= end_pos_of(p) ? -ENXIO : r;
}

int part_batch(struct be_partition *p, int64_t offset, const struct batch **ret)
{
	const struct batch *b;
	int r;

	if (is_remote_offset(p, offset))
		return part_far_batch(p, offset, ret);
	r = offset < end_of(p) ? plog_batch(p->log, offset, &b) : -ENODATA;
	/* After a gap left by compaction, the next batch may be uncommitted. */
	if (!r && b->head.base_offset >= end_of(p))
		r = -ENODATA;
	if (p->far && r && r != -EAGAIN)
		return part_far_batch(p, offset, ret);
	if (!r)
		*ret = b;
	return r;
}

int part_pass_damage(struct be_partition *p, int64_t offset, int64_t *ret_from, int64_t *ret_next,
		     const struct batch **ret)
{
	int64_t v[5] = { offset }, results[3] = { 0 };
	int r;

	if (p->far) {
		r = part_far_look(p, LOOK_PASS_DAMAGE, v, results);
		*ret_from = results[0];
		*ret_next = results[1];
		*ret = NULL;
		return r;
	}
	return plog_pass_damage(p->log, offset, ret_from, ret_next, ret);
}

int part_next_batch(struct be_partition *p, int64_t *offset, const struct batch **ret)
{
	int64_t from, next = 0;
	int r = part_batch(p, *offset, ret);

	if (r == -EIO)
		r = part_pass_damage(p, *offset, &from, &next, ret);
	else if (!r)
		next = (*ret)->head.base_offset + (*ret)->head.cnt;
	if (!r)
		*offset = next;
	return r;
}

int32_t part_epoch(const struct be_partition *p)
{
	return p->log ? p->log->leader_epoch : -1;
}

int part_describe(struct be_partition *p)
{
	return p->far ? 0 : plog_describe(p->log);
}

int part_size(struct be_partition *p, struct part_size *ret)
{
	const struct plog *log = p->log;
	int r;

	if (p->far) {
		part_far_size(p, ret);
		return 0;
	}
	/* The result includes a timestamp, so write the pending batch metadata first. */
	r = plog_describe(p->log);
	*ret = (struct part_size){ .data_bytes = plog_data_bytes(log),
				   .bytes = plog_bytes(log),
				   .segments = log->seg_cnt,
				   .mtime_ms = log->mtime_ms,
				   .leader_epoch = log->leader_epoch };
	return r;
}

const char *part_fault(const struct be_partition *p)
{
	if (p->far && (!p->log || *part_far_fault(p)))
		return part_far_fault(p);
	return p->log ? p->log->fault : "";
}

/*
 * The requests on an open range: attributes, reads at any position, and restarts of the broker.
 */
#include "fusefs/read/range_impl.h"

#include "fusefs/read/answer.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/throttle.h"
#include "lib/base/log.h"
#include "lib/record/record_wire.h"
#include "replication/read/part_bytes.h"

#include <stdlib.h>

/* A read keeps at most this many bytes after its own, if it must render them to reach a mark. */
#define AHEAD_BYTES (4 * MIB)

int range_open(struct handle *h, uint32_t part_cnt, int32_t tid)
{
	struct range *r;

	if (!range_can_have_size(&h->view) || !h->node)
		return 0;
	r = calloc(1, sizeof(*r) + 2 * sizeof(*r->ends) * part_cnt);
	if (!r)
		return -ENOMEM;
	r->s.part_cnt = part_cnt;
	r->first = r->ends;
	r->stop = r->ends + part_cnt;
	r->tid = tid;
	r->h = h;
	list_init(&r->open_link);
	r->next = h->node->ranges;
	h->node->ranges = h;
	h->range = r;
	return 0;
}

size_t range_bytes(const struct handle *h)
{
	const struct range *r = h->range;

	return r ? r->text.cap + r->index.marks.cap + 2 * sizeof(int64_t) * r->index.part_cnt : 0;
}

void range_close(struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	struct handle **link;

	if (!r)
		return;
	for (link = &h->node->ranges; *link != h;)
		link = &(*link)->range->next;
	*link = r->next;
	list_remove(&r->open_link);
	range_share_index(fs, r);
	range_walk_fini(&r->walk);
	buf_fini(&r->index.marks);
	buf_fini(&r->text);
	part_unhold(r->held);
	free(r->cached_stop);
	free(r->seek);
	free(r);
	h->range = NULL;
}

/* ---- Restarts ---- */

void range_changed(struct fs *fs, const struct handle *h)
{
	h->ops->save(fs, h);
	relay_put_frontier(fs, h, h->frontier);
}

void range_save(const struct handle *h, struct buf *out)
{
	const struct range *r = h->range;

	if (!r)
		return;
	buf_put(out, &r->s, sizeof(r->s));
	buf_put(out, r->ends, 2 * sizeof(*r->ends) * r->s.part_cnt);
}

int range_resume(struct handle *h, const void *data, size_t len, int32_t tid)
{
	struct range_state s;
	int err;

	if (len < sizeof(s))
		return 0;
	memcpy(&s, data, sizeof(s));
	if (len != sizeof(s) + 2 * sizeof(int64_t) * s.part_cnt)
		return 0;
	err = range_open(h, s.part_cnt, tid);
	if (err || !h->range)
		return err;
	/* The index is rebuilt when it is needed, and must then give the same size and hash. */
	if (s.phase != RANGE_SEQUENTIAL)
		s.phase = RANGE_NEW;
	h->range->s = s;
	memcpy(h->range->ends, (const char *)data + sizeof(s), len - sizeof(s));
	return 0;
}

/* ---- Attributes ---- */

/* A node has several open files only if it is bind-mounted or opened through /proc, or if two
 * lookups raced. fstat does not say which one it means, so the caller's own is preferred. */
struct handle *range_of_request(struct fs_req *req, const struct node *n)
{
	const int32_t tid = req->caller.pid;
	struct handle *newest = n ? n->ranges : NULL;
	int32_t tgid;

	if (!newest || !newest->range->next)
		return newest;
	for (struct handle *h = newest; h; h = h->range->next)
		if (req->in.fh ? h->fh == req->in.fh : h->range->tid == tid)
			return h;
	tgid = session_tgid(tid);
	for (struct handle *h = newest; h; h = h->range->next)
		if (session_tgid(h->range->tid) == tgid)
			return h;
	return newest;
}

bool range_retries(struct fs_req *req, int err)
{
	if (err == -EINPROGRESS)
		fs_redo_next_round(req);
	else if (err == -EAGAIN)
		fs_redo(req);
	return err == -EINPROGRESS || err == -EAGAIN;
}

static const char *error_text(const struct handle *h, int err)
{
	if (h->range->s.is_lost)
		return "the broker restarted, and this range no longer has the records from which "
		       "its size was computed: reopen the file";
	if (err == RANGE_CHANGED)
		return "an erasure, compaction or a schema change has altered this range "
		       "since its size was computed: reopen the file";
	if (err == -ESTALE)
		return "retention deleted the records at this position: reopen the file";
	for (uint32_t i = 0; i < h->range->s.part_cnt; i++) {
		const char *fault = part_error(range_part(h, i), err);

		if (*fault)
			return fault;
	}
	return log_errno_name(err);
}

bool range_waits_for_size(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	int err;

	if (h->range->s.has_size)
		return false;
	err = h->is_resumed ? h->ops->reopen(fs_reading(req, false), h, &why) : 0;
	if (!err) {
		h->is_resumed = false;
		h->range->walk.work_left = READ_WORK_MAX;
		err = range_compute_size(fs_reading(req, false), fs, h);
	}
	if (err && !range_retries(req, err))
		fs_refuse_handle(req, err, h, "the size is unknown: %s",
				 *why.text ? why.text : error_text(h, err));
	return err;
}

uint64_t range_size(const struct handle *h)
{
	if (!h || !h->range || !h->range->s.has_size)
		return 0;
	return h->range->s.is_following ? range_followed_size(h) : h->range->s.size;
}

/* ---- Reads ---- */

static void wait_or_fail(struct file_read *rd, int err)
{
	/* The read is making progress, so its next cache miss need not block the broker. */
	if (err == -EINPROGRESS && rd->p)
		rd->p->tries = 0;
	consume_retry_or_fail(rd, err == RANGE_CHANGED ? -ESTALE : err, error_text(rd->h, err));
}

/*
 * Retention has deleted the bytes of a read. A sequential reader gets ESTALE once, and continues at
 * the oldest record. `next` has the offsets at the position of the read, or is NULL if unknown.
 */
static void on_overtaken(struct file_read *rd, const int64_t *next)
{
	struct handle *h = rd->h;
	struct range *r = h->range;

	/* The kernel discards the error of any part of a long read() but the first. */
	if (!next || rd->off != r->read_end || rd->flags & READ_MAPPED || r->may_hide_error ||
	    r->s.is_following) {
		r->may_hide_error = false;
		wait_or_fail(rd, -ESTALE);
		return;
	}
	r->s.phase = RANGE_SEQUENTIAL;
	r->s.is_active = false;
	h->frontier = rd->off;
	h->ops->range->continue_at(h, next);
	range_changed(rd->fs, h);
	h->ops->try_read(rd);
}

/* Call before the reply. */
static void count_read(struct file_read *rd, size_t len)
{
	struct range *r = rd->h->range;

	throttle_on_read(rd->fs, rd->req, rd->h, len);
	if (!(rd->flags & READ_MAPPED)) {
		range_on_read(rd->fs, rd->h, rd->size, len);
		r->read_end = rd->off + len;
		r->may_hide_error = len > STREAM_ANSWER_MAX;
	}
	if (rd->h->part)
		rd->h->part->bytes_out += len;
	unpark(rd->fs, rd->p);
}

/* A page cache read must be complete, because the kernel takes a short reply for the end of the
 * file. Any other read returns the bytes before an error, and the next read gets the error. */
static bool may_be_short(struct file_read *rd, int err)
{
	return !(rd->flags & READ_MAPPED) && err != -EAGAIN && err != -EINPROGRESS;
}

/* Reads dense lines of one partition straight from its file. */
static void read_bytes(struct file_read *rd, size_t len)
{
	struct range *r = rd->h->range;
	const uint64_t pos = r->s.base_pos + rd->off;
	struct segment *old = r->held;
	struct answer a = { .earlier = rd->p ? gathered_rewind(&rd->p->gathered, len) : NULL };
	uint64_t next;
	bool is_copied;
	int err = 0;

	while (!err && a.len < len) {
		if (a.cnt == ANSWER_EXTENT_CNT_MAX)
			err = answer_fold(rd->read, rd->fs, &a);
		if (!err)
			err = answer_add(rd->read, &a, rd->h->part, pos + a.len, len - a.len,
					 &next);
	}
	if (a.len && may_be_short(rd, err))
		err = 0;
	if (!err && !(rd->p && rd->p->tries >= DISK_MISSES_MAX) &&
	    !answer_is_warm(rd->read, rd->fs, &a, rd->h->part, pos + a.len))
		err = -EAGAIN;
	is_copied = answer_is_short(rd->fs, &a);
	if (!err && is_copied)
		err = answer_copy(rd->read, rd->fs, &a);
	if (err == -ESTALE) {
		on_overtaken(rd, r->first);
	} else if (err) {
		wait_or_fail(rd, err == -ENXIO || err == -ENODATA ? RANGE_CHANGED : err);
	} else {
		/* Retention then cannot take away the rest of a record that was partly read. */
		r->held = a.cnt ? a.extents[a.cnt - 1].seg : NULL;
		part_hold(r->held);
		count_read(rd, a.len);
		answer_send(rd->fs, rd->req, &a, is_copied);
		part_unhold(old);
	}
}

/* Prepares the walk and the text for rendering the bytes [off, end). */
static void move_to(struct range *r, uint64_t off, uint64_t end)
{
	const struct range_mark *m = range_index_find(&r->index, off);
	const uint64_t pos = r->walk.at->pos, text_end = r->text_pos + r->text.len;
	size_t unused;

	if (r->must_seek || off < r->text_pos || m->pos > pos ||
	    (text_end != pos && end > text_end)) {
		range_walk_seek(&r->walk, m);
		buf_reset(&r->text);
		r->text_pos = r->verified_pos = m->pos;
		r->must_seek = false;
	}
	unused = (size_t)MIN(off - r->text_pos, (uint64_t)r->text.len);
	if (unused)
		buf_consume(&r->text, unused);
	r->text_pos += unused;
}

static int render(struct read_ctx *rc, struct range *r, uint64_t off, uint64_t end)
{
	struct buf *piece = &r->walk.piece;
	int err = range_approach(rc, r, off);

	if (err)
		return err;
	move_to(r, off, end);
	while (r->verified_pos < end) {
		const uint64_t start = r->walk.at->pos;
		bool is_end;

		err = range_next_piece(rc, r, &is_end);
		if (!err && r->walk.at->pos <= off)
			r->text_pos = r->walk.at->pos;
		else if (!err && start == r->text_pos + r->text.len && start < end + AHEAD_BYTES)
			buf_put(&r->text, piece->data, piece->len);
		if (!err && is_end && r->verified_pos < end)
			err = RANGE_CHANGED;
		if (!err)
			err = buf_err(&r->text);
		if (err) {
			r->must_seek = err != -EINPROGRESS && err != -EAGAIN;
			return err;
		}
		buf_reset(piece);
	}
	return 0;
}

/* How many verified bytes the text has from this position on. */
static size_t ready_len(const struct range *r, uint64_t off)
{
	uint64_t end = MIN(r->verified_pos, r->text_pos + r->text.len);

	return off >= r->text_pos && off < end ? (size_t)(end - off) : 0;
}

/* A sequential read of Kafka batches returns whole batches, unless the first one does not fit. */
static size_t cut_at_batch(struct file_read *rd, size_t len)
{
	struct range *r = rd->h->range;
	const uint64_t end = rd->off + len;

	if (rd->h->view.format != VIEW_BATCH || rd->flags & READ_MAPPED || r->batch_pos < rd->off ||
	    rd->off != r->read_end)
		return len;
	while (r->batch_pos < end) {
		int64_t next = wire_batch_len(r->text.data + (r->batch_pos - r->text_pos),
					      ready_len(r, r->batch_pos));

		if (next <= 0 || (r->batch_pos + (uint64_t)next > end && r->batch_pos > rd->off))
			break;
		r->batch_pos += (uint64_t)next;
	}
	return r->batch_pos > rd->off ? (size_t)(MIN(r->batch_pos, end) - rd->off) : len;
}

/* A read that reaches the sized end continues with the bytes that the file has gained since. */
static void reply_records(struct file_read *rd, size_t len)
{
	const struct range *r = rd->h->range;
	struct iovec iov[2] = { { r->text.data + (rd->off - r->text_pos), len } };

	if (rd->off + len == r->s.size)
		iov[1] = range_followed_bytes(rd->h, r->s.size, rd->size - len);
	len += iov[1].iov_len;
	if (rd->flags & READ_MAPPED && len < rd->size && rd->off + len < range_size(rd->h)) {
		wait_or_fail(rd, -ESPIPE);
		return;
	}
	count_read(rd, len);
	if (iov[1].iov_len && !(rd->flags & READ_MAPPED)) {
		rd->h->frontier = MAX(rd->h->frontier, rd->off + len);
		relay_put_frontier(rd->fs, rd->h, rd->h->frontier);
	}
	fs_reply(rd->req, &(struct fs_reply){ .data = { iov[0].iov_base, iov[0].iov_len },
					      .more = { iov[1].iov_base, iov[1].iov_len } });
}

static void read_records(struct file_read *rd, size_t len)
{
	struct range *r = rd->h->range;
	int err = ready_len(r, rd->off) >= len ? 0 : render(rd->read, r, rd->off, rd->off + len);
	const struct range_mark *m;

	if (err == RANGE_CHANGED) {
		range_cache_drop(&rd->fs->ranges, &r->key);
		r->is_cacheable = false;
	}
	if (!err || (ready_len(r, rd->off) && may_be_short(rd, err))) {
		reply_records(rd, cut_at_batch(rd, MIN(len, ready_len(r, rd->off))));
	} else if (err == -ESTALE) {
		m = range_index_find(&r->index, rd->off);
		on_overtaken(rd, m->pos == rd->off ? m->next : NULL);
	} else {
		wait_or_fail(rd, err);
	}
}

/* Whether an earlier read is unfinished. Reads share the walk, so they must take turns. */
static bool is_busy(struct file_read *rd)
{
	LIST_FOREACH_ENTRY(const struct parked, p, &rd->h->parked, link)
		if (p->kind == PARK_DATA || p->kind == PARK_WARM)
			return p != rd->p;
	return false;
}

static void read_sized(struct file_read *rd)
{
	struct range *r = rd->h->range;
	size_t len = (size_t)MIN(r->s.size - MIN(rd->off, r->s.size), (uint64_t)rd->size);

	if (!r->s.is_active) {
		r->s.is_active = true;
		range_changed(rd->fs, rd->h);
	}
	if (r->s.is_stale) {
		/* The kernel retries a failed read of a mapping, so that error must be permanent.
		 */
		if (!(rd->flags & READ_MAPPED)) {
			r->s.is_stale = false;
			range_changed(rd->fs, rd->h);
		}
		consume_fail_stale(rd);
	} else if (!len) {
		range_on_read(rd->fs, rd->h, rd->size, 0);
		consume_reply_end(rd);
	} else if (r->s.is_dense && rd->h->part) {
		read_bytes(rd, MIN(len, (size_t)FUSE_WRITE_MAX));
	} else if (is_busy(rd)) {
		consume_queue(rd);
	} else {
		read_records(rd, len);
	}
}

static bool is_sequential(struct file_read *rd)
{
	const struct handle *h = rd->h;

	if (h->range->s.is_active)
		return false;
	if (h->range->s.has_size)
		return rd->off == h->frontier && !(rd->flags & READ_MAPPED);
	return rd->off <= h->frontier && h->ops->range->holds(h, rd->off);
}

void range_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	const bool is_next = is_sequential(rd);
	struct range *r = h->range;
	int err;

	if (r->s.is_following && rd->off >= r->s.size) {
		range_read_followed(rd);
		return;
	}
	r->walk.work_left = READ_WORK_MAX;
	/* The sequential reader may start later than an unfinished computation did. */
	if (is_next && !h->frontier && r->s.phase < RANGE_SIZED)
		r->s.phase = RANGE_NEW;
	err = is_next ? range_find_ends(rd->read, rd->fs, h)
		      : range_compute_size(rd->read, rd->fs, h);
	if (err == -EINPROGRESS || err == -EAGAIN || (err && !is_next)) {
		wait_or_fail(rd, err);
	} else if (r->s.is_lost ||
		   (r->s.phase == RANGE_SEQUENTIAL && r->s.size && rd->flags & READ_MAPPED)) {
		wait_or_fail(rd, RANGE_CHANGED);
	} else if (is_next || r->s.phase == RANGE_SEQUENTIAL) {
		r->s.is_stale = false;
		h->ops->try_read(rd);
	} else {
		read_sized(rd);
	}
}

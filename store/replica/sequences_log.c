#include "store/replica/sequences_log.h"

#include "lib/base/log.h"
#include "store/log/clean.h"
#include "store/log/plog_impl.h"
#include "store/log/staged.h"
#include "store/replica/copy.h"
#include "store/store_impl.h"

#include <stdio.h>

/* Batch metadata that a leader replays before it serves other requests: tens of milliseconds. */
#define LOAD_BYTES (64 * MIB)
/* A broker's sender is kept for at least this long, and for this many records. */
#define BROKER_KEEP_MS 60000
#define BROKER_KEEP_RECORDS 1000
/* A horizon is too late by the delay of its report. */
#define HORIZON_DELAY_MS 10000

/* ---- The snapshot file ---- */

void sequences_path(const struct plog *p, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/" SEQUENCES_FILE, p->dir);
}

int sequences_take_file(const struct plog *p, int read_err, const struct buf *b,
			struct sequences *ret)
{
	int r = read_err ? read_err : sequences_decode(b->data, b->len, p->topic_id, ret);

	if (!r && ret->offset > p->next_offset)
		sequences_fini(ret);
	if (r != -EBADMSG && r != -EIO)
		return store_is_missing(r) ? 0 : r;
	LOG_AT(LOG_WARN, p->dir, 0,
	       "the producer sequence snapshot is corrupt; rebuilding it from the log");
	return 0;
}

/* *ret stays empty if there is no usable snapshot. */
static int read_snapshot(struct store *s, const struct plog *p, struct sequences *ret)
{
	char path[SEGMENT_PATH_MAX];
	struct buf b;
	int r;

	sequences_path(p, path);
	buf_init(&b);
	STORE_MAY_BLOCK(s);
	r = sequences_take_file(p, store_read_file(s, path, &b), &b, ret);
	buf_fini(&b);
	return r;
}

/* The snapshot of a log that has never had a record counts only once a checkpoint has the log's new
 * start. Such snapshots are therefore synced together, just before that checkpoint. */
static int write_snapshot(struct store *s, struct plog *p, const struct sequences *t)
{
	const bool is_new = !p->next_offset && t->offset;
	char path[SEGMENT_PATH_MAX];
	struct buf b;
	int r;

	sequences_path(p, path);
	buf_init(&b);
	sequences_encode(t, p->topic_id, &b);
	r = buf_err(&b);
	if (!r)
		r = (is_new ? files_write_unsynced : files_write)(s->disk, path, b.data, b.len);
	if (!r)
		store_part_of(p)->sequences_offset = t->offset;
	if (!r && is_new)
		store_part_of(p)->has_unsynced_sequences = s->sequences.has_unsynced = true;
	buf_fini(&b);
	return r;
}

struct unsynced_snapshot {
	struct part *part;
	int fd, err;
};

static void sync_snapshot(struct disk *d, void *snapshot)
{
	struct unsynced_snapshot *u = snapshot;

	u->err = disk_fsync(d, u->fd) ?: disk_sync_dir(d, u->part->plog->dir);
}

static int sync_snapshots(struct store *s, struct unsynced_snapshot *v, unsigned cnt)
{
	store_call_each(s, sync_snapshot, v, sizeof(*v), cnt);
	for (unsigned i = 0; i < cnt; i++) {
		const int close_err = disk_close(s->disk, v[i].fd);

		if (v[i].err || close_err)
			store_fail(s, v[i].err ?: close_err, "fsync", v[i].part->plog->dir);
		v[i].part->has_unsynced_sequences = false;
	}
	return s->failed ? -EIO : 0;
}

int sequences_settle(struct store *s)
{
	struct unsynced_snapshot v[STORE_BATCH_MAX];
	char path[SEGMENT_PATH_MAX];
	unsigned cnt = 0;
	int r = 0;

	if (!s->sequences.has_unsynced)
		return 0;
	PART_FOREACH(part, &s->parts, all) {
		if (r || !part->has_unsynced_sequences)
			continue;
		sequences_path(part->plog, path);
		r = disk_open(s->disk, path, DISK_RDONLY, &v[cnt].fd);
		if (r == -EMFILE || r == -ENFILE) {
			r = sync_snapshots(s, v, cnt)
				    ?: disk_open(s->disk, path, DISK_RDONLY, &v[0].fd);
			cnt = 0;
		}
		v[cnt].part = part;
		cnt += !r;
		/* A truncation has deleted it. */
		if (r == -ENOENT) {
			part->has_unsynced_sequences = false;
			r = 0;
		}
		if (cnt == STORE_BATCH_MAX) {
			r = sync_snapshots(s, v, cnt);
			cnt = 0;
		}
	}
	r = sync_snapshots(s, v, cnt) ?: r;
	s->sequences.has_unsynced = r;
	return r;
}

int sequences_cut(struct disk *d, const struct plog *p, int64_t end)
{
	uint8_t head[SEQUENCES_HEAD_LEN];
	char path[SEGMENT_PATH_MAX];
	int fd, r, close_err;

	sequences_path(p, path);
	r = disk_open(d, path, DISK_RDONLY, &fd);
	if (r)
		return store_is_missing(r) ? 0 : r;
	r = disk_read_full(d, fd, head, sizeof(head), 0);
	close_err = disk_close(d, fd);
	if (!r && sequences_encoded_offset(head) <= end)
		return close_err;
	if (r && r != -EIO && r != -EBADMSG)
		return r;
	r = disk_unlink(d, path);
	return r ? r : disk_sync_dir(d, p->dir);
}

/* ---- Replaying the log ---- */

void store_set_horizon(struct store *s, int64_t horizon_ms)
{
	s->horizon_ms = horizon_ms;
}

int64_t store_commit_horizon_ms(const struct store *s)
{
	return MIN(s->horizon_ms, store_steady_ms(s)) - HORIZON_DELAY_MS;
}

int64_t store_deleted_end(struct plog *p)
{
	const struct part *part = store_part_of(p);

	if (p->config.awaits_upload)
		return p->uploaded_start;
	return part && part->raise && !part->cleaning ? MAX(part->raise_offset, p->start_offset)
						      : p->start_offset;
}

struct sequences_expiry store_sequences_expiry(const struct store *s, const struct plog *p)
{
	int64_t now_ms = store_steady_ms(s), client_ms = s->config.producer_expiration_ms;
	int64_t broker_ms = MAX(s->config.clean_copies_ms, (int64_t)BROKER_KEEP_MS);
	int64_t aged_ms = MIN(now_ms, p->mtime_ms);

	/* Brokers age only while the log grows: they keep retrying while it is offline. */
	return (struct sequences_expiry){
		.client_ms = client_ms && client_ms < now_ms ? now_ms - client_ms : INT64_MIN,
		.broker_ms = MAX(MIN(aged_ms, s->horizon_ms), (int64_t)0) - broker_ms,
		.broker_offset = p->next_offset - BROKER_KEEP_RECORDS,
	};
}

struct replay {
	struct sequences *table;
	int64_t stop, used_ms;
	int64_t bytes_left;
};

/* Advances the table to `offset`, and records the skipped batches as a hole. */
static void skip_to(struct sequences *t, int64_t offset)
{
	if (t->offset < offset)
		t->offset = t->hole_end = offset;
}

static int replay_batch(void *replay, const struct batch_head *h)
{
	struct replay *w = replay;
	int r;

	if (h->base_offset >= w->stop)
		return 1;
	if (w->bytes_left <= 0)
		return -EINPROGRESS;
	r = sequences_put(w->table, h, w->used_ms);
	if (r)
		return r;
	skip_to(w->table, h->base_offset);
	w->table->offset = h->base_offset + h->cnt;
	w->bytes_left -= h->total_len;
	return 0;
}

/* An upper bound on when a segment was last appended to. Record timestamps are of no use for this,
 * because producers choose them. */
static int last_append_ms(struct plog *p, uint32_t idx, int64_t *ret)
{
	struct segment *next = idx + 1 < p->seg_cnt ? p->segs[idx + 1] : NULL;
	int r = next ? segment_load(next) : 0;

	*ret = next && !r && !next->bad_head && next->created_ms != CLEAN_PURGED
		       ? MIN(next->created_ms, p->mtime_ms)
		       : p->mtime_ms;
	return r == -EIO ? 0 : r;
}

static int skip_corruption(struct plog *p, struct replay *w)
{
	const struct batch *b;
	int64_t from, next = w->stop;
	int r = plog_pass_damage(p, w->table->offset, &from, &next, &b);

	if (r && r != -EIO)
		return r;
	skip_to(w->table, next > w->table->offset ? MIN(next, w->stop) : w->stop);
	return 0;
}

static int replay_segment(struct plog *p, const struct sequences_expiry *e, int64_t end,
			  struct replay *w)
{
	uint32_t idx = plog_seg_of_offset(p, w->table->offset);
	int r = last_append_ms(p, idx, &w->used_ms);

	w->stop = idx + 1 < p->seg_cnt ? MIN(end, p->segs[idx + 1]->base_offset) : end;
	if (r)
		return r;
	if (w->used_ms >= MIN(e->client_ms, e->broker_ms) || w->stop > e->broker_offset)
		r = plog_walk_heads(p, w->table->offset, replay_batch, w);
	if (r == -EIO && w->table->offset < w->stop)
		return skip_corruption(p, w);
	if (r < 0 && r != -EIO)
		return r;
	skip_to(w->table, w->stop);
	return 0;
}

int sequences_replay(struct store *s, struct plog *p, int64_t end, int64_t bytes_max,
		     struct sequences *t)
{
	struct sequences_expiry e = store_sequences_expiry(s, p);
	struct replay w = { .table = t, .bytes_left = bytes_max };
	int r = 0;

	PRE(end <= p->next_offset);
	t->deleted_end = store_deleted_end(p);
	skip_to(t, p->start_offset);
	skip_to(t, p->seg_cnt ? MIN(p->segs[0]->base_offset, end) : end);
	while (!r && t->offset < end)
		r = replay_segment(p, &e, end, &w);
	return r;
}

int store_load_sequences(struct store *s, struct plog *p, struct sequences *t)
{
	int r = 0;

	/* Since the last call, batches that the snapshot covers may have been removed. */
	if (!t->offset || t->offset < store_part_of(p)->sequences_offset) {
		struct sequences saved = { 0 };

		r = read_snapshot(s, p, &saved);
		if (saved.offset >= t->offset) {
			sequences_fini(t);
			*t = saved;
		} else {
			sequences_fini(&saved);
		}
	}
	STORE_MAY_BLOCK(s);
	if (!r)
		r = sequences_replay(s, p, p->next_offset, LOAD_BYTES, t);
	return r;
}

/* ---- Between replicas ---- */

int store_export_sequences(struct store *s, struct plog *p, int64_t from, int64_t to,
			   struct buf *out)
{
	struct sequences t = { 0 };
	int r = read_snapshot(s, p, &t);

	sequences_select(&t, from, to);
	if (t.cnt)
		sequences_encode(&t, p->topic_id, out);
	sequences_fini(&t);
	return r ? r : buf_err(out);
}

static bool has_no_job(struct store *s, void *part)
{
	return !sequences_job_has(&s->sequences, part);
}

/* Waits until the background job can no longer overwrite the snapshot. */
static int take_snapshot_over(struct store *s, struct plog *p)
{
	int r = s->failed ? -EIO : store_part_make(s, p);

	if (r)
		return r;
	sequences_job_cancel(&s->sequences, store_part_of(p));
	return store_wait(s, has_no_job, store_part_of(p));
}

/* Stages a snapshot that has the senders of this log and the leader's. */
static int stage_merged(struct store *s, struct plog *p, const void *data, size_t len, uint64_t tag)
{
	struct sequences t = { 0 }, other = { 0 };
	struct buf b = { 0 };
	int r = sequences_decode(data, len, p->topic_id, &other);

	STORE_MAY_BLOCK(s);
	if (!r)
		r = read_snapshot(s, p, &t);
	if (!r)
		r = sequences_replay(s, p, p->next_offset, INT64_MAX, &t);
	if (!r)
		r = sequences_merge(&t, &other);
	if (!r) {
		sequences_encode(&t, p->topic_id, &b);
		r = staged_write(p, tag, &b);
	}
	buf_fini(&b);
	sequences_fini(&t);
	sequences_fini(&other);
	return r;
}

/* The snapshot covers the whole log. That is committed, because the leader has compacted what
 * follows it, and the sync of the staged file has made it durable in place. */
static int commit_merged(struct part *part, uint64_t tag)
{
	struct plog *p = part->plog;
	char path[SEGMENT_PATH_MAX];
	int r;

	sequences_path(p, path);
	r = staged_commit(p, path, NULL) ?: staged_sync_name(p, path);
	if (r)
		return r;
	part->sequences_offset = p->next_offset;
	part->merged_tag = tag;
	return -EINPROGRESS;
}

int store_import_sequences(struct store *s, struct plog *p, const void *data, size_t len)
{
	const uint64_t tag = hash_xxh3_seed(data, len, (uint64_t)p->next_offset);
	struct part *part = store_part_of(p);
	int r = s->failed ? -EIO : store_part_make(s, p);

	if (r || (part->merged_tag == tag && !staged_needs_sync(p)))
		return r;
	/* The job would overwrite the snapshot. */
	sequences_job_cancel(&s->sequences, part);
	if (staged_needs_sync(p))
		r = -EINPROGRESS;
	else if (!staged_is_ready(p, tag))
		r = stage_merged(s, p, data, len, tag);
	else if (sequences_job_has(&s->sequences, part) ||
		 part->e.point.next_offset < p->next_offset)
		r = -EINPROGRESS;
	else
		r = commit_merged(part, tag);
	return r == -EINPROGRESS ? store_defer_import(s, part) : r;
}

int store_restart_sequences(struct store *s, struct plog *p, int64_t offset, const void *data,
			    size_t len)
{
	struct sequences t = { 0 };
	int r = len ? sequences_decode(data, len, p->topic_id, &t) : 0;

	t.offset = offset;
	/* A table that was loaded must differ from the one that marks the senders as unknown. */
	if (!t.cnt)
		t.hole_end = len ? MIN(t.hole_end, MAX(offset - 1, 0)) : offset;
	if (!r)
		r = take_snapshot_over(s, p);
	if (!r)
		r = write_snapshot(s, p, &t);
	sequences_fini(&t);
	return r;
}

bool store_lacks_sequences(struct store *s, struct plog *p)
{
	struct sequences t = { 0 };
	bool lacks = p->next_offset && p->start_offset == p->next_offset &&
		     !read_snapshot(s, p, &t) && !t.cnt && t.hole_end == p->next_offset;

	sequences_fini(&t);
	return lacks;
}

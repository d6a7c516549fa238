#include "store/log/cleaner.h"

#include "lib/base/hash.h"
#include "store/log/clean.h"
#include "store/log/marker.h"
#include "store/log/plog_impl.h"
#include "store/log/rewrite.h"

#include <errno.h>
#include <stdlib.h>

enum cleaner_state { K_MAP, K_LOOK, K_WRITE, K_SYNC, K_DIR, K_EMPTY, K_END };

struct cleaner {
	struct plog *p;
	enum cleaner_state state;
	int64_t next, end; /* base offset from which on segments are to be looked at; and the end */
	int64_t now_ms, stamp_ms;
	bool trims;	     /* cleaner_set_trim() */
	int64_t hold_offset; /* cleaner_hold_tombstones() */
	struct clean_map map;
	uint32_t slots_max;
	int64_t first_dirty; /* base offset of the first segment in the map */
	bool is_partial;     /* which filled it alone: the map has its keys before told_offset */
	int64_t told_offset;
	struct clean_rule rule;

	struct segment *seg; /* being looked at; referred to */
	struct meta_scan scan;
	bool scanning;
	uint64_t data_end; /* of what was scanned */
	int64_t next_offset;
	struct buf meta; /* the scan's */
	uint64_t kept, gone;

	struct rewrite w; /* what stays of seg */
	struct buf values;
	struct buf table; /* the expanded metadata of a compressed batch */
	struct record *recs;
	uint32_t recs_cap;
	uint64_t left; /* bytes of this slice */
	struct cleaner_stats stats;
};

/* Replicas are compared by their last record, and some clients wait for the record before the end
 * offset. Like Kafka, a single broker removes it only if max.compaction.lag.ms asks for that. */
static bool keeps_last_record(const struct plog *p)
{
	return p->watermark != INT64_MAX || !p->config.max_clean_lag_ms ||
	       p->config.max_clean_lag_ms == INT64_MAX;
}

void cleaner_set_stamp(struct cleaner *c, int64_t stamp_ms)
{
	c->stamp_ms = stamp_ms;
}

void cleaner_set_trim(struct cleaner *c)
{
	c->trims = true;
	c->rule.drop_keyless = false;
	c->state = K_LOOK;
}

void cleaner_set_erasure(struct cleaner *c, const struct erased_keys *keys)
{
	c->rule = (struct clean_rule){ .map = &c->map, .erased = keys, .last_offset = -1 };
	c->state = K_LOOK;
}

void cleaner_hold_tombstones(struct cleaner *c, int64_t offset)
{
	c->hold_offset = offset;
}

int cleaner_new(struct plog *p, int64_t end, int64_t now_ms, uint32_t slots_max,
		struct cleaner **ret)
{
	struct cleaner *c = calloc(1, sizeof(*c));
	uint64_t seed;
	int r;

	if (!c)
		return -ENOMEM;
	c->p = p;
	c->end = end;
	c->now_ms = c->stamp_ms = now_ms;
	c->hold_offset = INT64_MAX;
	c->slots_max = slots_max;
	buf_init(&c->meta);
	buf_init(&c->values);
	rewrite_init(&c->w, p);
	c->w.only_removes = true;
	r = disk_random(p->disk, &seed, sizeof(seed));
	if (r) {
		cleaner_free(c);
		return r;
	}
	c->map.seed = seed;
	c->rule.map = &c->map;
	c->rule.drop_keyless = p->config.drops_keyless;
	c->rule.last_offset = keeps_last_record(p) ? p->next_offset - 1 : -1;
	*ret = c;
	return 0;
}

static void let_go(struct cleaner *c)
{
	if (c->seg)
		c->seg->leaving = false;
	segment_unref(c->seg);
	c->seg = NULL;
	c->scanning = false;
}

void cleaner_free(struct cleaner *c)
{
	if (!c)
		return;
	let_go(c);
	rewrite_fini(&c->w);
	clean_map_fini(&c->map);
	buf_fini(&c->meta);
	buf_fini(&c->values);
	buf_fini(&c->table);
	free(c->recs);
	free(c);
}

uint32_t cleaner_step_bytes(const struct cleaner *c)
{
	return CLEAN_SLICE_BYTES - (uint32_t)c->left;
}

void cleaner_fds(const struct cleaner *c, int *ret_data_fd, int *ret_meta_fd)
{
	/* An empty one is the log's already. */
	const struct segment *seg = c->w.seg ? c->w.seg : c->seg;

	PRE(seg && seg->data_fd >= 0 && seg->meta_fd >= 0);
	*ret_data_fd = seg->data_fd;
	*ret_meta_fd = seg->meta_fd;
}

bool cleaner_is_committed(const struct cleaner *c)
{
	return c->state == K_DIR || c->state == K_EMPTY;
}

void cleaner_stats(const struct cleaner *c, struct cleaner_stats *ret)
{
	*ret = c->stats;
}

/* The present segment does not hold, or is not given: that is no reason to leave the others. */
#define DAMAGED (-EUCLEAN)

static int of_segment(int r)
{
	return r == -EIO ? DAMAGED : r;
}

/* Whether the segment and the next one, which tells where it ends, can be read. */
static int check_heads(struct plog *p, uint32_t idx)
{
	int r = 0;

	for (uint32_t i = idx; !r && i <= idx + 1; i++) {
		r = segment_load(p->segs[i]);
		if (!r && p->segs[i]->bad_head)
			r = plog_set_fault(p, p->segs[i], SEGMENT_META, 0, "the header is corrupt");
	}
	return r;
}

/* Takes up the next segment. 1; 0: there is none. */
static int take_segment(struct cleaner *c)
{
	struct plog *p = c->p;

	/* The active one is never cleaned. */
	for (uint32_t idx = 0; idx + 1 < p->seg_cnt && p->segs[idx]->base_offset < c->end; idx++) {
		struct segment *seg = p->segs[idx];
		int r;

		if (seg->base_offset < c->next || seg->set_aside)
			continue;
		r = check_heads(p, idx);
		if (r == -EIO) {
			seg->set_aside = true;
			c->stats.set_aside++;
			continue;
		}
		if (r)
			return r;
		c->seg = seg;
		segment_ref(seg);
		return 1;
	}
	return 0;
}

static bool lies_behind_damage(const struct cleaner *c, const struct segment *seg)
{
	for (uint32_t i = 0; c->p->segs[i] != seg; i++) {
		if (c->p->segs[i]->set_aside)
			return true;
	}
	return false;
}

static void scan_begin(struct cleaner *c)
{
	meta_scan_init(&c->scan, c->seg, &c->meta, FORMAT_HEAD_LEN, c->seg->meta_len);
	c->scan.strict = true;
	c->scanning = true;
	c->data_end = 0;
	c->next_offset = c->seg->base_offset;
}

/* Where the scan has ended the segment must: by its values where it was cleaned, else by the next
 * one's base. */
static int check_end(struct cleaner *c)
{
	const struct segment *seg = c->seg;
	uint32_t idx = plog_seg_of_offset(c->p, seg->base_offset);

	ASSERT(c->p->segs[idx] == seg && idx + 1 < c->p->seg_cnt);
	if (seg->generation ? c->data_end == seg->data_len
			    : c->next_offset == c->p->segs[idx + 1]->base_offset)
		return 0;
	return of_segment(plog_set_fault(c->p, seg, SEGMENT_META, c->scan.pos,
					 "batch metadata is missing after this position"));
}

/* The next batch of the segment within this slice. 1; 0: that was all; -EAGAIN; DAMAGED.
 * *ret_tired: none, since the slice is used up. */
static int next_batch(struct cleaner *c, struct batch_head *h, bool *ret_tired)
{
	int r;

	*ret_tired = !c->left;
	if (!c->left)
		return 1;
	if (!c->scanning)
		scan_begin(c);
	r = meta_scan_next(&c->scan, h);
	if (r == -EBADMSG)
		r = plog_set_fault(c->p, c->seg, SEGMENT_META, c->scan.pos,
				   "the batch metadata does not match its checksum");
	if (r > 0) {
		c->left -= MIN(c->left, h->total_len);
		c->data_end = h->data_pos + h->data_len;
		c->next_offset = h->base_offset + h->cnt;
	}
	return r ? of_segment(r) : check_end(c);
}

/* Once more, when its bytes are there. */
static void batch_again(struct cleaner *c, const struct batch_head *h)
{
	c->scan.pos = h->meta_pos;
}

static int bad_values(struct cleaner *c, const struct batch_head *h, const char *what)
{
	return of_segment(plog_set_fault(c->p, c->seg, SEGMENT_DATA, h->data_pos, what));
}

/* Reads the values of the batch that the scan holds. */
static int read_values(struct cleaner *c, const struct batch_head *h)
{
	int fd = segment_fd(c->seg, SEGMENT_DATA), r;

	if (fd < 0)
		return of_segment(fd);
	buf_reset(&c->values);
	r = buf_reserve(&c->values, (size_t)h->data_len + 1);
	if (!r)
		r = segment_read_full(c->seg, c->values.data, h->data_len, h->data_pos);
	c->left -= MIN(c->left, h->plain_len + h->sections_len);
	if (r == -EIO)
		return bad_values(c, h, "read error from the device");
	if (r == -EBADMSG || (!r && hash_xxh3(c->values.data, h->data_len) != h->values_hash))
		return bad_values(c, h, "the values do not match their checksum");
	return r;
}

static int of_records(struct cleaner *c, const struct batch_head *h, int r)
{
	return r == -EBADMSG ? bad_values(c, h, "the records do not match their batch metadata")
			     : r;
}

/* Gets metadata that has the keys of the current batch, and adjusts h to it. After a failure, the
 * scan returns the batch again. */
static int read_keys(struct cleaner *c, struct batch_head *h, bool checks_values,
		     const uint8_t **ret_desc)
{
	struct expansion *x = &c->w.out.decoded;
	bool is_compressed = h->attr & BATCH_COMPRESSED;
	int r = checks_values || is_compressed ? read_values(c, h) : 0;

	*ret_desc = c->scan.desc;
	if (!r && is_compressed)
		r = of_records(c, h, compressed_decode(x, h, c->values.data));
	if (!r && is_compressed) {
		h->attr &= (uint16_t)~BATCH_COMPRESSED;
		buf_reset(&c->table);
		format_put_batch(&c->table, h, x->recs, 0);
		*ret_desc = c->table.data;
		r = buf_err(&c->table);
	}
	if (r)
		batch_again(c, h);
	return r;
}

static void go_on(struct cleaner *c, int64_t next, enum cleaner_state state)
{
	let_go(c);
	c->next = next;
	c->state = state;
}

/* The map holds what it can; segments are cleaned from the first on. */
static void map_end(struct cleaner *c)
{
	go_on(c, 0, K_LOOK);
}

/* The map is full, at that record. What is wholly in it is cleaned now; so is a segment that fills
 * it alone. */
static void map_is_full(struct cleaner *c, int64_t offset)
{
	c->is_partial = c->seg->base_offset == c->first_dirty;
	c->told_offset = offset;
	c->end = c->seg->base_offset + c->is_partial;
	map_end(c);
}

/* The next segment whose keys are told to the map: none before the first dirty one. */
static int map_take(struct cleaner *c)
{
	int r = take_segment(c);

	if (r <= 0) {
		if (!r)
			map_end(c);
		return r;
	}
	c->next = c->seg->base_offset + 1;
	if (c->map.slots)
		return 0;
	if (!clean_is_dirty(c->seg->generation, c->seg->created_ms)) {
		let_go(c);
		return 0;
	}
	c->first_dirty = c->seg->base_offset;
	return clean_map_init(&c->map, (uint64_t)(c->end - c->first_dirty), c->slots_max,
			      c->map.seed);
}

static int step_map(struct cleaner *c)
{
	struct batch_head h;
	const uint8_t *desc;
	int64_t from;
	bool tired;
	int r;

	if (!c->seg)
		return map_take(c);
	while ((r = next_batch(c, &h, &tired)) > 0 && !tired) {
		/* An earlier pass has told those before it. */
		from = c->seg->base_offset == c->first_dirty ? c->seg->told_offset : 0;
		if (h.base_offset + h.cnt <= from)
			continue;
		r = read_keys(c, &h, true, &desc);
		if (r)
			break;
		if (clean_map_put_batch(&c->map, desc, &h, &from)) {
			map_is_full(c, from);
			return 0;
		}
	}
	if (!r)
		let_go(c);
	return MIN(r, 0);
}

/* Whether the map has a part of its keys only. */
static bool is_partly_told(const struct cleaner *c, const struct segment *seg)
{
	return c->is_partial && seg->base_offset == c->first_dirty;
}

static int write_begin(struct cleaner *c)
{
	const struct segment *seg = c->seg;
	/* An erasure compacts nothing, so a dirty segment stays dirty. */
	bool is_partly = is_partly_told(c, seg) || c->rule.erased;
	struct segment_head h = {
		.base_pos = seg->base_pos,
		.prev_max_ts_ms = seg->prev_max_ts_ms,
		.created_ms = seg->created_ms,
	};
	int r;

	if (seg->generation == UINT32_MAX)
		return of_segment(plog_set_fault(c->p, seg, SEGMENT_META, 36,
						 "the generation counter is exhausted"));
	if (clean_is_dirty(seg->generation, seg->created_ms))
		h.created_ms = is_partly || c->trims	    ? CLEAN_PARTLY
			       : lies_behind_damage(c, seg) ? CLEAN_NEVER_WHOLE
							    : c->stamp_ms;
	else if (c->rule.drop_tombstones && c->gone)
		h.created_ms = CLEAN_PURGED;
	c->state = K_WRITE;
	c->scanning = false;
	r = rewrite_begin(&c->w, seg, &h);
	if (r)
		return r;
	c->w.seg->told_offset = is_partly ? c->told_offset : 0;
	c->w.seg->no_tombstones = c->rule.drop_tombstones;
	return 0;
}

/* One without records stays only where the log begins, and behind one that was never cleaned: what
 * is missing behind that is damage. It also stays if it marks where removed tombstones begin or
 * end, because the previous segment would take over its offsets. */
static bool is_needed(const struct cleaner *c)
{
	uint32_t idx = plog_seg_of_offset(c->p, c->seg->base_offset);

	return c->kept || !idx || !c->p->segs[idx - 1]->generation ||
	       (c->seg->created_ms == CLEAN_PURGED) !=
		       (c->p->segs[idx - 1]->created_ms == CLEAN_PURGED);
}

static bool drops_tombstones(const struct cleaner *c)
{
	const struct plog *p = c->p;

	return p->segs[plog_seg_of_offset(p, c->seg->base_offset) + 1]->base_offset <=
		       c->hold_offset &&
	       clean_drops_tombstones(c->seg->generation, c->seg->created_ms, c->now_ms,
				      p->config.delete_retention_ms);
}

static int look_end(struct cleaner *c)
{
	struct segment *seg = c->seg;
	bool is_partly = is_partly_told(c, seg);
	bool is_done = clean_is_dirty(seg->generation, seg->created_ms) && !is_partly;
	bool has_old_head = c->kept && c->p->config.sets_has_batches && !seg->has_batches;

	if (c->gone ||
	    (!c->rule.erased && (!seg->generation || is_done || has_old_head || !is_needed(c))))
		return write_begin(c);
	if (is_partly)
		seg->told_offset = c->told_offset;
	seg->no_tombstones |= c->rule.drop_tombstones;
	go_on(c, seg->base_offset + 1, K_LOOK);
	return 0;
}

static int step_look(struct cleaner *c)
{
	struct batch_head h;
	bool tired;
	int r;

	if (!c->seg) {
		r = take_segment(c);
		if (!r)
			c->state = K_END;
		if (r <= 0)
			return r;
		c->kept = c->gone = 0;
		if (c->trims)
			return write_begin(c);
		c->rule.drop_tombstones = !c->rule.erased && drops_tombstones(c);
		if (!c->map.slots && !c->rule.erased &&
		    (!c->rule.drop_tombstones || c->seg->no_tombstones)) {
			go_on(c, c->seg->base_offset + 1, K_LOOK);
			return 0;
		}
	}
	while ((r = next_batch(c, &h, &tired)) > 0 && !tired) {
		const uint8_t *desc;
		uint32_t kept;

		r = read_keys(c, &h, false, &desc);
		if (r)
			return r;
		kept = clean_count(&c->rule, desc, &h);
		c->kept += kept;
		c->gone += format_is_skip(&h) ? 0 : h.cnt - kept;
	}
	return r ? MIN(r, 0) : look_end(c);
}

/* Puts what stays of the batch that the scan holds into c->w.out. */
static int copy_batch(struct cleaner *c, const struct batch_head *h)
{
	int r = read_values(c, h);

	if (r)
		return r;
	if (format_record_cnt(h) > c->recs_cap) {
		struct record *recs = realloc(c->recs, h->cnt * sizeof(*recs));

		if (!recs)
			return -ENOMEM;
		c->recs = recs;
		c->recs_cap = h->cnt;
	}
	r = clean_put_batch(&c->rule, c->scan.desc, c->values.data, h, c->recs, &c->w.out);
	return of_records(c, h, r);
}

/* Both files are written. */
static int write_end(struct cleaner *c)
{
	c->state = K_SYNC;
	return rewrite_end(&c->w, c->seg);
}

static int step_write(struct cleaner *c)
{
	struct batch_head h;
	bool tired;
	int r, w;

	while ((r = next_batch(c, &h, &tired)) > 0 && !tired) {
		if (c->trims ? h.base_offset + h.cnt <= c->p->start_offset
			     : !(h.attr & BATCH_COMPRESSED) &&
				       !clean_count(&c->rule, c->scan.desc, &h))
			continue;
		r = copy_batch(c, &h);
		if (r) {
			batch_again(c, &h);
			break;
		}
	}
	if (r < 0 && r != -EAGAIN)
		return r;
	w = rewrite_flush(&c->w);
	if (w == -EOVERFLOW)
		return of_segment(plog_set_fault(c->p, c->seg, SEGMENT_META, c->scan.pos,
						 "compaction would make a file larger than 4 GiB"));
	if (w || r)
		return w ? w : MIN(r, 0);
	return write_end(c);
}

/* Both files are stable, and so are their names: the new segment takes the place of the old. */
static int step_commit(struct cleaner *c)
{
	int fd = segment_fd(c->seg, SEGMENT_META), r;
	bool has_begun;

	/* Whoever reads the old segment goes on by its descriptors: its names are the new one's. */
	if (fd >= 0)
		fd = segment_fd(c->seg, SEGMENT_DATA);
	if (fd < 0)
		return fd;
	r = rewrite_commit(&c->w, c->seg, &has_begun);
	if (has_begun)
		c->state = K_DIR;
	return r;
}

/* The rename of .meta is stable: when the values have their name, too, the log is read from the new
 * segment. */
static int step_replace(struct cleaner *c)
{
	uint64_t bytes = c->seg->meta_len + c->seg->data_len;
	int r = rewrite_replace(&c->w, &c->seg);

	if (r)
		return r;
	c->stats.segments++;
	c->stats.bytes_before += bytes;
	c->stats.bytes_after += c->seg->meta_len + c->seg->data_len;
	c->stats.records_gone += c->gone;
	/* The sync before K_EMPTY makes the removal of the marker durable. */
	if (is_needed(c) || marker_remove(c->seg))
		go_on(c, c->seg->base_offset + 1, K_LOOK);
	else
		c->state = K_EMPTY;
	return 0;
}

static int step_empty(struct cleaner *c)
{
	int64_t base = c->seg->base_offset;

	plog_remove_empty(c->p, c->seg);
	c->stats.removed++;
	go_on(c, base + 1, K_LOOK);
	return 0;
}

static enum cleaner_need need_of(const struct cleaner *c)
{
	switch (c->state) {
	case K_MAP:
	case K_LOOK:
	case K_WRITE:
		return CLEANER_STEP;
	case K_SYNC:
		return CLEANER_SYNC_FILES;
	case K_DIR:
	case K_EMPTY:
		return CLEANER_SYNC_DIR;
	case K_END:
		break;
	}
	return CLEANER_END;
}

/* The segment stays as it is, and its keys count for nothing: the map is made anew without it. */
static int set_aside(struct cleaner *c)
{
	uint64_t seed = c->map.seed;
	int r = rewrite_forget(&c->w);

	c->seg->set_aside = true;
	c->stats.set_aside++;
	if (c->state == K_MAP) {
		clean_map_fini(&c->map);
		c->map.seed = seed;
		go_on(c, 0, K_MAP);
	} else {
		go_on(c, c->seg->base_offset + 1, K_LOOK);
	}
	return r;
}

int cleaner_step(struct cleaner *c, enum cleaner_need *ret)
{
	WORK_ON_LOG(c->p);
	int r = 0;

	c->left = CLEAN_SLICE_BYTES;
	switch (c->state) {
	case K_MAP:
		r = step_map(c);
		break;
	case K_LOOK:
		r = step_look(c);
		break;
	case K_WRITE:
		r = step_write(c);
		break;
	case K_SYNC:
		r = step_commit(c);
		break;
	case K_DIR:
		r = step_replace(c);
		break;
	case K_EMPTY:
		r = step_empty(c);
		break;
	case K_END:
		break;
	}
	if (r == DAMAGED)
		r = set_aside(c);
	if (!r)
		*ret = need_of(c);
	return r;
}

int cleaner_stop(struct cleaner *c)
{
	int r = 0;

	if (c->state == K_DIR) {
		r = disk_sync_dir(c->p->disk, c->p->dir);
		if (r)
			return r;
		r = step_replace(c);
		/* A name that is refused is given by the next start. */
		if (r)
			return r == -EIO ? r : 0;
		r = disk_sync_dir(c->p->disk, c->p->dir);
	} else {
		r = rewrite_forget(&c->w);
	}
	return r;
}

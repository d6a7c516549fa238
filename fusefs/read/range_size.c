/*
 * Computes the size of an open range, a slice at a time, and builds its index on the way.
 */
#include "fusefs/read/range_impl.h"

#include "fusefs/read/render.h"
#include "lib/base/hash.h"
#include "shared/backend/backend_values.h"

#include <stdlib.h>

/* The cost of looking up the ends of one partition, in the unit of part_work(). */
#define MEASURE_WORK 512
/* A shorter range is rendered in one slice, so caching its index would gain nothing. */
#define CACHE_MIN_BYTES MIB
/* After a seek backwards, the index starts at most this far before the read. */
#define BACK_BYTES_MAX (4 * MIB)

/* Sets the two parts of a key that change when a range is rendered differently. */
static int get_versions(struct fs *fs, const struct handle *h, struct range_key *ret)
{
	ret->records = ret->schemas = 0;
	for (uint32_t i = 0; i < h->range->s.part_cnt; i++) {
		int64_t cnt = part_rewrite_cnt(range_part(h, i));

		ret->records = hash_xxh3_seed(&cnt, sizeof(cnt), ret->records);
	}
	if (!h->renderer)
		return 0;
	return be_value_fingerprint(fs->host, &h->renderer->who, &ret->schemas);
}

int range_find_ends(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	bool is_stale = false;
	int err;

	if (r->s.phase != RANGE_NEW || r->s.has_size || h->frontier)
		return 0;
	err = h->ops->range->get_ends(rc, h, r->first, r->stop, &is_stale);
	if (!err)
		err = get_versions(fs, h, &r->key);
	if (err)
		return err;
	for (uint32_t i = 0; i < r->s.part_cnt; i++) {
		int64_t start = part_view(range_part(h, i))->start;

		is_stale |= r->first[i] < MIN(start, r->stop[i]);
		r->first[i] = MIN(MAX(r->first[i], start), r->stop[i]);
	}
	r->s.is_stale = is_stale;
	r->s.has_ends = true;
	/* The name of a file could give one partition any such ends, so a client that has supplied
	 * them gains nothing. Its next connection can then continue an unfinished index. */
	if (h->part && !h->key && h->view.format != VIEW_LINES)
		r->is_untrusted = false;
	r->s.records = r->key.records;
	r->s.schemas = r->key.schemas;
	return 0;
}

static void seek_first(struct range *r)
{
	*r->walk.at = (struct range_mark){ .max_ts_ms = INT64_MIN };
	memcpy(r->walk.at->next, r->first, r->s.part_cnt * sizeof(*r->first));
	range_walk_seek(&r->walk, NULL);
}

static int begin(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	struct range_walk *w = &r->walk;
	int64_t work_left = w->work_left;
	int err = range_find_ends(rc, fs, h);

	if (err)
		return err;
	range_walk_fini(w);
	*w = (struct range_walk){
		.h = h, .cnt = r->s.part_cnt, .stop = r->stop, .work_left = work_left
	};
	/* A range of lines is read by bytes only if all offsets between its ends are in the span.
	 */
	w->is_timed = h->mode == READ_WINDOW && consume_is_timed(h, &w->span);
	err = range_walk_init(w);
	if (err)
		return err;
	r->may_have_gaps = w->is_timed || topic_may_have_gaps(h->topic) || h->key;
	buf_reset(&r->text);
	r->measured = 0;
	r->span_bytes = 0;
	r->s.phase = RANGE_MEASURING;
	return 0;
}

static int measure_partition(struct read_ctx *rc, struct handle *h, uint32_t idx)
{
	struct range *r = h->range;
	struct be_partition *part = range_part(h, idx);
	int64_t cnt = r->stop[idx] - r->first[idx], first = r->first[idx], found = cnt;
	uint64_t from, to;
	int err;

	if (!cnt || h->key)
		return 0;
	err = range_pos_of(rc, part, first, &from);
	if (!err)
		err = range_pos_of(rc, part, r->stop[idx], &to);
	/* The topic may have been compacted under an earlier configuration. */
	if (!err && !r->may_have_gaps)
		err = part_back_offsets(rc, part, r->stop[idx], cnt, &first, &found);
	if (err)
		return err;
	r->may_have_gaps |= first != r->first[idx] || found != cnt;
	r->s.base_pos = from;
	r->span_bytes += to - from;
	return 0;
}

static int make_key(struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	const struct range_walk *w = &r->walk;
	const uint64_t what[] = { h->topic->serial,
				  h->view.format,
				  h->part ? h->part->number : UINT64_MAX,
				  h->key ? h->key->id : 0,
				  w->is_timed,
				  w->is_timed ? (uint64_t)w->span.from_ms : 0,
				  w->is_timed ? (uint64_t)w->span.to_ms : 0 };

	int err = get_versions(fs, h, &r->key);

	if (err)
		return err;
	r->is_cacheable = true;
	/* Another broker does not report when it compacts a log. */
	for (uint32_t i = 0; topic_may_have_gaps(h->topic) && i < w->cnt; i++)
		r->is_cacheable &= part_rewrite_cnt(range_part(h, i)) >= 0;
	/* The bytes that the sequential reader has returned must be the start of those sized. */
	if (h->frontier && !r->s.has_size &&
	    (!r->is_cacheable || r->key.records != r->s.records || r->key.schemas != r->s.schemas))
		return RANGE_CHANGED;
	r->key.start =
		hash_xxh3_seed(r->first, w->cnt * sizeof(*r->first), hash_xxh3(what, sizeof(what)));
	/* Compaction may have been switched on and off again. */
	r->key.records += (uint64_t)h->topic->changed_ms;
	return 0;
}

/* Replaces the index by one that starts at the walk's mark. */
static int restart_index(struct range *r)
{
	buf_reset(&r->index.marks);
	r->index = (struct range_index){ .marks = r->index.marks, .part_cnt = r->s.part_cnt };
	r->must_seek = true;
	return range_index_add(&r->index, r->walk.at, false);
}

/* Starts the index, with a copy of a cached one if possible. */
static int begin_index(struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	int err = make_key(fs, h);

	if (err)
		return err;
	if (!r->cached_stop)
		r->cached_stop = calloc(r->s.part_cnt, sizeof(*r->cached_stop));
	if (!r->cached_stop)
		return -ENOMEM;
	buf_fini(&r->index.marks);
	r->index = (struct range_index){ .part_cnt = r->s.part_cnt };
	if (r->is_cacheable && range_cache_get(&fs->ranges, &r->key, &r->index, r->cached_stop)) {
		/* Prepare to look at the first new record of each partition. */
		for (uint32_t i = 0; i < r->s.part_cnt; i++)
			r->walk.at->next[i] = MIN(r->cached_stop[i], r->stop[i]);
		range_walk_seek(&r->walk, NULL);
		r->s.phase = RANGE_ADOPTING;
		return 0;
	}
	seek_first(r);
	err = restart_index(r);
	if (!err)
		r->s.phase = RANGE_SIZING;
	return err;
}

static int measure(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;

	/* A dense range keeps its size over a restart, even if its start has been deleted. */
	if (r->s.has_size && r->s.is_dense)
		return begin_index(fs, h);
	for (; h->view.format == VIEW_LINES && r->measured < r->s.part_cnt; r->measured++) {
		int err = r->walk.work_left > 0 ? measure_partition(rc, h, r->measured)
						: -EINPROGRESS;

		if (err)
			return err;
		r->walk.work_left -= MEASURE_WORK;
	}
	r->s.is_dense = h->view.format == VIEW_LINES && !r->may_have_gaps && !r->s.has_size;
	if (r->s.is_dense)
		r->s.size = r->span_bytes;
	return begin_index(fs, h);
}

static int adopt(struct read_ctx *rc, struct range *r)
{
	int err = range_walk_peek(rc, &r->walk);

	if (err)
		return err;
	range_index_move_end(&r->index, r->cached_stop, r->stop, r->walk.head_ts_ms);
	r->must_seek = true;
	r->s.phase = RANGE_SIZING;
	return 0;
}

/* Checking that values are valid JSON takes a third of the time. It need not be repeated between
 * two marks if all values passed, because the hash at the second mark detects any change. */
static int walk_jsonl(struct read_ctx *rc, struct range *r, struct jsonl_writer *writer,
		      bool *ret_is_end)
{
	const struct range_mark *from = range_index_find(&r->index, r->walk.at->pos);
	const struct range_mark *to = range_index_next(&r->index, from);
	const uint64_t before = writer->irregular_cnt;
	int err;

	writer->skips_scan = to && to->irregular_cnt == from->irregular_cnt;
	err = range_walk_next(rc, &r->walk, ret_is_end);
	writer->skips_scan = false;
	r->walk.at->irregular_cnt += writer->irregular_cnt - before;
	return err;
}

int range_next_piece(struct read_ctx *rc, struct range *r, bool *ret_is_end)
{
	struct renderer *renderer = r->walk.h->renderer;
	const struct range_mark *at = r->walk.at, *m;
	const uint64_t start = at->pos;
	int err;

	r->walk.is_dense = r->s.is_dense;
	r->walk.is_counted = r->s.phase == RANGE_SIZED && start >= r->counted_pos;
	err = renderer ? walk_jsonl(rc, r, &renderer->writer, ret_is_end)
		       : range_walk_next(rc, &r->walk, ret_is_end);
	if (err)
		return err;
	if (r->walk.is_counted)
		r->counted_pos = at->pos;
	if (r->s.phase == RANGE_SIZED && (*ret_is_end ? at->pos != r->s.size : at->pos > r->s.size))
		return RANGE_CHANGED;
	m = range_index_find(&r->index, at->pos);
	if (m->pos > start) {
		if (m->pos != at->pos || m->hash != at->hash)
			return RANGE_CHANGED;
		r->verified_pos = at->pos;
	} else if (m == range_index_last(&r->index) && !r->index.is_complete) {
		r->index.uses_schemas |= renderer && renderer->packed_cnt;
		err = range_index_add(&r->index, at, *ret_is_end);
		r->verified_pos = at->pos;
	}
	return err;
}

void range_share_index(struct fs *fs, const struct range *r)
{
	if (r->is_cacheable && !r->is_untrusted && r->s.phase >= RANGE_SIZING &&
	    r->index.marks.len && !range_index_at(&r->index, 0)->pos &&
	    range_index_last(&r->index)->pos >= CACHE_MIN_BYTES)
		range_cache_put(&fs->ranges, &r->key, &r->index, r->stop);
}

int range_approach(struct read_ctx *rc, struct range *r, uint64_t off)
{
	const uint64_t last = range_index_last(&r->index)->pos;
	const bool is_before = off < range_index_at(&r->index, 0)->pos;
	const int64_t work_left = r->walk.work_left;
	int err;

	if (!r->s.is_dense ||
	    (!is_before && off <= last + r->index.spacing + 4 * range_seek_slack(r->s.part_cnt)))
		return 0;
	/* A program that jumps around is better served by a complete index, so the searches
	 * together never cost much more than building one. */
	if (r->seek_work > r->s.size / 32 || !range_seek_is_possible(&r->walk, r->first)) {
		if (!is_before)
			return 0;
		seek_first(r);
		return restart_index(r);
	}
	/* A program that reads backwards gets an index that is twice as long each time. */
	err = range_seek(rc, &r->seek, &r->walk, r->first,
			 is_before ? off - MIN(off, MIN(last - off, (uint64_t)BACK_BYTES_MAX))
				   : off);
	r->seek_work += (uint64_t)(work_left - r->walk.work_left);
	if (err == -EINPROGRESS || err == -EAGAIN)
		return err;
	free(r->seek);
	r->seek = NULL;
	if (err)
		return err;
	r->seek_work += (off - r->walk.at->pos) / 32;
	return restart_index(r);
}

/* Compaction can change a range at any moment, also between the fstat and the first read of `cat`.
 * A short range therefore keeps the bytes that were sized. jsonl always shows the current state of
 * the schemas instead. For a key, this saves a second lookup of each record. */
static void keep_piece(struct handle *h)
{
	struct range *r = h->range;
	const struct buf *piece = &r->walk.piece;

	if ((topic_may_have_gaps(h->topic) || h->key) && !h->renderer &&
	    r->walk.at->pos < CACHE_MIN_BYTES && r->walk.at->pos == r->text.len + piece->len)
		buf_put(&r->text, piece->data, piece->len);
}

static int render_rest(struct read_ctx *rc, struct handle *h)
{
	struct range *r = h->range;
	bool is_end;

	if (r->must_seek)
		range_walk_seek(&r->walk, range_index_last(&r->index));
	r->must_seek = false;
	for (;;) {
		int err;

		if (r->index.is_complete)
			return 0;
		err = range_next_piece(rc, r, &is_end);
		if (err) {
			r->must_seek = err != -EINPROGRESS && err != -EAGAIN;
			return err;
		}
		keep_piece(h);
		buf_reset(&r->walk.piece);
	}
}

static int finish(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	int err = r->s.is_dense ? 0 : render_rest(rc, h);

	if (err)
		return err;
	if (!r->s.is_dense) {
		const struct range_mark *end = range_index_last(&r->index);

		if (r->s.has_size && (r->s.size != end->pos || r->s.hash != end->hash))
			return RANGE_CHANGED;
		r->s.size = end->pos;
		r->s.hash = end->hash;
		range_share_index(fs, r);
	}
	r->s.has_size = true;
	r->s.is_active |= !h->frontier;
	r->s.phase = RANGE_SIZED;
	r->must_seek = true;
	return 0;
}

static int step(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;

	/* The sequential reader fits Kafka batches to each read, so its bytes cannot be predicted.
	 */
	if (h->frontier && (h->view.format == VIEW_BATCH || !r->s.has_ends))
		return -EFBIG;
	switch ((enum range_phase)r->s.phase) {
	case RANGE_NEW:
		return begin(rc, fs, h);
	case RANGE_MEASURING:
		return measure(rc, fs, h);
	case RANGE_ADOPTING:
		return adopt(rc, r);
	case RANGE_SIZING:
		return finish(rc, fs, h);
	case RANGE_SIZED:
	case RANGE_SEQUENTIAL:
		break;
	}
	return 0;
}

/* Ends the attempt to compute a size, because of an error that a retry would not fix. */
static void give_up(struct fs *fs, struct handle *h, int err)
{
	struct range *r = h->range;

	range_share_index(fs, r);
	r->s.phase = RANGE_SEQUENTIAL;
	if (r->s.has_size) {
		r->s.is_lost = r->s.is_active;
		return;
	}
	/* A tool that trusts the size must read far enough to get the error, not see an empty file.
	 * Any other program still gets the records before the error. */
	r->s.size = 0;
	if (err != -EFBIG && !h->frontier)
		r->s.size = (r->walk.at ? r->walk.at->pos + r->walk.piece.len : 0) + 1;
	r->s.has_size = true;
}

static bool has_start_moved(const struct handle *h)
{
	const struct range *r = h->range;

	for (uint32_t i = 0; i < r->s.part_cnt; i++)
		if (r->first[i] < MIN(r->stop[i], part_view(range_part(h, i))->start))
			return true;
	return false;
}

int range_compute_size(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	int err = 0;

	if (r->s.phase >= RANGE_SIZED)
		return 0;
	while (!err && r->s.phase < RANGE_SIZED) {
		err = step(rc, fs, h);
		/* Retention has moved the start. Nothing was returned yet, so start again there. */
		if (err == -ESTALE && r->s.phase != RANGE_NEW && !r->s.has_size && !h->frontier &&
		    has_start_moved(h)) {
			r->s.phase = RANGE_NEW;
			return -EINPROGRESS;
		}
	}
	if (err == -EFBIG || err == -EIO || err == -ESTALE || err == -ENODATA ||
	    err == RANGE_CHANGED) {
		give_up(fs, h, err);
		err = 0;
	}
	if (!err)
		range_changed(fs, h);
	return err;
}

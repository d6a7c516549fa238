/*
 * Repairs the objects of one partition. Any replica can do so, because the commit fails if the
 * manifest has changed in the meantime.
 *
 *   read what is left of the manifest -> list the ranges -> build a new manifest -> commit
 *
 * The new manifest covers the same offsets. For each offset, it takes the first of these:
 *
 *   1. the old manifest's range, if that is intact
 *   2. a new range from the local log
 *   3. a new range from the intact blocks of a listed object
 *   4. the old manifest's damaged range, or a placeholder
 *
 * A listed object is copied and never named, because a sweep may be about to delete it. A repair
 * does not raise the log start, so no reader skips lost records without an error.
 */
#include "daemon/tiering/tiering_repair.h"

#include <stdio.h>
#include <stdlib.h>

#define OBJECT_LEN_MAX GIB

static struct old_range *old_at(const struct repair *x, size_t idx)
{
	struct old_range *v = (void *)x->old.data;

	return idx < x->old.len / sizeof(*v) ? &v[idx] : NULL;
}

static struct source *source_at(const struct repair *x, size_t idx)
{
	struct source *v = (void *)x->sources.data;

	return idx < x->sources.len / sizeof(*v) ? &v[idx] : NULL;
}

/* ---- The result ---- */

static void report_losses(struct tier_job *j, const struct buf *losses)
{
	const struct tier_loss *v = (const void *)losses->data;
	size_t cnt = losses->len / sizeof(*v);

	for (size_t i = 0; i < cnt; i++) {
		int64_t start = v[i].start;

		while (i + 1 < cnt && v[i + 1].start == v[i].end)
			i++;
		tier_warn(
			j->all, j->part, -EIO,
			"the object store has lost the offsets %lld to %lld, and broker %u has no "
			"copy of them",
			(long long)start, (long long)v[i].end - 1, j->all->host->options->node);
	}
}

/* A listing shows which ranges are missing, but not which ones are corrupt. */
static void tell_replicas(struct tier_job *j)
{
	const struct repair *x = repair_of(j);
	const struct old_range *o;

	for (size_t i = 0; x->losses.len && (o = old_at(x, i)); i++)
		if (o->state == OLD_CORRUPT &&
		    (x->must_report || tier_is_suspect(&x->suspects, o->e.span.start)))
			notice_send(j->all, NOTICE_REPAIR, j->part, o->e.span.start);
	notice_send(j->all, NOTICE_REPAIR, j->part, -1);
}

static void finish(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	struct buf known = j->tp->repair.losses;

	if (x->losses.len && (x->must_report || known.len != x->losses.len ||
			      memcmp(known.data, x->losses.data, known.len) != 0))
		report_losses(j, &x->losses);
	if (x->is_changed)
		tier_warn(
			j->all, j->part, -EIO,
			"objects were missing or corrupt; a repair has uploaded %llu local records "
			"again, and recovered %llu from other objects",
			(unsigned long long)x->local_cnt, (unsigned long long)x->salvaged_cnt);
	/* Another replica may have the lost records, or may still count repaired ones as lost. */
	if (part_is_replicated(j->part) &&
	    (x->is_changed || (!x->is_asked && (x->losses.len || known.len))))
		tell_replicas(j);
	j->all->repair_cnt += x->is_changed;
	j->tp->repair.losses = x->losses;
	j->tp->repair.corrupt_end = x->local_start;
	j->tp->repair.done_ms = host_round_ms(j->all->host);
	j->tp->must_reserve = false;
	/* A log that cannot be downloaded is never checked. Its download has found the loss. */
	j->tp->check.is_hurried &= !(part_must_resume(j->part) && x->losses.len);
	x->losses = known;
	x->is_done = true;
	job_succeed(j);
}

/* ---- The new manifest ---- */

static void add_loss(struct repair *x, const struct tier_span *s, int64_t range)
{
	struct tier_loss loss = { MAX(s->start, x->u.extent.start), s->end, range };

	if (loss.start < loss.end)
		buf_put(&x->losses, &loss, sizeof(loss));
}

static int keep(struct repair *x, const struct old_range *o)
{
	for (uint32_t i = 0; o->state != OLD_INTACT && i < o->e.block_cnt; i++)
		if (o->state != OLD_CORRUPT || o->is_bad[i])
			add_loss(x, &o->e.blocks[i].span, o->e.span.start);
	return tier_manifest_append(&x->u.in.root, &o->e);
}

/* An empty span where the new manifest ends. */
static struct tier_span manifest_end(const struct repair *x)
{
	const struct tier_entry *last = tier_manifest_last(&x->u.in.root);

	return (struct tier_span){ .start = last ? last->span.end : x->u.extent.start,
				   .start_pos = last ? last->span.end_pos : x->u.extent.start_pos,
				   .last_epoch = last ? last->span.last_epoch : -1 };
}

/* The lost records expire with the ones that follow them. */
static int add_placeholder(struct repair *x, const struct tier_span *next)
{
	struct tier_block b = { .span = manifest_end(x), .frame.len = TIER_PLACEHOLDER_LEN };
	struct old_range o = { .e = { .block_cnt = 1, .blocks = &b }, .state = OLD_MISSING };

	b.span.end = next->start;
	b.span.end_pos = next->start_pos;
	b.span.max_ts_ms = MIN(next->min_ts_ms, x->u.extent.max_ts_ms);
	b.span.record_cnt = b.span.end - b.span.start;
	b.span.bytes = o.e.ref.len = TIER_PLACEHOLDER_LEN;
	if (b.span.end == x->u.extent.end)
		b.span.last_epoch = x->u.extent.last_epoch;
	o.e.span = b.span;
	o.e.ref.name = (struct tier_name){ TIER_RANGE, x->u.stamp, b.span.start, b.span.end };
	x->is_changed = true;
	return b.span.end_pos < b.span.start_pos ? -ERANGE : keep(x, &o);
}

/* Extends the new manifest to the start of `next`, with ranges that cannot be read. An old range
 * keeps its name if possible, so that putting its object back is enough. */
static int add_lost(struct repair *x, const struct tier_span *next)
{
	int r = 0;

	for (int64_t end; !r && (end = manifest_end(x).start) < next->start;) {
		const struct old_range *o = old_at(x, x->kept_idx);

		if (o && MAX(o->e.span.start, x->u.extent.start) < end)
			x->kept_idx++;
		else if (!o || o->e.span.end > next->start)
			r = add_placeholder(x, next);
		else
			r = o->e.span.start > end ? add_placeholder(x, &o->e.span) : keep(x, o);
	}
	return r;
}

static int add(struct repair *x, const struct old_range *o)
{
	x->at = o->e.span.end;
	x->pos = o->e.span.end_pos;
	return add_lost(x, &o->e.span) ?: keep(x, o);
}

static void commit(struct repair *x)
{
	const struct tier_extent *e = &x->u.extent;
	const struct tier_span end = { .start = e->end,
				       .start_pos = e->end_pos,
				       .min_ts_ms = INT64_MAX };
	struct tier_job *j = &x->u.in.job;
	int r = add_lost(x, &end) ?: buf_err(&x->losses);
	const struct tier_span *first;

	if (r || manifest_end(x).start_pos != e->end_pos) {
		job_end(j, r ?: -ERANGE);
		return;
	}
	first = &x->u.in.root.v->span;
	ASSERT(first->start <= e->start && manifest_end(x).start == e->end);
	x->u.oldest = (struct tier_oldest){ first->end, first->max_ts_ms, first->bytes };
	if (x->is_changed)
		upload_commit(j);
	else if (j->tp->must_reserve)
		job_propose(j, &(struct tier_change){ .action = TIER_RESERVE }, finish);
	else
		finish(j);
}

/* ---- Building a range ---- */

static void advance(struct tier_job *j);

static void on_range(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	const struct old_range built = { .e = x->u.builder.range, .state = OLD_INTACT };
	int r = add(x, &built);

	*(x->source ? &x->salvaged_cnt : &x->local_cnt) += (uint64_t)built.e.span.record_cnt;
	x->is_changed = true;
	if (r)
		job_end(j, r);
	else
		advance(j);
}

static int64_t usable_start(const struct repair *x, const struct source *s)
{
	return MAX(MAX(s->name.start, s->tried_end), x->at);
}

static void skip_source(struct tier_job *j)
{
	repair_of(j)->source->tried_end = repair_of(j)->u.target;
	advance(j);
}

static void on_salvaged(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	struct upload *u = &x->u;

	if (u->err == -ENODATA) {
		skip_source(j);
	} else if (u->err) {
		job_end(j, u->err);
	} else if (u->builder.range.span.start > usable_start(x, x->source)) {
		/* Another object may have the records of the corrupt blocks. */
		x->source->tried_end = u->builder.range.span.start;
		advance(j);
	} else {
		job_put(j, &u->builder.range.ref.name, &u->builder.object, on_range);
	}
}

static void on_source(struct tier_job *j)
{
	struct upload *u = &repair_of(j)->u;

	u->used_ms = j->all->host->now_ms;
	u->expiry = (struct sequences_expiry){ .client_ms = INT64_MIN, .broker_ms = INT64_MAX };
	job_call(j, salvage_range, on_salvaged);
}

static void on_senders(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	int r = upload_take_senders(&x->u, x->at);

	if (manifest_end(x).start < x->at)
		x->u.senders.hole_end = x->at;
	j->on_damage = x->source ? skip_source : NULL;
	if (r)
		job_end(j, r);
	else if (x->source)
		reader_get(&x->u.in, &x->source->name, 0, OBJECT_LEN_MAX, on_source);
	else
		upload_range(&x->u, x->at, x->pos, manifest_end(x).last_epoch);
}

static void build(struct repair *x)
{
	x->u.in.job.on_damage = on_senders;
	buf_reset(&x->u.in.senders);
	reader_get_senders(&x->u.in, on_senders);
}

/* Builds a range of the batches before a corrupt local one, and then looks for another source. */
static void pass_corrupt_batch(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	const struct tier_span built = x->u.builder.range.span;
	int r;

	if (built.end > x->at) {
		x->u.target = built.end;
		x->u.target_pos = built.end_pos;
		build(x);
		return;
	}
	r = part_skip_corruption(j->part, x->at, &x->local_start, &x->local_pos);
	if (r || x->local_start <= x->at)
		job_end(j, r ?: -EIO);
	else
		advance(j);
}

/* ---- Choosing a source ---- */

/* Whether the store may have ranges from before a compacted log was last uploaded as a whole. Such
 * a range can have a value whose tombstone the newer ranges lack, so the two must not be mixed. */
static bool was_rewritten(const struct repair *x)
{
	if (x->u.in.job.part->topic->erasure.has_begun && x->u.extent.rewrite_cnt)
		return true;
	return x->u.in.job.part->topic->tiering->is_compacted && x->u.extent.rewrite_cnt > 1;
}

/* Of several attempts to upload an offset, the last one was committed. */
static bool is_better(const struct repair *x, const struct source *a, const struct source *b)
{
	int64_t a_start = usable_start(x, a), b_start = usable_start(x, b);

	if (a_start != b_start)
		return a_start < b_start;
	if (b == &x->own)
		return false;
	if (was_rewritten(x) && a->name.end != b->name.end)
		return a->name.end > b->name.end;
	if (a->distance != b->distance)
		return a->distance < b->distance;
	if (a->name.stamp.leader_epoch != b->name.stamp.leader_epoch)
		return a->name.stamp.leader_epoch > b->name.stamp.leader_epoch;
	return a->name.stamp.generation > b->name.stamp.generation;
}

/* If the old manifest has the range, it shows which ancestor the offsets belong to. */
static bool is_related(const struct repair *x, const struct source *s)
{
	return !s->distance || !x->range || tier_is_placeholder(&x->range->e) ||
	       (s->distance == 1 && x->u.in.job.remote.borrowed_end) ||
	       !memcmp(s->name.stamp.incarnation, x->range->e.ref.name.stamp.incarnation, 16);
}

/* Whether the source can replace a placeholder, and leaves no gap before any later ranges. */
static bool fills_placeholder(const struct repair *x, const struct source *s)
{
	const struct tier_entry *e = &x->range->e;

	return tier_is_placeholder(e) &&
	       (e->span.end == x->u.extent.end || s->name.end == e->span.end);
}

static struct source *best_source(struct repair *x)
{
	struct source *best = NULL, *s;

	/* A listing may lack the old range. */
	if (x->range && x->range->state == OLD_CORRUPT && x->own.tried_end < x->u.target) {
		x->own.name = x->range->e.ref.name;
		best = &x->own;
	}
	for (size_t i = 0; (s = source_at(x, i)); i++) {
		if (usable_start(x, s) >= MIN(s->name.end, x->u.target))
			continue;
		/* Without a manifest, only ranges that follow each other exactly belong together.
		 */
		if (was_rewritten(x) && ((x->range && !fills_placeholder(x, s)) ||
					 (s->name.start != x->at && x->at != x->u.extent.start)))
			continue;
		if (is_related(x, s) && (!best || is_better(x, s, best)))
			best = s;
	}
	return best;
}

/* Whether the local log has a committed record between these offsets. */
static bool is_local(const struct repair *x, int64_t start, int64_t end)
{
	const struct be_partition *p = x->u.in.job.part;

	return x->trusts_log && !part_must_resume(p) &&
	       MAX(start, MAX(part_log(p).start, x->local_start)) < MIN(end, part_committed_end(p));
}

/* Whether a failed upload or an earlier repair has left a copy of some of the records. */
static bool has_copy(const struct repair *x, const struct old_range *o,
		     const struct tier_span *span)
{
	const struct source *s;

	for (size_t i = 0; (s = source_at(x, i)); i++)
		if (s->name.start < span->end && s->name.end > span->start &&
		    s->tried_end != INT64_MAX && !tier_name_equals(&s->name, &o->e.ref.name))
			return true;
	return false;
}

/* A corrupt range stays as it is if a new one would have the same gaps. */
static bool can_improve(const struct repair *x, const struct old_range *o)
{
	bool has_loss = false;

	for (uint32_t i = 0; i < o->e.block_cnt; i++) {
		const struct tier_span *s = &o->e.blocks[i].span;

		if (o->is_bad[i] &&
		    (is_local(x, s->start, s->end) || (!was_rewritten(x) && has_copy(x, o, s))))
			return true;
		has_loss |= o->is_bad[i] && s->end > x->at;
	}
	return !has_loss;
}

/* Returns false if the records from `at` to the target that it has set are lost. */
static bool find_records(struct repair *x)
{
	const struct old_range *o = old_at(x, x->old_idx);
	const struct be_partition *p = x->u.in.job.part;

	x->u.target = x->range ? o->e.span.end : o ? o->e.span.start : x->u.extent.end;
	x->u.target_pos = x->range ? o->e.span.end_pos
			  : o	   ? o->e.span.start_pos
				   : x->u.extent.end_pos;
	x->source = NULL;
	if (is_local(x, x->at, x->at + 1)) {
		if (part_committed_end(p) < x->u.target) {
			x->u.target = part_committed_end(p);
			x->u.target_pos = part_committed_pos(p);
		}
		return true;
	}
	if (is_local(x, x->at, x->u.target)) {
		x->u.target = MAX(part_log(p).start, x->local_start);
		x->u.target_pos = MAX(part_log(p).start_pos, x->local_pos);
	}
	x->source = best_source(x);
	return x->source;
}

/* ---- Checking the old ranges ---- */

static int by_name(const void *a, const void *b)
{
	const struct tier_name *x = a, *y = b;

	if (x->stamp.random != y->stamp.random)
		return x->stamp.random < y->stamp.random ? -1 : 1;
	return (x->start > y->start) - (x->start < y->start);
}

static void on_verified(struct tier_job *j)
{
	if (repair_of(j)->u.err)
		job_end(j, repair_of(j)->u.err);
	else
		advance(j);
}

static void on_old_range(struct tier_job *j)
{
	job_call(j, salvage_verify, on_verified);
}

/* Returns false if the range has to be downloaded first. */
static bool has_state(struct repair *x, struct old_range *o)
{
	struct tier_job *j = &x->u.in.job;
	const struct tier_name *name = &o->e.ref.name;

	if (o->state != OLD_UNKNOWN)
		return true;
	o->state = OLD_MISSING;
	if (tier_is_placeholder(&o->e))
		return true;
	if (!tier_is_suspect(&x->suspects, name->start) && !tier_is_lost(j->tp, name->start) &&
	    x->sources.len &&
	    bsearch(name, x->sources.data, x->sources.len / sizeof(struct source),
		    sizeof(struct source), by_name)) {
		o->state = OLD_INTACT;
		return true;
	}
	j->on_damage = advance;
	reader_get(&x->u.in, name, 0, o->e.ref.len, on_old_range);
	return false;
}

/* Part of a compacted log could lack the tombstones of values in the other ranges. */
static bool hands_over(struct repair *x)
{
	struct tier_job *j = &x->u.in.job;

	if (!j->part->topic->tiering->is_compacted || part_must_resume(j->part))
		return false;
	j->tp->repair.must_replace = part_is_leader(j->part);
	x->is_done = true;
	job_succeed(j);
	return true;
}

static void advance(struct tier_job *j)
{
	struct repair *x = repair_of(j);
	int r = 0;

	while (!r && x->at < x->u.extent.end) {
		struct old_range *o;

		while ((o = old_at(x, x->old_idx)) && o->e.span.end <= x->at)
			x->old_idx++;
		o = x->range = o && o->e.span.start <= x->at ? o : NULL;
		if ((o && !has_state(x, o)) || ((!o || o->state != OLD_INTACT) && hands_over(x)))
			return;
		if (o && x->at == MAX(o->e.span.start, x->u.extent.start) &&
		    (o->state == OLD_INTACT || (o->state == OLD_CORRUPT && !can_improve(x, o)))) {
			r = add(x, o);
		} else if (find_records(x)) {
			build(x);
			return;
		} else {
			x->at = x->u.target;
			x->pos = x->u.target_pos;
		}
	}
	if (r)
		job_end(j, r);
	else
		commit(x);
}

/* ---- Listing ---- */

/*
 * The end of the records that the partition shares with the ancestor that is listed next. After the
 * fork, the ancestor may have given the offsets to other records. The metadata has only the last
 * fork, and not even that after a take-over by release a5058bed. The estimate for the other forks
 * is the start of the descendant's first range.
 */
static int64_t next_fork(const struct repair *x)
{
	const struct tier_job *j = &x->u.in.job;
	const struct metadata_tiering *t = metadata_tiering(metalog_state(j->all->host->meta));

	if (x->distance > t->ancestor_cnt)
		return 0;
	if (x->distance == 1 &&
	    (j->remote.borrowed_end || t->ancestors[t->ancestor_cnt - 1].objects != ANCESTOR_OWNED))
		return j->remote.borrowed_end;
	return MIN(x->fork, x->first_start);
}

static int by_epoch(const void *a, const void *b)
{
	const struct source *x = a, *y = b;

	if (x->name.stamp.leader_epoch != y->name.stamp.leader_epoch)
		return x->name.stamp.leader_epoch < y->name.stamp.leader_epoch ? -1 : 1;
	return (x->name.start < y->name.start) - (x->name.start > y->name.start);
}

/*
 * Rules out the ranges whose records an unclean election may have discarded. A leader starts a
 * range only at the committed end, so its last range proves its records before that offset. That is
 * not true of the replacement of a compacted log.
 */
static void reject_deposed(struct repair *x)
{
	const struct tier_job *j = &x->u.in.job;
	const struct source *last = NULL;
	struct source *s;

	qsort(x->sources.data, x->sources.len / sizeof(*s), sizeof(*s), by_epoch);
	for (size_t i = 0; (s = source_at(x, i)); i++) {
		int32_t epoch = s->name.stamp.leader_epoch;

		if (!last || last->name.stamp.leader_epoch != epoch)
			last = s;
		if (epoch < j->remote.unclean_epoch && s->name.end > j->remote.unclean_end &&
		    (s->name.end > last->name.start || j->part->topic->tiering->is_compacted))
			s->tried_end = INT64_MAX;
	}
}

static void list(struct tier_job *j);

static void on_listed(struct tier_job *j)
{
	struct repair *x = repair_of(j);

	for (size_t pos = 0; pos < j->req.data.len;) {
		const char *text = (const char *)j->req.data.data + pos;
		struct tier_key key;

		pos += strlen(text) + 1;
		snprintf(x->after, sizeof(x->after), "%s", text);
		if (tier_key_parse(text, &key) || key.name.kind != TIER_RANGE)
			continue;
		x->first_start = MIN(x->first_start, key.name.start);
		if (!x->distance || key.name.end <= x->fork)
			buf_put(&x->sources, &(struct source){ key.name, x->distance, 0 },
				sizeof(struct source));
	}
	if (!j->req.has_more) {
		x->distance++;
		x->first_start = x->fork = next_fork(x);
		x->after[0] = '\0';
	}
	list(j);
}

static void list(struct tier_job *j)
{
	const struct metadata_tiering *t = metadata_tiering(metalog_state(j->all->host->meta));
	struct repair *x = repair_of(j);

	j->on_damage = NULL;
	if (buf_err(&x->sources)) {
		job_end(j, -ENOMEM);
	} else if (!x->distance || x->fork > x->at) {
		tier_prefix_partition(x->distance ? t->ancestors[t->ancestor_cnt - x->distance].id
						  : x->u.stamp.incarnation,
				      &j->owner, j->req.key);
		j->req.after = *x->after ? x->after : NULL;
		job_request(j, BUCKET_LIST, on_listed);
	} else {
		if (x->sources.len) {
			reject_deposed(x);
			qsort(x->sources.data, x->sources.len / sizeof(struct source),
			      sizeof(struct source), by_name);
		}
		tier_manifest_fini(&x->u.in.root);
		advance(j);
	}
}

/* ---- The old manifest ---- */

static int copy_entry(void *repair, const struct tier_entry *e)
{
	size_t len = e->block_cnt * sizeof(*e->blocks);
	struct repair *x = repair;
	struct old_range o = { .e = *e };

	if (e->level || e->span.end <= x->u.extent.start)
		return 0;
	o.e.blocks = buf_reserve(&x->old, sizeof(o)) ? NULL : malloc(len);
	if (!o.e.blocks)
		return -ENOMEM;
	memcpy(o.e.blocks, e->blocks, len);
	buf_put(&x->old, &o, sizeof(o));
	return 0;
}

static void walk(struct tier_job *j);

static void skip_page(struct tier_job *j)
{
	struct upload *u = &repair_of(j)->u;

	/* Even a page below the log start has to go, because retention would read it. */
	repair_of(j)->is_changed = true;
	u->walked = u->in.pages.missing.span.end;
	walk(j);
}

static void walk(struct tier_job *j)
{
	struct upload *u = &repair_of(j)->u;
	int r = tier_manifest_walk(&u->in.root, &u->in.pages, &u->walked, copy_entry, repair_of(j));

	j->on_damage = skip_page;
	if (r == -EAGAIN)
		reader_get_page(&u->in, walk);
	else if (r)
		job_end(j, r);
	else
		list(j);
}

static void get_root(struct tier_job *j)
{
	j->on_damage = list;
	reader_get_root(&repair_of(j)->u.in, walk);
}

static void begin(struct tier_job *j)
{
	struct repair *x = repair_of(j);

	x->suspects = j->tp->repair.suspects;
	buf_init(&j->tp->repair.suspects);
	x->must_report = j->tp->repair.must_report;
	x->is_asked = j->tp->repair.is_asked;
	j->tp->repair.is_wanted = j->tp->repair.must_report = false;
	j->tp->repair.is_running = true;
	/* This is asked only once, because each append makes a follower unsure for a moment. A new
	 * leader epoch ends the job. */
	x->trusts_log = !part_must_resume(j->part) && part_end_is(j->part, END_COMPLETE);
	x->level = part_log(j->part).pack_level;
	x->u.extent = j->remote.extent;
	x->at = x->u.extent.start;
	x->first_start = x->fork = x->u.extent.end;
	x->pos = x->u.extent.start_pos;
	x->u.on_named = get_root;
	x->u.on_range = on_range;
	x->u.on_committed = finish;
	x->u.on_corrupt = pass_corrupt_batch;
	if (x->at < x->u.extent.end)
		upload_choose_name(j);
	else
		finish(j);
}

static void fini(struct tier_job *j)
{
	struct repair *x = repair_of(j);

	if (j->tp)
		j->tp->repair.is_running = false;
	if (j->tp && !x->is_done) {
		const int64_t *v = (const void *)x->suspects.data;

		/* Other jobs get a turn first. */
		j->tp->repair.due_ms = j->tp->retry_ms + BACKOFF_LONG_MS;
		j->tp->repair.must_report |= x->must_report;
		/* See tier_yields(). */
		j->tp->must_reserve |= x->local_cnt && !part_is_leader(j->part);
		tier_want_repair(j->all, j->tp, -1, x->is_asked);
		for (size_t i = 0; i < x->suspects.len / sizeof(*v); i++)
			tier_want_repair(j->all, j->tp, v[i], x->is_asked);
	}
	buf_fini(&x->suspects);
	for (size_t i = 0; old_at(x, i); i++)
		free(old_at(x, i)->e.blocks);
	buf_fini(&x->old);
	buf_fini(&x->sources);
	buf_fini(&x->losses);
	upload_fini(j);
}

const struct tier_job_kind job_repair = { "repair the objects", LANE_STORE, sizeof(struct repair),
					  begin, fini };

/*
 * The leader's jobs that change a manifest.
 *
 *   upload   adds one range, and drops the ranges that retention removes
 *   prune    only drops ranges
 *   replace  uploads a whole log after compaction or an erasure, in place of all ranges
 *
 *   sync -> reserve -> GET root -> GET senders -> drop -> build -> PUT range -> PUT root -> commit
 *                                                           ^----------' (replace)
 *
 * A range is built in slices. The broker's thread reads a slice, and a helper thread adds it to a
 * compressed block. The range ends with the producers' sequence table, which is the previous
 * range's table with this range's batches applied.
 */
#include "daemon/tiering/tiering_upload.h"

#include "lib/base/assert.h"
#include "replication/read/part_cursor.h"
#include "store/replica/copy.h"

#include <stdio.h>

/* The first interval for checking whether the replicas have synced. It doubles each time. */
#define SYNC_POLL_MS 1
#define SYNC_POLL_MAX_MS 100
/* Appends wait while the broker's thread reads and verifies this much. */
#define EXPORT_BYTES ((size_t)64 * KIB)

static struct upload *upload_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct upload, in.job);
}

void upload_fini(struct tier_job *j)
{
	struct upload *u = upload_of(j);

	reader_fini(&u->in);
	sequences_fini(&u->senders);
	buf_fini(&u->export);
	tier_builder_fini(&u->builder);
	tier_update_fini(&u->update);
	if (j->tp && j->kind == &job_replace)
		part_tier_refresh(j->part);
}

/* ---- Committing ---- */

static void on_committed(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct tier_part *tp = j->tp;

	report_expired(j, &u->extent, u->by_size);
	if (j->kind == &job_replace && tp->repair.must_replace) {
		LOG_AT(LOG_INFO, part_log(j->part).dir, 0,
		       "repaired the backup: uploaded the whole log");
		j->all->repair_cnt++;
		tp->repair.must_replace = false;
		buf_fini(&tp->repair.losses);
	}
	if (j->kind == &job_replace)
		tp->replaced_index = u->replace_index;
	tp->must_reserve = tp->must_prune = false;
	if (j->kind != &job_prune && u->update.extent.end >= u->target) {
		tp->pending_ms = u->began_ms;
		tp->is_overdue = false;
	}
	job_succeed(j);
}

static void put_manifests(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct tier_change change = { .action = TIER_UPLOAD,
				      .generation = u->stamp.generation,
				      .next = { u->update.extent, u->oldest },
				      .previous = j->remote.extent.manifest,
				      .previous_end = j->remote.extent.end };
	struct tier_object *o = &u->update.v[u->put_cnt];

	/* Deleted records stay deleted, and the uploaded end covers only stored ranges. */
	PRE(u->update.extent.start >= j->remote.extent.start);
	ERGO(j->kind == &job_upload || j->kind == &job_replace,
	     u->update.extent.end == MAX(u->builder.range.span.end, u->update.extent.start));
	if (j->kind == &job_upload && tier_yields(j->all, j->tp))
		job_end(j, -ECANCELED);
	else if (u->put_cnt++ == u->update.cnt)
		job_propose(j, &change, u->on_committed ?: on_committed);
	else
		job_put(j, &o->ref.name, &o->data, put_manifests);
}

static void encode_manifests(struct disk *d, void *job)
{
	struct upload *u = upload_of(job);

	u->err = tier_manifest_seal(&u->in.root, &u->in.job.owner, &u->stamp, &u->extent,
				    &u->update);
}

static void on_encoded(struct tier_job *j)
{
	if (upload_of(j)->err)
		job_end(j, upload_of(j)->err);
	else
		put_manifests(j);
}

void upload_commit(struct tier_job *j)
{
	job_call(j, encode_manifests, on_encoded);
}

/* ---- Building a range ---- */

/* Runs in a helper thread. */
static void add_export(struct disk *d, void *job)
{
	struct upload *u = upload_of(job);
	const struct tier_span *span = &u->builder.range.span;
	int64_t from = span->end, next;

	u->err = copy_expand(&u->export, TIER_BLOCK_BYTES / 2, &next);
	/* A repair must end where the lost range did, even if compaction has left a gap there. */
	if (!u->err && u->on_range)
		upload_clip_gap(u);
	if (!u->err)
		u->err = upload_add(u);
	/* The target is inside a batch, or in a gap that compaction has left. */
	if (span->end == from)
		u->target = from;
	u->is_complete = span->end >= u->target || tier_builder_is_full(&u->builder);
	if (!u->err && u->is_complete)
		u->err = upload_finish_range(u);
}

static void read_block(struct tier_job *j);

void upload_range(struct upload *u, int64_t start, uint64_t pos, int32_t last_epoch)
{
	struct tier_job *j = &u->in.job;

	tier_builder_fini(&u->builder);
	tier_builder_init(&u->builder, &j->owner, start, pos, last_epoch,
			  part_log(j->part).pack_level);
	read_block(j);
}

static void on_range_put(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct tier_span span = u->builder.range.span;
	int r;

	/* Records past the target may not be durable. */
	ASSERT(span.start < span.end && span.end <= u->target);
	/* The range leaves no gap and no overlap, and its sequence table covers it. */
	ERGO(j->kind == &job_upload, span.start == j->remote.extent.end);
	ASSERT(u->senders.offset >= span.end);
	if (!u->in.root.cnt)
		u->oldest = (struct tier_oldest){ span.end, span.max_ts_ms, span.bytes };
	r = tier_manifest_append(&u->in.root, &u->builder.range);
	if (r)
		job_end(j, r);
	else if (j->kind == &job_replace && span.end < u->target)
		upload_range(u, span.end, span.end_pos, span.last_epoch);
	else
		upload_commit(j);
}

static void on_added(struct tier_job *j)
{
	struct upload *u = upload_of(j);

	if (u->err)
		job_end(j, u->err == -ENODATA ? -ECANCELED : u->err);
	else if (!u->is_complete)
		read_block(j);
	else
		job_put(j, &u->builder.range.ref.name, &u->builder.object,
			u->on_range ?: on_range_put);
}

static void read_block(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct part_block block;
	int r;

	/* A value may be uploaded already, and compaction may have removed its tombstone since. */
	if (j->kind == &job_replace && part_log(j->part).rewrite_cnt != u->rewrite_cnt) {
		job_end(j, -ECANCELED);
		return;
	}
	buf_reset(&u->export);
	r = part_export_block(&j->read, j->part, u->builder.range.span.end, EXPORT_BYTES,
			      &u->export, &block);
	j->read.may_block = false;
	if (r == -EIO && u->on_corrupt && !part_may_repair(j->part)) {
		u->on_corrupt(j);
		return;
	}
	if (r == -EIO)
		snprintf(j->why.text, sizeof(j->why.text), "%s", block.fault);
	u->used_ms = block.used_ms;
	u->senders.deleted_end = block.deleted_end;
	u->expiry = block.expiry;
	if (r == -EAGAIN)
		job_fetch(j, read_block);
	else if (r)
		job_end(j, r == -ESTALE ? -ECANCELED : r);
	else
		job_call(j, add_export, on_added);
}

/* ---- Retention ---- */

/* Returns 1 at the first range that stays. */
static int drop_range(void *upload, const struct tier_entry *e)
{
	struct upload *u = upload;
	struct tier_job *j = &u->in.job;

	if (e->level)
		return 0;
	u->oldest = (struct tier_oldest){ e->span.end, e->span.max_ts_ms, e->span.bytes };
	if (!tier_is_range_due(j->all, j->part, &u->oldest, u->bytes_left))
		return 1;
	u->bytes_left -= MIN(u->bytes_left, e->span.bytes);
	if (e->span.end > u->extent.start) {
		u->by_size = !tier_is_expired(j->all, e->span.max_ts_ms,
					      j->part->topic->tiering->retention_ms);
		u->extent.start = e->span.end;
		u->extent.start_pos = e->span.end_pos;
	}
	return 0;
}

static void on_pruned(struct tier_job *j)
{
	report_expired(j, &upload_of(j)->extent, upload_of(j)->by_size);
	j->tp->must_prune = false;
	job_succeed(j);
}

static void drop_ranges(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct tier_extent *e = &u->extent;
	struct tier_change trim = { .action = TIER_TRIM };
	bool is_due = u->in.root.cnt &&
		      tier_is_range_due(j->all, j->part, &j->remote.oldest, j->remote.extent.bytes);
	int r = is_due ? tier_manifest_walk(&u->in.root, &u->in.pages, &u->walked, drop_range, u)
		       : 0;

	if (r >= 0 && is_due)
		r = tier_manifest_drop(&u->in.root, &u->in.pages, e->start);
	trim.next.extent = *e;
	if (r == -EAGAIN)
		reader_get_page(&u->in, drop_ranges);
	else if (r)
		job_end(j, r);
	else if (j->kind == &job_upload)
		upload_range(u, e->end, e->end_pos, e->end ? e->last_epoch : -1);
	else if (!is_due)
		on_pruned(j);
	else if (!u->in.root.cnt)
		job_propose(j, &trim, on_pruned);
	else
		upload_commit(j);
}

/* ---- The start of a job ---- */

int upload_take_senders(struct upload *u, int64_t offset)
{
	const struct buf *table = &u->in.senders;

	sequences_fini(&u->senders);
	if (table->len)
		return sequences_decode(table->data, table->len, u->in.job.owner.topic_id,
					&u->senders);
	/* The senders of records that were never uploaded are unknown. */
	u->senders.offset = u->senders.hole_end = offset;
	return 0;
}

static void on_senders(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	int r = upload_take_senders(u, u->extent.end);

	if (r) {
		job_end(j, r);
	} else if (j->kind == &job_replace) {
		tier_manifest_fini(&u->in.root);
		u->extent.rewrite_cnt++;
		upload_range(u, u->extent.start, u->extent.start_pos, -1);
	} else {
		drop_ranges(j);
	}
}

static void on_root(struct tier_job *j)
{
	if (j->kind == &job_prune)
		drop_ranges(j);
	else
		reader_get_senders(&upload_of(j)->in, on_senders);
}

static void get_root(struct tier_job *j)
{
	struct upload *u = upload_of(j);

	if (u->on_named)
		u->on_named(j);
	else if (j->kind == &job_replace && j->tp->repair.must_replace)
		on_senders(j);
	else
		reader_get_root(&u->in, on_root);
}

void upload_choose_name(struct tier_job *j)
{
	const struct metadata *md = host_metadata(j->all->host);
	struct upload *u = upload_of(j);
	struct tier_change reserve = { .action = TIER_RESERVE,
				       .generation = metadata_tiering(md)->generation };
	int r = disk_random(j->all->host->disk, &u->stamp.random, sizeof(u->stamp.random));

	memcpy(u->stamp.incarnation, metadata_cluster_id(md), 16);
	u->stamp.generation = reserve.generation;
	u->stamp.leader_epoch = MAX(j->epoch, 0);
	j->tp->has_reserved =
		j->tp->must_reserve || (j->kind == &job_replace && j->memory >= TIER_RANGE_BYTES);
	if (r)
		job_end(j, r);
	else if (j->tp->has_reserved)
		job_propose(j, &reserve, get_root);
	else
		get_root(j);
}

/* If the records were not durable, a power loss could give their offsets to other records. */
static void await_replicas(struct tier_job *j)
{
	struct upload *u = upload_of(j);

	if (part_tier_may_upload(j->part, u->target))
		upload_choose_name(j);
	else if (host_round_ms(j->all->host) - u->began_ms >=
		 j->all->host->options->config.request_timeout_ms)
		job_end(j, -ECANCELED);
	else
		job_sleep(j, backoff_nth_ms(u->poll_cnt++, SYNC_POLL_MS, SYNC_POLL_MAX_MS),
			  await_replicas);
}

static void begin(struct tier_job *j)
{
	struct upload *u = upload_of(j);
	struct be_partition *p = j->part;

	/* Only a leader whose log continues the extent may change the manifest. */
	PRE(!part_must_resume(p) && part_is_leader(p));
	/* A replacement drops all ranges, so the local log must have their records. */
	ERGO(j->kind == &job_replace, part_log(p).start <= j->remote.extent.start);
	u->began_ms = host_round_ms(j->all->host);
	u->target = part_committed_end(p);
	u->rewrite_cnt = part_log(p).rewrite_cnt;
	u->replace_index = j->tp->replace_index;
	u->extent = j->remote.extent;
	u->oldest = j->remote.oldest;
	u->bytes_left = u->extent.bytes;
	if (j->kind == &job_replace)
		part_hold_compaction(p);
	if (j->kind == &job_prune)
		upload_choose_name(j);
	else if (part_is_replicated(p))
		await_replicas(j);
	else
		job_await(j, part_wait_internal(p, PART_STABLE, job_token(j)), upload_choose_name);
}

const struct tier_job_kind job_upload = { "upload", LANE_STORE, sizeof(struct upload), begin,
					  upload_fini };
const struct tier_job_kind job_replace = { "upload", LANE_STORE, sizeof(struct upload), begin,
					   upload_fini };
const struct tier_job_kind job_prune = { "apply retention", LANE_STORE, sizeof(struct upload),
					 begin, upload_fini };

/* The jobs that write no object: eviction, resuming a log, and two metadata commands. */
#include "daemon/tiering/tiering_impl.h"

#include "daemon/coordinators/producers/producers.h"
#include "lib/base/assert.h"
#include "store/replica/sequences.h"

#include <stdio.h>

static struct job_reader *reader_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct job_reader, job);
}

/* ---- Eviction ---- */

struct eviction {
	struct job_reader in; /* first */
	int64_t to;
	int64_t offset; /* the store has shown the ranges before this one */
	uint32_t range_len;
};

static void evict(struct tier_job *j)
{
	struct tier_part *tp = j->tp;
	int64_t to = MIN(CONTAINER_OF(j, struct eviction, in.job)->to, tp->evict_to);
	int r;

	to = part_evictable_end(j->part, to);
	/* The store has every record that is evicted. */
	ERGO(to, to <= part_uploaded(j->part)->end);
	r = to ? part_evict(j->part, to) : 0;
	if (!r)
		tp->raised_to = MAX(tp->raised_to, to);
	job_end(j, r);
}

/* The metadata must learn of the eviction first, because it then refuses compaction. */
static void announce(struct tier_job *j)
{
	const struct metadata_remote *r = tier_remote(j->all, j->part);
	const int64_t to = CONTAINER_OF(j, struct eviction, in.job)->to;

	if (r->tracks_evictions && to > r->evicted_end)
		job_propose(
			j,
			&(struct tier_change){ .action = TIER_EVICT, .generation = (uint64_t)to },
			evict);
	else
		evict(j);
}

static void save_producers(struct tier_job *j)
{
	struct host *host = j->all->host;

	job_await(j, host->cluster ? 0 : producers_save(host->producers, j->part, job_token(j)),
		  announce);
}

static void find_ranges(struct tier_job *j);

static void check_length(struct tier_job *j)
{
	struct eviction *e = CONTAINER_OF(j, struct eviction, in.job);

	e->in.next = find_ranges;
	reader_on_decoded(j, e->range_len && j->req.object_len != e->range_len ? -EBADMSG : 0);
}

/* A missing range can be uploaded again only as long as its records are here. */
static void find_ranges(struct tier_job *j)
{
	struct eviction *e = CONTAINER_OF(j, struct eviction, in.job);
	struct tier_ref range;
	int r;

	/* The local log cannot replace a lost range whose records are corrupt here. */
	while ((r = e->offset < e->to ? reader_find_range(&e->in, e->offset, &range) : 0) == 1 &&
	       range.name.end <= j->tp->repair.corrupt_end && tier_is_lost(j->tp, range.name.start))
		e->offset = range.name.end;
	if (r == -EAGAIN) {
		reader_get_page(&e->in, find_ranges);
	} else if (r) {
		e->offset = range.name.end;
		/* A repair has found that the damage is in records that are not here. */
		e->range_len = tier_is_lost(j->tp, range.name.start) ? 0 : range.len;
		reader_get(&e->in, &range.name, 0, 1, check_length);
	} else {
		save_producers(j);
	}
}

/* The manifest shows that this broker's store is the one that the leader has uploaded to. */
static void begin_evict(struct tier_job *j)
{
	struct eviction *e = CONTAINER_OF(j, struct eviction, in.job);

	PRE(!part_must_resume(j->part));
	e->to = part_evictable_end(j->part, j->tp->evict_to);
	e->offset = MAX(part_log(j->part).start, j->remote.extent.start);
	reader_get_root(&e->in, find_ranges);
}

static void fini_evict(struct tier_job *j)
{
	reader_fini(reader_of(j));
}

const struct tier_job_kind job_evict = { "delete local segments", LANE_STORE,
					 sizeof(struct eviction), begin_evict, fini_evict };

/* ---- Resuming ---- */

static void resume(struct tier_job *j)
{
	struct buf *table = &reader_of(j)->senders;
	const struct sequences none = { .hole_end = j->remote.extent.end };
	int r;

	if (!table->len)
		sequences_encode(&none, j->owner.topic_id, table);
	r = buf_err(table);
	/* An earlier command of this leader may have changed the extent. */
	if (!r && tier_remote(j->all, j->part)->extent.end != j->remote.extent.end)
		r = -ECANCELED;
	if (!r && part_must_resume(j->part))
		r = part_resume(j->part, table->data, table->len);
	job_end(j, r);
}

struct download {
	struct job_reader in; /* first */
	int64_t offset;	      /* the log has the blocks before this one; 0 before the first */
	struct tier_name range;
	struct tier_block block;
	struct tier_decoded decoded;
	int err;
};

static struct download *download_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct download, in.job);
}

static void download(struct tier_job *j);

static void import_block(struct tier_job *j)
{
	struct download *d = download_of(j);
	const struct buf *export = &d->decoded.export;
	int r = part_must_resume(j->part) ? part_download(j->part, !d->offset, &d->block.span,
							  export->data, export->len)
					  : -ECANCELED;

	d->offset = d->block.span.end;
	if (r)
		job_end(j, r);
	else
		download(j);
}

/* Runs in a helper thread. */
static void decode_block(struct disk *disk, void *job)
{
	struct download *d = download_of(job);
	struct tier_job *j = job;

	tier_decoded_fini(&d->decoded);
	d->err = tier_block_decode(tier_seed(&j->owner), &d->block, j->req.data.data,
				   j->req.data.len, &d->decoded);
}

static void on_decoded(struct tier_job *j)
{
	reader_of(j)->next = import_block;
	reader_on_decoded(j, download_of(j)->err);
}

static void on_block(struct tier_job *j)
{
	job_call(j, decode_block, on_decoded);
}

/* Returns 1 at the first block that the log lacks. */
static int find_block(void *download, const struct tier_entry *e)
{
	struct download *d = download;
	int64_t offset = MAX(d->offset, d->in.job.remote.extent.start);

	for (uint32_t i = 0; !e->level && i < e->block_cnt; i++) {
		if (e->blocks[i].span.end <= offset)
			continue;
		d->range = e->ref.name;
		d->block = e->blocks[i];
		return 1;
	}
	return 0;
}

static void download(struct tier_job *j)
{
	struct download *d = download_of(j);
	int64_t offset = d->offset;
	int r = part_must_download(j->part)
			? tier_manifest_walk(&d->in.root, &d->in.pages, &offset, find_block, d)
			: 0;

	if (r == -EAGAIN)
		reader_get_page(&d->in, download);
	else if (r)
		reader_get(&d->in, &d->range, d->block.frame.pos, d->block.frame.len, on_block);
	else
		reader_get_senders(&d->in, resume);
}

static void begin_resume(struct tier_job *j)
{
	j->req.is_urgent = true;
	reader_get_root(reader_of(j), download);
}

static void fini_resume(struct tier_job *j)
{
	reader_fini(reader_of(j));
	tier_decoded_fini(&download_of(j)->decoded);
	if (j->tp)
		part_resume_failed(j->part);
}

const struct tier_job_kind job_resume = { "recover the partition", LANE_STORE,
					  sizeof(struct download), begin_resume, fini_resume };

/* ---- Raising the log start ---- */

static void on_trimmed(struct tier_job *j)
{
	const struct tier_extent *e = part_uploaded(j->part);

	if (e->start <= j->tp->expire_to)
		report_expired(j, e, j->tp->expires_by_size);
	/* The oldest range may now be below the start. */
	j->tp->checked_ms = 0;
	job_succeed(j);
}

static void begin_trim(struct tier_job *j)
{
	struct tier_change change = { .action = TIER_TRIM };
	int r;

	j->read.may_block = true;
	r = part_trim_extent(&j->read, j->part, &j->remote.extent, j->tp->trim_to,
			     &change.next.extent);
	if (r == -EAGAIN) {
		job_fetch(j, begin_trim);
	} else if (r) {
		/* A user repeats the request, and so does retention. */
		j->tp->trim_to = 0;
		j->tp->has_grown = true;
		snprintf(j->why.text, sizeof(j->why.text), "%s", part_fault(j->part));
		job_end(j, r);
	} else {
		job_propose(j, &change, on_trimmed);
	}
}

const struct tier_job_kind job_trim = { "raise the log start", LANE_METADATA,
					sizeof(struct tier_job), begin_trim, NULL };

/* ---- Releasing the generation that a failed upload has reserved ---- */

static void begin_release(struct tier_job *j)
{
	job_propose(j, &(struct tier_change){ .action = TIER_RESERVE }, job_succeed);
}

const struct tier_job_kind job_release = { "end a failed upload", LANE_METADATA,
					   sizeof(struct tier_job), begin_release, NULL };

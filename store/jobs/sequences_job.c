/*
 * The background job that advances sequence snapshots (sequences_log.h), one partition at a time.
 * It runs after a sync in place, if the log has grown enough or if batches are about to be removed.
 *
 *   queued --> JOB_READ --> JOB_REPLAY --> JOB_WRITE --> done
 *
 * Each step ends by submitting a disk request, and its completion starts the next step. The event
 * loop therefore never waits for the device, and store_wait() can wait for the job.
 *
 * A failure does not hold up retention, which must work on a full disk. The old snapshot stays,
 * and the next replay records the removed batches as a hole.
 */
#include "lib/base/log.h"
#include "store/replica/sequences_log.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* Records after which a snapshot is due. This bounds what a new leader replays. */
#define SNAPSHOT_RECORDS 65536
/* Batch metadata that one step replays: well below a millisecond. */
#define STEP_BYTES (256 * KIB)

enum job_state { JOB_READ, JOB_REPLAY, JOB_WRITE };

struct sequences_job {
	struct part *part;
	enum job_state state;
	struct sequences table;
	bool has_file, is_cancelled;
	int64_t first_offset; /* of the snapshot that the job started from */
	unsigned misses;
	/* A helper thread uses these while a request is in flight. */
	char path[SEGMENT_PATH_MAX];
	struct buf bytes;
	int err;
};

/* The offset up to which the log is committed and synced in place. */
static int64_t safe_end(const struct part *part)
{
	return MIN(part->e.point.next_offset, MIN(part->plog->watermark, part->plog->next_offset));
}

/* The offset before which batches are about to be removed. */
static int64_t removal_end(const struct store *s, const struct part *part)
{
	if (part->raise != R_SEQUENCES ||
	    (part->cleaning && s->clean.job != CLEAN_RECORDS && s->clean.job != CLEAN_ERASE))
		return 0;
	return MIN(part->cleaning ? part->clean_base : part->raise_offset, safe_end(part));
}

/* ---- In a helper thread ---- */

static void read_file(struct disk *d, void *job)
{
	struct sequences_job *j = job;

	j->err = files_read(d, j->path, &j->bytes);
}

static void write_file(struct disk *d, void *job)
{
	struct sequences_job *j = job;

	j->err = files_write(d, j->path, j->bytes.data, j->bytes.len);
}

static void yield(struct disk *d, void *job)
{
}

/* ---- Steps ---- */

static void submit(struct store *s)
{
	s->sequences.is_unsubmitted = store_submit(s, &s->sequences.req, s) != 0;
}

static void submit_call(struct store *s, void (*call)(struct disk *d, void *job))
{
	s->sequences.req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = call, .buf = s->sequences.job
	};
	submit(s);
}

/* Lets retention or compaction continue, if it waits for the snapshot. */
static void release(struct store *s, struct part *part, int err)
{
	if (part->deleted)
		return;
	if (err)
		LOG_AT(LOG_WARN, part->plog->dir, err, "cannot save producer sequences");
	if (!err && part->sequences_offset < removal_end(s, part)) {
		list_remove(&part->sequences_link);
		list_put(&s->sequences.queue, &part->sequences_link);
	} else if (part->raise == R_SEQUENCES) {
		raise_step(s, part);
	}
}

static void begin_next(struct store *s)
{
	while (!s->sequences.job && !list_is_empty(&s->sequences.queue)) {
		struct part *part =
			LIST_ENTRY(s->sequences.queue.next, struct part, sequences_link);
		struct sequences_job *j = calloc(1, sizeof(*j));

		list_remove(&part->sequences_link);
		if (!j) {
			release(s, part, -ENOMEM);
			continue;
		}
		j->part = part;
		sequences_path(part->plog, j->path);
		s->sequences.job = j;
		submit_call(s, read_file);
	}
}

void sequences_job_free(struct store *s)
{
	struct sequences_job *j = s->sequences.job;

	if (!j)
		return;
	sequences_fini(&j->table);
	buf_fini(&j->bytes);
	free(j);
	s->sequences.job = NULL;
	s->sequences.is_unsubmitted = false;
}

static void finish(struct store *s, int err)
{
	struct part *part = s->sequences.job->part;

	sequences_job_free(s);
	release(s, part, err);
	begin_next(s);
}

static void save(struct store *s, struct sequences_job *j)
{
	struct sequences_expiry e = store_sequences_expiry(s, j->part->plog);

	sequences_expire(&j->table, &e);
	/* A short log without senders is cheaper to replay than to snapshot. */
	if (j->table.offset == j->first_offset ||
	    (!j->has_file && !j->table.cnt &&
	     j->table.offset - j->part->plog->start_offset < SNAPSHOT_RECORDS)) {
		j->part->sequences_offset = j->table.offset;
		finish(s, 0);
		return;
	}
	buf_reset(&j->bytes);
	sequences_encode(&j->table, j->part->plog->topic_id, &j->bytes);
	j->state = JOB_WRITE;
	if (buf_err(&j->bytes))
		finish(s, -ENOMEM);
	else
		submit_call(s, write_file);
}

static void replay(struct store *s, struct sequences_job *j)
{
	int64_t offset = j->table.offset;
	bool nowait = s->disk->nowait;
	int r;

	s->disk->nowait = j->misses < DISK_MISSES_MAX;
	r = sequences_replay(s, j->part->plog, safe_end(j->part), STEP_BYTES, &j->table);
	s->disk->nowait = nowait;
	j->misses = j->table.offset == offset ? j->misses + 1 : 0;
	if (r == -EAGAIN) {
		/* The descriptor may be closed before a retry, so the step is repeated instead. */
		if (store_read_cold(s, &s->sequences.req, 0))
			submit_call(s, yield);
	} else if (r == -EINPROGRESS) {
		submit_call(s, yield);
	} else if (r) {
		finish(s, r);
	} else {
		save(s, j);
	}
}

void sequences_job_on_disk(struct store *s)
{
	struct sequences_job *j = s->sequences.job;
	int r = 0;

	if (j->state == JOB_WRITE && !j->err)
		j->part->sequences_offset = j->table.offset;
	if (j->state == JOB_WRITE || j->part->deleted || j->is_cancelled) {
		finish(s, j->state == JOB_WRITE ? j->err : 0);
		return;
	}
	if (j->state == JOB_READ) {
		j->has_file = j->err != -ENOENT;
		r = sequences_take_file(j->part->plog, j->err, &j->bytes, &j->table);
		j->first_offset = j->table.offset;
		j->state = JOB_REPLAY;
	}
	if (r)
		finish(s, r);
	else
		replay(s, j);
}

void sequences_job_tick(struct store *s)
{
	if (s->sequences.is_unsubmitted)
		submit(s);
}

void sequences_job_on_synced(struct store *s, struct part *part)
{
	bool is_needed = part->sequences_offset < removal_end(s, part);

	if (!is_needed && part->raise == R_SEQUENCES)
		raise_step(s, part);
	if (sequences_job_has(s, part) ||
	    (!is_needed && safe_end(part) - part->sequences_offset < SNAPSHOT_RECORDS))
		return;
	list_put(&s->sequences.queue, &part->sequences_link);
	begin_next(s);
}

bool sequences_job_has(const struct store *s, const struct part *part)
{
	return !list_is_empty(&part->sequences_link) ||
	       (s->sequences.job && s->sequences.job->part == part);
}

void sequences_job_cancel(struct store *s, struct part *part)
{
	if (part->raise == R_SEQUENCES)
		return;
	list_remove(&part->sequences_link);
	if (s->sequences.job && s->sequences.job->part == part)
		s->sequences.job->is_cancelled = true;
}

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

static void submit(struct snapshotting *sn)
{
	sn->is_unsubmitted = store_submit(sn->store, &sn->req, sn) != 0;
}

static void submit_call(struct snapshotting *sn, void (*call)(struct disk *d, void *job))
{
	sn->req = (struct disk_req){ .op = DISK_OP_CALL, .fd = -1, .call = call, .buf = sn->job };
	submit(sn);
}

/* Lets retention or compaction continue, if it waits for the snapshot. */
static void release(struct snapshotting *sn, struct part *part, int err)
{
	if (part->deleted)
		return;
	if (err)
		LOG_AT(LOG_WARN, part->plog->dir, err, "cannot save producer sequences");
	if (!err && part->sequences_offset < removal_end(sn->store, part)) {
		list_move(&sn->queue, &part->sequences_link);
	} else if (part->raise == R_SEQUENCES) {
		raise_step(sn->store, part);
	}
}

static void begin_next(struct snapshotting *sn)
{
	while (!sn->job && !list_is_empty(&sn->queue)) {
		struct part *part = LIST_ENTRY(sn->queue.next, struct part, sequences_link);
		struct sequences_job *j = calloc(1, sizeof(*j));

		list_remove(&part->sequences_link);
		if (!j) {
			release(sn, part, -ENOMEM);
			continue;
		}
		j->part = part;
		sequences_path(part->plog, j->path);
		sn->job = j;
		submit_call(sn, read_file);
	}
}

void sequences_job_free(struct snapshotting *sn)
{
	struct sequences_job *j = sn->job;

	if (!j)
		return;
	sequences_fini(&j->table);
	buf_fini(&j->bytes);
	free(j);
	sn->job = NULL;
	sn->is_unsubmitted = false;
}

static void finish(struct snapshotting *sn, int err)
{
	struct part *part = sn->job->part;

	sequences_job_free(sn);
	release(sn, part, err);
	begin_next(sn);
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
		finish(&s->sequences, 0);
		return;
	}
	buf_reset(&j->bytes);
	sequences_encode(&j->table, j->part->plog->topic_id, &j->bytes);
	j->state = JOB_WRITE;
	if (buf_err(&j->bytes))
		finish(&s->sequences, -ENOMEM);
	else
		submit_call(&s->sequences, write_file);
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
			submit_call(&s->sequences, yield);
	} else if (r == -EINPROGRESS) {
		submit_call(&s->sequences, yield);
	} else if (r) {
		finish(&s->sequences, r);
	} else {
		save(s, j);
	}
}

void sequences_job_on_disk(struct snapshotting *sn)
{
	struct sequences_job *j = sn->job;
	int r = 0;

	PRE(j && !sn->is_unsubmitted);
	if (j->state == JOB_WRITE && !j->err)
		j->part->sequences_offset = j->table.offset;
	if (j->state == JOB_WRITE || j->part->deleted || j->is_cancelled) {
		finish(sn, j->state == JOB_WRITE ? j->err : 0);
		return;
	}
	if (j->state == JOB_READ) {
		j->has_file = j->err != -ENOENT;
		r = sequences_take_file(j->part->plog, j->err, &j->bytes, &j->table);
		j->first_offset = j->table.offset;
		j->state = JOB_REPLAY;
	}
	if (r)
		finish(sn, r);
	else
		replay(sn->store, j);
}

void sequences_job_tick(struct snapshotting *sn)
{
	if (sn->is_unsubmitted)
		submit(sn);
}

void sequences_job_on_synced(struct snapshotting *sn, struct part *part)
{
	bool is_needed = part->sequences_offset < removal_end(sn->store, part);

	if (!is_needed && part->raise == R_SEQUENCES)
		raise_step(sn->store, part);
	if (sequences_job_has(sn, part) ||
	    (!is_needed && safe_end(part) - part->sequences_offset < SNAPSHOT_RECORDS))
		return;
	list_put(&sn->queue, &part->sequences_link);
	begin_next(sn);
}

bool sequences_job_has(const struct snapshotting *sn, const struct part *part)
{
	return !list_is_empty(&part->sequences_link) || (sn->job && sn->job->part == part);
}

void sequences_job_cancel(struct snapshotting *sn, struct part *part)
{
	if (part->raise == R_SEQUENCES)
		return;
	list_remove(&part->sequences_link);
	if (sn->job && sn->job->part == part)
		sn->job->is_cancelled = true;
}

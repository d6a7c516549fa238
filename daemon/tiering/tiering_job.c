/* Runs jobs: their slots, their asynchronous operations, and their failures. */
#include "daemon/tiering/tiering_impl.h"

#include "lib/base/assert.h"

#include <stdio.h>
#include <stdlib.h>

/* Jobs at a time. A forwarder has at most METADATA_ANSWER_CNT commands in flight. */
static const unsigned slot_cnt[LANE_CNT] = { [LANE_STORE] = 16, [LANE_METADATA] = 32 };
/* No further job starts while the ranges being built may need this much. */
#define MEMORY_MAX (2 * TIER_RANGE_BYTES)
#define BACKOFF_MAX_MS 5000
/* The delay before an operation is submitted again to a disk whose queue is full. */
#define SUBMIT_RETRY_MS 5

static int64_t backoff_ms(unsigned failure_cnt)
{
	return backoff_nth_ms(failure_cnt, BACKOFF_SHORT_MS, BACKOFF_MAX_MS);
}

bool job_has_slot(const struct tiering *all, enum tier_lane lane)
{
	if (lane == LANE_STORE &&
	    (all->memory >= MEMORY_MAX || host_round_ms(all->host) < all->retry_ms))
		return false;
	return all->job_cnt[lane] < slot_cnt[lane];
}

void job_start(struct tiering *all, struct tier_part *tp, const struct tier_job_kind *kind,
	       uint64_t memory)
{
	struct list *queue = &all->queues[kind->lane];
	struct tier_job *j;

	/* Each job relies on being the only one that changes the replica or its extent. */
	PRE(!tp->job && part_has_log(tp->part));
	if (!job_has_slot(all, kind->lane)) {
		/* Appends and users wait for these, so they go first. */
		if (kind == &job_resume || kind == &job_trim) {
			list_remove(&tp->queued);
			queue = queue->next;
		}
		list_set(queue, &tp->queued, true);
		return;
	}
	list_remove(&tp->queued);
	j = calloc(1, kind->size);
	if (!j) {
		tier_schedule(all, tp, host_round_ms(all->host) + BACKOFF_MAX_MS);
		return;
	}
	*j = (struct tier_job){ .all = all,
				.kind = kind,
				.part = tp->part,
				.tp = tp,
				.epoch = part_epoch(tp->part),
				.remote = *tier_remote(all, tp->part),
				.memory = memory };
	j->owner =
		(struct tier_owner){ .topic = j->part->topic->home, .partition = j->part->number };
	memcpy(j->owner.topic_id, j->part->topic->id, 16);
	list_put(&all->jobs, &j->link);
	all->job_cnt[kind->lane]++;
	all->memory += memory;
	j->part->topic->refs++;
	tp->job = j;
	kind->begin(j);
}

/* ---- The end of a job ---- */

void job_drop(struct tier_job *j)
{
	if (j->is_requesting)
		bucket_cancel(j->all->host->bucket, &j->req);
	if (j->kind->fini)
		j->kind->fini(j);
	timer_cancel(&j->timer);
	buf_fini(&j->req.data);
	list_remove(&j->link);
	free(j);
}

void job_end(struct tier_job *j, int err)
{
	struct tiering *all = j->all;
	struct be_topic *t = j->part->topic;
	struct tier_part *tp = j->tp;

	ERGO(tp, tp->job == j);
	all->has_orphans |= j->has_objects;
	if (tp) {
		if (err && err != -ECANCELED && !tp->is_reported)
			tier_warn(all, j->part, err, "cannot %s: %s", j->kind->what,
				  *j->why.text ? j->why.text : log_errno_name(err));
		tp->is_reported = err && (err != -ECANCELED || tp->is_reported);
		tp->retry_ms = err ? host_round_ms(all->host) + backoff_ms(tp->failure_cnt) : 0;
		tp->failure_cnt = err ? tp->failure_cnt + 1 : 0;
		tp->failed_lane = j->kind->lane;
		tp->job = NULL;
		tier_schedule(all, tp, 0);
	}
	all->job_cnt[j->kind->lane]--;
	all->memory -= j->memory;
	host_wake(all->host);
	job_drop(j);
	host_topic_unref(all->host, t);
}

void job_succeed(struct tier_job *j)
{
	j->has_objects = false;
	job_end(j, 0);
}

/* Runs the next step, unless the job has lost its purpose while it waited. */
static void job_continue(struct tier_job *j)
{
	if (j->next == job_succeed)
		job_succeed(j);
	else if (!j->tp || !part_has_log(j->part) || part_epoch(j->part) != j->epoch ||
		 j->all->is_stopped)
		job_end(j, -ECANCELED);
	else
		j->next(j);
}

/* ---- The object store ---- */

void job_on_damage(struct tier_job *j, int err)
{
	struct tier_key key;

	if (j->on_damage) {
		j->why.text[0] = '\0';
		j->next = j->on_damage;
		job_continue(j);
		return;
	}
	if (j->tp && !tier_key_parse(j->req.key, &key))
		tier_suspect(j->all, j->tp, &key.name);
	job_end(j, err);
}

bool tier_on_response(struct tiering *all, const struct bucket_req *req)
{
	struct host *host = all->host;
	int err = req->err;

	if (req->op == BUCKET_DELETE && !err && req->has_more && !all->is_versioned) {
		all->is_versioned = true;
		tier_warn(all, NULL, -ENOSPC,
			  "%s is versioned, so deletions free no space unless a lifecycle rule "
			  "expires noncurrent versions",
			  host->bucket->url);
	}
	/* A retention lock protects one object, and uploads continue. */
	if (req->op == BUCKET_DELETE && err == -EACCES)
		return false;
	if (err != -EHOSTUNREACH && err != -EACCES && err != -ENXIO && err != -ENOSPC) {
		/* A store that rejects writes may still serve reads. */
		if (!all->failure_cnt || (err && err != -ENOENT) || req->op != all->failed_op)
			return false;
		LOG_AT(LOG_INFO, "tiered storage", 0, "%s is available again", host->bucket->url);
		all->failure_cnt = 0;
		return false;
	}
	if (!all->failure_cnt)
		tier_warn(all, NULL, err,
			  "the object store is unavailable, so records stay on the local disk: %s",
			  req->why);
	all->failed_op = req->op;
	snprintf(all->outage, sizeof(all->outage), "%s", req->why);
	if (host_round_ms(all->host) >= all->retry_ms)
		all->retry_ms = host_round_ms(all->host) + backoff_ms(all->failure_cnt++);
	all->failure_cnt = MAX(all->failure_cnt, 1U);
	return true;
}

/* Whether the requested object may have become unreferenced since the job began. A follower's
 * repair must be able to finish while the leader keeps adding ranges. */
static bool may_be_swept(const struct tier_job *j)
{
	const struct tier_extent *e = &tier_remote(j->all, j->part)->extent;
	struct tier_key key;

	if (tier_same_manifest(&j->remote.extent, e))
		return false;
	return j->kind != &job_repair || tier_extent_may_replace(&j->remote.extent, e) ||
	       tier_key_parse(j->req.key, &key) || key.name.kind != TIER_RANGE ||
	       key.name.end <= e->start;
}

static void on_response(struct bucket_req *req)
{
	struct tier_job *j = CONTAINER_OF(req, struct tier_job, req);
	bool is_outage = tier_on_response(j->all, req);

	j->is_requesting = false;
	if (!req->err) {
		if (req->op == BUCKET_PUT)
			buf_fini(&req->data);
		job_continue(j);
		return;
	}
	snprintf(j->why.text, sizeof(j->why.text), "%s", req->why);
	if (req->err == -ENOENT)
		snprintf(j->why.text, sizeof(j->why.text), "%.90s does not have %.280s",
			 j->all->host->bucket->url, req->key);
	is_outage |= !j->tp || may_be_swept(j);
	if (!is_outage && req->err == -ENOENT && req->op == BUCKET_GET)
		job_on_damage(j, req->err);
	else
		job_end(j, is_outage ? -ECANCELED : req->err);
}

void job_request(struct tier_job *j, enum bucket_op op, void (*next)(struct tier_job *j))
{
	/* Only the collector deletes objects. */
	PRE(op != BUCKET_DELETE);
	PRE(!j->is_requesting);
	if (!j->all->host->bucket) {
		snprintf(j->why.text, sizeof(j->why.text),
			 "remote.storage.url is not set on this broker");
		job_end(j, -ENXIO);
		return;
	}
	if (op != BUCKET_PUT)
		buf_reset(&j->req.data);
	j->next = next;
	j->req.op = op;
	j->req.done = on_response;
	j->has_objects |= op == BUCKET_PUT;
	j->is_requesting = true;
	bucket_submit(j->all->host->bucket, &j->req);
}

void job_put(struct tier_job *j, const struct tier_name *name, struct buf *data,
	     void (*next)(struct tier_job *j))
{
	if (j->all->is_suspended) {
		job_end(j, -ECANCELED);
		return;
	}
	tier_key_format(&j->owner, name, j->req.key);
	buf_fini(&j->req.data);
	j->req.data = *data;
	buf_init(data);
	job_request(j, BUCKET_PUT, next);
}

/* ---- Other operations ---- */

static void on_timer(struct timer *t)
{
	struct tier_job *j = CONTAINER_OF(t, struct tier_job, timer);
	struct tiering *all = j->all;

	if (!j->is_unsubmitted) {
		job_continue(j);
	} else if (all->call_cnt < MAX(all->host->disk->bulk_threads, 1U)) {
		j->is_unsubmitted = disk_submit(all->host->disk, &j->disk) != 0;
		all->call_cnt += !j->is_unsubmitted;
		if (j->is_unsubmitted)
			job_sleep(j, SUBMIT_RETRY_MS, j->next);
	}
}

void job_sleep(struct tier_job *j, int64_t ms, void (*next)(struct tier_job *j))
{
	j->next = next;
	j->timer.fire = on_timer;
	timer_arm(&j->all->host->timers, &j->timer, host_round_ms(j->all->host) + ms);
}

void job_call(struct tier_job *j, void (*call)(struct disk *d, void *job),
	      void (*next)(struct tier_job *j))
{
	j->disk = (struct disk_req){ .op = DISK_OP_CALL,
				     .fd = -1,
				     .call = call,
				     .buf = j,
				     .is_bulk = true,
				     .is_urgent = j->req.is_urgent,
				     .owner = TIERING_OWNER };
	j->is_unsubmitted = true;
	job_sleep(j, 0, next);
}

void tiering_on_disk(struct disk_req *req)
{
	struct tier_job *j = req->buf;
	struct tiering *all = j->all;

	all->call_cnt--;
	/* A failed request has not run the call, so the job has no result to continue with. */
	if (req->res < 0)
		job_end(j, (int)req->res);
	else
		job_continue(j);
	/* The oldest job gets the next turn. */
	LIST_FOREACH(pos, &all->jobs) {
		j = LIST_ENTRY(pos, struct tier_job, link);
		if (j->is_unsubmitted)
			job_sleep(j, 0, j->next);
	}
}

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	struct tier_job *j = CONTAINER_OF(token, struct tier_job, done);

	if (why)
		j->why = *why;
	if (!err) {
		j->why.text[0] = '\0';
		job_sleep(j, 0, j->next);
		return;
	}
	if (j->tp && err == -ETIME)
		j->tp->must_reserve = true;
	/* These are the normal results of a failover, a sweep or a deleted topic. */
	if (err == -ESTALE || err == -ETIME || err == -ENOENT || err == -EHOSTUNREACH)
		err = -ECANCELED;
	job_end(j, err);
}

struct completion *job_token(struct tier_job *j)
{
	j->done.done = on_done;
	return &j->done;
}

void job_await(struct tier_job *j, int result, void (*next)(struct tier_job *j))
{
	j->next = next;
	if (result != -EINPROGRESS)
		on_done(&j->done, result, NULL);
}

void job_propose(struct tier_job *j, struct tier_change *change, void (*next)(struct tier_job *j))
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER, .partition = j->part->number };

	/* A command must not name an object whose PUT has not succeeded yet. */
	PRE(!j->is_requesting);
	ERGO(change->action == TIER_UPLOAD, j->has_objects);
	change->epoch = j->epoch;
	cmd.tier = *change;
	memcpy(cmd.topic_id, j->part->topic->id, 16);
	job_await(j, host_propose(j->all->host, &cmd, job_token(j), &j->why), next);
}

void job_fetch(struct tier_job *j, void (*again)(struct tier_job *j))
{
	int r = part_fetch(&j->read, j->all->host->parts, job_token(j));

	j->read.may_block = !r;
	job_await(j, r, again);
}

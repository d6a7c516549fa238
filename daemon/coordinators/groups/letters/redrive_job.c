/*
 * Works through a stored run, one step at a time; see redrive_impl.h.
 *
 *   NONE --> PLANNING --> PLANNED --> DECIDED --> NONE
 *
 * PLANNING waits for dead letters, PLANNED for the ends of the targets, and DECIDED for the commit
 * engine. Only a decided step has an effect, so the others are dropped whenever the job must wait
 * for long. A run ends only between two steps, unless its topic was purged.
 *
 * The functions return -EAGAIN if they have arranged for another round.
 */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include <errno.h>
#include <stdlib.h>

/* A step takes no further record beyond this size. */
#define STEP_BYTES MIB
/* A step adds no range to marks of this length, so that any client can commit them again. */
#define MARKS_LEN_MAX (OFFSET_METADATA_MAX - 2 * MARKS_RANGE_LEN)
/* Lanes that are given up leave further gaps. Kafka's protocol must still be able to list them. */
#define MARKS_PLANNED_MAX (INT16_MAX - (REDRIVE_ENTRIES_MAX + 1) * MARKS_RANGE_LEN)
#define MARKS_FULL_TEXT                                                                            \
	"too many dead letters before this one were left out: redrive them, or commit past them"

static struct redrive_run *run_of(const struct redrive_job *j)
{
	return &j->g->redrive->run;
}

static struct host *host_of(const struct redrive_job *j)
{
	return j->g->c->host;
}

static int pause_for(struct redrive_job *j, int64_t ms)
{
	j->due_ms = host_round_ms(host_of(j)) + ms;
	timers_wake_at(&host_of(j)->timers, j->due_ms);
	return -EAGAIN;
}

/* ---- Planning ---- */

/* Returns the lane of that partition, or REDRIVE_NO_LANE if the step has no room for it. */
static uint8_t find_lane(struct redrive_step *step, const struct be_partition *to)
{
	uint32_t i = 0;

	while (i < step->lane_cnt && (step->lanes[i].partition != to->number ||
				      memcmp(step->lanes[i].topic_id, to->topic->id, 16) != 0))
		i++;
	if (i == REDRIVE_LANES_MAX)
		return REDRIVE_NO_LANE;
	/* A new lane counts once it has an entry. */
	step->lanes[i].partition = to->number;
	memcpy(step->lanes[i].topic_id, to->topic->id, 16);
	return (uint8_t)i;
}

static int check_marks(struct redrive_job *j, size_t max_len)
{
	buf_reset(&j->headers);
	marks_print(&j->marks, &j->headers);
	return buf_err(&j->headers) ?: j->headers.len > max_len ? -ENOBUFS : 0;
}

/* Extends the step to `to`, with offsets that it marks. Fails with -ENOBUFS if they do not fit. */
static int extend(struct redrive_job *j, int64_t to)
{
	const uint32_t cnt = j->marks.cnt;
	int err = marks_add(&j->marks, j->step.range.to, to);

	if (!err && j->marks.cnt > cnt)
		err = check_marks(j, MARKS_LEN_MAX);
	if (!err)
		j->step.range.to = to;
	return err;
}

/* A cursor that waits needs its partition, so the probe has a reference. p may be NULL. */
static void move_probe(struct redrive_job *j, struct be_partition *p)
{
	struct be_partition *old = j->probe.part;

	part_cursor_cancel(&j->probe);
	part_cursor_seek(&j->probe, p, 0, INT64_MAX);
	if (p)
		topic_ref(p->topic);
	if (old)
		host_topic_unref(host_of(j), old->topic);
}

/* Whether the copy would become the latest value of its key. */
static bool replaces_value(const struct redrive_job *j, const struct record *rec,
			   const struct redrive_target *to)
{
	const struct be_topic *t = to->part->topic;

	return to->is_origin && rec->key_len != RECORD_NULL &&
	       (t->has_key_index || t->wants_keys) && !run_of(j)->options.sends_outdated;
}

/* Fails with -EEXIST unless the original is known to be the newest record of its key. The lookup
 * invalidates the records that were read before. */
static int check_key(struct redrive_job *j, const struct record *rec,
		     const struct redrive_target *to, struct be_why *why)
{
	const struct letter_origin *o = &to->origin;
	struct part_reading got;

	if (!to->part->topic->has_key_index)
		return -EEXIST;
	if (part_cursor_is_waiting(&j->probe))
		return -EAGAIN;
	buf_reset(&j->key);
	buf_put(&j->key, rec->key, rec->key_len);
	if (buf_err(&j->key))
		return -ENOMEM;
	move_probe(j, to->part);
	part_cursor_key_last(&j->probe, to->part, (const uint8_t *)word_of_buf(&j->key).text,
			     (uint32_t)j->key.len, &got);
	if (got.err)
		return why_fail(why, got.err, "cannot look up a key in %.128s: %.240s",
				to->part->topic->name, got.why.text);
	/* The timestamp tells the record from one of a later topic with the same name. */
	return got.cnt && got.recs->offset == o->offset && to->part->number == o->partition &&
			       (o->timestamp_ms < 0 || got.recs->timestamp_ms == o->timestamp_ms)
		       ? 0
		       : -EEXIST;
}

static int plan_copy(struct redrive_job *j, int64_t offset, const struct redrive_target *to)
{
	struct redrive_step *step = &j->step;
	const uint8_t lane = find_lane(step, to->part);
	int err;

	if (lane == REDRIVE_NO_LANE || (j->step_len && j->step_len + to->len > STEP_BYTES))
		return -EOVERFLOW;
	err = extend(j, offset + 1);
	if (err)
		return err;
	step->lane_cnt = MAX(step->lane_cnt, lane + 1U);
	step->entries[step->entry_cnt++] = (struct redrive_entry){ offset, lane };
	j->step_len += to->len;
	return 0;
}

/* Adds the record at the end of the step. Returns -EOVERFLOW if it belongs to the next step, and
 * -ERESTART if the rest of its batch must be read again. */
static int plan_record(struct redrive_job *j, const struct record *rec, struct be_why *why)
{
	const int64_t offset = rec->offset;
	struct redrive_step *step = &j->step;
	struct redrive_target to;
	bool is_keyed;
	int err;

	if (step->entry_cnt == REDRIVE_ENTRIES_MAX)
		return -EOVERFLOW;
	err = redrive_find_target(j->g->c, run_of(j), j->sole_group, rec, &j->headers, &to, why);
	if (err == -ENOMSG)
		return extend(j, offset + 1);
	if (err == -ENOMEM || err == -EACCES)
		return err;
	is_keyed = !err && replaces_value(j, rec, &to);
	if (is_keyed) {
		err = check_key(j, rec, &to, why);
		if (err && err != -EEXIST)
			return err;
		j->outdated_cnt += err != 0;
	} else if (err && err != -ESRCH) {
		redrive_note_error(run_of(j), step->range.partition, offset, why->text);
	}
	if (!err)
		return plan_copy(j, offset, &to) ?: is_keyed ? -ERESTART : 0;
	step->range.to = offset + 1;
	step->entries[step->entry_cnt++] = (struct redrive_entry){ offset, REDRIVE_NO_LANE };
	return is_keyed ? -ERESTART : 0;
}

/* Adds the next batch or gap. Returns -ENODATA at the end of the range. */
static int plan_batch(struct redrive_job *j, int64_t end, int64_t *budget, struct be_why *why)
{
	struct redrive_range *range = &j->step.range;
	enum part_result result;
	struct part_reading got;
	int err = 0;

	range->to = MIN(marks_skip(&j->marks, range->to), end);
	part_cursor_seek(&j->source, j->topic->parts[range->partition], range->to, end);
	result = part_cursor_next(&j->source, &got);
	*budget -= COMMIT_READ_COST + (got.batch ? got.batch->head.plain_len : 0);
	if (got.err) {
		*why = got.why;
		return got.err;
	}
	if (result != READ_RECORDS)
		return result == READ_END ? -ENODATA : extend(j, got.to);
	for (uint32_t i = 0; !err && i < got.cnt; i++) {
		range->to = got.recs[i].offset;
		if (marks_skip(&j->marks, range->to) > range->to)
			range->to++;
		else
			err = plan_record(j, &got.recs[i], why);
	}
	return err == -ERESTART ? 0 : err;
}

static void begin_next_range(struct redrive_job *j)
{
	j->range_idx++;
	j->next = 0;
}

static int begin_step(struct redrive_job *j, const struct redrive_range *whole)
{
	struct be_partition *p = j->topic->parts[whole->partition];
	int err = redrive_get_marks(j->g, p, &j->marks);
	const int64_t from = marks_skip(&j->marks, MAX(j->next, whole->from));

	j->phase = PHASE_PLANNING;
	j->step.range = (struct redrive_range){ whole->partition, from, from };
	part_cursor_seek(&j->source, p, from, whole->to);
	part_cursor_refresh(&j->source);
	if (j->probe.part)
		part_cursor_refresh(&j->probe);
	return err ?: from >= whole->to ? -ENODATA : check_marks(j, MARKS_PLANNED_MAX);
}

/* Leaves the phase PLANNED, or NONE if the rest of the range needs no step. */
static int plan(struct redrive_job *j, int64_t *budget, struct be_why *why)
{
	const struct redrive_range *whole = &run_of(j)->ranges[j->range_idx],
				   *mine = &j->step.range;
	int err = j->phase == PHASE_NONE ? begin_step(j, whole) : 0;

	while (!err && *budget > 0)
		err = plan_batch(j, whole->to, budget, why);
	if (!err)
		return pause_for(j, 0);
	if (err != -ENODATA && err != -EOVERFLOW && err != -ENOBUFS && err != -EIO)
		return err;
	/* The next step meets the same obstacle at its start. */
	if (mine->from < mine->to) {
		j->phase = PHASE_PLANNED;
		return 0;
	}
	if (err != -ENODATA)
		redrive_note_error(run_of(j), mine->partition, mine->to,
				   err == -EIO ? why->text : MARKS_FULL_TEXT);
	redrive_step_drop(j);
	begin_next_range(j);
	return 0;
}

/* Gets the offsets from which the targets must be searched, if they accept records. */
static int probe_lanes(struct redrive_job *j, struct be_why *why)
{
	for (; j->probed_cnt < j->step.lane_cnt; j->probed_cnt++) {
		struct redrive_lane *lane = &j->step.lanes[j->probed_cnt];
		struct be_topic *to = host_topic_by_id(host_of(j), lane->topic_id);
		struct part_reading got;
		int err;

		if (!to)
			return why_fail(why, -ESTALE, "a target was deleted");
		if (part_cursor_is_waiting(&j->probe))
			return -EAGAIN;
		move_probe(j, to->parts[lane->partition]);
		err = part_cursor_open(&j->probe, &got) == READ_END
			      ? part_check(j->probe.part, &got.why)
			      : got.err;
		if (err)
			return why_fail(why, err, "cannot append to %.128s: %.240s", to->name,
					got.why.text);
		lane->from = part_view(j->probe.part)->end;
	}
	return 0;
}

/* ---- Steps ---- */

static struct allowance allowance_of(const struct redrive_job *j)
{
	struct limiter *limiter = &host_of(j)->limiter;

	return limiter->is_active ? limiter_allowance(limiter, j->uid, word_of(""), QUOTA_PRODUCE)
				  : (struct allowance){};
}

static int decide(struct redrive_job *j, struct be_why *why)
{
	const struct allowance allowance = allowance_of(j);
	int err = probe_lanes(j, why) ?: redrive_step_decide(j);

	if (!err && allowance.rate)
		limiter_charge(&host_of(j)->limiter, &allowance, j->step_len);
	return err;
}

static int close_step(struct redrive_job *j, struct be_why *why)
{
	const struct redrive_range range = j->step.range;
	const bool was_loaded = j->phase == PHASE_DECIDED && j->began_ms == INT64_MIN;
	const uint32_t outdated_cnt = j->outdated_cnt;
	int lane_err, err = redrive_step_close(j, &lane_err);

	if (err)
		return err;
	if (lane_err)
		return why_fail(why, lane_err, "%s", j->wait.text);
	*j->wait.text = '\0';
	if (!was_loaded)
		j->next = range.to;
	run_of(j)->outdated_cnt += outdated_cnt;
	return 0;
}

/* Does the work of the current phase. */
static int advance(struct redrive_job *j, int64_t *budget, struct be_why *why)
{
	const struct allowance allowance = allowance_of(j);
	const int64_t delay_ms =
		allowance.rate ? limiter_delay_ms(&host_of(j)->limiter, &allowance) : 0;

	*budget -= COMMIT_READ_COST;
	if (j->phase == PHASE_DECIDED)
		return redrive_step_append(j, why) ?: close_step(j, why);
	if (j->phase == PHASE_PLANNED)
		return j->step.lane_cnt ? decide(j, why) : close_step(j, why);
	/* The quota may be raised meanwhile. */
	if (j->phase == PHASE_NONE && delay_ms > 0) {
		*j->wait.text = '\0';
		return pause_for(j, MIN(delay_ms, BACKOFF_LONG_MS));
	}
	if (part_cursor_is_waiting(&j->source))
		return -EAGAIN;
	return plan(j, budget, why);
}

/* ---- Runs ---- */

/* Whether the run ends instead of taking another step. If it fails, why has the reason. */
static bool must_end(const struct redrive_job *j, struct be_why *why)
{
	const struct redrive_run *run = run_of(j);

	if (j->phase == PHASE_DECIDED && !j->topic->deleted)
		return false;
	if (topic_is_gone(j->topic) || redrive_group(j->g->c, j->topic) != j->g)
		return why_fail(why, true, "the topic or the redrive's group was deleted");
	return run->state == REDRIVE_CANCELING || j->range_idx == run->range_cnt ||
	       run->ranges[j->range_idx].partition >= j->topic->part_cnt ||
	       coord_check_topic(j->g->c, &run->who, j->topic, why);
}

static void report_end(const struct redrive_job *j)
{
	const struct redrive_run *run = run_of(j);
	char path[TOPIC_NAME_MAX + 24];

	LOG_AT(LOG_INFO, j->topic->name, 0, "redrove %llu of %llu dead letters%s%s",
	       (unsigned long long)j->g->redrive->sent_cnt, (unsigned long long)run->total,
	       *run->error ? ": " : "", run->error);
	snprintf(path, sizeof(path), "topics/%s/redrive", j->topic->name);
	if (run->state == REDRIVE_FAILED && !j->token)
		host_of(j)->ops->note(host_of(j), -ECANCELED, j->uid, path, run->error);
}

/* Frees the job, unless the end cannot be stored yet. `reason` is "" unless the run has failed. */
static void end_run(struct redrive_job *j, const char *reason)
{
	struct coord_group *g = j->g;
	struct coord_redrive *r = g->redrive;
	struct completion *token = j->token;
	struct redrive_run end = r->run;
	const bool is_complete = r->sent_cnt + end.outdated_cnt >= end.total;
	struct be_why why = {};
	int err;

	redrive_step_drop(j);
	end.who = (struct identity){ .uid = end.who.uid, .gid = end.who.gid };
	end.ranges = NULL;
	end.range_cnt = 0;
	if (*reason || end.state == REDRIVE_CANCELING || is_complete)
		snprintf(end.error, sizeof(end.error), "%s", reason);
	else if (!*end.error)
		snprintf(end.error, sizeof(end.error),
			 "dead letters were deleted during the redrive");
	if (*end.error)
		end.state = REDRIVE_FAILED;
	else
		end.state = is_complete ? REDRIVE_FINISHED : REDRIVE_CANCELED;
	if (redrive_write(g, &end, &j->step, false, NULL)) {
		pause_for(j, BACKOFF_SHORT_MS);
		return;
	}
	redrive_run_fini(&r->run);
	r->run = end;
	report_end(j);
	redrive_job_free(j);
	r->job = NULL;
	if (end.outdated_cnt)
		err = why_fail(&why, -EEXIST,
			       "the record may no longer be the latest value of its key: add "
			       "outdated to send it anyway");
	else if (end.state == REDRIVE_FINISHED)
		err = token ? coord_keep(g->c, g, token) : 0;
	else
		err = why_fail(&why, -ECANCELED, "%s", *end.error ? end.error : "it was canceled");
	if (err != -EINPROGRESS)
		complete(token, err, &why);
}

/* Any failure but a missing permission may pass, so the job waits and shows the reason. */
static void on_failure(struct redrive_job *j, int err, const struct be_why *why)
{
	struct completion *token = j->token;
	struct be_why unknown;

	if (err == -EACCES && j->phase != PHASE_DECIDED) {
		end_run(j, why->text);
		return;
	}
	if (!*j->wait.text)
		LOG_AT(LOG_WARN, j->topic->name, err, "the redrive has to wait: %s", why->text);
	snprintf(j->wait.text, sizeof(j->wait.text), "%s",
		 *why->text ? why->text : log_errno_name(err));
	if (j->phase != PHASE_DECIDED)
		redrive_step_drop(j);
	pause_for(j, j->phase == PHASE_DECIDED ? BACKOFF_SHORT_MS : BACKOFF_LONG_MS);
	j->token = NULL;
	complete(token,
		 why_fail(&unknown, -EHOSTUNREACH, "the redrive waits: %.370s", j->wait.text),
		 &unknown);
}

static void job_step(struct redrive_job *j)
{
	int64_t budget = REDRIVE_ROUND_BYTES;
	struct be_why why;
	int err = 0;

	if (host_round_ms(host_of(j)) < j->due_ms) {
		timers_wake_at(&host_of(j)->timers, j->due_ms);
		return;
	}
	while (!err && budget > 0) {
		*why.text = '\0';
		if (must_end(j, &why)) {
			end_run(j, why.text);
			return;
		}
		err = advance(j, &budget, &why);
	}
	if (!err)
		host_wake(host_of(j));
	else if (err != -EAGAIN)
		on_failure(j, err, &why);
}

void redrive_jobs_step(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->redrive_jobs) {
		struct redrive_job *j = LIST_ENTRY(pos, struct redrive_job, link);
		WORK_ON_GROUP(j->g);

		job_step(j);
	}
}

int64_t coordinator_oldest_redrive_ms(const struct coordinator *c, uint32_t shard)
{
	int64_t oldest_ms = INT64_MAX;

	LIST_FOREACH_ENTRY(const struct redrive_job, j, &c->redrive_jobs, link)
		if (j->phase == PHASE_DECIDED && coord_shard(c, j->g) == &c->shards[shard])
			oldest_ms = MIN(oldest_ms, j->began_ms);
	return oldest_ms;
}

static void on_source_due(struct part_cursor *cursor)
{
	host_wake(host_of(CONTAINER_OF(cursor, struct redrive_job, source)));
}

static void on_probe_due(struct part_cursor *cursor)
{
	host_wake(host_of(CONTAINER_OF(cursor, struct redrive_job, probe)));
}

struct redrive_job *redrive_job_new(struct coord_group *g, struct be_topic *t, uint32_t uid)
{
	struct redrive_job *j = calloc(1, sizeof(*j));

	if (!j)
		return NULL;
	j->g = g;
	j->topic = t;
	j->uid = uid;
	topic_ref(t);
	redrive_sole_group(g->c, t, j->sole_group);
	part_cursor_init(&j->source, CURSOR_TO_COMMITTED, on_source_due);
	part_cursor_seek(&j->source, t->parts[0], 0, 0);
	part_cursor_init(&j->probe, CURSOR_TO_COMMITTED, on_probe_due);
	list_put(&g->c->redrive_jobs, &j->link);
	tally_add(&g->c->redrive_owners, uid, 1);
	host_wake(g->c->host);
	return j;
}

void redrive_job_free(struct redrive_job *j)
{
	if (!j)
		return;
	redrive_step_drop(j);
	list_remove(&j->link);
	part_cursor_cancel(&j->source);
	move_probe(j, NULL);
	tally_subtract(&j->g->c->redrive_owners, j->uid, 1);
	host_topic_unref(host_of(j), j->topic);
	marks_fini(&j->marks);
	buf_fini(&j->headers);
	buf_fini(&j->key);
	buf_fini(&j->recs);
	free(j);
}

/*
 * Takes one step of a redrive through the commit engine; see redrive_impl.h.
 *
 * Each lane is a target with one batch. The decision has only the offsets of the dead letters, so a
 * later coordinator may find that retention has deleted some. Its shorter batch still has the same
 * sender and starts at the same sequence number, and a leader stores only one of the two.
 *
 * A lane is given up if its batch is rejected and no earlier append can arrive. Its dead letters
 * then stay unmarked.
 */
#include "daemon/coordinators/groups/letters/redrive_impl.h"

#include <errno.h>

#define SEND_OF(t) CONTAINER_OF(t, struct redrive_send, target)

static struct be_partition *source_of(const struct redrive_job *j)
{
	return j->topic->parts[j->step.range.partition];
}

/* ---- The batches ---- */

static void put_bytes(struct buf *out, const uint8_t *data, uint32_t len)
{
	buf_put_le32(out, len);
	if (len != RECORD_NULL)
		buf_put(out, data, len);
}

static const uint8_t *get_bytes(struct cursor *in, uint32_t *ret_len)
{
	*ret_len = cur_get_le32(in);
	return *ret_len == RECORD_NULL ? NULL : cur_get(in, *ret_len);
}

static int copy_record(struct redrive_job *j, uint8_t lane, const struct record *letter)
{
	struct record rec;
	int err = redrive_copy(j->sole_group, letter, &j->headers, &rec);

	if (!err && buf_reserve(&j->copies, 13 + record_stored_len(&rec))) {
		buf_reset(&j->copies);
		j->copied_cnt = 0;
		return -ENOMEM;
	}
	if (err)
		return err == -ENOMSG ? 0 : err;
	buf_put_u8(&j->copies, lane);
	put_bytes(&j->copies, rec.key, rec.key_len);
	put_bytes(&j->copies, rec.value, rec.value_len);
	put_bytes(&j->copies, rec.headers, rec.headers_len);
	return buf_err(&j->copies);
}

/* Reads the records of all lanes in one pass. It resumes after an error. */
static int copy_records(struct redrive_job *j, int64_t *budget, struct be_why *why)
{
	for (; j->copied_cnt < j->step.entry_cnt; j->copied_cnt++) {
		const struct redrive_entry *e = &j->step.entries[j->copied_cnt];
		enum part_result result;
		struct part_reading got;
		int err;

		if (e->lane == REDRIVE_NO_LANE)
			continue;
		result = part_cursor_get(&j->source, source_of(j), e->offset, &got);
		*budget -= COMMIT_READ_COST;
		if (got.err) {
			*why = got.why;
			return got.err;
		}
		if (result == READ_END) {
			/* The log has lost its end. The next records there must not be marked. */
			j->step.range.to = e->offset;
			j->step.entry_cnt = j->copied_cnt;
			break;
		}
		err = result == READ_RECORDS ? copy_record(j, e->lane, got.recs) : 0;
		if (err)
			return err;
	}
	return 0;
}

/* Lists the lane's records in j->recs. */
static int list_records(struct redrive_job *j, uint8_t lane)
{
	struct cursor in;

	buf_reset(&j->recs);
	cur_init(&in, j->copies.data, j->copies.len);
	while (cur_left(&in)) {
		/* With its old timestamp, retention could delete the record at once. */
		struct record rec = { .timestamp_ms = RECORD_NO_TIMESTAMP, .offset = -1 };
		const bool is_wanted = cur_get_u8(&in) == lane;

		rec.key = get_bytes(&in, &rec.key_len);
		rec.value = get_bytes(&in, &rec.value_len);
		rec.headers = get_bytes(&in, &rec.headers_len);
		if (is_wanted)
			buf_put(&j->recs, &rec, sizeof(rec));
	}
	ASSERT(!in.err);
	return buf_err(&j->recs);
}

static int read_batch(struct commit_target *t, uint32_t first, int64_t *budget,
		      struct commit_chunk *ret, struct be_why *why)
{
	struct redrive_send *s = SEND_OF(t);
	struct redrive_job *j = s->job;
	int err;

	*ret = (struct commit_chunk){ .batch_cnt = 1,
				      .from = { .kind = ORIGIN_COMMIT, .sender = j->step.sender } };
	s->is_given_up = s->err;
	if (s->is_given_up)
		return 0;
	err = copy_records(j, budget, why) ?: list_records(j, (uint8_t)(s - j->sends));
	if (err)
		return err;
	s->cnt = (uint32_t)(j->recs.len / sizeof(struct record));
	ret->what = *PART_RECORDS((const void *)j->recs.data, s->cnt);
	return 0;
}

static uint32_t recognize(struct commit_target *t, enum part_result result,
			  const struct part_reading *got)
{
	return got->batch && got->batch->head.producer_id == SEND_OF(t)->job->step.sender;
}

static bool may_send(const struct commit_target *t)
{
	return !part_cursor_is_waiting(&SEND_OF(t)->job->source);
}

/* ---- The commit ---- */

static void open_commit(struct redrive_job *j)
{
	static const struct commit_ops ops = { read_batch, recognize, may_send };
	struct coordinator *c = j->g->c;

	j->phase = PHASE_DECIDED;
	commit_init(&j->commit, &c->engine, &ops, 0, PART_STABLE);
	for (uint32_t i = 0; i < j->step.lane_cnt; i++) {
		const struct redrive_lane *lane = &j->step.lanes[i];
		struct be_topic *to = host_stored_topic(c->host, lane->topic_id);
		struct redrive_send *s = &j->sends[i];

		*s = (struct redrive_send){ .job = j, .target = { .from = lane->from, .cnt = 1 } };
		if (!to || lane->partition >= to->part_cnt)
			continue;
		topic_ref(to);
		s->target.part = to->parts[lane->partition];
		commit_add(&j->commit, &s->target);
	}
	for (uint32_t i = 0; i < j->step.entry_cnt; i++)
		if (j->step.entries[i].lane != REDRIVE_NO_LANE)
			j->sends[j->step.entries[i].lane].cnt++;
}

int redrive_step_decide(struct redrive_job *j)
{
	struct host *host = j->g->c->host;
	int err = disk_random(host->disk, &j->step.sender, sizeof(j->step.sender));

	PRE(j->phase == PHASE_PLANNED && j->step.lane_cnt);
	j->step.sender &= INT64_MAX;
	if (!err)
		err = redrive_write(j->g, NULL, &j->step, true, NULL);
	if (err)
		return err;
	j->began_ms = host_round_ms(host);
	open_commit(j);
	commit_decide(&j->commit, j->g->home, part_written(j->g->home));
	return 0;
}

void redrive_step_resume(struct redrive_job *j)
{
	j->began_ms = INT64_MIN;
	open_commit(j);
	commit_doubt(&j->commit);
}

/* While an earlier append may arrive, only this step identifies it. A mirror rejects that one too.
 */
static bool may_give_up(const struct commit_failure *f)
{
	return f->action != COMMIT_SEARCH && (!f->target->may_arrive || f->target->part->is_mirror);
}

int redrive_step_append(struct redrive_job *j, struct be_why *why)
{
	struct commit_failure failure;
	struct be_partition *home;
	enum commit_result result;

	/* A killed process may have left its decision unsynced. */
	if (j->commit.state == COMMIT_OPEN) {
		int err = coord_home(j->g->c, j->g, &home);

		if (err)
			return err;
		commit_decide(&j->commit, home, part_written(home));
	}
	if (!commit_is_decided(&j->commit))
		return -EAGAIN;
	result = commit_append(&j->commit, REDRIVE_ROUND_BYTES, &failure);
	if (result != COMMIT_FAILED)
		return result == COMMIT_DONE ? 0 : -EAGAIN;
	if (may_give_up(&failure))
		SEND_OF(failure.target)->err = failure.err;
	part_cursor_refresh(&j->source);
	return why_fail(why, failure.err, "cannot %s %.128s: %.240s",
			failure.action == COMMIT_READ ? "read" : "append to",
			failure.action == COMMIT_READ ? j->topic->name
						      : failure.target->part->topic->name,
			*failure.why.text ? failure.why.text : log_errno_name(failure.err));
}

/* ---- The end ---- */

static bool is_sent(const struct redrive_job *j, uint8_t lane)
{
	return lane != REDRIVE_NO_LANE && j->sends[lane].target.stored_cnt &&
	       !j->sends[lane].is_given_up;
}

/* Marks the step's range, except for the dead letters that were not sent. */
static int mark_step(struct redrive_job *j)
{
	int64_t from = j->step.range.from;
	int err = redrive_get_marks(j->g, source_of(j), &j->marks);

	for (uint32_t i = 0; !err && i < j->step.entry_cnt; i++) {
		const struct redrive_entry *e = &j->step.entries[i];

		if (is_sent(j, e->lane))
			continue;
		err = marks_add(&j->marks, from, e->offset);
		from = e->offset + 1;
	}
	return err ?: marks_add(&j->marks, from, j->step.range.to);
}

int redrive_step_close(struct redrive_job *j, int *ret_err)
{
	struct coord_group *g = j->g;
	struct buf metadata = {};
	struct group_offset o;
	int err = mark_step(j);

	/* A dead letter is marked only after its copy is durable. */
	ERGO(j->step.lane_cnt, j->commit.state == COMMIT_ACKNOWLEDGED);
	*ret_err = 0;
	j->step.sent_cnt = g->redrive->sent_cnt;
	for (uint32_t i = 0; i < j->step.lane_cnt; i++) {
		if (is_sent(j, (uint8_t)i))
			j->step.sent_cnt += j->sends[i].cnt;
		else
			*ret_err = j->sends[i].err ?: -ESTALE;
	}
	marks_print(&j->marks, &metadata);
	o = coord_commit(READ_NOW, g->c, g, source_of(j), marks_skip(&j->marks, 0));
	o.metadata = word_of_buf(&metadata).text;
	o.metadata_len = (uint32_t)metadata.len;
	err = err ?: buf_err(&metadata) ?: redrive_write(g, NULL, &j->step, false, &o);
	buf_fini(&metadata);
	if (err) {
		j->step.sent_cnt = g->redrive->sent_cnt;
		return err;
	}
	g->redrive->sent_cnt = j->step.sent_cnt;
	redrive_step_drop(j);
	return 0;
}

void redrive_step_drop(struct redrive_job *j)
{
	if (j->phase == PHASE_DECIDED) {
		commit_fini(&j->commit);
		for (uint32_t i = 0; i < j->step.lane_cnt; i++)
			if (j->sends[i].target.part)
				host_topic_unref(j->g->c->host, j->sends[i].target.part->topic);
	}
	j->phase = PHASE_NONE;
	j->step.lane_cnt = j->step.entry_cnt = j->copied_cnt = j->probed_cnt = j->outdated_cnt = 0;
	j->step_len = 0;
	buf_fini(&j->copies);
}

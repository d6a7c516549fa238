/*
 * Commits a staged transaction: writes the decision, and lets the commit engine copy the staged
 * batches to their partitions.
 *
 * A chunk is one batch of a session, one compressed batch, or a run of plain ones. It has the
 * producer's own sequence numbers and the transaction's sender, and becomes exactly one batch of
 * the partition. The chunks depend only on the staged records, and not on the topic's settings, so
 * every coordinator forms the same ones. transactions_verify.c handles staged batches that cannot
 * be read.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"
#include "lib/base/sequence.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The most batches in a chunk, which bounds the reads for one append. */
#define CHUNK_BATCHES_MAX 1024U
/* Compressed chunks are small, so several are in flight, up to this size before compression. */
#define WINDOW_BYTES (4 * MIB)
/* How often to check for progress that triggers a step anyway. */
#define FALLBACK_MS 20
/* How often to check whether the copies of a commit are durable. */
#define RETIRE_MS 250

#define LANE_OF(t) CONTAINER_OF(t, struct txn_lane, target)

static int64_t now_of(const struct txn_stage *st)
{
	return st->all->host->mono_us / 1000;
}

/* ---- The decision ---- */

void stage_begin_commit(struct txn_stage *st, const char *name)
{
	snprintf(st->name, sizeof(st->name), "%.*s", TOPIC_NAME_MAX, name);
	st->since_ms = now_of(st);
	if (st->id)
		st->id->commit_cnt++;
	list_move(&st->all->stages.commits, &st->link);
}

static int put_groups(const struct txn_stage *st, struct buf *out)
{
	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		struct be_group *g = st->lanes[i]->group;
		int64_t end;
		int r;

		if (!g || g->deleted || !st->lanes[i]->offsets.cnt)
			continue;
		r = coordinator_offsets_end(st->all->host->groups, g, &end);
		if (r)
			return r;
		buf_put(out, g->id, 16);
		buf_put_le64(out, (uint64_t)end);
	}
	return buf_err(out);
}

int stage_decide(struct txn_stage *st, const struct txn_status *s)
{
	struct stage_head h = { .sender = st->sender, .cnt = st->cnt };
	struct be_partition *home;
	uint8_t key[TXN_KEY_MAX];
	struct buf value = { 0 };
	struct record head;
	int r = txn_home(st->all, &home);

	snprintf(h.name, sizeof(h.name), "%.*s", TOPIC_NAME_MAX, st->id->be.name);
	stage_head_put(&value, &h);
	if (!r)
		r = put_groups(st, &value);
	head = stage_keyed(st, 0, &value, key);
	if (!r)
		r = s ? txn_set_status(st->all, st->id, s, &head)
		      : txn_write_id_with(st->all, st->id, &head);
	buf_fini(&value);
	if (!r)
		commit_decide(&st->commit, home, part_written(home));
	return r;
}

int stage_commit(struct transactions *all, struct txn_id *id, bool ends_epoch)
{
	struct txn_stage *st = id->producer->stage;
	struct txn_status s = txn_ended_status(id, PHASE_COMMITTED, ends_epoch);
	int r;

	st->sender = s.sender;
	r = stage_decide(st, &s);
	if (!r)
		stage_begin_commit(st, id->be.name);
	return r;
}

int transactions_await_commit(struct transactions *all, const char *name, struct completion *token)
{
	const struct txn_id *id = txn_find(all, name);

	LIST_FOREACH_ENTRY(struct txn_stage, st, &all->stages.commits, link)
		if (id && st->id == id)
			return st->is_stopped ? -EBUSY : stage_await(st, token);
	return 0;
}

/* ---- Offsets ---- */

static void report_failure(struct txn_stage *st, const char *what, int err)
{
	if (st->err || st->is_stopped)
		return;
	st->err = err;
	LOG_AT(LOG_WARN, st->name, err, "committed, but not fully written to %s; retrying", what);
}

/* Sets *ret_log if it has the offsets of a resumed session. They must not be committed again, even
 * if a user has deleted them since. */
static int find_offsets(const struct txn_lane *l, struct be_partition **ret_log)
{
	const struct txn_stage *st = l->stage;
	struct be_partition *log = NULL;
	bool is_stored = false;
	int r = coordinator_offsets_log(st->all->host->groups, l->id, &log);

	if (!r && log)
		r = txn_find_batch(log, MAX(l->from, part_view(log)->start), st->sender,
				   l->sequence, &is_stored);
	*ret_log = is_stored ? log : NULL;
	return r;
}

/* A Kafka producer's offsets stay announced as pending until the records are visible. */
static int put_offsets(struct txn_lane *l)
{
	struct txn_stage *st = l->stage;
	const struct part_origin label = { .kind = ORIGIN_PRODUCER,
					   .sender = st->sender,
					   .sequence = l->sequence };
	struct be_partition *log = NULL;
	struct cursor entries;
	int r;

	if (l->is_put || !l->offsets.cnt)
		return 0;
	cur_init(&entries, l->offsets.entries.data, l->offsets.entries.len);
	r = st->is_of_session && st->is_resumed ? find_offsets(l, &log) : 0;
	if (!r && !log)
		r = coordinator_put_offsets(st->all->host->groups, l->id, &entries, l->offsets.cnt,
					    l->from, st->is_of_session ? &label : NULL, &log);
	if (r)
		return r;
	if (log)
		commit_include(&st->commit, &l->target, log, part_written(log));
	l->is_put = true;
	lane_release_readers(l);
	return 0;
}

/* Returns whether the offsets of all groups are committed. */
static bool put_all_offsets(struct txn_stage *st)
{
	bool is_done = true;

	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		int r = put_offsets(st->lanes[i]);

		if (r && r != -EAGAIN)
			report_failure(st, "the offsets of a group", r);
		is_done &= !r;
	}
	return is_done;
}

static bool is_lane_unfinished(const struct txn_lane *l)
{
	return l->target.stored_cnt < l->target.cnt ||
	       (!list_is_empty(&l->holds) &&
		LIST_ENTRY(l->holds.prev, struct txn_hold, of_owner)->state != TXN_HOLD_OVER);
}

/* A session's commit can be acknowledged before it is complete (answer_late()). The commits that
 * begin afterwards must not overtake it. */
static bool would_overtake(const struct txn_lane *l)
{
	const struct txn_stage *st = l->stage;

	if (!st->is_of_session || st->commit.flags & COMMIT_ATOMIC)
		return false;
	for (const struct list *pos = st->link.prev; pos != &st->all->stages.commits;
	     pos = pos->prev) {
		const struct txn_stage *before = LIST_ENTRY(pos, struct txn_stage, link);
		const struct txn_lane *other;

		if (!before->is_of_session || before->session || before->is_stopped)
			continue;
		other = stage_find_lane(before, l->id, l->partition);
		if (other && is_lane_unfinished(other))
			return true;
	}
	return false;
}

/* Commits the held offsets, one at a time for each group. Returns whether all are committed. */
static bool commit_holds(const struct txn_stage *st)
{
	bool is_done = true;

	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		LIST_FOREACH(pos, &st->lanes[i]->holds) {
			if (!would_overtake(st->lanes[i]) &&
			    txn_hold_commit(st->all, LIST_ENTRY(pos, struct txn_hold, of_owner)))
				continue;
			is_done = false;
			break;
		}
	}
	return is_done;
}

/* ---- Chunks ---- */

/* The number of batches in the chunk that starts with batch `first`. */
static uint32_t chunk_cnt(const struct txn_lane *l, uint32_t first)
{
	uint64_t len = l->batches[first].len;
	uint32_t cnt = 1;

	for (; first + cnt < l->cnt && cnt < CHUNK_BATCHES_MAX; cnt++) {
		const struct staged_batch *sb = &l->batches[first + cnt];

		if (sb->is_compressed || sb[-1].is_compressed || l->stage->is_of_session)
			break;
		len += sb->len;
		/* Sequence numbers are skipped only if corruption has destroyed a STAGE record. */
		if (len > TXN_BATCH_BYTES ||
		    sequence_diff(sb->sequence, sb[-1].sequence) != (int32_t)sb[-1].cnt)
			break;
	}
	return cnt;
}

/* After a skipped batch no chunk may follow those in flight, because the leader accepts a gap in
 * the sequence numbers only from the oldest one. */
static bool may_send(const struct commit_target *t)
{
	const struct txn_lane *l = LANE_OF(t);
	const struct staged_batch *sb = &l->batches[t->stored_cnt + t->sent_cnt];

	if (l->stage->is_stopped || part_cursor_is_waiting(&l->stage->cursor))
		return false;
	if (l->stage->is_of_session)
		return !t->sent_cnt && !would_overtake(l);
	return !t->sent_cnt ||
	       (!l->stage->skips && t->sent_len + sb->plain_len <=
					    (sb->is_compressed ? WINDOW_BYTES : TXN_BATCH_BYTES));
}

static uint32_t recognize(struct commit_target *t, enum part_result result,
			  const struct part_reading *got)
{
	const struct batch_head *h = got->batch ? &got->batch->head : NULL;
	struct txn_lane *l = LANE_OF(t);
	uint32_t cnt = t->stored_cnt;

	/* A chunk is stored completely, but compaction may have removed its last records. */
	if (result == READ_GAP && !got->is_deleted) {
		while (l->chunk_end < cnt)
			l->chunk_end += chunk_cnt(l, l->chunk_end);
		return l->chunk_end;
	}
	if (h && l->stage->is_intent) {
		while (cnt < l->cnt && l->batches[cnt].sequence <= intent_part_of(l->stage, h))
			cnt++;
	} else if (h && h->producer_id == l->stage->sender) {
		while (cnt < l->cnt && sequence_diff(l->batches[cnt].sequence,
						     (uint32_t)h->base_sequence) < (int32_t)h->cnt)
			cnt++;
	}
	return cnt;
}

/* Fills st->chunk with the lane's batches from `first` on. It resumes after -EAGAIN. If unreadable
 * batches are skipped, the chunk ends before one. */
static int read_entries(struct txn_lane *l, uint32_t first, int64_t *budget, struct be_why *why)
{
	struct txn_stage *st = l->stage;

	if (st->chunk_first != &l->batches[first]) {
		buf_reset(&st->chunk);
		st->chunk_first = &l->batches[first];
		st->chunk_cnt = 0;
	}
	for (uint32_t cnt = chunk_cnt(l, first); st->chunk_cnt < cnt; st->chunk_cnt++) {
		const struct staged_batch *sb = &st->chunk_first[st->chunk_cnt];
		struct word entries;
		int r = stage_read(st, sb, &entries, why);

		if (r)
			return r == -EIO && st->skips && st->chunk_cnt ? 0 : r;
		buf_put(&st->chunk, entries.text, entries.len);
		*budget -= (st->is_of_session ? TXN_PART_COST : COMMIT_READ_COST) + sb->plain_len;
	}
	return buf_err(&st->chunk);
}

static int decode_chunk(struct txn_stage *st, struct commit_chunk *ret)
{
	const struct staged_batch *first = st->chunk_first;
	struct cursor entries;
	int r;

	ret->batch_cnt = st->chunk_cnt;
	ret->from = (struct part_origin){ .kind = ORIGIN_COMMIT,
					  .sender = st->sender,
					  .sequence = first->sequence };
	if (st->is_intent) {
		ret->from.sender += first->sequence;
		ret->from.sequence = 0;
	}
	for (uint32_t i = 0; i < st->chunk_cnt; i++) {
		ret->what.cnt += first[i].cnt;
		ret->len += first[i].plain_len;
		/* Clients send a batch uncompressed if compression would not make it smaller. */
		ret->what.codec = first[i].codec ?: ret->what.codec;
	}
	cur_init(&entries, st->chunk.data, st->chunk.len);
	if (first->is_compressed) {
		ret->what.batch = &st->chunk_compressed;
		r = compressed_get(&entries, &st->chunk_compressed);
		return r || ret->what.batch->cnt != ret->what.cnt ? -EBADMSG : 0;
	}
	free(st->chunk_recs);
	r = txn_records(&entries, ret->what.cnt, &st->chunk_recs);
	ret->what.recs = st->chunk_recs;
	return r;
}

static int read_chunk(struct commit_target *t, uint32_t first, int64_t *budget,
		      struct commit_chunk *ret, struct be_why *why)
{
	struct txn_lane *l = LANE_OF(t);
	struct txn_stage *st = l->stage;
	int r = read_entries(l, first, budget, why);

	/* Only an operator can accept the delivery of a part of the transaction. */
	PRE(st->skips || (!st->missing_cnt && !st->is_stopped));
	if (r == -EIO && st->skips) {
		host_tell(st->all->host, -EIO, st->uid, "transactions",
			  "transaction %.100s has skipped %u unreadable records for %.100s-%u: "
			  "%.200s",
			  st->name, l->batches[first].cnt, l->part->topic->name, l->partition,
			  why->text);
		*ret = (struct commit_chunk){ .batch_cnt = 1 };
		r = 0;
	} else if (r == -EIO) {
		l->verified_cnt = 0;
		stage_stop(st, why->text);
	} else if (!r) {
		r = decode_chunk(st, ret);
	}
	if (!r)
		part_cursor_resume(&st->cursor);
	if (r != -EAGAIN)
		st->chunk_first = NULL;
	return r;
}

const struct commit_ops stage_commit_ops = { read_chunk, recognize, may_send };

/* ---- Commits ---- */

/* Returns whether it is known which batches the lane's partition has. */
static bool search_lane(struct txn_lane *l, int64_t *budget)
{
	struct commit_failure unused;

	return commit_search(&l->target, budget, &unused) == COMMIT_DONE;
}

/* An unreadable batch stops the commit, unless the partition already has it. */
static int verify_lane(struct txn_lane *l, int64_t *budget)
{
	struct be_why why;
	int r = lane_verify(l, budget, &why);

	if (r == -EIO && l->target.is_in_doubt && search_lane(l, budget))
		r = lane_verify(l, budget, &why);
	if (r == -EIO && !l->target.is_in_doubt)
		stage_stop(l->stage, why.text);
	else if (r && r != -EINPROGRESS && r != -EAGAIN)
		report_failure(l->stage, l->part->topic->name, r);
	return r;
}

/* Whether every batch that remains to be copied was readable. */
static bool is_verified(struct txn_stage *st, int64_t budget)
{
	int r = 0;

	if (st->skips)
		return true;
	if (st->missing_cnt) {
		stage_stop(st, NULL);
		return false;
	}
	if (!st->is_stopped && !st->is_resumed)
		return true;
	if (now_of(st) < st->stopped_ms || part_cursor_is_waiting(&st->cursor))
		return false;
	for (uint32_t i = 0; !r && i < st->lane_cnt; i++)
		r = verify_lane(st->lanes[i], &budget);
	if (r == -EINPROGRESS)
		host_wake(st->all->host);
	if (!r)
		stage_restart(st);
	return !r;
}

/* Removes the decision. The batches that remain belong to no transaction. */
static void retire(struct txn_stage *st)
{
	struct txn_id *id = st->is_intent ? txn_find(st->all, st->name) : NULL;

	/* The head of an intent may be the only record of the id's last outcome. */
	if (commit_is_durable(&st->commit) && !(id && txn_write_id(st->all, id, false)) &&
	    !stage_remove_records(st, true))
		stage_discard(st);
}

/* Shows the commit in the state of its id, which may then begin another session or transaction. */
static void publish(struct txn_stage *st)
{
	if (!st->id)
		return;
	PRE(st->commit.state >= COMMIT_APPENDING && st->id->commit_cnt);
	st->id->commit_cnt--;
	if (st->is_of_session && !st->is_resumed)
		st->id->committed = st->id->done_session;
	st->id = NULL;
	stage_answer(st, 0, NULL);
	txn_wake(st->all);
}

static void finish(struct txn_stage *st)
{
	for (uint32_t i = 0; i < st->lane_cnt; i++)
		coordinator_settle_offsets(st->all->host->groups, &st->lanes[i]->offsets);
	stage_free_chunk(st);
	list_move(&st->all->stages.copied, &st->link);
	publish(st);
	stage_wake(st, 0);
	retire(st);
}

/* A session's commit that has waited for request.timeout.ms succeeds if its decision is durable.
 * Otherwise the outcome is unknown, and a new session of the id waits until it is known. A single
 * broker's disk has no deadline, so there only a failed append leads to this. */
static void answer_late(struct txn_stage *st)
{
	static const struct be_why unknown = { .text = "the replicas did not acknowledge the "
						       "commit within request.timeout.ms: the "
						       "outcome is unknown" };

	if (st->commit.flags & COMMIT_ATOMIC && !st->err)
		return;
	if (st->commit.state >= COMMIT_APPENDING)
		publish(st);
	else if (st->commit.state == COMMIT_DECIDING)
		stage_answer(st, -ETIMEDOUT, &unknown);
}

/* After a restart, one Kafka producer can have several commits to repeat. They keep their order. */
static bool is_next(const struct txn_stage *st)
{
	for (const struct list *pos = st->link.prev;
	     st->is_resumed && !st->is_of_session && pos != &st->all->stages.commits;
	     pos = pos->prev)
		if (!strcmp(LIST_ENTRY(pos, struct txn_stage, link)->name, st->name))
			return false;
	return true;
}

/* A quarantine holds up the whole commit if that is atomic. */
static bool is_quarantined(const struct txn_stage *st)
{
	for (uint32_t i = 0; st->is_resumed && st->commit.flags & COMMIT_ATOMIC && i < st->lane_cnt;
	     i++) {
		const struct txn_lane *l = st->lanes[i];

		if ((l->group && quarantine_has(OF_GROUPS, l->group->name)) ||
		    (l->part && part_is_quarantined(l->part, &(struct be_why){ 0 })))
			return true;
	}
	return txn_is_quarantined(st->name);
}

/* Large commits share one slice per millisecond, which goes to the oldest one that needs it. */
static bool take_slice(struct txn_stage *st)
{
	if (!timers_is_due(&st->all->host->timers, st->all->slice_ms))
		return false;
	st->all->slice_ms = now_of(st) + 1;
	timers_wake_at(&st->all->host->timers, st->all->slice_ms);
	return true;
}

/* Returns 0 if the commit has to wait for its turn. */
static int64_t take_budget(struct txn_stage *st)
{
	if (!(st->commit.flags & COMMIT_ATOMIC))
		return st->is_of_session ? TXN_SLICE_COST : STAGE_SLICE_BYTES;
	if (!st->is_large || st->err || st->commit.state > COMMIT_APPENDING)
		return COMMIT_UNLIMITED;
	return take_slice(st) ? TXN_SLICE_COST : 0;
}

/* Does one slice of the commit. Returns whether its records and offsets are visible. */
static bool copy(struct txn_stage *st)
{
	int64_t budget = commit_is_decided(&st->commit) && is_next(st) ? take_budget(st) : 0;
	struct commit_failure failure;
	enum commit_result result;
	bool is_done;

	if (!budget || !is_verified(st, budget))
		return false;
	is_done = st->commit.flags & COMMIT_ATOMIC || put_all_offsets(st);
	result = commit_append(&st->commit, budget, &failure);
	if (result == COMMIT_FAILED)
		report_failure(st, failure.target->part->topic->name, failure.err);
	/* Offsets cannot be hidden, so they follow the last batch before any reader runs. */
	if (st->commit.flags & COMMIT_ATOMIC && st->commit.state >= COMMIT_APPENDED) {
		is_done = put_all_offsets(st);
		result = commit_append(&st->commit, budget, &failure);
	}
	is_done &= result == COMMIT_DONE;
	/* The hold of a Kafka producer also stands for its pending records. */
	return (is_done || st->is_of_session) && commit_holds(st) && is_done;
}

static void advance(struct txn_stage *st)
{
	WORK_ON(OF_TRANSACTIONS, st->name);
	struct host *host = st->all->host;
	int64_t waited_ms = now_of(st) - st->since_ms;

	if (is_quarantined(st))
		return;
	if (st->commit.state == COMMIT_OPEN) {
		if (take_slice(st))
			stage_write_slice(st);
		return;
	}
	if (copy(st)) {
		finish(st);
		return;
	}
	timers_wake_at(&host->timers, now_of(st) + FALLBACK_MS);
	if (waited_ms >= host->options->config.request_timeout_ms / 2)
		stage_wake(st, 0);
	if (waited_ms >= host->options->config.request_timeout_ms && st->is_of_session)
		answer_late(st);
}

/* The response can resume other requests, so the next round sends it. */
void transactions_hurry(struct txn_shards *shards)
{
	struct commit *c = commit_engine_hurry(&shards->engine);

	if (c && c->state == COMMIT_APPENDED)
		put_all_offsets(CONTAINER_OF(c, struct txn_stage, commit));
}

/* A transaction whose decision may be lost was committed if any partition has a batch of it. */
static void resolve_doubt(struct txn_stage *st)
{
	int64_t budget = STAGE_SLICE_BYTES;
	struct transactions *all = st->all;
	bool is_committed = false, is_open = true;
	struct txn_id *id = st->id;

	for (uint32_t i = 0; i < st->lane_cnt && !is_committed; i++) {
		struct txn_lane *l = st->lanes[i];

		is_open &= search_lane(l, &budget);
		is_committed = l->target.stored_cnt;
	}
	if (is_committed
		    ? stage_commit(all, id, false)
		    : !is_open || txn_producer_fail(all, id, "the coordinator's log is corrupt"))
		return;
	st->is_in_doubt = false;
	id->commit_cnt--;
	all->stages.doubt_cnt--;
	txn_wake(all);
}

void stages_copy(struct transactions *all)
{
	struct timers *timers = &all->host->timers;
	struct txn_stages *k = &all->stages;

	if (k->doubt_cnt) {
		LIST_FOREACH_SAFE(pos, tmp, &k->open)
			if (LIST_ENTRY(pos, struct txn_stage, link)->is_in_doubt)
				resolve_doubt(LIST_ENTRY(pos, struct txn_stage, link));
		timers_wake_at(timers, timers->now_ms + FALLBACK_MS);
	}
	/* Each has its own slice, so that a large commit does not delay small ones. */
	LIST_FOREACH_SAFE(pos, tmp, &k->commits)
		advance(LIST_ENTRY(pos, struct txn_stage, link));
	if (list_is_empty(&k->copied))
		return;
	if (timers->now_ms >= k->retire_ms) {
		k->retire_ms = timers->now_ms + RETIRE_MS;
		LIST_FOREACH_SAFE(pos, tmp, &k->copied)
			retire(LIST_ENTRY(pos, struct txn_stage, link));
	}
	timers_wake_at(timers, k->retire_ms);
}

int stage_resume(struct txn_stage *st, const struct stage_head *h)
{
	WORK_ON(OF_TRANSACTIONS, h->name);
	bool is_atomic = st->commit.flags & COMMIT_ATOMIC;
	struct cursor groups = h->groups;
	int r = 0;

	st->sender = h->sender;
	stage_begin_commit(st, h->name);
	commit_resume(&st->commit);
	/* No offset may be reported or committed before these are. */
	while (!r && cur_left(&groups)) {
		struct txn_lane *l = stage_lane(st, cur_get(&groups, 16), LANE_OF_GROUP);

		if (!l)
			return -ENOMEM;
		l->from = (int64_t)cur_get_le64(&groups);
		r = is_atomic || txn_is_quarantined(h->name) ? 0 : put_offsets(l);
		/* The offsets of a quarantined group stay pending. */
		r = r == -ENOTRECOVERABLE ? 0 : r;
	}
	if (r || !is_atomic)
		return r;
	/* No reader may see a part of this commit, so a failure ends the startup. Only a log that
	 * has to be recovered from the object store needs a running broker. */
	advance(st);
	return st->err == -EHOSTUNREACH ? 0 : st->err;
}

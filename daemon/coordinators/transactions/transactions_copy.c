/*
 * Commits a Kafka transaction: writes the decision, and once that is durable, copies the staged
 * batches to their partitions.
 *
 * The batches of a partition are appended in *chunks*, with the producer's own sequence numbers and
 * the transaction's sender. A chunk is one compressed batch or a run of plain ones, and becomes
 * exactly one batch of the partition. The chunks depend only on the staged records, and not on the
 * topic's settings. Every coordinator therefore forms the same ones, and the partition leader drops
 * a chunk that is sent twice. A leader forgets idle senders, so after a restart, a failover or an
 * unknown outcome the log is first searched for the stored batches.
 *
 * Compressed chunks are small, so a *window* of several chunks is in flight. The log stores a
 * prefix of a window (see APPEND_COMMIT). The window counts as copied only if all its appends
 * succeed. transactions_verify.c handles staged batches that cannot be read.
 *
 * Each call does at most one slice of work. The decision is removed when all chunks are durable.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"
#include "lib/base/name.h"
#include "lib/base/sequence.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The most batches in a chunk, which bounds the reads for one append. */
#define CHUNK_BATCHES_MAX 1024U
/* The most appends in a window, and its size before compression if it ends with a compressed chunk.
 */
#define WINDOW_CHUNKS_MAX 256U
#define WINDOW_BYTES (4 * MIB)
/* No further chunk of a transaction is sent while this many bytes are unacknowledged. */
#define IN_FLIGHT_BYTES (8 * MIB)
/* The delay before an append that was not ready is retried. */
#define POLL_MS 1
/* How often to check for progress that triggers a step anyway. */
#define FALLBACK_MS 20
/* On a single broker: how long to wait for the copies to be synced before forcing that. */
#define SYNC_MS 1000
#define SYNC_POLL_MS 250

static int64_t now_of(const struct txn_stage *st)
{
	return st->all->host->mono_us / 1000;
}

/* ---- The decision ---- */

static void begin_commit(struct txn_stage *st, const struct stage_head *h, int64_t end)
{
	memcpy(st->name, h->name, sizeof(st->name));
	st->sender = h->sender;
	st->end = end;
	st->since_ms = now_of(st);
	st->due_ms = 0;
	if (st->id)
		st->id->commit_cnt++;
	list_remove(&st->link);
	list_put(&st->all->kafka.commits, &st->link);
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

int stage_commit(struct transactions *all, struct txn_id *id, bool ends_epoch)
{
	struct txn_stage *st = id->producer->stage;
	struct txn_status s = txn_ended_status(id, PHASE_COMMITTED, ends_epoch);
	struct stage_head h = { .sender = s.sender, .cnt = st->cnt };
	struct be_partition *home;
	uint8_t key[TXN_KEY_MAX];
	struct buf value = { 0 };
	struct record head;
	int r = txn_home(all, &home);

	snprintf(h.name, sizeof(h.name), "%.*s", TOPIC_NAME_MAX, id->be.name);
	stage_head_put(&value, &h);
	if (!r)
		r = put_groups(st, &value);
	head = stage_keyed(all, st->slot, 0, &value, key);
	if (!r)
		r = txn_set_status(all, id, &s, &head);
	buf_fini(&value);
	if (r)
		return r;
	begin_commit(st, &h, part_written(home));
	/* If the sync cannot be started now, advance() starts it. */
	if (!all->host->cluster &&
	    part_wait_internal(home, PART_STABLE, &all->synced) == -EINPROGRESS)
		st->due_ms = now_of(st) + BACKOFF_SHORT_MS;
	return 0;
}

int transactions_await_commit(struct transactions *all, const char *name, struct completion *token)
{
	const struct txn_id *id = txn_find(all, name);

	LIST_FOREACH(pos, &all->kafka.commits) {
		struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);

		if (id && st->id == id)
			return st->is_stopped ? -EBUSY : stage_await(st, token);
	}
	return 0;
}

/* ---- Offsets ---- */

/* They are committed as soon as the decision is durable, and stay announced as pending until the
 * records are visible. */
static int put_offsets(struct txn_lane *l)
{
	struct cursor entries;
	int r;

	l->is_put |= !l->offsets.cnt;
	if (l->is_put)
		return 0;
	cur_init(&entries, l->offsets.entries.data, l->offsets.entries.len);
	r = coordinator_put_offsets(l->stage->all->host->groups, l->id, &entries, l->offsets.cnt,
				    l->from, NULL, &l->part);
	l->is_put = !r;
	l->end = !r && l->part ? part_written(l->part) : 0;
	return r;
}

/* Held offsets are committed once the records are visible, and one at a time for each group.
 * Returns whether all are committed. */
static bool commit_holds(const struct txn_stage *st)
{
	bool is_done = true;

	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		LIST_FOREACH(pos, &st->lanes[i]->holds) {
			if (txn_hold_commit(st->all, LIST_ENTRY(pos, struct txn_hold, of_owner)))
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

		if (sb->is_compressed || sb[-1].is_compressed)
			break;
		len += sb->len;
		/* Sequence numbers are skipped only if corruption has destroyed a STAGE record. */
		if (len > TXN_BATCH_BYTES ||
		    sequence_diff(sb->sequence, sb[-1].sequence) != (int32_t)sb[-1].cnt)
			break;
	}
	return cnt;
}

/* The first batch that is neither copied nor in flight. */
static uint32_t next_batch(const struct txn_lane *l)
{
	return l->copied_cnt + l->sent_cnt;
}

/* Whether the next chunk may follow those in flight. After a skipped batch it may not, because the
 * leader accepts a gap in the sequence numbers only at the start of a window. */
static bool window_has_room(const struct txn_lane *l)
{
	const struct staged_batch *sb;

	if (!l->sent_cnt || l->is_in_doubt || l->stage->skips || next_batch(l) == l->cnt ||
	    l->pending >= WINDOW_CHUNKS_MAX)
		return false;
	sb = &l->batches[next_batch(l)];
	return l->sent_len + sb->plain_len <= (sb->is_compressed ? WINDOW_BYTES : TXN_BATCH_BYTES);
}

static void mark_in_doubt(struct txn_lane *l)
{
	l->is_in_doubt = true;
	if (!l->part || !l->cnt)
		return;
	part_cursor_seek(&l->search, l->part, MAX(l->search.offset, l->batches[0].offset),
			 INT64_MAX);
	part_cursor_refresh(&l->search);
}

static void drop_chunk(struct txn_stage *st)
{
	buf_reset(&st->chunk);
	st->chunk_cnt = 0;
}

static void on_stored(struct completion *token, int err, const struct be_why *why)
{
	struct txn_lane *l = CONTAINER_OF(token, struct txn_lane, stored);
	struct txn_stage *st = l->stage;

	PRE(l->pending && st->pending);
	st->pending--;
	l->is_in_doubt |= err != 0;
	/* The copy may continue at another batch than the one that is being read. */
	if (err && st->lanes[st->turn] == l)
		drop_chunk(st);
	if (--l->pending)
		return;
	st->in_flight -= l->sent_len;
	st->due_ms = 0;
	if (l->is_in_doubt) {
		mark_in_doubt(l);
		l->due_ms = now_of(st) + BACKOFF_SHORT_MS;
	} else {
		l->copied_cnt += l->sent_cnt;
	}
	l->sent_cnt = 0;
	l->sent_len = 0;
	if (st->is_gone && !st->pending)
		stage_free(st);
}

/* Waits for the lane's last append, of cnt batches and len bytes. In a cluster, the append must be
 * synced. A single broker checks that later, in is_synced(). */
static void await_stored(struct txn_lane *l, uint32_t cnt, size_t len)
{
	struct txn_stage *st = l->stage;
	int r;

	l->stored.done = on_stored;
	l->pending++;
	l->sent_cnt += cnt;
	l->sent_len += len;
	st->pending++;
	st->in_flight += len;
	r = part_wait_internal(l->part, st->all->host->cluster ? PART_STABLE : PART_COMMITTED,
			       &l->stored);
	if (r != -EINPROGRESS)
		on_stored(&l->stored, r, NULL);
}

/* Batches are appended in order, so a stored one also proves all earlier ones. */
static void count_stored(struct txn_lane *l, const struct batch_head *h)
{
	while (l->copied_cnt < l->cnt &&
	       sequence_diff(l->batches[l->copied_cnt].sequence, (uint32_t)h->base_sequence) <
		       (int32_t)h->cnt)
		l->copied_cnt++;
}

/* A chunk is stored completely or not at all, but compaction may have removed its last records. */
static void count_compacted(struct txn_lane *l)
{
	uint32_t end = 0;

	while (end < l->copied_cnt)
		end += chunk_cnt(l, end);
	l->copied_cnt = end;
}

/* Advances copied_cnt past the batches that the log has. Returns -EINPROGRESS if the slice is used
 * up. After an error, the cursor waits. */
static int search(struct txn_lane *l, int64_t *budget)
{
	enum part_result result = READ_RECORDS;
	struct part_reading got;

	while (result != READ_END && l->copied_cnt < l->cnt) {
		if (*budget <= 0)
			return -EINPROGRESS;
		result = part_cursor_next(&l->search, &got);
		if (got.err)
			return got.err;
		*budget -= STAGE_READ_COST + (got.batch ? got.batch->head.plain_len : 0);
		l->has_gaps |= result == READ_GAP && !got.is_deleted;
		if (!got.batch || got.batch->head.producer_id != l->stage->sender)
			continue;
		if (part_cursor_require_synced(&l->search, &got))
			return -EAGAIN;
		count_stored(l, &got.batch->head);
	}
	if (l->has_gaps)
		count_compacted(l);
	l->is_in_doubt = l->has_gaps = false;
	l->end = part_view(l->part)->end;
	return 0;
}

/* Fills st->chunk with the lane's next batches. It resumes after -EAGAIN. If unreadable batches are
 * skipped, the chunk ends before one. */
static int read_chunk(struct txn_lane *l, int64_t *budget, struct be_why *why)
{
	struct txn_stage *st = l->stage;

	for (uint32_t cnt = chunk_cnt(l, next_batch(l)); st->chunk_cnt < cnt; st->chunk_cnt++) {
		const struct staged_batch *sb = &l->batches[next_batch(l) + st->chunk_cnt];
		struct word entries;
		int r = stage_read(st, sb, &entries, why);

		if (r)
			return r == -EIO && st->skips && st->chunk_cnt ? 0 : r;
		buf_put(&st->chunk, entries.text, entries.len);
		*budget -= STAGE_READ_COST + (int64_t)sb->plain_len;
	}
	return 0;
}

static int append_chunk(struct txn_lane *l, struct part_payload *what,
			const struct part_origin *from)
{
	const struct buf *chunk = &l->stage->chunk;
	struct be_why why = { 0 };
	struct record *recs = NULL;
	struct part_appended done;
	struct compressed batch;
	struct cursor entries;
	int r = buf_err(chunk) ?: part_open_to_append(l->part, &why);

	if (r || l->part->is_hidden)
		return r ?: -EAGAIN;
	cur_init(&entries, chunk->data, chunk->len);
	if (l->batches[next_batch(l)].is_compressed) {
		if (compressed_get(&entries, &batch) || batch.cnt != what->cnt)
			return -EBADMSG;
		what->batch = &batch;
		return part_append(l->part, what, from, NULL, &done, &why);
	}
	r = txn_records(&entries, what->cnt, &recs);
	what->recs = recs;
	if (!r)
		r = part_append(l->part, what, from, NULL, &done, &why);
	free(recs);
	return r;
}

/* Appends st->chunk, and waits for it. */
static int send_chunk(struct txn_lane *l)
{
	struct txn_stage *st = l->stage;
	const struct part_origin from = { .kind = ORIGIN_COMMIT,
					  .sender = st->sender,
					  .sequence = l->batches[next_batch(l)].sequence };
	struct part_payload what = { 0 };
	uint32_t cnt = 0;
	size_t len = 0;
	int r;

	/* Nothing is visible before the decision is durable, and nothing is sent blindly twice. */
	PRE(st->is_durable && !l->is_in_doubt);
	/* Only an operator can accept the delivery of a part of the transaction. */
	PRE(st->skips || (!st->missing_cnt && !st->is_stopped));
	for (uint32_t i = 0; i < st->chunk_cnt; i++) {
		const struct staged_batch *sb = &l->batches[next_batch(l) + i];

		cnt += sb->cnt;
		len += sb->plain_len;
		/* Clients send a batch uncompressed if compression would not make it smaller. */
		if (sb->codec)
			what.codec = sb->codec;
	}
	what.cnt = cnt;
	r = append_chunk(l, &what, &from);
	if (r)
		return r;
	l->end = part_written(l->part);
	await_stored(l, st->chunk_cnt, len);
	return 0;
}

static void skip_batch(struct txn_lane *l, const struct be_why *why)
{
	struct txn_stage *st = l->stage;

	PRE(st->skips && !st->chunk_cnt && !l->pending);
	host_tell(st->all->host, -EIO, st->uid, "transactions",
		  "transaction %.100s has skipped %u unreadable records for %.100s-%u: %.200s",
		  st->name, l->batches[l->copied_cnt].cnt, l->part->topic->name, l->partition,
		  why->text);
	l->copied_cnt++;
	part_cursor_resume(&st->cursor);
}

/* Copies the lane's next chunk. After -EAGAIN, st->chunk may hold its start. */
static int copy_chunk(struct txn_lane *l, int64_t *budget)
{
	struct txn_stage *st = l->stage;
	struct be_why why;
	int r = read_chunk(l, budget, &why);

	if (r == -EIO && st->skips) {
		skip_batch(l, &why);
		r = 0;
	} else if (r == -EIO) {
		l->verified_cnt = 0;
		stage_stop(st, why.text);
	} else if (!r) {
		part_cursor_resume(&st->cursor);
		r = send_chunk(l);
	}
	if (r != -EAGAIN)
		drop_chunk(st);
	return r;
}

/* ---- Commits ---- */

static bool is_copied(const struct txn_lane *l)
{
	if (l->partition == LANE_OF_GROUP)
		return l->is_put &&
		       (!l->part || !l->part->replica || part_sync_copies(l->part, l->end));
	if (l->pending)
		return false;
	return !l->part || l->part->topic->deleted ||
	       (l->copied_cnt == l->cnt && !(l->cnt && l->is_in_doubt));
}

static void schedule_retry(struct txn_lane *l, int err)
{
	struct txn_stage *st = l->stage;

	if (!part_cursor_is_waiting(&l->search) && !part_cursor_is_waiting(&st->cursor))
		l->due_ms = now_of(st) + (err == -EAGAIN ? POLL_MS : BACKOFF_SHORT_MS);
	if (err == -EAGAIN || st->is_late || st->is_stopped)
		return;
	st->is_late = true;
	LOG_AT(LOG_WARN, st->name, err, "committed, but not fully written to %s; retrying",
	       l->cnt ? l->part->topic->name : "the offsets of a group");
}

static bool is_due(const struct txn_lane *l)
{
	const struct txn_stage *st = l->stage;

	return now_of(st) >= l->due_ms && (!l->pending || window_has_room(l)) && !st->is_stopped &&
	       !part_cursor_is_waiting(l->is_in_doubt ? &l->search : &st->cursor);
}

/* Does what the lane can do now. */
static void advance_lane(struct txn_lane *l, int64_t *budget)
{
	const struct txn_stage *st = l->stage;
	int r = 0;

	if (now_of(st) < l->due_ms)
		return;
	if (l->partition == LANE_OF_GROUP)
		r = put_offsets(l);
	while (!r && l->cnt && !is_copied(l) && is_due(l) && *budget > 0 &&
	       st->in_flight < IN_FLIGHT_BYTES)
		r = l->is_in_doubt ? search(l, budget) : copy_chunk(l, budget);
	if (r && r != -EINPROGRESS)
		schedule_retry(l, r);
}

/* Returns whether all lanes are copied. */
static bool advance_lanes(struct txn_stage *st, int64_t *budget)
{
	bool is_done = true;

	for (uint32_t n = 0; n < st->lane_cnt; n++) {
		struct txn_lane *l = st->lanes[st->turn];

		advance_lane(l, budget);
		if (!is_copied(l) && (st->chunk_cnt || *budget <= 0)) {
			if (!part_cursor_is_waiting(&st->cursor))
				st->due_ms = l->due_ms;
			return false;
		}
		drop_chunk(st);
		is_done &= is_copied(l);
		if (!is_copied(l) && l->due_ms > now_of(st))
			st->due_ms = MIN(st->due_ms, l->due_ms);
		st->turn = (st->turn + 1) % st->lane_cnt;
	}
	return is_done;
}

/* An unreadable batch stops the commit, unless the partition already has it. */
static int verify_lane(struct txn_lane *l, int64_t *budget)
{
	struct be_why why;
	int r = lane_verify(l, budget, &why);

	if (r == -EIO && l->is_in_doubt && !l->pending && !part_cursor_is_waiting(&l->search) &&
	    !search(l, budget))
		r = lane_verify(l, budget, &why);
	if (r == -EIO && !l->is_in_doubt)
		stage_stop(l->stage, why.text);
	else if (r && r != -EINPROGRESS)
		schedule_retry(l, r);
	return r;
}

/* Whether every batch that remains to be copied was readable. */
static bool is_verified(struct txn_stage *st, int64_t *budget)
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
		r = verify_lane(st->lanes[i], budget);
	if (*budget <= 0)
		st->due_ms = 0;
	if (!r)
		stage_restart(st);
	return !r;
}

static void finish(struct txn_stage *st)
{
	PRE(st->is_durable && !st->pending);
	for (uint32_t i = 0; i < st->lane_cnt; i++)
		coordinator_settle_offsets(st->all->host->groups, &st->lanes[i]->offsets);
	buf_fini(&st->chunk);
	st->done_ms = now_of(st);
	st->due_ms = st->all->host->cluster ? 0 : st->done_ms + SYNC_POLL_MS;
	if (st->id) {
		ASSERT(st->id->commit_cnt);
		st->id->commit_cnt--;
	}
	st->id = NULL;
	list_remove(&st->link);
	list_put(&st->all->kafka.copied, &st->link);
	stage_wake(st, 0);
	txn_wake(st->all);
}

static bool is_decided(struct txn_stage *st)
{
	struct be_partition *home;

	if (st->is_durable || txn_home(st->all, &home))
		return st->is_durable;
	if (st->all->host->cluster)
		return part_sync_copies(home, st->end);
	if (st->end <= home->log->synced.next_offset)
		return true;
	if (now_of(st) < st->due_ms)
		return false;
	st->due_ms = now_of(st) + BACKOFF_SHORT_MS;
	return !part_wait_internal(home, PART_STABLE, &st->all->synced);
}

/* After a restart, one producer can have several commits to repeat. They keep their order. */
static bool is_next(const struct txn_stage *st)
{
	for (const struct list *pos = st->link.prev;
	     st->is_resumed && pos != &st->all->kafka.commits; pos = pos->prev)
		if (!strcmp(LIST_ENTRY(pos, struct txn_stage, link)->name, st->name))
			return false;
	return true;
}

/* Returns the time of the next step. */
static int64_t advance(struct txn_stage *st, int64_t *budget)
{
	WORK_ON(OF_TRANSACTIONS, st->name);
	int64_t now_ms = now_of(st);

	if (txn_is_quarantined(st->name))
		return INT64_MAX;
	if (now_ms - st->since_ms >= st->all->host->options->config.request_timeout_ms / 2)
		stage_wake(st, 0);
	st->is_durable = is_decided(st);
	if (!st->is_durable || !is_next(st))
		return now_ms + FALLBACK_MS;
	st->due_ms = now_ms + FALLBACK_MS;
	if (!is_verified(st, budget) || !advance_lanes(st, budget) || !commit_holds(st))
		return MAX(st->due_ms, now_ms);
	finish(st);
	return INT64_MAX;
}

/* On a single broker: whether all copies are synced. Forces that after a while. */
static bool is_synced(struct txn_stage *st)
{
	bool is_all = true;

	for (uint32_t i = 0; !st->all->host->cluster && i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];

		if (!l->part || l->part->topic->deleted || !l->part->log ||
		    l->end <= l->part->log->synced.next_offset)
			continue;
		is_all &= now_of(st) - st->done_ms >= SYNC_MS &&
			  !part_wait_internal(l->part, PART_STABLE, &st->all->synced);
	}
	return is_all;
}

/* Removes the decision. The batches that remain belong to no transaction. */
static int64_t retire(struct txn_stage *st)
{
	uint8_t key[TXN_KEY_MAX];
	struct record head;

	if (now_of(st) < st->due_ms)
		return st->due_ms;
	head = stage_keyed(st->all, st->slot, 0, NULL, key);
	if (!is_synced(st) || txn_append_home(st->all, &head, 1, NULL))
		return st->due_ms = now_of(st) + SYNC_POLL_MS;
	stage_discard(st);
	return INT64_MAX;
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
		bool is_known = !l->cnt || !l->part || l->part->topic->deleted || !l->is_in_doubt ||
				(!part_cursor_is_waiting(&l->search) && !search(l, &budget));

		is_committed = l->copied_cnt;
		is_open &= is_known;
	}
	if (is_committed
		    ? stage_commit(all, id, false)
		    : !is_open || txn_producer_fail(all, id, "the coordinator's log is corrupt"))
		return;
	st->is_in_doubt = false;
	id->commit_cnt--;
	all->kafka.doubt_cnt--;
	txn_wake(all);
}

/* Returns the time of the next step. */
static int64_t resolve_doubts(struct transactions *all, int64_t mono_ms)
{
	bool was = part_may_block(all->host->parts, true);

	LIST_FOREACH_SAFE(pos, tmp, &all->kafka.open)
		if (LIST_ENTRY(pos, struct txn_stage, link)->is_in_doubt)
			resolve_doubt(LIST_ENTRY(pos, struct txn_stage, link));
	part_may_block(all->host->parts, was);
	return all->kafka.doubt_cnt ? mono_ms + FALLBACK_MS : INT64_MAX;
}

int64_t stages_copy(struct transactions *all, int64_t mono_ms)
{
	struct txn_kafka *k = &all->kafka;
	int64_t due_ms = k->doubt_cnt ? resolve_doubts(all, mono_ms) : INT64_MAX;

	LIST_FOREACH_SAFE(pos, tmp, &k->commits) {
		/* Each has its own slice, so that a large commit does not delay small ones. */
		int64_t budget = STAGE_SLICE_BYTES, next_ms;
		bool was = part_may_block(all->host->parts, true);

		next_ms = advance(LIST_ENTRY(pos, struct txn_stage, link), &budget);
		part_may_block(all->host->parts, was);
		due_ms = MIN(due_ms, next_ms);
	}
	if (!all->host->cluster && mono_ms < k->retire_ms)
		return MIN(due_ms, list_is_empty(&k->copied) ? INT64_MAX : k->retire_ms);
	k->retire_ms = mono_ms + SYNC_POLL_MS;
	LIST_FOREACH_SAFE(pos, tmp, &k->copied) {
		int64_t next_ms = retire(LIST_ENTRY(pos, struct txn_stage, link));

		due_ms = MIN(due_ms, next_ms);
	}
	return due_ms;
}

void stage_inherit(struct txn_stage *st)
{
	st->is_resumed = true;
	for (uint32_t i = 0; i < st->lane_cnt; i++)
		mark_in_doubt(st->lanes[i]);
}

int stage_resume(struct txn_stage *st, const struct stage_head *h)
{
	WORK_ON(OF_TRANSACTIONS, h->name);
	struct cursor groups = h->groups;
	int r = 0;

	begin_commit(st, h, 0);
	st->is_durable = true;
	stage_inherit(st);
	/* No offset may be reported or committed before these are. */
	while (!r && cur_left(&groups)) {
		struct txn_lane *l = stage_lane(st, cur_get(&groups, 16), LANE_OF_GROUP);

		if (!l)
			return -ENOMEM;
		l->from = (int64_t)cur_get_le64(&groups);
		r = txn_is_quarantined(h->name) ? 0 : put_offsets(l);
		/* The offsets of a quarantined group stay pending. */
		r = r == -ENOTRECOVERABLE ? 0 : r;
	}
	return r;
}

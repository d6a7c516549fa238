/*
 * Stages the batches and offsets of open Kafka transactions.
 *
 * The coordinator need not lead the data log. A batch is therefore uploaded first, which changes no
 * state, and is added to the transaction once its offset there is final. An upload that is never
 * added is trimmed like any other unused record.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"
#include "lib/base/sequence.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The first bytes of a transaction stay in the home log, which saves a round of replication. So do
 * batches that are hardly larger than a reference to them. */
#define HOME_STAGE_BYTES (256 * KIB)
#define HOME_BATCH_BYTES 256U

struct be_partition *txn_data_log(struct transactions *all, uint32_t partition)
{
	const struct metadata *md = host_metadata(all->host);
	struct be_topic *t =
		host_topic_find(all->host, metadata_role_topic(md, ROLE_TRANSACTION_DATA));

	return t && partition < t->part_cnt ? t->parts[partition] : NULL;
}

struct record stage_keyed(const struct txn_stage *st, uint32_t idx, const struct buf *value,
			  uint8_t key[TXN_KEY_MAX])
{
	const struct txn_key k = { .type = st->is_intent ? TXN_KEY_PART : TXN_KEY_STAGE,
				   .slot = st->slot,
				   .idx = idx };

	return txn_keyed(st->all, &k, value, key);
}

int txn_write_marker(struct transactions *all)
{
	const struct txn_key k = { .type = TXN_KEY_STAGE,
				   .slot = SLOT_OF_SHARD,
				   .idx = SHARD_MARKER };
	uint8_t key[TXN_KEY_MAX];
	struct record rec = txn_keyed(all, &k, NULL, key);

	return txn_append_home(all, &rec, 1, NULL);
}

/* ---- Slots ---- */

static int take_slot(struct transactions *all, uint32_t slot)
{
	uint32_t word = slot / 64;

	if (word >= all->slot_words) {
		uint32_t cnt = MAX(word + 1, all->slot_words * 2);
		uint64_t *v = reallocarray(all->slots, cnt, sizeof(*v));

		if (!v)
			return -ENOMEM;
		memset(v + all->slot_words, 0, (cnt - all->slot_words) * sizeof(*v));
		all->slots = v;
		all->slot_words = cnt;
	}
	all->slots[word] |= 1ULL << slot % 64;
	return 0;
}

uint32_t txn_free_slot(const struct transactions *all)
{
	for (uint32_t i = 0; i < all->slot_words; i++)
		if (~all->slots[i])
			return i * 64 + (uint32_t)__builtin_ctzll(~all->slots[i]);
	return all->slot_words * 64;
}

/* ---- Stages and lanes ---- */

int stage_await(struct txn_stage *st, struct completion *token)
{
	return waiters_add(&st->waiting, token);
}

void stage_wake(struct txn_stage *st, int err)
{
	for (size_t i = 0; i < st->waiting.len; i += sizeof(uint64_t))
		complete(completion_of(le64_load(st->waiting.data + i)), err, NULL);
	buf_reset(&st->waiting);
}

/* Before the decision, the request that verifies the batches continues. */
static void on_stage_due(struct part_cursor *cursor)
{
	struct txn_stage *st = CONTAINER_OF(cursor, struct txn_stage, cursor);

	if (!*st->name)
		stage_wake(st, 0);
	host_wake(st->all->host);
}

struct txn_stage *stage_new(struct transactions *all, uint32_t slot, bool is_intent)
{
	struct txn_stage *st = calloc(1, sizeof(*st));

	/* An intent has keys of its own, and no new one takes its slot. */
	if (!st || (!is_intent && take_slot(all, slot))) {
		free(st);
		return NULL;
	}
	st->all = all;
	st->slot = slot;
	st->is_intent = is_intent;
	st->data_from = INT64_MAX;
	st->opened_ms = all->host->mono_us / 1000;
	part_cursor_init(&st->cursor, CURSOR_TO_COMMITTED, on_stage_due);
	commit_init(&st->commit, &all->shards->engine, &stage_commit_ops, 0, PART_COMMITTED);
	list_put(&all->stages.open, &st->link);
	return st;
}

/* The response to its writer waits only for the sync that flush.messages requires. */
void stage_set_of_session(struct txn_stage *st)
{
	PRE(!st->lane_cnt);
	st->is_of_session = true;
	commit_init(&st->commit, &st->all->shards->engine, &stage_commit_ops,
		    st->all->shards->mode->commit_flags,
		    st->is_resumed ? PART_TAKEN : PART_WRITTEN);
}

void lane_release_readers(struct txn_lane *l)
{
	if (l->delays_readers)
		coordinator_hold_offsets(l->stage->all->host->groups, l->group, false);
	l->delays_readers = false;
}

void stage_free_chunk(struct txn_stage *st)
{
	buf_fini(&st->chunk);
	free(st->chunk_recs);
	st->chunk_recs = NULL;
}

static void free_lanes(struct txn_stage *st)
{
	struct host *host = st->all->host;

	commit_fini(&st->commit);
	part_cursor_cancel(&st->cursor);
	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		struct txn_lane *l = st->lanes[i];

		coordinator_settle_offsets(host->groups, &l->offsets);
		lane_release_readers(l);
		if (l->group)
			coordinator_unref(host->groups, l->group);
		else if (l->part && l->partition != LANE_OF_GROUP)
			host_topic_unref(host, l->part->topic);
		LIST_FOREACH_SAFE(pos, tmp, &l->holds)
			txn_hold_free(LIST_ENTRY(pos, struct txn_hold, of_owner));
		buf_fini(&l->offsets.entries);
		free(l->batches);
		free(l);
	}
	free(st->lanes);
	st->lanes = NULL;
	st->lane_cnt = st->lane_cap = 0;
	tally_subtract(&st->all->shards->staged_bytes, st->uid, st->bytes);
	tally_subtract(&st->all->shards->staged_memory, st->uid, st->memory);
	st->bytes = st->memory = 0;
	stage_free_chunk(st);
}

void txn_request_trim(struct transactions *all)
{
	all->stages.may_trim = true;
	all->stages.trim_since = parts_round(all->host->parts);
}

void stage_discard(struct txn_stage *st)
{
	struct txn_stages *k = &st->all->stages;

	stage_wake(st, 0);
	free_lanes(st);
	if (st->data_end > 0)
		txn_request_trim(st->all);
	st->id = NULL;
	list_move(&k->discarded, &st->link);
}

void stage_free(struct txn_stage *st)
{
	free_lanes(st);
	if (!st->is_intent)
		st->all->slots[st->slot / 64] &= ~(1ULL << st->slot % 64);
	list_remove(&st->link);
	buf_fini(&st->waiting);
	buf_fini(&st->loaded);
	buf_fini(&st->head);
	free(st);
}

static void charge(struct txn_stage *st, uint64_t memory)
{
	st->memory += memory;
	tally_add(&st->all->shards->staged_memory, st->uid, memory);
}

void stage_set_id(struct txn_stage *st, struct txn_id *id)
{
	struct txn_shards *shards = st->all->shards;

	st->id = id;
	if (!id)
		return;
	tally_subtract(&shards->staged_bytes, st->uid, st->bytes);
	tally_subtract(&shards->staged_memory, st->uid, st->memory);
	st->uid = id->be.uid;
	tally_add(&shards->staged_bytes, st->uid, st->bytes);
	tally_add(&shards->staged_memory, st->uid, st->memory);
}

static int compare(const struct txn_lane *l, const uint8_t id[16], uint32_t partition)
{
	int r = memcmp(l->id, id, 16);

	return r ? r : (l->partition > partition) - (l->partition < partition);
}

static void on_orphaned(struct pending_offsets *p)
{
	stage_orphan(CONTAINER_OF(p, struct txn_lane, offsets)->stage);
}

static struct txn_lane *lane_new(struct txn_stage *st, const uint8_t id[16], uint32_t partition)
{
	struct host *host = st->all->host;
	struct txn_lane *l = calloc(1, sizeof(*l));
	struct be_topic *t = partition == LANE_OF_GROUP ? NULL : host_stored_topic(host, id);

	if (!l)
		return NULL;
	l->stage = st;
	memcpy(l->id, id, 16);
	l->partition = partition;
	l->from = INT64_MAX;
	list_init(&l->offsets.link);
	l->offsets.on_orphaned = on_orphaned;
	list_init(&l->holds);
	if (t && partition < t->part_cnt) {
		topic_ref(t);
		l->part = t->parts[partition];
		l->life = t->life;
	}
	l->group = partition == LANE_OF_GROUP ? coordinator_group_by_id(host->groups, id) : NULL;
	if (l->group)
		group_ref(l->group);
	if (l->group && !st->is_of_session)
		coordinator_announce_offsets(l->group, &l->offsets);
	/* Only an open log has a pin. The search reports a failure. */
	if (l->part && st->commit.flags & COMMIT_ATOMIC)
		(void)!part_open_now(READ_NOW, l->part, &(struct be_why){ 0 });
	charge(st, sizeof(*l));
	return l;
}

/* Returns NULL if there is no such lane. *ret_idx is its place in either case. */
static struct txn_lane *find_lane(const struct txn_stage *st, const uint8_t id[16],
				  uint32_t partition, uint32_t *ret_idx)
{
	uint32_t lo = ARRAY_SEARCH(i, 0, st->lane_cnt, compare(st->lanes[i], id, partition) < 0);

	*ret_idx = lo;
	return lo < st->lane_cnt && !compare(st->lanes[lo], id, partition) ? st->lanes[lo] : NULL;
}

struct txn_lane *stage_find_lane(const struct txn_stage *st, const uint8_t id[16],
				 uint32_t partition)
{
	uint32_t unused;

	return find_lane(st, id, partition, &unused);
}

struct txn_lane *stage_lane(struct txn_stage *st, const uint8_t id[16], uint32_t partition)
{
	uint32_t lo;
	struct txn_lane *l = find_lane(st, id, partition, &lo);

	if (l)
		return l;
	if (ARRAY_RESERVE(st->lanes, st->lane_cnt, st->lane_cap, 4))
		return NULL;
	l = lane_new(st, id, partition);
	if (!l)
		return NULL;
	ARRAY_OPEN_GAP(st->lanes, st->lane_cnt, lo);
	return st->lanes[lo] = l;
}

int lane_reserve(struct txn_lane *l, const struct stage_record *r)
{
	if (r->kind == TXN_OFFSETS) {
		int err = buf_reserve(&l->offsets.entries, r->len);

		l->offsets.entries.err = 0;
		return err;
	}
	return r->kind == TXN_HELD ? 0 : ARRAY_RESERVE(l->batches, l->cnt, l->cap, 2);
}

void lane_put(struct txn_lane *l, const struct stage_record *r, int64_t at)
{
	struct txn_stage *st = l->stage;
	uint32_t plain_len = r->expanded_len ?: r->len;

	/* The buffer of a session is counted already. */
	if (!st->is_of_session) {
		st->stored_bytes += r->len;
		st->bytes += plain_len;
		tally_add(&st->all->shards->staged_bytes, st->uid, plain_len);
	}
	if (st->id && !st->is_of_session)
		st->id->be.bytes = st->bytes;
	charge(st, STAGE_RECORD_COST);
	if (r->kind == TXN_HELD)
		return;
	if (r->kind == TXN_OFFSETS) {
		coordinator_add_offsets(l->group, &l->offsets, r->entries, r->len, r->cnt);
		charge(st, r->len);
		l->offsets.member = r->hash ?: l->offsets.member;
		l->sequence = r->sequence;
		return;
	}
	PRE(l->cnt < l->cap);
	l->batches[l->cnt++] = (struct staged_batch){ .at = r->data_at < 0 ? at : r->data_at,
						      .offset = r->offset,
						      .hash = r->hash,
						      .buffered = st->session ? r->entries : NULL,
						      .sequence = r->sequence,
						      .cnt = r->cnt,
						      .len = r->len,
						      .plain_len = plain_len,
						      .codec = r->codec,
						      .is_compressed = r->expanded_len,
						      .is_home = r->data_at < 0 };
	l->record_cnt += r->cnt;
	if (l->part && !l->target.cnt++) {
		l->target.part = l->part;
		l->target.from = r->offset;
		commit_add(&st->commit, &l->target);
	}
	if (r->data_at < 0)
		return;
	st->data_from = MIN(st->data_from, r->data_at);
	st->data_end = MAX(st->data_end, r->data_at + 1);
}

void lane_put_hold(struct txn_lane *l, struct txn_hold *h)
{
	h->is_recorded = true;
	h->stage = l->stage;
	buf_fini(&h->request);
	list_put(&l->holds, &h->of_owner);
	l->record_cnt += h->cnt;
	charge(l->stage, sizeof(*h));
}

/* Writes the next STAGE record, and adds it to the lane. */
static int add_record(struct txn_lane *l, const struct stage_record *rec)
{
	struct txn_stage *st = l->stage;
	struct buf *value = &st->all->scratch;
	uint8_t key[TXN_KEY_MAX];
	struct record keyed;
	int64_t at;
	int r = lane_reserve(l, rec);

	PRE(st->cnt < STAGE_RECORDS_MAX);
	buf_reset(value);
	stage_record_put(value, rec);
	if (rec->entries)
		buf_put(value, rec->entries, rec->len);
	keyed = stage_keyed(st, st->cnt + 1, value, key);
	if (!r)
		r = buf_err(value);
	if (!r)
		r = txn_append_home(st->all, &keyed, 1, &at);
	if (r)
		return r;
	st->cnt++;
	lane_put(l, rec, at);
	return 0;
}

static int check_limits(const struct txn_stage *st, size_t len, size_t memory, struct be_why *why)
{
	if (st->bytes + len > STAGE_BYTES_MAX)
		snprintf(why->text, sizeof(why->text), "a transaction is limited to %llu bytes",
			 STAGE_BYTES_MAX);
	else if (!tally_has_room(&st->all->shards->staged_memory, st->uid,
				 memory + STAGE_RECORD_COST, STAGE_MEMORY_MAX))
		snprintf(why->text, sizeof(why->text),
			 "the open transactions have too many batches: use larger batches, or "
			 "commit more often");
	else if (txn_quota_allows(st->all->shards, st->uid, len, why))
		return 0;
	return -ECONNABORTED;
}

/* ---- Offsets ---- */

static int stage_for_group(struct transactions *all, const struct txn_client *c,
			   const uint8_t group_id[16], struct stage_record *rec,
			   struct word entries, struct txn_lane **ret)
{
	struct txn_moment now;
	struct txn_stage *st;
	struct be_why why;
	int r = txn_find_stage(all, c, &st);

	if (!r)
		r = check_limits(st, entries.len, entries.len, &why);
	if (r)
		return r;
	memcpy(rec->id, group_id, 16);
	rec->partition = LANE_OF_GROUP;
	rec->len = (uint32_t)entries.len;
	rec->data_at = -1;
	rec->entries = (const uint8_t *)entries.text;
	*ret = stage_lane(st, group_id, LANE_OF_GROUP);
	r = *ret ? add_record(*ret, rec) : -ENOMEM;
	if (!r && !transactions_now(all, &now))
		st->id->producer->changed_end = now.offset;
	return r;
}

int transactions_stage_offsets(struct transactions *all, const struct txn_client *c,
			       struct be_group *g, uint64_t member, const struct buf *entries)
{
	struct buf ordered = { 0 };
	struct txn_stage *st;
	struct be_why why;
	struct word rest;
	int r;

	coordinator_order_offsets(all->host->groups, g, entries->data, entries->len, &ordered);
	rest = (struct word){ (const char *)ordered.data, ordered.len };
	r = buf_err(&ordered) ?: txn_find_stage(all, c, &st);
	/* A limit must not reject only some of the records. */
	if (!r)
		r = check_limits(st, rest.len, rest.len + rest.len / KIB, &why);
	while (!r && rest.len) {
		struct stage_record rec = { .kind = TXN_OFFSETS, .hash = member };
		struct word some =
			coordinator_take_offsets(&rest, SCALED(TXN_BATCH_BYTES), &rec.cnt);
		struct txn_lane *l;

		r = stage_for_group(all, c, g->id, &rec, some, &l);
	}
	buf_fini(&ordered);
	return r;
}

int transactions_hold_offsets(struct transactions *all, const struct txn_client *c,
			      const struct be_group *g, struct hold_message *m,
			      struct completion *token, struct txn_hold **ret)
{
	int r = txn_hold_begin(all, c->name, g, m, token, ret);

	return r ? r : -EINPROGRESS;
}

int transactions_stage_hold(struct transactions *all, const struct txn_client *c,
			    struct txn_hold *h)
{
	struct stage_record rec = { .kind = TXN_HELD, .cnt = 1 };
	struct buf entry = { 0 };
	struct be_why why;
	struct txn_lane *l;
	int r = txn_hold_result(h, &why);

	PRE(r != -EINPROGRESS);
	txn_hold_put(&entry, h);
	if (!r)
		r = buf_err(&entry);
	if (!r)
		r = stage_for_group(all, c, h->group_id, &rec,
				    (struct word){ (const char *)entry.data, entry.len }, &l);
	if (!r)
		lane_put_hold(l, h);
	buf_fini(&entry);
	return r;
}

/* ---- Batches ---- */

bool transactions_has_batches(struct transactions *all, const struct txn_client *c,
			      const struct be_partition *p)
{
	struct txn_stage *st;
	const struct txn_lane *l =
		txn_find_stage(all, c, &st) ? NULL : stage_find_lane(st, p->topic->id, p->number);

	return l && l->cnt;
}

/* The offset that was reported for a record that the lane holds. */
static int64_t offset_of(const struct txn_lane *l, uint32_t sequence)
{
	uint32_t lo;

	PRE(l->cnt && sequence_diff(sequence, l->batches[0].sequence) >= 0);
	lo = ARRAY_SEARCH(i, 1, l->cnt, sequence_diff(sequence, l->batches[i].sequence) >= 0) - 1;
	return l->batches[lo].offset + sequence_diff(sequence, l->batches[lo].sequence);
}

/* The high watermark plus the transaction's earlier records. This broker's view may lag, so the
 * result also follows the previous batch. */
static int64_t estimate_offset(const struct txn_lane *l)
{
	const struct staged_batch *last = l->cnt ? &l->batches[l->cnt - 1] : NULL;
	int64_t offset = part_next_offset(l->part) + l->record_cnt;

	return last ? MAX(offset, last->offset + last->cnt) : offset;
}

/* The place of the next batch in its transaction. */
struct place {
	struct txn_lane *lane;
	struct txn_sequence *sequence;
	struct txn_batch batch;
};

/* Returns -EALREADY for a retry, and sets its offset. */
static int find_place(struct transactions *all, const struct txn_client *c, struct txn_upload *u,
		      struct place *ret, struct be_why *why)
{
	const struct be_topic *t = u->part->topic;
	struct txn_stage *st;
	int r = topic_is_gone(t) ? -ESTALE : txn_find_stage(all, c, &st);

	if (r == -ECONNABORTED)
		snprintf(why->text, sizeof(why->text),
			 "the producer has no open transaction; it may have timed out");
	if (r)
		return r;
	*ret = (struct place){ .batch = txn_batch_of(u->part, u->sequence, u->cnt) };
	ret->lane = stage_lane(st, t->id, u->part->number);
	if (ret->lane && ret->lane->life != t->life)
		return why_fail(why, -ECONNABORTED, "the topic was deleted during the transaction");
	r = ret->lane ? txn_sequences_get(&st->id->producer->sequences, &ret->batch, 0,
					  &ret->sequence)
		      : -ENOMEM;
	if (r)
		return r == -ENOBUFS ? -ECONNABORTED : r;
	ASSERT(ret->sequence);
	r = txn_sequence_check(ret->sequence, &ret->batch);
	if (r == -EALREADY)
		u->offset = offset_of(ret->lane, u->sequence);
	if (r == -ERANGE)
		snprintf(why->text, sizeof(why->text),
			 "out-of-order sequence number for partition %u: expected %u, got %u",
			 u->part->number, ret->sequence->next, u->sequence);
	return r ? r : check_limits(st, u->expanded_len ?: u->len, 0, why);
}

/* entries is NULL if the batch is in the data log. */
static int add_batch(struct place *to, struct txn_upload *u, const uint8_t *entries)
{
	struct stage_record rec = { .kind = TXN_RECORDS,
				    .codec = u->codec,
				    .partition = u->part->number,
				    .sequence = u->sequence,
				    .cnt = u->cnt,
				    .len = u->len,
				    .expanded_len = u->expanded_len,
				    .offset = estimate_offset(to->lane),
				    .data_at = entries ? -1 : u->at,
				    .hash = u->hash,
				    .entries = entries };
	int r;

	memcpy(rec.id, u->part->topic->id, 16);
	r = add_record(to->lane, &rec);
	if (r)
		return r;
	txn_sequence_put(to->sequence, &to->batch);
	u->offset = rec.offset;
	return 0;
}

/* A commit cannot be rejected, so the space for its copy must be there before the batch is. */
static int check_room(struct transactions *all, const struct txn_upload *u, struct be_why *why)
{
	int r = part_check(u->part, why);

	if (r)
		return r;
	r = store_check_room(all->host->store,
			     all->shards->staged_bytes.total + 2ULL * (u->expanded_len ?: u->len));
	if (r)
		snprintf(why->text, sizeof(why->text),
			 "not enough disk space: an open transaction needs twice its size");
	return r;
}

static void take_answer(struct txn_upload *u, int err)
{
	uint32_t partition = data_partition(u->floor);
	struct part_appended done;

	u->err = err;
	if (!err && part_answer(txn_data_log(u->all, partition), u->ticket, &done))
		u->at = data_base(partition) + done.offset;
}

static void on_uploaded(struct completion *token, int err, const struct be_why *why)
{
	struct txn_upload *u = CONTAINER_OF(token, struct txn_upload, stored);

	take_answer(u, err);
	complete(u->token, 0, NULL);
}

/* Once the spread is requested, a batch goes to the partition of its future shard if possible. */
static struct be_partition *upload_target(struct transactions *all, const char *name)
{
	struct be_partition *data = transactions_use_holds(all)
					    ? txn_data_log(all, txn_final_shard(all->host, name))
					    : NULL;

	return data ? data : txn_data_log(all, all->shard);
}

static int upload(struct transactions *all, struct be_partition *data, struct txn_upload *u,
		  const struct buf *entries, struct be_why *why)
{
	const struct record rec = { .key_len = RECORD_NULL,
				    .value = entries->data,
				    .value_len = u->len,
				    .timestamp_ms = RECORD_NO_TIMESTAMP,
				    .offset = -1 };
	struct part_appended done;
	int r = data ? transactions_now(all, &u->began) : -EHOSTUNREACH;

	if (!r)
		r = part_open_to_append(data, why);
	if (!r)
		r = part_append(data, PART_RECORDS(&rec, 1), NULL, NULL, &done, why);
	if (r)
		return r;
	txn_request_trim(all);
	u->at = done.is_provisional ? -1 : data_base(data->number) + done.offset;
	if (!done.is_provisional)
		return 0;
	u->all = all;
	u->floor = data_base(data->number) + part_view(data)->end;
	u->ticket = done.ticket;
	u->stored.done = on_uploaded;
	list_put(&all->stages.uploads, &u->link);
	r = part_wait_internal(data, PART_STABLE, &u->stored);
	if (r == -EINPROGRESS)
		return r;
	take_answer(u, r);
	txn_upload_fini(u);
	return r || u->at >= 0 ? r : -EHOSTUNREACH;
}

static int stage_entries(struct transactions *all, const struct txn_client *c, struct txn_upload *u,
			 const struct buf *entries, struct completion *token, struct be_why *why)
{
	const struct txn_batch batch = txn_batch_of(u->part, u->sequence, u->cnt);
	struct place to;
	int r;

	PRE(u->cnt && entries->len < RECORD_NULL);
	u->len = (uint32_t)entries->len;
	u->token = token;
	r = buf_err(entries) ?: txn_begin_implicitly(all, c, &batch);
	if (!r)
		r = find_place(all, c, u, &to, why);
	if (!r)
		r = check_room(all, u, why);
	if (r)
		return r == -EALREADY ? 0 : r;
	u->hash = hash_xxh3(entries->data, u->len);
	if (u->len <= HOME_BATCH_BYTES || to.lane->stage->stored_bytes + u->len <= HOME_STAGE_BYTES)
		return add_batch(&to, u, entries->data);
	return upload(all, upload_target(all, c->name), u, entries, why) ?: add_batch(&to, u, NULL);
}

int transactions_stage(struct transactions *all, const struct txn_client *c, struct txn_upload *u,
		       const struct record *recs, struct completion *token, struct be_why *why)
{
	struct buf entries = { 0 };
	size_t len = 0;
	int r;

	for (uint32_t i = 0; i < u->cnt; i++)
		len += txn_record_len(&recs[i]);
	r = buf_reserve(&entries, len);
	for (uint32_t i = 0; !r && i < u->cnt; i++)
		txn_record_put(&entries, &recs[i]);
	r = r ?: stage_entries(all, c, u, &entries, token, why);
	buf_fini(&entries);
	return r;
}

/* The sum of txn_record_len() for the records of the batch. */
static uint32_t expanded_len_of(const struct compressed *batch)
{
	uint32_t overhead = (uint32_t)txn_record_len(&(struct record){ 0 });

	/* Both lengths have their own overhead for each record: a newline and a table entry. */
	return batch->plain_len + batch->sections_len - batch->cnt * (1 + FORMAT_ENTRY_LEN) +
	       batch->cnt * overhead;
}

int transactions_stage_compressed(struct transactions *all, const struct txn_client *c,
				  struct txn_upload *u, const struct compressed *batch,
				  struct completion *token, struct be_why *why)
{
	struct buf entries = { 0 };
	struct expansion x = { 0 };
	int r;

	PRE(u->cnt == batch->cnt);
	if (part_keeps_compressed(u->part, u->codec)) {
		u->expanded_len = expanded_len_of(batch);
		compressed_put(&entries, batch);
		r = stage_entries(all, c, u, &entries, token, why);
	} else {
		r = compressed_records(&x, batch)
			    ?: transactions_stage(all, c, u, x.recs, token, why);
	}
	expansion_fini(&x);
	buf_fini(&entries);
	return r;
}

int transactions_uploaded(const struct txn_client *c, struct txn_upload *u, struct be_why *why)
{
	struct transactions *all = u->all;
	struct txn_moment now;
	struct place to;
	int r = u->err ? u->err : transactions_now(all, &now);

	txn_upload_fini(u);
	/* Another coordinator may have trimmed the upload in the meantime. */
	if (!r && (u->at < 0 || now.epoch != u->began.epoch))
		r = -EHOSTUNREACH;
	if (!r)
		r = find_place(all, c, u, &to, why);
	if (!r)
		r = add_batch(&to, u, NULL);
	return r == -EALREADY ? 0 : r;
}

void txn_upload_fini(struct txn_upload *u)
{
	if (u->all)
		list_remove(&u->link);
	u->all = NULL;
}

/*
 * Restores Kafka producers and staged transactions from the home log, at startup or after a
 * failover.
 *
 * Compaction leaves the records in no useful order, so the STAGE records are first collected by
 * slot and index. A slot then belongs to a commit if it has a decision, or to an open transaction
 * if an id refers to it. Any other slot is discarded.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdlib.h>

/* More slots than this cannot be in use: each id has one open transaction. */
#define SLOT_MAX (1U << 28)

int txn_load_producer(struct txn_id *id, struct cursor *c, int64_t end)
{
	const void *text;
	uint16_t len;
	int r;

	txn_producer_free(id->producer);
	id->producer = NULL;
	if (!cur_left(c))
		return 0;
	id->producer = calloc(1, sizeof(*id->producer));
	r = id->producer ? txn_status_get(c, &id->producer->s) : -ENOMEM;
	if (r)
		return r;
	id->producer->changed_end = id->producer->status_end = end;
	r = txn_sequences_decode(c, &id->producer->sequences);
	if (r || !cur_left(c))
		return r;
	len = cur_get_le16(c);
	text = cur_get(c, len);
	return c->err ? c->err : txn_producer_set_text(id->producer, text, len);
}

/* ---- Collecting the records ---- */

struct txn_stage *txn_loading_stage(const struct transactions *all, const struct txn_key *k)
{
	const struct buf *slots = &all->stages.loading[k->type == TXN_KEY_PART];

	if (k->slot >= slots->len / sizeof(struct txn_stage *))
		return NULL;
	return ((struct txn_stage **)(void *)slots->data)[k->slot];
}

static int get_stage(struct transactions *all, const struct txn_key *k, struct txn_stage **ret)
{
	struct buf *slots = &all->stages.loading[k->type == TXN_KEY_PART];
	size_t len = ((size_t)k->slot + 1) * sizeof(struct txn_stage *);

	*ret = txn_loading_stage(all, k);
	if (*ret || k->slot >= SLOT_MAX)
		return *ret ? 0 : -EBADMSG;
	if (len > slots->len)
		buf_put_zero(slots, len - slots->len);
	*ret = buf_err(slots) ? NULL : stage_new(all, k->slot, k->type == TXN_KEY_PART);
	if (!*ret)
		return -ENOMEM;
	((struct txn_stage **)(void *)slots->data)[k->slot] = *ret;
	return 0;
}

static void forget(struct loaded_record *l)
{
	free((void *)(uintptr_t)l->rec.entries);
	*l = (struct loaded_record){ .at = -1 };
}

void stage_forget_loaded(struct txn_stage *st)
{
	size_t cnt;
	struct loaded_record *v = stage_loaded(st, &cnt);

	for (size_t i = 0; i < cnt; i++)
		forget(&v[i]);
	buf_fini(&st->loaded);
	buf_fini(&st->head);
}

static int load_batch(struct txn_stage *st, uint32_t idx, const struct record *rec)
{
	struct loaded_record now = { .at = -1 };
	size_t cnt;
	struct loaded_record *v = stage_loaded(st, &cnt);
	uint8_t *entries = NULL;
	int r;

	if (idx <= cnt)
		forget(&v[idx - 1]);
	/* Nothing shows whether an intent's missing part is lost or was removed. */
	st->has_corrupt_head |= st->is_intent && *st->name && txn_is_corrupt(rec);
	if (rec->value_len == RECORD_NULL || txn_is_corrupt(rec))
		return 0;
	if (idx > STAGE_RECORDS_MAX)
		return -EBADMSG;
	for (; cnt < idx; cnt++)
		buf_put(&st->loaded, &now, sizeof(now));
	r = buf_err(&st->loaded);
	if (!r)
		r = st->is_intent ? intent_decode_part(rec, idx, &now.rec, &st->sender)
				  : stage_record_decode(rec->value, rec->value_len, &now.rec);
	if (r)
		return r;
	if (now.rec.kind == TXN_OFFSETS || now.rec.kind == TXN_HELD) {
		entries = malloc(now.rec.len);
		if (!entries)
			return -ENOMEM;
		memcpy(entries, now.rec.entries, now.rec.len);
	}
	now.rec.entries = entries;
	now.at = rec->offset;
	stage_loaded(st, &cnt)[idx - 1] = now;
	return 0;
}

int txn_load_stage(struct transactions *all, const struct txn_key *k, const struct record *rec)
{
	struct txn_stage *st;
	int r;

	if (k->slot == SLOT_OF_SHARD && k->type == TXN_KEY_STAGE)
		return k->idx == SHARD_BASE ? txn_load_base(all, rec) : 0;
	r = get_stage(all, k, &st);
	if (r || k->idx)
		return r ? r : load_batch(st, k->idx, rec);
	buf_reset(&st->head);
	*st->name = '\0';
	st->head_at = rec->offset;
	st->has_corrupt_head = txn_is_corrupt(rec);
	st->corrupt_before = all->stages.corrupt.end;
	if (rec->value_len == RECORD_NULL || st->has_corrupt_head)
		return 0;
	/* Keep the list in the order of the decisions. */
	list_move(&all->stages.open, &st->link);
	if (st->is_intent)
		return intent_load_head(st, rec);
	buf_put(&st->head, rec->value, rec->value_len);
	return buf_err(&st->head);
}

bool stage_has_loaded(const struct txn_stage *st, uint32_t idx, int64_t offset)
{
	size_t cnt;
	const struct loaded_record *v = stage_loaded(st, &cnt);

	return idx ? idx <= cnt && v[idx - 1].at == offset : st->head.len && st->head_at == offset;
}

bool txn_name_decision(struct txn_stage *st)
{
	struct stage_head h;

	if (!st->head.len || stage_head_decode(st->head.data, st->head.len, &h))
		return false;
	memcpy(st->name, h.name, sizeof(st->name));
	return true;
}

/* ---- Restoring the transactions ---- */

static int restore_sequence(struct txn_producer *p, const struct txn_lane *l,
			    const struct stage_record *rec)
{
	const struct txn_batch b = txn_batch_of(l->part, rec->sequence, rec->cnt);
	struct txn_sequence *s;
	int r = txn_sequences_get(&p->sequences, &b, 0, &s);

	if (!r && !txn_sequence_check(s, &b))
		txn_sequence_put(s, &b);
	return r;
}

static int restore_hold(struct txn_lane *l, const struct stage_record *rec)
{
	struct txn_hold *h;
	struct cursor c = cur_of(rec->entries, rec->len);
	int r = txn_hold_load(l->stage->all, l->id, &c, &h);

	if (!r)
		lane_put_hold(l, h);
	return r;
}

/* Builds the lanes from the records up to index `last`, and counts those that are missing. */
static int restore_lanes(struct txn_stage *st, struct txn_producer *open, uint32_t last)
{
	size_t cnt;
	const struct loaded_record *v = stage_loaded(st, &cnt);
	int r = 0;

	st->missing_cnt = last;
	for (size_t i = 0; !r && i < MIN(cnt, last); i++) {
		struct txn_lane *l;

		if (v[i].at < 0)
			continue;
		l = stage_lane(st, v[i].rec.id, v[i].rec.partition);
		r = l ? lane_reserve(l, &v[i].rec) : -ENOMEM;
		if (r)
			break;
		lane_put(l, &v[i].rec, v[i].at);
		st->missing_cnt--;
		if (v[i].rec.kind == TXN_HELD)
			r = restore_hold(l, &v[i].rec);
		else if (open && l->part)
			r = restore_sequence(open, l, &v[i].rec);
	}
	return r;
}

static int restore_commit(struct txn_stage *st)
{
	size_t cnt;
	const struct loaded_record *v = stage_loaded(st, &cnt);
	struct stage_head h;
	int r = stage_head_decode(st->head.data, st->head.len, &h);

	st->is_resumed = true;
	if (!r && (st->is_intent || h.sender % 2 == 0))
		stage_set_of_session(st);
	if (!r)
		r = restore_lanes(st, NULL, h.cnt);
	if (r)
		return r;
	st->missing_cnt = st->is_intent ? 0 : st->missing_cnt;
	for (size_t i = h.cnt; i < cnt; i++)
		st->skips |= v[i].at >= 0 && stage_record_is_skip(&v[i].rec);
	st->cnt = MAX(st->cnt, h.cnt);
	stage_set_id(st, txn_find(st->all, h.name));
	return stage_resume(st, &h);
}

/* An earlier coordinator may have copied some of the batches. */
static void inherit(struct txn_stage *st)
{
	st->is_resumed = true;
	commit_doubt(&st->commit);
}

/* The key of a corrupt decision shows that the transaction is committed, and the id's older record
 * has the rest. The decision is written again. */
static int restore_decision(struct txn_stage *st)
{
	struct txn_producer *p = st->id->producer;
	int r;

	/* Earlier corruption may hide the last batch. Counting one more stops the commit. */
	st->cnt += st->corrupt_before > p->changed_end;
	r = restore_lanes(st, p, st->cnt);
	if (r)
		return r;
	inherit(st);
	return stage_commit(st->all, st->id, false);
}

/* Corruption may have hidden the decision, so the partitions must show whether there was one. */
static int restore_in_doubt(struct txn_stage *st)
{
	const struct txn_corruption *corrupt = &st->all->stages.corrupt;
	struct txn_producer *p = st->id->producer;
	int r;

	/* A decision takes two offsets. Any further corruption may hide the last batch. */
	st->cnt += corrupt->end - corrupt->from != 2 || corrupt->previous_end > p->changed_end;
	r = restore_lanes(st, p, st->cnt);
	if (r)
		return r;
	st->sender = p->s.sender;
	st->due_ms = INT64_MAX;
	st->id->commit_cnt++;
	st->all->stages.doubt_cnt++;
	inherit(st);
	return 0;
}

/* An open transaction continues only if it still has every batch that was acknowledged. */
static int restore_open(struct txn_stage *st)
{
	struct transactions *all = st->all;
	const struct host *host = all->host;
	struct txn_producer *p = st->id->producer;
	struct txn_status s = p->s;
	int r = restore_lanes(st, p, st->cnt);

	if (r)
		return r;
	/* The timeout starts again, so that neither an outage nor another broker's clock can abort
	 * a transaction whose producer is waiting to commit. */
	st->due_ms = host->mono_us / 1000 + s.timeout_ms;
	all->stages.timeout_ms = MIN(all->stages.timeout_ms, st->due_ms);
	if (st->missing_cnt)
		return txn_producer_fail(all, st->id, "the coordinator's log is corrupt");
	if (all->shards->mode->has_successors || store_has_cache_of(host->store, s.boot_id))
		return 0;
	if (!host->report.clean)
		return txn_producer_fail(all, st->id,
					 "the machine stopped before its batches were synced");
	memcpy(s.boot_id, store_boot_id(host->store), 16);
	return txn_set_status(all, st->id, &s, NULL);
}

static int attach_ids(struct transactions *all)
{
	for (uint32_t i = 0; i < all->id_cnt; i++) {
		struct txn_id *id = all->ids[i];
		struct txn_producer *p = id->producer;
		struct txn_stage *st;
		int r;

		if (!p)
			continue;
		id->committed =
			txn_newest_phase(&p->s) == PHASE_COMMITTED ? (uint64_t)p->s.producer : 0;
		p->may_hide_begin = all->stages.corrupt.end > p->status_end;
		/* The log does not say whether this is the first transaction of its epoch. */
		if (p->s.phase == PHASE_OPEN || p->s.phase == PHASE_FAILED)
			p->begun_end = p->status_end;
		if (p->s.phase != PHASE_OPEN)
			continue;
		r = get_stage(all, &(struct txn_key){ .type = TXN_KEY_STAGE, .slot = p->s.slot },
			      &st);
		if (r)
			return r;
		/* Corruption may hide the transaction's last batches, or its end. */
		st->is_in_doubt |= !st->id && !st->head.len && !st->has_corrupt_head &&
				   all->stages.corrupt.keyless_end > p->changed_end;
		if (st->id || st->head.len ||
		    (all->stages.corrupt.end > p->changed_end && !st->has_corrupt_head &&
		     !st->is_in_doubt)) {
			LOG_AT(LOG_WARN, id->be.name, 0,
			       "transaction aborted: the coordinator's log is corrupt");
			p->s.phase = PHASE_FAILED;
			r = txn_write_id(all, id, false);
			if (r)
				return r;
			continue;
		}
		stage_set_id(st, id);
		p->stage = st;
	}
	return 0;
}

static int restore(struct txn_stage *st)
{
	size_t cnt;
	const struct loaded_record *v = stage_loaded(st, &cnt);
	int r = 0;

	while (cnt && v[cnt - 1].at < 0)
		cnt--;
	st->cnt = (uint32_t)cnt;
	for (size_t i = 0; i < cnt; i++)
		st->loaded_cnt += v[i].at >= 0;
	if (st->has_corrupt_head && !st->id)
		host_tell(st->all->host, -EIO, 0, "transactions", TXN_CORRUPT_COMMIT_TEXT);
	if (st->head.len)
		r = restore_commit(st);
	else if (st->id && st->has_corrupt_head)
		r = restore_decision(st);
	else if (st->id)
		r = st->is_in_doubt ? restore_in_doubt(st) : restore_open(st);
	else
		stage_discard(st);
	stage_forget_loaded(st);
	return r;
}

int txn_stages_recover(struct transactions *all)
{
	struct txn_stages *k = &all->stages;
	int r = attach_ids(all);

	buf_fini(&k->loading[0]);
	buf_fini(&k->loading[1]);
	txn_request_trim(all);
	LIST_FOREACH_SAFE(pos, tmp, &k->open)
		r = r ? r : restore(LIST_ENTRY(pos, struct txn_stage, link));
	return r;
}

/* ---- Startup and shutdown ---- */

void txn_stages_init(struct txn_stages *k)
{
	list_init(&k->open);
	list_init(&k->commits);
	list_init(&k->copied);
	list_init(&k->discarded);
	list_init(&k->uploads);
	k->timeout_ms = INT64_MAX;
}

static void abandon(struct list *stages, bool is_shutdown)
{
	LIST_FOREACH_SAFE(pos, tmp, stages) {
		struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);

		if (st->id && st->id->producer && st->id->producer->stage == st)
			st->id->producer->stage = NULL;
		st->id = NULL;
		stage_forget_loaded(st);
		if (is_shutdown)
			st->token = NULL;
		else
			stage_wake(st, -EHOSTUNREACH);
		stage_answer(st, -EHOSTUNREACH, NULL);
		stage_free(st);
	}
}

void txn_stages_clear(struct transactions *all, bool is_shutdown)
{
	struct txn_stages *k = &all->stages;

	abandon(&k->open, is_shutdown);
	abandon(&k->commits, is_shutdown);
	abandon(&k->copied, is_shutdown);
	abandon(&k->discarded, is_shutdown);
	buf_fini(&k->loading[0]);
	buf_fini(&k->loading[1]);
	k->corrupt = (struct txn_corruption){ 0 };
	k->doubt_cnt = 0;
	k->may_trim = k->has_trimmed = false;
	if (!is_shutdown)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &k->uploads)
		txn_upload_fini(LIST_ENTRY(pos, struct txn_upload, link));
}

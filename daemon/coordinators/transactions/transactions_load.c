/* Writes and loads the records of transactional ids, and scans the log for the other records. */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define RECORD_VERSION 1
/* At startup, a single broker copies this many slices of Kafka commits before it serves reads. */
#define STARTUP_SLICES 32U

struct record txn_keyed(const struct transactions *all, const struct txn_key *k,
			const struct buf *value, uint8_t key[TXN_KEY_MAX])
{
	size_t key_len = txn_key_encode(k, key);

	key[1] |= all->shards->mode->key_flag;
	return (struct record){ .key = key,
				.key_len = (uint32_t)key_len,
				.value = value ? value->data : NULL,
				.value_len = value ? (uint32_t)value->len : RECORD_NULL,
				.timestamp_ms = RECORD_NO_TIMESTAMP,
				.offset = -1 };
}

/* ---- Ids ---- */

int txn_append_home(struct transactions *all, const struct record *recs, uint32_t cnt,
		    int64_t *ret_offset)
{
	struct be_partition *home;
	int r = txn_home(all, &home);

	return r || !cnt ? r : tenure_append(home, recs, cnt, NULL, ret_offset);
}

static void put_id(const struct transactions *all, const struct txn_id *id, struct buf *b)
{
	buf_put_u8(b, RECORD_VERSION);
	buf_put_le64(b, id->be.serial);
	buf_put_le64(b, all->serials.last);
	buf_put_le64(b, id->session_cnt);
	buf_put_le32(b, id->be.uid);
	buf_put_le32(b, id->be.gid);
	buf_put_le32(b, id->be.mode);
	buf_put_le64(b, (uint64_t)id->created_ms);
	buf_put_le64(b, id->done_session);
	buf_put_le64(b, id->done_turn);
	buf_put_le64(b, id->sequenced_session);
	if (id->producer)
		txn_producer_put(b, id->producer);
}

/* The record has the producer's text and sequence numbers, which take more space in memory. */
static void charge(struct txn_id *id, size_t record_len)
{
	const struct txn_producer *p = id->producer;
	size_t cnt = p ? p->sequences.cnt + p->earlier.cnt : 0;

	/* Each sequence has a copy of its topic's name. */
	host_set_state(id->all->host, &id->charge, id->be.uid,
		       sizeof(*id) + 4 * record_len + cnt * TOPIC_NAME_MAX);
}

static int write_id(struct transactions *all, struct txn_id *id, bool is_end,
		    const struct record *more)
{
	struct txn_key k = { .type = TXN_KEY_ID };
	uint8_t key[TXN_KEY_MAX];
	struct record recs[2];
	int r = 0;

	memcpy(k.name, id->be.name, strlen(id->be.name) + 1);
	if (!is_end) {
		buf_reset(&all->scratch);
		put_id(all, id, &all->scratch);
		r = buf_err(&all->scratch);
		charge(id, all->scratch.len);
	}
	recs[0] = txn_keyed(all, &k, is_end ? NULL : &all->scratch, key);
	if (more)
		recs[1] = *more;
	if (!r)
		r = txn_append_home(all, recs, more ? 2 : 1, NULL);
	if (!r)
		id->persisted_ms = all->host->now_ms;
	return r;
}

int txn_write_id(struct transactions *all, struct txn_id *id, bool is_end)
{
	return write_id(all, id, is_end, NULL);
}

int txn_write_id_with(struct transactions *all, struct txn_id *id, const struct record *more)
{
	return write_id(all, id, false, more);
}

/* A deleted id is only flagged here, and freed by number_ids(). It has no session or open file. */
static int load_id(struct transactions *all, const char *name, const struct record *rec)
{
	struct txn_id *id = txn_find(all, name);
	struct cursor c;
	uint64_t last;

	if (rec->value_len == RECORD_NULL) {
		if (id)
			id->be.deleted = true;
		return 0;
	}
	if (txn_is_corrupt(rec))
		return 0;
	cur_init(&c, rec->value, rec->value_len);
	if (cur_get_u8(&c) != RECORD_VERSION)
		return c.err ? c.err : -EPROTONOSUPPORT;
	if (!id)
		id = txn_add(all, name);
	if (!id)
		return -ENOMEM;
	id->be.deleted = false;
	id->loaded_at = rec->offset;
	id->be.serial = cur_get_le64(&c);
	last = cur_get_le64(&c);
	all->serials.last = MAX(all->serials.last, last);
	id->session_cnt = id->be.current = cur_get_le64(&c);
	id->be.uid = cur_get_le32(&c);
	id->be.gid = cur_get_le32(&c);
	id->be.mode = cur_get_le32(&c);
	id->created_ms = (int64_t)cur_get_le64(&c);
	id->be.changed_ms = id->persisted_ms = rec->timestamp_ms;
	if (cur_left(&c)) {
		id->done_session = cur_get_le64(&c);
		id->done_turn = cur_get_le64(&c);
	}
	charge(id, rec->value_len);
	id->sequenced_session = cur_left(&c) ? cur_get_le64(&c) : 0;
	return c.err ? c.err : txn_load_producer(id, &c, rec->offset + 1);
}

static int by_serial(const void *a, const void *b)
{
	const struct txn_id *const *x = a, *const *y = b;

	return ((*x)->be.serial > (*y)->be.serial) - ((*x)->be.serial < (*y)->be.serial);
}

/* Frees deleted ids and registers the others under their old serials, which the kernel knows. */
static int number_ids(struct transactions *all)
{
	struct txn_id **v = calloc(all->id_cnt + 1, sizeof(struct txn_id *));
	uint64_t last = all->serials.last;
	uint32_t cnt = 0;

	if (!v)
		return -ENOMEM;
	for (uint32_t i = 0; i < all->id_cnt; i++) {
		struct txn_id *id = all->ids[i];

		if (id->be.deleted) {
			host_set_state(all->host, &id->charge, 0, 0);
			txn_producer_free(id->producer);
			free(id);
			continue;
		}
		all->ids[cnt] = v[cnt] = id;
		cnt++;
	}
	all->id_cnt = cnt;
	qsort(v, cnt, sizeof(struct txn_id *), by_serial);
	for (uint32_t i = 0; i < cnt; i++) {
		all->serials.last = v[i]->be.serial - 1;
		v[i]->be.serial = serials_add(&all->serials, &v[i]->be);
	}
	all->serials.last = MAX(all->serials.last, last);
	free(v);
	return 0;
}

/* ---- The log ---- */

static int load_record(void *ctx, const struct txn_key *k, const struct record *rec)
{
	struct transactions *all = ctx;

	return k->type == TXN_KEY_ID ? load_id(all, k->name, rec) : txn_load_stage(all, k, rec);
}

static int visit_record(const struct transactions *all, const struct record *rec,
			txn_visit_fn *visit, void *ctx)
{
	uint8_t key[TXN_KEY_MAX];
	struct txn_key k;
	int r;

	if (rec->key_len < 2 || rec->key_len > sizeof(key) ||
	    group_key_is_other(rec->key, rec->key_len) != !!all->shards->mode->key_flag)
		return 0;
	memcpy(key, rec->key, rec->key_len);
	key[1] &= (uint8_t)~GROUP_KEY_OTHER;
	r = txn_key_decode(key, rec->key_len, &k);
	if (r)
		return r == -ENOENT ? 0 : r;
	return visit(ctx, &k, rec);
}

struct scan {
	const struct transactions *all;
	txn_visit_fn *visit;
	void *ctx;
	struct txn_corruption *corrupt;
};

/* The loaders of producers and groups have already reported the corrupt ranges. */
static int scan_reading(void *ctx, const struct part_reading *got, bool is_damaged)
{
	struct scan *s = ctx;
	int r = 0;

	for (uint32_t i = 0; !r && i < got->cnt; i++)
		r = visit_record(s->all, &got->recs[i], s->visit, s->ctx);
	if (!r && is_damaged)
		*s->corrupt =
			(struct txn_corruption){ got->from, got->to, s->corrupt->end,
						 got->batch ? s->corrupt->keyless_end : got->to };
	return r;
}

int txn_scan(const struct transactions *all, struct be_partition *home, txn_visit_fn *visit,
	     void *ctx, struct txn_corruption *corrupt)
{
	return tenure_replay(home, scan_reading, &(struct scan){ all, visit, ctx, corrupt }, NULL);
}

int txn_read(struct transactions *all, struct be_partition *home)
{
	int r = txn_scan(all, home, load_record, all, &all->stages.corrupt);

	LIST_FOREACH_ENTRY(struct txn_stage, st, &all->stages.open, link)
		if (!r && st->is_intent)
			r = intent_decide(st);
	if (!r && all->stages.corrupt.keyless_end)
		host_tell(
			all->host, -EIO, 0, "transactions",
			"%s-%u has lost records before offset %lld: if the broker stopped during a "
			"commit that was recorded there, that transaction may be incomplete",
			home->topic->name, home->number,
			(long long)all->stages.corrupt.keyless_end);
	if (!r)
		r = number_ids(all);
	for (uint32_t i = 0; !r && i < all->id_cnt; i++) {
		struct txn_id *id = all->ids[i];

		if (txn_persists_outcome(all, id, id->done_session))
			id->committed = id->done_session;
	}
	return r;
}

static bool has_decisions(const struct transactions *all)
{
	LIST_FOREACH(pos, &all->stages.open)
		if (LIST_ENTRY(pos, struct txn_stage, link)->head.len)
			return true;
	return false;
}

int txn_load(struct transactions *all, char *sentence)
{
	struct be_partition *home;
	int r;

	all->is_away = false;
	r = txn_home(all, &home);
	if (!r)
		r = txn_read(all, home);
	/* The previous process may not have synced its last decisions. */
	if (!r && has_decisions(all))
		r = part_sync_now(home);
	if (!r)
		r = txn_stages_recover(all);
	for (unsigned i = 0; !r && i < STARTUP_SLICES; i++)
		stages_copy(all);
	if (r == -ENOENT)
		return 0;
	if (r)
		snprintf(sentence, SENTENCE_MAX, "cannot recover committed transactions: %s",
			 log_errno_name(r));
	return r;
}

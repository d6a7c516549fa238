/* Allocates the slots of intents and stages, and writes and removes the records of an intent. */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdlib.h>

/* Older releases reject this kind of part, so they never commit an unsealed intent. */
static const uint8_t open_value[] = { 1, TXN_OPEN_PART };

static uint64_t *slot_bits(struct txn_slots *s, enum txn_key_type type)
{
	PRE(type == TXN_KEY_PART || type == TXN_KEY_STAGE);
	return type == TXN_KEY_PART ? &s->intents : &s->stages;
}

int txn_take_slot(struct transactions *all, enum txn_key_type type, uint32_t slot)
{
	uint32_t word = slot / 64;

	if (word >= all->slot_words) {
		uint32_t cnt = MAX(word + 1, all->slot_words * 2);
		struct txn_slots *v = realloc(all->slots, cnt * sizeof(*v));

		if (!v)
			return -ENOMEM;
		memset(v + all->slot_words, 0, (cnt - all->slot_words) * sizeof(*v));
		all->slots = v;
		all->slot_words = cnt;
	}
	*slot_bits(&all->slots[word], type) |= 1ULL << slot % 64;
	return 0;
}

void txn_put_slot(struct transactions *all, enum txn_key_type type, uint32_t slot)
{
	if (slot / 64 < all->slot_words)
		*slot_bits(&all->slots[slot / 64], type) &= ~(1ULL << slot % 64);
}

uint32_t txn_free_slot(const struct transactions *all)
{
	for (uint32_t i = 0; i < all->slot_words; i++) {
		uint64_t unused = ~(all->slots[i].intents | all->slots[i].stages);

		if (unused)
			return i * 64 + (uint32_t)__builtin_ctzll(unused);
	}
	return all->slot_words * 64;
}

void txn_intent_free(struct transactions *all, struct txn_intent *i)
{
	part_tie_seal(&i->tie);
	LIST_FOREACH_SAFE(pos, tmp, &i->parts)
		txn_part_free(all, LIST_ENTRY(pos, struct txn_part, link));
	txn_put_slot(all, TXN_KEY_PART, i->slot);
	if (i->session)
		txn_unref(all->host, &i->session->be);
	list_remove(&i->link);
	list_remove(&i->delayed);
	free(i);
}

/* One batch with the intent's head and parts, or with tombstones for them. */
struct intent_batch {
	struct record *recs;
	uint8_t (*keys)[TXN_KEY_MAX];
	uint32_t cnt;
	bool is_shared; /* the log also holds the groups' records */
};

static int batch_init(const struct transactions *all, struct intent_batch *b, uint32_t cnt)
{
	*b = (struct intent_batch){ .is_shared = all->host->cluster,
				    .recs = calloc(cnt, sizeof(*b->recs)),
				    .keys = calloc(cnt, sizeof(*b->keys)) };
	return b->recs && b->keys ? 0 : -ENOMEM;
}

static void batch_put(struct intent_batch *b, const struct txn_intent *i, uint32_t idx,
		      const struct buf *value)
{
	const struct txn_key k = { .type = TXN_KEY_PART, .slot = i->slot, .idx = idx };
	uint8_t *key = b->keys[b->cnt];
	size_t key_len = txn_key_encode(&k, key);

	if (b->is_shared)
		key[1] |= GROUP_KEY_OTHER;
	b->recs[b->cnt++] =
		(struct record){ .key = key,
				 .key_len = (uint32_t)key_len,
				 .value = value ? value->data : NULL,
				 .value_len = value ? (uint32_t)value->len : RECORD_NULL,
				 .timestamp_ms = RECORD_NO_TIMESTAMP,
				 .offset = -1 };
}

/* Appends the batch unless r is an error, and frees it. */
static int batch_end(struct transactions *all, struct intent_batch *b, int r)
{
	if (!r)
		r = txn_append_home(all, b->recs, b->cnt, NULL);
	free(b->recs);
	free(b->keys);
	return r;
}

int txn_write_intent(struct transactions *all, const struct txn_intent *i)
{
	const struct buf open = { .data = (uint8_t *)open_value, .len = sizeof(open_value) };
	const struct txn_session *s = i->session;
	bool is_whole = i->step == SLICE_NONE;
	struct intent_batch b;
	int r = batch_init(all, &b, i->part_cnt + 1);

	buf_reset(&all->scratch);
	buf_put_u8(&all->scratch, 1);
	buf_put_le64(&all->scratch, is_whole ? s->be.session : s->id->done_session);
	buf_put_le64(&all->scratch, is_whole ? s->be.turn : s->id->done_turn);
	buf_put_str(&all->scratch, s->id->be.name);
	if (!r)
		r = buf_err(&all->scratch);
	if (!r)
		batch_put(&b, i, 0, &all->scratch);
	if (!r && !is_whole)
		batch_put(&b, i, i->part_cnt + 1, &open);
	LIST_FOREACH(pos, &i->parts) {
		const struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (!r && is_whole)
			batch_put(&b, i, p->idx, &p->value);
	}
	return batch_end(all, &b, r);
}

int txn_write_parts(struct txn_intent *i)
{
	struct intent_batch b;
	int r = batch_init(i->all, &b, TXN_SLICE_COST / TXN_PART_COST);

	for (size_t cost = 0; !r && i->next != &i->parts && cost < TXN_SLICE_COST;
	     i->next = i->next->next) {
		const struct txn_part *p = LIST_ENTRY(i->next, struct txn_part, link);

		batch_put(&b, i, p->idx, &p->value);
		cost += txn_part_cost(p);
	}
	return batch_end(i->all, &b, r);
}

int txn_seal(struct txn_intent *i)
{
	uint64_t session = i->id->done_session, turn = i->id->done_turn;
	uint8_t key[TXN_KEY_MAX];
	struct record seal;
	struct intent_batch b = { .recs = &seal, .keys = &key, .is_shared = i->all->host->cluster };
	int r;

	PRE(i->step == SLICE_WRITE && i->next == &i->parts);
	batch_put(&b, i, i->part_cnt + 1, NULL);
	i->id->done_session = i->session->be.session;
	i->id->done_turn = i->session->be.turn;
	r = txn_write_id_with(i->all, i->id, &seal);
	if (r) {
		i->id->done_session = session;
		i->id->done_turn = turn;
	}
	return r;
}

/* Once the intent is removed, only the id's record shows what was committed last. */
static int write_outcome(struct transactions *all, const struct txn_intent *i)
{
	struct txn_id *id = txn_find(all, i->name);

	if (!id || !txn_persists_outcome(all, id, id->done_session))
		return 0;
	return txn_write_id(all, id, false);
}

int txn_remove_parts(struct transactions *all, struct txn_intent *i,
		     bool (*is_over)(struct txn_part *))
{
	struct intent_batch b;
	uint32_t left = 0;
	int r = batch_init(all, &b, i->part_cnt + 1);

	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (!r && !p->is_removed && is_over(p))
			batch_put(&b, i, p->idx, NULL);
		left += !p->is_removed && !is_over(p);
	}
	if (!r && !left) {
		r = write_outcome(all, i);
		batch_put(&b, i, 0, NULL);
	}
	r = batch_end(all, &b, r);
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		p->is_removed |= !r && is_over(p);
	}
	return r ? r : left ? -EBUSY : 0;
}

static bool is_any(struct txn_part *p)
{
	(void)p;
	return true;
}

int txn_remove_all(struct transactions *all, struct txn_intent *i)
{
	return txn_remove_parts(all, i, is_any);
}

bool txn_is_unsealed(const struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts) {
		const struct buf *v = &LIST_ENTRY(pos, struct txn_part, link)->value;

		if (v->len == sizeof(open_value) && !memcmp(v->data, open_value, v->len))
			return true;
	}
	return false;
}

void txn_remove_unsealed(struct txn_intent *i)
{
	struct intent_batch b;
	int r = batch_init(i->all, &b, i->part_cnt + 2);

	for (uint32_t idx = 0; !r && idx <= i->part_cnt + 1; idx++)
		batch_put(&b, i, idx, NULL);
	r = batch_end(i->all, &b, r);
	if (r)
		LOG_AT(LOG_WARN, i->name, r, "cannot remove the records of a failed commit yet");
}

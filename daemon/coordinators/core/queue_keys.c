/*
 * The compact containers for records that wait: heaps, and the table of keys. A queue may have
 * millions of such records, so none of them needs an allocation of its own.
 */
#include "daemon/coordinators/core/queue_impl.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <stdlib.h>

#define CAP_MIN 16U

/* ---- Heaps ---- */

static bool precedes(const struct queue_heap *h, const struct queue_item *a,
		     const struct queue_item *b)
{
	return h->is_by_time && a->time_ms != b->time_ms ? a->time_ms < b->time_ms
							 : a->off < b->off;
}

static void heap_resize(struct queue_heap *h, uint32_t cap)
{
	h->v = fund_realloc(h->v, cap, sizeof(*h->v));
	h->cap = cap;
}

void heap_push(struct queue_heap *h, const struct queue_item *item)
{
	uint32_t i = h->cnt;

	if (h->cnt == h->cap)
		heap_resize(h, MAX(h->cap * 2, CAP_MIN));
	for (; i && precedes(h, item, &h->v[(i - 1) / 2]); i = (i - 1) / 2)
		h->v[i] = h->v[(i - 1) / 2];
	h->v[i] = *item;
	h->cnt++;
}

struct queue_item heap_pop(struct queue_heap *h)
{
	struct queue_item first, last;
	uint32_t i = 0;

	PRE(h->cnt);
	first = h->v[0];
	last = h->v[--h->cnt];
	for (uint32_t child = 1; child < h->cnt; i = child, child = 2 * i + 1) {
		child += child + 1 < h->cnt && precedes(h, &h->v[child + 1], &h->v[child]);
		if (!precedes(h, &h->v[child], &last))
			break;
		h->v[i] = h->v[child];
	}
	h->v[i] = last;
	if (h->cap > CAP_MIN && h->cnt < h->cap / 4)
		heap_resize(h, h->cap / 2);
	return first;
}

void heap_clear(struct queue_heap *h)
{
	free(h->v);
	*h = (struct queue_heap){ .is_by_time = h->is_by_time };
}

/* ---- Keys ---- */

/* A slot of a hash table with linear probing. Waiters are numbered from 1, and 0 means none. */
struct queue_key {
	uint64_t key; /* 0: the slot is free */
	uint32_t holder_cnt;
	uint32_t first, last;
};

struct queue_waiter {
	int64_t off, time_ms;
	uint32_t next;
};

/* The slot that has the key, or else the free one for it. */
static struct queue_key *slot_of(const struct queue_keys *k, uint64_t key)
{
	uint32_t i = (uint32_t)key & (k->cap - 1);

	while (k->slots[i].key && k->slots[i].key != key)
		i = (i + 1) & (k->cap - 1);
	return &k->slots[i];
}

static void keys_resize(struct queue_keys *k, uint32_t cap)
{
	struct queue_key *old = k->slots;
	uint32_t old_cap = k->cap;

	k->slots = fund_calloc(cap, sizeof(*k->slots));
	k->cap = cap;
	for (uint32_t i = 0; i < old_cap; i++)
		if (old[i].key)
			*slot_of(k, old[i].key) = old[i];
	free(old);
}

static struct queue_key *get_slot(struct queue_keys *k, uint64_t key)
{
	struct queue_key *s;

	PRE(key);
	if (k->cnt >= k->cap / 4 * 3)
		keys_resize(k, MAX(k->cap * 2, CAP_MIN));
	s = slot_of(k, key);
	k->cnt += !s->key;
	s->key = key;
	return s;
}

static void free_slot(struct queue_keys *k, struct queue_key *s)
{
	uint32_t mask = k->cap - 1, hole = (uint32_t)(s - k->slots);

	/* Move each later key of the cluster into the hole, unless it belongs after the hole. */
	for (uint32_t i = (hole + 1) & mask; k->slots[i].key; i = (i + 1) & mask) {
		if (((i - (uint32_t)k->slots[i].key) & mask) < ((i - hole) & mask))
			continue;
		k->slots[hole] = k->slots[i];
		hole = i;
	}
	k->slots[hole] = (struct queue_key){ 0 };
	if (--k->cnt < k->cap / 8 && k->cap > CAP_MIN)
		keys_resize(k, k->cap / 2);
}

static uint32_t new_waiter(struct queue_keys *k)
{
	uint32_t n = k->free_waiter;

	k->waiter_cnt++;
	if (n) {
		k->free_waiter = k->waiters[n - 1].next;
		return n;
	}
	ARRAY_RESERVE_FUNDED(k->waiters, k->waiter_top, k->waiter_cap, CAP_MIN);
	return ++k->waiter_top;
}

static void free_waiter(struct queue_keys *k, uint32_t n)
{
	k->waiters[n - 1].next = k->free_waiter;
	k->free_waiter = n;
	if (--k->waiter_cnt)
		return;
	free(k->waiters);
	k->waiters = NULL;
	k->waiter_top = k->waiter_cap = k->free_waiter = 0;
}

bool keys_acquire(struct queue_keys *k, const struct queue_item *item)
{
	struct queue_key *s = get_slot(k, item->key);
	uint32_t n;

	if (!s->holder_cnt) {
		s->holder_cnt = 1;
		return true;
	}
	n = new_waiter(k);
	k->waiters[n - 1] = (struct queue_waiter){ .off = item->off, .time_ms = item->time_ms };
	if (s->first)
		k->waiters[s->last - 1].next = n;
	else
		s->first = n;
	s->last = n;
	return false;
}

void keys_force(struct queue_keys *k, uint64_t key)
{
	get_slot(k, key)->holder_cnt++;
}

bool keys_release(struct queue_keys *k, uint64_t key, struct queue_item *ret)
{
	struct queue_key *s = slot_of(k, key);
	uint32_t n = s->first;

	PRE(s->holder_cnt);
	if (--s->holder_cnt)
		return false;
	if (!n) {
		free_slot(k, s);
		return false;
	}
	*ret = (struct queue_item){ k->waiters[n - 1].off, k->waiters[n - 1].time_ms, key };
	s->first = k->waiters[n - 1].next;
	s->holder_cnt = 1;
	free_waiter(k, n);
	return true;
}

size_t keys_bytes(const struct queue_keys *k)
{
	return k->cap * sizeof(*k->slots) + k->waiter_cap * sizeof(*k->waiters);
}

void keys_clear(struct queue_keys *k)
{
	free(k->slots);
	free(k->waiters);
	*k = (struct queue_keys){ 0 };
}

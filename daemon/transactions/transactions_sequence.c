#include "daemon/transactions/transactions_sequence.h"

#include "base/limits.h"
#include "replication/core/senders.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

void txn_sequences_fini(struct txn_sequences *all)
{
	for (uint32_t i = 0; i < all->cnt; i++)
		free(all->v[i].topic);
	free(all->v);
	*all = (struct txn_sequences){ 0 };
}

static int compare(const struct txn_sequence *s, const struct txn_batch *b)
{
	if (s->partition != b->partition)
		return s->partition < b->partition ? -1 : 1;
	if (s->producer != b->producer)
		return s->producer < b->producer ? -1 : 1;
	return strcmp(s->topic, b->topic);
}

static uint32_t position(const struct txn_sequences *all, const struct txn_batch *b)
{
	uint32_t lo = 0, hi = all->cnt;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (compare(&all->v[mid], b) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static int insert(struct txn_sequences *all, uint32_t idx, const struct txn_batch *b,
		  uint32_t start)
{
	char *topic;

	if (all->cnt == TRANSACTION_SEQUENCES_MAX)
		return -ENOBUFS;
	if (all->cnt == all->cap) {
		uint32_t cap = all->cap ? all->cap * 2 : 4;
		struct txn_sequence *v = reallocarray(all->v, cap, sizeof(*v));

		if (!v)
			return -ENOMEM;
		all->v = v;
		all->cap = cap;
	}
	topic = strdup(b->topic);
	if (!topic)
		return -ENOMEM;
	memmove(all->v + idx + 1, all->v + idx, (all->cnt - idx) * sizeof(*all->v));
	all->v[idx] = (struct txn_sequence){ .topic = topic,
					     .topic_serial = b->topic_serial,
					     .partition = b->partition,
					     .producer = b->producer,
					     .first = start,
					     .next = start };
	all->cnt++;
	return 0;
}

int txn_sequences_get(struct txn_sequences *all, const struct txn_batch *b, uint32_t start,
		      struct txn_sequence **ret)
{
	uint32_t idx = position(all, b);
	int r = idx < all->cnt && !compare(&all->v[idx], b) ? 0 : insert(all, idx, b, start);

	if (!r)
		*ret = &all->v[idx];
	return r;
}

void txn_sequences_on_end(struct txn_sequences *all)
{
	for (uint32_t i = 0; i < all->cnt; i++)
		all->v[i].first = all->v[i].next;
}

int txn_sequence_check(const struct txn_sequence *s, const struct txn_batch *b)
{
	if (b->sequence == s->next)
		return 0;
	/* A client that has noticed the recreation of a topic may restart at 0. */
	if (b->topic_serial != s->topic_serial)
		return b->sequence ? -ERANGE : 0;
	if (sequence_diff(b->sequence, s->first) >= 0 && sequence_diff(b->sequence, s->next) < 0 &&
	    sequence_diff(b->sequence + b->cnt, s->next) <= 0)
		return -EALREADY;
	return -ERANGE;
}

void txn_sequence_put(struct txn_sequence *s, const struct txn_batch *b)
{
	PRE(!txn_sequence_check(s, b));
	if (b->topic_serial != s->topic_serial)
		s->first = b->sequence;
	s->topic_serial = b->topic_serial;
	s->next = (b->sequence + b->cnt) & SEQUENCE_MASK;
}

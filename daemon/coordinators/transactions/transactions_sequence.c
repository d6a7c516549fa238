#include "daemon/coordinators/transactions/transactions_sequence.h"

#include "lib/base/array.h"
#include "lib/base/name.h"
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
	int r = strcmp(s->topic, b->topic);

	if (r)
		return r;
	if (s->partition != b->partition)
		return s->partition < b->partition ? -1 : 1;
	if (s->producer != b->producer)
		return s->producer < b->producer ? -1 : 1;
	return 0;
}

static uint32_t position(const struct txn_sequences *all, const struct txn_batch *b)
{
	return ARRAY_SEARCH(i, 0, all->cnt, compare(&all->v[i], b) < 0);
}

static int insert(struct txn_sequences *all, uint32_t idx, const struct txn_batch *b,
		  uint32_t start)
{
	char *topic;

	if (all->cnt == TRANSACTION_SEQUENCES_MAX)
		return -ENOBUFS;
	if (ARRAY_RESERVE(all->v, all->cnt, all->cap, 4))
		return -ENOMEM;
	topic = strdup(b->topic);
	if (!topic)
		return -ENOMEM;
	ARRAY_OPEN_GAP(all->v, all->cnt, idx);
	all->v[idx] = (struct txn_sequence){ .topic = topic,
					     .topic_serial = b->topic_serial,
					     .partition = b->partition,
					     .producer = b->producer,
					     .first = start,
					     .next = start };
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

static struct txn_batch key_of(const struct txn_sequence *s)
{
	return (struct txn_batch){ .topic = s->topic,
				   .partition = s->partition,
				   .producer = s->producer };
}

void txn_sequences_retire(struct txn_sequences *all, struct txn_sequences *earlier)
{
	for (uint32_t i = 0; i < all->cnt; i++) {
		const struct txn_batch key = key_of(&all->v[i]);
		struct txn_sequence *s;

		if (!txn_sequences_get(earlier, &key, 0, &s))
			s->topic_serial = all->v[i].topic_serial;
	}
	txn_sequences_fini(all);
}

bool txn_sequences_have(const struct txn_sequences *all, const struct txn_sequence *s)
{
	const struct txn_batch key = key_of(s);
	uint32_t idx = position(all, &key);

	return idx < all->cnt && !compare(&all->v[idx], &key);
}

void txn_sequences_encode(const struct txn_sequences *all, bool is_ended, struct buf *out)
{
	buf_put_le32(out, all->cnt);
	for (uint32_t i = 0; i < all->cnt; i++) {
		const struct txn_sequence *s = &all->v[i];
		size_t len = i && !strcmp(s->topic, all->v[i - 1].topic) ? 0 : strlen(s->topic);

		PRE(!s->producer);
		buf_put_u8(out, (uint8_t)len);
		buf_put(out, s->topic, len);
		buf_put_le64(out, s->topic_serial);
		buf_put_le32(out, s->partition);
		buf_put_le32(out, is_ended ? s->next : s->first);
	}
}

int txn_sequences_decode(struct cursor *c, struct txn_sequences *all)
{
	char topic[TOPIC_NAME_MAX + 1] = "";
	int r = 0;

	for (uint32_t cnt = cur_get_le32(c); !r && cnt; cnt--) {
		struct txn_batch b = { .topic = topic };
		size_t len = cur_get_u8(c);
		const char *name = cur_get(c, len);

		b.topic_serial = cur_get_le64(c);
		b.partition = cur_get_le32(c);
		b.sequence = cur_get_le32(c);
		if (c->err || b.sequence > SEQUENCE_MASK ||
		    (len ? topic_name_check_len(name, len) : !*topic))
			return -EBADMSG;
		if (len) {
			memcpy(topic, name, len);
			topic[len] = '\0';
		}
		if (all->cnt && compare(&all->v[all->cnt - 1], &b) >= 0)
			return -EBADMSG;
		r = insert(all, all->cnt, &b, b.sequence);
	}
	return r ? r : c->err;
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

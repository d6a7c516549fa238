/*
 * The store's hash table of partitions, by topic id and partition number.
 */
#include "store/store_impl.h"

#include <errno.h>
#include <stdlib.h>

#define STORE_BUCKETS_MIN 256U

/* The partitions of a topic get consecutive buckets, so a pass over them stays in the cache. */
static uint32_t part_hash(const uint8_t topic_id[16], uint32_t partition)
{
	return (uint32_t)hash_xxh3(topic_id, 16) + partition;
}

struct part *store_part_find(const struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	uint32_t h = part_hash(topic_id, partition) & (s->bucket_cnt - 1);

	for (struct part *p = s->buckets[h]; p; p = p->hash_next)
		if (p->e.partition == partition && !memcmp(p->e.topic_id, topic_id, 16))
			return p;
	return NULL;
}

static int buckets_grow(struct store *s, uint32_t cnt)
{
	struct part **buckets = calloc(cnt, sizeof(struct part *));

	if (!buckets)
		return -ENOMEM;
	free(s->buckets);
	s->buckets = buckets;
	s->bucket_cnt = cnt;
	LIST_FOREACH(node, &s->parts) {
		struct part *p = LIST_ENTRY(node, struct part, all);
		uint32_t h = part_hash(p->e.topic_id, p->e.partition) & (cnt - 1);

		p->hash_next = buckets[h];
		buckets[h] = p;
	}
	return 0;
}

int store_part_table_init(struct store *s)
{
	return buckets_grow(s, STORE_BUCKETS_MIN);
}

int store_part_get(struct store *s, const uint8_t topic_id[16], uint32_t partition,
		   struct part **ret)
{
	struct part *p = store_part_find(s, topic_id, partition);
	uint32_t h;

	if (p) {
		*ret = p;
		return 0;
	}
	if (s->part_cnt >= s->bucket_cnt) {
		int err = buckets_grow(s, s->bucket_cnt * 2);

		if (err)
			return err;
	}
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	memcpy(p->e.topic_id, topic_id, 16);
	p->e.partition = partition;
	p->e.point.max_ts_ms = p->e.point.segment_base = -1;
	p->ring_first = p->ring_last = p->ring_named = NO_BLOCK;
	p->debt_slot = -1;
	list_init(&p->fsync_link);
	list_init(&p->next);
	list_init(&p->carried);
	list_init(&p->sync_link);
	list_init(&p->ring_link);
	list_init(&p->dirty_link);
	list_init(&p->unsynced_link);
	list_init(&p->raise_link);
	list_init(&p->sequences_link);
	list_init(&p->opening_link);
	h = part_hash(topic_id, partition) & (s->bucket_cnt - 1);
	p->hash_next = s->buckets[h];
	s->buckets[h] = p;
	list_put(&s->parts, &p->all);
	s->part_cnt++;
	*ret = p;
	return 0;
}

/* Removes the partition from the table without freeing it. */
void store_part_unlink(struct store *s, struct part *part)
{
	struct part **at =
		&s->buckets[part_hash(part->e.topic_id, part->e.partition) & (s->bucket_cnt - 1)];

	while (*at != part)
		at = &(*at)->hash_next;
	*at = part->hash_next;
	if (s->retention.next == &part->all)
		s->retention.next = part->all.next;
	list_remove(&part->all);
	s->part_cnt--;
	s->unmade_cnt -= part->unmade;
}

struct part *store_part_of(struct plog *p)
{
	return CONTAINER_OF(p, struct plog_box, plog)->part;
}

/*
 * The store's hash table of partitions, by topic id and partition number.
 */
#include "store/store_impl.h"

#include <stdlib.h>

/* The partitions of a topic get consecutive buckets, so a pass over them stays in the cache. */
static uint32_t part_hash(const uint8_t topic_id[16], uint32_t partition)
{
	return (uint32_t)hash_xxh3(topic_id, 16) + partition;
}

struct part *store_part_find(const struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	TABLE_FOREACH(pos, &s->table, part_hash(topic_id, partition)) {
		struct part *p = CONTAINER_OF(pos, struct part, by_id);

		if (p->e.partition == partition && !memcmp(p->e.topic_id, topic_id, 16))
			return p;
	}
	return NULL;
}

int store_part_get(struct store *s, const uint8_t topic_id[16], uint32_t partition,
		   struct part **ret)
{
	struct part *p = store_part_find(s, topic_id, partition);

	if (p) {
		*ret = p;
		return 0;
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
	list_init(&p->written_link);
	list_init(&p->raise_link);
	list_init(&p->sequences_link);
	list_init(&p->opening_link);
	hash_table_add(&s->table, &p->by_id, part_hash(topic_id, partition));
	list_put(&s->parts, &p->all);
	s->part_cnt++;
	*ret = p;
	return 0;
}

/* Removes the partition from the table without freeing it. */
void store_part_unlink(struct store *s, struct part *part)
{
	hash_table_remove(&s->table, &part->by_id);
	if (s->retention.next == &part->all)
		s->retention.next = part->all.next;
	if (s->descriptors.idle_next == &part->all)
		s->descriptors.idle_next = part->all.next;
	if (s->descriptors.search_next == &part->all)
		s->descriptors.search_next = part->all.next;
	list_remove(&part->written_link);
	list_remove(&part->all);
	s->part_cnt--;
	s->unmade_cnt -= part->unmade;
}

struct part *store_part_of(struct plog *p)
{
	return CONTAINER_OF(p, struct plog_box, plog)->part;
}

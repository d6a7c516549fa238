/*
 * The topic table: lookups by name, id and serial, and reference counts.
 */
#include "daemon/host/host.h"

#include "base/fund.h"
#include "base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* Topics by id: open addressing, at most half full. */
struct topic_map {
	struct be_topic **slots; /* NULL: free; &removed: a tombstone */
	size_t cap, used;	 /* used includes tombstones */
	size_t cnt;
};

static struct be_topic removed;

static struct be_topic **map_slot(const struct topic_map *m, const uint8_t id[16])
{
	size_t i = hash_xxh3(id, 16) & (m->cap - 1);

	for (;; i = (i + 1) & (m->cap - 1)) {
		const struct be_topic *t = m->slots[i];

		if (!t || (t != &removed && !memcmp(t->id, id, 16)))
			return &m->slots[i];
	}
}

struct be_topic *host_stored_topic(struct host *host, const uint8_t id[16])
{
	return host->map->cap ? *map_slot(host->map, id) : NULL;
}

struct be_topic *host_topic_by_id(struct host *host, const uint8_t id[16])
{
	struct be_topic *t = host_stored_topic(host, id);

	return t && !t->entry ? t : NULL;
}

uint64_t host_serial_add(struct serials *s, const uint8_t id[16], uint64_t life, void *what)
{
	uint8_t key[16];

	memcpy(key, id, 16);
	le64_store(key, le64_load(id) ^ life);
	return serials_add_id(s, key, what);
}

void host_topic_renumber(struct host *host, struct be_topic *t)
{
	serials_remove(&host->topics, t->serial);
	t->serial = host_serial_add(&host->topics, t->id, t->life, t);
}

/* Makes room for one more topic. Drops the tombstones, and grows the table if that is too
 * little. */
static void map_grow(struct topic_map *m)
{
	struct topic_map old = *m;

	if ((m->used + 1) * 2 <= m->cap)
		return;
	if (!old.cap)
		m->cap = 64;
	else if ((m->cnt + 1) * 4 > m->cap)
		m->cap = old.cap * 2;
	m->slots = fund_calloc(m->cap, sizeof(struct be_topic *));
	m->used = m->cnt;
	for (size_t i = 0; i < old.cap; i++) {
		if (old.slots[i] && old.slots[i] != &removed)
			*map_slot(m, old.slots[i]->id) = old.slots[i];
	}
	free(old.slots);
}

static void topic_free(struct host *host, struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		part_fini(t->parts[i]);
		free(t->parts[i]);
	}
	for (uint32_t i = 0; i < t->hot_key_cnt; i++)
		free(t->hot_keys[i]);
	free(t->hot_keys);
	free(t->schema);
	free(t->entry);
	free(t->log_config);
	free(t->parts);
	serials_remove(&host->topics, t->serial);
	free(t);
}

void host_topic_unref(struct host *host, struct be_topic *t)
{
	PRE(t->refs > 0);
	if (!--t->refs && t->deleted)
		topic_free(host, t);
}

struct be_topic *host_topic_find(struct host *host, const char *name)
{
	const struct metadata_topic *mt = metadata_find_topic(metalog_state(host->meta), name);

	return mt ? host_topic_by_id(host, mt->id) : NULL;
}

struct be_topic *host_topic_by_serial(struct host *host, uint64_t serial)
{
	return serials_find(&host->topics, serial);
}

struct be_topic *host_topic_next(struct host *host, const char *after)
{
	struct metadata *md = metalog_state(host->meta);
	const struct metadata_topic *mt = metadata_topic_at(md, metadata_topic_after(md, after));

	return mt ? host_topic_by_id(host, mt->id) : NULL;
}

void host_topic_insert(struct host *host, struct be_topic *t)
{
	map_grow(host->map);
	t->serial = host_serial_add(&host->topics, t->id, t->life, t);
	*map_slot(host->map, t->id) = t;
	host->map->used++;
	host->map->cnt++;
}

void host_topic_unlink(struct host *host, struct be_topic *t)
{
	*map_slot(host->map, t->id) = &removed;
	host->map->cnt--;
	t->deleted = true;
}

void host_topic_free_unused(struct host *host, struct be_topic *t)
{
	if (!t->refs)
		topic_free(host, t);
}

int host_topics_init(struct host *host)
{
	host->map = calloc(1, sizeof(*host->map));
	return host->map ? 0 : -ENOMEM;
}

void host_topics_fini(struct host *host)
{
	serials_settle(&host->topics);
	while (host->topics.cnt)
		topic_free(host, host->topics.v[host->topics.cnt - 1].what);
	serials_fini(&host->topics);
	if (host->map)
		free(host->map->slots);
	free(host->map);
}

/*
 * The topic table: lookups by name, id and serial, and reference counts.
 */
#include "daemon/core/host.h"

#include "lib/base/hash.h"

#include <stdlib.h>

struct be_topic *host_stored_topic(struct host *host, const uint8_t id[16])
{
	TABLE_FOREACH(pos, &host->map, hash_xxh3(id, 16)) {
		struct be_topic *t = CONTAINER_OF(pos, struct be_topic, by_id);

		if (!memcmp(t->id, id, 16))
			return t;
	}
	return NULL;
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
	const struct metadata_topic *mt = metadata_find_topic(host_metadata(host), name);

	return mt ? host_topic_by_id(host, mt->id) : NULL;
}

struct be_topic *host_topic_by_serial(struct host *host, uint64_t serial)
{
	return serials_find(&host->topics, serial);
}

struct be_topic *host_topic_next(struct host *host, const char *after)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_topic *mt = metadata_topic_at(md, metadata_topic_after(md, after));

	return mt ? host_topic_by_id(host, mt->id) : NULL;
}

void host_topic_insert(struct host *host, struct be_topic *t)
{
	t->serial = host_serial_add(&host->topics, t->id, t->life, t);
	hash_table_add(&host->map, &t->by_id, (uint32_t)hash_xxh3(t->id, 16));
}

void host_topic_unlink(struct host *host, struct be_topic *t)
{
	hash_table_remove(&host->map, &t->by_id);
	t->deleted = true;
}

void host_topic_free_unused(struct host *host, struct be_topic *t)
{
	if (!t->refs)
		topic_free(host, t);
}

void host_topics_fini(struct host *host)
{
	serials_settle(&host->topics);
	while (host->topics.cnt)
		topic_free(host, host->topics.v[host->topics.cnt - 1].what);
	serials_fini(&host->topics);
	hash_table_fini(&host->map);
}

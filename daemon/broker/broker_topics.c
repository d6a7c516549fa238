/*
 * Topics as the mount sees them, made from the metadata.
 */
#include "daemon/access/quota_file.h"
#include "daemon/broker/broker.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/tiering/tiering.h"
#include "fusefs/restart/relay.h"
#include "lib/record/record_wire.h"

#include "lib/base/clock.h"
#include "lib/base/fund.h"
#include "replication/keys/part_keys.h"

#include <stdio.h>
#include <stdlib.h>

/* Records age in the trash, so a restore leaves time to read them or to raise retention.ms. */
#define RESTORE_GRACE_MS (3600 * 1000)

/* Each partition, with malloc()'s own and the pointer to it. */
static_assert(PARTITION_CNT_MAX * (sizeof(struct be_partition) + 32) < FUND_BYTES, "fund.h");

static const uint8_t kept_codecs[] = {
	[COMPRESSION_NONE] = 0,
	[COMPRESSION_PRODUCER] = 1 << WIRE_GZIP | 1 << WIRE_SNAPPY | 1 << WIRE_LZ4 | 1 << WIRE_ZSTD,
	[COMPRESSION_GZIP] = 1 << WIRE_GZIP,
	[COMPRESSION_SNAPPY] = 1 << WIRE_SNAPPY,
	[COMPRESSION_LZ4] = 1 << WIRE_LZ4,
	[COMPRESSION_ZSTD] = 1 << WIRE_ZSTD,
};

/* Partitions up to cnt. What cannot be had stops the process: the metadata say that they are there.
 */
static void topic_grow(struct be_topic *t, uint32_t cnt)
{
	t->parts = fund_realloc(t->parts, cnt, sizeof(struct be_partition *));
	for (; t->part_cnt < cnt; t->part_cnt++) {
		struct be_partition *p = fund_calloc(1, sizeof(*p));

		p->topic = t;
		p->number = t->part_cnt;
		list_init(&p->waiting);
		list_init(&p->feeds);
		list_init(&p->fetchers);
		t->parts[t->part_cnt] = p;
	}
}

static void set_hot_keys(struct be_topic *t, const char *list)
{
	for (uint32_t i = 0; i < t->hot_key_cnt; i++)
		free(t->hot_keys[i]);
	free(t->hot_keys);
	t->hot_keys = NULL;
	t->hot_key_cnt = 0;
	while (list && *list) {
		size_t len = strcspn(list, ",");

		t->hot_keys = fund_realloc(t->hot_keys, t->hot_key_cnt + 1, sizeof(char *));
		t->hot_keys[t->hot_key_cnt++] = fund_strndup(list, len);
		list += len + (list[len] == ',');
	}
}

static bool is_compacted(const struct topic_config *c)
{
	return topic_cleanup_compacts(c->cleanup_policy);
}

static void log_config(const struct topic_config *c, bool internal, struct plog_config *ret)
{
	bool compact = is_compacted(c), keeps_all = c->cleanup_policy == CLEANUP_NONE;
	bool packs = !internal && topic_compression_is_codec(c->compression_type);
	int64_t roll_ms = compact ? MIN(c->segment_ms, c->max_compaction_lag_ms) : c->segment_ms;

	*ret = (struct plog_config){ .segment_bytes = c->segment_bytes,
				     .segment_ms = roll_ms,
				     .retention_ms = keeps_all ? -1 : c->retention_ms,
				     .retention_bytes = keeps_all ? -1 : c->retention_bytes,
				     .index_interval_bytes = (uint32_t)c->index_interval_bytes,
				     .compact = compact,
				     .expires = c->cleanup_policy == CLEANUP_BOTH,
				     .drops_keyless = !internal,
				     .delete_retention_ms = c->delete_retention_ms,
				     .packs = packs,
				     .pack_level = (int)c->zstd_level,
				     .min_dirty_ratio = c->min_dirty_ratio,
				     .min_clean_lag_ms = c->min_compaction_lag_ms,
				     .max_clean_lag_ms = c->max_compaction_lag_ms,
				     .log_append_time = c->timestamp_type == TIMESTAMP_LOG_APPEND };
}

void broker_topic_config(struct broker *b, const struct metadata_topic *mt,
			 struct topic_config *ret)
{
	/* A default that is meant for users' records must not break groups and transactions. */
	const struct topic_config *defaults =
		mt->is_internal ? &b->topic_defaults : &b->host.topic_defaults;

	topic_config_merge(&mt->own, defaults, mt->partition_cnt, ret);
	if (!mt->own.set[TOPIC_SYNC])
		ret->sync = b->host.topic_defaults.sync;
	ret->remote_storage &= mt->remote != NULL;
	/* See add_default_policy() in broker_propose.c. */
	if (mt->remote)
		ret->cleanup_policy = mt->own.cleanup_policy;
	/* In a cluster these follow the number of brokers where nobody has set them. */
	if (!mt->partitions)
		return;
	ret->replication_factor = metadata_factor(host_metadata(&b->host), mt);
	ret->min_insync_replicas = metadata_min_insync(mt, 0);
}

static void set_life(struct be_topic *t, const struct metadata_topic *mt)
{
	snprintf(t->name, sizeof(t->name), "%s", mt->name);
	free(t->entry);
	t->entry = mt->trash.key ? fund_strndup(mt->trash.key + 1, TRASH_KEY_LEN) : NULL;
	t->life = mt->trash.life;
}

static void end_clients(struct broker *b, struct be_topic *t)
{
	if (b->host.groups)
		coordinator_on_topic(b->host.groups, t);
	kafka_on_deleted(t);
	if (b->host.fs)
		fs_on_topic_deleted(b->host.fs, t);
}

/* The topic was moved to the trash or restored. After a snapshot, it may have been both. */
static void change_life(struct broker *b, struct be_topic *t, const struct metadata_topic *mt)
{
	t->life = mt->trash.life;
	if (!t->entry) {
		t->entry = fund_strndup(t->name, TOPIC_NAME_MAX);
		end_clients(b, t);
	} else if (b->host.fs) {
		fs_on_topic_deleted(b->host.fs, t);
	}
	set_life(t, mt);
	host_topic_renumber(&b->host, t);
}

#define INTERNAL_FLUSH_MS 10

/* A single broker reads its internal topics up to their last record, so it only syncs them soon. */
static void set_flush(const struct broker *b, struct be_topic *t, const struct topic_config *c)
{
	t->syncs = c->sync && (b->host.cluster || !t->internal);
	t->flush_messages = t->internal || c->flush_messages == INT64_MAX ? 0 : c->flush_messages;
	t->flush_ms = t->internal || c->flush_ms >= STORE_UNSYNCED_MS ? 0 : MAX(c->flush_ms, 1);
	if (c->sync && !t->syncs)
		t->flush_ms = INTERNAL_FLUSH_MS;
	/* A writer must wait for the leader, which applies flush.messages. */
	if (t->flush_messages)
		t->acks = t->flush_messages == 1 ? BE_ACKS_ALL : MAX(t->acks, BE_ACKS_1);
}

static void set_keys(struct be_topic *t, const struct topic_config *c)
{
	t->has_key_index = t->log_config->key_index = c->key_index;
	t->has_stray_key &= c->key_index;
	t->key_ttl_ms = MAX(c->key_ttl_ms, 0);
	t->wants_keys = is_compacted(c) && !t->internal;
}

/* Takes over what the metadata say of the topic now. */
void broker_topic_refresh(struct broker *b, struct be_topic *t, const struct metadata_topic *mt)
{
	bool has_moved = t->life != mt->trash.life;
	struct topic_config c;

	if (has_moved)
		change_life(b, t, mt);
	broker_topic_config(b, mt, &c);
	topic_grow(t, mt->partition_cnt);
	t->uid = mt->uid;
	t->gid = mt->gid;
	t->mode = mt->mode;
	t->created_ms = mt->created_ms;
	t->changed_ms = t->entry ? mt->trash.changed_ms : MAX(mt->config_ms, mt->perms_ms);
	t->acks = c.acks == ACKS_0 ? BE_ACKS_0 : c.acks == ACKS_1 ? BE_ACKS_1 : BE_ACKS_ALL;
	set_flush(b, t, &c);
	t->max_message_bytes = (uint32_t)c.max_message_bytes;
	t->min_insync_replicas = (uint32_t)c.min_insync_replicas;
	t->ts_before_max_ms = c.timestamp_before_max_ms;
	t->ts_after_max_ms = c.timestamp_after_max_ms;
	t->retention_ms = c.cleanup_policy == CLEANUP_DELETE || c.cleanup_policy == CLEANUP_BOTH
				  ? c.retention_ms
				  : -1;
	t->retention_bytes = c.cleanup_policy == CLEANUP_DELETE || c.cleanup_policy == CLEANUP_BOTH
				     ? c.retention_bytes
				     : -1;
	t->log_append_time = c.timestamp_type == TIMESTAMP_LOG_APPEND;
	t->compresses = topic_compression_is_codec(c.compression_type);
	t->kept_codecs = t->internal ? 0 : kept_codecs[c.compression_type];
	if (!t->internal && c.compression_type == COMPRESSION_PRODUCER &&
	    c.storage_format == STORAGE_BATCHES)
		t->kept_codecs |= 1 << WIRE_PLAIN;
	set_hot_keys(t, c.hot_keys);
	free(t->schema);
	t->schema = c.schema ? fund_strndup(c.schema, TOPIC_NAME_MAX) : NULL;
	t->needs_producer_start = c.resumable_start == RESUMABLE_MANUAL ||
				  (c.resumable_start == RESUMABLE_AUTO && mt->mirror);
	log_config(&c, t->internal, t->log_config);
	if (!t->internal && !c.set[TOPIC_RETENTION_MS]) {
		t->log_config->retained_from = coordinator_retained_from;
		t->log_config->ctx = &b->host;
	}
	/* With tiered storage, the log start is in the metadata and tiering applies retention. */
	if (mt->remote)
		t->log_config->retention_ms = t->log_config->retention_bytes = -1;
	if (mt->trash.life)
		t->log_config->kept_until_ms =
			clock_add(MAX(mt->trash.changed_ms, 0), RESTORE_GRACE_MS);
	set_keys(t, &c);
	t->log_config->partition_cnt = t->part_cnt;
	t->log_config->is_users = !t->internal;
	t->log_config->shows_synced = topic_syncs_each(t);
	t->log_config->is_in_cluster = b->host.cluster;
	t->log_config->sets_has_batches = t->log_config->may_spool = true;
	t->log_config->awaits_upload = topic_config_uploads(&c);
	/* The settings may have changed while this broker was down, so nothing is deleted yet. */
	if (b->host.parts->is_rejoining || t->entry) {
		t->log_config->retention_ms = t->log_config->retention_bytes = -1;
		t->log_config->compact = t->log_config->packs = false;
		t->key_ttl_ms = 0;
	}
	for (uint32_t i = 0; i < t->part_cnt; i++)
		part_on_config(t->parts[i]);
	key_erasure_on_topic(b, t, mt);
	part_keys_on_topic(t);
	tiering_on_topic(b->host.tiering, t, mt, &c);
	mirrors_on_topic(b->host.mirrors, t, mt);
	if (has_moved && !t->entry && b->host.groups)
		coordinator_on_topic(b->host.groups, t);
}

struct be_topic *broker_topic_add(struct broker *b, const struct metadata_topic *mt)
{
	struct be_topic *t = fund_calloc(1, sizeof(*t));

	set_life(t, mt);
	snprintf(t->home, sizeof(t->home), "%s", metadata_topic_home(mt));
	t->is_audit = metadata_is_audit_topic(host_metadata(&b->host), mt->id);
	t->internal = t->is_audit || mt->is_internal;
	t->all = b->host.parts;
	t->log_config = fund_calloc(1, sizeof(*t->log_config));
	memcpy(t->id, mt->id, 16);
	list_init(&t->waiting);
	host_topic_insert(&b->host, t);
	broker_topic_refresh(b, t, mt);
	return t;
}

void broker_topic_remove(struct broker *b, struct be_topic *t)
{
	trash_on_removed(&b->trash, t);
	host_topic_unlink(&b->host, t);
	end_clients(b, t);
	producers_on_deleted(b->host.producers, t);
	tiering_on_deleted(b->host.tiering, t);
	mirrors_on_deleted(b->host.mirrors, t);
	for (uint32_t i = 0; i < t->part_cnt; i++)
		part_delete(t->parts[i]);
	part_keys_on_topic(t);
	store_delete_topic(b->host.store, t->home, t->id, t->part_cnt);
	host_topic_free_unused(&b->host, t);
}

void broker_topics_refresh(struct host *host)
{
	struct broker *b = broker_of(host);
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (mt = metadata_topic_at(host_metadata(&b->host), i)); i++)
		broker_topic_refresh(b, host_stored_topic(&b->host, mt->id), mt);
}

void broker_topics_replaced(struct broker *b)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_topic *mt;

	broker_settings_refresh(b);
	quota_refresh(&b->host);
	tiering_on_applied(b->host.tiering, NULL);
	for (size_t i = b->host.topics.cnt; i-- > 0;) {
		struct be_topic *t = b->host.topics.v[i].what;

		if (!t || t->deleted || metadata_find_topic_id(md, t->id))
			continue;
		if (metalog_is_deleted(b->host.meta, t->id))
			broker_topic_remove(b, t);
		else
			broker_topic_set_aside(b, t);
	}
	/* A name must be free before another topic takes it. */
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		struct be_topic *t = host_stored_topic(&b->host, mt->id);

		if (t && !t->entry && t->life != mt->trash.life) {
			t->entry = fund_strndup(t->name, TOPIC_NAME_MAX);
			end_clients(b, t);
		}
	}
	trash_wake(&b->trash);
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		struct be_topic *t = host_stored_topic(&b->host, mt->id);

		if (t)
			broker_topic_refresh(b, t, mt);
		else
			broker_topic_add(b, mt);
	}
}

void broker_topics_init(struct broker *b)
{
	const struct metadata *md = host_metadata(&b->host);

	broker_settings_refresh(b);
	quota_refresh(&b->host);
	if (b->host.options->relay)
		serials_keep(&b->host.topics, &b->host.options->relay->m->topics);
	for (uint32_t i = 0; i < metadata_topic_cnt(md); i++)
		broker_topic_add(b, metadata_topic_at(md, i));
	/* In a cluster most of them follow. */
	if (!b->host.cluster)
		serials_settle(&b->host.topics);
}

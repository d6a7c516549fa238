/*
 * Compares the partition directories with the metadata. A directory is deleted only if the metadata
 * records that its topic was deleted or that its replica has moved, and only if it has that
 * partition's own name. Any other unknown directory is reported and kept.
 */
#include "daemon/broker/broker.h"

#include "lib/base/log.h"

#include <errno.h>

static bool is_known(void *ctx, const uint8_t topic_id[16], uint32_t partition)
{
	struct broker *b = ctx;
	struct be_topic *t = host_stored_topic(&b->host, topic_id);

	if (!memcmp(topic_id, metalog_topic_id, 16))
		return true;
	/* Empty metadata means that the metadata log is lost. */
	if (!metadata_applied_index(host_metadata(&b->host))) {
		b->orphans++;
		return true;
	}
	return t && partition < t->part_cnt && !t->parts[partition]->is_elsewhere;
}

static bool is_named(void *ctx, const char *topic, uint8_t ret_id[16])
{
	const struct broker *b = ctx;
	const struct metadata_topic *mt = metadata_find_home(host_metadata(&b->host), topic);
	bool is_metalog = !strcmp(topic, METALOG_TOPIC);

	if (mt || is_metalog)
		memcpy(ret_id, mt ? mt->id : metalog_topic_id, 16);
	return mt || is_metalog;
}

/* The directories of a bucket mount are only a cache. */
static bool is_deleted(void *ctx, const char *topic, const uint8_t topic_id[16], uint32_t partition)
{
	struct broker *b = ctx;
	const struct be_topic *t = host_stored_topic(&b->host, topic_id);

	if (b->host.options->bucket)
		return true;
	if (t)
		return !strcmp(t->home, topic) && partition < t->part_cnt &&
		       t->parts[partition]->is_elsewhere;
	return metalog_is_deleted(b->host.meta, topic_id) &&
	       metalog_had_name(b->host.meta, topic_id, topic);
}

static void on_unknown(void *ctx, const char *dir)
{
	static const char message[] =
		"this directory belongs to no partition, and the metadata "
		"has no record of its deletion; it is kept until you remove it";
	struct broker *b = ctx;

	if (!metadata_applied_index(host_metadata(&b->host)))
		return;
	b->unknown_dir_cnt++;
	LOG_AT(LOG_WARN, dir, 0, "%s", message);
	broker_note(b, -ENOENT, 0, dir, message);
}

int broker_sweep(struct host *host)
{
	struct broker *b = broker_of(host);
	const struct store_sweeper sweeper = { b, is_known, is_named, is_deleted, on_unknown };

	b->unknown_dir_cnt = 0;
	return store_sweep(b->host.store, &sweeper);
}

void broker_topic_set_aside(struct broker *b, struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (!is_deleted(b, t->home, t->id, i) &&
		    store_spare(b->host.store, t->home, t->id, i) && b->host.ready)
			on_unknown(b, t->home);
	broker_topic_remove(b, t);
}

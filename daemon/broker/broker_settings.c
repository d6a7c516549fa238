/* Applies Kafka's dynamic broker settings (metadata/broker_overrides.h), and lists them. */
#include "daemon/access/quota_file.h"
#include "daemon/broker/broker.h"
#include "daemon/coordinator/coordinator.h"

#include <errno.h>

void broker_settings_refresh(struct broker *b)
{
	const struct metadata *md = metalog_state(b->host.meta);
	struct config c = b->host.options->config;

	config_default_compression(&c, metadata_default_compression(md));
	config_default_storage(&c, metadata_default_storage(md));
	if (metadata_version(md) < SINCE_BARE_BATCHES)
		c.storage_format = STORAGE_LINES;
	/* All replicas must agree, so a cluster takes this default only from its metadata. */
	if (b->host.cluster)
		c.sync = metadata_version(md) >= SINCE_SYNC_DEFAULT;
	config_topic_defaults(&c, &b->topic_defaults);
	config_override(&c, metadata_find_overrides(md, 0));
	config_override(&c, metadata_find_overrides(md, b->host.options->node));
	config_topic_defaults(&c, &b->host.topic_defaults);
	store_set_cleaning(b->host.store, c.clean_check_ms, (uint64_t)c.clean_map_bytes);
}

static void recheck_open_files(struct broker *b)
{
	struct fs *fs = b->host.fs;

	if (fs)
		fs->access_generation = fs->access_generation + 1 ?: 1;
}

void broker_settings_changed(struct broker *b)
{
	const struct topic_config before = b->host.topic_defaults;

	broker_settings_refresh(b);
	recheck_open_files(b); /* for `logins` */
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		const struct setting *s = &topic_settings[i];

		if (s->type != SETTING_TEXT &&
		    setting_get_num(s, &before) != setting_get_num(s, &b->host.topic_defaults)) {
			broker_topics_refresh(b);
			break;
		}
	}
}

void broker_settings_warn(struct broker *b)
{
	static const char name[] = "min.insync.replicas";
	static const char text[] = "a cluster ignores this broker setting, and requires a majority "
				   "of each topic's replicas; set it in the topic's config instead";
	struct config_value value;

	if (!b->host.cluster || !config_find(&b->host.options->config, name, &value) ||
	    !value.is_set)
		return;
	LOG_AT(LOG_WARN, name, 0, "%s", text);
	broker_note(b, -EINVAL, 0, name, text);
}

void broker_access_changed(struct broker *b)
{
	if (host_access(&b->host)->changed != 1U << ACCESS_ACLS)
		quota_refresh(&b->host);
	recheck_open_files(b);
	if (b->host.groups && access_is_used(host_access(&b->host)))
		coordinator_on_access(b->host.groups, NULL);
}

static void put_overrides(const struct broker_overrides *o, uint32_t node, struct buf *out)
{
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		const struct setting s = override_setting(i);

		if (!(o->set >> i & 1))
			continue;
		if (node)
			buf_printf(out, "broker=%u ", node);
		else
			buf_put_str(out, "broker=all ");
		setting_print(&s, o->values[i], NULL, out);
	}
}

void broker_settings_text(struct broker *b, struct buf *out)
{
	const struct metadata *md = metalog_state(b->host.meta);
	const struct metadata_broker *each;

	put_overrides(metadata_find_overrides(md, 0), 0, out);
	for (uint32_t i = 0; (each = metadata_broker_at(md, i)); i++)
		put_overrides(&each->overrides, each->node, out);
}

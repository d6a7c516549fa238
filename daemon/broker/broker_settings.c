/* Applies Kafka's dynamic broker settings (raft/metadata/broker_overrides.h), and lists them. */
#include "daemon/access/quota_file.h"
#include "daemon/broker/broker.h"
#include "daemon/coordinators/groups/coordinator.h"

#include <errno.h>

void broker_settings_refresh(struct broker *b)
{
	const struct metadata *md = host_metadata(&b->host);
	struct config c = b->host.options->config;

	shared_settings_apply(&b->host, false, &c);
	b->host.static_config = c;
	config_default_compression(&c, metadata_default_compression(md));
	config_default_storage(&c, metadata_default_storage(md));
	/* Only the metadata decides this default; see seed_tiering(). */
	c.remote_storage = false;
	config_topic_defaults(&c, &b->topic_defaults);
	config_override(&c, metadata_find_overrides(md, 0));
	config_override(&c, metadata_find_overrides(md, b->host.options->node));
	shared_settings_apply(&b->host, true, &c);
	b->host.config = c;
	config_topic_defaults(&c, &b->host.topic_defaults);
	store_set_cleaning(b->host.store, c.clean_check_ms, (uint64_t)c.clean_map_bytes);
}

static void recheck_open_files(struct broker *b)
{
	struct fs *fs = b->host.fs;

	if (fs)
		fs->access_generation = fs->access_generation + 1 ?: 1;
}

static bool differ(const struct topic_config *a, const struct topic_config *b)
{
	for (const struct setting *s = topic_settings; s < topic_settings + TOPIC_SETTING_CNT; s++)
		if (s->type != SETTING_TEXT && setting_get_num(s, a) != setting_get_num(s, b))
			return true;
	return false;
}

void broker_settings_changed(struct broker *b)
{
	const struct topic_config defaults = b->host.topic_defaults, internal = b->topic_defaults;
	const struct config before = b->host.config;

	broker_settings_refresh(b);
	recheck_open_files(b);
	if (b->host.groups && before.allows_everyone != b->host.config.allows_everyone)
		coordinator_on_access(b->host.groups, NULL);
	if (differ(&defaults, &b->host.topic_defaults) || differ(&internal, &b->topic_defaults))
		broker_topics_refresh(&b->host);
	if (b->host.cluster && b->host.ready)
		shared_settings_log(&b->host, &before);
}

void broker_settings_settle(struct broker *b)
{
	if (!b->host.ready)
		return;
	shared_settings_report(&b->shared);
	trash_on_settings(&b->trash);
}

int broker_settings_parse(const char *word, struct metadata_cmd *cmd,
			  char ret_message[SENTENCE_MAX])
{
	const char *value = strchr(word, '=');
	int idx = value ? override_find(word, (size_t)(value++ - word)) : -1;
	struct setting s;

	if (!value)
		return sentence_refuse(ret_message, "usage: set NAME=[VALUE]");
	for (unsigned i = 0; idx < 0 && i < TOPIC_SETTING_CNT; i++) {
		const struct setting *t = &topic_settings[i];

		if (t->broker_name && !setting_find(t, 1, word, (size_t)(value - 1 - word)) &&
		    override_find(t->broker_name, strlen(t->broker_name)) >= 0)
			return sentence_refuse(
				ret_message,
				"%s is a topic setting; its default is the broker setting %s",
				t->name, t->broker_name);
	}
	if (idx < 0 || idx == OVERRIDE_LOGINS)
		return sentence_refuse(ret_message,
				       "%.*s is not a dynamic broker setting; see cluster/settings",
				       (int)MIN(value - 1 - word, 64), word);
	s = override_setting((unsigned)idx);
	cmd->override_mask |= 1ULL << idx;
	cmd->overrides.set &= ~(1ULL << idx);
	cmd->overrides.set |= (uint64_t)(*value != '\0') << idx;
	cmd->overrides.values[idx] = 0;
	return *value ? setting_parse(&s, value, strlen(value), &cmd->overrides.values[idx],
				      ret_message)
		      : 0;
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
	if (b->host.groups &&
	    (access_is_used(host_access(&b->host)) || host_ignores_others(&b->host)))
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
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_broker *each;

	put_overrides(metadata_find_overrides(md, 0), 0, out);
	for (uint32_t i = 0; (each = metadata_broker_at(md, i)); i++)
		put_overrides(&each->overrides, each->node, out);
}

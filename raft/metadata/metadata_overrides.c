/* The dynamic settings of brokers, as part of the metadata. See broker_overrides.h. */
#include "raft/metadata/metadata_state.h"

#include <errno.h>

const struct broker_overrides *metadata_find_overrides(const struct metadata *md, uint32_t node)
{
	const struct metadata_broker *b = metadata_broker(md, node);

	if (!node)
		return &md->overrides;
	return b && b->duty != DUTY_REMOVED ? &b->overrides : NULL;
}

enum login_access metadata_login_access(const struct metadata *md)
{
	return md->upgrade.version < SINCE_PRIVATE_LOGINS
		       ? LOGINS_OPEN
		       : (enum login_access)md->overrides.values[OVERRIDE_LOGINS];
}

static void add_broker(const struct metadata *md, uint32_t node, struct broker_overrides values,
		       bool is_dynamic, struct broker_overrides *safest)
{
	const struct metadata_broker *b = metadata_broker(md, node);

	if (is_dynamic)
		overrides_change(&values, md->overrides.set, &md->overrides);
	if (is_dynamic && b)
		overrides_change(&values, b->overrides.set, &b->overrides);
	overrides_keep_safer(safest, &values);
}

void metadata_shared_settings(const struct metadata *md, uint32_t node,
			      const struct broker_overrides *own, bool is_dynamic,
			      struct broker_overrides *ret)
{
	*ret = (struct broker_overrides){ 0 };
	add_broker(md, node, *own, is_dynamic, ret);
	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++)
		if (b->static_settings.set)
			add_broker(md, b->node, b->static_settings, is_dynamic, ret);
}

/* Elections rely on this value, so it follows from the metadata alone. A broker that has not
 * reported its static settings may want syncing. */
bool metadata_syncs_by_default(const struct metadata *md)
{
	if (metadata_version(md) < SINCE_SYNC_DEFAULT)
		return false;
	if (md->overrides.set >> OVERRIDE_SYNC & 1)
		return md->overrides.values[OVERRIDE_SYNC];
	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++)
		if (b->duty <= DUTY_DRAINS &&
		    (!b->static_settings.set || b->static_settings.values[OVERRIDE_SYNC]))
			return true;
	return !md->is_cluster;
}

int metadata_check_static_settings(const struct metadata *md, const struct metadata_cmd *cmd,
				   char ret_message[SENTENCE_MAX])
{
	const struct metadata_broker *b = metadata_broker(md, cmd->node);

	if (!md->is_cluster || !b || b->duty > DUTY_DRAINS)
		return sentence_fail(ret_message, -ENOENT, "the cluster has no broker %u",
				     cmd->node);
	if (metadata_version(md) < SINCE_METADATA_STATIC_SETTINGS ||
	    !(cmd->overrides.set >> OVERRIDE_SYNC & 1))
		return sentence_refuse(ret_message, "these static settings cannot be stored");
	return 0;
}

/* Earlier releases accepted a value for one broker, and their commands must replay alike. */
static uint64_t shared_mask(const struct metadata *md)
{
	return md->is_cluster && metadata_version(md) >= SINCE_METADATA_STATIC_SETTINGS
		       ? overrides_shared()
		       : 0;
}

/*
 * The broker that accepts a record checks it against its own view of these settings. If a replica
 * had another view, it could for example drop acknowledged records because they have no key.
 */
static bool must_be_uniform(enum topic_setting setting)
{
	return setting == TOPIC_CLEANUP_POLICY || setting == TOPIC_TIMESTAMP_TYPE ||
	       setting == TOPIC_FLUSH_MESSAGES || setting == TOPIC_SYNC;
}

int metadata_check_overrides(const struct metadata *md, const struct metadata_cmd *cmd,
			     char ret_sentence[SENTENCE_MAX])
{
	const struct broker_overrides *current = metadata_find_overrides(md, cmd->node);

	if (!current)
		return sentence_fail(ret_sentence, -ENOENT, "there is no broker %u", cmd->node);
	if (cmd->basis && cmd->basis != overrides_basis(current))
		return sentence_fail(ret_sentence, -EAGAIN, "the broker's settings have changed");
	if (cmd->node && cmd->overrides.set >> OVERRIDE_REMOTE_STORAGE & 1)
		return sentence_refuse(ret_sentence,
				       "remote.storage.enable applies to all brokers");
	for (unsigned i = 0; md->is_cluster && cmd->node && i < OVERRIDE_CNT; i++)
		if (cmd->overrides.set >> i & 1 &&
		    (shared_mask(md) >> i & 1 ||
		     (override_is_topic_default(i) && must_be_uniform(override_topic_setting(i)))))
			return sentence_refuse(ret_sentence,
					       "%s must be the same on all replicas; set it as the "
					       "default of all brokers",
					       override_setting(i).name);
	return 0;
}

void metadata_move_overrides(struct metadata *md, const struct metadata_cmd *cmd)
{
	static const struct broker_overrides none;

	/* A new value of a shared setting replaces those that single brokers had before. */
	for (uint32_t i = 0; !cmd->node && i < md->broker_cnt; i++)
		overrides_change(&md->brokers[i].overrides, cmd->overrides.set & shared_mask(md),
				 &none);
	overrides_change(cmd->node ? &metadata_broker(md, cmd->node)->overrides : &md->overrides,
			 cmd->override_mask, &cmd->overrides);
	if (cmd->override_mask >> OVERRIDE_REMOTE_STORAGE & 1)
		metadata_tier_on_default(md);
}

void metadata_adopt_overrides(struct metadata *md, const uint8_t directory_id[16])
{
	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++) {
		struct broker_overrides shared, own = b->static_settings;

		if (memcmp(b->directory_id, directory_id, 16) != 0)
			continue;
		metadata_shared_settings(md, b->node, &own, true, &shared);
		overrides_change(&md->overrides, b->overrides.set, &b->overrides);
		overrides_change(&own, md->overrides.set, &md->overrides);
		overrides_change(&md->overrides, overrides_differences(&shared, &own), &shared);
	}
}

/* The dynamic settings of brokers, as part of the metadata. See broker_overrides.h. */
#include "metadata/metadata_state.h"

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

	if (!current) {
		sentence_refuse(ret_sentence, "there is no broker %u", cmd->node);
		return -ENOENT;
	}
	if (cmd->basis && cmd->basis != overrides_basis(current)) {
		sentence_refuse(ret_sentence, "the broker's settings have changed");
		return -EAGAIN;
	}
	for (unsigned i = 0; md->is_cluster && cmd->node && i < OVERRIDE_CNT; i++)
		if (cmd->overrides.set >> i & 1 && override_is_topic_default(i) &&
		    must_be_uniform(override_topic_setting(i)))
			return sentence_refuse(ret_sentence,
					       "%s must be the same on all replicas; set it as the "
					       "default of all brokers",
					       override_setting(i).name);
	return 0;
}

void metadata_move_overrides(struct metadata *md, const struct metadata_cmd *cmd)
{
	overrides_change(cmd->node ? &metadata_broker(md, cmd->node)->overrides : &md->overrides,
			 cmd->override_mask, &cmd->overrides);
}

void metadata_adopt_overrides(struct metadata *md, const uint8_t directory_id[16])
{
	for (const struct metadata_broker *b = md->brokers; b < md->brokers + md->broker_cnt; b++)
		if (!memcmp(b->directory_id, directory_id, 16))
			overrides_change(&md->overrides, b->overrides.set, &b->overrides);
}

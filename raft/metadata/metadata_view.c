#include "raft/metadata/metadata_view.h"

#include "raft/metadata/metadata_state.h"

#include <stdio.h>

/* In a cluster, the defaults of these settings follow from the placement, which the view lacks. */
static void keep_replication(const struct metadata *md, struct metadata_topic *t)
{
	t->own.min_insync_replicas = metadata_min_insync(t, 0);
	t->own.replication_factor = metadata_factor(md, t);
	t->own.set[TOPIC_MIN_INSYNC_REPLICAS] = t->own.set[TOPIC_REPLICATION_FACTOR] = true;
}

void metadata_make_view(struct metadata *md)
{
	uint8_t id[16];

	memset(md->access.role_topics, 0, sizeof(md->access.role_topics));
	for (uint32_t i = md->topics.cnt; i-- > 0;) {
		struct metadata_topic *t = metadata_topic(md, md->topics.entries[i]->id);

		if (!t->remote) {
			metadata_count_partitions(md, t, false);
			metadata_unlink_topic(md, t);
			metadata_free_topic(t);
		} else if (t->partitions) {
			keep_replication(md, t);
		}
	}
	for (uint32_t i = md->groups.cnt; i-- > 0;) {
		struct metadata_group *g = metadata_group(md, md->groups.entries[i]->id);

		metadata_count_group(md, g, false);
		catalog_remove(&md->groups, &g->entry);
		metadata_free_group(g);
	}
	if (md->broker_cnt == 1)
		metadata_adopt_overrides(md, md->brokers->directory_id);
	memcpy(id, md->cluster_id, sizeof(id));
	metadata_rescue(md, id, 0);
	metadata_leave_ancestors(md);
}

bool metadata_new_dlq(const struct metadata *md, const uint8_t group_id[16],
		      const struct metadata_cmd *cmd, char name[TOPIC_NAME_MAX + 1],
		      struct acl_object *ret)
{
	const struct metadata_group *g = metadata_find_group_id(md, group_id);
	const struct metadata_topic *t;

	*name = '\0';
	for (unsigned i = 0; i < cmd->group_change_cnt; i++) {
		const struct setting_change *c = &cmd->group_changes[i];

		if (c->setting == GROUP_DLQ && !c->reset && c->text_len)
			snprintf(name, TOPIC_NAME_MAX + 1, "%.*s", (int)c->text_len, c->text);
	}
	if (!*name || !g || (g->own.dlq && !strcmp(g->own.dlq, name)))
		return false;
	t = metadata_find_topic(md, name);
	*ret = t ? *ACL_OBJECT(ACL_TOPIC, t) : *ACL_NEW(ACL_TOPIC, name);
	return true;
}

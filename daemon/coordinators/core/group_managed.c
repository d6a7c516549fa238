/* Managed members, whose sessions and revocations another state machine handles (group.h). */
#include "daemon/coordinators/core/group_impl.h"

void group_manage(struct group *g, uint32_t slot)
{
	struct group_member *m = group_slot(g, slot);

	PRE(m && m->event == GROUP_EVENT_NONE);
	m->is_managed = true;
	m->owner = g;
	m->liveness = GROUP_WAITS;
}

bool group_manages_instance(const struct group *g, const char *instance)
{
	const struct group_member *m = group_find_instance(g, instance);

	return m && m->is_managed;
}

void group_remove(struct group *g, uint32_t slot)
{
	struct group_member *m = group_slot(g, slot);

	PRE(m && (m->is_managed || !m->owner));
	group_member_unlink(g, m);
	group_member_free(g, m);
}

void group_grant(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition)
{
	struct group_topic *t = group_topic_by_id(g, topic_id);
	struct group_member *m = group_slot(g, slot);

	PRE(m && m->is_managed);
	if (!t || partition >= t->part_cnt || t->parts[partition].holder != GROUP_NONE)
		return;
	group_part_take(g, &t->parts[partition], m);
	t->parts[partition].held_gen = 0;
	t->parts[partition].target = slot;
}

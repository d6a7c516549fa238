/* Informs the groups about topics that were created, changed or deleted. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "lib/base/name.h"

void coordinator_on_topic(struct coordinator *c, struct be_topic *t)
{
	if (!strcmp(t->name, OFFSETS_TOPIC)) {
		coord_on_offsets_topic(c);
		return;
	}
	for (uint32_t i = 0; i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];

		/* A purged topic's name may belong to another one. */
		if (topic_is_consumable(t) && !(t->deleted && t->entry) &&
		    group_wants(g->core, t->name)) {
			coord_tell(c, g, t->name, t);
			access_on_topic(c, g, t);
		}
		if (g->queue)
			c->hooks->on_topic(g->queue, t);
		if (topic_is_gone(t))
			coord_update_entries(c, g, t);
		else
			coord_wake_letters(c, g, t);
	}
	if (!topic_is_gone(t))
		coord_retry_rejects(c);
}

void coordinator_on_access(struct coordinator *c, const struct be_topic *t)
{
	bool has_waiter = false;

	for (uint32_t i = 0; i < c->group_cnt; i++) {
		if (!t) {
			access_on_rules(c, c->groups[i]);
			continue;
		}
		access_on_topic(c, c->groups[i], t);
		has_waiter |= c->groups[i]->asked_for_dlq;
		coord_wake_letters(c, c->groups[i], t);
	}
	if (has_waiter)
		coord_retry_rejects(c);
}

/* Informs the groups about topics that were created, changed or deleted. */
#include "daemon/coordinator/coordinator_impl.h"

#include "base/name.h"

#include <errno.h>

const char *coord_nearest_topic(struct coordinator *c, const char *name)
{
	struct be_topic *t = host_topic_next(c->host, "");
	const char *nearest = NULL;

	for (uint32_t n = 0; t && n < NEAREST_TOPICS; n++, t = host_topic_next(c->host, t->name)) {
		const char *const names[] = { nearest ? nearest : t->name, t->name };

		if (!t->internal)
			nearest = name_nearest(name, names, ARRAY_CNT(names));
	}
	return nearest;
}

static int tell(struct coordinator *c, struct coord_group *g, const char *name,
		const struct be_topic *t)
{
	static const uint8_t none[16];
	bool is_there = t && !topic_is_gone(t);
	struct be_why why;
	int r = group_on_topic(g->core, name, is_there ? t->id : none, is_there ? t->part_cnt : 0);

	if (r) {
		coord_explain_excess(name, &why);
		LOG_AT(LOG_WARN, g->be.name, r, "cannot assign the partitions of topic %s", name);
	}
	if (r == -ENOSPC)
		c->host->ops->note(c->host, r, g->be.uid, "groups", why.text);
	if (group_is_unsettled(g->core))
		coord_touch(c, g);
	return r;
}

void coord_tell_topics(struct coordinator *c, struct coord_group *g)
{
	const char *name;

	while (group_topics_due(g->core, &name)) {
		struct be_topic *t;

		/* The same name would be due again. */
		if (name && tell(c, g, name, host_topic_find(c->host, name)) == -ENOMEM)
			return;
		if (name)
			continue;
		for (t = host_topic_next(c->host, ""); t; t = host_topic_next(c->host, t->name)) {
			if (topic_is_consumable(t) && group_wants(g->core, t->name))
				tell(c, g, t->name, t);
		}
	}
}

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
			tell(c, g, t->name, t);
			access_on_topic(c, g, t);
		}
		if (g->queue)
			c->hooks->on_topic(g->queue, t);
		if (t->deleted)
			coord_update_entries(c, g, t);
		else if (!t->entry)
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

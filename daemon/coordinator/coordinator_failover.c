/*
 * Failover of the group coordinator.
 *
 * In a cluster, the leader of __consumer_offsets coordinates all consumer groups. Groups are
 * metadata, so any broker can create, configure and delete them, but only the coordinator serves
 * their members. After a leader change, the new coordinator loads the topic as it does at startup,
 * and the old one expels its members.
 */
#include "daemon/coordinator/coordinator_impl.h"

#include <errno.h>
#include <stdio.h>

int coord_refuse_away(const struct coordinator *c, struct be_why *why)
{
	struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);
	uint32_t node = t ? part_leader(t->parts[0]) : 0;

	if (!c->is_away)
		return 0;
	if (why && node && node != c->host->options->node)
		snprintf(why->text, sizeof(why->text),
			 "broker %u is the group coordinator; use consumer groups on its mount",
			 node);
	else if (why)
		snprintf(why->text, sizeof(why->text),
			 "no group coordinator is available; try again");
	return -EHOSTUNREACH;
}

uint32_t coordinator_node(void *ctx, bool is_asked)
{
	struct coordinator *c = coordinator_of(ctx);
	struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);
	uint32_t node = t ? part_leader(t->parts[0]) : 0;

	if (!t && is_asked)
		coord_make_topic(c);
	if (!c->is_away)
		return c->host->options->node;
	/* Report no coordinator if this broker is about to take over, or the leader is lost. */
	return node == c->host->options->node || c->host->ops->is_lost(c->host, node) ? 0 : node;
}

/* Resets a group to its unused state, because only the coordinator has its members and offsets. */
static void unload_group(struct coordinator *c, struct coord_group *g)
{
	struct group_settings set = *group_settings(g->core);

	letters_forget(c, g, true);
	coord_kept_forget(c, g, -EHOSTUNREACH);
	LIST_FOREACH_SAFE(pos, tmp, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		m->slot = GROUP_NONE;
		m->share_cnt = 0;
		m->counted = NULL;
		m->kept_end = 0;
		m->expelled = true;
		m->fenced = false;
		m->why = "the group coordinator has moved to another broker";
	}
	list_remove(&g->link);
	group_free(g->core);
	g->core = group_new(g->be.name, g->be.id, &set);
	buf_fini(&g->label);
	g->home = NULL;
	g->deadline_ms = g->retry_ms = INT64_MAX;
	coord_wake(c, g);
}

static bool leads(const struct coordinator *c)
{
	struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);

	for (uint32_t i = 0; t && i < t->part_cnt; i++)
		if (!part_is_led(t->parts[i]))
			return false;
	return t;
}

/* Returns a number that increases with every leader election in __consumer_offsets. */
static int64_t sum_epochs(const struct coordinator *c)
{
	struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);
	int64_t sum = 0;

	for (uint32_t i = 0; t && i < t->part_cnt; i++)
		sum += part_epoch(t->parts[i]);
	return sum;
}

static void resign(struct coordinator *c)
{
	/* Set this first, so that the requests woken below are forwarded to the new coordinator. */
	c->is_away = true;
	c->host->ops->on_groups_unloaded(c->host);
	for (uint32_t i = 0; i < c->group_cnt; i++)
		unload_group(c, c->groups[i]);
}

void coordinator_place(struct coordinator *c)
{
	char message[SENTENCE_MAX] = "";
	int64_t now_ms = c->host->mono_us / 1000;
	bool is_away = !leads(c), was_away = c->is_away;
	int64_t epochs = is_away ? 0 : sum_epochs(c);
	struct be_partition *home;
	uint64_t since;
	int r;

	/* If the epochs changed, another broker may have been the coordinator in between. */
	if ((is_away == was_away && epochs == c->epochs) || now_ms < c->place_ms)
		return;
	resign(c);
	c->epochs = epochs;
	if (is_away) {
		c->place_since = 0;
		LOG_AT(LOG_INFO, "groups", 0, "the group coordinator has moved to another broker");
		return;
	}
	/* The commits that the previous coordinator began must be durable before they take effect.
	 */
	home = host_topic_find(c->host, OFFSETS_TOPIC)->parts[0];
	if (!part_sync_copies(home, part_written(home))) {
		c->epochs = 0;
		return;
	}
	if (!c->place_since) {
		c->placing_ms = now_ms;
		c->place_since = parts_since(c->host->parts);
	}
	/* Load as after a crash: the previous coordinator's unreplicated writes may be lost. */
	c->is_away = false;
	since = parts_begin(c->host->parts, c->place_since);
	r = coord_load(c, false, message);
	if (!r)
		r = c->host->ops->on_groups_loaded(c->host, message);
	parts_begin(c->host->parts, since);
	if (!r) {
		c->place_since = 0;
		LOG_AT(LOG_INFO, "groups", 0, "this broker is now the coordinator of %u groups",
		       c->group_cnt);
		return;
	}
	if (r != -EAGAIN)
		LOG_AT(LOG_ERROR, "groups", r, "cannot become the group coordinator: %s", message);
	c->is_away = true;
	c->epochs = 0;
	c->place_ms = now_ms + (r == -EAGAIN ? LATE_RETRY_MS : RETRY_MS);
}

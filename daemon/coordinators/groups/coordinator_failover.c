/*
 * Decides which groups this broker coordinates.
 *
 * A *shard* is a set of groups with one coordinator, the holder of its tenure. At first there is
 * one shard, which needs all partitions of __consumer_offsets. Once the groups are spread, each
 * partition is a shard. Groups are metadata, so any broker can create, configure and delete them,
 * but only the coordinator serves their members. After a leader change, the new coordinator loads
 * the shard as it does at startup, and the members' mounts reopen their files there.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/base/fund.h"

#include <errno.h>
#include <stdio.h>

/* With fewer groups, one coordinator is enough, and commits their transactions faster. */
#define SPREAD_GROUPS_MIN 64U
/* A cluster of this size is meant for more load than one coordinator can carry. */
#define SPREAD_BROKERS_MIN 6U

int coord_refuse_away(const struct coordinator *c, const struct coord_group *g, struct be_why *why)
{
	uint32_t node;

	if (!coord_is_away(c, g))
		return 0;
	if (g->is_quarantined && tenure_is_held(coord_shard(c, g))) {
		if (why)
			quarantine_explain(OF_GROUPS, g->be.name, why->text, sizeof(why->text));
		return -EIO;
	}
	node = coordinator_node_of(c, &g->be);
	if (why && node)
		snprintf(why->text, sizeof(why->text),
			 "broker %u is the group coordinator; use consumer groups on its mount",
			 node);
	else if (why)
		snprintf(why->text, sizeof(why->text),
			 "no group coordinator is available; try again");
	return -EHOSTUNREACH;
}

uint32_t be_group_node(struct host *host, uint32_t shard, bool is_asked)
{
	struct coordinator *c = host->groups;

	PRE(shard < c->shard_cnt);
	if (is_asked && !host_topic_find(c->host, OFFSETS_TOPIC))
		coord_make_topic(c);
	return coord_shard_node(c, shard);
}

uint32_t be_group_shard_cnt(struct host *host)
{
	return host->groups->shard_cnt;
}

uint32_t coordinator_shard_cnt(const struct coordinator *c)
{
	return c ? c->shard_cnt : 1;
}

const struct tenure *coordinator_tenure(struct host *host, uint32_t shard)
{
	PRE(shard < host->groups->shard_cnt);
	return &host->groups->shards[shard];
}

int64_t coordinator_pause(struct coordinator *c)
{
	PRE(c->shard_cnt == 1 && tenure_is_held(c->shards));
	c->first_term = c->shards->term + 1;
	tenure_resign(c->shards);
	return c->first_term - 1;
}

void coordinator_resume(struct coordinator *c)
{
	c->first_term = 0;
}

bool coordinator_can_spread(struct host *host)
{
	const struct be_topic *t = host_topic_find(host, OFFSETS_TOPIC);
	int64_t cnt = t ? t->part_cnt : host->options->config.offsets_partitions;

	return cnt > 1 && cnt <= GROUP_SHARDS_MAX;
}

bool coordinator_wants_spread(const struct coordinator *c)
{
	const struct metadata *md = host_metadata(c->host);

	return (c->group_cnt >= SPREAD_GROUPS_MIN || metadata_balance(md)->wants_shards ||
		metadata_keeper_cnt(md) >= SPREAD_BROKERS_MIN) &&
	       coordinator_can_spread(c->host);
}

/* Resets a group to its unused state, because only the coordinator has its members and offsets. */
static void unload_group(struct coordinator *c, struct coord_group *g)
{
	struct group_settings set = *group_settings(g->core);

	if (g->queue)
		c->hooks->on_unloaded(g->queue);
	coord_forget_holds(c, g, false);
	letters_forget(c, g, true);
	redrive_forget(g, -EHOSTUNREACH);
	LIST_FOREACH_SAFE(pos, tmp, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		m->slot = GROUP_NONE;
		m->share_cnt = 0;
		m->counted = NULL;
		m->kept_end = 0;
		m->expelled = true;
		m->fenced = false;
		m->why = "the group coordinator has moved to another broker";
		c->host->mount->on_coordinator_lost(c->host, m->owner);
	}
	list_remove(&g->link);
	coord_roster_wake(g);
	coord_roster_fini(g);
	coord_watch_free(g);
	group_free(g->core);
	g->core = group_new(g->be.name, g->be.id, &set);
	coord_roster_init(c, g);
	buf_fini(&g->label);
	coord_charge(c, g);
	g->home = NULL;
	timer_cancel(&g->deadline);
	timer_cancel(&g->retry);
	coord_wake(c, g);
}

static void unload(struct tenure *shard)
{
	struct coordinator *c = shard->host->groups;

	c->host->ops->on_groups_unloaded(c->host, shard->first);
	for (uint32_t i = 0; i < c->group_cnt; i++)
		if (coord_shard(c, c->groups[i]) == shard)
			unload_group(c, c->groups[i]);
}

static int load(struct tenure *shard, char *message)
{
	struct coordinator *c = shard->host->groups;

	if (shard->term < c->first_term)
		return -EAGAIN;
	c->placing_ms = shard->began_ms;
	return coord_load(c, shard, c->is_clean, message);
}

static int take_over(struct tenure *shard, char *message)
{
	struct coordinator *c = shard->host->groups;
	int r = c->host->ops->on_groups_loaded(c->host, shard->first, message);
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < c->group_cnt; i++)
		cnt += coord_shard(c, c->groups[i]) == shard;
	if (!r)
		LOG_AT(LOG_INFO, "groups", 0, "this broker is now the coordinator of %u groups",
		       cnt);
	return r;
}

void coord_set_shards(struct coordinator *c, uint32_t cnt)
{
	static const struct tenure_ops ops = { .topic = OFFSETS_TOPIC,
					       .object = "groups",
					       .role = "group coordinator",
					       .load = load,
					       .take_over = take_over,
					       .unload = unload };

	c->shards = fund_realloc(c->shards, cnt, sizeof(*c->shards));
	c->shard_cnt = cnt;
	c->first_term = 0;
	for (uint32_t i = 0; i < cnt; i++) {
		tenure_init(&c->shards[i], c->host, &ops, i, cnt);
		/* The previous coordinator's commits must be durable before they take effect. */
		c->shards[i].syncs_first = true;
	}
}

void coordinator_place(struct coordinator *c)
{
	const struct be_topic *t = host_topic_find(c->host, OFFSETS_TOPIC);

	/* The switch needs a coordinator, even if the cluster has only resumable producers. */
	if (!t && c->host->fs && c->host->ops->controller(c->host) == c->host->options->node &&
	    (metadata_balance(host_metadata(c->host))->wants_shards ||
	     host_topic_find(c->host, "__transaction_state")) &&
	    coordinator_wants_spread(c))
		coord_make_topic(c);
	if (t && c->shard_cnt < t->part_cnt && metadata_is_spread(host_metadata(c->host))) {
		tenure_resign(&c->shards[0]);
		coord_set_shards(c, t->part_cnt);
	}
	for (uint32_t i = 0; i < c->shard_cnt; i++)
		tenure_step(&c->shards[i]);
}

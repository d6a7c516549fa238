/* Gives the requests of Kafka clients access to groups. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "shared/callers/caller.h"

#include <errno.h>

int64_t coordinator_term(const struct coordinator *c, uint32_t shard)
{
	return tenure_is_held(&c->shards[shard]) ? c->shards[shard].load_cnt : -1;
}

struct be_group *coordinator_find(struct coordinator *c, const char *name)
{
	struct coord_group *g = coord_find(c, name);

	return g ? &g->be : NULL;
}

struct be_group *coordinator_group_at(struct coordinator *c, uint32_t idx)
{
	return idx < c->group_cnt && !c->groups[idx]->be.key ? &c->groups[idx]->be : NULL;
}

/* ---- Changes of the metadata ---- */

struct actor {
	struct caller known; /* the permission checks find the user's groups through this */
	struct be_caller caller;
	struct be_why why;
};

static int actor_init(struct actor *a, const struct identity *who)
{
	*a = (struct actor){ .caller = { .uid = who->uid, .gid = who->gid } };
	if (identity_copy(who, &a->known.who))
		return -ENOMEM;
	caller_register(&a->known);
	a->caller.pid = a->known.tid;
	return 0;
}

int coordinator_create_as(struct coordinator *c, const struct identity *who, const char *name,
			  uint16_t umask, struct completion *token)
{
	struct actor a;
	int r = actor_init(&a, who);

	if (!r)
		r = be_group_create(c->host, name, &a.caller, 0777U & ~(uint32_t)umask, token,
				    &a.why);
	/* The group APIs of Kafka have no message for a limit. */
	if (r == -EDQUOT || r == -ENOSPC)
		c->host->ops->note(c->host, r, who->uid, "groups", a.why.text);
	caller_fini(&a.known);
	return r;
}

int coordinator_configure_as(struct coordinator *c, const struct identity *who, struct be_group *g,
			     struct word lines, struct completion *token)
{
	struct actor a;
	int r = actor_init(&a, who);

	if (!r)
		r = be_group_config(c->host, g, &a.caller, lines.text, lines.len, token, &a.why);
	caller_fini(&a.known);
	return r;
}

int coordinator_delete_as(struct coordinator *c, const struct identity *who, struct be_group *g,
			  struct completion *token)
{
	struct actor a;
	int r = actor_init(&a, who);

	if (!r)
		r = be_group_delete(c->host, g, &a.caller, token, &a.why);
	caller_fini(&a.known);
	return r;
}

/* ---- Rosters ---- */

int coordinator_settle(struct coordinator *c, struct be_group *g)
{
	return coord_settle(c, coord_group_of(g));
}

struct roster *coordinator_roster(struct be_group *g)
{
	return &coord_group_of(g)->kafka.roster;
}

bool coordinator_label(struct be_group *g, struct group_label *ret)
{
	return coord_label(coord_group_of(g), ret);
}

void coordinator_await_roster(struct be_group *g, struct roster_waiter *w)
{
	list_put(&coord_group_of(g)->kafka.waiters, &w->link);
}

/* Without the sync, a power loss could give two different assignments the same epoch. */
int coordinator_confirm(struct coordinator *c, struct be_group *bg, bool has_offsets,
			struct completion *token, struct roster_receipt *ret)
{
	struct coord_group *g = coord_group_of(bg);
	bool is_synced = g->kafka.synced == g->kafka.version;
	struct be_partition *home;
	int r;

	if (is_synced && !has_offsets)
		return 0;
	r = coord_home(c, g, &home);
	if (r)
		return r;
	*ret = (struct roster_receipt){ .version = g->kafka.version, .end = part_written(home) };
	memcpy(ret->group_id, bg->id, 16);
	r = is_synced ? coord_keep(c, g, token) : part_wait(home, PART_STABLE, token);
	return r || coordinator_redeem(c, ret) ? r : -EHOSTUNREACH;
}

bool coordinator_redeem(struct coordinator *c, const struct roster_receipt *receipt)
{
	struct be_group *bg = coordinator_group_by_id(c, receipt->group_id);
	struct coord_group *g = bg ? coord_group_of(bg) : NULL;

	if (!g || !g->home || !part_is_durable(g->home, PART_COMMITTED, receipt->end))
		return false;
	g->kafka.synced = MAX(g->kafka.synced, receipt->version);
	return true;
}

/* ---- Offsets ---- */

int coordinator_prepare_offsets(struct read_ctx *rc, struct coordinator *c, struct be_group *g)
{
	return coord_wait_held(rc, c, coord_group_of(g))
		       ?: coord_know_ends(rc, c, coord_group_of(g));
}

void coordinator_visit_pending(struct coordinator *c, struct be_group *g,
			       void (*visit)(void *ctx, struct be_topic *t, uint32_t partition),
			       void *ctx)
{
	coord_visit_pending(c, coord_group_of(g), visit, ctx);
}

void coordinator_count_fenced(struct coordinator *c)
{
	c->fenced++;
}

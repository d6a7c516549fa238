/*
 * Drives a group's roster (daemon/coordinators/core/kafka/roster.h), and keeps it in
 * __consumer_offsets.
 *
 *   key  u8 version (1), u8 type (15), 16 group id
 *
 * Older releases skip a record of this type, so it needs no switch and allows a downgrade.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>

static uint32_t find_topic(void *host, const char *name, uint8_t ret_id[16])
{
	const struct be_topic *t = host_topic_find(host, name);

	if (!t || !topic_is_consumable(t))
		return 0;
	memcpy(ret_id, t->id, 16);
	return t->part_cnt;
}

void coord_roster_init(struct coordinator *c, struct coord_group *g)
{
	g->kafka = (struct coord_roster){ 0 };
	roster_init(&g->kafka.roster, g->core, find_topic, c->host);
	list_init(&g->kafka.waiters);
}

void coord_roster_wake(struct coord_group *g)
{
	g->kafka.roster.has_results = false;
	while (!list_is_empty(&g->kafka.waiters)) {
		struct list *link = g->kafka.waiters.next;

		list_remove(link);
		complete(LIST_ENTRY(link, struct roster_waiter, link)->token, 0, NULL);
	}
}

void coord_roster_fini(struct coord_group *g)
{
	while (!list_is_empty(&g->kafka.waiters))
		list_remove(g->kafka.waiters.next);
	roster_fini(&g->kafka.roster);
	buf_fini(&g->kafka.loaded);
}

/* ---- Records ---- */

int coord_roster_read(struct coord_group *g, const struct record *rec, bool is_lost)
{
	buf_reset(&g->kafka.loaded);
	g->kafka.version = rec->value_len != RECORD_NULL;
	if (g->kafka.version && !is_lost)
		buf_put(&g->kafka.loaded, rec->value, rec->value_len);
	return buf_err(&g->kafka.loaded);
}

int coord_roster_load(struct coordinator *c, struct coord_group *g)
{
	int r = roster_load(&g->kafka.roster, word_of_buf(&g->kafka.loaded),
			    c->host->mono_us / 1000);

	buf_fini(&g->kafka.loaded);
	g->kafka.memory = roster_memory(&g->kafka.roster);
	return r;
}

/* ---- Settling ---- */

static bool may_read(const struct coordinator *c, const struct coord_group *g,
		     const struct roster_member *m, const struct be_topic *t)
{
	struct be_why why;

	return host_allows(c->host, &m->who, ACL_OBJECT(ACL_GROUP, &g->be), ACL_READ, 0) &&
	       !coord_check_topic(c, &m->who, t, &why);
}

/* Adds the topic to the group's lag. With `latest`, this also fixes where the group starts, which
 * a classic consumer decides itself. */
static void begin_topic(struct coordinator *c, struct coord_group *g, const struct roster_member *m,
			struct be_topic *t)
{
	int r;

	if (!t || coord_is_begun(g, t) || !may_read(c, g, m, t) ||
	    (m->protocol == ROSTER_CLASSIC && group_settings(g->core)->reset == GROUP_LATEST))
		return;
	r = coord_begin_topic(c, g, t);
	if (r && r != -EAGAIN)
		LOG_AT(LOG_WARN, g->be.name, r, "cannot commit the initial offsets of %s", t->name);
}

static void begin_topics(struct coordinator *c, struct coord_group *g)
{
	ROSTER_FOREACH(m, &g->kafka.roster) {
		struct word topics = m->text[MEMBER_TOPICS];
		const uint8_t *last_id = NULL;

		for (const char *name; g->be.is_queue && (name = topics_next(&topics));)
			begin_topic(c, g, m, host_topic_find(c->host, name));
		SHARES_FOREACH(s, &m->shares) {
			if (!s->revoked && (!last_id || memcmp(last_id, s->topic_id, 16) != 0))
				begin_topic(c, g, m, host_topic_by_id(c->host, s->topic_id));
			last_id = s->topic_id;
		}
	}
}

static void check_access(struct coordinator *c, struct coord_group *g, struct roster_member *m,
			 uint32_t slot, const struct be_topic *t)
{
	/* The members of a queue are assigned nothing. */
	bool is_allowed = !g->be.is_queue && may_read(c, g, m, t);

	group_on_access(g->core, slot, t->name, is_allowed);
	if (!is_allowed)
		SHARES_FOREACH(s, &m->shares)
			m->is_denied |= !s->revoked && !memcmp(s->topic_id, t->id, 16);
}

void coord_roster_check_access(struct coordinator *c, struct coord_group *g)
{
	struct roster *r = &g->kafka.roster;

	if (!r->needs_access)
		return;
	r->needs_access = false;
	ROSTER_FOREACH(m, r) {
		uint32_t slot = roster_slot(r, m);
		const char *name;

		for (uint32_t i = 0; (name = group_topic_at(g->core, slot, i)); i++) {
			const struct be_topic *t = host_topic_find(c->host, name);

			if (t)
				check_access(c, g, m, slot, t);
		}
	}
}

int coord_roster_store(struct coordinator *c, struct coord_group *g)
{
	struct roster *roster = &g->kafka.roster;
	int r;

	/* A classic rebalance is stored only when it ends. */
	if (roster->is_unwritten || roster->state == GROUP_PREPARING)
		g->kafka.memory = roster_memory(roster);
	if (!roster->is_unwritten)
		return 0;
	PRE(!group_is_unsettled(g->core) && !group_is_unwritten(g->core));
	buf_reset(&c->scratch);
	roster_encode(roster, &c->scratch);
	r = buf_err(&c->scratch) ?: coord_write_roster(c, g, &c->scratch);
	if (r)
		return r;
	roster->is_unwritten = false;
	g->kafka.version++;
	begin_topics(c, g);
	return 0;
}

void coord_roster_tick(struct coord_group *g, int64_t now_ms)
{
	uint32_t cnt = roster_tick(&g->kafka.roster, now_ms);

	if (cnt)
		LOG_AT(LOG_INFO, g->be.name, 0,
		       "removed %u Kafka members after their session or rebalance timeout", cnt);
}

/*
 * Delays a group's responses until its state is replicated.
 *
 * After a failover, the new coordinator has only the replicated part of __consumer_offsets. A
 * response that exposes or confirms a group's state therefore waits until all in-sync replicas have
 * the records written for the group so far.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>

int coord_keep(struct coordinator *c, struct coord_group *g, struct completion *token)
{
	int64_t end = g->home ? part_written(g->home) : 0;

	if (!g->home)
		return 0;
	/* The log may have been truncated while another broker was the coordinator. */
	g->sync_end = MIN(g->sync_end, end);
	if (g->sync_end && part_is_durable(g->home, PART_STABLE, g->sync_end))
		g->sync_end = 0;
	return part_await(g->home, g->sync_end ? PART_STABLE : PART_COMMITTED, end, token);
}

/* The read runs again whatever the outcome, and then waits again if it must. */
static void on_read_kept(struct completion *token, int err, const struct be_why *why)
{
	struct be_member *m = CONTAINER_OF(token, struct be_member, kept);

	m->kept.done = NULL;
	m->g->c->host->mount->on_member(m->g->c->host, m->owner);
}

int coord_keep_read(struct coordinator *c, struct be_member *m, bool has_written)
{
	struct be_partition *home = m->g->home;
	int r;

	if (!home)
		return 0;
	if (has_written)
		m->kept_end = part_written(home);
	coord_kept_forget_member(c, m);
	r = part_await(home, PART_COMMITTED, m->kept_end, &m->kept);
	if (r == -EINPROGRESS)
		m->kept.done = on_read_kept;
	/* A deposed coordinator wakes the member when it unloads the group, later in this round. */
	return r == -EHOSTUNREACH ? -EINPROGRESS : r;
}

void coord_kept_forget_member(struct coordinator *c, struct be_member *m)
{
	if (m->kept.done)
		parts_cancel_await(c->host->parts, &m->kept);
	m->kept.done = NULL;
}

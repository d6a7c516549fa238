/*
 * Delays a group's responses until its state is replicated.
 *
 * After a failover, the new coordinator has only the replicated part of __consumer_offsets. A
 * response that exposes or confirms a group's state therefore waits until all in-sync replicas have
 * the records written for the group so far. This file tracks the waiting requests.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>
#include <stdlib.h>

struct ack_wait {
	struct list link; /* in coordinator.kept */
	struct coord_group *g;
	int64_t end;		  /* end of the group's offsets partition when the wait began */
	int64_t sync_end;	  /* the part of it that must also be synced */
	struct completion *token; /* the waiting change; NULL for a read */
	struct be_member *m;	  /* the member whose read is waiting */
	int64_t since_ms;	  /* monotonic time */
};

static int wait_for(struct coordinator *c, struct coord_group *g, int64_t end,
		    struct completion *token, struct be_member *m)
{
	struct ack_wait *w = malloc(sizeof(*w));

	if (!w)
		return -ENOMEM;
	*w = (struct ack_wait){
		.g = g, .end = end, .token = token, .m = m, .since_ms = c->host->mono_us / 1000
	};
	w->sync_end = m ? 0 : g->sync_end;
	list_init(&w->link);
	list_put(&c->kept, &w->link);
	return -EINPROGRESS;
}

static bool is_synced(struct be_partition *home, int64_t end)
{
	if (!end)
		return true;
	return home->replica ? part_sync_copies(home, end) : home->log->synced.next_offset >= end;
}

int coord_keep(struct coordinator *c, struct coord_group *g, struct completion *token)
{
	int64_t end = g->home ? part_written(g->home) : 0;

	/* The log may have been truncated while another broker was the coordinator. */
	g->sync_end = MIN(g->sync_end, end);
	if (g->home && !is_synced(g->home, g->sync_end))
		return g->home->replica ? wait_for(c, g, end, token, NULL)
					: part_wait_internal(g->home, PART_STABLE, token);
	g->sync_end = 0;
	return !g->home || part_is_copied(g->home, end) ? 0 : wait_for(c, g, end, token, NULL);
}

int coord_keep_read(struct coordinator *c, struct be_member *m, bool has_written)
{
	struct be_partition *home = m->g->home;

	if (!home)
		return 0;
	if (has_written)
		m->kept_end = part_written(home);
	return part_is_copied(home, m->kept_end) ? 0 : wait_for(c, m->g, m->kept_end, 0, m);
}

static void end(struct coordinator *c, struct ack_wait *w, int err)
{
	static const struct be_why why = {
		.text = "the replicas did not acknowledge the write within request.timeout.ms; it "
			"may or may not take effect"
	};
	struct ack_wait ended = *w;

	/* A commit is confirmed only if the next coordinator would find it. */
	PRE(err || part_is_copied(w->g->home, w->end));
	list_remove(&w->link);
	free(w);
	if (ended.m)
		fs_on_member(c->host->fs, ended.m->owner);
	else
		complete(ended.token, err, err == -ETIMEDOUT ? &why : NULL);
}

void coordinator_tell_kept(struct coordinator *c)
{
	int64_t expired_ms = c->host->mono_us / 1000 - c->host->options->config.request_timeout_ms;

	LIST_FOREACH_SAFE(pos, tmp, &c->kept) {
		struct ack_wait *w = LIST_ENTRY(pos, struct ack_wait, link);

		if (part_is_copied(w->g->home, w->end) && is_synced(w->g->home, w->sync_end))
			end(c, w, 0);
		else if (w->token && w->since_ms <= expired_ms)
			end(c, w, -ETIMEDOUT);
	}
}

void coord_kept_forget(struct coordinator *c, const struct coord_group *g, int err)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->kept) {
		struct ack_wait *w = LIST_ENTRY(pos, struct ack_wait, link);

		if (w->g == g)
			end(c, w, err);
	}
}

void coord_kept_free(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->kept) {
		list_remove(pos);
		free(LIST_ENTRY(pos, struct ack_wait, link));
	}
}

void coord_kept_forget_member(struct coordinator *c, const struct be_member *m)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->kept) {
		struct ack_wait *w = LIST_ENTRY(pos, struct ack_wait, link);

		if (w->m != m)
			continue;
		list_remove(&w->link);
		free(w);
	}
}

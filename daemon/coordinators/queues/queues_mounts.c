/*
 * Keeps the leases of streams alive while their mounts reconnect.
 *
 * These leases are not stored. Instead, each mount has the claims of its streams, and the queue's
 * head lists the mounts that have streams. A new coordinator delivers nothing until each of these
 * mounts has reported that it has reopened its streams, or is dead. If only the session of one
 * mount ends, as in a reload, its leases wait for the same report.
 *
 * A mount counts as dead once the cluster has not listed it for broker.session.timeout.ms. That is
 * safe even if it is wrong, because a claim that arrives later is refused.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/assert.h"
#include "lib/base/fund.h"

#include <stdlib.h>

static struct coord_mount *mount_find(const struct coord_queue *q, uint32_t node)
{
	LIST_FOREACH(pos, &q->mounts)
		if (LIST_ENTRY(pos, struct coord_mount, link)->node == node)
			return LIST_ENTRY(pos, struct coord_mount, link);
	return NULL;
}

static void change_head(struct coord_queue *q)
{
	if (!q->is_loaded)
		return;
	q->is_head_changed = true;
	queue_touch(q);
}

struct coord_mount *mount_get(struct coord_queue *q, uint32_t node)
{
	struct coord_mount *m = mount_find(q, node);

	if (m)
		return m;
	m = fund_calloc(1, sizeof(*m));
	m->node = node;
	queue_holder_init(&m->detached);
	list_put(&q->mounts, &m->link);
	change_head(q);
	return m;
}

void mount_put(struct coord_queue *q, struct coord_mount *m)
{
	if (m->stream_cnt || m->is_awaited)
		return;
	/* The next coordinator does not ask this mount for its leases. */
	ASSERT(!m->detached.cnt && !m->may_restore);
	list_remove(&m->link);
	free(m);
	change_head(q);
}

void mount_await(struct coord_queue *q, struct coord_mount *m)
{
	struct coord_queues *all = q->c->queues;

	m->is_awaited = true;
	m->seen_ms = queue_now(q->c).mono_ms;
	list_set(&all->calling, &q->of_calling, true);
	timer_arm_by(&q->c->host->timers, &all->calling_timer, 0);
}

void queue_end_restore(struct coord_queue *q)
{
	q->is_restoring = false;
	LIST_FOREACH_ENTRY(struct coord_feed, f, &q->feeds, link) {
		for (uint32_t i = 0; i < f->part_cnt; i++)
			qpart_wake_up(f->parts[i]);
	}
}

/* The leases that the mount has not reclaimed by now have ended. */
static void stop_waiting(struct coord_queue *q, struct coord_mount *m)
{
	bool awaits_any = false, may_restore = false;

	holder_release(q->c, &m->detached, -1);
	m->is_awaited = m->may_restore = false;
	mount_put(q, m);
	LIST_FOREACH(pos, &q->mounts) {
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed mount is unlinked.
		awaits_any |= LIST_ENTRY(pos, struct coord_mount, link)->is_awaited;
		may_restore |= LIST_ENTRY(pos, struct coord_mount, link)->may_restore;
	}
	list_set(&q->c->queues->calling, &q->of_calling, awaits_any);
	if (q->is_restoring && !may_restore)
		queue_end_restore(q);
	timer_arm_by(&q->c->host->timers, &q->c->retry, 0);
}

void be_queue_on_reclaimed(struct host *host, uint32_t node, uint32_t shard)
{
	struct coordinator *c = host->groups;

	LIST_FOREACH_SAFE(pos, tmp, &c->queues->calling) {
		struct coord_queue *q = LIST_ENTRY(pos, struct coord_queue, of_calling);
		struct coord_mount *m = mount_find(q, node);

		if (m && m->is_awaited && q->g->be.hash % c->shard_cnt == shard)
			stop_waiting(q, m);
	}
}

static void call_mounts(struct coord_queue *q, struct buf *sent)
{
	struct host *host = q->c->host;
	int64_t mono_ms = queue_now(q->c).mono_ms;

	LIST_FOREACH_SAFE(pos, tmp, &q->mounts) {
		struct coord_mount *m = LIST_ENTRY(pos, struct coord_mount, link);

		if (!m->is_awaited)
			continue;
		if (coord_call_mount(q->c, q->g, m->node, sent)) {
			m->seen_ms = mono_ms;
		} else if (mono_ms - m->seen_ms >= host->options->config.session_timeout_ms) {
			LOG_AT(LOG_INFO, q->g->be.name, 0,
			       "the mount of node %u has not returned, so its leases end", m->node);
			stop_waiting(q, m);
		}
	}
}

void mounts_call(struct timer *t)
{
	struct coord_queues *all = CONTAINER_OF(t, struct coord_queues, calling_timer);
	struct coordinator *c = all->c;
	struct buf sent = { 0 };

	if (c->host->fs)
		LIST_FOREACH_SAFE(pos, tmp, &all->calling)
			call_mounts(LIST_ENTRY(pos, struct coord_queue, of_calling), &sent);
	buf_fini(&sent);
	if (!list_is_empty(&all->calling))
		timer_arm(&c->host->timers, t, queue_now(c).mono_ms + ROLL_CALL_MS);
}

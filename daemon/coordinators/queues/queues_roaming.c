/*
 * The leases of a roaming stream (lib/protocol/roaming.h).
 *
 * No mount can reclaim them, because the client may be disconnected, and the client's own claims
 * cannot be trusted. So they are stored like those of `receive`, under a name that is derived from
 * the user and the file's key. While the stream has no file, the holder of that name has them, and
 * they expire after the group's session.timeout.ms. The next file takes back those that are left.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/clock.h"
#include "lib/base/hash.h"

#include <endian.h>
#include <stdio.h>

static void start_grace(const struct coord_queue *q, struct queue_holder *h)
{
	h->end_ms =
		clock_add(queue_now(q->c).mono_ms, group_settings(q->g->core)->session_timeout_ms);
}

void roaming_on_load(const struct coord_queue *q, struct queue_holder *h)
{
	if (*h->name == ROAMING_PREFIX)
		start_grace(q, h);
}

void roaming_hold(struct be_worker *w)
{
	struct queue_holder *h;

	if (!w->leases.cnt)
		return;
	h = holder_find(w->queue, w->roaming_name, true);
	holder_store(h);
	start_grace(w->queue, h);
	LIST_FOREACH_SAFE(pos, tmp, &w->leases.leases) {
		struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, of_holder);

		queue_hand_over(e, h, &e->lease);
		qpart_changed(qpart_of_entry(e));
	}
}

void roaming_begin(struct be_worker *w, const struct be_caller *c)
{
	/* The group has fenced every earlier file, and rejects a stale one before it gets here. */
	PRE(!w->member->fenced);
	/* The name is listed in `state`, so it does not show the key. */
	snprintf(w->roaming_name, sizeof(w->roaming_name), "%c%u-%016llx", ROAMING_PREFIX, c->uid,
		 (unsigned long long)hash_xxh3(&(uint64_t){ htole64(c->key) }, sizeof(c->key)));
	w->leases.name = w->roaming_name;
	w->last_tgid = c->reader ?: w->last_tgid;
	LIST_FOREACH_ENTRY(struct be_worker, old, &w->queue->workers, link) {
		if (old == w || strcmp(old->roaming_name, w->roaming_name) != 0)
			continue;
		worker_undo_take(old);
		roaming_hold(old);
		/* The notice also fails a take that waits for its confirmation. */
		worker_detach(old, -ESTALE, "the stream was reopened");
	}
}

static void take_claimed(struct be_worker *w, const struct queue_holder *held, struct cursor *cur)
{
	struct queue_claim claim;
	uint32_t partition;

	while (cur_left(cur) && !queue_claim_decode(cur, &partition, &claim) &&
	       partition < w->feed->part_cnt) {
		struct coord_part *part = w->feed->parts[partition];
		struct queue_entry *e = queue_find(&part->q, claim.item.off);

		if (!e || e->holder != held || e->lease.token != claim.lease.token)
			continue;
		claim.lease.pid = w->last_tgid;
		claim.lease.node = w->node;
		queue_hand_over(e, &w->leases, &claim.lease);
		qpart_changed(part);
	}
}

void be_queue_take_back(struct be_worker *w, const void *data, size_t len)
{
	struct queue_holder *held = holder_find(w->queue, w->roaming_name, false);
	struct cursor cur;
	int32_t ignored;

	PRE(*w->roaming_name);
	if (!held)
		return;
	cur_init(&cur, data, len);
	if (worker_open_claims(w, &cur, &ignored) > 0)
		take_claimed(w, held, &cur);
	holder_return(held, 0, UINT64_MAX);
}

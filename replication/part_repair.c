/*
 * Repairs corruption that scrubbing or a reader has found in the local replica. Each corrupt range
 * is requested from the other replicas in turn, until one of them supplies it.
 */
#include "replication/part_replica.h"

#include "base/log.h"
#include "store/copy.h"

#include <errno.h>

/* A replica that has not responded after this long lacks the data or is down. */
#define RETRY_MS 1000
/* Maximum size of the batches in one response, unless a single batch is larger. */
#define RESPONSE_BYTES (128U * KIB)

/* The next live replica on another broker, or 0. */
static uint32_t next_node(struct part_replica *pr)
{
	const struct replica_set *set = &pr->r.set;

	for (unsigned i = 0; i < set->cnt; i++) {
		const struct replica_member *m = &set->v[pr->mend_turn++ % set->cnt];

		if (m->node != pr->r.self && m->is_live)
			return m->node;
	}
	return 0;
}

bool part_mend_is_due(const struct part_replica *pr)
{
	const struct plog *log = pr->part->log;

	return log->lack_cnt || log->has_broken || log->met_base >= 0;
}

void part_mend_step(struct part_replica *pr)
{
	struct parts *all = pr->part->topic->all;
	struct plog *log = pr->part->log;
	int64_t offset;
	uint32_t node;

	if (!part_mend_is_due(pr) || all->mono_ms - pr->mend_ms < RETRY_MS)
		return;
	node = next_node(pr);
	offset = node ? store_lacks(all->store, log) : -1;
	if (offset < 0)
		return;
	pr->mend_ms = all->mono_ms;
	/* No replica has matching data, so the range stays corrupt. */
	if (log->lack_cnt && pr->mend_tries++ > 2 * pr->r.set.cnt) {
		pr->mend_tries = 0;
		log->lack_cnt--;
		return;
	}
	all->events.lack(all->events.ctx, pr->part, node, offset);
}

void part_on_lack(struct be_partition *p, uint32_t node, int64_t offset)
{
	struct parts *all = p->topic->all;
	struct buf b;
	int64_t next;
	bool was;
	int r;

	if (!p->replica || !p->log || offset >= p->replica->seen)
		return;
	buf_init(&b);
	/* Blocking is acceptable, because repair requests are small and rare. */
	was = part_may_block(all, true);
	r = store_export(all->store, p->log, offset, RESPONSE_BYTES, &b, &next);
	part_may_block(all, was);
	if (!r)
		all->events.mend(all->events.ctx, p, node, b.data, b.len);
	buf_fini(&b);
}

void part_on_mend(struct be_partition *p, uint32_t node, const void *batches, size_t len)
{
	struct parts *all = p->topic->all;
	struct plog *log = p->log;
	int64_t offset;
	bool was, is_value;
	int r;

	offset = p->replica && log ? store_lacks(all->store, log) : -1;
	if (offset < 0)
		return;
	is_value = log->lack_cnt > 0;
	was = part_may_block(all, true);
	r = store_mend(all->store, log, offset, batches, len);
	part_may_block(all, was);
	if (r)
		return;
	if (is_value)
		LOG_AT(LOG_INFO, log->dir, 0, "repaired corruption at offset %lld from broker %u",
		       (long long)offset, node);
	p->replica->mend_tries = 0;
	p->replica->mend_ms = INT64_MIN / 2;
	part_mend_step(p->replica);
}

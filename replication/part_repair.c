/*
 * Damage that scrubbing has found in this copy, or whoever reads it, is mended from another one:
 * what does not hold is asked for, piece by piece, from each of the others in turn until one has
 * it.
 */
#include "replication/part_replica.h"

#include "base/log.h"
#include "store/copy.h"

#include <errno.h>

/* Who has not answered after so long has none, or is gone. */
#define ASK_NEXT_MS 1000
/* Bytes of batches in one answer, but for a single larger one. */
#define ANSWER_BYTES (128U * KIB)

/* The next of the others that is alive; 0: there is none. */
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

void part_mend_step(struct part_replica *pr)
{
	struct parts *all = pr->part->topic->all;
	struct plog *log = pr->part->log;
	int64_t offset;
	uint32_t node;

	if ((!log->lack_cnt && !log->has_broken && log->met_base < 0) ||
	    all->mono_ms - pr->mend_ms < ASK_NEXT_MS)
		return;
	node = next_node(pr);
	offset = node ? store_lacks(all->store, log) : -1;
	if (offset < 0)
		return;
	pr->mend_ms = all->mono_ms;
	/* Nobody has it as it was here: it stays damaged. */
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
	/* It is little, and seldom. */
	was = part_may_block(all, true);
	r = store_export(all->store, p->log, offset, ANSWER_BYTES, &b, &next);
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

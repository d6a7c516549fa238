/* Tells links when the commits of a shard are finished. */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "replication/append/part_import.h"

#include <errno.h>

static bool is_affected(const struct be_partition *p)
{
	return p && p->topic->is_mirror && !p->topic->deleted;
}

static bool has_stage(const struct list *stages)
{
	LIST_FOREACH_ENTRY(const struct txn_stage, st, stages, link) {
		for (uint32_t i = 0; i < st->lane_cnt; i++)
			if (is_affected(st->lanes[i]->part))
				return true;
	}
	return false;
}

bool transactions_are_drained(struct transactions *all, uint64_t version)
{
	struct be_partition *home;
	int r;

	if (!all || all->is_away)
		return false;
	if (has_stage(&all->stages.commits) || has_stage(&all->stages.copied)) {
		all->drain.version = 0;
		return false;
	}
	r = txn_home(all, &home);
	if (r)
		return r == -ENOENT;
	/* After a power loss, a commit would otherwise be resumed on a read-only topic. */
	if (all->drain.version != version || all->drain.epoch != part_epoch(home))
		all->drain = (struct txn_drain){ version, part_written(home), part_epoch(home) };
	return part_is_synced(home, all->drain.end);
}

bool transactions_progress(struct transactions *all, int64_t *ret_end, int64_t *ret_oldest,
			   int32_t *ret_epoch)
{
	struct be_partition *home;

	if (!all || txn_home(all, &home))
		return false;
	*ret_end = part_written(home);
	*ret_epoch = part_epoch(home);
	*ret_oldest = INT64_MAX;
	LIST_FOREACH_ENTRY(const struct txn_stage, st, &all->stages.commits, link)
		if (st->is_of_session && st->commit.state >= COMMIT_APPENDING)
			*ret_oldest = MIN(*ret_oldest, st->commit.decision_end ?: st->head_at);
	return true;
}

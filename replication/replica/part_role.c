/* Reports who leads a partition, and how far the local replica can be trusted. */
#include "replication/replica/part_replica.h"

uint32_t part_leader(const struct be_partition *p)
{
	if (p->is_dormant)
		return p->dormant.leader;
	return p->replica ? p->replica->r.set.leader : 0;
}

int32_t part_leader_epoch(const struct be_partition *p)
{
	if (p->is_dormant)
		return p->dormant.epoch;
	return p->replica ? p->replica->r.set.epoch : -1;
}

int32_t parts_epoch(const struct parts *all)
{
	return all->leader_epoch;
}

void parts_set_epoch(struct parts *all, int32_t epoch)
{
	all->leader_epoch = epoch;
}

void part_adopt_epoch(struct be_partition *p)
{
	PRE(!p->replica);
	if (p->log)
		p->log->leader_epoch = p->topic->all->leader_epoch;
}

int32_t part_matched_epoch(const struct be_partition *p)
{
	return p->log && p->replica ? p->replica->matched_epoch : -1;
}

bool part_is_blank(const struct be_partition *p)
{
	return p->replica && p->replica->is_blank;
}

bool part_is_led(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	/* Compare with the view, which follows the high watermark after a moment. */
	return pr && p->log && replica_leads(&pr->r) && pr->visible >= pr->r.elected_end;
}

int64_t part_written(const struct be_partition *p)
{
	return p->log ? p->log->next_offset : 0;
}

int64_t part_synced_end(const struct be_partition *p)
{
	return p->log ? p->log->synced.next_offset : -1;
}

bool part_is_current(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	if (!pr || p->remote)
		return true;
	return replica_leads(&pr->r) ? part_is_led(p) : pr->is_current;
}

bool parts_are_current(const struct parts *all)
{
	LIST_FOREACH_ENTRY(const struct part_replica, pr, &all->hosted, hosted)
		if (pr->r.set.leader && !part_is_current(pr->part))
			return false;
	return true;
}

/* Reports who leads a partition, and how far the local replica can be trusted. */
#include "replication/part_replica.h"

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
	return pr && p->log && replica_leads(&pr->r) && pr->seen >= pr->r.elected_end;
}

int64_t part_written(const struct be_partition *p)
{
	return p->log ? p->log->next_offset : 0;
}

bool part_is_copied(const struct be_partition *p, int64_t end)
{
	return p->replica ? replica_leads(&p->replica->r) && p->replica->r.watermark >= end
			  : !part_must_flush(p, end);
}

bool part_is_current(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	if (!pr || p->far)
		return true;
	return replica_leads(&pr->r) ? part_is_led(p) : pr->is_current;
}

bool part_may_lack(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;
	struct replica_set scratch;

	if (!pr)
		return false;
	if (p->far)
		return !replica_set_can_commit(part_set(p, &scratch)) || part_far_is_unconfirmed(p);
	if (replica_leads(&pr->r))
		return !part_is_led(p);
	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (pr->r.set.v[i].node == pr->r.self && pr->r.set.v[i].in_sync)
			return !pr->is_current || !part_is_sure(pr);
	return true;
}

bool part_is_settled(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	if (p->far)
		return part_far_has_ends(p) && !part_far_is_unconfirmed(p);
	return !pr || ((replica_leads(&pr->r) || pr->is_settled) && !part_may_lack(p));
}

bool parts_are_current(const struct parts *all)
{
	LIST_FOREACH(pos, &all->hosted) {
		const struct part_replica *pr = LIST_ENTRY(pos, struct part_replica, hosted);

		if (pr->r.set.leader && !part_is_current(pr->part))
			return false;
	}
	return true;
}

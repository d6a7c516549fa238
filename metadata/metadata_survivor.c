/*
 * Tracks which marked replicas still have every committed record, and explains what an offline
 * partition waits for. See docs/internals/decisions/survivors.md.
 */
#include "metadata/metadata_state.h"

#include <stdio.h>

/* A broker's static default does not count, because the next leader may have another one. */
static bool syncs_each_record(const struct metadata *md, const struct metadata_topic *t)
{
	if (t->is_internal || metadata_version(md) < SINCE_SURVIVORS)
		return false;
	if (t->own.set[TOPIC_FLUSH_MESSAGES])
		return t->own.flush_messages == 1;
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (md->overrides.values[i] == 1 && override_is_topic_default(i) &&
		    override_topic_setting(i) == TOPIC_FLUSH_MESSAGES)
			return true;
	return false;
}

bool metadata_update_flush(const struct metadata *md, const struct metadata_topic *t)
{
	bool is_on = syncs_each_record(md, t), has_changed = false;

	for (uint32_t i = 0; t->partitions && i < t->partition_cnt; i++) {
		struct metadata_partition *p = &t->partitions[i];

		if (is_on == (p->flush != METADATA_FLUSH_OFF))
			continue;
		p->flush = is_on ? METADATA_FLUSH_PENDING : METADATA_FLUSH_OFF;
		/* This invalidates a leader's report that is still in flight. */
		p->version++;
		has_changed = true;
	}
	return has_changed;
}

uint8_t metadata_survivors(const struct metadata *md, const struct metadata_partition *p)
{
	uint8_t set = p->in_sync & p->has_synced;

	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (!metadata_broker(md, p->replicas[i])->is_live)
			set &= (uint8_t) ~(1U << i);
	return set;
}

const char *metadata_risk(const struct metadata *md, const struct metadata_topic *t,
			  const struct metadata_partition *p)
{
	if (metadata_survivors(md, p) && p->flush == METADATA_FLUSH_COMPLETE)
		return "no record is at risk, and a replica that has synced them all will be "
		       "elected";
	if (metadata_survivors(md, p))
		return t->is_internal
			       ? "only unsynced changes are at risk, so consumers may repeat "
				 "records: start it, or start it empty to elect the "
				 "longest log"
			       : "only unsynced records are at risk: start it, or start it "
				 "empty to elect the longest log";
	return NULL;
}

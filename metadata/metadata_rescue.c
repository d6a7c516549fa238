/*
 * Converts one broker's metadata to that of a standalone broker, after a cluster has permanently
 * lost its majority. Topics, groups and their settings are retained. Replica placement and
 * leadership are discarded, so a new cluster can grow from this broker as from any standalone one.
 *
 * The new cluster id starts a new incarnation in the object store. The remote records stay
 * readable, but their objects belong to the old incarnation, so this cluster never deletes them.
 */
#include "metadata/metadata_state.h"

#include <stdlib.h>

void metadata_rescue(struct metadata *md, const uint8_t cluster_id[16], uint64_t term)
{
	memcpy(md->cluster_id, cluster_id, 16);
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_topic(md, md->topics.entries[i]->id);

		for (uint32_t k = 0; t->partitions && k < t->partition_cnt; k++)
			term = MAX(term, (uint64_t)t->partitions[k].epoch);
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++) {
			term = MAX(term, (uint64_t)MAX(t->remote[k].extent.last_epoch, 0));
			t->remote[k].reserved = 0;
		}
		free(t->partitions);
		t->partitions = NULL;
	}
	/* Continue from the highest epoch, because epochs must never decrease. */
	md->applied_term = MAX(md->applied_term, term);
	md->applied_index++;
	md->generation++;
	md->is_cluster = md->is_spread = false;
	md->members = (struct raft_members){ 0 };
	md->broker_cnt = 0;
	md->turn = 0;
	md->tiering.deleted_cnt = 0;
	md->balance = (struct metadata_balance){ 0 };
}

/*
 * The majority of a cluster is lost for good: what one broker knows becomes the metadata of a
 * broker that is alone. Topics and groups stay, with their settings; who kept and led what is
 * forgotten, as if there had never been a cluster. So a new one grows from it as from any broker.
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
		free(t->partitions);
		t->partitions = NULL;
	}
	/* What comes next is stamped with a higher term, and epochs never fall. */
	md->applied_term = MAX(md->applied_term, term);
	md->applied_index++;
	md->generation++;
	md->is_cluster = false;
	md->members = (struct raft_members){ 0 };
	md->broker_cnt = 0;
	md->turn = 0;
}

/*
 * Converts one broker's metadata to that of a standalone broker, after a cluster has permanently
 * lost its majority. Topics, groups and their settings are retained. Replica placement and
 * leadership are discarded, so a new cluster can grow from this broker as from any standalone one.
 *
 * The new cluster id starts a new incarnation in the object store. The remote records stay
 * readable, but their objects belong to the old incarnation, so this cluster never deletes them.
 */
#include "raft/metadata/metadata_state.h"

#include <stdlib.h>

static void add_ancestor(struct metadata_tiering *all, const uint8_t id[16])
{
	if (all->ancestor_cnt == METADATA_ANCESTOR_MAX)
		memmove(all->ancestors, all->ancestors + 1,
			--all->ancestor_cnt * sizeof(*all->ancestors));
	for (uint32_t i = 0; i < all->ancestor_cnt; i++)
		if (all->ancestors[i].objects == ANCESTOR_OWNED)
			all->ancestors[i].objects = ANCESTOR_BORROWED;
	all->ancestors[all->ancestor_cnt] =
		(struct metadata_ancestor){ .snapshot_cnt = all->snapshot_cnt };
	memcpy(all->ancestors[all->ancestor_cnt++].id, id, 16);
}

static void end_borrowing(struct metadata *md)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++)
			t->remote[k].borrowed_end = 0;
}

void metadata_own_ancestors(struct metadata *md, uint32_t spared)
{
	for (uint32_t i = spared; i < md->tiering.ancestor_cnt; i++)
		if (md->tiering.ancestors[i].objects == ANCESTOR_BORROWED)
			md->tiering.ancestors[i].objects = ANCESTOR_OWNED;
}

void metadata_leave_ancestors(struct metadata *md)
{
	end_borrowing(md);
	for (uint32_t i = 0; i < md->tiering.ancestor_cnt; i++)
		md->tiering.ancestors[i].objects = ANCESTOR_COPIED;
}

void metadata_set_remote(struct metadata *md, const uint8_t topic_id[16], uint32_t partition,
			 const struct metadata_remote *remote)
{
	struct metadata_topic *t = metadata_topic(md, topic_id);

	PRE(t && t->remote && partition < t->partition_cnt);
	t->remote[partition] = *remote;
}

void metadata_adopt_remote(struct metadata *md, const struct metadata *newer)
{
	const struct metadata_topic *from;

	md->tiering.generation = MAX(md->tiering.generation, newer->tiering.generation);
	md->tiering.snapshot_cnt = MAX(md->tiering.snapshot_cnt, newer->tiering.snapshot_cnt);
	md->applied_term = MAX(md->applied_term, newer->applied_term);
	for (uint32_t i = 0; (from = metadata_topic_at(newer, i)); i++) {
		struct metadata_topic *t = metadata_topic(md, from->id);

		if (!t || !from->remote)
			continue;
		/* The newer objects may have gaps. */
		if (from->erasures && !t->erasures)
			t->erasures = metadata_alloc(1, sizeof(*t->erasures));
		if (!t->remote)
			t->remote = metadata_alloc(t->partition_cnt, sizeof(*t->remote));
		for (uint32_t k = 0; k < MIN(t->partition_cnt, from->partition_cnt); k++) {
			t->remote[k] = from->remote[k];
			t->remote[k].was_paused |= metadata_tier_use(md, t) != TIER_USED;
		}
	}
}

void metadata_rescue(struct metadata *md, const uint8_t cluster_id[16], uint64_t term)
{
	if (md->tiering.generation)
		add_ancestor(&md->tiering, md->cluster_id);
	memcpy(md->cluster_id, cluster_id, 16);
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		struct metadata_topic *t = metadata_topic(md, md->topics.entries[i]->id);

		for (uint32_t k = 0; t->partitions && k < t->partition_cnt; k++)
			term = MAX(term, (uint64_t)t->partitions[k].epoch);
		for (uint32_t k = 0; t->remote && k < t->partition_cnt; k++) {
			term = MAX(term, (uint64_t)MAX(t->remote[k].extent.last_epoch, 0));
			t->remote[k].reserved = 0;
			t->remote[k].borrowed_end = t->remote[k].extent.end;
			t->remote[k].evicted_end = t->remote[k].extent.end;
		}
		metadata_restart_erasures(t);
		free(t->partitions);
		t->partitions = NULL;
	}
	/* Continue from the highest epoch, because epochs must never decrease. */
	md->applied_term = MAX(md->applied_term, term);
	md->applied_index++;
	md->generation++;
	md->is_cluster = md->is_spread = false;
	md->members = (struct raft_members){ 0 };
	md->broker_cnt = md->upgrade.node_cnt = 0;
	md->turn = 0;
	md->tiering.deleted_cnt = 0;
	md->balance = (struct metadata_balance){ 0 };
	metadata_rescue_links(md);
}

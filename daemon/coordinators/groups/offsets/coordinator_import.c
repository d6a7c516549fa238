/* Stores the offsets that a link has copied from a group of its source. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "replication/append/part_import.h"

#include <errno.h>
#include <stdio.h>

static bool is_stored(const struct coord_group *g, const struct offset_change *c)
{
	const struct group_offset *o =
		group_offset_find(g->core, c->part->topic->id, c->part->number);

	if (!group_offset_is_committed(o))
		return false;
	/* A queue skips deleted records by itself, so it would undo each import of their offset. */
	if (g->be.is_queue && c->commit.offset < o->offset &&
	    o->offset <= part_view(c->part)->start)
		return true;
	return o->offset == c->commit.offset &&
	       !word_compare((struct word){ o->metadata, o->metadata_len }, c->commit.metadata);
}

/* The caller repeats the import, and so learns the result of a change of the metadata. */
static int await(int result, struct be_why *why)
{
	if (!result || result == -EINPROGRESS || result == -EEXIST)
		return why_fail(why, -EAGAIN, "the group is still being created");
	return why_fail(why, result, "the group cannot be created: %s", log_errno_name(result));
}

static int store(struct coordinator *c, struct coord_group *g, struct group_import *import)
{
	struct group_label label = { .protocol_type = word_of("consumer") };
	int64_t term = coord_shard(c, g)->term;
	size_t changed_cnt = 0;
	struct be_partition *home;
	int r = coord_home(c, g, &home);

	for (struct offset_change *o = import->v; o < import->v + import->cnt; o++) {
		if (o->part && is_stored(g, o))
			o->part = NULL;
		changed_cnt += o->part != NULL;
	}
	if (!r && !g->label.len && !word_is(import->id, import->name)) {
		label.id = import->id;
		r = coordinator_set_label(c, &g->be, &label);
	}
	if (!r && changed_cnt)
		r = coordinator_commit(READ_NOW, c, &g->be, import->v, import->cnt);
	if (r)
		return r;
	if (changed_cnt || !g->import_end || g->import_term != term) {
		g->import_end = part_written(home);
		g->import_term = term;
	}
	return part_is_synced(home, g->import_end) ? 0 : -EAGAIN;
}

int coordinator_import(struct coordinator *c, struct group_import *import, struct be_why *why)
{
	struct coord_group *g = coord_find(c, import->name);
	int r;

	if (coordinator_term(c, coordinator_route(c, import->name) % c->shard_cnt) < 0)
		return why_fail(why, -EAGAIN, "the group has no coordinator");
	if (!g)
		return await(coordinator_create_as(c, &import->owner, import->name,
						   0777 & ~import->mode, NULL),
			     why);
	if (coord_settle(c, g))
		return why_fail(why, -EAGAIN, "the group's state cannot be written");
	if (be_group_check_empty(c->host, &g->be, why) || g->kafka.roster.cnt ||
	    !list_is_empty(&g->pending) || g->held)
		return why_fail(why, -EBUSY, "the group has local members");
	if (g->be.is_queue != import->is_queue && import->is_queue && coordinator_is_unused(&g->be))
		return await(coordinator_configure_as(c, &(struct identity){ 0 }, &g->be,
						      word_of("mode=queue\n"), NULL),
			     why);
	if (g->be.is_queue != import->is_queue)
		return why_fail(why, -EMEDIUMTYPE,
				import->is_queue ? "the local group is not a queue"
						 : "the local group is a queue");
	r = store(c, g, import);
	return !r ? 0
		  : why_fail(why, r, "%s",
			     r == -EAGAIN ? "the offsets are not synced yet" : log_errno_name(r));
}

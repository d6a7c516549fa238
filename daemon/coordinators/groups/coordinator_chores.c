/*
 * Adds or removes a group's entries for all partitions of a topic, one slice per round. No entry
 * that is added commits an offset, and loading removes those of deleted topics too. It is therefore
 * harmless if a restart or failover ends the work early.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>
#include <stdlib.h>

#define SLICE_ENTRIES 512U

struct chore {
	struct list link;
	struct coord_group *g;
	struct be_topic *topic;
	uint32_t next; /* the first partition that may lack an entry, or the next entry's index */
	uint64_t life; /* of the topic */
};

static int add_slice(struct coordinator *c, struct chore *ch)
{
	const struct be_topic *t = ch->topic;
	uint32_t cnt = 0, end = MIN(ch->next + SLICE_ENTRIES, t->part_cnt);
	struct group_offset *offsets = calloc(end - ch->next, sizeof(*offsets));
	int r;

	if (!offsets)
		return -ENOMEM;
	for (; ch->next < end; ch->next++)
		if (!group_offset_find(ch->g->core, t->id, ch->next))
			offsets[cnt++] = coord_commit(READ_NOW, c, ch->g, t->parts[ch->next], -1);
	r = cnt ? coord_write_offsets(c, ch->g, offsets, cnt) : 0;
	free(offsets);
	return r ?: end < t->part_cnt ? -EINPROGRESS : 0;
}

static int remove_slice(struct coordinator *c, struct coord_group *g, const struct be_topic *t)
{
	const struct group_offset *o;
	uint32_t cnt = 0;

	for (uint32_t i = 0; (o = group_offset_at(g->core, i));) {
		uint32_t end = i;
		int r;

		if (memcmp(o->topic_id, t->id, 16) != 0) {
			i++;
			continue;
		}
		if (cnt >= SLICE_ENTRIES)
			return -EINPROGRESS;
		r = coord_write_null_run(c, g, t, false, &end);
		if (r && r != -ENOENT)
			LOG_AT(LOG_WARN, g->be.name, r,
			       "cannot remove the offsets of %s; retrying at the next startup",
			       t->name);
		/* The last entry takes the place of a dropped one, so start at the end. */
		for (; end > i; end--, cnt++)
			group_offset_drop(g->core, t->id,
					  group_offset_at(g->core, end - 1)->partition);
	}
	return 0;
}

/* The entries of a topic in the trash stay, but lag monitors must see them go. */
static int notify_slice(struct coordinator *c, struct chore *ch)
{
	const struct group_offset *o;

	for (uint32_t cnt = 0; (o = group_offset_at(ch->g->core, ch->next));) {
		uint32_t first = ch->next;

		if (memcmp(o->topic_id, ch->topic->id, 16) != 0)
			ch->next++;
		else if (cnt >= SLICE_ENTRIES)
			return -EINPROGRESS;
		else if (coord_write_null_run(c, ch->g, ch->topic, true, &ch->next))
			break;
		else
			cnt += ch->next - first;
	}
	return 0;
}

/* Returns -EINPROGRESS if work remains. */
static int run_slice(struct coordinator *c, struct chore *ch)
{
	if (ch->g->be.deleted)
		return 0;
	if (ch->topic->deleted)
		return remove_slice(c, ch->g, ch->topic);
	if (ch->life != ch->topic->life)
		return 0;
	if (ch->topic->entry)
		return ch->g->be.key ? 0 : notify_slice(c, ch);
	/* The group may have moved, or a user may have deleted its offsets. */
	if (ch->next && (coord_is_away(c, ch->g) || !coord_is_begun(ch->g, ch->topic)))
		return 0;
	return add_slice(c, ch);
}

int coord_update_entries(struct coordinator *c, struct coord_group *g, struct be_topic *t)
{
	struct chore now = { .g = g, .topic = t, .life = t->life }, *later = NULL;
	int r;

	/* Without memory, nothing is postponed. */
	while (!later && (r = run_slice(c, &now)) == -EINPROGRESS)
		later = malloc(sizeof(*later));
	if (!later)
		return r;
	*later = now;
	group_ref(&g->be);
	topic_ref(t);
	list_put(&c->chores, &later->link);
	host_wake(c->host);
	return 0;
}

static void chore_free(struct coordinator *c, struct chore *ch)
{
	list_remove(&ch->link);
	host_topic_unref(c->host, ch->topic);
	coord_unref(c, ch->g);
	free(ch);
}

void coord_chores_step(struct coordinator *c)
{
	struct chore *ch;
	int r;

	if (list_is_empty(&c->chores))
		return;
	host_wake(c->host);
	ch = LIST_ENTRY(c->chores.next, struct chore, link);
	r = run_slice(c, ch);
	if (r == -EINPROGRESS)
		return;
	if (r)
		LOG_AT(LOG_WARN, ch->g->be.name, r, "cannot commit the initial offsets of %s",
		       ch->topic->name);
	chore_free(c, ch);
}

void coord_chores_free(struct coordinator *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->chores)
		chore_free(c, LIST_ENTRY(pos, struct chore, link));
}

/*
 * Topics and their shares. A share is linked into the list of its holder, which is in the order of
 * topic names and partitions, so that nobody who asks what a member holds looks at others' shares.
 *
 * held_gen, leave_gen: the generation that is going to be written when a change is settled. A
 * holder counts when its held_gen is written. So a share that was never told to its holder can be
 * taken from it at once.
 */
#include "daemon/coordinators/core/group_impl.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* ---- Holding ---- */

void group_part_take(struct group *g, struct group_part *p, struct group_member *m)
{
	PRE(p->holder == GROUP_NONE && list_is_empty(&p->node));
	list_put(&m->parts, &p->node);
	p->holder = m->slot;
	p->held_gen = g->generation + 1;
	p->stamp = ++m->stamp;
	m->is_changed = true;
	g->is_moved = true;
}

void group_part_forget(struct group *g, struct group_part *p)
{
	if (p->given > p->dealt)
		g->slots[p->holder]->undealt_cnt--;
	p->given = p->dealt = -1;
	p->read = (struct group_read){ 0 };
}

void group_part_release(struct group *g, struct group_part *p)
{
	struct group_member *m = g->slots[p->holder];

	PRE(m && !m->is_gone);
	group_part_forget(g, p);
	if (p->is_leaving) {
		p->is_leaving = false;
		g->leaving_cnt--;
		m->leaving_cnt--;
	}
	list_remove(&p->node);
	p->holder = GROUP_NONE;
	m->is_changed = true;
	g->is_moved = true;
}

/* An owner that is away, or was not told of the share, has no part in it. */
bool group_part_is_done(const struct group *g, const struct group_part *p)
{
	const struct group_member *m = g->slots[p->holder];

	if (m->ticket && p->held_gen <= g->written_generation)
		return false;
	if (!m->owner || p->held_gen > g->written_generation)
		return true;
	if (m->is_stream || m->is_managed)
		return p->dealt >= p->given;
	return m->line_gen < p->held_gen || (p->is_leaving && m->line_dealt_gen >= p->leave_gen);
}

/* ---- Topics ---- */

static uint32_t topic_from(const struct group *g, const char *name)
{
	return ARRAY_SEARCH(i, 0, g->topic_cnt, strcmp(g->topics[i]->name, name) < 0);
}

struct group_topic *group_topic_by_id(const struct group *g, const uint8_t id[16])
{
	TABLE_FOREACH(pos, &g->topic_ids, (uint32_t)hash_xxh3(id, 16)) {
		struct group_topic *t = CONTAINER_OF(pos, struct group_topic, by_id);

		if (!memcmp(t->id, id, 16))
			return t;
	}
	return NULL;
}

struct group_topic *group_topic_find(const struct group *g, const char *name)
{
	uint32_t i = topic_from(g, name);

	return i < g->topic_cnt && !strcmp(g->topics[i]->name, name) ? g->topics[i] : NULL;
}

const char *group_topic_name(const struct group *g, uint32_t idx)
{
	return idx < g->topic_cnt ? g->topics[idx]->name : NULL;
}

int group_topic_new(struct group *g, const char *name, struct group_topic **ret)
{
	size_t len = strlen(name) + 1;
	uint32_t i = topic_from(g, name);
	struct group_topic *t;

	/* Records number topics by 16 bits. */
	if (g->topic_cnt >= UINT16_MAX)
		return -ENOMEM;
	if (ARRAY_RESERVE(g->topics, g->topic_cnt, g->topic_cap, 4))
		return -ENOMEM;
	t = calloc(1, sizeof(*t) + len);
	if (!t)
		return -ENOMEM;
	memcpy(t->name, name, len);
	ARRAY_OPEN_GAP(g->topics, g->topic_cnt, i);
	g->topics[i] = t;
	*ret = t;
	return 0;
}

/* Only a deletion removes partitions. Kafka's members are checked by their topic IDs. */
static void cut_parts(struct group *g, struct group_topic *t, uint32_t part_cnt)
{
	for (struct group_part *p = t->parts + part_cnt; p < t->parts + t->part_cnt; p++) {
		struct group_member *m = p->holder == GROUP_NONE ? NULL : g->slots[p->holder];

		if (!m)
			continue;
		if (!m->is_managed && (!m->is_stream || p->given >= 0))
			t->is_replaced = m->knows_deleted = true;
		group_part_release(g, p);
	}
	g->part_cnt -= t->part_cnt - part_cnt;
	t->part_cnt = part_cnt;
	if (part_cnt)
		return;
	free(t->parts);
	t->parts = NULL;
	hash_table_remove(&g->topic_ids, &t->by_id);
}

/* Moves a share, with its place in its holder's list. */
static void move_part(struct group_part *to, struct group_part *from)
{
	*to = *from;
	if (list_is_empty(&from->node)) {
		list_init(&to->node);
		return;
	}
	to->node.prev->next = &to->node;
	to->node.next->prev = &to->node;
}

int group_topic_resize(struct group *g, struct group_topic *t, const uint8_t id[16],
		       uint32_t part_cnt)
{
	bool is_new = t->part_cnt && memcmp(t->id, id, 16);
	uint32_t kept = is_new ? 0 : MIN(t->part_cnt, part_cnt);
	struct group_part *parts = NULL;

	if (part_cnt > kept) {
		if (part_cnt > SCALED(GROUP_SHARE_MAX) - (g->part_cnt - t->part_cnt) ||
		    (!t->part_cnt && g->topic_ids.cnt == GROUP_KNOWN_MAX))
			return -ENOSPC;
		parts = calloc(part_cnt, sizeof(*parts));
		if (!parts)
			return -ENOMEM;
	}
	if (t->part_cnt > kept)
		cut_parts(g, t, kept);
	if (!parts)
		return 0;
	for (uint32_t i = 0; i < part_cnt; i++) {
		if (i < kept) {
			move_part(&parts[i], &t->parts[i]);
			continue;
		}
		parts[i] = (struct group_part){ .topic = t,
						.partition = i,
						.holder = GROUP_NONE,
						.target = GROUP_NONE,
						.given = -1,
						.dealt = -1 };
		list_init(&parts[i].node);
	}
	free(t->parts);
	t->parts = parts;
	if (!t->part_cnt) {
		memcpy(t->id, id, 16);
		hash_table_add(&g->topic_ids, &t->by_id, (uint32_t)hash_xxh3(id, 16));
	}
	g->part_cnt += part_cnt - t->part_cnt;
	t->part_cnt = part_cnt;
	return 0;
}

int group_on_topic(struct group *g, const char *topic, const uint8_t id[16], uint32_t part_cnt)
{
	struct group_topic *t = group_topic_find(g, topic);
	uint32_t want_cnt;
	int r = 0;

	PRE(part_cnt <= PARTITION_CNT_MAX);
	if (!t) {
		r = group_subs_reserve(g, topic, &want_cnt);
		if (r || !want_cnt)
			return r;
		r = group_topic_new(g, topic, &t);
		if (r)
			return r;
		group_subs_add(g, t);
	}
	if (part_cnt != t->part_cnt || (part_cnt && memcmp(t->id, id, 16))) {
		r = group_topic_resize(g, t, id, part_cnt);
		if (r && r != -ENOSPC)
			return r;
		/* The partitions of an earlier topic with that name must not stay. */
		if (r && t->part_cnt && memcmp(t->id, id, 16) != 0)
			cut_parts(g, t, 0);
		g->needs_assign = g->is_changed = true;
	}
	t->is_excess = r;
	if (r)
		g->full_cnt = g->part_cnt;
	/* Of what nobody wants changes are not told. */
	t->is_told = t->want_cnt;
	return r;
}

const char *group_excess_topic(const struct group *g, uint32_t slot)
{
	const struct group_member *m = g->full_cnt ? group_slot(g, slot) : NULL;

	for (uint32_t i = 0; m && i < m->sub->known_cnt; i++)
		if (m->sub->known[i]->is_excess)
			return m->sub->known[i]->name;
	return NULL;
}

bool group_has_room_again(const struct group *g)
{
	return g->part_cnt < g->full_cnt;
}

static void topic_free(struct group *g, struct group_topic *t)
{
	if (t->part_cnt)
		cut_parts(g, t, 0);
	free(t);
}

void group_topics_drop(struct group *g)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < g->topic_cnt; i++) {
		struct group_topic *t = g->topics[i];
		bool is_held = t->want_cnt;

		for (uint32_t p = 0; p < t->part_cnt && !is_held; p++)
			is_held = t->parts[p].holder != GROUP_NONE;
		if (is_held)
			g->topics[kept++] = t;
		else
			topic_free(g, t);
	}
	g->topic_cnt = kept;
}

void group_topics_free(struct group *g)
{
	for (uint32_t i = 0; i < g->topic_cnt; i++)
		topic_free(g, g->topics[i]);
	free(g->topics);
	g->topics = NULL;
	g->topic_cnt = g->topic_cap = 0;
	hash_table_fini(&g->topic_ids);
}

/* ---- What members hold ---- */

/* The share, where its holder has been told so. */
static struct group_part *told(const struct group *g, const uint8_t topic_id[16],
			       uint32_t partition)
{
	struct group_topic *t = group_topic_by_id(g, topic_id);
	struct group_part *p = t && partition < t->part_cnt ? &t->parts[partition] : NULL;

	return p && p->held_gen <= g->written_generation ? p : NULL;
}

/* The share, where this slot holds it and has been told so. */
static struct group_part *held(const struct group *g, uint32_t slot, const uint8_t topic_id[16],
			       uint32_t partition)
{
	struct group_part *p = group_slot(g, slot) ? told(g, topic_id, partition) : NULL;

	return p && p->holder == slot ? p : NULL;
}

static void show(const struct group_part *p, struct group_share *ret)
{
	*ret = (struct group_share){
		.topic = p->topic->name,
		.topic_id = p->topic->id,
		.partition = p->partition,
		.holder = p->holder,
		.target = p->target,
		.leaving = p->is_leaving,
		.stamp = p->stamp,
		.given = p->given,
		.dealt = p->dealt,
	};
}

uint32_t group_shares(const struct group *g, uint32_t slot, struct group_share *ret, uint32_t max)
{
	const struct group_member *m = group_slot(g, slot);
	uint32_t cnt = 0;

	if (!m)
		return 0;
	LIST_FOREACH(pos, &m->parts) {
		const struct group_part *p = LIST_ENTRY(pos, struct group_part, node);

		if (p->held_gen > g->written_generation)
			continue;
		if (cnt < max)
			show(p, &ret[cnt]);
		cnt++;
	}
	return cnt;
}

bool group_holds(const struct group *g, uint32_t slot, const uint8_t topic_id[16],
		 uint32_t partition, struct group_share *ret)
{
	const struct group_part *p = held(g, slot, topic_id, partition);

	if (p && ret)
		show(p, ret);
	return p;
}

uint32_t group_holder(const struct group *g, const uint8_t topic_id[16], uint32_t partition)
{
	const struct group_part *p = told(g, topic_id, partition);

	return p && group_slot(g, p->holder) ? p->holder : GROUP_NONE;
}

/* What was given and dealt with is that now; a share that leaves may be ready for it. */
static void set_progress(struct group *g, struct group_part *p, int64_t given, int64_t dealt)
{
	struct group_member *m = g->slots[p->holder];

	m->undealt_cnt += (given > dealt) - (p->given > p->dealt);
	p->given = given;
	p->dealt = dealt;
	g->is_due |= p->is_leaving && group_part_is_done(g, p);
}

void group_on_given(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition,
		    int64_t off)
{
	struct group_part *p = held(g, slot, topic_id, partition);

	PRE(p && off >= 0);
	set_progress(g, p, off, p->dealt);
}

struct group_read *group_read_find(struct group *g, const uint8_t topic_id[16], uint32_t partition)
{
	uint32_t slot = group_holder(g, topic_id, partition);
	struct group_part *p = slot == GROUP_NONE ? NULL : held(g, slot, topic_id, partition);

	return p ? &p->read : NULL;
}

void group_on_dealt(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition,
		    int64_t off)
{
	struct group_part *p = held(g, slot, topic_id, partition);

	if (p)
		set_progress(g, p, p->given, MAX(p->dealt, off));
}

void group_on_seek(struct group *g, uint32_t slot, const uint8_t topic_id[16], uint32_t partition)
{
	struct group_part *p = held(g, slot, topic_id, partition);

	if (!p)
		return;
	set_progress(g, p, -1, -1);
	p->read.end = 0;
	p->stamp = ++g->slots[slot]->stamp;
	g->is_changed |= g->slots[slot]->is_stream && g->slots[slot]->mount.token;
}

void group_on_line_given(struct group *g, uint32_t slot)
{
	struct group_member *m = group_slot(g, slot);

	if (m)
		m->line_gen = g->written_generation;
}

void group_on_line_dealt(struct group *g, int64_t now_ms, uint32_t slot)
{
	struct group_member *m = group_slot(g, slot);

	if (!m)
		return;
	group_set_liveness(g, now_ms, m, GROUP_BUSY);
	m->line_dealt_gen = m->line_gen;
	g->is_due |= m->leaving_cnt > 0;
}

uint64_t group_line_generation(const struct group *g, uint32_t slot)
{
	const struct group_member *m = group_slot(g, slot);

	return m ? m->line_gen : 0;
}

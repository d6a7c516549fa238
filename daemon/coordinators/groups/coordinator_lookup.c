/* Finds groups, their topics and their labels. It calls no other part of the coordinator. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

uint32_t coord_shard_node(const struct coordinator *c, uint32_t shard)
{
	/* The mount relies on this: its requests are served here until the shard is unloaded. */
	return tenure_is_held(&c->shards[shard]) ? c->host->options->node
						 : tenure_node(&c->shards[shard]);
}

uint32_t coordinator_node_of(const struct coordinator *c, const struct be_group *g)
{
	return coord_shard_node(c, g->hash % c->shard_cnt);
}

uint32_t coord_position(const struct coordinator *c, const char *name)
{
	return ARRAY_SEARCH(i, 0, c->group_cnt, strcmp(coord_key(c->groups[i]), name) < 0);
}

struct coord_group *coord_find(struct coordinator *c, const char *name)
{
	uint32_t i = coord_position(c, name);

	return i < c->group_cnt && !strcmp(coord_key(c->groups[i]), name) ? c->groups[i] : NULL;
}

uint32_t coordinator_route(struct coordinator *c, const char *name)
{
	const struct coord_group *g = c ? coord_find(c, name) : NULL;

	return g ? g->be.hash : coordinator_hash(name);
}

struct coord_group *coord_find_id(struct coordinator *c, const uint8_t id[16])
{
	const struct metadata_group *mg = metadata_find_group_id(host_metadata(c->host), id);

	return mg ? coord_find(c, mg->trash.key ?: mg->name) : NULL;
}

struct be_group *coordinator_group_by_id(struct coordinator *c, const uint8_t id[16])
{
	struct coord_group *g = coord_find_id(c, id);

	return g ? &g->be : NULL;
}

static int compare_topics(const void *a, const void *b)
{
	const struct be_topic *const *x = a, *const *y = b;

	return strcmp((*x)->name, (*y)->name);
}

static void put_topic(struct buf *topics, struct be_topic *t)
{
	const struct be_topic *const *v = (const void *)topics->data;
	size_t cnt = topics->len / sizeof(struct be_topic *);

	if (t && !(cnt && v[cnt - 1] == t))
		buf_put(topics, &t, sizeof(struct be_topic *));
}

struct be_topic **coord_topics(struct coordinator *c, const struct coord_group *g, struct buf *buf,
			       uint32_t *ret_cnt)
{
	const struct group_offset *o;
	struct be_topic **all;
	const char *name;
	uint32_t n = 0;

	*ret_cnt = 0;
	for (uint32_t i = 0; (o = group_offset_at(g->core, i)); i++)
		put_topic(buf, host_topic_by_id(c->host, o->topic_id));
	for (uint32_t i = 0; (name = group_topic_name(g->core, i)); i++)
		put_topic(buf, host_topic_find(c->host, name));
	if (buf_err(buf) || !buf->len)
		return NULL;
	all = (struct be_topic **)(void *)buf->data;
	qsort(all, buf->len / sizeof(struct be_topic *), sizeof(struct be_topic *), compare_topics);
	for (size_t i = 1; i < buf->len / sizeof(struct be_topic *); i++)
		if (all[i] != all[n])
			all[++n] = all[i];
	*ret_cnt = n + 1;
	return all;
}

struct be_topic **coord_shown_topics(struct coordinator *c, const struct coord_group *g,
				     const struct identity *login, struct buf *buf,
				     uint32_t *ret_cnt)
{
	uint32_t cnt;
	struct be_topic **all = coord_topics(c, g, buf, &cnt);

	*ret_cnt = 0;
	for (uint32_t i = 0; i < cnt; i++)
		if (host_shows_offsets(c->host, login, all[i]))
			all[(*ret_cnt)++] = all[i];
	return all;
}

const char *coord_strategy_name(enum assign_strategy s)
{
	static const char *const names[] = { "range", "roundrobin", "sticky",
					     "cooperative-sticky" };

	return names[s];
}

int coord_decode_label(const void *data, size_t len, struct group_label *ret)
{
	struct cursor in = cur_of(data, len);

	if (cur_get_u8(&in) != LABEL_VERSION)
		return in.err ? in.err : -EPROTONOSUPPORT;
	return group_label_get(&in, ret) || cur_left(&in) ? -EBADMSG : 0;
}

bool coord_label(const struct coord_group *g, struct group_label *ret)
{
	return g->label.len && !coord_decode_label(g->label.data, g->label.len, ret);
}

void coord_explain_excess(const char *topic, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text),
		 "cannot assign the partitions of %s: a group can subscribe to at most %u "
		 "partitions in %u topics",
		 topic, SCALED(GROUP_SHARE_MAX), GROUP_KNOWN_MAX);
}

#include "gateway/kafka/topic.h"

#include "base/hash.h"

#include <stdlib.h>
#include <string.h>

/* Parses a comma-separated list of node IDs. */
static struct topic_nodes take_nodes(struct word list)
{
	struct topic_nodes nodes = { 0 };

	while (list.len && nodes.cnt < (int32_t)ARRAY_CNT(nodes.v)) {
		const char *comma = memchr(list.text, ',', list.len);
		size_t len = comma ? (size_t)(comma - list.text) : list.len;

		nodes.v[nodes.cnt++] = (int32_t)word_uint((struct word){ list.text, len });
		len += comma ? 1 : 0;
		list = (struct word){ list.text + len, list.len - len };
	}
	return nodes;
}

static enum topic_state take_state(struct word name)
{
	if (!name.len)
		return TOPIC_ONLINE;
	if (word_is(name, "no-quorum"))
		return TOPIC_NO_QUORUM;
	return word_is(name, "offline") ? TOPIC_OFFLINE : TOPIC_STALE;
}

/* Adds the partition that a status line describes. */
static bool put_part(struct topic *t, struct word line)
{
	struct topic_part *parts = t->parts;

	/* The array doubles whenever the count is a power of two. */
	if (!(t->cnt & (t->cnt - 1)))
		parts = reallocarray(parts, t->cnt ? 2 * (size_t)t->cnt : 1, sizeof(*parts));
	if (!parts)
		return false;
	t->parts = parts;
	t->parts[t->cnt++] =
		(struct topic_part){ .number = (int32_t)word_uint(text_value(line, "partition")),
				     .epoch = (int32_t)word_uint(text_value(line, "epoch")),
				     .leader = (int32_t)word_uint(text_value(line, "leader")),
				     .replicas = take_nodes(text_value(line, "replicas")),
				     .in_sync = take_nodes(text_value(line, "isr")),
				     .start = (int64_t)word_uint(text_value(line, "start")),
				     .end = (int64_t)word_uint(text_value(line, "end")),
				     .state = take_state(text_status_state(line)) };
	return true;
}

bool topic_read(const struct mount *m, const char *name, struct topic *ret, struct refusal *r)
{
	struct word line;
	struct buf text;
	size_t pos = 0;
	bool good;

	*ret = (struct topic){ 0 };
	memcpy(ret->name, name, strlen(name) + 1);
	buf_init(&text);
	good = mount_read(m, &text, r, "topics/%s/status", name);
	while (good && text_line(&text, &pos, &line))
		good = put_part(ret, line);
	buf_fini(&text);
	if (!good)
		topic_fini(ret);
	return good;
}

void topic_fini(struct topic *t)
{
	free(t->parts);
	t->parts = NULL;
	t->cnt = 0;
}

void topic_id(struct word name, uint8_t ret[16])
{
	for (uint64_t i = 0; i < 2; i++) {
		uint64_t h = hash_xxh3_seed(name.text, name.len, i) | 1; /* 0 is not a valid ID */

		memcpy(ret + i * 8, &h, 8);
	}
}

bool topic_make(const struct mount *m, const char *name, struct refusal *r)
{
	return mount_mkdir(m, r, "topics/%s", name);
}

const struct topic_part *topic_part(const struct topic *t, int32_t number)
{
	/* The index equals the partition number unless a log could not be opened. */
	if (number >= 0 && number < t->cnt && t->parts[number].number == number)
		return &t->parts[number];
	for (int32_t i = 0; i < t->cnt; i++)
		if (t->parts[i].number == number)
			return &t->parts[i];
	return NULL;
}

static struct topic *next_topic(struct topics *all, struct word name)
{
	struct topic *v = all->v;

	if (!(all->cnt & (all->cnt - 1)))
		v = reallocarray(v, all->cnt ? 2 * (size_t)all->cnt : 1, sizeof(*v));
	if (!v)
		return NULL;
	all->v = v;
	v[all->cnt] = (struct topic){ 0 };
	return topic_name_of(name, v[all->cnt].name) ? &v[all->cnt++] : NULL;
}

bool topics_read(const struct mount *m, struct topics *ret, struct refusal *r)
{
	struct topic *t = NULL;
	struct word line;
	struct buf text;
	size_t pos = 0;
	bool good;

	*ret = (struct topics){ 0 };
	buf_init(&text);
	good = mount_read(m, &text, r, "cluster/partitions");
	while (good && text_line(&text, &pos, &line)) {
		struct word name = text_value(line, "topic");

		if (!t || !word_is(name, t->name))
			t = next_topic(ret, name);
		good = t && put_part(t, line);
	}
	buf_fini(&text);
	if (!good)
		topics_fini(ret);
	return good;
}

void topics_fini(struct topics *all)
{
	for (int32_t i = 0; i < all->cnt; i++)
		topic_fini(&all->v[i]);
	free(all->v);
	*all = (struct topics){ 0 };
}

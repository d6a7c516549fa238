#include "daemon/coordinators/groups/offsets/offsets_view.h"

#include "daemon/coordinators/groups/coordinator_impl.h"
#include "lib/protocol/call.h"

#define HEADER_GROUP "group"
#define HEADER_TOPIC "topic"
/* The most that copies of a group ID add to one batch. */
#define NAMES_MAX MIB

/* The versions that start Kafka's keys and values. Burrow reads no later value version. */
enum { KEY_OFFSET = 1, KEY_GROUP = 2, VALUE_OFFSET = 3 };

/* Only the coordinator has the label. Other brokers get the name in the mount. */
static struct word kafka_id(const struct coord_group *g)
{
	char name[TOPIC_TEXT_LEN];
	struct group_label l;

	/* A label cannot make a group appear as another one. */
	if (coord_label(g, &l) && group_name_of(l.id, name) && !strcmp(name, g->be.name))
		return l.id;
	return (struct word){ g->be.name, strlen(g->be.name) };
}

static void put_header(struct buf *out, const char *name, struct word value)
{
	record_header_put(out, name, (uint32_t)strlen(name), value.text, (uint32_t)value.len);
}

void offsets_view_name_commits(const struct coord_group *g, uint32_t cnt, struct buf *out)
{
	struct word id = kafka_id(g);

	if (!word_is(id, g->be.name) && id.len * cnt <= SCALED(NAMES_MAX))
		put_header(out, HEADER_GROUP, id);
}

void offsets_view_name_tombstone(const struct coord_group *g, const char *topic, struct buf *out)
{
	/* A group that was deleted before this coordinator loaded it has no name. */
	if (*g->be.name)
		put_header(out, HEADER_GROUP, kafka_id(g));
	if (topic)
		put_header(out, HEADER_TOPIC, word_of(topic));
}

/* The result has no text if the header is missing. */
static struct word find_header(const struct record *rec, const char *wanted)
{
	uint32_t name_len, value_len;
	const uint8_t *name, *value;
	struct cursor in = cur_of(rec->headers, rec->headers_len);

	while (cur_left(&in) && !record_header_next(&in, &name, &name_len, &value, &value_len))
		if (word_is((struct word){ (const char *)name, name_len }, wanted) &&
		    value_len <= INT16_MAX)
			return (struct word){ value_len ? (const char *)value : "", value_len };
	return (struct word){ 0 };
}

/* The commits of deleted groups and topics are omitted, because their tombstones may lack names. */
static bool put_offset_key(struct host *host, const struct record *rec, const struct group_key *k,
			   struct call *q)
{
	struct be_group *g =
		host->groups ? coordinator_group_by_id(host->groups, k->group_id) : NULL;
	const struct be_topic *t = host_topic_by_id(host, k->topic_id);
	struct word group = find_header(rec, HEADER_GROUP);
	struct word topic = t ? word_of(t->name) : find_header(rec, HEADER_TOPIC);

	if (g && !g->key && !group.text)
		group = kafka_id(coord_group_of(g));
	if (!group.text || !topic.text || ((!g || g->key) && rec->value_len != RECORD_NULL))
		return false;
	out_i16(q, KEY_OFFSET);
	out_text(q, group);
	out_text(q, topic);
	out_i32(q, (int32_t)k->partition);
	return true;
}

/* A notice decodes as the key that it was made from, unless its subject has been restored. */
static bool decode_key(struct host *host, const struct record *rec, struct group_key *ret)
{
	const uint8_t *stored = rec->key;
	uint8_t key[GROUP_KEY_LEN_MAX];
	const struct be_group *g;

	if (rec->key_len < 2 || rec->key_len > sizeof(key))
		return false;
	memcpy(key, stored, rec->key_len);
	if (key[1] == OFFSETS_NOTICE_TYPE)
		key[1] = rec->key_len > 18 ? GROUP_KEY_OFFSET : GROUP_KEY_STATE;
	if (group_key_decode(key, rec->key_len, ret))
		return false;
	if (stored[1] != OFFSETS_NOTICE_TYPE || !host->groups)
		return true;
	g = coordinator_group_by_id(host->groups, ret->group_id);
	return !g || g->key ||
	       (ret->type == GROUP_KEY_OFFSET && !host_topic_by_id(host, ret->topic_id));
}

static bool put_key(struct host *host, const struct record *rec, struct call *q)
{
	struct group_key k;
	struct word group;

	if (!decode_key(host, rec, &k))
		return false;
	if (k.type == GROUP_KEY_OFFSET)
		return put_offset_key(host, rec, &k, q);
	group = find_header(rec, HEADER_GROUP);
	if (k.type != GROUP_KEY_STATE || rec->value_len != RECORD_NULL || !group.text)
		return false;
	out_i16(q, KEY_GROUP);
	out_text(q, group);
	return true;
}

bool offsets_view_translate(struct host *host, const struct record *stored, struct buf *scratch,
			    struct record *ret)
{
	struct group_offset o = { .offset = -1 };
	struct call q = { .out = scratch };
	size_t key_len;

	scratch->len = 0;
	if (!put_key(host, stored, &q) ||
	    (stored->value_len != RECORD_NULL &&
	     group_offset_decode(stored->value, stored->value_len, &o)))
		return false;
	key_len = scratch->len;
	if (group_offset_is_committed(&o)) {
		out_i16(&q, VALUE_OFFSET);
		out_i64(&q, o.negative_offset ?: o.offset);
		out_i32(&q, o.has_client_epoch ? o.client_epoch : -1);
		out_text(&q, (struct word){ o.metadata, o.metadata_len });
		out_i64(&q, o.commit_ms);
	}
	if (buf_err(scratch))
		return false;
	*ret = (struct record){ .key = scratch->data,
				.key_len = (uint32_t)key_len,
				.value = scratch->data + key_len,
				.value_len = (uint32_t)(scratch->len - key_len) ?: RECORD_NULL,
				.timestamp_ms = stored->timestamp_ms,
				.offset = stored->offset };
	return true;
}

struct record offsets_view_placeholder(int64_t offset, int64_t timestamp_ms)
{
	static const uint8_t key[10] = { [1] = KEY_OFFSET };

	return (struct record){ .key = key,
				.key_len = sizeof(key),
				.value_len = RECORD_NULL,
				.timestamp_ms = timestamp_ms,
				.offset = offset };
}

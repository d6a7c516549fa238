/* The entries of a fetch session, and the changes that a request makes to them. */
#include "daemon/kafka/fetch.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* A larger session is not kept. It has room for REQUEST_PARTITIONS_MAX topics with valid names. */
#define SESSION_BYTES_MAX (128U * MIB)

/* ---- Topics ---- */

static struct fetch_topic *in_topic(struct fetch_session *s, struct call *q)
{
	bool is_id = s->has_topic_ids;
	struct fetch_topic *t;
	struct topic_key key;

	in_topic_key(q, is_id, &key);
	t = q->in.err ? NULL : malloc(sizeof(*t) + key.name.len);
	if (!t) {
		q->in.err = -EBADMSG;
		return NULL;
	}
	*t = (struct fetch_topic){ .key = key, .refs = 1 };
	s->bytes += sizeof(*t) + key.name.len;
	if (!is_id) {
		memcpy(t->name, key.name.text, key.name.len);
		t->key.name.text = t->name;
	}
	t->hash = is_id ? hash_xxh3(key.id, sizeof(key.id)) : hash_xxh3(t->name, key.name.len);
	return t;
}

static void topic_unref(struct fetch_session *s, struct fetch_topic *t)
{
	if (--t->refs)
		return;
	s->bytes -= sizeof(*t) + t->key.name.len;
	free(t);
}

bool fetch_topic_equals(const struct fetch_topic *a, const struct fetch_topic *b)
{
	return a == b || (a->hash == b->hash && a->key.name.len == b->key.name.len &&
			  !memcmp(a->key.id, b->key.id, sizeof(a->key.id)) &&
			  !memcmp(a->name, b->name, a->key.name.len));
}

/* ---- Entries ---- */

static uint32_t hash_of(const struct fetch_topic *t, int32_t number)
{
	return (uint32_t)hash_xxh3_seed(&number, sizeof(number), t->hash);
}

static struct fetch_entry *entry_find(const struct fetch_session *s, const struct fetch_topic *t,
				      int32_t number)
{
	TABLE_FOREACH(pos, &s->table, hash_of(t, number)) {
		struct fetch_entry *e = CONTAINER_OF(pos, struct fetch_entry, by_key);

		if (e->number == number && fetch_topic_equals(e->topic, t))
			return e;
	}
	return NULL;
}

static void entry_free(struct fetch_entry *e)
{
	list_remove(&e->link);
	list_remove(&e->dirty_link);
	list_remove(&e->watch_link);
	e->session->cnt--;
	e->session->bytes -= sizeof(*e);
	topic_unref(e->session, e->topic);
	free(e);
}

/* Finds or creates an entry. Returns NULL if the session is full or there is no memory. */
static struct fetch_entry *entry_get(struct fetch_session *s, struct fetch_topic *t, int32_t number)
{
	struct fetch_entry *e = entry_find(s, t, number);

	if (e)
		return e;
	e = s->cnt < REQUEST_PARTITIONS_MAX ? malloc(sizeof(*e)) : NULL;
	if (!e)
		return NULL;
	*e = (struct fetch_entry){ .session = s,
				   .topic = t,
				   .number = number,
				   .is_new = true,
				   .sent_start = -1,
				   .sent_end = -1 };
	t->refs++;
	list_put(&s->entries, &e->link);
	list_init(&e->dirty_link);
	list_init(&e->watch_link);
	s->cnt++;
	s->bytes += sizeof(*e);
	if (s->id)
		hash_table_add(&s->table, &e->by_key, hash_of(t, number));
	return e;
}

void fetch_entry_touch(struct fetch_entry *e)
{
	list_set(&e->session->dirty, &e->dirty_link, true);
}

void fetch_entry_watch(struct fetch_entry *e, struct be_partition *p)
{
	if (e->part == p)
		return;
	list_remove(&e->watch_link);
	e->part = p;
	if (p)
		list_put(&p->fetchers, &e->watch_link);
}

/* ---- Requests ---- */

static void in_partition(struct fetch_session *s, struct fetch_topic *t, struct call *q)
{
	struct fetch_entry *e = entry_get(s, t, in_i32(q));
	int32_t max_bytes;

	if (!e) {
		q->in.err = -ENOMEM;
		return;
	}
	e->epoch = q->version >= 9 ? in_i32(q) : -1;
	e->offset = in_i64(q);
	e->doubt = DOUBT_NONE;
	if (q->version >= 12)
		in_i32(q); /* the epoch of the last fetched record */
	if (q->version >= 5)
		in_i64(q); /* a follower's log start offset */
	max_bytes = in_i32(q);
	e->max_bytes = (uint32_t)MAX(max_bytes, 0);
	in_tags(q);
	fetch_entry_touch(e);
}

static void in_forgotten(struct fetch_session *s, struct fetch_topic *t, struct call *q)
{
	int32_t number = in_i32(q);
	struct fetch_entry *e = entry_find(s, t, number);

	if (!e)
		return;
	hash_table_remove(&s->table, &e->by_key);
	entry_free(e);
}

static void in_topics(struct fetch_session *s, struct call *q,
		      void (*each)(struct fetch_session *s, struct fetch_topic *t, struct call *q))
{
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct fetch_topic *t = in_topic(s, q);

		if (!t)
			return;
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			each(s, t, q);
		in_tags(q);
		topic_unref(s, t);
	}
}

void fetch_session_update(struct fetch_session *s, struct call *q)
{
	in_topics(s, q, in_partition);
	if (q->version >= 7)
		in_topics(s, q, in_forgotten);
}

static void set_charge(struct fetch_session *s, size_t bytes)
{
	struct memory *m = &s->fetch->front->host->memory;
	uint32_t uid = s->fetch->connection->stream->who.uid;

	if (bytes == s->charged)
		return;
	memory_charge(m, MEMORY_STATE, uid, bytes);
	memory_release(m, MEMORY_STATE, uid, s->charged);
	s->charged = bytes;
}

/* A client can do without a session, so sessions leave half of the budget to the groups. */
bool fetch_session_charge(struct fetch_session *s)
{
	const struct memory *m = &s->fetch->front->host->memory;
	size_t before = s->charged;

	set_charge(s, s->bytes > MEMORY_SMALL_BYTES ? s->bytes : 0);
	return s->charged <= before || (s->bytes <= SESSION_BYTES_MAX &&
					(!m->limit || m->held[MEMORY_STATE].total <= m->limit / 2));
}

struct fetch_session *fetch_session_new(struct fetch *f, int32_t id, bool has_topic_ids)
{
	struct fetch_session *s = malloc(sizeof(*s));

	if (!s)
		return NULL;
	*s = (struct fetch_session){ .fetch = f,
				     .id = id,
				     .has_topic_ids = has_topic_ids,
				     .checked_ms = f->front->host->mono_us / 1000 };
	list_init(&s->entries);
	list_init(&s->dirty);
	return s;
}

void fetch_session_free(struct fetch_session *s)
{
	if (!s)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &s->entries)
		entry_free(LIST_ENTRY(pos, struct fetch_entry, link));
	set_charge(s, 0);
	hash_table_fini(&s->table);
	free(s);
}

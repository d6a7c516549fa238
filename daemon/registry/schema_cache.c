#include "daemon/registry/schema_cache.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* Each compiled schema has a copy of its references, so their total is not bounded by
 * SCHEMA_BYTES_MAX. Past this limit, all of them are freed. */
#define HELD_MAX (2 * ALL_SHARES((uint64_t)SCHEMA_BYTES_MAX))
/* The work of a compilation in addition to its bytes. */
#define COMPILE_WORK 1024U

static_assert(SCHEMA_REACH_MAX <= SCHEMA_REFERENCE_MAX &&
		      SCHEMA_REACH_BYTES_MAX + SCHEMA_REACH_MAX * METADATA_STR_MAX <=
			      SCHEMA_REFERENCES_LEN_MAX,
	      "every reach can be compiled");

struct cached_schema {
	uint32_t id;
	uint32_t bytes; /* of its sources */
	uint64_t key;
	uint64_t form_hash;
	struct schema *schema; /* owned; may be NULL */
	bool has_form;
	bool is_live; /* used only during evict() */
};

/* ---- References ---- */

static struct reached *find_reached(struct reach *reach, const char *name)
{
	uint64_t hash = hash_xxh3(name, strlen(name));

	for (uint32_t i = 0; i < reach->cnt; i++)
		if (reach->v[i].name_hash == hash && !strcmp(reach->v[i].ref.name, name))
			return &reach->v[i];
	return NULL;
}

static bool add_reached(const struct metadata *md, struct reach *reach, const uint8_t *references,
			size_t len)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(references, len);

	while (metadata_next_reference(&c, &ref)) {
		const struct metadata_schema *m;

		if (find_reached(reach, ref.name))
			continue;
		m = metadata_resolve(md, &ref);
		ASSERT(m);
		if (reach->cnt == SCHEMA_REACH_MAX ||
		    reach->bytes + m->len > SCHEMA_REACH_BYTES_MAX)
			return false;
		reach->bytes += m->len;
		reach->v[reach->cnt++] =
			(struct reached){ ref, hash_xxh3(ref.name, strlen(ref.name)), m, false };
	}
	return true;
}

int reach_new(const struct metadata *md, const uint8_t *references, size_t len, struct reach **ret,
	      char ret_message[SENTENCE_MAX])
{
	struct reach *reach = malloc(sizeof(*reach));
	bool fits;

	if (!reach)
		return -ENOMEM;
	reach->cnt = 0;
	reach->bytes = 0;
	fits = add_reached(md, reach, references, len);
	for (uint32_t i = 0; fits && i < reach->cnt; i++)
		fits = add_reached(md, reach, reach->v[i].schema->references,
				   reach->v[i].schema->references_len);
	if (fits) {
		*ret = reach;
		return 0;
	}
	free(reach);
	return sentence_fail(
		ret_message, -EBADMSG,
		"the direct and indirect references of a schema are limited to %u schemas "
		"and %u bytes",
		SCHEMA_REACH_MAX, SCHEMA_REACH_BYTES_MAX);
}

/* Finds a reference in the rest of the list that has not been listed. */
static struct reached *next_unlisted(struct reach *reach, struct cursor *list)
{
	struct metadata_reference ref;

	while (metadata_next_reference(list, &ref)) {
		struct reached *to = find_reached(reach, ref.name);

		ASSERT(to);
		if (!to->is_listed)
			return to;
	}
	return NULL;
}

/* Lists each schema after those that it depends on. */
static void list_reach(struct reach *reach, struct schema_reference *ret)
{
	struct {
		struct reached *at;
		struct cursor list;
	} stack[SCHEMA_REACH_MAX];
	uint32_t depth = 0, cnt = 0;

	for (uint32_t i = 0; i < reach->cnt; i++) {
		struct reached *at = reach->v[i].is_listed ? NULL : &reach->v[i];

		while (at || depth) {
			if (at) {
				at->is_listed = true;
				stack[depth].at = at;
				cur_init(&stack[depth++].list, at->schema->references,
					 at->schema->references_len);
			} else {
				at = stack[--depth].at;
				ret[cnt++] =
					(struct schema_reference){ at->ref.name, at->schema->text,
								   at->schema->len };
			}
			at = depth ? next_unlisted(reach, &stack[depth - 1].list) : NULL;
		}
	}
	POST(cnt == reach->cnt);
}

int reach_compile(struct reach *reach, struct word text, enum schema_format format,
		  struct schema **ret, char ret_message[SENTENCE_MAX])
{
	struct schema_reference list[SCHEMA_REACH_MAX];

	list_reach(reach, list);
	return schema_new_with(text.text, text.len, format, list, reach->cnt, ret, ret_message);
}

/* ---- The cache ---- */

static void drop(struct schema_cache *c, struct cached_schema *e)
{
	c->held -= e->schema ? e->bytes : 0;
	schema_free(e->schema);
	e->schema = NULL;
}

void schema_cache_fini(struct schema_cache *c)
{
	for (uint32_t i = 0; i < c->cnt; i++)
		drop(c, &c->v[i]);
	free(c->v);
}

/* The hash covers the ids of the references. After a permanent delete, an import may give those ids
 * other texts. */
static uint64_t key_of(const struct metadata_schema *m)
{
	return m->hash + (m->references_len ? (uint64_t)m->created_ms : 0);
}

/* Returns the entry of m or NULL, and in either case its index. */
static struct cached_schema *find(const struct schema_cache *c, const struct metadata_schema *m,
				  uint32_t *ret_idx)
{
	uint32_t low = ARRAY_SEARCH(
		i, 0, c->cnt, c->v[i].id != m->id ? c->v[i].id < m->id : c->v[i].key < key_of(m));

	*ret_idx = low;
	return low < c->cnt && c->v[low].id == m->id && c->v[low].key == key_of(m) ? &c->v[low]
										   : NULL;
}

/* Removes the entries of schemas that were deleted permanently. */
static void evict(struct schema_cache *c, const struct metadata *md)
{
	const struct metadata_schema *m;
	uint32_t cnt = 0, idx;

	for (struct metadata_walk w = { 0 }; (m = metadata_next_schema(md, &w));)
		if (find(c, m, &idx))
			c->v[idx].is_live = true;
	for (uint32_t i = 0; i < c->cnt; i++) {
		if (!c->v[i].is_live) {
			drop(c, &c->v[i]);
			continue;
		}
		c->v[i].is_live = false;
		c->v[cnt++] = c->v[i];
	}
	c->cnt = cnt;
}

/* Finds or adds the entry of m. Returns NULL if out of memory. */
static struct cached_schema *entry_of(struct schema_cache *c, const struct metadata *md,
				      const struct metadata_schema *m)
{
	struct cached_schema *v;
	uint32_t idx;

	if (find(c, m, &idx))
		return &c->v[idx];
	if (c->cnt == c->cap) {
		evict(c, md);
		v = reallocarray(c->v, 2 * (size_t)c->cnt + 16, sizeof(*v));
		if (!v)
			return NULL;
		c->v = v;
		c->cap = 2 * c->cnt + 16;
		find(c, m, &idx);
	}
	ARRAY_OPEN_GAP(c->v, c->cnt, idx);
	c->v[idx] = (struct cached_schema){ .id = m->id, .key = key_of(m) };
	return &c->v[idx];
}

static int compile(struct schema_cache *c, const struct metadata *md,
		   const struct metadata_schema *m, struct cached_schema *e, char *message)
{
	struct reach *reach;
	int r = reach_new(md, m->references, m->references_len, &reach, message);

	if (r)
		return r;
	e->bytes = (uint32_t)(m->len + reach->bytes);
	c->work += e->bytes + COMPILE_WORK;
	if (c->held + e->bytes > HELD_MAX)
		for (uint32_t i = 0; i < c->cnt; i++)
			drop(c, &c->v[i]);
	r = reach_compile(reach, (struct word){ m->text, m->len }, (enum schema_format)m->format,
			  &e->schema, message);
	free(reach);
	c->held += r ? 0 : e->bytes;
	/* The schema compiled when it was registered, but perhaps in another topicfs release. */
	return r == -EINVAL || r == -ENODATA ? -EBADMSG : r;
}

int schema_cache_get(struct schema_cache *c, const struct metadata *md,
		     const struct metadata_schema *m, struct schema **ret,
		     char ret_message[SENTENCE_MAX])
{
	struct cached_schema *e = entry_of(c, md, m);
	int r;

	if (!e)
		return -ENOMEM;
	r = e->schema ? 0 : compile(c, md, m, e, ret_message);
	if (!r)
		*ret = e->schema;
	return r;
}

int schema_cache_has_form(struct schema_cache *c, const struct metadata *md,
			  const struct metadata_schema *m, const struct buf *form,
			  uint64_t form_hash, uint64_t work_end)
{
	struct cached_schema *e = entry_of(c, md, m);
	char message[SENTENCE_MAX];
	struct buf own = { 0 };
	bool was_compiled;
	int r;

	if (!e)
		return -ENOMEM;
	if (e->has_form && e->form_hash != form_hash)
		return 0;
	if (!e->has_form && c->work >= work_end)
		return -EAGAIN;
	was_compiled = e->schema;
	c->work += was_compiled ? m->len : 0;
	r = was_compiled ? 0 : compile(c, md, m, e, message);
	if (!r)
		r = schema_canonical(e->schema, &own);
	if (!was_compiled)
		drop(c, e);
	/* A schema that no longer compiles is equal to no other. */
	if (r != -ENOMEM) {
		e->has_form = true;
		e->form_hash = r ? 0 : hash_xxh3(own.data, own.len);
		r = !r && own.len == form->len &&
		    (!own.len || !memcmp(own.data, form->data, own.len));
	}
	buf_fini(&own);
	return r;
}

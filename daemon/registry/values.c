#include "daemon/registry/values.h"

#include "daemon/core/host.h"
#include "daemon/registry/schemas.h"
#include "lib/base/array.h"
#include "lib/base/hash.h"
#include "lib/base/sort.h"
#include "lib/schema/plain.h"
#include "lib/schema/schema.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Compiling a byte of a schema takes about as long as decoding this many bytes. */
#define COMPILE_COST 32U

/* One version of a subject. Several subjects can have the same id, with different permissions. */
struct value_schema {
	uint32_t id;
	struct acl_object subject;	 /* its name is borrowed, like `m` */
	const struct metadata_schema *m; /* borrowed until the metadata changes */
	bool is_used, is_broken;	 /* it was needed before; it does not compile */
};

void values_fini(struct values *v)
{
	free(v->schemas);
	*v = (struct values){ 0 };
}

static void add_schema(struct buf *all, const struct metadata_schema *m,
		       const struct acl_object *subject)
{
	const struct value_schema s = { .id = m->id, .subject = *subject, .m = m };

	buf_put(all, &s, sizeof(s));
}

static int update_index(struct host *host)
{
	const struct metadata *md = host_metadata(host);
	const uint64_t applied = metadata_applied_index(md) + 1;
	const struct metadata_subject *s;
	const struct metadata_deleted *d;
	struct values *v = host->values;
	struct buf all = { 0 };

	if (v->applied == applied)
		return 0;
	values_fini(v);
	for (uint32_t i = 0; (s = metadata_subject_at(md, i)); i++) {
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			add_schema(&all, s->schemas[k], ACL_OBJECT(ACL_SUBJECT, s));
	}
	for (d = metadata_deleted_from(md, 0); d; d = metadata_deleted_from(md, d->serial + 1))
		add_schema(&all, d->schema,
			   &(struct acl_object){ ACL_SUBJECT, d->subject, d->uid, d->gid, d->mode,
						 NULL });
	if (buf_err(&all)) {
		buf_fini(&all);
		return -ENOMEM;
	}
	*v = (struct values){ (struct value_schema *)all.data, all.len / sizeof(*v->schemas),
			      applied };
	if (v->cnt)
		qsort(v->schemas, v->cnt, sizeof(*v->schemas), order_u32);
	return 0;
}

/* Decoded values show a schema's field names, so the rule is that of reading the version's file. */
static bool may_read(const struct host *host, const struct identity *who,
		     const struct value_schema *s)
{
	return host_allows(host, who, &s->subject, ACL_READ, MAY_READ | MAY_SEARCH);
}

static struct value_schema *find_readable(const struct host *host, const struct identity *who,
					  uint32_t id)
{
	const struct values *v = host->values;
	size_t low = ARRAY_SEARCH(i, 0, v->cnt, v->schemas[i].id < id);

	for (; low < v->cnt && v->schemas[low].id == id; low++)
		if (may_read(host, who, &v->schemas[low]))
			return &v->schemas[low];
	return NULL;
}

int be_value_decode(struct host *host, const struct identity *who, const void *data, size_t len,
		    struct buf *out, uint64_t *cost)
{
	const size_t mark = out->len;
	char message[SENTENCE_MAX];
	struct value_schema *s;
	struct schema *schema;
	uint32_t id;
	int r = update_index(host);

	if (r)
		return r;
	s = schema_is_packed(data, len, &id) ? find_readable(host, who, id) : NULL;
	if (!s || s->is_broken)
		return s ? -EBADMSG : -ENOENT;
	if (!s->is_used)
		*cost += (uint64_t)COMPILE_COST * s->m->len;
	s->is_used = true;
	r = schemas_compiled(host->schemas, s->m, &schema, message);
	if (r) {
		s->is_broken = r != -ENOMEM;
		return r;
	}
	r = schema_decode(schema, data, len, out, message);
	*cost += r ? plain_limit(s->m->len, len) : out->len - mark;
	return r;
}

int be_value_fingerprint(struct host *host, const struct identity *who, uint64_t *ret)
{
	uint64_t hash = 0;
	uint32_t last = 0;
	int r = update_index(host);

	if (r)
		return r;
	for (size_t i = 0; i < host->values->cnt; i++) {
		const struct value_schema *s = &host->values->schemas[i];

		if (s->id == last || !may_read(host, who, s))
			continue;
		hash = hash_xxh3((uint64_t[]){ hash, s->id, s->m->hash }, 3 * sizeof(uint64_t));
		last = s->id;
	}
	*ret = hash;
	return 0;
}

int be_value_encode(struct host *host, const struct be_topic *t, const void *json, size_t len,
		    struct buf *out, struct be_why *why)
{
	const struct metadata_subject *subject =
		t->schema ? metadata_find_subject(host_metadata(host), t->schema) : NULL;
	const struct metadata_schema *m = subject ? metadata_last_schema(subject) : NULL;
	char message[SENTENCE_MAX] = "";
	struct schema *schema;
	int r;

	if (!m || m->format == SCHEMA_JSON)
		return -ENOENT;
	r = schemas_compiled(host->schemas, m, &schema, message);
	if (!r)
		r = schema_encode(schema, m->id, json, len, schemas_budget(host->schemas), out,
				  message);
	if (r)
		snprintf(why->text, sizeof(why->text), "%.300s (schemas/%.60s/%u)", message,
			 t->schema, m->version);
	return r == -ENOENT ? -EBADMSG : r;
}

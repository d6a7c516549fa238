#include "daemon/registry/schemas_impl.h"

#include "lib/base/pattern.h"
#include "lib/base/sort.h"
#include "lib/schema/contract.h"
#include "lib/schema/steps.h"

#include <errno.h>
#include <stdlib.h>

struct schemas {
	struct host *host; /* borrowed */
	struct schema_cache cache;
	/* The remaining validation budget, and the request that it belongs to. */
	struct schema_budget left;
	uint32_t request;
};

static_assert(SCHEMA_PROTOBUF == METADATA_FORMAT_MAX && SCHEMA_AVRO == METADATA_FORMAT_PUT_MAX,
	      "the metadata uses the same numbers");

struct schemas *schemas_new(struct host *host)
{
	struct schemas *s = calloc(1, sizeof(*s));

	if (s)
		*s = (struct schemas){ .host = host, .left = SCHEMA_BUDGET };
	return s;
}

void schemas_free(struct schemas *s)
{
	if (!s)
		return;
	schema_cache_fini(&s->cache);
	free(s);
}

struct schema_cache *schemas_cache(struct host *host)
{
	return &host->schemas->cache;
}

/* ---- Validating values ---- */

int schemas_compiled(struct schemas *s, const struct metadata_schema *m, struct schema **ret,
		     char *message)
{
	return schema_cache_get(&s->cache, host_metadata(s->host), m, ret, message);
}

struct schema_budget *schemas_budget(struct schemas *s)
{
	if (s->request != s->host->disk->round)
		s->left = SCHEMA_BUDGET;
	s->request = s->host->disk->round;
	return &s->left;
}

/* A packed value is validated against the version that it names, any other against the latest. */
static const struct metadata_schema *find_version(const struct metadata_subject *subject,
						  bool is_packed, uint32_t id)
{
	if (!is_packed)
		return metadata_last_schema(subject);
	for (uint32_t i = subject->schema_cnt; i-- > 0;)
		if (subject->schemas[i]->id == id)
			return subject->schemas[i];
	return NULL;
}

int schemas_check(struct schemas *s, const struct be_topic *t, const void *value, size_t len,
		  struct be_why *why)
{
	const struct metadata_subject *subject =
		metadata_find_subject(host_metadata(s->host), t->schema);
	uint32_t id = 0;
	bool is_packed = schema_is_packed(value, len, &id);
	const struct metadata_schema *m = subject ? find_version(subject, is_packed, id) : NULL;
	char message[SENTENCE_MAX] = "";
	struct schema *schema;
	size_t head = is_packed ? SCHEMA_PACK_LEN : 0;
	int r;

	if (!subject)
		return why_fail(
			why, -EBADMSG,
			"schemas/%s does not exist; create it, or change the topic's schema "
			"setting",
			t->schema);
	if (!m)
		return why_fail(why, -EBADMSG, "schemas/%s has no version with id %u", t->schema,
				id);
	r = schemas_compiled(s, m, &schema, message);
	if (!r)
		r = schema_check(schema, (const char *)value + head, len - head, is_packed,
				 schemas_budget(s), message);
	if (r)
		snprintf(why->text, sizeof(why->text), "%.300s (schemas/%.60s/%u)", message,
			 t->schema, m->version);
	return r;
}

bool schemas_are_short(const struct schemas *s)
{
	return s->request == s->host->disk->round &&
	       (s->left.steps < STEPS_TO_CHECK || s->left.work < PATTERN_WORK);
}

/* ---- Lookups ---- */

static bool put_subject(const struct metadata_subject *s, struct be_subject *ret)
{
	if (s)
		*ret = (struct be_subject){ .name = s->name,
					    .serial = s->serial,
					    .uid = s->uid,
					    .gid = s->gid,
					    .mode = s->mode,
					    .has_config = s->config.compatibility !=
								  METADATA_COMPATIBILITY_UNSET ||
							  s->config.mode || s->config.normalize,
					    .created_ms = s->created_ms,
					    .changed_ms = s->changed_ms };
	return s;
}

bool be_subject_find(struct host *host, const char *name, struct be_subject *ret)
{
	return put_subject(metadata_find_subject(host_metadata(host), name), ret);
}

bool be_subject_by_serial(struct host *host, uint64_t serial, struct be_subject *ret)
{
	return put_subject(metadata_find_subject_serial(host_metadata(host), serial), ret);
}

bool be_subject_at(struct host *host, uint32_t idx, struct be_subject *ret)
{
	return put_subject(metadata_subject_at(host_metadata(host), idx), ret);
}

static struct be_schema schema_of(const struct metadata_schema *m)
{
	return (struct be_schema){ .version = m->version,
				   .id = m->id,
				   .format = schema_format_name((enum schema_format)m->format),
				   .stored = m,
				   .created_ms = m->created_ms };
}

bool be_schema_from(struct host *host, const char *subject, uint32_t version, struct be_schema *ret)
{
	const struct metadata_subject *s = metadata_find_subject(host_metadata(host), subject);
	const struct metadata_schema *m = s ? metadata_schema_from(s, version) : NULL;

	if (m)
		*ret = schema_of(m);
	return m;
}

bool be_schema_deleted_from(struct host *host, uint64_t serial, struct be_subject *ret_subject,
			    struct be_schema *ret)
{
	const struct metadata_deleted *d = metadata_deleted_from(host_metadata(host), serial);

	if (!d)
		return false;
	*ret_subject = (struct be_subject){ .name = d->subject,
					    .serial = d->serial,
					    .uid = d->uid,
					    .gid = d->gid,
					    .mode = d->mode,
					    .changed_ms = d->schema->created_ms };
	*ret = schema_of(d->schema);
	return true;
}

void schemas_put_line(const char *subject, const struct metadata_schema *m, uint64_t serial,
		      struct buf *out)
{
	struct metadata_reference ref;
	struct cursor c;

	buf_printf(out, "id=%u subject=%s version=%u format=%s size=%u", m->id, subject, m->version,
		   schema_format_name((enum schema_format)m->format), m->len);
	if (serial)
		buf_printf(out, " serial=%llu", (unsigned long long)serial);
	cur_init(&c, m->references, m->references_len);
	for (unsigned i = 0; metadata_next_reference(&c, &ref); i++)
		buf_printf(out, "%s%s/%u", i ? "," : " references=", ref.subject, ref.version);
	buf_put_str(out, m->contract_len ? " contract=true\n" : "\n");
}

void schemas_text(struct host *host, struct buf *out)
{
	struct metadata_walk w = { 0 };
	const struct metadata_schema *m;

	while ((m = metadata_next_schema(host_metadata(host), &w)) && !w.deleted)
		schemas_put_line(w.subject, m, 0, out);
}

int be_schema_subject_text(struct host *host, const char *subject, struct buf *out)
{
	const struct metadata_subject *s = metadata_find_subject(host_metadata(host), subject);

	for (uint32_t i = 0; s && i < s->schema_cnt; i++)
		schemas_put_line(s->name, s->schemas[i], 0, out);
	return buf_err(out);
}

static int order_versions(const void *a, const void *b)
{
	const struct metadata_schema *const *x = a, *const *y = b;

	return strcmp((*x)->subject->name, (*y)->subject->name)
		       ?: order_u32(&(*x)->version, &(*y)->version);
}

int be_schema_id_text(struct host *host, uint32_t id, struct buf *out)
{
	const size_t size = sizeof(struct metadata_schema *);
	const struct metadata_schema *const *v;
	struct buf found = { 0 };
	int r;

	metadata_list_with_id(host_metadata(host), id, &found);
	buf_sort(&found, size, order_versions);
	v = (const void *)found.data;
	for (size_t i = 0; i < found.len / size; i++)
		schemas_put_line(v[i]->subject->name, v[i], 0, out);
	r = buf_err(&found) ?: buf_err(out);
	buf_fini(&found);
	return r;
}

int be_schema_deleted_text(struct host *host, struct buf *out)
{
	const struct metadata_deleted *d;

	for (uint64_t serial = 0; (d = metadata_deleted_from(host_metadata(host), serial));
	     serial = d->serial + 1)
		schemas_put_line(d->subject, d->schema, d->serial, out);
	return buf_err(out);
}

/* A Protobuf schema may have been registered as text or as a descriptor. */
static int print_text(struct host *host, const struct metadata_schema *m, bool as_descriptor,
		      struct buf *out)
{
	char message[SENTENCE_MAX];
	struct schema *schema;
	int r = m->format == SCHEMA_PROTOBUF ? schemas_compiled(host->schemas, m, &schema, message)
					     : -EBADMSG;

	if (!r)
		return schema_text(schema, as_descriptor, out);
	if (r == -ENOMEM || as_descriptor)
		return r;
	buf_put(out, m->text, m->len);
	return buf_err(out);
}

static int print_contract(const struct metadata_schema *m, struct buf *out)
{
	struct contract contract = contract_decode(m->contract, m->contract_len);

	buf_put_str(out, "contract ");
	contract_print(&contract, out);
	buf_put_u8(out, '\n');
	return buf_err(out);
}

int be_schema_print(struct host *host, const struct be_schema *schema, enum be_schema_view view,
		    struct buf *out)
{
	const struct metadata_schema *m = schema->stored;
	struct metadata_reference ref;
	struct cursor c;

	if (view == BE_SCHEMA_CONTRACT)
		return m->contract_len ? print_contract(m, out) : 0;
	if (view != BE_SCHEMA_REFERENCES)
		return print_text(host, m, view == BE_SCHEMA_DESCRIPTOR, out);
	cur_init(&c, m->references, m->references_len);
	while (metadata_next_reference(&c, &ref))
		buf_printf(out, "reference subject=%s version=%u name=%s\n", ref.subject,
			   ref.version, ref.name);
	return buf_err(out);
}

/* ---- Changes ---- */

static void put_name(struct metadata_cmd *cmd, const char *name)
{
	snprintf(cmd->name, sizeof(cmd->name), "%s", name);
}

int be_subject_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		      struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_CREATE,
				    .actor = metadata_actor_of(c->uid),
				    .uid = c->uid,
				    .gid = c->gid,
				    .mode = (uint16_t)mode };

	if (strlen(name) > TOPIC_NAME_MAX)
		return why_fail(why, -ENAMETOOLONG,
				"a subject name must be at most 249 characters long");
	put_name(&cmd, name);
	return host_propose(host, &cmd, token, why);
}

int be_subject_delete(struct host *host, uint32_t uid, const char *name, struct completion *token,
		      struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_DELETE,
				    .actor = metadata_actor_of(uid) };

	put_name(&cmd, name);
	return host_propose(host, &cmd, token, why);
}

int be_subject_perm(struct host *host, uint32_t uid, const char *name, const struct be_perm *perm,
		    struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd;

	host_perms_cmd(METADATA_SUBJECT_PERMS, uid, perm, &cmd);
	put_name(&cmd, name);
	return host_propose(host, &cmd, token, why);
}

int be_schema_delete(struct host *host, uint32_t uid, const char *name, uint32_t version,
		     bool is_permanent, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = is_permanent ? METADATA_SCHEMA_DELETE
							 : METADATA_SCHEMA_SOFT_DELETE,
				    .actor = metadata_actor_of(uid),
				    .schema_version = version };

	put_name(&cmd, name);
	return host_propose(host, &cmd, token, why);
}

int be_schema_purge(struct host *host, uint32_t uid, const char *name, uint64_t serial,
		    struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SCHEMA_PURGE,
				    .actor = metadata_actor_of(uid),
				    .deleted_serial = serial };

	put_name(&cmd, name);
	return host_propose(host, &cmd, token, why);
}

int be_schema_rehearse(struct host *host, struct metadata *copy, struct metadata_cmd *cmd,
		       struct be_why *why)
{
	return host->ops->rehearse(host, copy, cmd, why);
}

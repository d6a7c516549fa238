#include "daemon/broker/schemas.h"

#include "base/pattern.h"
#include "daemon/broker/broker.h"
#include "schema/schema.h"
#include "schema/steps.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct compiled {
	uint32_t id;
	uint64_t hash;
	struct schema *schema; /* owned */
	bool is_live;	       /* used only during evict() */
};

struct schemas {
	struct broker *b;	   /* borrowed */
	struct compiled *compiled; /* owned; sorted by id */
	uint32_t cnt;
	/* The remaining validation budget, and the request that it belongs to. */
	struct schema_budget left;
	uint32_t request;
};

static const char *const compatibility_choices[] = { "none",
						     "backward",
						     "forward",
						     "full",
						     "backward_transitive",
						     "forward_transitive",
						     "full_transitive",
						     NULL };
static_assert(ARRAY_CNT(compatibility_choices) == METADATA_COMPATIBILITY_UNSET + 1, "one for each");
static_assert(SCHEMA_AVRO == METADATA_FORMAT_MAX, "the metadata know the same");

struct subject_config {
	int64_t compatibility;
};

static const struct setting subject_settings[] = {
	{ .name = "compatibility",
	  .type = SETTING_CHOICE,
	  .choices = compatibility_choices,
	  .def = COMPATIBILITY_BACKWARD,
	  .field = offsetof(struct subject_config, compatibility),
	  .help = "Which earlier versions a new version must be able to read, or be readable by" },
};

struct schemas *schemas_new(struct broker *b)
{
	struct schemas *s = calloc(1, sizeof(*s));

	if (s)
		*s = (struct schemas){ .b = b, .left = SCHEMA_BUDGET };
	return s;
}

void schemas_free(struct schemas *s)
{
	if (!s)
		return;
	for (uint32_t i = 0; i < s->cnt; i++)
		schema_free(s->compiled[i].schema);
	free(s->compiled);
	free(s);
}

static const struct metadata *state(struct broker *b)
{
	return metalog_state(b->host.meta);
}

static enum schema_compatibility compatibility_of(const struct metadata_subject *s)
{
	return s->compatibility == METADATA_COMPATIBILITY_UNSET
		       ? COMPATIBILITY_BACKWARD
		       : (enum schema_compatibility)s->compatibility;
}

/* ---- Validating values ---- */

static int compile(const struct metadata_schema *m, struct schema **ret, char *message)
{
	int r = schema_new(m->text, m->len, (enum schema_format)m->format, ret, message);

	/* The schema compiled when it was registered, but perhaps in another topicfs release. */
	return r == -EINVAL || r == -ENODATA ? -EBADMSG : r;
}

/* The index of the first compiled schema whose id is not below this one. */
static uint32_t compiled_idx(const struct schemas *s, uint32_t id)
{
	uint32_t low = 0, high = s->cnt;

	while (low < high) {
		uint32_t mid = low + (high - low) / 2;

		if (s->compiled[mid].id < id)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

static struct compiled *find_compiled(const struct schemas *s, const struct metadata_schema *m)
{
	uint32_t i = compiled_idx(s, m->id);

	if (i == s->cnt || s->compiled[i].id != m->id || s->compiled[i].hash != m->hash)
		return NULL;
	return &s->compiled[i];
}

/* Frees the compiled schemas that no subject has any more. */
static void evict(struct schemas *s)
{
	const struct metadata_subject *subject;
	uint32_t kept = 0;

	for (uint32_t i = 0; (subject = metadata_subject_at(state(s->b), i)); i++) {
		for (uint32_t k = 0; k < subject->schema_cnt; k++) {
			struct compiled *c = find_compiled(s, subject->schemas[k]);

			if (c)
				c->is_live = true;
		}
	}
	/* Stored records are still decoded with soft-deleted versions. */
	for (const struct metadata_deleted *d = metadata_deleted_from(state(s->b), 0); d;
	     d = metadata_deleted_from(state(s->b), d->serial + 1)) {
		struct compiled *c = find_compiled(s, d->schema);

		if (c)
			c->is_live = true;
	}
	for (uint32_t i = 0; i < s->cnt; i++) {
		struct compiled c = s->compiled[i];

		if (c.is_live)
			s->compiled[kept++] = (struct compiled){ c.id, c.hash, c.schema, false };
		else
			schema_free(c.schema);
	}
	s->cnt = kept;
}

static int get_compiled(struct schemas *s, const struct metadata_schema *m, struct schema **ret,
			char *message)
{
	struct compiled *c = find_compiled(s, m);
	uint32_t at;
	int r;

	if (c) {
		*ret = c->schema;
		return 0;
	}
	evict(s);
	c = reallocarray(s->compiled, s->cnt + 1, sizeof(*c));
	if (!c)
		return -ENOMEM;
	s->compiled = c;
	r = compile(m, ret, message);
	if (r)
		return r;
	at = compiled_idx(s, m->id);
	memmove(c + at + 1, c + at, (s->cnt++ - at) * sizeof(*c));
	c[at] = (struct compiled){ .id = m->id, .hash = m->hash, .schema = *ret };
	return 0;
}

int schemas_compiled(struct schemas *s, const struct metadata_schema *m, struct schema **ret,
		     char *message)
{
	return get_compiled(s, m, ret, message);
}

struct schema_budget *schemas_budget(struct schemas *s)
{
	if (s->request != s->b->host.disk->round)
		s->left = SCHEMA_BUDGET;
	s->request = s->b->host.disk->round;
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
	const struct metadata_subject *subject = metadata_find_subject(state(s->b), t->schema);
	uint32_t id = 0;
	bool is_packed = schema_is_packed(value, len, &id);
	const struct metadata_schema *m = subject ? find_version(subject, is_packed, id) : NULL;
	char message[SENTENCE_MAX] = "";
	struct schema *schema;
	size_t head = is_packed ? SCHEMA_PACK_LEN : 0;
	int r;

	if (!m) {
		snprintf(why->text, sizeof(why->text), "schemas/%s has no version with id %u",
			 t->schema, id);
		return -EBADMSG;
	}
	r = get_compiled(s, m, &schema, message);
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
	return s->request == s->b->host.disk->round &&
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
					    .has_config = s->compatibility !=
							  METADATA_COMPATIBILITY_UNSET,
					    .created_ms = s->created_ms,
					    .changed_ms = s->changed_ms };
	return s;
}

static bool subject_find(void *ctx, const char *name, struct be_subject *ret)
{
	return put_subject(metadata_find_subject(state(ctx), name), ret);
}

static bool subject_by_serial(void *ctx, uint64_t serial, struct be_subject *ret)
{
	return put_subject(metadata_find_subject_serial(state(ctx), serial), ret);
}

static bool subject_at(void *ctx, uint32_t idx, struct be_subject *ret)
{
	return put_subject(metadata_subject_at(state(ctx), idx), ret);
}

static struct be_schema schema_of(const struct metadata_schema *m)
{
	return (struct be_schema){ .version = m->version,
				   .id = m->id,
				   .format = schema_format_name((enum schema_format)m->format),
				   .text = m->text,
				   .len = m->len,
				   .created_ms = m->created_ms };
}

static bool schema_from(void *ctx, const char *subject, uint32_t version, struct be_schema *ret)
{
	const struct metadata_subject *s = metadata_find_subject(state(ctx), subject);
	const struct metadata_schema *m = s ? metadata_schema_from(s, version) : NULL;

	if (m)
		*ret = schema_of(m);
	return m;
}

static bool deleted_from(void *ctx, uint64_t serial, struct be_subject *ret_subject,
			 struct be_schema *ret)
{
	const struct metadata_deleted *d = metadata_deleted_from(state(ctx), serial);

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

static int subject_text(void *ctx, const char *subject, struct buf *out)
{
	const struct metadata_subject *s = metadata_find_subject(state(ctx), subject);

	if (!s || s->compatibility == METADATA_COMPATIBILITY_UNSET)
		return -ENOENT;
	setting_print(&subject_settings[0], s->compatibility, NULL, out);
	return buf_err(out);
}

void schemas_text(struct broker *b, struct buf *out)
{
	const struct metadata_subject *s;

	for (uint32_t i = 0; (s = metadata_subject_at(state(b), i)); i++)
		for (uint32_t k = 0; k < s->schema_cnt; k++)
			buf_printf(out, "id=%u subject=%s version=%u format=%s size=%u\n",
				   s->schemas[k]->id, s->name, s->schemas[k]->version,
				   schema_format_name((enum schema_format)s->schemas[k]->format),
				   s->schemas[k]->len);
}

/* ---- Changes ---- */

static int reject(struct be_why *why, int err, const char *message)
{
	snprintf(why->text, sizeof(why->text), "%s", message);
	return err;
}

static void put_name(struct metadata_cmd *cmd, const char *name)
{
	snprintf(cmd->name, sizeof(cmd->name), "%s", name);
}

static int subject_create(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
			  struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_CREATE,
				    .uid = c->uid,
				    .gid = c->gid,
				    .mode = (uint16_t)mode };

	if (strlen(name) > TOPIC_NAME_MAX)
		return reject(why, -ENAMETOOLONG,
			      "a subject name must be at most 249 characters long");
	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

static int subject_delete(void *ctx, const char *name, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_DELETE };

	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

static int subject_perm(void *ctx, const char *name, const struct be_perm *perm,
			struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_PERMS,
				    .mode = (uint16_t)perm->mode,
				    .uid = perm->uid,
				    .gid = perm->gid };

	cmd.perms_mask =
		(uint8_t)((perm->set_mode ? METADATA_MODE : 0) |
			  (perm->set_uid ? METADATA_UID : 0) | (perm->set_gid ? METADATA_GID : 0));
	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

static int parse_config(const char *text, size_t len, uint8_t *compatibility, char *message)
{
	struct setting_line l;
	size_t pos = 0;
	int64_t value;
	int more, r;

	while ((more = setting_next_line(text, len, &pos, &l, message)) > 0) {
		if (setting_find(subject_settings, 1, l.name, l.name_len) < 0)
			return sentence_refuse(message,
					       "unknown setting \"%.*s\"; the only setting of a "
					       "subject is compatibility",
					       (int)MIN(l.name_len, (size_t)64), l.name);
		value = METADATA_COMPATIBILITY_UNSET;
		r = l.value_len ? setting_parse(&subject_settings[0], l.value, l.value_len, &value,
						message)
				: 0;
		if (r)
			return r;
		*compatibility = (uint8_t)value;
	}
	return more;
}

/* Rejects deleting the config of a subject that a topic uses. `rm -r` cannot delete the versions of
 * such a subject, and should not delete its config either. */
static int check_unused(struct broker *b, const char *subject, struct be_why *why)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(state(b), i)); i++) {
		if (!t->own.schema || strcmp(t->own.schema, subject) != 0)
			continue;
		snprintf(why->text, sizeof(why->text),
			 "topic %s has schema=%s in its config: write compatibility= here instead",
			 t->name, subject);
		return -EBUSY;
	}
	return 0;
}

static int subject_config(void *ctx, const char *name, const char *text, size_t len,
			  struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SUBJECT_CONFIG };
	const struct metadata_subject *s = metadata_find_subject(state(ctx), name);
	char message[SENTENCE_MAX] = "";
	int r;

	cmd.compatibility = s && text ? s->compatibility : METADATA_COMPATIBILITY_UNSET;
	if (!text && check_unused(ctx, name, why))
		return -EBUSY;
	r = parse_config(text ? text : "", len, &cmd.compatibility, message);
	if (r)
		return reject(why, r, message);
	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

/* Checks against the latest version, or against all versions at a transitive level. */
static int check_compatible(struct schemas *s, const struct metadata_subject *subject,
			    const struct schema *schema, char *message)
{
	bool is_all = compatibility_of(subject) >= COMPATIBILITY_BACKWARD_ALL;
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	uint32_t last = subject->schema_cnt;
	int r = 0;

	for (uint32_t i = last; i-- > (is_all || !last ? 0 : last - 1) && !r;) {
		struct schema *old;

		r = get_compiled(s, subject->schemas[i], &old, message);
		if (!r)
			r = schema_may_follow(schema, old, subject->schemas[i]->version,
					      compatibility_of(subject), &left, message);
	}
	return r;
}

static int schema_put(void *ctx, const char *name, uint32_t version, uint32_t id,
		      const char *format, const char *text, size_t len, struct completion *token,
		      struct be_why *why)
{
	struct broker *b = ctx;
	const struct metadata_subject *subject = metadata_find_subject(state(b), name);
	const struct metadata_schema *last = subject ? metadata_last_schema(subject) : NULL;
	struct metadata_cmd cmd = { .kind = id ? METADATA_SCHEMA_IMPORT : METADATA_SCHEMA_PUT,
				    .schema_id = id,
				    .schema_version = version,
				    .before_id = last ? last->id : 0,
				    .schema = text,
				    .schema_len = (uint32_t)len };
	char message[SENTENCE_MAX] = "";
	struct schema *schema;
	int r = schema_new(text, len, schema_format_find(format), &schema, message);

	if (r)
		return reject(why, r == -EINVAL ? -EBADMSG : r, message);
	cmd.format = (uint8_t)schema_format(schema);
	put_name(&cmd, name);
	/* Only a new latest version needs the check. Existing versions have passed it. */
	if (last && version > last->version && compatibility_of(subject) != COMPATIBILITY_NONE)
		r = check_compatible(b->schemas, subject, schema, message);
	schema_free(schema);
	return r ? reject(why, r, message) : broker_propose(b, &cmd, token, why);
}

static int schema_check_follows(void *ctx, const char *name, uint32_t version, const char *text,
				size_t len, struct be_why *why)
{
	struct broker *b = ctx;
	const struct metadata_subject *s = metadata_find_subject(state(b), name);
	const struct metadata_schema *m = s ? metadata_schema_from(s, version) : NULL;
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	char message[SENTENCE_MAX] = "";
	struct schema *schema, *old;
	int r;

	if (!m || m->version != version)
		return reject(why, -ENOENT, "this version no longer exists");
	r = schema_new(text, len, (enum schema_format)m->format, &schema, message);
	if (r)
		return reject(why, r == -EINVAL ? -EBADMSG : r, message);
	r = get_compiled(b->schemas, m, &old, message);
	if (!r)
		r = schema_may_follow(schema, old, version, compatibility_of(s), &left, message);
	schema_free(schema);
	return r ? reject(why, r, message) : 0;
}

static int schema_delete(void *ctx, const char *name, uint32_t version, bool is_permanent,
			 struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = is_permanent ? METADATA_SCHEMA_DELETE
							 : METADATA_SCHEMA_SOFT_DELETE,
				    .schema_version = version };

	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

static int schema_purge(void *ctx, const char *name, uint64_t serial, struct completion *token,
			struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_SCHEMA_PURGE, .deleted_serial = serial };

	put_name(&cmd, name);
	return broker_propose(ctx, &cmd, token, why);
}

void schemas_backend(struct schema_backend *ret)
{
	ret->subject_find = subject_find;
	ret->subject_by_serial = subject_by_serial;
	ret->subject_at = subject_at;
	ret->subject_text = subject_text;
	ret->subject_create = subject_create;
	ret->subject_delete = subject_delete;
	ret->subject_perm = subject_perm;
	ret->subject_config = subject_config;
	ret->schema_from = schema_from;
	ret->schema_put = schema_put;
	ret->schema_check = schema_check_follows;
	ret->schema_delete = schema_delete;
	ret->schema_deleted_from = deleted_from;
	ret->schema_purge = schema_purge;
}

/*
 * The schema registry endpoints that register, check and delete schemas. Schemas are written to the
 * mount as ordinary files, as `cp` would write them.
 */
#include "gateway/http/calls.h"
#include "gateway/http/registry.h"

#include "base/limits.h"
#include "base/name.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Attempts per registration. Other clients may register versions of the subject concurrently. */
#define ATTEMPTS_MAX 20U

/* A request body: {"schema":"…","schemaType":"JSON"}. */
struct sent {
	struct buf schema;
	bool is_json; /* otherwise Avro */
	/* Requested by an import from another registry; 0: not requested. */
	uint64_t id, version;
};

static bool take_type(struct scan *s, struct sent *ret)
{
	struct scan_value value;

	if (!scan_value(s, &value) || value.type == SCAN_NULL)
		return !s->why;
	ret->is_json = value.type == SCAN_STRING && scan_is(&value, "JSON");
	return ret->is_json || (value.type == SCAN_STRING && scan_is(&value, "AVRO")) ||
	       scan_fail(s, "schemaType must be JSON or AVRO");
}

static bool take_references(struct scan *s)
{
	struct scan_value value;

	if (!scan_value(s, &value))
		return false;
	return value.type == SCAN_NULL || (value.type == SCAN_ARRAY && value.len == 2) ||
	       scan_fail(s, "schema references are not supported; inline the referenced schemas");
}

/* Clients send null, 0 or -1 for a number that they leave to the registry. Anything else that is
 * not a number up to max yields UINT64_MAX. */
static void take_requested(struct scan *s, uint64_t max, uint64_t *ret)
{
	struct scan_value value;

	*ret = 0;
	if (!scan_value(s, &value) || value.type == SCAN_NULL ||
	    (value.type == SCAN_NUMBER && value.len == 2 && !memcmp(value.text, "-1", 2)))
		return;
	if (value.type != SCAN_NUMBER || !scan_uint(&value, max, ret))
		*ret = UINT64_MAX;
}

/* Parses the body. Other fields that clients send (metadata, rules) are ignored. */
static bool take_sent(struct request *q, struct sent *ret)
{
	struct scan_value name, value = { 0 };
	struct scan s;

	buf_init(&ret->schema);
	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name)) {
		if (scan_is(&name, "schemaType"))
			take_type(&s, ret);
		else if (scan_is(&name, "references"))
			take_references(&s);
		else if (scan_is(&name, "id"))
			take_requested(&s, SCHEMA_IMPORT_ID_MAX, &ret->id);
		else if (scan_is(&name, "version"))
			take_requested(&s, SCHEMA_VERSION_MAX, &ret->version);
		else if (!scan_is(&name, "schema"))
			scan_value(&s, &value);
		else if (scan_value(&s, &value) && value.type == SCAN_STRING)
			scan_decode(&value, &ret->schema);
	}
	if (scan_end(&s) && ret->schema.len && !buf_err(&ret->schema))
		return true;
	refuse_http(&q->refusal, 422, "%s",
		    s.why ? s.why : "field \"schema\" is required and must be a non-empty string");
	return registry_refuse(q, REGISTRY_BAD_SCHEMA);
}

/* Finds the subject's version with the same text (ret->id is 0 if there is none) and its latest
 * version number. Returns false with the error in q->refusal. */
static bool find_same(struct request *q, const struct sent *sent, struct buf *list,
		      struct registered *ret, uint64_t *ret_last)
{
	struct registered s;
	struct buf text;
	size_t pos = 0;
	bool good;

	*ret = (struct registered){ 0 };
	*ret_last = 0;
	buf_reset(list);
	buf_init(&text);
	good = registry_read_live(q, list);
	while (good && registry_next(list, &pos, &s)) {
		if (!registry_is_of(&s, q->name))
			continue;
		*ret_last = s.version;
		buf_reset(&text);
		good = mount_read(&q->http->mount, &text, &q->refusal, "schemas/%s/%llu", q->name,
				  (unsigned long long)s.version);
		if (good && word_is(s.format, sent->is_json ? "json" : "avro") &&
		    text.len == sent->schema.len && !memcmp(text.data, sent->schema.data, text.len))
			*ret = s;
	}
	buf_fini(&text);
	return good || registry_refuse(q, 0);
}

static bool refuse_change(struct request *q)
{
	/* EPERM means that the schema violates the subject's compatibility level. */
	if (q->refusal.err == EPERM)
		q->refusal.status = 409;
	return registry_refuse(q, q->refusal.err == EPERM     ? REGISTRY_INCOMPATIBLE
				  : q->refusal.err == EBADMSG ? REGISTRY_BAD_SCHEMA
							      : 0);
}

/* Creates the subject if necessary, for its first version or its config. */
static bool create_subject(struct request *q, bool *ret_is_new)
{
	*ret_is_new = mount_mkdir(&q->http->mount, &q->refusal, "schemas/%s", q->name);
	if (*ret_is_new || q->refusal.err == EEXIST) {
		q->refusal = (struct refusal){ 0 };
		return true;
	}
	return registry_refuse(q, 0);
}

/* Undoes create_subject() after a later step has failed. */
static void undo_create_subject(struct request *q, bool is_new)
{
	struct refusal r = { 0 };

	if (!is_new || q->refusal.outcome == OUTCOME_DONE ||
	    mount_rmdir(&q->http->mount, &r, "schemas/%s", q->name))
		return;
	/* Otherwise another client has used or removed the subject. */
	if (r.err != ENOTEMPTY && r.err != ENOENT)
		refusal_set_partial(&q->refusal);
}

static bool refuse_import(struct request *q)
{
	q->refusal.status = 422;
	return registry_refuse(q, REGISTRY_NOT_PERMITTED);
}

static bool check_requested(struct request *q, const struct sent *sent)
{
	if (!sent->id || (sent->id != UINT64_MAX && sent->version != UINT64_MAX))
		return true;
	refuse_http(&q->refusal, 422,
		    "id must be an integer up to %u, and version an integer up to %u",
		    SCHEMA_IMPORT_ID_MAX, SCHEMA_VERSION_MAX);
	return refuse_import(q);
}

/* A requested version applies only together with a requested id. */
static bool write_version(struct request *q, const struct sent *sent, uint64_t next)
{
	char id[24] = "";

	if (sent->id)
		snprintf(id, sizeof(id), "@%llu", (unsigned long long)sent->id);
	q->refusal = (struct refusal){ 0 };
	return mount_make(&q->http->mount, &sent->schema, &q->refusal, "schemas/%s/%llu%s.%s",
			  q->name,
			  (unsigned long long)(sent->id && sent->version ? sent->version : next),
			  id, sent->is_json ? "json" : "avro");
}

/* Reads the id of the version that this request has registered. */
static bool find_written(struct request *q, const struct sent *sent, struct buf *list,
			 struct registered *ret)
{
	uint64_t last;

	if (find_same(q, sent, list, ret, &last)) {
		if (ret->id && (!sent->id || sent->id == ret->id))
			return true;
		refuse(&q->refusal, ENOENT, "the new version is no longer listed");
	}
	refusal_set_done(&q->refusal);
	return registry_refuse(q, 0);
}

static bool register_next(struct request *q, const struct sent *sent, struct buf *list,
			  struct registered *ret)
{
	uint64_t last;

	for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
		if (!find_same(q, sent, list, ret, &last))
			return false;
		if (ret->id && (!sent->id || sent->id == ret->id))
			return true;
		/* The broker rejects an id that conflicts with the text. */
		if (write_version(q, sent, last + 1))
			return find_written(q, sent, list, ret);
		if (q->refusal.err == ESTALE)
			continue;
		if (sent->id &&
		    (q->refusal.err == EINVAL || (q->refusal.err == EEXIST && sent->version)))
			return refuse_import(q);
		if (q->refusal.err != EEXIST)
			return refuse_change(q);
	}
	return registry_refuse(q, 0);
}

bool call_schema_register(struct request *q, struct answer *a)
{
	struct sent sent = { 0 };
	struct registered s;
	bool is_new = false, good;
	struct buf list;

	buf_init(&list);
	good = take_sent(q, &sent) && check_requested(q, &sent) && create_subject(q, &is_new) &&
	       register_next(q, &sent, &list, &s);
	if (good)
		buf_printf(&a->body, "{\"id\":%llu}\n", (unsigned long long)s.id);
	else
		undo_create_subject(q, is_new);
	buf_fini(&sent.schema);
	buf_fini(&list);
	return good;
}

bool call_schema_find(struct request *q, struct answer *a)
{
	struct sent sent = { 0 };
	struct registered s;
	struct buf list;
	uint64_t last;
	bool good;

	buf_init(&list);
	good = take_sent(q, &sent) && find_same(q, &sent, &list, &s, &last);
	if (good && !s.id) {
		refuse_http(&q->refusal, 404,
			    last ? "subject \"%s\" has no version with this schema text"
				 : "subject \"%s\" does not exist",
			    q->name);
		good = registry_refuse(q, last ? REGISTRY_NO_SCHEMA : REGISTRY_NO_SUBJECT);
	}
	good = good && registry_put(q, &s, &a->body);
	buf_fini(&sent.schema);
	buf_fini(&list);
	return good;
}

/* Whether the schema is compatible with that version. If not, q->refusal has the reason. */
static bool check_one(struct request *q, const struct sent *sent, uint64_t version)
{
	return mount_write(&q->http->mount, &sent->schema, &q->refusal, "schemas/%s/%llu.check",
			   q->name, (unsigned long long)version);
}

static void put_verdict(const struct refusal *r, bool is_compatible, struct buf *out)
{
	buf_printf(out, "{\"is_compatible\":%s", is_compatible ? "true" : "false");
	if (!is_compatible) {
		buf_put_str(out, ",\"messages\":[");
		word_put((struct word){ r->detail, strlen(r->detail) }, out);
		buf_put_u8(out, ']');
	}
	buf_put_str(out, "}\n");
}

/* Checks against all versions if the path names none. */
bool call_schema_check(struct request *q, struct answer *a)
{
	struct sent sent = { 0 };
	struct registered s;
	bool good, fits = true;
	struct buf list;
	size_t pos = 0;

	buf_init(&list);
	good = take_sent(q, &sent) && registry_find(q, *q->more ? q->more : "latest", &list, &s);
	if (good && *q->more)
		fits = check_one(q, &sent, s.version);
	while (good && fits && !*q->more && registry_next(&list, &pos, &s))
		if (registry_is_of(&s, q->name))
			fits = check_one(q, &sent, s.version);
	if (good && (fits || q->refusal.err == EPERM))
		put_verdict(&q->refusal, fits, &a->body);
	else if (good)
		good = refuse_change(q);
	if (good)
		q->refusal = (struct refusal){ 0 };
	buf_fini(&sent.schema);
	buf_fini(&list);
	return good;
}

/* Deletes a live version softly or permanently, or purges a soft-deleted one. */
static bool delete_version(struct request *q, const struct registered *s, bool is_permanent)
{
	const struct mount *m = &q->http->mount;

	if (s->serial)
		return mount_unlink(m, &q->refusal, "schemas/@%llu", (unsigned long long)s->serial);
	return mount_unlink(m, &q->refusal, "schemas/%s/%llu%s", q->name,
			    (unsigned long long)s->version, is_permanent ? ".purge" : "");
}

/* Deletes the subject's versions that are in the list, and sets their numbers in `deleted`. */
static bool delete_listed(struct request *q, const struct buf *list, bool is_permanent,
			  uint8_t *deleted, bool *has_deleted)
{
	struct registered s;

	for (size_t pos = 0; registry_next(list, &pos, &s);) {
		if (!registry_is_of(&s, q->name) || s.version > SCHEMA_VERSION_MAX)
			continue;
		if (!delete_version(q, &s, is_permanent))
			return false;
		deleted[s.version / 8] |= (uint8_t)(1U << s.version % 8);
		*has_deleted = true;
	}
	return true;
}

/* Registries require a soft delete before a permanent one. Here that step is optional. */
bool call_subject_delete(struct request *q, struct answer *a)
{
	bool is_permanent = registry_is_set(q, "permanent"), has_deleted = false, good;
	uint8_t deleted[SCHEMA_VERSION_MAX / 8 + 1] = { 0 };
	struct registered s;
	struct buf list;

	buf_init(&list);
	if (registry_find(q, "latest", &list, &s))
		good = delete_listed(q, &list, is_permanent, deleted, &has_deleted) &&
		       mount_rmdir(&q->http->mount, &q->refusal, "schemas/%s", q->name);
	else
		good = is_permanent && q->refusal.code == REGISTRY_NO_SUBJECT;
	if (good && is_permanent) {
		q->refusal = (struct refusal){ 0 };
		buf_reset(&list);
		good = registry_read_deleted(q, &list) &&
		       delete_listed(q, &list, true, deleted, &has_deleted);
	}
	buf_fini(&list);
	if (!good && has_deleted)
		refusal_set_partial(&q->refusal);
	if (!good)
		return registry_refuse(q, (enum registry_code)q->refusal.code);
	buf_put_str(&a->body, "[");
	for (unsigned version = 1; version <= SCHEMA_VERSION_MAX; version++) {
		if (!(deleted[version / 8] >> version % 8 & 1))
			continue;
		registry_comma(&a->body);
		buf_printf(&a->body, "%u", version);
	}
	buf_put_str(&a->body, "]\n");
	return true;
}

/* Version numbers are reused after a delete. This purges the soft-deleted version that has this
 * number and id or, if id is 0, the one with this number that was deleted last. */
static bool purge_version(struct request *q, uint64_t version, uint64_t id)
{
	struct registered s, found = { 0 };
	struct buf list;
	bool good;

	q->refusal = (struct refusal){ 0 };
	buf_init(&list);
	good = registry_read_deleted(q, &list);
	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		if (registry_is_of(&s, q->name) && s.version == version && (!id || s.id == id))
			found = s;
	good = good && (!found.serial || delete_version(q, &found, true));
	buf_fini(&list);
	if (!good && id)
		refusal_set_partial(&q->refusal);
	return good;
}

bool call_version_delete(struct request *q, struct answer *a)
{
	bool is_permanent = registry_is_set(q, "permanent"), good;
	struct registered s = { 0 };
	struct buf list;

	buf_init(&list);
	good = registry_find(q, q->more, &list, &s) && delete_version(q, &s, is_permanent);
	buf_fini(&list);
	if (!good && is_permanent && q->refusal.status == 404) {
		s = (struct registered){ .version = strtoull(q->more, NULL, 10) };
		good = true;
	}
	if (!good || (is_permanent && !purge_version(q, s.version, s.id)))
		return registry_refuse(q, (enum registry_code)q->refusal.code);
	buf_printf(&a->body, "%llu\n", (unsigned long long)s.version);
	return true;
}

/* {"compatibility":"FULL"} */
static bool take_level(struct request *q, struct buf *ret)
{
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	scan_open(&s, '{');
	while (scan_member(&s, &name))
		if (scan_value(&s, &value) && scan_is(&name, "compatibility") &&
		    value.type == SCAN_STRING)
			scan_decode(&value, ret);
	if (scan_end(&s) && ret->len && !buf_err(ret) && !memchr(ret->data, '\n', ret->len))
		return true;
	refuse_http(&q->refusal, 422, "%s",
		    s.why ? s.why : "field \"compatibility\" is missing or invalid");
	return registry_refuse(q, REGISTRY_BAD_LEVEL);
}

bool call_compatibility_put(struct request *q, struct answer *a)
{
	struct buf level, config;
	bool good, is_new = false;

	buf_init(&level);
	buf_init(&config);
	good = take_level(q, &level);
	buf_put_str(&config, "compatibility=");
	for (size_t i = 0; i < level.len; i++)
		buf_put_u8(&config, level.data[i] >= 'A' && level.data[i] <= 'Z'
					    ? level.data[i] + 32
					    : level.data[i]);
	good = good && create_subject(q, &is_new);
	if (good &&
	    !mount_make(&q->http->mount, &config, &q->refusal, "schemas/%s/config", q->name)) {
		if (q->refusal.err == EINVAL)
			q->refusal.status = 422;
		good = registry_refuse(q, q->refusal.err == EINVAL ? REGISTRY_BAD_LEVEL : 0);
		undo_create_subject(q, is_new);
	}
	buf_put_str(&a->body, "{\"compatibility\":");
	word_put((struct word){ (char *)level.data, level.len }, &a->body);
	buf_put_str(&a->body, "}\n");
	buf_fini(&level);
	buf_fini(&config);
	return good;
}

bool call_compatibility_delete(struct request *q, struct answer *a)
{
	struct buf config;
	bool good;

	buf_init(&config);
	buf_put_str(&config, "compatibility=");
	good = mount_write(&q->http->mount, &config, &q->refusal, "schemas/%s/config", q->name) ||
	       q->refusal.err == ENOENT || registry_refuse(q, 0);
	buf_fini(&config);
	if (!good)
		return false;
	q->refusal = (struct refusal){ 0 };
	if (call_compatibility_get(q, a))
		return true;
	refusal_set_done(&q->refusal);
	return registry_refuse(q, 0);
}

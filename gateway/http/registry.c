#include "gateway/http/registry.h"

#include "gateway/http/calls.h"

#include "record/json_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

bool registry_refuse(struct request *q, enum registry_code code)
{
	q->refusal.code = code ? code : q->refusal.status * 100 + 1;
	return false;
}

bool registry_next(const struct buf *list, size_t *pos, struct registered *ret)
{
	struct word line;

	if (!text_line(list, pos, &line))
		return false;
	*ret = (struct registered){ .id = word_uint(text_value(line, "id")),
				    .version = word_uint(text_value(line, "version")),
				    .serial = word_uint(text_value(line, "serial")),
				    .subject = text_value(line, "subject"),
				    .format = text_value(line, "format") };
	return true;
}

bool registry_is_of(const struct registered *s, const char *subject)
{
	return word_is(s->subject, subject);
}

bool registry_is_set(const struct request *q, const char *name)
{
	const char *value = request_arg(q, name);

	return value && !strcasecmp(value, "true");
}

bool registry_read_deleted(struct request *q, struct buf *list)
{
	struct refusal r = { 0 };

	/* An older broker has no such file. */
	if (mount_read(&q->http->mount, list, &r, "schemas/@deleted") || r.err == ENOENT)
		return true;
	q->refusal = r;
	return registry_refuse(q, 0);
}

/* A broker that has not rejoined the quorum may have missed versions, and clients take a 404 as
 * final. */
static bool is_current(struct request *q)
{
	struct word line;
	struct buf text;
	size_t pos = 0;
	bool good;

	buf_init(&text);
	good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/controller");
	if (good && text_line(&text, &pos, &line) &&
	    word_is(text_value(line, "state"), "rejoining"))
		good = refuse(&q->refusal, EHOSTUNREACH,
			      "the broker has not rejoined the quorum, so its schemas may be out "
			      "of date");
	buf_fini(&text);
	return good;
}

bool registry_read_live(struct request *q, struct buf *list)
{
	return (is_current(q) &&
		mount_read(&q->http->mount, list, &q->refusal, "cluster/schemas")) ||
	       registry_refuse(q, 0);
}

/* Orders by subject and version. If a version number was reused, its live or newest use is
 * first. */
static int compare(const void *a, const void *b)
{
	const struct registered *x = a, *y = b;
	int order = memcmp(x->subject.text, y->subject.text, MIN(x->subject.len, y->subject.len));

	if (order)
		return order;
	if (x->subject.len != y->subject.len)
		return x->subject.len < y->subject.len ? -1 : 1;
	if (x->version != y->version)
		return x->version < y->version ? -1 : 1;
	return (x->serial - 1 < y->serial - 1) - (x->serial - 1 > y->serial - 1);
}

static bool sort_list(struct request *q, struct buf *list)
{
	size_t cnt = text_line_cnt(list), pos = 0;
	struct registered *v = calloc(cnt + 1, sizeof(*v));
	struct buf sorted;

	if (!v)
		return refuse(&q->refusal, ENOMEM, "not enough memory to list the schemas");
	for (size_t i = 0; i < cnt; i++)
		registry_next(list, &pos, &v[i]);
	qsort(v, cnt, sizeof(*v), compare);
	buf_init(&sorted);
	for (size_t i = 0; i < cnt; i++)
		buf_printf(&sorted, "id=%llu subject=%.*s version=%llu format=%.*s serial=%llu\n",
			   (unsigned long long)v[i].id, (int)v[i].subject.len, v[i].subject.text,
			   (unsigned long long)v[i].version, (int)v[i].format.len, v[i].format.text,
			   (unsigned long long)v[i].serial);
	free(v);
	buf_fini(list);
	*list = sorted;
	return !buf_err(list) ||
	       refuse(&q->refusal, ENOMEM, "not enough memory to list the schemas");
}

/* Lists the versions that the request asks for, ordered by subject and version. */
static bool read_list(struct request *q, struct buf *list)
{
	bool is_only = registry_is_set(q, "deletedOnly");

	if (!is_only && !registry_read_live(q, list))
		return false;
	return (!is_only && !registry_is_set(q, "deleted")) ||
	       (registry_read_deleted(q, list) && sort_list(q, list));
}

/* Parses a version number, or "latest", which clients also send as -1. */
static bool take_version(struct request *q, const char *text, uint64_t *ret)
{
	char *end;

	*ret = UINT64_MAX;
	if (!strcmp(text, "latest") || !strcmp(text, "-1"))
		return true;
	*ret = strtoull(text, &end, 10);
	if (!*end && *ret && *text != '-')
		return true;
	refuse_http(&q->refusal, 422,
		    "invalid version \"%.50s\"; expected a positive integer or latest", text);
	return registry_refuse(q, REGISTRY_BAD_VERSION);
}

static bool find_version(struct request *q, const char *version, bool is_query, struct buf *list,
			 struct registered *ret)
{
	struct registered s, last = { 0 };
	uint64_t wanted;
	size_t pos = 0;

	if (!take_version(q, version, &wanted) ||
	    !(is_query ? read_list : registry_read_live)(q, list))
		return false;
	while (registry_next(list, &pos, &s)) {
		if (!registry_is_of(&s, q->name) || s.version == last.version)
			continue;
		last = s;
		if (s.version == wanted)
			break;
	}
	if (!last.id) {
		refuse_http(&q->refusal, 404, "subject \"%s\" has no versions", q->name);
		return registry_refuse(q, REGISTRY_NO_SUBJECT);
	}
	*ret = last;
	if (last.version == wanted || wanted == UINT64_MAX)
		return true;
	refuse_http(&q->refusal, 404, "subject \"%s\" has no version %s", q->name, version);
	return registry_refuse(q, REGISTRY_NO_VERSION);
}

bool registry_find(struct request *q, const char *version, struct buf *list, struct registered *ret)
{
	return find_version(q, version, false, list, ret);
}

static bool read_text(struct request *q, const struct registered *s, struct buf *out)
{
	if (s->serial)
		return mount_read(&q->http->mount, out, &q->refusal, "schemas/@%llu",
				  (unsigned long long)s->serial) ||
		       registry_refuse(q, REGISTRY_NO_VERSION);
	return mount_read(&q->http->mount, out, &q->refusal, "schemas/%.*s/%llu",
			  (int)s->subject.len, s->subject.text, (unsigned long long)s->version) ||
	       registry_refuse(q, REGISTRY_NO_VERSION);
}

/* Appends "schemaType" and "schema" and closes the object. */
static bool put_schema(struct request *q, const struct registered *s, struct buf *out)
{
	struct buf text;
	bool good;

	buf_init(&text);
	good = read_text(q, s, &text);
	buf_printf(out, "\"schemaType\":\"%s\",\"schema\":",
		   word_is(s->format, "json") ? "JSON" : "AVRO");
	json_put_string(out, text.data, text.len);
	buf_put_str(out, "}\n");
	buf_fini(&text);
	return good;
}

bool registry_put(struct request *q, const struct registered *s, struct buf *out)
{
	buf_put_str(out, "{\"subject\":");
	word_put(s->subject, out);
	buf_printf(out, ",\"id\":%llu,\"version\":%llu,", (unsigned long long)s->id,
		   (unsigned long long)s->version);
	return put_schema(q, s, out);
}

void registry_comma(struct buf *out)
{
	buf_put_str(out, out->len > 1 ? "," : "");
}

/* ---- Handlers ---- */

/* Lists only subjects that have a version. schemas/ may also contain subjects with just a
 * config. */
bool call_subject_list(struct request *q, struct answer *a)
{
	const char *prefix = request_arg(q, "subjectPrefix");
	struct word last = { .text = "" };
	struct registered s;
	size_t pos = 0, len;
	struct buf list;
	bool good;

	prefix = prefix ? prefix : "";
	/* ":*:" selects all contexts, and there is only one. */
	if (!strncmp(prefix, ":*:", 3))
		prefix += 3;
	len = strlen(prefix);
	buf_init(&list);
	good = read_list(q, &list);
	buf_put_str(&a->body, "[");
	while (good && registry_next(&list, &pos, &s)) {
		bool is_known =
			s.subject.len == last.len && !memcmp(s.subject.text, last.text, last.len);

		last = s.subject;
		if (is_known || s.subject.len < len || memcmp(s.subject.text, prefix, len) != 0)
			continue;
		registry_comma(&a->body);
		word_put(s.subject, &a->body);
	}
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good;
}

bool call_version_list(struct request *q, struct answer *a)
{
	struct registered s;
	struct buf list;
	uint64_t last = 0;
	size_t pos = 0;
	bool good;

	buf_init(&list);
	good = find_version(q, "latest", true, &list, &s);
	buf_put_str(&a->body, "[");
	while (good && registry_next(&list, &pos, &s)) {
		if (!registry_is_of(&s, q->name) || s.version == last)
			continue;
		last = s.version;
		registry_comma(&a->body);
		buf_printf(&a->body, "%llu", (unsigned long long)s.version);
	}
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good;
}

/* Responds with the version that the path names. */
static bool respond_version(struct request *q, struct answer *a,
			    bool (*put)(struct request *, const struct registered *, struct buf *))
{
	struct registered s;
	struct buf list;
	bool good;

	buf_init(&list);
	good = find_version(q, q->more, true, &list, &s) && put(q, &s, &a->body);
	buf_fini(&list);
	return good;
}

bool call_version_get(struct request *q, struct answer *a)
{
	return respond_version(q, a, registry_put);
}

bool call_version_text(struct request *q, struct answer *a)
{
	return respond_version(q, a, read_text);
}

bool call_schema_types(struct request *q, struct answer *a)
{
	(void)q;
	buf_put_str(&a->body, "[\"JSON\",\"AVRO\"]\n");
	return true;
}

/* Finds the next version from *pos that has the ID in the path. */
static bool find_id(struct request *q, const struct buf *list, size_t *pos, struct registered *ret)
{
	char *end;
	uint64_t id = strtoull(q->name, &end, 10);

	while (!*end && registry_next(list, pos, ret))
		if (ret->id == id)
			return true;
	return false;
}

static bool refuse_id(struct request *q)
{
	refuse_http(&q->refusal, 404, "there is no schema with id %.20s", q->name);
	return registry_refuse(q, REGISTRY_NO_SCHEMA);
}

/* Responds with the first readable version in the list that has the ID. */
static bool respond_id(struct request *q, const struct buf *list, struct buf *out)
{
	struct registered s;
	size_t pos = 0;

	while (find_id(q, list, &pos, &s)) {
		q->refusal = (struct refusal){ 0 };
		buf_reset(out);
		buf_put_str(out, "{");
		if (put_schema(q, &s, out))
			return true;
	}
	return false;
}

/* Live versions are tried first, so that a concurrent soft delete cannot hide the id. */
bool call_schema_get(struct request *q, struct answer *a)
{
	struct buf live, deleted;
	bool good;

	buf_init(&live);
	buf_init(&deleted);
	good = registry_read_live(q, &live) &&
	       (respond_id(q, &live, &a->body) ||
		(registry_read_deleted(q, &deleted) && respond_id(q, &deleted, &a->body)));
	buf_fini(&live);
	buf_fini(&deleted);
	return good || (!q->refusal.status && refuse_id(q));
}

bool call_schema_versions(struct request *q, struct answer *a)
{
	struct registered s;
	struct buf list;
	size_t pos = 0;
	bool good;

	buf_init(&list);
	good = read_list(q, &list);
	buf_put_str(&a->body, "[");
	while (good && find_id(q, &list, &pos, &s)) {
		registry_comma(&a->body);
		buf_put_str(&a->body, "{\"subject\":");
		word_put(s.subject, &a->body);
		buf_printf(&a->body, ",\"version\":%llu}", (unsigned long long)s.version);
	}
	if (good && a->body.len == 1)
		good = refuse_id(q);
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good;
}

/* A subject has a config file only if something was set. */
static bool read_config(struct request *q, struct buf *config)
{
	const struct mount *m = &q->http->mount;

	if (!*q->name || mount_read(m, config, &q->refusal, "schemas/%s/config", q->name))
		return true;
	if (q->refusal.err != ENOENT || !mount_permits(m, R_OK, &q->refusal, "schemas/%s", q->name))
		return registry_refuse(q, q->refusal.err == ENOENT ? REGISTRY_NO_SUBJECT : 0);
	q->refusal = (struct refusal){ 0 };
	return true;
}

/* Without a subject, returns the default level. */
bool call_compatibility_get(struct request *q, struct answer *a)
{
	struct word level;
	struct buf config;
	bool good;

	buf_init(&config);
	good = read_config(q, &config);
	level = text_setting(&config, "compatibility");
	if (!level.len)
		level = (struct word){ "backward", 8 };
	buf_put_str(&a->body, "{\"compatibilityLevel\":\"");
	for (size_t i = 0; i < level.len; i++)
		buf_put_u8(&a->body,
			   (uint8_t)(level.text[i] >= 'a' ? level.text[i] - 32 : level.text[i]));
	buf_put_str(&a->body, "\"}\n");
	buf_fini(&config);
	return good;
}

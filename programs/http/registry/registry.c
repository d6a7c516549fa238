#include "programs/http/registry/registry.h"

#include "lib/base/limits.h"
#include "lib/base/sort.h"
#include "lib/base/word_parse.h"
#include "programs/http/calls.h"

#include "lib/record/json_text.h"

#include <errno.h>
#include <stdlib.h>

/* The pairs of key and value in one search by metadata. */
#define PROPERTY_CNT_MAX 32U

typedef bool list_reader(struct request *q, struct buf *list);

const struct registry_format registry_formats[] = {
	{ "json", "JSON" }, { "protobuf", "PROTOBUF" }, { "avro", "AVRO" }, { NULL, NULL }
};

bool registry_refuse(struct request *q, enum registry_code code)
{
	q->refusal.code = code ? code : q->refusal.status * 100 + 1;
	return false;
}

bool registry_refuse_as(struct request *q, unsigned status, enum registry_code code)
{
	q->refusal.status = status;
	return registry_refuse(q, code);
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
				    .format = text_value(line, "format"),
				    .references = text_value(line, "references"),
				    .line = line,
				    .has_contract = text_value(line, "contract").len };
	return true;
}

bool registry_is_of(const struct registered *s, const char *subject)
{
	return word_is(s->subject, subject);
}

bool registry_refers_to(const struct registered *from, const char *subject, uint64_t version)
{
	for (struct word rest = from->references; rest.len;) {
		struct word one = word_take_item(&rest, ',');

		if (word_take_prefix(&one, subject) && word_take_prefix(&one, "/") &&
		    (!version || word_uint(one) == version))
			return true;
	}
	return false;
}

bool registry_is_set(const struct request *q, const char *name)
{
	const char *value = request_arg(q, name);

	return value && !strcasecmp(value, "true");
}

bool registry_read_deleted(struct request *q, struct buf *list)
{
	return mount_read(&q->http->mount, list, &q->refusal, "schemas/@deleted") ||
	       registry_refuse(q, 0);
}

/* A broker that has not rejoined the quorum may have missed versions, and clients take a 404 as
 * final. */
static bool is_current(struct request *q)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "cluster/controller");

	if (good && word_is(text_value(text_first_line(&text), "state"), "rejoining"))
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

/* For an invalid name or ID, the broker has only the complete list. */
static bool read_selected(struct request *q, const char *field, struct buf *list)
{
	struct refusal r = { 0 };

	if (!is_current(q))
		return registry_refuse(q, 0);
	if (mount_read(&q->http->mount, list, &r, "schemas/@%s=%s", field, q->name))
		return true;
	if (r.err == ENOENT || r.err == ENAMETOOLONG || r.err == ENOTDIR)
		return registry_read_live(q, list);
	q->refusal = r;
	return registry_refuse(q, 0);
}

bool registry_read_subject(struct request *q, struct buf *list)
{
	return read_selected(q, "of", list);
}

static bool read_id(struct request *q, struct buf *list)
{
	return read_selected(q, "id", list);
}

/* Orders by subject and version. If a version number was reused, its live or newest use is
 * first. */
static int compare(const void *a, const void *b)
{
	const struct registered *x = a, *y = b;
	int order = word_compare(x->subject, y->subject);

	if (order)
		return order;
	if (x->version != y->version)
		return x->version < y->version ? -1 : 1;
	return (x->serial - 1 < y->serial - 1) - (x->serial - 1 > y->serial - 1);
}

static bool sort_list(struct request *q, struct buf *list)
{
	size_t cnt = text_line_cnt(list), pos = 0;
	struct registered *v = calloc(cnt + 1, sizeof(*v));
	struct buf sorted = { 0 };

	if (!v)
		return refuse(&q->refusal, ENOMEM, "not enough memory to list the schemas");
	for (size_t i = 0; i < cnt; i++)
		registry_next(list, &pos, &v[i]);
	qsort(v, cnt, sizeof(*v), compare);
	for (size_t i = 0; i < cnt; i++)
		buf_printf(&sorted, "%.*s\n", (int)v[i].line.len, v[i].line.text);
	free(v);
	buf_fini(list);
	*list = sorted;
	return !buf_err(list) ||
	       refuse(&q->refusal, ENOMEM, "not enough memory to list the schemas");
}

/* Lists the versions that the request asks for, ordered by subject and version. */
static bool read_list(struct request *q, list_reader *read_live, struct buf *list)
{
	bool is_only = registry_is_set(q, "deletedOnly");

	if (!is_only && !read_live(q, list))
		return false;
	return (!is_only && !registry_is_set(q, "deleted")) ||
	       (registry_read_deleted(q, list) && sort_list(q, list));
}

static bool read_versions(struct request *q, struct buf *list)
{
	return read_list(q, registry_read_subject, list);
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

static bool find_version(struct request *q, const char *version, list_reader *reader,
			 struct buf *list, struct registered *ret)
{
	struct registered s, last = { 0 };
	uint64_t wanted;
	size_t pos = 0;

	if (!take_version(q, version, &wanted) || !reader(q, list))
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
	return find_version(q, version, registry_read_live, list, ret);
}

static bool read_all(struct request *q, struct buf *list)
{
	return registry_read_subject(q, list) && registry_read_deleted(q, list) &&
	       sort_list(q, list);
}

bool registry_find_any(struct request *q, const char *version, struct buf *list,
		       struct registered *ret)
{
	return find_version(q, version, read_all, list, ret);
}

/* Reads a version's file, or the one with this suffix. */
static bool read_file(struct request *q, const struct registered *s, const char *suffix,
		      struct buf *out)
{
	const struct mount *m = &q->http->mount;
	bool good = s->serial ? mount_read(m, out, &q->refusal, "schemas/@%llu%s",
					   (unsigned long long)s->serial, suffix)
			      : mount_read(m, out, &q->refusal, "schemas/%.*s/%llu%s",
					   (int)s->subject.len, s->subject.text,
					   (unsigned long long)s->version, suffix);

	return good || registry_refuse(q, REGISTRY_NO_VERSION);
}

/* Appends the schema. With format=serialized, a Protobuf schema is its descriptor in base64. */
static bool read_text(struct request *q, const struct registered *s, struct buf *out)
{
	const char *format = request_arg(q, "format");
	bool is_serialized = format && !strcasecmp(format, "serialized");

	return read_file(q, s, is_serialized && word_is(s->format, "protobuf") ? ".descriptor" : "",
			 out);
}

/* Responds with only the schema. A Protobuf schema is not JSON. */
static bool respond_text(struct request *q, const struct registered *s, struct answer *a)
{
	a->type = word_is(s->format, "protobuf") ? "text/plain; charset=utf-8" : NULL;
	return read_text(q, s, &a->body);
}

/* The subject as clients spell it. The result borrows from `room`. */
static struct word plain_subject(struct word subject, char room[TOPIC_NAME_MAX])
{
	size_t len = 0;

	for (size_t i = 0; i < subject.len && len < TOPIC_NAME_MAX; i++) {
		room[len++] = (char)(subject.text[i] == '%' ? '/' : subject.text[i]);
		i += subject.text[i] == '%' ? strlen(REGISTRY_SLASH) - 1 : 0;
	}
	return (struct word){ room, len };
}

static void put_subject(struct word subject, struct buf *out)
{
	char room[TOPIC_NAME_MAX];

	word_put(plain_subject(subject, room), out);
}

/* Converts lines of `reference subject=S version=N name=NAME`. */
static void put_references(const struct buf *lines, struct buf *out)
{
	const char *separator = "\"references\":[";
	struct word line;

	for (size_t pos = 0; text_line(lines, &pos, &line); separator = ",") {
		const char *name = memmem(line.text, line.len, " name=", 6);
		struct word fields = { line.text, name ? (size_t)(name - line.text) : 0 };

		if (!name)
			continue;
		buf_printf(out, "%s{\"name\":", separator);
		word_put((struct word){ name + 6, line.len - fields.len - 6 }, out);
		buf_put_str(out, ",\"subject\":");
		put_subject(text_value(fields, "subject"), out);
		buf_printf(out, ",\"version\":%llu}",
			   (unsigned long long)word_uint(text_value(fields, "version")));
	}
	buf_put_str(out, lines->len ? "]," : "");
}

/* Converts the line `contract {FIELDS}`. */
static void put_contract(const struct buf *line, struct buf *out)
{
	size_t start = strlen("contract {"), frame = start + strlen("}\n");

	if (line->len <= frame)
		return;
	buf_put(out, line->data + start, line->len - frame);
	buf_put_u8(out, ',');
}

/* Appends "schemaType", "references", "metadata", "ruleSet" and "schema", and closes the object. */
static bool put_schema(struct request *q, const struct registered *s, struct buf *out)
{
	struct buf text = { 0 }, references = { 0 }, contract = { 0 };
	bool good = read_text(q, s, &text) &&
		    (!s->references.len || read_file(q, s, ".references", &references)) &&
		    (!s->has_contract || read_file(q, s, ".contract", &contract));

	for (const struct registry_format *f = registry_formats; f->name; f++)
		if (word_is(s->format, f->name))
			buf_printf(out, "\"schemaType\":\"%s\",", f->type);
	put_references(&references, out);
	put_contract(&contract, out);
	buf_put_str(out, "\"schema\":");
	json_put_string(out, text.data, text.len);
	buf_put_str(out, "}\n");
	out->err = out->err ?: buf_err(&text) ?: buf_err(&contract);
	buf_fini(&text);
	buf_fini(&contract);
	buf_fini(&references);
	return good;
}

bool registry_put(struct request *q, const struct registered *s, struct buf *out)
{
	buf_put_str(out, "{\"subject\":");
	put_subject(s->subject, out);
	buf_printf(out, ",\"id\":%llu,\"version\":%llu,", (unsigned long long)s->id,
		   (unsigned long long)s->version);
	return put_schema(q, s, out);
}

void registry_comma(struct buf *out)
{
	buf_put_str(out, out->len > 1 ? "," : "");
}

/* ---- Lists ---- */

/* The part of an array that `offset` and `limit` select. */
struct page {
	uint64_t skip, left;
};

/* Clients send limit=-1 for no limit. */
static bool page_open(struct request *q, struct page *ret, struct buf *out)
{
	const char *limit = request_arg(q, "limit");

	*ret = (struct page){ 0, UINT64_MAX };
	buf_put_str(out, "[");
	return (request_number(q, "offset", 0, INT32_MAX, 0, &ret->skip) &&
		(!limit || *limit == '-' ||
		 request_number(q, "limit", 0, INT32_MAX, 0, &ret->left))) ||
	       registry_refuse(q, 0);
}

/* Counts an element. If it is on the page, appends the comma before it and returns true. */
static bool page_takes(struct page *p, struct buf *out)
{
	if (p->skip || !p->left) {
		p->skip -= p->skip > 0;
		return false;
	}
	p->left--;
	registry_comma(out);
	return true;
}

static bool has_prefix(const struct request *q, struct word subject)
{
	struct word prefix = word_of(request_arg(q, "subjectPrefix"));
	char room[TOPIC_NAME_MAX];

	/* ":*:" selects all contexts, and there is only one. */
	word_take_prefix(&prefix, ":*:");
	subject = plain_subject(subject, room);
	return !prefix.len ||
	       (subject.len >= prefix.len && !memcmp(subject.text, prefix.text, prefix.len));
}

/* Lists only subjects that have a version. schemas/ may also contain subjects with just a
 * config. */
bool call_subject_list(struct request *q, struct answer *a)
{
	struct word last = { .text = "" };
	struct buf list = { 0 };
	struct registered s;
	struct page page;
	bool good = page_open(q, &page, &a->body) && read_list(q, registry_read_live, &list);

	for (size_t pos = 0; good && registry_next(&list, &pos, &s); last = s.subject)
		if (word_compare(s.subject, last) && has_prefix(q, s.subject) &&
		    page_takes(&page, &a->body))
			put_subject(s.subject, &a->body);
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good;
}

bool call_version_list(struct request *q, struct answer *a)
{
	struct buf list = { 0 };
	struct registered s;
	uint64_t last = 0;
	struct page page;
	bool good = page_open(q, &page, &a->body) &&
		    find_version(q, "latest", read_versions, &list, &s);

	for (size_t pos = 0; good && registry_next(&list, &pos, &s);) {
		if (!registry_is_of(&s, q->name) || s.version == last)
			continue;
		last = s.version;
		if (page_takes(&page, &a->body))
			buf_printf(&a->body, "%llu", (unsigned long long)s.version);
	}
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good;
}

/* Skips the versions that the user may not read, or that were deleted after the listing. */
bool call_schema_list(struct request *q, struct answer *a)
{
	bool is_latest_only = registry_is_set(q, "latestOnly");
	struct buf list = { 0 }, one = { 0 };
	struct registered s, next;
	struct page page;
	bool good = page_open(q, &page, &a->body) && read_list(q, registry_read_live, &list);

	for (size_t pos = 0; good && page.left && registry_next(&list, &pos, &s);) {
		size_t ahead = pos;

		if (!has_prefix(q, s.subject) ||
		    (is_latest_only && registry_next(&list, &ahead, &next) &&
		     !word_compare(s.subject, next.subject)))
			continue;
		if (q->user && !s.serial && mount_hides(&q->http->mount, "schemas", s.subject))
			continue;
		buf_reset(&one);
		good = registry_put(q, &s, &one);
		if (buf_err(&one))
			a->body.err = buf_err(&one);
		if (good && page_takes(&page, &a->body))
			buf_put(&a->body, one.data, one.len);
		if (!good && (q->refusal.err == EACCES || q->refusal.err == ENOENT)) {
			q->refusal = (struct refusal){ 0 };
			good = true;
		}
	}
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	buf_fini(&one);
	return good;
}

/* Lists the ids of the live schemas that reference a version. */
bool call_version_referrers(struct request *q, struct answer *a)
{
	struct buf list = { 0 }, found = { 0 };
	struct registered s, target;
	struct page page;
	bool good = page_open(q, &page, &a->body) && registry_find(q, q->more, &list, &target);
	uint64_t *ids;
	size_t cnt;

	for (size_t pos = 0; good && registry_next(&list, &pos, &s);)
		if (registry_refers_to(&s, q->name, target.version))
			buf_put(&found, &s.id, sizeof(s.id));
	ids = (uint64_t *)(void *)found.data;
	cnt = found.len / sizeof(*ids);
	buf_sort(&found, sizeof(*ids), order_u64);
	for (size_t i = 0; i < cnt; i++)
		if ((!i || ids[i] != ids[i - 1]) && page_takes(&page, &a->body))
			buf_printf(&a->body, "%llu", (unsigned long long)ids[i]);
	buf_put_str(&a->body, "]\n");
	if (buf_err(&found))
		a->body.err = buf_err(&found);
	buf_fini(&list);
	buf_fini(&found);
	return good;
}

bool call_context_list(struct request *q, struct answer *a)
{
	(void)q;
	buf_put_str(&a->body, "[\".\"]\n");
	return true;
}

/* ---- Single schemas ---- */

/* Responds with the version that the path names. */
static bool respond_version(struct request *q, struct answer *a, bool is_raw)
{
	struct buf list = { 0 };
	struct registered s;
	bool good = find_version(q, q->more, read_versions, &list, &s) &&
		    (is_raw ? respond_text(q, &s, a) : registry_put(q, &s, &a->body));

	buf_fini(&list);
	return good;
}

bool call_version_get(struct request *q, struct answer *a)
{
	return respond_version(q, a, false);
}

bool call_version_text(struct request *q, struct answer *a)
{
	return respond_version(q, a, true);
}

/* Enters an object, and advances to the value of its first field, which must have this name. */
static bool enter_first(struct scan *s, const char *name)
{
	struct scan_value found;

	return scan_open(s, '{') && scan_member(s, &found) && scan_is(&found, name);
}

/* The broker prints the metadata first, and its properties before its other fields. */
static bool has_property(const struct buf *line, const char *key, const char *wanted)
{
	size_t start = MIN(strlen("contract "), line->len);
	struct scan_value value;
	struct scan s;

	scan_init(&s, line->len ? line->data + start : line->data, line->len - start);
	if (!enter_first(&s, "metadata") || !enter_first(&s, "properties") || !scan_open(&s, '{'))
		return false;
	return wanted && scan_find(&s, key) && scan_value(&s, &value) && scan_is(&value, wanted);
}

static bool has_properties(const struct request *q, const struct buf *line)
{
	const char *key;

	for (unsigned i = 0; (key = request_arg_at(q, "key", i)); i++)
		if (!has_property(line, key, request_arg_at(q, "value", i)))
			return false;
	return true;
}

/* Responds with the latest version that has each `key` with its `value` among its properties. */
bool call_version_by_metadata(struct request *q, struct answer *a)
{
	struct buf list = { 0 }, line = { 0 };
	struct registered s, found = { 0 };
	bool good;

	if (request_arg_at(q, "key", PROPERTY_CNT_MAX)) {
		refuse_http(&q->refusal, 422, "a search is limited to %u keys", PROPERTY_CNT_MAX);
		return registry_refuse(q, 0);
	}
	good = find_version(q, "latest", read_versions, &list, &s);
	for (size_t pos = 0; good && registry_next(&list, &pos, &s);) {
		if (!s.has_contract || !registry_is_of(&s, q->name) || s.version == found.version)
			continue;
		buf_reset(&line);
		good = read_file(q, &s, ".contract", &line);
		if (good && has_properties(q, &line))
			found = s;
	}
	if (good && !found.id) {
		refuse_http(&q->refusal, 404, "subject \"%s\" has no version with these properties",
			    q->name);
		good = registry_refuse(q, REGISTRY_NO_SCHEMA);
	}
	good = good && registry_put(q, &found, &a->body);
	buf_fini(&list);
	buf_fini(&line);
	return good;
}

bool call_schema_types(struct request *q, struct answer *a)
{
	(void)q;
	buf_put_str(&a->body, "[");
	for (const struct registry_format *f = registry_formats; f->name; f++) {
		registry_comma(&a->body);
		word_put(word_of(f->type), &a->body);
	}
	buf_put_str(&a->body, "]\n");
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
static bool respond_listed(struct request *q, const struct buf *list, struct answer *a, bool is_raw)
{
	struct registered s;
	size_t pos = 0;

	while (find_id(q, list, &pos, &s)) {
		q->refusal = (struct refusal){ 0 };
		buf_reset(&a->body);
		buf_put_str(&a->body, is_raw ? "" : "{");
		if (is_raw ? respond_text(q, &s, a) : put_schema(q, &s, &a->body))
			return true;
	}
	return false;
}

/* Live versions are tried first, so that a concurrent soft delete cannot hide the id. */
static bool respond_id(struct request *q, struct answer *a, bool is_raw)
{
	struct buf live = { 0 }, deleted = { 0 };
	bool good =
		read_id(q, &live) &&
		(respond_listed(q, &live, a, is_raw) ||
		 (registry_read_deleted(q, &deleted) && respond_listed(q, &deleted, a, is_raw)));

	buf_fini(&live);
	buf_fini(&deleted);
	return good || (!q->refusal.status && refuse_id(q));
}

bool call_schema_get(struct request *q, struct answer *a)
{
	return respond_id(q, a, false);
}

bool call_schema_text(struct request *q, struct answer *a)
{
	return respond_id(q, a, true);
}

/* Lists the subjects that have the id, or their versions. */
static bool respond_users(struct request *q, struct answer *a, bool with_versions)
{
	struct word last = { .text = "" };
	struct buf list = { 0 };
	struct registered s;
	struct page page;
	bool good = page_open(q, &page, &a->body) && read_list(q, read_id, &list);

	for (size_t pos = 0; good && find_id(q, &list, &pos, &s); last = s.subject) {
		if ((!with_versions && !word_compare(s.subject, last)) ||
		    !page_takes(&page, &a->body))
			continue;
		buf_put_str(&a->body, with_versions ? "{\"subject\":" : "");
		put_subject(s.subject, &a->body);
		if (with_versions)
			buf_printf(&a->body, ",\"version\":%llu}", (unsigned long long)s.version);
	}
	buf_put_str(&a->body, "]\n");
	buf_fini(&list);
	return good && (last.len || refuse_id(q));
}

bool call_schema_versions(struct request *q, struct answer *a)
{
	return respond_users(q, a, true);
}

bool call_schema_subjects(struct request *q, struct answer *a)
{
	return respond_users(q, a, false);
}

#include "daemon/mirrors/registry.h"

#include "daemon/mirrors/run.h"
#include "lib/base/name.h"
#include "lib/base/sort.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define HTTP_OK 200
#define HTTP_NOT_FOUND 404
/* The wait for a busy registry doubles up to the maximum, unless Retry-After asks for more. */
#define BACKOFF_MAX_MS 5000
#define RETRY_AFTER_MAX_S 3600
#define BUSY_TEXT "schema.registry.url limits the request rate or is unavailable"

/* ---- Requests ---- */

void registry_batch_begin(const struct run *r, struct registry_batch *b)
{
	b->progress_ms = run_now(r);
}

void registry_batch_fini(struct registry_batch *b)
{
	buf_fini(&b->requests);
	buf_fini(&b->responses);
}

/* All runs of the link share the wait, because they share the registry's limit. */
static void back_off(struct run *r, struct registry_batch *b, int64_t retry_after_s)
{
	struct steward *steward = r->link->steward;
	int64_t asked_ms = MIN(MAX(retry_after_s, (int64_t)0), (int64_t)RETRY_AFTER_MAX_S) * 1000;
	int64_t wait_ms = backoff_nth_ms(b->busy_cnt++, BACKOFF_SHORT_MS, BACKOFF_MAX_MS);

	b->was_delayed = true;
	steward->registry_ms = MAX(steward->registry_ms, run_now(r) + MAX(asked_ms, wait_ms));
}

/* Keeps the responses before the first busy one. Returns -EAGAIN if there is a busy one. */
static int take_responses(struct run *r, struct registry_batch *b)
{
	struct cursor rows = run_rows(r), requests;
	struct mirror_row row, request;
	bool is_busy = false;

	cur_init(&requests, b->requests.data, b->requests.len);
	while (mirror_row_next(&rows, &row)) {
		is_busy = mirror_registry_is_busy(row.num[0]);
		if (is_busy || !mirror_row_next(&requests, &request))
			break;
		mirror_row_put(&b->responses, &row);
		b->progress_ms = run_now(r);
		b->busy_cnt = 0;
	}
	buf_consume(&b->requests, requests.pos);
	if (b->responses.len > MIRROR_DATA_MAX)
		return run_fail(r, -EMSGSIZE, "the responses of schema.registry.url are too large");
	if (is_busy)
		back_off(r, b, row.num[1]);
	else if (b->requests.len)
		return run_fail(r, -EPROTO, "schema.registry.url has not responded to a request");
	return buf_err(&b->responses) ?: is_busy ? -EAGAIN : 0;
}

static int send_requests(struct run *r, struct registry_batch *b)
{
	struct steward *steward = r->link->steward;
	char *failure = steward->failures[TASK_SCHEMAS];

	b->is_sent = run_now(r) >= steward->registry_ms;
	if (b->is_sent) {
		*r->message = 0;
		return run_ask(r, QUERY_REGISTRY, &b->requests);
	}
	r->wake_ms = steward->registry_ms;
	if (r->wake_ms - b->progress_ms <= r->link->settings.num[LINK_PROMOTE_TIMEOUT_MS])
		return run_fail(r, -EINPROGRESS, BUSY_TEXT);
	if (r->is_job)
		return run_fail(r, -ETIMEDOUT, BUSY_TEXT " for longer than promote.timeout.ms");
	if (strcmp(failure, BUSY_TEXT) != 0)
		link_tell(r->link, -ETIMEDOUT, BUSY_TEXT);
	return sentence_fail(failure, -EINPROGRESS, BUSY_TEXT);
}

int registry_batch_step(struct run *r, struct registry_batch *b)
{
	int err = b->is_sent ? take_responses(r, b) : -EAGAIN;

	if (err)
		return err == -EAGAIN ? send_requests(r, b) : err;
	buf_fini(&r->query.rows);
	r->query.rows = b->responses;
	b->responses = (struct buf){ 0 };
	b->is_sent = false;
	return 0;
}

void registry_put_path(struct buf *rows, const char *prefix, const char *subject, const char *rest)
{
	struct buf path = { 0 };

	buf_put_str(&path, prefix);
	/* A valid name in the mount has nothing to escape, and already spells a slash as %2F. */
	buf_put_str(&path, subject);
	buf_put_str(&path, rest);
	mirror_row_put(rows, &(struct mirror_row){ .name = { (const char *)path.data, path.len } });
	rows->err = rows->err ?: buf_err(&path);
	buf_fini(&path);
}

/* ---- Responses ---- */

bool registry_subject_of(struct word name, char ret[TOPIC_NAME_MAX + 1])
{
	size_t len = 0;

	for (size_t i = 0; i < name.len; i++) {
		struct word piece =
			name.text[i] == '/' ? word_of("%2F") : (struct word){ name.text + i, 1 };

		if (len + piece.len > TOPIC_NAME_MAX ||
		    (piece.len == 1 && *piece.text != '.' && topic_name_check_len(piece.text, 1)))
			return false;
		memcpy(ret + len, piece.text, piece.len);
		len += piece.len;
	}
	ret[len] = 0;
	return len && strcmp(ret, ".") != 0 && strcmp(ret, "..") != 0;
}

static int reject(char ret_message[SENTENCE_MAX], const char *why)
{
	return sentence_fail(ret_message, -EPROTO, "the response of schema.registry.url %s", why);
}

int registry_parse(const struct mirror_row *row, enum json_type type, struct json_tree *ret,
		   char ret_message[SENTENCE_MAX])
{
	int shown = (int)MIN(row->text.len, (size_t)160), r;

	if (row->error || row->num[0] != HTTP_OK)
		return sentence_fail(ret_message, -EPROTO,
				     "schema.registry.url responds with status %lld%s: %.*s",
				     (long long)row->num[0],
				     row->num[0] == 401 || row->num[0] == 403
					     ? " (see schema.registry.user.info.file)"
					     : "",
				     shown, row->text.text);
	r = json_tree_parse(ret, row->text.text, row->text.len, ret_message);
	if (r == -ENOMEM)
		return r;
	return r || ret->nodes[0].type != type ? reject(ret_message, "is not that of a registry")
					       : 0;
}

/* Returns 0 unless the node is an integer from 1 to INT32_MAX. */
static uint32_t number_of(const struct json_tree *t, uint32_t at)
{
	const struct json_node *n = &t->nodes[at];
	uint64_t value = 0;

	if (n->type == JSON_NUMBER)
		word_parse_uint((struct word){ n->text, n->len }, INT32_MAX, &value);
	return (uint32_t)value;
}

/* The text is NULL unless the field is a string. */
static struct word text_of(const struct json_tree *t, uint32_t object, const char *field)
{
	const struct json_node *n = &t->nodes[json_tree_find(t, object, field)];

	return n->type == JSON_STRING ? (struct word){ n->len ? n->text : "", n->len }
				      : word_of(NULL);
}

int registry_get_versions(const struct mirror_row *row, struct buf *out,
			  char ret_message[SENTENCE_MAX])
{
	struct json_tree t = { 0 };
	int r;

	buf_reset(out);
	if (!row->error && row->num[0] == HTTP_NOT_FOUND)
		return 0;
	r = registry_parse(row, JSON_ARRAY, &t, ret_message);
	for (uint32_t at = 1; !r && at < t.cnt; at++) {
		buf_put_le32(out, number_of(&t, at));
		r = number_of(&t, at) ? buf_err(out)
				      : reject(ret_message, "has an invalid version");
	}
	json_tree_fini(&t);
	if (!r && out->len)
		qsort(out->data, out->len / 4, 4, order_u32);
	return r;
}

static int get_references(struct registry_version *v, char ret_message[SENTENCE_MAX])
{
	const struct json_tree *t = &v->tree;
	uint32_t list = json_tree_find(t, 0, "references"), at = list + 1;
	uint32_t cnt = t->nodes[list].type == JSON_ARRAY ? t->nodes[list].cnt : 0;

	if (cnt > SCHEMA_DIRECT_MAX)
		return reject(ret_message, "has too many references");
	for (uint32_t i = 0; i < cnt; i++, at = t->nodes[at].next) {
		struct be_reference *ref = &v->references[i];

		if (t->nodes[at].type != JSON_OBJECT)
			return reject(ret_message, "has an invalid reference");
		ref->name = text_of(t, at, "name");
		ref->version = number_of(t, json_tree_find(t, at, "version"));
		if (!ref->name.len || memchr(ref->name.text, 0, ref->name.len) ||
		    memchr(ref->name.text, '\n', ref->name.len) ||
		    memchr(ref->name.text, '\r', ref->name.len) ||
		    !registry_subject_of(text_of(t, at, "subject"), v->subjects[i]))
			return reject(ret_message, "has an invalid reference");
		ref->subject = word_of(v->subjects[i]);
	}
	v->sent.references = v->references;
	v->sent.reference_cnt = cnt;
	return 0;
}

static bool has_encryption(const struct json_tree *t)
{
	uint32_t rules = json_tree_find(t, 0, "ruleSet");

	for (uint32_t at = rules + 1; rules && at < t->nodes[rules].next; at++)
		if (json_node_is(&t->nodes[at - 1], "type") &&
		    (json_node_is(&t->nodes[at], "ENCRYPT") ||
		     json_node_is(&t->nodes[at], "ENCRYPT_PAYLOAD")))
			return true;
	return false;
}

int registry_get_version(const struct mirror_row *row, struct registry_version *ret,
			 char ret_message[SENTENCE_MAX])
{
	const struct json_tree *t = &ret->tree;
	int r = registry_parse(row, JSON_OBJECT, &ret->tree, ret_message);
	struct word type;

	if (r)
		return r;
	type = text_of(t, 0, "schemaType");
	ret->sent = (struct be_schema_text){
		.version = number_of(t, json_tree_find(t, 0, "version")),
		.id = number_of(t, json_tree_find(t, 0, "id")),
		.format = !type.text || word_is(type, "AVRO") ? "avro"
			  : word_is(type, "JSON")	      ? "json"
			  : word_is(type, "PROTOBUF")	      ? "protobuf"
							      : NULL,
		.text = text_of(t, 0, "schema"),
		.contract = row->text,
		.is_copy = true,
	};
	ret->has_encryption = has_encryption(t);
	if (!ret->sent.version || !ret->sent.id || !ret->sent.text.text)
		return reject(ret_message, "lacks a version, an ID or a schema");
	if (!ret->sent.format)
		return reject(ret_message, "has a schema type that topicfs does not support");
	if (ret->sent.text.len > SCHEMA_LEN_MAX)
		return reject(ret_message, "has a schema that is too long for topicfs");
	return get_references(ret, ret_message);
}

/* Returns the index of the node's text in a list that ends with NULL, or that of the NULL. */
static unsigned find_name(const struct json_node *n, const char *const *names)
{
	unsigned idx = 0;

	while (names[idx] && !json_node_is(n, names[idx]))
		idx++;
	return idx;
}

/* Takes the next field of the root that has a value, and whose name is not in `copied`. */
static bool next_other(const struct json_tree *t, const char *const *copied, uint32_t *at,
		       struct word *ret)
{
	for (*at = *at ? t->nodes[*at + 1].next : 1; *at < t->cnt; *at = t->nodes[*at + 1].next) {
		const struct json_node *name = &t->nodes[*at], *value = name + 1;

		*ret = (struct word){ name->len ? name->text : "", MIN(name->len, 64U) };
		if (!copied[find_name(name, copied)] &&
		    (value->type == JSON_TRUE || (value->text ? value->len : value->cnt)))
			return true;
	}
	return false;
}

bool registry_next_dropped(const struct registry_version *v, uint32_t *at, struct word *ret)
{
	static const char *const copied[] = { "subject",    "version",	  "id",	      "schema",
					      "schemaType", "references", "metadata", "ruleSet",
					      "deleted",    NULL };

	return next_other(&v->tree, copied, at, ret);
}

static void add_dropped(struct registry_config *c, struct word name)
{
	size_t len = strlen(c->dropped);

	snprintf(c->dropped + len, sizeof(c->dropped) - len, "%s%.*s", len ? ", " : "",
		 (int)name.len, name.text);
}

int registry_get_config(const struct mirror_row *row, struct registry_config *ret)
{
	static const char *const copied[] = { "compatibilityLevel", NULL };
	static const char *const levels[] = { "NONE",
					      "BACKWARD",
					      "FORWARD",
					      "FULL",
					      "BACKWARD_TRANSITIVE",
					      "FORWARD_TRANSITIVE",
					      "FULL_TRANSITIVE",
					      NULL };
	struct json_tree t = { 0 };
	struct word name;
	uint32_t level;
	int r;

	static_assert(ARRAY_CNT(levels) == METADATA_COMPATIBILITY_UNSET + 1, "one for each level");
	*ret = (struct registry_config){ .compatibility = METADATA_COMPATIBILITY_UNSET };
	if (!row->error && row->num[0] == HTTP_NOT_FOUND)
		return 0;
	r = registry_parse(row, JSON_OBJECT, &t, ret->dropped);
	level = r ? 0 : json_tree_find(&t, 0, *copied);
	if (level && t.nodes[level].type != JSON_NULL) {
		ret->compatibility = (uint8_t)find_name(&t.nodes[level], levels);
		if (!levels[ret->compatibility])
			add_dropped(ret, word_of(*copied));
	}
	for (uint32_t at = 0; !r && next_other(&t, copied, &at, &name);)
		add_dropped(ret, name);
	json_tree_fini(&t);
	return r == -ENOMEM ? r : 0;
}

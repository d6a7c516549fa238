/*
 * The canonical form has the known fields in a fixed order and with their defaults, and then the
 * unknown ones. Maps and sets are sorted, and null and empty fields are left out.
 */
#include "lib/schema/contract.h"

#include "lib/base/limits.h"
#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"
#include "lib/schema/plain.h"

#include <errno.h>
#include <stdlib.h>

#define VERSION_KEY "confluent:version"
#define PROPERTIES_START "{\"properties\":{"
/* The stored form adds the version and two line feeds. */
#define FRAME_LEN 8U

/* The shapes from TEXT_MAP on are objects. */
enum shape { ANY, TEXT, FLAG, SET, RULES, TEXT_MAP, PROPERTIES, SET_MAP, METADATA, RULE_SET, RULE };

static const struct field {
	enum shape owner, shape;
	const char *name;
	const char *otherwise; /* JSON */
	const char *const *choices;
} fields[] = {
	{ METADATA, PROPERTIES, .name = "properties" }, /* contract_print() needs it first */
	{ METADATA, SET_MAP, .name = "tags" },
	{ METADATA, SET, .name = "sensitive" },
	{ RULE_SET, RULES, .name = "migrationRules" },
	{ RULE_SET, RULES, .name = "domainRules" },
	{ RULE_SET, RULES, .name = "encodingRules" },
	{ RULE, TEXT, .name = "name" },
	{ RULE, TEXT, .name = "doc" },
	{ RULE, TEXT, "kind", "\"TRANSFORM\"",
	  (const char *const[]){ "TRANSFORM", "CONDITION", NULL } },
	{ RULE, TEXT, "mode", "\"WRITEREAD\"",
	  (const char *const[]){ "UPGRADE", "DOWNGRADE", "UPDOWN", "WRITE", "READ", "WRITEREAD",
				 NULL } },
	{ RULE, TEXT, .name = "type" },
	{ RULE, SET, .name = "tags" },
	{ RULE, TEXT_MAP, .name = "params" },
	{ RULE, TEXT, .name = "expr" },
	{ RULE, TEXT, .name = "onSuccess" },
	{ RULE, TEXT, .name = "onFailure" },
	{ RULE, FLAG, "disabled", "false", NULL },
};

struct writer {
	struct buf *out;
	struct json_tree tree;
	bool is_strict;
	uint32_t version;
	uint32_t invalid;     /* the first invalid node */
	const char *expected; /* in its place; NULL: all nodes are valid */
};

static void put_value(struct writer *w, uint32_t at, enum shape shape);

static void reject(struct writer *w, uint32_t at, const char *expected)
{
	if (w->expected)
		return;
	w->invalid = at;
	w->expected = expected;
}

/* Returns 0 unless the text is a version number without leading zeros. */
static uint32_t version_of(const char *text, size_t len)
{
	uint64_t version;

	if (word_parse_canonical((struct word){ text, len }, SCHEMA_VERSION_MAX, &version))
		return 0;
	return (uint32_t)version;
}

/* Sorts the names of an object or the strings of an array, and keeps the last of equal ones. The
 * caller frees the list, which ends with NULL. Returns NULL if out of memory. */
static const struct json_node **sort_children(struct writer *w, uint32_t at)
{
	const struct json_node *nodes = w->tree.nodes;
	const struct json_node **list = calloc(nodes[at].cnt + 1, sizeof(struct json_node *));
	uint32_t cnt = 0, unique_cnt = 0, step = nodes[at].type == JSON_OBJECT;

	if (!list) {
		w->out->err = -ENOMEM;
		return NULL;
	}
	for (uint32_t i = at + 1; i < nodes[at].next; i = nodes[i + step].next) {
		if (nodes[i].type == JSON_STRING)
			list[cnt++] = &nodes[i];
		else
			reject(w, i, "a string");
	}
	qsort(list, cnt, sizeof(struct json_node *), plain_compare_keys);
	for (uint32_t i = 0; i < cnt; i++)
		if (i + 1 == cnt || json_node_compare(list[i], list[i + 1]))
			list[unique_cnt++] = list[i];
	list[unique_cnt] = NULL;
	return list;
}

/* `start` is the position after the opening bracket. */
static void put_comma(struct writer *w, size_t start)
{
	buf_put_str(w->out, w->out->len > start ? "," : "");
}

static void put_set(struct writer *w, uint32_t at)
{
	const struct json_node **list = sort_children(w, at);

	buf_put_u8(w->out, '[');
	for (size_t i = 0; list && list[i]; i++) {
		buf_put_str(w->out, i ? "," : "");
		json_put_string(w->out, list[i]->text, list[i]->len);
	}
	buf_put_u8(w->out, ']');
	free(list);
}

static void put_rules(struct writer *w, uint32_t at)
{
	const struct json_node *nodes = w->tree.nodes;

	buf_put_u8(w->out, '[');
	/* The defaults make a rule much longer than its text. */
	for (uint32_t i = at + 1; i < nodes[at].next && w->out->len <= SCHEMA_CONTRACT_MAX;
	     i = nodes[i].next) {
		buf_put_str(w->out, i > at + 1 ? "," : "");
		put_value(w, i, RULE);
	}
	buf_put_u8(w->out, ']');
}

static bool is_choice(const struct json_node *n, const char *const *choices)
{
	while (*choices && !json_node_is(n, *choices))
		choices++;
	return *choices;
}

static void put_known(struct writer *w, uint32_t object, const struct field *f, size_t start)
{
	uint32_t at = json_tree_find(&w->tree, object, f->name);
	const struct json_node *n = &w->tree.nodes[at];
	bool is_set = at && n->type != JSON_NULL;
	size_t before = w->out->len, value;

	if (!is_set && !f->otherwise)
		return;
	if (is_set && f->choices && w->is_strict && !is_choice(n, f->choices))
		reject(w, at, "a known kind or mode");
	put_comma(w, start);
	buf_printf(w->out, "\"%s\":", f->name);
	value = w->out->len;
	if (is_set)
		put_value(w, at, f->shape);
	else
		buf_put_str(w->out, f->otherwise);
	/* It is "", [] or {}. */
	if (w->out->len == value + 2)
		w->out->len = before;
}

static bool is_known(enum shape owner, const struct json_node *name)
{
	for (size_t i = 0; i < ARRAY_CNT(fields); i++)
		if (fields[i].owner == owner && json_node_is(name, fields[i].name))
			return true;
	return false;
}

static void put_object(struct writer *w, uint32_t at, enum shape shape)
{
	enum shape inner = shape == SET_MAP ? SET : shape < SET_MAP ? TEXT : ANY;
	const struct json_node **names = sort_children(w, at);
	size_t start = w->out->len + 1;

	buf_put_u8(w->out, '{');
	for (size_t i = 0; i < ARRAY_CNT(fields); i++)
		if (fields[i].owner == shape)
			put_known(w, at, &fields[i], start);
	for (size_t i = 0; names && names[i]; i++) {
		const struct json_node *value = names[i] + 1;

		if (shape == PROPERTIES && json_node_is(names[i], VERSION_KEY)) {
			w->version = value->text ? version_of(value->text, value->len) : 0;
			if (w->version)
				continue;
		}
		if (value->type == JSON_NULL || is_known(shape, names[i]))
			continue;
		put_comma(w, start);
		json_put_string(w->out, names[i]->text, names[i]->len);
		buf_put_u8(w->out, ':');
		put_value(w, (uint32_t)(value - w->tree.nodes), inner);
	}
	buf_put_u8(w->out, '}');
	free(names);
}

static void put_value(struct writer *w, uint32_t at, enum shape shape)
{
	const struct json_node *n = &w->tree.nodes[at];
	bool is_flag = n->type == JSON_TRUE || n->type == JSON_FALSE;

	if (shape == ANY || (shape == FLAG && is_flag))
		plain_put_tree(w->out, &w->tree, at);
	else if (shape == TEXT && is_flag)
		buf_put_str(w->out, n->type == JSON_TRUE ? "\"true\"" : "\"false\"");
	else if (shape == TEXT && (n->type == JSON_STRING || n->type == JSON_NUMBER))
		json_put_string(w->out, n->text, n->len);
	else if (shape == SET && n->type == JSON_ARRAY)
		put_set(w, at);
	else if (shape == RULES && n->type == JSON_ARRAY)
		put_rules(w, at);
	else if (shape >= TEXT_MAP && n->type == JSON_OBJECT)
		put_object(w, at, shape);
	else if (shape <= FLAG)
		reject(w, at, shape == TEXT ? "a string" : "true or false");
	else
		reject(w, at, shape <= RULES ? "an array" : "an object");
}

/* Appends a part unless it is empty. Returns whether the client has specified it. */
static bool put_part(struct writer *w, const char *name, enum shape shape)
{
	uint32_t at = json_tree_find(&w->tree, 0, name);
	size_t start = w->out->len;

	if (!at || w->tree.nodes[at].type == JSON_NULL)
		return false;
	put_value(w, at, shape);
	if (w->out->len == start + 2)
		w->out->len = start;
	return true;
}

static int convert(struct writer *w, struct contract *ret, char ret_message[SENTENCE_MAX])
{
	const struct json_node *nodes = w->tree.nodes;
	bool has_metadata = put_part(w, "metadata", METADATA), has_rules;
	size_t split = w->out->len;
	char path[JSON_PATH_LEN];
	const char *text;

	has_rules = put_part(w, "ruleSet", RULE_SET);
	for (uint32_t i = 1; w->is_strict && i < nodes->next; i = nodes[i + 1].next)
		if (!json_node_is(&nodes[i], "metadata") && !json_node_is(&nodes[i], "ruleSet"))
			reject(w, i + 1, "metadata or ruleSet");
	if (buf_err(w->out))
		return buf_err(w->out);
	if (w->expected) {
		json_tree_path(&w->tree, w->invalid, path);
		return sentence_fail(ret_message, -EBADMSG, "contract%s: expected %s", path,
				     w->expected);
	}
	if (w->out->len + FRAME_LEN > SCHEMA_CONTRACT_MAX)
		return sentence_fail(ret_message, -EMSGSIZE,
				     "metadata and ruleSet are limited to %u bytes",
				     SCHEMA_CONTRACT_MAX);
	text = w->out->len ? (const char *)w->out->data : "";
	*ret = (struct contract){
		.metadata = { has_metadata ? text : NULL, split },
		.rules = { has_rules ? text + split : NULL, w->out->len - split },
		.version = w->version,
	};
	return 0;
}

int contract_parse(struct word json, bool is_strict, struct buf *room, struct contract *ret,
		   char ret_message[SENTENCE_MAX])
{
	struct writer w = { .out = room, .is_strict = is_strict };
	int r = json_tree_parse(&w.tree, json.text, json.len, ret_message);

	buf_reset(room);
	if (!r && w.tree.nodes->type == JSON_OBJECT) {
		r = convert(&w, ret, ret_message);
	} else if (r != -ENOMEM) {
		sentence_refuse(ret_message, "the contract must be a JSON object on one line");
		r = -EBADMSG;
	}
	json_tree_fini(&w.tree);
	return r;
}

bool contract_is_empty(const struct contract *c)
{
	return !c->metadata.len && !c->rules.len && !c->version;
}

void contract_encode(const struct contract *c, struct buf *out)
{
	if (contract_is_empty(c))
		return;
	buf_printf(out, "%u\n", c->version);
	buf_put(out, c->metadata.text, c->metadata.len);
	buf_put_u8(out, '\n');
	buf_put(out, c->rules.text, c->rules.len);
}

struct contract contract_decode(const void *data, size_t len)
{
	const char *text = data, *first = len ? memchr(text, '\n', len) : NULL;
	const char *second = first ? memrchr(text, '\n', len) : NULL;

	if (first == second)
		return (struct contract){ 0 };
	return (struct contract){ .metadata = { first + 1, (size_t)(second - first) - 1 },
				  .rules = { second + 1, len - (size_t)(second - text) - 1 },
				  .version = version_of(text, (size_t)(first - text)) };
}

static void print_metadata(const struct contract *c, struct buf *out)
{
	struct word rest = c->metadata;
	size_t skipped = strlen(PROPERTIES_START);

	if (c->version) {
		buf_printf(out, PROPERTIES_START "\"" VERSION_KEY "\":\"%u\"", c->version);
		if (rest.len < skipped || memcmp(rest.text, PROPERTIES_START, skipped) != 0) {
			buf_put_u8(out, '}');
			skipped = 1;
		}
		buf_put_u8(out, rest.len ? ',' : '}');
		if (rest.len)
			rest = (struct word){ rest.text + skipped, rest.len - skipped };
	}
	buf_put(out, rest.text, rest.len);
}

void contract_print(const struct contract *c, struct buf *out)
{
	bool has_metadata = c->metadata.len || c->version;

	buf_put_str(out, has_metadata ? "{\"metadata\":" : "{");
	print_metadata(c, out);
	if (c->rules.len)
		buf_printf(out, "%s\"ruleSet\":", has_metadata ? "," : "");
	buf_put(out, c->rules.text, c->rules.len);
	buf_put_u8(out, '}');
}

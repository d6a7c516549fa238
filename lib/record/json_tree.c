#include "lib/record/json_tree.h"

#include "lib/base/array.h"
#include "lib/base/utf8.h"
#include "lib/record/json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yajl/yajl_parse.h>

struct builder {
	struct json_tree *tree;
	const char *text; /* borrowed, as in the tree */
	size_t len;
	uint32_t open[JSON_DEPTH_MAX]; /* the enclosing arrays and objects */
	unsigned depth;
	const char *why;       /* NULL: use yajl's error message */
	bool is_out_of_memory; /* an allocation failed */
};

static struct json_node *add(struct builder *b, enum json_type type)
{
	struct json_tree *t = b->tree;

	if (ARRAY_RESERVE(t->nodes, t->cnt, t->cap, 64)) {
		b->is_out_of_memory = true;
		return NULL;
	}
	t->nodes[t->cnt] = (struct json_node){ .type = type, .next = t->cnt + 1 };
	return &t->nodes[t->cnt++];
}

/* Adds a value and counts it in the enclosing array. on_name() counts the fields of objects. */
static int add_value(struct builder *b, enum json_type type, const void *text, size_t len)
{
	struct json_node *n = add(b, type), *outer;

	if (!n)
		return 0;
	n->text = text;
	n->len = (uint32_t)len;
	outer = b->depth ? &b->tree->nodes[b->open[b->depth - 1]] : n;
	outer->cnt += outer->type == JSON_ARRAY && outer != n;
	return 1;
}

/* Returns a pointer to the string that stays valid as long as the tree. yajl unescapes strings into
 * a temporary buffer, so those are copied. Together they are shorter than the text, so one
 * allocation is enough and the copies never move. */
static const char *retain_text(struct builder *b, const unsigned char *s, size_t len)
{
	struct json_tree *t = b->tree;
	const char *at = (const char *)s;

	if (!len || (at >= b->text && at < b->text + b->len))
		return len ? at : "";
	if (t->decoded_cap < b->len) {
		PRE(!t->decoded_len);
		free(t->decoded);
		t->decoded = malloc(b->len);
		t->decoded_cap = t->decoded ? b->len : 0;
		b->is_out_of_memory = !t->decoded;
		if (!t->decoded)
			return NULL;
	}
	ASSERT(len <= t->decoded_cap - t->decoded_len);
	memcpy(t->decoded + t->decoded_len, s, len);
	t->decoded_len += len;
	return t->decoded + t->decoded_len - len;
}

static int on_null(void *ctx)
{
	return add_value(ctx, JSON_NULL, NULL, 0);
}

static int on_boolean(void *ctx, int is_true)
{
	return add_value(ctx, is_true ? JSON_TRUE : JSON_FALSE, NULL, 0);
}

static int on_number(void *ctx, const char *s, size_t len)
{
	/* yajl reports a number at the very end of the text from its own buffer. */
	const char *text = retain_text(ctx, (const unsigned char *)s, len);

	return text && add_value(ctx, JSON_NUMBER, text, len);
}

static int on_string(void *ctx, const unsigned char *s, size_t len)
{
	const char *text = retain_text(ctx, s, len);

	return text && add_value(ctx, JSON_STRING, text, len);
}

static int on_name(void *ctx, const unsigned char *s, size_t len)
{
	struct builder *b = ctx;

	if (!on_string(ctx, s, len))
		return 0;
	b->tree->nodes[b->open[b->depth - 1]].cnt++;
	return 1;
}

static int begin(struct builder *b, enum json_type type)
{
	if (b->depth == JSON_DEPTH_MAX) {
		b->why = "objects and arrays are nested deeper than 128";
		return 0;
	}
	if (!add_value(b, type, NULL, 0))
		return 0;
	b->open[b->depth++] = b->tree->cnt - 1;
	return 1;
}

static int on_object(void *ctx)
{
	return begin(ctx, JSON_OBJECT);
}

static int on_array(void *ctx)
{
	return begin(ctx, JSON_ARRAY);
}

static int on_end(void *ctx)
{
	struct builder *b = ctx;

	b->tree->nodes[b->open[--b->depth]].next = b->tree->cnt;
	return 1;
}

static const yajl_callbacks callbacks = {
	.yajl_null = on_null,
	.yajl_boolean = on_boolean,
	.yajl_number = on_number,
	.yajl_string = on_string,
	.yajl_start_map = on_object,
	.yajl_map_key = on_name,
	.yajl_end_map = on_end,
	.yajl_start_array = on_array,
	.yajl_end_array = on_end,
};

static int syntax_error(struct builder *b, yajl_handle yajl, char *ret_sentence)
{
	unsigned char *text = yajl_get_error(yajl, 0, (const unsigned char *)b->text, b->len);
	size_t len = text ? strcspn((char *)text, "\n") : 0;
	bool is_truncated = text && strstr((char *)text, "premature EOF");

	sentence_refuse(ret_sentence, "invalid JSON: %.*s",
			b->why ? (int)strlen(b->why) : (int)MIN(len, (size_t)200),
			b->why ? b->why
			: text ? (char *)text
			       : "");
	if (text)
		yajl_free_error(yajl, text);
	return is_truncated && !b->why ? -ENODATA : -EINVAL;
}

static size_t find_bad_utf8(const uint8_t *text, size_t len)
{
	size_t pos = 0;

	while (pos < len && utf8_char_len(text + pos, len - pos))
		pos += utf8_char_len(text + pos, len - pos);
	return pos;
}

/* Returns the start of the string that has an unpaired surrogate. */
static size_t find_unpaired(const char *text, size_t len)
{
	size_t start = 0;

	for (size_t pos = 0; pos < len; pos++) {
		if (text[pos] != '"')
			continue;
		if (!json_text_is_paired(text + start, pos - start))
			break;
		start = pos;
	}
	return start;
}

int json_tree_parse(struct json_tree *t, const void *text, size_t len,
		    char ret_sentence[SENTENCE_MAX])
{
	struct builder b = { .tree = t, .text = text, .len = len };
	yajl_status status;
	yajl_handle yajl;
	int r = 0;

	t->cnt = 0;
	t->len = len;
	t->decoded_len = 0;
	if (len >= UINT32_MAX)
		return sentence_refuse(ret_sentence, "invalid JSON: the text is too long");
	if (!utf8_is_valid(text, len)) {
		t->error_pos = find_bad_utf8(text, len);
		return sentence_refuse(ret_sentence, "invalid JSON: the text is not UTF-8");
	}
	if (!json_text_is_paired(text, len)) {
		t->error_pos = find_unpaired(text, len);
		return sentence_refuse(ret_sentence,
				       "invalid JSON: a \\u escape is an unpaired surrogate");
	}
	yajl = yajl_alloc(&callbacks, NULL, &b);
	if (!yajl)
		return -ENOMEM;
	yajl_config(yajl, yajl_dont_validate_strings, 1);
	status = yajl_parse(yajl, text, len);
	t->error_pos =
		status == yajl_status_ok ? len : MAX(yajl_get_bytes_consumed(yajl), (size_t)1) - 1;
	if (status == yajl_status_ok)
		status = yajl_complete_parse(yajl);
	if (b.is_out_of_memory)
		r = -ENOMEM;
	else if (status != yajl_status_ok)
		r = syntax_error(&b, yajl, ret_sentence);
	yajl_free(yajl);
	return r;
}

void json_tree_fini(struct json_tree *t)
{
	free(t->nodes);
	free(t->decoded);
	*t = (struct json_tree){ 0 };
}

bool json_node_is(const struct json_node *n, const char *text)
{
	return n->type == JSON_STRING && n->len == strlen(text) && !memcmp(n->text, text, n->len);
}

uint32_t json_tree_find(const struct json_tree *t, uint32_t object, const char *name)
{
	uint32_t found = 0;

	if (t->nodes[object].type != JSON_OBJECT)
		return 0;
	for (uint32_t i = object + 1; i < t->nodes[object].next; i = t->nodes[i + 1].next)
		if (json_node_is(&t->nodes[i], name))
			found = i + 1;
	return found;
}

uint32_t json_tree_child(const struct json_tree *t, uint32_t at, const char *name, size_t len)
{
	uint32_t end = t->nodes[at].next, idx = 0;

	if (t->nodes[at].type == JSON_OBJECT) {
		for (at++; at < end; at = t->nodes[at + 1].next)
			if (t->nodes[at].len == len && !memcmp(t->nodes[at].text, name, len))
				return at + 1;
		return 0;
	}
	if (t->nodes[at].type != JSON_ARRAY || !len || len > 9)
		return 0;
	for (size_t i = 0; i < len; i++) {
		if (name[i] < '0' || name[i] > '9')
			return 0;
		idx = idx * 10 + (uint32_t)(name[i] - '0');
	}
	for (at++; at < end && idx--;)
		at = t->nodes[at].next;
	return at < end ? at : 0;
}

/* Descends from the root, at each level into the child that contains the node. */
void json_tree_path(const struct json_tree *t, uint32_t at, char ret_path[JSON_PATH_LEN])
{
	const struct json_node *nodes = t->nodes;
	uint32_t outer = 0;
	size_t len = 0;

	*ret_path = '\0';
	while (outer != at && len < JSON_PATH_LEN - 1) {
		bool has_names = nodes[outer].type == JSON_OBJECT;
		uint32_t child = outer + 1 + has_names, idx = 0;
		int n;

		while (nodes[child].next <= at) {
			child = nodes[child].next + has_names;
			idx++;
		}
		if (has_names)
			n = snprintf(ret_path + len, JSON_PATH_LEN - len, "/%.*s",
				     (int)MIN(nodes[child - 1].len, 64U), nodes[child - 1].text);
		else
			n = snprintf(ret_path + len, JSON_PATH_LEN - len, "/%u", idx);
		len = MIN(len + (size_t)n, (size_t)JSON_PATH_LEN - 1);
		/* The node is a field name, which precedes its value. */
		if (child > at)
			return;
		outer = child;
	}
}

bool json_pieces_add(struct json_pieces *p, const char *data, size_t len)
{
	bool should_parse;

	for (size_t i = 0; i < len; i++) {
		char c = data[i];

		if (p->is_string) {
			p->is_string = p->is_escaped || c != '"';
			p->is_escaped = !p->is_escaped && c == '\\';
			continue;
		}
		p->is_string = c == '"';
		p->has_begun |= !strchr(" \t\r\n", c);
		p->depth += c == '[' || c == '{';
		p->depth -= p->depth && (c == ']' || c == '}');
	}
	p->len += len;
	p->untried += len;
	should_parse = (p->has_begun && !p->depth && !p->is_string) || p->untried > p->len / 16;
	if (should_parse)
		p->untried = 0;
	return should_parse;
}

const char *json_type_name(enum json_type type)
{
	static const char *const names[] = { "null",	 "false",    "true",	 "a number",
					     "a string", "an array", "an object" };

	return names[type];
}

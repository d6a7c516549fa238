#include "lib/record/json_tree.h"

#include "lib/base/array.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"
#include "lib/record/json.h"
#include "lib/record/json_scan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int add_node(struct json_tree *t, enum json_type type, const char *text, size_t len)
{
	if (ARRAY_RESERVE(t->nodes, t->cnt, t->cap, 64))
		return -ENOMEM;
	t->nodes[t->cnt] = (struct json_node){
		.text = text, .len = (uint32_t)len, .next = t->cnt + 1, .type = type
	};
	t->cnt++;
	return 0;
}

static int add_scalar(struct json_tree *t, const struct scan_value *v)
{
	const size_t pos = t->decoded.len;

	if (v->type == SCAN_NULL)
		return add_node(t, JSON_NULL, NULL, 0);
	if (v->type == SCAN_BOOL)
		return add_node(t, *v->text == 't' ? JSON_TRUE : JSON_FALSE, NULL, 0);
	if (!v->has_escape)
		return add_node(t, v->type == SCAN_NUMBER ? JSON_NUMBER : JSON_STRING, v->text,
				v->len);
	/* All strings together are shorter than the text, so earlier ones never move. */
	if (!pos && buf_reserve(&t->decoded, t->len))
		return -ENOMEM;
	scan_decode(v, &t->decoded);
	return add_node(t, JSON_STRING, (const char *)t->decoded.data + pos, t->decoded.len - pos);
}

/* Adds the next value with all that it contains. Returns -ENOMEM, or leaves its error in `s`. */
// NOLINTNEXTLINE(misc-no-recursion): `depth` bounds the recursion.
static int add_value(struct json_tree *t, struct scan *s, unsigned depth)
{
	const char bracket = scan_peek(s);
	const uint32_t at = t->cnt;
	struct scan_value v;
	int r;

	if (bracket != '{' && bracket != '[')
		return scan_value(s, &v) ? add_scalar(t, &v) : 0;
	if (depth == JSON_DEPTH_MAX)
		scan_fail(s, "objects and arrays are nested deeper than 128");
	scan_open(s, bracket);
	r = add_node(t, bracket == '{' ? JSON_OBJECT : JSON_ARRAY, NULL, 0);
	while (!r && (bracket == '{' ? scan_member(s, &v) : scan_element(s))) {
		t->nodes[at].cnt++;
		r = (bracket == '{' ? add_scalar(t, &v) : 0) ?: add_value(t, s, depth + 1);
	}
	if (!r)
		t->nodes[at].next = t->cnt;
	return r;
}

static size_t find_bad_utf8(const uint8_t *text, size_t len)
{
	size_t pos = 0;

	while (pos < len && utf8_char_len(text + pos, len - pos))
		pos += utf8_char_len(text + pos, len - pos);
	return pos;
}

int json_tree_parse(struct json_tree *t, const void *text, size_t len,
		    char ret_sentence[SENTENCE_MAX])
{
	/* Stored schemas can have the whitespace that only a lenient scan accepts. */
	struct scan s = { .pos = text, .end = (const char *)text + len, .is_lenient = true };
	int r;

	t->cnt = 0;
	t->len = len;
	buf_reset(&t->decoded);
	if (len >= UINT32_MAX)
		return sentence_refuse(ret_sentence, "invalid JSON: the text is too long");
	r = add_value(t, &s, 0);
	if (r || scan_end(&s))
		return r;
	t->error_pos = find_bad_utf8(text, len);
	if (t->error_pos < len)
		return sentence_refuse(ret_sentence, "invalid JSON: the text is not UTF-8");
	t->error_pos = s.is_cut ? len : (size_t)(s.error_at - (const char *)text);
	r = sentence_refuse(ret_sentence, "invalid JSON: %s",
			    s.is_cut ? "the text is incomplete" : s.why);
	return s.is_cut ? -ENODATA : r;
}

void json_tree_fini(struct json_tree *t)
{
	free(t->nodes);
	buf_fini(&t->decoded);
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

struct word json_tree_field(const struct json_tree *t, const char *name, enum json_type type)
{
	const struct json_node *n = &t->nodes[json_tree_find(t, 0, name)];

	return n != t->nodes && n->type == type ? (struct word){ n->text, n->len } : word_of(NULL);
}

uint32_t json_tree_child(const struct json_tree *t, uint32_t at, const char *name, size_t len)
{
	uint32_t end = t->nodes[at].next;
	uint64_t idx;

	if (t->nodes[at].type == JSON_OBJECT) {
		for (at++; at < end; at = t->nodes[at + 1].next)
			if (t->nodes[at].len == len && !memcmp(t->nodes[at].text, name, len))
				return at + 1;
		return 0;
	}
	if (t->nodes[at].type != JSON_ARRAY || len > 9 ||
	    word_parse_uint((struct word){ name, len }, UINT32_MAX, &idx))
		return 0;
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

#include "daemon/broker/schema_legacy.h"

#include "record/json_tree.h"

#include <ctype.h>
#include <errno.h>

static bool contains(const struct json_node *n, const char *part)
{
	return n->type == JSON_STRING && n->len && memmem(n->text, n->len, part, strlen(part));
}

static bool is_one_of(char c, const char *set)
{
	return c && strchr(set, c);
}

/* The escape starts after a backslash. */
static bool is_legacy_escape(const char *at, size_t len, bool follows_dash)
{
	bool starts_range = len > 2 && at[1] == '-' && at[2] != ']';

	/* PCRE2 rejects a class such as \w as the end of a range. */
	if (is_one_of(*at, "dDsSwW"))
		return !follows_dash && !starts_range;
	/* Neither \u{…} nor a surrogate. */
	if (*at == 'u')
		return len > 2 && at[1] != '{' &&
		       !(is_one_of(at[1], "dD") && !is_one_of(at[2], "01234567"));
	return !isalnum((unsigned char)*at) || is_one_of(*at, "AbfnrtxzZ");
}

static bool is_legacy_pattern(const struct json_node *n)
{
	bool is_in_class = false;

	/* Lookbehinds, group names and what looks like a POSIX class follow other rules. */
	if (contains(n, "(?<") || (contains(n, "[:") && contains(n, ":]")) ||
	    (contains(n, "[.") && contains(n, ".]")) || (contains(n, "[=") && contains(n, "=]")))
		return false;
	for (uint32_t i = 0; i + 1 < n->len; i++) {
		const char *at = n->text + i;

		if (*at != '\\') {
			is_in_class = *at == '[' || (is_in_class && *at != ']');
			continue;
		}
		if (!is_legacy_escape(at + 1, is_in_class || at[1] == 'u' ? n->len - i - 1 : 1,
				      is_in_class && at[-1] == '-') ||
		    (is_in_class && is_one_of(at[1], "AzZ")))
			return false;
		i++;
	}
	return true;
}

static bool names_draft7(const struct json_node *n)
{
	return json_node_is(n, "http://json-schema.org/draft-07/schema#") ||
	       json_node_is(n, "http://json-schema.org/draft-07/schema") ||
	       json_node_is(n, "https://json-schema.org/draft-07/schema#");
}

static bool names_draft2020(const struct json_node *n)
{
	return json_node_is(n, "https://json-schema.org/draft/2020-12/schema") ||
	       json_node_is(n, "https://json-schema.org/draft/2020-12/schema#");
}

static bool is_legacy_member(const struct json_tree *t, uint32_t at, bool is_draft7)
{
	const struct json_node *name = &t->nodes[at], *value = name + 1;

	if (json_node_is(name, "$schema") && value->type == JSON_STRING)
		return is_draft7 ? names_draft7(value) : names_draft2020(value);
	if (json_node_is(name, "$ref"))
		return !contains(value, "//json-schema.org/");
	if (json_node_is(name, "pattern") && value->type == JSON_STRING)
		return is_legacy_pattern(value);
	if (json_node_is(name, "patternProperties") && value->type == JSON_OBJECT)
		for (uint32_t k = at + 2; k < value->next; k = t->nodes[k + 1].next)
			if (!is_legacy_pattern(&t->nodes[k]))
				return false;
	/* These two select draft 7 if "$schema" is missing. */
	return is_draft7 || !((json_node_is(name, "items") && value->type == JSON_ARRAY) ||
			      (json_node_is(name, "$id") && contains(value, "#") &&
			       value->text[value->len - 1] != '#'));
}

int schema_is_legacy(struct word text)
{
	char message[SENTENCE_MAX];
	struct json_tree t = { 0 };
	int r = json_tree_parse(&t, text.text, text.len, message);
	uint32_t draft = r ? 0 : json_tree_find(&t, 0, "$schema");
	bool is_draft7 = draft && names_draft7(&t.nodes[draft]), is_legacy = !r;

	for (uint32_t i = 0; is_legacy && i < t.cnt; i++)
		for (uint32_t k = i + 1;
		     is_legacy && t.nodes[i].type == JSON_OBJECT && k < t.nodes[i].next;
		     k = t.nodes[k + 1].next)
			is_legacy = is_legacy_member(&t, k, is_draft7);
	json_tree_fini(&t);
	return r == -ENOMEM ? r : is_legacy;
}

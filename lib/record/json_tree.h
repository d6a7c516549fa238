/*
 * Parses JSON into a tree, for callers that need the whole document. Records in the JSON format are
 * parsed without a tree (json.h).
 *
 * Nodes are stored in document order, with each parent before its children. A child is found by
 * skipping its earlier siblings:
 *
 *   {"a":[1,2],"b":null}     object "a" array 1 2 "b" null
 *
 * In an object, each field name is a separate node, followed by its value. Numbers are stored as
 * text, so they are never rounded.
 */
#ifndef TOPICFS_STORE_JSON_TREE_H
#define TOPICFS_STORE_JSON_TREE_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

#include <stddef.h>
#include <stdint.h>

enum json_type {
	JSON_NULL,
	JSON_FALSE,
	JSON_TRUE,
	JSON_NUMBER,
	JSON_STRING,
	JSON_ARRAY,
	JSON_OBJECT
};

struct json_node {
	const char *text; /* a number as written, or an unescaped string; otherwise NULL */
	uint32_t len;
	uint32_t cnt;  /* number of array elements or object fields */
	uint32_t next; /* the first node after this subtree */
	enum json_type type;
};

/* A zeroed struct is an empty tree. */
struct json_tree {
	struct json_node *nodes; /* owned; cnt nodes, the root first */
	uint32_t cnt, cap;
	size_t len;	    /* length of the text */
	struct buf decoded; /* the strings that have escapes */
	size_t error_pos;   /* after a syntax error: its position in the text */
};

/*
 * Parses one value, with optional whitespace around it. The tree borrows the text. Any previous
 * content is discarded and its memory reused. Fails with -ENODATA if the text ends inside the
 * value, -EINVAL with an error message, or -ENOMEM.
 */
MUST_CHECK int json_tree_parse(struct json_tree *t, const void *text, size_t len,
			       char ret_sentence[SENTENCE_MAX]);
void json_tree_fini(struct json_tree *t);
/* Returns the value of the named field, or 0 if there is none. The last duplicate wins. */
uint32_t json_tree_find(const struct json_tree *t, uint32_t object, const char *name);
/* The text of a field of the root, or a word with a NULL text unless the field has this type. */
struct word json_tree_field(const struct json_tree *t, const char *name, enum json_type type);
/* Returns the child that one segment of a JSON pointer selects, or 0 if there is none. */
uint32_t json_tree_child(const struct json_tree *t, uint32_t at, const char *name, size_t len);
/* Whether the node is a string equal to `text`. */
bool json_node_is(const struct json_node *n, const char *text);
/* Orders two strings or numbers by their bytes. */
static inline int json_node_compare(const struct json_node *a, const struct json_node *b)
{
	return word_compare((struct word){ a->text, a->len }, (struct word){ b->text, b->len });
}

/* Size of a path buffer. Longer paths are truncated. */
#define JSON_PATH_LEN 160
/* Writes the path of a node, such as "/items/0/price". The path of the root is "". */
void json_tree_path(const struct json_tree *t, uint32_t at, char ret_path[JSON_PATH_LEN]);
/* Tracks a JSON text that arrives in chunks. Initialize it to zero. */
struct json_pieces {
	size_t len, untried; /* bytes received in total, and since the last parse */
	uint32_t depth;	     /* number of open arrays and objects */
	bool has_begun, is_string, is_escaped;
};

/*
 * Accounts for a chunk and returns whether to try parsing now, either because the text may be
 * complete or because enough new input has accumulated. Syntax errors are thus found early, and all
 * attempts together parse at most 17 times the length of the text.
 */
bool json_pieces_add(struct json_pieces *p, const char *data, size_t len);
/* Returns a name for error messages, such as "an array". */
const char *json_type_name(enum json_type type);

#endif

/*
 * A text of JSON as a tree, for whoever has to look at all of it. Records are read without one
 * (json.h).
 *
 * The nodes stand in the order of the text, each before what it holds, so a child is found by going
 * over those before it:
 *
 *   {"a":[1,2],"b":null}     object "a" array 1 2 "b" null
 *
 * Of an object the name of a member is a node of its own, with the value behind it. Numbers are
 * kept as their text: none is rounded.
 */
#ifndef TOPICFS_STORE_JSON_TREE_H
#define TOPICFS_STORE_JSON_TREE_H

#include "base/assert.h"
#include "base/sentence.h"

#include <stdbool.h>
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
	const char *text; /* of a number as written, of a string without its escapes; else NULL */
	uint32_t len;
	uint32_t cnt;  /* elements of an array, members of an object */
	uint32_t next; /* the node behind all that it holds */
	enum json_type type;
};

/* Zeroed it is empty. */
struct json_tree {
	struct json_node *nodes; /* owned; cnt of them, the first is the whole */
	uint32_t cnt, cap;
	size_t len;    /* of the text */
	char *decoded; /* owned; strings that had escapes */
	size_t decoded_len, decoded_cap;
};

/*
 * Reads one value, with blanks around it. The tree borrows the text; what it had before is gone,
 * its memory is used again. -ENODATA: it ends within the value; -EINVAL with a sentence; -ENOMEM.
 */
MUST_CHECK int json_tree_parse(struct json_tree *t, const void *text, size_t len,
			       char ret_sentence[SENTENCE_MAX]);
void json_tree_fini(struct json_tree *t);
/* The value of an object's member of that name, 0: there is none. Of several the last counts. */
uint32_t json_tree_find(const struct json_tree *t, uint32_t object, const char *name);
/* The child that a step of a JSON pointer leads to; 0: there is none. */
uint32_t json_tree_child(const struct json_tree *t, uint32_t at, const char *name, size_t len);
/* Whether it is a string that reads so. */
bool json_node_is(const struct json_node *n, const char *text);
/* Room for any path; a longer one is cut. */
#define JSON_PATH_LEN 160
/* Where a node stands: "/items/0/price"; "" for the whole. */
void json_tree_path(const struct json_tree *t, uint32_t at, char ret_path[JSON_PATH_LEN]);
/* A text that comes in pieces. Zeroed none has come. */
struct json_pieces {
	size_t len, untried; /* so much has come, and since it was last tried */
	uint32_t depth;	     /* arrays and objects that are open */
	bool has_begun, is_string, is_escaped;
};

/*
 * Whether the text is to be parsed now that this piece has come: it may be whole, or there is much
 * that was not tried. So a wrong one is known early, and all tries together go over no more than 17
 * times its length.
 */
bool json_pieces_add(struct json_pieces *p, const char *data, size_t len);
/* "an array", for sentences. */
const char *json_type_name(enum json_type type);

#endif

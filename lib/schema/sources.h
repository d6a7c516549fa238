/*
 * The text of a schema and the texts of its references.
 *
 * For Avro and JSON Schema, the parsed texts are joined into one array of nodes, so that a node
 * index identifies a location in any of them.
 */
#ifndef TOPICFS_SCHEMA_SOURCES_H
#define TOPICFS_SCHEMA_SOURCES_H

#include "lib/record/json_tree.h"
#include "lib/schema/schema.h"

struct source {
	char *name; /* owned; "" for the schema itself */
	char *text; /* owned; ends with a NUL, and has no byte-order mark */
	size_t len;
	struct json_tree tree;
	uint32_t root; /* index of the tree's root in the joined nodes */
};

/* A zeroed struct is empty. */
struct sources {
	struct source *v; /* owned; the schema itself, then its references */
	uint32_t cnt;
	struct json_tree joined; /* owns its nodes only if there are references */
};

/* Appends a copy of a text. Fails with -ENOMEM. */
MUST_CHECK int sources_add(struct sources *s, const char *name, const char *text, size_t len);
/* Parses all texts as JSON and joins them. Fails like json_tree_parse(). */
MUST_CHECK int sources_parse(struct sources *s, char ret_sentence[SENTENCE_MAX]);
void sources_fini(struct sources *s);
/* Writes an error message that names the location of a joined node, and returns -EINVAL. */
int sources_reject(const struct sources *s, uint32_t at, const char *what,
		   char ret_sentence[SENTENCE_MAX]);

#define TEXT_POSITION_LEN 48
/* Writes "line 3, column 7" for a byte position in a text. Columns count characters. */
void text_position(const char *text, size_t pos, char ret[TEXT_POSITION_LEN]);

#endif

/* Declarations that the two passes of the JSON Schema compiler share. */
#ifndef TOPICFS_SCHEMA_JSON_JSON_SCHEMA_COMPILE_H
#define TOPICFS_SCHEMA_JSON_JSON_SCHEMA_COMPILE_H

#include "lib/schema/json/json_schema_impl.h"

struct compile {
	struct json_schema *s;
	struct part **part_of; /* indexed by node; NULL: not compiled yet */
	struct root *roots;
	struct ref *refs;
	uint32_t root_cnt, ref_cnt;
	uint64_t steps;	   /* remaining budget for names and references */
	bool needs_draft7; /* the error is a construct that draft 7 allows */
	char *message;
};

static inline int reject(struct compile *c, uint32_t at, const char *what)
{
	return sources_reject(c->s->sources, at, what, c->message);
}

/* json_schema.c */

/* Appends a zeroed element to an array whose capacity doubles as needed. */
MUST_CHECK int compile_grow(void **array, uint32_t cnt, size_t size);
/* Returns the part for a node within `root`, and compiles it if necessary. */
MUST_CHECK int compile_part(struct compile *c, uint32_t at, struct part *root, struct part **ret);

/* json_schema_refs.c */

/* Makes a part a root with this URI, which is relative to the part's current root. */
MUST_CHECK int refs_put_root(struct compile *c, struct part *p, const char *id, size_t len);
/* Records the "$id" and the anchors of a part. */
MUST_CHECK int refs_put_names(struct compile *c, struct part *p);
/* Records the reference at node `at`. */
MUST_CHECK int refs_add(struct compile *c, uint32_t at, struct part *p, bool is_dynamic);
MUST_CHECK int refs_resolve(struct compile *c);
void refs_fini(struct compile *c);

#endif

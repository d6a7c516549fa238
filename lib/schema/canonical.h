/*
 * Canonical forms of Avro schemas and JSON Schemas: no whitespace, sorted fields and uniform
 * escapes. Annotations such as "doc" remain, because a change to them is a new version.
 */
#ifndef TOPICFS_SCHEMA_CANONICAL_H
#define TOPICFS_SCHEMA_CANONICAL_H

#include "lib/base/buf.h"
#include "lib/record/json_tree.h"

void canonical_put_json(struct buf *out, const struct json_tree *t);
/* Also unifies the ways to write a namespace, and reduces {"type":"int"} to "int". The schema must
 * have compiled. */
void canonical_put_avro(struct buf *out, const struct json_tree *t);

#endif

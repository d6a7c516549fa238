/*
 * Schemas between the metadata, which keep their texts, and the mount: compiled when they are first
 * needed, and once.
 */
#ifndef TOPICFS_DAEMON_SCHEMAS_H
#define TOPICFS_DAEMON_SCHEMAS_H

#include "fusefs/backend_schemas.h"

struct broker;
struct schemas;

/* NULL: no memory. */
struct schemas *schemas_new(struct broker *b);
/* Takes NULL. */
void schemas_free(struct schemas *s);
/* Fills in what the mount asks of them; its ctx is the broker. */
void schemas_backend(struct schema_backend *ret);
/* As part_events.check: whether a value may go into a topic that has a schema. */
MUST_CHECK int schemas_check(struct schemas *s, const struct be_topic *t, const void *value,
			     size_t len, struct be_why *why);
/* Whether a value that was refused just now may fit: those before it have taken too much of what a
 * write has for all. */
bool schemas_are_short(const struct schemas *s);
/* The text of cluster/schemas: a line for each version. */
void schemas_text(struct broker *b, struct buf *out);

#endif

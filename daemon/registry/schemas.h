/*
 * Connects the mount to the schemas, whose texts are stored in the cluster metadata. Each schema is
 * compiled on first use and then cached.
 */
#ifndef TOPICFS_DAEMON_SCHEMAS_H
#define TOPICFS_DAEMON_SCHEMAS_H

#include "shared/backend/backend_schemas.h"

struct host;
struct metadata_schema;
struct schema;
struct schema_budget;
struct schemas;

/* Returns NULL if out of memory. */
struct schemas *schemas_new(struct host *host);
/* Accepts NULL. */
void schemas_free(struct schemas *s);
/* Implements part_events.check: validates a value against the topic's schema. */
MUST_CHECK int schemas_check(struct schemas *s, const struct be_topic *t, const void *value,
			     size_t len, struct be_why *why);
/* Compiles a live or soft-deleted version, or finds it in the cache. *ret is borrowed until the
 * next call. Fails with -EBADMSG and a message of up to SENTENCE_MAX bytes, or with -ENOMEM. */
MUST_CHECK int schemas_compiled(struct schemas *s, const struct metadata_schema *m,
				struct schema **ret, char *message);
/* The budget that the values of the current write share. */
struct schema_budget *schemas_budget(struct schemas *s);
/* Whether the value that was just rejected may in fact be valid, because earlier values of the same
 * write used up too much of the shared budget. */
bool schemas_are_short(const struct schemas *s);
/* Appends the content of cluster/schemas: one line for each version. */
void schemas_text(struct host *host, struct buf *out);

#endif

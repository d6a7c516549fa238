/*
 * Decodes and encodes values with the registry's schemas, for the mount's jsonl format.
 */
#ifndef TOPICFS_DAEMON_VALUES_H
#define TOPICFS_DAEMON_VALUES_H

#include "shared/backend/backend_values.h"

/* An index of all schema versions by id. It is rebuilt after the metadata has changed. Initialize
 * it to zero. */
struct values {
	struct value_schema *schemas; /* owned; sorted by id */
	size_t cnt;
	uint64_t applied; /* the metadata's applied index, plus 1; 0: the index is not built */
};

struct host;

void values_fini(struct values *v);

#endif

/* Shared by schemas.c, schemas_config.c and schemas_register.c. */
#ifndef TOPICFS_DAEMON_SCHEMAS_IMPL_H
#define TOPICFS_DAEMON_SCHEMAS_IMPL_H

#include "daemon/core/host.h"
#include "daemon/registry/schema_cache.h"
#include "daemon/registry/schemas.h"

#include <stdio.h>

struct schema_cache *schemas_cache(struct host *host);
/* Appends a line of cluster/schemas or, with a serial, of schemas/@deleted. */
void schemas_put_line(const char *subject, const struct metadata_schema *m, uint64_t serial,
		      struct buf *out);

/* The level that applies to a subject. s may be NULL. */
static inline enum schema_compatibility schemas_compatibility(const struct metadata *md,
							      const struct metadata_subject *s)
{
	uint8_t level = metadata_subject_config(md, s).compatibility;

	return level == METADATA_COMPATIBILITY_UNSET ? COMPATIBILITY_BACKWARD
						     : (enum schema_compatibility)level;
}

#endif

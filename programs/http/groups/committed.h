/* Reads the positions that a consumer group has in a topic. */
#ifndef TOPICFS_HTTP_COMMITTED_H
#define TOPICFS_HTTP_COMMITTED_H

#include "programs/http/consume/offsets.h"

/* Gets the committed offset, or -1 if there is none. */
bool committed_read(const struct mount *mount, const char *group, const char *topic,
		    uint32_t partition, int64_t *ret, struct refusal *r);

/* What auto.offset.reset selects. The files that tell it cover all partitions, so one pass over the
 * partitions reads them only once. A zeroed struct has read nothing. */
struct resets {
	struct buf config;
	struct offsets offsets;
};

void resets_fini(struct resets *known);
/* Gets the offset at which a member starts: the committed offset, or the one that auto.offset.reset
 * selects. */
bool committed_find_start(const struct mount *mount, const char *group, const char *topic,
			  uint32_t partition, struct resets *known, int64_t *ret,
			  struct refusal *r);

#endif

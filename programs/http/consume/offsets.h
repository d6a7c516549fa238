/* The next offset of each partition, from which a client resumes: {"0":17,"5":3}. */
#ifndef TOPICFS_HTTP_OFFSETS_H
#define TOPICFS_HTTP_OFFSETS_H

#include "shared/client/mount.h"

/* A zeroed struct is empty. */
struct offsets {
	int64_t *next; /* owned; -1: unknown */
	uint32_t cnt;
};

void offsets_fini(struct offsets *o);
/* If memory runs out, the partition's offset stays unknown. */
void offsets_set(struct offsets *o, uint32_t partition, int64_t next);
/* Returns -1 if the offset is unknown. */
int64_t offsets_get(const struct offsets *o, uint32_t partition);
/* Appends the known offsets as a JSON object. */
void offsets_put(const struct offsets *o, struct buf *out);

enum { OFFSETS_ALL = -1, OFFSETS_NONE = -2 };
/* Reads "start" or "end" of each partition from `status`. Fails if that offset may be out of date
 * for the partition `needed`, which is a number, OFFSETS_ALL or OFFSETS_NONE. */
bool offsets_read(struct offsets *o, const struct mount *m, const char *topic, const char *what,
		  int64_t needed, struct refusal *r);
/* The same, but an offset that may be out of date becomes unknown. */
bool offsets_read_usable(struct offsets *o, const struct mount *m, const char *topic,
			 const char *what, int64_t needed, struct refusal *r);
/* Moves a partition's offset past the offsets without records at its end. */
void offsets_skip_removed(struct offsets *o, const struct mount *m, const char *topic,
			  uint32_t partition);

#endif

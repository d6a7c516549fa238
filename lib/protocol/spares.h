/* Reuses the buffers of large requests and responses (streams.spares). */
#ifndef TOPICFS_PROTOCOL_SPARES_H
#define TOPICFS_PROTOCOL_SPARES_H

#include "lib/base/limits.h"
#include "lib/protocol/stream.h"

/* stream_room() is for requests that lack at least this many bytes. */
#define ROOM_MIN (16U * KIB)

/* Like buf_fini(), but keeps a large buffer as a spare. */
void spares_put(struct streams *all, struct buf *b);
/* If b has no room for len more bytes, moves its contents to the smallest spare that has. Among
 * equal spares, the newest is the most likely to be in the CPU's cache. */
void spares_use(struct streams *all, struct buf *b, size_t len);
void spares_drop(struct streams *all);

#endif

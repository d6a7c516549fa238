/* The thread behind struct write_behind. Only writer_await() may be called by other threads. */
#ifndef TOPICFS_IO_WRITER_H
#define TOPICFS_IO_WRITER_H

#include "lib/base/assert.h"
#include "lib/disk/behind.h"

struct writer;

/* The owner waits while max_bytes are pending. */
MUST_CHECK int writer_new(size_t max_bytes, struct writer **ret);
/* Waits for the pending appends. Accepts NULL. */
void writer_free(struct writer *w);
struct write_behind *writer_ops(struct writer *w);
/* Until the next call, an append from these bytes does not copy them. They must then stay unchanged
 * until that append is done. */
void writer_lend(struct writer *w, const void *data, size_t len);
/* Returns a mark for all appends so far, or 0 if they are done. */
uint64_t writer_mark(struct writer *w);
/* Waits until the appends up to the mark are in the page cache. */
void writer_await(struct writer *w, uint64_t mark);
/* Wakes the thread, which an append alone does not. */
void writer_kick(struct writer *w);

#endif

/* Checks of the erasure of keys in a simulated cluster. */
#ifndef TOPICFS_TESTS_SIMERASURE_H
#define TOPICFS_TESTS_SIMERASURE_H

#include "tests/sim/lib/simcluster.h"

/* Calls `fn` with the contents of each file of broker i. */
void simerasure_each_file(struct simcluster *c, unsigned i,
			  void (*fn)(void *ctx, const char *path, struct word contents), void *ctx);
/* Whether a file of broker i has the text. */
bool simerasure_disk_has(struct simcluster *c, unsigned i, const char *text);
/* Whether no mounted broker knows of a pending erasure. */
bool simerasure_is_complete(struct simcluster *c);

#endif

/* Decodes the batches in the responses to remote reads, which are exports (store/replica/copy.h).
 */
#ifndef TOPICFS_REPLICATION_PART_REMOTE_BATCH_H
#define TOPICFS_REPLICATION_PART_REMOTE_BATCH_H

#include "lib/record/batch.h"
#include "store/replica/copy.h"

/* Zero-initialize it. */
struct remote_batch {
	struct batch batch; /* the most recently decoded one */
	/* The export whose bytes it borrows. Set this to NULL before that is freed. */
	const struct buf *source;
	uint64_t work; /* as part_work() */

	/* Private. */
	struct copy_reader reader;
	struct expansion expansion;
	struct record *recs;
	uint32_t *value_pos;
	uint32_t cap;
};

/* Decodes the batch that contains `off`, or the next one, without the records from `end` on.
 * Returns 1, or 0 if there is none. Fails with -EIO or -ENOMEM. */
MUST_CHECK int remote_batch_find(struct remote_batch *d, const struct buf *source, int64_t off,
				 int64_t end);
/* The same for the header of a batch or a skip. */
MUST_CHECK int remote_batch_epochs(const struct buf *source, int64_t off, int64_t end,
				   struct batch_epochs *ret);
/* Frees the buffers. It can be used again afterwards. */
void remote_batch_release(struct remote_batch *d);

#endif

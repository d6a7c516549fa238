/*
 * Reads consecutive compressed batches straight into a Fetch response, with one system call and no
 * second copy. This is only a shortcut. It reports no errors: if it appends nothing, the caller
 * reads the next batch with plog_batch_stored().
 */
#ifndef TOPICFS_STORE_STORED_RUN_H
#define TOPICFS_STORE_STORED_RUN_H

#include "base/buf.h"

#include <stdbool.h>

struct plog;

struct stored_run {
	int64_t offset; /* the first batch must start here */
	int64_t end;	/* no batch extends past this offset */
	size_t max_len;
	/* Results. */
	int32_t leader_epoch; /* of all appended batches */
	bool is_full;	      /* the next batch would exceed max_len */
};

/* Appends verified batches in their stored form (record/compressed.h). Their offsets have no gaps.
 */
void plog_read_run(struct plog *p, struct stored_run *run, struct buf *out);

#endif

/*
 * Reads consecutive compressed batches straight into a Fetch response, with one system call and no
 * second copy. This is only a shortcut. It reports no errors: if it appends nothing, the caller
 * reads the next batch with plog_batch_stored().
 */
#ifndef TOPICFS_STORE_STORED_RUN_H
#define TOPICFS_STORE_STORED_RUN_H

#include "lib/base/buf.h"

struct plog;

struct stored_run {
	int64_t offset; /* the first batch must start here */
	int64_t end;	/* no batch extends past this offset */
	size_t max_len;
	/* Results. */
	int32_t leader_epoch; /* of all appended batches */
	bool is_bare;	      /* the first batch has no codec */
	bool is_full;	      /* the next batch would exceed max_len */
};

/* Appends verified batches in their stored form (lib/record/compressed.h). Their offsets have no
 * gaps.
 */
void plog_read_run(struct plog *p, struct stored_run *run, struct buf *out);

/* Bytes of a segment's .data. */
struct stored_range {
	int fd; /* the kernel's; borrowed until the next call of the store */
	uint64_t pos;
	size_t len;
	int64_t next; /* the offset after its last record */
};

/* Finds and verifies bare batches in the page cache, and returns whether there are any.
 * These bytes of that file never change afterward. run->leader_epoch is that of the last batch. */
bool plog_find_range(struct plog *p, struct stored_run *run, struct stored_range *ret);

#endif

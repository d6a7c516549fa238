/*
 * Detects that the disk has stopped completing syncs. Writes to the page cache may still succeed,
 * so nothing else would fail. The start and the end of a stall are reported as STORE_STALL.
 */
#ifndef TOPICFS_STORE_JOURNAL_STALL_H
#define TOPICFS_STORE_JOURNAL_STALL_H

#include <stdint.h>

struct stall {
	struct store *store;
	int64_t due_ms; /* mono: the next check */
	bool is_stalled;
};

void stall_tick(struct stall *st);
int64_t stall_deadline(const struct stall *st);

#endif

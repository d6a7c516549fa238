/* Removes the bytes of deleted records from files that remain. All of it runs in the background. */
#ifndef TOPICFS_STORE_ERASE_H
#define TOPICFS_STORE_ERASE_H

#include "lib/record/erased.h"
#include "store/store.h"

/* Overwrites everything that the journal contains now. */
void store_erase_journal(struct store *s);
bool store_is_erasing_journal(const struct store *s);
/* Closes the active segment, so that a trim can delete it. If the log is compacted, the records
 * that it has now are compacted as soon as they are committed. */
void store_erase_log(struct store *s, struct plog *p);
/* Whether the records of the last store_erase_log() have been compacted or deleted. Poll it. */
bool store_log_is_erased(struct store *s, struct plog *p);

enum erase_result {
	ERASE_DONE,
	ERASE_RUNNING,
	ERASE_BLOCKED, /* by uncommitted records, corruption or an error */
};

/* Removes the records of those keys whose index is at most `index`, and then raises
 * plog.erased_index. Poll it. It may block. */
enum erase_result store_erase_keys(struct store *s, struct plog *p, const struct erased_keys *keys,
				   uint64_t index);
/* The log is about to get records that an earlier store_erase_keys() would have removed. */
void store_erase_again(struct store *s, struct plog *p);
/* Makes the deleted and replaced segments that readers still hold unreadable. */
void store_withdraw_segments(struct plog *p);

/* Whether files of deleted partitions are being removed. */
bool store_is_deleting(const struct store *s);
bool store_is_opening_logs(const struct store *s);

#endif

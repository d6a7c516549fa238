/* Removes the bytes of deleted records from files that remain. All of it runs in the background. */
#ifndef TOPICFS_STORE_ERASE_H
#define TOPICFS_STORE_ERASE_H

#include "store/store.h"

/* Overwrites everything that the journal contains now. */
void store_erase_journal(struct store *s);
/* Closes the active segment, so that a trim can delete it. If the log is compacted, the records
 * that it has now are compacted as soon as they are committed. */
void store_erase_log(struct store *s, struct plog *p);
/* Whether files of deleted partitions are being removed. */
bool store_is_deleting(const struct store *s);
bool store_is_opening_logs(const struct store *s);

#endif

/*
 * Contains a bug that one group, transactional ID or partition triggers again and again.
 *
 * Code declares with WORK_ON() which object it is working on. If the process aborts there, a signal
 * handler appends that object to the file `aborts` in the data directory. A process that finds two
 * such lines close in time does not serve the object. That set is fixed for the process's life.
 * Unlike shared memory, a file outlives the supervisor, so it also contains an abort at startup.
 *
 * A quarantined group is not loaded, and a partition's log is not opened. A transactional ID is
 * loaded, so that its staged data is retained, but it neither commits, times out nor expires.
 */
#ifndef TOPICFS_DAEMON_HOST_QUARANTINE_H
#define TOPICFS_DAEMON_HOST_QUARANTINE_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <sys/types.h>

/* An object's *path* is its kind, a slash and its name. */

/* Reads the file of that data directory, and installs the signal handlers. */
void quarantine_open(const char *data);
/* The file grows with each abort that brings an object closer to its quarantine. */
off_t quarantine_file_len(const char *data);
/* The paths of the quarantined objects. Returns NULL after the last. */
const char *quarantine_at(size_t idx);
size_t quarantine_cnt(void);
bool quarantine_has(const char *kind, const char *name);
/* Writes the error message for a quarantined object. `name` is NULL if `kind` is its path. */
void quarantine_explain(const char *kind, const char *name, char *ret, size_t len);
/* Removes the object's lines from the file, or all lines if path is NULL. The next process serves
 * it again. */
MUST_CHECK int quarantine_lift(const char *path);

#endif

/*
 * Collects small appends in a shared mapping, and writes each file's share in one large piece. See
 * docs/internals/decisions/spool.md.
 *
 * The mapping belongs to a file, so a spooled append survives the end of every process, just like
 * one that was written. spool_replay() completes the files at the next startup. The functions of
 * disk.h hide the delay: a read gets the spooled bytes from memory, and any other use of the
 * descriptor writes them first. Only a second descriptor for the same file can tell the difference.
 *
 * Nothing syncs the mapping, so a power loss leaves any mixture of its earlier contents. Replaying
 * that is harmless for two reasons. A replay only extends a file, by bytes that recovery then
 * checks like any other unsynced tail. And the owner durably removes the mapped file before it
 * truncates bytes that were spooled in it. docs/internals/disk-format.md has the layout.
 */
#ifndef TOPICFS_STORE_SPOOL_H
#define TOPICFS_STORE_SPOOL_H

#include "lib/disk/disk.h"

#define SPOOL_LEN_MIN (16U * 1024U)

/* Identifies a file of a segment for the next process. */
struct spool_name {
	const char *dir;
	int64_t base_offset;
	uint64_t seed;
	bool is_data;
};

struct spool_append {
	struct spool_name name;
	int fd;
	uint64_t pos; /* the end of the file, including its spooled bytes */
	const struct iovec *iov;
	int iov_cnt;
	size_t len;
};

/* Borrows a mapping that is filled with zeros. `salt` is random. Returns NULL without memory. */
struct spool *spool_new(struct disk *d, void *mem, size_t len, uint64_t salt);
/* Spooled bytes stay in the mapping. Accepts NULL. */
void spool_free(struct spool *s);

/* Spools all of these appends to different files, or none, in which case the caller writes them.
 * Their space in the files must be allocated. */
bool spool_put(struct spool *s, const struct spool_append *appends, unsigned cnt, int64_t now_ms);
/* The position of the file's first spooled byte, or UINT64_MAX. Accepts NULL. */
uint64_t spool_start(const struct spool *s, int fd);
/* Copies bytes from spool_start() or a later position. Returns their number, which is less than len
 * only at the end of the file. */
size_t spool_read(const struct spool *s, int fd, void *buf, size_t len, uint64_t pos);

/* Writes a file's spooled bytes, if it has any. After an error they are still spooled. Accepts
 * NULL.
 */
MUST_CHECK int spool_flush(struct spool *s, int fd);
/* Forgets them, because the file is no longer wanted. */
void spool_discard(struct spool *s, int fd);
/* The descriptor of the file that has waited longest, or -1. *ret_ms is the time of its first
 * spooled append. */
int spool_oldest(const struct spool *s, int64_t *ret_ms);

/* Opens the named file for writing. -ENOENT means that it no longer exists. */
typedef int spool_open_fn(struct disk *d, const struct spool_name *name, int *ret_fd);
/* Appends to each file what it lacks of the bytes in an earlier process's mapping, which may have
 * any contents. */
MUST_CHECK int spool_replay(struct disk *d, const void *mem, size_t len, spool_open_fn *open_file);

#endif

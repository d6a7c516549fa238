/*
 * Appends that another thread performs later (docs/internals/architecture.md#io-threads).
 *
 * They are performed in order, and every other change of the disk waits for them. After a crash,
 * the files are therefore as they would have been after an earlier crash without that thread.
 */
#ifndef TOPICFS_STORE_BEHIND_H
#define TOPICFS_STORE_BEHIND_H

#include <stdint.h>
#include <sys/uio.h>

struct write_behind {
	/* Queues the bytes, which continue the file. It copies them unless they are lent (see
	 * lib/io/writer.h). Returns false if the caller must write them. */
	bool (*put)(struct write_behind *w, int fd, const struct iovec *iov, int cnt, uint64_t pos);
	/* Waits for all appends. It does not return if one of them has failed. */
	void (*settle)(struct write_behind *w);
	/* The position of the file's first pending byte, or UINT64_MAX. */
	uint64_t (*first)(struct write_behind *w, int fd);
	/* Copies bytes of one append, at or after the result of the preceding first(). Returns
	 * their number, which is 0 at the end of the file. */
	size_t (*get)(struct write_behind *w, int fd, void *buf, size_t len, uint64_t pos);
	uint64_t total_bytes; /* that put() has taken */
};

#endif

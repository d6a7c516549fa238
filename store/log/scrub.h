/*
 * Scrubs a segment: rereads it and verifies the checksums of its batch metadata and values.
 *
 * Scrubbing blocks on the device, so it runs in a helper thread (DISK_OP_CALL). It uses a private
 * log that contains only this segment, and shares no state with the event loop.
 */
#ifndef TOPICFS_STORE_SCRUB_H
#define TOPICFS_STORE_SCRUB_H

#include "store/log/plog.h"

struct scrub;

/* Maximum number of corrupt batches that one scrub lists for repair. */
#define SCRUB_LACKS_MAX 64U

/* The results so far. Read them only while no step is in flight. */
struct scrub_found {
	bool is_done;
	int err;	 /* why the scrub was aborted: -ENOMEM, -EMFILE, ... */
	uint32_t damage; /* number of corrupt locations; scrub_tell() has their messages */
	uint64_t bytes;	 /* read so far */
	uint32_t lack_cnt;
	int64_t lacks[SCRUB_LACKS_MAX]; /* offsets of batches with corrupt values */
};

/* Prepares to scrub a segment of a log, the active one up to its current end. -ENOMEM. */
MUST_CHECK int scrub_new(const struct segment *seg, struct scrub **ret);
/* Prepares to verify the compressed file fd, which is to replace the values of a loaded segment.
 * Takes ownership of fd on success. Fails with -ENOMEM. */
MUST_CHECK int scrub_new_packed(const struct segment *seg, int fd, uint64_t packed_len,
				struct scrub **ret);
/* Verifies about SCRUB_SLICE_BYTES more bytes. Use it as disk_req.call. */
void scrub_step(struct disk *d, void *scrub);
struct scrub_found scrub_found(const struct scrub *s);
/* Returns the descriptor of the data file. */
int scrub_fd(const struct scrub *s);
/* Moves the corruption reports to `ret`. */
void scrub_tell(struct scrub *s, struct damage *ret);
/* Closes the files through the disk of the log's owner, and frees the scrub. Accepts NULL. */
void scrub_free(struct scrub *s);

#endif

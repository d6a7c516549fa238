/*
 * Reading a closed segment again: whether its descriptions and its values hold. That waits for the
 * device, and is done beside the owner of the log (DISK_OP_CALL): on a log of its own that has this
 * segment alone, so that it touches nothing that others have.
 */
#ifndef TOPICFS_STORE_SCRUB_H
#define TOPICFS_STORE_SCRUB_H

#include "store/log/plog.h"

struct scrub;

/* So many damaged batches are told at a time. */
#define SCRUB_LACKS_MAX 64U

/* What has been found; to be read while no step is under way. */
struct scrub_found {
	bool is_done;
	int err;	 /* it could not go on: -ENOMEM, -EMFILE, ... */
	uint32_t damage; /* places; the log of damage has a sentence for each */
	uint64_t bytes;	 /* read so far */
	uint32_t lack_cnt;
	int64_t lacks[SCRUB_LACKS_MAX]; /* offsets of batches whose values do not hold */
};

/* A closed segment, as its files are. -ENOMEM. */
MUST_CHECK int scrub_new(const struct segment *seg, struct scrub **ret);
/* Packed values that are to take the place of those of a segment, which is loaded: fd is their
 * file's, and taken over on success. -ENOMEM. */
MUST_CHECK int scrub_new_packed(const struct segment *seg, int fd, uint64_t packed_len,
				struct scrub **ret);
/* Goes on for about SCRUB_SLICE_BYTES; as disk_req.call. */
void scrub_step(struct disk *d, void *scrub);
struct scrub_found scrub_found(const struct scrub *s);
/* The descriptor of the values. */
int scrub_fd(const struct scrub *s);
/* Tells what it has found to who tells damage. */
void scrub_tell(struct scrub *s, struct damage *ret);
/* Closes its files, by the disk of the log's owner. Takes NULL. */
void scrub_free(struct scrub *s);

#endif

/*
 * Values of a closed segment as zstd frames: BASE.data.zst, in zstd's seekable format
 * (contrib/seekable_format of its sources). `zstdcat` gives what .data held.
 *
 *   | frame | frame | ... | last frame | seek table: how long each is, and what it holds |
 *
 * A frame holds PACK_FRAME_LEN bytes of .data, the last one the rest, and is read as a whole. What
 * claims more is refused before any memory is taken for it.
 */
#ifndef TOPICFS_STORE_PACK_H
#define TOPICFS_STORE_PACK_H

#include "base/buf.h"
#include "base/limits.h"
#include "store/disk/disk.h"

/* Longer frames would shrink little more, and a read in the middle would take longer. */
#define PACK_FRAME_LEN ((uint32_t)MIB)

/* Where a frame begins: in the file, and in .data. */
struct pack_frame {
	uint32_t pos, data_pos;
};

/* The frames of a file. */
struct pack {
	uint32_t cnt;
	struct pack_frame frames[]; /* one more than there are: its begin is the end */
};

/* Reads the seek table of a file of that length. The caller frees it. -EBADMSG where it does not
 * hold; -EAGAIN, -EIO, -ENOMEM. */
MUST_CHECK int pack_get(struct disk *d, int fd, uint64_t file_len, struct pack **ret);
static inline uint64_t pack_data_len(const struct pack *pk)
{
	return pk->frames[pk->cnt].data_pos;
}

/* Where the frame ends that holds a position of .data, which lies before the end. */
uint64_t pack_frame_end(const struct pack *pk, uint64_t pos);

/* What a frame held, in memory. */
struct pack_slot {
	uint64_t file; /* whose it is */
	uint32_t idx, len, cap;
	uint64_t tick;
	uint8_t *data; /* owned; NULL: free */
};

struct pack_file {
	struct disk *disk;
	int fd;
	uint64_t id; /* names the file for the slots */
	const struct pack *pack;
};

/* As disk_read() of .data, through slots, of which the one that was used longest ago gives way.
 * -EBADMSG where the first frame does not hold; one behind it ends the read. */
MUST_CHECK ssize_t pack_read(const struct pack_file *f, struct pack_slot *slots, unsigned cnt,
			     void *buf, size_t len, uint64_t pos);
void pack_slots_fini(struct pack_slot *slots, unsigned cnt);

/* The writing of one, in slices. */
struct pack_writer {
	int in_fd, out_fd; /* borrowed */
	int level;
	uint64_t data_len; /* of in_fd */
	uint64_t done, out_len;
	void *zstd;	   /* owned */
	uint8_t *in, *out; /* owned */
	size_t out_cap;
	struct buf table;
	bool is_whole; /* the table was written, and all of it synced */
	bool is_large; /* it does not shrink: there is no end to be waited for */
};

MUST_CHECK int pack_writer_init(struct pack_writer *w, int in_fd, uint64_t data_len, int out_fd,
				int level);
/* Takes one that is zeros. */
void pack_writer_fini(struct pack_writer *w);
/* Goes on for about so many bytes of .data, until one of the last two fields is set. Blocking. */
MUST_CHECK int pack_writer_step(struct disk *d, struct pack_writer *w, uint64_t bytes);

#endif

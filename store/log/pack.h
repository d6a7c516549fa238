/*
 * Compressed ("packed") values of a closed segment. BASE.data.zst uses zstd's seekable format
 * (contrib/seekable_format in the zstd sources), so `zstdcat` reproduces the .data file.
 *
 *   | frame | frame | ... | last frame | seek table: compressed and original length of each |
 *
 * Each frame but the last holds PACK_FRAME_LEN bytes of .data, and a frame is always decompressed
 * whole. A frame that claims to be larger is rejected before any memory is allocated for it.
 */
#ifndef TOPICFS_STORE_PACK_H
#define TOPICFS_STORE_PACK_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/disk/disk.h"
#include "store/log/read_cache.h"

/* Larger frames would compress only slightly better and make random reads slower. */
#define PACK_FRAME_LEN ((uint32_t)MIB)

/* The start of a frame in the compressed file and in .data. */
struct pack_frame {
	uint32_t pos, data_pos;
};

/* The decoded seek table of a file. */
struct pack {
	uint32_t cnt;
	struct pack_frame frames[]; /* cnt + 1 entries; the last marks the end */
};

/* Reads the seek table of a file of length file_len. The caller frees *ret. Fails with -EBADMSG if
 * the table is corrupt, -EAGAIN, -EIO or -ENOMEM. */
MUST_CHECK int pack_get(struct disk *d, int fd, uint64_t file_len, struct pack **ret);
static inline uint64_t pack_data_len(const struct pack *pk)
{
	return pk->frames[pk->cnt].data_pos;
}

/* Returns the end of the frame that contains pos. Both are positions in .data, and pos must be
 * before the end of the data. */
uint64_t pack_frame_end(const struct pack *pk, uint64_t pos);

struct pack_file {
	struct disk *disk;
	int fd;
	struct cache_key id;
	const struct pack *pack;
};

/* Like disk_read() on .data, with a cache of decompressed frames. Fails with -EBADMSG if the
 * first frame is corrupt. A later corrupt frame causes a short read. */
MUST_CHECK ssize_t pack_read(const struct pack_file *f, struct read_cache *frames, void *buf,
			     size_t len, uint64_t pos);
void pack_cache_init(struct read_cache *frames);

/* Writes a compressed file incrementally. */
struct pack_writer {
	int in_fd, out_fd; /* borrowed */
	int level;
	uint64_t data_len; /* length of in_fd */
	uint64_t done, out_len;
	void *zstd;	   /* owned */
	uint8_t *in, *out; /* owned */
	size_t out_cap;
	struct buf table;
	bool is_whole; /* finished: the seek table is written and the file is synced */
	bool is_large; /* abandoned: the data does not compress */
};

MUST_CHECK int pack_writer_init(struct pack_writer *w, int in_fd, uint64_t data_len, int out_fd,
				int level);
/* Accepts a zeroed struct. */
void pack_writer_fini(struct pack_writer *w);
/* Compresses about `bytes` bytes of .data. Call it until is_whole or is_large is set. Blocking. */
MUST_CHECK int pack_writer_step(struct disk *d, struct pack_writer *w, uint64_t bytes);

#endif

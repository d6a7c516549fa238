/*
 * Reads the values of a segment from .data or from the compressed .data.zst (pack.h), and switches
 * between the two files.
 *
 * A segment normally has only one of them. Both exist during a switch, or after a crash in one.
 * .data always takes precedence, and is complete and durable from the moment it has that name.
 * Compression renames the new file to .data.zst, syncs the directory, and deletes .data.
 * Decompression renames the new file to .data, syncs the directory, and deletes .data.zst. The
 * deletion needs no sync, because both files have the same content.
 */
#include "store/log/plog_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Loads the seek table. Fails with -EBADMSG if it is corrupt. */
static int get_frames(struct segment *seg, int fd)
{
	return seg->pack ? 0 : pack_get(seg->plog->disk, fd, seg->packed_len, &seg->pack);
}

int segment_unpacked_len(struct segment *seg)
{
	int fd, r;

	if (seg->data_len)
		return 0;
	fd = segment_fd(seg, SEGMENT_DATA);
	r = fd < 0 ? fd : get_frames(seg, fd);
	if (r == -EBADMSG)
		r = plog_set_fault(seg->plog, seg, SEGMENT_DATA, seg->packed_len,
				   "the frame table is corrupt");
	/* A corrupt table is not an error here. Reads of the segment report it. */
	if (!r || r == -EIO)
		seg->data_len = r ? SEGMENT_BYTES_MAX : pack_data_len(seg->pack);
	return r == -EIO ? 0 : r;
}

static ssize_t read_plain(struct segment *seg, int fd, void *buf, size_t len, uint64_t pos)
{
	ssize_t n = disk_read(seg->plog->disk, fd, buf, len, pos);

	/* The kernel reads ahead, so other batches may come from the disk again too. */
	if (n == -EAGAIN)
		buf_fini(&seg->sendable);
	return n;
}

ssize_t segment_read(struct segment *seg, void *buf, size_t len, uint64_t pos)
{
	struct batch_cache *c = plog_cache(seg->plog);
	struct pack_file f = { .disk = seg->plog->disk, .id = segment_key(seg) };
	int r;

	f.fd = segment_fd(seg, SEGMENT_DATA);
	if (f.fd < 0)
		return f.fd;
	if (!seg->is_packed)
		return read_plain(seg, f.fd, buf, len, pos);
	r = c ? get_frames(seg, f.fd) : -ENOMEM;
	if (r)
		return r;
	f.pack = seg->pack;
	return pack_read(&f, &c->frames, buf, len, pos);
}

int segment_read_full(struct segment *seg, void *buf, size_t len, uint64_t pos)
{
	ssize_t n = len ? segment_read(seg, buf, len, pos) : 0;

	return n < 0 ? (int)n : (size_t)n == len ? 0 : -EBADMSG;
}

/* Switches the segment to the other data file. If fd is -1, the file is opened on first use. */
static void change_file(struct segment *seg, int fd, bool is_packed)
{
	int r = seg->data_fd < 0 ? 0 : disk_close(seg->plog->disk, seg->data_fd);

	ERGO(r, r != -EBADF);
	seg->data_fd = fd;
	seg->is_packed = is_packed;
	free(seg->pack);
	seg->pack = NULL;
}

void segment_set_packed(struct segment *seg, uint64_t packed_len)
{
	char path[SEGMENT_PATH_MAX];
	int r;

	PRE(!seg->is_packed && seg->write_seq == seg->synced_seq);
	segment_path(seg, SEGMENT_DATA, path);
	change_file(seg, -1, true);
	seg->packed_len = packed_len;
	/* If the unlink fails, the next startup uses .data, which has the same content. */
	r = disk_unlink(seg->plog->disk, path);
	if (r == -EISDIR)
		r = disk_set_aside(seg->plog->disk, path);
	ERGO(r, r != -EBADF);
}

/* Decompresses the first len bytes into the temporary file fd, and syncs it. */
static int write_plain(struct segment *seg, uint64_t len, int fd)
{
	struct disk *d = seg->plog->disk;
	uint8_t *chunk = malloc(PACK_FRAME_LEN);
	int r = chunk ? disk_truncate(d, fd, 0) : -ENOMEM;

	for (uint64_t pos = 0; !r && pos < len; pos += PACK_FRAME_LEN) {
		size_t n = MIN(len - pos, PACK_FRAME_LEN);

		r = segment_read_full(seg, chunk, n, pos);
		if (!r)
			r = disk_write(d, fd, chunk, n, pos);
	}
	free(chunk);
	return r ? r : disk_fsync(d, fd);
}

int segment_unpack(struct segment *seg, uint64_t len)
{
	char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX], packed[SEGMENT_PATH_MAX];
	struct disk *d = seg->plog->disk;
	const bool was_packed = seg->is_packed;
	int fd, r;

	PRE(len <= seg->data_len);
	segment_path(seg, SEGMENT_PACKING, from);
	segment_path(seg, SEGMENT_PACKED, packed);
	r = disk_open(d, from, DISK_CREATE, &fd);
	if (r)
		return r;
	r = write_plain(seg, len, fd);
	seg->is_packed = false;
	segment_path(seg, SEGMENT_DATA, to);
	seg->is_packed = was_packed;
	if (!r)
		r = disk_rename(d, from, to);
	if (r) {
		int r2 = disk_close(d, fd);

		ERGO(r2, r2 != -EBADF);
		(void)!disk_unlink(d, from);
		return r;
	}
	change_file(seg, fd, false);
	seg->data_len = len;
	r = disk_sync_dir(d, seg->plog->dir) ?: disk_unlink(d, packed);
	return r == -ENOENT ? 0 : r;
}

int segment_settle_packed(struct plog *p, int64_t base_offset, unsigned *files)
{
	static const unsigned plain = 1U << SEGMENT_DATA, packed = 1U << SEGMENT_PACKED,
			      packing = 1U << SEGMENT_PACKING;
	struct segment seg = { .plog = p, .base_offset = base_offset };
	char path[SEGMENT_PATH_MAX];
	int r = 0;

	if (*files & packing) {
		segment_path(&seg, SEGMENT_PACKING, path);
		r = disk_unlink(p->disk, path);
	}
	if (!r && *files & packed && *files & plain) {
		segment_path(&seg, SEGMENT_PACKED, path);
		r = disk_unlink(p->disk, path);
		*files &= ~packed;
	}
	*files &= ~packing;
	*files |= *files & packed ? plain : 0;
	return r;
}

/*
 * Held lines in the relay's file; see relay_held.h.
 */
#include "fusefs/restart/relay_held.h"

#include "fusefs/restart/relay.h"
#include "lib/base/log.h"

#include <fcntl.h>
#include <unistd.h>

#define FILE_LEN (3 * MIB)
static_assert(ATOMIC_WRITE_MAX <= MIB, "a held line fits its area");

static struct relay_file *file_of(const struct fs *fs, const struct handle *h)
{
	return &fs->relay->m->files[(uint32_t)h->fh];
}

static off_t header_pos(const struct handle *h)
{
	return (off_t)(RELAY_HELD_POS + (h->fh & UINT32_MAX) * FILE_LEN);
}

static off_t text_pos(const struct handle *h, const struct relay_held *saved)
{
	return header_pos(h) + (off_t)((1 + saved->area) * MIB);
}

static bool put(const struct fs *fs, const void *data, size_t len, off_t pos)
{
	return pwrite(fs->relay->fd, data, len, pos) == (ssize_t)len;
}

void relay_held_put(struct fs *fs, const struct handle *h, struct relay_held *saved,
		    const struct buf *text)
{
	size_t old_len = saved->is_replaced ? 0 : saved->len;

	if (!fs->relay)
		return;
	PRE(old_len <= text->len && text->len <= MIB);
	saved->opened = file_of(fs, h)->unique;
	saved->area ^= saved->is_replaced;
	saved->is_replaced = false;
	saved->len = text->len;
	if ((text->len > old_len && !put(fs, text->data + old_len, text->len - old_len,
					 text_pos(h, saved) + (off_t)old_len)) ||
	    !put(fs, saved, sizeof(*saved), header_pos(h)))
		file_of(fs, h)->mode = READ_LOST;
}

bool relay_held_find(const struct fs *fs, const struct handle *h, struct relay_held *ret)
{
	return pread(fs->relay->fd, ret, sizeof(*ret), header_pos(h)) == sizeof(*ret) &&
	       ret->opened == file_of(fs, h)->unique;
}

int relay_held_get(const struct fs *fs, const struct handle *h, const struct relay_held *saved,
		   struct buf *out)
{
	if (buf_reserve(out, saved->len))
		return -ENOMEM;
	if (pread(fs->relay->fd, out->data, saved->len, text_pos(h, saved)) != (ssize_t)saved->len)
		return -EIO;
	out->len = saved->len;
	return 0;
}

void relay_held_drop(struct fs *fs, const struct handle *h)
{
	if (fs->relay && fallocate(fs->relay->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
				   header_pos(h), FILE_LEN))
		LOG_AT(LOG_DEBUG, "mount", -errno, "cannot free the memory of a held line");
}

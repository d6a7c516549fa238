/*
 * Saves round trips by reading ahead. That is safe for two kinds of file. The bytes of a plain
 * partition file never change, and reading it commits nothing. A stream with commit=shell returns
 * one record, which stays uncommitted until the program has read all its bytes and reads again.
 */
#include "fusefs/thin/thin_impl.h"

/* Shorter reads come from programs that may stop or seek at any line. */
#define BULK_LEN (32U * KIB)
/* Each of these buffers has up to 1 MiB. */
#define BUFFERS_MAX 64U

void tm_ahead_drop(struct tm_file *f)
{
	f->channel->m->ahead_cnt -= f->ahead.bytes.len > 0;
	buf_fini(&f->ahead.bytes);
}

bool tm_ahead_has_unread(const struct tm_file *f)
{
	return f->ahead.bytes.len && f->ahead.next < f->ahead.pos + f->ahead.bytes.len;
}

bool tm_ahead_is_bytewise(const struct tm_file *f, size_t size)
{
	return size == 1 && f->traits & THIN_IS_BYTEWISE;
}

bool tm_ahead_reply(fuse_req_t req, struct tm_file *f, uint64_t pos, size_t size)
{
	struct tm_ahead *ahead = &f->ahead;

	if (!ahead->bytes.len || pos < ahead->pos || pos + size > ahead->pos + ahead->bytes.len)
		return false;
	ahead->next = pos + size;
	fuse_reply_buf(req, (const char *)ahead->bytes.data + (pos - ahead->pos), size);
	/* The broker has not seen the polls during this record, so the poller must ask again. */
	if (tm_ahead_is_bytewise(f, size) && !tm_ahead_has_unread(f) && f->channel->poll)
		fuse_lowlevel_notify_poll(f->channel->poll);
	return true;
}

size_t tm_ahead_size(const struct tm_file *f, uint64_t pos, size_t size)
{
	if (tm_ahead_is_bytewise(f, size))
		return BYTEWISE_FETCH_LEN;
	if (f->can_write || f->needs_size || !f->ahead.was_full || pos != f->ahead.next ||
	    size < (size_t)BULK_LEN || f->channel->m->ahead_cnt >= BUFFERS_MAX)
		return size;
	return MAX(size, ATOMIC_WRITE_MAX / size * size);
}

void tm_ahead_keep(struct tm_file *f, uint64_t pos, size_t size, struct word data)
{
	tm_ahead_drop(f);
	f->ahead.next = f->ahead.pos = pos + MIN(size, data.len);
	f->ahead.was_full = data.len >= size;
	if (data.len > size)
		buf_put(&f->ahead.bytes, data.text + size, data.len - size);
	f->channel->m->ahead_cnt += f->ahead.bytes.len > 0;
}

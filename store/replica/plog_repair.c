/*
 * Overwrites corrupt values with those from another replica (copy.h). The received values must
 * match the checksum in the local batch metadata, so the other replica need not be trusted. A crash
 * during the write is harmless, because the bytes were already corrupt.
 */
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"

#include <errno.h>

/* Validates and returns the first batch of an export, and its values. -ERANGE if it has none. */
static int first_batch(const uint8_t *data, size_t len, struct batch_head *ret,
		       const uint8_t **ret_values)
{
	const uint8_t *desc = data + COPY_HEAD_LEN;
	size_t descs_len = len < COPY_HEAD_LEN ? SIZE_MAX : le32_load(data), left;
	int r;

	if (descs_len > len - MIN(len, COPY_HEAD_LEN))
		return -EBADMSG;
	if (!descs_len)
		return -ERANGE;
	left = len - COPY_HEAD_LEN - descs_len;
	r = format_get_batch(desc, descs_len, 0, ret);
	if (r || ret->total_len > descs_len || ret->data_len > left)
		return -EBADMSG;
	r = format_check_batch(desc, ret, 0);
	*ret_values = desc + descs_len;
	return r ? r : format_check_values(desc, *ret_values, ret);
}

int plog_mend(struct plog *p, int64_t offset, const void *data, size_t len)
{
	struct batch_head theirs, own;
	const uint8_t *values;
	struct meta_scan s;
	struct segment *seg;
	int fd, r = first_batch(data, len, &theirs, &values);

	if (r)
		return r;
	if (theirs.base_offset != offset || offset < p->start_offset || offset >= p->next_offset)
		return -ERANGE;
	seg = p->segs[plog_seg_of_offset(p, offset)];
	r = seg->is_packed ? -ERANGE : plog_batch_head(p, seg, offset, &s, &own);
	if (r <= 0)
		return r ? r : -ERANGE;
	if (own.base_offset != offset || own.data_len != theirs.data_len ||
	    own.values_hash != theirs.values_hash)
		return -ERANGE;
	fd = segment_fd(seg, SEGMENT_DATA);
	if (fd < 0)
		return fd;
	r = disk_write(p->disk, fd, values, own.data_len, own.data_pos);
	seg->write_seq++;
	/* The file may have been truncated. */
	if (!r)
		seg->data_len = MAX(seg->data_len, own.data_pos + own.data_len);
	return r;
}

#include "fusefs/read/partition_file.h"

#include "fusefs/read/bytes.h"
#include "replication/read/part_bytes.h"

/* BusyBox's tail starts 640 KiB before the end, and the others read backwards in smaller blocks. */
#define END_LEN MIB

/* Returns -ERANGE if a byte from `pos` on was deleted, or else 0 or the error of part_bytes(). */
static int check_rest(struct read_ctx *rc, struct be_partition *p, uint64_t pos)
{
	const struct part_view v = *part_view(p);
	struct part_bytes bytes;
	uint64_t next;
	int err = 0;

	if (pos < v.start_pos)
		return -ERANGE;
	while (!err && topic_may_have_gaps(p->topic) && pos < v.end_pos) {
		err = part_bytes(rc, p, pos, (size_t)MIN(v.end_pos - pos, (uint64_t)MIB), &bytes,
				 &next);
		pos += err ? 0 : bytes.len;
	}
	return err == -ENXIO || err == -ESTALE ? -ERANGE : err;
}

/* Returns -ERANGE if compaction has removed a record. */
static int check_uncompacted(struct read_ctx *rc, struct be_partition *p)
{
	const struct part_view v = *part_view(p);
	int64_t first, cnt;
	int err;

	if (!topic_may_have_gaps(p->topic) || v.start == v.end)
		return 0;
	/* That call would count the records that an erasure hides. */
	if (part_erasures(p))
		return -ERANGE;
	err = part_back_offsets(rc, p, v.end, v.end - v.start, &first, &cnt);
	return err ?: cnt < v.end - v.start ? -ERANGE : 0;
}

/* If the sequential reader has skipped deleted records, the position in the partition file at which
 * it has stopped. Otherwise 0. */
static uint64_t shifted_end(const struct handle *h)
{
	const struct bytes *by = bytes_of(h);

	for (unsigned i = by->run_cnt; i-- > 0;) {
		const struct run *run = &by->runs[i];

		if (run->stream_pos <= h->frontier && run->plain_pos != run->stream_pos)
			return h->frontier ? run->plain_pos + (h->frontier - run->stream_pos) : 0;
	}
	return 0;
}

/*
 * A read() returns the bytes before a deleted or corrupt record, and the next one fails. A page
 * cache read (READ_MAPPED) must be complete or fail, because the kernel takes a short reply for the
 * end of the file and truncates every mapping. It fails at the very start of a compacted file,
 * because only there can a program that uses sendfile() still fall back to read().
 */
int partition_file_gather(struct read_ctx *rc, struct fs *fs, struct handle *h, struct answer *a,
			  size_t size, uint64_t off, unsigned flags)
{
	const bool is_mapped = flags & READ_MAPPED;
	int err = is_mapped && !off ? check_uncompacted(rc, h->part) : 0;
	uint64_t next;

	if (is_mapped ? shifted_end(h) : off < shifted_end(h))
		return -ERANGE;
	while (!err && a->len < size) {
		err = a->cnt == ANSWER_EXTENT_CNT_MAX ? answer_fold(rc, fs, a) : 0;
		if (err)
			return err;
		err = answer_add(rc, a, h->part, off + a->len, size - a->len, &next);
	}
	if (err == -ENXIO || err == -ESTALE)
		err = -ERANGE;
	/* GNU tac takes a short read of its first block for the end of the file. */
	if (is_mapped || (err == -ERANGE && h->reader.has_sought_end_first) ||
	    partition_file_must_be_complete(h, err))
		return err == -ENODATA ? 0 : err;
	return a->len || err == -ENODATA ? 0 : err;
}

void partition_file_refuse_read(struct file_read *rd)
{
	const bool may_fall_back =
		rd->flags & READ_MAPPED && !shifted_end(rd->h) && !bytes_of(rd->h)->has_met_end;

	/* After EINVAL, a program that uses sendfile() or splice() falls back to read(). Node.js
	 * then tries sendfile() again, and would do so forever at the end of the records. */
	consume_fail(rd, may_fall_back ? -EINVAL : -ESTALE,
		     "records up to this byte position were deleted: reopen the file and read it "
		     "from the start, or use PARTITION@earliest.., which has only the remaining "
		     "records");
}

/* tail and tac read a file from its start if this call fails, and so get the right bytes. */
bool partition_file_stops_seek_end(struct fs_req *req, struct handle *h)
{
	uint64_t end;
	int err;

	if (!h || h->mode != READ_PLAIN || !h->part->is_open)
		return false;
	end = part_view(h->part)->end_pos;
	err = check_rest(fs_reading(req, false), h->part, end - MIN(end, (uint64_t)END_LEN));
	if (err == -EAGAIN)
		fs_redo(req);
	else if (err == -ERANGE)
		fs_refuse_handle(req, -ESPIPE, h,
				 "SEEK_END fails because records near the end were deleted: read "
				 "from the start, seek to the size from fstat(), or follow "
				 "PARTITION@latest");
	return err == -EAGAIN || err == -ERANGE;
}

/* A copier fills the bytes that SEEK_DATA skips with zeros. It starts at position 0, and is never
 * told of a later hole. bsdtar also pads a file that ends early, unless this call fails. */
void partition_file_seek_data(struct fs_req *req, struct handle *h, uint64_t off)
{
	uint64_t pos = off;
	int err = off ? 0 : check_uncompacted(fs_reading(req, true), h->part);

	if (!err && (!bytes_of(h)->streaming || off > h->frontier))
		err = part_seek_data(fs_reading(req, true), h->part, off, &pos);
	if (err == -EAGAIN)
		fs_redo(req);
	else if (!off && (err == -ENXIO || err == -ERANGE || (!err && pos)))
		fs_refuse_handle(
			req, -EINVAL, h,
			"deleted records are not a hole of zeros: read from position 0, or "
			"find the oldest record with SEEK_DATA from position 1");
	else if (err)
		fs_reply_err(req, err);
	else
		fs_reply_value(req, (off_t)pos);
}

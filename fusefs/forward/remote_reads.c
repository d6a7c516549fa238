/*
 * Forwarded reads (remote.h). A stream with commit=shell is read one byte at a time. The mount
 * fetches one record for the first byte, and serves the other bytes without the coordinator.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/groups/stream_commit.h"

bool remote_is_cut(struct fs *fs, struct remote_file *f, uint64_t off)
{
	/* With a state, the next coordinator may be able to finish the record. */
	if (!f->is_stale_due || (f->state.len && !f->fh))
		return false;
	f->is_stale_due = false;
	remote_put(fs, f);
	/* A reader that has seeked back in a stream, as bash does, has used only complete
	 * records. */
	return off >= f->next || f->h->kind == NODE_RECEIVE || remote_is_text(f->h->kind);
}

const char *remote_cut_text(const struct handle *h)
{
	return remote_is_text(h->kind)
		       ? "the group coordinator changed: read this file again from the start"
		       : "the group coordinator changed in the middle of a record; the stream "
			 "resumes at the committed offset";
}

static bool reply_byte(struct fs *fs, struct fs_req *req, struct remote_file *f, uint64_t off)
{
	const uint64_t left = f->next - off;

	if (off >= f->next || left > f->record.len)
		return false;
	fs_reply_buf(req, f->record.data + f->record.len - left, 1);
	if (left > 1)
		return true;
	/* The record is dropped after the reply, because a crash may repeat the read. */
	buf_reset(&f->record);
	remote_put(fs, f);
	/* The coordinator has not seen the polls during this record, so the poller must ask again.
	 */
	handle_wake_poller(f->h);
	return true;
}

static void ask(struct remote_file *f, struct fs_req *req, size_t size, uint64_t off,
		unsigned flags)
{
	const bool is_bytewise = size == 1 && stream_is_bytewise(f->h);
	const struct fs_args in = { FS_READ, .pos = off,
				    .size = is_bytewise ? BYTEWISE_FETCH_LEN : (uint32_t)size,
				    .flags = flags | (is_bytewise ? READ_ONE_RECORD : 0) };
	struct remote_req *a = remote_ask(f->r, req, f, in);

	if (a)
		a->is_bytewise = is_bytewise;
}

void remote_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct remote_file *f = remote_file_of(rd->fs, rd->req, h, rd->off);

	if (f && rd->size == 1 && reply_byte(rd->fs, rd->req, f, rd->off))
		return;
	if (!f) {
		fs_reply_err(rd->req, -ENOMEM);
	} else if (remote_is_cut(rd->fs, f, rd->off)) {
		fs_refuse_handle(rd->req, -ESTALE, h, "%s", remote_cut_text(h));
	} else if (f->is_whole && rd->off >= f->next) {
		fs_reply_buf(rd->req, NULL, 0);
	} else if (rd->off < f->base) {
		fs_refuse_handle(
			rd->req, -ESPIPE, h,
			"the group coordinator changed, so earlier data cannot be read again");
	} else {
		ask(f, rd->req, rd->size, rd->off, rd->flags);
	}
}

void remote_on_read(const struct remote_req *a, const uint8_t *body, size_t len)
{
	struct remote_file *f = a->f;

	remote_stamp_read(f);
	f->next = a->in.pos + len;
	buf_reset(&f->record);
	/* Without memory, the coordinator returns the rest of the record again. */
	if (a->is_bytewise && len > 1)
		buf_put(&f->record, body, len);
	if (remote_is_text(f->h->kind)) {
		f->is_whole = len < a->in.size;
		f->is_torn = !f->is_whole;
	} else if (!f->has_trailers) {
		f->is_torn = len && f->h->view.format != VIEW_MSG && body[len - 1] != '\n';
	}
	if (f->h->kind != NODE_JOIN)
		remote_put(a->r->fs, f);
}

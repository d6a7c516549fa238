#include "fusefs/groups/worker.h"

#include "fusefs/forward/guest.h"
#include "fusefs/groups/stream_commit.h"
#include "fusefs/groups/stream_end.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"
#include "lib/base/log.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* A stream can seek back at least this far. */
#define WINDOW_BYTES (64U * KIB)

static bool is_receive(const struct handle *h)
{
	return h->kind == NODE_RECEIVE;
}

static bool is_stream(const struct handle *h)
{
	return !is_receive(h) && !h->options.take;
}

/* ---- The saved state ---- */

/* In the relay, the state, the member ID and the last records follow this. */
struct saved_worker {
	uint64_t text_start;
	uint32_t state_len, id_len;
	uint32_t is_torn; /* of `receive` */
};

static void save(struct fs *fs, const struct handle *h)
{
	const struct worker_file *f = h->priv;
	const char *id = h->member ? be_member_id(h->member) : "";
	size_t len = is_receive(h) || (h->options.take && !f->is_taken)
			     ? 0
			     : (size_t)(worker_text_end(f) - f->take_start);
	struct saved_worker k = { .text_start = f->take_start,
				  .state_len = (uint32_t)f->state.len,
				  .id_len = (uint32_t)strlen(id),
				  .is_torn = is_receive(h) && (f->is_torn || f->is_cut) };

	if (fs->relay)
		relay_put_bytes(
			fs, h,
			(struct iovec[]){ { &k, sizeof(k) },
					  { f->state.data, f->state.len },
					  { (void *)(uintptr_t)id, k.id_len },
					  { len ? f->text.data + f->text.len - len : NULL, len } },
			4);
}

void worker_update_state(struct fs *fs, struct handle *h)
{
	struct worker_file *f = h->priv;

	buf_reset(&f->state);
	buf_put_le64(&f->state, worker_text_end(f));
	be_queue_save(f->worker, &f->state);
	/* Without its claims, the stream's records are redelivered after a failover. */
	if (buf_err(&f->state))
		buf_reset(&f->state);
	h->is_state_new = true;
	save(fs, h);
}

static int reclaim(struct fs *fs, struct handle *h, const void *state, size_t len)
{
	struct worker_file *f = h->priv;

	if (len < sizeof(uint64_t))
		return 0;
	h->frontier = f->text_start = f->take_start = le64_load(state);
	return be_queue_reclaim(f->worker, (const uint8_t *)state + sizeof(uint64_t),
				len - sizeof(uint64_t));
}

/* ---- Opening and closing ---- */

static int file_new(struct fs *fs, struct handle *h, const struct be_caller *c)
{
	struct worker_file *f = calloc(1, sizeof(*f));

	h->mode = READ_QUEUE;
	h->priv = f;
	if (!f)
		return -ENOMEM;
	h->is_guests_member = fs_is_from(fs, FROM_GUEST);
	f->opener = *c;
	return 0;
}

/* Continues as the member `id` if the group still has it. */
static int join(struct fs *fs, struct handle *h, struct be_caller c, const char *id,
		struct be_why *why)
{
	struct worker_file *f = h->priv;
	char topic[NODE_NAME_MAX + 1];
	int r = -ENOENT;

	member_topic(h, topic);
	c.node = guest_node(fs);
	c.commit = h->options.commit;
	if (*id)
		r = be_member_resume(fs->host, h->group, id, topic, &c, h, &h->member);
	if (r == -ENOENT)
		r = be_member_open(fs->host, h->group, topic, &c, h, &h->member, why);
	return r ? r : be_queue_open(h->member, &c, h, &f->worker, why);
}

/* A file with take= makes the request that a user of `receive` would write. */
static int request_take(struct read_ctx *rc, struct fs *fs, struct handle *h,
			const struct be_caller *c, struct be_why *why)
{
	char topic[NODE_NAME_MAX + 1], text[2 * NODE_NAME_MAX];
	struct worker_file *f = h->priv;
	struct be_receive ignored;
	int len = snprintf(text, sizeof(text), "topic=%s records=%u", member_topic(h, topic),
			   h->options.take);

	if (h->options.lease_ms)
		len += snprintf(text + len, sizeof(text) - (size_t)len, " lease.ms=%lld",
				(long long)h->options.lease_ms);
	return be_queue_request(rc, fs->host, h->group, text, (size_t)len, c, h, &f->worker,
				&ignored, why);
}

static int worker_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		       struct be_caller *c, struct be_why *why)
{
	struct member_opening o;
	int r;

	c->tgid = handle_tgid(h, c->pid);
	/* The ends are not needed, but noting them brings the partitions up to date. */
	r = file_new(fs, h, c) ?: stream_note_ends(rc, fs, h, why);
	if (r || is_receive(h))
		return r;
	if (h->options.take)
		return request_take(rc, fs, h, c, why);
	if (member_get_opening(fs, &o) && o.roaming.key)
		r = worker_roaming_open(rc, fs, h, c, why);
	else
		r = join(fs, h, *c, "", why);
	if (!r && *why->text)
		fs_note(fs, -ENOENT, c, h, why->text);
	return r;
}

static void worker_close(struct fs *fs, struct handle *h)
{
	struct worker_file *f = h->priv;

	if (f && f->worker)
		be_queue_close(f->worker, member_close_reason(fs, h));
	member_leave(fs, h);
	if (f) {
		buf_fini(&f->text);
		buf_fini(&f->state);
	}
	free(f);
}

/* ---- Writing ---- */

static int set_request(struct read_ctx *rc, struct fs *fs, struct handle *h,
		       const struct be_caller *c, const char *text, size_t len, struct be_why *why)
{
	struct worker_file *f = h->priv;
	struct be_receive options;
	int r = buf_reserve(&f->state, len);

	f->state.err = 0;
	/* The renderer comes first, because a failure must leave the previous request in effect. */
	h->view.format = VIEW_JSONL;
	if (!r && !h->renderer && memmem(text, len, "jsonl", strlen("jsonl")))
		r = render_open(fs, h, c);
	h->view.format = f->format;
	if (!r)
		r = be_queue_request(rc, fs->host, h->group, text, len, c, h, &f->worker, &options,
				     why);
	if (r)
		return r;
	if (f->is_unconfirmed)
		f->text.len = (size_t)(f->take_start - f->text_start);
	f->is_unconfirmed = false;
	h->view.format = f->format = options.format;
	f->bytes_max = options.bytes;
	buf_reset(&f->state);
	buf_put(&f->state, text, len);
	h->is_state_new = true;
	save(fs, h);
	return 0;
}

/* Only a forwarding mount writes to a stream. */
static void worker_write(struct fs *fs, struct fs_req *req, struct handle *h,
			 const struct file_write *wr)
{
	struct worker_file *f = h->priv;
	struct be_why why = { 0 };
	struct be_caller c;
	int r = -EBADF;

	fs_caller(req, &c);
	if (h->has_lost_member) {
		r = -EHOSTUNREACH;
	} else if (is_receive(h)) {
		r = set_request(fs_reading(req, true), fs, h, &c, wr->data, wr->len, &why);
	} else if (is_stream(h) && h->is_guests_member && !h->roaming.key && !f->text.len) {
		r = reclaim(fs, h, wr->data, wr->len);
		f->is_reclaimed = true;
		worker_update_state(fs, h);
	}
	if (r == -EAGAIN)
		fs_redo(req);
	else if (r)
		fs_refuse_handle(req, r, h, "%s", *why.text ? why.text : log_errno_name(r));
	else
		fs_reply_value(req, wr->len);
}

/* ---- Reading ---- */

static void trim(struct handle *h)
{
	struct worker_file *f = h->priv;
	size_t keep = is_stream(h) ? WINDOW_BYTES : 0, len = f->text.len;

	if (len <= 2 * keep)
		return;
	buf_consume(&f->text, len - keep);
	f->text_start += len - keep;
}

/* Accepts the records that the position has passed. */
static int place(struct fs *fs, struct fs_req *req, struct handle *h, uint64_t pos)
{
	struct worker_file *f = h->priv;

	if (pos > h->frontier || (pos < f->text_start && !f->is_reclaimed))
		return -ESPIPE;
	if (h->view.format == VIEW_MSG && pos < h->frontier && pos != f->take_start &&
	    !f->is_reclaimed)
		return -ESPIPE;
	be_queue_on_read(fs->host, f->worker, handle_tgid(h, req->caller.pid), pos);
	if (!f->is_reclaimed)
		return 0;
	/* The text of the later records was lost with the previous coordinator. */
	be_queue_rewind(f->worker, pos);
	h->frontier = f->text_start = f->take_start = pos;
	f->is_reclaimed = false;
	worker_update_state(fs, h);
	return 0;
}

/* Makes the text at `pos` deliverable. Returns -EBUSY while the leases are being confirmed. */
static int fill(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t size, uint64_t pos,
		struct be_why *why)
{
	struct worker_file *f = h->priv;
	int r;

	if (pos < (f->is_unconfirmed ? f->take_start : worker_text_end(f)))
		return 0;
	if (!f->is_unconfirmed) {
		trim(h);
		r = is_stream(h) ? stream_limit_worker(rc, fs, h, f->worker, why) : 0;
		r = r ?: worker_render(fs, h, h->options.take ? STREAM_ANSWER_MAX : size, why);
		if (r)
			return r;
		f->take_start = pos;
	}
	r = be_queue_confirm(f->worker, why);
	f->is_unconfirmed = r == -EINPROGRESS;
	if (f->is_unconfirmed)
		return -EBUSY;
	if (r)
		f->text.len = (size_t)(f->take_start - f->text_start);
	else if (is_stream(h))
		worker_update_state(fs, h);
	f->is_taken = !r && h->options.take;
	if (f->is_taken)
		save(fs, h);
	return r;
}

static int reply(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t pos,
		 struct parked *p)
{
	struct worker_file *f = h->priv;
	uint64_t end = f->is_unconfirmed ? f->take_start : worker_text_end(f);
	size_t len = (size_t)MIN(end - pos, size);
	bool was_torn = f->is_torn;
	const char *data;

	if (!len)
		return -ENODATA;
	if (h->view.format == VIEW_MSG && len < end - pos)
		return -EMSGSIZE;
	data = (const char *)f->text.data + (pos - f->text_start);
	f->is_torn = len < end - pos && (is_receive(h) || data[len - 1] != '\n');
	unpark(fs, p);
	h->frontier = MAX(h->frontier, pos + len);
	relay_put_frontier(fs, h, h->frontier);
	if (is_receive(h) && f->is_torn != was_torn)
		save(fs, h);
	throttle_on_read(fs, req, h, len);
	fs_reply_buf(req, data, len);
	return 0;
}

static const char *message_of(int err)
{
	switch (err) {
	case -ESPIPE:
		return "cannot seek in a stream: the position is not reached yet or no longer "
		       "available";
	case -EMSGSIZE:
		return "the buffer is smaller than the next record: retry with a larger buffer";
	case -ENODATA:
		return "an empty record or a tombstone; the next read gives the next record";
	case -EINVAL:
		return "there is no request yet: first write topic=TOPIC";
	case -ESTALE:
		return "the broker restarted in the middle of a record, which will be redelivered";
	default:
		return log_errno_name(err);
	}
}

static bool has_waiting_read(const struct handle *h)
{
	LIST_FOREACH(pos, &h->parked)
		if (LIST_ENTRY(pos, struct parked, link)->kind == PARK_DATA)
			return true;
	return false;
}

static void stop_waiting(struct fs *fs, struct handle *h)
{
	struct worker_file *f = h->priv;

	if (!has_waiting_read(h) && f->worker)
		be_queue_wait(f->worker, BE_WAIT_NONE);
}

static int begin_read(struct fs *fs, struct fs_req *req, struct handle *h, uint64_t pos,
		      struct be_why *why)
{
	struct worker_file *f = h->priv;

	if (h->has_lost_member)
		return -EHOSTUNREACH;
	/* A later position is from another coordinator. Its unread records return by expiring. */
	if (f->is_taken || (h->options.take && pos))
		return pos < worker_text_end(f) && f->is_taken ? 0 : -ENOMSG;
	if (!f->worker)
		return h->options.take ? request_take(&req->attempts.read, fs, h, &f->opener, why)
				       : -EINVAL;
	if (!f->is_cut)
		return is_stream(h) ? place(fs, req, h, pos) : 0;
	f->is_cut = false;
	save(fs, h);
	return -ESTALE;
}

/* Returns 0 if a read without a record returns 0, -ENOMSG if it waits, or an errno with why. */
static int check_end(struct fs *fs, struct handle *h, uint64_t pos, unsigned flags,
		     struct be_why *why)
{
	const struct worker_file *f = h->priv;

	if (f->is_taken || (h->options.take && pos))
		return 0;
	return stream_worker_ends(fs, h, be_queue_is_restoring(f->worker), flags, why);
}

static void reply_end(struct file_read *rd, uint64_t pos)
{
	struct handle *h = rd->h;
	struct worker_file *f = h->priv;
	char topic[NODE_NAME_MAX + 1];

	/* First wait for records that were just acknowledged to their writer. */
	if (!rd->p && !f->is_taken && fs_awaits_topic(rd->req, member_topic(h, topic)))
		return;
	f->is_taken |= h->options.take && !pos;
	consume_reply_end(rd);
}

/* err is -ENOMSG, -EINPROGRESS or -EBUSY. */
static void wait_read(struct file_read *rd, int err)
{
	struct worker_file *f = rd->h->priv;
	bool blocks = !(rd->flags & O_NONBLOCK);
	bool may_end =
		err == -EINPROGRESS && (rd->flags & READ_HAS_WAITED || rd->h->options.until_end);
	enum be_wait how = blocks && !may_end ? BE_WAIT_RECORD : BE_WAIT_SETTLED;

	be_queue_wait(f->worker, err == -EBUSY ? BE_WAIT_NONE : how);
	/* Even a non-blocking read waits for the disk and for replication. */
	if (rd->p || blocks || err == -EBUSY ||
	    !fs_awaits_topic(rd->req, be_queue_topic(f->worker)))
		(err == -ENOMSG ? consume_wait : consume_park)(rd);
}

static void worker_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct be_why why = { 0 };
	uint64_t pos = is_receive(h) ? h->frontier : rd->off;
	size_t len = MIN(rd->size, (size_t)STREAM_ANSWER_MAX);
	/* The first record is leased whatever its size. */
	size_t lease_len = rd->flags & READ_ONE_RECORD && h->view.format != VIEW_MSG ? 1 : len;
	int r = begin_read(rd->fs, rd->req, h, pos, &why)
			?: fill(rd->read, rd->fs, h, lease_len, pos, &why);

	rd->flags = stream_read_flags(h, rd->flags);
	if (r == -ENOMSG && stream_can_end(&h->options)) {
		r = check_end(rd->fs, h, pos, rd->flags, &why);
		if (!r)
			reply_end(rd, pos);
	} else if (!r) {
		r = reply(rd->fs, rd->req, h, len, pos, rd->p);
	}
	if (r == -ENOMSG || r == -EINPROGRESS || r == -EBUSY)
		wait_read(rd, r);
	else if (r)
		consume_retry_or_fail(rd, r, *why.text ? why.text : message_of(r));
	stop_waiting(rd->fs, h);
}

static bool worker_is_readable(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct worker_file *f = h->priv;

	/* The queue is asked even inside a record, because it wakes only workers that have polled.
	 */
	return h->has_lost_member || (f->worker && be_queue_poll(f->worker)) || f->is_cut ||
	       f->is_unconfirmed || h->frontier < worker_text_end(f);
}

/* ---- Restarts and forwarding ---- */

static int resume_stream(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const struct buf *b = &saved->bytes;
	const struct saved_worker *k = (const void *)b->data;
	const char *id_text = (const char *)(k + 1) + k->state_len;
	struct worker_file *f = h->priv;
	char id[GROUP_NAME_MAX + 1];
	struct be_why why;
	int r;

	snprintf(id, sizeof(id), "%.*s", (int)k->id_len, id_text);
	r = join(fs, h, saved->opener, id, &why);
	if (!r)
		r = reclaim(fs, h, k + 1, k->state_len);
	if (r)
		return r;
	f->text_start = f->take_start = k->text_start;
	buf_put(&f->text, id_text + k->id_len, b->len - sizeof(*k) - k->state_len - k->id_len);
	h->frontier = MAX(saved->record->frontier, f->text_start);
	worker_update_state(fs, h);
	return buf_err(&f->text);
}

/* A file without records makes its request again at its next read. */
static int resume_take(struct handle *h, const struct saved_file *saved)
{
	const struct buf *b = &saved->bytes;
	struct worker_file *f = h->priv;
	size_t skip = sizeof(struct saved_worker);

	buf_put(&f->text, b->data + skip, b->len - skip);
	f->is_taken = f->text.len;
	h->frontier = saved->record->frontier;
	return buf_err(&f->text);
}

static int worker_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const struct saved_worker *k = (const void *)saved->bytes.data;
	const int r = saved->bytes.len ? file_new(fs, h, &saved->opener) : -ENODATA;
	struct be_why why;

	if (r)
		return r;
	if (is_stream(h))
		return resume_stream(fs, h, saved);
	if (h->options.take)
		return resume_take(h, saved);
	if (!k->state_len)
		return 0;
	((struct worker_file *)h->priv)->is_cut = k->is_torn;
	return set_request(READ_NOW, fs, h, &saved->opener, (const char *)(k + 1), k->state_len,
			   &why);
}

static void hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	const struct worker_file *f = h->priv;

	state->next = h->frontier;
	state->base = 0;
	state->opener = f->opener;
	state->is_torn = f->is_torn || f->is_cut;
	if (h->roaming.key && state->member)
		worker_roaming_put_state(h, state->member);
	else if (state->join)
		buf_put(state->join, f->state.data, f->state.len);
}

static void hand_over_saved(const struct buf *saved, struct handover *state)
{
	const struct saved_worker *k = (const void *)saved->data;
	size_t skip = sizeof(*k) + k->state_len + k->id_len;
	uint64_t read_len = state->next - k->text_start;

	buf_put(state->join, k + 1, k->state_len);
	state->is_torn = k->is_torn || (read_len && read_len < saved->len - skip &&
					saved->data[skip + read_len - 1] != '\n');
}

static size_t worker_bytes(const struct handle *h)
{
	const struct worker_file *f = h->priv;

	return f->text.cap + f->state.cap;
}

const struct file_ops worker_file_ops = {
	.open = worker_open,
	.release = worker_close,
	.bytes = worker_bytes,
	.write = worker_write,
	.is_readable = worker_is_readable,
	.read = stream_begin_read,
	.forward_read = remote_takes_read,
	.interrupted = stop_waiting,
	.try_read = worker_read,
	.save = save,
	.restore = worker_resume,
	.hand_over = hand_over,
	.hand_over_saved = hand_over_saved,
};

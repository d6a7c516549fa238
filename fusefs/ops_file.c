/*
 * Open files: open, read, write, flush, fsync, release, poll, lseek and locks.
 */
#include "fusefs/file_memory.h"
#include "fusefs/file_ops.h"
#include "fusefs/forward/remote.h"
#include "fusefs/groups/stream_commit.h"
#include "fusefs/keys/key_feed.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/ops.h"
#include "fusefs/permission/permission.h"
#include "fusefs/read/partition_file.h"
#include "fusefs/read/path_size.h"
#include "fusefs/read/range.h"
#include "fusefs/read/reader.h"
#include "fusefs/read/render.h"
#include "fusefs/read/text.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/throttle.h"
#include "fusefs/transactions/transaction_file.h"
#include "fusefs/transactions/transaction_guard.h"
#include "fusefs/write/append_only.h"
#include "fusefs/write/close_sync.h"
#include "fusefs/write/config_listing.h"
#include "fusefs/write/held_line.h"
#include "fusefs/write/last_line.h"
#include "fusefs/write/producer_file.h"
#include "fusefs/write/rdwr.h"
#include "lib/protocol/files.h"
#include "shared/backend/backend_groups.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>

/*
 * `join`, whose reads wait, is a stream; or one thread's read and another's write of one descriptor
 * would wait for each other's file position.
 */
static void answer_open(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct fs_reply out = { .value = h->fh };

	if (h->ops->save)
		h->ops->save(fs, h);
	file_memory_update(fs, h->fh);
	reader_on_open(req, h);
	if (h->mode == READ_JOIN || (h->kind == NODE_RECEIVE && h->can_write) ||
	    h->ops == &tunnel_file_ops)
		out.open_flags |= FS_OPEN_STREAM | FS_OPEN_NONSEEKABLE;
	if (stream_is_bytewise(h))
		out.open_flags |= FS_OPEN_NONSEEKABLE;
	if (fs_reply(req, &out))
		handle_free(fs, h);
}

static void reply_open(struct fs *fs, struct fs_req *req, struct handle *h, int flags)
{
	relay_open(fs, h, flags);
	answer_open(fs, req, h);
}

/* Whether it was of the process before, which has not left what it takes to go on. */
static bool refuse_lost(struct fs_req *req, const struct handle *h)
{
	if (h->mode != READ_LOST)
		return false;
	fs_refuse_handle(req, h->topic || h->group ? -ECONNABORTED : -ESTALE, h,
			 "the broker restarted and could not restore this open file: reopen it");
	return true;
}

static bool refuse_revoked(struct fs_req *req, struct handle *h)
{
	struct be_why why;
	int r = permission_recheck(req, h, &why);

	if (r)
		fs_refuse_handle(req, r, h, "%s", why.text);
	return r;
}

static const char *gone_text(const struct be_group *g)
{
	return g && (g->deleted || g->key) ? "the group was deleted" : "the topic was deleted";
}

int ops_begin_open(struct fs *fs, struct fs_req *req, struct handle *h, const struct where *w,
		   struct be_why *why)
{
	/* A reader finds its position here. */
	bool is_reader = w->kind == NODE_DATA && !w->group && !h->can_write;
	struct read_ctx *rc = fs_reading(req, !is_reader);
	struct be_caller c;
	int r;

	fs_caller(req, &c);
	h->ops = file_ops_choose(h, w->transaction);
	r = file_memory_check_open(fs, h, why);
	if (!r)
		r = render_open(fs, h, &c) ? -ENOMEM : h->ops->open(rc, fs, h, w, &c, why);
	return r;
}

static void finish_open(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct handle *h = p->h;
	struct fs_req *req = p->req;

	if (!err) {
		relay_open_parked(fs, h, p->relay_place, (int)p->flags);
		unpark(fs, p);
		answer_open(fs, req, h);
		return;
	}
	if (is_key_writer(h)) {
		unpark(fs, p);
		fs_refuse_handle(
			req, err == -ESTALE ? -EIO : err, h, "%s",
			err == -EEXIST ? "the key has a value, or another open file is creating one"
			: why && *why->text ? why->text
					    : "the value cannot be stored now");
		handle_free(fs, h);
		return;
	}
	/* The file is opened there. */
	list_remove(&p->link);
	list_put(&fs->changes, &p->link);
	handle_free(fs, h);
	if (redo_kept(fs, p, err))
		return;
	unpark(fs, p);
	fs_reply_err(req, err);
}

/* A group's text waits until its commits would survive this broker, and a new value waits for its
 * leader. Returns false if the caller can reply at once. */
static bool keep_open(struct fs *fs, struct fs_req *req, struct handle *h, int flags)
{
	struct parked *p = park(fs, req, PARK_OPEN, h);
	struct be_why why = { 0 };
	int r;

	if (!p) {
		handle_free(fs, h);
		return true;
	}
	p->flags = (unsigned)flags;
	p->finish = finish_open;
	if (is_key_writer(h)) {
		r = key_writer_admit(req, h, &p->done, &why);
		if (r != -EINPROGRESS)
			finish_open(fs, p, r, &why);
		return true;
	}
	r = be_group_keep(fs->host, h->group, &p->done);
	if (r == -EINPROGRESS) {
		redo_keep(fs, p);
		return true;
	}
	unpark(fs, p);
	return false;
}

void op_open(struct fs_req *req, const struct where *node)
{
	const int flags = (int)req->in.flags;
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	const struct file_ops *ops;
	const char *text = NULL;
	struct handle *h;
	struct where w = *node;
	int r;

	/* Here that would be repeated by the kernel: the name is what is missing. */
	if (where_is_gone(&w)) {
		fs_refuse(req, -ENOENT, &w, NULL, "%s", gone_text(w.group));
		return;
	}
	/* The name may be known from the process before, and its session not. */
	if (!transaction_file_find(&w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	r = open_check(fs, &w, flags, &text);
	if (r) {
		fs_refuse(req, r, &w, NULL, "%s", text);
		return;
	}
	r = handle_new(fs, &w, flags, req->caller.uid, 0, &h);
	if (r) {
		fs_refuse(req, r, &w, NULL, "%s",
			  r == -ENFILE ? "too many files are open on this mount; close some"
				       : "out of resources for another open file");
		return;
	}
	if (append_only_stops_open(req, &w, h, flags)) {
		handle_free(fs, h);
		return;
	}
	permission_on_open(req, h);
	held_line_open(req, h);
	last_line_open(req, h);
	producer_copy_open(req, h);
	if (remote_takes(fs, req, h)) {
		reader_on_open(req, h);
		remote_open(fs, req, h, flags);
		return;
	}
	/* The plain file is asked for its end when it is read. */
	if (fs_awaits_text(req, w.kind) ||
	    (h->can_read && (!h->view.is_plain || w.kind == NODE_OFFSET) &&
	     fs_makes_sure(req, &w))) {
		handle_free(fs, h);
		return;
	}
	r = ops_begin_open(fs, req, h, &w, &why);
	if (!r) {
		if (!(h->group ? h->mode == READ_TEXT : is_key_writer(h)) ||
		    !keep_open(fs, req, h, flags))
			reply_open(fs, req, h, flags);
		return;
	}
	ops = h->ops;
	handle_free(fs, h);
	if (r == -EAGAIN)
		fs_redo(req);
	else if (r == -EINPROGRESS && ops->retry_open)
		ops->retry_open(req);
	else
		fs_refuse(req, r == -ESTALE && !w.transaction ? -EIO : r, &w, NULL, "%s",
			  *why.text ? why.text : "the file could not be opened");
}

/* FUSE tells threads; what counts are processes, which are looked up for files that are polled. */
static void remember_reader(struct handle *h, int32_t tid)
{
	if (h->last_reader == tid && !h->is_thin)
		return;
	h->last_reader = tid;
	h->last_tgid = h->is_polled || h->is_thin ? session_tgid(tid) : 0;
}

/* Whether thread tid is of another process than the last reader. */
static bool is_other_reader(struct handle *h, int32_t tid)
{
	h->is_polled = true;
	if (h->is_thin)
		return h->last_reader && session_tgid(tid) != h->last_tgid;
	if (!h->last_reader || h->last_reader == tid)
		return false;
	if (!h->last_tgid)
		h->last_tgid = session_tgid(h->last_reader);
	return session_tgid(tid) != h->last_tgid;
}

void op_read(struct fs_req *req, struct handle *h)
{
	const size_t size = req->in.size;
	const uint64_t off = req->in.pos;
	struct fs *fs = req->fs;
	/* A read() names its caller's open files as the owner, a page's read nobody. */
	unsigned flags = req->in.flags | (req->in.owner ? 0 : READ_MAPPED);
	WORK_ON_FILE(h);

	if (held_line_read(req, h))
		return;
	remember_reader(h, req->caller.pid);
	if (refuse_lost(req, h) || refuse_revoked(req, h) ||
	    reader_is_stopped(req, h, size, off, flags) ||
	    throttle_delays_read(fs, req, h, off, flags))
		return;
	if (handle_is_gone(h))
		fs_refuse_handle(req, -ESTALE, h, "%s", gone_text(h->group));
	else if (h->mode == READ_ANSWERS && flags & READ_MAPPED)
		fs_refuse_handle(
			req, -EPERM, h,
			"a file that is open for appending cannot be mapped: open it read-only");
	else if (h->can_read && h->ops->read)
		h->ops->read(&(struct file_read){ fs, req, h, size, off, flags, NULL,
						  fs_reading(req, true) });
	else
		fs_reply_err(req, -EBADF);
	file_memory_update(fs, req->in.fh);
}

/* The table that serves a request. A file that was opened locally is forwarded from the moment
 * that the group coordinator has moved to another broker. */
static const struct file_ops *ops_for(struct fs_req *req, struct handle *h)
{
	return remote_takes(req->fs, req, h) ? &remote_file_ops : h->ops;
}

static struct where where_of(const struct handle *h)
{
	return (struct where){
		.kind = h->kind, .topic = h->topic, .group = h->group, .node = h->node
	};
}

/* It goes by no ends, and the next broker has to answer it at once: later it would be a new one. */
static bool is_reload(const struct handle *h, const char *data, size_t len)
{
	return h->kind == NODE_CONTROL && len >= 6 &&
	       (!memcmp(data, "reload", 6) || !memcmp(data, "resume", 6));
}

/* A guest's own mount times its requests. */
static bool publishes(const struct handle *h)
{
	return h->can_write && !h->is_guests && throttle_has_records(h, QUOTA_PRODUCE);
}

void ops_write(struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	WORK_ON_FILE(h);
	const char *data = wr->data;
	const struct file_ops *ops;
	size_t len = wr->len;
	struct where w;

	if (refuse_lost(req, h) || refuse_revoked(req, h) ||
	    transaction_guard_refuses(req, h, (struct word){ data, len }) ||
	    throttle_delays_write(req->fs, req, h, len))
		return;
	if (req->stage_ticks)
		parts_time(req->fs->parts, LATENCY_QUEUE, req->stage_ticks);
	req->stage_ticks = 0;
	w = where_of(h);
	ops = ops_for(req, h);
	if (node_is_control(h->kind) && !is_reload(h, data, len) && ops != &remote_file_ops &&
	    fs_makes_sure(req, &w))
		return;
	if (req->fs->ends)
		fs_reply_err(req, -ENOTCONN);
	else if (node_is_control(h->kind) && handle_is_gone(h))
		fs_refuse_handle(req, -ESTALE, h, "%s", gone_text(h->group));
	else if (node_is_control(h->kind) && len > ATOMIC_WRITE_MAX)
		/* The first piece of a longer one is longer than that, too: none of it is applied.
		 */
		fs_refuse_handle(req, -EMSGSIZE, h,
				 "a write to a control file is limited to %u bytes, because the "
				 "kernel splits longer writes",
				 ATOMIC_WRITE_MAX);
	else if (ops->write)
		config_listing_write(req, h, ops, wr);
	else
		fs_reply_err(req, -EBADF);
}

/* Every write appends, whatever the position. */
void op_write(struct fs_req *req, struct handle *h)
{
	const struct fs_args *in = &req->in;
	const struct file_write wr = { in->data.text, in->data.len, in->pos, (int)in->flags };

	if (publishes(h))
		fs_req_time_publish(req);
	if (in->write_flags & FS_WRITE_MAPPED) {
		fs_refuse_handle(req, -EPERM, h,
				 "changes to a shared mapping are discarded: use write() instead");
	} else if (!append_only_takes_write(h, wr.off, wr.len, wr.flags)) {
		append_only_refuse_write(req, h);
	} else {
		rdwr_wrote(h, wr.off, wr.len, wr.flags);
		close_sync_note_writer(h, in->owner);
		last_line_write(req, h, &wr);
		producer_copy_write(req, h, &wr);
		if (!held_line_write(req, h, &wr))
			ops_write(req, h, &wr);
		file_memory_update(req->fs, in->fh);
	}
}

/* One file's locks, whatever node it was opened by. */
static uint64_t lock_key(const struct handle *h)
{
	struct node n = { .name = h->name };
	struct where w = { .kind = h->kind, .topic = h->topic, .group = h->group, .key = h->key };

	if (h->topic || h->group || h->node)
		w.node = &n;

	return node_ino(&w);
}

static void drop_owner(struct fs *fs, struct handle *h, uint64_t owner)
{
	lock_drop(fs->locks, lock_key(h), LOCK_SPACE_POSIX, owner);
	for (unsigned i = 0; i < h->lock_owner_cnt; i++) {
		if (h->lock_owners[i] == owner)
			h->lock_owners[i--] = h->lock_owners[--h->lock_owner_cnt];
	}
}

/* Waiting locks that became free are answered. */
static void grant_locks(struct fs *fs)
{
	uint64_t ticket;
	int err;

	while (lock_grant(fs->locks, &ticket, &err)) {
		struct parked *p = (struct parked *)(uintptr_t)ticket;
		struct fs_req *req = p->req;

		ASSERT(p->magic == PARKED_MAGIC && p->kind == PARK_LOCK);
		p->req = NULL;
		fs_reply_err(req, err);
		unpark(fs, p);
	}
}

/* Every close of every duplicate: nothing ends, but a tail that waits is told what it would meet
 * now. */
void op_flush(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;

	drop_owner(fs, h, req->in.owner);
	grant_locks(fs);
	if (held_line_flush(req, h) || last_line_flush(req, h) || producer_copy_flush(req, h))
		return;
	if (h->ops->flush)
		h->ops->flush(fs, req, h);
	else
		fs_reply_err(req, 0);
}

/*
 * RELEASE has no caller, so its credentials are ignored. Older kernels send zeros. Newer ones send
 * the pid of the task that dropped the last reference, which need not be the writer and gets no
 * error. A line in `errors` with that pid would be taken for the reason of its next failed call.
 */
void ops_release(struct fs *fs, struct handle *h)
{
	struct be_why why = { 0 };
	int r = h->ops->drain ? h->ops->drain(fs, h, &why) : 0;

	if (r)
		fs_note(fs, handle_errno(h, r), &(struct be_caller){ .uid = h->uid }, h, why.text);
	lock_drop(fs->locks, lock_key(h), LOCK_SPACE_FLOCK, h->fh);
	while (h->lock_owner_cnt)
		drop_owner(fs, h, h->lock_owners[0]);
	grant_locks(fs);
	handle_free(fs, h);
}

void op_release(struct fs_req *req, struct handle *h)
{
	if (held_line_release(req, h) || (is_key_writer(h) && key_writer_release(req, h)))
		return;
	last_line_release(req, h);
	ops_release(req->fs, h);
	fs_reply_err(req, 0);
}

void op_fsync(struct fs_req *req, struct handle *h)
{
	const struct file_ops *ops;

	if (publishes(h))
		fs_req_time_publish(req);
	if (refuse_lost(req, h) || held_line_fsync(req, h))
		return;
	ops = ops_for(req, h);
	if (ops->fsync)
		ops->fsync(req->fs, req, h);
	else
		fs_reply_err(req, 0);
}

/* Only a lookup shows whether a key has records. During an outage, the file counts as readable. */
static bool waits_for_key(struct fs_req *req, const struct handle *h)
{
	if (!h->key || h->mode != READ_WINDOW || handle_is_gone(h) || fs_must_block(req) ||
	    part_state(h->part) != PART_ONLINE ||
	    key_feed_poll(fs_reading(req, true), req->fs, h) != -EAGAIN)
		return false;
	fs_redo(req);
	return true;
}

void op_poll(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	const struct file_ops *ops;
	unsigned revents;
	bool other;

	if (held_line_read(req, h) || waits_for_key(req, h))
		return;
	ops = ops_for(req, h);
	if (ops->poll) {
		ops->poll(fs, req, h);
		return;
	}
	revents = h->can_write ? POLLOUT : 0;
	other = is_other_reader(h, req->caller.pid);
	if (h->can_read &&
	    (handle_is_readable(fs_reading(req, true), fs, h) || (other && h->frontier > 0)))
		revents |= POLLIN;
	/* Also where it is readable now: who asked for edges asks again only when it was told. */
	if (req->in.flags & FS_POLL_NOTIFY && h->can_read && (h->topic || handle_is_consumer(h))) {
		handle_set_poller(req, h);
		/* A waiter that is already in fs->again must stay there, because other processes
		 * may sleep on this file until its notification. */
		if (list_is_empty(&h->poll_wait.link))
			list_put(consume_list(h), &h->poll_wait.link);
	}
	fs_reply_value(req, revents);
}

/* Only SEEK_DATA and SEEK_HOLE come here; the rest the kernel does by itself. */
void op_lseek(struct fs_req *req, struct handle *h)
{
	const off_t off = (off_t)req->in.pos;
	const int whence = (int)req->in.mode;
	struct be_why why;
	uint64_t end = 0;
	struct where w;

	if (whence == SEEK_DATA && path_size_stops_seek_data(req, h, off))
		return;
	if (h->ops->lseek) {
		h->ops->lseek(req->fs, req, h);
		return;
	}
	if (h->part && (h->is_resumed || part_is_remote(h->part)) &&
	    part_open(fs_reading(req, true), h->part, &why) == -EAGAIN) {
		fs_redo(req);
		return;
	}
	w = where_of(h);
	if (h->range && !handle_is_gone(h) ? range_waits_for_size(req, h) : fs_makes_sure(req, &w))
		return;
	if (h->mode == READ_TEXT)
		end = text_end(h);
	else if (h->view.what == VIEW_VALUE && h->node)
		end = h->node->value.size;
	else if (h->range)
		end = range_size(h);
	else if (h->view.is_plain && h->part && h->part->is_open)
		end = part_view(h->part)->end_pos;
	if (handle_is_gone(h)) {
		fs_refuse_handle(req, -ESTALE, h, "%s", gone_text(h->group));
	} else if (off < 0 || (uint64_t)off >= end) {
		fs_reply_err(req, -ENXIO);
	} else if (whence == SEEK_HOLE) {
		fs_reply_value(req, end);
	} else if (h->mode == READ_TEXT || h->view.what == VIEW_VALUE || h->range) {
		fs_reply_value(req, req->in.pos);
	} else {
		partition_file_seek_data(req, h, (uint64_t)off);
	}
}

/*
 * Nothing is allocated ahead, and a log is not made longer. Not ENOSYS: of EOPNOTSUPP the C
 * library's posix_fallocate() makes writes of NUL bytes, which would be records. A new
 * value takes those like any file, and cp tolerates only that error when it punches a hole.
 */
void op_fallocate(struct fs_req *req, struct handle *h)
{
	if (h->mode == READ_NEW_VALUE)
		fs_reply_err(req, -EOPNOTSUPP);
	else
		fs_refuse_handle(req, -EPERM, h,
				 "fallocate is not supported: a log grows only by appending");
}

static void on_lock_interrupt(struct fs_req *req, void *data)
{
	struct parked *p = data;
	struct fs *fs = req->fs;

	if (p->magic != PARKED_MAGIC || p->req != req)
		return;
	if (!lock_cancel(fs->locks, (uint64_t)(uintptr_t)p))
		return; /* granted: the answer is on its way */
	p->req = NULL;
	fs_reply_err(req, -EINTR);
	unpark(fs, p);
}

/* Sets, removes or waits for a lock. */
static void do_lock(struct fs *fs, struct fs_req *req, struct handle *h, const struct lock *want,
		    bool may_wait)
{
	struct parked *p;
	int r;

	if (!may_wait || want->kind == LOCK_KIND_NONE) {
		r = lock_set(fs->locks, want);
		fs_reply_err(req, r);
		grant_locks(fs);
		return;
	}
	p = park(fs, req, PARK_LOCK, h);
	if (!p)
		return;
	r = lock_wait(fs->locks, want, (uint64_t)(uintptr_t)p);
	if (r == -EINPROGRESS) {
		fs_req_on_interrupt(req, on_lock_interrupt, p);
	} else {
		unpark(fs, p);
		fs_reply_err(req, r);
	}
	grant_locks(fs);
}

static void find_lock(struct fs_req *req, const struct lock *want)
{
	struct fs_lock out = { .type = F_UNLCK };
	struct lock found;

	lock_find(req->fs->locks, want, &found);
	if (found.kind != LOCK_KIND_NONE)
		out = (struct fs_lock){ found.start, found.end,
					found.kind == LOCK_KIND_EXCLUSIVE ? F_WRLCK : F_RDLCK,
					found.pid };
	fs_reply(req, &(struct fs_reply){ .lock = &out });
}

void op_lock(struct fs_req *req, struct handle *h)
{
	const struct fs_lock *l = &req->in.lock;
	/* A lock of flock() covers the whole file, and belongs to the open file. */
	struct lock want = { .key = lock_key(h),
			     .space = LOCK_SPACE_FLOCK,
			     .owner = h->fh,
			     .uid = h->uid,
			     .file = h->fh };

	want.kind = l->type == F_UNLCK	 ? LOCK_KIND_NONE
		    : l->type == F_WRLCK ? LOCK_KIND_EXCLUSIVE
					 : LOCK_KIND_SHARED;
	if (!(req->in.flags & FS_LOCK_FLOCK)) {
		want.space = LOCK_SPACE_POSIX;
		want.owner = req->in.owner;
		want.start = l->start;
		want.end = l->end;
		want.pid = l->pid;
	}
	if (req->in.op == FS_GETLK)
		find_lock(req, &want);
	else if (want.kind == LOCK_KIND_EXCLUSIVE && key_denies_locks(req->fs, h))
		fs_refuse_handle(req, -ENOLCK, h, KEY_LOCK_TEXT);
	else if (want.space == LOCK_SPACE_POSIX && want.kind != LOCK_KIND_NONE &&
		 handle_own_lock(h, want.owner))
		fs_reply_err(req, -ENOLCK);
	else
		do_lock(req->fs, req, h, &want, req->in.op == FS_SETLKW);
}

void op_ioctl(struct fs_req *req)
{
	fs_reply_err(req, -ENOTTY);
}

/* The operations on open files. */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/kernel/inode_size.h"
#include "lib/base/log.h"

#include <linux/fuse.h>
#include <poll.h>
#include <sys/random.h>

static void ask(fuse_req_t req, const struct tm_file *f, const struct thin_request *q,
		tm_done *done)
{
	if (f)
		tm_call_start(tm_call_new(tm_of(req), req, f->path, q, done), f->channel);
}

static void set_poll(struct tm_channel *ch, struct fuse_pollhandle *ph)
{
	if (ch->poll)
		fuse_pollhandle_destroy(ch->poll);
	ch->poll = ph;
}

/* ---- Closing ---- */

static void free_file(struct tm_file *f)
{
	buf_fini(&f->lock_owners);
	buf_fini(&f->unsynced);
	buf_fini(&f->ahead.bytes);
	buf_fini(&f->doubtful);
	buf_fini(&f->state);
	buf_fini(&f->roaming.state);
	buf_fini(&f->held);
	buf_fini(&f->options);
	free(f->close);
	free(f);
}

static void on_closed(struct tm_call *c, const struct thin_response *a)
{
	struct tm_channel *ch = c->channel;
	struct tm_file *f = ch->file;
	const char *text = "the last line had no newline, and may have been lost with the "
			   "connection to the broker";

	if (a->base.err && f->held.len) {
		LOG_AT(LOG_WARN, f->path, a->base.err, "%s", text);
		tm_note(c->m, NULL, f->path, a->base.err, text);
	}
	if (a->base.err || ch->must_reopen)
		tm_channel_disconnect(ch);
	tm_channel_set_resuming(ch, false);
	ch->file = NULL;
	ch->must_reopen = ch->owes_wakeup = false;
	slots_remove(&c->m->files, f->fh);
	free_file(f);
}

static void release(struct thin_mount *m, struct tm_file *f)
{
	struct tm_call *c = f->close;

	tm_locks_on_release(m, f);
	tm_ahead_drop(f);
	set_poll(f->channel, NULL);
	list_remove(&f->link);
	if (f->node) {
		f->node->size.reader_cnt -= f->needs_size;
		tm_node_forget(m, f->node, 0);
	}
	f->node = NULL;
	f->close = NULL;
	c->serial = ++m->serial;
	tm_call_start(c, f->channel);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct tm_file *f = tm_file_of(req, fi);

	if (!f)
		return;
	release(tm_of(req), f);
	fuse_reply_err(req, 0);
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	const struct thin_request q = { .op = THIN_FLUSH,
					.base.op = FILES_FSYNC,
					.caller.lock_owner = fi->lock_owner };
	struct tm_file *f = tm_file_of(req, fi);

	if (!f)
		return;
	tm_locks_on_flush(tm_of(req), f, fi->lock_owner);
	/* A shell closes a duplicate of the descriptor before its first write. */
	if (f->can_write && (f->may_have_written || !(f->traits & THIN_APPENDS)))
		ask(req, f, &q, tm_reply_status);
	else
		fuse_reply_err(req, 0);
}

/* ---- Opening ---- */

/* Fails the request if it returns NULL. */
static struct tm_file *new_file(struct tm_call *c, const struct thin_response *a)
{
	const struct thin_request close = { .base.op = FILES_CLOSE };
	const size_t len = strlen(c->path) + 1;
	struct roaming_open roaming;
	struct tm_file *f;

	if (a->base.err) {
		tm_reply_status(c, a);
		return NULL;
	}
	f = calloc(1, sizeof(*f) + len);
	if (f)
		f->close = tm_call_new(c->m, NULL, c->path, &close, on_closed);
	if (!f || !f->close || slots_add(&c->m->files, f, &f->fh)) {
		if (f)
			free_file(f);
		tm_channel_disconnect(c->channel);
		fuse_reply_err(c->req, ENOMEM);
		return NULL;
	}
	memcpy(f->path, c->path, len);
	list_init(&f->link);
	f->channel = c->channel;
	f->channel->file = f;
	f->ino = a->ino;
	f->can_write = (c->q.base.flags & O_ACCMODE) != O_RDONLY;
	f->needs_size = a->traits & THIN_NEEDS_SIZE;
	f->opener = c->q;
	f->opener.base.path = (struct word){ 0 };
	f->opener.base.flags &= ~(uint32_t)(O_CREAT | O_EXCL);
	/* For a producer, the flag truncates nothing and marks a copy. */
	if (a->recovery != THIN_RESEND)
		f->opener.base.flags &= ~(uint32_t)O_TRUNC;
	f->write_end = a->recovery == THIN_RESEND ? a->base.value : 0;
	buf_put(&f->state, a->state.text, a->state.len);
	if (roaming_get_open(&c->q.base, &roaming)) {
		f->roaming.id = roaming.id;
		roaming_on_response(&f->roaming, FILES_OPEN, &a->base);
	}
	c->m->hooks->on_response(c, a);
	return f;
}

static void attach(struct tm_file *f, struct tm_node *n)
{
	f->node = n;
	list_put(&n->files, &f->link);
	n->size.reader_cnt += f->needs_size;
}

/* Supplies what the lookup would have found. */
static void complete_assumed(struct thin_mount *m, struct tm_node *n, const struct thin_response *a)
{
	n->assumed_flags = 0;
	n->attr.st_ino = a->ino;
	inode_size_raise(m->se, n->id, a->base.value);
}

/* This replies with the kernel's struct, because libfuse does not know FOPEN_STREAM. */
static void on_opened(struct tm_call *c, const struct thin_response *a)
{
	struct fuse_open_out out = { .open_flags = FOPEN_DIRECT_IO };
	struct tm_file *f = new_file(c, a);
	struct tm_node *n;

	if (!f)
		return;
	n = tm_node_of(c->req, c->id);
	if (n)
		attach(f, n);
	if (n && n->assumed_flags)
		complete_assumed(c->m, n, a);
	tm_confirm_path(c->m, c->path);
	if (n && !f->can_write)
		inode_size_open(c->m->se, n->id, &n->size, a->base.value);
	out.fh = f->fh;
	if (a->traits & THIN_IS_STREAM)
		out.open_flags |= FOPEN_STREAM | FOPEN_NONSEEKABLE;
	if (a->traits & THIN_IS_BYTEWISE)
		out.open_flags |= FOPEN_NONSEEKABLE;
	if (!n || fuse_reply_buf(c->req, (char *)&out, sizeof(out)))
		release(c->m, f);
}

static struct thin_request open_request(const struct fuse_file_info *fi, mode_t mode)
{
	return (struct thin_request){ .base = { .op = FILES_OPEN,
						.flags = (uint32_t)fi->flags & THIN_OPEN_FLAGS,
						.mode = mode },
				      .hints = THIN_WANTS_SYNC };
}

/* The broker decides which of a group's files roam. Without a key, none does. */
static void ask_to_roam(const char *path, struct files_request *q)
{
	struct roaming roaming = { 0 };

	if (!strncmp(path, "groups/", strlen("groups/")) &&
	    getrandom(&roaming.id.key, sizeof(roaming.id.key), 0) == sizeof(roaming.id.key))
		roaming_put_open(&roaming, NULL, q, NULL);
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct thin_request q = open_request(fi, 0);
	const struct tm_node *n = tm_node_of(req, ino);
	struct tm_call *c;

	if (!n)
		return;
	q.base.flags |= (uint32_t)n->assumed_flags;
	ask_to_roam(n->path, &q.base);
	c = tm_call_new(tm_of(req), req, n->path, &q, on_opened);
	if (c)
		c->id = ino;
	tm_call_start(c, NULL);
}

static void on_created_attr(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = a->base.err ? NULL : tm_node_get(c->m, c->path, a);
	struct tm_file *f = c->channel->file;
	const struct fuse_file_info fi = { .fh = f->fh, .direct_io = true };
	struct fuse_entry_param e;

	if (n) {
		attach(f, n);
		e = tm_node_entry(n);
		if (!fuse_reply_create(c->req, &e, &fi))
			return;
		n->lookup_cnt--;
	} else {
		fuse_reply_err(c->req, -a->base.err ?: ENOMEM);
	}
	release(c->m, f);
}

static void on_created(struct tm_call *c, const struct thin_response *a)
{
	const struct thin_request q = { .base.op = FILES_FSTAT };
	struct tm_file *f = new_file(c, a);
	struct tm_call *next = f ? tm_call_new(c->m, c->req, c->path, &q, on_created_attr) : NULL;

	if (next)
		tm_call_start(next, f->channel);
	else if (f)
		release(c->m, f);
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		      struct fuse_file_info *fi)
{
	const struct thin_request q = open_request(fi, mode);
	char path[FILES_PATH_LEN];

	if (tm_node_path(req, parent, name, path))
		tm_call_start(tm_call_new(tm_of(req), req, path, &q, on_created), NULL);
}

/* ---- Reading and writing ---- */

static void on_result(struct tm_call *c, const struct thin_response *a)
{
	if (a->base.err)
		tm_reply_status(c, a);
	else if (c->q.base.op == FILES_WRITE)
		fuse_reply_write(c->req, a->base.value);
	else
		fuse_reply_lseek(c->req, (off_t)a->base.value);
}

static struct thin_request transfer(enum files_op op, off_t off, const struct fuse_file_info *fi)
{
	return (struct thin_request){ .base = { .op = op, .pos = (uint64_t)off },
				      .caller.lock_owner = fi->lock_owner,
				      .file_flags = (uint32_t)fi->flags & THIN_OPEN_FLAGS };
}

static void on_read(struct tm_call *c, const struct thin_response *a)
{
	if (a->base.err) {
		tm_reply_status(c, a);
		return;
	}
	fuse_reply_buf(c->req, a->base.data.text, MIN(a->base.data.len, c->size));
	if (c->q.caller.lock_owner)
		tm_ahead_keep(c->channel->file, c->pos, c->size, a->base.data);
}

/* Such a stream ignores O_NONBLOCK, also while there is no broker. */
static bool can_end(const struct tm_file *f)
{
	const char *options = strrchr(f->path, '@');

	return options && !strchr(options, '/') &&
	       (strstr(options, "until=") || strstr(options, "wait=") || strstr(options, "take="));
}

/* A read without a lock owner fills the page cache. */
static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	struct thin_request q = transfer(FILES_READ, off, fi);
	struct tm_file *f = tm_file_of(req, fi);
	struct tm_call *c;

	if (!f || (fi->lock_owner && tm_ahead_reply(req, f, q.base.pos, size)))
		return;
	if (fi->lock_owner && !f->can_write)
		inode_size_read(tm_of(req)->se, ino, &f->node->size);
	q.base.size = (uint32_t)(fi->lock_owner ? tm_ahead_size(f, q.base.pos, size) : size);
	if (!f->can_write && can_end(f))
		q.file_flags &= ~(uint32_t)O_NONBLOCK;
	q.hints = inode_size_hides(&f->node->size) ? THIN_SIZE_IS_HIDDEN : 0;
	if (tm_ahead_is_bytewise(f, size))
		q.hints |= THIN_ONE_RECORD;
	c = tm_call_new(tm_of(req), req, f->path, &q, on_read);
	if (c)
		c->size = size;
	tm_call_start(c, f->channel);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t len, off_t off,
		     struct fuse_file_info *fi)
{
	struct thin_request q = transfer(FILES_WRITE, off, fi);
	struct tm_file *f = tm_file_of(req, fi);

	q.base.data = (struct word){ data, len };
	if (f)
		f->may_have_written = true;
	if (f && fi->writepage)
		tm_refuse(req, f->path, -EPERM,
			  "changes to a shared mapping are discarded: use write() instead");
	else
		ask(req, f, &q, on_result);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	ask(req, tm_file_of(req, fi), &(struct thin_request){ .base.op = FILES_FSYNC },
	    tm_reply_status);
}

static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		     struct fuse_file_info *fi)
{
	const struct thin_request q = {
		.op = THIN_LSEEK,
		.base = { .op = FILES_FSTAT, .pos = (uint64_t)off, .mode = (uint32_t)whence }
	};

	if (off < 0)
		fuse_reply_err(req, ENXIO);
	else
		ask(req, tm_file_of(req, fi), &q, on_result);
}

/* After a lasting error the file is ready, so that the next read or write reports the error. */
static void on_polled(struct tm_call *c, const struct thin_response *a)
{
	const int err = a->base.err;

	if (tm_ahead_has_unread(c->channel->file)) {
		fuse_reply_poll(c->req, POLLIN);
	} else if (err == -EAGAIN || err == -EINTR) {
		c->channel->owes_wakeup = true;
		fuse_reply_poll(c->req, 0);
	} else {
		fuse_reply_poll(c->req, err ? POLLIN | POLLERR : (unsigned)a->base.value);
	}
	if (c->channel->poll && tm_file_is_over(c->channel->file))
		set_poll(c->channel, NULL);
}

static void op_poll(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		    struct fuse_pollhandle *ph)
{
	const struct thin_request q = { .op = THIN_POLL,
					.base = { .op = FILES_FSTAT, .flags = ph != NULL } };
	const struct tm_file *f = tm_file_of(req, fi);

	if (f && ph)
		set_poll(f->channel, ph);
	else if (ph)
		fuse_pollhandle_destroy(ph);
	/* Some shells poll before each byte. */
	if (f && tm_ahead_is_bytewise(f, 1) && tm_ahead_has_unread(f))
		fuse_reply_poll(req, POLLIN);
	else
		ask(req, f, &q, on_polled);
}

/* After EOPNOTSUPP, posix_fallocate() would write NUL bytes, which only a new value takes. */
static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
			 struct fuse_file_info *fi)
{
	const struct tm_file *f = tm_file_of(req, fi);

	if (f && f->traits & THIN_REPLACES)
		fuse_reply_err(req, EOPNOTSUPP);
	else if (f)
		tm_refuse(req, f->path, -EPERM,
			  "fallocate is not supported: a log grows only by appending");
}

static void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned cmd, void *arg,
		     struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_len,
		     size_t out_len)
{
	fuse_reply_err(req, ENOTTY);
}

void tm_files_set_ops(struct fuse_lowlevel_ops *ops)
{
	ops->open = op_open;
	ops->create = op_create;
	ops->read = op_read;
	ops->write = op_write;
	ops->flush = op_flush;
	ops->release = op_release;
	ops->fsync = op_fsync;
	ops->poll = op_poll;
	ops->lseek = op_lseek;
	ops->fallocate = op_fallocate;
	ops->ioctl = op_ioctl;
}

void tm_files_release(struct thin_mount *m)
{
	struct tm_file *f;

	for (uint32_t i = 0; (f = slots_from(&m->files, &i)); i++)
		if (f->node)
			release(m, f);
}

static void on_session_ended(struct tm_call *c, const struct thin_response *a)
{
}

void tm_files_end_session(struct thin_mount *m)
{
	const struct thin_request q = { .base = { .op = FILES_ACCESS,
						  .flags = FILES_LAST_REQUEST } };
	const struct tm_file *f;

	for (uint32_t i = 0; !m->is_down && (f = slots_from(&m->files, &i)); i++) {
		if (f->roaming.is_held) {
			tm_call_start(tm_call_new(m, NULL, "", &q, on_session_ended), NULL);
			return;
		}
	}
}

void tm_files_free(struct thin_mount *m)
{
	struct tm_file *f;

	for (uint32_t i = 0; (f = slots_from(&m->files, &i)); i++) {
		if (f->held.len)
			LOG_AT(LOG_WARN, f->path, 0,
			       "an incomplete line (%zu bytes) is discarded, because the mount "
			       "stops",
			       f->held.len);
		free_file(f);
	}
	slots_fini(&m->files);
}

#include "fusefs/read/reader.h"

#include "fusefs/groups/stream_commit.h"
#include "fusefs/kernel/inode_size.h"
#include "fusefs/read/range.h"
#include "fusefs/read/text.h"
#include "fusefs/session.h"
#include "shared/callers/caller.h"

#include <sched.h>

/* The smallest page size. A splice asks for whole pages, unless its caller wants less. */
#define PAGE_LEN 4096U
/* The shell's `read` opens a stream for one short read, and should not pay for the splice check. */
#define SHORT_READ_LEN 8192U

static const struct thin_request *thin_of(struct fs_req *req)
{
	return caller_thin_mount(req->caller.pid);
}

/* `cat` maps no files, and falls back to read() if splice() fails. */
static bool may_be_cat(struct fs_req *req, struct handle *h)
{
	const enum reader_program p = reader_program(req, h);

	return p == PROGRAM_CAT || p == PROGRAM_BUSYBOX;
}

void reader_on_open(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	const int32_t tid = req->caller.pid;

	if (h->can_write || !(fs_is_kernels(req) || thin_of(req)))
		return;
	h->reader.opener = thin_of(req) ? session_tgid(tid) : tid;
	/* A text may have grown since the lookup. On a follower, the lookup can also precede the
	 * first records of a partition, for which a read waits. */
	if (h->ops->read == text_read)
		h->reader.least_size = text_end(h);
	else if (h->mode == READ_VALUE)
		h->reader.least_size = h->node->value.size;
	else
		h->reader.least_size = h->view.is_plain && fs->remote && may_be_cat(req, h);
	if (!thin_of(req))
		inode_size_on_open(fs, h, h->reader.least_size);
}

static bool has_no_size(struct fs_req *req, const struct handle *h)
{
	if (h->range)
		return !range_size(h);
	return thin_of(req) ? thin_of(req)->hints & THIN_SIZE_IS_HIDDEN
			    : inode_size_is_hidden(req->fs, h);
}

void reader_on_seek_end(struct fs *fs, uint64_t fh)
{
	struct handle *h = slots_find(&fs->files, fh);

	if (h && !h->reader.has_read)
		h->reader.has_sought_end_first = true;
}

/* The page cache cannot report deleted records, and the readers of a fixed file share it. `cat`
 * therefore never uses it. The fallback to read() is routine, so it is not listed in `errors`. */
static bool stops_page_read(struct fs_req *req, struct handle *h)
{
	if (!has_no_size(req, h) && !may_be_cat(req, h))
		return false;
	h->reader.splices_by_pages = true;
	fs_reply_err(req, -EINVAL);
	return true;
}

static bool is_stream(const struct handle *h)
{
	return h->kind == NODE_STREAM ||
	       (h->kind == NODE_DATA && h->view.has_at && !h->view.is_range);
}

static bool stops_tail(struct fs_req *req, struct handle *h, enum reader_program command)
{
	if (h->options.take || stream_commit(h) == BE_COMMIT_MANUAL ||
	    (command != PROGRAM_TAIL && !reader_is_tail(req, h)))
		return false;
	fs_refuse_handle(req, -EPERM, h,
			 "tail would commit records that it does not show: look at the backlog "
			 "with TOPIC@peek, or follow with tail -f topics/TOPIC/all");
	return true;
}

/* GNU tac starts at the end, and takes the first short read for the whole file. */
static bool stops_tac(struct fs_req *req, struct handle *h)
{
	if (!h->reader.has_sought_end_first || !(is_stream(h) || h->view.format == VIEW_MSG) ||
	    reader_program(req, h) != PROGRAM_TAC)
		return false;
	fs_refuse_handle(req, -EPERM, h,
			 "this tac would show only a part of a stream: use cat FILE | tac");
	return true;
}

static bool is_open_twice(struct fs *fs, const struct handle *h)
{
	LIST_FOREACH_ENTRY(const struct handle, other, &fs->handles, link)
		if (other != h && other->kind == NODE_STREAM && other->group == h->group &&
		    other->reader.opener == h->reader.opener && !other->reader.has_read)
			return true;
	return false;
}

/* uutils cp discards a trial read, which it does not repeat after EINTR. It then opens its source
 * twice, and the member that never reads would keep some of the partitions. */
static bool stops_cp(struct fs_req *req, struct handle *h)
{
	if (h->reader.was_interrupted)
		return false;
	if (is_open_twice(req->fs, h)) {
		fs_refuse_handle(req, -EPERM, h,
				 "this cp joins the group twice, and would miss records: use cat");
		return true;
	}
	h->reader.was_interrupted = true;
	fs_reply_err(req, -EINTR);
	return true;
}

/* Stops the commands that would take records from a group without passing them on. */
static bool stops_member(struct fs_req *req, struct handle *h)
{
	enum reader_program command;

	if (h->kind != NODE_STREAM || h->options.peeks || stream_commit(h) == BE_COMMIT_SHELL)
		return false;
	command = reader_command(req, h);
	if (command != PROGRAM_NONE)
		return command == PROGRAM_CP ? stops_cp(req, h) : stops_tail(req, h, command);
	if (req->attempts.cnt < SESSION_COMMAND_TRIES_MAX && !thin_of(req))
		fs_redo_next_round(req);
	else
		fs_refuse_handle(req, -EPERM, h,
				 "cannot tell which command this program runs: call the command by "
				 "its own name");
	return true;
}

static bool needs_call_check(struct fs_req *req, struct handle *h, size_t size, uint64_t off)
{
	const struct reader_state *r = &h->reader;

	/* io_uring polls a file before it reads. */
	if (h->is_polled ? !has_no_size(req, h)
			 : !is_stream(h) || r->splices_by_pages || (!off && size <= SHORT_READ_LEN))
		return false;
	/* This resets checked_size if another process has taken over the file. */
	if (reader_program(req, h) == PROGRAM_HIDDEN)
		return false;
	return !r->checked_size || (size < r->checked_size && size % PAGE_LEN == 0);
}

/*
 * Some kernels splice by reading the file while they hold the pipe's lock. If that read waits, the
 * pipe's reader cannot get the earlier records, which a group has committed by then.
 */
static bool stops_call(struct fs_req *req, struct handle *h, size_t size, uint64_t off)
{
	struct reader_state *r = &h->reader;
	enum session_call call;

	if (!needs_call_check(req, h, size, off))
		return false;
	call = thin_of(req) ? thin_of(req)->caller.call : session_call_of(req->caller.pid);
	if (call == SESSION_CALL_RUNNING && req->attempts.cnt < SESSION_CALL_TRIES_MAX) {
		sched_yield();
		fs_redo_next_round(req);
		return true;
	}
	if (call == SESSION_CALL_FILLS_PIPE) {
		fs_reply_err(req, -EINVAL);
		return true;
	}
	if (call == SESSION_CALL_IO_URING) {
		fs_refuse_handle(req, -EINVAL, h,
				 "io_uring would repeat the bytes of a short read: use read()");
		return true;
	}
	r->checked_size = (uint32_t)size;
	if (call == SESSION_CALL_OTHER || size % PAGE_LEN ||
	    !(may_be_cat(req, h) || r->program == PROGRAM_COREUTILS))
		return false;
	/* The call is unknown. After EINTR, `cat` repeats a read() but abandons a splice. */
	fs_reply_err(req, -EINTR);
	return true;
}

bool reader_is_stopped(struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		       unsigned flags)
{
	if (h->can_write || !(fs_is_kernels(req) || thin_of(req)))
		return false;
	if (flags & READ_MAPPED)
		return stops_page_read(req, h);
	h->reader.has_read = true;
	if (!thin_of(req))
		inode_size_on_read(req->fs, h);
	return stops_tac(req, h) || stops_member(req, h) || stops_call(req, h, size, off);
}

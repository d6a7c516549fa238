/*
 * A socket client's open file: open, read, write, poll and close. Also lists directories.
 */
#include "fusefs/socket/service_impl.h"

#include "fusefs/groups/member_state.h"
#include "fusefs/keys/key_list.h"
#include "fusefs/keys/key_prefix.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/write/held_line.h"
#include "fusefs/write/last_line.h"
#include "fusefs/write/rdwr.h"
#include "lib/protocol/stream.h"

#include <fcntl.h>
#include <poll.h>

/* The flags of open() that reach the file system. */
#define OPEN_FLAGS (O_ACCMODE | O_APPEND | O_NONBLOCK | O_TRUNC | O_SYNC | O_DSYNC)
/* The size of one operation of FILES_GET and FILES_LIST. */
#define CHUNK_LEN (128U * KIB)
/* The most that a client without FILES_PAGED gets of a directory of keys. */
#define UNPAGED_KEYS_MAX (8U * MIB)

/* Each client owns its locks. A read without an owner would be taken for a page fault. */
static uint64_t lock_owner(const struct client *c)
{
	return client_is_extended(c) ? c->thin->q.caller.lock_owner : (uint32_t)c->caller.tid;
}

/* The flags of a read or a write. */
static uint32_t transfer_flags(const struct client *c)
{
	if (!client_is_extended(c))
		return c->flags;
	return (c->flags & O_ACCMODE) | (c->thin->q.file_flags & (O_APPEND | O_NONBLOCK | O_SYNC)) |
	       (c->q.op == FILES_READ && c->thin->q.hints & THIN_ONE_RECORD ? READ_ONE_RECORD : 0);
}

/* ---- Closing ---- */

static void on_released(struct client *c)
{
	c->is_open = false;
	c->fh = 0;
	client_finish(c, 0);
}

static bool may_return(const struct client *c)
{
	const struct handle *h = client_handle(c);

	if (h && h->roaming.key)
		return roaming_file_is_held(c);
	return c->is_draining && c->q.op != FILES_CLOSE && !client_is_extended(c);
}

static void release(struct client *c)
{
	const struct fs_args in = { FS_RELEASE, .fh = c->fh,
				    .flags = may_return(c) ? FS_RELEASE_RESTART : 0 };

	client_ask(c, in, on_released);
}

static void on_flushed(struct client *c)
{
	client_take(c);
	release(c);
}

/* Closes the file and finishes the request. */
static void open_file_close(struct client *c)
{
	const struct fs_args in = { FS_FLUSH, .fh = c->fh, .owner = lock_owner(c) };

	if (c->fh && client_is_extended(c))
		release(c);
	else if (c->fh)
		client_ask(c, in, on_flushed);
	else
		on_released(c);
}

static void on_last_sync(struct client *c)
{
	if (!c->err && c->stream)
		stream_signal(c->stream, SOCKET_SYNCED);
	open_file_close(c);
}

void open_file_abandon(struct client *c)
{
	struct handle *h = client_handle(c);

	if (h) {
		/* After a reload, a thin mount writes the line again, or reports that it cannot. */
		const char *cause = c->is_draining && thin_state_can_continue(c, h)
					    ? NULL
					    : "the client's connection has ended";

		held_line_discard(c->fs, h, cause);
		last_line_discard(c->fs, h, cause);
		if (is_key_writer(h))
			key_writer_discard(c->fs, h, cause);
	}
	if (h && c->delays_goodbye && c->thin->file.is_unsynced)
		client_ask(c, (struct fs_args){ FS_FSYNC, .fh = c->fh }, on_last_sync);
	else
		open_file_close(c);
}

/* ---- Reading and writing ---- */

static bool uses_position(const struct client *c)
{
	return c->q.pos == FILES_POS_CURRENT || files_op_has_path(c->q.op);
}

static uint64_t position(const struct client *c)
{
	return uses_position(c) ? c->pos : c->q.pos;
}

static void move_to(struct client *c, uint64_t pos)
{
	if (uses_position(c) && c->is_seekable)
		c->pos = pos;
}

static int check_transfer(const struct client *c, uint32_t wrong_access)
{
	if (c->flags & O_PATH || (c->flags & O_ACCMODE) == wrong_access)
		return -EBADF;
	if (!c->fh)
		return -EISDIR;
	return uses_position(c) || c->is_seekable || client_is_extended(c) ? 0 : -ESPIPE;
}

static void ask_read(struct client *c, size_t size, client_step *next)
{
	const struct fs_args in = { FS_READ,
				    .fh = c->fh,
				    .pos = position(c),
				    .size = (uint32_t)size,
				    .owner = lock_owner(c),
				    .flags = transfer_flags(c) };

	client_ask(c, in, next);
}

/* Returns false after an error, and at the end of the file. */
static bool take_data(struct client *c)
{
	if (!client_take(c) || !c->value)
		return false;
	move_to(c, position(c) + c->value);
	return !buf_err(&c->data);
}

static void on_read(struct client *c)
{
	take_data(c);
	client_finish(c, 0);
}

static void on_got(struct client *c)
{
	if (!take_data(c)) {
		open_file_close(c);
	} else if (c->data.len < FILES_DATA_MAX) {
		ask_read(c, MIN(FILES_DATA_MAX - c->data.len, (size_t)CHUNK_LEN), on_got);
	} else {
		c->a.value = 1;
		client_finish(c, 0);
	}
}

static uint64_t write_position(const struct client *c)
{
	return c->flags & O_APPEND && !client_is_extended(c) ? (uint64_t)c->node.attr.st_size
							     : position(c);
}

static void on_queried(struct client *c)
{
	bool has_data = c->err != -EAGAIN && take_data(c);

	if (has_data ? c->data.data[c->data.len - 1] == '\n' : c->a.err || buf_err(&c->data)) {
		on_flushed(c); /* `receive` has nothing to flush */
		return;
	}
	c->a.mode = FILES_STILL_OPEN;
	client_finish(c, 0);
}

static void on_acknowledged(struct client *c)
{
	/* The write has succeeded, so its response must not get the error of this read. */
	if (!c->err && take_data(c))
		c->a.mode = FILES_HAS_READ;
	else
		buf_fini(&c->data);
	client_finish(c, 0);
}

/* Only a separate read can report that acknowledgments were discarded. */
static bool reads_acknowledgments(const struct client *c)
{
	const struct handle *h = client_handle(c);

	return c->q.op == FILES_WRITE && c->q.size && !c->a.err && uses_position(c) && h &&
	       h->ops->produces && h->rdwr && !h->rdwr->is_lost;
}

static void end_write(struct client *c)
{
	if (files_is_query(&c->q) && !c->a.err)
		ask_read(c, c->q.size, on_queried);
	else if (c->q.op == FILES_PUT)
		open_file_close(c);
	else if (reads_acknowledgments(c))
		ask_read(c, c->q.size, on_acknowledged);
	else
		client_finish(c, 0);
}

static void on_written(struct client *c)
{
	if (client_take(c)) {
		uint64_t end = write_position(c) + c->value;

		c->a.value = c->value;
		c->node.attr.st_size = MAX(c->node.attr.st_size, (off_t)end);
		move_to(c, end);
	}
	end_write(c);
}

static void write_data(struct client *c)
{
	const struct fs_args in = { FS_WRITE,
				    .fh = c->fh,
				    .pos = write_position(c),
				    .data = c->q.data,
				    .owner = lock_owner(c),
				    .flags = transfer_flags(c) };

	if (in.data.len)
		client_ask(c, in, on_written);
	else
		end_write(c);
}

/* ---- Waiting ---- */

/* Unless this finishes the request, the client stays busy without a pending operation. */
static void on_polled(struct client *c)
{
	if (!client_take(c) || c->value & ~(uint64_t)POLLOUT)
		client_finish(c, 0);
}

void open_file_wait(struct client *c)
{
	const struct fs_args in = { FS_POLL, .fh = c->fh, .poll_key = (uint32_t)c->caller.tid,
				    .flags = FS_POLL_NOTIFY };

	/* A thin mount polls by itself, and waits only for the notification. */
	c->a.value = client_is_extended(c) && c->is_notified;
	c->is_notified = false;
	if (c->queued.len || !c->fh || c->is_gone || c->a.value)
		client_finish(c, 0);
	else if (!client_is_extended(c))
		client_ask(c, in, on_polled);
}

/* ---- Requests ---- */

static void put_state(struct client *c)
{
	const struct handle *h = slots_find(&c->fs->files, c->fh);

	if (h && h->is_socket_member)
		h->ops->hand_over(c->fs, h, &(struct handover){ .member = &c->data });
	else if (h && h->mode == READ_PREFIX)
		key_prefix_put_position(h, &c->data);
	if (c->data.len > FILES_DATA_MAX)
		buf_reset(&c->data);
}

void open_file_begin(struct client *c)
{
	enum files_op op = c->q.op;
	int r = 0;

	if (op == FILES_READ || op == FILES_WRITE)
		r = check_transfer(c, op == FILES_READ ? O_WRONLY : O_RDONLY);
	else if (op == FILES_FSYNC && c->flags & O_PATH)
		r = -EBADF;
	if (!r && op == FILES_READ && !c->q.size && c->q.flags & FILES_GET_STATE)
		put_state(c);
	if (r || (op == FILES_READ && !c->q.size) || (op == FILES_FSYNC && !c->fh))
		client_finish(c, r);
	else if (op == FILES_READ)
		ask_read(c, c->q.size, on_read);
	else if (op == FILES_WRITE)
		write_data(c);
	else if (op == FILES_FSYNC)
		client_ask(c, (struct fs_args){ FS_FSYNC, .fh = c->fh }, client_on_done);
	else if (op == FILES_FSTAT)
		client_ask(c, (struct fs_args){ .op = FS_GETATTR }, path_finish_stat);
	else if (op == FILES_WAIT)
		open_file_wait(c);
	else
		open_file_close(c);
}

static void on_opened(struct client *c)
{
	if (path_retry(c))
		return;
	if (!client_take(c)) {
		client_finish(c, 0);
		return;
	}
	c->is_open = true;
	c->fh = c->value;
	c->is_seekable = !(c->open_flags & FS_OPEN_STREAM);
	c->flags &= ~(uint32_t)(O_TRUNC | O_EXCL);
	c->is_notified = false;
	roaming_file_on_open(c);
	if (c->thin && thin_state_on_open(c))
		release(c);
	else if (c->q.op == FILES_GET)
		ask_read(c, CHUNK_LEN, on_got);
	else if (c->q.op == FILES_PUT)
		write_data(c);
	else
		client_finish(c, 0);
}

static void ask_open(struct client *c)
{
	const struct member_opening o = { .is_socket = true,
					  .state = (const uint8_t *)c->q.data.text,
					  .state_len = c->q.data.len };
	struct fs_args in = { FS_OPEN, .flags = c->flags };
	struct where w;

	buf_reset(&c->opening);
	if (c->q.op == FILES_OPEN && c->q.size == FILES_RESUMABLE && !strcmp(c->name, "join"))
		member_put_opening(&c->opening, &o);
	if (c->q.op == FILES_OPEN && c->q.size == FILES_AT_KEY &&
	    node_find(c->fs, c->node.id, &w) && w.key && w.key->is_prefix)
		buf_put(&c->opening, c->q.data.text, c->q.data.len);
	roaming_file_prepare(c);
	in.data = (struct word){ (const char *)c->opening.data, c->opening.len };
	if (buf_err(&c->opening))
		client_finish(c, -ENOMEM);
	else
		client_ask(c, in, on_opened);
}

void open_file_open(struct client *c)
{
	if (c->thin && thin_state_check_open(c)) {
		client_finish(c, 0);
		return;
	}
	c->flags = c->q.flags & O_PATH ? O_PATH : c->q.flags & OPEN_FLAGS;
	if ((c->q.flags & (O_CREAT | O_PATH)) == O_CREAT)
		c->flags |= c->q.flags & O_EXCL;
	c->pos = c->fh = 0;
	if (!(c->flags & O_PATH) && !S_ISDIR(c->node.attr.st_mode)) {
		ask_open(c);
		return;
	}
	c->is_open = c->q.op == FILES_OPEN;
	client_finish(c, c->is_open ? 0 : -EISDIR);
}

/* ---- Directories ---- */

static void on_listed(struct client *c);

static void ask_entries(struct client *c)
{
	client_ask(c, (struct fs_args){ FS_READDIR, .fh = c->fh, .pos = c->pos, .size = CHUNK_LEN },
		   on_listed);
}

/* A thin client cannot open these files, which would make a recursive copy or search fail. */
static bool is_unlisted(const struct client *c, const struct dir_entry *e)
{
	return c->thin && (e->ino == NODE_SOCKET || e->ino == NODE_VERIFIERS);
}

void open_file_take_entries(struct client *c, struct word entries)
{
	struct dir_entry e;

	for (size_t pos = 0; pos + sizeof(e) <= entries.len; pos += dir_entry_len(e.name_len)) {
		struct word name = { entries.text + pos + sizeof(e), 0 };

		/* A forwarded listing is not aligned. */
		memcpy(&e, entries.text + pos, sizeof(e));
		name.len = MIN(e.name_len, entries.len - pos - sizeof(e));
		c->pos = e.next;
		if (word_is(name, ".") || word_is(name, "..") || is_unlisted(c, &e))
			continue;
		if (client_is_extended(c)) {
			buf_put_le64(&c->data, e.ino);
			buf_put_u8(&c->data, (uint8_t)e.type);
		}
		buf_put(&c->data, name.text, name.len);
		buf_put_u8(&c->data, 0);
	}
}

static void on_listed(struct client *c)
{
	const bool has_more = client_take(c) && c->value >= sizeof(struct dir_entry);
	const bool is_paged = c->q.mode == FILES_PAGED;

	c->a.value = has_more && c->fh & KEY_LIST_FH_BIT &&
		     c->data.len >= (is_paged ? CHUNK_LEN : UNPAGED_KEYS_MAX);
	if (c->a.value && !is_paged) {
		c->a.err = -EOVERFLOW;
		c->message = strdup("this client cannot list so many keys: upgrade it");
	}
	if (has_more && !c->a.value && !buf_err(&c->data))
		ask_entries(c);
	else
		client_ask(c, (struct fs_args){ FS_RELEASEDIR, .fh = c->fh }, on_released);
}

static void on_directory_opened(struct client *c)
{
	if (path_retry(c))
		return;
	if (!client_take(c)) {
		client_finish(c, 0);
		return;
	}
	c->fh = c->value;
	c->pos = 0;
	ask_entries(c);
}

void open_file_list(struct client *c)
{
	client_ask(c, (struct fs_args){ FS_OPENDIR, .data = c->q.data }, on_directory_opened);
}

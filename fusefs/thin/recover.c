/*
 * Continues an open file on a new connection. Each response says how (enum thin_recovery), so this
 * file only keeps what the broker cannot: the bytes that it had merely buffered, a member's options
 * and the kernel's positions. A file is reopened when a call or a poller needs it. A roaming file
 * (lib/protocol/roaming.h) is reopened at once, because its member is held only for a while.
 */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/session.h"

#include <poll.h>

#define REFRESH_MS 20000
/* The kernel splits a writev() after this many buffers, which can have one byte each. */
#define PIECE_LEN_MIN 256U
#define DOUBTFUL_LEN 64U
#define DELETED_TEXT "the topic or group of this open file was deleted"
#define UNCONFIRMED_TEXT                                                                           \
	"the connection to the broker was lost, so it is unknown whether the earlier writes are "  \
	"on disk"

/* ---- Following the responses ---- */

static bool has_command(const struct buf *b, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (b->data[i] > ' ')
			return true;
	return false;
}

/* Keeps the last held_len bytes of all accepted writes. */
static void track_input(struct tm_file *f, struct word data, const struct thin_response *a)
{
	const int err = a->base.err;
	size_t used_len;

	if (a->recovery != THIN_REJOIN && data.len >= a->held_len) {
		buf_fini(&f->held);
		if (a->held_len)
			buf_put(&f->held, data.text + data.len - a->held_len, a->held_len);
	} else {
		buf_put(&f->held, data.text, data.len);
	}
	if (buf_err(&f->held) || f->held.len < a->held_len) {
		f->recovery = THIN_LOST;
		return;
	}
	used_len = f->held.len - a->held_len;
	/* A read also applies a held line, even if it then finds no data. */
	if (a->recovery == THIN_REJOIN && (!err || err == -EAGAIN || err == -EINTR) &&
	    has_command(&f->held, used_len)) {
		buf_reset(&f->options);
		buf_put(&f->options, f->held.data, used_len);
		buf_put(&f->options, "\n", f->held.data[used_len - 1] != '\n');
	}
	if (used_len)
		buf_consume(&f->held, used_len);
}

static void on_written(struct tm_file *f, const struct tm_call *c, uint64_t len)
{
	const uint64_t end = c->q.base.pos + len;

	f->write_end = f->recovery == THIN_RESEND ? MAX(f->write_end, end) : end;
	if (f->doubtful_thread == c->q.caller.thread)
		buf_fini(&f->doubtful);
	f->writer = c->q;
	f->writer.base.path = f->writer.base.data = (struct word){ 0 };
	f->may_be_split = len >= PIECE_LEN_MIN;
	f->is_unsynced |= f->traits & THIN_APPENDS && !(c->q.file_flags & O_DSYNC);
	f->was_written = true;
	if (f->recovery == THIN_REFRESH)
		f->is_stale = f->is_cut = false;
}

static void on_read(struct tm_file *f, const struct tm_call *c, size_t len)
{
	f->read_end = c->pos + len;
	f->reader = c->q.base.process;
	/* A short read ends a text, but not TOPIC@peek. */
	f->is_at_end = !len || (len < c->q.base.size && !strchr(f->path, '@'));
	f->is_stale = f->was_written = f->skips_refresh = false;
}

/* A broker that has lost power can have less of a producer than it had accepted. */
static int check_size(const struct tm_file *f, const struct tm_call *c)
{
	if (f->recovery != THIN_RESEND || !f->was_lost || f->frontier >= f->write_end)
		return 0;
	tm_note(c->m, c->req, f->path, -EIO,
		"a failover has lost data: write it again from the file's current size");
	return -EIO;
}

static int on_synced(struct tm_file *f, const struct tm_call *c)
{
	const int err = check_size(f, c);

	f->is_unsynced = false;
	if (!err)
		tm_unsynced_on_sync(f);
	return err;
}

/* A new process can get the lock owner of one that has ended, so a failure is remembered only while
 * the process has another descriptor. */
static void end_flush(struct tm_file *f, const struct tm_call *c, int err)
{
	if (!err || !c->req ||
	    session_close_kind(fuse_req_ctx(c->req)->pid, tm_file_ino(f)) !=
		    SESSION_CLOSE_DUPLICATE)
		tm_unsynced_remove(f, c->q.caller.lock_owner);
}

/* The broker has synced a producer, but has not waited for an appender's earlier records. */
static int confirm_flush(const struct tm_file *f, const struct tm_call *c)
{
	if (!tm_unsynced_is_unconfirmed(f, c->q.caller.lock_owner))
		return 0;
	if (f->recovery == THIN_RESEND)
		return check_size(f, c);
	tm_note(c->m, c->req, f->path, -EHOSTUNREACH, UNCONFIRMED_TEXT);
	return -EHOSTUNREACH;
}

static int on_flushed(struct tm_file *f, const struct tm_call *c, int err)
{
	err = err ?: confirm_flush(f, c);
	end_flush(f, c, err);
	return err;
}

/* Whether a successful write has stored records that a close must wait for. Call it before
 * track_input(). */
static bool leaves_unsynced(const struct tm_file *f, const struct tm_call *c,
			    const struct thin_response *a)
{
	return (a->traits & THIN_APPENDS || a->recovery == THIN_RESEND) &&
	       !(a->traits & THIN_SKIPS_CLOSE_SYNC) && !(c->q.file_flags & O_DSYNC) &&
	       a->held_len < f->held.len + a->base.value;
}

static int on_response(struct tm_call *c, const struct thin_response *a)
{
	struct tm_file *f = c->channel->file;
	const enum files_op op = c->q.base.op;
	const int err = a->base.err;
	const bool has_written = op == FILES_WRITE && !err;

	f->traits = a->traits;
	f->recovery = a->recovery;
	f->frontier = a->frontier;
	if (has_written && leaves_unsynced(f, c, a))
		tm_unsynced_add(f, c->q.caller.lock_owner);
	track_input(f, (struct word){ c->q.base.data.text, has_written ? a->base.value : 0 }, a);
	if (has_written)
		on_written(f, c, a->base.value);
	else if (op == FILES_WRITE && (err == -EHOSTUNREACH || err == -ETIMEDOUT || c->is_in_doubt))
		f->is_append_in_doubt = true;
	else if (op == FILES_READ && !err)
		on_read(f, c, a->base.data.len);
	else if (op == FILES_FSYNC && c->q.op == THIN_BASIC && !err)
		return on_synced(f, c);
	else if (c->q.op == THIN_FLUSH)
		return on_flushed(f, c, err);
	return err;
}

static bool needs_place(const struct tm_file *f, const struct tm_call *c)
{
	return c->q.base.op == FILES_WRITE && f->recovery == THIN_RESEND &&
	       c->q.file_flags & O_APPEND;
}

static void on_send(struct tm_call *c)
{
	struct tm_file *f = c->channel->file;

	/* Only with a position can the broker recognize a write that it gets twice. */
	if (needs_place(f, c)) {
		c->q.base.pos = f->write_end;
		c->q.file_flags &= ~(uint32_t)O_APPEND;
	}
	if (c->q.base.op != FILES_READ || !c->q.caller.lock_owner)
		return;
	if (f->needs_base)
		f->base = MIN(c->pos, f->read_end);
	f->needs_base = false;
	c->q.base.pos = c->pos - f->base;
}

static void on_refreshed(struct tm_call *c, const struct thin_response *a)
{
	c->channel->file->skips_refresh = a->base.err == -ESTALE || a->traits & THIN_IS_GONE;
}

/* A key's reader passes the records of other keys without any response. With an old state, the next
 * broker would take their deletion for a loss. Interrupting a read would restart its wait=. */
static bool needs_refresh(const struct tm_file *f)
{
	return f->node && !f->can_write && f->recovery == THIN_RESUME && !f->skips_refresh &&
	       strstr(f->path, "/keys/") &&
	       !(f->channel->sent && strstr(strrchr(f->path, '/'), "wait="));
}

int tm_recovery_step(struct thin_mount *m)
{
	struct tm_file *f;

	if (m->now_ms < m->refresh_ms)
		return (int)(m->refresh_ms - m->now_ms);
	m->refresh_ms = m->now_ms + REFRESH_MS;
	for (uint32_t i = 0; (f = slots_from(&m->files, &i)); i++) {
		const struct thin_request q = { .op = THIN_POLL,
						.base = { .op = FILES_FSTAT,
							  .process = f->opener.base.process } };

		if (needs_refresh(f))
			f->skips_refresh = tm_call_start(
				tm_call_new(m, NULL, f->path, &q, on_refreshed), f->channel);
	}
	return REFRESH_MS;
}

/* ---- Losing a connection ---- */

static void drop_torn_record(struct tm_file *f)
{
	f->is_cut |= f->traits & THIN_IS_TORN;
	f->traits &= ~(uint32_t)THIN_IS_TORN;
}

static void on_loss(struct tm_channel *ch)
{
	struct tm_file *f = ch->file;

	f->step = TM_STEP_OPEN;
	f->replayed_len = 0;
	if (ch->must_reopen)
		return;
	ch->must_reopen = f->was_lost = true;
	if (buf_err(&f->state) || buf_err(&f->options))
		f->recovery = THIN_LOST;
	f->owes_sync_error |= f->recovery == THIN_RESUME && f->is_unsynced;
	/* SOCKET_SYNCED may have arrived. */
	if (f->traits & THIN_APPENDS && !f->is_unsynced)
		tm_unsynced_on_sync(f);
	tm_unsynced_on_loss(f);
	f->needs_base = f->recovery == THIN_REJOIN && !(f->traits & THIN_IS_STREAM);
	f->is_stale = f->recovery == THIN_REFRESH && (f->read_end || f->was_written);
	f->is_cut |= f->is_stale && f->was_written;
	/* The next broker may have the rest of a roaming file's record. */
	if (!f->roaming.is_held)
		drop_torn_record(f);
	f->is_unsynced = false;
	tm_channel_set_resuming(ch, f->roaming.is_held && !tm_file_is_over(f));
}

/* Whether a close would store something. That can be an empty value. */
static bool has_unstored(const struct tm_file *f)
{
	return f->held.len || (f->traits & THIN_REPLACES && f->frontier);
}

/* The writes of a member end with it, or with its state. Any other change can apply the held bytes,
 * except that a flush never ends a record. */
static bool may_repeat(const struct tm_call *c)
{
	const struct tm_file *f = c->channel->file;

	if (f->recovery == THIN_RESEND || f->recovery == THIN_REJOIN ||
	    (c->q.op == THIN_FLUSH && f->traits & THIN_APPENDS) ||
	    (c->q.base.op == FILES_WRITE && f->traits & THIN_REPLACES))
		return true;
	return c->q.base.op != FILES_WRITE && !has_unstored(f) && f->recovery != THIN_LOST;
}

static bool ends_record(const struct tm_file *f, struct word data)
{
	const char *suffix = strrchr(f->path, '.');

	return !data.len || data.text[data.len - 1] == '\n' || (suffix && !strcmp(suffix, ".msg"));
}

/* The file must not continue if it could join the parts of different lines. */
static void on_failure(struct tm_call *c, int err)
{
	struct tm_channel *ch = c->channel;
	struct tm_file *f = ch->file;
	const bool is_write = c->q.base.op == FILES_WRITE;

	if (c->q.op == THIN_FLUSH)
		end_flush(f, c, err);
	if (f->recovery == THIN_RESEND) {
		f->is_append_in_doubt |= c->is_in_doubt;
		return;
	}
	/* No broker has learned that this process was killed, so the last close would apply its
	 * line. */
	if (c->q.op == THIN_FLUSH && has_unstored(f) &&
	    (c->req ? session_close_kind(fuse_req_ctx(c->req)->pid, 0) : c->q.caller.close) ==
		    SESSION_CLOSE_KILLED)
		f->is_broken = true;
	if (!c->is_in_doubt && (!is_write || err == -EINTR))
		return;
	f->is_broken |= f->held.len || f->traits & THIN_REPLACES || !ends_record(f, c->q.base.data);
	if (!c->is_in_doubt || !is_write || !f->may_be_split)
		return;
	f->doubtful_thread = c->q.caller.thread;
	buf_reset(&f->doubtful);
	buf_put(&f->doubtful, c->q.base.data.text, MIN(c->q.base.data.len, (size_t)DOUBTFUL_LEN));
	f->is_broken |= buf_err(&f->doubtful) != 0;
}

/* ---- Calls that need no broker ---- */

static bool refuse(struct thin_response *a, int err, const char *text)
{
	a->base.err = err;
	a->base.message = word_of(text);
	return true;
}

static bool answer_read(struct tm_file *f, const struct tm_call *c, struct thin_response *a)
{
	const bool is_cut = f->is_cut;

	if (!c->q.caller.lock_owner && f->recovery == THIN_REJOIN)
		return false;
	f->is_cut = false;
	if (f->is_stale && !is_cut && c->pos && f->is_at_end && c->pos >= f->read_end)
		return true;
	if (f->is_stale && (c->pos || is_cut))
		return refuse(a, -ESTALE,
			      "the connection to the broker was lost: read this file again from "
			      "the start");
	/* A reader that has seeked back, as bash does, has used only complete records. */
	if (is_cut && (f->traits & THIN_IS_STREAM || c->pos >= f->read_end))
		return refuse(a, -ESTALE,
			      "the connection to the broker was lost in the middle of a record; "
			      "the stream resumes at the committed offset");
	return c->pos < f->base &&
	       refuse(a, -ESPIPE, "the member has rejoined, so earlier data cannot be read again");
}

/* If a later piece of a split write fails, the kernel reports a short write instead of the error,
 * and the program writes that piece again. */
static bool repeats_doubtful(struct tm_file *f, struct word data)
{
	const size_t len = MIN(data.len, f->doubtful.len);

	if (!len || memcmp(data.text, f->doubtful.data, len) != 0)
		return false;
	buf_fini(&f->doubtful);
	return true;
}

static bool answer_flush(const struct tm_file *f, const struct tm_call *c, struct thin_response *a)
{
	if (!f->channel->must_reopen || has_unstored(f))
		return false;
	if (f->traits & THIN_FAILS_CLOSE)
		return refuse(a, -EBADMSG, "an earlier line of this open file was rejected");
	if (!tm_unsynced_is_unconfirmed(f, c->q.caller.lock_owner))
		return true;
	/* The next broker can confirm the records of a producer. */
	return f->recovery != THIN_RESEND && refuse(a, -EHOSTUNREACH, UNCONFIRMED_TEXT);
}

static bool answer(struct tm_call *c, struct thin_response *a)
{
	const struct tm_channel *ch = c->channel;
	const enum files_op op = c->q.base.op;
	struct tm_file *f = ch->file;

	if (tm_file_is_over(f)) {
		a->base.value = POLLIN | (f->can_write ? POLLOUT : 0);
		if (c->q.op == THIN_POLL || (op == FILES_READ && f->traits & THIN_HAS_ENDED))
			return true;
		if (f->traits & THIN_IS_GONE)
			return (c->q.op == THIN_FLUSH && !has_unstored(f)) ||
			       refuse(a, -ESTALE, DELETED_TEXT);
		return refuse(a, -ECONNABORTED,
			      "the connection to the broker was lost, and this open file cannot "
			      "continue: reopen it");
	}
	if (c->q.op == THIN_FLUSH)
		return answer_flush(f, c, a);
	/* Only a close on the broker releases a member that is being held. */
	if (op == FILES_CLOSE && tm_channel_is_resuming(ch))
		return false;
	if (op == FILES_CLOSE)
		return ch->must_reopen && !has_unstored(f);
	if (op == FILES_FSYNC && c->q.op == THIN_BASIC && f->owes_sync_error) {
		f->owes_sync_error = false;
		return refuse(a, -EHOSTUNREACH, UNCONFIRMED_TEXT);
	}
	if (op == FILES_WRITE && repeats_doubtful(f, c->q.base.data))
		return refuse(a, -EHOSTUNREACH,
			      "an earlier write of these bytes had no response, and may have been "
			      "stored");
	if (needs_place(f, c) && f->is_append_in_doubt)
		return refuse(a, -ESTALE,
			      "the outcome of the last write is unknown: reopen the file to "
			      "append after the stored data");
	return op == FILES_READ && answer_read(f, c, a);
}

/* ---- Reopening ---- */

/* A broker that has been sent the file's position continues there. */
static void on_reopened(struct tm_file *f, const struct tm_call *c, const struct thin_response *a)
{
	if (c->q.base.data.len && a->base.mode & FILES_ROAMS)
		f->needs_base = false;
	if (!(a->base.mode & FILES_HAS_CONTINUED))
		drop_torn_record(f);
}

static void on_step(struct tm_call *c, const struct thin_response *a)
{
	struct tm_channel *ch = c->channel;
	struct tm_file *f = ch->file;
	const int err = a->base.err;

	if (f->step == TM_STEP_OPEN &&
	    (err == -ENOENT || (!err && f->recovery == THIN_REJOIN && a->ino != f->ino))) {
		f->traits |= THIN_IS_GONE;
		tm_channel_reject(ch, -ESTALE, word_of(DELETED_TEXT));
		return;
	}
	/* The previous broker may not have noticed yet that this file's connection has ended. */
	if (err) {
		tm_channel_reject(ch, err == -EBUSY ? -EAGAIN : err, a->base.message);
		return;
	}
	if (f->step == TM_STEP_HELD)
		f->replayed_len += a->base.value;
	if (f->step == TM_STEP_OPEN)
		on_reopened(f, c, a);
	/* The state of a roaming `join` has its options. */
	f->step = f->step == TM_STEP_OPEN && f->options.len && !f->roaming.state.len
			  ? TM_STEP_OPTIONS
			  : TM_STEP_HELD;
	ch->must_reopen = f->step != TM_STEP_HELD || f->replayed_len < f->held.len;
	if (!ch->must_reopen)
		tm_channel_set_resuming(ch, false);
}

static struct tm_call *reopen(struct tm_channel *ch)
{
	struct tm_file *f = ch->file;
	const size_t left = f->held.len - f->replayed_len;
	const struct roaming_progress progress = { f->read_end - MIN(f->base, f->read_end),
						   f->reader, f->traits & THIN_IS_TORN };
	struct thin_request q = f->step == TM_STEP_OPEN ? f->opener : f->writer;
	struct buf data = { 0 };
	struct tm_call *c;

	if (f->step == TM_STEP_OPTIONS) {
		q.base.data = tm_bytes(&f->options);
	} else if (f->step == TM_STEP_HELD) {
		q.hints = THIN_WAS_HELD;
		q.base.pos = f->write_end - MIN(f->write_end, (uint64_t)left);
		q.base.data = (struct word){ (const char *)f->held.data + f->replayed_len,
					     MIN(left, (size_t)ATOMIC_WRITE_MAX) };
	} else if (f->recovery == THIN_RESUME || f->recovery == THIN_RESEND) {
		q.op = THIN_REOPEN;
		q.base.pos = f->recovery == THIN_RESEND ? f->write_end : f->frontier;
		q.extra = tm_bytes(&f->state);
	} else if (f->roaming.id.key) {
		roaming_put_open(&f->roaming, &progress, &q.base, &data);
	}
	c = buf_err(&data) ? NULL : tm_call_new(ch->m, NULL, f->path, &q, on_step);
	buf_fini(&data);
	return c;
}

const struct tm_file_hooks tm_recovery_hooks = { .answer = answer,
						 .reopen = reopen,
						 .on_send = on_send,
						 .on_response = on_response,
						 .may_repeat = may_repeat,
						 .on_failure = on_failure,
						 .on_loss = on_loss };

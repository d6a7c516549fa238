/*
 * Sends calls, and decides what becomes of them after a signal or a lost connection.
 *
 * A channel has one call in flight. Channels are not ordered, and the kernel does not wait for a
 * RELEASE. A close that can have an effect is therefore a *barrier*: later calls on all channels
 * wait for its response. Similarly, a call about a group waits until that group's roaming files
 * have been reopened, because its process may be acting as their member.
 *
 * Only tm_channels_advance() frees a channel, and only the loop calls it.
 */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/session.h"
#include "fusefs/session_describe.h"
#include "lib/base/log.h"

#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Few programs expect EINTR from stat(), or EAGAIN from a file that has data. A call gets these
 * errors from the mount only if it has been delayed for this long. */
#define PATIENCE_MS 1000
/* An interrupted call gives up on a gateway that has been silent for this long. */
#define SILENCE_MS 3000
#define RETRY_MS 100
#define IDLE_MAX 4U
#define NOTES_MAX 256U
#define RECEIVE_LEN 4096U
#define UNKNOWN_TEXT "the connection to the broker was lost, so the outcome of this call is unknown"

static void schedule(struct tm_channel *ch, struct list *when)
{
	list_move(when, &ch->due_link);
}

static void set_due(struct tm_channel *ch)
{
	schedule(ch, &ch->m->due);
}

static void check_later(struct tm_channel *ch)
{
	if (list_is_empty(&ch->due_link))
		schedule(ch, &ch->m->later);
}

static struct tm_call *first_call(const struct tm_channel *ch)
{
	return list_is_empty(&ch->calls) ? NULL : LIST_ENTRY(ch->calls.next, struct tm_call, link);
}

static struct tm_channel *take_channel(struct thin_mount *m)
{
	struct tm_channel *ch;

	if (m->idle_cnt) {
		ch = LIST_ENTRY(m->idle.prev, struct tm_channel, link);
		list_remove(&ch->link);
		ch->is_idle = false;
		m->idle_cnt--;
	} else {
		ch = malloc(sizeof(*ch));
		if (!ch)
			return NULL;
		*ch = (struct tm_channel){ .m = m, .fd = -1 };
		list_init(&ch->calls);
		list_init(&ch->due_link);
		list_init(&ch->resume_link);
	}
	list_put(&m->channels, &ch->link);
	return ch;
}

static void wake_poller(struct tm_channel *ch)
{
	ch->owes_wakeup = false;
	if (!ch->poll)
		return;
	fuse_lowlevel_notify_poll(ch->poll);
	fuse_pollhandle_destroy(ch->poll);
	ch->poll = NULL;
}

/* ---- Calls ---- */

struct tm_call *tm_call_new(struct thin_mount *m, fuse_req_t req, const char *path,
			    const struct thin_request *q, tm_done *done)
{
	const size_t len = strlen(path);
	struct tm_call *c = malloc(sizeof(*c) + len + 1 + q->base.data.len + q->extra.len);
	struct word *bytes;

	PRE(!q->base.data.len || !q->extra.len);
	if (!c) {
		if (req)
			fuse_reply_err(req, ENOMEM);
		return NULL;
	}
	*c = (struct tm_call){ .m = m,
			       .req = req,
			       .done = done,
			       .serial = ++m->serial,
			       .pos = q->base.pos,
			       .since_ms = m->now_ms,
			       .is_described = !req,
			       .q = *q };
	list_init(&c->link);
	list_init(&c->barrier_link);
	memcpy(c->path, path, len + 1);
	c->q.base.path = (struct word){ c->path, files_op_has_path(q->base.op) ? len : 0 };
	bytes = q->extra.len ? &c->q.extra : &c->q.base.data;
	if (bytes->len)
		bytes->text = memcpy(c->path + len + 1, bytes->text, bytes->len);
	return c;
}

static void unlink_call(struct tm_call *c)
{
	if (c->m->barriers.next == &c->barrier_link)
		list_put_all(&c->m->due, &c->m->later);
	list_remove(&c->barrier_link);
	list_remove(&c->link);
	if (c->req)
		fuse_req_interrupt_func(c->req, NULL, NULL);
}

static void finish(struct tm_call *c, const struct thin_response *a)
{
	unlink_call(c);
	c->done(c, a);
	free(c);
}

/* This can run inside fuse_req_interrupt_func(), so it must not reply. */
static void on_interrupt(fuse_req_t req, void *data)
{
	struct tm_call *c = data;

	c->is_interrupted = true;
	c->interrupted_ms = c->m->now_ms;
	set_due(c->channel);
}

static bool is_barrier(const struct tm_call *c)
{
	const struct tm_file *f = c->channel->file;

	if (c->q.base.op != FILES_CLOSE && !(c->is_orphan && c->q.op == THIN_FLUSH))
		return c->q.op == THIN_NOTE ||
		       (c->q.base.op == FILES_ACCESS && c->q.base.flags & FILES_LAST_REQUEST);
	/* Closing a file of records only stores an incomplete last line. */
	return !f || !(f->traits & THIN_APPENDS) || f->held.len || f->recovery != THIN_RESUME;
}

struct tm_channel *tm_call_start(struct tm_call *c, struct tm_channel *ch)
{
	if (!c)
		return NULL;
	c->channel = ch ?: take_channel(c->m);
	if (!c->channel) {
		finish(c, &(struct thin_response){ .base.err = -ENOMEM });
		return NULL;
	}
	list_put(&c->channel->calls, &c->link);
	if (is_barrier(c))
		list_put(&c->m->barriers, &c->barrier_link);
	if (c->req)
		fuse_req_interrupt_func(c->req, on_interrupt, c);
	set_due(c->channel);
	return c->channel;
}

void tm_reply_status(struct tm_call *c, const struct thin_response *a)
{
	const struct tm_file *f = c->channel ? c->channel->file : NULL;
	const bool is_deleted = a->base.err == -ESTALE && f && f->traits & THIN_IS_GONE;

	fuse_reply_err(c->req, is_deleted ? ENODEV : -a->base.err);
}

static void on_noted(struct tm_call *c, const struct thin_response *a)
{
	if (!--c->m->note_cnt)
		c->m->notes = NULL;
}

void tm_note(struct thin_mount *m, fuse_req_t req, const char *path, int err, const char *text)
{
	struct thin_request q = { .op = THIN_NOTE,
				  .base = { .op = FILES_ACCESS, .mode = (uint32_t)-err },
				  .extra = word_of(text) };
	struct tm_call *c;

	if (m->note_cnt == NOTES_MAX ||
	    (req && session_describe(fuse_req_ctx(req)->pid, path, 0, 0, &q)))
		return;
	c = tm_call_new(m, NULL, path, &q, on_noted);
	if (!c)
		return;
	m->note_cnt++;
	m->notes = tm_call_start(c, m->notes);
}

void tm_refuse(fuse_req_t req, const char *path, int err, const char *text)
{
	tm_note(tm_of(req), req, path, err, text);
	fuse_reply_err(req, -err);
}

/* Ends a call that has no response. text is NULL for an error that is routine. */
static void fail(struct tm_call *c, int err, const char *text)
{
	if (c->is_in_doubt) {
		err = -EHOSTUNREACH;
		text = UNKNOWN_TEXT;
	}
	if (text && c->req) {
		LOG_AT(LOG_WARN, *c->path ? c->path : "mount", err, "%s", text);
		tm_note(c->m, c->req, c->path, err, text);
	}
	if (c->channel->file)
		c->m->hooks->on_failure(c, err);
	finish(c, &(struct thin_response){ .base = { .err = err, .message = word_of(text) } });
}

static bool is_blocking_read(const struct tm_call *c)
{
	return c->q.base.op == FILES_READ && !(c->q.file_flags & O_NONBLOCK);
}

/* ---- Connections ---- */

void tm_channel_set_resuming(struct tm_channel *ch, bool is_resuming)
{
	if (!is_resuming && tm_channel_is_resuming(ch))
		list_put_all(&ch->m->due, &ch->m->later);
	list_set(&ch->m->resuming, &ch->resume_link, is_resuming);
}

void tm_channel_disconnect(struct tm_channel *ch)
{
	/* A child process may still have the descriptor, which would keep it in the epoll set. */
	if (ch->fd >= 0) {
		epoll_ctl(ch->m->epoll_fd, EPOLL_CTL_DEL, ch->fd, NULL);
		close(ch->fd);
	}
	ch->fd = -1;
	ch->sent = NULL;
	ch->is_welcomed = ch->is_waiting = ch->is_interrupting = ch->polls_output = false;
	ch->retry_ms = ch->dial_ms ? ch->m->now_ms + RETRY_MS : 0;
	ch->out_pos = 0;
	buf_fini(&ch->out);
	/* The response that is being handled may point into this buffer. */
	buf_reset(&ch->in);
	if (ch->file)
		ch->m->hooks->on_loss(ch);
	set_due(ch);
}

/* is_orderly is set if the broker has not started the call in flight. */
static void lose(struct tm_channel *ch, bool is_orderly)
{
	struct tm_call *c = ch->sent;

	ch->m->loss_cnt++;
	tm_channel_disconnect(ch);
	wake_poller(ch);
	if (c && c->is_recovery) {
		unlink_call(c);
		free(c);
	} else if (c && !is_orderly && files_is_change(&c->q.base)) {
		const bool repeats = ch->file && ch->m->hooks->may_repeat(c);

		c->is_in_doubt = !repeats || c->q.base.op == FILES_WRITE;
		if (!repeats)
			fail(c, -EHOSTUNREACH, NULL);
	}
}

static bool may_pass(int err)
{
	return err == -EHOSTUNREACH || err == -ENOTCONN || err == -EAGAIN || err == -ETIMEDOUT ||
	       err == -ECONNREFUSED;
}

void tm_channel_reject(struct tm_channel *ch, int err, struct word message)
{
	struct list calls;
	char text[640];

	if (!message.len)
		message = word_of(strerror(-err));
	snprintf(text, sizeof(text), "%.*s", (int)message.len, message.text);
	if (may_pass(err) && !ch->is_welcomed && ch->m->session)
		tm_outage_begin(ch->m, err, text);
	/* One file that a running broker keeps rejecting must not hold up the whole mount. */
	if (ch->is_welcomed && first_call(ch) && ch->m->now_ms - ch->dial_ms >= TM_OUTAGE_MS)
		list_remove(&LIST_ENTRY(ch->calls.prev, struct tm_call, link)->barrier_link);
	tm_channel_disconnect(ch);
	if (may_pass(err) && ch->m->session)
		return;
	ch->dial_ms = 0;
	tm_channel_set_resuming(ch, false);
	wake_poller(ch);
	list_init(&calls);
	list_put_all(&calls, &ch->calls);
	LIST_FOREACH_SAFE(pos, tmp, &calls)
		fail(LIST_ENTRY(pos, struct tm_call, link), err, text);
}

static void dial(struct tm_channel *ch)
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = ch };
	struct thin_mount *m = ch->m;
	int r = m->host.open(m->host.ctx);

	/* An outage may have ended while the file was not in use. */
	if (!ch->dial_ms || (!m->is_down && m->now_ms - ch->retry_ms > PATIENCE_MS))
		ch->dial_ms = m->now_ms;
	if (r >= 0) {
		ch->fd = r;
		r = epoll_ctl(m->epoll_fd, EPOLL_CTL_ADD, ch->fd, &event) ? -errno : 0;
	}
	if (r)
		tm_channel_reject(ch, r == -EMFILE ? -ENFILE : r,
				  word_of("the mount cannot open another channel"));
}

/* After an error, the input still has to be read, because it may end with SOCKET_GOODBYE. */
static void transmit(struct tm_channel *ch)
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = ch };
	const ssize_t n = send(ch->fd, ch->out.data + ch->out_pos, ch->out.len - ch->out_pos,
			       MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n >= 0) {
		ch->out_pos += (size_t)n;
	} else if (errno != EAGAIN) {
		shutdown(ch->fd, SHUT_RDWR);
		ch->out_pos = ch->out.len;
	}
	if (ch->out_pos == ch->out.len) {
		buf_fini(&ch->out);
		ch->out_pos = 0;
	}
	if (ch->polls_output == (ch->out.len > 0))
		return;
	ch->polls_output = ch->out.len;
	event.events |= ch->polls_output ? EPOLLOUT : 0;
	epoll_ctl(ch->m->epoll_fd, EPOLL_CTL_MOD, ch->fd, &event);
}

static void send_request(struct tm_channel *ch, const struct thin_request *q)
{
	thin_put_request(&ch->out, q);
	if (buf_err(&ch->out))
		lose(ch, false);
	else
		transmit(ch);
}

/* ---- Responses ---- */

static void on_welcome(struct tm_channel *ch, const uint8_t *data, size_t len)
{
	struct word message = { 0 };
	const int err = socket_get_welcome(data, len, &message);

	if (err) {
		tm_channel_reject(ch, err < -EHWPOISON ? -EPROTO : err, message);
		return;
	}
	if (ch->m->is_down)
		LOG_AT(LOG_INFO, "mount", 0, "connected to a broker again");
	ch->m->is_down = false;
	ch->is_welcomed = true;
}

static void postpone_reads(struct tm_channel *ch)
{
	struct list reads;

	list_init(&reads);
	LIST_FOREACH_SAFE(pos, tmp, &ch->calls)
		if (is_blocking_read(LIST_ENTRY(pos, struct tm_call, link)))
			list_move(&reads, pos);
	list_put_all(&ch->calls, &reads);
}

static void on_response(struct tm_channel *ch, struct thin_response *a)
{
	struct tm_call *c = ch->is_waiting ? NULL : ch->sent;

	/* A broker that stops answers ENOTCONN, also to a change that it has forwarded. */
	if (c && a->base.err &&
	    (c->is_in_doubt || (a->base.err == -ENOTCONN && files_is_change(&c->q.base))))
		a->base.err = -EHOSTUNREACH;
	if (ch->file && a->state.len) {
		buf_reset(&ch->file->state);
		buf_put(&ch->file->state, a->state.text, a->state.len);
		ch->file->frontier = a->frontier;
	}
	if (ch->file)
		roaming_on_response(&ch->file->roaming, c ? c->q.base.op : FILES_WAIT, &a->base);
	if (ch->is_waiting) {
		ch->is_waiting = false;
		if (a->base.value || a->base.err)
			wake_poller(ch);
		return;
	}
	if (!c) {
		ch->is_interrupting = false;
		return;
	}
	ch->sent = NULL;
	if (ch->file && !c->is_recovery)
		a->base.err = ch->m->hooks->on_response(c, a);
	if (a->base.err == -EINTR && ch->is_interrupting && !c->is_interrupted)
		postpone_reads(ch);
	else
		finish(c, a);
}

static bool is_expected(const struct tm_channel *ch, const struct thin_response *a)
{
	const struct files_request *q = ch->sent && !ch->is_waiting ? &ch->sent->q.base : NULL;

	if (!q)
		return ch->is_waiting || ch->is_interrupting;
	return a->base.err >= -EHWPOISON && (q->op != FILES_READ || a->base.data.len <= q->size) &&
	       (q->op != FILES_WRITE || a->base.value <= q->data.len);
}

static void on_violation(struct tm_channel *ch)
{
	if (ch->sent && ch->sent->is_recovery) {
		unlink_call(ch->sent);
		free(ch->sent);
	} else if (ch->sent) {
		ch->sent->is_in_doubt |= files_is_change(&ch->sent->q.base);
	}
	tm_channel_reject(ch, -EPROTO,
			  word_of("the broker and this mount do not understand each other"));
}

/* Handles the complete frames. Returns how many bytes the next one lacks, if that is known. */
static size_t take_frames(struct tm_channel *ch)
{
	while (ch->in.len >= sizeof(int32_t)) {
		const int32_t len = socket_frame_len(ch->in.data);
		const uint8_t *body = ch->in.data + sizeof(len);
		const size_t end = sizeof(len) + (size_t)MAX(len, 0);
		const bool is_frame = (uint32_t)len <= SOCKET_FRAME_MAX;
		struct thin_response a;

		if (is_frame && ch->in.len < end)
			return end - ch->in.len;
		if (len == SOCKET_GOODBYE)
			lose(ch, true);
		else if (len == SOCKET_SYNCED && ch->file)
			ch->file->is_unsynced = false;
		else if (is_frame && !ch->is_welcomed)
			on_welcome(ch, body, (size_t)len);
		else if (is_frame && !thin_get_response(body, (size_t)len, &a) &&
			 is_expected(ch, &a))
			on_response(ch, &a);
		else
			on_violation(ch);
		if (ch->fd >= 0)
			buf_consume(&ch->in, end);
	}
	return 0;
}

void tm_channel_on_event(struct tm_channel *ch)
{
	size_t len = RECEIVE_LEN;

	if (ch->out.len)
		transmit(ch);
	while (ch->fd >= 0 && len) {
		ssize_t n = 0;

		if (!buf_reserve(&ch->in, len))
			n = recv(ch->fd, ch->in.data + ch->in.len, ch->in.cap - ch->in.len,
				 MSG_DONTWAIT);
		if (n < 0 && errno == EAGAIN)
			break;
		if (n <= 0) {
			lose(ch, false);
			break;
		}
		ch->in.len += (size_t)n;
		len = take_frames(ch);
	}
	if (!ch->in.len)
		buf_fini(&ch->in);
	set_due(ch);
}

/* ---- Sending ---- */

/* Whether the path can lead to the group of that roaming file, which is below groups/GROUP/. */
static bool concerns_group(const char *path, const struct tm_file *f)
{
	const char *end = strchr(f->path + strlen("groups/"), '/');

	return !strncmp(path, "transactions/", strlen("transactions/")) ||
	       (end && !strncmp(path, f->path, (size_t)(end + 1 - f->path)));
}

static bool awaits_member(const struct tm_call *c)
{
	const struct tm_file *own = c->channel->file;

	if (own && own->roaming.is_held)
		return false;
	LIST_FOREACH(pos, &c->m->resuming)
		if (concerns_group(c->path, LIST_ENTRY(pos, struct tm_channel, resume_link)->file))
			return true;
	return false;
}

static bool is_behind_barrier(const struct tm_call *c)
{
	const struct list *all = &c->m->barriers;
	/* The flush of a process that has exited normally can still apply a command. */
	const bool is_ordered =
		c->req || (c->is_orphan && c->q.caller.close != SESSION_CLOSE_KILLED);

	if (!is_ordered)
		return false;
	return (!list_is_empty(all) &&
		LIST_ENTRY(all->next, struct tm_call, barrier_link)->serial < c->serial) ||
	       awaits_member(c);
}

/* Fails an unsent call that must not wait any longer. */
static void check_unsent(struct tm_call *c)
{
	struct tm_channel *ch = c->channel;
	const int64_t age_ms = c->m->now_ms - c->since_ms;
	const int64_t outage_ms = ch->dial_ms ? c->m->now_ms - ch->dial_ms : 0;
	const bool is_impatient = c->q.op == THIN_POLL || c->q.base.op == FILES_READ;

	if (c->is_interrupted && age_ms >= PATIENCE_MS) {
		fail(c, -EINTR, NULL);
	} else if (is_blocking_read(c) || c->q.op == THIN_NOTE || c->q.base.op == FILES_CLOSE) {
		/* A close waits only to store a last line, and has no caller to report to. */
		return;
	} else if (is_impatient && outage_ms >= PATIENCE_MS) {
		ch->owes_wakeup = true;
		fail(c, -EAGAIN, NULL);
	} else if ((is_behind_barrier(c) ? age_ms : MIN(age_ms, outage_ms)) >= TM_OUTAGE_MS &&
		   !tm_is_follower(c)) {
		fail(c, -EHOSTUNREACH, "no broker was available for 30 seconds");
	}
}

/* A read may wait forever, so it makes way for other calls on its file. */
static bool is_in_the_way(const struct tm_call *c)
{
	if (!is_blocking_read(c))
		return false;
	LIST_FOREACH(pos, &c->channel->calls)
		if (!is_blocking_read(LIST_ENTRY(pos, struct tm_call, link)))
			return true;
	return false;
}

static void check_sent(struct tm_channel *ch)
{
	const struct thin_request interrupt = { .op = THIN_INTERRUPT, .base.op = FILES_WAIT };
	const struct tm_call *c = ch->sent;
	const struct thin_mount *m = ch->m;
	const bool may_stop = c->q.base.op == FILES_READ || c->q.base.op == FILES_WRITE ||
			      m->now_ms - c->since_ms >= PATIENCE_MS;

	if (c->is_interrupted)
		check_later(ch);
	if (!ch->is_interrupting && ((c->is_interrupted && may_stop) || is_in_the_way(c))) {
		ch->is_interrupting = true;
		send_request(ch, &interrupt);
	} else if (c->is_interrupted && !c->is_orphan &&
		   m->host.probe_ms(m->host.ctx) > SILENCE_MS) {
		lose(ch, false);
	}
}

/* A broker examines a reader once for each process and size (fusefs/read/reader.c), so a repeated
 * read needs no lookup in /proc. Fails like session_describe(). */
static int describe(struct tm_file *f, struct tm_call *c)
{
	const int32_t tid = fuse_req_ctx(c->req)->pid;
	struct thin_request *q = &c->q;
	struct thin_request *last = f && q->base.op == FILES_READ ? &f->last_read : NULL;
	int r;

	if (last && last->caller.call == SESSION_CALL_OTHER && last->base.size == q->base.size &&
	    last->caller.lock_owner == q->caller.lock_owner &&
	    session_is_thread_of(tid, (int32_t)last->base.process)) {
		q->caller = last->caller;
		q->caller.thread = (uint32_t)tid;
		q->base.process = last->base.process;
		memcpy(q->base.name, last->base.name, sizeof(q->base.name));
		return 0;
	}
	r = session_describe(tid, c->path, tm_file_ino(f), c->try_cnt++, q);
	if (!r && last)
		*last = *q;
	return r;
}

static void send_call(struct tm_channel *ch, struct tm_call *c)
{
	int r;

	if (!c->is_described && describe(ch->file, c)) {
		set_due(ch);
		return;
	}
	c->is_described = true;
	r = tm_removers_check(c);
	if (r) {
		fail(c, r,
		     "this process failed to remove a file within the last minute, like rm -r: use "
		     "rmdir from another process");
		return;
	}
	if (ch->file && !c->is_recovery)
		ch->m->hooks->on_send(c);
	/* An open that is sent again takes the next turn. */
	if (!ch->file && c->q.base.op == FILES_OPEN && c->q.base.size == FILES_ROAMING)
		c->q.base.pos++;
	ch->sent = c;
	send_request(ch, &c->q);
}

/* Takes the next step toward a connection on which the file is open. Returns whether it has one. */
static bool make_usable(struct tm_channel *ch)
{
	struct tm_call *c;

	if (ch->is_welcomed && !ch->must_reopen) {
		ch->dial_ms = 0;
		return true;
	}
	check_later(ch);
	if (ch->fd < 0 && ch->m->now_ms >= ch->retry_ms)
		dial(ch);
	c = ch->is_welcomed ? ch->m->hooks->reopen(ch) : NULL;
	if (c) {
		c->channel = ch;
		c->is_recovery = true;
		list_put(ch->calls.next, &c->link);
		send_call(ch, c);
	}
	return false;
}

static void send_next(struct tm_channel *ch)
{
	struct tm_call *c = first_call(ch);
	struct thin_response a = { 0 };

	if (c && ch->file && ch->m->hooks->answer(c, &a)) {
		if (a.base.err)
			fail(c, a.base.err, a.base.message.text);
		else
			finish(c, &a);
		set_due(ch);
	} else if ((!c && !ch->poll && !tm_channel_is_resuming(ch)) ||
		   (c && c->is_optional && ch->m->is_down) || !make_usable(ch)) {
		return;
	} else if (c) {
		if (!is_behind_barrier(c))
			send_call(ch, c);
	} else if (ch->owes_wakeup) {
		wake_poller(ch);
	} else if (!ch->is_waiting) {
		ch->is_waiting = true;
		send_request(ch, &(struct thin_request){ .base.op = FILES_WAIT });
	}
}

/* ---- Callers that do not wait ---- */

static void on_orphan_done(struct tm_call *c, const struct thin_response *a)
{
}

/* Replies now, and lets the call continue. Other processes may share its open file, which would not
 * always survive the loss of its connection. */
static void make_orphan(struct tm_call *c)
{
	struct list *next = &c->m->barriers;

	fuse_req_interrupt_func(c->req, NULL, NULL);
	fuse_reply_err(c->req, EINTR);
	c->req = NULL;
	c->done = on_orphan_done;
	c->is_orphan = true;
	/* Only a flush tells the broker how the process has ended. */
	c->is_interrupted &= c->q.op != THIN_FLUSH;
	if (!is_barrier(c))
		return;
	while (next->prev != &c->m->barriers &&
	       LIST_ENTRY(next->prev, struct tm_call, barrier_link)->serial > c->serial)
		next = next->prev;
	list_put(next, &c->barrier_link);
}

/* A call by path has its channel to itself, so ending that connection disturbs nobody. */
static void drop_call(struct tm_call *c, int err)
{
	if (c == c->channel->sent) {
		c->is_in_doubt |= files_is_change(&c->q.base);
		tm_channel_disconnect(c->channel);
	}
	fail(c, err, NULL);
}

/* Returns whether the call has ended. */
static bool check_caller(struct tm_call *c)
{
	struct tm_channel *ch = c->channel;
	const bool is_flush = c->q.op == THIN_FLUSH;

	if (!c->req || !(is_flush || c->is_interrupted || c->is_optional))
		return false;
	check_later(ch);
	if (c->is_optional && tm_is_offline(c)) {
		drop_call(c, -EHOSTUNREACH);
		tm_refresh_space(ch->m);
		return true;
	}
	if (is_flush && !c->is_described)
		c->is_described = !session_describe(fuse_req_ctx(c->req)->pid, c->path,
						    tm_file_ino(ch->file), 0, &c->q);
	if (!tm_caller_is_gone(c))
		return false;
	if (is_flush || (c == ch->sent && ch->file && ch->file->node)) {
		make_orphan(c);
		return false;
	}
	drop_call(c, -EINTR);
	return true;
}

/* ---- Advancing ---- */

static void free_channel(struct tm_channel *ch)
{
	tm_channel_disconnect(ch);
	ch->m->idle_cnt -= ch->is_idle;
	list_remove(&ch->link);
	list_remove(&ch->due_link);
	list_remove(&ch->resume_link);
	buf_fini(&ch->in);
	free(ch);
}

static void put_channel(struct tm_channel *ch)
{
	struct thin_mount *m = ch->m;

	if (!ch->is_welcomed || (!ch->is_idle && m->idle_cnt == IDLE_MAX)) {
		free_channel(ch);
	} else if (!ch->is_idle) {
		list_move(&m->idle, &ch->link);
		ch->is_idle = true;
		ch->dial_ms = 0;
		m->idle_cnt++;
	}
}

static void advance(struct tm_channel *ch)
{
	if (!ch->sent && !ch->is_interrupting)
		send_next(ch);
	if (ch->sent)
		check_sent(ch);
	LIST_FOREACH_SAFE(pos, tmp, &ch->calls) {
		struct tm_call *c = LIST_ENTRY(pos, struct tm_call, link);

		if (!check_caller(c) && c != ch->sent) {
			check_later(ch);
			check_unsent(c);
		}
	}
	if (!list_is_empty(&ch->calls))
		return;
	if (!ch->file)
		put_channel(ch);
	else if (!ch->poll && !ch->m->is_down)
		ch->dial_ms = 0;
}

void tm_channels_advance(struct thin_mount *m)
{
	struct list due;

	list_init(&due);
	list_put_all(&due, &m->due);
	while (!list_is_empty(&due)) {
		struct tm_channel *ch = LIST_ENTRY(due.next, struct tm_channel, due_link);

		list_remove(&ch->due_link);
		advance(ch);
	}
}

void tm_channels_free(struct thin_mount *m)
{
	list_put_all(&m->channels, &m->idle);
	LIST_FOREACH_SAFE(pos, tmp, &m->channels) {
		struct tm_channel *ch = LIST_ENTRY(pos, struct tm_channel, link);

		LIST_FOREACH_SAFE(at, next, &ch->calls) {
			struct tm_call *c = LIST_ENTRY(at, struct tm_call, link);
			const bool is_unknown =
				c->is_in_doubt || (c == ch->sent && files_is_change(&c->q.base));

			unlink_call(c);
			if (c->req)
				fuse_reply_err(c->req, is_unknown ? EHOSTUNREACH : ENOTCONN);
			free(c);
		}
		wake_poller(ch);
		free_channel(ch);
	}
}

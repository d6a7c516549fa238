/*
 * The transport (fusefs/request.h) for the clients of the socket, and the order of their steps.
 */
#include "fusefs/socket/service.h"

#include "fusefs/session.h"
#include "fusefs/socket/service_impl.h"
#include "lib/protocol/stream.h"

#include <stdlib.h>

/* A client runs at most this many steps before the others have a turn. */
#define STEPS_MAX 32U

struct files {
	struct fs_transport transport;
	struct list clients, runnable;
	struct streams *streams; /* borrowed */
};

static void set_runnable(struct client *c)
{
	list_set(&c->fs->socket_files->runnable, &c->run_link, true);
}

/* ---- Operations ---- */

static uint32_t uid_of(const struct client *c, enum fs_op op)
{
	bool names_user = op == FS_WRITE && c->q.op == FILES_WRITE && c->q.flags & FILES_AS_UID &&
			  !c->is_gone && c->stream->is_trusted;

	return names_user ? c->q.uid : c->caller.who.uid;
}

static bool releases(const struct client *c)
{
	return c->req.in.op == FS_RELEASE || c->req.in.op == FS_RELEASEDIR;
}

/* The connection only remains for the result of this sync (THIN_WANTS_SYNC). */
static bool is_last_sync(const struct client *c)
{
	return c->req.in.op == FS_FSYNC && c->is_gone && c->delays_goodbye && c->stream;
}

void client_ask(struct client *c, struct fs_args in, client_step *next)
{
	PRE(!c->next && c->is_busy && !c->req.use_cnt);
	in.who = (struct fs_who){ uid_of(c, in.op), c->caller.who.gid, c->caller.tid };
	in.id = c->req.in.id + 1;
	in.ignores_size = c->q.op == FILES_GET;
	in.node = in.node ?: in.name ? c->dir.id : c->node.id;
	fs_req_init(&c->req, &c->fs->socket_files->transport, &in);
	c->next = next;
	c->was_interrupted = false;
	if (c->is_gone && !releases(c) && !is_last_sync(c))
		fs_reply_err(&c->req, -EINTR);
	else
		fs_req_run(&c->req);
}

/* Copies what the next step needs from a successful reply. */
static void take_reply(struct client *c, enum fs_op op, const struct fs_reply *reply)
{
	c->value = reply->value + reply->data.len + reply->more.len;
	c->open_flags = reply->open_flags;
	if (op == FS_LOOKUP || op == FS_MKDIR || op == FS_MKNOD) {
		c->node = (struct client_node){ reply->value, *reply->attr };
	} else if (op == FS_GETATTR) {
		c->node.attr = *reply->attr;
	} else if (op == FS_READ) {
		buf_put(&c->data, reply->data.text, reply->data.len);
		buf_put(&c->data, reply->more.text, reply->more.len);
	} else if (op == FS_READDIR) {
		open_file_take_entries(c, reply->data);
	} else if (op == FS_STATFS) {
		buf_put_le64(&c->data, reply->space->f_blocks * reply->space->f_frsize);
		buf_put_le64(&c->data, reply->space->f_bavail * reply->space->f_frsize);
	}
}

static int on_reply(struct fs_req *req, const struct fs_reply *reply)
{
	struct client *c = CONTAINER_OF(req, struct client, req);
	const struct fs *fs = c->fs;

	if (!reply->err)
		take_reply(c, req->in.op, reply);
	c->err = reply->err;
	free(c->remark);
	c->remark = c->err && c->err == fs->remark_err && *fs->remark ? strdup(fs->remark) : NULL;
	set_runnable(c);
	return 0;
}

/* The key is a caller's ID, because a file can outlive its client while it applies a held line. */
static void on_notify(struct fs_transport *t, uint64_t poll_key)
{
	struct caller *caller = caller_find((int32_t)poll_key);
	struct client *c = caller ? CONTAINER_OF(caller, struct client, caller) : NULL;

	if (!c)
		return;
	c->is_notified = true;
	set_runnable(c);
}

bool client_take(struct client *c)
{
	if (c->err && !c->a.err) {
		/* The protocol reports a deletion as ESTALE, and to thin mounts with THIN_IS_GONE.
		 */
		c->a.err = c->err == -ENODEV ? -ESTALE : c->err;
		c->message = c->remark;
		c->remark = NULL;
	}
	return !c->err;
}

void client_on_done(struct client *c)
{
	client_take(c);
	client_finish(c, 0);
}

/* ---- Requests ---- */

/* A thin client can leave a large request waiting on each of its channels. */
static void charge_frames(struct client *c)
{
	if (c->thin && c->stream)
		stream_park(c->stream, c->stream->parked_bytes, c->frame.len + c->queued.len);
}

/* An idle client holds no buffers. */
static void free_request(struct client *c)
{
	buf_fini(&c->frame);
	buf_fini(&c->data);
	buf_fini(&c->opening);
	free(c->message);
	free(c->remark);
	c->message = c->remark = NULL;
	c->a = (struct files_response){ 0 };
}

void client_finish(struct client *c, int err)
{
	struct buf frame = { 0 }, state = { 0 };

	PRE(c->is_busy && !c->next);
	if (!c->a.err)
		c->a.err = err ? err : buf_err(&c->data);
	if (c->message)
		c->a.message = (struct word){ c->message, strlen(c->message) };
	if (!c->a.err)
		c->a.data = (struct word){ (const char *)c->data.data, c->data.len };
	if (!c->is_gone) {
		roaming_file_respond(c, &state);
		if (client_is_extended(c))
			thin_state_respond(c, &frame);
		else
			files_put_response(&frame, &c->a);
		buf_fini(&state);
		stream_respond(c->stream, &frame);
		stream_pause(c->stream, c->queued.len);
	}
	path_forget(c, &c->dir);
	if (!c->is_open)
		path_forget(c, &c->node);
	if (c->thin && !c->is_open) {
		path_forget(c, &c->thin->old_dir);
		thin_unpin(c->thin);
	}
	free_request(c);
	charge_frames(c);
	c->is_busy = false;
	c->is_gone |= c->is_draining;
}

static bool is_pid_taken(const struct fs *fs, int32_t pid)
{
	if (labels_find(pid))
		return true;
	LIST_FOREACH(pos, &fs->socket_files->clients)
		if (LIST_ENTRY(pos, struct client, link)->caller.tgid == pid)
			return true;
	return session_pid_exists(pid);
}

/* The connections of a hidden process send the same random number. They share an ID that no other
 * process has. Returns 0 if there is none. */
static int32_t choose_hidden_pid(const struct client *c)
{
	const struct files *all = c->fs->socket_files;

	LIST_FOREACH_ENTRY(const struct client, other, &all->clients, link)
		if (other->is_hidden && other->caller.tgid && other->process == c->q.process)
			return other->caller.tgid;
	for (uint32_t i = 0; i < SESSION_HIDDEN_CNT; i++) {
		int32_t pid =
			SESSION_FOREIGN - 1 - (int32_t)((c->q.process + i) % SESSION_HIDDEN_CNT);

		if (!is_pid_taken(c->fs, pid))
			return pid;
	}
	return 0;
}

static void on_last_request(const struct client *c)
{
	LIST_FOREACH_ENTRY(struct client, other, &c->fs->socket_files->clients, link)
		if (other->thin && other->thin->client_id == c->thin->client_id &&
		    other->caller.who.uid == c->caller.who.uid)
			other->thin->is_exiting = true;
}

static void begin_queued(struct client *c)
{
	struct thin_request q;
	int r = 0;

	c->frame = c->queued;
	buf_init(&c->queued);
	if (thin_get_request(c->frame.data, c->frame.len, &q))
		ASSERT(!"the request was validated when it arrived");
	c->q = q.base;
	c->is_busy = true;
	c->is_retry = false;
	/* Only a wait, or a request that can be interrupted, must see the next request. */
	stream_pause(c->stream, c->q.op != FILES_WAIT && !q.is_extended);
	if (c->q.op != FILES_CLOSE || !q.is_extended)
		memcpy(c->caller.comm, c->q.name, sizeof(c->q.name));
	if (c->thin) {
		c->thin->q = q;
		r = thin_admit(c, is_pid_taken);
		if (c->q.op == FILES_ACCESS && c->q.flags & FILES_LAST_REQUEST)
			on_last_request(c);
	} else if (!c->caller.tgid) {
		c->caller.tgid = choose_hidden_pid(c);
		c->process = c->q.process;
	}
	if (r || q.op == THIN_INTERRUPT)
		client_finish(c, r);
	else if (files_op_has_path(c->q.op) == c->is_open)
		client_finish(c, c->is_open ? -EBUSY : -EBADF);
	else if (q.op != THIN_BASIC)
		thin_begin(c);
	else if (c->is_open)
		open_file_begin(c);
	else
		path_begin(c);
}

static bool must_interrupt(const struct client *c)
{
	return (c->is_gone && !is_last_sync(c)) ||
	       (c->queued.len && *c->queued.data == THIN_EXTENDED + THIN_INTERRUPT && !releases(c));
}

/* Runs one step. Returns false if the client has to wait. */
static bool advance(struct client *c)
{
	client_step *next = c->next;

	if (next && c->req.is_answered) {
		c->next = NULL;
		next(c);
	} else if (next) {
		if (!must_interrupt(c) || c->was_interrupted)
			return false;
		c->was_interrupted = true;
		fs_req_interrupt(&c->req);
	} else if (c->is_busy) {
		ASSERT(c->q.op == FILES_WAIT);
		if (!c->is_notified && !c->is_gone && !c->queued.len)
			return false;
		open_file_wait(c);
	} else if (c->is_gone && c->is_open) {
		c->is_busy = true;
		open_file_abandon(c);
	} else if (!c->is_gone && c->queued.len) {
		begin_queued(c);
	} else {
		return false;
	}
	return true;
}

static void client_free(struct client *c)
{
	if (c->stream)
		c->stream->session = NULL;
	if (c->stream && c->delays_goodbye)
		stream_withdraw(c->stream);
	list_remove(&c->link);
	list_remove(&c->run_link);
	caller_fini(&c->caller);
	if (c->thin)
		thin_unpin(c->thin);
	free(c->thin);
	free_request(c);
	buf_fini(&c->queued);
	free(c);
}

static void run(struct client *c)
{
	unsigned cnt = 0;

	while (cnt < STEPS_MAX && advance(c))
		cnt++;
	list_remove(&c->run_link);
	if (cnt == STEPS_MAX)
		set_runnable(c);
	else if (c->is_gone && !c->is_busy)
		client_free(c);
}

bool files_have_more(const struct fs *fs)
{
	return fs->socket_files && !list_is_empty(&fs->socket_files->runnable);
}

bool files_have_clients(const struct fs *fs)
{
	return fs->socket_files && !list_is_empty(&fs->socket_files->clients);
}

void files_step(struct fs *fs)
{
	PRE(files_have_more(fs));
	run(LIST_ENTRY(fs->socket_files->runnable.next, struct client, run_link));
}

/* ---- The service ---- */

static int on_open(void *ctx, struct socket_stream *s, const struct socket_hello *hello)
{
	struct client *c = calloc(1, sizeof(*c));

	if (!c || identity_copy(&s->who, &c->caller.who)) {
		free(c);
		return -ENOMEM;
	}
	c->fs = ctx;
	c->stream = s;
	c->caller.tgid = s->pid;
	c->is_hidden = !s->pid;
	caller_register(&c->caller);
	list_init(&c->run_link);
	list_put(&c->fs->socket_files->clients, &c->link);
	s->session = c;
	return 0;
}

static int on_thin_open(void *ctx, struct socket_stream *s, const struct socket_hello *hello)
{
	struct thin_channel *t = calloc(1, sizeof(*t));
	struct client *c;

	if (!t || on_open(ctx, s, hello)) {
		free(t);
		return -ENOMEM;
	}
	/* The peer is a gateway, but all further bytes come from its client. */
	s->is_trusted = false;
	t->client_id = hello->client_id;
	c = s->session;
	c->thin = t;
	c->caller.thin = &t->q;
	c->caller.tgid = 0;
	c->is_hidden = false;
	return 0;
}

/* Only queues the request, because a transport may call this inside an operation. */
static void on_request(struct socket_stream *s, const uint8_t *data, size_t len)
{
	struct client *c = s->session;
	struct thin_request q;

	if (!c || thin_get_request(data, len, &q) || (q.is_extended && !c->thin)) {
		stream_hang_up(s);
		return;
	}
	PRE(!c->queued.len);
	buf_put(&c->queued, data, len);
	charge_frames(c);
	if (buf_err(&c->queued))
		stream_hang_up(s);
	stream_pause(s, true);
	set_runnable(c);
}

/* A change that has started gets its response. Any other client closes its file now, so that
 * members and leases are handed over. */
static void on_drain(struct socket_stream *s)
{
	struct client *c = s->session;

	if (!c)
		return;
	c->delays_goodbye = c->is_open && c->thin && c->thin->file.wants_sync;
	if (c->delays_goodbye)
		stream_delay_goodbye(s);
	if (c->queued.len)
		stream_withdraw(s);
	buf_fini(&c->queued);
	c->is_draining = true;
	if (c->is_busy && files_is_change(&c->q))
		return;
	/* A query that may have leased records delivers them. */
	if (c->is_busy && files_is_query(&c->q) && (c->req.is_answered || c->data.len))
		return;
	if (c->is_busy && !c->is_gone)
		stream_withdraw(s);
	c->is_gone = true;
	run(c);
}

static void on_close(struct socket_stream *s)
{
	struct client *c = s->session;

	if (!c)
		return;
	c->stream = NULL;
	c->is_gone = true;
	set_runnable(c);
}

int files_start(struct fs *fs, struct streams *streams)
{
	fs->socket_files = calloc(1, sizeof(*fs->socket_files));
	if (!fs->socket_files)
		return -ENOMEM;
	list_init(&fs->socket_files->clients);
	list_init(&fs->socket_files->runnable);
	fs->socket_files->transport =
		(struct fs_transport){ fs, FROM_SOCKET, .reply = on_reply, .notify = on_notify };
	streams->services[SOCKET_FILES] = (struct stream_service){ .ctx = fs,
								   .open = on_open,
								   .request = on_request,
								   .drain = on_drain,
								   .close = on_close };
	streams->services[SOCKET_THIN] = streams->services[SOCKET_FILES];
	streams->services[SOCKET_THIN].open = on_thin_open;
	fs->socket_files->streams = streams;
	return 0;
}

void files_free(struct fs *fs)
{
	if (!fs->socket_files)
		return;
	fs->socket_files->streams->services[SOCKET_FILES].open = NULL;
	fs->socket_files->streams->services[SOCKET_THIN].open = NULL;
	LIST_FOREACH_SAFE(pos, tmp, &fs->socket_files->clients)
		client_free(LIST_ENTRY(pos, struct client, link));
	labels_free_idle();
	free(fs->socket_files);
	fs->socket_files = NULL;
}

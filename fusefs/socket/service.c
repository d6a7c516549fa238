/*
 * Connects the clients' streams to one libfuse session, whose device is this file.
 */
#include "fusefs/socket/service.h"

#include "fusefs/session.h"
#include "fusefs/socket/service_impl.h"
#include "lib/protocol/stream.h"

#include <stdlib.h>

/* A client runs at most this many steps before the others have a turn. */
#define STEPS_MAX 32U

struct files {
	struct list clients, runnable;
	struct streams *streams; /* borrowed */
};

static void set_runnable(struct client *c)
{
	if (list_is_empty(&c->run_link))
		list_put(&c->fs->socket_files->runnable, &c->run_link);
}

/* ---- FUSE requests ---- */

/* The ID of the client's last FUSE request. The following odd number is its interrupt. */
static uint64_t unique_of(const struct client *c)
{
	return (uint64_t)(uint32_t)c->caller.tid << 32 | (uint32_t)(c->serial << 1);
}

/* Returns NULL for an ID that belongs to no client. Only clients use IDs on this session. */
static struct client *client_find(uint64_t tid)
{
	struct caller *caller = caller_find((int32_t)(uint32_t)tid);

	return caller ? CONTAINER_OF(caller, struct client, caller) : NULL;
}

static uint32_t uid_of(const struct client *c)
{
	bool names_user = c->q.op == FILES_WRITE && c->q.flags & FILES_AS_UID && !c->is_gone &&
			  c->stream->is_trusted;

	return names_user ? c->q.uid : c->caller.who.uid;
}

void client_ask(struct client *c, uint32_t opcode, uint64_t nodeid, const void *in, size_t in_len,
		struct word more, client_step *next)
{
	struct fuse_in_header head = { .len = (uint32_t)(sizeof(head) + in_len + more.len),
				       .opcode = opcode,
				       .nodeid = nodeid,
				       .uid = uid_of(c),
				       .gid = c->caller.who.gid,
				       .pid = (uint32_t)c->caller.tid };
	/* A request that releases something fits here, so it cannot fail. */
	uint64_t small[64];
	uint8_t *m = head.len <= sizeof(small) ? (uint8_t *)small : malloc(head.len);
	bool releases = opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;

	PRE(!c->next && c->is_busy);
	c->next = next;
	c->serial++;
	c->is_interrupted = false;
	c->is_release = releases;
	free(c->remark);
	c->remark = NULL;
	buf_reset(&c->reply);
	c->err = !m ? -ENOMEM : c->is_gone && !releases ? -EINTR : 0;
	c->is_answered = c->err;
	if (m && !c->err) {
		head.unique = unique_of(c);
		memcpy(m, &head, sizeof(head));
		if (in_len)
			memcpy(m + sizeof(head), in, in_len);
		if (more.len)
			memcpy(m + sizeof(head) + in_len, more.text, more.len);
		fs_process(c->fs, c->fs->socket_se, m, head.len);
	}
	if (m != (uint8_t *)small)
		free(m);
}

static void interrupt(struct client *c)
{
	struct {
		struct fuse_in_header head;
		struct fuse_interrupt_in in;
	} m = { .head = { .len = sizeof(m), .opcode = FUSE_INTERRUPT, .unique = unique_of(c) | 1 },
		.in = { .unique = unique_of(c) } };

	c->is_interrupted = true;
	fs_process(c->fs, c->fs->socket_se, &m, sizeof(m));
}

static void on_reply(struct fs *fs, const struct fuse_out_header *head, const struct iovec *body,
		     int cnt)
{
	struct client *c = client_find(head->unique >> 32);

	if (!c || !c->next || c->is_answered || head->unique != unique_of(c))
		return;
	for (int i = 0; i < cnt; i++)
		buf_put(&c->reply, body[i].iov_base, body[i].iov_len);
	c->err = head->error ? head->error : buf_err(&c->reply);
	if (c->err && c->err == fs->remark_err && *fs->remark)
		c->remark = strdup(fs->remark);
	c->is_answered = true;
	set_runnable(c);
}

/* libfuse passes the header as the first element. */
static ssize_t on_writev(int fd, struct iovec *iov, int cnt, void *ctx)
{
	const struct fuse_out_header *head = iov[0].iov_base;
	struct client *c;

	PRE(iov[0].iov_len == sizeof(*head));
	if (head->unique) {
		on_reply(ctx, head, iov + 1, cnt - 1);
	} else if (head->error == FUSE_NOTIFY_POLL) {
		c = client_find(le64_load(iov[1].iov_base));
		if (c) {
			c->is_notified = true;
			set_runnable(c);
		}
	}
	return head->len;
}

bool client_take(struct client *c, void *ret, size_t len)
{
	if (!c->err && c->reply.len < len)
		c->err = -EIO;
	if (!c->err && len)
		memcpy(ret, c->reply.data, len);
	if (c->err && !c->a.err) {
		/* The protocol reports a deletion as ESTALE, and to thin mounts with THIN_IS_GONE.
		 */
		c->a.err = c->err == -ENODEV ? -ESTALE : c->err;
		c->message = c->remark;
		c->remark = NULL;
	}
	return !c->err;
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
	buf_fini(&c->reply);
	free(c->message);
	free(c->remark);
	c->message = c->remark = NULL;
	c->a = (struct files_response){ 0 };
}

void client_finish(struct client *c, int err)
{
	struct buf frame = { 0 };

	PRE(c->is_busy && !c->next);
	if (!c->a.err)
		c->a.err = err ? err : buf_err(&c->data);
	if (c->message)
		c->a.message = (struct word){ c->message, strlen(c->message) };
	if (!c->a.err)
		c->a.data = (struct word){ (const char *)c->data.data, c->data.len };
	if (!c->is_gone) {
		if (client_is_extended(c))
			thin_state_respond(c, &frame);
		else
			files_put_response(&frame, &c->a);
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
	LIST_FOREACH(pos, &fs->socket_files->clients) {
		if (LIST_ENTRY(pos, struct client, link)->caller.tgid == pid)
			return true;
	}
	return session_pid_exists(pid);
}

/* The connections of a hidden process send the same random number. They share an ID that no other
 * process has. Returns 0 if there is none. */
static int32_t choose_hidden_pid(const struct client *c)
{
	const struct files *all = c->fs->socket_files;

	LIST_FOREACH(pos, &all->clients) {
		const struct client *other = LIST_ENTRY(pos, struct client, link);

		if (other->is_hidden && other->caller.tgid && other->process == c->q.process)
			return other->caller.tgid;
	}
	for (uint32_t i = 0; i < SESSION_HIDDEN_CNT; i++) {
		int32_t pid =
			SESSION_FOREIGN - 1 - (int32_t)((c->q.process + i) % SESSION_HIDDEN_CNT);

		if (!is_pid_taken(c->fs, pid))
			return pid;
	}
	return 0;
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
	return c->is_gone || (c->queued.len && *c->queued.data == THIN_EXTENDED + THIN_INTERRUPT &&
			      !c->is_release);
}

/* Runs one step. Returns false if the client has to wait. */
static bool advance(struct client *c)
{
	client_step *next = c->next;

	if (next && c->is_answered) {
		c->next = NULL;
		next(c);
	} else if (next) {
		if (!must_interrupt(c) || c->is_interrupted)
			return false;
		interrupt(c);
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

/* Only queues the request, because a transport may call this inside a FUSE request. */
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
	if (c->queued.len)
		stream_withdraw(s);
	buf_fini(&c->queued);
	c->is_draining = true;
	if (c->is_busy && files_is_change(&c->q))
		return;
	/* A query that may have leased records delivers them. */
	if (c->is_busy && files_is_query(&c->q) && (c->is_answered || c->data.len))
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
	struct fuse_init_in init = { .major = FUSE_KERNEL_VERSION, .minor = 31 };
	struct {
		struct fuse_in_header head;
		struct fuse_init_in in;
	} m = { { .len = sizeof(m), .opcode = FUSE_INIT, .unique = 2 }, init };
	int r;

	fs->socket_files = calloc(1, sizeof(*fs->socket_files));
	if (!fs->socket_files)
		return -ENOMEM;
	list_init(&fs->socket_files->clients);
	list_init(&fs->socket_files->runnable);
	r = fs_session_new(fs, on_writev, &fs->socket_se);
	if (r)
		return r;
	fs_process(fs, fs->socket_se, &m, sizeof(m));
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
	if (fs->socket_files->streams) {
		fs->socket_files->streams->services[SOCKET_FILES].open = NULL;
		fs->socket_files->streams->services[SOCKET_THIN].open = NULL;
	}
	LIST_FOREACH_SAFE(pos, tmp, &fs->socket_files->clients)
		client_free(LIST_ENTRY(pos, struct client, link));
	labels_free_idle();
	if (fs->socket_se)
		fuse_session_destroy(fs->socket_se);
	free(fs->socket_files);
	fs->socket_files = NULL;
	fs->socket_se = NULL;
}

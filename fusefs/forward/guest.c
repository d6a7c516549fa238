/*
 * Serves the requests that other brokers' mounts forward (see remote.h). Each such mount, a
 * *guest*, is a transport (fusefs/request.h). A request names its node by a path, or refers to a
 * file that the guest has opened here.
 */
#include "fusefs/forward/guest.h"

#include "fusefs/forward/guest_scope.h"
#include "fusefs/fs_wire.h"
#include "fusefs/groups/member_state.h"
#include "fusefs/session.h"
#include "shared/backend/backend_queues.h"
#include "shared/callers/caller.h"

#include "fusefs/transactions/transaction_file.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* The ranges of process IDs. The first is for local processes. */
#define PID_RANGE_CNT (INT32_MAX / SESSION_FOREIGN + 1U)

/* A file that the guest has open. */
struct guest_file {
	struct list link;
	uint64_t fh, nodeid;
	uint32_t uid, gid; /* of the opener */
	bool is_closed;	   /* released while a request was still in progress; close it afterwards */
};

/* A request that is in progress, or whose reply is cached until the guest confirms receipt. */
struct task {
	struct list link;
	struct fs_req req; /* its ID is the serial */
	struct buf answer;
	struct caller caller;	 /* registered if the request came with a name or groups */
	struct fs_reply *result; /* only for an internal request, whose reply is not sent */
};

/* ---- Internal requests ---- */

/* Runs a request that the guest's kernel would have sent, such as a lookup. It cannot wait. Returns
 * the error and the value of its reply. */
static struct fs_reply run_internal(struct guest *g, struct fs_args in)
{
	struct fs_reply result = { 0 };
	struct task t = { .result = &result };

	fs_req_init(&t.req, &g->transport, &in);
	t.req.is_at_once = true;
	fs_req_run(&t.req);
	return result;
}

/* Sets in->node from a path relative to the mount point, such as "groups/billing/members". */
static int find_node(struct guest *g, struct fs_args *in, const char *path)
{
	struct fs_reply found = { .value = NODE_ROOT };
	char name[NODE_NAME_MAX + 1];

	while (*path && !found.err) {
		size_t len = strcspn(path, "/");

		if (len > NODE_NAME_MAX)
			return -ENAMETOOLONG;
		memcpy(name, path, len);
		name[len] = '\0';
		found = run_internal(g, (struct fs_args){ FS_LOOKUP, in->who, .node = found.value,
							  .name = name });
		path += len + (path[len] == '/');
	}
	in->node = found.value;
	return found.err;
}

/* ---- Replies ---- */

static void send_to_guest(struct guest *g, enum remote_kind kind, uint64_t serial, const void *data,
			  size_t len)
{
	struct remote_head head = { .kind = kind, .session = g->session, .serial = serial };

	cluster_remote(g->fs->host, g->node, &head, data, len);
}

static struct task *find_task(const struct guest *g, uint64_t serial)
{
	LIST_FOREACH_ENTRY(struct task, t, &g->tasks, link)
		if (t->req.in.id == serial)
			return t;
	return NULL;
}

static struct guest_file *find_file(const struct guest *g, uint64_t fh)
{
	LIST_FOREACH_ENTRY(struct guest_file, f, &g->files, link)
		if (f->fh == fh)
			return f;
	return NULL;
}

static void forget_file(struct guest *g, struct guest_file *f)
{
	node_forget(g->fs, f->nodeid, 1);
	list_remove(&f->link);
	free(f);
}

/* Tracks an open file until it is closed. Returns false if out of memory. */
static bool remember_file(struct guest *g, const struct fs_args *in, uint64_t fh)
{
	struct guest_file *f = malloc(sizeof(*f));

	if (!f)
		return false;
	*f = (struct guest_file){
		.fh = fh, .nodeid = in->node, .uid = in->who.uid, .gid = in->who.gid
	};
	list_put(&g->files, &f->link);
	return true;
}

/* Whether this broker is the coordinator that the session needs. */
static bool is_here(const struct fs *fs, uint64_t session)
{
	return remote_node(fs, session, false) == fs->be.node;
}

/* Appends what the guest needs in order to reopen the file on the next coordinator. */
static void describe_file(struct fs *fs, struct handle *h, struct buf *out)
{
	struct handover state = { 0 };

	if (h->mode == READ_QUEUE && !h->sends_state) {
		buf_put_u8(out, REMOTE_HAS_TRAILERS);
	} else if (h->ops == &producer_file_ops) {
		h->ops->hand_over(fs, h, &state);
		buf_put_le64(out, state.session);
		buf_put_le64(out, state.next);
	} else if (h->ops == &transaction_control_ops && h->transaction &&
		   transaction_file_is_owner(h)) {
		buf_put_le64(out, h->transaction->session);
	} else if (h->sends_state) {
		buf_put_u8(out, MEMBER_HAS_STATE);
		buf_put_u8(out, h->has_continued ? MEMBER_RESUMED : MEMBER_RESTARTED);
		member_put_trailer(fs, h, 0, out);
	}
}

/* remote_workers.c has the layout. The state of a peek is short, so every reply has it. */
static void put_worker_trailer(struct fs *fs, struct handle *h, struct buf *out)
{
	struct handover state = { .join = h->is_state_new || h->options.peeks ? out : NULL };
	const size_t start = out->len;

	h->ops->hand_over(fs, h, &state);
	buf_put_le32(out, (uint32_t)(out->len - start));
	buf_put_u8(out, state.is_torn);
	h->is_state_new = false;
}

static void put_trailer(struct guest *g, struct task *t, int err, size_t data_len)
{
	const uint64_t fh = t->req.in.fh;
	struct handle *h = find_file(g, fh) ? slots_find(&g->fs->files, fh) : NULL;

	if (h && h->sends_state && err != -EHOSTUNREACH)
		member_put_trailer(g->fs, h, data_len, &t->answer);
	else if (h && h->mode == READ_QUEUE && !err)
		put_worker_trailer(g->fs, h, &t->answer);
}

/* Tracks the files and nodes that a reply opens or closes. Returns the error for the guest. */
static int settle(struct guest *g, const struct fs_args *in, const struct fs_reply *reply)
{
	const int err = reply->err;

	/* The client did not cause this error, so the guest must retry on the next coordinator. */
	if ((err == -EINTR && g->is_ending) || (err && !is_here(g->fs, g->session)) ||
	    (err == -ENOTCONN && g->fs->ends))
		return -EHOSTUNREACH;
	if (in->op == FS_OPEN && !err && !remember_file(g, in, reply->value))
		return -ENOMEM;
	if (in->op == FS_RELEASE && find_file(g, in->fh))
		forget_file(g, find_file(g, in->fh));
	if (in->op == FS_LOOKUP && !err)
		node_forget(g->fs, reply->value, 1);
	return err;
}

/* Caches and sends the reply to a task. */
static int on_reply(struct fs_req *req, const struct fs_reply *reply)
{
	struct guest *g = CONTAINER_OF(req->transport, struct guest, transport);
	struct task *t = CONTAINER_OF(req, struct task, req);
	const enum fs_op op = req->in.op;
	uint8_t body[FS_WIRE_REPLY_MAX];
	size_t start;
	int err;

	if (t->result) {
		*t->result = (struct fs_reply){ .err = reply->err, .value = reply->value };
		return 0;
	}
	err = settle(g, &req->in, reply);
	buf_put_le32(&t->answer, (uint32_t)err);
	buf_put_le32(&t->answer, (uint32_t)g->fs->remark_err);
	buf_put_le16(&t->answer, (uint16_t)strlen(g->fs->remark));
	buf_put_str(&t->answer, g->fs->remark);
	*g->fs->remark = '\0';
	start = t->answer.len;
	if (!err) {
		buf_put(&t->answer, body, fs_wire_put_reply(op, reply, body));
		buf_put(&t->answer, reply->data.text, reply->data.len);
		buf_put(&t->answer, reply->more.text, reply->more.len);
	}
	if (op == FS_OPEN && !err)
		describe_file(g->fs, slots_find(&g->fs->files, reply->value), &t->answer);
	if (op == FS_READ || op == FS_WRITE)
		put_trailer(g, t, err, t->answer.len - start);
	/* If out of memory, the reply is dropped. The client has to interrupt the request. */
	if (!buf_err(&t->answer))
		send_to_guest(g, REMOTE_ANSWER, req->in.id, t->answer.data, t->answer.len);
	return 0;
}

static void on_notify(struct fs_transport *t, uint64_t poll_key)
{
	send_to_guest(CONTAINER_OF(t, struct guest, transport), REMOTE_NOTICE, 0, &poll_key,
		      sizeof(poll_key));
}

/* ---- Sessions ---- */

static void task_free(struct task *t)
{
	list_remove(&t->link);
	buf_fini(&t->answer);
	caller_fini(&t->caller);
	free(t);
}

static void guest_free(struct guest *g)
{
	LIST_FOREACH_SAFE(pos, tmp, &g->tasks)
		task_free(LIST_ENTRY(pos, struct task, link));
	LIST_FOREACH_SAFE(pos, tmp, &g->files)
		forget_file(g, LIST_ENTRY(pos, struct guest_file, link));
	list_remove(&g->link);
	free(g);
}

/* Each mount gets its own range of process IDs, because the IDs of different machines and
 * containers collide. Returns the start of the range, or 0 if none is free. */
static uint32_t choose_pid_base(const struct fs *fs, uint32_t node)
{
	bool is_taken[PID_RANGE_CNT] = { false };

	LIST_FOREACH_ENTRY(const struct guest, g, &fs->guests, link) {
		if (g->node == node && g->pid_base)
			return g->pid_base;
		is_taken[g->pid_base / SESSION_FOREIGN] = true;
	}
	for (uint32_t i = 1; i < PID_RANGE_CNT; i++)
		if (!is_taken[i])
			return i * SESSION_FOREIGN;
	return 0;
}

static struct guest *guest_new(struct fs *fs, uint32_t node, uint64_t session)
{
	struct guest *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	*g = (struct guest){ .fs = fs, .node = node, .session = session };
	g->transport =
		(struct fs_transport){ fs, FROM_GUEST, .reply = on_reply, .notify = on_notify };
	g->incarnation = cluster_incarnation(fs->host, node);
	g->pid_base = choose_pid_base(fs, node);
	list_init(&g->link);
	list_init(&g->files);
	list_init(&g->tasks);
	list_put(&fs->guests, &g->link);
	return g;
}

/* Interrupts the guest's requests. guest_step() frees the guest when all are answered. */
static void guest_end(struct guest *g)
{
	if (g->is_ending)
		return;
	g->is_ending = true;
	LIST_FOREACH(pos, &g->tasks)
		fs_req_interrupt(&LIST_ENTRY(pos, struct task, link)->req);
}

static bool is_busy(const struct guest *g)
{
	LIST_FOREACH(pos, &g->tasks)
		if (!LIST_ENTRY(pos, struct task, link)->req.is_answered)
			return true;
	return false;
}

static void close_file(struct guest *g, struct guest_file *f)
{
	const struct fs_args in = { FS_RELEASE, .fh = f->fh, .flags = FS_RELEASE_CUT };

	if (run_internal(g, in).err)
		LOG_AT(LOG_WARN, "groups", 0, "cannot close a file that another mount opened");
	forget_file(g, f);
}

/* Closes the guest's files. Its members wait for it to reopen them. */
static void close_files(struct guest *g)
{
	LIST_FOREACH_SAFE(pos, tmp, &g->files)
		close_file(g, LIST_ENTRY(pos, struct guest_file, link));
}

/* Interrupts the file's waiting requests, and returns whether any is still in progress. */
static bool is_in_use(struct guest *g, uint64_t fh)
{
	bool is_busy = false;

	LIST_FOREACH(pos, &g->tasks) {
		struct fs_req *req = &LIST_ENTRY(pos, struct task, link)->req;

		if (req->in.fh != fh || req->in.op == FS_RELEASE)
			continue;
		fs_req_interrupt(req);
		is_busy |= !req->is_answered;
	}
	return is_busy;
}

static void close_closed(struct guest *g)
{
	g->has_closed = false;
	LIST_FOREACH_SAFE(pos, tmp, &g->files) {
		struct guest_file *f = LIST_ENTRY(pos, struct guest_file, link);

		if (f->is_closed && !is_in_use(g, f->fh))
			close_file(g, f);
		else
			g->has_closed |= f->is_closed;
	}
}

/* Whether this broker has unloaded one of the guest's groups. It may have loaded it again since. */
static bool has_lost_member(const struct guest *g)
{
	LIST_FOREACH(pos, &g->files) {
		const struct handle *h =
			slots_find(&g->fs->files, LIST_ENTRY(pos, struct guest_file, link)->fh);

		if (h && h->has_lost_member)
			return true;
	}
	return false;
}

/* One round can apply both the end of a broker's session and its next registration. The new process
 * may never send a request that would end the old one's guest. */
static bool has_left(const struct guest *g)
{
	return !cluster_is_live(g->fs->host, g->node) ||
	       cluster_incarnation(g->fs->host, g->node) != g->incarnation;
}

void guest_step(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->guests) {
		struct guest *g = LIST_ENTRY(pos, struct guest, link);

		if (!is_here(fs, g->session) || has_left(g) ||
		    (fs->has_lost_members && has_lost_member(g)))
			guest_end(g);
		if (g->has_closed)
			close_closed(g);
		if (!g->is_ending || is_busy(g))
			continue;
		close_files(g);
		guest_free(g);
	}
	fs->has_lost_members = false;
}

void guest_free_all(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->guests)
		guest_free(LIST_ENTRY(pos, struct guest, link));
}

/* ---- Requests ---- */

/* The guest has not opened the directory here, so each of its READDIRs opens and closes it. */
static void list_names(struct guest *g, struct fs_req *req)
{
	struct fs_args in = { FS_OPENDIR, req->in.who, .node = req->in.node };
	struct fs_reply r = run_internal(g, in);

	in.fh = req->in.fh = r.value;
	in.op = FS_READDIR;
	/* Only a read at position 0 builds the listing. */
	if (!r.err && req->in.pos)
		r = run_internal(g, in);
	req->is_at_once = true;
	if (r.err)
		fs_reply_err(req, r.err);
	else
		fs_req_run(req);
	in.op = FS_RELEASEDIR;
	if (in.fh)
		run_internal(g, in);
}

/* Sets the request's node, from the path or else from the open file. */
static int place(struct guest *g, struct fs_args *in, const char *path)
{
	const struct guest_file *f = find_file(g, in->fh);

	if (*path)
		return find_node(g, in, path);
	in->node = f ? f->nodeid : 0;
	return f ? 0 : -EBADF;
}

/* Without a range of its own, the guest's processes are hidden. */
static int32_t foreign_pid(const struct guest *g, int32_t pid)
{
	return g->pid_base ? (int32_t)(g->pid_base + (uint32_t)pid % SESSION_FOREIGN) : 0;
}

static void on_reclaimed(struct guest *g, struct fs_req *req)
{
	uint32_t shard = (uint32_t)MAX(g->session >> REMOTE_SHARD_SHIFT, 1) - 1;

	/* Otherwise the session ends, and the roll call is repeated. */
	if (!has_lost_member(g)) {
		be_queue_on_reclaimed(g->fs->host, g->node, shard);
		be_members_reclaimed(g->fs->host, g->node, shard);
	}
	fs_reply_err(req, 0);
}

/* Makes sure that a request of a restricted mount runs as a user in its scope. */
static int restrict_user(struct guest *g, const struct id_scope *scope, bool has_path,
			 struct fs_args *in)
{
	const struct guest_file *f = has_path ? NULL : find_file(g, in->fh);
	struct fs_who *who = &in->who;

	if (in->op == FS_RECLAIMED) {
		who->uid = scope->uids.v[0].first;
		who->gid = scope->gids.v[0].first;
	}
	/* The kernel itself, or a process that has inherited the descriptor, acts as the opener. */
	if (f && !id_scope_admits(scope, who->uid, who->gid)) {
		who->uid = f->uid;
		who->gid = f->gid;
	}
	if (id_scope_admits(scope, who->uid, who->gid) ||
	    (!has_path && (!f || in->op == FS_RELEASE)))
		return 0;
	snprintf(g->fs->remark, sizeof(g->fs->remark),
		 "the certificate of this client-only mount does not list uid %u and gid %u",
		 who->uid, who->gid);
	g->fs->remark_err = -EACCES;
	return -EACCES;
}

static void begin(struct guest *g, struct fs_req *req, const struct id_scope *scope,
		  const char *path)
{
	struct fs_args *in = &req->in;
	int r = guest_is_well_formed(in, *path) ? 0 : -EBADMSG;

	if (!r && scope)
		r = restrict_user(g, scope, *path, in);
	if (!r)
		r = place(g, in, path);
	if (!r && in->op == FS_RELEASE && is_in_use(g, in->fh)) {
		/* This happens only when the guest's mount has ended. */
		find_file(g, in->fh)->is_closed = g->has_closed = true;
		r = -EINPROGRESS;
	}
	if (r) {
		/* The reply must not make the guest forget a file that stays open. */
		in->fh = 0;
		fs_reply_err(req, r);
	} else if (in->op == FS_RECLAIMED) {
		on_reclaimed(g, req);
	} else if (in->op == FS_READDIR) {
		list_names(g, req);
	} else {
		fs_req_run(req);
	}
}

/* Drops the cached replies before `oldest`, which the guest has received. */
static void forget_answered(struct guest *g, uint64_t oldest)
{
	g->oldest = MAX(g->oldest, oldest);
	LIST_FOREACH_SAFE(pos, tmp, &g->tasks) {
		struct task *t = LIST_ENTRY(pos, struct task, link);

		if (t->req.in.id < oldest && t->req.is_answered)
			task_free(t);
	}
}

/* Decodes the caller's command name and groups. If out of memory, the caller has no groups. */
static void get_caller(struct cursor *c, struct caller *ret)
{
	const void *comm = cur_get(c, sizeof(ret->comm));
	uint32_t cnt = cur_get_le32(c);
	size_t len = cnt * sizeof(*ret->who.groups);
	const void *gids = cnt <= NGROUPS_MAX ? cur_get(c, len) : NULL;

	*ret = (struct caller){ .who.groups = gids && cnt ? malloc(len) : NULL };
	if (comm)
		memcpy(ret->comm, comm, sizeof(ret->comm) - 1);
	if (!ret->who.groups)
		return;
	memcpy(ret->who.groups, gids, len);
	ret->who.group_cnt = cnt;
}

static void on_request(struct guest *g, const struct id_scope *scope, const char *path,
		       struct word message, struct fs_args *in, struct caller *caller)
{
	struct task *t = find_task(g, in->id);

	if (in->op == FS_INTERRUPT) {
		if (t)
			fs_req_interrupt(&t->req);
		return;
	}
	if (t && t->req.is_answered)
		send_to_guest(g, REMOTE_ANSWER, in->id, t->answer.data, t->answer.len);
	/* Never run a duplicate of a request that is in progress or answered. */
	if (t || in->id < g->oldest)
		return;
	t = calloc(1, sizeof(*t));
	if (!t)
		return; /* the guest will resend it */
	in->who.pid = foreign_pid(g, in->who.pid);
	g->is_restricted |= scope != NULL;
	if (scope)
		guest_drop_groups(scope, &caller->who);
	if (caller->who.group_cnt || *caller->comm) {
		t->caller = *caller;
		caller->who.groups = NULL;
		t->caller.tgid = in->who.pid;
		caller_register(&t->caller);
		in->who.pid = t->caller.tid;
	}
	fs_req_init(&t->req, &g->transport, in);
	t->req.message = message;
	list_put(&g->tasks, &t->link);
	begin(g, &t->req, scope, path);
}

/* Finds or creates the guest. After NULL, the sender must start a session above *ret_newest. */
static struct guest *find_guest(struct fs *fs, uint32_t node, const struct remote_head *head,
				uint64_t *ret_newest)
{
	LIST_FOREACH_ENTRY(struct guest, g, &fs->guests, link) {
		if (g->node != node || g->is_ending ||
		    (g->session ^ head->session) & REMOTE_ROLE_MASK)
			continue;
		if (g->session == head->session)
			return g;
		/* Either the message is late, or the clock went back before the mount started. */
		if (g->session > head->session) {
			*ret_newest = g->session;
			return NULL;
		}
		guest_end(g);
	}
	return head->kind == REMOTE_FIRST ? guest_new(fs, node, head->session) : NULL;
}

/* Whether the request refers to a file that was lost. That happens if the session ended and a late
 * duplicate of its first request recreated it. */
static bool is_torn(const struct guest *g, const char *path, const struct fs_args *in)
{
	return !*path && in->id >= g->oldest && !find_task(g, in->id) && in->op != FS_RELEASE &&
	       guest_is_well_formed(in, false) && !find_file(g, in->fh);
}

void guest_on_request(struct fs *fs, uint32_t node, const struct id_scope *scope,
		      const struct remote_head *head, const void *data, size_t len)
{
	struct remote_head unknown = { .session = head->session, .kind = REMOTE_UNKNOWN };
	struct guest *g =
		is_here(fs, head->session) ? find_guest(fs, node, head, &unknown.serial) : NULL;
	struct caller caller;
	struct cursor c;
	struct word message;
	struct fs_args in;
	const char *path;
	size_t path_len;

	if (!g) {
		cluster_remote(fs->host, node, &unknown, NULL, 0);
		return;
	}
	cur_init(&c, data, len);
	path_len = cur_get_le16(&c);
	path = cur_get(&c, path_len);
	get_caller(&c, &caller);
	message.len = cur_left(&c);
	message.text = cur_get(&c, message.len);
	/* No operation accepts a request that cannot be decoded. */
	if (fs_wire_get_request(message, &in))
		in.op = FS_UNSUPPORTED;
	in.id = head->serial;
	if (c.err || !path_len || path[path_len - 1]) {
		/* Ignore a malformed request. */
	} else if (is_torn(g, path, &in)) {
		unknown.serial = g->session;
		guest_end(g);
		cluster_remote(fs->host, node, &unknown, NULL, 0);
	} else {
		guest_take_origin(g, path, path_len, &caller);
		on_request(g, scope, path, message, &in, &caller);
		forget_answered(g, head->oldest);
	}
	caller_fini(&caller);
}

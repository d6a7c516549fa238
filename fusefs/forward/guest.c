/*
 * Serves the requests that other brokers' mounts forward (see remote.h). Each such mount, a
 * *guest*, gets a libfuse session whose device is the network. Its requests are fed to libfuse as
 * if the kernel had sent them, and libfuse's replies are sent back.
 */
#include "fusefs/forward/guest.h"

#include "fusefs/backend_queues.h"
#include "fusefs/caller.h"
#include "fusefs/forward/guest_scope.h"
#include "fusefs/groups/member_state.h"
#include "fusefs/session.h"
#include "fusefs/write/last_line.h"

#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>

/* Internal requests are numbered from here. Forwarded requests have lower numbers. */
#define OWN_SERIALS (1ULL << 62)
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
	uint64_t serial, nodeid, fh;
	uint32_t opcode, uid, gid;
	bool is_done;
	struct buf answer;
	struct caller caller; /* registered if the request came with a name or groups */
};

/* ---- Internal requests ---- */

/* Runs a request that the guest's kernel would have sent, such as a lookup. Leaves the body of the
 * reply in g->own_answer. */
static int run_internal(struct guest *g, const struct fuse_in_header *who, uint32_t opcode,
			uint64_t nodeid, const void *body, size_t len, const char *name)
{
	size_t name_len = name ? strlen(name) + 1 : 0;
	struct fuse_in_header head = { .len = (uint32_t)(sizeof(head) + len + name_len),
				       .opcode = opcode,
				       .unique = OWN_SERIALS + ++g->own,
				       .nodeid = nodeid,
				       .uid = who->uid,
				       .gid = who->gid,
				       .pid = who->pid };
	struct fuse_out_header out = { .error = -ENOMEM };
	bool was_at_once = g->fs->is_at_once;
	struct buf b;

	buf_init(&b);
	buf_put(&b, &head, sizeof(head));
	buf_put(&b, body, len);
	buf_put(&b, name, name_len);
	buf_reset(&g->own_answer);
	g->fs->is_at_once = true;
	if (!buf_err(&b))
		fs_process(g->fs, g->se, b.data, b.len);
	g->fs->is_at_once = was_at_once;
	buf_fini(&b);
	if (g->own_answer.len >= sizeof(out)) {
		memcpy(&out, g->own_answer.data, sizeof(out));
		buf_consume(&g->own_answer, sizeof(out));
	}
	return out.error;
}

/* Resolves a path relative to the mount point, such as "groups/billing/members". */
static int find_node(struct guest *g, const struct fuse_in_header *who, const char *path,
		     uint64_t *ret)
{
	char part[NODE_NAME_MAX + 1];
	uint64_t id = FUSE_ROOT_ID;

	while (*path) {
		size_t len = strcspn(path, "/");
		int r;

		if (len > NODE_NAME_MAX)
			return -ENAMETOOLONG;
		memcpy(part, path, len);
		part[len] = '\0';
		r = run_internal(g, who, FUSE_LOOKUP, id, NULL, 0, part);
		if (r)
			return r;
		id = le64_load(g->own_answer.data);
		path += len + (path[len] == '/');
	}
	*ret = id;
	return 0;
}

/* ---- Replies ---- */

static void send_to_guest(struct guest *g, enum remote_kind kind, uint64_t serial,
			  const struct buf *b)
{
	struct remote_head head = { .kind = kind, .session = g->session, .serial = serial };

	g->fs->be.remote(g->fs->be.ctx, g->node, &head, b->data, b->len);
}

static struct task *find_task(const struct guest *g, uint64_t serial)
{
	LIST_FOREACH(pos, &g->tasks) {
		struct task *t = LIST_ENTRY(pos, struct task, link);

		if (t->serial == serial)
			return t;
	}
	return NULL;
}

static struct guest_file *find_file(const struct guest *g, uint64_t fh)
{
	LIST_FOREACH(pos, &g->files) {
		struct guest_file *f = LIST_ENTRY(pos, struct guest_file, link);

		if (f->fh == fh)
			return f;
	}
	return NULL;
}

static void forget_file(struct guest *g, struct guest_file *f)
{
	node_forget(g->fs, f->nodeid, 1);
	list_remove(&f->link);
	free(f);
}

/* Tracks an open file until it is closed. Returns false if out of memory. */
static bool remember_file(struct guest *g, const struct task *t, uint64_t fh)
{
	struct guest_file *f = malloc(sizeof(*f));

	if (!f)
		return false;
	*f = (struct guest_file){ .fh = fh, .nodeid = t->nodeid, .uid = t->uid, .gid = t->gid };
	list_init(&f->link);
	list_put(&g->files, &f->link);
	return true;
}

/* Whether this broker is the coordinator that the session needs. */
static bool is_here(const struct fs *fs, uint64_t session)
{
	return remote_node(fs, session, false) == fs->be.node;
}

static void describe_file(struct fs *fs, struct handle *h, struct buf *out)
{
	if (h->ops->describe)
		h->ops->describe(h, out);
	if (!h->sends_state)
		return;
	buf_put_u8(out, MEMBER_HAS_STATE);
	buf_put_u8(out, h->is_resumed ? MEMBER_RESUMED : MEMBER_RESTARTED);
	member_put_trailer(fs, h, 0, out);
}

static void put_trailer(struct guest *g, struct task *t, int err, size_t data_len)
{
	struct handle *h = find_file(g, t->fh) ? slots_find(&g->fs->files, t->fh) : NULL;

	if (h && h->sends_state && err != -EHOSTUNREACH)
		member_put_trailer(g->fs, h, data_len, &t->answer);
	else if (h && h->ops->put_trailer && !err)
		h->ops->put_trailer(h, &t->answer);
}

/* Caches and sends the reply to a task. body is the part after the FUSE header. */
static void finish(struct guest *g, struct task *t, const struct fuse_out_header *head,
		   const void *body, size_t len)
{
	const char *sentence = g->fs->remark;
	bool is_open = t->opcode == FUSE_OPEN;
	int err = head->error;

	if (is_open && !err && !remember_file(g, t, le64_load(body)))
		err = -ENOMEM;
	/* The client did not cause this error, so the guest must retry on the next coordinator. */
	else if ((err == -EINTR && g->is_ending) || (err && !is_here(g->fs, g->session)) ||
		 (err == -ENOTCONN && g->fs->ends))
		err = -EHOSTUNREACH;
	else if (t->opcode == FUSE_RELEASE && find_file(g, t->fh))
		forget_file(g, find_file(g, t->fh));
	else if (t->opcode == FUSE_LOOKUP && !err)
		node_forget(g->fs, le64_load(body), 1);
	buf_put_le32(&t->answer, (uint32_t)err);
	buf_put_le32(&t->answer, (uint32_t)g->fs->remark_err);
	buf_put_le16(&t->answer, (uint16_t)strlen(sentence));
	buf_put_str(&t->answer, sentence);
	*g->fs->remark = '\0';
	buf_put(&t->answer, body, err ? 0 : len);
	if (is_open && !err)
		describe_file(g->fs, slots_find(&g->fs->files, le64_load(body)), &t->answer);
	if (t->opcode == FUSE_READ || t->opcode == FUSE_WRITE)
		put_trailer(g, t, err, err ? 0 : len);
	t->is_done = true;
	if (!buf_err(&t->answer))
		send_to_guest(g, REMOTE_ANSWER, t->serial, &t->answer);
}

static void on_written(struct guest *g, const void *data, size_t len)
{
	struct fuse_out_header head;
	const uint8_t *body = (const uint8_t *)data + sizeof(head);
	struct task *t;

	memcpy(&head, data, sizeof(head));
	len -= sizeof(head);
	if (!head.unique) {
		struct buf b = { .data = (uint8_t *)(uintptr_t)body, .len = len };

		/* A notification. Only poll wakeups are passed on. */
		if (head.error == FUSE_NOTIFY_POLL)
			send_to_guest(g, REMOTE_NOTICE, 0, &b);
		return;
	}
	if (head.unique == OWN_SERIALS + g->own) {
		buf_put(&g->own_answer, data, sizeof(head) + len);
		return;
	}
	t = find_task(g, head.unique);
	if (t && !t->is_done)
		finish(g, t, &head, body, len);
}

static ssize_t on_writev(int fd, struct iovec *iov, int cnt, void *ctx)
{
	struct fs *fs = ctx;
	struct buf all;
	size_t len;

	buf_init(&all);
	for (int i = 0; i < cnt; i++)
		buf_put(&all, iov[i].iov_base, iov[i].iov_len);
	len = all.len;
	LIST_FOREACH_SAFE(pos, tmp, &fs->guests) {
		struct guest *g = LIST_ENTRY(pos, struct guest, link);

		/* If out of memory, drop the reply. The client has to interrupt the request. */
		if (g->fd != fd || buf_err(&all))
			continue;
		on_written(g, all.data, all.len);
		break;
	}
	buf_fini(&all);
	return (ssize_t)len;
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
	if (g->se)
		fuse_session_destroy(g->se);
	buf_fini(&g->own_answer);
	free(g);
}

/* Each mount gets its own range of process IDs, because the IDs of different machines and
 * containers collide. Returns the start of the range, or 0 if none is free. */
static uint32_t choose_pid_base(const struct fs *fs, uint32_t node)
{
	bool is_taken[PID_RANGE_CNT] = { false };

	LIST_FOREACH(pos, &fs->guests) {
		const struct guest *g = LIST_ENTRY(pos, struct guest, link);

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
	struct fuse_init_in init = { .major = FUSE_KERNEL_VERSION, .minor = 31 };
	struct fuse_in_header no_caller = { 0 };
	struct guest *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	*g = (struct guest){ .fs = fs, .node = node, .session = session, .fd = -1 };
	g->pid_base = choose_pid_base(fs, node);
	list_init(&g->link);
	list_init(&g->files);
	list_init(&g->tasks);
	buf_init(&g->own_answer);
	list_put(&fs->guests, &g->link);
	if (!fs_session_new(fs, on_writev, &g->se))
		g->fd = fuse_session_fd(g->se);
	if (!g->se || run_internal(g, &no_caller, FUSE_INIT, 0, &init, sizeof(init), NULL)) {
		guest_free(g);
		return NULL;
	}
	return g;
}

static void interrupt(struct guest *g, uint64_t serial)
{
	struct {
		struct fuse_in_header head;
		struct fuse_interrupt_in in;
	} m = { .head = { .len = sizeof(m), .opcode = FUSE_INTERRUPT, .unique = serial | 1 },
		.in = { .unique = serial } };

	fs_process(g->fs, g->se, &m, sizeof(m));
}

/* Interrupts the guest's requests. guest_step() frees the guest when all are answered. */
static void guest_end(struct guest *g)
{
	if (g->is_ending)
		return;
	g->is_ending = true;
	LIST_FOREACH(pos, &g->tasks) {
		const struct task *t = LIST_ENTRY(pos, struct task, link);

		if (!t->is_done)
			interrupt(g, t->serial);
	}
}

static bool is_busy(const struct guest *g)
{
	LIST_FOREACH(pos, &g->tasks)
		if (!LIST_ENTRY(pos, struct task, link)->is_done)
			return true;
	return false;
}

static void close_file(struct guest *g, struct guest_file *f)
{
	struct fuse_in_header no_caller = { 0 };
	struct fuse_release_in in = { .fh = f->fh, .release_flags = LAST_LINE_RELEASE_CUT };

	if (run_internal(g, &no_caller, FUSE_RELEASE, f->nodeid, &in, sizeof(in), NULL))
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
		const struct task *t = LIST_ENTRY(pos, struct task, link);

		if (t->is_done || t->fh != fh || t->opcode == FUSE_RELEASE)
			continue;
		interrupt(g, t->serial);
		is_busy |= !t->is_done;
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

void guest_step(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->guests) {
		struct guest *g = LIST_ENTRY(pos, struct guest, link);

		if (!is_here(fs, g->session) || !fs->be.broker_is_live(fs->be.ctx, g->node) ||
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

/* Opens the directory and reads at position 0, which builds the listing. The caller must close
 * *ret_fh. */
static int begin_listing(struct guest *g, const struct fuse_in_header *who, uint64_t nodeid,
			 const struct fuse_read_in *in, uint64_t *ret_fh)
{
	struct fuse_open_in open_in = { .flags = O_RDONLY };
	struct fuse_read_in first = *in;
	int r = run_internal(g, who, FUSE_OPENDIR, nodeid, &open_in, sizeof(open_in), NULL);

	if (r)
		return r;
	first.fh = *ret_fh = le64_load(g->own_answer.data);
	first.offset = 0;
	return run_internal(g, who, FUSE_READDIR, nodeid, &first, sizeof(first), NULL);
}

static void list_names(struct guest *g, struct task *t, const struct fuse_in_header *who,
		       const struct fuse_read_in *in)
{
	struct fuse_release_in end = { 0 };
	struct fuse_out_header out = { 0 };
	struct fuse_read_in next = *in;
	struct buf names;

	out.error = begin_listing(g, who, t->nodeid, in, &end.fh);
	next.fh = end.fh;
	if (!out.error && in->offset)
		out.error =
			run_internal(g, who, FUSE_READDIR, t->nodeid, &next, sizeof(next), NULL);
	buf_init(&names);
	buf_put(&names, g->own_answer.data, g->own_answer.len);
	if (end.fh && run_internal(g, who, FUSE_RELEASEDIR, t->nodeid, &end, sizeof(end), NULL))
		out.error = -EIO;
	if (buf_err(&names))
		out.error = -ENOMEM;
	finish(g, t, &out, names.data, names.len);
	buf_fini(&names);
}

/* Sets the node id in the request's header, from the path or else from the open file. */
static int place(struct guest *g, struct task *t, struct buf *m, const char *path)
{
	struct fuse_in_header *head = (void *)m->data;
	const struct guest_file *f;
	int r = 0;

	if (*path) {
		r = find_node(g, head, path, &t->nodeid);
	} else if (m->len >= sizeof(*head) + 8) {
		t->fh = le64_load(m->data + sizeof(*head));
		f = find_file(g, t->fh);
		t->nodeid = f ? f->nodeid : 0;
		r = f ? 0 : -EBADF;
	} else {
		r = -EBADMSG;
	}
	head->nodeid = t->nodeid;
	return r;
}

/* Without a range of its own, the guest's processes are hidden. */
static uint32_t foreign_pid(const struct guest *g, uint32_t pid)
{
	return g->pid_base ? g->pid_base + pid % SESSION_FOREIGN : 0;
}

static void on_reclaimed(struct guest *g, struct task *t)
{
	uint32_t shard = (uint32_t)MAX(g->session >> REMOTE_SHARD_SHIFT, 1) - 1;

	/* Otherwise the session ends, and the roll call is repeated. */
	if (!has_lost_member(g)) {
		g->fs->be.queues->on_reclaimed(g->fs->groups->ctx, g->node, shard);
		g->fs->groups->members_reclaimed(g->fs->groups->ctx, g->node, shard);
	}
	finish(g, t, &(struct fuse_out_header){ 0 }, NULL, 0);
}

/* Makes sure that a request of a restricted mount runs as a user in its scope. */
static int restrict_user(struct guest *g, const struct id_scope *scope, const char *path,
			 struct buf *m)
{
	struct fuse_in_header *head = (void *)m->data;
	const struct guest_file *f;

	if (!guest_is_well_formed(m, *path))
		return -EBADMSG;
	if (head->opcode == REMOTE_RECLAIMED) {
		head->uid = scope->uids.v[0].first;
		head->gid = scope->gids.v[0].first;
	}
	/* The kernel itself, or a process that has inherited the descriptor, acts as the opener. */
	f = *path ? NULL : find_file(g, le64_load(head + 1));
	if (f && !id_scope_admits(scope, head->uid, head->gid)) {
		head->uid = f->uid;
		head->gid = f->gid;
	}
	if (id_scope_admits(scope, head->uid, head->gid) ||
	    (!*path && (!f || head->opcode == FUSE_RELEASE)))
		return 0;
	snprintf(g->fs->remark, sizeof(g->fs->remark),
		 "the certificate of this client-only mount does not list uid %u and gid %u",
		 head->uid, head->gid);
	g->fs->remark_err = -EACCES;
	return -EACCES;
}

static void begin(struct guest *g, struct task *t, const struct id_scope *scope, const char *path,
		  struct buf *m)
{
	struct fuse_in_header *head = (void *)m->data;
	struct fuse_out_header out = { 0 };

	t->opcode = head->opcode;
	head->unique = t->serial;
	out.error = scope ? restrict_user(g, scope, path, m) : 0;
	t->uid = head->uid;
	t->gid = head->gid;
	if (!out.error)
		out.error = place(g, t, m, path);
	if (!out.error && t->opcode == FUSE_RELEASE && is_in_use(g, t->fh)) {
		/* This happens only when the guest's mount has ended. */
		find_file(g, t->fh)->is_closed = g->has_closed = true;
		t->fh = 0;
		out.error = -EINPROGRESS;
	}
	if (out.error)
		finish(g, t, &out, NULL, 0);
	else if (t->opcode == REMOTE_RECLAIMED)
		on_reclaimed(g, t);
	else if (t->opcode == FUSE_READDIR)
		list_names(g, t, head, (const void *)(head + 1));
	else
		fs_process(g->fs, g->se, m->data, m->len);
}

/* Drops the cached replies before `oldest`, which the guest has received. */
static void forget_answered(struct guest *g, uint64_t oldest)
{
	g->oldest = MAX(g->oldest, oldest);
	LIST_FOREACH_SAFE(pos, tmp, &g->tasks) {
		struct task *t = LIST_ENTRY(pos, struct task, link);

		if (t->serial < oldest && t->is_done)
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

static void on_request(struct guest *g, const struct id_scope *scope, uint64_t serial,
		       const char *path, struct buf *m, struct caller *caller)
{
	struct task *t = find_task(g, serial);
	struct fuse_in_header *head = (void *)m->data;

	if (head->opcode == FUSE_INTERRUPT) {
		interrupt(g, serial);
		return;
	}
	if (t && t->is_done)
		send_to_guest(g, REMOTE_ANSWER, serial, &t->answer);
	/* Never run a duplicate of a request that is in progress or answered. */
	if (t || serial < g->oldest)
		return;
	t = calloc(1, sizeof(*t));
	if (!t)
		return; /* the guest will resend it */
	head->pid = foreign_pid(g, head->pid);
	g->is_restricted |= scope != NULL;
	if (scope)
		guest_drop_groups(scope, &caller->who);
	if (caller->who.group_cnt || *caller->comm) {
		t->caller = *caller;
		caller->who.groups = NULL;
		t->caller.tgid = (int32_t)head->pid;
		caller_register(&t->caller);
		head->pid = (uint32_t)t->caller.tid;
	}
	t->serial = serial;
	buf_init(&t->answer);
	list_init(&t->link);
	list_put(&g->tasks, &t->link);
	begin(g, t, scope, path, m);
}

/* Finds or creates the guest. After NULL, the sender must start a session above *ret_newest. */
static struct guest *find_guest(struct fs *fs, uint32_t node, const struct remote_head *head,
				uint64_t *ret_newest)
{
	LIST_FOREACH(pos, &fs->guests) {
		struct guest *g = LIST_ENTRY(pos, struct guest, link);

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
static bool is_torn(const struct guest *g, uint64_t serial, const char *path, const struct buf *m)
{
	const struct fuse_in_header *head = (const void *)m->data;

	return !*path && serial >= g->oldest && !find_task(g, serial) &&
	       head->opcode != FUSE_RELEASE && m->len >= sizeof(*head) + 8 &&
	       !find_file(g, le64_load(m->data + sizeof(*head)));
}

void guest_on_request(struct fs *fs, uint32_t node, const struct id_scope *scope,
		      const struct remote_head *head, const void *data, size_t len)
{
	struct remote_head unknown = { .session = head->session, .kind = REMOTE_UNKNOWN };
	struct guest *g =
		is_here(fs, head->session) ? find_guest(fs, node, head, &unknown.serial) : NULL;
	struct caller caller;
	struct cursor c;
	struct buf m;
	const char *path;
	size_t path_len;

	if (!g) {
		fs->be.remote(fs->be.ctx, node, &unknown, NULL, 0);
		return;
	}
	cur_init(&c, data, len);
	path_len = cur_get_le16(&c);
	path = cur_get(&c, path_len);
	get_caller(&c, &caller);
	/* Copy the request, because libfuse needs aligned structs. */
	buf_init(&m);
	len = cur_left(&c);
	buf_put(&m, cur_get(&c, len), len);
	if (c.err || !path_len || path[path_len - 1] || buf_err(&m) ||
	    len < sizeof(struct fuse_in_header)) {
		/* Ignore a malformed request. */
	} else if (is_torn(g, head->serial, path, &m)) {
		unknown.serial = g->session;
		guest_end(g);
		fs->be.remote(fs->be.ctx, node, &unknown, NULL, 0);
	} else {
		guest_take_origin(g, path, path_len, &caller);
		on_request(g, scope, head->serial, path, &m, &caller);
		forget_answered(g, head->oldest);
	}
	buf_fini(&m);
	caller_fini(&caller);
}

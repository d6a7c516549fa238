/*
 * Decides which requests are forwarded to a coordinator, and builds them. See remote.h.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/groups/group.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"
#include "shared/callers/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#define PATH_LEN 1100
#define NO_THREAD INT32_MIN

/* Whether the request goes to the producer coordinator. A guest's request has already arrived. */
static bool is_for_producers(const struct fs *fs, enum node_kind kind)
{
	return (kind == NODE_PRODUCER || kind == NODE_PRODUCERS) && fs->remote &&
	       !fs_is_from(fs, FROM_GUEST);
}

/* Appends the name and groups of a thread, or empty ones for NO_THREAD. */
static void put_thread(struct buf *b, int32_t tid)
{
	uint32_t *gids = NULL;
	char comm[17] = "";
	unsigned cnt = 0;

	if (tid != NO_THREAD) {
		session_comm(tid, comm, sizeof(comm));
		/* If out of memory, only the primary group applies. */
		if (session_groups(tid, &gids, &cnt))
			cnt = 0;
	}
	buf_put(b, comm, sizeof(comm));
	buf_put_le32(b, cnt);
	buf_put(b, gids, cnt * sizeof(*gids));
	free(gids);
}

/* Only open, write, rmdir and readdir need the caller, unless the coordinator must check every
 * path. A file that is reopened on another coordinator has the caller of its first open. */
void remote_put_caller(struct buf *b, const struct remote_req *a)
{
	bool is_open = a->in.op == FS_OPEN;
	bool matters = is_open || a->in.op == FS_WRITE || a->in.op == FS_RMDIR ||
		       a->in.op == FS_READDIR || (a->path && be_is_restricted(a->r->fs->host));
	size_t start = b->len;

	if (matters && !a->req && a->f && a->f->caller.len) {
		buf_put(b, a->f->caller.data, a->f->caller.len);
		return;
	}
	/* Each thread may have its own name and groups. */
	put_thread(b, matters && a->req ? a->req->caller.pid : NO_THREAD);
	if (is_open && a->req && a->f && !a->f->caller.len && !buf_err(b))
		buf_put(&a->f->caller, b->data + start, b->len - start);
}

/* ---- Requests for open files ---- */

static struct remote_file *remote_file_new(struct fs *fs, struct handle *h, uint32_t flags)
{
	struct remote_key key = remote_file_key(fs, h);
	struct remote_file *f = calloc(1, sizeof(*f));
	char path[PATH_LEN];
	struct remote *r;

	if (!f)
		return NULL;
	handle_path(h, path, sizeof(path));
	if (!h->path)
		h->path = strdup(path);
	if (!h->path) {
		free(f);
		return NULL;
	}
	key.hash = remote_transaction_hash(h->path, NULL, key.hash);
	f->r = r = remote_of(fs, key);
	f->h = h;
	f->flags = flags;
	f->hash = key.hash;
	list_put(&r->files, &f->link);
	r->has_absent = true;
	return f;
}

/* From now on the file is forwarded. This releases its local state. */
static void attach(struct fs *fs, struct handle *h, struct remote_file *f)
{
	handle_set_ops(fs, h, &remote_file_ops, f);
	h->mode = READ_REMOTE;
	h->has_lost_member = false;
}

/* The files that the group coordinator serves. */
static bool is_remote_kind(enum node_kind kind)
{
	switch (kind) {
	case NODE_STREAM:
	case NODE_JOIN:
	case NODE_COMMIT:
	case NODE_SEEK:
	case NODE_REJECT:
	case NODE_ACK:
	case NODE_RECEIVE:
	case NODE_OFFSET:
	case NODE_MEMBER:
	case NODE_STATE:
	case NODE_LAG:
	case NODE_GROUP_LIST:
	case NODE_REDRIVE:
		return true;
	default:
		return false;
	}
}

bool remote_takes(struct fs *fs, struct fs_req *req, struct handle *h)
{
	/* The guest's own mount reopens the file. */
	if (h->is_guests_member)
		return false;
	if (h->ops == &remote_file_ops || h->has_lost_member || is_for_producers(fs, h->kind) ||
	    (remote_has_transactions(fs) && remote_is_of_transaction(h)))
		return true;
	if (!is_remote_kind(h->kind) || h->mode == READ_TEXT)
		return false;
	return ((group_is_control(h->kind) || h->kind == NODE_MEMBER) &&
		remote_adopt_streams(fs, req, h->group)) ||
	       remote_file_is_away(fs, h);
}

/* Returns the file's forwarding state. A file that was opened locally is handed over first. req
 * may be NULL for the file of a member or a worker. */
struct remote_file *remote_file_of(struct fs *fs, struct fs_req *req, struct handle *h,
				   uint64_t off)
{
	uint32_t flags = h->can_read && h->can_write ? O_RDWR : h->can_write ? O_WRONLY : O_RDONLY;
	struct handover state = { .next = off, .base = off };
	struct remote_file *f;

	if (h->ops == &remote_file_ops)
		return h->priv;
	f = remote_file_new(fs, h, flags);
	if (!f)
		return NULL;
	state.join = &f->join;
	state.member = &f->state;
	if (h->ops->hand_over)
		h->ops->hand_over(fs, h, &state);
	if (buf_err(&f->state))
		buf_reset(&f->state);
	if (h->mode == READ_QUEUE)
		put_thread(&f->caller, state.opener.pid);
	else if (h->member)
		be_member_caller(h->member, &f->caller, &state.opener);
	if (h->mode == READ_QUEUE || h->member)
		f->who = (struct fs_who){ state.opener.uid, state.opener.gid, state.opener.tgid };
	else
		f->who = remote_who(req);
	f->next = state.next;
	f->base = state.base;
	f->is_stale_due = state.is_torn;
	attach(fs, h, f);
	relay_put_mode(fs, h);
	remote_put(fs, f);
	return f;
}

void remote_take_lost(struct fs *fs)
{
	/* If out of memory, the file's next request hands it over. */
	LIST_FOREACH_ENTRY(struct handle, h, &fs->handles, link)
		if (h->has_lost_member && !h->is_guests_member)
			remote_file_of(fs, NULL, h, 0);
}

void remote_open(struct fs *fs, struct fs_req *req, struct handle *h, int flags)
{
	struct remote_file *f = remote_file_new(fs, h, (uint32_t)flags);
	struct member_opening o;

	if (f && member_get_opening(fs, &o) && member_set_keeper(h, &o)) {
		f->next = o.pos;
		f->reader = o.reader;
		buf_put(&f->state, o.state, o.state_len);
	}
	if (f) {
		f->session = caller_session(req->caller.pid);
		attach(fs, h, f);
		f->who = remote_who(req);
		remote_transaction_who(f->r, f);
	} else {
		fs_reply_err(req, -ENOMEM);
	}
	if (!f || !remote_open_there(f->r, f, req))
		handle_free(fs, h);
}

/* Gives an O_APPEND write an explicit position. A producer has one writer, so the size is known
 * locally. Returns false if it has failed the request. */
static bool place(struct fs *fs, struct fs_req *req, struct remote_file *f, struct fs_args *in)
{
	uint64_t unique = relay_unique(fs, NULL);

	if (f->is_in_doubt) {
		fs_refuse_handle(req, -ESTALE, f->h,
				 "the outcome of the last write is unknown: reopen the file to "
				 "append after the stored data");
		return false;
	}
	/* A write that is replayed after a restart keeps its position, since some may be stored. */
	if (!unique || unique != f->unique)
		f->pos = f->next;
	f->unique = unique;
	in->pos = f->pos;
	in->flags &= ~(uint32_t)O_APPEND;
	remote_put(fs, f);
	return true;
}

void remote_producer_opened(struct remote_file *f, const uint8_t *extra, size_t len)
{
	if (f->h->kind != NODE_PRODUCER || len < 16 || f->session)
		return;
	f->session = le64_load(extra);
	f->next = le64_load(extra + 8);
}

void remote_producer_wrote(struct remote_file *f, const struct remote_req *a, size_t len)
{
	f->next = MAX(f->next, a->in.pos + len);
	if (f->h->copy.owner)
		f->h->copy.end = a->in.pos + len;
	remote_put(a->r->fs, f);
}

bool remote_producer_synced(struct remote_req *a)
{
	if (a->in.op != FS_FSYNC || a->r->what != REMOTE_FOR_PRODUCERS || !a->f || !a->f->session ||
	    a->data.len)
		return false;
	buf_put_le64(&a->data, a->f->next);
	return true;
}

/* A reopen would find a new topic of the same name, which may belong to another shard. */
static bool refuse_deleted(struct fs_req *req, struct handle *h)
{
	if (h->kind != NODE_PRODUCER || !handle_is_gone(h))
		return false;
	fs_refuse_handle(req, -ESTALE, h, "the topic was deleted");
	return true;
}

static void remote_write(struct fs *fs, struct fs_req *req, struct handle *h,
			 const struct file_write *wr)
{
	struct fs_args in = { FS_WRITE, .node = req->in.node, .pos = wr->off,
			      .flags = (uint32_t)wr->flags, .data = { wr->data, wr->len } };
	struct remote_file *f = remote_file_of(fs, req, h, 0);

	if (!f) {
		fs_reply_err(req, -ENOMEM);
		return;
	}
	if (refuse_deleted(req, h) ||
	    (h->kind == NODE_PRODUCER && wr->flags & O_APPEND && !place(fs, req, f, &in)))
		return;
	remote_ask(f->r, req, f, in);
}

static void remote_lseek(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct remote_file *f = h->priv;

	remote_ask(f->r, req, f,
		   (struct fs_args){ FS_LSEEK, .pos = req->in.pos, .mode = req->in.mode });
}

static void remote_fsync(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct remote_file *f = remote_file_of(fs, req, h, 0);

	if (!f)
		fs_reply_err(req, -ENOMEM);
	else if (!refuse_deleted(req, h))
		remote_ask(f->r, req, f, (struct fs_args){ .op = FS_FSYNC });
}

static void remote_poll(struct fs *fs, struct fs_req *req, struct handle *h)
{
	const struct fs_args in = { FS_POLL, .poll_key = h->fh,
				    .flags = req->in.flags & FS_POLL_NOTIFY };
	struct remote_file *f = remote_file_of(fs, req, h, 0);

	handle_set_poller(req, h);
	/* Some shells poll before each byte. */
	if (f && f->record.len)
		fs_reply_value(req, POLLIN);
	else if (f)
		remote_ask(f->r, req, f, in);
	else
		fs_reply_err(req, -ENOMEM);
}

/* The state of a forwarded file in the relay. The last `join` request, a member's state and a
 * bytewise stream's record follow it. For a stream, `pos` is the length of that record, and
 * `unique` is its end. */
struct saved_remote {
	struct producer_copy copy;
	struct fs_who who;
	uint32_t padding;
	uint32_t is_torn; /* 2: a text was read to its end */
	uint32_t join_len;
	uint64_t session, unique, pos, is_in_doubt;
};

static_assert(offsetof(struct saved_remote, is_torn) == 40, "the layout of RELAY_VERSION");

void remote_put(struct fs *fs, const struct remote_file *f)
{
	struct saved_remote k = { .copy = f->h->copy,
				  .who = f->who,
				  .is_torn = f->is_whole ? 2 : f->is_torn || f->is_stale_due,
				  .join_len = (uint32_t)f->join.len,
				  .session = f->session,
				  .unique = f->h->kind == NODE_STREAM ? f->next : f->unique,
				  .pos = f->h->kind == NODE_STREAM ? f->record.len : f->pos,
				  .is_in_doubt = f->is_in_doubt };
	struct iovec iov[] = { { &k, sizeof(k) },
			       { f->join.data, f->join.len },
			       { f->state.data, f->state.len },
			       { f->record.data, f->record.len } };

	if (!fs->relay)
		return;
	/* Save the path instead, because the next process does not know the transactional id. */
	if (remote_is_of_transaction(f->h)) {
		k.join_len = (uint32_t)strlen(f->h->path) + 1;
		iov[1] = (struct iovec){ f->h->path, k.join_len };
	}
	relay_put_frontier(fs, f->h, f->next);
	relay_put_bytes(fs, f->h, iov, ARRAY_CNT(iov));
}

/* Restores the saved state. A file that was opened locally has saved it in its own format. */
static int restore_saved(struct remote_file *f, const struct buf *b)
{
	const struct saved_remote *k = (const void *)b->data;

	if (b->len && f->h->mode == READ_REMOTE) {
		const size_t record_len = f->h->kind == NODE_STREAM ? k->pos : 0;

		f->h->copy = k->copy;
		f->who = k->who;
		f->is_whole = k->is_torn == 2;
		f->is_stale_due = k->is_torn == 1;
		f->session = k->session;
		f->unique = k->unique;
		f->pos = k->pos;
		f->is_in_doubt = k->is_in_doubt;
		buf_put(&f->join, k + 1, k->join_len);
		buf_put(&f->state, b->data + sizeof(*k) + k->join_len,
			b->len - sizeof(*k) - k->join_len - record_len);
		/* A crash can come between saving the frontier and saving these bytes. */
		if (k->unique == f->next)
			buf_put(&f->record, b->data + b->len - record_len, record_len);
	} else if (b->len && f->h->ops->hand_over_saved) {
		struct handover state = { .next = f->next, .join = &f->join, .member = &f->state };

		f->h->ops->hand_over_saved(b, &state);
		f->is_stale_due = state.is_torn;
	}
	return buf_err(&f->join);
}

static int remote_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct remote_file *f = remote_file_new(fs, h, (uint32_t)saved->record->flags);
	int r;

	if (!f)
		return -ENOMEM;
	f->who = (struct fs_who){ saved->opener.uid, saved->opener.gid, saved->opener.tgid };
	f->next = saved->record->frontier;
	r = restore_saved(f, &saved->bytes);
	/* A roll call reopens the file before its process makes a request. */
	if (h->group && (h->group->is_queue || f->state.len) && f->who.pid)
		put_thread(&f->caller, f->who.pid);
	if (!r && remote_is_of_transaction(h) && f->join.len) {
		char *path = strdup((char *)f->join.data);

		if (path) {
			free(h->path);
			h->path = path;
			f->hash = remote_transaction_hash(path, NULL, 0);
			remote_file_route(f);
		}
		buf_reset(&f->join);
		r = path ? 0 : -ENOMEM;
	}
	attach(fs, h, f);
	relay_put_mode(fs, h);
	remote_put(fs, f);
	return r;
}

static void remote_close(struct fs *fs, struct handle *h)
{
	struct remote_file *f = h->priv;
	struct fs_args in = { .op = FS_RELEASE };
	struct remote *r;

	if (!f)
		return;
	r = f->r;
	in.fh = f->fh;
	if (member_close_reason(fs, h) == BE_CLOSE_RESTART)
		in.flags = FS_RELEASE_RESTART;
	if (h->marks.is_doubtful || (fs->ends && h->marks.is_forwarded))
		in.flags |= FS_RELEASE_CUT;
	LIST_FOREACH_SAFE(pos, tmp, &r->requests) {
		struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);

		/* Only requests that reopen the file can be pending, because the kernel does not
		 * release a file during a request. If the open is in flight, its reply closes the
		 * file. */
		if (a->f == f && a->in.op == FS_OPEN && a->sent_ms) {
			a->f = NULL;
			a->release_flags = in.flags & FS_RELEASE_RESTART;
		} else if (a->f == f) {
			remote_req_free(a);
		}
	}
	if (f->fh)
		remote_ask(r, NULL, NULL, in);
	remote_file_free(f);
}

bool remote_takes_read(struct file_read *rd)
{
	if (!remote_takes(rd->fs, rd->req, rd->h))
		return false;
	relay_hand_over(rd->fs, rd->p);
	unpark(rd->fs, rd->p);
	remote_read(rd);
	relay_take_back(rd->fs);
	return true;
}

/* A producer's file always reads as empty, so the coordinator is not asked. */
static void read_file(struct file_read *rd)
{
	if (rd->h->kind == NODE_PRODUCER)
		fs_reply_buf(rd->req, NULL, 0);
	else
		remote_read(rd);
}

static void remote_hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	const struct remote_file *f = h->priv;

	state->next = f->next;
	state->session = f->session;
	state->is_torn = f->is_torn;
	if (state->member)
		buf_put(state->member, f->state.data, f->state.len);
}

/* There is no open(): remote_open() replies later, when the other broker has answered. */
const struct file_ops remote_file_ops = {
	.release = remote_close,
	.drain = remote_drain,
	.hand_over = remote_hand_over,
	.read = read_file,
	.write = remote_write,
	.fsync = remote_fsync,
	.poll = remote_poll,
	.lseek = remote_lseek,
	.forward_read = remote_takes_read,
	.restore = remote_resume,
};

void remote_end(struct fs *fs)
{
	struct remote *r;

	for (uint32_t i = 0; fs->remote && (r = remote_at(fs, i)); i++) {
		LIST_FOREACH_SAFE(pos, tmp, &r->requests) {
			struct remote_req *a = LIST_ENTRY(pos, struct remote_req, link);

			if (a->req)
				fs_reply_err(a->req, -ENOTCONN);
			if (a->in.op != FS_RELEASE)
				remote_req_free(a);
		}
	}
}

/* ---- Requests by name ---- */

static void path_of(const struct fs *fs, const struct where *w, char *buf, size_t len)
{
	const struct remote *r;

	node_path(w, NULL, buf, len);
	for (uint32_t i = 0; is_nameless(w) && (r = remote_at(fs, i)); i++) {
		LIST_FOREACH(pos, &r->files) {
			const struct handle *h = LIST_ENTRY(pos, struct remote_file, link)->h;

			if (h->node == w->node)
				snprintf(buf, len, "%s", h->path);
		}
	}
}

/* Forwards a request about the node `dir`, or about the request's name in it. */
static struct remote_req *forward_path(struct fs_req *req, const struct where *dir,
				       struct fs_args in)
{
	const char *name = req->in.name;
	struct remote_key key = remote_key(dir);
	struct fs *fs = req->fs;
	struct remote_req *a;
	char path[PATH_LEN];

	/* The group of an rmdir only selects the shard. */
	path_of(fs, in.op == FS_RMDIR ? &(struct where){ .kind = dir->kind } : dir, path,
		sizeof(path));
	key.hash = remote_transaction_hash(path, name, key.hash);
	a = remote_ask(remote_of(fs, key), req, NULL, in);
	if (!a)
		return NULL;
	a->path = strdup(path);
	a->name = name ? strdup(name) : NULL;
	a->hash = key.hash;
	if (a->path && (a->name || !name))
		return a;
	fs_reply_err(req, -ENOMEM);
	remote_req_free(a);
	return NULL;
}

bool remote_is_text(enum node_kind kind)
{
	return kind == NODE_STATE || kind == NODE_LAG || kind == NODE_MEMBER ||
	       kind == NODE_OFFSET || kind == NODE_GROUP_LIST || kind == NODE_REDRIVE;
}

static bool reads_status(const struct remote_req *a)
{
	struct where w = { .kind = a->f ? a->f->h->kind : NODE_NONE };

	if (!a->f && !node_find(a->r->fs, a->in.node, &w))
		return false;
	/* These two are the only names in a group's directory that the coordinator looks up. */
	return w.kind == NODE_LAG || w.kind == NODE_STATE || w.kind == NODE_GROUP_LIST ||
	       (w.kind == NODE_GROUP && a->in.op == FS_LOOKUP);
}

const char *remote_why_give_up(const struct remote *r, const struct remote_req *a)
{
	if (!r->node && !parts_have_quorum(r->fs->parts) && reads_status(a))
		return "the groups have no coordinator, and there is no quorum to elect one";
	if (r->mono_ms - a->since_ms < r->fs->be.timeout_ms)
		return NULL;
	return r->what == REMOTE_FOR_GROUPS
		       ? "the group coordinator did not respond within request.timeout.ms: the "
			 "outcome is unknown"
		       : "no broker acknowledged the request within request.timeout.ms: use stat "
			 "to see how many bytes are stored";
}

bool remote_has_size(const struct fs *fs, const struct where *w)
{
	enum node_kind kind = w->kind;

	return is_for_producers(fs, kind) ||
	       (remote_is_text(kind) && kind != NODE_GROUP_LIST && kind != NODE_REDRIVE &&
		remote_is_away(fs, w->group)) ||
	       (remote_has_transactions(fs) &&
		(kind == NODE_TRANSACTION || kind == NODE_TRANSACTION_CONTROL ||
		 kind == NODE_TRANSACTION_STATE));
}

/* __consumer_offsets is created with the first group or id. Until then there is no coordinator. */
static bool has_ids(const struct fs *fs, enum node_kind dir)
{
	return dir == NODE_TRANSACTIONS && remote_has_transactions(fs) &&
	       host_topic_find(fs->host, "__consumer_offsets");
}

bool remote_knows_name(struct fs *fs, struct fs_req *req, const struct where *dir, const char *name)
{
	if (is_for_producers(fs, dir->kind))
		return !where_is_gone(dir);
	if (has_ids(fs, dir->kind))
		return true;
	if (!dir->group || dir->group->deleted)
		return false;
	if (dir->kind == NODE_MEMBERS && remote_adopt_streams(fs, req, dir->group))
		return true;
	if (!remote_is_away(fs, dir->group))
		return false;
	return dir->kind == NODE_MEMBERS || dir->kind == NODE_OFFSETS_TOPIC ||
	       (dir->kind == NODE_GROUP && (!strcmp(name, "state") || !strcmp(name, "lag")));
}

void remote_look_up(struct fs_req *req, const struct where *dir)
{
	forward_path(req, dir, (struct fs_args){ FS_LOOKUP, .node = req->in.node });
}

void remote_attr(struct fs_req *req, const struct where *w)
{
	if (w->kind == NODE_MEMBER && req->in.op == FS_GETATTR)
		remote_adopt_streams(req->fs, req, w->group);
	forward_path(req, w, (struct fs_args){ FS_GETATTR, .node = req->in.node });
}

bool remote_lists(const struct fs *fs, const struct where *dir)
{
	enum node_kind kind = dir->kind;
	bool is_coordinators =
		kind == NODE_MEMBERS || kind == NODE_OFFSETS || kind == NODE_OFFSETS_TOPIC;

	return is_for_producers(fs, kind) || has_ids(fs, kind) ||
	       (is_coordinators && remote_is_away(fs, dir->group));
}

void remote_list(struct fs_req *req, const struct where *dir)
{
	struct remote_req *a =
		forward_path(req, dir,
			     (struct fs_args){ FS_READDIR, .node = req->in.node, .pos = req->in.pos,
					       .size = req->in.size });

	if (a && dir->kind == NODE_TRANSACTIONS)
		remote_transactions_list(a);
}

void remote_rmdir(struct fs_req *req, enum node_kind kind)
{
	struct be_group *g =
		kind == NODE_GROUPS ? be_group_find(req->fs->host, req->in.name) : NULL;
	struct where dir = { .kind = kind, .group = g };
	struct remote_req *a = forward_path(req, &dir, (struct fs_args){ FS_RMDIR, .node = kind });

	if (a && g)
		a->group = g->serial;
}

void remote_mkdir(struct fs_req *req)
{
	const struct where dir = { .kind = NODE_TRANSACTIONS };

	forward_path(req, &dir,
		     (struct fs_args){ FS_MKDIR, .node = dir.kind, .mode = req->in.mode });
}

#include "fusefs/permission/permission.h"

#include "fusefs/forward/guest.h"
#include "fusefs/session.h"
#include "fusefs/trash.h"
#include "shared/backend/backend_access.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <stdio.h>

/* The kernel sets this flag when it opens a file for execve(). */
#define OPEN_EXEC 0x20

/* The check of one request. After the first denial, further questions have no effect. */
struct check {
	struct fs *fs;
	struct fs_req *req;
	struct be_caller caller;
	struct where w; /* the request's node */
	struct target target;
	int err;
	struct be_why why;
};

/* ---- Decisions ---- */

static enum acl_verdict decide(const struct check *k, const struct be_caller *c,
			       const struct acl_object *on, enum acl_op op, unsigned want)
{
	return host_decide_caller(k->fs->host, c, on, op, want);
}

static bool is_checked_by_kernel(const struct fs *fs)
{
	return fs->kernel_checks && fs_is_from(fs, FROM_KERNEL);
}

/* On the socket, root has every capability and other users have none. */
static bool is_capable(const struct check *k, uint64_t capabilities)
{
	if (!fs_is_from(k->fs, FROM_KERNEL))
		return !k->caller.uid;
	return session_capabilities(k->caller.pid, k->caller.uid) & capabilities;
}

/* Whether a capability overrides the mode bits. */
static bool overrides(const struct check *k, const struct acl_object *on, unsigned want)
{
	bool only_reads = !(want & (S_ISDIR(on->mode) ? MAY_WRITE : ~(unsigned)MAY_READ));

	if (want & MAY_OWN)
		return is_capable(k, 1U << CAP_FOWNER);
	return is_capable(k, 1U << CAP_DAC_OVERRIDE | (unsigned)only_reads << CAP_DAC_READ_SEARCH);
}

/* Root is exempt from rules, but needs its capabilities to override the mode bits. */
static bool root_may(const struct check *k, const struct acl_object *on, unsigned want)
{
	const uint32_t stand_in = UINT32_MAX - 1;
	struct acl_object bare = { .uid = on->uid ?: stand_in, .gid = on->gid, .mode = on->mode };
	struct be_caller c = k->caller;

	if (!on->uid && (on->mode >> 6 & 7 & want) == (want & 7))
		return true;
	c.uid = stand_in;
	return overrides(k, on, want) || acl_is_allowed(decide(k, &c, &bare, ACL_ALL, want));
}

static enum acl_verdict judge(const struct check *k, const struct acl_object *on, enum acl_op op,
			      unsigned want)
{
	enum acl_verdict v;

	if (is_checked_by_kernel(k->fs) &&
	    (!k->caller.uid || !permission_ignores_bit(k->fs, &k->caller, on, want)))
		return decide(k, &k->caller, on, op, 0);
	v = decide(k, &k->caller, on, op, want);
	if (!k->caller.uid && v != ACL_DENIED_BY_CERTIFICATE)
		return root_may(k, on, want) ? ACL_ALLOWED_BY_MODE : ACL_DENIED_BY_MODE;
	return v == ACL_DENIED_BY_MODE && overrides(k, on, want) ? ACL_ALLOWED_BY_MODE : v;
}

static void deny(struct check *k, const struct acl_object *on, enum acl_op op, unsigned want,
		 enum acl_verdict v)
{
	k->err = v == ACL_DENIED_BY_MODE && want & MAY_OWN ? -EPERM : -EACCES;
	host_explain(k->fs->host, k->caller.uid, on, op, want, v, &k->why);
}

static void require(struct check *k, const struct acl_object *on, enum acl_op op, unsigned want)
{
	enum acl_verdict v = k->err ? ACL_ALLOWED_BY_MODE : judge(k, on, op, want);

	if (!acl_is_allowed(v))
		deny(k, on, op, want, v);
}

/* `want` has any of MAY_READ, MAY_WRITE and MAY_SEARCH. */
static void require_bits(struct check *k, unsigned want)
{
	const struct target *t = &k->target;

	if (want & MAY_WRITE)
		require(k, &t->on, t->write, MAY_WRITE);
	if (want & MAY_READ)
		require(k, &t->on, t->read, MAY_READ);
	if (want & MAY_SEARCH && t->is_dir)
		require(k, &t->on, t->search, MAY_SEARCH);
	if (want & MAY_SEARCH && !t->is_dir && !k->err)
		k->err = why_fail(&k->why, -EACCES, "this file is not executable");
}

/* Makes w the subject of the following questions. */
static void begin(struct check *k, struct fs_req *req, const struct where *w)
{
	k->fs = req->fs;
	k->req = req;
	k->err = 0;
	k->w = *w;
	fs_caller(req, &k->caller);
	target_of(k->fs, &k->w, &k->target);
}

/* Returns false if it has rejected the request. */
static bool passes(const struct check *k, const char *name)
{
	if (k->err)
		fs_refuse(k->req, k->err, &k->w, name, "%s", k->why.text);
	return !k->err;
}

/* ---- Files ---- */

/* A file that accepts records returns only the offsets of its own writes. */
static bool reads_own_results(enum node_kind kind)
{
	return node_appends(kind) || kind == NODE_PRODUCER || kind == NODE_TRANSACTION_DATA ||
	       kind == NODE_TRANSACTION_KEY;
}

/* Adapts the target's operations to a file that is opened for writing. */
static void choose_write(struct check *k)
{
	struct target *t = &k->target;

	if (reads_own_results(k->w.kind))
		t->read = t->write;
	/* `alter` permits adding partitions. The broker checks each setting when it is written. */
	if (k->w.kind == NODE_CONFIG && k->caller.uid &&
	    !acl_is_allowed(judge(k, &t->on, t->write, MAY_WRITE)) &&
	    acl_is_allowed(judge(k, &t->on, ACL_ALTER, MAY_WRITE)))
		t->write = ACL_ALTER;
}

static void require_open(struct check *k, uint32_t flags)
{
	const uint32_t access = flags & O_ACCMODE;

	if (access != O_RDONLY)
		choose_write(k);
	require_bits(k, (access != O_WRONLY ? MAY_READ : 0) |
				(access != O_RDONLY || flags & O_TRUNC ? MAY_WRITE : 0) |
				(flags & OPEN_EXEC ? MAY_SEARCH : 0));
}

/* Returns false if no rule can apply to the open file. */
static bool begin_handle(struct check *k, struct fs *fs, const struct handle *h)
{
	k->fs = fs;
	k->err = 0;
	k->w = (struct where){ .kind = h->kind,
			       .topic = h->topic,
			       .group = h->group,
			       .transaction = h->node ? h->node->transaction : h->transaction,
			       .node = h->node };
	if (!h->uid || h->mode == READ_LOST || guest_is_trusted(fs) ||
	    (!h->node && (h->kind == NODE_SCHEMA || h->kind == NODE_SUBJECT_CONFIG)))
		return false;
	target_of(fs, &k->w, &k->target);
	if (h->can_write)
		choose_write(k);
	return k->target.on.type;
}

static enum acl_op op_of(const struct check *k, const struct handle *h)
{
	return h->can_write ? k->target.write : k->target.read;
}

void permission_on_open(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	struct check k;

	fs_caller(req, &k.caller);
	h->access_generation = fs->access_generation;
	h->is_allowed_by_rule = begin_handle(&k, fs, h) &&
				decide(&k, &k.caller, &k.target.on, op_of(&k, h),
				       h->can_write ? MAY_WRITE : MAY_READ) == ACL_ALLOWED_BY_RULE;
}

int permission_recheck(struct fs_req *req, struct handle *h, struct be_why *why)
{
	struct fs *fs = req->fs;
	struct check k;

	if (!permission_is_due(fs, h))
		return 0;
	fs_caller(req, &k.caller);
	if (begin_handle(&k, fs, h))
		return permission_recheck_on(req, h, &k.target.on, op_of(&k, h), why);
	h->access_generation = fs->access_generation;
	return 0;
}

/* ---- Attributes ---- */

/* A writer sees the attributes of its own new value. */
static bool is_hidden_value(const struct where *w)
{
	return w->node && w->node->is_write_only && !w->node->writers;
}

void permission_access(struct fs_req *req, const struct where *w)
{
	const unsigned mask = req->in.mode;
	struct check k;

	if (where_is_gone(w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	begin(&k, req, w);
	/* chdir() sends this request. */
	if (k.target.is_dir)
		key_dir_enter(&k.fs->keys, k.w.key);
	if (mask & MAY_WRITE)
		choose_write(&k);
	/* Whether the value exists is part of the records. */
	require_bits(&k, mask ?: is_hidden_value(w) ? MAY_READ : 0);
	/* A listing asks this of each entry. That is not an attempt, so `errors` omits it. */
	if (k.target.is_dir && mask & MAY_READ)
		fs_reply_err(req, k.err);
	else if (passes(&k, NULL))
		fs_reply_err(req, 0);
}

static bool is_in_group(const struct check *k, uint32_t gid)
{
	struct acl_object members_only = { .uid = UINT32_MAX, .gid = gid, .mode = 0040 };
	struct be_caller c = k->caller;

	c.uid = c.uid ?: UINT32_MAX - 1;
	return acl_is_allowed(decide(k, &c, &members_only, ACL_ALL, MAY_READ));
}

/* Only root can give a resource away. Its owner can choose any of their own groups. */
static void require_chown(struct check *k, const struct fs_args *in)
{
	const struct acl_object *on = &k->target.on;

	if (is_capable(k, 1U << CAP_CHOWN))
		return;
	require(k, on, ACL_ALL, MAY_OWN);
	if (k->err || is_checked_by_kernel(k->fs))
		return;
	if (in->flags & FS_SET_UID && in->uid != on->uid)
		snprintf(k->why.text, sizeof(k->why.text), "only root can change the owner");
	else if (in->flags & FS_SET_GID && in->gid != on->gid && !is_in_group(k, in->gid))
		snprintf(k->why.text, sizeof(k->why.text), "uid %u is not in group %u",
			 k->caller.uid, in->gid);
	else
		return;
	k->err = -EPERM;
}

static void require_setattr(struct check *k, const struct fs_args *in)
{
	const struct acl_object *on = &k->target.on;
	uint32_t to_set = in->flags;

	if (to_set & FS_SET_SIZE) {
		/* The times that come with a truncation are not the caller's. */
		to_set &= ~FS_SET_TIMES;
		require_bits(k, in->fh ? 0 : MAY_WRITE);
	}
	if (to_set & (FS_SET_UID | FS_SET_GID))
		require_chown(k, in);
	if (to_set & FS_SET_MODE ||
	    (to_set & FS_SET_TIMES && (to_set & FS_SET_TIMES_NOW) != FS_SET_TIMES_NOW))
		require(k, on, ACL_ALL, MAY_OWN);
	else if (to_set & FS_SET_TIMES && !acl_is_allowed(judge(k, on, ACL_ALL, MAY_OWN)))
		require_bits(k, MAY_WRITE);
}

/* ---- Directories ---- */

/* The kernel's own check of a lookup does not include the read bit. */
static void require_records(struct check *k)
{
	const struct acl_object *on = &k->target.on;
	const enum acl_verdict v = decide(k, &k->caller, on, ACL_READ, MAY_READ);

	if (!k->err && !acl_is_allowed(v) &&
	    (v != ACL_DENIED_BY_MODE || !overrides(k, on, MAY_READ)))
		deny(k, on, ACL_READ, MAY_READ, v);
}

bool permission_may_read_records(struct fs_req *req, const struct where *dir)
{
	struct check k;

	begin(&k, req, dir);
	require_records(&k);
	return !k.err;
}

/* Checks a request that adds a name to a directory, or that removes one. */
static void require_change(struct check *k, const char *name, bool removes)
{
	if (k->w.kind == NODE_SUBJECT)
		k->target.write = !strcmp(name, "config") ? ACL_ALTER_CONFIGS
				  : removes		  ? ACL_DELETE
							  : ACL_WRITE;
	require_bits(k, MAY_WRITE | MAY_SEARCH);
}

/* The directories that contain resources are sticky: a resource can be removed by its owner and by
 * the owner of the directory. */
static void require_removal(struct check *k, const char *name)
{
	struct target t;

	require_change(k, name, true);
	if (target_find(k->fs, k->w.kind, name, &t))
		require(k, &t.on, ACL_DELETE, k->caller.uid == k->fs->uid ? 0 : MAY_OWN);
}

/* It also takes the bits for others from the mode if the caller is confined. */
static void require_mkdir(struct check *k, struct fs_args *in)
{
	const struct acl_object on = { .type = target_type_in(k->w.kind), .name = in->name };

	require_change(k, in->name, false);
	if (on.type)
		require(k, &on, ACL_CREATE, 0);
	if (on.type && host_confines_caller(k->fs->host, &k->caller))
		in->mode &= ~(uint32_t)S_IRWXO;
}

static bool admits_rename(struct check *k, const struct fs_args *in)
{
	struct where to;

	require_removal(k, in->name);
	/* The broker checks a restore itself. */
	if (k->err || node_is_trash(k->w.kind) || !node_find(k->fs, in->new_dir, &to))
		return passes(k, in->name);
	begin(k, k->req, &to);
	require_change(k, in->new_name, false);
	return passes(k, in->new_name);
}

bool permission_admits(struct fs_req *req, const struct where *w)
{
	struct fs_args *in = &req->in;
	struct check k;

	if ((in->op == FS_GETATTR && !is_hidden_value(w)) || in->op == FS_ACCESS ||
	    guest_is_trusted(req->fs))
		return true;
	begin(&k, req, w);
	if (in->op == FS_RENAME)
		return admits_rename(&k, in);
	if (in->op == FS_LOOKUP)
		require_bits(&k, k.target.on.type ? MAY_SEARCH : 0);
	else if (in->op == FS_GETATTR)
		require_records(&k);
	else if (in->op == FS_OPEN)
		require_open(&k, in->flags);
	else if (in->op == FS_OPENDIR)
		require_bits(&k, MAY_READ);
	else if (in->op == FS_SETATTR)
		require_setattr(&k, in);
	else if (in->op == FS_MKDIR)
		require_mkdir(&k, in);
	else if (in->op == FS_RMDIR || in->op == FS_UNLINK)
		require_removal(&k, in->name);
	else
		require_change(&k, in->name, false);
	if (k.err && in->op == FS_UNLINK && (w->kind == NODE_ROOT || w->kind == NODE_CLUSTER))
		fs_add_remover(req->fs, req->caller.pid, 0);
	return passes(&k, in->name);
}

/*
 * Keeps a process a member of its groups when their coordinator moves (remote.h). Its files are
 * reopened on the next coordinator at a roll call or at their next request. Some requests act as
 * the member, such as a commit or a look at members/self. They can come first, so they reopen those
 * files too.
 */
#include "fusefs/forward/guest.h"
#include "fusefs/forward/remote_impl.h"

#include "fusefs/groups/group.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

void remote_member_open(const struct remote_file *f, struct remote_req *a)
{
	const struct member_opening o = { .is_socket = f->h->is_socket_member,
					  .pos = f->next,
					  .state = f->state.data,
					  .state_len = f->state.len,
					  .roaming = f->h->roaming,
					  .reader = f->reader };

	if (f->h->kind == NODE_STREAM || f->h->kind == NODE_JOIN)
		member_put_opening(&a->data, &o);
}

void remote_member_opened(struct remote_file *f, const uint8_t *extra, size_t len)
{
	f->gets_state = (f->h->kind == NODE_STREAM || f->h->kind == NODE_JOIN) && len > 2 &&
			*extra == MEMBER_HAS_STATE;
	buf_reset(&f->state);
	f->reader = 0;
	if (!f->gets_state)
		return;
	member_take_trailer(f->h, &f->state, extra + 2, len - 2);
	f->h->has_continued = extra[1] == MEMBER_RESUMED;
	if (f->h->has_continued) {
		f->is_torn = f->is_stale_due;
		f->is_stale_due = false;
	}
}

void remote_member_check_wait(struct remote_req *a)
{
	const struct stream_options *o = a->f ? &a->f->h->options : NULL;

	if (!a->asked_ms)
		a->asked_ms = a->r->mono_ms;
	if (a->in.op == FS_READ && o && o->has_wait && a->r->mono_ms - a->asked_ms > o->wait_ms)
		a->in.flags |= READ_HAS_WAITED;
}

/* A mount that shuts down does not return, so the group must not wait for its members. */
int remote_drain(struct fs *fs, struct handle *h, struct be_why *why)
{
	struct remote_file *f = h->priv;

	if (!fs->ends || !f->fh || !f->state.len || h->is_socket_member)
		return 0;
	remote_ask(f->r, NULL, NULL, (struct fs_args){ FS_RELEASE, .fh = f->fh });
	f->fh = 0;
	f->is_refused = true;
	return 0;
}

bool remote_is_closing(const struct fs *fs)
{
	const struct remote *r;

	for (uint32_t i = 0; fs->remote && (r = remote_at(fs, i)); i++)
		LIST_FOREACH(pos, &r->requests)
			if (LIST_ENTRY(pos, struct remote_req, link)->in.op == FS_RELEASE)
				return true;
	return false;
}

static bool is_member(const struct remote_file *f)
{
	return f->h->kind == NODE_STREAM || f->state.len;
}

bool remote_adopt_streams(struct fs *fs, struct fs_req *req, const struct be_group *g)
{
	struct remote_key key = { REMOTE_FOR_GROUPS, g ? g->hash : 0 };
	const struct remote *r =
		fs->remote && !fs_is_from(fs, FROM_GUEST) ? remote_of(fs, key) : NULL;
	struct fs_who who;

	if (r && fs->has_lost_members)
		remote_take_lost(fs);
	if (!r || list_is_empty(&r->files))
		return false;
	who = remote_who(req);
	LIST_FOREACH_ENTRY(const struct remote_file, f, &r->files, link)
		if (is_member(f) && f->h->group == g && f->who.pid == who.pid)
			return true;
	return false;
}

/* Whether the result depends on which group member the calling process is. */
static bool is_of_member(const struct remote_req *a)
{
	struct where w;

	if (a->in.op == FS_LOOKUP)
		return !strcmp(a->name, "self");
	if (a->in.op == FS_GETATTR)
		return node_find(a->r->fs, a->in.node, &w) && w.kind == NODE_MEMBER;
	if (a->in.op == FS_OPEN)
		return a->f && a->f->h->kind == NODE_MEMBER;
	return a->in.op == FS_WRITE && group_is_control(a->f->h->kind);
}

/* A process commits, seeks or rejects as a group member, so its streams must first be open on the
 * coordinator. Starts those opens, and returns whether the request must wait for them. */
bool remote_waits_for_member(struct remote *r, const struct remote_req *a)
{
	bool waits = false;

	if (!r->has_absent || !is_of_member(a))
		return false;
	r->has_absent = false;
	LIST_FOREACH_ENTRY(struct remote_file, f, &r->files, link) {
		if ((f->fh && !f->is_opening) || f->is_refused || !is_member(f))
			continue;
		r->has_absent = true;
		if (f->who.pid != a->in.who.pid)
			continue;
		waits = true;
		if (!f->is_opening)
			(void)remote_open_there(r, f, NULL);
	}
	return waits;
}

void remote_put_path(struct buf *b, const struct remote_req *a)
{
	const char *path = a->path ? a->path : "";
	char host[GUEST_HOST_LEN], more[GUEST_HOST_LEN + 24];
	size_t len = 0;

	if (a->in.op == FS_OPEN) {
		guest_host(a->r->fs, 0, host);
		len = 1 + (size_t)snprintf(more, sizeof(more), "%s%c%lld", host, 0,
					   a->f ? (long long)a->f->read_ms : 0);
	}
	buf_put_le16(b, (uint16_t)(strlen(path) + 1 + len));
	buf_put(b, path, strlen(path) + 1);
	buf_put(b, more, len);
}

size_t remote_take_state(const struct remote_req *a, int err, const uint8_t *body, size_t len)
{
	if (!a->f || !a->f->gets_state || (a->in.op != FS_READ && a->in.op != FS_WRITE))
		return len;
	len = member_take_trailer(a->f->h, &a->f->state, body, len);
	if (err)
		remote_put(a->r->fs, a->f);
	return len;
}

/* A write that was not synced is lost if all replicas lose power, and the next coordinator cannot
 * tell. Syncing what remains would then report a false success. */
bool remote_is_sync_in_doubt(const struct remote_req *a)
{
	struct remote_file *f = a->f;
	uint64_t unsynced;

	if (!f || !group_is_control(f->h->kind) || f->h->kind == NODE_GROUP_CONFIG)
		return false;
	unsynced = f->pos;
	if (a->in.op == FS_WRITE && !unsynced)
		f->pos = a->in.flags & (O_SYNC | O_DSYNC) ? 0 : a->r->session;
	else if (a->in.op == FS_FSYNC)
		f->pos = 0;
	if (f->pos != unsynced)
		remote_put(a->r->fs, f);
	return a->in.op == FS_FSYNC && unsynced && unsynced != a->r->session;
}

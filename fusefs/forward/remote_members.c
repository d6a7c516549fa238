/*
 * Keeps a process a member of its groups when their coordinator moves (remote.h). A stream is
 * reopened on the next coordinator at its next read. Some requests act as the member, such as a
 * commit or a look at members/self. They can come before that read, so they reopen the stream too.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/backend_groups.h"
#include "fusefs/groups/group.h"
#include "fusefs/session.h"

#include <string.h>

static void adopt(struct fs *fs, fuse_req_t req, const struct be_group *g, uint32_t tgid)
{
	fs->has_moved_members = false;
	LIST_FOREACH(pos, &fs->handles) {
		struct handle *h = LIST_ENTRY(pos, struct handle, link);

		/* If out of memory, the stream's next read hands it over. */
		if (h->has_moved_member && h->group == g && (uint32_t)h->tgid == tgid)
			(void)remote_file_of(fs, req, h, 0);
		fs->has_moved_members |= h->has_moved_member;
	}
}

bool remote_adopt_streams(struct fs *fs, fuse_req_t req, const struct be_group *g)
{
	struct remote_key key = { REMOTE_FOR_GROUPS, g ? g->hash : 0 };
	const struct remote *r = fs->remote && !fs_is_guest(fs) ? remote_of(fs, key) : NULL;
	struct fuse_in_header who = { 0 };

	if (!r || (list_is_empty(&r->files) && !fs->has_moved_members))
		return false;
	remote_set_who(req, &who);
	if (fs->has_moved_members && !session_is_hidden((int32_t)who.pid))
		adopt(fs, req, g, who.pid);
	LIST_FOREACH(pos, &r->files) {
		const struct remote_file *f = LIST_ENTRY(pos, struct remote_file, link);

		if (f->h->kind == NODE_STREAM && f->h->group == g && f->who.pid == who.pid)
			return true;
	}
	return false;
}

/* Whether the result depends on which group member the calling process is. */
static bool is_of_member(const struct remote_req *a)
{
	struct where w;

	if (a->head.opcode == FUSE_LOOKUP)
		return !strcmp(a->name, "self");
	if (a->head.opcode == FUSE_GETATTR)
		return node_find(a->r->fs, a->head.nodeid, &w) && w.kind == NODE_MEMBER;
	if (a->head.opcode == FUSE_OPEN)
		return a->f && a->f->h->kind == NODE_MEMBER;
	return a->head.opcode == FUSE_WRITE && group_is_control(a->f->h->kind);
}

/* A process commits, seeks or rejects as a group member, so its streams must first be open on the
 * coordinator. Starts those opens, and returns whether the request must wait for them. */
bool remote_waits_for_member(struct remote *r, const struct remote_req *a)
{
	bool waits = false;

	if (!r->has_absent || !is_of_member(a))
		return false;
	r->has_absent = false;
	LIST_FOREACH(pos, &r->files) {
		struct remote_file *f = LIST_ENTRY(pos, struct remote_file, link);

		if ((f->fh && !f->is_opening) || f->is_refused || f->h->kind != NODE_STREAM)
			continue;
		r->has_absent = true;
		if (f->who.pid != a->head.pid)
			continue;
		waits = true;
		if (!f->is_opening)
			(void)remote_open_there(r, f, NULL);
	}
	return waits;
}

/*
 * Control files of a group. In commit, seek, reject, config and offsets/T/P each write stands
 * alone, and is applied whole or not at all.
 */
#include "fusefs/forward/guest.h"
#include "fusefs/groups/group.h"
#include "fusefs/groups/member.h"
#include "fusefs/read/text.h"
#include "lib/protocol/group_list.h"

#include <errno.h>
#include <fcntl.h>

bool group_is_control(enum node_kind kind)
{
	return kind == NODE_COMMIT || kind == NODE_SEEK || kind == NODE_REJECT ||
	       kind == NODE_ACK || kind == NODE_OFFSET || kind == NODE_GROUP_CONFIG;
}

int group_fill(struct read_ctx *rc, struct fs *fs, const struct where *w, const struct be_caller *c,
	       struct buf *out, struct be_why *why)
{
	const char *topic;

	switch (w->kind) {
	case NODE_GROUP_CONFIG:
		return be_group_text(rc, fs->host, BE_TEXT_GROUP_CONFIG, w->group, c, out, why);
	case NODE_STATE:
		return be_group_text(rc, fs->host, BE_TEXT_GROUP_STATE, w->group, c, out, why);
	case NODE_LAG:
		return be_group_text(rc, fs->host, BE_TEXT_GROUP_LAG, w->group, c, out, why);
	case NODE_GROUP_LIST:
		group_list_parse_name(w->node->name, &topic);
		return be_group_list(rc, fs->host, w->group, topic, c, out, why);
	case NODE_MEMBER:
		return be_member_text(fs->host, w->group, w->node->name, c, out);
	case NODE_OFFSET:
		return be_group_check_shown(fs->host, c, w->topic, why)
			       ?: be_group_offset_text(rc, fs->host, w->group, w->topic,
						       w->node->view.partition, out, why);
	default: /* commit, seek, reject, and join where it is not read-write */
		return 0;
	}
}

static enum be_group_file file_of(enum node_kind kind)
{
	switch (kind) {
	case NODE_SEEK:
		return BE_GROUP_SEEK;
	case NODE_REJECT:
		return BE_GROUP_REJECT;
	case NODE_ACK:
		return BE_GROUP_ACK;
	case NODE_OFFSET:
		return BE_GROUP_OFFSET;
	default:
		PRE(kind == NODE_COMMIT);
		return BE_GROUP_COMMIT;
	}
}

bool group_is_unsafe_to_repeat(enum node_kind kind, const void *text, size_t len)
{
	/* Only these two verbs fail once they have taken effect. A match in a name or a reason
	 * merely makes an error less specific. */
	if (kind == NODE_ACK)
		return memmem(text, len, "release", 7) || memmem(text, len, "reject", 6);
	return kind == NODE_COMMIT || kind == NODE_OFFSET || kind == NODE_SEEK ||
	       kind == NODE_REJECT || kind == NODE_REDRIVE;
}

/* Answers the request when everything that the group has committed is durable. */
static void group_sync_parked(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct completion *token = &p->done;
	int r;

	PRE(p->h && p->h->group);
	p->kind = PARK_SYNC;
	p->finish = NULL;
	r = be_group_fsync(fs->host, p->h->group, token);
	p->pending = r == -EINPROGRESS ? 2 : 1;
	if (r && r != -EINPROGRESS)
		p->err = r;
	fs_on_done(fs, token, 0, NULL);
}

/* Saves the streams that a seek has moved, for the next process. */
static void save_seeks(struct fs *fs)
{
	LIST_FOREACH(pos, &fs->handles) {
		struct handle *h = LIST_ENTRY(pos, struct handle, link);

		if (h->mode == READ_MEMBER && h->member && stream_of(h)->sought)
			h->ops->save(fs, h);
	}
}

void group_write(struct fs *fs, struct fs_req *req, struct handle *h, const struct file_write *wr)
{
	struct parked *p = park(fs, req, PARK_CHANGE, h);
	struct completion *token;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (!p)
		return;
	token = &p->done;
	p->is_write = true;
	p->size = wr->len;
	p->is_repeated = req->is_repeated && group_is_unsafe_to_repeat(h->kind, wr->data, wr->len);
	member_flush(fs);
	fs_caller(req, &c);
	if (h->kind == NODE_GROUP_CONFIG) {
		r = be_group_config(fs->host, h->group, &c, wr->data, wr->len, token, &why);
	} else {
		p->finish = wr->flags & (O_SYNC | O_DSYNC) ? group_sync_parked : NULL;
		c.tgid = handle_tgid(h, c.pid);
		c.node = guest_node(fs);
		r = be_group_write(fs_reading(req, true), fs->host, h->group, file_of(h->kind), &c,
				   h->topic, h->view.partition, wr->data, wr->len, token, &why);
	}
	if (h->kind == NODE_SEEK)
		save_seeks(fs);
	if (r == -EAGAIN) {
		unpark(fs, p);
		fs_redo(req);
	} else if (r != -EINPROGRESS) {
		fs_on_done(fs, token, r, &why);
	} else if (h->kind != NODE_GROUP_CONFIG) {
		redo_keep(fs, p);
	}
}

/* Only the coordinator knows whether a group has members, so it checks a change of the mode. The
 * writer's own mount then makes the change, and so shows it when the write returns. */
static void config_write(struct fs *fs, struct fs_req *req, struct handle *h,
			 const struct file_write *wr)
{
	bool changes = be_group_changes_mode(h->group, wr->data, wr->len);
	struct be_why why;

	if (fs_is_from(fs, FROM_GUEST) && changes && be_group_check_empty(fs->host, h->group, &why))
		fs_refuse_handle(req, -EBUSY, h, "%s", why.text);
	else if (fs_is_from(fs, FROM_GUEST))
		fs_reply_value(req, wr->len);
	else if (changes && remote_is_away(fs, h->group))
		remote_file_ops.write(fs, req, h, wr);
	else
		group_write(fs, req, h, wr);
}

static void group_fsync(struct fs *fs, struct fs_req *req, struct handle *h)
{
	struct parked *p = park(fs, req, PARK_SYNC, h);

	if (!p)
		return;
	/* What was dealt with before is committed before. */
	member_flush(fs);
	group_sync_parked(fs, p, 0, NULL);
}

const struct file_ops group_control_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
	.write = group_write,
	.fsync = group_fsync,
};

const struct file_ops group_config_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
	.write = config_write,
};

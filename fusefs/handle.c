#include "fusefs/file_memory.h"
#include "fusefs/file_ops.h"
#include "fusefs/kernel/inode_size.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/write/rdwr.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

const struct file_ops lost_file_ops = { 0 };

static int get_key(struct fs *fs, struct handle *h, uint64_t fh)
{
	h->fh = fh;
	return fh ? slots_restore(&fs->files, h, fh) : slots_add(&fs->files, h, &h->fh);
}

static void set_options(struct handle *h)
{
	char why[STREAM_NAME_WHY_LEN];
	enum view_format format;

	if (h->kind == NODE_DATA && h->view.has_at && view_wait_ms(h->name) >= 0)
		h->options = (struct stream_options){ .has_wait = true,
						      .wait_ms = view_wait_ms(h->name) };
	/* The lookup has checked the name. */
	if (h->kind == NODE_STREAM && strchr(h->name, '@') &&
	    stream_name_parse(h->name, &h->options, &format, why))
		ASSERT(!"a stream's node has valid options");
}

int handle_new(struct fs *fs, const struct where *w, int flags, uint32_t uid, uint64_t fh,
	       struct handle **ret)
{
	struct handle *h;

	/* A file that is restored after a restart had its place already. */
	if (!fs_has_room(fs, &fs->user_handles, fh ? 0 : uid, HANDLE_CNT_MAX))
		return -ENFILE;
	h = calloc(1, sizeof(*h));
	if (!h)
		return -ENOMEM;
	h->magic = HANDLE_MAGIC;
	h->kind = w->kind;
	h->uid = uid;
	h->ops = &lost_file_ops;
	h->can_read = (flags & O_ACCMODE) != O_WRONLY;
	h->can_write = (flags & O_ACCMODE) != O_RDONLY;
	h->is_truncated = flags & O_TRUNC;
	h->is_guests = fs_is_from(fs, FROM_GUEST);
	h->loss_cnt = parts_loss_cnt(fs->parts);
	list_init(&h->link);
	list_init(&h->parked);
	list_init(&h->poll_wait.link);
	list_init(&h->waiting);
	list_init(&h->of_transaction);
	h->poll_wait.is_poll = true;
	h->name = strdup(w->node ? w->node->name : "");
	if (!h->name || get_key(fs, h, fh)) {
		free(h->name);
		free(h);
		return -ENOMEM;
	}
	if (w->node)
		h->view = w->node->view;
	set_options(h);
	h->node = w->node;
	h->key = w->key;
	node_hold(fs, h->node);
	if (h->node && h->can_write)
		h->node->writers++;
	inode_size_count_reader(fs, h, 1);
	h->reader.has_read = fh;
	h->life = life_of(w->topic, w->group);
	h->topic = w->topic;
	topic_ref(h->topic);
	h->group = w->group;
	group_ref(h->group);
	list_put(&fs->handles, &h->link);
	tally_add(&fs->user_handles, uid, 1);
	*ret = h;
	return 0;
}

void handle_set_ops(struct fs *fs, struct handle *h, const struct file_ops *ops, void *priv)
{
	if (h->ops->release)
		h->ops->release(fs, h);
	h->ops = ops;
	h->priv = priv;
}

int handle_open_part(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	if (h->kind != NODE_DATA || h->view.what == VIEW_ALL)
		return 0;
	h->part = h->key ? key_dir_part(h->key, h->topic) : h->topic->parts[h->view.partition];
	return part_open(rc, h->part, why);
}

int handle_resume_part(struct handle *h)
{
	struct be_why why = { 0 };

	if (h->kind == NODE_DATA && h->view.what == VIEW_PARTITION &&
	    h->view.partition >= h->topic->part_cnt)
		return -EIO;
	/* The first request that needs the log reports any error. */
	if (handle_open_part(READ_NOW, h, &why))
		h->is_resumed = true;
	return 0;
}

bool handle_is_readable(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	/* Like a regular file, one that ends is always readable. */
	return handle_is_gone(h) || h->options.until_end || h->options.take ||
	       !h->ops->is_readable || h->ops->is_readable(rc, fs, h);
}

void handle_free(struct fs *fs, struct handle *h)
{
	if (!h)
		return;
	PRE(list_is_empty(&h->parked));
	relay_close(fs, h);
	slots_remove(&fs->files, h->fh);
	list_remove(&h->link);
	list_remove(&h->poll_wait.link);
	handle_set_ops(fs, h, &lost_file_ops, NULL);
	if (h->interceptor)
		h->interceptor->free(h->interceptor);
	rdwr_close(h);
	render_close(h);
	free(h->ends);
	free(h->lock_owners);
	free(h->name);
	free(h->path);
	if (h->node && h->can_write)
		h->node->writers--;
	inode_size_count_reader(fs, h, -1);
	node_unhold(fs, h->node);
	if (h->topic)
		host_topic_unref(fs->host, h->topic);
	if (h->group)
		be_group_unref(fs->host, h->group);
	tally_subtract(&fs->user_handles, h->uid, 1);
	file_memory_set(fs, h->uid, &h->charged, 0);
	h->magic = 0;
	free(h);
}

void handle_set_poller(struct fs_req *req, struct handle *h)
{
	if (!(req->in.flags & FS_POLL_NOTIFY))
		return;
	h->poller = req->transport;
	h->poll_key = req->in.poll_key;
	relay_put_poll(req->fs, h);
}

void handle_wake_poller(const struct handle *h)
{
	if (h->poller)
		h->poller->notify(h->poller, h->poll_key);
}

int32_t handle_tgid(struct handle *h, int32_t tid)
{
	if (h->tid != tid || h->is_thin) {
		h->tid = tid;
		h->tgid = session_tgid(tid);
	}
	return h->tgid;
}

void handle_path(const struct handle *h, char *buf, size_t len)
{
	struct node n = { .name = h->name };
	struct where w = { .kind = h->kind,
			   .topic = h->topic,
			   .group = h->group,
			   .key = h->key,
			   .transaction = h->node ? h->node->transaction : NULL,
			   .node = node_is_access(h->kind) || h->kind == NODE_CONTROL ? NULL : &n };

	if (h->path) {
		snprintf(buf, len, "%s", h->path);
		return;
	}
	/* What has no node has no name. */
	if (h->topic || h->group || h->node)
		w.node = &n;
	node_path(&w, NULL, buf, len);
}

int handle_own_lock(struct handle *h, uint64_t owner)
{
	uint64_t *owners;

	for (unsigned i = 0; i < h->lock_owner_cnt; i++) {
		if (h->lock_owners[i] == owner)
			return 0;
	}
	owners = realloc(h->lock_owners, (h->lock_owner_cnt + 1) * sizeof(*owners));
	if (!owners)
		return -ENOMEM;
	h->lock_owners = owners;
	owners[h->lock_owner_cnt++] = owner;
	return 0;
}

struct work_scope handle_object(const struct handle *h)
{
	if (h->transaction)
		return (struct work_scope){ .kind = OF_TRANSACTIONS, .name = h->transaction->name };
	if (h->group)
		return (struct work_scope){ .kind = OF_GROUPS, .name = h->group->name };
	return (struct work_scope){ .kind = OF_PARTITIONS,
				    .name = h->part ? part_work_name(h->part) : NULL };
}

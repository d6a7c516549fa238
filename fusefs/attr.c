/*
 * File attributes: owner, permissions, size and times.
 */
#include "fusefs/groups/group.h"
#include "fusefs/keys/key_list.h"
#include "fusefs/links/link_names.h"
#include "fusefs/read/range.h"
#include "fusefs/read/text.h"
#include "fusefs/trash.h"
#include "fusefs/write/producer_file.h"
#include "fusefs/write/schema_file.h"

static bool is_dir(enum node_kind kind)
{
	return kind == NODE_ROOT || kind == NODE_TOPICS || kind == NODE_CLUSTER ||
	       kind == NODE_GROUPS || kind == NODE_TRANSACTIONS || kind == NODE_SCHEMAS ||
	       kind == NODE_LINKS || kind == NODE_TRASH || node_is_trash(kind) ||
	       kind == NODE_KEYS || kind == NODE_KEY_DIR ||
	       (kind >= NODE_TOPIC && kind < NODE_DIR_END);
}

static void set_ms(struct timespec *ts, int64_t ms)
{
	ts->tv_sec = ms / 1000;
	ts->tv_nsec = ms % 1000 * 1000000;
}

static mode_t fixed_mode(enum node_kind kind)
{
	if (kind == NODE_TOPICS || kind == NODE_GROUPS || kind == NODE_TRANSACTIONS ||
	    kind == NODE_SCHEMAS || node_is_trash(kind))
		return S_IFDIR | 01777;
	if (is_dir(kind))
		return S_IFDIR | 0755;
	/* Each command checks the caller's permissions itself. */
	if (kind == NODE_CONTROL || kind == NODE_SOCKET || kind == NODE_USAGE)
		return S_IFREG | 0666;
	if (kind == NODE_VERIFIERS)
		return S_IFREG | 0400;
	return S_IFREG | (node_is_access(kind) ? 0600 : 0444);
}

/* A topic's files take its mode: r to consume, w to produce. Only the owner can write config. */
static mode_t topic_mode(const struct where *w)
{
	mode_t bits = w->topic->mode & 0777;

	switch (w->kind) {
	case NODE_TOPIC:
	case NODE_KEYS:
	case NODE_KEY_DIR:
	case NODE_BY_KEY:
	case NODE_AFTER:
	case NODE_PRODUCERS:
	case NODE_TRANSACTION_TOPIC:
	case NODE_TRANSACTION_BY_KEY:
		/* The stored mode of an internal topic is 0600, which identifies it as one. */
		return S_IFDIR | bits | (w->topic->internal ? S_IXUSR : 0);
	case NODE_CONFIG:
		return S_IFREG | (bits & 0444) | (bits & 0200);
	case NODE_STATUS:
		return S_IFREG | (bits & 0444);
	case NODE_REDRIVE:
		/* A redrive reads this topic, and writes to others. */
		return S_IFREG | (bits & 0444) | (bits & 0444) >> 1;
	default:
		return S_IFREG | (bits & 0666);
	}
}

static void plain_attr(struct fs *fs, const struct where *w, struct stat *st)
{
	struct be_partition *p = w->topic->parts[w->node->view.partition];
	struct part_size size;

	if (!p->is_open)
		return;
	/* Ignore an error here. The next append or fsync reports it. */
	if (!part_size(p, &size))
		set_ms(&st->st_mtim, MAX(size.mtime_ms, w->topic->created_ms));
	st->st_size = (off_t)part_view(p)->end_pos;
	/* cp and tar copy a file with too few blocks as a sparse one, with zeros in its holes. */
	st->st_blocks =
		(blkcnt_t)(((w->node->opens ? (uint64_t)st->st_size : size.data_bytes) + 511) /
			   512);
	st->st_ctim = st->st_mtim;
}

/* The mode of a transaction's file that does not take its mode from a topic or a group. */
static mode_t transaction_file_mode(const struct where *w)
{
	mode_t bits = w->transaction->mode & 0777;

	switch (w->kind) {
	case NODE_TRANSACTION:
		return S_IFDIR | bits;
	case NODE_TRANSACTION_TOPICS:
	case NODE_TRANSACTION_OFFSETS:
		/* The files below have the mode of their topic or group. Adding to a transaction
		 * also requires write permission on the id, so only its writers may enter. */
		return S_IFDIR | (bits & (0666 | (bits & 0222) >> 1));
	case NODE_TRANSACTION_CONTROL:
		return S_IFREG | (bits & 0666);
	default:
		return S_IFREG | (bits & 0444);
	}
}

/* Every file under a group takes them from the group. */
void fs_attr_owner(struct fs *fs, const struct where *w, struct stat *st)
{
	if (w->group) {
		st->st_uid = w->group->uid;
		st->st_gid = w->group->gid;
		st->st_mode = (is_dir(w->kind) ? S_IFDIR : S_IFREG) | group_mode(w);
		set_ms(&st->st_mtim, w->group->changed_ms);
	} else if (w->topic) {
		st->st_uid = w->topic->uid;
		st->st_gid = w->topic->gid;
		st->st_mode = topic_mode(w);
		set_ms(&st->st_mtim, w->topic->changed_ms);
	} else if (w->transaction) {
		st->st_uid = w->transaction->uid;
		st->st_gid = w->transaction->gid;
		st->st_mode = transaction_file_mode(w);
		set_ms(&st->st_mtim, w->transaction->changed_ms);
	} else if (node_is_link(w->kind)) {
		st->st_uid = fs->uid;
		st->st_gid = fs->gid;
		st->st_mode = link_mode(w->kind);
		set_ms(&st->st_mtim, link_changed_ms(fs, w));
	} else if (!schema_file_owner(fs, w, st)) {
		st->st_uid = fs->uid;
		st->st_gid = fs->gid;
		st->st_mode = fixed_mode(w->kind);
		set_ms(&st->st_mtim, fs->born_ms);
	}
	st->st_ctim = st->st_atim = st->st_mtim;
}

void fs_attr_size(struct stat *st, uint64_t size)
{
	st->st_size = (off_t)size;
	st->st_blocks = (st->st_size + 511) / 512;
}

static void get_attr(struct fs *fs, const struct where *w, uint32_t uid, bool renders_text,
		     struct stat *ret)
{
	struct read_ctx *rc = fs->request ? fs_reading(fs->request, true) : READ_NOW;
	struct stat st = { .st_ino = node_ino(w), .st_nlink = 1, .st_blksize = 128 * 1024 };

	fs_attr_owner(fs, w, &st);
	if (is_dir(w->kind)) {
		/* With 2, find would assume that there are no subdirectories. */
		st.st_nlink = key_dir_lists_keys(w) ? 1 : 2;
		/* ls -l shows the number of uncommitted bytes. */
		st.st_size = w->kind == NODE_TRANSACTION ? (off_t)w->transaction->bytes : 4096;
	} else if (w->node && w->node->writers && w->node->output_size) {
		fs_attr_size(&st, w->node->output_size);
		// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): this kind has a transaction.
	} else if (w->kind == NODE_DATA && w->node->view.is_plain &&
		   w->node->view.partition < w->topic->part_cnt) {
		plain_attr(fs, w, &st);
	} else if (w->kind == NODE_DATA && w->node->view.what == VIEW_VALUE) {
		st.st_ino += w->node->value_end;
		fs_attr_size(&st, w->node->value.size);
		set_ms(&st.st_mtim, MAX(w->node->value.time_ms, 0));
	} else if (w->kind == NODE_DATA && w->node->ranges) {
		fs_attr_size(&st, range_size(w->node->ranges));
	} else if (w->kind == NODE_PRODUCER) {
		/* wait_for_log() has already reported any error. */
		if (producer_file_attr(rc, fs, w, &st))
			st.st_size = 0;
	} else if (!node_appends(w->kind) && w->kind != NODE_STREAM && w->kind != NODE_GROUP_LIST) {
		fs_attr_size(&st, renders_text ? text_len(rc, fs, w, uid) : 0);
		if (w->kind == NODE_METRICS || w->kind == NODE_ERRORS || node_is_gathered(w->kind))
			set_ms(&st.st_mtim, be_now_ms(fs->host));
	}
	*ret = st;
}

void fs_attr(struct fs *fs, const struct where *w, uint32_t uid, struct stat *ret)
{
	get_attr(fs, w, uid, true, ret);
}

void fs_attr_for(struct fs_req *req, const struct where *w, struct stat *ret)
{
	/* Each `>> cluster/acls` would otherwise print all rules. stat() follows its lookup with a
	 * GETATTR, and a reader treats the file like any other without a size. */
	const bool is_deferred = req->in.op == FS_LOOKUP && text_len_is_outdated(req->fs, w->kind);

	get_attr(req->fs, w, req->caller.uid, !req->in.ignores_size && !is_deferred, ret);
}

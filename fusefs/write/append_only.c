#include "fusefs/write/append_only.h"

#include "fusefs/read/text.h"
#include "replication/keys/part_keys.h"
#include "shared/callers/caller.h"

/* Whether a read of this name returns what was written to it before. */
static bool shows_contents(const struct where *w)
{
	return node_is_access(w->kind) ||
	       (w->kind == NODE_DATA && !w->transaction && !w->node->view.has_at);
}

static bool is_msg(const struct where *w)
{
	return w->kind == NODE_DATA && w->node->view.format == VIEW_MSG;
}

/* Returns 0, -ENOTEMPTY, -EAGAIN, or another errno if it is unknown whether there are records. */
static int check_partition(struct read_ctx *rc, struct be_partition *p, const struct key_dir *key)
{
	const struct batch *last;
	struct be_why why;
	int err = key ? part_open(rc, p, &why) : part_require_end(rc, p, END_FRESH, &why);

	if (err)
		return err;
	err = part_view(p)->start < part_view(p)->end ? 0 : -ENODATA;
	if (!err && key)
		err = part_key_last(rc, p, key->key, &last);
	if (err != -ENODATA)
		return err ?: -ENOTEMPTY;
	return part_require_end(rc, p, END_COMPLETE, NULL);
}

/* Returns the same as check_partition(). */
static int check_empty(struct fs_req *req, const struct where *w)
{
	int result = 0;

	if (node_is_access(w->kind))
		return text_len(fs_reading(req, false), req->fs, w, req->caller.uid) ? -ENOTEMPTY
										     : 0;
	if (w->key)
		return check_partition(fs_reading(req, false), key_dir_part(w->key, w->topic),
				       w->key);
	if (w->node->view.what == VIEW_PARTITION)
		return check_partition(fs_reading(req, false),
				       w->topic->parts[w->node->view.partition], NULL);
	for (uint32_t i = 0; i < w->topic->part_cnt && result != -ENOTEMPTY; i++) {
		const int err = check_partition(fs_reading(req, false), w->topic->parts[i], NULL);

		if (err == -ENOTEMPTY || !result)
			result = err;
	}
	return result;
}

static const char *remedy(const struct where *w)
{
	if (node_is_access(w->kind))
		return "append with >> or O_APPEND; a line that starts with `remove` deletes an "
		       "entry";
	return w->key ? "append with >> or O_APPEND"
		      : "append with >> or O_APPEND; delete-records in cluster/control deletes "
			"records";
}

static bool stops_rewrite(struct fs_req *req, const struct where *w)
{
	int err;

	if (fs_makes_sure(req, w))
		return true;
	err = check_empty(req, w);
	if (err == -EAGAIN)
		fs_redo(req);
	else if (err == -ENOTEMPTY)
		fs_refuse(req, -EPERM, w, NULL, "this file is append-only and not empty: %s",
			  remedy(w));
	else if (err)
		fs_refuse(req, err, w, NULL,
			  "this file is append-only, and it is unknown whether it is empty: %s",
			  remedy(w));
	return err;
}

/* A thin mount that reopens a file has passed the check before. The other clients of the socket
 * and other brokers only append. */
static bool may_omit_append(struct fs_req *req)
{
	const struct thin_request *thin = caller_thin_mount(req->caller.pid);

	return thin ? thin->op == THIN_REOPEN : !fs_is_kernels(req);
}

bool append_only_stops_open(struct fs_req *req, const struct where *w, struct handle *h, int flags)
{
	const bool overwrites = !h->can_read && !(flags & O_APPEND);

	if (h->can_write && h->view.what == VIEW_VALUE)
		return false;
	if (!(flags & O_TRUNC) &&
	    (!overwrites || !(shows_contents(w) || is_msg(w)) || may_omit_append(req)))
		return false;
	if (overwrites && is_msg(w)) {
		fs_refuse(req, -EPERM, w, NULL,
			  "each write is one record, so a copy would be split: open the file with "
			  "O_APPEND and write the record at once, as dd bs=1M iflag=fullblock "
			  "oflag=append conv=notrunc does");
		return true;
	}
	if (!shows_contents(w))
		return false;
	h->rewrite = REWRITE_EMPTY;
	return stops_rewrite(req, w);
}

bool append_only_stops_truncate(struct fs_req *req, const struct where *w, struct handle *h,
				off_t size, off_t current_size)
{
	const bool is_log = node_appends(w->kind) || w->kind == NODE_PRODUCER;
	const bool was_empty = h && h->rewrite == REWRITE_EMPTY;

	if (w->kind == NODE_DATA && w->node->view.what == VIEW_VALUE) {
		fs_refuse(req, -EPERM, w, NULL,
			  "a value can only be replaced as a whole, or be removed");
		return true;
	}
	/* A program that has rewritten a control file cuts off the rest of the old text. */
	if (size && size != current_size && (is_log || !h)) {
		fs_refuse(req, -EPERM, w, NULL, APPEND_ONLY_SIZE_TEXT, (long long)current_size);
		return true;
	}
	if (!shows_contents(w) || was_empty || (size && size == current_size))
		return false;
	/* vim ignores the error, and writes the whole text. */
	if (h)
		h->rewrite = REWRITE_REFUSED;
	if (stops_rewrite(req, w))
		return true;
	if (h)
		h->rewrite = REWRITE_EMPTY;
	return false;
}

void append_only_refuse_write(struct fs_req *req, const struct handle *h)
{
	if (h->rewrite == REWRITE_REFUSED)
		fs_refuse_handle(
			req, -EPERM, h,
			"this file is append-only, and could not be truncated: append with "
			">> or O_APPEND");
	else
		fs_refuse_handle(req, -ESPIPE, h,
				 "this write skips bytes, and records are stored in the order in "
				 "which they arrive: write sequentially, from one thread");
}

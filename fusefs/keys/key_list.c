/*
 * Streams the entries of a directory of keys; see key_list.h.
 *
 * An entry's position is its number. The open directory keeps one *page* of entries, because the
 * kernel may use only a part of a reply and ask for the rest again. The merge stands after that
 * page. The relay has both, so a listing continues across a restart without a gap or a repetition.
 */
#include "fusefs/keys/key_list.h"

#include "fusefs/file_memory.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_merge.h"
#include "fusefs/permission/permission.h"
#include "fusefs/restart/relay.h"
#include "lib/record/key_path.h"

#include <dirent.h>
#include <stdlib.h>

#define PAGE_LEN (32 * KIB)

/* The relay stores this struct, followed by the merge's position and the page. */
struct list_state {
	uint64_t first, end; /* the positions of the page */
	uint32_t after_len;
	bool has_after, is_done;
};

struct key_list {
	struct list_state s;
	struct key_merge merge;
	struct buf page; /* struct dir_entry */
	struct buf path; /* this directory's path below keys/, then room for an entry's name */
	size_t dir_len;	 /* of that path with its slash */
	struct fs *fs;
	bool is_checked; /* key_merge_open() has succeeded since the listing began */
};

static struct key_list *list_of(const struct handle *h)
{
	return h->priv;
}

static void save(struct fs *fs, const struct handle *h)
{
	struct key_list *l = list_of(h);
	const struct iovec iov[] = { { &l->s, sizeof(l->s) },
				     { l->merge.after.data, l->merge.after.len },
				     { l->page.data, l->page.len } };

	l->s.has_after = l->merge.has_after;
	l->s.after_len = (uint32_t)l->merge.after.len;
	if (fs->relay)
		relay_put_bytes(fs, h, iov, ARRAY_CNT(iov));
}

/* ---- Pages ---- */

static int add_entry(struct key_list *l, struct word name, uint64_t ino)
{
	const struct dir_entry e = {
		.ino = ino, .next = l->s.end + 1, .name_len = (uint32_t)name.len, .type = DT_DIR
	};

	if (buf_reserve(&l->page, dir_entry_len(name.len))) {
		l->page.err = 0;
		return -ENOMEM;
	}
	buf_put(&l->page, &e, sizeof(e));
	buf_put(&l->page, name.text, name.len);
	buf_put_zero(&l->page, dir_entry_len(name.len) - sizeof(e) - name.len);
	l->s.end++;
	return 0;
}

static uint64_t ino_of(const struct handle *h, struct word path)
{
	struct key_dir d = { .id = key_dir_id(&list_of(h)->fs->keys, h->topic->serial, path) };

	return node_ino(&(struct where){ .kind = NODE_KEY_DIR, .topic = h->topic, .key = &d });
}

/* Adds the entry that leads to this key, and skips all keys that it leads to. */
static int add_key(struct handle *h, struct record_key key)
{
	struct key_list *l = list_of(h);
	const bool continues = h->key && !h->key->is_prefix;
	const size_t start = continues ? h->key->key.len : 0;
	struct word path;
	size_t end;
	int r;

	/* These keys have no path through this directory. */
	if (key.len > KEY_PATH_KEY_MAX || (continues && key.len == start))
		return key_merge_skip(&l->merge, key);
	l->path.len = l->dir_len;
	end = key_path_put_name(&l->path, key.data, key.len, start, continues);
	path = word_of_buf(&l->path);
	r = end < key.len ? key_merge_skip_prefix(&l->merge, (struct record_key){ key.data, end })
			  : key_merge_skip(&l->merge, key);
	return r
		       ?: add_entry(l,
				    (struct word){ path.text + l->dir_len, path.len - l->dir_len },
				    ino_of(h, path));
}

/* Replaces the page. Fails only if the new one is empty. */
static int next_page(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	struct key_list *l = list_of(h);
	const struct where w = { .kind = h->kind, .topic = h->topic, .key = h->key };
	int r = l->is_checked ? 0 : key_merge_open(rc, &l->merge, why);

	if (r)
		return r;
	l->is_checked = true;
	buf_reset(&l->page);
	l->s.first = l->s.end;
	/* No entry can then fail after its key has been skipped. */
	r = buf_reserve(&l->page, PAGE_LEN + dir_entry_len(NODE_NAME_MAX));
	if (!r && !l->s.end)
		r = add_entry(l, word_of("."), node_ino(&w))
			    ?: add_entry(l, word_of(".."), NODE_ROOT);
	while (!r && l->page.len < PAGE_LEN) {
		const struct key_head *head;

		r = key_merge_peek(rc, &l->merge, &head) ?: add_key(h, key_of_buf(&head->name));
	}
	l->s.is_done = r == -ENODATA;
	if (l->page.len || l->s.is_done) {
		save(l->fs, h);
		return 0;
	}
	if (l->merge.failed)
		snprintf(why->text, sizeof(why->text), "%s", fs_log_fault(l->merge.failed, r));
	return r;
}

/* Makes the page contain pos, unless that is at or past the end. A program that seeks backward gets
 * the entries that have those numbers now. */
static int find_page(struct read_ctx *rc, struct handle *h, uint64_t pos, struct be_why *why)
{
	struct key_list *l = list_of(h);
	int r = 0;

	if (pos < l->s.first || (!pos && l->s.end)) {
		key_merge_rewind(&l->merge);
		buf_reset(&l->page);
		l->s = (struct list_state){ 0 };
		l->is_checked = false;
	}
	l->merge.work = 0;
	while (!r && pos >= l->s.end && !l->s.is_done)
		r = next_page(rc, h, why);
	return r;
}

static size_t next_entry(const struct buf *page, size_t pos)
{
	return pos +
	       dir_entry_len(le32_load(page->data + pos + offsetof(struct dir_entry, name_len)));
}

static void reply_entries(struct fs_req *req, const struct key_list *l)
{
	size_t start = 0, end;

	for (uint64_t i = l->s.first; i < MIN(req->in.pos, l->s.end); i++)
		start = next_entry(&l->page, start);
	for (end = start; end < l->page.len && next_entry(&l->page, end) - start <= req->in.size;)
		end = next_entry(&l->page, end);
	fs_reply_buf(req, start < end ? l->page.data + start : NULL, end - start);
}

static int check_read(struct fs_req *req, struct handle *h, struct be_why *why)
{
	if (h->mode == READ_LOST)
		return why_fail(why, -ECONNABORTED,
				"the broker restarted and could not continue this listing");
	if (handle_is_gone(h))
		return why_fail(why, -ESTALE, "the topic was deleted");
	if (!h->topic->has_key_index)
		return why_fail(why, -EOPNOTSUPP, KEY_NO_INDEX_TEXT);
	return permission_recheck(req, h, why);
}

void key_list_read(struct fs_req *req)
{
	struct fs *fs = req->fs;
	struct handle *h = slots_find(&fs->files, req->in.fh ^ KEY_LIST_FH_BIT);
	struct be_why why = { 0 };
	int r;

	if (!h) {
		fs_reply_err(req, -EBADF);
		return;
	}
	r = check_read(req, h, &why);
	if (!r && !req->in.pos &&
	    fs_makes_sure(req, &(struct where){ .kind = NODE_DATA, .topic = h->topic }))
		return;
	r = r ?: find_page(fs_reading(req, false), h, req->in.pos, &why);
	file_memory_update(fs, h->fh);
	if (!r)
		reply_entries(req, list_of(h));
	else if (r == -EAGAIN)
		fs_redo(req);
	else if (r == -EINPROGRESS)
		fs_redo_next_round(req);
	else
		fs_refuse_handle(req, r, h, "%s", *why.text ? why.text : "the listing failed");
}

/* ---- Opening and closing ---- */

static int list_new(struct fs *fs, struct handle *h)
{
	struct key_list *l = calloc(1, sizeof(*l));

	if (!l)
		return -ENOMEM;
	h->priv = l;
	h->mode = READ_KEY_LIST;
	l->fs = fs;
	/* A directory has no node that would hold these for its handle. */
	key_dir_ref(&fs->keys, h->key);
	if (h->key) {
		h->view = (struct view){ .what = VIEW_KEY, .key_tag = h->key->tag };
		buf_printf(&l->path, "%s/", h->key->path);
	}
	l->dir_len = l->path.len;
	if (buf_reserve(&l->path, NODE_NAME_MAX + 1) || key_merge_init(&l->merge, h))
		return -ENOMEM;
	if (h->key)
		l->merge.prefix = h->key->prefix;
	return 0;
}

static int continue_after(struct handle *h, struct word name)
{
	struct key_list *l = list_of(h);
	struct key_path *p = malloc(sizeof(*p));
	int r;

	buf_put(&l->path, name.text, name.len);
	buf_put_u8(&l->path, 0);
	r = p ? buf_err(&l->path) ?: key_path_parse((const char *)l->path.data, p) : -ENOMEM;
	if (!r && p->is_partial)
		r = key_merge_skip_prefix(&l->merge, (struct record_key){ p->key, p->len });
	else if (!r)
		r = key_merge_skip(&l->merge, (struct record_key){ p->key, p->len });
	free(p);
	return r;
}

void key_list_open(struct fs_req *req, const struct where *w)
{
	struct fs *fs = req->fs;
	struct handle *h = NULL;
	int r = handle_new(fs, w, O_RDONLY, req->caller.uid, 0, &h);

	if (!r) {
		h->ops = &key_list_ops;
		r = list_new(fs, h) ?: (req->in.data.len ? continue_after(h, req->in.data) : 0);
	}
	if (r) {
		handle_free(fs, h);
		fs_refuse(req, r, w, NULL, "the directory could not be opened");
		return;
	}
	permission_on_open(req, h);
	relay_open(fs, h, O_RDONLY);
	save(fs, h);
	file_memory_update(fs, h->fh);
	if (fs_reply(req, &(struct fs_reply){ .value = h->fh | KEY_LIST_FH_BIT }))
		handle_free(fs, h);
}

void key_list_release(struct fs_req *req)
{
	handle_free(req->fs, slots_find(&req->fs->files, req->in.fh ^ KEY_LIST_FH_BIT));
	fs_reply_err(req, 0);
}

static int list_restore(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct key_list *l;
	struct cursor c;
	struct word after, page;

	if (list_new(fs, h))
		return -ENOMEM;
	l = list_of(h);
	cur_init(&c, saved->bytes.data, saved->bytes.len);
	cur_copy(&c, sizeof(l->s), &l->s);
	after = cur_get_word(&c, l->s.after_len);
	page = cur_get_word(&c, cur_left(&c));
	buf_put(&l->page, page.text, page.len);
	if (c.err || buf_err(&l->page))
		return -ENODATA;
	return l->s.has_after
		       ? key_merge_skip(&l->merge, (struct record_key){ after.text, after.len })
		       : 0;
}

static void list_release(struct fs *fs, struct handle *h)
{
	struct key_list *l = list_of(h);

	if (!l)
		return;
	key_dir_unref(&fs->keys, h->key);
	key_merge_fini(&l->merge);
	buf_fini(&l->page);
	buf_fini(&l->path);
	free(l);
}

static size_t list_bytes(const struct handle *h)
{
	const struct key_list *l = list_of(h);

	/* The relay has two copies of the page. */
	return KIB + 3 * l->page.cap + l->path.cap + key_merge_bytes(&l->merge);
}

const struct file_ops key_list_ops = {
	.release = list_release,
	.bytes = list_bytes,
	.restore = list_restore,
};

/*
 * The files cluster/users, cluster/acls and cluster/quotas.
 *
 * Each write is one metadata change. It has only whole lines (held_line.h).
 *
 * Only a `remove` line removes an entry. An editor truncates the file and writes the remaining
 * lines instead, so the last close() of a truncated file reports the lines that were left out.
 */
#include "base/hash.h"
#include "base/log.h"
#include "fusefs/backend_access.h"
#include "fusefs/file_ops.h"

#include <stdio.h>
#include <stdlib.h>

struct access_handle {
	struct buf text;  /* the listing at the time of open() */
	struct buf lines; /* of the current write */
	size_t line_cnt;  /* the complete lines that were written */
	bool has_failed;  /* the last write has failed */
	bool is_after_cr;
	/* Of a truncated file: the listing before the first write, and the hashes of the lines that
	 * were written. */
	struct buf old, hashes;
};

static int open_file(struct fs *fs, struct handle *h, const struct where *w, struct be_caller *c,
		     struct be_why *why)
{
	struct access_handle *f = calloc(1, sizeof(*f));

	h->priv = f;
	if (f && h->can_read)
		fs->be.access->print(fs->be.access->ctx, h->kind - NODE_USERS, &f->text);
	return f ? buf_err(&f->text) : -ENOMEM;
}

/* The listing is not saved, and neither is the incomplete line of an older release. */
static int resume_file(struct fs *fs, struct handle *h, const struct relay_file *saved,
		       const struct be_caller *c)
{
	return -ESTALE;
}

static void release_file(struct fs *fs, struct handle *h)
{
	struct access_handle *f = h->priv;

	if (!f)
		return;
	buf_fini(&f->text);
	buf_fini(&f->lines);
	buf_fini(&f->old);
	buf_fini(&f->hashes);
	free(f);
}

static void read_file(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
		      unsigned flags)
{
	const struct access_handle *f = h->priv;
	size_t len = off < f->text.len ? MIN(f->text.len - off, size) : 0;

	fuse_reply_buf(req, len ? (char *)f->text.data + off : NULL, len);
}

static void finish_write(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct handle *h = slots_find(&fs->files, p->reply_fh);
	struct access_handle *f = h ? h->priv : NULL;

	if (f)
		f->has_failed = false;
	fs_reply_write(p->req, p->size);
	p->req = NULL;
	unpark(fs, p);
}

static bool next_line(const struct buf *text, size_t len, size_t *pos, struct word *ret)
{
	const char *line, *end;

	if (*pos >= len)
		return false;
	line = (const char *)text->data + *pos;
	end = memchr(line, '\n', len - *pos);
	*ret = (struct word){ line, end ? (size_t)(end - line) : len - *pos };
	*pos += ret->len + 1;
	return true;
}

/* Whitespace and a byte-order mark are ignored, because an editor may add them. */
static uint64_t hash_of(struct word line)
{
	if (line.len >= 3 && !memcmp(line.text, "\xef\xbb\xbf", 3))
		line = (struct word){ line.text + 3, line.len - 3 };
	while (line.len && (uint8_t)*line.text <= ' ')
		line.text++, line.len--;
	while (line.len && (uint8_t)line.text[line.len - 1] <= ' ')
		line.len--;
	return hash_xxh3(line.text, line.len);
}

static void put_hashes(const struct buf *text, size_t len, struct buf *out)
{
	struct word line;

	for (size_t pos = 0; next_line(text, len, &pos, &line);)
		buf_put_le64(out, hash_of(line));
}

static int compare_hashes(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uint64_t));
}

static void sort_hashes(struct buf *hashes)
{
	if (hashes->len)
		qsort(hashes->data, hashes->len / 8, 8, compare_hashes);
}

static bool has_line(const struct buf *hashes, struct word line)
{
	uint8_t key[8];

	le64_store(key, hash_of(line));
	return hashes->len && bsearch(key, hashes->data, hashes->len / 8, 8, compare_hashes);
}

/* Reports the old lines that were not written back and are still in effect. */
static int drain_file(struct fs *fs, struct handle *h, struct be_why *why)
{
	struct access_handle *f = h->priv;
	struct buf now = { 0 }, current = { 0 };
	struct word line, first = { 0 };
	size_t cnt = 0;

	if (!h->is_truncated || f->has_failed)
		return 0;
	if (!f->line_cnt && !f->hashes.len)
		fs->be.access->print(fs->be.access->ctx, h->kind - NODE_USERS, &f->old);
	fs->be.access->print(fs->be.access->ctx, h->kind - NODE_USERS, &now);
	put_hashes(&now, now.len, &current);
	sort_hashes(&current);
	sort_hashes(&f->hashes);
	for (size_t pos = 0; !f->hashes.err && next_line(&f->old, f->old.len, &pos, &line);)
		if (has_line(&current, line) && !has_line(&f->hashes, line) && !cnt++)
			first = line;
	buf_fini(&now);
	buf_fini(&current);
	if (!cnt)
		return 0;
	snprintf(why->text, sizeof(why->text),
		 "lines that the saved text omits are still in effect (%zu); to remove the first, "
		 "append: remove %.*s",
		 cnt, (int)(h->kind == NODE_USERS ? strcspn(first.text, " ") : first.len),
		 first.text);
	LOG_AT(LOG_WARN, "cluster", 0, "%s", why->text);
	return -EEXIST;
}

/* Copies the data, with LF in place of CR and CR LF. */
static void put_data(struct access_handle *f, const char *data, size_t len)
{
	size_t pos = 0;

	buf_reset(&f->lines);
	buf_put(&f->lines, data, len);
	if (f->lines.err)
		return;
	for (size_t i = 0; i < len; i++) {
		if (data[i] != '\n' || !f->is_after_cr)
			f->lines.data[pos++] = data[i] == '\r' ? '\n' : (uint8_t)data[i];
		f->is_after_cr = data[i] == '\r';
	}
	f->lines.len = pos;
}

static void write_file(struct fs *fs, fuse_req_t req, struct handle *h, const struct file_write *wr)
{
	struct access_handle *f = h->priv;
	struct be_why why = { 0 };
	struct parked *p;
	struct word text;
	int r;

	put_data(f, wr->data, wr->len);
	text = (struct word){ (char *)f->lines.data, f->lines.len };
	f->has_failed = true;
	if (f->lines.err) {
		fs_reply_err(req, ENOMEM);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	p->nodeid = h->kind;
	p->is_write = true;
	p->size = wr->len;
	p->reply_fh = h->fh;
	p->finish = finish_write;
	if (h->is_truncated && !f->line_cnt && !f->hashes.len)
		fs->be.access->print(fs->be.access->ctx, h->kind - NODE_USERS, &f->old);
	if (h->is_truncated)
		put_hashes(&f->lines, text.len, &f->hashes);
	r = fs->be.access->write(fs->be.access->ctx, h->kind - NODE_USERS, h->uid, text,
				 f->line_cnt + 1, &p->done, &why);
	for (size_t i = 0; i < text.len; i++)
		f->line_cnt += text.text[i] == '\n';
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

static size_t file_bytes(const struct handle *h)
{
	const struct access_handle *f = h->priv;

	return f->text.cap + f->old.cap + f->hashes.cap;
}

const struct file_ops access_file_ops = {
	.open = open_file,
	.resume = resume_file,
	.drain = drain_file,
	.release = release_file,
	.bytes = file_bytes,
	.read = read_file,
	.write = write_file,
};

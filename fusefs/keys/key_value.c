/*
 * keys/KEY/value. The record is rendered at open(), so neither a newer record nor compaction can
 * change what an open file returns.
 */
#include "fusefs/keys/key_files.h"

#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"

#include <stdio.h>
#include <stdlib.h>

int key_value_find(struct read_ctx *rc, struct be_partition *p, const struct key_dir *d,
		   const struct record **ret, struct be_why *why)
{
	const struct batch *b;
	int r = part_open(rc, p, why);

	if (!r)
		r = part_require_end(rc, p, END_COMPLETE, why);
	if (r)
		return r;
	r = part_key_last(rc, p, d->key, &b);
	if (r == -ENODATA || (!r && b->recs[0].value_len == RECORD_NULL))
		return -ENOENT;
	if (r)
		snprintf(why->text, sizeof(why->text), "%s", fs_log_fault(p, r));
	else
		*ret = b->recs;
	return r;
}

static int value_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		      struct be_caller *c, struct be_why *why)
{
	struct buf *text = calloc(1, sizeof(*text));
	const struct record *rec;
	int r;

	h->priv = text;
	h->mode = READ_VALUE;
	h->part = key_dir_part(h->key, h->topic);
	r = text ? key_value_find(rc, h->part, h->key, &rec, why) : -ENOMEM;
	if (r == -ENOENT)
		snprintf(why->text, sizeof(why->text), "the key no longer has a value");
	if (r)
		return r;
	h->node->value.time_ms = rec->timestamp_ms;
	h->node->value_end = (uint64_t)rec->offset + 1;
	render_record(h, text, h->part, rec);
	h->node->value.size = text->len;
	h->part->records_out++;
	return buf_err(text);
}

static void value_read(struct file_read *rd)
{
	const struct buf *text = rd->h->priv;
	const size_t len = rd->off < text->len ? MIN(text->len - (size_t)rd->off, rd->size) : 0;

	throttle_on_read(rd->fs, rd->req, rd->h, len);
	rd->h->part->bytes_out += len;
	fs_reply_buf(rd->req, len ? text->data + rd->off : NULL, len);
}

static void value_save(struct fs *fs, const struct handle *h)
{
	const struct buf *text = h->priv;
	const struct iovec iov[] = { { &h->node->value, sizeof(h->node->value) },
				     { text->data, text->len } };

	relay_put_count(fs, h, h->node->value_end);
	if (fs->relay)
		relay_put_bytes(fs, h, iov, ARRAY_CNT(iov));
}

static int value_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const size_t skip = sizeof(h->node->value);
	const struct buf *b = &saved->bytes;

	if (b->len < skip)
		return -ENODATA;
	h->priv = calloc(1, sizeof(struct buf));
	if (!h->priv)
		return -ENOMEM;
	h->part = key_dir_part(h->key, h->topic);
	h->node->value_end = saved->record->line_cnt;
	memcpy(&h->node->value, b->data, skip);
	buf_put(h->priv, b->data + skip, b->len - skip);
	return buf_err(h->priv);
}

static void value_release(struct fs *fs, struct handle *h)
{
	if (h->priv)
		buf_fini(h->priv);
	free(h->priv);
}

static size_t value_bytes(const struct handle *h)
{
	const struct buf *text = h->priv;

	/* The relay has a copy. */
	return text->cap + text->len;
}

const struct file_ops key_value_ops = {
	.open = value_open,
	.release = value_release,
	.bytes = value_bytes,
	.read = value_read,
	.save = value_save,
	.restore = value_resume,
};

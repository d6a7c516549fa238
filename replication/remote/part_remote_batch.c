/* Decodes remote batches; see part_remote_batch.h. */
#include "replication/remote/part_remote_batch.h"

#include <errno.h>
#include <stdlib.h>

void remote_batch_release(struct remote_batch *d)
{
	expansion_fini(&d->expansion);
	free(d->recs);
	free(d->value_pos);
	d->recs = NULL;
	d->value_pos = NULL;
	d->source = NULL;
	d->cap = 0;
}

static int reserve(struct remote_batch *d, uint32_t cnt)
{
	if (cnt <= d->cap)
		return 0;
	remote_batch_release(d);
	d->recs = calloc(cnt, sizeof(*d->recs));
	d->value_pos = calloc((size_t)cnt + 1, sizeof(*d->value_pos));
	if (!d->recs || !d->value_pos)
		return -ENOMEM;
	d->cap = cnt;
	return 0;
}

/* Decodes the reader's current batch, omitting the records from `end` on. */
static int decode(struct remote_batch *d, int64_t end)
{
	const struct batch_head *h = &d->reader.head;
	int r = reserve(d, h->cnt);

	if (!r)
		r = copy_reader_records(&d->reader, &d->expansion, d->recs, d->value_pos);
	if (r)
		return r == -EBADMSG ? -EIO : r;
	d->work += h->cnt + h->plain_len / 64;
	d->batch = (struct batch){ .head = *h, .recs = d->recs, .value_pos = d->value_pos };
	d->batch.head.cnt = (uint32_t)MIN((int64_t)h->cnt, end - h->base_offset);
	if (h->attr & BATCH_COMPRESSED && d->batch.head.cnt == h->cnt)
		d->batch.compressed = d->reader.values + d->reader.values_at - h->data_len;
	return 0;
}

int remote_batch_epochs(const struct buf *source, int64_t off, int64_t end,
			struct batch_epochs *ret)
{
	struct copy_reader r;
	int err = copy_reader_init(&r, source->data, source->len);

	while (!err && (err = copy_reader_next(&r)) > 0 && r.head.base_offset + r.head.cnt <= off)
		err = 0;
	if (err <= 0 || r.head.base_offset >= end)
		return err < 0 ? -EIO : 0;
	*ret = batch_epochs_of(&r.head);
	return 1;
}

int remote_batch_find(struct remote_batch *d, const struct buf *source, int64_t off, int64_t end)
{
	struct copy_reader *r = &d->reader;
	const struct batch_head *h = &d->batch.head;
	bool is_same = d->source == source && off >= h->base_offset;
	int err = 0;

	if (is_same && off < h->base_offset + h->cnt)
		return 1;
	d->source = NULL;
	if (!is_same)
		err = copy_reader_init(r, source->data, source->len);
	while (!err) {
		err = copy_reader_next(r);
		if (!err || (err > 0 && r->head.base_offset >= end))
			return 0;
		if (err > 0)
			err = !format_is_skip(&r->head) && r->head.base_offset + r->head.cnt > off;
	}
	err = err > 0 ? decode(d, end) : -EIO;
	if (err)
		return err;
	d->source = source;
	return 1;
}

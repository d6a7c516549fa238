/*
 * Renders the records that a worker leases, with their delivery counts and tokens.
 */
#include "fusefs/groups/worker.h"

#include "fusefs/read/render.h"
#include "lib/record/record_wire.h"

#include <stdio.h>

/* The longest line before a batch. */
#define FRAME_LINE_MAX 96U

struct rendering {
	struct be_take take;
	struct handle *h;
	struct worker_file *f;
	size_t start, size; /* in f->text */
	uint64_t work_max;
	uint32_t cnt;
	/* The batch format: the open frame, and its first record. */
	struct wire_writer wire;
	struct be_delivery first;
};

/* Puts the frame's line before its batch. The text has room for it. */
static void end_frame(struct rendering *r)
{
	struct buf *text = &r->f->text;
	size_t start = r->wire.start, len = text->len - start;
	char line[FRAME_LINE_MAX];
	size_t line_len;

	if (!r->wire.cnt)
		return;
	line_len =
		(size_t)snprintf(line, sizeof(line), "%u %lld %u %u %016llx %zu\n",
				 r->first.part->number, (long long)r->wire.base_offset, r->wire.cnt,
				 r->first.deliveries, (unsigned long long)r->first.token, len);
	wire_end(&r->wire);
	memmove(text->data + start + line_len, text->data + start, len);
	memcpy(text->data + start, line, line_len);
	text->len += line_len;
}

static int put_batch(struct rendering *r, const struct be_delivery *d)
{
	struct buf *text = &r->f->text;
	bool continues = r->wire.cnt && d->part == r->first.part &&
			 d->deliveries == r->first.deliveries &&
			 d->leader_epoch == r->first.leader_epoch &&
			 d->rec->offset == r->wire.base_offset + r->wire.cnt;
	size_t len_max =
		FRAME_LINE_MAX + (continues ? 0 : RECORD_WIRE_HEAD_LEN) + wire_record_max(d->rec);

	if (!continues)
		end_frame(r);
	if (r->cnt && text->len - r->start + len_max > r->size)
		return -ENOSPC;
	if (buf_reserve(text, len_max)) {
		text->err = 0;
		return -ENOMEM;
	}
	if (!continues) {
		r->first = *d;
		r->wire = (struct wire_writer){ .out = text, .leader_epoch = d->leader_epoch };
	}
	wire_put_record(&r->wire, d->rec);
	return 0;
}

static int put_record(struct rendering *r, const struct be_delivery *d)
{
	enum view_format format = r->h->view.format;
	struct buf *text = &r->f->text;
	size_t before = text->len;
	int err;

	if (r->cnt && (format == VIEW_MSG || render_work(r->h) >= r->work_max))
		return -ENOSPC;
	render_record(r->h, text, d->part, d->rec);
	if (view_is_json(format) && !buf_err(text)) {
		text->len -= strlen("}\n");
		buf_printf(text, ",\"deliveries\":%u,\"lease\":\"%016llx\"}\n", d->deliveries,
			   (unsigned long long)d->token);
	}
	err = buf_err(text);
	if (!err && text->len - r->start > r->size)
		err = r->cnt ? -ENOSPC : format == VIEW_MSG ? -EMSGSIZE : 0;
	if (err) {
		text->len = before;
		text->err = 0;
	}
	return err;
}

static int render(struct be_take *t, const struct be_delivery *d, uint64_t *ret_end)
{
	struct rendering *r = CONTAINER_OF(t, struct rendering, take);
	size_t before = r->f->text.len;
	int err = r->h->view.format == VIEW_BATCH ? put_batch(r, d) : put_record(r, d);

	if (err)
		return err;
	r->cnt++;
	d->part->bytes_out += r->f->text.len - before;
	*ret_end = worker_text_end(r->f);
	return 0;
}

int worker_render(struct fs *fs, struct handle *h, size_t size, struct be_why *why)
{
	struct worker_file *f = h->priv;
	struct rendering r = { .take.render = render,
			       .h = h,
			       .f = f,
			       .start = f->text.len,
			       .size = f->bytes_max ? MIN(size, f->bytes_max) : size,
			       .work_max = render_work(h) + READ_WORK_MAX };
	int err = be_queue_take(f->worker, &r.take, why);

	end_frame(&r);
	return err;
}

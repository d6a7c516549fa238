#include "fusefs/write/lost_writes.h"

#include "fusefs/write/close_sync.h"

#include <errno.h>

/* The file's idx-th partition, or NULL after the last one. */
static struct be_partition *part_at(const struct handle *h, uint32_t idx)
{
	if (h->part)
		return idx ? NULL : h->part;
	return idx < h->topic->part_cnt ? h->topic->parts[idx] : NULL;
}

static bool concerns(const struct parked *p, const struct be_partition *part)
{
	return !p->is_close || close_sync_doubts(p->h, part);
}

static void reply(const struct parked *p, struct fs_req *req)
{
	struct handle *h = p->h;
	struct be_partition *part, *lossy = NULL;

	/* Programs ignore the result of close(), so the next fsync() reports the loss again. */
	for (uint32_t i = 0; (part = part_at(h, i)); i++)
		if (p->is_close ? concerns(p, part) && part_has_loss(part, h->loss_cnt)
				: part_take_loss(part, h->loss_cnt))
			lossy = part;
	if (!p->is_close)
		h->loss_cnt = parts_loss_cnt(p->fs->parts);
	if (lossy)
		fs_refuse_handle(req, -EIO, h,
				 "partition %u may lack writes since the last successful fsync, "
				 "because a broker has failed",
				 lossy->number);
	else
		fs_reply_err(req, 0);
}

static void on_verified(struct completion *token, int err, const struct be_why *why)
{
	struct parked *p = CONTAINER_OF(token, struct parked, done);
	struct fs_req *req = p->req;

	p->err = p->err ?: err;
	if (--p->pending)
		return;
	p->req = NULL;
	if (p->err)
		fs_refuse_handle(req, p->err, p->h,
				 "it is unknown whether earlier writes have survived a failover");
	else
		reply(p, req);
	unpark(p->fs, p);
}

void lost_writes_check(struct parked *p)
{
	struct be_partition *part;

	p->done.done = on_verified;
	p->pending = 1;
	for (uint32_t i = 0; (part = part_at(p->h, i)); i++) {
		int r = concerns(p, part) ? part_verify_receipts(part, &p->done) : 0;

		if (r == -EINPROGRESS)
			p->pending++;
		else if (r)
			p->err = r;
	}
	on_verified(&p->done, 0, NULL);
}

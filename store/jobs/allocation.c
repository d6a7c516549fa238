#include "store/log/plog_impl.h"
#include "store/store_impl.h"

#define LARGE_APPEND (16 * KIB)
/* A step is an eighth of the file, within these bounds. A shorter file gets none. */
#define STEP_MIN (4 * MIB)
#define STEP_MAX (32 * MIB)

static void run(struct disk *d, void *arg)
{
	const struct disk_req *req = arg;
	struct disk_stat st;

	/* Neither call changes the length. Truncating a log waits for this request. */
	if (req->len)
		(void)!disk_allocate(d, req->fd, req->pos, req->len);
	else if (!disk_fstat(d, req->fd, &st))
		(void)!disk_truncate(d, req->fd, st.size);
}

/* Allocates len bytes past the segment's end. If len is 0, it frees all such space. */
static void submit(struct allocation *a, struct segment *seg, uint64_t len)
{
	struct disk_req *req = &a->req;

	*req = (struct disk_req){ .op = DISK_OP_CALL,
				  .fd = seg->data_fd,
				  .fd2 = seg->data_fd,
				  .pos = seg->data_len,
				  .len = len,
				  .call = run,
				  .buf = req,
				  .is_urgent = true };
	/* The truncation would load an evicted last page, which a watch must notice. */
	if (req->fd >= 0 && !len && seg->data_len)
		disk_is_warm(a->store->disk, req->fd, seg->data_len - 1, 1);
	if (req->fd < 0 || store_submit(a->store, req, a))
		return;
	a->is_running = true;
	a->log = len ? seg->plog : NULL;
	seg->data_ahead = len ? seg->data_len + len : 0;
	if (!len)
		seg->data_alloc = 0;
}

static void extend(struct allocation *a, struct segment *seg)
{
	uint64_t len = MIN(MAX(seg->data_len / 8, STEP_MIN), STEP_MAX);
	uint64_t max = plog_segment_max(seg->plog);
	struct disk *d = a->store->disk;

	if (MAX(seg->data_len, seg->data_ahead) >= max)
		return;
	len = MIN(len, max - seg->data_len);
	if (d->is_limited && d->ahead_left < len)
		return;
	d->ahead_left -= MIN(len, d->ahead_left);
	submit(a, seg, len);
}

void allocation_on_append(struct allocation *a, struct plog *p, size_t len)
{
	struct segment *seg = plog_active(p);
	struct segment *sealed = p->seg_cnt > 1 ? p->segs[p->seg_cnt - 2] : NULL;

	if (a->is_running)
		return;
	if (sealed && sealed->data_ahead && sealed->data_fd >= 0)
		submit(a, sealed, 0);
	else if (len >= LARGE_APPEND && seg->data_len >= STEP_MIN &&
		 seg->data_len + len > seg->data_ahead)
		extend(a, seg);
}

void allocation_on_disk(struct allocation *a)
{
	PRE(a->is_running);
	a->is_running = false;
	a->log = NULL;
	backlog_wake(&a->store->backlog);
}

bool store_is_allocating(struct store *s, const struct plog *p)
{
	if (!p || s->allocation.log != p)
		return false;
	s->backlog.has_waiters = true;
	return true;
}

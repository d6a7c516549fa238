/*
 * Reads that cannot be answered yet, because they wait for new records, for the page cache, or for
 * other requests to have a turn. Each is parked until fs.c retries it or a signal interrupts it.
 */
#include "daemon/core/backend/backend_groups.h"
#include "fusefs/file_memory.h"
#include "fusefs/file_ops.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/permission/permission.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

/* Many events can let a stream end, such as a rebalance or a partition that goes offline. */
#define END_RECHECK_MS 100

void consume_fail(struct fs *fs, struct fs_req *req, struct handle *h, struct parked *p, int err,
		  const char *sentence)
{
	unpark(fs, p);
	if (err == -EAGAIN || err == -EINTR)
		fs_reply_err(req, err);
	/* A broker that is stopping no longer asks the bucket or other brokers. */
	else if (err == -EHOSTUNREACH && fs->ends)
		fs_reply_err(req, -ENOTCONN);
	else
		fs_refuse_handle(req, err, h, "%s", sentence);
}

bool consume_fail_offline(struct fs *fs, struct fs_req *req, struct handle *h, unsigned flags,
			  struct parked *p)
{
	if (!(flags & O_NONBLOCK) || h->view.format != VIEW_BATCH || !h->part ||
	    !part_is_away(h->part))
		return false;
	consume_fail(fs, req, h, p, -EHOSTUNREACH, "the partition is offline");
	return true;
}

int consume_check_end(const struct handle *h, struct be_why *why)
{
	const struct position *to = &h->view.to;
	uint32_t cnt = h->part ? 1 : h->topic->part_cnt;

	for (uint32_t i = 0; i < cnt; i++) {
		struct be_partition *p = h->part ?: h->topic->parts[i];
		const bool is_within =
			to->kind == POSITION_OFFSET && to->value <= part_view(p)->end;
		const int r = is_within ? 0 : part_require_end(p, why);

		if (r)
			return r;
	}
	return 0;
}

static void interrupted(struct fs *fs, struct handle *h)
{
	if (h->ops->interrupted)
		h->ops->interrupted(fs, h);
}

static void on_interrupt(struct fs_req *req, void *data)
{
	struct parked *p = data;
	struct fs *fs = req->fs;

	if (p->magic != PARKED_MAGIC || p->req != req)
		return;
	p->req = NULL;
	fs_reply_err(req, -EINTR);
	if (p->kind != PARK_WARM) {
		struct handle *h = p->h;

		unpark(fs, p);
		interrupted(fs, h);
		return;
	}
	/* The read is freed when its pages arrive, and its handle may be closed before that. */
	list_remove(&p->link);
	list_put(&fs->changes, &p->link);
	if (p->h->range)
		fs_wake_handle(fs, p->h);
	p->h = NULL;
}

struct list *consume_list(struct handle *h)
{
	if (handle_is_consumer(h) || h->key)
		return &h->waiting;
	return h->part ? &h->part->waiting : &h->topic->waiting;
}

static struct parked *park_read(struct fs *fs, struct fs_req *req, struct handle *h, size_t size,
				uint64_t off, unsigned flags, struct parked *p, enum park_kind kind)
{
	bool is_new = !p;

	if (is_new)
		p = park(fs, req, kind, h);
	if (!p)
		return NULL;
	p->kind = kind;
	p->size = size;
	p->off = off;
	p->flags = flags;
	/* A page fault cannot return EINTR: the kernel would raise SIGBUS. Partition files and
	 * ranges never wait for new records, so this wait is bounded. */
	if (is_new && !((h->mode == READ_PLAIN || h->range) && flags & READ_MAPPED))
		fs_req_on_interrupt(req, on_interrupt, p);
	return p;
}

/* Returns 0 if the ends of the stream's partitions are up to date, -EAGAIN while another broker is
 * asked, or -EHOSTUNREACH with why. */
static int check_ends(struct handle *h, struct be_why *why)
{
	uint32_t cnt = h->part ? 1 : h->topic->part_cnt;
	int r = 0;

	for (uint32_t i = 0; i < cnt; i++) {
		struct be_partition *part = h->part ?: h->topic->parts[i];
		enum part_state state = part_state(part);
		int err = state == PART_ONLINE ? part_open(part, why) : -EHOSTUNREACH;

		if (err == -EAGAIN) {
			r = err;
		} else if (err || part_may_lack(part)) {
			snprintf(
				why->text, sizeof(why->text),
				"cannot tell whether partition %u has new records; its state is %s",
				part->number, part_state_name(state));
			return -EHOSTUNREACH;
		}
	}
	return r;
}

/* A stream with wait= and without a group has no record. Like a group's stream, it ignores
 * O_NONBLOCK, and outlasts an outage for request.timeout.ms. */
static void wait_or_end(struct fs *fs, struct fs_req *req, struct handle *h, size_t size,
			uint64_t off, unsigned flags, struct parked *p)
{
	bool is_overdue =
		p && p->wait_end_ms && fs->be.timers->now_ms - p->wait_end_ms >= fs->be.timeout_ms;
	struct be_why why = { 0 };
	int r;

	flags &= ~(unsigned)O_NONBLOCK;
	if (!h->options.wait_ms)
		flags |= READ_HAS_WAITED;
	r = flags & READ_HAS_WAITED ? check_ends(h, &why) : -ENOMSG;
	if (!r) {
		unpark(fs, p);
		fs_reply_buf(req, NULL, 0);
	} else if (r == -EAGAIN) {
		consume_warm(fs, req, h, size, off, flags, p);
	} else if (r == -EHOSTUNREACH && is_overdue) {
		consume_fail(fs, req, h, p, r, why.text);
	} else {
		consume_park(fs, req, h, size, off, flags, p);
	}
}

void consume_wait(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p)
{
	if (h->kind == NODE_DATA && h->options.has_wait) {
		wait_or_end(fs, req, h, size, off, flags, p);
		return;
	}
	if (flags & O_NONBLOCK) {
		struct where w = { .kind = h->kind, .topic = h->topic };

		/* Before EAGAIN, wait for records that were just acknowledged to their writer. */
		if (!p && h->topic && fs_makes_sure(req, &w))
			return;
		consume_fail(fs, req, h, p, -EAGAIN, "");
		return;
	}
	consume_park(fs, req, h, size, off, flags, p);
}

static void on_timer(struct timer *t)
{
	struct parked *p = CONTAINER_OF(t, struct parked, timer);

	if (p->wait_end_ms && p->fs->be.timers->now_ms >= p->wait_end_ms)
		p->flags |= READ_HAS_WAITED;
	if (p->kind != PARK_DATA)
		return;
	list_remove(&p->wait.link);
	list_put(&p->fs->again, &p->wait.link);
}

/* Schedules the next attempt of a read that may have to return 0. */
static void arm_timer(struct fs *fs, struct parked *p)
{
	const struct stream_options *o = &p->h->options;
	int64_t now_ms = fs->be.timers->now_ms, due_ms = now_ms + END_RECHECK_MS;

	/* The clock is rounded down. */
	if (o->has_wait && !p->wait_end_ms)
		p->wait_end_ms = now_ms + o->wait_ms + 1;
	if (o->has_wait && !(p->flags & READ_HAS_WAITED))
		due_ms = o->until_end ? MIN(due_ms, p->wait_end_ms) : p->wait_end_ms;
	p->timer.fire = on_timer;
	timer_arm(fs->be.timers, &p->timer, due_ms);
}

void consume_park(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p)
{
	if (!p && req->is_interrupted) {
		fs_reply_err(req, -EINTR);
		interrupted(fs, h);
		return;
	}
	p = park_read(fs, req, h, size, off, flags, p, PARK_DATA);
	if (!p || !p->req) /* the request was already interrupted */
		return;
	p->tries = 0;
	list_put(consume_list(h), &p->wait.link);
	if (stream_can_end(&h->options))
		arm_timer(fs, p);
	if (h->member)
		be_member_waits(fs->host, h->member);
}

void consume_warm(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p)
{
	int r;

	if (consume_fail_offline(fs, req, h, flags, p))
		return;
	p = park_read(fs, req, h, size, off, flags, p, PARK_WARM);
	if (p && !p->req)
		unpark(fs, p);
	if (!p || !p->req)
		return;
	p->since = parts_since(fs->parts);
	r = part_fetch(fs->parts, &p->done);
	if (r == -EINPROGRESS)
		return;
	p->tries = DISK_MISSES_MAX;
	fs_on_done(fs, &p->done, 0, NULL);
}

void consume_again(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		   unsigned flags, struct parked *p)
{
	p = park_read(fs, req, h, size, off, flags, p, PARK_DATA);
	if (p && p->req)
		list_put(&fs->again, &p->wait.link);
}

void consume_queue(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		   unsigned flags, struct parked *p)
{
	p = park_read(fs, req, h, size, off, flags, p, PARK_DATA);
	if (p && p->req)
		list_put(&h->waiting, &p->wait.link);
}

/* Opens the logs of a file that the previous process opened. Returns false if the read was parked
 * or has failed. */
static bool open_again(struct fs *fs, struct fs_req *req, struct handle *h, size_t size,
		       uint64_t off, unsigned flags, struct parked *p)
{
	struct be_why why = { 0 };
	int r = h->ops->reopen(h, &why);

	if (r == -EAGAIN)
		consume_warm(fs, req, h, size, off, flags, p);
	else if (r)
		consume_fail(fs, req, h, p, r, *why.text ? why.text : "the log cannot be opened");
	else
		h->is_resumed = false;
	return !r;
}

void consume_read(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p)
{
	const uint64_t fh = h->fh;
	bool was; /* saved because one read may wake another */
	struct be_why why;

	fs->reads++;
	parts_settle_disk(fs->parts);
	if (p && permission_recheck_waiting(req, h, &why)) {
		consume_fail(fs, req, h, p, -EACCES, why.text);
		return;
	}
	if (h->topic && handle_is_gone(h)) {
		consume_fail(fs, req, h, p, -ESTALE, "the topic was deleted");
		return;
	}
	if (h->group && handle_is_gone(h)) {
		consume_fail(fs, req, h, p, -ESTALE, "the group was deleted");
		return;
	}
	if (key_check_open_file(h, &why)) {
		consume_fail(fs, req, h, p, -EOPNOTSUPP, why.text);
		return;
	}
	if (h->ops->forward_read && h->ops->forward_read(fs, req, h, size, off, flags, p))
		return;
	if (h->ops->bytes && h->mode != READ_JOIN &&
	    file_memory_refuses(fs, h->uid, h->charged >= size)) {
		consume_fail(fs, req, h, p, -ENOMEM, FILE_MEMORY_TEXT);
		return;
	}
	if (h->is_resumed && !open_again(fs, req, h, size, off, flags, p))
		return;
	was = part_may_block(fs->parts, p && p->tries >= DISK_MISSES_MAX);
	(h->range ? h->ops->try_read_range : h->ops->try_read)(fs, req, h, size, off, flags, p);
	part_may_block(fs->parts, was);
	file_memory_update(fs, fh);
}

void consume_begin_read(struct fs *fs, struct fs_req *req, struct handle *h, size_t size,
			uint64_t off, unsigned flags)
{
	consume_read(fs, req, h, size, off, flags, NULL);
}

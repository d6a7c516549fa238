/*
 * Reads that cannot be answered yet, because they wait for new records, for the page cache, or for
 * other requests to have a turn. Each is parked until fs.c retries it or a signal interrupts it.
 */
#include "fusefs/file_memory.h"
#include "fusefs/file_ops.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/permission/permission.h"
#include "fusefs/throttle.h"
#include "shared/backend/backend_groups.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

/* Many events can let a stream end, such as a rebalance or a partition that goes offline. */
#define END_RECHECK_MS 100

void consume_fail(struct file_read *rd, int err, const char *sentence)
{
	unpark(rd->fs, rd->p);
	if (err == -EAGAIN || err == -EINTR)
		fs_reply_err(rd->req, err);
	/* A broker that is stopping no longer asks the bucket or other brokers. */
	else if (err == -EHOSTUNREACH && rd->fs->ends)
		fs_reply_err(rd->req, -ENOTCONN);
	else
		fs_refuse_handle(rd->req, err, rd->h, "%s", sentence);
}

void consume_retry_or_fail(struct file_read *rd, int err, const char *sentence)
{
	if (err == -EAGAIN)
		consume_warm(rd);
	else if (err == -EINPROGRESS)
		consume_again(rd);
	else
		consume_fail(rd, err, sentence);
}

void consume_reply_end(struct file_read *rd)
{
	unpark(rd->fs, rd->p);
	fs_reply_buf(rd->req, NULL, 0);
}

bool consume_fail_offline(struct file_read *rd)
{
	if (!(rd->flags & O_NONBLOCK) || rd->h->view.format != VIEW_BATCH || !rd->h->part ||
	    !part_is_away(rd->h->part))
		return false;
	consume_fail(rd, -EHOSTUNREACH, "the partition is offline");
	return true;
}

int consume_check_end(struct read_ctx *rc, const struct handle *h, struct be_why *why)
{
	const struct position *to = &h->view.to;
	uint32_t cnt = h->part ? 1 : h->topic->part_cnt;

	for (uint32_t i = 0; i < cnt; i++) {
		struct be_partition *p = h->part ?: h->topic->parts[i];
		const bool is_within =
			to->kind == POSITION_OFFSET && to->value <= part_view(p)->end;
		const int r = is_within ? 0 : part_require_end(rc, p, END_COMPLETE, why);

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
	list_move(&fs->changes, &p->link);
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

static struct parked *park_read(const struct file_read *rd, enum park_kind kind)
{
	struct parked *p = rd->p ?: park(rd->fs, rd->req, kind, rd->h);

	if (!p)
		return NULL;
	p->kind = kind;
	p->size = rd->size;
	p->off = rd->off;
	p->flags = rd->flags;
	/* A page fault cannot return EINTR: the kernel would raise SIGBUS. Partition files and
	 * ranges never wait for new records, so this wait is bounded. */
	if (!rd->p && !((rd->h->mode == READ_PLAIN || rd->h->range) && rd->flags & READ_MAPPED))
		fs_req_on_interrupt(rd->req, on_interrupt, p);
	return p;
}

/* Returns 0 if the ends of the stream's partitions are up to date, -EAGAIN while another broker is
 * asked, or -EHOSTUNREACH with why. */
static int check_ends(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	uint32_t cnt = h->part ? 1 : h->topic->part_cnt;
	int r = 0;

	for (uint32_t i = 0; i < cnt; i++) {
		struct be_partition *part = h->part ?: h->topic->parts[i];
		enum part_state state = part_state(part);
		int err = state == PART_ONLINE ? part_open(rc, part, why) : -EHOSTUNREACH;

		if (err == -EAGAIN) {
			r = err;
		} else if (err || !part_end_is(part, END_COMPLETE)) {
			return why_fail(
				why, -EHOSTUNREACH,
				"cannot tell whether partition %u has new records; its state is %s",
				part->number, part_state_name(state));
		}
	}
	return r;
}

/* A stream with wait= and without a group has no record. Like a group's stream, it ignores
 * O_NONBLOCK, and outlasts an outage for request.timeout.ms. */
static void wait_or_end(struct file_read *rd)
{
	bool is_overdue = rd->p && rd->p->wait_end_ms &&
			  rd->fs->be.timers->now_ms - rd->p->wait_end_ms >= rd->fs->be.timeout_ms;
	struct be_why why = { 0 };
	int r;

	rd->flags &= ~(unsigned)O_NONBLOCK;
	if (!rd->h->options.wait_ms)
		rd->flags |= READ_HAS_WAITED;
	r = rd->flags & READ_HAS_WAITED ? check_ends(rd->read, rd->h, &why) : -ENOMSG;
	if (!r)
		consume_reply_end(rd);
	else if (r == -EAGAIN)
		consume_warm(rd);
	else if (r == -EHOSTUNREACH && is_overdue)
		consume_fail(rd, r, why.text);
	else
		consume_park(rd);
}

void consume_wait(struct file_read *rd)
{
	struct handle *h = rd->h;

	if (h->kind == NODE_DATA && h->options.has_wait) {
		wait_or_end(rd);
		return;
	}
	if (rd->flags & O_NONBLOCK) {
		struct where w = { .kind = h->kind, .topic = h->topic };

		/* Before EAGAIN, wait for records that were just acknowledged to their writer. */
		if (!rd->p && h->topic && fs_makes_sure(rd->req, &w))
			return;
		consume_fail(rd, -EAGAIN, "");
		return;
	}
	consume_park(rd);
}

static void on_timer(struct timer *t)
{
	struct parked *p = CONTAINER_OF(t, struct parked, timer);

	if (p->wait_end_ms && p->fs->be.timers->now_ms >= p->wait_end_ms)
		p->flags |= READ_HAS_WAITED;
	if (p->kind != PARK_DATA)
		return;
	list_move(&p->fs->again, &p->wait.link);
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

void consume_park(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct parked *p;

	if (!rd->p && rd->req->is_interrupted) {
		fs_reply_err(rd->req, -EINTR);
		interrupted(rd->fs, h);
		return;
	}
	p = park_read(rd, PARK_DATA);
	if (!p || !p->req) /* the request was already interrupted */
		return;
	p->tries = 0;
	p->req->fetch_ticks = 0;
	list_put(consume_list(h), &p->wait.link);
	if (stream_can_end(&h->options))
		arm_timer(rd->fs, p);
	if (h->member)
		be_member_waits(rd->fs->host, h->member);
}

void consume_warm(struct file_read *rd)
{
	struct parked *p;
	int r;

	if (consume_fail_offline(rd))
		return;
	p = park_read(rd, PARK_WARM);
	if (p && !p->req)
		unpark(rd->fs, p);
	if (!p || !p->req)
		return;
	r = part_fetch(rd->read, rd->fs->parts, &p->done);
	if (r == -EINPROGRESS)
		return;
	p->tries = DISK_MISSES_MAX;
	fs_on_done(rd->fs, &p->done, 0, NULL);
}

void consume_again(struct file_read *rd)
{
	struct parked *p = park_read(rd, PARK_DATA);

	if (p && p->req)
		list_put(&rd->fs->again, &p->wait.link);
}

void consume_queue(struct file_read *rd)
{
	struct parked *p = park_read(rd, PARK_DATA);

	if (!p || !p->req)
		return;
	/* The read before it may be waiting for new records. */
	p->req->fetch_ticks = 0;
	list_put(&rd->h->waiting, &p->wait.link);
}

/* Opens the logs of a file that the previous process opened. Returns false if the read was parked
 * or has failed. */
static bool open_again(struct file_read *rd)
{
	struct be_why why = { 0 };
	int r = rd->h->ops->reopen(rd->read, rd->h, &why);

	if (r == -EAGAIN)
		consume_warm(rd);
	else if (r)
		consume_fail(rd, r, *why.text ? why.text : "the log cannot be opened");
	else
		rd->h->is_resumed = false;
	return !r;
}

void consume_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	const uint64_t fh = h->fh;
	struct be_why why;

	rd->fs->reads++;
	parts_settle_disk(rd->fs->parts);
	if (rd->p && permission_recheck_waiting(rd->req, h, &why)) {
		consume_fail(rd, -EACCES, why.text);
		return;
	}
	if (handle_is_gone(h)) {
		consume_fail(rd, -ESTALE,
			     h->topic ? "the topic was deleted" : "the group was deleted");
		return;
	}
	if (key_check_open_file(h, &why)) {
		consume_fail(rd, -EOPNOTSUPP, why.text);
		return;
	}
	if (h->ops->forward_read && h->ops->forward_read(rd))
		return;
	if (!rd->req->fetch_ticks && throttle_has_records(h, QUOTA_CONSUME))
		rd->req->fetch_ticks = stopwatch_ticks();
	if (h->ops->bytes && h->mode != READ_JOIN &&
	    file_memory_refuses(rd->fs, h->uid, h->charged >= rd->size)) {
		consume_fail(rd, -ENOMEM, FILE_MEMORY_TEXT);
		return;
	}
	if (h->is_resumed && !open_again(rd))
		return;
	rd->read->may_block = rd->p && rd->p->tries >= DISK_MISSES_MAX;
	(h->range ? h->ops->try_read_range : h->ops->try_read)(rd);
	file_memory_update(rd->fs, fh);
}

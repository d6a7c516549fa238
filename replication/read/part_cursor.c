/* Classifies the results of reads, and waits for the next attempt; see part_cursor.h. */
#include "replication/read/part_cursor.h"
#include "replication/keys/part_erase.h"
#include "replication/keys/part_keys.h"
#include "replication/replica/part_fitness.h"
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The pause while the view lags grows from 1 ms to this. */
#define BEHIND_MS 64
/* The pause after no replica has responded, and after an error that is unlikely to end soon. */
#define UNREACHABLE_MS 100
#define FAULT_MS 1000

static struct parts *all_of(const struct part_cursor *c)
{
	return c->part->topic->all;
}

void part_cursor_init(struct part_cursor *c, unsigned flags, void (*wake)(struct part_cursor *c))
{
	*c = (struct part_cursor){ .wake = wake, .behind_ms = -1, .flags = (uint8_t)flags };
	list_init(&c->link);
}

void part_cursor_seek(struct part_cursor *c, struct be_partition *p, int64_t offset, int64_t stop)
{
	c->part = p;
	c->offset = offset;
	c->stop = stop;
}

void part_cursor_refresh(struct part_cursor *c)
{
	c->read.since = all_of(c)->round;
	c->synced_end = 0;
}

struct read_ctx *part_cursor_ctx(struct part_cursor *c)
{
	if (c->request)
		return c->request;
	c->read.since = read_since(&c->read, all_of(c));
	c->read.may_block = !(c->flags & CURSOR_NONBLOCKING) || part_cursor_must_block(c);
	return &c->read;
}

/* ---- Waiting ---- */

bool part_cursor_is_loading(const struct part_cursor *c)
{
	return c->load;
}

bool part_cursor_is_waiting(const struct part_cursor *c)
{
	return c->load || !list_is_empty(&c->link);
}

bool part_cursor_must_block(const struct part_cursor *c)
{
	return c->miss_cnt >= DISK_MISSES_MAX;
}

void part_cursor_resume(struct part_cursor *c)
{
	list_remove(&c->link);
	timer_cancel(&c->pause);
}

void part_cursor_cancel(struct part_cursor *c)
{
	if (c->load)
		c->load->cursor = NULL;
	c->load = NULL;
	part_cursor_resume(c);
}

static void end_pause(struct timer *t)
{
	struct part_cursor *c = CONTAINER_OF(t, struct part_cursor, pause);

	list_remove(&c->link);
	c->wake(c);
}

static void pause_for(struct part_cursor *c, int64_t ms)
{
	struct parts *all = all_of(c);

	if (!c->wake)
		return;
	c->due_ms = all->timers->now_ms + ms;
	c->pause.fire = end_pause;
	timer_arm(all->timers, &c->pause, c->due_ms);
	list_move(&all->cursor_pauses, &c->link);
}

/* An error of the load shows up when the cursor reads again. */
static void on_loaded(struct completion *token, int err, const struct be_why *why)
{
	struct cursor_load *load = CONTAINER_OF(token, struct cursor_load, done);
	struct part_cursor *c = load->cursor;

	list_remove(&load->link);
	free(load);
	if (!c)
		return;
	c->load = NULL;
	pause_for(c, 0);
}

static void start_load(struct part_cursor *c)
{
	struct cursor_load *load;

	if (!c->wake || c->load)
		return;
	load = malloc(sizeof(*load));
	if (load)
		*load = (struct cursor_load){ .done.done = on_loaded, .cursor = c };
	if (!load || part_fetch(&c->read, all_of(c), &load->done) != -EINPROGRESS) {
		free(load);
		c->miss_cnt = DISK_MISSES_MAX;
		pause_for(c, 1);
		return;
	}
	list_put(&all_of(c)->cursor_loads, &load->link);
	part_cursor_resume(c);
	c->load = load;
	c->miss_cnt += c->miss_cnt < DISK_MISSES_MAX;
}

unsigned parts_cursors_stalled(const struct parts *all, enum part_result result)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &all->cursor_pauses)
		cnt += LIST_ENTRY(pos, struct part_cursor, link)->stall == result;
	return cnt;
}

/* ---- Results ---- */

/* Leaves the message's buffer alone, because Fetch calls this for every batch. */
static void clear(const struct part_cursor *c, struct part_reading *ret)
{
	ret->from = ret->to = c->offset;
	ret->batch = NULL;
	ret->recs = NULL;
	ret->cnt = 0;
	ret->is_deleted = ret->is_new = false;
	ret->err = 0;
	*ret->why.text = '\0';
}

static enum part_result advance(struct part_cursor *c, int64_t to, enum part_result result,
				struct part_reading *ret)
{
	const struct batch *b = ret->batch;

	PRE(result == READ_END ? to == c->offset : to > c->offset);
	if (b) {
		int64_t first = MAX(c->offset, b->head.base_offset);

		ret->recs = b->recs ? &b->recs[first - b->head.base_offset] : NULL;
		ret->cnt = (uint32_t)MAX(to - first, 0);
		POST(to <= b->head.base_offset + b->head.cnt);
	}
	c->offset = ret->to = to;
	c->miss_cnt = c->stall = 0;
	c->behind_ms = -1;
	return result;
}

static enum part_result stall(struct part_cursor *c, int err, struct part_reading *ret)
{
	enum part_result result = err == PART_CORRUPT ? READ_DAMAGED : READ_UNAVAILABLE;
	const char *text = part_error(c->part, err);

	if (!*ret->why.text)
		snprintf(ret->why.text, sizeof(ret->why.text), "%s",
			 *text ? text : log_errno_name(err));
	ret->err = err;
	ret->is_new = c->stall != result;
	c->stall = (uint8_t)result;
	/* The next attempt must ask the other brokers again. */
	c->read.since = 0;
	c->miss_cnt = 0;
	pause_for(c, err == PART_UNREACHABLE ? UNREACHABLE_MS : FAULT_MS);
	return result;
}

/* The view lacks records that exist, or may exist. That ends by itself unless brokers are down. */
static enum part_result await_view(struct part_cursor *c, struct part_reading *ret)
{
	const struct parts *all = all_of(c);

	if (c->wake && c->behind_ms < 0)
		c->behind_ms = all->timers->now_ms;
	if (!c->wake || all->timers->now_ms - c->behind_ms >= all->timeout_ms) {
		snprintf(ret->why.text, sizeof(ret->why.text),
			 "no replica of %s-%u that can be reached has all committed records",
			 c->part->topic->name, c->part->number);
		return stall(c, PART_UNREACHABLE, ret);
	}
	/* A remote view from this time proves nothing later, so the next attempt asks again. */
	c->read.since = 0;
	pause_for(c, MIN(all->timers->now_ms - c->behind_ms + 1, BEHIND_MS));
	ret->err = PART_MISSED;
	return READ_NOT_YET;
}

static enum part_result fail(struct part_cursor *c, int err, struct part_reading *ret)
{
	PRE(err < 0);
	if ((err == PART_AT_END || err == PART_DELETED) && !c->part->topic->deleted)
		return await_view(c, ret);
	if (err != PART_MISSED)
		return stall(c, err, ret);
	start_load(c);
	ret->err = PART_MISSED;
	return READ_NOT_YET;
}

enum part_result part_cursor_fail(struct part_cursor *c, int err, struct part_reading *ret)
{
	clear(c, ret);
	return fail(c, err, ret);
}

/* ---- Reading ---- */

bool part_may_repair(const struct be_partition *p)
{
	struct replica_set scratch;

	return p->replica && part_set(p, &scratch)->cnt > 1 && !part_is_beyond_repair(p);
}

/* A remote view that is known stays current, because it is watched while it is used. */
static int open_log(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	if (p->remote)
		return p->is_dormant || !part_has_ends(p) ? part_open(rc, p, why) : 0;
	if (p->is_open)
		return 0;
	return rc->may_block ? part_open_now(rc, p, why) : part_open(rc, p, why);
}

/* Fails with PART_AT_END if the view may end before records that are committed. */
static int confirm_end(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	int r = p->remote ? part_open(rc, p, why) : 0;

	if (r)
		return r;
	return !part_end_is(p, END_COMPLETE) || part_known_end(p) > part_view(p)->end ? PART_AT_END
										      : 0;
}

static enum part_result pass_damage(struct part_cursor *c, int64_t end, struct part_reading *ret)
{
	const struct batch *b = NULL;
	int64_t from = 0, next = 0;
	int r;

	if (!(c->flags & CURSOR_PASSES_DAMAGE) || part_may_repair(c->part))
		return stall(c, PART_CORRUPT, ret);
	r = part_pass_damage(part_cursor_ctx(c), c->part, c->offset, &from, &next, &b);
	if (r || next <= c->offset)
		return fail(c, r ? r : PART_CORRUPT, ret);
	ret->from = from;
	ret->batch = b;
	return advance(c, MIN(next, end), READ_DAMAGED, ret);
}

/* The offset is in the view, and before `end`. */
static enum part_result read_batch(struct part_cursor *c, int64_t end, struct part_reading *ret)
{
	const struct batch *b = NULL;
	typeof(part_batch) *get = c->flags & CURSOR_UNFILTERED ? part_batch_unfiltered
				  : c->flags & CURSOR_STORED   ? part_batch_stored
							       : part_batch;
	int r = get(part_cursor_ctx(c), c->part, c->offset, &b);

	/* A device may deliver at the second attempt what it has failed to read. */
	if (r == PART_CORRUPT && !c->part->remote && c->offset >= part_local_start(c->part))
		r = get(part_cursor_ctx(c), c->part, c->offset, &b);
	if (r == PART_CORRUPT)
		return pass_damage(c, end, ret);
	if (r == PART_AT_END)
		return advance(c, end, READ_GAP, ret);
	if (r)
		return fail(c, r, ret);
	if (b->head.base_offset > c->offset)
		return advance(c, MIN(b->head.base_offset, end), READ_GAP, ret);
	ret->batch = b;
	return advance(c, MIN(b->head.base_offset + b->head.cnt, end), READ_RECORDS, ret);
}

static enum part_result read_next(struct part_cursor *c, struct part_reading *ret)
{
	struct be_partition *p = c->part;
	const struct part_view *view;
	int r = open_log(part_cursor_ctx(c), p, &ret->why);

	if (r)
		return fail(c, r, ret);
	view = part_view(p);
	if (c->offset < view->start) {
		ret->is_deleted = true;
		return advance(c, MIN(view->start, c->stop), READ_GAP, ret);
	}
	if (c->offset < view->end)
		return read_batch(c, MIN(view->end, c->stop), ret);
	if (c->flags & CURSOR_TO_COMMITTED)
		r = confirm_end(part_cursor_ctx(c), p, &ret->why);
	else if (c->stop < INT64_MAX)
		r = PART_AT_END;
	return r ? fail(c, r, ret) : advance(c, c->offset, READ_END, ret);
}

enum part_result part_cursor_next(struct part_cursor *c, struct part_reading *ret)
{
	enum part_result result;

	clear(c, ret);
	if (c->offset >= c->stop)
		return READ_END;
	if (c->load)
		return fail(c, PART_MISSED, ret);
	result = read_next(c, ret);
	ERGO(c->wake && ret->err, part_cursor_is_waiting(c));
	return result;
}

enum part_result part_cursor_get(struct part_cursor *c, struct be_partition *p, int64_t offset,
				 struct part_reading *ret)
{
	part_cursor_seek(c, p, offset, offset + 1);
	return part_cursor_next(c, ret);
}

enum part_result part_cursor_key_last(struct part_cursor *c, struct be_partition *p,
				      const uint8_t *key, uint32_t key_len,
				      struct part_reading *ret)
{
	const struct batch *b = NULL;
	enum part_result result;
	int r;

	part_cursor_seek(c, p, 0, INT64_MAX);
	result = part_cursor_open(c, ret);
	if (result != READ_END)
		return result;
	r = part_key_last(part_cursor_ctx(c), p, (struct record_key){ key, key_len }, &b);
	if (r == PART_AT_END || r == -EOPNOTSUPP || r == -ENAMETOOLONG) {
		result = advance(c, c->offset, READ_END, ret);
	} else if (r) {
		result = fail(c, r, ret);
	} else {
		ret->batch = b;
		result = advance(c, b->head.base_offset + 1, READ_RECORDS, ret);
	}
	return result;
}

/* After an error, the next read finds the records again and repeats the sync. */
static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	struct part_cursor *c = CONTAINER_OF(token, struct cursor_load, done)->cursor;

	on_loaded(token, err, why);
	if (!c)
		return;
	c->read.since = 0;
	if (err)
		pause_for(c, UNREACHABLE_MS);
	else
		c->synced_end = part_done_end(c->part);
}

int part_cursor_require_synced(struct part_cursor *c, const struct part_reading *got)
{
	struct cursor_load *load;
	int r;

	PRE(c->wake && !c->load && c->offset == got->to);
	if (!c->part->replica || got->to <= c->synced_end)
		return 0;
	c->offset = got->from;
	load = malloc(sizeof(*load));
	if (!load) {
		pause_for(c, FAULT_MS);
		return PART_MISSED;
	}
	*load = (struct cursor_load){ .done.done = on_synced, .cursor = c };
	list_put(&all_of(c)->cursor_loads, &load->link);
	part_cursor_resume(c);
	c->load = load;
	r = part_wait_internal(c->part, PART_STABLE, &load->done);
	if (r != -EINPROGRESS)
		on_synced(&load->done, r, NULL);
	return PART_MISSED;
}

enum part_result part_cursor_open(struct part_cursor *c, struct part_reading *ret)
{
	int r;

	clear(c, ret);
	r = c->load ? PART_MISSED : open_log(part_cursor_ctx(c), c->part, &ret->why);
	if (!r && c->flags & CURSOR_TO_COMMITTED)
		r = confirm_end(part_cursor_ctx(c), c->part, &ret->why);
	return r ? fail(c, r, ret) : READ_END;
}

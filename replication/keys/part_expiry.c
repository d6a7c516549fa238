/*
 * Expires silent keys; see docs/internals/storage.md#key-expiry.
 *
 * A scan trails the end of the log by key.ttl.ms, as the marks of key_times.h measure it. It looks
 * up the key of each record once. If a committed record has replaced this one, the scan passes it.
 * Otherwise the key has expired, and the scan waits for its tombstone. So the work follows the
 * records that are written, and a live key costs nothing.
 *
 * Every replica scans, so that a new leader continues at once. Only the leader appends. It checks
 * the key's newest record and appends in the same step, like a conditional append by key.
 *
 * No writer can refresh a key while the partition has no leader. While records wait for the scan, a
 * replica therefore checks periodically that the partition accepts records. A gap between two such
 * checks is an outage, and makes the marks younger. That includes the time in which the replica
 * itself was down, because it cannot know better.
 */
#include "replication/keys/part_expiry.h"

#include "replication/keys/key_times.h"
#include "replication/keys/part_key_log.h"
#include "replication/part_impl.h"
#include "replication/read/part_cursor.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The records of one step, which is also the budget of all partitions in one millisecond. */
#define STEP_RECORDS 256U
#define STEP_KEY_BYTES (64U * KIB)
#define MARK_MIN_MS 250
/* How often a replica checks whether it may append the tombstone that it waits for. */
#define RETRY_MS 1000
/* The longest interval between two checks for an outage, and the lateness that is not one. */
#define WATCH_MAX_MS 1000
#define WATCH_SLACK_MS 250
/* The wall clock can jump while a timer waits. */
#define SLEEP_MAX_MS 60000

struct part_expiry {
	struct be_partition *part;
	struct part_cursor cursor;
	struct timer mark, scan, watch;
	int64_t ttl_ms;
	bool is_loaded, is_dirty;
	bool awaits_commit; /* of a record that this leader has appended */
	struct key_times times;
};

/* The records of a step that have a key and a value. A lookup invalidates the batch, so their keys
 * are copied. */
struct candidates {
	struct buf keys;
	struct record v[STEP_RECORDS];
	uint32_t cnt;
	int64_t end; /* they are all such records before this offset */
};

static struct parts *all_of(const struct part_expiry *e)
{
	return e->part->topic->all;
}

static void arm(struct part_expiry *e, struct timer *t, int64_t delay_ms)
{
	struct timers *timers = all_of(e)->timers;

	timer_arm_by(timers, t, timers->now_ms + delay_ms);
}

static int64_t mark_interval_ms(const struct part_expiry *e)
{
	return MAX(e->ttl_ms / (KEY_MARKS_MAX / 2), MARK_MIN_MS);
}

static void mark_later(struct part_expiry *e)
{
	arm(e, &e->mark, mark_interval_ms(e));
}

/* ---- Outages ---- */

/* The metadata names a dead leader until the election, so a follower also needs a connection. */
static bool is_served(struct be_partition *p)
{
	const struct parts *all = p->topic->all;
	struct be_why why;

	if (p->replica &&
	    (part_state(p) != PART_ONLINE ||
	     !(part_is_led(p) || all->events.is_reachable(all->events.ctx, part_leader(p)))))
		return false;
	return !part_check(p, &why);
}

/* Returns whether the partition accepts records. If so, the marks have all outages so far. */
static bool watch(struct part_expiry *e)
{
	const struct parts *all = all_of(e);
	const int64_t now_ms = all->events.now_ms(all->events.ctx);
	const int64_t interval_ms = MIN(mark_interval_ms(e), WATCH_MAX_MS);
	struct key_times *k = &e->times;
	const bool is_up = is_served(e->part);

	if (!k->cnt || k->marks[k->cnt - 1].end <= k->scanned)
		return is_up;
	arm(e, &e->watch, interval_ms);
	if (!is_up)
		return false;
	if (now_ms - k->served_ms > interval_ms + WATCH_SLACK_MS)
		key_times_delay(k, now_ms, e->ttl_ms);
	k->served_ms = now_ms;
	e->is_dirty = true;
	mark_later(e);
	return true;
}

static void on_watch_due(struct timer *t)
{
	watch(CONTAINER_OF(t, struct part_expiry, watch));
}

/* ---- Marks ---- */

static void path_of(const struct part_expiry *e, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/" KEY_TIMES_FILE, e->part->log->dir);
}

/* Without the file, all records count as appended now. */
static void load(struct part_expiry *e)
{
	const int64_t recovered_end = MIN(e->part->first_offset, e->part->log->next_offset);
	struct key_times *k = &e->times;
	char path[SEGMENT_PATH_MAX];
	struct buf data = {};

	path_of(e, path);
	if (disk_read_file(all_of(e)->disk, path, 2 * sizeof(*k), &data) ||
	    key_times_decode(data.data, data.len, k))
		*k = (struct key_times){};
	buf_fini(&data);
	/* A crash may have cut the log. */
	for (uint32_t i = 0; i < k->cnt; i++)
		k->marks[i].end = MIN(k->marks[i].end, recovered_end);
	if (k->proof_end > recovered_end)
		k->scanned = k->proof_end = 0;
	e->is_loaded = true;
}

/* The file is not synced, because losing it only delays the expiry. */
static int save(struct part_expiry *e)
{
	struct disk *d = all_of(e)->disk;
	char path[SEGMENT_PATH_MAX];
	struct buf data = {};
	int fd, r;

	path_of(e, path);
	key_times_encode(&e->times, &data);
	r = buf_err(&data) ?: disk_open(d, path, DISK_CREATE, &fd);
	if (!r) {
		r = disk_write(d, fd, data.data, data.len, 0);
		r = disk_close(d, fd) ?: r;
	}
	buf_fini(&data);
	return r;
}

static void take_mark(struct timer *t)
{
	struct part_expiry *e = CONTAINER_OF(t, struct part_expiry, mark);
	struct parts *all = all_of(e);
	struct plog *log = e->part->log;
	struct key_mark mark = { .end = log->next_offset,
				 .time_ms = all->events.now_ms(all->events.ctx) };
	int r;

	if (!e->is_loaded)
		load(e);
	r = plog_epoch_before(log, mark.end, &mark.epoch);
	if (!r && mark.end > log->start_offset)
		e->is_dirty |= key_times_add(&e->times, mark);
	watch(e);
	if (e->is_dirty)
		e->is_dirty = save(e);
	if (r || e->is_dirty)
		mark_later(e);
	arm(e, &e->scan, 0);
}

/* ---- The scan ---- */

/* Starts over if a failover has lost the records that the scan has relied on. */
static int check_proof(struct part_expiry *e)
{
	struct key_times *k = &e->times;
	struct plog *log = e->part->log;
	int32_t epoch = INT32_MAX;
	int r = 0;

	if (k->scanned && k->proof_end <= log->next_offset)
		r = plog_epoch_before(log, k->proof_end, &epoch);
	if (!r && epoch >= 0 && epoch != k->proof_epoch)
		k->scanned = k->proof_end = 0;
	return r;
}

static int advance(struct part_expiry *e, int64_t offset)
{
	const int64_t end = part_view(e->part)->end;
	int32_t epoch;
	int r;

	if (offset <= e->times.scanned)
		return 0;
	r = plog_epoch_before(e->part->log, end, &epoch);
	if (r)
		return r;
	e->times.scanned = offset;
	e->times.proof_end = end;
	e->times.proof_epoch = epoch;
	e->is_dirty = true;
	mark_later(e);
	return 0;
}

/* Reads from the cursor's offset to its stop, or to the first record that the mark does not cover.
 * Returns false if the cursor waits without a result. */
static bool collect(struct part_expiry *e, const struct key_mark *mark, struct candidates *c)
{
	const int64_t from = e->cursor.offset;
	struct part_reading got;

	for (c->end = from; c->end < e->cursor.stop; c->end = got.to) {
		part_cursor_next(&e->cursor, &got);
		if (got.to == got.from)
			return c->end > from;
		if (got.cnt && got.batch->head.leader_epoch > mark->epoch)
			break;
		for (const struct record *rec = got.recs; rec < got.recs + got.cnt; rec++) {
			if (rec->key_len == RECORD_NULL || rec->value_len == RECORD_NULL)
				continue;
			if (c->keys.len >= STEP_KEY_BYTES) {
				c->end = rec->offset;
				return true;
			}
			buf_put(&c->keys, rec->key, rec->key_len);
			c->v[c->cnt++] = (struct record){ .offset = rec->offset,
							  .timestamp_ms = RECORD_NO_TIMESTAMP,
							  .key_len = rec->key_len,
							  .value_len = RECORD_NULL };
		}
	}
	return true;
}

static bool may_append(struct be_partition *p)
{
	struct be_why why;

	return (!p->replica || part_is_led(p)) && !p->topic->is_mirror && !part_check(p, &why) &&
	       !part_delays_appends(READ_NOW, p->topic, p);
}

/* Appends the tombstones, if it may, and lowers c->end to the first record that is not replaced. */
static int expire(struct part_expiry *e, struct candidates *c)
{
	struct be_partition *p = e->part;
	struct read_ctx *rc = part_cursor_ctx(&e->cursor);
	const bool appends = may_append(p);
	const uint8_t *data = (const uint8_t *)word_of_buf(&c->keys).text;
	struct part_appended unused;
	uint32_t expired_cnt = 0;
	struct be_why why;
	int r = buf_err(&c->keys);

	for (uint32_t i = 0; !r && i < c->cnt; i++) {
		struct record rec = c->v[i];
		const struct record_key key = { rec.key = data, rec.key_len };
		const struct batch *b;
		int64_t end;

		data += key.len;
		r = READ_STORE(rc, p, key_log_last(p, part_view(p), key, INT64_MAX, &b));
		if (!r && b->head.base_offset > rec.offset)
			continue;
		c->end = MIN(c->end, rec.offset);
		if (r || !appends)
			break;
		e->awaits_commit = true;
		r = READ_STORE(rc, p,
			       key_log_compare(p, part_view(p), key, rec.offset + 1, &end, &why));
		if (!r)
			c->v[expired_cnt++] = rec;
		if (r == APPEND_CONFLICT)
			r = 0;
	}
	if (r)
		c->end = MIN(c->end, c->v[0].offset);
	if (expired_cnt)
		return part_append_own(p, c->v, expired_cnt, &unused) ?: r;
	return r;
}

/* Returns the delay of the next step, or -1 if the cursor or a new mark starts it. */
static int64_t scan_step(struct part_expiry *e, const struct key_mark *mark, int64_t next_ms)
{
	struct be_partition *p = e->part;
	struct candidates c = {};
	struct part_reading unused;
	int64_t from, stop, read_end = 0;
	int r = READ_STORE(part_cursor_ctx(&e->cursor), p, check_proof(e));

	from = MAX(e->times.scanned, part_local_start(p));
	stop = MIN(MIN(mark->end, part_view(p)->end), from + STEP_RECORDS);
	if (!r && from >= stop)
		return from < mark->end ? RETRY_MS : next_ms;
	part_cursor_seek(&e->cursor, p, from, stop);
	if (!r && !collect(e, mark, &c))
		return part_cursor_is_waiting(&e->cursor) ? -1 : RETRY_MS;
	if (!r) {
		all_of(e)->expiry.work += (uint32_t)(stop - from);
		read_end = c.end;
		r = expire(e, &c);
		r = READ_STORE(part_cursor_ctx(&e->cursor), p, advance(e, c.end)) ?: r;
	}
	buf_fini(&c.keys);
	if (r == -EAGAIN) {
		part_cursor_fail(&e->cursor, r, &unused);
		return -1;
	}
	if (r || c.end < read_end)
		return RETRY_MS;
	return c.end > from ? 1 : next_ms;
}

static void scan(struct part_expiry *e)
{
	struct be_partition *p = e->part;
	struct parts *all = all_of(e);
	const int64_t due_ms = store_steady_ms(all->store) - e->ttl_ms;
	const struct key_mark *mark;
	int64_t delay_ms;

	if (all->expiry.ms != all->timers->now_ms) {
		all->expiry.ms = all->timers->now_ms;
		all->expiry.work = 0;
	}
	if (all->expiry.work >= STEP_RECORDS) {
		arm(e, &e->scan, 1);
		return;
	}
	if (p->remote || p->must_resume || key_log_check(p) || store_steady_ms(all->store) <= 0 ||
	    !watch(e)) {
		arm(e, &e->scan, RETRY_MS);
		return;
	}
	e->awaits_commit = false;
	mark = key_times_due(&e->times, due_ms, &delay_ms);
	delay_ms = delay_ms == INT64_MAX	      ? -1
		   : delay_ms - SLEEP_MAX_MS > due_ms ? SLEEP_MAX_MS
						      : delay_ms - due_ms;
	if (mark)
		delay_ms = scan_step(e, mark, delay_ms);
	/* A partition that has used the budget lets the waiting ones go first. */
	if (delay_ms >= 0)
		arm(e, &e->scan, delay_ms + (all->expiry.work >= STEP_RECORDS));
}

static void on_scan_due(struct timer *t)
{
	struct part_expiry *e = CONTAINER_OF(t, struct part_expiry, scan);

	if (!part_cursor_is_loading(&e->cursor))
		scan(e);
}

static void on_cursor(struct part_cursor *c)
{
	scan(CONTAINER_OF(c, struct part_expiry, cursor));
}

void part_expiry_wake(struct be_partition *p)
{
	const int64_t ttl_ms = p->topic->key_ttl_ms;
	struct part_expiry *e = p->expiry;

	if (!ttl_ms || !p->log) {
		part_expiry_free(p);
		return;
	}
	if (!e) {
		/* After a failure, the next append tries again. */
		e = p->expiry = calloc(1, sizeof(*e));
		if (!e)
			return;
		e->part = p;
		e->mark.fire = take_mark;
		e->scan.fire = on_scan_due;
		e->watch.fire = on_watch_due;
		part_cursor_init(&e->cursor, CURSOR_PASSES_DAMAGE | CURSOR_NONBLOCKING, on_cursor);
		part_cursor_seek(&e->cursor, p, 0, 0);
	}
	if (e->ttl_ms != ttl_ms)
		arm(e, &e->mark, 0);
	e->ttl_ms = ttl_ms;
	mark_later(e);
	if (e->awaits_commit)
		arm(e, &e->scan, 0);
}

void part_expiry_free(struct be_partition *p)
{
	struct part_expiry *e = p->expiry;

	if (!e)
		return;
	part_cursor_cancel(&e->cursor);
	timer_cancel(&e->mark);
	timer_cancel(&e->scan);
	timer_cancel(&e->watch);
	free(e);
	p->expiry = NULL;
}

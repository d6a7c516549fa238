/*
 * Retention: its clock, raising the log start offset, and logging the deletions. Explicit requests
 * to raise a log start use the same steps.
 *
 * A single wall clock reading that is days ahead would make every record look old. Retention
 * therefore has its own clock, store_steady_ms(). It follows the wall clock, except that a forward
 * jump takes effect only after the wall clock has been steady for STORE_STEADY_MS. Until then, time
 * continues from its value before the jump. A backward jump takes effect immediately, because it
 * deletes nothing. In a cluster, this clock also never runs ahead of the other brokers' clocks.
 *
 * A clock that is behind would make new records look old, to the other brokers or after its
 * correction. Timestamps therefore come from store_stamp_ms(), which has a *floor*. The floor is
 * the time of the other brokers, or else the time that continues from before the backward jump.
 * docs/internals/storage.md#clocks has the reasons.
 *
 * At startup there is no monotonic time to compare with. The store therefore saves the floor in
 * the modification time of meta.properties, which nothing else changes. If the wall clock at
 * startup is more than STORE_STEADY_MS ahead of the saved time, that is treated as a jump.
 *
 * Every startup also writes the checkpoint, so its modification time shows the wall clock of the
 * previous run. If that time was already ahead and is at least STORE_STEADY_MS old, the clock has
 * been steady across the two runs, and the jump is accepted.
 */
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

/* The partitions that one tick checks. */
#define CHECK_SLICE 256U

/* How often the time is saved in meta.properties. It must not lag by STORE_STEADY_MS. */
#define SAVE_EVERY_MS (STORE_STEADY_MS / 4)
#define RESUME_SPREAD_MS 60000

/* ---- The clock ---- */

static int64_t changed_ms(struct store *s, const char *path)
{
	struct disk_stat st = { 0 };

	return disk_stat(s->disk, path, &st) ? 0 : st.mtime_ms;
}

void steady_open(struct store *s)
{
	int64_t told_ms = changed_ms(s, "meta.properties");
	int64_t last_ms = changed_ms(s, "checkpoint");

	s->steady.saved_ms = told_ms;
	/* Several IDs start from the time, so two runs must not continue from the same one. */
	if (told_ms - s->now_ms >= STORE_CLOCK_JUMP_MS)
		s->steady.saved_ms += MAX(s->now_ms, 0) % RESUME_SPREAD_MS;
	if (told_ms <= 0 || s->now_ms - told_ms < STORE_STEADY_MS)
		return;
	if (last_ms - told_ms >= STORE_STEADY_MS && s->now_ms - last_ms >= STORE_STEADY_MS)
		return;
	s->steady.told_ms = told_ms;
	LOG_AT(LOG_WARN, "store", 0,
	       "the clock is %lld s ahead of the last time recorded in the data directory; "
	       "time-based expiry is paused until the clock is steady for an hour",
	       (long long)((s->now_ms - told_ms) / 1000));
}

static void steady_save(struct store *s)
{
	s->steady.told_ms = s->mono_ms + s->steady.floor_skew_ms;
	disk_set_mtime(s->disk, "meta.properties", s->steady.told_ms);
}

static void steady_begin(struct store *s)
{
	s->steady.is_held = s->steady.told_ms > 0;
	s->steady.skew_ms = s->steady.is_held ? s->steady.told_ms - s->mono_ms : s->skew_ms;
	s->steady.since_ms = s->mono_ms;
	s->steady.floor_skew_ms = s->steady.saved_ms - s->mono_ms;
}

/* Without other clocks, the floor falls only by a small step that has lasted for an hour. */
static void move_floor(struct store *s)
{
	const struct store_clocks *others = &s->steady.others;
	int64_t skew_ms = store_steady_ms(s) - s->mono_ms;
	int64_t fall_ms = s->steady.floor_skew_ms - skew_ms;

	if (others->state == CLOCKS_KNOWN)
		s->steady.floor_skew_ms = MAX(skew_ms, others->low_skew_ms);
	else if (fall_ms < STORE_CLOCK_JUMP_MS ||
		 (fall_ms < STORE_STEADY_MS && s->mono_ms - s->steady.since_ms >= STORE_STEADY_MS))
		s->steady.floor_skew_ms = skew_ms;
}

static void report_error(struct store *s)
{
	int64_t error_ms = store_clock_error_ms(s);
	const char *source = s->steady.others.state == CLOCKS_KNOWN ? "the other brokers' clocks"
								    : "an earlier reading";

	if (error_ms && !s->steady.is_wrong)
		store_tell(s, STORE_CLOCK, NULL, -ETIME, "the clock is %lld s %s %s; %s",
			   llabs(error_ms) / 1000, error_ms < 0 ? "behind" : "ahead of", source,
			   error_ms < 0 ? "timestamps use the later time"
					: "expiry uses the earlier time");
	else if (!error_ms && s->steady.is_wrong)
		LOG_AT(LOG_INFO, "store", 0, "the clock is no longer known to be wrong");
	s->steady.is_wrong = error_ms;
}

void steady_tick(struct store *s, int64_t jump_ms)
{
	bool has_jumped = llabs(jump_ms) >= STORE_CLOCK_JUMP_MS;

	if (!s->ticked)
		steady_begin(s);
	if (has_jumped) {
		s->steady.since_ms = s->mono_ms;
		s->steady.is_held |= jump_ms > 0;
	}
	if (s->steady.is_held && s->mono_ms - s->steady.since_ms >= STORE_STEADY_MS) {
		s->steady.is_held = false;
		LOG_AT(LOG_INFO, "store", 0,
		       "the clock has been steady for an hour; resuming time-based expiry");
	}
	if (s->skew_ms < s->steady.skew_ms + STORE_CLOCK_JUMP_MS)
		s->steady.is_held = false;
	if (!s->steady.is_held)
		s->steady.skew_ms = s->skew_ms;
	move_floor(s);
	s->now_ms = MAX(s->now_ms, s->now_ms - store_clock_error_ms(s));
	report_error(s);
	if (llabs(s->mono_ms + s->steady.floor_skew_ms - s->steady.told_ms) >= SAVE_EVERY_MS)
		steady_save(s);
}

void steady_close(struct store *s)
{
	if (s->ticked)
		steady_save(s);
}

int64_t store_steady_ms(const struct store *s)
{
	const struct store_clocks *others = &s->steady.others;

	if (others->state == CLOCKS_AWAITED)
		return 0;
	if (others->state == CLOCKS_KNOWN &&
	    s->steady.skew_ms - others->high_skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->mono_ms + others->high_skew_ms;
	return s->mono_ms + s->steady.skew_ms;
}

void store_set_clocks(struct store *s, const struct store_clocks *others)
{
	s->steady.others = *others;
}

static int64_t floor_skew_ms(const struct store *s)
{
	return s->steady.others.state == CLOCKS_KNOWN ? s->steady.others.low_skew_ms
						      : s->steady.floor_skew_ms;
}

int64_t store_stamp_ms(const struct store *s, int64_t now_ms, int64_t mono_ms)
{
	int64_t floor_ms = s->ticked ? mono_ms + floor_skew_ms(s) : s->steady.saved_ms;

	return floor_ms - now_ms >= STORE_CLOCK_JUMP_MS ? floor_ms : now_ms;
}

int64_t store_clock_error_ms(const struct store *s)
{
	const struct store_clocks *others = &s->steady.others;

	if (floor_skew_ms(s) - s->skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->skew_ms - floor_skew_ms(s);
	if (others->state == CLOCKS_KNOWN &&
	    s->skew_ms - others->high_skew_ms >= STORE_CLOCK_JUMP_MS)
		return s->skew_ms - others->high_skew_ms;
	return 0;
}

/* ---- Logging deletions ---- */

/* The records deleted from one partition. */
struct removed {
	uint8_t topic_id[16];
	uint32_t partition;
	bool by_size;
	uint64_t records, bytes;
};

static int by_topic(const void *a, const void *b)
{
	const struct removed *x = a, *y = b;
	int r = memcmp(x->topic_id, y->topic_id, 16);

	return r ? r : x->by_size - y->by_size;
}

static void log_topic(struct store *s, const struct removed *r)
{
	const struct part *part = store_part_find(s, r->topic_id, r->partition);
	char topic[TOPIC_DIR_MAX];

	/* The topic has been deleted in the meantime. */
	if (!part || !part->plog)
		return;
	snprintf(topic, sizeof(topic), "%s", part->plog->dir);
	*strrchr(topic, '-') = '\0';
	LOG_AT(LOG_INFO, topic, 0, "retention deleted %llu records, %llu bytes: %s",
	       (unsigned long long)r->records, (unsigned long long)r->bytes,
	       r->by_size ? "the partition exceeded retention.bytes"
			  : "they were older than retention.ms");
}

/* Logs one line for each topic and reason. */
static void log_removed(struct store *s)
{
	struct removed *v = (struct removed *)s->removed.data;
	size_t cnt = s->removed.len / sizeof(*v);

	if (!cnt)
		return;
	qsort(v, cnt, sizeof(*v), by_topic);
	for (size_t i = 0, sum = 0; i < cnt; i++) {
		if (i > sum && !by_topic(&v[sum], &v[i])) {
			v[sum].records += v[i].records;
			v[sum].bytes += v[i].bytes;
		} else {
			sum = i;
		}
		if (i + 1 == cnt || by_topic(&v[sum], &v[i + 1]))
			log_topic(s, &v[sum]);
	}
	buf_reset(&s->removed);
}

/* ---- Raising the start ---- */

void retention_done(struct store *s, struct part *part, uint64_t records, uint64_t bytes)
{
	const struct plog *p = part->plog;
	struct removed r = { .partition = part->e.partition, .records = records, .bytes = bytes };

	if (!part->raise_expires)
		return;
	part->raise_expires = false;
	/* Both limits may apply. The remaining size shows whether retention.bytes alone
	 * sufficed. */
	r.by_size = p->config.retention_bytes >= 0 &&
		    plog_bytes(p) >= (uint64_t)p->config.retention_bytes;
	memcpy(r.topic_id, part->e.topic_id, 16);
	/* If memory runs out, the log lines are dropped. */
	buf_put(&s->removed, &r, sizeof(r));
	if (buf_err(&s->removed))
		buf_reset(&s->removed);
	if (list_is_empty(&s->raising))
		log_removed(s);
}

void raise_begin(struct store *s, struct part *part, int64_t offset, uint64_t pos)
{
	PRE(part->raise == R_NONE);
	part->raise_offset = offset;
	part->raise_pos = pos;
	part->raise = R_SYNC;
	list_put(&s->raising, &part->raise_link);
	sync_begin(&s->sync, part);
}

/* Returns false if the check must be repeated after a read in the background. */
static bool check_part(struct store *s, struct part *part)
{
	struct disk *d = s->disk;
	bool nowait = d->nowait;
	int64_t offset;
	uint64_t pos;
	int due;

	if (!part->plog || part->raise != R_NONE || part->cleaning)
		return true;
	d->nowait = s->retention.miss_cnt < DISK_MISSES_MAX + 2 * part->plog->seg_cnt;
	due = plog_retention(part->plog, store_steady_ms(s), &offset, &pos);
	if (due == -EAGAIN && d->nowait) {
		d->nowait = nowait;
		s->retention.miss_cnt++;
		s->retention.is_reading = !store_read_cold(s, &s->retention.req, 0);
		return false;
	}
	d->nowait = nowait;
	if (due < 0 && due != -EAGAIN)
		LOG_AT(LOG_WARN, part->plog->dir, due, "retention cannot be checked");
	if (due == 1) {
		part->raise_expires = true;
		raise_begin(s, part, offset, pos);
	}
	return true;
}

void retention_tick(struct store *s)
{
	struct list **next = &s->retention.next;

	if (!*next && s->mono_ms >= s->retention_due_ms) {
		s->retention_due_ms = clock_add(s->mono_ms, s->config.retention_check_ms);
		log_removed(s);
		*next = s->parts.next;
	}
	if (!*next || s->retention.is_reading)
		return;
	for (unsigned i = 0; i < CHECK_SLICE && *next != &s->parts; i++) {
		if (!check_part(s, LIST_ENTRY(*next, struct part, all)))
			return;
		s->retention.miss_cnt = 0;
		*next = (*next)->next;
	}
	if (*next == &s->parts)
		*next = NULL;
}

int64_t retention_deadline(const struct store *s)
{
	return s->retention.next ? s->mono_ms + 1 : s->retention_due_ms;
}

/* ---- A full disk ---- */

/* How soon a trim is looked at again while the log start is being raised. */
#define TRIM_POLL_MS 100

/*
 * Finds an offset in the first segment that leaves retention.bytes after it. Returns 0 unless that
 * frees at least half of the segment, and the rest can be copied into half of the free space.
 */
static int64_t find_trim(struct store *s, struct plog *p)
{
	const struct plog_config *c = &p->config;
	struct segment *seg;
	uint64_t excess, len;

	if (c->retention_bytes < 0 || (c->compact && !c->expires) || !p->seg_cnt ||
	    p->is_unconfirmed || plog_describe(p) || plog_bytes(p) <= (uint64_t)c->retention_bytes)
		return 0;
	seg = p->segs[0];
	excess = plog_bytes(p) - (uint64_t)c->retention_bytes;
	if ((p->seg_cnt > 1 ? p->segs[1]->base_offset : p->next_offset) >
		    MIN(p->watermark, p->pinned_offset) ||
	    segment_load(seg) || seg->is_packed || seg->set_aside || seg->bad_head)
		return 0;
	len = seg->meta_len + seg->data_len;
	if (excess < len / 2 || excess >= len || segment_index(seg, seg->meta_len))
		return 0;
	for (uint32_t i = seg->index.cnt; i-- > 1;) {
		const struct index_entry *e = &seg->index.entries[i];
		uint64_t freed = (uint64_t)e->meta_pos + e->data_pos;

		if (freed <= excess)
			return freed >= len / 2 && len - freed <= s->space.free_bytes / 2
				       ? seg->base_offset + e->offset
				       : 0;
	}
	return 0;
}

/* Deleting the whole segment would also delete the newest records, which retention.bytes protects.
 * So the log start is raised into the segment, and the cleaner then rewrites the rest. */
static bool trim_part(struct store *s, struct part *part)
{
	struct plog *p = part->plog;
	int64_t offset = p && s->mono_ms >= part->clean_after_ms ? find_trim(s, p) : 0;
	uint64_t pos;

	if (!offset || (p->seg_cnt == 1 && plog_roll(p, s->now_ms)) || p->seg_cnt == 1)
		return false;
	if (part->raise == R_NONE && offset <= p->start_offset) {
		clean_begin(s, part, p->segs[1]->base_offset, CLEAN_TRIM);
		return true;
	}
	if (part->raise == R_NONE) {
		if (plog_offset_to_pos(p, offset, &pos))
			return false;
		part->raise_expires = true;
		raise_begin(s, part, offset, pos);
	}
	s->clean.due_ms = clock_add(s->mono_ms, TRIM_POLL_MS);
	return true;
}

bool retention_trim(struct store *s)
{
	bool is_found = false;

	STORE_MAY_BLOCK(s);
	LIST_FOREACH(node, &s->parts)
		is_found = is_found || trim_part(s, LIST_ENTRY(node, struct part, all));
	return is_found;
}

/* ---- Explicit requests to raise the log start ---- */

struct raise_request {
	struct list link; /* in store->asks */
	struct part *part;
	int64_t offset;
	uint64_t pos;
	struct store_note *note; /* delivered when all requests that share it are done */
};

static void request_done(struct store *s, struct raise_request *a)
{
	if (!--a->note->asks)
		list_put(&s->notes, &a->note->link);
	list_remove(&a->link);
	free(a);
}

/* On a full disk, the commit that pins the log may need the space of the earlier segments. */
static void raise_to_pin(struct store *s, struct part *part)
{
	struct plog *p = part->plog;
	uint64_t pos;

	STORE_MAY_BLOCK(s);
	if (p->pinned_offset > p->start_offset && !plog_offset_to_pos(p, p->pinned_offset, &pos))
		raise_begin(s, part, p->pinned_offset, pos);
}

void asks_step(struct store *s)
{
	LIST_FOREACH_SAFE(node, tmp, &s->asks) {
		struct raise_request *a = LIST_ENTRY(node, struct raise_request, link);
		struct part *part = a->part;

		/* A replica may have discarded its log since the request. */
		if (part->deleted || part->plog->start_offset >= a->offset ||
		    part->plog->next_offset < a->offset) {
			request_done(s, a);
			continue;
		}
		/* Wait for a raise, a compaction or a commit in progress. */
		if (part->raise != R_NONE || part->cleaning)
			continue;
		if (a->offset > part->plog->pinned_offset) {
			raise_to_pin(s, part);
			continue;
		}
		/* Roll the log so that the active segment can be deleted too. If a full disk
		 * prevents that, its space is reclaimed once the segment is full. */
		if (a->offset == part->plog->next_offset && plog_roll(part->plog, s->now_ms))
			LOG_AT(LOG_WARN, part->plog->dir, 0, "the last segment cannot be sealed");
		raise_begin(s, part, a->offset, a->pos);
	}
}

int store_raise_starts(struct store *s, const struct store_start *starts, unsigned cnt,
		       uint64_t token)
{
	struct store_note *note;
	struct list asks;
	int err = s->failed ? -EIO : store_note_new(s, STORE_SYNCED, token, &note);

	if (err)
		return err;
	list_init(&asks);
	for (unsigned i = 0; i < cnt && !err; i++) {
		struct raise_request *a = malloc(sizeof(*a));

		if (a) {
			*a = (struct raise_request){ .part = store_part_of(starts[i].log),
						     .offset = starts[i].offset,
						     .pos = starts[i].pos,
						     .note = note };
			list_init(&a->link);
			list_put(&asks, &a->link);
		}
		err = a ? 0 : -ENOMEM;
	}
	LIST_FOREACH_SAFE(node, tmp, &asks) {
		list_remove(node);
		if (err)
			free(LIST_ENTRY(node, struct raise_request, link));
		else
			list_put(&s->asks, node);
	}
	if (err) {
		store_note_free(s, note);
		return err;
	}
	note->asks = cnt;
	asks_step(s);
	return -EINPROGRESS;
}

bool store_is_raising(const struct store *s)
{
	return !list_is_empty(&s->raising);
}

void asks_free(struct store *s)
{
	LIST_FOREACH_SAFE(node, tmp, &s->asks)
		request_done(s, LIST_ENTRY(node, struct raise_request, link));
}

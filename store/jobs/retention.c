#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/store_impl.h"

#include <stdio.h>
#include <stdlib.h>

/* The partitions that one tick checks. */
#define CHECK_SLICE 256U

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
static void log_removed(struct retention *rt)
{
	struct removed *v = (struct removed *)rt->removed.data;
	size_t cnt = rt->removed.len / sizeof(*v);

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
			log_topic(rt->store, &v[sum]);
	}
	buf_reset(&rt->removed);
}

/* ---- Raising the start ---- */

void retention_done(struct retention *rt, struct part *part, uint64_t records, uint64_t bytes)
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
	buf_put(&rt->removed, &r, sizeof(r));
	if (buf_err(&rt->removed))
		buf_reset(&rt->removed);
	if (list_is_empty(&rt->raising))
		log_removed(rt);
}

void raise_begin(struct retention *rt, struct part *part, int64_t offset, uint64_t pos)
{
	PRE(part->raise == R_NONE);
	part->raise_offset = offset;
	part->raise_pos = pos;
	part->raise = R_SYNC;
	list_put(&rt->raising, &part->raise_link);
	sync_begin(&rt->store->sync, part);
}

/* Returns false if the check must be repeated after a read in the background. */
static bool check_part(struct retention *rt, struct part *part)
{
	struct disk *d = rt->store->disk;
	bool nowait = d->nowait;
	int64_t offset;
	uint64_t pos;
	int due;

	if (!part->plog || part->raise != R_NONE || part->cleaning)
		return true;
	d->nowait = rt->miss_cnt < DISK_MISSES_MAX + 2 * part->plog->seg_cnt;
	due = plog_retention(part->plog, store_steady_ms(rt->store), &offset, &pos);
	if (due == -EAGAIN && d->nowait) {
		d->nowait = nowait;
		rt->miss_cnt++;
		rt->is_reading = !store_read_cold(rt->store, &rt->req, 0);
		return false;
	}
	d->nowait = nowait;
	if (due < 0 && due != -EAGAIN)
		LOG_AT(LOG_WARN, part->plog->dir, due, "retention cannot be checked");
	if (due == 1) {
		part->raise_expires = true;
		raise_begin(rt, part, offset, pos);
	}
	return true;
}

void retention_tick(struct retention *rt)
{
	struct list **next = &rt->next;

	if (!*next && rt->store->mono_ms >= rt->due_ms) {
		rt->due_ms = clock_add(rt->store->mono_ms, rt->store->config.retention_check_ms);
		log_removed(rt);
		*next = rt->store->parts.next;
	}
	if (!*next || rt->is_reading)
		return;
	for (unsigned i = 0; i < CHECK_SLICE && *next != &rt->store->parts; i++) {
		if (!check_part(rt, LIST_ENTRY(*next, struct part, all)))
			return;
		rt->miss_cnt = 0;
		*next = (*next)->next;
	}
	if (*next == &rt->store->parts)
		*next = NULL;
}

int64_t retention_deadline(const struct retention *rt)
{
	return rt->next ? rt->store->mono_ms + 1 : rt->due_ms;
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
			return freed >= len / 2 && len - freed <= s->reserve.space.free_bytes / 2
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
		clean_begin(&s->clean, part, p->segs[1]->base_offset, CLEAN_TRIM);
		return true;
	}
	if (part->raise == R_NONE) {
		if (plog_offset_to_pos(p, offset, &pos))
			return false;
		part->raise_expires = true;
		raise_begin(&s->retention, part, offset, pos);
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
	struct list link; /* in store->retention.asks */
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
static void raise_to_pin(struct retention *rt, struct part *part)
{
	struct plog *p = part->plog;
	uint64_t pos;

	STORE_MAY_BLOCK(rt->store);
	if (p->pinned_offset > p->start_offset && !plog_offset_to_pos(p, p->pinned_offset, &pos))
		raise_begin(rt, part, p->pinned_offset, pos);
}

void asks_step(struct retention *rt)
{
	LIST_FOREACH_SAFE(node, tmp, &rt->asks) {
		struct raise_request *a = LIST_ENTRY(node, struct raise_request, link);
		struct part *part = a->part;

		/* A replica may have discarded its log since the request. */
		if (part->deleted || part->plog->start_offset >= a->offset ||
		    part->plog->next_offset < a->offset) {
			request_done(rt->store, a);
			continue;
		}
		/* Wait for a raise, a compaction or a commit in progress. */
		if (part->raise != R_NONE || part->cleaning)
			continue;
		if (a->offset > part->plog->pinned_offset) {
			raise_to_pin(rt, part);
			continue;
		}
		/* Roll the log so that the active segment can be deleted too. If a full disk
		 * prevents that, its space is reclaimed once the segment is full. */
		if (a->offset == part->plog->next_offset &&
		    plog_roll(part->plog, rt->store->now_ms))
			LOG_AT(LOG_WARN, part->plog->dir, 0, "the last segment cannot be sealed");
		raise_begin(rt, part, a->offset, a->pos);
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
			list_put(&asks, &a->link);
		}
		err = a ? 0 : -ENOMEM;
	}
	LIST_FOREACH_SAFE(node, tmp, &asks) {
		list_remove(node);
		if (err)
			free(LIST_ENTRY(node, struct raise_request, link));
		else
			list_put(&s->retention.asks, node);
	}
	if (err) {
		store_note_free(s, note);
		return err;
	}
	note->asks = cnt;
	asks_step(&s->retention);
	return -EINPROGRESS;
}

bool store_is_raising(const struct store *s)
{
	return !list_is_empty(&s->retention.raising);
}

void asks_free(struct retention *rt)
{
	LIST_FOREACH_SAFE(node, tmp, &rt->asks)
		request_done(rt->store, LIST_ENTRY(node, struct raise_request, link));
}

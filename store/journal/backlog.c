/* Counts the appended bytes that the device does not have yet, and decides who must wait. */
#include "store/store_impl.h"

/* A log may always have this fraction of the limit, because internal appends can exceed that. */
#define SMALL_SHARE 1024U
#define CONGESTED_BYTES (32 * MIB)
#define REPORT_MS 60000

static uint64_t total(const struct store *s)
{
	return s->dirty_total + s->submitted_total;
}

bool store_has_backlog(const struct store *s)
{
	return s->allocation.log ||
	       (s->config.backlog_bytes_max && total(s) > s->config.backlog_bytes_max / 2);
}

bool store_is_backlogged(struct store *s, struct plog *p)
{
	const struct part *part = store_part_of(p);
	uint64_t own = part->dirty_bytes + part->out_bytes + part->sync_bytes;
	uint64_t max = s->config.backlog_bytes_max;

	if (!max || own + total(s) <= max || own <= max / SMALL_SHARE)
		return false;
	/* Otherwise no write-out might start, and the wait would not end. */
	ASSERT(total(s) > s->config.dirty_bytes_max);
	s->stats.backlog_waits += !s->has_backlog_waiters;
	s->has_backlog_waiters = true;
	if (s->mono_ms >= s->backlog_report_ms) {
		s->backlog_report_ms = s->mono_ms + REPORT_MS;
		store_tell(s, STORE_STALL, NULL, -EAGAIN,
			   "the disk is %llu MiB behind; writes to %s are delayed",
			   (unsigned long long)(total(s) / MIB), p->dir);
	}
	return true;
}

void backlog_submit(struct store *s, struct part *part, uint64_t *bytes)
{
	*bytes += part->dirty_bytes;
	s->submitted_total += part->dirty_bytes;
	s->disk->is_congested = s->submitted_total > CONGESTED_BYTES;
	s->dirty_total -= part->dirty_bytes;
	part->dirty_bytes = 0;
	list_remove(&part->dirty_link);
}

void backlog_complete(struct store *s, uint64_t *bytes)
{
	PRE(*bytes <= s->submitted_total);
	s->submitted_total -= *bytes;
	s->disk->is_congested = s->submitted_total > CONGESTED_BYTES;
	*bytes = 0;
	backlog_wake(s);
}

void backlog_wake(struct store *s)
{
	struct store_note *note;

	if (!s->has_backlog_waiters || store_note_new(s, STORE_DRAINED, 0, &note))
		return;
	s->has_backlog_waiters = false;
	list_put(&s->notes, &note->link);
}

void backlog_drop(struct store *s, struct part *part)
{
	uint64_t bytes = 0;

	backlog_submit(s, part, &bytes);
	backlog_complete(s, &bytes);
}

/*
 * Copies the tail of a demoting topic to a topic of its own, at the same offsets. The leader of the
 * copy reads the tail wherever it is. As for any mirror, its log is the only checkpoint.
 */
#include "daemon/mirrors/pull.h"

#include "replication/append/part_import.h"
#include "replication/read/part_cursor.h"

#include <errno.h>
#include <stdlib.h>

/* What one step copies, unless a single record is larger. */
#define SLICE_LEN MIB
#define RECORD_COST 64U

/* The pull polls, so the cursor only has to load. */
static void on_wake(struct part_cursor *c)
{
}

void pull_save_free(struct pull *p)
{
	if (!p->tail)
		return;
	part_cursor_cancel(p->tail);
	host_topic_unref(p->link->all->host, p->tail->part->topic);
	free(p->tail);
	p->tail = NULL;
}

static int seek(struct pull *p, const struct metadata_topic *from, int64_t offset, int64_t stop)
{
	struct be_topic *t = host_topic_by_id(p->link->all->host, from->id);

	if (p->tail && p->tail->offset == offset)
		return 0;
	if (!p->tail) {
		p->tail = malloc(sizeof(*p->tail));
		if (!p->tail)
			return -ENOMEM;
		part_cursor_init(p->tail, CURSOR_TO_COMMITTED, on_wake);
		t->refs++;
	}
	part_cursor_seek(p->tail, t->parts[p->part->number], offset, stop);
	return 0;
}

static int append(struct pull *p, const struct record *recs, int64_t end, struct be_why *why)
{
	const struct part_import what = { .offset = part_written(p->part),
					  .end = end,
					  .recs = recs,
					  .epoch = part_epoch(p->part),
					  .source_epoch = -1 };

	return end > what.offset ? part_import(p->part, &what, why) : 0;
}

static size_t cost_of(const struct record *r)
{
	return RECORD_COST + (size_t)r->headers_len +
	       (r->value_len == RECORD_NULL ? 0 : r->value_len) +
	       (r->key_len == RECORD_NULL ? 0 : r->key_len);
}

/* Appends runs of consecutive records, and skips the offsets between them. */
static int copy(struct pull *p, const struct part_reading *got, size_t *cost, struct be_why *why)
{
	int r = 0;

	for (uint32_t i = 0, cnt; !r && i < got->cnt; i += cnt) {
		const struct record *run = got->recs + i;
		size_t len = cost_of(run);

		for (cnt = 1; i + cnt < got->cnt && run[cnt].offset == run->offset + cnt &&
			      len + cost_of(run + cnt) <= SLICE_LEN;
		     cnt++)
			len += cost_of(run + cnt);
		r = append(p, NULL, run->offset, why) ?: append(p, run, run->offset + cnt, why);
		*cost += len;
	}
	*cost += RECORD_COST;
	return r ?: append(p, NULL, got->to, why);
}

static int copy_slice(struct pull *p, const struct metadata_topic *from,
		      const struct mirror_demotion *d, struct be_why *why)
{
	int r = seek(p, from, part_written(p->part), d->sealed_end);

	for (size_t cost = 0; !r && cost < SLICE_LEN && p->tail->offset < d->sealed_end;) {
		struct part_reading got;
		enum part_result result = part_cursor_next(p->tail, &got);

		if (result == READ_NOT_YET || result == READ_END)
			return -EAGAIN;
		if (part_result_is_stuck(result)) {
			*why = got.why;
			return got.err == -EAGAIN ? -EIO : got.err;
		}
		r = copy(p, &got, &cost, why);
		p->since_ms = host_round_ms(p->link->all->host);
	}
	return r ?: -EAGAIN;
}

int pull_save(struct pull *p, struct be_why *why)
{
	const struct metadata_topic *own = pull_metadata(p);
	const struct metadata_topic *from =
		metadata_live_topic(host_metadata(p->link->all->host), own->mirror->source_id);
	/* If the demotion was abandoned, the copy just becomes an ordinary topic. */
	bool is_needed = from && mirror_is_demoting(from->mirror) &&
			 !memcmp(from->mirror->saved_id, own->id, 16);
	const struct mirror_demotion *d =
		is_needed ? &from->mirror->partitions[p->part->number].demotion : NULL;
	int64_t end = part_written(p->part);

	if (d && d->common_end < d->sealed_end && end < d->sealed_end) {
		if (!end && d->common_end)
			return part_import_start(p->part, part_epoch(p->part), d->common_end, why)
				       ?: -EAGAIN;
		return part_is_durable(p->part, PART_COMMITTED, end) ? copy_slice(p, from, d, why)
								     : -EAGAIN;
	}
	if (pull_synced_end(p, true) < end)
		return -EAGAIN;
	pull_mark_until_applied(p, (struct mirror_mark){ .kind = MARK_DONE });
	return 0;
}

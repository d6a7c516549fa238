/* Waiting fetches: their deadlines, and the events that wake them. */
#include "daemon/kafka/fetch.h"

#include "lib/record/record_wire.h"

static void on_deadline(struct timer *t)
{
	fetch_wake(CONTAINER_OF(t, struct fetch, timer));
}

void fetch_wait(struct fetch *f, struct request *r, int64_t lacking)
{
	PRE(!f->waiter);
	f->waiter = r;
	f->lacking = lacking;
	request_suspend(r);
	f->front->waiting_cnt++;
	f->timer.fire = on_deadline;
	timer_arm(&r->host->timers, &f->timer, f->deadline_ms);
}

void fetch_wake(struct fetch *f)
{
	struct request *r = f->waiter;

	if (!r)
		return;
	timer_cancel(&f->timer);
	f->front->waiting_cnt--;
	f->waiter = NULL;
	r->started_ticks = stopwatch_ticks();
	request_resume(r);
}

/* ---- Events ---- */

/* Estimates the bytes that have arrived since the last call. Keys and headers are not counted, so a
 * fetch may wait longer than necessary, but never past its deadline. */
static int64_t take_growth(struct fetch_entry *e)
{
	const struct part_view *v = part_view(e->part);
	int64_t bytes = (int64_t)(v->end_pos - e->end_pos) + (v->end - e->end) * RECORD_WIRE_MIN;

	e->end = v->end;
	e->end_pos = v->end_pos;
	return bytes;
}

void kafka_on_change(struct be_partition *p)
{
	LIST_FOREACH_ENTRY(struct fetch_entry, e, &p->fetchers, watch_link) {
		struct fetch *f = e->session->fetch;
		int64_t bytes;

		fetch_entry_touch(e);
		if (!f->waiter || f->session != e->session)
			continue;
		bytes = take_growth(e);
		f->lacking -= bytes;
		/* Without new records, the partition's state has changed. */
		if (bytes <= 0 || f->lacking <= 0)
			fetch_wake(f);
	}
}

void kafka_on_deleted(struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		LIST_FOREACH_SAFE(pos, tmp, &t->parts[i]->fetchers) {
			struct fetch_entry *e = LIST_ENTRY(pos, struct fetch_entry, watch_link);

			fetch_entry_watch(e, NULL);
			fetch_entry_touch(e);
			fetch_wake(e->session->fetch);
		}
	}
}

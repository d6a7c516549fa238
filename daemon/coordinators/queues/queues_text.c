/*
 * A queue's parts of `lag`, `state`, `members/` and `metrics`. Each partition takes constant time.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/metrics.h"
#include "lib/record/json_text.h"

#include <stddef.h>

struct row {
	const struct coord_part *part;
	struct queue_stats stats;
	int64_t letter_cnt, lost_cnt, is_full, is_stalled, lease_age_ms;
};

/* `state` lists this many leases that belong to no member. */
#define LEASES_LISTED_MAX 100U

static int64_t lease_age_ms(const struct coord_queue *q, const struct queue_entry *e)
{
	return e ? MAX(queue_now(q->c).mono_ms - e->leased_ms, 0) : 0;
}

/* Brings the feed up to date, as far as that takes little time. */
static struct coord_feed *current_feed(struct coord_queue *q, struct be_topic *t)
{
	struct coord_feed *f = feed_get(q, t);

	if (queue_now(q->c).mono_ms >= timer_due_ms(&f->timer))
		feed_tick(f);
	feed_scan(f);
	return f;
}

/* Returns false if the end of the log is not known. */
static bool get_row(struct coord_part *part, struct row *ret)
{
	const struct coord_queue *q = part->feed->queue;
	int64_t start, end, lag;

	if (!part_end_is(part->p, END_FRESH) || !coord_knows_ends(part->p, &start, &end))
		return false;
	if (!q->is_restoring)
		qpart_check_start(part);
	*ret = (struct row){ .part = part,
			     .letter_cnt = (int64_t)part->q.letter_cnt,
			     .lost_cnt = part->lost_cnt,
			     .is_full = part->is_full,
			     .lease_age_ms = lease_age_ms(q, queue_next_lease(&part->q, NULL)),
			     .is_stalled = qpart_stalled_ms(part) > 0 };
	queue_stats(&part->q, end, q->c->host->now_ms, &ret->stats);
	/* The timestamp of an unreadable record is not known. */
	ret->stats.age_ms = MAX(ret->stats.age_ms, qpart_stalled_ms(part));
	if (part->has_start || part->q.top)
		return true;
	lag = end - coord_first_offset(q->g, part->p, start, end);
	ret->stats.remaining = ret->stats.available = lag;
	return true;
}

bool qpart_stats(struct coord_part *part, struct queue_stats *ret)
{
	struct row row;

	if (!get_row(part, &row))
		return false;
	*ret = row.stats;
	return true;
}

void queue_get_lag(struct coord_queue *q, struct be_partition *p, struct lag_row *ret)
{
	struct coord_feed *f = p->number ? feed_get(q, p->topic) : current_feed(q, p->topic);
	struct row row;

	if (!get_row(f->parts[p->number], &row))
		return;
	ret->lag = row.stats.remaining;
	ret->available = row.stats.available;
	ret->leased = row.stats.leased;
	ret->delayed = row.stats.delayed;
	ret->blocked = row.stats.blocked;
	ret->dead = row.letter_cnt;
	ret->age_ms = row.stats.age_ms;
}

/* Appends a struct row for each partition whose end is known. */
static void collect(struct coord_queue *q, const struct identity *login, struct buf *rows)
{
	struct buf scratch = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_shown_topics(q->c, q->g, login, &scratch, &cnt);

	for (uint32_t i = 0; i < cnt; i++) {
		struct coord_feed *f = current_feed(q, topics[i]);
		struct row row;

		for (uint32_t k = 0; k < f->part_cnt; k++)
			if (get_row(f->parts[k], &row))
				buf_put(rows, &row, sizeof(row));
	}
	if (buf_err(&scratch))
		rows->err = scratch.err;
	buf_fini(&scratch);
}

static const struct row *row_at(const struct buf *rows, size_t idx)
{
	return idx < rows->len / sizeof(struct row)
		       ? (const struct row *)(const void *)rows->data + idx
		       : NULL;
}

/* Leaves the object open. */
static void put_lease(const struct coord_queue *q, const struct queue_entry *e, bool is_first,
		      struct buf *out)
{
	const struct be_partition *p = qpart_of_entry(e)->p;

	buf_printf(out,
		   "%s{\"topic\":\"%s\",\"partition\":%u,\"offset\":%lld,\"deliveries\":%u,"
		   "\"lease\":\"%016llx\",\"age_ms\":%lld",
		   is_first ? "" : ",", p->topic->name, p->number, (long long)e->off, e->deliveries,
		   (unsigned long long)e->lease.token, (long long)lease_age_ms(q, e));
}

/* Lists the oldest leases of `receive` and take=. Each holder gets an equal part of the list. */
static void put_holder_leases(const struct coord_queue *q, const struct identity *login,
			      struct buf *out)
{
	uint32_t cnt = 0;

	buf_put_str(out, ",\"leases\":[");
	for (uint32_t i = 0; i < q->holder_cnt && cnt < LEASES_LISTED_MAX; i++) {
		const struct coord_holder *h = q->holders[i];
		uint32_t end =
			MIN(cnt + MAX(LEASES_LISTED_MAX / q->holder_cnt, 1U), LEASES_LISTED_MAX);

		LIST_FOREACH_ENTRY(const struct queue_entry, e, &h->leases.leases, of_holder) {
			if (!host_shows_offsets(q->c->host, login, qpart_of_entry(e)->p->topic))
				continue;
			put_lease(q, e, !cnt, out);
			if (*h->name) {
				buf_put_str(out, ",\"holder\":");
				json_put_string(out, h->name, strlen(h->name));
			}
			coord_put_process(q->c, coord_pid_of(e->lease.pid), e->lease.node, out);
			buf_put_u8(out, '}');
			if (++cnt == end)
				break;
		}
	}
	buf_put_u8(out, ']');
}

void queue_put_state(struct coord_queue *q, const struct identity *login, struct buf *out)
{
	struct queue_stats sum = { 0 };
	struct buf rows = { 0 };
	const struct row *row;
	int64_t letter_cnt = 0, oldest_ms = 0;

	collect(q, login, &rows);
	for (size_t i = 0; (row = row_at(&rows, i)); i++) {
		sum.available += row->stats.available;
		sum.leased += row->stats.leased;
		sum.delayed += row->stats.delayed;
		sum.blocked += row->stats.blocked;
		sum.age_ms = MAX(sum.age_ms, row->stats.age_ms);
		letter_cnt += row->letter_cnt;
		oldest_ms = MAX(oldest_ms, row->lease_age_ms);
	}
	buf_printf(out,
		   ",\"mode\":\"queue\",\"queue\":{\"available\":%lld,\"leased\":%lld,"
		   "\"delayed\":%lld,\"blocked\":%lld,\"dead_lettered\":%lld,\"age_ms\":%lld,"
		   "\"lease_age_ms\":%lld}",
		   (long long)sum.available, (long long)sum.leased, (long long)sum.delayed,
		   (long long)sum.blocked, (long long)letter_cnt, (long long)sum.age_ms,
		   (long long)oldest_ms);
	put_holder_leases(q, login, out);
	if (buf_err(&rows))
		out->err = rows.err;
	buf_fini(&rows);
}

void queue_put_leases(struct coord_queue *q, const struct identity *login,
		      const struct be_member *m, uint32_t max, struct buf *out)
{
	const struct be_worker *w = m ? m->worker : NULL;
	uint32_t cnt = 0;

	if (w && w->feed && !host_shows_offsets(q->c->host, login, w->feed->topic))
		w = NULL;
	buf_put_str(out, ",\"leases\":[");
	for (const struct list *pos = w ? w->leases.leases.next : NULL;
	     w && pos != &w->leases.leases && cnt < max; pos = pos->next) {
		put_lease(q, LIST_ENTRY(pos, const struct queue_entry, of_holder), !cnt++, out);
		buf_put_u8(out, '}');
	}
	buf_printf(out, "],\"lease_count\":%u", w ? w->leases.cnt : 0);
}

struct family {
	const char *name, *type, *unit, *help;
	size_t field; /* an int64_t of struct row */
};

static void put_family(const struct family *m, const struct buf *rows, struct buf *out)
{
	const struct row *row;

	metrics_family(out, m->name, m->type, m->unit, m->help);
	for (size_t i = 0; (row = row_at(rows, i)); i++) {
		const struct be_partition *p = row->part->p;
		int64_t value;

		memcpy(&value, (const char *)row + m->field, sizeof(value));
		buf_printf(out, "%s%s", m->name, strcmp(m->type, "counter") ? "" : "_total");
		coord_put_group_label(out, row->part->feed->queue->g->be.name);
		buf_printf(out, ",topic=\"%s\",partition=\"%u\"} ", p->topic->name, p->number);
		if (!strcmp(m->unit, "seconds"))
			buf_printf(out, "%lld.%03d\n", (long long)(value / 1000),
				   (int)(value % 1000));
		else
			buf_printf(out, "%lld\n", (long long)value);
	}
}

void queues_put_metrics(struct coordinator *c, struct buf *out)
{
	static const struct family families[] = {
		{ "topicfs_queue_available_records", "gauge", "records",
		  "Records that a worker can receive now.", offsetof(struct row, stats.available) },
		{ "topicfs_queue_leased_records", "gauge", "records", "Records that are leased.",
		  offsetof(struct row, stats.leased) },
		{ "topicfs_queue_delayed_records", "gauge", "records",
		  "Records that wait for their time, their backoff or their dead letter.",
		  offsetof(struct row, stats.delayed) },
		{ "topicfs_queue_blocked_records", "gauge", "records",
		  "Records that wait for an earlier record with the same key.",
		  offsetof(struct row, stats.blocked) },
		{ "topicfs_queue_dead_letters", "counter", "",
		  "Records that have become dead letters.", offsetof(struct row, letter_cnt) },
		{ "topicfs_queue_age_seconds", "gauge", "seconds",
		  "Age of the first available record.", offsetof(struct row, stats.age_ms) },
		{ "topicfs_queue_lease_age_seconds", "gauge", "seconds", "Age of the oldest lease.",
		  offsetof(struct row, lease_age_ms) },
		{ "topicfs_queue_lookahead_full", "gauge", "",
		  "1 if so many records are delayed or blocked that later ones have to wait.",
		  offsetof(struct row, is_full) },
		{ "topicfs_queue_stalled", "gauge", "",
		  "1 if the queue cannot read some of its records.",
		  offsetof(struct row, is_stalled) },
		{ "topicfs_queue_lost_records", "counter", "records",
		  "Records that retention deleted while they waited for a worker.",
		  offsetof(struct row, lost_cnt) },
	};
	struct buf rows = { 0 };

	LIST_FOREACH(pos, &c->queues->all)
		if (!LIST_ENTRY(pos, struct coord_queue, link)->g->be.key)
			collect(LIST_ENTRY(pos, struct coord_queue, link), NULL, &rows);
	for (unsigned i = 0; i < ARRAY_CNT(families); i++)
		put_family(&families[i], &rows, out);
	if (buf_err(&rows))
		out->err = rows.err;
	buf_fini(&rows);
}

int64_t queue_lag(struct coord_queue *q, struct be_partition *p, int64_t otherwise)
{
	struct row row;

	return get_row(feed_get(q, p->topic)->parts[p->number], &row) ? row.stats.remaining
								      : otherwise;
}

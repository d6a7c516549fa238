/* Finds the problems of a queue, from the state that it already has in memory. */
#include "daemon/coordinators/queues/queues_impl.h"

#include <stdio.h>

/* The search for a hung job skips this many leases of a partition that are being renewed. */
#define RENEWED_MAX 1024U

/* The totals of the partitions whose ends are known. */
struct totals {
	int64_t remaining;
	bool has_leases;
	struct coord_backlog backlog;
	const struct queue_entry *hung, *poison;
};

static void describe_worker(const struct be_worker *w, char ret[WHO_LEN])
{
	const struct coord_group *g = w->queue->g;
	struct group_member_view v;
	struct coord_who who;

	if (!w->member || !group_member_get(g->core, w->member->slot, &v)) {
		coord_describe_process(g->c, coord_pid_of(w->last_tgid), w->node, ret);
		return;
	}
	coord_who_of_view(g, &v, &(const struct roster_member *){ NULL }, &who);
	coord_describe(g->c, &who, ret);
}

static void describe_holder(const struct coord_queue *q, const struct queue_entry *e,
			    char ret[WHO_LEN])
{
	const char *name = e->holder->name;
	char process[WHO_LEN];

	coord_describe_process(q->c, coord_pid_of(e->lease.pid), e->lease.node, process);
	if (e->holder->owner)
		describe_worker(e->holder->owner, ret);
	else if (name && *name)
		snprintf(ret, WHO_LEN, "holder %.64s (%.88s)", name, process);
	else
		snprintf(ret, WHO_LEN, "%s", process);
}

void queue_on_worker_closed(const struct be_worker *w)
{
	struct coord_crashes *crashes = &w->queue->crashes;
	int64_t now_ms = host_round_ms(w->queue->c->host);

	/* A worker can come and go between two checks. */
	if (w->queue->g->watch)
		coord_note_attendance(w->queue->g, true);
	/* Workers that stop one after another do not form a loop. */
	if (!w->member || !w->leases.cnt || w->member->accepted_ms ||
	    w->opened_ms < crashes->last_ms)
		return;
	if (now_ms - crashes->last_ms > watch_interval_ms(w->queue->g))
		crashes->cnt = 0;
	if (!crashes->cnt++)
		crashes->first_ms = now_ms;
	crashes->last_ms = now_ms;
	describe_worker(w, crashes->worker);
}

static void check_crashes(struct coord_queue *q, const struct totals *all)
{
	const struct coord_crashes *crashes = &q->crashes;

	if (crashes->cnt >= CRASH_LOOP_CNT && all->remaining &&
	    host_round_ms(q->c->host) - crashes->last_ms <= watch_interval_ms(q->g))
		coord_add_problem(q->g, HEALTH_GROUP_CRASH_LOOP, NULL, crashes->first_ms,
				  "%u workers in a row have left without finishing a job, most "
				  "recently %s",
				  crashes->cnt, crashes->worker);
}

static const struct queue_entry *find_hung(const struct coord_part *part, int64_t before_ms)
{
	const struct queue_entry *e = queue_next_lease(&part->q, NULL);

	for (uint32_t i = 0; e && e->leased_ms <= before_ms && i < RENEWED_MAX; i++) {
		if (e->renewed_ms <= before_ms)
			return e;
		e = queue_next_lease(&part->q, e);
	}
	return NULL;
}

static void report_hung(struct coord_queue *q, const struct queue_entry *e)
{
	const struct be_partition *p = qpart_of_entry(e)->p;
	char holder[WHO_LEN];

	describe_holder(q, e, holder);
	coord_add_problem(q->g, HEALTH_QUEUE_JOB_HUNG, p->topic, e->renewed_ms,
			  "%s has held the job topics/%s/%u@%lld for %s with lease=%016llx", holder,
			  p->topic->name, p->number, (long long)e->off,
			  health_age(host_round_ms(q->c->host) - e->leased_ms).text,
			  (unsigned long long)e->lease.token);
}

/* The job's reason can quote its record, which a reader of `health` may not be allowed to read. */
static void report_poison(struct coord_queue *q, const struct queue_entry *e)
{
	const struct be_partition *p = qpart_of_entry(e)->p;

	q->poison_ms = q->poison_ms ?: host_round_ms(q->c->host);
	coord_add_problem(q->g, HEALTH_QUEUE_POISON_JOB, p->topic, q->poison_ms,
			  "the job topics/%s/%u@%lld has failed %u times", p->topic->name,
			  p->number, (long long)e->off, e->deliveries - (e->state == QUEUE_LEASED));
}

/* Reports an oldest unfinished job that the topic's inherited age limit would have deleted. */
static void check_retention(struct coord_part *part, const struct queue_stats *stats)
{
	struct coord_queue *q = part->feed->queue;
	const struct be_topic *t = part->p->topic;
	const struct queue_entry *oldest = queue_find(&part->q, part->q.start);
	int64_t age_ms = stats->age_ms;

	if (oldest && oldest->since_ms >= 0)
		age_ms = MAX(age_ms, q->c->host->now_ms - oldest->since_ms);
	if (stats->remaining && t->retention_ms >= 0 && age_ms > t->retention_ms &&
	    coord_may_retain(q->g, t))
		coord_add_problem(q->g, HEALTH_QUEUE_HOLDS_RETENTION, t,
				  host_round_ms(q->c->host) - (age_ms - t->retention_ms),
				  "retention keeps topics/%s/%u from offset %lld on, because that "
				  "job is unfinished",
				  t->name, part->p->number, (long long)part->q.start);
}

/* Warns that the inherited age limit will delete unfinished jobs, long before it does. */
static void check_protection(struct coord_feed *f, bool has_jobs)
{
	struct coord_queue *q = f->queue;
	const struct be_topic *t = f->topic;

	if (!has_jobs || t->internal || t->retention_ms < 0 || !t->log_config->retained_from ||
	    coord_may_retain(q->g, t)) {
		f->unprotected_ms = 0;
		return;
	}
	f->unprotected_ms = f->unprotected_ms ?: host_round_ms(q->c->host);
	coord_add_problem(q->g, HEALTH_QUEUE_UNPROTECTED, t, f->unprotected_ms,
			  "the default retention will delete unfinished jobs of topics/%s, because "
			  "the queue's owner (uid %u) may not write to that topic",
			  t->name, q->g->be.uid);
}

static void check_part(struct coord_part *part, struct totals *all)
{
	struct coord_queue *q = part->feed->queue;
	int64_t now_ms = host_round_ms(q->c->host), interval_ms = watch_interval_ms(q->g);
	const struct queue_entry *hung, *poison;
	struct queue_stats stats;

	/* Without a worker, nothing else keeps the end of a remote partition current. */
	if (part->p->is_elsewhere && q->g->watch->refreshed_ms == now_ms &&
	    list_is_empty(&q->workers))
		coord_refresh_end(q->g, part->p);
	if (watch_skips(part->p) || !qpart_stats(part, &stats))
		return;
	all->remaining += stats.remaining;
	check_retention(part, &stats);
	/* Delayed records are not late. */
	coord_backlog_add(q->g, part->p, stats.available + stats.leased + stats.blocked,
			  part->q.ready.cnt ? stats.age_ms : -1, &all->backlog);
	hung = find_hung(part, now_ms - interval_ms);
	if (hung && (!all->hung || hung->renewed_ms < all->hung->renewed_ms))
		all->hung = hung;
	poison = queue_poison(&part->q);
	if (poison && (!all->poison || poison->deliveries > all->poison->deliveries))
		all->poison = poison;
	if (qpart_stalled_ms(part) >= interval_ms)
		coord_add_problem(
			q->g, HEALTH_QUEUE_STALLED, part->p->topic, now_ms - qpart_stalled_ms(part),
			"the queue has been unable to read records of topics/%s/%u for %s",
			part->p->topic->name, part->p->number,
			health_age(qpart_stalled_ms(part)).text);
}

static void check_loss(struct coord_feed *f, int64_t lost_cnt)
{
	struct coord_queue *q = f->queue;
	int64_t now_ms = host_round_ms(q->c->host);

	if (lost_cnt > f->lost_cnt)
		f->lost_ms = now_ms;
	f->lost_cnt = lost_cnt;
	if (now_ms - f->lost_ms > LOSS_INTERVALS * watch_interval_ms(q->g))
		f->old_lost_cnt = lost_cnt;
	if (lost_cnt > f->old_lost_cnt)
		coord_add_problem(q->g, HEALTH_QUEUE_LOST_RECORDS, f->topic, f->lost_ms,
				  "retention has deleted %s unprocessed records of topics/%s",
				  health_count((uint64_t)(lost_cnt - f->old_lost_cnt)).text,
				  f->topic->name);
}

/* Finds streams that are open, but take none of the available jobs. */
static void check_idle(struct coord_feed *f, bool is_idle)
{
	struct coord_queue *q = f->queue;
	int64_t now_ms = host_round_ms(q->c->host);
	char text[WHO_LEN];

	f->idle_ms = !is_idle ? 0 : f->idle_ms ?: now_ms;
	if (!is_idle || now_ms - f->idle_ms < watch_interval_ms(q->g))
		return;
	LIST_FOREACH_ENTRY(const struct be_worker, w, &q->workers, link) {
		int64_t since_ms = MAX(f->idle_ms, w->opened_ms);

		if (!w->member || w->feed != f || now_ms - since_ms < watch_interval_ms(q->g))
			continue;
		describe_worker(w, text);
		coord_add_problem(q->g, HEALTH_GROUP_STUCK, f->topic, since_ms,
				  "%s has not read for %s, and jobs of topics/%s wait", text,
				  health_age(now_ms - since_ms).text, f->topic->name);
		return;
	}
}

static void check_feed(struct coord_feed *f, struct totals *all)
{
	int64_t lost_cnt = 0, remaining = all->remaining;
	bool has_leases = false;

	for (uint32_t i = 0; i < f->part_cnt; i++) {
		check_part(f->parts[i], all);
		lost_cnt += f->parts[i]->lost_cnt;
		has_leases |= f->parts[i]->q.lease_cnt > 0;
	}
	f->queue->g->watch->part_cnt += f->part_cnt;
	all->has_leases |= has_leases;
	check_loss(f, lost_cnt);
	check_protection(f, all->remaining > remaining);
	check_idle(f, !has_leases && !list_is_empty(&f->ready));
}

/* After a load, only a worker or a reader of `lag` would create the feed of a topic with jobs. */
static void add_feeds(struct coord_queue *q)
{
	const struct group_offset *o;

	for (uint32_t i = 0; (o = group_offset_at(q->g->core, i)); i++) {
		struct be_topic *t = host_topic_by_id(q->c->host, o->topic_id);
		struct be_partition *p =
			t && o->partition < t->part_cnt ? t->parts[o->partition] : NULL;

		if (p && !watch_skips(p) &&
		    (p->is_elsewhere || part_view(p)->end > MAX(o->offset, 0)))
			feed_get(q, t);
	}
}

void queue_find_problems(struct coord_queue *q)
{
	struct totals all = { .backlog.age_ms = -1 };

	if (!q->is_loaded || q->is_restoring)
		return;
	if (list_is_empty(&q->workers))
		add_feeds(q);
	q->g->watch->part_cnt = 0;
	LIST_FOREACH_ENTRY(struct coord_feed, f, &q->feeds, link)
		if (!topic_is_gone(f->topic))
			check_feed(f, &all);
	if (all.poison)
		report_poison(q, all.poison);
	else
		q->poison_ms = 0;
	check_crashes(q, &all);
	if (all.hung)
		report_hung(q, all.hung);
	coord_note_attendance(q->g, all.has_leases || !list_is_empty(&q->workers) ||
					    group_member_cnt(q->g->core));
	coord_check_backlog(q->g, &all.backlog);
	coord_check_lag(q->g, all.backlog.lag, &all.backlog);
}

/*
 * Creates and ends queues, runs their background work, and receives the coordinator's events.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/fund.h"

#include <errno.h>
#include <stdlib.h>

/* ---- The life of a queue ---- */

static void apply_settings(struct coord_queue *q)
{
	const struct group_settings *set = group_settings(q->g->core);
	/* A scan finds the records that a lower max.deliveries has turned into dead letters. */
	bool rescans = q->set.is_ordered != set->is_ordered ||
		       (set->max_deliveries &&
			(!q->set.max_deliveries || set->max_deliveries < q->set.max_deliveries));

	q->set = (struct queue_settings){ .is_ordered = set->is_ordered,
					  .max_deliveries = set->max_deliveries,
					  .backoff_ms = set->redelivery_backoff_ms,
					  .max_leases = set->max_leases };
	LIST_FOREACH_ENTRY(struct coord_feed, f, &q->feeds, link) {
		for (uint32_t i = 0; i < f->part_cnt; i++) {
			if (rescans)
				queue_rescan(&f->parts[i]->q);
			f->parts[i]->letter_ms = 0;
			qpart_wake_up(f->parts[i]);
		}
	}
	queue_wake_letters(q, 0);
}

static struct coord_queue *queue_new(struct coordinator *c, struct coord_group *g)
{
	struct coord_queue *q = fund_calloc(1, sizeof(*q));

	q->c = c;
	q->g = g;
	g->queue = q;
	list_put(&c->queues->all, &q->link);
	list_init(&q->of_changed);
	list_init(&q->of_dead);
	list_init(&q->of_calling);
	list_init(&q->feeds);
	list_init(&q->workers);
	list_init(&q->mounts);
	list_init(&q->changed);
	list_init(&q->dead);
	list_init(&q->rejects);
	apply_settings(q);
	return q;
}

/* The workers get this error at every read. After -EHOSTUNREACH, they move to the next coordinator.
 */
static void queue_free(struct coord_queue *q, int err, const char *text)
{
	struct host *host = q->c->host;

	LIST_FOREACH_SAFE(pos, tmp, &q->workers) {
		struct be_worker *w = LIST_ENTRY(pos, struct be_worker, link);

		worker_detach(w, err, text);
		list_remove(pos);
		w->queue = NULL;
		w->mount = NULL;
		if (!w->on_wake && err == -EHOSTUNREACH)
			host->mount->on_coordinator_lost(host, w->owner);
	}
	LIST_FOREACH_SAFE(pos, tmp, &q->feeds)
		feed_free(LIST_ENTRY(pos, struct coord_feed, link));
	LIST_FOREACH_SAFE(pos, tmp, &q->mounts)
		free(LIST_ENTRY(pos, struct coord_mount, link));
	for (uint32_t i = 0; i < q->holder_cnt; i++)
		free(q->holders[i]);
	free(q->holders);
	host_set_state(q->c->host, &q->holders_charge, 0, 0);
	list_remove(&q->link);
	list_remove(&q->of_changed);
	list_remove(&q->of_dead);
	list_remove(&q->of_calling);
	q->g->queue = NULL;
	queue_fail_rejects(q, err, text);
	free(q);
}

/* Removes everything but the start offsets. */
static void queue_end(struct coord_queue *q, const char *text)
{
	LIST_FOREACH(pos, &q->feeds)
		feed_erase(LIST_ENTRY(pos, struct coord_feed, link));
	queue_erase_head(q);
	queue_free(q, -ESTALE, text);
}

static void flush(struct coord_queue *q)
{
	int r = queue_store(q, NULL);

	list_remove(&q->of_changed);
	if (!r)
		return;
	if (r != -EHOSTUNREACH)
		queue_note(q, NOTE_STORE, r, "cannot store the queue's state, and will retry: %s",
			   log_errno_name(r));
	list_put(&q->c->queues->changed, &q->of_changed);
	timer_arm_by(&q->c->host->timers, &q->c->queues->changed_timer,
		     queue_now(q->c).mono_ms + BACKOFF_SHORT_MS);
}

static void fence_members(struct coordinator *c, struct coord_group *g, const char *text)
{
	LIST_FOREACH_ENTRY(struct be_member, m, &g->members, link) {
		if (m->slot != GROUP_NONE)
			group_leave(g->core, queue_now(c).mono_ms, m->slot);
		m->slot = GROUP_NONE;
		m->share_cnt = 0;
		m->fenced = true;
		m->why = text;
		c->host->mount->on_member(c->host, m->owner);
	}
	coord_touch(c, g);
}

static void on_config(struct coordinator *c, struct coord_group *g)
{
	static const char changed[] = "the group's mode has changed: reopen this file";

	if (coord_is_away(c, g) || (!g->queue && !g->be.is_queue))
		return;
	if (g->queue && g->be.is_queue) {
		apply_settings(g->queue);
		return;
	}
	/* Members may have joined since the change was checked. */
	fence_members(c, g, changed);
	if (g->queue) {
		flush(g->queue);
		queue_end(g->queue, changed);
	} else {
		queue_new(c, g)->is_loaded = true;
	}
}

static void on_deleted(struct coord_queue *q)
{
	queue_end(q, "the group was deleted");
}

static void on_unloaded(struct coord_queue *q)
{
	queue_free(q, -EHOSTUNREACH, "");
}

/* ---- Loading ---- */

static int load(struct coordinator *c, struct coord_group *g, struct be_partition *home,
		const struct group_key *k, const struct record *rec)
{
	if (g->be.is_queue && !g->queue)
		queue_new(c, g);
	return queue_load_record(c, g->queue, home, k, rec);
}

/* Lost records must be forgotten before new ones get their offsets. */
static void check_end_now(struct coord_part *part)
{
	if (!part_is_remote(part->p) && part_end_is(part->p, END_KNOWN))
		qpart_check_end(READ_NOW, part);
}

static void restore_leases(struct coord_queue *q, struct coord_part *part)
{
	for (struct queue_entry *e = queue_next_stored(&part->q, 0); e;
	     e = queue_next_stored(&part->q, e->off)) {
		struct queue_holder *h = holder_find(q, e->holder_name, true);

		holder_store(h);
		roaming_on_load(q, h);
		queue_restore(e, h, queue_now(q->c).mono_ms);
	}
	qpart_changed(part);
}

static void begin(struct coord_queue *q)
{
	q->is_loaded = true;
	q->is_restoring = !list_is_empty(&q->mounts) || q->c->host->has_kept_files;
	LIST_FOREACH(pos, &q->mounts) {
		LIST_ENTRY(pos, struct coord_mount, link)->may_restore = true;
		mount_await(q, LIST_ENTRY(pos, struct coord_mount, link));
	}
	LIST_FOREACH_ENTRY(struct coord_feed, f, &q->feeds, link) {
		for (uint32_t i = 0; i < f->part_cnt; i++) {
			qpart_begin(f->parts[i]);
			restore_leases(q, f->parts[i]);
			check_end_now(f->parts[i]);
		}
	}
	flush(q);
}

static int on_loaded(struct coordinator *c, const struct tenure *shard, int err)
{
	if (err) {
		buf_fini(&c->queues->orphans);
		return err;
	}
	for (uint32_t i = 0; i < c->group_cnt; i++) {
		struct coord_group *g = c->groups[i];

		if (coord_shard(c, g) == shard && g->be.is_queue)
			begin(g->queue ? g->queue : queue_new(c, g));
	}
	return queues_erase_orphans(c);
}

void be_queue_on_resumed(struct host *host)
{
	struct coordinator *c = host->groups;

	if (c->host->has_kept_files)
		LIST_FOREACH(pos, &c->queues->all)
			queue_end_restore(LIST_ENTRY(pos, struct coord_queue, link));
}

/* ---- Topics ---- */

static void on_topic(struct coord_queue *q, struct be_topic *t)
{
	struct coord_feed *f = feed_find(q, t);

	LIST_FOREACH_ENTRY(struct be_worker, w, &q->workers, link) {
		/* A purged topic's name may belong to another one. */
		if (strcmp(w->request.topic, t->name) != 0 || (t->deleted && t->entry))
			continue;
		if (topic_is_gone(t) && w->feed)
			worker_detach(w, -ESTALE,
				      "the topic was deleted; reading resumes if it is recreated");
		else if (!topic_is_gone(t))
			worker_try_attach(w);
		worker_wake(w);
	}
	if (f && t->deleted) {
		feed_erase(f);
		feed_free(f);
		queue_wake_letters(q, 0);
	} else if (f) {
		feed_get(q, t);
		/* Scanning pauses in the trash. */
		for (uint32_t i = 0; i < f->part_cnt; i++)
			qpart_changed(f->parts[i]);
	}
}

void queues_on_risen(struct be_partition *p)
{
	for (struct coord_feed *f = p->topic->queues; f; f = f->next) {
		if (!f->queue->is_loaded || p->number >= f->part_cnt)
			continue;
		part_cursor_resume(&f->parts[p->number]->scan);
		qpart_wake_up(f->parts[p->number]);
	}
}

static void on_opened(struct be_partition *p)
{
	for (struct coord_feed *f = p->topic->queues; f; f = f->next) {
		struct coord_part *part = p->number < f->part_cnt ? f->parts[p->number] : NULL;
		int64_t top = part ? part->q.top : 0;

		if (!part || !f->queue->is_loaded)
			continue;
		check_end_now(part);
		if (part->q.top < top)
			flush(f->queue);
		qpart_wake_up(part);
	}
}

/* Returns NULL if the queue has no state in memory for the partition. */
static struct coord_part *find_part(struct coord_queue *q, const struct be_partition *p)
{
	return q->is_loaded && feed_find(q, p->topic) ? feed_get(q, p->topic)->parts[p->number]
						      : NULL;
}

static void on_moved(struct coord_queue *q, struct be_partition *p, bool is_seek)
{
	const struct group_offset *o = group_offset_find(q->g->core, p->topic->id, p->number);
	struct coord_part *part = find_part(q, p);

	if (!part)
		return;
	if (!o || o->offset < 0) {
		queue_seek(&part->q, 0, -1);
		part->has_start = part->feed->has_had_worker = false;
	} else if (is_seek) {
		queue_seek(&part->q, o->offset, o->leader_epoch);
		part->has_start = true;
		part->feed->loss.err = 0;
	} else {
		queue_on_truncated(&part->q, o->offset);
	}
	qpart_wake_up(part);
	queue_wake_letters(q, 0);
}

/* ---- Control files ---- */

static int write_file(struct coord_queue *q, enum be_group_file file,
		      const struct be_caller *caller, const char *text, size_t len,
		      struct completion *token, struct be_why *why)
{
	bool is_calling = !list_is_empty(&q->of_calling);
	int r = file == BE_GROUP_SEEK ? is_calling ? -ESTALE : 0
				      : queue_write_ack(q, file, caller, text, len, token, why);

	/* A mount that has yet to report may have members, or the lease in question. */
	if (r != -ESTALE || !is_calling)
		return r;
	return coord_wait_new(&q->c->rejects, q->g, file, caller, text, len, token) ? -EINPROGRESS
										    : -ENOMEM;
}

static bool may_have_members(const struct coord_queue *q)
{
	return !list_is_empty(&q->of_calling);
}

static int store(struct coord_queue *q)
{
	return q->is_loaded ? queue_store(q, NULL) : 0;
}

/* ---- Dead letters ---- */

static const struct queue_entry *find_dead(struct coord_queue *q, const struct be_partition *p,
					   int64_t off)
{
	const struct coord_part *part = find_part(q, p);

	return part && queue_is_dead(&part->q, off) ? queue_find(&part->q, off) : NULL;
}

static int on_letter(struct coord_queue *q, struct be_partition *p, int64_t off)
{
	struct coord_part *part = feed_get(q, p->topic)->parts[p->number];

	queue_on_letter(&part->q, off, true);
	qpart_changed(part);
	return queue_store(q, part);
}

static void wake(struct coord_queue *q)
{
	queue_wake_letters(q, 0);
}

/* ---- Background work ---- */

static void step_feeds(struct coord_queues *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->busy) {
		struct coord_feed *f = LIST_ENTRY(pos, struct coord_feed, of_busy);
		WORK_ON_GROUP(f->queue->g);

		feed_scan(f);
		feed_dispatch(f);
		list_set(&all->busy, pos, !list_is_empty(&f->todo));
	}
}

static void step_letters(struct timer *t)
{
	struct coord_queues *all = CONTAINER_OF(t, struct coord_queues, dead_timer);
	struct list due;

	list_init(&due);
	list_put_all(&due, &all->dead);
	while (!list_is_empty(&due)) {
		struct coord_queue *q = LIST_ENTRY(due.next, struct coord_queue, of_dead);
		WORK_ON_GROUP(q->g);

		list_remove(&q->of_dead);
		queue_step_letters(q);
	}
}

void queues_store(struct coordinator *c)
{
	struct list due;

	if (!c)
		return;
	list_init(&due);
	list_put_all(&due, &c->queues->changed);
	timer_cancel(&c->queues->changed_timer);
	while (!list_is_empty(&due))
		flush(LIST_ENTRY(due.next, struct coord_queue, of_changed));
}

static void store_changes(struct timer *t)
{
	queues_store(CONTAINER_OF(t, struct coord_queues, changed_timer)->c);
}

bool queues_drain(struct coordinator *c)
{
	c->queues->is_draining = true;
	queues_store(c);
	return list_is_empty(&c->queues->confirming);
}

void queues_step(struct coordinator *c)
{
	step_feeds(c->queues);
	workers_confirm(c, true);
}

bool queues_have_more(struct coordinator *c)
{
	return c && (!list_is_empty(&c->queues->busy) || workers_confirm(c, false));
}

/* ---- Startup and shutdown ---- */

static void init(struct coordinator *c)
{
	struct coord_queues *all = fund_calloc(1, sizeof(*all));

	list_init(&all->all);
	list_init(&all->busy);
	list_init(&all->changed);
	list_init(&all->dead);
	list_init(&all->calling);
	list_init(&all->confirming);
	all->c = c;
	all->changed_timer.fire = store_changes;
	all->dead_timer.fire = step_letters;
	all->calling_timer.fire = mounts_call;
	c->queues = all;
}

static void fini(struct coordinator *c)
{
	struct coord_queues *all = c->queues;

	LIST_FOREACH_SAFE(pos, tmp, &all->all) {
		struct coord_queue *q = LIST_ENTRY(pos, struct coord_queue, link);

		/* The mount is gone, and with it every request. */
		queue_fail_rejects(q, -EINPROGRESS, "");
		queue_free(q, -ENOTCONN, "");
	}
	timer_cancel(&all->changed_timer);
	timer_cancel(&all->dead_timer);
	timer_cancel(&all->calling_timer);
	buf_fini(&all->orphans);
	for (unsigned i = 0; i < ARRAY_CNT(all->scratch); i++)
		buf_fini(&all->scratch[i]);
	free(all);
}

const struct queue_hooks queue_hooks = {
	.init = init,
	.fini = fini,
	.load = load,
	.on_loaded = on_loaded,
	.on_config = on_config,
	.on_deleted = on_deleted,
	.on_unloaded = on_unloaded,
	.on_topic = on_topic,
	.on_opened = on_opened,
	.on_moved = on_moved,
	.store = store,
	.write = write_file,
	.may_have_members = may_have_members,
	.find_dead = find_dead,
	.on_letter = on_letter,
	.wake = wake,
	.lag = queue_lag,
	.get_lag = queue_get_lag,
	.put_state = queue_put_state,
	.put_leases = queue_put_leases,
	.put_metrics = queues_put_metrics,
	.find_problems = queue_find_problems,
};

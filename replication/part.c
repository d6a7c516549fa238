/* Opens and closes partitions, and keeps the requests that wait for data; see part.h. */
#include "replication/append/part_claim.h"
#include "replication/append/part_receipts.h"
#include "replication/keys/part_erase.h"
#include "replication/keys/part_expiry.h"
#include "replication/replica/part_replica.h"
#include "replication/tier/part_tier.h"
#include "replication/tier/part_tier_log.h"

#include "lib/base/log.h"
#include "store/log/keys/key_index.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The number of logs that part_open_all() opens before it yields: a few milliseconds of work. */
#define OPENS_A_TURN 16U
/* The number of logs that one round opens for part_open_soon(). */
#define PREFETCHES_A_TURN 64U
/* The number of logs that part_open_now() syncs one after another in a round. */
#define SLOW_OPENS_A_TURN 4U

/* A log that is being recovered, and the requests that wait for it. */
struct opening {
	struct list link;	/* all->openings */
	struct be_partition *p; /* NULL if the partition was deleted in the meantime */
	struct list waiters;
	bool has_begun;	 /* false while it is queued */
	bool is_unasked; /* in all->unasked instead */
};

/* A disk read that loads bytes into the page cache. */
struct part_read {
	struct disk_req req;
	struct list link; /* all->reads */
};

int parts_new(struct store *s, struct disk *d, const struct part_events *events, struct parts **ret)
{
	struct parts *all = calloc(1, sizeof(*all));

	if (!all)
		return -ENOMEM;
	all->store = s;
	all->disk = d;
	all->events = *events;
	all->pending_max = UINT64_MAX;
	list_init(&all->openings);
	list_init(&all->unasked);
	list_init(&all->turns);
	list_init(&all->claims);
	list_init(&all->held);
	list_init(&all->reads);
	list_init(&all->flushes);
	list_init(&all->unsynced);
	list_init(&all->replicas);
	list_init(&all->hosted);
	list_init(&all->unhosted);
	list_init(&all->retired);
	list_init(&all->replicas_due);
	list_init(&all->replicas_queued);
	list_init(&all->replicas_tended);
	list_init(&all->feed_queues);
	list_init(&all->replicas_changed);
	list_init(&all->late);
	list_init(&all->updates);
	list_init(&all->unsure);
	list_init(&all->lease.waits);
	list_init(&all->lease.served);
	all->lease.since_ms = LEASE_UNUSED;
	all->lease.release_ms = INT64_MAX;
	list_init(&all->trimmings);
	list_init(&all->remotes);
	list_init(&all->deferred);
	list_init(&all->cursor_loads);
	list_init(&all->cursor_pauses);
	list_init(&all->key_watches);
	all->round = 1;
	parts_init_awaits(all);
	all->opens_left = OPENS_A_TURN;
	all->prefetches_left = PREFETCHES_A_TURN;
	*ret = all;
	return 0;
}

/* The caller has unlinked the opening, or is discarding the whole list. */
static void opening_free(struct opening *o)
{
	if (o->p)
		o->p->opening = NULL;
	waiters_free(&o->waiters);
	free(o);
}

void parts_free(struct parts *all)
{
	if (!all)
		return;
	list_put_all(&all->openings, &all->unasked);
	LIST_FOREACH_SAFE(pos, tmp, &all->openings)
		opening_free(LIST_ENTRY(pos, struct opening, link));
	parts_on_lease(all, LEASE_UNUSED);
	tier_cache_free(all->cache, &all->turns);
	waiters_free(&all->turns);
	waiters_free(&all->held);
	/* The disk has stopped, so these reads and the save will never complete. */
	LIST_FOREACH_SAFE(pos, tmp, &all->reads)
		free(LIST_ENTRY(pos, struct part_read, link));
	LIST_FOREACH_SAFE(pos, tmp, &all->cursor_loads)
		free(LIST_ENTRY(pos, struct cursor_load, link));
	LIST_FOREACH_SAFE(pos, tmp, &all->key_watches)
		free(pos);
	part_kept_drop(all);
	parts_trim_free(all);
	parts_flush_free(all);
	LIST_FOREACH_SAFE(pos, tmp, &all->retired)
		free(LIST_ENTRY(pos, struct part_replica, link));
	buf_fini(&all->batches);
	buf_fini(&all->kept);
	parts_free_awaits(all);
	claims_free(all);
	free(all);
}

void parts_drop_waiters(struct parts *all)
{
	if (all)
		all->drops_waiters = true;
}

/* ---- Opening ---- */

const struct part_view *part_view(struct be_partition *p)
{
	const struct plog *log = p->log;

	if (p->remote)
		return part_remote_view(p);
	if (!log)
		return &p->view;
	p->view.start = log->start_offset;
	p->view.start_pos = log->start_pos;
	if (!p->is_hidden)
		p->view.max_ts_ms = log->max_ts_ms;
	part_update_end(p);
	if (p->replica) {
		p->view.start = MAX(p->view.start, p->replica->missed_trim.offset);
		p->view.start_pos = MAX(p->view.start_pos, p->replica->missed_trim.pos);
		p->view.end = MAX(p->replica->visible, p->view.start);
		p->view.end_pos = MAX(p->replica->visible_pos, p->view.start_pos);
	}
	if (p->tier)
		part_tier_view(p, &p->view);
	return &p->view;
}

bool part_is_quarantined(const struct be_partition *p, struct be_why *why)
{
	return p->topic->all->is_quarantined && p->topic->all->is_quarantined(p, why);
}

const char *part_work_name(const struct be_partition *p)
{
	return p->log && p->log->config.is_users ? p->log->dir : NULL;
}

/* Returns 0 if the log is now open. A corrupt log opens too; reads report the corruption. */
static int attach_log(struct be_partition *p, struct plog *log, int err, struct be_why *why)
{
	struct parts *all = p->topic->all;

	if (log && (!err || err == -EIO)) {
		/* The settings may have changed while a helper thread opened the log. */
		log->config = *p->topic->log_config;
		plog_keys_wake(log);
		log->owner = p;
		log->leader_epoch = all->leader_epoch;
		p->log = log;
		p->first_offset = log->next_offset;
		p->is_open = true;
		err = part_flush_on_opened(p);
		if (p->replica)
			part_replica_opened(p);
		else if (!all->self)
			part_tier_take_over(p);
		err = err ?: all->events.on_open(all->events.ctx, p);
		if (!err) {
			part_expiry_wake(p);
			return 0;
		}
		part_expiry_free(p);
		part_flush_free(p);
		p->is_open = false;
		p->log = NULL;
	}
	snprintf(why->text, sizeof(why->text), "%s-%u cannot be opened: %s", p->topic->name,
		 p->number, log_errno_name(err));
	if (!log && *store_open_fault(all->store))
		snprintf(why->text, sizeof(why->text), "%s", store_open_fault(all->store));
	LOG_AT(LOG_ERROR, p->topic->name, err, "partition %u cannot be opened", p->number);
	return err == -ESTALE ? -EIO : err;
}

/* attach_log() syncs the log if necessary. */
static int open_unsynced(struct be_partition *p, bool create, struct plog **ret)
{
	struct plog_config config = *p->topic->log_config;

	config.shows_synced = false;
	return store_plog(p->topic->all->store, p->topic->home, p->topic->id, p->number, &config,
			  create, ret);
}

/* A request needs many logs that a killed process has left unsynced, so they are all synced at
 * once. A log that fails here reports its error when it is used. */
static void open_siblings(struct be_partition *p)
{
	struct be_topic *t = p->topic;
	struct be_why why;
	struct plog *log;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (!t->parts[i]->is_open && !part_is_quarantined(t->parts[i], &why))
			(void)!open_unsynced(t->parts[i], false, &log);
	(void)!store_settle_topic(t->all->store, t->id);
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		log = store_plog_opened(t->all->store, t->id, i);
		if (log && t->parts[i] != p && !t->parts[i]->is_open)
			(void)!attach_log(t->parts[i], log, 0, &why);
	}
}

int part_open_now(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	struct parts *all = p->topic->all;
	struct plog *log = NULL;
	int r;

	if (p->remote && !part_remote_has_ends(p))
		return part_remote_open(rc, p, why);
	if (p->is_open)
		return 0;
	if (p->topic->deleted)
		return -ESTALE;
	if (part_is_quarantined(p, why))
		return -EIO;
	r = open_unsynced(p, true, &log);
	if (!r && !p->replica && topic_syncs_each(p->topic) &&
	    log->synced.next_offset < log->next_offset && ++all->slow_open_cnt > SLOW_OPENS_A_TURN)
		open_siblings(p);
	/* The owners of the siblings may have needed this log too. */
	return p->is_open ? 0 : attach_log(p, log, r, why);
}

uint64_t parts_round(const struct parts *all)
{
	return all->round;
}

void parts_settle_disk(const struct parts *all)
{
	disk_settle(all->disk);
}

int part_open_fresh(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	return p->remote ? part_remote_open(rc, p, why) : part_open_now(rc, p, why);
}

int part_open_to_append(struct be_partition *p, struct be_why *why)
{
	return p->remote ? 0 : part_open_now(READ_NOW, p, why);
}

/* Reports the error of the last open once. The next call tries to open the log again. */
static int take_open_error(struct be_partition *p, struct be_why *why)
{
	int err = p->open_err;

	snprintf(why->text, sizeof(why->text), "%s", p->open_why ? p->open_why : "");
	free(p->open_why);
	p->open_why = NULL;
	p->open_err = 0;
	return err;
}

static int opening_new(struct be_partition *p)
{
	struct opening *o = calloc(1, sizeof(*o));

	if (!o)
		return -ENOMEM;
	o->p = p;
	list_init(&o->waiters);
	list_put(&p->topic->all->openings, &o->link);
	p->opening = o;
	return 0;
}

/* Returns -EINPROGRESS if recovery has started, -EAGAIN if it must wait, or as part_open_now(). */
static int begin_open(struct be_partition *p, uint64_t token, struct be_why *why)
{
	struct parts *all = p->topic->all;
	struct plog *log = NULL;
	int r;

	if (part_is_quarantined(p, why))
		return -EIO;
	r = store_plog_begin(all->store, p->topic->home, p->topic->id, p->number,
			     p->topic->log_config, token, &log);
	return r == -EINPROGRESS || r == -EAGAIN ? r : attach_log(p, log, r, why);
}

int part_open(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	int r;

	if (p->remote)
		return part_remote_open(rc, p, why);
	r = p->is_open ? 0 : part_open_log(rc, p, why);
	if (r || !p->must_resume)
		return r;
	if (!p->holds_requests)
		return part_must_download(p) ? part_check_resumed(p, why) : 0;
	return read_misses(rc, MISS_HELD);
}

int part_open_log(struct read_ctx *rc, struct be_partition *p, struct be_why *why)
{
	struct parts *all = p->topic->all;
	int r;

	if (p->topic->deleted)
		return -ESTALE;
	if (p->open_err)
		return take_open_error(p, why);
	if (!p->opening) {
		r = opening_new(p);
		if (r)
			return r;
		r = begin_open(p, (uint64_t)(uintptr_t)p->opening, why);
		if (r != -EINPROGRESS && r != -EAGAIN) {
			list_remove(&p->opening->link);
			opening_free(p->opening);
			ASSERT(!p->opening);
			return r;
		}
		p->opening->has_begun = r == -EINPROGRESS;
	}
	/* A request must not wait for the logs that are opened in the background. */
	if (p->opening->is_unasked) {
		p->opening->is_unasked = false;
		list_move(&all->openings, &p->opening->link);
	}
	rc->part = p;
	return read_misses(rc, MISS_RECOVERY);
}

void part_open_soon(struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct be_why why;

	/* part_drop_step() repeats the call when the old log is deleted. */
	if (p->opening || (p->replica && p->replica->is_dropping))
		return;
	if (all->prefetches_left) {
		all->prefetches_left--;
		(void)!part_open_log(READ_NOW, p, &why);
	} else if (!opening_new(p)) {
		p->opening->is_unasked = true;
		list_move(&all->unasked, &p->opening->link);
	}
}

int part_open_all(struct read_ctx *rc, struct be_topic *t)
{
	struct be_why why;
	int r = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (t->parts[i]->remote && part_open(rc, t->parts[i], &why) == -EAGAIN)
			r = -EAGAIN;
	return part_open_logs(rc, t) ? -EAGAIN : r;
}

int part_open_logs(struct read_ctx *rc, struct be_topic *t)
{
	struct parts *all = t->all;
	struct be_why why;
	int r = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		if (t->parts[i]->holds_requests && part_open(rc, t->parts[i], &why) == -EAGAIN)
			r = -EAGAIN;
		if (t->parts[i]->is_open || t->parts[i]->open_err)
			continue;
		if (!all->opens_left) {
			/* Yielding instead of waiting for the helper threads would spin. */
			return r ?: read_misses(rc, MISS_NONE);
		}
		all->opens_left--;
		if (part_open(rc, t->parts[i], &why) == -EAGAIN)
			r = -EAGAIN;
	}
	return r;
}

/* Completes all waiters with 0. Each request is retried and finds out the result itself. */
static void waiters_done(struct parts *all, struct list *waiters)
{
	struct list now;

	list_init(&now);
	list_put_all(&now, waiters);
	while (!list_is_empty(&now)) {
		struct part_waiter *w = LIST_ENTRY(now.next, struct part_waiter, link);
		struct completion *token = w->token;

		list_remove(&w->link);
		free(w);
		part_complete(all, token, 0, NULL);
	}
}

bool parts_wait(const struct parts *all)
{
	return all->waiting_cnt;
}

static void opening_end(struct parts *all, struct opening *o, int err, const struct be_why *why)
{
	struct list waiters;

	if (o->p && err) {
		o->p->open_err = err;
		o->p->open_why = strdup(why->text);
	}
	list_init(&waiters);
	list_put_all(&waiters, &o->waiters);
	list_remove(&o->link);
	opening_free(o);
	waiters_done(all, &waiters);
}

/* Starts a queued opening. Returns false if it cannot start yet. */
static bool begin_queued(struct parts *all, struct opening *o)
{
	struct be_why why = { 0 };
	/* The partition may be gone, or a blocking caller may have opened the log. */
	int r = o->p && !o->p->log ? begin_open(o->p, (uint64_t)(uintptr_t)o, &why) : 0;

	if (r == -EAGAIN)
		return false;
	o->is_unasked = false;
	o->has_begun = r == -EINPROGRESS;
	if (o->has_begun) {
		list_remove(&o->link);
		list_put(all->openings.next, &o->link);
	} else {
		opening_end(all, o, r, &why);
	}
	return true;
}

/* Those that requests wait for come first. Returns NULL if there is none. */
static struct opening *next_queued(const struct parts *all)
{
	LIST_FOREACH(pos, &all->openings)
		if (!LIST_ENTRY(pos, struct opening, link)->has_begun)
			return LIST_ENTRY(pos, struct opening, link);
	return list_is_empty(&all->unasked) ? NULL
					    : LIST_ENTRY(all->unasked.next, struct opening, link);
}

static void begin_some(struct parts *all)
{
	all->is_opening_blocked = false;
	for (struct opening *o; all->prefetches_left && (o = next_queued(all));) {
		all->prefetches_left--;
		all->is_opening_blocked = !begin_queued(all, o);
		if (all->is_opening_blocked)
			return;
	}
}

static bool can_begin(const struct parts *all)
{
	return !all->is_opening_blocked && next_queued(all);
}

bool parts_have_more(const struct parts *all)
{
	return !list_is_empty(&all->turns) || can_begin(all) ||
	       (all->cache && tier_cache_has_more(all->cache));
}

bool parts_step(struct parts *all)
{
	bool has_more = parts_have_more(all);

	all->opens_left = OPENS_A_TURN;
	all->prefetches_left = PREFETCHES_A_TURN;
	all->slow_open_cnt = 0;
	if (can_begin(all))
		begin_some(all);
	parts_tier_step(all);
	waiters_done(all, &all->turns);
	return has_more;
}

void part_on_opened(struct parts *all, const struct store_event *ev)
{
	struct opening *o = (struct opening *)(uintptr_t)ev->token;
	struct be_why why = { 0 };
	struct plog *log = ev->plog;
	struct be_partition *p = o->p;
	int r = 0;

	/* A blocking caller may have opened the log in the meantime. */
	if (p && !p->log) {
		r = ev->err;
		/* Only this thread can close the descriptors of other logs. */
		if (r == -EMFILE || r == -ENFILE)
			r = store_plog(all->store, p->topic->home, p->topic->id, p->number,
				       p->topic->log_config, true, &log);
		r = attach_log(p, log, r, &why);
	}
	opening_end(all, o, r, &why);
	begin_some(all);
}

void part_on_config(struct be_partition *p)
{
	if (p->log) {
		p->log->config = *p->topic->log_config;
		plog_keys_wake(p->log);
	}
	part_flush_on_config(p);
	part_expiry_wake(p);
}

void part_fini(struct be_partition *p)
{
	if (p->opening)
		p->opening->p = NULL;
	p->opening = NULL;
	free(p->open_why);
	p->open_why = NULL;
	part_drop_placeholders(p);
	part_replica_free(p->replica, -ESTALE);
	p->replica = NULL;
	part_remote_free(p);
	part_once_forget(p);
	part_tier_free(p);
	part_flush_free(p);
	part_expiry_free(p);
	part_erasures_free(p);
	receipts_free(p);
}

void part_leave_log(struct be_partition *p)
{
	struct opening *o = p->opening;

	part_resume_failed(p);
	part_expiry_free(p);
	part_flush_free(p);
	p->must_resume = false;
	p->log = NULL;
	p->opening = NULL;
	if (o)
		o->p = NULL;
	/* A queued opening gets no store event, so end it here. */
	if (o && !o->has_begun)
		opening_end(p->topic->all, o, 0, NULL);
}

void parts_set_quarantine(struct parts *all,
			  bool (*is_quarantined)(const struct be_partition *p, struct be_why *why))
{
	all->is_quarantined = is_quarantined;
}

void part_delete(struct be_partition *p)
{
	/* Freeze the view at its current value. */
	part_view(p);
	p->is_open = false;
	part_leave_log(p);
	part_tier_erase(p);
	part_fini(p);
	p->open_err = 0;
	part_fail_awaits(p, -ESTALE);
}

bool part_has_ends(struct be_partition *p)
{
	if (p->remote)
		return part_remote_has_ends(p);
	if (!p->is_open && !p->has_asked) {
		p->has_ends = store_ends(p->topic->all->store, p->topic->home, p->topic->id,
					 p->number, &p->view.start, &p->view.end);
		p->has_asked = true;
		if (p->has_ends && p->tier) {
			part_tier_view(p, &p->view);
			p->view.end = MAX(p->view.end, part_uploaded(p)->end);
		}
	}
	return p->is_open || p->has_ends;
}

int parts_take_turn(struct parts *all, struct completion *token)
{
	return waiter_put(&all->turns, token) ? -EINPROGRESS : -ENOMEM;
}

static int load_bytes(struct parts *all, struct completion *token)
{
	struct part_read *read;
	int r;

	read = calloc(1, sizeof(*read));
	if (!read)
		return 0;
	list_init(&read->link);
	read->req = (struct disk_req){ .op = DISK_OP_READ,
				       .fd = all->disk->cold.fd,
				       .pos = all->disk->cold.pos,
				       .len = all->disk->cold.len,
				       .owner = PART_OWNER,
				       .ctx = token };
	r = disk_submit(all->disk, &read->req);
	if (!r) {
		list_put(&all->reads, &read->link);
		return -EINPROGRESS;
	}
	free(read);
	return 0;
}

/* If the missing data has arrived in the meantime, the token completes in the next round. */
int part_fetch(struct read_ctx *rc, struct parts *all, struct completion *token)
{
	struct list *waiters = NULL;

	rc->since = read_since(rc, all);
	switch (rc->miss) {
	case MISS_NONE:
		break;
	case MISS_DISK:
		rc->miss = MISS_NONE;
		return load_bytes(all, token);
	case MISS_RECOVERY:
		waiters = rc->part->opening ? &rc->part->opening->waiters : NULL;
		break;
	case MISS_REMOTE:
		waiters = part_remote_waiters(rc);
		break;
	case MISS_BUCKET:
		waiters = tier_cache_waiters(all->cache);
		break;
	case MISS_HELD:
		waiters = &all->held;
		break;
	}
	rc->miss = MISS_NONE;
	return token ? waiter_put(waiters ?: &all->turns, token) : -EINPROGRESS;
}

void part_on_disk(struct parts *all, struct disk_req *req)
{
	struct completion *token = req->ctx;
	struct part_read *read;

	if ((all->cache && tier_cache_on_disk(all->cache, req)) || part_kept_on_disk(all, req))
		return;
	/* A read error shows up when the request reads the bytes again. */
	read = LIST_ENTRY(req, struct part_read, req);
	list_remove(&read->link);
	free(read);
	part_complete(all, token, 0, NULL);
}

/*
 * Turns new records into batches of events. Only one batch exists at a time, and records that
 * arrive in the meantime are coalesced into the next one.
 */
#include "fusefs/watch/watch_impl.h"
#include "lib/base/log.h"

#include <stdlib.h>

/* The delay of an event on a quiet mount, and the time between batches on a busy one. */
#define DELAY_MS 5
#define INTERVAL_MS 50
/* A large batch delays the next one, which bounds the notifier's share of the event loop. */
#define EVENTS_PER_MS 2
#define STALL_MS 5000
#define RETRY_MS 1000
#define REPORT_MS 60000

void watch_fail(struct watches *all, int err, const char *text)
{
	int64_t now_ms = all->fs->be.timers->now_ms;

	all->stats.failure_cnt++;
	if (now_ms < all->report_ms)
		return;
	all->report_ms = now_ms + REPORT_MS;
	LOG_AT(LOG_WARN, "mount", err, "%s", text);
	fs_tell(all->fs, err, all->fs->uid, "topics", text);
}

void watch_set_due(struct watches *all, struct watched_topic *wt)
{
	struct timers *timers = all->fs->be.timers;

	if (!list_is_empty(&wt->due))
		return;
	list_put(&all->due, &wt->due);
	timer_arm_by(timers, &all->batch_timer, MAX(timers->now_ms + DELAY_MS, all->batch_ms));
}

static bool grow(struct watched_topic *wt, uint32_t cnt)
{
	struct watched_partition *parts;

	if (cnt <= wt->part_cnt)
		return true;
	parts = realloc(wt->parts, cnt * sizeof(*parts));
	if (!parts)
		return false;
	memset(parts + wt->part_cnt, 0, (cnt - wt->part_cnt) * sizeof(*parts));
	wt->parts = parts;
	wt->part_cnt = cnt;
	return true;
}

void watch_on_records(struct fs *fs, const struct be_partition *part)
{
	struct watches *all = fs->watches;
	struct watched_topic *wt =
		all && all->stats.watch_cnt ? watch_find_topic(all, part->topic->serial) : NULL;

	if (!wt || !wt->plain_cnt)
		return;
	if (grow(wt, part->number + 1))
		wt->parts[part->number].has_news = true;
	else
		wt->is_all_new = true;
	watch_set_due(all, wt);
}

/* ---- Collecting a batch ---- */

/* Returns NULL unless the partition, or any partition for WATCH_ALL, has news. */
static struct watched_partition *news_of(struct watched_topic *wt, uint32_t partition)
{
	struct watched_partition *p = partition < wt->part_cnt ? &wt->parts[partition] : NULL;

	if (partition == WATCH_ALL)
		p = &wt->all;
	return p && p->has_news ? p : NULL;
}

/* Readers are also woken for other reasons than new records, such as a finished download. */
static void confirm_news(struct watched_topic *wt, const struct be_topic *t)
{
	for (uint32_t i = 0; i < MIN(wt->part_cnt, t->part_cnt); i++) {
		struct watched_partition *p = &wt->parts[i];
		int64_t end = p->has_news ? part_view(t->parts[i])->end : p->end;

		p->has_news = wt->is_all_new || end != p->end;
		p->end = end;
		wt->all.has_news |= p->has_news;
	}
	wt->is_all_new = false;
}

/* Adds an event for the directory's watchers, unless the batch has one for this name. */
static void put_name(struct watches *all, struct watched_topic *wt, uint32_t partition,
		     uint32_t suffix)
{
	struct watch_target event = { WATCH_PLACEHOLDER_ID, wt->serial, partition, (uint8_t)suffix,
				      0 };
	struct watched_partition *p = news_of(wt, partition);

	if (!p || p->suffixes & 1U << suffix)
		return;
	p->suffixes |= (uint8_t)(1U << suffix);
	buf_put(&all->events, &event, sizeof(event));
}

static bool has_directory_watch(struct watches *all, uint64_t serial)
{
	return watch_find(all, node_dir_id(NODE_TOPIC, serial));
}

static void put_key_name(struct watches *all, const struct watch *w, uint32_t file, uint32_t suffix)
{
	struct watch_target event = w->entry->target;

	event.nodeid = WATCH_PLACEHOLDER_ID;
	event.partition = file;
	event.suffix = (uint8_t)suffix;
	buf_put(&all->events, &event, sizeof(event));
}

static void put_key(struct watches *all, struct watch *w)
{
	const struct watch_target *target = &w->entry->target;

	if (target->partition == WATCH_DIRECTORY) {
		for (uint32_t bits = w->key->read_suffixes | 1U, i = 0; bits; bits >>= 1, i++)
			if (bits & 1)
				put_key_name(all, w, WATCH_ALL, i);
		put_key_name(all, w, WATCH_VALUE, 0);
	} else {
		buf_put(&all->events, target, sizeof(*target));
		put_key_name(all, w, target->partition, target->suffix);
	}
	w->has_news = buf_err(&all->events);
}

static void put_files(struct watches *all, struct watched_topic *wt)
{
	LIST_FOREACH_ENTRY(struct watch, w, &wt->watches, of_topic) {
		const struct watch_entry *e = w->entry;

		if (w->key && w->has_news)
			put_key(all, w);
		else if (!w->key && news_of(wt, e->target.partition))
			buf_put(&all->events, &e->target, sizeof(e->target));
	}
	/* The placeholder takes over each name, so that only a watch keeps an inode in memory. */
	LIST_FOREACH(pos, &wt->watches) {
		const struct watch_entry *e = LIST_ENTRY(pos, struct watch, of_topic)->entry;

		if (!e->target.key_slot)
			put_name(all, wt, e->target.partition, e->target.suffix);
	}
}

/* A program such as uutils' tail reads `0.json`, and waits for that name in the directory. */
static void put_open_names(struct watches *all)
{
	LIST_FOREACH_ENTRY(const struct handle, h, &all->fs->handles, link)
		if (h->kind == NODE_DATA && h->topic && !h->key && !h->can_write &&
		    !h->view.has_at && has_directory_watch(all, h->topic->serial))
			put_name(all, watch_find_topic(all, h->topic->serial),
				 watch_partition_of(&h->view), watch_suffix_of(&h->view, h->name));
}

static void put_listed_names(struct watches *all, struct watched_topic *wt)
{
	for (uint32_t i = 0; i < wt->part_cnt; i++)
		put_name(all, wt, i, 0);
	put_name(all, wt, WATCH_ALL, 0);
}

static void clear_news(struct watched_topic *wt)
{
	for (uint32_t i = 0; i < wt->part_cnt; i++)
		wt->parts[i] = (struct watched_partition){ .end = wt->parts[i].end };
	wt->all = (struct watched_partition){ 0 };
}

static void collect(struct watches *all)
{
	bool has_directory = false;

	buf_reset(&all->events);
	all->event_pos = 0;
	LIST_FOREACH_ENTRY(struct watched_topic, wt, &all->due, due) {
		const struct be_topic *t = watch_live_topic(all, wt->serial);

		if (t && grow(wt, t->part_cnt))
			confirm_news(wt, t);
		put_files(all, wt);
		has_directory |= has_directory_watch(all, wt->serial);
	}
	if (has_directory)
		put_open_names(all);
	LIST_FOREACH_SAFE(pos, tmp, &all->due) {
		struct watched_topic *wt = LIST_ENTRY(pos, struct watched_topic, due);

		if (has_directory_watch(all, wt->serial))
			put_listed_names(all, wt);
		clear_news(wt);
		/* After a lack of memory, the topic stays due. */
		wt->is_all_new |= buf_err(&all->events) != 0;
		if (!wt->is_all_new)
			list_remove(&wt->due);
	}
}

/* ---- Delivering a batch ---- */

bool watch_next_event(struct watches *all)
{
	if (all->current.nodeid && watch_live_topic(all, all->current.topic))
		watch_fail(all, -EPERM,
			   "the kernel denied an inotify event on another user's topic; run "
			   "topicfs as root, or let it check permissions itself");
	all->current.nodeid = 0;
	all->progress_ms = all->fs->be.timers->now_ms;
	if (all->event_pos == all->events.len)
		return false;
	memcpy(&all->current, all->events.data + all->event_pos, sizeof(all->current));
	all->event_pos += sizeof(all->current);
	return true;
}

static uint32_t pending_cnt(const struct watches *all)
{
	return (uint32_t)((all->events.len - all->event_pos) / sizeof(all->current)) +
	       (all->current.nodeid != 0);
}

/* Returns the time until the next batch, or until the next check of this one. */
static int64_t deliver(struct watches *all, int64_t now_ms)
{
	int32_t pid = all->notifier->pid;
	int r = all->notifier->ring(all->notifier, pending_cnt(all));

	/* The previous notifier has exited during this event. */
	if (pid != all->notifier->pid && all->current.nodeid) {
		all->current.nodeid = 0;
		all->event_pos -= sizeof(all->current);
	}
	if (r)
		watch_fail(all, r, "inotify events are delayed: cannot start topicfs-notify");
	else if (now_ms - all->progress_ms >= STALL_MS)
		watch_fail(all, -ETIMEDOUT,
			   "inotify events are delayed: topicfs-notify is stopped, or cannot reach "
			   "the mount at its original path");
	else
		return MAX((int64_t)INTERVAL_MS, (int64_t)pending_cnt(all) / EVENTS_PER_MS);
	return RETRY_MS;
}

static void on_batch_timer(struct timer *timer)
{
	struct watches *all = CONTAINER_OF(timer, struct watches, batch_timer);
	struct timers *timers = all->fs->be.timers;

	if (all->fs->ends)
		return;
	if (!pending_cnt(all)) {
		collect(all);
		all->progress_ms = timers->now_ms;
	}
	if (pending_cnt(all)) {
		all->batch_ms = timers->now_ms + deliver(all, timers->now_ms);
		timer_arm(timers, timer, all->batch_ms);
	} else if (!list_is_empty(&all->due)) {
		timer_arm(timers, timer, timers->now_ms + RETRY_MS);
	}
}

void watch_events_init(struct watches *all)
{
	list_init(&all->due);
	buf_init(&all->events);
	all->batch_timer.fire = on_batch_timer;
}

/*
 * Infers which inodes may have an inotify watch.
 *
 * inotify_add_watch() looks up its path, sends no further request, and keeps the kernel from
 * forgetting the inode. So every lookup counts as a watch until a request uses its result or the
 * kernel forgets it. If the file is not watched, the kernel discards its events.
 */
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/watch/watch_impl.h"

#include <stdlib.h>

/* A remote partition reports its new records for two seconds after each part_view(). */
#define RENEW_MS 500
/* Nearly every lookup has been used after this time. */
#define FIRST_VIEW_MS 20

struct watch *watch_find(struct watches *all, uint64_t nodeid)
{
	LIST_FOREACH_ENTRY(struct watch, w, &all->by_node[nodeid % WATCH_BUCKET_CNT], link)
		if (w->entry->target.nodeid == nodeid)
			return w;
	return NULL;
}

struct watched_topic *watch_find_topic(struct watches *all, uint64_t serial)
{
	LIST_FOREACH(pos, &all->by_topic[serial % WATCH_BUCKET_CNT]) {
		struct watched_topic *wt = LIST_ENTRY(pos, struct watched_topic, link);

		if (wt->serial == serial)
			return wt;
	}
	return NULL;
}

struct be_topic *watch_live_topic(const struct watches *all, uint64_t serial)
{
	struct be_topic *t = host_topic_by_serial(all->fs->host, serial);

	return t && !topic_is_gone(t) ? t : NULL;
}

/* ---- The table ---- */

static struct watched_topic *get_topic(struct watches *all, uint64_t serial)
{
	struct watched_topic *wt = watch_find_topic(all, serial);

	if (wt)
		return wt;
	wt = calloc(1, sizeof(*wt));
	if (!wt)
		return NULL;
	wt->serial = serial;
	list_init(&wt->due);
	list_init(&wt->watches);
	list_put(&all->by_topic[serial % WATCH_BUCKET_CNT], &wt->link);
	return wt;
}

static void init_slot(struct watches *all, uint64_t idx)
{
	all->slots[idx].entry = &all->table->entries[idx];
	list_put(&all->unused, &all->slots[idx].link);
}

static void on_key_records(struct part_key_watch *records)
{
	struct watch *w = CONTAINER_OF(records, struct watch, records);

	w->has_news = true;
	watch_set_due(w->all, w->topic);
}

static bool follow_key(struct watches *all, struct watch *w, const struct watch_target *target)
{
	struct be_topic *t;

	w->key = watch_key_of(all, target);
	w->all = all;
	w->has_news = false;
	w->records = (struct part_key_watch){ .fire = on_key_records };
	t = w->key ? watch_live_topic(all, target->topic) : NULL;
	if (!t)
		return true;
	if (part_key_watch(key_dir_part(w->key, t), w->key->key, &w->records))
		return false;
	w->part = key_dir_part(w->key, t);
	topic_ref(t);
	return true;
}

static void unfollow_key(struct watches *all, struct watch *w)
{
	part_key_unwatch(&w->records);
	if (w->part)
		host_topic_unref(all->fs->host, w->part->topic);
	w->part = NULL;
}

/* Adds an unused slot to the indexes. Returns false if out of memory. */
static bool attach(struct watches *all, struct watch *w, const struct watch_target *target)
{
	struct timers *timers = all->fs->be.timers;

	w->topic = follow_key(all, w, target) ? get_topic(all, target->topic) : NULL;
	if (!w->topic) {
		unfollow_key(all, w);
		return false;
	}
	key_dir_ref(&all->fs->keys, w->key);
	w->topic->plain_cnt += !w->key;
	list_move(&all->by_node[target->nodeid % WATCH_BUCKET_CNT], &w->link);
	list_put(&w->topic->watches, &w->of_topic);
	all->stats.watch_cnt++;
	w->renew_ms = timers->now_ms + (all->fs->remote ? FIRST_VIEW_MS : RENEW_MS);
	timer_arm_by(timers, &all->renew_timer, w->renew_ms);
	return true;
}

static void detach(struct watches *all, struct watch *w)
{
	struct watched_topic *wt = w->topic;

	unfollow_key(all, w);
	key_dir_unref(&all->fs->keys, w->key);
	wt->plain_cnt -= !w->key;
	w->topic = NULL;
	list_remove(&w->of_topic);
	list_move(&all->unused, &w->link);
	if (!--all->stats.watch_cnt)
		timer_cancel(&all->renew_timer);
	if (!list_is_empty(&wt->watches))
		return;
	list_remove(&wt->link);
	list_remove(&wt->due);
	free(wt->parts);
	free(wt);
}

static struct watch *add(struct watches *all, const struct watch_target *target)
{
	struct watch *w;

	if (list_is_empty(&all->unused) && all->table->top < WATCH_CNT_MAX)
		init_slot(all, all->table->top++);
	if (list_is_empty(&all->unused)) {
		watch_fail(all, -ENOSPC, "too many inotify watches; new watches get no events");
		return NULL;
	}
	w = LIST_ENTRY(all->unused.next, struct watch, link);
	if (!attach(all, w, target)) {
		watch_fail(all, -ENOMEM, "out of memory; a new inotify watch gets no events");
		return NULL;
	}
	*w->entry = (struct watch_entry){ .target = { .topic = target->topic,
						      .partition = target->partition,
						      .suffix = target->suffix,
						      .key_slot = target->key_slot } };
	relay_order();
	w->entry->target.nodeid = target->nodeid;
	return w;
}

static void drop(struct watches *all, struct watch *w)
{
	w->entry->target.nodeid = 0;
	detach(all, w);
}

static void subtract(struct watches *all, struct watch *w, uint64_t lookup_cnt)
{
	w->entry->lookup_cnt -= MIN(w->entry->lookup_cnt, lookup_cnt);
	if (!w->entry->lookup_cnt && !w->entry->open_cnt)
		drop(all, w);
}

/* ---- Requests ---- */

/* These programs never add a watch, but leave unused lookups in every topic that they visit. */
static bool is_lister(struct watches *all, int32_t tid)
{
	char name[32];

	if (!tid || tid != all->listing_tid)
		return false;
	session_comm(tid, name, sizeof(name));
	if (!strcmp(name, "ls") || !strcmp(name, "find") || !strcmp(name, "du"))
		return true;
	all->listing_tid = 0;
	return false;
}

void watch_on_lookup(struct fs_req *req, uint64_t nodeid, const struct where *w)
{
	struct watch_target target = { .nodeid = nodeid, .partition = WATCH_DIRECTORY };
	const struct fs *fs = req->fs;
	struct watches *all = fs->watches;
	int32_t tid = req->caller.pid;
	struct watch *watch;

	if (!all || !fs_is_from(fs, FROM_KERNEL) || watch_is_notifier(all, tid))
		return;
	if (w->key && w->key->is_partial)
		return;
	if (w->kind == NODE_DATA && !w->node->view.has_at) {
		target.partition = watch_partition_of(&w->node->view);
		target.suffix = watch_suffix_of(&w->node->view, w->node->name);
	} else if (w->kind != NODE_TOPIC && w->kind != NODE_KEY_DIR) {
		return;
	}
	if (is_lister(all, tid))
		return;
	target.topic = w->topic->serial;
	target.key_slot = w->key ? 1 + w->key->tag % (1U << KEY_TAG_SLOT_BITS) : 0;
	watch = watch_find(all, nodeid) ?: add(all, &target);
	if (!watch)
		return;
	watch->entry->lookup_cnt++;
	watch->is_unmatched = w->key && !w->key->is_entered && (!tid || fs->kernel_checks);
	/* The next request proves nothing if it may come through an open descriptor, from another
	 * hidden process, or after a chdir() that the kernel has checked itself. */
	if (!w->node && !watch->entry->open_cnt && tid && !fs->kernel_checks)
		all->threads[(uint32_t)tid % WATCH_THREAD_CNT] =
			(struct watch_thread){ (uint32_t)tid, nodeid };
}

/* All lookups of a directory share its node, so only the same thread's next request uses one. */
static void on_directory_request(struct watches *all, struct watch *w, enum fs_op op,
				 bool follows_lookup)
{
	if (op == FS_OPENDIR)
		w->entry->open_cnt++;
	if (op == FS_RELEASEDIR && w->entry->open_cnt)
		w->entry->open_cnt--;
	/* ACCESS may come from chdir(), after which a watch on "." needs no lookup. */
	if (op == FS_ACCESS)
		w->entry->lookup_cnt = MAX(w->entry->lookup_cnt, (uint64_t)1);
	else
		subtract(all, w, follows_lookup);
}

void watch_on_request(struct fs *fs, enum fs_op op, uint64_t nodeid, uint32_t tid)
{
	struct watches *all = fs->watches;
	struct watch_thread *thread;
	bool follows_lookup = false;
	struct watch *w;

	if (all && op == FS_OPENDIR)
		all->listing_tid = (int32_t)tid;
	if (!all || !all->stats.watch_cnt || op == FS_FORGET ||
	    watch_is_notifier(all, (int32_t)tid))
		return;
	thread = &all->threads[tid % WATCH_THREAD_CNT];
	if (thread->tid == tid) {
		follows_lookup = thread->nodeid == nodeid;
		thread->nodeid = 0;
	}
	w = watch_find(all, nodeid);
	/* The kernel's own permission check of inotify_add_watch() sends a GETATTR. */
	if (!w || (op == FS_GETATTR && fs->kernel_checks))
		return;
	/* There are too many keys to follow each one whose lookup cannot be matched to a thread. */
	if (w->is_unmatched && op == FS_LOOKUP) {
		w->is_unmatched = false;
		follows_lookup = true;
	}
	if (w->entry->target.partition == WATCH_DIRECTORY)
		on_directory_request(all, w, op, follows_lookup);
	else
		drop(all, w);
}

void watch_on_forget(struct fs *fs, uint64_t nodeid, uint64_t lookup_cnt)
{
	struct watch *w =
		fs->watches && fs_is_from(fs, FROM_KERNEL) ? watch_find(fs->watches, nodeid) : NULL;

	if (!w)
		return;
	/* An OPENDIR that has failed gets no RELEASEDIR. */
	if (lookup_cnt > w->entry->lookup_cnt)
		drop(fs->watches, w);
	else
		subtract(fs->watches, w, lookup_cnt);
}

/* ---- Remote partitions and deleted topics ---- */

static void renew(struct watches *all, struct watch *w)
{
	const struct be_topic *t = watch_live_topic(all, w->topic->serial);
	uint32_t partition = w->entry->target.partition;

	if (!t) {
		drop(all, w);
		return;
	}
	/* The topic can gain partitions while its index is off. */
	if (w->key && w->part != key_dir_part(w->key, t)) {
		unfollow_key(all, w);
		if (follow_key(all, w, &w->entry->target))
			on_key_records(&w->records);
	}
	if (!all->fs->remote || w->key)
		return;
	for (uint32_t i = partition < WATCH_DIRECTORY ? partition : 0;
	     i < t->part_cnt && i <= partition; i++)
		if (part_is_remote(t->parts[i]))
			part_view(t->parts[i]);
}

static void on_renew_timer(struct timer *timer)
{
	struct watches *all = CONTAINER_OF(timer, struct watches, renew_timer);
	struct timers *timers = all->fs->be.timers;

	for (struct watch *w = all->slots; w < all->slots + all->table->top; w++) {
		if (w->topic && w->renew_ms <= timers->now_ms) {
			w->renew_ms = (timers->now_ms / RENEW_MS + 1) * RENEW_MS;
			renew(all, w);
		}
		if (w->topic)
			timer_arm_by(timers, timer, w->renew_ms);
	}
}

/* ---- Startup and shutdown ---- */

/* The previous process may have owed any of its watches an event. */
static int restore(struct watches *all)
{
	for (uint64_t i = 0; i < all->table->top; i++) {
		struct watch *w = &all->slots[i];

		init_slot(all, i);
		if (!w->entry->target.nodeid)
			continue;
		if (!attach(all, w, &w->entry->target))
			return -ENOMEM;
		w->has_news = w->topic->is_all_new = true;
		watch_set_due(all, w->topic);
	}
	return 0;
}

int watch_start(struct fs *fs, struct watch_notifier *notifier)
{
	struct watches *all = calloc(1, sizeof(*all));

	if (!all)
		return -ENOMEM;
	fs->watches = all;
	all->fs = fs;
	all->notifier = notifier;
	all->renew_timer.fire = on_renew_timer;
	list_init(&all->unused);
	for (unsigned i = 0; i < WATCH_BUCKET_CNT; i++) {
		list_init(&all->by_node[i]);
		list_init(&all->by_topic[i]);
	}
	watch_events_init(all);
	all->table = fs->relay ? relay_map_watches(fs->relay, sizeof(*all->table)) : NULL;
	if (!all->table)
		all->table = &all->own_table;
	return restore(all);
}

void watch_stop(struct fs *fs)
{
	struct watches *all = fs->watches;

	if (!all)
		return;
	for (uint64_t i = 0; i < all->table->top; i++)
		if (all->slots[i].topic)
			detach(all, &all->slots[i]);
	timer_cancel(&all->batch_timer);
	buf_fini(&all->events);
	free(all);
	fs->watches = NULL;
}

struct watch_stats watch_stats(const struct fs *fs)
{
	return fs->watches ? fs->watches->stats : (struct watch_stats){ 0 };
}

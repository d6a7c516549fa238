/* The state that the files of this folder share. watch.h has the overview. */
#ifndef TOPICFS_FUSEFS_WATCH_IMPL_H
#define TOPICFS_FUSEFS_WATCH_IMPL_H

#include "fusefs/watch/watch.h"
#include "shared/backend/backend_topics.h"

/* The size of the table in the relay. */
#define WATCH_CNT_MAX 16384U
#define WATCH_BUCKET_CNT 1021U
#define WATCH_THREAD_CNT 1024U
/* In place of a partition number. */
#define WATCH_ALL UINT32_MAX
#define WATCH_DIRECTORY (UINT32_MAX - 1)
#define WATCH_VALUE (UINT32_MAX - 2)

/* Two nodes that only the notifier can look up. The link points to the file of the next event. The
 * placeholder stands for a file whose event is only for the watchers of its directory. */
#define WATCH_LINK_ID ((1ULL << 63) - 1)
#define WATCH_PLACEHOLDER_ID ((1ULL << 63) - 2)

/* A topic's directory, or a file in it. The relay stores this struct and the next one, so their
 * layout must not change. */
struct watch_target {
	uint64_t nodeid; /* written last; 0: the entry is free */
	uint64_t topic;	 /* serial */
	uint32_t partition;
	uint32_t suffix : 8;	/* 0: the name has none; otherwise 1 + enum view_format */
	uint32_t key_slot : 24; /* below keys/KEY/: 1 + the slot of that directory; otherwise 0 */
};

struct watch_entry {
	struct watch_target target;
	uint64_t lookup_cnt; /* lookups that were neither used nor forgotten */
	uint64_t open_cnt;   /* of a directory */
};

struct watch_table {
	uint64_t top; /* entries from this index on were never used */
	struct watch_entry entries[WATCH_CNT_MAX];
};

/* An inode that may be watched. */
struct watch {
	struct watch_entry *entry;
	struct watched_topic *topic;
	struct list link;     /* watches.by_node, or watches.unused */
	struct list of_topic; /* watched_topic.watches */
	int64_t renew_ms;     /* when its remote partitions must be viewed again */
	/* Only below keys/KEY/: */
	struct key_dir *key;	   /* holds a ref */
	struct be_partition *part; /* of `records`, or NULL; holds a ref of its topic */
	struct part_key_watch records;
	struct watches *all;
	bool has_news;
	bool is_unmatched; /* any thread's next lookup in this directory uses its last lookup */
};

struct watched_partition {
	int64_t end;	  /* as of its last event */
	bool has_news;	  /* it may have records that were not reported */
	uint8_t suffixes; /* while events are collected: one bit for each name that has one */
};

struct watched_topic {
	uint64_t serial;
	struct list link; /* watches.by_topic */
	struct list due;  /* watches.due, if a partition has news */
	struct list watches;
	struct watched_partition *parts, all; /* parts is owned, and grows on demand */
	uint32_t part_cnt;
	uint32_t plain_cnt; /* the watches that are not below keys/ */
	bool is_all_new;    /* every partition has news */
};

struct watches {
	struct fs *fs;
	struct watch_notifier *notifier;
	struct watch_stats stats;

	struct watch_table *table; /* in the relay, or own_table */
	struct list by_node[WATCH_BUCKET_CNT], by_topic[WATCH_BUCKET_CNT], unused;
	/* Threads whose latest request has looked up a topic's directory. */
	struct watch_thread {
		uint32_t tid;
		uint64_t nodeid;
	} threads[WATCH_THREAD_CNT];
	int32_t listing_tid; /* the last thread that has opened a directory, or 0 */
	struct timer renew_timer;

	struct list due;
	struct buf events; /* struct watch_target; the batch that the notifier is raising */
	size_t event_pos;
	struct watch_target current; /* the event in progress; nodeid is 0 if there is none */
	struct timer batch_timer;
	int64_t batch_ms;    /* the earliest time for the next batch */
	int64_t progress_ms; /* when the batch began or last advanced */
	int64_t report_ms;   /* the earliest time to report another failure */

	struct watch slots[WATCH_CNT_MAX];
	struct watch_table own_table;
};

static inline bool watch_is_notifier(const struct watches *all, int32_t pid)
{
	return pid && pid == all->notifier->pid;
}

static inline uint32_t watch_partition_of(const struct view *view)
{
	if (view->what == VIEW_VALUE)
		return WATCH_VALUE;
	return view->what == VIEW_PARTITION ? view->partition : WATCH_ALL;
}

static inline struct key_dir *watch_key_of(const struct watches *all, const struct watch_target *t)
{
	const struct key_dirs *keys = &all->fs->keys;

	return t->key_slot && t->key_slot <= keys->slot_cnt ? keys->slots[t->key_slot - 1] : NULL;
}

static inline uint32_t watch_suffix_of(const struct view *view, const char *name)
{
	return strchr(name, '.') ? 1 + (uint32_t)view->format : 0;
}

/* watch_table.c. Each returns NULL if there is none. */
struct watch *watch_find(struct watches *all, uint64_t nodeid);
struct watched_topic *watch_find_topic(struct watches *all, uint64_t serial);
struct be_topic *watch_live_topic(const struct watches *all, uint64_t serial);

/* watch_events.c */
void watch_events_init(struct watches *all);
void watch_set_due(struct watches *all, struct watched_topic *wt);
/* Sets all->current. Returns false at the end of the batch. */
bool watch_next_event(struct watches *all);
/* Counts a failure, and reports one per minute in the log and in `errors`. */
void watch_fail(struct watches *all, int err, const char *text);

#endif

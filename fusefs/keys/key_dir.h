/*
 * The directories keys/KEY that the mount remembers.
 *
 * The kernel names a directory only by its node ID, and a key does not fit in one. The ID is a
 * seeded hash of the path, so a directory that was dropped from this table gets the same ID again.
 * The table is copied to the relay, for open files, watches and working directories.
 */
#ifndef TOPICFS_FUSEFS_KEY_DIR_H
#define TOPICFS_FUSEFS_KEY_DIR_H

#include "lib/base/hash.h"
#include "replication/keys/part_keys.h"

/* The limit of each of the two lists of unused directories. */
#define KEY_DIR_IDLE_MAX 4096U
/* A tag has a slot number of this size, and some bits of the ID that reveal a reused slot. */
#define KEY_TAG_SLOT_BITS 19

struct key_dir {
	uint64_t id, topic; /* the node ID, and the topic's serial */
	uint32_t tag;	    /* never 0; identifies it in the relay's nodes and watches */
	uint32_t refs;
	struct table_link link;
	struct list idle;
	bool is_partial;       /* its subdirectories lead to keys (struct key_path) */
	bool is_prefix;	       /* likewise */
	bool is_entered;       /* it may be a working directory, or open */
	uint8_t read_suffixes; /* a bit for each watch_suffix_of() that was opened for reading */
	struct record_key key, prefix;
	char path[]; /* below keys/, followed by the bytes of those two */
};

struct key_dirs {
	struct hash_table by_id;
	struct key_dir **slots;
	uint32_t slot_cnt, slot_cap;
	struct list idle[2]; /* by is_entered; the oldest first */
	uint32_t idle_cnt[2];
	uint64_t seed;
	int fd; /* the relay's file, or -1 */
};

void key_dirs_init(struct key_dirs *all);
/* Loads the previous process's table from the relay's file, and saves changes there. -ENOMEM. */
MUST_CHECK int key_dirs_load(struct key_dirs *all, int fd);
void key_dirs_fini(struct key_dirs *all);

/* Finds or adds a directory, which is borrowed until the next call. Fails like key_path_parse(). */
MUST_CHECK int key_dir_get(struct key_dirs *all, uint64_t topic, const char *path,
			   struct key_dir **ret);
/* The ID that a directory has or would get. */
uint64_t key_dir_id(const struct key_dirs *all, uint64_t topic, struct word path);
/* Both return NULL if there is none. */
struct key_dir *key_dir_find(struct key_dirs *all, uint64_t id);
struct key_dir *key_dir_by_tag(const struct key_dirs *all, uint32_t tag, uint64_t topic);
/* These three accept NULL. Lookups of other keys do not displace an entered directory. */
void key_dir_ref(struct key_dirs *all, struct key_dir *d);
void key_dir_unref(struct key_dirs *all, struct key_dir *d);
void key_dir_enter(struct key_dirs *all, struct key_dir *d);

static inline struct be_partition *key_dir_part(const struct key_dir *d, const struct be_topic *t)
{
	return t->parts[hash_partition(d->key.data, d->key.len, t->part_cnt)];
}

#endif

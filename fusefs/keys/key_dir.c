#include "fusefs/keys/key_dir.h"

#include "fusefs/restart/relay.h"
#include "lib/base/log.h"
#include "lib/record/key_path.h"

#include <stdlib.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#define SLOT_CNT_MAX (1U << KEY_TAG_SLOT_BITS)
#define PAGE_LEN 4096ULL

/* The ID is also the checksum of an entry that a kill has interrupted. */
struct saved_dir {
	uint64_t id, topic;
	uint16_t path_len, is_entered;
	char path[108]; /* a longer path has a page of its own */
};

/* The relay's area starts with the seed. */
#define ENTRIES_POS (RELAY_KEYS_POS + PAGE_LEN)
#define PAGES_POS (ENTRIES_POS + SLOT_CNT_MAX * sizeof(struct saved_dir))

static_assert(PAGES_POS + SLOT_CNT_MAX * PAGE_LEN <= RELAY_IDS_POS, "the IDs follow the keys");

static uint32_t slot_of(uint32_t tag)
{
	return tag % SLOT_CNT_MAX;
}

static off_t entry_pos(uint32_t slot)
{
	return (off_t)(ENTRIES_POS + slot * sizeof(struct saved_dir));
}

static off_t page_pos(uint32_t slot)
{
	return (off_t)(PAGES_POS + slot * PAGE_LEN);
}

uint64_t key_dir_id(const struct key_dirs *all, uint64_t topic, struct word path)
{
	/* The kernel keeps these IDs across an upgrade, so their computation must not change. */
	const bool has_prefix =
		path.len > 1 && *path.text == '%' &&
		(path.text[path.len - 1] == '%' || memmem(path.text, path.len, "%/", 2));
	const uint64_t seed = hash_xxh3_seed(&topic, sizeof(topic), all->seed + has_prefix);

	return node_dir_id(NODE_KEY_DIR, hash_xxh3_seed(path.text, path.len, seed) >> 8);
}

/* After a failure, the next process reports the directory's open files as lost. */
static void save(const struct key_dirs *all, const struct key_dir *d)
{
	struct saved_dir s = { d->id, d->topic, (uint16_t)strlen(d->path), d->is_entered, "" };
	const bool is_long = s.path_len > sizeof(s.path);

	if (all->fd < 0)
		return;
	memcpy(s.path, d->path, is_long ? 0 : s.path_len);
	if ((is_long && pwrite(all->fd, d->path, s.path_len, page_pos(slot_of(d->tag))) < 0) ||
	    pwrite(all->fd, &s, sizeof(s), entry_pos(slot_of(d->tag))) < 0)
		LOG_AT(LOG_DEBUG, "mount", -errno, "cannot save a key's directory");
}

void key_dir_ref(struct key_dirs *all, struct key_dir *d)
{
	if (!d || d->refs++)
		return;
	list_remove(&d->idle);
	all->idle_cnt[d->is_entered]--;
}

void key_dir_unref(struct key_dirs *all, struct key_dir *d)
{
	if (!d || --d->refs)
		return;
	list_put(&all->idle[d->is_entered], &d->idle);
	all->idle_cnt[d->is_entered]++;
}

void key_dir_enter(struct key_dirs *all, struct key_dir *d)
{
	if (!d || d->is_entered)
		return;
	key_dir_ref(all, d);
	d->is_entered = true;
	key_dir_unref(all, d);
	save(all, d);
}

struct key_dir *key_dir_find(struct key_dirs *all, uint64_t id)
{
	TABLE_FOREACH(pos, &all->by_id, (uint32_t)id) {
		struct key_dir *d = CONTAINER_OF(pos, struct key_dir, link);

		if (d->id != id)
			continue;
		/* This makes it the newest of its list. */
		key_dir_ref(all, d);
		key_dir_unref(all, d);
		return d;
	}
	return NULL;
}

struct key_dir *key_dir_by_tag(const struct key_dirs *all, uint32_t tag, uint64_t topic)
{
	struct key_dir *d = slot_of(tag) < all->slot_cnt ? all->slots[slot_of(tag)] : NULL;

	return d && d->tag == tag && d->topic == topic ? d : NULL;
}

static int add_slot(struct key_dirs *all, uint32_t *ret)
{
	if (all->slot_cnt == all->slot_cap) {
		const uint32_t cap = MAX(2 * all->slot_cap, 64U);
		struct key_dir **slots =
			cap <= SLOT_CNT_MAX ? realloc(all->slots, cap * sizeof(struct key_dir *))
					    : NULL;

		if (!slots)
			return -ENOMEM;
		all->slots = slots;
		all->slot_cap = cap;
	}
	*ret = all->slot_cnt++;
	all->slots[*ret] = NULL;
	return 0;
}

static int take_slot(struct key_dirs *all, uint32_t *ret)
{
	const bool is_entered = all->idle_cnt[true] > KEY_DIR_IDLE_MAX;
	struct key_dir *oldest;

	if (!is_entered && all->idle_cnt[false] < KEY_DIR_IDLE_MAX)
		return add_slot(all, ret);
	oldest = LIST_ENTRY(all->idle[is_entered].next, struct key_dir, idle);
	key_dir_ref(all, oldest);
	hash_table_remove(&all->by_id, &oldest->link);
	*ret = slot_of(oldest->tag);
	free(oldest);
	return 0;
}

static int dir_new(uint64_t id, uint64_t topic, const char *path, struct key_dir **ret)
{
	const size_t path_size = strlen(path) + 1;
	struct key_path p;
	struct key_dir *d;
	char *bytes;
	const int r = key_path_parse(path, &p);

	if (r)
		return r;
	d = malloc(sizeof(*d) + path_size + p.len + p.prefix_len);
	if (!d)
		return -ENOMEM;
	*d = (struct key_dir){ .id = id,
			       .topic = topic,
			       .refs = 1,
			       .is_partial = p.is_partial,
			       .is_prefix = p.is_prefix };
	bytes = mempcpy(d->path, path, path_size);
	d->key = (struct record_key){ memcpy(bytes, p.key, p.len), p.len };
	d->prefix =
		(struct record_key){ memcpy(bytes + p.len, p.prefix, p.prefix_len), p.prefix_len };
	*ret = d;
	return 0;
}

static void insert(struct key_dirs *all, struct key_dir *d, uint32_t slot)
{
	d->tag = (uint32_t)(d->id | 1) << KEY_TAG_SLOT_BITS | slot;
	all->slots[slot] = d;
	hash_table_add(&all->by_id, &d->link, (uint32_t)d->id);
	key_dir_unref(all, d);
}

int key_dir_get(struct key_dirs *all, uint64_t topic, const char *path, struct key_dir **ret)
{
	const uint64_t id = key_dir_id(all, topic, word_of(path));
	uint32_t slot;
	int r;

	*ret = key_dir_find(all, id);
	if (*ret)
		return (*ret)->topic == topic && !strcmp((*ret)->path, path) ? 0 : -EOVERFLOW;
	r = dir_new(id, topic, path, ret);
	if (r)
		return r;
	if (take_slot(all, &slot)) {
		free(*ret);
		return -ENOMEM;
	}
	insert(all, *ret, slot);
	save(all, *ret);
	return 0;
}

void key_dirs_init(struct key_dirs *all)
{
	*all = (struct key_dirs){ .fd = -1 };
	list_init(&all->idle[false]);
	list_init(&all->idle[true]);
	if (getrandom(&all->seed, sizeof(all->seed), 0) != sizeof(all->seed))
		all->seed = (uintptr_t)all;
}

static int load(struct key_dirs *all, const struct saved_dir *s)
{
	const size_t len = MIN((size_t)s->path_len, (size_t)KEY_PATH_MAX);
	char path[KEY_PATH_MAX + 1] = "";
	struct key_dir *d;
	uint32_t slot;

	if (add_slot(all, &slot))
		return -ENOMEM;
	if (len <= sizeof(s->path))
		memcpy(path, s->path, len);
	else if (pread(all->fd, path, len, page_pos(slot)) < 0)
		return 0;
	if (s->id != key_dir_id(all, s->topic, word_of(path)))
		return 0;
	if (dir_new(s->id, s->topic, path, &d))
		return -ENOMEM;
	d->is_entered = s->is_entered;
	insert(all, d, slot);
	return 0;
}

int key_dirs_load(struct key_dirs *all, int fd)
{
	struct rlimit limit;
	struct saved_dir s;
	uint64_t seed = 0;
	int r = 0;

	/* Extending the file beyond the limit would raise SIGXFSZ. */
	if (getrlimit(RLIMIT_FSIZE, &limit) || limit.rlim_cur < (rlim_t)page_pos(SLOT_CNT_MAX))
		return 0;
	if (pread(fd, &seed, sizeof(seed), RELAY_KEYS_POS) == sizeof(seed) && seed)
		all->seed = seed;
	else if (pwrite(fd, &all->seed, sizeof(seed), RELAY_KEYS_POS) != sizeof(seed))
		return -ENOMEM;
	all->fd = fd;
	while (!r && all->slot_cnt < SLOT_CNT_MAX &&
	       pread(fd, &s, sizeof(s), entry_pos(all->slot_cnt)) == sizeof(s) && s.id)
		r = load(all, &s);
	return r;
}

void key_dirs_fini(struct key_dirs *all)
{
	for (uint32_t i = 0; i < all->slot_cnt; i++)
		free(all->slots[i]);
	free(all->slots);
	hash_table_fini(&all->by_id);
	key_dirs_init(all);
}

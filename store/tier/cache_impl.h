/* State shared by cache.c (lookups and eviction), cache_load.c and cache_spill.c. */
#ifndef TOPICFS_TIER_CACHE_IMPL_H
#define TOPICFS_TIER_CACHE_IMPL_H

#include "lib/record/batch.h"
#include "store/tier/cache.h"

#define TIER_SLOT_CNT 8192U

/* An element of the hash table. Its key is a 128-bit hash of what identifies it. */
struct tier_node {
	struct tier_node *next;
	uint64_t key[2];
	struct list link;
	int64_t used_ms;
};

enum item_kind { ITEM_MANIFEST, ITEM_BLOCK, ITEM_CHUNK };

/* Each state has a list in the cache, except where noted. */
enum item_state {
	ITEM_OFFERED, /* TIER_IF_WAITED, with no waiter yet */
	ITEM_AHEAD,   /* queued for read-ahead */
	ITEM_QUEUED,
	ITEM_FETCHING,	 /* waits for its own GET, or for that of its chunk */
	ITEM_CONFIRMING, /* the object is missing */
	ITEM_FETCHED,	 /* waits for a helper thread */
	ITEM_DECODING,
	ITEM_READY, /* least recently used first */
	ITEM_SPENT, /* ready, and probably not needed again */
	ITEM_FAILED,
	ITEM_STATE_CNT,
};

/* The requests of an item that is being loaded. */
struct tier_load {
	struct bucket_req get;
	struct disk_req call;
	bool is_submitted; /* the GET is in flight */
	struct tier_cache *cache;
	struct tier_item *item;
	struct tier_item *chunk; /* referenced; the source of a block, or NULL */
	uint64_t confirmation;
	/* The helper thread uses only these, and the item's seed and place. */
	const uint8_t *in;
	size_t in_len;
	struct tier_decoded out;
	int err;
};

struct tier_item {
	struct tier_node node;
	enum item_kind kind;
	enum item_state state;
	bool is_wanted; /* a reader has asked for it, and has not used it yet */
	bool is_shrunk;
	bool is_erased;	 /* it must not be written to the spill file */
	unsigned refs;	 /* blocks that are decoded from this chunk */
	uint32_t cursor; /* the batch that was read last; UINT32_MAX: none */
	size_t cost;
	int64_t since_ms; /* when it entered its state */
	uint64_t seed, chunk_key[2];
	struct tier_place place; /* of a chunk, block.frame has the position and the length */
	struct list waiters;
	struct tier_load *load; /* owned */
	int err;
	char *fault; /* owned */
	bool is_reported;
	struct tier_manifest manifest;
	struct tier_decoded decoded;
	struct buf chunk;
	char key[];
};

/* Each slot is in one of the lists, least recently used first. */
struct tier_spill {
	int fd; /* -1: there is no file */
	unsigned slot_cnt, passed_cnt;
	struct list used, passed, empty;
	int64_t used_ms;
	struct disk_req warm; /* loads a slot into the page cache */
	bool is_warming;
	bool must_close;     /* as soon as `warm` has ended */
	struct list waiters; /* for `warm` */
};

struct tier_cache {
	struct tier_cache_options o;
	struct tier_node *slots[TIER_SLOT_CNT];
	struct list items[ITEM_STATE_CNT];
	struct list memos; /* least recently used first */
	struct list woken;
	struct tier_spill spill;
	size_t bytes, loading_bytes, manifest_bytes;
	size_t sliced_bytes; /* read from the spill file since the last step */
	unsigned memo_cnt, get_cnt, decode_cnt, shrunk_cnt;
	int64_t now_ms;
	bool is_due, has_ended, has_given_up;
	bool has_news; /* a load has ended since all waiters were last woken */
	struct tier_item *missing;
	bool misses_spill; /* the last miss was one of the page cache */
	const char *fault;
	struct tier_item *failed; /* the item of that message; valid until the next step */
	uint64_t serial, work;
	/* The sequential readers that were seen in this second and in the previous one. */
	unsigned reader_cnt[2];
	/* The batch that was decoded last, and the location of its metadata. */
	const uint8_t *batch_at;
	struct batch batch;
	struct record *recs;
	uint32_t *value_pos;
	uint32_t batch_cap;
};

/* Returns NULL if the key is unknown. */
static inline struct tier_node *tier_node_find(const struct tier_cache *c, const uint64_t key[2])
{
	struct tier_node *n = c->slots[key[0] % TIER_SLOT_CNT];

	while (n && (n->key[0] != key[0] || n->key[1] != key[1]))
		n = n->next;
	return n;
}

static inline void tier_node_put(struct tier_cache *c, struct tier_node *n, const uint64_t key[2])
{
	struct tier_node **slot = &c->slots[key[0] % TIER_SLOT_CNT];

	memcpy(n->key, key, sizeof(n->key));
	list_init(&n->link);
	n->next = *slot;
	*slot = n;
}

/* Harmless if repeated. */
static inline void tier_node_unhash(struct tier_cache *c, const struct tier_node *n)
{
	struct tier_node **at = &c->slots[n->key[0] % TIER_SLOT_CNT];

	while (*at && *at != n)
		at = &(*at)->next;
	if (*at)
		*at = n->next;
}

static inline bool tier_ends_after(const struct tier_batch *b, struct tier_point point)
{
	return point.kind == TIER_POS ? b->pos + b->len > (uint64_t)point.at : b->end > point.at;
}

static inline struct tier_item *tier_item_of(struct list *link)
{
	return LIST_ENTRY(link, struct tier_item, node.link);
}

/* cache_load.c */
void tier_item_move(struct tier_cache *c, struct tier_item *it, enum item_state state);
void tier_item_set_cost(struct tier_cache *c, struct tier_item *it, size_t cost);
/* The chunk that has or will have the block's bytes, or NULL. */
struct tier_item *tier_item_source(const struct tier_cache *c, const struct tier_item *it);
/* The memory that loading the item needs. */
size_t tier_item_estimate(const struct tier_cache *c, const struct tier_item *it);
void tier_item_start(struct tier_cache *c, struct tier_item *it);
/* Cancels the GET of an item, and frees its requests. It must not be decoding. */
void tier_item_stop(struct tier_cache *c, struct tier_item *it);
/* Advances the loads that have waited for a chunk, a helper thread or a confirmation. */
void tier_loads_step(struct tier_cache *c);

/* cache_spill.c */
struct tier_slot;
void tier_spill_init(struct tier_spill *f);
/* Forgets all blocks, and frees the file. */
void tier_spill_close(struct tier_cache *c);
void tier_spill_tick(struct tier_cache *c);
/* The slot of the block with this key, or NULL. */
struct tier_slot *tier_spill_find(const struct tier_cache *c, const uint64_t key[2]);
/* Writes a ready block to the file if necessary. Returns whether the file has it. */
bool tier_spill_put(struct tier_cache *c, const struct tier_item *it);
/* Reads the batches at the point. On -EAGAIN wait in spill.waiters. After any other error the file
 * no longer has the block. */
MUST_CHECK int tier_spill_get(struct tier_cache *c, struct tier_slot *s, struct tier_point point,
			      struct tier_decoded *ret);
/* The block's reader has moved on, so the slot is reused first. */
void tier_spill_pass(struct tier_cache *c, struct tier_slot *s);
bool tier_spill_on_disk(struct tier_cache *c, const struct disk_req *req);

#endif

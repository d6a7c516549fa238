/* The lookups of the cache, and its memory bound; see cache.h. */
#include "store/tier/cache_impl.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdlib.h>

/* GETs in flight. Read-ahead may use half of them. */
#define GETS_MAX 32U
/* How long an item is kept for a reader that has asked for it and does not return. */
#define WANTED_MS 1000
/* How long a failure is reported without another attempt. One system call can cause several
 * requests, and should not wait for each of them. */
#define FAILED_MS 1000
/* A block that was used this recently is being read. */
#define READING_MS 5000
/* A block of this size is one batch and cannot shrink. It stays while its reader keeps going. */
#define LARGE_BYTES (2 * MIB)
#define LARGE_MS 50
/* Unused items and memos are freed after this long. */
#define FORGET_MS 60000
#define BUSY_TICK_MS 20

struct memo {
	struct tier_node node;
	struct tier_memo memo;
};

static void item_free(struct tier_cache *c, struct tier_item *it)
{
	PRE(!it->refs);
	tier_item_stop(c, it);
	tier_item_set_cost(c, it, 0);
	tier_node_unhash(c, &it->node);
	list_remove(&it->node.link);
	list_put_all(&c->woken, &it->waiters);
	c->shrunk_cnt -= it->is_shrunk;
	c->batch_at = NULL;
	tier_manifest_fini(&it->manifest);
	tier_decoded_fini(&it->decoded);
	buf_fini(&it->chunk);
	free(it->fault);
	free(it);
}

static void forget_oldest_memo(struct tier_cache *c)
{
	struct memo *m = LIST_ENTRY(c->memos.next, struct memo, node.link);

	tier_node_unhash(c, &m->node);
	list_remove(&m->node.link);
	c->memo_cnt--;
	free(m);
}

static void free_batch(struct tier_cache *c)
{
	free(c->recs);
	free(c->value_pos);
	c->recs = NULL;
	c->value_pos = NULL;
	c->batch_at = NULL;
	c->batch_cap = 0;
}

struct tier_cache *tier_cache_new(const struct tier_cache_options *o)
{
	struct tier_cache *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->o = *o;
	for (unsigned i = 0; i < ITEM_STATE_CNT; i++)
		list_init(&c->items[i]);
	list_init(&c->memos);
	list_init(&c->woken);
	tier_spill_init(&c->spill);
	return c;
}

void tier_cache_free(struct tier_cache *c, struct list *woken)
{
	if (!c)
		return;
	for (unsigned i = 0; i < ITEM_STATE_CNT; i++)
		LIST_FOREACH(pos, &c->items[i])
			tier_item_stop(c, tier_item_of(pos));
	for (unsigned i = 0; i < ITEM_STATE_CNT; i++)
		LIST_FOREACH_SAFE(pos, tmp, &c->items[i])
			item_free(c, tier_item_of(pos));
	while (c->memo_cnt)
		forget_oldest_memo(c);
	tier_spill_close(c);
	list_put_all(woken, &c->woken);
	free_batch(c);
	free(c);
}

/* ---- Eviction ---- */

static bool is_protected(const struct tier_cache *c, const struct tier_item *it)
{
	bool is_large = it->cost > LARGE_BYTES && it->cursor != UINT32_MAX &&
			c->now_ms - it->node.used_ms < LARGE_MS;

	return it->refs || (it->state == ITEM_READY && (it->is_wanted || is_large) &&
			    c->now_ms - it->since_ms < WANTED_MS);
}

static size_t batch_bytes(const struct tier_decoded *d, uint32_t idx)
{
	struct batch_head h = { 0 };
	int r = format_get_batch(d->export.data + d->batches[idx].metadata_at, FORMAT_BATCH_LEN, 0,
				 &h);

	ASSERT(!r);
	return (size_t)h.total_len + h.data_len;
}

/* Keeps only the batches that the block's reader needs next. Returns false if that is useless. */
static bool shrink(struct tier_cache *c, struct tier_item *it)
{
	const struct tier_decoded *d = &it->decoded;
	size_t share = c->o.max_bytes / 3 / (c->shrunk_cnt + 16), len = 0, cost;
	struct tier_decoded rest = { 0 };

	if (it->cursor >= d->batch_cnt || c->now_ms - it->node.used_ms >= READING_MS)
		return false;
	do
		len += batch_bytes(d, it->cursor + rest.batch_cnt++);
	while (len < share && it->cursor + rest.batch_cnt < d->batch_cnt);
	cost = sizeof(*it) + len + rest.batch_cnt * sizeof(*rest.batches);
	if (cost > it->cost / 4 * 3)
		return false;
	rest.export = (struct buf){ .data = malloc(len), .cap = len };
	rest.batches = malloc(rest.batch_cnt * sizeof(*rest.batches));
	if (!rest.export.data || !rest.batches) {
		tier_decoded_fini(&rest);
		return false;
	}
	for (uint32_t i = 0; i < rest.batch_cnt; i++) {
		const struct tier_batch *from = &d->batches[it->cursor + i];
		struct tier_batch *to = &rest.batches[i];

		*to = *from;
		to->metadata_at = (uint32_t)rest.export.len;
		buf_put(&rest.export, d->export.data + from->metadata_at,
			batch_bytes(d, it->cursor + i) - from->len);
		to->values_at = (uint32_t)rest.export.len;
		buf_put(&rest.export, d->export.data + from->values_at, from->len);
	}
	tier_decoded_fini(&it->decoded);
	it->decoded = rest;
	it->cursor = 0;
	c->shrunk_cnt += !it->is_shrunk;
	it->is_shrunk = true;
	c->batch_at = NULL;
	tier_item_set_cost(c, it, cost);
	return true;
}

/* Evicts items in one state until `need` more bytes fit. */
static void evict(struct tier_cache *c, enum item_state state, size_t need, bool spares_shrunk)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->items[state]) {
		struct tier_item *it = tier_item_of(pos);

		if (c->bytes + need <= c->o.max_bytes)
			return;
		if (state == ITEM_READY && it->kind == ITEM_BLOCK && tier_spill_put(c, it)) {
			item_free(c, it);
			continue;
		}
		if (is_protected(c, it) || (state == ITEM_READY && shrink(c, it)))
			continue;
		/* Blocks would otherwise push out the small manifests that lead to them. */
		if (spares_shrunk && it->kind == ITEM_MANIFEST &&
		    c->manifest_bytes <= c->o.max_bytes / 3)
			continue;
		if (!spares_shrunk || it->cursor == UINT32_MAX ||
		    (!it->is_shrunk && it->cost > c->o.max_bytes / 64) ||
		    c->now_ms - it->node.used_ms >= READING_MS)
			item_free(c, it);
	}
}

static bool has_protected(struct tier_cache *c)
{
	LIST_FOREACH(pos, &c->items[ITEM_READY])
		if (is_protected(c, tier_item_of(pos)))
			return true;
	return false;
}

static bool make_room(struct tier_cache *c, const struct tier_item *it)
{
	size_t need = tier_item_estimate(c, it);
	struct tier_item *source = tier_item_source(c, it);
	bool is_ahead = it->state == ITEM_AHEAD;

	/* The loads in flight must leave room for the blocks that are being read. */
	if ((!source && c->get_cnt >= (is_ahead ? GETS_MAX / 2 : GETS_MAX)) ||
	    (c->loading_bytes && c->loading_bytes + need > c->o.max_bytes / 4 * 3))
		return false;
	if (source)
		source->refs++;
	evict(c, ITEM_SPENT, need, false);
	evict(c, ITEM_READY, need, true);
	if (!is_ahead && !c->loading_bytes && !has_protected(c))
		evict(c, ITEM_READY, need, false);
	if (source)
		source->refs--;
	return c->bytes + need <= c->o.max_bytes ||
	       (!is_ahead && !c->loading_bytes && !has_protected(c));
}

static void forget(struct tier_cache *c, enum item_state state, int64_t age_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->items[state]) {
		struct tier_item *it = tier_item_of(pos);

		if (!it->refs && (c->now_ms - it->node.used_ms >= age_ms ||
				  (state == ITEM_FAILED && !it->is_wanted)))
			item_free(c, it);
		else if (!it->refs && state != ITEM_FAILED)
			break;
	}
}

static void start_loads(struct tier_cache *c)
{
	struct list *queue = &c->items[ITEM_QUEUED];

	while (!list_is_empty(queue) && make_room(c, tier_item_of(queue->next)))
		tier_item_start(c, tier_item_of(queue->next));
	LIST_FOREACH_SAFE(pos, tmp, &c->items[ITEM_AHEAD]) {
		struct tier_item *it = tier_item_of(pos);

		if (list_is_empty(queue) && (it->kind != ITEM_BLOCK || tier_item_source(c, it)) &&
		    make_room(c, it))
			tier_item_start(c, it);
		else
			item_free(c, it);
	}
	if (c->loading_bytes || !c->has_news)
		return;
	/* A request that waits for many items must use the first ones to make room for the rest. */
	c->has_news = false;
	LIST_FOREACH(pos, queue)
		list_put_all(&c->woken, &tier_item_of(pos)->waiters);
}

bool tier_cache_step(struct tier_cache *c, struct list *woken)
{
	bool has_ended;

	c->missing = NULL;
	c->misses_spill = false;
	if (!c->is_due)
		return false;
	if (c->sliced_bytes) {
		evict(c, ITEM_SPENT, 0, false);
		evict(c, ITEM_READY, 0, true);
		c->sliced_bytes = 0;
	}
	forget(c, ITEM_OFFERED, 0);
	forget(c, ITEM_READY, FORGET_MS);
	forget(c, ITEM_SPENT, FORGET_MS);
	start_loads(c);
	c->is_due = false;
	tier_loads_step(c);
	c->failed = NULL;
	forget(c, ITEM_FAILED, FAILED_MS);
	if (!c->bytes)
		free_batch(c);
	list_put_all(woken, &c->woken);
	has_ended = c->has_ended;
	c->has_ended = false;
	return has_ended;
}

bool tier_cache_has_more(const struct tier_cache *c)
{
	return c->is_due;
}

int64_t tier_cache_tick(struct tier_cache *c, int64_t mono_ms)
{
	int64_t seconds = mono_ms / 1000 - c->now_ms / 1000;
	bool is_busy = c->loading_bytes || !list_is_empty(&c->items[ITEM_QUEUED]) ||
		       !list_is_empty(&c->items[ITEM_FAILED]);

	if (is_busy ? mono_ms / BUSY_TICK_MS != c->now_ms / BUSY_TICK_MS : seconds && c->bytes)
		c->is_due = true;
	c->now_ms = mono_ms;
	if (seconds) {
		c->reader_cnt[1] = seconds == 1 ? c->reader_cnt[0] : 0;
		c->reader_cnt[0] = 0;
	}
	while (c->memo_cnt &&
	       mono_ms - LIST_ENTRY(c->memos.next, struct tier_node, link)->used_ms >= FORGET_MS)
		forget_oldest_memo(c);
	tier_spill_tick(c);
	if (is_busy || c->is_due)
		return mono_ms + BUSY_TICK_MS;
	return c->bytes || c->memo_cnt || c->spill.fd >= 0 ? mono_ms + 1000 : INT64_MAX;
}

void tier_cache_give_up(struct tier_cache *c)
{
	/* A shutdown calls this in every round, and ends only after a round without work. */
	c->is_due |= !c->has_given_up;
	c->has_given_up = true;
}

size_t tier_cache_bytes(const struct tier_cache *c)
{
	return c->bytes;
}

/* ---- Lookups ---- */

/* The checksum in a reference depends on the partition and on all bytes of the object. */
static void key_of(const struct tier_owner *o, const struct tier_place *at, enum item_kind kind,
		   uint64_t ret[2])
{
	uint32_t pos = kind == ITEM_MANIFEST ? 0 : at->block.frame.pos;
	const uint64_t what[] = { kind,
				  kind == ITEM_CHUNK ? pos / TIER_CHUNK_BYTES : pos,
				  at->ref.hash,
				  at->ref.name.stamp.random,
				  (uint64_t)at->ref.name.start,
				  le64_load(at->ref.name.stamp.incarnation),
				  le64_load(o->topic_id),
				  le64_load(o->topic_id + 8) };

	hash_xxh3_128(what, sizeof(what), o->partition, ret);
}

static struct tier_item *item_find(struct tier_cache *c, const struct tier_owner *o,
				   const struct tier_place *at, enum item_kind kind)
{
	struct tier_node *n;
	uint64_t key[2];

	key_of(o, at, kind, key);
	n = tier_node_find(c, key);
	return n ? CONTAINER_OF(n, struct tier_item, node) : NULL;
}

static struct tier_item *item_new(struct tier_cache *c, const struct tier_owner *o,
				  const struct tier_place *at, enum item_kind kind)
{
	char name[BUCKET_KEY_MAX + 1];
	struct tier_item *it;
	uint64_t key[2];

	tier_key_format(o, &at->ref.name, name);
	it = calloc(1, sizeof(*it) + strlen(name) + 1);
	if (!it)
		return NULL;
	memcpy(it->key, name, strlen(name) + 1);
	it->kind = kind;
	it->place = *at;
	it->seed = tier_seed(o);
	it->cursor = UINT32_MAX;
	list_init(&it->waiters);
	key_of(o, at, ITEM_CHUNK, it->chunk_key);
	key_of(o, at, kind, key);
	tier_node_put(c, &it->node, key);
	tier_item_move(c, it, ITEM_OFFERED);
	c->is_due = true;
	return it;
}

/* Returns 0 if the item is ready. Otherwise it makes sure that the item is loaded. */
static int use(struct tier_cache *c, struct tier_item *it, enum tier_need need)
{
	if (!it)
		return -ENOMEM;
	if (it->state == ITEM_FAILED) {
		c->fault = it->fault;
		c->failed = it;
		return it->err;
	}
	if (it->state >= ITEM_READY) {
		if (it->is_wanted && need != TIER_AHEAD) {
			it->is_wanted = false;
			c->is_due |= !list_is_empty(&c->items[ITEM_QUEUED]);
		}
		tier_item_move(c, it, ITEM_READY);
		return 0;
	}
	if (need == TIER_AHEAD) {
		if (it->state == ITEM_OFFERED)
			tier_item_move(c, it, ITEM_AHEAD);
		return -EAGAIN;
	}
	c->missing = it;
	c->misses_spill = false;
	if (need == TIER_NOW)
		tier_cache_waiters(c);
	return -EAGAIN;
}

struct list *tier_cache_waiters(struct tier_cache *c)
{
	struct tier_item *it = c->missing;
	struct tier_node *chunk;

	if (c->misses_spill)
		return &c->spill.waiters;
	if (!it || it->state >= ITEM_READY)
		return NULL;
	it->is_wanted = true;
	if (it->state >= ITEM_QUEUED)
		return &it->waiters;
	/* The reader has caught up with read-ahead that has not started yet. */
	chunk = it->kind == ITEM_BLOCK ? tier_node_find(c, it->chunk_key) : NULL;
	if (chunk && tier_item_of(&chunk->link)->state == ITEM_AHEAD)
		tier_item_move(c, tier_item_of(&chunk->link), ITEM_QUEUED);
	tier_item_move(c, it, ITEM_QUEUED);
	return &it->waiters;
}

const char *tier_cache_fault(const struct tier_cache *c)
{
	return c->fault ? c->fault : "";
}

int tier_cache_manifest(struct tier_cache *c, const struct tier_owner *o,
			const struct tier_place *at, enum tier_need need,
			const struct tier_manifest **ret)
{
	struct tier_item *it = item_find(c, o, at, ITEM_MANIFEST);
	int r;

	if (!it)
		it = item_new(c, o, at, ITEM_MANIFEST);
	r = use(c, it, need);
	if (!r)
		*ret = &it->manifest;
	return r;
}

static uint32_t find_batch(const struct tier_decoded *d, struct tier_point point)
{
	return ARRAY_SEARCH(i, 0, d->batch_cnt, !tier_ends_after(&d->batches[i], point));
}

static bool still_has(const struct tier_decoded *d, struct tier_point point)
{
	return point.kind != TIER_WHOLE && tier_ends_after(&d->batches[d->batch_cnt - 1], point) &&
	       point.at >= (point.kind == TIER_POS ? (int64_t)d->batches->pos : d->batches->start);
}

static struct tier_slot *slot_find(const struct tier_cache *c, const struct tier_owner *o,
				   const struct tier_place *at)
{
	uint64_t key[2];

	key_of(o, at, ITEM_BLOCK, key);
	return tier_spill_find(c, key);
}

/* The blocks in the spill file that readers are probably taking turns with. */
static unsigned spilled_cnt(const struct tier_cache *c)
{
	const struct tier_spill *f = &c->spill;

	return c->now_ms - f->used_ms < READING_MS ? f->slot_cnt - f->passed_cnt : 0;
}

/* Makes a ready item from a part of a spilled block. *ret stays NULL if it must be downloaded. */
static int slice(struct tier_cache *c, const struct tier_owner *o, const struct tier_place *at,
		 struct tier_point point, struct tier_item **ret)
{
	struct tier_slot *s = slot_find(c, o, at);
	struct tier_decoded d;
	struct tier_item *it;
	int r;

	if (!s)
		return 0;
	c->missing = NULL;
	c->misses_spill = false;
	if (c->sliced_bytes >= TIER_SLICES_BYTES) {
		c->has_ended = true;
		return -EAGAIN;
	}
	point.len = MAX(point.len, c->o.max_bytes / 3 / (spilled_cnt(c) + 16));
	r = tier_spill_get(c, s, point, &d);
	c->misses_spill = r == -EAGAIN;
	if (r)
		return r == -EAGAIN ? r : 0;
	it = *ret = item_new(c, o, at, ITEM_BLOCK);
	if (!it) {
		tier_decoded_fini(&d);
		return -ENOMEM;
	}
	it->decoded = d;
	it->is_shrunk = point.kind != TIER_WHOLE;
	c->shrunk_cnt += it->is_shrunk;
	tier_item_move(c, it, ITEM_READY);
	tier_item_set_cost(c, it, sizeof(*it) + d.export.cap + d.batch_cnt * sizeof(*d.batches));
	c->sliced_bytes += it->cost;
	return 0;
}

int tier_cache_block(struct tier_cache *c, const struct tier_owner *o, const struct tier_place *at,
		     enum tier_need need, struct tier_point point, const struct tier_decoded **ret,
		     uint32_t *ret_idx)
{
	struct tier_item *it = item_find(c, o, at, ITEM_BLOCK);
	int r;

	if (it && it->is_shrunk && need != TIER_AHEAD && !still_has(&it->decoded, point)) {
		/* Its bytes may still be borrowed. */
		tier_node_unhash(c, &it->node);
		/* A reader that uses up its slices quickly gets longer ones. */
		if (it->since_ms == c->now_ms && c->sliced_bytes)
			point.len = MAX(point.len, 2 * it->decoded.export.len);
		tier_item_move(c, it, ITEM_SPENT);
		it = NULL;
	}
	if (!it && need == TIER_AHEAD && slot_find(c, o, at))
		return 0;
	r = it ? 0 : slice(c, o, at, point, &it);
	if (r)
		return r;
	if (!it)
		it = item_new(c, o, at, ITEM_BLOCK);
	r = use(c, it, need);
	if (r || need == TIER_AHEAD)
		return r;
	*ret = &it->decoded;
	*ret_idx = it->cursor = find_batch(&it->decoded, point);
	return 0;
}

void tier_cache_chunk(struct tier_cache *c, const struct tier_owner *o, const struct tier_place *at,
		      uint32_t len)
{
	struct tier_item *it = item_find(c, o, at, ITEM_CHUNK);

	if (!it) {
		it = item_new(c, o, at, ITEM_CHUNK);
		if (it)
			it->place.block.frame.len = len;
	}
	(void)use(c, it, TIER_AHEAD);
}

void tier_cache_pass(struct tier_cache *c, const struct tier_owner *o,
		     const struct tier_place *from, const struct tier_place *to)
{
	struct tier_item *block = item_find(c, o, from, ITEM_BLOCK);
	struct tier_item *chunk = item_find(c, o, from, ITEM_CHUNK);
	struct tier_slot *slot = slot_find(c, o, from);

	if (slot)
		tier_spill_pass(c, slot);
	if (block && block->state == ITEM_READY && !block->is_wanted)
		tier_item_move(c, block, ITEM_SPENT);
	if (chunk && chunk->state == ITEM_READY && chunk != item_find(c, o, to, ITEM_CHUNK))
		tier_item_move(c, chunk, ITEM_SPENT);
}

size_t tier_cache_share(struct tier_cache *c, int64_t *counted)
{
	int64_t second = c->now_ms / 1000 + 1;

	c->reader_cnt[0] += *counted != second;
	*counted = second;
	return TIER_AHEAD_BYTES / MAX(MAX(c->reader_cnt[0], c->reader_cnt[1]), spilled_cnt(c) + 1);
}

uint64_t tier_cache_serial(struct tier_cache *c)
{
	return ++c->serial;
}

struct tier_memo *tier_cache_memo(struct tier_cache *c, const void *key, size_t len)
{
	struct tier_node *n;
	uint64_t hash[2];

	hash_xxh3_128(key, len, 0, hash);
	n = tier_node_find(c, hash);
	if (!n) {
		struct memo *m = calloc(1, sizeof(*m));

		if (!m)
			return NULL;
		if (c->memo_cnt == TIER_MEMOS_MAX)
			forget_oldest_memo(c);
		n = &m->node;
		tier_node_put(c, n, hash);
		c->memo_cnt++;
	}
	n->used_ms = c->now_ms;
	list_move(&c->memos, &n->link);
	return &CONTAINER_OF(n, struct memo, node)->memo;
}

int tier_cache_batch(struct tier_cache *c, const struct tier_decoded *d, uint32_t idx,
		     const struct batch **ret)
{
	const uint8_t *metadata = d->export.data + d->batches[idx].metadata_at;
	struct copy_reader reader = { .descs = metadata,
				      .values = d->export.data + d->batches[idx].values_at };
	struct batch_head *h = &reader.head;
	int r;

	*ret = &c->batch;
	if (c->batch_at == metadata)
		return 0;
	c->batch_at = NULL;
	r = format_get_batch(metadata, FORMAT_BATCH_LEN, 0, h);
	if (r)
		return r;
	if (h->cnt > c->batch_cap) {
		free_batch(c);
		c->recs = malloc(h->cnt * sizeof(*c->recs));
		c->value_pos = malloc(((size_t)h->cnt + 1) * sizeof(*c->value_pos));
		if (!c->recs || !c->value_pos)
			return -ENOMEM;
		c->batch_cap = h->cnt;
	}
	reader.at = h->total_len;
	reader.values_at = h->data_len;
	r = copy_reader_records(&reader, NULL, c->recs, c->value_pos);
	if (r)
		return r;
	c->work += 4 + h->cnt + h->data_len / 64;
	c->batch = (struct batch){ .head = *h, .recs = c->recs, .value_pos = c->value_pos };
	c->batch_at = metadata;
	return 0;
}

uint64_t tier_cache_work(const struct tier_cache *c)
{
	return c->work;
}

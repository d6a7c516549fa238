#include "daemon/kafka/originals.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* The expected size of an entry, which determines the number of buckets. */
#define BUCKET_BYTES (4U * KIB)
/* Memory is released in units of a huge page. */
#define RELEASE_BYTES ((size_t)2 * MIB)

struct original {
	struct list link;
	struct original *next; /* in its bucket */
	struct original_key key;
	unsigned age;
	size_t len;
	char batch[];
};
static_assert(sizeof(struct original_key) == 32, "keys are compared as bytes, so have no padding");

/* Returns the link that points to the entry, or the NULL link at the end of its bucket. */
static struct original **find(const struct originals *c, const struct original_key *key)
{
	struct original **at =
		&c->buckets[hash_xxh3(key, sizeof(*key)) % (c->ring_len / BUCKET_BYTES)];

	while (*at && memcmp(&(*at)->key, key, sizeof(*key)) != 0)
		at = &(*at)->next;
	return at;
}

static struct original *oldest(const struct originals *c)
{
	return list_is_empty(&c->entries) ? NULL
					  : LIST_ENTRY(c->entries.next, struct original, link);
}

static size_t position(const struct originals *c, const struct original *e)
{
	return (size_t)((const uint8_t *)e - c->ring);
}

static void evict(struct originals *c, struct original *e)
{
	*find(c, &e->key) = e->next;
	list_remove(&e->link);
}

/* Evicts the entries that start between the head and `end`. */
static void clear_until(struct originals *c, size_t end)
{
	struct original *e;

	while ((e = oldest(c)) && position(c, e) >= c->head && position(c, e) < end)
		evict(c, e);
}

static struct original *allocate(struct originals *c, size_t size)
{
	if (c->head + size > c->ring_len) {
		clear_until(c, c->ring_len);
		c->head = 0;
	}
	clear_until(c, c->head + size);
	c->head += size;
	return (struct original *)(c->ring + c->head - size);
}

static void release(const struct originals *c, size_t begin, size_t end)
{
	begin = (begin + RELEASE_BYTES - 1) / RELEASE_BYTES * RELEASE_BYTES;
	end = end / RELEASE_BYTES * RELEASE_BYTES;
	if (begin < end)
		madvise(c->ring + begin, end - begin, MADV_DONTNEED);
}

static bool create_ring(struct originals *c)
{
	void *ring;

	c->ring_len = MAX(c->max_bytes / RELEASE_BYTES, (size_t)1) * RELEASE_BYTES;
	ring = mmap(NULL, c->ring_len, PROT_READ | PROT_WRITE,
		    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	c->ring = ring == MAP_FAILED ? NULL : ring;
	c->buckets = calloc(c->ring_len / BUCKET_BYTES, sizeof(struct original *));
	if (!c->ring || !c->buckets) {
		originals_clear(c);
		return false;
	}
	list_init(&c->entries);
	madvise(c->ring, c->ring_len, MADV_HUGEPAGE);
	return true;
}

void originals_clear(struct originals *c)
{
	if (c->ring)
		munmap(c->ring, c->ring_len);
	free(c->buckets);
	*c = (struct originals){ .max_bytes = c->max_bytes, .min_len = c->min_len };
}

void *originals_put(struct originals *c, const struct original_key *key, struct word batch)
{
	size_t size = (sizeof(struct original) + batch.len + alignof(struct original) - 1) /
		      alignof(struct original) * alignof(struct original);
	struct original *e;

	if (batch.len < c->min_len || (!c->ring && !create_ring(c)) || size > c->ring_len / 8 ||
	    *find(c, key))
		return NULL;
	e = allocate(c, size);
	*e = (struct original){ .key = *key, .age = c->age, .len = batch.len };
	memcpy(e->batch, batch.text, batch.len);
	*find(c, key) = e;
	list_put(&c->entries, &e->link);
	return e->batch;
}

struct word originals_get(const struct originals *c, const struct original_key *key)
{
	const struct original *e = c->ring ? *find(c, key) : NULL;

	return e ? (struct word){ e->batch, e->len } : (struct word){ 0 };
}

int64_t originals_tick(struct originals *c, int64_t mono_ms)
{
	struct original *e;

	if (!c->ring)
		return INT64_MAX;
	if (c->age && mono_ms < c->aged_ms + ORIGINALS_AGE_MS)
		return c->aged_ms + ORIGINALS_AGE_MS;
	while ((e = oldest(c)) && e->age != c->age)
		evict(c, e);
	if (!e) {
		originals_clear(c);
		return INT64_MAX;
	}
	if (position(c, e) >= c->head) {
		release(c, c->head, position(c, e));
	} else {
		release(c, 0, position(c, e));
		release(c, c->head, c->ring_len);
	}
	c->age++;
	c->aged_ms = mono_ms;
	return mono_ms + ORIGINALS_AGE_MS;
}

#include "gateway/kafka/relay/cache.h"

#include "base/limits.h"
#include "base/list.h"

#include <gnutls/crypto.h>
#include <pthread.h>
#include <stdalign.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

#define DIGEST_LEN 16U
/* The expected size of an entry, which determines the number of buckets. */
#define BUCKET_BYTES (8U * KIB)
/* Memory is released in units of a huge page. */
#define RELEASE_BYTES ((size_t)2 * MIB)

struct entry {
	struct list link;
	struct entry *next; /* in its bucket */
	uint8_t digest[DIGEST_LEN];
	unsigned age;
	size_t len;
	uint8_t packed[];
};

/* The entries form a ring in one mapping. Unlike malloc(), that causes almost no page faults. */
struct cache {
	uint8_t secret[DIGEST_LEN];
	uint8_t *ring;
	size_t ring_len, bucket_cnt;
	atomic_bool is_empty;
	pthread_mutex_t lock; /* guards the fields below */
	struct list entries;  /* oldest first */
	size_t head;	      /* the position after the newest entry */
	unsigned age;
	struct entry *buckets[];
};

struct cache_user {
	struct cache *cache;
	gnutls_hmac_hd_t umac;
};

/* Returns the link that points to the entry, or the NULL link at the end of its bucket. */
static struct entry **find(struct cache *c, const uint8_t digest[DIGEST_LEN])
{
	struct entry **at = &c->buckets[le64_load(digest) % c->bucket_cnt];

	while (*at && memcmp((*at)->digest, digest, DIGEST_LEN) != 0)
		at = &(*at)->next;
	return at;
}

static struct entry *oldest(const struct cache *c)
{
	return list_is_empty(&c->entries) ? NULL : LIST_ENTRY(c->entries.next, struct entry, link);
}

static size_t position(const struct cache *c, const struct entry *e)
{
	return (size_t)((const uint8_t *)e - c->ring);
}

static void evict(struct cache *c, struct entry *e)
{
	*find(c, e->digest) = e->next;
	list_remove(&e->link);
}

/* Evicts the entries that start between the head and `end`. */
static void clear_until(struct cache *c, size_t end)
{
	for (struct entry *e; (e = oldest(c)) && position(c, e) >= c->head && position(c, e) < end;)
		evict(c, e);
}

static struct entry *allocate(struct cache *c, size_t size)
{
	if (c->head + size > c->ring_len) {
		clear_until(c, c->ring_len);
		c->head = 0;
	}
	clear_until(c, c->head + size);
	c->head += size;
	return (struct entry *)(c->ring + c->head - size);
}

static void release(const struct cache *c, size_t begin, size_t end)
{
	begin = (begin + RELEASE_BYTES - 1) / RELEASE_BYTES * RELEASE_BYTES;
	end = end / RELEASE_BYTES * RELEASE_BYTES;
	if (begin < end)
		madvise(c->ring + begin, end - begin, MADV_DONTNEED);
}

struct cache *cache_new(size_t max_bytes)
{
	size_t ring_len = MAX(max_bytes / RELEASE_BYTES, (size_t)1) * RELEASE_BYTES;
	size_t bucket_cnt = ring_len / BUCKET_BYTES;
	struct cache *c = calloc(1, sizeof(*c) + bucket_cnt * sizeof(struct entry *));

	if (!c)
		return NULL;
	pthread_mutex_init(&c->lock, NULL);
	list_init(&c->entries);
	c->is_empty = true;
	c->ring_len = ring_len;
	c->bucket_cnt = bucket_cnt;
	c->ring = mmap(NULL, ring_len, PROT_READ | PROT_WRITE,
		       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (c->ring == MAP_FAILED || gnutls_rnd(GNUTLS_RND_KEY, c->secret, sizeof(c->secret))) {
		cache_free(c);
		return NULL;
	}
	madvise(c->ring, ring_len, MADV_HUGEPAGE);
	return c;
}

void cache_free(struct cache *c)
{
	if (!c)
		return;
	if (c->ring != MAP_FAILED)
		munmap(c->ring, c->ring_len);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

void cache_age(struct cache *c)
{
	struct entry *e;

	pthread_mutex_lock(&c->lock);
	while ((e = oldest(c)) && e->age != c->age)
		evict(c, e);
	c->age++;
	c->is_empty = !e;
	if (!e)
		c->head = 0;
	if (e && position(c, e) >= c->head) {
		release(c, c->head, position(c, e));
	} else {
		release(c, 0, e ? position(c, e) : 0);
		release(c, c->head, c->ring_len);
	}
	pthread_mutex_unlock(&c->lock);
}

struct cache_user *cache_user_new(struct cache *c)
{
	struct cache_user *u = malloc(sizeof(*u));

	if (!u || gnutls_hmac_init(&u->umac, GNUTLS_MAC_UMAC_128, c->secret, sizeof(c->secret))) {
		free(u);
		return NULL;
	}
	u->cache = c;
	return u;
}

void cache_user_free(struct cache_user *u)
{
	if (u)
		gnutls_hmac_deinit(u->umac, NULL);
	free(u);
}

/* No digest leaves the process, so the nonce need not be unique. */
static bool compute_digest(struct cache_user *u, uint8_t codec, struct word plain,
			   uint8_t ret[DIGEST_LEN])
{
	int r;

	gnutls_hmac_set_nonce(u->umac, &codec, sizeof(codec));
	r = gnutls_hmac(u->umac, plain.text, plain.len);
	gnutls_hmac_output(u->umac, ret);
	return !r;
}

void cache_put(struct cache_user *u, uint8_t codec, struct word plain, struct word packed)
{
	struct cache *c = u->cache;
	size_t size = (sizeof(struct entry) + packed.len + alignof(struct entry) - 1) /
		      alignof(struct entry) * alignof(struct entry);
	uint8_t digest[DIGEST_LEN];

	if (size > c->ring_len / 8 || !compute_digest(u, codec, plain, digest))
		return;
	pthread_mutex_lock(&c->lock);
	if (!*find(c, digest)) {
		struct entry *e = allocate(c, size);

		*e = (struct entry){ .age = c->age, .len = packed.len };
		memcpy(e->digest, digest, DIGEST_LEN);
		memcpy(e->packed, packed.text, packed.len);
		*find(c, digest) = e;
		list_put(&c->entries, &e->link);
		c->is_empty = false;
	}
	pthread_mutex_unlock(&c->lock);
}

bool cache_get(struct cache_user *u, uint8_t codec, struct word plain, struct buf *out)
{
	struct cache *c = u->cache;
	uint8_t digest[DIGEST_LEN];
	const struct entry *e;

	if (c->is_empty || !compute_digest(u, codec, plain, digest))
		return false;
	pthread_mutex_lock(&c->lock);
	e = *find(c, digest);
	if (e)
		buf_put(out, e->packed, e->len);
	pthread_mutex_unlock(&c->lock);
	return e && !buf_err(out);
}

#include "lib/quota/memory.h"

#include "lib/base/assert.h"
#include "lib/base/limits.h"

#include <inttypes.h>
#include <stdio.h>

/* More responses in flight than this make no consumer faster. */
#define FETCHES_MAX (512U * MIB)
/* A socket buffer that one write of a typical request or response fits into. */
#define SOCKET_BYTES_MAX (4U * MIB)

void memory_init(struct memory *m, uint64_t limit)
{
	*m = (struct memory){ .limit = limit };
	for (unsigned use = 0; use < MEMORY_POOL_CNT; use++) {
		list_init(&m->pools[use].waiting);
		list_init(&m->pools[use].on_peer);
	}
}

void memory_fini(struct memory *m)
{
	for (unsigned use = 0; use < MEMORY_USE_CNT; use++)
		tally_fini(&m->held[use]);
}

void memory_charge(struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes)
{
	tally_add(&m->held[use], uid, bytes);
}

void memory_release(struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes)
{
	tally_subtract(&m->held[use], uid, bytes);
	if (use < MEMORY_POOL_CNT)
		m->pools[use].has_changed = true;
}

bool memory_may_grow(const struct memory *m, uint32_t uid, uint64_t bytes)
{
	const struct tally *state = &m->held[MEMORY_STATE];
	uint64_t left;

	if (!m->limit || !bytes)
		return true;
	if (state->total > m->limit || bytes > m->limit - state->total)
		return false;
	left = m->limit - state->total - bytes;
	return left >= tally_reserve(m->limit) || left >= tally_get(state, uid) + bytes;
}

/* ---- Sizes ---- */

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t size_of(const struct memory_claim *c)
{
	return c ? c->held + c->reserved : 0;
}

uint64_t memory_spare_bytes(const struct memory *m)
{
	return m->limit ? minus(m->limit / 4 * 3, m->held[MEMORY_STATE].total) / 2 : UINT64_MAX;
}

uint64_t memory_pool_bytes(const struct memory *m)
{
	uint64_t limit = m->limit ? m->limit : (uint64_t)INT64_MAX;

	return MAX(minus(limit, m->held[MEMORY_STATE].total), limit / 8) / 2;
}

int memory_socket_bytes(const struct memory *m)
{
	return (int)(m->limit ? MIN(MAX(m->limit / 2048, MEMORY_SMALL_BYTES), SOCKET_BYTES_MAX)
			      : SOCKET_BYTES_MAX);
}

static uint64_t used_bytes(const struct memory *m, enum memory_use use)
{
	return m->held[use].total - size_of(m->pools[use].overdraft);
}

static uint64_t own_bytes(const struct memory *m, enum memory_use use, uint32_t uid)
{
	const struct memory_claim *overdraft = m->pools[use].overdraft;

	return tally_get(&m->held[use], uid) -
	       (overdraft && overdraft->uid == uid ? size_of(overdraft) : 0);
}

bool memory_fits(const struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes)
{
	uint64_t left = minus(memory_pool_bytes(m), used_bytes(m, use));

	return bytes <= left / 2 && own_bytes(m, use, uid) / 4 < left;
}

uint64_t memory_fetch_bytes(struct memory *m, uint32_t uid, uint64_t wanted)
{
	uint64_t pool = memory_pool_bytes(m), own = own_bytes(m, MEMORY_RESPONSES, uid);
	uint64_t share = minus(MIN(pool / 2, FETCHES_MAX), own) / 8;
	uint64_t least = MIN(MAX(pool / 1024, MEMORY_SMALL_BYTES), (uint64_t)MIB);

	share = MIN(share, minus(pool, used_bytes(m, MEMORY_RESPONSES)) / 16);
	if (!m->limit || wanted <= MAX(share, least))
		return wanted;
	m->events[MEMORY_REDUCED] += share < least;
	return MAX(share, least);
}

/* ---- Claims ---- */

static void resize(struct memory *m, struct memory_claim *c, uint64_t held, uint64_t reserved)
{
	struct memory_pool *p = &m->pools[c->use];
	uint64_t before = size_of(c), after = held + reserved;

	if (after > before)
		memory_charge(m, c->use, c->uid, after - before);
	else if (after < before)
		memory_release(m, c->use, c->uid, before - after);
	c->held = held;
	c->reserved = reserved;
	if (after)
		return;
	list_remove(&c->peer_link);
	if (p->overdraft == c)
		p->overdraft = NULL;
}

static void stop_waiting(struct memory_claim *c)
{
	list_remove(&c->wait_link);
	c->wanted = 0;
}

void memory_claim_init(struct memory_claim *c, enum memory_use use, uint32_t uid,
		       void (*on_change)(struct memory_claim *c))
{
	PRE(use < MEMORY_POOL_CNT);
	*c = (struct memory_claim){ .use = use, .uid = uid, .on_change = on_change };
	list_init(&c->wait_link);
	list_init(&c->peer_link);
}

void memory_claim_fini(struct memory *m, struct memory_claim *c)
{
	stop_waiting(c);
	resize(m, c, 0, 0);
}

void memory_hold(struct memory *m, struct memory_claim *c, uint64_t bytes, uint64_t moved,
		 bool is_on_peer)
{
	if (c->is_evicted)
		return;
	resize(m, c, bytes > MEMORY_SMALL_BYTES ? bytes : 0, c->reserved);
	c->moved += moved;
	if (!is_on_peer || c->moved >= MEMORY_SMALL_BYTES)
		list_remove(&c->peer_link);
	if (!list_is_empty(&c->peer_link))
		return;
	c->moved = 0;
	c->since_ms = 0;
	if (is_on_peer && size_of(c))
		list_put(&m->pools[c->use].on_peer, &c->peer_link);
}

/* A claim cannot use its overdraft twice. It waits until it has released everything, which puts it
 * behind the earlier waiters. */
static bool grant(struct memory *m, struct memory_claim *c, uint64_t bytes, bool is_first)
{
	struct memory_pool *p = &m->pools[c->use];

	if (p->overdraft == c)
		return false;
	if (!memory_fits(m, c->use, c->uid, bytes)) {
		if (p->overdraft || !is_first)
			return false;
		p->overdraft = c;
	}
	stop_waiting(c);
	resize(m, c, c->held, bytes);
	return true;
}

bool memory_reserve(struct memory *m, struct memory_claim *c, uint64_t bytes)
{
	struct memory_pool *p = &m->pools[c->use];

	PRE(bytes);
	if (c->reserved || c->wanted || c->is_evicted)
		return c->reserved;
	if (grant(m, c, bytes, list_is_empty(&p->waiting)))
		return true;
	c->wanted = bytes;
	list_put(&p->waiting, &c->wait_link);
	m->events[MEMORY_WAITED] += p->overdraft != c;
	return false;
}

void memory_unreserve(struct memory *m, struct memory_claim *c)
{
	stop_waiting(c);
	resize(m, c, c->held, 0);
}

/* ---- Waking and evicting ---- */

static void grant_waiting(struct memory *m, struct memory_pool *p)
{
	LIST_FOREACH_SAFE(pos, tmp, &p->waiting) {
		struct memory_claim *c = LIST_ENTRY(pos, struct memory_claim, wait_link);

		if (grant(m, c, c->wanted, true))
			c->on_change(c);
	}
	p->has_changed = false;
}

static void evict(struct memory *m, struct memory_claim *c)
{
	memory_claim_fini(m, c);
	c->is_evicted = true;
	m->events[MEMORY_EVICTED]++;
	c->on_change(c);
}

/* Among the claims that have made no progress since before_ms, the oldest one of the heaviest user.
 * That user must hold at least `least`. */
static struct memory_claim *find_victim(const struct memory *m, enum memory_use use,
					int64_t before_ms, uint64_t least)
{
	const struct memory_pool *p = &m->pools[use];
	struct memory_claim *best = NULL;

	LIST_FOREACH_ENTRY(struct memory_claim, c, &p->on_peer, peer_link) {
		if (c->since_ms > before_ms)
			break;
		if (c == p->overdraft || (best && c->uid == best->uid) ||
		    own_bytes(m, use, c->uid) < least)
			continue;
		best = c;
		least = own_bytes(m, use, c->uid) + 1;
	}
	return best;
}

/* The stalled claim whose eviction would help a waiter. A user never displaces a lighter one, and
 * a frame that needs most of the pool displaces only the overdraft. */
static struct memory_claim *find_obstacle(const struct memory *m, enum memory_use use,
					  int64_t before_ms)
{
	const struct memory_pool *p = &m->pools[use];
	struct memory_claim *victim, *overdraft = p->overdraft;
	uint64_t least = UINT64_MAX;

	if (list_is_empty(&p->waiting))
		return NULL;
	LIST_FOREACH_ENTRY(const struct memory_claim, c, &p->waiting, wait_link)
		if (c != overdraft && c->wanted <= memory_pool_bytes(m) / 4)
			least = MIN(least, own_bytes(m, use, c->uid));
	victim = find_victim(m, use, before_ms, least);
	if (victim || !overdraft || list_is_empty(&overdraft->peer_link) ||
	    overdraft->since_ms > before_ms)
		return victim;
	return p->waiting.next != p->waiting.prev || !overdraft->wanted ? overdraft : NULL;
}

/* Nothing can reserve a response of unknown size, so these evictions do not wait for a stall. One
 * large response alone causes none. */
static void trim(struct memory *m, enum memory_use use)
{
	const struct memory_pool *p = &m->pools[use];
	uint64_t max = memory_pool_bytes(m) / 4 * 5;

	while (used_bytes(m, use) > max) {
		uint64_t total = 0, largest = 0;

		// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a list has no null links.
		LIST_FOREACH_ENTRY(const struct memory_claim, c, &p->on_peer, peer_link) {
			total += c == p->overdraft ? 0 : size_of(c);
			largest = MAX(largest, c == p->overdraft ? 0 : size_of(c));
		}
		if (total - largest <= max)
			return;
		evict(m, find_victim(m, use, INT64_MAX, 0));
	}
}

static void check_stalls(struct memory *m, enum memory_use use, int64_t mono_ms)
{
	struct memory_pool *p = &m->pools[use];

	LIST_FOREACH_ENTRY(struct memory_claim, c, &p->on_peer, peer_link)
		c->since_ms = c->since_ms ? c->since_ms : mono_ms;
	grant_waiting(m, p);
	for (struct memory_claim *c; (c = find_obstacle(m, use, mono_ms - MEMORY_STALL_MS));) {
		evict(m, c);
		grant_waiting(m, p);
	}
}

int64_t memory_step(struct memory *m, int64_t mono_ms)
{
	bool is_due = mono_ms >= m->check_ms, is_busy = false;

	if (is_due)
		m->check_ms = mono_ms + MEMORY_CHECK_MS;
	for (enum memory_use use = 0; use < MEMORY_POOL_CNT; use++) {
		struct memory_pool *p = &m->pools[use];

		if (list_is_empty(&p->waiting) && list_is_empty(&p->on_peer))
			continue;
		is_busy = true;
		trim(m, use);
		if (is_due)
			check_stalls(m, use, mono_ms);
		else if (p->has_changed)
			grant_waiting(m, p);
	}
	return is_busy ? m->check_ms : INT64_MAX;
}

void memory_print_events(const uint64_t events[MEMORY_EVENT_CNT], char *ret, size_t len)
{
	snprintf(ret, len,
		 "reduced %" PRIu64 " fetches, delayed %" PRIu64 " requests and closed %" PRIu64
		 " stalled connections",
		 events[MEMORY_REDUCED], events[MEMORY_WAITED], events[MEMORY_EVICTED]);
}

#include "lib/quota/limiter.h"

#include "lib/base/array.h"
#include "lib/base/metrics.h"

#include <stdlib.h>

#define NS_PER_MS 1000000LL
#define NS_PER_S 1000000000LL
#define BURST_NS (LIMITER_BURST_MS * NS_PER_MS)
/* A retry may be this late and still get what limiter_admit() has promised. */
#define GRACE_NS (500 * NS_PER_MS)
/* The longest debt, which prevents an overflow. It is about 23 days. */
#define DEBT_MAX_NS (2000000 * NS_PER_S)
#define SWEEP_US 1000000
/* An overdraft is reported at this age. It outlasts a gap, as before an HTTP client's retry. */
#define OVERDRAFT_NS (3 * NS_PER_S)
#define OVERDRAFT_GAP_NS (2 * NS_PER_S)

struct budget {
	uint64_t owner; /* see owner_of() */
	enum quota_key key;
	int64_t paid_ns;
	int64_t retry_ns; /* from then on, one retry is admitted; 0: none was promised */
	int64_t saves_ns; /* until then, savings are not limited to BURST_NS */
	/* The last overdraft, which lasts until end_ns. */
	struct {
		int64_t since_ns, end_ns;
		uint64_t rate;
		uint32_t uid;
	} over;
	struct list waiters;
	struct list link; /* limiter.queued */
};

static int64_t now_ns(const struct limiter *l)
{
	return l->now_us * 1000;
}

/* ---- The table of budgets ---- */

/* No user has the uid UINT32_MAX. */
static uint64_t owner_of(const struct allowance *a)
{
	return (uint64_t)(a->is_shared ? UINT32_MAX : a->uid) << 32 | a->client;
}

static uint32_t position(const struct limiter *l, const struct allowance *a)
{
	uint64_t owner = owner_of(a);
	struct budget **v = l->budgets;

	return ARRAY_SEARCH(i, 0, l->cnt,
			    v[i]->owner != owner ? v[i]->owner < owner : v[i]->key < a->key);
}

static bool applies(const struct limiter *l, const struct allowance *a)
{
	return a->rate && a->generation == l->generation;
}

static struct budget *find(const struct limiter *l, const struct allowance *a)
{
	uint32_t idx = applies(l, a) ? position(l, a) : l->cnt;
	struct budget *b = idx < l->cnt ? l->budgets[idx] : NULL;

	return b && b->owner == owner_of(a) && b->key == a->key ? b : NULL;
}

static struct budget *add(struct limiter *l, const struct allowance *a)
{
	uint32_t idx = position(l, a);
	struct budget *b;

	if (ARRAY_RESERVE(l->budgets, l->cnt, l->cap, 8))
		return NULL;
	b = malloc(sizeof(*b));
	if (!b)
		return NULL;
	*b = (struct budget){ .owner = owner_of(a),
			      .key = a->key,
			      .paid_ns = now_ns(l) - BURST_NS };
	list_init(&b->waiters);
	list_init(&b->link);
	ARRAY_OPEN_GAP(l->budgets, l->cnt, idx);
	l->budgets[idx] = b;
	return b;
}

static void drop(struct limiter *l, struct budget *b)
{
	list_put_all(&l->woken, &b->waiters);
	list_remove(&b->link);
	free(b);
}

/* Frees the budgets that do not differ from new ones. */
static void sweep(struct limiter *l)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < l->cnt; i++) {
		struct budget *b = l->budgets[i];

		if (b->paid_ns > now_ns(l) - BURST_NS || b->saves_ns >= now_ns(l) ||
		    b->over.end_ns > now_ns(l) || !list_is_empty(&b->waiters))
			l->budgets[cnt++] = b;
		else
			drop(l, b);
	}
	l->cnt = cnt;
	l->sweep_us = l->now_us + SWEEP_US;
}

void limiter_init(struct limiter *l)
{
	*l = (struct limiter){ 0 };
	list_init(&l->queued);
	list_init(&l->woken);
}

void limiter_reset(struct limiter *l, bool has_quotas)
{
	while (l->cnt)
		drop(l, l->budgets[--l->cnt]);
	l->generation++;
	l->is_active = has_quotas && !l->is_stopped;
}

void limiter_stop(struct limiter *l)
{
	l->is_stopped = true;
	limiter_reset(l, false);
}

void limiter_fini(struct limiter *l)
{
	limiter_stop(l);
	while (l->woken.next && !list_is_empty(&l->woken))
		list_remove(l->woken.next);
	free((void *)l->budgets);
	l->budgets = NULL;
	l->cap = 0;
	tally_fini(&l->connections);
}

/* ---- Waiting ---- */

static void wake_first(struct list *waiters, bool has_turn)
{
	struct limiter_waiter *w = LIST_ENTRY(waiters->next, struct limiter_waiter, link);

	list_remove(&w->link);
	w->wake(w, has_turn);
}

bool limiter_step(struct limiter *l)
{
	bool has_woken = !list_is_empty(&l->woken);
	struct list due;

	if (!l->cnt && !has_woken)
		return false;
	/* A waiter that is woken may change any list, or reset the limiter. */
	list_init(&due);
	list_put_all(&due, &l->queued);
	while (!list_is_empty(&due)) {
		struct budget *b = LIST_ENTRY(due.next, struct budget, link);

		list_remove(&b->link);
		if (list_is_empty(&b->waiters))
			continue;
		list_put(&l->queued, &b->link);
		if (b->paid_ns > now_ns(l))
			continue;
		has_woken = true;
		wake_first(&b->waiters, true);
	}
	while (!list_is_empty(&l->woken))
		wake_first(&l->woken, false);
	if (l->now_us >= l->sweep_us)
		sweep(l);
	return has_woken;
}

static int64_t ceil_ms(int64_t ns)
{
	return (ns + NS_PER_MS - 1) / NS_PER_MS;
}

int64_t limiter_deadline_ms(const struct limiter *l)
{
	int64_t due_ms = list_is_empty(&l->woken) ? INT64_MAX : 0;

	LIST_FOREACH_ENTRY(const struct budget, b, &l->queued, link)
		if (!list_is_empty(&b->waiters))
			due_ms = MIN(due_ms, b->paid_ns > now_ns(l) ? ceil_ms(b->paid_ns) : 0);
	return due_ms;
}

bool limiter_must_wait(const struct limiter *l, const struct allowance *a)
{
	const struct budget *b = find(l, a);

	return b && (b->paid_ns > now_ns(l) || !list_is_empty(&b->waiters));
}

void limiter_wait(struct limiter *l, const struct allowance *a, struct limiter_waiter *w)
{
	struct budget *b = find(l, a);

	PRE(b);
	list_put(&b->waiters, &w->link);
	list_set(&l->queued, &b->link, true);
	l->throttled_cnt[a->key]++;
}

/* ---- Rates ---- */

uint64_t limiter_limit(const struct limiter *l, uint32_t uid, enum quota_key key)
{
	return l->is_active ? l->find(l->ctx, uid, (struct word){ 0 }, key).value : QUOTA_UNLIMITED;
}

struct allowance limiter_allowance(const struct limiter *l, uint32_t uid, struct word client_id,
				   enum quota_key key)
{
	struct quota_limit limit = { .value = QUOTA_UNLIMITED };

	PRE(quota_is_rate(key));
	if (l->is_active)
		limit = l->find(l->ctx, uid, client_id, key);
	return (struct allowance){ .rate = limit.value == QUOTA_UNLIMITED ? 0 : limit.value,
				   .uid = uid,
				   .client = limit.client,
				   .generation = l->generation,
				   .key = key,
				   .is_shared = limit.is_shared };
}

void limiter_charge(struct limiter *l, const struct allowance *a, uint64_t bytes)
{
	struct budget *b = find(l, a);
	int64_t now = now_ns(l), before;
	uint64_t cost_ns;

	if (!b && bytes && applies(l, a))
		b = add(l, a);
	if (!b)
		return;
	/* A request can claim any uncompressed length. The product below must not overflow. */
	bytes = MIN(bytes, (uint64_t)UINT32_MAX);
	cost_ns = MIN((bytes * NS_PER_S + a->rate - 1) / a->rate, (uint64_t)DEBT_MAX_NS);
	if (now > b->saves_ns)
		b->paid_ns = MAX(b->paid_ns, now - BURST_NS);
	before = MAX(b->paid_ns, now);
	b->paid_ns = MIN(b->paid_ns + (int64_t)cost_ns, now + DEBT_MAX_NS);
	l->throttled_ns[a->key] += (uint64_t)MAX(b->paid_ns - before, 0);
	if (b->paid_ns <= now)
		return;
	if (b->over.end_ns <= now)
		b->over.since_ns = now;
	b->over.end_ns = b->paid_ns + OVERDRAFT_GAP_NS;
	b->over.rate = a->rate;
	b->over.uid = a->uid;
}

bool limiter_next_overdraft(const struct limiter *l, uint32_t *idx, struct overdraft *ret)
{
	while (*idx < l->cnt) {
		const struct budget *b = l->budgets[(*idx)++];
		const int64_t last_ns = MIN(now_ns(l), b->over.end_ns - OVERDRAFT_GAP_NS);

		if (!quota_is_rate(b->key) || b->over.end_ns <= now_ns(l) ||
		    last_ns - b->over.since_ns < OVERDRAFT_NS)
			continue;
		*ret = (struct overdraft){ b->over.uid, b->key, b->over.rate,
					   (now_ns(l) - b->over.since_ns) / NS_PER_MS };
		return true;
	}
	return false;
}

int64_t limiter_delay_ms(const struct limiter *l, const struct allowance *a)
{
	const struct budget *b = find(l, a);

	return b ? ceil_ms(MAX(b->paid_ns - now_ns(l), 0)) : 0;
}

uint32_t limiter_admit(struct limiter *l, const struct allowance *a)
{
	struct budget *b = find(l, a);
	int64_t now = now_ns(l), seconds;

	if (!b)
		return 0;
	if (now > b->saves_ns)
		b->retry_ns = 0;
	if (b->retry_ns && now >= b->retry_ns) {
		b->retry_ns = 0;
		return 0;
	}
	if (b->paid_ns <= now)
		return 0;
	seconds = (b->paid_ns - now + NS_PER_S - 1) / NS_PER_S;
	if (!b->retry_ns)
		b->retry_ns = now + seconds * NS_PER_S;
	b->saves_ns = MAX(b->saves_ns, now + seconds * NS_PER_S + GRACE_NS);
	l->throttled_cnt[a->key]++;
	return (uint32_t)seconds;
}

/* ---- Connections ---- */

bool limiter_connect(struct limiter *l, uint32_t uid)
{
	if (tally_get(&l->connections, uid) >= limiter_limit(l, uid, QUOTA_CONNECTIONS)) {
		l->rejected_connection_cnt++;
		return false;
	}
	tally_add(&l->connections, uid, 1);
	return true;
}

void limiter_disconnect(struct limiter *l, uint32_t uid)
{
	tally_subtract(&l->connections, uid, 1);
}

void limiter_put_metrics(const struct limiter *l, struct buf *out)
{
	metrics_family(out, "topicfs_quota_throttled_requests", "counter", "",
		       "Requests that a byte rate has delayed or rejected.");
	for (unsigned key = 0; quota_is_rate(key); key++)
		buf_printf(out, "topicfs_quota_throttled_requests_total{quota=\"%s\"} %llu\n",
			   quota_key_name(key), (unsigned long long)l->throttled_cnt[key]);
	metrics_family(out, "topicfs_quota_throttle_seconds", "counter", "seconds",
		       "Time for which users were over a byte rate, summed over the users.");
	for (unsigned key = 0; quota_is_rate(key); key++)
		buf_printf(out, "topicfs_quota_throttle_seconds_total{quota=\"%s\"} %llu.%06llu\n",
			   quota_key_name(key),
			   (unsigned long long)(l->throttled_ns[key] / NS_PER_S),
			   (unsigned long long)(l->throttled_ns[key] / 1000 % 1000000));
	metrics_number(out, "topicfs_state_throttled_requests", "counter", "",
		       "Requests that coordinator.state.byte.rate has delayed or rejected.",
		       l->throttled_cnt[QUOTA_STATE]);
	metrics_number(out, "topicfs_quota_rejected_connections", "counter", "",
		       "Connections that a quota has rejected.", l->rejected_connection_cnt);
}

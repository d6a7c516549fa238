#include "store/store_impl.h"

/* The interval between checks while requests are in flight. */
#define CHECK_MS 200
/* A healthy disk can take this long, whatever the configured limit is. */
#define STALL_MIN_MS 1000
/* Only this many of the oldest syncs age, because later ones may still wait for a thread. */
#define AGING_CNT 4U

/* A call, such as the recovery of a log, takes as long as its input requires. */
static bool is_sync(const struct disk_req *req)
{
	return req->owner == STORE_OWNER &&
	       (req->op == DISK_OP_WRITE || req->op == DISK_OP_SYNC_SEGMENT ||
		req->op == DISK_OP_WRITE_SYNC);
}

/* The store's clock can be old when a request is submitted, so its age counts from this check. */
static int64_t longest_wait_ms(const struct store *s)
{
	int64_t since_ms = s->mono_ms;
	unsigned older_cnt = 0;

	for (const struct disk_req *req = s->disk->in_flight; req; req = req->flight_next)
		older_cnt += is_sync(req);
	/* The newest request comes first. A write of the journal never waits for long. */
	for (struct disk_req *req = s->disk->in_flight; req; req = req->flight_next) {
		if (!is_sync(req) || (--older_cnt >= AGING_CNT && req->op != DISK_OP_WRITE))
			continue;
		if (!req->seen_ms)
			req->seen_ms = s->mono_ms;
		since_ms = MIN(since_ms, req->seen_ms);
	}
	return s->mono_ms - since_ms;
}

void stall_tick(struct stall *st)
{
	int64_t wait_ms;
	bool is_stalled;

	if (st->store->mono_ms < stall_deadline(st))
		return;
	st->due_ms = st->store->mono_ms + CHECK_MS;
	wait_ms = longest_wait_ms(st->store);
	is_stalled = wait_ms >= MAX(st->store->config.stall_ms, (int64_t)STALL_MIN_MS);
	if (is_stalled && !st->is_stalled)
		store_tell(st->store, STORE_STALL, NULL, -ETIMEDOUT,
			   "the disk is stalled: a sync has not completed for %lld ms",
			   (long long)wait_ms);
	else if (!is_stalled && st->is_stalled)
		store_tell(st->store, STORE_STALL, NULL, 0, "the disk completes syncs again");
	st->is_stalled = is_stalled;
}

int64_t stall_deadline(const struct stall *st)
{
	return st->store->config.stall_ms && (st->store->reqs_under_way || st->is_stalled)
		       ? st->due_ms
		       : INT64_MAX;
}

bool store_is_stalled(const struct store *s)
{
	return s->stall.is_stalled;
}

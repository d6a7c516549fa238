#include "tests/sim/lib/simmount_fleet.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

/* The longest latency of a slow disk. The kernel would time out a slower request. */
#define SLOWEST_US 3000000

/* ---- Time ---- */

uint64_t fleet_rnd(struct fleet *f, uint64_t n)
{
	uint64_t z = f->rnd += 0x9e3779b97f4a7c15ULL;

	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ULL;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
	return n ? (z ^ (z >> 31)) % n : 0;
}

/* Returns a typical SSD latency, or occasionally that of a busy SSD. */
static int64_t disk_time_us(struct fleet_broker *b)
{
	int64_t us = 30 + (int64_t)fleet_rnd(b->fleet, 400);

	if (!b->is_steady && !fleet_rnd(b->fleet, 64))
		us *= 1 + (int64_t)fleet_rnd(b->fleet, 200);
	return b->slowness ? MIN(us * b->slowness, SLOWEST_US) : us;
}

static struct fleet_broker *fleet_broker_of(struct simmount *m)
{
	return CONTAINER_OF(m, struct fleet_broker, m);
}

static bool is_gone(const struct fleet_broker *b)
{
	return b->is_dead || simdisk_is_stopped(b->sim);
}

/* Whether the pending disk requests have completed. They take virtual time. */
static bool finished(void *ctx)
{
	struct fleet_broker *b = ctx;

	if (!simdisk_has_pending(b->sim) || is_gone(b)) {
		b->disk_us = 0;
		simdisk_set_lazy(b->sim, 0);
		return simdisk_has_pending(b->sim);
	}
	if (!b->disk_us) {
		b->disk_us = b->m.now_us + disk_time_us(b);
		/* An early poll may see them complete. A blocking wait stalls all brokers. */
		simdisk_set_lazy(b->sim, 2);
	}
	if (b->m.now_us < b->disk_us)
		return false;
	simdisk_set_lazy(b->sim, 0);
	return true;
}

/* Yields to the other brokers until fleet_step() finds this one due. */
static void rest(struct fleet_broker *b)
{
	co_leave(b->co);
}

static bool is_readable(struct fleet_broker *b, int fd)
{
	switch (fd) {
	case SIMMOUNT_SESSION_FD:
		return b->has_requests;
	case SIMMOUNT_DISK_FD:
		return finished(b);
	case SIMMOUNT_NET_FD:
		return simnet_is_readable(b->fleet->net, b->idx);
	case SIMMOUNT_BUCKET_FD:
		return simbucket_due_us(b->bucket) <= b->fleet->now_us;
	default:
		return b->m.ends;
	}
}

static int look_around(struct fleet_broker *b, struct pollfd *fds, nfds_t cnt)
{
	int hits = 0;

	for (nfds_t i = 0; i < cnt; i++) {
		fds[i].revents = fds[i].fd >= 0 && is_readable(b, fds[i].fd) ? POLLIN : 0;
		hits += fds[i].revents != 0;
		if (fds[i].revents && fds[i].fd < SIMMOUNT_SESSION_FD) {
			b->m.ends = false;
			raise(SIGTERM);
		}
	}
	return hits;
}

static int wait_for(struct simmount *m, struct pollfd *fds, nfds_t cnt, int timeout_ms)
{
	struct fleet_broker *b = fleet_broker_of(m);

	if (is_gone(b)) {
		/* A dead broker serves no requests, and advances only its own clock. */
		m->now_us += 1000LL * MAX(timeout_ms, 1);
		errno = EBADF;
		return -1;
	}
	m->now_us += 5 + (int64_t)fleet_rnd(b->fleet, 20);
	b->until_us = timeout_ms < 0 ? INT64_MAX : m->now_us + 1000LL * timeout_ms;
	b->fds = fds;
	b->fd_cnt = cnt;
	rest(b);
	b->fds = NULL;
	return look_around(b, fds, cnt);
}

static void looked(struct simmount *m)
{
	struct fleet_broker *b = fleet_broker_of(m);

	b->looks++;
	if (!b->hold_at || --b->hold_at || is_gone(b))
		return;
	b->held_us = m->now_us + b->hold_for_us;
	b->until_us = m->now_us;
	rest(b);
}

/* Returns the time at which the broker next wants to run. */
static int64_t due_us(struct fleet_broker *b)
{
	int64_t due = b->until_us;

	for (nfds_t i = 0; b->fds && i < b->fd_cnt; i++) {
		int fd = b->fds[i].fd;

		if (fd == SIMMOUNT_DISK_FD && simdisk_has_pending(b->sim))
			due = MIN(due, finished(b) ? b->m.now_us : b->disk_us);
		else if (fd == SIMMOUNT_BUCKET_FD)
			due = MIN(due, simbucket_due_us(b->bucket));
		else if (fd >= 0 && fd != SIMMOUNT_DISK_FD && is_readable(b, fd))
			due = b->m.now_us;
	}
	return MAX(due, b->held_us);
}

static void enter(struct fleet_broker *b)
{
	struct fleet *f = b->fleet;
	uint64_t looks = b->looks;

	b->m.now_us = MAX(b->m.now_us, f->now_us);
	simmount_switch(&b->m);
	f->running = b;
	co_enter(b->co);
	f->running = NULL;
	simmount_switch(NULL);
	if (is_gone(b))
		return;
	f->now_us = MAX(f->now_us, b->m.now_us);
	b->max_burst = MAX(b->max_burst, b->looks - looks);
}

bool fleet_step(struct fleet *f, int64_t until_us)
{
	struct fleet_broker *first = NULL;
	int64_t first_us = until_us;

	for (unsigned i = 0; i < f->cnt; i++) {
		struct fleet_broker *b = &f->v[i];
		int64_t due = b->is_up ? MAX(due_us(b), f->now_us) : INT64_MAX;

		if (due < first_us || (first && due == first_us && fleet_rnd(f, 2))) {
			first = b;
			first_us = due;
		}
	}
	if (simnet_next_us(f->net) < first_us) {
		f->now_us = MAX(f->now_us, simnet_next_us(f->net));
		simnet_step(f->net);
		return true;
	}
	f->now_us = MAX(f->now_us, first_us);
	if (!first)
		return false;
	enter(first);
	if (simdisk_is_stopped(first->sim) && !first->is_dead)
		fleet_kill(first, first->loses_power);
	return true;
}

/* ---- Starting and stopping brokers ---- */

static bool next(void *ctx)
{
	struct fleet_broker *b = ctx;

	b->is_mounted = true;
	b->has_requests = b->next(b->ctx);
	return b->has_requests;
}

static void answered(void *ctx, uint64_t unique, int err, const void *data, size_t len)
{
	struct fleet_broker *b = ctx;

	if (!is_gone(b))
		b->answered(b->ctx, unique, err, data, len);
}

static void life(void *ctx)
{
	struct fleet_broker *b = ctx;

	b->status = simmount_run(&b->m, &b->options);
	b->is_up = b->is_mounted = false;
}

void fleet_start(struct fleet_broker *b)
{
	ASSERT(!b->is_up);
	simdisk_set_now(b->sim, simmount_now_ms(&b->m));
	b->m = (struct simmount){ .disk = simdisk_disk(b->sim),
				  .sim = b->sim,
				  .next = next,
				  .answered = answered,
				  .finished = finished,
				  .poll = wait_for,
				  .looked = looked,
				  .ahead_us = b->m.ahead_us,
				  .now_us = b->fleet->now_us,
				  .ctx = b };
	b->m.disk->nowait = false;
	simdisk_stop_after(b->sim, UINT64_MAX);
	b->is_up = true;
	b->is_dead = b->has_requests = false;
	b->held_us = b->disk_us = b->until_us = b->hold_at = 0;
	b->lives++;
	simnet_boot(b->fleet->net, b->idx);
	co_begin(b->co, life, b);
}

void fleet_end(struct fleet_broker *b)
{
	if (b->is_up && !b->is_mounted)
		fleet_kill(b, false);
	b->m.ends = b->is_up;
}

void fleet_kill(struct fleet_broker *b, bool power)
{
	simnet_die(b->fleet->net, b->idx, power);
	if (b->is_up) {
		if (!simdisk_is_stopped(b->sim))
			simdisk_stop_after(b->sim, 0);
		b->is_dead = b->m.hangs = true;
		if (b->bucket)
			simbucket_cut(b->bucket);
		while (b->is_up)
			enter(b);
	}
	if (power)
		simdisk_crash(b->sim, fleet_rnd(b->fleet, UINT64_MAX));
	else
		simdisk_kill(b->sim);
	simdisk_stop_after(b->sim, UINT64_MAX);
}

void fleet_stop_after(struct fleet_broker *b, uint64_t calls, bool power)
{
	simdisk_stop_after(b->sim, calls);
	b->loses_power = power;
}

void fleet_hold(struct fleet_broker *b, unsigned looks, int64_t for_us)
{
	b->hold_at = looks;
	b->hold_for_us = for_us;
	if (!looks)
		b->held_us = b->fleet->now_us + for_us;
}

void fleet_slow_disk(struct fleet_broker *b, unsigned times)
{
	b->slowness = times;
}

void fleet_wake(struct fleet_broker *b)
{
	b->has_requests = true;
}

void fleet_init(struct fleet *f, uint64_t seed, unsigned cnt)
{
	ASSERT(cnt <= FLEET_MAX);
	*f = (struct fleet){ .rnd = seed, .cnt = cnt };
	f->net = simnet_new(fleet_rnd(f, UINT64_MAX), &f->now_us);
	simnet_use(f->net);
	f->store = simbucket_new(seed, &f->now_us);
	for (unsigned i = 0; i < cnt; i++) {
		struct fleet_broker *b = &f->v[i];

		b->fleet = f;
		b->idx = i;
		b->store = f->store;
		b->sim = simdisk_new(fleet_rnd(f, UINT64_MAX));
		simdisk_set_cold(b->sim, 4);
		b->co = co_new();
		b->options = (struct broker_options){ .mount = "/simulated",
						      .data = "/proc/sys",
						      .node = i + 1,
						      .rack = "",
						      .listen = "",
						      .cluster = "",
						      .log_level = LOG_NONE };
		config_init(&b->options.config);
		b->options.config.journal_bytes = 1024 * 1024; /* the disk is in memory */
	}
}

void fleet_use_store(struct fleet *f)
{
	for (unsigned i = 0; i < f->cnt; i++) {
		struct bucket_settings *s = &f->v[i].options.config.bucket;

		snprintf(s->url, sizeof(s->url), "s3://simulated");
	}
}

void fleet_fini(struct fleet *f)
{
	for (unsigned i = 0; i < f->cnt; i++) {
		ASSERT(!f->v[i].is_up);
		simdisk_free(f->v[i].sim);
		co_free(f->v[i].co);
	}
	simnet_free(f->net);
	simbucket_free(f->store);
}

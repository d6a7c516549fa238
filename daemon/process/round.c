#include "daemon/process/round.h"
#include "daemon/bucket/client.h"
#include "daemon/cluster/cluster.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/queues/queues.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/report/gateway_reports.h"
#include "daemon/tiering/tiering.h"
#include "fusefs/forward/remote.h"
#include "fusefs/restart/relay.h"
#include "fusefs/socket/service.h"
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "replication/driver.h"

/* If other brokers do not respond for this long, they see a restart as they would see a crash. */
#define HAND_OVER_MS 500
/* The store sees how busy it is only at a tick. */
#define SOCKET_TICK_MS 20
/* A longer round is logged. */
#define SLOW_US 100000
/* A shorter round without a request is not counted, because the loop spins while it waits. */
#define IDLE_US 100
/* Reading the CPU time takes a system call, so rounds of this length in all share one reading. */
#define CPU_AGE_US 1000

static void begin_timing(struct round *r)
{
	r->began = r->step_began = stopwatch_ticks();
	r->longest = 0;
	if (r->burst_us &&
	    (!r->cpu_us || r->cpu_ticks > CPU_AGE_US * r->broker->host.parts->clock.per_us)) {
		r->cpu_us = clock_read_us(CLOCK_THREAD_CPUTIME_ID);
		r->cpu_ticks = 0;
	}
}

static void count_cpu(struct round *r, int64_t elapsed_us)
{
	int64_t *max_us = &r->broker->round_cpu_max_us, used_us;

	if (!r->burst_us || elapsed_us <= *max_us)
		return;
	used_us = clock_read_us(CLOCK_THREAD_CPUTIME_ID) - r->cpu_us;
	*max_us = MAX(*max_us, MIN(used_us, elapsed_us));
}

static void end_step(struct round *r, const char *name)
{
	uint64_t now = stopwatch_ticks();

	if (now - r->step_began >= r->longest) {
		r->longest = now - r->step_began;
		r->longest_name = name;
	}
	r->step_began = now;
}

static void end_timing(struct round *r, bool had_requests)
{
	uint64_t per_us = r->broker->host.parts->clock.per_us, ticks = r->step_began - r->began;

	r->cpu_ticks += ticks;
	if (!per_us || (!had_requests && ticks < IDLE_US * per_us))
		return;
	histogram_put(&r->broker->rounds, (int64_t)(ticks / per_us));
	count_cpu(r, (int64_t)(ticks / per_us));
	if (ticks > SLOW_US * per_us)
		LOG_AT(LOG_WARN, "broker", 0, "a round took %llu ms, of which %llu ms in %s",
		       (unsigned long long)(ticks / per_us / 1000),
		       (unsigned long long)(r->longest / per_us / 1000), r->longest_name);
}

static bool is_burst_over(const struct round *r)
{
	uint64_t ticks = r->burst_us * r->broker->host.parts->clock.per_us;

	return ticks && stopwatch_ticks() - r->step_began > ticks;
}

static void tick(struct round *r)
{
	timers_run(&r->broker->host.timers);
	broker_tick(r->broker);
	r->deadline_ms = timers_deadline(&r->broker->host.timers);
	r->ticked_ms = r->broker->host.mono_us / 1000;
	end_step(r, "timers and background jobs");
}

void round_tick(struct round *r)
{
	begin_timing(r);
	tick(r);
	end_timing(r, false);
}

bool round_has_more(const struct round *r)
{
	return fs_has_more(r->fs) || parts_have_more(r->broker->host.parts) || r->has_kafka_work ||
	       kafka_has_more(&r->broker->front) || streams_have_more(&r->broker->streams) ||
	       files_have_more(r->fs) || queues_have_more(r->broker->host.groups);
}

static void end_round(struct round *r, bool had_events, bool had_socket_requests)
{
	struct broker *b = r->broker;
	struct timers *timers = &b->host.timers;

	kafka_tick(&b->front, timers->now_ms);
	timers_wake_at(timers, streams_tick(&b->streams, timers->now_ms));
	timers_wake_at(timers, limiter_deadline_ms(&b->host.limiter));
	r->deadline_ms = MIN(r->deadline_ms, timers_deadline(timers));
	if (timers->now_ms >= r->deadline_ms || (had_events && timers->now_ms != r->ticked_ms) ||
	    (had_socket_requests && timers->now_ms - r->ticked_ms >= SOCKET_TICK_MS))
		tick(r);
}

bool round_hand_over(struct round *r)
{
	struct host *host = &r->broker->host;
	int64_t mono_ms = host->mono_us / 1000;

	transactions_seal(host->transactions);
	if (!host->cluster || !host->groups)
		return true;
	if (!r->hand_over_ms)
		r->hand_over_ms = mono_ms + HAND_OVER_MS;
	return (queues_drain(host->groups) && coordinator_is_replicated(host->groups) &&
		!fs_has_more(r->fs) && !remote_is_closing(r->fs)) ||
	       mono_ms >= r->hand_over_ms;
}

const char *round_unfinished(const struct round *r)
{
	const struct broker *b = r->broker;

	if (!metalog_is_idle(b->host.meta))
		return "a metadata change";
	if (parts_is_keeping(b->host.parts))
		return "the high watermark file";
	if (!list_is_empty(&b->streams.all))
		return "a connection on the socket";
	if (!list_is_empty(&r->fs->changes))
		return "a request";
	LIST_FOREACH(pos, &r->fs->handles) {
		if (!list_is_empty(&LIST_ENTRY(pos, struct handle, link)->parked))
			return "a request on an open file";
	}
	return NULL;
}

static unsigned serve_sockets(struct round *r)
{
	struct broker *b = r->broker;
	unsigned cnt = r->read_sockets ? r->read_sockets(r->ctx) : 0;

	cnt += limiter_step(&b->host.limiter);
	cnt += streams_step(&b->streams);
	for (unsigned i = 0; i < ROUND_BURST && files_have_more(r->fs); i++, cnt++) {
		b->host.disk->round++;
		store_update_space(b->host.store);
		files_step(r->fs);
	}
	if (cnt)
		end_step(r, "requests on the socket");
	return cnt;
}

/* The request may read `errors` to learn the outcome of the one before it. */
static int serve_request(struct round *r)
{
	broker_flush_notes(r->broker);
	return r->next_request(r->ctx);
}

/* A preallocation normally takes less time than copying the large writes that would have to be
 * parked meanwhile. Returns true if the last request has started one, which ends the burst. */
static bool awaits_allocation(const struct round *r, bool had_backlog)
{
	if (had_backlog || !r->await_disk || !store_has_backlog(r->broker->host.store))
		return false;
	r->await_disk(r->broker->host.disk);
	return true;
}

static void show_progress(const struct broker *b)
{
	const struct relay *relay = b->host.options->relay;

	if (relay)
		atomic_store_explicit(&relay->m->round_cnt, relay->m->round_cnt + 1,
				      memory_order_relaxed);
}

int round_turn(struct round *r, unsigned *ret_cnt)
{
	struct broker *b = r->broker;
	bool had_backlog = store_has_backlog(b->host.store);
	unsigned socket_cnt;
	int err;

	*ret_cnt = 0;
	show_progress(b);
	begin_timing(r);
	broker_clock(b);
	b->host.timers.wake_ms = INT64_MAX;
	b->host.disk->round++; /* what was due holds no descriptor */
	store_update_space(b->host.store);
	while (*ret_cnt < ROUND_BURST && (err = serve_request(r)) != 0) {
		if (err < 0)
			return err;
		++*ret_cnt;
		b->host.disk->round++; /* the request before holds no descriptor */
		store_update_space(b->host.store);
		if (awaits_allocation(r, had_backlog) || is_burst_over(r))
			break;
	}
	end_step(r, "requests of the mount");
	socket_cnt = serve_sockets(r);
	if (*ret_cnt || socket_cnt)
		b->request_us = b->host.mono_us;
	*ret_cnt += bucket_step(b->host.bucket);
	*ret_cnt += !!mirrors_step(b->host.mirrors);
	*ret_cnt += parts_step(b->host.parts);
	*ret_cnt += fs_step(r->fs);
	if (*ret_cnt || socket_cnt || r->has_finished(r->ctx) || store_has_event(b->host.store)) {
		err = broker_step(b);
		if (err)
			return err;
		end_step(r, "disk completions, metadata changes and retried requests");
	}
	if (b->host.groups) {
		coordinator_step(b->host.groups);
		queues_step(b->host.groups);
	}
	tiering_step(b->host.tiering);
	audit_writer_step(&b->audit);
	kafka_step(&b->front);
	end_step(r, "groups, queues, tiering and waiting Kafka requests");
	/* What was appended in this round goes to the others together. */
	if (b->host.cluster && cluster_step(b->host.cluster))
		return -EIO;
	if (b->host.cluster)
		end_step(r, "replication and messages of other brokers");
	/* Other brokers may have acknowledged appends, or sent records. */
	r->has_kafka_work = kafka_step(&b->front);
	gateway_reports_step(b->reports);
	/* A client may read `errors` as soon as it has its response. */
	broker_flush_notes(b);
	streams_flush(&b->streams);
	r->has_kafka_work |= kafka_read_ahead(&b->front);
	/* All that asked for an fsync in this round go together. */
	if (*ret_cnt < ROUND_BURST)
		store_kick(b->host.store);
	end_step(r, "responses and the journal");
	end_round(r, *ret_cnt, socket_cnt);
	end_timing(r, *ret_cnt || socket_cnt);
	return 0;
}

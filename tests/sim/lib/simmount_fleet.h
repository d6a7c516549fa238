/*
 * Runs several complete brokers (simmount.h) in one process, on a shared virtual clock.
 *
 * Each broker runs in its own coroutine, with its own disk, mount and clocks, and yields when it
 * waits in poll(2). One seed determines the scheduling, the duration of disk requests and polls,
 * and the speed of time. The same seed reproduces the same run.
 *
 * A broker can be paused as by SIGSTOP, even between reading the clock and acting on the value. It
 * can be killed at any moment or at any disk call, lose power, and restart on its disk. A killed
 * broker runs to its exit immediately and without side effects: its disk, network and mount are
 * disconnected, and its memory is freed.
 *
 * The brokers share some process-wide state, which is harmless:
 * - the log level and the log's rate limits;
 * - the emergency memory reserve, which is used only if malloc() fails;
 * - signals, because SIGTERM is raised just before the broker reads its signalfd, and each
 *   coroutine has its own signal mask.
 */
#ifndef TOPICFS_TESTS_SIMMOUNT_FLEET_H
#define TOPICFS_TESTS_SIMMOUNT_FLEET_H

#include "tests/sim/lib/simmount.h"
#include "tests/sim/lib/simmount_co.h"
#include "tests/sim/lib/simnet.h"
#include "tests/sim/tier/simbucket.h"

#define FLEET_MAX 6

struct fleet;

/* One slot: a machine with its disk, and the broker that may be running on it. */
struct fleet_broker {
	struct simmount m;
	struct broker_options options;
	struct fleet *fleet;
	struct simdisk *sim;	 /* owned */
	struct simbucket *store; /* the fleet's, unless a test lends it another one */
	struct bucket *bucket;	 /* its host.bucket, or NULL */
	struct co *co;
	unsigned idx;
	bool is_up;	   /* cmd_broker() is running */
	bool is_mounted;   /* it accepts requests */
	bool is_dead;	   /* it was killed and is unwinding */
	bool loses_power;  /* the disk's scheduled stop is a power loss */
	bool has_requests; /* next() may have requests, so the mount is readable */
	int status;	   /* exit status of the last run that was not killed */
	unsigned lives;
	uint64_t looks;	    /* total clock reads, as a measure of its activity */
	uint64_t max_burst; /* the most clock reads between two calls of poll(2) */
	int64_t until_us;   /* when its poll(2) times out */
	int64_t held_us;    /* it is paused until then */
	int64_t disk_us;    /* when the pending disk requests complete; 0 if none */
	bool is_steady;	    /* no disk request takes many times as long as usual */
	unsigned slowness;  /* disk latency multiplier; 0 for normal speed */
	uint32_t hold_at;   /* it is paused after this clock read; 0 for never */
	int64_t hold_for_us;
	const struct pollfd *fds;
	nfds_t fd_cnt;
	/* As in struct simmount. */
	bool (*next)(void *ctx);
	void (*answered)(void *ctx, uint64_t unique, int err, const void *data, size_t len);
	void *ctx;
};

struct fleet {
	uint64_t rnd;
	int64_t now_us;		 /* virtual time since the start */
	struct simnet *net;	 /* owned */
	struct simbucket *store; /* owned; see fleet_use_store() */
	struct fleet_broker v[FLEET_MAX];
	struct fleet_broker *running; /* NULL if no broker is executing */
	unsigned cnt;
};

void fleet_init(struct fleet *f, uint64_t seed, unsigned cnt);
/* All brokers must have exited. */
void fleet_fini(struct fleet *f);
/* Returns a pseudorandom number below n, derived from the seed. */
uint64_t fleet_rnd(struct fleet *f, uint64_t n);

/* Sets remote.storage.url for every broker that starts from now on. */
void fleet_use_store(struct fleet *f);

/* Starts a broker on the slot's disk. Set next, answered, ctx and options first. */
void fleet_start(struct fleet_broker *b);
/* Sends SIGTERM. A broker that is not mounted yet dies immediately. */
void fleet_end(struct fleet_broker *b);
/* Sends SIGKILL, or cuts the power. The disk's fate (simdisk.h) applies to unsynced data. */
void fleet_kill(struct fleet_broker *b, bool power);
/* Like fleet_kill(), but after that many more disk calls. */
void fleet_stop_after(struct fleet_broker *b, uint64_t calls, bool power);
/* Pauses the broker for for_us, after `looks` more clock reads, or immediately if that is 0. */
void fleet_hold(struct fleet_broker *b, unsigned looks, int64_t for_us);
/* Multiplies the latency of the broker's disk by `times`. 1 restores normal speed. */
void fleet_slow_disk(struct fleet_broker *b, unsigned times);
/* Signals that next() has a request. */
void fleet_wake(struct fleet_broker *b);

/* Runs the next broker that is due before until_us. Returns false once time reaches until_us. */
bool fleet_step(struct fleet *f, int64_t until_us);

#endif

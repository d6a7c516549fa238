/*
 * Several whole brokers (simmount.h) in one process and one virtual time.
 *
 * Each runs in a coroutine of its own, with its own disk, mount and clocks, and gives the others
 * their turn where it waits in poll(2). Who is next, how long a disk or a look around takes, and
 * how fast time passes is drawn from one seed: the same seed gives the same run.
 *
 * A broker can be held (as by SIGSTOP, also between a look at the clock and what it does then),
 * killed at any moment or at any call of its disk, lose its power, and begin again on its disk. One
 * that was killed comes to its end at once, without effect: its disk, its network and its mount are
 * gone, and what it owned is freed.
 *
 * What brokers of one process share, and why that is harmless: the log level; the fund of memory,
 * which is only touched where malloc() fails; how often each line of the log was written lately;
 * signals, since SIGTERM is raised where the broker reads its signalfd next, and each coroutine has
 * its own mask.
 */
#ifndef TOPICFS_TESTS_SIMMOUNT_FLEET_H
#define TOPICFS_TESTS_SIMMOUNT_FLEET_H

#include "tests/sim/lib/simmount.h"
#include "tests/sim/lib/simmount_co.h"
#include "tests/sim/lib/simnet.h"

#define FLEET_MAX 6

struct fleet;

/* One slot: a machine with its disk, and the broker that runs there, if one does. */
struct fleet_broker {
	struct simmount m;
	struct broker_options options;
	struct fleet *fleet;
	struct simdisk *sim; /* owned */
	struct co *co;
	unsigned idx;
	bool is_up;	   /* cmd_broker() runs */
	bool is_mounted;   /* ... and takes requests */
	bool is_dead;	   /* it was killed, and is on its way out */
	bool loses_power;  /* ... when its disk stops */
	bool has_requests; /* next() may have some: its mount is readable */
	int status;	   /* of the last life that ended by itself */
	unsigned lives;
	uint64_t looks;	   /* at a clock, since the beginning: a measure of what it does */
	int64_t until_us;  /* its poll(2) ends then at the latest */
	int64_t held_us;   /* it does nothing before */
	int64_t disk_us;   /* what its disk was asked for is done then; 0: nothing was */
	unsigned slowness; /* its disk takes so many times as long; 0: as others */
	uint32_t hold_at;  /* the look at a clock behind which it is held; 0: none */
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
	int64_t now_us;	    /* virtual time since the beginning */
	struct simnet *net; /* owned */
	struct fleet_broker v[FLEET_MAX];
	struct fleet_broker *running; /* NULL: none does just now */
	unsigned cnt;
};

void fleet_init(struct fleet *f, uint64_t seed, unsigned cnt);
/* All lives have ended. */
void fleet_fini(struct fleet *f);
/* A number below n, from the seed. */
uint64_t fleet_rnd(struct fleet *f, uint64_t n);

/* Begins a life on the slot's disk. next, answered, ctx and options were set. */
void fleet_start(struct fleet_broker *b);
/* SIGTERM. Before it has its mount that is the end at once. */
void fleet_end(struct fleet_broker *b);
/* SIGKILL; or the machine loses its power. What was not synced is lost by the fate of simdisk.h. */
void fleet_kill(struct fleet_broker *b, bool power);
/* The same amid its so many next calls of the disk. */
void fleet_stop_after(struct fleet_broker *b, uint64_t calls, bool power);
/* Stops it for so long, from its looks-th look at a clock on; 0: at once. */
void fleet_hold(struct fleet_broker *b, unsigned looks, int64_t for_us);
/* Its disk takes so many times as long as others from now on; 1: no longer. */
void fleet_slow_disk(struct fleet_broker *b, unsigned times);
/* next() has something. */
void fleet_wake(struct fleet_broker *b);

/* Gives the next broker its turn, if one wants it before until_us. False: time is until_us now. */
bool fleet_step(struct fleet *f, int64_t until_us);

#endif

/*
 * What the files of the simulated network share: simnet.c carries packets from host to host,
 * simnet_end.c is what a broker calls.
 */
#ifndef TOPICFS_TESTS_SIMNET_IMPL_H
#define TOPICFS_TESTS_SIMNET_IMPL_H

#include "tests/sim/lib/simnet.h"

#include "base/list.h"

#define PORT 9301U
#define SILENCE_US 4000000 /* nothing is acknowledged: the connection breaks */

enum packet_kind {
	PACKET_HELLO,	/* of who dials; the first one of a connection opens it */
	PACKET_WELCOME, /* back */
	PACKET_REFUSAL, /* back, with a sentence */
	PACKET_MESSAGE,
	PACKET_CLOSED, /* either way: no such connection, or not any more */
	PACKET_ABSENT, /* back: no process listens there */
};

struct packet {
	struct list link;
	enum packet_kind kind;
	unsigned from, to; /* hosts */
	unsigned dialler;  /* ... whose connection it is */
	uint64_t conn;
	int64_t due_us, sent_us;
	struct net_self self;
	uint32_t to_node;
	size_t len;
	uint8_t data[];
};

/* One way between two hosts. */
struct way {
	bool is_cut;
	int64_t last_us;    /* when the last that was sent arrives */
	int64_t blocked_us; /* what did not arrive is sent again then, and nothing before it */
	int64_t silent_us;  /* since when nothing is acknowledged; 0: all is */
};

enum line_state { LINE_NONE, LINE_DOWN, LINE_DIALLED, LINE_UP };

/* To a peer that this broker knows by its address. */
struct line {
	enum line_state state;
	uint32_t node;
	uint64_t conn;
	int64_t due_us; /* DOWN: it is dialled then; DIALLED: that was in vain then */
	int64_t pause_us, up_us;
	bool was_up; /* since it was gone last */
	bool is_met;
};

/* What a peer has dialled. */
struct heard {
	uint64_t conn; /* 0: none */
	bool is_up;
	struct net_self self;
};

struct end {
	struct net net;
	struct simnet *all;
	unsigned host;
	struct net_self self;
	struct line lines[SIMNET_HOSTS];
	struct heard heard[SIMNET_HOSTS];
	struct list inbox;
	struct packet *given; /* borrowed by whoever called next() last */
	struct net_event told[4 * SIMNET_HOSTS];
	unsigned told_cnt;
	int64_t mono_ms, step_us;
	uint64_t refused;
	bool is_left; /* the process has freed it on its way out: simnet_die() does */
};

struct simnet {
	uint64_t rnd, conn;
	const int64_t *now_us;
	struct simnet_faults faults;
	struct way ways[SIMNET_HOSTS][SIMNET_HOSTS];
	bool has_power[SIMNET_HOSTS];
	struct end *ends[SIMNET_HOSTS]; /* of processes that live; owned by them */
	struct list packets;		/* by time */
	struct simnet_counts counts;
};

bool simnet_happens(struct simnet *n, unsigned one_in);
struct packet *simnet_packet(struct end *e, unsigned to, enum packet_kind kind, uint64_t conn,
			     size_t len);
void simnet_post(struct simnet *n, struct packet *p);
/* A word back about p, by the machine itself. */
void simnet_post_back(struct simnet *n, const struct packet *p, enum packet_kind kind);
/* Takes NULL. */
void simnet_packet_free(struct packet *p);
/* The machine closes what a process had. */
void simnet_close_all(struct simnet *n, struct end *e);
void simnet_end_fini(struct end *e);
struct simnet *simnet_used(void);

#endif

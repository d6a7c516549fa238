/*
 * Internals of the simulated network. simnet.c carries packets between hosts, and simnet_end.c
 * implements the interface that a broker calls.
 */
#ifndef TOPICFS_TESTS_SIMNET_IMPL_H
#define TOPICFS_TESTS_SIMNET_IMPL_H

#include "tests/sim/lib/simnet.h"

#include "lib/base/list.h"

#define PORT 9301U
#define SILENCE_US 4000000 /* a connection breaks after this long without an ACK */

enum packet_kind {
	PACKET_HELLO,	/* from the connecting side; opens the connection */
	PACKET_WELCOME, /* response: accepted */
	PACKET_REFUSAL, /* response: rejected, with an error message */
	PACKET_MESSAGE,
	PACKET_CLOSED, /* either direction: the connection is unknown or closed */
	PACKET_ABSENT, /* response: no process is listening */
};

struct packet {
	struct list link;
	enum packet_kind kind;
	unsigned from, to; /* hosts */
	unsigned dialler;  /* the host that opened the connection */
	uint64_t conn;
	int64_t due_us, sent_us;
	struct net_self self;
	uint32_t to_node;
	bool to_second; /* it is sent to the host's second address */
	size_t len;
	uint8_t data[];
};

/* One direction of the link between two hosts. */
struct way {
	bool is_cut, drops_dials;
	int64_t last_us;    /* arrival time of the last packet sent */
	int64_t busy_us;    /* when the send queue will be empty */
	int64_t blocked_us; /* time of the retransmission; nothing arrives earlier */
	int64_t silent_us;  /* no ACK since this time; 0 if all is acknowledged */
};

enum line_state { LINE_NONE, LINE_DOWN, LINE_DIALLED, LINE_UP };

/* An outgoing connection to a peer whose address is known. */
struct line {
	enum line_state state;
	uint32_t node;
	uint64_t conn;
	int64_t due_us; /* DOWN: when to connect; DIALLED: when the attempt times out */
	int64_t pause_us, up_us;
	bool was_up; /* it has been up since the last NET_GONE */
	bool is_met;
	bool to_second; /* it leads to the host's second address */
};

/* An incoming connection. */
struct heard {
	uint64_t conn; /* 0 if none */
	bool is_up;
	struct net_self self;
};

struct end {
	struct net net;
	struct simnet *all;
	unsigned host;
	bool at_second; /* it listens on the host's second address */
	struct net_self self;
	struct line lines[SIMNET_HOSTS];
	struct heard heard[SIMNET_HOSTS];
	struct list inbox;
	struct packet *given; /* borrowed by the last caller of next() */
	struct net_event told[4 * SIMNET_HOSTS];
	unsigned told_cnt;
	int64_t mono_ms, step_us;
	uint64_t refused;
	bool is_left; /* released by a dying process; simnet_die() frees it */
};

struct simnet {
	uint64_t rnd, conn;
	const int64_t *now_us;
	struct simnet_faults faults;
	int64_t delay_us, bytes_per_ms; /* simnet_set_links() */
	struct way ways[SIMNET_HOSTS][SIMNET_HOSTS];
	bool has_power[SIMNET_HOSTS];
	struct end *ends[SIMNET_HOSTS]; /* of running processes, which own them */
	struct list packets;		/* sorted by arrival time */
	struct simnet_counts counts;
	struct interception {
		unsigned to;
		const char *text;
		struct buf *first;
	} interception;
};

bool simnet_happens(struct simnet *n, unsigned one_in);
struct packet *simnet_packet(struct end *e, unsigned to, enum packet_kind kind, uint64_t conn,
			     size_t len);
size_t simnet_queued(const struct simnet *n, unsigned from, unsigned to);
void simnet_post(struct simnet *n, struct packet *p);
/* Posts a response to p from the destination machine itself, without involving a process. */
void simnet_post_back(struct simnet *n, const struct packet *p, enum packet_kind kind);
/* Accepts NULL. */
void simnet_packet_free(struct packet *p);
/* Closes the connections of a process, as the kernel does at exit. */
void simnet_close_all(struct simnet *n, struct end *e);
void simnet_end_fini(struct end *e);
struct simnet *simnet_used(void);

#endif

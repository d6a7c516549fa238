/*
 * An in-memory implementation of the network between brokers (lib/net/net.h), in virtual time. It
 * defines tcp_open(), so a program that links it uses no sockets.
 *
 * As with TCP, a broker sends on the connection that it opened. Data sent on a cut link arrives
 * when the link is restored, unless the connection breaks first, after 4 s without an
 * acknowledgment. When a process exits, its connections are closed. A machine without power is
 * silent. Unlike with TCP, messages can also be lost, duplicated and reordered (struct
 * simnet_faults).
 *
 * Host i has the address simnet_address(i). Its process may instead listen on 127.0.0.2, at the
 * same port.
 */
#ifndef TOPICFS_TESTS_SIMNET_H
#define TOPICFS_TESTS_SIMNET_H

#include "lib/base/buf.h"
#include "lib/net/tcp.h"

#define SIMNET_HOSTS 8

struct simnet;

/* Fault rates: each fault hits one message in that many. 0 disables it. */
struct simnet_faults {
	unsigned lose, twice, overtake;
	unsigned slow;	 /* the message takes up to 200 ms */
	unsigned breaks; /* the message's connection breaks */
};

/* Borrows now_us, the virtual clock. */
struct simnet *simnet_new(uint64_t seed, const int64_t *now_us);
void simnet_free(struct simnet *n);
/* Makes later calls of tcp_open() use this network. */
void simnet_use(struct simnet *n);
void simnet_set_faults(struct simnet *n, const struct simnet_faults *f);
/* Adds a one-way delay to every link, and limits its rate unless bytes_per_ms is 0. */
void simnet_set_links(struct simnet *n, int64_t delay_us, int64_t bytes_per_ms);
/* Returns the constant string "127.0.0.1:PORT". */
const char *simnet_address(unsigned host);

/* Powers the machine on. Packets for a previous process on it are rejected. */
void simnet_boot(struct simnet *n, unsigned host);
/* Kills the host's process, or cuts its power. Anything that it still sends is dropped. */
void simnet_die(struct simnet *n, unsigned host, bool power);
/* Cuts or restores the link in one direction. */
void simnet_cut(struct simnet *n, unsigned from, unsigned to, bool is_cut);
bool simnet_is_cut(const struct simnet *n, unsigned from, unsigned to);
/* Drops the attempts of `from` to connect to `to`. The opposite connection is not affected. */
void simnet_drop_dials(struct simnet *n, unsigned from, unsigned to, bool drops);

/* Drops the messages to that host which contain the text, and copies the first one to `first` if
 * that is empty. It borrows both until the text is NULL. */
void simnet_intercept(struct simnet *n, unsigned to, const char *text, struct buf *first);

/* Returns the time of the next arrival, or INT64_MAX if no packet is in flight. */
int64_t simnet_next_us(const struct simnet *n);
/* Delivers the packets that are due. */
void simnet_step(struct simnet *n);
/* Whether net_fd() of the host's process is readable. */
bool simnet_is_readable(const struct simnet *n, unsigned host);

/* Returns the admit_ctx that the host's process passed to tcp_open(); NULL without a process. */
void *simnet_owner(const struct simnet *n, unsigned host);

struct simnet_counts {
	uint64_t sent, arrived, lost, twice, overtaken, met, parted, gone, refused;
	uint64_t bytes, max_queued; /* of all messages; the longest send queue */
};
void simnet_counts(const struct simnet *n, struct simnet_counts *ret);

#endif

/*
 * The network between brokers (net/net.h) in memory and in virtual time. tcp_open() is
 * defined here, so a program that is linked with this has no sockets.
 *
 * As with TCP, a broker sends on the connection that it has dialled. What a link that is cut has
 * taken arrives when it is whole again, unless the connection breaks before: nothing acknowledged
 * for 4 s. A process that ends has its connections closed; a machine without power says nothing.
 * Beyond what TCP does, messages may be lost, doubled and overtaken (struct simnet_faults).
 *
 * Host number i has the address simnet_address(i).
 */
#ifndef TOPICFS_TESTS_SIMNET_H
#define TOPICFS_TESTS_SIMNET_H

#include "net/tcp.h"

#define SIMNET_HOSTS 8

struct simnet;

/* In how many messages it happens once; 0: never. */
struct simnet_faults {
	unsigned lose, twice, overtake;
	unsigned slow;	 /* it takes up to 200 ms */
	unsigned breaks; /* its connection does */
};

/* now_us: the time, borrowed. */
struct simnet *simnet_new(uint64_t seed, const int64_t *now_us);
void simnet_free(struct simnet *n);
/* tcp_open() opens there from now on. */
void simnet_use(struct simnet *n);
void simnet_set_faults(struct simnet *n, const struct simnet_faults *f);
/* "127.0.0.1:PORT"; a constant. */
const char *simnet_address(unsigned host);

/* The machine has power; what was sent to a process before it is refused. */
void simnet_boot(struct simnet *n, unsigned host);
/* The process there is gone, or the whole machine: what it still sends goes nowhere. */
void simnet_die(struct simnet *n, unsigned host, bool power);
/* Nothing goes from the one to the other. */
void simnet_cut(struct simnet *n, unsigned from, unsigned to, bool is_cut);
bool simnet_is_cut(const struct simnet *n, unsigned from, unsigned to);

/* When something arrives anywhere next; INT64_MAX: nothing is under way. */
int64_t simnet_next_us(const struct simnet *n);
/* Lets arrive what is due. */
void simnet_step(struct simnet *n);
/* Whether net_fd() of the process there is readable. */
bool simnet_is_readable(const struct simnet *n, unsigned host);

/* What the process there gave tcp_open() as admit_ctx; NULL: there is none. */
void *simnet_owner(const struct simnet *n, unsigned host);

struct simnet_counts {
	uint64_t sent, arrived, lost, twice, overtaken, met, parted, gone, refused;
};
void simnet_counts(const struct simnet *n, struct simnet_counts *ret);

#endif

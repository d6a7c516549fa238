/*
 * The gateways that are advertised to clients as brokers. Each `topicfs kafka` periodically
 * registers its address through cluster/control, and cluster/brokers lists the addresses. Clients
 * therefore see the real leaders, and all members of a group reach the same gateway.
 *
 * A gateway is unregistered if it lacks the permission, if another gateway is registered with its
 * broker, or if it listens on a wildcard address. It then advertises only itself, as the leader of
 * every partition. This works because any mount can serve any partition.
 *
 * A gateway that has exited, or whose broker is down, stays listed for a few seconds but leads no
 * partitions and coordinates no groups. librdkafka 2.16 waits forever for a group coordinator that
 * disappears from the metadata.
 */
#ifndef TOPICFS_KAFKA_NODES_H
#define TOPICFS_KAFKA_NODES_H

#include "gateway/kafka/call.h"

struct node {
	int32_t id;
	struct word place;     /* HOST:PORT */
	struct word listeners; /* a list as in protocol/place.h, or "-" */
	bool is_down;	       /* the gateway or its broker went down recently */
};

struct nodes {
	struct buf text; /* one line per gateway: "ID HOST:PORT LISTENERS", optionally " down" */
	int32_t self;
};

/* Reads the current gateways, including this one. */
void nodes_read(struct call *q, struct nodes *ret);
/* Like nodes_read(), outside a request. Returns false if the list cannot be read or this gateway is
 * unregistered. */
MUST_CHECK bool nodes_look(const struct kafka *k, struct nodes *ret);
void nodes_fini(struct nodes *all);
struct node nodes_self(const struct nodes *all);
/* The node ID of the gateway at this address, whether or not it is listed. */
int32_t nodes_id(const struct nodes *all, struct word place);
/* The gateway's address for the client's listener; empty if it has no such listener. */
struct word nodes_address(const struct nodes *all, const struct node *n, const struct client *c,
			  char scratch[SOCKET_ADDRESS_LEN]);
/* Chooses the coordinator for a transactional ID, or for a group that has no members yet. */
struct node nodes_choose(const struct nodes *all, struct word key);

/* The gateway that the others choose if they consider this one down. Its ID is 0 if there is none.
 */
struct node nodes_choose_other(const struct nodes *all, struct word key);

/* Updates k->is_cut_off and k->has_new_gateways. */
void nodes_watch(struct kafka *k);
/* Registers this gateway's address or, if `ends` is set, announces its shutdown. Not
 * thread-safe. */
void nodes_tell(struct kafka *k, bool ends);

#endif

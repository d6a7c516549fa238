/*
 * The gateways that are advertised to clients as brokers. Each `topicfs kafka` periodically
 * registers its address with its broker, and the brokers exchange the addresses.
 *
 * A gateway is *alone* if it lacks the permission to register, if another gateway is registered
 * with its broker, or if it listens on a wildcard address. Its clients then see only that gateway,
 * as the leader of every partition. This works because any broker can serve any partition.
 *
 * A gateway that has exited, or whose broker is down, stays listed for a few seconds but leads no
 * partitions. librdkafka 2.16 waits forever for a group coordinator that disappears from the
 * metadata.
 */
#ifndef TOPICFS_DAEMON_KAFKA_GATEWAYS_H
#define TOPICFS_DAEMON_KAFKA_GATEWAYS_H

#include "daemon/kafka/connection.h"

struct gateway {
	int32_t id;
	/* HOST:PORT of the client's listener; empty if the broker has no gateway with that listener
	 */
	struct word place;
	const char *rack;
	bool is_down; /* the gateway or its broker */
	bool is_broker_down;
};

/* It borrows from the broker's state, so it is valid for one step. */
struct gateways {
	struct gateway *v; /* owned; one for each broker */
	uint32_t cnt;
	int32_t self;
	bool is_alone;
	bool hides_leaders; /* of the partitions from which this broker is cut off */
	bool hides_down;    /* Metadata omits the other gateways that are down */
	bool lists_fenced;  /* see gateways_add_fenced() */
};

/* The gateways as the connection's client sees them. Fails with -ENOMEM. */
MUST_CHECK int gateways_get(const struct connection *c, struct gateways *ret);
/* Gives each gateway that is down its last known place, which stays empty if there is none. */
void gateways_add_fenced(struct gateways *all, const struct connection *c);
void gateways_fini(struct gateways *all);
/* Returns NULL if there is no such broker. */
const struct gateway *gateways_find(const struct gateways *all, uint32_t node);
/* Whether the broker has a gateway that is up. */
bool gateways_has(const struct gateways *all, uint32_t node);

#endif

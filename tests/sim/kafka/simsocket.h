/*
 * A program's connection to the Kafka service of a simulated broker (simcluster.h). It takes the
 * place of the gateway and the Unix socket. The broker touches its stream only while it runs.
 */
#ifndef TOPICFS_TESTS_SIMSOCKET_H
#define TOPICFS_TESTS_SIMSOCKET_H

#include "lib/protocol/api.h"
#include "tests/sim/lib/simcluster.h"

struct simsocket;

/* Connects as root to a broker that is up. */
struct simsocket *simsocket_open(struct program *p, struct fleet_broker *b);
/* The same for a gateway that registers as `place`, which is HOST:PORT. */
struct simsocket *simsocket_open_as(struct program *p, struct fleet_broker *b, const char *place);
/* Accepts NULL. Requests that the broker has not read yet are dropped. */
void simsocket_close(struct simsocket *s);
/* Writes a request header. The caller then writes the body with out_*() on the result. */
struct call *simsocket_begin(struct simsocket *s, enum api_key key, int16_t version);
/* Sends that request, without waiting. */
void simsocket_send(struct simsocket *s);
/* Waits for the next response. *ret is positioned at its body, which is valid until the next call.
 * Fails with -ETIMEDOUT, or with -ENOTCONN if the connection has ended. */
int simsocket_receive(struct simsocket *s, int64_t timeout_us, struct call *ret);

/* These two relay frames, without their length prefixes, and never wait. A response is valid until
 * the next call. simsocket_take() fails with -ETIMEDOUT if there is none, or with -ENOTCONN. */
void simsocket_put(struct simsocket *s, struct word request);
int simsocket_take(struct simsocket *s, struct word *ret);

/* Called by the broker at the start of a round. */
void simsockets_serve(struct simcluster *c, struct fleet_broker *b);
void simsockets_fini(struct simcluster *c);

/* Sends OffsetCommit for partition 0 without joining the group. Returns Kafka's error code, or a
 * negative errno. */
int simsocket_commit(struct program *p, struct fleet_broker *b, const char *group,
		     const char *topic, int64_t offset, int32_t leader_epoch);

#endif

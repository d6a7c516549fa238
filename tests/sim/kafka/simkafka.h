/*
 * Kafka clients without transactions, as programs of the simulated cluster. The checks of all
 * writers and readers apply to them (simcluster.h).
 */
#ifndef TOPICFS_TESTS_SIMKAFKA_H
#define TOPICFS_TESTS_SIMKAFKA_H

#include "tests/sim/kafka/simsocket.h"

/* An idempotent producer with up to five batches in flight. It writes as writer p->number. After an
 * error, a timeout or a lost connection it resends its unacknowledged batches, often to another
 * broker. No broker may reject its sequence numbers, and each record must be stored at the
 * acknowledged offset. */
void simkafka_producer(struct program *p);
/* A consumer of all test topics, with a fetch session. An offset that any reader has reached is
 * never out of range. */
void simkafka_consumer(struct program *p);

#endif

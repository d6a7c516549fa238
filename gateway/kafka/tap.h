/*
 * What a connection has open of a partition: between two requests of a client, its streams stay
 * where they stand.
 */
#ifndef TOPICFS_KAFKA_TAP_H
#define TOPICFS_KAFKA_TAP_H

#include "gateway/kafka/call.h"

/* The one of that partition, and of that session of transactions/ (empty: of none), which is made
 * where it is missing. NULL without memory. It stays until KAFKA_TAPS_MAX others were asked for. */
struct tap *tap_get(struct taps *all, struct word transaction, const char *topic,
		    int32_t partition);
/* Closes its files. */
void tap_reset(struct tap *t);
void taps_fini(struct taps *all);

#endif

/*
 * A connection's open partitions ("taps"). Their files stay open and keep their positions between
 * requests.
 */
#ifndef TOPICFS_KAFKA_TAP_H
#define TOPICFS_KAFKA_TAP_H

#include "gateway/kafka/call.h"

/* Finds or creates the tap for a partition and a session in transactions/ (empty for none). Returns
 * NULL if out of memory. With KAFKA_TAPS_MAX taps, the least recently used one is evicted. */
struct tap *tap_get(struct taps *all, struct word transaction, const char *topic,
		    int32_t partition);
/* Closes the tap's files. */
void tap_reset(struct tap *t);
void taps_fini(struct taps *all);

#endif

/*
 * The ids of producers that have no transactional id. base/producer_id.h explains why they
 * are unique.
 */
#ifndef TOPICFS_KAFKA_IDEMPOTENT_ID_H
#define TOPICFS_KAFKA_IDEMPOTENT_ID_H

#include "gateway/client/mount.h"

/* As in Kafka, a producer always gets a new id, so that it cannot claim another producer's. Returns
 * ERROR_NONE or a retriable error. Thread-safe. */
int idempotent_id_next(const struct mount *m, int64_t *ret);

#endif

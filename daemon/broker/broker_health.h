/*
 * The broker's side of `health`: it scans the modules, and keeps the result.
 */
#ifndef TOPICFS_DAEMON_BROKER_HEALTH_H
#define TOPICFS_DAEMON_BROKER_HEALTH_H

#include "daemon/broker/broker.h"

MUST_CHECK int broker_health_init(struct broker *b);
void broker_health_fini(struct broker *b);
/* Scans every few seconds, so that `since` is accurate without a reader. */
void broker_health_tick(struct broker *b);
void broker_health_backend(struct backend *ret);
void broker_health_metrics(struct broker *b, struct buf *out);

#endif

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
/* Handles FORWARDED_ASK_HEALTH and FORWARDED_HEALTH. */
void broker_health_on_message(struct broker *b, uint32_t node, const struct forwarded *head,
			      const void *data, size_t len);
void broker_health_metrics(struct broker *b, struct buf *out);

#endif

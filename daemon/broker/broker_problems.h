/*
 * The conditions of `health` that concern this broker's process, disk and replicas.
 */
#ifndef TOPICFS_DAEMON_BROKER_PROBLEMS_H
#define TOPICFS_DAEMON_BROKER_PROBLEMS_H

#include "daemon/broker/broker.h"
#include "daemon/host/health.h"

void broker_problems(struct broker *b, struct health *h);

#endif

/*
 * Wakes a librdkafka producer that hangs between AddOffsetsToTxn and TxnOffsetCommit.
 *
 * librdkafka discards its brokers if all seem to be down, which a rolling restart can cause. It
 * then waits for the discarded group coordinator, and looks for another only if some connection
 * opens or closes at least a second later (its issues 5511 and 5456).
 *
 * If a connection stays silent after librdkafka's AddOffsetsToTxn, this broker therefore asks the
 * transaction's coordinator whether the offsets have arrived. If not, it closes the connection. No
 * request is in progress on it, so the client only reconnects.
 */
#ifndef TOPICFS_DAEMON_KAFKA_OFFSETS_WATCH_H
#define TOPICFS_DAEMON_KAFKA_OFFSETS_WATCH_H

#include "daemon/kafka/request.h"

/* A DescribeTransactions with this client ID gets this state if the offsets have arrived. */
#define OFFSETS_PROBE_CLIENT "\n offsets probe"
#define OFFSETS_PROBE_STATE "HasOffsets"

struct offsets_watch;

/* Call when the response to AddOffsetsToTxn is sent. */
void offsets_watch_start(const struct request *r);
/* Call when the client sends a request or leaves. */
void offsets_watch_stop(struct connection *c);

#endif

/*
 * Transactional Kafka producers in a simulated cluster (simcluster.h). They send each request to
 * any broker, give up on slow responses, and retry on a new connection, as real clients do. These
 * guarantees must hold under any broker or network fault, including a blackout:
 *
 * - A committed transaction is visible completely, exactly once and in order, with its offsets.
 * - No record is visible before its commit is requested, and none after an abort.
 * - An open transaction survives every fault, and a producer is never fenced by its own retries.
 * - With transaction.version 2, a request of an earlier transaction has no effect.
 * - A batch's reported offset is the same for a retry. Without a blackout, it is a lower bound.
 */
#ifndef TOPICFS_TESTS_SIMTRANSACT_H
#define TOPICFS_TESTS_SIMTRANSACT_H

#include "tests/sim/kafka/simsocket.h"

#define TRANSACT_TOPIC "staged"
#define TRANSACT_PARTS 4U

/* ---- simtransact_client.c: requests. The results are Kafka error codes or negative errnos. ----
 */

struct transact_client {
	struct program *program;
	const char *id;
	const char *topic; /* NULL: TRANSACT_TOPIC */
	int64_t producer;
	int16_t epoch;
	bool is_v2; /* it uses the requests of transaction.version 2 */
	struct simsocket *socket;
	struct fleet_broker *broker; /* for new connections; NULL: any */
	int64_t timeout_us;
};

/* Its records have the values "TRANSACTION INDEX", and keys of key_len bytes. */
struct transact_batch {
	unsigned partition, transaction, first_idx, cnt;
	uint32_t sequence, key_len;
	uint8_t codec;
	const uint8_t *keys; /* the keys of all records, in sequence; NULL: zeros */
	int64_t offset;	     /* from the response */
};

/* Each of these sends one request, or several batches at once, and waits for the response. */
int transact_init(struct transact_client *k);
int transact_begin(struct transact_client *k);
int transact_send(struct transact_client *k, struct transact_batch *v, unsigned cnt);
/* Commits offset 0 of partition 0, with the transaction's number as metadata. */
int transact_offsets(struct transact_client *k, const char *group, unsigned transaction);
int transact_finish(struct transact_client *k, bool commits);
void transact_disconnect(struct transact_client *k);
/* Whether a client sends the request again. If so, this disconnects and backs off. */
bool transact_retries(struct transact_client *k, int result);

/* Repeats the request until it succeeds. No other result is correct. */
#define TRANSACT_RETRY(k, request)                                                                 \
	do {                                                                                       \
		int result;                                                                        \
                                                                                                   \
		while (transact_retries(k, result = (request)))                                    \
			(k)->program->c->seen.kafka_retried++;                                     \
		if (result)                                                                        \
			simcluster_fail((k)->program->c, "%s fails with %d", #request, result);    \
	} while (0)

/* ---- simtransact.c: the workload ---- */

/* Creates the topic and starts the programs. */
void transactors_begin(struct simcluster *c);
/* A program that checks the final contents on all mounts. */
void transactors_check(struct program *p);
/* Fails unless the staged data of all transactions is deleted soon. */
void transact_await_trim(struct program *p);
/* Committed records may be appended again, at other offsets. */
void transactors_on_blackout(struct simcluster *c);
void transactors_fini(struct simcluster *c);

#endif

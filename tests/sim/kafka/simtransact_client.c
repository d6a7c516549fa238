#include "tests/sim/kafka/simtransact.h"

#include "daemon/core/host.h"
#include "lib/record/record_wire.h"
#include "tests/lib/fixtures/add_original.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* Longer than any test. */
#define TRANSACTION_TIMEOUT_MS 900000
#define AT_ATTRIBUTES 21
#define AT_PRODUCER 43

void transact_disconnect(struct transact_client *k)
{
	simsocket_close(k->socket);
	k->socket = NULL;
}

bool transact_retries(struct transact_client *k, int result)
{
	if (result >= 0 && result != ERROR_COORDINATOR_NOT_AVAILABLE &&
	    result != ERROR_CONCURRENT_TRANSACTIONS && result != ERROR_NOT_LEADER &&
	    result != ERROR_REQUEST_TIMED_OUT && result != ERROR_NOT_ENOUGH_REPLICAS &&
	    result != ERROR_KAFKA_STORAGE)
		return false;
	/* Kafka clients keep their connection after this error. */
	if (result != ERROR_CONCURRENT_TRANSACTIONS)
		transact_disconnect(k);
	program_sleep(k->program, 20000 + (int64_t)program_rnd(k->program, 80000));
	return true;
}

static struct call *begin_request(struct transact_client *k, enum api_key key, int16_t version)
{
	struct call *q;

	while (!k->socket) {
		struct fleet_broker *b = k->broker ? k->broker : program_mount(k->program);

		if (b)
			k->socket = simsocket_open(k->program, b);
		else
			program_sleep(k->program, 10000);
	}
	q = simsocket_begin(k->socket, key, version);
	out_str(q, k->id);
	return q;
}

static void out_producer(struct call *q, const struct transact_client *k)
{
	out_i64(q, k->producer);
	out_i16(q, k->epoch);
}

/* Starts an array with one topic and one partition. */
static void out_partition(struct call *q, const struct transact_client *k, unsigned partition)
{
	out_cnt(q, 1);
	out_str(q, k->topic ? k->topic : TRANSACT_TOPIC);
	out_cnt(q, 1);
	out_i32(q, (int32_t)partition);
}

static void in_partition(struct call *q)
{
	in_cnt(q);
	in_text(q);
	in_cnt(q);
	in_i32(q);
}

/* Ends and sends the request. Returns the first error code of the response. */
static int exchange(struct transact_client *k, struct call *q, const char *what, struct call *ret)
{
	int r;

	out_tags(q);
	simsocket_send(k->socket);
	r = simsocket_receive(k->socket, k->timeout_us, ret);
	if (!r) {
		in_i32(ret); /* throttle time */
		if (ret->key == API_ADD_PARTITIONS_TO_TXN || ret->key == API_TXN_OFFSET_COMMIT)
			in_partition(ret);
		r = in_i16(ret);
		MUST(k->program, !ret->in.err);
	}
	simcluster_note(k->program->c, k->id, "%s = %d", what, r);
	return r;
}

int transact_init(struct transact_client *k)
{
	struct call *q = begin_request(k, API_INIT_PRODUCER_ID, 5), response;
	int r;

	out_i32(q, TRANSACTION_TIMEOUT_MS);
	out_producer(q, k);
	r = exchange(k, q, "InitProducerId", &response);
	if (!r) {
		k->producer = in_i64(&response);
		k->epoch = in_i16(&response);
	}
	return r;
}

int transact_begin(struct transact_client *k)
{
	struct call *q = begin_request(k, API_ADD_PARTITIONS_TO_TXN, 3), response;

	out_producer(q, k);
	out_partition(q, k, 0);
	out_tags(q);
	return exchange(k, q, "AddPartitionsToTxn", &response);
}

int transact_offsets(struct transact_client *k, const char *group, unsigned transaction)
{
	struct call *q = begin_request(k, API_TXN_OFFSET_COMMIT, k->is_v2 ? 5 : 2), response;
	char metadata[16];

	snprintf(metadata, sizeof(metadata), "%u", transaction);
	out_str(q, group);
	out_producer(q, k);
	if (k->is_v2) {
		out_i32(q, -1); /* the generation, and the member and instance IDs */
		out_str(q, "");
		out_str(q, NULL);
	}
	out_partition(q, k, 0);
	out_i64(q, 0);
	out_i32(q, -1);
	out_str(q, metadata);
	out_tags(q);
	out_tags(q);
	return exchange(k, q, "TxnOffsetCommit", &response);
}

int transact_finish(struct transact_client *k, bool commits)
{
	struct call *q = begin_request(k, API_END_TXN, k->is_v2 ? 5 : 4), response;
	int64_t producer;
	int r;

	out_producer(q, k);
	out_i8(q, (int8_t)commits);
	r = exchange(k, q, commits ? "commit" : "abort", &response);
	producer = !r && k->is_v2 ? in_i64(&response) : -1;
	if (producer >= 0) {
		k->producer = producer;
		k->epoch = in_i16(&response);
	}
	return r;
}

static void encode(const struct transact_client *k, const struct transact_batch *b, struct buf *out)
{
	struct wire_writer w = { .out = out, .omits_crc = true };
	uint8_t *key = calloc(b->key_len + 1, 1);
	char value[24];

	ASSERT(key);
	for (unsigned i = 0; i < b->cnt; i++) {
		int len = snprintf(value, sizeof(value), "%04u %03u", b->transaction,
				   b->first_idx + i);

		if (b->keys)
			memcpy(key, b->keys + (size_t)i * b->key_len, b->key_len);
		wire_put_record(&w, &(struct record){ .value = (const uint8_t *)value,
						      .value_len = (uint32_t)len,
						      .key = key,
						      .key_len = b->key_len,
						      .timestamp_ms = 1769900000000LL,
						      .offset = i });
	}
	wire_end(&w);
	free(key);
	ASSERT(!buf_err(out));
	le16_store(out->data + AT_ATTRIBUTES, htobe16(WIRE_TRANSACTIONAL));
	le64_store(out->data + AT_PRODUCER, htobe64((uint64_t)k->producer));
	le16_store(out->data + AT_PRODUCER + 8, htobe16((uint16_t)k->epoch));
	le32_store(out->data + AT_PRODUCER + 10, htobe32(b->sequence));
	add_original(out, b->codec);
}

int transact_send(struct transact_client *k, struct transact_batch *v, unsigned cnt)
{
	int r = 0;

	for (unsigned i = 0; i < cnt; i++) {
		struct call *q = begin_request(k, API_PRODUCE, k->is_v2 ? 12 : 8);
		struct buf batch = { 0 };

		encode(k, &v[i], &batch);
		out_i16(q, -1);
		out_i32(q, 30000);
		out_partition(q, k, v[i].partition);
		out_bytes(q, batch.data, batch.len);
		for (unsigned level = 0; level < 3; level++)
			out_tags(q);
		buf_fini(&batch);
		simsocket_send(k->socket);
	}
	for (unsigned i = 0; !r && i < cnt; i++) {
		struct call response;

		r = simsocket_receive(k->socket, k->timeout_us, &response);
		if (!r) {
			in_partition(&response);
			r = in_i16(&response);
			v[i].offset = in_i64(&response);
		}
		simcluster_note(k->program->c, k->id, "Produce %u %u to %u, sequence %u = %d",
				v[i].transaction, v[i].first_idx, v[i].partition, v[i].sequence, r);
	}
	if (r)
		transact_disconnect(k);
	return r;
}

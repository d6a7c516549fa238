/*
 * Fault-injection test of Kafka transactions on a single broker. Each transaction appends its
 * number to two topics and commits a group's offset. Every second one is large enough for the data
 * log. The first topic gets several batches, plain and compressed. The broker is stopped at its
 * n-th disk call by a kill or by a power loss, or that call fails. It may restart with another
 * compression.type.
 *
 * Like Flink, the producer then repeats the commit if all its batches were acknowledged. That must
 * succeed unless the power was lost before the commit was acknowledged. Afterwards, exactly the
 * committed transactions must be present, in both topics and in the offset.
 */
#include "daemon/kafka/connection.h"
#include "lib/record/record_wire.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"
#include "tests/lib/fixtures/add_original.h"
#include "tests/lib/fixtures/part.h"
#include "tests/sim/lib/simmount.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TRANSACTIONS 4U
#define LARGE_KEY_LEN 270000U
#define CASES 60U
/* Long enough for the commits to be removed and the data log to be trimmed. */
#define REST_US 3500000
#define ANSWER_MAX_US 60000000

/* The batches of each transaction in topic a. */
static const uint8_t codecs_of_a[] = { WIRE_LZ4,  WIRE_PLAIN, WIRE_ZSTD,  WIRE_SNAPPY, WIRE_LZ4,
				       WIRE_GZIP, WIRE_LZ4,   WIRE_PLAIN, WIRE_LZ4 };
#define A_CNT ((unsigned)ARRAY_CNT(codecs_of_a))

enum step {
	STEP_RECOVER,
	STEP_INIT,
	STEP_CHECK,
	STEP_BEGIN,
	STEP_A,
	STEP_B,
	STEP_OFFSETS,
	STEP_COMMIT,
	STEP_REST
};

struct run {
	struct simmount m;
	struct simdisk *sim;
	struct broker_options options;
	struct request_owner owner;
	struct streams streams; /* without a memory budget */
	struct socket_stream gateway;
	struct connection connection;
	struct request *request;
	enum step step;
	int64_t since_us, producer;
	int16_t epoch;
	uint32_t sequence, sequence_of_a;
	unsigned committed, goal;
	bool is_prepared; /* the next transaction is complete, and its commit is unanswered */
	bool has_lost_power, may_fail, is_checked;
};

static struct be_topic *topic(const struct run *r, const char *name)
{
	return host_topic_find(r->m.fs->host, name);
}

/* ---- Checks ---- */

/* Counts a topic's transactions, which must be 1, 2, 3, ... and have `each` records. */
static unsigned count(const struct run *r, const char *name, unsigned each)
{
	struct be_partition *p = topic(r, name)->parts[0];
	struct be_why why;

	assert_int_equal(part_open_now(READ_NOW, p, &why), 0);
	for (int64_t off = 0; off < part_view(p)->end; off++) {
		const struct batch *b;

		assert_int_equal(part_batch(READ_NOW, p, off, &b), 0);
		assert_in_range(b->head.cnt, 1, each);
		assert_int_equal(b->recs[off - b->head.base_offset].value[0], '1' + off / each);
		assert_int_equal(b->recs[off - b->head.base_offset].value[1], 'a' + off % each);
	}
	assert_int_equal(part_view(p)->end % each, 0);
	return (unsigned)part_view(p)->end / each;
}

static void check(struct run *r)
{
	struct be_group *g = be_group_find(r->m.fs->host, "g");
	struct buf text = { 0 };
	struct be_why why;

	assert_int_equal(count(r, "a", A_CNT), r->committed);
	assert_int_equal(count(r, "b", 1), r->committed);
	if (g)
		assert_int_equal(be_group_offset_text(READ_NOW, r->m.fs->host, g, topic(r, "a"), 0,
						      &text, &why),
				 0);
	/* "0 NUMBER\n" */
	assert_int_equal(text.len ? text.data[2] - '0' : 0, r->committed);
	buf_fini(&text);
	r->is_checked = true;
}

/* ---- Requests ---- */

static void out_partition(struct call *q, const char *name)
{
	out_cnt(q, 1);
	out_str(q, name);
	out_cnt(q, 1);
	out_i32(q, 0);
}

static void out_batch(struct call *q, const struct run *r)
{
	static const uint8_t key[LARGE_KEY_LEN];
	const uint8_t value[] = { (uint8_t)('1' + r->committed), 'a' + r->sequence_of_a % A_CNT };
	struct buf batch = { 0 };
	struct wire_writer w = { .out = &batch, .omits_crc = true };

	wire_put_record(&w, &(struct record){ .value = value,
					      .value_len = sizeof(value),
					      .key = key,
					      .key_len = r->committed % 2 && r->step == STEP_B
								 ? sizeof(key)
								 : 0,
					      .timestamp_ms = simmount_now_ms(&r->m) });
	wire_end(&w);
	le16_store(batch.data + 21, htobe16(WIRE_TRANSACTIONAL));
	le64_store(batch.data + 43, htobe64((uint64_t)r->producer));
	le16_store(batch.data + 51, htobe16((uint16_t)r->epoch));
	le32_store(batch.data + 53, htobe32(r->step == STEP_A ? r->sequence_of_a : r->sequence));
	if (r->step == STEP_A)
		add_original(&batch, codecs_of_a[r->sequence_of_a % A_CNT]);
	out_bytes(q, batch.data, batch.len);
	buf_fini(&batch);
}

static void out_body(struct call *q, const struct run *r)
{
	const char number[] = { (char)('1' + r->committed), '\0' };

	out_str(q, "x");
	if (q->key == API_INIT_PRODUCER_ID) {
		out_i32(q, 900000);
		return;
	}
	if (q->key == API_PRODUCE) {
		out_i16(q, -1);
		out_i32(q, 30000);
		out_partition(q, r->step == STEP_A ? "a" : "b");
		out_batch(q, r);
		return;
	}
	if (q->key == API_TXN_OFFSET_COMMIT)
		out_str(q, "g");
	out_i64(q, r->producer);
	out_i16(q, r->epoch);
	if (q->key == API_END_TXN)
		out_i8(q, true);
	else
		out_partition(q, "a");
	if (q->key == API_TXN_OFFSET_COMMIT) {
		out_i64(q, 0);
		out_str(q, number);
	}
}

static void send(struct run *r)
{
	static const int16_t keys[] = { [STEP_RECOVER] = API_END_TXN,
					[STEP_INIT] = API_INIT_PRODUCER_ID,
					[STEP_BEGIN] = API_ADD_PARTITIONS_TO_TXN,
					[STEP_A] = API_PRODUCE,
					[STEP_B] = API_PRODUCE,
					[STEP_OFFSETS] = API_TXN_OFFSET_COMMIT,
					[STEP_COMMIT] = API_END_TXN };
	struct broker *b = broker_of(r->m.fs->host);
	struct buf request = { 0 };
	struct call q = { .key = keys[r->step], .out = &request };

	out_i16(&q, q.key);
	out_i16(&q, q.key == API_PRODUCE ? 3 : 0);
	out_i32(&q, 0);
	out_str(&q, "");
	out_body(&q, r);
	r->request = request_start(&b->front, &r->owner, &r->connection, &(struct identity){ 0 },
				   request.data, request.len);
	assert_non_null(r->request);
	buf_fini(&request);
}

/* Returns the error code of the finished request. */
static int take_response(struct run *r)
{
	const struct buf *response = &r->request->response;
	int16_t key = r->request->q.key;
	size_t from_end = key == API_PRODUCE ? 22 : key == API_INIT_PRODUCER_ID ? 12 : 2;
	struct call q = { 0 };
	int error;

	assert_false(r->request->is_rejected);
	cur_init(&q.in, response->data + response->len - from_end, from_end);
	error = in_i16(&q);
	if (!error && key == API_INIT_PRODUCER_ID) {
		r->producer = in_i64(&q);
		r->epoch = in_i16(&q);
		r->sequence = r->sequence_of_a = 0;
	}
	request_release(r->request);
	r->request = NULL;
	return error;
}

static void advance(struct run *r, int error)
{
	/* The producer repeats the request. */
	if ((error == ERROR_CONCURRENT_TRANSACTIONS) ||
	    (r->may_fail && (error == ERROR_COORDINATOR_NOT_AVAILABLE ||
			     error == ERROR_KAFKA_STORAGE || error == ERROR_NOT_LEADER)))
		return;
	if (r->step != STEP_RECOVER || !r->has_lost_power || error != ERROR_UNKNOWN_PRODUCER_ID)
		assert_int_equal(error, 0);
	if (r->step == STEP_A && ++r->sequence_of_a % A_CNT)
		return;
	r->is_prepared = r->step == STEP_OFFSETS;
	r->committed += !error && (r->step == STEP_COMMIT || r->step == STEP_RECOVER);
	r->sequence += r->step == STEP_B;
	r->step = r->step == STEP_COMMIT ? STEP_BEGIN : r->step + 1;
	r->since_us = r->m.now_us;
}

static bool has_topic(struct run *r, const char *name)
{
	struct be_why why;

	if (!topic(r, name) &&
	    !be_topic_create(r->m.fs->host, name, &(struct be_caller){ 0 }, 0755, NULL, &why))
		fail_msg("the topic is created without a wait");
	return topic(r, name);
}

static bool next(void *ctx)
{
	struct run *r = ctx;

	assert_true(r->m.now_us - r->since_us < ANSWER_MAX_US);
	if (!has_topic(r, "a") || !has_topic(r, "b") || (r->request && !r->request->is_finished))
		return false;
	if (r->request)
		advance(r, take_response(r));
	if (r->step == STEP_CHECK && !r->may_fail)
		check(r);
	if (r->step == STEP_CHECK)
		r->step++;
	if (r->step == STEP_BEGIN && r->committed >= r->goal)
		r->step = STEP_REST;
	if (r->step != STEP_REST) {
		send(r);
		return true;
	}
	if (!r->may_fail || r->m.now_us - r->since_us >= REST_US)
		simmount_end(&r->m);
	return false;
}

static void on_progress(struct request_owner *owner, struct request *request)
{
	/* A sleeping broker would not ask for the next request. */
	CONTAINER_OF(owner, struct run, owner)->m.idle = 0;
}

static void answered(void *ctx, uint64_t unique, int err, const void *data, size_t len)
{
	fail_msg("the mount has no requests");
}

/* ---- Broker runs ---- */

/* The faults happen in a run with may_fail. */
static int live(struct run *r, unsigned goal, bool may_fail)
{
	r->step = r->is_prepared ? STEP_RECOVER : STEP_INIT;
	r->request = NULL;
	r->goal = goal;
	r->may_fail = may_fail;
	r->is_checked = false;
	r->since_us = r->m.now_us;
	r->m.disk->nowait = false;
	return simmount_run(&r->m, &r->options);
}

static struct run *run_new(uint64_t seed)
{
	struct run *r = calloc(1, sizeof(*r));

	assert_non_null(r);
	r->sim = simdisk_new(seed);
	r->owner.on_progress = on_progress;
	r->gateway.streams = &r->streams;
	r->gateway.is_trusted = true;
	r->connection.stream = &r->gateway;
	r->m = (struct simmount){ .disk = simdisk_disk(r->sim),
				  .sim = r->sim,
				  .rnd = seed,
				  .next = next,
				  .answered = answered,
				  .ctx = r };
	r->options = (struct broker_options){ .mount = "/simulated",
					      .data = ".",
					      .node = 1,
					      .rack = "",
					      .listen = "",
					      .cluster = "",
					      .log_level = LOG_NONE };
	config_init(&r->options.config);
	r->options.config.offsets_partitions = 1;
	r->options.config.journal_bytes = seed % 2 ? 1024 * 1024 : 0;
	assert_int_equal(live(r, 0, false), 0);
	return r;
}

static void run_free(struct run *r)
{
	simdisk_free(r->sim);
	free(r);
}

static void stop_at(struct run *r, uint64_t n)
{
	static const enum simdisk_fate fates[] = { SIMDISK_MIXED, SIMDISK_LOSE, SIMDISK_KEEP,
						   SIMDISK_GARBLE };
	uint64_t how = (n * 2654435761U >> 8) % (ARRAY_CNT(fates) + 2);

	simdisk_stop_after(r->sim, n);
	live(r, TRANSACTIONS, true);
	r->has_lost_power = how < ARRAY_CNT(fates);
	if (r->has_lost_power) {
		simdisk_set_fate(r->sim, fates[how]);
		simdisk_crash(r->sim, n);
	} else {
		simdisk_kill(r->sim);
	}
	simdisk_stop_after(r->sim, UINT64_MAX);
}

static void fail_at(struct run *r, uint64_t n)
{
	simdisk_fail(r->sim, n, 1, n % 2 ? -EIO : -ENOSPC);
	live(r, TRANSACTIONS, true);
	simdisk_fail(r->sim, 0, 0, 0);
	simdisk_kill(r->sim);
}

static void stop_compressing(struct run *r)
{
	static const char line[] = "compression.type=uncompressed";
	char message[SENTENCE_MAX];

	assert_int_equal(config_set(&r->options.config, line, strlen(line), message), 0);
}

static void sweep(void (*fault)(struct run *r, uint64_t n))
{
	const char *text = getenv("TOPICFS_SEED");
	uint64_t seed = text ? strtoull(text, NULL, 10) : (uint64_t)getpid();
	struct run *r = run_new(seed);
	uint64_t begin = simdisk_call_cnt(r->sim), calls, stride;

	assert_int_equal(live(r, TRANSACTIONS, true), 0);
	assert_int_equal(r->committed, TRANSACTIONS);
	calls = simdisk_call_cnt(r->sim) - begin;
	run_free(r);
	stride = getenv("TOPICFS_LONG") ? 1 : MAX(calls / part_if_short(CASES), 1U);
	printf("# seed %llu, every %lluth of %llu calls\n", (unsigned long long)seed,
	       (unsigned long long)stride, (unsigned long long)calls);
	for (uint64_t n = seed % stride; n <= calls; n += stride) {
		r = run_new(seed);
		fault(r, n);
		if (n / stride % 3 == 0)
			stop_compressing(r);
		assert_int_equal(live(r, r->committed + 2, false), 0);
		assert_int_equal(live(r, 0, false), 0);
		assert_true(r->is_checked);
		run_free(r);
	}
}

static void test_a_stop_leaves_whole_transactions(void **state)
{
	sweep(stop_at);
}

static void test_a_failed_call_leaves_whole_transactions(void **state)
{
	sweep(fail_at);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_stop_leaves_whole_transactions),
		cmocka_unit_test(test_a_failed_call_leaves_whole_transactions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

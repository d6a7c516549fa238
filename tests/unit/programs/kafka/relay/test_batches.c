/* Tests the conversion of the batches in Produce requests and Fetch responses. */
#include "programs/kafka/relay/batches.h"

#include "lib/protocol/api.h"
#include "lib/protocol/socket.h"
#include "programs/kafka/limits.h"

#include <endian.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* One tagged field: tag 5, with two bytes. */
#define TAGS "\1\5\2xy"
#define TAGS_LEN 5

static struct word word_in(const struct buf *b)
{
	return (struct word){ (const char *)b->data, b->len };
}

/* Appends a batch whose records are len zeros. They are compressed only if codecs is set. */
static void put_batch(struct buf *out, struct codecs *codecs, uint16_t kind, size_t len,
		      int64_t producer)
{
	struct buf zeros = { 0 };
	size_t start = out->len;

	wire_put_head(out, &(struct wire_batch){ .base_offset = 99,
						 .attributes = kind,
						 .producer_id = producer,
						 .cnt = 1 });
	buf_put_zero(codecs && kind ? &zeros : out, len);
	if (zeros.len)
		assert_true(codec_pack(codecs, kind, word_in(&zeros), out));
	wire_seal(out, start);
	buf_fini(&zeros);
}

static void put_tags(struct call *q)
{
	buf_put(q->out, TAGS, q->is_flexible ? TAGS_LEN : 0);
}

static void assert_tags(struct call *q)
{
	if (q->is_flexible)
		assert_memory_equal(cur_get(&q->in, TAGS_LEN), TAGS, TAGS_LEN);
}

static void put_topic(struct call *q, int32_t partition_cnt)
{
	out_cnt(q, 1);
	if (q->version >= 13)
		buf_put_zero(q->out, 16);
	else
		out_str(q, "t");
	out_cnt(q, partition_cnt);
}

/* ---- Produce ---- */

/* Converts a request with one batch per partition, and frees the batches. Positions *ret_q at the
 * first partition. */
static struct frame *produce(int16_t version, int16_t acks, struct buf *batches, int32_t cnt,
			     struct call *ret_q)
{
	struct codecs *codecs = codecs_new();
	struct frame *f = frame_new();
	struct call q = { .version = version, .out = &f->bytes };
	size_t head_len;

	socket_frame_begin(q.out);
	out_i16(&q, API_PRODUCE);
	out_i16(&q, version);
	out_i32(&q, 77);
	out_str(&q, "client");
	q.is_flexible = version >= 9;
	put_tags(&q);
	out_str(&q, NULL);
	out_i16(&q, acks);
	out_i32(&q, 1000);
	put_topic(&q, cnt);
	head_len = q.out->len;
	for (int32_t i = 0; i < cnt; i++) {
		out_i32(&q, i);
		out_bytes(&q, batches[i].data, batches[i].len);
		put_tags(&q);
		buf_fini(&batches[i]);
	}
	put_tags(&q);
	put_tags(&q);
	socket_frame_end(q.out, 0);
	assert_int_equal(batches_unpack(codecs, f), 0);
	assert_int_equal(frame_declared(f), frame_body(f).len);
	cur_init(&q.in, f->bytes.data + head_len, f->bytes.len - head_len);
	*ret_q = q;
	codecs_free(codecs);
	return f;
}

/* Checks the next partition. records_len is ignored for a rejected batch. */
static void assert_verdict(struct call *q, int64_t verdict, size_t records_len)
{
	struct call batch = { 0 };
	struct word bytes;

	in_i32(q);
	bytes = in_bytes(q);
	cur_init(&batch.in, bytes.text, bytes.len);
	assert_int_equal(in_i64(&batch), verdict);
	if (verdict >= 0) {
		assert_int_equal(bytes.len, RECORD_WIRE_HEAD_LEN + records_len);
		assert_int_equal(wire_batch_len(bytes.text, bytes.len), bytes.len);
	}
	assert_tags(q);
}

static void check_verdicts(struct codecs *codecs, int16_t version)
{
	struct buf b[11] = { 0 };
	size_t sent[WIRE_ZSTD + 1];
	struct frame *f;
	struct call q;

	for (uint16_t kind = 0; kind <= (uint16_t)WIRE_ZSTD; kind++) {
		put_batch(&b[kind], codecs, kind, 200000, -1);
		sent[kind] = kind ? b[kind].len : 0;
	}
	for (int i = 5; i <= 7; i++)
		put_batch(&b[i], NULL, 0, 100, -1);
	b[5].data[70] ^= 1;
	b[6].data[16] = 1;
	put_batch(&b[7], NULL, 0, 100, -1);
	put_batch(&b[8], NULL, 5, 100, -1);
	put_batch(&b[9], NULL, WIRE_GZIP, 100, -1);
	f = produce(version, -1, b, ARRAY_CNT(b), &q);
	for (int kind = 0; kind < WIRE_ZSTD; kind++)
		assert_verdict(&q, (int64_t)sent[kind], 200000);
	assert_verdict(&q, version >= 7 ? (int64_t)sent[WIRE_ZSTD] : -ERROR_UNSUPPORTED_COMPRESSION,
		       200000);
	assert_verdict(&q, -ERROR_CORRUPT_MESSAGE, 0);
	assert_verdict(&q, -ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT, 0);
	assert_verdict(&q, -ERROR_INVALID_RECORD, 0);
	assert_verdict(&q, -ERROR_UNSUPPORTED_COMPRESSION, 0);
	assert_verdict(&q, -ERROR_CORRUPT_MESSAGE, 0);
	assert_verdict(&q, -ERROR_CORRUPT_MESSAGE, 0); /* no bytes at all */
	assert_tags(&q);
	assert_tags(&q);
	assert_int_equal(cur_left(&q.in), 0);
	frame_free(f);
}

static void test_produce_sets_verdicts(void **state)
{
	struct codecs *codecs = codecs_new();

	check_verdicts(codecs, 3);
	check_verdicts(codecs, 7);
	check_verdicts(codecs, 9);
	codecs_free(codecs);
}

static void test_produce_limits_unpacked_size(void **state)
{
	struct codecs *codecs = codecs_new();
	struct buf b[5] = { 0 };
	struct frame *f;
	struct call q;
	int64_t sent;

	put_batch(&b[0], codecs, WIRE_ZSTD, KAFKA_UNPACKED_MAX + 1, -1);
	put_batch(&b[1], codecs, WIRE_ZSTD, KAFKA_UNPACKED_MAX, -1);
	sent = (int64_t)b[1].len;
	buf_put(&b[2], b[1].data, b[1].len);
	buf_put(&b[3], b[1].data, b[1].len);
	put_batch(&b[4], NULL, 0, 100, -1);
	f = produce(9, 1, b, ARRAY_CNT(b), &q);
	assert_verdict(&q, -ERROR_MESSAGE_TOO_LARGE, 0);
	assert_verdict(&q, sent, KAFKA_UNPACKED_MAX);
	assert_verdict(&q, sent, KAFKA_UNPACKED_MAX);
	assert_verdict(&q, -ERROR_NOT_LEADER, 0);
	assert_verdict(&q, 0, 100);
	frame_free(f);
	codecs_free(codecs);
}

static enum frame_recovery recovery_of(int16_t acks, int64_t second_producer)
{
	struct buf b[2] = { 0 };
	enum frame_recovery recovery;
	struct frame *f;
	struct call q;

	put_batch(&b[0], NULL, 0, 100, 7);
	put_batch(&b[1], NULL, 0, 100, second_producer);
	f = produce(9, acks, b, ARRAY_CNT(b), &q);
	recovery = f->recovery;
	frame_free(f);
	return recovery;
}

static void test_only_idempotent_produce_is_resent(void **state)
{
	assert_int_equal(recovery_of(-1, 7), RECOVERY_RESEND);
	assert_int_equal(recovery_of(-1, -1), RECOVERY_TIME_OUT);
	assert_int_equal(recovery_of(0, 7), RECOVERY_DROP);
}

/* ---- Fetch ---- */

static void put_partition(struct call *q, const struct buf *records)
{
	buf_put_zero(q->out, 4 + 2 + 8 + 8 + (q->version >= 5 ? 8 : 0));
	out_cnt(q, -1);
	if (q->version >= 11)
		out_i32(q, -1);
	out_bytes(q, records->data, records->len);
	put_tags(q);
}

/* A response with two partitions that have the same records. */
static struct frame *fetch_response(int16_t version, const struct buf *records)
{
	struct frame *f = frame_new();
	struct call q = { .version = version, .is_flexible = version >= 12, .out = &f->bytes };

	socket_frame_begin(q.out);
	out_i32(&q, 77);
	put_tags(&q);
	buf_put_zero(q.out, version >= 7 ? 10 : 4);
	put_topic(&q, 2);
	put_partition(&q, records);
	put_partition(&q, records);
	put_tags(&q);
	put_tags(&q);
	socket_frame_end(q.out, 0);
	return f;
}

static void check_packed(struct codecs *codecs, int16_t version, struct pieces *pieces,
			 struct frame *given, struct buf *wanted)
{
	struct frame request = { .version = version, .is_flexible = version >= 12 };
	struct frame *expected = fetch_response(version, wanted);
	struct buf got = { 0 };
	struct frames out;

	frames_init(&out);
	assert_int_equal(batches_pack(codecs, &request, pieces, given, &out), 0);
	LIST_FOREACH(pos, &out.list) {
		const struct frame *f = LIST_ENTRY(pos, struct frame, link);

		buf_put(&got, f->bytes.data, f->bytes.len);
	}
	assert_int_equal(got.len, expected->bytes.len);
	assert_memory_equal(got.data, expected->bytes.data, got.len);
	frames_clear(&out);
	buf_fini(&got);
	frame_free(expected);
}

/* A response whose partitions refer to the pieces first, first + step, and so on. */
static struct frame *referring_response(int16_t version, uint8_t first, uint8_t step)
{
	static const char mark[SOCKET_PIECE_LEN] = { 'M', 'A', 'R', 'K' };
	struct buf reference = { .data = (uint8_t *)mark, .len = sizeof(mark) };
	struct frame *f = fetch_response(version, &reference);
	uint8_t *at;

	for (; (at = memmem(f->bytes.data, f->bytes.len, mark, sizeof(mark))); first += step)
		le32_store(at, htobe32(first));
	return f;
}

/* The same records arrive in advance. */
static void check_pieces(struct codecs *codecs, int16_t version, struct buf *given,
			 struct buf *wanted)
{
	struct frame request = { .version = version, .is_flexible = version >= 12 };
	struct pieces pieces = { 0 };
	struct frames out;

	for (unsigned i = 0; i < 8; i++) {
		struct frame *piece = frame_new();

		socket_frame_begin(&piece->bytes);
		out_i16(&(struct call){ .out = &piece->bytes }, version);
		buf_put(&piece->bytes, given->data, given->len);
		socket_frame_end(&piece->bytes, 0);
		assert_int_equal(pieces_add(&pieces, codecs, piece), 0);
	}
	check_packed(codecs, version, &pieces, referring_response(version, 1, 1), wanted);
	frames_init(&out);
	assert_int_equal(
		batches_pack(codecs, &request, &pieces, referring_response(version, 0, 0), &out),
		-EBADMSG);
	assert_int_equal(out.cnt, 0);
	pieces_clear(&pieces);
}

static void check_fetch(struct codecs *codecs, int16_t version)
{
	struct buf given = { 0 }, wanted = { 0 };

	for (uint16_t kind = WIRE_ZSTD + 1; kind--;) {
		size_t start = given.len;

		put_batch(&given, NULL, kind, kind ? 200000 : 100, -1);
		buf_set_le32(&given, start + 17, 0); /* the CRC */
		put_batch(&wanted, codecs, kind == WIRE_ZSTD && version < 10 ? WIRE_LZ4 : kind,
			  kind ? 200000 : 100, -1);
		/* Compression would make this one larger. */
		put_batch(&given, NULL, kind, 8, -1);
		put_batch(&wanted, NULL, 0, 8, -1);
	}
	check_packed(codecs, version, NULL, fetch_response(version, &given), &wanted);
	check_pieces(codecs, version, &given, &wanted);
	buf_fini(&given);
	buf_fini(&wanted);
}

static void test_fetch_compresses_and_seals(void **state)
{
	struct codecs *codecs = codecs_new();

	for (int16_t version = 4; version <= 17; version++)
		check_fetch(codecs, version);
	codecs_free(codecs);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_produce_sets_verdicts),
		cmocka_unit_test(test_produce_limits_unpacked_size),
		cmocka_unit_test(test_only_idempotent_produce_is_resent),
		cmocka_unit_test(test_fetch_compresses_and_seals),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

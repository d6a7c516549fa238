/*
 * Fuzzes producer names and the keys and values of producer records. Valid input must round-trip.
 */
#include "daemon/coordinators/producers/producer.h"
#include "daemon/coordinators/producers/producer_start.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static bool is_refused(int r)
{
	CHECK(!r || r == -EBADMSG || r == -EPROTONOSUPPORT || r == -ENOENT);
	return r;
}

static void check_key(const uint8_t *data, size_t len)
{
	uint8_t id[16], again[PRODUCER_PIECE_KEY_MAX];
	char name[NODE_NAME_MAX + 1];
	uint32_t idx;

	if (!is_refused(producer_piece_key_decode(data, len, id, name, &idx)))
		CHECK(fuzz_equal(again, producer_piece_key_encode(id, name, idx, again), data,
				 len));
	if (!is_refused(producer_key_decode(data, len, id, name)))
		CHECK(fuzz_equal(again, producer_key_encode(id, name, again), data, len));
}

static void check_value(const uint8_t *data, size_t len)
{
	struct producer_state s;
	const void *tail;
	size_t tail_len;
	struct buf b;

	if (is_refused(producer_state_decode(data, len, &s, &tail, &tail_len)))
		return;
	buf_init(&b);
	producer_state_encode(&s, tail, tail_len, &b);
	CHECK(!buf_err(&b) && fuzz_equal(b.data, b.len, data, len));
	buf_fini(&b);
}

/* The marks of a stream accept its own bytes after any truncation, and however they are split. */
static void check_start(const uint8_t *data, size_t len)
{
	struct producer_start s = { 0 };
	struct producer_mark resent = { 0 };
	struct cursor c;

	producer_start_note(&s, 0, data, len);
	producer_start_truncate(&s, len / 2);
	producer_start_note(&s, 0, data, len);
	CHECK(!producer_start_differs(&s, &resent, 0, data, len / 3));
	CHECK(!producer_start_differs(&s, &resent, len / 3, data + len / 3, len - len / 3));
	CHECK(!producer_start_differs(&s, &resent, len / 2, data + len / 2, len - len / 2));
	cur_init(&c, data, len);
	producer_start_get(c, c, &s);
	producer_sum_differs(&s.sum, &(struct producer_resent){ 0 }, 0, data, len);
	producer_start_differs(&s, &resent, 0, data, len);
	producer_start_note(&s, 0, data, len);
	CHECK(s.cnt <= PRODUCER_START_MARKS);
}

static void check_headers(const uint8_t *data, size_t len)
{
	struct producer_headers h;
	uint32_t partition;
	int64_t end;

	check_start(data, len);
	producer_headers_decode(data, len, &h);
	while (producer_next_need(&h.needs, &partition, &end))
		CHECK(h.has_uploaded);
}

static void check_name(const uint8_t *data, size_t len)
{
	char *name = fuzz_string(data, len);
	uint32_t partition = 0;

	if (!producer_name(name, &partition))
		CHECK(partition == UINT32_MAX || partition < PARTITION_CNT_MAX);
	free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy;

	if (!len)
		return 0;
	copy = fuzz_copy(data + 1, len - 1);
	if (*data % 3 == 0)
		check_key(copy, len - 1);
	else if (*data % 3 == 1)
		check_value(copy, len - 1);
	else
		check_name(copy, len - 1);
	check_headers(copy, len - 1);
	free(copy);
	return 0;
}

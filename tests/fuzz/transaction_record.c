/*
 * Fuzzes the records of Kafka producers and their transactions, and the messages about held
 * offsets. Valid input must round-trip.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static bool is_rejected(int r)
{
	CHECK(!r || r == -EBADMSG || r == -EPROTONOSUPPORT || r == -ENOBUFS);
	return r;
}

static bool copy_record(const uint8_t *data, size_t len, struct buf *out)
{
	struct stage_record r;

	if (is_rejected(stage_record_decode(data, len, &r)))
		return false;
	stage_record_put(out, &r);
	if (r.entries)
		buf_put(out, r.entries, r.len);
	return true;
}

static bool copy_checked(const uint8_t *data, size_t len, struct buf *out)
{
	struct txn_checked c;

	if (is_rejected(txn_checked_decode((struct word){ (const char *)data, len }, &c)))
		return false;
	txn_checked_put(out, &c);
	return true;
}

static bool copy_head(const uint8_t *data, size_t len, struct buf *out)
{
	struct stage_head h;

	if (is_rejected(stage_head_decode(data, len, &h)))
		return false;
	stage_head_put(out, &h);
	len = cur_left(&h.groups);
	buf_put(out, cur_get(&h.groups, len), len);
	return true;
}

static bool copy_status(const uint8_t *data, size_t len, struct buf *out)
{
	struct txn_status s;
	struct cursor c;

	cur_init(&c, data, len);
	if (is_rejected(txn_status_get(&c, &s)))
		return false;
	txn_status_put(out, &s);
	buf_put(out, data + c.pos, cur_left(&c));
	return true;
}

static bool copy_hold(const uint8_t *data, size_t len, struct buf *out)
{
	struct hold_message m;

	if (is_rejected(hold_message_decode(data, len, &m)))
		return false;
	hold_message_encode(&m, out);
	return true;
}

/* A table has several encodings, because a topic's name may be repeated. */
static void check_sequences(const uint8_t *data, size_t len, struct buf *out)
{
	struct txn_sequences first = { 0 }, second = { 0 };
	struct cursor c;

	cur_init(&c, data, len);
	if (!is_rejected(txn_sequences_decode(&c, &first))) {
		txn_sequences_encode(&first, false, out);
		cur_init(&c, out->data, out->len);
		CHECK(!txn_sequences_decode(&c, &second) && !cur_left(&c) &&
		      first.cnt == second.cnt);
	}
	for (uint32_t i = 0; i < second.cnt; i++)
		CHECK(!strcmp(first.v[i].topic, second.v[i].topic) &&
		      first.v[i].partition == second.v[i].partition &&
		      first.v[i].next == second.v[i].next);
	txn_sequences_fini(&first);
	txn_sequences_fini(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static bool (*const copy[])(const uint8_t *, size_t,
				    struct buf *) = { copy_record, copy_head, copy_status };
	struct buf out = { 0 };
	uint8_t *input;

	if (!len)
		return 0;
	input = fuzz_copy(data + 1, len - 1);
	if (copy_checked(input, len - 1, &out) || copy_hold(input, len - 1, &out))
		CHECK(!buf_err(&out) && fuzz_equal(out.data, out.len, input, len - 1));
	buf_reset(&out);
	if (*data >= ARRAY_CNT(copy))
		check_sequences(input, len - 1, &out);
	else if (copy[*data](input, len - 1, &out))
		CHECK(!buf_err(&out) && fuzz_equal(out.data, out.len, input, len - 1));
	buf_fini(&out);
	free(input);
	return 0;
}

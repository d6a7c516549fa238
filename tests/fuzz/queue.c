/* A queue's stored records, its claims, and what is written to `ack` and `receive`. */
#include "daemon/coordinators/core/queue_record.h"
#include "daemon/coordinators/core/queue_request.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>

/* Whatever loads must also work, and must fit any restored end. */
static void check_chunk(const uint8_t *data, size_t len, int64_t base)
{
	static const struct queue_settings set = { .max_deliveries = 2, .max_leases = 1 };
	struct buf fitted = { 0 };
	struct queue_stats stats;
	struct queue q;

	queue_init(&q, &set);
	if (!queue_load(&q, base, data, len)) {
		CHECK(!queue_fit_chunk(base, data, len, base + 9, &fitted));
		queue_begin(&q, 3, -1);
		queue_scan(&q, &(struct queue_item){ .off = queue_scan_next(&q) }, 0, 0, 0);
		queue_stats(&q, q.top, 0, &stats);
		queue_on_truncated(&q, base + 9);
		CHECK(!queue_is_done(&q, base + 9));
	}
	queue_fini(&q);
	queue_init(&q, &set);
	CHECK(!queue_load(&q, base, fitted.data, fitted.len));
	queue_fini(&q);
	buf_fini(&fitted);
}

/* Decoding and encoding again must give the same bytes. */
static void check_records(const uint8_t *data, size_t len)
{
	struct queue_claim claim;
	struct queue_head head;
	struct buf b = { 0 };
	uint32_t partition;
	struct cursor c;
	struct marks offsets = {};
	uint64_t cnt;

	if (!queue_head_decode(data, len, &head))
		queue_head_encode(&head, &b);
	CHECK(!b.len || fuzz_equal(b.data, b.len, data, len));
	buf_reset(&b);
	if (!queue_letters_decode(data, len, &cnt, &offsets))
		queue_letters_encode(cnt, &offsets, &b);
	marks_fini(&offsets);
	CHECK(!b.len || fuzz_equal(b.data, b.len, data, len));
	buf_reset(&b);
	cur_init(&c, data, len);
	if (!queue_claim_decode(&c, &partition, &claim))
		queue_claim_encode(partition, &claim, &b);
	CHECK(fuzz_equal(b.data, b.len, data, MIN(b.len, len)));
	buf_fini(&b);
}

static void check_requests(const char *text, size_t len)
{
	char message[REQUEST_SENTENCE_LEN] = "";
	struct receive_request request = { 0 };
	struct request_lines lines;
	struct ack_line l;
	int r;

	request_lines_init(&lines, text, len);
	while ((r = ack_line_next(&lines, &l, message)) > 0) {
		CHECK(*l.topic ? l.from >= 0 && l.from < l.to
			       : (l.verb == ACK_RELEASE || l.verb == ACK_RETURN) && *l.holder);
		CHECK(!(l.token && *l.holder) && l.delay_ms >= -1);
		CHECK(!l.reason.len || !memchr(l.reason.text, '\n', l.reason.len));
	}
	CHECK(!r || ((r == -EINVAL || r == -ENOENT) && *message && !strchr(message, '\n')));
	if (receive_request_parse(text, len, &request, message))
		return;
	CHECK(*request.topic && request.records >= 1 && request.records <= RECEIVE_RECORDS_MAX);
	CHECK(receive_request_wants(&request, request.partition_end - 1));
	receive_request_fini(&request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	check_chunk(data, len, 0);
	check_chunk(data, len, INT64_C(2) * QUEUE_CHUNK_LEN);
	check_records(data, len);
	check_requests((const char *)data, len);
	return 0;
}

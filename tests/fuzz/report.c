/* Fuzzes a gateway's report and the broker's status. Whatever decodes must encode to bytes that
 * decode and encode to the same bytes again. */
#include "lib/protocol/report.h"

#include "tests/lib/fixtures/fuzz.h"

static void check_report(const uint8_t *data, size_t len)
{
	struct buf first = { 0 }, second = { 0 };
	struct gateway_report r;

	if (gateway_report_decode(data, len, &r))
		return;
	CHECK(r.certs.cnt <= CERT_LIST_MAX);
	for (unsigned i = 1; i < r.certs.cnt; i++)
		CHECK(r.certs.v[i - 1].end_s <= r.certs.v[i].end_s);
	gateway_report_encode(&r, &first);
	CHECK(!gateway_report_decode(first.data, first.len, &r));
	gateway_report_encode(&r, &second);
	CHECK(fuzz_equal(first.data, first.len, second.data, second.len));
	buf_fini(&first);
	buf_fini(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct gateway_status s;
	struct buf out = { 0 };

	check_report(data, len);
	if (gateway_status_decode(data, len, &s))
		return 0;
	gateway_status_encode(&s, &out);
	CHECK(out.len <= len && fuzz_equal(out.data, out.len, data, out.len));
	buf_fini(&out);
	return 0;
}

/* The records and the marks of a redrive. Whatever decodes must encode to the same again. */
#include "daemon/coordinators/core/redrive_marks.h"
#include "daemon/coordinators/core/redrive_record.h"
#include "tests/lib/fixtures/fuzz.h"

static void check_records(const uint8_t *data, size_t len)
{
	struct redrive_step step;
	struct redrive_run run;
	struct buf again = {};

	if (!redrive_run_decode(data, len, &run)) {
		redrive_run_encode(&run, &again);
		CHECK(fuzz_equal(again.data, again.len, data, len));
	}
	redrive_run_fini(&run);
	buf_reset(&again);
	if (!redrive_step_decode(data, len, &step)) {
		redrive_step_encode(&step, true, &again);
		CHECK(fuzz_equal(again.data, again.len, data, len));
	}
	buf_fini(&again);
}

static void check_marks(const uint8_t *data, size_t len)
{
	struct marks first = {}, again = {};
	struct buf text = {};

	CHECK(!marks_parse(&first, *data - 1, (struct word){ (const char *)data + 1, len - 1 }));
	for (uint32_t i = 0; i < first.cnt; i++) {
		CHECK(!i || first.v[i - 1].to < first.v[i].from);
		CHECK(marks_skip(&first, first.v[i].from) == first.v[i].to);
	}
	marks_print(&first, &text);
	CHECK(!marks_parse(&again, marks_skip(&first, 0), word_of_buf(&text)));
	CHECK(fuzz_equal(first.v, first.cnt * sizeof(*first.v), again.v,
			 again.cnt * sizeof(*again.v)));
	marks_fini(&first);
	marks_fini(&again);
	buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	check_records(data, len);
	if (len)
		check_marks(data, len);
	return 0;
}

/* A group's label that decodes must encode to the same bytes. */
#include "lib/protocol/group_label.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct group_label label;
	struct buf again = { 0 };
	struct cursor c;

	cur_init(&c, copy, len);
	if (!group_label_get(&c, &label)) {
		group_label_put(&label, &again);
		CHECK(fuzz_equal(again.data, again.len, data, c.pos));
	}
	buf_fini(&again);
	free(copy);
	return 0;
}

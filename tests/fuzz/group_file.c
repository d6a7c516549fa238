/*
 * Fuzzes the formats of a group's Kafka files. An entry that decodes must survive encoding, and a
 * label must encode to the same bytes.
 */
#include "lib/protocol/group_file.h"
#include "tests/lib/fuzz.h"

#include <stdlib.h>

static void check_changes(const uint8_t *data, size_t len)
{
	struct group_entry entry, other;
	struct group_label label;
	struct buf again = { 0 };
	struct cursor c;

	cur_init(&c, data, len);
	if (!group_entry_get(&c, &entry)) {
		group_entry_put(&entry, &again);
		cur_init(&c, again.data, again.len);
		CHECK(!group_entry_get(&c, &other) && !cur_left(&c));
		CHECK(!word_compare(other.topic, entry.topic) &&
		      other.partition == entry.partition);
	}
	buf_reset(&again);
	cur_init(&c, data, len);
	if (!group_label_get(&c, &label)) {
		group_label_put(&label, &again);
		CHECK(fuzz_equal(again.data, again.len, data, c.pos));
	}
	buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);

	check_changes(copy, len);
	report_is_unused(copy, len);
	free(copy);
	return 0;
}

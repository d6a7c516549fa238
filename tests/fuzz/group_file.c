/*
 * Fuzzes the formats of a group's Kafka files. An entry or a label that decodes must encode to the
 * same bytes, and every item of a decoded report must be found by its key.
 */
#include "protocol/group_file.h"
#include "tests/lib/fuzz.h"

#include <stdlib.h>

static void check_changes(const uint8_t *data, size_t len)
{
	struct group_entry entry;
	struct group_label label;
	struct buf again = { 0 };
	struct cursor c;

	cur_init(&c, data, len);
	if (!group_entry_get(&c, &entry)) {
		group_entry_put(&entry, &again);
		CHECK(fuzz_equal(again.data, again.len, data, c.pos));
	}
	buf_reset(&again);
	cur_init(&c, data, len);
	if (!group_label_get(&c, &label)) {
		group_label_put(&label, &again);
		CHECK(fuzz_equal(again.data, again.len, data, c.pos));
	}
	buf_fini(&again);
}

static void check_report(const struct report *r)
{
	for (size_t i = 0; i < r->topic_cnt; i++)
		CHECK(report_find_topic(r, r->topics[i].name) == &r->topics[i]);
	for (size_t i = 0; i < r->offset_cnt; i++) {
		const struct report_offset *o = &r->offsets[i], *found;

		CHECK(o->topic < r->topic_cnt);
		found = report_find_offset(r, &r->topics[o->topic], o->partition, o->is_pending);
		CHECK(found && found->topic == o->topic && found->partition == o->partition &&
		      found->is_pending == o->is_pending);
	}
	for (size_t i = 0; i < r->share_cnt; i++) {
		const struct report_share *s = &r->shares[i], *first;
		size_t cnt = report_find_shares(r, s->slot, s->role, &first);

		CHECK(s->topic < r->topic_cnt && cnt && s >= first && s < first + cnt);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct report r;

	check_changes(copy, len);
	if (!report_decode(copy, len, &r))
		check_report(&r);
	report_fini(&r);
	free(copy);
	return 0;
}

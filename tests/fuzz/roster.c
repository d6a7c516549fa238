/*
 * Fuzzes a roster's record, and the metadata and assignments of classic consumers. A record that
 * loads must encode to one that loads too, and that then stays the same.
 */
#include "daemon/coordinators/core/kafka/roster_impl.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static uint32_t find_topic(void *ctx, const char *name, uint8_t ret_id[16])
{
	memset(ret_id, *name, 16);
	return (uint8_t)*name % 8U;
}

static int convert(struct word record, struct buf *out)
{
	static const struct group_settings set;
	static const uint8_t id[16];
	struct buf topics = { 0 }, shares = { 0 };
	struct roster r;
	int err;

	roster_init(&r, group_new("g", id, &set), find_topic, NULL);
	read_classic_subscription(&r, record, &topics, &shares);
	read_classic_assignment(&r, record, &shares);
	err = roster_load(&r, record, 0);
	if (!err && record.len) {
		roster_encode(&r, out);
		roster_get_subscribed(&r, &shares);
		/* The core has none of the members. */
		CHECK(!roster_update(&r, 0) && !r.cnt);
	}
	roster_fini(&r);
	group_free(r.core);
	buf_fini(&topics);
	buf_fini(&shares);
	return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct buf first = { 0 }, second = { 0 };

	if (!convert((struct word){ (const char *)copy, len }, &first)) {
		CHECK(!convert(word_of_buf(&first), &second));
		CHECK(fuzz_equal(first.data, first.len, second.data, second.len));
	}
	buf_fini(&first);
	buf_fini(&second);
	free(copy);
	return 0;
}

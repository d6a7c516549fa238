/* Encoded sequence tables, as they are and with a valid frame: a table that decodes encodes to the
 * same bytes, and can be queried and merged. */
#include "store/replica/sequences.h"

#include "lib/base/hash.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static const uint8_t topic_id[16];

static void try_table(const uint8_t *data, size_t len)
{
	struct sequences t = { 0 }, merged = { 0 };
	struct buf b = { 0 };

	CHECK(sequences_encoded_len(data, len) <= len);
	if (sequences_decode(data, len, topic_id, &t))
		return;
	sequences_encode(&t, topic_id, &b);
	CHECK(fuzz_equal(b.data, b.len, data, len));
	for (unsigned i = 0; i < t.cnt; i++) {
		const struct sender *s = t.v[i];

		CHECK(sequences_find(&t, s->id) == s);
		CHECK(sequences_check(s, s->next, 1) == SEQUENCE_NEXT);
		CHECK(sequences_offset_of(s, sequence_add(s->next, SEQUENCE_MASK)) < s->end);
	}
	CHECK(!sequences_merge(&merged, &t) && merged.cnt == t.cnt);
	sequences_fini(&merged);
	sequences_fini(&t);
	buf_fini(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);

	try_table(copy, len);
	if (len >= SEQUENCES_HEAD_LEN + 8) {
		le32_store(copy, 0x51534654U);
		le32_store(copy + 4, 1);
		le32_store(copy + 8, (uint32_t)len);
		memcpy(copy + 16, topic_id, sizeof(topic_id));
		le64_store(copy + len - 8, hash_xxh3(copy, len - 8));
		try_table(copy, len);
	}
	free(copy);
	return 0;
}

/* A valid file `key-times` is encoded to the same bytes, and any number of marks can be added. */
#include "replication/keys/key_times.h"
#include "lib/base/hash.h"
#include "tests/lib/fixtures/fuzz.h"

static void check(const uint8_t *data, size_t len)
{
	struct buf again = {};
	struct key_times k;
	int64_t next_ms;

	if (key_times_decode(data, len, &k))
		return;
	key_times_encode(&k, &again);
	CHECK(again.len <= len && !memcmp(again.data, data, again.len));
	buf_fini(&again);
	for (int64_t i = 0; i < 2 * KEY_MARKS_MAX; i++)
		key_times_add(&k, (struct key_mark){ .end = i, .time_ms = k.scanned ^ i });
	CHECK(k.cnt == KEY_MARKS_MAX);
	CHECK(key_times_due(&k, INT64_MAX, &next_ms)->end == 2 * KEY_MARKS_MAX - 1);
	CHECK(k.cnt == 1 && next_ms == INT64_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct buf sealed = {};

	check(data, len);
	buf_put_str(&sealed, "TFSKTIM1");
	buf_put(&sealed, data, len);
	buf_put_le64(&sealed, hash_xxh3(sealed.data, sealed.len));
	check(sealed.data, sealed.len);
	buf_fini(&sealed);
	return 0;
}

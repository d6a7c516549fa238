/* Fuzzes the decompression of records. The first byte selects the codec; the rest is the data. */
#include "gateway/kafka/unpack.h"

#include "gateway/kafka/limits.h"
#include "tests/lib/fuzz.h"

#include <errno.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct buf out;
	uint8_t *copy;
	int r;

	if (!len)
		return 0;
	copy = fuzz_copy(data + 1, len - 1);
	buf_init(&out);
	r = unpack(*data & WIRE_COMPRESSION, copy, len - 1, &out);
	CHECK(!r || r == -EBADMSG || r == -EMSGSIZE || r == -EOPNOTSUPP);
	CHECK(out.len <= KAFKA_UNPACKED_MAX);
	buf_fini(&out);
	free(copy);
	return 0;
}

/*
 * Fuzzes the frames between brokers, both unmodified and with recomputed hashes. An accepted frame
 * must encode to the same bytes. A prefix of it must be neither accepted nor rejected.
 */
#include "lib/net/frame.h"

#include "lib/base/hash.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static void check_greeting(const struct frame *f, const void *raw, size_t len)
{
	struct greeting g;
	struct buf b;
	int r = frame_decode_greeting(f, &g);

	CHECK(!r || r == -EPROTO || r == -EPROTONOSUPPORT);
	if (r)
		return;
	buf_init(&b);
	CHECK(!frame_put_greeting(&b, f->kind, &g));
	CHECK(fuzz_equal(b.data, b.len, raw, len));
	buf_fini(&b);
}

static void check_frame(const struct frame *f, const uint8_t *raw, size_t len)
{
	struct iovec iov = { (void *)f->data, f->len };
	size_t part_len = len / 2 + raw[len - 1] % (len - len / 2);
	uint8_t *part = fuzz_copy(raw, part_len);
	struct frame none;
	struct buf b;

	buf_init(&b);
	CHECK(!frame_put(&b, f->kind, &iov, 1));
	CHECK(fuzz_equal(b.data, b.len, raw, len));
	buf_fini(&b);
	CHECK(!frame_decode(part, part_len, &none));
	free(part);
	check_greeting(f, raw, len);
}

static void fit_hash(uint8_t *data, size_t len)
{
	struct cursor c;
	uint32_t body;
	const void *p;

	cur_init(&c, data, len);
	cur_get_le32(&c);
	body = cur_get_le32(&c);
	cur_get_le64(&c);
	p = cur_get(&c, body);
	if (p)
		le64_store(data + 8, hash_xxh3_seed(p, body, le64_load(data)));
}

/* Decodes one frame after another, as a connection does. */
static void take(uint8_t *data, size_t len, bool is_forged)
{
	while (len) {
		struct frame f;
		int r;

		if (is_forged)
			fit_hash(data, len);
		r = frame_decode(data, len, &f);
		CHECK(r <= (int)len && (!is_forged || r != -EBADMSG));
		if (r <= 0)
			return;
		check_frame(&f, data, (size_t)r);
		data += r;
		len -= (size_t)r;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);

	take(copy, len, false);
	take(copy, len, true);
	free(copy);
	return 0;
}

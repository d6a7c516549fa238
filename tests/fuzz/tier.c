/*
 * The decoders of tier/. The first byte selects a key, an extent, a root or a page. A manifest has
 * a length prefix, and its checksum is made to fit. The object of its first range follows it.
 */
#include "base/hash.h"
#include "store/copy.h"
#include "tests/lib/fuzz.h"
#include "tier/manifest.h"

#include <stdlib.h>

static const struct tier_owner owner = { "orders", { 1, 2, 3 }, 7 };

static void fuzz_key(const uint8_t *data, size_t len)
{
	char *key = fuzz_string(data, len), again[BUCKET_KEY_MAX + 1];
	struct tier_key k;

	if (!tier_key_parse(key, &k)) {
		struct tier_owner o = { .topic = k.topic, .partition = k.partition };

		memcpy(o.topic_id, k.topic_id, sizeof(o.topic_id));
		tier_key_format(&o, &k.name, again);
		CHECK(!strcmp(key, again));
	}
	free(key);
}

static void fuzz_extent(const uint8_t *data, size_t len)
{
	struct buf out = { 0 };
	struct tier_extent e;
	struct cursor c;

	cur_init(&c, data, len);
	if (tier_extent_decode(&c, &e))
		return;
	tier_extent_encode(&e, &out);
	CHECK(fuzz_equal(out.data, out.len, data, TIER_EXTENT_LEN));
	buf_fini(&out);
}

static bool fits(const struct tier_frame *f, size_t len)
{
	return (size_t)f->pos + f->len <= len && f->decoded_len <= MIB;
}

static void fuzz_range(const struct tier_entry *e, const uint8_t *data, size_t len)
{
	const struct tier_frame *f = &e->blocks->frame;
	struct copy_reader reader;
	struct buf out = { 0 };
	struct tier_decoded d;

	if (fits(&e->sequences, len) &&
	    !tier_sequences_decode(tier_seed(&owner), e, data + e->sequences.pos, e->sequences.len,
				   &out))
		CHECK(out.len == e->sequences.decoded_len);
	buf_fini(&out);
	if (!fits(f, len) || tier_block_decode(tier_seed(&owner), e->blocks, data, f->len, &d))
		return;
	CHECK(!copy_reader_init(&reader, d.export.data, d.export.len));
	for (uint32_t i = 0; i < d.batch_cnt; i++)
		CHECK(copy_reader_next(&reader) == 1 &&
		      reader.head.base_offset == d.batches[i].start);
	CHECK(!copy_reader_next(&reader));
	tier_decoded_fini(&d);
}

static void fuzz_manifest(enum tier_kind kind, struct fuzz_input *in)
{
	size_t len;
	const uint8_t *data = fuzz_bytes(in, fuzz_le16(in), &len);
	const struct tier_ref ref = { { .kind = kind },
				      (uint32_t)len,
				      hash_xxh3_seed(data, len, 0) };
	struct tier_manifest m;
	struct buf out = { 0 };

	if (tier_manifest_decode(0, &ref, data, len, &m))
		return;
	tier_manifest_encode(&m, &out);
	CHECK(fuzz_equal(out.data, out.len, data, len));
	if (m.cnt && !m.v->level)
		fuzz_range(m.v, in->data, in->len);
	buf_fini(&out);
	tier_manifest_fini(&m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	uint8_t what = fuzz_u8(&in) % 4;

	if (what == 0)
		fuzz_key(in.data, in.len);
	else if (what == 1)
		fuzz_extent(in.data, in.len);
	else
		fuzz_manifest(what == 2 ? TIER_MANIFEST : TIER_PAGE, &in);
	return 0;
}

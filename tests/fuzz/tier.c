/*
 * The decoders of store/tier/. The first byte selects a key, an extent, a root, a page or a
 * snapshot. A manifest has a length prefix, and its checksum is made to fit. The object of its
 * first range follows it.
 */
#include "lib/base/hash.h"
#include "store/replica/copy.h"
#include "store/tier/manifest.h"
#include "store/tier/snapshot.h"
#include "tests/lib/fixtures/fuzz.h"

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

/* The steps of a repair on a range without a manifest. */
static void fuzz_salvage(int64_t offset, const uint8_t *data, size_t len)
{
	struct buf object = { 0 }, export = { 0 };
	struct copy_reader reader;

	buf_put(&object, data, len);
	for (size_t pos = 0, last = 0; pos < object.len; last = pos) {
		int r = tier_block_salvage(&object, &pos, &export);

		CHECK(last < pos && pos <= len);
		if (r)
			continue;
		tier_export_skip(&export, offset);
		if (!copy_reader_init(&reader, export.data, export.len) &&
		    copy_reader_next(&reader) == 1)
			CHECK(reader.head.base_offset + reader.head.cnt > offset);
	}
	buf_fini(&object);
	buf_fini(&export);
}

static void fuzz_range(const struct tier_entry *e, const uint8_t *data, size_t len)
{
	const struct tier_frame *f = &e->blocks->frame;
	struct copy_reader reader;
	struct buf out = { 0 };
	struct tier_decoded d;

	fuzz_salvage(e->span.end - 1, data, len);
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

/* The input is tried as a key, and as an object whose checksum is made to fit. */
static void fuzz_snapshot(const uint8_t *data, size_t len)
{
	char *key = fuzz_string(data, len), again[BUCKET_KEY_MAX + 1];
	struct buf object = { 0 }, out = { 0 };
	struct tier_group_record record;
	struct tier_snapshot_name name;
	struct tier_snapshot s;

	if (!tier_snapshot_parse(key, &name)) {
		tier_snapshot_key(&name, again);
		CHECK(!strcmp(key, again));
	}
	free(key);
	buf_put(&object, data, len);
	CHECK(!tier_snapshot_end(&object));
	if (!tier_snapshot_decode(object.data, object.len, &s)) {
		tier_snapshot_begin(&out);
		buf_put(&out, s.metadata, s.metadata_len);
		tier_snapshot_end_metadata(&out);
		while (tier_snapshot_next(&s.records, &record))
			tier_snapshot_put(&record, &out);
		CHECK(fuzz_equal(out.data, out.len, data, len));
	}
	buf_fini(&object);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	uint8_t what = fuzz_u8(&in) % 5;

	if (what == 4)
		fuzz_snapshot(in.data, in.len);
	else if (what == 0)
		fuzz_key(in.data, in.len);
	else if (what == 1)
		fuzz_extent(in.data, in.len);
	else
		fuzz_manifest(what == 2 ? TIER_MANIFEST : TIER_PAGE, &in);
	return 0;
}

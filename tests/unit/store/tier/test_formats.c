/* Keys, ranges and manifests. test_part_tier.c reads them through a partition. */
#include "lib/base/hash.h"
#include "store/replica/copy.h"
#include "store/tier/manifest.h"
#include "tests/lib/fixtures/copy_fixture.h"
#include "tests/unit/store/tier/golden.h"

static const struct tier_owner OWNER = { "orders", { 1, 2, 3 }, 7 };
static const struct tier_stamp STAMP = { { 0xab, 0xcd }, 5, 0x1234, 3 };

static void test_key_has_every_part_and_parses_strictly(void **state)
{
	const struct tier_name name = { TIER_RANGE, STAMP, 10, 20 };
	char key[BUCKET_KEY_MAX + 1], again[BUCKET_KEY_MAX + 1];
	struct tier_key k;

	tier_key_format(&OWNER, &name, key);
	assert_string_equal(key, "abcd0000000000000000000000000000/topics/orders/"
				 "01020300000000000000000000000000/7/00000000000000000010-"
				 "00000000000000000020-e3-g5-0000000000001234.data.zst");
	assert_int_equal(tier_key_parse(key, &k), 0);
	assert_true(tier_name_equals(&k.name, &name));
	assert_string_equal(k.topic, "orders");
	assert_int_equal(k.partition, 7);
	for (int len = 0; key[len]; len++) {
		snprintf(again, sizeof(again), "%.*s", len, key);
		assert_int_equal(tier_key_parse(again, &k), -EINVAL);
	}
	key[0] = 'A';
	assert_int_equal(tier_key_parse(key, &k), -EINVAL);
}

static void build(struct plog *p, int64_t limit, struct tier_builder *b)
{
	struct buf export = { 0 };

	tier_builder_init(b, &OWNER, 0, 0, -1, ZSTD_LEVEL_DEFAULT);
	for (int64_t next = 0; next < limit; buf_reset(&export)) {
		assert_int_equal(plog_export(p, next, TIER_BLOCK_BYTES, &export, &next), 0);
		assert_int_equal(tier_builder_add(b, export.data, export.len, limit), 0);
	}
	assert_int_equal(tier_builder_finish(b, "senders", 7, &STAMP), 0);
	buf_fini(&export);
}

static struct plog *new_log(struct fixture *f)
{
	open_ok(f);
	return plog_ok(f, 0, &PLOG);
}

static void test_tiny_batches_compress_well(void **state)
{
	struct plog *p = new_log(*state);
	struct tier_builder b;

	for (unsigned i = 0; i < 2001; i++)
		assert_int_equal(append(*state, p, "x\n"), 0);
	build(p, 2000, &b);
	assert_int_equal(b.range.span.end, 2000);
	assert_int_equal(b.range.block_cnt, 1);
	assert_in_range(b.object.len, 1, 2000);
	tier_builder_fini(&b);
}

static void test_no_changed_byte_is_served(void **state)
{
	struct plog *p = new_log(*state);
	struct tier_owner other = OWNER;
	struct tier_decoded want, got;
	struct tier_block block;
	struct tier_builder b;
	uint8_t *data;

	fill(*state, p, 3);
	build(p, p->next_offset, &b);
	block = b.range.blocks[0];
	data = b.object.data;
	assert_int_equal(tier_block_decode(b.seed, &block, data, block.frame.len, &want), 0);
	for (size_t bit = 0; bit < (size_t)block.frame.len * 8; bit++) {
		data[bit / 8] ^= 1 << bit % 8;
		if (!tier_block_decode(b.seed, &block, data, block.frame.len, &got)) {
			assert_memory_equal(got.export.data, want.export.data, want.export.len);
			tier_decoded_fini(&got);
		}
		data[bit / 8] ^= 1 << bit % 8;
	}
	other.partition++;
	assert_int_equal(tier_block_decode(tier_seed(&other), &block, data, block.frame.len, &got),
			 -EBADMSG);
	other = OWNER;
	other.topic_id[15]++;
	assert_int_equal(tier_block_decode(tier_seed(&other), &block, data, block.frame.len, &got),
			 -EBADMSG);
	block.span.start++;
	assert_int_equal(tier_block_decode(b.seed, &block, data, block.frame.len, &got), -EBADMSG);
	tier_decoded_fini(&want);
	tier_builder_fini(&b);
}

static struct buf unhex(const char *text)
{
	struct buf out = { 0 };

	for (; *text; text += 2)
		buf_put_u8(&out, (uint8_t)strtoul((char[]){ text[0], text[1], 0 }, NULL, 16));
	return out;
}

static void test_golden_objects_stay_readable(void **state)
{
	struct buf extent = unhex(GOLDEN_EXTENT), root = unhex(GOLDEN_ROOT),
		   range = unhex(GOLDEN_RANGE), out = { 0 };
	uint64_t seed = tier_seed(&OWNER);
	struct tier_manifest m;
	struct tier_decoded d;
	struct tier_extent e;
	struct cursor c;

	cur_init(&c, extent.data, extent.len);
	assert_int_equal(tier_extent_decode(&c, &e), 0);
	assert_int_equal(extent.len, TIER_EXTENT_LEN);
	assert_int_equal(e.end, 2);
	assert_int_equal(e.max_ts_ms, NOW);
	assert_int_equal(tier_manifest_decode(seed + 1, &e.manifest, root.data, root.len, &m),
			 -EBADMSG);
	assert_int_equal(tier_manifest_decode(seed, &e.manifest, root.data, root.len, &m), 0);
	assert_int_equal(
		tier_block_decode(seed, m.v->blocks, range.data, m.v->blocks->frame.len, &d), 0);
	assert_int_equal(d.batch_cnt, 2);
	assert_memory_equal(d.export.data + d.batches->values_at, "one\ntwo\n", 8);
	assert_int_equal(tier_sequences_decode(seed, m.v, range.data + m.v->sequences.pos,
					       m.v->sequences.len, &out),
			 0);
	tier_extent_encode(&e, &out);
	tier_manifest_encode(&m, &out);
	assert_int_equal(out.len, 7 + extent.len + root.len);
	assert_memory_equal(out.data, "senders", 7);
	assert_memory_equal(out.data + 7, extent.data, extent.len);
	assert_memory_equal(out.data + 7 + extent.len, root.data, root.len);
	tier_decoded_fini(&d);
	tier_manifest_fini(&m);
	buf_fini(&extent);
	buf_fini(&root);
	buf_fini(&range);
	buf_fini(&out);
}

/* Range i has the offsets from 10 * i, the timestamp i and 100 bytes. */
struct history {
	struct tier_manifest root;
	struct tier_pages pages;
	struct tier_update stored; /* all pages */
	struct tier_extent extent;
	int64_t range_cnt, walked_end;
	unsigned load_cnt, walked_pages;
};

static void add_ranges(struct history *h, int64_t cnt)
{
	struct tier_update u;

	while (cnt--) {
		int64_t i = h->range_cnt++;
		struct tier_block block = { { 10 * i, 10 * i + 10, (uint64_t)i, (uint64_t)i + 1, i,
					      i, 10, 100, 0 },
					    { .len = 100 } };
		const struct tier_entry e = {
			.ref = { { TIER_RANGE, STAMP, 10 * i, 10 * i + 10 }, 100, 0 },
			.span = block.span,
			.block_cnt = 1,
			.blocks = &block
		};

		assert_int_equal(tier_manifest_append(&h->root, &e), 0);
		assert_int_equal(tier_manifest_append(&h->root, &e), -ERANGE);
	}
	assert_int_equal(tier_manifest_seal(&h->root, &OWNER, &STAMP, &h->extent, &u), 0);
	h->extent = u.extent;
	h->stored.v = realloc(h->stored.v, (h->stored.cnt + u.cnt) * sizeof(*u.v));
	memcpy(h->stored.v + h->stored.cnt, u.v, (u.cnt - 1) * sizeof(*u.v));
	h->stored.cnt += u.cnt - 1;
	assert_in_range(u.v[u.cnt - 1].data.len, 1, 100 * KIB);
	buf_fini(&u.v[u.cnt - 1].data);
	free(u.v);
}

static bool loads(struct history *h, int err)
{
	const struct tier_object *o = h->stored.v;

	if (err != -EAGAIN)
		return false;
	while (!tier_name_equals(&o->ref.name, &h->pages.missing.ref.name))
		o++;
	assert_int_equal(tier_pages_put(&h->pages, tier_seed(&OWNER), o->data.data, o->data.len),
			 0);
	h->load_cnt++;
	return true;
}

static int visit(void *ctx, const struct tier_entry *e)
{
	struct history *h = ctx;

	assert_int_equal(e->level ? e->span.end : e->span.start, h->walked_end);
	h->walked_end = e->span.end;
	h->walked_pages += e->level > 0;
	return 0;
}

static void test_upload_cost_does_not_grow_with_age(void **state)
{
	struct history h = { 0 };
	int64_t offset = 0;

	while (h.range_cnt < 110000) {
		add_ranges(&h, 1000);
		assert_true(h.range_cnt > 100000 || h.root.v[0].level == 1);
	}
	assert_int_equal(h.root.v[0].level, 2);
	assert_int_equal(h.extent.bytes, 110000 * 100);
	assert_int_equal(h.load_cnt, 0);
	while (loads(&h, tier_manifest_drop(&h.root, &h.pages, 4505)))
		;
	assert_int_equal(h.load_cnt, 2);
	assert_int_equal(tier_manifest_bytes(&h.root), (110000 - 450) * 100);
	h.walked_end = 4500;
	while (loads(&h, tier_manifest_walk(&h.root, &h.pages, &offset, visit, &h)))
		;
	assert_int_equal(h.walked_end, h.extent.end);
	assert_int_equal(h.walked_pages, h.stored.cnt - 2);
	tier_manifest_fini(&h.root);
	tier_pages_fini(&h.pages);
	tier_update_fini(&h.stored);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_key_has_every_part_and_parses_strictly),
		CASE(test_tiny_batches_compress_well),
		CASE(test_no_changed_byte_is_served),
		cmocka_unit_test(test_golden_objects_stay_readable),
		cmocka_unit_test(test_upload_cost_does_not_grow_with_age),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

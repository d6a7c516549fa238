/* Snapshots and logs that earlier releases have stored. */
#include "raft/metadata/versions/table.h"
#include "tests/lib/fixtures/metadata_brokers.h"

/*
 * For each of the versions 1 to 13, the file has a snapshot of that version, and then the same
 * state as version 14. The last encoder that could write the old versions has produced both.
 */
__asm__(".section .rodata\n"
	"old_snapshots:\n"
	".incbin \"tests/golden/old.checkpoints\"\n"
	".previous\n");
extern const uint8_t old_snapshots[];

/* Decodes the snapshot at *at and encodes its state into `ret`. */
static void convert_next(const uint8_t **at, uint32_t version, struct buf *ret)
{
	size_t len = 16 + le64_load(*at + 8) + 8;
	struct metadata *md = NULL;

	assert_int_equal(le32_load(*at + 4), version);
	assert_int_equal(metadata_decode(*at, len, &md), 0);
	assert_int_equal(metadata_version(md), 9);
	metadata_encode(md, ret);
	metadata_free(md);
	*at += len;
}

static void test_every_snapshot_version_is_read_whole(void **state)
{
	const uint8_t *at = old_snapshots;

	for (uint32_t version = 1; version <= 13; version++) {
		struct buf got = { 0 }, wanted = { 0 };

		convert_next(&at, version, &got);
		convert_next(&at, 14, &wanted);
		assert_int_equal(got.len, wanted.len);
		assert_memory_equal(got.data, wanted.data, got.len);
		buf_fini(&got);
		buf_fini(&wanted);
	}
}

static void raise_to(struct metadata *md, uint16_t version, uint64_t configured)
{
	struct metadata_cmd cmd = { .kind = METADATA_VERSION,
				    .upgrade = { .version = version, .configured = configured } };

	assert_int_equal(apply(md, &cmd), 0);
}

/* The state machine compares this number, so raising it would change the result of old logs. */
static void test_a_log_without_a_version_replays_as_9(void **state)
{
	struct metadata *md = three();

	assert_int_equal(metadata_version(md), 9);
	assert_int_equal(snapshot_version(md), 14);
	raise_to(md, 10, 0);
	assert_int_equal(metadata_version(md), 10);
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

static uint64_t pinned_by_finalizing(struct metadata *md, uint64_t configured)
{
	uint64_t set;

	raise_to(md, SINCE_COMMON_DEFAULTS, configured);
	assert_int_equal(metadata_default_compression(md), COMPRESSION_PRODUCER);
	assert_int_equal(metadata_default_storage(md), STORAGE_BATCHES);
	set = metadata_find_overrides(md, 0)->set & ~(1ULL << OVERRIDE_LOGINS);
	metadata_free(md);
	return set;
}

static void test_finalizing_stores_old_defaults_that_nothing_else_sets(void **state)
{
	const uint64_t compression = 1ULL << OVERRIDE_COMPRESSION;
	const uint64_t storage = 1ULL << OVERRIDE_STORAGE_FORMAT;
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES,
				    .override_mask = compression,
				    .overrides.set = compression };
	struct metadata *md = three();

	assert_int_equal(pinned_by_finalizing(fresh(), 0), 0);
	assert_int_equal(pinned_by_finalizing(three(), 0), compression | storage);
	assert_int_equal(pinned_by_finalizing(three(), compression), storage);
	cmd.overrides.values[OVERRIDE_COMPRESSION] = COMPRESSION_ZSTD;
	assert_int_equal(apply(md, &cmd), 0);
	raise_to(md, SINCE_COMMON_DEFAULTS, 0);
	assert_int_equal(metadata_find_overrides(md, 0)->values[OVERRIDE_COMPRESSION],
			 COMPRESSION_ZSTD);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_snapshot_version_is_read_whole),
		cmocka_unit_test(test_a_log_without_a_version_replays_as_9),
		cmocka_unit_test(test_finalizing_stores_old_defaults_that_nothing_else_sets),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

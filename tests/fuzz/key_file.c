/*
 * The files of a key index. The input is tried as a manifest, a span and a run, both as it is and
 * with matching checksums. Whatever decodes must be in bounds, and must encode to the same bytes.
 */
#include "store/log/key_file.h"
#include "lib/base/hash.h"
#include "tests/lib/fuzz.h"

#define SEED 0x1234567890abcdefULL

static void try_manifest(const uint8_t *in)
{
	struct key_run runs[KEY_RUNS_MAX];
	struct key_manifest m = { .runs = runs };
	uint8_t out[KEY_MANIFEST_LEN];
	uint64_t cnt = 0;

	if (key_manifest_decode(in, SEED, &m))
		return;
	for (uint32_t i = 0; i < m.run_cnt; i++) {
		cnt += runs[i].cnt;
		CHECK(runs[i].pos < m.len[runs[i].file]);
		CHECK(runs[i].pos + key_run_len(runs[i].cnt) <= m.len[runs[i].file]);
		CHECK(!i || runs[i - 1].end_off < runs[i].end_off);
	}
	CHECK(cnt <= m.covered.end_off);
	key_manifest_encode(&m, SEED, out);
	CHECK(!memcmp(in + 16, out + 16, 68) && !memcmp(in + 96, out + 96, (size_t)m.run_cnt * 32));
	CHECK(key_manifest_decode(out, SEED + 1, &m));
}

static void try_span(const uint8_t *in)
{
	uint8_t out[KEY_SPAN_LEN];
	struct key_span s;

	if (key_span_decode(in, SEED, &s))
		return;
	key_span_encode(&s, SEED, out);
	CHECK(s.cnt <= KEY_SPAN_RECORDS && !memcmp(in, out, sizeof(out)));
}

static void try_run(const uint8_t *in, uint32_t cnt)
{
	const struct key_run run = { .salt = SEED };
	struct key_entry entries[2 * KEY_BLOCK_ENTRIES];
	uint8_t out[2 * KEY_BLOCK_LEN];

	if (key_blocks_decode(&run, 0, in, cnt, entries))
		return;
	key_blocks_encode(&run, 0, entries, cnt, out);
	CHECK(!memcmp(in, out, key_run_len(cnt)));
	CHECK(key_blocks_decode(&run, 1, in, cnt, entries));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const uint32_t cnt = 1 + (uint32_t)len % (2 * KEY_BLOCK_ENTRIES);
	uint8_t in[2 * KEY_BLOCK_LEN] = { 0 };

	if (len)
		memcpy(in, data, MIN(len, sizeof(in)));
	try_manifest(in);
	try_span(in);
	try_run(in, cnt);
	le64_store(in + 8, hash_xxh3_seed(in + 16, KEY_MANIFEST_LEN - 16, SEED));
	try_manifest(in);
	le32_store(in + 8, in[16]);
	le32_store(in, (uint32_t)hash_xxh3_seed(in + 4, KEY_SPAN_LEN - 4, SEED));
	try_span(in);
	for (size_t i = 0; i < key_block_cnt(cnt); i++) {
		size_t n = MIN(cnt - i * KEY_BLOCK_ENTRIES, KEY_BLOCK_ENTRIES);
		uint8_t *block = in + i * KEY_BLOCK_LEN;

		le64_store(block, hash_xxh3(block + 8, n * KEY_ENTRY_LEN) + SEED + i);
	}
	try_run(in, cnt);
	return 0;
}

/*
 * The files of a key index. The input is tried as a name, a header, a span and a block, both as it
 * is and with matching checksums. Whatever decodes must be in bounds, and must encode to the same.
 */
#include "store/log/keys/key_file.h"
#include "tests/lib/fixtures/fuzz.h"

#define SEED 0x1234567890abcdefULL
#define NUMBER 1000U

static void try_name(const uint8_t *in)
{
	char name[KEY_FILE_NAME_MAX] = {};
	struct key_file_id id;

	memcpy(name, in, sizeof(name) - 1);
	if (key_file_parse(name, &id))
		CHECK(key_file_is_name(name) && id.start < id.end);
}

static void try_head(const uint8_t *in)
{
	struct key_file_id id = { (int64_t)(le64_load(in + 16) % INT64_MAX),
				  (int64_t)(le64_load(in + 24) % INT64_MAX), SEED };
	uint8_t out[KEY_HEAD_LEN];
	struct key_head h;

	if (id.start >= id.end || key_head_decode(in, &id, &h))
		return;
	CHECK(h.last_leaf < h.block_cnt && h.covered.unknown_end <= id.end);
	key_head_encode(&h, &id, out);
	CHECK(!memcmp(in + 16, out + 16, 104));
	id.salt++;
	CHECK(key_head_decode(out, &id, &h));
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

static void try_block(const struct key_block *in)
{
	struct key_block out = { .level = in->level };

	if (key_block_check(in, SEED, NUMBER))
		return;
	CHECK(key_block_check(in, SEED, NUMBER + 1));
	for (uint32_t i = 0; i < in->cnt; i++) {
		const struct key_entry e = key_block_entry(in, i);

		if (!key_block_put(&out, &e))
			break;
		CHECK(!record_key_compare(e.name, key_block_entry(&out, i).name));
	}
	key_block_seal(&out, SEED, NUMBER);
	CHECK(!key_block_check(&out, SEED, NUMBER));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct key_block block = {};
	uint8_t *in = (uint8_t *)&block;

	if (len)
		memcpy(in, data, MIN(len, sizeof(block)));
	try_name(in);
	try_head(in);
	try_span(in);
	try_block(&block);
	block.checksum = hash_xxh3(in + 8, KEY_BLOCK_LEN - 8) + SEED + NUMBER;
	try_block(&block);
	if (len)
		memcpy(in, data, MIN(len, sizeof(block)));
	le64_store(in + 8, hash_xxh3_seed(in + 16, KEY_HEAD_LEN - 16, SEED));
	try_head(in);
	le32_store(in + 8, in[16]);
	le32_store(in, (uint32_t)hash_xxh3_seed(in + 4, KEY_SPAN_LEN - 4, SEED));
	try_span(in);
	return 0;
}

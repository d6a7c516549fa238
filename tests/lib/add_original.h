/* Does the gateway's part for tests that send compressed batches directly to a broker. */
#ifndef TOPICFS_TESTS_LIB_ADD_ORIGINAL_H
#define TOPICFS_TESTS_LIB_ADD_ORIGINAL_H

#include "lib/base/assert.h"
#include "lib/protocol/socket.h"
#include "lib/record/codec.h"
#include "lib/record/compressed.h"

#include <endian.h>

/* Appends an original (lib/protocol/socket.h) to the plain batch, unless the codec is WIRE_PLAIN.
 */
static inline void add_original(struct buf *batch, enum wire_compression codec)
{
	struct buf original = { 0 };
	struct codecs *codecs;
	struct wire_batch b;
	const char *why;
	bool is_packed;

	if (codec == WIRE_PLAIN || wire_get_unpacked(batch->data, batch->len, &b, &why))
		return;
	b.base_offset = (int64_t)b.len;
	b.attributes = codec;
	b.producer_id = b.base_sequence = b.producer_epoch = -1;
	wire_put_head(&original, &b);
	codecs = codecs_new();
	is_packed = codecs &&
		    codec_pack(codecs, codec,
			       (struct word){ (const char *)b.records, b.records_len }, &original);
	ASSERT(is_packed);
	wire_seal(&original, 0);
	batch->data[WIRE_AT_CODEC] |= codec;
	wire_place(batch->data, (int64_t)original.len, -1);
	buf_put(batch, original.data, original.len);
	codecs_free(codecs);
	buf_fini(&original);
}

/* Replaces both forms of a small batch, as add_original() leaves them, with their summary. */
static inline void summarize_batch(struct buf *batch)
{
	struct buf summary = { 0 }, headers = { 0 };
	bool has_keys = true, is_valid;
	struct record recs[16];
	struct compressed c;
	struct wire_batch b;
	const char *why;

	is_valid = !wire_get_unpacked(batch->data, batch->len, &b, &why) &&
		   b.cnt <= ARRAY_CNT(recs) && !wire_get_records(&b, &headers, recs) &&
		   compressed_describe(
			   (struct word){ (const char *)batch->data + b.len, batch->len - b.len },
			   recs, b.cnt, &c);
	ASSERT(is_valid);
	for (uint32_t i = 0; i < b.cnt; i++)
		has_keys &= recs[i].key_len != RECORD_NULL;
	buf_put_le64(&summary, htobe64((uint64_t)SOCKET_SUMMARY));
	buf_put_le64(&summary, (uint64_t)b.producer_id);
	buf_put_le16(&summary, (uint16_t)b.producer_epoch);
	buf_put_le32(&summary, (uint32_t)b.base_sequence);
	buf_put_u8(&summary, has_keys);
	compressed_put(&summary, &c);
	buf_fini(&headers);
	buf_fini(batch);
	*batch = summary;
}

#endif

/* Does the gateway's part for tests that send compressed batches directly to a broker. */
#ifndef TOPICFS_TESTS_LIB_ADD_ORIGINAL_H
#define TOPICFS_TESTS_LIB_ADD_ORIGINAL_H

#include "base/assert.h"
#include "record/codec.h"

/* Appends an original (protocol/socket.h) to the plain batch, unless the codec is WIRE_PLAIN. */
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

#endif

/*
 * A compressed batch: the records of a Kafka producer, stored and replicated in the producer's
 * codec. docs/internals/kafka.md has the reasons.
 *
 * Its bytes are a finished Kafka batch (record_wire.h), with the header and the CRC that a consumer
 * gets. The base offset holds the length of the batch after decompression, and the leader epoch may
 * hold a mark for compressed_is_portable(). The CRC covers neither, so wire_place() alone prepares
 * the batch for a Fetch.
 *
 * A *bare* batch is the same form without a codec. In the log, it has its real base offset and
 * leader epoch, so that consecutive ones can be sent straight from the file. Until its append, it
 * has the producer's header, and its CRC is ignored.
 *
 * To *expand* a batch is to convert it to the uncompressed batch with the same records, offsets and
 * positions.
 */
#ifndef TOPICFS_RECORD_COMPRESSED_H
#define TOPICFS_RECORD_COMPRESSED_H

#include "lib/base/word.h"
#include "lib/record/format.h"
#include "lib/record/record_wire.h"

/* A shorter batch is stored as lines. */
#define BARE_LEN_MIN (4U * KIB)

/* A batch before its append, with the facts that the log would otherwise decompress it for. */
struct compressed {
	struct word bytes; /* borrowed */
	uint32_t cnt;
	uint32_t plain_len, sections_len; /* as in struct batch_head */
	int64_t min_ts_ms, max_ts_ms;
};

static inline enum wire_compression compressed_codec(const void *bytes)
{
	return ((const uint8_t *)bytes)[WIRE_AT_CODEC] & WIRE_COMPRESSION;
}

/* The length of the Kafka batch after decompression, which quotas count. */
uint64_t compressed_unpacked_len(const void *bytes);

/* Appends the bytes of a compressed batch, without the producer's ID and flags. `plain` is the
 * batch with decompressed records, and `packed` has the records as the producer compressed them.
 * Returns false, and appends nothing, unless they are portable (lib/record/framing.h). */
bool compressed_put_original(struct buf *out, const struct wire_batch *plain, struct word packed);
/* Whether a consumer may get these bytes of a compressed batch. This takes no time for a batch from
 * compressed_put_original() or compressed_build(). Release 0.2.0 stored others without a check. */
bool compressed_is_portable(struct word bytes);
/* Describes `bytes`, which the caller knows to hold these records. Returns false if the records
 * must be stored uncompressed. */
MUST_CHECK bool compressed_describe(struct word bytes, const struct record *recs, uint32_t cnt,
				    struct compressed *ret);
/* Whether the Kafka header agrees with c, and has the given timestamp type. */
bool compressed_is_valid(const struct compressed *c, bool is_append_time);
/* Encode and decode a struct compressed with its bytes, for a message or a staged batch. Decoding
 * checks the header but does not decompress. It fails with -EBADMSG, and borrows from `in`. */
void compressed_put(struct buf *out, const struct compressed *c);
MUST_CHECK int compressed_get(struct cursor *in, struct compressed *ret);
/* Sets the fields of a header that follow from the batch, except for its hash. */
void compressed_fill_head(const struct compressed *c, struct batch_head *h);
/* For LogAppendTime: gives all records this timestamp. The bytes move to `mem`. Fails with -ENOMEM.
 */
MUST_CHECK int compressed_stamp(struct compressed *c, int64_t ts_ms, struct buf *mem);
/* Gives a bare batch the header that consumers get. The bytes move to `mem`, unless they are there
 * already. Fails with -ENOMEM. */
MUST_CHECK int compressed_place(struct compressed *c, int64_t offset, int32_t leader_epoch,
				struct buf *mem);

/* The memory of decompressed records. It starts zeroed, can be reused, and belongs to one thread at
 * a time. */
struct expansion {
	struct codecs *codecs;
	struct buf unpacked, headers;
	struct record *recs;
	uint32_t cap; /* of recs */
};
void expansion_fini(struct expansion *x);

/* Decodes c->cnt records without offsets into x->recs, and checks them against c. They are valid
 * until the next use of x. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int compressed_records(struct expansion *x, const struct compressed *c);
/* The same for a stored batch, with offsets. */
MUST_CHECK int compressed_decode(struct expansion *x, const struct batch_head *h, const void *data);
/* Expands the stored batch with the header *h and the bytes `data`. Appends its metadata to `desc`
 * and its values to `values`, and updates *h. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int compressed_expand(struct expansion *x, struct batch_head *h, const void *data,
				 struct buf *desc, struct buf *values);
/* Compresses records, which must not belong to x, into `mem`. Returns false if they must be stored
 * uncompressed. */
MUST_CHECK bool compressed_build(struct expansion *x, enum wire_compression codec,
				 const struct record *recs, uint32_t cnt, struct buf *mem,
				 struct compressed *ret);

#endif

/* Compresses and decompresses the records of a batch with gzip, snappy, lz4 and zstd. */
#ifndef TOPICFS_RECORD_CODEC_H
#define TOPICFS_RECORD_CODEC_H

#include "lib/base/buf.h"
#include "lib/base/word.h"
#include "lib/record/record_wire.h"

/* The libraries' contexts, for one thread. Each is created at its first use. */
struct codecs;
struct codecs *codecs_new(void);
/* Accepts NULL. */
void codecs_free(struct codecs *c);

/* Appends the decompressed records to out. Snappy may be raw or have Java's framing. Returns 0,
 * -EBADMSG for corrupt data, -EMSGSIZE above max bytes, -ENOMEM, or -EOPNOTSUPP for an unknown
 * codec. After a failure, out may have grown by up to max + 1 bytes. */
MUST_CHECK int codec_unpack(struct codecs *c, enum wire_compression kind, struct word data,
			    size_t max, struct buf *out);
/* After codec_unpack() has succeeded: whether it has used all of its input. */
bool codecs_took_all(const struct codecs *c);
/* Appends the compressed records to out. Returns false if they cannot be compressed. */
MUST_CHECK bool codec_pack(struct codecs *c, enum wire_compression kind, struct word data,
			   struct buf *out);

#endif

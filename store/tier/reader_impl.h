/* What reader.c shares with reader_ahead.c. */
#ifndef TOPICFS_TIER_READER_IMPL_H
#define TOPICFS_TIER_READER_IMPL_H

#include "store/tier/reader.h"

/* Read-ahead decodes this many blocks, and has this many GETs, beyond the one being read. */
#define DECODED_AHEAD 3U
#define CHUNKS_AHEAD 16U

struct tier_stream {
	struct tier_place place;
	unsigned run; /* the consecutive blocks before this one */
	int64_t counted;
};

static inline struct tier_place root_of(const struct tier_reader *r)
{
	return (struct tier_place){
		.ref = r->extent.manifest,
		.block.span = { .end = r->extent.end, .end_pos = r->extent.end_pos },
		.epoch_before = -1,
	};
}

/* Requests the blocks after the stream's current one. */
void tier_read_ahead(struct tier_reader *r, struct tier_stream *s);

#endif

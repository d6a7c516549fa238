#include "lib/record/framing.h"

#define LZ4_MAGIC 0x184D2204U
/* Version 1 with independent blocks. The optional flags may be added to it. */
#define LZ4_FLAGS 0x60U
#define LZ4_BLOCK_CHECKSUM 0x10U
#define LZ4_CONTENT_SIZE 0x08U
#define LZ4_CONTENT_CHECKSUM 0x04U
#define LZ4_OPTIONAL (LZ4_BLOCK_CHECKSUM | LZ4_CONTENT_SIZE | LZ4_CONTENT_CHECKSUM)
#define LZ4_STORED 0x80000000U
#define SNAPPY_MAGIC "\202SNAPPY\0"
#define SNAPPY_VERSIONS "\0\0\0\1\0\0\0\1"

static bool skip_prefix(struct cursor *c, const char *prefix, size_t len)
{
	return cur_left(c) >= len && !memcmp(c->data + c->pos, prefix, len) && cur_get(c, len);
}

/* A gzip header without optional fields, whose lengths some decoders limit. */
static bool is_plain_gzip(struct cursor *c)
{
	return skip_prefix(c, "\x1f\x8b\x08\0", 4);
}

/* One raw block, or snappy-java's stream of version 1. */
static bool is_plain_snappy(struct cursor *c)
{
	return !skip_prefix(c, SNAPPY_MAGIC, 8) || skip_prefix(c, SNAPPY_VERSIONS, 8);
}

/* One frame of independent blocks. Kafka's Java client stops at a block without content. */
static bool is_plain_lz4(struct cursor *c)
{
	uint32_t word;
	uint8_t flags;

	if (cur_get_le32(c) != LZ4_MAGIC)
		return false;
	flags = cur_get_u8(c);
	if ((flags & ~LZ4_OPTIONAL) != LZ4_FLAGS)
		return false;
	/* The block size, the content size and the checksum of the header. */
	cur_get(c, 1 + (flags & LZ4_CONTENT_SIZE ? 8 : 0) + 1);
	while ((word = cur_get_le32(c))) {
		uint32_t len = word & ~LZ4_STORED;

		/* A compressed block of one byte has only a token. */
		if (len < (word & LZ4_STORED ? 1U : 2U))
			return false;
		cur_get(c, (size_t)len + (flags & LZ4_BLOCK_CHECKSUM ? 4 : 0));
	}
	return !c->err && cur_left(c) == (flags & LZ4_CONTENT_CHECKSUM ? 4 : 0);
}

bool framing_is_portable(enum wire_compression kind, struct word data)
{
	struct cursor c = cur_of(data.text, data.len);

	switch (kind) {
	case WIRE_PLAIN:
		break;
	case WIRE_GZIP:
		return is_plain_gzip(&c);
	case WIRE_SNAPPY:
		return is_plain_snappy(&c);
	case WIRE_LZ4:
		return is_plain_lz4(&c);
	case WIRE_ZSTD:
		return true;
	}
	return false;
}

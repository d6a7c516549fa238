#include "lib/record/codec.h"

#include "lib/base/hash.h"

#include <endian.h>
#include <errno.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

/* The output buffer of a streaming decoder grows by at least this many bytes. */
#define STEP (64U * 1024U)
/* A zstd context keeps the window of its last frame. A larger context is freed after use. */
#define ZSTD_KEPT_BYTES (8U * MIB)
#define LZ4_MAGIC 0x184D2204U
#define LZ4_BLOCK_CHECKSUM 0x10U
#define LZ4_CONTENT_CHECKSUM 0x04U
/* Java's snappy framing is this header, followed by length-prefixed blocks. */
#define SNAPPY_MAGIC_LEN 8U
#define SNAPPY_BLOCK_BYTES (64U * 1024U)
static const uint8_t snappy_head[] = {
	0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1
};

struct codecs {
	z_stream inflater, deflater;
	bool has_inflater, has_deflater;
	LZ4F_dctx *lz4_in;
	LZ4F_cctx *lz4_out;
	ZSTD_DCtx *zstd_in;
	ZSTD_CCtx *zstd_out;
	bool took_all;
};

struct codecs *codecs_new(void)
{
	return calloc(1, sizeof(struct codecs));
}

void codecs_free(struct codecs *c)
{
	if (!c)
		return;
	if (c->has_inflater)
		inflateEnd(&c->inflater);
	if (c->has_deflater)
		deflateEnd(&c->deflater);
	LZ4F_freeDecompressionContext(c->lz4_in);
	LZ4F_freeCompressionContext(c->lz4_out);
	ZSTD_freeDCtx(c->zstd_in);
	ZSTD_freeCCtx(c->zstd_out);
	free(c);
}

bool codecs_took_all(const struct codecs *c)
{
	return c->took_all;
}

/* ---- Decompression. `end` is the largest permitted length of out. ---- */

/* Makes room for more output. One byte past `end` is offered, to detect an overrun. */
static int make_room(struct buf *out, size_t end, size_t *ret_len)
{
	int r = out->len > end ? -EMSGSIZE : buf_reserve(out, STEP);

	*ret_len = r ? 0 : MIN(out->cap, end + 1) - out->len;
	return r;
}

static int unpack_gzip(struct codecs *c, struct word data, size_t end, struct buf *out)
{
	z_stream *z = &c->inflater;
	int state = c->has_inflater ? inflateReset(z) : inflateInit2(z, 15 + 32);

	if (state != Z_OK)
		return -ENOMEM;
	c->has_inflater = true;
	z->next_in = (Bytef *)data.text;
	z->avail_in = (uInt)data.len;
	while (state == Z_OK) {
		size_t room;
		int r = make_room(out, end, &room);

		if (r)
			return r;
		z->next_out = out->data + out->len;
		z->avail_out = (uInt)room;
		state = inflate(z, Z_NO_FLUSH);
		out->len += room - z->avail_out;
	}
	c->took_all = !z->avail_in;
	return state == Z_STREAM_END ? 0 : -EBADMSG;
}

static int unpack_snappy_block(const char *data, size_t len, size_t end, struct buf *out)
{
	size_t size;

	if (snappy_uncompressed_length(data, len, &size) != SNAPPY_OK)
		return -EBADMSG;
	if (out->len + size > end)
		return -EMSGSIZE;
	if (buf_reserve(out, size + 1))
		return -ENOMEM;
	if (snappy_uncompress(data, len, (char *)out->data + out->len, &size) != SNAPPY_OK)
		return -EBADMSG;
	out->len += size;
	return 0;
}

static int unpack_snappy(struct word data, size_t end, struct buf *out)
{
	int r = 0;

	if (data.len < sizeof(snappy_head) || memcmp(data.text, snappy_head, SNAPPY_MAGIC_LEN) != 0)
		return unpack_snappy_block(data.text, data.len, end, out);
	for (size_t pos = sizeof(snappy_head), len; !r && pos < data.len; pos += 4 + len) {
		if (data.len - pos < 4)
			return -EBADMSG;
		len = be32toh(le32_load(data.text + pos));
		if (len > data.len - pos - 4)
			return -EBADMSG;
		r = unpack_snappy_block(data.text + pos + 4, len, end, out);
	}
	return r;
}

/* Debian's liblz4 takes longer for this checksum than for the decompression, so libxxhash checks
 * it. Returns true if the caller must do that. */
static bool skip_content_checksum(struct word data, LZ4F_decompressOptions_t *options)
{
	options->skipChecksums = data.len > 4 && le32_load(data.text) == LZ4_MAGIC &&
				 (data.text[4] & (LZ4_BLOCK_CHECKSUM | LZ4_CONTENT_CHECKSUM)) ==
					 LZ4_CONTENT_CHECKSUM;
	return options->skipChecksums;
}

static int unpack_lz4(struct codecs *c, struct word data, size_t end, struct buf *out)
{
	LZ4F_decompressOptions_t options = { 0 };
	bool checks_content = skip_content_checksum(data, &options);
	size_t pos = 0, left = 1, start = out->len;
	int r = 0;

	if (!c->lz4_in && LZ4F_isError(LZ4F_createDecompressionContext(&c->lz4_in, LZ4F_VERSION)))
		return -ENOMEM;
	while (!r && left) {
		size_t taken = data.len - pos, given;

		r = make_room(out, end, &given);
		if (r)
			break;
		left = LZ4F_decompress(c->lz4_in, out->data + out->len, &given, data.text + pos,
				       &taken, &options);
		if (LZ4F_isError(left) || (!taken && !given && left)) {
			r = -EBADMSG;
		} else {
			out->len += given;
			pos += taken;
		}
	}
	if (!r && checks_content &&
	    hash_xxh32(out->data + start, out->len - start) != le32_load(data.text + pos - 4))
		r = -EBADMSG;
	c->took_all = pos == data.len;
	/* In liblz4 1.9, a reset leaves the content size of an unfinished frame behind. */
	if (r) {
		LZ4F_freeDecompressionContext(c->lz4_in);
		c->lz4_in = NULL;
	}
	return r;
}

/* libzstd accepts more frames if the output has room for their whole content. A frame that states
 * its size therefore always gets exactly that room, so the gateway and the broker agree on it. */
static int unpack_zstd(struct codecs *c, struct word data, size_t end, struct buf *out)
{
	const size_t stated_len = ZSTD_getFrameContentSize(data.text, data.len);
	ZSTD_inBuffer in = { data.text, data.len, 0 };
	size_t left = 1;
	int r = 0;

	c->zstd_in = c->zstd_in ? c->zstd_in : ZSTD_createDCtx();
	if (!c->zstd_in || (stated_len <= end - out->len && buf_reserve(out, stated_len)))
		return -ENOMEM;
	while (!r && left) {
		ZSTD_outBuffer to = { 0 };
		size_t before = in.pos;

		r = make_room(out, end, &to.size);
		if (r)
			break;
		to.size = MIN(to.size, stated_len);
		to.dst = out->data + out->len;
		left = ZSTD_decompressStream(c->zstd_in, &to, &in);
		if (ZSTD_isError(left) || (in.pos == before && !to.pos && left))
			r = -EBADMSG;
		else
			out->len += to.pos;
	}
	c->took_all = in.pos == in.size;
	if (r || ZSTD_sizeof_DCtx(c->zstd_in) > ZSTD_KEPT_BYTES) {
		ZSTD_freeDCtx(c->zstd_in);
		c->zstd_in = NULL;
	}
	return r;
}

int codec_unpack(struct codecs *c, enum wire_compression kind, struct word data, size_t max,
		 struct buf *out)
{
	size_t end = out->len + max;
	int r = -EOPNOTSUPP;

	switch (kind) {
	case WIRE_PLAIN:
		break;
	case WIRE_GZIP:
		r = unpack_gzip(c, data, end, out);
		break;
	case WIRE_SNAPPY:
		r = unpack_snappy(data, end, out);
		c->took_all = true;
		break;
	case WIRE_LZ4:
		r = unpack_lz4(c, data, end, out);
		break;
	case WIRE_ZSTD:
		r = unpack_zstd(c, data, end, out);
		break;
	}
	return out->len > end ? -EMSGSIZE : r;
}

/* ---- Compression, at each codec's fastest regular level ---- */

static bool pack_gzip(struct codecs *c, struct word data, struct buf *out)
{
	z_stream *z = &c->deflater;
	size_t room;

	if ((c->has_deflater ? deflateReset(z)
			     : deflateInit2(z, Z_BEST_SPEED, Z_DEFLATED, 15 + 16, 8,
					    Z_DEFAULT_STRATEGY)) != Z_OK)
		return false;
	c->has_deflater = true;
	room = deflateBound(z, data.len);
	if (buf_reserve(out, room))
		return false;
	z->next_in = (Bytef *)data.text;
	z->avail_in = (uInt)data.len;
	z->next_out = out->data + out->len;
	z->avail_out = (uInt)room;
	if (deflate(z, Z_FINISH) != Z_STREAM_END)
		return false;
	out->len += room - z->avail_out;
	return true;
}

static bool pack_snappy(struct word data, struct buf *out)
{
	buf_put(out, snappy_head, sizeof(snappy_head));
	for (size_t pos = 0; pos < data.len; pos += SNAPPY_BLOCK_BYTES) {
		size_t len = MIN(data.len - pos, (size_t)SNAPPY_BLOCK_BYTES);
		size_t size = snappy_max_compressed_length(len);

		if (buf_reserve(out, 4 + size) ||
		    snappy_compress(data.text + pos, len, (char *)out->data + out->len + 4,
				    &size) != SNAPPY_OK)
			return false;
		le32_store(out->data + out->len, htobe32((uint32_t)size));
		out->len += 4 + size;
	}
	return !buf_err(out);
}

/* Adds the result of an LZ4F or zstd call to the length of out. */
static bool grow(struct buf *out, size_t len, unsigned (*is_error)(size_t))
{
	if (is_error(len))
		return false;
	out->len += len;
	return true;
}

static bool pack_lz4(struct codecs *c, struct word data, struct buf *out)
{
	/* The Java client rejects linked blocks. */
	static const LZ4F_preferences_t prefs = {
		.frameInfo = { .blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent },
		.autoFlush = 1
	};

	if (!c->lz4_out && LZ4F_isError(LZ4F_createCompressionContext(&c->lz4_out, LZ4F_VERSION)))
		return false;
	return !buf_reserve(out, LZ4F_compressFrameBound(data.len, &prefs)) &&
	       grow(out,
		    LZ4F_compressBegin(c->lz4_out, out->data + out->len, out->cap - out->len,
				       &prefs),
		    LZ4F_isError) &&
	       grow(out,
		    LZ4F_compressUpdate(c->lz4_out, out->data + out->len, out->cap - out->len,
					data.text, data.len, NULL),
		    LZ4F_isError) &&
	       grow(out,
		    LZ4F_compressEnd(c->lz4_out, out->data + out->len, out->cap - out->len, NULL),
		    LZ4F_isError);
}

/* The frame states its content size, which kafka-python needs above 1 MiB. */
static bool pack_zstd(struct codecs *c, struct word data, struct buf *out)
{
	size_t room = ZSTD_compressBound(data.len);

	c->zstd_out = c->zstd_out ? c->zstd_out : ZSTD_createCCtx();
	return c->zstd_out && !buf_reserve(out, room) &&
	       grow(out,
		    ZSTD_compressCCtx(c->zstd_out, out->data + out->len, room, data.text, data.len,
				      1),
		    ZSTD_isError);
}

bool codec_pack(struct codecs *c, enum wire_compression kind, struct word data, struct buf *out)
{
	switch (kind) {
	case WIRE_PLAIN:
		break;
	case WIRE_GZIP:
		return pack_gzip(c, data, out);
	case WIRE_SNAPPY:
		return pack_snappy(data, out);
	case WIRE_LZ4:
		return pack_lz4(c, data, out);
	case WIRE_ZSTD:
		return pack_zstd(c, data, out);
	}
	return false;
}

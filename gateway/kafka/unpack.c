#include "gateway/kafka/unpack.h"

#include "gateway/kafka/limits.h"

#include <errno.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

/* The output buffer grows by this many bytes at a time. */
#define STEP (256U * 1024U)

static int make_room(struct buf *out, size_t len)
{
	if (out->len + len > KAFKA_UNPACKED_MAX)
		return -EMSGSIZE;
	return buf_reserve(out, len);
}

static int unpack_gzip(const void *data, size_t len, struct buf *out)
{
	z_stream z = { .next_in = (Bytef *)data, .avail_in = (uInt)len };
	int r = inflateInit2(&z, 15 + 32) == Z_OK ? 0 : -ENOMEM, state = Z_OK;

	while (!r && state == Z_OK) {
		r = make_room(out, STEP);
		if (r)
			break;
		z.next_out = out->data + out->len;
		z.avail_out = STEP;
		state = inflate(&z, Z_NO_FLUSH);
		out->len += STEP - z.avail_out;
	}
	inflateEnd(&z);
	return r ? r : state == Z_STREAM_END ? 0 : -EBADMSG;
}

static int unpack_snappy_block(const char *data, size_t len, struct buf *out)
{
	size_t size;
	int r;

	if (snappy_uncompressed_length(data, len, &size) != SNAPPY_OK)
		return -EBADMSG;
	r = make_room(out, size);
	if (r)
		return r;
	if (snappy_uncompress(data, len, (char *)out->data + out->len, &size) != SNAPPY_OK)
		return -EBADMSG;
	out->len += size;
	return 0;
}

/* Java's framing is 8 magic bytes, two version numbers, and then length-prefixed blocks. */
static int unpack_snappy(const uint8_t *data, size_t len, struct buf *out)
{
	static const uint8_t magic[] = { 0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0 };
	int r = 0;

	if (len < 16 || memcmp(data, magic, sizeof(magic)) != 0)
		return unpack_snappy_block((const char *)data, len, out);
	for (size_t pos = 16, block; !r && pos < len; pos += 4 + block) {
		if (len - pos < 4)
			return -EBADMSG;
		block = (size_t)data[pos] << 24 | (size_t)data[pos + 1] << 16 |
			(size_t)data[pos + 2] << 8 | data[pos + 3];
		if (block > len - pos - 4)
			return -EBADMSG;
		r = unpack_snappy_block((const char *)data + pos + 4, block, out);
	}
	return r;
}

static int unpack_lz4(const uint8_t *data, size_t len, struct buf *out)
{
	LZ4F_dctx *ctx;
	size_t pos = 0, left = 1;
	int r = LZ4F_isError(LZ4F_createDecompressionContext(&ctx, LZ4F_VERSION)) ? -ENOMEM : 0;

	if (r)
		return r;
	while (!r && left) {
		size_t taken = len - pos, given = STEP;

		r = make_room(out, STEP);
		if (r)
			break;
		left = LZ4F_decompress(ctx, out->data + out->len, &given, data + pos, &taken, NULL);
		if (LZ4F_isError(left) || (!taken && !given && left))
			r = -EBADMSG;
		else
			out->len += given;
		pos += r ? 0 : taken;
	}
	LZ4F_freeDecompressionContext(ctx);
	return r;
}

static int unpack_zstd(const void *data, size_t len, struct buf *out)
{
	ZSTD_DCtx *ctx = ZSTD_createDCtx();
	ZSTD_inBuffer in = { data, len, 0 };
	size_t left = 1;
	int r = ctx ? 0 : -ENOMEM;

	while (!r && left) {
		ZSTD_outBuffer to = { NULL, STEP, 0 };
		size_t before = in.pos;

		r = make_room(out, STEP);
		if (r)
			break;
		to.dst = out->data + out->len;
		left = ZSTD_decompressStream(ctx, &to, &in);
		if (ZSTD_isError(left) || (in.pos == before && !to.pos && left))
			r = -EBADMSG;
		else
			out->len += to.pos;
	}
	ZSTD_freeDCtx(ctx);
	return r;
}

int unpack(enum wire_compression kind, const void *data, size_t len, struct buf *out)
{
	switch (kind) {
	case WIRE_PLAIN:
		buf_put(out, data, len);
		return buf_err(out);
	case WIRE_GZIP:
		return unpack_gzip(data, len, out);
	case WIRE_SNAPPY:
		return unpack_snappy(data, len, out);
	case WIRE_LZ4:
		return unpack_lz4(data, len, out);
	case WIRE_ZSTD:
		return unpack_zstd(data, len, out);
	}
	return -EOPNOTSUPP;
}

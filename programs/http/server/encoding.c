#include "programs/http/server/encoding.h"

#include "programs/http/limits.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#define ZLIB_CONST
#include <zlib.h>

/* Added to the window bits, this selects the gzip format in zlib. */
#define GZIP_FORMAT 16

struct decoder {
	z_stream z;
	uint64_t encoded_len;
	bool is_in_member; /* a gzip file is a sequence of members */
};

static bool add_gzip(struct decoder **ret, struct refusal *r)
{
	struct decoder *d = calloc(1, sizeof(*d));

	if (!d || inflateInit2(&d->z, MAX_WBITS + GZIP_FORMAT) != Z_OK) {
		free(d);
		return refuse(r, ENOMEM, "not enough memory to decompress the body");
	}
	*ret = d;
	return true;
}

static bool is_token(const char *text, size_t len, const char *token)
{
	return strlen(token) == len && !strncasecmp(text, token, len);
}

bool encoding_add(struct decoder **d, const char *header, struct refusal *r)
{
	for (const char *at = header; *(at += strspn(at, ", \t"));) {
		size_t len = strcspn(at, ", \t");
		bool is_gzip = is_token(at, len, "gzip") || is_token(at, len, "x-gzip");

		if (is_gzip ? *d != NULL : !is_token(at, len, "identity"))
			return refuse_http(r, 415,
					   "unsupported Content-Encoding \"%.50s\": send the body "
					   "uncompressed or compressed once with gzip",
					   header);
		if (is_gzip && !add_gzip(d, r))
			return false;
		at += len;
	}
	return true;
}

static bool append(struct buf *body, const void *data, size_t len, const char *when,
		   struct refusal *r)
{
	if (body->len + len > HTTP_BODY_MAX)
		return refuse_http(r, 413, "the request body exceeds %llu bytes%s",
				   (unsigned long long)HTTP_BODY_MAX, when);
	buf_put(body, data, len);
	return true;
}

bool encoding_decode(struct decoder *d, const char *data, size_t len, struct buf *body,
		     struct refusal *r)
{
	uint8_t chunk[16 * KIB];

	if (!d)
		return append(body, data, len, "", r);
	d->encoded_len += len;
	if (d->encoded_len > HTTP_BODY_MAX)
		return refuse_http(r, 413, "the request body exceeds %llu bytes",
				   (unsigned long long)HTTP_BODY_MAX);
	d->z.next_in = (const Bytef *)data;
	d->z.avail_in = (uInt)len;
	do {
		int status;

		d->z.next_out = chunk;
		d->z.avail_out = sizeof(chunk);
		status = inflate(&d->z, Z_NO_FLUSH);
		if (status == Z_BUF_ERROR) /* needs more input */
			break;
		d->is_in_member = status != Z_STREAM_END;
		if (status == Z_STREAM_END)
			status = inflateReset(&d->z);
		if (status == Z_MEM_ERROR)
			return refuse(r, ENOMEM, "not enough memory to decompress the body");
		if (status != Z_OK)
			return refuse_http(r, 400, "the body is not valid gzip data: %s",
					   d->z.msg ? d->z.msg : zError(status));
		if (!append(body, chunk, sizeof(chunk) - d->z.avail_out, " after decompression", r))
			return false;
	} while (d->z.avail_in || !d->z.avail_out);
	return true;
}

bool encoding_end(const struct decoder *d, struct refusal *r)
{
	return !d || !d->is_in_member ||
	       refuse_http(r, 400, "the body is not valid gzip data: it is truncated");
}

void encoding_free(struct decoder *d)
{
	if (d)
		inflateEnd(&d->z);
	free(d);
}

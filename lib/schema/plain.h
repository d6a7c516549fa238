/*
 * Scalars in plain JSON, the form that schema_decode() writes and schema_encode() reads. Avro and
 * Protobuf share these mappings. docs/guides/schemas.md describes them for users.
 */
#ifndef TOPICFS_SCHEMA_PLAIN_H
#define TOPICFS_SCHEMA_PLAIN_H

#include "lib/base/buf.h"
#include "lib/record/json_tree.h"

/* Maximum nesting of a decoded value. With a record around it, it still fits JSON_DEPTH_MAX. */
#define PLAIN_DEPTH_MAX 120U
/* Maximum length of a decimal's unscaled value, in bytes: 76 digits. */
#define PLAIN_DECIMAL_LEN 32U
#define PLAIN_DECIMAL_DIGITS 76U

/*
 * The output limit for one value. Field names and values that take no bytes make the output longer
 * than the input. Every step of a decoder writes output or reads input, so this also bounds time.
 */
static inline size_t plain_limit(size_t schema_len, size_t value_len)
{
	return 65536 + 2 * schema_len + MIN(256 * value_len, (4U << 20) + 8 * value_len);
}

/* buf_put() without a function call, for the decoders' inner loops. */
static inline void plain_put(struct buf *out, const void *data, size_t len)
{
	if (!len || (out->cap - out->len < len && buf_reserve(out, len)))
		return;
	memcpy(out->data + out->len, data, len);
	out->len += len;
}

/* Reads a base-128 varint. Returns false if it is truncated or longer than ten bytes. */
static inline bool varint_get(const uint8_t **p, const uint8_t *end, uint64_t *ret)
{
	uint64_t v = 0;

	for (unsigned shift = 0; shift < 70 && *p < end; shift += 7) {
		uint8_t byte = *(*p)++;

		v |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80) {
			*ret = v;
			return true;
		}
	}
	return false;
}

static inline int64_t zigzag_decode(uint64_t v)
{
	return (int64_t)((v >> 1) ^ -(v & 1));
}

static inline uint64_t zigzag_encode(int64_t v)
{
	return (uint64_t)v << 1 ^ -((uint64_t)v >> 63);
}

void varint_put(struct buf *out, uint64_t v);

void plain_put_u64(struct buf *out, uint64_t v);
/* Writes digits that read back as the same float or double. NaN and infinities become null. */
void plain_put_real(struct buf *out, double v, bool is_float);
/* Writes a big-endian two's complement number, divided by 10 to the power of scale. Returns false
 * if the number or the scale exceeds the limits above. */
MUST_CHECK bool plain_put_decimal(struct buf *out, const uint8_t *data, size_t len, uint32_t scale);

enum plain_time { PLAIN_DATE, PLAIN_TIME, PLAIN_LOCAL, PLAIN_UTC };
/* A time since the epoch, or since midnight. */
struct plain_instant {
	int64_t seconds;
	uint32_t nanos;
};
/* Writes an RFC 3339 string with `digits` decimal places. Returns false, and writes nothing, if
 * the time is outside the years 1 to 9999, or outside the day for PLAIN_TIME. */
MUST_CHECK bool plain_put_time(struct buf *out, enum plain_time kind, struct plain_instant t,
			       unsigned digits);

/* The readers return false if the node has another type or is out of range. */

/* Accepts a number or a string that contains one. */
MUST_CHECK bool plain_get_integer(const struct json_node *n, __int128 min, __int128 max,
				  __int128 *ret);
/* Also accepts null for NaN, and the strings "NaN", "Infinity" and "-Infinity". */
MUST_CHECK bool plain_get_real(const struct json_node *n, bool is_float, double *ret);
/* Never rounds. The result is sign-extended; *ret_len is its shortest length. */
MUST_CHECK bool plain_get_decimal(const struct json_node *n, uint32_t precision, uint32_t scale,
				  uint8_t ret[PLAIN_DECIMAL_LEN], size_t *ret_len);
MUST_CHECK bool plain_get_time(const struct json_node *n, enum plain_time kind,
			       struct plain_instant *ret);

/* Orders pointers to names for qsort(). Equal names keep their order in the text. */
int plain_compare_keys(const void *a, const void *b);
/* Writes a subtree without whitespace. */
void plain_put_tree(struct buf *out, const struct json_tree *t, uint32_t at);
/*
 * A map on the wire can repeat a key, and the last entry wins. Data tools reject repeated names, so
 * this removes the earlier entries from the JSON that starts at `mark`. Fails with -EBADMSG and an
 * error message if that JSON is too long to rewrite, or with -ENOMEM.
 */
MUST_CHECK int plain_drop_repeats(struct buf *out, size_t mark, char ret_sentence[SENTENCE_MAX]);

#endif

#include "lib/record/json_text.h"

#include "lib/base/utf8.h"
#include "lib/record/base64.h"

#include <string.h>
#if defined(__SSE2__)
#include <emmintrin.h>
#endif

/* What copy_clean may write beyond what it says it copied. */
#define COPY_SLACK 16
/* The longest escape: \u001f */
#define ESCAPE_LEN 6

#if defined(__SSE2__)
/* Loads 1 to 15 bytes and pads them with zeros. A copy through memory would stall the load. */
static inline __m128i load_tail(const uint8_t *p, size_t len)
{
	uint64_t low, high = 0;

	if (len > 8) {
		low = le64_load(p);
		high = le64_load(p + len - 8) >> 8 * (16 - len);
	} else if (len >= 4) {
		low = le32_load(p) | (uint64_t)le32_load(p + len - 4) << 8 * (len - 4);
	} else {
		low = p[0] | (uint64_t)p[len / 2] << 8 * (len / 2) |
		      (uint64_t)p[len - 1] << 8 * (len - 1);
	}
	return _mm_set_epi64x((long long)high, (long long)low);
}
#endif

/*
 * Copies the bytes before the first one that is not plain ASCII (a quote, a backslash, a control
 * character, part of a longer character). Returns how many those are; COPY_SLACK bytes behind them
 * may be written too.
 */
static inline size_t copy_clean(uint8_t *out, const uint8_t *p, size_t len)
{
	size_t i = 0;

#if defined(__SSE2__)
	const __m128i space = _mm_set1_epi8(0x20), quote = _mm_set1_epi8('"'),
		      backslash = _mm_set1_epi8('\\');

	while (i < len) {
		size_t cnt = MIN(len - i, (size_t)16);
		__m128i v, special;
		unsigned mask;

		if (cnt == 16) {
			v = _mm_loadu_si128((const __m128i *)(p + i));
		} else {
			v = load_tail(p + i, cnt);
		}
		_mm_storeu_si128((__m128i *)(out + i), v);
		/* As signed numbers, bytes of 0x80 and more are below the space, too. The zeros
		 * behind a tail end it. */
		special = _mm_or_si128(
			_mm_cmplt_epi8(v, space),
			_mm_or_si128(_mm_cmpeq_epi8(v, quote), _mm_cmpeq_epi8(v, backslash)));
		mask = (unsigned)_mm_movemask_epi8(special);
		if (mask)
			return i + (size_t)__builtin_ctz(mask);
		i += cnt;
	}
#else
	for (; i < len && p[i] >= 0x20 && p[i] < 0x80 && p[i] != '"' && p[i] != '\\'; i++)
		out[i] = p[i];
#endif
	return i;
}

/* Writes at most ESCAPE_LEN bytes. */
static uint8_t *put_escape(uint8_t *out, uint8_t c)
{
	static const char letters[0x20] = {
		['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f', ['\r'] = 'r'
	};
	static const char hex[] = "0123456789abcdef";

	*out++ = '\\';
	if (c >= 0x20 || letters[c]) {
		*out++ = c >= 0x20 ? c : (uint8_t)letters[c];
		return out;
	}
	memcpy(out, "u00", 3);
	out[3] = (uint8_t)hex[c >> 4];
	out[4] = (uint8_t)hex[c & 15];
	return out + 5;
}

/*
 * Appends a string with its quotes, in one pass. Where the bytes turn out not to be UTF-8, false is
 * returned and b is as it was, or, with lossy, U+FFFD is put for each such byte. Invariant of the
 * loop: there is room for the rest unescaped, one escape, the slack and the closing quote.
 */
static bool put_text(struct buf *b, const uint8_t *p, size_t len, bool lossy)
{
	const size_t spare = ESCAPE_LEN + COPY_SLACK + 2, mark = b->len;
	const uint8_t *end = p + len;
	uint8_t *out;

	if (buf_reserve(b, len + spare))
		return true;
	out = b->data + b->len;
	*out++ = '"';
	while (p < end) {
		size_t cnt = copy_clean(out, p, (size_t)(end - p));

		p += cnt;
		out += cnt;
		if (p == end)
			break;
		cnt = *p < 0x80 ? 0 : utf8_char_len(p, (size_t)(end - p));
		if (cnt) {
			do {
				memcpy(out, p, cnt);
				out += cnt;
				p += cnt;
				cnt = p < end && *p >= 0x80 ? utf8_char_len(p, (size_t)(end - p))
							    : 0;
			} while (cnt);
			continue;
		}
		if (*p >= 0x80 && !lossy) {
			b->len = mark;
			return false;
		}
		if (*p >= 0x80) {
			memcpy(out, "\xef\xbf\xbd", 3);
			out += 3;
			p++;
		} else {
			out = put_escape(out, *p++);
		}
		b->len = (size_t)(out - b->data);
		if (buf_reserve(b, (size_t)(end - p) + spare))
			return true;
		out = b->data + b->len;
	}
	*out++ = '"';
	b->len = (size_t)(out - b->data);
	return true;
}

bool json_text_put(struct buf *out, const void *data, size_t len)
{
	/* The usual string is ASCII without escapes, and fits into the buffer. */
	if (!out->err && out->cap - out->len >= len + COPY_SLACK + 2) {
		uint8_t *p = out->data + out->len;

		if (copy_clean(p + 1, data, len) == len) {
			p[0] = p[len + 1] = '"';
			out->len += len + 2;
			return true;
		}
	}
	return put_text(out, data, len, false);
}

void json_put_string(struct buf *out, const void *data, size_t len)
{
	bool complete = put_text(out, data, len, true);

	POST(complete);
}

void json_text_put_base64(struct buf *b, const void *data, size_t len)
{
	buf_put_u8(b, '"');
	if (len)
		base64_put(b, data, len);
	buf_put_u8(b, '"');
}

void json_text_put_i64(struct buf *b, int64_t v)
{
	uint64_t u = v < 0 ? -(uint64_t)v : (uint64_t)v;
	size_t len = 1 + (v < 0);
	uint8_t *p;

	/* The magnitude is below 10^19, so the bound cannot overflow. */
	for (uint64_t bound = 10; u >= bound; bound *= 10)
		len++;
	if (b->err || (b->cap - b->len < len && buf_reserve(b, len)))
		return;
	b->data[b->len] = '-';
	b->len += len;
	p = b->data + b->len;
	for (; u >= 100; u /= 100) {
		unsigned pair = (unsigned)(u % 100);

		*--p = (uint8_t)('0' + pair % 10);
		*--p = (uint8_t)('0' + pair / 10);
	}
	*--p = (uint8_t)('0' + u % 10);
	if (u >= 10)
		*--p = (uint8_t)('0' + u / 10);
}

#include "lib/protocol/websocket.h"

#include <errno.h>

/* The bits of a frame's first byte, and those of its second byte. */
enum { FINAL = 0x80, CONTROL = 0x08 };
enum { MASKED = 0x80, LEN_16 = 126, LEN_64 = 127 };

/* `pos` is the position of the data in the payload. */
static void apply_mask(uint8_t *data, size_t len, const uint8_t *mask, size_t pos)
{
	uint8_t key[8];
	uint64_t word;
	size_t i;

	for (i = 0; i < sizeof(key); i++)
		key[i] = mask[(pos + i) % WEBSOCKET_MASK_LEN];
	word = le64_load(key);
	for (i = 0; i + sizeof(key) <= len; i += sizeof(key))
		le64_store(data + i, le64_load(data + i) ^ word);
	for (; i < len; i++)
		data[i] ^= key[i % sizeof(key)];
}

/* The number of bytes that hold the payload's length, after the second byte. */
static size_t extension_len(unsigned second)
{
	return (second & LEN_64) == LEN_64 ? 8 : (second & LEN_64) == LEN_16 ? 2 : 0;
}

static size_t header_len(unsigned second)
{
	return 2 + extension_len(second) + (second & MASKED ? WEBSOCKET_MASK_LEN : 0);
}

static unsigned length_code(uint64_t len)
{
	return len > UINT16_MAX ? LEN_64 : len >= LEN_16 ? LEN_16 : (unsigned)len;
}

static int check_header(struct websocket_decoder *d)
{
	/* With the reserved bits, so that a frame that has one matches no opcode. */
	unsigned opcode = d->header[0] & (FINAL - 1U), code = d->header[1] & LEN_64;
	bool is_final = d->header[0] & FINAL, is_masked = d->header[1] & MASKED;
	uint64_t len = extension_len(code) ? 0 : code;

	for (size_t i = 0; i < extension_len(code); i++)
		len = len << 8 | d->header[2 + i];
	if (is_masked != d->is_masked || code != length_code(len))
		return -EBADMSG;
	d->frame_len = (size_t)len;
	d->frame_pos = 0;
	if (opcode == WEBSOCKET_CLOSE && len == 1)
		return -EBADMSG;
	if (opcode >= WEBSOCKET_CLOSE && opcode <= WEBSOCKET_PONG)
		return is_final && len <= WEBSOCKET_CONTROL_MAX ? 0 : -EBADMSG;
	if (opcode != (d->is_in_message ? WEBSOCKET_CONTINUATION : WEBSOCKET_BINARY))
		return -EBADMSG;
	if (len > d->message_max - d->message_len)
		return -EMSGSIZE;
	d->is_in_message = !is_final;
	d->message_len = is_final ? 0 : d->message_len + d->frame_len;
	return 0;
}

static int take_header(struct websocket_decoder *d, const uint8_t *data, size_t len, size_t *pos)
{
	while (d->header_len < 2 || d->header_len < header_len(d->header[1])) {
		if (*pos == len)
			return -EAGAIN;
		d->header[d->header_len++] = data[(*pos)++];
	}
	d->header_len = 0;
	d->is_in_frame = true;
	return check_header(d);
}

int websocket_decode(struct websocket_decoder *d, uint8_t *data, size_t len, size_t *pos,
		     struct websocket_piece *ret)
{
	int r = d->is_in_frame ? 0 : take_header(d, data, len, pos);

	if (r)
		return r;
	data += *pos;
	len = MIN(len - *pos, d->frame_len - d->frame_pos);
	if (d->is_masked)
		apply_mask(data, len, d->header + 2 + extension_len(d->header[1]), d->frame_pos);
	*pos += len;
	d->frame_pos += len;
	d->is_in_frame = d->frame_pos < d->frame_len;
	if (d->header[0] & CONTROL) {
		memcpy(d->control + d->frame_pos - len, data, len);
		*ret = (struct websocket_piece){ (enum websocket_opcode)(d->header[0] - FINAL),
						 d->control, d->frame_len, true };
		return d->is_in_frame ? -EAGAIN : 0;
	}
	*ret = (struct websocket_piece){ WEBSOCKET_BINARY, data, len,
					 !d->is_in_frame && !d->is_in_message };
	return d->is_in_frame && !len ? -EAGAIN : 0;
}

/* It leaves space for the longest header, so only a short payload has to move. */
size_t websocket_begin(struct buf *out, bool is_masked)
{
	size_t start = out->len;

	buf_put_zero(out, header_len(LEN_64 | (is_masked ? MASKED : 0)));
	return start;
}

void websocket_end(struct buf *out, size_t start, enum websocket_opcode opcode, const uint8_t *mask)
{
	unsigned second = mask ? MASKED : 0;
	size_t space = header_len(second | LEN_64), len = out->len - start - space;
	uint8_t *frame, *payload;

	if (buf_err(out))
		return;
	second |= length_code(len);
	frame = out->data + start;
	payload = frame + header_len(second);
	if (payload != frame + space)
		memmove(payload, frame + space, len);
	out->len = start + header_len(second) + len;
	frame[0] = (uint8_t)(FINAL | (unsigned)opcode);
	frame[1] = (uint8_t)second;
	for (size_t i = 0, cnt = extension_len(second); i < cnt; i++)
		frame[1 + cnt - i] = (uint8_t)((uint64_t)len >> 8 * i);
	if (mask) {
		memcpy(payload - WEBSOCKET_MASK_LEN, mask, WEBSOCKET_MASK_LEN);
		apply_mask(payload, len, mask, 0);
	}
}

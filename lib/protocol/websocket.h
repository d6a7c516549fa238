/*
 * WebSocket frames (RFC 6455) with binary messages and no extensions.
 *
 * The decoder allocates nothing. It returns a message in *pieces* as its bytes arrive, so a peer
 * that stops inside a long message holds no memory.
 */
#ifndef TOPICFS_PROTOCOL_WEBSOCKET_H
#define TOPICFS_PROTOCOL_WEBSOCKET_H

#include "lib/base/buf.h"

/* Sec-WebSocket-Accept is the SHA-1 hash of Sec-WebSocket-Key and this text, in base64. */
#define WEBSOCKET_GUID "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
#define WEBSOCKET_HEADER_MAX 14U
#define WEBSOCKET_CONTROL_MAX 125U
#define WEBSOCKET_MASK_LEN 4U

enum websocket_opcode {
	WEBSOCKET_CONTINUATION = 0,
	WEBSOCKET_BINARY = 2,
	WEBSOCKET_CLOSE = 8,
	WEBSOCKET_PING = 9,
	WEBSOCKET_PONG = 10,
};

/* The status in a close frame. */
enum websocket_status {
	WEBSOCKET_NORMAL = 1000,
	WEBSOCKET_GOING_AWAY = 1001,
	WEBSOCKET_PROTOCOL_ERROR = 1002,
	WEBSOCKET_POLICY_VIOLATION = 1008,
	WEBSOCKET_TOO_BIG = 1009,
};

/* Zero it, and set the first two fields. */
struct websocket_decoder {
	bool is_masked; /* the frames come from a client */
	size_t message_max;

	/* Private. */
	uint8_t header[WEBSOCKET_HEADER_MAX], control[WEBSOCKET_CONTROL_MAX];
	size_t header_len, frame_len, frame_pos, message_len;
	bool is_in_frame, is_in_message;
};

/* A part of a binary message, which can be empty, or a whole control frame. */
struct websocket_piece {
	enum websocket_opcode opcode; /* never WEBSOCKET_CONTINUATION */
	const uint8_t *data;	      /* borrowed from the input or the decoder */
	size_t len;
	bool is_last;
};

/* Decodes the next piece from data[*pos..len), unmasks it in place, and advances *pos. Fails with
 * -EAGAIN after it has consumed all input. After -EBADMSG or -EMSGSIZE, the decoder is unusable. */
MUST_CHECK int websocket_decode(struct websocket_decoder *d, uint8_t *data, size_t len, size_t *pos,
				struct websocket_piece *ret);

/* Starts a frame and returns its position. The caller appends the payload and ends the frame. Only
 * a client has a mask, which must be unpredictable. A server passes NULL. */
size_t websocket_begin(struct buf *out, bool is_masked);
void websocket_end(struct buf *out, size_t start, enum websocket_opcode opcode,
		   const uint8_t *mask);

#endif

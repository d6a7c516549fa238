/*
 * Carries many connections to the broker's socket over one WebSocket (RFC 6455). A thin client and
 * the HTTP gateway run the same code. A *channel* is a local stream socket on each side, and the
 * multiplexer copies bytes between the two without looking at them.
 *
 *	binary message:  u8 enum mux_kind, little-endian u32 channel, up to MUX_DATA_MAX bytes
 *
 * Only the client opens channels. Their numbers rise from 1, and messages for a closed one are
 * dropped. A channel whose socket is full buffers its input, so it never delays the others. No
 * channel is read while the transport is full. An idle multiplexer holds no buffers.
 *
 * One thread at a time may use a multiplexer.
 */
#ifndef TOPICFS_CLIENT_MUX_H
#define TOPICFS_CLIENT_MUX_H

#include "lib/base/assert.h"
#include "lib/base/word.h"

#include <stdint.h>
#include <sys/types.h>

/* Channels take turns after this many bytes. */
#define MUX_DATA_MAX (256U * 1024U)
/* Each channel costs a descriptor in the gateway and in the broker. */
#define MUX_CHANNELS_MAX 4096U
/* The text of MUX_LOGIN, which is as long as the headers of an HTTP request. */
#define MUX_LOGIN_MAX 16384U

enum mux_kind {
	MUX_OPEN,
	MUX_DATA,
	MUX_CLOSE, /* the receiver delivers the buffered bytes, and closes its socket */
	MUX_LOGIN, /* from the client, on channel 0: a new value of the Authorization header */
};

struct mux_options {
	void *ctx;
	bool is_client;
	int fd;	     /* of the transport; borrowed and non-blocking */
	int wake_fd; /* borrowed; mux_step() returns if it is readable, and does not read it */
	/* It pings after a third of this time without input, and gives up after all of it. The time
	 * includes a suspension of the machine. */
	uint32_t silence_ms;
	/* These return a length or a negative errno. The transport is polled for input only after
	 * -EAGAIN. A write that follows -EAGAIN starts with the same bytes, and is not shorter. */
	ssize_t (*receive)(void *ctx, void *data, size_t len);
	ssize_t (*transmit)(void *ctx, const void *data, size_t len);

	/* Only the gateway sets the remaining fields. */
	/* Returns the socket of a new channel, which the multiplexer owns until on_close(). After a
	 * negative errno, the client gets a welcome with that error and MUX_CLOSE. -ENOTCONN ends
	 * the whole connection instead. */
	int (*on_open)(void *ctx);
	void (*on_close)(void *ctx);
	/* If it returns false, the connection ends with -EACCES. */
	bool (*on_login)(void *ctx, struct word authorization);
	/* len is the total of all buffers. While it returns false, they do not grow, and a full
	 * channel delays the others. */
	bool (*may_buffer)(void *ctx, size_t len);
};

struct mux;

/* Call after the HTTP upgrade. Copies the options. Returns NULL if there is no memory. */
struct mux *mux_new(const struct mux_options *o);
/* Delivers the buffered bytes that fit, and closes every channel. Accepts NULL. */
void mux_free(struct mux *m);
/* Waits up to timeout_ms, and moves the bytes that are ready. After a failure, such as -ETIMEDOUT,
 * -ECONNRESET or -EBADMSG, the multiplexer can only be freed. */
MUST_CHECK int mux_step(struct mux *m, int timeout_ms);
/* After a step: whether wake_fd was readable. */
bool mux_was_woken(const struct mux *m);
/* For a gateway that stops: asks the broker to finish the requests that it has started, and to end
 * each channel. A later step fails with -ENOTCONN when the last responses are sent, or after a few
 * seconds. wake_fd is no longer polled. */
void mux_drain(struct mux *m);
/* Tells the peer that the connection ends for this negative errno, unless the transport is full.
 * It may follow a failed step, and only mux_free() may follow it. */
void mux_send_close(struct mux *m, int err);

/* Opens a channel. Takes the non-blocking socket on success. Fails with -EMFILE or -ENOMEM. */
MUST_CHECK int mux_open(struct mux *m, int fd);
MUST_CHECK int mux_login(struct mux *m, struct word authorization);
/* Sends a ping, unless one is unanswered. Any input counts as an answer. */
void mux_ping(struct mux *m);
/* The age of the unanswered ping, or 0. */
int64_t mux_unanswered_ms(const struct mux *m);

#endif

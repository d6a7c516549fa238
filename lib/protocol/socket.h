/*
 * The protocol of the broker's Unix socket. docs/internals/kafka.md has the
 * reasons.
 *
 * Both sides send *frames*: a big-endian 32-bit length, followed by that many bytes. The client's
 * first frame is a struct socket_hello, which selects a service and fixes the user for the whole
 * connection. The broker responds with a welcome. The client need not wait for the welcome before
 * it sends requests. After a welcome with an error, the broker closes the connection.
 *
 * The broker sends exactly one frame for each request, in the order of the requests. Negative
 * lengths are signals without a body; see below.
 *
 * If the client closes a SOCKET_KAFKA connection, the broker drops the requests that it has not
 * read. If a gateway shuts down only its sending side of a SOCKET_THIN connection, the broker ends
 * that connection as in a reload, with SOCKET_GOODBYE.
 *
 * SOCKET_REPORTS carries the reports of gateways (report.h), and SOCKET_THIN the file operations
 * of thin clients (thin.h).
 *
 * SOCKET_FILES carries file operations. SOCKET_KAFKA carries Kafka requests and responses for the
 * APIs with api.is_brokers. A frame of length 0 stands for no response, as after acks=0. The
 * frames of share sessions end with a ticket (share_ticket.h). Unless the
 * connection is lent (SOCKET_LEND), a record batch has one of three forms, which leave CRCs and
 * codecs to the gateway.
 *
 * A *decompressed* batch has uncompressed records and no valid CRC. In Produce, the gateway has
 * verified the CRC, and the codec bits name the producer's codec. The base offset is 0 for a plain
 * batch, the length as sent for a compressed batch, or the negated Kafka error code for a rejected
 * batch, of which only the first 8 bytes matter. In Fetch, the codec bits name the codec that the
 * gateway should apply.
 *
 * An *original* is a finished Kafka batch with the producer's compressed bytes, and with the header
 * that a consumer would get, except for the base offset and the leader epoch. In Produce, it may
 * follow a decompressed batch, with the length of that batch as its base offset. The broker does
 * not compare the two, so it uses originals only from root and from its own user. In Fetch, stored
 * and cached originals have the bit SOCKET_ORIGINAL in their magic byte, which the gateway clears.
 * So do cached batches that were produced without compression.
 *
 * After SOCKET_SUMMARIZE, the gateway may replace both forms of a batch that is not transactional
 * with a *summary*: the base offset SOCKET_SUMMARY; the producer's ID, epoch and base sequence in
 * little-endian; one byte that is 1 if all records have keys; and the original as compressed_put()
 * encodes it. The broker decompresses the original only if the summary does not show that the topic
 * accepts and keeps it.
 */
#ifndef TOPICFS_PROTOCOL_SOCKET_H
#define TOPICFS_PROTOCOL_SOCKET_H

#include "lib/base/buf.h"
#include "lib/base/identity.h"
#include "lib/base/word.h"

/* The socket's default name in the data directory. */
#define SOCKET_NAME "socket"
/* The longest request frame. It fits a Produce request after decompression. */
#define SOCKET_FRAME_MAX (256U * 1024U * 1024U)
#define SOCKET_ORIGINAL 0x80U
#define SOCKET_SUMMARY INT64_MIN
/* The first version of Fetch that allows zstd. */
#define SOCKET_FETCH_ZSTD_SINCE 10
/* The longest hello. */
#define SOCKET_HELLO_MAX (4U * IDENTITY_GROUPS_MAX + 2048U)
/* The longest address in a hello, including the NUL. */
#define SOCKET_ADDRESS_LEN 512U

/* The broker process is being replaced or is stopping. It has not started any request that it has
 * not responded to, so the client can send those again on a new connection. If a connection ends
 * without this signal, the outcome of such requests is unknown. */
#define SOCKET_GOODBYE (-1)
/* The oldest pending request is malformed, or this broker must not respond to it. A gateway closes
 * its client's connection. */
#define SOCKET_HANG_UP (-2)
/*
 * The next frame is not a response but a *piece*: the 16-bit version of the last Fetch, followed by
 * batches that the gateway can compress in advance. In the next Fetch response, a records field of
 * exactly SOCKET_PIECE_LEN bytes is the index of a piece, and no index occurs twice. The pieces are
 * dropped after that response. Only a hello with reads_ahead gets this signal.
 */
#define SOCKET_AHEAD (-3)
#define SOCKET_PIECE_LEN 4U
#define SOCKET_PIECES_MAX 256U
/*
 * The only signal that a gateway sends. It comes with the descriptor of the gateway's plaintext
 * client (SCM_RIGHTS), and starts a *loan*: the broker then exchanges Kafka's own frames directly
 * with that client. No request may be pending, and the gateway must have stopped at a frame
 * boundary in both directions. Both sides drop their pieces.
 *
 * The gateway sends nothing and leaves the descriptor alone until SOCKET_RETURN or SOCKET_GOODBYE
 * arrives. If the connection ends before that, the position in the client's stream is unknown.
 */
#define SOCKET_LEND (-4)
/* Ends or declines a loan. No request is pending. Two frames follow: the bytes that the client has
 * yet to be sent, and the bytes from the client that the broker has read but not handled. */
#define SOCKET_RETURN (-5)
/* The broker asks for summaries, or for both forms again. It accepts either at any time. Only a
 * hello with reads_ahead gets these signals. */
#define SOCKET_SUMMARIZE (-6)
#define SOCKET_BOTH_FORMS (-7)
/* No request is pending, and a new connection would serve the client equally well. The gateway may
 * close this one, unless it has sent another request. Only a hello with may_release gets it. */
#define SOCKET_STATELESS (-8)
/* The writes to the open file are on disk, and SOCKET_GOODBYE follows. Only a file that was opened
 * with THIN_WANTS_SYNC (thin.h) gets this signal. */
#define SOCKET_SYNCED (-9)
/* The longest request from a Kafka client: Kafka's socket.request.max.bytes. */
#define SOCKET_CLIENT_REQUEST_MAX (100U * 1024U * 1024U)

/* Whether a lent connection gets a Fetch response of len bytes although codec_len of them should be
 * compressed. They either fit into one packet, or are a small part of the response. */
static inline bool socket_may_skip_codec(size_t codec_len, size_t len)
{
	return codec_len <= 1024 || codec_len <= len / 16;
}

enum socket_service { SOCKET_KAFKA, SOCKET_FILES, SOCKET_REPORTS, SOCKET_THIN, SOCKET_SERVICE_CNT };

struct socket_hello {
	enum socket_service service;
	/* The socket that the client expects, as cluster/socket names it; 0: any. A path can lead
	 * to another broker in another mount namespace. */
	uint64_t socket_id;
	uint64_t client_id; /* SOCKET_THIN: the same for all connections of one thin client */
	/* Whether the connection acts as `user` instead of the peer. Only root and the broker's
	 * user may set it. */
	bool has_user;
	struct identity user;
	/* SOCKET_KAFKA: see SOCKET_AHEAD. A gateway sets it only for a client's own connection, so
	 * only such a connection counts against the user's quota. */
	bool reads_ahead;
	bool may_release;  /* SOCKET_KAFKA, and only with reads_ahead */
	bool is_anonymous; /* SOCKET_KAFKA: the client needs no login to act as its user */
	uint16_t umask;	   /* SOCKET_KAFKA: for the topics that Metadata creates */
	/* SOCKET_KAFKA: HOST:PORT with which the gateway registers through cluster/control, or ""
	 * if it does not register, and HOST:PORT at which this client reached the gateway. */
	char place[SOCKET_ADDRESS_LEN], address[SOCKET_ADDRESS_LEN];
	/* SOCKET_KAFKA: the name of the listener that the client used. It may be omitted. */
	char listener[SOCKET_ADDRESS_LEN];
	/* SOCKET_KAFKA: the client's IP address, for describing groups. */
	char peer[SOCKET_ADDRESS_LEN];
};

/* Appends a length prefix and returns its position. socket_frame_end() fills it in. */
size_t socket_frame_begin(struct buf *out);
void socket_frame_end(struct buf *out, size_t start);
/* Decodes the 4 bytes of a length prefix. */
int32_t socket_frame_len(const void *prefix);

/* These two append a whole frame. err is 0 or a negative errno. */
void socket_put_hello(struct buf *out, const struct socket_hello *hello);
void socket_put_welcome(struct buf *out, int err, const char *message);
/* Decodes the body of a hello. The caller frees ret->user. Fails with -EBADMSG, -EPROTONOSUPPORT or
 * -ENOMEM. */
MUST_CHECK int socket_get_hello(const void *data, size_t len, struct socket_hello *ret);
/* Decodes the body of a welcome. Returns its error, or -EBADMSG. The message is borrowed. */
MUST_CHECK int socket_get_welcome(const void *data, size_t len, struct word *ret_message);

#endif

/*
 * The Kafka client that reads a link's source, without I/O, clock or randomness. It serves the
 * messages of shared/mirror/mirror_message.h. programs/mirror/server/ runs it on real
 * sockets.
 *
 * A driver repeats these steps:
 *
 *   1. Report what has happened, with the source_on_*() functions.
 *   2. Call source_step().
 *   3. Perform the actions from source_next_action(), and pass source_output() to the broker.
 *   4. Wait for an event, but no longer than until source_due_ms().
 *
 * Every time is from one monotonic clock. Events for a connection that has ended are ignored.
 */
#ifndef TOPICFS_MIRROR_SOURCE_H
#define TOPICFS_MIRROR_SOURCE_H

#include "shared/mirror/link_settings.h"
#include "shared/mirror/mirror_message.h"

/* A connection's ID is never used again. No two open ones are equal modulo SOURCE_CONN_MAX. */
#define SOURCE_CONN_MAX 8192U
#define SOURCE_RANDOM_LEN 24U

struct source;

enum source_action_type {
	/* Connect to the host in `data` and to `port`, with TLS if the settings ask for it. Then
	 * call source_on_connected() or source_on_closed(). */
	SOURCE_CONNECT,
	SOURCE_SEND,
	SOURCE_CLOSE,
	/* Get the current password or token, and call source_on_secret() or source_on_closed(). */
	SOURCE_GET_SECRET,
	/* Perform the QUERY_REGISTRY with the rows in `data`, and call source_on_registry(). */
	SOURCE_ASK_REGISTRY,
};

struct source_action {
	enum source_action_type type;
	uint64_t id; /* the connection, or the query's serial */
	uint16_t port;
	struct word data; /* borrowed until the next call of a source_*() function */
};

/* Returns NULL if there is no memory. */
struct source *source_new(void);
/* Accepts NULL. */
void source_free(struct source *s);
/* Returns NULL before MIRROR_START. The settings do not change afterwards. */
const struct link_settings *source_settings(const struct source *s);

/* Takes a message from the broker. Fails with -EPROTO if it breaks the protocol. */
MUST_CHECK int source_on_message(struct source *s, int64_t now_ms, const struct mirror_message *m);
void source_on_connected(struct source *s, int64_t now_ms, uint64_t id);
/* `why` is a phrase that names the setting to check, or NULL if the peer has just closed the
 * connection. No SOURCE_CLOSE follows. */
void source_on_closed(struct source *s, int64_t now_ms, uint64_t id, const char *why);
/* Returns the place for the connection's next bytes and its nonzero length, or NULL if the
 * connection has ended. Store some bytes there, and call source_on_received() at once. */
void *source_room(struct source *s, uint64_t id, size_t *ret_len);
void source_on_received(struct source *s, int64_t now_ms, uint64_t id, size_t len);
void source_on_secret(struct source *s, int64_t now_ms, uint64_t id, struct word secret,
		      const uint8_t random[SOURCE_RANDOM_LEN]);
/* `result` is the rows, or the reason if err is a negative errno. */
void source_on_registry(struct source *s, uint32_t serial, int err, struct word result);

/* Does a bounded amount of work. Fails with -ENOMEM, after which the client can only be freed. */
MUST_CHECK int source_step(struct source *s, int64_t now_ms);
/* When the next step is due. That is in the past if there is work left. */
int64_t source_due_ms(const struct source *s);
/* Takes the oldest action. Returns false if there is none. */
bool source_next_action(struct source *s, struct source_action *ret);
/* The link's certificates have changed. The broker gets the encoded list. */
void source_on_certificates(struct source *s, struct word list);
/* The encoded messages for the broker, borrowed like an action's data. The client converts more
 * records only once the driver has reported most of these bytes as written. */
struct word source_output(const struct source *s);
void source_on_written(struct source *s, size_t len);

#endif

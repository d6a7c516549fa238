/* The sockets to the source; see server.h. */
#include "programs/mirror/server/server.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

/* A host's next address is tried after this time. */
#define ADDRESS_TIMEOUT_MS 1500
/* The bytes that one event reads, so that the other sockets get their turn. */
#define READ_BYTES (2U * MIB)

struct channel *channel_find(const struct server *v, uint64_t id)
{
	struct channel *c = v->by_id[id % SOURCE_CONN_MAX];

	return c && c->id == id ? c : NULL;
}

static void close_socket(struct channel *c)
{
	SSL_free(c->ssl);
	if (c->fd >= 0)
		close(c->fd);
	c->ssl = NULL;
	c->fd = -1;
	c->events = 0;
}

void channel_disconnect(struct server *v, struct channel *c)
{
	close_socket(c);
	v->by_id[c->id % SOURCE_CONN_MAX] = NULL;
	list_remove(&c->link);
	buf_fini(&c->out);
	free(c);
}

void channel_fail(struct server *v, struct channel *c, const char *why)
{
	source_on_closed(v->source, v->now_ms, c->id, why);
	channel_disconnect(v, c);
}

static void fail_with(struct server *v, struct channel *c, const char *what, int err)
{
	char why[SENTENCE_MAX];

	sentence_refuse(why, "%s (%s)", what, strerror(err));
	channel_fail(v, c, why);
}

/* `why` has the phrase of -EINVAL. */
static void fail_transfer(struct server *v, struct channel *c, ssize_t err, const char *why)
{
	if (err == -EPIPE || err == -ECONNRESET)
		channel_fail(v, c, NULL);
	else if (err == -EINVAL && c->ssl)
		channel_fail(v, c, why);
	else
		fail_with(v, c, "the connection failed", (int)-err);
}

static void watch(struct server *v, struct channel *c, bool wants_write)
{
	struct epoll_event e = { EPOLLIN | (wants_write ? EPOLLOUT : 0), { .u64 = c->id } };

	if (e.events == c->events)
		return;
	if (epoll_ctl(v->epoll_fd, c->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, c->fd, &e))
		fail_with(v, c, "cannot watch the socket", errno);
	else
		c->events = e.events;
}

/* ---- Connecting ---- */

/* `err` is the error of the previous address. */
static void connect_next(struct server *v, struct channel *c, int err)
{
	static const int on = 1;

	while (c->tried_cnt < c->addresses.cnt) {
		const struct address *a = &c->addresses.v[c->tried_cnt++];

		close_socket(c);
		c->fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		if (c->fd < 0 || setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
		    (connect(c->fd, &a->any, a->len) && errno != EINPROGRESS)) {
			err = errno;
			continue;
		}
		c->state = CHANNEL_CONNECTING;
		c->tried_ms = v->now_ms;
		watch(v, c, true);
		return;
	}
	fail_with(v, c, "cannot connect", err);
}

void channel_open(struct server *v, const struct source_action *a)
{
	struct channel *c = calloc(1, sizeof(*c));
	int r;

	if (!c) {
		source_on_closed(v->source, v->now_ms, a->id, "out of memory");
		return;
	}
	*c = (struct channel){ .id = a->id, .fd = -1, .name.port = a->port };
	snprintf(c->name.host, sizeof(c->name.host), "%.*s", (int)a->data.len, a->data.text);
	PRE(!v->by_id[c->id % SOURCE_CONN_MAX]);
	v->by_id[c->id % SOURCE_CONN_MAX] = c;
	list_put(&v->channels, &c->link);
	r = resolver_start(v->resolver, &c->name);
	if (r)
		fail_with(v, c, "cannot look up the host", -r);
}

void channels_on_resolved(struct server *v)
{
	struct resolution found;
	char why[SENTENCE_MAX];

	while (resolver_next(v->resolver, &found)) {
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed channel has left the list
		LIST_FOREACH_SAFE(pos, tmp, &v->channels) {
			struct channel *c = LIST_ENTRY(pos, struct channel, link);

			if (c->state != CHANNEL_RESOLVING ||
			    !address_name_is_equal(&c->name, &found.name))
				continue;
			c->addresses = found.found;
			if (!found.err) {
				connect_next(v, c, EADDRNOTAVAIL);
				continue;
			}
			sentence_refuse(why, "cannot resolve the host name (%s)",
					gai_strerror(found.err));
			channel_fail(v, c, why);
		}
	}
}

static void continue_handshake(struct server *v, struct channel *c)
{
	char why[SENTENCE_MAX];
	int r = c->ssl ? secure_handshake(c->ssl, why) : 0;

	if (r && r != -EAGAIN) {
		channel_fail(v, c, why);
		return;
	}
	c->state = r ? CHANNEL_SECURING : CHANNEL_OPEN;
	if (!r)
		source_on_connected(v->source, v->now_ms, c->id);
	watch(v, c, r && SSL_want_write(c->ssl));
}

static void on_connect(struct server *v, struct channel *c)
{
	const struct link_settings *s = source_settings(v->source);
	socklen_t len = sizeof(int);
	char why[SENTENCE_MAX];
	int err = 0;

	if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &err, &len) || err) {
		connect_next(v, c, err ? err : errno);
		return;
	}
	if (s->num[LINK_SECURITY_PROTOCOL] == LINK_SSL ||
	    s->num[LINK_SECURITY_PROTOCOL] == LINK_SASL_SSL) {
		c->ssl = secure_new(&v->secure, s, v->now_ms, c->name.host, c->fd, why);
		if (!c->ssl) {
			channel_fail(v, c, why);
			return;
		}
	}
	continue_handshake(v, c);
}

/* ---- Transfers ---- */

/* Returns false if the channel has closed. */
static bool receive(struct server *v, struct channel *c)
{
	char why[SENTENCE_MAX];
	size_t total = 0, room;
	void *data;

	c->has_input = false;
	while (total < READ_BYTES && (data = source_room(v->source, c->id, &room))) {
		ssize_t len =
			c->ssl ? secure_read(c->ssl, data, room, why) : read(c->fd, data, room);

		if (!c->ssl && len <= 0)
			len = len ? -errno : -EPIPE;
		if (len == -EAGAIN)
			return true;
		if (len < 0) {
			fail_transfer(v, c, len, why);
			return false;
		}
		source_on_received(v->source, v->now_ms, c->id, (size_t)len);
		total += (size_t)len;
	}
	c->has_input = c->ssl && SSL_has_pending(c->ssl);
	return true;
}

static void flush(struct server *v, struct channel *c)
{
	char why[SENTENCE_MAX];
	ssize_t len = buf_err(&c->out);
	size_t pos = 0;

	while (len >= 0 && pos < c->out.len) {
		const uint8_t *data = c->out.data + pos;

		len = c->ssl ? secure_write(c->ssl, data, c->out.len - pos, why)
			     : write(c->fd, data, c->out.len - pos);
		if (len >= 0)
			pos += (size_t)len;
		else if (!c->ssl)
			len = -errno;
	}
	buf_consume(&c->out, pos);
	if (len >= 0 || len == -EAGAIN)
		watch(v, c, c->ssl ? SSL_want_write(c->ssl) : c->out.len != 0);
	/* The peer may have sent a TLS alert before it closed the connection. */
	else if (receive(v, c))
		fail_transfer(v, c, len, why);
}

void channel_send(struct server *v, struct channel *c, struct word data)
{
	buf_put(&c->out, data.text, data.len);
	flush(v, c);
}

void channel_on_event(struct server *v, struct channel *c)
{
	if (c->state == CHANNEL_CONNECTING)
		on_connect(v, c);
	else if (c->state == CHANNEL_SECURING)
		continue_handshake(v, c);
	else if (c->state == CHANNEL_OPEN && receive(v, c))
		flush(v, c);
}

bool channels_step(struct server *v)
{
	bool has_read = false;

	LIST_FOREACH_SAFE(pos, tmp, &v->channels) {
		struct channel *c = LIST_ENTRY(pos, struct channel, link);

		if (c->has_input) {
			has_read = true;
			channel_on_event(v, c);
		} else if (c->state == CHANNEL_CONNECTING && c->tried_cnt < c->addresses.cnt &&
			   v->now_ms - c->tried_ms >= ADDRESS_TIMEOUT_MS) {
			connect_next(v, c, ETIMEDOUT);
		}
	}
	return has_read;
}

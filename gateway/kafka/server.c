#include "gateway/kafka/server.h"

#include "base/list.h"
#include "gateway/kafka/limits.h"
#include "gateway/kafka/link.h"
#include "gateway/kafka/tap.h"

#include "gateway/client/address.h"

#include <endian.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct server {
	struct kafka *kafka; /* borrowed */
	struct tls *tls;     /* owned; NULL for plaintext */
	int fd;
	pthread_mutex_t lock; /* guards the fields below */
	pthread_cond_t gone;
	struct list conns;
	unsigned conn_cnt;
};

struct conn {
	struct list link;
	struct server *server;
	int fd;
	char peer[ADDRESS_TEXT_LEN], own[ADDRESS_TEXT_LEN]; /* remote and local address */
};

/* ---- One connection ---- */

/* Received bytes, and how many have been processed. Clients pipeline their requests. */
struct input {
	struct buf data;
	size_t pos;
};

static size_t input_len(const struct input *in)
{
	return in->data.len - in->pos;
}

/* Waits until len bytes are buffered. The buffer grows with the data received, not with the
 * declared length. */
static bool receive(struct link *l, struct input *in, size_t len)
{
	struct buf *b = &in->data;

	while (input_len(in) < len) {
		size_t piece =
			MIN(MAX(len - input_len(in), (size_t)KAFKA_AHEAD_BYTES), (size_t)MIB);
		ssize_t got;

		if (in->pos) {
			memmove(b->data, b->data + in->pos, input_len(in));
			b->len = input_len(in);
			in->pos = 0;
		}
		if (buf_reserve(b, piece))
			return false;
		got = link_recv(l, b->data + b->len, piece);
		if (got <= 0)
			return false;
		b->len += (size_t)got;
	}
	return true;
}

static size_t declared_len(const struct input *in)
{
	uint32_t len;

	memcpy(&len, in->data.data + in->pos, 4);
	return be32toh(len);
}

/* Receives the next request. It stays valid until the next call. */
static bool receive_request(struct link *l, struct input *in, uint32_t max, struct word *ret)
{
	size_t len;

	if (!receive(l, in, 4))
		return false;
	len = declared_len(in);
	if (len > max || !receive(l, in, 4 + len))
		return false;
	*ret = (struct word){ (const char *)in->data.data + in->pos + 4, len };
	in->pos += 4 + len;
	return true;
}

static bool send_responses(struct link *l, struct buf *out)
{
	for (size_t pos = 0; pos < out->len;) {
		ssize_t sent = link_send(l, out->data + pos, out->len - pos);

		if (sent <= 0)
			return false;
		pos += (size_t)sent;
	}
	buf_reset(out);
	return true;
}

/* Handles one request and appends its response to the output buffer. */
static bool handle_request(struct call *q, struct word request)
{
	size_t begin = q->out->len;
	uint32_t len;

	buf_put_zero(q->out, 4);
	if (!call_do(q, request.text, request.len))
		return false;
	if (client_of(q)->is_silent) {
		q->out->len = begin;
		return true;
	}
	len = htobe32((uint32_t)(q->out->len - begin - 4));
	memcpy(q->out->data + begin, &len, 4);
	return true;
}

/* Frees a buffer that a large request has grown, so that it is not kept for later small ones. */
static void trim(struct buf *b)
{
	if (b->cap > KAFKA_KEPT_BYTES)
		buf_fini(b);
}

/* Logs why a connection is being closed, unless the reason is an unavailable broker. */
static void log_close(const struct call *q)
{
	if (q->in.err == -EACCES)
		fprintf(stderr,
			"topicfs kafka: closing the connection from %s: not authenticated\n",
			client_of(q)->peer);
	else if (q->in.err != -ENOTCONN)
		fprintf(stderr,
			"topicfs kafka: malformed or unsupported request from %s (API key %d, "
			"version %d)\n",
			client_of(q)->peer, q->key, q->version);
}

static void serve(struct conn *c, struct link *l)
{
	struct taps taps = { 0 };
	struct input in = { 0 };
	struct word request;
	struct buf out;
	struct kafka *k = c->server->kafka;
	struct client client = { .kafka = k,
				 .taps = &taps,
				 .peer = c->peer,
				 .host = *k->host ? k->host : c->own,
				 .port = k->port };
	struct call q = { .ctx = &client, .out = &out };

	buf_init(&in.data);
	buf_init(&out);
	while (receive_request(l, &in,
			       k->users && !client.is_known ? KAFKA_LOGIN_MAX : KAFKA_REQUEST_MAX,
			       &request)) {
		client.later = (struct word){ (const char *)in.data.data + in.pos, input_len(&in) };
		if (!handle_request(&q, request)) {
			log_close(&q);
			break;
		}
		/* Send the responses to requests that were stored together in one write. */
		if (client.ahead_cnt) {
			client.ahead_cnt--;
			continue;
		}
		if (!send_responses(l, &out))
			break;
		if (!input_len(&in)) {
			buf_reset(&in.data);
			in.pos = 0;
			trim(&in.data);
		}
		trim(&out);
		if (!input_len(&in))
			fetch_ahead(&taps);
	}
	taps_fini(&taps);
	buf_fini(&in.data);
	buf_fini(&out);
}

static void *conn_run(void *arg)
{
	struct conn *c = arg;
	struct server *s = c->server;
	const char *why = "";
	struct link l;

	if (link_open(&l, c->fd, s->tls, &why))
		serve(c, &l);
	else
		fprintf(stderr, "topicfs kafka: TLS handshake error from %s: %s\n", c->peer, why);
	link_close(&l);
	pthread_mutex_lock(&s->lock);
	list_remove(&c->link);
	close(c->fd);
	if (!--s->conn_cnt)
		pthread_cond_signal(&s->gone);
	pthread_mutex_unlock(&s->lock);
	free(c);
	return NULL;
}

static void conn_start(struct server *s, int fd, const struct sockaddr_storage *from)
{
	const struct timeval idle = { .tv_sec = KAFKA_IDLE_S };
	struct conn *c = calloc(1, sizeof(*c));
	struct sockaddr_storage own;
	socklen_t len = sizeof(own);
	pthread_attr_t attr;
	pthread_t thread;
	int one = 1, r;

	if (!c) {
		close(fd);
		return;
	}
	*c = (struct conn){ .server = s, .fd = fd };
	address_print_host(from, c->peer);
	if (!getsockname(fd, (struct sockaddr *)&own, &len))
		address_print_host(&own, c->own);
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &idle, sizeof(idle));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &idle, sizeof(idle));
	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&attr, KAFKA_STACK_BYTES);
	pthread_mutex_lock(&s->lock);
	r = s->conn_cnt < KAFKA_CONNECTIONS_MAX ? pthread_create(&thread, &attr, conn_run, c)
						: EAGAIN;
	if (!r) {
		list_put(&s->conns, &c->link);
		s->conn_cnt++;
	}
	pthread_mutex_unlock(&s->lock);
	pthread_attr_destroy(&attr);
	if (!r)
		return;
	fprintf(stderr, "topicfs kafka: rejected a connection from %s: %s\n", c->peer,
		r == EAGAIN ? "too many connections" : strerror(r));
	close(fd);
	free(c);
}

/* ---- The server ---- */

void server_accept(struct server *s)
{
	struct pollfd wait[] = { { s->fd, POLLIN, 0 }, { s->kafka->quit_fd, POLLIN, 0 } };

	while (!wait[1].revents) {
		struct sockaddr_storage from = { 0 };
		socklen_t len = sizeof(from);
		int fd;

		if (poll(wait, ARRAY_CNT(wait), -1) < 0 || !wait[0].revents)
			continue;
		fd = accept4(s->fd, (struct sockaddr *)&from, &len, SOCK_CLOEXEC);
		if (fd >= 0)
			conn_start(s, fd, &from);
	}
}

static void server_free(struct server *s)
{
	if (s->fd >= 0)
		close(s->fd);
	pthread_mutex_destroy(&s->lock);
	pthread_cond_destroy(&s->gone);
	tls_free(s->tls);
	free(s);
}

void server_stop(struct server *s)
{
	pthread_mutex_lock(&s->lock);
	LIST_FOREACH(l, &s->conns)
		shutdown(LIST_ENTRY(l, struct conn, link)->fd, SHUT_RDWR);
	while (s->conn_cnt)
		pthread_cond_wait(&s->gone, &s->lock);
	pthread_mutex_unlock(&s->lock);
	server_free(s);
}

struct server *server_start(struct kafka *k, const struct program_options *o, int fd, char *ret_why,
			    size_t why_len)
{
	struct server *s = calloc(1, sizeof(*s));

	if (!s) {
		snprintf(ret_why, why_len, "out of memory");
		return NULL;
	}
	s->kafka = k;
	s->fd = fd;
	list_init(&s->conns);
	pthread_mutex_init(&s->lock, NULL);
	pthread_cond_init(&s->gone, NULL);
	s->tls = o->tls_cert ? tls_load(o->tls_cert, o->tls_key, ret_why, why_len) : NULL;
	if (!o->tls_cert || s->tls)
		return s;
	server_free(s);
	return NULL;
}

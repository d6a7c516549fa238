/*
 * The route of thin clients (lib/protocol/thin.h): a WebSocket whose channels are connections to
 * the broker's socket.
 *
 * The handler writes the response 101 itself and returns when the connection ends. The request's
 * login, seat and quota therefore last that long. libmicrohttpd's own upgrade would copy all TLS
 * traffic through another socket pair and thread.
 */
#include "lib/base/clock.h"
#include "lib/protocol/thin.h"
#include "programs/http/calls.h"
#include "programs/http/limits.h"
#include "programs/http/server/guard.h"
#include "programs/http/server/upgrade.h"
#include "shared/client/liveness.h"
#include "shared/client/mux.h"
#include "shared/client/reporter.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

/* The longest time between two checks of the broker. */
#define CHECK_MS 5000
/* How long a connection waits for the client's end after a drain. */
#define LINGER_MS 500

/* The WebSockets of this process. */
static atomic_uint client_cnt;

struct thin_client {
	struct request *q;
	struct link link;
	uint64_t id;
	uint32_t silence_ms;
	uint32_t share_uid; /* the user that is charged for its descriptors; 0: none */
	size_t charged;
	bool uses_certificate;
};

/* ---- Connections to the broker ---- */

/* Returns a socket on which the hello was sent, or a negative errno. */
static int connect_broker(const struct thin_client *t)
{
	const struct mount *m = &t->q->http->mount;
	const struct user *u = user_named();
	struct socket_hello hello = { .service = SOCKET_THIN, .client_id = t->id, .has_user = u };
	int fd = mount_connect(m, &hello.socket_id);
	struct buf frame = { 0 };
	int r;

	if (fd < 0)
		return fd;
	if (u)
		hello.user = (struct identity){ u->uid, u->gid, u->groups, (uint32_t)u->group_cnt };
	socket_put_hello(&frame, &hello);
	r = buf_err(&frame);
	/* A broker that rejects the connection can close it first. Its welcome has the reason. */
	if (!r && send(fd, frame.data, frame.len, MSG_NOSIGNAL) != (ssize_t)frame.len)
		shutdown(fd, SHUT_WR);
	buf_fini(&frame);
	if (r)
		close(fd);
	return r ?: fd;
}

/* After a 503, a client or a proxy tries the next gateway. */
static bool check_broker(const struct thin_client *t)
{
	const struct timeval patience = { .tv_sec = LIVENESS_WAIT_S };
	struct word message = word_of("it does not respond");
	struct refusal *refusal = &t->q->refusal;
	int fd = connect_broker(t), r = -ENOTCONN;
	uint8_t frame[512];
	size_t len = 0;

	if (fd < 0)
		return refuse_http(refusal, 503, "cannot connect to the broker's socket: %s",
				   strerror(-fd));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	if (recv(fd, frame, 4, MSG_WAITALL) == 4)
		len = (size_t)socket_frame_len(frame);
	if (len && len <= sizeof(frame) && recv(fd, frame, len, MSG_WAITALL) == (ssize_t)len)
		r = socket_get_welcome(frame, len, &message);
	close(fd);
	return !r || refuse_http(refusal, 503, "the broker cannot serve thin clients: %.*s",
				 (int)message.len, message.len ? message.text : "");
}

/* ---- Callbacks of the multiplexer ---- */

static ssize_t receive(void *ctx, void *data, size_t len)
{
	struct thin_client *t = ctx;

	/* A socket that was shut down still returns the bytes that it had received. */
	if (t->q->login->is_revoked)
		return -EACCES;
	return link_read(&t->link, &(struct iovec){ data, len }, 1);
}

static ssize_t transmit(void *ctx, const void *data, size_t len)
{
	struct thin_client *t = ctx;

	return link_write(&t->link, &(struct iovec){ (void *)data, len }, 1);
}

static int on_open(void *ctx)
{
	struct thin_client *t = ctx;
	int fd = connect_broker(t);

	if (fd < 0 && fd != -EMFILE && fd != -ENFILE && fd != -ENOMEM)
		return -ENOTCONN;
	if (fd >= 0 && t->share_uid &&
	    !shares_take_descriptor(t->q->http->mount.files, t->share_uid, fd)) {
		close(fd);
		fd = -EMFILE;
	}
	if (fd < 0)
		reporter_count(GATEWAY_REJECTED, "from %s: cannot open a thin client's file: %s",
			       t->q->conn->peer, strerror(-fd));
	return fd;
}

static void on_close(void *ctx)
{
	struct thin_client *t = ctx;

	shares_give_back(t->q->http->mount.files, t->share_uid, t->share_uid != 0);
}

static bool on_login(void *ctx, struct word authorization)
{
	struct thin_client *t = ctx;
	char *header = strndup(authorization.text, authorization.len);
	bool is_valid = header && guard_renew(t->q, header);

	free(header);
	return is_valid;
}

static bool may_buffer(void *ctx, size_t len)
{
	struct thin_client *t = ctx;

	return budget_set_state(t->q->http->budget, shares_uid(t->q->user), &t->charged,
				len > MEMORY_SMALL_BYTES ? len : 0);
}

/* ---- The life of a connection ---- */

/* Returns the reason for the end as a negative errno. */
static int relay(struct thin_client *t, struct mux *m)
{
	int period_ms = (int)t->silence_ms / 3, check_ms = MIN(period_ms, CHECK_MS), r;
	int64_t checked_ms = clock_read_ms(CLOCK_MONOTONIC), verified_ms = checked_ms;

	while (!(r = mux_step(m, check_ms))) {
		int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);

		if (mux_was_woken(m))
			mux_drain(m);
		if (now_ms - checked_ms < check_ms)
			continue;
		checked_ms = now_ms;
		if (liveness_unanswered_ms(t->q->http->liveness) >=
		    MIN(t->silence_ms, HTTP_THIN_HUNG_MS))
			return -EHOSTDOWN;
		if (!t->uses_certificate || now_ms - verified_ms < period_ms)
			continue;
		verified_ms = now_ms;
		if (!guard_certificate(t->q))
			return -EACCES;
	}
	return t->q->login->is_revoked ? -EACCES : r;
}

/* Returns NULL for an ordinary end. */
static const char *describe_end(const struct request *q, int err)
{
	switch (err) {
	case -ETIMEDOUT:
		return "it did not answer pings";
	case -EBADMSG:
	case -EMSGSIZE:
		return "it sent a malformed message";
	case -ENOBUFS:
		return "its requests or responses have piled up";
	case -ENOMEM:
		return "the gateway is out of memory";
	case -EHOSTDOWN:
		return "the broker was not responding";
	case -EACCES:
		return q->refusal.status ? q->refusal.detail
					 : "its login was revoked or has expired";
	default:
		return NULL;
	}
}

/* A network failure ends many connections at once, so the log gets one line per second. */
static void report_end(const struct request *q, const char *why)
{
	static _Atomic int64_t logged_s;
	const char *user = q->user ? q->user->name : "(own)";
	int64_t now_s = clock_read_ms(CLOCK_MONOTONIC) / 1000;

	reporter_count(GATEWAY_THIN_DROPPED, "from %s, user %s: %s", q->conn->peer, user, why);
	if (atomic_exchange(&logged_s, now_s) != now_s)
		fprintf(stderr, "topicfs http: disconnected a thin client from %s, user %s: %s\n",
			q->conn->peer, user, why);
}

/* Closing a socket that has unread input resets it, which could destroy the last responses. */
static void linger(int fd)
{
	const int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) + LINGER_MS;
	char discarded[4096];
	int64_t left_ms;

	while ((left_ms = end_ms - clock_read_ms(CLOCK_MONOTONIC)) > 0 &&
	       poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, (int)left_ms) > 0 &&
	       recv(fd, discarded, sizeof(discarded), MSG_DONTWAIT) > 0)
		continue;
}

static void serve(struct thin_client *t, struct mux *m)
{
	const struct request *q = t->q;
	const char *why;
	int r;

	budget_limit_socket(q->http->budget, t->link.fd);
	r = relay(t, m);
	mux_send_close(m, r);
	if (r == -ENOTCONN)
		linger(t->link.fd);
	why = describe_end(q, r);
	if (why)
		report_end(q, why);
}

bool call_files(struct request *q, struct answer *a)
{
	struct thin_client t = {
		.q = q,
		.link = { .fd = request_socket(q), .session = q->tls_session, .is_open = true },
		.silence_ms = MIN(q->http->idle_ms, HTTP_THIN_SILENCE_MS),
		.share_uid = user_entered_uid(),
		.uses_certificate = !request_header(q, "Authorization"),
	};
	const struct mux_options options = {
		.ctx = &t,
		.fd = t.link.fd,
		.wake_fd = q->http->quit_fd,
		.silence_ms = t.silence_ms,
		.receive = receive,
		.transmit = transmit,
		.on_open = on_open,
		.on_close = on_close,
		.on_login = on_login,
		.may_buffer = may_buffer,
	};
	struct mux *m;

	if (!guard_thin_client(q) || !upgrade_check(q, THIN_PROTOCOL))
		return false;
	if (poll(&(struct pollfd){ .fd = q->http->quit_fd, .events = POLLIN }, 1, 0) > 0)
		return refuse_http(&q->refusal, 503, "the gateway is stopping");
	if (getrandom(&t.id, sizeof(t.id), 0) != sizeof(t.id))
		return refuse_http(&q->refusal, 503, "cannot generate a client ID");
	if (!check_broker(&t))
		return false;
	m = mux_new(&options);
	if (!m)
		return refuse(&q->refusal, ENOMEM, "not enough memory for the connection");
	a->status = 101;
	client_cnt++;
	if (upgrade_accept(q, &t.link, THIN_PROTOCOL))
		serve(&t, m);
	mux_free(m);
	may_buffer(&t, 0);
	client_cnt--;
	return true;
}

bool thin_clients_are_connected(void)
{
	return client_cnt;
}

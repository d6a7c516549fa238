/* The bridge's thread. It connects only while a channel waits, and owns everything that is neither
 * atomic nor guarded by the lock. */
#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "programs/bridge/bridge_impl.h"

#include "lib/base/time/backoff.h"
#include "lib/protocol/socket.h"
#include "programs/client/mux.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

/* It is less than half the default session timeout, so a client moves before its group drops it. */
#define SILENCE_MS 20000
#define REFRESH_MS 1000
/* The login is repeated, because the gateway may have been unable to verify it. */
#define LOGIN_MS 60000
/* The largest write fits into a channel, if the kernel allows that. */
#define CHANNEL_BUFFER_LEN (1024 * 1024)

struct bridge {
	pthread_t thread;
	bool has_thread;
	int wake_fd;
	pthread_mutex_t lock;
	struct buf waiting; /* int: the sockets of new channels; guarded by `lock` */
	atomic_bool wants_ping, must_quit;
	_Atomic int64_t asked_ms; /* the time of the unanswered ping or round of attempts, or 0 */

	struct buf urls;		   /* struct bridge_url */
	size_t turn;			   /* the number of attempts, which selects the next URL */
	const struct bridge_url *accepted; /* the last URL that has accepted the login, or NULL */
	struct bridge_login login;
	SSL_CTX *tls; /* NULL if no URL needs it */
	struct transport transport;
};

static size_t url_cnt(const struct bridge *b)
{
	return b->urls.len / sizeof(struct bridge_url);
}

static const struct bridge_url *url_at(const struct bridge *b, size_t turn)
{
	return (const struct bridge_url *)b->urls.data + turn % url_cnt(b);
}

static void wake(struct bridge *b)
{
	eventfd_write(b->wake_fd, 1);
}

/* ---- Channels ---- */

static void reject_channel(int fd, int err, const char *message)
{
	struct buf welcome = { 0 };

	socket_put_welcome(&welcome, err, message);
	if (!buf_err(&welcome))
		send(fd, welcome.data, welcome.len, MSG_NOSIGNAL);
	buf_fini(&welcome);
	close(fd);
}

/* Returns the socket of the oldest new channel, or -1. */
static int take_channel(struct bridge *b)
{
	int fd = -1;

	pthread_mutex_lock(&b->lock);
	if (b->waiting.len) {
		memcpy(&fd, b->waiting.data, sizeof(fd));
		buf_consume(&b->waiting, sizeof(fd));
	}
	pthread_mutex_unlock(&b->lock);
	return fd;
}

/* Returns false if the thread must quit. */
static bool await_channel(struct bridge *b)
{
	for (;;) {
		bool is_waiting;

		eventfd_read(b->wake_fd, &(eventfd_t){ 0 });
		pthread_mutex_lock(&b->lock);
		is_waiting = b->waiting.len;
		pthread_mutex_unlock(&b->lock);
		if (is_waiting || b->must_quit)
			return !b->must_quit;
		poll(&(struct pollfd){ b->wake_fd, POLLIN, 0 }, 1, -1);
	}
}

int bridge_open(struct bridge *b)
{
	int fds[2], err;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds))
		return -errno;
	fcntl(fds[1], F_SETFL, O_NONBLOCK);
	setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &(int){ CHANNEL_BUFFER_LEN }, sizeof(int));
	pthread_mutex_lock(&b->lock);
	buf_put(&b->waiting, &fds[1], sizeof(fds[1]));
	err = buf_err(&b->waiting);
	b->waiting.err = 0;
	pthread_mutex_unlock(&b->lock);
	if (err) {
		close(fds[0]);
		close(fds[1]);
		return err;
	}
	wake(b);
	return fds[0];
}

int64_t bridge_probe_ms(struct bridge *b)
{
	int64_t asked_ms = b->asked_ms;

	b->wants_ping = true;
	wake(b);
	return asked_ms ? clock_read_ms(CLOCK_BOOTTIME) - asked_ms : 0;
}

/* ---- The connection ---- */

/* Tries each URL once. If all fail, it rejects the waiting channels with every reason. */
static bool dial_round(struct bridge *b)
{
	struct refusal r = { 0 };
	char reasons[sizeof(r.detail)] = "";
	int err = EPROTONOSUPPORT;

	/* If a rotation has replaced only some of the files, the previous ones stay in use. */
	if (b->tls && b->turn)
		transport_load_tls(&b->login.options, &b->tls, &r);
	for (size_t i = 0; i < url_cnt(b) && !b->must_quit; i++) {
		const struct bridge_url *url = url_at(b, b->turn++);
		size_t len = strlen(reasons);

		bridge_login_refresh(&b->login);
		if (bridge_dial(&b->transport, url, b->tls, &b->login, &r)) {
			b->accepted = url;
			return true;
		}
		/* Another gateway may be misconfigured, which must not turn an outage into an exit.
		 */
		if (b->accepted ? url == b->accepted : err != EACCES && r.err != EPROTONOSUPPORT)
			err = r.err;
		snprintf(reasons + len, sizeof(reasons) - len, "%s%.*s: %.400s", len ? "; " : "",
			 (int)url->text.len, url->text.text, r.detail);
	}
	for (int fd; (fd = take_channel(b)) >= 0;)
		reject_channel(fd, -err, reasons);
	return false;
}

static void take_requests(struct bridge *b, struct mux *m)
{
	eventfd_read(b->wake_fd, &(eventfd_t){ 0 });
	for (int fd; (fd = take_channel(b)) >= 0;) {
		int err = mux_open(m, fd);

		if (err)
			reject_channel(fd, err,
				       err == -EMFILE ? "this client has too many open files"
						      : "out of memory");
	}
	if (atomic_exchange(&b->wants_ping, false))
		mux_ping(m);
}

/* Returns when the connection has ended. */
static void serve(struct bridge *b)
{
	const struct mux_options options = { .ctx = &b->transport,
					     .is_client = true,
					     .fd = b->transport.fd,
					     .wake_fd = b->wake_fd,
					     .silence_ms = SILENCE_MS,
					     .receive = transport_receive,
					     .transmit = transport_transmit };
	const struct buf *header = &b->login.authorization;
	int64_t refreshed_ms = clock_read_ms(CLOCK_BOOTTIME), sent_ms = refreshed_ms;
	struct mux *m = mux_new(&options);
	int err = 0;

	b->asked_ms = 0;
	for (bool is_woken = true; m && !err; is_woken = mux_was_woken(m)) {
		int64_t now_ms, unanswered_ms;

		if (is_woken)
			take_requests(b, m);
		err = b->must_quit ? -ESHUTDOWN : mux_step(m, REFRESH_MS);
		now_ms = clock_read_ms(CLOCK_BOOTTIME);
		unanswered_ms = mux_unanswered_ms(m);
		b->asked_ms = unanswered_ms ? now_ms - unanswered_ms : 0;
		if (err || !b->login.secret_file || now_ms - refreshed_ms < REFRESH_MS)
			continue;
		refreshed_ms = now_ms;
		if (bridge_login_refresh(&b->login) || now_ms - sent_ms >= LOGIN_MS) {
			err = mux_login(m, word_of_buf(header));
			sent_ms = now_ms;
		}
	}
	if (m)
		mux_send_close(m, err);
	mux_free(m);
	transport_close(&b->transport);
}

static void *run(void *bridge)
{
	struct bridge *b = bridge;
	int64_t delay_ms = 0;

	while (await_channel(b)) {
		int64_t start_ms = clock_read_ms(CLOCK_BOOTTIME), left_ms;

		b->asked_ms = start_ms;
		if (dial_round(b)) {
			serve(b);
			delay_ms = 0;
		}
		b->asked_ms = 0;
		delay_ms = backoff_next_ms(delay_ms, BACKOFF_SHORT_MS, BACKOFF_LONG_MS);
		left_ms = start_ms + delay_ms - clock_read_ms(CLOCK_BOOTTIME);
		poll(&(struct pollfd){ b->transport.quit_fd, POLLIN, 0 }, 1, (int)MAX(left_ms, 0));
	}
	return NULL;
}

/* ---- Setup ---- */

static bool set_up_tls(struct bridge *b, struct refusal *r)
{
	/* The process may exit while the thread uses the library. */
	OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	for (size_t i = 0; i < url_cnt(b); i++)
		if (url_at(b, i)->has_tls)
			return transport_load_tls(&b->login.options, &b->tls, r);
	return true;
}

static bool start_thread(struct bridge *b, struct refusal *r)
{
	b->has_thread =
		b->wake_fd >= 0 && b->transport.quit_fd >= 0 && !thread_start(&b->thread, run, b);
	return b->has_thread || refuse(r, ENOMEM, "not enough resources to start");
}

struct bridge *bridge_new(const struct bridge_options *o, struct refusal *r)
{
	struct bridge *b = calloc(1, sizeof(*b));

	if (!b) {
		refuse(r, ENOMEM, "out of memory");
		return NULL;
	}
	pthread_mutex_init(&b->lock, NULL);
	b->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	b->transport = (struct transport){ .fd = -1, .quit_fd = eventfd(0, EFD_CLOEXEC) };
	if (bridge_urls_parse(bridge_urls(o) ?: "", &b->urls, r) &&
	    bridge_login_init(&b->login, o, r) && set_up_tls(b, r) && start_thread(b, r))
		return b;
	bridge_free(b);
	return NULL;
}

void bridge_free(struct bridge *b)
{
	if (!b)
		return;
	if (b->has_thread) {
		b->must_quit = true;
		eventfd_write(b->transport.quit_fd, 1);
		wake(b);
		pthread_join(b->thread, NULL);
	}
	for (int fd; (fd = take_channel(b)) >= 0;)
		close(fd);
	if (b->wake_fd >= 0)
		close(b->wake_fd);
	if (b->transport.quit_fd >= 0)
		close(b->transport.quit_fd);
	SSL_CTX_free(b->tls);
	buf_erase(&b->login.authorization);
	buf_fini(&b->urls);
	buf_fini(&b->waiting);
	free(b);
}

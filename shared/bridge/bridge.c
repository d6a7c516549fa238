/* The bridge's thread. It connects only while a channel waits, and owns everything that is neither
 * atomic nor guarded by the lock. */
#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "shared/bridge/bridge_impl.h"

#include "lib/base/time/backoff.h"
#include "lib/protocol/socket.h"
#include "shared/client/mux.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

/* It is less than half the default session timeout, so a client moves before its group drops it. */
#define SILENCE_MS 20000
#define REFRESH_MS 1000
/* The login is repeated, because the gateway may have been unable to verify it. */
#define LOGIN_MS 60000
/* How long a login that has worked may be rejected before that is final, if it comes from a file.
 */
#define ROTATION_MS 15000
/* A gateway limits the failed logins of an address, which other clients may share. */
#define ROTATION_RETRY_MS 5000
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
	bool has_tls;			   /* for any URL */
	struct bridge_login login;
	struct transport transport;
	struct refusal failure; /* of the last round */
	/* Monotonic times, which are 0 unless a gateway has rejected a login that had worked. */
	int64_t final_ms, retry_ms;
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

/* Tries each URL once. If all fail, b->failure has every reason. */
static enum dial_result dial_round(struct bridge *b)
{
	enum dial_result verdict = DIAL_FAILED;
	char reasons[sizeof(b->failure.detail)] = "";
	int err = EPROTONOSUPPORT;

	for (size_t i = 0; i < url_cnt(b) && !b->must_quit; i++) {
		const struct bridge_url *url = url_at(b, b->turn++);
		struct refusal r = { 0 };
		const enum dial_result result = bridge_dial(&b->transport, url, &b->login, &r);
		size_t len = strlen(reasons);

		if (result == DIAL_CONNECTED) {
			b->accepted = url;
			return result;
		}
		/* Another gateway may be misconfigured, so only this one can end the client. */
		if (url == b->accepted)
			verdict = result;
		if (err != EACCES && r.err != EPROTONOSUPPORT)
			err = r.err;
		snprintf(reasons + len, sizeof(reasons) - len, "%s%s: %.400s", len ? "; " : "",
			 url->text, r.detail);
	}
	/* A proxy that restarts, or has no backend, can send any status or certificate. */
	if (b->accepted)
		err = verdict == DIAL_REJECTED ? EACCES : EHOSTUNREACH;
	refuse(&b->failure, err, "%s", reasons);
	return verdict;
}

/* Turns a rejection into an outage for as long as the login's file may just be late. */
static void await_rotation(struct bridge *b)
{
	const char *path = b->login.secret_file ?: b->login.options.cert_file;
	const int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);
	const struct refusal rejection = b->failure;

	b->final_ms = b->final_ms ?: now_ms + ROTATION_MS;
	if (!path || now_ms >= b->final_ms)
		return;
	b->retry_ms = MIN(now_ms + ROTATION_RETRY_MS, b->final_ms);
	refuse(&b->failure, EHOSTUNREACH, "%.400s; waiting up to %d seconds for %s to change",
	       rejection.detail, ROTATION_MS / 1000, path);
}

/* If it fails, it rejects the waiting channels. */
static bool log_in(struct bridge *b)
{
	bool has_changed = bridge_login_refresh(&b->login);

	has_changed |= b->has_tls && bridge_login_load_pems(&b->login, &(struct refusal){ 0 });
	if (has_changed || clock_read_ms(CLOCK_MONOTONIC) >= b->retry_ms) {
		switch (dial_round(b)) {
		case DIAL_CONNECTED:
			b->final_ms = b->retry_ms = 0;
			return true;
		case DIAL_REJECTED:
			await_rotation(b);
			break;
		case DIAL_FAILED:
			b->retry_ms = 0;
			break;
		}
	}
	for (int fd; (fd = take_channel(b)) >= 0;)
		reject_channel(fd, -b->failure.err, b->failure.detail);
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
		if (log_in(b)) {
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

static bool load_pems(struct bridge *b, struct refusal *r)
{
	struct refusal failure = { 0 };

	for (size_t i = 0; i < url_cnt(b); i++)
		b->has_tls |= url_at(b, i)->has_tls;
	if (b->has_tls)
		bridge_login_load_pems(&b->login, &failure);
	return !failure.err || refuse(r, failure.err, "%s", failure.detail);
}

static bool start_thread(struct bridge *b, struct refusal *r)
{
	b->has_thread = b->wake_fd >= 0 && transport_init(&b->transport) &&
			!thread_start(&b->thread, run, b);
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
	b->transport.quit_fd = -1;
	if (libcurl_load(r) && bridge_urls_parse(bridge_urls(o) ?: "", &b->urls, r) &&
	    bridge_login_init(&b->login, o, r) && load_pems(b, r) && start_thread(b, r))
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
	transport_fini(&b->transport);
	bridge_login_fini(&b->login);
	bridge_urls_fini(&b->urls);
	buf_fini(&b->waiting);
	free(b);
}

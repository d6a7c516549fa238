/*
 * topicfs-mirror reads the source of one link for the broker that started it. This file is the
 * event loop around programs/mirror/source/source.h. The process exits when the broker closes its
 * socket.
 */
#include "lib/base/clock.h"
#include "lib/io/bundle.h"
#include "programs/mirror/server/secret.h"
#include "programs/mirror/server/server.h"
#include "programs/mirror/server/web.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <unistd.h>

#define EVENTS_MAX 64
#define BROKER_READ_BYTES (256U * KIB)
#define REGISTRY_JOBS_MAX 16U
/* A revoked token, or a new client secret, is noticed after this time. */
#define TOKEN_KEEP_MAX_MS 10000
/* malloc() keeps the memory of responses for the next ones, until the link is quiet for a while. */
#define REUSED_BYTES (32 * 1024 * 1024)
#define KEPT_BYTES (128 * 1024 * 1024)
#define TRIM_MS 3000
#define QUIET_BYTES (4U * MIB)

static int watch(const struct server *v, int op, int fd, uint32_t events, uint64_t tag)
{
	return epoll_ctl(v->epoll_fd, op, fd, &(struct epoll_event){ events, { .u64 = tag } })
		       ? -errno
		       : 0;
}

/* ---- Secrets and HTTP ---- */

static void give_secret(struct server *v, struct channel *c, struct word secret)
{
	uint8_t random[SOURCE_RANDOM_LEN];

	if (getrandom(random, sizeof(random), 0) == sizeof(random))
		source_on_secret(v->source, v->now_ms, c->id, secret, random);
	else
		channel_fail(v, c, "cannot get random bytes");
}

/* `rows` is NULL for a token. */
static int start_job(struct server *v, uint32_t serial, const struct word *rows)
{
	struct web_job *j = calloc(1, sizeof(*j));
	int r;

	if (!j)
		return -ENOMEM;
	*j = (struct web_job){ source_settings(v->source), v->web_fds[1], !rows, .serial = serial };
	if (rows)
		buf_put(&j->rows, rows->text, rows->len);
	r = buf_err(&j->rows) ?: web_start(j);
	if (r)
		web_job_free(j);
	return r;
}

static void get_secret(struct server *v, struct channel *c)
{
	const struct link_settings *s = source_settings(v->source);
	bool is_token = s->num[LINK_SASL_MECHANISM] == LINK_OAUTHBEARER;
	struct buf secret = { 0 };
	char why[SENTENCE_MAX];

	if (!is_token || s->text[LINK_TOKEN_FILE].len) {
		if (secret_read(s, is_token ? LINK_TOKEN_FILE : LINK_SASL_PASSWORD_FILE, &secret,
				why))
			channel_fail(v, c, why);
		else
			give_secret(v, c, word_of_buf(&secret));
		buf_erase(&secret);
	} else if (v->now_ms < v->token_until_ms) {
		give_secret(v, c, word_of_buf(&v->token));
	} else if (v->is_getting_token || !start_job(v, 0, NULL)) {
		c->wants_token = v->is_getting_token = true;
	} else {
		channel_fail(v, c, "cannot start a request to the token endpoint");
	}
}

static void on_token(struct server *v, struct web_job *j)
{
	v->is_getting_token = false;
	buf_erase(&v->token);
	v->token = j->result;
	buf_init(&j->result);
	v->token_until_ms = j->err ? 0 : v->now_ms + MIN(j->lifetime_ms / 2, TOKEN_KEEP_MAX_MS);
	LIST_FOREACH_SAFE(pos, tmp, &v->channels) {
		struct channel *c = LIST_ENTRY(pos, struct channel, link);

		if (!c->wants_token)
			continue;
		c->wants_token = false;
		if (j->err)
			channel_fail(v, c, j->why);
		else
			give_secret(v, c, word_of_buf(&v->token));
	}
}

static void ask_registry(struct server *v, const struct source_action *a)
{
	int r = v->registry_job_cnt < REGISTRY_JOBS_MAX ? start_job(v, (uint32_t)a->id, &a->data)
							: -EBUSY;

	if (r)
		source_on_registry(v->source, (uint32_t)a->id, r,
				   word_of("cannot start another request to the schema registry"));
	else
		v->registry_job_cnt++;
}

static void on_job(struct server *v)
{
	struct web_job *j;
	void *address;

	if (read(v->web_fds[0], (void *)&address, sizeof(address)) != sizeof(address))
		return;
	j = address;
	if (j->is_token) {
		on_token(v, j);
	} else {
		v->registry_job_cnt--;
		source_on_registry(v->source, j->serial, j->err,
				   j->err ? word_of(j->why) : word_of_buf(&j->result));
	}
	web_job_free(j);
}

/* ---- The broker's socket. These fail with -EPIPE once it has closed. ---- */

static int read_broker(struct server *v)
{
	struct mirror_message m;
	size_t pos = 0;
	int64_t len;

	if (buf_reserve(&v->in, BROKER_READ_BYTES))
		return -ENOMEM;
	len = read(MIRROR_SOCKET_FD, v->in.data + v->in.len, v->in.cap - v->in.len);
	if (len <= 0)
		return !len || errno == ECONNRESET ? -EPIPE : errno == EAGAIN ? 0 : -errno;
	v->in.len += (size_t)len;
	while ((len = mirror_message_get(v->in.data + pos, v->in.len - pos, &m)) > 0) {
		if (source_on_message(v->source, v->now_ms, &m))
			return -EPROTO;
		pos += (size_t)len;
	}
	buf_consume(&v->in, pos);
	if (!v->in.len && v->in.cap > 2 * BROKER_READ_BYTES)
		buf_fini(&v->in);
	return (int)len;
}

/* Returns the number of bytes written. */
static ssize_t write_broker(struct server *v)
{
	struct word out = source_output(v->source);
	ssize_t len = out.len ? write(MIRROR_SOCKET_FD, out.text, out.len) : 0;
	bool is_blocked = len < (ssize_t)out.len;
	int r = 0;

	if (len < 0 && errno != EAGAIN)
		return errno == ECONNRESET ? -EPIPE : -errno;
	len = MAX(len, 0);
	source_on_written(v->source, (size_t)len);
	if (is_blocked != v->is_blocked)
		r = watch(v, EPOLL_CTL_MOD, MIRROR_SOCKET_FD, EPOLLIN | (is_blocked ? EPOLLOUT : 0),
			  EVENT_BROKER);
	v->is_blocked = is_blocked;
	return r ? r : len;
}

/* ---- The loop ---- */

static void perform(struct server *v, const struct source_action *a)
{
	struct channel *c = channel_find(v, a->id);

	if (a->type == SOURCE_CONNECT)
		channel_open(v, a);
	else if (a->type == SOURCE_ASK_REGISTRY)
		ask_registry(v, a);
	else if (c && a->type == SOURCE_SEND)
		channel_send(v, c, a->data);
	else if (c && a->type == SOURCE_GET_SECRET)
		get_secret(v, c);
	else if (c)
		channel_disconnect(v, c);
}

static int wait_for_events(struct server *v, int64_t timeout_ms)
{
	struct epoll_event events[EVENTS_MAX];
	int r = 0, cnt = epoll_wait(v->epoll_fd, events, EVENTS_MAX,
				    (int)MIN(MAX(timeout_ms, 0), MIRROR_PULSE_MS));

	if (cnt < 0 && errno != EINTR)
		return -errno;
	v->now_ms = clock_read_ms(CLOCK_MONOTONIC);
	for (int i = 0; i < cnt && !r; i++) {
		uint64_t tag = events[i].data.u64;

		if (tag == EVENT_BROKER)
			r = events[i].events == EPOLLOUT ? 0 : read_broker(v);
		else if (tag == EVENT_RESOLVER)
			channels_on_resolved(v);
		else if (tag == EVENT_WEB)
			on_job(v);
		else if (channel_find(v, tag))
			channel_on_event(v, channel_find(v, tag));
	}
	return r;
}

static int serve(struct server *v)
{
	int64_t trimmed_ms = 0;
	size_t written_len = 0;
	int r = 0;

	while (!r) {
		bool has_more = channels_step(v);
		struct source_action a;
		ssize_t len;

		r = source_step(v->source, v->now_ms);
		if (r)
			break;
		while (source_next_action(v->source, &a))
			perform(v, &a);
		expiry_step(v);
		len = write_broker(v);
		if (len < 0)
			return (int)len;
		written_len += (size_t)len;
		if (v->now_ms - trimmed_ms >= TRIM_MS) {
			if (written_len < QUIET_BYTES)
				malloc_trim(0);
			trimmed_ms = v->now_ms;
			written_len = 0;
		}
		r = wait_for_events(v, has_more ? 0 : source_due_ms(v->source) - v->now_ms);
	}
	return r;
}

static int set_up(struct server *v)
{
	static const int send_bytes = 1024 * 1024;
	sigset_t blocked;

	/* A terminal signals the whole process group, but the broker decides when this one ends. */
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGINT);
	sigaddset(&blocked, SIGHUP);
	sigaddset(&blocked, SIGPIPE);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	mallopt(M_MMAP_THRESHOLD, REUSED_BYTES);
	mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
	list_init(&v->channels);
	v->now_ms = clock_read_ms(CLOCK_MONOTONIC);
	if (fcntl(MIRROR_SOCKET_FD, F_SETFL, O_NONBLOCK) ||
	    setsockopt(MIRROR_SOCKET_FD, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof(send_bytes)))
		return -errno;
	v->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (v->epoll_fd < 0 || pipe2(v->web_fds, O_CLOEXEC))
		return -errno;
	v->source = source_new();
	if (!v->source)
		return -ENOMEM;
	return web_init()
		       ?: resolver_open(&v->resolver)
		       ?: watch(v, EPOLL_CTL_ADD, MIRROR_SOCKET_FD, EPOLLIN, EVENT_BROKER)
		       ?: watch(v, EPOLL_CTL_ADD, resolver_fd(v->resolver), EPOLLIN, EVENT_RESOLVER)
		       ?: watch(v, EPOLL_CTL_ADD, v->web_fds[0], EPOLLIN, EVENT_WEB);
}

int main(int argc, char **argv)
{
	struct server v = { 0 };
	int r;

	bundle_init();
	if (argc != 3 || strcmp(argv[1], MIRROR_PROTOCOL) != 0) {
		fprintf(stderr,
			"topicfs-mirror: only topicfs of the same version can run this program\n");
		return 2;
	}
	r = set_up(&v) ?: serve(&v);
	if (r != -EPIPE)
		fprintf(stderr, "topicfs-mirror: link %s: %s\n", argv[2], strerror(-r));
	/* Other threads may still be running, so no exit handler may run. */
	_exit(r != -EPIPE);
}

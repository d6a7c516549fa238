#include "programs/kafka/uplink.h"

#include "programs/kafka/limits.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static void disconnect(struct uplink *u, enum uplink_state next)
{
	if (u->watch.fd >= 0) {
		loop_watch(u->loop, &u->watch, 0);
		close(u->watch.fd);
	}
	u->watch.fd = -1;
	u->is_blocked = u->is_broken = u->was_lent = u->summarizes = false;
	u->return_cnt = 0;
	splitter_fini(&u->splitter);
	list_remove(&u->retry.link);
	u->state = next;
}

static void fail(struct uplink *u)
{
	disconnect(u, UPLINK_FAILED);
	relay_clear(&u->relay);
}

/* ---- Connecting ---- */

static void give_up(struct uplink *u, int err, struct word message)
{
	route_report(u->client->kafka, err, message);
	fail(u);
}

static void pause_dial(struct uplink *u)
{
	disconnect(u, UPLINK_PAUSED);
	loop_set_timer(u->loop, &u->retry, TIMER_RETRY);
}

static void on_retry(struct loop_timer *t)
{
	struct uplink *u = CONTAINER_OF(t, struct uplink, retry);

	u->state = UPLINK_DOWN;
	u->on_change(u);
}

/* fd is the result of an attempt to connect. */
static void greet(struct uplink *u, int fd)
{
	if (fd == -EAGAIN) {
		pause_dial(u);
	} else if (fd < 0) {
		give_up(u, fd, (struct word){ 0 });
	} else {
		u->watch.fd = fd;
		u->state = UPLINK_GREETING;
		u->dial.may_release = conns_are_crowded(u->all);
		/* A client whose share sessions are being closed may have failed to log in again.
		 */
		if (login_is_missing(u->client))
			fail(u);
		else if (++u->dial_cnt > KAFKA_DIALS_MAX)
			give_up(u, -ECONNRESET, (struct word){ 0 });
		else if (route_greet(u->client, &u->dial, fd))
			pause_dial(u);
	}
}

static void on_located(struct job *job)
{
	struct uplink *u = CONTAINER_OF(job, struct uplink, job);

	if (u->is_cancelled) {
		u->watch.fd = u->located;
		fail(u);
	} else {
		greet(u, u->located);
	}
	u->on_change(u);
}

/* Runs on a worker. */
static void run_locate(struct job *job)
{
	struct uplink *u = CONTAINER_OF(job, struct uplink, job);

	u->located = route_locate(u->client->kafka, &u->dial);
	job->run = on_located;
	loop_post(u->loop, job);
}

static void locate(struct uplink *u)
{
	disconnect(u, UPLINK_LOCATING);
	u->job.run = run_locate;
	if (!workers_submit(u->all->workers, &u->job))
		give_up(u, -ENOMEM, (struct word){ 0 });
}

static void dial(struct uplink *u)
{
	int fd = route_connect(u->client->kafka, &u->dial);

	if (fd < 0 && fd != -EAGAIN && !u->client->kafka->mount.is_socket)
		locate(u);
	else
		greet(u, fd);
}

static void on_welcome(struct uplink *u, struct word body)
{
	struct word message;
	int err = socket_get_welcome(body.text, body.len, &message);

	if (!err) {
		route_report(u->client->kafka, 0, message);
		if (!u->relay.unsent.cnt)
			u->dial_cnt = 0;
		u->state = UPLINK_OPEN;
	} else if (err == -EDQUOT) {
		fprintf(stderr, "topicfs kafka: closing the connection from %s: %.*s\n",
			u->client->peer, (int)message.len, message.text);
		reporter_count(GATEWAY_REJECTED, "from %s: %.*s", u->client->peer, (int)message.len,
			       message.text);
		fail(u);
	} else if (u->dial.is_tunnel || u->client->kafka->mount.is_socket) {
		give_up(u, err, message);
	} else {
		u->dial.is_rejected = true;
		locate(u);
	}
}

/* ---- Responses ---- */

static bool is_connected(const struct uplink *u)
{
	return u->state == UPLINK_GREETING || u->state == UPLINK_OPEN || u->state == UPLINK_LENT;
}

static void on_end(struct uplink *u, bool is_crash)
{
	int err;

	if (u->state == UPLINK_GREETING) {
		pause_dial(u);
		return;
	}
	err = is_crash && u->state == UPLINK_LENT ? -ECONNRESET : 0;
	disconnect(u, UPLINK_DOWN);
	if (!err)
		err = relay_restart(&u->relay, is_crash, u->out);
	if (!err)
		return;
	fprintf(stderr, "topicfs kafka: closing the connection from %s: %s\n", u->client->peer,
		err == -ELOOP	     ? "lost the broker repeatedly during one request"
		: err == -ECONNRESET ? "lost the broker while it served the client directly"
				     : strerror(-err));
	fail(u);
}

/* Takes a frame of SOCKET_RETURN, or a piece that was sent before the loan began. */
static void on_lent_frame(struct uplink *u, struct frame *f)
{
	if (u->return_cnt == 1) {
		u->unread = f;
		u->state = UPLINK_OPEN;
	} else if (u->return_cnt && frame_declared(f)) {
		buf_consume(&f->bytes, FRAME_PREFIX_LEN);
		frames_put(u->out, f);
	} else {
		frame_free(f);
	}
	u->return_cnt -= u->return_cnt > 0;
}

/* The signal is outdated if the client has sent another request meanwhile. */
static void on_stateless(struct uplink *u)
{
	if (u->state != UPLINK_OPEN || !relay_is_empty(&u->relay))
		return;
	disconnect(u, UPLINK_DOWN);
	u->is_released = true;
}

/* Takes the frame. */
static void on_frame(struct uplink *u, struct frame *f)
{
	int32_t len = frame_declared(f);

	if (len >= 0 && u->state == UPLINK_LENT) {
		on_lent_frame(u, f);
		return;
	}
	if (len >= 0 && u->state == UPLINK_OPEN) {
		u->dial_cnt = 0;
		if (!relay_respond(&u->relay, loop_codecs(u->loop), f, u->out))
			return;
		fprintf(stderr, "topicfs kafka: malformed response from the broker\n");
		fail(u);
		return;
	}
	if (len >= 0)
		on_welcome(u, frame_body(f));
	else if (len == SOCKET_AHEAD)
		u->relay.expects_piece = u->state != UPLINK_LENT;
	else if (len == SOCKET_RETURN && u->state == UPLINK_LENT)
		u->return_cnt = 2;
	else if (len == SOCKET_SUMMARIZE || len == SOCKET_BOTH_FORMS)
		u->summarizes = len == SOCKET_SUMMARIZE;
	else if (len == SOCKET_STATELESS)
		on_stateless(u);
	else if (len == SOCKET_GOODBYE)
		on_end(u, false);
	else
		fail(u);
	frame_free(f);
}

/* Reads once. Returns whether there were any bytes. */
static bool receive(struct uplink *u)
{
	struct iovec room[2];
	int cnt = splitter_room(&u->splitter, loop_scratch(u->loop), room);
	ssize_t len = cnt < 0 ? 0 : readv(u->watch.fd, room, cnt);
	struct frames got;

	if (len < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	frames_init(&got);
	if (cnt < 0 || (len > 0 && splitter_received(&u->splitter, room, (size_t)len, &got)))
		fail(u);
	else if (len <= 0)
		on_end(u, true);
	while (got.cnt && is_connected(u))
		on_frame(u, frames_take(&got));
	frames_clear(&got);
	return len > 0;
}

static void on_event(struct watch *w, uint32_t events)
{
	struct uplink *u = CONTAINER_OF(w, struct uplink, watch);

	if (events & ~(uint32_t)EPOLLIN)
		u->is_blocked = false;
	if (w->events & EPOLLIN && events & ~(uint32_t)EPOLLOUT)
		receive(u);
	u->on_change(u);
}

/* ---- Requests ---- */

/* The goodbye and earlier responses may still be unread, so the connection ends only after them. */
static void on_write_error(struct uplink *u, size_t len)
{
	u->is_broken = true;
	if (!u->dial.is_tunnel) {
		shutdown(u->watch.fd, SHUT_WR);
		return;
	}
	/* A write to the mount can fail after the broker has taken its bytes. */
	frames_sent(&u->relay.unsent, len, &u->relay.sent);
	while (is_connected(u) && receive(u))
		;
	if (is_connected(u))
		on_end(u, true);
}

static void send_requests(struct uplink *u)
{
	struct iovec v[FRAMES_GATHER_MAX];
	int cnt = frames_gather(&u->relay.unsent, v, FRAMES_GATHER_MAX);
	ssize_t sent = writev(u->watch.fd, v, cnt);
	size_t len = 0;

	for (int i = 0; i < cnt; i++)
		len += v[i].iov_len;
	if (sent < 0 && errno != EAGAIN) {
		on_write_error(u, len);
		return;
	}
	u->is_blocked = sent < (ssize_t)len;
	frames_sent(&u->relay.unsent, (size_t)MAX(sent, 0), &u->relay.sent);
}

void uplink_flush(struct uplink *u)
{
	while (u->state == UPLINK_OPEN && u->relay.unsent.cnt && !u->is_blocked && !u->is_broken)
		send_requests(u);
	if (u->state == UPLINK_DOWN && u->relay.unsent.cnt)
		dial(u);
}

bool uplink_wants_loan(const struct uplink *u)
{
	return u->state == UPLINK_OPEN && !u->dial.is_tunnel && !u->is_broken &&
	       u->relay.plain_cnt >= (u->was_lent ? KAFKA_LEND_AGAIN_AFTER : KAFKA_LEND_AFTER);
}

void uplink_lend(struct uplink *u, int fd)
{
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(fd))] = { 0 };
	uint32_t signal = htobe32((uint32_t)SOCKET_LEND);
	struct msghdr m = { .msg_iov = &(struct iovec){ &signal, sizeof(signal) },
			    .msg_iovlen = 1,
			    .msg_control = control,
			    .msg_controllen = sizeof(control) };
	struct cmsghdr *h = CMSG_FIRSTHDR(&m);

	PRE(u->state == UPLINK_OPEN && relay_is_empty(&u->relay));
	*h = (struct cmsghdr){ .cmsg_len = CMSG_LEN(sizeof(fd)),
			       .cmsg_level = SOL_SOCKET,
			       .cmsg_type = SCM_RIGHTS };
	memcpy(CMSG_DATA(h), &fd, sizeof(fd));
	u->was_lent = true;
	u->relay.plain_cnt = 0;
	/* A Unix socket sends so few bytes whole or not at all. */
	if (sendmsg(u->watch.fd, &m, MSG_NOSIGNAL) < 0)
		return;
	relay_clear(&u->relay);
	u->state = UPLINK_LENT;
}

bool uplink_watch(struct uplink *u, bool wants_responses)
{
	return !is_connected(u) ||
	       loop_watch(u->loop, &u->watch,
			  (wants_responses ? EPOLLIN : 0) | (u->is_blocked ? EPOLLOUT : 0));
}

void uplink_init(struct uplink *u)
{
	relay_init(&u->relay);
	u->watch = (struct watch){ .fd = -1, .on_event = on_event };
	u->retry.on_due = on_retry;
	list_init(&u->retry.link);
}

void uplink_reset(struct uplink *u)
{
	if (u->state != UPLINK_LOCATING && (u->state != UPLINK_OPEN || !relay_is_empty(&u->relay)))
		disconnect(u, UPLINK_DOWN);
	relay_clear(&u->relay);
}

void uplink_close(struct uplink *u)
{
	relay_clear(&u->relay);
	frame_free(u->unread);
	u->unread = NULL;
	u->is_cancelled = true;
	if (u->state != UPLINK_LOCATING)
		fail(u);
}

#include "daemon/process/listener.h"

#include "daemon/process/output_job.h"
#include "daemon/process/sent_files.h"
#include "lib/base/limits.h"
#include "lib/base/log.h"
#include "lib/quota/tally.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define EVENTS_MAX 64
#define READ_BYTES (64U * KIB)
/* Connections leave this share of the process's descriptors to the logs and the cluster. */
#define SPARE_DESCRIPTOR_SHARE 4

struct listener {
	struct streams *streams;
	int fd, epoll;
	int spare; /* closed to accept, and then drop, a connection if descriptors have run out */
	struct list peers;
	unsigned cnt, max;  /* descriptors */
	struct tally users; /* peers */
	bool is_rejecting;  /* the last connection was dropped, and that has been logged */
	struct epoll_event events[EVENTS_MAX]; /* those that listener_step() is handling */
	int event_cnt;
	struct sender_pool *sender; /* borrowed, or NULL */
	size_t job_bytes, job_bytes_max;
	uint8_t scratch[READ_BYTES];
};

/* A descriptor of a peer. */
struct channel {
	struct peer *peer;
	int fd;
	uint32_t events; /* 0: not in the epoll set */
	/* The other side no longer reads. The requests that it has sent are still handled. */
	bool is_deaf;
	bool has_waited; /* for room, since its output was last empty */
};

struct peer {
	struct list link;
	struct listener *listener;
	struct socket_stream *stream;
	uint32_t uid; /* for which it is counted; 0 until it has been admitted */
	struct output_job output;
	struct channel socket;
	struct channel client; /* the connection that the peer has lent; its fd is -1 if none */
	/* Closing a descriptor of another user's choice could block, so only some peers may lend.
	 */
};

/* ---- The socket ---- */

/* sun_path is short, so a long path is reached through a descriptor of its directory. *ret_dir is
 * that descriptor, or -1. */
static int address_of(const char *path, struct sockaddr_un *ret, int *ret_dir)
{
	const char *slash = strrchr(path, '/');
	char dir[PATH_MAX];

	*ret = (struct sockaddr_un){ .sun_family = AF_UNIX };
	*ret_dir = -1;
	if (strlen(path) < sizeof(ret->sun_path)) {
		memcpy(ret->sun_path, path, strlen(path));
		return 0;
	}
	if (!slash || strlen(path) >= sizeof(dir))
		return -ENAMETOOLONG;
	snprintf(dir, sizeof(dir), "%.*s/", (int)(slash - path), path);
	*ret_dir = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (*ret_dir < 0)
		return -errno;
	return snprintf(ret->sun_path, sizeof(ret->sun_path), "/proc/self/fd/%d%s", *ret_dir,
			slash) < (int)sizeof(ret->sun_path)
		       ? 0
		       : -ENAMETOOLONG;
}

static bool is_abandoned(const struct sockaddr_un *address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct stat st;
	bool ret = fd >= 0 && !lstat(address->sun_path, &st) && S_ISSOCK(st.st_mode) &&
		   connect(fd, (const struct sockaddr *)address, sizeof(*address)) &&
		   errno == ECONNREFUSED;

	if (fd >= 0)
		close(fd);
	return ret;
}

int listener_bind(const char *path, unsigned mode)
{
	struct sockaddr_un address;
	int dir, fd = -1, r = address_of(path, &address, &dir);

	if (!r && is_abandoned(&address) && unlink(path))
		r = -errno;
	if (!r)
		fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (!r && (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof(address)) ||
		   chmod(path, mode) || listen(fd, INT_MAX)))
		r = -errno;
	if (dir >= 0)
		close(dir);
	if (r && fd >= 0)
		close(fd);
	return r ? r : fd;
}

/* ---- One connection ---- */

/* Returns false on failure. */
static bool watch(struct channel *c, uint32_t events)
{
	struct epoll_event ev = { .events = events, .data.ptr = c };
	/* epoll reports a hang-up even without events, so such a descriptor leaves the set. */
	int op = !c->events ? EPOLL_CTL_ADD : events ? EPOLL_CTL_MOD : EPOLL_CTL_DEL;

	if (events != c->events && epoll_ctl(c->peer->listener->epoll, op, c->fd, &ev))
		return false;
	c->events = events;
	return true;
}

static void channel_close(struct channel *c)
{
	struct listener *l = c->peer->listener;

	if (c->fd < 0)
		return;
	/* The gateway keeps a lent connection open, so close() would leave it in the epoll set. */
	watch(c, 0);
	close(c->fd);
	for (int i = 0; i < l->event_cnt; i++)
		if (l->events[i].data.ptr == c)
			l->events[i].events = 0;
	*c = (struct channel){ .peer = c->peer, .fd = -1 };
	l->cnt--;
}

/* Returns the bytes that the job has sent. */
static size_t end_job(struct peer *p)
{
	p->listener->job_bytes -= p->output.bytes.len;
	output_job_clear(&p->output);
	return p->output.sent;
}

static size_t end_send(struct socket_stream *s)
{
	struct peer *p = s->transport;

	if (!p->output.job.is_busy)
		return 0;
	sender_take_back(p->listener->sender, &p->output.job);
	return end_job(p);
}

static void peer_free(struct peer *p)
{
	if (p->stream) {
		end_send(p->stream);
		stream_free(p->stream);
	}
	channel_close(&p->client);
	channel_close(&p->socket);
	tally_subtract(&p->listener->users, p->uid, 1);
	list_remove(&p->link);
	free(p);
}

/* The channel that carries the stream's bytes. */
static struct channel *current(struct peer *p)
{
	return stream_is_lent(p->stream) ? &p->client : &p->socket;
}

/* A gateway closes a connection with pending requests only if it has sent the client away. The
 * client may since have continued elsewhere, and a late commit would move its offset back. */
static bool ends_at_hang_up(const struct peer *p)
{
	return p->stream->service == &p->listener->streams->services[SOCKET_KAFKA];
}

static ssize_t send_some(const struct channel *c, struct word out)
{
	const struct socket_stream *s = c->peer->stream;
	struct stream_range range;

	/* The short headers between the pieces of a response need no packets of their own. */
	if (out.text)
		return send(c->fd, out.text, out.len,
			    MSG_NOSIGNAL | (stream_unsent_len(s) > out.len ? MSG_MORE : 0));
	stream_output_at(s, 0, &range);
	return sent_files_send(c->fd, &range, c->has_waited);
}

static void on_job_done(struct send_job *job);

/* Returns false if the loop may send the output itself. */
static bool start_job(struct peer *p)
{
	struct listener *l = p->listener;
	const struct channel *c = current(p);

	if (!l->sender || !stream_output(p->stream).len ||
	    !sender_wants(l->sender, stream_unsent_len(p->stream)))
		return false;
	if (c->is_deaf || l->job_bytes >= l->job_bytes_max ||
	    !output_job_prepare(&p->output, p->stream, c->fd, c->has_waited)) {
		sender_settle(l->sender);
		return false;
	}
	l->job_bytes += p->output.bytes.len;
	p->output.job.done = on_job_done;
	sender_submit(l->sender, &p->output.job);
	return true;
}

static void send_output(struct peer *p)
{
	if (p->output.job.is_busy || start_job(p))
		return;
	for (struct word out; (out = stream_output(p->stream)).len;) {
		struct channel *c = current(p);
		ssize_t sent = c->is_deaf ? (ssize_t)out.len : send_some(c, out);

		c->is_deaf = c->is_deaf || (sent < 0 && errno != EAGAIN && errno != EINTR);
		if (sent > 0)
			stream_sent(p->stream, (size_t)sent);
		if (sent < (ssize_t)out.len && !c->is_deaf)
			return;
	}
}

/* Updates the epoll set, or closes the connection. */
static void update(struct peer *p)
{
	const struct socket_stream *s = p->stream;
	bool has_output = stream_output(s).len, awaits_room = has_output && !p->output.job.is_busy;
	uint32_t events;

	current(p)->has_waited = awaits_room || (has_output && current(p)->has_waited);
	if (!s->has_client)
		channel_close(&p->client);
	events = (stream_wants_input(s) ? EPOLLIN : 0) | (awaits_room ? EPOLLOUT : 0);
	if (ends_at_hang_up(p) && !stream_is_lent(s))
		events |= EPOLLHUP;
	if (stream_is_over(s) || !watch(current(p), events) ||
	    (stream_is_lent(s) && !watch(&p->socket, EPOLLIN)))
		peer_free(p);
}

static void on_change(struct socket_stream *s)
{
	send_output(s->transport);
	update(s->transport);
}

static void on_job_done(struct send_job *job)
{
	struct peer *p = CONTAINER_OF(job, struct peer, output.job);
	const int err = p->output.err;

	current(p)->is_deaf = err && err != -EAGAIN;
	stream_sent(p->stream, end_job(p));
	if (err != -EAGAIN)
		send_output(p);
	update(p);
}

/* Like recv(), but also accepts the descriptor of SOCKET_LEND. Without room for a descriptor, the
 * kernel drops it, and the stream declines the loan. */
static ssize_t receive_from_gateway(struct peer *p, void *room, size_t len)
{
	struct listener *l = p->listener;
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
	struct msghdr m = { .msg_iov = &(struct iovec){ room, len }, .msg_iovlen = 1 };
	const struct cmsghdr *h;
	ssize_t got;

	if (p->stream->is_trusted && p->client.fd < 0 && l->cnt < l->max / 2) {
		m.msg_control = control;
		m.msg_controllen = CMSG_LEN(sizeof(int));
	}
	got = recvmsg(p->socket.fd, &m, MSG_CMSG_CLOEXEC);
	h = got > 0 ? CMSG_FIRSTHDR(&m) : NULL;
	if (h && h->cmsg_type == SCM_RIGHTS && h->cmsg_len == CMSG_LEN(sizeof(int))) {
		memcpy(&p->client.fd, CMSG_DATA(h), sizeof(int));
		l->cnt++;
		p->stream->has_client = !fcntl(p->client.fd, F_SETFL, O_NONBLOCK);
	}
	return got;
}

/* Returns false at the end of the channel. */
static bool receive(struct channel *c)
{
	struct peer *p = c->peer;

	/* The first read finds the length of a large request, and the second reads the rest. */
	for (int i = 0; i < 2 && c == current(p) && stream_wants_input(p->stream); i++) {
		size_t len = sizeof(p->listener->scratch);
		void *room = stream_room(p->stream, &len);
		ssize_t got;

		if (!room) {
			room = p->listener->scratch;
			len = sizeof(p->listener->scratch);
		}
		got = c == &p->client ? recv(c->fd, room, len, 0)
				      : receive_from_gateway(p, room, len);
		if (got <= 0)
			return got && (errno == EAGAIN || errno == EINTR);
		stream_receive(p->stream, room, (size_t)got);
		if ((size_t)got < len)
			break;
	}
	return true;
}

/* Whether the end of the input is a gateway's request to drain the connection (socket.h). */
static bool asks_for_drain(const struct peer *p)
{
	struct pollfd fd = { .fd = p->socket.fd, .events = POLLRDHUP };

	return p->stream->service == &p->listener->streams->services[SOCKET_THIN] &&
	       poll(&fd, 1, 0) == 1 && fd.revents == POLLRDHUP;
}

static void on_event(struct channel *c, uint32_t events)
{
	struct peer *p = c->peer;
	bool has_input = events & ~(uint32_t)EPOLLOUT;
	bool has_left = events & EPOLLHUP && ends_at_hang_up(p);

	/* A gateway sends nothing during a loan, so an event means that it has left. */
	if (c == &p->socket && has_input && (has_left || c != current(p) || !receive(c))) {
		if (asks_for_drain(p))
			stream_drain(p->stream);
		else
			peer_free(p);
		return;
	}
	/* The gateway handles the end of the client's connection. */
	if (c == &p->client && has_input && !receive(c))
		stream_end_loan(p->stream);
	if (events != EPOLLIN)
		on_change(p->stream);
}

/* The caller frees *ret. */
static int identify(int fd, struct identity *ret, int32_t *ret_pid)
{
	struct ucred cred;
	socklen_t len = sizeof(cred);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len))
		return -errno;
	*ret = (struct identity){ .uid = cred.uid, .gid = cred.gid };
	*ret_pid = cred.pid;
	len = 0;
	if (!getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &len))
		return 0;
	if (errno != ERANGE)
		return -errno;
	ret->groups = malloc(len);
	if (!ret->groups)
		return -ENOMEM;
	if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, ret->groups, &len))
		return -errno;
	ret->group_cnt = len / sizeof(*ret->groups);
	return 0;
}

/* Counts the connection for its user. A gateway names that user only in its hello. */
static bool admits(struct socket_stream *s)
{
	struct peer *p = s->transport;
	struct listener *l = p->listener;
	uint32_t uid = s->who.uid == l->streams->own_uid ? 0 : s->who.uid;

	if (uid == p->uid)
		return true;
	if (!tally_spares_reserve(&l->users, uid, l->max - l->cnt, l->max))
		return false;
	tally_subtract(&l->users, p->uid, 1);
	p->uid = uid;
	tally_add(&l->users, uid, 1);
	return true;
}

/* Takes ownership of fd. */
static int peer_new(struct listener *l, int fd)
{
	struct peer *p = l->cnt < l->max ? calloc(1, sizeof(*p)) : NULL;
	int size = memory_socket_bytes(l->streams->memory), r;
	struct identity who = { 0 };
	int32_t pid = 0;

	if (!p) {
		close(fd);
		return l->cnt < l->max ? -ENOMEM : -EMFILE;
	}
	*p = (struct peer){ .listener = l, .socket = { p, fd }, .client = { p, -1 } };
	list_put(&l->peers, &p->link);
	l->cnt++;
	tally_add(&l->users, 0, 1);
	r = identify(fd, &who, &pid);
	if (!r)
		p->stream = stream_new(l->streams, &who, pid);
	identity_fini(&who);
	if (!p->stream) {
		peer_free(p);
		return r ? r : -ENOMEM;
	}
	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size)))
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
	p->stream->transport = p;
	p->stream->on_change = on_change;
	p->stream->end_send = end_send;
	p->stream->admits = admits;
	if (!admits(p->stream)) {
		peer_free(p);
		return -EMFILE;
	}
	on_change(p->stream);
	return 0;
}

/* Without a free descriptor, a pending connection would keep the socket readable forever. */
static void drop_pending(struct listener *l)
{
	int fd;

	if (l->spare >= 0)
		close(l->spare);
	fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC);
	if (fd >= 0)
		close(fd);
	l->spare = fcntl(l->fd, F_DUPFD_CLOEXEC, 0);
}

static void accept_some(struct listener *l)
{
	for (int i = 0; i < EVENTS_MAX; i++) {
		int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		int r = fd < 0 ? -errno : peer_new(l, fd);

		if (fd < 0 && r != -EMFILE && r != -ENFILE)
			return;
		if (r && !l->is_rejecting)
			LOG_AT(LOG_WARN, "socket", r, "rejecting connections; %u are open", l->cnt);
		l->is_rejecting = r;
		if (fd < 0) {
			drop_pending(l);
			return;
		}
	}
}

/* ---- The listener ---- */

unsigned listener_step(struct listener *l)
{
	int cnt = epoll_wait(l->epoll, l->events, EVENTS_MAX, 0);

	l->event_cnt = cnt;
	for (int i = 0; i < cnt; i++) {
		if (!l->events[i].data.ptr)
			accept_some(l);
		else if (l->events[i].events)
			on_event(l->events[i].data.ptr, l->events[i].events);
	}
	l->event_cnt = 0;
	return (unsigned)MAX(cnt, 0);
}

int listener_new(int fd, struct streams *streams, struct listener **ret)
{
	struct listener *l = calloc(1, sizeof(*l));
	struct rlimit limit = { .rlim_cur = 1024 };
	int r;

	if (!l) {
		close(fd);
		return -ENOMEM;
	}
	getrlimit(RLIMIT_NOFILE, &limit);
	l->streams = streams;
	l->fd = fd;
	l->max = (unsigned)MIN(limit.rlim_cur - limit.rlim_cur / SPARE_DESCRIPTOR_SHARE, UINT_MAX);
	list_init(&l->peers);
	l->spare = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	l->epoll = epoll_create1(EPOLL_CLOEXEC);
	if (l->epoll < 0 ||
	    epoll_ctl(l->epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = EPOLLIN })) {
		r = -errno;
		listener_free(l);
		return r;
	}
	*ret = l;
	return 0;
}

void listener_free(struct listener *l)
{
	if (!l)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &l->peers)
		peer_free(LIST_ENTRY(pos, struct peer, link));
	if (l->epoll >= 0)
		close(l->epoll);
	if (l->spare >= 0)
		close(l->spare);
	close(l->fd);
	tally_fini(&l->users);
	free(l);
}

void listener_use_sender(struct listener *l, struct sender_pool *sender, size_t max_bytes)
{
	l->sender = sender;
	l->job_bytes_max = max_bytes;
}

int listener_socket(const struct listener *l)
{
	return l->fd;
}

int listener_fd(const struct listener *l)
{
	return l->epoll;
}

unsigned listener_connection_cnt(const struct listener *l)
{
	return l->cnt;
}

void listener_stop_accepting(struct listener *l)
{
	epoll_ctl(l->epoll, EPOLL_CTL_DEL, l->fd, NULL);
}

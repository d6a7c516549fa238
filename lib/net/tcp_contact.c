/*
 * The life cycle of a connection: connecting, accepting, the handshake and closing.
 */
#include "lib/net/tcp_impl.h"

#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "lib/base/time/backoff.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* The limit on connections accepted in one step. */
#define ACCEPT_MAX 16
/* How long no connection is accepted after the process ran out of descriptors or memory. */
#define ACCEPT_PAUSE_MS 100

static const char *const cut_names[CUT_CNT] = {
	[CUT_GARBAGE] = "garbage", [CUT_LENGTH] = "length",   [CUT_CHECKSUM] = "checksum",
	[CUT_VERSION] = "version", [CUT_SILENCE] = "silence", [CUT_STRANGER] = "stranger",
	[CUT_REFUSED] = "refused", [CUT_CROWD] = "crowd",
};

uint64_t tcp_rejected(const struct net *n, unsigned reason, const char **ret_name)
{
	const struct tcp *t = CONTAINER_OF(n, struct tcp, net);

	*ret_name = reason < CUT_CNT ? cut_names[reason] : NULL;
	return reason < CUT_CNT ? t->cut_cnt[reason] : 0;
}

struct contact *tcp_find_from(const struct tcp *t, uint32_t node)
{
	LIST_FOREACH_ENTRY(struct contact, c, &t->contacts, link)
		if (!c->peer && c->state == CONTACT_UP && c->self.node == node)
			return c;
	return NULL;
}

/* ---- Closing ---- */

static void peer_notify(struct tcp *t, struct peer *p, enum net_kind kind)
{
	p->events |= 1U << kind;
	t->has_news = true;
}

/* Logs the first failure only, not every attempt. */
static void log_unreachable(struct peer *p, int err)
{
	char name[32], where[ADDRESS_TEXT_MAX];

	if (!err || p->is_missed)
		return;
	p->is_missed = true;
	snprintf(name, sizeof(name), p->node ? "broker %u" : "a broker", p->node);
	address_print(&p->address, where);
	LOG_AT(LOG_INFO, name, err, "cannot connect to %s%s%s", p->name.host,
	       *p->name.host ? " at " : "", where);
}

/* lasted_ms is how long the connection was up, or -1 if it never was. */
static void peer_on_close(struct tcp *t, struct peer *p, int64_t lasted_ms, int err)
{
	bool is_last = lasted_ms >= 0 || ++p->tried_cnt >= p->addresses.cnt;

	p->out = NULL;
	if (err == -ECONNREFUSED || err == -ETIMEDOUT || err == -EHOSTUNREACH)
		*p->distrust = '\0';
	if (lasted_ms >= 0) {
		p->events &= ~(1U << NET_MEETS);
		if (p->is_met)
			peer_notify(t, p, NET_PARTS);
		p->pause_ms = p->was_brief && lasted_ms < GOOD_MS ? REDIAL_MIN_MS : 0;
		p->was_brief = lasted_ms < GOOD_MS;
	} else if (is_last) {
		log_unreachable(p, err);
	}
	/* The process never listened on the other addresses of its name, as far as is known. */
	if (err == -ECONNREFUSED && p->was_up && address_is_equal(&p->address, &p->reached)) {
		struct contact *from = tcp_find_from(t, p->node);

		if (from)
			from->is_orphan = true;
		p->was_up = false;
		peer_notify(t, p, NET_GONE);
	}
	if (!is_last) {
		p->dial_ms = t->now_ms;
		tcp_due(t, p->dial_ms);
		return;
	}
	p->tried_cnt = 0;
	/* A timeout has already delayed the retry, so it needs no backoff. */
	p->dial_ms = clock_add(t->now_ms, err == -ETIMEDOUT ? 0 : p->pause_ms);
	p->pause_ms =
		backoff_next_ms(p->pause_ms, p->was_up ? PROBE_MS : REDIAL_MIN_MS, REDIAL_MAX_MS);
	tcp_due(t, p->dial_ms);
}

/* The receiver takes each message as a sign of life, even one that was sent before the exit. */
static void repeat_exit(struct tcp *t, uint32_t node)
{
	struct peer *p = tcp_find_peer(t, node);

	if (p && !p->was_up)
		peer_notify(t, p, NET_GONE);
}

/* Whether the handshake is still in progress. */
static bool is_in_handshake(const struct contact *c)
{
	return c->state == CONTACT_SHAKING || c->state == CONTACT_GREETING;
}

static void on_sent(struct send_job *job)
{
	struct contact *c = CONTAINER_OF(job, struct contact, conn.job);

	contact_send(c->tcp, c);
}

static void on_read(struct send_job *job)
{
	struct contact *c = CONTAINER_OF(job, struct contact, conn.read_job);

	contact_watch(c->tcp, c, c->is_blocked);
	list_put(&c->tcp->ready, &c->ready);
}

void contact_close(struct tcp *t, struct contact *c, int err)
{
	int64_t lasted_ms = c->state == CONTACT_UP ? t->now_ms - c->up_ms : -1;
	struct peer *p = c->peer ? c->peer : c->mount;

	PRE(c->state != CONTACT_CLOSED);
	if (!p && is_in_handshake(c))
		t->greeting_cnt--;
	c->state = CONTACT_CLOSED;
	c->peer = c->mount = NULL;
	conn_close(&c->conn);
	list_remove(&c->ready);
	list_remove(&c->sending);
	list_move(&t->closed, &c->link);
	if (p)
		peer_on_close(t, p, lasted_ms, err);
	else if (c->has_late_messages && err)
		repeat_exit(t, c->self.node);
}

void contact_cut(struct tcp *t, struct contact *c, enum cut reason, const char *why)
{
	char where[ADDRESS_TEXT_MAX];

	t->cut_cnt[reason]++;
	address_print(&c->address, where);
	LOG_AT(LOG_WARN, where, 0, "dropped the connection: %s%s%s", cut_names[reason],
	       why ? ": " : "", why ? why : "");
	contact_close(t, c, 0);
}

void contact_cut_for(struct tcp *t, struct contact *c, int err)
{
	switch (err) {
	case -EMSGSIZE:
		contact_cut(t, c, CUT_LENGTH, NULL);
		break;
	case -EBADMSG:
		contact_cut(t, c, CUT_CHECKSUM, NULL);
		break;
	case -EPROTONOSUPPORT:
		contact_cut(t, c, CUT_VERSION, NULL);
		break;
	default:
		contact_cut(t, c, CUT_GARBAGE, NULL);
		break;
	}
}

/* ---- Opening ---- */

void contact_watch(struct tcp *t, struct contact *c, bool is_blocked)
{
	bool reads = !c->is_paused && !c->conn.read_job.is_busy;
	uint32_t events = (reads ? EPOLLIN : 0) | (is_blocked ? EPOLLOUT : 0);
	struct epoll_event ev = { .events = events, .data.ptr = c };
	int r = epoll_ctl(t->epoll_fd, EPOLL_CTL_MOD, c->conn.fd, &ev);

	ASSERT(!r);
	c->is_blocked = is_blocked;
}

void contact_send(struct tcp *t, struct contact *c)
{
	if (c->state == CONTACT_UP && conn_waiting(&c->conn) && !c->is_blocked &&
	    list_is_empty(&c->sending))
		list_put(&t->sending, &c->sending);
}

/* Takes ownership of fd. Returns NULL if out of memory. */
static struct contact *contact_new(struct tcp *t, int fd, const struct address *a, struct peer *p)
{
	struct contact *c = calloc(1, sizeof(*c));
	struct epoll_event ev = { .events = p ? EPOLLOUT : EPOLLIN, .data.ptr = c };
	int on = 1, idle_s = 10, silence_ms = SILENCE_MS, unsent = UNSENT_MAX;

	if (!c || epoll_ctl(t->epoll_fd, EPOLL_CTL_ADD, fd, &ev)) {
		free(c);
		close(fd);
		return NULL;
	}
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
	/* Otherwise the kernel's retransmission backoff would delay recovery after a network
	 * outage. */
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof(silence_ms));
	/* Keepalives detect a peer that has lost power. */
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	conn_init(&c->conn, fd);
	c->conn.sender = t->sender;
	c->conn.job.done = on_sent;
	c->conn.read_job.done = on_read;
	c->tcp = t;
	c->state = p ? CONTACT_CONNECTING : CONTACT_GREETING;
	c->peer = p;
	c->address = *a;
	c->due_ms = t->now_ms + (p ? CONNECT_MS : SILENCE_MS);
	tcp_due(t, c->due_ms);
	list_init(&c->ready);
	list_init(&c->sending);
	list_put(&t->contacts, &c->link);
	return c;
}

/*
 * Without certificates, the peer must belong to this process's user or to root. Fails with -EACCES
 * if it does not, or with -ENOTCONN if it has disconnected.
 *
 * The kernel may not find the peer's socket. An accepted connection then either comes from another
 * network namespace, or was closed, possibly by a user whose data must not be trusted. An outgoing
 * connection only sends from now on, so a missing peer is harmless.
 */
static int check_owner(const struct tcp *t, const struct contact *c)
{
	struct address own;
	uid_t uid;
	int r;

	if (t->tls)
		return 0;
	r = address_of(c->conn.fd, &own);
	if (!r)
		r = address_ask(t->asker, &c->address, &own, &uid);
	if (!r)
		return !uid || uid == t->uid ? 0 : -EACCES;
	if (r == -ENOENT && (c->peer || address_is_routed(c->conn.fd)))
		return 0;
	return -ENOTCONN;
}

/* Drops the accepted connection that has waited longest for its handshake. */
static void evict_oldest_handshake(struct tcp *t)
{
	LIST_FOREACH_ENTRY(struct contact, c, &t->contacts, link) {
		if (!c->peer && is_in_handshake(c)) {
			contact_cut(t, c, CUT_CROWD, NULL);
			return;
		}
	}
}

static void begin_tls(struct tcp *t, struct contact *c)
{
	c->conn.tls = tls_begin(t->tls, c->conn.fd, c->peer);
	c->state = CONTACT_SHAKING;
	c->due_ms = t->now_ms + SILENCE_MS;
	tcp_due(t, c->due_ms);
	if (c->conn.tls)
		contact_shake(t, c);
	else
		contact_close(t, c, -ENOMEM);
}

static void tcp_take(struct tcp *t, int fd, const struct address *a)
{
	struct contact *c = contact_new(t, fd, a, NULL);
	int r;

	if (!c)
		return;
	t->greeting_cnt++;
	r = check_owner(t, c);
	if (r == -EACCES)
		contact_cut(t, c, CUT_STRANGER, "the peer process belongs to another user");
	else if (r)
		contact_close(t, c, r);
	else if (t->greeting_cnt > GREETING_CNT_MAX)
		evict_oldest_handshake(t);
	else if (t->tls)
		begin_tls(t, c);
}

static void accept_from(struct tcp *t, int listen_fd)
{
	for (int i = 0; i < ACCEPT_MAX; i++) {
		struct address a = { .len = sizeof(a.v6) };
		int fd = accept4(listen_fd, &a.any, &a.len, SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd >= 0) {
			tcp_take(t, fd, &a);
			continue;
		}
		if (errno == EAGAIN)
			return;
		if (errno != EMFILE && errno != ENFILE && errno != ENOMEM && errno != ENOBUFS)
			continue;
		LOG_AT(LOG_WARN, "network", -errno, "temporarily not accepting connections");
		tcp_watch_listeners(t, 0);
		t->listen_ms = t->now_ms + ACCEPT_PAUSE_MS;
		tcp_due(t, t->listen_ms);
		return;
	}
}

void tcp_accept(struct tcp *t)
{
	for (unsigned i = 0; i < t->listen_cnt; i++)
		accept_from(t, t->listen_fds[i]);
}

/* A connection to a local port without a listener can be assigned that same port as its source, and
 * so connect to itself. While it lasts, no process can listen on the port. */
static bool is_self_connect(int fd, const struct address *to)
{
	struct linger abort = { .l_onoff = 1 };
	struct address own;

	if (address_of(fd, &own) || !address_is_equal(&own, to))
		return false;
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &abort, sizeof(abort));
	return true;
}

/* Returns a descriptor or a negative errno. */
static int begin_connecting(const struct address *to)
{
	int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int err = 0;

	if (fd < 0)
		return -errno;
	if (connect(fd, &to->any, to->len) && errno != EINPROGRESS)
		err = -errno;
	else if (is_self_connect(fd, to))
		err = -ECONNREFUSED;
	if (err)
		close(fd);
	return err ? err : fd;
}

void tcp_dial(struct tcp *t, struct peer *p)
{
	int first = address_list_find(&p->addresses, &p->reached), fd;

	PRE(!p->out);
	if (!p->tried_cnt)
		names_look_up(t, p);
	if (!p->addresses.cnt || (!t->is_mount && !t->listen_cnt)) {
		peer_on_close(t, p, -1, 0);
		return;
	}
	p->address = p->addresses.v[((unsigned)MAX(first, 0) + p->tried_cnt) % p->addresses.cnt];
	fd = begin_connecting(&p->address);
	if (fd >= 0)
		p->out = contact_new(t, fd, &p->address, p);
	if (!p->out)
		peer_on_close(t, p, -1, fd < 0 ? fd : -ENOMEM);
}

/* ---- Handshake ---- */

static int send_handshake(struct tcp *t, struct contact *c, enum frame_kind kind, uint32_t to)
{
	struct greeting g = { .self = t->self, .to = to };
	struct buf b = { 0 };
	int r = frame_put_greeting(&b, kind, &g);

	if (!r)
		r = conn_say(&c->conn, &b);
	buf_fini(&b);
	return r;
}

/* Starts the handshake on an outgoing connection. */
static void send_hello(struct tcp *t, struct contact *c)
{
	int r = send_handshake(t, c, FRAME_HELLO, c->peer->node);

	if (r) {
		contact_close(t, c, r);
		return;
	}
	c->state = CONTACT_GREETING;
	c->due_ms = t->now_ms + SILENCE_MS;
	tcp_due(t, c->due_ms);
	contact_watch(t, c, false);
}

void contact_on_connected(struct tcp *t, struct contact *c)
{
	socklen_t len = sizeof(int);
	int err;

	if (getsockopt(c->conn.fd, SOL_SOCKET, SO_ERROR, &err, &len))
		err = errno;
	if (err)
		contact_close(t, c, -err);
	else if (t->tls)
		begin_tls(t, c);
	else
		send_hello(t, c);
}

void contact_shake(struct tcp *t, struct contact *c)
{
	char sentence[SENTENCE_MAX] = "";
	bool sends = false;
	int r = tls_shake(c->conn.tls, &sends, &c->certified, sentence);

	if (!r && c->peer && net_is_mount(c->certified))
		r = sentence_refuse(sentence,
				    "the peer's certificate belongs to a client-only mount");
	else if (!r && c->peer && c->peer->node && c->certified != c->peer->node)
		r = sentence_refuse(sentence, "the peer's certificate belongs to broker %u",
				    c->certified);
	/* A peer that exits during the handshake causes a TLS error too. */
	if (c->peer && (!r || r == -EKEYREJECTED))
		snprintf(c->peer->distrust, sizeof(c->peer->distrust), "%.127s", sentence);
	if (r == -EAGAIN) {
		contact_watch(t, c, sends);
	} else if (r && *sentence) {
		contact_cut(t, c, CUT_STRANGER, sentence);
	} else if (r) {
		contact_close(t, c, r);
	} else if (c->peer) {
		send_hello(t, c);
	} else {
		c->state = CONTACT_GREETING;
		contact_watch(t, c, false);
	}
}

static void contact_set_up(struct tcp *t, struct contact *c)
{
	c->state = CONTACT_UP;
	c->up_ms = t->now_ms;
	c->due_ms = INT64_MAX;
}

/* Sends the reason for the rejection, and drops the connection. */
static void contact_reject(struct tcp *t, struct contact *c, enum cut reason, const char *sentence)
{
	struct iovec iov = { (void *)sentence, strlen(sentence) };
	struct buf b = { 0 };

	/* The connection is dropped even if the reason cannot be sent. */
	if (!frame_put(&b, FRAME_REFUSAL, &iov, 1) && conn_say(&c->conn, &b))
		iov.iov_len = 0;
	buf_fini(&b);
	contact_cut(t, c, reason, sentence);
}

void contact_introduce(struct tcp *t, struct contact *c)
{
	struct greeting g = { .self = t->self };
	int r = 0;

	if (c->peer && c->state > CONTACT_SHAKING) {
		/* Queue the hello after the messages sent under the old identity. */
		g.to = c->peer->node;
		r = frame_put_greeting(&c->conn.out, FRAME_HELLO, &g);
		contact_send(t, c);
	} else if (!c->peer && c->state == CONTACT_UP) {
		r = send_handshake(t, c, FRAME_WELCOME, c->self.node);
	}
	if (r)
		contact_close(t, c, r);
}

/* The peer is evidently running, so connect to it without waiting for the backoff. */
static void connect_back(struct tcp *t, uint32_t node)
{
	LIST_FOREACH_ENTRY(struct peer, p, &t->peers, link) {
		if (p->node != node)
			continue;
		if (p->out && p->out->state == CONTACT_CONNECTING)
			contact_close(t, p->out, 0);
		if (p->out)
			continue;
		/* It may have returned at another address, so a refusal at the old one proves
		 * nothing. */
		if (*p->name.host)
			p->was_up = false;
		tcp_dial(t, p);
	}
}

/* Responses to a client-only mount use the connection that it has opened. */
static int attach_mount(struct tcp *t, struct contact *c)
{
	struct peer *p = tcp_find_peer(t, c->self.node);

	if (!p) {
		p = calloc(1, sizeof(*p));
		if (!p)
			return -ENOMEM;
		p->node = c->self.node;
		list_put(&t->peers, &p->link);
	}
	p->out = c;
	c->mount = p;
	peer_notify(t, p, NET_MEETS);
	return 0;
}

/* Checks a hello against the certificate and this broker's node ID. Returns 0 or -EINVAL. */
static int check_hello(const struct tcp *t, const struct contact *c, const struct greeting *g,
		       char *sentence)
{
	bool is_mount = net_is_mount(g->self.node);

	if (c->certified && c->certified != g->self.node && net_is_mount(c->certified))
		return sentence_refuse(sentence,
				       "the certificate belongs to a different client-only mount");
	if (c->certified && c->certified != g->self.node)
		return sentence_refuse(sentence, "the certificate belongs to broker %u, not %u",
				       c->certified, g->self.node);
	/* A mount may not know this broker's node ID yet. */
	if (g->to != t->self.node && !(is_mount && !g->to))
		return sentence_refuse(sentence, "this is broker %u, not %u", t->self.node, g->to);
	return 0;
}

static bool is_too_old(const struct tcp *t, const struct greeting *g, char *ret_message)
{
	return g->self.version < t->self.required &&
	       sentence_refuse(ret_message, "wire version %u is too old; " NET_UPGRADE_ADVICE,
			       g->self.version);
}

static void on_hello(struct tcp *t, struct contact *c, const struct frame *f)
{
	char sentence[SENTENCE_MAX] = "";
	struct contact *older;
	struct greeting g;
	int r = frame_decode_greeting(f, &g);

	if (r == -EPROTONOSUPPORT || (!r && !net_common_version(&t->self, &g.self))) {
		sentence_refuse(sentence, "this broker uses protocol version %u, not %u",
				t->self.version, g.self.version);
		contact_reject(t, c, CUT_VERSION, sentence);
		return;
	}
	if (r) {
		contact_cut_for(t, c, r);
		return;
	}
	if (is_too_old(t, &g, sentence)) {
		contact_reject(t, c, CUT_VERSION, sentence);
		return;
	}
	r = check_hello(t, c, &g, sentence);
	if (r || !t->net.admit(t->net.admit_ctx, &g.self, sentence)) {
		contact_reject(t, c, CUT_REFUSED, sentence);
		return;
	}
	r = send_handshake(t, c, FRAME_WELCOME, g.self.node);
	if (r) {
		contact_close(t, c, r);
		return;
	}
	c->self = g.self;
	if (c->state == CONTACT_UP)
		return;
	/* The peer reconnected because it lost the older connection, which may still look open
	 * here. */
	older = tcp_find_from(t, g.self.node);
	if (older)
		contact_close(t, older, 0);
	t->greeting_cnt--;
	contact_set_up(t, c);
	if (!net_is_mount(g.self.node))
		connect_back(t, g.self.node);
	else if (attach_mount(t, c))
		contact_close(t, c, -ENOMEM);
}

static void on_welcome(struct tcp *t, struct contact *c, const struct frame *f)
{
	char message[SENTENCE_MAX];
	struct peer *p = c->peer;
	struct greeting g;
	int r = frame_decode_greeting(f, &g);

	if (!r && is_too_old(t, &g, message)) {
		peer_notify(t, p, NET_TOO_OLD);
		contact_cut(t, c, CUT_VERSION, message);
		return;
	}
	if (!r && !net_common_version(&t->self, &g.self))
		r = -EPROTONOSUPPORT;
	if (!r && ((p->node && g.self.node != p->node) || g.to != t->self.node ||
		   net_is_mount(g.self.node)))
		r = -EPROTO;
	if (r) {
		contact_cut_for(t, c, r);
		return;
	}
	r = c->state == CONTACT_GREETING ? check_owner(t, c) : 0;
	if (r == -EACCES) {
		contact_cut(t, c, CUT_STRANGER, "the listening process belongs to another user");
		return;
	}
	if (r) {
		contact_close(t, c, r);
		return;
	}
	if (!p->node && tcp_find_peer(t, g.self.node)) {
		/* Two configured addresses lead to the same broker. */
		tcp_forget_peer(t, p);
		return;
	}
	p->node = g.self.node;
	c->self = g.self;
	if (c->state == CONTACT_GREETING)
		contact_set_up(t, c);
	contact_send(t, c);
	p->was_up = true;
	p->reached = c->address;
	p->is_missed = false;
	peer_notify(t, p, NET_MEETS);
}

static void on_refusal(struct tcp *t, struct contact *c, const struct frame *f)
{
	struct peer *p = c->peer;
	char name[32];

	sentence_refuse(p->sentence, "%.*s", (int)f->len, (const char *)f->data);
	snprintf(name, sizeof(name), p->node ? "broker %u" : "a broker", p->node);
	LOG_AT(LOG_WARN, name, 0, "rejected the connection: %s", p->sentence);
	peer_notify(t, p, NET_REFUSED);
	contact_close(t, c, 0);
}

void contact_on_frame(struct tcp *t, struct contact *c, const struct frame *f)
{
	if (!c->peer && f->kind == FRAME_HELLO)
		on_hello(t, c, f);
	else if (c->peer && f->kind == FRAME_WELCOME)
		on_welcome(t, c, f);
	else if (c->peer && f->kind == FRAME_REFUSAL)
		on_refusal(t, c, f);
	else
		contact_cut(t, c, CUT_GARBAGE, NULL);
}

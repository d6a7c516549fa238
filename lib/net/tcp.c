/*
 * The TCP implementation of net.h. All sockets are non-blocking and in one epoll set. net_step()
 * finds the readable sockets and sends queued data. net_next() reads, so that it can return a
 * message directly from the receive buffer, and then sends the responses.
 *
 * A broker sends on the connection that it opened, and receives on the one that the peer opened.
 */
#include "lib/net/tcp.h"

#include "lib/base/limits.h"
#include "lib/base/log.h"
#include "lib/net/tcp_impl.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* The limit on bytes read from one connection in one step. */
#define READ_MAX (256 * KIB)
/* The same limit for a connection on which only handshake frames arrive. */
#define READ_SMALL_MAX (1 * KIB)
static_assert(FRAME_HEAD_LEN + FRAME_SMALL_MAX <= READ_SMALL_MAX,
	      "a handshake frame must fit in one read");
#define EVENTS_MAX 64
/* This much is sent at once, not at the end of the round. A smaller message is copied to the queue,
 * which costs less than a system call or a TLS record of its own. */
#define SEND_NOW_LEN (64 * KIB)
/* The interval for checking whether the certificate files have changed. */
#define REFRESH_MS 1000
/* The backlog for listen(2). */
#define BACKLOG 128

static struct tcp *tcp_of(struct net *n)
{
	return CONTAINER_OF(n, struct tcp, net);
}

struct peer *tcp_find_peer(const struct tcp *t, uint32_t node)
{
	LIST_FOREACH_ENTRY(struct peer, p, &t->peers, link)
		if (p->node == node)
			return p;
	return NULL;
}

/* Called by net_next(), when its previous result is no longer borrowed and no step is running. */
static void free_closed(struct tcp *t)
{
	LIST_FOREACH_SAFE(pos, tmp, &t->closed) {
		struct contact *c = LIST_ENTRY(pos, struct contact, link);

		conn_fini(&c->conn);
		free(c);
	}
	list_init(&t->closed);
}

/* ---- Peers ---- */

void tcp_forget_peer(struct tcp *t, struct peer *p)
{
	struct contact *from;

	if (p->out)
		contact_close(t, p->out, 0);
	/* A mount has only one contact, which was closed above. */
	from = p->node ? tcp_find_from(t, p->node) : NULL;
	if (from)
		contact_close(t, from, 0);
	list_remove(&p->link);
	free(p);
}

void tcp_redial(struct tcp *t, struct peer *p)
{
	p->tried_cnt = 0;
	p->dial_ms = t->now_ms;
	p->pause_ms = 0;
	tcp_due(t, p->dial_ms);
}

static int tcp_peer(struct net *n, uint32_t node, const char *address)
{
	struct tcp *t = tcp_of(n);
	struct peer *p = node ? tcp_find_peer(t, node) : NULL;
	struct address_name name = { 0 };
	struct address a = { 0 };
	bool is_numeric;

	if (!*address) {
		if (p)
			tcp_forget_peer(t, p);
		return 0;
	}
	is_numeric = address_name_parse(address, &name) != 0;
	/* Without certificates, only loopback peers can listen and be trusted. */
	if (is_numeric && (address_parse(address, &a) || !address_port(&a) ||
			   (!t->tls && !address_is_loopback(&a))))
		return -EINVAL;
	if (!p) {
		p = calloc(1, sizeof(*p));
		if (!p)
			return -ENOMEM;
		p->node = node;
		list_put(&t->peers, &p->link);
	} else if (address_name_is_equal(&p->name, &name) &&
		   (!is_numeric || address_list_find(&p->addresses, &a) >= 0)) {
		return 0;
	}
	if (p->out)
		contact_close(t, p->out, 0);
	/* A refused connection at the new address does not mean that the process has exited. */
	p->was_up = false;
	p->name = name;
	p->addresses = (struct address_list){ .v = { a }, .cnt = is_numeric };
	tcp_redial(t, p);
	return 0;
}

static void tcp_introduce(struct net *n, const struct net_self *self)
{
	struct tcp *t = tcp_of(n);

	t->self = *self;
	LIST_FOREACH_SAFE(pos, tmp, &t->contacts)
		contact_introduce(t, LIST_ENTRY(pos, struct contact, link));
}

/* ---- Sending ---- */

static bool tcp_send(struct net *n, uint32_t node, const struct iovec *iov, int cnt)
{
	struct tcp *t = tcp_of(n);
	struct peer *p = tcp_find_peer(t, node);
	struct contact *c = p ? p->out : NULL;
	size_t len = FRAME_HEAD_LEN;

	/* Queue a response to a peer that has just connected, until the reverse connection is
	 * up. */
	if (!c || (c->state != CONTACT_UP && !tcp_find_from(t, node)))
		return false;
	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	/* Send a large message now, so that the peer processes it while the next one is built. */
	if (!t->sender && len >= SEND_NOW_LEN && c->state == CONTACT_UP &&
	    !conn_waiting(&c->conn)) {
		if (conn_send(&c->conn, t->hash, iov, cnt))
			return false;
		if (conn_waiting(&c->conn))
			contact_send(t, c);
		return true;
	}
	if (conn_waiting(&c->conn) + len > NET_QUEUE_MAX ||
	    frame_put_unsealed(&c->conn.out, FRAME_MESSAGE, iov, cnt))
		return false;
	contact_send(t, c);
	/* tcp_flush() handles errors and any remaining data. */
	if (!t->sender && conn_waiting(&c->conn) >= SEND_NOW_LEN && !list_is_empty(&c->sending) &&
	    !conn_flush(&c->conn) && !conn_waiting(&c->conn))
		list_remove(&c->sending);
	return true;
}

static size_t tcp_queued(const struct net *n, uint32_t node)
{
	const struct peer *p = tcp_find_peer(CONTAINER_OF(n, struct tcp, net), node);

	return p && p->out ? conn_waiting(&p->out->conn) : 0;
}

static void tcp_flush(struct net *n)
{
	struct tcp *t = tcp_of(n);

	LIST_FOREACH_SAFE(pos, tmp, &t->sending) {
		struct contact *c = LIST_ENTRY(pos, struct contact, sending);
		int r = conn_flush(&c->conn);

		if (r && r != -EAGAIN && r != -EINPROGRESS) {
			contact_close(t, c, r);
			continue;
		}
		if (r == -EAGAIN)
			contact_watch(t, c, true);
		if (r || !conn_waiting(&c->conn))
			list_remove(&c->sending);
	}
}

void tcp_use_sender(struct net *n, struct sender_pool *sender)
{
	struct tcp *t = tcp_of(n);

	t->sender = sender;
	LIST_FOREACH(pos, &t->contacts)
		LIST_ENTRY(pos, struct contact, link)->conn.sender = sender;
}

/* ---- Steps ---- */

static void on_event(struct tcp *t, struct contact *c, uint32_t events)
{
	if (!c) {
		tcp_accept(t);
		return;
	}
	if (c->state == CONTACT_CLOSED || c->conn.read_job.is_busy)
		return;
	if (c->state == CONTACT_CONNECTING) {
		contact_on_connected(t, c);
		return;
	}
	if (c->state == CONTACT_SHAKING) {
		contact_shake(t, c);
		return;
	}
	if (events & EPOLLOUT) {
		contact_watch(t, c, false);
		contact_send(t, c);
	}
	if (events & ~(uint32_t)EPOLLOUT && list_is_empty(&c->ready)) {
		c->was_read = false;
		list_put(&t->ready, &c->ready);
	}
}

void tcp_watch_listeners(struct tcp *t, uint32_t events)
{
	struct epoll_event ev = { .events = events };

	for (unsigned i = 0; i < t->listen_cnt; i++)
		epoll_ctl(t->epoll_fd, EPOLL_CTL_MOD, t->listen_fds[i], &ev);
}

static void resume_accepting(struct tcp *t)
{
	if (t->listen_ms > t->now_ms) {
		tcp_due(t, t->listen_ms);
		return;
	}
	t->listen_ms = INT64_MAX;
	tcp_watch_listeners(t, EPOLLIN);
}

/* Reloads changed certificates, for new connections. */
static void refresh(struct tcp *t)
{
	char sentence[SENTENCE_MAX];

	if (t->now_ms - t->refreshed_ms >= REFRESH_MS) {
		t->refreshed_ms = t->now_ms;
		if (!tls_refresh(t->tls, sentence))
			LOG_AT(LOG_WARN, "network", 0, "%s; the previous certificates stay in use",
			       sentence);
		else if (*sentence)
			LOG_AT(LOG_INFO, "network", 0, "%s", sentence);
	}
	tcp_due(t, t->refreshed_ms + REFRESH_MS);
}

/* Handles timeouts and reconnects. A contact with unread input does not time out. */
static void tick(struct tcp *t)
{
	t->due_ms = INT64_MAX;
	if (t->tls)
		refresh(t);
	resume_accepting(t);
	names_tick(t);
	LIST_FOREACH_SAFE(pos, tmp, &t->contacts) {
		struct contact *c = LIST_ENTRY(pos, struct contact, link);

		if (c->due_ms > t->now_ms || !list_is_empty(&c->ready))
			tcp_due(t, c->due_ms);
		else if (c->state == CONTACT_CONNECTING)
			contact_close(t, c, -ETIMEDOUT);
		else
			contact_cut(t, c, CUT_SILENCE, NULL);
	}
	LIST_FOREACH_SAFE(pos, tmp, &t->peers) {
		struct peer *p = LIST_ENTRY(pos, struct peer, link);

		if (net_is_mount(p->node) && !p->out && !p->events)
			tcp_forget_peer(t, p); /* only the mount can reconnect */
		else if (net_is_mount(p->node))
			continue;
		else if (!p->out && p->dial_ms <= t->now_ms)
			tcp_dial(t, p);
		else if (!p->out)
			tcp_due(t, p->dial_ms);
	}
}

void tcp_on_no_input(struct net *n, int64_t mono_ms)
{
	tcp_of(n)->no_input_ms = mono_ms;
}

static void tcp_step(struct net *n, int64_t mono_ms)
{
	struct tcp *t = tcp_of(n);
	struct epoll_event events[EVENTS_MAX];
	int cnt;

	t->now_ms = mono_ms;
	/* After a long round, timeouts must not fire before the input has been seen. */
	cnt = t->no_input_ms == mono_ms ? 0 : epoll_wait(t->epoll_fd, events, EVENTS_MAX, 0);
	t->no_input_ms = 0;
	for (int i = 0; i < cnt; i++) {
		if (events[i].data.ptr == t->resolver)
			names_on_resolved(t);
		else
			on_event(t, events[i].data.ptr, events[i].events);
	}
	if (t->due_ms <= mono_ms)
		tick(t);
	tcp_flush(n);
}

static int64_t tcp_deadline(const struct net *n)
{
	const struct tcp *t = CONTAINER_OF(n, struct tcp, net);

	if (t->has_news || !list_is_empty(&t->sending) || !list_is_empty(&t->ready))
		return t->now_ms;
	return t->due_ms;
}

/* ---- Events ---- */

static bool next_of_peers(struct tcp *t, struct net_event *ret)
{
	static const enum net_kind order[] = { NET_PARTS, NET_GONE, NET_REFUSED, NET_TOO_OLD,
					       NET_MEETS };

	LIST_FOREACH_ENTRY(struct peer, p, &t->peers, link) {
		for (unsigned i = 0; p->events && i < ARRAY_CNT(order); i++) {
			if (!(p->events & 1U << order[i]))
				continue;
			p->events &= ~(1U << order[i]);
			*ret = (struct net_event){ .kind = order[i], .node = p->node };
			if (order[i] == NET_REFUSED)
				memcpy(ret->sentence, p->sentence, sizeof(ret->sentence));
			if (order[i] == NET_MEETS)
				ret->peer = p->out->self;
			if (order[i] == NET_MEETS || order[i] == NET_PARTS)
				p->is_met = order[i] == NET_MEETS;
			return true;
		}
	}
	t->has_news = false;
	return false;
}

/* Whether messages arrive on this contact. */
static bool receives_messages(const struct tcp *t, const struct contact *c)
{
	return c->state == CONTACT_UP && (!c->peer || t->is_mount);
}

static void tcp_pause(struct net *n, uint32_t node, bool is_paused)
{
	struct tcp *t = tcp_of(n);
	struct contact *c = tcp_find_from(t, node);

	if (!c || c->is_paused == is_paused)
		return;
	c->is_paused = is_paused;
	contact_watch(t, c, c->is_blocked);
}

/* Another broker's connection carries messages only in this direction. */
static bool may_read_on_thread(const struct contact *c)
{
	return c->conn.sender && c->state == CONTACT_UP && !c->peer && !c->mount;
}

static bool start_read(struct tcp *t, struct contact *c)
{
	if (!may_read_on_thread(c) || !conn_start_read(&c->conn))
		return false;
	list_remove(&c->ready);
	c->due_ms = INT64_MAX;
	contact_watch(t, c, c->is_blocked);
	return true;
}

/* Called when no complete frame is buffered. Reads once per step, to be fair to other peers. */
static void read_more(struct tcp *t, struct contact *c)
{
	bool is_receiver = receives_messages(t, c);
	int r;

	if (c->conn.read_err) {
		contact_close(t, c, c->conn.read_err);
		return;
	}
	if (!c->was_read) {
		c->was_read = true;
		if (start_read(t, c))
			return;
		r = conn_read(&c->conn, is_receiver ? READ_MAX : READ_SMALL_MAX);
		if (r && r != -EAGAIN)
			contact_close(t, c, r);
		if (r != -EAGAIN)
			return;
	}
	list_remove(&c->ready);
	if (c->state != CONTACT_UP)
		return;
	/* The rest of a partial frame must arrive within the timeout. */
	c->due_ms = conn_is_amid(&c->conn) ? t->now_ms + SILENCE_MS : INT64_MAX;
	tcp_due(t, c->due_ms);
}

/* Returns true if *ret is a message. */
static bool next_of_contact(struct tcp *t, struct contact *c, struct net_event *ret)
{
	struct frame f;
	int r = conn_next(&c->conn, &f);

	if (r < 0) {
		contact_cut_for(t, c, r);
	} else if (!r) {
		read_more(t, c);
	} else if (f.kind == FRAME_MESSAGE && receives_messages(t, c)) {
		*ret = (struct net_event){ .kind = NET_MESSAGE,
					   .node = c->self.node,
					   .peer = c->self,
					   .data = f.data,
					   .len = f.len };
		if (may_read_on_thread(c))
			sender_lend(t->sender, f.data, f.len);
		c->has_late_messages = c->is_orphan;
		if (c->conn.tls)
			ret->scope = tls_peer_scope(c->conn.tls);
		return true;
	} else {
		contact_on_frame(t, c, &f);
	}
	return false;
}

static bool tcp_next(struct net *n, struct net_event *ret)
{
	struct tcp *t = tcp_of(n);

	sender_lend(t->sender, NULL, 0);
	free_closed(t);
	for (;;) {
		if (t->has_news && next_of_peers(t, ret))
			return true;
		if (list_is_empty(&t->ready)) {
			/* Send responses now, not in the next round. */
			tcp_flush(n);
			if (!t->has_news)
				return false;
			continue;
		}
		if (next_of_contact(t, LIST_ENTRY(t->ready.next, struct contact, ready), ret))
			return true;
	}
}

/* ---- Opening and closing ---- */

static int tcp_fd(const struct net *n)
{
	return CONTAINER_OF(n, struct tcp, net)->epoll_fd;
}

uint16_t tcp_port(const struct net *n)
{
	const struct tcp *t = CONTAINER_OF(n, struct tcp, net);
	struct address a;

	return !t->listen_cnt || address_of(t->listen_fds[0], &a) ? 0 : address_port(&a);
}

static void close_listeners(struct tcp *t)
{
	while (t->listen_cnt)
		close(t->listen_fds[--t->listen_cnt]);
}

static void tcp_hang_up(struct net *n)
{
	struct tcp *t = tcp_of(n);

	close_listeners(t);
	LIST_FOREACH_SAFE(pos, tmp, &t->peers)
		tcp_forget_peer(t, LIST_ENTRY(pos, struct peer, link));
	while (!list_is_empty(&t->contacts))
		contact_close(t, LIST_ENTRY(t->contacts.next, struct contact, link), 0);
}

static void tcp_free(struct net *n)
{
	struct tcp *t = tcp_of(n);

	tcp_hang_up(n);
	free_closed(t);
	resolver_free(t->resolver);
	if (t->epoll_fd >= 0)
		close(t->epoll_fd);
	if (t->asker >= 0)
		close(t->asker);
	hash_run_free(t->hash);
	tls_free(t->tls);
	free(t);
}

static const struct cert_list *tcp_certs(const struct net *n)
{
	const struct tcp *t = CONTAINER_OF(n, struct tcp, net);

	return t->tls ? tls_certs(t->tls) : NULL;
}

static const char *tcp_distrust(const struct net *n, uint32_t node)
{
	const struct peer *p = tcp_find_peer(CONTAINER_OF(n, struct tcp, net), node);

	return p ? p->distrust : "";
}

static const struct id_scope *tcp_scope(const struct net *n)
{
	const struct tcp *t = CONTAINER_OF(n, struct tcp, net);

	return t->tls ? tls_own_scope(t->tls) : NULL;
}

static const struct net_ops tcp_ops = {
	.introduce = tcp_introduce,
	.peer = tcp_peer,
	.send = tcp_send,
	.queued = tcp_queued,
	.pause = tcp_pause,
	.step = tcp_step,
	.flush = tcp_flush,
	.next = tcp_next,
	.deadline = tcp_deadline,
	.fd = tcp_fd,
	.rejected = tcp_rejected,
	.certs = tcp_certs,
	.distrust = tcp_distrust,
	.scope = tcp_scope,
	.hang_up = tcp_hang_up,
	.free = tcp_free,
};

static int listen_at(struct tcp *t, struct address a)
{
	struct epoll_event ev = { .events = EPOLLIN };
	int fd = address_listen(&a, SOCK_NONBLOCK, BACKLOG), r;

	if (fd < 0)
		return fd;
	if (epoll_ctl(t->epoll_fd, EPOLL_CTL_ADD, fd, &ev)) {
		r = -errno;
		close(fd);
		return r;
	}
	t->listen_fds[t->listen_cnt++] = fd;
	return 0;
}

/* Without certificates, opens the sock_diag socket and tests it on a listening socket. */
static int probe_sock_diag(struct tcp *t, char ret_sentence[SENTENCE_MAX])
{
	struct address own, none;
	uid_t uid;
	int r;

	if (t->tls)
		return 0;
	if (t->asker < 0)
		t->asker = address_open_asker();
	r = MIN(t->asker, 0);
	if (!r && t->listen_cnt)
		r = address_of(t->listen_fds[0], &own);
	if (!r && t->listen_cnt) {
		none = (struct address){ .any.sa_family = own.any.sa_family, .len = own.len };
		r = address_ask(t->asker, &own, &none, &uid);
	}
	if (r)
		sentence_refuse(ret_sentence, "loopback: the kernel cannot report the owner of a "
					      "connection (sock_diag); use --certs");
	return r;
}

/* NAT may map a public address to this machine. A private address that no interface has is more
 * likely a mistake, and the wildcard would expose a port that was meant to stay private. */
static int listen_behind_nat(struct tcp *t, const struct address_list *list)
{
	char host[ADDRESS_TEXT_MAX];
	int r = -EADDRNOTAVAIL;

	for (unsigned i = 0; t->tls && r && i < list->cnt; i++) {
		if (!address_is_public(&list->v[i]))
			continue;
		r = listen_at(t, address_wildcard(&list->v[i]));
		address_print_host(&list->v[i], host);
		if (!r)
			LOG_AT(LOG_INFO, "network", 0,
			       "no interface has %s; assuming NAT, and listening on all addresses",
			       host);
	}
	return r;
}

int tcp_listen(struct tcp *t, const struct address_list *list, char ret_sentence[SENTENCE_MAX])
{
	char where[ADDRESS_TEXT_MAX] = "";
	int r = 0;

	PRE(list->cnt && !t->listen_cnt);
	for (unsigned i = 0; i < list->cnt; i++) {
		address_print(&list->v[i], where);
		r = listen_at(t, list->v[i]);
		if (r && r != -EADDRNOTAVAIL && r != -EAFNOSUPPORT) {
			close_listeners(t);
			break;
		}
	}
	if (!t->listen_cnt && (r == -EADDRNOTAVAIL || r == -EAFNOSUPPORT))
		r = listen_behind_nat(t, list);
	if (!t->listen_cnt) {
		sentence_refuse(ret_sentence, "%s: %s", where, strerror(-r));
		return r;
	}
	r = probe_sock_diag(t, ret_sentence);
	if (r)
		close_listeners(t);
	return r;
}

static int open_descriptors(struct tcp *t)
{
	struct epoll_event ev = { .events = EPOLLIN };
	int r;

	t->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	r = t->epoll_fd < 0 ? -errno : resolver_open(&t->resolver);
	if (r)
		return r;
	ev.data.ptr = t->resolver;
	return epoll_ctl(t->epoll_fd, EPOLL_CTL_ADD, resolver_fd(t->resolver), &ev) ? -errno : 0;
}

static struct tcp *tcp_new(const struct net_self *self, net_admit_fn *admit, void *admit_ctx)
{
	struct tcp *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	*t = (struct tcp){ .net = { &tcp_ops, admit, admit_ctx },
			   .self = *self,
			   .uid = geteuid(),
			   .due_ms = INT64_MAX,
			   .listen_ms = INT64_MAX,
			   .epoll_fd = -1,
			   .look_up_ms = INT64_MAX,
			   .asker = -1,
			   .is_mount = net_is_mount(self->node) };
	list_init(&t->peers);
	list_init(&t->contacts);
	list_init(&t->closed);
	list_init(&t->ready);
	list_init(&t->sending);
	return t;
}

int tcp_open(const char *listen, const char *certs, const char *name, const struct net_self *self,
	     net_admit_fn *admit, void *admit_ctx, struct net **ret,
	     char ret_sentence[SENTENCE_MAX])
{
	struct address_list numeric = { 0 };
	struct address_name own = { 0 };
	char reason[SENTENCE_MAX] = "";
	struct tcp *t;
	int r;

	numeric.cnt = listen && address_name_parse(listen, &own);
	if (numeric.cnt && address_parse(listen, numeric.v))
		return sentence_refuse(ret_sentence, "invalid address %.200s: " NET_ADDRESS_RULE,
				       listen);
	if (numeric.cnt && !certs && !address_is_loopback(numeric.v))
		return sentence_refuse(ret_sentence,
				       "%s is not a loopback address, so it requires certificates: "
				       "create them with topicfs cert and pass --certs",
				       listen);
	t = tcp_new(self, admit, admit_ctx);
	if (t)
		t->hash = hash_run_new();
	r = t && t->hash ? open_descriptors(t) : -ENOMEM;
	if (!r && certs)
		r = tls_open(certs, self->node, name, &t->tls, ret_sentence);
	if (!r)
		r = numeric.cnt ? tcp_listen(t, &numeric, reason)
				: probe_sock_diag(t, ret_sentence);
	if (r)
		goto fail;
	t->name = own;
	if (*own.host)
		t->due_ms = t->look_up_ms = 0;
	*ret = &t->net;
	return 0;
fail:
	if (*reason)
		sentence_refuse(ret_sentence, "cannot listen on %s", reason);
	else if (!*ret_sentence || !t || !t->resolver)
		sentence_refuse(ret_sentence, "cannot set up the network: %s", strerror(-r));
	if (t)
		tcp_free(&t->net);
	return r;
}

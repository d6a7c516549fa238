#include "programs/kafka/conn.h"

#include "lib/net/address.h"
#include "programs/kafka/account.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/sessions.h"
#include "programs/kafka/uplink.h"
#include "shared/client/user.h"

#include <endian.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct conn {
	struct conns *all;
	struct loop *loop;
	struct client client;
	struct link link;
	struct watch watch;
	struct loop_timer idle;
	struct loop_timer waking; /* runs while a resting connection waits for a descriptor */
	unsigned wake_cnt;	  /* its expiries in the current wait */
	struct splitter splitter;
	struct frames in, out; /* requests that have not started, and unsent responses */
	struct uplink uplink;
	struct conn_seat seat;
	struct account account;
	struct session_user sessions;
	unsigned ended_cnt[MEMORY_POOL_CNT]; /* of the two splitters, at the last count_memory() */
	size_t moved;			     /* bytes from and to the client since then */
	/* Starts the connection, runs the gateway's own requests, and frees the connection. */
	struct job job;
	/* The request that a handler is serving, and its result. A worker owns both until it posts
	 * the job back. */
	struct frame *request, *result;
	size_t request_len;
	bool is_working;    /* a worker has the job */
	bool is_logging_in; /* the job is a login, so the worker owns the client's login state */
	bool is_blocked;    /* waits until the socket is writable */
	bool is_input_over;
	bool is_output_over; /* a write has failed; responses are dropped */
	bool must_close, is_closed;
	bool is_resting;				    /* see conns.h */
	char peer[ADDRESS_TEXT_MAX], own[ADDRESS_TEXT_MAX]; /* remote and local address */
};

static void step(struct conn *c);

/* ---- The memory budget ---- */

static struct splitter *splitter_of(struct conn *c, enum memory_use use)
{
	return use == MEMORY_REQUESTS ? &c->splitter : &c->uplink.splitter;
}

/* The broker limits the sum of its pieces, so they need no reservation. */
static bool may_continue_frame(struct conn *c, enum memory_use use)
{
	size_t len = splitter_declared(splitter_of(c, use));

	return len <= MEMORY_SMALL_BYTES ||
	       (use == MEMORY_RESPONSES && c->uplink.relay.expects_piece) ||
	       account_reserve(&c->account, use, len);
}

/* Requests also wait for the client if they are behind a long poll, whose length it has chosen. */
static void count_memory(struct conn *c)
{
	const struct relay *r = &c->uplink.relay;
	size_t requests = c->in.len + r->sent.len + r->unsent.len;
	bool is_receiving = c->splitter.partial && c->account.sides[MEMORY_REQUESTS].is_reserved;

	account_hold(&c->account, MEMORY_REQUESTS, requests + c->request_len, c->moved,
		     c->is_blocked || is_receiving || c->request || relay_is_fetching(r));
	account_hold(&c->account, MEMORY_RESPONSES, c->out.cap, c->moved, c->is_blocked);
	c->moved = 0;
	for (enum memory_use use = 0; use < MEMORY_POOL_CNT; use++) {
		if (c->ended_cnt[use] != splitter_of(c, use)->ended_cnt)
			account_unreserve(&c->account, use);
		c->ended_cnt[use] = splitter_of(c, use)->ended_cnt;
	}
}

/* This also works with a broker that has no budget. */
static void limit_fetch(struct conn *c, struct frame *f, const struct call *q)
{
	uint8_t *field = relay_fetch_limit(f, *q);
	int32_t bytes = field ? (int32_t)be32toh(le32_load(field)) : 0;

	if (bytes > (int32_t)MEMORY_SMALL_BYTES)
		le32_store(field, htobe32((uint32_t)budget_fetch_bytes(c->account.budget,
								       c->account.uid, bytes)));
}

static void on_account(struct account *a)
{
	step(CONTAINER_OF(a, struct conn, account));
}

/* ---- Closing ---- */

static void on_free(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);
	struct conns *all = c->all;
	bool is_resting = c->is_resting;

	free(c);
	conns_leave(all, is_resting);
}

/* Frees a closed connection once the broker has closed its share sessions, and no worker uses it.
 */
static void free_if_unused(struct conn *c)
{
	uplink_flush(&c->uplink);
	frames_clear(&c->out);
	if (!relay_is_empty(&c->uplink.relay) && uplink_watch(&c->uplink, true))
		return;
	uplink_close(&c->uplink);
	if (c->is_working || c->uplink.state == UPLINK_LOCATING)
		return;
	frame_free(c->request);
	c->job.run = on_free;
	loop_post(c->loop, &c->job);
}

/* Ignores all further requests. Those that have started still get their responses. */
static void end_input(struct conn *c)
{
	c->is_input_over = true;
	frames_clear(&c->in);
	splitter_fini(&c->splitter);
}

static void close_conn(struct conn *c)
{
	/* The worker still uses the socket, and then ends with a step. */
	if (c->is_logging_in) {
		c->must_close = true;
		loop_watch(c->loop, &c->watch, 0);
		return;
	}
	/* A stalled broker would keep its descriptor of the connection open. */
	if (c->uplink.state == UPLINK_LENT)
		shutdown(c->watch.fd, SHUT_RDWR);
	login_end(&c->client);
	c->is_closed = true;
	end_input(c);
	uplink_reset(&c->uplink);
	sessions_end(&c->client, &c->sessions, &c->uplink.relay.unsent);
	account_close(&c->account);
	list_remove(&c->idle.link);
	list_remove(&c->waking.link);
	loop_watch(c->loop, &c->watch, 0);
	link_fini(&c->link);
	if (c->all->kafka->logins)
		seats_leave(&c->all->seats, &c->seat);
	close(c->watch.fd);
	free_if_unused(c);
}

/* Logs why a request closes the connection, unless the reason is an unavailable broker. */
static void log_close(const struct conn *c, const struct call *q)
{
	const char *reason = q->in.err == -EACCES	 ? "not authenticated"
			     : q->in.err == -EKEYEXPIRED ? "its token has expired"
			     : q->in.err == -ENOMEM	 ? "out of memory"
							 : NULL;

	if (q->in.err == -EACCES && !c->client.has_failed_login)
		reporter_count(GATEWAY_LOGIN_FAILED, "from %s: it sent a request without a login",
			       c->peer);
	if (reason)
		fprintf(stderr, "topicfs kafka: closing the connection from %s: %s\n", c->peer,
			reason);
	else if (q->in.err != -ENOTCONN)
		fprintf(stderr,
			"topicfs kafka: malformed or unsupported request from %s (API key %d, "
			"version %d)\n",
			c->peer, q->key, q->version);
}

static void reject(struct conn *c, const struct call *q)
{
	log_close(c, q);
	end_input(c);
}

/* ---- Requests that the gateway serves ---- */

/* Runs the handler. Leaves c->result NULL if the connection must be closed. */
static void serve(struct conn *c)
{
	struct word body = frame_body(c->request);
	struct buf out = { 0 };
	struct call q = { .ctx = &c->client, .out = &out };

	socket_frame_begin(&out);
	if (call_do(&q, body.text, body.len))
		c->result = frame_new();
	else
		log_close(c, &q);
	socket_frame_end(&out, 0);
	if (c->result)
		c->result->bytes = out;
	else
		buf_fini(&out);
}

static void take_result(struct conn *c)
{
	if (c->result)
		frames_put(&c->out, c->result);
	else
		end_input(c);
	c->result = NULL;
	frame_free(c->request);
	c->request = NULL;
	c->request_len = 0;
}

static void on_worked(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	c->is_working = c->is_logging_in = false;
	take_result(c);
	step(c);
}

/* Runs on a worker. */
static void work(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	serve(c);
	job->run = on_worked;
	loop_post(c->loop, job);
}

static void start_own(struct conn *c, enum call_place place)
{
	c->job.run = work;
	if (place == CALL_INLINE)
		serve(c);
	else
		c->is_working = workers_submit(c->all->workers, &c->job);
	c->is_logging_in = c->is_working;
	if (!c->is_working)
		take_result(c);
}

/* ---- The limits on connections ---- */

/* Counts the connection for the user who has logged in. */
static bool claim_seat(struct conn *c)
{
	const struct user *user = c->client.user;

	if (!user || c->is_input_over || c->is_working)
		return true;
	c->job.uid = c->account.uid = user->uid;
	if (seats_claim(&c->all->seats, &c->seat, user->uid))
		return true;
	fprintf(stderr,
		"topicfs kafka: closing the connection from %s: user %s has too many connections\n",
		c->peer, user->name);
	reporter_count(GATEWAY_REJECTED, "from %s: user %s has reached --max-connections", c->peer,
		       user->name);
	return false;
}

static void on_waking(struct loop_timer *t)
{
	struct conn *c = CONTAINER_OF(t, struct conn, waking);

	c->wake_cnt++;
	step(c);
}

/* Takes the second descriptor for a request. Returns false if there is none. */
static bool wake(struct conn *c)
{
	c->is_resting = c->is_resting && !conns_wake(c->all, &c->seat);
	if (!c->is_resting) {
		c->wake_cnt = 0;
	} else if (c->wake_cnt < KAFKA_WAKES_MAX) {
		loop_set_timer(c->loop, &c->waking, TIMER_RETRY);
	} else {
		end_input(c);
		fprintf(stderr,
			"topicfs kafka: closing the connection from %s: too many connections\n",
			c->peer);
		reporter_count(GATEWAY_REJECTED, "from %s: too many connections", c->peer);
	}
	return !c->is_resting;
}

/* ---- Dispatch ---- */

static bool changes_metadata(int16_t key)
{
	return key == API_CREATE_TOPICS || key == API_DELETE_TOPICS ||
	       key == API_CREATE_PARTITIONS || key == API_ALTER_CONFIGS ||
	       key == API_INCREMENTAL_ALTER_CONFIGS || key == API_ELECT_LEADERS ||
	       key == API_ALTER_PARTITION_REASSIGNMENTS || key == API_ALTER_CLIENT_QUOTAS ||
	       key == API_ALTER_USER_SCRAM_CREDENTIALS || key == API_DELETE_GROUPS ||
	       key == API_DELETE_RECORDS || key == API_UNREGISTER_BROKER ||
	       key == API_ALTER_SHARE_GROUP_OFFSETS || key == API_DELETE_SHARE_GROUP_OFFSETS;
}

/* Returns false if the request must wait, because decompression needs an unknown amount of memory,
 * or because an earlier response may change its share session. */
static bool start_relayed(struct conn *c, struct call *q)
{
	bool expands = q->key == API_PRODUCE && relay_has_compressed(*q);
	struct frame *f;

	if ((expands && !account_admits(&c->account, MEMORY_REQUESTS)) ||
	    (api_has_share_session(q->key) && !relay_is_empty(&c->uplink.relay)))
		return false;
	f = frames_take(&c->in);
	if (q->key == API_FETCH || q->key == API_SHARE_FETCH)
		limit_fetch(c, f, q);
	f->key = q->key;
	f->version = q->version;
	f->is_flexible = q->is_flexible;
	f->may_summarize = c->uplink.summarizes;
	if (changes_metadata(q->key))
		f->recovery = RECOVERY_CLOSE;
	if (q->key == API_PRODUCE)
		q->in.err = batches_unpack(loop_codecs(c->loop), f);
	else if (api_has_share_session(q->key))
		q->in.err = sessions_begin(&c->client, &c->sessions, f, *q);
	if (q->in.err) {
		frame_free(f);
		reject(c, q);
	} else {
		frames_put(&c->uplink.relay.unsent, f);
	}
	if (expands) {
		count_memory(c);
		account_unreserve(&c->account, MEMORY_REQUESTS);
	}
	return true;
}

static bool is_too_long(const struct conn *c, size_t len)
{
	return len > (login_is_missing(&c->client) ? KAFKA_LOGIN_MAX : KAFKA_REQUEST_MAX);
}

static bool has_room(const struct conn *c)
{
	return c->out.len - c->out.pos < KAFKA_UNREAD_BYTES;
}

/* Starts the next request. Returns false if there is none, or if it must wait. */
static bool dispatch(struct conn *c)
{
	const struct frame *f = frames_first(&c->in);
	enum call_place place;
	struct call q = { 0 };
	bool needs_login;

	if (c->is_logging_in)
		return false;
	/* The limit depends on the login, so it applies only after all earlier requests. */
	if (!claim_seat(c) ||
	    is_too_long(c, f ? (uint32_t)frame_declared(f) : splitter_declared(&c->splitter))) {
		end_input(c);
		return false;
	}
	if (!f || c->request || c->is_working || !has_room(c) || relay_is_full(&c->uplink.relay))
		return false;
	if (c->client.expects_token) {
		q.key = API_SASL_AUTHENTICATE;
	} else if (!api_begin(&q, frame_body(f).text, frame_body(f).len)) {
		reject(c, &q);
		return false;
	}
	place = call_place(&q);
	needs_login = place == CALL_BROKER;
	if (needs_login)
		c->client.login.required = c->client.user;
	if (needs_login && (login_is_missing(&c->client) || login_has_expired(&c->client))) {
		q.in.err = login_is_missing(&c->client) ? -EACCES : -EKEYEXPIRED;
		reject(c, &q);
	} else if (call_is_cut_off(c->all->kafka, q.key)) {
		q.in.err = -ENOTCONN;
		reject(c, &q);
	} else if (needs_login && !wake(c)) {
		return false;
	} else if (place == CALL_BROKER) {
		return start_relayed(c, &q);
	} else if (relay_is_empty(&c->uplink.relay)) {
		c->request = frames_take(&c->in);
		c->request->key = q.key;
		c->request_len = c->request->bytes.len;
		c->uplink.relay.plain_cnt = 0;
		start_own(c, place);
	} else {
		return false;
	}
	return true;
}

/* ---- The client's socket ---- */

/* If so, the gateway reads only to the end of the current request, and then waits for the
 * responses.
 */
static bool wants_loan(const struct conn *c)
{
	return c->all->kafka->lends && !c->link.session && !c->is_input_over &&
	       uplink_wants_loan(&c->uplink);
}

static bool is_lent(const struct conn *c)
{
	return c->uplink.state == UPLINK_LENT;
}

/* Also asks for the memory of a large request. */
static bool wants_input(struct conn *c)
{
	return !c->is_input_over && !c->in.cnt && !is_lent(c) && !c->is_logging_in &&
	       (c->splitter.partial || !wants_loan(c)) &&
	       (!c->account.is_tight || splitter_declared(&c->splitter) > MEMORY_SMALL_BYTES) &&
	       may_continue_frame(c, MEMORY_REQUESTS);
}

static void lend_if_due(struct conn *c)
{
	if (wants_loan(c) && !c->splitter.partial && !c->in.cnt && !c->request && !c->out.cnt &&
	    relay_is_empty(&c->uplink.relay))
		uplink_lend(&c->uplink, c->watch.fd);
}

static void take_unread(struct conn *c)
{
	struct frame *f = c->uplink.unread;
	const struct iovec bytes = { f->bytes.data + FRAME_PREFIX_LEN, frame_body(f).len };

	if (splitter_received(&c->splitter, (struct iovec[]){ bytes, bytes }, bytes.iov_len,
			      &c->in))
		end_input(c);
	c->uplink.unread = NULL;
	frame_free(f);
}

static void receive(struct conn *c)
{
	struct iovec room[2];
	int cnt = splitter_room(&c->splitter, loop_scratch(c->loop), room);
	ssize_t len = cnt < 0 ? cnt : link_read(&c->link, room, wants_loan(c) ? 1 : cnt);

	if (len != -EAGAIN &&
	    (len <= 0 || splitter_received(&c->splitter, room, (size_t)len, &c->in)))
		end_input(c);
	/* librdkafka writes a request in several TLS records, and Nagle's algorithm holds back the
	 * last ones until they are acknowledged. Small fetches cannot afford a delay of 40 ms. */
	if (c->link.session && c->splitter.partial && len > 0 &&
	    splitter_declared(&c->splitter) <= MEMORY_SMALL_BYTES)
		setsockopt(c->watch.fd, IPPROTO_TCP, TCP_QUICKACK, &(int){ 1 }, sizeof(int));
	c->moved += (size_t)MAX(len, 0);
	count_memory(c);
}

/* Returns whether the queue of responses has become shorter. */
static bool send_responses(struct conn *c)
{
	size_t before = c->out.len - c->out.pos;

	while (c->out.cnt && !c->is_blocked && !c->is_output_over) {
		struct iovec v[FRAMES_GATHER_MAX];
		int cnt = frames_gather(&c->out, v, FRAMES_GATHER_MAX);
		ssize_t sent = link_write(&c->link, v, cnt);
		size_t len = 0;

		for (int i = 0; i < cnt; i++)
			len += v[i].iov_len;
		c->is_output_over = sent < 0 && sent != -EAGAIN;
		c->is_blocked = sent < (ssize_t)len && !c->is_output_over;
		frames_sent(&c->out, (size_t)MAX(sent, 0), NULL);
		c->moved += (size_t)MAX(sent, 0);
	}
	if (c->is_output_over)
		frames_clear(&c->out);
	return c->out.len - c->out.pos < before;
}

/* A client that has left may have sent requests that must still take effect, as with acks=0. Only
 * waiting fetches are abandoned. */
static bool is_finished(const struct conn *c)
{
	return c->is_input_over && !c->in.cnt && !c->is_working && !c->out.cnt &&
	       relay_only_fetches(&c->uplink.relay);
}

/* Does all the work that is possible without waiting. Every event ends with this call. */
static void step(struct conn *c)
{
	if (c->is_closed) {
		free_if_unused(c);
		return;
	}
	if (c->uplink.relay.has_share_state)
		sessions_finish(&c->client, &c->sessions, &c->uplink.relay.share_state);
	c->uplink.relay.has_share_state = false;
	if (c->must_close || c->account.is_evicted || c->client.login.is_revoked) {
		close_conn(c);
		return;
	}
	if (c->uplink.unread)
		take_unread(c);
	for (bool has_more = true; has_more;) {
		unsigned waiting_cnt;

		if (c->uplink.state == UPLINK_FAILED)
			end_input(c);
		while (dispatch(c))
			;
		uplink_flush(&c->uplink);
		waiting_cnt = c->in.cnt;
		has_more = send_responses(c) && waiting_cnt;
		/* A write to the broker that failed may have emptied the relay. */
		if (c->uplink.state == UPLINK_FAILED)
			end_input(c);
		else if (waiting_cnt && dispatch(c))
			has_more = true;
		count_memory(c);
		if (link_has_pending(&c->link) && wants_input(c)) {
			receive(c);
			has_more = true;
		}
	}
	lend_if_due(c);
	/* The broker returns a loan for the next login, but does not know the token. */
	c->client.login.ends_at_expiry = is_lent(c);
	loop_set_timer(c->loop, &c->idle, TIMER_IDLE);
	if (is_finished(c) ||
	    !uplink_watch(&c->uplink, has_room(c) && may_continue_frame(c, MEMORY_RESPONSES)) ||
	    !loop_watch(c->loop, &c->watch,
			(wants_input(c) ? EPOLLIN : 0) | (c->is_blocked ? EPOLLOUT : 0)))
		close_conn(c);
	else
		count_memory(c);
}

static void on_certificate_checked(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	c->is_working = c->is_logging_in = false;
	step(c);
}

/* Runs on a worker. */
static void check_certificate(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	login_without_sasl(&c->client, c->link.session);
	job->run = on_certificate_checked;
	loop_post(c->loop, job);
}

static void on_open(struct conn *c)
{
	const struct entrance *e = c->client.entrance;

	c->job.run = check_certificate;
	c->is_working = c->is_logging_in =
		(e->takes_certificates || e->policy->text[LISTENER_USER]) &&
		workers_submit(c->all->workers, &c->job);
	step(c);
}

static void shake_hands(struct conn *c)
{
	const char *why = "out of memory";
	int r = link_handshake(&c->link, &why);

	if (!r) {
		on_open(c);
	} else if (r < 0 || !loop_watch(c->loop, &c->watch, (uint32_t)r)) {
		fprintf(stderr, "topicfs kafka: TLS handshake error from %s: %s\n", c->peer, why);
		reporter_count_handshake(c->link.fd, c->peer, why);
		close_conn(c);
	}
}

static void on_event(struct watch *w, uint32_t events)
{
	struct conn *c = CONTAINER_OF(w, struct conn, watch);

	if (!c->link.is_open) {
		shake_hands(c);
		return;
	}
	if (events & ~(uint32_t)EPOLLIN)
		c->is_blocked = false;
	if (wants_input(c) && events & ~(uint32_t)EPOLLOUT)
		receive(c);
	step(c);
}

static void on_uplink(struct uplink *u)
{
	struct conn *c = CONTAINER_OF(u, struct conn, uplink);

	if (u->is_released && !c->is_working && !c->is_closed) {
		c->is_resting = true;
		conns_rest(c->all);
	}
	u->is_released = false;
	step(c);
}

/* The gateway sees no request of a lent connection, but the kernel knows its last activity. */
static bool is_active_loan(const struct conn *c)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	return is_lent(c) && !getsockopt(c->watch.fd, IPPROTO_TCP, TCP_INFO, &info, &len) &&
	       MIN(info.tcpi_last_data_recv, info.tcpi_last_data_sent) < KAFKA_IDLE_S * 1000U;
}

/* A client that is waiting for a response is not idle. */
static void on_idle(struct loop_timer *t)
{
	struct conn *c = CONTAINER_OF(t, struct conn, idle);

	if (!loop_is_ending(c->loop) && !c->is_input_over && !c->is_blocked &&
	    (c->is_working || !relay_is_empty(&c->uplink.relay) || is_active_loan(c)))
		loop_set_timer(c->loop, t, TIMER_IDLE);
	else
		close_conn(c);
}

/* ---- Starting ---- */

static void on_start(struct job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	loop_set_timer(c->loop, &c->idle, TIMER_IDLE);
	if (!link_init(&c->link, c->watch.fd, c->all->tls, c->client.entrance) ||
	    !loop_watch(c->loop, &c->watch, EPOLLIN))
		close_conn(c);
	else if (c->link.is_open && c->client.entrance->policy->text[LISTENER_USER])
		on_open(c);
}

static void conn_init(struct conn *c, const struct gateway_listener *l, int fd)
{
	const struct advertised *to = &l->advertised;
	struct address own;
	const int one = 1;

	if (!address_of(fd, &own))
		address_print_host(&own, c->own);
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	budget_limit_socket(c->all->kafka->budget, fd);
	c->client = (struct client){
		.kafka = c->all->kafka,
		.peer = c->peer,
		.login = { .fd = fd, .address = c->peer },
		.listener = l->name,
		.entrance = c->all->kafka->entrances[l - c->all->kafka->listeners.v],
		.host = *to->host ? to->host : c->own,
		.port = *to->host ? to->port : (int32_t)address_port(&l->address)
	};
	c->watch = (struct watch){ .fd = fd, .on_event = on_event };
	c->idle.on_due = on_idle;
	list_init(&c->idle.link);
	list_init(&c->sessions.owned);
	c->waking.on_due = on_waking;
	list_init(&c->waking.link);
	frames_init(&c->in);
	frames_init(&c->out);
	c->uplink = (struct uplink){ .client = &c->client,
				     .loop = c->loop,
				     .all = c->all,
				     .out = &c->out,
				     .on_change = on_uplink };
	uplink_init(&c->uplink);
	c->account = (struct account){ .budget = c->all->kafka->budget,
				       .loop = c->loop,
				       .on_change = on_account,
				       .uid = SHARES_NOBODY };
	account_init(&c->account);
}

const char *conn_start(struct conns *all, struct loop *loop, const struct gateway_listener *l,
		       int fd, const char *peer)
{
	struct conn *c = calloc(1, sizeof(*c));

	if (!c)
		return "out of memory";
	if (!conns_enter(all)) {
		free(c);
		return "too many connections";
	}
	c->all = all;
	c->loop = loop;
	snprintf(c->peer, sizeof(c->peer), "%s", peer);
	conn_init(c, l, fd);
	if (all->kafka->logins)
		seats_enter(&all->seats, &c->seat, fd);
	c->job.run = on_start;
	loop_post(loop, &c->job);
	return NULL;
}

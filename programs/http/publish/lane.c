#include "programs/http/publish/lane.h"

#include "lib/base/clock.h"
#include "lib/io/thread.h"
#include "programs/http/limits.h"
#include "programs/http/publish/publish.h"
#include "programs/http/server/admission.h"
#include "programs/http/server/conns.h"
#include "programs/http/server/guard.h"
#include "programs/http/server/wire.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Further connections get another lane, which uses another core, and works while this one waits for
 * the broker. */
#define RIDERS_MAX 64
/* A lane that has worked this long on one round is probably waiting for the broker. */
#define STALLED_MS 100

/* A connection in a lane. Its own thread sleeps until it has left. */
struct rider {
	/* Guarded by the lock of all lanes. */
	struct list link;
	pthread_cond_t left;
	bool has_left;
	uint64_t round_no; /* the last round in which its socket was ready */

	/* Only for the lane's thread. */
	struct request *q;
	const struct user *user;
	const struct lane_head *head;
	struct publication *publication; /* during a round */
	uint64_t taken_bytes;
	bool must_leave;
	struct buf unsent; /* the end of a response that the socket did not take */
};

/* Its thread frees it when it has no riders. */
struct lane {
	struct lanes *all;
	struct appender *appender; /* the riders hold references */
	int epoll_fd;

	/* Guarded by all->lock. */
	struct list link, riders;
	unsigned rider_cnt;
	uint64_t round_no;
	int64_t busy_ms; /* since when the thread uses only the riders of this round, or 0 */

	/* Only for the thread. */
	struct rider *round[RIDERS_MAX];
	struct batch *batches[RIDERS_MAX];
	unsigned cnt;
	struct wire_date date;
	struct buf response;
	char request[HTTP_LANE_REQUEST_BYTES];
};

/* ---- Requests ---- */

enum match { MATCH_WHOLE, MATCH_SO_FAR, MATCH_NOT };

/* Removes the expected bytes from the front of *text. */
static enum match match_bytes(struct word *text, const uint8_t *expected, size_t len)
{
	if (memcmp(text->text, expected, MIN(len, text->len)) != 0)
		return MATCH_NOT;
	if (text->len < len)
		return MATCH_SO_FAR;
	*text = (struct word){ text->text + len, text->len - len };
	return MATCH_WHOLE;
}

/* Whether the text is exactly one request with this head. A pipelined request does not match. */
static enum match match_request(const struct lane_head *head, struct word text,
				struct word *ret_body)
{
	const size_t room = HTTP_LANE_REQUEST_BYTES - text.len;
	enum match m = match_bytes(&text, head->text.data, head->length_at);
	size_t digit_cnt = 0, len = 0;

	if (m != MATCH_WHOLE)
		return m;
	for (; text.len && *text.text >= '0' && *text.text <= '9'; text.text++, text.len--) {
		len = len * 10 + (size_t)(*text.text - '0');
		if (++digit_cnt > 5 || !len)
			return MATCH_NOT;
	}
	m = match_bytes(&text, head->text.data + head->length_at, head->text.len - head->length_at);
	if (m != MATCH_WHOLE)
		return m;
	/* A request that fills the buffer could hide the start of the next one. */
	if (!digit_cnt || text.len > len || len - text.len >= room)
		return MATCH_NOT;
	*ret_body = text;
	return text.len == len ? MATCH_WHOLE : MATCH_SO_FAR;
}

static bool is_admitted(const struct lane *l, struct rider *r)
{
	struct request *q = r->q;
	bool good = guard_user(q) && q->user == r->user && !q->login->is_revoked;

	q->user = r->user;
	guard_enter(q);
	return good && admission_is_unlimited(l->all->admission, q);
}

/* Frees what the rider's last request has held. */
static void end_request(struct rider *r)
{
	struct request *q = r->q;

	publication_free(r->publication);
	r->publication = NULL;
	logins_end(q->http->logins, q->login);
	*q->login = (struct login){ 0 };
	buf_fini(&q->body);
	if (q->refusal.status)
		q->refusal = (struct refusal){ 0 };
	conn_touch(q->conn, false);
}

/* Returns whether it has taken a request out of the socket. */
static bool take_request(struct lane *l, struct rider *r, uint32_t events)
{
	struct request *q = r->q;
	ssize_t len = recv(q->conn->fd, l->request, sizeof(l->request), MSG_PEEK | MSG_DONTWAIT);
	enum match m = len < 0 && errno == EAGAIN ? MATCH_SO_FAR : MATCH_NOT;
	struct word body = { 0 };

	if (len > 0 && (size_t)len < sizeof(l->request))
		m = match_request(r->head, (struct word){ l->request, (size_t)len }, &body);
	/* The events are edge-triggered, so none would follow the end of the connection. */
	r->must_leave = m == MATCH_NOT || events != EPOLLIN;
	conn_touch(q->conn, true);
	if (r->must_leave || m != MATCH_WHOLE)
		return false;
	buf_put(&q->body, body.text, body.len);
	if (!buf_err(&q->body) && is_admitted(l, r))
		r->publication = publication_new(q, l->appender, HTTP_LANE_RECORDS_MAX);
	/* Discarding bytes that are in the socket fails only if the connection has ended. */
	r->must_leave = !r->publication ||
			recv(q->conn->fd, l->request, (size_t)len, MSG_TRUNC | MSG_DONTWAIT) != len;
	r->taken_bytes += r->must_leave ? 0 : (size_t)len;
	return !r->must_leave;
}

static void respond(struct lane *l, struct rider *r)
{
	struct buf *out = &l->response;
	struct answer a = { 0 };
	ssize_t sent;

	buf_reset(out);
	if (publication_finish(r->publication, &a))
		wire_put_response(&l->date, &a, out);
	else
		wire_put_error(&l->date, &r->q->refusal, out);
	buf_fini(&a.body);
	sent = buf_err(out)
		       ? 0
		       : send(r->q->conn->fd, out->data, out->len, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (buf_err(out) || sent != (ssize_t)out->len) {
		buf_consume(out, (size_t)MAX(sent, 0));
		r->unsent = *out;
		*out = (struct buf){ 0 };
		r->must_leave = true;
	}
}

/* ---- The lane's thread ---- */

/* Returns the socket to its own thread. The caller holds all->lock. */
static void remove_rider(struct lane *l, struct rider *r)
{
	epoll_ctl(l->epoll_fd, EPOLL_CTL_DEL, r->q->conn->fd, NULL);
	list_remove(&r->link);
	l->rider_cnt--;
	r->has_left = true;
	pthread_cond_signal(&r->left);
}

static void finish_rider(struct lane *l, struct rider *r)
{
	end_request(r);
	if (!r->must_leave)
		return;
	pthread_mutex_lock(&l->all->lock);
	remove_rider(l, r);
	pthread_mutex_unlock(&l->all->lock);
}

/* Gets the sockets that are ready, and keeps lanes_tick() from removing their riders. */
static int claim_ready(struct lane *l, struct epoll_event ret[RIDERS_MAX], bool waits)
{
	int cnt;

	pthread_mutex_lock(&l->all->lock);
	l->busy_ms = 0;
	l->round_no += waits;
	waits &= l->rider_cnt > 0;
	pthread_mutex_unlock(&l->all->lock);
	cnt = epoll_wait(l->epoll_fd, ret, RIDERS_MAX, waits ? -1 : 0);
	pthread_mutex_lock(&l->all->lock);
	l->busy_ms = clock_read_ms(CLOCK_MONOTONIC);
	for (int i = 0; i < cnt; i++)
		((struct rider *)ret[i].data.ptr)->round_no = l->round_no;
	pthread_mutex_unlock(&l->all->lock);
	return cnt;
}

/* Adds the requests that have arrived to the round, and returns whether there were any. */
static bool gather(struct lane *l)
{
	struct epoll_event ready[RIDERS_MAX];
	const unsigned before = l->cnt;
	const int ready_cnt = claim_ready(l, ready, !l->cnt);

	for (int i = 0; i < ready_cnt; i++) {
		struct rider *r = ready[i].data.ptr;

		if (r->publication) {
			r->must_leave = true; /* it has not waited for its response */
		} else if (take_request(l, r, ready[i].events)) {
			ASSERT(l->cnt < RIDERS_MAX);
			l->round[l->cnt] = r;
			l->batches[l->cnt++] = publication_batch(r->publication);
		} else {
			finish_rider(l, r);
		}
	}
	return l->cnt > before;
}

static void serve_round(struct lane *l)
{
	const bool had_company = l->cnt > 1;

	l->cnt = 0;
	/* The clients of the last round are just sending their next requests. One larger write is
	 * cheaper than two, above all if it is synced, so go on as long as more arrive. */
	while (gather(l) && had_company)
		;
	if (l->cnt)
		append_all(l->appender, l->batches, l->cnt);
	for (unsigned i = 0; i < l->cnt; i++) {
		respond(l, l->round[i]);
		finish_rider(l, l->round[i]);
	}
}

static void lane_free(struct lane *l)
{
	if (l->epoll_fd >= 0)
		close(l->epoll_fd);
	buf_fini(&l->response);
	free(l);
}

static void *run(void *arg)
{
	struct lane *l = arg;
	struct lanes *all = l->all;

	pthread_mutex_lock(&all->lock);
	while (l->rider_cnt) {
		pthread_mutex_unlock(&all->lock);
		serve_round(l);
		pthread_mutex_lock(&all->lock);
	}
	list_remove(&l->link);
	lane_free(l);
	pthread_cond_signal(&all->ended);
	pthread_mutex_unlock(&all->lock);
	return NULL;
}

/* ---- All lanes ---- */

void lanes_init(struct lanes *all, struct admission *admission)
{
	all->admission = admission;
	pthread_mutex_init(&all->lock, NULL);
	pthread_cond_init(&all->ended, NULL);
	list_init(&all->all);
}

void lanes_fini(struct lanes *all)
{
	pthread_mutex_lock(&all->lock);
	while (!list_is_empty(&all->all))
		pthread_cond_wait(&all->ended, &all->lock);
	pthread_mutex_unlock(&all->lock);
}

void lanes_tick(struct lanes *all)
{
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH_ENTRY(struct lane, l, &all->all, link) {
		if (!l->busy_ms || clock_read_ms(CLOCK_MONOTONIC) - l->busy_ms < STALLED_MS)
			continue;
		LIST_FOREACH_SAFE(pos, tmp, &l->riders) {
			struct rider *r = LIST_ENTRY(pos, struct rider, link);

			if (r->round_no != l->round_no)
				remove_rider(l, r);
		}
	}
	pthread_mutex_unlock(&all->lock);
}

/* The caller holds all->lock. Returns NULL if the system has no resources. */
static struct lane *get_lane(struct lanes *all, struct appender *appender)
{
	pthread_t thread;
	struct lane *l;

	LIST_FOREACH(pos, &all->all) {
		l = LIST_ENTRY(pos, struct lane, link);
		if (l->appender == appender && l->rider_cnt < RIDERS_MAX)
			return l;
	}
	l = calloc(1, sizeof(*l));
	if (!l)
		return NULL;
	l->all = all;
	l->appender = appender;
	l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	list_init(&l->riders);
	list_init(&l->link);
	if (l->epoll_fd < 0 || thread_start(&thread, run, l)) {
		lane_free(l);
		return NULL;
	}
	pthread_detach(thread);
	list_put(&all->all, &l->link);
	return l;
}

uint64_t lane_serve(struct lanes *all, struct request *q, const struct lane_head *head)
{
	struct rider r = { .q = q, .user = q->user, .head = head };
	struct epoll_event event = { .events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = &r };
	struct appender *appender = publish_appender(q);
	struct lane *l;

	if (!appender)
		return 0;
	end_request(&r);
	list_init(&r.link);
	pthread_cond_init(&r.left, NULL);
	pthread_mutex_lock(&all->lock);
	l = get_lane(all, appender);
	if (l && !epoll_ctl(l->epoll_fd, EPOLL_CTL_ADD, q->conn->fd, &event)) {
		list_put(&l->riders, &r.link);
		l->rider_cnt++;
		while (!r.has_left)
			pthread_cond_wait(&r.left, &all->lock);
	}
	pthread_mutex_unlock(&all->lock);
	pthread_cond_destroy(&r.left);
	appender_put(q->http->appenders, appender);
	if (buf_err(&r.unsent) || !wire_send(q, &r.unsent))
		shutdown(q->conn->fd, SHUT_RDWR);
	buf_fini(&r.unsent);
	return r.taken_bytes;
}

/*
 * A request runs in a lane: a thread with its own connection to topicfs-bucket. The thread copies
 * the body directly between the request's buffer and the socket. The owner's thread therefore does
 * the same small amount of work for any size of object, and a busy event loop does not slow down a
 * transfer. Lanes start on demand, and the lowest free lane is reused first, because it is the most
 * likely to have an open connection to the store.
 *
 * Urgent requests and background requests have separate lanes and separate queues.
 *
 * Every request can be repeated. If the process dies, a lane sends its request again to a new one.
 * To cancel a request, the owner shuts the connection down, which stops both ends.
 */
#include "daemon/bucket/client.h"

#include "daemon/bucket/process.h"
#include "lib/io/priority.h"
#include "lib/io/thread.h"
#include "lib/io/transfer.h"

#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

/* topicfs-bucket holds a copy of each body in flight, so the lanes also bound its memory. */
#define URGENT_LANE_CNT 24
#define LANE_CNT (URGENT_LANE_CNT + 8)
/* How often a request is sent if the process keeps dying. */
#define SEND_CNT 3
/* The process enforces the timeout, except in a hung file system. A lane waits for twice the
 * timeout, plus this margin, plus the time that the body takes at the slowest expected rate. */
#define MARGIN_S 15
#define SLOWEST_BYTES_PER_S (64 * 1024ULL)
#define GET_ESTIMATE_MAX (64ULL << 20)

struct lane {
	struct client *client;
	pthread_t thread;
	bool has_thread;
	sem_t wake;
	/* The owner sets req before it posts `wake`. Until is_done, the lane's thread has exclusive
	 * use of req->data and of the response. */
	struct bucket_req *req;
	struct bucket_response response;
	atomic_bool is_done;
	pthread_mutex_t lock;
	int fd;		  /* changes under lock; -1 if there is no connection */
	bool is_stopping; /* guarded by lock */
};

struct client {
	struct bucket bucket;
	struct bucket_process process;
	struct lane lanes[LANE_CNT];
	struct list queues[2]; /* by is_urgent */
	unsigned in_flight_cnt;
	int event_fd;
	atomic_ullong event_cnt; /* never less than the counter of event_fd */
};

static struct client *client_of(const struct bucket *b)
{
	return CONTAINER_OF(b, struct client, bucket);
}

static bool returns_data(const struct bucket_req *req)
{
	return req->op == BUCKET_GET || req->op == BUCKET_LIST;
}

/* ---- A lane's thread ---- */

/* Replaces the connection, and returns whether the lane is stopping. */
static bool set_connection(struct lane *l, int fd)
{
	bool is_stopping;

	pthread_mutex_lock(&l->lock);
	if (l->fd >= 0)
		close(l->fd);
	l->fd = fd;
	is_stopping = l->is_stopping;
	pthread_mutex_unlock(&l->lock);
	return is_stopping;
}

static int set_timeout(const struct lane *l, const struct bucket_request *r)
{
	uint64_t len = r->op == BUCKET_GET ? MIN(r->len, GET_ESTIMATE_MAX) : r->body_len;
	struct timeval limit = { .tv_sec = l->client->process.settings.timeout_ms / 500 + MARGIN_S +
					   (time_t)(len / SLOWEST_BYTES_PER_S) };

	if (setsockopt(l->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) ||
	    setsockopt(l->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)))
		return -errno;
	return 0;
}

static int exchange(struct lane *l)
{
	struct bucket_req *req = l->req;
	struct bucket_request request = { .op = req->op,
					  .is_probe = req->is_probe,
					  .pos = req->pos,
					  .len = req->len,
					  .body_len = req->op == BUCKET_PUT ? req->data.len : 0 };
	uint8_t head[BUCKET_REQUEST_LEN], reply[BUCKET_RESPONSE_LEN];
	int r = set_timeout(l, &request);

	snprintf(request.key, sizeof(request.key), "%s", req->key);
	if (req->op == BUCKET_LIST && req->after)
		snprintf(request.after, sizeof(request.after), "%s", req->after);
	bucket_request_encode(&request, head);
	if (!r)
		r = transfer_send(l->fd, head, sizeof(head));
	if (!r)
		r = transfer_send(l->fd, req->data.data, request.body_len);
	if (!r)
		r = transfer_receive(l->fd, reply, sizeof(reply));
	if (!r)
		r = bucket_response_decode(reply, &l->response);
	if (!r && returns_data(req))
		r = transfer_receive_buf(l->fd, &req->data, l->response.body_len);
	return r;
}

static void set_failure(struct lane *l, int err, const char *why)
{
	l->response = (struct bucket_response){ .err = err == -ENOMEM ? err : -EHOSTUNREACH,
						.attempts = 1,
						.failures = 1 };
	if (!*why && err == -EAGAIN)
		why = "the request timed out";
	else if (!*why && err == -EPIPE)
		why = "topicfs-bucket keeps exiting; its messages are on standard error";
	snprintf(l->response.why, sizeof(l->response.why), "%s", *why ? why : strerror(-err));
}

static void perform(struct lane *l)
{
	char why[BUCKET_WHY_LEN] = "";
	int r = -EPIPE;

	for (unsigned i = 0; i < SEND_CNT && r == -EPIPE; i++) {
		if (l->fd < 0) {
			r = bucket_process_connect(&l->client->process, why);
			if (r < 0)
				continue;
			if (set_connection(l, r))
				return;
		}
		r = exchange(l);
		if (!r || set_connection(l, -1))
			return;
	}
	set_failure(l, r, why);
}

static void report(struct lane *l)
{
	int r;

	atomic_store(&l->is_done, true);
	atomic_fetch_add(&l->client->event_cnt, 1);
	r = eventfd_write(l->client->event_fd, 1);
	ASSERT(!r);
}

static void *run_lane(void *ctx)
{
	struct lane *l = ctx;

	pthread_setname_np(pthread_self(), "bucket-lane");
	/* Any lane may start topicfs-bucket, which inherits the priority. */
	priority_lower(PRIORITY_BATCH);
	for (;;) {
		bool is_stopping;

		if (sem_wait(&l->wake))
			continue;
		pthread_mutex_lock(&l->lock);
		is_stopping = l->is_stopping;
		pthread_mutex_unlock(&l->lock);
		if (is_stopping)
			return NULL;
		perform(l);
		report(l);
	}
}

/* ---- The owner's thread ---- */

static void lane_init(struct lane *l, struct client *c)
{
	*l = (struct lane){ .client = c, .lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1 };
	sem_init(&l->wake, 0, 0);
}

/* Once its socket is shut down, the thread waits for nothing that depends on the store. */
static void lane_fini(struct lane *l)
{
	pthread_mutex_lock(&l->lock);
	l->is_stopping = true;
	if (l->fd >= 0)
		shutdown(l->fd, SHUT_RDWR);
	pthread_mutex_unlock(&l->lock);
	sem_post(&l->wake);
	if (l->has_thread)
		pthread_join(l->thread, NULL);
	set_connection(l, -1);
	sem_destroy(&l->wake);
	pthread_mutex_destroy(&l->lock);
}

static void lane_start(struct lane *l, struct bucket_req *req)
{

	l->req = req;
	/* realloc() stays in a block's arena. Starting the buffer here keeps each lane from
	 * growing an arena of its own. */
	if (returns_data(req) && !req->data.cap && buf_reserve(&req->data, 1))
		buf_reset(&req->data);
	if (!l->has_thread)
		l->has_thread = !thread_start(&l->thread, run_lane, l);
	if (l->has_thread) {
		sem_post(&l->wake);
	} else {
		set_failure(l, -ENOMEM, "cannot start a thread");
		report(l);
	}
}

static void dispatch(struct client *c)
{
	for (unsigned i = 0; i < LANE_CNT; i++) {
		struct list *queue = &c->queues[i < URGENT_LANE_CNT], *first = queue->next;

		if (c->lanes[i].req || list_is_empty(queue))
			continue;
		list_remove(first);
		lane_start(&c->lanes[i], LIST_ENTRY(first, struct bucket_req, link));
	}
}

static void submit(struct bucket *b, struct bucket_req *req)
{
	struct client *c = client_of(b);

	PRE(req->done && req->op < BUCKET_OP_CNT);
	ERGO(req->op == BUCKET_PUT, req->data.len <= BUCKET_BODY_MAX);
	c->in_flight_cnt++;
	list_put(&c->queues[req->is_urgent], &req->link);
	dispatch(c);
}

static void cancel(struct bucket *b, struct bucket_req *req)
{
	struct client *c = client_of(b);

	PRE(c->in_flight_cnt);
	c->in_flight_cnt--;
	list_remove(&req->link);
	for (struct lane *l = c->lanes; l < c->lanes + LANE_CNT; l++) {
		if (l->req != req)
			continue;
		b->requests[req->op]++;
		lane_fini(l);
		lane_init(l, c);
	}
	dispatch(c);
}

static void complete(struct client *c, struct lane *l)
{
	const struct bucket_response *response = &l->response;
	struct bucket_req *req = l->req;

	req->err = response->err;
	req->has_more = response->has_more;
	req->object_len = response->object_len;
	memcpy(req->why, response->why, sizeof(req->why));
	if (req->err && returns_data(req))
		buf_reset(&req->data);
	c->bucket.requests[req->op] += response->attempts;
	c->bucket.failures[req->op] += response->failures;
	if (!req->err && req->op != BUCKET_DELETE)
		c->bucket.bytes[req->op] += req->data.len;
	c->in_flight_cnt--;
	l->req = NULL;
	atomic_store(&l->is_done, false);
	req->done(req);
}

unsigned bucket_step(struct bucket *b)
{
	struct client *c = b ? client_of(b) : NULL;
	unsigned cnt = 0;
	eventfd_t events;

	if (!c || !atomic_load(&c->event_cnt) || eventfd_read(c->event_fd, &events))
		return 0;
	atomic_fetch_sub(&c->event_cnt, events);
	for (struct lane *l = c->lanes; l < c->lanes + LANE_CNT; l++) {
		if (atomic_load(&l->is_done)) {
			complete(c, l);
			cnt++;
		}
	}
	dispatch(c);
	return cnt;
}

int bucket_fd(const struct bucket *b)
{
	return b ? client_of(b)->event_fd : -1;
}

int bucket_wait(struct bucket *b)
{
	struct pollfd pfd = { .fd = bucket_fd(b), .events = POLLIN };

	if (!client_of(b)->in_flight_cnt)
		return -ECHILD;
	while (!bucket_step(b))
		if (poll(&pfd, 1, -1) < 0 && errno != EINTR)
			return -errno;
	return 0;
}

static void on_called(struct bucket_req *req)
{
	req->done = NULL;
}

int bucket_call(struct bucket *b, struct bucket_req *req)
{
	int r = 0;

	req->done = on_called;
	bucket_submit(b, req);
	while (!r && req->done)
		r = bucket_wait(b);
	if (r) {
		bucket_cancel(b, req);
		req->err = r;
		snprintf(req->why, sizeof(req->why), "cannot wait: %s", strerror(-r));
	}
	return req->err;
}

int bucket_open(const struct bucket_settings *settings, struct bucket **ret)
{
	static const struct bucket_ops ops = { .submit = submit, .cancel = cancel };
	int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	struct client *c;

	PRE(*settings->url && settings->timeout_ms > 0);
	if (fd < 0)
		return -errno;
	c = calloc(1, sizeof(*c));
	if (!c) {
		close(fd);
		return -ENOMEM;
	}
	c->event_fd = fd;
	bucket_process_init(&c->process, settings);
	c->bucket = (struct bucket){ .ops = &ops, .url = c->process.settings.url };
	for (unsigned i = 0; i < LANE_CNT; i++)
		lane_init(&c->lanes[i], c);
	list_init(&c->queues[0]);
	list_init(&c->queues[1]);
	*ret = &c->bucket;
	return 0;
}

void bucket_close(struct bucket *b)
{
	struct client *c = b ? client_of(b) : NULL;

	if (!c)
		return;
	PRE(!c->in_flight_cnt);
	for (unsigned i = 0; i < LANE_CNT; i++)
		lane_fini(&c->lanes[i]);
	bucket_process_fini(&c->process);
	close(c->event_fd);
	free(c);
}

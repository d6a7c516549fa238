#include "daemon/kafka/connection.h"

#include "daemon/kafka/fetch.h"
#include "daemon/kafka/offsets_watch.h"
#include "daemon/kafka/produce.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The limits on a connection's requests in progress, each of which may hold a copy of its records.
 * They determine how much a producer can send in one round trip between brokers. */
#define PIPELINE_MAX 256U
#define PIPELINE_BYTES (8U * MIB)
/* This many requests may be in progress whatever their size. */
#define PIPELINE_MIN 5U
/* Requests other than Produce count as this size, because their responses can be large. */
#define OTHER_BYTES (PIPELINE_BYTES / 16U)

static struct request *request_at(struct list *link)
{
	return LIST_ENTRY(link, struct request, link);
}

static void drop(struct connection *c, struct request *r)
{
	list_remove(&r->link);
	c->request_cnt--;
	c->request_bytes -= r->weight;
	request_release(r);
}

/* The field is first in a Fetch response, and last before the empty tags in a Produce response. A
 * forwarded response has it too, so it is set only here. */
static void set_throttle_time(struct request *r)
{
	int64_t delay_ms = limiter_delay_ms(&r->host->limiter, &r->allowance);
	size_t pos = r->q.key == API_FETCH ? r->header_len : r->response.len - 4 - r->q.is_flexible;

	if (r->q.version >= 1 && r->response.len >= r->header_len + 4 + r->q.is_flexible)
		buf_set_le32(&r->response, pos, htobe32((uint32_t)MIN(delay_ms, INT32_MAX)));
}

/* Kafka's protocol cannot tell the client why its connection is closed. */
static void report_excess(const struct connection *c, const struct request *r)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "closed the connection of Kafka client %.64s, whose request with API key %d has "
		 "too many entries or too large a response",
		 c->peer, r->q.key);
	r->host->ops->note(r->host, -EMSGSIZE, r->who.uid, "cluster/socket", text);
}

/* The requests that clients send on their otherwise idle connections. */
static bool is_lookup(int16_t key)
{
	return key == API_METADATA || key == API_FIND_COORDINATOR || key == API_INIT_PRODUCER_ID ||
	       key == API_LIST_OFFSETS || key == API_OFFSET_FOR_LEADER_EPOCH;
}

/* A quota counts the client only while it has this connection. */
static bool is_stateless(const struct connection *c)
{
	return c->may_release && !c->request_cnt && !c->stream->loan && !c->stale_cnt &&
	       !c->was_sent_away &&
	       limiter_limit(&c->front->host->limiter, c->stream->who.uid, QUOTA_CONNECTIONS) ==
		       QUOTA_UNLIMITED;
}

static void respond(struct connection *c, struct request *r)
{
	if (r->q.in.err == -EMSGSIZE)
		report_excess(c, r);
	if (r->is_rejected)
		stream_hang_up(c->stream);
	else if (r->allowance.rate)
		set_throttle_time(r);
	if (r->is_silent)
		r->response.len = MIN(r->response.len, (size_t)4);
	if (r->q.key == API_ADD_OFFSETS_TO_TXN)
		offsets_watch_start(r);
	if (r->q.key == API_PRODUCE)
		parts_time(r->host->parts, LATENCY_PUBLISH, r->arrived_ticks);
	stream_respond_with(c->stream, &r->response, &r->inserts);
	c->may_release = c->may_release && is_lookup(r->q.key);
	drop(c, r);
	if (is_stateless(c))
		stream_signal(c->stream, SOCKET_STATELESS);
}

static bool is_full(const struct connection *c)
{
	return c->request_cnt >= (c->request_bytes < PIPELINE_BYTES ? PIPELINE_MAX : PIPELINE_MIN);
}

/* Sends the responses that are due, and decides whether the next request may start. */
static void advance(struct connection *c)
{
	const struct request *last;
	struct request *first;

	while (c->request_cnt && request_at(c->requests.next)->is_finished)
		respond(c, request_at(c->requests.next));
	if (!c->request_cnt) {
		stream_pause(c->stream, false);
		return;
	}
	first = request_at(c->requests.next);
	last = request_at(c->requests.prev);
	if (first->waits_for_turn) {
		first->waits_for_turn = false;
		request_resume(first);
	}
	stream_pause(c->stream,
		     is_full(c) || last->is_rejected || !(last->is_submitted || last->is_finished));
}

static void on_progress(struct request_owner *owner, struct request *r)
{
	advance(CONTAINER_OF(owner, struct connection, owner));
}

bool connection_wait_turn(struct request *r)
{
	struct connection *c = r->connection;

	if (!c || !c->request_cnt || c->requests.next == &r->link)
		return false;
	r->waits_for_turn = true;
	request_suspend(r);
	return true;
}

/* When the request began to wait for something that it did not ask for. Clients do not repeat an
 * administrative request safely, so such a request waits for its timeout. */
static int64_t stalled_since_ms(const struct request *r)
{
	switch (r->q.key) {
	case API_FETCH:
		return r->connection->fetch ? r->connection->fetch->deadline_ms : r->started_ms;
	case API_PRODUCE:
	case API_LIST_OFFSETS:
	case API_METADATA:
	case API_FIND_COORDINATOR:
	case API_OFFSET_FOR_LEADER_EPOCH:
	case API_INIT_PRODUCER_ID:
	case API_ADD_PARTITIONS_TO_TXN:
	case API_ADD_OFFSETS_TO_TXN:
	case API_END_TXN:
	case API_TXN_OFFSET_COMMIT:
	case API_SHARE_FETCH:
	case API_SHARE_ACKNOWLEDGE:
		return r->started_ms;
	default:
		return api_is_from_member(r->q.key) ? r->started_ms : INT64_MAX;
	}
}

/* A closed connection tells the client that the outcome is unknown, and makes it refresh its
 * metadata. The requests still run to their end. */
void connections_tick(struct kafka_front *front, int64_t mono_ms)
{
	const struct host *host = front->host;

	if (list_is_empty(&front->requests) || !host->ops->is_isolated(host))
		return;
	LIST_FOREACH_ENTRY(const struct request, r, &front->requests, all_link)
		if (r->connection && !r->is_finished &&
		    stalled_since_ms(r) <= mono_ms - host->options->config.session_timeout_ms)
			stream_hang_up(r->connection->stream);
}

static void on_turn(struct limiter_waiter *w, bool has_turn)
{
	struct connection *c = CONTAINER_OF(w, struct connection, turn);

	c->has_turn = has_turn;
	advance(c);
}

/* Holds back a client that has ignored throttle_time_ms, or that shares its budget with others. */
static bool delays(struct socket_stream *s, const uint8_t *data, size_t len)
{
	struct connection *c = s->session;
	struct limiter *l = &c->front->host->limiter;
	struct call q = { 0 };

	c->allowance.rate = 0;
	if (!l->is_active || !api_begin(&q, data, len) ||
	    (q.key != API_PRODUCE && q.key != API_FETCH))
		return false;
	c->allowance = limiter_allowance(l, s->who.uid, q.client_id,
					 q.key == API_FETCH ? QUOTA_CONSUME : QUOTA_PRODUCE);
	if (c->has_turn || !limiter_must_wait(l, &c->allowance)) {
		c->has_turn = false;
		list_remove(&c->turn.link);
		return false;
	}
	if (q.key == API_PRODUCE && !c->delayed_ticks)
		c->delayed_ticks = stopwatch_ticks();
	if (list_is_empty(&c->turn.link))
		limiter_wait(l, &c->allowance, &c->turn);
	stream_pause(s, true);
	return true;
}

static void on_request(struct socket_stream *s, const uint8_t *data, size_t len)
{
	struct connection *c = s->session;
	struct request *r;

	offsets_watch_stop(c);
	if (c->delayed_ticks)
		parts_time(c->front->host->parts, LATENCY_THROTTLE, c->delayed_ticks);
	r = request_start(c->front, &c->owner, c, &s->who, data, len);
	if (!r) {
		stream_hang_up(s);
		return;
	}
	r->started_ms = r->host->mono_us / 1000;
	r->arrived_ticks = c->delayed_ticks ?: r->started_ticks;
	c->delayed_ticks = 0;
	list_put(&c->requests, &r->link);
	c->request_cnt++;
	r->weight = r->q.key == API_PRODUCE ? len : OTHER_BYTES;
	c->request_bytes += r->weight;
	c->front->direct_cnt += stream_is_lent(s);
	advance(c);
}

/* Only the newest request can be one that has not been submitted. */
static void on_drain(struct socket_stream *s)
{
	struct connection *c = s->session;
	struct request *r = c->request_cnt ? request_at(c->requests.prev) : NULL;

	if (r && r->on_hurry)
		r->on_hurry(r);
	if (!r || r->is_changing || r->is_submitted || r->is_finished)
		return;
	request_cancel(r);
	fetch_close(c);
	drop(c, r);
	stream_withdraw(s);
}

/* Produce and Fetch are the requests whose speed matters, and which never involve the gateway. */
static bool accepts(const uint8_t *data, size_t len)
{
	struct call q = { 0 };

	return api_begin(&q, data, len) &&
	       (q.key == API_FETCH || (q.key == API_PRODUCE && produce_is_plain(&q)));
}

static void on_loan(struct socket_stream *s)
{
	struct connection *c = s->session;

	if (c->fetch && s->loan == LOAN_ENDING)
		fetch_wake(c->fetch);
	else if (c->fetch)
		fetch_ahead_reset(c->fetch);
}

static void on_memory(struct socket_stream *s)
{
	struct connection *c = s->session;

	if (c->fetch)
		fetch_wake(c->fetch);
}

static void on_close(struct socket_stream *s)
{
	struct connection *c = s->session;

	/* A producer with acks=0 may leave at once, so only a Fetch is cancelled. */
	LIST_FOREACH(pos, &c->requests)
		if (request_at(pos)->q.key == API_FETCH)
			request_cancel(request_at(pos));
	fetch_close(c);
	offsets_watch_stop(c);
	while (c->request_cnt) {
		struct request *r = request_at(c->requests.next);

		if (r->waits_for_turn)
			request_resume(r);
		if (r->on_hurry)
			r->on_hurry(r);
		drop(c, r);
	}
	list_remove(&c->turn.link);
	if (c->reads_ahead)
		limiter_disconnect(&c->front->host->limiter, s->who.uid);
	buf_fini(&c->failures);
	free(c->place);
	free(c->address);
	free(c->listener);
	free(c->peer);
	free(c);
}

static int on_open(void *ctx, struct socket_stream *s, const struct socket_hello *hello)
{
	struct connection *c = malloc(sizeof(*c));

	if (!c)
		return -ENOMEM;
	if (hello->reads_ahead &&
	    !limiter_connect(&((struct kafka_front *)ctx)->host->limiter, s->who.uid)) {
		free(c);
		return -EDQUOT;
	}
	*c = (struct connection){ .owner.on_progress = on_progress,
				  .turn.wake = on_turn,
				  .front = ctx,
				  .stream = s,
				  .place = strdup(hello->place),
				  .address = strdup(hello->address),
				  .listener = strdup(hello->listener),
				  .peer = strdup(hello->peer),
				  .umask = hello->umask,
				  .is_anonymous = hello->is_anonymous,
				  .reads_ahead = hello->reads_ahead,
				  .may_release = hello->may_release };
	if (hello->reads_ahead)
		c->summaries = SUMMARIES_POSSIBLE;
	list_init(&c->requests);
	list_init(&c->turn.link);
	s->session = c;
	if (c->place && c->address && c->listener && c->peer)
		return 0;
	on_close(s);
	return -ENOMEM;
}

void connection_service(struct kafka_front *front, struct stream_service *ret)
{
	*ret = (struct stream_service){ .ctx = front,
					.open = on_open,
					.request = on_request,
					.drain = on_drain,
					.close = on_close,
					.accepts = accepts,
					.delays = delays,
					.on_loan = on_loan,
					.on_memory = on_memory };
}

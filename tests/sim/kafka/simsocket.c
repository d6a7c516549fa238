#include "tests/sim/kafka/simsocket.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* How often a waiting program checks that its broker is still there. */
#define POLL_US 20000
#define PIPELINE_MAX 32U

struct simsocket {
	struct list link;
	struct program *program; /* NULL once it has closed the connection */
	struct fleet_broker *broker;
	unsigned life;
	struct socket_stream *stream;
	bool is_ended, is_welcomed, is_waiting;
	struct buf to_broker, from_broker, request, response;
	struct call q;
	/* The requests, by correlation ID. */
	struct call sent[PIPELINE_MAX];
	unsigned sent_cnt, received_cnt;
};

static bool is_broker_gone(const struct simsocket *s)
{
	return !s->broker->is_up || s->broker->lives != s->life;
}

static void socket_free(struct simsocket *s)
{
	list_remove(&s->link);
	buf_fini(&s->to_broker);
	buf_fini(&s->from_broker);
	buf_fini(&s->request);
	buf_fini(&s->response);
	free(s);
}

/* ---- The broker's side ---- */

static void end_stream(struct simsocket *s)
{
	if (s->stream)
		stream_free(s->stream);
	s->stream = NULL;
	s->is_ended = true;
}

static void on_change(struct socket_stream *stream)
{
	struct simsocket *s = stream->transport;
	struct word out = stream_output(stream);

	if (s->broker->is_dead || simmount_is_gone())
		return;
	buf_put(&s->from_broker, out.text, out.len);
	stream_sent(stream, out.len);
	if (stream_is_over(stream))
		end_stream(s);
	else if (s->to_broker.len && stream_wants_input(stream))
		fleet_wake(s->broker);
	if (s->is_waiting)
		s->program->due_us = 0;
}

static void serve(struct simsocket *s)
{
	struct broker *broker = broker_of(s->broker->m.fs->host);
	struct buf bytes = s->to_broker;

	if (!s->program) {
		end_stream(s);
		socket_free(s);
		return;
	}
	if (!s->stream && !s->is_ended) {
		s->stream = stream_new(&broker->streams, &(struct identity){ 0 },
				       1000 + (int32_t)s->program->idx);
		ASSERT(s->stream);
		s->stream->on_change = on_change;
		s->stream->transport = s;
	}
	if (!s->stream || !bytes.len || !stream_wants_input(s->stream))
		return;
	/* The broker may be paused during the call, while the program sends more. */
	buf_init(&s->to_broker);
	stream_receive(s->stream, bytes.data, bytes.len);
	buf_fini(&bytes);
}

void simsockets_serve(struct simcluster *c, struct fleet_broker *b)
{
	for (struct list *pos = c->sockets.next; pos != &c->sockets;) {
		struct simsocket *s = LIST_ENTRY(pos, struct simsocket, link);
		bool is_own = s->broker == b && !is_broker_gone(s), is_open = s->program;

		/* Other brokers may free their sockets while this one is paused in serve(). */
		if (is_own && is_open)
			serve(s);
		pos = pos->next;
		if (is_own && !is_open)
			serve(s);
	}
}

void simsockets_fini(struct simcluster *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->sockets)
		socket_free(LIST_ENTRY(pos, struct simsocket, link));
}

/* ---- The program's side ---- */

struct simsocket *simsocket_open_as(struct program *p, struct fleet_broker *b, const char *place)
{
	struct simsocket *s = calloc(1, sizeof(*s));
	struct socket_hello hello = { .service = SOCKET_KAFKA, .umask = 022 };

	ASSERT(s);
	snprintf(hello.place, sizeof(hello.place), "%s", place);
	snprintf(hello.address, sizeof(hello.address), "%s", *place ? place : "simulated:9092");
	s->program = p;
	s->broker = b;
	s->life = b->lives;
	socket_put_hello(&s->to_broker, &hello);
	list_put(&p->c->sockets, &s->link);
	return s;
}

struct simsocket *simsocket_open(struct program *p, struct fleet_broker *b)
{
	return simsocket_open_as(p, b, "");
}

void simsocket_close(struct simsocket *s)
{
	if (!s)
		return;
	s->program = NULL;
	if (is_broker_gone(s))
		socket_free(s);
	else
		fleet_wake(s->broker);
}

struct call *simsocket_begin(struct simsocket *s, enum api_key key, int16_t version)
{
	struct call header = { 0 };

	ASSERT(s->sent_cnt - s->received_cnt < PIPELINE_MAX);
	buf_reset(&s->request);
	socket_frame_begin(&s->request);
	s->q = (struct call){ .key = (int16_t)key, .version = version, .out = &s->request };
	out_i16(&s->q, (int16_t)key);
	out_i16(&s->q, version);
	out_i32(&s->q, (int32_t)s->sent_cnt);
	out_str(&s->q, "");
	/* Only a flexible version has the last byte, its empty set of tagged fields. */
	buf_put_u8(&s->request, 0);
	ASSERT(api_begin(&header, s->request.data + 4, s->request.len - 4));
	s->request.len -= !header.is_flexible;
	s->q.is_flexible = header.is_flexible;
	return &s->q;
}

void simsocket_send(struct simsocket *s)
{
	socket_frame_end(&s->request, 0);
	buf_put(&s->to_broker, s->request.data, s->request.len);
	ASSERT(!buf_err(&s->request) && !buf_err(&s->to_broker));
	s->sent[s->sent_cnt++ % PIPELINE_MAX] = s->q;
	if (!is_broker_gone(s))
		fleet_wake(s->broker);
}

/* Moves the next frame to s->response. */
static int receive_frame(struct simsocket *s, int64_t until_us)
{
	struct program *p = s->program;
	struct buf *in = &s->from_broker;
	int32_t len;

	while (in->len < 4 ||
	       ((len = socket_frame_len(in->data)) >= 0 && in->len < 4 + (size_t)len)) {
		if (s->is_ended || is_broker_gone(s))
			return -ENOTCONN;
		if (p->c->fleet.now_us >= until_us)
			return -ETIMEDOUT;
		s->is_waiting = true;
		program_sleep(p, MIN(until_us - p->c->fleet.now_us, (int64_t)POLL_US));
		s->is_waiting = false;
	}
	if (len == SOCKET_HANG_UP)
		simcluster_note(p->c, "socket", "broker %u hangs up", s->broker->idx + 1);
	if (len < 0)
		return -ENOTCONN;
	buf_reset(&s->response);
	buf_put(&s->response, in->data + 4, (size_t)len);
	buf_consume(in, 4 + (size_t)len);
	return 0;
}

static int receive_response(struct simsocket *s, int64_t until_us)
{
	struct word message;
	int r = receive_frame(s, until_us);

	if (!r && !s->is_welcomed) {
		ASSERT(!socket_get_welcome(s->response.data, s->response.len, &message));
		s->is_welcomed = true;
		r = receive_frame(s, until_us);
	}
	return r;
}

void simsocket_put(struct simsocket *s, struct word request)
{
	size_t start = socket_frame_begin(&s->to_broker);

	buf_put(&s->to_broker, request.text, request.len);
	socket_frame_end(&s->to_broker, start);
	if (!is_broker_gone(s))
		fleet_wake(s->broker);
}

int simsocket_take(struct simsocket *s, struct word *ret)
{
	int r = receive_response(s, 0);

	if (!r)
		*ret = (struct word){ (const char *)s->response.data, s->response.len };
	return r;
}

int simsocket_receive(struct simsocket *s, int64_t timeout_us, struct call *ret)
{
	int r = receive_response(s, s->program->c->fleet.now_us + timeout_us);

	ASSERT(s->received_cnt < s->sent_cnt);
	if (r)
		return r;
	*ret = s->sent[s->received_cnt % PIPELINE_MAX];
	ret->out = NULL;
	cur_init(&ret->in, s->response.data, s->response.len);
	/* An empty frame stands for no response. */
	if (s->response.len && in_i32(ret) != (int32_t)s->received_cnt)
		simcluster_fail(s->program->c, "a response is out of order");
	if (s->response.len)
		in_tags(ret);
	s->received_cnt++;
	return 0;
}

int simsocket_commit(struct program *p, struct fleet_broker *b, const char *group,
		     const char *topic, int64_t offset, int32_t leader_epoch)
{
	struct simsocket *s = simsocket_open(p, b);
	struct call *q = simsocket_begin(s, API_OFFSET_COMMIT, 6), a;
	int r;

	out_str(q, group);
	out_i32(q, -1);
	out_str(q, "");
	out_cnt(q, 1);
	out_str(q, topic);
	out_cnt(q, 1);
	out_i32(q, 0);
	out_i64(q, offset);
	out_i32(q, leader_epoch);
	out_str(q, "");
	simsocket_send(s);
	r = simsocket_receive(s, CLUSTER_HEAL_US, &a);
	if (!r) {
		MUST(p, !in_i32(&a) && in_cnt(&a) == 1 && word_is(in_text(&a), topic) &&
				in_cnt(&a) == 1 && !in_i32(&a));
		r = in_i16(&a);
	}
	simsocket_close(s);
	return r;
}

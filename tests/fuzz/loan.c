/*
 * Fuzzes a lent connection (SOCKET_LEND). However the loan ends, the client must get the responses
 * to a prefix of its requests, and the gateway must get all the bytes after that prefix.
 */
#include "lib/protocol/stream.h"

#include "tests/lib/fixtures/fuzz.h"

/* An echo service, its transport, and the fuzzer's choices. */
struct rig {
	struct streams all;
	struct socket_stream *stream;
	struct buf held, held_inserts;	  /* the response that is being held back */
	struct buf handled;		  /* the requests, with their prefixes */
	struct buf to_client, to_gateway; /* what the transport has sent */
	size_t send_max;
};

static int on_open(void *ctx, struct socket_stream *s, const struct socket_hello *hello)
{
	s->session = ctx;
	return 0;
}

static bool accepts(const uint8_t *data, size_t len)
{
	return len && *data != 'x';
}

/* The middle third of the response is an insert. */
static void on_request(struct socket_stream *s, const uint8_t *data, size_t len)
{
	struct stream_insert insert = { .pos = 4 + len / 3 };
	struct rig *x = s->session;

	CHECK(!x->held.len && stream_is_lent(s) && accepts(data, len));
	buf_put(&x->handled, data - 4, len + 4);
	socket_frame_begin(&x->held);
	buf_put(&x->held, data, len / 3);
	buf_put(&insert.bytes, data + len / 3, len / 3);
	buf_put(&x->held, data + len / 3 * 2, len - len / 3 * 2);
	if (insert.bytes.len)
		buf_put(&x->held_inserts, &insert, sizeof(insert));
	stream_pause(s, true);
}

static void ignore(struct socket_stream *s)
{
	(void)s;
}

/* Returns whether there was any work. */
static bool step(struct rig *x)
{
	bool has_worked = x->held.len;
	struct word out;

	if (x->held.len)
		stream_respond_with(x->stream, &x->held, &x->held_inserts);
	stream_pause(x->stream, false);
	streams_flush(&x->all);
	out = stream_output(x->stream);
	out.len = MIN(out.len, x->send_max);
	buf_put(stream_is_lent(x->stream) ? &x->to_client : &x->to_gateway, out.text, out.len);
	stream_sent(x->stream, out.len);
	streams_step(&x->all);
	return has_worked || out.len || x->held.len;
}

static void begin_loan(struct rig *x, bool has_client)
{
	struct buf bytes = { 0 };

	streams_init(&x->all, 1, 0);
	x->all.services[SOCKET_KAFKA] = (struct stream_service){ .ctx = x,
								 .open = on_open,
								 .request = on_request,
								 .drain = ignore,
								 .close = ignore,
								 .accepts = accepts,
								 .on_loan = ignore };
	x->stream = stream_new(&x->all, &(struct identity){ 0 }, 1);
	CHECK(x->stream);
	x->stream->on_change = ignore;
	x->stream->has_client = has_client;
	socket_put_hello(&bytes, &(struct socket_hello){ .service = SOCKET_KAFKA });
	buf_put(&bytes, "\xff\xff\xff\xfc", 4);
	stream_receive(x->stream, bytes.data, bytes.len);
	buf_fini(&bytes);
	while (step(x))
		continue;
	CHECK(stream_is_lent(x->stream) == has_client);
}

static int32_t get_len(struct cursor *c)
{
	const void *prefix = cur_get(c, 4);

	CHECK(prefix);
	return socket_frame_len(prefix);
}

static void get_frame(struct cursor *c, struct buf *out)
{
	size_t len = (size_t)get_len(c);

	CHECK(len <= cur_left(c));
	buf_put(out, cur_get(c, len), len);
}

static void check_return(struct rig *x, const uint8_t *data, size_t len, bool is_drained)
{
	struct buf welcome = { 0 };
	struct cursor c;

	cur_init(&c, x->to_gateway.data, x->to_gateway.len);
	get_frame(&c, &welcome);
	buf_fini(&welcome);
	CHECK(get_len(&c) == SOCKET_RETURN);
	get_frame(&c, &x->to_client);
	CHECK(fuzz_equal(x->to_client.data, x->to_client.len, x->handled.data, x->handled.len));
	get_frame(&c, &x->handled);
	CHECK(fuzz_equal(x->handled.data, x->handled.len, data, len));
	CHECK(!is_drained || get_len(&c) == SOCKET_GOODBYE);
	CHECK(!cur_left(&c));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	uint8_t choice = fuzz_u8(&in);
	struct rig x = { .send_max = 1 + (size_t)fuzz_u8(&in) };
	size_t pos = 0, piece = 1 + (choice >> 2);

	begin_loan(&x, choice != 255);
	while (pos < in.len && stream_is_lent(x.stream)) {
		size_t cnt = stream_wants_input(x.stream) ? MIN(piece, in.len - pos) : 0;

		stream_receive(x.stream, in.data + pos, cnt);
		pos += cnt;
		step(&x);
	}
	if (choice & 1)
		streams_drain(&x.all);
	else
		stream_end_loan(x.stream);
	while (step(&x))
		continue;
	check_return(&x, in.data, pos, choice & 1);
	stream_free(x.stream);
	buf_fini(&x.handled);
	buf_fini(&x.to_client);
	buf_fini(&x.to_gateway);
	return 0;
}

/*
 * Fuzzes the broker's side of a connection to its socket: the framing and the hello. The result
 * must not depend on how the bytes are split, or on when the service responds. An unprivileged peer
 * must never get another identity.
 */
#include "lib/protocol/stream.h"

#include "tests/lib/fixtures/fuzz.h"

#define PEER_UID 1000
#define BROKER_UID 500

/* An echo service, which can hold back each response for a moment. */
struct echo {
	struct buf held, output;
	bool is_holding, is_open;
	uint32_t peer_uid;
};

static int on_open(void *ctx, struct socket_stream *s, const struct socket_hello *hello)
{
	struct echo *e = ctx;

	CHECK(s->who.uid == e->peer_uid || e->peer_uid == BROKER_UID);
	CHECK(strnlen(hello->place, sizeof(hello->place)) < sizeof(hello->place));
	CHECK(strnlen(hello->address, sizeof(hello->address)) < sizeof(hello->address));
	e->is_open = true;
	s->session = e;
	return 0;
}

static void on_request(struct socket_stream *s, const uint8_t *data, size_t len)
{
	struct echo *e = s->session;

	CHECK(!e->held.len);
	socket_frame_begin(&e->held);
	buf_put(&e->held, data, len);
	if (e->is_holding)
		stream_pause(s, true);
	else
		stream_respond(s, &e->held);
}

static void on_close(struct socket_stream *s)
{
	((struct echo *)s->session)->is_open = false;
}

static void on_change(struct socket_stream *s)
{
	struct word out = stream_output(s);

	buf_put(&((struct echo *)s->transport)->output, out.text, out.len);
	stream_sent(s, out.len);
}

static void settle(struct streams *all, struct socket_stream *s, struct echo *e)
{
	do {
		if (e->held.len)
			stream_respond(s, &e->held);
		stream_pause(s, false);
		streams_flush(all);
		streams_step(all);
	} while (e->held.len);
	streams_flush(all);
}

/* Feeds the input in pieces. The caller frees e->output. */
static void run(struct echo *e, const uint8_t *data, size_t len, size_t piece)
{
	struct socket_stream *s;
	struct streams all;

	streams_init(&all, 1, BROKER_UID);
	all.services[SOCKET_KAFKA] = (struct stream_service){
		.ctx = e, .open = on_open, .request = on_request, .close = on_close
	};
	s = stream_new(&all, &(struct identity){ .uid = e->peer_uid }, 1);
	CHECK(s);
	s->transport = e;
	s->on_change = on_change;
	for (size_t pos = 0; pos < len && stream_wants_input(s); pos += piece) {
		size_t cnt = MIN(piece, len - pos), room_len = 0;
		void *room = stream_room(s, &room_len);

		stream_receive(s,
			       room && cnt <= room_len ? memcpy(room, data + pos, cnt) : data + pos,
			       cnt);
		settle(&all, s, e);
	}
	stream_free(s);
	CHECK(!e->is_open);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	uint8_t choice = fuzz_u8(&in);
	struct echo whole = { .peer_uid = choice & 1 ? BROKER_UID : PEER_UID }, split = whole;

	split.is_holding = choice & 2;
	run(&whole, in.data, in.len, in.len);
	run(&split, in.data, in.len, 1 + (choice >> 2));
	CHECK(fuzz_equal(whole.output.data, whole.output.len, split.output.data, split.output.len));
	buf_fini(&whole.output);
	buf_fini(&split.output);
	return 0;
}

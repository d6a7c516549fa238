/*
 * Fuzzes Kafka protocol requests. The gateway has no mount and is shutting down, so no request
 * blocks. Every response must be complete and carry the request's correlation ID. A Produce request
 * is converted for the broker. The body of a Fetch request is converted as if it were the response.
 * A request of a share session gets a ticket, and the input is also parsed as if it had one.
 */
#include "programs/kafka/call.h"

#include "lib/protocol/share_ticket.h"
#include "programs/kafka/relay/batches.h"
#include "programs/kafka/route.h"
#include "programs/kafka/sessions.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>
#include <sys/eventfd.h>

/* Shared by all inputs. */
static int quit_fd;

static void serve(const uint8_t *data, size_t len)
{
	struct budget budget;
	struct kafka k = { .budget = &budget };
	struct client c = { .kafka = &k, .peer = "127.0.0.1", .listener = "", .host = "localhost" };
	struct buf out = { 0 };
	struct call q = { .ctx = &c, .out = &out };

	if (!quit_fd)
		quit_fd = eventfd(1, 0);
	k.quit_fd = quit_fd;
	budget_init(&budget, GIB);
	k.route = route_new();
	CHECK(k.route && quit_fd >= 0 && mount_init(&k.mount, "/nonexistent"));
	if (call_do(&q, data, len)) {
		CHECK(out.len >= 4 && len >= 10);
		CHECK(!memcmp(out.data, data + 4, 4));
	}
	buf_fini(&out);
	route_free(k.route);
	budget_fini(&budget);
}

/* The frame's memory has its exact length, so that the sanitizer sees any overrun. */
static struct frame *frame_of(const uint8_t *data, size_t len)
{
	struct frame *f = frame_new();

	CHECK(f);
	f->bytes.data = malloc(FRAME_PREFIX_LEN + len);
	CHECK(f->bytes.data);
	f->bytes.len = f->bytes.cap = FRAME_PREFIX_LEN + len;
	memcpy(f->bytes.data + FRAME_PREFIX_LEN, data, len);
	socket_frame_end(&f->bytes, 0);
	return f;
}

static bool is_whole(const struct frame *f)
{
	return (size_t)frame_declared(f) == frame_body(f).len;
}

/* The same bytes serve as the response and as the piece that it may refer to. */
static void convert_fetch(struct codecs *codecs, const struct call *q, const uint8_t *data,
			  size_t len)
{
	struct frame fetch = { .version = q->version, .is_flexible = q->is_flexible };
	struct pieces pieces = { 0 };
	struct frames out;

	frames_init(&out);
	if (pieces_add(&pieces, codecs, frame_of(data, len)))
		CHECK(!pieces.cnt);
	if (!batches_pack(codecs, &fetch, &pieces, frame_of(data, len), &out))
		CHECK((size_t)frame_declared(frames_first(&out)) + FRAME_PREFIX_LEN == out.len);
	CHECK(pieces.cnt || out.len <= FRAME_PREFIX_LEN + len);
	frames_clear(&out);
	pieces_clear(&pieces);
}

/* The input also serves as the state that the broker returns. */
static void use_session(const struct call *q, const uint8_t *data, size_t len)
{
	struct budget budget;
	struct kafka k = { .sessions = sessions_new(), .budget = &budget, .quit_fd = -1 };
	struct client c = { .kafka = &k };
	struct word rest = { (const char *)data, len };
	struct share_ticket ticket;
	struct session_user u;
	struct frames closes;

	if (share_ticket_take(&rest, &ticket))
		CHECK(rest.len + ticket.state.len < len);
	CHECK(k.sessions);
	budget_init(&budget, GIB);
	list_init(&u.owned);
	frames_init(&closes);
	for (size_t round = 0; round < 2; round++) {
		struct frame *f = frame_of(data, len);

		if (!sessions_begin(&c, &u, f, *q)) {
			rest = frame_body(f);
			CHECK(is_whole(f) && share_ticket_take(&rest, &ticket) && rest.len == len);
			CHECK(ticket.state.len == (ticket.holder ? round * len : 0));
			sessions_finish(&c, &u,
					&(struct buf){ .data = (uint8_t *)data, .len = len });
		}
		frame_free(f);
	}
	sessions_end(&c, &u, &closes);
	CHECK(closes.cnt <= 1);
	frames_clear(&closes);
	sessions_free(k.sessions);
	budget_fini(&budget);
}

static void convert(const struct call *q, const uint8_t *data, size_t len)
{
	struct frame *f = frame_of(data, len);
	struct codecs *codecs = codecs_new();

	CHECK(codecs);
	if (q->key == API_FETCH)
		convert_fetch(codecs, q, data + q->in.pos, len - q->in.pos);
	if (api_has_share_session(q->key))
		use_session(q, data, len);
	f->may_summarize = len & 1;
	if (q->key == API_PRODUCE && !batches_unpack(codecs, f)) {
		CHECK(is_whole(f) && frame_body(f).len <= SOCKET_FRAME_MAX);
		/* This parses the converted request again. */
		CHECK(!batches_time_out(f) && is_whole(f));
		CHECK(!memcmp(frame_body(f).text, data + 4, 4));
	}
	codecs_free(codecs);
	frame_free(f);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct call q = { 0 };

	if (api_begin(&q, copy, len) && call_place(&q) == CALL_BROKER)
		convert(&q, copy, len);
	else
		serve(copy, len);
	free(copy);
	return 0;
}

/* Fuzzes the WebSocket decoder and the multiplexer, on both ends. The first byte selects the end,
 * a shortage of memory, and the size of a read. That size must not change what is decoded. */
#include "lib/protocol/websocket.h"

#include "shared/client/mux.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define CHANNELS_MAX 4U

struct peer {
	struct cursor input;
	struct buf output;
	size_t read_len;
	bool is_tight;
	int fds[CHANNELS_MAX];
	unsigned opened_cnt, closed_cnt;
};

/* Appends each payload, followed by its opcode. */
static int decode(const uint8_t *data, size_t len, bool is_masked, size_t step, struct buf *out)
{
	struct websocket_decoder d = { .is_masked = is_masked, .message_max = 1U << 24 };
	struct websocket_piece p;
	struct buf copy = { 0 };
	int r = -EAGAIN;

	buf_put(&copy, data, len);
	for (size_t pos = 0; pos < len && r == -EAGAIN;) {
		size_t end = MIN(len, pos + step);

		while (!(r = websocket_decode(&d, copy.data, end, &pos, &p))) {
			buf_put(out, p.data, p.len);
			if (p.is_last)
				buf_put_u8(out, (uint8_t)p.opcode);
		}
		CHECK(r != -EAGAIN || pos == end);
	}
	buf_fini(&copy);
	return r;
}

static void check_codec(const uint8_t *data, size_t len, bool is_masked, size_t step)
{
	struct buf whole = { 0 }, split = { 0 }, frame = { 0 };
	size_t start = websocket_begin(&frame, is_masked);

	CHECK(decode(data, len, is_masked, len, &whole) ==
	      decode(data, len, is_masked, step, &split));
	CHECK(fuzz_equal(whole.data, whole.len, split.data, split.len));
	buf_put(&frame, data, len);
	websocket_end(&frame, start, WEBSOCKET_BINARY, is_masked ? (const uint8_t *)"mask" : NULL);
	buf_reset(&split);
	CHECK(decode(frame.data, frame.len, is_masked, step, &split) == -EAGAIN);
	CHECK(split.len && fuzz_equal(split.data, split.len - 1, data, len));
	buf_fini(&whole);
	buf_fini(&split);
	buf_fini(&frame);
}

static ssize_t receive(void *ctx, void *data, size_t len)
{
	struct peer *p = ctx;

	len = MIN(len, p->read_len);
	len = MIN(len, cur_left(&p->input));
	if (len)
		memcpy(data, cur_get(&p->input, len), len);
	return (ssize_t)len;
}

static ssize_t transmit(void *ctx, const void *data, size_t len)
{
	struct peer *p = ctx;

	len = MIN(len, p->read_len);
	buf_put(&p->output, data, len);
	return (ssize_t)len;
}

/* Every channel has bytes to read, and every second one then ends. */
static int on_open(void *ctx)
{
	struct peer *p = ctx;
	int fds[2];

	if (p->opened_cnt == CHANNELS_MAX)
		return p->is_tight ? -ENOTCONN : -EMFILE;
	CHECK(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
	CHECK(send(fds[1], "welcome", 7, 0) == 7);
	if (p->opened_cnt % 2)
		shutdown(fds[1], SHUT_RDWR);
	p->fds[p->opened_cnt++] = fds[1];
	return fds[0];
}

static void on_close(void *ctx)
{
	((struct peer *)ctx)->closed_cnt++;
}

static bool on_login(void *ctx, struct word authorization)
{
	CHECK(authorization.len <= MUX_LOGIN_MAX);
	return *authorization.text;
}

static bool may_buffer(void *ctx, size_t len)
{
	return !((struct peer *)ctx)->is_tight;
}

static void check_mux(struct peer *p, bool is_client)
{
	struct mux *m =
		mux_new(&(struct mux_options){ p, is_client, -1, -1, 60000, receive, transmit,
					       on_open, on_close, on_login, may_buffer });
	struct buf decoded = { 0 };
	int r = 0;

	while (is_client && p->opened_cnt < 2)
		CHECK(!mux_open(m, on_open(p)));
	for (size_t i = 0; !r && i <= p->input.len; i++)
		r = mux_step(m, 0);
	mux_send_close(m, r);
	mux_free(m);
	CHECK(p->closed_cnt == p->opened_cnt);
	CHECK(decode(p->output.data, p->output.len, is_client, p->output.len, &decoded) == -EAGAIN);
	CHECK(decoded.len && decoded.data[decoded.len - 1] == WEBSOCKET_CLOSE);
	while (p->opened_cnt)
		CHECK(!close(p->fds[--p->opened_cnt]));
	buf_fini(&p->output);
	buf_fini(&decoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct peer p = { 0 };

	if (len < 2)
		return 0;
	p.is_tight = data[0] & 2;
	p.read_len = 1 + data[0] / 4U;
	cur_init(&p.input, data + 1, len - 1);
	check_codec(data + 1, len - 1, !(data[0] & 1), p.read_len);
	check_mux(&p, data[0] & 1);
	return 0;
}

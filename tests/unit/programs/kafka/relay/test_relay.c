/* Tests framing, and which requests are sent again after the broker's connection has ended. */
#include "programs/kafka/relay/relay.h"

#include "lib/protocol/api.h"
#include "lib/protocol/socket.h"
#include "programs/kafka/limits.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* A frame whose correlation ID is `name`. A request is a Produce without topics. */
static struct frame *frame_of(char name, bool is_request)
{
	struct frame *f = frame_new();
	struct call q = { .out = &f->bytes };

	socket_frame_begin(q.out);
	if (is_request) {
		out_i16(&q, API_PRODUCE);
		out_i16(&q, 0);
	}
	out_i32(&q, name);
	out_str(&q, NULL);
	buf_put_zero(q.out, 2 + 4 + 4);
	socket_frame_end(q.out, 0);
	return f;
}

static void submit(struct relay *r, char name, enum frame_recovery recovery)
{
	struct frame *f = frame_of(name, true);

	f->recovery = recovery;
	frames_put(&r->unsent, f);
}

/* Sends the requests, except for the last `short_by` bytes, and checks their names. */
static void assert_sends(struct relay *r, const char *names, size_t short_by)
{
	struct iovec v[FRAMES_GATHER_MAX];
	int cnt = frames_gather(&r->unsent, v, FRAMES_GATHER_MAX);
	size_t len = 0;

	assert_int_equal(cnt, strlen(names));
	for (int i = 0; i < cnt; i++) {
		assert_int_equal(socket_frame_len(v[i].iov_base), v[i].iov_len - FRAME_PREFIX_LEN);
		assert_int_equal(((char *)v[i].iov_base)[11], names[i]);
		len += v[i].iov_len;
	}
	frames_sent(&r->unsent, len - short_by, &r->sent);
}

static void assert_responses(struct frames *out, const char *names)
{
	assert_int_equal(out->cnt, strlen(names));
	for (; *names; names++) {
		struct frame *f = frames_take(out);

		assert_false(f->is_answered);
		assert_int_equal(frame_body(f).text[3], *names);
		frame_free(f);
	}
}

static void submit_mix(struct relay *r, struct frames *out)
{
	relay_init(r);
	frames_init(out);
	submit(r, 'a', RECOVERY_TIME_OUT);
	submit(r, 'b', RECOVERY_RESEND);
	submit(r, 'c', RECOVERY_DROP);
	submit(r, 'd', RECOVERY_TIME_OUT);
	submit(r, 'e', RECOVERY_TIME_OUT);
	assert_sends(r, "abcde", 1);
}

static void test_goodbye_resends_everything(void **state)
{
	struct frame *silence = frame_new();
	struct frames out;
	struct relay r;

	submit_mix(&r, &out);
	assert_int_equal(relay_respond(&r, NULL, frame_of('a', false), &out), 0);
	assert_int_equal(relay_restart(&r, false, &out), 0);
	assert_sends(&r, "bcde", 0);
	assert_int_equal(relay_respond(&r, NULL, frame_of('b', false), &out), 0);
	socket_frame_begin(&silence->bytes);
	assert_int_equal(relay_respond(&r, NULL, silence, &out), 0);
	assert_int_equal(relay_respond(&r, NULL, frame_of('d', false), &out), 0);
	assert_responses(&out, "abd");
	relay_clear(&r);
}

/* The broker cannot have started "e", whose last byte was not sent. */
static void test_crash_resends_only_safe_requests(void **state)
{
	struct frames out;
	struct relay r;

	submit_mix(&r, &out);
	assert_int_equal(relay_restart(&r, true, &out), 0);
	assert_responses(&out, "a");
	assert_sends(&r, "be", 1);
	assert_int_equal(relay_restart(&r, true, &out), 0);
	assert_responses(&out, "");
	assert_sends(&r, "be", 0);
	assert_int_equal(relay_respond(&r, NULL, frame_of('b', false), &out), 0);
	assert_responses(&out, "bd");
	assert_int_equal(relay_respond(&r, NULL, frame_of('e', false), &out), 0);
	assert_responses(&out, "e");
	assert_true(relay_is_empty(&r));
	assert_int_equal(relay_respond(&r, NULL, frame_of('f', false), &out), -EBADMSG);
}

static void test_resends_are_bounded(void **state)
{
	struct frames out;
	struct relay r;

	relay_init(&r);
	frames_init(&out);
	submit(&r, 'a', RECOVERY_RESEND);
	for (unsigned i = 0; i <= KAFKA_RESENDS_MAX; i++) {
		assert_sends(&r, "a", 0);
		assert_int_equal(relay_restart(&r, false, &out), 0);
		assert_sends(&r, "a", 0);
		assert_int_equal(relay_restart(&r, true, &out), i < KAFKA_RESENDS_MAX ? 0 : -ELOOP);
	}
	assert_true(relay_is_empty(&r));
}

static void test_crash_never_repeats_an_admin_request(void **state)
{
	struct frames out;
	struct relay r;

	relay_init(&r);
	frames_init(&out);
	submit(&r, 'a', RECOVERY_CLOSE);
	assert_sends(&r, "a", 0);
	assert_int_equal(relay_restart(&r, false, &out), 0);
	assert_sends(&r, "a", 0);
	assert_int_equal(relay_restart(&r, true, &out), -ECONNABORTED);
	assert_true(relay_is_empty(&r));
}

static void split(const struct buf *stream, size_t piece, struct frames *out)
{
	struct splitter s = { 0 };
	uint8_t scratch[16];

	for (size_t pos = 0; pos < stream->len;) {
		struct iovec room[2];
		int cnt = splitter_room(&s, (struct iovec){ scratch, sizeof(scratch) }, room);
		size_t len = 0;

		for (int i = 0; i < cnt; i++) {
			size_t part = MIN(room[i].iov_len, MIN(piece, stream->len - pos) - len);

			memcpy(room[i].iov_base, stream->data + pos + len, part);
			len += part;
		}
		assert_int_equal(splitter_received(&s, room, len, out), 0);
		pos += len;
	}
	assert_null(s.partial);
}

static void test_frames_survive_any_split(void **state)
{
	static const int32_t lens[] = { 1, 0, 40, SOCKET_GOODBYE, 3, 12, 0, 17 };
	struct buf stream = { 0 };
	struct frames got;

	for (size_t i = 0; i < ARRAY_CNT(lens); i++) {
		out_i32(&(struct call){ .out = &stream }, lens[i]);
		for (int32_t k = 0; k < lens[i]; k++)
			buf_put_u8(&stream, (uint8_t)stream.len);
	}
	frames_init(&got);
	for (size_t piece = 1; piece <= stream.len; piece++) {
		split(&stream, piece, &got);
		assert_int_equal(got.cnt, ARRAY_CNT(lens));
		for (size_t i = 0, pos = 0; got.cnt; i++) {
			struct frame *f = frames_take(&got);

			assert_int_equal(frame_body(f).len, MAX(lens[i], 0));
			assert_memory_equal(f->bytes.data, stream.data + pos, f->bytes.len);
			pos += f->bytes.len;
			frame_free(f);
		}
	}
	buf_fini(&stream);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_goodbye_resends_everything),
		cmocka_unit_test(test_crash_resends_only_safe_requests),
		cmocka_unit_test(test_resends_are_bounded),
		cmocka_unit_test(test_crash_never_repeats_an_admin_request),
		cmocka_unit_test(test_frames_survive_any_split),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

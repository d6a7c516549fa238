/* Tests the byte format of the frames between brokers. */
#include "lib/net/frame.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct greeting example = { .self = { .version = 1,
						   .node = 2,
						   .directory_id = "directory id 123",
						   .cluster_id = "cluster id 12345",
						   .incarnation = 0x0102030405060708 },
					 .to = 3 };

static struct buf b;

static int setup(void **state)
{
	buf_init(&b);
	return 0;
}

static int teardown(void **state)
{
	buf_fini(&b);
	return 0;
}

static void put(enum frame_kind kind, const char *text)
{
	struct iovec iov[] = { { (void *)text, 1 }, { (void *)(text + 1), strlen(text) - 1 } };

	assert_int_equal(frame_put(&b, kind, iov, 2), 0);
}

/* The bytes follow docs/internals/wire-format.md. An independent program computed the hash. */
static void test_a_hello_is_these_bytes(void **state)
{
	static const uint8_t expected[] = "TFNH"
					  "\x34\0\0\0"
					  "\x4c\xfa\x81\x64\xcf\xc8\x9f\x68"
					  "\x01\0\0\0"
					  "\x03\0\0\0"
					  "\x02\0\0\0"
					  "directory id 123"
					  "cluster id 12345"
					  "\x08\x07\x06\x05\x04\x03\x02\x01";

	assert_int_equal(frame_put_greeting(&b, FRAME_HELLO, &example), 0);
	assert_int_equal(b.len, sizeof(expected) - 1);
	assert_memory_equal(b.data, expected, sizeof(expected) - 1);
}

static void test_a_greeting_comes_back(void **state)
{
	struct greeting g;
	struct frame f;

	assert_int_equal(frame_put_greeting(&b, FRAME_WELCOME, &example), 0);
	assert_int_equal(frame_decode(b.data, b.len, &f), b.len);
	assert_int_equal(f.kind, FRAME_WELCOME);
	assert_int_equal(frame_decode_greeting(&f, &g), 0);
	assert_int_equal(g.self.version, 1);
	assert_int_equal(g.self.older, 0);
	assert_int_equal(g.to, example.to);
	assert_int_equal(g.self.node, example.self.node);
	assert_int_equal(g.self.incarnation, example.self.incarnation);
	assert_memory_equal(g.self.directory_id, example.self.directory_id, 16);
	assert_memory_equal(g.self.cluster_id, example.self.cluster_id, 16);
}

static void test_frames_follow_each_other(void **state)
{
	struct frame f;
	int len;

	put(FRAME_MESSAGE, "one");
	put(FRAME_REFUSAL, "because");
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, NULL, 0), 0);
	len = frame_decode(b.data, b.len, &f);
	assert_int_equal(len, FRAME_HEAD_LEN + 3);
	assert_int_equal(f.len, 3);
	assert_memory_equal(f.data, "one", 3);
	buf_consume(&b, (size_t)len);
	len = frame_decode(b.data, b.len, &f);
	assert_int_equal(f.kind, FRAME_REFUSAL);
	assert_memory_equal(f.data, "because", 7);
	buf_consume(&b, (size_t)len);
	assert_int_equal(frame_decode(b.data, b.len, &f), FRAME_HEAD_LEN);
	assert_int_equal(f.len, 0);
}

static void test_a_head_is_the_same_for_pieces_that_are_elsewhere(void **state)
{
	struct iovec iov[] = { { (void *)"one ", 4 }, { (void *)"two", 3 } };
	struct hash_run *h = hash_run_new();
	uint8_t head[FRAME_HEAD_LEN];

	assert_non_null(h);
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, iov, 2), 0);
	frame_encode_head(FRAME_MESSAGE, iov, 2, h, head);
	assert_memory_equal(head, b.data, sizeof(head));
	hash_run_free(h);
}

/* Each copy has the exact size, so that a sanitizer detects overreads. */
static void test_a_part_is_waited_for(void **state)
{
	struct frame f = { 0 };

	put(FRAME_MESSAGE, "message");
	for (size_t len = 0; len < b.len; len++) {
		uint8_t *part = malloc(len + !len);

		assert_non_null(part);
		memcpy(part, b.data, len);
		assert_int_equal(frame_decode(part, len, &f), 0);
		free(part);
	}
	assert_null(f.data);
}

static void test_no_flipped_bit_is_taken(void **state)
{
	struct frame f = { 0 };

	put(FRAME_MESSAGE, "message");
	for (size_t bit = 0; bit < 8 * b.len; bit++) {
		b.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
		/* A corrupt length can be shorter, longer or above the limit. */
		assert_true(frame_decode(b.data, b.len, &f) <= 0);
		b.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
	assert_null(f.data);
	assert_int_equal(frame_decode(b.data, b.len, &f), b.len);
}

static void test_what_is_wrong_is_told_from_the_head(void **state)
{
	uint8_t head[FRAME_HEAD_LEN] = "TFNM";
	struct frame f;

	assert_int_equal(frame_decode("GET / HTTP/1.1\r\n", 4, &f), -EPROTO);
	le32_store(head + 4, NET_MESSAGE_MAX);
	assert_int_equal(frame_decode(head, sizeof(head), &f), 0);
	le32_store(head + 4, NET_MESSAGE_MAX + 1);
	assert_int_equal(frame_decode(head, 8, &f), -EMSGSIZE);
	le32_store(head, FRAME_HELLO);
	le32_store(head + 4, FRAME_SMALL_MAX);
	assert_int_equal(frame_decode(head, sizeof(head), &f), 0);
	le32_store(head + 4, FRAME_SMALL_MAX + 1);
	assert_int_equal(frame_decode(head, 8, &f), -EMSGSIZE);
	put(FRAME_MESSAGE, "x");
	b.data[FRAME_HEAD_LEN] = 'y';
	assert_int_equal(frame_decode(b.data, b.len, &f), -EBADMSG);
}

/* If the peer supports only newer versions, the fields after its versions are ignored. */
static void test_newer_versions_are_told(void **state)
{
	struct frame f = { .kind = FRAME_HELLO, .data = (const uint8_t *)"\x05\x01\2\0", .len = 4 };
	struct greeting g;

	assert_int_equal(frame_decode_greeting(&f, &g), -EPROTONOSUPPORT);
	assert_int_equal(g.self.version, 0x105);
	assert_int_equal(g.self.older, 2);
	f.data = (const uint8_t *)"\2\0\2\0";
	assert_int_equal(frame_decode_greeting(&f, &g), -EPROTO);
}

/* Returns the version that two peers with these version ranges agree on. */
static unsigned common(unsigned from, unsigned to, unsigned other_from, unsigned other_to)
{
	struct net_self one = { .version = (uint16_t)to, .older = (uint16_t)(to - from) };
	struct net_self other = { .version = (uint16_t)other_to,
				  .older = (uint16_t)(other_to - other_from) };

	assert_int_equal(net_common_version(&one, &other), net_common_version(&other, &one));
	return net_common_version(&one, &other);
}

static void test_the_newest_version_of_both_is_spoken(void **state)
{
	assert_int_equal(common(1, 1, 1, 1), 1);
	assert_int_equal(common(1, 1, 1, 2), 1);
	assert_int_equal(common(1, 4, 3, 6), 4);
	assert_int_equal(common(2, 2, 1, 9), 2);
	assert_int_equal(common(1, 1, 2, 2), 0);
	assert_int_equal(common(1, 3, 4, 6), 0);
}

static void test_a_greeting_has_one_length(void **state)
{
	struct greeting g;
	struct frame f;

	assert_int_equal(frame_put_greeting(&b, FRAME_HELLO, &example), 0);
	buf_put_zero(&b, 1);
	assert_true(frame_decode(b.data, b.len, &f) > 0);
	for (size_t len = 0; len <= f.len + 1; len++) {
		struct frame other = { f.kind, f.data, len };

		assert_int_equal(frame_decode_greeting(&other, &g), len == f.len ? 0 : -EPROTO);
	}
	f.kind = FRAME_MESSAGE;
	assert_int_equal(frame_decode_greeting(&f, &g), -EPROTO);
}

#define EACH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		EACH(test_a_hello_is_these_bytes),
		EACH(test_a_greeting_comes_back),
		EACH(test_frames_follow_each_other),
		EACH(test_a_head_is_the_same_for_pieces_that_are_elsewhere),
		EACH(test_a_part_is_waited_for),
		EACH(test_no_flipped_bit_is_taken),
		EACH(test_what_is_wrong_is_told_from_the_head),
		EACH(test_newer_versions_are_told),
		EACH(test_the_newest_version_of_both_is_spoken),
		EACH(test_a_greeting_has_one_length),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

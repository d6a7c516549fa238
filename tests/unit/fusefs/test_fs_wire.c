/* Compares the messages with the kernel's own structs, which brokers of release 0.4.0 exchange. */
#include "fusefs/fs_wire.h"

#include <errno.h>
#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Checks that `in` has this opcode and body, followed by `rest`, and that it decodes again. */
static void check_request(struct fs_args in, uint32_t opcode, const void *body, size_t len,
			  struct word rest)
{
	const struct fuse_in_header head = { .len = (uint32_t)(sizeof(head) + len + rest.len),
					     .opcode = opcode,
					     .nodeid = 7,
					     .uid = 1,
					     .gid = 2,
					     .pid = 3 };
	struct buf want = { 0 }, got = { 0 };
	struct fs_args decoded;

	in.node = 7;
	in.who = (struct fs_who){ 1, 2, 3 };
	buf_put(&want, &head, sizeof(head));
	buf_put(&want, body, len);
	buf_put(&want, rest.text, rest.len);
	fs_wire_put_request(&got, &in);
	assert_int_equal(got.len, want.len);
	assert_memory_equal(got.data, want.data, want.len);
	assert_int_equal(
		fs_wire_get_request((struct word){ (char *)want.data, want.len }, &decoded), 0);
	buf_reset(&got);
	fs_wire_put_request(&got, &decoded);
	assert_memory_equal(got.data, want.data, want.len);
	assert_int_equal(
		fs_wire_get_request((struct word){ (char *)want.data, want.len - 1 }, &decoded),
		-EBADMSG);
	buf_fini(&want);
	buf_fini(&got);
}

#define CHECK_REQUEST(opcode, body, rest, ...)                                                     \
	check_request((struct fs_args){ __VA_ARGS__ }, opcode, &(body), sizeof(body), rest)

static void test_forwarded_requests_have_the_kernels_layout(void **state)
{
	const struct fuse_read_in read = { .fh = 4, .offset = 5, .size = 6, .flags = 8 };
	const struct fuse_write_in write = { .fh = 4, .offset = 5, .size = 2, .flags = 8 };
	const struct fuse_release_in release = { .fh = 4, .release_flags = 1U << 31 };
	const struct fuse_lseek_in seek = { .fh = 4, .offset = 5, .whence = 3 };
	const struct fuse_poll_in poll = { .fh = 4, .kh = 9, .flags = FUSE_POLL_SCHEDULE_NOTIFY };
	const struct fuse_mkdir_in dir = { .mode = 0750 };
	const struct fuse_open_in open = { .flags = 8 };
	const struct fuse_fsync_in sync = { .fh = 4 };
	const struct word none = { 0 }, data = { "ab", 2 }, name = { "ab", 3 };

	CHECK_REQUEST(FUSE_READ, read, none, FS_READ, .fh = 4, .pos = 5, .size = 6, .flags = 8);
	CHECK_REQUEST(FUSE_WRITE, write, data, FS_WRITE, .fh = 4, .pos = 5, .size = 2, .flags = 8,
		      .data = data);
	CHECK_REQUEST(FUSE_RELEASE, release, none, FS_RELEASE, .fh = 4,
		      .flags = FS_RELEASE_RESTART);
	CHECK_REQUEST(FUSE_LSEEK, seek, none, FS_LSEEK, .fh = 4, .pos = 5, .mode = 3);
	CHECK_REQUEST(FUSE_POLL, poll, none, FS_POLL, .fh = 4, .poll_key = 9,
		      .flags = FS_POLL_NOTIFY);
	CHECK_REQUEST(FUSE_MKDIR, dir, name, FS_MKDIR, .mode = 0750, .name = "ab");
	CHECK_REQUEST(FUSE_OPEN, open, data, FS_OPEN, .flags = 8, .data = data);
	CHECK_REQUEST(FUSE_FSYNC, sync, data, FS_FSYNC, .fh = 4, .data = data);
	check_request((struct fs_args){ FS_LOOKUP, .name = "ab" }, FUSE_LOOKUP, NULL, 0, name);
	check_request((struct fs_args){ .op = FS_INTERRUPT }, FUSE_INTERRUPT, NULL, 0, none);
	check_request((struct fs_args){ .op = FS_RECLAIMED }, 0x7401, NULL, 0, none);
}

static void test_an_entry_has_the_kernels_layout(void **state)
{
	const struct stat st = { .st_ino = 1, .st_size = 2, .st_mode = 3, .st_mtim = { 4, 5 } };
	const struct fuse_entry_out want = {
		.nodeid = 6, .attr = { .ino = 1, .size = 2, .mode = 3, .mtime = 4, .mtimensec = 5 }
	};
	struct fs_reply reply = { .value = 6, .attr = &st };
	uint8_t got[FS_WIRE_REPLY_MAX];
	struct stat attr;

	assert_int_equal(fs_wire_put_reply(FS_LOOKUP, &reply, got), sizeof(want));
	assert_memory_equal(got, &want, sizeof(want));
	assert_int_equal(fs_wire_get_reply(FS_LOOKUP, (struct word){ (char *)got, sizeof(want) },
					   &reply, &attr),
			 0);
	assert_true(reply.value == 6 && reply.attr->st_size == 2 &&
		    reply.attr->st_mtim.tv_nsec == 5);
}

static void test_a_short_reply_is_rejected(void **state)
{
	const char body[sizeof(struct fuse_open_out)] = "";
	struct fs_reply reply;
	struct stat attr;

	assert_int_equal(
		fs_wire_get_reply(FS_OPEN, (struct word){ body, sizeof(body) - 1 }, &reply, &attr),
		-EBADMSG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_forwarded_requests_have_the_kernels_layout),
		cmocka_unit_test(test_an_entry_has_the_kernels_layout),
		cmocka_unit_test(test_a_short_reply_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/*
 * Fuzzes the decoders of the messages that brokers forward. A decoded request must point only into
 * its message, and one that a coordinator accepts must survive being encoded again.
 */
#include "fusefs/fs_wire.h"

#include "fusefs/forward/guest_scope.h"
#include "tests/lib/fixtures/fuzz.h"

static void check_round_trip(const struct fs_args *in)
{
	struct buf message = { 0 };
	struct fs_args again;

	fs_wire_put_request(&message, in);
	CHECK(!buf_err(&message));
	CHECK(!fs_wire_get_request((struct word){ (const char *)message.data, message.len },
				   &again));
	CHECK(again.op == in->op && again.node == in->node && again.fh == in->fh);
	CHECK(again.pos == in->pos && again.size == in->size && again.flags == in->flags);
	CHECK(!in->name || !strcmp(again.name, in->name));
	CHECK(fuzz_equal(again.data.text, again.data.len, in->data.text, in->data.len));
	buf_fini(&message);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const struct word message = { (const char *)data, len };
	const char *end = message.text + len;
	struct fs_reply reply;
	struct fs_args in;
	struct stat attr;

	if (!fs_wire_get_request(message, &in)) {
		CHECK(in.op < FS_OP_CNT && in.data.text + in.data.len == end);
		CHECK(!in.name || in.name + strlen(in.name) < end);
		CHECK(!in.new_name || in.new_name + strlen(in.new_name) < end);
		if (guest_is_well_formed(&in, true) || guest_is_well_formed(&in, false))
			check_round_trip(&in);
	}
	if (len && !fs_wire_get_reply(*data % FS_OP_CNT, message, &reply, &attr))
		CHECK(!reply.err && reply.data.text + reply.data.len == end);
	return 0;
}

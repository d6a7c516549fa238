/*
 * Fuzzes Kafka protocol requests. The server has no mount and is shutting down, so no request
 * blocks. Every response must be complete and carry the request's correlation ID.
 */
#include "gateway/kafka/call.h"

#include "gateway/kafka/groups.h"
#include "gateway/kafka/subscriber.h"
#include "gateway/kafka/tap.h"
#include "gateway/kafka/transaction.h"
#include "tests/lib/fuzz.h"

#include <stdlib.h>
#include <sys/eventfd.h>

/* Shared by all inputs. */
static int quit_fd;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct kafka k = { .host = "", .groups = groups_new() };
	struct taps taps = { 0 };
	struct buf out;
	struct client c = { .kafka = &k, .taps = &taps, .peer = "127.0.0.1", .host = "localhost" };
	struct call q = { .ctx = &c, .out = &out };

	if (!quit_fd)
		quit_fd = eventfd(1, 0);
	k.subscribers = subscribers_new();
	k.transactions = transactions_new();
	k.quit_fd = quit_fd;
	CHECK(k.groups && k.subscribers && k.transactions && quit_fd >= 0 &&
	      mount_init(&k.mount, "/nonexistent"));
	groups_end(k.groups);
	buf_init(&out);
	if (call_do(&q, copy, len)) {
		CHECK(out.len >= 4 && len >= 10);
		CHECK(!memcmp(out.data, copy + 4, 4));
	}
	buf_fini(&out);
	taps_fini(&taps);
	groups_free(k.groups);
	subscribers_free(k.subscribers);
	transactions_free(k.transactions);
	free(copy);
	return 0;
}

/* Tests which partitions a member may own under Kafka's newer consumer group protocol. */
#include "gateway/kafka/groups/subscriber.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void own(struct subscriber *s, int32_t epoch, const char *topics)
{
	struct buf shares;

	buf_init(&shares);
	for (; *topics; topics++) {
		uint8_t share[SHARE_LEN] = { (uint8_t)*topics };

		buf_put(&shares, share, sizeof(share));
	}
	subscriber_own(s, epoch, &shares);
	buf_fini(&shares);
}

/* The member has not seen the newest assignment, and keeps reporting what it owns. */
static void test_each_partition_counts_once(void **state)
{
	struct subscriber s = { .epoch = 2 };

	buf_init(&s.owned);
	for (int i = 0; i < 100; i++)
		own(&s, 1, i % 2 ? "ab" : "ca");
	assert_int_equal(s.owned.len, 3 * SHARE_LEN);
	assert_memory_equal(s.owned.data, "a", 1);
	assert_memory_equal(s.owned.data + 2 * SHARE_LEN, "c", 1);
	own(&s, 2, "b");
	assert_int_equal(s.owned.len, SHARE_LEN);
	buf_fini(&s.owned);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_partition_counts_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

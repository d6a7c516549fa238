/*
 * Fault-injection test of transactions on a simulated disk and mount. Each transaction appends its
 * number to two topics and commits a group's offset. The broker is stopped at its n-th disk call by
 * a kill or by each kind of power loss, and sometimes again during startup.
 *
 * After recovery, exactly the first m transactions must be present: m records in each topic, in
 * order, and the offset m. They must include every acknowledged commit. If the n-th call fails
 * instead, or the disk is full from then on, every commit must still get a response.
 *
 * In a large transaction, two long records for the input topic put the others in different slices.
 */
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"
#include "shared/backend/backend_transactions.h"
#include "tests/lib/fixtures/part.h"
#include "tests/sim/lib/simmount.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TRANSACTIONS (is_large ? 2U : 6U)
#define LONG_LINE 600000
/* The longest wait for a response: twice request.timeout.ms. */
#define ANSWER_MAX_US 60000000

static bool is_large;

enum dir {
	TOPICS,
	GROUPS,
	IDS,
	OF_GROUP,
	OF_IN,
	OF_ID,
	OF_A,
	OF_LONG,
	OF_B,
	OF_OFFSETS,
	OF_CONTROL
};

/* One operation of the client: create a directory, or write to a file. */
struct op {
	enum dir dir;
	const char *name;
	const char *text; /* NULL for mkdir; "%d" expands to the transaction number */
};

static const struct op setup[] = { { TOPICS, "in", NULL },
				   { TOPICS, "a", NULL },
				   { TOPICS, "b", NULL },
				   { GROUPS, "g", NULL },
				   { IDS, "x", NULL },
				   { OF_GROUP, "config", "commit=manual\n" },
				   { OF_IN, "0", "0\n1\n2\n3\n4\n5\n6\n7\n" },
				   { 0 } };
static const struct op transaction[] = { { OF_CONTROL, "control", "begin" },
					 { OF_A, "0", "%d\n" },
					 { OF_LONG, "0", "%0599999d\n" },
					 { OF_LONG, "0", "%0599999d\n" },
					 { OF_B, "0", "%d\n" },
					 { OF_OFFSETS, "g", "in 0 %d\n" },
					 { OF_CONTROL, "control", "commit" },
					 { 0 } };

struct run {
	struct simmount m;
	struct simdisk *sim;
	struct broker_options options;
	const struct op *at; /* NULL if this run only checks */
	unsigned step;	     /* lookup, open, write, release */
	uint64_t unique, node, fh, control_node, control_fh;
	int64_t sent_us;
	unsigned number, asked, answered;
	bool is_first, is_checked, may_fail;
};

/* ---- Checks ---- */

static struct be_topic *topic(const struct run *r, const char *name)
{
	return host_topic_find(r->m.fs->host, name);
}

/* Counts a topic's records, which must be 1, 2, 3, ... Returns -EAGAIN during log recovery. */
static int count(const struct run *r, const char *name)
{
	struct be_topic *t = topic(r, name);
	struct be_why why;
	int64_t off = 0;
	int err = t ? part_open(READ_NOW, t->parts[0], &why) : -ENOENT;

	if (err)
		return err;
	while (off < part_view(t->parts[0])->end) {
		const struct batch *b;
		char want[16];

		assert_int_equal(part_batch(READ_NOW, t->parts[0], off, &b), 0);
		for (uint32_t i = 0; i < b->head.cnt; i++, off++) {
			snprintf(want, sizeof(want), "%d", (int)off + 1);
			assert_int_equal(b->recs[i].value_len, strlen(want));
			assert_memory_equal(b->recs[i].value, want, strlen(want));
		}
	}
	return (int)off;
}

static int committed(const struct run *r)
{
	struct host *host = r->m.fs->host;
	struct be_group *g = be_group_find(host, "g");
	struct be_why why;
	struct buf text;
	int n;

	buf_init(&text);
	n = be_group_offset_text(READ_NOW, host, g, topic(r, "in"), 0, &text, &why);
	buf_put_u8(&text, 0);
	n = n ? n : (int)strtol((const char *)text.data, NULL, 10);
	buf_fini(&text);
	return n;
}

static bool check(struct run *r)
{
	int a = count(r, "a"), b = count(r, "b"), offset = committed(r);

	if (a == -EAGAIN || b == -EAGAIN || offset == -EAGAIN)
		return false;
	assert_int_equal(a, b);
	assert_int_equal(a, offset);
	assert_in_range(a, r->answered, r->asked);
	r->number = r->asked = r->answered = (unsigned)a;
	return true;
}

/* ---- Requests ---- */

static uint64_t node_of(const struct run *r, enum dir dir)
{
	struct host *host = r->m.fs->host;
	struct be_transaction *id = NULL;

	if (dir >= OF_ID && be_txn_find(host, "x", &id))
		fail_msg("the transactional id is gone");
	switch (dir) {
	case TOPICS:
		return NODE_TOPICS;
	case GROUPS:
		return NODE_GROUPS;
	case IDS:
		return NODE_TRANSACTIONS;
	case OF_GROUP:
		return node_dir_id(NODE_GROUP, be_group_find(host, "g")->serial);
	case OF_IN:
		return node_dir_id(NODE_TOPIC, topic(r, "in")->serial);
	case OF_ID:
	case OF_CONTROL:
		return node_dir_id(NODE_TRANSACTION, id->serial);
	case OF_A:
		return node_pair_id(NODE_TRANSACTION_TOPIC, id->serial, topic(r, "a")->serial);
	case OF_LONG:
		return node_pair_id(NODE_TRANSACTION_TOPIC, id->serial, topic(r, "in")->serial);
	case OF_B:
		return node_pair_id(NODE_TRANSACTION_TOPIC, id->serial, topic(r, "b")->serial);
	case OF_OFFSETS:
		break;
	}
	return node_dir_id(NODE_TRANSACTION_OFFSETS, id->serial);
}

static uint64_t send_write(struct run *r, const char *format)
{
	struct fuse_write_in in = { .fh = r->fh, .flags = O_WRONLY };
	static char text[LONG_LINE + 1];

	snprintf(text, sizeof(text), format, (int)r->number + 1);
	in.size = (uint32_t)strlen(text);
	return simmount_send(&r->m, FUSE_WRITE, r->node, &in, sizeof(in), text, in.size);
}

static uint64_t send(struct run *r)
{
	const struct op *op = r->at;
	struct fuse_mkdir_in dir = { .mode = 0755 };
	struct fuse_open_in open_in = { .flags = op->dir == OF_CONTROL ? O_RDWR : O_WRONLY };
	struct fuse_release_in end = { .fh = r->fh };

	if (!op->text)
		return simmount_send(&r->m, FUSE_MKDIR, node_of(r, op->dir), &dir, sizeof(dir),
				     op->name, strlen(op->name) + 1);
	switch (r->step) {
	case 0:
		return simmount_send(&r->m, FUSE_LOOKUP, node_of(r, op->dir), op->name,
				     strlen(op->name) + 1, "", 0);
	case 1:
		return simmount_send(&r->m, FUSE_OPEN, r->node, &open_in, sizeof(open_in), "", 0);
	case 2:
		if (op->dir == OF_CONTROL && *op->text == 'c')
			r->asked = r->number + 1;
		return send_write(r, op->text);
	default:
		return simmount_send(&r->m, FUSE_RELEASE, r->node, &end, sizeof(end), "", 0);
	}
}

/* Advances to the next operation. The file `control` stays open between operations. */
static void go_on(struct run *r)
{
	do
		r->at++;
	while (r->at->dir == OF_LONG && !is_large);
	r->step = 0;
	if (!r->at->name && !r->is_first && r->number + 1 < TRANSACTIONS) {
		r->number++;
		r->at = transaction;
	}
	if (r->at->name && r->at->dir == OF_CONTROL && r->control_fh) {
		r->node = r->control_node;
		r->fh = r->control_fh;
		r->step = 2;
	}
}

static void answered(void *ctx, uint64_t unique, int err, const void *data, size_t len)
{
	struct run *r = ctx;
	const struct op *op = r->at;

	(void)len;
	if (simdisk_is_stopped(r->sim) || (err == -ENOTCONN && r->m.ends) || !op)
		return;
	if (err && r->may_fail) {
		r->at = NULL;
		return;
	}
	if (err)
		fail_msg("%s, step %u, was answered with %s", op->name, r->step, strerror(-err));
	r->unique = 0;
	if (!op->text) {
		go_on(r);
		return;
	}
	if (r->step == 0)
		r->node = ((const struct fuse_entry_out *)data)->nodeid;
	if (r->step == 1)
		r->fh = ((const struct fuse_open_out *)data)->fh;
	if (r->step == 1 && op->dir == OF_CONTROL) {
		r->control_node = r->node;
		r->control_fh = r->fh;
	}
	if (r->step == 2 && op->dir == OF_CONTROL) {
		if (*op->text == 'c')
			r->answered = r->number + 1;
		go_on(r);
	} else if (++r->step == 4) {
		go_on(r);
	}
}

static bool next(void *ctx)
{
	struct run *r = ctx;

	if (!r->is_first && !r->is_checked) {
		r->is_checked = check(r);
		return false;
	}
	if (!r->at || !r->at->name) {
		simmount_end(&r->m);
		return false;
	}
	if (r->unique) {
		if (r->m.now_us - r->sent_us > ANSWER_MAX_US)
			fail_msg("%s, step %u, is not answered", r->at->name, r->step);
		return false;
	}
	/* The response may arrive before send() returns. */
	r->unique = UINT64_MAX;
	r->sent_us = r->m.now_us;
	send(r);
	return true;
}

/* ---- Broker runs ---- */

static int live(struct run *r, const struct op *program)
{
	r->is_first = program == setup;
	r->is_checked = false;
	r->at = program;
	r->step = 0;
	r->unique = r->control_fh = 0;
	r->m.disk->nowait = false;
	return simmount_run(&r->m, &r->options);
}

/* The run is on the heap, so that it stays valid for the mount's callbacks after a failure. */
static struct run *run_new(uint64_t seed, const char *settings)
{
	struct run *r = calloc(1, sizeof(*r));
	char sentence[SENTENCE_MAX];

	assert_non_null(r);
	r->sim = simdisk_new(seed);
	r->m = (struct simmount){ .disk = simdisk_disk(r->sim),
				  .sim = r->sim,
				  .rnd = seed,
				  .next = next,
				  .answered = answered,
				  .ctx = r };
	r->options = (struct broker_options){ .mount = "/simulated",
					      .data = ".",
					      .node = 1,
					      .rack = "",
					      .listen = "",
					      .cluster = "",
					      .log_level = LOG_NONE };
	config_init(&r->options.config);
	assert_int_equal(config_parse(&r->options.config, settings, strlen(settings), sentence), 0);
	assert_int_equal(live(r, setup), 0);
	return r;
}

static void run_free(struct run *r)
{
	simdisk_free(r->sim);
	free(r);
}

static void stop(struct run *r, uint64_t n)
{
	static const enum simdisk_fate fates[] = { SIMDISK_MIXED, SIMDISK_LOSE, SIMDISK_KEEP,
						   SIMDISK_GARBLE };

	if (n % 5 == 4) {
		simdisk_kill(r->sim);
	} else {
		simdisk_set_fate(r->sim, fates[n % 5]);
		simdisk_crash(r->sim, n);
	}
}

static void goes_on(struct run *r)
{
	assert_int_equal(live(r, transaction), 0);
	assert_int_equal(live(r, NULL), 0);
	assert_true(r->is_checked);
	run_free(r);
}

static void one_case(uint64_t seed, uint64_t n, const char *settings)
{
	struct run *r = run_new(seed, settings);

	simdisk_stop_after(r->sim, n);
	live(r, transaction);
	stop(r, n + seed);
	if (n % 3 == 0) {
		simdisk_stop_after(r->sim, 1 + n * 7 % 83);
		live(r, NULL);
		if (simdisk_is_stopped(r->sim))
			stop(r, n / 3);
	}
	simdisk_stop_after(r->sim, UINT64_MAX);
	goes_on(r);
}

/* Fails the n-th disk call. The client gives up on an error. */
static void one_fault(uint64_t seed, uint64_t n, const char *settings)
{
	struct run *r = run_new(seed, settings);

	simdisk_fail(r->sim, n, 1, n % 2 ? -EIO : -ENOSPC);
	r->may_fail = true;
	live(r, transaction);
	simdisk_fail(r->sim, 0, 0, 0);
	r->may_fail = false;
	simdisk_kill(r->sim);
	goes_on(r);
}

/* The disk is full from the n-th call until the next run. */
static void one_full(uint64_t seed, uint64_t n, const char *settings)
{
	struct run *r = run_new(seed, settings);

	simdisk_fill_after(r->sim, n, true);
	r->may_fail = true;
	live(r, transaction);
	simdisk_fill_after(r->sim, UINT64_MAX, false);
	r->may_fail = false;
	simdisk_kill(r->sim);
	goes_on(r);
}

static void sweep(const char *settings, void (*one)(uint64_t, uint64_t, const char *))
{
	const char *text = getenv("TOPICFS_SEED");
	uint64_t seed = text ? strtoull(text, NULL, 10) : (uint64_t)getpid();
	struct run *r = run_new(seed, settings);
	uint64_t calls, begin, stride;

	begin = simdisk_call_cnt(r->sim);
	assert_int_equal(live(r, transaction), 0);
	assert_int_equal(r->answered, TRANSACTIONS);
	calls = simdisk_call_cnt(r->sim) - begin;
	run_free(r);
	stride = getenv("TOPICFS_LONG") ? 1 : MAX(calls / part_if_short(150), 1U);
	printf("# seed %llu, every %lluth of %llu calls\n", (unsigned long long)seed,
	       (unsigned long long)stride, (unsigned long long)calls);
	for (uint64_t n = seed % stride; n <= calls; n += stride)
		one(seed, n, settings);
}

static void test_a_stop_leaves_whole_transactions(void **state)
{
	sweep("offsets.topic.num.partitions=1\njournal.bytes=1048576\n", one_case);
}

static void test_the_same_without_a_journal(void **state)
{
	sweep("offsets.topic.num.partitions=1\njournal.bytes=0\n", one_case);
}

static void test_a_call_that_fails_does_so_too(void **state)
{
	sweep("offsets.topic.num.partitions=1\njournal.bytes=1048576\n", one_fault);
}

static void test_a_full_disk_answers(void **state)
{
	sweep("offsets.topic.num.partitions=1\njournal.bytes=0\nlog.segment.bytes=1024\n"
	      "disk.reserve.percent=0\ndisk.reserve.bytes=0\n",
	      one_full);
}

static void test_large_transactions_stay_whole(void **state)
{
	static const char settings[] = "offsets.topic.num.partitions=1\njournal.bytes=0\n";

	is_large = true;
	sweep(settings, one_case);
	sweep(settings, one_fault);
	sweep(settings, one_full);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_stop_leaves_whole_transactions),
		cmocka_unit_test(test_the_same_without_a_journal),
		cmocka_unit_test(test_a_call_that_fails_does_so_too),
		cmocka_unit_test(test_a_full_disk_answers),
		cmocka_unit_test(test_large_transactions_stay_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Checks that a quiet broker erases a topic within an hour after it has expired from the trash. */
#include "tests/sim/lib/simcluster.h"

#include "daemon/core/host.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define MINUTE_US 60000000LL
#define RETENTION_MS 90000

struct search {
	struct fleet_broker *b;
	const char *path, *text;
};

/* Returns -EEXIST if the file, or a file below the directory, contains the text. */
static int search_entry(void *ctx, const char *name)
{
	struct search s = *(struct search *)ctx;
	const struct host *host = s.b->m.fs->host;
	const uint8_t *bytes;
	char path[300];
	size_t len;

	snprintf(path, sizeof(path), "%s%s%s", s.path, *s.path ? "/" : "", name);
	bytes = simdisk_bytes(s.b->sim, path, &len);
	if (bytes && memmem(bytes, len, s.text, strlen(s.text)))
		return -EEXIST;
	s.path = path;
	return disk_list(host->disk, path, search_entry, &s) == -EEXIST ? -EEXIST : 0;
}

/* Whether any broker has the text in that entry of its data directory, or anywhere if it is NULL.
 */
static bool is_stored(struct simcluster *c, const char *name, const char *text)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		struct search s = { &c->fleet.v[i], "", text };
		const struct host *host = s.b->m.fs->host;

		if (name ? search_entry(&s, name) : disk_list(host->disk, ".", search_entry, &s))
			return true;
	}
	return false;
}

static void append(struct program *p, const char *topic, const char *file, const char *text)
{
	MUST(p, !program_open(p, &p->c->fleet.v[0], topic, file, O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)) && !program_fsync(p) && !program_close(p));
}

static void fill_and_delete(struct program *p)
{
	script_make_topic(p, "t", 1);
	script_make_topic(p, "other", 1);
	append(p, "other", "producers/p", "kept-incomplete");
	append(p, "t", "producers/p", "secret-incomplete");
	UNTIL(p, (append(p, "t", "0", "secret-synced\n"),
		  is_stored(p->c, "journal", "secret-synced")));
	MUST(p, !program_rmdir(p, &p->c->fleet.v[0], "t"));
}

static bool is_trash_empty(struct simcluster *c)
{
	return !metadata_trash_cnt(simcluster_metadata_of(&c->fleet.v[0]));
}

static bool never(struct simcluster *c)
{
	return false;
}

/* No broker restarts, because a restart also starts an erasure. */
static void check_expiry(unsigned broker_cnt)
{
	struct simcluster *c = test_calloc(1, sizeof(*c));

	simcluster_init(c, 1, broker_cnt, false);
	for (unsigned i = 0; i < c->cnt; i++) {
		struct fleet_broker *b = &c->fleet.v[i];

		if (c->cnt == 1)
			b->options.listen = b->options.cluster = "";
		b->options.config.trash_retention_ms = RETENTION_MS;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_program(c, fill_and_delete, 0);
	simcluster_must(c, simcluster_is_idle, "the topic is not deleted");
	assert_false(simcluster_run(c, MINUTE_US, is_trash_empty));
	assert_true(is_stored(c, "__transaction_state-0", "secret-incomplete"));
	simcluster_must(c, is_trash_empty, "the topic does not expire");

	for (unsigned minutes = 0; minutes < 60 && is_stored(c, NULL, "secret-"); minutes++)
		simcluster_run(c, MINUTE_US, never);
	assert_false(is_stored(c, NULL, "secret-"));
	assert_true(is_stored(c, "__transaction_state-0", "kept-incomplete"));

	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_kill(c, i, false);
	simcluster_fini(c);
	test_free(c);
}

static void test_an_expiry_erases_a_single_broker(void **state)
{
	check_expiry(1);
}

static void test_an_expiry_erases_every_replica(void **state)
{
	check_expiry(3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_expiry_erases_a_single_broker),
		cmocka_unit_test(test_an_expiry_erases_every_replica),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

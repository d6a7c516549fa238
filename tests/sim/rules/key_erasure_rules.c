/* Checks what an erasure hides, what it waits for, and what it keeps. */
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simdamage.h"
#include "tests/sim/lib/simerasure.h"
#include "tests/sim/rules/simrules.h"

#include "daemon/cluster/cluster_impl.h"
#include "store/log/plog.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TOPIC "t"
#define SECRET "secret"
#define KEPT "a1\nnone\na2\n\nnew\n"

static unsigned leader(struct program *p)
{
	return p->c->cnt == 1 ? 0 : script_leader(p->c, TOPIC, 0);
}

static void set_up(struct program *p)
{
	MUST(p, !program_administer(p, "control", "create " TOPIC " key.index=true\n"));
	script_put(p, TOPIC "/keys/b/all", SECRET "1\n");
	script_put(p, TOPIC "/0.json",
		   "{\"key\":\"a\",\"value\":\"a1\"}\n"
		   "{\"key\":\"b\",\"value\":\"" SECRET "2\"}\n"
		   "{\"value\":\"none\"}\n"
		   "{\"key\":\"a\",\"value\":\"a2\"}\n"
		   "{\"key\":\"b\",\"value\":\"x\",\"headers\":{\"h\":\"" SECRET "3\"}}\n");
}

static void erase(struct program *p)
{
	MUST(p, !program_administer(p, "control", "erase " TOPIC " b\n"));
	script_put(p, TOPIC "/keys/b/all", "new\n");
}

static bool reads(struct program *p, unsigned mount, const char *path, const char *text)
{
	struct buf got = {};
	const bool is_same =
		!script_cat(p, mount, NODE_TOPICS, path, &got) && word_is(word_of_buf(&got), text);

	buf_fini(&got);
	return is_same;
}

static bool lists_secret(struct program *p, unsigned mount)
{
	struct buf got = {};
	bool is_found;

	MUST(p, !script_cat(p, mount, NODE_TOPICS, TOPIC "/keys/%%/values.json", &got) && got.len);
	is_found = memmem(got.data, got.len, SECRET, strlen(SECRET));
	buf_fini(&got);
	return is_found;
}

static void check_mounts(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		if (!p->c->fleet.v[i].is_up)
			continue;
		MUST(p, reads(p, i, TOPIC "/0", KEPT));
		MUST(p, reads(p, i, TOPIC "/0@0..", KEPT));
		MUST(p, reads(p, i, TOPIC "/0@-3..", "a2\n\nnew\n"));
		MUST(p, reads(p, i, TOPIC "/keys/b/all", "\nnew\n"));
		MUST(p, reads(p, i, TOPIC "/keys/b/all@-5..", "\nnew\n"));
		MUST(p, reads(p, i, TOPIC "/keys/a/all", "a1\na2\n") && !lists_secret(p, i));
	}
}

static bool is_on_a_disk(struct program *p, const char *text)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (simerasure_disk_has(p->c, i, text))
			return true;
	return false;
}

static void await_erasure(struct program *p)
{
	UNTIL(p, simerasure_is_complete(p->c));
	MUST(p, !is_on_a_disk(p, SECRET) && is_on_a_disk(p, "none"));
	check_mounts(p);
}

/* Stops the rewrite, as a commit that needs the log does. */
static void pin(struct program *p, int64_t offset)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct be_partition *part =
			host_topic_find(p->c->fleet.v[i].m.fs->host, TOPIC)->parts[0];

		part_pin(part, offset);
	}
}

static void records_are_hidden_before_the_rewrite(struct program *p)
{
	/* Fills the caches of the brokers without a replica. */
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, reads(p, i, TOPIC "/0", SECRET "1\na1\n" SECRET "2\nnone\na2\nx\n") &&
				reads(p, i, TOPIC "/keys/b/all", SECRET "1\n" SECRET "2\nx\n"));
	MUST(p, lists_secret(p, p->c->cnt - 1));
	pin(p, 0);
	erase(p);
	check_mounts(p);
	WHILE_MS(p, 3000, !simerasure_is_complete(p->c));
	MUST(p, is_on_a_disk(p, SECRET));
	MUST(p, program_config(p, program_mount(p), TOPIC, "key.index=false\n") == -EINVAL);
	pin(p, INT64_MAX);
	await_erasure(p);
}

/* The dead letter stands for one that was being stored, and it is its topic's first. */
static void a_late_dead_letter_is_erased(struct program *p)
{
	erase(p);
	MUST(p, !program_mkdir(p, program_mount(p), "g.dlq"));
	script_put(p, "g.dlq/0.json",
		   "{\"key\":\"b\",\"value\":\"" SECRET "1\",\"headers\":{\"dlq.topic\":\"" TOPIC
		   "\",\"dlq.offset\":\"0\"}}\n");
	UNTIL(p, reads(p, 0, "g.dlq/0", "\n") || (program_sleep(p, 50000), false));
	await_erasure(p);
}

static void an_open_file_loses_the_records(struct program *p)
{
	struct open_file reader;

	MUST(p, !program_open(p, &p->c->fleet.v[0], TOPIC, "0", O_RDONLY));
	MUST(p, program_read_len(p, 0, 11) == 11);
	reader = program_put_aside(p);
	erase(p);
	await_erasure(p);
	p->b = &p->c->fleet.v[0];
	program_take_up(p, &reader);
	MUST(p, program_read(p, 11) > 0 && !memcmp(p->data, "none\n", 5));
}

static void a_power_loss_does_not_end_the_erasure(struct program *p)
{
	erase(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, true);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	UNTIL(p, simcluster_are_mounted(p->c) && !simerasure_is_complete(p->c));
	await_erasure(p);
}

static void a_broker_that_was_down_serves_nothing_erased(struct program *p)
{
	const unsigned down = script_another(p->c, leader(p), leader(p));
	struct buf got = {};

	program_sleep(p, 6000000);
	simcluster_kill(p->c, down, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, down) != IN_SYNC);
	erase(p);
	UNTIL(p, !simerasure_disk_has(p->c, leader(p), SECRET));
	WHILE_MS(p, 3000, !simerasure_is_complete(p->c));
	script_isolate(p->c, down, true);
	simcluster_start(p->c, down);
	UNTIL(p, p->c->fleet.v[down].is_mounted);
	MUST(p, script_cat(p, down, NODE_TOPICS, TOPIC "/0", &got) == -EHOSTUNREACH);
	MUST(p, script_cat(p, down, NODE_TOPICS, TOPIC "/0@0..json", &got) == -EHOSTUNREACH);
	MUST(p, script_cat(p, down, NODE_TOPICS, TOPIC "/keys/b/value", &got) == -EHOSTUNREACH);
	buf_fini(&got);
	script_isolate(p->c, down, false);
	await_erasure(p);
}

/* A broker without a replica has reported the erasure, and then copies a log that is not erased. */
static void a_new_replica_erases_its_copy(struct program *p)
{
	unsigned other = 0, follower = 0;
	char line[64];

	while (script_copy(p->c, TOPIC, 0, other) != NO_COPY)
		other++;
	while (follower == leader(p) || script_copy(p->c, TOPIC, 0, follower) == NO_COPY)
		follower++;
	pin(p, 0);
	erase(p);
	program_sleep(p, 3000000);
	snprintf(line, sizeof(line), "reassign " TOPIC " 0 %u,%u,%u\n", leader(p) + 1, follower + 1,
		 other + 1);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, script_copy(p->c, TOPIC, 0, other) == IN_SYNC);
	pin(p, INT64_MAX);
	await_erasure(p);
}

/* ---- Responses that a relay delivers after the erasure has ended ---- */

/* Every copy of the first batches has this text, before and after the erasure. */
#define IN_EVERY_COPY "a1"

/* Returns when the broker has asked for its first batches again. It does not get them. */
static void damage(struct program *p, unsigned i, const char *kind, bool restarts,
		   struct buf *response)
{
	const struct files f = simdamage_files(rules_log(p, TOPIC, i));

	if (restarts) {
		simcluster_end(p->c, i);
		UNTIL(p, !p->c->fleet.v[i].is_up);
	}
	simdamage_apply(p->c, i, &f, 0, simdamage_kind(kind));
	simnet_intercept(p->c->fleet.net, i, IN_EVERY_COPY, response);
	p->c->fleet.v[i].options.config.scrub_ms = 100;
	if (restarts)
		script_start(p, i);
	UNTIL(p, response->len);
}

static void check_delayed_response(struct program *p, const char *kind, bool restarts)
{
	const unsigned i = script_another(p->c, leader(p), leader(p));
	struct simnet *net = p->c->fleet.net;
	struct buf first = {}, second = {};
	struct wire_message m;

	/* Closes the first segment. */
	MUST(p, !program_config(p, program_mount(p), TOPIC, "segment.ms=1\n"));
	program_sleep(p, SETTLE_US);
	script_put(p, TOPIC "/keys/b/all", SECRET "4\n");
	program_sleep(p, SETTLE_US);
	damage(p, i, kind, true, &first);
	MUST(p, memmem(first.data, first.len, SECRET, strlen(SECRET)));
	simnet_intercept(net, i, NULL, NULL);
	erase(p);
	await_erasure(p);
	damage(p, i, kind, restarts, &second);
	MUST(p, !wire_get(first.data, first.len, &m));
	parts_on_message(simnet_owner(net, i), leader(p) + 1, &m);
	simnet_intercept(net, i, NULL, NULL);
	buf_fini(&first);
	buf_fini(&second);
	UNTIL(p, !rules_log(p, TOPIC, i)->is_damaged && script_copy(p->c, TOPIC, 0, i) == IN_SYNC);
	await_erasure(p);
}

static void a_delayed_fetch_restores_nothing(struct program *p)
{
	check_delayed_response(p, "no_directory", true);
}

static void a_delayed_repair_restores_nothing(struct program *p)
{
	check_delayed_response(p, "only_header", false);
}

static void stage(struct transact_client *k, const char *key, uint32_t sequence)
{
	struct transact_batch b = { .cnt = 1,
				    .transaction = 7000 + sequence,
				    .sequence = sequence,
				    .key_len = 1,
				    .keys = (const uint8_t *)key };

	TRANSACT_RETRY(k, transact_send(k, &b, 1));
}

static struct transact_client client_of(struct program *p, const char *id, const char *topic)
{
	struct transact_client k = { .program = p,
				     .id = id,
				     .topic = topic,
				     .producer = -1,
				     .epoch = -1,
				     .timeout_us = 2000000 };

	UNTIL(p, !transact_retries(&k, transact_init(&k)));
	return k;
}

static void erase_in_transaction(struct transact_client *k, uint32_t sequence)
{
	struct program *p = k->program;

	TRANSACT_RETRY(k, transact_begin(k));
	stage(k, "b", sequence);
	MUST(p, is_on_a_disk(p, "7000 000"));
	erase(p);
	WHILE_MS(p, 8000, !simerasure_is_complete(p->c));
}

static void a_later_commit_is_a_new_write(struct program *p)
{
	struct transact_client k = client_of(p, "k", TOPIC);

	TRANSACT_RETRY(&k, transact_begin(&k));
	stage(&k, "b", 0);
	TRANSACT_RETRY(&k, transact_finish(&k, true));
	erase_in_transaction(&k, 1);
	check_mounts(p);
	TRANSACT_RETRY(&k, transact_finish(&k, true));
	UNTIL(p, simerasure_is_complete(p->c));
	MUST(p, !is_on_a_disk(p, SECRET) && !is_on_a_disk(p, "7000 000"));
	UNTIL(p, reads(p, 0, TOPIC "/keys/b/all", "\nnew\n7001 000\n"));
	transact_disconnect(&k);
}

/* The producer's next transaction is newer than the erasure, and does not delay it. */
static void a_later_abort_leaves_nothing(struct program *p)
{
	struct transact_client k = client_of(p, "k", TOPIC);

	erase_in_transaction(&k, 0);
	TRANSACT_RETRY(&k, transact_finish(&k, false));
	TRANSACT_RETRY(&k, transact_begin(&k));
	stage(&k, "b", 1);
	await_erasure(p);
	MUST(p, !is_on_a_disk(p, "7000 000"));
	TRANSACT_RETRY(&k, transact_finish(&k, true));
	transact_disconnect(&k);
}

/* The next coordinator loads the open transaction, and its producer is replaced. */
static void an_inherited_transaction_leaves_nothing(struct program *p)
{
	struct transact_client k = client_of(p, "k", TOPIC);

	erase_in_transaction(&k, 0);
	transact_disconnect(&k);
	rules_restart(p, p->c->cnt == 1 ? 0 : script_coordinator(p->c), false);
	UNTIL(p, simcluster_are_mounted(p->c));
	WHILE_MS(p, 8000, !simerasure_is_complete(p->c));
	k = client_of(p, "k", TOPIC);
	await_erasure(p);
	MUST(p, !is_on_a_disk(p, "7000 000"));
	transact_disconnect(&k);
}

static void a_transaction_of_another_topic_is_no_obstacle(struct program *p)
{
	struct transact_client k = client_of(p, "k", "u");

	MUST(p, !program_administer(p, "control", "create u key.index=true\n"));
	TRANSACT_RETRY(&k, transact_begin(&k));
	stage(&k, "b", 0);
	erase(p);
	await_erasure(p);
	TRANSACT_RETRY(&k, transact_finish(&k, true));
	transact_disconnect(&k);
}

/* The commit cannot finish while its other partition is offline. The next coordinator searches for
 * the batch, and must not append it again after the tombstone. */
static void a_pending_commit_keeps_its_batch(struct program *p)
{
	struct transact_client k = { .program = p,
				     .id = "k",
				     .topic = "u",
				     .producer = -1,
				     .epoch = -1,
				     .timeout_us = 2000000 };
	struct transact_batch v[] = {
		{ .cnt = 1, .transaction = 7000, .key_len = 1, .keys = (const uint8_t *)"b" },
		{ .cnt = 1, .transaction = 7001, .key_len = 1, .keys = (const uint8_t *)"d" },
	};
	unsigned holder, offline;

	MUST(p, !program_administer(
			p, "control",
			"create u key.index=true num.partitions=2 replication.factor=1\n"));
	v[0].partition = hash_partition("b", 1, 2);
	v[1].partition = hash_partition("d", 1, 2);
	holder = script_leader(p->c, "u", v[0].partition);
	offline = script_leader(p->c, "u", v[1].partition);
	MUST(p, holder != offline);
	UNTIL(p, !transact_retries(&k, transact_init(&k)));
	k.is_v2 = true;
	TRANSACT_RETRY(&k, transact_send(&k, v, 2));
	simcluster_kill(p->c, offline, false);
	UNTIL(p, (transact_retries(&k, transact_finish(&k, true)),
		  script_end_of(p->c, "u", v[0].partition, holder) == 1));
	transact_disconnect(&k);
	MUST(p, !program_administer(p, "control", "erase u b\n"));
	MUST(p, reads(p, holder, "u/keys/b/all", "\n"));
	program_sleep(p, 5000000);
	MUST(p, !host_topic_find(p->c->fleet.v[holder].m.fs->host, "u")
			 ->parts[v[0].partition]
			 ->log->erased_index);
	rules_restart(p, script_coordinator(p->c), true);
	script_start(p, offline);
	UNTIL(p, simcluster_are_mounted(p->c) && simerasure_is_complete(p->c));
	MUST(p, reads(p, holder, "u/keys/b/all", "\n") &&
			reads(p, holder, "u/keys/d/all", "7001 000\n"));
	MUST(p, !is_on_a_disk(p, "7000 000"));
}

static void the_objects_are_replaced(struct program *p)
{
	struct simbucket *store = p->c->fleet.store;
	char first[BUCKET_KEY_MAX + 1] = "";

	MUST(p, !program_config(p, program_mount(p), TOPIC,
				"remote.storage.enable=true\nremote.upload.interval.ms=20\n"));
	UNTIL(p, simbucket_object_cnt(store, ".data.zst"));
	while (!strstr(first, ".data.zst"))
		snprintf(first, sizeof(first), "%s", simbucket_next(store, first));
	simbucket_hold(store, BUCKET_DELETE, ".data.zst");
	erase(p);
	UNTIL(p, simbucket_held_cnt(store));
	WHILE_MS(p, 2000, !simerasure_is_complete(p->c));
	simbucket_release(store);
	await_erasure(p);
	MUST(p, !simbucket_find(store, first));
}

static void pending_erasures_are_bounded(struct program *p)
{
	int64_t end;

	pin(p, 0);
	for (unsigned i = 0; i < ERASURES_TOPIC_MAX - 1; i++)
		MUST(p, !program_administer(p, "control", "erase " TOPIC " c\n"));
	erase(p);
	end = rules_log(p, TOPIC, 0)->next_offset;
	MUST(p, program_administer(p, "control", "erase " TOPIC " a\n") == -ENOSPC);
	MUST(p, rules_log(p, TOPIC, 0)->next_offset == end);
	pin(p, INT64_MAX);
	UNTIL(p, simerasure_is_complete(p->c));
	MUST(p, reads(p, 0, TOPIC "/0", "a1\nnone\na2\n\n\nnew\n"));
}

static const struct script all[] = {
	RULE(records_are_hidden_before_the_rewrite, 1),
	RULE(records_are_hidden_before_the_rewrite, 5),
	RULE(a_late_dead_letter_is_erased, 1),
	RULE(a_late_dead_letter_is_erased, 3),
	RULE(an_open_file_loses_the_records, 1),
	RULE(a_power_loss_does_not_end_the_erasure, 1),
	RULE(a_power_loss_does_not_end_the_erasure, 3),
	RULE(a_broker_that_was_down_serves_nothing_erased, 3),
	RULE(a_new_replica_erases_its_copy, 5),
	RULE(a_delayed_fetch_restores_nothing, 3),
	RULE(a_delayed_repair_restores_nothing, 3),
	RULE(a_later_commit_is_a_new_write, 1),
	RULE(a_later_commit_is_a_new_write, 3),
	RULE(a_later_abort_leaves_nothing, 1),
	RULE(a_later_abort_leaves_nothing, 3),
	RULE(an_inherited_transaction_leaves_nothing, 1),
	RULE(an_inherited_transaction_leaves_nothing, 3),
	RULE(a_transaction_of_another_topic_is_no_obstacle, 3),
	RULE(a_pending_commit_keeps_its_batch, 3),
	RULE(the_objects_are_replaced, 1),
	RULE(the_objects_are_replaced, 3),
	RULE(pending_erasures_are_bounded, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}

/*
 * Scripted tests for the switch that spreads the transactional IDs over the brokers
 * (tests/sim/lib/simcluster.h). steps.c crashes brokers at each of its steps.
 *
 *   transaction_shards NAME [SEED]      prints the history of one script
 */
#include "tests/sim/kafka/simtransact.h"

#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define SHARDS 50U
/* A batch of this size does not fit into the coordinator's log. */
#define LARGE_KEY_LEN 300000U

static unsigned coordinator_of(struct simcluster *c, const char *id)
{
	return script_leader(c, OFFSETS_TOPIC, transaction_hash(id) % SHARDS);
}

/* Returns NULL if the broker is down. */
static struct host *host_of(struct simcluster *c, unsigned broker)
{
	return broker < c->cnt && c->fleet.v[broker].is_up && c->fleet.v[broker].m.fs
		       ? c->fleet.v[broker].m.fs->host
		       : NULL;
}

/* The ID in its coordinator's memory, or NULL. */
static struct txn_id *find_id(struct simcluster *c, const char *name)
{
	const struct host *host = host_of(c, coordinator_of(c, name));

	return host ? txn_find(transactions_for(host, name), name) : NULL;
}

static bool is_spread(struct simcluster *c)
{
	return metadata_is_spread(script_metadata(c));
}

static void start(struct program *p, struct transact_client *k, const char *id)
{
	*k = (struct transact_client){
		.program = p, .id = id, .producer = -1, .epoch = -1, .timeout_us = 500000
	};
	MUST(p, transaction_hash(id) % SHARDS);
	UNTIL(p, !transact_retries(k, transact_init(k)));
}

/* Repeats a request until it is not retriable. It must succeed. */
#define SUCCEED(k, request)                                                                        \
	do {                                                                                       \
		int result;                                                                        \
                                                                                                   \
		UNTIL((k)->program, !transact_retries(k, result = (request)));                     \
		MUST((k)->program, !result);                                                       \
	} while (0)

static void stage(struct transact_client *k, unsigned partition, uint32_t sequence,
		  uint32_t key_len)
{
	struct transact_batch b = {
		.partition = partition, .cnt = 1, .sequence = sequence, .key_len = key_len
	};

	SUCCEED(k, transact_begin(k));
	SUCCEED(k, transact_send(k, &b, 1));
}

static int64_t end_of(struct simcluster *c, unsigned partition)
{
	unsigned leader = script_leader(c, TRANSACT_TOPIC, partition);

	return leader < c->cnt ? script_end_of(c, TRANSACT_TOPIC, partition, leader) : -1;
}

static int say(struct program *p, const char *text)
{
	return program_write(p, text, strlen(text));
}

/* Opens a transaction through the mount, and requests the spread. It must wait for the commit. */
static void request_during_a_transaction(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "x"));
	MUST(p, !program_open_at(p, b, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/" TRANSACT_TOPIC "/3", "one\n"));
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", "spread\n"));
	WHILE_MS(p, 500, !is_spread(p->c));
}

/* Batches in both logs, held offsets and sequence numbers reach the ID's new coordinator. */
static void open_transactions_survive_the_switch(struct program *p)
{
	struct simcluster *c = p->c;
	struct transact_client small, large;
	char text[40];

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	start(p, &small, "small");
	start(p, &large, "large");
	stage(&small, 0, 0, 0);
	request_during_a_transaction(p);
	stage(&large, 1, 0, LARGE_KEY_LEN);
	SUCCEED(&large, transact_offsets(&large, "g", 7));
	MUST(p, !say(p, "commit"));
	script_spread(p, "large");
	/* The group's coordinator asks about the hold in the meantime. */
	program_sleep(p, 1000000);
	MUST(p, end_of(c, 0) == 0 && end_of(c, 1) == 0 && end_of(c, 3) == 1);
	stage(&small, 0, 0, 0);
	stage(&small, 0, 1, 0);
	stage(&large, 1, 1, LARGE_KEY_LEN);
	SUCCEED(&small, transact_finish(&small, true));
	SUCCEED(&large, transact_finish(&large, true));
	MUST(p, end_of(c, 0) == 2 && end_of(c, 1) == 2);
	MUST(p, !program_look(p, NODE_GROUPS, "g/offsets/" TRANSACT_TOPIC "/0", 0, text,
			      sizeof(text)));
	MUST(p, strchr(text, '7'));
	/* The session continues too. */
	MUST(p, !say(p, "begin") && !say(p, "commit") && !program_close(p));
	MUST(p, !transactions_at(host_of(c, script_leader(c, OFFSETS_TOPIC, 0))->transactions, 0)
			 ->id_cnt);
	transact_disconnect(&small);
	transact_disconnect(&large);
}

/* After the switch, nothing would keep shard 0 from trimming this batch. */
static void batch_in_the_first_data_partition_delays_the_switch(struct program *p)
{
	struct transact_client k;

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	start(p, &k, "large");
	stage(&k, 0, 0, LARGE_KEY_LEN);
	MUST(p, !program_open_at(p, program_mount(p), NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !say(p, "spread\n") && !program_close(p));
	WHILE_MS(p, 2000, !is_spread(p->c));
	stage(&k, 0, 1, LARGE_KEY_LEN);
	SUCCEED(&k, transact_finish(&k, true));
	UNTIL(p, is_spread(p->c) && end_of(p->c, 0) == 2);
	transact_disconnect(&k);
}

/* A partition without a leader keeps two commits unfinished across the switch. */
static void unfinished_commits_survive_the_switch(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned lost, part = 0;
	struct transact_client k;
	struct fleet_broker *b;
	char path[60];

	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.request_timeout_ms = 2000;
		c->fleet.v[i].options.config.offsets_segment_bytes = 1024;
	}
	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	MUST(p, !program_config(p, program_mount(p), TRANSACT_TOPIC, "min.insync.replicas=3\n"));
	start(p, &k, "small");
	lost = script_another(c, script_coordinator(c), script_coordinator(c));
	b = k.broker = &c->fleet.v[script_coordinator(c)];
	transact_disconnect(&k);
	stage(&k, part, 0, 0);
	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "x"));
	MUST(p, !program_open_at(p, b, NODE_TRANSACTIONS, "x/control", O_RDWR) && !say(p, "begin"));
	snprintf(path, sizeof(path), "x/topics/" TRANSACT_TOPIC "/%u", part);
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, path, "one\n"));
	simcluster_kill(c, lost, false);
	MUST(p, !say(p, "commit") && !program_close(p));
	k.timeout_us = CLUSTER_HEAL_US;
	SUCCEED(&k, transact_finish(&k, true));
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", "spread\n"));
	UNTIL(p, is_spread(c) && find_id(c, "small") && find_id(c, "x"));
	MUST(p, find_id(c, "small")->commit_cnt && find_id(c, "x")->commit_cnt);
	script_start(p, lost);
	UNTIL(p, find_id(c, "small") && !find_id(c, "small")->commit_cnt && find_id(c, "x") &&
			 list_is_empty(&find_id(c, "x")->all->stages.commits));
	UNTIL(p, simcluster_is_whole(c));
	WHILE_MS(p, 1000, end_of(c, part) == 2 || end_of(c, part) < 0);
	transact_disconnect(&k);
}

static bool has_copied(struct simcluster *c, unsigned broker)
{
	const struct txn_shards *shards = host_of(c, broker)->transactions;

	for (unsigned i = 0; shards->change.step == SWITCH_COPIED && i < c->cnt; i++)
		if (script_end_of(c, OFFSETS_TOPIC, transaction_hash("gone") % SHARDS, i) < 2)
			return false;
	return shards->change.step == SWITCH_COPIED;
}

/* The coordinator crashes between the copy and the proposal. Its successor serves in between. */
static void copies_of_a_failed_switch_are_removed(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *b = program_mount(p);
	unsigned own;

	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "gone"));
	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "kept"));
	own = script_coordinator(c);
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != own)
			host_of(c, i)->transactions->change.due_ms = INT64_MAX;
	b = &c->fleet.v[script_another(c, own, own)];
	MUST(p, !program_open_at(p, b, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !say(p, "spread\n") && !program_close(p));
	UNTIL(p, has_copied(c, own));
	simcluster_kill(c, own, false);
	MUST(p, !program_remove(p, b, NODE_TRANSACTIONS, "gone") && !is_spread(c));
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != own)
			host_of(c, i)->transactions->change.due_ms = 0;
	script_start(p, own);
	script_spread(p, "gone");
	MUST(p, program_make(p, b, NODE_TRANSACTIONS, "kept") == -EEXIST);
	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "gone"));
}

#define IDS 40U

/* Serials are FUSE node IDs. Half of the IDs are older than the switch. */
static void serials_and_producer_ids_stay_unique(struct program *p)
{
	char names[IDS][8];
	uint64_t serials[IDS];
	int64_t producers[IDS];

	for (unsigned i = 0; i < IDS; i++) {
		struct transact_client k = { .program = p,
					     .id = names[i],
					     .producer = -1,
					     .epoch = -1,
					     .timeout_us = 500000 };

		if (i == IDS / 2)
			script_spread(p, "id0");
		snprintf(names[i], sizeof(names[i]), "id%u", i);
		SUCCEED(&k, transact_init(&k));
		transact_disconnect(&k);
		UNTIL(p, find_id(p->c, names[i]));
		serials[i] = find_id(p->c, names[i])->be.serial;
		producers[i] = k.producer;
	}
	for (unsigned i = 0; i < IDS; i++) {
		const struct txn_id *id = find_id(p->c, names[i]);
		uint32_t block = txn_block_of((uint64_t)producers[i]);
		const struct host *host =
			host_of(p->c, script_leader(p->c, OFFSETS_TOPIC, block % SHARDS));
		const struct buf *taken =
			&transactions_at(host->transactions, block % SHARDS)->old_blocks;

		MUST(p, id->be.serial == serials[i] && id->producer->s.producer == producers[i]);
		/* Only the shard that could choose this block needs to know that it is taken. */
		MUST(p, i < IDS / 2 ? !!memmem(taken->data, taken->len, &block, sizeof(block))
				    : block % SHARDS == id->all->shard);
		for (unsigned k = 0; k < i; k++)
			MUST(p, serials[k] != serials[i]);
	}
}

static void fail_over(struct program *p)
{
	unsigned old = script_coordinator(p->c);

	simcluster_kill(p->c, old, false);
	UNTIL(p, script_coordinator(p->c) != old);
	script_start(p, old);
	UNTIL(p, simcluster_is_whole(p->c));
}

/* Both kinds of transactions have used the first slot. Loading the end of the mount's commit must
 * not free that slot, or the next transaction would overwrite the staged batch. */
static void a_loaded_transaction_keeps_its_slot(struct program *p)
{
	struct transact_client first, second;

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	start(p, &first, "small");
	start(p, &second, "large");
	stage(&first, 0, 0, 0);
	SUCCEED(&first, transact_finish(&first, true));
	program_sleep(p, 3000000);
	MUST(p, !program_make(p, program_mount(p), NODE_TRANSACTIONS, "x"));
	MUST(p, !program_open_at(p, p->b, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/" TRANSACT_TOPIC "/3", "one\n"));
	MUST(p, !say(p, "commit") && !program_close(p));
	program_sleep(p, 3000000);
	stage(&first, 0, 1, 0);
	fail_over(p);
	stage(&second, 1, 0, 0);
	fail_over(p);
	SUCCEED(&first, transact_finish(&first, true));
	SUCCEED(&second, transact_finish(&second, true));
	UNTIL(p, end_of(p->c, 0) == 2 && end_of(p->c, 1) == 1);
	transact_disconnect(&first);
	transact_disconnect(&second);
}

/* A write to a transaction only fills a buffer. It must not share the fate of another writer's
 * append to the same partition. */
static void a_buffered_write_waits_for_no_append(struct program *p)
{
	struct simcluster *c = p->c;
	struct open_file control;
	unsigned own, topic;
	char path[40];

	MUST(p, !program_make(p, program_mount(p), NODE_TRANSACTIONS, "x"));
	own = script_coordinator(c);
	topic = c->known.parts[0].leader == own + 1;
	MUST(p, !program_open_at(p, &c->fleet.v[own], NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	control = program_put_aside(p);
	snprintf(path, sizeof(path), "x/topics/%s/0", simcluster_topic(topic));
	MUST(p, !program_open_at(p, p->b, NODE_TRANSACTIONS, path, O_WRONLY));
	fleet_hold(&c->fleet.v[c->known.parts[topic].leader - 1], 0, 300000);
	script_append(c, topic, own, 1);
	program_sleep(p, 10000);
	MUST(p, !say(p, "one\n") && c->fleet.now_us - p->asked_us < 100000);
	MUST(p, script_told(c, 1) == TOLD_ASKED && !program_close(p));
	program_take_up(p, &control);
	MUST(p, !say(p, "abort") && !program_close(p));
}

/* Moves a partition to three of five brokers, which begin with the leader. */
static void place(struct program *p, const char *topic, unsigned shard, unsigned leader)
{
	char line[80];

	snprintf(line, sizeof(line), "reassign %s %u %u,%u,%u\n", topic, shard, leader + 1,
		 (leader + 1) % 5 + 1, (leader + 2) % 5 + 1);
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", line));
	UNTIL(p, script_copy(p->c, topic, shard, (leader + 3) % 5) == NO_COPY);
	UNTIL(p, script_copy(p->c, topic, shard, (leader + 4) % 5) == NO_COPY);
	UNTIL(p, simcluster_is_whole(p->c));
	snprintf(line, sizeof(line), "elect %s\n", topic);
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", line));
	UNTIL(p, script_leader(p->c, topic, shard) == leader);
}

/* Broker 0 has no replica of the data log, and remembers the end offset from its earlier term. */
static void a_remote_data_log_is_trimmed(struct program *p)
{
	unsigned shard = transaction_hash("large") % SHARDS;
	struct transact_client k;

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	script_spread(p, "large");
	start(p, &k, "large");
	stage(&k, 0, 0, LARGE_KEY_LEN);
	place(p, TRANSACTION_DATA_TOPIC, shard, 1);
	place(p, OFFSETS_TOPIC, shard, 0);
	SUCCEED(&k, transact_finish(&k, true));
	transact_await_trim(p);

	place(p, OFFSETS_TOPIC, shard, 4);
	/* Broker 0 watches the log for a few seconds after its last use. */
	program_sleep(p, 5000000);
	stage(&k, 0, 1, LARGE_KEY_LEN);
	transactions_at(host_of(p->c, 4)->transactions, shard)->stages.trim_ms = INT64_MAX;
	SUCCEED(&k, transact_finish(&k, false));
	program_sleep(p, 500000);
	simcluster_kill(p->c, 4, false);
	UNTIL(p, script_coordinator(p->c) == 0);
	transact_await_trim(p);
	script_start(p, 4);
	transact_disconnect(&k);
}

/*
 * The last step of a move takes the leadership and the log of the group's partition at once. The
 * group coordinator is paused, so it gets that change and a commit in one round of its event loop.
 */
static void offsets_are_committed_while_their_log_moves(struct program *p)
{
	struct simcluster *c = p->c;
	struct transact_client k;
	char text[80], wanted[20];
	unsigned own, cnt = 0;

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	script_spread(p, "g");
	own = simcluster_is_controller(&c->fleet.v[4]) ? 3 : 4;
	place(p, OFFSETS_TOPIC, transaction_hash("small") % SHARDS, 0);
	place(p, OFFSETS_TOPIC, c->home, own);
	start(p, &k, "small");
	k.broker = &c->fleet.v[0];
	transact_disconnect(&k);

	snprintf(text, sizeof(text), "reassign %s %u 1,2,3\n", OFFSETS_TOPIC, c->home);
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", text));
	do {
		MUST(p, ++cnt < 100);
		SUCCEED(&k, transact_begin(&k));
		SUCCEED(&k, transact_offsets(&k, "g", cnt));
		fleet_hold(&c->fleet.v[own], 0, 200000);
		SUCCEED(&k, transact_finish(&k, true));
	} while (script_copy(c, OFFSETS_TOPIC, c->home, own) != NO_COPY);

	UNTIL(p, !program_look(p, NODE_GROUPS, "g/offsets/" TRANSACT_TOPIC "/0", 0, text,
			       sizeof(text)));
	snprintf(wanted, sizeof(wanted), "0 %u\n", cnt);
	MUST(p, !strcmp(text, wanted));
	transact_disconnect(&k);
}

#define SCRIPT(name) { #name, name, 3 }
/* A replaced coordinator resends its last upload after the new one has trimmed the log. */
static void a_late_upload_is_trimmed(struct program *p)
{
	const struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = RECORD_NO_TIMESTAMP };
	struct be_partition *data;
	struct part_appended done;
	struct transact_client k;
	struct be_why why;
	int64_t end;

	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
	start(p, &k, "large");
	stage(&k, 0, 0, LARGE_KEY_LEN);
	SUCCEED(&k, transact_finish(&k, true));
	transact_await_trim(p);
	program_sleep(p, 3000000);
	data = host_topic_find(host_of(p->c, script_leader(p->c, TRANSACTION_DATA_TOPIC, 0)),
			       TRANSACTION_DATA_TOPIC)
		       ->parts[0];
	end = data->log->next_offset;
	MUST(p, !part_append(data, PART_RECORDS(&rec, 1), NULL, NULL, &done, &why));
	UNTIL(p, data->log->next_offset > end);
	transact_await_trim(p);
	transact_disconnect(&k);
}

static const struct script all[] = {
	SCRIPT(open_transactions_survive_the_switch),
	SCRIPT(batch_in_the_first_data_partition_delays_the_switch),
	SCRIPT(unfinished_commits_survive_the_switch),
	SCRIPT(copies_of_a_failed_switch_are_removed),
	SCRIPT(serials_and_producer_ids_stay_unique),
	SCRIPT(a_loaded_transaction_keeps_its_slot),
	SCRIPT(a_buffered_write_waits_for_no_append),
	{ "a_remote_data_log_is_trimmed", a_remote_data_log_is_trimmed, 5 },
	{ "a_late_upload_is_trimmed", a_late_upload_is_trimmed, 3 },
	{ "offsets_are_committed_while_their_log_moves",
	  offsets_are_committed_while_their_log_moves, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}

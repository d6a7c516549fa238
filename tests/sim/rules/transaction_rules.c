/* Scripts that check what is durable at each step of a Kafka transaction. */
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/rules/simrules.h"

#include "daemon/coordinators/transactions/transactions_stage.h"
#include "store/log/plog.h"
#include "store/replica/sequences_log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define HOME_LOG "__consumer_offsets"
#define PRODUCERS_LOG "__transaction_state"
#define DATA_LOG "__topicfs_transaction_data"
/* A batch with such a key is staged in the data log. */
#define LARGE_KEY_LEN 300000

static struct transact_client client;

/* Opens a transaction, with a connection to its coordinator. */
static void set_up(struct program *p)
{
	client = (struct transact_client){
		.program = p, .id = "k", .producer = -1, .epoch = -1, .timeout_us = 200000
	};
	script_make_topic(p, TRANSACT_TOPIC, 1);
	UNTIL(p, !transact_retries(&client, transact_init(&client)));
	program_sleep(p, SETTLE_US);
	transact_disconnect(&client);
	client.broker = &p->c->fleet.v[p->c->cnt > 1 ? script_coordinator(p->c) : 0];
	MUST(p, !transact_begin(&client));
}

static void stage(uint32_t sequence, uint32_t key_len)
{
	struct transact_batch b = { .cnt = 1, .sequence = sequence, .key_len = key_len };

	MUST(client.program, !transact_send(&client, &b, 1));
}

/* The number of records that the coordinator's mount shows. */
static int64_t record_cnt(struct program *p)
{
	int64_t size;

	MUST(p, !program_open(p, client.broker, TRANSACT_TOPIC, "0", O_RDONLY));
	size = program_size(p);
	program_close(p);
	return size / (int64_t)strlen("0000 000\n");
}

static void restart(struct program *p, bool loses_power)
{
	transact_disconnect(&client);
	rules_restart(p, 0, loses_power);
}

/* Whether the topic has records, and a majority of the brokers has synced them. */
static bool is_synced(struct program *p, const char *topic)
{
	int64_t end = rules_log(p, topic, script_leader(p->c, topic, 0))->next_offset;
	unsigned cnt = 0;

	for (unsigned i = 0; i < p->c->cnt; i++)
		cnt += rules_log(p, topic, i)->synced.next_offset >= end;
	return end > 0 && cnt > p->c->cnt / 2;
}

static void each_response_follows_a_sync(struct program *p)
{
	MUST(p, is_synced(p, HOME_LOG));
	stage(0, 0);
	MUST(p, is_synced(p, HOME_LOG));
	stage(1, LARGE_KEY_LEN);
	MUST(p, is_synced(p, HOME_LOG) && is_synced(p, DATA_LOG));
	MUST(p, !transact_finish(&client, true));
	MUST(p, is_synced(p, TRANSACT_TOPIC));
}

/* In a cluster, the disks that hang are the followers'. */
static void no_record_precedes_the_decision(struct program *p)
{
	struct simdisk *disk = p->c->fleet.v[(client.broker->idx + 1) % p->c->cnt].sim;
	struct simdisk *other = p->c->fleet.v[(client.broker->idx + 2) % p->c->cnt].sim;

	stage(0, 0);
	simdisk_hang(disk);
	simdisk_hang(other);
	MUST(p, transact_finish(&client, true) == -ETIMEDOUT);
	MUST(p, rules_log(p, TRANSACT_TOPIC, client.broker->idx)->next_offset == 0);
	simdisk_let_go(disk);
	simdisk_let_go(other);
	program_sleep(p, SETTLE_US);
	MUST(p, record_cnt(p) == 1);
}

static void an_open_transaction_survives_a_trim_and_a_crash(struct program *p)
{
	stage(0, LARGE_KEY_LEN);
	MUST(p, !transact_finish(&client, false) && !transact_begin(&client));
	stage(1, LARGE_KEY_LEN);
	program_sleep(p, 3000000);
	MUST(p, rules_log(p, DATA_LOG, 0)->start_offset == 1);
	restart(p, false);
	stage(2, 0);
	TRANSACT_RETRY(&client, transact_finish(&client, true));
	MUST(p, record_cnt(p) == 2);
}

static void a_power_loss_aborts_an_open_transaction(struct program *p)
{
	stage(0, 0);
	restart(p, true);
	MUST(p, transact_finish(&client, true) > 0);
	MUST(p, !transact_finish(&client, false) && record_cnt(p) == 0);
}

/* The next transaction syncs the coordinator's log, but not the partition. */
static void a_commit_survives_a_power_loss(struct program *p)
{
	program_stop_syncing(p);
	stage(0, LARGE_KEY_LEN);
	MUST(p, !transact_finish(&client, true));
	program_sleep(p, 750000);
	MUST(p, !transact_begin(&client));
	MUST(p, rules_log(p, TRANSACT_TOPIC, 0)->synced.next_offset == 0);
	restart(p, true);
	MUST(p, record_cnt(p) == 1);
}

/* Sends TxnOffsetCommit for the group "g". A generation of -1 claims no membership. */
static int stage_offset(int32_t generation)
{
	struct call *q = simsocket_begin(client.socket, API_TXN_OFFSET_COMMIT, 3), response;

	out_str(q, client.id);
	out_str(q, "g");
	out_i64(q, client.producer);
	out_i16(q, client.epoch);
	out_i32(q, generation);
	out_str(q, ""); /* the member and instance IDs */
	out_str(q, NULL);
	out_cnt(q, 1);
	out_str(q, TRANSACT_TOPIC);
	out_cnt(q, 1);
	out_i32(q, 0); /* the partition, offset, leader epoch and metadata */
	out_i64(q, 0);
	out_i32(q, -1);
	out_str(q, "");
	for (unsigned level = 0; level < 3; level++)
		out_tags(q);
	simsocket_send(client.socket);
	MUST(client.program, !simsocket_receive(client.socket, client.timeout_us, &response));
	/* Three empty lists of tags follow the error code. */
	cur_get(&response.in, cur_left(&response.in) - 5);
	return in_i16(&response);
}

static void an_unknown_member_stages_no_offset(struct program *p)
{
	script_put(p, TRANSACT_TOPIC "/0", "a\n");
	MUST(p, !program_make(p, p->b, NODE_GROUPS, "g"));
	MUST(p, !program_open_at(p, p->b, NODE_GROUPS,
				 "g/topics/" TRANSACT_TOPIC "@commit=next-read", O_RDONLY));
	MUST(p, program_read(p, 0) == 2);
	MUST(p, stage_offset(1) == ERROR_UNKNOWN_MEMBER_ID);
	MUST(p, stage_offset(-1) == ERROR_NONE);
}

/* The client gives up a connection whose EndTxn arrives only during its next transaction. */
static void a_delayed_end_leaves_the_next_transaction_open(struct program *p)
{
	for (unsigned i = 0; i < 2 * p->c->cnt; i++) {
		bool commits = i & 1;
		struct transact_client delayed = client;

		delayed.socket = NULL;
		delayed.broker = &p->c->fleet.v[i / 2];
		MUST(p, !transact_begin(&delayed));
		MUST(p, !transact_finish(&client, commits) && !transact_begin(&client));
		stage(2 * i, 0);
		MUST(p, transact_finish(&delayed, commits) == ERROR_CONCURRENT_TRANSACTIONS);
		stage(2 * i + 1, 0);
		MUST(p, record_cnt(p) == 2 * (int64_t)i);
		/* A client that still uses the connection repeats its request. */
		MUST(p, !transact_finish(&delayed, true) && record_cnt(p) == 2 * (int64_t)i + 2);
		transact_disconnect(&delayed);
		MUST(p, !transact_begin(&client));
	}
}

/* The simulation fails if a broker logs an error. */
static void an_unreplicated_batch_is_not_reported_as_missing(struct program *p)
{
	struct transact_batch b = { .cnt = 1 };

	fleet_hold(&p->c->fleet.v[(client.broker->idx + 1) % p->c->cnt], 0, 500000);
	MUST(p, transact_send(&client, &b, 1) == -ETIMEDOUT);
	transact_disconnect(&client);
	MUST(p, transact_finish(&client, true) == -ETIMEDOUT);
	transact_disconnect(&client);
	program_sleep(p, SETTLE_US);
	MUST(p, !transact_finish(&client, true) && record_cnt(p) == 1);
}

static int change_id(struct program *p, bool removes)
{
	return (removes ? program_remove : program_make)(p, client.broker, NODE_TRANSACTIONS, "x");
}

static void change_id_first(struct program *p)
{
	MUST(p, !change_id(p, p->number));
}

/* A mount that has resent its request takes EEXIST or ENOENT as proof of its own change. */
static void a_repeated_change_of_an_id_waits_for_the_first(struct program *p)
{
	unsigned own = client.broker->idx, held = (own + 1) % p->c->cnt;

	for (unsigned removes = 0; removes < 2; removes++) {
		int64_t end = rules_log(p, HOME_LOG, own)->next_offset;

		fleet_hold(&p->c->fleet.v[held], 0, 300000);
		simcluster_program(p->c, change_id_first, removes);
		UNTIL(p, rules_log(p, HOME_LOG, own)->next_offset > end);
		MUST(p, change_id(p, removes) == (removes ? -ENOENT : -EEXIST));
		MUST(p, rules_log(p, HOME_LOG, own)->watermark > end);
		program_sleep(p, SETTLE_US);
	}
}

/*
 * The coordinator creates an ID for a mount that has no session, so it does not cache its response.
 * That response is lost. The coordinator then answers a later request, before the first is resent.
 */
static void a_first_request_is_recognized_after_a_later_one(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own = client.broker->idx, other = (own + 1) % c->cnt, follower;
	const int64_t delay_us = 4000;
	struct program *first;
	int64_t end;

	if (simcluster_is_controller(&c->fleet.v[other]))
		other = script_another(c, own, other);
	follower = script_another(c, own, other);
	client.broker = &c->fleet.v[other];
	script_isolate(c, other, true);
	UNTIL(p, !c->known.incarnations[other]);
	end = rules_log(p, HOME_LOG, own)->next_offset;
	simnet_set_links(c->fleet.net, delay_us, 0);
	first = simcluster_program(c, change_id_first, 0);
	program_sleep(p, delay_us);
	script_isolate(c, other, false);
	/* The coordinator responds when the follower's acknowledgment arrives. */
	UNTIL(p, rules_log(p, HOME_LOG, follower)->synced.next_offset > end);
	program_sleep(p, delay_us / 2);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 1 });
	program_sleep(p, delay_us);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ 0 });
	UNTIL(p, simcluster_is_live(c, client.broker));
	MUST(p, !program_make(p, client.broker, NODE_TRANSACTIONS, "y") && !first->is_done);
	UNTIL(p, first->is_done);
}

static void each_coordinator_leads_its_data_log(struct program *p)
{
	uint32_t cnt = metadata_find_topic(script_metadata(p->c), HOME_LOG)->partition_cnt;

	MUST(p, !program_open_at(p, client.broker, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "spread\n", 7) && !program_close(p));
	UNTIL(p, metadata_is_spread(script_metadata(p->c)));
	/* A new controller waits several seconds before it moves leaders. */
	program_sleep(p, 10000000);
	for (uint32_t i = 0; i < cnt; i++)
		UNTIL(p, script_leader(p->c, DATA_LOG, i) == script_leader(p->c, HOME_LOG, i));
}

/* ---- Compressed batches ---- */

/* More chunks than one window has. */
#define MIXED_BATCHES 330U

static struct transactions *coordinator(void)
{
	return transactions_for(client.broker->m.fs->host, client.id);
}

/* Moves the partition's leader away from the coordinator, and returns it. */
static unsigned lead_elsewhere(struct program *p)
{
	unsigned own = client.broker->idx, leader = (own + 1) % 3;
	struct buf line = { 0 };

	buf_printf(&line, "reassign " TRANSACT_TOPIC " 0 %u,%u,%u\n", leader + 1, (own + 2) % 3 + 1,
		   own + 1);
	MUST(p, !program_open_at(p, client.broker, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, program_write(p, (const char *)line.data, line.len) >= 0);
	program_close(p);
	buf_fini(&line);
	UNTIL(p, script_leader(p->c, TRANSACT_TOPIC, 0) == leader);
	program_sleep(p, SETTLE_US);
	return leader;
}

/* Stages two plain batches for every eight compressed ones, through that broker. */
static struct txn_lane *stage_mixed(struct program *p, unsigned via)
{
	struct transact_client sender = client;
	struct txn_lane *l;

	sender.socket = NULL;
	sender.broker = &p->c->fleet.v[via];
	for (unsigned i = 0; i < MIXED_BATCHES; i++) {
		struct transact_batch b = { .first_idx = 2 * i,
					    .cnt = 2,
					    .sequence = 2 * i,
					    .key_len = 100,
					    .codec = i % 10 < 2 ? WIRE_PLAIN : WIRE_GZIP + i % 4 };

		MUST(p, !transact_send(&sender, &b, 1));
	}
	transact_disconnect(&sender);
	l = txn_find(coordinator(), client.id)->producer->stage->lanes[0];
	MUST(p, !l->batches[1].is_compressed && l->batches[2].is_compressed);
	/* Quotas count both kinds alike. */
	MUST(p, l->stage->bytes == (uint64_t)MIXED_BATCHES * l->batches[0].len);
	return l;
}

static void request_commit(struct program *p)
{
	struct transact_client committer = client;

	committer.program = p;
	committer.socket = NULL;
	transact_finish(&committer, true);
	transact_disconnect(&committer);
}

static void check_mixed(struct program *p)
{
	const size_t line_len = strlen("0000 000\n");
	struct buf text = { 0 };

	transact_disconnect(&client);
	TRANSACT_RETRY(&client, transact_finish(&client, true));
	/* This succeeds only when the commit is complete. */
	TRANSACT_RETRY(&client, transact_init(&client));
	program_sleep(p, SETTLE_US);
	MUST(p, !script_cat(p, client.broker->idx, NODE_TOPICS, TRANSACT_TOPIC "/0", &text));
	MUST(p, text.len == line_len * 2 * MIXED_BATCHES);
	for (unsigned i = 0; i < 2 * MIXED_BATCHES; i++)
		MUST(p, strtoul((const char *)text.data + i * line_len + 5, NULL, 10) == i);
	buf_fini(&text);
}

/* Starts a commit, and returns the leader while the first window is in flight. */
static unsigned copy_a_part(struct program *p)
{
	unsigned leader = lead_elsewhere(p);
	const struct txn_lane *l = stage_mixed(p, leader);

	simcluster_program(p->c, request_commit, 0);
	UNTIL(p, rules_log(p, TRANSACT_TOPIC, leader)->next_offset > 4);
	MUST(p, !l->target.stored_cnt && l->target.append_cnt > 1 && l->target.sent_cnt < l->cnt);
	return leader;
}

static void a_mixed_commit_survives_a_failover_and_a_new_setting(struct program *p)
{
	copy_a_part(p);
	simcluster_kill(p->c, client.broker->idx, true);
	script_put(p, TRANSACT_TOPIC "/config", "compression.type=lz4\n");
	script_start(p, client.broker->idx);
	check_mixed(p);
}

static void a_mixed_commit_survives_the_loss_of_its_leader(struct program *p)
{
	rules_restart(p, copy_a_part(p), true);
	check_mixed(p);
}

static void a_mixed_commit_survives_a_blackout(struct program *p)
{
	copy_a_part(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simdisk_set_fate(p->c->fleet.v[i].sim, SIMDISK_MIXED);
	simcluster_blackout(p->c);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	UNTIL(p, simcluster_are_mounted(p->c));
	check_mixed(p);
}

/* The leader rejects the first chunk of a window, and would accept the later ones. */
static void no_chunk_overtakes_a_rejected_one(struct program *p)
{
	const struct txn_lane *l = stage_mixed(p, lead_elsewhere(p));

	script_put(p, TRANSACT_TOPIC "/config", "min.insync.replicas=4\n");
	program_sleep(p, SETTLE_US);
	simcluster_program(p->c, request_commit, 0);
	UNTIL(p, l->target.is_in_doubt);
	script_put(p, TRANSACT_TOPIC "/config",
		   "min.insync.replicas=\ncompression.type=uncompressed\n");
	check_mixed(p);
}

static void a_gateway_cannot_send_a_checked_batch(struct program *p)
{
	const struct record rec = { .key_len = RECORD_NULL, .value_len = RECORD_NULL };
	struct txn_checked forged = { .producer = client.producer, .epoch = client.epoch };
	struct buf mem = { 0 }, bytes = { 0 };
	struct expansion x = { 0 };

	memcpy(forged.topic_id, metadata_find_topic(script_metadata(p->c), TRANSACT_TOPIC)->id, 16);
	MUST(p, compressed_build(&x, WIRE_LZ4, &rec, 1, &mem, &forged.batch));
	txn_checked_put(&bytes, &forged);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
		struct call *q = simsocket_begin(s, API_PRODUCE, 7), response;

		out_str(q, client.id);
		out_i16(q, -1);
		out_i32(q, 30000);
		out_cnt(q, 1);
		out_str(q, TRANSACT_TOPIC);
		out_cnt(q, 1);
		out_i32(q, 0);
		out_bytes(q, bytes.data, bytes.len);
		simsocket_send(s);
		MUST(p, simsocket_receive(s, client.timeout_us, &response) == -ENOTCONN);
		simsocket_close(s);
	}
	MUST(p, !transact_finish(&client, true) && record_cnt(p) == 0);
	expansion_fini(&x);
	buf_fini(&mem);
	buf_fini(&bytes);
}

/* ---- Records that a new coordinator finds, but that are not synced ---- */

#define FIRST_LINE "0000 000\n"
#define OTHER_LINE "other\n"

static void append_other(struct program *p)
{
	script_put(p, TRANSACT_TOPIC "/0", OTHER_LINE);
}

/* Moves the partition to a single broker that has no replica of the coordinator's log. */
static unsigned host_apart(struct program *p)
{
	unsigned host = 0;
	char line[64];

	while (script_copy(p->c, HOME_LOG, 0, host))
		host++;
	script_put(p, TRANSACT_TOPIC "/config", "min.insync.replicas=1\nreplication.factor=1\n");
	snprintf(line, sizeof(line), "reassign " TRANSACT_TOPIC " 0 %u\n", host + 1);
	MUST(p, !program_administer(p, "control", line));
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p,
		      script_copy(p->c, TRANSACT_TOPIC, 0, i) == (i == host ? IN_SYNC : NO_COPY));
	program_sleep(p, SETTLE_US);
	return host;
}

/* `request` makes the coordinator append FIRST_LINE. Its successor finds that record, and then the
 * only replica loses it. Another record may take its offset. */
static void lose_found_record(struct program *p, void (*request)(struct program *p))
{
	unsigned host = host_apart(p);
	struct simdisk *disk = p->c->fleet.v[host].sim;
	struct buf text = { 0 };

	program_stop_syncing(p);
	simdisk_hold_syncs(disk, UINT_MAX);
	simcluster_program(p->c, request, 0);
	UNTIL(p, script_end_of(p->c, TRANSACT_TOPIC, 0, host) == 1);
	transact_disconnect(&client);
	rules_restart(p, client.broker->idx, false);
	program_sleep(p, 4 * SETTLE_US);
	MUST(p, rules_log(p, TRANSACT_TOPIC, host)->synced.next_offset == 0);
	simcluster_kill(p->c, host, true);
	simdisk_let_go(disk);
	simcluster_program(p->c, append_other, 0);
	script_start(p, host);
	UNTIL(p, script_end_of(p->c, TRANSACT_TOPIC, 0, host) == 2);
	program_sleep(p, SETTLE_US);
	MUST(p, !script_cat(p, host, NODE_TOPICS, TRANSACT_TOPIC "/0", &text));
	MUST(p, text.len == strlen(FIRST_LINE OTHER_LINE));
	buf_fini(&text);
}

static void a_found_batch_survives_a_power_loss(struct program *p)
{
	stage(0, 0);
	lose_found_record(p, request_commit);
}

static void commit_through_mount(struct program *p)
{
	MUST(p, !program_open_at(p, client.broker, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !program_write(p, "begin", 5));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/" TRANSACT_TOPIC "/0", FIRST_LINE));
	MUST(p, program_write(p, "commit", 6) == -ENOTCONN);
}

static void a_found_part_of_an_intent_survives_a_power_loss(struct program *p)
{
	MUST(p, !change_id(p, false));
	lose_found_record(p, commit_through_mount);
}

static void reject_first(struct program *p)
{
	MUST(p, !program_open_at(p, client.broker, NODE_GROUPS, "g/reject", O_WRONLY));
	MUST(p, program_write(p, "in 0 0 bad\n", 11) == -ENOTCONN);
}

static void a_found_dead_letter_survives_a_power_loss(struct program *p)
{
	script_make_topic(p, "in", 1);
	script_put(p, "in/0", FIRST_LINE);
	MUST(p, !program_make(p, p->b, NODE_GROUPS, "g"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "dlq=" TRANSACT_TOPIC "\n"));
	lose_found_record(p, reject_first);
}

/* ---- Records that are deleted during their commit ---- */

/* The age at which a partition would forget an idle sender, and some more. */
#define FORGET_US 70000000
#define FILLER_CNT 1500

static int64_t leader_end(struct program *p, const char *topic)
{
	return script_end_of(p->c, topic, 0, script_leader(p->c, topic, 0));
}

static int64_t sender_age_ms(struct program *p, unsigned i)
{
	const struct store *s = p->c->fleet.v[i].m.fs->host->store;

	return store_steady_ms(s) -
	       store_sequences_expiry(s, rules_log(p, TRANSACT_TOPIC, i)).broker_ms;
}

/* The broker that is neither `down` nor the partition's leader. */
static struct fleet_broker *not_leading(struct program *p, unsigned down)
{
	return &p->c->fleet.v[script_another(p->c, down, script_leader(p->c, TRANSACT_TOPIC, 0))];
}

/* Lets the sender of the first record grow old, and deletes that record. */
static void outlast_and_delete(struct program *p, struct fleet_broker *writer)
{
	struct buf filler = { 0 };

	program_sleep(p, FORGET_US);
	for (unsigned i = 0; i < FILLER_CNT / 5; i++)
		buf_put(&filler, "x\n", 2);
	/* A forwarded append has a sender, which makes the leader look for expired ones. */
	MUST(p, !program_open(p, writer, TRANSACT_TOPIC, "0", O_WRONLY));
	for (unsigned i = 0; i < 5; i++)
		MUST(p, !program_write(p, (const char *)filler.data, filler.len));
	MUST(p, !program_close(p));
	buf_fini(&filler);
	MUST(p, !program_administer(p, "control", "delete-records " TRANSACT_TOPIC " 0 1000\n"));
}

static void expect_senders_to_age(struct program *p)
{
	program_sleep(p, FORGET_US / 2);
	script_put(p, TRANSACT_TOPIC "/0", OTHER_LINE);
	program_sleep(p, SETTLE_US);
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, !rules_log(p, TRANSACT_TOPIC, i) || sender_age_ms(p, i) < 100000);
}

/* The commit stays unfinished, because its second topic accepts no records. */
static void a_deleted_record_is_not_appended_again(struct program *p)
{
	lead_elsewhere(p);
	script_make_topic(p, "stuck", 1);
	stage(0, 0);
	client.topic = "stuck";
	MUST(p, !transact_begin(&client));
	stage(0, 0);
	script_put(p, "stuck/config", "min.insync.replicas=4\n");
	program_sleep(p, SETTLE_US);
	simcluster_program(p->c, request_commit, 0);
	UNTIL(p, leader_end(p, TRANSACT_TOPIC) == 1);
	transact_disconnect(&client);
	outlast_and_delete(p, client.broker);
	rules_restart(p, client.broker->idx, false);
	script_put(p, "stuck/config", "min.insync.replicas=\n");
	/* This succeeds only when the commit is complete. */
	TRANSACT_RETRY(&client, transact_init(&client));
	MUST(p, leader_end(p, "stuck") == 1 && leader_end(p, TRANSACT_TOPIC) == 1 + FILLER_CNT);
	expect_senders_to_age(p);
}

/* Moves a partition of a topic with one replica. */
static void move_to(struct program *p, const char *topic, unsigned partition, unsigned i)
{
	char line[64];

	snprintf(line, sizeof(line), "reassign %s %u %u\n", topic, partition, i + 1);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, script_leader(p->c, topic, partition) == i);
	program_sleep(p, SETTLE_US);
}

/* The next coordinator cannot finish the letter, because the original record is offline. */
static void a_deleted_dead_letter_is_not_appended_again(struct program *p)
{
	const unsigned old = client.broker->idx;

	lead_elsewhere(p);
	transact_disconnect(&client);
	script_make_topic(p, "in", 1);
	script_put(p, "in/config", "replication.factor=1\n");
	move_to(p, "in", 0, old);
	script_put(p, "in/0", FIRST_LINE);
	MUST(p, !program_make(p, client.broker, NODE_GROUPS, "g"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "dlq=" TRANSACT_TOPIC "\n"));
	simcluster_program(p->c, reject_first, 0);
	UNTIL(p, leader_end(p, TRANSACT_TOPIC) == 1);
	simcluster_kill(p->c, old, false);
	outlast_and_delete(p, not_leading(p, old));
	script_start(p, old);
	UNTIL(p, script_saw(p->c, "dead-lettered in 0 0"));
	MUST(p, leader_end(p, TRANSACT_TOPIC) == 1 + FILLER_CNT);
	expect_senders_to_age(p);
}

#define LETTER_FOR(topic) "{\"value\":\"a\",\"headers\":{\"dlq.topic\":\"" topic "\"}}\n"

static void redrive_all(struct program *p)
{
	MUST(p, !program_open(p, client.broker, "dead", "redrive", O_WRONLY));
	program_write(p, "start\n", 6);
}

/* The second coordinator finds one batch, but the other target is offline. The third one cannot. */
static void a_deleted_redriven_record_is_not_appended_again(struct program *p)
{
	const unsigned old = client.broker->idx;
	const unsigned next = script_another(p->c, old, old);

	transact_disconnect(&client);
	script_put(p, TRANSACT_TOPIC "/config", "replication.factor=1\n");
	move_to(p, TRANSACT_TOPIC, 0, script_another(p->c, old, next));
	script_make_topic(p, "dead", 1);
	script_make_topic(p, "in", 1);
	script_put(p, "in/config", "replication.factor=1\n");
	move_to(p, "in", 0, old);
	script_put(p, "dead/0.json", LETTER_FOR(TRANSACT_TOPIC) LETTER_FOR("in"));
	simcluster_program(p->c, redrive_all, 0);
	UNTIL(p, leader_end(p, TRANSACT_TOPIC) == 1);
	simcluster_kill(p->c, old, false);
	outlast_and_delete(p, not_leading(p, old));
	MUST(p, script_coordinator(p->c) == next);
	simcluster_kill(p->c, next, false);
	simcluster_start(p->c, next);
	script_start(p, old);
	UNTIL(p, script_saw(p->c, "redrove 2 of 2"));
	MUST(p, leader_end(p, TRANSACT_TOPIC) == 1 + FILLER_CNT && leader_end(p, "in") == 1);
}

#define JSON_FILE TRANSACT_TOPIC "/producers/a.json"
#define JSON_LINES "{\"partition\":0,\"value\":\"a\"}\n{\"partition\":1,\"value\":\"b\"}\n"

static void write_json(struct program *p)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[p->number], NODE_TOPICS, JSON_FILE, O_WRONLY));
	MUST(p, program_write_at(p, JSON_LINES, strlen(JSON_LINES), 0) == -ENOTCONN);
}

/* The second partition is offline with the first coordinator, and the writer never returns. */
static void a_deleted_share_is_not_appended_again(struct program *p)
{
	unsigned old, next;

	transact_disconnect(&client);
	script_put(p, TRANSACT_TOPIC "/config", "replication.factor=1\nnum.partitions=2\n");
	MUST(p, !program_open_at(p, client.broker, NODE_TOPICS, JSON_FILE, O_WRONLY));
	MUST(p, !program_close(p));
	program_sleep(p, SETTLE_US);
	old = script_leader(p->c, PRODUCERS_LOG, 0);
	next = script_another(p->c, old, old);
	move_to(p, TRANSACT_TOPIC, 0, script_another(p->c, old, next));
	move_to(p, TRANSACT_TOPIC, 1, old);
	simcluster_program(p->c, write_json, old);
	UNTIL(p, leader_end(p, TRANSACT_TOPIC) == 1);
	simcluster_kill(p->c, old, false);
	outlast_and_delete(p, not_leading(p, old));
	/* The second coordinator may have found the share. */
	MUST(p, script_leader(p->c, PRODUCERS_LOG, 0) == next);
	simcluster_kill(p->c, next, false);
	simcluster_start(p->c, next);
	script_start(p, old);
	program_sleep(p, FORGET_US * 3LL / 4);
	expect_senders_to_age(p);
	MUST(p, !program_open_at(p, &p->c->fleet.v[old], NODE_TOPICS, JSON_FILE, O_WRONLY));
	MUST(p, program_size(p) == (int64_t)strlen(JSON_LINES));
	MUST(p, leader_end(p, TRANSACT_TOPIC) == 1 + FILLER_CNT + 1);
	MUST(p, script_end_of(p->c, TRANSACT_TOPIC, 1, old) == 1);
}

/* ---- A coordinator that is cut off ---- */

static void a_deposed_coordinator_confirms_no_abort(struct program *p)
{
	MUST(p, !change_id(p, false));
	MUST(p, !program_open_at(p, client.broker, NODE_TRANSACTIONS, "x/control", O_WRONLY));
	MUST(p, !program_write(p, "abort", 5));
	client.broker->options.config.request_timeout_ms = 2000;
	client.broker->m.fs->host->parts->timeout_ms = 2000;
	script_isolate(p->c, client.broker->idx, true);
	MUST(p, program_write(p, "abort", 5) == -EHOSTUNREACH);
	script_isolate(p->c, client.broker->idx, false);
}

/* ---- A new coordinator ---- */

/* Kills the coordinator while another mount has a transaction open. Returns the end of its log. */
static int64_t fail_over(struct program *p)
{
	const unsigned old = client.broker->idx;
	int64_t end;

	MUST(p, !transact_finish(&client, false) && !change_id(p, false));
	transact_disconnect(&client);
	MUST(p, !program_open_at(p, &p->c->fleet.v[script_another(p->c, old, old)],
				 NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !program_write(p, "begin", 5));
	program_sleep(p, SETTLE_US);
	end = leader_end(p, HOME_LOG);
	simcluster_kill(p->c, old, false);
	UNTIL(p, script_coordinator(p->c) != old && script_coordinator(p->c) < p->c->cnt);
	return end;
}

/* Until a record of the new epoch is durable, a replica with the decision can still be elected. */
static void expect_settled(struct program *p, int64_t inherited_end)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, i == client.broker->idx ||
				rules_log(p, HOME_LOG, i)->synced.next_offset > inherited_end);
	script_start(p, client.broker->idx);
}

static void an_abort_by_a_failover_is_final(struct program *p)
{
	int64_t end = fail_over(p);

	MUST(p, program_write(p, "commit", 6) == -ECONNABORTED);
	expect_settled(p, end);
}

static void the_state_after_a_failover_is_final(struct program *p)
{
	int64_t end = fail_over(p);
	char text[200];

	UNTIL(p, !program_look(p, NODE_TRANSACTIONS, "x/state", 0, text, sizeof(text)));
	MUST(p, strstr(text, "\"none\""));
	expect_settled(p, end);
}

/* ---- transaction.version 2 ---- */

/* Leaves no transaction open. */
static void switch_to_v2(struct program *p)
{
	client.is_v2 = true;
	MUST(p, !transact_finish(&client, false) && client.epoch == 1);
}

/* Otherwise the next batch would begin the transaction again, without the lost one. */
static void an_implicit_begin_survives_a_power_loss(struct program *p)
{
	switch_to_v2(p);
	stage(0, 0);
	restart(p, true);
	MUST(p, transact_offsets(&client, "g", 0) == ERROR_TRANSACTION_ABORTABLE);
	/* This is the first EndTxn on its connection. */
	MUST(p, transact_finish(&client, true) == ERROR_CONCURRENT_TRANSACTIONS);
	MUST(p, transact_finish(&client, true) == ERROR_TRANSACTION_ABORTABLE);
	MUST(p, !transact_finish(&client, false) && record_cnt(p) == 0);
}

static void the_last_epoch_is_followed_by_a_new_producer_id(struct program *p)
{
	const int64_t first = client.producer;
	struct txn_id *id;

	switch_to_v2(p);
	id = txn_find(coordinator(), client.id);
	id->producer->s.epoch = client.epoch = INT16_MAX - 1;
	stage(0, 0);
	for (unsigned i = 0; i < 2; i++) {
		client.producer = first;
		client.epoch = INT16_MAX - 1;
		TRANSACT_RETRY(&client, transact_finish(&client, true));
		MUST(p, client.producer == first + 1 && client.epoch == 0);
		transact_disconnect(&client);
		rules_restart(p, client.broker->idx, true);
	}
	TRANSACT_RETRY(&client, transact_send(&client, &(struct transact_batch){ .cnt = 1 }, 1));
	TRANSACT_RETRY(&client, transact_finish(&client, true));
	UNTIL(p, record_cnt(p) == 2);
}

static const struct script all[] = {
	RULE(each_coordinator_leads_its_data_log, 3),
	RULE(a_mixed_commit_survives_a_failover_and_a_new_setting, 3),
	RULE(a_mixed_commit_survives_the_loss_of_its_leader, 3),
	RULE(a_mixed_commit_survives_a_blackout, 3),
	RULE(no_chunk_overtakes_a_rejected_one, 3),
	RULE(a_gateway_cannot_send_a_checked_batch, 3),
	RULE(a_found_batch_survives_a_power_loss, 5),
	RULE(a_found_part_of_an_intent_survives_a_power_loss, 5),
	RULE(a_found_dead_letter_survives_a_power_loss, 5),
	RULE(a_deleted_record_is_not_appended_again, 3),
	RULE(a_deleted_dead_letter_is_not_appended_again, 3),
	RULE(a_deleted_redriven_record_is_not_appended_again, 3),
	RULE(a_deleted_share_is_not_appended_again, 3),
	RULE(a_deposed_coordinator_confirms_no_abort, 3),
	RULE(an_abort_by_a_failover_is_final, 3),
	RULE(the_state_after_a_failover_is_final, 3),
	RULE(an_implicit_begin_survives_a_power_loss, 1),
	RULE(the_last_epoch_is_followed_by_a_new_producer_id, 1),
	RULE(the_last_epoch_is_followed_by_a_new_producer_id, 3),
	RULE(a_repeated_change_of_an_id_waits_for_the_first, 3),
	RULE(a_first_request_is_recognized_after_a_later_one, 3),
	RULE(a_delayed_end_leaves_the_next_transaction_open, 1),
	RULE(a_delayed_end_leaves_the_next_transaction_open, 3),
	RULE(an_unreplicated_batch_is_not_reported_as_missing, 3),
	RULE(each_response_follows_a_sync, 3),
	RULE(no_record_precedes_the_decision, 3),
	RULE(no_record_precedes_the_decision, 1),
	RULE(an_open_transaction_survives_a_trim_and_a_crash, 1),
	RULE(a_power_loss_aborts_an_open_transaction, 1),
	RULE(a_commit_survives_a_power_loss, 1),
	RULE(an_unknown_member_stages_no_offset, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}

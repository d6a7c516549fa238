/*
 * Scripted tests for transactions and resumable producers in a cluster of complete brokers
 * (tests/sim/lib/simcluster.h). Each script reproduces a defect of topicfs or of another system.
 *
 *   exactly_once NAME [SEED]      prints the history of one script
 */
#include "tests/sim/kafka/simtransact.h"

#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define CLIENTS 3U
/* The most clock reads that an idle broker may make in 300 ms. */
#define LOOKS_MAX 600U
/* After a spread, a waiting commit is retried every 2 ms, with about ten clock reads each time. */
#define RETRY_LOOKS 1500U

/* ---- Clients and helpers ---- */

/* A program with a session of the transactional ID x. The script tells it what to write. */
static struct client {
	unsigned mount;
	const char *path; /* below x/; NULL for the open file `control` */
	const char *text;
	int r;
	enum { RESTS, ASKED, ENDS, ENDED } state;
} clients[CLIENTS];

static void serve(struct program *p)
{
	struct client *k = &clients[p->number];
	char path[40];

	k->r = program_open_at(p, &p->c->fleet.v[k->mount], NODE_TRANSACTIONS, "x/control", O_RDWR);
	k->state = RESTS;
	for (bool is_open = !k->r; k->state != ENDS; program_sleep(p, 20)) {
		if (k->state != ASKED)
			continue;
		snprintf(path, sizeof(path), "x/%s", k->path ? k->path : "");
		if (is_open)
			k->r = k->path ? program_tell(p, NODE_TRANSACTIONS, path, k->text)
				       : program_write(p, k->text, strlen(k->text));
		k->state = RESTS;
	}
	program_close(p);
	k->state = ENDED;
}

/* Makes client n write text, without waiting for the result. */
static void ask(struct program *p, unsigned n, const char *path, const char *text)
{
	UNTIL(p, clients[n].state == RESTS);
	clients[n].path = path;
	clients[n].text = text;
	clients[n].state = ASKED;
}

/* Waits for the result of client n's last request. */
static int result(struct program *p, unsigned n)
{
	UNTIL(p, clients[n].state == RESTS);
	return clients[n].r;
}

static int tell(struct program *p, unsigned n, const char *path, const char *text)
{
	ask(p, n, path, text);
	return result(p, n);
}

/* Begins a session for client n on that mount. */
static void enter(struct program *p, unsigned n, unsigned mount)
{
	clients[n] = (struct client){ .mount = mount, .state = ASKED };
	simcluster_program(p->c, serve, n);
	MUST(p, !result(p, n));
}

static void leave(struct program *p, unsigned n)
{
	UNTIL(p, clients[n].state == RESTS);
	clients[n].state = ENDS;
	UNTIL(p, clients[n].state == ENDED);
}

/* Creates the topic `out` with one partition per broker, the group g and the ID x. */
static void found(struct program *p)
{
	struct fleet_broker *b;

	script_make_topic(p, "out", p->c->cnt);
	b = program_mount(p);
	MUST(p, !program_make(p, b, NODE_GROUPS, "g"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "commit=manual\n"));
	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "x"));
	UNTIL(p, script_coordinator(p->c) < p->c->cnt);
}

/*
 * Returns a partition of `out` that another broker leads. If far is set, that leader also has no
 * replica of the coordinator's log.
 */
static unsigned led_elsewhere(struct simcluster *c, unsigned broker, bool far)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (script_leader(c, "out", i) != broker &&
		    !(far &&
		      script_copy(c, "__consumer_offsets", c->home, script_leader(c, "out", i))))
			return i;
	simcluster_fail(c, "there is no such partition");
}

/* Returns the path, relative to x/, of that partition of `out`. */
static const char *path_of(unsigned partition)
{
	static char path[CLIENTS][40];
	static unsigned next;

	next = (next + 1) % CLIENTS;
	snprintf(path[next], sizeof(path[next]), "topics/out/%u", partition);
	return path[next];
}

/* Reads to the end of the file, where the read waits for records that were just committed. */
static void read_out(struct program *p, struct fleet_broker *b, unsigned partition, char ret[80])
{
	size_t len = 0;
	char path[40];
	int r;

	snprintf(path, sizeof(path), "out/%u", partition);
	MUST(p, !program_open_at(p, b, NODE_TOPICS, path, O_RDONLY));
	while ((r = program_read(p, len)) > 0) {
		MUST(p, len + (unsigned)r < 80);
		memcpy(ret + len, p->data, (size_t)r);
		len += (size_t)r;
	}
	ret[len] = '\0';
	MUST(p, !r && !program_close(p));
}

/* Checks that every live mount without a lagging replica shows exactly `want`. */
static void expect(struct program *p, unsigned partition, const char *want)
{
	struct open_file own = program_put_aside(p);
	struct fleet_broker *mount = p->b;
	char text[80];

	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct fleet_broker *b = &p->c->fleet.v[i];

		if (!simcluster_is_live(p->c, b) ||
		    script_copy(p->c, "out", partition, i) == OLD_COPY)
			continue;
		read_out(p, b, partition, text);
		if (strcmp(text, want) != 0)
			simcluster_fail(p->c, "mount %u shows \"%s\" of partition %u", i + 1, text,
					partition);
	}
	p->b = mount;
	program_take_up(p, &own);
}

/* ---- A commit that waits for other brokers ---- */

static void look_at_offset(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];
	char text[20];

	p->b = b;
	p->life = b->lives;
	MUST(p, !program_look(p, NODE_GROUPS, "g/offsets/kept-a/0", 0, text, sizeof(text)));
	MUST(p, !strcmp(text, "0\n"));
}

/* A read of the group's offset waits for the commit, without spinning, and sees the new value. */
static void offset_asked_for_while_a_commit_waits(struct program *p)
{
	struct program *looks;
	uint64_t looks_at;
	unsigned own;

	/* A probation would move the coordinator and abort the transaction. */
	for (unsigned i = 0; i < p->c->cnt; i++)
		p->c->fleet.v[i].options.config.broker_lag_ms = 1000;
	found(p);
	own = script_coordinator(p->c);
	enter(p, 0, own);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, "offsets/g", "kept-a 0 0\n"));
	script_isolate(p->c, own, true);
	ask(p, 0, NULL, "commit");
	program_sleep(p, 10000);
	looks = simcluster_program(p->c, look_at_offset, own);
	looks_at = p->c->fleet.v[own].looks;
	program_sleep(p, 300000);
	MUST(p, clients[0].state == ASKED && !looks->is_done);
	MUST(p, p->c->fleet.v[own].looks - looks_at <
			LOOKS_MAX + (metadata_is_spread(script_metadata(p->c)) ? RETRY_LOOKS : 0));
	script_isolate(p->c, own, false);
	MUST(p, !result(p, 0));
	leave(p, 0);
}

/* ---- Delayed commits (KIP-890) ---- */

/* A commit is delayed in the network until a new session has begun a transaction. */
static void delayed_commit_and_a_later_transaction(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, far;

	found(p);
	own = script_coordinator(c);
	far = script_another(c, own, own);
	/* The coordinator would lose its session if it did not hear the controller. */
	if (simcluster_is_controller(&c->fleet.v[far]))
		far = script_another(c, own, far);
	enter(p, 0, far);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(0), "one\n"));
	script_cut(c, far, own, true);
	ask(p, 0, NULL, "commit");
	program_sleep(p, 50000);
	enter(p, 1, own);
	MUST(p, !tell(p, 1, NULL, "begin") && !tell(p, 1, path_of(0), "two\n"));
	script_cut(c, far, own, false);
	MUST(p, result(p, 0) == -ESTALE);
	expect(p, 0, "");
	MUST(p, !tell(p, 1, NULL, "commit"));
	expect(p, 0, "two\n");
	leave(p, 0);
	leave(p, 1);
}

/*
 * Every message is duplicated and many are delayed, so a commit can arrive in a later transaction.
 */
static void repeated_commit_and_a_later_transaction(struct program *p)
{
	unsigned own;

	found(p);
	own = script_coordinator(p->c);
	enter(p, 0, script_another(p->c, own, own));
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ .twice = 1, .slow = 3 });
	for (unsigned i = 0; i < 12; i++) {
		bool is_kept = i % 4 == 3;

		MUST(p, !tell(p, 0, NULL, "begin"));
		MUST(p, !tell(p, 0, path_of(0), is_kept ? "kept\n" : "dropped\n"));
		program_sleep(p, (int64_t)program_rnd(p, 300000));
		MUST(p, !tell(p, 0, NULL, is_kept ? "commit" : "abort"));
	}
	expect(p, 0, "kept\nkept\nkept\n");
	leave(p, 0);
}

/* ---- Coordinator failover ---- */

/* The new coordinator does not know the open transaction, and must not commit a part of it. */
static void coordinator_that_forgets_the_beginning(struct program *p)
{
	unsigned own;

	found(p);
	own = script_coordinator(p->c);
	enter(p, 0, script_another(p->c, own, own));
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(0), "one\n"));
	simcluster_kill(p->c, own, false);
	MUST(p, tell(p, 0, path_of(1), "one\n") == -ECONNABORTED);
	MUST(p, tell(p, 0, "offsets/g", "kept-a 0 0\n") == -ECONNABORTED);
	MUST(p, tell(p, 0, NULL, "commit") == -ECONNABORTED);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(1), "two\n"));
	MUST(p, !tell(p, 0, NULL, "commit"));
	expect(p, 0, "");
	expect(p, 1, "two\n");
	script_start(p, own);
	leave(p, 0);
}

/* The coordinator crashes after the commit point, with one partition not yet written. */
static void coordinator_that_changes_in_the_middle(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, part;

	found(p);
	own = script_coordinator(c);
	part = led_elsewhere(c, own, true);
	enter(p, 0, script_another(c, own, script_leader(c, "out", part)));
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(part), "one\n"));
	MUST(p, !tell(p, 0, "offsets/g", "kept-a 0 0\n"));
	script_cut(c, own, script_leader(c, "out", part), true);
	ask(p, 0, NULL, "commit");
	program_sleep(p, 50000);
	MUST(p, clients[0].state == ASKED);
	simcluster_kill(c, own, false);
	MUST(p, !result(p, 0));
	expect(p, part, "one\n");
	script_cut(c, own, script_leader(c, "out", part), false);
	script_start(p, own);
	leave(p, 0);
}

/* Whether all replicas of that partition of `out` have cnt records. */
static bool is_everywhere(struct simcluster *c, unsigned partition, int64_t cnt)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (script_copy(c, "out", partition, i) &&
		    script_end_of(c, "out", partition, i) != cnt)
			return false;
	return true;
}

/* Restarts the brokers so that request timeouts and offset compaction take only seconds. */
static void hurry(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct config *config = &p->c->fleet.v[i].options.config;

		config->offsets_segment_bytes = 1024;
		config->clean_check_ms = 500;
		config->request_timeout_ms = 2000;
		simcluster_kill(p->c, i, false);
		script_start(p, i);
	}
	UNTIL(p, simcluster_is_whole(p->c));
}

/*
 * The intent is not replicated in time, so the client learns that the outcome is unknown. When the
 * transaction commits later, `state` reports it, so the client need not write the records again.
 */
static void commit_that_nobody_knew_of(struct program *p)
{
	struct simcluster *c = p->c;
	char text[200];
	unsigned own;

	hurry(p);
	found(p);
	own = script_coordinator(c);
	enter(p, 0, own);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(own), "one\n"));
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != own)
			simcluster_kill(c, i, false);
	MUST(p, tell(p, 0, NULL, "commit") == -EHOSTUNREACH);
	p->b = &c->fleet.v[own];
	p->life = p->b->lives;
	MUST(p, !program_look(p, NODE_TRANSACTIONS, "x/state", 0, text, sizeof(text)));
	MUST(p, strstr(text, "\"committing\""));
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != own)
			script_start(p, i);
	UNTIL(p, is_everywhere(c, own, 1));
	MUST(p, script_coordinator(c) == own);
	UNTIL(p, !program_look(p, NODE_TRANSACTIONS, "x/state", 0, text, sizeof(text)) &&
			 !strstr(text, "\"committing\""));
	MUST(p, strstr(text, "\"committed\":1"));
	leave(p, 0);
}

/*
 * One partition of a transaction waits for replicas. Meanwhile, the group commits so often that
 * compaction removes the transaction's offset commit. The next coordinator must finish the
 * transaction without applying that old offset again.
 */
static void offsets_since(struct program *p, const char *line, const char *offset)
{
	struct simcluster *c = p->c;
	unsigned own, part, to;
	char text[20];

	hurry(p);
	found(p);
	MUST(p, !program_config(p, program_mount(p), "out", "min.insync.replicas=3\n"));
	script_make_topic(p, "in", 1);
	script_put(p, "in/0", "one\ntwo\nthree\n");
	own = script_coordinator(c);
	part = led_elsewhere(c, own, true);
	to = script_leader(c, "out", part);
	enter(p, 0, script_another(c, own, to));
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(part), "one\n"));
	MUST(p, !tell(p, 0, "offsets/g", "in 0 1\n"));
	simcluster_kill(c, to, false);
	ask(p, 0, NULL, "commit");
	p->b = &c->fleet.v[script_another(c, own, to)];
	p->life = p->b->lives;
	for (unsigned i = 0; i < 100; i++)
		MUST(p, !program_tell(p, NODE_GROUPS, "g/commit", line));
	program_sleep(p, 10000000);
	simcluster_kill(c, own, false);
	MUST(p, !result(p, 0));
	UNTIL(p, !program_look(p, NODE_GROUPS, "g/offsets/in/0", 0, text, sizeof(text)));
	MUST(p, !strcmp(text, offset));
	script_start(p, to);
	script_start(p, own);
	UNTIL(p, is_everywhere(c, part, 1));
	expect(p, part, "one\n");
	leave(p, 0);
}

static void offsets_committed_since(struct program *p)
{
	offsets_since(p, "in 0 3\n", "3\n");
}

static void offsets_moved_back_since(struct program *p)
{
	offsets_since(p, "in 0 0\n", "0\n");
}

/*
 * All replicas of a partition crash after they store the transaction's records, but before the
 * coordinator gets the acknowledgment. They return so much later that they have forgotten the
 * sender.
 */
static void part_stored_long_ago(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, part = 0;

	hurry(p);
	found(p);
	own = script_coordinator(c);
	while (script_copy(c, "out", part, own))
		part++;
	enter(p, 0, own);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(part), "one\n"));
	ask(p, 0, NULL, "commit");
	UNTIL(p, is_everywhere(c, part, 1));
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].m.ahead_us += 20 * 60000000LL;
		if (script_copy(c, "out", part, i))
			simcluster_kill(c, i, false);
	}
	program_sleep(p, 5000000);
	for (unsigned i = 0; i < c->cnt; i++)
		if (!c->fleet.v[i].is_up)
			script_start(p, i);
	UNTIL(p, simcluster_is_whole(c));
	program_sleep(p, 5000000);
	expect(p, part, "one\n");
	leave(p, 0);
}

/* KIP-1228: an append from the previous coordinator arrives after the new one has finished. */
static void part_from_an_old_coordinator(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, part, to;

	found(p);
	own = script_coordinator(c);
	part = led_elsewhere(c, own, true);
	to = script_leader(c, "out", part);
	enter(p, 0, script_another(c, own, to));
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(part), "one\n"));
	script_cut(c, own, to, true);
	ask(p, 0, NULL, "commit");
	program_sleep(p, 50000);
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != own && i != to)
			script_cut(c, own, i, true);
	MUST(p, !result(p, 0) && script_coordinator(c) != own);
	script_isolate(c, own, false);
	UNTIL(p, simcluster_is_live(c, &c->fleet.v[own]) &&
			 script_copy(c, "out", part, own) != OLD_COPY);
	expect(p, part, "one\n");
	leave(p, 0);
}

/* ---- A log that loses its tail ---- */

/*
 * Only the leader stores a transaction's records, and then it crashes. No reader has seen them, and
 * they are sent again to the next leader. The high watermark serves as Kafka's last stable offset
 * here.
 */
static void part_that_is_cut_off_again(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, part, to, third;

	found(p);
	own = script_coordinator(c);
	part = led_elsewhere(c, own, false);
	to = script_leader(c, "out", part);
	third = script_another(c, own, to);
	enter(p, 0, own);
	MUST(p, !tell(p, 0, NULL, "begin") && !tell(p, 0, path_of(part), "one\n"));
	ask(p, 0, NULL, "commit");
	UNTIL(p, script_end_of(c, "out", part, to) == 1);
	script_cut(c, to, own, true);
	script_cut(c, to, third, true);
	program_sleep(p, 20000);
	MUST(p,
	     script_end_of(c, "out", part, own) == 0 && script_end_of(c, "out", part, third) == 0);
	simcluster_kill(c, to, false);
	MUST(p, !result(p, 0));
	expect(p, part, "one\n");
	script_cut(c, to, own, false);
	script_cut(c, to, third, false);
	script_start(p, to);
	UNTIL(p, simcluster_is_whole(c));
	expect(p, part, "one\n");
	leave(p, 0);
}

/* ---- Kafka producers ---- */

/* Starts a producer, and returns the coordinator. */
static unsigned start_kafka(struct program *p, struct transact_client *k)
{
	*k = (struct transact_client){
		.program = p, .id = "k", .producer = -1, .epoch = -1, .timeout_us = 200000
	};
	script_make_topic(p, TRANSACT_TOPIC, 1);
	UNTIL(p, !transact_retries(k, transact_init(k)));
	UNTIL(p, simcluster_is_whole(p->c));
	return script_coordinator(p->c);
}

static void use_broker(struct transact_client *k, unsigned i)
{
	transact_disconnect(k);
	k->broker = &k->program->c->fleet.v[i];
}

static void stage_one(struct transact_client *k, uint32_t sequence)
{
	struct transact_batch b = { .transaction = sequence, .cnt = 1, .sequence = sequence };

	UNTIL(k->program, !transact_retries(k, transact_begin(k)));
	UNTIL(k->program, !transact_retries(k, transact_send(k, &b, 1)));
	MUST(k->program, b.offset == sequence);
}

/* A forwarded commit is delayed until its retry has succeeded and the next transaction is open. */
static void kafka_commit_delayed_into_the_next_transaction(struct program *p)
{
	struct transact_client k;
	unsigned own = start_kafka(p, &k), far = script_another(p->c, own, own);

	use_broker(&k, far);
	stage_one(&k, 0);
	/* On a new connection, only the check of forwarded requests protects the transaction. */
	use_broker(&k, far);
	script_cut(p->c, far, own, true);
	MUST(p, transact_finish(&k, true) == -ETIMEDOUT);
	use_broker(&k, own);
	UNTIL(p, !transact_retries(&k, transact_finish(&k, true)));
	stage_one(&k, 1);
	script_cut(p->c, far, own, false);
	program_sleep(p, 3000000);
	MUST(p, !transact_finish(&k, false));
	MUST(p, script_end_of(p->c, TRANSACT_TOPIC, 0, own) == 1);
	transact_disconnect(&k);
}

/* A deposed coordinator must not mistake a commit for a retry of the last one that it knows. */
static void kafka_commit_at_a_deposed_coordinator(struct program *p)
{
	struct transact_client k;
	unsigned own = start_kafka(p, &k), other = script_another(p->c, own, own);

	stage_one(&k, 0);
	MUST(p, !transact_finish(&k, true));
	/* The retry makes the commit's cleanup durable, so nothing is left to wait for. */
	program_sleep(p, 3000000);
	MUST(p, !transact_finish(&k, true));
	/* A broker that has noticed its isolation would reject the commit for that reason. */
	p->c->fleet.v[own].options.config.session_timeout_ms = CLUSTER_HEAL_US / 1000;
	script_isolate(p->c, own, true);
	use_broker(&k, other);
	stage_one(&k, 1);
	use_broker(&k, own);
	MUST(p, transact_retries(&k, transact_finish(&k, true)));
	use_broker(&k, other);
	UNTIL(p, !transact_retries(&k, transact_finish(&k, true)));
	MUST(p, script_end_of(p->c, TRANSACT_TOPIC, 0, other) == 2);
	p->c->fleet.v[own].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
	script_isolate(p->c, own, false);
	transact_disconnect(&k);
}

/* The coordinator crashes after it has copied some of a transaction's chunks. */
static void kafka_coordinator_crashes_while_it_copies(struct program *p)
{
	struct transact_batch b = { .cnt = 2, .key_len = 300000 };
	struct transact_client k;
	unsigned own = start_kafka(p, &k), leader;

	MUST(p, !transact_begin(&k));
	for (; b.sequence < 16; b.sequence += b.cnt)
		MUST(p, !transact_send(&k, &b, 1));
	leader = script_leader(p->c, TRANSACT_TOPIC, 0);
	k.timeout_us = 500;
	use_broker(&k, own);
	MUST(p, transact_finish(&k, true) == -ETIMEDOUT);
	UNTIL(p, script_end_of(p->c, TRANSACT_TOPIC, 0, leader) >= 4);
	MUST(p, script_end_of(p->c, TRANSACT_TOPIC, 0, leader) < 16);
	simcluster_kill(p->c, own, false);
	k.timeout_us = CLUSTER_HEAL_US;
	use_broker(&k, script_another(p->c, own, own));
	UNTIL(p, !transact_retries(&k, transact_finish(&k, true)));
	leader = script_leader(p->c, TRANSACT_TOPIC, 0);
	MUST(p, script_end_of(p->c, TRANSACT_TOPIC, 0, leader) == 16);
	script_start(p, own);
	transact_disconnect(&k);
}

/* The producer gets a new ID, and a retry of its request gets the same one. */
static void kafka_epoch_is_exhausted(struct program *p)
{
	struct transact_client k, retry;
	const struct host *host = p->c->fleet.v[start_kafka(p, &k)].m.fs->host;
	int64_t first = k.producer;

	txn_find(transactions_for(host, k.id), k.id)->producer->s.epoch = k.epoch = INT16_MAX - 2;
	MUST(p, !transact_init(&k) && k.producer == first && k.epoch == INT16_MAX - 1);
	retry = k;
	MUST(p, !transact_init(&k) && k.producer == first + 1 && !k.epoch);
	MUST(p, transact_begin(&retry) == ERROR_PRODUCER_FENCED);
	MUST(p, !transact_init(&retry) && retry.producer == k.producer && !retry.epoch);
	stage_one(&k, 0);
	MUST(p, !transact_finish(&k, true));
	transact_disconnect(&k);
}

/* ---- Resumable producers ---- */

/* Reads the producer's size, as a shipper with no new data does. */
static int64_t size_of_producer(struct program *p, struct fleet_broker *b)
{
	int64_t size;

	while (program_open_at(p, b, NODE_TOPICS, "out/producers/a", O_RDONLY))
		program_sleep(p, 10000);
	size = program_size(p);
	program_close(p);
	return size;
}

/* A producer does not expire, whether it is open or closed, or all brokers are down. */
static void producer_that_is_idle_for_long(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	for (unsigned i = 0; i < p->c->cnt; i++)
		p->c->fleet.v[i].options.config.producer_expiration_ms = 2000;
	MUST(p, !program_mkdir(p, b, "out"));
	MUST(p, !program_open_at(p, b, NODE_TOPICS, "out/producers/a", O_WRONLY));
	MUST(p, program_write_at(p, "one\ntwo\n", 8, 0) == 8);
	program_sleep(p, 10000000);
	MUST(p, program_write_at(p, "two\nthree\n", 10, 4) == 10 && program_size(p) == 14);
	expect(p, 0, "one\ntwo\nthree\n");
	program_sleep(p, 10000000);
	program_close(p);
	program_sleep(p, 1500000);
	MUST(p, size_of_producer(p, b) == 14);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, false);
	program_sleep(p, 10000000);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	MUST(p, size_of_producer(p, b) == 14);
	program_sleep(p, 10000000);
	MUST(p, !program_open_at(p, b, NODE_TOPICS, "out/producers/a", O_WRONLY));
	MUST(p, program_size(p) == 14 && program_write_at(p, "three\nfour\n", 11, 8) == 11);
	expect(p, 0, "one\ntwo\nthree\nfour\n");
	program_close(p);
}

/* All brokers lose power after the producer's lines were synced, but nothing else was. */
static void producer_whose_brokers_lose_their_power(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *b = program_mount(p);

	MUST(p, !program_mkdir(p, b, "out"));
	MUST(p, !program_open_at(p, b, NODE_TOPICS, "out/producers/a", O_WRONLY));
	MUST(p, program_write_at(p, "one\n", 4, 0) == 4 && !program_close(p));
	MUST(p, !program_open_at(p, b, NODE_TOPICS, "out/0", O_WRONLY));
	MUST(p, !program_fsync(p) && !program_close(p));
	for (unsigned i = 0; i < c->cnt; i++) {
		simdisk_set_fate(c->fleet.v[i].sim, SIMDISK_LOSE);
		simcluster_kill(c, i, true);
	}
	simcluster_on_blackout(c);
	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_start(c, i);
	UNTIL(p, simcluster_is_whole(c));
	while (program_open_at(p, b, NODE_TOPICS, "out/producers/a", O_WRONLY))
		program_sleep(p, 10000);
	MUST(p, program_size(p) == 4 && program_write_at(p, "one\ntwo\n", 8, 0) == 8);
	expect(p, 0, "one\ntwo\n");
	program_close(p);
}

/* Returns a partition of `ship` of which the broker has no replica. */
static unsigned find_far(struct simcluster *c, unsigned broker)
{
	unsigned i = 0;

	while (script_copy(c, "ship", i, broker))
		i++;
	return i;
}

/*
 * The producer's owner compares repeated data with a remote log, and the remote read returns only
 * the last records of a batch.
 */
static void write_that_overlaps_a_log_elsewhere(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	char path[40];

	MUST(p,
	     !program_mkdir(p, b, "ship") && !program_config(p, b, "ship", "num.partitions=5\n"));
	MUST(p, !program_open_at(p, b, NODE_TOPICS, "ship/producers/first", O_WRONLY));
	MUST(p, program_write_at(p, "one\n", 4, 0) == 4);
	program_close(p);
	snprintf(path, sizeof(path), "ship/producers/a@%u",
		 find_far(p->c, script_leader(p->c, "__transaction_state", 0)));
	MUST(p, !program_open_at(p, b, NODE_TOPICS, path, O_WRONLY));
	MUST(p, program_write_at(p, "one\ntwo\nthree\n", 14, 0) == 14);
	/* The comparison with a remote log happens once its data has arrived. */
	for (unsigned i = 0; i < 3; i++)
		MUST(p, program_write_at(p, "two\nthree\nfour\n", 15, 4) == 15);
	MUST(p, program_size(p) == 19);
	program_close(p);
}

/* ---- All scripts ---- */

#define SCRIPT(name, brokers) { #name, name, brokers }
/* Also runs it with spread coordinators. */
#define BOTH(name, brokers, id)                                                                    \
	SCRIPT(name, brokers),                                                                     \
	{                                                                                          \
		#name "@" id, name, brokers                                                        \
	}
static const struct script all[] = {
	BOTH(offset_asked_for_while_a_commit_waits, 3, "x"),
	BOTH(delayed_commit_and_a_later_transaction, 3, "x"),
	BOTH(repeated_commit_and_a_later_transaction, 3, "x"),
	BOTH(coordinator_that_forgets_the_beginning, 3, "x"),
	BOTH(coordinator_that_changes_in_the_middle, 5, "x"),
	BOTH(commit_that_nobody_knew_of, 3, "x"),
	BOTH(offsets_committed_since, 5, "x"),
	BOTH(offsets_moved_back_since, 5, "x"),
	BOTH(part_stored_long_ago, 5, "x"),
	BOTH(part_from_an_old_coordinator, 5, "x"),
	BOTH(part_that_is_cut_off_again, 3, "x"),
	BOTH(kafka_commit_delayed_into_the_next_transaction, 3, "k"),
	BOTH(kafka_commit_at_a_deposed_coordinator, 3, "k"),
	BOTH(kafka_coordinator_crashes_while_it_copies, 5, "k"),
	BOTH(kafka_epoch_is_exhausted, 3, "k"),
	BOTH(producer_that_is_idle_for_long, 3, "x"),
	BOTH(producer_whose_brokers_lose_their_power, 3, "x"),
	BOTH(write_that_overlaps_a_log_elsewhere, 5, "x"),
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}

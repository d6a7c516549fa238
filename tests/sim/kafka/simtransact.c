#include "tests/sim/kafka/simtransact.h"

#include "lib/base/name.h"
#include "lib/record/record_wire.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define PRODUCERS 3U
#define TRANSACTIONS_MAX 2048U
#define LINES_MAX 8192U /* per partition */
#define LINE_LEN 9U	/* "TRANSACTION INDEX\n" */
#define PIPELINE 3U
/* Large transactions use the data log and are copied in several chunks. They are slow to run. */
#define LARGE_MAX 4U
#define LARGE_KEY_LEN 150000U
#define LARGE_ROUNDS 4U

enum outcome { OUTCOME_OPEN, OUTCOME_UNKNOWN, OUTCOME_ABORTED, OUTCOME_COMMITTED };

struct transaction_truth {
	enum outcome outcome;
	unsigned producer;
	bool has_offsets;
	unsigned sent[TRANSACT_PARTS], seen[TRANSACT_PARTS];
	int64_t offsets[TRANSACT_PARTS]; /* as reported for the first record */
};

struct transactors {
	struct transaction_truth v[TRANSACTIONS_MAX];
	unsigned cnt, large_cnt;
	bool had_blackout;
	struct {
		char lines[LINES_MAX * LINE_LEN];
		unsigned cnt;
		unsigned newest[PRODUCERS]; /* each producer's last transaction there */
	} parts[TRANSACT_PARTS];
};

static const char *const ids[PRODUCERS] = { "first", "second", "any/string" };
static const char *const groups[PRODUCERS] = { "g0", "g1", "g2" };

/* ---- The model ---- */

static void settle(struct simcluster *c, unsigned number, enum outcome outcome)
{
	struct transaction_truth *t = &c->transactors->v[number];

	if (t->outcome >= OUTCOME_ABORTED && t->outcome != outcome)
		simcluster_fail(c, "transaction %u is both committed and aborted", number);
	c->seen.kafka_committed += outcome == OUTCOME_COMMITTED && t->outcome != outcome;
	c->seen.kafka_aborted += outcome == OUTCOME_ABORTED && t->outcome != outcome;
	t->outcome = outcome;
}

static void see_line(struct simcluster *c, unsigned partition, unsigned offset, const char *line)
{
	struct transactors *all = c->transactors;
	unsigned number = (unsigned)atoi(line), idx = (unsigned)atoi(line + 5);
	char *known = all->parts[partition].lines + (size_t)offset * LINE_LEN;
	struct transaction_truth *t = &all->v[number % TRANSACTIONS_MAX];

	if (c->is_dark)
		return;
	ASSERT(offset < LINES_MAX && offset <= all->parts[partition].cnt);
	if (offset < all->parts[partition].cnt) {
		if (memcmp(known, line, LINE_LEN) != 0)
			simcluster_fail(c, "offset %u of partition %u has changed", offset,
					partition);
		return;
	}
	if (t->outcome == OUTCOME_OPEN)
		simcluster_fail(c, "transaction %u is visible before its commit", number);
	settle(c, number, OUTCOME_COMMITTED);
	if (idx != t->seen[partition]++ || number < all->parts[partition].newest[t->producer])
		simcluster_fail(c, "record %u of transaction %u is out of order in partition %u",
				idx, number, partition);
	if (t->offsets[partition] + idx > offset && !all->had_blackout)
		simcluster_fail(c, "transaction %u received too high an offset", number);
	all->parts[partition].newest[t->producer] = number;
	all->parts[partition].cnt++;
	memcpy(known, line, LINE_LEN);
}

void transactors_on_blackout(struct simcluster *c)
{
	struct transactors *all = c->transactors;

	all->had_blackout = true;
	memset(all->parts, 0, sizeof(all->parts));
	for (unsigned i = 0; i < all->cnt; i++)
		memset(all->v[i].seen, 0, sizeof(all->v[i].seen));
}

/* Returns the number of records that the mount shows, or a negative errno. */
static int read_partition(struct program *p, struct fleet_broker *b, unsigned partition,
			  unsigned offset)
{
	char path[40];
	int r;

	snprintf(path, sizeof(path), TRANSACT_TOPIC "/%u", partition);
	r = program_open_at(p, b, NODE_TOPICS, path, O_RDONLY);
	if (r)
		return r;
	while ((r = program_read(p, (uint64_t)offset * LINE_LEN)) >= (int)LINE_LEN)
		for (unsigned i = 0; i < (unsigned)r / LINE_LEN; i++)
			see_line(p->c, partition, offset++, (char *)p->data + (size_t)i * LINE_LEN);
	program_close(p);
	return r < 0 ? r : (int)offset;
}

static void reader(struct program *p)
{
	while (!p->c->stops) {
		unsigned partition = (unsigned)program_rnd(p, TRANSACT_PARTS);
		struct fleet_broker *b = program_mount(p);

		if (b)
			read_partition(p, b, partition, p->c->transactors->parts[partition].cnt);
		program_sleep(p, (int64_t)program_rnd(p, 50000));
	}
}

/* ---- Producers ---- */

struct producer {
	struct transact_client client;
	uint32_t sequences[TRANSACT_PARTS];
	int16_t ended_epoch; /* the last one that an EndTxn has ended, or -1 */
};

/* As a new process, or as a client that raises its own epoch. */
static void start(struct producer *m, bool is_new)
{
	struct transact_client *k = &m->client;
	int16_t epoch = k->epoch;

	transact_disconnect(k);
	if (is_new) {
		k->producer = -1;
		k->epoch = -1;
	}
	TRANSACT_RETRY(k, transact_init(k));
	MUST(k->program, k->epoch > epoch);
	memset(m->sequences, 0, sizeof(m->sequences));
}

static void send_batches(struct producer *m, unsigned number, bool is_large)
{
	struct transact_client *k = &m->client;
	struct program *p = k->program;
	struct transaction_truth *t = &p->c->transactors->v[number];
	unsigned cnt = is_large ? PIPELINE : 1 + (unsigned)program_rnd(p, PIPELINE);
	struct transact_batch v[PIPELINE], again;

	for (unsigned i = 0; i < cnt; i++) {
		unsigned partition = (unsigned)program_rnd(p, is_large ? 2 : TRANSACT_PARTS);

		v[i] = (struct transact_batch){ .partition = partition,
						.transaction = number,
						.first_idx = t->sent[partition],
						.cnt = 1 + (unsigned)program_rnd(p, 3),
						.sequence = m->sequences[partition],
						.key_len = is_large ? LARGE_KEY_LEN : 0 };
		/* Half of the transactions mix plain and compressed batches. */
		if (number % 2)
			v[i].codec = (uint8_t)((number + v[i].sequence) % (WIRE_ZSTD + 1));
		t->sent[partition] += v[i].cnt;
		m->sequences[partition] += v[i].cnt;
	}
	TRANSACT_RETRY(k, transact_send(k, v, cnt));
	for (unsigned i = 0; i < cnt; i++)
		if (!v[i].first_idx)
			t->offsets[v[i].partition] = v[i].offset;
	if (program_rnd(p, 4))
		return;
	again = v[0];
	transact_disconnect(k);
	TRANSACT_RETRY(k, transact_send(k, &again, 1));
	MUST(p, again.offset == v[0].offset);
}

/* `epoch` is that of the transaction. */
static void finish(struct producer *m, int16_t epoch, bool commits)
{
	struct transact_client *k = &m->client;

	k->epoch = epoch;
	TRANSACT_RETRY(k, transact_finish(k, commits));
	if (k->epoch == epoch)
		return;
	MUST(k->program, k->epoch == epoch + 1);
	m->ended_epoch = epoch;
	memset(m->sequences, 0, sizeof(m->sequences));
}

/* A request of an earlier transaction arrives on a connection of its own. */
static void send_delayed(const struct producer *m)
{
	struct transact_batch b = { .transaction = TRANSACTIONS_MAX - 1,
				    .cnt = 1,
				    .sequence = m->sequences[0] };
	struct transact_client late = m->client;
	struct program *p = late.program;

	if (m->ended_epoch < 0 || program_rnd(p, 3))
		return;
	p->c->seen.kafka_delayed++;
	late.socket = NULL;
	late.epoch = m->ended_epoch;
	if (program_rnd(p, 2))
		transact_finish(&late, program_rnd(p, 2));
	else
		MUST(p, transact_send(&late, &b, 1));
	transact_disconnect(&late);
}

static void end_transaction(struct producer *m, unsigned number)
{
	struct transact_client *k = &m->client;
	struct program *p = k->program;
	uint64_t how = program_rnd(p, 12);
	int16_t epoch = k->epoch;

	if (how < 3) {
		settle(p->c, number, OUTCOME_ABORTED);
		if (how)
			finish(m, epoch, false);
		else
			start(m, program_rnd(p, 2));
		return;
	}
	p->c->transactors->v[number].outcome = OUTCOME_UNKNOWN;
	if (how == 3) {
		/* The process dies during its commit. Its successor's start decides the outcome. */
		int64_t timeout_us = k->timeout_us;

		k->timeout_us = (int64_t)program_rnd(p, 1000);
		transact_finish(k, true);
		k->timeout_us = timeout_us;
		start(m, true);
		return;
	}
	/* Like Flink, the producer may commit on a new connection, and more than once. */
	for (unsigned i = 0; i < (how == 4 ? 2U : 1U); i++) {
		if (how < 6)
			transact_disconnect(k);
		finish(m, epoch, true);
		settle(p->c, number, OUTCOME_COMMITTED);
	}
}

static void run_transaction(struct producer *m)
{
	struct transact_client *k = &m->client;
	struct program *p = k->program;
	struct transactors *all = p->c->transactors;
	bool is_large = all->large_cnt < LARGE_MAX && !program_rnd(p, 12);
	uint64_t rounds = is_large ? LARGE_ROUNDS : program_rnd(p, 3);
	unsigned number = all->cnt++;

	ASSERT(number < TRANSACTIONS_MAX);
	all->large_cnt += is_large;
	all->v[number].producer = p->number;
	if (!k->is_v2)
		TRANSACT_RETRY(k, transact_begin(k));
	for (uint64_t i = 0; i < rounds; i++) {
		send_batches(m, number, is_large);
		send_delayed(m);
		program_sleep(p, (int64_t)program_rnd(p, 100000));
	}
	all->v[number].has_offsets = program_rnd(p, 2) || (k->is_v2 && !rounds);
	if (all->v[number].has_offsets)
		TRANSACT_RETRY(k, transact_offsets(k, groups[p->number], number));
	end_transaction(m, number);
}

static void producer(struct program *p)
{
	struct producer m = { .client = { .program = p,
					  .id = ids[p->number],
					  .epoch = -1,
					  .timeout_us =
						  300000 + (int64_t)program_rnd(p, 3000000) } };

	m.ended_epoch = -1;
	start(&m, true);
	while (!p->c->stops) {
		/* The first producer is an older client. The others switch at some point. */
		if (p->number && !m.client.is_v2 && program_rnd(p, 2))
			m.client.is_v2 = true;
		run_transaction(&m);
		program_sleep(p, (int64_t)program_rnd(p, 100000));
	}
	/* This succeeds only when the last commit is complete. */
	start(&m, true);
	transact_disconnect(&m.client);
}

static void founder(struct program *p)
{
	script_make_topic(p, TRANSACT_TOPIC, TRANSACT_PARTS);
}

void transactors_begin(struct simcluster *c)
{
	c->transactors = calloc(1, sizeof(*c->transactors));
	ASSERT(c->transactors);
	simcluster_program(c, founder, 0);
	simcluster_must(c, simcluster_is_idle, "the topic is not created");
	for (unsigned i = 0; i < PRODUCERS; i++)
		simcluster_program(c, producer, i);
	simcluster_program(c, reader, 0);
}

void transactors_fini(struct simcluster *c)
{
	free(c->transactors);
	c->transactors = NULL;
}

/* ---- The final check ---- */

static void check_offsets(struct program *p, unsigned producer_idx)
{
	const struct transactors *all = p->c->transactors;
	char path[40], text[40] = "";
	int found = -1;

	p->b = program_mount(p);
	p->life = p->b->lives;
	snprintf(path, sizeof(path), "%s/offsets/" TRANSACT_TOPIC "/0", groups[producer_idx]);
	if (!program_look(p, NODE_GROUPS, path, 0, text, sizeof(text)) && *text) {
		found = atoi(text + 2);
		settle(p->c, (unsigned)found, OUTCOME_COMMITTED);
	}
	for (unsigned i = (unsigned)(found + 1); i < all->cnt; i++)
		if (all->v[i].producer == producer_idx && all->v[i].has_offsets &&
		    all->v[i].outcome == OUTCOME_COMMITTED)
			simcluster_fail(p->c, "the offsets of transaction %u are lost", i);
}

static bool is_data_trimmed(struct simcluster *c)
{
	const struct metadata_topic *t =
		metadata_find_topic(script_metadata(c), TRANSACTION_DATA_TOPIC);

	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		unsigned leader = script_leader(c, t->name, i);
		const struct be_partition *p;

		if (leader == c->cnt)
			return false;
		p = host_topic_find(c->fleet.v[leader].m.fs->host, t->name)->parts[i];
		if (!p->log || p->log->start_offset != p->log->next_offset)
			return false;
	}
	return true;
}

void transact_await_trim(struct program *p)
{
	for (unsigned i = 0; !is_data_trimmed(p->c); i++) {
		MUST(p, i < 100);
		program_sleep(p, 100000);
	}
}

void transactors_check(struct program *p)
{
	const struct transactors *all = p->c->transactors;

	for (unsigned i = 0; i < TRANSACT_PARTS * p->c->cnt; i++)
		MUST(p, read_partition(p, &p->c->fleet.v[i % p->c->cnt], i / p->c->cnt, 0) >= 0);
	for (unsigned i = 0; i < PRODUCERS; i++)
		check_offsets(p, i);
	for (unsigned n = 0; n < all->cnt; n++) {
		const struct transaction_truth *t = &all->v[n];

		for (unsigned i = 0; t->outcome == OUTCOME_COMMITTED && i < TRANSACT_PARTS; i++)
			if (t->seen[i] != t->sent[i])
				simcluster_fail(
					p->c, "partition %u has %u of %u records of transaction %u",
					i, t->seen[i], t->sent[i], n);
	}
	transact_await_trim(p);
}

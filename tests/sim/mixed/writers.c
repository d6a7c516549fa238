/* The writers of the ledger: plain writes, transactions on the mount, and Kafka transactions. */
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/mixed/mix.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TEXT_MAX 200
#define MOUNT_ID "clerk"
#define KAFKA_ID "teller"

static int format_batch(const struct ledger_batch *b, char ret[TEXT_MAX])
{
	int len = 0;

	for (unsigned i = 0; i < b->cnt; i++)
		len += snprintf(ret + len, (size_t)(TEXT_MAX - len),
				"{\"key\":\"%05u\",\"value\":\"%04u %03u\"}\n", b->records[i].key,
				b->number, i);
	return len;
}

int mix_open_partition(struct program *p, struct fleet_broker *b, unsigned partition, int flags)
{
	char name[20];

	snprintf(name, sizeof(name), "%u.json", partition);
	return b ? program_open(p, b, LEDGER, name, flags) : -ENOTCONN;
}

int mix_append(struct program *p, unsigned partition)
{
	enum fate *unit = ledger_new_unit();
	struct ledger_batch *b = ledger_new_batch(unit, partition);
	char text[TEXT_MAX];
	int r, len = format_batch(b, text);

	b->writer = p;
	b->power_cut_cnt = p->c->power_cut_cnt;
	ledger_settle(unit, FATE_UNKNOWN);
	r = program_write(p, text, (size_t)len);
	if (!r || r == -EROFS || r == -ENOSPC || r == -EACCES)
		ledger_settle(unit, r ? FATE_DROPPED : FATE_COMMITTED);
	return r ? r : len;
}

/* A plain write is only in memory until close() succeeds or a reader sees it. It is lost if one
 * replica loses power and the others are missing at the next election. */
void mix_close(struct program *p)
{
	const bool is_synced = !program_close(p);
	struct mix *m = mix_now();

	for (struct ledger_batch *b = m->batches; b < m->batches + m->batch_cnt; b++) {
		if (b->writer != p)
			continue;
		b->writer = NULL;
		if (!is_synced && b->power_cut_cnt != p->c->power_cut_cnt &&
		    *b->unit == FATE_COMMITTED && b->records->off < 0)
			*b->unit = FATE_UNKNOWN;
	}
}

static void plain_writer(struct program *p)
{
	while (!mix_now()->is_calm) {
		unsigned partition = (unsigned)program_rnd(p, LEDGER_PARTS);

		if (!mix_open_partition(p, program_mount(p), partition, O_WRONLY)) {
			mix_append(p, partition);
			mix_close(p);
		}
		program_sleep(p, (int64_t)program_rnd(p, 150000));
	}
	mix_now()->writer_cnt--;
}

/* Returns false if the session is over. */
static bool transact_on_mount(struct program *p)
{
	enum fate *unit = ledger_new_unit();
	int r = program_write(p, "begin", 5);
	char path[40], text[TEXT_MAX];
	unsigned partition = 0;

	for (uint64_t cnt = 1 + program_rnd(p, 3); cnt && !r; cnt--) {
		partition = (unsigned)program_rnd(p, LEDGER_PARTS);
		format_batch(ledger_new_batch(unit, partition), text);
		snprintf(path, sizeof(path), MOUNT_ID "/topics/" LEDGER "/%u.json", partition);
		r = program_tell(p, NODE_TRANSACTIONS, path, text);
		program_sleep(p, (int64_t)program_rnd(p, 60000));
	}
	if (r || !program_rnd(p, 5)) {
		ledger_settle(unit, FATE_DROPPED);
		return !r && !program_write(p, "abort", 5);
	}
	ledger_settle(unit, FATE_UNKNOWN);
	r = program_write(p, "commit", 6);
	if (!r || work_is_refused(p, r))
		ledger_settle(unit, r ? FATE_DROPPED : FATE_COMMITTED);
	if (!r) {
		mix_count(MIX_MOUNT_TRANSACTIONS);
		mix_count_unhosted(MOUNT_ID, partition);
	}
	return !r;
}

static bool open_session(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	int r = b ? program_open_at(p, b, NODE_TRANSACTIONS, MOUNT_ID "/control", O_RDWR)
		  : -ENOTCONN;

	if (r == -ENOENT)
		program_make(p, b, NODE_TRANSACTIONS, MOUNT_ID);
	return !r;
}

static void mount_transactor(struct program *p)
{
	for (; !mix_now()->is_calm; program_sleep(p, 50000)) {
		if (!open_session(p))
			continue;
		while (!mix_now()->is_calm && program_rnd(p, 10) && transact_on_mount(p))
			program_sleep(p, (int64_t)program_rnd(p, 100000));
		program_close(p);
	}
	/* A new session waits for the last commit. */
	MIX_AWAIT(p, open_session(p));
	program_close(p);
	mix_now()->writer_cnt--;
}

static void produce(struct transact_client *k, const struct ledger_batch *b, uint32_t *sequence)
{
	char keys[LEDGER_BATCH_MAX * LEDGER_KEY_LEN + 1];
	struct transact_batch batch = { .partition = b->partition,
					.transaction = b->number,
					.cnt = b->cnt,
					.sequence = *sequence,
					.key_len = LEDGER_KEY_LEN,
					.keys = (const uint8_t *)keys };

	for (size_t i = 0; i < b->cnt; i++)
		snprintf(keys + i * LEDGER_KEY_LEN, LEDGER_KEY_LEN + 1, "%05u",
			 b->records[i].key % 100000);
	TRANSACT_RETRY(k, transact_send(k, &batch, 1));
	*sequence += b->cnt;
}

static void transact_by_kafka(struct transact_client *k, uint32_t sequences[LEDGER_PARTS])
{
	struct program *p = k->program;
	enum fate *unit = ledger_new_unit();
	bool commits = program_rnd(p, 5);
	unsigned partition = 0;

	TRANSACT_RETRY(k, transact_begin(k));
	for (uint64_t cnt = 1 + program_rnd(p, 3); cnt; cnt--) {
		partition = (unsigned)program_rnd(p, LEDGER_PARTS);
		produce(k, ledger_new_batch(unit, partition), &sequences[partition]);
		program_sleep(p, (int64_t)program_rnd(p, 60000));
	}
	ledger_settle(unit, commits ? FATE_UNKNOWN : FATE_DROPPED);
	TRANSACT_RETRY(k, transact_finish(k, commits));
	if (commits) {
		ledger_settle(unit, FATE_COMMITTED);
		mix_count(MIX_KAFKA_TRANSACTIONS);
		mix_count_unhosted(KAFKA_ID, partition);
	}
}

static void kafka_transactor(struct program *p)
{
	struct transact_client k = { .program = p,
				     .id = KAFKA_ID,
				     .topic = LEDGER,
				     .producer = -1,
				     .epoch = -1,
				     .timeout_us = 300000 + (int64_t)program_rnd(p, 3000000) };
	uint32_t sequences[LEDGER_PARTS] = { 0 };

	TRANSACT_RETRY(&k, transact_init(&k));
	for (; !mix_now()->is_calm; program_sleep(p, (int64_t)program_rnd(p, 100000)))
		transact_by_kafka(&k, sequences);
	/* This succeeds only when the last commit is complete. */
	TRANSACT_RETRY(&k, transact_init(&k));
	transact_disconnect(&k);
	mix_now()->writer_cnt--;
}

static void start(struct simcluster *c, void (*writer)(struct program *p))
{
	mix_now()->writer_cnt++;
	simcluster_program(c, writer, 0);
}

void mix_start_writers(struct simcluster *c)
{
	start(c, plain_writer);
	start(c, plain_writer);
	if (mix_has(MIX_MOUNT_TRANSACTIONS))
		start(c, mount_transactor);
	if (mix_has(MIX_KAFKA_TRANSACTIONS))
		start(c, kafka_transactor);
	if (mix_has(MIX_ACLS) || mix_has(MIX_QUOTAS))
		start(c, mix_tenants);
}

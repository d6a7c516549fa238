/* The programs that run in both regions. The writers of a mirror must be rejected. */
#include "tests/sim/mirrors/regions.h"

#include "lib/record/record_wire.h"
#include "tests/sim/kafka/simtransact.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define KEY_CNT 6U

/* Pauses. Returns false at the end of the test. */
static bool await_turn(struct program *p, int64_t max_pause_us)
{
	struct region *r = region_of(p->c);

	r->busy_cnt--;
	do
		program_sleep(p, 1000 + (int64_t)program_rnd(p, (uint64_t)max_pause_us));
	while (!r->writes && !regions->stops);
	r->busy_cnt++;
	return !regions->stops;
}

static int write_file(struct program *p, uint64_t dir, const char *path, const char *text)
{
	struct fleet_broker *b = program_mount(p);
	int r = b ? program_open_at(p, b, dir, path, O_WRONLY) : -ENOTCONN;

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return r;
}

/* ---- Writers ---- */

static void put_line(struct buf *out, uint32_t id, char key, bool is_tombstone)
{
	buf_printf(out, "{\"headers\":{\"id\":\"%u\"},\"key\":\"%c\",\"value\":", id, key);
	if (is_tombstone)
		buf_printf(out, "null}\n");
	else
		buf_printf(out, "\"%0*u\"}\n", (int)(1 + id % 90), id);
}

static void write_records(struct program *p, enum part part)
{
	struct region *r = region_of(p->c);
	bool is_transaction =
		regions->is_like_kafka && !side_of(r) && part <= OUTPUT && !program_rnd(p, 3);
	bool aborts = is_transaction && program_rnd(p, 2);
	uint32_t id = ledger_add_write(r, part, WRITE_SENT);
	unsigned loss_cnt = r->loss_cnt;
	struct buf text = { 0 };
	char path[24];
	int err;

	for (uint64_t cnt = 1 + program_rnd(p, 3); cnt; cnt--)
		put_line(&text, id,
			 (char)(aborts		 ? KEY_ABORTED
				: is_transaction ? KEY_COMMITTED
						 : 'a' + program_rnd(p, KEY_CNT)),
			 !program_rnd(p, 10));
	if (is_transaction)
		put_line(&text, id, aborts ? KEY_ABORT : KEY_COMMIT, false);
	buf_put_u8(&text, 0);
	snprintf(path, sizeof(path), "%s/%u.json", topic_of(part), number_of(part));
	err = write_file(p, NODE_TOPICS, path, (const char *)text.data);
	if (!err && !aborts && loss_cnt == r->loss_cnt)
		ledger_on_acknowledged(id);
	regions->events[EVENT_REJECTED] += err == -EROFS && r == mirror_region();
	buf_fini(&text);
}

static void writer(struct program *p)
{
	while (await_turn(p, 120000))
		write_records(p, (enum part)program_rnd(p, PART_CNT));
}

/* Tries to write in the short time between the fence and the release. */
static void intruder(struct program *p)
{
	for (; !regions->stops; program_sleep(p, 2000)) {
		EACH_PART(part)
		{
			if (region_of(p->c) != mirror_region() || !regions->is_fenced[part])
				continue;
			regions->is_fenced[part] = false;
			write_records(p, part);
		}
	}
}

/* Each transaction has a new producer epoch, which ends the previous transaction. */
static void transact(struct transact_client *k)
{
	struct program *p = k->program;
	struct region *r = region_of(p->c);
	enum part part = program_rnd(p, 2) ? INPUT : OUTPUT;
	struct transact_batch b = { .partition = number_of(part),
				    .transaction = ledger_add_write(r, part, WRITE_OPEN),
				    .cnt = 1 + (unsigned)program_rnd(p, 3),
				    .codec = (uint8_t)program_rnd(p, WIRE_ZSTD + 1) };
	unsigned loss_cnt = r->loss_cnt;

	k->producer = k->epoch = -1;
	if (transact_init(k) || transact_begin(k) || transact_send(k, &b, 1))
		return;
	program_sleep(p, (int64_t)program_rnd(p, 100000));
	if (!program_rnd(p, 3)) {
		transact_finish(k, false);
		return;
	}
	regions->writes[b.transaction].outcome = WRITE_SENT;
	if (transact_finish(k, true) || loss_cnt != r->loss_cnt)
		return;
	ledger_on_acknowledged(b.transaction);
	regions->events[EVENT_TRANSACTION]++;
}

static void transactor(struct program *p)
{
	struct transact_client k = {
		.program = p, .id = "writer", .topic = topic_of(INPUT), .timeout_us = 2000000
	};

	while (await_turn(p, 400000)) {
		transact(&k);
		transact_disconnect(&k);
	}
}

/* The offset's metadata is the end of the output that the group has written by then. */
static void committer(struct program *p)
{
	struct region *r = region_of(p->c);
	char line[64];

	while (await_turn(p, 300000)) {
		int64_t offset = r->seen[INPUT].end;

		snprintf(line, sizeof(line), "%s 0 %lld %lld\n", topic_of(INPUT), (long long)offset,
			 (long long)r->seen[OUTPUT].end);
		if (!write_file(p, NODE_GROUPS, "group/commit", line))
			r->group_offset = offset;
	}
}

/* ---- Readers ---- */

static void reader(struct program *p)
{
	struct region *r = region_of(p->c);

	for (; !regions->stops; program_sleep(p, (int64_t)program_rnd(p, 100000))) {
		enum part part = (enum part)program_rnd(p, PART_CNT);

		if (!ledger_read(p, part, r->seen[part].end - (int64_t)program_rnd(p, 10), NULL))
			ledger_read(p, part, 0, NULL);
	}
}

static void offset_reader(struct program *p)
{
	struct buf text = { 0 };

	for (; !regions->stops; program_sleep(p, (int64_t)program_rnd(p, 100000))) {
		struct fleet_broker *b = program_mount(p);
		int64_t offset;
		char *rest;

		if (!b || script_cat(p, b->idx, NODE_GROUPS, "group/offsets/plain/0", &text) ||
		    !text.len)
			continue;
		buf_put_u8(&text, 0);
		offset = strtoll((const char *)text.data, &rest, 10);
		ledger_on_group_offset(offset, strtoll(rest, NULL, 10));
	}
	buf_fini(&text);
}

void clients_start(struct region *r)
{
	r->writes = true;
	r->busy_cnt = side_of(r) == EAST ? 4 : 2;
	simcluster_program(&r->c, writer, 0);
	simcluster_program(&r->c, transactor, 0);
	simcluster_program(&r->c, reader, 0);
	simcluster_program(&r->c, intruder, 0);
	if (side_of(r) == EAST) {
		simcluster_program(&r->c, writer, 0);
		simcluster_program(&r->c, committer, 0);
	} else {
		simcluster_program(&r->c, offset_reader, 0);
	}
}

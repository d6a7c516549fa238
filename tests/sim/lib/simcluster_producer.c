/*
 * An idempotent Kafka producer, as the gateway presents it to a mount. It retries a batch on any
 * mount until the batch is acknowledged, and its records have timestamps from the day before.
 *
 * The checks of all writers apply: no record is lost, duplicated or reordered. In addition, each
 * record must be at its acknowledged offset, and the leader must not reject a correct sequence
 * number unless a power loss of all brokers has lost records.
 */
#include "lib/record/record_wire.h"
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define BATCH_MAX 4U
#define PRODUCER_ID 0x4000123456789abcLL
#define OLD_TIMESTAMP_MS 1769900000000LL
#define AT_PRODUCER 43

struct model_producer {
	unsigned topic;
	uint16_t epoch;
	uint32_t sequence;
	unsigned number, cnt; /* the batch's first record number and record count */
	bool has_seen_blackout;
};

static void encode(const struct program *p, const struct model_producer *m, uint32_t sequence,
		   struct buf *out)
{
	struct wire_writer w = { .out = out };
	char line[CLUSTER_LINE + 1];

	for (unsigned i = 0; i < m->cnt; i++) {
		snprintf(line, sizeof(line), "%02u %05u", p->number % 100,
			 (m->number + i) % 100000);
		wire_put_record(&w, &(struct record){ .value = (const uint8_t *)line,
						      .value_len = CLUSTER_LINE - 1,
						      .key_len = RECORD_NULL,
						      .timestamp_ms = OLD_TIMESTAMP_MS,
						      .offset = i });
	}
	wire_end(&w);
	ASSERT(!buf_err(out));
	le64_store(out->data + AT_PRODUCER, htobe64(PRODUCER_ID + p->number));
	le16_store(out->data + AT_PRODUCER + 8, htobe16(m->epoch));
	le32_store(out->data + AT_PRODUCER + 10, htobe32(sequence));
	wire_seal(out, 0);
	wire_place(out->data, WIRE_PRODUCED, WIRE_ONCE);
}

/* One attempt. Returns the acknowledged offset or a negative errno. */
static int64_t attempt(struct program *p, struct fleet_broker *b, const struct model_producer *m)
{
	struct buf batch = { 0 };
	const char *at;
	int64_t r;

	if (!b || program_open(p, b, simcluster_topic(m->topic), "0.batch", O_RDWR))
		return -ENOENT;
	encode(p, m, m->sequence, &batch);
	r = program_write(p, (const char *)batch.data, batch.len);
	buf_fini(&batch);
	if (!r) {
		r = program_read(p, 0);
		at = r > 0 ? memmem(p->data, (size_t)r, "\"offset\":", 9) : NULL;
		r = at ? strtoll(at + 9, NULL, 10) : -EHOSTUNREACH;
	}
	program_close(p);
	return r;
}

int64_t script_produce(struct program *p, unsigned mount, uint32_t sequence)
{
	struct model_producer m = { .sequence = sequence, .number = sequence + 1, .cnt = 1 };

	return attempt(p, &p->c->fleet.v[mount], &m);
}

static bool is_sequence_error(int64_t r)
{
	return r == -EILSEQ || r == -ESRCH || r == -EIDRM;
}

/* Sends the batch until it is acknowledged. Returns false if the producer gives up. */
static bool deliver(struct program *p, struct model_producer *m)
{
	struct writing *w = &p->c->writings[p->number][m->number];
	int64_t r = -1;

	for (unsigned i = 0; i < m->cnt; i++)
		w[i] = (struct writing){ .told = TOLD_ASKED, .topic = (uint8_t)m->topic };
	while (r < 0 && !p->c->stops) {
		bool was_dark = p->c->is_dark;

		program_sleep(p, 1000 + (int64_t)program_rnd(p, 30000));
		r = attempt(p, program_mount(p), m);
		/* An acknowledgement from just before a blackout promises nothing afterwards. */
		if (p->c->is_dark && !was_dark)
			r = -ENOTCONN;
		m->has_seen_blackout |= p->c->is_dark;
		p->c->seen.retried += r == -EHOSTUNREACH || r == -ENOTCONN;
		if (is_sequence_error(r) && !m->has_seen_blackout)
			simcluster_fail(p->c, "sequence %u is rejected with %lld", m->sequence,
					(long long)r);
		if (is_sequence_error(r))
			return false;
	}
	for (unsigned i = 0; r >= 0 && i < m->cnt; i++) {
		w[i].told = TOLD_WRITTEN;
		w[i].acked = (uint16_t)(r + i + 1);
	}
	return r >= 0;
}

/* A client's retry can arrive after the response to the first attempt. */
static void repeat(struct program *p, const struct model_producer *m)
{
	const struct writing *w = &p->c->writings[p->number][m->number];
	int64_t r = attempt(p, program_mount(p), m);

	if (!m->has_seen_blackout && !p->c->is_dark &&
	    (is_sequence_error(r) || (r >= 0 && r + 1 != w->acked)))
		simcluster_fail(p->c, "a retry of offset %u returns %lld", w->acked - 1,
				(long long)r);
}

void simcluster_producer(struct program *p)
{
	struct model_producer m = { .topic = (unsigned)program_rnd(p, CLUSTER_TOPICS),
				    .number = 1 };

	while (!p->c->stops) {
		m.cnt = 1 + (unsigned)program_rnd(p, BATCH_MAX);
		ASSERT(m.number + m.cnt <= CLUSTER_NUMBERS);
		if (deliver(p, &m)) {
			if (!program_rnd(p, 8))
				repeat(p, &m);
			m.sequence += m.cnt;
		} else {
			m.epoch++;
			m.sequence = 0;
		}
		m.number += m.cnt;
	}
}

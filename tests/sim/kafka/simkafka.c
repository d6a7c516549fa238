#include "tests/sim/kafka/simkafka.h"

#include "lib/record/record_wire.h"
#include "tests/lib/fixtures/add_original.h"

#include <endian.h>
#include <stdio.h>

#define IN_FLIGHT_MAX 5U
#define BATCH_MAX 4U
#define PRODUCER_ID 0x4000000000abc000LL
#define TIMESTAMP_MS 1769900000000LL
#define AT_PRODUCER 43
#define TIMEOUT_US 2500000

/* Keeps the connection most of the time, as a real client does. */
static struct simsocket *connect_any(struct program *p, struct simsocket *s)
{
	if (s && program_rnd(p, 50))
		return s;
	simsocket_close(s);
	p->b = program_mount(p);
	return p->b ? simsocket_open(p, p->b) : NULL;
}

static void check_end(struct program *p, const struct call *q)
{
	if (q->in.err || cur_left(&q->in))
		simcluster_fail(p->c, "the response to request %d is malformed", q->key);
}

/* ---- The producer ---- */

struct sent_batch {
	unsigned number, cnt; /* its records */
	uint32_t sequence;
	bool is_acknowledged;
};

struct kafka_producer {
	unsigned topic, number;
	uint16_t epoch;
	uint32_t sequence;
	struct sent_batch window[IN_FLIGHT_MAX];
	unsigned cnt;
	bool has_seen_blackout;
};

static void put_batch(const struct program *p, const struct kafka_producer *m,
		      const struct sent_batch *b, struct buf *out)
{
	struct wire_writer w = { .out = out };
	char line[CLUSTER_LINE + 1];

	for (unsigned i = 0; i < b->cnt; i++) {
		snprintf(line, sizeof(line), "%02u %05u", p->number % 100,
			 (b->number + i) % 100000);
		wire_put_record(&w, &(struct record){ .value = (const uint8_t *)line,
						      .value_len = CLUSTER_LINE - 1,
						      .key_len = RECORD_NULL,
						      .timestamp_ms = TIMESTAMP_MS,
						      .offset = i });
	}
	wire_end(&w);
	ASSERT(!buf_err(out));
	le64_store(out->data + AT_PRODUCER, htobe64(PRODUCER_ID + p->number));
	le16_store(out->data + AT_PRODUCER + 8, htobe16(m->epoch));
	le32_store(out->data + AT_PRODUCER + 10, htobe32(b->sequence));
}

static void send_batch(struct program *p, struct simsocket *s, const struct kafka_producer *m,
		       const struct sent_batch *b)
{
	struct call *q = simsocket_begin(s, API_PRODUCE, 7);
	struct buf batch = { 0 };

	put_batch(p, m, b, &batch);
	if (b->number % 3)
		add_original(&batch, WIRE_GZIP + b->number % 4);
	/* A retry may have the other form, as it does through another gateway. */
	if (b->number % 3 && (b->number + p->b->idx) % 2)
		summarize_batch(&batch);
	out_str(q, NULL);
	out_i16(q, -1); /* acks */
	out_i32(q, 30000);
	out_cnt(q, 1);
	out_str(q, simcluster_topic(m->topic));
	out_cnt(q, 1);
	out_i32(q, 0);
	out_bytes(q, batch.data, batch.len);
	simsocket_send(s);
	buf_fini(&batch);
}

static void fill_window(struct program *p, struct kafka_producer *m)
{
	unsigned want = 1 + (unsigned)program_rnd(p, IN_FLIGHT_MAX);

	while (m->cnt && m->window[0].is_acknowledged)
		memmove(m->window, m->window + 1, --m->cnt * sizeof(*m->window));
	for (; m->cnt < want; m->cnt++) {
		unsigned cnt = 1 + (unsigned)program_rnd(p, BATCH_MAX);

		ASSERT(m->number + cnt <= CLUSTER_NUMBERS);
		m->window[m->cnt] = (struct sent_batch){ m->number, cnt, m->sequence, false };
		for (; cnt; cnt--, m->sequence++)
			p->c->writings[p->number][m->number++] =
				(struct writing){ .told = TOLD_ASKED, .topic = (uint8_t)m->topic };
	}
}

/* Returns the Kafka error. */
static int take_response(struct program *p, struct call *q, struct sent_batch *b)
{
	struct writing *w = &p->c->writings[p->number][b->number];
	int64_t offset;
	int error;

	in_cnt(q);
	in_text(q);
	in_cnt(q);
	in_i32(q);
	error = in_i16(q);
	offset = in_i64(q);
	cur_get(&q->in, 8 + 8 + 4); /* the append time, the log start and the throttle time */
	check_end(p, q);
	simcluster_note(p->c, "producer", "sequence %u: error %d, offset %lld", b->sequence, error,
			(long long)offset);
	if (!error && offset < 0)
		simcluster_fail(p->c, "sequence %u is acknowledged without an offset", b->sequence);
	for (unsigned i = 0; !error && i < b->cnt; i++) {
		w[i].told = TOLD_WRITTEN;
		w[i].acked = (uint16_t)(offset + i + 1);
	}
	b->is_acknowledged = !error;
	return error;
}

static bool is_sequence_error(int error)
{
	return error == ERROR_OUT_OF_ORDER_SEQUENCE || error == ERROR_UNKNOWN_PRODUCER_ID ||
	       error == ERROR_INVALID_PRODUCER_EPOCH;
}

/* Sends the window and waits for the responses. Returns false if the connection must be closed. */
static bool send_window(struct program *p, struct simsocket *s, struct kafka_producer *m)
{
	bool is_good = true;

	for (unsigned i = 0; i < m->cnt; i++)
		send_batch(p, s, m, &m->window[i]);
	for (unsigned i = 0; i < m->cnt; i++) {
		struct call q;
		int r = simsocket_receive(s, TIMEOUT_US, &q), error;

		m->has_seen_blackout |= p->c->is_dark;
		p->c->seen.retried += r != 0;
		/* A response from before the blackout says nothing about what is stored now. */
		if (r || p->c->is_dark)
			return false;
		error = take_response(p, &q, &m->window[i]);
		if (is_sequence_error(error) && !m->has_seen_blackout)
			simcluster_fail(p->c, "sequence %u is rejected with error %d",
					m->window[i].sequence, error);
		if (is_sequence_error(error)) {
			m->epoch++;
			m->sequence = m->cnt = 0;
		}
		/* A producer that the blackout has made unknown must retry on its connection. */
		is_good = is_good && (!error || (m->has_seen_blackout && program_rnd(p, 4)));
	}
	return is_good;
}

void simkafka_producer(struct program *p)
{
	struct kafka_producer m = { .topic = (unsigned)program_rnd(p, CLUSTER_TOPICS),
				    .number = 1 };
	struct simsocket *s = NULL;

	/* In a long run, the producer ends when it has used up its record numbers. */
	while (!p->c->stops && m.number + IN_FLIGHT_MAX * BATCH_MAX <= CLUSTER_NUMBERS) {
		program_sleep(p, 1000 + (int64_t)program_rnd(p, 100000));
		m.has_seen_blackout |= p->c->is_dark;
		s = connect_any(p, s);
		if (!s)
			continue;
		fill_window(p, &m);
		if (send_window(p, s, &m))
			continue;
		simsocket_close(s);
		s = NULL;
	}
	simsocket_close(s);
}

/* ---- The consumer ---- */

struct kafka_consumer {
	int32_t session, epoch;
	int64_t offsets[CLUSTER_TOPICS], sent[CLUSTER_TOPICS];
};

static bool must_send(const struct kafka_consumer *m, unsigned topic)
{
	return !m->epoch || m->offsets[topic] != m->sent[topic];
}

static void send_fetch(struct program *p, struct simsocket *s, struct kafka_consumer *m)
{
	struct call *q = simsocket_begin(s, API_FETCH, 12);
	int32_t cnt = 0;

	out_i32(q, -1);
	out_i32(q, (int32_t)program_rnd(p, 500));		  /* the wait */
	out_i32(q, program_rnd(p, 4) ? 1 : 200);		  /* minimum bytes */
	out_i32(q, program_rnd(p, 4) ? CLUSTER_ANSWER / 2 : 100); /* maximum bytes */
	out_i8(q, 0);
	out_i32(q, m->session);
	out_i32(q, m->epoch);
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++)
		cnt += must_send(m, t);
	out_cnt(q, cnt);
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++) {
		if (!must_send(m, t))
			continue;
		out_str(q, simcluster_topic(t));
		out_cnt(q, 1);
		out_i32(q, 0);
		out_i32(q, -1); /* the leader epoch */
		out_i64(q, m->sent[t] = m->offsets[t]);
		out_i32(q, -1);
		out_i64(q, -1);
		out_i32(q, CLUSTER_ANSWER);
		out_tags(q);
		out_tags(q);
	}
	out_cnt(q, 0);
	out_str(q, "");
	out_tags(q);
	simsocket_send(s);
}

/* Decompresses the records of an original into `out`, and points b at them. */
static void unpack(struct program *p, struct wire_batch *b, struct buf *out)
{
	const struct word packed = { (const char *)b->records, b->records_len };
	struct codecs *codecs = codecs_new();

	buf_reset(out);
	MUST(p, codecs && !codec_unpack(codecs, b->attributes & WIRE_COMPRESSION, packed,
					CLUSTER_ANSWER, out));
	codecs_free(codecs);
	b->records = out->data;
	b->records_len = out->len;
}

/* Checks the records like those that are read from a mount. Returns the next offset. */
static int64_t check_records(struct program *p, unsigned topic, int64_t offset, struct word batches)
{
	struct buf headers = { 0 }, unpacked = { 0 };
	struct wire_batch b;
	size_t len = 0;

	for (size_t pos = 0; pos < batches.len; pos += b.len) {
		struct cursor c;
		struct record r;
		const char *why;
		uint8_t *magic = (uint8_t *)batches.text + pos + WIRE_AT_MAGIC;
		bool is_original = pos + WIRE_AT_MAGIC < batches.len && *magic & SOCKET_ORIGINAL;

		if (is_original)
			*magic &= (uint8_t)~SOCKET_ORIGINAL;
		MUST(p, !(is_original ? wire_get_batch : wire_get_unpacked)(
				batches.text + pos, batches.len - pos, &b, &why));
		/* A compressed batch is sent whole, even if the fetch starts inside it. */
		if (is_original && !pos && offset < b.base_offset + b.cnt)
			offset = MIN(offset, b.base_offset);
		if (b.base_offset != offset + (int64_t)(len / CLUSTER_LINE))
			simcluster_fail(p->c, "a fetch at %lld returns a bad batch",
					(long long)offset);
		if (is_original && b.attributes & WIRE_COMPRESSION)
			unpack(p, &b, &unpacked);
		cur_init(&c, b.records, b.records_len);
		for (uint32_t i = 0; i < b.cnt; i++, len += CLUSTER_LINE) {
			if (wire_get_record(&c, &b, &headers, &r) ||
			    r.value_len != CLUSTER_LINE - 1)
				simcluster_fail(p->c, "a fetch returns a bad record");
			memcpy(p->data + len, r.value, r.value_len);
			p->data[len + r.value_len] = '\n';
		}
	}
	buf_fini(&headers);
	buf_fini(&unpacked);
	simcluster_on_read(p, topic, (uint64_t)offset * CLUSTER_LINE, len);
	return offset + (int64_t)(len / CLUSTER_LINE);
}

/* Returns the Kafka error. */
static int take_topic(struct program *p, struct call *q, struct kafka_consumer *m)
{
	struct word name = in_text(q);
	unsigned t = word_is(name, simcluster_topic(0)) ? 0 : 1;
	int64_t end;
	int error;

	in_cnt(q);
	in_i32(q);
	error = in_i16(q);
	end = in_i64(q);
	cur_get(&q->in, 8 + 8); /* the last stable offset and the log start */
	in_cnt(q);
	in_i32(q);
	simcluster_note(p->c, "consumer", "%s at %lld on broker %u: error %d, end %lld",
			simcluster_topic(t), (long long)m->offsets[t], p->b->idx + 1, error,
			(long long)end);
	if (error == ERROR_OFFSET_OUT_OF_RANGE)
		simcluster_fail(p->c, "a committed offset is out of range");
	m->offsets[t] = check_records(p, t, m->offsets[t], in_bytes(q));
	if (!error && m->offsets[t] > end)
		simcluster_fail(p->c, "a fetch returns records past its high watermark");
	in_tags(q);
	in_tags(q);
	return error;
}

/* Returns false if the connection must be closed. */
static bool fetch(struct program *p, struct simsocket *s, struct kafka_consumer *m)
{
	bool is_good = true;
	struct call q;

	send_fetch(p, s, m);
	if (simsocket_receive(s, TIMEOUT_US, &q) || p->c->is_dark)
		return false;
	in_i32(&q);
	/* This is a new connection. */
	if (in_i16(&q) == ERROR_FETCH_SESSION_ID_NOT_FOUND) {
		m->session = m->epoch = 0;
		return true;
	}
	m->session = in_i32(&q);
	m->epoch++;
	for (int32_t cnt = in_cnt(&q); cnt > 0; cnt--)
		is_good = !take_topic(p, &q, m) && is_good;
	in_tags(&q);
	check_end(p, &q);
	return is_good;
}

void simkafka_consumer(struct program *p)
{
	struct kafka_consumer m = { 0 };
	struct simsocket *s = NULL;

	while (!p->c->stops) {
		unsigned t = (unsigned)program_rnd(p, CLUSTER_TOPICS);

		program_sleep(p, 100 + (int64_t)program_rnd(p, 20000));
		if (p->c->is_dark)
			memset(m.offsets, 0, sizeof(m.offsets));
		else if (!program_rnd(p, 30))
			m.offsets[t] = (int64_t)program_rnd(p, p->c->parts[t].cnt + 1);
		s = connect_any(p, s);
		if (!s || fetch(p, s, &m))
			continue;
		simsocket_close(s);
		s = NULL;
	}
	simsocket_close(s);
}

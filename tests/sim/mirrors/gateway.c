/*
 * Does the work of `topicfs kafka` for a link: it responds to ApiVersions, relays all other
 * requests to its broker, and finishes the batches of a Fetch. The hosts are e1 to e3 and w1 to w3.
 *
 * The log of topicfs has neither markers nor aborted records. To act like Apache Kafka, the gateway
 * turns records with special keys into those.
 */
#include "tests/sim/mirrors/regions.h"

#include "lib/record/record_wire.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define AT_PRODUCER 43
#define PRODUCER_ID 7
#define FETCH_WITH_IDS 13

/* ---- Fetch responses ---- */

struct partition_data {
	struct buf batches, aborted;
	int32_t aborted_cnt;
};

static void put_record(struct partition_data *d, const struct wire_batch *b, struct record rec)
{
	int key = rec.key_len == 1 ? *rec.key : 0;
	const uint8_t marker_key[4] = { [3] = key == KEY_COMMIT }, marker_value[6] = { 0 };
	bool is_marker = key == KEY_COMMIT || key == KEY_ABORT;
	struct wire_writer w = { .out = &d->batches, .leader_epoch = b->leader_epoch };
	struct call list = { .is_flexible = true, .out = &d->aborted };
	size_t start = d->batches.len;

	if (is_marker || key == KEY_COMMITTED || key == KEY_ABORTED)
		w.attributes = WIRE_TRANSACTIONAL | (is_marker ? WIRE_CONTROL : 0);
	if (is_marker)
		rec = (struct record){ .key = marker_key,
				       .key_len = sizeof(marker_key),
				       .value = marker_value,
				       .value_len = sizeof(marker_value),
				       .timestamp_ms = rec.timestamp_ms,
				       .offset = rec.offset };
	wire_put_record(&w, &rec);
	wire_end(&w);
	if (w.attributes & WIRE_TRANSACTIONAL)
		le64_store(d->batches.data + start + AT_PRODUCER, htobe64(PRODUCER_ID));
	wire_seal(&d->batches, start);
	if (key != KEY_ABORTED)
		return;
	out_i64(&list, PRODUCER_ID);
	out_i64(&list, rec.offset);
	out_tags(&list);
	d->aborted_cnt++;
}

static void put_records(struct partition_data *d, const struct wire_batch *b)
{
	struct buf headers = { 0 };
	struct record rec;
	struct cursor c;

	cur_init(&c, b->records, b->records_len);
	for (uint32_t i = 0; i < b->cnt; i++) {
		int r;

		buf_reset(&headers);
		r = wire_get_fetched(&c, b, &headers, &rec);
		ASSERT(!r);
		rec.headers = headers.data;
		put_record(d, b, rec);
	}
	buf_fini(&headers);
}

static void put_batch(struct partition_data *d, const char *data, size_t len)
{
	bool is_original = data[WIRE_AT_MAGIC] & SOCKET_ORIGINAL;
	size_t start = d->batches.len;
	struct wire_batch b;
	const char *why;

	if (regions->is_like_kafka && !is_original && !wire_get_unpacked(data, len, &b, &why) &&
	    b.cnt && !(b.attributes & WIRE_CONTROL)) {
		put_records(d, &b);
		return;
	}
	buf_put(&d->batches, data, len);
	d->batches.data[start + WIRE_AT_MAGIC] &= (uint8_t)~SOCKET_ORIGINAL;
	if (is_original)
		return;
	d->batches.data[start + WIRE_AT_CODEC] &= (uint8_t)~WIRE_COMPRESSION;
	wire_seal(&d->batches, start);
}

/* Copies the response from *pos to the cursor. */
static void keep(struct call *q, size_t *pos)
{
	buf_put(q->out, q->in.data + *pos, q->in.pos - *pos);
	*pos = q->in.pos;
}

static void finish_partition(struct call *q, size_t *pos)
{
	struct partition_data d = { 0 };
	int32_t aborted_cnt, replica;
	struct word batches;

	cur_get(&q->in, 4 + 2 + 3 * 8); /* the index, the error and three offsets */
	keep(q, pos);
	aborted_cnt = in_cnt(q);
	replica = in_i32(q);
	batches = in_bytes(q);
	ASSERT(aborted_cnt <= 0 && !q->in.err);
	*pos = q->in.pos;
	for (size_t at = 0, len; at < batches.len; at += len) {
		len = (size_t)wire_batch_len(batches.text + at, batches.len - at);
		ASSERT(len && len <= batches.len - at);
		put_batch(&d, batches.text + at, len);
	}
	out_cnt(q, d.aborted_cnt);
	if (d.aborted_cnt)
		buf_put(q->out, d.aborted.data, d.aborted.len);
	out_i32(q, replica);
	out_bytes(q, d.batches.len ? d.batches.data : (const void *)"", d.batches.len);
	in_tags(q);
	buf_fini(&d.batches);
	buf_fini(&d.aborted);
}

static void finish_fetch(struct word response, struct buf *out)
{
	struct call q = { .is_flexible = true, .out = out };
	size_t pos = 0;

	cur_init(&q.in, response.text, response.len);
	in_i32(&q); /* correlation ID */
	in_tags(&q);
	cur_get(&q.in, 4 + 2 + 4); /* throttle time, error and session */
	for (int32_t topic_cnt = in_cnt(&q); topic_cnt > 0; topic_cnt--) {
		cur_get(&q.in, 16);
		for (int32_t cnt = in_cnt(&q); cnt > 0; cnt--)
			finish_partition(&q, &pos);
		in_tags(&q);
	}
	in_tags(&q);
	ASSERT(!q.in.err && !cur_left(&q.in));
	keep(&q, &pos);
}

/* ---- Connections ---- */

int gateway_open(struct gateway *g, struct word host)
{
	struct region *r = &regions->v[*host.text == 'w'];
	struct fleet_broker *b = &r->c.fleet.v[host.text[1] - '1'];
	char place[16];

	if (!b->is_up || !b->is_mounted)
		return -ECONNREFUSED;
	snprintf(place, sizeof(place), "%.2s:9092", host.text);
	g->socket = simsocket_open_as(&r->gateway, b, place);
	return 0;
}

void gateway_close(struct gateway *g)
{
	simsocket_close(g->socket);
	buf_fini(&g->in);
	buf_fini(&g->out);
	buf_fini(&g->pending);
}

static void handle(struct gateway *g, struct word request)
{
	size_t start = socket_frame_begin(&g->out);
	struct call q = { .out = &g->out };
	const struct api *api = api_begin(&q, request.text, request.len);

	if (api && q.key == API_VERSIONS && !g->pending.len) {
		api_put_versions(&q, 0);
		socket_frame_end(&g->out, start);
		return;
	}
	if (!api || !api->is_brokers || (q.key == API_FETCH && q.version != FETCH_WITH_IDS))
		regions_fail("protocol", "unexpected request %d, version %d", q.key, q.version);
	g->out.len = start;
	buf_put_u8(&g->pending, q.key == API_FETCH);
	simsocket_put(g->socket, request);
}

bool gateway_step(struct gateway *g)
{
	struct word response;
	int r;

	while (g->in.len) {
		size_t len = (size_t)socket_frame_len(g->in.data);

		ASSERT(4 + len <= g->in.len);
		handle(g, (struct word){ (const char *)g->in.data + 4, len });
		buf_consume(&g->in, 4 + len);
	}
	while (!(r = simsocket_take(g->socket, &response))) {
		size_t start = socket_frame_begin(&g->out);

		if (*g->pending.data)
			finish_fetch(response, &g->out);
		else
			buf_put(&g->out, response.text, response.len);
		socket_frame_end(&g->out, start);
		buf_consume(&g->pending, 1);
	}
	return r == -ETIMEDOUT;
}

void gateway_register(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];
	char line[32];

	snprintf(line, sizeof(line), "kafka %c%u:9092\n", "ew"[side_of(region_of(p->c))],
		 p->number + 1);
	for (; !regions->stops; program_sleep(p, 700000)) {
		if (!b->is_mounted || program_open_at(p, b, NODE_CLUSTER, "control", O_WRONLY))
			continue;
		program_write(p, line, strlen(line));
		program_close(p);
	}
}

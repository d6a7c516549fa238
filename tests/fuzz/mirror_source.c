/*
 * The client of a link, against a source whose responses are the input. The first byte selects the
 * login and the query. Each record that follows is a byte with an API key, a 16-bit length, and the
 * body of the response to the oldest such request. A record for which no request waits lets time
 * pass. The last ApiVersions response, and the first one to Metadata, serve every handshake.
 */
#include "lib/protocol/api.h"
#include "lib/record/compressed.h"
#include "programs/mirror/source/source.h"
#include "tests/lib/fixtures/fuzz.h"

#include <endian.h>
#include <stdlib.h>

#define WAITING_MAX 64U
#define RECORDS_MAX 200U

struct waiting {
	uint64_t id;
	uint8_t key, correlation_id[4];
};

struct world {
	struct source *source;
	int64_t now_ms, position;
	struct waiting waiting[WAITING_MAX];
	unsigned cnt, reply_cnt;
	struct word versions, identity;
	struct expansion expansion;
	bool is_identified[SOURCE_CONN_MAX];
};

static void check_records(struct world *w, const struct mirror_message *m)
{
	struct compressed packed;
	struct buf headers = { 0 };
	struct wire_batch b;
	struct record rec;
	const char *why;
	struct cursor c;

	if (m->type == MIRROR_COMPRESSED) {
		cur_init(&c, m->data.text, m->data.len);
		CHECK(!compressed_get(&c, &packed) && packed.cnt == m->end - m->offset);
		CHECK(!compressed_records(&w->expansion, &packed));
		return;
	}
	CHECK(!wire_get_unpacked(m->data.text, m->data.len, &b, &why));
	CHECK(b.cnt == m->end - m->offset && b.producer_id == -1 && !b.attributes);
	cur_init(&c, b.records, b.records_len);
	for (uint32_t i = 0; i < b.cnt; i++)
		CHECK(!wire_get_fetched(&c, &b, &headers, &rec) && rec.offset == m->offset + i);
	CHECK(!cur_left(&c));
	buf_fini(&headers);
}

static void read_output(struct world *w)
{
	struct word out = source_output(w->source);
	struct mirror_message m;
	struct mirror_row row;
	struct cursor c;

	for (size_t pos = 0; pos < out.len;) {
		int64_t len = mirror_message_get(out.text + pos, out.len - pos, &m);

		CHECK(len > 0);
		pos += (size_t)len;
		for (size_t i = 0; i < m.text.len; i++)
			CHECK((uint8_t)m.text.text[i] >= ' ');
		if (m.type >= MIRROR_SKIP && m.type <= MIRROR_COMPRESSED) {
			CHECK(m.offset == w->position && m.end > m.offset);
			w->position = m.end;
		}
		if (mirror_cost(&m))
			check_records(w, &m);
		if (m.type != MIRROR_REPLY)
			continue;
		cur_init(&c, m.data.text, m.data.len);
		while (mirror_row_next(&c, &row))
			continue;
		CHECK(!c.err && ++w->reply_cnt == 1);
	}
	source_on_written(w->source, out.len);
}

static void receive(struct world *w, uint64_t id, const void *data, size_t len)
{
	size_t room;

	for (void *to; len && (to = source_room(w->source, id, &room)); len -= room) {
		room = MIN(room, len);
		memcpy(to, data, room);
		source_on_received(w->source, w->now_ms, id, room);
		data = (const char *)data + room;
	}
}

static void respond(struct world *w, const struct waiting *to, struct word body)
{
	uint32_t len = htobe32((uint32_t)body.len + 4);

	receive(w, to->id, &len, sizeof(len));
	receive(w, to->id, to->correlation_id, sizeof(to->correlation_id));
	receive(w, to->id, body.text, body.len);
}

static void on_request(struct world *w, const struct source_action *a)
{
	struct waiting request = { .id = a->id, .key = (uint8_t)a->data.text[5] };
	bool *is_identified = &w->is_identified[a->id % SOURCE_CONN_MAX];

	memcpy(request.correlation_id, a->data.text + 8, sizeof(request.correlation_id));
	if (request.key == API_VERSIONS) {
		*is_identified = false;
		respond(w, &request, w->versions);
	} else if (request.key == API_METADATA && !*is_identified) {
		*is_identified = true;
		respond(w, &request, w->identity);
	} else if (w->cnt < WAITING_MAX) {
		w->waiting[w->cnt++] = request;
	}
}

static void settle(struct world *w)
{
	static const uint8_t random[SOURCE_RANDOM_LEN];
	struct source_action a;
	unsigned step_cnt = 0;

	do {
		CHECK(!source_step(w->source, w->now_ms) && ++step_cnt < 10000);
		for (unsigned i = 0; i < 100 && source_next_action(w->source, &a); i++)
			if (a.type == SOURCE_CONNECT)
				source_on_connected(w->source, w->now_ms, a.id);
			else if (a.type == SOURCE_GET_SECRET)
				source_on_secret(w->source, w->now_ms, a.id, word_of("pw"), random);
			else if (a.type == SOURCE_SEND)
				on_request(w, &a);
			else if (a.type == SOURCE_ASK_REGISTRY)
				source_on_registry(w->source, (uint32_t)a.id, 0, word_of(""));
		read_output(w);
	} while (source_due_ms(w->source) <= w->now_ms);
}

/* Makes the CRC of everything that looks like a batch fit. */
static void seal_batches(uint8_t *data, size_t len)
{
	for (size_t pos = 0; pos + RECORD_WIRE_HEAD_LEN <= len; pos++) {
		int64_t whole = wire_batch_len(data + pos, len - pos);

		if (whole <= 0 || (size_t)whole > len - pos || data[pos + WIRE_AT_MAGIC] != 2)
			continue;
		wire_seal(&(struct buf){ data + pos, (size_t)whole, (size_t)whole, 0 }, 0);
		pos += (size_t)whole - 1;
	}
}

static void play(struct world *w, uint8_t key, struct word body)
{
	uint8_t *copy = fuzz_copy(body.text, body.len);
	struct waiting request;
	unsigned i = 0;

	while (i < w->cnt && w->waiting[i].key != key)
		i++;
	if (i < w->cnt) {
		request = w->waiting[i];
		memmove(&w->waiting[i], &w->waiting[i + 1], (--w->cnt - i) * sizeof(request));
		seal_batches(copy, body.len);
		respond(w, &request, (struct word){ (char *)copy, body.len });
	} else {
		w->now_ms += key;
	}
	free(copy);
}

static void tell(struct world *w, struct mirror_message m)
{
	CHECK(!source_on_message(w->source, w->now_ms, &m));
}

static void start(struct world *w, uint8_t choice)
{
	static const char *const settings[] = {
		"bootstrap.servers=h:1\n",
		"bootstrap.servers=h:1\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n"
		"sasl.username=u\nsasl.password.file=/p\n",
	};
	static const char no_id[16];
	struct buf rows = { 0 };

	mirror_row_put(&rows, &(struct mirror_row){ .name = word_of(choice & 16 ? "share" : "t"),
						    .key = word_of("g"),
						    .num = { QUERY_END } });
	w->position = choice & 32 ? 3 : 0;
	tell(w, (struct mirror_message){ MIRROR_START, .data = word_of(settings[choice >> 7]) });
	tell(w, (struct mirror_message){ MIRROR_CREDIT, .end = INT32_MAX });
	if (choice & 8)
		tell(w, (struct mirror_message){ MIRROR_PULL, .offset = w->position,
						 .text = word_of("t"),
						 .data = { no_id, sizeof(no_id) } });
	tell(w, (struct mirror_message){ MIRROR_QUERY, choice % QUERY_CNT,
					 .data = { (char *)rows.data, rows.len } });
	buf_fini(&rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	struct world w = { .source = source_new(), .now_ms = 1 };

	start(&w, fuzz_u8(&in));
	for (unsigned i = 0; in.len && i < RECORDS_MAX; i++) {
		uint8_t key = fuzz_u8(&in);
		struct word body;

		body.text = (const char *)fuzz_bytes(&in, fuzz_le16(&in), &body.len);
		if (key == API_VERSIONS)
			w.versions = body;
		else if (key == API_METADATA && !w.identity.len)
			w.identity = body;
		else
			play(&w, key, body);
		if (w.identity.len)
			settle(&w);
	}
	w.now_ms += 60000;
	settle(&w);
	CHECK(w.reply_cnt == 1);
	expansion_fini(&w.expansion);
	source_free(w.source);
	return 0;
}

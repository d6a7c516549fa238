/*
 * POST /api/v1/topics/T/messages: publishes one or more records.
 *
 * All messages are parsed before any is written. If every message has only a value, they are
 * written as plain lines, which the broker accepts three times as fast. Otherwise all are written
 * in the json format. A request that fits is stored with one write. A larger request is written
 * partition by partition, in writes that are as large as possible. A request with an
 * expected offset is always one write in the json format.
 */
#include "programs/http/publish/publish.h"

#include "lib/base/sort.h"
#include "programs/http/calls.h"
#include "programs/http/consume/key.h"
#include "programs/http/limits.h"

#include "lib/record/base64.h"
#include "lib/record/json_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The records of one request. The arrays are stored in buffers. */
struct records {
	struct request *q;
	struct appender *to;
	bool is_json, is_list;
	bool is_conditional; /* the next two fields are set */
	uint64_t partition, expected_offset;
	uint32_t cnt;
	uint64_t stored;
	uint32_t bad; /* the rejected record, from 1; 0: no single record */
	bool is_stale;
	struct buf lines;
	struct buf ends;   /* size_t: where each line ends */
	struct buf parts;  /* uint32_t */
	struct buf keys;   /* struct key */
	struct buf places; /* struct place */
	struct buf scratch;
};

struct key {
	struct scan_value text;
	bool is_base64;
};

#define AT(buf, type) ((type *)(void *)(buf).data)

/* ---- Reading the body ---- */

/* Puts the message's key, if it has one, into rs->scratch. */
static bool decode_key(struct records *rs, const struct message *m)
{
	bool has_key = m->key.type != SCAN_NULL;

	buf_reset(&rs->scratch);
	if (has_key && !m->is_key_base64)
		scan_decode(&m->key, &rs->scratch);
	else if (has_key && !base64_get(&rs->scratch, m->key.text, m->key.len))
		return refuse_http(&rs->q->refusal, 400,
				   "message %u: key_base64 is not valid base64", rs->cnt + 1);
	return true;
}

/* Gives the message the key in the URL. */
static bool set_key(struct records *rs, struct message *m)
{
	const struct request_key *k = rs->q->key;
	struct scan s;

	if (!decode_key(rs, m))
		return false;
	if (m->key.type != SCAN_NULL &&
	    (rs->scratch.len != k->bytes.len ||
	     (k->bytes.len && memcmp(rs->scratch.data, k->bytes.data, k->bytes.len) != 0)))
		return refuse_http(&rs->q->refusal, 400,
				   "message %u: its key differs from the key in the URL",
				   rs->cnt + 1);
	m->is_key_base64 = k->is_base64;
	scan_init(&s, k->json.data, k->json.len);
	return scan_value(&s, &m->key);
}

static bool choose(struct records *rs, const struct message *m, uint32_t *ret)
{
	bool has_key = m->key.type != SCAN_NULL;
	uint64_t given;

	if (scan_uint(&m->partition, PARTITION_CNT_MAX - 1, &given)) {
		*ret = (uint32_t)given;
		return true;
	}
	if (rs->is_conditional && !rs->q->key) {
		*ret = (uint32_t)rs->partition;
		return true;
	}
	return decode_key(rs, m) && appender_choose(rs->to, has_key ? &rs->scratch : NULL,
						    m->value.len, ret, &rs->q->refusal);
}

/* Adds a message. Returns false on error, or without an error if the message cannot be a plain line
 * and the request must be parsed again as JSON. */
static bool take(struct records *rs, struct message *m)
{
	uint32_t part = 0;

	if (rs->cnt == HTTP_RECORDS_MAX)
		return refuse(&rs->q->refusal, EMSGSIZE,
			      "a request can contain at most %u messages", HTTP_RECORDS_MAX);
	if (!rs->is_json) {
		/* A longer line takes several writes. If a later one fails, closing the file stores
		 * the first part as a record, unless that part is incomplete JSON. */
		if (!message_is_line(m) || m->value.len >= ATOMIC_WRITE_MAX)
			return false;
		message_put_line(m, &rs->lines);
	} else {
		if ((rs->q->key && !set_key(rs, m)) || !choose(rs, m, &part))
			return false;
		message_put_json(m, part, rs->q->is_decoded, &rs->lines);
		buf_put(&rs->parts, &part, sizeof(part));
		buf_put(&rs->keys, &(struct key){ m->key, m->is_key_base64 }, sizeof(struct key));
	}
	buf_put(&rs->ends, &rs->lines.len, sizeof(rs->lines.len));
	rs->cnt++;
	return true;
}

/* Whether the body starts with {"messages":. If so, s is left at the array. */
static bool is_list(struct scan *s)
{
	struct scan_value name;
	struct scan begin = *s;

	if (scan_open(s, '{') && scan_member(s, &name) && scan_is(&name, "messages"))
		return true;
	*s = begin;
	return false;
}

static bool take_array(struct records *rs, struct scan *s)
{
	struct message m;

	scan_open(s, '[');
	while (scan_element(s))
		if (!message_parse(s, rs->cnt + 1, &m, &rs->q->refusal) || !take(rs, &m))
			return false;
	return true;
}

/* Each line is a value, as on the mount. */
static bool take_text(struct records *rs)
{
	const struct buf *body = &rs->q->body;
	struct message m = { .value.type = SCAN_STRING, .is_value_raw = true };

	for (size_t pos = 0; pos < body->len; pos += m.value.len + 1) {
		const uint8_t *line = body->data + pos, *end = memchr(line, '\n', body->len - pos);

		m.value.text = (const char *)line;
		m.value.len = end ? (size_t)(end - line) : body->len - pos;
		if (!take(rs, &m))
			return false;
	}
	return true;
}

static bool take_json(struct records *rs)
{
	struct request *q = rs->q;
	struct scan_value name;
	struct message m;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	if (q->body_type == BODY_LINES) {
		while (scan_peek(&s))
			if (!message_parse(&s, rs->cnt + 1, &m, &q->refusal) || !take(rs, &m))
				return false;
	} else if (scan_peek(&s) == '[') {
		if (!take_array(rs, &s))
			return false;
	} else if (is_list(&s)) {
		if (!take_array(rs, &s))
			return false;
		if (scan_member(&s, &name))
			return refuse_http(&q->refusal, 400, "\"messages\" must be the only field");
	} else {
		rs->is_list = false;
		if (!message_parse(&s, 0, &m, &q->refusal) || !take(rs, &m))
			return false;
	}
	return scan_end(&s) ||
	       refuse_http(&q->refusal, 400, "the request body is not valid JSON: %s", s.why);
}

static bool take_body(struct records *rs)
{
	struct request *q = rs->q;

	rs->cnt = 0;
	buf_reset(&rs->lines);
	buf_reset(&rs->ends);
	rs->is_list = true;
	if (!(q->body_type == BODY_TEXT ? take_text(rs) : take_json(rs)))
		return false;
	if (!rs->cnt)
		return refuse_http(&q->refusal, 400, "the request body contains no messages");
	if (!buf_reserve(&rs->places, rs->cnt * sizeof(struct place)) && !buf_err(&rs->lines) &&
	    !buf_err(&rs->ends) && !buf_err(&rs->parts) && !buf_err(&rs->keys))
		return true;
	return refuse(&q->refusal, ENOMEM, "not enough memory for the messages");
}

/* ---- Writing ---- */

static void send_conditional(struct records *rs, struct batch *b)
{
	unsigned long long offset = rs->expected_offset;
	char file[PATH_MAX];

	if (rs->q->key)
		snprintf(file, sizeof(file), "%s/all@%llu",
			 request_dir(rs->q) + strlen(rs->q->name) + 1, offset);
	else
		snprintf(file, sizeof(file), "%u@%llu", (uint32_t)rs->partition, offset);
	append_at(rs->to, b, file);
}

static bool take_result(struct records *rs, const struct batch *b)
{
	if (!b->refusal.status) {
		rs->stored += b->cnt;
		return true;
	}
	rs->stored += b->stored;
	rs->bad = b->number;
	rs->is_stale = b->is_stale;
	rs->q->refusal = b->refusal;
	return false;
}

static bool send_batch(struct records *rs, const uint8_t *lines, size_t len, uint32_t cnt,
		       const uint32_t *parts, struct place *places)
{
	struct batch b = { .lines = lines,
			   .len = len,
			   .cnt = cnt,
			   .parts = rs->is_json ? parts : NULL,
			   .is_encoded = rs->q->is_decoded,
			   .places = places };

	if (rs->is_conditional)
		send_conditional(rs, &b);
	else
		append_all(rs->to, &(struct batch *){ &b }, 1);
	return take_result(rs, &b);
}

/* Writes the records in several batches. Each entry of order is partition << 32 | record index. */
static bool send_pieces(struct records *rs, const uint64_t *order, struct buf *lines,
			uint32_t *parts, struct place *places)
{
	const size_t *ends = AT(rs->ends, size_t);
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < rs->cnt; i++) {
		uint32_t idx = (uint32_t)order[i],
			 next = i + 1 < rs->cnt ? (uint32_t)order[i + 1] : 0;
		size_t begin = idx ? ends[idx - 1] : 0, next_begin = next ? ends[next - 1] : 0;

		buf_put(lines, rs->lines.data + begin, ends[idx] - begin);
		parts[cnt++] = (uint32_t)(order[i] >> 32);
		if (i + 1 < rs->cnt && order[i] >> 32 == order[i + 1] >> 32 &&
		    lines->len + ends[next] - next_begin <= ATOMIC_WRITE_MAX)
			continue;
		if (buf_err(lines))
			return refuse(&rs->q->refusal, ENOMEM,
				      "not enough memory for the messages");
		if (!send_batch(rs, lines->data, lines->len, cnt, parts, places)) {
			if (rs->bad)
				rs->bad = (uint32_t)order[i - cnt + rs->bad] + 1;
			return false;
		}
		for (uint32_t k = 0; k < cnt; k++)
			AT(rs->places, struct place)[(uint32_t)order[i + 1 - cnt + k]] = places[k];
		buf_reset(lines);
		cnt = 0;
	}
	return true;
}

static bool send_large(struct records *rs)
{
	uint64_t *order = calloc(rs->cnt, sizeof(*order));
	uint32_t *parts = calloc(rs->cnt, sizeof(*parts));
	struct place *places = calloc(rs->cnt, sizeof(*places));
	struct buf lines = { 0 };
	bool good = order && parts && places;

	for (uint32_t i = 0; good && i < rs->cnt; i++)
		order[i] = (rs->is_json ? (uint64_t)AT(rs->parts, uint32_t)[i] << 32 : 0) | i;
	if (good && rs->is_json)
		qsort(order, rs->cnt, sizeof(*order), order_u64);
	good = good ? send_pieces(rs, order, &lines, parts, places)
		    : refuse(&rs->q->refusal, ENOMEM, "not enough memory for the messages");
	buf_fini(&lines);
	free(order);
	free(parts);
	free(places);
	return good;
}

static bool send_all(struct records *rs)
{
	bool is_large = rs->lines.len > ATOMIC_WRITE_MAX ||
			(rs->is_json && rs->cnt > appender_json_max(rs->to));

	if (rs->is_conditional && rs->lines.len > ATOMIC_WRITE_MAX)
		return refuse(
			&rs->q->refusal, EMSGSIZE,
			"with expected_offset, the messages can take at most %u bytes as JSON",
			ATOMIC_WRITE_MAX);
	if (is_large && rs->cnt > 1 && !rs->is_conditional)
		return send_large(rs);
	return send_batch(rs, rs->lines.data, rs->lines.len, rs->cnt, AT(rs->parts, uint32_t),
			  AT(rs->places, struct place));
}

/* ---- The response ---- */

static void put_published(struct records *rs, uint32_t idx, struct buf *out)
{
	const struct place *p = &AT(rs->places, struct place)[idx];
	const struct key *key = rs->is_json ? &AT(rs->keys, struct key)[idx] : NULL;

	buf_put_str(out, "{\"topic\":\"");
	buf_put_str(out, rs->q->name);
	buf_put_str(out, "\",\"partition\":");
	json_text_put_i64(out, p->partition);
	buf_put_str(out, ",\"offset\":");
	json_text_put_i64(out, p->offset);
	buf_put_str(out, ",\"timestamp\":");
	message_put_time(out, p->timestamp_ms);
	buf_put_str(out, key && key->is_base64 ? ",\"key_base64\":" : ",\"key\":");
	message_put_text(key ? &key->text : NULL, out);
	buf_put_u8(out, '}');
}

static void put_answer(struct records *rs, struct buf *out)
{
	if (!rs->is_list) {
		put_published(rs, 0, out);
	} else {
		buf_reserve(out, rs->cnt * (strlen(rs->q->name) + 112));
		buf_put_str(out, "{\"results\":[");
		for (uint32_t i = 0; i < rs->cnt; i++) {
			if (i)
				buf_put_u8(out, ',');
			put_published(rs, i, out);
		}
		buf_put_str(out, "]}");
	}
	buf_put_u8(out, '\n');
}

/* ---- A request ---- */

static bool parse(struct records *rs)
{
	rs->is_json = rs->q->is_decoded || rs->is_conditional || rs->q->key;
	rs->is_stale = false;
	buf_reset(&rs->parts);
	buf_reset(&rs->keys);
	rs->bad = 0;
	if (take_body(rs))
		return true;
	rs->is_json = true;
	return !rs->q->refusal.status && take_body(rs);
}

static bool conclude(struct records *rs, bool is_stored, struct answer *a)
{
	/* If the open files belonged to a deleted topic or a dead broker, retry with new files. */
	if (!is_stored && rs->is_stale && !rs->stored) {
		rs->q->refusal = (struct refusal){ 0 };
		if (!parse(rs))
			return false;
		is_stored = send_all(rs);
	}
	if (is_stored) {
		a->status = 201;
		put_answer(rs, &a->body);
		return true;
	}
	if (rs->is_list && rs->bad)
		refusal_put_number(&rs->q->refusal, rs->bad);
	if (rs->q->refusal.outcome == OUTCOME_DONE && rs->stored < rs->cnt)
		rs->q->refusal.outcome = OUTCOME_PARTIAL;
	else if (rs->stored)
		refusal_set_partial(&rs->q->refusal);
	/* "stored":0 would claim that nothing was stored. */
	rs->q->refusal.has_stored =
		rs->is_list && (rs->stored || rs->q->refusal.outcome != OUTCOME_UNKNOWN);
	rs->q->refusal.stored = rs->stored;
	return false;
}

static bool parse_condition(struct records *rs)
{
	struct request *q = rs->q;

	rs->is_conditional = request_arg(q, "expected_offset");
	if (!q->key && rs->is_conditional != (request_arg(q, "partition") != NULL))
		return refuse_http(
			&q->refusal, 400,
			"the parameters partition and expected_offset must be used together");
	return request_number(q, "partition", 0, PARTITION_CNT_MAX - 1, 0, &rs->partition) &&
	       request_number(q, "expected_offset", 0, INT64_MAX, 0, &rs->expected_offset);
}

static void records_fini(struct records *rs)
{
	buf_fini(&rs->lines);
	buf_fini(&rs->ends);
	buf_fini(&rs->parts);
	buf_fini(&rs->keys);
	buf_fini(&rs->places);
	buf_fini(&rs->scratch);
}

struct appender *publish_appender(struct request *q)
{
	bool syncs;

	if (!request_flag(q, "encode", &q->is_decoded) || !request_flag(q, "sync", &syncs))
		return NULL;
	return appender_get(q->http->appenders, q->user, q->name, syncs, &q->refusal);
}

bool call_publish(struct request *q, struct answer *a)
{
	struct records rs = { .q = q, .to = publish_appender(q) };
	bool good;

	if (!rs.to)
		return false;
	good = parse_condition(&rs) && parse(&rs) && conclude(&rs, send_all(&rs), a);
	q->has_company = appender_put(q->http->appenders, rs.to);
	records_fini(&rs);
	return good;
}

/* ---- A request in steps ---- */

struct publication {
	struct records records;
	struct batch batch;
};

struct publication *publication_new(struct request *q, struct appender *to, uint32_t max_cnt)
{
	struct publication *p = malloc(sizeof(*p));
	struct records *rs;

	PRE(!q->key && max_cnt <= appender_json_max(to));
	if (!p)
		return NULL;
	rs = &p->records;
	*rs = (struct records){ .q = q, .to = to };
	if (!parse(rs) || rs->cnt > max_cnt || rs->lines.len > ATOMIC_WRITE_MAX) {
		publication_free(p);
		return NULL;
	}
	p->batch = (struct batch){ .lines = rs->lines.data,
				   .len = rs->lines.len,
				   .cnt = rs->cnt,
				   .parts = rs->is_json ? AT(rs->parts, uint32_t) : NULL,
				   .is_encoded = q->is_decoded,
				   .places = AT(rs->places, struct place) };
	return p;
}

struct batch *publication_batch(struct publication *p)
{
	return &p->batch;
}

bool publication_finish(struct publication *p, struct answer *a)
{
	if (conclude(&p->records, take_result(&p->records, &p->batch), a))
		return true;
	topic_classify_error(p->records.q);
	return false;
}

void publication_free(struct publication *p)
{
	if (p)
		records_fini(&p->records);
	free(p);
}

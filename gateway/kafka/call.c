#include "gateway/kafka/call.h"

#include "base/name.h"

#include <errno.h>
#include <string.h>

/* ---- The request ---- */

static uint64_t in_be(struct call *q, size_t len)
{
	const uint8_t *p = cur_get(&q->in, len);
	uint64_t v = 0;

	for (size_t i = 0; p && i < len; i++)
		v = v << 8 | p[i];
	return v;
}

int8_t in_i8(struct call *q)
{
	return (int8_t)in_be(q, 1);
}

int16_t in_i16(struct call *q)
{
	return (int16_t)in_be(q, 2);
}

int32_t in_i32(struct call *q)
{
	return (int32_t)in_be(q, 4);
}

int64_t in_i64(struct call *q)
{
	return (int64_t)in_be(q, 8);
}

static uint32_t in_varint(struct call *q)
{
	uint32_t v = 0;

	for (unsigned shift = 0; shift < 35; shift += 7) {
		uint8_t byte = cur_get_u8(&q->in);

		v |= (uint32_t)(byte & 0x7f) << shift;
		if (!(byte & 0x80))
			return v;
	}
	q->in.err = -EBADMSG;
	return 0;
}

/* len is negative for null. The flexible encoding stores the length plus one, with 0 for null. */
static struct word in_word(struct call *q, int64_t len)
{
	const char *p;

	if (len < 0)
		return (struct word){ 0 };
	p = cur_get(&q->in, (size_t)len);
	return p ? (struct word){ p, (size_t)len } : (struct word){ 0 };
}

struct word in_text(struct call *q)
{
	return in_word(q, q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i16(q));
}

struct word in_bytes(struct call *q)
{
	return in_word(q, q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i32(q));
}

void in_id(struct call *q, uint8_t ret[16])
{
	const void *id = cur_get(&q->in, 16);

	memset(ret, 0, 16);
	if (id)
		memcpy(ret, id, 16);
}

int32_t in_cnt(struct call *q)
{
	int64_t cnt = q->is_flexible ? (int64_t)in_varint(q) - 1 : in_i32(q);

	/* Each element takes at least one byte. */
	if (cnt < -1 || cnt > (int64_t)cur_left(&q->in))
		q->in.err = -EBADMSG;
	return q->in.err ? 0 : (int32_t)cnt;
}

void in_tags(struct call *q)
{
	if (!q->is_flexible)
		return;
	for (uint32_t cnt = in_varint(q); cnt && !q->in.err; cnt--) {
		in_varint(q);
		cur_get(&q->in, in_varint(q));
	}
}

/* ---- The response ---- */

static void out_be(struct call *q, uint64_t v, unsigned len)
{
	uint8_t bytes[8];

	for (unsigned i = 0; i < len; i++)
		bytes[i] = (uint8_t)(v >> (8 * (len - 1 - i)));
	buf_put(q->out, bytes, len);
}

void out_i8(struct call *q, int8_t v)
{
	out_be(q, (uint8_t)v, 1);
}

void out_i16(struct call *q, int16_t v)
{
	out_be(q, (uint16_t)v, 2);
}

void out_error(struct call *q, int error)
{
	out_be(q, (uint16_t)error, 2);
}

void out_i32(struct call *q, int32_t v)
{
	out_be(q, (uint32_t)v, 4);
}

void out_i64(struct call *q, int64_t v)
{
	out_be(q, (uint64_t)v, 8);
}

static void out_varint(struct call *q, uint64_t v)
{
	for (; v >= 0x80; v >>= 7)
		buf_put_u8(q->out, (uint8_t)(v | 0x80));
	buf_put_u8(q->out, (uint8_t)v);
}

void out_text(struct call *q, struct word w)
{
	if (q->is_flexible)
		out_varint(q, w.text ? w.len + 1 : 0);
	else
		out_be(q, (uint16_t)(w.text ? w.len : UINT16_MAX), 2);
	buf_put(q->out, w.text, w.len);
}

void out_str(struct call *q, const char *s)
{
	out_text(q, (struct word){ s, s ? strlen(s) : 0 });
}

void out_bytes(struct call *q, const void *data, size_t len)
{
	if (q->is_flexible)
		out_varint(q, len + 1);
	else
		out_i32(q, (int32_t)len);
	buf_put(q->out, data, len);
}

void out_cnt(struct call *q, int32_t cnt)
{
	if (q->is_flexible)
		out_varint(q, (uint64_t)((int64_t)cnt + 1));
	else
		out_i32(q, cnt);
}

void out_tags(struct call *q)
{
	if (q->is_flexible)
		out_varint(q, 0);
}

/* ---- Names ---- */

static bool name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	if (!w.text || w.len > TOPIC_NAME_MAX || memchr(w.text, 0, w.len))
		return false;
	memcpy(ret, w.text, w.len);
	ret[w.len] = 0;
	return true;
}

bool topic_name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	return name_of(w, ret) && !topic_name_check(ret);
}

bool group_name_of(struct word w, char ret[TOPIC_TEXT_LEN])
{
	return name_of(w, ret) && !group_name_check(ret);
}

/* ---- Supported APIs ---- */

enum { SASL_HANDSHAKE = 17, API_VERSIONS = 18, SASL_AUTHENTICATE = 36 };
/* No version of the API is flexible. */
#define NEVER INT16_MAX

/*
 * These are the versions that the Java client (2.1 to 4) and librdkafka use. Later versions are not
 * offered if they add nothing here. librdkafka disables compression for a broker without Produce
 * v2, so versions 0 to 2 are listed too. Only their responses differ.
 */
static const struct api {
	int16_t key, min, max, flexible;
	call_handler *handler;
} apis[] = {
	/* clang-format off */
	{ 0, 0, 9, 9, call_produce },
	{ 1, 4, 12, 12, call_fetch },
	{ 2, 1, 6, 6, call_list_offsets },
	{ 3, 0, 12, 9, call_metadata },
	{ 8, 2, 8, 8, call_offset_commit },
	{ 9, 1, 7, 6, call_offset_fetch },
	{ 10, 0, 3, 3, call_find_coordinator },
	{ 11, 0, 7, 6, call_join_group },
	{ 12, 0, 4, 4, call_heartbeat },
	{ 13, 0, 4, 4, call_leave_group },
	{ 14, 0, 5, 4, call_sync_group },
	{ 15, 0, 5, 5, call_describe_groups },
	{ 16, 0, 4, 3, call_list_groups },
	{ 17, 0, 1, NEVER, call_sasl_handshake },
	{ 18, 0, 3, 3, call_api_versions },
	{ 19, 2, 6, 5, call_create_topics },
	{ 20, 1, 5, 4, call_delete_topics },
	{ 21, 0, 2, 2, call_delete_records },
	{ 22, 0, 4, 2, call_init_producer_id },
	{ 23, 2, 4, 4, call_epoch_ends },
	{ 24, 0, 3, 3, call_add_partitions },
	{ 25, 0, 3, 3, call_add_offsets },
	{ 26, 0, 3, 3, call_end_transaction },
	{ 28, 0, 3, 3, call_commit_in_transaction },
	{ 29, 1, 3, 2, call_describe_acls },
	{ 32, 1, 4, 4, call_describe_configs },
	{ 36, 0, 2, 2, call_sasl_authenticate },
	{ 37, 0, 3, 2, call_create_partitions },
	{ 42, 0, 2, 2, call_delete_groups },
	{ 44, 0, 1, 1, call_alter_configs },
	{ 60, 0, 2, 0, call_describe_cluster },
	{ 68, 0, 1, 0, call_consumer_heartbeat },
	/* clang-format on */
};

void call_api_versions(struct call *q)
{
	int16_t version = q->version;
	bool is_known = version <= 3;

	if (!is_known) /* Respond to an unknown version with version 0. */
		q->version = 0;
	q->is_flexible = q->version >= 3;
	out_error(q, is_known ? ERROR_NONE : ERROR_UNSUPPORTED_VERSION);
	out_cnt(q, ARRAY_CNT(apis));
	for (size_t i = 0; i < ARRAY_CNT(apis); i++) {
		out_i16(q, apis[i].key);
		out_i16(q, apis[i].min);
		out_i16(q, apis[i].max);
		out_tags(q);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_tags(q);
}

static const struct api *find_api(int16_t key, int16_t version)
{
	for (size_t i = 0; i < ARRAY_CNT(apis); i++)
		if (apis[i].key == key &&
		    (key == API_VERSIONS || (version >= apis[i].min && version <= apis[i].max)))
			return &apis[i];
	return NULL;
}

/* With tokens, a client may send only ApiVersions and SASL requests until it has authenticated. */
static bool is_allowed(const struct call *q)
{
	return !q->kafka->users || q->is_known || q->key == API_VERSIONS ||
	       q->key == SASL_HANDSHAKE || q->key == SASL_AUTHENTICATE;
}

bool call_is_alike(struct call *next, const struct call *q)
{
	int16_t key = in_i16(next), version = in_i16(next);

	in_i32(next);
	next->is_flexible = false;
	in_text(next);
	next->is_flexible = q->is_flexible;
	in_tags(next);
	return !next->in.err && key == q->key && version == q->version;
}

bool call_do(struct call *q, const void *data, size_t len)
{
	const struct api *api;

	cur_init(&q->in, data, len);
	q->key = in_i16(q);
	q->version = in_i16(q);
	out_i32(q, in_i32(q)); /* the correlation id */
	q->is_flexible = false;
	q->client_id = in_text(q);
	api = find_api(q->key, q->version);
	if (q->in.err || !api)
		return false;
	if (!is_allowed(q)) {
		q->in.err = -EACCES;
		return false;
	}
	q->is_flexible = q->version >= api->flexible;
	q->is_silent = false;
	*q->taps->permitted = 0;
	if (q->key != API_VERSIONS) {
		in_tags(q);
		out_tags(q); /* the response header has tags too, except in ApiVersions */
	}
	api->handler(q);
	return !q->in.err && !buf_err(q->out);
}

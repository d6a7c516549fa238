#include "daemon/coordinators/producers/producer.h"

#include "daemon/coordinators/producers/producer_start.h"
#include "lib/base/hash.h"
#include "lib/base/name.h"
#include "lib/base/word_parse.h"
#include "lib/record/record.h"

#include <errno.h>

#define RECORD_VERSION 1
#define RECORD_VERSION_SESSION 2
#define TYPE_PRODUCER 1
#define TYPE_PIECE 5
#define SEQUENCE_BITS 31
#define SEQUENCE_MASK ((1U << SEQUENCE_BITS) - 1)

/* ---- Names ---- */

/* Accepts only decimal digits without leading zeros, so that each partition has one spelling. */
static int get_partition(const char *text, const char *end, uint32_t *ret)
{
	uint64_t n;

	if (word_parse_canonical((struct word){ text, (size_t)(end - text) }, PARTITION_CNT_MAX - 1,
				 &n))
		return -ENOENT;
	*ret = (uint32_t)n;
	return 0;
}

bool producer_ends_in(const char *name, const char *end)
{
	size_t len = strlen(name), end_len = strlen(end);

	return len >= end_len && !strcmp(name + len - end_len, end);
}

bool producer_is_json(const char *name)
{
	return producer_ends_in(name, ".json");
}

int producer_name(const char *name, uint32_t *ret_partition)
{
	static const char *const formats[] = { ".lines", ".msg", ".batch" };
	const char *at = strrchr(name, '@');
	const char *end = name + strlen(name) - (producer_is_json(name) ? strlen(".json") : 0);

	/* Tools that replace a file, such as rsync, first create a temporary name with a leading
	 * dot. */
	if (*name == '.' || group_name_check(name) || at == name)
		return -ENOENT;
	for (size_t i = 0; i < ARRAY_CNT(formats); i++)
		if (producer_ends_in(name, formats[i]))
			return -ENOENT;
	if (at)
		return get_partition(at + 1, end, ret_partition);
	*ret_partition = UINT32_MAX;
	return 0;
}

uint32_t producer_partition(const char *name, uint32_t part_cnt)
{
	uint32_t partition;

	if (producer_name(name, &partition))
		ASSERT(!"the name was already validated");
	return partition != UINT32_MAX ? partition : hash_partition(name, strlen(name), part_cnt);
}

/* ---- Positions ---- */

int producer_take(uint64_t size, uint64_t pos, size_t len, size_t *ret_known)
{
	if (pos > size)
		return -EINVAL;
	*ret_known = (size_t)MIN(size - pos, (uint64_t)len);
	return 0;
}

int32_t producer_sequence(uint64_t pos)
{
	return (int32_t)(pos & SEQUENCE_MASK);
}

uint64_t producer_begin(uint64_t pos, int32_t base_sequence)
{
	return pos - ((pos - (uint64_t)(uint32_t)base_sequence) & SEQUENCE_MASK);
}

void producer_limit(struct producer_at *place, const struct producer_at *limit)
{
	place->pos = MIN(place->pos, limit->pos);
	place->end = MIN(place->end, limit->end);
}

bool producer_on_log(struct producer_state *s, int64_t start, int64_t end)
{
	if (s->at.end <= end)
		return false;
	/* If the replicas that had synced the data were outside the ISR, the log may end even
	 * before `safe`. The position is then recovered from the first record of the log. */
	if (s->safe.end > end && !start)
		s->safe = (struct producer_at){ 0 };
	s->safe.end = MIN(s->safe.end, end);
	s->at = s->safe;
	return true;
}

void producer_on_batch(struct producer_state *s, int32_t base_sequence, uint32_t len, int64_t end)
{
	/* The distance between the known position and the batch is less than 2^31 bytes. */
	s->at.pos += (((uint64_t)(uint32_t)base_sequence - s->at.pos) & SEQUENCE_MASK) + len;
	s->at.end = end;
}

/* ---- Records ---- */

size_t producer_key_encode(const uint8_t topic_id[16], const char *name,
			   uint8_t ret[PRODUCER_KEY_MAX])
{
	size_t len = strlen(name);

	PRE(len && len <= NODE_NAME_MAX);
	ret[0] = RECORD_VERSION;
	ret[1] = TYPE_PRODUCER;
	memcpy(ret + 2, topic_id, 16);
	memcpy(ret + 18, name, len + 1);
	return 18 + len;
}

static int decode_key(uint8_t type, const void *data, size_t len, uint8_t ret_topic_id[16],
		      char ret_name[NODE_NAME_MAX + 1])
{
	char name[NODE_NAME_MAX + 1] = "";
	const uint8_t *bytes = data;
	uint32_t partition;

	if (len < 2)
		return -EBADMSG;
	if (bytes[0] != RECORD_VERSION)
		return -EPROTONOSUPPORT;
	if (bytes[1] != type)
		return -ENOENT;
	if (len <= 18 || len >= PRODUCER_KEY_MAX)
		return -EBADMSG;
	memcpy(name, bytes + 18, len - 18);
	if (strlen(name) != len - 18 || producer_name(name, &partition))
		return -EBADMSG;
	memcpy(ret_topic_id, bytes + 2, 16);
	memcpy(ret_name, name, sizeof(name));
	return 0;
}

int producer_key_decode(const void *data, size_t len, uint8_t ret_topic_id[16],
			char ret_name[NODE_NAME_MAX + 1])
{
	return decode_key(TYPE_PRODUCER, data, len, ret_topic_id, ret_name);
}

size_t producer_piece_key_encode(const uint8_t topic_id[16], const char *name, uint32_t idx,
				 uint8_t ret[PRODUCER_PIECE_KEY_MAX])
{
	size_t len = producer_key_encode(topic_id, name, ret);

	ret[1] = TYPE_PIECE;
	le32_store(ret + len, idx);
	return len + sizeof(idx);
}

int producer_piece_key_decode(const void *data, size_t len, uint8_t ret_topic_id[16],
			      char ret_name[NODE_NAME_MAX + 1], uint32_t *ret_idx)
{
	if (len < sizeof(*ret_idx))
		return -ENOENT;
	len -= sizeof(*ret_idx);
	*ret_idx = le32_load((const uint8_t *)data + len);
	return decode_key(TYPE_PIECE, data, len, ret_topic_id, ret_name);
}

static void put_at(struct buf *b, const struct producer_at *at)
{
	buf_put_le64(b, at->pos);
	buf_put_le64(b, (uint64_t)at->end);
}

static void get_at(struct cursor *c, struct producer_at *ret)
{
	ret->pos = cur_get_le64(c);
	ret->end = (int64_t)cur_get_le64(c);
}

void producer_state_encode(const struct producer_state *s, const void *tail, size_t tail_len,
			   struct buf *out)
{
	buf_put_u8(out, s->session ? RECORD_VERSION_SESSION : RECORD_VERSION);
	buf_put_le64(out, (uint64_t)s->number);
	buf_put_le32(out, s->part_cnt);
	put_at(out, &s->at);
	put_at(out, &s->safe);
	if (s->session)
		buf_put_le64(out, s->session);
	buf_put(out, tail, tail_len);
}

static bool is_sound(const struct producer_state *s)
{
	return s->number >= 0 && s->part_cnt && s->part_cnt <= PARTITION_CNT_MAX &&
	       s->safe.end >= 0 && s->at.end >= 0 && s->at.pos <= INT64_MAX;
}

int producer_state_decode(const void *data, size_t len, struct producer_state *ret,
			  const void **ret_tail, size_t *ret_tail_len)
{
	struct producer_state s;
	struct cursor c = cur_of(data, len);
	uint8_t version = cur_get_u8(&c);

	if (!c.err && version != RECORD_VERSION && version != RECORD_VERSION_SESSION)
		return -EPROTONOSUPPORT;
	s.number = (int64_t)cur_get_le64(&c);
	s.part_cnt = cur_get_le32(&c);
	get_at(&c, &s.at);
	get_at(&c, &s.safe);
	s.session = version == RECORD_VERSION_SESSION ? cur_get_le64(&c) : 0;
	if (c.err || !is_sound(&s) || (version == RECORD_VERSION_SESSION && !s.session))
		return -EBADMSG;
	*ret = s;
	*ret_tail_len = cur_left(&c);
	*ret_tail = cur_get(&c, *ret_tail_len);
	return 0;
}

void producer_headers_decode(const void *data, size_t len, struct producer_headers *ret)
{
	uint32_t name_len, value_len;
	const uint8_t *name, *value;
	struct cursor c;

	*ret = (struct producer_headers){ .epoch = -1 };
	cur_init(&c, data, len);
	while (cur_left(&c) && !record_header_next(&c, &name, &name_len, &value, &value_len)) {
		const struct word key = { (const char *)name, name_len };

		if (value_len == sizeof(int32_t) && word_is(key, PRODUCER_EPOCH_HEADER))
			ret->epoch = (int32_t)le32_load(value);
		if (value_len == PRODUCER_ORIGIN_LEN && word_is(key, PRODUCER_ORIGIN_HEADER))
			ret->origin = (struct producer_origin){ true, le32_load(value),
								le64_load(value + 4) };
		if (value_len != RECORD_NULL && word_is(key, PRODUCER_RECEIPTS_HEADER))
			cur_init(&ret->receipts, value, value_len);
		if (value_len != RECORD_NULL && word_is(key, PRODUCER_START_HEADER))
			cur_init(&ret->start, value, value_len);
		if (value_len != RECORD_NULL && word_is(key, PRODUCER_SUM_HEADER))
			cur_init(&ret->sum, value, value_len);
		if (value_len == RECORD_NULL || value_len < 2 * sizeof(uint64_t) ||
		    !word_is(key, PRODUCER_UPLOADED_HEADER))
			continue;
		cur_init(&ret->needs, value, value_len);
		get_at(&ret->needs, &ret->uploaded);
		ret->has_uploaded = true;
	}
}

bool producer_next_need(struct cursor *needs, uint32_t *ret_partition, int64_t *ret_end)
{
	*ret_partition = cur_get_le32(needs);
	*ret_end = (int64_t)cur_get_le64(needs);
	return !needs->err;
}

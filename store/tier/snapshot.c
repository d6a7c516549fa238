#include "store/tier/snapshot.h"

#include "lib/base/hash.h"
#include "lib/base/hex.h"
#include "store/tier/key.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MAGIC "TFBS"
#define VERSION 1U
#define AT_METADATA_LEN 8U
#define HEAD_LEN 16U
#define HASH_LEN 8U

/* Positions in a key. */
#define AT_ID (sizeof(TIER_SNAPSHOT_PREFIX) - 1)
#define AT_NUMBER (AT_ID + TIER_ID_TEXT_LEN + 1)
#define AT_INDEX (AT_NUMBER + 21)
#define AT_TIME (AT_INDEX + 21)

void tier_snapshot_prefix(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1])
{
	char id[TIER_ID_TEXT_LEN + 1];

	tier_id_format(incarnation, id);
	snprintf(ret, BUCKET_KEY_MAX + 1, TIER_SNAPSHOT_PREFIX "%s/", id);
}

void tier_snapshot_key(const struct tier_snapshot_name *name, char ret[BUCKET_KEY_MAX + 1])
{
	PRE(name->time_ms >= 0);
	tier_snapshot_prefix(name->incarnation, ret);
	snprintf(ret + AT_NUMBER, BUCKET_KEY_MAX + 1 - AT_NUMBER,
		 "%020" PRIu64 "-%020" PRIu64 "-%" PRId64 "-%016" PRIx64 ".snapshot", name->number,
		 name->index, name->time_ms, name->random);
}

int tier_snapshot_parse(const char *key, struct tier_snapshot_name *ret)
{
	struct tier_snapshot_name name;
	char again[BUCKET_KEY_MAX + 1], *end;

	if (strlen(key) <= AT_TIME)
		return -EINVAL;
	for (size_t i = 0; i < sizeof(name.incarnation); i++)
		name.incarnation[i] = (uint8_t)hex_get(key + AT_ID + 2 * i, 2);
	name.number = strtoull(key + AT_NUMBER, NULL, 10);
	name.index = strtoull(key + AT_INDEX, NULL, 10);
	name.time_ms = strtoll(key + AT_TIME, &end, 10);
	if (name.time_ms < 0 || *end != '-')
		return -EINVAL;
	name.random = strtoull(end + 1, NULL, 16);
	tier_snapshot_key(&name, again);
	if (strcmp(key, again) != 0)
		return -EINVAL;
	*ret = name;
	return 0;
}

void tier_snapshot_collect(const struct buf *keys, struct buf *names,
			   char after[BUCKET_KEY_MAX + 1])
{
	for (size_t pos = 0; pos < keys->len;) {
		const char *key = (const char *)keys->data + pos;
		struct tier_snapshot_name name;

		if (!tier_snapshot_parse(key, &name))
			buf_put(names, &name, sizeof(name));
		snprintf(after, BUCKET_KEY_MAX + 1, "%s", key);
		pos += strlen(key) + 1;
	}
}

void tier_snapshot_begin(struct buf *out)
{
	PRE(!out->len);
	buf_put_str(out, MAGIC);
	buf_put_le32(out, VERSION);
	buf_put_le64(out, 0);
}

void tier_snapshot_end_metadata(struct buf *out)
{
	if (!buf_err(out))
		buf_set_le64(out, AT_METADATA_LEN, out->len - HEAD_LEN);
}

void tier_snapshot_put(const struct tier_group_record *r, struct buf *out)
{
	buf_put_le32(out, r->partition);
	buf_put_u8(out, r->key_len);
	buf_put_le32(out, r->value_len);
	buf_put(out, r->key, r->key_len);
	buf_put(out, r->value, r->value_len);
}

int tier_snapshot_end(struct buf *out)
{
	buf_put_le64(out, hash_xxh3(out->data, out->len));
	return out->len > TIER_SNAPSHOT_LEN_MAX ? -EFBIG : buf_err(out);
}

bool tier_snapshot_next(struct cursor *records, struct tier_group_record *ret)
{
	if (!cur_left(records))
		return false;
	ret->partition = cur_get_le32(records);
	ret->key_len = cur_get_u8(records);
	ret->value_len = cur_get_le32(records);
	ret->key = cur_get(records, ret->key_len);
	ret->value = cur_get(records, ret->value_len);
	return !records->err;
}

int tier_snapshot_decode(const void *data, size_t len, struct tier_snapshot *ret)
{
	const uint8_t *bytes = data;
	struct tier_group_record record;
	struct tier_snapshot s;
	struct cursor c;

	if (len < HEAD_LEN + HASH_LEN || memcmp(data, MAGIC, 4) != 0 ||
	    hash_xxh3(data, len - HASH_LEN) != le64_load(bytes + len - HASH_LEN))
		return -EBADMSG;
	if (le32_load(bytes + 4) != VERSION)
		return -EPROTONOSUPPORT;
	cur_init(&c, bytes + HEAD_LEN, len - HEAD_LEN - HASH_LEN);
	s.metadata_len = le64_load(bytes + AT_METADATA_LEN);
	s.metadata = cur_get(&c, s.metadata_len);
	s.records = c;
	while (tier_snapshot_next(&c, &record))
		continue;
	if (c.err)
		return -EBADMSG;
	*ret = s;
	return 0;
}

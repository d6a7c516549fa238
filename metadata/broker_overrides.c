#include "metadata/broker_overrides.h"

#include "base/hash.h"

#include <errno.h>

/* The numbers of the settings that are not defaults of topic settings. */
#define OTHERS_FIRST 16U
#define OTHERS_END 21U

static const enum topic_setting topic_defaults[] = {
	TOPIC_RETENTION_MS,
	TOPIC_RETENTION_BYTES,
	TOPIC_SEGMENT_BYTES,
	TOPIC_SEGMENT_MS,
	TOPIC_MAX_MESSAGE_BYTES,
	TOPIC_TIMESTAMP_TYPE,
	TOPIC_TIMESTAMP_BEFORE_MAX_MS,
	TOPIC_TIMESTAMP_AFTER_MAX_MS,
	TOPIC_INDEX_INTERVAL_BYTES,
	TOPIC_CLEANUP_POLICY,
	TOPIC_DELETE_RETENTION_MS,
	TOPIC_MIN_DIRTY_RATIO,
	TOPIC_MIN_COMPACTION_LAG_MS,
	TOPIC_MAX_COMPACTION_LAG_MS,
	[OVERRIDE_COMPRESSION] = TOPIC_COMPRESSION_TYPE,
	TOPIC_ZSTD_LEVEL,
	[OTHERS_END] = TOPIC_FLUSH_MESSAGES,
	TOPIC_FLUSH_MS,
};

static const struct setting others[] = {
	{ "log.cleaner.backoff.ms", SETTING_NUM, .min = 1, .max = INT64_MAX },
	{ "log.cleaner.dedupe.buffer.size", SETTING_NUM, .min = 64 * KIB, .max = 32 * GIB },
	/* Kafka's reassignment tool sets these three. The last one has no effect. */
	{ "leader.replication.throttled.rate", SETTING_NUM, .max = INT64_MAX },
	{ "follower.replication.throttled.rate", SETTING_NUM, .max = INT64_MAX },
	{ "replica.alter.log.dirs.io.max.bytes.per.second", SETTING_NUM, .max = INT64_MAX },
};

static_assert(ARRAY_CNT(topic_defaults) == OVERRIDE_CNT, "the tables match the header");
static_assert(OTHERS_FIRST + ARRAY_CNT(others) == OTHERS_END, "the other settings fill the gap");

bool override_is_topic_default(unsigned idx)
{
	PRE(idx < OVERRIDE_CNT);
	return idx < OTHERS_FIRST || idx >= OTHERS_END;
}

enum topic_setting override_topic_setting(unsigned idx)
{
	PRE(override_is_topic_default(idx));
	return topic_defaults[idx];
}

struct setting override_setting(unsigned idx)
{
	struct setting s;

	if (!override_is_topic_default(idx))
		return others[idx - OTHERS_FIRST];
	s = topic_settings[topic_defaults[idx]];
	s.name = topic_setting_broker_name(topic_defaults[idx]);
	/* As in Kafka, a retention time of 0 is valid only for a single topic. */
	s.is_nonzero |= topic_defaults[idx] == TOPIC_RETENTION_MS;
	return s;
}

int override_find(const char *name, size_t len)
{
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		const struct setting s = override_setting(i);

		if (!setting_find(&s, 1, name, len))
			return (int)i;
	}
	return -1;
}

void overrides_change(struct broker_overrides *o, uint32_t mask,
		      const struct broker_overrides *from)
{
	o->set = (o->set & ~mask) | (from->set & mask);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (mask >> i & 1)
			o->values[i] = from->values[i];
}

uint64_t overrides_basis(const struct broker_overrides *o)
{
	uint8_t bytes[4 + 8 * OVERRIDE_CNT];

	le32_store(bytes, o->set);
	for (size_t i = 0; i < OVERRIDE_CNT; i++)
		le64_store(bytes + 4 + 8 * i, (uint64_t)o->values[i]);
	return hash_xxh3(bytes, sizeof(bytes)) | 1;
}

void overrides_encode(const struct broker_overrides *o, struct buf *out)
{
	buf_put_le32(out, o->set);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (o->set >> i & 1)
			buf_put_le64(out, (uint64_t)o->values[i]);
}

void overrides_decode(struct cursor *c, struct broker_overrides *ret)
{
	*ret = (struct broker_overrides){ .set = cur_get_le32(c) };
	if (ret->set & ~OVERRIDE_ALL)
		c->err = -EPROTONOSUPPORT;
	for (unsigned i = 0; i < OVERRIDE_CNT && !c->err; i++) {
		struct setting s;

		if (!(ret->set >> i & 1))
			continue;
		s = override_setting(i);
		ret->values[i] = (int64_t)cur_get_le64(c);
		if (!setting_is_valid(&s, ret->values[i]))
			c->err = -EBADMSG;
	}
}

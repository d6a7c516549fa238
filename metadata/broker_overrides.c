#include "metadata/broker_overrides.h"

#include "base/hash.h"

#include <errno.h>

/* The settings in overrides_basis(). Stored commands have that hash, so it never covers more. */
#define BASIS_CNT 23U

/* Here, `field` is the topic setting whose default it is, or TOPIC_SETTING_CNT. */
#define DEFAULT_ROW(id, member, text, broker, version, ...)                                        \
	{ SETTING_OF_DEFAULT(id, broker), .field = (id), __VA_ARGS__ },
#define ROW(member, text, ...) { .name = (text), .field = TOPIC_SETTING_CNT, __VA_ARGS__ },
/* clang-format off */
static const struct setting settings[] = {
	TOPIC_SETTINGS(SETTING_SKIP, SETTING_SKIP, DEFAULT_ROW)
	BROKER_SETTINGS(ROW)
	/* Kafka's reassignment tool sets this one. It has no effect and no static counterpart. */
	ROW(none, "replica.alter.log.dirs.io.max.bytes.per.second", AS_NUM(BYTES, 0, INT64_MAX, 0),
	    DYNAMIC(20, 8))
	/* Only `logins` in cluster/control sets this one, and only for all brokers. */
	ROW(none, "logins", AS_CHOICE(LOGINS_PRIVATE, "private", "open", "upgraded"),
	    DYNAMIC(OVERRIDE_LOGINS, 12))
};
/* clang-format on */

struct setting override_setting(unsigned idx)
{
	unsigned i = 0;

	while (!settings[i].override_since || settings[i].override != idx) {
		i++;
		ASSERT(i < ARRAY_CNT(settings));
	}
	return settings[i];
}

bool override_is_topic_default(unsigned idx)
{
	return override_setting(idx).field < TOPIC_SETTING_CNT;
}

enum topic_setting override_topic_setting(unsigned idx)
{
	PRE(override_is_topic_default(idx));
	return (enum topic_setting)override_setting(idx).field;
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
	uint8_t bytes[4 + 8 * BASIS_CNT];

	le32_store(bytes, o->set & ((1U << BASIS_CNT) - 1));
	for (size_t i = 0; i < BASIS_CNT; i++)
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

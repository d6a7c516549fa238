#include "raft/metadata/broker_overrides.h"

#include "lib/base/hash.h"

#include <errno.h>

/* The settings in overrides_basis(). Stored commands have that hash, so it never covers more. */
#define BASIS_CNT 23U
#define MASK_CONTINUES (1U << 31)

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

void overrides_change(struct broker_overrides *o, uint64_t mask,
		      const struct broker_overrides *from)
{
	o->set = (o->set & ~mask) | (from->set & mask);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (mask >> i & 1)
			o->values[i] = from->values[i];
}

uint64_t overrides_differences(const struct broker_overrides *o,
			       const struct broker_overrides *other)
{
	uint64_t mask = ~other->set;

	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		mask |= (uint64_t)(o->values[i] != other->values[i]) << i;
	return mask & o->set;
}

uint64_t overrides_shared(void)
{
	uint64_t mask = 0;

	for (const struct setting *s = settings; s < settings + ARRAY_CNT(settings); s++)
		mask |= (uint64_t)(s->safer != SAFER_NEITHER) << s->override;
	return mask;
}

static int64_t safer_of(enum setting_safer order, int64_t a, int64_t b)
{
	if (order == SAFER_LOWER)
		return MIN(a, b);
	if (order == SAFER_HIGHER)
		return a < 0 || b < 0 ? -1 : MAX(a, b);
	if (order == SAFER_HIGHER_OR_AUTO)
		return !a || !b ? 0 : MAX(a, b);
	return a == b || b == CLEANUP_BOTH ? a : a == CLEANUP_BOTH ? b : CLEANUP_NONE;
}

void overrides_keep_safer(struct broker_overrides *o, const struct broker_overrides *other)
{
	for (const struct setting *s = settings; s < settings + ARRAY_CNT(settings); s++) {
		const unsigned i = s->override;

		if (s->safer == SAFER_NEITHER || !(other->set >> i & 1))
			continue;
		o->values[i] = o->set >> i & 1 ? safer_of(s->safer, o->values[i], other->values[i])
					       : other->values[i];
		o->set |= 1ULL << i;
	}
}

uint64_t overrides_basis(const struct broker_overrides *o)
{
	uint8_t bytes[4 + 8 * BASIS_CNT];

	le32_store(bytes, o->set & ((1U << BASIS_CNT) - 1));
	for (size_t i = 0; i < BASIS_CNT; i++)
		le64_store(bytes + 4 + 8 * i, (uint64_t)o->values[i]);
	return hash_xxh3(bytes, sizeof(bytes)) | 1;
}

void overrides_put_mask(uint64_t mask, struct buf *out)
{
	buf_put_le32(out, (uint32_t)mask | (mask >> 31 ? MASK_CONTINUES : 0));
	if (mask >> 31)
		buf_put_le32(out, (uint32_t)(mask >> 31));
}

uint64_t overrides_get_mask(struct cursor *c)
{
	uint32_t low = cur_get_le32(c), high = low & MASK_CONTINUES ? cur_get_le32(c) : 0;
	uint64_t mask = (low & ~MASK_CONTINUES) | (uint64_t)high << 31;

	if (mask & ~OVERRIDE_ALL)
		c->err = -EPROTONOSUPPORT;
	else if (low & MASK_CONTINUES && !high)
		c->err = -EBADMSG;
	return mask;
}

void overrides_encode(const struct broker_overrides *o, struct buf *out)
{
	overrides_put_mask(o->set, out);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (o->set >> i & 1)
			buf_put_le64(out, (uint64_t)o->values[i]);
}

void overrides_decode(struct cursor *c, struct broker_overrides *ret)
{
	*ret = (struct broker_overrides){ .set = overrides_get_mask(c) };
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

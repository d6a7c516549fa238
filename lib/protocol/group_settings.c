#include "lib/protocol/group_settings.h"

#include "lib/base/name.h"
#include "lib/protocol/text_file.h"

#include <stdio.h>

#define QUOTE(number) #number
#define TEXT_OF(number) QUOTE(number)

/* clang-format off */
#define OPTIONAL(name, standard, min, max, help) { name, name, standard, max, help, min, true }
#define TIMES_OF(protocol) \
	OPTIONAL(protocol ".heartbeat.interval.ms", TEXT_OF(GROUP_BEAT_MS), 1, INT32_MAX, \
		 "How often a member sends a heartbeat."), \
	OPTIONAL(protocol ".session.timeout.ms", TEXT_OF(GROUP_SESSION_MS), GROUP_TIMEOUT_MIN_MS, \
		 INT32_MAX, "How long a member stays in the group without a heartbeat."), \
	OPTIONAL(protocol ".assignment.interval.ms", "1000", 0, INT32_MAX, \
		 "Has no effect, because partitions are assigned without a delay.")
/* clang-format on */

static const struct share_setting settings[] = {
	{ "share.record.lock.duration.ms", "lease.ms", TEXT_OF(SHARE_LEASE_MS), INT32_MAX,
	  "How long a record stays leased to a consumer.", .min = 1 },
	{ "share.auto.offset.reset", "auto.offset.reset", "latest", 0,
	  .help = "Where the group starts in a partition that has no start offset: earliest or "
		  "latest." },
	{ "share.delivery.count.limit", "max.deliveries", "5", INT16_MAX,
	  "The deliveries after which a record goes to the dead-letter topic.", .min = 1 },
	{ "share.partition.max.record.locks", "max.leases", "2000", 1000000,
	  "The most records of one partition that are leased at a time.", .min = 1 },
	{ "errors.deadletterqueue.topic.name", "dlq", NULL, 0,
	  .help = "The dead-letter topic, which is created if it does not exist." },
	TIMES_OF("share"),
	{ "share.isolation.level", NULL, "read_committed", 0,
	  .help = "Consumers receive only committed records." },
	{ "errors.deadletterqueue.copy.record.enable", NULL, "true", 0,
	  .help = "A dead letter has the key, value and headers of the original record." },
	OPTIONAL(SHARE_RENEWS, "true", 0, 0, "Whether a consumer can renew its locks."),
	TIMES_OF("consumer"),
};

const struct share_setting *share_setting_at(unsigned idx)
{
	return idx < ARRAY_CNT(settings) ? &settings[idx] : NULL;
}

/* Returns whether the group's name had to be escaped. */
static bool default_dlq(const char *group, char ret[SHARE_DLQ_LEN])
{
	char topic[TOPIC_TEXT_LEN];

	snprintf(ret, SHARE_DLQ_LEN, "%s.dlq", group);
	if (topic_name_of(word_of(ret), topic))
		return false;
	name_escape(group, strlen(group), topic);
	snprintf(ret, SHARE_DLQ_LEN, "%s.dlq", topic);
	return true;
}

const char *share_setting_default(const struct share_setting *s, const char *group,
				  char room[SHARE_DLQ_LEN])
{
	default_dlq(group, room);
	return s->standard ?: room;
}

/* A group that is not a queue has Kafka's defaults for the settings of a queue. */
struct word share_setting_get(const struct share_setting *s, const struct buf *config)
{
	bool applies =
		s->is_optional || (s->name && word_is(text_setting(config, "mode"), "queue"));
	struct word value = applies ? text_setting(config, s->name) : word_of("");

	/* lease.ms=0 stands for the default. */
	return s == settings && word_is(value, "0") ? word_of("") : value;
}

int32_t share_lease_ms(const struct buf *config)
{
	uint64_t ms = word_uint(share_setting_get(settings, config));

	return ms ? (int32_t)MIN(ms, (uint64_t)INT32_MAX) : SHARE_LEASE_MS;
}

/* Kafka delivers a released record again at once, so there is no backoff. */
void share_put_defaults(const char *group, struct buf *out)
{
	char dlq[SHARE_DLQ_LEN];

	buf_put_str(out, "mode=queue\nredelivery.backoff.ms=0\n");
	for (const struct share_setting *s = settings; s->name && s->standard; s++)
		buf_printf(out, "%s=%s\n", s->name, s->standard);
	if (default_dlq(group, dlq))
		buf_printf(out, "dlq=%s\n", dlq);
}
